//! Permits that all clients share; no client gets all of them.

use cairn_common::listen::Peer;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, PoisonError};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// Who counts as one client.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Sharer {
    /// The holder of an access key, by its id.
    Key(String),
    /// An address of IPv4, or a network of IPv6 of 64 bits; `None`: it is not known.
    Network(Option<IpAddr>),
}

impl Sharer {
    /// The client at an address.
    pub(crate) fn at(peer: Option<Peer>) -> Sharer {
        Sharer::Network(peer.map(Peer::network))
    }
}

/// A pool of permits. One client gets at most three quarters: the rest is enough for the others to continue.
pub(crate) struct Shares {
    all: Arc<Semaphore>,
    most: usize,
    own: Mutex<BTreeMap<Sharer, Arc<Semaphore>>>,
}

/// Counts against its share until it is dropped.
pub(crate) struct SharePermit {
    shares: Arc<Shares>,
    sharer: Sharer,
    own: Option<OwnedSemaphorePermit>,
    all: Option<OwnedSemaphorePermit>,
}

impl std::fmt::Debug for SharePermit {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("SharePermit").field("sharer", &self.sharer).finish_non_exhaustive()
    }
}

impl Shares {
    /// So many places.
    pub(crate) fn new(places: usize) -> Arc<Shares> {
        let most = (places - places / 4).max(1);
        Arc::new(Shares { all: Arc::new(Semaphore::new(places)), most, own: Mutex::default() })
    }

    /// Waits for a place. Cancel-safe.
    pub(crate) async fn acquire(self: &Arc<Shares>, sharer: Sharer) -> SharePermit {
        let (mut place, own) = self.begin(sharer);
        // These semaphores are never closed. A client that waits for its own share withholds no permit from others.
        place.own = own.acquire_owned().await.ok();
        place.all = Arc::clone(&self.all).acquire_owned().await.ok();
        place
    }

    /// A place, if there is one now.
    pub(crate) fn try_acquire(self: &Arc<Shares>, sharer: Sharer) -> Option<SharePermit> {
        let (mut place, own) = self.begin(sharer);
        place.own = Some(own.try_acquire_owned().ok()?);
        place.all = Some(Arc::clone(&self.all).try_acquire_owned().ok()?);
        Some(place)
    }

    fn begin(self: &Arc<Shares>, sharer: Sharer) -> (SharePermit, Arc<Semaphore>) {
        let mut all = self.own.lock().unwrap_or_else(PoisonError::into_inner);
        let own = Arc::clone(all.entry(sharer.clone()).or_insert_with(|| Arc::new(Semaphore::new(self.most))));
        (SharePermit { shares: Arc::clone(self), sharer, own: None, all: None }, own)
    }
}

impl Drop for SharePermit {
    fn drop(&mut self) {
        drop((self.all.take(), self.own.take()));
        let mut own = self.shares.own.lock().unwrap_or_else(PoisonError::into_inner);
        // Every holder of a permit, and every waiter, has a reference too.
        if own.get(&self.sharer).is_some_and(|own| Arc::strong_count(own) == 1) {
            own.remove(&self.sharer);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt as _;

    fn key(name: &str) -> Sharer {
        Sharer::Key(name.to_owned())
    }

    #[tokio::test]
    async fn one_client_leaves_places_for_others_and_nothing_is_kept_of_those_that_went() {
        let shares = Shares::new(8);
        let mut held: Vec<SharePermit> = Vec::new();
        while let Some(place) = shares.try_acquire(key("greedy")) {
            held.push(place);
        }
        assert_eq!(held.len(), 6);
        let mut waiting = Box::pin(shares.acquire(key("greedy")));
        assert!((&mut waiting).now_or_never().is_none());
        let others = [shares.acquire(key("other")).now_or_never(), shares.acquire(Sharer::at(None)).now_or_never()];
        assert!(others.iter().all(Option::is_some));
        assert!(shares.try_acquire(key("third")).is_none(), "all are taken");
        held.pop();
        assert!((&mut waiting).now_or_never().is_some());
        drop((waiting, held, others));
        assert!(shares.own.lock().unwrap().is_empty());
    }
}
