//! Files that a rename or a restore has made private, because the bucket forbids their ACL there: the answer says so.

use cairn_client::Client;
use cairn_common::name::Key;
use http::{HeaderMap, HeaderName, HeaderValue};
use std::sync::{Arc, Mutex, PoisonError};

/// The header that says it of the one file of a request.
const HEADER: HeaderName = HeaderName::from_static("x-made-private");

/// What one request has made private.
#[derive(Clone, Default)]
pub(crate) struct MadePrivate(Arc<Mutex<Vec<Key>>>);

impl MadePrivate {
    /// A client whose writes are noted here.
    pub(crate) fn noting(&self, client: &Client) -> Client {
        let noted = self.clone();
        client.noting_private(move |path| noted.add(path.key))
    }

    pub(crate) fn add(&self, key: Key) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).push(key);
    }

    pub(crate) fn keys(&self) -> Vec<Key> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// The header, if there is something to say.
    pub(crate) fn headers(&self) -> HeaderMap {
        self.keys().first().map(|_| (HEADER, HeaderValue::from_static("true"))).into_iter().collect()
    }
}
