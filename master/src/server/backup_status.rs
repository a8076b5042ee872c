//! What the leader knows of the automatic backups: when another one is needed, and the alarm if there is none.

use super::{LogPosition, MasterServer};
use crate::query;
use crate::store::key::LevelKey;
use cairn_common::membership::{Membership, Node, NodeState};
use cairn_common::wire::encode;
use cairn_common::wire::master::BackupState;
use std::sync::Arc;
use std::time::Duration;

/// Attempts may fail for so long without an alarm: chunkservers restart.
const FAILING_MAX: Duration = Duration::from_secs(30);
/// A backup may be due for so long without an alarm, if no attempt has failed: a large one takes time.
const DUE_MAX: Duration = Duration::from_secs(3600);

/// How the automatic backups are.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct BackupStatus {
    /// The [basis](MasterServer::backup_basis) of the newest backup, if that was read back and the stored log continues it.
    pub basis: Option<String>,
    /// The [layout](MasterServer::layout) that the stored log has reached.
    pub layout: Option<String>,
    /// A time, in milliseconds since 1970, up to which a restore would have every change.
    pub complete_ms: Option<u64>,
    /// Where the stored log ends, if there is a backup that it continues.
    pub end: Option<LogPosition>,
    /// That on backups of the whole state, and that on the log.
    pub work: [BackupWork; 2],
}

/// Something that has to be stored.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct BackupWork {
    /// Since when, on the monotonic clock; `None`: nothing is due.
    pub due_since: Option<Duration>,
    /// Why the last attempt failed.
    pub failure: Option<String>,
}

impl BackupWork {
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
    digest.update(&encode(&(membership.generation, membership.replicas, membership.voters, keys)));
    let counts = |node: &&Node| matches!(node.state, NodeState::Live | NodeState::Draining);
    for node in membership.nodes.values().filter(counts) {
        let disks = node.volumes.iter().filter(|(_, disk)| disk.may_hold_data());
        let disks: Vec<_> = disks.map(|(id, disk)| (*id, disk.state)).collect();
        digest.update(&encode(&(node.id, &node.name, node.roles, node.state, &node.zone, node.weight, disks)));
    }
    digest.finalize().to_hex()[..32].to_owned()
}

impl MasterServer {
    /// When this changes, the log is stored at once.
    pub fn layout(&self) -> Option<String> {
        Some(layout(&self.members().ok()?.membership, self.keyring.cluster_keys()))
    }

    /// A digest of generation, feature level, the cluster's key and its code. The log continues no backup that was made under another one.
    pub fn backup_basis(&self) -> Option<String> {
        let level = self.read(|view| Ok(view.row(&LevelKey)?)).ok()?;
        let members = self.members().ok()?;
        let mut facts = encode(&(members.membership.generation, level, self.keyring.cluster_key()));
        // Backups are not converted: one that survives as much as the files replaces them, and holds the forms that are about to be retired.
        let code = members.coding.as_ref().and_then(|coding| coding.code);
        facts.extend(code.into_iter().flat_map(|code| [code.data(), code.parity()]));
        Some(hex::encode(&blake3::derive_key("cairn 2026 basis of a backup", &facts)[..16]))
    }

    /// Whether there are files that a backup would save.
    pub fn has_files(&self) -> bool {
        self.read(query::counts).is_ok_and(|counts| counts.usage.files > 0)
    }

    /// Whether the ring has as many nodes as a chunk has replicas.
    pub fn has_chunkservers(&self) -> bool {
        self.members().is_ok_and(|members| {
            members.membership.ring().is_some_and(|ring| ring.members.len() >= members.membership.replicas.into())
        })
    }

    /// Records how the automatic backups are. Without a call they count as switched off.
    pub fn set_backup_status(&self, status: BackupStatus) {
        self.backups.store(Some(Arc::new(status)));
    }

    /// Whether a restore would find today's nodes, disks and keys.
    pub(crate) fn backup_state(&self) -> BackupState {
        let Some(status) = self.backups.load_full() else { return BackupState::Off };
        let is_current = self.is_backup_of_today() && status.layout == self.layout();
        if status.work.iter().any(|work| work.failure.is_some()) {
            BackupState::Failing
        } else if self.journal_failure() == Some(false) {
            BackupState::Pending
        } else if is_current || (status.basis.is_none() && !self.has_files()) {
            BackupState::Current
        } else {
            BackupState::Pending
        }
    }

    /// See [`BackupStatus::end`].
    pub(crate) fn backup_end(&self) -> Option<LogPosition> {
        self.backups.load().as_ref()?.end
    }

    /// Whether the newest backup has today's basis, and was read back.
    pub(crate) fn is_backup_of_today(&self) -> bool {
        self.backups.load().as_ref().is_some_and(|status| status.basis.is_some() && status.basis == self.backup_basis())
    }

    /// Why the last attempt at a backup failed, if it did.
    pub(crate) fn backup_failure(&self) -> Option<String> {
        self.backups.load().as_ref()?.work.iter().find_map(|work| work.failure.clone())
    }

    pub(crate) fn backup_alarm(&self) -> Option<String> {
        self.backups.load().as_ref()?.work.iter().find_map(|work| work.alarm(self.clock.monotonic()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cairn_common::ids::{BootCount, ClusterId, Generation, NodeId, VolumeId};
    use cairn_common::membership::{Roles, Volume, VolumeState};

    #[test]
    fn a_backup_that_fails_or_hangs_is_an_alarm_after_a_while() {
        let alarm = |status: &BackupWork, seconds| status.alarm(Duration::from_secs(seconds)).unwrap_or_default();
        let mut status = BackupWork::default();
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
