//! MD5 of concurrent uploads, computed in parallel lanes.
//!
//! MD5 is what S3 clients expect as the ETag, and the largest single cost of an upload; eight bodies in parallel cost about as much as two
//! (docs/decisions/0019-md5-side-by-side.md). Uploads seldom have a chunk ready at the same moment. So among several, a few chunks of each wait to
//! be batched while they are written. They never wait for longer than their upload takes to need the result.

mod kernel;
mod lanes;

use crate::budget::MemoryPermit;
use bytes::Bytes;
use cairn_common::seam::Pool;
use lanes::{Job, LANES, Md5State};
use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio::sync::oneshot;

/// Fewest bodies among which it pays to wait.
const COMPANY_MIN: usize = 3;
/// Most memory of a body that waits for a batch.
const WAITING_MAX_BYTES: usize = 2 << 20;
/// Most memory of all that wait, in eighths of the budget: more than half of it is left to others.
const WAITING_MAX_EIGHTHS: usize = 3;
/// One larger chunk may wait too, if the budget holds so many of it.
const CHUNKS_IN_BUDGET_MIN: usize = 8;
/// With more memory than this in its backlog, an upload waits before it hands over the next bytes, unless that is one such chunk.
const BACKLOG_MAX_BYTES: usize = 3 << 20;

/// Computes the MD5 of all uploads of a client. Cheap to clone.
#[derive(Clone, Debug)]
pub(crate) struct Md5Engine {
    pool: Pool,
    bodies: Arc<Mutex<Bodies>>,
}

#[derive(Debug, Default)]
struct Bodies {
    /// Those that were begun and are not dropped, by their numbers.
    all: BTreeMap<u64, Body>,
    last_id: u64,
    /// The memory that their uploads share.
    budget_bytes: usize,
    /// Threads that work on them, or are about to.
    workers: usize,
}

#[derive(Debug, Default)]
struct Body {
    /// The digest of all that is not in `backlog`; meaningless while `is_taken`.
    state: Md5State,
    /// Whether a thread has the first of `backlog`.
    is_taken: bool,
    backlog: VecDeque<Batch>,
    backlog_bytes: usize,
    /// Its upload, if that waits for the first of `backlog` to be done.
    waiter: Option<oneshot::Sender<()>>,
}

/// Bytes that were handed over together.
#[derive(Debug)]
struct Batch {
    pieces: Vec<Bytes>,
    /// Their length, or the memory that is held for them if that is more.
    bytes: usize,
    /// Whether the budget can spare it, however long it is.
    may_wait_alone: bool,
    _held: Option<Arc<MemoryPermit>>,
}

impl Body {
    fn is_urgent(&self) -> bool {
        self.waiter.is_some() || self.holds_more_than(WAITING_MAX_BYTES)
    }

    fn holds_more_than(&self, bytes: usize) -> bool {
        self.backlog_bytes > bytes && !(self.backlog.len() == 1 && self.backlog[0].may_wait_alone)
    }
}

impl Bodies {
    /// Those with bytes that no thread has.
    fn waiting(&self) -> impl Iterator<Item = (&u64, &Body)> {
        self.all.iter().filter(|(_, body)| !body.is_taken && !body.backlog.is_empty())
    }

    /// Whether those that wait should be hashed now.
    fn is_due(&self) -> bool {
        let company = if self.all.len() < COMPANY_MIN { 1 } else { self.all.len().min(LANES) };
        let (mut bytes, max_bytes) = (0, self.budget_bytes / 8 * WAITING_MAX_EIGHTHS);
        self.waiting().enumerate().any(|(before, (_, body))| {
            bytes += body.backlog_bytes;
            before + 1 >= company || body.is_urgent() || bytes > max_bytes
        })
    }

    /// Fills a thread's lanes, with urgent bodies first. A running thread takes any body.
    fn fill(&mut self, ids: &mut Vec<u64>, jobs: &mut Vec<Job>) {
        if jobs.is_empty() && !self.is_due() {
            return;
        }
        let urgent = self.waiting().filter(|(_, body)| body.is_urgent());
        let all = urgent.chain(self.waiting().filter(|(_, body)| !body.is_urgent()));
        ids.extend(all.map(|(id, _)| *id).take(LANES - jobs.len()));
        for id in &ids[jobs.len()..] {
            let body = self.all.get_mut(id).expect("it was found under the same lock");
            body.is_taken = true;
            jobs.push(Job::new(body.state.clone(), std::mem::take(&mut body.backlog[0].pieces)));
        }
    }

    /// The first batch of a body is in `state`. Its upload may have been dropped.
    fn done(&mut self, id: u64, state: Md5State) {
        let Some(body) = self.all.get_mut(&id) else { return };
        (body.state, body.is_taken) = (state, false);
        body.backlog_bytes -= body.backlog.pop_front().map_or(0, |batch| batch.bytes);
        if let Some(waiter) = body.waiter.take() {
            let _ = waiter.send(());
        }
    }
}

impl Md5Engine {
    /// One that computes on the threads of `pool`, for uploads that share a memory budget of `budget_bytes`.
    pub(crate) fn new(pool: Pool, budget_bytes: usize) -> Md5Engine {
        Md5Engine { pool, bodies: Arc::new(Mutex::new(Bodies { budget_bytes, ..Bodies::default() })) }
    }

    /// The digest of a body, before its first byte.
    pub(crate) fn begin(&self) -> BodyMd5 {
        let mut bodies = self.lock();
        bodies.last_id += 1;
        let id = bodies.last_id;
        bodies.all.insert(id, Body::default());
        BodyMd5 { engine: self.clone(), id }
    }

    /// Sees to it that what is due gets a thread: one more when those at work have a full set each.
    fn start(&self, mut bodies: MutexGuard<'_, Bodies>) {
        let busy = bodies.all.values().filter(|body| !body.backlog.is_empty()).count();
        if busy > bodies.workers * LANES && bodies.is_due() {
            bodies.workers += 1;
            let (pool, engine) = (self.pool.clone(), self.clone());
            tokio::spawn(async move { pool.run(move || engine.work()).await });
        }
    }

    /// Hashes until nothing is due.
    fn work(&self) {
        let (mut ids, mut jobs) = (Vec::with_capacity(LANES), Vec::<Job>::with_capacity(LANES));
        loop {
            let mut bodies = self.lock();
            for lane in (0..jobs.len()).rev() {
                if jobs[lane].is_done() {
                    bodies.done(ids.swap_remove(lane), jobs.swap_remove(lane).state);
                }
            }
            bodies.fill(&mut ids, &mut jobs);
            if jobs.is_empty() {
                bodies.workers -= 1;
                return;
            }
            drop(bodies);
            lanes::advance(&mut jobs);
        }
    }

    fn lock(&self) -> MutexGuard<'_, Bodies> {
        self.bodies.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The digest of one body in the making. Dropping it frees what waits of the body.
#[derive(Debug)]
pub(crate) struct BodyMd5 {
    engine: Md5Engine,
    id: u64,
}

impl Drop for BodyMd5 {
    fn drop(&mut self) {
        self.engine.lock().all.remove(&self.id);
    }
}

impl BodyMd5 {
    /// Hands over the next bytes, and `held` until they are hashed. Waits only while too much of the body is not. Cancel-safe.
    pub(crate) async fn add(&mut self, pieces: Vec<Bytes>, held: Option<Arc<MemoryPermit>>) {
        self.until(|body| !body.holds_more_than(BACKLOG_MAX_BYTES)).await;
        let bytes = pieces.iter().map(Bytes::len).sum::<usize>().max(held.as_ref().map_or(0, |held| held.bytes()));
        let mut bodies = self.engine.lock();
        let may_wait_alone = bytes <= bodies.budget_bytes / CHUNKS_IN_BUDGET_MIN;
        let body = self.body(&mut bodies);
        body.backlog.push_back(Batch { pieces, bytes, may_wait_alone, _held: held });
        body.backlog_bytes += bytes;
        self.engine.start(bodies);
    }

    /// The digest of all that was handed over.
    pub(crate) async fn finish(self) -> [u8; 16] {
        self.until(|body| body.backlog.is_empty()).await;
        self.body(&mut self.engine.lock()).state.clone().finish()
    }

    async fn until(&self, is_reached: impl Fn(&Body) -> bool) {
        loop {
            let woken = {
                let mut bodies = self.engine.lock();
                let body = self.body(&mut bodies);
                if is_reached(body) {
                    return;
                }
                let (waiter, woken) = oneshot::channel();
                body.waiter = Some(waiter);
                self.engine.start(bodies);
                woken
            };
            // The sender lives as long as this body does.
            let _ = woken.await;
        }
    }

    fn body<'a>(&self, bodies: &'a mut Bodies) -> &'a mut Body {
        bodies.all.get_mut(&self.id).expect("it is there until it is dropped")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ::md5::{Digest as _, Md5};
    use proptest::prelude::*;

    /// The smallest that a client has.
    const BUDGET_BYTES: usize = 16 << 20;

    async fn digest(engine: &Md5Engine, added: &[Vec<Vec<u8>>]) -> [u8; 16] {
        let mut md5 = engine.begin();
        for pieces in added {
            md5.add(pieces.iter().cloned().map(Bytes::from).collect(), None).await;
        }
        md5.finish().await
    }

    fn known(added: &[Vec<Vec<u8>>]) -> [u8; 16] {
        Md5::digest(added.iter().flatten().flatten().copied().collect::<Vec<u8>>()).into()
    }

    #[tokio::test]
    async fn the_digests_of_rfc_1321_come_out() {
        let engine = Md5Engine::new(Pool::new(1), BUDGET_BYTES);
        for (text, wanted) in [
            ("", "d41d8cd98f00b204e9800998ecf8427e"),
            ("abc", "900150983cd24fb0d6963f7d28e17f72"),
            (
                "12345678901234567890123456789012345678901234567890123456789012345678901234567890",
                "57edf4a22be3c955ac49da2e2107b67a",
            ),
        ] {
            assert_eq!(hex::encode(digest(&engine, &[vec![text.into()]]).await), wanted, "{text}");
        }
    }

    #[tokio::test]
    async fn chunks_wait_for_company_but_hold_up_no_upload() {
        let engine = Md5Engine::new(Pool::new(1), BUDGET_BYTES);
        let [mut fast, mut dropped, _idle, _idle_too] = [(); 4].map(|()| engine.begin());
        let chunk = || vec![Bytes::from(vec![7; 1 << 20])];
        dropped.add(chunk(), None).await;
        fast.add(chunk(), None).await;
        drop(dropped);
        let waiting = |bodies: MutexGuard<'_, Bodies>| (bodies.waiting().count(), bodies.workers);
        assert_eq!(waiting(engine.lock()), (1, 0));
        for _ in 1..9 {
            fast.add(chunk(), None).await;
            assert!(engine.lock().all[&fast.id].backlog_bytes <= BACKLOG_MAX_BYTES + (1 << 20));
        }
        assert_eq!(fast.finish().await, known(&[vec![vec![7; 9 << 20]]]));
    }

    #[tokio::test]
    async fn one_large_chunk_waits_for_company_if_the_budget_can_spare_it() {
        for (budget_bytes, waits) in [(96 << 20, true), (BUDGET_BYTES, false)] {
            let engine = Md5Engine::new(Pool::new(1), budget_bytes);
            let mut bodies: Vec<BodyMd5> = (0..LANES).map(|_| engine.begin()).collect();
            bodies[0].add(vec![vec![7; 4 << 20].into()], None).await;
            assert_eq!(engine.lock().workers == 0, waits);
            assert_eq!(bodies.remove(0).finish().await, known(&[vec![vec![7; 4 << 20]]]));
        }
    }

    #[tokio::test]
    async fn three_eighths_of_the_budget_wait_for_company_and_no_more() {
        let engine = Md5Engine::new(Pool::new(1), 32 << 20);
        let mut bodies: Vec<BodyMd5> = (0..LANES).map(|_| engine.begin()).collect();
        for (body, workers) in bodies.iter_mut().zip([0, 0, 0, 1]) {
            body.add(vec![vec![7; 4 << 20].into()], None).await;
            assert_eq!(engine.lock().workers, workers);
        }
    }

    #[tokio::test]
    async fn chunks_of_stalled_uploads_do_not_keep_the_budget() {
        let (engine, budget) = (Md5Engine::new(Pool::new(1), BUDGET_BYTES), crate::budget::MemoryBudget::new(0));
        let mut bodies: Vec<BodyMd5> = (0..40).map(|_| engine.begin()).collect();
        for body in &mut bodies {
            for _ in 0..2 {
                body.add(vec![Bytes::from_static(b"abc")], Some(Arc::new(budget.hold(1 << 20).await))).await;
            }
            budget.hold(8 << 20).await;
        }
    }

    fn bodies() -> impl Strategy<Value = Vec<Vec<Vec<Vec<u8>>>>> {
        let piece = prop_oneof![
            prop::collection::vec(any::<u8>(), 0..200),
            (any::<u8>(), 0usize..100_000).prop_map(|(byte, length)| vec![byte; length]),
        ];
        let body = prop::collection::vec(prop::collection::vec(piece, 0..4), 0..4);
        prop::collection::vec(body, 1..2 * LANES + 3)
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(64))]

        #[test]
        fn bodies_side_by_side_have_the_digests_they_have_alone(bodies in bodies()) {
            let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
            let engine = Md5Engine::new(Pool::new(2), BUDGET_BYTES);
            let found = runtime.block_on(futures::future::join_all(bodies.iter().map(|body| digest(&engine, body))));
            let wanted: Vec<_> = bodies.iter().map(|body| known(body)).collect();
            prop_assert_eq!(found, wanted);
        }
    }
}
