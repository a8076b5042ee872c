//! What read rounds know of their member's core.

use raft::eraftpb::ConfState;
use std::collections::{BTreeMap, BTreeSet};

/// The core's state as it last published it. It publishes before it sends or applies anything that follows from a change. So this may be
/// older than the core, and is never older than what other members or readers can have learnt from it.
#[derive(Clone, Debug, Default)]
pub(in crate::raft) struct CoreView {
    pub(in crate::raft) term: u64,
    /// By raft-rs id; `None`: none is known, or it is silent.
    pub(in crate::raft) leader: Option<u64>,
    /// Index of the last entry of the log.
    pub(in crate::raft) last: u64,
    pub(in crate::raft) committed: u64,
    pub(in crate::raft) applied: u64,
    /// If this member leads, and has applied an entry of its term: only then `committed` covers what earlier leaders committed.
    pub(in crate::raft) group: Option<LedGroup>,
}

/// The members, as their leader knows them.
#[derive(Clone, Debug)]
pub(in crate::raft) struct LedGroup {
    pub(in crate::raft) conf: ConfState,
    /// Index of the last entry that each has acknowledged.
    pub(in crate::raft) matched: BTreeMap<u64, u64>,
}

impl LedGroup {
    /// Whether `members` are a majority of the voters; in a joint configuration, of both sets.
    pub(super) fn has_quorum(&self, members: &BTreeSet<u64>) -> bool {
        let is_majority = |voters: &[u64]| 2 * voters.iter().filter(|id| members.contains(id)).count() > voters.len();
        let outgoing = &self.conf.voters_outgoing;
        is_majority(&self.conf.voters) && (outgoing.is_empty() || is_majority(outgoing))
    }

    /// Each voter, with the last entry that it has acknowledged.
    pub(super) fn voters(&self) -> impl Iterator<Item = (u64, u64)> {
        let votes = |id: &u64| self.conf.voters.contains(id) || self.conf.voters_outgoing.contains(id);
        self.matched.iter().map(|(id, matched)| (*id, *matched)).filter(move |(id, _)| votes(id))
    }
}
