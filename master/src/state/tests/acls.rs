//! Access control lists: which of them count, and where those of objects go.

use super::*;
use crate::query;
use crate::store::locate;
use cairn_common::limits::USER_METADATA_MAX_BYTES;
use cairn_common::policy::{Acl, AclPermission, Grantee, ObjectOwnership};
use cairn_common::version::{Lock, LockChange, ObjectLock, VersionSelector, Versioning};
use cairn_common::wire::command::{AclChange, CopyFile};

fn public() -> Acl {
    Acl::new([(Grantee::Owner, AclPermission::FullControl), (Grantee::Everybody, AclPermission::Read)])
}

fn change(world: &mut World, change: AclChange) -> CommandResult {
    world.run(Command::SetAcl { bucket: name("one"), change })
}

fn own(world: &mut World, ownership: ObjectOwnership) {
    change(world, AclChange::Ownership(ownership)).unwrap();
}

fn put_public(world: &mut World, key: &str) {
    let mut commit = inline(key, b"1");
    public().put(&mut commit.attributes);
    world.put(commit).unwrap();
}

fn attributes(world: &World, key: &str, version: VersionSelector) -> Attributes {
    let bucket = world.view().row(&BucketKey(&name("one"))).unwrap().unwrap();
    locate(world.view(), &bucket, key, version).unwrap().file(&path(key), version).unwrap().attributes.into_reply()
}

fn acl(world: &World, key: &str) -> Option<Acl> {
    Acl::of(&attributes(world, key, VersionSelector::Current))
}

fn copy(world: &mut World, from: &str, to: &str) {
    let copy = CopyFile {
        from: path(from),
        from_version: VersionSelector::Current,
        from_condition: Condition::default(),
        to: path(to),
        condition: Condition::default(),
        attributes: None,
    };
    world.run(Command::CopyFile(Box::new(copy))).unwrap();
}

#[test]
fn lists_count_only_where_objects_belong_to_those_who_store_them() {
    let mut world = World::new();
    world.bare(Command::SetLevel { level: 3 }).unwrap();
    let counts = |world: &World| query::rules(world.view(), &name("one")).unwrap().unwrap().lists.is_some();
    let refused = Err(Refusal::NoAcls(name("one")));
    assert_eq!(change(&mut world, AclChange::Bucket(public())), refused);
    assert!(!counts(&world));
    own(&mut world, ObjectOwnership::ObjectWriter);
    change(&mut world, AclChange::Bucket(public())).unwrap();
    assert!(counts(&world));
    // As masters and gateways of 0.1.0 say it.
    let enforced = |owner_enforced| BucketChange { owner_enforced: Some(owner_enforced), ..BucketChange::default() };
    world.run(Command::SetBucket { name: name("one"), change: enforced(false) }).unwrap();
    assert!(!counts(&world));
    assert_eq!(change(&mut world, AclChange::Bucket(Acl::private())), refused);
    // What was given counts again.
    own(&mut world, ObjectOwnership::BucketOwnerPreferred);
    let access = query::bucket_access(world.view(), &name("one")).unwrap().unwrap();
    assert_eq!((access.acl, access.ownership), (public(), Some(ObjectOwnership::BucketOwnerPreferred)));
    // A bucket takes its list with it; what is left of it would break a rule.
    world.run(Command::DeleteBucket { name: name("one") }).unwrap();
}

#[test]
fn a_list_stays_with_its_version_and_its_owner() {
    let mut world = World::new();
    own(&mut world, ObjectOwnership::ObjectWriter);
    let versioned = BucketChange { versioning: Some(Versioning::Enabled), ..BucketChange::default() };
    world.run(Command::SetBucket { name: name("one"), change: versioned }).unwrap();
    let mut theirs = inline("k", b"1");
    Acl { owner: Some(TenantId(8)), ..Acl::private() }.put(&mut theirs.attributes);
    let first = world.put(theirs).unwrap().version.unwrap();
    world.put_inline("k", b"2");
    let (key, grants) = (Key::new("k").unwrap(), public().grants);
    change(&mut world, AclChange::Object { key, version: Some(first), grants }).unwrap();
    assert_eq!(acl(&world, "k"), None);
    let earlier = Acl::of(&attributes(&world, "k", VersionSelector::Version(first)));
    assert_eq!(earlier, Some(Acl { owner: Some(TenantId(8)), ..public() }));
}

#[test]
fn a_copy_is_private_and_a_file_that_comes_back_is_what_it_was() {
    let mut world = World::new();
    own(&mut world, ObjectOwnership::ObjectWriter);
    put_public(&mut world, "a");
    // Masters of 0.1.0 copy it as any other metadata, and all must do the same.
    copy(&mut world, "a", "before");
    world.bare(Command::SetLevel { level: 3 }).unwrap();
    copy(&mut world, "a", "after");
    copy(&mut world, "a", "a");
    assert_eq!((acl(&world, "before"), acl(&world, "after"), acl(&world, "a")), (Some(public()), None, Some(public())));
}

/// A cluster of a feature level whose bucket has Object Lock.
fn lockable(level: u16) -> World {
    let mut world = World::new();
    world.bare(Command::SetLevel { level }).unwrap();
    let lockable = BucketChange {
        versioning: Some(Versioning::Enabled),
        lock: Some(ObjectLock::default()),
        ..BucketChange::default()
    };
    world.run(Command::SetBucket { name: name("one"), change: lockable }).unwrap();
    world
}

fn lift_hold(world: &mut World, key: &str) {
    let change = LockChange::LegalHold(false);
    world.run(Command::SetLock { path: path(key), version: None, change, bypass: false }).unwrap();
}

#[test]
fn a_hold_that_was_taken_off_is_told_from_one_that_never_was() {
    for level in [3, 4] {
        let mut world = lockable(level);
        let first = VersionSelector::Version(world.put(inline("k", b"1")).unwrap().version.unwrap());
        let said = |world: &World, key, version| attributes(world, key, version).user.contains_key(Lock::HOLD_KEY);
        assert!(!said(&world, "k", first));
        lift_hold(&mut world, "k");
        assert!(said(&world, "k", first));
        copy(&mut world, "k", "copy");
        assert!(attributes(&world, "copy", VersionSelector::Current).is_empty());
        let (to, from_condition, condition) = (Key::new("moved").unwrap(), Condition::default(), Condition::default());
        world.run(Command::RenameFile { from: path("k"), to, from_condition, condition }).unwrap();
        assert!(said(&world, "k", first) && said(&world, "moved", VersionSelector::Current), "at level {level}");
    }
}

#[test]
fn from_level_4_a_lifted_hold_takes_no_room_of_the_user_metadata() {
    for (level, fits) in [(3, false), (4, true)] {
        let mut world = lockable(level);
        let mut full = inline("k", b"1");
        full.attributes.user.insert("k".to_owned(), "v".repeat(USER_METADATA_MAX_BYTES - 1));
        world.put(full).unwrap();
        lift_hold(&mut world, "k");
        let tags = [("a".to_owned(), "b".to_owned())].into();
        assert_eq!(world.run(Command::SetTags { path: path("k"), version: None, tags }).is_ok(), fits);
    }
}

#[test]
fn at_level_4_a_hold_that_was_lifted_before_takes_no_room_either() {
    let mut world = lockable(3);
    let mut full = inline("k", b"1");
    full.attributes.user.insert("k".to_owned(), "v".repeat(USER_METADATA_MAX_BYTES - 1));
    world.put(full).unwrap();
    lift_hold(&mut world, "k");
    world.bare(Command::SetLevel { level: 4 }).unwrap();
    world
        .run(Command::SetTags { path: path("k"), version: None, tags: [("a".to_owned(), "b".to_owned())].into() })
        .unwrap();
    assert!(attributes(&world, "k", VersionSelector::Current).user.contains_key(Lock::HOLD_KEY));
}
