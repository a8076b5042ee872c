//! The Raft group, for operators. Only the leader knows the other members' progress.

use super::request::Request;
use crate::group_plan;
use crate::query;
use crate::server::MasterServer;
use cairn_common::ids::NodeId;
use cairn_common::text::shell_word;
use cairn_common::wire::command::{Command, Refusal};
use cairn_common::wire::master::{MasterError, MasterMember, MasterReply, MasterRole, MastersStatus};
use std::collections::BTreeSet;
use std::time::Duration;

/// Websites that an alarm names at a time.
const HIDDEN_WEBSITES_MAX: usize = 10;
/// How long a removal waits for the voters to answer, and the pause between its looks.
const REMOVAL_PATIENCE: Duration = Duration::from_secs(2);
const REMOVAL_PAUSE: Duration = Duration::from_millis(100);

impl MasterServer {
    /// The group as this master sees it, which must lead.
    pub(super) fn masters(&self) -> Result<MasterReply, MasterError> {
        self.must_lead()?;
        let (members, group, status) = (self.members()?, self.group_members(), self.status());
        let nodes = &members.membership.nodes;
        let in_group = group.progress.iter().map(|member| member.node);
        let wanted = nodes.values().filter(|node| node.roles.master).map(|node| node.id);
        let all: BTreeSet<NodeId> = in_group.chain(wanted).collect();
        let member = |node: NodeId| {
            let progress = group.progress.iter().find(|member| member.node == node);
            let known = nodes.get(&node);
            let votes = group.conf.voters.contains(&u64::from(node.0));
            MasterMember {
                node,
                name: known.map(|node| node.name.clone()).unwrap_or_default(),
                address: known.map(|node| node.address.clone()).unwrap_or_default(),
                role: match progress {
                    // For a moment after an election there is no progress yet.
                    _ if node == self.node => MasterRole::Leader,
                    _ if votes => MasterRole::Voter,
                    None => MasterRole::Waiting,
                    Some(_) => MasterRole::Learner,
                },
                matched: progress.map_or(0, |progress| progress.matched),
                active: progress.is_some_and(|progress| progress.active),
            }
        };
        let is_removed = |node: &NodeId| {
            let state = nodes.get(node).map(|node| node.state);
            let is_member = group.progress.iter().any(|member| member.node == *node);
            state == Some(cairn_common::membership::NodeState::Removed) && !is_member
        };
        Ok(MasterReply::Masters(Box::new(MastersStatus {
            leader: self.node,
            term: status.term,
            voters_wanted: members.membership.voters,
            last: group.last,
            settled: group_plan::is_settled(&members.membership, &group.conf),
            members: all.into_iter().filter(|node| !is_removed(node)).map(member).collect(),
        })))
    }

    /// Alarms for operators, one line each.
    pub(super) async fn alarms(&self) -> Vec<String> {
        let divergence = self.divergence().map(|found| found.as_ref().clone());
        let own = [divergence, self.backup_alarm(), self.journal_alarm()];
        let others = self.webhook_alarms().into_iter().chain(self.website_alarms().await).chain(self.release_alarms());
        self.watch
            .alarms()
            .into_iter()
            .chain(own.into_iter().flatten())
            .chain(self.node_alarms())
            .chain(self.group_alarms())
            .chain(others)
            .collect()
    }

    /// Websites whose hosts show another tenant's, because it is not configured which part of a host names a bucket.
    async fn website_alarms(&self) -> Vec<String> {
        if self.website_domain.is_some() {
            return Vec::new();
        }
        let hidden =
            self.read_on_pool(|view| query::hidden_websites(view, HIDDEN_WEBSITES_MAX)).await.unwrap_or_default();
        let alarm = |(hidden, shown)| {
            format!(
                "the host {hidden} shows the website of bucket {shown}, which is another tenant's and older, and not that of the bucket of its name: start \
                 masters and gateways with --website-domain"
            )
        };
        hidden.into_iter().map(alarm).collect()
    }

    /// Transfers leadership to a voter.
    pub(super) fn hand_over(&self, request: &Request<'_>, to: NodeId) -> Result<MasterReply, MasterError> {
        let before = self.masters()?;
        if !self.group_members().conf.voters.contains(&u64::from(to.0)) {
            let to = self.called(to);
            return Err(Refusal::Invalid(format!("node {to} does not vote in the Raft group")).into());
        }
        if to != self.node && !request.dry_run {
            self.transfer_leader(to)?;
        }
        Ok(before)
    }

    /// Refuses a command that takes a voter out while the majority depends on it.
    pub(crate) async fn check_majority_after(&self, command: &Command) -> Result<(), MasterError> {
        let node = match *command {
            // Not if it is repeated after a lost answer.
            Command::SetMaster { node, master: false } if self.is_master(node) => node,
            Command::RemoveNode { node } | Command::ForgetNode { node } => node,
            _ => return Ok(()),
        };
        let begun = self.clock.monotonic();
        loop {
            self.must_lead()?;
            let members = self.members()?;
            // Only answers since the command came: a voter may have died a moment before.
            let waited = self.clock.monotonic().saturating_sub(begun);
            let has_answered = |voter: &NodeId| self.unanswered_by(*voter).is_some_and(|silence| silence < waited);
            let active = self.other_voters().into_iter().filter(has_answered).chain([self.node]).collect();
            let missed = group_plan::missed_without(&members.membership, &self.group_members().conf, &active, node);
            let Some(silent) = missed.and_then(|silent| members.membership.nodes.get(&silent)) else { return Ok(()) };
            if waited >= REMOVAL_PATIENCE {
                // Of two silent ones, each would wait for the removal of the other.
                if !active.contains(&node) {
                    return Ok(());
                }
                let reason = format!(
                    "without {} the masters would have no majority, because {} does not answer. Start that one first; if it is lost, take it \
                     out first: `cairn admin master remove {}`",
                    self.called(node),
                    silent.name,
                    shell_word(&silent.name)
                );
                return Err(Refusal::Invalid(reason).into());
            }
            self.clock.sleep(REMOVAL_PAUSE).await;
        }
    }

    pub(crate) fn must_lead(&self) -> Result<(), MasterError> {
        let status = self.status();
        if status.leading {
            return Ok(());
        }
        let members = self.members()?;
        let leader = status.leader.and_then(|leader| members.membership.nodes.get(&leader));
        Err(MasterError::NotLeader { leader: leader.map(|node| node.address.clone()) })
    }
}
