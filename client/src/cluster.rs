//! The cluster as a client sees it: rings to place chunks with, and a connection to each chunkserver.

use crate::client::LocalNode;
use crate::reachability;
use crate::relay::{Relay, RelayedChunkserver};
use cairn_common::coding::Coding;
use cairn_common::ids::{Epoch, NodeId};
use cairn_common::membership::{Membership, Node};
use cairn_common::net::handshake::PeerCredential;
use cairn_common::net::{Downlink, FrameClient, Liveness, RemoteChunkserver, Uplink, WindowTurn};
use cairn_common::ring::{Ring, RingError};
use cairn_common::seam::{Clock, Random, Transport};
use cairn_common::wire::chunk::ChunkService;
use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

/// How long a client that has a relay waits for a chunkserver to answer directly. One that takes longer is no better way.
const GREETING_PATIENCE: Duration = Duration::from_secs(1);

/// One state of the cluster. Immutable; a newer one replaces it.
pub struct ClusterView {
    membership: Membership,
    ring: Option<Arc<Ring>>,
    coding: Option<Arc<Coding>>,
}

impl ClusterView {
    /// The membership, as the masters reported it.
    pub fn membership(&self) -> &Membership {
        &self.membership
    }

    /// The ring that writers use. `None`: no chunkserver serves yet.
    pub fn ring(&self) -> Option<&Arc<Ring>> {
        self.ring.as_ref()
    }

    /// How chunks are coded. `None`: the cluster never had a code.
    pub fn coding(&self) -> Option<&Coding> {
        self.coding.as_deref()
    }

    /// The number of that ring.
    pub fn epoch(&self) -> Epoch {
        self.membership.epoch()
    }

    /// What a newer view can be made from.
    pub(crate) fn known(&self) -> (&Membership, Option<Arc<Coding>>) {
        (&self.membership, self.coding.clone())
    }

    /// Base URLs of the masters.
    pub(crate) fn masters(&self) -> Vec<String> {
        let nodes = self.membership.nodes.values();
        let masters = nodes.filter(|node| node.is_master());
        masters.map(|node| node.address.clone()).collect()
    }

    /// A view of `membership`, with the ring of `before` if it is still the same.
    pub(crate) fn new(
        (membership, coding): (Membership, Option<Arc<Coding>>),
        before: Option<&ClusterView>,
    ) -> Result<ClusterView, RingError> {
        let known = before.and_then(|before| before.ring.clone());
        let ring = match (membership.ring(), known) {
            (None, _) => None,
            (Some(spec), Some(known)) if known.spec() == spec => Some(known),
            (Some(spec), _) => Some(Ring::new(spec.clone())?),
        };
        Ok(ClusterView { membership, ring, coding })
    }
}

/// Connections to chunkservers, kept for as long as their addresses stay the same.
pub(crate) struct ChunkserverConnections {
    transport: Arc<dyn Transport>,
    clock: Arc<dyn Clock>,
    random: Arc<dyn Random>,
    local: Option<LocalNode>,
    /// Of a client that knows the cluster by one address.
    relay: Option<Arc<Relay>>,
    /// For the reads of a client that is no node.
    downlink: Option<Downlink>,
    /// For its puts, unless it has a better way on a slow line.
    uplink: Option<Arc<Uplink>>,
    remote: Mutex<BTreeMap<NodeId, (String, Arc<RemoteChunkserver>)>>,
}

impl ChunkserverConnections {
    pub(crate) fn new(
        transport: Arc<dyn Transport>,
        clock: Arc<dyn Clock>,
        random: Arc<dyn Random>,
        local: Option<LocalNode>,
    ) -> ChunkserverConnections {
        let remote = Mutex::new(BTreeMap::new());
        ChunkserverConnections { transport, clock, random, local, relay: None, downlink: None, uplink: None, remote }
    }

    /// The same for a client that is no node. It takes no more than one client's share of a chunkserver, and its line may be slow.
    pub(crate) fn outside(self) -> ChunkserverConnections {
        ChunkserverConnections { downlink: Some(Downlink::default()), uplink: Some(Arc::default()), ..self }
    }

    /// The line on which its reads queue, if it was made [`outside`](Self::outside).
    pub(crate) fn downlink(&self) -> Option<&Downlink> {
        self.downlink.as_ref()
    }

    /// The line on which its puts queue.
    pub(crate) fn uplink(&self) -> Option<&Uplink> {
        self.uplink.as_deref()
    }

    /// Waits until the line has room for a read of `length` bytes, with its hedges. `None`: in a node. Cancel-safe.
    pub(crate) async fn read_turn(&self, length: u32) -> Option<WindowTurn<'_>> {
        Some(self.downlink()?.window.admit(length as usize, &*self.clock).await)
    }

    /// The same for a client that has a relay.
    pub(crate) fn with_relay(self, relay: Arc<Relay>) -> ChunkserverConnections {
        // The relay takes each chunk once. So a put that is slow had better fail, and go there.
        let uplink = self.uplink.filter(|_| !relay.may_carry_chunks());
        ChunkserverConnections { relay: Some(relay), uplink, ..self }
    }

    /// The relay, whichever way chunks go.
    pub(crate) fn any_relay(&self) -> Option<&Arc<Relay>> {
        self.relay.as_ref()
    }

    /// The relay, while chunks go through it.
    pub(crate) fn relay(&self) -> Option<&Arc<Relay>> {
        self.relay.as_ref().filter(|relay| relay.carries_chunks())
    }

    /// Before chunks are moved: finds out once whether they can go past the relay. Cancel-safe.
    pub(crate) async fn choose_route(&self, view: &ClusterView) {
        let Some(relay) = &self.relay else { return };
        // A handshake, for on another network the same address may be anything.
        let greets = async |node: &Node| {
            let (transport, clock, random) =
                (Arc::clone(&self.transport), Arc::clone(&self.clock), Arc::clone(&self.random));
            let (anybody, cluster) = (PeerCredential::anonymous(), Some(view.membership.cluster));
            FrameClient::new(node.address.clone(), transport, clock, random, anybody, cluster).hello().await.is_ok()
        };
        let reaches = async {
            let greetings = FuturesUnordered::new();
            for node in reachability::asked(&view.membership) {
                greetings.push(greets(node));
            }
            tokio::select! {
                biased;
                any = greetings.any(std::future::ready) => any,
                () = self.clock.sleep(GREETING_PATIENCE) => false,
            }
        };
        relay.choose_route(reaches).await;
    }

    /// After a direct transfer has failed: whether it can be repeated through the relay.
    pub(crate) fn fall_back(&self) -> bool {
        self.relay.as_ref().is_some_and(|relay| relay.fall_back())
    }

    /// Whether a chunkserver runs in this process.
    pub(crate) fn has_local(&self) -> bool {
        self.local.is_some()
    }

    /// The chunkserver in this process.
    pub(crate) fn local_node(&self) -> Option<NodeId> {
        self.local.as_ref().map(|local| local.node)
    }

    /// The chunkserver that is the fewest hops away: in this process, or in that of the relay.
    pub(crate) fn nearest(&self) -> Option<NodeId> {
        self.local_node().or_else(|| self.relay()?.local_node())
    }

    /// Whether it is this one that runs in this process.
    pub(crate) fn is_local(&self, node: NodeId) -> bool {
        self.local.as_ref().is_some_and(|local| local.node == node)
    }

    /// Whether a chunkserver is known to answer nothing.
    pub(crate) fn hangs(&self, node: NodeId) -> bool {
        let remote = self.remote.lock().unwrap_or_else(PoisonError::into_inner);
        remote.get(&node).and_then(|(_, chunkserver)| chunkserver.liveness()).is_some_and(Liveness::hangs)
    }

    /// A count that grows while bytes of a chunkserver arrive.
    pub(crate) fn heard(&self, node: NodeId) -> u64 {
        let remote = self.remote.lock().unwrap_or_else(PoisonError::into_inner);
        remote.get(&node).and_then(|(_, chunkserver)| chunkserver.liveness()).map_or(0, Liveness::heard)
    }

    /// The network.
    pub(crate) fn transport(&self) -> &dyn Transport {
        self.transport.as_ref()
    }

    /// A connection to a chunkserver. `None`: the membership does not know it.
    pub(crate) fn chunkserver(&self, view: &ClusterView, node: NodeId) -> Option<Arc<dyn ChunkService>> {
        if let Some(local) = self.local.as_ref().filter(|local| local.node == node) {
            return Some(Arc::clone(&local.chunkserver));
        }
        if let Some(relay) = self.relay() {
            return Some(Arc::new(RelayedChunkserver { relay: Arc::clone(relay), node }));
        }
        let address = &view.membership.nodes.get(&node)?.address;
        let mut remote = self.remote.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((known, chunkserver)) = remote.get(&node)
            && known == address
        {
            return Some(Arc::clone(chunkserver) as Arc<dyn ChunkService>);
        }
        let chunkserver = RemoteChunkserver::new(
            address.clone(),
            Arc::clone(&self.transport),
            Arc::clone(&self.clock),
            Arc::clone(&self.random),
            PeerCredential::anonymous(),
            Some(view.membership.cluster),
        );
        let chunkserver = Arc::new(if self.downlink.is_some() {
            chunkserver.bounded().behind(self.uplink.clone())
        } else {
            chunkserver
        });
        remote.insert(node, (address.clone(), Arc::clone(&chunkserver)));
        Some(chunkserver)
    }
}
