//! What all incoming bodies of a gateway share.

use super::body::{Arrived, Drain, IncomingBody};
use crate::limits::{APPENDS_MAX, LONG_JSON_MAX, PAUSED_BODIES_MAX, RELAYED_CHUNKS_MAX, RELAYED_TOUCHES_MAX};
use crate::shares::Shares;
use axum::body::Body;
use cairn_common::seam::Clock;
use http::{HeaderMap, HeaderValue, header};
use std::sync::Arc;

/// The bounds on bodies that are being read or discarded.
pub(crate) struct Uploads {
    /// One permit per append to a resumable upload that is being stored.
    pub(crate) appends: Arc<Shares>,
    /// One permit per long document that is being read.
    pub(crate) long_documents: Arc<Shares>,
    /// One permit per body that has paused for longer than those of strangers may.
    pub(crate) pauses: Arc<Shares>,
    /// One permit per chunk that a client sends through the relay.
    pub(crate) relayed_chunks: Arc<Shares>,
    /// One permit per chunk that a client asks for through the relay, so that it waits behind no slow body.
    pub(crate) relayed_touches: Arc<Shares>,
    drain: Arc<Drain>,
}

impl Uploads {
    pub(crate) fn new(clock: Arc<dyn Clock>) -> Uploads {
        let drain = Arc::new(Drain::new(clock));
        Uploads {
            appends: Shares::new(APPENDS_MAX),
            long_documents: Shares::new(LONG_JSON_MAX),
            pauses: Shares::new(PAUSED_BODIES_MAX),
            relayed_chunks: Shares::new(RELAYED_CHUNKS_MAX),
            relayed_touches: Shares::new(RELAYED_TOUCHES_MAX),
            drain,
        }
    }

    /// Takes over the body of a request. `counted` is told how many bytes came.
    pub(crate) fn body(&self, headers: &HeaderMap, body: Body, counted: Arc<Arrived>) -> IncomingBody {
        IncomingBody::new(body, expects_continue(headers), counted, Arc::clone(&self.drain))
    }
}

/// Whether the client waits for `100 Continue` before it sends its body.
pub(crate) fn expects_continue(headers: &HeaderMap) -> bool {
    headers
        .get(header::EXPECT)
        .map(HeaderValue::as_bytes)
        .is_some_and(|value| value.eq_ignore_ascii_case(b"100-continue"))
}
