//! Room that comes back: history that is given up or removed, holds that end early, and what is known of chunks that were let go.

use super::*;
use crate::query;
use crate::store::key::{BucketRow, ReleasedKey, ShortenedKey};
use cairn_common::limits::{GIVEN_UP_GRACE_MS, PURGED_MAX, READ_GRACE_MS, RELEASED_KEPT_MS};
use cairn_common::name::SnapshotName;
use cairn_common::wire::command::DeleteOutcome;

const HOUR_MS: u64 = 3_600_000;

/// A world whose masters all know this release, with a history of two days.
fn world() -> World {
    let mut world = World::new();
    world.bare(Command::SetLevel { level: 3 }).unwrap();
    world.set_history("one", 48 * HOUR_MS);
    world
}

fn bucket(world: &World) -> BucketRow {
    world.view().row(&BucketKey(&name("one"))).unwrap().unwrap()
}

fn purge(world: &mut World, keys: &[&str]) -> (Vec<DeleteOutcome>, bool) {
    let keys = keys.iter().map(|key| Key::new(*key).unwrap()).collect();
    match world.run(Command::Purge { bucket: name("one"), keys }) {
        Ok(CommandOutput::Purged { files, more }) => (files, more),
        other => panic!("{other:?}"),
    }
}

#[test]
fn history_that_is_given_up_is_free_within_minutes_and_what_is_newer_stays() {
    let mut world = world();
    for n in 1..=3 {
        world.put_chunks("k", &[n]);
        world.wait_ms(HOUR_MS / 10);
    }
    world.delete("k").unwrap();
    let (floor, id) = (world.now, bucket(&world).id);
    world.wait_ms(HOUR_MS);
    let given_up = query::history_to_give_up(world.view(), id, floor, 1500).unwrap();
    let Some((to, 2003)) = given_up else { panic!("two of the files have 1,500 bytes together: {given_up:?}") };
    world.bare(Command::ShortenHistory { bucket: id, to }).unwrap();
    world.release();
    assert_eq!((world.references(1), world.references(2)), (1, 1), "somebody may read the past");
    world.wait_ms(GIVEN_UP_GRACE_MS);
    world.release();
    assert_eq!((world.references(1), world.references(2), world.references(3)), (0, 0, 1));
    assert_eq!(world.usage().past_files, 1);
    let kept = query::kept_history(world.view(), &name("one")).unwrap();
    assert_eq!((kept.given_up, kept.since.is_some_and(|since| since >= to)), (Some(to), true));
    assert!(matches!(query::history_to_give_up(world.view(), id, to, 1), Ok(None)), "all up to there is gone");
    let future = Command::ShortenHistory { bucket: id, to: world.now.plus_ms(HOUR_MS) };
    assert!(matches!(world.bare(future), Err(Refusal::Invalid(_))));
}

#[test]
fn what_a_snapshot_shows_is_not_given_up_nor_purged() {
    let mut world = world();
    world.put_chunks("k", &[1]);
    world.run(Command::MakeSnapshot { bucket: name("one"), name: SnapshotName::new("s").unwrap() }).unwrap();
    world.delete("k").unwrap();
    let (id, to) = (bucket(&world).id, world.now);
    world.wait_ms(HOUR_MS);
    assert_eq!(query::history_to_give_up(world.view(), id, to, 1).unwrap(), Some((to, 0)), "it frees nothing");
    world.bare(Command::ShortenHistory { bucket: id, to }).unwrap();
    purge(&mut world, &["k"]);
    world.release();
    world.wait_ms(2 * READ_GRACE_MS);
    world.release();
    assert_eq!(world.references(1), 1);
}

#[test]
fn the_rows_of_a_bucket_that_is_removed_go_with_its_history() {
    let mut world = world();
    world.put_chunks("k", &[1]);
    world.delete("k").unwrap();
    let (id, to) = (bucket(&world).id, world.now);
    world.wait_ms(1);
    world.bare(Command::ShortenHistory { bucket: id, to }).unwrap();
    world.run(Command::DeleteBucket { name: name("one") }).unwrap();
    world.release();
    assert_eq!(world.view().row(&ShortenedKey(id)).unwrap(), None);
    world.bare(Command::ShortenHistory { bucket: id, to }).unwrap();
    assert_eq!(world.view().row(&ShortenedKey(id)).unwrap(), None, "nothing is left to give up");
}

#[test]
fn a_purged_file_leaves_nothing_in_the_history_and_others_stay() {
    let mut world = world();
    for n in 1..=3 {
        world.put_chunks("k", &[n]);
    }
    world.put_chunks("other", &[4]);
    world.delete("other").unwrap();
    let outcomes = vec![DeleteOutcome::Removed, DeleteOutcome::Absent];
    assert_eq!(purge(&mut world, &["k", "none"]), (outcomes, false));
    assert_eq!(world.usage().past_files, 1);
    world.wait_ms(READ_GRACE_MS);
    world.release();
    assert_eq!([1, 2, 3, 4].map(|n| world.references(n)), [0, 0, 0, 1]);
}

#[test]
fn a_file_that_was_replaced_very_often_is_purged_in_steps() {
    let mut world = world();
    world.checked = false;
    for _ in 0..PURGED_MAX + 10 {
        world.put_inline("k", b"1");
    }
    world.checked = true;
    assert_eq!(purge(&mut world, &["k"]), (vec![DeleteOutcome::Removed], true));
    assert_eq!(purge(&mut world, &["k"]), (vec![DeleteOutcome::Absent], false));
    assert_eq!(world.usage(), Usage::default());
}

#[test]
fn what_waited_for_a_hold_is_free_as_soon_as_it_ends() {
    let mut world = world();
    world.set_history("one", 0);
    world.put_chunks("k", &[1]);
    let held = world.now;
    let hold = |ttl_ms| Command::SetHold { stamp: held, ttl_ms, purpose: "a backup".to_owned() };
    world.run(hold(1000 * HOUR_MS)).unwrap();
    world.delete("k").unwrap();
    world.wait_ms(READ_GRACE_MS);
    world.release();
    assert_eq!(world.release(), 0, "it is not looked at again while the hold lasts");
    world.wait_ms(5 * HOUR_MS);
    world.release();
    assert_eq!(world.references(1), 1);
    world.run(hold(0)).unwrap();
    world.release();
    assert_eq!((world.references(1), world.releasing()), (0, 0));
}

#[test]
fn what_waited_for_a_hold_is_free_when_its_time_is_over() {
    let mut world = world();
    world.set_history("one", 0);
    world.put_chunks("k", &[1]);
    let (stamp, ttl_ms) = (world.now, 3 * HOUR_MS);
    world.run(Command::SetHold { stamp, ttl_ms, purpose: "a backup".to_owned() }).unwrap();
    world.delete("k").unwrap();
    world.wait_ms(READ_GRACE_MS);
    world.release();
    world.wait_ms(ttl_ms);
    world.release();
    assert_eq!((world.references(1), world.releasing()), (0, 0));
}

#[test]
fn it_is_known_which_chunks_were_let_go_until_they_are_stored_again_or_a_week_is_over() {
    let mut world = world();
    world.set_history("one", 0);
    let released = |world: &World, n| query::released(world.view(), &[address(n)]).unwrap()[0];
    world.put_chunks("k", &[1, 2]);
    world.delete("k").unwrap();
    assert!(!released(&world, 1), "something refers to it still");
    world.wait_ms(READ_GRACE_MS);
    world.release();
    assert!(released(&world, 1) && released(&world, 2) && !released(&world, 3));
    world.open_session();
    world.put_chunks("again", &[1]);
    assert!(!released(&world, 1));
    let forget = || Command::ForgetReleased { chunks: vec![address(2)] };
    world.bare(forget()).unwrap();
    assert!(released(&world, 2), "a node may still have it");
    let all = |world: &World, before| query::released_before(world.view(), None, before, (9, 9)).unwrap();
    assert_eq!(all(&world, world.now), (vec![address(2)], None));
    world.wait_ms(RELEASED_KEPT_MS);
    world.bare(forget()).unwrap();
    assert_eq!(world.view().row(&ReleasedKey(ReferenceKey::of(address(2)))).unwrap(), None);
}

#[test]
fn masters_of_the_release_before_come_to_the_same_state() {
    let mut world = World::new();
    world.put_chunks("k", &[1]);
    world.delete("k").unwrap();
    world.wait_ms(READ_GRACE_MS);
    world.release();
    assert_eq!(query::released(world.view(), &[address(1)]).unwrap(), [false]);
}

#[test]
fn a_lower_grace_counts_for_files_that_were_removed_before() {
    let mut world = world();
    world.set_history("one", 0);
    let keys: Vec<String> = (0..2_500).map(|number| number.to_string()).collect();
    for key in &keys {
        world.put_chunks(key, &[1]);
    }
    for some in keys.chunks(1_000) {
        purge(&mut world, &some.iter().map(String::as_str).collect::<Vec<_>>());
    }
    world.bare(Command::SetCollection { paused: None, approve: false, read_grace_ms: Some(60_000) }).unwrap();
    world.wait_ms(50_000);
    world.release();
    assert_eq!(world.references(1), 2_500);
    world.wait_ms(11_000);
    world.release();
    assert_eq!(world.references(1), 0);
}

#[test]
fn an_abandoned_chunk_counts_as_released_only_while_nothing_refers_to_it() {
    use cairn_common::wire::Extensible;
    use cairn_common::wire::abandoned::AbandonedChunks;
    let mut world = world();
    world.put_chunks("a", &[1]);
    let chunks = vec![address(1), address(2), address(3)];
    world.bare(Command::ReleaseAbandoned(Extensible(AbandonedChunks { chunks: chunks.clone() }))).unwrap();
    world.put_chunks("b", &[2]);
    assert_eq!(query::released(world.view(), &chunks).unwrap(), [false, false, true]);
}
