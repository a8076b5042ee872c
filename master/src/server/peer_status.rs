//! A master's dealings with the others: which may send to it, what they report, and whether they agree.

use super::open::end_process;
use super::{MasterServer, PeerConnections};
use crate::raft::{ConfState, is_answer_to_tick};
use crate::server::disk_reserve::SpaceLevel;
use crate::server::peers::{LogProgress, MemberReport, PeerReply, SnapshotTag};
use crate::server::state_digests::StateDigest;
use cairn_common::ids::NodeId;
use cairn_common::net::FrameClient;
use cairn_common::wire;
use cairn_common::wire::master::MasterError;
use raft::eraftpb::{Message, MessageType};
use std::sync::Arc;
use std::time::Duration;

impl MasterServer {
    /// Whether a node may speak in the group: it should be in it, or still is. One that is leaving hands over first, and must
    /// be heard until it is out. One that came while this master was away introduces itself.
    pub(crate) fn may_speak(&self, node: NodeId) -> bool {
        let ConfState { voters, voters_outgoing, learners, .. } = self.group.members().conf;
        let id = u64::from(node.0);
        self.is_master(node)
            || [voters, voters_outgoing, learners].iter().any(|members| members.contains(&id))
            || self.peers.introduction(node).is_some()
    }

    /// Whether a node should be in the group. A master without a state trusts any holder of a node's key.
    pub(crate) fn is_master(&self, node: NodeId) -> bool {
        let members = self.members.load();
        let Some(members) = members.as_ref() else { return true };
        let known = members.membership.nodes.get(&node);
        known.is_some_and(|node| node.is_master())
    }

    /// A node as operators see it: `name (id)`.
    pub(crate) fn called(&self, node: NodeId) -> String {
        self.peers.called(node)
    }

    /// A connection to another master, if it is known where it is.
    pub(crate) fn link(&self, node: NodeId) -> Option<Arc<FrameClient>> {
        self.peers.link(node)
    }

    /// What the machine's clock says, whether or not it is trusted; milliseconds since 1970.
    pub(crate) fn own_ms(&self) -> u64 {
        self.time.own_ms()
    }

    /// Another member's known log progress: from its own reports, under any leader, and from replication, if this one leads.
    pub(crate) fn reached_by(&self, node: NodeId) -> LogProgress {
        let members = self.group.members();
        let matched = members.progress.iter().find(|member| member.node == node).map(|member| member.matched);
        self.runs.sign(node).reached.or(LogProgress { term: 0, index: matched.unwrap_or(0) })
    }

    /// This member's report about itself.
    pub(crate) fn sign(&self) -> MemberReport {
        let status = self.group.status();
        let reached = LogProgress { term: status.term, index: status.applied };
        MemberReport { reached, has_room: self.disk.room() == SpaceLevel::Enough }
    }

    /// Whether another member has free space on its disk, as far as is known.
    pub(crate) fn has_room(&self, node: NodeId) -> bool {
        self.runs.sign(node).has_room
    }

    /// The voters other than this member.
    pub(crate) fn other_voters(&self) -> Vec<NodeId> {
        let voters = self.group.members().conf.voters;
        let nodes = voters.iter().filter_map(|id| u32::try_from(*id).ok()).map(NodeId);
        nodes.filter(|node| *node != self.node).collect()
    }

    /// How many vote in the group.
    pub(crate) fn voters(&self) -> usize {
        self.group.members().conf.voters.len()
    }

    /// Digests of this master's state at some places of the log.
    pub(crate) fn checkpoints(&self) -> Vec<StateDigest> {
        self.checkpoints.all()
    }

    /// That this master's state and another's differ, as far as it knows.
    pub(crate) fn divergence(&self) -> Option<Arc<String>> {
        self.divergence.load_full()
    }

    pub(crate) fn set_divergence(&self, found: Option<String>) {
        if let Some(found) = found.as_ref().filter(|_| self.divergence().is_none()) {
            tracing::error!(found, "alarm");
        }
        self.divergence.store(found.map(Arc::new));
    }

    /// Ends the process: its state must no longer be read or written.
    pub(crate) fn end_process(&self, reason: String) {
        end_process(reason);
    }

    /// Whether the sending process is the one that is accepted as this node: see `process_fence`.
    pub(crate) fn hears(&self, node: NodeId, run: u64) -> bool {
        if node == self.node { run == self.peers.run } else { self.runs.admit(node, run, self.clock.monotonic()) }
    }

    /// The same, and records the node's report.
    pub(crate) fn hears_from(&self, node: NodeId, run: u64, sign: MemberReport) -> bool {
        let is_heard = self.hears(node, run);
        if is_heard {
            self.runs.note(node, sign);
        }
        is_heard
    }

    /// For how long another master has shown no sign of life; `None`: it never did.
    pub(crate) fn silence_of_master(&self, node: NodeId) -> Option<Duration> {
        self.runs.silence(node, self.clock.monotonic())
    }

    /// For how long another master has not answered this leader's heartbeats; `None`: it never did. Its own signs of life do not show that it can be
    /// reached, or that it takes part.
    pub(crate) fn unanswered_by(&self, node: NodeId) -> Option<Duration> {
        self.runs.unanswered(node, self.clock.monotonic())
    }

    /// Whether it would be, if it spoke now.
    pub(crate) fn would_admit(&self, node: NodeId, run: u64) -> bool {
        if node == self.node { run == self.peers.run } else { self.runs.would_admit(node, run, self.clock.monotonic()) }
    }

    /// The connections to the other masters.
    pub(crate) fn peers(&self) -> &PeerConnections {
        &self.peers
    }

    /// Takes messages of another member.
    pub(crate) async fn receive_raft(self: &Arc<Self>, from: NodeId, messages: Vec<Message>) {
        if messages.iter().any(is_answer_to_tick) {
            self.runs.note_answer(from);
        }
        if self.group.would_begin_read_round(&messages) {
            // Requests that are ready to run come in time for that round, which costs as much for one as for all.
            tokio::task::yield_now().await;
        }
        for message in messages {
            if message.from != u64::from(from.0) {
                tracing::warn!(from = self.called(from), "a Raft message on behalf of another node");
                continue;
            }
            // Many a second come for a dead master at whose address this one is now.
            if message.to != u64::from(self.node.0) {
                tracing::debug!(from = self.called(from), to = message.to, "a Raft message for another node");
                continue;
            }
            if message.get_msg_type() == MessageType::MsgSnapshot {
                tokio::spawn(Arc::clone(self).take_over(from, message));
            } else if let Err(error) = self.group.step(message) {
                tracing::debug!(%error, "a Raft message was lost");
            }
        }
    }

    /// Fetches the state that a snapshot's message is about, then lets Raft have the message.
    async fn take_over(self: Arc<Self>, from: NodeId, message: Message) {
        let tag: SnapshotTag = match wire::decode(&message.get_snapshot().data) {
            Ok(tag) => tag,
            Err(error) => {
                return tracing::warn!(%error, from = self.called(from), "a snapshot's message cannot be read");
            }
        };
        let Some(link) = self.peers.link(from) else { return };
        // One at a time: a second message about the same state comes when the first was slow.
        let Some(_only) = self.staging.begin() else { return };
        tracing::info!(from = self.called(from), index = tag.position.index, "taking over the state of another master");
        match self.staging.fetch(&self.stores, (link.as_ref(), self.clock.as_ref()), tag, message).await {
            Ok(message) => {
                if let Err(error) = self.group.step(message) {
                    tracing::debug!(%error, "a snapshot's message was lost");
                }
            }
            Err(error) => {
                tracing::warn!(%error, from = self.called(from), "the state was not taken over; the leader will offer it again")
            }
        }
    }

    /// A picture of the state as it is now, to be given away. Blocks another thread while it is taken.
    pub(crate) async fn begin_snapshot(&self) -> Result<SnapshotTag, MasterError> {
        let snapshots = Arc::clone(&self.snapshots);
        self.scans.run(move || snapshots.begin()).await
    }

    /// Whether a snapshot is now given as files. Blocks another thread while they are flushed.
    pub(crate) async fn snapshot_as_files(&self, id: u64) -> bool {
        self.snapshots.switch_in_turn(id).await
    }

    /// A page of a snapshot that another member fetches. Blocks while it is read.
    pub(crate) async fn snapshot_page(&self, id: u64, page: u64) -> PeerReply {
        let snapshots = Arc::clone(&self.snapshots);
        self.scans.run(move || snapshots.page(id, page)).await
    }
}
