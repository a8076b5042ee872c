//! How the commands that wait become entries, and when.

use super::{Core, LogStore};
use crate::raft::applier::LocalBatch;
use crate::raft::batch::Batch;
use crate::raft::node::{GroupError, Waiter};
use cairn_common::ids::Stamp;
use cairn_common::limits::{ENTRY_COMMANDS_MAX, ENTRY_MAX_BYTES};
use cairn_common::seam::seeded_bug;
use cairn_common::wire::command::{CommandOutput, Envelope};
use raft::StateRole;
use std::time::Duration;

/// A command on its way into an entry.
pub(in crate::raft) struct Proposal {
    pub(in crate::raft) envelope: Envelope,
    /// The same, encoded by the proposer.
    pub(in crate::raft) encoded: Vec<u8>,
    pub(in crate::raft) waiter: Waiter,
}

/// What an entry that is not full still takes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::raft) struct EntryRoom {
    commands: usize,
    bytes: usize,
}

impl EntryRoom {
    pub(in crate::raft) const WHOLE: EntryRoom = EntryRoom { commands: ENTRY_COMMANDS_MAX, bytes: ENTRY_MAX_BYTES };

    /// What one more command leaves; `None`: it fills the entry.
    pub(in crate::raft) fn after(self, proposal: &Proposal) -> Option<EntryRoom> {
        let left = EntryRoom { commands: self.commands - 1, bytes: self.bytes.saturating_sub(proposal.encoded.len()) };
        (left.commands > 0 && left.bytes > 0).then_some(left)
    }
}

impl<L: LogStore> Core<L> {
    pub(in crate::raft) fn add_proposal(&mut self, proposal: Proposal) {
        self.pending.push_back(proposal);
    }

    /// Whether more proposals should wait outside.
    pub(in crate::raft) fn is_full(&self) -> bool {
        self.pending.len() >= ENTRY_COMMANDS_MAX
    }

    /// While an entry is on its way to a majority, commands wait for the next one unless they fill it: each entry costs every member a sync, two messages and a
    /// write of the state, which is more than most commands do. After that they may wait briefly for more ([`GroupCommit`](super::GroupCommit)).
    fn is_entry_due(&self) -> bool {
        !self.pending.is_empty() && self.entry_room().is_none()
    }

    /// What further commands must fill before an entry is due; `None`: the core must see the next command at once.
    pub(in crate::raft) fn entry_room(&self) -> Option<EntryRoom> {
        let commands = if self.in_flight.is_empty() { self.group_commit.awaited()?.0 } else { ENTRY_COMMANDS_MAX };
        let empty = EntryRoom { commands: commands.min(ENTRY_COMMANDS_MAX), ..EntryRoom::WHOLE };
        self.pending.iter().try_fold(empty, EntryRoom::after)
    }

    /// When an entry is due even if no further command comes, by [`Effects::now`](super::Effects::now).
    pub(in crate::raft) fn entry_deadline(&self) -> Option<Duration> {
        self.group_commit.awaited().map(|(_, deadline)| deadline)
    }

    /// The caller has slept until [`Core::entry_deadline`] or a tick: commands are held back no longer, whatever its clock shows.
    pub(in crate::raft) fn end_wait(&mut self) {
        self.group_commit.end_wait();
    }

    /// Makes entries of the commands that wait.
    pub(super) fn propose(&mut self, wall_ms: u64, now: Duration) -> Result<(), String> {
        self.group_commit.update(now, self.pending.len());
        if self.raw.raft.state != StateRole::Leader {
            let leader = self.leader();
            for proposal in self.pending.drain(..) {
                let _ = proposal.waiter.send(Err(GroupError::NotLeader(leader)));
            }
            return Ok(());
        }
        while self.established && self.is_entry_due() {
            let (mut bytes, mut commands, mut encoded, mut waiters) = (0, Vec::new(), Vec::new(), Vec::new());
            while let Some(next) = self.pending.front()
                && (commands.is_empty() || bytes + next.encoded.len() <= ENTRY_MAX_BYTES)
            {
                let Some(next) = self.pending.pop_front() else { break };
                bytes += next.encoded.len();
                commands.push(next.envelope);
                encoded.push(next.encoded);
                waiters.push(next.waiter);
            }
            self.group_commit.proposed(now);
            let base = Stamp::from_ms(wall_ms).max(self.stamp.next(1));
            let batch = Batch::new(base, commands);
            let entry = Batch::assemble(batch.level(), base, &encoded);
            self.proposals += 1;
            if let Err(error) = self.raw.propose(self.context(self.proposals), entry.into()) {
                tracing::debug!(%error, "an entry was not taken");
                let leader = self.leader();
                for waiter in waiters {
                    let _ = waiter.send(Err(GroupError::NotLeader(leader)));
                }
                return Ok(());
            }
            self.stamp = base.next(batch.commands.len() as u64 - 1);
            if seeded_bug("reply-before-commit") {
                for waiter in waiters.drain(..) {
                    let _ = waiter.send(Ok(Ok(CommandOutput::Nothing)));
                }
            }
            self.in_flight.insert(self.proposals, LocalBatch { batch, waiters });
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::raft::applier::ApplierTask;
    use crate::raft::core::{CoreConfig, Effects};
    use crate::raft::log::MemoryLog;
    use crate::raft::read_index::CoreView;
    use cairn_common::ids::NodeId;
    use cairn_common::wire::command::Command;
    use raft::eraftpb::{ConfState, Message};
    use tokio::sync::oneshot;

    /// Each sync takes a millisecond. Remembers how many commands the committed entries have.
    #[derive(Default)]
    struct SlowSyncs {
        now: Duration,
        queued: usize,
        entries: Vec<usize>,
    }

    impl Effects for SlowSyncs {
        fn now(&self) -> Duration {
            self.now
        }

        fn queued_commands(&self) -> usize {
            self.queued
        }

        fn publish(&mut self, view: CoreView) {
            self.now += Duration::from_millis(view.last - view.committed);
        }

        fn send(&mut self, _: Vec<Message>) {}

        fn work(&mut self, work: ApplierTask) -> Result<(), String> {
            if let ApplierTask::Entry(_, Some(local)) = work {
                self.entries.push(local.waiters.len());
            }
            Ok(())
        }

        fn install(&mut self, _: u64, _: u64) -> Result<Stamp, String> {
            Err("it is alone".to_owned())
        }
    }

    #[test]
    fn an_entry_waits_for_the_writers_of_the_last_until_all_are_back_or_its_deadline() {
        let conf = ConfState { voters: vec![1], ..ConfState::default() };
        let config = CoreConfig { node: NodeId(1), conf, applied: (0, Stamp(0)), run: 1, snapshots: None };
        let (mut core, mut effects) = (Core::open(config, MemoryLog::default()).unwrap(), SlowSyncs::default());
        core.stand_if_alone().unwrap();
        core.advance(1, &mut effects).unwrap();
        core.applied(1, Stamp(0)).unwrap();
        let write = |core: &mut Core<MemoryLog>, effects: &mut SlowSyncs, commands| {
            for _ in 0..commands {
                let envelope = Envelope { session: None, command: Command::OpenWindow, judged: None };
                core.add_proposal(Proposal { envelope, encoded: vec![0], waiter: oneshot::channel().0 });
            }
            core.advance(1, effects).unwrap();
            std::mem::take(&mut effects.entries)
        };
        effects.queued = 1;
        assert_eq!(write(&mut core, &mut effects, 3), [3]);
        effects.queued = 0;
        assert!(write(&mut core, &mut effects, 3).is_empty());
        assert_eq!(core.entry_room().map(|room| room.commands), Some(1));
        assert_eq!(write(&mut core, &mut effects, 1), [4]);
        assert!(write(&mut core, &mut effects, 1).is_empty());
        effects.now = core.entry_deadline().unwrap();
        assert_eq!(write(&mut core, &mut effects, 0), [1]);
        assert_eq!(write(&mut core, &mut effects, 1), [1]);
    }
}
