//! What a restore says before it changes anything: which time it goes back to, and what it does not have. And what is to do afterwards.

use cairn_cli::{moment, printable};
use cairn_common::backup::BackupHeader;
use cairn_common::ids::{NodeId, Stamp, VolumeId};
use cairn_common::membership::{Membership, Node, NodeState, Volume};
use std::fmt;

/// What is about to be restored.
pub(super) struct Plan<'a> {
    /// With the stamp and the time that the log has brought the state to.
    pub(super) header: &'a BackupHeader,
    /// The stamp of the backup that the log was applied to.
    pub(super) backup: Stamp,
    /// Where the log that was found ends.
    pub(super) log_end: Option<Stamp>,
    /// Whether a journal was found, and all of it is applied.
    pub(super) has_journal: bool,
    /// Why copies of it may have had more than was read.
    pub(super) journal_doubts: &'a [String],
    /// As the state has it.
    pub(super) membership: &'a Membership,
    pub(super) now_ms: u64,
    /// The disks and nodes that were searched, each with its node; none, if the backup is a file.
    pub(super) searched: &'a [(NodeId, String)],
    /// The disks of this machine.
    pub(super) volumes: &'a [(NodeId, VolumeId)],
    /// All backups of which a piece was found.
    pub(super) stamps: &'a [Stamp],
}

impl Plan<'_> {
    /// The disks of this machine that may hold data, and were not named.
    pub(super) fn missing_disks(&self) -> impl Iterator<Item = (&Node, &Volume)> {
        let here =
            self.membership.nodes.values().filter(|node| self.volumes.iter().any(|(owner, _)| *owner == node.id));
        here.flat_map(|node| {
            let is_missing =
                |(id, disk): &(&VolumeId, &Volume)| disk.may_hold_data() && !self.volumes.contains(&(node.id, **id));
            node.volumes.iter().filter(is_missing).map(move |(_, disk)| (node, disk))
        })
    }
}

impl fmt::Display for Plan<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (header, nodes) = (self.header, &self.membership.nodes);
        let minutes = self.now_ms.saturating_sub(header.made_ms) / 60_000;
        writeln!(
            f,
            "The backup is of cluster {} as it was at {}, {} h {} min ago. {}",
            header.cluster,
            moment(header.made_ms),
            minutes / 60,
            minutes % 60,
            match (self.has_journal, self.missing_disks().next()) {
                (true, _) if !self.journal_doubts.is_empty() =>
                    "That is the end of what can be read of the journal. Check that nothing was written after that time.",
                (true, None) =>
                    "That is the end of the journal on its disks, which has every file that this master has stored.",
                (true, Some(_)) =>
                    "That is the end of the journal on these disks. One that is not here may have more of it.",
                (false, _) => "Every change after that is lost.",
            }
        )?;
        self.journal_doubts.iter().try_for_each(|doubt| writeln!(f, "{}", printable(doubt)))?;
        // For a while after an earlier restore, stamps are ahead of the clocks: then they tell an order, and no time.
        let is_ahead = header.stamp.ms() > header.made_ms + 60_000;
        let when =
            |word: &str, stamp: Stamp| if is_ahead { String::new() } else { format!(" {word} {}", moment(stamp.ms())) };
        if header.stamp != self.backup {
            let (time, stamp) = (when("of", self.backup), self.backup.0);
            writeln!(f, "That is the backup{time} and the log since. For that backup alone: --stamp {stamp}")?;
        }
        if let Some(end) = self.log_end.filter(|end| *end > header.stamp) {
            writeln!(
                f,
                "There is a newer log{}, which is not applied. For that, name all disks and nodes and the newest cluster.key, \
                 and no --stamp. If you have, a part before it is damaged or lost.",
                when("up to", end)
            )?;
        }
        for stamp in self.stamps.iter().filter(|stamp| **stamp != self.backup) {
            let order = if *stamp < self.backup { "an older" } else { "a newer" };
            writeln!(f, "There are also pieces of {order} backup{}: --stamp {}", when("of", *stamp), stamp.0)?;
        }
        let holds_chunks =
            |node: &&Node| node.roles.chunkserver && matches!(node.state, NodeState::Live | NodeState::Draining);
        let is_unseen = |node: &&Node| !self.searched.iter().any(|(searched, _)| *searched == node.id);
        for node in nodes.values().filter(holds_chunks).filter(is_unseen) {
            let newer =
                if self.searched.is_empty() { "" } else { " It was not searched, and may hold a newer backup." };
            writeln!(
                f,
                "Node {} ({}) holds chunks of its files, and has to come back.{newer}",
                node.name, node.address
            )?;
        }
        for (node, disk) in self.missing_disks() {
            let has_successor =
                node.volumes.iter().any(|(id, it)| it.label == disk.label && self.volumes.contains(&(node.id, *id)));
            if has_successor {
                writeln!(f, "Node {} had another disk {} too, which is not here.", node.name, printable(&disk.label))?;
                continue;
            }
            writeln!(
                f,
                "Disk {} of node {} holds chunks of its files, and is not here. If it exists, name it with --disk: it may hold a newer backup.",
                printable(&disk.label),
                node.name
            )?;
        }
        for (_, called) in self.searched.iter().filter(|(node, _)| !nodes.contains_key(node)) {
            writeln!(f, "{called} joined after the backup, and is taken in with its chunks when it starts.")?;
        }
        Ok(())
    }
}

/// What the operator does after a restore, in numbered lines. `has_others`: the cluster has other nodes than the restored one.
pub(super) fn next_steps(has_others: bool) -> String {
    let mut steps = vec!["Start this node."];
    if has_others {
        steps.extend([
            "Start the other nodes again, with --join URL of this one. Where a subdirectory `master` is left, move it away first.",
            "Let them vote again with `cairn admin master add NAME`.",
        ]);
    }
    steps.extend([
        "See `cairn admin audit --unreferenced`: it names every chunk that is missing, and those of files that were written after the backup.",
        "Keys, users and rights are as they were then. Take away again those that were taken away since: `cairn admin audit-log` shows the last changes that were kept.",
        "Nothing is removed before `cairn admin collect resume`",
    ]);
    (1..).zip(steps).map(|(number, step): (u32, _)| format!("{number}. {step}\n")).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use cairn_common::ids::{BootCount, ClusterId, Generation};
    use cairn_common::membership::{Roles, VolumeState};

    #[test]
    fn a_single_server_is_not_told_to_start_other_nodes() {
        assert!(next_steps(true).contains("\n2. Start the other nodes"));
        assert!(next_steps(false).contains("\n2. See `cairn admin audit") && !next_steps(false).contains("vote"));
    }

    #[test]
    fn a_plan_names_the_time_and_what_is_missing() {
        let disk = |label: &str| Volume { state: VolumeState::Live, label: label.to_owned(), served: BootCount(1) };
        let node = |id| Node {
            id: NodeId(id),
            name: format!("n{id}"),
            zone: String::new(),
            weight: 1,
            address: format!("http://n{id}"),
            roles: Roles { chunkserver: true, ..Roles::default() },
            state: NodeState::Live,
            boot: BootCount(1),
            volumes: [(VolumeId(1), disk("a")), (VolumeId(2), disk("b"))].into(),
        };
        let (cluster, generation, made_ms) = (ClusterId([1; 16]), Generation(1), 1_795_391_999_000);
        let nodes = [1, 2].map(|id| (NodeId(id), node(id))).into();
        let rings = Vec::new();
        let membership =
            Membership { cluster, generation, revision: 1, nodes, rings, replicas: 1, replicas_rise: false, voters: 1 };
        let plan = Plan {
            header: &BackupHeader::new(cluster, (generation, generation), Stamp(9), made_ms, [0; 32]),
            backup: Stamp(9),
            log_end: Some(Stamp(9)),
            has_journal: false,
            journal_doubts: &[],
            membership: &membership,
            now_ms: made_ms + 65 * 60_000,
            searched: &[(NodeId(1), "/disk".to_owned()), (NodeId(3), "http://n3".to_owned())],
            volumes: &[(NodeId(1), VolumeId(1))],
            stamps: &[Stamp(9), Stamp(5)],
        };
        let text = plan.to_string();
        for part in [
            "2026-11-22T23:59:59Z, 1 h 5 min ago",
            "--stamp 5\n",
            "Node n2 (",
            "Disk b of node n1",
            "http://n3 joined after",
        ] {
            assert!(text.contains(part), "{part} is not in {text}");
        }
        assert_eq!(text.lines().count(), 5, "{text}");
        let ahead = Stamp::from_ms(made_ms + 17 * 60_000);
        let header = &BackupHeader::new(cluster, (generation, generation), ahead, made_ms, [0; 32]);
        let text = Plan { header, ..plan }.to_string();
        assert!(text.contains("the backup and the log since") && text.contains("an older backup: --stamp 5"), "{text}");
    }
}
