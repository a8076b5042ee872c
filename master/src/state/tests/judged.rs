//! Rules that change between the judgement of a command and its being applied.

use super::*;
use cairn_common::bucket::{PublicAccessBlock, Tags};
use cairn_common::limits::HISTORY_MS;
use cairn_common::seam::must_fail_without;
use cairn_common::system_attributes::SystemAttributes;
use cairn_common::version::VersionSelector;
use cairn_common::wire::command::{AuthorizationSnapshot, BatchItem, KeyRecord, Ruling, SystemDigest, TagsDigest};

/// What everybody may do is denied.
fn deny() -> Command {
    let policy = r#"{"Version": "2012-10-17", "Statement": [
        {"Effect": "Deny", "Principal": "*", "Action": "s3:*", "Resource": "arn:aws:s3:::one/*"}]}"#;
    Command::SetPolicy { bucket: name("one"), policy: Some(policy.to_owned()) }
}

fn commit(key: &str) -> Command {
    Command::CommitFile(Box::new(inline(key, b"new")))
}

/// A command in the world's session, judged by all that there is now.
fn judged_now(world: &mut World, command: Command) -> Envelope {
    let judged = Some(AuthorizationSnapshot { at: world.now, tags: Vec::new(), ruling: Default::default() });
    Envelope { judged, ..world.envelope(command) }
}

/// The same command again, judged by what there is now.
fn again(world: &World, envelope: &Envelope) -> Envelope {
    Envelope {
        judged: Some(AuthorizationSnapshot { at: world.now, tags: Vec::new(), ruling: Default::default() }),
        ..envelope.clone()
    }
}

fn apply(world: &mut World, envelope: &Envelope) -> CommandResult {
    world.entry(std::slice::from_ref(envelope)).pop().unwrap()
}

#[test]
fn a_write_that_was_judged_before_a_rule_came_is_judged_again() {
    let mut world = World::new();
    let write = judged_now(&mut world, commit("a"));
    world.bare(deny()).unwrap();
    assert_eq!(apply(&mut world, &write), Err(Refusal::RulesChanged));
    assert_eq!(world.usage().files, 0);
    // That was no answer: the master judges again, and may still allow it, to whoever the policy leaves it.
    assert_eq!(apply(&mut world, &write), Err(Refusal::RulesChanged));
    let write = again(&world, &write);
    let done = apply(&mut world, &write);
    assert!(matches!(done, Ok(CommandOutput::Committed(_))), "{done:?}");
    // From now on it has its answer, whatever the rules.
    world.bare(deny()).unwrap();
    assert_eq!(apply(&mut world, &write), done);
}

#[test]
fn a_rename_is_judged_again_if_a_public_file_took_the_place_of_its_source() {
    let mut world = World::new();
    world.bare(Command::SetLevel { level: Ruling::LEVEL }).unwrap();
    world.put_inline("a", b"private");
    let ruled = |world: &mut World, command, ruling| {
        let judged = Some(AuthorizationSnapshot { at: world.now, tags: Vec::new(), ruling });
        Envelope { judged, ..world.envelope(command) }
    };
    let (mut public, mut of_private) = (Ruling::default(), Ruling::default());
    public.system.get_or_insert_default().set_acl("*=read".parse().unwrap());
    of_private.seen.push(SystemDigest::new(path("a"), VersionSelector::Current, &SystemAttributes::default()));
    let replace = ruled(&mut world, commit("a"), public);
    let (to, from_condition, condition) = (Key::new("b").unwrap(), Condition::default(), Condition::default());
    let rename = ruled(&mut world, Command::RenameFile { from: path("a"), to, from_condition, condition }, of_private);
    apply(&mut world, &replace).unwrap();
    assert_eq!(apply(&mut world, &rename), Err(Refusal::RulesChanged));
}

#[test]
fn rules_and_writes_of_one_entry_are_in_order() {
    let mut world = World::new();
    let (before, after) = (judged_now(&mut world, commit("a")), judged_now(&mut world, commit("b")));
    let outcomes = world.entry(&[before, Envelope { session: None, command: deny(), judged: None }, after]);
    assert!(outcomes[0].is_ok());
    assert_eq!(outcomes[2], Err(Refusal::RulesChanged));
}

#[test]
fn whatever_changes_who_may_do_what_is_noticed_and_nothing_else() {
    let block = PublicAccessBlock { restrict: true, ..PublicAccessBlock::default() };
    let set = |change| Command::SetBucket { name: name("one"), change };
    let key = KeyRecord {
        access: "AK".to_owned(),
        name: String::new(),
        sealed_secret: Vec::new(),
        tenant: TenantId::FIRST,
        cluster_admin: false,
        grants: Vec::new(),
        created: Stamp(1),
        expires: None,
    };
    let make = |bucket| Command::CreateBucket { name: name(bucket), tenant: TenantId(2), replicas: None, lock: false };
    let delete = Command::DeleteBucket { name: name("one") };
    let rules: [(&[Command], bool); 9] = [
        (&[deny()], true),
        (&[Command::SetPolicy { bucket: name("one"), policy: None }], true),
        (&[set(BucketChange { public_access_block: Some(Some(block)), ..BucketChange::default() })], true),
        (&[delete, make("one")], true),
        (&[Command::DeleteKey { access: "AK".to_owned() }], true),
        (&[Command::SetMaster { node: NodeId(1), master: false }], true),
        (&[set(BucketChange { history_ms: Some(HISTORY_MS), ..BucketChange::default() })], false),
        (&[make("two"), Command::SetPolicy { bucket: name("two"), policy: None }], false),
        (&[commit("b")], false),
    ];
    for (changes, noticed) in rules {
        let mut world = World::new();
        world.bare(Command::CreateKey(Box::new(key.clone()))).unwrap();
        let write = judged_now(&mut world, commit("a"));
        for change in changes {
            world.bare(change.clone()).unwrap();
        }
        let outcome = apply(&mut world, &write);
        assert_eq!(outcome == Err(Refusal::RulesChanged), noticed, "{changes:?}: {outcome:?}");
    }
}

#[test]
fn no_command_goes_around_a_rule_of_a_bucket_that_it_names() {
    let mut world = World::new();
    world.put_inline("a", b"old");
    world.bucket("two");
    let (from, to) = (path("a"), FilePath { bucket: name("two"), key: Key::new("a").unwrap() });
    let key = from.key.clone();
    let copy = BatchItem::Copy {
        from: from.clone(),
        from_condition: Condition::default(),
        to: to.key.clone(),
        condition: Condition::default(),
    };
    let version = VersionSelector::Current;
    let commands = [
        commit("a"),
        Command::DeleteFiles { bucket: name("one"), files: vec![(key, Condition::default())] },
        Command::SetTags { path: from.clone(), version: None, tags: Tags::new() },
        copy.to_command(&name("two")),
        Command::AtomicBatch { bucket: name("two"), changes: vec![copy] },
        Command::BeginStaging { bucket: name("one"), chunking: Chunking::FIXED },
        Command::DeleteBucket { name: name("one") },
        deny(),
    ];
    let early: Vec<Envelope> = commands.into_iter().map(|command| judged_now(&mut world, command)).collect();
    world.bare(deny()).unwrap();
    for envelope in early {
        assert_eq!(apply(&mut world, &envelope), Err(Refusal::RulesChanged), "{envelope:?}");
    }
    // A policy may ask for the labels of what is removed.
    let labels = |text: &str| Tags::from([("keep".to_owned(), text.to_owned())]);
    let delete = Command::DeleteFiles { bucket: name("one"), files: vec![(from.key.clone(), Condition::default())] };
    for (seen, now, is_same) in [("no", "yes", false), ("yes", "yes", true)] {
        world.run(Command::SetTags { path: from.clone(), version: None, tags: labels(now) }).unwrap();
        let tags = vec![TagsDigest::new(from.clone(), version, &labels(seen))];
        let judged = Some(AuthorizationSnapshot { at: world.now, tags, ruling: Default::default() });
        let envelope = Envelope { judged, ..world.envelope(delete.clone()) };
        assert_eq!(apply(&mut world, &envelope) != Err(Refusal::RulesChanged), is_same);
    }
    assert_eq!(world.usage().files, 0);
}

#[test]
fn a_judgement_by_old_rules_is_missed_when_it_is_not_compared() {
    must_fail_without("apply-as-judged-before", a_write_that_was_judged_before_a_rule_came_is_judged_again);
    must_fail_without("apply-as-judged-before", no_command_goes_around_a_rule_of_a_bucket_that_it_names);
}
