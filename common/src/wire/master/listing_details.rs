//! What S3 shows in listings beside names, sizes and times: owners and storage classes.
//!
//! A gateway requests them with [`CallOptions::listing_details`](super::CallOptions::listing_details). Few entries have any, so they travel
//! beside the page.

use super::{FilesPage, MasterReply, PartsPage, UploadsPage, VersionsPage};
use crate::ids::TenantId;
use crate::name::Key;
use serde::{Deserialize, Serialize};

/// A page of one of the four listings of S3.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ListingPage {
    /// Current files.
    Files(FilesPage),
    /// All versions.
    Versions(VersionsPage),
    /// Open multipart uploads.
    Uploads(UploadsPage),
    /// The parts of one of them.
    Parts(Box<PartsPage>),
}

/// Owners and storage classes of the entries of a page.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ListingDetails {
    /// The owner of the bucket, and of every entry that names no other.
    pub owner: TenantId,
    /// The entries that have an owner or a class of their own, ordered by key and id.
    pub entries: Vec<EntryDetails>,
}

/// What one version or upload has of its own.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EntryDetails {
    /// Its key.
    pub key: Key,
    /// The stamp of the version, or the id of the upload.
    pub id: u64,
    /// Its owner, if that is not the bucket's.
    pub owner: Option<TenantId>,
    /// Its storage class, if that is not the standard one.
    pub class: Option<String>,
}

impl EntryDetails {
    /// The user metadata that holds the storage class in the [released form](crate::system_attributes).
    pub const CLASS_KEY: &str = crate::system_attributes::STORAGE_CLASS_HEADER;
}

impl ListingDetails {
    /// Adds entries, in any order.
    pub fn add(&mut self, entries: Vec<EntryDetails>) {
        self.entries.extend(entries);
        self.entries.sort_by(|one, other| (&one.key, one.id).cmp(&(&other.key, other.id)));
    }

    /// The owner and the storage class of a version, by its stamp, or of an upload, by its id.
    pub fn of(&self, key: &Key, id: u64) -> (TenantId, Option<&str>) {
        match self.entries.binary_search_by(|entry| (&entry.key, entry.id).cmp(&(key, id))) {
            Ok(at) => (self.entries[at].owner.unwrap_or(self.owner), self.entries[at].class.as_deref()),
            Err(_) => (self.owner, None),
        }
    }
}

impl From<ListingPage> for MasterReply {
    fn from(page: ListingPage) -> MasterReply {
        match page {
            ListingPage::Files(page) => MasterReply::Listed(page),
            ListingPage::Versions(page) => MasterReply::Versions(page),
            ListingPage::Uploads(page) => MasterReply::Uploads(page),
            ListingPage::Parts(page) => MasterReply::Parts(*page),
        }
    }
}
