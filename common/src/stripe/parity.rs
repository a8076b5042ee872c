//! The arithmetic of the code, which is a format: in GF(2⁸) with the polynomial 0x11d, parity fragment i (k ≤ i < k + m) is the sum over the
//! data fragments j of i ÷ (i xor j) times fragment j. That is a Cauchy matrix, with its rows scaled so that k = 1 gives copies.

use super::{Bodies, Code};
use bytes::Bytes;
use rusty_erasure::{Matrix, gf};

fn matrix(code: Code) -> Matrix {
    let factor = |i: u8, j: u8| if i < code.data() { u8::from(i == j) } else { gf::mul(i, gf::inv(i ^ j)) };
    let factors = code.numbers().flat_map(|i| (0..code.data()).map(move |j| factor(i, j))).collect();
    Matrix::from_bytes(usize::from(code.width()), usize::from(code.data()), factors).expect("it has these dimensions")
}

/// Adds the fragments `wanted` that `bodies` lacks. It works on any range of bytes, the same in each fragment. Returns whether there were
/// enough, all of one length.
pub(super) fn complete(code: Code, bodies: &mut Bodies, wanted: impl IntoIterator<Item = u8>) -> bool {
    let lacking: Vec<u8> = wanted.into_iter().filter(|number| !bodies.contains_key(number)).collect();
    let Some(first) = bodies.values().next().cloned() else { return lacking.is_empty() };
    if code.is_mirror() || lacking.is_empty() {
        bodies.extend(lacking.into_iter().map(|number| (number, first.clone())));
        return true;
    }
    let Ok(coder) = rusty_erasure::coder(matrix(code)) else { return false };
    let present: Vec<Option<&[u8]>> = code.numbers().map(|number| bodies.get(&number).map(|body| &body[..])).collect();
    let mut made: Vec<Vec<u8>> = lacking.iter().map(|_| vec![0; first.len()]).collect();
    let mut outputs: Vec<&mut [u8]> = made.iter_mut().map(Vec::as_mut_slice).collect();
    let numbers: Vec<usize> = lacking.iter().copied().map(usize::from).collect();
    if coder.recover(&present, &numbers, &mut outputs).is_err() {
        return false;
    }
    bodies.extend(lacking.into_iter().zip(made.into_iter().map(Bytes::from)));
    true
}

/// Whether this processor computes the parity that the format has. The library picks its instructions when it runs, and parity that is wrong
/// would show only when a disk is lost. Takes some microseconds.
pub fn is_parity_right() -> bool {
    // Longer than any vector, with a rest.
    const LENGTH: usize = 293;
    let code = Code::new(4, 2).expect("a code within the limits");
    let byte = |j: u8, at: usize| (at as u8).wrapping_mul(2 * j + 1) ^ j;
    let mut bodies: Bodies = (0..code.data()).map(|j| (j, (0..LENGTH).map(|at| byte(j, at)).collect())).collect();
    let sum =
        |i: u8, at: usize| (0..code.data()).fold(0, |sum, j| sum ^ gf::mul(gf::mul(i, gf::inv(i ^ j)), byte(j, at)));
    complete(code, &mut bodies, code.numbers())
        && (code.data()..code.width()).all(|i| bodies[&i].iter().copied().eq((0..LENGTH).map(|at| sum(i, at))))
}
