//! What the leader knows of the automatic backups: when another one is needed, and the alarm if there is none.

use super::MasterServer;
use crate::query;
use cairn_common::membership::{Membership, Node, NodeState};
use cairn_common::wire::encode;
use std::sync::Arc;
use std::time::Duration;

/// Attempts may fail for so long without an alarm: chunkservers restart.
const FAILING_MAX: Duration = Duration::from_secs(30);
/// A backup may be due for so long without an alarm, if no attempt has failed: a large one takes time.
const DUE_MAX: Duration = Duration::from_secs(3600);

/// How the automatic backups are.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct BackupStatus {
    /// When the newest one that could be read back was made, in milliseconds since 1970.
    pub newest_ms: Option<u64>,
    /// Since when another one is needed, on the monotonic clock.
    pub due_since: Option<Duration>,
    /// Why the last attempt failed, if another one is still needed.
    pub failure: Option<String>,
}

impl BackupStatus {
    /// The alarm at `now` on the monotonic clock.
    pub(crate) fn alarm(&self, now: Duration) -> Option<String> {
        const RISK: &str = "If all masters were lost now, the cluster could not be restored as it is; `cairn admin backup FILE` makes one by hand";
        let due_for = now.saturating_sub(self.due_since?);
        let minutes = due_for.as_secs() / 60;
        match &self.failure {
            Some(failure) if due_for >= FAILING_MAX => Some(format!("the automatic backup fails: {failure}. {RISK}")),
            None if due_for >= DUE_MAX => Some(format!("the automatic backup is overdue by {minutes} min. {RISK}")),
            _ => None,
        }
    }
}

/// A digest of what a restore has to know besides the files: nodes, disks, and keys. A restart of a node changes nothing in it.
fn layout(membership: &Membership, keys: ([u8; 32], Option<[u8; 32]>)) -> String {
    let mut digest = blake3::Hasher::new_derive_key("cairn 2026 layout of a backup");
    digest.update(&encode(&(membership.generation, membership.replicas, keys)));
    let counts = |node: &&Node| matches!(node.state, NodeState::Live | NodeState::Draining);
    for node in membership.nodes.values().filter(counts) {
        let disks: Vec<_> = node.volumes.iter().filter(|(_, disk)| disk.may_hold_data()).map(|(id, _)| *id).collect();
        digest.update(&encode(&(node.id, &node.name, node.roles, node.state, &node.zone, node.weight, disks)));
    }
    digest.finalize().to_hex()[..32].to_owned()
}

impl MasterServer {
    /// A backup that was made under another layout than this one is outdated.
    pub fn layout(&self) -> Option<String> {
        Some(layout(&self.members().ok()?.membership, self.keyring.cluster_keys()))
    }

    /// Whether there are files that a backup would save.
    pub fn has_files(&self) -> bool {
        self.read(query::counts).is_ok_and(|counts| counts.usage.files > 0)
    }

    /// Records how the automatic backups are; `None`: this master makes none now.
    pub fn set_backup_status(&self, status: Option<BackupStatus>) {
        self.backups.store(status.map(Arc::new));
    }

    pub(crate) fn backup_alarm(&self) -> Option<String> {
        self.backups.load().as_ref()?.alarm(self.clock.monotonic())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cairn_common::ids::{BootCount, ClusterId, Generation, NodeId, VolumeId};
    use cairn_common::membership::{Roles, Volume, VolumeState};

    #[test]
    fn a_backup_that_fails_or_hangs_is_an_alarm_after_a_while() {
        let alarm = |status: &BackupStatus, seconds| status.alarm(Duration::from_secs(seconds)).unwrap_or_default();
        let mut status = BackupStatus::default();
        assert_eq!(alarm(&status, 1_000_000), "");
        status.due_since = Some(Duration::from_secs(100));
        assert!(alarm(&status, 200).is_empty() && alarm(&status, 3700).contains("backup is overdue by 60 min"));
        status.failure = Some("no space".to_owned());
        assert!(alarm(&status, 110).is_empty() && alarm(&status, 130).contains("backup fails: no space"));
    }

    #[test]
    fn nodes_disks_and_keys_change_the_layout_and_a_restart_does_not() {
        let disk = Volume { state: VolumeState::Live, label: "a".to_owned(), served: BootCount(1) };
        let node = Node {
            id: NodeId(1),
            name: "n".to_owned(),
            zone: "z".to_owned(),
            weight: 1,
            address: "http://n".to_owned(),
            roles: Roles { chunkserver: true, ..Roles::default() },
            state: NodeState::Live,
            boot: BootCount(1),
            volumes: [(VolumeId(1), disk.clone())].into(),
        };
        let of = |nodes: &[&Node], keys| {
            let nodes = nodes.iter().map(|node| (node.id, (*node).clone())).collect();
            let (cluster, generation, rings) = (ClusterId([1; 16]), Generation(1), Vec::new());
            let membership = Membership {
                cluster,
                generation,
                revision: 1,
                nodes,
                rings,
                replicas: 1,
                replicas_rise: false,
                voters: 1,
            };
            layout(&membership, keys)
        };
        let keys = ([1; 32], None);
        let before = of(&[&node], keys);
        let mut changed = Node { boot: BootCount(2), address: "http://other".to_owned(), ..node.clone() };
        changed.volumes.insert(VolumeId(1), Volume { served: BootCount(2), ..disk.clone() });
        assert_eq!(of(&[&changed], keys), before);
        changed.volumes.insert(VolumeId(2), disk);
        assert_ne!(of(&[&changed], keys), before);
        assert_ne!(of(&[&node, &Node { id: NodeId(2), ..node.clone() }], keys), before);
        assert_ne!(of(&[&node], ([1; 32], Some([2; 32]))), before);
        assert_ne!(of(&[&node], ([2; 32], None)), before);
    }
}
