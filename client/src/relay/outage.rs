//! A circuit breaker for reads through a relay.
//!
//! A gateway without masters takes seconds to refuse each call. A download would pay that for every node of every chunk that it reads ahead.
//! Calls to the masters pass all the same, and a reader makes one before each further try: their first answer ends the outage.

use std::time::Duration;

/// How long the relay must have given no answer for a failed call to begin an outage. A client asks it for the membership more often.
const SILENCE: Duration = Duration::from_secs(10);

/// Whether the relay itself fails, and not a node behind it. Times are those of the monotonic clock.
pub(super) struct Outage {
    answered: Duration,
    reason: Option<String>,
}

impl Outage {
    /// None, as of an answer at `now`.
    pub(super) fn ended_at(now: Duration) -> Outage {
        Outage { answered: now, reason: None }
    }

    /// Notes a call that brought no answer.
    pub(super) fn note_failure(&mut self, reason: &str, now: Duration) {
        if now.saturating_sub(self.answered) >= SILENCE {
            self.reason = Some(reason.to_owned());
        }
    }

    /// The last failure, while there is an outage.
    pub(super) fn reason(&self) -> Option<&str> {
        self.reason.as_deref()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failure_among_answers_is_no_outage() {
        let answered = Duration::from_secs(100);
        let mut outage = Outage::ended_at(answered);
        outage.note_failure("one node hangs", answered + SILENCE / 2);
        assert_eq!(outage.reason(), None);
        outage.note_failure("it answers 503", answered + SILENCE);
        assert_eq!(outage.reason(), Some("it answers 503"));
    }
}
