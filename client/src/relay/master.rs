//! The masters and the keys of files, through a relay.

use super::{Relay, RelayError};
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
        self.post(http::Request::post(relay::KEY), encode(call).into(), MARGIN).await.unwrap_or_else(|error| {
            Err(match error {
                RelayError::Denied => MasterError::Denied,
                RelayError::TooLarge(reason) => MasterError::BadRequest(reason),
                RelayError::Unavailable(reason) | RelayError::Lost(reason) | RelayError::Broken(reason) => {
                    MasterError::Unavailable(reason)
                }
            })
        })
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
        // The first call of a client is repeated nowhere else, and Caddy now and then cuts off an answer that comes very fast.
        if matches!(call.request, MasterRequest::Membership { .. }) && matches!(answer, Err(RelayError::Broken(_))) {
            answer = post().await;
        }
        match answer {
            Ok(result) => result,
            Err(RelayError::Denied) => Err(MasterError::Denied),
            Err(RelayError::TooLarge(reason)) => Err(MasterError::BadRequest(reason)),
            Err(RelayError::Unavailable(reason)) => Err(MasterError::Unavailable(reason)),
            Err(RelayError::Lost(reason) | RelayError::Broken(reason))
                if matches!(call.request, MasterRequest::Membership { .. }) =>
            {
                // The first call of every client, whose user needs the reason.
                Err(MasterError::Unavailable(reason))
            }
            Err(RelayError::Lost(reason) | RelayError::Broken(reason)) => {
                tracing::debug!(reason, "a call through the relay was lost");
                Err(MasterError::Unknown)
            }
        }
    }
}
