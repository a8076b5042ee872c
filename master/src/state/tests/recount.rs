//! The recount finds what is wrong.

use super::*;
use crate::state::Violation;
use crate::store::key::{Due, DueKey, HoldersKey, Record, RowKey, ScannedKey};
use crate::store::{KeyRange, ScanDirection, Table, WriteBatch};
use cairn_common::version::VersionSelector;
use cairn_common::wire::command::CopyFile;

/// Changes a row behind the back of the state machine.
fn damage<K: RowKey>(world: &World, key: &K, change: impl FnOnce(&mut K::Row)) {
    let mut row = world.view().row(key).unwrap().unwrap();
    change(&mut row);
    write(world, |batch| batch.put(K::TABLE, key.encode(), row.to_bytes(&mut Vec::new())));
}

fn rows_of(world: &World, table: Table) -> Vec<(Vec<u8>, Vec<u8>)> {
    let mut rows = Vec::new();
    let mut cursor = world.view().scan(table, KeyRange::default(), ScanDirection::Forward).unwrap();
    while let Some((key, value)) = cursor.row() {
        rows.push((key.to_vec(), value.to_vec()));
        cursor.advance().unwrap();
    }
    rows
}

fn write(world: &World, change: impl FnOnce(&mut WriteBatch)) {
    let mut batch = WriteBatch::new();
    change(&mut batch);
    world.store.write(&batch, &world.store.applied().unwrap()).unwrap();
}

#[test]
fn counts_that_are_off_by_one_are_named_also_where_they_add_up() {
    let mut world = World::new();
    for n in 0..30 {
        world.put_chunks(&n.to_string(), &[n, n + 1]);
        world.put_inline(&format!("small-{n}"), b"small");
    }
    assert_eq!(check(world.view()).unwrap(), []);
    for n in [3, 4] {
        damage(&world, &ReferenceKey::of(address(n)), |row| row.count += 1);
        damage(&world, &ReferenceKey::of(address(n + 10)), |row| row.count -= 1);
    }
    let bucket = world.view().row(&BucketKey(&name("one"))).unwrap().unwrap().id;
    damage(&world, &UsageKey(bucket), |usage| usage.files -= 1);
    let all = check(world.view()).unwrap();
    assert_eq!(all.len(), 5, "{all:?}");
    for (n, stored) in [(4, 3), (14, 1)] {
        assert!(all.contains(&Violation::References { address: address(n), stored, counted: 2 }), "{all:?}");
    }
}

#[test]
fn wrong_counts_that_are_not_named_are_counted() {
    let mut world = World::new();
    for n in 0..100 {
        world.put_chunks(&n.to_string(), &[n]);
    }
    for n in 0..100 {
        damage(&world, &ReferenceKey::of(address(n)), |row| row.count += 1);
    }
    let all = check(world.view()).unwrap();
    let [named @ .., Violation::More { at_least }] = &all[..] else { panic!("{all:?}") };
    assert!(named.len() >= 64 && (95..=100).contains(&(named.len() + at_least)), "{all:?}");
}

#[test]
fn any_number_of_orphans_takes_bounded_memory() {
    let world = World::new();
    write(&world, |batch| (0..1500_u32).for_each(|n| batch.put(Table::Attributes, n.to_be_bytes(), Bytes::new())));
    let all = check(world.view()).unwrap();
    assert_eq!((all.len(), all.last()), (1000, Some(&Violation::More { at_least: 501 })));
}

#[test]
fn the_loss_of_any_row_that_holds_or_is_held_is_found() {
    let mut world = World::new();
    world.put_chunks("alone", &[1, 2]);
    world.put_chunks("shared", &[2, 3]);
    world.put_chunks("removed", &[4]);
    world.put_inline("small", b"small");
    world.put_inline("shared-small", b"shared");
    world.delete("removed").unwrap();
    for key in ["shared", "shared-small"] {
        let (from, to, none) = (path(key), path(&format!("{key}-copy")), Condition::default);
        let from_version = VersionSelector::Current;
        let copy = CopyFile { from, from_version, from_condition: none(), to, condition: none(), attributes: None };
        world.run(Command::CopyFile(Box::new(copy))).unwrap();
    }
    let (holders, queue) = (HoldersKey::all(), DueKey::all());
    let mut lost = 0;
    for table in Table::ALL {
        let is_counted = matches!(table, Table::Current | Table::Inline | Table::Manifests | Table::References);
        for (key, value) in rows_of(&world, table) {
            let is_release =
                key.starts_with(&queue) && DueKey::decode(&key).is_some_and(|key| matches!(key.what, Due::Release(_)));
            if is_counted || (table == Table::System && (key.starts_with(&holders) || is_release)) {
                write(&world, |batch| batch.delete(table, &key[..]));
                let found = check(world.view()).unwrap();
                let is_of_counts =
                    |found: &Violation| !matches!(found, Violation::Usage { .. } | Violation::Total { .. });
                assert!(found.iter().any(is_of_counts), "{table:?} {key:x?}: {found:?}");
                write(&world, |batch| batch.put(table, &key[..], value));
                lost += 1;
            }
        }
    }
    // 6 files, 2 inline objects, 3 manifests, 4 chunks, 2 counts of holders and 1 release.
    assert_eq!(lost, 18);
    assert_eq!(check(world.view()).unwrap(), []);
}
