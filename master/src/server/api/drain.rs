//! Draining and removing nodes at an operator's request. Heartbeats show what the state cannot: whether the other nodes have enough free space,
//! and whether the node is empty.

use super::request::Request;
use crate::query;
use crate::server::MasterServer;
use cairn_common::ids::{Epoch, NodeId};
use cairn_common::membership::NodeState;
use cairn_common::remedy::FORCE_REMOVAL_TEXT;
use cairn_common::wire::command::{Command, Refusal};
use cairn_common::wire::master::{MasterError, MasterReply};
use std::sync::PoisonError;

impl MasterServer {
    /// Takes a node out of the ring if the others have space for what it holds, or back in. `what_if`: only reports whether it would.
    pub(super) async fn drain(
        &self,
        request: &Request<'_>,
        node: NodeId,
        undo: bool,
        what_if: bool,
    ) -> Result<MasterReply, MasterError> {
        if !self.status().leading {
            return Err(self.not_leading());
        }
        if !undo {
            self.check_room_without(node)?;
        }
        let request = &Request { dry_run: request.dry_run || what_if, ..*request };
        self.execute_for(request, Command::DrainNode { node, undo }).await.map(MasterReply::Done)
    }

    /// Forgets a node that is out of the ring and has reported that it holds nothing which others need.
    pub(super) async fn remove_node(
        &self,
        request: &Request<'_>,
        node: NodeId,
        force: bool,
    ) -> Result<MasterReply, MasterError> {
        if !self.status().leading {
            return Err(self.not_leading());
        }
        let members = self.members()?;
        let known = members.membership.nodes.get(&node).ok_or(Refusal::NoSuchNode(node))?;
        if node == self.node {
            let reason = "this node leads the masters: let another lead first, by restarting this one".to_owned();
            return Err(Refusal::Invalid(reason).into());
        }
        let in_ring = known.roles.chunkserver && known.state == NodeState::Live;
        if in_ring && force {
            return self.forget_node(request, node).await;
        }
        let emptied = self.emptied(node) >= members.membership.epoch();
        let was_needed = known.roles.chunkserver && known.state == NodeState::Draining;
        if was_needed && !force && (!emptied || members.membership.rings.len() > 1 || self.has_lost_chunks()?) {
            let reason = "the node may hold chunks that others still have to fetch, and without it files are lost that have no other replica \
                          (if it is down, `cairn admin damaged --unavailable` lists them): wait until `cairn admin status` says that it is drained";
            return Err(Refusal::Invalid(format!("{reason}{FORCE_REMOVAL_TEXT}")).into());
        }
        self.execute_for(request, Command::RemoveNode { node }).await.map(MasterReply::Done)
    }

    /// Forgets a node of the ring immediately, if it is gone.
    async fn forget_node(&self, request: &Request<'_>, node: NodeId) -> Result<MasterReply, MasterError> {
        if !self.is_silent(node)? {
            let reason = format!(
                "node {} runs, or did some seconds ago, and holds chunks: if it has just died, repeat this in a moment. Otherwise move them to other nodes first with `cairn admin node drain`, or stop it if it is never to \
                 run again",
                self.called(node)
            );
            return Err(Refusal::Invalid(reason).into());
        }
        self.execute_for(request, Command::ForgetNode { node }).await.map(MasterReply::Done)
    }

    /// Makes a join token for a node that replaces one that is gone. The old one stays until the other has joined: it may still return.
    pub(super) async fn replace_node(&self, request: &Request<'_>, node: NodeId) -> Result<MasterReply, MasterError> {
        self.must_lead()?;
        let members = self.members()?;
        let known = members.membership.nodes.get(&node).filter(|known| known.state != NodeState::Removed);
        let known = known.ok_or(Refusal::NoSuchNode(node))?;
        if !self.is_silent(node)? {
            let reason = format!(
                "node {} runs, or did some seconds ago: if it has just died, repeat this in a moment. To replace one that runs, let the new node join first (`cairn admin join-token create`), then `cairn admin node drain` this \
                 one; or stop it, if its disks are to move to the new machine",
                known.name
            );
            return Err(Refusal::Invalid(reason).into());
        }
        // A new machine that died before it had taken the place: the one that it was to replace is meant.
        if known.state == NodeState::Joining
            && let Some((old, _)) = self.read(query::replaced_nodes)?.into_iter().find(|(_, new)| *new == node)
        {
            let token = Box::pin(self.replace_node(request, old)).await?;
            // Afterwards: the caller would have to be authorized again.
            if !request.dry_run {
                self.execute(Command::ForgetNode { node }).await?;
            }
            return Ok(token);
        }
        self.create_join_token(request, Some(known.roles.of_replacement()), Some(node)).await
    }

    /// The newest ring at which a node has reported that it holds nothing for others.
    fn emptied(&self, node: NodeId) -> Epoch {
        let heartbeats = self.heartbeats.lock().unwrap_or_else(PoisonError::into_inner);
        heartbeats.get(&node).map_or(Epoch(0), |(_, heartbeat)| heartbeat.upkeep.emptied)
    }
}
