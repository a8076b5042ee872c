//! What commands carry: files, parts, copies, grants, keys.

use crate::auth::Receipt;
use crate::chunk::{ChunkAddress, Chunking};
use crate::encryption::StreamSalt;
use crate::file::{Attributes, Checksum, Condition, S3ETag};
use crate::ids::{Stamp, TenantId, UploadId};
use crate::limits::PARTS_MAX;
use crate::manifest::{Entry, Root};
use crate::name::{BucketName, FilePath};
use crate::version::VersionSelector;
use crate::wire::bounded::up_to_one_over;
use crate::wire::coding::{self, StripeReceipts};
use bytes::Bytes;
use serde::{Deserialize, Serialize};

/// A new version of a file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CommitFile {
    /// Which file.
    pub path: FilePath,
    /// Its bytes.
    pub content: NewContent,
    /// Root of its entries; checked against them.
    pub root: Root,
    /// Its length, in bytes; checked.
    pub length: u64,
    /// MD5, if a gateway computed it.
    pub tag: S3ETag,
    /// What is stored with it.
    pub attributes: Attributes,
    /// On the version it replaces.
    pub condition: Condition,
    /// Whether a form of a browser brought it, which events tell apart.
    pub posted: bool,
}

/// Bytes of a new version.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum NewContent {
    /// The bytes themselves, for files up to [`INLINE_MAX_BYTES`](crate::limits::INLINE_MAX_BYTES). Their root is that of one
    /// whole chunk (of none, if there are no bytes), so that it equals the root of the same bytes kept as a chunk.
    Inline(Bytes),
    /// Chunks that chunkservers hold.
    Chunks(NewChunks),
    /// The same where some are stored as stripes.
    Striped(NewChunks, Vec<StripeReceipts>),
}

impl NewContent {
    /// Chunks with these stripes, in the oldest form that can say so.
    pub fn of_chunks(chunks: NewChunks, stripes: Vec<StripeReceipts>) -> NewContent {
        if stripes.is_empty() { NewContent::Chunks(chunks) } else { NewContent::Striped(chunks, stripes) }
    }

    /// Its chunks and their stripes; `None`: it is inline.
    pub fn chunks(&self) -> Option<(&NewChunks, &[StripeReceipts])> {
        match self {
            NewContent::Inline(_) => None,
            NewContent::Chunks(chunks) => Some((chunks, &[])),
            NewContent::Striped(chunks, stripes) => Some((chunks, stripes)),
        }
    }

    /// The feature level that it needs.
    pub(super) fn level(&self) -> u16 {
        if matches!(self, NewContent::Striped(..)) { coding::LEVEL } else { 1 }
    }
}

/// Chunks of a new version.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewChunks {
    /// The staged upload that holds the full segments before `tail`.
    pub staging: Option<UploadId>,
    /// How the file was cut.
    pub chunking: Chunking,
    /// The entries after them: whole chunks, fewer than a full segment.
    pub tail: Vec<Entry>,
    /// For each different chunk in `tail`.
    pub receipts: Vec<ChunkReceipts>,
}

/// What chunkservers said about one chunk.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChunkReceipts {
    /// Which chunk.
    pub address: ChunkAddress,
    /// One from each node that holds it. None at all: the chunk's existing references are to suffice, which is only for callers that may
    /// read all of the tenant's data.
    pub receipts: Vec<Receipt>,
}

/// A copy by reference.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CopyFile {
    /// Whose bytes.
    pub from: FilePath,
    /// Which version of it.
    pub from_version: VersionSelector,
    /// On the source.
    pub from_condition: Condition,
    /// The new version's file.
    pub to: FilePath,
    /// On the version that is replaced.
    pub condition: Condition,
    /// What is stored with the new version; `None`: what the source has.
    pub attributes: Option<Attributes>,
}

/// A multipart upload, named as S3 names it: its id counts for its own file only.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MultipartRef {
    /// The file it will become.
    pub path: FilePath,
    /// Its id.
    pub upload: UploadId,
}

/// A part of a multipart upload.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CommitPart {
    /// The upload.
    pub upload: MultipartRef,
    /// Number of the part, 1 to 10,000.
    pub number: u32,
    /// Its bytes.
    pub content: NewContent,
    /// Root of its entries; checked.
    pub root: Root,
    /// Its length, in bytes; checked.
    pub length: u64,
    /// MD5 of its bytes.
    pub md5: [u8; 16],
    /// Its verified checksums, by algorithm.
    pub checksums: std::collections::BTreeMap<String, Checksum>,
    /// Of an upload that is encrypted: the salt of the stream that the part is.
    pub salt: Option<StreamSalt>,
}

/// The end of a multipart upload.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CompleteMultipart {
    /// Which.
    pub upload: MultipartRef,
    /// Parts of the file in order: number and the ETag that the client was given, without quotes.
    #[serde(deserialize_with = "up_to_one_over::<_, _, { PARTS_MAX as usize }>")]
    pub parts: Vec<(u32, String)>,
    /// On the version it replaces.
    pub condition: Condition,
    /// Verified checksums of the whole, to be stored.
    pub checksums: std::collections::BTreeMap<String, Checksum>,
}

/// What an access key may do with the files of some buckets.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Grant {
    /// In which bucket; `None`: in all of the tenant.
    pub bucket: Option<BucketName>,
    /// Only keys that start with this, up to a `/`.
    pub prefix: String,
    /// What.
    pub rights: Rights,
}

/// What the grant of [`Grant::monitoring`] is about.
const MONITORING: &str = "cairn:monitoring";

impl Grant {
    /// Lets a key see the cluster's status, and read metrics. Messages have no other place for that, so there it is a grant of no right, on a
    /// name that no one gives a file. The masters store it as a field of the key.
    pub fn monitoring() -> Grant {
        Grant { bucket: None, prefix: MONITORING.to_owned(), rights: Rights::default() }
    }

    /// Whether it is that one.
    pub fn is_monitoring(&self) -> bool {
        self.bucket.is_none() && self.prefix == MONITORING && self.rights == Rights::default()
    }
}

/// Rights on files and buckets.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Rights {
    /// Read files.
    pub read: bool,
    /// Write files.
    pub write: bool,
    /// List files.
    pub list: bool,
    /// Delete files.
    pub delete: bool,
    /// Make, remove and configure buckets.
    pub admin: bool,
}

impl Rights {
    /// All of them.
    pub const ALL: Rights = Rights { read: true, write: true, list: true, delete: true, admin: true };
}

/// An access key as it is stored.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyRecord {
    /// Its public id.
    pub access: String,
    /// Its display name.
    pub name: String,
    /// Its secret, sealed under the cluster key.
    #[serde(with = "serde_bytes")]
    pub sealed_secret: Vec<u8>,
    /// Whose buckets it sees.
    pub tenant: TenantId,
    /// Whether it has admin rights on the cluster.
    pub cluster_admin: bool,
    /// What it may do.
    pub grants: Vec<Grant>,
    /// When it was made.
    pub created: Stamp,
    /// When it ends.
    pub expires: Option<Stamp>,
}
