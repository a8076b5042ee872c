//! What the rows of a version hold beside its bytes: the attributes that came with it, and those that only Cairn sets.
//!
//! [`Attributes`] cannot take a new field: it is encoded by position, and programs of released clients name all of its fields. A new
//! fact about a version is a field of [`SystemAttributes`]. While all of those have their defaults, a row has the bytes of release 0.2.0.

use super::postcard_records;
use cairn_common::bucket::Tags;
use cairn_common::encryption::Encryption;
use cairn_common::file::{Attributes, Checksum};
use cairn_common::version::Lock;
use cairn_common::wire::Extensible;
use serde::{Deserialize, Serialize, Serializer};
use std::collections::BTreeMap;

/// Facts about a version that no metadata of a user can set. They follow the rules of [`Extensible`].
///
/// They stay with a file that is renamed, restored or seen through a fork. A copy has none of its source's.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct SystemAttributes {
    /// Its legal hold was set to off at some time, which S3 tells apart from one that was never set. From level 4.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub hold_lifted: bool,
}

/// All attributes of a version, or of an upload that becomes one.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(from = "Encoded")]
pub struct VersionAttributes {
    /// What came with it.
    pub given: Attributes,
    /// What Cairn has set.
    pub system: SystemAttributes,
}

postcard_records!(VersionAttributes);

impl VersionAttributes {
    /// Whether nothing is set: a current version then has no row of attributes.
    pub fn is_empty(&self) -> bool {
        *self == VersionAttributes::default()
    }

    /// The same with another lock.
    pub fn with_lock(mut self, lock: Lock) -> VersionAttributes {
        self.given.lock = lock;
        self
    }

    /// As clients of every release expect them in a reply.
    pub fn into_reply(self) -> Attributes {
        let VersionAttributes { mut given, system: SystemAttributes { hold_lifted } } = self;
        if hold_lifted {
            given.user.insert(Lock::HOLD_KEY.to_owned(), Lock::HOLD_OFF.to_owned());
        }
        given
    }
}

impl From<Attributes> for VersionAttributes {
    fn from(given: Attributes) -> VersionAttributes {
        VersionAttributes { given, system: SystemAttributes::default() }
    }
}

/// [`Attributes`] begin with the `Option` of the content type, whose byte postcard writes like the number of a variant. So the first two
/// variants are what every release wrote, and the third is free.
#[derive(Deserialize)]
enum Encoded {
    WithoutContentType(AfterContentType),
    WithContentType(String, AfterContentType),
    WithSystem(Extensible<SystemAttributes>, Attributes),
}

/// The number of [`Encoded::WithSystem`].
const WITH_SYSTEM: u8 = 2;

/// The other fields of [`Attributes`], in their order.
#[derive(Deserialize)]
struct AfterContentType {
    headers: [Option<String>; 5],
    user: BTreeMap<String, String>,
    checksums: BTreeMap<String, Checksum>,
    tags: Tags,
    lock: Lock,
    encryption: Option<Encryption>,
}

impl Serialize for VersionAttributes {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if self.system == SystemAttributes::default() {
            self.given.serialize(serializer)
        } else {
            (WITH_SYSTEM, Extensible(&self.system), &self.given).serialize(serializer)
        }
    }
}

impl From<Encoded> for VersionAttributes {
    fn from(encoded: Encoded) -> VersionAttributes {
        let (content_type, rest) = match encoded {
            Encoded::WithoutContentType(rest) => (None, rest),
            Encoded::WithContentType(content_type, rest) => (Some(content_type), rest),
            Encoded::WithSystem(Extensible(system), given) => return VersionAttributes { given, system },
        };
        let AfterContentType { headers, user, checksums, tags, lock, encryption } = rest;
        let [content_encoding, content_language, content_disposition, cache_control, expires] = headers;
        VersionAttributes::from(Attributes {
            content_type,
            content_encoding,
            content_language,
            content_disposition,
            cache_control,
            expires,
            user,
            checksums,
            tags,
            lock,
            encryption,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cairn_common::wire::{DecodeError, decode, encode};
    use proptest::collection::btree_map;
    use proptest::prelude::{any, proptest};

    const LIFTED: SystemAttributes = SystemAttributes { hold_lifted: true };

    #[test]
    fn system_attributes_go_by_their_names_and_an_unknown_one_is_refused() {
        let lifted = VersionAttributes { given: Attributes::default(), system: LIFTED };
        let given = &encode(&Attributes::default())[1..];
        assert_eq!(encode(&lifted), [b"\x01\x02\x0e\x81\xabhold_lifted\xc3", given].concat());
        let unknown = [b"\x01\x02\x0e\x81\xabhold_listed\xc3", given].concat();
        assert_eq!(decode::<VersionAttributes>(&unknown), Err(DecodeError::Malformed));
    }

    proptest! {
        #[test]
        fn without_system_attributes_a_row_has_the_bytes_of_the_releases(
            headers in any::<[Option<String>; 6]>(),
            user in btree_map(".*", ".*", 0..3),
            tags in btree_map(".*", ".*", 0..3),
            legal_hold in any::<bool>(),
        ) {
            let [content_type, content_encoding, content_language, content_disposition, cache_control, expires] = headers;
            let given = Attributes {
                content_type,
                content_encoding,
                content_language,
                content_disposition,
                cache_control,
                expires,
                user,
                checksums: [("CRC32".to_owned(), Checksum { value: vec![1, 2, 3, 4], parts: None })].into(),
                tags,
                lock: Lock { legal_hold, retention: None },
                encryption: None,
            };
            // Other fields follow in the row of an upload.
            let released = encode(&(&given, 7_u8));
            let plain = VersionAttributes::from(given.clone());
            assert_eq!(encode(&(&plain, 7_u8)), released);
            assert_eq!(decode(&released), Ok((plain, 7_u8)));
            let extended = (VersionAttributes { given, system: LIFTED }, 7_u8);
            assert_eq!(decode(&encode(&extended)), Ok(extended));
        }
    }
}
