//! The draws, and the order of a slot's list.

use super::{KEPT_PLACES, Member};
use crate::ids::{NodeId, Slot};
use std::cmp::Reverse;
use std::collections::BinaryHeap;

/// What `node` pays for a place in the list of `slot` before its weight counts: -log2 of a uniform draw from (0, 1], in units of
/// 2⁻³². Divided by a weight, the smallest of such numbers falls to each node in proportion to its weight.
pub(super) fn cost(node: NodeId, slot: Slot) -> u64 {
    neg_log2(uniform(node, slot))
}

/// `slots` by what `node` pays for them, and then by their numbers. It takes the logarithm only of draws that may be next.
pub(super) fn cheapest_first(node: NodeId, slots: Vec<usize>) -> impl Iterator<Item = usize> {
    let bounded = |slot: usize| Reverse((neg_log2_lower_bound(uniform(node, Slot(slot as u16))), slot as u16, false));
    let mut heap = BinaryHeap::from_iter(slots.into_iter().map(bounded));
    std::iter::from_fn(move || {
        loop {
            let Reverse((_, slot, is_exact)) = heap.pop()?;
            if is_exact {
                return Some(usize::from(slot));
            }
            heap.push(Reverse((cost(node, Slot(slot)), slot, true)));
        }
    })
}

fn uniform(node: NodeId, slot: Slot) -> u64 {
    mix(mix(u64::from(node.0)) ^ u64::from(slot.0))
}

/// The finaliser of SplitMix64 (Steele, Lea, Flood 2014), after one step of its sequence.
pub(crate) fn mix(value: u64) -> u64 {
    let value = value.wrapping_add(0x9e37_79b9_7f4a_7c15);
    let value = (value ^ (value >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let value = (value ^ (value >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    value ^ (value >> 31)
}

/// -log2((x + 1) / 2⁶⁴) in units of 2⁻³², digit by digit, so that it is the same on every machine.
fn neg_log2(x: u64) -> u64 {
    let Some(value) = x.checked_add(1) else { return 0 };
    let zeros = value.leading_zeros();
    let mut mantissa = value << zeros; // in [2⁶³, 2⁶⁴), read as [1, 2)
    let mut fraction: u64 = 0;
    for _ in 0..32 {
        let square = (u128::from(mantissa) * u128::from(mantissa)) >> 63; // in [1, 4)
        let carry = (square >> 64) as u64; // whether the square is at least 2
        mantissa = (square >> carry) as u64;
        fraction = fraction << 1 | carry;
    }
    ((u64::from(zeros) + 1) << 32) - fraction
}

/// Never more than [`neg_log2`], and nearly free: 1 - u ≤ -log2(u), and that function rounds up.
fn neg_log2_lower_bound(x: u64) -> u64 {
    !x >> 32
}

/// Members and their zones, as numbers.
pub(super) struct Candidates<'a> {
    pub(super) members: &'a [Member],
    pub(super) zones: &'a [u16],
}

impl Candidates<'_> {
    /// What the draws of each member are multiplied with: one over its weight.
    pub(super) fn inverses(&self) -> Vec<u64> {
        self.members.iter().map(|member| u64::MAX / u64::from(member.weight).max(1)).collect()
    }

    /// The first `count` members of a slot's list that begins with `first`, as indexes. Each place goes to a zone with the fewest so far, and
    /// there to the smallest draw by weight. A member without weight comes after all that have some.
    pub(super) fn order(&self, slot: Slot, first: &[u16], inverses: &[u64], count: usize) -> Vec<u16> {
        if first.len() >= count.min(self.members.len()) {
            return first[..count.min(first.len())].to_vec();
        }
        if count <= KEPT_PLACES && count < self.members.len() {
            return self.selected(slot, first, inverses, count);
        }
        // The n-th of a zone comes after the first n - 1 of every other.
        let drawn = |index: u16| {
            let price = self.price(index, slot, inverses, neg_log2);
            (self.members[usize::from(index)].weight == 0, 0, price, index)
        };
        let others = (0..self.members.len() as u16).filter(|index| !first.contains(index));
        let mut rest: Vec<(bool, u16, u128, u16)> = others.map(drawn).collect();
        rest.sort_unstable();
        let mut places = vec![0; self.members.len()];
        let mut place_in_zone = |index: u16| {
            let taken = &mut places[usize::from(self.zones[usize::from(index)])];
            *taken += 1;
            *taken
        };
        for index in first {
            place_in_zone(*index);
        }
        for (_, place, _, index) in &mut rest {
            *place = place_in_zone(*index);
        }
        rest.sort_unstable();
        first.iter().copied().chain(rest.into_iter().map(|(.., index)| index)).take(count).collect()
    }

    /// The same for a few places among more members. It sorts nothing, and takes the logarithm only of draws that may win.
    fn selected(&self, slot: Slot, first: &[u16], inverses: &[u64], count: usize) -> Vec<u16> {
        let zone = |index: u16| usize::from(self.zones[usize::from(index)]);
        let (mut list, mut in_zone) = (first.to_vec(), vec![0_u16; self.members.len()]);
        first.iter().for_each(|index| in_zone[zone(*index)] += 1);
        let bounded = |index: u16| {
            let least = self.price(index, slot, inverses, neg_log2_lower_bound);
            (self.members[usize::from(index)].weight == 0, least, index)
        };
        let others = (0..self.members.len() as u16).filter(|index| !first.contains(index));
        let mut rest = Vec::from_iter(others.map(bounded));
        while list.len() < count {
            let mut best = ((true, u16::MAX, u128::MAX, u16::MAX), 0);
            for (at, &(is_weightless, least, index)) in rest.iter().enumerate() {
                let rank = |price| (is_weightless, in_zone[zone(index)], price, index);
                if rank(least) < best.0 {
                    best = best.min((rank(self.price(index, slot, inverses, neg_log2)), at));
                }
            }
            let (.., winner) = rest.swap_remove(best.1);
            in_zone[zone(winner)] += 1;
            list.push(winner);
        }
        list
    }

    /// Of the members that are `allowed`, the one with the smallest draw by weight; among equals the first.
    pub(super) fn cheapest(&self, slot: Slot, inverses: &[u64], allowed: impl Fn(u16) -> bool) -> Option<u16> {
        let mut best = (u128::MAX, None);
        for index in 0..self.members.len() as u16 {
            if self.price(index, slot, inverses, neg_log2_lower_bound) < best.0 && allowed(index) {
                best = best.min((self.price(index, slot, inverses, neg_log2), Some(index)));
            }
        }
        best.1
    }

    /// A member's draw by its weight.
    fn price(&self, index: u16, slot: Slot, inverses: &[u64], logarithm: impl Fn(u64) -> u64) -> u128 {
        let index = usize::from(index);
        u128::from(logarithm(uniform(self.members[index].node, slot))) * u128::from(inverses[index])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_logarithm_is_right_to_nine_digits() {
        assert_eq!(neg_log2(u64::MAX), 0);
        assert_eq!(neg_log2(0), 64 << 32);
        assert_eq!(neg_log2((1 << 63) - 1), 1 << 32);
        for x in [1u64, 12345, 1 << 40, u64::MAX / 3, u64::MAX / 2 + 7, u64::MAX - (1 << 40)] {
            let want = 64.0 - ((x as f64) + 1.0).log2();
            let got = neg_log2(x) as f64 / (1u64 << 32) as f64;
            assert!((got - want).abs() < 1e-9 * want.max(1.0), "{x}: {got} {want}");
        }
    }

    #[test]
    fn the_lower_bound_holds_at_every_magnitude() {
        for (seed, shift) in (0..200).flat_map(|seed| (0..64).map(move |shift| (seed, shift))) {
            for x in [mix(seed) >> shift, !(mix(seed) >> shift), 1 << shift, !(1 << shift)] {
                assert!(neg_log2_lower_bound(x) <= neg_log2(x), "{x}");
            }
        }
    }

    #[test]
    fn a_few_places_are_the_start_of_the_whole_list() {
        for (seed, zones) in (0..400).zip([1, 2, 7, 25, 1000].into_iter().cycle()) {
            let count = if seed < 10 { 1000 } else { 12 + mix(seed) % 40 };
            let weight = |node| [0, 1, 100, 100, 101, u32::MAX][(mix(seed << 16 | node) % (1 + seed % 6)) as usize];
            let member = |node| Member { node: NodeId(node as u32), zone: String::new(), weight: weight(node) };
            let members = Vec::from_iter((0..count).map(member));
            let zones = Vec::from_iter((0..count as u16).map(|node| node % zones));
            let (all, first) = (Candidates { members: &members, zones: &zones }, &[7, 0, 3][..seed as usize % 4]);
            let order = |count| all.order(Slot(seed as u16), first, &all.inverses(), count);
            assert_eq!(order(KEPT_PLACES), order(members.len())[..KEPT_PLACES], "seed {seed}");
        }
    }

    #[test]
    fn draws_are_pinned() {
        assert_eq!(cost(NodeId(1), Slot(0)), PINNED[0]);
        assert_eq!(cost(NodeId(7), Slot(16_383)), PINNED[1]);
    }

    const PINNED: [u64; 2] = [6191107521, 25779030177];
}
