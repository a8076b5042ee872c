//! What each request and each command needs: one table.
//!
//! Each maps to what it needs ([`need`]), in policy terms; whether the caller has it is evaluated by [`super::policy`]. There is no other
//! way in: gateways check early to save work, but every request of theirs comes through here as well, on behalf of the user. A request
//! that is not in the table does not compile.

use super::policy_actions::{looks_at_object, of_attributes, of_change, with_bypass};
use super::{delegations, iam, settings};
use cairn_common::file::{Attributes, Condition};
use cairn_common::ids::NodeId;
use cairn_common::limits::CHANGES_MAX;
use cairn_common::name::{BucketName, FilePath, Key};
use cairn_common::policy::{Action, Principal, Scope};
use cairn_common::version::{LockChange, VersionSelector};
use cairn_common::wire::command::{AclChange, Command, CopyFile};
use cairn_common::wire::master::{Caller, MasterRequest, Right, UpgradeOrder};

/// What a request does to something of a bucket.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Demand<'a> {
    pub(super) bucket: &'a BucketName,
    pub(super) scope: Scope<'a>,
    /// All of them must be allowed.
    pub(super) actions: Vec<Action>,
    /// Which version of the file.
    pub(super) version: VersionSelector,
    /// What does as well.
    pub(super) instead: Instead<'a>,
    /// What policies can test of a listing.
    pub(super) listing: Option<Listing<'a>>,
}

/// The parameters of a listing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Listing<'a> {
    pub(super) prefix: &'a str,
    pub(super) delimiter: Option<&'a str>,
}

/// What does as well as to be allowed something.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Instead<'a> {
    Nothing,
    /// That the bucket shows the file to everybody.
    Public,
    /// That, or to be allowed to list the file: it is to be known what a listing shows.
    Listed,
    /// That this version of a file has no tags, which would be carried along.
    Unlabelled(&'a FilePath, VersionSelector),
    /// Only that nothing denies it: the writer of a file decides who may see it.
    Undenied,
    /// To be allowed to store the file, through a gateway: it looks at the parts of an upload that it adds to or completes.
    Uploader,
    /// To be allowed to store something in the bucket: a client asks how, before it sends chunks.
    Writer,
    /// That a policy of the caller's user or role allows this in the bucket: keys need admin rights for it, which policies of S3 do not know.
    OwnPolicy(Action),
}

/// What a request needs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Requirement<'a> {
    /// Nothing beyond being someone: an access key or a node.
    Someone,
    /// To hold an access key: the rest depends on what the request names, and is checked with it.
    AccessKey,
    /// To own the session, which is checked with it.
    Session,
    /// Nothing: the ticket in the request is the right.
    Ticket,
    /// To be a node with the gateway role, or a master, asking for itself.
    Gateway,
    /// To be this node, or any if none is named.
    Node(Option<NodeId>),
    /// To hold a join token.
    Joiner,
    /// An access key that may administer the cluster.
    ClusterAdmin,
    /// The same, or a node that is a master.
    AdminOrMaster,
    /// An access key that may see how the cluster is, or a master.
    Monitor,
    /// The same, or any node: one that has lost its master's state must know whether it is still in the group.
    MonitorOrNode,
    /// All of these rights.
    Rights(Vec<Demand<'a>>),
    /// This right, or to be a gateway that acts on its own behalf.
    GatewayOr(Demand<'a>),
    /// What each of these commands needs on its own.
    Each(Vec<Command>),
    /// To be the leader itself: never from outside.
    Internal,
}

/// Whether the request creates a bucket. The command itself reports a name that is taken, even by another tenant: the namespace is
/// global.
pub(super) fn makes_bucket(request: &MasterRequest) -> bool {
    matches!(request, MasterRequest::Write { command: Command::CreateBucket { .. }, .. })
}

/// Whether the request makes a bucket of another one.
pub(super) fn forks(request: &MasterRequest) -> bool {
    matches!(request, MasterRequest::Write { command: Command::ForkBucket { .. }, .. })
}

impl<'a> Demand<'a> {
    pub(super) fn new(bucket: &'a BucketName, scope: Scope<'a>, actions: &[Action]) -> Demand<'a> {
        Demand {
            bucket,
            scope,
            actions: actions.to_vec(),
            version: VersionSelector::Current,
            instead: Instead::Nothing,
            listing: None,
        }
    }

    fn key(bucket: &'a BucketName, key: &'a Key, actions: &[Action]) -> Demand<'a> {
        Demand::new(bucket, Scope::Key(key.as_str()), actions)
    }

    fn file(path: &'a FilePath, actions: &[Action]) -> Demand<'a> {
        Demand::key(&path.bucket, &path.key, actions)
    }

    fn of(self, version: impl Into<VersionSelector>) -> Demand<'a> {
        Demand { version: version.into(), ..self }
    }

    /// To read a version of a file.
    pub(super) fn read(path: &'a FilePath, version: impl Into<VersionSelector>) -> Demand<'a> {
        Demand::read_key(&path.bucket, &path.key, version.into())
    }

    fn read_key(bucket: &'a BucketName, key: &'a Key, version: VersionSelector) -> Demand<'a> {
        let actions: &[Action] = match version {
            VersionSelector::Current => &[Action::GetObject],
            VersionSelector::Version(_) => &[Action::GetObjectVersion],
            // A past version may be the current one.
            VersionSelector::AsOf(_) => &[Action::GetObject, Action::GetObjectVersion],
        };
        Demand::key(bucket, key, actions).of(version)
    }

    /// To read a file. Noncurrent versions require a granted right.
    fn see(path: &'a FilePath, version: VersionSelector) -> Demand<'a> {
        let instead = if version == VersionSelector::Current { Instead::Public } else { Instead::Nothing };
        Demand { instead, ..Demand::read(path, version) }
    }

    /// To remove files with their history.
    fn purge(bucket: &'a BucketName, keys: impl Iterator<Item = &'a Key>) -> Vec<Demand<'a>> {
        let each = keys.map(|key| Demand::key(bucket, key, &[Action::DeleteObject]));
        each.chain([Demand::configure(bucket, ADMIN)]).collect()
    }

    /// To take a lock off by this action.
    fn unlock(bucket: &'a BucketName, action: Action) -> Demand<'a> {
        Demand { instead: Instead::OwnPolicy(action), ..Demand::configure(bucket, ADMIN) }
    }

    /// To make a conditional change: its outcome reveals what exists.
    fn test(
        bucket: &'a BucketName,
        key: &'a Key,
        version: VersionSelector,
        condition: &Condition,
    ) -> Option<Demand<'a>> {
        let read = || Demand { instead: Instead::Listed, ..Demand::read_key(bucket, key, version) };
        condition.tells_of_bytes().then(read)
    }

    /// The same, on the current version of a file.
    fn test_current(path: &'a FilePath, condition: &Condition) -> Option<Demand<'a>> {
        Demand::test(&path.bucket, &path.key, VersionSelector::Current, condition)
    }

    /// To store something under a key, with what is stored beside its bytes.
    fn write(path: &'a FilePath, attributes: Option<&Attributes>) -> Demand<'a> {
        let mut write = Demand::file(path, &[Action::PutObject]);
        write.actions.extend(attributes.into_iter().flat_map(of_attributes));
        write
    }

    /// To give a new version of a file an access control list.
    pub(super) fn give_acl(path: &'a FilePath) -> Demand<'a> {
        Demand { instead: Instead::Undenied, ..Demand::file(path, &[Action::PutObjectAcl]) }
    }

    /// To read the access control list of a version of a file.
    pub(super) fn read_acl(path: &'a FilePath, version: VersionSelector) -> Demand<'a> {
        let action =
            if version == VersionSelector::Current { Action::GetObjectAcl } else { Action::GetObjectVersionAcl };
        Demand::file(path, &[action]).of(version)
    }

    /// To take the labels of a version of a file along to another key.
    fn carry(
        from: &'a FilePath,
        version: impl Into<VersionSelector>,
        bucket: &'a BucketName,
        to: &'a Key,
    ) -> [Demand<'a>; 2] {
        let version = version.into();
        let actions: &[Action] = match version {
            VersionSelector::Current => &[Action::GetObjectTagging],
            VersionSelector::Version(_) => &[Action::GetObjectVersionTagging],
            VersionSelector::AsOf(_) => &[Action::GetObjectTagging, Action::GetObjectVersionTagging],
        };
        let labelled = |demand: Demand<'a>| Demand { instead: Instead::Unlabelled(from, version), ..demand };
        let get = Demand::file(from, actions).of(version);
        [get, Demand::key(bucket, to, &[Action::PutObjectTagging])].map(labelled)
    }

    /// To store the same file, or any in the same bucket.
    pub(super) fn stored(&self) -> Demand<'a> {
        let scope = if let Scope::Key(_) = self.scope { self.scope } else { Scope::Any };
        Demand::new(self.bucket, scope, &[Action::PutObject])
    }

    /// To list the same file.
    pub(super) fn listed(&self) -> Demand<'a> {
        Demand::new(self.bucket, self.scope, &[Action::ListBucket])
    }

    pub(super) fn list(
        bucket: &'a BucketName,
        prefix: &'a str,
        delimiter: Option<&'a str>,
        actions: &[Action],
    ) -> Demand<'a> {
        Demand { listing: Some(Listing { prefix, delimiter }), ..Demand::new(bucket, Scope::Prefix(prefix), actions) }
    }

    pub(super) fn configure(bucket: &'a BucketName, actions: &[Action]) -> Demand<'a> {
        Demand::new(bucket, Scope::Bucket, actions)
    }
}

/// To do with a bucket what S3 has no word for.
const ADMIN: &[Action] = &[Action::Own(Right::Admin)];
/// To have everything in a bucket read, stored and removed in one's name.
const TAKE_OVER: &[Action] =
    &[Action::Own(Right::Admin), Action::Own(Right::Read), Action::Own(Right::Write), Action::Own(Right::Delete)];
/// To list a bucket's history, which may equal its current content.
const LIST_PAST: &[Action] = &[Action::ListBucket, Action::ListBucketVersions];

/// What a request needs. `stated`: the action that a gateway serves, which may say more exactly what a read of a file or a bucket is for.
#[deny(clippy::wildcard_enum_match_arm)]
pub(super) fn need(request: &MasterRequest, stated: Option<Action>) -> Requirement<'_> {
    Requirement::Rights(vec![match request {
        MasterRequest::Write { command, .. } => return need_of_command(command, stated),
        MasterRequest::WriteTokens { bucket, .. } => Demand::new(bucket, Scope::Any, &[Action::PutObject]),
        MasterRequest::Bucket { name } => {
            let action = stated.unwrap_or(Action::ListBucket);
            let scope = if action.shows_names() { Scope::Bucket } else { Scope::Any };
            let instead = if stated.is_none() { Instead::Writer } else { Instead::Nothing };
            Demand { instead, ..Demand::new(name, scope, &[action]) }
        }
        MasterRequest::BucketSetting(get) => return settings::need_to_get(get),
        MasterRequest::Stat { path, version, .. } => {
            let mut read = Demand::see(path, *version);
            match stated.filter(|action| looks_at_object(*action)) {
                // They are what a HEAD shows as well, which takes the right to read.
                Some(shown @ (Action::GetObjectAttributes | Action::GetObjectVersionAttributes)) => {
                    read.actions.push(shown);
                }
                // The request itself says which version is read.
                None | Some(Action::GetObject | Action::GetObjectVersion) => {}
                Some(other) => read.actions = vec![other],
            }
            read
        }
        // Bytes are bytes, whatever they are wanted for.
        MasterRequest::Open { path, version, .. } => Demand::see(path, *version),
        MasterRequest::LocateChunks { path, version, .. } => Demand::read(path, *version),
        MasterRequest::FileParts { path, version, .. } => Demand::read(path, *version),
        MasterRequest::List(list) => {
            let actions = if list.at.is_none() { &[Action::ListBucket] } else { LIST_PAST };
            Demand::list(&list.bucket, &list.prefix, list.delimiter.as_deref(), actions)
        }
        MasterRequest::ListVersions(list) => {
            Demand::list(&list.bucket, &list.prefix, list.delimiter.as_deref(), &[Action::ListBucketVersions])
        }
        MasterRequest::Damage(find) => match find.within.as_ref().filter(|_| !find.unavailable) {
            Some((bucket, prefix)) => Demand::list(bucket, prefix, None, &[Action::ListBucket]),
            None => return Requirement::ClusterAdmin,
        },
        MasterRequest::Snapshots { bucket } => Demand::new(bucket, Scope::Any, LIST_PAST),
        MasterRequest::KeptHistory { bucket } => Demand::new(bucket, Scope::Any, &[Action::ListBucket]),
        MasterRequest::Changes { bucket, prefix, .. }
        | MasterRequest::UndoHistory { bucket, prefix, .. }
        | MasterRequest::Events { bucket, prefix, .. } => Demand::list(bucket, prefix, None, LIST_PAST),
        MasterRequest::Uploads { bucket, prefix, delimiter, .. } => {
            Demand::list(bucket, prefix, delimiter.as_deref(), &[Action::ListBucketMultipartUploads])
        }
        MasterRequest::Parts { path, .. } => {
            let instead = if stated.is_none_or(|action| action == Action::PutObject) {
                Instead::Uploader
            } else {
                Instead::Nothing
            };
            Demand { instead, ..Demand::file(path, &[Action::ListMultipartUploadParts]) }
        }
        MasterRequest::Appended(get) => Demand::write(&get.upload.path, None),
        MasterRequest::Policy { bucket } => {
            let status = stated.filter(|action| *action == Action::GetBucketPolicyStatus);
            Demand::configure(bucket, &[status.unwrap_or(Action::GetBucketPolicy)])
        }
        MasterRequest::CheckAccess { bucket, key, action, .. } => {
            Demand::new(bucket, Scope::of(*action, key.as_deref()), &[*action])
        }
        MasterRequest::Membership { .. }
        | MasterRequest::Buckets { .. }
        | MasterRequest::Time
        | MasterRequest::Identity => {
            return Requirement::Someone;
        }
        MasterRequest::Delegation(request) => return delegations::need(request),
        MasterRequest::Iam(request) => return iam::need(request),
        // Which records it may see is checked with the request itself.
        MasterRequest::AuditLog(_) => return Requirement::Someone,
        // Its token is checked with the request itself.
        MasterRequest::Abandon(_) => return Requirement::Someone,
        MasterRequest::Page { .. } | MasterRequest::ReadTokens { .. } => return Requirement::Ticket,
        MasterRequest::Switch(get) if get.keys.is_empty() => {
            return Requirement::GatewayOr(Demand::new(&get.bucket, Scope::Any, &[Action::ListBucket]));
        }
        MasterRequest::Credential { .. }
        | MasterRequest::Fetches(_)
        | MasterRequest::Switch(_)
        | MasterRequest::Cors { .. }
        | MasterRequest::Lifecycle { .. }
        | MasterRequest::Website { .. }
        | MasterRequest::ChangedNames { .. }
        | MasterRequest::RunningImportJobs
        | MasterRequest::RecodeWork(_)
        | MasterRequest::RecodeTokens(_)
        | MasterRequest::Encryption { .. } => return Requirement::Gateway,
        MasterRequest::OldStore { bucket } | MasterRequest::ImportJob { bucket } => {
            return Requirement::GatewayOr(Demand::configure(bucket, ADMIN));
        }
        // Cluster admin rights are checked with the request itself: gateways call what is named here.
        MasterRequest::SetOldStore { bucket, .. } => Demand::configure(bucket, TAKE_OVER),
        MasterRequest::BucketAccess { bucket } => {
            return Requirement::GatewayOr(Demand::new(bucket, Scope::Any, &[Action::GetBucketOwnershipControls]));
        }
        MasterRequest::Logging { bucket } => {
            return Requirement::GatewayOr(Demand::new(bucket, Scope::Any, &[Action::GetBucketLogging]));
        }
        MasterRequest::CreateKey { .. }
        | MasterRequest::DeleteKey { .. }
        | MasterRequest::Keys
        | MasterRequest::KeysPage(_)
        | MasterRequest::CreateJoinToken
        | MasterRequest::CreateJoinTokenFor(_)
        | MasterRequest::CertificateNames
        | MasterRequest::CertificateNamesPage(_)
        | MasterRequest::ApproveCertificateNames { .. }
        | MasterRequest::ClusterKey
        | MasterRequest::RotateClusterKey
        | MasterRequest::RetireClusterKey { .. }
        | MasterRequest::Drain { .. }
        | MasterRequest::RemoveNode { .. }
        | MasterRequest::ReplaceNode { .. }
        | MasterRequest::AddDisk(_)
        | MasterRequest::Upgrade(UpgradeOrder::Hold | UpgradeOrder::Resume | UpgradeOrder::Finish)
        | MasterRequest::Audit { .. }
        | MasterRequest::SetWebhook { .. }
        | MasterRequest::MoveWebhook { .. }
        | MasterRequest::RemoveWebhook { .. }
        | MasterRequest::Webhooks
        | MasterRequest::TransferLeader { .. } => return Requirement::ClusterAdmin,
        MasterRequest::Status
        | MasterRequest::ClusterStatus
        | MasterRequest::CodeStatus(_)
        | MasterRequest::HeartbeatsPage(_)
        | MasterRequest::Metrics
        | MasterRequest::Figures
        | MasterRequest::Upgrade(UpgradeOrder::Show) => return Requirement::Monitor,
        MasterRequest::Masters => return Requirement::MonitorOrNode,
        MasterRequest::BeginBackup | MasterRequest::BackupPage { .. } => return Requirement::AdminOrMaster,
        MasterRequest::Join { .. } => return Requirement::Joiner,
        MasterRequest::Heartbeat(_)
        | MasterRequest::Certificate { .. }
        | MasterRequest::NodeKeys { .. }
        | MasterRequest::Compare(_)
        | MasterRequest::LostChunks(_)
        | MasterRequest::Unreferenced(_)
        | MasterRequest::References { .. }
        | MasterRequest::Released { .. }
        | MasterRequest::Running { .. }
        | MasterRequest::Report(_)
        | MasterRequest::Unattested(_)
        | MasterRequest::Placement { .. } => return Requirement::Node(None),
        // The inner request is authorized instead.
        MasterRequest::DryRun(_) => return Requirement::Internal,
    }])
}

/// What a command needs. One that has a condition on what it replaces or removes needs [`Demand::test`] as well. What the ACL of a
/// new version needs is added in [`super::acl`].
#[deny(clippy::wildcard_enum_match_arm)]
fn need_of_command(command: &Command, stated: Option<Action>) -> Requirement<'_> {
    Requirement::Rights(match command {
        // That the session is the caller's own is checked with the session itself.
        Command::OpenSession { .. }
        | Command::RenewSession { .. }
        | Command::EndSession { .. }
        | Command::OpenWindow
        | Command::CloseWindow { .. } => return Requirement::Someone,
        Command::CreateBucket { name, .. } => vec![Demand::configure(name, &[Action::CreateBucket])],
        Command::DeleteBucket { name } => vec![Demand::configure(name, &[Action::DeleteBucket])],
        Command::SetBucket { name, change } => vec![Demand::configure(name, &of_change(change))],
        Command::SetPolicy { bucket, policy } => {
            let action = if policy.is_some() { Action::PutBucketPolicy } else { Action::DeleteBucketPolicy };
            vec![Demand::configure(bucket, &[action])]
        }
        Command::SetLogging { bucket, logging } => return settings::need_to_set(bucket, &logging.clone().into()),
        Command::SetBucketSetting(set) => return settings::need_to_set(&set.bucket, &set.value),
        Command::MakeSnapshot { bucket, .. } | Command::RemoveSnapshot { bucket, .. } => {
            vec![Demand::configure(bucket, ADMIN)]
        }
        // No policy of a bucket allows forking it.
        Command::ForkBucket { from, name, .. } => vec![
            Demand::configure(from, &[Action::Own(Right::Admin), Action::Own(Right::Read)]),
            Demand::configure(name, &[Action::CreateBucket]),
        ],
        Command::SetAcl { bucket, change } => vec![match change {
            AclChange::Ownership(_) => Demand::configure(bucket, &[Action::PutBucketOwnershipControls]),
            AclChange::Bucket(_) => Demand::configure(bucket, &[Action::PutBucketAcl]),
            AclChange::Object { key, version: None, .. } => Demand::key(bucket, key, &[Action::PutObjectAcl]),
            AclChange::Object { key, version, .. } => {
                Demand::key(bucket, key, &[Action::PutObjectVersionAcl]).of(*version)
            }
        }],
        Command::CommitFile(commit) => {
            let write = Demand::write(&commit.path, Some(&commit.attributes));
            [write].into_iter().chain(Demand::test_current(&commit.path, &commit.condition)).collect()
        }
        Command::SetTags { path, version, .. } => {
            let deletes = matches!(stated, Some(Action::DeleteObjectTagging | Action::DeleteObjectVersionTagging));
            let action = match (deletes, version.is_some()) {
                (true, true) => Action::DeleteObjectVersionTagging,
                (true, false) => Action::DeleteObjectTagging,
                (false, true) => Action::PutObjectVersionTagging,
                (false, false) => Action::PutObjectTagging,
            };
            vec![Demand::file(path, &[action]).of(*version)]
        }
        Command::DeleteFiles { bucket, files } => {
            let each = files.iter().map(|(key, _)| Demand::key(bucket, key, &[Action::DeleteObject]));
            let tests = files
                .iter()
                .filter_map(|(key, condition)| Demand::test(bucket, key, VersionSelector::Current, condition));
            each.chain(tests).collect()
        }
        Command::Purge { bucket, keys } => Demand::purge(bucket, keys.iter()),
        Command::PurgeUnchanged(purge) => Demand::purge(&purge.bucket, purge.files.iter().map(|(key, _)| key)),
        Command::DeleteVersions { bucket, versions, bypass } => {
            let actions = with_bypass(Action::DeleteObjectVersion, *bypass);
            let each = versions
                .iter()
                .map(|(key, version, _)| Demand::key(bucket, key, &actions).of(VersionSelector::Version(*version)));
            let tests = versions.iter().filter_map(|(key, version, condition)| {
                Demand::test(bucket, key, VersionSelector::Version(*version), condition)
            });
            each.chain(bypass.then(|| Demand::unlock(bucket, Action::BypassGovernanceRetention))).chain(tests).collect()
        }
        // To take a hold off is to be able to remove what it holds.
        Command::SetLock { path, version, bypass, change } => {
            let actions = match change {
                LockChange::LegalHold(_) => vec![Action::PutObjectLegalHold],
                LockChange::Retention(_) => with_bypass(Action::PutObjectRetention, *bypass),
            };
            let frees = *bypass || *change == LockChange::LegalHold(false);
            let lock = Demand::file(path, &actions).of(*version);
            let freeing = if *bypass { Action::BypassGovernanceRetention } else { Action::PutObjectLegalHold };
            [lock].into_iter().chain(frees.then(|| Demand::unlock(&path.bucket, freeing))).collect()
        }
        Command::CopyFile(copy) => {
            let CopyFile { from, from_version, to, attributes, condition, .. } = &**copy;
            let carry = attributes.is_none().then(|| Demand::carry(from, *from_version, &to.bucket, &to.key));
            let both = [Demand::read(from, *from_version), Demand::write(to, attributes.as_ref())];
            both.into_iter().chain(carry.into_iter().flatten()).chain(Demand::test_current(to, condition)).collect()
        }
        Command::RenameFile { from, to, condition, .. } => {
            let [get, put] = Demand::carry(from, VersionSelector::Current, &from.bucket, to);
            let always = [
                Demand::read(from, VersionSelector::Current),
                Demand::file(from, &[Action::DeleteObject]),
                Demand::key(&from.bucket, to, &[Action::PutObject]),
                get,
                put,
            ];
            always.into_iter().chain(Demand::test(&from.bucket, to, VersionSelector::Current, condition)).collect()
        }
        // More of them are refused whatever they are.
        Command::AtomicBatch { bucket, changes } => {
            return Requirement::Each(
                changes.iter().take(CHANGES_MAX).map(|change| change.to_command(bucket)).collect(),
            );
        }
        Command::TakeBack(back) => return Requirement::Each(vec![back.to_command()]),
        // To give a version another time and no default lock is to rewrite the past, as purging is.
        Command::ImportFile(import) => {
            let rewrite = Command::Purge { bucket: import.path().bucket, keys: Vec::new() };
            return Requirement::Each(vec![import.to_command(), rewrite]);
        }
        Command::UpdateImportJob(_) | Command::Recode(_) => return Requirement::Gateway,
        Command::BeginStaging { bucket, .. } => {
            vec![Demand::new(bucket, Scope::Any, &[Action::PutObject])]
        }
        // A staged upload belongs to its creator; that is checked with the upload itself.
        Command::AppendSegment { .. } | Command::AppendStripes(_) | Command::AbortStaging { .. } => {
            return Requirement::Session;
        }
        Command::BeginMultipart { path, attributes, condition, .. } => {
            let write = Demand::write(path, Some(attributes));
            [write].into_iter().chain(Demand::test_current(path, condition)).collect()
        }
        Command::CommitPart(part) | Command::AppendPart(part, _) => vec![Demand::write(&part.upload.path, None)],
        Command::ChangeAppended(change) => vec![Demand::write(&change.upload.path, None)],
        Command::CopyPart { upload, from, from_version, .. } => {
            vec![Demand::read(from, *from_version), Demand::write(&upload.path, None)]
        }
        Command::CompleteMultipart(complete) => {
            let path = &complete.upload.path;
            [Demand::write(path, None)].into_iter().chain(Demand::test_current(path, &complete.condition)).collect()
        }
        Command::AbortMultipart { upload } => {
            vec![Demand::file(&upload.path, &[Action::AbortMultipartUpload])]
        }
        Command::AdmitDisk(disk) => return Requirement::Node(Some(disk.node)),
        Command::TakeIn(newer) => return Requirement::Node(Some(newer.node)),
        Command::Boot { node, .. } | Command::ConfirmBoot { node, .. } | Command::RetireVolume { node, .. } => {
            return Requirement::Node(Some(*node));
        }
        Command::SetNode { .. }
        | Command::SetReplicas { .. }
        | Command::SetCode(_)
        | Command::SetMaster { .. }
        | Command::SetVoters { .. }
        | Command::SetCollection { .. }
        | Command::DrainVolume { .. }
        | Command::SetRebalance { .. } => return Requirement::ClusterAdmin,
        Command::SetHold { .. } => return Requirement::AdminOrMaster,
        Command::ExpireSessions { .. }
        | Command::RunReleaseQueue
        | Command::Expire { .. }
        | Command::AddNode { .. }
        | Command::RetireEpochs { .. }
        | Command::DrainNode { .. }
        | Command::RemoveNode { .. }
        | Command::ForgetNode { .. }
        | Command::ForgetMisplaced { .. }
        | Command::ForgetReleased { .. }
        | Command::ReleaseAbandoned(_)
        | Command::ShortenHistory { .. }
        | Command::CreateKey(_)
        | Command::DeleteKey { .. }
        | Command::SetWebhook(_)
        | Command::RemoveWebhook { .. }
        | Command::AckEvents { .. }
        | Command::CreateJoinToken { .. }
        | Command::ChangeSecret(_)
        | Command::ChangeDelegation(_)
        | Command::ChangeIam(_)
        | Command::SetLevel { .. }
        | Command::SetLost { .. }
        | Command::SetOldStore { .. }
        | Command::EndOldStore { .. }
        | Command::Init { .. } => return Requirement::Internal,
    })
}

impl Requirement<'_> {
    /// Whether `who` meets the requirement, apart from rights in buckets, which are evaluated with the buckets' rules.
    pub(super) fn is_met_by(&self, who: &Principal) -> bool {
        match (self, &who.user) {
            (Requirement::Ticket, _) | (Requirement::AccessKey, Caller::Key(_)) => true,
            (Requirement::Someone | Requirement::Session, Caller::Key(_) | Caller::Node(_)) => true,
            // Any master could read it in its state; one that waits outside of the group has none.
            (Requirement::Gateway, Caller::Node(_)) => who.roles.gateway || who.roles.master,
            (Requirement::Node(None) | Requirement::MonitorOrNode, Caller::Node(_)) => true,
            (Requirement::Node(Some(wanted)), Caller::Node(node)) => node == wanted,
            (Requirement::Joiner, Caller::Joiner(_)) => true,
            (Requirement::ClusterAdmin | Requirement::AdminOrMaster, Caller::Key(_)) => who.cluster_admin,
            (Requirement::Monitor | Requirement::MonitorOrNode, Caller::Key(_)) => who.monitors,
            // It has the state, and the cluster's key.
            (Requirement::AdminOrMaster | Requirement::Monitor, Caller::Node(_)) => who.roles.master,
            _ => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cairn_common::backup::pieces;
    use cairn_common::file::Condition;
    use cairn_common::ids::{BootCount, Stamp, TenantId};
    use cairn_common::membership::Roles;
    use cairn_common::policy::{Context, Resource, authorize};
    use cairn_common::wire::command::{Grant, Rights};
    use cairn_common::wire::master::{GetRange, Heartbeat, KeyInfo};

    fn key(cluster_admin: bool, grants: Vec<Grant>) -> Principal {
        let (access, name, tenant) = ("AK".to_owned(), String::new(), TenantId(1));
        KeyInfo { access, name, tenant, cluster_admin, grants, created: Stamp(0), expires: None }.into()
    }

    fn node(id: u32, gateway: bool, master: bool) -> Principal {
        Principal::node(NodeId(id), Roles { gateway, master, chunkserver: true })
    }

    fn nobody() -> Principal {
        Principal::new(Caller::Anonymous)
    }

    fn joiner() -> Principal {
        Principal::new(Caller::Joiner("t".into()))
    }

    /// Whether `who` has what a request needs, in buckets without rules of their own.
    fn satisfies(who: &Principal, request: &MasterRequest) -> bool {
        let has = |Demand { bucket, scope, actions, .. }: &Demand<'_>| {
            let resource = Resource { bucket, scope: *scope, rules: None, acl: None };
            actions.iter().all(|action| authorize(who, *action, &resource, &Context::new([])).is_allowed())
        };
        match need(request, None) {
            Requirement::Rights(demands) => demands.iter().all(has),
            need => need.is_met_by(who),
        }
    }

    fn grant(bucket: &str, prefix: &str, rights: Rights) -> Grant {
        Grant { bucket: Some(BucketName::new(bucket).unwrap()), prefix: prefix.to_owned(), rights }
    }

    fn path(bucket: &str, key: &str) -> FilePath {
        FilePath::new(bucket, key).unwrap()
    }

    fn open(bucket: &str, key: &str) -> MasterRequest {
        MasterRequest::Open {
            path: path(bucket, key),
            version: VersionSelector::Current,
            condition: Condition::default(),
            range: GetRange::All,
        }
    }

    fn write(command: Command) -> MasterRequest {
        MasterRequest::Write { session: None, command }
    }

    #[test]
    fn what_only_the_leader_does_cannot_be_asked_for() {
        let node = node(1, true, true);
        let admin = key(true, vec![Grant { bucket: None, prefix: String::new(), rights: Rights::ALL }]);
        for command in [
            Command::RunReleaseQueue,
            Command::ExpireSessions { sessions: Vec::new() },
            Command::DeleteKey { access: "AK".into() },
        ] {
            for who in [&node, &admin, &nobody(), &joiner()] {
                assert!(!satisfies(who, &write(command.clone())), "{who:?} {command:?}");
            }
        }
    }

    #[test]
    fn only_who_may_read_every_bucket_whole_reads_everything() {
        let reads_everything = |who: Principal| who.has_everywhere(|rights| rights.read);
        let read = Rights { read: true, ..Rights::default() };
        let everywhere = |prefix: &str, rights| Grant { bucket: None, prefix: prefix.to_owned(), rights };
        assert!(reads_everything(key(false, vec![everywhere("", read)])));
        assert!(reads_everything(key(false, vec![grant("one", "", read), everywhere("", Rights::ALL)])));
        let write = Rights { write: true, list: true, ..Rights::default() };
        for grants in [vec![], vec![everywhere("a/", read)], vec![grant("one", "", read)], vec![everywhere("", write)]]
        {
            assert!(!reads_everything(key(true, grants.clone())), "{grants:?}");
        }
        assert!(![nobody(), node(1, true, true), joiner()].into_iter().any(reads_everything));
    }

    #[test]
    fn rights_count_in_their_bucket_and_prefix_only() {
        let reader = key(false, vec![grant("one", "docs/", Rights { read: true, ..Rights::default() })]);
        assert!(satisfies(&reader, &open("one", "docs/a")));
        assert!(!satisfies(&reader, &open("one", "doc")));
        assert!(!satisfies(&reader, &open("two", "docs/a")));
        let delete = Command::DeleteFiles {
            bucket: BucketName::new("one").unwrap(),
            files: vec![(Key::new("docs/a").unwrap(), Condition::default())],
        };
        assert!(!satisfies(&reader, &write(delete)));
        assert!(!satisfies(&reader, &MasterRequest::Status));
        assert!(!satisfies(&nobody(), &open("one", "docs/a")));
    }

    #[test]
    fn every_file_of_a_batch_needs_its_own_right() {
        let deleter = key(false, vec![grant("one", "mine/", Rights { delete: true, ..Rights::default() })]);
        let delete = |keys: &[&str]| {
            let files = keys.iter().map(|name| (Key::new(*name).unwrap(), Condition::default())).collect();
            write(Command::DeleteFiles { bucket: BucketName::new("one").unwrap(), files })
        };
        assert!(satisfies(&deleter, &delete(&["mine/a", "mine/b"])));
        assert!(!satisfies(&deleter, &delete(&["mine/a", "yours/b"])));
    }

    #[test]
    fn copies_need_both_sides() {
        let rights = |read, write| Rights { read, write, ..Rights::default() };
        let copy = write(Command::RenameFile {
            from: path("one", "a"),
            to: Key::new("b").unwrap(),
            from_condition: Condition::default(),
            condition: Condition::default(),
        });
        assert!(!satisfies(&key(false, vec![grant("one", "", rights(true, true))]), &copy), "a rename also deletes");
        assert!(satisfies(&key(false, vec![grant("one", "", Rights { delete: true, ..rights(true, true) })]), &copy));
    }

    #[test]
    fn a_key_that_monitors_sees_how_the_cluster_is_and_nothing_else() {
        let status = [MasterRequest::Status, MasterRequest::Masters, MasterRequest::Metrics];
        let monitor = key(false, vec![Grant::monitoring()]);
        assert!(status.iter().all(|request| satisfies(&monitor, request)));
        assert!(!satisfies(&monitor, &MasterRequest::Keys) && !satisfies(&monitor, &open("one", "a")));
        let reader = key(false, vec![grant("one", "", Rights::ALL)]);
        assert!(!status.iter().any(|request| satisfies(&reader, request)));
        let both = key(false, vec![grant("one", "", Rights::ALL), Grant::monitoring()]);
        assert!(satisfies(&both, &MasterRequest::Status) && satisfies(&both, &open("one", "a")));
        assert!(status.iter().all(|request| satisfies(&key(true, Vec::new()), request)));
        // What a bucket lets all keys of its tenant do is not for one that only monitors.
        assert_eq!((monitor.tenant, both.tenant), (None, Some(TenantId(1))));
    }

    #[test]
    fn a_node_speaks_for_itself_only() {
        let (node, master) = (node(3, false, false), node(3, false, true));
        let serve = |node| write(Command::ConfirmBoot { node: NodeId(node), boot: BootCount(1), volumes: Vec::new() });
        assert!(satisfies(&node, &serve(3)));
        assert!(!satisfies(&node, &serve(4)));
        assert!(!satisfies(&node, &MasterRequest::Credential { access: "AK".into() }));
        assert!(!satisfies(&node, &open("one", "a")), "a gateway reads files in the name of a user only");
        let heartbeat = MasterRequest::Heartbeat(Heartbeat {
            boot: BootCount(1),
            volumes: Vec::new(),
            upkeep: Default::default(),
            state: Default::default(),
        });
        assert!(satisfies(&node, &heartbeat));
        assert!(!satisfies(&node, &MasterRequest::BeginBackup), "it is no master");
        assert!(!satisfies(&node, &open(pieces::BUCKET, "a")), "it is no master");
        assert!(satisfies(&master, &MasterRequest::BeginBackup) && satisfies(&master, &open(pieces::BUCKET, "a")));
        assert!(!satisfies(&master, &open("one", "a")) && !satisfies(&master, &MasterRequest::Keys));
        assert!(!satisfies(&key(true, Vec::new()), &heartbeat));
    }
}
