//! Chains of exchanges: if no member above its goal may give to one below, because of zones, others take from the one and give
//! to the other. A search for the shortest chain, breadth first, as for augmenting paths in a flow (Edmonds and Karp 1972).

use super::assign::SlotAssignment;
use std::collections::{BTreeMap, VecDeque};

/// Chains that are looked for at each replica count. What is still off then is off by little.
const CHAINS_MAX: usize = 128;
/// Chains move more than they mend: none is looked for while all members are within one part in so many of their goals.
const SLACK: i32 = 40;

/// One exchange of a chain: who gives, who gets, and where.
struct PathStep {
    from: usize,
    to: usize,
    /// Slots and places where it is possible, cheapest first.
    open: Vec<(usize, usize)>,
}

impl SlotAssignment<'_> {
    /// Brings members near their goals by chains, as far as there are any.
    pub(super) fn exchange(&mut self) {
        let mut given_up = vec![false; self.over.len()];
        for _ in 0..CHAINS_MAX {
            if (0..self.over.len()).all(|index| self.over[index].abs() <= self.goal(index) / SLACK) {
                return;
            }
            let open = (0..self.over.len()).filter(|index| self.over[*index] < 0 && !given_up[*index]);
            let Some(below) = open.min_by_key(|index| self.over[*index]) else { return };
            match self.chain_to(below) {
                Some(chain) => self.follow(&chain, below),
                None => given_up[below] = true,
            }
        }
    }

    /// Exchanges as many slots along a chain as both its ends can use.
    fn follow(&mut self, chain: &[PathStep], below: usize) {
        let above = chain.first().map_or(0, |step| self.over[step.from]);
        let slots = above.min(-self.over[below]) as usize;
        // Beginning below: what falls short farther up leaves a member above its goal, which the next chain mends.
        for step in chain.iter().rev() {
            let mut left = slots;
            for (slot, place) in &step.open {
                let held = usize::from(self.owners(*slot)[*place]) == step.from;
                if left > 0 && held && self.may_replace(*slot, *place, step.to) {
                    self.replace(*slot, *place, step.to);
                    left -= 1;
                }
            }
        }
    }

    /// The shortest chain from a member above its goal, first step first.
    fn chain_to(&self, below: usize) -> Option<Vec<PathStep>> {
        let mut gives_to: Vec<Option<usize>> = vec![None; self.over.len()];
        let mut queue = VecDeque::from([below]);
        // At the most replicas, members of one zone may take the same places, except in slots that they own. So after the first of a zone,
        // only its slots can lead to more givers.
        let mut unsearched: BTreeMap<u16, Vec<usize>> = BTreeMap::new();
        while let Some(to) = queue.pop_front() {
            let zone = self.field.zones[to];
            let mut slots = unsearched.remove(&zone).unwrap_or_else(|| self.open_to(to));
            let mut givers = Vec::new();
            for (from, slot, place) in self.places(&slots) {
                if from != below && gives_to[from].is_none() && self.may_replace(slot, place, to) {
                    gives_to[from] = Some(to);
                    givers.push(from);
                }
            }
            givers.sort_unstable();
            if let Some(above) = givers.iter().find(|from| self.over[**from] > 0) {
                let chain = std::iter::successors(Some(*above), |from| gives_to[*from]);
                return Some(chain.filter_map(|from| Some(self.step(from, gives_to[from]?))).collect());
            }
            queue.extend(givers);
            if self.copies == self.most {
                slots.retain(|slot| self.owners(*slot).contains(&(to as u16)));
                unsearched.insert(zone, slots);
            }
        }
        None
    }

    fn step(&self, from: usize, to: usize) -> PathStep {
        let slots = self.open_to(to);
        let held = self.places(&slots).filter(|(owner, ..)| *owner == from).map(|(_, slot, place)| (slot, place));
        let mut open = Vec::from_iter(held.filter(|(slot, place)| self.may_replace(*slot, *place, to)));
        open.sort_by_key(|(slot, place)| self.cost(*slot, *place, to));
        PathStep { from, to, open }
    }

    /// Each owner of `slots`, with its slot and place.
    fn places(&self, slots: &[usize]) -> impl Iterator<Item = (usize, usize, usize)> {
        slots.iter().flat_map(|&slot| {
            self.owners(slot).iter().enumerate().map(move |(place, owner)| (usize::from(*owner), slot, place))
        })
    }
}
