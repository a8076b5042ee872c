//! Accounts and their entities, the ways to find those, and the ends of temporary keys.

use super::{KeyBytes, KeyReader, KeyWriter, Present, RowKey, ScannedKey, SystemKind, postcard_records};
use crate::store::Table;
use cairn_common::iam::{Account, Entity, EntityKind, IamId};
use cairn_common::ids::{BucketId, Stamp, TenantId};
use cairn_common::policy::Bindings;
use cairn_common::wire::Extensible;

/// An entity: its id.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EntityKey(pub IamId);

impl RowKey for EntityKey {
    const TABLE: Table = Table::System;
    type Row = Extensible<Entity>;

    fn encode(&self) -> KeyBytes {
        KeyWriter::system(SystemKind::Entity).u64(self.0.0).finish()
    }
}

/// The id of an entity: kind, account, and name with ASCII in small letters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EntityNameKey<'a>(pub EntityKind, pub TenantId, pub &'a str);

impl EntityNameKey<'_> {
    /// Key prefix of the entities of a kind: in one account, or in all.
    pub(crate) fn all(kind: EntityKind, tenant: Option<TenantId>) -> Vec<u8> {
        let writer = KeyWriter::system(SystemKind::EntityName).byte(kind as u8);
        tenant.into_iter().fold(writer, |writer, tenant| writer.u32(tenant.0)).prefix()
    }
}

impl RowKey for EntityNameKey<'_> {
    const TABLE: Table = Table::System;
    type Row = IamId;

    fn encode(&self) -> KeyBytes {
        KeyWriter::new()
            .last(&EntityNameKey::all(self.0, Some(self.1)))
            .last(self.2.to_ascii_lowercase().as_bytes())
            .finish()
    }
}

/// What is found from an entity. The numbers are in the keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Link {
    /// From a group its members, and from a policy what it is attached to: each by its id in 16 hex digits.
    Related = 1,
    /// From a user its long-lived access keys, by their ids.
    Key = 2,
    /// From a user its key for the console, by its id.
    ConsoleKey = 3,
    /// From a provider its users, by their subjects.
    Subject = 4,
}

/// The id of the entity that a link leads to, or for a key that of its user.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct LinkKey {
    /// In which account: built-in policies are in all.
    pub tenant: TenantId,
    /// From which entity.
    pub from: IamId,
    /// Of which kind.
    pub link: Link,
    /// What that kind finds things by.
    pub text: String,
}

impl LinkKey {
    /// Key prefix of the links of a kind from an entity.
    pub(crate) fn all(tenant: TenantId, from: IamId, link: Link) -> Vec<u8> {
        KeyWriter::system(SystemKind::Link).u32(tenant.0).u64(from.0).byte(link as u8).prefix()
    }
}

impl RowKey for LinkKey {
    const TABLE: Table = Table::System;
    type Row = IamId;

    fn encode(&self) -> KeyBytes {
        KeyWriter::new().last(&LinkKey::all(self.tenant, self.from, self.link)).last(self.text.as_bytes()).finish()
    }
}

/// An account that has a name or identities.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AccountKey(pub TenantId);

impl AccountKey {
    /// Key prefix of all.
    pub(crate) fn all() -> Vec<u8> {
        KeyWriter::system(SystemKind::Account).prefix()
    }
}

impl RowKey for AccountKey {
    const TABLE: Table = Table::System;
    type Row = Extensible<Account>;

    fn encode(&self) -> KeyBytes {
        KeyWriter::system(SystemKind::Account).u32(self.0.0).finish()
    }
}

impl ScannedKey for AccountKey {
    fn decode(bytes: &[u8]) -> Option<AccountKey> {
        let mut reader = KeyReader::system(bytes, SystemKind::Account)?;
        let tenant = TenantId(reader.u32()?);
        reader.end(AccountKey(tenant))
    }
}

/// A temporary key by its end: when it expires, and its id.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExpiryKey(pub Stamp, pub String);

impl ExpiryKey {
    /// Key prefix of all.
    pub(crate) fn all() -> Vec<u8> {
        KeyWriter::system(SystemKind::Expiry).prefix()
    }
}

impl RowKey for ExpiryKey {
    const TABLE: Table = Table::System;
    type Row = Present;

    fn encode(&self) -> KeyBytes {
        KeyWriter::system(SystemKind::Expiry).u64(self.0.0).last(self.1.as_bytes()).finish()
    }
}

impl ScannedKey for ExpiryKey {
    fn decode(bytes: &[u8]) -> Option<ExpiryKey> {
        let mut reader = KeyReader::system(bytes, SystemKind::Expiry)?;
        Some(ExpiryKey(Stamp(reader.u64()?), reader.last_text()?.to_owned()))
    }
}

/// How many temporary keys a subject has: the id of a role or a user in 16 hex digits behind a space, or that of an access key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TemporaryCountKey(pub String);

impl RowKey for TemporaryCountKey {
    const TABLE: Table = Table::System;
    type Row = Extensible<u32>;

    fn encode(&self) -> KeyBytes {
        KeyWriter::system(SystemKind::TemporaryCount).last(self.0.as_bytes()).finish()
    }
}

/// Whom the policy of a bucket names, if it names users or roles.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BindingsKey(pub BucketId);

impl RowKey for BindingsKey {
    const TABLE: Table = Table::System;
    type Row = Extensible<Bindings>;

    fn encode(&self) -> KeyBytes {
        KeyWriter::system(SystemKind::Bindings).u64(self.0.0).finish()
    }
}

postcard_records!(IamId, Extensible<Entity>, Extensible<Account>, Extensible<u32>, Extensible<Bindings>);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_keys_are_pinned() {
        let (id, tenant) = (IamId(7), TenantId(2));
        assert_eq!(&EntityKey(id).encode()[..], b"\x3c\0\0\0\0\0\0\0\x07");
        assert_eq!(&EntityNameKey(EntityKind::Role, tenant, "Ci").encode()[..], b"\x3d\x03\0\0\0\x02ci");
        let link = LinkKey { tenant, from: id, link: Link::Subject, text: "s".to_owned() };
        assert_eq!(&link.encode()[..], b"\x3e\0\0\0\x02\0\0\0\0\0\0\0\x07\x04s");
        assert_eq!(&AccountKey(tenant).encode()[..], b"\x3f\0\0\0\x02");
        assert_eq!(&ExpiryKey(Stamp(1), "k".to_owned()).encode()[..], b"\x40\0\0\0\0\0\0\0\x01k");
        assert_eq!(&TemporaryCountKey("k".to_owned()).encode()[..], b"\x41k");
        assert_eq!(&BindingsKey(BucketId(1)).encode()[..], b"\x42\0\0\0\0\0\0\0\x01");
    }
}
