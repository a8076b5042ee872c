//! A member's read rounds, driven by whichever thread has news for them: a reader's, a connection's, the core's or the applier's.

use super::{GroupError, Outbox};
use crate::raft::read_index::{ReadEffects, ReadRounds};
use cairn_common::seam::Clock;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// The rounds, behind a lock that is not held while messages are sent or readers are answered.
pub(super) struct SharedReads {
    /// `None`: the member has stopped.
    running: Mutex<Option<(ReadRounds, Outbox)>>,
    clock: Arc<dyn Clock>,
}

impl SharedReads {
    pub(super) fn new(rounds: ReadRounds, outbox: Outbox, clock: Arc<dyn Clock>) -> SharedReads {
        SharedReads { running: Mutex::new(Some((rounds, outbox))), clock }
    }

    /// Changes the rounds, and carries out what follows. Waits for no disk.
    pub(super) fn change<T>(&self, change: impl FnOnce(&mut ReadRounds) -> T) -> Result<T, GroupError> {
        let now = self.clock.monotonic();
        let mut running = self.lock();
        let (rounds, outbox) = running.as_mut().ok_or(GroupError::Stopped)?;
        let result = change(rounds);
        let ReadEffects { messages, readers } = rounds.advance(now);
        let outbox = (!messages.is_empty()).then(|| Arc::clone(outbox));
        drop(running);
        for reader in readers {
            // It may have given up.
            let _ = reader.send(());
        }
        if let Some(outbox) = outbox {
            outbox(messages);
        }
        Ok(result)
    }

    /// Confirms nothing more, and drops the readers, which tells their callers.
    pub(super) fn close(&self) {
        let _ended = self.lock().take();
    }

    fn lock(&self) -> MutexGuard<'_, Option<(ReadRounds, Outbox)>> {
        self.running.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
