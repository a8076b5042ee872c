//! Notifications: that each is for a webhook that is there, and each webhook's place in the events of a bucket is known, for a bucket with a
//! history, and for no other.

use super::{Violation, Violations, each};
use crate::store::key::{BucketKey, ClockKey, DeliveryKey, RowKey, SettingKey, WebhookKey};
use crate::store::{MetaView, StoreError, Table};
use cairn_common::bucket_setting::SettingKind;
use cairn_common::event::EventPosition;
use cairn_common::ids::BucketId;
use cairn_common::name::WebhookName;
use cairn_common::notify::NotificationRule;
use std::collections::BTreeSet;

pub(super) fn check(view: &dyn MetaView, violations: &mut Violations) -> Result<(), StoreError> {
    let mut wanted: BTreeSet<(WebhookName, BucketId)> = BTreeSet::new();
    each::<SettingKey>(view, SettingKey::all(SettingKind::Notifications.row()), |SettingKey { bucket, .. }, _| {
        let rules: Vec<NotificationRule> = view.setting(bucket)?;
        wanted.extend(rules.into_iter().map(|rule| (rule.webhook, bucket)));
        Ok(())
    })?;
    let now = EventPosition::after(view.row(&ClockKey)?.unwrap_or_default());
    each::<DeliveryKey>(view, DeliveryKey::all(), |key, row| {
        let is_wanted = wanted.remove(&(key.webhook.clone(), key.bucket));
        let has_history = view.row(&BucketKey(&row.bucket))?.is_some_and(|row| row.id == key.bucket && row.past.all);
        let has_webhook = view.row(&WebhookKey(key.webhook.clone()))?.is_some();
        if !is_wanted || !has_history || !has_webhook || row.at > now {
            violations.push(orphan(&key));
        }
        Ok(())
    })?;
    violations.extend(wanted.into_iter().map(|(webhook, bucket)| orphan(&DeliveryKey { webhook, bucket })));
    Ok(())
}

fn orphan<K: RowKey>(key: &K) -> Violation {
    Violation::Orphan { table: Table::System, key: hex::encode(key.encode()) }
}
