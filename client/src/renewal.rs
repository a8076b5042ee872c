//! New receipts for the chunks of an upload, whose bytes are no longer in memory.
//!
//! A receipt stops counting when its node restarts or its window ends. Most tokens get another one only for a receipt whose window has not
//! expired (docs/decisions/0015-asking-for-chunks.md).

use crate::client::{Asker, Backoff, ClientInner};
use crate::durable::{DurableChunk, WriteTarget, touch};
use crate::error::PutError;
use crate::session::TokenScope;
use cairn_common::chunk::ChunkAddress;
use cairn_common::limits::WINDOW_MAX_MS;
use cairn_common::wire::chunk::ChunkError;
use futures::future::BoxFuture;
use futures::{StreamExt as _, stream};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinError;
use tokio_util::task::AbortOnDropHandle;

/// How long a holder is waited for that is to renew its receipt.
const PATIENCE: Duration = Duration::from_secs(30);
/// Age of a window at which its chunks are moved to the standing one.
const AGE_MAX: Duration = Duration::from_millis(WINDOW_MAX_MS / 2);
/// How often an upload looks for such chunks, so that each has several tries before its window ends.
const INTERVAL: Duration = Duration::from_millis(WINDOW_MAX_MS / 12);
/// Chunks that are moved at a time. On a full line each call takes seconds, and a segment has 1,024 chunks.
const MOVES_MAX: usize = 8;

/// Different chunks, however often each occurs in its file.
type Distinct = BTreeMap<ChunkAddress, DurableChunk>;

/// Of each chunk the occurrence with the latest window: that is the one by which its nodes know it.
pub(crate) fn distinct<'a>(chunks: impl Iterator<Item = &'a DurableChunk>) -> Distinct {
    let mut chunks = Vec::from_iter(chunks);
    chunks.sort_by_key(|chunk| chunk.window.as_ref().map(|window| window.id));
    let mut latest = Distinct::new();
    latest.extend(chunks.into_iter().map(|chunk| (chunk.address, chunk.clone())));
    latest
}

/// Gives the receipts of `renewed` to all occurrences of those chunks.
pub(crate) fn replace(chunks: &mut [DurableChunk], renewed: &Distinct) {
    for chunk in chunks {
        if let Some(renewed) = renewed.get(&chunk.address) {
            chunk.replace_with(renewed);
        }
    }
}

/// Renews receipts that the masters have refused, mostly because a holder has restarted. That may not serve yet, and without the bytes no
/// other node can stand in for it. `may_be_open`: nothing says that the chunk's window has ended.
pub(crate) async fn renew_refused(
    inner: &Arc<ClientInner>,
    target: &WriteTarget,
    chunk: &DurableChunk,
    may_be_open: bool,
) -> Result<DurableChunk, PutError> {
    let mut patience = Backoff::new(inner.clock.as_ref(), PATIENCE);
    loop {
        let mut was_holder_away = false;
        if let Some(window) = chunk.window.as_ref().filter(|_| may_be_open) {
            match touch(inner, target, chunk, Some(window)).await {
                Ok(renewed) => return Ok(renewed),
                Err(error) => was_holder_away = is_holder_away(chunk, &error),
            }
        }
        match move_to_standing_window(inner, target, chunk).await {
            Err(error) if (was_holder_away || is_holder_away(chunk, &error)) && patience.wait().await => {}
            outcome => return outcome,
        }
    }
}

/// Renews an upload's receipts before their windows end, after which its chunks could be collected.
///
/// The work is a task, which ends with this. It needs locks of the session that the upload's writes hold at times, so neither may wait
/// unpolled for the other.
#[derive(Default)]
pub(crate) enum AgingRenewal {
    #[default]
    Idle,
    Waiting(BoxFuture<'static, ()>),
    Running(AbortOnDropHandle<Distinct>),
}

impl AgingRenewal {
    /// To be called again and again with the chunks that no command has referred to yet. Cancel-safe.
    pub(crate) async fn step(&mut self, inner: &Arc<ClientInner>, target: &WriteTarget, chunks: &mut [DurableChunk]) {
        *self = match self {
            AgingRenewal::Idle => AgingRenewal::Waiting(inner.clock.sleep(INTERVAL)),
            AgingRenewal::Waiting(timer) => {
                timer.await;
                let now = inner.clock.monotonic();
                let is_aging = |chunk: &&DurableChunk| chunk.window.as_ref().is_some_and(|it| it.age(now) >= AGE_MAX);
                let aging = distinct(chunks.iter().filter(is_aging));
                let task = tokio::spawn(move_all(Arc::clone(inner), target.clone(), aging));
                AgingRenewal::Running(AbortOnDropHandle::new(task))
            }
            AgingRenewal::Running(task) => {
                match task.await.map_err(JoinError::try_into_panic) {
                    Ok(renewed) => replace(chunks, &renewed),
                    Err(Ok(panic)) => std::panic::resume_unwind(panic),
                    // The runtime is shutting down.
                    Err(Err(_)) => {}
                }
                AgingRenewal::Idle
            }
        };
    }
}

/// Those of `chunks` that could be moved to the standing window.
async fn move_all(inner: Arc<ClientInner>, target: WriteTarget, chunks: Distinct) -> Distinct {
    let mut renewed = Distinct::new();
    let (inner, target) = (&inner, &target);
    let try_move =
        move |chunk: DurableChunk| async move { (move_to_standing_window(inner, target, &chunk).await, chunk) };
    let (mut moves, mut failure) = (stream::iter(chunks.into_values()).map(try_move).buffer_unordered(MOVES_MAX), None);
    while let Some((outcome, chunk)) = moves.next().await {
        match outcome {
            Ok(moved) => drop(renewed.insert(chunk.address, moved)),
            // Other chunks have other holders. Any other reason, such as nodes that accept no receipts, is theirs too.
            Err(error) if is_holder_away(&chunk, &error) => failure = Some(error),
            Err(error) => {
                failure = Some(error);
                break;
            }
        }
    }
    if let Some(error) = failure {
        tracing::warn!(%error, "cannot renew all receipts of a long upload; it fails if later tries do not either");
    }
    renewed
}

fn is_holder_away(chunk: &DurableChunk, error: &PutError) -> bool {
    let PutError::ShortOfQuorum { failures, .. } = error else { return false };
    let holders = chunk.holders();
    failures.iter().any(|(node, error)| {
        (holders.is_empty() || holders.contains(node))
            && matches!(error, ChunkError::Unavailable(_) | ChunkError::Unknown(_))
    })
}

async fn move_to_standing_window(
    inner: &Arc<ClientInner>,
    target: &WriteTarget,
    chunk: &DurableChunk,
) -> Result<DurableChunk, PutError> {
    // A gateway asks by hash in its own name. Its user learns nothing by that: this upload has brought the bytes.
    if inner.is_node() {
        let (scope, asker) = (TokenScope::Renewal(chunk.address.domain), Asker::default());
        match touch(inner, &WriteTarget { scope, asker, ..*target }, chunk, None).await {
            // Masters of release 0.2.0 have no such tokens.
            Err(PutError::Master(error)) if !error.kind().is_retryable() => {}
            outcome => return outcome,
        }
    }
    touch(inner, target, chunk, None).await
}
