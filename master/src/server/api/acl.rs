//! Access control lists that come with files, through any API.

use super::payload::Payload;
use crate::query;
use crate::server::MasterServer;
use cairn_common::bucket::SettingsError;
use cairn_common::policy::Acl;
use cairn_common::wire::command::{AclChange, Command, Refusal};
use cairn_common::wire::master::MasterError;

impl MasterServer {
    /// Refuses an ACL that comes with a file where the bucket has none, and one that grants public access where its public access block forbids
    /// that.
    pub(super) fn check_acl(&self, command: &Command, payload: &Payload<'_>) -> Result<(), MasterError> {
        let (bucket, acl) = match (command, payload.attributes) {
            (_, Some((bucket, attributes))) => (bucket, Acl::of(attributes)),
            (Command::SetAcl { bucket, change: AclChange::Bucket(acl) }, _) => (bucket, Some(acl.clone())),
            (Command::SetAcl { bucket, change: AclChange::Object { grants, .. } }, _) => {
                (bucket, Some(Acl { owner: None, grants: grants.clone() }))
            }
            (_, None) => return Ok(()),
        };
        let Some(acl) = acl else { return Ok(()) };
        let Some(access) = self.read(|view| query::bucket_access(view, bucket))? else { return Ok(()) };
        let is_new = !matches!(command, Command::CopyFile(_) | Command::SetAcl { .. });
        if is_new && !access.has_acls() {
            return Err(Refusal::NoAcls(bucket.clone()).into());
        }
        match acl.is_public() && access.block.is_some_and(|block| block.block_acls) {
            true => Err(Refusal::BadSettings(SettingsError::PublicBlocked).into()),
            false => Ok(()),
        }
    }
}
