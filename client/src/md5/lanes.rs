//! Bytes of several bodies, in pieces of any length, on their way through the lanes of the kernel. No threads.

use super::kernel::{BLOCK, START, Word, Words, compress};
use bytes::{Buf as _, Bytes};
use std::collections::VecDeque;
use wide::u32x4;

/// Bodies that one thread hashes in parallel.
pub(super) const LANES: usize = 8;

/// Takes bytes of all jobs, at most [`LANES`], until the first is done.
pub(super) fn advance(jobs: &mut [Job]) {
    while let length @ 1.. = jobs.iter_mut().map(Job::at_hand).min().unwrap_or(0) {
        match jobs.len() {
            1 => side_by_side::<u32, 1, 1>(jobs, length),
            2 => side_by_side::<u32, 2, 2>(jobs, length),
            3 => side_by_side::<u32, 3, 3>(jobs, length),
            4 => side_by_side::<u32x4, 1, 4>(jobs, length),
            _ => side_by_side::<u32x4, 2, LANES>(jobs, length),
        }
    }
}

/// Takes `length` bytes of each job. Lanes without one repeat the first, for nothing.
fn side_by_side<W: Word, const N: usize, const L: usize>(jobs: &mut [Job], length: usize) {
    let of = |lane: usize| jobs.get(lane).unwrap_or(&jobs[0]);
    let mut states: [Words; L] = std::array::from_fn(|lane| of(lane).state.words);
    compress::<W, N, L>(&mut states, std::array::from_fn(|lane| of(lane).view(length)));
    for (job, words) in jobs.iter_mut().zip(states) {
        job.state.words = words;
        job.took(length);
    }
}

/// The running digest of a body.
#[derive(Clone, Debug)]
pub(super) struct Md5State {
    words: Words,
    /// Bytes after the last whole block; meaningful up to `filled`.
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
    pub(super) fn finish(self) -> [u8; 16] {
        let mut rest = self.partial[..self.filled].to_vec();
        rest.push(0x80);
        while rest.len() % BLOCK != BLOCK - 8 {
            rest.push(0);
        }
        // Modulo 2^64, as the RFC has it.
        rest.extend(self.length.wrapping_mul(8).to_le_bytes());
        let mut states = [self.words];
        compress::<u32, 1, 1>(&mut states, [&rest]);
        let mut digest = [0; 16];
        for (bytes, word) in digest.as_chunks_mut::<4>().0.iter_mut().zip(states[0]) {
            *bytes = word.to_le_bytes();
        }
        digest
    }
}

/// Bytes of one body that are to be taken into its digest.
#[derive(Debug)]
pub(super) struct Job {
    pub(super) state: Md5State,
    pieces: VecDeque<Bytes>,
}

impl Job {
    pub(super) fn new(mut state: Md5State, pieces: Vec<Bytes>) -> Job {
        state.length = state.length.wrapping_add(pieces.iter().map(|piece| piece.len() as u64).sum());
        Job { state, pieces: pieces.into() }
    }

    pub(super) fn is_done(&mut self) -> bool {
        self.at_hand() == 0
    }

    /// Bytes of whole blocks that are contiguous: a multiple of [`BLOCK`]; 0: the job is done. What is left of a piece is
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

#[cfg(test)]
mod tests {
    use super::*;
    use ::md5::{Digest as _, Md5};
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn lanes_of_any_number_step_alike(bodies in prop::collection::vec(prop::collection::vec(any::<u8>(), 320), 1..=LANES)) {
            let job = |body: &Vec<u8>| Job::new(Md5State::default(), vec![body.clone().into()]);
            let mut jobs: Vec<Job> = bodies.iter().map(job).collect();
            advance(&mut jobs);
            for (job, body) in jobs.into_iter().zip(&bodies) {
                prop_assert_eq!(job.state.finish(), <[u8; 16]>::from(Md5::digest(body)));
            }
        }
    }
}
