//! Rows of access keys and webhooks: a record of the releases, and rights that it has no field for.
//!
//! Release 0.2.0 spelled those into the record: the right to monitor as a grant, the tenants of a webhook in its address. Messages and commands
//! still do, because their types are closed. A row without rights of its own has the bytes and the meaning that it had there.

use super::Record;
use bytes::Bytes;
use cairn_common::iam::KeyTerms;
use cairn_common::ids::{Stamp, TenantId};
use cairn_common::notify::{Webhook, tenants_of, with_tenants, without_tenants};
use cairn_common::wire::command::{Grant, KeyRecord};
use cairn_common::wire::{self, DecodeError, Extensible};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

/// The format byte of a row with rights.
const WITH_RIGHTS: u8 = 2;

/// See the module. `R` follows the rules of [`Extensible`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WithRights<T, R> {
    /// All but the rights.
    pub record: T,
    rights: R,
}

/// An access key.
pub type KeyRow = WithRights<KeyRecord, KeyRights>;
/// A webhook.
pub type WebhookRow = WithRights<Webhook, WebhookRights>;

/// What a key may do beside its grants.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct KeyRights {
    /// To read the cluster's status and metrics.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    monitors: bool,
    /// Its user, status, limit and source.
    #[serde(skip_serializing_if = "Option::is_none")]
    terms: Option<Box<KeyTerms>>,
}

/// Who may use a webhook.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct WebhookRights {
    /// Tenants whose buckets may send events to it.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    tenants: Vec<TenantId>,
}

impl<T, R> WithRights<T, R> {
    /// The feature level from which rights are stored apart.
    pub const LEVEL: u16 = 4;
}

impl KeyRow {
    /// The row of a key as a command has it. `apart`: whether the cluster has [`WithRights::LEVEL`].
    pub fn new(mut record: KeyRecord, apart: bool) -> KeyRow {
        let monitors = apart && record.grants.iter().any(Grant::is_monitoring);
        record.grants.retain(|grant| !(monitors && grant.is_monitoring()));
        WithRights { record, rights: KeyRights { monitors, terms: None } }
    }

    /// `None`: it has its grants and nothing else.
    pub fn terms(&self) -> Option<&KeyTerms> {
        self.rights.terms.as_deref()
    }

    /// The same key on these terms.
    pub fn with_terms(mut self, terms: KeyTerms) -> KeyRow {
        self.rights.terms = (terms != KeyTerms::default()).then(|| Box::new(terms));
        self
    }

    /// When it got its secret.
    pub fn keyed(&self) -> Stamp {
        self.terms().and_then(|terms| terms.rekeyed).unwrap_or(self.record.created)
    }

    /// Whether it has rights on the cluster of its own.
    pub fn has_cluster_rights(&self) -> bool {
        self.record.cluster_admin || self.rights.monitors || self.record.grants.iter().any(Grant::is_monitoring)
    }

    /// The key as messages have it.
    pub fn into_record(mut self) -> KeyRecord {
        self.record.grants.extend(self.rights.monitors.then(Grant::monitoring));
        self.record
    }
}

impl WebhookRow {
    /// The row of a webhook as a command has it. `apart`: whether the cluster has [`WithRights::LEVEL`].
    pub fn new(mut record: Webhook, apart: bool) -> WebhookRow {
        let mut tenants = Vec::new();
        if apart {
            tenants = tenants_of(&record.url);
            record.url.truncate(without_tenants(&record.url).len());
        }
        WithRights { record, rights: WebhookRights { tenants } }
    }

    /// The tenants whose buckets may send events to it.
    pub fn tenants(&self) -> Vec<TenantId> {
        if self.rights.tenants.is_empty() { tenants_of(&self.record.url) } else { self.rights.tenants.clone() }
    }

    /// The webhook as messages have it.
    pub fn into_record(self) -> Webhook {
        Webhook { url: with_tenants(&self.record.url, &self.rights.tenants), ..self.record }
    }
}

impl<T, R> Record for WithRights<T, R>
where
    T: Record + Serialize + DeserializeOwned,
    R: Default + PartialEq + Serialize + DeserializeOwned,
{
    fn to_bytes(&self, scratch: &mut Vec<u8>) -> Bytes {
        if self.rights == R::default() {
            return self.record.to_bytes(scratch);
        }
        wire::encode_format(WITH_RIGHTS, &(&self.record, Extensible(&self.rights)), Vec::new()).into()
    }

    fn from_slice(bytes: &[u8]) -> Result<Self, DecodeError> {
        if bytes.first() != Some(&WITH_RIGHTS) {
            return Ok(WithRights { record: T::from_slice(bytes)?, rights: R::default() });
        }
        let (record, Extensible(rights)) = wire::decode_format(WITH_RIGHTS, bytes)?;
        Ok(WithRights { record, rights })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cairn_common::name::WebhookName;

    #[test]
    fn the_tenants_of_a_webhook_are_a_field_from_level_4_and_mean_the_same_before() {
        let url = "u#tenants=2,30".to_owned();
        let webhook = Webhook { name: WebhookName::new("h").unwrap(), url, sealed_token: None };
        let released = wire::encode(&webhook);
        for (apart, bytes) in [(false, &released[..]), (true, b"\x02\x01h\x01u\x00\x0c\x81\xa7tenants\x92\x02\x1e")] {
            assert_eq!(WebhookRow::new(webhook.clone(), apart).to_bytes(&mut Vec::new()), bytes);
            let row = WebhookRow::from_slice(bytes).unwrap();
            assert_eq!((row.tenants(), row.into_record()), (vec![TenantId(2), TenantId(30)], webhook.clone()));
        }
    }

    #[test]
    fn the_right_to_monitor_is_a_field_from_level_4_and_means_the_same_before() {
        let key = KeyRecord {
            access: "a".to_owned(),
            name: String::new(),
            sealed_secret: Vec::new(),
            tenant: TenantId(1),
            cluster_admin: false,
            grants: vec![Grant::monitoring()],
            created: Stamp(0),
            expires: None,
        };
        let released = wire::encode(&key);
        let with_field = b"\x02\x01a\x00\x00\x01\x00\x00\x00\x00\x0b\x81\xa8monitors\xc3";
        for (apart, bytes) in [(false, &released[..]), (true, with_field)] {
            assert_eq!(KeyRow::new(key.clone(), apart).to_bytes(&mut Vec::new()), bytes);
            assert_eq!(KeyRow::from_slice(bytes).unwrap().into_record(), key);
        }
    }
}
