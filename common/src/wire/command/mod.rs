//! Commands: everything that changes the masters' state. A log entry is a batch of them.

mod acl;
mod authorization;
mod batch;
mod content;
mod file_import;
mod outcome;
mod purge;
mod ruling;
mod secret;
mod take_back;
mod take_in;

pub use acl::AclChange;
pub use authorization::{AuthorizationSnapshot, TagsDigest};
pub use batch::BatchItem;
pub use content::{
    ChunkReceipts, CommitFile, CommitPart, CompleteMultipart, CopyFile, Grant, KeyRecord, MultipartRef, NewChunks,
    NewContent, Rights,
};
pub use file_import::{FileImport, ImportedChange, Origin};
pub use outcome::{CommandOutput, CommandResult, Committed, DeleteOutcome, Refusal};
pub use purge::PurgeUnchanged;
pub use ruling::{Ruling, SystemDigest};
pub use secret::{CertificateName, ResealedSecret, SealedClusterKeys, SecretChange, SecretPlace};
pub use take_back::{TakeBack, TakeBackStep};
pub use take_in::{NewerDisk, NewerNode, TakeIn};

use crate::bucket::{BucketChange, Tags};
use crate::chunk::{ChunkAddress, Chunking};
use crate::event::EventPosition;
use crate::file::{Attributes, Condition};
use crate::ids::{BootCount, BucketId, Epoch, NodeId, SessionId, Stamp, TenantId, UploadId, VolumeId, WindowId};
use crate::import::ImportJob;
use crate::lifecycle::DayLength;
use crate::limits::CHANGES_MAX;
use crate::logging::BucketLogging;
use crate::manifest::Entry;
use crate::membership::Roles;
use crate::name::{BucketName, FilePath, Key, SnapshotName, WebhookName};
use crate::notify::Webhook;
pub use crate::old_names::wire_command::*;
use crate::old_store::OldStore;
use crate::version::{LockChange, VersionId};
use crate::wire::Extensible;
use crate::wire::abandoned::AbandonedChunks;
use crate::wire::bounded::up_to_one_over;
use crate::wire::bucket_setting::SetSetting;
use crate::wire::coding;
use serde::{Deserialize, Serialize};

/// A command and what makes its retry exact.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Envelope {
    /// The conversation it belongs to; `None` for commands that open one or come from the leader itself.
    pub session: Option<SessionSequence>,
    /// What to do.
    pub command: Command,
    /// What its authorization was based on; `None` for commands from the leader itself. Set by the authorizing master, never
    /// taken from outside.
    #[serde(with = "ruling")]
    pub judged: Option<AuthorizationSnapshot>,
}

/// Place of a command in a session.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SessionSequence {
    /// Which session.
    pub session: SessionId,
    /// Number of the command, from 1. A second command with the same number gets the answer of the first; one below a
    /// `lowest` that was seen is [`Refusal::SessionEnded`]: its answer is forgotten, so it is never executed.
    pub sequence: u64,
    /// The client has answers for all numbers below this one; theirs are forgotten.
    pub lowest: u64,
}

/// Everything that changes the state. Variants are only ever appended; a node that meets one it does not know stops.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Command {
    /// Starts a session that ends `ttl_ms` after its last renewal. Answer: [`CommandOutput::Session`].
    OpenSession {
        /// Life without renewal, in milliseconds.
        ttl_ms: u64,
        /// Who may use it. Set by the master that takes the call, whatever the client wrote.
        owner: super::master::Caller,
    },
    /// Prolongs a session. Answer: [`CommandOutput::Session`].
    RenewSession {
        /// Which.
        session: SessionId,
    },
    /// Ends a session and its windows. Answer: [`CommandOutput::Nothing`].
    EndSession {
        /// Which.
        session: SessionId,
    },
    /// Leader: ends those of these sessions that have expired. Answer: [`CommandOutput::Nothing`].
    ExpireSessions {
        /// Candidates.
        sessions: Vec<SessionId>,
    },
    /// Opens an upload window in the session of the envelope. Answer: [`CommandOutput::Window`].
    OpenWindow,
    /// Closes a window of the session of the envelope. Answer: [`CommandOutput::Nothing`].
    CloseWindow {
        /// Which.
        window: WindowId,
    },
    /// Makes a bucket. Answer: [`CommandOutput::Bucket`]; of an existing one of the same tenant: [`Refusal::BucketExists`].
    CreateBucket {
        /// Its name.
        name: BucketName,
        /// Its owner.
        tenant: TenantId,
        /// Replica count; `None`: the cluster's default, whatever it becomes.
        replicas: Option<u8>,
        /// Whether it keeps versions that can be locked, from the start.
        lock: bool,
    },
    /// Removes an empty bucket. Answer: [`CommandOutput::Nothing`].
    DeleteBucket {
        /// Its name.
        name: BucketName,
    },
    /// Makes a new version of a file. Answer: [`CommandOutput::Committed`].
    CommitFile(Box<CommitFile>),
    /// Deletes files, each independently; in a versioned bucket, it creates a delete marker instead. Answer:
    /// [`CommandOutput::Deleted`].
    DeleteFiles {
        /// Where.
        bucket: BucketName,
        /// Which, at most 1,000, each with the condition for its removal.
        #[serde(deserialize_with = "up_to_one_over::<_, _, CHANGES_MAX>")]
        files: Vec<(Key, Condition)>,
    },
    /// Makes a new version of `to` with the bytes of `from`, by reference. Answer: [`CommandOutput::Committed`].
    CopyFile(Box<CopyFile>),
    /// Moves a file within a bucket in one step. Answer: [`CommandOutput::Committed`].
    RenameFile {
        /// Where it is.
        from: FilePath,
        /// Where it will be; must be in the same bucket.
        to: Key,
        /// On the version at `from`.
        from_condition: Condition,
        /// On the version at `to`.
        condition: Condition,
    },
    /// Begins an upload of more than one segment. Answer: [`CommandOutput::Upload`].
    BeginStaging {
        /// Where the chunks will belong.
        bucket: BucketName,
        /// How the file is cut.
        chunking: Chunking,
    },
    /// Appends a full segment to a staged upload; its chunks become references. Answer: [`CommandOutput::Appended`]. Appending a
    /// segment that already exists changes nothing if it is the same.
    AppendSegment {
        /// Which upload.
        staging: UploadId,
        /// Number of the segment, from 0.
        index: u32,
        /// Exactly [`SEGMENT_ENTRIES`](crate::limits::SEGMENT_ENTRIES) whole chunks.
        entries: Vec<Entry>,
        /// For each different chunk among them that the upload did not reference before.
        receipts: Vec<ChunkReceipts>,
    },
    /// Gives a staged upload up. Answer: [`CommandOutput::Nothing`], also if it is gone.
    AbortStaging {
        /// Which.
        staging: UploadId,
    },
    /// Begins a multipart upload. Answer: [`CommandOutput::Upload`].
    BeginMultipart {
        /// The file it will become.
        path: FilePath,
        /// What will be stored with it.
        attributes: Attributes,
        /// Name of the checksum algorithm asked for, as S3 spells it, and whether it is of the full object.
        checksum: Option<(String, bool)>,
        /// Of an upload that is appended to: the length of the whole, in bytes. Its parts, of any size, come one after the
        /// other and stay as they are, so that the client knows where the next begins; it becomes a file only at this
        /// length, and expires after [`APPENDED_UPLOAD_MS`](crate::limits::APPENDED_UPLOAD_MS).
        length: Option<u64>,
        /// A condition on the version that the upload replaces, in addition to any given at completion. Stored with the upload, so that
        /// it applies whichever client completes it.
        condition: Box<Condition>,
    },
    /// Makes or replaces a part. Answer: [`CommandOutput::Part`].
    CommitPart(Box<CommitPart>),
    /// Makes a part of the bytes of a file, by reference. Answer: [`CommandOutput::Part`].
    CopyPart {
        /// The upload and its file.
        upload: MultipartRef,
        /// Number of the part.
        number: u32,
        /// Whose bytes.
        from: FilePath,
        /// Which version of it; `None`: the current one.
        from_version: Option<VersionId>,
        /// On the source.
        from_condition: Condition,
        /// First byte and one past the last; `None`: all.
        range: Option<(u64, u64)>,
    },
    /// Makes the file of a multipart upload. Answer: [`CommandOutput::Committed`], also to a repetition within 24 hours.
    CompleteMultipart(Box<CompleteMultipart>),
    /// Gives a multipart upload up. Answer: [`CommandOutput::Nothing`], also to a repetition within 24 hours.
    AbortMultipart {
        /// Which.
        upload: MultipartRef,
    },
    /// Leader: releases what has been in the release queue for long enough, up to a bounded number of rows. Also ends staged
    /// uploads that have expired. Answer: [`CommandOutput::Released`].
    RunReleaseQueue,
    /// Admits a node. Answer: [`CommandOutput::Node`].
    AddNode {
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
        /// The token it came with, to be used up; `None` for the first node.
        join_token: Option<String>,
    },
    /// A node starts: raises its boot count and admits its new disks. Answer: [`CommandOutput::Boot`].
    Boot {
        /// Which node.
        node: NodeId,
        /// Where it is reached now.
        address: String,
        /// Its capacity, if it joins: later [`Command::SetNode`] alone changes it.
        weight: u32,
        /// Its failure domain, if it joins.
        zone: String,
        /// The disks it has under an identity, and the boot count stored on each.
        volumes: Vec<(VolumeId, BootCount)>,
        /// Labels of empty disks that ask for an identity.
        new_disks: Vec<String>,
    },
    /// A node stored its boot count on these disks and serves: from here on the ring may name it. Answer: [`CommandOutput::Nothing`].
    ConfirmBoot {
        /// Which node.
        node: NodeId,
        /// Its run.
        boot: BootCount,
        /// The disks that serve. Others may be away, or have failed to start; they may come back in a later run.
        volumes: Vec<VolumeId>,
    },
    /// Retires a volume permanently. Answer: [`CommandOutput::Nothing`].
    RetireVolume {
        /// Whose.
        node: NodeId,
        /// Which.
        volume: VolumeId,
        /// Human-readable reason.
        reason: String,
    },
    /// Changes a node's weight or zone. Answer: [`CommandOutput::Epoch`].
    SetNode {
        /// Which.
        node: NodeId,
        /// New capacity, in GiB.
        weight: Option<u32>,
        /// New failure domain.
        zone: Option<String>,
    },
    /// Leader: forgets rings before `epoch`, whose moves are finished. Answer: [`CommandOutput::Nothing`].
    RetireEpochs {
        /// The oldest ring that is kept.
        before: Epoch,
    },
    /// Sets the default replica count. `rise`: whether it may still rise automatically. Answer: [`CommandOutput::Nothing`].
    SetReplicas {
        /// How many.
        replicas: u8,
        /// Whether it rises to 3 when three chunkservers serve.
        rise: bool,
    },
    /// Stores an access key. Answer: [`CommandOutput::Nothing`].
    CreateKey(Box<KeyRecord>),
    /// Removes an access key. Answer: [`CommandOutput::Nothing`].
    DeleteKey {
        /// Its id.
        access: String,
    },
    /// Allows one node to join. Answer: [`CommandOutput::Nothing`].
    CreateJoinToken {
        /// Its public part.
        id: String,
        /// BLAKE3 of its secret part.
        secret_hash: [u8; 32],
        /// When it ends.
        expires: Stamp,
    },
    /// The first command of a cluster. Answer: [`CommandOutput::Nothing`].
    Init {
        /// Its id.
        cluster: crate::ids::ClusterId,
        /// The default replica count.
        replicas: u8,
        /// Whether that rises automatically.
        rise: bool,
    },
    /// Adds a node to the Raft group, or removes it; the group follows automatically. Answer: [`CommandOutput::Nothing`].
    SetMaster {
        /// Which.
        node: NodeId,
        /// Whether it is to be in the group.
        master: bool,
    },
    /// Sets how many masters vote. Answer: [`CommandOutput::Nothing`].
    SetVoters {
        /// 1, 3 or 5.
        voters: u8,
    },
    /// Configures a bucket. Answer: [`CommandOutput::Nothing`].
    SetBucket {
        /// Which.
        name: BucketName,
        /// What is new.
        change: BucketChange,
    },
    /// Replaces the tags of a file version; it stays the same version. Answer: [`CommandOutput::Nothing`].
    SetTags {
        /// Which file.
        path: FilePath,
        /// Which version; `None`: the current one.
        version: Option<VersionId>,
        /// All of its new tags.
        tags: Tags,
    },
    /// Takes a node out of the ring, or back in; the node keeps serving what it has. Answer: [`CommandOutput::Epoch`].
    DrainNode {
        /// Which.
        node: NodeId,
        /// Back in.
        undo: bool,
    },
    /// Forgets a node permanently. It must not be in the ring. Answer: [`CommandOutput::Nothing`].
    RemoveNode {
        /// Which.
        node: NodeId,
    },
    /// Leader: these chunks were found on all of their owners at `epoch`: their misplaced rows are deleted. Answer:
    /// [`CommandOutput::Nothing`].
    ForgetMisplaced {
        /// The ring whose owners have them; at any other, nothing is done.
        epoch: Epoch,
        /// Which, at most 1,000.
        chunks: Vec<ChunkAddress>,
    },
    /// Changes how collection goes. Answer: [`CommandOutput::Nothing`].
    SetCollection {
        /// Nothing is removed for want of a reference while this is so. `None`: as it was.
        paused: Option<bool>,
        /// Continue now, whatever it frees.
        approve: bool,
        /// How long references of what left its place are kept, in milliseconds. `None`: as it was.
        read_grace_ms: Option<u64>,
    },
    /// Changes how chunks move when the ring has changed. Answer: [`CommandOutput::Nothing`].
    SetRebalance {
        /// Nothing moves while this is so; lost replicas are still restored. `None`: as it was.
        paused: Option<bool>,
        /// Bytes a second that each node fetches; zero: as it is configured. `None`: as it was.
        bytes_per_second: Option<u64>,
    },
    /// Permanently deletes versions, each independently. The previous version becomes current. Answer:
    /// [`CommandOutput::Deleted`].
    DeleteVersions {
        /// Where.
        bucket: BucketName,
        /// Which, at most 1,000, each with the condition for its removal.
        #[serde(deserialize_with = "up_to_one_over::<_, _, CHANGES_MAX>")]
        versions: Vec<(Key, VersionId, Condition)>,
        /// Also those that are locked in governance mode.
        bypass: bool,
    },
    /// Changes what keeps a version from being removed. Answer: [`CommandOutput::Nothing`].
    SetLock {
        /// Which file.
        path: FilePath,
        /// Which version; `None`: the current one.
        version: Option<VersionId>,
        /// What is new.
        change: LockChange,
        /// Also what governance mode would refuse.
        bypass: bool,
    },
    /// Leader: ends what the rules of the bucket's lifecycle end now, of these keys and uploads. Answer: [`CommandOutput::Expired`].
    Expire {
        /// Where.
        bucket: BucketName,
        /// Of which keys, at most 1,000.
        keys: Vec<Key>,
        /// Of which uploads, at most 1,000.
        uploads: Vec<(Key, UploadId)>,
        /// How long days are.
        day: DayLength,
    },
    /// Gives a bucket a policy, or takes it off. Answer: [`CommandOutput::Nothing`].
    SetPolicy {
        /// Which.
        bucket: BucketName,
        /// The policy, as it is to be shown; `None`: no more.
        policy: Option<String>,
    },
    /// Leader: every master knows commands of this level by now, so they may be used. Never taken back. Answer: [`CommandOutput::Nothing`].
    SetLevel {
        /// Which level.
        level: u16,
    },
    /// Keeps the data as of a stamp from being released, for a backup of that time. Answer: [`CommandOutput::Nothing`].
    SetHold {
        /// Which stamp.
        stamp: Stamp,
        /// For how long from now on, in milliseconds; zero: no more.
        ttl_ms: u64,
        /// Human-readable purpose.
        purpose: String,
    },
    /// Leader: these chunks are good on no node, and no others that are known of. Answer: [`CommandOutput::Nothing`].
    SetLost {
        /// Which, in order, at most [`LOST_KNOWN_MAX`](crate::limits::LOST_KNOWN_MAX).
        chunks: Vec<ChunkAddress>,
    },
    /// Has a disk emptied onto the other disks of its node, or has it taken into use again. Answer: [`CommandOutput::Nothing`].
    DrainVolume {
        /// On which node.
        node: NodeId,
        /// Which disk.
        volume: VolumeId,
        /// Back into use.
        undo: bool,
    },
    /// Keeps what is in a bucket now for as long as the snapshot exists. Answer: [`CommandOutput::Nothing`].
    MakeSnapshot {
        /// Of which bucket.
        bucket: BucketName,
        /// Its name, which no other snapshot of the bucket has.
        name: SnapshotName,
    },
    /// Removes a snapshot. Answer: [`CommandOutput::Nothing`].
    RemoveSnapshot {
        /// Of which bucket.
        bucket: BucketName,
        /// Which.
        name: SnapshotName,
    },
    /// Makes a bucket of what is in another one, without copying anything. Answer: [`CommandOutput::Bucket`].
    ForkBucket {
        /// Which one.
        from: BucketName,
        /// Its content as of this snapshot; `None`: its current content.
        snapshot: Option<SnapshotName>,
        /// Name of the new one.
        name: BucketName,
        /// Its owner.
        tenant: TenantId,
    },
    /// Makes a webhook, or gives it another address and token. Answer: [`CommandOutput::Nothing`].
    SetWebhook(Box<Webhook>),
    /// Removes a webhook that no bucket has notifications for. Answer: [`CommandOutput::Nothing`].
    RemoveWebhook {
        /// Which.
        name: WebhookName,
    },
    /// Leader: a webhook has the events of a bucket up to here, or none is for it. Answer: [`CommandOutput::Nothing`].
    AckEvents {
        /// Which webhook.
        webhook: WebhookName,
        /// Of which bucket.
        bucket: BucketId,
        /// How far it is.
        to: EventPosition,
        /// Some before that were forgotten and never sent.
        lost: bool,
    },
    /// Makes several changes of files of one bucket in one step: all of them, or none. Answer: [`CommandOutput::Together`]; the first that is refused
    /// refuses all: [`Refusal::OneOfSeveral`].
    AtomicBatch {
        /// Whose files are changed.
        bucket: BucketName,
        /// What, at most [`CHANGES_MAX`], in this order. What one of them writes no later one names, so that each
        /// finds what was there before.
        #[serde(deserialize_with = "up_to_one_over::<_, _, CHANGES_MAX>")]
        changes: Vec<BatchItem>,
    },
    /// Changes a secret or certificate that masters answer for. Answer: [`CommandOutput::Nothing`].
    ChangeSecret(Box<SecretChange>),
    /// Makes files what they were, as a step of taking changes back. Answer: that of [`TakeBack::to_command`].
    TakeBack(Box<TakeBack>),
    /// Changes access control lists, or whether they count. Answer: [`CommandOutput::Nothing`].
    SetAcl {
        /// Of which bucket, or of a file in it.
        bucket: BucketName,
        /// What is new.
        change: AclChange,
    },
    /// Has requests for a bucket logged, or no more. Answer: [`CommandOutput::Nothing`].
    SetLogging {
        /// Which.
        bucket: BucketName,
        /// Where the lines go, a bucket of the same tenant; `None`: there are none.
        logging: Option<BucketLogging>,
    },
    /// Removes files with all that the history keeps of them, so that their space is freed immediately. In a versioned bucket only what the
    /// history keeps: remove the versions first. What snapshots show stays. Answer: [`CommandOutput::Purged`].
    Purge {
        /// Where.
        bucket: BucketName,
        /// Which, at most 1,000.
        #[serde(deserialize_with = "up_to_one_over::<_, _, CHANGES_MAX>")]
        keys: Vec<Key>,
    },
    /// Leader: drops the history of a bucket up to a stamp, to free space. Answer: [`CommandOutput::Nothing`].
    ShortenHistory {
        /// Which, by its number: it may have been removed.
        bucket: BucketId,
        /// The last change that is forgotten.
        to: Stamp,
    },
    /// Leader: forgets that these chunks were released. Answer: [`CommandOutput::Nothing`].
    ForgetReleased {
        /// Which, at most [`RELEASED_FORGOTTEN_MAX`](crate::limits::RELEASED_FORGOTTEN_MAX).
        chunks: Vec<ChunkAddress>,
    },
    /// Forgets a node that never returns, also one in the ring: the others re-replicate its chunks. Answer: [`CommandOutput::Nothing`].
    ForgetNode {
        /// Which.
        node: NodeId,
    },
    /// Has a bucket continue from another S3 store. Either gateways begin a pass over it, or from now on the masters record which
    /// names applications change. Answer:
    /// [`CommandOutput::Nothing`].
    SetOldStore {
        /// Which bucket.
        bucket: BucketName,
        /// The store, its secret sealed.
        store: Box<OldStore>,
    },
    /// Ends that, and forgets up to 1,000 of these names; to be repeated while there are more. Answer: [`CommandOutput::Purged`].
    EndOldStore {
        /// Which bucket.
        bucket: BucketName,
    },
    /// Takes a version over from another store. If its key has a later one, or an application has changed it since the bucket was switched, the
    /// condition does not hold. Answer: that of [`FileImport::to_command`].
    ImportFile(Box<FileImport>),
    /// Stores how far an import is, unless that was changed since it was read: [`Refusal::Invalid`]. With its report the old store is forgotten. Answer:
    /// [`CommandOutput::Nothing`].
    UpdateImportJob(Box<ImportJob>),
    /// Replaces one setting of a bucket. Answer: [`CommandOutput::Nothing`].
    SetBucketSetting(Extensible<SetSetting>),
    /// Takes in a node or disks that are newer than a restored state, and pauses collection. Answer: [`CommandOutput::Nothing`].
    TakeIn(Extensible<TakeIn>),
    /// Leader: their writer will not commit these chunks. Those that nothing refers to count as released. Answer: [`CommandOutput::Nothing`].
    ReleaseAbandoned(Extensible<AbandonedChunks>),
    /// Purges the files that are still the versions that were listed. Answer: [`CommandOutput::Purged`].
    PurgeUnchanged(Extensible<PurgeUnchanged>),
    /// Appends to an upload that has its [`APPENDED_PARTS_MAX`](crate::limits::APPENDED_PARTS_MAX) parts: makes its last part longer, or begins the next. Answer:
    /// [`CommandOutput::Part`], of the whole part.
    AppendPart(Box<CommitPart>, Extensible<super::appended::AppendAt>),
    /// Changes an upload that is appended to. Answer: [`CommandOutput::Nothing`].
    ChangeAppended(Extensible<super::appended::ChangeAppended>),
    /// Chooses the cluster's code.
    SetCode(Extensible<coding::SetCode>),
    /// Appends a segment with stripes.
    AppendStripes(Box<coding::StripedSegment>),
    /// Converts chunks to the wanted form.
    Recode(Extensible<coding::Recode>),
    /// Admits a disk to a node that runs. Answer: [`CommandOutput::Boot`], of the same run.
    AdmitDisk(Extensible<super::disks::AdmitDisk>),
    /// Leader: makes or ends a sign-in or a share.
    ChangeDelegation(Box<Extensible<super::delegation::DelegationChange>>),
    /// By a master, for a caller: changes users, groups, roles, policies, providers or their keys.
    ChangeIam(Box<Extensible<crate::iam::IamCommand>>),
}

impl Command {
    /// The feature level that a master must have to execute the command as it is meant. One that lacks it stops where it meets the
    /// command in the log. There is no default: a new command that passed for an old one would stop older masters during an upgrade.
    #[deny(clippy::wildcard_enum_match_arm)]
    pub fn level(&self) -> u16 {
        match self {
            Command::SetLevel { level } => *level,
            Command::SetBucketSetting(set) => set.level(),
            Command::SetCode(_) | Command::AppendStripes(_) | Command::Recode(_) | Command::AdmitDisk(_) => {
                coding::LEVEL
            }
            Command::ChangeDelegation(_) => super::delegation::LEVEL,
            Command::ChangeIam(_) => crate::iam::LEVEL,
            Command::CommitFile(commit) => commit.content.level(),
            Command::CommitPart(part) => part.content.level(),
            Command::ImportFile(import) => match &import.change {
                ImportedChange::Commit(commit) => commit.content.level().max(3),
                ImportedChange::Complete(_) | ImportedChange::Delete { .. } => 3,
            },
            Command::TakeIn(_)
            | Command::ReleaseAbandoned(_)
            | Command::PurgeUnchanged(_)
            | Command::AppendPart(..)
            | Command::ChangeAppended(_) => 4,
            Command::SetLost { .. } | Command::DrainVolume { .. } => 2,
            Command::ChangeSecret(_)
            | Command::TakeBack(_)
            | Command::SetAcl { .. }
            | Command::SetLogging { .. }
            | Command::Purge { .. }
            | Command::ShortenHistory { .. }
            | Command::ForgetReleased { .. }
            | Command::ForgetNode { .. }
            | Command::SetOldStore { .. }
            | Command::EndOldStore { .. }
            | Command::UpdateImportJob(_) => 3,
            Command::OpenSession { .. }
            | Command::RenewSession { .. }
            | Command::EndSession { .. }
            | Command::ExpireSessions { .. }
            | Command::OpenWindow
            | Command::CloseWindow { .. }
            | Command::CreateBucket { .. }
            | Command::DeleteBucket { .. }
            | Command::DeleteFiles { .. }
            | Command::CopyFile(_)
            | Command::RenameFile { .. }
            | Command::BeginStaging { .. }
            | Command::AppendSegment { .. }
            | Command::AbortStaging { .. }
            | Command::BeginMultipart { .. }
            | Command::CopyPart { .. }
            | Command::CompleteMultipart(_)
            | Command::AbortMultipart { .. }
            | Command::RunReleaseQueue
            | Command::AddNode { .. }
            | Command::Boot { .. }
            | Command::ConfirmBoot { .. }
            | Command::RetireVolume { .. }
            | Command::SetNode { .. }
            | Command::RetireEpochs { .. }
            | Command::SetReplicas { .. }
            | Command::CreateKey(_)
            | Command::DeleteKey { .. }
            | Command::CreateJoinToken { .. }
            | Command::Init { .. }
            | Command::SetMaster { .. }
            | Command::SetVoters { .. }
            | Command::SetBucket { .. }
            | Command::SetTags { .. }
            | Command::DrainNode { .. }
            | Command::RemoveNode { .. }
            | Command::ForgetMisplaced { .. }
            | Command::SetCollection { .. }
            | Command::SetRebalance { .. }
            | Command::DeleteVersions { .. }
            | Command::SetLock { .. }
            | Command::Expire { .. }
            | Command::SetPolicy { .. }
            | Command::SetHold { .. }
            | Command::MakeSnapshot { .. }
            | Command::RemoveSnapshot { .. }
            | Command::ForkBucket { .. }
            | Command::SetWebhook(_)
            | Command::RemoveWebhook { .. }
            | Command::AckEvents { .. }
            | Command::AtomicBatch { .. } => 1,
        }
    }
}
