//! Connections to the other masters, by their addresses in the state, or by newer ones that they have sent.

use super::MasterSeams;
use super::introductions::Introduction;
use crate::server::peers::{PeerReply, PeerRequest};
use crate::state::MembershipIndex;
use arc_swap::ArcSwapOption;
use cairn_common::ids::{ClusterId, NodeId};
use cairn_common::membership::{Membership, Node};
use cairn_common::net::FrameClient;
use cairn_common::net::handshake::{PeerCredential, SecretSlot};
use cairn_common::wire::frame::Service;
use cairn_common::wire::{decode, encode};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

/// How long another master may take to answer a question.
const PATIENCE: Duration = Duration::from_secs(1);

/// Connections to the other masters.
pub(crate) struct PeerConnections {
    pub(crate) node: NodeId,
    /// A number that no other process has, nor had, which runs as this node.
    pub(crate) run: u64,
    pub(super) address: Option<String>,
    pub(super) credential: PeerCredential,
    /// What it may have to prove itself with instead.
    pub(super) next_secret: SecretSlot,
    pub(super) cluster: ClusterId,
    pub(crate) seams: MasterSeams,
    pub(super) members: Arc<ArcSwapOption<MembershipIndex>>,
    pub(super) joined: Option<Membership>,
    /// The last one of each master that has sent any.
    pub(super) introductions: Mutex<BTreeMap<NodeId, Arc<Introduction>>>,
    pub(super) links: Mutex<BTreeMap<NodeId, Arc<FrameClient>>>,
}

impl PeerConnections {
    /// A connection to a master, if it is known where it is.
    pub(crate) fn link(&self, node: NodeId) -> Option<Arc<FrameClient>> {
        if node == self.node {
            return None;
        }
        let address = self.address_of(node)?;
        let mut links = self.links.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(link) = links.get(&node).filter(|link| link.address() == address) {
            return Some(Arc::clone(link));
        }
        let link = self.connect(address);
        links.insert(node, Arc::clone(&link));
        Some(link)
    }

    /// Closes the connections to all but these masters, as soon as nothing uses them.
    pub(crate) fn keep_links(&self, nodes: &[NodeId]) {
        self.links.lock().unwrap_or_else(PoisonError::into_inner).retain(|node, _| nodes.contains(node));
    }

    /// Asks another master; `None`: no readable answer came within a second.
    pub(crate) async fn ask(&self, node: NodeId, request: &PeerRequest) -> Option<PeerReply> {
        self.ask_on(&*self.link(node)?, request).await
    }

    /// The same on a connection of its own: a master ends one that brings Raft's messages from a node that it does not know.
    pub(super) async fn ask_apart(&self, address: String, request: &PeerRequest) -> Option<PeerReply> {
        self.ask_on(&self.connect(address), request).await
    }

    async fn ask_on(&self, link: &FrameClient, request: &PeerRequest) -> Option<PeerReply> {
        let answer = tokio::select! {
            biased;
            answer = link.call(Service::Raft, encode(request).into()) => answer.ok()?,
            () = self.seams.clock.sleep(PATIENCE) => return None,
        };
        decode(&answer).ok()
    }

    /// The nodes that can say whether another process runs as this node: the other voters, or the masters that it joined while it has no state that
    /// names any.
    pub(crate) fn witnesses(&self, voters: &[u64]) -> Vec<NodeId> {
        let joined = self.joined.iter().filter(|_| voters.is_empty()).flat_map(|joined| joined.nodes.values());
        let joined = joined.filter(|node| node.is_master()).map(|node| node.id);
        let voters = voters.iter().filter_map(|id| u32::try_from(*id).ok()).map(NodeId);
        voters.chain(joined).filter(|node| *node != self.node).collect()
    }

    /// A connection to whichever process is at the address that is known for this node, if this process is elsewhere.
    pub(crate) fn link_to_own_address(&self) -> Option<Arc<FrameClient>> {
        let address =
            self.address_of(self.node).filter(|known| !known.is_empty() && Some(known) != self.address.as_ref())?;
        Some(self.connect(address))
    }

    /// A node as operators see it: its name, and its number, by which it is known elsewhere. Each may be the other of another node.
    pub(crate) fn called(&self, node: NodeId) -> String {
        self.look_up(node, |known| format!("{} ({node})", known.name)).unwrap_or_else(|| node.to_string())
    }

    /// The same with its address, for the operator.
    pub(crate) fn where_is(&self, node: NodeId) -> String {
        let address = self.address.clone().filter(|_| node == self.node).or_else(|| self.address_of(node));
        let found = address.and_then(|address| self.look_up(node, |known| format!("{} ({address})", known.name)));
        found.unwrap_or_else(|| node.to_string())
    }

    pub(super) fn address_of(&self, node: NodeId) -> Option<String> {
        if let Some(sent) = self.last_introduction(node)
            && self.members.load().as_ref().is_some_and(|members| sent.is_of_latest_start(&members.membership))
        {
            return Some(sent.node.address.clone());
        }
        self.look_up(node, |known| known.address.clone())
    }

    pub(super) fn note_introduction(&self, from: NodeId, introduction: Introduction) {
        self.introductions.lock().unwrap_or_else(PoisonError::into_inner).insert(from, Arc::new(introduction));
    }

    /// What a member has said of itself, while that is newer than what is known here.
    pub(super) fn introduction(&self, node: NodeId) -> Option<Arc<Introduction>> {
        let sent = self.last_introduction(node)?;
        let members = self.members.load();
        sent.is_news(members.as_ref().map(|members| &members.membership), self.joined.as_ref()).then_some(sent)
    }

    fn last_introduction(&self, node: NodeId) -> Option<Arc<Introduction>> {
        self.introductions.lock().unwrap_or_else(PoisonError::into_inner).get(&node).cloned()
    }

    fn look_up<T>(&self, node: NodeId, what: impl FnOnce(&Node) -> T) -> Option<T> {
        if let Some(introduction) = self.introduction(node) {
            return Some(what(&introduction.node));
        }
        let members = self.members.load();
        let known = members.as_ref().and_then(|members| members.membership.nodes.get(&node));
        let joined = self.joined.as_ref().and_then(|joined| joined.nodes.get(&node));
        known.or(joined).map(what)
    }

    /// A new connection to whichever process is at `address`.
    pub(crate) fn connect(&self, address: String) -> Arc<FrameClient> {
        let client = FrameClient::new(
            address,
            Arc::clone(&self.seams.transport),
            Arc::clone(&self.seams.clock),
            Arc::clone(&self.seams.random),
            self.credential.clone(),
            Some(self.cluster),
        );
        Arc::new(client.with_next_secret(self.next_secret.clone()))
    }
}
