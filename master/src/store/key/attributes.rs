//! What the rows of a version hold beside its bytes: the attributes that came with it, and those that only Cairn sets.
//!
//! A row without [`SystemAttributes`] has the bytes of release 0.2.0, and their meaning. In a row with them, user metadata is only that.

use super::postcard_records;
use cairn_common::bucket::Tags;
use cairn_common::encryption::Encryption;
use cairn_common::file::{Attributes, Checksum};
use cairn_common::system_attributes::{SystemAttributes, has_released_name, released_fact};
use cairn_common::version::Lock;
use cairn_common::wire::Extensible;
use serde::{Deserialize, Serialize, Serializer};
use std::collections::BTreeMap;

/// All attributes of a version, or of an upload that becomes one.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(from = "Encoded")]
pub struct VersionAttributes {
    /// What came with it.
    pub given: Attributes,
    /// Its system attributes; `None`: `given` is in the released form, and has them if there are any.
    pub system: Option<SystemAttributes>,
}

postcard_records!(VersionAttributes);

impl VersionAttributes {
    /// Those of a version whose user metadata means nothing, whatever its names. From level 4.
    pub fn new(given: Attributes, system: SystemAttributes) -> VersionAttributes {
        let is_needed = !system.is_empty() || released_fact(&given.user).is_some();
        VersionAttributes { given, system: is_needed.then_some(system) }
    }

    /// Whether nothing is set: a current version then has no row of attributes.
    pub fn is_empty(&self) -> bool {
        *self == VersionAttributes::default()
    }

    /// Whether they name neither an owner nor a storage class, which are all that listings show of them. `false` in doubt.
    pub fn is_standard(&self) -> bool {
        match &self.system {
            Some(system) => system.owner.is_none() && system.storage_class.is_none(),
            None => !has_released_name(&self.given),
        }
    }

    /// Whether the encoded row has system attributes.
    pub fn has_system(row: &[u8]) -> bool {
        row.get(1) == Some(&WITH_SYSTEM)
    }

    /// The same with another lock.
    pub fn with_lock(mut self, lock: Lock) -> VersionAttributes {
        self.given.lock = lock;
        self
    }

    /// What its writer sent, and its system attributes, in whichever form they are stored.
    pub fn split(self) -> (Attributes, SystemAttributes) {
        let VersionAttributes { mut given, system } = self;
        let system = system.unwrap_or_else(|| SystemAttributes::take_released(&mut given));
        (given, system)
    }

    /// The same with other system attributes. From level 4.
    pub fn changed(self, change: impl FnOnce(&mut SystemAttributes)) -> VersionAttributes {
        let (given, mut system) = self.split();
        change(&mut system);
        VersionAttributes::new(given, system)
    }

    /// In the released form, as clients of every release expect them in a reply.
    pub fn into_reply(self) -> Attributes {
        let VersionAttributes { mut given, system } = self;
        if let Some(system) = system {
            system.put_released(&mut given);
        }
        given
    }
}

/// Attributes in the released form.
impl From<Attributes> for VersionAttributes {
    fn from(given: Attributes) -> VersionAttributes {
        VersionAttributes { given, system: None }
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
        match &self.system {
            None => self.given.serialize(serializer),
            Some(system) => (WITH_SYSTEM, Extensible(system), &self.given).serialize(serializer),
        }
    }
}

impl From<Encoded> for VersionAttributes {
    fn from(encoded: Encoded) -> VersionAttributes {
        let (content_type, rest) = match encoded {
            Encoded::WithoutContentType(rest) => (None, rest),
            Encoded::WithContentType(content_type, rest) => (Some(content_type), rest),
            Encoded::WithSystem(Extensible(system), given) => return VersionAttributes { given, system: Some(system) },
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

    fn lifted(given: Attributes) -> VersionAttributes {
        VersionAttributes::from(given).changed(|system| system.hold_lifted = true)
    }

    #[test]
    fn every_system_attribute_has_its_name_in_the_format() {
        let mut system = SystemAttributes::requested(Some("ONEZONE_IA".to_owned()), Some("/r".to_owned())).unwrap();
        system.set_acl("of:7 *=read 8=full".parse().unwrap());
        let expected: &[u8] = b"\x84\xa6grants\x92\x82\xa7grantee\xa9Everybody\xaapermission\xa4Read\
            \x82\xa7grantee\x81\xa6Tenant\x08\xaapermission\xabFullControl\
            \xa5owner\x07\xadstorage_class\xaaONEZONE_IA\xa8redirect\xa2/r";
        assert!(encode(&Extensible(system)).ends_with(expected));
    }

    #[test]
    fn metadata_under_a_released_name_is_a_fact_only_in_a_row_without_system_attributes() {
        let given =
            Attributes { user: [("x-amz-acl".to_owned(), "*=read".to_owned())].into(), ..Attributes::default() };
        let stored = |row: VersionAttributes| decode::<VersionAttributes>(&encode(&row)).unwrap().split();
        assert!(stored(given.clone().into()).1.acl().is_some());
        let none = SystemAttributes::default;
        assert_eq!(stored(VersionAttributes::new(given.clone(), none())), (given, none()));
    }

    #[test]
    fn system_attributes_go_by_their_names_and_an_unknown_one_is_refused() {
        let lifted = lifted(Attributes::default());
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
            let extended = (lifted(given), 7_u8);
            assert_eq!(decode(&encode(&extended)), Ok(extended));
        }
    }
}
