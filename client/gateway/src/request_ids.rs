//! Ids of requests: random, and drawn many at a time, because each draw is a system call.

use cairn_common::seam::Random;
use std::sync::{Mutex, PoisonError};

const DRAWN_AT_ONCE: usize = 64;

/// Those that were drawn and not yet given out.
#[derive(Default)]
pub(crate) struct RequestIds(Mutex<Vec<[u8; 8]>>);

impl RequestIds {
    /// A new one: 16 hex digits.
    pub(crate) fn take(&self, random: &dyn Random) -> String {
        let mut drawn = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if drawn.is_empty() {
            drawn.resize(DRAWN_AT_ONCE, [0; 8]);
            random.fill(drawn.as_flattened_mut());
        }
        let id = drawn.pop().expect("some were just drawn");
        drop(drawn);
        hex::encode_upper(id)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cairn_common::seam::OsRandom;
    use std::collections::BTreeSet;

    #[test]
    fn none_is_given_twice() {
        let ids = RequestIds::default();
        let given = BTreeSet::from_iter((0..3 * DRAWN_AT_ONCE).map(|_| ids.take(&OsRandom)));
        assert_eq!(given.len(), 3 * DRAWN_AT_ONCE);
        assert!(given.iter().all(|id| *id == format!("{:016X}", u64::from_str_radix(id, 16).unwrap())));
    }
}
