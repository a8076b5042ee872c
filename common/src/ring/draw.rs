//! The draws, and the order of a slot's list.

use super::Member;
use crate::ids::{NodeId, Slot};

/// What `node` pays for a place in the list of `slot` before its weight counts: -log2 of a uniform draw from (0, 1], in units of
/// 2⁻³². Divided by a weight, the smallest of such numbers falls to each node in proportion to its weight.
pub(super) fn cost(node: NodeId, slot: Slot) -> u64 {
    neg_log2(mix(mix(u64::from(node.0)) ^ u64::from(slot.0)))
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

    /// The first `count` members of a slot's list that begins with `first`, as indexes.
    pub(super) fn order(&self, slot: Slot, first: &[u16], inverses: &[u64], count: usize) -> Vec<u16> {
        if first.len() >= count.min(self.members.len()) {
            return first[..count.min(first.len())].to_vec();
        }
        // Each place goes to a zone with the fewest so far, and there to the smallest draw by weight. So the n-th of a zone comes after the
        // first n - 1 of every other. A member without weight comes after all that have some.
        let drawn = |index: u16| {
            let member = &self.members[usize::from(index)];
            let price = u128::from(cost(member.node, slot)) * u128::from(inverses[usize::from(index)]);
            (member.weight == 0, 0, price, index)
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
    fn draws_are_pinned() {
        assert_eq!(cost(NodeId(1), Slot(0)), PINNED[0]);
        assert_eq!(cost(NodeId(7), Slot(16_383)), PINNED[1]);
    }

    const PINNED: [u64; 2] = [6191107521, 25779030177];
}
