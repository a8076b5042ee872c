//! Reading a file from a gateway, and finding out why an answer broke off.

use super::{GatewayClient, named, target};
use crate::failure::{Exit, Failure};
use bytes::Bytes;
use cairn_client::Client;
use cairn_common::name::FilePath;
use cairn_common::seam::{BodyStream, Clock as _};
use futures::TryStreamExt as _;
use futures::stream::{self, BoxStream, StreamExt as _};
use http::Method;
use std::sync::Arc;
use std::time::Duration;

/// How much a gateway may have sent or buffered beyond what arrived, when it breaks off.
const UNDELIVERED_MAX_BYTES: u64 = 32 << 20;
/// A gateway reads a range of this length whole before it answers, if its digest is wanted.
const DIGESTED_BYTES: usize = 1 << 20;
/// How long damage is looked for. The network may be what has failed.
const SEARCH_PATIENCE: Duration = Duration::from_secs(15);

/// The bytes of a version in order. An error before the last means that the rest is missing.
pub(crate) type FileBody = BoxStream<'static, Result<Bytes, Failure>>;

/// One version of a file at a gateway.
struct Download {
    gateway: Arc<GatewayClient>,
    target: String,
    etag: String,
}

impl GatewayClient {
    /// Reads a file as `client` sees it, from byte `from` on, if that is still the version with tag `etag`. The bytes are as the gateway
    /// says: see [`verified()`](super::verified()). Cancel-safe.
    pub(crate) async fn get(
        self: &Arc<Self>,
        client: &Client,
        path: &FilePath,
        from: u64,
        etag: &str,
    ) -> Result<FileBody, Failure> {
        let at = client.as_of_stamp().map_or_else(String::new, |at| format!("&at={at}"));
        let target = format!("{}{at}", target("objects", path));
        let download = Download { gateway: Arc::clone(self), target, etag: etag.to_owned() };
        let body = download.open(from, None).await?;
        let body = stream::try_unfold((download, body, from), |(download, mut body, at)| async move {
            match body.try_next().await {
                Ok(piece) => Ok(piece.map(|piece| {
                    let at = at + piece.len() as u64;
                    (piece, (download, body, at))
                })),
                Err(error) => {
                    let damage = Box::pin(download.damage_after(at)).await;
                    Err(damage.unwrap_or_else(|| Failure::new(Exit::Network, error.to_string())))
                }
            }
        });
        Ok(body.boxed())
    }
}

impl Download {
    /// The bytes from `from` on. With the `last` one given, the gateway has read them all when it answers.
    async fn open(&self, from: u64, last: Option<u64>) -> Result<BodyStream, Failure> {
        let mut headers = named([
            ("range", format!("bytes={from}-{}", last.map_or_else(String::new, |last| last.to_string()))),
            ("if-match", format!("\"{}\"", self.etag)),
            // As on the direct path, a read that succeeds shows that the chunkservers have the bytes.
            ("cache-control", "no-cache".to_owned()),
        ]);
        headers.extend(last.map(|_| ("want-content-digest".to_owned(), "sha-256=1".to_owned())));
        Ok(self.gateway.call(Method::GET, &self.target, &headers, Bytes::new()).await?.into_body())
    }

    /// A gateway that meets damage can only break its answer off, as the network would. Its answers to short ranges from `at` on tell
    /// which it was.
    async fn damage_after(&self, at: u64) -> Option<Failure> {
        // The first byte was read before the answer began. With it a range could be the whole file, whose digest may be stored.
        let mut starts = (at.max(1)..at + UNDELIVERED_MAX_BYTES).step_by(DIGESTED_BYTES);
        let search = async {
            loop {
                let from = starts.next()?;
                if let Err(failure) = self.open(from, Some(from + DIGESTED_BYTES as u64 - 1)).await {
                    return Some(failure).filter(|failure| failure.exit == Exit::Corrupt);
                }
            }
        };
        tokio::select! {
            biased;
            damage = search => damage,
            () = self.gateway.clock.sleep(SEARCH_PATIENCE) => None,
        }
    }
}
