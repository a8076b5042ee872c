//! Whom a master keeps its log for: members that are away or behind, and backups.
//!
//! Every voter does so, by what the members report to it, so that a member catches up from whichever leads when it returns.

use crate::raft::{AppliedEntry, LOG_FILE_BYTES_MAX, LogRetention, ReadLogError};
use crate::server::{MasterServer, periodic};
use cairn_common::ids::NodeId;
use cairn_common::seam::share_of_open_files;
use std::sync::{PoisonError, Weak};
use std::time::Duration;

/// Pause between two decisions.
const PAUSE: Duration = Duration::from_millis(500);
/// The log is not kept for a member that has been silent for longer.
const AWAY_MAX: Duration = Duration::from_secs(24 * 3600);
/// Files of the log at most. Each stays open, and is looked through at a start.
const FILES_MAX: usize = 1024;

/// How large the log may become: a quarter of what it and the free space have together.
fn log_bytes_max(free_bytes: u64) -> u64 {
    (free_bytes / 3).min(share_of_open_files(8, FILES_MAX) as u64 * LOG_FILE_BYTES_MAX)
}

/// The first entry that a member needs. Of one that has not said how far it is, `unknown` is assumed.
fn wanted_by(reached: u64, silence: Duration, unknown: u64) -> Option<u64> {
    (silence < AWAY_MAX).then_some(if reached == 0 { unknown } else { reached + 1 })
}

impl MasterServer {
    /// This master keeps the entries of its log from `index` on, until the next call or its end; `None`: no longer. It takes effect within a
    /// second, and gives way when the log outgrows its share of the disk, or the state is replaced by another master's.
    pub fn keep_log_from(&self, index: Option<u64>) {
        *self.log_kept_from.lock().unwrap_or_else(PoisonError::into_inner) = index;
    }

    /// Applied entries from `from` on, without gaps: about `bytes_max` of them and at most 4 MiB, but one at least. None: `from` is not
    /// applied yet. Blocks on the disk.
    pub fn read_log(&self, from: u64, bytes_max: usize) -> Result<Vec<AppliedEntry>, ReadLogError> {
        self.group.read_log(from, bytes_max)
    }

    /// `first`: where the log began at this master's start, which was `up` ago.
    fn log_retention(&self, first: u64, up: Duration) -> LogRetention {
        let conf = self.group_members().conf;
        // Members report to voters only.
        let votes = conf.voters.contains(&u64::from(self.node.0));
        let members = [conf.voters, conf.voters_outgoing, conf.learners].into_iter().flatten();
        let others = members.filter_map(|id| u32::try_from(id).ok().map(NodeId)).filter(|node| *node != self.node);
        let of_members = others.filter(|_| votes).filter_map(|node| {
            wanted_by(self.reached_by(node).index, self.silence_of_master(node).unwrap_or(up), first)
        });
        let asked = *self.log_kept_from.lock().unwrap_or_else(PoisonError::into_inner);
        LogRetention {
            wanted: of_members.chain(asked).collect(),
            bytes_max: log_bytes_max(self.disk.space().free_bytes),
        }
    }
}

/// Runs until the master stops. `first`: where the log begins now.
pub(crate) async fn run(server: Weak<MasterServer>, first: u64) {
    let mut started = None;
    while let Some(server) = periodic::next_tick(&server, PAUSE).await {
        let now = server.clock.monotonic();
        // A master without a state knows no members, and nobody would seem to need anything.
        if !server.group_members().conf.voters.is_empty() {
            let up = now.saturating_sub(*started.get_or_insert(now));
            server.group.retain_log(server.log_retention(first, up));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_log_is_kept_for_a_member_until_it_has_been_away_too_long() {
        assert_eq!(wanted_by(70, AWAY_MAX / 2, 5), Some(71));
        assert_eq!(wanted_by(0, AWAY_MAX / 2, 5), Some(5));
        assert_eq!(wanted_by(70, AWAY_MAX, 5), None);
    }
}
