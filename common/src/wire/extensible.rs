//! Values that can take a new field.
//!
//! postcard writes fields by position, so a struct that it encodes is closed for good. [`Extensible`] is a byte string to postcard, and
//! inside is MessagePack with the names of fields and variants. Every new row, command, request and reply is wrapped in it.
//!
//! # Adding a field
//! Rows and answers enter the state's digest, so two releases must write the same bytes for the same value:
//!
//! ```
//! # use serde::{Deserialize, Serialize};
//! #[derive(Serialize, Deserialize)]
//! #[serde(deny_unknown_fields)]
//! struct User {
//!     name: String,
//!     /// From level 5.
//!     #[serde(default, skip_serializing_if = "Option::is_none")]
//!     disabled_ms: Option<u64>,
//! }
//! ```
//!
//! - A new field has a default, which is never written. It is set only from its feature level on.
//! - Names and the order of fields are the format: neither changes.
//! - Rows, commands and requests deny unknown fields: whoever dropped one would do something else than was asked.
//!   Replies and reports accept them, so that an older reader gets what it knows.

use serde::de::{self, DeserializeOwned};
use serde::{Deserialize, Deserializer, Serialize, Serializer, ser};
use std::ops::Deref;

/// Maps and lists inside each other. Skipping an unknown field recurses, so its depth must not be the sender's choice.
const DEPTH_MAX: usize = 32;

/// A value that is encoded with the names of its fields.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Extensible<T>(pub T);

impl<T> Deref for Extensible<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.0
    }
}

impl<T: Serialize> Serialize for Extensible<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_bytes(&to_message_pack(&self.0).map_err(ser::Error::custom)?)
    }
}

impl<'de, T: DeserializeOwned> Deserialize<'de> for Extensible<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Extensible<T>, D::Error> {
        let bytes = serde_bytes::ByteBuf::deserialize(deserializer)?;
        from_message_pack(&bytes).map(Extensible).map_err(de::Error::custom)
    }
}

// Not inlined, for the reason at `encode_format`.
#[inline(never)]
fn to_message_pack<T: Serialize>(value: &T) -> Result<Vec<u8>, rmp_serde::encode::Error> {
    rmp_serde::to_vec_named(value)
}

#[inline(never)]
fn from_message_pack<T: DeserializeOwned>(mut bytes: &[u8]) -> Result<T, rmp_serde::decode::Error> {
    let mut reader = rmp_serde::Deserializer::new(&mut bytes);
    reader.set_max_depth(DEPTH_MAX);
    let value = T::deserialize(&mut reader)?;
    if bytes.is_empty() { Ok(value) } else { Err(de::Error::custom("bytes follow the value")) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::{DecodeError, decode, encode};
    use proptest::prelude::{any, proptest};
    use serde_bytes::Bytes;

    /// A row as one release has it.
    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    #[serde(deny_unknown_fields)]
    struct Row {
        name: String,
    }

    /// A reply as that release has it.
    #[derive(Debug, PartialEq, Deserialize)]
    struct Reply {
        name: String,
    }

    /// Either, as the next release has it.
    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    struct Next {
        name: String,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        disabled_ms: Option<u64>,
    }

    fn next(disabled_ms: Option<u64>) -> Extensible<Next> {
        Extensible(Next { name: "ada".to_owned(), disabled_ms })
    }

    #[test]
    fn two_releases_write_the_same_bytes_until_the_new_field_is_set() {
        let old = encode(&Extensible(Row { name: "ada".to_owned() }));
        assert_eq!(old, b"\x01\x0a\x81\xa4name\xa3ada");
        assert_eq!(encode(&next(None)), old);
        assert_eq!(decode(&old), Ok(next(None)));
        assert_eq!(encode(&next(Some(300))), b"\x01\x19\x82\xa4name\xa3ada\xabdisabled_ms\xcd\x01\x2c");
    }

    #[test]
    fn an_unknown_field_is_passed_over_in_a_reply_and_refused_in_a_row() {
        let bytes = encode(&(next(Some(300)), 7_u8));
        assert_eq!(decode(&bytes), Ok((Extensible(Reply { name: "ada".to_owned() }), 7_u8)));
        assert_eq!(decode::<(Extensible<Row>, u8)>(&bytes), Err(DecodeError::Malformed));
    }

    #[test]
    fn trailing_bytes_deep_nesting_and_lengths_that_lie_are_refused() {
        let with_unknown = |value: &[u8]| [b"\x82\xa4name\xa3ada\xa1x", value].concat();
        let read = |inside: Vec<u8>| decode::<Extensible<Reply>>(&encode(&Bytes::new(&inside))).map(|_| ());
        assert_eq!(read(with_unknown(b"\x91\x91\x00")), Ok(()));
        assert_eq!(read(with_unknown(b"\x00\x00")), Err(DecodeError::Malformed));
        assert_eq!(read(with_unknown(&[&[0x91; 100_000][..], &[0]].concat())), Err(DecodeError::Malformed));
        // A string, a byte string and a list of 2³² - 1 elements.
        for marker in [0xdb, 0xc6, 0xdd] {
            assert_eq!(read(with_unknown(&[marker, 0xff, 0xff, 0xff, 0xff])), Err(DecodeError::Malformed));
        }
    }

    proptest! {
        #[test]
        fn any_value_survives(name in any::<String>(), disabled_ms in any::<Option<u64>>()) {
            let value = Extensible(Next { name, disabled_ms });
            assert_eq!(decode(&encode(&value)), Ok(value));
        }
    }
}
