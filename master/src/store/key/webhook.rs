//! Webhooks, and their delivery positions in the buckets that notify them.

use super::{KeyBytes, KeyReader, KeyWriter, RowKey, ScannedKey, SystemKind, postcard_records};
use crate::store::Table;
use cairn_common::event::EventPosition;
use cairn_common::ids::{BucketId, Stamp};
use cairn_common::name::{BucketName, WebhookName};
use cairn_common::notify::Webhook;
use serde::{Deserialize, Serialize};

/// A webhook: its name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WebhookKey(pub WebhookName);

impl WebhookKey {
    /// Key prefix of all webhooks.
    pub(crate) fn all() -> Vec<u8> {
        KeyWriter::system(SystemKind::Webhook).prefix()
    }
}

impl RowKey for WebhookKey {
    const TABLE: Table = Table::System;
    type Row = super::WebhookRow;

    fn encode(&self) -> KeyBytes {
        KeyWriter::system(SystemKind::Webhook).last(self.0.as_str().as_bytes()).finish()
    }
}

impl ScannedKey for WebhookKey {
    fn decode(bytes: &[u8]) -> Option<WebhookKey> {
        let reader = KeyReader::system(bytes, SystemKind::Webhook)?;
        Some(WebhookKey(WebhookName::new(reader.last_text()?).ok()?))
    }
}

/// Delivery of a bucket's events to a webhook: webhook, bucket.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeliveryKey {
    /// To which webhook.
    pub webhook: WebhookName,
    /// Of which bucket.
    pub bucket: BucketId,
}

/// A webhook's delivery position in a bucket's events.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeliveryRow {
    /// The bucket's name.
    pub bucket: BucketName,
    /// It has all events up to here.
    pub at: EventPosition,
    /// When events were last found to have expired before delivery.
    pub lost: Option<Stamp>,
}

impl DeliveryKey {
    /// Key prefix of all deliveries.
    pub(crate) fn all() -> Vec<u8> {
        KeyWriter::system(SystemKind::Delivery).prefix()
    }

    /// Key prefix of all deliveries to a webhook.
    pub(crate) fn to(webhook: &WebhookName) -> Vec<u8> {
        KeyWriter::system(SystemKind::Delivery).text(webhook.as_str()).prefix()
    }
}

impl RowKey for DeliveryKey {
    const TABLE: Table = Table::System;
    type Row = DeliveryRow;

    fn encode(&self) -> KeyBytes {
        KeyWriter::system(SystemKind::Delivery).text(self.webhook.as_str()).u64(self.bucket.0).finish()
    }
}

impl ScannedKey for DeliveryKey {
    fn decode(bytes: &[u8]) -> Option<DeliveryKey> {
        let mut reader = KeyReader::system(bytes, SystemKind::Delivery)?;
        let (webhook, bucket) = (WebhookName::new(reader.text()?).ok()?, BucketId(reader.u64()?));
        reader.end(DeliveryKey { webhook, bucket })
    }
}

postcard_records!(Webhook, DeliveryRow);
