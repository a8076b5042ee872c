//! Identities: their rows go with them, and their bounds hold.

use super::*;
use crate::store::key::{AuditEndKey, AuditRecordKey, KeyBytes, Record as _, RowKey as _, TemporaryCountKey};
use crate::store::{KeyRange, ScanDirection, Table, WriteBatch};
use cairn_common::audit_log::AuditNote;
use cairn_common::iam::{Edit, EntityKind, IamChange, IamCommand, IamFault, KeyKind, KeyTerms, Source, Temporary};
use cairn_common::limits::{AUDIT_RECORDS_MAX, TEMPORARY_KEYS_MAX};
use cairn_common::policy::PolicyError;
use cairn_common::wire::Extensible;
use cairn_common::wire::command::{AuthorizationSnapshot, KeyRecord, Ruling};

fn upgraded() -> World {
    let mut world = World::new();
    world.bare(Command::SetLevel { level: cairn_common::iam::LEVEL }).unwrap();
    world
}

fn iam(command: IamCommand) -> Command {
    Command::ChangeIam(Box::new(Extensible(command)))
}

fn change(change: IamChange) -> Command {
    iam(IamCommand::Change { tenant: TenantId::FIRST, change, by_trusted: false })
}

fn temporary_key(access: &str, expires: Stamp) -> Command {
    let (name, sealed_secret, grants) = Default::default();
    let record = KeyRecord {
        access: access.to_owned(),
        name,
        sealed_secret,
        tenant: TenantId::FIRST,
        cluster_admin: false,
        grants,
        created: Stamp(1),
        expires: Some(expires),
    };
    let temporary =
        Temporary { source: Source::Key("AK".to_owned(), Stamp(1)), role: None, claims: Default::default() };
    iam(IamCommand::AddKey(Box::new(record), KeyTerms { kind: KeyKind::Temporary(temporary), ..KeyTerms::default() }))
}

/// Whether there is a row of any kind that identities have.
fn has_rows(world: &World) -> bool {
    let range = KeyRange { start: vec![60], end: Some(vec![67]) };
    world.view().scan(Table::System, range, ScanDirection::Forward).unwrap().row().is_some()
}

fn put_row(world: &World, key: KeyBytes, value: bytes::Bytes) {
    let mut batch = WriteBatch::new();
    batch.put(Table::System, key, value);
    world.store.write(&batch, &world.store.applied().unwrap()).unwrap();
}

#[test]
fn a_large_group_is_purged_in_steps_and_nothing_stays_of_what_is_deleted() {
    let mut world = upgraded();
    world.checked = false;
    let group = || EntityKind::Group.named("all");
    world.bare(change(IamChange::Create(group(), vec![Edit::Attach("readonly".to_owned())]))).unwrap();
    let users = || (0..1001).map(|n| EntityKind::User.named(format!("u{n}")));
    for user in users() {
        world.bare(change(IamChange::Create(user, vec![Edit::Join("ALL".to_owned())]))).unwrap();
    }
    assert!(matches!(world.bare(change(IamChange::Delete(group()))), Err(Refusal::Iam(IamFault::DeleteConflict, _))));
    assert!(matches!(world.bare(change(IamChange::Purge(group()))), Ok(CommandOutput::Purged { more: true, .. })));
    assert_eq!(world.bare(change(IamChange::Purge(group()))), Ok(CommandOutput::Nothing));
    users().for_each(|user| assert_eq!(world.bare(change(IamChange::Delete(user))), Ok(CommandOutput::Nothing)));
    assert!(!has_rows(&world));
}

#[test]
fn temporary_keys_are_bounded_and_their_rows_go_when_they_expire() {
    let mut world = upgraded();
    let end = world.now.plus_ms(1000);
    world.bare(temporary_key("TK1", end)).unwrap();
    let count = TemporaryCountKey("AK".to_owned()).encode();
    put_row(&world, count.clone(), Extensible(TEMPORARY_KEYS_MAX).to_bytes(&mut Vec::new()));
    assert!(matches!(world.bare(temporary_key("TK2", end)), Err(Refusal::Iam(IamFault::Throttling, _))));
    put_row(&world, count, Extensible(1_u32).to_bytes(&mut Vec::new()));
    world.bare(iam(IamCommand::ExpireKeys)).unwrap();
    assert!(has_rows(&world));
    world.wait_ms(1001);
    world.bare(iam(IamCommand::ExpireKeys)).unwrap();
    assert!(!has_rows(&world) && world.view().row(&TotalsKey).unwrap().unwrap().keys == 0);
}

#[test]
fn a_policy_in_the_new_language_is_refused_as_it_was_until_the_level_rises() {
    let text = r#"{"Statement": {"Effect": "Deny", "Principal": "*", "Action": "*", "Resource": "arn:aws:s3:::one/${aws:userid}"}}"#;
    let set = || Command::SetPolicy { bucket: name("one"), policy: Some(text.to_owned()) };
    assert_eq!(World::new().run(set()), Err(Refusal::BadPolicy(PolicyError::Resource)));
    assert_eq!(upgraded().run(set()), Ok(CommandOutput::Nothing));
}

#[test]
fn a_change_is_recorded_with_its_command_and_the_oldest_record_gives_way() {
    let mut world = upgraded();
    let create = |world: &mut World, user: &str| {
        let (principal, action, detail) = Default::default();
        let mut ruling = Ruling::default();
        ruling.audit = Some(Box::new(AuditNote {
            account: None,
            principal,
            access: None,
            address: None,
            action,
            target: user.to_owned(),
            detail,
        }));
        let judged = Some(AuthorizationSnapshot { at: world.now, tags: Vec::new(), ruling });
        let command = change(IamChange::Create(EntityKind::User.named(user), Vec::new()));
        world.entry(&[Envelope { session: None, command, judged }]).pop().unwrap().is_ok()
    };
    let target = |world: &World, sequence| {
        world.view().row(&AuditRecordKey(sequence)).unwrap().map(|record| record.0.note.target)
    };
    assert!(create(&mut world, "ann") && !create(&mut world, "ann"));
    assert_eq!([target(&world, 1), target(&world, 2)], [Some("ann".to_owned()), None]);
    put_row(&world, AuditEndKey.encode(), Extensible(AUDIT_RECORDS_MAX).to_bytes(&mut Vec::new()));
    assert!(create(&mut world, "bob"));
    assert_eq!([target(&world, 1), target(&world, AUDIT_RECORDS_MAX + 1)], [None, Some("bob".to_owned())]);
}
