//! The queue of the thread that drives the core.
//!
//! A channel would wake that thread for every command, although most can only wait for the entry before them. That of the standard library also
//! holds a lock while it wakes it, at which the thread then stops once more.

use super::{CoreInput, GroupError};
use crate::raft::core::EntryRoom;
use cairn_common::limits::PROPOSALS_QUEUED_MAX;
use std::collections::VecDeque;
use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// Inputs in their order, for one thread.
#[derive(Default)]
pub(super) struct Inbox {
    queue: Mutex<Queue>,
    arrived: Condvar,
}

#[derive(Default)]
struct Queue {
    inputs: VecDeque<CoreInput>,
    thread: ThreadState,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum ThreadState {
    #[default]
    Awake,
    /// Commands that leave some of this room do not wake it.
    Asleep(Option<EntryRoom>),
    Ended,
}

impl Inbox {
    /// Queues an input, unless too many wait or the thread has ended. Never blocks.
    pub(super) fn offer(&self, input: CoreInput) -> Result<(), GroupError> {
        self.add(input, PROPOSALS_QUEUED_MAX)
    }

    /// The same however many wait, for a caller that blocks until its input is dealt with.
    pub(super) fn force(&self, input: CoreInput) -> Result<(), GroupError> {
        self.add(input, usize::MAX)
    }

    fn add(&self, input: CoreInput, waiting_max: usize) -> Result<(), GroupError> {
        let mut queue = self.lock();
        let before = queue.thread;
        queue.thread = match (before, &input) {
            (ThreadState::Ended, _) => return Err(GroupError::Stopped),
            _ if queue.inputs.len() >= waiting_max => return Err(GroupError::Overloaded),
            (ThreadState::Asleep(Some(room)), CoreInput::Propose(proposal)) => {
                room.after(proposal).map_or(ThreadState::Awake, |left| ThreadState::Asleep(Some(left)))
            }
            _ => ThreadState::Awake,
        };
        queue.inputs.push_back(input);
        let wakes = before != ThreadState::Awake && queue.thread == ThreadState::Awake;
        drop(queue);
        if wakes {
            self.arrived.notify_one();
        }
        Ok(())
    }

    /// If no input waits, blocks until one comes, or for `limit`. With `room`, commands count only once they fill it. `false`: the time is up.
    pub(super) fn wait(&self, limit: Duration, room: Option<EntryRoom>) -> bool {
        let mut queue = self.lock();
        if !queue.inputs.is_empty() {
            return true;
        }
        queue.thread = ThreadState::Asleep(room);
        let woken = self.arrived.wait_timeout_while(queue, limit, |queue| queue.thread != ThreadState::Awake);
        let (mut queue, outcome) = woken.unwrap_or_else(PoisonError::into_inner);
        queue.thread = ThreadState::Awake;
        !outcome.timed_out()
    }

    /// How many commands wait.
    pub(super) fn commands(&self) -> usize {
        self.lock().inputs.iter().filter(|input| matches!(input, CoreInput::Propose(_))).count()
    }

    /// The oldest input.
    pub(super) fn pop(&self) -> Option<CoreInput> {
        self.lock().inputs.pop_front()
    }

    /// Refuses all further inputs, and drops those that wait, which tells their callers.
    pub(super) fn close(&self) {
        *self.lock() = Queue { inputs: VecDeque::new(), thread: ThreadState::Ended };
    }

    fn lock(&self) -> MutexGuard<'_, Queue> {
        self.queue.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::raft::core::Proposal;
    use cairn_common::limits::{ENTRY_COMMANDS_MAX, ENTRY_MAX_BYTES};
    use cairn_common::wire::command::{Command, Envelope};
    use tokio::sync::oneshot;

    fn command(bytes: usize) -> CoreInput {
        let envelope = Envelope { session: None, command: Command::OpenWindow, judged: None };
        CoreInput::Propose(Box::new(Proposal { envelope, encoded: vec![0; bytes], waiter: oneshot::channel().0 }))
    }

    /// How many inputs it takes to wake a thread that sleeps with `room`. It finds them all.
    fn inputs_until_woken(room: Option<EntryRoom>, input: impl Fn(usize) -> CoreInput) -> usize {
        let (inbox, mut count) = (Inbox::default(), 0);
        std::thread::scope(|scope| {
            scope.spawn(|| inbox.wait(Duration::MAX, room));
            while inbox.lock().thread == ThreadState::Awake {
                std::thread::yield_now();
            }
            while inbox.lock().thread != ThreadState::Awake {
                count += 1;
                inbox.offer(input(count)).unwrap();
            }
        });
        assert_eq!(std::iter::from_fn(|| inbox.pop()).count(), count);
        count
    }

    #[test]
    fn commands_wake_the_thread_when_an_entry_is_due_and_all_else_at_once() {
        let room = Some(EntryRoom::WHOLE);
        assert_eq!(inputs_until_woken(None, |_| command(1)), 1);
        assert_eq!(inputs_until_woken(room, |_| command(1)), ENTRY_COMMANDS_MAX);
        assert_eq!(inputs_until_woken(room, |_| command(ENTRY_MAX_BYTES / 4)), 4);
        assert_eq!(inputs_until_woken(room, |_| command(ENTRY_MAX_BYTES + 1)), 1);
        assert_eq!(inputs_until_woken(room, |count| if count < 3 { command(1) } else { CoreInput::Wake }), 3);
    }

    #[test]
    fn it_is_bounded_and_its_end_tells_those_who_wait() {
        let (inbox, (waiter, mut flushed)) = (Inbox::default(), oneshot::channel());
        (0..PROPOSALS_QUEUED_MAX).for_each(|_| inbox.offer(CoreInput::Wake).unwrap());
        assert_eq!(inbox.offer(command(1)), Err(GroupError::Overloaded));
        inbox.force(CoreInput::Flush(waiter)).unwrap();
        inbox.close();
        assert_eq!(flushed.try_recv(), Err(oneshot::error::TryRecvError::Closed));
        assert_eq!(inbox.force(CoreInput::Stop), Err(GroupError::Stopped));
    }
}
