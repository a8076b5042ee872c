//! The masters and the keys of files, through a relay.

use super::{Relay, RelayError};
use crate::client::{ASK_PATIENCE, Backoff};
use async_trait::async_trait;
use cairn_common::wire::master::{Caller, Master, MasterCall, MasterError, MasterReply, MasterRequest};
use cairn_common::wire::{encode, relay};
use std::time::Duration;

/// Beyond what a master may take: the gateway may have to find the leader, and chunks may fill the line.
const MARGIN: Duration = Duration::from_secs(30);

impl Relay {
    /// Asks for the key of a file. Repeating it is harmless.
    pub(crate) async fn key(&self, call: &relay::KeyCall) -> Result<Option<relay::FileKey>, MasterError> {
        let _turn = self.calls.acquire().await.expect("it is never closed");
        let answer = self.post(http::Request::post(relay::KEY), encode(call).into(), MARGIN).await;
        answer.map_err(RelayError::into_master_error)?
    }
}

#[async_trait]
impl Master for Relay {
    /// `caller` is ignored: the access key says who calls.
    async fn call(&self, _caller: &Caller, call: MasterCall) -> Result<MasterReply, MasterError> {
        let _turn = self.calls.acquire().await.expect("it is never closed");
        let patience = Duration::from_millis(call.request.answer_ms()) + MARGIN;
        let post = || self.post(http::Request::post(relay::MASTER), encode(&call).into(), patience);
        let mut answer = post().await;
        // From now on: a line that has paused may have taken as long already.
        let mut backoff = Backoff::new(self.clock.as_ref(), ASK_PATIENCE);
        // The first call of a client is repeated nowhere else.
        let is_first = matches!(call.request, MasterRequest::Membership { revision: 0 });
        while is_first && answer.as_ref().is_err_and(RelayError::may_pass) && backoff.wait().await {
            answer = post().await;
        }
        answer.unwrap_or_else(|error| match error {
            RelayError::Lost(reason) | RelayError::Broken(reason) if call.request.has_dry_run() => {
                tracing::debug!(reason, "a call through the relay was lost");
                Err(MasterError::Unknown)
            }
            error => Err(error.into_master_error()),
        })
    }
}

impl RelayError {
    /// Whether it may come from a gateway that is busy or restarts, or from its proxy. Who typed a wrong address wants to know at once.
    fn may_pass(&self) -> bool {
        match self {
            RelayError::Lost(_) => true,
            // Hyper's words for the greeting of another protocol.
            RelayError::Broken(reason) => !reason.contains("invalid HTTP"),
            RelayError::Denied | RelayError::TooLarge(_) | RelayError::Unavailable(_) => false,
        }
    }

    /// For a call that was not sent, or that changes nothing.
    fn into_master_error(self) -> MasterError {
        match self {
            RelayError::Denied => MasterError::Denied,
            RelayError::TooLarge(reason) => MasterError::BadRequest(reason),
            RelayError::Unavailable(reason) | RelayError::Lost(reason) | RelayError::Broken(reason) => {
                MasterError::Unavailable(reason)
            }
        }
    }
}
