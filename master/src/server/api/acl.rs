//! Access control lists that come with files, through any API.

use crate::query;
use crate::server::MasterServer;
use cairn_common::bucket::SettingsError;
use cairn_common::policy::Acl;
use cairn_common::wire::command::{AclChange, Command, Refusal};
use cairn_common::wire::master::MasterError;

impl MasterServer {
    /// Refuses an ACL that comes with a file where the bucket has none, and one that grants public access where its public access block forbids
    /// that.
    pub(super) fn check_acl(&self, command: &Command) -> Result<(), MasterError> {
        let (bucket, acl) = match command {
            Command::CommitFile(commit) => (&commit.path.bucket, Acl::of(&commit.attributes)),
            Command::BeginMultipart { path, attributes, .. } => (&path.bucket, Acl::of(attributes)),
            Command::CopyFile(copy) => (&copy.to.bucket, copy.attributes.as_ref().and_then(Acl::of)),
            Command::SetAcl { bucket, change: AclChange::Bucket(acl) } => (bucket, Some(acl.clone())),
            Command::SetAcl { bucket, change: AclChange::Object { grants, .. } } => {
                (bucket, Some(Acl { owner: None, grants: grants.clone() }))
            }
            _ => return Ok(()),
        };
        let Some(acl) = acl else { return Ok(()) };
        let Some(access) = self.read(|view| query::bucket_access(view, bucket))? else { return Ok(()) };
        let is_new = matches!(command, Command::CommitFile(_) | Command::BeginMultipart { .. });
        if is_new && !access.has_acls() {
            return Err(Refusal::NoAcls(bucket.clone()).into());
        }
        match acl.is_public() && access.block.is_some_and(|block| block.block_acls) {
            true => Err(Refusal::BadSettings(SettingsError::PublicBlocked).into()),
            false => Ok(()),
        }
    }
}
