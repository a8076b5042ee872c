//! Buffers for answers, used again. The system's allocator gives large ones back at once, and each page of the next is then a fault.

use bytes::Bytes;
use std::sync::{Arc, Mutex, PoisonError, Weak};

/// Smaller ones are left to the allocator, in bytes.
const KEPT_MIN_BYTES: usize = 128 << 10;
/// Unused ones that are kept.
const KEPT_MAX: usize = 8;

/// The unused ones.
#[derive(Default)]
pub(super) struct Buffers(Arc<Mutex<Vec<Vec<u8>>>>);

/// One that is in use, and where it goes afterwards.
struct Lent(Vec<u8>, Weak<Mutex<Vec<Vec<u8>>>>);

impl Buffers {
    /// An empty one with room for `length` bytes, and for at most twice as many: readers count what they hold by its length.
    pub(super) fn take(&self, length: usize) -> Vec<u8> {
        if length < KEPT_MIN_BYTES {
            return Vec::with_capacity(length);
        }
        let mut unused = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let fitting = unused.iter().rposition(|buffer| (length..=2 * length).contains(&buffer.capacity()));
        fitting.map_or_else(|| Vec::with_capacity(length + length / 2), |at| unused.remove(at))
    }

    /// Its bytes. It comes back when they are dropped.
    pub(super) fn lend(&self, buffer: Vec<u8>) -> Bytes {
        if buffer.len() < KEPT_MIN_BYTES {
            buffer.into()
        } else {
            Bytes::from_owner(Lent(buffer, Arc::downgrade(&self.0)))
        }
    }
}

impl AsRef<[u8]> for Lent {
    fn as_ref(&self) -> &[u8] {
        &self.0
    }
}

impl Drop for Lent {
    fn drop(&mut self) {
        let Some(unused) = self.1.upgrade() else { return };
        let mut unused = unused.lock().unwrap_or_else(PoisonError::into_inner);
        if unused.len() == KEPT_MAX {
            unused.remove(0);
        }
        self.0.clear();
        unused.push(std::mem::take(&mut self.0));
    }
}
