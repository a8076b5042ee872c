//! What keys and visitors may ask for, of what the gateway leaves to the masters. There are no policies here.

use super::MastersState;
use cairn_common::bucket::covers;
use cairn_common::ids::TenantId;
use cairn_common::name::{BucketName, Key};
use cairn_common::policy::{Action, Context, Principal, Resource, Scope, authorize};
use cairn_common::wire::command::{BatchItem, Command};
use cairn_common::wire::master::MasterRequest;

impl MastersState {
    /// Whether everybody may ask for this.
    pub(super) fn is_public(&self, request: &MasterRequest) -> bool {
        let (MasterRequest::Stat { path, .. } | MasterRequest::Open { path, .. }) = request else { return false };
        let public = self.buckets.get(&path.bucket).map(|bucket| &bucket.settings.public);
        public.is_some_and(|public| public.iter().any(|prefix| covers(prefix, path.key.as_str())))
    }

    /// Whether a key that is there may ask for this, of what the gateway leaves to the masters.
    pub(super) fn may(&self, access: &str, request: &MasterRequest) -> bool {
        let key = &self.keys[access].key;
        let who = Principal::from(key.clone());
        let may = |action: Action, bucket: &BucketName, name: Option<&str>| {
            let resource = Resource { bucket, scope: Scope::of(action, name), rules: None, acl: None };
            authorize(&who, action, &resource, &Context::new([])).is_allowed()
        };
        let may_delete = |bucket, name: &Key| may(Action::DeleteObject, bucket, Some(name.as_str()));
        match request {
            MasterRequest::Buckets { .. } => true,
            _ if key.tenant != TenantId::FIRST => false,
            MasterRequest::Bucket { name } | MasterRequest::Snapshots { bucket: name } => {
                may(Action::ListBucket, name, None)
            }
            // There are no policies here: what no grant allows, nothing allows.
            MasterRequest::CheckAccess { bucket, key: name, action, .. } => may(*action, bucket, name.as_deref()),
            MasterRequest::Stat { path, .. } | MasterRequest::Open { path, .. } => {
                may(Action::GetObject, &path.bucket, Some(path.key.as_str()))
            }
            MasterRequest::Write { command: Command::DeleteFiles { bucket, files }, .. } => {
                files.iter().all(|(name, _)| may_delete(bucket, name))
            }
            MasterRequest::Write { command: Command::AtomicBatch { bucket, changes }, session } => {
                let alone =
                    |change: &BatchItem| MasterRequest::Write { session: *session, command: change.to_command(bucket) };
                changes.iter().all(|change| self.may(access, &alone(change)))
            }
            MasterRequest::Write { command: Command::RenameFile { from, .. }, .. } => {
                may(Action::GetObject, &from.bucket, Some(from.key.as_str())) && may_delete(&from.bucket, &from.key)
            }
            MasterRequest::Write { command: Command::DeleteVersions { bucket, versions, .. }, .. } => {
                versions.iter().all(|(name, ..)| may_delete(bucket, name))
            }
            _ => true,
        }
    }
}
