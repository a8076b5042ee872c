//! The compression of MD5 (RFC 1321) over several messages in parallel.
//!
//! Each step of MD5 needs the result of the one before, so one message leaves most of a core idle. The steps of others fill it: in more registers,
//! and in the lanes of vectors. Those are spelt out: of arrays the compiler makes scalar code, because not every x86-64 can rotate a vector.

use std::ops::{BitAnd, BitOr, BitXor, Not};
use wide::u32x4;

/// Bytes of a block.
pub(super) const BLOCK: usize = 64;

/// Words of a state, RFC 1321's A, B, C, D.
pub(super) type Words = [u32; 4];

/// The state before the first block.
pub(super) const START: Words = [0x6745_2301, 0xefcd_ab89, 0x98ba_dcfe, 0x1032_5476];

/// A word of each of [`Word::LANES`] messages, and what MD5 does with it.
pub(super) trait Word:
    Copy + BitAnd<Output = Self> + BitOr<Output = Self> + BitXor<Output = Self> + Not<Output = Self> + From<u32>
{
    const LANES: usize;

    /// Four words of each of the first lanes, gathered by their position.
    fn gathered(lanes: &[Words]) -> [Self; 4];
    fn lane(self, lane: usize) -> u32;
    fn plus(self, other: Self) -> Self;
    fn turned(self, bits: u32) -> Self;
}

impl Word for u32 {
    const LANES: usize = 1;

    fn gathered(lanes: &[Words]) -> [u32; 4] {
        lanes[0]
    }

    fn lane(self, _: usize) -> u32 {
        self
    }

    fn plus(self, other: u32) -> u32 {
        self.wrapping_add(other)
    }

    fn turned(self, bits: u32) -> u32 {
        self.rotate_left(bits)
    }
}

impl Word for u32x4 {
    const LANES: usize = 4;

    #[inline(always)]
    fn gathered(lanes: &[Words]) -> [u32x4; 4] {
        u32x4::transpose([lanes[0].into(), lanes[1].into(), lanes[2].into(), lanes[3].into()])
    }

    fn lane(self, lane: usize) -> u32 {
        self.to_array()[lane]
    }

    #[inline(always)]
    fn plus(self, other: u32x4) -> u32x4 {
        self + other
    }

    #[inline(always)]
    fn turned(self, bits: u32) -> u32x4 {
        self << bits | self >> (32 - bits)
    }
}

/// Takes the blocks of `data[lane]` into `states[lane]`, for the `L` lanes of `N` words.
///
/// # Panics
/// If lanes differ in length, or it is no multiple of [`BLOCK`].
pub(super) fn compress<W: Word, const N: usize, const L: usize>(states: &mut [Words; L], data: [&[u8]; L]) {
    const { assert!(L == N * W::LANES) };
    let length = data[0].len();
    assert!(length.is_multiple_of(BLOCK) && data.iter().all(|lane| lane.len() == length), "uneven lanes");
    let blocks = data.map(|lane| lane.as_chunks::<BLOCK>().0);
    let mut words: [[W; 4]; N] = std::array::from_fn(|word| W::gathered(&states[word * W::LANES..]));
    let constants = SINES.map(W::from);
    // The compiler adds constants that it knows last, when the next step already waits: that takes half as long again.
    let constants = std::hint::black_box(&constants);
    for at in 0..length / BLOCK {
        rounds(&mut words, &message(blocks.map(|lane| &lane[at])), constants);
    }
    *states = std::array::from_fn(|lane| words[lane / W::LANES].map(|word| word.lane(lane % W::LANES)));
}

/// The 16 words of one block of each lane.
#[inline(always)]
fn message<W: Word, const N: usize, const L: usize>(blocks: [&[u8; BLOCK]; L]) -> [[W; N]; 16] {
    let mut message = [[W::from(0); N]; 16];
    for (quarter, rows) in message.as_chunks_mut::<4>().0.iter_mut().enumerate() {
        let mut lanes = [[0; 4]; L];
        for (lane, block) in lanes.iter_mut().zip(blocks) {
            for (word, bytes) in lane.iter_mut().zip(&block.as_chunks::<4>().0[4 * quarter..]) {
                *word = u32::from_le_bytes(*bytes);
            }
        }
        for (at, lanes) in lanes.chunks_exact(W::LANES).enumerate() {
            for (row, word) in rows.iter_mut().zip(W::gathered(lanes)) {
                row[at] = word;
            }
        }
    }
    message
}

/// The functions F, G, H and I of the RFC, in forms that need `b` last: it comes out of the step before.
fn choose<W: Word>(b: W, c: W, d: W) -> W {
    d ^ (b & (c ^ d))
}

fn choose_other<W: Word>(b: W, c: W, d: W) -> W {
    (c & !d).plus(b & d)
}

fn parity<W: Word>(b: W, c: W, d: W) -> W {
    b ^ (c ^ d)
}

fn fold<W: Word>(b: W, c: W, d: W) -> W {
    c ^ (b | !d)
}

/// One step for all lanes: the new B; what was B, C and D are the new C, D and A.
#[inline(always)]
fn step<W: Word, const N: usize>(
    mut states: [[W; 4]; N],
    mix: impl Fn(W, W, W) -> W,
    message: &[W; N],
    (constant, turn): (W, u32),
) -> [[W; 4]; N] {
    for at in 0..N {
        let [a, b, c, d] = states[at];
        let known = a.plus(message[at]).plus(constant);
        states[at] = [d, b.plus(known.plus(mix(b, c, d)).turned(turn)), b, c];
    }
    states
}

/// The 64 steps over one block of each lane. Written out, because only constant distances of rotation become one instruction each.
#[rustfmt::skip]
#[inline(always)]
fn rounds<W: Word, const N: usize>(words: &mut [[W; 4]; N], m: &[[W; N]; 16], k: &[W; 64]) {
    let mut s = *words;
    s = step(s, choose, &m[0], (k[0], 7));
    s = step(s, choose, &m[1], (k[1], 12));
    s = step(s, choose, &m[2], (k[2], 17));
    s = step(s, choose, &m[3], (k[3], 22));
    s = step(s, choose, &m[4], (k[4], 7));
    s = step(s, choose, &m[5], (k[5], 12));
    s = step(s, choose, &m[6], (k[6], 17));
    s = step(s, choose, &m[7], (k[7], 22));
    s = step(s, choose, &m[8], (k[8], 7));
    s = step(s, choose, &m[9], (k[9], 12));
    s = step(s, choose, &m[10], (k[10], 17));
    s = step(s, choose, &m[11], (k[11], 22));
    s = step(s, choose, &m[12], (k[12], 7));
    s = step(s, choose, &m[13], (k[13], 12));
    s = step(s, choose, &m[14], (k[14], 17));
    s = step(s, choose, &m[15], (k[15], 22));
    s = step(s, choose_other, &m[1], (k[16], 5));
    s = step(s, choose_other, &m[6], (k[17], 9));
    s = step(s, choose_other, &m[11], (k[18], 14));
    s = step(s, choose_other, &m[0], (k[19], 20));
    s = step(s, choose_other, &m[5], (k[20], 5));
    s = step(s, choose_other, &m[10], (k[21], 9));
    s = step(s, choose_other, &m[15], (k[22], 14));
    s = step(s, choose_other, &m[4], (k[23], 20));
    s = step(s, choose_other, &m[9], (k[24], 5));
    s = step(s, choose_other, &m[14], (k[25], 9));
    s = step(s, choose_other, &m[3], (k[26], 14));
    s = step(s, choose_other, &m[8], (k[27], 20));
    s = step(s, choose_other, &m[13], (k[28], 5));
    s = step(s, choose_other, &m[2], (k[29], 9));
    s = step(s, choose_other, &m[7], (k[30], 14));
    s = step(s, choose_other, &m[12], (k[31], 20));
    s = step(s, parity, &m[5], (k[32], 4));
    s = step(s, parity, &m[8], (k[33], 11));
    s = step(s, parity, &m[11], (k[34], 16));
    s = step(s, parity, &m[14], (k[35], 23));
    s = step(s, parity, &m[1], (k[36], 4));
    s = step(s, parity, &m[4], (k[37], 11));
    s = step(s, parity, &m[7], (k[38], 16));
    s = step(s, parity, &m[10], (k[39], 23));
    s = step(s, parity, &m[13], (k[40], 4));
    s = step(s, parity, &m[0], (k[41], 11));
    s = step(s, parity, &m[3], (k[42], 16));
    s = step(s, parity, &m[6], (k[43], 23));
    s = step(s, parity, &m[9], (k[44], 4));
    s = step(s, parity, &m[12], (k[45], 11));
    s = step(s, parity, &m[15], (k[46], 16));
    s = step(s, parity, &m[2], (k[47], 23));
    s = step(s, fold, &m[0], (k[48], 6));
    s = step(s, fold, &m[7], (k[49], 10));
    s = step(s, fold, &m[14], (k[50], 15));
    s = step(s, fold, &m[5], (k[51], 21));
    s = step(s, fold, &m[12], (k[52], 6));
    s = step(s, fold, &m[3], (k[53], 10));
    s = step(s, fold, &m[10], (k[54], 15));
    s = step(s, fold, &m[1], (k[55], 21));
    s = step(s, fold, &m[8], (k[56], 6));
    s = step(s, fold, &m[15], (k[57], 10));
    s = step(s, fold, &m[6], (k[58], 15));
    s = step(s, fold, &m[13], (k[59], 21));
    s = step(s, fold, &m[4], (k[60], 6));
    s = step(s, fold, &m[11], (k[61], 10));
    s = step(s, fold, &m[2], (k[62], 15));
    s = step(s, fold, &m[9], (k[63], 21));
    for (word, new) in words.as_flattened_mut().iter_mut().zip(s.as_flattened()) {
        *word = word.plus(*new);
    }
}

/// The table T of the RFC.
#[rustfmt::skip]
const SINES: [u32; 64] = [
    0xd76a_a478, 0xe8c7_b756, 0x2420_70db, 0xc1bd_ceee, 0xf57c_0faf, 0x4787_c62a, 0xa830_4613, 0xfd46_9501,
    0x6980_98d8, 0x8b44_f7af, 0xffff_5bb1, 0x895c_d7be, 0x6b90_1122, 0xfd98_7193, 0xa679_438e, 0x49b4_0821,
    0xf61e_2562, 0xc040_b340, 0x265e_5a51, 0xe9b6_c7aa, 0xd62f_105d, 0x0244_1453, 0xd8a1_e681, 0xe7d3_fbc8,
    0x21e1_cde6, 0xc337_07d6, 0xf4d5_0d87, 0x455a_14ed, 0xa9e3_e905, 0xfcef_a3f8, 0x676f_02d9, 0x8d2a_4c8a,
    0xfffa_3942, 0x8771_f681, 0x6d9d_6122, 0xfde5_380c, 0xa4be_ea44, 0x4bde_cfa9, 0xf6bb_4b60, 0xbebf_bc70,
    0x289b_7ec6, 0xeaa1_27fa, 0xd4ef_3085, 0x0488_1d05, 0xd9d4_d039, 0xe6db_99e5, 0x1fa2_7cf8, 0xc4ac_5665,
    0xf429_2244, 0x432a_ff97, 0xab94_23a7, 0xfc93_a039, 0x655b_59c3, 0x8f0c_cc92, 0xffef_f47d, 0x8584_5dd1,
    0x6fa8_7e4f, 0xfe2c_e6e0, 0xa301_4314, 0x4e08_11a1, 0xf753_7e82, 0xbd3a_f235, 0x2ad7_d2bb, 0xeb86_d391,
];
