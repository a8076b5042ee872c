//! The compression of MD5 (RFC 1321) over several messages side by side.
//!
//! Each step of MD5 needs the result of the one before, so one message leaves most of a core idle. Vectors take a word of each of four or eight messages in
//! nearly the same time. They are spelt out: of arrays the compiler makes scalar code, because x86-64 has no instruction that rotates a vector.

use std::ops::{BitAnd, BitOr, BitXor, Not};
use wide::{u32x4, u32x8};

/// Bytes of a block.
pub(super) const BLOCK: usize = 64;

/// Words of a state, RFC 1321's A, B, C, D.
pub(super) type Words = [u32; 4];

/// The state before the first block.
pub(super) const START: Words = [0x6745_2301, 0xefcd_ab89, 0x98ba_dcfe, 0x1032_5476];

/// A word of each of `L` messages.
pub(super) trait Lanes<const L: usize>: Word {
    fn of(words: [u32; L]) -> Self;
    fn words(self) -> [u32; L];
}

/// What MD5 does with words.
pub(super) trait Word:
    Copy + BitAnd<Output = Self> + BitOr<Output = Self> + BitXor<Output = Self> + Not<Output = Self> + From<u32>
{
    fn plus(self, other: Self) -> Self;
    fn turned(self, bits: u32) -> Self;
}

impl Lanes<1> for u32 {
    fn of([word]: [u32; 1]) -> u32 {
        word
    }

    fn words(self) -> [u32; 1] {
        [self]
    }
}

impl Word for u32 {
    fn plus(self, other: u32) -> u32 {
        self.wrapping_add(other)
    }

    fn turned(self, bits: u32) -> u32 {
        self.rotate_left(bits)
    }
}

macro_rules! vectors {
    ($($vector:ty: $lanes:literal),*) => {$(
        impl Lanes<$lanes> for $vector {
            #[inline(always)]
            fn of(words: [u32; $lanes]) -> Self {
                Self::from_array(words)
            }

            fn words(self) -> [u32; $lanes] {
                self.to_array()
            }
        }

        impl Word for $vector {
            #[inline(always)]
            fn plus(self, other: Self) -> Self {
                self + other
            }

            #[inline(always)]
            fn turned(self, bits: u32) -> Self {
                self << bits | self >> (32 - bits)
            }
        }
    )*};
}

vectors!(u32x4: 4, u32x8: 8);

/// Takes the blocks of `data[lane]` into `states[lane]`, for every lane.
///
/// # Panics
/// If lanes differ in length, or it is no multiple of [`BLOCK`].
pub(super) fn compress<W: Lanes<L>, const L: usize>(states: &mut [Words; L], data: [&[u8]; L]) {
    let length = data.first().map_or(0, |lane| lane.len());
    assert!(length.is_multiple_of(BLOCK) && data.iter().all(|lane| lane.len() == length), "uneven lanes");
    let mut words: [W; 4] = std::array::from_fn(|row| W::of(states.map(|state| state[row])));
    for at in (0..length).step_by(BLOCK) {
        let mut message = [[0; L]; 16];
        for (lane, data) in data.iter().enumerate() {
            let (block, _) = data[at..at + BLOCK].as_chunks::<4>();
            for (row, word) in message.iter_mut().zip(block) {
                row[lane] = u32::from_le_bytes(*word);
            }
        }
        rounds(&mut words, &message);
    }
    *states = std::array::from_fn(|lane| words.map(|row| row.words()[lane]));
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
fn step<W: Lanes<L>, const L: usize>(
    [a, b, c, d]: [W; 4],
    mix: impl Fn(W, W, W) -> W,
    message: &[u32; L],
    (constant, turn): (u32, u32),
) -> [W; 4] {
    let known = a.plus(W::of(*message)).plus(W::from(constant));
    [d, b.plus(known.plus(mix(b, c, d)).turned(turn)), b, c]
}

/// The 64 steps over one block of each lane. Written out, because only constant distances of rotation become one instruction each.
#[rustfmt::skip]
#[inline(always)]
fn rounds<W: Lanes<L>, const L: usize>(words: &mut [W; 4], m: &[[u32; L]; 16]) {
    let mut s = *words;
    s = step(s, choose, &m[0], (0xd76a_a478, 7));
    s = step(s, choose, &m[1], (0xe8c7_b756, 12));
    s = step(s, choose, &m[2], (0x2420_70db, 17));
    s = step(s, choose, &m[3], (0xc1bd_ceee, 22));
    s = step(s, choose, &m[4], (0xf57c_0faf, 7));
    s = step(s, choose, &m[5], (0x4787_c62a, 12));
    s = step(s, choose, &m[6], (0xa830_4613, 17));
    s = step(s, choose, &m[7], (0xfd46_9501, 22));
    s = step(s, choose, &m[8], (0x6980_98d8, 7));
    s = step(s, choose, &m[9], (0x8b44_f7af, 12));
    s = step(s, choose, &m[10], (0xffff_5bb1, 17));
    s = step(s, choose, &m[11], (0x895c_d7be, 22));
    s = step(s, choose, &m[12], (0x6b90_1122, 7));
    s = step(s, choose, &m[13], (0xfd98_7193, 12));
    s = step(s, choose, &m[14], (0xa679_438e, 17));
    s = step(s, choose, &m[15], (0x49b4_0821, 22));
    s = step(s, choose_other, &m[1], (0xf61e_2562, 5));
    s = step(s, choose_other, &m[6], (0xc040_b340, 9));
    s = step(s, choose_other, &m[11], (0x265e_5a51, 14));
    s = step(s, choose_other, &m[0], (0xe9b6_c7aa, 20));
    s = step(s, choose_other, &m[5], (0xd62f_105d, 5));
    s = step(s, choose_other, &m[10], (0x0244_1453, 9));
    s = step(s, choose_other, &m[15], (0xd8a1_e681, 14));
    s = step(s, choose_other, &m[4], (0xe7d3_fbc8, 20));
    s = step(s, choose_other, &m[9], (0x21e1_cde6, 5));
    s = step(s, choose_other, &m[14], (0xc337_07d6, 9));
    s = step(s, choose_other, &m[3], (0xf4d5_0d87, 14));
    s = step(s, choose_other, &m[8], (0x455a_14ed, 20));
    s = step(s, choose_other, &m[13], (0xa9e3_e905, 5));
    s = step(s, choose_other, &m[2], (0xfcef_a3f8, 9));
    s = step(s, choose_other, &m[7], (0x676f_02d9, 14));
    s = step(s, choose_other, &m[12], (0x8d2a_4c8a, 20));
    s = step(s, parity, &m[5], (0xfffa_3942, 4));
    s = step(s, parity, &m[8], (0x8771_f681, 11));
    s = step(s, parity, &m[11], (0x6d9d_6122, 16));
    s = step(s, parity, &m[14], (0xfde5_380c, 23));
    s = step(s, parity, &m[1], (0xa4be_ea44, 4));
    s = step(s, parity, &m[4], (0x4bde_cfa9, 11));
    s = step(s, parity, &m[7], (0xf6bb_4b60, 16));
    s = step(s, parity, &m[10], (0xbebf_bc70, 23));
    s = step(s, parity, &m[13], (0x289b_7ec6, 4));
    s = step(s, parity, &m[0], (0xeaa1_27fa, 11));
    s = step(s, parity, &m[3], (0xd4ef_3085, 16));
    s = step(s, parity, &m[6], (0x0488_1d05, 23));
    s = step(s, parity, &m[9], (0xd9d4_d039, 4));
    s = step(s, parity, &m[12], (0xe6db_99e5, 11));
    s = step(s, parity, &m[15], (0x1fa2_7cf8, 16));
    s = step(s, parity, &m[2], (0xc4ac_5665, 23));
    s = step(s, fold, &m[0], (0xf429_2244, 6));
    s = step(s, fold, &m[7], (0x432a_ff97, 10));
    s = step(s, fold, &m[14], (0xab94_23a7, 15));
    s = step(s, fold, &m[5], (0xfc93_a039, 21));
    s = step(s, fold, &m[12], (0x655b_59c3, 6));
    s = step(s, fold, &m[3], (0x8f0c_cc92, 10));
    s = step(s, fold, &m[10], (0xffef_f47d, 15));
    s = step(s, fold, &m[1], (0x8584_5dd1, 21));
    s = step(s, fold, &m[8], (0x6fa8_7e4f, 6));
    s = step(s, fold, &m[15], (0xfe2c_e6e0, 10));
    s = step(s, fold, &m[6], (0xa301_4314, 15));
    s = step(s, fold, &m[13], (0x4e08_11a1, 21));
    s = step(s, fold, &m[4], (0xf753_7e82, 6));
    s = step(s, fold, &m[11], (0xbd3a_f235, 10));
    s = step(s, fold, &m[2], (0x2ad7_d2bb, 15));
    s = step(s, fold, &m[9], (0xeb86_d391, 21));
    for (word, new) in words.iter_mut().zip(s) {
        *word = word.plus(new);
    }
}
