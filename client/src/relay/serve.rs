//! A gateway's side of the relay. It adds no right of its own: the masters judge each call as that of its key, and the chunkservers check
//! the client's tokens.

use crate::chunking::BodyReader;
use crate::client::Client;
use crate::durable;
use crate::error::PutError;
use crate::source::ByteSource;
use cairn_common::chunk::VerifiedChunk;
use cairn_common::ids::NodeId;
use cairn_common::limits::{CHUNK_MAX_BYTES, REPLICAS_MAX};
use cairn_common::wire::chunk::ChunkError;
use cairn_common::wire::master::{Actor, CallContext, MasterCall, MasterError, MasterReply, ServedRequest, Subject};
use cairn_common::wire::relay::{NodeCall, NodeReply, QuorumOutcome, QuorumWrite};
use std::sync::Arc;

impl Client {
    /// For gateways: sends the call of a client, whose key was checked, to the masters, once. Dropping the future leaves it open whether
    /// they act. `encryption_checked`: what the call says of encryption may be believed.
    pub async fn relay_to_master(
        &self,
        call: MasterCall,
        client: Arc<ServedRequest>,
        encryption_checked: bool,
    ) -> Result<MasterReply, MasterError> {
        let mut context = CallContext::from(call.actor);
        if context.subject != Subject::Caller {
            return Err(MasterError::Denied);
        }
        context.subject = Subject::Relayed(client);
        context.options.encryption_checked = encryption_checked;
        self.inner.send_as_it_is(MasterCall { actor: Some(Actor::Context(context)), request: call.request }).await
    }

    /// For gateways: the chunkserver in this process.
    pub fn local_node(&self) -> Option<NodeId> {
        self.inner.directory.local_node()
    }

    /// For gateways: sends the call of a client to a chunkserver of this cluster. Cancel-safe.
    pub async fn relay_to_node(&self, call: NodeCall) -> Result<NodeReply, ChunkError> {
        let (NodeCall::Get(node, _) | NodeCall::Stat(node, _) | NodeCall::ReportBad(node, _)) = &call;
        let service = self.inner.chunkserver(*node).await?;
        match call {
            NodeCall::Get(_, get) => service.get(get).await.map(NodeReply::Slice),
            NodeCall::Stat(_, stat) => service.stat(stat).await.map(NodeReply::Stat),
            NodeCall::ReportBad(_, stat) => service.report_bad(stat).await.map(|()| NodeReply::Noted),
        }
    }

    /// For gateways: brings the chunk of a client to a write quorum, with that client's tokens; without a body, asks a quorum for it. Receipts
    /// mean fsynced replicas. `Err`: the body cannot be read, or is not that chunk. The body counts against this client's memory budget
    /// only when it is whole, so that slow senders stall no one: the caller bounds how many arrive at a time.
    pub async fn relay_write(
        &self,
        write: QuorumWrite,
        body: Option<impl ByteSource>,
    ) -> Result<QuorumOutcome, PutError> {
        let has_no_count = write.form.replicas().is_some_and(|count| !(1..=REPLICAS_MAX).contains(&count));
        if !(1..=CHUNK_MAX_BYTES).contains(&write.length) || has_no_count {
            return Err(MasterError::BadRequest("no chunk has this length or replica count".to_owned()).into());
        }
        let Some(mut body) = body else { return Ok(durable::write_for_client(&self.inner, write, None).await) };
        let (address, length) = (write.address, write.length as usize);
        let bytes = BodyReader::new(&mut body, Some(length as u64)).whole(length).await?;
        let held = Arc::new(self.inner.budget.hold(length).await);
        let checked = self.inner.pool.compute(bytes.len(), move || VerifiedChunk::check(address, bytes)).await;
        let chunk = checked.map_err(|_| MasterError::BadRequest(ChunkError::HashMismatch.to_string()))?;
        Ok(durable::write_for_client(&self.inner, write, Some((chunk, held))).await)
    }
}
