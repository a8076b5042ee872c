//! Running out of open files or memory briefly costs time and nothing else; and wrongly quarantined records are restored.

use super::super::super::index::{ChunkRow, QuarantineReason, QuarantinedRow};
use super::super::super::pack::{HEADER_BYTES, PackNumber, Position};
use super::super::job::VolumeOp;
use super::super::{AppendError, Compaction, RemoveOutcome, VolumeHealth};
use super::{MIB, Read, Sim, Volume, check_counts, chunk, put, read, remove, touch};
use crate::testing::TestClock;
use cairn_common::chunk::VerifiedChunk;
use cairn_common::ids::Stamp;
use cairn_common::seam::Shortage;
use cairn_common::sim::disk::{CrashPolicy, DiskErrno, DiskFault, DiskOp};
use proptest::prelude::*;
use std::sync::Arc;

const OPS: [DiskOp; 12] = [
    DiskOp::Open,
    DiskOp::Create,
    DiskOp::Read,
    DiskOp::Write,
    DiskOp::Sync,
    DiskOp::Allocate,
    DiskOp::SetLen,
    DiskOp::Rename,
    DiskOp::Remove,
    DiskOp::CreateDir,
    DiskOp::SyncDir,
    DiskOp::List,
];
const SHORTAGES: [DiskErrno; 3] = [DiskErrno::Files, DiskErrno::FilesOfMachine, DiskErrno::Memory];

fn all_right(volume: &Volume, chunks: &[VerifiedChunk]) {
    for chunk in chunks {
        assert_eq!(read(volume, chunk), Read::Right, "{}", chunk.address());
        assert!(volume.verify(&chunk.address()).unwrap().is_some(), "{}", chunk.address());
    }
}

/// Quarantines a chunk's record, whatever its state, as an earlier release did with those that it could not open.
pub(super) fn condemn(volume: &Volume, chunk: &VerifiedChunk) -> Position {
    let (address, row) = (chunk.address(), volume.find(&chunk.address()).unwrap().unwrap());
    let (position, bad) = (row.position, QuarantinedRow { length: row.length, why: QuarantineReason::Unreadable });
    volume.ask_blocking(|answer| VolumeOp::Quarantine { address, position, bad, answer }).unwrap();
    assert!(volume.find(&address).unwrap().is_none());
    position
}

#[test]
fn no_copy_is_condemned_while_no_pack_can_be_opened() {
    for errno in SHORTAGES {
        let mut sim = Sim::new();
        let chunks = [chunk(1, 200_000), chunk(2, 5_000)];
        let volume = sim.start();
        chunks.iter().for_each(|chunk| assert!(put(&volume, chunk).is_ok()));
        drop(volume);
        let volume = sim.start();
        for op in [DiskOp::Open, DiskOp::Read] {
            sim.disk.inject(DiskFault::forever(op, ".pack", errno));
            for chunk in &chunks {
                assert_eq!(read(&volume, chunk), Read::Error, "not absent");
                let error = volume.verify(&chunk.address()).unwrap_err();
                assert!(error.shortage().is_some(), "{error}");
            }
            sim.disk.heal();
            all_right(&volume, &chunks);
        }
        assert_eq!((volume.quarantined().unwrap(), volume.report().damaged), (Vec::new(), 0));
    }
}

#[test]
fn a_volume_that_cannot_begin_a_pack_now_begins_it_later() {
    for (op, path) in [(DiskOp::Create, ".pack"), (DiskOp::SyncDir, "packs"), (DiskOp::Open, "reserve")] {
        let mut sim = Sim::new();
        let volume = sim.start();
        sim.disk.inject(DiskFault::forever(op, path, DiskErrno::Files));
        if path == "reserve" {
            // It is looked after again when a pack was made of it.
            volume.shared.set_reserve(0);
        }
        assert_eq!(put(&volume, &chunk(1, MIB)), Err(AppendError::Short(Shortage::Files)), "{op:?}");
        assert_eq!(volume.health(), VolumeHealth::Serving);
        sim.disk.heal();
        put(&volume, &chunk(1, MIB)).unwrap();
        all_right(&volume, &[chunk(1, MIB)]);
    }
}

#[test]
fn a_pack_whose_deletion_was_broken_off_is_deleted_at_the_next_try() {
    let mut sim = Sim::new();
    let volume = sim.start();
    (0..5).for_each(|number| assert!(put(&volume, &chunk(number, MIB)).is_ok()));
    (0..4).for_each(|number| assert_eq!(remove(&volume, chunk(number, MIB).address()), Ok(RemoveOutcome::Removed)));
    sim.disk.inject(DiskFault::once(DiskOp::SyncDir, "packs", DiskErrno::Files));
    let error = volume.compact(PackNumber(1)).unwrap_err();
    assert!(error.to_string().contains("ulimit -n"), "{error}");
    assert_eq!(volume.health(), VolumeHealth::Serving);
    assert!(matches!(volume.compact(PackNumber(1)).unwrap(), Compaction::Dropped { .. }));
    assert!(volume.packs().iter().all(|(number, ..)| *number != PackNumber(1)));
    drop(volume);
    sim.crash(CrashPolicy::LoseUnsynced);
    let volume = sim.start();
    assert!((0..4).all(|number| read(&volume, &chunk(number, MIB)) == Read::Absent));
    all_right(&volume, &[chunk(4, MIB)]);
}

#[test]
fn an_index_that_is_short_of_files_takes_no_volume_out() {
    let mut sim = Sim::new();
    let volume = sim.start();
    put(&volume, &chunk(1, 5_000)).unwrap();
    sim.index().set_short(true);
    assert_eq!(read(&volume, &chunk(1, 5_000)), Read::Error, "not absent");
    assert!(matches!(remove(&volume, chunk(1, 5_000).address()), Err(AppendError::Short(Shortage::Files))));
    assert_eq!(volume.health(), VolumeHealth::Serving);
    sim.index().set_short(false);
    put(&volume, &chunk(2, 5_000)).unwrap();
    all_right(&volume, &[chunk(1, 5_000), chunk(2, 5_000)]);
}

#[test]
fn a_start_that_is_short_of_something_changes_nothing() {
    for (op, errno) in OPS.into_iter().zip(SHORTAGES.into_iter().cycle()) {
        let mut sim = Sim::new();
        let chunks: Vec<VerifiedChunk> = (0..5).map(|number| chunk(number, MIB)).collect();
        let volume = sim.start();
        chunks.iter().for_each(|chunk| assert!(put(&volume, chunk).is_ok()));
        drop(volume);
        for skip in 0..20 {
            // Everything is read again.
            sim.lose_index();
            sim.disk.inject(DiskFault::once(op, "", errno).after(skip));
            if let Err(error) = sim.rig.start().map(drop) {
                assert!(!error.is_broken() && Shortage::named_in(&error.to_string()).is_some(), "{error}");
            }
            sim.disk.heal();
        }
        let volume = sim.start();
        all_right(&volume, &chunks);
        assert_eq!(volume.quarantined().unwrap(), [], "{op:?} {errno:?}");
    }
}

#[test]
fn what_was_set_aside_without_reason_is_taken_back() {
    let mut sim = Sim::new();
    let chunks = [chunk(1, 200_000), chunk(2, 5_000), chunk(3, 100), chunk(4, 100)];
    let volume = sim.start();
    chunks.iter().for_each(|chunk| assert!(put(&volume, chunk).is_ok()));
    let positions = chunks.each_ref().map(|chunk| condemn(&volume, chunk));
    drop(volume);
    sim.damage(positions[3], HEADER_BYTES as u32 + 10);
    let volume = sim.start();
    assert_eq!(volume.quarantined().unwrap().len(), 4);
    volume.set_draining(true);
    assert_eq!(volume.report().chunks, 4);
    volume.set_draining(false);
    // By a read, by a verification, and by another put.
    assert_eq!(read(&volume, &chunks[0]), Read::Right);
    assert!(volume.verify(&chunks[1].address()).unwrap().is_some());
    assert_eq!(put(&volume, &chunks[2]).unwrap().position, positions[2], "nothing is written");
    assert_eq!(read(&volume, &chunks[3]), Read::Absent, "it is really bad");
    assert_eq!(volume.quarantined().unwrap(), [(chunks[3].address(), 100)]);
    check_counts(&sim.index());
    // Its last touch is unknown, but was before this start.
    let row = volume.find(&chunks[0].address()).unwrap().unwrap();
    assert!(row.touched == Stamp::from_ms(1_000 * u64::from(sim.rig.boot)) && row.verified_ms > 0);
    drop(volume);
    sim.crash(CrashPolicy::LoseUnsynced);
    all_right(&sim.start(), &chunks[..3]);
}

#[test]
fn what_is_set_aside_and_bad_is_read_once_a_run() {
    let mut sim = Sim::new();
    let bad = chunk(1, 5_000);
    let volume = sim.start();
    put(&volume, &bad).unwrap();
    let position = condemn(&volume, &bad);
    drop(volume);
    sim.damage(position, 300);
    let volume = sim.start();
    assert_eq!(read(&volume, &bad), Read::Absent);
    sim.disk.inject(DiskFault::forever(DiskOp::Read, ".pack", DiskErrno::Files));
    assert_eq!(read(&volume, &bad), Read::Absent, "nothing was read");
}

#[test]
fn a_disk_that_was_gone_for_a_moment_serves_again_and_wrong_bytes_are_not_read_twice() {
    let (mut sim, clock) = (Sim::new(), TestClock::new());
    sim.rig.clock = Arc::new(clock.clone());
    let (good, bad) = (chunk(1, 200_000), chunk(2, 5_000));
    let volume = sim.start();
    put(&volume, &good).unwrap();
    sim.damage(put(&volume, &bad).unwrap().position, 300);
    assert!(volume.verify(&bad.address()).unwrap().is_none());
    sim.disk.inject(DiskFault::forever(DiskOp::Read, ".pack", DiskErrno::Io));
    assert!(volume.verify(&good.address()).unwrap().is_none());
    clock.advance(2_000);
    assert_eq!(read(&volume, &good), Read::Absent, "the disk is still gone");
    sim.disk.heal();
    clock.advance(2_000);
    assert_eq!(read(&volume, &good), Read::Absent, "the pause has doubled");
    clock.advance(2_000);
    all_right(&volume, &[good]);
    clock.advance(3_600_000);
    sim.disk.inject(DiskFault::forever(DiskOp::Read, ".pack", DiskErrno::Files));
    assert_eq!(read(&volume, &bad), Read::Absent, "nothing was read");
}

#[test]
fn what_was_removed_meanwhile_is_not_taken_back() {
    let mut sim = Sim::new();
    let volume = sim.start();
    let gone = chunk(1, 5_000);
    put(&volume, &gone).unwrap();
    let position = condemn(&volume, &gone);
    assert_eq!(remove(&volume, gone.address()), Ok(RemoveOutcome::Removed));
    let (address, row) = (gone.address(), ChunkRow { position, length: 5_000, touched: Stamp(10), verified_ms: 1 });
    assert_eq!(volume.ask_blocking(|answer| VolumeOp::TakeBack { address, row, answer }), Ok(false));
    assert_eq!(read(&volume, &gone), Read::Absent);
}

#[derive(Clone, Debug)]
enum Step {
    Put(u32),
    Touch(u32),
    Read(u32),
    Verify(u32),
    Compact(u32),
    /// Lacks something from now on, or for so many calls.
    Lack(usize, usize, u64, u64),
    Heal,
    Restart,
}

fn step() -> impl Strategy<Value = Step> {
    let number = 0u32..12;
    prop_oneof![
        4 => number.clone().prop_map(Step::Put),
        1 => number.clone().prop_map(Step::Touch),
        2 => number.clone().prop_map(Step::Read),
        2 => number.clone().prop_map(Step::Verify),
        1 => (1u32..4).prop_map(Step::Compact),
        4 => (0..OPS.len(), 0..SHORTAGES.len(), 0u64..4, prop_oneof![Just(1), Just(3), Just(u64::MAX)])
            .prop_map(|(op, errno, skip, times)| Step::Lack(op, errno, skip, times)),
        2 => Just(Step::Heal),
        1 => Just(Step::Restart),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(150))]

    #[test]
    fn shortages_never_change_which_copies_are_good(steps in proptest::collection::vec(step(), 1..40)) {
        let mut sim = Sim::new();
        let mut volume = sim.start();
        let mut kept = std::collections::BTreeSet::new();
        let made = |number| chunk(number, 700_000);
        for step in steps {
            match step {
                Step::Put(number) => {
                    if put(&volume, &made(number)).is_ok() {
                        kept.insert(number);
                    }
                }
                Step::Touch(number) => {
                    if let Ok(there) = touch(&volume, made(number).address(), 20) {
                        prop_assert!(there.is_some() || !kept.contains(&number));
                    }
                }
                Step::Read(number) => {
                    let seen = read(&volume, &made(number));
                    prop_assert!(seen != Read::Absent || !kept.contains(&number));
                }
                Step::Verify(number) => {
                    if let Ok(row) = volume.verify(&made(number).address()) {
                        prop_assert!(row.is_some() || !kept.contains(&number));
                    }
                }
                Step::Compact(number) => drop(volume.compact(PackNumber(number))),
                Step::Lack(op, errno, skip, times) => {
                    let fault = DiskFault { times, ..DiskFault::once(OPS[op], "", SHORTAGES[errno]) };
                    sim.disk.inject(fault.after(skip));
                }
                Step::Heal => sim.disk.heal(),
                Step::Restart => {
                    drop(volume);
                    volume = match sim.rig.start() {
                        Ok(volume) => volume,
                        Err(_) => {
                            sim.disk.heal();
                            sim.start()
                        }
                    };
                }
            }
            prop_assert_eq!(volume.health(), VolumeHealth::Serving);
            prop_assert_eq!(volume.quarantined().unwrap(), []);
        }
        sim.disk.heal();
        put(&volume, &made(100)).unwrap();
        kept.insert(100);
        for again in [false, true] {
            if again {
                drop(volume);
                sim.crash(CrashPolicy::LoseUnsynced);
                volume = sim.start();
            }
            for number in &kept {
                prop_assert_eq!(read(&volume, &made(*number)), Read::Right, "chunk {}", number);
            }
            check_counts(&sim.index());
        }
    }
}
