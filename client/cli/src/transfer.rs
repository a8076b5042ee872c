//! Runs items concurrently, up to a bound. Each failure is reported and counted, and the rest continue.

use crate::context::CommandContext;
use crate::failure::{Exit, Failure};
use crate::jobs::{CALL_BYTES, THIRD_OF_JOB_MAX_BYTES};
use crate::output::OutputRecord;
use cairn_common::seam::SystemClock;
use futures::future::OptionFuture;
use futures::{Stream, StreamExt as _};

/// Consecutive network or no-space failures after which a command aborts: every further item would fail too.
const HOPELESS: u32 = 16;

/// What became of the items of a command.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Tally {
    /// Done.
    pub(crate) done: u64,
    /// Failed; each was reported.
    pub(crate) failed: u64,
    /// Left out on purpose.
    pub(crate) skipped: u64,
    /// Bytes of those done.
    pub(crate) bytes: u64,
    /// To be done by a later pass of the same command, which counts it.
    pub(crate) later: u64,
    last: Option<Exit>,
    /// Whether a failure came from something that passes.
    passing: bool,
    /// Whether a failure came from a damaged file.
    damaged: bool,
    /// Whether the command gave up, with the code of this failure.
    gave_up: bool,
    differs: bool,
}

/// What became of one item.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ItemOutcome {
    /// Done, with so many bytes.
    Done(u64),
    /// Left out on purpose.
    Skipped,
    /// Left to a later pass of the same command.
    Later,
}

/// Whether a failure is transient: the network, or a lack of space.
fn passes(exit: Exit) -> bool {
    matches!(exit, Exit::Network | Exit::NoSpace)
}

impl Tally {
    /// One item, done.
    pub(crate) fn one(bytes: u64) -> Tally {
        Tally { done: 1, bytes, ..Tally::default() }
    }

    /// Counts an item, also in [`CommandContext::so_far`].
    pub(crate) fn count(&mut self, session: &CommandContext, did: ItemOutcome) {
        self.add_item(did);
        session.so_far().add_item(did);
    }

    fn add_item(&mut self, did: ItemOutcome) {
        match did {
            ItemOutcome::Done(bytes) => {
                self.done += 1;
                self.bytes += bytes;
            }
            ItemOutcome::Skipped => self.skipped += 1,
            ItemOutcome::Later => self.later += 1,
        }
    }

    /// Counts a failure, also in [`CommandContext::so_far`].
    pub(crate) fn fail(&mut self, session: &CommandContext, exit: Exit) {
        self.add_failure(exit);
        session.so_far().add_failure(exit);
    }

    fn add_failure(&mut self, exit: Exit) {
        self.failed += 1;
        self.last = Some(exit);
        self.passing |= passes(exit);
        self.damaged |= exit == Exit::Corrupt;
    }

    /// Reports a failure and counts it. If standard output is closed, returns it instead: no reader is left.
    pub(crate) fn tell(&mut self, session: &CommandContext, failure: Failure) -> Result<(), Failure> {
        if failure.message.is_empty() {
            return Err(failure);
        }
        session.error(&failure);
        self.fail(session, failure.exit);
        Ok(())
    }

    /// Reports a failure that ends the command and gives it its exit code. What was done until then stays counted.
    pub(crate) fn give_up(mut self, session: &CommandContext, failure: Failure) -> Result<Tally, Failure> {
        self.gave_up = true;
        self.tell(session, failure).map(|()| self)
    }

    /// Whether something failed that the same command may do another time.
    pub(crate) fn is_worth_repeating(&self) -> bool {
        self.passing
    }

    /// Whether something failed because a file is damaged.
    pub(crate) fn has_met_damage(&self) -> bool {
        self.damaged
    }

    /// Counts what another part of the command did.
    pub(crate) fn add(&mut self, other: Tally) {
        self.done += other.done;
        self.failed += other.failed;
        self.skipped += other.skipped;
        self.bytes += other.bytes;
        self.last = other.last.or(self.last);
        self.passing |= other.passing;
        self.damaged |= other.damaged;
        self.gave_up |= other.gave_up;
        self.differs |= other.differs;
    }

    /// The counts for the summary. A part of a command that ends with an error returns no tally, and its items are in `so_far` alone.
    pub(crate) fn or_more(self, so_far: Tally) -> Tally {
        let (done, bytes) = (self.done, self.bytes).max((so_far.done, so_far.bytes));
        let (failed, skipped) = (self.failed.max(so_far.failed), self.skipped.max(so_far.skipped));
        if self.failed == 0 { self } else { Tally { done, failed, skipped, bytes, ..self } }
    }

    /// Whether there was no item.
    pub(crate) fn is_nothing(&self) -> bool {
        self.done + self.failed + self.skipped == 0
    }

    /// Notes that what was compared is not the same.
    pub(crate) fn differs(&mut self) {
        self.differs = true;
    }

    /// The exit code: that of the only item, or that some of several failed.
    pub(crate) fn exit(&self) -> Exit {
        match (self.last, self.done + self.failed + self.skipped) {
            (None, _) if self.differs => Exit::Other,
            (None, _) => Exit::Ok,
            (Some(exit), 1) => exit,
            (Some(exit), _) if self.gave_up => exit,
            (Some(_), _) => Exit::SomeFailed,
        }
    }
}

/// Prints results, each an item of the command.
pub(crate) fn list<R: OutputRecord>(
    session: &CommandContext,
    records: impl IntoIterator<Item = R>,
) -> Result<Tally, Failure> {
    let mut tally = Tally::default();
    for record in records {
        session.out.record(&record)?;
        tally.count(session, ItemOutcome::Done(0));
    }
    Ok(tally)
}

/// Does `work` for every item, `--jobs` at a time. Items that could not even be listed are failures among `items`.
pub(crate) async fn each<J, F>(
    session: &CommandContext,
    items: impl Stream<Item = Result<J, Failure>>,
    work: impl Fn(J) -> F,
) -> Result<Tally, Failure>
where
    F: Future<Output = Result<ItemOutcome, Failure>>,
{
    at_once(session, session.jobs.count(), items, work).await
}

/// The same for files that are transferred, of which more are in flight while their `length` in bytes is small.
pub(crate) async fn each_file<J, F>(
    session: &CommandContext,
    items: impl Stream<Item = Result<J, Failure>>,
    length: impl Fn(&J) -> Option<u64>,
    work: impl Fn(J) -> F,
) -> Result<Tally, Failure>
where
    F: Future<Output = Result<ItemOutcome, Failure>>,
{
    let (length, work, clock) = (&length, &work, &SystemClock::new());
    let admitted = |item: J| async move {
        let (length, window) = (length(&item), &session.jobs.window);
        let _turn = session.jobs.admit(length).await;
        // A large file is slow on any line, and takes a whole job.
        let share = OptionFuture::from(
            length.filter(|it| *it <= THIRD_OF_JOB_MAX_BYTES).map(|it| window.admit(it as usize + CALL_BYTES, clock)),
        );
        let share = share.await;
        let outcome = work(item).await;
        if let Some(share) = share {
            share.end(matches!(outcome, Ok(ItemOutcome::Done(1..))));
        }
        outcome
    };
    at_once(session, session.jobs.files_max(), items, admitted).await
}

async fn at_once<J, F>(
    session: &CommandContext,
    count: usize,
    items: impl Stream<Item = Result<J, Failure>>,
    work: impl Fn(J) -> F,
) -> Result<Tally, Failure>
where
    F: Future<Output = Result<ItemOutcome, Failure>>,
{
    if session.disk.is_set() {
        return Ok(Tally::default());
    }
    let work = &work;
    let run = |item: Result<J, Failure>| async move { work(item?).await };
    let mut results = std::pin::pin!(items.map(run).buffer_unordered(count));
    let mut tally = Tally::default();
    let mut in_a_row = 0;
    while let Some(result) = results.next().await {
        match result {
            Ok(did) => {
                in_a_row = 0;
                tally.count(session, did);
                session.out.progress().files(tally.done);
            }
            Err(failure) => {
                let exit = failure.exit;
                tally.tell(session, failure)?;
                if exit == Exit::NoSpace && session.disk.is_set() {
                    tally.gave_up = true;
                    break;
                }
                in_a_row = if passes(exit) { in_a_row + 1 } else { 0 };
                if in_a_row >= HOPELESS {
                    let (what, advice) = match exit {
                        Exit::NoSpace => ("found no free space", "repeat when there is some"),
                        _ => ("could not reach the cluster", "repeat when it is back"),
                    };
                    let message = format!("{HOPELESS} items in a row {what}; the rest was not tried");
                    session.out.error(&Failure::new(exit, message).advise(advice));
                    tally.gave_up = exit == Exit::NoSpace;
                    break;
                }
            }
        }
    }
    Ok(tally)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_item_keeps_its_code_and_several_share_one() {
        let mut tally = Tally::default();
        assert_eq!(tally.exit(), Exit::Ok);
        tally.add_failure(Exit::Corrupt);
        assert_eq!(tally.exit(), Exit::Corrupt);
        tally.add_item(ItemOutcome::Done(5));
        assert_eq!(tally.exit(), Exit::SomeFailed);
        tally.add(Tally::one(7));
        assert_eq!((tally.done, tally.failed, tally.bytes), (2, 1, 12));
        let mut fine = Tally::one(1);
        fine.add_item(ItemOutcome::Skipped);
        assert_eq!(fine.exit(), Exit::Ok);
        assert!(!tally.is_worth_repeating());
        tally.add_failure(Exit::NoSpace);
        assert!(tally.is_worth_repeating());
        fine.differs();
        assert_eq!(fine.exit(), Exit::Other);
    }

    #[tokio::test]
    async fn failures_are_counted_and_the_rest_goes_on_until_there_is_no_hope() {
        let session = CommandContext::for_tests();
        let items = |count: u32| futures::stream::iter((0..count).map(Ok));
        let odd = |n: u32| async move {
            if n % 2 == 1 { Err(Failure::new(Exit::Other, "odd")) } else { Ok(ItemOutcome::Done(1)) }
        };
        let tally = each(&session, items(10), odd).await.unwrap();
        assert_eq!((tally.done, tally.failed), (5, 5));
        let gone = |_| async { Err(Failure::new(Exit::Network, "gone")) };
        let tally = each(&session, items(1000), gone).await.unwrap();
        assert_eq!(tally.failed, u64::from(HOPELESS));
        let all = tally.or_more(*session.so_far());
        assert_eq!((all.done, all.bytes, all.failed), (5, 5, 5 + tally.failed), "the first part's tally was dropped");
        let full = |n: u32| {
            let disk = session.disk.clone();
            async move {
                disk.set();
                if n == 0 { Err(Failure::new(Exit::NoSpace, "full")) } else { Ok(ItemOutcome::Done(1)) }
            }
        };
        let tally = each(&session, items(9), full).await.unwrap();
        assert_eq!((tally.failed, tally.exit()), (1, Exit::NoSpace));
        let session = CommandContext::for_tests();
        let closed = |_| async { Err(Failure::new(Exit::Other, "")) };
        assert!(each(&session, items(3), closed).await.is_err());
    }
}
