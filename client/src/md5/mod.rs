//! MD5 of bodies that are uploaded at the same time, side by side.
//!
//! MD5 is what S3 clients expect as the ETag, and the largest single cost of an upload; eight bodies side by side cost little more than one
//! (docs/decisions/0019-md5-side-by-side.md). Uploads seldom have a chunk ready at the same moment, so among several a chunk waits for company, but only until
//! its upload needs the result. A lone upload never waits.

mod kernel;

use crate::budget::MemoryPermit;
use bytes::{Buf, Bytes};
use cairn_common::seam::Pool;
use kernel::{BLOCK, Lanes, START, Words, compress};
use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio::sync::oneshot;
use wide::{u32x4, u32x8};

/// Bodies that one thread takes side by side.
const LANES: usize = 8;
/// Fewest bodies among which it pays to wait.
const COMPANY_MIN: usize = 3;
/// Most memory that a job may hold while it waits. All that wait leave enough of the smallest budget for any other to go on.
const WAITING_MAX_BYTES: usize = 1 << 20;
/// Jobs of a body that are begun at once after one has waited in vain: the other bodies are much slower.
const ALONE_JOBS: u32 = 16;
/// Bytes of each body between two looks at what else waits.
const STEP_BYTES: usize = 32 << 10;

/// Computes the digests of all uploads of a client. Cheap to clone.
#[derive(Clone, Debug)]
pub(crate) struct Md5Engine {
    pool: Pool,
    queue: Arc<Mutex<Queue>>,
}

/// What waits. Bounded by the memory budget that every job holds a part of.
#[derive(Debug, Default)]
struct Queue {
    jobs: VecDeque<Job>,
    /// Jobs that wait or are being taken.
    open: usize,
    /// Threads that work on it.
    workers: usize,
    /// Bodies that were begun and are not dropped.
    bodies: usize,
}

impl Md5Engine {
    /// An engine on threads of `pool`.
    pub(crate) fn new(pool: Pool) -> Md5Engine {
        Md5Engine { pool, queue: Arc::default() }
    }

    /// The digest of a body, before its first byte.
    pub(crate) fn begin(&self) -> BodyMd5 {
        self.lock().bodies += 1;
        BodyMd5 { engine: self.clone(), alone: 0, progress: Md5Progress::Here(Md5State::default()) }
    }

    fn submit(&self, job: Job, may_wait: bool) {
        let mut queue = self.lock();
        queue.jobs.push_back(job);
        queue.open += 1;
        if !may_wait || queue.bodies < COMPANY_MIN || queue.open >= queue.bodies.min(LANES) {
            self.start(queue);
        }
    }

    /// Sees to it that all jobs are taken: a thread more is called for when those at work have a full set each. Returns for how many jobs, if one is.
    fn start(&self, mut queue: MutexGuard<'_, Queue>) -> Option<usize> {
        if queue.open <= queue.workers * LANES {
            return None;
        }
        queue.workers += 1;
        let (pool, shared) = (self.pool.clone(), Arc::clone(&self.queue));
        tokio::spawn(async move { pool.run(move || work(&shared)).await });
        Some(queue.open)
    }

    fn lock(&self) -> MutexGuard<'_, Queue> {
        self.queue.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Takes jobs until none waits.
fn work(queue: &Mutex<Queue>) {
    let (mut lanes, mut done) = (Vec::with_capacity(LANES), 0);
    loop {
        {
            let mut queue = queue.lock().unwrap_or_else(PoisonError::into_inner);
            queue.open -= std::mem::take(&mut done);
            let free = (LANES - lanes.len()).min(queue.jobs.len());
            lanes.extend(queue.jobs.drain(..free));
            if lanes.is_empty() {
                queue.workers -= 1;
                return;
            }
        }
        advance(&mut lanes);
        for job in lanes.extract_if(.., |job| job.at_hand() == 0) {
            // Whoever asked may have given up.
            let _ = job.answer.send(job.state);
            done += 1;
        }
    }
}

/// Takes up to [`STEP_BYTES`] of each job, or until the first is done.
fn advance(jobs: &mut [Job]) {
    let mut left = STEP_BYTES;
    while left > 0 {
        let length = jobs.iter_mut().map(Job::at_hand).min().unwrap_or(0).min(left);
        if length == 0 {
            return;
        }
        match jobs.len() {
            1 => side_by_side::<u32, 1>(jobs, length),
            2..=4 => side_by_side::<u32x4, 4>(jobs, length),
            _ => side_by_side::<u32x8, LANES>(jobs, length),
        }
        left -= length;
    }
}

/// Takes `length` bytes of each job. Lanes without one repeat the first, for nothing.
fn side_by_side<W: Lanes<L>, const L: usize>(jobs: &mut [Job], length: usize) {
    let of = |lane: usize| jobs.get(lane).unwrap_or(&jobs[0]);
    let mut states: [Words; L] = std::array::from_fn(|lane| of(lane).state.words);
    compress::<W, L>(&mut states, std::array::from_fn(|lane| of(lane).view(length)));
    for (job, words) in jobs.iter_mut().zip(states) {
        job.state.words = words;
        job.took(length);
    }
}

/// Where the digest of a body stands.
#[derive(Clone, Debug)]
struct Md5State {
    words: Words,
    /// Bytes behind the last whole block; meaningful up to `filled`.
    partial: [u8; BLOCK],
    filled: usize,
    /// Length of the body so far, in bytes.
    length: u64,
}

impl Default for Md5State {
    fn default() -> Md5State {
        Md5State { words: START, partial: [0; BLOCK], filled: 0, length: 0 }
    }
}

impl Md5State {
    /// The digest of what was taken: the rest, a one, zeros, and the length in bits.
    fn finish(self) -> [u8; 16] {
        let mut rest = self.partial[..self.filled].to_vec();
        rest.push(0x80);
        while rest.len() % BLOCK != BLOCK - 8 {
            rest.push(0);
        }
        // Modulo 2^64, as the RFC has it.
        rest.extend(self.length.wrapping_mul(8).to_le_bytes());
        let mut states = [self.words];
        compress::<u32, 1>(&mut states, [&rest]);
        let mut digest = [0; 16];
        for (bytes, word) in digest.as_chunks_mut::<4>().0.iter_mut().zip(states[0]) {
            *bytes = word.to_le_bytes();
        }
        digest
    }
}

/// Bytes of one body, and who waits for them.
#[derive(Debug)]
struct Job {
    state: Md5State,
    pieces: VecDeque<Bytes>,
    /// Given back with the job.
    _held: Option<Arc<MemoryPermit>>,
    answer: oneshot::Sender<Md5State>,
}

impl Job {
    /// Bytes of whole blocks that lie in one piece: a multiple of [`BLOCK`]; 0: the job is done. What is left of a piece is
    /// put together with the beginning of the next.
    fn at_hand(&mut self) -> usize {
        let Md5State { partial, filled, .. } = &mut self.state;
        while *filled < BLOCK {
            let Some(piece) = self.pieces.front_mut() else { return 0 };
            if *filled == 0 && piece.len() >= BLOCK {
                return piece.len() - piece.len() % BLOCK;
            }
            let length = piece.len().min(BLOCK - *filled);
            piece.copy_to_slice(&mut partial[*filled..*filled + length]);
            *filled += length;
            if piece.is_empty() {
                self.pieces.pop_front();
            }
        }
        BLOCK
    }

    fn view(&self, length: usize) -> &[u8] {
        if self.state.filled == BLOCK { &self.state.partial } else { &self.pieces[0][..length] }
    }

    fn took(&mut self, length: usize) {
        if self.state.filled == BLOCK {
            self.state.filled = 0;
        } else {
            self.pieces[0].advance(length);
        }
    }
}

/// The threads of this process are being ended.
#[derive(Clone, Copy, Debug, thiserror::Error)]
#[error("the process is coming to its end")]
pub(crate) struct PoolStopped;

/// The digest of one body in the making.
#[derive(Debug)]
pub(crate) struct BodyMd5 {
    engine: Md5Engine,
    progress: Md5Progress,
    /// How many of its next jobs do not wait for company.
    alone: u32,
}

impl Drop for BodyMd5 {
    fn drop(&mut self) {
        // A job of its own that waits holds memory, and nobody will ask for it.
        self.progress = Md5Progress::Here(Md5State::default());
        let mut queue = self.engine.lock();
        let waiting = queue.jobs.len();
        queue.jobs.retain(|job| !job.answer.is_closed());
        queue.open -= waiting - queue.jobs.len();
        queue.bodies -= 1;
    }
}

#[derive(Debug)]
enum Md5Progress {
    Here(Md5State),
    /// With the engine.
    Away(oneshot::Receiver<Md5State>),
}

impl BodyMd5 {
    /// Adds the next bytes of the body, and returns while they are being taken; waits for those before them. `held` is given back
    /// when they are taken.
    pub(crate) async fn add(&mut self, pieces: Vec<Bytes>, held: Option<Arc<MemoryPermit>>) -> Result<(), PoolStopped> {
        let mut state = self.state().await?;
        state.length = state.length.wrapping_add(pieces.iter().map(|piece| piece.len() as u64).sum());
        let (answer, answered) = oneshot::channel();
        let may_wait = self.alone == 0 && held.as_ref().is_none_or(|held| held.bytes() <= WAITING_MAX_BYTES);
        self.alone = self.alone.saturating_sub(1);
        self.engine.submit(Job { state, pieces: pieces.into(), _held: held, answer }, may_wait);
        self.progress = Md5Progress::Away(answered);
        Ok(())
    }

    /// The digest of everything that was added.
    pub(crate) async fn finish(mut self) -> Result<[u8; 16], PoolStopped> {
        Ok(self.state().await?.finish())
    }

    async fn state(&mut self) -> Result<Md5State, PoolStopped> {
        match &mut self.progress {
            Md5Progress::Here(state) => Ok(state.clone()),
            Md5Progress::Away(answered) => {
                if answered.is_empty() && self.engine.start(self.engine.lock()) == Some(1) {
                    self.alone = ALONE_JOBS;
                }
                answered.await.map_err(|_| PoolStopped)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ::md5::{Digest as _, Md5};
    use proptest::prelude::*;

    async fn digest(engine: &Md5Engine, added: &[Vec<Vec<u8>>]) -> [u8; 16] {
        let mut md5 = engine.begin();
        for pieces in added {
            md5.add(pieces.iter().cloned().map(Bytes::from).collect(), None).await.unwrap();
        }
        md5.finish().await.unwrap()
    }

    fn known(added: &[Vec<Vec<u8>>]) -> [u8; 16] {
        Md5::digest(added.iter().flatten().flatten().copied().collect::<Vec<u8>>()).into()
    }

    #[tokio::test]
    async fn the_digests_of_rfc_1321_come_out() {
        let engine = Md5Engine::new(Pool::new(1));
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
    async fn a_chunk_waits_for_company_until_it_is_needed_or_given_up() {
        let engine = Md5Engine::new(Pool::new(1));
        let [mut fast, mut dropped, _idle, _idle_too] = [(); 4].map(|()| engine.begin());
        let piece = || vec![Bytes::from_static(b"abc")];
        dropped.add(piece(), None).await.unwrap();
        fast.add(piece(), None).await.unwrap();
        drop(dropped);
        let waiting = |queue: MutexGuard<'_, Queue>| (queue.open, queue.workers);
        assert_eq!(waiting(engine.lock()), (1, 0));
        fast.add(piece(), None).await.unwrap();
        assert_eq!(fast.alone, ALONE_JOBS - 1, "nobody came");
        assert_eq!(fast.finish().await.unwrap(), known(&[vec![b"abcabc".to_vec()]]));
    }

    fn bodies() -> impl Strategy<Value = Vec<Vec<Vec<Vec<u8>>>>> {
        let piece = prop_oneof![
            prop::collection::vec(any::<u8>(), 0..200),
            (any::<u8>(), 0usize..100_000).prop_map(|(byte, length)| vec![byte; length]),
        ];
        let body = prop::collection::vec(prop::collection::vec(piece, 0..4), 0..4);
        prop::collection::vec(body, 1..10)
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(64))]

        #[test]
        fn bodies_side_by_side_have_the_digests_they_have_alone(bodies in bodies()) {
            let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
            let engine = Md5Engine::new(Pool::new(2));
            let found = runtime.block_on(futures::future::join_all(bodies.iter().map(|body| digest(&engine, body))));
            let wanted: Vec<_> = bodies.iter().map(|body| known(body)).collect();
            prop_assert_eq!(found, wanted);
        }

        #[test]
        fn lanes_of_any_number_step_alike(bodies in prop::collection::vec(prop::collection::vec(any::<u8>(), 320), 1..=LANES)) {
            let mut jobs: Vec<Job> = bodies
                .iter()
                .map(|body| Job {
                    state: Md5State { length: 320, ..Md5State::default() },
                    pieces: VecDeque::from([Bytes::from(body.clone())]),
                    _held: None,
                    answer: oneshot::channel().0,
                })
                .collect();
            advance(&mut jobs);
            for (job, body) in jobs.into_iter().zip(&bodies) {
                prop_assert_eq!(job.state.finish(), <[u8; 16]>::from(Md5::digest(body)));
            }
        }
    }
}
