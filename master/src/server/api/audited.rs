//! Which commands are administrative changes, and what the audit log says of each: never a secret, and never the text of a policy.

use super::policy_actions::of_change;
use cairn_common::iam::{Edit, GatewayRequest, IamChange, IamCommand, IamId, IamRequest, KeyKind, KeyUpdate, Target};
use cairn_common::ids::TenantId;
use cairn_common::name::BucketName;
use cairn_common::wire::command::{AclChange, Command, Grant, KeyRecord, SecretChange};
use cairn_common::wire::delegation::{DelegationChange, Purpose};

/// An administrative change in words.
#[derive(Default)]
pub(super) struct Change<'a> {
    pub(super) action: String,
    pub(super) target: String,
    pub(super) detail: String,
    /// It is a change in the account that has this bucket, or else in that account, or else of the cluster.
    pub(super) bucket: Option<&'a BucketName>,
    pub(super) account: Option<TenantId>,
    /// Whose key it makes.
    pub(super) user: Option<IamId>,
}

fn of_cluster<'a>(action: &str, target: impl ToString, detail: String) -> Change<'a> {
    Change { action: action.to_owned(), target: target.to_string(), detail, ..Change::default() }
}

fn of_bucket<'a>(action: &str, bucket: &'a BucketName, detail: String) -> Change<'a> {
    Change { bucket: Some(bucket), ..of_cluster(action, bucket, detail) }
}

/// There is no default: a new administrative command would go unrecorded.
#[deny(clippy::wildcard_enum_match_arm)]
pub(super) fn describe(command: &Command) -> Option<Change<'_>> {
    use Command as C;
    let none = String::new;
    let undone = |undo: &bool| if *undo { "undone".to_owned() } else { none() };
    Some(match command {
        C::ChangeIam(command) => return of_iam(command),
        C::CreateKey(record) => of_key(record, none()),
        C::DeleteKey { access } => of_cluster("DeleteAccessKey", access, none()),
        C::ChangeDelegation(change) => match &change.0 {
            DelegationChange::Create { new, .. } => match &new.purpose {
                Purpose::ShareFile { path, .. } => {
                    of_bucket("CreateShare", &path.bucket, format!("{} of {path}", new.id))
                }
                Purpose::ShareFolder { bucket, prefix } => {
                    of_bucket("CreateShare", bucket, format!("{} of {bucket}/{prefix}", new.id))
                }
                Purpose::SignIn | Purpose::Ticket => return None,
            },
            DelegationChange::Revoke(id) => of_cluster("RevokeShareOrSignIn", id, none()),
        },
        C::CreateBucket { name, .. } => of_bucket("CreateBucket", name, none()),
        C::DeleteBucket { name } => of_bucket("DeleteBucket", name, none()),
        C::SetBucket { name, change } => {
            let names = of_change(change).into_iter().map(|action| Some(action.name()).filter(|name| !name.is_empty()));
            of_bucket(
                "ConfigureBucket",
                name,
                names.map(|name| name.unwrap_or("quota or history")).collect::<Vec<_>>().join(", "),
            )
        }
        C::SetBucketSetting(set) => of_bucket("ConfigureBucket", &set.bucket, set.value.action().name().to_owned()),
        C::SetLogging { bucket, .. } => of_bucket("ConfigureBucket", bucket, "PutBucketLogging".to_owned()),
        C::SetPolicy { bucket, policy: Some(_) } => of_bucket("PutBucketPolicy", bucket, none()),
        C::SetPolicy { bucket, policy: None } => of_bucket("DeleteBucketPolicy", bucket, none()),
        C::SetAcl { bucket, change } => match change {
            AclChange::Bucket(_) => of_bucket("PutBucketAcl", bucket, none()),
            AclChange::Ownership(_) => of_bucket("PutBucketOwnershipControls", bucket, none()),
            AclChange::Object { .. } => return None,
        },
        C::MakeSnapshot { bucket, name } => of_bucket("CreateSnapshot", bucket, name.to_string()),
        C::RemoveSnapshot { bucket, name } => of_bucket("DeleteSnapshot", bucket, name.to_string()),
        C::ForkBucket { from, name, .. } => of_bucket("ForkBucket", from, format!("to {name}")),
        C::SetOldStore { bucket, .. } => of_bucket("SetOldStore", bucket, none()),
        C::EndOldStore { bucket } => of_bucket("EndOldStore", bucket, none()),
        C::Purge { bucket, keys } => of_bucket("PurgeFiles", bucket, format!("{} with their history", keys.len())),
        C::PurgeUnchanged(purge) => {
            of_bucket("PurgeFiles", &purge.bucket, format!("{} with their history", purge.files.len()))
        }
        C::DeleteVersions { bucket, versions, bypass: true } => {
            of_bucket("BypassGovernanceRetention", bucket, format!("{} versions", versions.len()))
        }
        C::SetLock { path, bypass: true, .. } => of_bucket("BypassGovernanceRetention", &path.bucket, path.to_string()),
        C::SetWebhook(webhook) => of_cluster("SetWebhook", &webhook.name, none()),
        C::RemoveWebhook { name } => of_cluster("DeleteWebhook", name, none()),
        C::CreateJoinToken { .. } => of_cluster("CreateJoinToken", "", none()),
        C::ChangeSecret(change) => match &**change {
            SecretChange::AddJoinToken { replaces, .. } => {
                of_cluster("CreateJoinToken", "", replaces.map_or_else(none, |it| format!("to replace {it}")))
            }
            SecretChange::ApproveCertificateNames { node, names } => {
                of_cluster("ApproveCertificate", node, names.join(", "))
            }
            SecretChange::BeginKeyRotation(_) => of_cluster("RotateClusterKey", "", none()),
            SecretChange::EndKeyRotation => of_cluster("RetireClusterKey", "", none()),
            SecretChange::AddRoles { node, roles } => of_cluster("AddRoles", node, format!("{roles:?}")),
            SecretChange::RequestCertificateNames { .. }
            | SecretChange::ConfirmNodeKey { .. }
            | SecretChange::Reseal { .. } => return None,
        },
        C::AddNode { name, address, .. } => of_cluster("AddNode", name, address.clone()),
        C::SetNode { node, weight, zone } => of_cluster("SetNode", node, format!("weight {weight:?}, zone {zone:?}")),
        C::SetMaster { node, master } => of_cluster(if *master { "AddMaster" } else { "RemoveMaster" }, node, none()),
        C::DrainNode { node, undo } => of_cluster("DrainNode", node, undone(undo)),
        C::DrainVolume { node, volume, undo } => of_cluster("DrainDisk", format!("{node}/{volume}"), undone(undo)),
        C::RetireVolume { node, volume, .. } => of_cluster("RemoveDisk", format!("{node}/{volume}"), none()),
        C::RemoveNode { node } | C::ForgetNode { node } => of_cluster("RemoveNode", node, none()),
        C::SetReplicas { replicas, .. } => of_cluster("SetReplicas", "", replicas.to_string()),
        C::SetVoters { voters } => of_cluster("SetVoters", "", voters.to_string()),
        C::SetCode(set) => of_cluster("SetCode", "", format!("{:?}", set.0)),
        C::SetLevel { level } => of_cluster("FinishUpgrade", "", format!("level {level}")),
        C::SetHold { ttl_ms, purpose, .. } => of_cluster("SetHold", purpose, format!("for {} s", ttl_ms / 1000)),
        C::SetCollection { paused, approve, read_grace_ms } => of_cluster(
            "SetCollection",
            "",
            format!("paused {paused:?}, approved {approve}, grace in ms {read_grace_ms:?}"),
        ),
        C::SetRebalance { paused, bytes_per_second } => {
            of_cluster("SetRebalance", "", format!("paused {paused:?}, bytes a second {bytes_per_second:?}"))
        }
        // Of files and uploads.
        C::CommitFile(_)
        | C::DeleteFiles { .. }
        | C::CopyFile(_)
        | C::RenameFile { .. }
        | C::BeginStaging { .. }
        | C::AppendSegment { .. }
        | C::AppendStripes(_)
        | C::AbortStaging { .. }
        | C::BeginMultipart { .. }
        | C::CommitPart(_)
        | C::AppendPart(..)
        | C::ChangeAppended(_)
        | C::CopyPart { .. }
        | C::CompleteMultipart(_)
        | C::AbortMultipart { .. }
        | C::SetTags { .. }
        | C::DeleteVersions { .. }
        | C::SetLock { .. }
        | C::AtomicBatch { .. }
        | C::TakeBack(_)
        | C::ImportFile(_) => return None,
        // Of sessions, and what nodes do by themselves.
        C::OpenSession { .. }
        | C::RenewSession { .. }
        | C::EndSession { .. }
        | C::ExpireSessions { .. }
        | C::OpenWindow
        | C::CloseWindow { .. }
        | C::RunReleaseQueue
        | C::Boot { .. }
        | C::ConfirmBoot { .. }
        | C::RetireEpochs { .. }
        | C::Init { .. }
        | C::ForgetMisplaced { .. }
        | C::Expire { .. }
        | C::SetLost { .. }
        | C::AckEvents { .. }
        | C::ShortenHistory { .. }
        | C::ForgetReleased { .. }
        | C::UpdateImportJob(_)
        | C::TakeIn(_)
        | C::ReleaseAbandoned(_)
        | C::Recode(_)
        | C::AdmitDisk(_) => return None,
    })
}

fn of_key<'a>(record: &KeyRecord, more: String) -> Change<'a> {
    let grants = record.grants.iter().map(|grant| match grant {
        grant if grant.is_monitoring() => "monitors".to_owned(),
        Grant { bucket, prefix, .. } => {
            format!("grant on {}/{prefix}", bucket.as_ref().map_or("*", BucketName::as_str))
        }
    });
    let first = [format!("name {:?}", record.name), more]
        .into_iter()
        .chain(record.cluster_admin.then(|| "administers the cluster".to_owned()));
    let detail = first.filter(|part| !part.is_empty()).chain(grants.take(20)).collect::<Vec<_>>().join(", ");
    Change { account: Some(record.tenant), ..of_cluster("CreateAccessKey", &record.access, detail) }
}

fn of_iam(command: &IamCommand) -> Option<Change<'static>> {
    match command {
        IamCommand::Change { tenant, change, .. } => Some(Change { account: Some(*tenant), ..of_identity(change) }),
        IamCommand::AddKey(record, terms) if terms.kind == KeyKind::LongLived => {
            let more = [
                terms.iam.then(|| "manages identities".to_owned()),
                terms.limit.as_ref().map(|_| "limited".to_owned()),
            ];
            Some(Change {
                user: terms.user,
                ..of_key(record, more.into_iter().flatten().collect::<Vec<_>>().join(", "))
            })
        }
        // A sign-in comes with its own record.
        IamCommand::AddKey(..) | IamCommand::ExpireKeys | IamCommand::SignIn { .. } => None,
    }
}

fn of_identity(change: &IamChange) -> Change<'static> {
    let of_entity = |verb: &str, Target { kind, name }: &Target, edits: &[Edit]| {
        of_cluster(
            &format!("{verb}{kind:?}"),
            format!("{kind}/{name}"),
            edits.iter().map(of_edit).collect::<Vec<_>>().join(", "),
        )
    };
    match change {
        IamChange::Create(target, edits) => of_entity("Create", target, edits),
        IamChange::Edit(target, edits) => of_entity("Update", target, edits),
        IamChange::Delete(target) | IamChange::Purge(target) => of_entity("Delete", target, &[]),
        IamChange::UpdateKey(KeyUpdate { access, disabled, secret, name, limit, expires_ms, user: _ }) => {
            let status = disabled.map(|disabled| if disabled { "disable" } else { "enable" });
            let others = [
                (secret.is_some(), "secret"),
                (name.is_some(), "name"),
                (limit.is_some(), "limiting policy"),
                (expires_ms.is_some(), "expiry"),
            ];
            let all = status.into_iter().chain(others.into_iter().filter_map(|(is_set, what)| is_set.then_some(what)));
            of_cluster("UpdateAccessKey", access, all.collect::<Vec<_>>().join(", "))
        }
        IamChange::DeleteKey { access, .. } => of_cluster("DeleteAccessKey", access, String::new()),
        IamChange::NameAccount(name) => of_cluster("NameAccount", name.as_deref().unwrap_or_default(), String::new()),
    }
}

fn of_edit(edit: &Edit) -> String {
    match edit {
        Edit::Rename(name) => format!("rename to {name}"),
        Edit::Move(path) => format!("path {path}"),
        Edit::Describe(_) => "description".to_owned(),
        Edit::Disable(disabled) => if *disabled { "disable" } else { "enable" }.to_owned(),
        Edit::Cluster(rights) => format!("rights on the cluster: {rights:?}"),
        Edit::Tag(tags) => format!("tag {}", tags.keys().map(String::as_str).collect::<Vec<_>>().join(" ")),
        Edit::Untag(names) => format!("untag {}", names.join(" ")),
        Edit::PutInline(name, _) => format!("put inline policy {name}"),
        Edit::DeleteInline(name) => format!("delete inline policy {name}"),
        Edit::Attach(name) => format!("attach policy {name}"),
        Edit::Detach(name) => format!("detach policy {name}"),
        Edit::Join(name) => format!("join group {name}"),
        Edit::Leave(name) => format!("leave group {name}"),
        Edit::Trust(_) => "trust policy".to_owned(),
        Edit::MaxSession(seconds) => format!("sessions of {seconds} s"),
        Edit::AddVersion { .. } | Edit::Replace(_) => "new version".to_owned(),
        Edit::SetDefault(number) => format!("default version v{number}"),
        Edit::DeleteVersion(number) => format!("delete version v{number}"),
        Edit::Settings(_) => "settings".to_owned(),
        Edit::Secret(_) => "secret".to_owned(),
        Edit::Approve => "register".to_owned(),
        Edit::AddAudience(audience) => format!("add audience {audience}"),
        Edit::RemoveAudience(audience) => format!("remove audience {audience}"),
        Edit::Thumbprints(_) => "thumbprints".to_owned(),
    }
}

/// Action and target of a request about identities, and whether it asks for a temporary key, of which the state has no record.
pub(super) fn describe_request(request: &IamRequest) -> (String, String, bool) {
    let (action, target, is_issue) = match request {
        IamRequest::Change(_, change) => {
            let Change { action, target, .. } = of_identity(change);
            (action, target, false)
        }
        IamRequest::CreateKey(_, new) => ("CreateAccessKey".to_owned(), new.user.clone().unwrap_or_default(), false),
        IamRequest::Session(_) => ("GetSessionToken".to_owned(), String::new(), true),
        IamRequest::Assume(assume) => {
            ("AssumeRole".to_owned(), format!("role/{}/{}", assume.role, assume.session), true)
        }
        IamRequest::Gateway(GatewayRequest::AssumeWithToken { assume, claims, .. }) => {
            let subject = claims.get("sub").map(|sub| sub.concat()).unwrap_or_default();
            (
                "AssumeRoleWithWebIdentity".to_owned(),
                format!("role/{}/{} for {subject}", assume.role, assume.session),
                true,
            )
        }
        _ => ("ReadIdentities".to_owned(), String::new(), false),
    };
    (action, target.chars().take(500).collect(), is_issue)
}
