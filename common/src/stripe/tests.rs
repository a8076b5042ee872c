//! The format, and that any k fragments are the chunk.

use super::*;
use crate::chunk::VerifiedChunk;
use crate::ids::{Domain, NodeId};
use crate::limits::{CHUNK_MAX_BYTES, DATA_FRAGMENTS_MAX, PARITY_FRAGMENTS_MAX};
use crate::wire::chunk::ChunkError;
use bytes::Bytes;
use proptest::prelude::*;
use std::ops::Range;
use std::sync::Mutex;

fn code(data: u8, parity: u8) -> Code {
    Code::new(data, parity).unwrap()
}

fn all_codes() -> impl Iterator<Item = Code> {
    (1..=DATA_FRAGMENTS_MAX)
        .flat_map(|data| (0..=PARITY_FRAGMENTS_MAX).filter_map(move |parity| Code::new(data, parity).ok()))
}

fn noise(length: usize) -> Vec<u8> {
    let mut bytes = vec![0; length];
    blake3::Hasher::new().finalize_xof().fill(&mut bytes);
    bytes
}

/// Runs of 150,000 bytes that compress, and of 100,000 that do not.
fn mixed(length: usize) -> Vec<u8> {
    let text = |at: usize| b"a line of a log\n"[at % 16];
    noise(length)
        .into_iter()
        .enumerate()
        .map(|(at, byte)| if at % 250_000 < 150_000 && at % 97 > 0 { text(at) } else { byte })
        .collect()
}

fn chunk(bytes: Vec<u8>) -> VerifiedChunk {
    VerifiedChunk::hash(Domain(7), bytes.into(), |_| ())
}

fn bodies(stripe: &Stripe, lost: u32) -> Bodies {
    let left = stripe.head().id().code().numbers().filter(|number| lost & 1 << number == 0);
    left.map(|number| (number, stripe.fragment(number).data().clone())).collect()
}

/// As a reader does it, with only the columns that it asks for.
fn read(head: &StripeHead, bodies: &Bodies, range: Range<u32>) -> Result<Vec<u8>, StripeMismatch> {
    let code = head.id().code();
    let (start, columns) = Columns::covering(code, head.body_length(), head.stored(range.clone()));
    let mut data = Vec::new();
    for columns in columns {
        let part = |body: &Bytes| body.slice(columns.range.start as usize..columns.range.end as usize);
        data.extend(columns.data(code, bodies.iter().map(|(number, body)| (*number, part(body))).collect())?);
    }
    Ok(head.plain(range, start, &data)?.concat())
}

#[test]
fn every_loss_of_up_to_m_fragments_decodes_and_is_rebuilt() {
    for (code, length) in all_codes().flat_map(|code| [1, 65, 1001].map(|length| (code, length))) {
        let stripe = PackedChunk::new(chunk(noise(length)), true).stripe(code);
        for lost in (0..1u32 << code.width()).filter(|lost| lost.count_ones() <= u32::from(code.parity())) {
            let left = bodies(&stripe, lost);
            assert_eq!(read(stripe.head(), &left, 0..length as u32).unwrap(), noise(length), "{code} without {lost:b}");
            let number = lost.trailing_zeros().min(u32::from(code.width()) - 1) as u8;
            assert_eq!(stripe.head().rebuild(number, left).unwrap().data(), stripe.fragment(number).data());
        }
        assert!(read(stripe.head(), &bodies(&stripe, (2 << code.parity()) - 1), 0..length as u32).is_err());
    }
}

#[test]
fn parity_is_what_the_format_says() {
    let times = |mut a: u8, b: u8| {
        (0..8).fold(0, |product, bit| {
            let term = if b >> bit & 1 == 1 { a } else { 0 };
            a = a << 1 ^ if a >= 0x80 { 0x1d } else { 0 };
            product ^ term
        })
    };
    for code in all_codes() {
        let all = bodies(&PackedChunk::new(chunk(noise(3001)), false).stripe(code), 0);
        for i in code.data()..code.width() {
            let factors: Vec<u8> =
                (0..code.data()).map(|j| (0..=255).find(|q| times(*q, i ^ j) == i).unwrap()).collect();
            let byte = |at: usize| (0..code.data()).fold(0, |sum, j| sum ^ times(factors[usize::from(j)], all[&j][at]));
            assert_eq!(all[&i], Vec::from_iter((0..all[&0].len()).map(byte)), "fragment {i} of {code}");
        }
    }
}

#[test]
fn the_bytes_of_a_stripe_are_pinned() {
    let stripe = PackedChunk::new(chunk(b"0123456789".to_vec()), false).stripe(code(4, 2));
    let all = bodies(&stripe, 0).into_values().map(hex::encode).collect::<Vec<_>>().join(" ");
    assert_eq!(all, "303132 333435 363738 390000 da8926 4f4265");
    let large = PackedChunk::new(chunk(noise(200_001)), true).stripe(code(6, 3));
    let head = "0132000000070053b63a6fc8605d0c0ce559317a00177d72adb24d669235e4c914f443a8831ca10000000a0000";
    assert_eq!(hex::encode(&stripe.head().bytes()[..45]), head);
    assert_eq!(
        stripe.fragment(5).address().to_string(),
        "7-3-3108328b40a67ff8de541ab0be35f4e641f9d80658486e0405b135b2d6150705"
    );
    assert_eq!(
        large.head().id().address().to_string(),
        "7-3-12ce5325f4e26665cba49ad964a35724f6b15c3460c03e56c8e685ae680cdaff"
    );
    assert_eq!(large.head().id().address().slot(), chunk(noise(200_001)).address().slot());
}

#[test]
#[cfg(any(target_arch = "x86_64", target_arch = "aarch64"))]
fn the_arithmetic_uses_vector_instructions() {
    assert_ne!(rusty_erasure::best_kernels().name, rusty_erasure::kernel::Kernels::scalar().name);
}

#[test]
fn a_fragment_with_any_other_bit_or_number_is_refused() {
    let stripe = PackedChunk::new(chunk(mixed(70_000)), true).stripe(code(2, 2));
    let fragment = stripe.fragment(3);
    let (address, head, body) = (fragment.address(), fragment.proof().clone(), fragment.data().clone());
    assert_eq!(VerifiedChunk::check_with(address, head.clone(), body.clone()).unwrap().length(), fragment.length());
    let flipped = |bytes: &Bytes, at: usize| {
        Bytes::from_iter(bytes.iter().enumerate().map(|(here, byte)| byte ^ u8::from(here == at)))
    };
    assert!((0..head.len()).all(|at| VerifiedChunk::check_with(address, flipped(&head, at), body.clone()).is_err()));
    assert!(VerifiedChunk::check_with(address, head.clone(), flipped(&body, body.len() - 1)).is_err());
    for other in [2, 4, 255].map(|number| stripe.head().id().fragment(number)) {
        assert!(VerifiedChunk::check_with(other, head.clone(), body.clone()).is_err());
    }
    assert!(VerifiedChunk::check(address, body).is_err());
}

#[test]
fn data_fragments_of_whole_groups_are_verified_by_the_outboard() {
    let plain = chunk(noise(512 << 10));
    let stripe = PackedChunk::new(plain.clone(), true).stripe(code(4, 2));
    let (head, all) = (stripe.head(), bodies(&stripe, 0));
    let hashes = [[plain.address().id.0; 4].concat(), [4, 5].map(|it| *blake3::hash(&all[&it]).as_bytes()).concat()];
    assert!(head.bytes().ends_with(&hashes.concat()) && stripe.is_its_chunk());
    for (number, body) in &all {
        assert!((0..6).all(|other| head.matches(other, body) == (other == *number)));
        assert!(!head.matches(*number, &body[..64 << 10]));
        for at in [0, 64 << 10, body.len() - 1] {
            let mut damaged = body.to_vec();
            damaged[at] ^= 1;
            assert!(!head.matches(*number, &damaged), "byte {at} of fragment {number}");
        }
        assert_eq!(head.rebuild(*number, bodies(&stripe, 1 << number)).unwrap().data(), body);
    }
}

#[test]
fn a_rebuild_from_damaged_or_misnumbered_fragments_gives_nothing() {
    let stripe = PackedChunk::new(chunk(noise(9_000)), false).stripe(code(4, 2));
    let (mut zeros, mut swapped) = (bodies(&stripe, 0b11), bodies(&stripe, 0b11));
    zeros.insert(4, vec![0; 2_250].into());
    swapped.extend([(4, stripe.fragment(5).data().clone()), (5, stripe.fragment(4).data().clone())]);
    for left in [zeros, swapped] {
        assert!(read(stripe.head(), &left, 0..9_000).is_err());
        assert!(stripe.head().rebuild(0, left).is_err());
    }
}

#[test]
fn only_what_gains_is_compressed_and_only_plain_copies_prove_their_chunk() {
    let packed = |bytes, compresses| PackedChunk::new(chunk(bytes), compresses);
    assert_eq!(packed(noise(1 << 20), true).stored_length(), 1 << 20);
    assert!(packed(mixed(1 << 20), true).stored_length() < 600_000);
    assert!(packed(mixed(CHUNK_MAX_BYTES as usize), true).stripe(code(12, 4)).is_its_chunk());
    let is_proof = |compresses, code| packed(mixed(100_000), compresses).stripe(code).head().name().is_plain_mirror();
    assert_eq!(
        [is_proof(false, code(1, 2)), is_proof(true, code(1, 2)), is_proof(false, code(2, 2))],
        [true, false, false]
    );
}

#[test]
fn a_frame_that_is_longer_or_shorter_than_its_group_is_an_error() {
    let plain = chunk(vec![0; 1000]);
    let frame = |length| zstd::bulk::compress(&vec![0; length], 1).unwrap();
    let cut = frame(1000)[..10].to_vec();
    for (frame, is_right) in [(frame(1000), true), (frame(16 << 20), false), (frame(999), false), (cut, false)] {
        let hash = *blake3::hash(&frame).as_bytes();
        let head = StripeHead::new(plain.address(), plain.outboard(), code(1, 0), &[frame.len() as u16], &[hash]);
        assert_eq!(head.plain(0..1000, 0, &[frame.into()]).is_ok(), is_right);
    }
}

#[test]
fn codes_are_read_as_people_write_them() {
    assert_eq!(["4+2", " 8 + 3 ", "1+0"].map(|text| text.parse::<Code>().unwrap().to_string()), ["4+2", "8+3", "1+0"]);
    assert!(
        ["", "4", "0+2", "4+0", "13+1", "4+5", "4+2+1", "-4+2", "4:2"].iter().all(|text| text.parse::<Code>().is_err())
    );
}

/// Node n has fragment n. Returns which were found and which were asked for.
async fn gathered(wanted: Option<u8>, absent: &[u8], slow: &[u8]) -> (Option<Vec<u8>>, Vec<u8>) {
    let asked = Mutex::new(Vec::new());
    let ask = |number: u8, _| {
        asked.lock().unwrap().push(number);
        async move {
            if slow.contains(&number) {
                std::future::pending::<()>().await;
            }
            if absent.contains(&number) { Err(ChunkError::Absent) } else { Ok(()) }
        }
    };
    let candidates = (0..6).map(|number| (number, NodeId(number.into()))).collect();
    let found = gather(code(4, 2), wanted, candidates, ask, |_| tokio::task::yield_now()).await;
    (found.ok().map(|found| found.into_keys().collect()), asked.into_inner().unwrap())
}

#[tokio::test]
async fn no_more_fragments_are_asked_for_than_are_needed() {
    assert_eq!(gathered(Some(0), &[], &[]).await, (Some(vec![0]), vec![0]));
    assert_eq!(gathered(Some(0), &[0], &[]).await, (Some(vec![1, 2, 3, 4]), vec![0, 1, 2, 3, 4]));
    assert_eq!(gathered(None, &[], &[]).await, (Some(vec![0, 1, 2, 3]), vec![0, 1, 2, 3]));
    assert_eq!(gathered(None, &[1], &[2]).await.0, Some(vec![0, 3, 4, 5]));
    assert_eq!(gathered(None, &[0, 1, 5], &[]).await.0, None);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn any_range_of_any_stripe_is_that_of_the_chunk(
        data in 1..=12u8, length in 1..700_000u32, compresses: bool, from: u32, count: u32, lost in (0..14u32, 0..14u32),
    ) {
        let (plain, from) = (mixed(length as usize), from % length);
        let range = from..from + 1 + count % (length - from);
        let stripe = PackedChunk::new(chunk(plain.clone()), compresses).stripe(code(data, 2));
        let left = bodies(&stripe, 1 << lost.0 | 1 << lost.1);
        prop_assert!(read(stripe.head(), &left, range.clone()).unwrap() == plain[range.start as usize..range.end as usize]);
        prop_assert!(read(stripe.head(), &left, 0..length).unwrap() == plain);
    }

    #[test]
    fn no_bytes_make_a_head_panic(at in 0..300usize, byte: u8, length in 0..300usize) {
        let mut bytes = PackedChunk::new(chunk(mixed(70_000)), true).stripe(code(3, 2)).head().bytes().to_vec();
        let at = at % bytes.len();
        bytes[at] = byte;
        for bytes in [&bytes[..], &bytes[..length.min(bytes.len())]] {
            if let Some(head) = StripeHead::parse(Bytes::copy_from_slice(bytes)) {
                prop_assert!(head.plain(0..1, 0, &[]).is_err());
            }
        }
    }
}
