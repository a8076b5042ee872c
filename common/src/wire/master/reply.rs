//! What masters answer, and what files and buckets look like from outside.

use super::super::command::{CertificateName, CommandOutput};
use super::super::repair::{LeaderDirectives, Placement, ReferencePage, SlotsDiff};
use super::access::{ClusterKeyStatus, Credential, JoinResponse, KeyInfo, NodeKeys};
use super::sealed::EncryptedReply;
use super::status::{AuditPage, MastersStatus, StatePosition, Status};
use super::upgrade::UpgradeStatus;
use crate::auth::{OpenTicket, ReadToken, WriteToken};
use crate::bucket::{BucketSettings, PublicAccessBlock};
use crate::cors::CorsRule;
use crate::encryption::{Encryption, GatewayKey, StreamSalt};
use crate::event::{EventKind, EventPosition};
use crate::file::{Attributes, Checksum, ETags, FileInfo, PartChecksums};
use crate::ids::{BucketId, ManifestId, NodeId, Stamp, TenantId, UploadId};
use crate::import::ImportJob;
use crate::lifecycle::LifecycleRule;
use crate::logging::LoggedBucket;
use crate::manifest::{Entry, ManifestHead};
use crate::membership::Membership;
use crate::name::{BucketName, Key, SnapshotName, WebhookName};
use crate::old_store::OldStore;
use crate::policy::{Acl, ObjectOwnership};
use crate::version::VersionId;
use crate::website::Website;
use crate::wire::Extensible;
use crate::wire::bucket_setting::SettingReply;
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// What a master answers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MasterReply {
    /// A command was executed.
    Done(CommandOutput),
    /// The membership; `None`: the caller's is the newest.
    Membership(Option<Box<Membership>>),
    /// Tokens by node.
    WriteTokens {
        /// For every chunkserver that can be written to.
        tokens: Vec<(NodeId, WriteToken)>,
    },
    /// A bucket.
    Bucket(BucketInfo),
    /// Buckets.
    Buckets(BucketsPage),
    /// A file, or that the client has it already.
    File(Box<ReadOutcome<FileInfo>>),
    /// An opened file, or that the client has it already.
    Opened(Box<ReadOutcome<Opened>>),
    /// A page of a manifest.
    Page(ManifestPage),
    /// Tokens for further nodes, in the order in which to ask them.
    ReadTokens(Vec<(NodeId, ReadToken)>),
    /// A page of a listing.
    Listed(FilesPage),
    /// A page of parts.
    Parts(PartsPage),
    /// A page of uploads.
    Uploads(UploadsPage),
    /// An access key with its secret; `None`: there is none.
    Credential(Option<Credential>),
    /// A new access key with its secret, shown this once.
    NewKey {
        /// Its id.
        access: String,
        /// Its secret.
        secret: String,
    },
    /// Access keys.
    Keys(Vec<KeyInfo>),
    /// A join token, shown this once.
    JoinToken(String),
    /// The identity of a new node.
    Joined(JoinResponse),
    /// The newest membership revision, so that the node can ask for it.
    HeartbeatAck {
        /// Which.
        revision: u64,
        /// What the leader wants the node to know.
        orders: LeaderDirectives,
        /// Where the state is: to be said with the next heartbeat.
        state: StatePosition,
    },
    /// Where the chunks of a file are.
    ChunkLocations(ChunkLocationsPage),
    /// The cluster's status.
    Status(Box<Status>),
    /// A certificate, in PEM.
    Certificate {
        /// The authority's own, to be trusted.
        authority: String,
        /// The node's.
        certificate: String,
    },
    /// The masters' group.
    Masters(Box<MastersStatus>),
    /// How what a node holds differs from what it should.
    Compared(SlotsDiff),
    /// References of a slot.
    References(ReferencePage),
    /// Where chunks belong.
    Placement(Placement),
    /// One page of an audit.
    Audited(AuditPage),
    /// A backup is begun.
    BackupBegun {
        /// To ask for its pages by.
        id: u64,
        /// [`Header`](crate::backup::BackupHeader), encoded.
        header: Bytes,
    },
    /// A page of a backup.
    BackupPage(BackupPage),
    /// Rules for cross-origin access.
    Cors(Vec<CorsRule>),
    /// A page of versions.
    Versions(VersionsPage),
    /// Parts that a file was made of.
    FileParts(Box<FilePartsPage>),
    /// The policy of a bucket, if it has one, as it was given.
    Policy(Option<String>),
    /// Access is allowed; the bucket's tenant, if the bucket exists.
    Allowed(Option<TenantId>),
    /// What gateways encrypt with.
    Encryption(Box<GatewayEncryption>),
    /// An answer that holds secrets, on its way to the caller: see [`EncryptedReply`].
    Sealed(EncryptedReply),
    /// Lifecycle rules.
    Lifecycle(Vec<LifecycleRule>),
    /// Snapshots, the oldest first.
    Snapshots(Vec<Snapshot>),
    /// What happened in a bucket.
    Changes(ChangesPage),
    /// What happened in a bucket since a position.
    Events(EventsPage),
    /// Webhooks.
    Webhooks(Vec<WebhookInfo>),
    /// What a bucket shows as a website.
    Website(Option<Website>),
    /// The names that nodes want certificates for.
    CertificateNames(Vec<(NodeId, Vec<CertificateName>)>),
    /// Progress of the cluster key rotation.
    ClusterKey(ClusterKeyStatus),
    /// The keys of the calling node.
    NodeKeys(Box<NodeKeys>),
    /// The metrics of the cluster in the text format of Prometheus, as old as a few seconds.
    Metrics(String),
    /// What happened in a bucket, and which of it took other changes back.
    UndoHistory(UndoHistoryPage),
    /// Whose a bucket and its objects are; nothing, if it is not there.
    BucketAccess(Option<Box<BucketAccess>>),
    /// A bucket's access log target.
    Logging {
        /// Nowhere, if it is `None`.
        logged: Option<Box<LoggedBucket>>,
        /// Whether there are such lines of any bucket of the cluster.
        any: bool,
    },
    /// Of each chunk, in the order asked for, whether it is known that what referred to it was removed.
    Released(Vec<bool>),
    /// How far the history of a bucket goes back.
    KeptHistory(KeptHistory),
    /// A page of a listing with its owners and storage classes. Only for a caller that requested them.
    Detailed(Box<(super::ListingPage, super::ListingDetails)>),
    /// Progress of an upgrade.
    Upgrade(Box<UpgradeStatus>),
    /// Another answer, encoded, to something that only an access control list allowed. Only for callers that request that note.
    ByAcl(Bytes),
    /// The old store that a bucket continues from.
    OldStore {
        /// With none, if it is `None`.
        store: Option<Box<OldStore>>,
        /// Whether any bucket of the cluster does.
        any: bool,
    },
    /// Of each name, in the order asked for, whether an application has changed it here; `None`: the bucket has no old store.
    ChangedNames(Option<Vec<bool>>),
    /// Imports that run in the cluster, or have.
    ImportJobs(Vec<ImportJob>),
    /// One setting of a bucket.
    BucketSetting(Extensible<SettingReply>),
    /// The status of the cluster, and its details.
    ClusterStatus(Box<Status>, Extensible<super::StatusDetails>),
    /// Another reply, with what its type has no place for.
    Noted(Box<(super::NotedReply, Extensible<super::ReplyNotes>)>),
    /// Access keys, and where the next page begins.
    KeysPage(Vec<KeyInfo>, Extensible<super::KeyCursor>),
    /// What a gateway is to fetch from old stores.
    Fetches(Extensible<crate::wire::switch::FetchOrders>),
    /// Whether a bucket is switched.
    Switch(Extensible<crate::wire::switch::SwitchReply>),
    /// What time it is.
    Time(Extensible<super::ClusterTime>),
    /// Damaged files.
    Damage(Extensible<crate::wire::damage::DamagePage>),
    /// Chunks that a node may have missed.
    Unattested(Extensible<crate::wire::unattested::UnattestedBatch>),
    /// Heartbeats with their ages in milliseconds, and where the next page begins.
    HeartbeatsPage(Vec<(NodeId, (u64, super::Heartbeat))>, Extensible<super::NodeCursor>),
    /// The names that nodes want certificates for, and where the next page begins.
    CertificateNamesPage(Vec<(NodeId, Vec<CertificateName>)>, Extensible<super::NodeCursor>),
    /// An upload that is appended to.
    Appended(Extensible<crate::wire::appended::AppendedInfo>),
    /// To `CodeStatus`.
    CodeStatus(Extensible<crate::wire::coding::CodeStatus>),
    /// To `RecodeWork`.
    RecodeWork(Extensible<crate::wire::coding::RecodeWork>),
    /// To `LostChunks`.
    LostChunks(Extensible<crate::wire::coding::LostChunks>),
    /// To `AddDisk`.
    AddedDisk(Extensible<crate::wire::disks::AddedDisk>),
    /// To `Unreferenced`.
    Unreferenced(Extensible<crate::wire::repair::UnreferencedChunks>),
    /// To `Delegation`.
    Delegations(Extensible<crate::wire::delegation::Delegations>),
    /// To `Figures`.
    Figures(Extensible<crate::wire::figures::Figures>),
    /// To `Iam`.
    Iam(Box<Extensible<crate::iam::IamReply>>),
    /// To `AuditLog`.
    AuditLog(Extensible<crate::audit_log::AuditLogPage>),
    /// To `Membership`, with [`CallOptions::membership_changes`](super::CallOptions::membership_changes).
    MembershipChanges(Extensible<super::MembershipChanges>),
    /// To `Metrics`, with [`CallOptions::compressed_metrics`](super::CallOptions::compressed_metrics): the text as a zstd frame.
    CompressedMetrics(Bytes),
}

/// How far the history of a bucket goes back.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeptHistory {
    /// From when on it is known what was there; `None`: it has none.
    pub since: Option<Stamp>,
    /// When the oldest of it ends; `None`: nothing will.
    pub next_end: Option<Stamp>,
    /// Up to when it was dropped because the disks were nearly full, if that shortened it.
    pub given_up: Option<Stamp>,
}

/// Whose a bucket and its objects are, and whom it is shown to beside its policy.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BucketAccess {
    /// Its owner.
    pub tenant: TenantId,
    /// Whose its objects are; `None`: that was never said, and they are its owner's.
    pub ownership: Option<ObjectOwnership>,
    /// Its own access control list.
    pub acl: Acl,
    /// Its public access block.
    pub block: Option<PublicAccessBlock>,
}

impl BucketAccess {
    /// Whether access control lists count in it.
    pub fn has_acls(&self) -> bool {
        self.ownership.is_some_and(|ownership| ownership != ObjectOwnership::BucketOwnerEnforced)
    }
}

/// A retained point in time of a bucket.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Snapshot {
    /// Its name.
    pub name: SnapshotName,
    /// Its point in time: the bucket can be read as of this stamp.
    pub stamp: Stamp,
    /// How many files there were.
    pub files: u64,
    /// Their bytes.
    pub bytes: u64,
}

/// A page of what happened in a bucket, the newest first.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChangesPage {
    /// In order.
    pub changes: Vec<FileEvent>,
    /// The change before which to resume; `None`: no more is known.
    pub next: Option<(Stamp, String)>,
}

/// A page of what happened in a bucket, the newest first.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UndoHistoryPage {
    /// In order. With a stamp: the change made the file what it was then, and so took back what happened to it in between.
    pub changes: Vec<(FileEvent, Option<Stamp>)>,
    /// The change before which to resume; `None`: no more is known.
    pub next: Option<(Stamp, String)>,
}

/// A page of what happened in a bucket, the oldest first.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EventsPage {
    /// In order.
    pub changes: Vec<FileEvent>,
    /// The position reached: where to resume.
    pub next: EventPosition,
    /// Whether more may be available immediately.
    pub more: bool,
}

/// A webhook, without its token.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WebhookInfo {
    /// Its name.
    pub name: WebhookName,
    /// Where it is.
    pub url: String,
    /// Whether it is called with a token.
    pub token: bool,
    /// Buckets that have notifications for it.
    pub buckets: u64,
}

/// A change of the visible version of a file, from a stamp on.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileEvent {
    /// When.
    pub stamp: Stamp,
    /// Of which file.
    pub key: Key,
    /// Why.
    pub cause: EventKind,
    /// The version that is current afterwards, or the delete marker, in a versioned bucket.
    pub version: Option<VersionId>,
    /// Length and tags of what was there before; `None`: nothing.
    pub before: Option<(u64, ETags)>,
    /// Of what was there afterwards.
    pub after: Option<(u64, ETags)>,
}

/// A page of a backup, or what there is instead.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum BackupPage {
    /// Rows, and the BLAKE3 of these bytes.
    Rows(Bytes, [u8; 32]),
    /// There are no more.
    End,
    /// The master that began it leads no more, or has dropped it: begin again.
    Gone,
}

/// What was found, or that the client's copy is current by the condition.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ReadOutcome<T> {
    /// Here it is.
    Here(T),
    /// 304: the client's copy is current. Its facts, for the answer's headers.
    NotModified(Box<FileInfo>),
}

impl ReadOutcome<FileInfo> {
    /// What is known of the file, whether or not the client has it.
    pub fn into_info(self) -> FileInfo {
        match self {
            ReadOutcome::Here(info) => info,
            ReadOutcome::NotModified(info) => *info,
        }
    }
}

/// A bucket.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BucketInfo {
    /// Its name.
    pub name: BucketName,
    /// Its number.
    pub id: BucketId,
    /// Its owner.
    pub tenant: TenantId,
    /// When it was made.
    pub created: Stamp,
    /// The current replica count of its chunks.
    pub replicas: u8,
    /// Whether that is the cluster's number and follows it.
    pub replicas_follow: bool,
    /// What is in it.
    pub usage: Usage,
    /// How it is configured.
    pub settings: BucketSettings,
}

/// Exact counts, changed in the entries that change what they count.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Usage {
    /// Current files.
    pub files: u64,
    /// Their bytes.
    pub bytes: u64,
    /// Open multipart uploads.
    pub uploads: u64,
    /// Bytes of parts and segments that are no file yet.
    pub pending_bytes: u64,
    /// Noncurrent versions and delete markers.
    pub versions: u64,
    /// The bytes of noncurrent versions.
    pub version_bytes: u64,
    /// What is kept because it was a current file once, and no longer is: by the bucket's history and by snapshots. No quota
    /// counts it.
    pub past_files: u64,
    /// Its bytes.
    pub past_bytes: u64,
    /// Those of them that the masters keep.
    pub past_inline_bytes: u64,
}

impl Usage {
    /// Stands for counts that the caller may not see. No bucket has them: the masters keep a part of what is kept, and here nothing is. Programs that
    /// do not know it see zeros.
    pub const HIDDEN: Usage = Usage {
        files: 0,
        bytes: 0,
        uploads: 0,
        pending_bytes: 0,
        versions: 0,
        version_bytes: 0,
        past_files: 0,
        past_bytes: 0,
        past_inline_bytes: 1,
    };

    /// The counts, unless the caller may not see them.
    pub fn visible(self) -> Option<Usage> {
        Some(self).filter(|usage| *usage != Usage::HIDDEN)
    }
}

/// A file and how to read it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Opened {
    /// The version.
    pub info: FileInfo,
    /// First byte of the requested range, and one past its last. Equal for an empty file.
    pub range: (u64, u64),
    /// What its reader needs to know of the parts that it was made of.
    pub parts: PartsInRange,
    /// The bytes of the range, or where they are.
    pub content: FileContent,
}

/// Parts of an opened version, as far as a reader of a range needs to know them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PartsInRange {
    /// Of an encrypted version: where the streams within the range begin in the file, in order, and their salts. Nothing: it is one
    /// stream, whose salt is with its attributes.
    pub streams: Vec<(u64, StreamSalt)>,
    /// The checksum of the part that was asked for by its number, if it was kept.
    pub sums: Option<PartChecksums>,
}

/// Bytes of a version, or where they are.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum FileContent {
    /// The whole body, whatever the range. Its BLAKE3 is checked by the reader (P3).
    Inline {
        /// The bytes.
        bytes: Bytes,
        /// Their hash.
        hash: [u8; 32],
    },
    /// Chunks.
    Chunks {
        /// To read on with.
        ticket: OpenTicket,
        /// The manifest without its entries.
        head: ManifestHead,
        /// The first entries of the range.
        page: ManifestPage,
    },
    /// The requested range is not within the file: 416.
    Unsatisfiable,
}

/// Entries of a manifest, with what is needed to read them. Ranges of other manifests are resolved.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ManifestPage {
    /// In order, without gaps, the first one containing the requested offset.
    pub entries: Vec<PlacedEntry>,
    /// Last millisecond since 1970 at which the tokens are good.
    pub expires_ms: u64,
}

/// A range of a file: a chunk or a hole, and where the chunk can be read.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlacedEntry {
    /// Where in the file it starts, in bytes.
    pub offset: u64,
    /// What it is.
    pub entry: Entry,
    /// Nodes that should have the chunk, best first, with the right to read it there.
    pub replicas: Vec<(NodeId, ReadToken)>,
}

/// A page of a listing.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FilesPage {
    /// Files, by key.
    pub files: Vec<ListedFile>,
    /// Folded prefixes, in order.
    pub prefixes: Vec<String>,
    /// Token of the next page; `None`: this is the last.
    pub next: Option<String>,
}

/// A file in a listing.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ListedFile {
    /// Its key.
    pub key: Key,
    /// When it was committed.
    pub stamp: Stamp,
    /// Its length, in bytes.
    pub length: u64,
    /// What identifies its bytes.
    pub tags: ETags,
}

/// A page of versions.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VersionsPage {
    /// By key, the newest first.
    pub versions: Vec<Version>,
    /// Folded prefixes, in order.
    pub prefixes: Vec<String>,
    /// Where the next page starts; `None`: this is the last.
    pub next: Option<(String, Option<VersionId>)>,
}

/// A version in a listing.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Version {
    /// Its key.
    pub key: Key,
    /// Its id.
    pub id: VersionId,
    /// When it was committed.
    pub stamp: Stamp,
    /// Whether it is the newest of its key.
    pub latest: bool,
    /// Its length, in bytes, and what identifies its bytes; `None`: it is a delete marker.
    pub file: Option<(u64, ETags)>,
}

/// Buckets of a tenant.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BucketsPage {
    /// By name, without their rules for lifecycle and cross-origin access, and their websites; those that the key may see.
    pub buckets: Vec<BucketInfo>,
    /// The name to resume after; `None`: there are no more.
    pub next: Option<BucketName>,
}

/// What gateways encrypt with.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct GatewayEncryption {
    /// The key that keys of versions are sealed under. Of this cluster, for nothing else.
    pub key: [u8; 32],
    /// What the bucket that was asked about encrypts everything under, if it does. Of one that is not there: nothing.
    pub always: Option<GatewayKey>,
}

impl std::fmt::Debug for GatewayEncryption {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("GatewayEncryption").field("key", &"…").field("always", &self.always).finish()
    }
}

/// Parts that a version of a file was made of.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FilePartsPage {
    /// The version; its tag says how many parts there are.
    pub info: FileInfo,
    /// Their lengths in order, in bytes, from the part on that was asked for. None of a file that was not made of parts.
    pub lengths: Vec<u64>,
    /// Their checksums, of the algorithm that the file has one of.
    pub sums: Option<PartChecksums>,
}

/// Parts of a multipart upload.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PartsPage {
    /// In order of their numbers.
    pub parts: Vec<PartInfo>,
    /// Whether there are more.
    pub more: bool,
    /// The checksum asked for when the upload began: algorithm, and whether of the full object.
    pub checksum: Option<(String, bool)>,
    /// Of an upload that is appended to: the length of the whole, in bytes, and what will be stored with the file.
    pub appended: Option<(u64, Attributes)>,
    /// How the file will be encrypted, if it is to be.
    pub encryption: Option<Encryption>,
}

/// A part.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PartInfo {
    /// Its number.
    pub number: u32,
    /// When it was committed.
    pub stamp: Stamp,
    /// Its length, in bytes.
    pub length: u64,
    /// MD5 of its bytes.
    pub md5: [u8; 16],
    /// Its verified checksums.
    pub checksums: BTreeMap<String, Checksum>,
}

/// Open multipart uploads.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UploadsPage {
    /// By key, then by id.
    pub uploads: Vec<UploadInfo>,
    /// Folded prefixes.
    pub prefixes: Vec<String>,
    /// Key and upload to resume after; `None`: this is the last page.
    pub next: Option<(String, Option<UploadId>)>,
}

/// An open multipart upload.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UploadInfo {
    /// Its file's key.
    pub key: Key,
    /// Its id.
    pub upload: UploadId,
    /// When it began.
    pub begun: Stamp,
}

/// Where the chunks of a file are.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChunkLocationsPage {
    /// The version.
    pub info: FileInfo,
    /// Its bucket's replica count.
    pub replicas: u8,
    /// Entries from the requested offset; empty for an inline file.
    pub entries: Vec<ChunkLocation>,
    /// Whether there are more.
    pub more: bool,
    /// Whether the body is kept by the masters.
    pub inline: bool,
    /// The manifest, if there is one.
    pub manifest: Option<ManifestId>,
}

/// Where a chunk is.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChunkLocation {
    /// Where in the file it starts, in bytes.
    pub offset: u64,
    /// What it is.
    pub entry: Entry,
    /// Its owners in the newest ring.
    pub owners: Vec<NodeId>,
    /// Nodes off the ring that are known to hold it.
    pub misplaced: Vec<NodeId>,
    /// For asking the nodes themselves.
    pub tokens: Vec<(NodeId, ReadToken)>,
}
