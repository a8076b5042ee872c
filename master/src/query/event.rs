//! Events: a bucket's changes, read forward from a reader's position, and the webhooks that receive them.

use super::changes::to_event;
use super::{Names, QueryError, bucket};
use crate::store::key::{
    BucketKey, ChangeKey, ClockKey, DeliveryKey, DeliveryRow, HorizonKey, RowKey, WebhookKey, decode_row,
};
use crate::store::{KeyRange, MetaView, ScanDirection, StoreError, successor};
use cairn_common::event::EventPosition;
use cairn_common::ids::TenantId;
use cairn_common::ids::{BucketId, Stamp};
use cairn_common::limits::{DELIVERED_AT_ONCE, LIST_AT_LOOKS_MAX, LIST_MAX_KEYS};
use cairn_common::name::{BucketName, WebhookName};
use cairn_common::notify::{NotificationRule, Webhook};
use cairn_common::wire::command::Refusal;
use cairn_common::wire::master::{EventsPage, FileEvent, WebhookInfo};
use std::collections::BTreeSet;

/// A batch of a bucket's events.
struct EventBatch {
    changes: Vec<FileEvent>,
    /// Where to resume.
    next: EventPosition,
    /// Whether there may be more right now.
    more: bool,
    /// Whether anything was passed, be it among `changes` or not.
    passed: bool,
}

/// A bucket's changes to some keys, oldest first, after a position; `None`: no changes, only the current position. A
/// reader that resumes where a page ends sees every change once: those of a command appear together, and each has a
/// greater stamp than all before it. The position reveals no other key.
pub fn events(
    view: &dyn MetaView,
    name: &BucketName,
    names: Names<'_>,
    after: Option<&EventPosition>,
    limit: u32,
) -> Result<EventsPage, QueryError> {
    let now = now(view)?;
    let after = after.unwrap_or(&now);
    let EventBatch { changes, next, more, .. } = read(view, name, names, after, limit)?;
    Ok(EventsPage { changes, next, more })
}

/// The position after all changes so far.
fn now(view: &dyn MetaView) -> Result<EventPosition, StoreError> {
    Ok(EventPosition::after(view.row(&ClockKey)?.unwrap_or_default()))
}

fn read(
    view: &dyn MetaView,
    name: &BucketName,
    names: Names<'_>,
    after: &EventPosition,
    limit: u32,
) -> Result<EventBatch, QueryError> {
    let row = bucket::find(view, name)?;
    if !row.past.all {
        return Err(Refusal::NoHistory(name.clone()).into());
    }
    let known_from = view.expect_row(&HorizonKey(row.id))?.exact_from;
    // Of the changes at that stamp some may be forgotten; unless it is that of the bucket itself, before which there were none.
    if after.stamp <= known_from && known_from > row.created {
        return Err(Refusal::EventsForgotten(name.clone()).into());
    }
    let limit = limit.min(LIST_MAX_KEYS) as usize;
    let mut stretch = EventBatch { changes: Vec::new(), next: after.clone(), more: false, passed: false };
    let mut cursor = view.scan(ChangeKey::TABLE, behind(row.id, after), ScanDirection::Forward)?;
    let mut looks = 0;
    while let Some((change, cause)) = decode_row::<ChangeKey>(&*cursor)? {
        if stretch.changes.len() >= limit || looks >= LIST_AT_LOOKS_MAX {
            return Ok(EventBatch { more: true, ..stretch });
        }
        looks += 1;
        stretch.passed = true;
        if names.hold(&change.key) {
            stretch.next = EventPosition { stamp: change.stamp, key: change.key.clone() };
            stretch.changes.extend(to_event(view, &row, change, cause.event)?);
        } else if stretch.next.stamp < change.stamp {
            // After all earlier changes. One command makes fewer changes than a page examines, so the cursor advances.
            stretch.next = EventPosition { stamp: change.stamp, key: String::new() };
        }
        cursor.advance()?;
    }
    let next = now(view)?.max(stretch.next);
    Ok(EventBatch { next, ..stretch })
}

/// The changes of a bucket after a position.
fn behind(bucket: BucketId, after: &EventPosition) -> KeyRange {
    let mut start = ChangeKey { bucket, stamp: after.stamp, key: after.key.clone() }.encode().into_vec();
    // The first key after that one, whatever it is; no key is empty.
    start.push(0);
    KeyRange { start, end: successor(&ChangeKey::of(bucket)) }
}

/// A bucket's next events for a webhook.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Undelivered {
    /// Events, the oldest first, each with the id of the rule that asks for it.
    pub events: Vec<(String, FileEvent)>,
    /// The webhook's position after it has received them.
    pub next: EventPosition,
    /// Whether there may be more right now.
    pub more: bool,
    /// Whether any change was scanned, even one that it does not need.
    pub passed: bool,
    /// Whether events before these were forgotten.
    pub lost: bool,
}

/// A bucket's next events for a webhook. If some have expired, returns only that fact and the position from which all are known.
pub fn undelivered(view: &dyn MetaView, key: &DeliveryKey, row: &DeliveryRow) -> Result<Undelivered, QueryError> {
    let stretch = match read(view, &row.bucket, "".into(), &row.at, DELIVERED_AT_ONCE) {
        Err(QueryError::Refused(Refusal::EventsForgotten(_))) => {
            let next = EventPosition::after(view.expect_row(&HorizonKey(key.bucket))?.exact_from);
            return Ok(Undelivered { events: Vec::new(), next, more: true, passed: false, lost: true });
        }
        stretch => stretch?,
    };
    let rules: Vec<NotificationRule> = view.setting(key.bucket)?;
    let rules: Vec<NotificationRule> = rules.into_iter().filter(|rule| rule.webhook == key.webhook).collect();
    let wanted = |change: FileEvent| {
        let rule = rules.iter().find(|rule| rule.wants(change.cause, change.key.as_str()))?;
        Some((rule.id.clone(), change))
    };
    let EventBatch { changes, next, more, passed } = stretch;
    Ok(Undelivered { events: changes.into_iter().filter_map(wanted).collect(), next, more, passed, lost: false })
}

/// The delivery position of each webhook of a bucket; none if the bucket does not exist.
pub fn deliveries_of(view: &dyn MetaView, name: &BucketName) -> Result<Vec<(DeliveryKey, DeliveryRow)>, QueryError> {
    let Some(row) = view.row(&BucketKey(name))? else { return Ok(Vec::new()) };
    let rules: Vec<NotificationRule> = view.setting(row.id)?;
    let webhooks: BTreeSet<WebhookName> = rules.into_iter().map(|rule| rule.webhook).collect();
    let mut deliveries = Vec::new();
    for webhook in webhooks {
        let key = DeliveryKey { webhook, bucket: row.id };
        deliveries.extend(view.row(&key)?.map(|row| (key, row)));
    }
    Ok(deliveries)
}

/// Webhooks and buckets with events lost since a stamp.
pub fn lost_events(view: &dyn MetaView, since: Stamp) -> Result<Vec<(WebhookName, BucketName)>, QueryError> {
    let mut lost = Vec::new();
    let mut cursor = view.scan(DeliveryKey::TABLE, KeyRange::prefix(DeliveryKey::all()), ScanDirection::Forward)?;
    while let Some((key, row)) = decode_row::<DeliveryKey>(&*cursor)? {
        if row.lost.is_some_and(|lost| lost > since) {
            lost.push((key.webhook, row.bucket));
        }
        cursor.advance()?;
    }
    Ok(lost)
}

/// All webhooks, by name, without their tokens.
pub fn webhooks(view: &dyn MetaView) -> Result<Vec<WebhookInfo>, QueryError> {
    let mut webhooks = Vec::new();
    let mut cursor = view.scan(WebhookKey::TABLE, KeyRange::prefix(WebhookKey::all()), ScanDirection::Forward)?;
    while let Some((_, row)) = decode_row::<WebhookKey>(&*cursor)? {
        let Webhook { name, url, sealed_token } = row.into_record();
        let buckets = deliveries(view, &name)?.len() as u64;
        webhooks.push(WebhookInfo { name, url, token: sealed_token.is_some(), buckets });
        cursor.advance()?;
    }
    Ok(webhooks)
}

/// A webhook as it is stored, with its sealed token.
pub fn webhook(view: &dyn MetaView, name: &WebhookName) -> Result<Option<Webhook>, QueryError> {
    Ok(view.row(&WebhookKey(name.clone()))?.map(|row| row.record))
}

/// The tenants that a webhook names; none, if it does not exist.
pub fn webhook_tenants(view: &dyn MetaView, name: &WebhookName) -> Result<Vec<TenantId>, QueryError> {
    Ok(view.row(&WebhookKey(name.clone()))?.map(|row| row.tenants()).unwrap_or_default())
}

/// A webhook's delivery position in each bucket that has notifications for it.
pub fn deliveries(view: &dyn MetaView, webhook: &WebhookName) -> Result<Vec<(DeliveryKey, DeliveryRow)>, QueryError> {
    let mut deliveries = Vec::new();
    let mut cursor =
        view.scan(DeliveryKey::TABLE, KeyRange::prefix(DeliveryKey::to(webhook)), ScanDirection::Forward)?;
    while let Some(delivery) = decode_row::<DeliveryKey>(&*cursor)? {
        deliveries.push(delivery);
        cursor.advance()?;
    }
    Ok(deliveries)
}
