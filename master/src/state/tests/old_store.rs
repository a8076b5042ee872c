//! Buckets that go on with an old store: what an application has changed is never taken over.

use super::*;
use crate::query::{changed_names, import_job, name_states, old_store, running_import_jobs};
use cairn_common::file::FileInfo;
use cairn_common::import::{ImportJob, ImportPass, ImportReport};
use cairn_common::old_store::OldStore;
use cairn_common::version::{DefaultRetention, Lock, ObjectLock, Period, RetentionMode, VersionSelector, Versioning};
use cairn_common::wire::command::{BatchItem, DeleteOutcome, Origin};
use cairn_common::wire::switch::{FETCH_LEVEL, NameState};

fn store(prefix: &str) -> Box<OldStore> {
    Box::new(OldStore {
        endpoint: "http://old:9000".to_owned(),
        bucket: "photos".to_owned(),
        prefix: prefix.to_owned(),
        region: "us-east-1".to_owned(),
        access: String::new(),
        secret: Vec::new(),
        certificates: String::new(),
        options: Default::default(),
        pass: None,
        writer: "AK".to_owned(),
    })
}

fn world(prefix: &str) -> World {
    let mut world = World::new();
    world.put_inline("copied", b"1");
    world.bare(Command::SetOldStore { bucket: name("one"), store: store(prefix) }).unwrap();
    world
}

fn import(world: &mut World, key: &str, body: &'static [u8]) -> CommandResult {
    let origin = fetched(world);
    world.run(Command::CommitFile(Box::new(inline(key, body))).importing(origin))
}

/// Of something that is later than all that is here.
fn fetched(world: &mut World) -> Origin {
    world.wait_ms(5);
    Origin { modified_ms: u64::MAX, etag: None, is_fetched: true }
}

/// Of something that a pass brings.
fn of_time(modified_ms: u64) -> Origin {
    Origin { modified_ms, etag: Some(S3ETag::Md5([7; 16])), is_fetched: false }
}

fn copy(world: &mut World, modified_ms: u64) -> CommandResult {
    let commit = CommitFile { tag: S3ETag::Md5([1; 16]), ..inline("k", b"1") };
    world.run(Command::CommitFile(Box::new(commit)).importing(of_time(modified_ms)))
}

fn stat(world: &World, which: VersionSelector) -> Option<FileInfo> {
    crate::query::stat(world.view(), &path("k"), which, &Condition::default()).ok().map(|found| found.into_info())
}

fn changed(world: &World, names: &[(&str, bool)]) -> Vec<bool> {
    let names: Vec<_> = names.iter().map(|(name, is_prefix)| ((*name).to_owned(), *is_prefix)).collect();
    changed_names(world.view(), &name("one"), &names).unwrap().unwrap()
}

fn is_refused(result: &CommandResult) -> bool {
    matches!(result, Err(Refusal::ConditionFailed { .. }))
}

#[test]
fn what_nobody_changed_here_is_taken_over_again_and_again() {
    let mut world = world("");
    for body in [b"2" as &[u8], b"3"] {
        import(&mut world, "copied", body).unwrap();
        import(&mut world, "new", body).unwrap();
    }
    assert_eq!(changed(&world, &[("copied", false), ("new", false), ("", true)]), [false; 3]);
    let gone = vec![(Key::new("new").unwrap(), Condition::default())];
    let origin = fetched(&mut world);
    world.run(Command::DeleteFiles { bucket: name("one"), files: gone }.importing(origin)).unwrap();
    import(&mut world, "new", b"4").unwrap();
}

#[test]
fn every_change_of_an_application_counts_from_then_on() {
    let mut world = world("");
    let delete = |key: &str, condition| Command::DeleteFiles {
        bucket: name("one"),
        files: vec![(Key::new(key).unwrap(), condition)],
    };
    world.put_inline("written", b"1");
    world.run(delete("never/here", Condition::default())).unwrap();
    world.run(delete("kept", if_match("x"))).unwrap();
    import(&mut world, "moved", b"1").unwrap();
    let rename = BatchItem::Rename {
        from: Key::new("moved").unwrap(),
        to: Key::new("to").unwrap(),
        from_condition: Condition::default(),
        condition: Condition::default(),
    };
    world.run(Command::AtomicBatch { bucket: name("one"), changes: vec![rename] }).unwrap();
    let tags = [("a".to_owned(), "b".to_owned())].into();
    world.run(Command::SetTags { path: path("copied"), version: None, tags }).unwrap();
    for key in ["written", "never/here", "moved", "to", "copied"] {
        assert!(is_refused(&import(&mut world, key, b"2")), "{key}");
    }
    import(&mut world, "kept", b"2").unwrap();
    assert_eq!(
        changed(&world, &[("never/", true), ("never/here", false), ("n", false), ("k", true)]),
        [true, true, false, false]
    );
}

#[test]
fn the_first_change_of_a_name_records_what_was_fetched_from_its_level_on() {
    let mut world = world("");
    let state = |world: &World, key: &str| {
        name_states(world.view(), &name("one"), &[Key::new(key).unwrap()]).unwrap().unwrap()[0]
    };
    let delete = |world: &mut World, key: &str| {
        let files = vec![(Key::new(key).unwrap(), Condition::default())];
        world.run(Command::DeleteFiles { bucket: name("one"), files }).unwrap()
    };
    assert_eq!(delete(&mut world, "early"), CommandOutput::Deleted(vec![DeleteOutcome::Removed]), "it was not fetched");
    world.bare(Command::SetLevel { level: FETCH_LEVEL }).unwrap();
    copy(&mut world, 1_000).unwrap();
    assert_eq!(state(&world, "k"), NameState::Open);
    assert_eq!(delete(&mut world, "nowhere"), CommandOutput::Deleted(vec![DeleteOutcome::Absent]));
    for (key, fetched_until_ms) in [("k", Some(1_000)), ("nowhere", Some(0)), ("copied", Some(0)), ("early", None)] {
        for _ in 0..2 {
            world.put_inline(key, b"2");
            assert_eq!(state(&world, key), NameState::Changed { fetched_until_ms }, "{key}");
        }
    }
}

#[test]
fn names_outside_of_the_prefix_are_not_remembered() {
    let mut world = world("2026/");
    world.put_inline("2026/a", b"1");
    world.put_inline("2025/a", b"1");
    assert_eq!(changed(&world, &[("2026/a", false), ("", true), ("2025/", true)]), [true, true, false]);
}

#[test]
fn the_end_forgets_all_in_steps_and_nothing_is_taken_over_meanwhile() {
    let mut world = world("");
    world.checked = false;
    for n in 0..1_001 {
        world.delete(&format!("k{n}")).unwrap();
    }
    world.delete("copied").unwrap();
    world.checked = true;
    let set = Command::SetOldStore { bucket: name("one"), store: store("") };
    let end = || Command::EndOldStore { bucket: name("one") };
    let more = |result: CommandResult| matches!(result, Ok(CommandOutput::Purged { more: true, .. }));
    assert!(matches!(world.run(Command::DeleteBucket { name: name("one") }), Err(Refusal::Invalid(_))));
    assert!(more(world.run(end())));
    assert!(old_store(world.view(), &name("one")).unwrap().is_none());
    assert!(is_refused(&import(&mut world, "k1", b"back")), "gateways may not know yet that it is over");
    assert!(matches!(world.run(set.clone()), Err(Refusal::Invalid(_))), "names of before would count");
    assert!(!more(world.run(end())) && !more(world.run(end())));
    assert!(is_refused(&import(&mut world, "k1", b"back")));
    world.run(set).unwrap();
    assert_eq!(changed(&world, &[("", true)]), [false]);
    world.run(end()).unwrap();
    world.run(Command::DeleteBucket { name: name("one") }).unwrap();
}

#[test]
fn an_imported_version_has_its_old_time_and_is_seen_from_its_import_on() {
    let mut world = World::new();
    world.set_history("one", 60_000);
    let before = world.put_inline("other", b"").stamp;
    copy(&mut world, 1_000).unwrap();
    let between = world.put_inline("other", b"").stamp;
    copy(&mut world, 2_000).unwrap();
    let seen = |which| stat(&world, which).map(|info| (info.stamp, info.tags.s3));
    assert_eq!(seen(VersionSelector::AsOf(before)), None);
    assert_eq!(seen(VersionSelector::AsOf(between)), Some((Stamp::imported(1_000), S3ETag::Md5([7; 16]))));
    assert_eq!(seen(VersionSelector::Current), Some((Stamp::imported(2_000), S3ETag::Md5([7; 16]))));
}

#[test]
fn nothing_is_imported_twice_or_over_what_is_later_and_nothing_gets_the_default_lock() {
    let mut world = World::new();
    let default = Some(DefaultRetention { mode: RetentionMode::Compliance, period: Period::Days(1) });
    for change in [
        BucketChange { versioning: Some(Versioning::Enabled), ..BucketChange::default() },
        BucketChange { lock: Some(ObjectLock { default }), ..BucketChange::default() },
    ] {
        world.run(Command::SetBucket { name: name("one"), change }).unwrap();
    }
    copy(&mut world, 1_000).unwrap();
    assert_eq!(stat(&world, VersionSelector::Current).unwrap().attributes.lock, Lock::default());
    assert!(is_refused(&copy(&mut world, 1_000)));
    let files = vec![(Key::new("k").unwrap(), Condition::default())];
    let marker = Command::DeleteFiles { bucket: name("one"), files }.importing(of_time(2_000));
    world.run(marker.clone()).unwrap();
    assert!(is_refused(&world.run(marker)) && is_refused(&copy(&mut world, 1_999)));
    copy(&mut world, 2_001).unwrap();
    let written = world.put_inline("k", b"2").stamp;
    assert!(is_refused(&copy(&mut world, written.ms() - 1)));
    assert_eq!((world.usage().files, world.usage().versions), (1, 3));
}

#[test]
fn a_pass_of_the_gateways_is_no_switch_and_forgets_its_store_at_the_end() {
    let mut world = World::new();
    let set = |pass| Command::SetOldStore { bucket: name("one"), store: Box::new(OldStore { pass, ..*store("") }) };
    world.bare(set(Some(ImportPass::default()))).unwrap();
    assert_eq!(changed_names(world.view(), &name("one"), &[]).unwrap(), None);
    assert!(world.bare(set(None)).is_err() && world.run(Command::DeleteBucket { name: name("one") }).is_err());
    let update = |job: &ImportJob| Command::UpdateImportJob(Box::new(job.clone()));
    let job = running_import_jobs(world.view()).unwrap().remove(0);
    world.run(update(&job)).unwrap();
    assert!(world.run(update(&job)).is_err(), "it was changed since");
    let job = running_import_jobs(world.view()).unwrap().remove(0);
    world.run(update(&ImportJob { report: Some(ImportReport::default()), ..job })).unwrap();
    assert!(old_store(world.view(), &name("one")).unwrap().is_none());
    world.bare(set(None)).unwrap();
    let ended = import_job(world.view(), &name("one")).unwrap().unwrap();
    assert!(world.run(update(&ended)).is_err(), "it would end the switch");
    assert!(world.bare(set(Some(ImportPass::default()))).is_err());
}
