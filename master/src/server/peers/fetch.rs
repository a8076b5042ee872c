//! Fetches a snapshot of the state from another master.
//!
//! The pages are written to a new database beside the current one, and are hashed on the way. Only when the last one has arrived
//! and the hash over all is right is the snapshot's message given to Raft, and the new database made current.

use super::message::{PeerReply, PeerRequest, SnapshotTag, batch_of};
use crate::server::stores::{NewStore, Stores};
use crate::store::{MetaStore as _, Position, StoreError, WriteBatch};
use cairn_common::net::FrameClient;
use cairn_common::seam::CallError;
use cairn_common::wire::frame::Service;
use cairn_common::wire::{DecodeError, decode, encode};
use std::collections::VecDeque;
use std::sync::{Arc, Mutex, PoisonError};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// Fetched states that are kept.
const READY_MAX: usize = 2;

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
    #[error("the hash over the snapshot is wrong: it was altered on the way")]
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
}

struct Staged {
    new: NewStore,
    position: Position,
}

impl Default for FetchedStates {
    fn default() -> FetchedStates {
        FetchedStates { ready: Arc::default(), fetching: Arc::new(Semaphore::new(1)) }
    }
}

impl FetchedStates {
    /// The permit to fetch; `None`: it is taken.
    pub(crate) fn begin(&self) -> Option<OwnedSemaphorePermit> {
        Arc::clone(&self.fetching).try_acquire_owned().ok()
    }

    /// Fetches the state `tag` by `link`. Writes on the calling thread.
    pub(crate) async fn fetch(&self, stores: &Stores, link: &FrameClient, tag: SnapshotTag) -> Result<(), FetchError> {
        let mut incoming = Incoming { new: stores.make_new()?, digest: [0; 32] };
        for page in 0.. {
            let request = encode(&PeerRequest::SnapshotPage { id: tag.id, page });
            let answer = link.call(Service::Raft, request.into()).await?;
            if incoming.take(decode(&answer)?)? {
                break;
            }
        }
        self.keep(incoming.finish(&tag.position)?);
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

/// A state that comes in.
struct Incoming {
    new: NewStore,
    /// Hash of all pages so far.
    digest: [u8; 32],
}

impl Incoming {
    /// Takes the next page; whether it was the end, and all is as it was given.
    fn take(&mut self, page: PeerReply) -> Result<bool, FetchError> {
        match page {
            PeerReply::End { digest } if digest == self.digest => Ok(true),
            PeerReply::End { .. } => Err(FetchError::Damaged),
            PeerReply::Page { rows } => {
                let batch = batch_of(rows);
                self.digest = batch.digest(&self.digest);
                self.new.store.write(&batch, &Position::default())?;
                Ok(false)
            }
            // It is no longer kept; any other reply is invalid here.
            _ => Err(FetchError::Gone),
        }
    }

    /// Makes it durable, as the state at `position`.
    fn finish(self, position: &Position) -> Result<Staged, FetchError> {
        self.new.store.write(&WriteBatch::new(), position)?;
        self.new.store.flush()?;
        Ok(Staged { new: self.new, position: *position })
    }
}

#[cfg(test)]
mod tests {
    use super::super::SnapshotServer;
    use super::*;
    use crate::store::{MetaView as _, RocksMemory, Table};
    use bytes::Bytes;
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

    fn take_all(stores: &Stores, pages: Vec<PeerReply>) -> Result<Incoming, FetchError> {
        let mut incoming = Incoming { new: stores.make_new()?, digest: [0; 32] };
        for page in pages {
            incoming.take(page)?;
        }
        Ok(incoming)
    }

    #[test]
    fn a_state_of_which_a_page_was_altered_is_not_taken_over() {
        let folder = tempfile::tempdir().unwrap();
        let (giver, taker) = (open(&folder.path().join("giver")), open(&folder.path().join("taker")));
        write(&giver, b"new", 9);
        write(&taker, b"old", 3);
        let (tag, good) = pages(&giver);
        let altered = |alter: fn(&mut Vec<(Table, Bytes, Bytes)>)| {
            let mut pages = good.clone();
            let Some(PeerReply::Page { rows }) = pages.first_mut() else { panic!("the first page has rows") };
            alter(rows);
            pages
        };
        for pages in [
            altered(|rows| rows[1].2 = Bytes::from_static(b"neW")),
            altered(|rows| rows[1].1 = Bytes::from_static(b"B")),
            altered(|rows| drop(rows.pop())),
        ] {
            assert!(matches!(take_all(&taker, pages), Err(FetchError::Damaged)));
            assert_eq!(taker.current().get(Table::System, b"a").unwrap().unwrap(), &b"old"[..]);
        }
        let staging = FetchedStates::default();
        staging.keep(take_all(&taker, good).unwrap().finish(&tag.position).unwrap());
        taker.replace(staging.take(9, 1).unwrap()).unwrap();
        assert_eq!(taker.current().get(Table::System, b"a").unwrap().unwrap(), &b"new"[..]);
    }
}
