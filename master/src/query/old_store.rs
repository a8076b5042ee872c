//! Old stores of buckets.

use super::{QueryError, bucket};
use crate::store::key::{BucketKey, ChangedNameKey, ImportJobKey, OldStoreKey, decode_row};
use crate::store::{KeyRange, MetaView, ScanDirection, Table};
use cairn_common::ids::BucketId;
use cairn_common::import::ImportJob;
use cairn_common::limits::IMPORT_JOBS_MAX;
use cairn_common::name::{BucketName, Key};
use cairn_common::old_store::OldStore;
use cairn_common::wire::switch::NameState;

/// A bucket's id and its old store, as stored; nothing if either does not exist.
pub fn old_store(view: &dyn MetaView, name: &BucketName) -> Result<Option<(BucketId, OldStore)>, QueryError> {
    let Some(bucket) = view.row(&BucketKey(name))? else { return Ok(None) };
    Ok(view.row(&OldStoreKey(bucket.id))?.flatten().map(|store| (bucket.id, store)))
}

/// Whether any bucket has an old store.
pub fn is_any_with_old_store(view: &dyn MetaView) -> Result<bool, QueryError> {
    let stores = view.scan(Table::System, KeyRange::prefix(OldStoreKey::all()), ScanDirection::Forward)?;
    Ok(stores.row().is_some())
}

/// For each name, whether an application has changed it since; with `true` the name is a prefix, and any key under it
/// counts. `None`: the bucket has no old store.
pub fn changed_names(
    view: &dyn MetaView,
    bucket: &BucketName,
    names: &[(String, bool)],
) -> Result<Option<Vec<bool>>, QueryError> {
    let Some((id, _)) = old_store(view, bucket)?.filter(|(_, store)| store.is_switched()) else { return Ok(None) };
    let is_changed = |(name, is_prefix): &(String, bool)| -> Result<bool, QueryError> {
        if *is_prefix {
            let below = KeyRange::prefix(ChangedNameKey::below(id, name));
            return Ok(view.scan(Table::System, below, ScanDirection::Forward)?.row().is_some());
        }
        Ok(view.row(&ChangedNameKey { bucket: id, key: name.clone() })?.is_some())
    };
    names.iter().map(is_changed).collect::<Result<_, _>>().map(Some)
}

/// Which store counts for each key. `None`: the bucket is not switched.
pub fn name_states(
    view: &dyn MetaView,
    bucket: &BucketName,
    keys: &[Key],
) -> Result<Option<Vec<NameState>>, QueryError> {
    let Some((id, _)) = old_store(view, bucket)?.filter(|(_, store)| store.is_switched()) else { return Ok(None) };
    let state = |key: &Key| -> Result<NameState, QueryError> {
        let row = view.row(&ChangedNameKey { bucket: id, key: key.as_str().to_owned() })?;
        Ok(row.map_or(NameState::Open, |row| NameState::Changed { fetched_until_ms: row.fetched_until_ms }))
    };
    keys.iter().map(state).collect::<Result<_, _>>().map(Some)
}

/// Those of the keys for which an old store counts.
pub fn open_names<'a>(
    view: &dyn MetaView,
    bucket: &BucketName,
    keys: impl IntoIterator<Item = &'a Key>,
) -> Result<Vec<Key>, QueryError> {
    let mut open = Vec::new();
    let Some((id, store)) = old_store(view, bucket)?.filter(|(_, store)| store.is_switched()) else { return Ok(open) };
    for key in keys.into_iter().filter(|key| key.as_str().starts_with(&store.prefix)) {
        if view.row(&ChangedNameKey { bucket: id, key: key.as_str().to_owned() })?.is_none() {
            open.push(key.clone());
        }
    }
    Ok(open)
}

/// The latest import by gateways into a bucket, finished or running.
pub fn import_job(view: &dyn MetaView, name: &BucketName) -> Result<Option<ImportJob>, QueryError> {
    Ok(view.row(&ImportJobKey(bucket::find(view, name)?.id))?)
}

/// The first [`IMPORT_JOBS_MAX`] imports that gateways have to make.
pub fn running_import_jobs(view: &dyn MetaView) -> Result<Vec<ImportJob>, QueryError> {
    let mut stores = view.scan(Table::System, KeyRange::prefix(OldStoreKey::all()), ScanDirection::Forward)?;
    let mut jobs = Vec::new();
    while jobs.len() < IMPORT_JOBS_MAX
        && let Some((OldStoreKey(id), store)) = decode_row(&*stores)?
    {
        if store.is_some_and(|store| !store.is_switched()) {
            jobs.push(view.expect_row(&ImportJobKey(id))?);
        }
        stores.advance()?;
    }
    Ok(jobs)
}
