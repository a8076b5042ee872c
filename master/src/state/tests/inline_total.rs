//! The sum of all inline bodies. That it is exact is one of the rules that are checked after each command.

use super::*;
use crate::query;

fn total(world: &World) -> u64 {
    query::inline_bytes(world.view()).unwrap()
}

#[test]
fn bodies_of_an_earlier_level_are_counted_while_files_come_and_go() {
    let mut world = World::new();
    world.set_history("one", 0);
    world.checked = false;
    for n in 0..2_500 {
        world.put_inline(&n.to_string(), b"0123456789");
    }
    world.checked = true;
    world.bare(Command::RunReleaseQueue).unwrap();
    assert_eq!(total(&world), 0, "masters of 0.2.0 would not write the row");
    world.bare(Command::SetLevel { level: 4 }).unwrap();
    assert_eq!(total(&world), 10_000);
    for counted_or_not in ["999", "1000"] {
        world.delete(counted_or_not).unwrap();
    }
    world.put_inline("new", b"abc");
    while query::release_due(world.view(), world.now).unwrap() {
        world.bare(Command::RunReleaseQueue).unwrap();
    }
    assert_eq!(total(&world), 24_983);
    world.put_inline("new", b"a");
    assert_eq!(total(&world), 24_981);
}

#[test]
fn a_body_counts_until_the_history_lets_go_of_it() {
    let mut world = World::new();
    world.bare(Command::SetLevel { level: 4 }).unwrap();
    world.set_history("one", 3_600_000);
    world.put_inline("a", b"abc");
    world.delete("a").unwrap();
    assert_eq!(total(&world), 3);
    world.run(Command::Purge { bucket: name("one"), keys: vec![Key::new("a").unwrap()] }).unwrap();
    assert_eq!(total(&world), 0);
}
