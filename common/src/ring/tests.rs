use super::*;
use crate::wire::{decode, encode};
use proptest::prelude::*;
use std::collections::BTreeSet;

fn members(weights: &[u32], zones: usize) -> Vec<Member> {
    let member = |(index, weight): (usize, &u32)| Member {
        node: NodeId(index as u32 + 1),
        zone: format!("z{}", index % zones + 1),
        weight: *weight,
    };
    weights.iter().enumerate().map(member).collect()
}

fn ring(epoch: u64, members: Vec<Member>) -> Arc<Ring> {
    Ring::new(RingSpec::new(Epoch(epoch), members)).unwrap()
}

fn worst_share_error(ring: &Ring, replicas: usize) -> f64 {
    let wanted = ring.wanted_shares(replicas);
    let errors = ring.shares(replicas).into_iter().map(|(node, share)| match wanted[&node] {
        0.0 => share,
        want => (share / want - 1.0).abs(),
    });
    errors.fold(0.0, f64::max)
}

#[test]
fn shares_are_within_five_percent_of_the_weights() {
    let cases: &[(&[u32], usize)] = &[
        (&[1, 1, 1], 1),
        (&[1, 1, 1, 1, 1], 1),
        (&[10, 20, 30, 40, 50], 1),
        (&[1, 1, 1, 1, 1, 1], 3),
        (&[1, 2, 3, 4, 5, 6], 3),
        (&[4, 4, 4, 4, 1, 1, 1, 1, 8], 3),
        (&[1; 9], 1),
        (&[100, 1, 1, 1], 1),
        (&[3, 5, 7, 11, 13, 17, 19, 23, 29, 31, 37, 41], 4),
    ];
    for (weights, zones) in cases {
        let ring = ring(1, members(weights, *zones));
        for replicas in 1..=3 {
            let error = worst_share_error(&ring, replicas);
            assert!(error <= 0.05, "weights {weights:?} zones {zones} R={replicas}: {error:.4}");
        }
    }
}

#[test]
fn weights_are_wanted_exactly_where_nothing_stands_against_them() {
    let ring = ring(1, members(&[10, 20, 30, 40], 1));
    let wanted: Vec<f64> = ring.wanted_shares(2).into_values().collect();
    for (share, want) in wanted.iter().zip([0.1, 0.2, 0.3, 0.4]) {
        assert!((share - want).abs() < 1e-9, "{wanted:?}");
    }
}

#[test]
fn a_heavy_node_holds_at_most_one_copy_of_everything() {
    let ring = ring(1, members(&[100, 1, 1, 1], 1));
    let share = ring.shares(3)[&NodeId(1)];
    assert!((share - 1.0 / 3.0).abs() < 0.01, "{share}");
}

#[test]
fn a_change_moves_little_more_than_it_must() {
    let mut worst: f64 = 0.0;
    let cases: &[(&[u32], &[u32], usize)] = &[
        (&[1; 3], &[1; 4], 1),
        (&[1; 5], &[1; 6], 1),
        (&[1; 9], &[1; 10], 1),
        (&[2, 2, 2, 2], &[2, 2, 2, 2, 4], 1),
        (&[1; 6], &[1; 9], 3),
        (&[5, 6, 7, 8, 9, 10], &[5, 6, 7, 8, 9, 10, 8, 8, 8], 3),
        (&[8; 24], &[8; 25], 4),
        (&[4, 4, 4, 4, 4, 4, 4], &[4, 4, 4, 4, 4, 4, 12], 3),
        (&[32, 11, 17, 4, 32, 36, 5, 19, 13, 1, 24, 39], &[32, 11, 17, 4, 32, 36, 5, 19, 13, 1, 24, 39, 22], 4),
        (&[8, 9, 10, 8, 8, 8, 8], &[11, 9, 10, 8, 8, 8, 8], 1),
        (&[9, 8, 8, 11, 8, 11, 5], &[9, 8, 8, 11, 8, 11, 8], 1),
    ];
    for (small, large, zones) in cases {
        for (before, after) in [(small, large), (large, small)] {
            let before = ring(1, members(before, *zones));
            let after = Ring::new(before.spec().followed_by(Epoch(2), members(after, *zones))).unwrap();
            for replicas in 1..=3 {
                let movement = movement(&before, &after, replicas);
                worst = worst.max(movement.moved / movement.minimum);
                assert!(movement.moved <= 1.25 * movement.minimum, "{small:?} {large:?} {replicas}: {movement:?}");
                assert!(worst_share_error(&after, replicas) <= 0.05);
            }
        }
    }
    assert!(worst >= 1.0 - 0.05, "{worst}");
}

/// Chunks of 256 KiB to 4 MiB, one in the mean, 4 GiB a node: what each stores is within a tenth of what its weight says.
#[test]
fn stored_bytes_are_within_ten_percent_of_the_weights() {
    let cases: &[(&[u32], usize, usize)] =
        &[(&[1; 3], 1, 2), (&[1; 6], 3, 3), (&[2, 3, 4, 5, 4, 3], 1, 2), (&[4; 12], 4, 3), (&[1; 40], 5, 3)];
    for (weights, zones, replicas) in cases {
        let ring = ring(1, members(weights, *zones));
        let copies = weights.len() * 4096;
        let mut stored: BTreeMap<NodeId, u64> = BTreeMap::new();
        let mut total = 0;
        for number in 0..copies / replicas {
            let hash = blake3::hash(&number.to_be_bytes());
            let draw = |at: usize| u64::from(u16::from_be_bytes([hash.as_bytes()[at], hash.as_bytes()[at + 1]]));
            let slot = Slot((draw(0) % SLOTS as u64) as u16);
            // The smaller of three: most are small, as cut by content.
            let bytes = (256 << 10) + draw(2).min(draw(4)).min(draw(6)) * 48;
            for node in ring.owners(slot, *replicas) {
                *stored.entry(node).or_default() += bytes;
                total += bytes;
            }
        }
        for (node, want) in ring.wanted_shares(*replicas) {
            let share = stored[&node] as f64 / total as f64;
            assert!((share / want - 1.0).abs() <= 0.10, "{weights:?} {zones} zones: {node}: {share:.4} of {want:.4}");
        }
    }
}

#[test]
fn a_node_without_weight_comes_last() {
    let ring = ring(1, members(&[1, 0, 1, 1], 1));
    for slot in (0..SLOTS as u16).step_by(97).map(Slot) {
        assert_eq!(ring.preference(slot).last(), Some(&NodeId(2)));
    }
    assert_eq!(ring.shares(3)[&NodeId(2)], 0.0);
}

#[test]
fn placement_is_pinned() {
    let ring = ring(1, members(&[1, 2, 3, 4, 5, 6, 7], 3));
    let lists: Vec<Vec<u32>> =
        [0, 1, 8191, 16_383].map(|slot| ring.preference(Slot(slot)).into_iter().map(|node| node.0).collect()).to_vec();
    assert_eq!(lists, PINNED.map(|list| list.to_vec()));
}

const PINNED: [[u32; 7]; 4] =
    [[5, 7, 6, 3, 4, 2, 1], [4, 3, 5, 2, 1, 6, 7], [7, 6, 5, 4, 3, 2, 1], [5, 1, 6, 4, 3, 2, 7]];

/// Masters of different releases apply the same commands. The digests are those of the assignment of 0.2.0.
#[test]
fn changes_of_members_are_pinned() {
    let changes: [fn(&mut Vec<Member>); 3] = [
        |members| drop(members.remove(1)),
        |members| members[2].weight += 20,
        |members| members[3].zone = "new".to_owned(),
    ];
    for (count, zones, pinned) in [
        (7, 2, 0xc3bf_6c73_969d_5a87),
        (24, 5, 0x7d0d_9fa4_6c63_26e2),
        (150, 3, 0xad34_3072_e25f_61a6),
        (150, 150, 0xf8a4_4cda_59ae_72c5),
    ] {
        let mut members = members(&Vec::from_iter((0..count).map(|index| (mix(index) % 9) as u32)), zones);
        let mut rings = vec![RingSpec::new(Epoch(1), members.clone())];
        for change in changes {
            change(&mut members);
            rings.push(rings.last().unwrap().followed_by(Epoch(2), members.clone()));
        }
        let places = rings.iter().flat_map(|ring| &ring.lists).flatten();
        assert_eq!(places.fold(0, |digest, index| mix(digest ^ u64::from(*index))), pinned, "{count} in {zones} zones");
    }
}

fn bytes(text: &str) -> Vec<u8> {
    hex::decode(text.replace(' ', "")).unwrap()
}

#[test]
fn a_ring_is_stored_with_its_first_places() {
    let spec = RingSpec::new(Epoch(5), members(&[4], 1));
    let stored = encode(&spec);
    // The format, the algorithm, the epoch, one member; 16,384 lists of one and two empty places.
    let list = "00ffff03ffff03".repeat(SLOTS);
    assert_eq!(stored, bytes(&format!("010205010102 7a31 04808001{list}")));
    assert_eq!(decode::<RingSpec>(&stored).unwrap(), spec);
}

#[test]
fn an_unknown_algorithm_is_refused() {
    let mut spec = RingSpec::new(Epoch(1), members(&[1, 1], 1));
    spec.algorithm = 9;
    assert_eq!(Ring::new(spec).unwrap_err(), RingError::Algorithm(9));
}

#[test]
fn first_places_that_are_not_of_members_are_refused() {
    let sound = RingSpec::new(Epoch(1), members(&[1, 1, 1, 1], 2));
    let refused = |change: fn(&mut Vec<List>)| {
        let mut spec = sound.clone();
        change(&mut spec.lists);
        let owners = spec.owners_of(Slot(7), 3);
        assert!(owners.iter().all(|owner| (1..=4).contains(&owner.0)), "{owners:?}");
        assert_eq!(Ring::new(spec).unwrap_err(), RingError::Malformed(Epoch(1)));
    };
    refused(|lists| lists[7][1] = 4);
    refused(|lists| lists[7][1] = NOBODY);
    refused(|lists| lists[7][1] = lists[7][0]);
    refused(|lists| lists.truncate(5));
    refused(Vec::clear);
    assert!(Ring::new(sound).is_ok());
}

/// A slot's list as decision 3 defines it, and as releases 0.1.0 and 0.2.0 compute it: place by place.
fn defined_list(ring: &Ring, slot: Slot) -> Vec<NodeId> {
    let members = &ring.spec.members;
    let mut list: Vec<&Member> = ring.spec.first(slot).iter().map(|index| &members[usize::from(*index)]).collect();
    loop {
        let key = |member: &&Member| {
            let of_zone = list.iter().filter(|taken| taken.zone == member.zone).count();
            let inverse = u64::MAX / u64::from(member.weight).max(1);
            (member.weight == 0, of_zone, u128::from(draw::cost(member.node, slot)) * u128::from(inverse), member.node)
        };
        match members.iter().filter(|member| !list.contains(member)).min_by_key(key) {
            Some(next) => list.push(next),
            None => return list.iter().map(|member| member.node).collect(),
        }
    }
}

#[test]
fn lists_are_those_of_earlier_releases() {
    let mixed: Vec<u32> = (0..23).map(|index| index * 7 % 5).collect();
    for (weights, zones) in
        [(&mixed[..], 1), (&mixed, 4), (&mixed, 23), (&mixed[..9], 2), (&[0, 2, 0, 0], 2), (&[0; 11], 3)]
    {
        let ring = ring(1, members(weights, zones));
        for slot in (0..SLOTS as u16).step_by(97).map(Slot) {
            let defined = defined_list(&ring, slot);
            assert_eq!(ring.preference(slot), defined, "{weights:?} in {zones} zones, {slot:?}");
            assert_eq!(ring.spec.owners_of(slot, 4), defined[..4]);
        }
    }
}

#[test]
fn only_a_place_beyond_the_settled_ones_is_drawn_and_only_for_its_slot() {
    let ring = ring(1, members(&[1; 12], 3));
    assert_eq!(ring.shares(PLACES).len(), 12);
    assert!(ring.kept.get().is_none());
    assert_eq!(ring.owners(Slot(7), PLACES + 1).count(), PLACES + 1);
    assert_eq!(ring.kept.get().unwrap().iter().filter_map(OnceLock::get).count(), 1);
}

#[test]
fn an_empty_ring_owns_nothing() {
    let ring = ring(1, Vec::new());
    assert_eq!(ring.preference(Slot(5)), Vec::<NodeId>::new());
    assert_eq!(ring.zone_count(), 0);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(12))]

    #[test]
    fn lists_name_every_node_once_and_zones_first(
        weights in proptest::collection::vec(1u32..50, 1..12), zones in 1usize..5, slot in 0..SLOTS as u16
    ) {
        let zones = zones.min(weights.len());
        let members = members(&weights, zones);
        let ring = ring(1, members.clone());
        let list = ring.preference(Slot(slot));
        prop_assert_eq!(list.iter().collect::<BTreeSet<_>>().len(), members.len());
        prop_assert_eq!(list.len(), members.len());
        let first: BTreeSet<_> = list[..zones].iter().map(|node| ring.spec().zone_of(*node).unwrap().to_owned()).collect();
        prop_assert_eq!(first.len(), zones);
        for replicas in 1..=weights.len() {
            prop_assert_eq!(ring.owners(Slot(slot), replicas).collect::<Vec<_>>(), ring.spec().owners_of(Slot(slot), replicas));
        }
    }

    #[test]
    fn a_removed_node_moves_little_more_than_its_own_copies(weights in proptest::collection::vec(8u32..12, 5..10)) {
        let before = ring(1, members(&weights, 1));
        let after = before.spec().followed_by(Epoch(2), members(&weights[..weights.len() - 1], 1));
        let after = Ring::new(after).unwrap();
        let movement = movement(&before, &after, 3);
        prop_assert!(movement.moved <= 1.25 * movement.minimum, "{:?}", movement);
    }

    #[test]
    fn a_reweighted_node_moves_little_more_than_it_must(
        weights in proptest::collection::vec(8u32..12, 5..10), which: proptest::sample::Index, other in 4u32..24
    ) {
        let which = which.index(weights.len());
        prop_assume!(other.abs_diff(weights[which]) >= 3);
        let mut changed = weights.clone();
        changed[which] = other;
        let before = ring(1, members(&weights, 1));
        let after = Ring::new(before.spec().followed_by(Epoch(2), members(&changed, 1))).unwrap();
        for replicas in 1..=3 {
            let movement = movement(&before, &after, replicas);
            prop_assert!(movement.moved <= 1.25 * movement.minimum, "{weights:?} {changed:?} R={replicas}: {movement:?}");
            prop_assert!(worst_share_error(&after, replicas) <= 0.05);
        }
    }
}
