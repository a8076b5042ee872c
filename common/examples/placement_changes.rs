//! Random changes of random sets of members: how much moves over the minimum, and how far shares are from the weights. Prints
//! the second table of docs/decisions/0003-placement.md. `cargo run --release -p cairn-common --example placement_changes -- 150`

use cairn_common::ids::{Epoch, NodeId};
use cairn_common::ring::{Member, Movement, Ring, RingSpec, SLOTS, movement};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Changes that must move less than this part of all replicas are left out: of them chance is a large part.
const LEAST: f64 = 0.005;

/// A sequence of draws from a seed (SplitMix64).
struct Draws(u64);

impl Draws {
    fn below(&mut self, bound: u64) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let value = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let value = (value ^ (value >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        (value ^ (value >> 31)) % bound
    }
}

fn member(node: u64, zones: u64, weight: u64) -> Member {
    Member { node: NodeId(node as u32 + 1), zone: format!("z{}", node % zones), weight: weight as u32 }
}

/// How many changes follow each other.
const CHAIN: usize = 6;

/// A set of members.
struct Case {
    members: Vec<Member>,
    zones: u64,
    weights: (u64, u64),
    next: u64,
}

impl Case {
    fn new(draws: &mut Draws) -> Case {
        let next = 3 + draws.below(38);
        let zones = [1, 1, 2, 3, 4, 5][draws.below(6) as usize].min(next);
        let weights = [(8, 8), (8, 12), (4, 16), (1, 40)][draws.below(4) as usize];
        let mut case = Case { members: Vec::new(), zones, weights, next };
        for node in 0..next {
            let weight = case.weight(draws);
            case.members.push(member(node, zones, weight));
        }
        case
    }

    fn weight(&self, draws: &mut Draws) -> u64 {
        let (least, most) = self.weights;
        least + draws.below(most - least + 1)
    }

    /// Changes one member: out, in, or its weight by a quarter at least.
    fn change(&mut self, draws: &mut Draws) {
        let which = draws.below(self.members.len() as u64) as usize;
        match draws.below(4) {
            0 if self.members.len() > 3 => _ = self.members.remove(which),
            1 => {
                let weight = self.weight(draws);
                self.members.push(member(self.next, self.zones, weight));
                self.next += 1;
            }
            _ => {
                let old = u64::from(self.members[which].weight);
                let new = [old * 2, old + old.div_ceil(4), old - old.div_ceil(4), old + old.div_ceil(2)];
                self.members[which].weight = new[draws.below(4) as usize].clamp(1, 100) as u32;
            }
        }
    }
}

fn worst_share(ring: &Ring, replicas: usize) -> f64 {
    let wanted = ring.wanted_shares(replicas);
    let slots = (SLOTS * replicas.min(ring.spec().members.len())) as f64;
    // Less than two slots is as near as slots can be.
    let off = |(node, share): (NodeId, f64)| {
        let difference = (share - wanted[&node]).abs();
        if difference * slots <= 2.0 { 0.0 } else { difference / wanted[&node] }
    };
    ring.shares(replicas).into_iter().map(off).fold(0.0, f64::max)
}

#[derive(Default)]
struct Sum {
    cases: u64,
    over: u64,
    ratios: f64,
    worst: f64,
    worst_case: String,
    worst_share: f64,
}

fn weights(members: &[Member]) -> Vec<u32> {
    members.iter().map(|member| member.weight).collect()
}

#[allow(clippy::disallowed_methods)] // it measures
fn main() {
    let number = std::env::args().nth(1).and_then(|number| number.parse().ok()).unwrap_or(300);
    let (mut sums, begun) = (BTreeMap::<(&str, usize), Sum>::new(), std::time::Instant::now());
    for seed in 0..number {
        let mut draws = Draws(seed);
        let mut case = Case::new(&mut draws);
        let mut old = Ring::new(RingSpec::new(Epoch(1), case.members.clone())).expect("made here");
        for step in 1..=CHAIN {
            let old_weights = weights(&case.members);
            case.change(&mut draws);
            let new_weights = weights(&case.members);
            let next = old.spec().followed_by(Epoch(1 + step as u64), case.members.clone());
            let new: Arc<Ring> = Ring::new(next).expect("made here");
            for replicas in 1..=3 {
                let Movement { moved, minimum } = movement(&old, &new, replicas);
                if minimum < LEAST {
                    continue;
                }
                let kind = if case.zones == 1 { "one zone" } else { "several zones" };
                let sum = sums.entry((kind, replicas)).or_default();
                let ratio = moved / minimum;
                sum.cases += 1;
                sum.over += u64::from(ratio > 1.25);
                sum.ratios += ratio;
                sum.worst_share = sum.worst_share.max(worst_share(&new, replicas));
                if ratio > sum.worst {
                    let percent = minimum * 100.0;
                    sum.worst_case = format!(
                        "seed {seed}, step {step}, {} zones: {old_weights:?} -> {new_weights:?}: {percent:.2} %",
                        case.zones
                    );
                    sum.worst = ratio;
                }
            }
            old = new;
        }
    }
    println!(
        "| zones | copies | changes | over the minimum, on average | at most | above 1.25 | worst share |\n|---|---|---|---|---|---|---|"
    );
    for ((kind, replicas), sum) in &sums {
        let Sum { cases, over, ratios, worst, worst_share, .. } = sum;
        let mean = ratios / *cases as f64;
        println!("| {kind} | {replicas} | {cases} | {mean:.3} | {worst:.2} | {over} | {:.1} % |", 100.0 * worst_share);
    }
    sums.iter().for_each(|((kind, replicas), sum)| println!("{kind}, R = {replicas}, worst: {}", sum.worst_case));
    println!("{:.1} ms a change", begun.elapsed().as_secs_f64() * 1_000.0 / (number as f64 * CHAIN as f64));
}
