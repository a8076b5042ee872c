//! What a person can do about an error, as data.
//!
//! A remedy names an action and what it applies to, never words: the command line makes a command of it, and the HTTP API a
//! request. Each does so in one `match`, so a new remedy does not compile until every interface can word it. Nodes and the like
//! go by their names, which is what people type. What is to be done on a node's machine is a [`NodeRemedy`].

use crate::seam::seeded_bug;
use crate::text::shell_path;
use crate::wire::command::Refusal;
use std::fmt;
use std::path::Path;

/// What to do next.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Remedy {
    /// Look at what there is, or how far it is.
    Inspect(Subject),
    /// Repeat the removal of a node with force, if the node will never return.
    ForceRemoval,
    /// Repeat the retirement of the old cluster key without its waiting time, and let older transfers fail.
    RetireNow,
    /// Let one more node join.
    AddNode,
    /// Create another join token.
    CreateJoinToken,
    /// Let the new node take the place of this one, or give it another name.
    ReplaceNode {
        /// Name of the node that is in the cluster.
        node: String,
    },
    /// Run the newest release on all masters.
    UpgradeMasters,
}

/// What an administrator can look at.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Subject {
    /// The nodes.
    Nodes,
    /// The disks of all nodes.
    Disks,
    /// The access keys.
    Keys,
    /// The webhooks.
    Webhooks,
    /// The backups for which data is kept.
    Holds,
    /// The names that nodes request certificates for.
    Certificates,
    /// The progress of rebalancing.
    Rebalance,
}

/// What to do on the machine of a node that does not start, or about one of its disks. Only logs and alarms show it, so it has one
/// wording.
///
/// A node cannot know whether its disks hold the last replica of something. So none of these gives up data, and no other message of a
/// server may: the audit, which asks the masters, says when nothing is needed any more.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NodeRemedy<'a> {
    /// Keep a disk that does not serve.
    KeepDisk,
    /// Continue without a disk that does not serve.
    ReplaceDisk {
        /// The file that declares its successor a new disk.
        marker: &'a Path,
    },
    /// Come back from a master's state that is older than a disk.
    LeaveOldState,
    /// Find out whether the node was removed, and keep what it has.
    CheckRemoval,
    /// Continue without a master whose log or state cannot be used.
    ReplaceMaster,
    /// Restore a backup, if no master is left.
    RestoreMasters {
        /// The data directory of this node.
        data: &'a Path,
    },
}

impl fmt::Display for NodeRemedy<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        const UNTIL: &str = "until `cairn admin audit` has no findings: some files may have no other replica";
        match self {
            NodeRemedy::KeepDisk if seeded_bug("advise-erase") => write!(f, "Empty the directory"),
            NodeRemedy::KeepDisk => write!(f, "Keep what is on it {UNTIL}"),
            NodeRemedy::ReplaceDisk { marker } => write!(
                f,
                "{}. To continue without it, put another disk or directory in its place, type `touch {}`, and start the node again",
                NodeRemedy::KeepDisk,
                shell_path(marker)
            ),
            NodeRemedy::LeaveOldState => write!(
                f,
                "If the data directory is a copy from an earlier time, leave the disks as they are, since they hold newer backups: move \
                 the subdirectory `master` away on every master, and see `cairn master restore --help`"
            ),
            NodeRemedy::CheckRemoval => write!(
                f,
                "`cairn admin node ls` shows whether it was removed or replaced; then only a new node can join from this machine, with \
                 a new token and other directories. Keep its data directory and its disks {UNTIL}"
            ),
            NodeRemedy::ReplaceMaster => write!(
                f,
                "If other masters vote, take this one out with `cairn admin master remove`. Then move the subdirectory `master` away, and start the \
                 node again: one with disks serves them, and `cairn admin status` says how it gets its vote back; one without is replaced by a \
                 new node. Keep its data directory and its disks {UNTIL}"
            ),
            NodeRemedy::RestoreMasters { data } => write!(
                f,
                "If all masters are lost, leave the disks as they are, since they hold the backups: see `cairn master restore --data {} --help`",
                shell_path(data)
            ),
        }
    }
}

/// Ends the refusal that means [`Remedy::ForceRemoval`].
pub const FORCE_REMOVAL_TEXT: &str = ", or give --force if it will never return";
/// Ends the refusal that means [`Remedy::RetireNow`].
pub const RETIRE_NOW_TEXT: &str = ". To have them fail, give --now";

/// Remedies that masters send as the end of a text, because clients of earlier releases can only print it. No other code looks
/// into such texts. A new refusal is a variant with data, and gets an arm in [`explain`].
const IN_TEXT: [(&str, Remedy); 3] = [
    (FORCE_REMOVAL_TEXT, Remedy::ForceRemoval),
    // Release 0.1.0.
    (", or give --force if it will never come back", Remedy::ForceRemoval),
    (RETIRE_NOW_TEXT, Remedy::RetireNow),
];

/// Splits a refusal into what happened and what an administrator can do about it.
pub fn explain(refusal: &Refusal) -> (String, Option<Remedy>) {
    let message = refusal.to_string();
    let remedy = match refusal {
        Refusal::Invalid(_) => {
            let split = |(end, remedy): (&str, Remedy)| Some((message.strip_suffix(end)?.to_owned(), Some(remedy)));
            return IN_TEXT.into_iter().find_map(split).unwrap_or((message, None));
        }
        Refusal::NodeExists(node) => Remedy::ReplaceNode { node: node.clone() },
        Refusal::NoSuchNode(_) | Refusal::NodeInRing(_) => Remedy::Inspect(Subject::Nodes),
        Refusal::NoSuchVolume { .. } => Remedy::Inspect(Subject::Disks),
        Refusal::TooFewNodes { .. } => Remedy::AddNode,
        Refusal::TooManyEpochs => Remedy::Inspect(Subject::Rebalance),
        Refusal::BadJoinToken => Remedy::CreateJoinToken,
        Refusal::NoSuchKey(_) | Refusal::KeyExists(_) => Remedy::Inspect(Subject::Keys),
        _ => return (message, None),
    };
    (message, Some(remedy))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn remedies_are_found_in_the_texts_of_released_masters() {
        for (text, message, remedy) in [
            ("it is drained, or give --force if it will never come back", "it is drained", Some(Remedy::ForceRemoval)),
            ("it is drained, or give --force if it will never return", "it is drained", Some(Remedy::ForceRemoval)),
            ("for 24 more hours. To have them fail, give --now", "for 24 more hours", Some(Remedy::RetireNow)),
            ("node give --force does not vote", "node give --force does not vote", None),
        ] {
            assert_eq!(explain(&Refusal::Invalid(text.to_owned())), (message.to_owned(), remedy));
        }
    }

    #[test]
    fn paths_in_the_remedies_of_a_node_are_one_word() {
        let path = Path::new("/my disk");
        assert!(NodeRemedy::ReplaceDisk { marker: path }.to_string().contains("`touch '/my disk'`"));
        assert!(NodeRemedy::RestoreMasters { data: path }.to_string().contains("--data '/my disk' "));
    }
}
