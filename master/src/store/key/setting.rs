//! The rows that configure a bucket: one list for its deletion, the state's check and the cache.

use super::{
    BucketAclKey, EncryptionKey, KeyBytes, KeyReader, KeyWriter, PolicyKey, PublicKey, QuotaKey, Record, RowKey,
    ScannedKey, SharingKey, SystemKind,
};
use crate::store::{MetaView, StoreError, Table};
use bytes::Bytes;
use cairn_common::bucket_setting::{BucketSetting, SettingKind, SettingRow, SettingValue};
use cairn_common::ids::BucketId;
use cairn_common::wire::DecodeError;

/// Settings that depend on each other, and so are not in the table of [`cairn_common::bucket_setting`].
const COUPLED: [SettingRow; 6] = [
    coupled::<QuotaKey>(SystemKind::Quota, 1),
    coupled::<PublicKey>(SystemKind::Public, 1),
    coupled::<SharingKey>(SystemKind::Sharing, 1),
    coupled::<PolicyKey>(SystemKind::Policy, 1),
    coupled::<EncryptionKey>(SystemKind::Encryption, 1),
    coupled::<BucketAclKey>(SystemKind::BucketAcl, 3),
];

const fn coupled<K: RowKey>(kind: SystemKind, level: u16) -> SettingRow {
    SettingRow { number: kind as u8, level, verify: |row| K::Row::from_slice(row).map(drop) }
}

/// Every kind of row that configures a bucket and ends with it.
pub(crate) fn setting_rows() -> impl Iterator<Item = SettingRow> {
    COUPLED.into_iter().chain(SettingKind::ALL.iter().map(|kind| kind.row()))
}

/// Any such row, as its bytes. No row: the setting's default.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SettingKey {
    /// [`SettingRow::number`].
    pub number: u8,
    /// Of which bucket.
    pub bucket: BucketId,
}

impl SettingKey {
    /// A setting of the table.
    pub fn of(kind: SettingKind, bucket: BucketId) -> SettingKey {
        SettingKey { number: kind.row().number, bucket }
    }

    /// Key prefix of all buckets' rows of one setting.
    pub(crate) fn all(row: SettingRow) -> Vec<u8> {
        vec![row.number]
    }

    /// The error for a row that does not decode.
    pub(crate) fn damaged(self, reason: DecodeError) -> StoreError {
        StoreError::row(SettingKey::TABLE, &self.encode(), reason)
    }
}

impl RowKey for SettingKey {
    const TABLE: Table = Table::System;
    type Row = Bytes;

    fn encode(&self) -> KeyBytes {
        KeyWriter::new().byte(self.number).u64(self.bucket.0).finish()
    }
}

impl ScannedKey for SettingKey {
    fn decode(bytes: &[u8]) -> Option<SettingKey> {
        let mut reader = KeyReader::new(bytes);
        let key = SettingKey { number: reader.byte()?, bucket: BucketId(reader.u64()?) };
        reader.end(key)
    }
}

impl Record for Bytes {
    fn to_bytes(&self, _: &mut Vec<u8>) -> Bytes {
        self.clone()
    }

    fn from_slice(bytes: &[u8]) -> Result<Bytes, DecodeError> {
        Ok(Bytes::copy_from_slice(bytes))
    }

    fn from_bytes(bytes: Bytes) -> Result<Bytes, DecodeError> {
        Ok(bytes)
    }
}

impl dyn MetaView + '_ {
    /// A setting of a bucket; its default if it has none.
    pub fn setting<S: BucketSetting>(&self, bucket: BucketId) -> Result<S, StoreError> {
        let key = SettingKey::of(S::KIND, bucket);
        S::from_row(self.row(&key)?.as_deref()).map_err(|reason| key.damaged(reason))
    }

    /// The same, of any setting.
    pub fn setting_value(&self, kind: SettingKind, bucket: BucketId) -> Result<SettingValue, StoreError> {
        let key = SettingKey::of(kind, bucket);
        kind.value_of(self.row(&key)?.as_deref()).map_err(|reason| key.damaged(reason))
    }
}
