//! Feature levels: when all nodes know new commands and messages, and only then, they are used.
//!
//! A release that brings commands gives them its level. Masters of the release before would not know what to do with them, and must not guess:
//! they stop where they meet one. Chunkservers and gateways would misread what the commands store. So while any node lacks a level,
//! nothing of it is proposed, and both releases work together, whichever leads. A node that is down counts as one that lacks it. Masters are
//! asked for their level; other nodes report theirs (`node_reports`).
//!
//! When the last node has been replaced by the newer release, a rollback to the older one stays possible for a day, or for as long as an
//! operator wants. Then the leader writes the level to the log, permanently: from then on the older release does not start on that state, and
//! says why. A new cluster has the level of the release that makes it from its first command on.
//!
//! While a master may be of the older release, the log can contain nothing that it does not know. So each master keeps in a file of its own
//! whether rollback is held open, and reports in its answers for how long it has run.

use crate::query::QueryError;
use crate::server::MasterServer;
use crate::server::peers::{PeerReply, PeerRequest, ReleaseReport};
use crate::store::key::LevelKey;
use cairn_common::ids::NodeId;
use cairn_common::limits::{MASTER_ANSWER_MS, REPORT_MS};
use cairn_common::membership::{Membership, Node, NodeState};
use cairn_common::seam::Disk;
use cairn_common::wire::command::{Command, Refusal};
use cairn_common::wire::feature_level;
use cairn_common::wire::master::MasterError;
use futures::future::join_all;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU16, Ordering};
use std::time::Duration;

/// For how long after the last node was replaced all can go back to the release before.
const WAY_BACK_MS: u64 = 24 * 3_600_000;
/// The first level whose masters can be asked for a [`ReleaseReport`].
const REPORTING_LEVEL: u16 = 3;
/// Every node that runs reports within this time.
const REPORT_ROUND: Duration = Duration::from_millis(REPORT_MS * 3 / 2);
const _: () = assert!(REPORT_MS * 3 / 2 < MASTER_ANSWER_MS);

/// Whether this master keeps rollback to the previous release open.
pub(crate) struct UpgradeHold {
    file: PathBuf,
    disk: Arc<dyn Disk>,
    /// The level that is not to be left; 0: none. Of an upgrade that was finished since, it says nothing about the next.
    held: AtomicU16,
    /// When this process started, on the monotonic clock.
    started: Duration,
}

impl UpgradeHold {
    /// Reads the hold that an earlier run stored.
    pub(crate) fn open(folder: &Path, disk: Arc<dyn Disk>, now: Duration) -> io::Result<UpgradeHold> {
        let file = folder.join("upgrade-held");
        let text = if disk.exists(&file)? { disk.read(&file)? } else { Vec::new() };
        let held = std::str::from_utf8(&text).ok().and_then(|text| text.trim().parse().ok()).unwrap_or(0);
        Ok(UpgradeHold { file, disk, held: AtomicU16::new(held), started: now })
    }

    /// Holds rollback to `level` open; 0 ends the hold. Durable on return.
    fn set(&self, level: u16) -> io::Result<()> {
        self.disk.replace(&self.file, format!("{level}\n").as_bytes())?;
        self.held.store(level, Ordering::Relaxed);
        Ok(())
    }
}

/// What is known of the nodes' releases.
pub(crate) struct Releases {
    /// Of each node, this one included; `None`: it does not answer, or runs a release that cannot be asked.
    pub(crate) each: BTreeMap<NodeId, Option<ReleaseReport>>,
    /// The feature level that is used.
    pub(crate) level: u16,
}

impl Releases {
    /// The highest level that all of them know.
    fn common(&self) -> u16 {
        self.each.values().map(|report| report.map_or(0, |report| report.level)).min().unwrap_or(0)
    }

    /// The highest level that one of them knows. The leader is replaced last, so this is often not its own.
    pub(crate) fn newest(&self) -> u16 {
        self.each.values().flatten().map(|report| report.level).max().unwrap_or(0)
    }

    /// Whether a node knows more than the cluster uses.
    pub(crate) fn is_under_way(&self) -> bool {
        self.level < self.newest()
    }

    /// Whether one of them holds rollback open.
    pub(crate) fn is_held(&self) -> bool {
        self.each.values().flatten().any(|report| report.held == self.level)
    }

    /// Nodes that do not know the newest level, or may not.
    pub(crate) fn behind(&self) -> Vec<NodeId> {
        let newest = self.newest();
        let knows = |report: &Option<ReleaseReport>| report.is_some_and(|report| report.level >= newest);
        self.each.iter().filter(|(_, report)| !knows(report)).map(|(node, _)| *node).collect()
    }

    /// In how many milliseconds the upgrade finishes automatically; `None`: there is nothing to finish, or it waits for something.
    pub(crate) fn finishes_in_ms(&self) -> Option<u64> {
        let shortest = self.each.values().flatten().map(|report| report.up_ms).min()?;
        (self.common() > self.level && !self.is_held()).then(|| WAY_BACK_MS.saturating_sub(shortest))
    }
}

impl MasterServer {
    /// The feature level that all masters have, as far as this one has applied.
    pub(crate) fn level(&self) -> Result<u16, MasterError> {
        self.read(|view| Ok::<_, QueryError>(view.row(&LevelKey)?.unwrap_or(1)))
    }

    /// Whether a command may be proposed already.
    pub(crate) fn check_level(&self, command: &Command) -> Result<(), MasterError> {
        // The one that raises the level is of the level that it raises to.
        if command.level() == 1 || matches!(command, Command::SetLevel { .. }) {
            return Ok(());
        }
        check(command.level(), self.level()?)
    }

    /// Leader: raises the level to what every node has, if rollback may be closed.
    pub(crate) async fn raise_level(&self) -> Result<(), MasterError> {
        // While this master alone keeps rollback open, no other is asked: there may be a thousand, and one that hangs.
        let own = Releases { each: [(self.node, Some(self.own_release()))].into(), level: self.level()? };
        if own.finishes_in_ms() != Some(0) {
            return Ok(());
        }
        let releases = self.releases_since(self.clock.monotonic().saturating_sub(REPORT_ROUND)).await?;
        if releases.finishes_in_ms() == Some(0) {
            let level = releases.common();
            tracing::info!(level, "all nodes have had a new feature level for a day");
            self.execute(Command::SetLevel { level }).await?;
        }
        Ok(())
    }

    /// Leader: raises the level now.
    pub(crate) async fn finish_upgrade(&self, dry_run: bool) -> Result<(), MasterError> {
        // There is no way back from it, so a node that has stopped a moment ago must not count: only reports from now on do.
        let asked = self.clock.monotonic();
        if self.level()? < feature_level() {
            self.await_reports(asked).await?;
        }
        let releases = self.releases_since(asked).await?;
        if !releases.is_under_way() {
            return Ok(());
        }
        let behind: Vec<String> = releases.behind().into_iter().map(|node| self.called(node)).collect();
        if !behind.is_empty() {
            let reason = format!(
                "these nodes run an earlier release, or do not answer: {}. Replace their program or start them first, or take one that is \
                 permanently lost out with `cairn admin node rm`, and try again; `cairn admin upgrade status` says what runs where",
                behind.join(", ")
            );
            return Err(Refusal::Invalid(reason).into());
        }
        if !dry_run {
            tracing::info!(level = feature_level(), "an administrator has finished the upgrade");
            self.execute(Command::SetLevel { level: feature_level() }).await?;
        }
        Ok(())
    }

    /// Returns when every node that cannot be asked has reported after `since`, or has had the time to.
    async fn await_reports(&self, since: Duration) -> Result<(), MasterError> {
        loop {
            let (members, now) = (self.members()?, self.clock.monotonic());
            let heard = self.reports.current(&members.membership, now);
            let is_known = |node: &Node| {
                node.state == NodeState::Removed
                    || self.may_speak(node.id)
                    || heard.get(&node.id).is_some_and(|heard| heard.when >= since)
            };
            if members.membership.nodes.values().all(is_known) || now >= since + REPORT_ROUND {
                return Ok(());
            }
            self.clock.sleep(REPORT_ROUND / 20).await;
        }
    }

    /// Leader: an alarm for each node that was taken back to a release without the level in use. Masters do not start then, other roles do.
    pub(crate) fn release_alarms(&self) -> Vec<String> {
        let (Ok(level), Ok(members)) = (self.level(), self.members()) else { return Vec::new() };
        let heard = self.reports.current(&members.membership, self.clock.monotonic());
        let old = heard.into_iter().filter(|(_, heard)| heard.report.level < level);
        let alarm = |node| {
            format!(
                "node {} runs a release from before the last upgrade, and ignores what is new since: replace its program; `cairn admin upgrade \
                 status` says what runs where",
                self.called(node)
            )
        };
        old.map(|(node, _)| alarm(node)).collect()
    }

    /// Leader: has all masters hold rollback open, or end the hold. One that misses this request never learns of it: one holder is enough to keep
    /// the hold, and all holders must be reachable to end it.
    pub(crate) async fn hold_upgrade(&self, hold: bool) -> Result<(), MasterError> {
        let releases = self.releases().await?;
        if hold && !releases.is_under_way() {
            let reason = "no upgrade is under way: all nodes run this release, and masters of earlier ones do not start in this cluster. Hold the next \
                          upgrade when its first node runs the new release";
            return Err(Refusal::Invalid(reason.to_owned()).into());
        }
        let level = if hold { releases.level } else { 0 };
        self.keep_hold(level).map_err(|error| MasterError::Unavailable(format!("it cannot be kept: {error}")))?;
        let others = releases
            .each
            .iter()
            .filter(|(node, report)| **node != self.node && self.may_speak(**node) && report.is_some());
        let told = others.map(|(node, _)| async {
            matches!(self.peers.ask(*node, &PeerRequest::HoldLevel(level)).await, Some(PeerReply::Heard(true)))
        });
        let told = join_all(told).await;
        if !hold && !told.into_iter().all(|heard| heard) {
            let reason = "a master did not answer, and may still hold the upgrade: try again";
            return Err(MasterError::Unavailable(reason.to_owned()));
        }
        Ok(())
    }

    /// Stores whether rollback is held open. Blocks briefly on the disk.
    pub(crate) fn keep_hold(&self, level: u16) -> io::Result<()> {
        self.upgrade.set(level)
    }

    /// This master's release report.
    pub(crate) fn own_release(&self) -> ReleaseReport {
        let up = self.clock.monotonic().saturating_sub(self.upgrade.started);
        ReleaseReport {
            level: feature_level(),
            up_ms: u64::try_from(up.as_millis()).unwrap_or(u64::MAX),
            held: self.upgrade.held.load(Ordering::Relaxed),
        }
    }

    /// The release reports of all nodes.
    pub(crate) async fn releases(&self) -> Result<Releases, MasterError> {
        self.releases_since(Duration::ZERO).await
    }

    /// The same, without reports from before `since` on the monotonic clock.
    async fn releases_since(&self, since: Duration) -> Result<Releases, MasterError> {
        let conf = self.group_members().conf;
        let ids = [conf.voters, conf.voters_outgoing, conf.learners, conf.learners_next].concat();
        let in_group = ids.into_iter().filter_map(|id| u32::try_from(id).ok()).map(NodeId);
        let members = self.members()?;
        let wanted = members.membership.nodes.keys().copied().filter(|node| self.is_master(*node));
        let others: BTreeSet<NodeId> = in_group.chain(wanted).filter(|node| *node != self.node).collect();
        let alone = &alone_at_their_address(&members.membership);
        let ask = |node| async move { (node, if alone.contains(&node) { self.release_of(node).await } else { None }) };
        let reports = join_all(others.into_iter().map(ask));
        let masters = reports.await.into_iter().chain([(self.node, Some(self.own_release()))]);
        let heard = self.reports.current(&members.membership, self.clock.monotonic());
        let reported = |node: &Node| {
            let heard = heard.get(&node.id).filter(|heard| heard.when >= since)?;
            Some(ReleaseReport { level: heard.report.level, up_ms: heard.at_level_ms, held: 0 })
        };
        let nodes = members.membership.nodes.values().filter(|node| node.state != NodeState::Removed);
        // What a master answers replaces what it has reported.
        let each = nodes.map(|node| (node.id, reported(node))).chain(masters).collect();
        Ok(Releases { each, level: self.level()? })
    }

    async fn release_of(&self, node: NodeId) -> Option<ReleaseReport> {
        // One that lacks the level does not know the other question, and would close the connection.
        match self.peers.ask(node, &PeerRequest::Level).await? {
            PeerReply::Level(level) if level >= REPORTING_LEVEL => {}
            PeerReply::Level(level) => return Some(ReleaseReport { level, up_ms: 0, held: 0 }),
            _ => return None,
        }
        match self.peers.ask(node, &PeerRequest::Release).await? {
            PeerReply::Release(report) => Some(report),
            _ => None,
        }
    }
}

/// The nodes that can be asked about themselves: one at the address of a dead node would answer for both.
fn alone_at_their_address(membership: &Membership) -> BTreeSet<NodeId> {
    let mut nodes_at: BTreeMap<&str, usize> = BTreeMap::new();
    for node in membership.nodes.values().filter(|node| node.state != NodeState::Removed) {
        *nodes_at.entry(&node.address).or_default() += 1;
    }
    let is_alone = |node: &&Node| nodes_at.get(node.address.as_str()).is_none_or(|count| *count == 1);
    membership.nodes.values().filter(is_alone).map(|node| node.id).collect()
}

/// Whether a command of level `needed` may be proposed where all masters know `known`.
fn check(needed: u16, known: u16) -> Result<(), MasterError> {
    if needed <= known {
        return Ok(());
    }
    let reason = "the upgrade that brings this is not finished: nodes could still go back to the release before, which does not know it. \
                  `cairn admin upgrade status` says when it will be, and `cairn admin upgrade finish` does it now";
    Err(Refusal::Unsupported(reason.to_owned()).into())
}

#[cfg(test)]
mod tests {
    use super::*;
    use cairn_common::seam::RealDisk;

    #[test]
    fn a_command_that_a_master_may_not_know_is_refused_with_what_to_do() {
        assert_eq!((check(1, 1), check(2, 2), check(2, 3)), (Ok(()), Ok(()), Ok(())));
        let refused = check(3, 2).unwrap_err();
        assert!(!refused.kind().is_retryable() && refused.to_string().contains("admin upgrade finish"), "{refused}");
    }

    #[test]
    fn an_upgrade_is_finished_a_day_after_the_last_master_unless_one_holds_it() {
        let hour = 3_600_000;
        let report = |level, up_hours, held| Some(ReleaseReport { level, up_ms: up_hours * hour, held });
        let releases = |each: &[Option<ReleaseReport>]| Releases {
            each: (1..).map(NodeId).zip(each.iter().copied()).collect(),
            level: feature_level() - 1,
        };
        let (old, new) = (feature_level() - 1, feature_level());
        assert_eq!(releases(&[report(new, 30, 0), report(new, 20, 0)]).finishes_in_ms(), Some(4 * hour));
        assert_eq!(releases(&[report(new, 30, 0), report(new, 24, 0)]).finishes_in_ms(), Some(0));
        assert_eq!(releases(&[report(new, 30, old), report(new, 24, 0)]).finishes_in_ms(), None, "it is held");
        let earlier = releases(&[report(new, 30, old - 1), report(new, 24, 0)]);
        assert_eq!(earlier.finishes_in_ms(), Some(0), "an earlier upgrade was held, and is finished");
        let mixed = releases(&[report(new, 30, 0), report(old, 99, 0), None]);
        assert_eq!((mixed.finishes_in_ms(), mixed.behind()), (None, vec![NodeId(2), NodeId(3)]));
    }

    #[test]
    fn an_upgrade_is_under_way_when_any_node_knows_more_than_is_used() {
        let report = |level| Some(ReleaseReport { level, up_ms: 0, held: 0 });
        let (own, next) = (feature_level(), feature_level() + 1);
        let releases = |other| Releases { each: [(NodeId(1), report(own)), (NodeId(2), other)].into(), level: own };
        assert!(!releases(report(own)).is_under_way() && !releases(None).is_under_way());
        let begun = releases(report(next));
        assert_eq!((begun.is_under_way(), begun.newest(), begun.behind()), (true, next, vec![NodeId(1)]));
    }

    #[test]
    fn a_hold_outlasts_the_process() {
        let folder = tempfile::tempdir().unwrap();
        let open = || UpgradeHold::open(folder.path(), Arc::new(RealDisk), Duration::ZERO).unwrap();
        assert_eq!(open().held.into_inner(), 0);
        open().set(2).unwrap();
        assert_eq!(open().held.into_inner(), 2);
        open().set(0).unwrap();
        assert_eq!(open().held.into_inner(), 0);
    }
}
