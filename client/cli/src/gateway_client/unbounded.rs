//! Storing a stream of unknown length through a gateway, in one request.

use super::{GatewayClient, NewFile, PATIENCE, StoredFile, named, receipt, target};
use crate::failure::{Exit, Failure};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use cairn_client::ByteSource;
use cairn_common::seam::{CallError, Clock as _};
use futures::channel::mpsc;
use futures::{SinkExt as _, StreamExt as _};
use http::Method;
use ring::digest::{Context, SHA256};
use std::pin::pin;

impl GatewayClient {
    /// Stores all that `source` yields, and returns its length in bytes. If the source fails, the request is broken off and nothing is stored.
    /// The gateway's SHA-256 of the body is compared after the commit, since it is not known before.
    pub(crate) async fn put_stream(
        &self,
        file: &NewFile,
        source: impl ByteSource,
    ) -> Result<(u64, StoredFile), Failure> {
        let mut headers = named([("want-repr-digest", "sha-256=1".to_owned())]);
        headers.extend(file.common_headers());
        headers.extend(file.headers()?);
        let (sender, pieces) = mpsc::channel(1);
        // Only an explicit end completes the body: a sender that is dropped breaks it off.
        let broken = CallError::Lost { address: self.endpoint.clone(), reason: "the source has failed".to_owned() };
        let pieces = pieces.map(|piece: Option<Bytes>| piece.map(Ok)).chain(futures::stream::iter([Some(Err(broken))]));
        let body = pieces.take_while(|piece| std::future::ready(piece.is_some())).filter_map(std::future::ready);
        let request = self.request(Method::PUT, &target("objects", &file.path), &headers, body.boxed())?;
        let mut answer = pin!(self.checked(self.transport.http_chunked(&self.endpoint, request)));
        let (length, digest) = tokio::select! {
            biased;
            fed = feed(source, sender) => fed?,
            early = &mut answer => return Err(early.err().unwrap_or_else(|| unconfirmed("the answer came before the end of the input"))),
        };
        let answer = tokio::select! {
            biased;
            answer = answer => answer?,
            () = self.clock.sleep(PATIENCE) => return Err(super::no_answer()),
        };
        match answer.headers().get("repr-digest") {
            Some(theirs) if *theirs == digest => Ok((length, receipt(answer.headers()))),
            Some(_) => Err(altered()),
            None => Err(unconfirmed("the answer has no Repr-Digest, which a proxy may have removed")),
        }
    }
}

/// Hands the pieces of `source` on, then `None`. Returns their length in bytes, and their `Repr-Digest`.
async fn feed(mut source: impl ByteSource, mut sender: mpsc::Sender<Option<Bytes>>) -> Result<(u64, String), Failure> {
    let (mut length, mut sum) = (0, Context::new(&SHA256));
    loop {
        let piece = source.next().await.map_err(|error| Failure::new(Exit::Other, format!("cannot read: {error}")))?;
        let is_end = piece.is_none();
        if let Some(piece) = &piece {
            length += piece.len() as u64;
            sum.update(piece);
        }
        // The answer says why the request has ended early.
        if sender.send(piece).await.is_err() || is_end {
            return Ok((length, format!("sha-256=:{}:", STANDARD.encode(sum.finish()))));
        }
    }
}

fn altered() -> Failure {
    let failure = Failure::new(Exit::Corrupt, "the gateway has stored other bytes than were sent");
    failure.advise("store it again; cairn undo brings back what it replaced")
}

fn unconfirmed(reason: &str) -> Failure {
    let failure = Failure::new(Exit::Other, format!("it is not known whether the right bytes were stored: {reason}"));
    failure.advise("look at the file with cairn stat before you remove its source")
}
