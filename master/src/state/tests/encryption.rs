//! Encrypted files: what the masters hold them to, without ever seeing a key.

use super::multipart::{complete, complete_as, part_of, put_part};
use super::*;
use crate::query::{PageLimits, file_parts, open, parts};
use cairn_common::bucket::BucketChange;
use cairn_common::encryption::{Encryption, GatewayKey, KeyHolder, KeyName, SEALED_BYTES, StreamSalt};
use cairn_common::version::VersionSelector;
use cairn_common::wire::command::{CommitPart, CopyFile, MultipartRef};
use cairn_common::wire::master::{GetRange, ReadOutcome};

fn encryption(fill: u8) -> Option<Encryption> {
    let sealed_key = vec![fill; SEALED_BYTES];
    Some(Encryption { holder: KeyHolder::Gateways(GatewayKey::Cluster), sealed_key, salt: StreamSalt([fill; 16]) })
}

fn attributes(encryption: Option<Encryption>) -> Attributes {
    Attributes { encryption, ..Attributes::default() }
}

fn put(world: &mut World, key: &str, encryption: Option<Encryption>) -> CommandResult {
    let entries = [entry(1)];
    let content = NewContent::Chunks(world.chunks(None, &entries));
    let commit = CommitFile {
        path: path(key),
        content,
        root: RootHasher::of(&entries),
        length: entries.iter().map(|entry| entry.length).sum(),
        tag: S3ETag::Md5([1; 16]),
        attributes: attributes(encryption),
        condition: Condition::default(),
        posted: false,
    };
    world.run(Command::CommitFile(Box::new(commit)))
}

fn encrypts(world: &mut World, under: Option<GatewayKey>) {
    let change = BucketChange { encrypts: Some(under), ..BucketChange::default() };
    world.run(Command::SetBucket { name: name("one"), change }).unwrap();
}

fn copy(world: &mut World, from: &str, to: &str, attributes: Option<Attributes>) -> CommandResult {
    let copy = CopyFile {
        from: path(from),
        from_version: VersionSelector::Current,
        from_condition: Condition::default(),
        to: path(to),
        condition: Condition::default(),
        attributes,
    };
    world.run(Command::CopyFile(Box::new(copy)))
}

fn begin(world: &mut World, key: &str, encryption: Option<Encryption>) -> Result<MultipartRef, Refusal> {
    let (attributes, condition) = (attributes(encryption), Box::default());
    let path = path(key);
    let begin = Command::BeginMultipart { path: path.clone(), attributes, checksum: None, length: None, condition };
    world.run(begin).map(|done| match done {
        CommandOutput::Upload(upload) => MultipartRef { path, upload },
        other => panic!("{other:?}"),
    })
}

#[test]
fn a_bucket_that_encrypts_takes_nothing_plain_by_any_way() {
    let mut world = World::new();
    put(&mut world, "plain", None).unwrap();
    let begun_before = begin(&mut world, "k", None).unwrap();
    put_part(&mut world, &begun_before, 1, &[50]).unwrap();
    encrypts(&mut world, Some(GatewayKey::Cluster));
    let refused = Refusal::MustEncrypt(name("one"));
    assert_eq!(put(&mut world, "k", None), Err(refused.clone()));
    assert_eq!(begin(&mut world, "k", None), Err(refused.clone()));
    assert_eq!(copy(&mut world, "plain", "k", None), Err(refused.clone()));
    assert_eq!(copy(&mut world, "plain", "k", Some(Attributes::default())), Err(refused));
    assert!(matches!(complete(&mut world, &begun_before, &[1]), Err(Refusal::Invalid(_))));
    put(&mut world, "k", encryption(1)).unwrap();
    copy(&mut world, "k", "copy", None).unwrap();
    encrypts(&mut world, None);
    put(&mut world, "after", None).unwrap();
}

#[test]
fn a_bucket_tells_the_key_that_it_encrypts_under_until_it_encrypts_no_more() {
    let mut world = World::new();
    let named = GatewayKey::Named(KeyName::new("archive").unwrap());
    for under in [Some(named), Some(GatewayKey::Cluster), None] {
        encrypts(&mut world, under.clone());
        assert_eq!(crate::query::encrypts(world.view(), &name("one")).unwrap(), under);
        let info = crate::query::bucket(world.view(), &world.members(), &name("one")).unwrap();
        assert_eq!(info.settings.encrypts, under);
    }
}

#[test]
fn who_shares_bytes_shares_what_they_are_encrypted_with() {
    let mut world = World::new();
    put(&mut world, "plain", None).unwrap();
    put(&mut world, "sealed", encryption(1)).unwrap();
    for (from, stated) in [("plain", encryption(1)), ("sealed", None), ("sealed", encryption(2))] {
        let outcome = copy(&mut world, from, "to", Some(attributes(stated)));
        assert_eq!(outcome, Err(Refusal::Encrypted(path(from))), "{from}");
    }
    copy(&mut world, "sealed", "to", Some(attributes(encryption(1)))).unwrap();
}

/// How a file is encrypted, and the streams that a reader of a range is told of.
fn streams_of(world: &World, key: &str, range: GetRange) -> (Option<Encryption>, Vec<(u64, StreamSalt)>) {
    let limits = PageLimits { entries: 1, nodes: 1, places: 1 };
    let opened = open(world.view(), &world.members(), (&path(key), None), &Condition::default(), range, limits);
    let ReadOutcome::Here(opened) = opened.unwrap() else { panic!("nothing was asked") };
    (opened.info.attributes.encryption, opened.parts.streams)
}

#[test]
fn each_part_of_an_encrypted_upload_is_a_stream_with_its_salt() {
    let mut world = World::new();
    let upload = begin(&mut world, "k", encryption(9)).unwrap();
    assert!(matches!(put_part(&mut world, &upload, 1, &[1]), Err(Refusal::Invalid(_))), "it has no salt");
    put(&mut world, "plain", None).unwrap();
    let source = |upload: &MultipartRef, from: &str| Command::CopyPart {
        upload: upload.clone(),
        number: 1,
        from: path(from),
        from_version: None,
        from_condition: Condition::default(),
        range: None,
    };
    assert_eq!(world.run(source(&upload, "plain")), Err(Refusal::Encrypted(path("plain"))));
    for number in [1, 2] {
        let chunks = [1, 2, 3, 4, 5].map(|chunk| u64::from(number) * 10 + chunk);
        let part =
            CommitPart { salt: Some(StreamSalt([number as u8; 16])), ..part_of(&world, &upload, number, &chunks) };
        world.run(Command::CommitPart(Box::new(part))).unwrap();
    }
    assert_eq!(parts(world.view(), &upload.path, upload.upload, 0, 0).unwrap().encryption, encryption(9));
    let named = |numbers: &[u32]| numbers.iter().map(|n| (*n, hex::encode([*n as u8; 16]))).collect();
    let complete = complete_as(&upload, named(&[1, 2]));
    world.run(Command::CompleteMultipart(Box::new(complete))).unwrap();
    let lengths = file_parts(world.view(), &path("k"), None, 0, 9).unwrap().lengths;
    let first = lengths[0];
    let (one, two) = ((0, StreamSalt([1; 16])), (first, StreamSalt([2; 16])));
    for (range, streams) in [
        (GetRange::All, vec![one, two]),
        (GetRange::FromTo(0, first), vec![one]),
        (GetRange::FromTo(first - 1, first + 1), vec![one, two]),
        (GetRange::From(first), vec![two]),
        (GetRange::Part(2), vec![two]),
    ] {
        assert_eq!(streams_of(&world, "k", range), (encryption(9), streams), "{range:?}");
    }

    // An upload that is not encrypted takes neither such a part nor such a source.
    let plain = begin(&mut world, "plain", None).unwrap();
    let part = CommitPart { salt: Some(StreamSalt([1; 16])), ..part_of(&world, &plain, 1, &[1]) };
    assert!(matches!(world.run(Command::CommitPart(Box::new(part))), Err(Refusal::Invalid(_))));
    assert_eq!(world.run(source(&plain, "k")), Err(Refusal::Encrypted(path("k"))));

    // Of one part, the file is that part's stream.
    let upload = begin(&mut world, "one", encryption(9)).unwrap();
    let part = CommitPart { salt: Some(StreamSalt([7; 16])), ..part_of(&world, &upload, 3, &[31]) };
    world.run(Command::CommitPart(Box::new(part))).unwrap();
    world.run(Command::CompleteMultipart(Box::new(complete_as(&upload, named(&[3]))))).unwrap();
    let (encryption, streams) = streams_of(&world, "one", GetRange::Part(1));
    assert_eq!((encryption.map(|encryption| encryption.salt), streams), (Some(StreamSalt([7; 16])), Vec::new()));
}

#[test]
fn what_cannot_be_a_sealed_key_is_refused() {
    let mut world = World::new();
    for length in [0, SEALED_BYTES - 1, SEALED_BYTES + 1] {
        let encryption = encryption(1).map(|encryption| Encryption { sealed_key: vec![1; length], ..encryption });
        assert!(matches!(put(&mut world, "k", encryption), Err(Refusal::BadAttributes(_))), "{length}");
    }
}
