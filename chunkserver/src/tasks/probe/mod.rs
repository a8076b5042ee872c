//! Finding a disk that has died while nothing uses it, or that hangs. Its file system answers for its space from memory, so a little is read from
//! the device.

use super::Signals;
use crate::service::Service;
use crate::store::volume::{Hang, Volume};
use crate::upkeep::UpkeepProgress;
use cairn_common::seam::{Clock, Pool, Shortage};
use std::sync::{Arc, Weak};
use std::time::Duration;

/// Pause between two reads.
const PAUSE: Duration = Duration::from_secs(10);
/// A disk that takes longer for one hangs.
const PATIENCE: Duration = Duration::from_secs(30);
/// So does one whose write outlasts this many pauses. They are counted, since the clock also runs while the process is stopped.
const WRITE_PAUSES_MAX: u32 = 6;

/// What the probes of a node's disks share.
#[derive(Clone)]
pub(crate) struct Probe {
    pub(crate) service: Weak<Service>,
    pub(crate) progress: Arc<UpkeepProgress>,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) signals: Signals,
}

impl Probe {
    /// Runs until it is told to stop, or the volume is closed. A disk counts as unreadable or hanging only while it is: one that was gone for a
    /// moment needs no restart.
    pub(crate) async fn run(self, volume: Weak<Volume>) {
        tokio::select! {
            biased;
            () = self.signals.stopped() => {}
            () = self.keep_probing(volume) => {}
        }
    }

    async fn keep_probing(&self, volume: Weak<Volume>) {
        // Not the pool of the readers, which a disk that hangs may have used up.
        let pool = Pool::new(1);
        let (mut write, mut pauses) = (None, 0);
        loop {
            self.clock.sleep(PAUSE).await;
            let Some(volume) = volume.upgrade() else { return };
            let is_late = self.read(&volume, &pool).await;
            let before = std::mem::replace(&mut write, volume.oldest_write());
            pauses = if write.is_some() && write == before { pauses + 1 } else { 0 };
            let hang = match volume.hang() {
                Some(Hang::Reads) if is_late => Some(Hang::Reads),
                Some(_) => write.map(|_| Hang::Writes),
                None => (pauses >= WRITE_PAUSES_MAX).then_some(Hang::Writes),
            };
            self.note(&volume, hang);
        }
    }

    /// Returns whether the disk answered late, if only with an error. One that answers every read after minutes must not come back in between.
    async fn read(&self, volume: &Arc<Volume>, pool: &Pool) -> bool {
        let (probed, mut is_late) = (Arc::clone(volume), false);
        let hangs = async {
            self.clock.sleep(PATIENCE).await;
            is_late = true;
            self.note(volume, Some(Hang::Reads));
            std::future::pending().await
        };
        let read = tokio::select! {
            biased;
            read = pool.run(move || probed.probe()) => read,
            never = hangs => never,
        };
        match read {
            Ok(()) => volume.set_unreadable(None),
            Err(error) if Shortage::of(&error).is_some() => {}
            Err(error) => volume.set_unreadable(Some(format!("it cannot be read: {error}"))),
        }
        is_late
    }

    /// Takes the volume out of service or puts it back, if that is news.
    fn note(&self, volume: &Volume, hang: Option<Hang>) {
        let Some(service) = self.service.upgrade().filter(|_| hang != volume.hang()) else { return };
        volume.set_hang(hang);
        let disk = volume.folder().label();
        match hang {
            Some(reason) => {
                tracing::error!(disk, %reason, "a disk is out of service");
                service.store().replace_readers();
            }
            None => {
                tracing::info!(disk, "a disk no longer hangs");
                service.store().set_may_have_duplicates(true);
            }
        }
        self.progress.volume_lost();
        service.view().kick();
    }
}

#[cfg(test)]
mod tests;
