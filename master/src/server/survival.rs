//! What the cluster survives now, from the replicas and the voters that are confirmed.
//!
//! A node that has not confirmed its replicas counts as if it had failed already, and so does a voter that is not current. The nodes that
//! hold a chunk are in as many zones as they can be, and each has it on one disk. Fragments are where their code's table says, each on a disk of its own.

use super::MasterServer;
use super::group_alarms::LAG_MAX;
use cairn_common::ids::NodeId;
use cairn_common::limits::AWAY_AFTER_MS;
use cairn_common::seam::seeded_bug;
use cairn_common::wire::master::{MasterError, Survival};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::PoisonError;
use std::time::Duration;

/// What is known of a node of the ring.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Replicas {
    Confirmed,
    /// It runs, and may well have them.
    Unconfirmed,
    Down,
}

/// Nodes go by their zones.
struct Facts<'a> {
    /// The replica count of the chunks that have the lowest.
    copies: u8,
    has_lost_chunks: bool,
    ring: Vec<(&'a str, Replicas)>,
    voters: usize,
    current_voters: Vec<&'a str>,
}

/// `None`: nothing can be promised until more nodes have confirmed their replicas.
fn survival(facts: &Facts<'_>) -> Option<Survival> {
    let copies = usize::from(facts.copies).min(facts.ring.len());
    if facts.has_lost_chunks || copies < 2 {
        return Some(Survival { disks: u8::from(seeded_bug("overstate-survival")), ..Survival::default() });
    }
    let doubtful: Vec<&str> =
        facts.ring.iter().filter(|(_, replicas)| *replicas != Replicas::Confirmed).map(|(zone, _)| *zone).collect();
    let spread = copies.min(BTreeSet::from_iter(facts.ring.iter().map(|(zone, _)| zone)).len());
    let zones = spread.saturating_sub(1 + BTreeSet::from_iter(&doubtful).len());
    let disks = copies.saturating_sub(1 + doubtful.len()).max(zones);
    if disks == 0 && facts.ring.iter().any(|(_, replicas)| *replicas == Replicas::Unconfirmed) {
        return None;
    }
    Some(with_masters(facts, Survival { nodes: count(disks), disks: count(disks), zones: count(zones) }))
}

/// The same for stripes, of which the confirmed nodes' fragments survive `confirmed`.
fn survival_of_stripes(facts: &Facts<'_>, confirmed: Option<Survival>) -> Option<Survival> {
    let confirmed = confirmed.unwrap_or_default();
    if facts.has_lost_chunks {
        return Some(Survival::default());
    }
    let is_known = confirmed.disks > 0 || facts.ring.iter().all(|(_, replicas)| *replicas != Replicas::Unconfirmed);
    is_known.then(|| with_masters(facts, confirmed))
}

/// What is left of what chunks survive, since files need a majority of the masters too.
fn with_masters(facts: &Facts<'_>, chunks: Survival) -> Survival {
    let spare_voters = facts.current_voters.len().saturating_sub(facts.voters / 2 + 1);
    chunks.least(Survival {
        nodes: count(spare_voters),
        disks: u8::MAX,
        zones: count(spare_zones(&facts.current_voters, spare_voters)),
    })
}

fn count(count: usize) -> u8 {
    u8::try_from(count).unwrap_or(u8::MAX)
}

/// How many zones, the largest first, have no more than `spare` of the voters.
fn spare_zones(voters: &[&str], spare: usize) -> usize {
    let mut by_zone: BTreeMap<&str, usize> = BTreeMap::new();
    voters.iter().for_each(|zone| *by_zone.entry(zone).or_default() += 1);
    let mut sizes: Vec<usize> = by_zone.into_values().collect();
    sizes.sort_unstable_by(|one, other| other.cmp(one));
    (1..=sizes.len()).take_while(|zones| sizes[..*zones].iter().sum::<usize>() <= spare).count()
}

impl MasterServer {
    /// The other voters that have not answered this leader lately, or that lack much of its log.
    pub(crate) fn voters_behind(&self) -> Vec<NodeId> {
        let group = self.group_members();
        let is_current = |node: &NodeId| {
            let matched = group.progress.iter().find(|member| member.node == *node).map_or(0, |member| member.matched);
            let silence = self.unanswered_by(*node);
            silence.is_some_and(|silence| silence <= Duration::from_millis(AWAY_AFTER_MS))
                && matched > 0
                && group.last.saturating_sub(matched) <= LAG_MAX
        };
        self.other_voters().into_iter().filter(|node| !is_current(node)).collect()
    }

    /// What the cluster survives, as this leader sees it; `None`: that is not known yet.
    pub(crate) async fn survival(&self) -> Result<Option<Survival>, MasterError> {
        let (members, unconfirmed, down) = (self.members()?, self.unconfirmed_nodes()?, self.orders()?.down);
        if let Some(has_lasted) = self.journal_failure() {
            // The disk with the data directory is one that could fail.
            return Ok(has_lasted.then(Survival::default));
        }
        let membership = &members.membership;
        let in_ring = membership.ring().map_or(&[][..], |ring| &ring.members);
        let written = members.coding.as_ref().and_then(|coding| coding.code);
        let (mut copies, mut codes) = (None, BTreeSet::new());
        // Until a node has compared, the store would have to read all references for it, and the answer does not depend on it.
        if (membership.replicas > 1 || members.coding.is_some()) && unconfirmed.len() < in_ring.len() {
            // A backup in an earlier form is replaced, not converted.
            (copies, codes) = self.stored_chunks().await?.weakest(membership.replicas, members.coding.is_none());
        }
        codes.extend(written);
        let copies = copies.into_iter().chain(written.is_none().then_some(membership.replicas)).min();
        let replicas = |node: &NodeId| match (down.contains(node), unconfirmed.contains(node)) {
            (true, _) => Replicas::Down,
            (false, true) => Replicas::Unconfirmed,
            (false, false) => Replicas::Confirmed,
        };
        let behind = self.voters_behind();
        // One whose disk is full takes no entry, not even that of a new leader.
        let others = self.other_voters().into_iter().filter(|node| !behind.contains(node) && self.has_room(*node));
        let current = others.chain([self.node]).filter_map(|node| membership.nodes.get(&node));
        let heartbeats = self.heartbeats.lock().unwrap_or_else(PoisonError::into_inner);
        let has_lost_chunks = heartbeats.values().any(|(_, heartbeat)| !heartbeat.upkeep.lost.is_empty());
        drop(heartbeats);
        let facts = Facts {
            copies: copies.unwrap_or(0),
            has_lost_chunks,
            ring: in_ring.iter().map(|member| (member.zone.as_str(), replicas(&member.node))).collect(),
            voters: self.voters(),
            current_voters: current.map(|node| node.zone.as_str()).collect(),
        };
        // Where disks are lacking, the next stripes lack fragments, even if all that exist are whole.
        let (coding, lacks_disks) = (members.coding.clone().unwrap_or_default(), self.disks_to_spare().is_some());
        let holds = |node| replicas(&node) == Replicas::Confirmed;
        let of_code =
            |code| survival_of_stripes(&facts, coding.table(code).and_then(|it| it.survival(&coding.members, holds)));
        let all = codes.into_iter().map(of_code).chain(copies.map(|_| survival(&facts)));
        Ok(all.reduce(|least, other| Some(least?.least(other?))).flatten().filter(|_| !lacks_disks || has_lost_chunks))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Nodes, disks and zones. A letter is a node in that zone; `?` after it: unconfirmed, `!`: down.
    fn survives(copies: u8, ring: &str, voters: usize, current: &str) -> Option<(u8, u8, u8)> {
        let replicas = |node: &str| match &node[1..] {
            "?" => Replicas::Unconfirmed,
            "!" => Replicas::Down,
            _ => Replicas::Confirmed,
        };
        let ring = ring.split(' ').map(|node| (&node[..1], replicas(node))).collect();
        let facts =
            Facts { copies, has_lost_chunks: false, ring, voters, current_voters: current.split(' ').collect() };
        let survived = survival(&facts).map(|Survival { nodes, disks, zones }| (nodes, disks, zones));
        assert_eq!(survival(&Facts { has_lost_chunks: true, ..facts }), Some(Survival::default()));
        survived
    }

    #[test]
    fn the_fewest_replicas_and_the_majority_of_voters_set_the_limit() {
        assert_eq!(survives(1, "a?", 1, "a"), Some((0, 0, 0)));
        assert_eq!(survives(3, "a", 1, "a"), Some((0, 0, 0)));
        assert_eq!(survives(1, "a b c", 3, "a b c"), Some((0, 0, 0)));
        assert_eq!(survives(3, "a b c", 1, "a"), Some((0, 2, 0)));
        assert_eq!(survives(3, "a b c", 3, "a b c"), Some((1, 2, 1)));
        assert_eq!(survives(3, "a b c d e", 5, "a b c d e"), Some((2, 2, 2)));
    }

    #[test]
    fn what_is_not_confirmed_counts_as_failed() {
        assert_eq!(survives(3, "a b c", 3, "a b"), Some((0, 2, 0)));
        assert_eq!(survives(3, "a b c?", 3, "a b c"), Some((1, 1, 1)));
        assert_eq!(survives(3, "a b! c!", 3, "a b c"), Some((0, 0, 0)));
        assert_eq!(survives(3, "a b? c!", 3, "a b c"), None);
    }

    #[test]
    fn a_zone_is_survived_only_if_replicas_and_voters_are_elsewhere() {
        assert_eq!(survives(3, "a a a", 3, "a b c"), Some((1, 2, 0)));
        assert_eq!(survives(3, "a b c", 3, "a a b"), Some((1, 2, 0)));
        assert_eq!(survives(3, "a a b b", 3, "a b c"), Some((1, 2, 1)));
        assert_eq!(survives(3, "a! a! b b c c", 3, "x y z"), Some((1, 1, 1)));
    }
}
