//! What the nodes last reported about themselves. Only the leader hears them, and only in memory.

use cairn_common::ids::{BootCount, NodeId, VolumeId};
use cairn_common::membership::{Membership, Node};
use cairn_common::wire::master::{MasterDisk, NodeReport};
use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

/// Nodes report so often that one without a report for this long has stopped.
const HEARD: Duration = Duration::from_secs(60);
/// Characters of a version.
const VERSION_MAX: usize = 64;
/// Unidentified disks that are kept of a node, as many outages, and characters of each text about one.
const FAULTS_MAX: usize = 16;
const FAULT_TEXT_MAX: usize = 1024;

/// By how much a clock is ahead of the time.
pub(super) fn ahead_ms(clock_ms: u64, now_ms: u64) -> i64 {
    clock_ms.checked_signed_diff(now_ms).unwrap_or(i64::MAX)
}

/// A node's last report.
#[derive(Clone, Debug)]
pub(crate) struct HeardReport {
    pub(crate) report: NodeReport,
    /// For how long the node has had this feature level, in milliseconds: restarts that this leader saw do not count.
    pub(crate) at_level_ms: u64,
    /// By how much its clock was ahead of the cluster's time, in milliseconds; 0 if it does not say.
    pub(crate) ahead_ms: i64,
    /// The run that sent it. The next one may be of another release.
    boot: BootCount,
    /// When, on the monotonic clock.
    pub(crate) when: Duration,
}

/// One report for each node.
#[derive(Debug, Default)]
pub(crate) struct NodeReports(Mutex<BTreeMap<NodeId, HeardReport>>);

impl NodeReports {
    /// `now`: on the monotonic clock. `now_ms`: the cluster's time.
    pub(crate) fn note(&self, node: &Node, mut report: NodeReport, now: Duration, now_ms: u64) {
        report.version = report.version.chars().take(VERSION_MAX).collect();
        report.unidentified_disks.truncate(FAULTS_MAX);
        report.quarantined.truncate(node.volumes.len());
        if report.outages.len() > FAULTS_MAX {
            let more = report.outages.drain(FAULTS_MAX - 1..).count();
            report.outages.push(format!("{more} more services cannot be used. The node's log names them"));
        }
        let of_disks = report.unidentified_disks.iter_mut().flat_map(|disk| [&mut disk.path, &mut disk.reason]);
        for text in of_disks.chain(&mut report.outages) {
            *text = text.chars().take(FAULT_TEXT_MAX).collect();
        }
        let ahead_ms = report.clock_ms.map_or(0, |clock_ms| ahead_ms(clock_ms, now_ms));
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let before = all.get(&node.id).filter(|before| before.report.level == report.level);
        let at_level_ms = before.map_or(report.up_ms, |before| {
            let since_ms = u64::try_from(now.saturating_sub(before.when).as_millis()).unwrap_or(u64::MAX);
            before.at_level_ms.saturating_add(since_ms)
        });
        all.insert(node.id, HeardReport { report, at_level_ms, ahead_ms, boot: node.boot, when: now });
    }

    /// Quarantined replicas on draining disks, as last reported.
    pub(crate) fn quarantined(&self) -> BTreeMap<VolumeId, u64> {
        let all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        all.values().flat_map(|heard| &heard.report.quarantined).copied().collect()
    }

    /// The disks of the masters as they last reported them, however long ago: one that is down will need its space again.
    pub(crate) fn master_disks(&self, membership: &Membership) -> Vec<MasterDisk> {
        let masters = membership.nodes.values().filter(|node| node.is_master());
        let all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        masters.filter_map(|node| all.get(&node.id)?.report.master_disk).collect()
    }

    /// The reports that are recent, and of their node's current run.
    pub(crate) fn current(&self, membership: &Membership, now: Duration) -> BTreeMap<NodeId, HeardReport> {
        let is_current = |(node, heard): &(&NodeId, &HeardReport)| {
            let boot = membership.nodes.get(node).map(|node| node.boot);
            boot == Some(heard.boot) && now.saturating_sub(heard.when) < HEARD
        };
        let all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        all.iter().filter(is_current).map(|(node, heard)| (*node, heard.clone())).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::tests::World;

    #[test]
    fn outages_that_are_not_kept_are_counted() {
        let (membership, reports) = (World::new().members().membership.clone(), NodeReports::default());
        let mut report = NodeReport::new("0.3.0", 4, 0);
        report.outages = vec!["down".to_owned(); FAULTS_MAX + 4];
        reports.note(&membership.nodes[&NodeId(1)], report, Duration::ZERO, 0);
        let kept = &reports.current(&membership, Duration::ZERO)[&NodeId(1)].report.outages;
        assert_eq!(kept.len(), FAULTS_MAX);
        assert!(kept[FAULTS_MAX - 1].starts_with("5 more "), "{kept:?}");
    }

    #[test]
    fn a_report_counts_for_a_minute_of_its_run_and_a_restart_keeps_the_time_at_a_level() {
        let (mut membership, id) = (World::new().members().membership.clone(), NodeId(1));
        let (reports, at) = (NodeReports::default(), Duration::from_secs);
        let seen = |membership: &Membership, now| reports.current(membership, now).get(&id).map(|it| it.at_level_ms);
        reports.note(&membership.nodes[&id], NodeReport::new("0.3.0", 4, 7_000), at(100), 0);
        assert_eq!((seen(&membership, at(159)), seen(&membership, at(160))), (Some(7_000), None));
        membership.nodes.get_mut(&id).unwrap().boot.0 += 1;
        assert_eq!(seen(&membership, at(101)), None, "the new run may be of 0.1.0, which reports nothing");
        reports.note(&membership.nodes[&id], NodeReport::new("0.3.1", 4, 0), at(110), 0);
        assert_eq!(seen(&membership, at(110)), Some(17_000));
        reports.note(&membership.nodes[&id], NodeReport::new("0.4.0", 5, 1_000), at(120), 0);
        assert_eq!(seen(&membership, at(120)), Some(1_000));
    }
}
