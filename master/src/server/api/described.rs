//! Replies that describe a version: with its system attributes apart or in the released form, and its ACL only for those who may read it.

use super::access::Demand;
use super::request::Request;
use super::sealed;
use crate::query::{self, QueryError};
use crate::server::MasterServer;
use crate::store::MetaView;
use cairn_common::name::FilePath;
use cairn_common::policy::Acl;
use cairn_common::system_attributes::{SystemAttributes, has_released_name};
use cairn_common::version::VersionSelector;
use cairn_common::wire::master::{MasterError, MasterReply, ReplyNotes, Subject};

/// A reply, and the system attributes of its version if there is anything to tell apart.
pub(super) struct Described(MasterReply, Option<SystemAttributes>);

impl Described {
    /// `reply` is in the released form, and was read from the same view. Few versions need the second look that this may take.
    pub(super) fn new(
        view: &dyn MetaView,
        (path, version): (&FilePath, VersionSelector),
        mut reply: MasterReply,
    ) -> Result<Described, QueryError> {
        let Some(info) = reply.version_mut().filter(|info| has_released_name(&info.attributes)) else {
            return Ok(Described(reply, None));
        };
        let (given, system) = query::attributes(view, path, version)?.unwrap_or_default().split();
        info.attributes = given;
        Ok(Described(reply, Some(system)))
    }
}

impl MasterServer {
    /// The reply as the caller gets it.
    pub(super) fn show(
        &self,
        request: &Request<'_>,
        file: (&FilePath, VersionSelector),
        described: Described,
    ) -> Result<MasterReply, MasterError> {
        self.show_with(request, file, described, ReplyNotes::default())
    }

    /// The same with notes of its stripes.
    pub(super) fn show_with(
        &self,
        request: &Request<'_>,
        (path, version): (&FilePath, VersionSelector),
        Described(mut reply, system): Described,
        mut notes: ReplyNotes,
    ) -> Result<MasterReply, MasterError> {
        notes.system = system;
        sealed::reduce(request, &mut reply, &mut notes)?;
        let Some(system) = &mut notes.system else {
            return Ok(if notes.stripes.is_empty() { reply } else { reply.with_notes(notes) });
        };
        // A gateway needs it for copies, and shows it only in answer to GetObjectAcl.
        let is_direct = request.call.subject == Subject::Caller;
        if is_direct && system.acl().is_some() && !self.may(request, path, &Demand::read_acl(path, version))? {
            system.set_acl(Acl::private());
        }
        Ok(if request.call.level >= ReplyNotes::LEVEL { reply.with_notes(notes) } else { reply.with_released(&notes) })
    }
}
