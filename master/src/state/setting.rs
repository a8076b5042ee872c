//! Sets the [settings of the table](cairn_common::bucket_setting), for the commands of every release.

use super::tx::{ApplyResult, Tx};
use super::{bucket, notify};
use crate::store::StoreError;
use crate::store::key::{BucketKey, BucketRow, SettingKey, setting_rows};
use cairn_common::bucket_setting::{SettingKind, SettingValue};
use cairn_common::ids::BucketId;
use cairn_common::logging::BucketLogging;
use cairn_common::name::BucketName;
use cairn_common::transition::plain_rules;
use cairn_common::wire::command::{CommandOutput, Refusal};

/// Replaces one setting of a bucket.
pub(super) fn set(tx: &mut Tx<'_>, name: &BucketName, value: &SettingValue) -> ApplyResult<CommandOutput> {
    value.check()?;
    let row = bucket::find(tx, name)?;
    store(tx, name, &row, value)?;
    Ok(CommandOutput::Nothing)
}

/// The same for a value that is within its limits.
pub(super) fn store(tx: &mut Tx<'_>, name: &BucketName, row: &BucketRow, value: &SettingValue) -> ApplyResult<()> {
    // Only a setting that refers to other rows has an arm here.
    match value {
        SettingValue::Notifications(rules) => notify::subscribe(tx, name, row, rules)?,
        SettingValue::Logging(Some(logging)) => check_logging(tx, row, logging)?,
        SettingValue::TieredLifecycle(rules) => write(tx, row.id, &plain_rules(rules).into()),
        SettingValue::Lifecycle(_) => {
            let tiered = SettingKey::of(SettingKind::TieredLifecycle, row.id);
            // Only if it exists: earlier releases wrote no such deletion.
            if tx.get(&tiered)?.is_some() {
                tx.delete(&tiered);
            }
        }
        _ => {}
    }
    write(tx, row.id, value);
    Ok(())
}

fn write(tx: &mut Tx<'_>, bucket: BucketId, value: &SettingValue) {
    let key = SettingKey::of(value.kind(), bucket);
    match value.to_row() {
        Some(bytes) => tx.put(&key, &bytes.into()),
        None => tx.delete(&key),
    }
}

/// Deletes all settings of a bucket.
pub(super) fn delete_all(tx: &mut Tx<'_>, bucket: BucketId) -> Result<(), StoreError> {
    for row in setting_rows() {
        // The digest covers the deletion of an absent row too, and a master without the setting's level does not make it.
        if tx.all_have_level(row.level)? {
            tx.delete(&SettingKey { number: row.number, bucket });
        }
    }
    Ok(())
}

/// Access logs go to the bucket itself or another one of its tenant. Whether the target accepts logs is checked each time one is stored.
fn check_logging(tx: &Tx<'_>, row: &BucketRow, logging: &BucketLogging) -> ApplyResult<()> {
    let target = tx.get(&BucketKey(&logging.target))?;
    if target.is_none_or(|target| target.tenant != row.tenant) {
        let reason = format!("access logs are stored in a bucket of the same owner, which {} is not", logging.target);
        return Err(Refusal::Invalid(reason).into());
    }
    if !logging.is_valid() {
        return Err(Refusal::Invalid("the prefix of the access logs is too long".to_owned()).into());
    }
    Ok(())
}
