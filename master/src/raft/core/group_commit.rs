//! Lets an entry wait briefly for the writers that the last one has answered (docs/decisions/0004-masters-log.md).
//!
//! Many writers send their next command as soon as they have an answer. If each entry began with the first command that is there, most would
//! just miss it, and wait for that entry and then for their own.

use std::time::Duration;

/// After a faster commit nothing waits: writers take longer to return than another entry takes.
const SLOW_COMMIT: Duration = Duration::from_micros(700);
/// The longest wait, however slow the disks are. Nor does one begin later than this after the commit: such a command is taken to be unrelated.
const WAIT_MAX: Duration = Duration::from_millis(4);

/// What the next entry waits for. Times are of a monotonic clock.
#[derive(Debug, Default)]
pub(super) struct GroupCommit {
    /// When the last entry was proposed.
    proposed_at: Duration,
    expected: Option<ExpectedCommands>,
}

#[derive(Clone, Copy, Debug)]
struct ExpectedCommands {
    count: usize,
    committed_at: Duration,
    /// How long the first of them may wait for the others.
    patience: Duration,
    /// When that ends; `None`: none has come yet.
    deadline: Option<Duration>,
}

impl GroupCommit {
    /// An entry was proposed.
    pub(super) fn proposed(&mut self, now: Duration) {
        *self = GroupCommit { proposed_at: now, expected: None };
    }

    /// The last entry was committed. It has `answered` commands, and `waiting` more have come meanwhile.
    pub(super) fn committed(&mut self, now: Duration, answered: usize, waiting: usize) {
        let (commit, count) = (now.saturating_sub(self.proposed_at), answered + waiting);
        // Many independent writers make both numbers alike, and a wait would only delay them.
        if commit >= SLOW_COMMIT && answered > waiting {
            let patience = (2 * commit).mul_f64((answered - waiting) as f64 / count as f64).min(WAIT_MAX);
            self.expected = Some(ExpectedCommands { count, committed_at: now, patience, deadline: None });
        }
    }

    /// Begins or ends the wait, now that `waiting` commands are there.
    pub(super) fn update(&mut self, now: Duration, waiting: usize) {
        if waiting > 0 {
            self.expected.take_if(|expected| {
                let is_unrelated = expected.deadline.is_none() && now > expected.committed_at + WAIT_MAX;
                let deadline = *expected.deadline.get_or_insert(now + expected.patience);
                is_unrelated || waiting >= expected.count || now >= deadline
            });
        }
    }

    /// Ends a wait that has begun.
    pub(super) fn end_wait(&mut self) {
        self.expected.take_if(|expected| expected.deadline.is_some());
    }

    /// While commands are held back: how many make an entry, and when fewer do.
    pub(super) fn awaited(&self) -> Option<(usize, Duration)> {
        self.expected.and_then(|expected| Some((expected.count, expected.deadline?)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: Duration = Duration::from_millis(1);

    /// The mean time from a command to its answer, over 2,000 entries that each take `commit`. `first` has the times of commands; with
    /// `pause`, each answer is followed by another command after about that long. `None` for `policy`: no entry waits.
    fn latency(
        mut policy: Option<GroupCommit>,
        commit: Duration,
        first: &[Duration],
        pause: Option<Duration>,
    ) -> Duration {
        let (mut coming, mut now, mut latencies) = (first.to_vec(), Duration::ZERO, Vec::new());
        let arrived = |coming: &[Duration], now| coming.partition_point(|at| *at <= now);
        for _ in 0..2000 {
            let Some(oldest) = coming.first() else { break };
            now = now.max(*oldest);
            while let Some(policy) = &mut policy {
                policy.update(now, arrived(&coming, now));
                let Some((count, deadline)) = policy.awaited() else { break };
                now = coming.get(count - 1).map_or(deadline, |last| deadline.min(*last));
            }
            let entry: Vec<Duration> = coming.drain(..arrived(&coming, now)).collect();
            if let Some(policy) = &mut policy {
                policy.proposed(now);
                policy.committed(now + commit, entry.len(), arrived(&coming, now + commit));
            }
            now += commit;
            for sent in entry {
                latencies.push(now - sent);
                let jitter = 0.5 + (latencies.len() as f64 * 0.618).fract();
                coming.extend(pause.map(|pause| now + pause.mul_f64(jitter)));
            }
            coming.sort();
        }
        latencies.iter().sum::<Duration>() / latencies.len() as u32
    }

    /// Latency with the wait, as a multiple of that without.
    fn ratio(commit: Duration, first: &[Duration], pause: Option<Duration>) -> f64 {
        latency(Some(GroupCommit::default()), commit, first, pause)
            .div_duration_f64(latency(None, commit, first, pause))
    }

    fn spaced(count: u32, gap: Duration) -> Vec<Duration> {
        (0..count).map(|place| gap * place).collect()
    }

    /// Times that do not depend on each other, `gap` apart in the mean.
    fn at_random(count: u32, gap: Duration) -> Vec<Duration> {
        let time = |place: u32| {
            let hash = blake3::hash(&place.to_be_bytes());
            let share = f64::from(u32::from_be_bytes(*hash.as_bytes().first_chunk().unwrap())) / f64::from(u32::MAX);
            (gap * count).mul_f64(share)
        };
        let mut times: Vec<Duration> = (0..count).map(time).collect();
        times.sort();
        times
    }

    #[test]
    fn writers_that_return_soon_share_every_entry() {
        for (writers, commit) in [(3, MS), (4, MS), (32, MS), (10, 10 * MS)] {
            let ratio = ratio(commit, &spaced(writers, MS / 10), Some(commit / 5));
            assert!(ratio < 0.65, "{writers} writers, {commit:?}: {ratio}");
        }
    }

    #[test]
    fn a_command_long_after_a_shared_entry_does_not_wait() {
        assert_eq!(latency(Some(GroupCommit::default()), MS, &[MS, MS, 10 * MS], None), MS);
    }

    #[test]
    fn a_writer_that_shares_no_entry_never_waits() {
        for pause in [Duration::ZERO, MS / 2, 100 * MS] {
            assert_eq!(latency(Some(GroupCommit::default()), MS, &[MS], Some(pause)), MS);
        }
    }

    #[test]
    fn nobody_waits_where_commits_are_fast() {
        assert_eq!(ratio(MS / 4, &spaced(4, MS / 10), Some(MS / 2)), 1.0);
    }

    #[test]
    fn writers_that_return_late_or_never_lose_little() {
        for gap in [MS / 20, MS / 5, MS / 2, MS, 3 * MS] {
            let ratio = ratio(MS, &at_random(2000, gap), None);
            assert!(ratio < 1.15, "a command about every {gap:?}: {ratio}");
        }
        for (writers, pause) in [2, 8, 64].into_iter().flat_map(|writers| [1, 2, 5, 50].map(|ms| (writers, ms * MS))) {
            let ratio = ratio(MS, &spaced(writers, MS / 10), Some(pause));
            assert!(ratio < 1.15, "{writers} writers that pause {pause:?}: {ratio}");
        }
    }

    #[test]
    fn a_slow_commit_does_not_make_a_long_wait() {
        let (mut policy, end) = (GroupCommit::default(), Duration::from_secs(20));
        policy.committed(end, 100, 1);
        policy.update(end, 1);
        assert_eq!(policy.awaited(), Some((101, end + WAIT_MAX)));
        policy.update(end + WAIT_MAX, 1);
        assert_eq!(policy.awaited(), None);
    }
}
