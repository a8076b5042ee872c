//! Alarms for operators: what is wrong and does not heal automatically, and what to do about it.

use super::{ClusterFacts, NodeReport, SilenceLimits, in_ring, may_hold_chunks};
use cairn_common::ids::Stamp;
use cairn_common::limits::LOST_NAMED_MAX;
use cairn_common::membership::{Membership, Node, NodeState, VolumeState};
use cairn_common::seam::seeded_bug;
use cairn_common::text::shell_word;
use cairn_common::wire::master::VolumeReport;
use std::cell::LazyCell;

/// A disk with less than this share free, in percent, is nearly full.
const NEARLY_FULL_PERCENT: u64 = 5;
/// Disks with an alarm of their own. Those of a cluster fill together, and all alarms travel in one frame.
const DISKS_NAMED_MAX: usize = 100;

/// Alarms for operators, one line each.
pub(super) fn alarms(
    membership: &Membership,
    facts: &ClusterFacts<'_>,
    limits: SilenceLimits,
    alarms: &mut Vec<String>,
) {
    alarms.extend(shared_zones(membership).into_iter().chain(too_few_nodes(membership)));
    let is_absent = |node: &Node| may_hold_chunks(node) && facts.silence(node.id) >= limits.down_after;
    let has_absent_disk = LazyCell::new(|| has_absent_disk(membership, facts));
    let has_absent_node = membership.nodes.values().any(is_absent);
    for node in membership.nodes.values().filter(|node| may_hold_chunks(node)) {
        let name = &node.name;
        if node.state == NodeState::Draining {
            let is_silent = facts.silence(node.id) >= limits.down_after;
            alarms.push(match facts.left_silent.contains(&node.id) {
                true => left_silent(node, is_silent || !facts.heard.contains_key(&node.id)),
                false => draining(membership, facts, limits, node),
            });
        }
        let Some(NodeReport { heartbeat, .. }) = facts.heard.get(&node.id) else { continue };
        let upkeep = &heartbeat.upkeep;
        if let Some(first) = upkeep.lost.first() {
            let count = upkeep.lost.len();
            let count = if count < LOST_NAMED_MAX { count.to_string() } else { format!("{count} or more") };
            let first_disks = match *has_absent_disk {
                true => {
                    "They may be on disks that are out of service: bring those back first, and keep them as they are. "
                }
                false if has_absent_node => {
                    "They may be on a node that is silent: start that first, and keep its disks. "
                }
                false => "",
            };
            alarms.push(format!(
                "damaged: {count} chunks that {name} should have are good on no node, the first is {first}. {first_disks}`cairn admin damaged` \
                 lists their files; uploading those again heals them, and `cairn verify` checks the result"
            ));
        }
        if upkeep.fused > Stamp::ZERO {
            alarms.push(format!(
                "collection on {name} stopped: it would free {} of its chunks ({} bytes) at once, and the masters do not know why nothing refers to them. \
                 An upload whose gateway or client was killed leaves such chunks, but so do files that the masters have lost. If no files are \
                 missing that you still want, run `cairn admin collect run`",
                upkeep.unreferenced.chunks, upkeep.unreferenced.bytes
            ));
        }
    }
    alarms.extend(disks(membership, facts));
}

/// Alarms about disks: failed ones first, then draining and slow ones, then full ones.
fn disks(membership: &Membership, facts: &ClusterFacts<'_>) -> Vec<String> {
    let mut ranked = Vec::new();
    for node in membership.nodes.values().filter(|node| may_hold_chunks(node)) {
        for report in facts.heard.get(&node.id).into_iter().flat_map(|heard| &heard.heartbeat.volumes) {
            let rank = (report.fault.is_none(), !report.draining, !report.slow);
            ranked.extend(disk(node, report, facts).map(|alarm| (rank, alarm)));
        }
    }
    ranked.sort_by_key(|(rank, _)| *rank);
    let more = ranked.len().saturating_sub(DISKS_NAMED_MAX);
    let rest = (more > 0).then(|| format!("{more} more disks need attention: `cairn admin status -v` lists all disks"));
    ranked.into_iter().take(DISKS_NAMED_MAX).map(|(_, alarm)| alarm).chain(rest).collect()
}

/// Whether a disk is out of service that may come back with its chunks.
fn has_absent_disk(membership: &Membership, facts: &ClusterFacts<'_>) -> bool {
    facts.heard.iter().any(|(node, heard)| {
        let may_return = |report: &VolumeReport| {
            let known = membership.nodes.get(node).and_then(|node| node.volumes.get(&report.volume));
            report.fault.is_some() && known.is_some_and(|known| known.may_hold_data())
        };
        heard.heartbeat.volumes.iter().any(may_return)
    })
}

/// The alarm about a disk, if any.
fn disk(node: &Node, report: &VolumeReport, facts: &ClusterFacts<'_>) -> Option<String> {
    let quarantined = facts.quarantined.get(&report.volume).copied().unwrap_or(0);
    let (label, name) = (&report.label, &node.name);
    let state = node.volumes.get(&report.volume)?.state;
    match &report.fault {
        Some(_) if seeded_bug("hide-failed-disks") => None,
        Some(fault) if state.is_in_service() => Some(format!("disk {label} of {name} is out of service: {fault}")),
        Some(fault) => Some(format!(
            "disk {label} of {name} is out of service for good: {fault}. Replace it, or take it off the node's list of disks. Once \
             another is mounted in its directory, `cairn admin disk add {} DIRECTORY` puts that into service",
            shell_word(name)
        )),
        None if !state.is_in_service() => None,
        // Until its node knows, it may get more.
        None if state == VolumeState::Draining && !report.draining => {
            Some(format!("disk {label} of {name} begins draining"))
        }
        None if state == VolumeState::Draining && (1..=quarantined).contains(&report.chunks) => Some(format!(
            "disk {label} of {name} is draining: {} chunks to go, all in quarantine. Each goes when it is restored elsewhere or collected, \
             which may take some minutes. If they stay, heal the files of `cairn admin damaged`, and see whether nodes are silent, disks \
             are full, or moves or collection are paused. Those of removed files wait for the backups that `cairn admin collect status` \
             lists. You may take the disk off the node's list now, but keep it: they may become readable again",
            report.chunks
        )),
        None if state == VolumeState::Draining => Some(format!(
            "disk {label} of {name} is draining: {} chunks to go. If that does not fall, the node's other disks are full, or have the other fragments of \
                 their stripes: add a disk, or keep this one with `cairn admin disk drain {} {} --undo`",
            report.chunks,
            shell_word(name),
            shell_word(label)
        )),
        None if report.slow => Some(format!(
            "disk {label} of {name} takes seconds for every write: new chunks go to other disks. If that lasts for minutes, take it out \
             with `cairn admin disk drain {} {}`",
            shell_word(name),
            shell_word(label)
        )),
        None if report.free_bytes < report.capacity_bytes / 100 * NEARLY_FULL_PERCENT => Some(format!(
            "disk {label} of {name} is nearly full: it can take {} MiB more. What does not fit there is written to other disks and nodes, \
             or refused if too few have space. Add a disk, or remove files",
            report.free_bytes >> 20
        )),
        None => None,
    }
}

/// A node that was not drained.
fn left_silent(node: &Node, is_silent: bool) -> String {
    let (name, word) = (&node.name, shell_word(&node.name));
    let take_back = format!("take it back in with `cairn admin node drain {word} --undo`");
    match is_silent {
        true => format!(
            "node {name} is silent and has left the ring: the others re-replicate its chunks. Start it and {take_back}; or, \
             if it will never return, replace it with `cairn admin node replace {word}`, or forget it with `cairn admin node rm {word} --force`. \
             That loses the files that no other node has: see `cairn admin damaged --unavailable` first"
        ),
        false => format!(
            "node {name} was silent, has left the ring, and is back: it serves what it has and gets nothing new. To use it again, \
             {take_back}; to take it out, run `cairn admin node drain {word}`"
        ),
    }
}

fn draining(membership: &Membership, facts: &ClusterFacts<'_>, limits: SilenceLimits, node: &Node) -> String {
    let (name, word) = (&node.name, shell_word(&node.name));
    let is_silent = facts.silence(node.id) >= limits.down_after;
    if facts.replaced.contains(&node.id) {
        return format!(
            "node {name} was replaced: it is forgotten when the others have all that it held. Keep its disks until then"
        );
    }
    if is_silent && membership.rings.len() == 1 && facts.ring_has_all(membership, limits) {
        return format!(
            "node {name} is silent, and the others have all that it held: forget it with `cairn admin node rm {word} --force`"
        );
    }
    let Some(heard) = facts.heard.get(&node.id) else {
        return format!(
            "node {name} is out of the ring and silent; take it back with `cairn admin node drain {word} --undo`"
        );
    };
    let upkeep = &heard.heartbeat.upkeep;
    if upkeep.emptied >= membership.epoch() && membership.rings.len() == 1 {
        if facts.has_lost_chunks(membership) {
            return format!(
                "node {name} has handed over all that it can read, but its disks may have chunks that are good on no node. Let it run until \
                 the files of `cairn admin damaged` are healed; to give up what it has, type `cairn admin node rm {word} --force`"
            );
        }
        return format!("node {name} is drained: it can be unplugged, and forgotten with `cairn admin node rm {word}`");
    }
    let waits_for = waits_for(membership, facts, limits, node);
    // A heartbeat from before the drain lacks the last writes: its number would rise.
    let has_begun = upkeep.complete >= membership.epoch() || upkeep.foreign.chunks > 0 || upkeep.dropped.chunks > 0;
    if !has_begun {
        return format!("node {name} begins draining, and has yet to count its chunks; {waits_for}");
    }
    // What its disks hold now, and nothing that a round counted, which begins anew with each.
    let left: u64 = heard.heartbeat.volumes.iter().map(|volume| volume.chunks).sum();
    format!("node {name} is draining: {left} chunks to go; {waits_for}")
}

/// What keeps a node from getting rid of its chunks.
fn waits_for(membership: &Membership, facts: &ClusterFacts<'_>, limits: SilenceLimits, node: &Node) -> String {
    let others = || membership.nodes.values().filter(|other| in_ring(other));
    if facts.silence(node.id) >= limits.down_after {
        return "it is silent: start it, and they can be fetched from it".to_owned();
    }
    if let Some(silent) = others().find(|other| facts.silence(other.id) >= limits.down_after) {
        return format!("{} is silent, and has to confirm its own first: start it, or replace it", silent.name);
    }
    let missing = others().filter_map(|other| facts.heard.get(&other.id));
    match missing.map(|heard| heard.heartbeat.upkeep.missing.chunks).sum() {
        0 => "uploads that were under way may still count on them, for some minutes at most".to_owned(),
        missing => format!("the others still fetch {missing}"),
    }
}

/// Warns that replicas share zones, though there are enough nodes: placement puts each into another zone wherever there is one. A
/// cluster in a single zone was not made to survive losing one, and gets no permanent alarm.
fn shared_zones(membership: &Membership) -> Option<String> {
    let (ring, copies) = (membership.ring()?, usize::from(membership.replicas));
    let zones = ring.zone_count();
    (zones > 1 && zones < copies.min(ring.members.len())).then(|| {
        format!(
            "some of the {copies} replicas share a zone, for the nodes are in {zones}: add a node in another one, or say where nodes \
             really are with `cairn admin node set NAME --zone ZONE`"
        )
    })
}

/// Warns that no chunk can have all its replicas.
fn too_few_nodes(membership: &Membership) -> Option<String> {
    let (nodes, copies) = (membership.ring()?.members.len(), usize::from(membership.replicas));
    (nodes < copies).then(|| {
        format!("{copies} replicas are required, and the ring has only {nodes} of the nodes for them: add a node")
    })
}
