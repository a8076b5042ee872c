//! Notifications: the webhooks, the buckets that send events to them, and each one's delivery position.
//!
//! Events are not stored here: they are the changes in a bucket's history, written by the commands that make them. A
//! webhook starts after the command that subscribed it, and only the position stored here prevents duplicates. The
//! sender advances it after events are accepted, so a new leader repeats some and skips none.

use super::tx::{ApplyResult, Tx};
use super::{bucket, past};
use crate::store::key::{BucketRow, DeliveryKey, DeliveryRow, UsageKey, WebhookKey, WebhookRow};
use crate::store::{KeyRange, StoreError};
use cairn_common::event::EventPosition;
use cairn_common::ids::{BucketId, Stamp};
use cairn_common::limits::WEBHOOKS_MAX;
use cairn_common::name::{BucketName, WebhookName};
use cairn_common::notify::{NotificationRule, Webhook};
use cairn_common::wire::command::{CommandOutput, Refusal};
use std::collections::BTreeSet;

pub(super) fn set_webhook(tx: &mut Tx<'_>, webhook: &Webhook) -> ApplyResult<CommandOutput> {
    let key = WebhookKey(webhook.name.clone());
    let others = tx.list::<WebhookKey>(KeyRange::prefix(WebhookKey::all()), WEBHOOKS_MAX)?;
    if others.len() >= WEBHOOKS_MAX && tx.get(&key)?.is_none() {
        return Err(Refusal::Invalid(format!("a cluster has at most {WEBHOOKS_MAX} webhooks")).into());
    }
    tx.put(&key, &WebhookRow::new(webhook.clone(), tx.all_have_level(WebhookRow::LEVEL)?));
    Ok(CommandOutput::Nothing)
}

pub(super) fn remove_webhook(tx: &mut Tx<'_>, name: &WebhookName) -> ApplyResult<CommandOutput> {
    let key = WebhookKey(name.clone());
    if tx.get(&key)?.is_none() {
        return Err(Refusal::NoSuchWebhook(name.clone()).into());
    }
    if let Some((_, row)) = tx.list::<DeliveryKey>(KeyRange::prefix(DeliveryKey::to(name)), 1)?.pop() {
        return Err(Refusal::WebhookInUse { webhook: name.clone(), bucket: row.bucket }.into());
    }
    tx.delete(&key);
    Ok(CommandOutput::Nothing)
}

/// Before a bucket's rules are replaced: a webhook that already had rules keeps its position; a new one starts now.
pub(super) fn subscribe(
    tx: &mut Tx<'_>,
    name: &BucketName,
    row: &BucketRow,
    rules: &[NotificationRule],
) -> ApplyResult<()> {
    if !rules.is_empty() && !row.past.all {
        return Err(Refusal::NoHistory(name.clone()).into());
    }
    let before: Vec<NotificationRule> = tx.view().setting(row.id)?;
    let (before, after) = (webhooks(&before), webhooks(rules));
    let delivery = |webhook: &WebhookName| DeliveryKey { webhook: webhook.clone(), bucket: row.id };
    for webhook in before.difference(&after) {
        tx.delete(&delivery(webhook));
    }
    for webhook in after.difference(&before) {
        if tx.get(&WebhookKey(webhook.clone()))?.is_none() {
            return Err(Refusal::NoSuchWebhook(webhook.clone()).into());
        }
        let at = EventPosition::after(tx.stamp());
        tx.put(&delivery(webhook), &DeliveryRow { bucket: name.clone(), at, lost: None });
    }
    Ok(())
}

fn webhooks(rules: &[NotificationRule]) -> BTreeSet<WebhookName> {
    rules.iter().map(|rule| rule.webhook.clone()).collect()
}

/// Records that a webhook has a bucket's events up to a position. It never moves back: an earlier leader may have been slow.
pub(super) fn delivered(
    tx: &mut Tx<'_>,
    webhook: &WebhookName,
    bucket: BucketId,
    to: &EventPosition,
    lost: bool,
) -> ApplyResult<CommandOutput> {
    let key = DeliveryKey { webhook: webhook.clone(), bucket };
    // The bucket may no longer have notifications for it.
    let Some(row) = tx.get(&key)?.filter(|row| row.at < *to) else { return Ok(CommandOutput::Nothing) };
    let lost = if lost { Some(tx.stamp()) } else { row.lost };
    tx.put(&key, &DeliveryRow { at: to.clone(), lost, ..row });
    // What was kept for the webhook alone can be trimmed.
    if let Some(usage) = tx.get(&UsageKey(bucket))? {
        past::schedule_trim(tx, bucket, &usage)?;
    }
    Ok(CommandOutput::Nothing)
}

/// The first stamp with undelivered events of a bucket; `None`: it has no webhooks.
pub(super) fn undelivered(tx: &Tx<'_>, bucket: BucketId) -> Result<Option<Stamp>, StoreError> {
    let rules: Vec<NotificationRule> = tx.view().setting(bucket)?;
    let mut first: Option<Stamp> = None;
    for webhook in webhooks(&rules) {
        let at = tx.expect(&DeliveryKey { webhook, bucket })?.at.stamp;
        first = Some(first.map_or(at, |first| first.min(at)));
    }
    Ok(first)
}

/// Refuses to leave a bucket without the history that its notifications are read from.
pub(super) fn check_history(tx: &Tx<'_>, name: &BucketName) -> ApplyResult<()> {
    let row = bucket::find(tx, name)?;
    match !row.past.all && !tx.view().setting::<Vec<NotificationRule>>(row.id)?.is_empty() {
        true => Err(Refusal::HistoryNeeded(name.clone()).into()),
        false => Ok(()),
    }
}
