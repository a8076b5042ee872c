//! Answers to chunkservers about where chunks belong: the state's answer, and tokens to act on it with.

use super::request::Request;
use crate::query::{self, ChunkOwners, Search};
use crate::server::MasterServer;
use cairn_common::chunk::ChunkAddress;
use cairn_common::ids::{NodeId, Slot};
use cairn_common::limits::{
    COMPARED_SPARSE_SLOTS_MAX, INVENTORY_PAGE_MAX, PLACEMENT_MAX, READ_TOKEN_TTL_MS, UNREFERENCED_MAX,
};
use cairn_common::wire::Extensible;
use cairn_common::wire::master::{Caller, MasterError, MasterReply};
use cairn_common::wire::repair::{ChunkPlacement, CompareSlots, GetUnreferenced, Placement, UnreferencedChunks};
use cairn_common::wire::unattested::GetUnattested;

impl MasterServer {
    pub(super) async fn compare(&self, request: &Request<'_>, asked: CompareSlots) -> Result<MasterReply, MasterError> {
        let node = node_of(request)?;
        if asked.count > COMPARED_SPARSE_SLOTS_MAX {
            return Err(MasterError::BadRequest(format!("at most {COMPARED_SPARSE_SLOTS_MAX} slots at a time")));
        }
        let members = self.members()?;
        // No snapshot: each slot is compared separately, and the store knows the current sums.
        let store = self.stores.current();
        Ok(MasterReply::Compared(self.upkeep.run(move || query::compare(&*store, &members, node, &asked)).await?))
    }

    pub(super) async fn unreferenced(&self, asked: GetUnreferenced) -> Result<MasterReply, MasterError> {
        if asked.slots.len() > COMPARED_SPARSE_SLOTS_MAX.into() || asked.chunks.len() > UNREFERENCED_MAX {
            let reason = format!("at most {COMPARED_SPARSE_SLOTS_MAX} slots and {UNREFERENCED_MAX} chunks at a time");
            return Err(MasterError::BadRequest(reason));
        }
        let chunks = self.read_on(&self.upkeep, move |view| query::unreferenced(view, &asked)).await?;
        Ok(MasterReply::Unreferenced(Extensible(UnreferencedChunks { chunks })))
    }

    pub(super) async fn unattested_chunks(
        &self,
        request: &Request<'_>,
        asked: GetUnattested,
    ) -> Result<MasterReply, MasterError> {
        Ok(MasterReply::Unattested(Extensible(self.unattested_of(node_of(request)?, asked).await?)))
    }

    pub(super) async fn references(&self, slot: Slot, after: Option<ChunkAddress>) -> Result<MasterReply, MasterError> {
        let members = self.members()?;
        let page = self
            .read_on(&self.upkeep, move |view| query::references(view, &members, slot, after, INVENTORY_PAGE_MAX))
            .await?;
        Ok(MasterReply::References(page))
    }

    /// An owner gets the right to read the chunk elsewhere, any other node only that to ask the owners whether they have it: a
    /// node reads nothing that it need not hold.
    pub(super) async fn placement(
        &self,
        request: &Request<'_>,
        chunks: Vec<ChunkAddress>,
    ) -> Result<MasterReply, MasterError> {
        let node = node_of(request)?;
        if chunks.len() > PLACEMENT_MAX {
            return Err(MasterError::BadRequest(format!("at most {PLACEMENT_MAX} chunks at a time")));
        }
        let members = self.members()?;
        let epoch = members.membership.epoch();
        let asked = chunks.clone();
        let search = if request.call.options.likely_nodes { Search::Likely } else { Search::Everywhere };
        let (moment, owned) =
            self.read_on(&self.upkeep, move |view| query::place_chunks(view, &members, &asked, search)).await?;
        let expires_ms = self.clock.wall_ms() + READ_TOKEN_TTL_MS;
        let place = |(address, owned): (&ChunkAddress, Option<ChunkOwners>)| {
            let ChunkOwners { copies, owners, nodes, siblings } = owned?;
            let owner = owners.contains(&node);
            let nodes = if owner {
                let others = nodes.into_iter().filter(|other| *other != node);
                others.map(|other| (other, self.keyring.read_token(other, address, expires_ms))).collect()
            } else {
                let confirm = |owner| (owner, self.keyring.confirm_token(owner, address, moment.stamp, expires_ms));
                let ask = |other| (other, self.keyring.confirm_token(other, &address.form(), moment.stamp, expires_ms));
                let siblings = siblings.into_iter().filter(|_| !owners.is_empty()).map(ask);
                owners.iter().copied().map(confirm).chain(siblings).collect()
            };
            Some(ChunkPlacement { copies, owner, nodes })
        };
        let chunks = chunks.iter().zip(owned).map(place).collect();
        Ok(MasterReply::Placement(Placement { epoch, stamp: moment.stamp, horizon: moment.horizon, chunks }))
    }
}

impl MasterServer {
    /// Of which chunks it is known that what referred to them was removed.
    pub(super) async fn released(&self, chunks: Vec<ChunkAddress>) -> Result<MasterReply, MasterError> {
        if chunks.len() > PLACEMENT_MAX {
            return Err(MasterError::BadRequest(format!("at most {PLACEMENT_MAX} chunks at a time")));
        }
        self.read_on(&self.upkeep, move |view| query::released(view, &chunks)).await.map(MasterReply::Released)
    }
}

fn node_of(request: &Request<'_>) -> Result<NodeId, MasterError> {
    match request.principal.user {
        Caller::Node(node) => Ok(node),
        _ => Err(MasterError::Denied),
    }
}
