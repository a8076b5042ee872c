//! Commands beyond a bound are refused. The texts of these refusals are stored, so each must be in the logs that `replay.rs` checks.

use super::multipart::{begin, complete, complete_as, copy_part, part_of, put_part};
use super::{World, address, entry, inline, name, path};
use cairn_common::bucket::BucketChange;
use cairn_common::chunk::Chunking;
use cairn_common::encryption::GatewayKey;
use cairn_common::file::{Attributes, Checksum, Condition, ETagCondition, S3ETag};
use cairn_common::ids::{Epoch, NodeId, Stamp, TenantId};
use cairn_common::limits::{
    ACL_GRANTS_MAX, ATTRIBUTES_MAX_BYTES, BUCKETS_MAX, CERTIFICATE_NAMES_MAX, ENTRY_COMMANDS_MAX, FORKS_MAX, HOLDS_MAX,
    LIST_MAX_KEYS, LOG_PREFIX_MAX_BYTES, RANGES_MAX, RESEALED_MAX, SEGMENT_ENTRIES, SESSIONS_MAX, SNAPSHOTS_MAX,
    TEXT_MAX_BYTES, VOLUMES_MAX, WEBHOOKS_MAX,
};
use cairn_common::logging::BucketLogging;
use cairn_common::membership::Roles;
use cairn_common::name::{Key, SnapshotName, WebhookName};
use cairn_common::notify::Webhook;
use cairn_common::policy::{Acl, AclGrant, AclPermission, Grantee, ObjectOwnership};
use cairn_common::version::VersionId;
use cairn_common::wire::command::{
    AclChange, CertificateName, Command, CommandOutput, CommitFile, CommitPart, Envelope, NewContent, Refusal,
    ResealedSecret, SealedClusterKeys, SecretChange, SecretPlace,
};
use cairn_common::wire::master::Caller;

/// More than any list of a command may have.
const TOO_MANY: usize = LIST_MAX_KEYS as usize + 1;

#[track_caller]
fn refuses(world: &mut World, command: Command, words: &str) {
    match world.run(command) {
        Err(Refusal::Invalid(text) | Refusal::Unsupported(text)) if text.contains(words) => {}
        other => panic!("expected {words:?}: {other:?}"),
    }
}

/// `max` commands are done, and the next is refused.
#[track_caller]
fn fills(max: usize, words: &str, command: impl Fn(usize) -> Command) {
    let mut world = World::new();
    world.checked = false;
    (0..max).for_each(|number| drop(world.bare(command(number)).unwrap()));
    refuses(&mut world, command(max), words);
}

#[test]
fn lists_in_commands_are_bounded() {
    let (mut world, bucket, key) = (World::new(), name("one"), Key::new("k").unwrap());
    let (chunks, files) = (vec![address(1); TOO_MANY], vec![(key.clone(), Condition::default()); TOO_MANY]);
    let versions = vec![(key.clone(), VersionId::Null, Condition::default()); TOO_MANY];
    for command in [
        Command::ForgetMisplaced { epoch: Epoch(1), chunks: chunks.clone() },
        Command::ForgetReleased { chunks: chunks.clone() },
        Command::SetLost { chunks },
        Command::DeleteFiles { bucket: bucket.clone(), files },
        Command::DeleteVersions { bucket: bucket.clone(), versions, bypass: false },
        Command::Purge { bucket, keys: vec![key; TOO_MANY] },
    ] {
        refuses(&mut world, command, "at most 1000");
    }
}

#[test]
fn holds_snapshots_forks_and_webhooks_are_bounded() {
    let hold = |n| Command::SetHold { stamp: Stamp(n as u64), ttl_ms: 60_000, purpose: String::new() };
    fills(HOLDS_MAX, "held already", hold);
    let snapshot = |n: usize| SnapshotName::new(format!("s{n}")).unwrap();
    fills(SNAPSHOTS_MAX, "snapshots", |n| Command::MakeSnapshot { bucket: name("one"), name: snapshot(n) });
    fills(1 + FORKS_MAX, "forks", |n| match n {
        0 => Command::MakeSnapshot { bucket: name("one"), name: snapshot(0) },
        _ => Command::ForkBucket {
            from: name("one"),
            snapshot: Some(snapshot(0)),
            name: name(&format!("fork-{n}")),
            tenant: TenantId::FIRST,
        },
    });
    fills(WEBHOOKS_MAX, "webhooks", |n| {
        let name = WebhookName::new(format!("hook-{n}")).unwrap();
        Command::SetWebhook(Box::new(Webhook { name, url: "http://hook".to_owned(), sealed_token: None }))
    });
}

#[test]
fn buckets_and_sessions_are_bounded() {
    let mut world = World::new();
    world.checked = false;
    let mut last_of = |commands: Vec<Command>| {
        let envelopes =
            Vec::from_iter(commands.into_iter().map(|command| Envelope { session: None, command, judged: None }));
        let mut outcomes = Vec::from_iter(envelopes.chunks(ENTRY_COMMANDS_MAX).flat_map(|entry| world.entry(entry)));
        let last = outcomes.pop().unwrap();
        assert!(outcomes.iter().all(Result::is_ok));
        last
    };
    // The world has one of each already.
    let (tenant, replicas) = (TenantId::FIRST, None);
    let bucket = |n| Command::CreateBucket { name: name(&format!("bucket-{n}")), tenant, replicas, lock: false };
    assert_eq!(last_of((0..BUCKETS_MAX).map(bucket).collect()), Err(Refusal::TooManyBuckets));
    let session = Command::OpenSession { ttl_ms: 1000, owner: Caller::Anonymous };
    assert_eq!(last_of(vec![session; SESSIONS_MAX as usize]), Err(Refusal::TooManySessions));
}

#[test]
fn segments_come_in_order() {
    let mut world = World::new();
    let begin = Command::BeginStaging { bucket: name("one"), chunking: Chunking::FIXED };
    let Ok(CommandOutput::Upload(staging)) = world.run(begin) else { panic!("no upload") };
    let entries = vec![entry(1); SEGMENT_ENTRIES];
    let receipts = world.receipts_of(&world.servers, &entries);
    let refused = world.run(Command::AppendSegment { staging, index: 1, entries, receipts });
    assert!(matches!(refused, Err(Refusal::SegmentOrder { .. })), "{refused:?}");
}

#[test]
fn rebalancing_keeps_the_setting_that_is_not_named() {
    let mut world = World::new();
    world.run(Command::SetRebalance { paused: Some(true), bytes_per_second: None }).unwrap();
    world.run(Command::SetRebalance { paused: None, bytes_per_second: Some(5) }).unwrap();
    let stored = crate::query::rebalance(world.view()).unwrap();
    assert_eq!((stored.paused, stored.bytes_per_second), (true, 5));
}

#[test]
fn settings_out_of_range_are_refused() {
    let mut world = World::new();
    let hold = Command::SetHold { stamp: Stamp::MAX, ttl_ms: 1, purpose: String::new() };
    refuses(&mut world, hold, "for a year at most");
    let collection = Command::SetCollection { paused: None, approve: false, read_grace_ms: Some(u64::MAX) };
    refuses(&mut world, collection, "for a year at most");
    refuses(&mut world, Command::SetVoters { voters: 2 }, "1, 3 or 5");
    refuses(&mut world, Command::SetReplicas { replicas: 0, rise: false }, "are possible");
    let logging = BucketLogging { target: name("one"), prefix: "x".repeat(LOG_PREFIX_MAX_BYTES + 1), format: None };
    refuses(&mut world, Command::SetLogging { bucket: name("one"), logging: Some(logging) }, "too long");
    let (address, zone, new_disks) = ("http://node".to_owned(), "a".to_owned(), vec!["disk".to_owned(); VOLUMES_MAX]);
    let volumes = vec![(world.servers[0].volume, world.servers[0].boot)];
    refuses(&mut world, Command::Boot { node: NodeId(1), address, weight: 1, zone, volumes, new_disks }, "disks");
}

#[test]
fn secrets_and_roles_change_only_in_their_order() {
    let (mut world, node) = (World::new(), NodeId(1));
    let secret = |change| Command::ChangeSecret(Box::new(change));
    let wanted = CertificateName { name: "a.example".to_owned(), approved: false };
    let names = vec![wanted.clone(); CERTIFICATE_NAMES_MAX + 1];
    refuses(&mut world, secret(SecretChange::RequestCertificateNames { node, names }), "names");
    let approve = secret(SecretChange::ApproveCertificateNames { node, names: vec![wanted.name.clone()] });
    refuses(&mut world, approve.clone(), "wants no certificate");
    world.run(secret(SecretChange::RequestCertificateNames { node, names: vec![wanted] })).unwrap();
    world.run(approve).unwrap();

    refuses(&mut world, secret(SecretChange::EndKeyRotation), "not being replaced");
    let keys = SealedClusterKeys { next: vec![1], present: vec![2], files: vec![3] };
    let begin = secret(SecretChange::BeginKeyRotation(Box::new(keys)));
    world.run(begin.clone()).unwrap();
    refuses(&mut world, begin, "being replaced already");
    let (id, sealed_secret) = ("token".to_owned(), vec![4]);
    let place = SecretPlace::JoinToken(id.clone());
    world.run(secret(SecretChange::AddJoinToken { id, sealed_secret, expires: Stamp::MAX, replaces: None })).unwrap();
    let resealed = ResealedSecret { place, before: vec![4], after: vec![5] };
    refuses(&mut world, secret(SecretChange::Reseal { secrets: vec![resealed.clone(); RESEALED_MAX + 1] }), "at once");
    world.run(secret(SecretChange::Reseal { secrets: vec![resealed] })).unwrap();
    for server in world.servers.clone() {
        refuses(&mut world, secret(SecretChange::EndKeyRotation), "locked out");
        world.run(secret(SecretChange::ConfirmNodeKey { node: server.node })).unwrap();
    }
    world.run(secret(SecretChange::EndKeyRotation)).unwrap();

    let roles = Roles { master: false, chunkserver: true, gateway: true };
    world.run(secret(SecretChange::AddRoles { node, roles })).unwrap();
    world.run(Command::SetMaster { node, master: false }).unwrap();
    refuses(&mut world, secret(SecretChange::AddRoles { node, roles }), "is no master");
}

#[test]
fn a_master_has_an_address_and_the_last_one_stays() {
    let mut world = World::new();
    let (id, secret_hash) = ("token".to_owned(), [0; 32]);
    world.run(Command::CreateJoinToken { id: id.clone(), secret_hash, expires: Stamp::MAX }).unwrap();
    let (name, zone, address) = ("gateway".to_owned(), "a".to_owned(), String::new());
    let roles = Roles { master: false, chunkserver: false, gateway: true };
    world.run(Command::AddNode { name, zone, weight: 0, address, roles, join_token: Some(id) }).unwrap();
    refuses(&mut world, Command::SetMaster { node: NodeId(4), master: true }, "has no address");
    for node in [NodeId(1), NodeId(2)] {
        world.run(Command::SetMaster { node, master: false }).unwrap();
    }
    refuses(&mut world, Command::SetMaster { node: NodeId(3), master: false }, "the last master");
}

#[test]
fn an_acl_has_a_bounded_number_of_grants() {
    let mut world = World::new();
    let change = AclChange::Ownership(ObjectOwnership::ObjectWriter);
    world.run(Command::SetAcl { bucket: name("one"), change }).unwrap();
    let grants = vec![AclGrant { grantee: Grantee::Everybody, permission: AclPermission::Read }; ACL_GRANTS_MAX + 1];
    let change = AclChange::Bucket(Acl { owner: None, grants });
    refuses(&mut world, Command::SetAcl { bucket: name("one"), change }, "grants");
}

#[test]
fn multipart_uploads_are_bounded() {
    let mut world = World::new();
    let commit = CommitFile { tag: S3ETag::Multipart([0; 16], 2), ..inline("k", b"1") };
    refuses(&mut world, Command::CommitFile(Box::new(commit)), "by completing");
    let begin_with = |checksum, condition| Command::BeginMultipart {
        path: path("k"),
        attributes: Attributes::default(),
        checksum,
        length: None,
        condition: Box::new(condition),
    };
    refuses(&mut world, begin_with(Some(("x".repeat(TEXT_MAX_BYTES + 1), false)), Condition::default()), "long name");
    let if_match = Some(ETagCondition::OneOf(vec!["x".repeat(ATTRIBUTES_MAX_BYTES)]));
    refuses(&mut world, begin_with(None, Condition { if_match, ..Condition::default() }), "too many tags");

    let upload = begin(&mut world, "k");
    let part = part_of(&world, &upload, 1, &[1]);
    let checksums = [("CRC32".to_owned(), Checksum { value: vec![0; 1000], parts: None })].into();
    for (part, words) in [
        (CommitPart { length: u64::MAX, ..part.clone() }, "a part has at most"),
        (CommitPart { content: NewContent::Inline("1".into()), ..part.clone() }, "kept in chunks"),
        (CommitPart { checksums, ..part }, "checksums of a part"),
    ] {
        refuses(&mut world, Command::CommitPart(Box::new(part)), words);
    }
    put_part(&mut world, &upload, 1, &[1]).unwrap();
    let change = BucketChange { encrypts: Some(Some(GatewayKey::default())), ..BucketChange::default() };
    world.run(Command::SetBucket { name: name("one"), change }).unwrap();
    let all = complete_as(&upload, vec![(1, hex::encode([1; 16]))]);
    refuses(&mut world, Command::CompleteMultipart(Box::new(all)), "begin it again");
}

#[test]
fn a_file_has_a_bounded_number_of_ranges() {
    let mut world = World::new();
    world.checked = false;
    let upload = begin(&mut world, "source");
    let parts: Vec<u32> = (1..=RANGES_MAX as u32 / 100).collect();
    parts.iter().for_each(|number| drop(put_part(&mut world, &upload, *number, &[1; 5]).unwrap()));
    complete(&mut world, &upload, &parts).unwrap();
    let (upload, mut tags) = (begin(&mut world, "copies"), Vec::new());
    for number in 1..=101 {
        let part = copy_part(&mut world, &upload, number, "source", None);
        let Ok(CommandOutput::Part { md5, .. }) = part else { panic!("{part:?}") };
        tags.push((number, hex::encode(md5)));
    }
    refuses(&mut world, Command::CompleteMultipart(Box::new(complete_as(&upload, tags))), "ranges of others");
}
