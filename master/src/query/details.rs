//! Owners, storage classes and user metadata of what a listing shows. They are among the attributes, which the rows of listings do not have.

use super::list::list_rows;
use super::{QueryError, Shown, bucket};
use crate::store::key::{
    AttributesKey, BucketRow, CurrentKey, MultipartKey, Record as _, RowKey as _, VersionAttributes,
};
use crate::store::{KeyRange, MetaView, ScanDirection, StoreError, Table, VersionLookup, locate};
use cairn_common::ids::{Stamp, UploadId};
use cairn_common::limits::LISTED_METADATA_MAX_BYTES;
use cairn_common::name::{BucketName, Key};
use cairn_common::version::VersionSelector;
use cairn_common::wire::master::{
    EntryDetails, FilesPage, ListRequest, ListedFile, ListedMetadata, ListingDetails, Version,
};
use std::collections::BTreeMap;

/// A page of current files with its details. Only attributes that may have some are read.
pub fn list_with_details(
    view: &dyn MetaView,
    request: &ListRequest,
    shown: Shown,
) -> Result<(FilesPage, ListingDetails), QueryError> {
    let mut may_have = Vec::new();
    let page = list_rows(view, request, shown, &mut |row| may_have.push(row.may_have_details()))?;
    let files = page.files.iter().zip(may_have).filter(|(_, may_have)| *may_have);
    let mut found = Collector::new(view, &request.bucket)?;
    found.current(files.map(|(file, _)| (&file.key, file.stamp)))?;
    Ok((page, found.finish()))
}

/// The details of versions that were read from the same view.
pub fn version_details(
    view: &dyn MetaView,
    name: &BucketName,
    versions: &[Version],
) -> Result<ListingDetails, QueryError> {
    let mut found = Collector::new(view, name)?;
    let files = || versions.iter().filter(|version| version.file.is_some());
    found.current(files().filter(|version| version.latest).map(|version| (&version.key, version.stamp)))?;
    for version in files().filter(|version| !version.latest) {
        found.version(&version.key, version.stamp, VersionSelector::Version(version.id))?;
    }
    Ok(found.finish())
}

/// The details of open multipart uploads.
pub fn upload_details<'k>(
    view: &dyn MetaView,
    name: &BucketName,
    uploads: impl IntoIterator<Item = (&'k Key, UploadId)>,
) -> Result<ListingDetails, QueryError> {
    let mut found = Collector::new(view, name)?;
    uploads.into_iter().try_for_each(|(key, upload)| found.upload(key, upload))?;
    Ok(found.finish())
}

/// The user metadata of these `names`, for each current file of a page that was read from the same view. Whether the caller may see it is not
/// checked here.
pub fn listed_metadata(
    view: &dyn MetaView,
    name: &BucketName,
    files: &[ListedFile],
    names: &[String],
) -> Result<Vec<ListedMetadata>, QueryError> {
    let mut found = vec![Some(BTreeMap::new()); files.len()];
    let keys: Vec<&Key> = files.iter().map(|file| &file.key).collect();
    let each = |at: usize, attributes: VersionAttributes| {
        let (mut given, _) = attributes.split();
        given.user.retain(|name, _| names.contains(name));
        let bytes: usize = given.user.iter().map(|(name, value)| name.len() + value.len()).sum();
        // Who sees the metadata of an encrypted file depends on more than rights.
        found[at] = (given.encryption.is_none() && bytes <= LISTED_METADATA_MAX_BYTES).then_some(given.user);
    };
    current_attributes(view, &bucket::find(view, name)?, &keys, |_| true, each)?;
    Ok(found)
}

/// Calls `each` with the index and the attributes of those current files that have any, by one walk: a lookup for each would take as long as the
/// listing. `keys` are in order. Rows that fail `is_wanted` may be left out.
fn current_attributes(
    view: &dyn MetaView,
    bucket: &BucketRow,
    keys: &[&Key],
    is_wanted: impl Fn(&[u8]) -> bool,
    mut each: impl FnMut(usize, VersionAttributes),
) -> Result<(), StoreError> {
    if bucket.forked {
        for (index, key) in keys.iter().enumerate() {
            if let VersionLookup::File(found) = locate(view, bucket, key.as_str(), VersionSelector::Current)? {
                each(index, found.attributes);
            }
        }
        return Ok(());
    }
    let place = |key: &str| AttributesKey(CurrentKey { bucket: bucket.id, key }).encode();
    let Some((first, last)) = keys.first().zip(keys.last()) else { return Ok(()) };
    let range =
        KeyRange { start: place(first.as_str()).into_vec(), end: Some([&place(last.as_str())[..], &[0]].concat()) };
    let mut cursor = view.scan(Table::Attributes, range, ScanDirection::Forward)?;
    // All rows of the range begin with the bucket, and the key follows as it is.
    let bucket_bytes = place("").len();
    for (index, key) in keys.iter().enumerate() {
        let order = |at: &[u8]| at[bucket_bytes..].cmp(key.as_str().as_bytes());
        let mut found = cursor.row();
        if found.is_some_and(|(at, _)| order(at).is_lt()) {
            cursor.seek(&place(key.as_str()))?;
            found = cursor.row();
        }
        let Some((at, row)) = found.filter(|(at, _)| order(at).is_eq()) else { continue };
        if is_wanted(row) {
            let damaged = |reason| StoreError::row(Table::Attributes, at, reason);
            each(index, VersionAttributes::from_slice(row).map_err(damaged)?);
        }
        cursor.advance()?;
    }
    Ok(())
}

struct Collector<'a> {
    view: &'a dyn MetaView,
    bucket: BucketRow,
    /// Whether objects can belong to others than the owner of the bucket.
    has_acls: bool,
    entries: Vec<EntryDetails>,
}

impl<'a> Collector<'a> {
    fn new(view: &'a dyn MetaView, name: &BucketName) -> Result<Collector<'a>, QueryError> {
        let has_acls = bucket::bucket_access(view, name)?.is_some_and(|access| access.has_acls());
        Ok(Collector { view, bucket: bucket::find(view, name)?, has_acls, entries: Vec::new() })
    }

    /// Current versions in the order of their keys.
    fn current<'k>(&mut self, files: impl Iterator<Item = (&'k Key, Stamp)>) -> Result<(), StoreError> {
        let (keys, stamps): (Vec<&Key>, Vec<Stamp>) = files.unzip();
        // In the released form the names of both begin so. Other rows without system attributes need not be decoded.
        let mark = memchr::memmem::Finder::new("x-amz-");
        let is_wanted = |row: &[u8]| VersionAttributes::has_system(row) || mark.find(row).is_some();
        let (view, bucket) = (self.view, self.bucket);
        current_attributes(view, &bucket, &keys, is_wanted, |at, attributes| {
            self.add(keys[at], stamps[at].0, attributes)
        })
    }

    fn version(&mut self, key: &Key, stamp: Stamp, which: VersionSelector) -> Result<(), StoreError> {
        if let VersionLookup::File(found) = locate(self.view, &self.bucket, key.as_str(), which)? {
            self.add(key, stamp.0, found.attributes);
        }
        Ok(())
    }

    fn upload(&mut self, key: &Key, upload: UploadId) -> Result<(), StoreError> {
        if let Some(row) = self.view.row(&MultipartKey { bucket: self.bucket.id, key: key.to_string(), upload })? {
            self.add(key, upload.0, row.attributes);
        }
        Ok(())
    }

    fn add(&mut self, key: &Key, id: u64, attributes: VersionAttributes) {
        let (_, system) = attributes.split();
        let (owner, class) = (system.owner.filter(|_| self.has_acls), system.storage_class);
        if owner.is_some() || class.is_some() {
            self.entries.push(EntryDetails { key: key.clone(), id, owner, class });
        }
    }

    fn finish(self) -> ListingDetails {
        let mut details = ListingDetails { owner: self.bucket.tenant, entries: Vec::new() };
        details.add(self.entries);
        details
    }
}
