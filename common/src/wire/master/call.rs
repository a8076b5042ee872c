//! Every request to a master, with the reply that it gets: one table.
//!
//! A row makes a variant of [`MasterRequest`], which travels by its number, and a type of the same name, which is a [`Call`]. Rows are only
//! ever appended, and take no new field.
//!
//! A feature adds one row, whose value and reply are [`Extensible`] types of its own module, as [`BucketSetting`] does.

use super::{
    AuditCursor, AuditPage, BucketInfo, BucketsPage, Call, ChangesPage, ChunkLocationsPage, ClusterKeyStatus,
    EventsPage, FilePartsPage, FilesPage, GatewayEncryption, GetRange, JoinResponse, KeyInfo, ListRequest,
    ManifestPage, MasterError, MasterReply, MasterReply as R, MastersStatus, Opened, PartsPage, ReadOutcome, Right,
    Snapshot, StatePosition, UndoHistoryPage, UpgradeOrder, UpgradeStatus, UploadsPage, VersionsPage, WebhookInfo,
};
use crate::audit_log::{AuditLogPage, SearchAuditLog};
use crate::auth::{OpenTicket, ReadToken, WriteToken};
use crate::bucket_setting::SettingValue;
use crate::chunk::ChunkAddress;
use crate::cors::CorsRule;
use crate::event::EventPosition;
use crate::file::{Condition, FileInfo};
use crate::iam::{IamReply, IamRequest};
use crate::ids::{NodeId, Slot, Stamp, TenantId, UploadId, WindowId};
use crate::lifecycle::LifecycleRule;
use crate::logging::LoggedBucket;
use crate::membership::{self, Roles};
use crate::name::{BucketName, FilePath, WebhookName};
use crate::policy::Action;
use crate::version::{VersionId, VersionSelector};
use crate::wire::Extensible;
use crate::wire::abandoned::AbandonChunks;
use crate::wire::appended::{AppendedInfo, GetAppended};
use crate::wire::bucket_setting::GetSetting;
use crate::wire::coding;
use crate::wire::command::{CertificateName, Command, CommandOutput, Grant, SessionSequence};
use crate::wire::damage::{DamagePage, FindDamage};
use crate::wire::delegation::{DelegationRequest, Delegations};
use crate::wire::figures;
use crate::wire::repair::{self, CompareSlots, LeaderDirectives, ReferencePage, SlotsDiff};
use crate::wire::switch::{FetchOrders, FetchProgress, GetSwitch, NameState};
use crate::wire::unattested::{GetUnattested, UnattestedBatch};
use crate::{import, old_store, website};
use bytes::Bytes;
use serde::{Deserialize, Serialize};

/// A row is a variant as in an enum, then `-> Reply { pattern => value }`: the [`MasterReply`] that answers it, and what a caller gets of that.
macro_rules! requests {
    ($(
        $(#[$doc:meta])* $name:ident $({ $($fields:tt)* })? $(($value:ty))? -> $reply:ty { $pattern:pat => $taken:expr }
    )*) => {
        /// A request to a master, as it travels. Send the type of the same name in [`call`](super::call), which knows its reply.
        #[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
        pub enum MasterRequest {
            $($(#[$doc])* $name $({ $($fields)* })? $(($value))?,)*
        }

        $(
            request_type!($(#[$doc])* $name $({ $($fields)* })? $(($value))?);

            impl Call for $name {
                type Reply = $reply;

                fn reply(reply: MasterReply) -> Result<$reply, MasterError> {
                    match reply.into_released() {
                        $pattern => Ok($taken),
                        #[allow(unreachable_patterns, reason = "a dry run can get any reply")]
                        _ => Err(MasterError::wrong_reply()),
                    }
                }
            }
        )*
    };
}

/// The type of a row, in each of the three forms that a variant can have.
macro_rules! request_type {
    ($(#[$doc:meta])* $name:ident) => {
        $(#[$doc])*
        #[derive(Clone, Debug)]
        pub struct $name;

        impl From<$name> for MasterRequest {
            fn from(_: $name) -> MasterRequest {
                MasterRequest::$name
            }
        }
    };
    ($(#[$doc:meta])* $name:ident($value:ty)) => {
        $(#[$doc])*
        #[derive(Clone, Debug)]
        pub struct $name(pub $value);

        impl From<$name> for MasterRequest {
            fn from(call: $name) -> MasterRequest {
                MasterRequest::$name(call.0)
            }
        }
    };
    ($(#[$doc:meta])* $name:ident { $($(#[$field_doc:meta])* $field:ident: $type:ty,)* }) => {
        $(#[$doc])*
        #[derive(Clone, Debug)]
        pub struct $name {
            $($(#[$field_doc])* pub $field: $type,)*
        }

        impl From<$name> for MasterRequest {
            fn from(call: $name) -> MasterRequest {
                MasterRequest::$name { $($field: call.$field),* }
            }
        }
    };
}

requests! {
    /// Changes the state.
    Write {
        /// Place in the caller's session; `None` only for opening one.
        session: Option<SessionSequence>,
        /// What to do.
        command: Command,
    } -> CommandOutput { R::Done(output) => output }

    /// The cluster's membership, if it is newer than `revision`.
    Membership {
        /// What the caller has; 0 for nothing.
        revision: u64,
    } -> Option<Box<membership::Membership>> { R::Membership(newer) => newer }

    /// Tokens for writing under a window, one for every chunkserver.
    WriteTokens {
        /// An open window of the caller's session.
        window: WindowId,
        /// Where the chunks will belong.
        bucket: BucketName,
    } -> Vec<(NodeId, WriteToken)> { R::WriteTokens { tokens } => tokens }

    /// What is known about a bucket.
    Bucket {
        /// Which.
        name: BucketName,
    } -> BucketInfo { R::Bucket(info) => info }

    /// Buckets of the actor's tenant, by name, a page of them.
    Buckets {
        /// Those after this name; `None`: from the first on.
        after: Option<BucketName>,
    } -> BucketsPage { R::Buckets(page) => page }

    /// A file without its bytes.
    Stat {
        /// Which.
        path: FilePath,
        /// Which version.
        version: VersionSelector,
        /// On that version.
        condition: Condition,
    } -> ReadOutcome<FileInfo> { R::File(found) => *found }

    /// A file and how to read it, from `offset` on.
    Open {
        /// Which.
        path: FilePath,
        /// Which version.
        version: VersionSelector,
        /// On that version.
        condition: Condition,
        /// Which bytes will be read.
        range: GetRange,
    } -> Box<ReadOutcome<Opened>> { R::Opened(opened) => opened }

    /// More of an opened file's manifest.
    Page {
        /// From the answer that opened it.
        ticket: OpenTicket,
        /// First byte that is wanted.
        offset: u64,
        /// One past the last byte that is wanted; a page may end before.
        end: u64,
    } -> ManifestPage { R::Page(page) => page }

    /// Tokens to read a chunk of an opened file from other nodes than the page named.
    ReadTokens {
        /// From the answer that opened it.
        ticket: OpenTicket,
        /// Any byte of the entry whose chunk is wanted.
        offset: u64,
    } -> Vec<(NodeId, ReadToken)> { R::ReadTokens(tokens) => tokens }

    /// A page of a listing.
    List(ListRequest) -> FilesPage { R::Listed(page) => page }

    /// The parts of a multipart upload.
    Parts {
        /// Its file.
        path: FilePath,
        /// Which.
        upload: UploadId,
        /// Parts after this number.
        after: u32,
        /// At most this many, up to 1,000 (0: all that a Complete may need, 10,000).
        limit: u32,
    } -> PartsPage { R::Parts(page) => page }

    /// Open multipart uploads of a bucket, by key and then by id.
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
    } -> UploadsPage { R::Uploads(page) => page }

    /// Gateways only: an access key with its secret, to check a signature.
    Credential {
        /// Its id.
        access: String,
    } -> Option<super::Credential> { R::Credential(credential) => credential }

    /// Makes an access key.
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
    } -> (String, String) { R::NewKey { access, secret } => (access, secret) }

    /// Removes an access key.
    DeleteKey {
        /// Its id.
        access: String,
    } -> CommandOutput { R::Done(output) => output }

    /// All access keys of all tenants, without secrets, if they fit into one frame. [`KeysPage`] has no such limit.
    Keys -> Vec<KeyInfo> { R::Keys(keys) => keys }

    /// Makes a join token.
    CreateJoinToken -> String { R::JoinToken(token) => token }

    /// Admits the calling process as a node.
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
    } -> JoinResponse { R::Joined(joined) => joined }

    /// A node reports its state.
    Heartbeat(super::Heartbeat) -> (u64, LeaderDirectives, StatePosition) {
        R::HeartbeatAck { revision, orders, state } => (revision, orders, state)
    }

    /// Replicas of each chunk of a file and their reported locations.
    LocateChunks {
        /// Which file.
        path: FilePath,
        /// Which version.
        version: VersionSelector,
        /// First byte that is wanted; a page has at most 1,000 entries.
        offset: u64,
    } -> ChunkLocationsPage { R::ChunkLocations(page) => page }

    /// The cluster's status.
    Status -> super::Status { R::Status(status) => *status }

    /// A node's TLS certificate by the cluster's own authority.
    Certificate {
        /// Host names and addresses that the node is reached under; at most
        /// [`CERTIFICATE_NAMES_MAX`](crate::limits::CERTIFICATE_NAMES_MAX).
        names: Vec<String>,
        /// Its public key: an uncompressed point of P-256.
        public_key: Bytes,
    } -> (String, String) { R::Certificate { authority, certificate } => (authority, certificate) }

    /// The masters' group, as its leader sees it.
    Masters -> MastersStatus { R::Masters(group) => *group }

    /// Asks the leader to hand over to another master. The reply is the group before; whether it comes
    /// to that is seen by asking again.
    TransferLeader {
        /// The new leader.
        to: NodeId,
    } -> MastersStatus { R::Masters(group) => *group }

    /// A chunkserver compares what it holds in a group of slots with what it should hold.
    Compare(CompareSlots) -> SlotsDiff { R::Compared(diff) => diff }

    /// References of a slot, for chunkservers.
    References {
        /// Of which slot.
        slot: Slot,
        /// After this chunk.
        after: Option<ChunkAddress>,
    } -> ReferencePage { R::References(page) => page }

    /// Where chunks belong, for the chunkserver that asks.
    Placement {
        /// Which; at most [`PLACEMENT_MAX`](crate::limits::PLACEMENT_MAX).
        chunks: Vec<ChunkAddress>,
    } -> repair::Placement { R::Placement(placement) => placement }

    /// Takes a node out of the ring, or back in.
    Drain {
        /// Which.
        node: NodeId,
        /// Back in.
        undo: bool,
        /// Do nothing, and say whether it would be refused.
        what_if: bool,
    } -> CommandOutput { R::Done(output) => output }

    /// Forgets a node that no longer holds anything.
    RemoveNode {
        /// Which.
        node: NodeId,
        /// Even if it may still hold data that no other node has.
        force: bool,
    } -> CommandOutput { R::Done(output) => output }

    /// Checks a range of the state against what nodes hold.
    Audit {
        /// Where to begin; at the beginning the counters of the state are recomputed as well.
        from: AuditCursor,
        /// Read and hash every replica.
        deep: bool,
        /// List the unreferenced replicas.
        unreferenced: bool,
    } -> AuditPage { R::Audited(page) => page }

    /// Begins a backup of the whole state as it is now.
    BeginBackup -> (u64, Bytes) { R::BackupBegun { id, header } => (id, header) }

    /// A page of a backup, in order from 0 on; the last one may be asked for again.
    BackupPage {
        /// From the answer that began it.
        id: u64,
        /// Which page.
        page: u64,
    } -> super::BackupPage { R::BackupPage(page) => page }

    /// Gateways only: the rules for cross-origin access of a bucket; none, if it is not there.
    Cors {
        /// Which bucket.
        bucket: BucketName,
    } -> Vec<CorsRule> { R::Cors(rules) => rules }

    /// A page of all versions of files.
    ListVersions(super::ListVersions) -> VersionsPage { R::Versions(page) => page }

    /// The lengths of the parts that a file was made of.
    FileParts {
        /// Which file.
        path: FilePath,
        /// Which version; `None`: the current one.
        version: Option<VersionId>,
        /// Parts after this number.
        after: u32,
        /// At most this many, up to 1,000.
        limit: u32,
    } -> FilePartsPage { R::FileParts(page) => *page }

    /// The policy of a bucket, as it was given.
    Policy {
        /// Which bucket.
        bucket: BucketName,
    } -> Option<String> { R::Policy(policy) => policy }

    /// Whether the actor may do something. If not: [`MasterError::Denied`].
    CheckAccess {
        /// In which bucket.
        bucket: BucketName,
        /// With this file, or below this prefix; `None`: with the bucket itself.
        key: Option<String>,
        /// What.
        right: Right,
        /// The same in the words of policies.
        action: Action,
    } -> Option<TenantId> { R::Allowed(owner) => owner }

    /// Gateways only: what to encrypt with.
    Encryption {
        /// The bucket that something is to be stored in.
        bucket: Option<BucketName>,
    } -> GatewayEncryption { R::Encryption(encryption) => *encryption }

    /// Gateways only: a bucket's lifecycle rules; none, if it does not exist.
    Lifecycle {
        /// Which bucket.
        bucket: BucketName,
    } -> Vec<LifecycleRule> { R::Lifecycle(rules) => rules }

    /// The snapshots of a bucket.
    Snapshots {
        /// Which bucket.
        bucket: BucketName,
    } -> Vec<Snapshot> { R::Snapshots(snapshots) => snapshots }

    /// What happened in a bucket, as far back as its history goes, the newest first.
    Changes {
        /// Where.
        bucket: BucketName,
        /// Only of keys that start with this.
        prefix: String,
        /// Before this change; `None`: from the last one on.
        before: Option<(Stamp, String)>,
        /// At most this many, up to 1,000. A page may have fewer, and none, and still not be the last.
        limit: u32,
    } -> ChangesPage { R::Changes(page) => page }

    /// What happened in a bucket since a position, the oldest first.
    Events {
        /// Where.
        bucket: BucketName,
        /// Only to keys that start with this.
        prefix: String,
        /// How far the caller is; `None`: it wants to know what happens from now on.
        after: Option<EventPosition>,
        /// At most this many, up to 1,000.
        limit: u32,
    } -> EventsPage { R::Events(page) => page }

    /// Makes a webhook, or changes it.
    SetWebhook {
        /// Its name.
        name: WebhookName,
        /// Where it is.
        url: String,
        /// The token that authenticates calls to it.
        token: Option<String>,
    } -> CommandOutput { R::Done(output) => output }

    /// Removes a webhook.
    RemoveWebhook {
        /// Its name.
        name: WebhookName,
    } -> CommandOutput { R::Done(output) => output }

    /// All webhooks.
    Webhooks -> Vec<WebhookInfo> { R::Webhooks(webhooks) => webhooks }

    /// Gateways only: what a bucket shows as a website; nothing, if it is not there.
    Website {
        /// Which bucket.
        bucket: BucketName,
    } -> Option<website::Website> { R::Website(website) => website }

    /// Makes a join token for nodes with these roles, or some of them.
    CreateJoinTokenFor(Roles) -> String { R::JoinToken(token) => token }

    /// The names that nodes want certificates for, beside those that every node gets, if they fit into one frame.
    CertificateNames -> Vec<(NodeId, Vec<CertificateName>)> { R::CertificateNames(names) => names }

    /// Lets a node have a certificate for more names.
    ApproveCertificateNames {
        /// Which node.
        node: NodeId,
        /// Which of the names that it wants one for.
        names: Vec<String>,
    } -> CommandOutput { R::Done(output) => output }

    /// Progress of the cluster key rotation.
    ClusterKey -> ClusterKeyStatus { R::ClusterKey(status) => status }

    /// Begins to replace the cluster's key.
    RotateClusterKey -> CommandOutput { R::Done(output) => output }

    /// Ends it: from now on the old key is invalid.
    RetireClusterKey {
        /// Also before all that was made with the old key has run out.
        now: bool,
    } -> CommandOutput { R::Done(output) => output }

    /// A node asks for its keys, and what it trusts.
    NodeKeys {
        /// Hash of the next key that it keeps, if it has one: BLAKE3.
        next: Option<[u8; 32]>,
    } -> super::NodeKeys { R::NodeKeys(keys) => *keys }

    /// Gives a webhook another address, and leaves its token as it is.
    MoveWebhook {
        /// Its name.
        name: WebhookName,
        /// Where it is now.
        url: String,
    } -> CommandOutput { R::Done(output) => output }

    /// The metrics of the cluster. Masters of 0.1.0 refuse it as one that they cannot read.
    Metrics -> String { reply => super::metrics::text_of(reply)? }

    /// As [`MasterRequest::Changes`], and which of them took others back.
    UndoHistory {
        /// Where.
        bucket: BucketName,
        /// Only of keys that start with this.
        prefix: String,
        /// Before this change; `None`: from the last one on.
        before: Option<(Stamp, String)>,
        /// At most this many, up to 1,000. A page may have fewer, and none, and still not be the last.
        limit: u32,
    } -> UndoHistoryPage { R::UndoHistory(page) => page }

    /// Whose a bucket and its objects are, and whom it is shown to.
    BucketAccess {
        /// Which bucket.
        bucket: BucketName,
    } -> Option<super::BucketAccess> { R::BucketAccess(access) => access.map(|access| *access) }

    /// A bucket's access log target; none, if it does not exist.
    Logging {
        /// Which bucket.
        bucket: BucketName,
    } -> (Option<LoggedBucket>, bool) { R::Logging { logged, any } => (logged.map(|logged| *logged), any) }

    /// What a request that changes something would be answered now; nothing is changed. Made by [`MasterRequest::dry_run`]. Masters of 0.1.0
    /// refuse it as one that they cannot read.
    DryRun(Bytes) -> MasterReply { reply => reply }

    /// Of which chunks it is known that what referred to them was removed, for chunkservers. Masters of 0.1.0
    /// refuse this and all that follows as something that they cannot read.
    Released {
        /// Which; at most [`PLACEMENT_MAX`](crate::limits::PLACEMENT_MAX).
        chunks: Vec<ChunkAddress>,
    } -> Vec<bool> { R::Released(released) => released }

    /// How far the history of a bucket goes back.
    KeptHistory {
        /// Which bucket.
        bucket: BucketName,
    } -> super::KeptHistory { R::KeptHistory(kept) => kept }

    /// Gateways only: the first few imports that are theirs to make.
    RunningImportJobs -> Vec<import::ImportJob> { R::ImportJobs(jobs) => jobs }

    /// A node of 0.2.0 reports which release it runs.
    Running {
        /// Its version.
        version: String,
    } -> CommandOutput { R::Done(output) => output }

    /// Reports or controls the progress of an upgrade.
    Upgrade(UpgradeOrder) -> UpgradeStatus { R::Upgrade(status) => *status }

    /// Makes a join token for a node that replaces an unresponsive one.
    ReplaceNode {
        /// Which.
        node: NodeId,
    } -> String { R::JoinToken(token) => token }

    /// A bucket's old store; none, if the bucket does not exist. Only gateways get its secret.
    OldStore {
        /// Which bucket.
        bucket: BucketName,
    } -> (Option<old_store::OldStore>, bool) { R::OldStore { store, any } => (store.map(|store| *store), any) }

    /// Gateways only: which names applications have changed in a bucket since its old store was set.
    ChangedNames {
        /// Which bucket.
        bucket: BucketName,
        /// At most [`CHANGED_NAMES_MAX`](crate::limits::CHANGED_NAMES_MAX): keys, or with `true` prefixes of which any key counts.
        names: Vec<(String, bool)>,
    } -> Option<Vec<bool>> { R::ChangedNames(changed) => changed }

    /// Sets or clears the old store that a bucket continues from.
    SetOldStore {
        /// Which bucket.
        bucket: BucketName,
        /// The store with its secret as it is; `None`: no more.
        store: Option<Box<old_store::OldStore>>,
    } -> CommandOutput { R::Done(output) => output }

    /// The last import that gateways made into a bucket, or make.
    ImportJob {
        /// Which bucket.
        bucket: BucketName,
    } -> Option<import::ImportJob> { R::ImportJobs(jobs) => jobs.into_iter().next() }

    /// One setting of a bucket. Masters of 0.2.0 refuse it as one that they cannot read.
    BucketSetting(Extensible<GetSetting>) -> SettingValue { R::BucketSetting(reply) => reply.0.value }

    /// A node reports about itself. Masters of 0.2.0 refuse it as one that they cannot read, and take [`Running`].
    Report(Extensible<super::NodeReport>) -> CommandOutput { R::Done(output) => output }

    /// The cluster's status with its details. Masters of 0.2.0 refuse it as one that they cannot read, and answer [`Status`].
    ClusterStatus -> super::ClusterStatus {
        R::ClusterStatus(status, details) => super::ClusterStatus { status: *status, details: details.0 }
    }

    /// A page of all access keys, without secrets. Masters of 0.2.0 refuse it as one that they cannot read, and answer [`Keys`].
    KeysPage(Extensible<super::KeyCursor>) -> (Vec<KeyInfo>, Option<String>) {
        R::KeysPage(keys, next) => (keys, next.0.after)
    }

    /// Gateways only, to the leader: the names that changes wait for. Masters of 0.2.0 refuse it as one that they cannot read.
    Fetches(Extensible<FetchProgress>) -> FetchOrders { R::Fetches(orders) => orders.0 }

    /// Whether a bucket is switched. Masters of 0.2.0 refuse it as one that they cannot read.
    Switch(Extensible<GetSwitch>) -> Option<Vec<NameState>> { R::Switch(reply) => reply.0.names }

    /// What time it is. Masters of 0.2.0 refuse it as one that they cannot read.
    Time -> super::ClusterTime { R::Time(time) => time.0 }

    /// A page of damaged files. Masters of 0.2.0 refuse it as one that they cannot read.
    Damage(Extensible<FindDamage>) -> DamagePage { R::Damage(page) => page.0 }

    /// A chunkserver asks the leader which writes it may have missed. Masters of 0.2.0 refuse it as one that they cannot read.
    Unattested(Extensible<GetUnattested>) -> UnattestedBatch { R::Unattested(batch) => batch.0 }

    /// The heartbeats that [`ClusterStatus`] had no room for. Masters of 0.2.0 refuse it as one that they cannot read.
    HeartbeatsPage(Extensible<super::NodeCursor>) -> (Vec<(NodeId, (u64, super::Heartbeat))>, super::NodeCursor) {
        R::HeartbeatsPage(heartbeats, next) => (heartbeats, next.0)
    }

    /// A page of [`CertificateNames`]. Masters of 0.2.0 refuse it as one that they cannot read.
    CertificateNamesPage(Extensible<super::NodeCursor>) -> (Vec<(NodeId, Vec<CertificateName>)>, super::NodeCursor) {
        R::CertificateNamesPage(names, next) => (names, next.0)
    }

    /// A writer names chunks that it will not commit. Masters of 0.2.0 refuse it as one that they cannot read.
    Abandon(Extensible<AbandonChunks>) -> CommandOutput { R::Done(output) => output }

    /// An upload that is appended to. Masters of 0.2.0 refuse it as one that they cannot read.
    Appended(Extensible<GetAppended>) -> AppendedInfo { R::Appended(info) => info.0 }
    /// How chunks are stored, and how far their conversion is.
    CodeStatus(Extensible<coding::GetCodeStatus>) -> coding::CodeStatus { R::CodeStatus(status) => status.0 }
    /// Chunks to convert.
    RecodeWork(Extensible<coding::GetRecodeWork>) -> coding::RecodeWork { R::RecodeWork(work) => work.0 }
    /// The right to write them, for each chunkserver.
    RecodeTokens(Extensible<coding::GetRecodeTokens>) -> Vec<(NodeId, WriteToken)> { R::WriteTokens { tokens } => tokens }
    /// The chunks of replicas and fragments that are lost.
    LostChunks(Extensible<coding::GetLostChunks>) -> Vec<ChunkAddress> { R::LostChunks(lost) => lost.0.chunks }

    /// Has a node that runs put a disk into service. Durable on return.
    AddDisk(Extensible<crate::wire::disks::AddDisk>) -> crate::wire::disks::AddedDisk { R::AddedDisk(disk) => disk.0 }
    /// Chunks that a node may hold though nothing refers to them. Masters of 0.2.0 refuse it as one that they cannot read.
    Unreferenced(Extensible<crate::wire::repair::GetUnreferenced>) -> Vec<ChunkAddress> { R::Unreferenced(found) => found.0.chunks }

    /// Makes, ends, finds or lists sign-ins and shares. Masters of 0.2.0 refuse it, and the next two, as one that they cannot read.
    Delegation(Extensible<DelegationRequest>) -> Delegations { R::Delegations(found) => found.0 }
    /// The caller's own access key.
    Identity -> Option<KeyInfo> { R::Keys(keys) => keys.into_iter().next() }
    /// The figures of the last hour.
    Figures -> figures::Figures { R::Figures(figures) => figures.0 }

    /// About users, groups, roles, policies, providers and their keys. Masters of 0.2.0 refuse it, and the next, as one that they cannot read.
    Iam(Box<Extensible<IamRequest>>) -> IamReply { R::Iam(reply) => reply.0 }
    /// Records of administrative changes.
    AuditLog(Extensible<SearchAuditLog>) -> AuditLogPage { R::AuditLog(page) => page.0 }
}
