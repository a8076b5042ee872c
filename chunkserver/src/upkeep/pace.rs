//! How long a node rests after a round, in multiples of the time that comparing took.

/// In the long run, comparing takes at most one part in so many of the time.
pub(super) const IDLE_PARTS: u32 = 20;

/// A backoff over the rounds in a row that left chunks missing.
///
/// What keeps a chunk away is mostly brief, such as a peer that restarts, and the same trouble makes comparing slow. A full rest after such a
/// round would leave replicas missing for twenty times as long as the trouble lasted.
#[derive(Debug, Default)]
pub(super) struct Pace {
    incomplete_rounds: u32,
}

impl Pace {
    /// The multiple for the round that has just ended.
    pub(super) fn after(&mut self, left_missing: bool) -> u32 {
        if !left_missing {
            self.incomplete_rounds = 0;
            return IDLE_PARTS;
        }
        let parts = 2_u32.saturating_pow(self.incomplete_rounds).min(IDLE_PARTS);
        self.incomplete_rounds = self.incomplete_rounds.saturating_add(1);
        parts
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_chunks_are_tried_again_soon_and_then_ever_less_often() {
        let mut pace = Pace::default();
        let rounds = [false, true, true, true, true, true, true, true, false, true];
        assert_eq!(rounds.map(|left_missing| pace.after(left_missing)), [20, 1, 2, 4, 8, 16, 20, 20, 20, 1]);
    }
}
