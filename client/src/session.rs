//! The session with the masters: numbered commands, so that a retry is never executed twice, and the standing upload
//! window, so that a small file costs one commit and nothing before it.

use crate::abandoned::Abandoned;
use crate::client::{Asker, Backoff, ClientInner, is_transient, without_effect};
use cairn_common::auth::WriteToken;
use cairn_common::chunk::ChunkAddress;
use cairn_common::ids::{Domain, Epoch, NodeId, SessionId, WindowId};
use cairn_common::limits::{SESSION_TTL_MS, SESSION_UNANSWERED_MAX, WINDOW_CHUNKS_MAX, WINDOW_REPLACE_MS};
use cairn_common::name::BucketName;
use cairn_common::ring::Ring;
use cairn_common::wire::Extensible;
use cairn_common::wire::coding::GetRecodeTokens;
use cairn_common::wire::command::{Command, CommandOutput, Refusal, SessionSequence};
use cairn_common::wire::master::{Caller, MasterError, call};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::sync::Semaphore;

/// How long a command is retried before its outcome is reported as unknown.
const WRITE_PATIENCE: Duration = Duration::from_secs(30);

/// How long ending a session is repeated. Until it has ended, nothing that came after its windows is collected or moved.
const END_PATIENCE: Duration = Duration::from_secs(3);

/// The current session, made when first needed and made again when the masters have ended it.
#[derive(Default)]
pub(crate) struct Sessions {
    current: tokio::sync::Mutex<Option<Arc<Session>>>,
    abandoned: Arc<Abandoned>,
}

pub(crate) struct Session {
    id: SessionId,
    numbers: Mutex<Numbers>,
    /// Commands without an answer are bounded, or the masters would refuse more.
    unanswered: Semaphore,
    windows: tokio::sync::Mutex<Windows>,
}

#[derive(Default)]
struct Numbers {
    last: u64,
    unanswered: BTreeSet<u64>,
}

#[derive(Default)]
struct Windows {
    standing: Option<Arc<Window>>,
    /// Replaced ones, until they are unused.
    replaced: Vec<Arc<Window>>,
}

/// An upload window. Any reference keeps it open.
pub(crate) struct Window {
    pub(crate) id: WindowId,
    session: SessionId,
    opened: Duration,
    chunks: AtomicU64,
    tokens: tokio::sync::Mutex<BTreeMap<TokenScope, ScopeTokens>>,
    /// Chunks that were written under it, and that no command has referred to yet.
    uncommitted: Mutex<BTreeSet<ChunkAddress>>,
    abandoned: Arc<Abandoned>,
}

/// The write tokens of one scope.
struct ScopeTokens {
    by_node: Arc<BTreeMap<NodeId, WriteToken>>,
    /// A ring of which every member has one. Checking that for each chunk would cost more than placing it.
    complete_for: Option<Epoch>,
}

impl ScopeTokens {
    fn covers(&mut self, ring: &Ring) -> bool {
        let has_all = || ring.spec().members.iter().all(|member| self.by_node.contains_key(&member.node));
        let covers = self.complete_for == Some(ring.epoch()) || has_all();
        self.complete_for = covers.then_some(ring.epoch());
        covers
    }
}

/// What write tokens are asked for.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum TokenScope {
    /// Files of a bucket.
    Bucket(BucketName),
    /// The conversion of chunks.
    Recoding(Domain),
    /// New receipts for chunks that a gateway has written under an earlier window.
    Renewal(Domain),
}

/// A number that is unanswered until this is dropped.
struct InFlightCommand<'a> {
    session: &'a Session,
    sequence: u64,
}

impl Session {
    /// `None`: the masters would refuse it, for being too far ahead of the lowest unanswered one.
    fn number(&self) -> Option<InFlightCommand<'_>> {
        let mut numbers = self.numbers.lock().unwrap_or_else(PoisonError::into_inner);
        let sequence = numbers.last + 1;
        if numbers.unanswered.first().is_some_and(|lowest| sequence - lowest >= SESSION_UNANSWERED_MAX) {
            return None;
        }
        numbers.last = sequence;
        numbers.unanswered.insert(sequence);
        Some(InFlightCommand { session: self, sequence })
    }
}

impl InFlightCommand<'_> {
    fn place(&self) -> SessionSequence {
        let numbers = self.session.numbers.lock().unwrap_or_else(PoisonError::into_inner);
        let lowest = numbers.unanswered.first().copied().unwrap_or(self.sequence);
        SessionSequence { session: self.session.id, sequence: self.sequence, lowest }
    }
}

impl Drop for InFlightCommand<'_> {
    // A caller that gives up will not ask again under this number, so its answer need not be kept.
    fn drop(&mut self) {
        self.session.numbers.lock().unwrap_or_else(PoisonError::into_inner).unanswered.remove(&self.sequence);
    }
}

impl Sessions {
    /// Executes a command exactly once, or says `Unknown`.
    pub(crate) async fn write(
        &self,
        inner: &ClientInner,
        asker: &Asker,
        command: Command,
    ) -> Result<CommandOutput, MasterError> {
        let mut patience = Backoff::new(inner.clock.as_ref(), WRITE_PATIENCE);
        loop {
            let session = self.session(inner, &mut patience).await?;
            let permit = session.unanswered.acquire().await.expect("never closed");
            match write_in(&session, inner, asker, &command, &mut patience).await {
                Err(SessionEnded { maybe_executed }) => {
                    self.forget(&session).await;
                    if maybe_executed {
                        return Err(MasterError::Unknown);
                    }
                }
                // It waits without a number: one that stays unanswered would soon stop all commands of the session.
                Ok(Err(error @ MasterError::Refused(Refusal::NotFetched { failure: None, .. }))) => {
                    drop(permit);
                    if !patience.wait().await {
                        return Err(error);
                    }
                }
                Ok(result) => return result,
            }
        }
    }

    /// Opens the session now, if there is none.
    pub(crate) async fn open(&self, inner: &ClientInner) -> Result<(), MasterError> {
        self.session(inner, &mut Backoff::new(inner.clock.as_ref(), WRITE_PATIENCE)).await.map(drop)
    }

    /// The standing window, replaced when it is old or full.
    pub(crate) async fn window(&self, inner: &ClientInner) -> Result<Arc<Window>, MasterError> {
        let mut patience = Backoff::new(inner.clock.as_ref(), WRITE_PATIENCE);
        loop {
            let session = self.session(inner, &mut patience).await?;
            let mut windows = session.windows.lock().await;
            let now = inner.clock.monotonic();
            if let Some(standing) = windows.standing.as_ref().filter(|window| window.is_fresh(now)) {
                return Ok(Arc::clone(standing));
            }
            match write_in(&session, inner, &Asker::default(), &Command::OpenWindow, &mut patience).await {
                Ok(Ok(CommandOutput::Window { window, .. })) => {
                    let window = Arc::new(Window {
                        id: window,
                        session: session.id,
                        opened: now,
                        chunks: AtomicU64::new(0),
                        tokens: tokio::sync::Mutex::new(BTreeMap::new()),
                        uncommitted: Mutex::default(),
                        abandoned: Arc::clone(&self.abandoned),
                    });
                    let replaced = windows.standing.replace(Arc::clone(&window));
                    windows.replaced.extend(replaced);
                    return Ok(window);
                }
                Ok(Ok(_)) => return Err(MasterError::wrong_reply()),
                Ok(Err(error)) => return Err(error),
                Err(SessionEnded { .. }) => {
                    drop(windows);
                    self.forget(&session).await;
                }
            }
        }
    }

    /// Makes sure that the next upload gets another window than `window`.
    pub(crate) async fn give_up_window(&self, window: &Arc<Window>) {
        let current = self.current.lock().await.clone();
        let Some(session) = current.filter(|session| session.id == window.session) else { return };
        let mut windows = session.windows.lock().await;
        if windows.standing.as_ref().is_some_and(|standing| standing.id == window.id) {
            let replaced = windows.standing.take();
            windows.replaced.extend(replaced);
        }
    }

    /// Closes windows that are old and no longer in use, so that collection can proceed.
    pub(crate) async fn close_unused_windows(&self, inner: &ClientInner) {
        let Some(session) = self.current.lock().await.clone() else {
            self.abandoned.report(inner).await;
            return;
        };
        let now = inner.clock.monotonic();
        let unused: Vec<WindowId> = {
            let mut windows = session.windows.lock().await;
            // There may be no upload for hours to replace it.
            if windows.standing.as_ref().is_some_and(|standing| !standing.is_fresh(now)) {
                let old = windows.standing.take();
                windows.replaced.extend(old);
            }
            let (unused, used) = windows.replaced.drain(..).partition(|window| Arc::strong_count(window) == 1);
            windows.replaced = used;
            let unused: Vec<Arc<Window>> = unused;
            unused.iter().map(|window| window.id).collect()
        };
        // First: once their windows are closed, chunkservers ask why nothing refers to them.
        self.abandoned.report(inner).await;
        for window in unused {
            if let Err(error) = self.write(inner, &Asker::default(), Command::CloseWindow { window }).await {
                tracing::debug!(%error, %window, "cannot close a window; it ends with its lease");
            }
        }
    }

    /// Prolongs the session, if there is one.
    pub(crate) async fn renew(&self, inner: &ClientInner) {
        let Some(session) = self.current.lock().await.clone() else { return };
        let request = call::Write { session: None, command: Command::RenewSession { session: session.id } };
        match inner.call_once(&Asker::default(), request).await {
            Ok(_) => {}
            Err(MasterError::Refused(Refusal::SessionEnded)) => self.forget(&session).await,
            Err(error) => tracing::debug!(%error, "cannot renew the session"),
        }
    }

    /// Gives up all windows, and tells the masters what was not committed under those that no upload uses. They stay open until the session ends.
    pub(crate) async fn abandon_windows(&self, inner: &ClientInner) {
        let current = self.current.lock().await.clone();
        if let Some(session) = current {
            *session.windows.lock().await = Windows::default();
        }
        let mut patience = Backoff::new(inner.clock.as_ref(), END_PATIENCE);
        while self.abandoned.report(inner).await && patience.wait().await {}
    }

    /// Ends the session, if there is one.
    pub(crate) async fn end(&self, inner: &ClientInner) {
        self.abandon_windows(inner).await;
        let Some(session) = self.current.lock().await.take() else { return };
        let command = Command::EndSession { session: session.id };
        let mut patience = Backoff::new(inner.clock.as_ref(), END_PATIENCE);
        loop {
            let request = call::Write { session: None, command: command.clone() };
            match inner.call_once(&Asker::default(), request).await {
                Ok(_) => return,
                // Ending a session is idempotent.
                Err(error) if error.kind().is_retryable() && patience.wait().await => {}
                Err(error) => return tracing::debug!(%error, "cannot end the session; it ends with its lease"),
            }
        }
    }

    async fn session(&self, inner: &ClientInner, patience: &mut Backoff<'_>) -> Result<Arc<Session>, MasterError> {
        let mut current = self.current.lock().await;
        if let Some(session) = current.as_ref() {
            return Ok(Arc::clone(session));
        }
        let command = Command::OpenSession { ttl_ms: SESSION_TTL_MS, owner: Caller::Anonymous };
        loop {
            let request = call::Write { session: None, command: command.clone() };
            match inner.call_once(&Asker::default(), request).await {
                Ok(CommandOutput::Session { session, .. }) => {
                    let session = Arc::new(Session {
                        id: session,
                        numbers: Mutex::default(),
                        unanswered: Semaphore::new(SESSION_UNANSWERED_MAX as usize / 2),
                        windows: tokio::sync::Mutex::default(),
                    });
                    *current = Some(Arc::clone(&session));
                    return Ok(session);
                }
                Ok(_) => return Err(MasterError::wrong_reply()),
                // A session whose reply was lost expires automatically.
                Err(error) if error.kind().is_retryable() && patience.wait().await => {}
                Err(error) => return Err(without_effect(error)),
            }
        }
    }

    async fn forget(&self, session: &Arc<Session>) {
        let mut current = self.current.lock().await;
        if current.as_ref().is_some_and(|current| Arc::ptr_eq(current, session)) {
            *current = None;
        }
    }
}

/// The masters have ended the session.
struct SessionEnded {
    /// Whether an earlier try of the command may have been executed.
    maybe_executed: bool,
}

async fn write_in(
    session: &Session,
    inner: &ClientInner,
    asker: &Asker,
    command: &Command,
    patience: &mut Backoff<'_>,
) -> Result<Result<CommandOutput, MasterError>, SessionEnded> {
    let number = loop {
        match session.number() {
            Some(number) => break number,
            None if patience.wait().await => {}
            None => return Ok(Err(Refusal::SessionCrowded.into())),
        }
    };
    let mut maybe_executed = false;
    loop {
        let request = call::Write { session: Some(number.place()), command: command.clone() };
        let error = match inner.call_once(asker, request).await {
            Ok(output) => return Ok(Ok(output)),
            Err(MasterError::Refused(Refusal::SessionEnded)) => return Err(SessionEnded { maybe_executed }),
            Err(MasterError::Refused(refusal)) if maybe_executed && refusal.precedes_log() => refusal.into(),
            Err(error @ MasterError::Refused(_)) => return Ok(Err(error)),
            Err(error) => error,
        };
        maybe_executed |= error == MasterError::Unknown;
        let repeat = error == MasterError::Unknown || is_transient(&error);
        if !(repeat && patience.wait().await) {
            return Ok(Err(if maybe_executed { MasterError::Unknown } else { error }));
        }
    }
}

impl Drop for Window {
    fn drop(&mut self) {
        let chunks = std::mem::take(self.uncommitted.get_mut().unwrap_or_else(PoisonError::into_inner));
        self.abandoned
            .note(chunks, self.tokens.get_mut().values().filter_map(|tokens| tokens.by_node.first_key_value()));
    }
}

impl Window {
    /// `now` is of the client's monotonic clock.
    pub(crate) fn age(&self, now: Duration) -> Duration {
        now.saturating_sub(self.opened)
    }

    fn is_fresh(&self, now: Duration) -> bool {
        self.age(now) < Duration::from_millis(WINDOW_REPLACE_MS)
            && self.chunks.load(Ordering::Relaxed) < WINDOW_CHUNKS_MAX
    }

    /// Counts a chunk or a stripe that is written under this window.
    pub(crate) fn count_chunk(&self, address: ChunkAddress) {
        self.chunks.fetch_add(1, Ordering::Relaxed);
        self.uncommitted.lock().unwrap_or_else(PoisonError::into_inner).insert(address);
    }

    /// The chunk is not abandoned with this window: the masters have a reference to it, or another window has it.
    pub(crate) fn forget_chunk(&self, address: &ChunkAddress) {
        self.uncommitted.lock().unwrap_or_else(PoisonError::into_inner).remove(address);
    }

    /// Tokens for all chunkservers. They are asked for again if a member of `ring` has none.
    pub(crate) async fn tokens(
        &self,
        inner: &ClientInner,
        asker: &Asker,
        scope: &TokenScope,
        ring: Option<&Ring>,
    ) -> Result<Arc<BTreeMap<NodeId, WriteToken>>, MasterError> {
        let mut known = self.tokens.lock().await;
        if let Some(tokens) = known.get_mut(scope)
            && ring.is_none_or(|ring| tokens.covers(ring))
        {
            return Ok(Arc::clone(&tokens.by_node));
        }
        let window = self.id;
        let tokens = match scope.clone() {
            TokenScope::Bucket(bucket) => inner.call(asker, call::WriteTokens { window, bucket }).await?,
            TokenScope::Recoding(domain) | TokenScope::Renewal(domain) => {
                inner.call(asker, call::RecodeTokens(Extensible(GetRecodeTokens { window, domain }))).await?
            }
        };
        let tokens: Arc<BTreeMap<_, _>> = Arc::new(tokens.into_iter().collect());
        known.insert(scope.clone(), ScopeTokens { by_node: Arc::clone(&tokens), complete_for: None });
        Ok(tokens)
    }
}
