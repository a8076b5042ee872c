//! The contract on RocksDB, and what a crash leaves of it. A crash is real here: the test runs itself as another process, which
//! aborts at a random moment, so that nothing is closed and nothing is flushed.

use super::*;
use crate::store::contract::{self, at};
use crate::store::key::SystemKind;
use cairn_common::ids::Stamp;
use cairn_common::seam::{Clock as _, SEEDED_BUGS, SystemClock, with_seeded_bug};
use std::panic::catch_unwind;
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tempfile::TempDir;

const CRASHER: &str = "CAIRN_TEST_CRASH_DIR";

/// A store in a directory of its own.
struct Temporary {
    store: RocksStore,
    _folder: TempDir,
}

fn memory() -> RocksMemory {
    RocksMemory::new(8 << 20, 4 << 20)
}

fn temporary() -> Temporary {
    let folder = tempfile::tempdir().unwrap();
    Temporary { store: RocksStore::open(folder.path(), &memory()).unwrap(), _folder: folder }
}

#[test]
fn rocks_keeps_the_contract() {
    contract::rows_are_read_as_they_were_last_written(&temporary().store);
    contract::a_snapshot_does_not_move(&temporary().store);
    contract::only_a_flush_makes_a_position_durable(&temporary().store);
    contract::an_exported_state_is_the_same_elsewhere(&temporary().store);
}

/// A store over rows that begin with a number of its own, in one database: opening one for every case would take minutes.
struct Slice<'a>(&'a RocksStore);

impl MetaView for Slice<'_> {
    fn get(&self, table: Table, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        self.0.get(table, key)
    }
    fn scan(&self, table: Table, range: KeyRange, order: ScanDirection) -> Result<Box<dyn Cursor + '_>, StoreError> {
        self.0.scan(table, range, order)
    }
}

impl MetaStore for Slice<'_> {
    fn write(&self, batch: &WriteBatch, position: &Position) -> Result<(), StoreError> {
        self.0.write(batch, position)
    }
    fn applied(&self) -> Result<Position, StoreError> {
        self.0.applied()
    }
    fn flushed(&self) -> Result<Position, StoreError> {
        self.0.flushed()
    }
    fn flush(&self) -> Result<(), StoreError> {
        self.0.flush()
    }
    fn snapshot(&self) -> Result<Box<dyn MetaSnapshot + '_>, StoreError> {
        self.0.snapshot()
    }
}

#[test]
fn rocks_cursors_walk_like_a_sorted_map() {
    let temporary = temporary();
    let flushes = std::cell::Cell::new(0);
    contract::cursors_walk_like_a_sorted_map(200, || {
        let mut clear = WriteBatch::new();
        let mut cursor = temporary.store.scan(Table::Current, KeyRange::default(), ScanDirection::Forward).unwrap();
        while let Some((key, _)) = cursor.row() {
            clear.delete(Table::Current, key);
            cursor.advance().unwrap();
        }
        temporary.store.write(&clear, &at(0)).unwrap();
        // Now and then what was removed is in files.
        flushes.set(flushes.get() + 1);
        if flushes.get() % 20 == 0 {
            temporary.store.flush().unwrap();
        }
        Slice(&temporary.store)
    });
}

#[test]
fn a_store_is_found_again_as_it_was_closed() {
    let folder = tempfile::tempdir().unwrap();
    let mut batch = WriteBatch::new();
    batch.put(Table::Inline, "key", "value");
    let store = RocksStore::open(folder.path(), &memory()).unwrap();
    store.write(&batch, &at(7)).unwrap();
    drop(store);
    let store = RocksStore::open(folder.path(), &memory()).unwrap();
    assert_eq!(store.get(Table::Inline, b"key").unwrap(), Some("value".into()));
    assert_eq!((store.applied().unwrap(), store.flushed().unwrap()), (at(7), at(7)));
}

#[test]
fn two_processes_cannot_open_one_store() {
    let folder = tempfile::tempdir().unwrap();
    let _first = RocksStore::open(folder.path(), &memory()).unwrap();
    assert!(matches!(RocksStore::open(folder.path(), &memory()), Err(StoreError::Failed(_))));
}

/// Entry `n` of the crash test: writes `n` in rows of several tables, large enough that memtables fill up on their own.
fn entry(n: u64) -> (WriteBatch, Position) {
    let mut batch = WriteBatch::new();
    let number = Bytes::copy_from_slice(&n.to_be_bytes());
    let body = blake3::hash(&number).as_bytes().repeat(256);
    batch.put(Table::Inline, number.clone(), body);
    batch.delete(Table::Inline, n.saturating_sub(50).to_be_bytes());
    for table in [Table::Current, Table::Sessions, Table::References, Table::System] {
        batch.put(table, "last", number.clone());
    }
    (batch, Position { stamp: Stamp(n), ..at(n) })
}

/// What the other process does, with the bug that it was told to have.
fn crash_as_told(told: &str) {
    let mut told = told.splitn(3, '|');
    let (entries, bug, folder) = (told.next().unwrap().parse().unwrap(), told.next().unwrap(), told.next().unwrap());
    match SEEDED_BUGS.iter().find(|name| **name == bug) {
        Some(bug) => with_seeded_bug(bug, || write_and_abort(Path::new(folder), entries)),
        None => write_and_abort(Path::new(folder), entries),
    }
}

/// Writes, prints the flushed position it was last told, and aborts.
fn write_and_abort(folder: &Path, entries: u64) {
    let store = RocksStore::open(folder, &memory()).unwrap();
    let first = store.applied().unwrap().index + 1;
    for n in first..first + entries {
        let (batch, position) = entry(n);
        store.write(&batch, &position).unwrap();
        if n % 700 == 0 {
            store.flush().unwrap();
            assert_eq!(store.flushed().unwrap().index, n);
        }
    }
    // The bug shows only in a flush that RocksDB begins by itself, which it has done after 400 entries.
    let last = first + entries - 1;
    let asked = (last - last % 700).max(first - 1);
    if seeded_bug("position-outside-batch") && last - asked >= 400 {
        let clock = SystemClock::new();
        let end = clock.monotonic() + Duration::from_secs(30);
        while store.flushed().unwrap().index <= asked {
            assert!(clock.monotonic() < end, "RocksDB did not flush by itself");
            std::thread::yield_now();
        }
    }
    println!("\nflushed={}", store.flushed().unwrap().index);
    std::process::abort();
}

#[test]
fn a_crash_leaves_one_earlier_position_and_no_mixture() {
    match std::env::var(CRASHER) {
        Ok(told) => crash_as_told(&told),
        Err(_) => crash_again_and_again(""),
    }
}

#[test]
fn a_position_that_is_not_in_the_batch_of_what_it_covers_is_noticed_after_a_crash() {
    let caught = catch_unwind(|| crash_again_and_again("position-outside-batch")).unwrap_err();
    let told = caught.downcast_ref::<String>().unwrap();
    assert!(told.contains(MIXTURE), "the test failed for another reason: {told}");
}

/// What a state says that is not the one at its position.
const MIXTURE: &str = "not the state at";

/// Crashes a process that writes, with a bug if it has a name, and compares what is left with what it wrote.
fn crash_again_and_again(bug: &str) {
    let folder = tempfile::tempdir().unwrap();
    let mut cut = 0;
    for round in 0..6u64 {
        let before = RocksStore::open(folder.path(), &memory()).unwrap().applied().unwrap().index;
        let entries = 300 + round * 397;
        let output = Command::new(std::env::current_exe().unwrap())
            .args(["store::rocks::tests::a_crash_leaves_one_earlier_position_and_no_mixture", "--exact", "--nocapture"])
            .env(CRASHER, format!("{entries}|{bug}|{}", folder.path().display()))
            .output()
            .unwrap();
        let text = String::from_utf8_lossy(&output.stdout);
        let flushed = text.lines().find_map(|line| line.strip_prefix("flushed="));
        let flushed: u64 = flushed.unwrap_or_else(|| panic!("{text}")).parse().unwrap();

        let store = RocksStore::open(folder.path(), &memory()).unwrap();
        let position = store.applied().unwrap();
        assert_eq!(store.flushed().unwrap(), position, "all that is there after a crash is on disk");
        assert!(position.index >= flushed, "flushed said {flushed}, the crash left {position:?}");
        assert!(position.index >= before && position.index <= before + entries);
        cut += before + entries - position.index;
        for table in [Table::Current, Table::Sessions, Table::References, Table::System] {
            let last = store.get(table, b"last").unwrap();
            let wanted = (position.index > 0).then(|| Bytes::from(position.index.to_be_bytes().to_vec()));
            assert_eq!(last, wanted, "{table:?} has {MIXTURE} {position:?}");
        }
        for n in position.index.saturating_sub(49).max(1)..=position.index {
            let body = store.get(Table::Inline, &n.to_be_bytes()).unwrap();
            assert_eq!(body.as_ref(), entry(n).0.get(Table::Inline, &n.to_be_bytes()).unwrap().as_ref(), "body {n}");
        }
        assert_eq!(store.get(Table::Inline, &(position.index + 1).to_be_bytes()).unwrap(), None);
    }
    assert!(cut > 0, "no crash lost anything: the test proves nothing");
}

/// A key that is kept in memory, and one that is not.
fn settled_and_other(number: u8) -> ([u8; 2], [u8; 2]) {
    ([SystemKind::Bucket as u8, number], [SystemKind::Usage as u8, number])
}

#[test]
fn rows_in_memory_are_those_of_the_reader_s_moment() {
    let temporary = temporary();
    let store = &temporary.store;
    let mut seen = Vec::new();
    for round in 0..200u8 {
        let (settled, _) = settled_and_other(round % 3);
        let mut batch = WriteBatch::new();
        if round % 5 == 4 {
            batch.delete(Table::System, settled)
        } else {
            batch.put(Table::System, settled, vec![round])
        }
        store.write(&batch, &at(u64::from(round))).unwrap();
        let now: Vec<_> =
            (0..3).map(|number| store.get(Table::System, &settled_and_other(number).0).unwrap()).collect();
        assert_eq!(now[usize::from(round % 3)], (round % 5 != 4).then(|| vec![round].into()));
        seen.push((store.snapshot().unwrap(), now));
        for (snapshot, then) in &seen {
            for (number, value) in (0..).zip(then) {
                assert_eq!(&snapshot.get(Table::System, &settled_and_other(number).0).unwrap(), value);
            }
        }
    }
}

#[test]
fn a_snapshot_never_has_rows_of_two_moments_whoever_writes_meanwhile() {
    let temporary = temporary();
    let store = &temporary.store;
    let (settled, other) = settled_and_other(0);
    let is_over = AtomicBool::new(false);
    std::thread::scope(|threads| {
        for _ in 0..2 {
            threads.spawn(|| {
                let mut looks = 0;
                while !is_over.load(Ordering::Relaxed) || looks == 0 {
                    let snapshot = store.snapshot().unwrap();
                    let read = |key: &[u8]| snapshot.get(Table::System, key).unwrap();
                    assert_eq!(read(&settled), read(&other));
                    looks += 1;
                }
            });
        }
        for round in 0..20_000u64 {
            let mut batch = WriteBatch::new();
            for key in [settled, other] {
                batch.put(Table::System, key, round.to_be_bytes().to_vec());
            }
            store.write(&batch, &at(round)).unwrap();
            assert_eq!(store.get(Table::System, &settled).unwrap().unwrap(), &round.to_be_bytes()[..]);
        }
        is_over.store(true, Ordering::Relaxed);
    });
}

#[test]
fn settled_rows_take_a_bounded_room() {
    let temporary = temporary();
    let store = &temporary.store;
    for number in 0..1_000u32 {
        let key = [&[SystemKind::Policy as u8][..], &number.to_be_bytes()].concat();
        let mut batch = WriteBatch::new();
        batch.put(Table::System, &key, vec![0; 20_000]);
        store.write(&batch, &at(u64::from(number))).unwrap();
        store.get(Table::System, &key).unwrap();
        assert!(store.settled.bytes() <= 4 << 20);
    }
    assert!(store.settled.bytes() > 1 << 20);
}

const TABLES_OF_FILES: [Table; 3] = [Table::Current, Table::Attributes, Table::Manifests];

#[test]
fn rows_of_files_in_memory_are_those_of_the_reader_s_moment_and_table() {
    let Temporary { store, _folder } = temporary();
    let rows_of = |view: &dyn MetaView| {
        TABLES_OF_FILES.map(|table| [b"a", b"b"].map(|key: &[u8; 1]| view.get(table, key).unwrap()))
    };
    let mut seen = Vec::new();
    for round in 0..100u8 {
        let (table, key) = (TABLES_OF_FILES[usize::from(round % 3)], [b'a' + round % 2]);
        let mut batch = WriteBatch::new();
        if round % 5 == 4 {
            batch.delete(table, key)
        } else {
            batch.put(table, key, vec![round])
        }
        store.write(&batch, &at(u64::from(round))).unwrap();
        seen.push((store.snapshot().unwrap(), rows_of(&store)));
        // Older readers come both before and after the newest one.
        for (snapshot, then) in seen.iter().chain(seen.iter().rev()) {
            assert_eq!(&rows_of(&**snapshot), then);
        }
    }
    assert!(store.files.bytes() > 0);
}

#[test]
fn a_snapshot_never_has_a_file_of_two_moments_whoever_writes_meanwhile() {
    let Temporary { store, _folder } = temporary();
    let is_over = AtomicBool::new(false);
    let is_of_one_moment = || {
        let snapshot = store.snapshot().unwrap();
        let read = |table| snapshot.get(table, b"a").unwrap();
        // Inline bodies always come from the database.
        [read(Table::Current), read(Table::Attributes)] == [read(Table::Inline), read(Table::Inline)]
    };
    std::thread::scope(|threads| {
        for _ in 0..2 {
            threads.spawn(|| {
                while !is_over.load(Ordering::Relaxed) {
                    assert!(is_of_one_moment());
                }
            });
        }
        let is_always = (0..10_000u64).all(|round| {
            let mut batch = WriteBatch::new();
            for table in [Table::Current, Table::Attributes, Table::Inline] {
                batch.put(table, "a", round.to_be_bytes().to_vec());
            }
            store.write(&batch, &at(round)).is_ok() && is_of_one_moment()
        });
        is_over.store(true, Ordering::Relaxed);
        assert!(is_always);
    });
}

#[test]
fn rows_of_files_take_a_sixteenth_of_the_cache_at_most() {
    let Temporary { store, _folder } = temporary();
    let snapshot = store.snapshot().unwrap();
    let kept = (0..20_000u32).map(|number| {
        snapshot.get(Table::Current, &number.to_be_bytes()).unwrap();
        store.files.bytes()
    });
    let most = kept.max().unwrap();
    assert!((500 << 10..=512 << 10).contains(&most), "{most}");
}

#[test]
fn kept_sums_of_slots_follow_every_batch_while_they_are_asked_for() {
    use crate::store::key::{Record as _, ReferenceKey, ReferenceRow, RowKey as _};
    let Temporary { store, _folder } = temporary();
    let wanted = |sums: SlotSums| {
        [0, 1, 2, 3].map(|place| sums.wanted(|holding| matches!(holding, crate::store::slot_sums::Holding::Replicas(copies) if copies.count(3) > place)))
    };
    for (round, slot) in (0..50).map(|round| (round, Slot(300 * round + 1))) {
        std::thread::scope(|scope| {
            // Or the empty one before it, which looks ahead.
            let (store, asked) = (&store, Slot(slot.0 - round % 2));
            scope.spawn(move || (0..20).for_each(|_| drop(store.slot_sums(asked).unwrap())));
            for step in 0..40_u8 {
                let key = ReferenceKey { slot, address: crate::state::tests::address((step % 7).into()) }.encode();
                let last = cairn_common::ids::ManifestId(1);
                let row = ReferenceRow {
                    count: 1,
                    length: 1,
                    last,
                    asked: step % 5,
                    follows: step % 2 == 0,
                    forms: Default::default(),
                };
                let mut batch = WriteBatch::new();
                match step % 3 {
                    0 => batch.delete(Table::References, key),
                    _ => batch.put(Table::References, key, row.to_bytes(&mut Vec::new())),
                }
                store.write(&batch, &at(1)).unwrap();
            }
        });
        let read = wanted(SlotSums::read(&store, slot).unwrap());
        assert!(read[0].is_some());
        assert_eq!(wanted(store.slot_sums(slot).unwrap()), read);
        let nothing = crate::store::MemoryStore::new();
        assert_eq!(wanted(store.sums.get(&nothing, slot).unwrap()), read, "no row is read for it");
    }
}

#[test]
fn empty_slots_are_found_together_up_to_the_next_reference() {
    use crate::store::key::{Record as _, ReferenceKey, ReferenceRow, RowKey as _};
    let with_row_in = |slot| {
        let (last, forms) = (cairn_common::ids::ManifestId(1), Default::default());
        let row = ReferenceRow { count: 1, length: 1, last, asked: 1, follows: false, forms };
        let (key, mut batch) = (ReferenceKey { slot, address: crate::state::tests::address(1) }, WriteBatch::new());
        batch.put(Table::References, key.encode(), row.to_bytes(&mut Vec::new()));
        let temporary = temporary();
        temporary.store.write(&batch, &at(1)).unwrap();
        temporary
    };
    let (Temporary { store, _folder }, other) = (with_row_in(Slot(9)), with_row_in(Slot(8)));
    assert!(store.slot_sums(Slot(0)).unwrap().is_empty());
    assert!(store.sums.get(&other.store, Slot(8)).unwrap().is_empty(), "it is not read again");
    let slots = (0..cairn_common::ring::SLOTS as u16).map(Slot);
    assert_eq!(Vec::from_iter(slots.filter(|slot| !store.slot_sums(*slot).unwrap().is_empty())), [Slot(9)]);
}

#[test]
fn a_walk_over_references_leaves_the_cache_to_requests() {
    let (folder, memory) = (tempfile::tempdir().unwrap(), memory());
    let (store, mut batch) = (RocksStore::open(folder.path(), &memory).unwrap(), WriteBatch::new());
    for row in 0..2000u32 {
        batch.put(Table::Current, row.to_be_bytes(), vec![1; 1000]);
        batch.put(Table::References, row.to_be_bytes(), vec![1; 1000]);
    }
    store.write(&batch, &at(1)).unwrap();
    store.flush().unwrap();
    let cached_by_walk = |table| {
        let before = memory.cache.get_usage();
        let mut cursor = store.scan(table, KeyRange::prefix(vec![0]), ScanDirection::Forward).unwrap();
        while cursor.row().is_some() {
            cursor.advance().unwrap();
        }
        memory.cache.get_usage().saturating_sub(before)
    };
    assert!(cached_by_walk(Table::References) < 100_000);
    assert!(cached_by_walk(Table::Current) > 1_000_000, "listings are read again");
}
