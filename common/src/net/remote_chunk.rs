//! A chunkserver, reached over the network: bodies by HTTP, everything else in frames.

use super::congestion::FinishedPut;
use super::handshake::PeerCredential;
use super::{FrameClient, Liveness, Pace, Uplink};
use crate::auth::Receipt;
use crate::chunk::{ChunkAddress, VerifiedChunk};
use crate::ids::{BootCount, ClusterId, NodeId, Slot};
use crate::limits::{
    CALL_TIMEOUT_MS, CHUNK_MAX_BYTES, CHUNK_STALL_MS, CLIENT_TRANSFERS_MAX, GROUP_BYTES, SILENCE_MAX_MS, SILENCE_MS,
    incoming_body_ms,
};
use crate::seam::{BodyStream, CallError, Clock, Random, Transport};
use crate::wire::backup_search::{BackupAnswer, BackupQuery};
use crate::wire::chunk::{
    ChunkError, ChunkReply, ChunkRequest, ChunkService, ChunkSlice, ChunkStat, ConfirmChunk, GetChunk, HeldChunk,
    PutChunk, RenewReceipt, SlotDigest, StatChunk, header,
};
use crate::wire::disks::{AddedDisk, TakeDisk};
use crate::wire::frame::Service;
use crate::wire::{Extensible, decode, encode};
use async_trait::async_trait;
use base64::Engine as _;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use bytes::{Bytes, BytesMut};
use futures::TryStreamExt as _;
use http::{HeaderMap, Method, Request, StatusCode};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::sync::{Semaphore, SemaphorePermit};

/// Longest body of an error answer.
const ERROR_MAX_BYTES: usize = 16 << 10;
const STALL: Duration = Duration::from_millis(CHUNK_STALL_MS);

/// A chunkserver elsewhere.
pub struct RemoteChunkserver {
    frames: Arc<FrameClient>,
    liveness: Arc<Liveness>,
    transport: Arc<dyn Transport>,
    clock: Arc<dyn Clock>,
    /// `None`: transfers are not bounded.
    turns: Option<Semaphore>,
    /// `None`: a whole put has no more time than any other step.
    uplink: Option<Arc<Uplink>>,
    /// Grows whenever a transfer makes progress.
    steps: AtomicU64,
}

impl RemoteChunkserver {
    /// The chunkserver at this base URL. Nothing is connected yet. Clients are anonymous here: tokens say what they may do.
    pub fn new(
        address: String,
        transport: Arc<dyn Transport>,
        clock: Arc<dyn Clock>,
        random: Arc<dyn Random>,
        credential: PeerCredential,
        cluster: Option<ClusterId>,
    ) -> RemoteChunkserver {
        let (transport_, clock_) = (Arc::clone(&transport), Arc::clone(&clock));
        let frames = Arc::new(FrameClient::new(address, transport_, clock_, random, credential, cluster));
        let liveness = Liveness::new(Arc::clone(&frames), Arc::clone(&transport), Arc::clone(&clock));
        RemoteChunkserver { frames, liveness, transport, clock, turns: None, uplink: None, steps: AtomicU64::new(0) }
    }

    /// The same with at most [`CLIENT_TRANSFERS_MAX`] puts and gets at a time. More wait, for as long as those make progress.
    pub fn bounded(self) -> RemoteChunkserver {
        RemoteChunkserver { turns: Some(Semaphore::new(CLIENT_TRANSFERS_MAX)), ..self }
    }

    /// The same with puts that wait for room on `uplink`, and then have as long as the node allows for a body.
    pub fn behind(self, uplink: Option<Arc<Uplink>>) -> RemoteChunkserver {
        RemoteChunkserver { uplink, ..self }
    }

    /// Its base URL.
    pub fn address(&self) -> &str {
        self.frames.address()
    }

    /// Asks for the backups on its disks, as a master. A node that has lost an index reads all its packs for that, hence `patience`.
    pub async fn backups(&self, query: BackupQuery, patience: Duration) -> Result<BackupAnswer, ChunkError> {
        match self.frame_within(ChunkRequest::Backup(Extensible(query)), patience).await? {
            ChunkReply::Backup(answer) => Ok(answer.0),
            _ => wrong_reply(),
        }
    }

    /// For masters: has the node put a disk into service. It goes on with that if the future is dropped, or `patience` is over.
    pub async fn take_disk(&self, order: TakeDisk, patience: Duration) -> Result<AddedDisk, ChunkError> {
        match self.frame_within(ChunkRequest::TakeDisk(Extensible(order)), patience).await? {
            ChunkReply::AddedDisk(disk) => Ok(disk.0),
            _ => wrong_reply(),
        }
    }

    fn must_not_hang(&self) -> Result<(), ChunkError> {
        if self.liveness.hangs() {
            return Err(ChunkError::Unavailable(format!("{} does not answer", self.frames.address())));
        }
        Ok(())
    }

    async fn frame_within(&self, request: ChunkRequest, patience: Duration) -> Result<ChunkReply, ChunkError> {
        self.must_not_hang()?;
        let call = pin!(self.frames.call_within(Service::Chunk, encode(&request).into(), patience));
        let answer = self.liveness.observe(call).await.map_err(call_error)?;
        decode::<Result<ChunkReply, ChunkError>>(&answer).map_err(|error| ChunkError::Unknown(error.to_string()))?
    }

    async fn frame(&self, request: ChunkRequest) -> Result<ChunkReply, ChunkError> {
        self.frame_within(request, Duration::from_millis(CALL_TIMEOUT_MS)).await
    }

    /// Waits for the turn of a transfer. On a slow line that may take long; behind a node that has stalled it ends. Cancel-safe.
    async fn turn(&self) -> Result<Option<SemaphorePermit<'_>>, ChunkError> {
        self.must_not_hang()?;
        let Some(turns) = &self.turns else { return Ok(None) };
        let mut turn = pin!(turns.acquire());
        loop {
            let before = self.steps.load(Ordering::Relaxed);
            tokio::select! {
                biased;
                turn = &mut turn => return Ok(Some(turn.expect("it is never closed"))),
                () = self.clock.sleep(STALL) => {}
            }
            if self.steps.load(Ordering::Relaxed) == before {
                return Err(ChunkError::Unavailable(format!("{} made no progress", self.frames.address())));
            }
        }
    }

    /// Waits for `step` of an exchange, at most the stall limit.
    async fn unless_stalled<T>(&self, step: impl Future<Output = Result<T, CallError>>) -> Result<T, ChunkError> {
        self.unless(self.clock.sleep(STALL), step).await
    }

    /// Waits for `step` of an exchange, at most until that has `stalled`.
    async fn unless<T>(
        &self,
        stalled: impl Future<Output = ()>,
        step: impl Future<Output = Result<T, CallError>>,
    ) -> Result<T, ChunkError> {
        tokio::select! {
            biased;
            result = self.liveness.observe(step) => {
                self.steps.fetch_add(1, Ordering::Relaxed);
                result.map_err(call_error)
            }
            () = stalled => Err(ChunkError::Unknown(format!("{} made no progress", self.frames.address()))),
        }
    }

    /// Sends a put when the line has room for it. A sender cannot see how much of a body has arrived, but the node can, and refuses one that
    /// stalls. So the put has all the time that the node allows, unless the node hangs.
    async fn send_in_turn(
        &self,
        uplink: &Uplink,
        request: Request<Bytes>,
    ) -> Result<http::Response<BodyStream>, ChunkError> {
        let (length, asked) = (request.body().len(), self.clock.monotonic());
        let mut share = uplink.window.admit(length, &*self.clock).await;
        // The caller's patience with a pause may be used up by now, and all that have queued would fail at once.
        while self.liveness.hangs() {
            drop(share);
            tokio::select! {
                biased;
                () = self.liveness.responsive() => {}
                () = self.clock.sleep(STALL) => self.must_not_hang()?,
            }
            share = uplink.window.admit(length, &*self.clock).await;
        }
        let (bytes, admitted) = (length as u32, share.admitted);
        let stalled = async {
            // Finding out that it hangs has taken the rest.
            let hung = self.liveness.hung_for(STALL - Duration::from_millis(SILENCE_MAX_MS));
            tokio::select! {
                biased;
                _ = futures::future::join(hung, self.clock.sleep(STALL)) => {}
                () = self.clock.sleep(Duration::from_millis(incoming_body_ms(length)) + STALL) => {}
            }
        };
        let mut sending = pin!(async {
            let _turn = self.turn().await?;
            let answer = self.http(request, stalled).await?;
            uplink.note_success(FinishedPut { bytes, asked, admitted, ended: self.clock.monotonic() });
            Ok(answer)
        });
        loop {
            tokio::select! {
                biased;
                answer = &mut sending => {
                    share.end(answer.is_ok());
                    return answer;
                }
                () = self.clock.sleep(Duration::from_millis(SILENCE_MS)) => {}
            }
            let took = self.clock.monotonic().saturating_sub(admitted);
            // It is the node that is slow, so puts to other nodes need not wait for this one.
            if self.liveness.hangs() || uplink.is_overtaken_in_flight(admitted, Pace { bytes, took }) {
                drop(share);
                return sending.await;
            }
        }
    }

    async fn http(
        &self,
        request: Request<Bytes>,
        stalled: impl Future<Output = ()>,
    ) -> Result<http::Response<BodyStream>, ChunkError> {
        let answer = self.unless(stalled, self.transport.http(self.frames.address(), request)).await?;
        if answer.status() == StatusCode::OK {
            return Ok(answer);
        }
        let status = answer.status();
        let body = self.collect(answer.into_body(), ERROR_MAX_BYTES).await?;
        Err(decode(&body).unwrap_or_else(|_| ChunkError::Unavailable(format!("status {status}"))))
    }

    async fn collect(&self, mut body: BodyStream, at_most: usize) -> Result<Bytes, ChunkError> {
        let mut collected = BytesMut::new();
        while let Some(piece) = self.unless_stalled(body.try_next()).await? {
            if collected.len() + piece.len() > at_most {
                return Err(ChunkError::Unknown("the answer is longer than it may be".to_owned()));
            }
            if collected.is_empty() {
                collected.reserve(at_most);
            }
            collected.extend_from_slice(&piece);
        }
        Ok(collected.freeze())
    }
}

fn call_error(error: CallError) -> ChunkError {
    if error.nothing_was_sent() {
        ChunkError::Unavailable(error.to_string())
    } else {
        ChunkError::Unknown(error.to_string())
    }
}

fn wrong_reply<T>() -> Result<T, ChunkError> {
    Err(ChunkError::Unknown("the answer is to another question".to_owned()))
}

/// A token as a header value.
pub fn token_to_header<T: Serialize>(token: &T) -> String {
    BASE64_URL_SAFE_NO_PAD.encode(encode(token))
}

/// Reverse of [`token_to_header`].
pub fn token_from_header<T: DeserializeOwned>(headers: &HeaderMap) -> Result<T, ChunkError> {
    let value = headers.get(header::TOKEN).and_then(|value| BASE64_URL_SAFE_NO_PAD.decode(value.as_bytes()).ok());
    value.and_then(|bytes| decode(&bytes).ok()).ok_or_else(|| ChunkError::BadRequest("no readable token".to_owned()))
}

fn number(headers: &HeaderMap, name: &str) -> Result<u32, ChunkError> {
    let value = headers.get(name).and_then(|value| value.to_str().ok()).and_then(|value| value.parse().ok());
    value.ok_or_else(|| ChunkError::Unknown(format!("the answer has no {name}")))
}

#[async_trait]
impl ChunkService for RemoteChunkserver {
    fn liveness(&self) -> Option<&Liveness> {
        Some(&self.liveness)
    }

    async fn put(&self, request: PutChunk, chunk: VerifiedChunk) -> Result<Receipt, ChunkError> {
        self.must_not_hang()?;
        let head = Request::builder()
            .method(Method::PUT)
            .uri(format!("/v1/chunks/{}", request.address))
            .header(header::TOKEN, token_to_header(&request.token))
            .header(header::EPOCH, request.epoch.0);
        let head = if chunk.is_cold() { head.header(header::COLD, "1") } else { head };
        let head = match request.address.is_fragment() {
            true => head.header(header::STRIPE_HEAD, BASE64_URL_SAFE_NO_PAD.encode(chunk.proof())),
            false => head,
        };
        let request = head.body(chunk.data().clone()).expect("all parts are printable");
        let answer = match &self.uplink {
            // Boxed: a gateway's puts need not carry its state.
            Some(uplink) => Box::pin(self.send_in_turn(uplink, request)).await?,
            None => {
                let _turn = self.turn().await?;
                self.http(request, self.clock.sleep(STALL)).await?
            }
        };
        let body = self.collect(answer.into_body(), ERROR_MAX_BYTES).await?;
        decode(&body).map_err(|error| ChunkError::Unknown(error.to_string()))
    }

    async fn get(&self, request: GetChunk) -> Result<ChunkSlice, ChunkError> {
        let _turn = self.turn().await?;
        let head = Request::builder()
            .method(Method::GET)
            .uri(format!("/v1/chunks/{}?start={}&end={}", request.address, request.start, request.end))
            .header(header::TOKEN, token_to_header(&request.token));
        let answer =
            self.http(head.body(Bytes::new()).expect("all parts are printable"), self.clock.sleep(STALL)).await?;
        let chunk_length = number(answer.headers(), header::CHUNK_LENGTH)?;
        let start = number(answer.headers(), header::SLICE_START)?;
        if chunk_length > CHUNK_MAX_BYTES || start > request.start {
            return Err(ChunkError::Unknown("the answer is not about that range".to_owned()));
        }
        let outboard_length = match request.address.is_fragment() {
            true => number(answer.headers(), header::HEAD_LENGTH)?.min(crate::stripe::HEAD_MAX_BYTES) as usize,
            false => crate::chunk::Outboard::encoded_len(chunk_length),
        };
        let wanted =
            request.end.saturating_sub(start).saturating_add(GROUP_BYTES).min(chunk_length - start.min(chunk_length));
        let mut body = self.collect(answer.into_body(), outboard_length + wanted as usize).await?;
        if body.len() < outboard_length {
            return Err(ChunkError::Unknown("the answer ended early".to_owned()));
        }
        let outboard = body.split_to(outboard_length);
        Ok(ChunkSlice { chunk_length, outboard, start, data: body })
    }

    async fn touch(&self, request: PutChunk) -> Result<Receipt, ChunkError> {
        match self.frame(ChunkRequest::Touch(request)).await? {
            ChunkReply::Receipt(receipt) => Ok(receipt),
            _ => wrong_reply(),
        }
    }

    async fn renew(&self, request: RenewReceipt) -> Result<Receipt, ChunkError> {
        match self.frame(ChunkRequest::Renew(Extensible(request))).await? {
            ChunkReply::Receipt(receipt) => Ok(receipt),
            _ => wrong_reply(),
        }
    }

    async fn stat(&self, request: StatChunk) -> Result<ChunkStat, ChunkError> {
        match self.frame(ChunkRequest::Stat(request)).await? {
            ChunkReply::Stat(stat) => Ok(stat),
            _ => wrong_reply(),
        }
    }

    async fn report_bad(&self, request: StatChunk) -> Result<(), ChunkError> {
        match self.frame(ChunkRequest::ReportBad(request)).await? {
            ChunkReply::Noted => Ok(()),
            _ => wrong_reply(),
        }
    }

    async fn confirm(&self, request: ConfirmChunk) -> Result<u32, ChunkError> {
        match self.frame(ChunkRequest::Confirm(request)).await? {
            ChunkReply::Confirmed(length) => Ok(length),
            _ => wrong_reply(),
        }
    }

    async fn digests(&self, first: Slot, count: u32) -> Result<Vec<SlotDigest>, ChunkError> {
        match self.frame(ChunkRequest::Digests(first, count)).await? {
            ChunkReply::Digests(digests) => Ok(digests),
            _ => wrong_reply(),
        }
    }

    async fn inventory(&self, slot: Slot, after: Option<ChunkAddress>) -> Result<Vec<HeldChunk>, ChunkError> {
        match self.frame(ChunkRequest::Inventory(slot, after)).await? {
            ChunkReply::Inventory(held) => Ok(held),
            _ => wrong_reply(),
        }
    }

    async fn whoami(&self) -> Result<(NodeId, BootCount), ChunkError> {
        match self.frame(ChunkRequest::Whoami).await? {
            ChunkReply::Node(node, boot) => Ok((node, boot)),
            _ => wrong_reply(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::testing::{Busy, QuickClock, StoppableServer};
    use super::*;
    use crate::seam::{BoxedIo, HttpTransport, OsRandom, TlsTrust};
    use futures::future::join_all;
    use futures::{FutureExt as _, StreamExt as _};

    #[tokio::test]
    async fn a_transfer_waits_for_its_turn_as_long_as_others_make_progress() {
        let (transport, clock) = (Arc::new(HttpTransport::new(&TlsTrust::System).unwrap()), QuickClock::default());
        let (random, nobody) = (Arc::new(OsRandom), PeerCredential::anonymous());
        let node = RemoteChunkserver::new("unused".into(), transport, Arc::new(clock.clone()), random, nobody, None);
        let node = node.bounded();
        let mut running = Vec::new();
        for _ in 0..CLIENT_TRANSFERS_MAX {
            running.push(node.turn().await.unwrap());
        }
        assert!(matches!(node.turn().await, Err(ChunkError::Unavailable(_))));
        assert_eq!(clock.wall_ms(), CHUNK_STALL_MS);

        let slow_line = async {
            for _ in 0..10 {
                node.unless_stalled(clock.sleep(Duration::from_millis(CHUNK_STALL_MS / 3)).map(Ok)).await.unwrap();
            }
            running.pop();
        };
        let (turn, ()) = tokio::join!(node.turn(), slow_line);
        assert!(matches!(turn, Ok(Some(_))));
    }

    /// Carries one body after the other, each in `body_time`, to a node that answers pings.
    struct SlowLine {
        clock: QuickClock,
        node: StoppableServer,
        body_time: Duration,
        wire: tokio::sync::Mutex<()>,
        /// Nothing connects before then.
        down_until: Duration,
    }

    #[async_trait]
    impl Transport for SlowLine {
        async fn connect(&self, address: &str) -> Result<BoxedIo, CallError> {
            self.clock.sleep(self.down_until.saturating_sub(self.clock.monotonic())).await;
            self.node.connect(address).await
        }

        async fn http(&self, _: &str, _: Request<Bytes>) -> Result<http::Response<BodyStream>, CallError> {
            let _wire = self.wire.lock().await;
            self.clock.sleep(self.down_until.saturating_sub(self.clock.monotonic()) + self.body_time).await;
            Ok(http::Response::new(futures::stream::empty().boxed()))
        }
    }

    /// Times are in milliseconds.
    fn node_on_line(clock: &QuickClock, body_time: u64, down_until: u64) -> RemoteChunkserver {
        let [body_time, down_until] = [body_time, down_until].map(Duration::from_millis);
        let node = StoppableServer::new(Arc::new(Busy));
        let line = Arc::new(SlowLine { clock: clock.clone(), node, body_time, wire: Default::default(), down_until });
        let (random, nobody) = (Arc::new(OsRandom), PeerCredential::anonymous());
        RemoteChunkserver::new("node".into(), line, Arc::new(clock.clone()), random, nobody, None)
    }

    /// Sends `count` MiB as puts that all begin at once. Returns how many succeed, and when the last has ended. Times are in seconds.
    async fn puts(count: usize, body_time: u64, down_until: u64) -> (usize, u64) {
        let clock = QuickClock::default();
        let node = node_on_line(&clock, body_time * 1_000, down_until * 1_000);
        let (uplink, body) = (Uplink::default(), Bytes::from(vec![0; 1 << 20]));
        let answers = join_all((0..count).map(|_| node.send_in_turn(&uplink, Request::new(body.clone())))).await;
        (answers.iter().filter(|answer| answer.is_ok()).count(), clock.monotonic().as_secs())
    }

    #[tokio::test]
    async fn puts_to_a_slow_node_leave_the_line_to_others() {
        let clock = QuickClock::default();
        let (slow, fast) = (node_on_line(&clock, 60_000, 0), node_on_line(&clock, 10, 0));
        let (uplink, body) = (Uplink::default(), Bytes::from(vec![0; 1 << 20]));
        let puts = futures::stream::FuturesUnordered::new();
        for node in [&slow, &slow, &fast].repeat(20) {
            puts.push(node.send_in_turn(&uplink, Request::new(body.clone())));
        }
        assert_eq!(puts.take(20).filter(|answer| std::future::ready(answer.is_ok())).count().await, 20);
        assert!(clock.monotonic() < STALL, "{:?}", clock.monotonic());
    }

    #[tokio::test]
    async fn puts_wait_for_a_slow_line_without_using_up_their_time() {
        assert_eq!(puts(8, 20, 0).await, (8, 160));
    }

    #[tokio::test]
    async fn puts_that_have_queued_outlast_a_pause() {
        assert_eq!(puts(8, 1, 5).await.0, 8);
    }

    #[tokio::test]
    async fn a_put_ends_if_its_node_hangs_or_never_answers() {
        assert_eq!(puts(1, 1, 1_000).await, (0, 10));
        assert_eq!(puts(1, 1_000, 0).await, (0, 134));
    }
}
