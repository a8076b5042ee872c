//! Finding a disk that has died while nothing uses it. Its file system answers for its space from memory, so a little is read from the device.

use super::Signals;
use crate::store::volume::Volume;
use cairn_common::seam::{Clock, Pool, Shortage};
use std::sync::{Arc, Weak};
use std::time::Duration;

/// Pause between two reads.
const PAUSE: Duration = Duration::from_secs(10);
/// A disk that takes longer for one hangs.
const PATIENCE: Duration = Duration::from_secs(30);

/// Runs until it is told to stop, or the volume is closed. A disk counts as unreadable only while it is: one that was gone for a moment needs no
/// restart.
pub(crate) async fn run(volume: Weak<Volume>, clock: Arc<dyn Clock>, signals: Signals) {
    // Not the pool of the readers, which a disk that hangs may have used up.
    let pool = Pool::new(1);
    let probing = async {
        loop {
            clock.sleep(PAUSE).await;
            let Some(volume) = volume.upgrade() else { return };
            let probed = Arc::clone(&volume);
            let hangs = async {
                clock.sleep(PATIENCE).await;
                volume.set_unreadable(Some(format!("it has not answered a read for {} s", PATIENCE.as_secs())));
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
        }
    };
    tokio::select! {
        biased;
        () = signals.stopped() => {}
        () = probing => {}
    }
}
