//! Connections to the other chunkservers, and to the masters, as upkeep uses them.

use super::view::ClusterView;
use cairn_common::chunk::ChunkAddress;
use cairn_common::ids::{ClusterId, NodeId, Slot};
use cairn_common::net::RemoteChunkserver;
use cairn_common::net::handshake::PeerCredential;
use cairn_common::seam::{Clock, Random, Transport};
use cairn_common::wire::Extensible;
use cairn_common::wire::chunk::ChunkService;
use cairn_common::wire::coding::GetLostChunks;
use cairn_common::wire::master::{Actor, Call, CallContext, Caller, Master, MasterCall, MasterError, call};
use cairn_common::wire::repair::{CompareSlots, GetUnreferenced, Placement, ReferencePage, SlotsDiff};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

/// Connections to other chunkservers.
pub(crate) trait ChunkserverConnector: Send + Sync {
    /// A connection to the node at this base URL.
    fn at(&self, node: NodeId, address: &str) -> Arc<dyn ChunkService>;
}

/// Connections over the network. They are kept for as long as an address stays the same; tokens say what may be asked.
pub(crate) struct RemoteChunkservers {
    cluster: ClusterId,
    transport: Arc<dyn Transport>,
    clock: Arc<dyn Clock>,
    random: Arc<dyn Random>,
    links: Mutex<BTreeMap<NodeId, Arc<RemoteChunkserver>>>,
}

impl RemoteChunkservers {
    pub(crate) fn new(
        cluster: ClusterId,
        transport: Arc<dyn Transport>,
        clock: Arc<dyn Clock>,
        random: Arc<dyn Random>,
    ) -> RemoteChunkservers {
        RemoteChunkservers { cluster, transport, clock, random, links: Mutex::default() }
    }
}

impl ChunkserverConnector for RemoteChunkservers {
    fn at(&self, node: NodeId, address: &str) -> Arc<dyn ChunkService> {
        let mut links = self.links.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(link) = links.get(&node).filter(|link| link.address() == address) {
            return Arc::clone(link) as Arc<dyn ChunkService>;
        }
        let link = Arc::new(RemoteChunkserver::new(
            address.to_owned(),
            Arc::clone(&self.transport),
            Arc::clone(&self.clock),
            Arc::clone(&self.random),
            PeerCredential::anonymous(),
            Some(self.cluster),
        ));
        links.insert(node, Arc::clone(&link));
        link
    }
}

/// The masters and chunkservers that upkeep calls.
pub(crate) struct Peers {
    node: NodeId,
    master: Arc<dyn Master>,
    chunkservers: Box<dyn ChunkserverConnector>,
}

impl Peers {
    /// On behalf of `node`.
    pub(crate) fn new(node: NodeId, master: Arc<dyn Master>, chunkservers: Box<dyn ChunkserverConnector>) -> Peers {
        Peers { node, master, chunkservers }
    }

    /// A connection to a chunkserver; `None`: the membership does not know it.
    pub(super) fn chunkserver(&self, view: &ClusterView, node: NodeId) -> Option<Arc<dyn ChunkService>> {
        let membership = view.membership()?;
        let address = &membership.nodes.get(&node)?.address;
        Some(self.chunkservers.at(node, address))
    }

    async fn call<C: Call>(&self, call: C) -> Result<C::Reply, MasterError> {
        call.send(self.master.as_ref(), &Caller::Node(self.node)).await
    }

    pub(super) async fn compare(&self, asked: CompareSlots) -> Result<SlotsDiff, MasterError> {
        self.call(call::Compare(asked)).await
    }

    /// Nothing from masters that do not know the question: then slots are listed.
    pub(super) async fn unreferenced(&self, asked: GetUnreferenced) -> Result<Vec<ChunkAddress>, MasterError> {
        match self.call(call::Unreferenced(Extensible(asked))).await {
            Err(MasterError::BadRequest(_)) => Ok(Vec::new()),
            chunks => chunks,
        }
    }

    pub(super) async fn references(
        &self,
        slot: Slot,
        after: Option<ChunkAddress>,
    ) -> Result<ReferencePage, MasterError> {
        self.call(call::References { slot, after }).await
    }

    /// Where chunks belong. An owner is told the nodes that are likely to have them.
    pub(super) async fn placement(&self, chunks: Vec<ChunkAddress>) -> Result<Placement, MasterError> {
        let mut context = CallContext::default();
        context.options.likely_nodes = true;
        self.place(chunks, Some(Actor::Context(context))).await
    }

    /// The same with all nodes.
    pub(super) async fn placement_everywhere(&self, chunks: Vec<ChunkAddress>) -> Result<Placement, MasterError> {
        self.place(chunks, None).await
    }

    async fn place(&self, chunks: Vec<ChunkAddress>, actor: Option<Actor>) -> Result<Placement, MasterError> {
        let (wanted, request) = (chunks.len(), call::Placement { chunks }.into());
        let reply = self.master.call(&Caller::Node(self.node), MasterCall { actor, request }).await?;
        let placement = call::Placement::reply(reply)?;
        if placement.chunks.len() == wanted { Ok(placement) } else { Err(MasterError::wrong_reply()) }
    }

    /// The chunks that are damaged by the loss of these replicas and fragments.
    pub(super) async fn lost_chunks(&self, lost: Vec<ChunkAddress>) -> Result<Vec<ChunkAddress>, MasterError> {
        self.call(call::LostChunks(Extensible(GetLostChunks { lost }))).await
    }

    /// Of each chunk, whether it is known that what referred to it was removed.
    pub(super) async fn released(&self, chunks: Vec<ChunkAddress>) -> Result<Vec<bool>, MasterError> {
        let wanted = chunks.len();
        let released = self.call(call::Released { chunks }).await?;
        if released.len() == wanted { Ok(released) } else { Err(MasterError::wrong_reply()) }
    }
}
