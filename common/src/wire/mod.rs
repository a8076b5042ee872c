//! What nodes and clients say to each other: requests, answers, errors, and the frames that carry them.
//!
//! Everything is encoded with postcard behind a format byte. Both sides of a cluster may be one release apart: variants are
//! only ever appended, only an [`Extensible`] value takes a new field, and a frame whose format byte is unknown is refused.

pub mod abandoned;
pub mod appended;
pub mod backup_search;
pub mod bounded;
pub mod bucket_setting;
pub mod chunk;
pub mod coding;
pub mod command;
pub mod damage;
pub mod delegation;
pub mod disks;
mod extensible;
pub mod figures;
pub mod frame;
pub mod level;
pub mod master;
pub mod relay;
pub mod repair;
pub mod switch;
pub mod unattested;

pub use extensible::Extensible;
pub use level::feature_level;
pub use repair as heal;
use serde::{Deserialize, Serialize};

/// First byte of every encoded message, and of every stored record.
pub const FORMAT: u8 = 1;

/// Bytes that are no message.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    /// Another release wrote it.
    #[error("format {0} is not known to this release")]
    Format(u8),
    /// Cut, altered, or of another type.
    #[error("malformed message")]
    Malformed,
}

/// Encodes a message or a record: the format byte, then postcard.
pub fn encode<T: Serialize>(value: &T) -> Vec<u8> {
    // Most fit: growing from nothing would take six steps.
    encode_into(value, Vec::with_capacity(128))
}

/// The same, appended to what `bytes` holds already.
pub fn encode_into<T: Serialize>(value: &T, bytes: Vec<u8>) -> Vec<u8> {
    encode_format(FORMAT, value, bytes)
}

/// Encodes a record whose form has changed: another format byte, then postcard, appended to what `bytes` holds already.
// An optimised crate reuses the instance of a generic function that one of its dependencies has only if it is never inlined. Otherwise
// each crate compiles the codec of every message again.
#[inline(never)]
pub fn encode_format<T: Serialize>(format: u8, value: &T, mut bytes: Vec<u8>) -> Vec<u8> {
    bytes.push(format);
    postcard::to_extend(value, &mut bytes).expect("messages have no unsized or failing parts");
    bytes
}

/// Decodes what [`encode`] made. The whole input must be used up.
pub fn decode<'a, T: Deserialize<'a>>(bytes: &'a [u8]) -> Result<T, DecodeError> {
    decode_format(FORMAT, bytes)
}

/// Decodes what [`encode_format`] made with this format byte.
#[inline(never)]
pub fn decode_format<'a, T: Deserialize<'a>>(wanted: u8, bytes: &'a [u8]) -> Result<T, DecodeError> {
    match bytes.split_first() {
        None => Err(DecodeError::Malformed),
        Some((format, body)) if *format == wanted => {
            postcard::from_bytes_exact(body).map_err(|_| DecodeError::Malformed)
        }
        Some((format, _)) => Err(DecodeError::Format(*format)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_whole_messages_of_a_known_format_decode() {
        let bytes = encode(&("hello", 300u32));
        assert_eq!(decode::<(String, u32)>(&bytes).unwrap(), ("hello".to_owned(), 300));
        assert_eq!(decode::<(String, u32)>(&bytes[..bytes.len() - 1]), Err(DecodeError::Malformed));
        assert_eq!(decode::<(String, u32)>(&[&bytes[..], &[0]].concat()), Err(DecodeError::Malformed));
        assert_eq!(decode::<(String, u32)>(&[]), Err(DecodeError::Malformed));
        assert_eq!(decode::<(String, u32)>(&[9, 0]), Err(DecodeError::Format(9)));
    }

    #[test]
    fn a_length_that_lies_allocates_nothing() {
        // A sequence that says it has 2⁶⁰ elements.
        let lie = [FORMAT, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x10];
        assert_eq!(decode::<Vec<u64>>(&lie), Err(DecodeError::Malformed));
    }
}
