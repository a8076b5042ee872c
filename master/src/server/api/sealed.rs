//! What is disclosed about files that are encrypted under a key which the masters do not have.
//!
//! The S3 API checks customer keys and signatures, and states which action it serves: its requests are answered in full. Callers of other
//! APIs present no such key. They see of a file under a customer's key only what a listing shows, and cannot copy it elsewhere; a file under
//! a named key requires an authenticated caller.

use super::payload::Payload;
use super::request::Request;
use crate::query::{self, QueryError};
use crate::server::MasterServer;
use cairn_common::encryption::{GatewayKey, KeyHolder};
use cairn_common::file::{Attributes, Condition, FileInfo, PartChecksums};
use cairn_common::name::FilePath;
use cairn_common::version::VersionSelector;
use cairn_common::wire::command::Refusal;
use cairn_common::wire::master::{Caller, MasterError, MasterReply, ReadOutcome, ReplyNotes};

/// Reduces a reply and its notes to what the caller may see.
pub(super) fn reduce(
    request: &Request<'_>,
    reply: &mut MasterReply,
    notes: &mut ReplyNotes,
) -> Result<(), MasterError> {
    if request.context.action.is_some() {
        return Ok(());
    }
    let Some((info, sums)) = version_in(reply) else { return Ok(()) };
    match holder(info) {
        Some(KeyHolder::Gateways(GatewayKey::Named(_))) if request.principal.user == Caller::Anonymous => {
            return Err(MasterError::Denied);
        }
        Some(KeyHolder::Customer) => {
            info.attributes = Attributes { encryption: info.attributes.encryption.take(), ..Attributes::default() };
            notes.system = None;
            if let Some(sums) = sums {
                *sums = None;
            }
        }
        Some(KeyHolder::Gateways(_)) | None => {}
    }
    Ok(())
}

/// The version that a reply describes, and the checksums of its parts.
#[deny(clippy::wildcard_enum_match_arm)]
fn version_in(reply: &mut MasterReply) -> Option<(&mut FileInfo, Option<&mut Option<PartChecksums>>)> {
    match reply {
        MasterReply::File(found) => match &mut **found {
            ReadOutcome::Here(info) => Some((info, None)),
            ReadOutcome::NotModified(info) => Some((info, None)),
        },
        MasterReply::Opened(found) => match &mut **found {
            ReadOutcome::Here(opened) => Some((&mut opened.info, Some(&mut opened.parts.sums))),
            ReadOutcome::NotModified(info) => Some((info, None)),
        },
        MasterReply::ChunkLocations(page) => Some((&mut page.info, None)),
        MasterReply::FileParts(page) => Some((&mut page.info, Some(&mut page.sums))),
        MasterReply::Done(_)
        | MasterReply::Membership(_)
        | MasterReply::WriteTokens { .. }
        | MasterReply::Bucket(_)
        | MasterReply::BucketSetting(_)
        | MasterReply::Buckets(_)
        | MasterReply::Page(_)
        | MasterReply::ReadTokens(_)
        | MasterReply::Listed(_)
        | MasterReply::Parts(_)
        | MasterReply::Uploads(_)
        | MasterReply::Credential(_)
        | MasterReply::NewKey { .. }
        | MasterReply::Keys(_)
        | MasterReply::KeysPage(..)
        | MasterReply::HeartbeatsPage(..)
        | MasterReply::CertificateNamesPage(..)
        | MasterReply::Noted(_)
        | MasterReply::JoinToken(_)
        | MasterReply::Joined(_)
        | MasterReply::HeartbeatAck { .. }
        | MasterReply::Status(_)
        | MasterReply::ClusterStatus(..)
        | MasterReply::Time(_)
        | MasterReply::Appended(_)
        | MasterReply::Damage(_)
        | MasterReply::Unattested(_)
        | MasterReply::Certificate { .. }
        | MasterReply::Masters(_)
        | MasterReply::Compared(_)
        | MasterReply::CodeStatus(_)
        | MasterReply::RecodeWork(_)
        | MasterReply::LostChunks(_)
        | MasterReply::AddedDisk(_)
        | MasterReply::Unreferenced(_)
        | MasterReply::Delegations(_)
        | MasterReply::Figures(_)
        | MasterReply::Iam(_)
        | MasterReply::AuditLog(_)
        | MasterReply::MembershipChanges(_)
        | MasterReply::References(_)
        | MasterReply::Placement(_)
        | MasterReply::Audited(_)
        | MasterReply::BackupBegun { .. }
        | MasterReply::BackupPage(_)
        | MasterReply::Cors(_)
        | MasterReply::Versions(_)
        | MasterReply::Policy(_)
        | MasterReply::Allowed(_)
        | MasterReply::Encryption(_)
        | MasterReply::Sealed(_)
        | MasterReply::Lifecycle(_)
        | MasterReply::Snapshots(_)
        | MasterReply::Changes(_)
        | MasterReply::Events(_)
        | MasterReply::Webhooks(_)
        | MasterReply::Website(_)
        | MasterReply::CertificateNames(_)
        | MasterReply::ClusterKey(_)
        | MasterReply::NodeKeys(_)
        | MasterReply::Metrics(_)
        | MasterReply::CompressedMetrics(_)
        | MasterReply::UndoHistory(_)
        | MasterReply::BucketAccess(_)
        | MasterReply::Logging { .. }
        | MasterReply::Released(_)
        | MasterReply::KeptHistory(_)
        | MasterReply::Detailed(_)
        | MasterReply::Upgrade(_)
        | MasterReply::ByAcl(_)
        | MasterReply::OldStore { .. }
        | MasterReply::ChangedNames(_)
        | MasterReply::Fetches(_)
        | MasterReply::Switch(_)
        | MasterReply::ImportJobs(_) => None,
    }
}

fn holder(info: &FileInfo) -> Option<&KeyHolder> {
    info.attributes.encryption.as_ref().map(|encryption| &encryption.holder)
}

impl MasterServer {
    /// Refuses copies of files that are under customer keys.
    pub(super) fn check_copies(&self, request: &Request<'_>, payload: &Payload<'_>) -> Result<(), MasterError> {
        if request.context.action.is_some() {
            return Ok(());
        }
        payload.sources.iter().try_for_each(|(from, version)| self.check_copy(from, *version))
    }

    fn check_copy(&self, from: &FilePath, version: VersionSelector) -> Result<(), MasterError> {
        let is_customers = self.read(|view| match query::stat(view, from, version, &Condition::default()) {
            Ok(ReadOutcome::Here(info)) => Ok(holder(&info) == Some(&KeyHolder::Customer)),
            // The command itself reports what is missing.
            Ok(ReadOutcome::NotModified(_)) | Err(QueryError::Refused(_)) => Ok(false),
            Err(problem) => Err(problem),
        })?;
        let reason = "a file under a customer's key is copied with that key, through S3";
        if is_customers { Err(Refusal::Unsupported(reason.to_owned()).into()) } else { Ok(()) }
    }
}
