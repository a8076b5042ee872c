//! Reading one file.

use super::error::OrPath as _;
use super::{Metadata, StoreError, file};
use crate::client::Client;
use crate::get::FileReader;
use crate::options::GetOptions;
use bytes::{Bytes, BytesMut};
use cairn_common::name::FilePath;
use cairn_common::version::VersionSelector;
use cairn_common::wire::master::GetRange;
use futures::future::BoxFuture;
use futures::stream::{BoxStream, Stream, StreamExt as _, TryStreamExt as _};
use std::future::IntoFuture;
use std::ops::{Bound, Range, RangeBounds};
use std::pin::Pin;
use std::task::{Context, Poll};

/// What is reserved for a body before any of it has come, at most, in bytes.
const RESERVED_MAX: u64 = 64 << 20;

/// A file that is read when this is awaited or asked for its bytes; [`Store::get`](super::Store::get) makes it.
///
/// ```no_run
/// # async fn example(store: cairn_client::Store) -> Result<(), cairn_client::StoreError> {
/// use futures::TryStreamExt as _;
///
/// let header = store.get("photos/summit.jpg").range(..1024).bytes().await?;
/// let mut file = store.get("photos/summit.jpg").await?;
/// println!("{} bytes", file.metadata().size);
/// while let Some(piece) = file.try_next().await? {
///     println!("{} of them", piece.len());
/// }
/// # Ok(())
/// # }
/// ```
#[derive(Debug)]
#[must_use = "nothing is read before it is awaited or asked for its bytes"]
pub struct Get {
    client: Client,
    path: Result<FilePath, StoreError>,
    options: GetOptions,
}

impl Get {
    pub(super) fn new(client: &Client, path: &str) -> Get {
        Get { client: client.clone(), path: file(path), options: GetOptions::default() }
    }

    /// Only these bytes, counted from 0: `..100`, `100..200`, `200..`. A range that goes beyond the end stops there; one that begins past it, or
    /// has no bytes, is [`StoreError::Invalid`].
    pub fn range(mut self, range: impl RangeBounds<u64>) -> Get {
        let start = match range.start_bound() {
            Bound::Included(start) => *start,
            Bound::Excluded(before) => before.saturating_add(1),
            Bound::Unbounded => 0,
        };
        self.options.range = match range.end_bound() {
            Bound::Unbounded if start == 0 => GetRange::All,
            Bound::Unbounded => GetRange::From(start),
            Bound::Included(last) => GetRange::FromTo(start, last.saturating_add(1)),
            Bound::Excluded(end) => GetRange::FromTo(start, *end),
        };
        self
    }

    /// Only so many bytes at the end, or all if there are fewer.
    pub fn last(mut self, bytes: u64) -> Get {
        self.options.range = GetRange::Last(bytes);
        self
    }

    /// Another version than the current one, by [`Metadata::version`].
    pub fn version(mut self, version: impl AsRef<str>) -> Get {
        match version.as_ref().parse() {
            Ok(version) => self.options.version = VersionSelector::Version(version),
            Err(error) => {
                let invalid = |path: FilePath| {
                    let reason = format!("{:?}: {error}", version.as_ref());
                    Err(StoreError::Invalid { path: path.to_string(), reason })
                };
                self.path = self.path.and_then(invalid);
            }
        }
        self
    }

    /// All bytes in one buffer in memory. For files that may be large, read it as a stream. Cancel-safe.
    pub async fn bytes(self) -> Result<Bytes, StoreError> {
        self.await?.bytes().await
    }

    /// The bytes piece by piece. The first item reports a missing file.
    pub fn stream(self) -> BoxStream<'static, Result<Bytes, StoreError>> {
        futures::stream::once(self.into_future()).try_flatten().boxed()
    }
}

impl IntoFuture for Get {
    type Output = Result<Download, StoreError>;
    type IntoFuture = BoxFuture<'static, Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(async move {
            let path = self.path?;
            let opened = self.client.get(&path, self.options).await.and_then(|outcome| outcome.into_file());
            let reader = opened.or_path(&path)?;
            Ok(Download { metadata: Metadata::new(&path, reader.info().clone()), reader })
        })
    }
}

/// An open file: a stream of its bytes. Ends after the last one; an error before that means that the rest is missing. It is one version to
/// its end, whatever happens to the file meanwhile. May be dropped at any time.
#[derive(Debug)]
pub struct Download {
    metadata: Metadata,
    reader: FileReader,
}

impl Download {
    /// What is known about the file.
    pub fn metadata(&self) -> &Metadata {
        &self.metadata
    }

    /// Which bytes of the file come.
    pub fn range(&self) -> Range<u64> {
        let (start, end) = self.reader.range();
        start..end
    }

    /// All bytes that have not come yet, in memory. Cancel-safe.
    pub async fn bytes(mut self) -> Result<Bytes, StoreError> {
        let Range { start, end } = self.range();
        let Some(first) = self.try_next().await? else { return Ok(Bytes::new()) };
        let Some(second) = self.try_next().await? else { return Ok(first) };
        let mut all = BytesMut::with_capacity((end - start).min(RESERVED_MAX) as usize);
        all.extend_from_slice(&first);
        all.extend_from_slice(&second);
        while let Some(piece) = self.try_next().await? {
            all.extend_from_slice(&piece);
        }
        Ok(all.freeze())
    }
}

impl Stream for Download {
    type Item = Result<Bytes, StoreError>;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let piece = self.reader.poll_next_unpin(context);
        piece.map(|piece| piece.map(|piece| piece.or_path(&self.metadata.path)))
    }
}
