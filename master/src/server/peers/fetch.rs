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
use cairn_common::seam::{Clock, Pool};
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
        (link, clock): (&FrameClient, &dyn Clock),
        tag: SnapshotTag,
        offer: Message,
    ) -> Result<Message, FetchError> {
        let asks_for_files = !self.wants_rows.load(Ordering::Relaxed)
            && feature_level() > LEVEL_OF_0_2_0
            && ask(link, PeerRequest::Level).await? == PeerReply::Level(feature_level());
        // The first page shows what has come of it.
        if asks_for_files && let Err(error) = ask(link, PeerRequest::SnapshotAsFiles(tag.id)).await {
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
}

async fn ask(link: &FrameClient, request: PeerRequest) -> Result<PeerReply, FetchError> {
    Ok(decode(&link.call(Service::Raft, encode(&request).into()).await?)?)
}

/// Passes the pages of a snapshot on, until the writer has ended.
async fn receive(
    (link, clock): (&FrameClient, &dyn Clock),
    id: u64,
    writer: mpsc::Sender<PeerReply>,
) -> Result<(), FetchError> {
    let mut page = 0;
    loop {
        let reply = ask(link, PeerRequest::SnapshotPage { id, page }).await?;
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
            let _unneeded = ask(link, PeerRequest::SnapshotPage { id, page }).await;
        }
    };
    tokio::select! {
        biased;
        () = writer.closed() => Ok(()),
        () = keep_alive => Ok(()),
    }
}
