//! Everything that a master can be asked, by everybody who may not ask it: all of it is refused (S25, S26 of docs/faults.md).
//!
//! What each request needs is said here a second time, apart from `master/src/server/api/access.rs`: a line that is changed in one place
//! only fails the test.

use super::{ADMIN, Talk, admin, ask, bucket, commit, config, read, seams};
use bytes::Bytes;
use cairn_common::auth::{JoinToken, Mac, OpenTicket, WriteToken};
use cairn_common::bucket::BucketChange;
use cairn_common::bucket::Tags;
use cairn_common::bucket_setting::SettingKind;
use cairn_common::chunk::Chunking;
use cairn_common::coding::CodeSetting;
use cairn_common::error::ErrorKind;
use cairn_common::event::EventPosition;
use cairn_common::file::{Attributes, Condition};
use cairn_common::iam::{
    Assume, EntityKind, Explain, Explained, GatewayRequest, IamChange, IamCommand, IamRequest, KeyFilter, KeyUpdate,
    NewKey, Page, SessionTerms,
};
use cairn_common::ids::{
    BootCount, BucketId, ClusterId, Domain, Epoch, KeyId, ManifestId, NodeId, SessionId, Slot, Stamp, TenantId,
    UploadId, VolumeId, WindowId,
};
use cairn_common::import::ImportJob;
use cairn_common::lifecycle::DayLength;
use cairn_common::manifest::RootHasher;
use cairn_common::membership::Roles;
use cairn_common::name::{BucketName, FilePath, Key, SnapshotName, WebhookName};
use cairn_common::net::FrameHandler as _;
use cairn_common::notify::Webhook;
use cairn_common::old_store::OldStore;
use cairn_common::policy::{Action, ObjectOwnership};
use cairn_common::version::{LockChange, VersionId, VersionSelector};
use cairn_common::wire::Extensible;
use cairn_common::wire::abandoned::AbandonChunks;
use cairn_common::wire::appended::{AppendedChange, ChangeAppended, GetAppended};
use cairn_common::wire::bucket_setting::{GetSetting, SetSetting};
use cairn_common::wire::coding::{GetLostChunks, GetRecodeTokens, SetCode, StripedSegment};
use cairn_common::wire::command::TakeIn;
use cairn_common::wire::command::{
    AclChange, BatchItem, Command, CommitPart, CompleteMultipart, CopyFile, Grant, KeyRecord, MultipartRef, NewContent,
    Origin, Rights, SecretChange, TakeBack, TakeBackStep,
};
use cairn_common::wire::damage::FindDamage;
use cairn_common::wire::delegation::{DelegationChange, DelegationId, DelegationRequest, NewDelegation, Purpose};
use cairn_common::wire::disks::{AddDisk, AdmitDisk};
use cairn_common::wire::encode;
use cairn_common::wire::frame::Service;
use cairn_common::wire::master::{
    Actor, Caller, GetRange, Heartbeat, ListAfter, ListRequest, ListVersions, Master as _, MasterCall, MasterError,
    MasterReply, MasterRequest, NodeReport, RequestContext, Right, UpgradeOrder,
};
use cairn_common::wire::repair::CompareSlots;
use cairn_common::wire::switch::GetSwitch;
use cairn_master::{MasterFrames, MasterServer};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// What a request needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Needs {
    /// To be somebody.
    Someone,
    /// A ticket of the masters, whoever has it.
    Ticket,
    Gateway,
    Node,
    /// To be the node that the request names, which is none of those that ask.
    ThatNode,
    Joiner,
    Administrator,
    /// To administer the cluster, or to be a master.
    Backup,
    /// To see how the cluster is.
    Monitor,
    /// That, or to be a node.
    Group,
    /// A right in the bucket.
    Files,
    /// The same, or to be a gateway.
    Access,
    /// To be somebody with a right anywhere: names of buckets are one space.
    Buckets,
    /// To manage identities. Who is somebody is told why it may not.
    Identities,
    /// Nothing from outside has it.
    Leader,
}

fn needs(request: &MasterRequest) -> Needs {
    use MasterRequest as R;
    match request {
        R::Write { command, .. } => command_needs(command),
        R::Delegation(request) => match &**request {
            DelegationRequest::Create(new) if new.purpose.is_share() => Needs::Files,
            DelegationRequest::Find(_) => Needs::Gateway,
            DelegationRequest::ListShares { owner: Some(_), .. } => Needs::Administrator,
            _ => Needs::Someone,
        },
        R::Iam(request) => match &***request {
            IamRequest::Gateway(_) => Needs::Gateway,
            IamRequest::Accounts | IamRequest::CreateAccount(_) => Needs::Administrator,
            IamRequest::Caller | IamRequest::OwnUser | IamRequest::Session(_) => Needs::Someone,
            _ => Needs::Identities,
        },
        R::AuditLog(_) => Needs::Backup,
        R::Figures => Needs::Monitor,
        R::Identity | R::Time | R::Abandon(_) | R::Membership { .. } | R::Buckets { .. } => Needs::Someone,
        R::Page { .. } | R::ReadTokens { .. } => Needs::Ticket,
        R::WriteTokens { .. }
        | R::Bucket { .. }
        | R::Stat { .. }
        | R::Open { .. }
        | R::List(_)
        | R::ListVersions(_)
        | R::Parts { .. }
        | R::Appended(_)
        | R::Uploads { .. }
        | R::FileParts { .. }
        | R::Policy { .. }
        | R::Snapshots { .. }
        | R::Changes { .. }
        | R::UndoHistory { .. }
        | R::Events { .. }
        | R::KeptHistory { .. }
        | R::CheckAccess { .. }
        | R::LocateChunks { .. } => Needs::Files,
        R::BucketSetting(_) | R::BucketAccess { .. } | R::Logging { .. } | R::OldStore { .. } | R::ImportJob { .. } => {
            Needs::Access
        }
        R::Damage(find) if find.within.is_some() && !find.unavailable => Needs::Files,
        R::Damage(_) => Needs::Administrator,
        R::Switch(get) if get.keys.is_empty() => Needs::Access,
        R::Credential { .. }
        | R::Fetches(_)
        | R::Switch(_)
        | R::Cors { .. }
        | R::Lifecycle { .. }
        | R::Website { .. }
        | R::ChangedNames { .. }
        | R::RunningImportJobs
        | R::RecodeWork(_)
        | R::RecodeTokens(_)
        | R::Encryption { .. } => Needs::Gateway,
        R::CreateKey { .. }
        | R::DeleteKey { .. }
        | R::Keys
        | R::KeysPage(_)
        | R::CreateJoinToken
        | R::CreateJoinTokenFor(_)
        | R::CertificateNames
        | R::CertificateNamesPage(_)
        | R::ApproveCertificateNames { .. }
        | R::ClusterKey
        | R::RotateClusterKey
        | R::RetireClusterKey { .. }
        | R::MoveWebhook { .. }
        | R::SetWebhook { .. }
        | R::RemoveWebhook { .. }
        | R::Webhooks
        | R::TransferLeader { .. }
        | R::Drain { .. }
        | R::RemoveNode { .. }
        | R::ReplaceNode { .. }
        | R::AddDisk(_)
        | R::SetOldStore { .. }
        | R::Upgrade(UpgradeOrder::Hold | UpgradeOrder::Resume | UpgradeOrder::Finish)
        | R::Audit { .. } => Needs::Administrator,
        R::BeginBackup | R::BackupPage { .. } => Needs::Backup,
        R::Status
        | R::CodeStatus(_)
        | R::ClusterStatus
        | R::HeartbeatsPage(_)
        | R::Metrics
        | R::Upgrade(UpgradeOrder::Show) => Needs::Monitor,
        R::Masters => Needs::Group,
        R::Join { .. } => Needs::Joiner,
        R::Heartbeat(_)
        | R::Unattested(_)
        | R::LostChunks(_)
        | R::Unreferenced(_)
        | R::Certificate { .. }
        | R::NodeKeys { .. }
        | R::Compare(_)
        | R::References { .. }
        | R::Released { .. }
        | R::Running { .. }
        | R::Report(_)
        | R::Placement { .. } => Needs::Node,
        R::DryRun(encoded) => needs(&R::of_dry_run(encoded).unwrap()),
    }
}

fn command_needs(command: &Command) -> Needs {
    use Command as C;
    match command {
        C::OpenSession { .. }
        | C::RenewSession { .. }
        | C::EndSession { .. }
        | C::OpenWindow
        | C::CloseWindow { .. }
        | C::AppendSegment { .. }
        | C::AppendStripes(_)
        | C::AbortStaging { .. } => Needs::Someone,
        C::CreateBucket { .. } => Needs::Buckets,
        C::DeleteBucket { .. }
        | C::SetBucket { .. }
        | C::SetBucketSetting(_)
        | C::SetPolicy { .. }
        | C::SetLogging { .. }
        | C::MakeSnapshot { .. }
        | C::RemoveSnapshot { .. }
        | C::ForkBucket { .. }
        | C::CommitFile(_)
        | C::SetTags { .. }
        | C::SetAcl { .. }
        | C::SetLock { .. }
        | C::DeleteFiles { .. }
        | C::DeleteVersions { .. }
        | C::Purge { .. }
        | C::PurgeUnchanged(_)
        | C::CopyFile(_)
        | C::RenameFile { .. }
        | C::AtomicBatch { .. }
        | C::TakeBack(_)
        | C::ImportFile(_)
        | C::BeginStaging { .. }
        | C::BeginMultipart { .. }
        | C::CommitPart(_)
        | C::AppendPart(..)
        | C::ChangeAppended(_)
        | C::CopyPart { .. }
        | C::CompleteMultipart(_)
        | C::AbortMultipart { .. } => Needs::Files,
        C::Boot { .. } | C::ConfirmBoot { .. } | C::RetireVolume { .. } | C::TakeIn(_) | C::AdmitDisk(_) => {
            Needs::ThatNode
        }
        C::SetNode { .. }
        | C::SetReplicas { .. }
        | C::SetCode(_)
        | C::SetMaster { .. }
        | C::SetVoters { .. }
        | C::SetCollection { .. }
        | C::DrainVolume { .. }
        | C::SetRebalance { .. } => Needs::Administrator,
        C::UpdateImportJob(_) | C::Recode(_) => Needs::Gateway,
        C::ChangeDelegation(_) | C::ChangeIam(_) => Needs::Leader,
        C::SetHold { .. } => Needs::Backup,
        C::SetLevel { .. }
        | C::SetLost { .. }
        | C::ShortenHistory { .. }
        | C::ForgetReleased { .. }
        | C::ReleaseAbandoned(_)
        | C::SetOldStore { .. }
        | C::EndOldStore { .. }
        | C::ForgetNode { .. } => Needs::Leader,
        C::ExpireSessions { .. }
        | C::Expire { .. }
        | C::RunReleaseQueue
        | C::AddNode { .. }
        | C::RetireEpochs { .. }
        | C::DrainNode { .. }
        | C::RemoveNode { .. }
        | C::ForgetMisplaced { .. }
        | C::CreateKey(_)
        | C::DeleteKey { .. }
        | C::SetWebhook(_)
        | C::RemoveWebhook { .. }
        | C::AckEvents { .. }
        | C::CreateJoinToken { .. }
        | C::ChangeSecret(_)
        | C::Init { .. } => Needs::Leader,
    }
}

const THERE: NodeId = NodeId(1);
const DELEGATION: DelegationId = DelegationId([1; 16]);

fn delegate(purpose: Purpose) -> MasterRequest {
    let new = NewDelegation { id: DELEGATION, lifetime_ms: 1000, purpose };
    MasterRequest::Delegation(Extensible(DelegationRequest::Create(new)))
}

fn path() -> FilePath {
    FilePath::new("photos", "a").unwrap()
}

fn photos() -> BucketName {
    BucketName::new("photos").unwrap()
}

fn hook() -> WebhookName {
    WebhookName::new("hook").unwrap()
}

fn old_store() -> Box<OldStore> {
    let text = || "x".to_owned();
    let (endpoint, prefix, certificates) = ("http://old:9000".to_owned(), String::new(), String::new());
    let (bucket, region, access, writer) = (text(), text(), text(), text());
    let secret = b"secret".to_vec();
    Box::new(OldStore {
        endpoint,
        bucket,
        prefix,
        region,
        access,
        secret,
        certificates,
        options: Default::default(),
        pass: None,
        writer,
    })
}

fn roles() -> Roles {
    Roles { master: false, chunkserver: true, gateway: false }
}

/// One of every command.
fn commands(session: SessionId) -> Vec<Command> {
    let none = Condition::default;
    let key = || Key::new("a").unwrap();
    let upload = || MultipartRef { path: path(), upload: UploadId(1) };
    let text = || "x".to_owned();
    let snapshot = || SnapshotName::new("x").unwrap();
    let part = CommitPart {
        upload: upload(),
        number: 1,
        content: NewContent::Inline(Bytes::new()),
        root: RootHasher::of(&[]),
        length: 0,
        md5: [0; 16],
        checksums: BTreeMap::new(),
        salt: None,
    };
    let complete = CompleteMultipart { upload: upload(), parts: vec![], condition: none(), checksums: BTreeMap::new() };
    let copy = CopyFile {
        from: path(),
        from_version: VersionSelector::Current,
        from_condition: none(),
        to: path(),
        condition: none(),
        attributes: None,
    };
    let record = KeyRecord {
        access: text(),
        name: text(),
        sealed_secret: vec![],
        tenant: TenantId(1),
        cluster_admin: true,
        grants: vec![],
        created: Stamp(1),
        expires: None,
    };
    vec![
        Command::OpenSession { ttl_ms: 1_000, owner: admin() },
        Command::RenewSession { session },
        Command::EndSession { session },
        Command::ExpireSessions { sessions: vec![session] },
        Command::OpenWindow,
        Command::CloseWindow { window: WindowId(1) },
        Command::CreateBucket { name: photos(), tenant: TenantId(1), replicas: None, lock: false },
        Command::DeleteBucket { name: photos() },
        commit(&path(), b"changed"),
        Command::DeleteFiles { bucket: photos(), files: vec![(key(), none())] },
        Command::CopyFile(Box::new(copy)),
        Command::RenameFile { from: path(), to: Key::new("b").unwrap(), from_condition: none(), condition: none() },
        Command::BeginStaging { bucket: photos(), chunking: Chunking::Fixed { bytes: 1 << 20 } },
        Command::AppendSegment { staging: UploadId(1), index: 0, entries: vec![], receipts: vec![] },
        Command::AbortStaging { staging: UploadId(1) },
        Command::BeginMultipart {
            path: path(),
            attributes: Attributes::default(),
            checksum: None,
            length: None,
            condition: Box::default(),
        },
        Command::CommitPart(Box::new(part.clone())),
        Command::AppendPart(Box::new(part), Extensible::default()),
        Command::ChangeAppended(Extensible(ChangeAppended { upload: upload(), change: AppendedChange::DeferLength })),
        Command::CopyPart {
            upload: upload(),
            number: 1,
            from: path(),
            from_version: None,
            from_condition: none(),
            range: None,
        },
        Command::CompleteMultipart(Box::new(complete)),
        Command::AbortMultipart { upload: upload() },
        Command::RunReleaseQueue,
        Command::AddNode { name: text(), zone: text(), weight: 1, address: text(), roles: roles(), join_token: None },
        Command::Boot { node: THERE, address: text(), weight: 1, zone: text(), volumes: vec![], new_disks: vec![] },
        Command::ConfirmBoot { node: THERE, boot: BootCount(1), volumes: vec![] },
        Command::RetireVolume { node: THERE, volume: VolumeId(1), reason: text() },
        Command::SetNode { node: THERE, weight: Some(9), zone: None },
        Command::RetireEpochs { before: Epoch(9) },
        Command::SetReplicas { replicas: 1, rise: false },
        Command::SetCode(Extensible(SetCode { setting: CodeSetting::Auto, compresses: None })),
        Command::Recode(Extensible::default()),
        Command::AppendStripes(Box::new(StripedSegment {
            staging: UploadId(1),
            index: 0,
            entries: vec![],
            receipts: vec![],
            stripes: vec![],
        })),
        Command::ChangeDelegation(Box::new(Extensible(DelegationChange::Revoke(DELEGATION)))),
        Command::ChangeIam(Box::new(Extensible(IamCommand::ExpireKeys))),
        Command::CreateKey(Box::new(record)),
        Command::DeleteKey { access: ADMIN.to_owned() },
        Command::CreateJoinToken { id: text(), secret_hash: [0; 32], expires: Stamp::MAX },
        Command::Init { cluster: ClusterId([9; 16]), replicas: 1, rise: false },
        Command::SetMaster { node: THERE, master: false },
        Command::SetVoters { voters: 5 },
        Command::AdmitDisk(Extensible(AdmitDisk {
            node: THERE,
            boot: BootCount(0),
            label: text(),
            known: None,
            replaces: None,
        })),
        Command::TakeIn(Extensible(TakeIn { node: THERE, chunkserver: None, disks: vec![] })),
        Command::SetBucketSetting(Extensible(SetSetting { bucket: photos(), value: Tags::new().into() })),
        Command::SetBucket {
            name: photos(),
            change: BucketChange { public: Some(vec![String::new()]), ..BucketChange::default() },
        },
        Command::SetTags { path: path(), version: None, tags: Default::default() },
        Command::DrainNode { node: THERE, undo: false },
        Command::RemoveNode { node: THERE },
        Command::ForgetMisplaced { epoch: Epoch(1), chunks: vec![] },
        Command::SetCollection { paused: Some(true), approve: true, read_grace_ms: Some(0) },
        Command::SetRebalance { paused: Some(true), bytes_per_second: None },
        Command::SetHold { stamp: Stamp(1), ttl_ms: 1, purpose: text() },
        Command::SetLevel { level: 9 },
        Command::SetLost { chunks: vec![] },
        Command::DrainVolume { node: THERE, volume: VolumeId(1), undo: true },
        Command::DeleteVersions { bucket: photos(), versions: vec![(key(), VersionId::Null, none())], bypass: true },
        Command::SetLock { path: path(), version: None, change: LockChange::LegalHold(false), bypass: true },
        Command::Purge { bucket: photos(), keys: vec![key()] },
        Command::PurgeUnchanged(Extensible(cairn_common::wire::command::PurgeUnchanged {
            bucket: photos(),
            files: vec![(key(), Stamp(1))],
        })),
        Command::ShortenHistory { bucket: BucketId(1), to: Stamp(1) },
        Command::ForgetReleased { chunks: vec![] },
        Command::ReleaseAbandoned(Extensible::default()),
        Command::ForgetNode { node: THERE },
        Command::SetOldStore { bucket: photos(), store: old_store() },
        Command::EndOldStore { bucket: photos() },
        commit(&path(), b"taken over").importing(Origin { modified_ms: 1, etag: None, is_fetched: false }),
        Command::UpdateImportJob(Box::new(ImportJob::new(photos(), String::new(), Stamp::ZERO))),
        Command::Expire { bucket: photos(), keys: vec![key()], uploads: vec![], day: DayLength::default() },
        Command::SetPolicy { bucket: photos(), policy: None },
        Command::SetAcl { bucket: photos(), change: AclChange::Ownership(ObjectOwnership::ObjectWriter) },
        Command::SetLogging { bucket: photos(), logging: None },
        Command::MakeSnapshot { bucket: photos(), name: snapshot() },
        Command::RemoveSnapshot { bucket: photos(), name: snapshot() },
        Command::ForkBucket { from: photos(), snapshot: None, name: photos(), tenant: TenantId(1) },
        Command::SetWebhook(Box::new(Webhook { name: hook(), url: text(), sealed_token: None })),
        Command::RemoveWebhook { name: hook() },
        Command::AckEvents { webhook: hook(), bucket: BucketId(1), to: EventPosition::default(), lost: false },
        Command::AtomicBatch { bucket: photos(), changes: vec![BatchItem::Delete { key: key(), condition: none() }] },
        Command::ChangeSecret(Box::new(SecretChange::ApproveCertificateNames { node: THERE, names: vec![text()] })),
        Command::TakeBack(Box::new(TakeBack {
            to: Stamp(1),
            step: TakeBackStep::Restore { path: path(), condition: none() },
        })),
    ]
}

/// One of every request, and of every command in one; and the dry run of each that has one.
fn requests(session: SessionId) -> Vec<MasterRequest> {
    let none = Condition::default;
    let ticket = || OpenTicket { manifest: ManifestId(1), domain: Domain(1), expires_ms: u64::MAX, mac: Mac([0; 16]) };
    let text = || "x".to_owned();
    let list = ListRequest {
        bucket: photos(),
        prefix: String::new(),
        delimiter: None,
        after: ListAfter::Start,
        limit: 9,
        at: None,
    };
    let versions = ListVersions { bucket: photos(), prefix: String::new(), delimiter: None, after: None, limit: 9 };
    let mut requests = vec![
        MasterRequest::Membership { revision: 0 },
        MasterRequest::WriteTokens { window: WindowId(1), bucket: photos() },
        MasterRequest::Bucket { name: photos() },
        MasterRequest::BucketSetting(Extensible(GetSetting { bucket: photos(), kind: SettingKind::Cors })),
        MasterRequest::Buckets { after: None },
        MasterRequest::Stat { path: path(), version: VersionSelector::Current, condition: none() },
        MasterRequest::Open {
            path: path(),
            version: VersionSelector::Current,
            condition: none(),
            range: GetRange::All,
        },
        MasterRequest::Page { ticket: ticket(), offset: 0, end: 1 },
        MasterRequest::ReadTokens { ticket: ticket(), offset: 0 },
        MasterRequest::List(list),
        MasterRequest::Parts { path: path(), upload: UploadId(1), after: 0, limit: 9 },
        MasterRequest::Uploads { bucket: photos(), prefix: String::new(), delimiter: None, after: None, limit: 9 },
        MasterRequest::Credential { access: ADMIN.to_owned() },
        MasterRequest::CreateKey {
            name: text(),
            given: None,
            cluster_admin: true,
            grants: vec![],
            tenant: None,
            expires_ms: None,
        },
        MasterRequest::DeleteKey { access: ADMIN.to_owned() },
        MasterRequest::Keys,
        MasterRequest::KeysPage(Extensible::default()),
        MasterRequest::CreateJoinToken,
        MasterRequest::CreateJoinTokenFor(roles()),
        MasterRequest::Join { name: text(), zone: text(), weight: 1, address: text(), roles: roles() },
        MasterRequest::Heartbeat(Heartbeat {
            boot: BootCount(1),
            volumes: vec![],
            upkeep: Default::default(),
            state: Default::default(),
        }),
        MasterRequest::LocateChunks { path: path(), version: VersionSelector::Current, offset: 0 },
        MasterRequest::Status,
        MasterRequest::Certificate { names: vec![text()], public_key: Bytes::new() },
        MasterRequest::Masters,
        MasterRequest::TransferLeader { to: THERE },
        MasterRequest::Compare(CompareSlots { epoch: Epoch(1), first: Slot(0), count: 1, digest: [0; 16] }),
        MasterRequest::References { slot: Slot(0), after: None },
        MasterRequest::Placement { chunks: vec![] },
        MasterRequest::Drain { node: THERE, undo: false, what_if: false },
        MasterRequest::RemoveNode { node: THERE, force: true },
        MasterRequest::Audit { from: Default::default(), deep: true, unreferenced: true },
        MasterRequest::BeginBackup,
        MasterRequest::BackupPage { id: 1, page: 0 },
        MasterRequest::Cors { bucket: photos() },
        MasterRequest::Lifecycle { bucket: photos() },
        MasterRequest::Website { bucket: photos() },
        MasterRequest::Logging { bucket: photos() },
        MasterRequest::Encryption { bucket: Some(photos()) },
        MasterRequest::ListVersions(versions),
        MasterRequest::FileParts { path: path(), version: None, after: 0, limit: 9 },
        MasterRequest::Policy { bucket: photos() },
        MasterRequest::Snapshots { bucket: photos() },
        MasterRequest::Changes { bucket: photos(), prefix: String::new(), before: None, limit: 9 },
        MasterRequest::Events { bucket: photos(), prefix: String::new(), after: None, limit: 9 },
        MasterRequest::SetWebhook { name: hook(), url: "http://a/".to_owned(), token: None },
        MasterRequest::RemoveWebhook { name: hook() },
        MasterRequest::Webhooks,
        MasterRequest::CheckAccess {
            bucket: photos(),
            key: None,
            right: Right::Admin,
            action: Action::PutBucketPolicy,
        },
        MasterRequest::CertificateNames,
        MasterRequest::ApproveCertificateNames { node: THERE, names: vec![text()] },
        MasterRequest::ClusterKey,
        MasterRequest::RotateClusterKey,
        MasterRequest::RetireClusterKey { now: true },
        MasterRequest::NodeKeys { next: None },
        MasterRequest::MoveWebhook { name: hook(), url: "http://b/".to_owned() },
        MasterRequest::Metrics,
        MasterRequest::UndoHistory { bucket: photos(), prefix: String::new(), before: None, limit: 9 },
        MasterRequest::BucketAccess { bucket: photos() },
        MasterRequest::Released { chunks: vec![] },
        MasterRequest::KeptHistory { bucket: photos() },
        MasterRequest::RunningImportJobs,
        MasterRequest::Running { version: text() },
        MasterRequest::Report(cairn_common::wire::Extensible(NodeReport::new("0.3.0", 4, 0))),
        MasterRequest::ClusterStatus,
        MasterRequest::HeartbeatsPage(Extensible::default()),
        MasterRequest::CertificateNamesPage(Extensible::default()),
        MasterRequest::Time,
        MasterRequest::Identity,
        MasterRequest::Figures,
        delegate(Purpose::SignIn),
        delegate(Purpose::ShareFile { path: path(), version: None }),
        delegate(Purpose::ShareFolder { bucket: photos(), prefix: String::new() }),
        MasterRequest::Delegation(Extensible(DelegationRequest::Revoke(DELEGATION))),
        MasterRequest::Delegation(Extensible(DelegationRequest::Find(DELEGATION))),
        MasterRequest::Delegation(Extensible(DelegationRequest::ListShares { owner: None, after: None })),
        MasterRequest::Delegation(Extensible(DelegationRequest::ListShares { owner: Some(text()), after: None })),
        MasterRequest::Unreferenced(Extensible::default()),
        MasterRequest::AddDisk(Extensible(AddDisk { node: THERE, path: text(), force: false })),
        MasterRequest::CodeStatus(Extensible::default()),
        MasterRequest::RecodeWork(Extensible::default()),
        MasterRequest::RecodeTokens(Extensible(GetRecodeTokens { window: WindowId(1), domain: Domain(1) })),
        MasterRequest::LostChunks(Extensible(GetLostChunks { lost: vec![] })),
        MasterRequest::Appended(Extensible(GetAppended { upload: MultipartRef { path: path(), upload: UploadId(1) } })),
        MasterRequest::Abandon(Extensible(AbandonChunks { node: THERE, token: forged_write_token(), chunks: vec![] })),
        MasterRequest::Unattested(Extensible::default()),
        MasterRequest::Damage(Extensible::default()),
        MasterRequest::Damage(Extensible(FindDamage {
            within: Some((photos(), String::new())),
            limit: 9,
            ..FindDamage::default()
        })),
        MasterRequest::Damage(Extensible(FindDamage {
            within: Some((photos(), String::new())),
            unavailable: true,
            ..FindDamage::default()
        })),
        MasterRequest::Upgrade(UpgradeOrder::Show),
        MasterRequest::Upgrade(UpgradeOrder::Finish),
        MasterRequest::ReplaceNode { node: THERE },
        MasterRequest::OldStore { bucket: photos() },
        MasterRequest::ChangedNames { bucket: photos(), names: vec![(text(), false)] },
        MasterRequest::SetOldStore { bucket: photos(), store: Some(old_store()) },
        MasterRequest::SetOldStore { bucket: photos(), store: None },
        MasterRequest::ImportJob { bucket: photos() },
        MasterRequest::Fetches(Default::default()),
        MasterRequest::Switch(cairn_common::wire::Extensible(GetSwitch { bucket: photos(), keys: Vec::new() })),
        MasterRequest::Switch(cairn_common::wire::Extensible(GetSwitch {
            bucket: photos(),
            keys: vec![Key::new("a").unwrap()],
        })),
    ];
    requests.push(MasterRequest::AuditLog(Extensible::default()));
    requests.extend(iam_requests().into_iter().map(|request| MasterRequest::Iam(Box::new(Extensible(request)))));
    requests.extend(commands(session).into_iter().map(|command| MasterRequest::Write { session: None, command }));
    let changes = requests.iter().filter(|request| request.has_dry_run());
    let dry_runs: Vec<_> = changes.map(MasterRequest::dry_run).collect();
    requests.extend(dry_runs);
    requests
}

fn iam_requests() -> Vec<IamRequest> {
    let (ann, page, access) = (|| EntityKind::User.named("ann"), Page::default, || ADMIN.to_owned());
    let assume = Assume {
        tenant: None,
        role: "r".to_owned(),
        session: "s".to_owned(),
        external_id: None,
        terms: SessionTerms::default(),
    };
    let explain = Explain {
        who: Explained::Entity(ann()),
        action: "s3:GetObject".to_owned(),
        resource: "photos/a".to_owned(),
        context: Vec::new(),
    };
    let changes = [
        IamChange::Create(ann(), Vec::new()),
        IamChange::Edit(ann(), Vec::new()),
        IamChange::Delete(ann()),
        IamChange::Purge(ann()),
        IamChange::NameAccount(None),
    ];
    let of_keys = [
        IamChange::UpdateKey(KeyUpdate { access: access(), ..KeyUpdate::default() }),
        IamChange::DeleteKey { access: access(), user: None },
    ];
    let mut requests = Vec::from(changes.map(|change| IamRequest::Change(None, change)));
    requests.extend(of_keys.map(|change| IamRequest::Change(Some(TenantId::FIRST), change)));
    requests.extend(
        [KeyFilter::Own, KeyFilter::Account, KeyFilter::Cluster].map(|filter| IamRequest::Keys(None, filter, page())),
    );
    requests.extend([
        IamRequest::Keys(Some(TenantId::FIRST), KeyFilter::One(access()), page()),
        IamRequest::CreateKey(None, NewKey::default()),
        IamRequest::Get(None, ann(), Vec::new()),
        IamRequest::List(None, EntityKind::User, String::new(), page()),
        IamRequest::Related(None, ann(), page()),
        IamRequest::Account(None, false),
        IamRequest::Accounts,
        IamRequest::CreateAccount("a".to_owned()),
        IamRequest::Caller,
        IamRequest::OwnUser,
        IamRequest::Session(SessionTerms::default()),
        IamRequest::Assume(assume),
        IamRequest::Explain(None, explain),
        IamRequest::Gateway(GatewayRequest::Credential(access())),
        IamRequest::Gateway(GatewayRequest::Providers(None)),
    ]);
    requests
}

fn forged_write_token() -> WriteToken {
    let (key, domain, window, mac) = (KeyId(1), Domain(1), WindowId(1), Mac([0; 16]));
    WriteToken { key, domain, window, limit_bytes: 1, expires_ms: u64::MAX, allows_dedup: false, mac }
}

/// That nothing was forgotten: numbers of variants on the wire have no gaps.
fn check_complete(requests: &[MasterRequest]) {
    let kinds: BTreeSet<u8> = requests.iter().map(|request| encode(request)[1]).collect();
    assert_eq!(kinds.into_iter().collect::<Vec<_>>(), (0..93).collect::<Vec<u8>>());
    let commands = requests.iter().filter_map(|request| match request {
        MasterRequest::Write { command, .. } => Some(encode(command)[1]),
        _ => None,
    });
    let kinds: BTreeSet<u8> = commands.collect();
    assert_eq!(kinds.into_iter().collect::<Vec<_>>(), (0..80).collect::<Vec<u8>>());
}

/// Somebody, and what of all this somebody may do.
struct Somebody {
    caller: Caller,
    actor: Option<Actor>,
    may: &'static [Needs],
}

async fn new_key(server: &MasterServer, tenant: u32, grants: Vec<Grant>) -> String {
    let request = MasterRequest::CreateKey {
        name: "k".to_owned(),
        given: None,
        cluster_admin: false,
        grants,
        tenant: Some(TenantId(tenant)),
        expires_ms: None,
    };
    let MasterReply::NewKey { access, .. } = ask(server, &admin(), request).await.unwrap() else { panic!() };
    access
}

async fn join(server: &MasterServer, name: &str, roles: Roles) -> NodeId {
    let MasterReply::JoinToken(token) = ask(server, &admin(), MasterRequest::CreateJoinToken).await.unwrap() else {
        panic!()
    };
    let request = MasterRequest::Join {
        name: name.to_owned(),
        zone: "z".to_owned(),
        weight: 1,
        address: format!("http://{name}"),
        roles,
    };
    let joiner = Caller::Joiner(token.parse::<JoinToken>().unwrap().id);
    let MasterReply::Joined(joined) = ask(server, &joiner, request).await.unwrap() else { panic!() };
    joined.node
}

async fn everybody(server: &MasterServer) -> Vec<Somebody> {
    let all = |bucket: Option<&str>, prefix: &str| {
        let bucket = bucket.map(|name| BucketName::new(name).unwrap());
        vec![Grant { bucket, prefix: prefix.to_owned(), rights: Rights::ALL }]
    };
    let powerless = new_key(server, 1, vec![]).await;
    let monitor = new_key(server, 1, vec![Grant::monitoring()]).await;
    let elsewhere = new_key(server, 1, all(Some("others"), "")).await;
    let stranger = new_key(server, 2, all(None, "")).await;
    let removed_key = new_key(server, 1, all(None, "")).await;
    ask(server, &admin(), MasterRequest::DeleteKey { access: removed_key.clone() }).await.unwrap();
    let node = join(server, "two", roles()).await;
    let gateway = join(server, "three", Roles { gateway: true, ..Roles::default() }).await;
    let removed = join(server, "four", Roles { gateway: true, ..roles() }).await;
    ask(server, &admin(), MasterRequest::RemoveNode { node: removed, force: true }).await.unwrap();

    let by = |caller: Caller, actor, may| Somebody { caller, actor, may };
    let key = |access: &str| Caller::Key(access.to_owned());
    let named = |access: &str| Some(Actor::Key(access.to_owned()));
    let asking = |access: &str| {
        let access = Some(access.to_owned());
        Some(Actor::Asking(Box::new(RequestContext { access, action: None, owner: None, facts: Vec::new() })))
    };
    let logs = || {
        let context = RequestContext { access: None, action: None, owner: None, facts: Vec::new() };
        Some(Actor::LogDelivery(Box::new(context)))
    };
    vec![
        // It goes on in the session of the gateway.
        by(Caller::Node(gateway), logs(), &[Needs::Someone]),
        by(Caller::Node(node), logs(), &[]),
        by(admin(), logs(), &[]),
        by(Caller::Anonymous, None, &[]),
        by(key("NOBODY"), None, &[]),
        by(key(&removed_key), None, &[]),
        by(Caller::Joiner("none".to_owned()), None, &[Needs::Joiner]),
        by(Caller::Node(NodeId(99)), None, &[]),
        by(Caller::Node(removed), None, &[]),
        by(Caller::Node(removed), named(ADMIN), &[]),
        by(Caller::Node(node), None, &[Needs::Someone, Needs::Node, Needs::Group]),
        by(Caller::Node(node), named(ADMIN), &[]),
        by(Caller::Node(node), asking(ADMIN), &[]),
        by(key(&powerless), asking(ADMIN), &[]),
        by(Caller::Node(gateway), asking(&powerless), &[Needs::Someone]),
        by(Caller::Node(node), Some(Actor::Anonymous), &[]),
        by(Caller::Node(gateway), None, &[Needs::Someone, Needs::Node, Needs::Gateway, Needs::Access, Needs::Group]),
        by(Caller::Node(gateway), Some(Actor::Anonymous), &[]),
        by(Caller::Node(gateway), named(&removed_key), &[]),
        by(Caller::Node(gateway), named(&powerless), &[Needs::Someone]),
        by(Caller::Node(gateway), named(&stranger), &[Needs::Someone, Needs::Buckets]),
        by(key(&powerless), None, &[Needs::Someone]),
        by(key(&monitor), None, &[Needs::Someone, Needs::Monitor, Needs::Group]),
        by(Caller::Node(gateway), named(&monitor), &[Needs::Someone, Needs::Monitor, Needs::Group]),
        by(key(&powerless), named(ADMIN), &[]),
        by(Caller::Anonymous, named(ADMIN), &[]),
        by(key(&elsewhere), None, &[Needs::Someone]),
        by(key(&stranger), None, &[Needs::Someone, Needs::Buckets]),
        by(
            admin(),
            None,
            &[
                Needs::Someone,
                Needs::Buckets,
                Needs::Files,
                Needs::Access,
                Needs::Administrator,
                Needs::Identities,
                Needs::Backup,
                Needs::Monitor,
                Needs::Group,
            ],
        ),
    ]
}

#[tokio::test(flavor = "multi_thread")]
async fn nothing_is_answered_to_those_who_may_not_ask_it() {
    let folder = tempfile::tempdir().unwrap();
    let server = super::start(folder.path()).await;
    let mut talk = Talk::open(&server, admin()).await;
    talk.say(bucket("photos")).await.unwrap();
    talk.say(commit(&path(), b"mine")).await.unwrap();
    let everybody = everybody(&server).await;
    let requests = requests(talk.session);
    check_complete(&requests);

    let mut refused = 0;
    for Somebody { caller, actor, may } in &everybody {
        for request in requests.iter().filter(|request| !may.contains(&needs(request))) {
            let call = |actor| server.call(caller, MasterCall { actor, request: request.clone() });
            let answer = call(actor.clone()).await;
            assert_eq!(call(Some(Actor::Context(actor.clone().into()))).await, answer, "in the form of this release");
            let is_refused = match needs(request) {
                // Who asks counts for nothing with a ticket, unless it is one that may not speak for the other.
                Needs::Ticket => matches!(answer, Err(MasterError::BadTicket | MasterError::Denied)),
                Needs::Identities => answer.as_ref().is_err_and(|error| error.kind() == ErrorKind::Denied),
                _ => answer == Err(MasterError::Denied),
            };
            assert!(is_refused, "{caller:?} for {actor:?}: {request:?}: {answer:?}");
            refused += 1;
        }
    }
    assert!(refused > 1_200, "{refused} calls");

    // Messages and the state of the masters' group are for masters.
    let frames = MasterFrames(Arc::clone(&server));
    for Somebody { caller, .. } in &everybody {
        for body in [Bytes::new(), Bytes::from(encode(&1u32)), Bytes::from(encode(&(0u32, 1u64, 0u64)))] {
            assert_eq!(frames.request(caller, None, Service::Raft, body.clone()).await, None, "{caller:?}");
            assert_eq!(frames.message(caller, Service::Raft, body).await, None, "{caller:?}");
        }
    }

    assert_eq!(read(&server, &admin(), &path()).await.unwrap(), b"mine");
    talk.say(Command::RenewSession { session: talk.session }).await.unwrap();
    server.stop().await;
}

/// Masters keep backups of their state on chunkservers, in a bucket of their own: nobody else may make it, and they have no right
/// in any other.
#[tokio::test(flavor = "multi_thread")]
async fn a_master_may_keep_backups_in_its_own_bucket_and_has_no_right_in_others() {
    let folder = tempfile::tempdir().unwrap();
    let server = super::start(folder.path()).await;
    let own = cairn_common::backup::pieces::BUCKET;
    let (master, list) =
        (Caller::Node(NodeId(1)), |name: &str| MasterRequest::Bucket { name: BucketName::new(name).unwrap() });
    let mut people = Talk::open(&server, admin()).await;
    people.say(bucket("photos")).await.unwrap();
    assert_eq!(people.say(bucket(own)).await, Err(MasterError::Denied));
    let mut masters = Talk::open(&server, master.clone()).await;
    assert_eq!(masters.say(bucket("other")).await, Err(MasterError::Denied));
    masters.say(bucket(own)).await.unwrap();
    masters.say(commit(&FilePath::new(own, "a").unwrap(), b"piece")).await.unwrap();
    assert_eq!(masters.say(commit(&path(), b"other")).await, Err(MasterError::Denied));
    let MasterReply::Bucket(info) = ask(&server, &master, list(own)).await.unwrap() else { panic!() };
    assert_eq!(info.tenant, TenantId::MASTERS);
    assert_eq!(ask(&server, &master, list("photos")).await, Err(MasterError::Denied));
    assert_eq!(ask(&server, &admin(), list(own)).await, Err(MasterError::Denied), "not even administrators read it");
    ask(&server, &master, MasterRequest::BeginBackup).await.unwrap();
    assert_eq!(ask(&server, &master, MasterRequest::Keys).await, Err(MasterError::Denied));
    server.stop().await;
}

/// A stored key that cannot be read is no key; it keeps nobody else out, and can be removed (S18 of docs/faults.md).
#[tokio::test(flavor = "multi_thread")]
async fn a_stored_key_that_cannot_be_read_is_none_and_stops_no_start() {
    use cairn_common::net::handshake::Verifier as _;
    use cairn_master::store::key::{AccessKeyKey, RowKey};
    use cairn_master::store::{MetaStore as _, RocksMemory, RocksStore, Table, WriteBatch};
    let folder = tempfile::tempdir().unwrap();
    let mut keys = Vec::new();
    {
        let server = super::start(folder.path()).await;
        for _ in 0..4 {
            keys.push(new_key(&server, 1, vec![]).await);
        }
        server.stop().await;
    }
    {
        let state = config(folder.path(), 1, None).folder.join("state-1");
        let store = RocksStore::open(&state, &RocksMemory::new(8 << 20, 8 << 20)).unwrap();
        let poisons: [&[u8]; 4] =
            [b"", b"\x01", b"\xff\xff\xff\xff\xff\xff\xff\xff", b"\x01\x80\x80\x80\x80\x80\x80\x80\x10"];
        let mut batch = WriteBatch::new();
        for (access, poison) in keys.iter().zip(poisons) {
            batch.put(Table::System, RowKey::encode(&AccessKeyKey(access)), poison.to_vec());
        }
        store.write(&batch, &store.applied().unwrap()).unwrap();
        store.flush().unwrap();
    }
    let server = MasterServer::start(config(folder.path(), 1, None), seams()).await.unwrap();
    assert!(!server.is_new().await.unwrap());
    let mut talk = Talk::open(&server, admin()).await;
    talk.say(bucket("photos")).await.unwrap();
    talk.say(commit(&path(), b"mine")).await.unwrap();
    for access in &keys {
        let vouched = server.secret_of(&Caller::Key(access.clone())).await;
        assert!(!matches!(vouched, Ok(Some(_))), "{access}");
        let asked = read(&server, &Caller::Key(access.clone()), &path()).await;
        assert!(asked.is_err(), "{asked:?}");
        ask(&server, &admin(), MasterRequest::DeleteKey { access: access.clone() }).await.unwrap();
        assert!(server.secret_of(&Caller::Key(access.clone())).await.unwrap().is_none());
    }
    let MasterReply::Keys(left) = ask(&server, &admin(), MasterRequest::Keys).await.unwrap() else { panic!() };
    assert_eq!(left.len(), 1);
    assert_eq!(read(&server, &admin(), &path()).await.unwrap(), b"mine");
    server.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_zone_holds_nothing_that_a_name_may_not() {
    let folder = tempfile::tempdir().unwrap();
    let server = super::start(folder.path()).await;
    let mut talk = Talk::open(&server, admin()).await;
    let set = |zone: &str| Command::SetNode { node: NodeId(1), weight: None, zone: Some(zone.to_owned()) };
    for zone in ["a b", "a\nb", "\u{1b}[2J"] {
        let refused = talk.say(set(zone)).await.unwrap_err().to_string();
        assert!(refused.contains("printable ASCII") && !refused.contains(char::is_control), "{refused}");
    }
    talk.say(set("rack-1")).await.unwrap();
    server.stop().await;
}
