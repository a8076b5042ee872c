//! Decides when to check whether a chunk exists before sending its bytes.
//!
//! A check costs a call; skipping it costs the bytes of a chunk that exists. Uploads that are retried, and files that were changed a
//! little, have long runs of known chunks, so one miss says little and a run of misses much. Shared by all uploads of a client: many
//! small new files are a run of misses too.

use std::sync::atomic::{AtomicU32, Ordering};

/// Consecutive misses after which only some chunks are still checked.
const MISSES_IN_A_ROW: u32 = 8;
/// Of those, one in so many.
const ASK_EVERY: u32 = 8;

/// What was learnt from the chunks asked for last. Uploads at the same time see each other's answers late: that costs a few calls.
#[derive(Debug, Default)]
pub(crate) struct DedupProbe {
    misses: AtomicU32,
    since: AtomicU32,
}

impl DedupProbe {
    /// Whether to ask for the next chunk.
    pub(crate) fn asks(&self) -> bool {
        let since = self.since.fetch_add(1, Ordering::Relaxed) + 1;
        let asks = self.misses.load(Ordering::Relaxed) < MISSES_IN_A_ROW || since >= ASK_EVERY;
        if asks {
            self.since.store(0, Ordering::Relaxed);
        }
        asks
    }

    /// Records whether a checked chunk existed.
    pub(crate) fn learn(&self, found: bool) {
        match found {
            true => self.misses.store(0, Ordering::Relaxed),
            // Bounded by the number of chunks that a process can send; a wrap only asks once more.
            false => {
                self.misses.fetch_add(1, Ordering::Relaxed);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn chunks_are_asked_for_until_many_in_a_row_are_missing_and_again_from_the_first_hit_on() {
        let scout = DedupProbe::default();
        for _ in 0..MISSES_IN_A_ROW {
            assert!(scout.asks());
            scout.learn(false);
        }
        let asked: Vec<bool> = (0..2 * ASK_EVERY).map(|_| scout.asks()).collect();
        assert_eq!(asked.iter().filter(|asked| **asked).count(), 2);
        scout.learn(true);
        assert!((0..MISSES_IN_A_ROW).all(|_| scout.asks()));
    }
}
