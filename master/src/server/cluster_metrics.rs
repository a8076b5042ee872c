//! What the leader knows of the cluster, as metrics. Pure: state in, text out.

use crate::query::BucketSizes;
use cairn_common::ids::NodeId;
use cairn_common::membership::{Membership, Node, NodeState, VolumeState};
use cairn_common::telemetry::Exposition;
use cairn_common::wire::master::{Heartbeat, MasterRole, MastersStatus, Survival, Usage};
use std::collections::BTreeMap;

/// Buckets that are shown by name, so that many buckets cannot overload the metrics store.
pub(super) const BUCKETS_NAMED: usize = 50;
/// Stands for all others. No bucket has such a name.
const OTHER_BUCKETS: &str = "(others)";

/// What the leader knows.
pub(super) struct ClusterFacts<'a> {
    pub(super) membership: &'a Membership,
    /// The chunkservers' last heartbeats.
    pub(super) heartbeats: &'a BTreeMap<NodeId, Heartbeat>,
    /// Unresponsive chunkservers.
    pub(super) silent: &'a [NodeId],
    /// Chunkservers that have said that they identified every disk in their settings.
    pub(super) with_all_disks: &'a [NodeId],
    pub(super) masters: &'a MastersStatus,
    pub(super) alarms: usize,
    /// Up to when the automatic backups have every change, and whether all is well with them; `None`: they are switched off.
    pub(super) backup: Option<(Option<u64>, bool)>,
    pub(super) lost_chunks: usize,
    /// `None`: it is not known.
    pub(super) survival: Option<Survival>,
    pub(super) misplaced_chunks: u64,
    pub(super) bucket_count: u64,
    pub(super) buckets: &'a BucketSizes,
}

/// The metrics in the text format of Prometheus.
pub(super) fn render(facts: &ClusterFacts<'_>) -> String {
    let mut metrics = Exposition::default();
    metrics.set("cairn_cluster_alarms", &[], facts.alarms as f64);
    metrics.set("cairn_cluster_lost_chunks", &[], facts.lost_chunks as f64);
    metrics.set("cairn_cluster_misplaced_chunks", &[], facts.misplaced_chunks as f64);
    metrics.set("cairn_cluster_buckets", &[], facts.bucket_count as f64);
    if let Some((complete_ms, is_ok)) = facts.backup {
        metrics.set("cairn_cluster_backup_ok", &[], f64::from(u8::from(is_ok)));
        metrics.set("cairn_cluster_backup_timestamp_seconds", &[], (complete_ms.unwrap_or(0) / 1000) as f64);
    }
    if let Some(Survival { nodes, disks, zones }) = facts.survival {
        metrics.set("cairn_cluster_survives_nodes", &[], f64::from(nodes));
        metrics.set("cairn_cluster_survives_disks", &[], f64::from(disks));
        metrics.set("cairn_cluster_survives_zones", &[], f64::from(zones));
    }
    masters(&mut metrics, facts.masters);
    let holds_chunks =
        |node: &&Node| node.roles.chunkserver && matches!(node.state, NodeState::Live | NodeState::Draining);
    for node in facts.membership.nodes.values().filter(holds_chunks) {
        match facts.heartbeats.get(&node.id) {
            _ if facts.silent.contains(&node.id) => chunkserver(&mut metrics, node, None, false),
            Some(heard) => chunkserver(&mut metrics, node, Some(heard), facts.with_all_disks.contains(&node.id)),
            // This master has only just become leader: nothing is known of the node yet.
            None => {}
        }
    }
    let buckets = facts.buckets.largest.iter().map(|(name, usage)| (name.as_str(), usage));
    for (name, usage) in buckets.chain(facts.buckets.others.iter().map(|others| (OTHER_BUCKETS, others))) {
        bucket(&mut metrics, name, usage);
    }
    metrics.render()
}

fn masters(metrics: &mut Exposition, masters: &MastersStatus) {
    let (mut voters, mut up) = (0_u32, 0_u32);
    for member in &masters.members {
        let leads = member.role == MasterRole::Leader;
        if leads {
            metrics.set("cairn_cluster_leader", &[("node", &member.name)], 1.0);
        }
        if leads || member.role == MasterRole::Voter {
            voters += 1;
            up += u32::from(leads || member.active);
        }
    }
    let members = masters.members.iter().filter(|member| member.role != MasterRole::Waiting);
    let lag = members.map(|member| masters.last.saturating_sub(member.matched)).max().unwrap_or(0);
    metrics.set("cairn_cluster_voters", &[], f64::from(voters));
    metrics.set("cairn_cluster_voters_up", &[], f64::from(up));
    metrics.set("cairn_cluster_lag_entries", &[], lag as f64);
}

/// `heard`: its last heartbeat, if it still sends any. That of an unresponsive node would be mistaken for current.
fn chunkserver(metrics: &mut Exposition, node: &Node, heard: Option<&Heartbeat>, has_all_disks: bool) {
    let of_node = [("node", node.name.as_str())];
    let flag = |is_so: bool| f64::from(u8::from(is_so));
    metrics.set("cairn_node_up", &of_node, flag(heard.is_some()));
    metrics.set("cairn_node_draining", &of_node, flag(node.state == NodeState::Draining));
    if let Some(Heartbeat { upkeep, .. }) = heard {
        metrics.set("cairn_node_missing_chunks", &of_node, upkeep.missing.chunks as f64);
        metrics.set("cairn_node_missing_bytes", &of_node, upkeep.missing.bytes as f64);
        metrics.set("cairn_node_foreign_chunks", &of_node, upkeep.foreign.chunks as f64);
        metrics.set("cairn_node_foreign_bytes", &of_node, upkeep.foreign.bytes as f64);
    }
    for (id, volume) in node.volumes.iter().filter(|(_, volume)| volume.state.is_in_service()) {
        let of_disk = [("node", node.name.as_str()), ("disk", volume.label.as_str())];
        let report = heard.and_then(|heard| heard.volumes.iter().find(|report| report.volume == *id));
        if report.is_none() && has_all_disks {
            // It was taken off the node's list while it was missing. The membership keeps it, since it may come back.
            continue;
        }
        let serves = report.filter(|report| report.fault.is_none());
        metrics.set("cairn_disk_up", &of_disk, flag(serves.is_some()));
        metrics.set("cairn_disk_draining", &of_disk, flag(volume.state == VolumeState::Draining));
        let Some(report) = serves else { continue };
        metrics.set("cairn_disk_slow", &of_disk, flag(report.slow));
        metrics.set("cairn_disk_size_bytes", &of_disk, report.capacity_bytes as f64);
        metrics.set("cairn_disk_used_bytes", &of_disk, report.used_bytes as f64);
        metrics.set("cairn_disk_free_bytes", &of_disk, report.free_bytes as f64);
        metrics.set("cairn_disk_chunks", &of_disk, report.chunks as f64);
        metrics.set("cairn_disk_damaged_total", &of_disk, report.damaged as f64);
        metrics.set("cairn_disk_verified_timestamp_seconds", &of_disk, report.oldest_slot_ms as f64 / 1000.0);
    }
}

fn bucket(metrics: &mut Exposition, name: &str, usage: &Usage) {
    let of_bucket = [("bucket", name)];
    metrics.set("cairn_bucket_files", &of_bucket, usage.files as f64);
    metrics.set("cairn_bucket_bytes", &of_bucket, usage.bytes as f64);
    metrics.set("cairn_bucket_past_bytes", &of_bucket, (usage.version_bytes + usage.past_bytes) as f64);
}

#[cfg(test)]
mod tests {
    use super::*;
    use cairn_common::ids::{BootCount, ClusterId, Generation, VolumeId};
    use cairn_common::membership::{Roles, Volume};
    use cairn_common::name::BucketName;
    use cairn_common::telemetry::{METRICS, MetricScope};
    use cairn_common::wire::master::{MasterMember, VolumeReport};
    use cairn_common::wire::repair::{ChunkTotals, UpkeepReport};

    fn node(id: u32, state: NodeState) -> Node {
        let volume = |label: &str, state| Volume { state, label: label.to_owned(), served: BootCount(1) };
        Node {
            id: NodeId(id),
            name: format!("n{id}"),
            zone: String::new(),
            weight: 1,
            address: String::new(),
            roles: Roles { chunkserver: true, ..Roles::default() },
            state,
            boot: BootCount(1),
            volumes: [
                (VolumeId(1), volume("a", VolumeState::Live)),
                (VolumeId(2), volume("b", VolumeState::Draining)),
                (VolumeId(3), volume("gone", VolumeState::Retired)),
                (VolumeId(4), volume("away", VolumeState::Live)),
            ]
            .into(),
        }
    }

    fn heartbeat() -> Heartbeat {
        let volume = |id, label: &str, fault: Option<&str>| VolumeReport {
            volume: VolumeId(id),
            label: label.to_owned(),
            capacity_bytes: 100,
            used_bytes: 40,
            free_bytes: 60,
            chunks: 4,
            damaged: 1,
            fault: fault.map(str::to_owned),
            draining: false,
            slow: false,
            oldest_slot_ms: 5_000,
        };
        let upkeep = UpkeepReport { missing: ChunkTotals { chunks: 7, bytes: 70 }, ..UpkeepReport::default() };
        let volumes = vec![volume(1, "a", None), volume(2, "b", Some("it burnt"))];
        Heartbeat { boot: BootCount(1), volumes, upkeep, state: Default::default() }
    }

    fn master(id: u32, role: MasterRole, matched: u64, active: bool) -> MasterMember {
        let (name, address) = (format!("n{id}"), String::new());
        MasterMember { node: NodeId(id), name, address, role, matched, active }
    }

    fn text() -> String {
        use NodeState::{Draining, Joining, Live, Removed};
        let states = [Live, Draining, Live, Removed, Joining, Live];
        let nodes = (1..).zip(states).map(|(id, state)| (NodeId(id), node(id, state))).collect();
        let membership = Membership {
            cluster: ClusterId([1; 16]),
            generation: Generation(1),
            revision: 1,
            nodes,
            rings: Vec::new(),
            replicas: 3,
            replicas_rise: false,
            voters: 3,
        };
        let members = vec![
            master(1, MasterRole::Leader, 9, false),
            master(2, MasterRole::Voter, 9, true),
            master(3, MasterRole::Voter, 4, false),
            master(4, MasterRole::Learner, 8, true),
            master(5, MasterRole::Waiting, 0, false),
        ];
        let masters = MastersStatus { leader: NodeId(1), term: 1, voters_wanted: 3, last: 9, settled: true, members };
        let usage = Usage { files: 2, bytes: 20, version_bytes: 3, past_bytes: 4, ..Usage::default() };
        let buckets =
            BucketSizes { largest: [(BucketName::new("photos").unwrap(), usage)].into(), others: Some(usage) };
        render(&ClusterFacts {
            membership: &membership,
            heartbeats: &(1..=4).map(|id| (NodeId(id), heartbeat())).collect(),
            silent: &[NodeId(3)],
            with_all_disks: &[NodeId(2), NodeId(3)],
            masters: &masters,
            alarms: 2,
            backup: Some((Some(7_000), false)),
            lost_chunks: 1,
            survival: Some(Survival { nodes: 1, disks: 2, zones: 0 }),
            misplaced_chunks: 0,
            bucket_count: 61,
            buckets: &buckets,
        })
    }

    #[test]
    fn what_the_leader_knows_is_shown_and_what_a_silent_node_said_is_not() {
        let text = text();
        for line in [
            "cairn_cluster_alarms 2",
            "cairn_cluster_backup_ok 0",
            "cairn_cluster_backup_timestamp_seconds 7",
            "cairn_cluster_buckets 61",
            "cairn_cluster_leader{node=\"n1\"} 1",
            "cairn_cluster_survives_nodes 1",
            "cairn_cluster_survives_disks 2",
            "cairn_cluster_survives_zones 0",
            "cairn_cluster_voters 3",
            "cairn_cluster_voters_up 2",
            "cairn_cluster_lag_entries 5",
            "cairn_node_up{node=\"n1\"} 1",
            "cairn_node_up{node=\"n3\"} 0",
            "cairn_node_draining{node=\"n2\"} 1",
            "cairn_node_missing_bytes{node=\"n1\"} 70",
            "cairn_disk_up{node=\"n1\",disk=\"a\"} 1",
            "cairn_disk_up{node=\"n1\",disk=\"b\"} 0",
            "cairn_disk_up{node=\"n1\",disk=\"away\"} 0",
            "cairn_disk_up{node=\"n3\",disk=\"a\"} 0",
            "cairn_disk_free_bytes{node=\"n1\",disk=\"a\"} 60",
            "cairn_disk_verified_timestamp_seconds{node=\"n1\",disk=\"a\"} 5",
            "cairn_bucket_bytes{bucket=\"photos\"} 20",
            "cairn_bucket_past_bytes{bucket=\"(others)\"} 7",
        ] {
            assert!(text.lines().any(|found| found == line), "{line} is not in {text}");
        }
        assert!(!text.contains("{node=\"n2\",disk=\"away\"}"), "it was taken off the list: {text}");
        for absent in ["n4", "n5", "n6", "gone", "free_bytes{node=\"n3\"", "free_bytes{node=\"n1\",disk=\"b\""] {
            assert!(!text.contains(absent), "{absent} is in {text}");
        }
    }

    #[test]
    fn the_metrics_of_the_cluster_are_those_of_the_table() {
        let text = text();
        let mut shown: Vec<&str> = text.lines().filter_map(|line| line.strip_prefix("# TYPE ")).collect();
        shown.sort_unstable();
        let table = METRICS.iter().filter(|metric| metric.scope == MetricScope::Cluster);
        let mut table: Vec<String> = table.map(|metric| format!("{} {}", metric.name, metric.kind)).collect();
        table.sort_unstable();
        assert_eq!(shown, table);
    }
}
