//! The time that a master trusts.
//!
//! A leader's time goes into every entry and never decreases, so a leader whose clock is years ahead would expire every lease. So
//! masters do not trust their own wall clocks: they ask each other, and use what most of them agree on. Between two comparisons
//! time runs by the monotonic clock, which does not jump. See docs/decisions/0014-masters-that-cannot-be-lost.md.

mod stamps;

pub(crate) use stamps::{AHEAD_MAX_MS, StampClock};

use cairn_common::ids::NodeId;
use cairn_common::limits::{CLOCK_JUMP_MAX_DAYS, CLOCKS_APART_MAX_MS};
use cairn_common::seam::{Clock, seeded_bug};
use futures::future::BoxFuture;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

/// A lone master goes by a clock that has jumped once it has stayed so for this long.
const JUMP_PATIENCE: Duration = Duration::from_secs(60);

/// A clock that is checked against other masters'. Its wall time is trusted; [`TrustedClock::own_ms`] is what the machine
/// reports.
pub(crate) struct TrustedClock {
    machine: Arc<dyn Clock>,
    state: Mutex<Anchored>,
    /// The other masters whose clocks were off at the last comparison.
    wrong_clocks: Mutex<Vec<NodeId>>,
}

#[derive(Clone, Debug)]
struct Anchored {
    /// What the time was, and when on the monotonic clock.
    wall_ms: u64,
    at: Duration,
    /// Whether a quorum has answered since this master started.
    agreed: bool,
    alarm: Option<String>,
    /// Since when the machine's clock is not gone by, on the monotonic clock.
    overruled_since: Option<Duration>,
}

/// The result of comparing the masters' clocks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Agreement {
    /// The own clock is right.
    Own,
    /// It is not, or that is unknown; this is what the others have, or the earlier.
    Theirs(u64),
    /// Too few answered.
    Unheard,
}

/// Judges the own clock by those of others. `quorum`: masters, this one included, that decide.
fn judge(own_ms: u64, others: &[u64], quorum: usize) -> Agreement {
    let mut all = others.to_vec();
    all.push(own_ms);
    if all.len() < quorum {
        return Agreement::Unheard;
    }
    all.sort_unstable();
    // Of two, the earlier: it expires nothing that the later would not.
    let median = all[(all.len() - 1) / 2];
    if own_ms.abs_diff(median) <= CLOCKS_APART_MAX_MS { Agreement::Own } else { Agreement::Theirs(median) }
}

impl TrustedClock {
    /// A clock on the machine's. `last_ms`: the time of the newest command in the state, which this one uses until others have
    /// answered; `None`: there are no others, or there is no state.
    pub(crate) fn new(machine: Arc<dyn Clock>, last_ms: Option<u64>) -> TrustedClock {
        let own_ms = machine.wall_ms();
        let wall_ms = last_ms.map_or(own_ms, |last_ms| last_ms.min(own_ms));
        let anchored = Anchored {
            wall_ms,
            at: machine.monotonic(),
            agreed: last_ms.is_none(),
            alarm: None,
            overruled_since: None,
        };
        TrustedClock { machine, state: Mutex::new(anchored), wrong_clocks: Mutex::default() }
    }

    /// The machine's own time.
    pub(crate) fn own_ms(&self) -> u64 {
        self.machine.wall_ms()
    }

    /// Whether enough masters have answered since the start.
    pub(crate) fn is_agreed(&self) -> bool {
        self.lock().agreed
    }

    /// What is wrong with the machine's clock, for operators.
    pub(crate) fn alarm(&self) -> Option<String> {
        self.lock().alarm.clone()
    }

    /// Records the clocks of other masters, just queried. `quorum`: masters, this one included, that decide.
    pub(crate) fn compare(&self, others: &[u64], quorum: usize) {
        let (own_ms, now_ms) = (self.own_ms(), self.wall_ms());
        let mut state = self.lock();
        let (at, apart_ms) = (self.machine.monotonic(), own_ms.abs_diff(now_ms));
        let since = state.overruled_since.unwrap_or(at);
        // As far as a start would believe it.
        let is_believed = at.saturating_sub(since) >= JUMP_PATIENCE && apart_ms / 86_400_000 <= CLOCK_JUMP_MAX_DAYS;
        let agreement = match judge(own_ms, others, quorum) {
            _ if seeded_bug("believe-own-clock") => Agreement::Own,
            // Alone, only its own monotonic clock can say that it jumped.
            Agreement::Own if others.is_empty() && apart_ms > CLOCKS_APART_MAX_MS && !is_believed => {
                Agreement::Theirs(now_ms)
            }
            agreement => agreement,
        };
        let (wall_ms, alarm) = match agreement {
            Agreement::Own => (own_ms, None),
            Agreement::Theirs(wall_ms) => {
                let apart = own_ms.abs_diff(wall_ms) / 1000;
                let alarm = format!("a master's clock is {apart} s off and is not gone by: set it right");
                (wall_ms, Some(alarm))
            }
            Agreement::Unheard => return,
        };
        if let Some(alarm) = alarm.as_ref().filter(|_| state.alarm.is_none()) {
            tracing::warn!(alarm, "alarm");
        }
        *state = Anchored { wall_ms, at, agreed: true, overruled_since: alarm.is_some().then_some(since), alarm };
    }

    /// Notes which of the clocks that were just compared are off.
    pub(crate) fn note_others(&self, clocks: impl Iterator<Item = (NodeId, u64)>) {
        let now_ms = self.wall_ms();
        let wrong = clocks.filter(|(_, wall_ms)| self.is_agreed() && wall_ms.abs_diff(now_ms) > CLOCKS_APART_MAX_MS);
        *self.wrong_clocks.lock().unwrap_or_else(PoisonError::into_inner) = wrong.map(|(node, _)| node).collect();
    }

    /// The other masters whose clocks are off.
    pub(crate) fn wrong_clocks(&self) -> Vec<NodeId> {
        self.wrong_clocks.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    fn lock(&self) -> std::sync::MutexGuard<'_, Anchored> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Clock for TrustedClock {
    fn wall_ms(&self) -> u64 {
        let state = self.lock();
        let passed = self.machine.monotonic().saturating_sub(state.at);
        state.wall_ms.saturating_add(u64::try_from(passed.as_millis()).unwrap_or(u64::MAX))
    }

    fn monotonic(&self) -> Duration {
        self.machine.monotonic()
    }

    fn sleep(&self, duration: Duration) -> BoxFuture<'static, ()> {
        self.machine.sleep(duration)
    }
}

/// The machine's clock, unless its master does not go by that. The other roles of a process must judge the master's tokens by the same time.
pub(crate) struct CorrectedClock(pub(crate) Arc<TrustedClock>);

impl Clock for CorrectedClock {
    fn wall_ms(&self) -> u64 {
        let is_overruled = self.0.lock().alarm.is_some();
        if is_overruled { self.0.wall_ms() } else { self.0.own_ms() }
    }

    fn monotonic(&self) -> Duration {
        self.0.monotonic()
    }

    fn sleep(&self, duration: Duration) -> BoxFuture<'static, ()> {
        self.0.sleep(duration)
    }
}

#[cfg(test)]
mod tests;
