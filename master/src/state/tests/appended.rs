//! Uploads that are appended to: parts in order, of any size, never replaced; the whole length; their end in time.

use super::*;
use crate::store::key::{AppendStateKey, AppendedKey, CurrentKey, MultipartKey, PartKey};
use cairn_common::file::ETagCondition;
use cairn_common::limits::{
    APPENDED_MAX_BYTES, APPENDED_PARTS_MAX, APPENDED_UPLOAD_MS, GROWING_PARTS_MAX, READ_GRACE_MS, RELEASE_ROWS_MAX,
};
use cairn_common::wire::Extensible;
use cairn_common::wire::appended::{AppendAt, AppendedChange, ChangeAppended};
use cairn_common::wire::command::{CommitPart, CompleteMultipart, MultipartRef};
use std::collections::BTreeMap;

const CHUNK: u64 = 1000;

fn begin(world: &mut World, key: &str, length: u64) -> MultipartRef {
    let begin = Command::BeginMultipart {
        path: path(key),
        attributes: Attributes::default(),
        checksum: None,
        length: Some(length),
        condition: Box::default(),
    };
    match world.run(begin) {
        Ok(CommandOutput::Upload(upload)) => MultipartRef { path: path(key), upload },
        other => panic!("{other:?}"),
    }
}

/// Appends a part of one small chunk.
fn append(world: &mut World, upload: &MultipartRef, number: u32) -> CommandResult {
    let entries = [Entry::chunk(address(u64::from(number)), CHUNK as u32)];
    let part = CommitPart {
        upload: upload.clone(),
        number,
        content: NewContent::Chunks(world.chunks(None, &entries)),
        root: RootHasher::of(&entries),
        length: CHUNK,
        md5: [7; 16],
        checksums: BTreeMap::new(),
        salt: None,
    };
    world.run(Command::CommitPart(Box::new(part)))
}

fn complete(world: &mut World, upload: &MultipartRef, parts: u32) -> CommandResult {
    let parts = (1..=parts).map(|number| (number, hex::encode([7; 16]))).collect();
    let (condition, checksums) = (Condition::default(), BTreeMap::new());
    let complete = CompleteMultipart { upload: upload.clone(), parts, condition, checksums };
    world.run(Command::CompleteMultipart(Box::new(complete)))
}

fn is_open(world: &World, upload: &MultipartRef) -> bool {
    let bucket = world.view().row(&BucketKey(&name("one"))).unwrap().unwrap().id;
    let key = upload.path.key.as_str().to_owned();
    world.view().row(&MultipartKey { bucket, key, upload: upload.upload }).unwrap().is_some()
}

#[test]
fn parts_follow_each_other_and_are_never_replaced() {
    let mut world = World::new();
    let upload = begin(&mut world, "k", 3 * CHUNK);
    let refused = |number| Err(Refusal::InvalidPartOrder(number));
    assert_eq!(append(&mut world, &upload, 2), refused(2));
    append(&mut world, &upload, 1).unwrap();
    // Of two that append at the same place, one is told that it came too late.
    assert_eq!(append(&mut world, &upload, 1), refused(1));
    assert_eq!(append(&mut world, &upload, 3), refused(3));
    append(&mut world, &upload, 2).unwrap();
    assert_eq!(world.usage().pending_bytes, 2 * CHUNK);
    assert_eq!(append(&mut world, &upload, 0), refused(0));
}

#[test]
fn only_the_whole_becomes_a_file_and_its_parts_may_be_small() {
    let mut world = World::new();
    let upload = begin(&mut world, "k", 2 * CHUNK);
    append(&mut world, &upload, 1).unwrap();
    assert!(matches!(complete(&mut world, &upload, 1), Err(Refusal::Invalid(_))));
    append(&mut world, &upload, 2).unwrap();
    let Ok(CommandOutput::Committed(committed)) = complete(&mut world, &upload, 2) else { panic!() };
    assert_eq!(committed.length, 2 * CHUNK);
    assert_eq!(world.usage(), Usage { files: 1, bytes: 2 * CHUNK, ..Usage::default() });
    assert!(world.view().row(&AppendedKey(upload.upload)).unwrap().is_none());
    // Its time being over changes nothing any more.
    world.wait_ms(APPENDED_UPLOAD_MS + READ_GRACE_MS);
    world.release();
    let bucket = world.view().row(&BucketKey(&name("one"))).unwrap().unwrap().id;
    assert!(world.view().row(&CurrentKey { bucket, key: "k" }).unwrap().is_some());
    assert_eq!(world.references(1), 1);
}

#[test]
fn an_upload_never_becomes_longer_than_it_was_to_be() {
    let mut world = World::new();
    let upload = begin(&mut world, "k", 2 * CHUNK - 1);
    append(&mut world, &upload, 1).unwrap();
    assert!(matches!(append(&mut world, &upload, 2), Err(Refusal::Invalid(_))));
    assert_eq!(world.usage().pending_bytes, CHUNK);
    // Neither does a part that is made of another file.
    world.put_chunks("source", &[77]);
    let copy = Command::CopyPart {
        upload: upload.clone(),
        number: 2,
        from: path("source"),
        from_version: None,
        from_condition: Condition::default(),
        range: Some((0, CHUNK)),
    };
    assert!(matches!(world.run(copy), Err(Refusal::Invalid(_))));
    assert!(is_open(&world, &upload));
}

#[test]
fn the_condition_that_an_upload_was_begun_with_holds_whoever_ends_it() {
    let mut world = World::new();
    let absent = Condition { if_none_match: Some(ETagCondition::Any), ..Condition::default() };
    let begin = Command::BeginMultipart {
        path: path("k"),
        attributes: Attributes::default(),
        checksum: None,
        length: Some(CHUNK),
        condition: Box::new(absent),
    };
    let Ok(CommandOutput::Upload(upload)) = world.run(begin) else { panic!() };
    let upload = MultipartRef { path: path("k"), upload };
    append(&mut world, &upload, 1).unwrap();
    world.put_inline("k", b"came first");
    assert_eq!(complete(&mut world, &upload, 1), Err(Refusal::ConditionFailed { path: path("k") }));
    assert!(is_open(&world, &upload));
    world.delete("k").unwrap();
    assert!(complete(&mut world, &upload, 1).is_ok());
}

#[test]
fn an_upload_ends_when_its_time_is_over_and_lets_go_of_all_of_its_parts_in_one_entry() {
    let mut world = World::new();
    let upload = begin(&mut world, "k", APPENDED_MAX_BYTES);
    // Checking everything after each of so many commands would take minutes.
    world.checked = false;
    for number in 1..=APPENDED_PARTS_MAX {
        append(&mut world, &upload, number).unwrap();
    }
    world.checked = true;
    let too_many = APPENDED_PARTS_MAX + 1;
    assert_eq!(append(&mut world, &upload, too_many), Err(Refusal::InvalidPartOrder(too_many)));
    world.wait_ms(APPENDED_UPLOAD_MS - 1000);
    world.release();
    assert!(is_open(&world, &upload));
    world.wait_ms(2000);
    world.release();
    assert!(!is_open(&world, &upload));
    assert_eq!(world.usage(), Usage::default());
    assert!(world.view().row(&PartKey { upload: upload.upload, number: 1 }).unwrap().is_none());
    world.wait_ms(READ_GRACE_MS);
    world.release();
    assert_eq!((world.references(1), world.references(u64::from(APPENDED_PARTS_MAX))), (0, 0));
    assert!(3 * APPENDED_PARTS_MAX as usize <= RELEASE_ROWS_MAX);
}

#[test]
fn an_upload_that_is_given_up_is_gone_before_its_time() {
    let mut world = World::new();
    let upload = begin(&mut world, "k", CHUNK);
    append(&mut world, &upload, 1).unwrap();
    world.run(Command::AbortMultipart { upload: upload.clone() }).unwrap();
    world.run(Command::DeleteBucket { name: name("one") }).unwrap();
    world.wait_ms(APPENDED_UPLOAD_MS + READ_GRACE_MS);
    world.release();
    assert!(world.view().row(&AppendedKey(upload.upload)).unwrap().is_none());
    assert_eq!(world.references(1), 0);
}

#[test]
fn the_length_of_an_upload_is_bounded() {
    let mut world = World::new();
    let begin = |length| Command::BeginMultipart {
        path: path("k"),
        attributes: Attributes::default(),
        checksum: None,
        length: Some(length),
        condition: Box::default(),
    };
    assert!(world.run(begin(APPENDED_MAX_BYTES)).is_ok());
    assert!(world.run(begin(APPENDED_MAX_BYTES + 1)).is_err());
}

/// An upload in which each further append makes a part longer.
fn with_all_plain_parts(world: &mut World) -> (MultipartRef, u64) {
    let upload = begin(world, "k", APPENDED_MAX_BYTES);
    change(world, &upload, AppendedChange::DeferLength).unwrap();
    world.checked = false;
    for number in 1..=APPENDED_PARTS_MAX {
        append(world, &upload, number).unwrap();
    }
    world.checked = true;
    (upload, u64::from(APPENDED_PARTS_MAX) * CHUNK)
}

fn change(world: &mut World, upload: &MultipartRef, change: AppendedChange) -> CommandResult {
    world.run(Command::ChangeAppended(Extensible(ChangeAppended { upload: upload.clone(), change })))
}

fn grow(world: &mut World, upload: &MultipartRef, (number, offset): (u32, u64), chunks: &[u64]) -> CommandResult {
    let entries: Vec<_> = chunks.iter().map(|chunk| Entry::chunk(address(*chunk), CHUNK as u32)).collect();
    let part = CommitPart {
        upload: upload.clone(),
        number,
        content: NewContent::Chunks(world.chunks(None, &entries)),
        root: RootHasher::of(&entries),
        length: CHUNK * chunks.len() as u64,
        md5: [7; 16],
        checksums: BTreeMap::new(),
        salt: None,
    };
    world.run(Command::AppendPart(Box::new(part), Extensible(AppendAt { offset })))
}

#[test]
fn a_part_grows_across_segments_and_keeps_the_count_of_repeated_chunks() {
    let mut world = World::new();
    let (upload, mut offset) = with_all_plain_parts(&mut world);
    let (number, mut all) = (APPENDED_PARTS_MAX + 1, Vec::new());
    // Out of the manifest's own row, to the exact end of a segment, and over the end of the next.
    for count in [1, 7, 1, 1015, 3, 1000, 1000] {
        let chunks: Vec<u64> = (all.len()..all.len() + count).map(|place| 5000 + place as u64 / 7 % 3).collect();
        grow(&mut world, &upload, (number, offset), &chunks).unwrap();
        assert_eq!(grow(&mut world, &upload, (number, offset), &[1]), Err(Refusal::InvalidPartOrder(number)));
        offset += CHUNK * count as u64;
        all.extend(chunks.iter().map(|chunk| Entry::chunk(address(*chunk), CHUNK as u32)));
        let part = world.view().row(&PartKey { upload: upload.upload, number }).unwrap().unwrap();
        assert_eq!(part.root, RootHasher::of(&all));
    }
    assert!(grow(&mut world, &upload, (number, offset), &[]).is_err());
    assert!(grow(&mut world, &upload, (number + 2, offset), &[1]).is_err());
    change(&mut world, &upload, AppendedChange::DeclareLength(offset + CHUNK)).unwrap();
    assert!(grow(&mut world, &upload, (number, offset), &[1, 2]).is_err());
    world.run(Command::AbortMultipart { upload: upload.clone() }).unwrap();
    assert!(world.view().row(&AppendStateKey(upload.upload)).unwrap().is_none());
    world.wait_ms(READ_GRACE_MS + 1000);
    world.release();
    assert_eq!((world.references(5000), world.usage()), (0, Usage::default()));
}

#[test]
fn a_stream_is_reserved_once_at_an_offset_and_the_most_parts_expire_in_bounded_entries() {
    let mut world = World::new();
    let (upload, mut offset) = with_all_plain_parts(&mut world);
    assert!(change(&mut world, &upload, AppendedChange::ReserveStream(offset - 1)).is_err());
    change(&mut world, &upload, AppendedChange::ReserveStream(offset)).unwrap();
    assert!(change(&mut world, &upload, AppendedChange::ReserveStream(offset)).is_err());
    world.checked = false;
    let last = APPENDED_PARTS_MAX + GROWING_PARTS_MAX;
    for number in APPENDED_PARTS_MAX + 1..=last {
        grow(&mut world, &upload, (number, offset), &[u64::from(number)]).unwrap();
        offset += CHUNK;
    }
    world.checked = true;
    assert_eq!(grow(&mut world, &upload, (last + 1, offset), &[1]), Err(Refusal::InvalidPartOrder(last + 1)));
    change(&mut world, &upload, AppendedChange::ReserveStream(offset)).unwrap();
    world.wait_ms(APPENDED_UPLOAD_MS + 1000);
    world.release();
    assert!(!is_open(&world, &upload));
}

#[test]
fn a_deferred_length_is_declared_once_and_not_below_what_is_there() {
    let mut world = World::new();
    let upload = begin(&mut world, "k", APPENDED_MAX_BYTES);
    change(&mut world, &upload, AppendedChange::DeferLength).unwrap();
    append(&mut world, &upload, 1).unwrap();
    assert!(complete(&mut world, &upload, 1).is_err());
    for (length, is_taken) in
        [(CHUNK - 1, false), (APPENDED_MAX_BYTES + 1, false), (CHUNK, true), (CHUNK, true), (CHUNK + 1, false)]
    {
        assert_eq!(change(&mut world, &upload, AppendedChange::DeclareLength(length)).is_ok(), is_taken, "{length}");
    }
    assert!(change(&mut world, &upload, AppendedChange::DeferLength).is_err());
    complete(&mut world, &upload, 1).unwrap();
}
