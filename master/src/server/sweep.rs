//! The leader's walks over many rows. Each gets a share of the time, not a number of rows: it goes as fast as the machine allows, and
//! slows down by itself where requests make its batches take longer.

use crate::server::{MasterServer, periodic};
use cairn_common::wire::master::MasterError;
use std::sync::Weak;
use std::time::Duration;

/// Pause while there is nothing to do, and the longest one.
const IDLE_PAUSE: Duration = Duration::from_secs(1);

/// A walk that goes a batch at a time. Only the leader knows where it is: a new one begins anew, which costs looking and changes nothing.
pub(super) trait Sweep: Default + Send {
    /// For the log, if a batch fails.
    const UNDONE: &'static str;

    /// Does the next batch. Cancel-safe: at worst the batch is looked at again.
    fn go_on(&mut self, server: &MasterServer) -> impl Future<Output = Result<Step, MasterError>> + Send;
}

/// What a batch came to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Step {
    /// Something was due. Such batches get half of the time.
    Removed,
    /// Rows were read in vain. Such batches get a tenth, since a large state is searched all day.
    Searched,
    /// The next walk has not begun.
    Idle,
}

impl Step {
    fn pause_after(self, took: Duration) -> Duration {
        match self {
            Step::Removed => took.min(IDLE_PAUSE),
            Step::Searched => took.saturating_mul(9).min(IDLE_PAUSE),
            Step::Idle => IDLE_PAUSE,
        }
    }
}

/// Runs until the master stops.
pub(super) async fn run<S: Sweep>(server: Weak<MasterServer>) {
    let (mut sweep, mut pause) = (S::default(), IDLE_PAUSE);
    while let Some(server) = periodic::next_tick(&server, pause).await {
        if !server.status().leading {
            (sweep, pause) = (S::default(), IDLE_PAUSE);
            continue;
        }
        let begun = server.clock.monotonic();
        let step = sweep.go_on(&server).await.unwrap_or_else(|error| {
            tracing::debug!(%error, "{}", S::UNDONE);
            Step::Idle
        });
        pause = step.pause_after(server.clock.monotonic().saturating_sub(begun));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_follow_the_work_and_are_bounded() {
        let pauses = |ms| {
            [Step::Removed, Step::Searched, Step::Idle]
                .map(|step| step.pause_after(Duration::from_millis(ms)).as_millis())
        };
        assert_eq!(pauses(20), [20, 180, 1000]);
        assert_eq!(pauses(u64::MAX), [1000; 3]);
    }
}
