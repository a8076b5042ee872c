//! Writes in flight to a volume.
//!
//! A write chooses its volume before it is durable there, at times long before: the next volume takes it when the first one fails.
//! So a draining volume that holds nothing is empty only when no write is in flight that chose it before.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

/// Whether chunks may come, and how many are coming.
#[derive(Debug, Default)]
pub(super) struct InflightWrites {
    draining: AtomicBool,
    coming: Arc<AtomicUsize>,
}

/// A chunk that may come. It has come, or never will, when this is dropped.
#[derive(Debug)]
pub(super) struct InflightWrite(Arc<AtomicUsize>);

impl InflightWrites {
    /// Counts a chunk. The caller that chooses a volume does so before checking whether it is draining: then either the choice
    /// sees that it is, or [`InflightWrites::are_over`] sees the chunk.
    pub(super) fn expect(&self) -> InflightWrite {
        self.coming.fetch_add(1, Ordering::SeqCst);
        InflightWrite(Arc::clone(&self.coming))
    }

    /// Whether new chunks are to go elsewhere.
    pub(super) fn is_draining(&self) -> bool {
        self.draining.load(Ordering::SeqCst)
    }

    pub(super) fn set_draining(&self, draining: bool) {
        self.draining.store(draining, Ordering::SeqCst);
    }

    /// Whether the volume is draining and no more writes will arrive: from here on it only shrinks.
    pub(super) fn are_over(&self) -> bool {
        self.is_draining() && self.coming.load(Ordering::SeqCst) == 0
    }
}

impl Drop for InflightWrite {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::SeqCst);
    }
}
