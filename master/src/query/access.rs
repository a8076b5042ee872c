//! Access keys and join tokens.

use super::QueryError;
use crate::store::key::{
    AccessKeyKey, CertificateNamesKey, ClusterKeysKey, ClusterKeysRow, JoinSecret, JoinTokenKey, JoinTokenRow, KeyRow,
    OldStoreKey, Record, RowKey, WebhookKey, decode_row,
};
use crate::store::{KeyRange, MetaView, ScanDirection, StoreError, Table};
use cairn_common::iam::{KeyKind, SecretText};
use cairn_common::ids::NodeId;
use cairn_common::limits::{ACCESS_KEY_MAX_BYTES, ACCESS_KEYS_MAX, LIST_MAX_KEYS};
use cairn_common::wire::command::{CertificateName, KeyRecord, Refusal, SecretPlace};
use cairn_common::wire::master::KeyInfo;

/// An access key as it is stored, with its sealed secret.
pub fn key(view: &dyn MetaView, access: &str) -> Result<Option<KeyRecord>, QueryError> {
    Ok(view.row(&AccessKeyKey(access))?.map(KeyRow::into_record))
}

/// All long-lived access keys, by id, without secrets, if they are no more than release 0.2.0 could have.
pub fn keys(view: &dyn MetaView) -> Result<Vec<KeyInfo>, QueryError> {
    let (mut keys, mut after) = keys_page(view, None)?;
    while after.is_some() {
        if keys.len() as u64 > ACCESS_KEYS_MAX {
            return Err(Refusal::Unsupported(
                "there are too many keys for one reply: list them with a newer client".to_owned(),
            )
            .into());
        }
        let (page, next) = keys_page(view, after.as_deref())?;
        keys.extend(page);
        after = next;
    }
    Ok(keys)
}

/// The keys that administer the cluster and are not disabled. It reads all keys.
pub fn administrators(view: &dyn MetaView) -> Result<Vec<KeyRecord>, QueryError> {
    let (mut found, all) = (Vec::new(), KeyRange::prefix(AccessKeyKey::all()));
    let mut cursor = view.scan(Table::System, all, ScanDirection::Forward)?;
    while let Some((_, value)) = cursor.row() {
        let administers = |row: &KeyRow| row.record.cluster_admin && row.terms().is_none_or(|terms| !terms.disabled);
        found.extend(KeyRow::from_slice(value).ok().filter(administers).map(KeyRow::into_record));
        cursor.advance()?;
    }
    Ok(found)
}

/// Those after an id, as many as a page holds, and the id of the last one if more follow.
pub fn keys_page(view: &dyn MetaView, after: Option<&str>) -> Result<(Vec<KeyInfo>, Option<String>), QueryError> {
    let (mut keys, mut bytes) = (Vec::<KeyInfo>::new(), 0);
    let mut cursor = view.scan(Table::System, KeyRange::prefix(AccessKeyKey::all()), ScanDirection::Forward)?;
    if let Some(after) = after {
        cursor.seek(&[&AccessKeyKey(after).encode()[..], &[0]].concat())?;
    }
    while let Some((key, value)) = cursor.row() {
        bytes += value.len();
        if let Some(last) = keys.last().filter(|_| bytes > ACCESS_KEY_MAX_BYTES || keys.len() >= LIST_MAX_KEYS as usize)
        {
            let next = last.access.clone();
            return Ok((keys, Some(next)));
        }
        let row = KeyRow::from_slice(value).map_err(|reason| StoreError::row(Table::System, key, reason))?;
        if row.terms().is_none_or(|terms| terms.kind == KeyKind::LongLived) {
            keys.push(without_secret(row.into_record()));
        }
        cursor.advance()?;
    }
    Ok((keys, None))
}

/// The view of an access key without its secret.
pub fn without_secret(record: KeyRecord) -> KeyInfo {
    let KeyRecord { access, name, sealed_secret: _, tenant, cluster_admin, grants, created, expires } = record;
    KeyInfo { access, name, tenant, cluster_admin, grants, created, expires }
}

/// The cluster's keys; `None`: it has had one only.
pub fn cluster_keys(view: &dyn MetaView) -> Result<Option<ClusterKeysRow>, QueryError> {
    Ok(view.row(&ClusterKeysKey)?)
}

/// Everything that is sealed under the cluster's key, and where it is stored. A record that cannot be read has nothing that could be used.
pub fn sealed_secrets(view: &dyn MetaView) -> Result<Vec<(SecretPlace, Vec<u8>)>, QueryError> {
    let mut sealed = Vec::new();
    let mut cursor = view.scan(Table::System, KeyRange::prefix(AccessKeyKey::all()), ScanDirection::Forward)?;
    while let Some((_, value)) = cursor.row() {
        if let Ok(KeyRow { record, .. }) = KeyRow::from_slice(value) {
            sealed.push((SecretPlace::AccessKey(record.access), record.sealed_secret));
        }
        cursor.advance()?;
    }
    let mut cursor = view.scan(Table::System, KeyRange::prefix(WebhookKey::all()), ScanDirection::Forward)?;
    while let Some((WebhookKey(name), webhook)) = decode_row(cursor.as_ref())? {
        sealed.extend(webhook.record.sealed_token.map(|token| (SecretPlace::Webhook(name), token)));
        cursor.advance()?;
    }
    let mut cursor = view.scan(Table::System, KeyRange::prefix(JoinTokenKey::all()), ScanDirection::Forward)?;
    while let Some((JoinTokenKey(id), token)) = decode_row(cursor.as_ref())? {
        if let JoinSecret::Sealed(secret) = token.secret {
            sealed.push((SecretPlace::JoinToken(id), secret));
        }
        cursor.advance()?;
    }
    let mut cursor = view.scan(Table::System, KeyRange::prefix(OldStoreKey::all()), ScanDirection::Forward)?;
    while let Some((OldStoreKey(bucket), store)) = decode_row(cursor.as_ref())? {
        sealed.extend(store.map(|store| (SecretPlace::OldStore(bucket), store.secret)));
        cursor.advance()?;
    }
    for entity in super::iam::providers(view, None)? {
        if let Some(SecretText::Sealed(secret)) = entity.provider().and_then(|provider| provider.secret.clone()) {
            sealed.push((SecretPlace::Provider(entity.name.tenant, entity.name.name), secret));
        }
    }
    Ok(sealed)
}

/// The names that nodes want certificates for.
pub fn certificate_names(view: &dyn MetaView) -> Result<Vec<(NodeId, Vec<CertificateName>)>, QueryError> {
    let mut all = Vec::new();
    let range = KeyRange::prefix(CertificateNamesKey::all());
    let mut cursor = view.scan(Table::System, range, ScanDirection::Forward)?;
    while let Some((CertificateNamesKey(node), names)) = decode_row(cursor.as_ref())? {
        all.push((node, names));
        cursor.advance()?;
    }
    Ok(all)
}

/// Those of one node; `None`: it has not wanted any yet.
pub fn certificate_names_of(view: &dyn MetaView, node: NodeId) -> Result<Option<Vec<CertificateName>>, QueryError> {
    Ok(view.row(&CertificateNamesKey(node))?)
}

/// A join token, by its public part. The caller checks whether it is used or expired.
pub fn join_token(view: &dyn MetaView, id: &str) -> Result<Option<JoinTokenRow>, QueryError> {
    Ok(view.row(&JoinTokenKey(id.to_owned()))?)
}
