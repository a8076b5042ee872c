//! Conversion: chunks that are not stored as the cluster's code says are read, and written like any other.
//!
//! The leader names the chunks, so gateways need not know of each other. The masters give up the other forms only for one with receipts for all of
//! it. A stripe is decoded before it is sent, and read back from the disks afterwards (C3). It can be interrupted anywhere: what was written and
//! not committed is collected.

use crate::client::{Asker, Client};
use crate::durable::{self, DurableChunk, WriteTarget, receipts_of};
use crate::error::PutError;
use crate::fetch::{ChunkRange, ChunkSources, read_any_form};
use crate::session::TokenScope;
use bytes::Bytes;
use cairn_common::chunk::VerifiedChunk;
use cairn_common::wire::Extensible;
use cairn_common::wire::coding::{GetRecodeWork, Recode, RecodeItem, RecodeWork};
use cairn_common::wire::command::Command;
use cairn_common::wire::master::call;
use futures::StreamExt as _;
use std::sync::Arc;
use std::time::Duration;

/// Pause while there is nothing to convert. After each failure in a row it doubles, up to [`PAUSE_MAX`].
const PAUSE: Duration = Duration::from_secs(2);
const PAUSE_MAX: Duration = Duration::from_secs(60);
/// Chunks that are converted at the same time.
const AT_ONCE: usize = 4;

impl Client {
    /// For gateways: takes part in converting the cluster's chunks to its code, until it is dropped. Dropping it is always safe.
    pub async fn convert_chunks(&self) -> ! {
        let mut after_failure = PAUSE;
        loop {
            let pause = match self.convert_some().await {
                Ok(pause) => {
                    after_failure = PAUSE;
                    pause
                }
                Err(error) => {
                    tracing::warn!(%error, "chunks are not converted now");
                    after_failure = (after_failure * 2).min(PAUSE_MAX);
                    after_failure
                }
            };
            self.inner.clock.sleep(pause).await;
        }
    }

    /// Returns the pause before the next ones.
    async fn convert_some(&self) -> Result<Duration, PutError> {
        if self.view().coding().is_none() {
            return Ok(PAUSE);
        }
        let work = self.call(call::RecodeWork(Extensible(GetRecodeWork {}))).await;
        let RecodeWork { chunks, more, bytes_per_second } = work.unwrap_or_default();
        if chunks.is_empty() {
            return Ok(if more { Duration::ZERO } else { PAUSE });
        }
        self.inner.refresh().await?;
        let (begun, bytes) =
            (self.inner.clock.monotonic(), chunks.iter().map(|item| u64::from(item.length)).sum::<u64>());
        let converting: Vec<_> = chunks.into_iter().map(|item| self.convert(item)).collect();
        let (mut converting, mut written, mut failure) =
            (futures::stream::iter(converting).buffer_unordered(AT_ONCE), Vec::new(), None);
        while let Some(result) = converting.next().await {
            match result {
                Ok(chunk) => written.extend(chunk),
                Err(error) => failure = Some(error),
            }
        }
        if written.is_empty() {
            return failure.map_or(Ok(PAUSE), Err);
        }
        let (replicas, stripes) = receipts_of(&written);
        self.write(Command::Recode(Extensible(Recode { replicas, stripes }))).await?;
        durable::note_committed(&written);
        metrics::counter!("cairn_converted_bytes_total")
            .increment(written.iter().map(|chunk| u64::from(chunk.length)).sum());
        let due = Duration::from_millis(bytes * 1000 / bytes_per_second.max(1));
        Ok(due.saturating_sub(self.inner.clock.monotonic().saturating_sub(begun)))
    }

    /// Writes the wanted form of a chunk. `None`: it cannot be read now, which is for repair to mend or to report.
    async fn convert(&self, item: RecodeItem) -> Result<Option<DurableChunk>, PutError> {
        let (inner, RecodeItem { address, length, replicas, stripes, wanted_replicas }) = (&self.inner, item);
        let held = Arc::new(inner.budget.hold(2 * length as usize).await);
        let whole = ChunkRange { address, chunk_length: length, start: 0, end: length };
        let Ok(pieces) = read_any_form(inner, whole, &ChunkSources { replicas, stripes }).await else {
            return Ok(None);
        };
        let check = move || {
            VerifiedChunk::check(
                address,
                if let [one] = &pieces[..] { one.clone() } else { Bytes::from(pieces.concat()) },
            )
        };
        let Ok(chunk) = inner.pool.run(check).await else { return Ok(None) };
        let target = WriteTarget {
            scope: TokenScope::Recoding(address.domain),
            asker: Asker::default(),
            replicas: wanted_replicas.unwrap_or(1),
            takes_stripes: wanted_replicas.is_none(),
            is_encrypted: false,
        };
        let written = durable::write(inner, &target, (chunk, held), None).await?;
        durable::touch(inner, &target, &written, None).await.map(Some)
    }
}
