//! Buckets, by name and by owner, and what is in them.

use super::past::HistoryHorizon;
use super::{KeyBytes, KeyReader, KeyWriter, Present, RowKey, ScannedKey, SystemKind, postcard_records};
use crate::store::Table;
use cairn_common::bucket::{PublicAccess, Quota};
use cairn_common::encryption::GatewayKey;
use cairn_common::ids::{BucketId, Stamp, TenantId};
use cairn_common::name::BucketName;
use cairn_common::policy::{Acl, ObjectOwnership};
use cairn_common::version::{ObjectLock, Versioning};
use cairn_common::wire::master::Usage;
use serde::{Deserialize, Serialize};

/// Key of a bucket: its name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BucketKey<'a>(pub &'a BucketName);

/// A bucket.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BucketRow {
    /// Its id, which is part of its files' keys. Never reused, so a new bucket of the same name sees nothing of it.
    pub id: BucketId,
    /// Its owner.
    pub tenant: TenantId,
    /// When it was made.
    pub created: Stamp,
    /// Replica count of its chunks; `None`: follows the cluster default.
    pub replicas: Option<u8>,
    /// Whether it keeps noncurrent versions.
    pub versioning: Versioning,
    /// Whether versions can be locked.
    pub lock: Option<ObjectLock>,
    /// Whether new files must be encrypted.
    pub encrypts: bool,
    /// Which history is kept.
    pub past: HistoryPolicy,
    /// Whether it is a fork of another bucket.
    pub forked: bool,
    /// When its permissions last changed, not counting public prefixes, which only affect reads.
    pub ruled: Stamp,
}

/// Which history a bucket keeps, as far as every write needs to know.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct HistoryPolicy {
    /// All of it, for a time.
    pub all: bool,
    /// The newest snapshot: versions that were current then are kept.
    pub snapshot: Option<Stamp>,
}

impl HistoryPolicy {
    /// Whether a version current from `since` until now is kept.
    pub fn wants(self, since: Stamp) -> bool {
        self.all || self.snapshot.is_some_and(|snapshot| snapshot >= since)
    }
}

/// A bucket of a tenant: tenant, name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BucketOfTenantKey {
    /// Whose.
    pub tenant: TenantId,
    /// Which.
    pub name: BucketName,
}

/// A bucket's usage, by bucket id.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct UsageKey(pub BucketId);

/// A bucket's quota, by bucket id. No row: unlimited. Separate from the bucket's row, because staged uploads know their
/// bucket's id but not its name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct QuotaKey(pub BucketId);

/// A bucket's publicly readable prefixes, by bucket id. No row: none.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PublicKey(pub BucketId);

/// A bucket's public access settings, apart from its public prefixes, by bucket id. No row: not configured.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SharingKey(pub BucketId);

/// A bucket's object ownership and ACL, by bucket id. No row: its owner owns all objects, and it is private.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BucketAclKey(pub BucketId);

/// A bucket's object ownership and access control list.
#[derive(Clone, Debug, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct BucketAclRow {
    /// Who owns the objects.
    pub ownership: ObjectOwnership,
    /// The bucket's own ACL, which applies if object ACLs are enabled; `None`: it is private.
    pub acl: Option<Acl>,
}

/// A bucket's policy, by bucket id. No row: none.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PolicyKey(pub BucketId);

/// How far back a bucket's history reaches, by bucket id.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HorizonKey(pub BucketId);

/// The policy of a bucket, as it was given.
#[derive(Clone, Debug, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct PolicyRow {
    /// Its text, validated when it was set.
    pub text: String,
}

/// The key of a bucket that encrypts everything, by bucket id. No row: the cluster's key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EncryptionKey(pub BucketId);

/// A tenant: its number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TenantKey(pub TenantId);

/// A tenant.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct TenantRow {
    /// How many buckets it has.
    pub buckets: u32,
}

impl RowKey for BucketKey<'_> {
    const TABLE: Table = Table::System;
    type Row = BucketRow;

    fn encode(&self) -> KeyBytes {
        KeyWriter::system(SystemKind::Bucket).last(self.0.as_str().as_bytes()).finish()
    }
}

impl BucketKey<'_> {
    /// Key prefix of all buckets.
    pub(crate) fn all() -> Vec<u8> {
        KeyWriter::system(SystemKind::Bucket).prefix()
    }
}

impl BucketOfTenantKey {
    /// Key prefix of a tenant's buckets.
    pub(crate) fn of(tenant: TenantId) -> Vec<u8> {
        KeyWriter::system(SystemKind::BucketOfTenant).u32(tenant.0).prefix()
    }
}

impl RowKey for BucketOfTenantKey {
    const TABLE: Table = Table::System;
    type Row = Present;

    fn encode(&self) -> KeyBytes {
        let writer = KeyWriter::system(SystemKind::BucketOfTenant).u32(self.tenant.0);
        writer.last(self.name.as_str().as_bytes()).finish()
    }
}

impl ScannedKey for BucketOfTenantKey {
    fn decode(bytes: &[u8]) -> Option<BucketOfTenantKey> {
        let mut reader = KeyReader::system(bytes, SystemKind::BucketOfTenant)?;
        let tenant = TenantId(reader.u32()?);
        Some(BucketOfTenantKey { tenant, name: BucketName::new(reader.last_text()?).ok()? })
    }
}

impl RowKey for UsageKey {
    const TABLE: Table = Table::System;
    type Row = Usage;

    fn encode(&self) -> KeyBytes {
        KeyWriter::system(SystemKind::Usage).u64(self.0.0).finish()
    }
}

impl UsageKey {
    /// Key prefix of all usages.
    pub(crate) fn all() -> Vec<u8> {
        KeyWriter::system(SystemKind::Usage).prefix()
    }
}

impl ScannedKey for UsageKey {
    fn decode(bytes: &[u8]) -> Option<UsageKey> {
        let mut reader = KeyReader::system(bytes, SystemKind::Usage)?;
        let id = BucketId(reader.u64()?);
        reader.end(UsageKey(id))
    }
}

/// Rows keyed by bucket id alone.
macro_rules! settings {
    ($($key:ident = $kind:ident -> $row:ty;)*) => {$(
        impl RowKey for $key {
            const TABLE: Table = Table::System;
            type Row = $row;

            fn encode(&self) -> KeyBytes {
                KeyWriter::system(SystemKind::$kind).u64(self.0.0).finish()
            }
        }

        impl ScannedKey for $key {
            fn decode(bytes: &[u8]) -> Option<$key> {
                let mut reader = KeyReader::system(bytes, SystemKind::$kind)?;
                let id = BucketId(reader.u64()?);
                reader.end($key(id))
            }
        }
    )*};
}

settings! {
    QuotaKey = Quota -> Quota;
    PublicKey = Public -> Vec<String>;
    SharingKey = Sharing -> PublicAccess;
    BucketAclKey = BucketAcl -> BucketAclRow;
    PolicyKey = Policy -> PolicyRow;
    HorizonKey = Horizon -> HistoryHorizon;
    EncryptionKey = Encryption -> GatewayKey;
}

impl HorizonKey {
    /// Key prefix of all horizons.
    pub(crate) fn all() -> Vec<u8> {
        KeyWriter::system(SystemKind::Horizon).prefix()
    }
}

impl RowKey for TenantKey {
    const TABLE: Table = Table::System;
    type Row = TenantRow;

    fn encode(&self) -> KeyBytes {
        KeyWriter::system(SystemKind::Tenant).u32(self.0.0).finish()
    }
}

postcard_records!(BucketRow, Usage, TenantRow, Quota, Vec<String>, PublicAccess, BucketAclRow, PolicyRow, GatewayKey);
