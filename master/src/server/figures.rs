//! The figures of the last hour, in the memory of the leader. A new leader begins with none; Prometheus is for those who need more.

use super::MasterServer;
use cairn_common::ids::NodeId;
use cairn_common::wire::figures::{Figures, Sample, Traffic};
use std::collections::{BTreeMap, VecDeque};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// Length of a sample: ten reports of a node, so that one more or less changes little.
const STEP: Duration = Duration::from_secs(20);
const SAMPLES_MAX: usize = (3600 / STEP.as_secs()) as usize;

/// The samples, and the one that is being counted.
#[derive(Debug, Default)]
pub(crate) struct FigureLog(Mutex<Counts>);

#[derive(Debug, Default)]
struct Counts {
    /// What each node reported last: for how many milliseconds it had run, and its traffic until then.
    reported: BTreeMap<NodeId, (u64, Traffic)>,
    /// When the open sample began, on the monotonic clock.
    begun: Option<Duration>,
    traffic: Traffic,
    samples: VecDeque<Sample>,
}

impl FigureLog {
    fn lock(&self) -> MutexGuard<'_, Counts> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Counts what a node has served since its last report. Of its first report it is not known when that was served.
    pub(crate) fn note(&self, node: NodeId, up_ms: u64, total: Traffic) {
        let mut counts = self.lock();
        let added = match counts.reported.insert(node, (up_ms, total)) {
            Some((earlier_ms, before)) if earlier_ms <= up_ms => total.combine(before, u64::saturating_sub),
            Some(_) => total,
            None => Traffic::default(),
        };
        counts.traffic = counts.traffic.combine(added, u64::saturating_add);
    }

    /// Ends the open sample if it is long enough. `now`: on the monotonic clock. `state`: its time, and the disks.
    fn close(&self, now: Duration, state: impl FnOnce() -> Sample) {
        let mut counts = self.lock();
        let length = now.saturating_sub(*counts.begun.get_or_insert(now));
        if length < STEP {
            return;
        }
        if counts.samples.len() == SAMPLES_MAX {
            counts.samples.pop_front();
        }
        let (length_ms, traffic) = (length.as_millis() as u64, std::mem::take(&mut counts.traffic));
        counts.samples.push_back(Sample { length_ms, traffic, ..state() });
        counts.begun = Some(now);
    }

    /// For a master that does not lead.
    pub(crate) fn clear(&self) {
        *self.lock() = Counts::default();
    }

    pub(crate) fn all(&self) -> Figures {
        Figures { samples: self.lock().samples.iter().copied().collect() }
    }
}

impl MasterServer {
    /// Called by the leader several times a second.
    pub(super) fn sample_figures(&self) {
        self.figures.close(self.clock.monotonic(), || {
            let mut sample = Sample { end_ms: self.now_ms(), ..Sample::default() };
            for (_, heartbeat) in self.heartbeats.lock().unwrap_or_else(PoisonError::into_inner).values() {
                sample.used_bytes += heartbeat.volumes.iter().map(|volume| volume.used_bytes).sum::<u64>();
                sample.missing_bytes += heartbeat.upkeep.missing.bytes;
            }
            sample
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sample_has_what_was_served_in_it_also_across_a_restart() {
        let log = FigureLog::default();
        let note = |node, up_ms, requests| log.note(NodeId(node), up_ms, Traffic { requests, ..Traffic::default() });
        log.close(Duration::ZERO, Sample::default);
        [(1, 9000, 500), (2, 9000, 7), (1, 11_000, 530), (2, 100, 4)].into_iter().for_each(|(a, b, c)| note(a, b, c));
        for step in [STEP / 2, STEP, STEP * 2] {
            log.close(step, Sample::default);
        }
        assert_eq!(Vec::from_iter(log.all().samples.iter().map(|sample| sample.traffic.requests)), [34, 0]);
        (3..1000).for_each(|step| log.close(STEP * step, Sample::default));
        assert_eq!(log.all().samples.len(), SAMPLES_MAX);
    }
}
