//! For how long requests to a gateway are repeated.

use super::GatewayClient;
use crate::failure::Failure;
use cairn_common::seam::Clock as _;
use std::sync::{MutexGuard, PoisonError};
use std::time::Duration;

/// How long after its first failure a request is repeated. A gateway that restarts first finishes its running requests, with closed ports.
const RETRY_PERIOD: Duration = Duration::from_secs(30);
const RETRY_PAUSE: Duration = Duration::from_secs(1);

/// What the requests of one command have seen of their gateway. Times are those of the monotonic clock.
#[derive(Clone, Copy, Debug, Default)]
pub(super) enum Contact {
    /// Nothing is repeated: who gave a wrong endpoint wants to know at once.
    #[default]
    Never,
    Answering,
    /// Files that begin later wait only for the rest of the period.
    LostAt(Duration),
}

/// The attempts of one request.
#[derive(Debug, Default)]
pub(super) struct Retries {
    first_failure: Option<Duration>,
}

impl Retries {
    /// Waits until the next attempt; returns `failure` if there is to be none. Cancel-safe.
    pub(super) async fn pause(&mut self, gateway: &GatewayClient, failure: Failure) -> Result<(), Failure> {
        if matches!(*gateway.contact(), Contact::Never) {
            return Err(failure);
        }
        if !self.note_failure(&mut gateway.contact(), gateway.clock.monotonic()) {
            let message = format!("{}; requests have failed for {} seconds", failure.message, RETRY_PERIOD.as_secs());
            return Err(Failure { message, ..failure });
        }
        tracing::debug!(reason = failure.message, "a request to the gateway is repeated");
        gateway.clock.sleep(RETRY_PAUSE).await;
        Ok(())
    }

    /// Returns whether another attempt is due.
    fn note_failure(&mut self, contact: &mut Contact, now: Duration) -> bool {
        let lost_at = if let Contact::LostAt(then) = *contact { then } else { now };
        *contact = Contact::LostAt(lost_at);
        now < *self.first_failure.get_or_insert(lost_at) + RETRY_PERIOD
    }
}

impl GatewayClient {
    pub(super) fn contact(&self) -> MutexGuard<'_, Contact> {
        self.contact.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_files_together_wait_one_period() {
        let mut contact = Contact::Answering;
        let mut another_file = |now| Retries::default().note_failure(&mut contact, now);
        assert!(another_file(Duration::ZERO) && another_file(RETRY_PERIOD / 2));
        assert!(!another_file(RETRY_PERIOD));
    }

    #[test]
    fn answers_to_others_do_not_prolong_a_request() {
        let mut retries = Retries::default();
        assert!(retries.note_failure(&mut Contact::Answering, Duration::ZERO));
        assert!(!retries.note_failure(&mut Contact::Answering, RETRY_PERIOD));
    }
}
