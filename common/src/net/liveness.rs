//! Whether a peer hangs: a circuit breaker for the calls to it.
//!
//! A machine without power refuses no connection, so every call to it would wait for its own timeout. Calls that hear nothing start a probe, which
//! pings the peer until it answers. A peer that is only slow answers pings, and one whose process has ended refuses them: neither hangs.

use super::FrameClient;
use crate::limits::SILENCE_MS;
use crate::seam::{CallError, Clock, Transport};
use crate::wire::frame::Service;
use bytes::Bytes;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::sync::watch;

const SILENCE: Duration = Duration::from_millis(SILENCE_MS);
/// A peer hangs once pings have failed for so long.
const HUNG_AFTER: Duration = Duration::from_secs(2);
/// Pings in a row that must fail at once to end a probe. A single one may have met the end of the kernel's search for the machine.
const REFUSALS: u32 = 3;
/// A probe ends when nobody has asked for its verdict for so long: the peer may have left the cluster.
const FORGET_AFTER: Duration = Duration::from_secs(600);

/// What the calls to one peer have shown.
pub struct Liveness {
    frames: Arc<FrameClient>,
    transport: Arc<dyn Transport>,
    clock: Arc<dyn Clock>,
    /// Grows with everything that is heard from the peer.
    heard: AtomicU64,
    hangs: watch::Sender<bool>,
    is_probed: AtomicBool,
    /// Whether somebody has asked for the verdict since the last ping.
    is_wanted: AtomicBool,
}

impl Liveness {
    pub(super) fn new(frames: Arc<FrameClient>, transport: Arc<dyn Transport>, clock: Arc<dyn Clock>) -> Arc<Liveness> {
        let (heard, hangs, is_probed, is_wanted) = Default::default();
        Arc::new(Liveness { frames, transport, clock, heard, hangs, is_probed, is_wanted })
    }

    /// Whether the peer is known to answer nothing.
    pub fn hangs(&self) -> bool {
        self.is_wanted.store(true, Ordering::Relaxed);
        *self.hangs.borrow()
    }

    /// Returns once the peer hangs, which is found out only while calls wait for it. Cancel-safe.
    pub async fn hung(&self) {
        let _ = self.hangs.subscribe().wait_for(|hangs| *hangs).await;
    }

    /// Returns once it does not hang. Cancel-safe.
    pub async fn responsive(&self) {
        let _ = self.hangs.subscribe().wait_for(|hangs| !hangs).await;
    }

    /// Returns once it has hung for `time` without a break. Cancel-safe.
    pub(super) async fn hung_for(&self, time: Duration) {
        loop {
            self.hung().await;
            tokio::select! {
                biased;
                () = self.responsive() => {}
                () = self.clock.sleep(time) => return,
            }
        }
    }

    /// Waits for an `answer` of the peer, and has the peer probed whenever nothing is heard from it meanwhile.
    pub(super) async fn observe<T>(
        self: &Arc<Self>,
        answer: impl Future<Output = Result<T, CallError>>,
    ) -> Result<T, CallError> {
        let (mut answer, mut waiting) = (std::pin::pin!(answer), Waiting { liveness: self, heard: Some(self.heard()) });
        let answer = loop {
            tokio::select! {
                biased;
                answer = &mut answer => break answer,
                () = async { self.clock.sleep(SILENCE).await } => waiting.probe_if_unheard(),
            }
        };
        waiting.heard = None;
        if answer.is_ok() {
            self.heard.fetch_add(1, Ordering::Relaxed);
            self.end_hanging();
        }
        answer
    }

    /// Whether the peer shows a sign of life.
    async fn ping(&self) -> bool {
        // A peer that accepts no more connections may still serve those that transfers have left.
        let by_http = async {
            self.clock.sleep(SILENCE).await;
            let request = http::Request::get("/healthz").body(Bytes::new()).expect("the path is valid");
            self.transport.http(self.frames.address(), request).await.is_ok()
        };
        tokio::select! {
            biased;
            answer = self.frames.call(Service::Connection, Bytes::new()) => {
                matches!(answer, Ok(_) | Err(CallError::Refused { .. }))
            }
            true = by_http => true,
        }
    }

    /// Notes that the peer hangs, unless more was `heard` meanwhile.
    fn begin_hanging(&self, heard: u64) {
        if self.hangs.send_if_modified(|hangs| self.heard() == heard && !std::mem::replace(hangs, true)) {
            tracing::warn!(address = self.frames.address(), "a node answers nothing, and is passed over until it does");
        }
    }

    fn end_hanging(&self) {
        if self.hangs.send_if_modified(std::mem::take) {
            tracing::info!(address = self.frames.address(), "a node is no longer passed over");
        }
    }

    /// A count that grows with every answer of the peer, and with every piece of a body.
    pub fn heard(&self) -> u64 {
        self.heard.load(Ordering::Relaxed)
    }
}

/// A call without an answer.
struct Waiting<'a> {
    liveness: &'a Arc<Liveness>,
    /// What was heard when it last looked; `None`: it has ended.
    heard: Option<u64>,
}

impl Waiting<'_> {
    fn probe_if_unheard(&mut self) {
        let heard = self.liveness.heard();
        if self.heard.replace(heard) == Some(heard)
            && let Ok(runtime) = tokio::runtime::Handle::try_current()
            && !self.liveness.is_probed.swap(true, Ordering::AcqRel)
        {
            runtime.spawn(Probe(Arc::downgrade(self.liveness)).run(self.liveness.clock.monotonic(), heard));
        }
    }
}

impl Drop for Waiting<'_> {
    // A read is dropped as soon as its hedge is answered, so readers alone would never wait long enough.
    fn drop(&mut self) {
        self.probe_if_unheard();
    }
}

/// The one task that pings a peer. The peer counts as hanging only while this exists.
struct Probe(Weak<Liveness>);

impl Probe {
    async fn run(self, begun: Duration, heard: u64) {
        let (mut refusals, mut wanted_at) = (0, begun);
        while let Some(liveness) = self.0.upgrade() {
            let sent = liveness.clock.monotonic();
            let has_answered = liveness.ping().await || liveness.heard() != heard;
            let now = liveness.clock.monotonic();
            refusals = if now < sent + SILENCE { refusals + 1 } else { 0 };
            if liveness.is_wanted.swap(false, Ordering::Relaxed) {
                wanted_at = now;
            }
            if has_answered || refusals == REFUSALS || now >= wanted_at + FORGET_AFTER {
                return;
            }
            if now >= begun + HUNG_AFTER {
                liveness.begin_hanging(heard);
            }
        }
    }
}

impl Drop for Probe {
    fn drop(&mut self) {
        let Some(liveness) = self.0.upgrade() else { return };
        liveness.end_hanging();
        liveness.is_probed.store(false, Ordering::Release);
    }
}

#[cfg(test)]
mod tests {
    use super::super::RemoteChunkserver;
    use super::super::handshake::PeerCredential;
    use super::super::testing::{Busy, QuickClock, StoppableServer};
    use super::*;
    use crate::limits::{CALL_TIMEOUT_MS, CONNECT_TIMEOUT_MS};
    use crate::seam::{BodyStream, BoxedIo, OsRandom};
    use crate::wire::chunk::{ChunkError, ChunkService as _};
    use async_trait::async_trait;
    use futures::FutureExt as _;
    use std::collections::VecDeque;
    use std::sync::Mutex;

    const NEVER_MS: u64 = 1 << 40;

    /// The first connections fail, each after so many milliseconds. Later ones reach a busy node.
    struct Network(Mutex<VecDeque<u64>>, QuickClock, StoppableServer);

    #[async_trait]
    impl Transport for Network {
        async fn connect(&self, address: &str) -> Result<BoxedIo, CallError> {
            let Some(ms) = self.0.lock().unwrap().pop_front() else { return self.2.connect(address).await };
            self.1.sleep(Duration::from_millis(ms)).await;
            Err(CallError::Unreachable { address: address.to_owned(), reason: "no route".to_owned() })
        }

        async fn http(&self, _: &str, _: http::Request<Bytes>) -> Result<http::Response<BodyStream>, CallError> {
            std::future::pending().await
        }
    }

    fn node_after(failures_ms: &[u64]) -> (RemoteChunkserver, QuickClock) {
        let (clock, server) = (QuickClock::default(), StoppableServer::new(Arc::new(Busy)));
        let network = Arc::new(Network(Mutex::new(failures_ms.to_vec().into()), clock.clone(), server));
        let (random, nobody) = (Arc::new(OsRandom), PeerCredential::anonymous());
        (RemoteChunkserver::new("node".into(), network, Arc::new(clock.clone()), random, nobody, None), clock)
    }

    /// From when until when a node counts as hanging, after one call to it was dropped.
    async fn hung_ms(failures_ms: &[u64]) -> (u64, u64) {
        let (node, clock) = node_after(&[&[NEVER_MS], failures_ms].concat());
        assert!(node.whoami().now_or_never().is_none());
        tokio::time::timeout(Duration::from_secs(60), node.liveness().unwrap().hung()).await.unwrap();
        let from = clock.wall_ms();
        assert!(matches!(node.whoami().now_or_never(), Some(Err(ChunkError::Unavailable(_)))));
        node.liveness().unwrap().responsive().await;
        (from, clock.wall_ms())
    }

    #[tokio::test]
    async fn calls_fail_at_once_until_a_node_answers_or_refuses() {
        let timeout = CONNECT_TIMEOUT_MS;
        assert_eq!(hung_ms(&[NEVER_MS; 3]).await, (timeout, 3 * timeout));
        assert_eq!(hung_ms(&[NEVER_MS, 1, 1, 1, NEVER_MS]).await, (timeout, timeout + 3));
        assert_eq!(hung_ms(&[1_500, 1_500, 70, NEVER_MS]).await, (3_000, 3_070 + timeout), "as on a local network");
    }

    #[tokio::test]
    async fn a_node_that_nobody_calls_is_not_pinged_for_ever() {
        let (_, until) = hung_ms(&[NEVER_MS; 400]).await;
        assert_eq!(Duration::from_millis(until - 2 * CONNECT_TIMEOUT_MS), FORGET_AFTER);
    }

    #[tokio::test]
    async fn a_slow_node_gets_all_the_time_of_a_call() {
        let (node, clock) = node_after(&[]);
        tokio::select! {
            biased;
            () = node.liveness().unwrap().hung() => panic!("it answers pings"),
            answer = node.whoami() => assert!(matches!(answer, Err(ChunkError::Unknown(_)))),
        }
        assert_eq!(clock.wall_ms(), CALL_TIMEOUT_MS);
    }

    #[tokio::test]
    async fn a_transfer_that_goes_on_counts_for_more_than_lost_pings() {
        let (node, clock) = node_after(&[NEVER_MS; 100]);
        let Liveness { frames, transport, .. } = node.liveness().unwrap();
        let liveness = Liveness::new(Arc::clone(frames), Arc::clone(transport), Arc::new(clock.clone()));
        for _ in 0..20 {
            liveness.observe(clock.sleep(Duration::from_secs(1)).map(Ok)).await.unwrap();
            assert!(!liveness.hangs());
        }
        liveness.observe(liveness.hung().map(Ok)).await.unwrap();
        assert!(!liveness.hangs(), "a late answer counts at once");
    }

    #[tokio::test]
    async fn many_calls_do_not_delay_the_verdict() {
        let (node, clock) = node_after(&[2_500; 100]);
        tokio::join!(futures::future::join_all((0..8).map(|_| node.whoami())), node.liveness().unwrap().hung());
        assert_eq!(clock.wall_ms(), 2_500);
    }
}
