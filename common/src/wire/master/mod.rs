//! Calls to a master.

mod access;
mod acl_note;
mod dry_run;
mod error;
mod listing_details;
mod reply;
mod sealed;
mod status;
mod upgrade;

use super::command::{Command, Grant, Rights, SessionSequence};
use super::repair::CompareSlots;
use crate::auth::OpenTicket;
use crate::chunk::ChunkAddress;
use crate::event::EventPosition;
use crate::file::Condition;
use crate::ids::{NodeId, Slot, Stamp, TenantId, UploadId, WindowId};
use crate::limits::{AUDIT_ANSWER_MS, AUDIT_RECOUNT_MS, MASTER_ANSWER_MS};
use crate::membership::Roles;
use crate::name::{BucketName, FilePath, WebhookName};
use crate::old_store::OldStore;
use crate::policy::{Action, ConditionKey};
use crate::version::{VersionId, VersionSelector};
use async_trait::async_trait;
use bytes::Bytes;
use serde::{Deserialize, Serialize};

pub use crate::old_names::wire_master::*;
pub use access::{ClusterKeyStatus, Credential, JoinResponse, KeyInfo, NodeKeys};
pub use error::MasterError;
pub use listing_details::{EntryDetails, ListingDetails, ListingPage};
pub use reply::{
    BackupPage, BucketAccess, BucketInfo, BucketsPage, ChangesPage, ChunkLocation, ChunkLocationsPage, EventsPage,
    FileContent, FileEvent, FilePartsPage, FilesPage, GatewayEncryption, KeptHistory, ListedFile, ManifestPage,
    MasterReply, Opened, PartInfo, PartsInRange, PartsPage, PlacedEntry, ReadOutcome, Snapshot, UndoHistoryPage,
    UploadInfo, UploadsPage, Usage, Version, VersionsPage, WebhookInfo,
};
pub use sealed::EncryptedReply;
pub use status::{
    AuditCursor, AuditFinding, AuditPage, Heartbeat, Hold, MasterMember, MasterRole, MastersStatus, StatePosition,
    Status, UnreferencedReplica, VolumeReport,
};
pub use upgrade::{RunningNode, UpgradeOrder, UpgradeStatus};

/// A master, in this process or elsewhere. The one interface that clients, gateways and chunkservers call.
#[async_trait]
pub trait Master: Send + Sync {
    /// Sends a request on behalf of `caller`, whom the connection (or the process itself) vouches for.
    ///
    /// An error of kind `Unknown` means that a command may or may not have been executed: send it again with the same
    /// session and sequence. Dropping the future has the same meaning.
    async fn call(&self, caller: &Caller, call: MasterCall) -> Result<MasterReply, MasterError>;
}

/// The identity of a connection's peer: what it claims in the handshake, and then proves. Variants are only ever appended: they travel by
/// number, and are stored with sessions.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Caller {
    /// Not authenticated.
    Anonymous,
    /// The holder of an access key.
    Key(String),
    /// A node of the cluster, under its own handshake key.
    Node(NodeId),
    /// A master, under the handshake key of the chunkserver that it calls.
    Master,
    /// A process that came with a join token (its id); may only join.
    Joiner(String),
}

/// On whose behalf a gateway calls. Other callers act for themselves.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Actor {
    /// A request without credentials.
    Anonymous,
    /// The holder of an access key, whose signature the gateway checked.
    Key(String),
    /// A caller, with the request context that bucket policies can test.
    Asking(Box<RequestContext>),
    /// The service that stores access logs, which every gateway is a part of.
    LogDelivery(Box<RequestContext>),
}

impl Actor {
    /// The access key, if it is the holder of one.
    pub fn access(&self) -> Option<&str> {
        match self {
            Actor::Anonymous | Actor::LogDelivery(_) => None,
            Actor::Key(access) => Some(access),
            Actor::Asking(asking) => asking.access.as_deref(),
        }
    }

    /// What is known about the request that a gateway serves.
    pub fn context(&self) -> Option<&RequestContext> {
        match self {
            Actor::Anonymous | Actor::Key(_) => None,
            Actor::Asking(asking) | Actor::LogDelivery(asking) => Some(asking),
        }
    }
}

/// A gateway's client, and the context of its request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RequestContext {
    /// The access key whose signature the gateway checked; `None`: anonymous.
    pub access: Option<String>,
    /// What the request is in the words of policies. What it does not say of a call of its own follows from the call.
    pub action: Option<Action>,
    /// Whose the bucket must be; of any other's, everything is refused.
    pub owner: Option<TenantId>,
    /// What is known about the request.
    pub facts: Vec<(ConditionKey, String)>,
}

/// A request with its actor.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MasterCall {
    /// In whose name; only nodes with the gateway role may set it.
    pub actor: Option<Actor>,
    /// What.
    pub request: MasterRequest,
}

/// A request to a master. Variants are only ever appended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MasterRequest {
    /// Changes the state. Answer: [`MasterReply::Done`].
    Write {
        /// Place in the caller's session; `None` only for opening one.
        session: Option<SessionSequence>,
        /// What to do.
        command: Command,
    },
    /// The cluster's membership, if it is newer than `revision`. Answer: [`MasterReply::Membership`].
    Membership {
        /// What the caller has; 0 for nothing.
        revision: u64,
    },
    /// Tokens for writing under a window, one for every chunkserver. Answer: [`MasterReply::WriteTokens`].
    WriteTokens {
        /// An open window of the caller's session.
        window: WindowId,
        /// Where the chunks will belong.
        bucket: BucketName,
    },
    /// What is known about a bucket. Answer: [`MasterReply::Bucket`].
    Bucket {
        /// Which.
        name: BucketName,
    },
    /// Buckets of the actor's tenant, by name, a page of them. Answer: [`MasterReply::Buckets`].
    Buckets {
        /// Those after this name; `None`: from the first on.
        after: Option<BucketName>,
    },
    /// A file without its bytes. Answer: [`MasterReply::File`].
    Stat {
        /// Which.
        path: FilePath,
        /// Which version.
        version: VersionSelector,
        /// On that version.
        condition: Condition,
    },
    /// A file and how to read it, from `offset` on. Answer: [`MasterReply::Opened`].
    Open {
        /// Which.
        path: FilePath,
        /// Which version.
        version: VersionSelector,
        /// On that version.
        condition: Condition,
        /// Which bytes will be read.
        range: GetRange,
    },
    /// More of an opened file's manifest. Answer: [`MasterReply::Page`].
    Page {
        /// From the answer that opened it.
        ticket: OpenTicket,
        /// First byte that is wanted.
        offset: u64,
        /// One past the last byte that is wanted; a page may end before.
        end: u64,
    },
    /// Tokens to read a chunk of an opened file from other nodes than the page named. Answer: [`MasterReply::ReadTokens`].
    ReadTokens {
        /// From the answer that opened it.
        ticket: OpenTicket,
        /// Any byte of the entry whose chunk is wanted.
        offset: u64,
    },
    /// A page of a listing. Answer: [`MasterReply::Listed`].
    List(ListRequest),
    /// The parts of a multipart upload. Answer: [`MasterReply::Parts`].
    Parts {
        /// Its file.
        path: FilePath,
        /// Which.
        upload: UploadId,
        /// Parts after this number.
        after: u32,
        /// At most this many, up to 1,000 (0: all that a Complete may need, 10,000).
        limit: u32,
    },
    /// Open multipart uploads of a bucket, by key and then by id. Answer: [`MasterReply::Uploads`].
    Uploads {
        /// Where.
        bucket: BucketName,
        /// Only keys that start with this.
        prefix: String,
        /// Fold keys at this, after the prefix.
        delimiter: Option<String>,
        /// After this key, and after this upload of it if one is given.
        after: Option<(String, Option<UploadId>)>,
        /// At most this many, up to 1,000.
        limit: u32,
    },
    /// Gateways only: an access key with its secret, to check a signature. Answer: [`MasterReply::Credential`].
    Credential {
        /// Its id.
        access: String,
    },
    /// Makes an access key. Answer: [`MasterReply::NewKey`].
    CreateKey {
        /// Its display name.
        name: String,
        /// A given id and secret (import); `None`: made at random.
        given: Option<(String, String)>,
        /// Whether it has admin rights on the cluster.
        cluster_admin: bool,
        /// What it may do.
        grants: Vec<Grant>,
        /// Whose buckets it sees; `None`: those of its creator.
        tenant: Option<TenantId>,
        /// When it expires, in milliseconds since 1970; `None`: never.
        expires_ms: Option<u64>,
    },
    /// Removes an access key. Answer: [`MasterReply::Done`].
    DeleteKey {
        /// Its id.
        access: String,
    },
    /// All access keys of all tenants, without secrets. Answer: [`MasterReply::Keys`].
    Keys,
    /// Makes a join token. Answer: [`MasterReply::JoinToken`].
    CreateJoinToken,
    /// Admits the calling process as a node. Answer: [`MasterReply::Joined`].
    Join {
        /// Its name.
        name: String,
        /// Its failure domain.
        zone: String,
        /// Its capacity, in GiB.
        weight: u32,
        /// Where it will be reached.
        address: String,
        /// What it will do.
        roles: Roles,
    },
    /// A node reports its state. Answer: [`MasterReply::HeartbeatAck`].
    Heartbeat(Heartbeat),
    /// Replicas of each chunk of a file and their reported locations. Answer: [`MasterReply::ChunkLocations`].
    LocateChunks {
        /// Which file.
        path: FilePath,
        /// Which version.
        version: VersionSelector,
        /// First byte that is wanted; a page has at most 1,000 entries.
        offset: u64,
    },
    /// The cluster's status. Answer: [`MasterReply::Status`].
    Status,
    /// A node's TLS certificate by the cluster's own authority. Answer: [`MasterReply::Certificate`].
    Certificate {
        /// Host names and addresses that the node is reached under; at most
        /// [`CERTIFICATE_NAMES_MAX`](crate::limits::CERTIFICATE_NAMES_MAX).
        names: Vec<String>,
        /// Its public key: an uncompressed point of P-256.
        public_key: Bytes,
    },
    /// The masters' group, as its leader sees it. Answer: [`MasterReply::Masters`].
    Masters,
    /// Asks the leader to hand over to another master. Answer: [`MasterReply::Masters`], with the group before; whether it comes
    /// to that is seen by asking again.
    TransferLeader {
        /// The new leader.
        to: NodeId,
    },
    /// A chunkserver compares what it holds in a group of slots with what it should hold. Answer: [`MasterReply::Compared`].
    Compare(CompareSlots),
    /// References of a slot, for chunkservers. Answer: [`MasterReply::References`].
    References {
        /// Of which slot.
        slot: Slot,
        /// After this chunk.
        after: Option<ChunkAddress>,
    },
    /// Where chunks belong, for the chunkserver that asks. Answer: [`MasterReply::Placement`].
    Placement {
        /// Which; at most [`PLACEMENT_MAX`](crate::limits::PLACEMENT_MAX).
        chunks: Vec<ChunkAddress>,
    },
    /// Takes a node out of the ring, or back in. Answer: [`MasterReply::Done`].
    Drain {
        /// Which.
        node: NodeId,
        /// Back in.
        undo: bool,
        /// Do nothing, and say whether it would be refused.
        what_if: bool,
    },
    /// Forgets a node that no longer holds anything. Answer: [`MasterReply::Done`].
    RemoveNode {
        /// Which.
        node: NodeId,
        /// Even if it may still hold data that no other node has.
        force: bool,
    },
    /// Checks a range of the state against what nodes hold. Answer: [`MasterReply::Audited`].
    Audit {
        /// Where to begin; at the beginning the counters of the state are recomputed as well.
        from: AuditCursor,
        /// Read and hash every replica.
        deep: bool,
        /// List the unreferenced replicas.
        unreferenced: bool,
    },
    /// Begins a backup of the whole state as it is now. Answer: [`MasterReply::BackupBegun`].
    BeginBackup,
    /// A page of a backup, in order from 0 on; the last one may be asked for again. Answer: [`MasterReply::BackupPage`].
    BackupPage {
        /// From the answer that began it.
        id: u64,
        /// Which page.
        page: u64,
    },
    /// Gateways only: the rules for cross-origin access of a bucket; none, if it is not there. Answer: [`MasterReply::Cors`].
    Cors {
        /// Which bucket.
        bucket: BucketName,
    },
    /// A page of all versions of files. Answer: [`MasterReply::Versions`].
    ListVersions(ListVersions),
    /// The lengths of the parts that a file was made of. Answer: [`MasterReply::FileParts`].
    FileParts {
        /// Which file.
        path: FilePath,
        /// Which version; `None`: the current one.
        version: Option<VersionId>,
        /// Parts after this number.
        after: u32,
        /// At most this many, up to 1,000.
        limit: u32,
    },
    /// The policy of a bucket, as it was given. Answer: [`MasterReply::Policy`].
    Policy {
        /// Which bucket.
        bucket: BucketName,
    },
    /// Whether the actor may do something. Answer: [`MasterReply::Allowed`], or [`MasterError::Denied`].
    CheckAccess {
        /// In which bucket.
        bucket: BucketName,
        /// With this file, or below this prefix; `None`: with the bucket itself.
        key: Option<String>,
        /// What.
        right: Right,
        /// The same in the words of policies.
        action: Action,
    },
    /// Gateways only: what to encrypt with. Answer: [`MasterReply::Encryption`].
    Encryption {
        /// The bucket that something is to be stored in.
        bucket: Option<BucketName>,
    },
    /// Gateways only: a bucket's lifecycle rules; none, if it does not exist. Answer: [`MasterReply::Lifecycle`].
    Lifecycle {
        /// Which bucket.
        bucket: BucketName,
    },
    /// The snapshots of a bucket. Answer: [`MasterReply::Snapshots`].
    Snapshots {
        /// Which bucket.
        bucket: BucketName,
    },
    /// What happened in a bucket, as far back as its history goes, the newest first. Answer: [`MasterReply::Changes`].
    Changes {
        /// Where.
        bucket: BucketName,
        /// Only of keys that start with this.
        prefix: String,
        /// Before this change; `None`: from the last one on.
        before: Option<(Stamp, String)>,
        /// At most this many, up to 1,000. A page may have fewer, and none, and still not be the last.
        limit: u32,
    },
    /// What happened in a bucket since a position, the oldest first. Answer: [`MasterReply::Events`].
    Events {
        /// Where.
        bucket: BucketName,
        /// Only to keys that start with this.
        prefix: String,
        /// How far the caller is; `None`: it wants to know what happens from now on.
        after: Option<EventPosition>,
        /// At most this many, up to 1,000.
        limit: u32,
    },
    /// Makes a webhook, or changes it. Answer: [`MasterReply::Done`].
    SetWebhook {
        /// Its name.
        name: WebhookName,
        /// Where it is.
        url: String,
        /// The token that authenticates calls to it.
        token: Option<String>,
    },
    /// Removes a webhook. Answer: [`MasterReply::Done`].
    RemoveWebhook {
        /// Its name.
        name: WebhookName,
    },
    /// All webhooks. Answer: [`MasterReply::Webhooks`].
    Webhooks,
    /// Gateways only: what a bucket shows as a website; nothing, if it is not there. Answer: [`MasterReply::Website`].
    Website {
        /// Which bucket.
        bucket: BucketName,
    },
    /// Makes a join token for nodes with these roles, or some of them. Answer: [`MasterReply::JoinToken`].
    CreateJoinTokenFor(Roles),
    /// The names that nodes want certificates for, beside those that every node gets. Answer: [`MasterReply::CertificateNames`].
    CertificateNames,
    /// Lets a node have a certificate for more names. Answer: [`MasterReply::Done`].
    ApproveCertificateNames {
        /// Which node.
        node: NodeId,
        /// Which of the names that it wants one for.
        names: Vec<String>,
    },
    /// Progress of the cluster key rotation. Answer: [`MasterReply::ClusterKey`].
    ClusterKey,
    /// Begins to replace the cluster's key. Answer: [`MasterReply::Done`].
    RotateClusterKey,
    /// Ends it: from now on the old key is invalid. Answer: [`MasterReply::Done`].
    RetireClusterKey {
        /// Also before all that was made with the old key has run out.
        now: bool,
    },
    /// A node asks for its keys, and what it trusts. Answer: [`MasterReply::NodeKeys`].
    NodeKeys {
        /// Hash of the next key that it keeps, if it has one: BLAKE3.
        next: Option<[u8; 32]>,
    },
    /// Gives a webhook another address, and leaves its token as it is. Answer: [`MasterReply::Done`].
    MoveWebhook {
        /// Its name.
        name: WebhookName,
        /// Where it is now.
        url: String,
    },
    /// The metrics of the cluster. Answer: [`MasterReply::Metrics`]. Masters of 0.1.0 refuse it as one that they cannot read.
    Metrics,
    /// As [`MasterRequest::Changes`], and which of them took others back. Answer: [`MasterReply::UndoHistory`].
    UndoHistory {
        /// Where.
        bucket: BucketName,
        /// Only of keys that start with this.
        prefix: String,
        /// Before this change; `None`: from the last one on.
        before: Option<(Stamp, String)>,
        /// At most this many, up to 1,000. A page may have fewer, and none, and still not be the last.
        limit: u32,
    },
    /// Whose a bucket and its objects are, and whom it is shown to. Answer: [`MasterReply::BucketAccess`].
    BucketAccess {
        /// Which bucket.
        bucket: BucketName,
    },
    /// A bucket's access log target; none, if it does not exist. Answer: [`MasterReply::Logging`].
    Logging {
        /// Which bucket.
        bucket: BucketName,
    },
    /// What a request that changes something would be answered now; nothing is changed. Made by [`MasterRequest::dry_run`]. Masters of 0.1.0
    /// refuse it as one that they cannot read.
    DryRun(Bytes),
    /// Of which chunks it is known that what referred to them was removed, for chunkservers. Answer: [`MasterReply::Released`]. Masters of 0.1.0
    /// refuse this and all that follows as something that they cannot read.
    Released {
        /// Which; at most [`PLACEMENT_MAX`](crate::limits::PLACEMENT_MAX).
        chunks: Vec<ChunkAddress>,
    },
    /// How far the history of a bucket goes back. Answer: [`MasterReply::KeptHistory`].
    KeptHistory {
        /// Which bucket.
        bucket: BucketName,
    },
    /// Gateways only: the first few imports that are theirs to make. Answer: [`MasterReply::ImportJobs`].
    RunningImportJobs,
    /// A node reports which release it runs. Answer: [`MasterReply::Done`].
    Running {
        /// Its version.
        version: String,
    },
    /// Reports or controls the progress of an upgrade. Answer: [`MasterReply::Upgrade`].
    Upgrade(UpgradeOrder),
    /// Makes a join token for a node that replaces an unresponsive one. Answer: [`MasterReply::JoinToken`].
    ReplaceNode {
        /// Which.
        node: NodeId,
    },
    /// A bucket's old store; none, if the bucket does not exist. Answer: [`MasterReply::OldStore`], with the secret for gateways alone.
    OldStore {
        /// Which bucket.
        bucket: BucketName,
    },
    /// Gateways only: which names applications have changed in a bucket since its old store was set. Answer:
    /// [`MasterReply::ChangedNames`].
    ChangedNames {
        /// Which bucket.
        bucket: BucketName,
        /// At most [`CHANGED_NAMES_MAX`](crate::limits::CHANGED_NAMES_MAX): keys, or with `true` prefixes of which any key counts.
        names: Vec<(String, bool)>,
    },
    /// Sets or clears the old store that a bucket continues from. Answer: [`MasterReply::Done`].
    SetOldStore {
        /// Which bucket.
        bucket: BucketName,
        /// The store with its secret as it is; `None`: no more.
        store: Option<Box<OldStore>>,
    },
    /// The last import that gateways made into a bucket, or make. Answer: [`MasterReply::ImportJobs`], with one at most.
    ImportJob {
        /// Which bucket.
        bucket: BucketName,
    },
}

/// A right on files.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Right {
    /// To read a file.
    Read,
    /// To write one.
    Write,
    /// To list files.
    List,
    /// To delete one.
    Delete,
    /// To make, remove and configure a bucket.
    Admin,
}

impl Right {
    /// Whether it is one of `rights`.
    pub fn of(self, rights: &Rights) -> bool {
        match self {
            Right::Read => rights.read,
            Right::Write => rights.write,
            Right::List => rights.list,
            Right::Delete => rights.delete,
            Right::Admin => rights.admin,
        }
    }
}

/// Which bytes of a file to read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum GetRange {
    /// All.
    All,
    /// From the first to before the second, cut at the end of the file.
    FromTo(u64, u64),
    /// From here to the end.
    From(u64),
    /// This many at the end.
    Last(u64),
    /// The part with this number, from 1, of a file that was made of parts. Any other file is its own first part.
    Part(u32),
}

impl GetRange {
    /// The bytes of a file of `length`, not made of parts, that are wanted: start and end. `None`: not satisfiable (RFC 9110,
    /// 14.1.2).
    pub fn of(self, length: u64) -> Option<(u64, u64)> {
        match self {
            GetRange::All | GetRange::Part(1) => Some((0, length)),
            GetRange::FromTo(start, end) if start < end && start < length => Some((start, end.min(length))),
            GetRange::From(start) if start < length => Some((start, length)),
            GetRange::Last(count) if count > 0 && length > 0 => Some((length.saturating_sub(count), length)),
            _ => None,
        }
    }
}

/// A listing: one bucket, one page.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ListRequest {
    /// Where.
    pub bucket: BucketName,
    /// Only keys that start with this.
    pub prefix: String,
    /// Fold keys at the first occurrence of this after the prefix.
    pub delimiter: Option<String>,
    /// Where to resume.
    pub after: ListAfter,
    /// At most this many files and prefixes together, up to 1,000.
    pub limit: u32,
    /// As it was when everything up to this stamp had happened, and nothing after it; `None`: now.
    pub at: Option<Stamp>,
}

/// Where a listing resumes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ListAfter {
    /// At the start.
    Start,
    /// After this name, as S3's `start-after` and v1 `marker` have it: a common prefix that contains it is shown again.
    Name(String),
    /// After this name and, if it is a common prefix, after all that is in it: as a page's `next` has it.
    Token(String),
}

/// A listing of versions: one bucket, one page; by key, the newest first.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ListVersions {
    /// Where.
    pub bucket: BucketName,
    /// Only keys that start with this.
    pub prefix: String,
    /// Fold keys at the first occurrence of this after the prefix.
    pub delimiter: Option<String>,
    /// After this key or common prefix; with a version, after that version of it.
    pub after: Option<(String, Option<VersionId>)>,
    /// At most this many versions and prefixes together, up to 1,000.
    pub limit: u32,
}

impl MasterRequest {
    /// How long one master may take to answer, in milliseconds.
    pub fn answer_ms(&self) -> u64 {
        match self {
            MasterRequest::Audit { from, .. } if from.is_start() => AUDIT_RECOUNT_MS,
            MasterRequest::Audit { .. } => AUDIT_ANSWER_MS,
            _ => MASTER_ANSWER_MS,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranges_resolve_as_rfc_9110_says() {
        assert_eq!(GetRange::All.of(0), Some((0, 0)));
        assert_eq!(GetRange::FromTo(0, 5).of(3), Some((0, 3)));
        assert_eq!(GetRange::FromTo(2, 3).of(3), Some((2, 3)));
        assert_eq!(GetRange::FromTo(3, 4).of(3), None);
        assert_eq!(GetRange::FromTo(2, 2).of(3), None);
        assert_eq!(GetRange::From(3).of(3), None);
        assert_eq!(GetRange::Last(5).of(3), Some((0, 3)));
        assert_eq!(GetRange::Last(0).of(3), None);
        assert_eq!(GetRange::Last(1).of(0), None);
        assert_eq!((GetRange::Part(1).of(3), GetRange::Part(2).of(3)), (Some((0, 3)), None));
    }
}
