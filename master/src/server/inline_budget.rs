//! The budget of inline bodies. Every master stores them all, and so does every backup.
//!
//! It is advice: while it is used up, replies to commands say so, and clients store small files as chunks. No commit is refused for it, since
//! clients of 0.2.0 know no other way to store them.

use super::MasterServer;
use crate::query;
use cairn_common::wire::master::MasterError;
use std::sync::Once;
use std::sync::atomic::{AtomicBool, Ordering};

/// The default is this part of the smallest master's disk…
const DISK_PARTS: u64 = 10;
/// …and at most this.
const DEFAULT_MAX_BYTES: u64 = 32 << 30;

/// See the module.
#[derive(Debug)]
pub(crate) struct InlineBudget {
    /// `None`: the default.
    configured: Option<u64>,
    is_used_up: AtomicBool,
    /// A cluster at its budget crosses it all the time.
    logged: Once,
}

impl InlineBudget {
    pub(crate) fn new(configured: Option<u64>) -> InlineBudget {
        InlineBudget { configured, is_used_up: AtomicBool::new(false), logged: Once::new() }
    }

    /// As of the last check.
    pub(crate) fn is_used_up(&self) -> bool {
        self.is_used_up.load(Ordering::Relaxed)
    }
}

fn default_bytes(disks: impl Iterator<Item = u64>) -> u64 {
    disks.map(|total_bytes| total_bytes / DISK_PARTS).fold(DEFAULT_MAX_BYTES, u64::min)
}

impl MasterServer {
    /// Compares the inline bodies with their budget. Only the leader knows the disks of the other masters.
    pub(crate) fn check_inline_budget(&self) -> Result<(), MasterError> {
        let (members, bytes) = (self.members()?, self.read(query::inline_bytes)?);
        let budget = self.inline_budget.configured.unwrap_or_else(|| {
            let others = self.reports.master_disks(&members.membership);
            default_bytes(others.into_iter().chain([self.disk_report()]).map(|disk| disk.total_bytes))
        });
        metrics::gauge!("cairn_master_inline_bytes").set(bytes as f64);
        metrics::gauge!("cairn_master_inline_budget_bytes").set(budget as f64);
        let is_used_up = bytes >= budget;
        self.inline_budget.is_used_up.store(is_used_up, Ordering::Relaxed);
        if is_used_up && self.status().leading {
            self.inline_budget.logged.call_once(|| {
                tracing::info!(
                    bytes,
                    budget,
                    "the inline budget is used up: while it is, small files are stored as chunks"
                );
            });
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_default_follows_the_smallest_disk_up_to_a_limit() {
        assert_eq!(default_bytes([1 << 40, 1000, 5000].into_iter()), 100);
        assert_eq!(default_bytes([1 << 40].into_iter()), 32 << 30);
    }
}
