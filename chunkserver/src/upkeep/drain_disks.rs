//! Draining disks: their chunks move to the node's other disks, at the rate of repair.

use super::Context;
use super::round::RoundError;
use super::walk::{Purpose, SLICE};
use crate::store::volume::Volume;
use std::sync::Arc;

impl Context {
    /// Goes on with each of them for a slice of time. What stays is retried by the next pass.
    pub(super) async fn drain_disks(&self) {
        for volume in self.store.each_volume().filter(|volume| volume.is_serving() && volume.is_draining()) {
            if let Err(error) = self.empty(&volume).await {
                return tracing::debug!(%error, "a disk that is to be taken out is not emptied now");
            }
        }
    }

    /// Whether one of them has quarantined replicas, which only a round removes.
    pub(super) fn drain_needs_round(&self) -> bool {
        self.store.each_volume().any(|it| it.is_serving() && it.is_draining() && it.quarantined_count() > 0)
    }

    async fn empty(&self, volume: &Arc<Volume>) -> Result<(), RoundError> {
        self.set_fetch_rate();
        let mut walk = self.walk(Purpose::Drain, volume, self.clock.monotonic() + SLICE);
        while volume.is_draining()
            && volume.is_serving()
            && let Some((address, length)) = walk.next().await?
        {
            let horizon = walk.horizon().await?;
            self.fetching.spend(u64::from(length)).await;
            if self.store.has_room_for(address, length).await
                && let Err(error) = self.store.move_off(volume, address, horizon).await
            {
                tracing::debug!(%address, %error, "a chunk stays on a disk that is to be taken out");
            }
        }
        Ok(())
    }
}
