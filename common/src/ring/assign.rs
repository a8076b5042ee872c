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
//! Bounded in time: each member below its goal looks at every slot a few times, and chains of exchanges are few.

use super::draw::{self, Candidates};
use super::goals::{Goals, Spread};
use super::{List, NOBODY, PLACES, SLOTS};
use crate::ids::Slot;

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
    most: usize,
    /// The goals at each replica count.
    goals: Vec<Goals>,
    /// The first `copies` of each are its owners. Below the most, the one after them is the only other that may become one.
    lists: Vec<List>,
    /// How many slots each member has above its goal.
    pub(super) over: Vec<i32>,
    /// How many slots each may lose before it is below its goal at one replica more than the index.
    spare: Vec<[i32; PLACES]>,
    /// Slots by each member's draw; made when first asked for.
    orders: Vec<Vec<u16>>,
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
        let orders = vec![Vec::new(); field.members.len()];
        SlotAssignment {
            field,
            old,
            copies,
            most: copies,
            goals,
            lists: vec![[NOBODY; PLACES]; SLOTS],
            over,
            spare,
            orders,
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
            let kept = self.old_owners(slot).iter().filter(|owner| **owner != NOBODY);
            kept.for_each(|owner| self.join(&mut list, *owner));
            if list.len() < self.copies {
                let drawn = |index: &u16| {
                    let member = usize::from(*index);
                    let draw = draw::cost(self.field.members[member].node, Slot(slot as u16));
                    (u128::from(draw) * u128::from(inverses[member]), *index)
                };
                let mut others: Vec<u16> = (0..self.field.members.len() as u16).collect();
                others.sort_by_cached_key(drawn);
                others.into_iter().for_each(|index| self.join(&mut list, index));
            }
            for (place, owner) in list.into_iter().enumerate() {
                self.lists[slot][place] = owner;
                self.over[usize::from(owner)] += 1;
            }
        }
    }

    fn join(&self, list: &mut Vec<u16>, index: u16) {
        let weighted = self.field.members[usize::from(index)].weight > 0;
        let joined = list.iter().copied().chain([index]);
        if weighted && !list.contains(&index) && self.spread().allows(self.field.zones, joined, self.copies) {
            list.push(index);
        }
    }

    /// Lets members above their goals give to those below.
    fn balance(&mut self) {
        for index in 0..self.field.members.len() {
            if self.over[index] >= 0 {
                continue;
            }
            let order = self.order(index);
            for cost in -1..=1 {
                for eased in [true, false] {
                    order.iter().for_each(|slot| self.give(usize::from(*slot), index, cost, eased));
                }
            }
            self.orders[index] = order;
        }
    }

    /// Gives a slot to a member below its goal, if one above can spare it at that cost.
    fn give(&mut self, slot: usize, index: usize, cost: i32, eased: bool) {
        if self.over[index] >= 0 {
            return;
        }
        let over = |place: &usize| self.over[usize::from(self.lists[slot][*place])];
        let gives = |place: &usize| {
            over(place) > 0
                && self.cost(slot, *place, index) <= cost
                && (!eased || self.eases(slot, *place))
                && self.may_replace(slot, *place, index)
        };
        if let Some(place) = (0..self.copies).filter(gives).max_by_key(over) {
            self.replace(slot, place, index);
        }
    }

    fn order(&mut self, index: usize) -> Vec<u16> {
        let mut order = std::mem::take(&mut self.orders[index]);
        if order.is_empty() {
            let node = self.field.members[index].node;
            order.extend(0..SLOTS as u16);
            order.sort_by_cached_key(|slot| draw::cost(node, Slot(*slot)));
        }
        order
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
        }
        self.over[usize::from(out)] -= 1;
        self.over[index] += 1;
    }

    /// One replica less: of each slot's owners the one goes behind that has been there last, or never was.
    fn descend(&mut self) {
        self.copies -= 1;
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
            for place in 0..self.copies {
                self.over[usize::from(self.lists[slot][place])] += 1;
            }
        }
    }
}
