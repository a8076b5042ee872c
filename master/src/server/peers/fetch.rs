//! Fetches a snapshot of the state from another master.
//!
//! The pages become a new database beside the current one ([`stage`]). Only when that is complete is the snapshot's message given to Raft,
//! and the new database made current. They are pages of files where both masters have one feature level, and else of rows
//! (docs/decisions/0042-copying-a-state.md).

use super::message::{PeerReply, PeerRequest, SnapshotTag};
use super::serve::KEEP_ALIVE;
use super::stage::{FetchError, Staged, stage};
use crate::server::stores::{NewStore, Stores};
use cairn_common::net::FrameClient;
use cairn_common::seam::{Clock, Pool, spawn_thread};
use cairn_common::wire::frame::Service;
use cairn_common::wire::level::LEVEL_OF_0_2_0;
use cairn_common::wire::{decode, encode, feature_level};
use raft::eraftpb::Message;
use std::collections::VecDeque;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};

/// Fetched states that are kept.
const READY_MAX: usize = 2;
/// Pages between the network and the disk.
const PAGES_WAITING: usize = 4;
/// The leader is kept waiting for a minute, and as long as it takes to check 16 MiB a second: a disk that hangs must not hold its log for ever.
const KEEP_ALIVES_MIN: u64 = 120;
const PAGES_PER_KEEP_ALIVE: u64 = 8;

/// States that were fetched and wait to become current. Two at most: while one is about to be installed, the next may come in.
#[derive(Clone)]
pub(crate) struct FetchedStates {
    ready: Arc<Mutex<VecDeque<Staged>>>,
    fetching: Arc<Semaphore>,
    writer: Pool,
    /// Files have failed, and no fetch has succeeded since. Rows need no flush, less space, and no RocksDB that reads the other's files.
    wants_rows: Arc<AtomicBool>,
}

impl Default for FetchedStates {
    fn default() -> FetchedStates {
        FetchedStates {
            ready: Arc::default(),
            fetching: Arc::new(Semaphore::new(1)),
            writer: Pool::new(1),
            wants_rows: Arc::default(),
        }
    }
}

impl FetchedStates {
    /// The permit to fetch; `None`: it is taken.
    pub(crate) fn begin(&self) -> Option<OwnedSemaphorePermit> {
        Arc::clone(&self.fetching).try_acquire_owned().ok()
    }

    /// Fetches the state `tag` of a snapshot's message, and returns the message for the state that came. If the future is dropped, nothing is kept.
    pub(crate) async fn fetch(
        &self,
        stores: &Arc<Stores>,
        (link, clock): (&impl Peer, &dyn Clock),
        tag: SnapshotTag,
        offer: Message,
    ) -> Result<Message, FetchError> {
        let asks_for_files = !self.wants_rows.load(Ordering::Relaxed)
            && feature_level() > LEVEL_OF_0_2_0
            && link.ask(PeerRequest::Level).await? == PeerReply::Level(feature_level());
        // The first page shows what has come of it.
        if asks_for_files && let Err(error) = link.ask(PeerRequest::SnapshotAsFiles(tag.id)).await {
            tracing::debug!(%error, "the request for files has no answer");
            self.wants_rows.store(true, Ordering::Relaxed);
        }
        let (sender, mut replies) = mpsc::channel(PAGES_WAITING);
        let stores = Arc::clone(stores);
        let writing = self.writer.run(move || {
            let staged = stage(&stores, std::iter::from_fn(|| replies.blocking_recv()), tag.position)?;
            Ok((staged.message_for(offer)?, staged))
        });
        let (received, staged) = tokio::join!(receive((link, clock), tag.id, sender), writing);
        let is_useless =
            matches!(staged, Err(FetchError::Store(_) | FetchError::DamagedFiles(_) | FetchError::Position));
        self.wants_rows.fetch_or(is_useless, Ordering::Relaxed);
        let (message, staged) = received.and(staged)?;
        self.wants_rows.store(false, Ordering::Relaxed);
        self.keep(staged);
        Ok(message)
    }

    fn keep(&self, staged: Staged) {
        let mut ready = self.ready.lock().unwrap_or_else(PoisonError::into_inner);
        ready.push_back(staged);
        if ready.len() > READY_MAX {
            ready.pop_front();
        }
    }

    /// The state at this position, if it was fetched. Earlier ones are removed: Raft has passed them over.
    pub(crate) fn take(&self, index: u64, term: u64) -> Option<NewStore> {
        let mut ready = self.ready.lock().unwrap_or_else(PoisonError::into_inner);
        let wanted = |staged: &Staged| (staged.position.index, staged.position.term) == (index, term);
        let place = ready.iter().position(wanted)?;
        ready.drain(..=place).next_back().map(|staged| staged.new)
    }

    /// Removes, on another thread, the states before the `applied` entry: Raft installs none of those. It does install one at that entry, if this
    /// member has asked for it.
    pub(crate) fn discard_before(&self, applied: u64) {
        let mut ready = self.ready.lock().unwrap_or_else(PoisonError::into_inner);
        while let Some(declined) = ready.pop_front_if(|staged| staged.position.index < applied) {
            spawn_thread("discard-state", move || drop(declined));
        }
    }
}

/// The master that gives its state.
pub(crate) trait Peer: Sync {
    /// One call, which is not repeated.
    fn ask(&self, request: PeerRequest) -> impl Future<Output = Result<PeerReply, FetchError>> + Send;
}

impl Peer for FrameClient {
    async fn ask(&self, request: PeerRequest) -> Result<PeerReply, FetchError> {
        Ok(decode(&self.call(Service::Raft, encode(&request).into()).await?)?)
    }
}

/// Passes the pages of a snapshot on, until the writer has ended.
async fn receive(
    (link, clock): (&impl Peer, &dyn Clock),
    id: u64,
    writer: mpsc::Sender<PeerReply>,
) -> Result<(), FetchError> {
    let mut page = 0;
    loop {
        let reply = link.ask(PeerRequest::SnapshotPage { id, page }).await?;
        let is_last = !matches!(reply, PeerReply::Page { .. } | PeerReply::File(_));
        // A writer that has ended has the reason.
        if writer.send(reply).await.is_err() || is_last {
            break;
        }
        page += 1;
    }
    // Checking a large state takes minutes. The leader is to keep its log meanwhile, and to offer no other.
    let keep_alive = async {
        for _ in 0..KEEP_ALIVES_MIN + page / PAGES_PER_KEEP_ALIVE {
            clock.sleep(KEEP_ALIVE).await;
            let _unneeded = link.ask(PeerRequest::SnapshotPage { id, page }).await;
        }
    };
    tokio::select! {
        biased;
        () = writer.closed() => Ok(()),
        () = keep_alive => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::super::SnapshotServer;
    use super::*;
    use crate::raft::SnapshotSource;
    use crate::store::{MetaStore as _, Position, RocksMemory, WriteBatch};
    use cairn_common::ids::NodeId;
    use cairn_common::seam::{RealDisk, SystemClock};
    use futures::future::BoxFuture;
    use std::time::Duration;

    /// A leader at entry 9, and the member that asks it.
    struct Join {
        leader: SnapshotServer,
        member: Arc<Stores>,
        states: FetchedStates,
        level: u16,
        spoils_files: bool,
        asked: Mutex<Vec<PeerRequest>>,
        _folder: tempfile::TempDir,
    }

    impl Peer for Join {
        async fn ask(&self, request: PeerRequest) -> Result<PeerReply, FetchError> {
            self.asked.lock().unwrap().push(request.clone());
            let mut reply = match request {
                PeerRequest::Level => PeerReply::Level(self.level),
                PeerRequest::SnapshotAsFiles(id) => PeerReply::Heard(self.leader.switch_to_files(id)),
                PeerRequest::SnapshotPage { id, page } => self.leader.page(id, page),
                other => panic!("{other:?}"),
            };
            if let PeerReply::File(page) = &mut reply
                && self.spoils_files
            {
                page.name.clear();
            }
            Ok(reply)
        }
    }

    /// Its time stands still, and every wait is over at once.
    struct NoTime;

    impl Clock for NoTime {
        fn wall_ms(&self) -> u64 {
            0
        }

        fn monotonic(&self) -> Duration {
            Duration::ZERO
        }

        fn sleep(&self, _: Duration) -> BoxFuture<'static, ()> {
            Box::pin(async {})
        }
    }

    impl Join {
        fn new() -> Join {
            let folder = tempfile::tempdir().unwrap();
            let [leader, member] = ["leader", "member"].map(|name| {
                let memory = RocksMemory::new(1 << 20, 1 << 20);
                Arc::new(Stores::open(&folder.path().join(name), Arc::new(RealDisk), memory).unwrap())
            });
            leader.current().write(&WriteBatch::new(), &Position { index: 9, term: 1, ..Position::default() }).unwrap();
            Join {
                leader: SnapshotServer::new(leader, Arc::new(NoTime)),
                member,
                states: FetchedStates::default(),
                level: feature_level(),
                spoils_files: false,
                asked: Mutex::default(),
                _folder: folder,
            }
        }

        fn offer(&self) -> SnapshotTag {
            decode(&SnapshotSource::take(&self.leader, NodeId(2)).unwrap().data).unwrap()
        }

        /// What the member has asked for, as an error if it has not got the state.
        async fn fetch(&self) -> Result<&str, &str> {
            let (clock, message) = (SystemClock::new(), Message { term: 1, ..Message::default() });
            let fetched = self.states.fetch(&self.member, (self, &clock), self.offer(), message).await;
            let as_files = self.asked.lock().unwrap().drain(..).any(|it| matches!(it, PeerRequest::SnapshotAsFiles(_)));
            let form = if as_files { "files" } else { "rows" };
            if fetched.is_ok() { Ok(form) } else { Err(form) }
        }
    }

    #[tokio::test]
    async fn rows_are_fetched_after_useless_files_and_from_another_release() {
        let mut join = Join { spoils_files: true, ..Join::new() };
        assert_eq!([join.fetch().await, join.fetch().await], [Err("files"), Ok("rows")]);
        join.spoils_files = false;
        assert_eq!(join.fetch().await, Ok("files"));
        join.level = LEVEL_OF_0_2_0;
        assert_eq!(join.fetch().await, Ok("rows"));
    }

    #[tokio::test]
    async fn a_state_is_kept_until_it_is_installed_or_the_log_has_passed_it() {
        let join = Join::new();
        for (applied, is_kept) in [(9, true), (10, false)] {
            join.fetch().await.unwrap();
            join.states.discard_before(applied);
            assert!(join.states.take(9, 2).is_none(), "that is another term");
            assert_eq!(join.states.take(9, 1).is_some(), is_kept);
        }
    }

    #[tokio::test]
    async fn a_disk_that_hangs_keeps_the_leader_waiting_but_not_for_ever() {
        let (join, (writer, _hanging)) = (Join::new(), mpsc::channel(PAGES_WAITING));
        let id = join.offer().id;
        receive((&join, &NoTime), id, writer).await.unwrap();
        let last_page = PeerRequest::SnapshotPage { id, page: 0 };
        assert_eq!(*join.asked.lock().unwrap(), vec![last_page; 1 + KEEP_ALIVES_MIN as usize]);
    }
}
