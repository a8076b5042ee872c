//! Stripes: their quorum, and which forms a chunk has while it is converted.

use super::*;
use crate::store::key::{FormState, Forms, ReleasedKey, StripeKey};
use cairn_common::coding::{CodeSetting, FailureDomain};
use cairn_common::limits::{READ_GRACE_MS, STRIPES_MAX};
use cairn_common::stripe::StripeName;
use cairn_common::wire::Extensible;
use cairn_common::wire::coding::{LEVEL, Recode, SetCode, StripeReceipts};

const LENGTH: u32 = 1 << 20;

fn large() -> Entry {
    Entry::chunk(address(1), LENGTH)
}

fn set(world: &mut World, setting: &str) -> CommandResult {
    let setting: CodeSetting = setting.parse().unwrap();
    world.bare(Command::SetCode(Extensible(SetCode { setting, compresses: None })))
}

/// Six machines with one disk each.
fn six() -> World {
    let mut world = World::with(Box::new(MemoryStore::new()), &["a", "b", "c", "d", "e", "f"], 3);
    world.bucket("one");
    world.bare(Command::SetLevel { level: LEVEL }).unwrap();
    world
}

/// A stripe of 4+2 whose fragments are on these servers. Stripes with another `digest` have other bytes.
fn stripe(world: &World, digest: u8, servers: &[usize]) -> StripeReceipts {
    let (code, fragment_length) = ("4+2".parse().unwrap(), LENGTH / 4 + 400);
    let stripe = StripeName { chunk: address(1), chunk_length: LENGTH, code, fragment_length, digest: [digest; 32] };
    let receipts = servers.iter().map(|server| world.receipt(world.servers[*server], fragment_length));
    StripeReceipts { stripe, is_compressed: true, receipts: (0..).zip(receipts).collect() }
}

fn whole_stripe(world: &World, digest: u8) -> StripeReceipts {
    stripe(world, digest, &[0, 1, 2, 3, 4, 5])
}

fn put_stripe(world: &mut World, key: &str, written: StripeReceipts) -> Result<Committed, Refusal> {
    let new = NewChunks { receipts: Vec::new(), ..world.chunks(None, &[large()]) };
    world.put(CommitFile { content: NewContent::Striped(new.clone(), vec![written]), ..of_chunks(key, new) })
}

fn put_replicas(world: &mut World, key: &str) {
    let new = world.chunks(None, &[large()]);
    world.put(of_chunks(key, new)).unwrap();
}

fn recode(world: &mut World, written: StripeReceipts) {
    world.run(Command::Recode(Extensible(Recode { replicas: Vec::new(), stripes: vec![written] }))).unwrap();
}

fn forms(world: &World) -> Forms {
    world.view().row(&ReferenceKey::of(address(1))).unwrap().unwrap().forms
}

fn is_released(world: &World, form: ChunkAddress) -> bool {
    world.view().row(&ReleasedKey(ReferenceKey::of(form))).unwrap().is_some()
}

/// A file whose replicas a stripe has just replaced.
fn converted() -> World {
    let mut world = six();
    put_replicas(&mut world, "old");
    set(&mut world, "4+2").unwrap();
    let written = whole_stripe(&world, 1);
    recode(&mut world, written);
    assert!(matches!(forms(&world).replicas, Some(FormState::Retired(_))));
    world
}

#[test]
fn a_stripe_is_committed_when_it_outlasts_one_more_failure() {
    let mut world = six();
    set(&mut world, "4+2").unwrap();
    for servers in [&[0, 1, 2, 3][..], &[0, 0, 1, 2, 3], &[0, 0, 0, 1, 2, 3]] {
        let written = stripe(&world, 1, servers);
        assert!(matches!(put_stripe(&mut world, "k", written), Err(Refusal::ShortOfQuorum { .. })), "{servers:?}");
    }
    let written = stripe(&world, 1, &[0, 1, 2, 3, 4]);
    assert_eq!(put_stripe(&mut world, "k", written).unwrap().replicas_durable, 2);
}

#[test]
fn receipts_for_another_length_and_stripes_of_another_code_do_not_count() {
    let mut world = six();
    let written = whole_stripe(&world, 1);
    assert!(put_stripe(&mut world, "k", written.clone()).is_err(), "the cluster has no code");
    set(&mut world, "2+2").unwrap();
    assert!(put_stripe(&mut world, "k", written.clone()).is_err(), "4+2 has no table");
    set(&mut world, "4+2").unwrap();
    let mut shorter = written.clone();
    shorter.receipts.values_mut().for_each(|receipt| receipt.length -= 1);
    assert!(put_stripe(&mut world, "k", shorter).is_err());
    put_stripe(&mut world, "k", written).unwrap();
}

#[test]
fn a_writer_takes_no_form_from_the_files_of_others() {
    let mut world = six();
    put_replicas(&mut world, "old");
    set(&mut world, "4+2").unwrap();
    let written = (0..=STRIPES_MAX as u8).map(|digest| whole_stripe(&world, digest)).collect::<Vec<_>>();
    let taken = written.into_iter().filter(|it| put_stripe(&mut world, "false", it.clone()).is_ok()).count();
    world.wait_ms(READ_GRACE_MS);
    world.release();
    assert!(taken < STRIPES_MAX && forms(&world).has_replicas());
    assert_eq!(forms(&world).listed_stripes().count(), taken);

    world.open_session();
    let written = whole_stripe(&world, 200);
    recode(&mut world, written.clone());
    assert_eq!(Vec::from_iter(forms(&world).listed_stripes().map(|it| it.id)), [written.stripe.id()]);
}

#[test]
fn a_conversion_needs_every_fragment() {
    let mut world = six();
    put_replicas(&mut world, "old");
    set(&mut world, "4+2").unwrap();
    let written = stripe(&world, 1, &[0, 1, 2, 3, 4]);
    recode(&mut world, written.clone());
    assert_eq!(forms(&world), Forms::default());
    assert!(is_released(&world, written.stripe.id().address()));
}

#[test]
fn a_replaced_form_stays_for_readers() {
    let mut world = converted();
    world.wait_ms(READ_GRACE_MS - 1000);
    world.release();
    assert!(forms(&world).replicas.is_some() && !is_released(&world, address(1)));
    world.wait_ms(1000);
    world.release();
    assert!(forms(&world).replicas.is_none() && is_released(&world, address(1)));
}

#[test]
fn a_replaced_form_stays_for_a_backup_that_knows_no_other() {
    let mut world = six();
    put_replicas(&mut world, "old");
    let (stamp, ttl_ms) = (world.now, 3 * READ_GRACE_MS);
    world.run(Command::SetHold { stamp, ttl_ms, purpose: "a backup".to_owned() }).unwrap();
    set(&mut world, "4+2").unwrap();
    let written = whole_stripe(&world, 1);
    recode(&mut world, written);
    world.wait_ms(2 * READ_GRACE_MS);
    world.release();
    assert!(forms(&world).replicas.is_some());
    world.wait_ms(2 * READ_GRACE_MS);
    world.release();
    assert!(forms(&world).replicas.is_none());
}

#[test]
fn a_replaced_form_that_is_written_again_is_not_released() {
    let mut world = converted();
    put_replicas(&mut world, "of an older program");
    world.wait_ms(READ_GRACE_MS);
    world.release();
    assert!(forms(&world).has_replicas() && !is_released(&world, address(1)));
}

#[test]
fn a_conversion_that_is_late_changes_nothing() {
    let mut world = six();
    put_replicas(&mut world, "old");
    set(&mut world, "4+2").unwrap();
    let written = whole_stripe(&world, 1);
    set(&mut world, "replicas").unwrap();
    recode(&mut world, written);
    assert_eq!(forms(&world), Forms::default());
}

#[test]
fn all_forms_go_with_the_last_reference() {
    let mut world = converted();
    let id = forms(&world).stripes[0].id;
    world.delete("old").unwrap();
    world.wait_ms(READ_GRACE_MS);
    world.release();
    assert_eq!(world.view().row(&StripeKey(id)).unwrap(), None);
    assert!(is_released(&world, id.address()) && is_released(&world, address(1)));
}

#[test]
fn a_bucket_with_a_replica_count_keeps_its_replicas() {
    let mut world = six();
    put_replicas(&mut world, "shared");
    let (name, tenant) = (name("own"), TenantId::FIRST);
    world.bare(Command::CreateBucket { name: name.clone(), tenant, replicas: Some(3), lock: false }).unwrap();
    let commit = of_chunks("k", world.chunks(None, &[large()]));
    world.put(CommitFile { path: FilePath { bucket: name, ..commit.path.clone() }, ..commit }).unwrap();
    set(&mut world, "4+2").unwrap();
    let written = whole_stripe(&world, 1);
    recode(&mut world, written);
    assert!(forms(&world).has_replicas() && forms(&world).listed_stripes().count() == 1);
}

#[test]
fn a_code_needs_a_disk_for_each_fragment() {
    let mut world = six();
    let refused = set(&mut world, "6+3").unwrap_err().to_string();
    assert!(refused.contains("6+3 needs 9 disks, and the cluster has 6"), "{refused}");
}

#[test]
fn writes_must_outlast_a_machine_only_where_they_can_go_on_without_one() {
    let mut world = World::with(Box::new(MemoryStore::new()), &["a", "b"], 1);
    set(&mut world, "auto").unwrap();
    assert_eq!(world.members().coding.as_ref().unwrap().quorum, FailureDomain::Disk);
    world.add_server("c");
    assert_eq!(world.members().coding.as_ref().unwrap().quorum, FailureDomain::Zone);
}
