//! The one case in which two releases applied a command differently.
//!
//! Deleting a bucket deletes the rows of its access log and its ACL from feature level 3 on; below it they cannot exist. Release 0.2.0 deletes
//! them at every level. The rows come out the same, but the digest covers deletions too.

use crate::store::key::{BucketAclKey, RowKey as _, ScannedKey as _, SettingKey, UsageKey};
use crate::store::{Table, WriteBatch};
use cairn_common::bucket_setting::SettingKind;

/// Adds those deletions to the changes of a log entry, so that its digest is the one that masters of 0.2.0 have. It changes no row.
pub fn add_deletions_of_0_2_0(batch: &mut WriteBatch) {
    let deleted = batch.changes().filter(|(table, _, value)| *table == Table::System && value.is_none());
    let buckets: Vec<UsageKey> = deleted.filter_map(|(_, key, _)| UsageKey::decode(key)).collect();
    for UsageKey(bucket) in buckets {
        batch.delete(Table::System, SettingKey::of(SettingKind::Logging, bucket).encode());
        batch.delete(Table::System, BucketAclKey(bucket).encode());
    }
}
