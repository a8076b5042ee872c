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
use cairn_common::file::{Attributes, Condition, FileInfo};
use cairn_common::name::FilePath;
use cairn_common::version::VersionSelector;
use cairn_common::wire::command::Refusal;
use cairn_common::wire::master::{Caller, MasterError, MasterReply, ReadOutcome};

/// A reply, reduced to what the caller may see.
pub(super) fn shown(request: &Request<'_>, mut reply: MasterReply) -> Result<MasterReply, MasterError> {
    let info = match &mut reply {
        _ if request.context.action.is_some() => None,
        MasterReply::File(found) => match &mut **found {
            ReadOutcome::Here(info) => Some(info),
            ReadOutcome::NotModified(info) => Some(&mut **info),
        },
        MasterReply::Opened(found) => match &mut **found {
            ReadOutcome::Here(opened) => Some(&mut opened.info),
            ReadOutcome::NotModified(info) => Some(&mut **info),
        },
        MasterReply::ChunkLocations(page) => Some(&mut page.info),
        _ => None,
    };
    match info.as_deref().and_then(holder) {
        Some(KeyHolder::Gateways(GatewayKey::Named(_))) if request.principal.user == Caller::Anonymous => {
            Err(MasterError::Denied)
        }
        Some(KeyHolder::Customer) => {
            if let Some(info) = info {
                let encryption = info.attributes.encryption.take();
                info.attributes = Attributes { encryption, ..Attributes::default() };
            }
            Ok(reply)
        }
        _ => Ok(reply),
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
