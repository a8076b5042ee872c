//! Counts connections per peer, so that one peer that opens all it can does not lock others out.

use crate::net::Peer;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, PoisonError};

/// Counts by network.
#[derive(Debug)]
pub(super) struct ConnectionLimiter {
    most: usize,
    open: Mutex<BTreeMap<IpAddr, usize>>,
}

/// A connection that counts until this is dropped.
#[derive(Debug)]
pub(super) struct ConnectionPermit {
    peers: Arc<ConnectionLimiter>,
    network: IpAddr,
}

impl ConnectionLimiter {
    /// At most `most` connections each.
    pub(super) fn new(most: usize) -> Arc<ConnectionLimiter> {
        Arc::new(ConnectionLimiter { most, open: Mutex::default() })
    }

    /// Counts a connection; `None`: the peer has as many as it may have.
    pub(super) fn admit(self: &Arc<ConnectionLimiter>, peer: Peer) -> Option<ConnectionPermit> {
        let network = peer.network();
        let mut open = self.open.lock().unwrap_or_else(PoisonError::into_inner);
        let count = open.entry(network).or_default();
        if *count >= self.most {
            return None;
        }
        *count += 1;
        Some(ConnectionPermit { peers: Arc::clone(self), network })
    }
}

impl Drop for ConnectionPermit {
    fn drop(&mut self) {
        let mut open = self.peers.open.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(count) = open.get_mut(&self.network) {
            *count -= 1;
            if *count == 0 {
                open.remove(&self.network);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_peer_has_its_own_bound_and_nothing_is_kept_of_those_that_went() {
        let peers = ConnectionLimiter::new(2);
        let admit = |text: &str| peers.admit(Peer { address: text.parse().unwrap(), tls: false, tls_version: None });
        let (one, two) = (admit("10.0.0.1"), admit("::ffff:10.0.0.1"));
        assert!(one.is_some() && two.is_some() && admit("10.0.0.1").is_none());
        assert!(admit("10.0.0.2").is_some());
        let near = [admit("2001:db8::1"), admit("2001:db8::ffff:1")];
        assert!(near.iter().all(Option::is_some) && admit("2001:db8:0:0:9::").is_none());
        assert!(admit("2001:db8:0:1::1").is_some());
        drop(one);
        assert!(admit("10.0.0.1").is_some());
        drop((two, near));
        assert!(peers.open.lock().unwrap().is_empty());
    }
}
