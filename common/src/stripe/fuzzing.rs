//! Stripes as a damaged disk or a false writer gives them, open to the fuzzers in `tests/fuzz/`. Not part of the program (feature `fuzzing`).
//!
//! Whatever the bytes are, nothing panics, and a reader gets those of the chunk or an error (C1). Heads are put together as docs/formats.md says,
//! since no fuzzer finds their hashes unaided.

use super::{Bodies, Code, Columns, HEAD_MAX_BYTES, PackedChunk, StripeHead, StripeMismatch};
use crate::chunk::VerifiedChunk;
use crate::ids::Domain;
use crate::limits::{DATA_FRAGMENTS_MAX, GROUP_BYTES, PARITY_FRAGMENTS_MAX};
use bytes::Bytes;
use std::ops::Range;

/// Enough for a first, an inner and a last group. Longer chunks only slow the fuzzer down.
const LENGTH_MAX: u32 = 3 * GROUP_BYTES;

/// An input that is taken from its beginning, and goes on with zeros.
struct Input<'a>(&'a [u8]);

impl Input<'_> {
    /// The next four bytes, as a number below `bound`.
    fn below(&mut self, bound: u32) -> u32 {
        let bytes = std::array::from_fn(|_| self.0.split_off_first().copied().unwrap_or(0));
        u32::from_be_bytes(bytes) % bound
    }

    fn code(&mut self) -> Code {
        let data = 1 + self.below(DATA_FRAGMENTS_MAX.into()) as u8;
        let parity = self.below(u32::from(PARITY_FRAGMENTS_MAX) + 1) as u8;
        Code::new(data, parity.max(u8::from(data > 1))).expect("it is within the limits")
    }

    /// Some bytes of a chunk of `length`.
    fn range(&mut self, length: u32) -> Range<u32> {
        let start = self.below(length);
        start..length - self.below(length - start)
    }
}

/// A fragment as it comes off a disk or a connection. Twice: as it is, and as the lengths of frames and the body of a well-formed head.
pub fn stripe_heads(data: &[u8]) {
    let (head, body) = data.split_at(StripeHead::length_in(data).unwrap_or(data.len()));
    if let Some(head) = StripeHead::parse(Bytes::copy_from_slice(head)) {
        check_head(&head, body);
    }
    let mut input = Input(data);
    let (code, chunk) = (input.code(), repeated(b"\0", 1 + input.below(LENGTH_MAX)));
    let frames: Vec<u16> = chunk.data().chunks(GROUP_BYTES as usize).map(|_| input.below(1 << 16) as u16).collect();
    if let Some(head) = forged_head(&chunk, code, &frames, input.0) {
        check_head(&head, input.0);
        let bodies = code.numbers().map(|number| (number, vec![0; head.body_length() as usize].into())).collect();
        let range = input.range(chunk.length());
        assert!(read(&head, &bodies, &range).ok().is_none_or(|plain| plain == part(chunk.data(), &range)));
    }
}

/// What holds of every head that is accepted, with any bytes as the body of its fragments.
fn check_head(head: &StripeHead, body: &[u8]) {
    let (name, body) = (head.name(), Bytes::copy_from_slice(body));
    assert!(head.bytes().len() <= HEAD_MAX_BYTES as usize && name.code.is_supported(), "{name:?}");
    assert_eq!((head.id().code(), head.id().slot()), (name.code, name.chunk.slot()));
    assert_eq!(name.code.body_length(name.chunk_length, name.fragment_length), head.body_length());
    let stored = head.stored(0..name.chunk_length);
    assert!(stored.end <= name.chunk_length.min(head.body_length() * u32::from(name.code.data())), "{name:?}");
    for number in [0, name.code.width() - 1, name.code.width(), u8::MAX] {
        let checked = VerifiedChunk::check_with(head.id().fragment(number), head.bytes().clone(), body.clone());
        assert_eq!(checked.is_ok(), head.matches(number, &body));
        assert!(checked.ok().is_none_or(|it| number < name.code.width() && it.length() == name.fragment_length));
    }
    if let Ok(plain) = head.plain(0..name.chunk_length, 0, &[body]) {
        assert!(VerifiedChunk::check(name.chunk, plain.concat().into()).is_ok(), "{name:?}");
    }
}

/// Compressed groups whose fragments have the right hashes: any bytes as a frame, and true frames that are cut, or of too much or too little.
pub fn stripe_frames(data: &[u8]) {
    let mut input = Input(data);
    let (length, off) = (1 + input.below(GROUP_BYTES) as usize, 1 + input.below(4 * GROUP_BYTES) as usize);
    let zeros = repeated(b"\0", length as u32);
    if let Some(is_read) = is_read_from(&zeros, input.0) {
        assert_eq!(is_read, zstd::bulk::decompress(input.0, length).is_ok_and(|plain| plain == *zeros.data()));
    }
    let chunk = repeated(input.0, length as u32);
    let frame =
        |length: usize| zstd::bulk::compress(repeated(input.0, length as u32).data(), 1).expect("any bytes compress");
    let (right, short) = (frame(length), frame(length.saturating_sub(off)));
    assert_ne!(is_read_from(&chunk, &right), Some(false));
    let (cut, twice) = (right[..off % right.len()].to_vec(), right.repeat(2));
    for wrong in [frame(length + off), short, cut, twice] {
        assert_ne!(is_read_from(&chunk, &wrong), Some(true), "{length} bytes, off by {off}");
    }
}

/// Whether a chunk of one group is read from this frame. `None`: no head can have a frame of that length.
fn is_read_from(chunk: &VerifiedChunk, frame: &[u8]) -> Option<bool> {
    let length = u16::try_from(frame.len()).ok().filter(|length| *length > 0)?;
    let head = forged_head(chunk, Code::new(1, 0).ok()?, &[length], frame)?;
    assert!(head.matches(0, frame), "a chunkserver would store it");
    let plain = head.plain(0..chunk.length(), 0, &[Bytes::copy_from_slice(frame)]);
    Some(plain.inspect(|plain| assert!(plain.concat() == *chunk.data())).is_ok())
}

/// A true stripe of any code, of which any fragments are lost, and then one is damaged, cut, or taken for another.
pub fn stripe_fragments(data: &[u8]) {
    let mut input = Input(data);
    let (code, length, lost) = (input.code(), 1 + input.below(LENGTH_MAX), input.below(1 << 16));
    let (range, wanted) = (input.range(length), input.below(code.width().into()) as u8);
    let (harm, harmed, at) = (input.below(3), input.below(code.width().into()) as u8, input.below(u32::MAX) as usize);
    // Noise before what repeats, so that some groups compress and some do not.
    let mut plain = vec![0; input.below(length) as usize];
    blake3::Hasher::new().finalize_xof().fill(&mut plain);
    plain.extend_from_slice(repeated(input.0, length - plain.len() as u32).data());
    let chunk = VerifiedChunk::hash(Domain(1), plain.into(), |_| ());
    let stripe = PackedChunk::new(chunk.clone(), true).stripe(code);
    let (head, body) = (stripe.head(), |number| stripe.fragment(number).data().clone());
    // Whether the range is read, and whether the fragment is rebuilt. Neither is ever wrong.
    let outcome = |bodies: &Bodies| {
        let plain = read(head, bodies, &range).inspect(|plain| assert!(*plain == part(chunk.data(), &range)));
        let rebuilt = head.rebuild(wanted, bodies.clone()).inspect(|rebuilt| assert!(*rebuilt.data() == body(wanted)));
        (plain.is_ok(), rebuilt.is_ok())
    };
    let mut bodies: Bodies = code.numbers().filter(|it| lost & 1 << it == 0).map(|it| (it, body(it))).collect();
    assert!(outcome(&bodies) == (true, true) || bodies.len() < usize::from(code.data()), "{code} without {lost:b}");

    let (mut bad, at) = (body(harmed).to_vec(), at % head.body_length() as usize);
    match harm {
        0 => bad[at] ^= 1 << (at % 8),
        1 => bad.truncate(at),
        _ => bad = body((harmed + 1) % code.width()).to_vec(),
    }
    let checked = VerifiedChunk::check_with(head.id().fragment(harmed), head.bytes().clone(), bad.clone().into());
    assert_eq!(checked.is_ok(), bad == body(harmed));
    bodies.insert(harmed, bad.into());
    outcome(&bodies);
}

/// A chunk of `pattern` over and over; of zeros if that is empty.
fn repeated(pattern: &[u8], length: u32) -> VerifiedChunk {
    let mut bytes = pattern.repeat((length as usize).div_ceil(pattern.len().max(1)));
    bytes.resize(length as usize, 0);
    VerifiedChunk::hash(Domain(1), bytes.into(), |_| ())
}

/// The head of a stripe of `chunk` that claims these frames, and `body` for every fragment.
fn forged_head(chunk: &VerifiedChunk, code: Code, frames: &[u16], body: &[u8]) -> Option<StripeHead> {
    let mut bytes = vec![1, (code.data() - 1) << 4 | code.parity()];
    bytes.extend(chunk.address().to_bytes().into_iter().chain(chunk.length().to_be_bytes()));
    bytes.extend(frames.iter().flat_map(|length| length.to_be_bytes()));
    bytes.extend_from_slice(chunk.outboard().values());
    bytes.extend(blake3::hash(body).as_bytes().repeat(code.width().into()));
    StripeHead::parse(bytes.into())
}

/// As much of a range as there is.
fn part(bytes: &Bytes, range: &Range<u32>) -> Bytes {
    bytes.slice(bytes.len().min(range.start as usize)..bytes.len().min(range.end as usize))
}

/// As a reader does it, with only the columns that it asks for.
fn read(head: &StripeHead, bodies: &Bodies, range: &Range<u32>) -> Result<Vec<u8>, StripeMismatch> {
    let code = head.name().code;
    let (start, columns) = Columns::covering(code, head.body_length(), head.stored(range.clone()));
    let mut data = Vec::new();
    for columns in columns {
        let parts = bodies.iter().map(|(number, body)| (*number, part(body, &columns.range)));
        data.extend(columns.data(code, parts.collect())?);
    }
    Ok(head.plain(range.clone(), start, &data)?.concat())
}

#[cfg(test)]
mod tests {
    use crate::fuzzing::replay;

    #[test]
    fn the_corpus_of_the_fuzzers_passes() {
        replay("stripe_heads", super::stripe_heads);
        replay("stripe_frames", super::stripe_frames);
        replay("stripe_fragments", super::stripe_fragments);
    }
}
