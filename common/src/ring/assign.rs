//! Assigns the first places of every slot's list.
//!
//! From the most replicas to one: first which members hold three replicas of a slot, then which two of them hold two, then which
//! of these holds one. At each replica count every member has a goal, a whole number of slots, and places change hands, one
//! at a time, from a member above its goal to one below, until all have met theirs. What changes hands is chosen so that
//! little moves: first what has to find another owner anyway, then what its owner has too much of at lower replica counts
//! as well, and among equals what the receiver draws first. So a change moves what goals grow by, and seldom more.
//!
//! Top down, because zones constrain the largest set most, and smaller ones are chosen from it with room to spare. Bottom up the
//! first replica moves as little as can be, and leaves the third where its zone or its owner has too many already.
//!
//! The masters apply no other command meanwhile, so a member looks only at the slots that it may get, and draws only for those.

use super::draw::{self, Candidates};
use super::goals::{Goals, Spread};
use super::{List, NOBODY, PLACES, SLOTS};
use crate::ids::Slot;
use std::collections::BTreeSet;

/// The first places of all lists. `old`: those that they follow, slot after slot, with [`NOBODY`] for members that are gone; none
/// for a first ring.
pub(super) fn lists(field: &Candidates<'_>, old: &[List]) -> Vec<List> {
    let weighted = field.members.iter().filter(|member| member.weight > 0).count();
    let mut places = SlotAssignment::new(field, old, PLACES.min(weighted));
    places.fill();
    while places.copies > 0 {
        places.balance();
        places.exchange();
        places.descend();
    }
    places.lists
}

/// All slots at one replica count.
pub(super) struct SlotAssignment<'a> {
    pub(super) field: &'a Candidates<'a>,
    old: &'a [List],
    /// How many owners there are to be now, and how many there were at first.
    pub(super) copies: usize,
    pub(super) most: usize,
    /// The goals at each replica count.
    goals: Vec<Goals>,
    /// The first `copies` of each are its owners. Below the most, the one after them is the only other that may become one.
    lists: Vec<List>,
    /// How many slots each member has above its goal.
    pub(super) over: Vec<i32>,
    /// How many slots each may lose before it is below its goal at one replica more than the index.
    spare: Vec<[i32; PLACES]>,
    /// Below the most: for each member, the slots in which it comes right after the owners.
    runner_up: Vec<BTreeSet<usize>>,
}

impl<'a> SlotAssignment<'a> {
    fn new(field: &'a Candidates<'a>, old: &'a [List], copies: usize) -> SlotAssignment<'a> {
        let goals: Vec<Goals> = (0..=copies).map(|copies| Goals::new(field, copies)).collect();
        let none_yet =
            |index: usize| std::array::from_fn(|at| goals.get(at + 1).map_or(0, |goals: &Goals| -goals.slots[index]));
        let mut spare: Vec<[i32; PLACES]> = (0..field.members.len()).map(none_yet).collect();
        for list in old {
            for (at, owner) in list.iter().enumerate().filter(|(_, owner)| **owner != NOBODY) {
                spare[usize::from(*owner)][at..].iter_mut().for_each(|spare| *spare += 1);
            }
        }
        let over = goals[copies].slots.iter().map(|slots| -slots).collect();
        let runner_up = vec![BTreeSet::new(); field.members.len()];
        SlotAssignment {
            field,
            old,
            copies,
            most: copies,
            goals,
            lists: vec![[NOBODY; PLACES]; SLOTS],
            over,
            spare,
            runner_up,
        }
    }

    fn spread(&self) -> &Spread {
        &self.goals[self.copies].spread
    }

    /// How many slots a member should have.
    pub(super) fn goal(&self, index: usize) -> i32 {
        self.goals[self.copies].slots[index]
    }

    fn old_owners(&self, slot: usize) -> &[u16] {
        self.old.get(slot).map_or(&[], |list| &list[..self.copies])
    }

    pub(super) fn owners(&self, slot: usize) -> &[u16] {
        &self.lists[slot][..self.copies]
    }

    /// Fills every list: with the owners it had as far as zones permit, then by draws.
    fn fill(&mut self) {
        let inverses = self.field.inverses();
        for slot in 0..SLOTS {
            let mut list = Vec::with_capacity(self.copies);
            for owner in self.old_owners(slot).iter().filter(|owner| **owner != NOBODY) {
                if self.may_join(&list, *owner) {
                    list.push(*owner);
                }
            }
            while list.len() < self.copies
                && let Some(drawn) = self.field.cheapest(Slot(slot as u16), &inverses, |it| self.may_join(&list, it))
            {
                list.push(drawn);
            }
            for (place, owner) in list.into_iter().enumerate() {
                self.lists[slot][place] = owner;
                self.over[usize::from(owner)] += 1;
            }
        }
    }

    fn may_join(&self, list: &[u16], index: u16) -> bool {
        let weighted = self.field.members[usize::from(index)].weight > 0;
        let joined = list.iter().copied().chain([index]);
        weighted && !list.contains(&index) && self.spread().allows(self.field.zones, joined, self.copies)
    }

    /// The slots in which a member may become an owner, in their order.
    pub(super) fn open_to(&self, index: usize) -> Vec<usize> {
        if self.copies < self.most { self.runner_up[index].iter().copied().collect() } else { (0..SLOTS).collect() }
    }

    /// Lets members above their goals give to those below.
    fn balance(&mut self) {
        for index in 0..self.field.members.len() {
            if self.over[index] >= 0 {
                continue;
            }
            let mut open = self.open_to(index);
            open.retain(|slot| self.owners(*slot).iter().any(|owner| self.over[usize::from(*owner)] > 0));
            // Where the owners are those of before, any other one costs a move.
            let changed = Vec::from_iter(open.iter().copied().filter(|it| self.owners(*it) != self.old_owners(*it)));
            for (cost, slots) in [(-1, &changed), (0, &changed), (1, &open)] {
                for eased in [true, false] {
                    self.take(index, slots, cost, eased);
                }
            }
        }
    }

    /// Gives a member those of `slots` that others can spare at that cost, by its draws, until it has met its goal.
    fn take(&mut self, index: usize, slots: &[usize], cost: i32, eased: bool) {
        if self.over[index] >= 0 {
            return;
        }
        // Giving one slot never makes another one spare.
        let spare = slots.iter().copied().filter(|slot| self.spare_place(*slot, index, cost, eased).is_some());
        let mut drawn = draw::cheapest_first(self.field.members[index].node, spare.collect());
        while self.over[index] < 0
            && let Some(slot) = drawn.next()
        {
            if let Some(place) = self.spare_place(slot, index, cost, eased) {
                self.replace(slot, place, index);
            }
        }
    }

    /// The place in a slot that an owner above its goal can give to a member at that cost.
    fn spare_place(&self, slot: usize, index: usize, cost: i32, eased: bool) -> Option<usize> {
        let over = |place: &usize| self.over[usize::from(self.lists[slot][*place])];
        let gives = |place: &usize| {
            over(place) > 0
                && self.cost(slot, *place, index) <= cost
                && (!eased || self.eases(slot, *place))
                && self.may_replace(slot, *place, index)
        };
        (0..self.copies).filter(gives).max_by_key(over)
    }

    /// Whether a member may have the place of an owner.
    pub(super) fn may_replace(&self, slot: usize, place: usize, index: usize) -> bool {
        let (owners, index) = (self.owners(slot), index as u16);
        let among = if self.copies < self.most {
            self.lists[slot][self.copies] == index
        } else {
            self.field.members[usize::from(index)].weight > 0 && !owners.contains(&index)
        };
        let after = || owners.iter().enumerate().map(|(at, owner)| if at == place { index } else { *owner });
        among && self.spread().allows(self.field.zones, after(), self.copies)
    }

    /// How many more replicas that moves: at least -1, at most 1.
    pub(super) fn cost(&self, slot: usize, place: usize, index: usize) -> i32 {
        let new = |index: u16| i32::from(!self.old_owners(slot).contains(&index));
        new(index as u16) - new(self.lists[slot][place])
    }

    /// Whether the outgoing owner has slots to spare at each replica count at which it was an owner, up to this one.
    fn eases(&self, slot: usize, place: usize) -> bool {
        let out = self.lists[slot][place];
        let at = self.old_owners(slot).iter().position(|owner| *owner == out);
        at.is_none_or(|at| self.spare[usize::from(out)][at..self.copies].iter().all(|spare| *spare > 0))
    }

    /// Records that a member is no longer an owner, or is one again, up to this replica count.
    fn note(&mut self, slot: usize, index: u16, by: i32) {
        if let Some(at) = self.old_owners(slot).iter().position(|owner| *owner == index) {
            self.spare[usize::from(index)][at..self.copies].iter_mut().for_each(|spare| *spare += by);
        }
    }

    pub(super) fn replace(&mut self, slot: usize, place: usize, index: usize) {
        let out = std::mem::replace(&mut self.lists[slot][place], index as u16);
        self.note(slot, out, -1);
        self.note(slot, index as u16, 1);
        if self.copies < self.most {
            self.lists[slot][self.copies] = out;
            self.runner_up[index].remove(&slot);
            self.runner_up[usize::from(out)].insert(slot);
        }
        self.over[usize::from(out)] -= 1;
        self.over[index] += 1;
    }

    /// One replica less: of each slot's owners the one goes behind that has been there last, or never was.
    fn descend(&mut self) {
        self.copies -= 1;
        self.runner_up.iter_mut().for_each(BTreeSet::clear);
        self.over = self.goals[self.copies].slots.iter().map(|slots| -slots).collect();
        for slot in 0..SLOTS {
            let all = &self.lists[slot][..=self.copies];
            let may_go = |place: &usize| {
                let rest = all.iter().enumerate().filter(|(at, _)| at != place).map(|(_, owner)| *owner);
                self.spread().allows(self.field.zones, rest, self.copies)
            };
            let was =
                |place: usize| self.old_owners(slot).iter().position(|owner| *owner == all[place]).unwrap_or(PLACES);
            let last = (0..all.len()).filter(may_go).max_by_key(|place| (was(*place), *place)).unwrap_or(self.copies);
            self.note(slot, self.lists[slot][last], -1);
            self.lists[slot][last..=self.copies].rotate_left(1);
            self.runner_up[usize::from(self.lists[slot][self.copies])].insert(slot);
            for place in 0..self.copies {
                self.over[usize::from(self.lists[slot][place])] += 1;
            }
        }
    }
}
