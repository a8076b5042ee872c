//! Clearing the quarantine of replicas that nobody needs: each keeps its whole pack from being compacted.
//!
//! A quarantined replica may become readable again, so it goes only by a rule under which a good one would go: as a duplicate, by the
//! drop rule, or by collection. The last replica of a referenced chunk stays.

use super::Context;
use super::collect::Candidates;
use super::drop_unowned::PlacementVersion;
use super::round::RoundError;
use crate::store::volume::Volume;
use cairn_common::ids::Stamp;
use cairn_common::wire::chunk::HeldChunk;
use cairn_common::wire::repair::{Placement, ReferencedChunk};
use std::sync::Arc;

impl Context {
    /// Makes one pass over each disk. Unreferenced replicas become `candidates` of the round whose `horizon` this is.
    pub(super) async fn clear_quarantines(&self, candidates: &mut Candidates, horizon: Stamp) {
        for volume in self.store.each_volume() {
            let Some(touched) = volume.quarantine_touch().filter(|touched| *touched < horizon) else { continue };
            if let Err(error) = self.clear_quarantine(&volume, touched, candidates).await {
                tracing::debug!(volume = %volume.id(), %error, "the quarantine is not cleared now");
            }
        }
    }

    async fn clear_quarantine(
        &self,
        volume: &Arc<Volume>,
        touched: Stamp,
        candidates: &mut Candidates,
    ) -> Result<(), RoundError> {
        let mut after = None;
        while volume.is_serving() {
            let scanned = Arc::clone(volume);
            let records = self.store.run(move || scanned.scan_quarantine(after)).await?;
            let Some((last, position, _)) = records.last() else { break };
            after = Some((*last, *position));
            let Placement { epoch, stamp, horizon, chunks } =
                self.peers.placement(records.iter().map(|(address, ..)| *address).collect()).await?;
            for ((address, _, row), place) in records.into_iter().zip(chunks) {
                let length = row.length;
                match place {
                    None => candidates.note(&[HeldChunk { address, length, volume: volume.id(), touched }], horizon),
                    Some(place) if place.owner => {
                        if let Err(error) = self.store.remove_replaced(volume, address, horizon).await {
                            tracing::debug!(%address, %error, "a replica stays in quarantine");
                        }
                    }
                    Some(place) => {
                        let chunk = ReferencedChunk { address, length, copies: place.copies };
                        self.drop_unowned(chunk, place, PlacementVersion { epoch, stamp, horizon }).await;
                    }
                }
            }
        }
        Ok(())
    }
}
