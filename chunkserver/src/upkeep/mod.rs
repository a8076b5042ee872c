//! Upkeep: keeps every chunk on the nodes that own it, and nothing else on this one.
//!
//! - [`round`]: compares all slots with the masters' references, repeatedly, and repairs what differs:
//!   - [`settle`]: what was written or released lately explains most differences, and spares listing their slots;
//!   - [`fetch`]: chunks that this node owns and lacks come from nodes that have them (repair, moves, hand-offs going home);
//!   - [`rebuild`]: the same for fragments, which can be made of k others;
//!   - [`drop_unowned`]: chunks that belong to others are dropped once those have them (the drop rule);
//!   - [`quarantine`]: bad replicas are removed once they are replaced or not needed;
//!   - [`collect`]: unreferenced chunks are removed once no new reference is possible.
//! - [`scrub`]: verifies every replica and quarantines bad ones, which the next round fetches anew.
//! - [`duplicates`]: of a chunk stored on two disks of this node, one replica is removed.
//! - [`drain_disks`]: chunks leave a draining disk for the node's other disks.
//! - [`level_disks`]: fragments move to disks that are emptier than the others.
//! - [`reclaim`]: compacts packs with little live data, beside the rounds.
//!
//! Nothing else removes a replica automatically. All of it can be interrupted anywhere: what is to be done follows from what is
//! held and what is referenced, and is found again.
//!
//! Why nodes compare themselves with the references and not with each other: it takes one comparison instead of one with every
//! other owner, it finds a chunk that no owner has, and unreferenced chunks never spread.

mod collect;
mod compare;
mod drain_disks;
mod drop_unowned;
mod duplicates;
mod fetch;
mod level_disks;
mod pace;
mod peers;
mod progress;
mod quarantine;
mod rate_limit;
mod rebuild;
mod reclaim;
mod round;
mod scrub;
mod settle;
#[cfg(test)]
mod tests;
mod view;
mod walk;

pub(crate) use peers::{ChunkserverConnector, Peers, RemoteChunkservers};
pub(crate) use progress::UpkeepProgress;
pub(crate) use view::ClusterView;

use crate::store::Store;
use crate::tasks::Signals;
use cairn_common::ids::Stamp;
use cairn_common::limits::{FETCH_BYTES_PER_SECOND, SCRUB_BYTES_PER_SECOND, UPKEEP_PAUSE_MS, UPKEEP_RETRY_MS};
use cairn_common::seam::{Clock, Pool};
use pace::{IDLE_PARTS, Pace};
use rate_limit::RateLimiter;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::sync::Notify;

/// Nothing waits for longer than this to be compared again.
const REST_MAX: Duration = Duration::from_secs(60 * 60);
/// The same while a disk is short of space: what was removed is to be free soon.
const REST_WHEN_FULL_MAX: Duration = Duration::from_secs(3 * 60);
/// Pause between two rounds while chunks are lost: an upload or a disk may bring them back, and an operator waits to see that.
const LOST_PAUSE: Duration = Duration::from_secs(5);
/// Pause between two passes over draining disks, while a node rests.
const DRAIN_PAUSE: Duration = Duration::from_secs(5);
/// Pause between two passes of the scrub, unless set.
const SCRUB_PAUSE: Duration = Duration::from_secs(24 * 60 * 60);

/// Settings of upkeep.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct UpkeepSettings {
    /// Pause between two rounds that found nothing to do.
    pub pause: Duration,
    /// Bytes a second that are fetched from others; `None`: [`FETCH_BYTES_PER_SECOND`] for each disk.
    pub fetch_bytes_per_second: Option<u64>,
    /// Pause before each pass of the scrub.
    pub scrub_pause: Duration,
    /// Bytes a second that the scrub reads on all disks together; `None`: [`SCRUB_BYTES_PER_SECOND`] on each.
    pub scrub_bytes_per_second: Option<u64>,
}

impl Default for UpkeepSettings {
    fn default() -> UpkeepSettings {
        UpkeepSettings {
            pause: Duration::from_millis(UPKEEP_PAUSE_MS),
            fetch_bytes_per_second: None,
            scrub_pause: SCRUB_PAUSE,
            scrub_bytes_per_second: None,
        }
    }
}

/// What the parts of upkeep share.
pub(crate) struct Context {
    store: Arc<Store>,
    view: Arc<ClusterView>,
    peers: Peers,
    progress: Arc<UpkeepProgress>,
    clock: Arc<dyn Clock>,
    computing: Pool,
    settings: UpkeepSettings,
    fetching: RateLimiter,
    /// For compaction, which works on one pack at a time.
    copying: RateLimiter,
    /// Held for the turn of a disk.
    compacting: tokio::sync::Mutex<()>,
    /// Wakes compaction.
    removed: Notify,
    /// When the last whole round began: what was released before that, it has seen.
    settled: Mutex<Stamp>,
    /// Whether a disk may have two fragments of a stripe. Only then are the indexes read for that.
    may_share_disks: AtomicBool,
    cursors: Mutex<walk::Cursors>,
}

impl Context {
    pub(crate) fn new(
        store: Arc<Store>,
        view: Arc<ClusterView>,
        peers: Peers,
        progress: Arc<UpkeepProgress>,
        clock: Arc<dyn Clock>,
        computing: Pool,
        settings: UpkeepSettings,
    ) -> Context {
        let fetching =
            RateLimiter::new(Arc::clone(&clock), settings.fetch_bytes_per_second.unwrap_or(FETCH_BYTES_PER_SECOND));
        let copying = RateLimiter::new(Arc::clone(&clock), SCRUB_BYTES_PER_SECOND);
        Context {
            store,
            view,
            peers,
            progress,
            clock,
            computing,
            settings,
            fetching,
            copying,
            compacting: tokio::sync::Mutex::default(),
            removed: Notify::new(),
            settled: Mutex::default(),
            may_share_disks: AtomicBool::new(true),
            cursors: Mutex::default(),
        }
    }

    /// Sets the rate of fetching by the administrator's limit, the node's setting, or else its disks.
    fn set_fetch_rate(&self) -> u64 {
        let limit = Some(self.view.orders().rebalance.bytes_per_second).filter(|limit| *limit > 0);
        let rate = limit
            .or(self.settings.fetch_bytes_per_second)
            .unwrap_or(FETCH_BYTES_PER_SECOND * self.store.disks() as u64);
        self.fetching.set(rate);
        rate
    }

    /// Bytes a second that the scrub reads from one of `disks` that it reads.
    fn scrub_rate(&self, disks: usize) -> u64 {
        self.settings.scrub_bytes_per_second.map_or(SCRUB_BYTES_PER_SECOND, |all| all / disks.max(1) as u64)
    }

    /// Runs until it is told to stop, or the masters say that this run has ended.
    pub(crate) async fn run(self, signals: Signals) {
        tokio::select! {
            biased;
            () = signals.stopped() => {}
            () = signals.fenced() => {}
            () = self.rounds() => {}
            () = self.keep_reclaiming() => {}
            () = self.scrub(self.settings.scrub_pause) => {}
        }
    }

    async fn rounds(&self) {
        let (mut pace, mut next_levelling) = (Pace::default(), Duration::ZERO);
        loop {
            let round = self.round().await;
            let is_done = round.as_ref().is_ok_and(|round| !round.left_something() && !round.found_lost());
            let (compared, pause, parts) = match round {
                Ok(round) => {
                    self.remove_duplicates().await;
                    self.drain_disks().await;
                    if self.clock.monotonic() >= next_levelling {
                        let pause = self.level_disks().await.unwrap_or_default();
                        next_levelling = self.clock.monotonic() + pause;
                    }
                    self.begin_reclaiming().await;
                    let pause = match round.left_something() {
                        true => self.retry(),
                        false if round.found_lost() => self.settings.pause.min(LOST_PAUSE),
                        false if self.drain_needs_round() => self.settings.pause.min(DRAIN_PAUSE),
                        false => self.settings.pause,
                    };
                    if round.more_to_collect {
                        // Comparing leads to work, and needs no pause to compensate for it.
                        self.clock.sleep(self.retry()).await;
                        continue;
                    }
                    (round.compared, pause, pace.after(round.left_missing()))
                }
                Err(round::RoundError::Epoch) => (Duration::ZERO, self.retry(), 0),
                Err(error) => {
                    tracing::debug!(%error, "a round of upkeep was interrupted");
                    (Duration::ZERO, self.retry(), 0)
                }
            };
            // However large the node is, and however much news there is, comparing stays a part of what it does. What was fetched,
            // dropped and waited for meanwhile has bounds of its own: a node that was filled for a day must not rest for three weeks.
            let compared = compared.min(REST_MAX / IDLE_PARTS);
            self.clock.sleep(compared).await;
            let rest_max = if self.is_short_of_room() { REST_WHEN_FULL_MAX } else { REST_MAX };
            self.rest(pause.max((compared * parts).min(rest_max)), !is_done).await;
        }
    }

    /// Waits for so long, or until the cluster has changed. Draining disks do not wait: what still had to stay on them at the last
    /// pass may move soon after, and an operator is waiting to pull the disk. Nor do other passes whose time ran out.
    async fn rest(&self, time: Duration, needs_others: bool) {
        let end = self.clock.monotonic() + time;
        loop {
            let left = end.saturating_sub(self.clock.monotonic());
            tokio::select! {
                biased;
                () = self.view.changed(needs_others) => return,
                () = self.clock.sleep(left.min(DRAIN_PAUSE)) => {}
            }
            if left <= DRAIN_PAUSE {
                return;
            }
            if self.cursors().duplicates.is_some() {
                self.remove_duplicates().await;
            }
            if self.cursors().levelled.is_some()
                && let Err(error) = self.level_disks().await
            {
                tracing::debug!(%error, "levelling was interrupted");
            }
            self.drain_disks().await;
        }
    }

    fn retry(&self) -> Duration {
        self.settings.pause.min(Duration::from_millis(UPKEEP_RETRY_MS))
    }
}
