//! Makes a table from the one before: keeps every place that is still allowed, fills the rest, and moves places from nodes above their share
//! to those below. Only integers and the four basic IEEE operations are used, so every master comes to the same table.

use super::CodeMember;
use super::table::{NOBODY, ROWS};
use crate::ids::NodeId;
use crate::ring::{mix, share_out};
use crate::stripe::Code;
use std::collections::{BTreeMap, BTreeSet};

/// A node that is short of its share by more than one part in so many takes places even from nodes that have no surplus.
const TOLERANCE: i32 = 50;
/// How often that is tried.
const DETOURS_MAX: usize = 4;

/// How many fragments of one stripe may be together.
struct Caps {
    /// The zone of each member, as a number.
    zones: Vec<usize>,
    on_node: Vec<u8>,
    in_zone: u8,
}

impl Caps {
    /// As few as fit, and then as many as survive the same number of losses: that leaves room for weights. Zones come first.
    fn new(code: Code, members: &[CodeMember], disks: &[u8]) -> Caps {
        let names: BTreeSet<&str> = members.iter().map(|member| member.zone.as_str()).collect();
        let numbers: BTreeMap<&str, usize> = names.into_iter().zip(0..).collect();
        let zones = members.iter().map(|member| numbers[member.zone.as_str()]).collect();
        let mut caps = Caps { zones, on_node: disks.to_vec(), in_zone: code.width() };
        let cap = |fits: &mut dyn FnMut(u8) -> bool| {
            let fewest = (1..=code.parity()).find(|cap| fits(*cap));
            fewest.map_or(code.width(), |fewest| code.parity() / (code.parity() / fewest))
        };
        let fits = |caps: &Caps| caps.of_zones().iter().sum::<usize>() >= usize::from(code.width());
        caps.in_zone = cap(&mut |cap| {
            caps.in_zone = cap;
            fits(&caps)
        });
        let capped = |cap: u8| disks.iter().map(|disks| cap.min(*disks)).collect();
        caps.on_node = capped(cap(&mut |cap| {
            caps.on_node = capped(cap);
            fits(&caps)
        }));
        caps
    }

    /// What each zone can take of a stripe.
    fn of_zones(&self) -> Vec<usize> {
        let mut sums = vec![0; self.zones.iter().max().map_or(0, |last| last + 1)];
        self.zones.iter().zip(&self.on_node).for_each(|(zone, cap)| sums[*zone] += usize::from(*cap));
        sums.into_iter().map(|sum: usize| sum.min(usize::from(self.in_zone))).collect()
    }

    /// Places of each member: by weight, as far as the caps allow.
    fn targets(&self, code: Code, members: &[CodeMember]) -> Vec<i32> {
        // A member without weight gets what no other can take.
        let weight = |member: usize| f64::from(members[member].weight).max(1e-6);
        let of_zones: Vec<f64> = self.of_zones().into_iter().map(|cap| cap as f64).collect();
        let mut in_zone = vec![Vec::new(); of_zones.len()];
        (0..members.len())
            .filter(|member| self.on_node[*member] > 0)
            .for_each(|member| in_zone[self.zones[member]].push(member));
        let total = of_zones.iter().sum::<f64>().min(f64::from(code.width()));
        let weights: Vec<f64> = in_zone.iter().map(|zone| zone.iter().copied().map(weight).sum()).collect();
        let mut wanted = vec![0.0; members.len()];
        for (zone, total) in in_zone.iter().zip(share_out(&weights, &vec![0.0; weights.len()], &of_zones, total)) {
            let weights: Vec<f64> = zone.iter().copied().map(weight).collect();
            let caps: Vec<f64> = zone.iter().map(|member| f64::from(self.on_node[*member])).collect();
            for (member, share) in zone.iter().zip(share_out(&weights, &vec![0.0; zone.len()], &caps, total)) {
                wanted[*member] = share * ROWS as f64;
            }
        }
        let mut targets: Vec<i32> = wanted.iter().map(|wanted| *wanted as i32).collect();
        // What rounding down left over goes to those that lost most by it.
        let mut order: Vec<usize> = (0..members.len()).collect();
        order.sort_by(|a, b| wanted[*b].fract().total_cmp(&wanted[*a].fract()));
        let left = (total as i32 * ROWS as i32 - targets.iter().sum::<i32>()).max(0);
        order.into_iter().take(left as usize).for_each(|member| targets[member] += 1);
        targets
    }
}

/// What every table of this code for these members survives at least, as (nodes, zones). `None`: they have too few disks.
pub(super) fn survived(code: Code, members: &[CodeMember]) -> Option<(u8, u8)> {
    let caps = Caps::new(code, members, &Vec::from_iter(members.iter().map(|member| member.disks)));
    let (of_zones, on_node) = (caps.of_zones(), caps.on_node.iter().max()?.min(&caps.in_zone));
    let fits = of_zones.iter().sum::<usize>() >= usize::from(code.width());
    fits.then(|| (code.parity() / on_node, code.parity() / of_zones.into_iter().max().unwrap_or(1) as u8))
}

/// The places of a table, row after row. `before`: those of the table that it follows, if any; `earlier`: those of the one before that.
pub(super) fn places(code: Code, members: &[CodeMember], before: &[NodeId], earlier: &[NodeId]) -> Vec<NodeId> {
    let width = usize::from(code.width());
    let indexes = |places: &[NodeId]| -> Vec<Option<usize>> {
        let index = |at: usize| members.binary_search_by_key(places.get(at)?, |member| member.node).ok();
        (0..ROWS * width).map(index).collect()
    };
    let (before, earlier) = (indexes(before), indexes(earlier));
    let caps = Caps::new(code, members, &counted_disks(width, members, &before));
    let salt = members.iter().fold(0, |salt, member| mix(salt ^ u64::from(member.node.0)));
    let (targets, places) = (caps.targets(code, members), vec![None; ROWS * width]);
    let mut table = Assignment { width, caps: &caps, salt, missing: targets.clone(), targets: &targets, places };
    table.keep(&before);
    table.fill(&earlier);
    table.level(|at, _, to| earlier[at] == Some(to));
    table.level(|at, from, _| before[at] != Some(from));
    table.spread();
    table.level(|_, _, _| true);
    for _ in 0..DETOURS_MAX {
        let Some(better) = table.with_detours() else { break };
        table = better;
    }
    table.places.into_iter().map(|place| place.map_or(NOBODY, |member| members[member].node)).collect()
}

/// Where the disks are too few for the code, a node keeps the places that it had. Which fragment its failed disk held differs from stripe to
/// stripe, so taking a number from it would only make the others foreign.
fn counted_disks(width: usize, members: &[CodeMember], before: &[Option<usize>]) -> Vec<u8> {
    let mut disks: Vec<u8> = members.iter().map(|member| member.disks).collect();
    if disks.iter().copied().map(usize::from).sum::<usize>() < width {
        for row in before.chunks(width) {
            for member in row.iter().flatten() {
                disks[*member] = disks[*member].max(row.iter().filter(|other| **other == Some(*member)).count() as u8);
            }
        }
    }
    disks
}

/// A table in the making. Members go by their indexes.
#[derive(Clone)]
struct Assignment<'a> {
    width: usize,
    caps: &'a Caps,
    /// Makes each change of members begin with other rows.
    salt: u64,
    targets: &'a [i32],
    /// Places that each member lacks; negative: it has too many.
    missing: Vec<i32>,
    places: Vec<Option<usize>>,
}

impl Assignment<'_> {
    /// The places of each row, both in a scattered order: no member is to get only data, or only the first slots.
    fn rows(&self) -> impl Iterator<Item = impl Iterator<Item = usize> + use<>> + use<> {
        let (width, salt) = (self.width, self.salt);
        (0..ROWS as u64).map(move |step| {
            let row = step.wrapping_mul(salt >> 32 | 1).wrapping_add(salt) % ROWS as u64;
            let first = (mix(salt ^ row) % width as u64) as usize;
            (0..width).map(move |number| row as usize * width + (first + number) % width)
        })
    }

    fn allows(&self, at: usize, member: usize) -> bool {
        let start = at - at % self.width;
        let others = || (start..start + self.width).filter(|other| *other != at).filter_map(|other| self.places[other]);
        let zones = &self.caps.zones;
        others().filter(|other| *other == member).count() < usize::from(self.caps.on_node[member])
            && others().filter(|other| zones[*other] == zones[member]).count() < usize::from(self.caps.in_zone)
    }

    fn give(&mut self, at: usize, member: usize) {
        if let Some(holder) = self.places[at].replace(member) {
            self.missing[holder] += 1;
        }
        self.missing[member] -= 1;
    }

    /// Of those that may take a place, the one that lacks the largest part of its share.
    fn neediest(&self, at: usize, members: impl Iterator<Item = usize>) -> Option<usize> {
        let mut best = None;
        for member in members {
            let need = (i64::from(self.missing[member]) << 20) / i64::from(self.targets[member].max(1));
            let key = Some((need, mix(self.salt ^ ((at as u64) << 32 | member as u64)), member));
            if key > best && self.allows(at, member) {
                best = key;
            }
        }
        best.map(|(_, _, member)| member)
    }

    fn keep(&mut self, before: &[Option<usize>]) {
        for at in self.rows().flatten() {
            if let Some(member) = before[at].filter(|member| self.allows(at, *member)) {
                self.give(at, member);
            }
        }
    }

    /// A node that returns gets its earlier places first: it has those fragments.
    fn fill(&mut self, earlier: &[Option<usize>]) {
        for at in self.rows().flatten() {
            let returning = earlier[at].filter(|member| self.places[at].is_none() && self.missing[*member] > 0);
            if let Some(member) = returning.filter(|member| self.allows(at, *member)) {
                self.give(at, member);
            }
        }
        for at in self.rows().flatten() {
            if self.places[at].is_none()
                && let Some(member) = self.neediest(at, 0..self.targets.len())
            {
                self.give(at, member);
            }
        }
    }

    /// Moves places from members with a surplus to those that lack some, where `may` says so of (place, from, to).
    fn level(&mut self, may: impl Fn(usize, usize, usize) -> bool) {
        while self.pass(Self::has_surplus, |_, at, from, to| may(at, from, to)) {}
    }

    /// The same where it puts no more of a row together. Else the next member might lower the cap, and need more moves than its share.
    fn spread(&mut self) {
        let in_row = |table: &Self, at: usize, member: usize| {
            table.places[at - at % table.width..][..table.width].iter().filter(|other| **other == Some(member)).count()
        };
        for gap in [2, 1] {
            while self
                .pass(Self::has_surplus, |table, at, from, to| in_row(table, at, from) >= in_row(table, at, to) + gap)
            {
            }
        }
    }

    fn has_surplus(&self, member: usize) -> bool {
        self.missing[member] < 0
    }

    /// Moves at most one place of each row from a member that `gives` to one that lacks some. Returns whether any was moved.
    fn pass(&mut self, gives: impl Fn(&Self, usize) -> bool, may: impl Fn(&Self, usize, usize, usize) -> bool) -> bool {
        let short: Vec<usize> = (0..self.targets.len()).filter(|member| self.missing[*member] > 0).collect();
        let mut has_moved = false;
        for mut row in self.rows() {
            let moved = row.find_map(|at| {
                let from = self.places[at].filter(|from| gives(self, *from))?;
                let takers = short.iter().copied().filter(|to| self.missing[*to] > 0 && may(self, at, from, *to));
                Some((at, self.neediest(at, takers)?))
            });
            if let Some((at, to)) = moved {
                self.give(at, to);
                has_moved = true;
            }
        }
        has_moved
    }

    /// Where caps keep a member from the places of those with a surplus, it takes those of a third, which then gets the surplus. `None`: that is
    /// not needed, or does not help.
    fn with_detours(&self) -> Option<Self> {
        let is_off: Vec<bool> = self
            .missing
            .iter()
            .zip(self.targets)
            .map(|(missing, target)| missing.abs() * TOLERANCE > *target)
            .collect();
        let has_surplus_off = (0..is_off.len()).any(|member| is_off[member] && self.missing[member] < 0);
        let lacking = |table: &Self| table.missing.iter().filter(|missing| **missing > 0).sum::<i32>();
        if !is_off.contains(&true) {
            return None;
        }
        let mut other = self.clone();
        other.pass(|_, from| self.missing[from] == 0, |_, _, _, to| is_off[to] || has_surplus_off);
        other.level(|_, _, _| true);
        (lacking(&other) < lacking(self)).then_some(other)
    }
}
