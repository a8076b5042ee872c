//! Shares, movement and survival of tables, and which code `auto` chooses.

use super::*;
use crate::ids::{Slot, VolumeId};
use crate::ring::{SLOTS, mix};
use crate::wire::master::Survival;

fn code(text: &str) -> Code {
    text.parse().unwrap()
}

fn member(node: u32, zone: u32, weight: u32, disks: u8) -> CodeMember {
    CodeMember { node: NodeId(node), zone: format!("z{zone}"), weight, disks }
}

/// Each in a zone of its own, with a weight by its disks.
fn machines(disks: &[u8]) -> Vec<CodeMember> {
    (1..).zip(disks).map(|(node, disks)| member(node, node, u32::from(*disks), *disks)).collect()
}

fn survival(table: &CodeTable, members: &[CodeMember]) -> Survival {
    table.survival(members, |_| true).unwrap()
}

impl CodeTable {
    fn share(&self, node: NodeId) -> f64 {
        self.shares().get(&node).copied().unwrap_or(0.0)
    }
}

/// What moves, over the least that the new shares allow.
fn movement(old: &CodeTable, new: &CodeTable, members: &[CodeMember]) -> f64 {
    old.moved_by(new) / members.iter().map(|it| (new.share(it.node) - old.share(it.node)).max(0.0)).sum::<f64>()
}

#[test]
fn growth_by_one_machine_moves_the_least_and_never_survives_less() {
    for (code, nodes_survived) in
        [(code("4+2"), [0, 0, 1, 1, 1, 2, 2, 2, 2, 2]), (code("6+3"), [0, 0, 1, 1, 1, 1, 1, 1, 3, 3])]
    {
        let mut table = CodeTable::new(code, &machines(&[12]));
        for count in 2..=10 {
            let members = machines(&vec![12; count]);
            let next = table.followed_by(&members, true);
            assert!(
                movement(&table, &next, &members) < 1.05,
                "{code} on {count}: {}",
                movement(&table, &next, &members)
            );
            assert!(
                members.iter().all(|it| (next.share(it.node) * count as f64 - 1.0).abs() < 0.025),
                "{code} on {count}"
            );
            assert!(survival(&next, &members).nodes >= nodes_survived[count - 1], "{code} on {count}");
            assert_eq!(next.followed_by(&members, true), next);
            table = next;
        }
    }
}

#[test]
fn unequal_nodes_in_zones_get_their_shares_with_little_movement() {
    for seed in 0..24u64 {
        let draw = |what: u64, below: u64| (mix(mix(seed) ^ what) % below) as u32;
        let (count, zones) = (14 + draw(0, 16), if seed % 2 == 0 { u32::MAX } else { 4 + draw(1, 3) });
        let of_node = |node: u32| member(node, node % zones, 1 + draw(u64::from(node) + 9, 4), 4);
        let code = code(["4+2", "6+3", "8+3"][seed as usize % 3]);
        let members: Vec<CodeMember> = (1..=count).map(of_node).collect();
        let table = CodeTable::new(code, &members);
        for members in [(1..=count + 1).map(of_node).collect::<Vec<_>>(), (2..=count).map(of_node).collect()] {
            let (next, fresh) = (table.followed_by(&members, true), CodeTable::new(code, &members));
            let moved = movement(&table, &next, &members);
            // Caps can keep the places of a node that leaves from those that lack some.
            assert!(moved <= if members.len() as u32 > count { 1.25 } else { 2.0 }, "seed {seed}: {moved}");
            assert!(
                members.iter().all(|it| (next.share(it.node) / fresh.share(it.node) - 1.0).abs() <= 0.025),
                "seed {seed}"
            );
            let (nodes, zones) = assign::survived(code, &members).unwrap();
            let survived = survival(&next, &members);
            assert!(survived.nodes >= nodes && survived.zones >= zones && zones >= 1, "seed {seed}: {survived:?}");
        }
    }
}

#[test]
fn shares_follow_weights() {
    let members: Vec<CodeMember> = (1..=12).map(|node| member(node, node, 1 + node % 2, 2)).collect();
    let table = CodeTable::new(code("4+2"), &members);
    assert!(members.iter().all(|it| (table.share(it.node) * 18.0 / f64::from(it.weight) - 1.0).abs() < 0.01));
}

#[test]
fn a_node_that_returns_gets_its_fragments_back() {
    let all = machines(&[2; 8]);
    let first = CodeTable::new(code("4+2"), &all);
    let back = first.followed_by(&all[1..], true).followed_by(&all, true);
    assert!(first.moved_by(&back) < 0.001, "{}", first.moved_by(&back));
}

#[test]
fn a_failed_disk_that_no_other_can_stand_in_for_moves_nothing() {
    for (before, after) in [(machines(&[6]), 5), (machines(&[2, 2, 2]), 1)] {
        let (table, mut members) = (CodeTable::new(code("4+2"), &before), before.clone());
        members[0].disks = after;
        assert_eq!(table.followed_by(&members, true), table);
    }
    assert!(!CodeTable::new(code("4+2"), &machines(&[2, 2, 2])).followed_by(&machines(&[2, 2]), true).is_complete());
}

#[test]
fn a_table_is_pinned() {
    let table = CodeTable::new(code("4+2"), &machines(&[2, 3, 4, 2])).followed_by(&machines(&[2, 3, 4, 2, 6]), true);
    let owners = (0..SLOTS as u16).flat_map(|slot| table.owners(Slot(slot))).map(|(_, node)| node.0 as u8);
    assert_eq!(&blake3::hash(&Vec::from_iter(owners)).to_hex()[..16], "61ebc920a8ef9e6d");
}

#[test]
fn auto_chooses_by_disks_and_machines() {
    let cases: [(&[u8], &str); 11] = [
        (&[], "1+0"),
        (&[1], "1+0"),
        (&[2], "1+1"),
        (&[3], "1+2"),
        (&[5], "2+2"),
        (&[6], "4+2"),
        (&[3, 3], "4+2"),
        (&[1, 1, 1], "1+2"),
        (&[2, 2, 2], "4+2"),
        (&[6, 1, 1], "2+2"),
        (&[1; 6], "4+2"),
    ];
    for (disks, wanted) in cases {
        assert_eq!(auto::first(&machines(disks)), code(wanted), "{disks:?}");
    }
}

#[test]
fn auto_climbs_only_to_what_survives_as_much() {
    let next = |from: &str, before: &[u8], after: &[u8]| {
        auto::next(code(from), &machines(before), &machines(after)).to_string()
    };
    assert_eq!(next("2+2", &[5], &[6]), "4+2");
    assert_eq!(next("2+2", &[1; 5], &[2, 1, 1, 1, 1]), "2+2");
    assert_eq!(next("2+2", &[2, 1, 1, 1, 1], &[2, 1, 1, 1, 1, 1]), "4+2");
    assert_eq!(next("4+2", &[6], &[4]), "4+2");
    assert_eq!(next("4+2", &[6, 1], &[6, 1, 1]), "4+2");
}

#[test]
fn fragments_that_share_a_disk_or_a_node_fail_together() {
    let coding = Coding { members: machines(&[2, 2, 2]), ..Coding::default() };
    let outlasts = |domain, places: &[(u32, u64)]| {
        let holders = places.iter().map(|(node, disk)| Holder { node: NodeId(*node), volume: Some(VolumeId(*disk)) });
        coding.outlasts(domain, code("4+2"), holders)
    };
    let all = [(1, 1), (1, 2), (2, 3), (2, 4), (3, 5), (3, 6)];
    assert!(outlasts(FailureDomain::Zone, &all));
    assert!(!outlasts(FailureDomain::Node, &all[..5]) && outlasts(FailureDomain::Disk, &all[..5]));
    assert!(!outlasts(FailureDomain::Disk, &all[..4]) && outlasts(FailureDomain::Nothing, &all[..4]));
    assert!(!outlasts(FailureDomain::Nothing, &all[..3]));
    assert!(!outlasts(FailureDomain::Disk, &[(1, 1), (1, 1), (2, 3), (2, 4), (3, 5)]));
}
