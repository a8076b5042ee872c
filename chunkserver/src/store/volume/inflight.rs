//! Writes in flight to a volume.
//!
//! A write chooses its volume before it is durable there, at times long before: the next volume takes it when the first one fails.
//! So a draining volume that holds nothing is empty only when no write is in flight that chose it before.

use cairn_common::chunk::ChunkAddress;
use cairn_common::stripe::StripeId;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

/// Whether chunks may come, and how many are coming.
#[derive(Debug, Default)]
pub(super) struct InflightWrites {
    draining: AtomicBool,
    coming: Arc<AtomicUsize>,
    /// The fragments among them, once for each write.
    fragments: Arc<Mutex<Vec<ChunkAddress>>>,
}

/// A chunk that may come. It has come, or never will, when this is dropped.
#[derive(Debug)]
pub(super) struct InflightWrite {
    coming: Arc<AtomicUsize>,
    /// It goes with the write, which the volume finishes also if its caller has given up.
    pub(super) claim: Option<FragmentClaim>,
}

/// A fragment that has chosen this volume, and that its index does not have yet.
#[derive(Debug)]
pub(crate) struct FragmentClaim(ChunkAddress, Arc<Mutex<Vec<ChunkAddress>>>);

impl InflightWrites {
    /// Counts a chunk. The caller that chooses a volume does so before checking whether it is draining: then either the choice
    /// sees that it is, or [`InflightWrites::are_over`] sees the chunk.
    pub(super) fn expect(&self) -> InflightWrite {
        self.coming.fetch_add(1, Ordering::SeqCst);
        InflightWrite { coming: Arc::clone(&self.coming), claim: None }
    }

    pub(super) fn claim(&self, fragment: ChunkAddress) -> FragmentClaim {
        self.fragments.lock().unwrap_or_else(PoisonError::into_inner).push(fragment);
        FragmentClaim(fragment, Arc::clone(&self.fragments))
    }

    /// The numbers of the fragments of a stripe that are on their way.
    pub(super) fn claimed(&self, stripe: StripeId) -> Vec<u8> {
        let fragments = self.fragments.lock().unwrap_or_else(PoisonError::into_inner);
        fragments.iter().filter_map(|fragment| stripe.number_of(fragment)).collect()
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
        self.coming.fetch_sub(1, Ordering::SeqCst);
    }
}

impl Drop for FragmentClaim {
    fn drop(&mut self) {
        let mut fragments = self.1.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(at) = fragments.iter().position(|fragment| *fragment == self.0) {
            fragments.swap_remove(at);
        }
    }
}
