//! Fetches a snapshot of the state from another master.
//!
//! The pages are written to a new database beside the current one, and are hashed on the way. Only when the last one has arrived
//! and the hash over all is right is the snapshot's message given to Raft, and the new database made current.

use super::message::{PeerReply, PeerRequest, SnapshotTag};
use crate::server::stores::{NewStore, Stores};
use crate::store::{MetaStore as _, Position, StoreError, WriteBatch};
use cairn_common::net::FrameClient;
use cairn_common::seam::{CallError, Pool};
use cairn_common::wire::frame::Service;
use cairn_common::wire::{DecodeError, decode, encode};
use std::collections::VecDeque;
use std::sync::{Arc, Mutex, PoisonError};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};

/// Fetched states that are kept.
const READY_MAX: usize = 2;
/// Pages between the network and the disk.
const PAGES_WAITING: usize = 4;

/// Why a state was not fetched.
#[derive(Debug, thiserror::Error)]
pub(crate) enum FetchError {
    /// The other master cannot be asked.
    #[error(transparent)]
    Call(#[from] CallError),
    /// It has dropped the snapshot.
    #[error("the other master no longer keeps the snapshot")]
    Gone,
    /// It was altered in transit.
    #[error("the hash over the snapshot, or the order of its rows, is wrong: it was altered on the way")]
    Damaged,
    /// Another release, or altered.
    #[error("an answer cannot be read: {0}")]
    Decode(#[from] DecodeError),
    /// It cannot be kept.
    #[error(transparent)]
    Store(#[from] StoreError),
}

/// States that were fetched and wait to become current. Two at most: while one is about to be installed, the next may come in.
#[derive(Clone)]
pub(crate) struct FetchedStates {
    ready: Arc<Mutex<VecDeque<Staged>>>,
    fetching: Arc<Semaphore>,
    writer: Pool,
}

struct Staged {
    new: NewStore,
    position: Position,
}

impl Default for FetchedStates {
    fn default() -> FetchedStates {
        FetchedStates { ready: Arc::default(), fetching: Arc::new(Semaphore::new(1)), writer: Pool::new(1) }
    }
}

impl FetchedStates {
    /// The permit to fetch; `None`: it is taken.
    pub(crate) fn begin(&self) -> Option<OwnedSemaphorePermit> {
        Arc::clone(&self.fetching).try_acquire_owned().ok()
    }

    /// Fetches the state `tag` by `link`. If the future is dropped, nothing is kept.
    pub(crate) async fn fetch(
        &self,
        stores: &Arc<Stores>,
        link: &FrameClient,
        tag: SnapshotTag,
    ) -> Result<(), FetchError> {
        let (sender, mut replies) = mpsc::channel(PAGES_WAITING);
        let receiving = async move {
            for page in 0.. {
                let request = encode(&PeerRequest::SnapshotPage { id: tag.id, page });
                let reply = decode(&link.call(Service::Raft, request.into()).await?)?;
                let is_last = !matches!(reply, PeerReply::Page { .. });
                // A writer that has ended has the reason.
                if sender.send(reply).await.is_err() || is_last {
                    break;
                }
            }
            Ok::<(), FetchError>(())
        };
        let stores = Arc::clone(stores);
        let writing =
            self.writer.run(move || stage(&stores, std::iter::from_fn(|| replies.blocking_recv()), tag.position));
        let (received, staged) = tokio::join!(receiving, writing);
        self.keep(received.and(staged)?);
        Ok(())
    }

    fn keep(&self, staged: Staged) {
        let mut ready = self.ready.lock().unwrap_or_else(PoisonError::into_inner);
        ready.push_back(staged);
        if ready.len() > READY_MAX {
            ready.pop_front();
        }
    }

    /// The state at this position, if it was fetched.
    pub(crate) fn take(&self, index: u64, term: u64) -> Option<NewStore> {
        let mut ready = self.ready.lock().unwrap_or_else(PoisonError::into_inner);
        let wanted = |staged: &Staged| (staged.position.index, staged.position.term) == (index, term);
        let found = ready.iter().position(wanted).and_then(|place| ready.remove(place));
        found.map(|staged| staged.new)
    }
}

/// Writes the pages of the state at `position` into a new database. Durable on return; blocks on the disk.
fn stage(
    stores: &Stores,
    mut replies: impl Iterator<Item = PeerReply>,
    position: Position,
) -> Result<Staged, FetchError> {
    let new = stores.make_new()?;
    let (mut loader, mut so_far) = (new.store.loader(), [0; 32]);
    loop {
        match replies.next() {
            Some(PeerReply::Page { rows }) => {
                so_far = rows.digest(&so_far);
                // Rows out of order are no failure of this node's store.
                loader.add(&rows).map_err(|error| if rows.is_sorted() { error.into() } else { FetchError::Damaged })?;
            }
            Some(PeerReply::End { digest }) if digest == so_far => break,
            Some(PeerReply::End { .. }) => return Err(FetchError::Damaged),
            // It is no longer kept; any other reply is invalid here.
            _ => return Err(FetchError::Gone),
        }
    }
    loader.finish()?;
    new.store.write(&WriteBatch::new(), &position)?;
    new.store.flush()?;
    Ok(Staged { new, position })
}

#[cfg(test)]
mod tests {
    use super::super::SnapshotServer;
    use super::*;
    use crate::store::{MetaView as _, RocksMemory, RowPage, Table};
    use cairn_common::ids::Stamp;
    use cairn_common::seam::{RealDisk, SystemClock};
    use std::path::Path;

    fn open(folder: &Path) -> Arc<Stores> {
        Arc::new(Stores::open(folder, Arc::new(RealDisk), RocksMemory::new(1 << 20, 1 << 20)).unwrap())
    }

    fn write(stores: &Stores, value: &'static [u8], index: u64) {
        let mut batch = WriteBatch::new();
        for key in [&b"a"[..], b"b", b"c"] {
            batch.put(Table::System, key, value);
        }
        stores.current().write(&batch, &Position::default().after(index, 1, Stamp(index), &batch)).unwrap();
    }

    /// All pages of what a master gives away, with the position that it is of.
    fn pages(stores: &Arc<Stores>) -> (SnapshotTag, Vec<PeerReply>) {
        let server = SnapshotServer::new(Arc::clone(stores), Arc::new(SystemClock::new()));
        let tag = server.begin().unwrap();
        let mut pages = Vec::new();
        while !matches!(pages.last(), Some(PeerReply::End { .. })) {
            pages.push(server.page(tag.id, pages.len() as u64));
        }
        (tag, pages)
    }

    #[test]
    fn a_state_of_which_a_page_was_altered_is_not_taken_over() {
        let folder = tempfile::tempdir().unwrap();
        let (giver, taker) = (open(&folder.path().join("giver")), open(&folder.path().join("taker")));
        write(&giver, b"new", 9);
        write(&taker, b"old", 3);
        let (tag, good) = pages(&giver);
        let altered = |new: &[(&str, &str)]| {
            let rows =
                RowPage::from_iter(new.iter().map(|(key, value)| (Table::System, key.as_bytes(), value.as_bytes())));
            let pages = [PeerReply::Page { rows: Arc::new(rows) }].into_iter().chain(good[1..].iter().cloned());
            stage(&taker, pages, tag.position).map(drop)
        };
        assert!(altered(&[("a", "new"), ("b", "new"), ("c", "new")]).is_ok(), "that is as it was given");
        assert!(matches!(altered(&[("a", "new"), ("b", "neW"), ("c", "new")]), Err(FetchError::Damaged)));
        assert!(matches!(altered(&[("a", "new"), ("bb", "new"), ("c", "new")]), Err(FetchError::Damaged)));
        assert!(matches!(altered(&[("a", "new"), ("b", "new")]), Err(FetchError::Damaged)));
        assert!(matches!(altered(&[("a", "new"), ("B", "new"), ("c", "new")]), Err(FetchError::Damaged)));
        assert!(matches!(stage(&taker, good[..1].iter().cloned(), tag.position), Err(FetchError::Gone)));
        assert_eq!(taker.current().get(Table::System, b"a").unwrap().unwrap(), &b"old"[..]);
        let staging = FetchedStates::default();
        staging.keep(stage(&taker, good.into_iter(), tag.position).unwrap());
        taker.replace(staging.take(9, 1).unwrap()).unwrap();
        assert_eq!(taker.current().get(Table::System, b"a").unwrap().unwrap(), &b"new"[..]);
    }
}
