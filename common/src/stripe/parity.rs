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
