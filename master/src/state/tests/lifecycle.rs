//! Lifecycle: what rules end, judged again by the command, never a locked version.

use super::{START_MS, World, inline, name, path};
use crate::query;
use crate::store::key::BucketKey;
use crate::store::key::CurrentKey;
use crate::store::{VersionLookup, locate};
use cairn_common::bucket::{BucketChange, Tags};
use cairn_common::file::{Attributes, Condition};
use cairn_common::lifecycle::{
    DayLength, EvaluationTime, Expiration, LifecycleFilter, LifecycleRule, NoncurrentExpiration,
};
use cairn_common::name::Key;
use cairn_common::system_attributes::STORAGE_CLASS_HEADER;
use cairn_common::transition::{TieredRule, Transition, TransitionTime};
use cairn_common::version::{Lock, ObjectLock, Retention, RetentionMode, Versioning};
use cairn_common::wire::Extensible;
use cairn_common::wire::bucket_setting::SetSetting;
use cairn_common::wire::command::{Command, CommandOutput, CommitFile, Refusal};
use cairn_common::wire::master::{ListAfter, ListRequest, Usage};

const DAY_MS: u64 = 86_400_000;

fn rule(id: &str) -> LifecycleRule {
    LifecycleRule { id: id.to_owned(), enabled: true, ..LifecycleRule::default() }
}

fn set(world: &mut World, change: BucketChange) {
    world.run(Command::SetBucket { name: name("one"), change }).unwrap();
}

fn rules(world: &mut World, rules: Vec<LifecycleRule>) {
    set(world, BucketChange { lifecycle: Some(rules), ..BucketChange::default() });
}

fn versioned() -> World {
    let mut world = World::new();
    set(&mut world, BucketChange { versioning: Some(Versioning::Enabled), ..BucketChange::default() });
    world
}

/// Walks as the leader does, in stretches of `limit` keys; answers how many versions ended.
fn walk(world: &mut World, limit: usize) -> u64 {
    let mut versions = 0;
    for bucket in query::lifecycle_buckets(world.view()).unwrap() {
        let mut after = None;
        loop {
            let day = DayLength::default();
            let at = EvaluationTime { now: world.now, day };
            let work = query::lifecycle_work(world.view(), &bucket, after.as_deref(), limit, at).unwrap();
            let command = Command::Expire { bucket: bucket.clone(), keys: work.keys, uploads: work.uploads, day };
            match world.bare(command) {
                Ok(CommandOutput::Expired { versions: ended }) => versions += ended,
                other => panic!("{other:?}"),
            }
            match work.next {
                None => break,
                next => after = next,
            }
        }
    }
    versions
}

fn keys(world: &World) -> Vec<String> {
    let request = cairn_common::wire::master::ListRequest {
        bucket: name("one"),
        prefix: String::new(),
        delimiter: None,
        after: cairn_common::wire::master::ListAfter::Start,
        limit: 1000,
        at: None,
    };
    let listed = query::list(world.view(), &request, query::Shown::All).unwrap();
    listed.files.into_iter().map(|file| file.key.as_str().to_owned()).collect()
}

#[test]
fn files_end_after_their_days_if_a_rule_is_for_them() {
    let mut world = World::new();
    let labelled = Attributes { tags: Tags::from([("a".to_owned(), "b".to_owned())]), ..Attributes::default() };
    for key in ["logs/1", "logs/2", "logs/3", "other"] {
        world.put_inline(key, b"12345");
    }
    world.put(CommitFile { attributes: labelled.clone(), ..inline("tagged", b"1") }).unwrap();
    let prefixed = LifecycleFilter { prefix: "logs/".to_owned(), ..LifecycleFilter::default() };
    let tagged = LifecycleFilter { tags: labelled.tags, ..LifecycleFilter::default() };
    let days = |id: &str, scope, days| LifecycleRule { expire: Some(Expiration::Days(days)), scope, ..rule(id) };
    rules(&mut world, vec![days("a", prefixed, 1), days("b", tagged, 3)]);
    assert_eq!(walk(&mut world, 2), 0);
    world.wait_ms(2 * DAY_MS);
    assert_eq!(walk(&mut world, 2), 3);
    assert_eq!(keys(&world), ["other", "tagged"]);
    world.wait_ms(2 * DAY_MS);
    assert_eq!(walk(&mut world, 1), 1);
    assert_eq!(
        (keys(&world), world.usage()),
        (vec!["other".to_owned()], Usage { files: 1, bytes: 5, ..Usage::default() })
    );
}

#[test]
fn versions_end_one_after_the_other_and_then_the_mark_over_nothing() {
    let mut world = versioned();
    for body in [&b"1"[..], b"22", b"333"] {
        world.put_inline("k", body);
    }
    let noncurrent = Some(NoncurrentExpiration { days: 1, keep: 1 });
    rules(
        &mut world,
        vec![
            LifecycleRule { expire: Some(Expiration::Days(10)), ..rule("end") },
            LifecycleRule { noncurrent, ..rule("earlier") },
            LifecycleRule { expire: Some(Expiration::LonelyMarks), ..rule("marks") },
        ],
    );
    world.wait_ms(2 * DAY_MS);
    assert_eq!(walk(&mut world, 10), 1, "the oldest of two earlier versions");
    assert_eq!(world.usage(), Usage { files: 1, bytes: 3, versions: 1, version_bytes: 2, ..Usage::default() });
    world.wait_ms(9 * DAY_MS);
    assert_eq!(walk(&mut world, 10), 1, "the current version, under a mark");
    assert_eq!(world.usage(), Usage { versions: 3, version_bytes: 5, ..Usage::default() });
    world.wait_ms(2 * DAY_MS);
    assert_eq!(walk(&mut world, 10), 1, "the older of the two");
    rules(
        &mut world,
        vec![
            LifecycleRule { noncurrent: Some(NoncurrentExpiration { days: 1, keep: 0 }), ..rule("earlier") },
            LifecycleRule { expire: Some(Expiration::LonelyMarks), ..rule("marks") },
        ],
    );
    assert_eq!(walk(&mut world, 10), 1, "the last one");
    assert_eq!(walk(&mut world, 10), 1, "the mark");
    assert_eq!(world.usage(), Usage::default());
}

#[test]
fn a_locked_version_does_not_end_before_its_lock() {
    let mut world = versioned();
    set(&mut world, BucketChange { lock: Some(ObjectLock::default()), ..BucketChange::default() });
    let retention = Some(Retention { mode: RetentionMode::Governance, until_ms: START_MS + 5 * DAY_MS });
    let attributes = Attributes { lock: Lock { retention, legal_hold: false }, ..Attributes::default() };
    world.put(CommitFile { attributes, ..inline("k", b"1") }).unwrap();
    world.put_inline("k", b"2");
    rules(&mut world, vec![LifecycleRule { noncurrent: Some(NoncurrentExpiration { days: 1, keep: 0 }), ..rule("r") }]);
    world.wait_ms(3 * DAY_MS);
    assert_eq!(walk(&mut world, 10), 0);
    world.wait_ms(3 * DAY_MS);
    assert_eq!(walk(&mut world, 10), 1);
}

#[test]
fn what_is_proposed_is_judged_again() {
    let mut world = World::new();
    world.put_inline("k", b"1");
    rules(&mut world, vec![LifecycleRule { expire: Some(Expiration::Days(1)), ..rule("r") }]);
    world.wait_ms(3 * DAY_MS);
    // Replaced between the look and the command: the new version has its days before it.
    world.put_inline("k", b"2");
    let expire = |keys: &[&str]| Command::Expire {
        bucket: name("one"),
        keys: keys.iter().map(|key| Key::new(*key).unwrap()).collect(),
        uploads: Vec::new(),
        day: DayLength::default(),
    };
    assert_eq!(world.bare(expire(&["k", "absent"])), Ok(CommandOutput::Expired { versions: 0 }));
    world.wait_ms(3 * DAY_MS);
    rules(&mut world, Vec::new());
    assert_eq!(world.bare(expire(&["k"])), Ok(CommandOutput::Expired { versions: 0 }));
    assert_eq!(keys(&world), ["k"]);
}

#[test]
fn forgotten_uploads_are_given_up() {
    let mut world = World::new();
    let attributes = Attributes::default();
    let begin = Command::BeginMultipart {
        path: path("logs/m"),
        attributes,
        checksum: None,
        length: None,
        condition: Box::default(),
    };
    world.run(begin.clone()).unwrap();
    let scope = LifecycleFilter { prefix: "logs/".to_owned(), ..LifecycleFilter::default() };
    rules(&mut world, vec![LifecycleRule { abort_uploads_days: Some(2), scope, ..rule("r") }]);
    world.wait_ms(DAY_MS);
    world.run(begin).unwrap();
    walk(&mut world, 10);
    assert_eq!(world.usage().uploads, 2);
    world.wait_ms(2 * DAY_MS);
    walk(&mut world, 10);
    assert_eq!(world.usage().uploads, 1);
}

#[test]
fn rules_that_cannot_be_kept_change_nothing() {
    let mut world = World::new();
    let lifecycle = Some(vec![rule("does nothing")]);
    let change = BucketChange { lifecycle, ..BucketChange::default() };
    let refused = world.run(Command::SetBucket { name: name("one"), change });
    assert!(matches!(refused, Err(Refusal::BadSettings(_))), "{refused:?}");
    rules(&mut world, vec![LifecycleRule { expire: Some(Expiration::Days(1)), ..rule("r") }]);
    world
        .run(Command::DeleteFiles { bucket: name("one"), files: vec![(Key::new("k").unwrap(), Condition::default())] })
        .unwrap();
    world.run(Command::DeleteBucket { name: name("one") }).unwrap();
    assert_eq!(query::lifecycle_buckets(world.view()).unwrap(), []);
}

#[test]
fn the_scan_skips_keys_that_no_rule_expires() {
    let mut world = versioned();
    for directory in ["a", "b", "c", "d", "e"] {
        for n in 0..10 {
            world.put_inline(&format!("{directory}/{n}"), b"x");
        }
    }
    world.put_inline("d/", b"x");
    let below = |prefix: &str| LifecycleRule {
        scope: LifecycleFilter { prefix: prefix.to_owned(), ..LifecycleFilter::default() },
        expire: Some(Expiration::Days(1)),
        ..rule(prefix)
    };
    let of_uploads = LifecycleRule { abort_uploads_days: Some(1), ..rule("uploads") };
    let scan = |world: &World, limit| {
        let at = EvaluationTime { now: world.now.plus_ms(3 * DAY_MS), day: DayLength::default() };
        query::lifecycle_work(world.view(), &name("one"), None, limit, at).unwrap()
    };
    rules(&mut world, vec![of_uploads.clone(), LifecycleRule { enabled: false, ..below("a/") }]);
    assert_eq!(scan(&world, 1).next, None);
    rules(&mut world, vec![of_uploads, below("d/"), below("b/"), below("b/3"), below("bb")]);
    // Those of the rules, and one beyond each range.
    let work = scan(&world, 24);
    assert_eq!((work.keys.len(), work.next), (21, None));
}

/// Or the leader would look at the same batch again and again, each time past more removed rows.
#[test]
fn one_walk_ends_everything_and_fills_no_command() {
    const KEYS: u64 = 400;
    let mut world = versioned();
    for number in 0..KEYS * 4 {
        world.put_inline(&format!("{:03}", number % KEYS), b"x");
    }
    let noncurrent = Some(NoncurrentExpiration { days: 1, keep: 0 });
    rules(&mut world, vec![LifecycleRule { noncurrent, ..rule("old") }]);
    world.wait_ms(3 * DAY_MS);
    let at = EvaluationTime { now: world.now, day: DayLength::default() };
    let first = query::lifecycle_work(world.view(), &name("one"), None, 1000, at).unwrap();
    assert_eq!((first.keys.len(), first.next.as_deref()), (333, Some("332")));
    assert_eq!((walk(&mut world, 1000), walk(&mut world, 1000)), (KEYS * 3, 0));
}

#[test]
fn versions_get_the_coldest_class_that_is_due_and_never_a_warmer_one() {
    let mut world = versioned();
    world.bare(Command::SetLevel { level: 4 }).unwrap();
    let versions = [&b"1"[..], b"22", b"333"].map(|body| world.put_inline("k", body).version);
    let give = |world: &mut World, transitions: &[(&str, TransitionTime)]| {
        let transitions =
            transitions.iter().map(|(class, when)| Transition { class: (*class).to_owned(), when: *when });
        let value = vec![TieredRule { rule: rule("a"), transitions: transitions.collect() }].into();
        world.run(Command::SetBucketSetting(Extensible(SetSetting { bucket: name("one"), value }))).unwrap();
    };
    let classes = |world: &World| {
        let bucket = world.view().row(&BucketKey(&name("one"))).unwrap().unwrap();
        versions.map(|version| match locate(world.view(), &bucket, "k", version).unwrap() {
            VersionLookup::File(found) => found.attributes.clone().split().1.storage_class.unwrap_or_default(),
            _ => panic!("{version:?} is gone"),
        })
    };
    let noncurrent = TransitionTime::Noncurrent { days: 1, keep: 1 };
    give(
        &mut world,
        &[
            ("GLACIER_IR", TransitionTime::Days(3)),
            ("STANDARD_IA", TransitionTime::Days(1)),
            ("ONEZONE_IA", noncurrent),
        ],
    );
    assert_eq!(walk(&mut world, 9), 0);
    world.wait_ms(2 * DAY_MS);
    assert_eq!((walk(&mut world, 9), walk(&mut world, 9)), (2, 0));
    assert_eq!(classes(&world), ["ONEZONE_IA", "", "STANDARD_IA"]);
    world.wait_ms(2 * DAY_MS);
    assert_eq!(walk(&mut world, 9), 1);
    give(&mut world, &[("STANDARD_IA", TransitionTime::Days(0))]);
    assert_eq!(walk(&mut world, 9), 0);
    assert_eq!(classes(&world), ["ONEZONE_IA", "", "GLACIER_IR"]);
    rules(&mut world, Vec::new());
    assert!(query::lifecycle_buckets(world.view()).unwrap().is_empty());
}

#[test]
fn listings_skip_standard_attributes_and_miss_no_storage_class() {
    let mut world = World::new();
    let put = |world: &mut World, key: &str, class: Option<&str>| {
        let mut commit = inline(key, b"1");
        commit.attributes.content_type = Some("a/b".to_owned());
        commit.attributes.user.extend(class.map(|class| (STORAGE_CLASS_HEADER.to_owned(), class.to_owned())));
        world.put(commit).unwrap();
    };
    // For each file: whether its attributes are read, and its class.
    let listed = |world: &World| {
        let (bucket, prefix) = (name("one"), String::new());
        let request = ListRequest { bucket, prefix, delimiter: None, after: ListAfter::Start, limit: 9, at: None };
        let (page, details) = query::list_with_details(world.view(), &request, query::Shown::All).unwrap();
        let bucket = world.view().row(&BucketKey(&name("one"))).unwrap().unwrap().id;
        Vec::from_iter(page.files.iter().map(|file| {
            let row = world.view().row(&CurrentKey { bucket, key: file.key.as_str() }).unwrap().unwrap();
            format!("{} {}", row.may_have_details(), details.of(&file.key, file.stamp.0).1.unwrap_or("-"))
        }))
    };
    world.bare(Command::SetLevel { level: 3 }).unwrap();
    put(&mut world, "a", None);
    world.bare(Command::SetLevel { level: 4 }).unwrap();
    put(&mut world, "b", None);
    put(&mut world, "c", Some("GLACIER_IR"));
    assert_eq!(listed(&world), ["true -", "false -", "true GLACIER_IR"]);

    let transitions = vec![Transition { class: "STANDARD_IA".to_owned(), when: TransitionTime::Days(1) }];
    let value = vec![TieredRule { rule: rule("a"), transitions }].into();
    world.run(Command::SetBucketSetting(Extensible(SetSetting { bucket: name("one"), value }))).unwrap();
    world.wait_ms(2 * DAY_MS);
    walk(&mut world, 9);
    assert_eq!(listed(&world), ["true STANDARD_IA", "true STANDARD_IA", "true GLACIER_IR"]);
}
