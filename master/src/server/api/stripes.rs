//! Stripes at the API: who may commit which, and the tokens to read and convert them with.

use super::payload::Payload;
use super::request::Request;
use crate::query::{self, Unconverted};
use crate::server::MasterServer;
use crate::state::MembershipIndex;
use cairn_common::ids::NodeId;
use cairn_common::limits::{PLACEMENT_MAX, READ_TOKEN_TTL_MS};
use cairn_common::manifest::Extent;
use cairn_common::wire::Extensible;
use cairn_common::wire::coding::{self, GetLostChunks, LostChunks, PageStripes, PlacedStripe, RecodeItem, RecodeWork};
use cairn_common::wire::command::Refusal;
use cairn_common::wire::master::{MasterError, MasterReply, ReplyNotes};
use std::collections::BTreeSet;

impl MasterServer {
    /// Receipts show that chunkservers have a stripe, not that it is the chunk that it names. So who knows only a hash could commit anything under it,
    /// and then read another's form of that chunk (P5). Only callers that could read it anyway may commit more than plain copies.
    pub(super) fn check_stripes(&self, request: &Request<'_>, payload: &Payload<'_>) -> Result<(), MasterError> {
        let entries = payload.entries.iter().filter_map(|entry| match &entry.extent {
            Extent::Chunk { address, .. } => Some(address),
            Extent::Range { .. } | Extent::Hole => None,
        });
        // Before the log: masters of earlier releases could not even read it there.
        if entries.chain(payload.receipts.iter().map(|chunk| &chunk.address)).any(|address| address.is_fragment()) {
            return Err(MasterError::BadRequest("files consist of chunks, not of fragments".to_owned()));
        }
        let mut trusted = None;
        for written in payload.stripes {
            let (id, domain) = (written.stripe.id(), written.stripe.chunk.domain);
            if trusted != Some(domain) && !written.stripe.is_plain_mirror() {
                if !self.is_gateway(request.caller)? && !self.has_by_name(request, domain)? {
                    return Err(MasterError::Denied);
                }
                trusted = Some(domain);
            }
            for (number, receipt) in &written.receipts {
                let forged = |_| MasterError::BadRequest(format!("a receipt of {} is not genuine", receipt.node));
                self.keyring.check_receipt(receipt, &id.fragment(*number)).map_err(forged)?;
            }
        }
        Ok(())
    }

    /// Stripes with tokens for their owners; for a search, with tokens for all chunkservers of `everywhere`.
    pub(super) fn readable(
        &self,
        mut stripes: Vec<PlacedStripe>,
        everywhere: Option<&MembershipIndex>,
    ) -> Vec<PlacedStripe> {
        for stripe in &mut stripes {
            let likely = stripe.owners.iter().chain(&stripe.earlier).map(|(_, node)| *node);
            let nodes: BTreeSet<NodeId> =
                likely.chain(everywhere.into_iter().flat_map(MembershipIndex::chunkservers)).collect();
            let (address, expires_ms) = (stripe.id.address(), self.clock.wall_ms() + READ_TOKEN_TTL_MS);
            stripe.tokens =
                nodes.into_iter().map(|node| (node, self.keyring.read_token(node, &address, expires_ms))).collect();
        }
        stripes
    }

    pub(super) async fn recode_work(&self, request: &Request<'_>) -> Result<MasterReply, MasterError> {
        let (chunks, more) = self.next_to_convert(request.caller).await?;
        let expires_ms = self.clock.wall_ms() + READ_TOKEN_TTL_MS;
        let item = |Unconverted { address, length, nodes, stripes, wanted_replicas }| RecodeItem {
            address,
            length,
            replicas: nodes
                .into_iter()
                .map(|node| (node, self.keyring.read_token(node, &address, expires_ms)))
                .collect(),
            stripes: self.readable(stripes, None),
            wanted_replicas,
        };
        let (chunks, bytes_per_second) = (chunks.into_iter().map(item).collect(), self.conversion_rate()?);
        Ok(MasterReply::RecodeWork(Extensible(RecodeWork { chunks, more, bytes_per_second })))
    }

    pub(super) async fn lost_chunks(&self, GetLostChunks { lost }: GetLostChunks) -> Result<MasterReply, MasterError> {
        if lost.len() > PLACEMENT_MAX {
            return Err(MasterError::BadRequest(format!("at most {PLACEMENT_MAX} chunks at a time")));
        }
        let chunks = self
            .read_on_pool(move |view| lost.iter().filter_map(|it| query::listed_chunk(view, it).transpose()).collect());
        Ok(MasterReply::LostChunks(Extensible(LostChunks { chunks: chunks.await? })))
    }
}

/// Collects the stripes of the entries of one reply.
pub(super) struct StripeNotes {
    knows_stripes: bool,
    stripes: PageStripes,
}

impl StripeNotes {
    pub(super) fn new(request: &Request<'_>) -> StripeNotes {
        StripeNotes { knows_stripes: request.call.level >= coding::LEVEL, stripes: PageStripes::new() }
    }

    /// Those of the entry at `offset`. A program of an earlier release would take a chunk without replicas for lost.
    pub(super) fn add(&mut self, offset: u64, stripes: Vec<PlacedStripe>, has_replicas: bool) -> Result<(), Refusal> {
        if !stripes.is_empty() && self.knows_stripes {
            self.stripes.insert(offset, stripes);
        } else if !stripes.is_empty() && !has_replicas {
            let reason = "the file is stored with an erasure code, which this program is too old to read: update it to the release of the \
                          cluster, or read the file with an S3 program or curl";
            return Err(Refusal::Unsupported(reason.to_owned()));
        }
        Ok(())
    }

    pub(super) fn into_notes(self) -> ReplyNotes {
        let mut notes = ReplyNotes::default();
        notes.stripes = self.stripes;
        notes
    }

    pub(super) fn beside(self, reply: MasterReply) -> MasterReply {
        if self.stripes.is_empty() { reply } else { reply.with_notes(self.into_notes()) }
    }
}
