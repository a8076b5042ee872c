//! How many slots each member should have, and how a slot's owners spread over the zones.

use super::draw::Candidates;
use super::{Member, SLOTS};

/// The goals at one replica count.
pub(super) struct Goals {
    /// Slots of each member: whole numbers next to its share that add up to all replicas.
    pub(super) slots: Vec<i32>,
    /// What the owners of each slot keep to.
    pub(super) spread: Spread,
}

impl Goals {
    pub(super) fn new(field: &Candidates<'_>, copies: usize) -> Goals {
        let shares = targets(field.members, field.zones, copies);
        let wanted: Vec<f64> = shares.iter().map(|share| share * SLOTS as f64).collect();
        let mut slots: Vec<i32> = wanted.iter().map(|wanted| *wanted as i32).collect();
        // What rounding down left over goes to those that lost most by it.
        let lost = |index: usize| wanted[index] - f64::from(slots[index]);
        let mut order: Vec<usize> = (0..slots.len()).filter(|index| field.members[*index].weight > 0).collect();
        order.sort_by(|a, b| lost(*b).total_cmp(&lost(*a)).then(a.cmp(b)));
        let left = (copies * SLOTS) as i32 - slots.iter().sum::<i32>();
        order.into_iter().take(left.max(0) as usize).for_each(|index| slots[index] += 1);
        Goals { slots, spread: Spread::new(field, copies) }
    }
}

/// How many owners of one slot each zone has at least and at most: what follows from giving each place to a zone with the fewest.
pub(super) struct Spread {
    least: Vec<u8>,
    most: Vec<u8>,
    /// The sum of `least`.
    certain: usize,
}

impl Spread {
    fn new(field: &Candidates<'_>, copies: usize) -> Spread {
        let zone_count = field.zones.iter().max().map_or(0, |zone| usize::from(*zone) + 1);
        let mut size = vec![0usize; zone_count];
        for (_, zone) in field.members.iter().zip(field.zones).filter(|(member, _)| member.weight > 0) {
            size[usize::from(*zone)] += 1;
        }
        let mut least = vec![0u8; zone_count];
        let mut left = copies;
        loop {
            let open: Vec<usize> = (0..zone_count).filter(|zone| usize::from(least[*zone]) < size[*zone]).collect();
            if open.is_empty() || left < open.len() {
                let mut most = least.clone();
                open.into_iter().filter(|_| left > 0).for_each(|zone| most[zone] += 1);
                return Spread { least, most, certain: copies - left };
            }
            left -= open.len();
            open.into_iter().for_each(|zone| least[zone] += 1);
        }
    }

    /// Whether some owners can be among `copies` of a slot.
    pub(super) fn allows(&self, zones: &[u16], owners: impl Iterator<Item = u16> + Clone, copies: usize) -> bool {
        let zone = |owner: u16| usize::from(zones[usize::from(owner)]);
        let (mut count, mut needed) = (0, 0);
        for (at, owner) in owners.clone().enumerate() {
            let before = owners.clone().take(at).filter(|other| zone(*other) == zone(owner)).count();
            if before >= usize::from(self.most[zone(owner)]) {
                return false;
            }
            needed += usize::from(before < usize::from(self.least[zone(owner)]));
            count += 1;
        }
        self.certain - needed + count <= copies
    }
}

/// How many of a slot's first `copies` places each member should have on average: in proportion to its weight, but never
/// more than one, and spread over the zones as evenly as the rule of fewest places spreads them.
pub(super) fn targets(members: &[Member], zones: &[u16], copies: usize) -> Vec<f64> {
    let zone_count = zones.iter().max().map_or(0, |zone| usize::from(*zone) + 1);
    let mut zone_weight = vec![0.0; zone_count];
    let mut zone_size = vec![0usize; zone_count];
    for (member, zone) in members.iter().zip(zones).filter(|(member, _)| member.weight > 0) {
        zone_weight[usize::from(*zone)] += f64::from(member.weight);
        zone_size[usize::from(*zone)] += 1;
    }
    // Full rounds over the zones are certain; the places of the last, partial round are shared by weight.
    let mut certain = vec![0usize; zone_count];
    let mut left = copies.min(zone_size.iter().sum());
    loop {
        let open: Vec<usize> = (0..zone_count).filter(|zone| certain[*zone] < zone_size[*zone]).collect();
        if open.is_empty() || left < open.len() {
            let lower: Vec<f64> = certain.iter().map(|places| *places as f64).collect();
            let upper: Vec<f64> =
                (0..zone_count).map(|zone| lower[zone] + if open.contains(&zone) { 1.0 } else { 0.0 }).collect();
            let total = lower.iter().sum::<f64>() + left as f64;
            let by_zone = share_out(&zone_weight, &lower, &upper, total);
            return within_zones(members, zones, &by_zone);
        }
        left -= open.len();
        for zone in open {
            certain[zone] += 1;
        }
    }
}

fn within_zones(members: &[Member], zones: &[u16], by_zone: &[f64]) -> Vec<f64> {
    let mut wanted = vec![0.0; members.len()];
    for (zone, total) in by_zone.iter().enumerate() {
        let of_zone: Vec<usize> = (0..members.len()).filter(|index| usize::from(zones[*index]) == zone).collect();
        let weights: Vec<f64> = of_zone.iter().map(|index| f64::from(members[*index].weight)).collect();
        let upper: Vec<f64> = weights.iter().map(|weight| if *weight > 0.0 { 1.0 } else { 0.0 }).collect();
        let shares = share_out(&weights, &vec![0.0; weights.len()], &upper, *total);
        for (index, share) in of_zone.into_iter().zip(shares) {
            wanted[index] = share;
        }
    }
    wanted
}

/// Shares `total` out in proportion to `weights` within bounds for each ("water-filling"): finds the level whose clamped
/// shares add up to `total`, by bisection.
pub(crate) fn share_out(weights: &[f64], lower: &[f64], upper: &[f64], total: f64) -> Vec<f64> {
    let at = |level: f64| -> Vec<f64> {
        let bounds = lower.iter().zip(upper);
        weights.iter().zip(bounds).map(|(weight, (lower, upper))| (weight * level).clamp(*lower, *upper)).collect()
    };
    let (mut low, mut high) = (0.0, 1.0);
    while at(high).iter().sum::<f64>() < total && high < 1e12 {
        high *= 2.0;
    }
    for _ in 0..100 {
        let middle = (low + high) / 2.0;
        if at(middle).iter().sum::<f64>() < total { low = middle } else { high = middle }
    }
    at(high)
}
