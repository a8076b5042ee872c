//! The system attributes that a request gives to a version, whichever way they come, and the condition keys that follow from them.
//!
//! Policies test headers such as `x-amz-acl`. A rename, a restore, the end of an upload and every request of another interface have none, so
//! the masters derive them from what is about to be committed. What a gateway states counts only where it is another spelling of that.

use super::payload::Payload;
use super::policy::{AccessQuery, Grounds};
use crate::query;
use crate::server::MasterServer;
use cairn_common::file::{Attributes, Condition};
use cairn_common::ids::{TenantId, UploadId};
use cairn_common::name::{BucketName, FilePath, Key};
use cairn_common::policy::{
    Acl, AclGrant, CANNED_ACL_HEADER, CannedAcl, ConditionKey, GRANT_HEADERS, Grantee, grant_header,
};
use cairn_common::system_attributes::{
    REDIRECT_HEADER, STANDARD_CLASS, STORAGE_CLASS_HEADER, SystemAttributes, has_released_name, released_fact,
};
use cairn_common::version::VersionSelector;
use cairn_common::wire::command::{AclChange, Command};
use cairn_common::wire::master::{CallContext, MasterError, MasterRequest, RequestContext, Subject};

/// What a request gives to a version, or the ACL that it gives to a bucket.
pub(super) struct Incoming<'a> {
    pub(super) bucket: &'a BucketName,
    pub(super) system: SystemAttributes,
    pub(super) way: Way<'a>,
    /// The upload that it continues.
    pub(super) begun: Option<Begun>,
}

/// What an upload was begun with, beside its system attributes.
pub(super) struct Begun {
    pub(super) attributes: Attributes,
    /// On the version that it replaces in the end.
    pub(super) condition: Condition,
}

/// Where system attributes come from.
#[derive(Clone, Copy)]
pub(super) enum Way<'a> {
    /// With the attributes of a new version or upload. `true`: 0.2.0 would take some of their user metadata for system attributes.
    Given(&'a Key, bool),
    /// From the source of a copy.
    Copied,
    /// With a version that is renamed to this key, or restored there.
    Carried(&'a Key),
    /// From the upload that gets a part.
    Part,
    /// From the upload that is completed.
    Completed(&'a Key),
    /// In place of an ACL.
    Replaced,
}

/// Headers that only say what holds without them. Nothing of them is stored, and policies may demand them.
#[derive(Clone, Copy, Default)]
pub(super) struct StatedDefaults {
    acl: Option<CannedAcl>,
    class: Option<&'static str>,
}

impl StatedDefaults {
    /// All of them, beginning with the one that has no header.
    pub(super) fn all() -> impl Iterator<Item = StatedDefaults> {
        let acls = [None, Some(CannedAcl::Private), Some(CannedAcl::BucketOwnerFullControl)];
        acls.into_iter().flat_map(|acl| [None, Some(STANDARD_CLASS)].map(|class| StatedDefaults { acl, class }))
    }
}

/// Whether the attributes of a call are in the released form: those of a gateway of 0.2.0, which has no other place for the headers of S3.
pub(super) fn sends_released_form(call: &CallContext) -> bool {
    call.level == 0 && call.subject != Subject::Caller
}

impl MasterServer {
    /// What a request gives to a version, if anything. Batches and undo steps come here command by command.
    pub(super) fn incoming<'a>(
        &self,
        question: AccessQuery<'a>,
        grounds: &mut Grounds,
    ) -> Result<Option<Incoming<'a>>, MasterError> {
        let command = match question.request {
            MasterRequest::Write { command, .. } => command,
            MasterRequest::Parts { path, upload, .. } => return self.of_upload(path, *upload, Way::Part),
            MasterRequest::Appended(get) => return self.of_upload(&get.upload.path, get.upload.upload, Way::Part),
            _ => return Ok(None),
        };
        if let Some((path, attributes)) = Payload::of(command).attributes {
            return given(question.call, path, attributes).map(Some);
        }
        match command {
            Command::CopyFile(copy) if copy.from == copy.to => {
                let system = self.of_source(&copy.from, copy.from_version, grounds)?;
                Ok(Some(Incoming { bucket: &copy.to.bucket, system, way: Way::Carried(&copy.to.key), begun: None }))
            }
            Command::CopyFile(copy) => {
                let source = self.of_source(&copy.from, copy.from_version, grounds)?;
                Ok(Some(Incoming { bucket: &copy.to.bucket, system: source.of_copy(), way: Way::Copied, begun: None }))
            }
            Command::RenameFile { from, to, .. } if from.key != *to => {
                let system = self.of_source(from, VersionSelector::Current, grounds)?;
                Ok(Some(Incoming { bucket: &from.bucket, system, way: Way::Carried(to), begun: None }))
            }
            Command::CommitPart(part) | Command::AppendPart(part, _) => {
                self.of_upload(&part.upload.path, part.upload.upload, Way::Part)
            }
            Command::ChangeAppended(change) => self.of_upload(&change.upload.path, change.upload.upload, Way::Part),
            Command::CopyPart { upload, .. } => self.of_upload(&upload.path, upload.upload, Way::Part),
            Command::CompleteMultipart(complete) => {
                let upload = &complete.upload;
                self.of_upload(&upload.path, upload.upload, Way::Completed(&upload.path.key))
            }
            Command::SetAcl {
                bucket,
                change: AclChange::Bucket(Acl { grants, .. }) | AclChange::Object { grants, .. },
            } => {
                let mut system = SystemAttributes::default();
                system.set_acl(Acl { owner: None, grants: grants.clone() });
                Ok(Some(Incoming { bucket, system, way: Way::Replaced, begun: None }))
            }
            _ => Ok(None),
        }
    }

    /// Those of the version that a command takes its bytes from. It may be replaced before the commit, so the log checks them again.
    fn of_source(
        &self,
        from: &FilePath,
        version: VersionSelector,
        grounds: &mut Grounds,
    ) -> Result<SystemAttributes, MasterError> {
        let (_, system) = self.attributes(from, version)?.unwrap_or_default().split();
        grounds.rely_on(from, version, &system);
        Ok(system)
    }

    /// What an upload was begun with never changes.
    fn of_upload<'a>(
        &self,
        path: &'a FilePath,
        upload: UploadId,
        way: Way<'a>,
    ) -> Result<Option<Incoming<'a>>, MasterError> {
        let begun = self.read(|view| query::upload_attributes(view, path, upload))?;
        let Some((attributes, condition)) = begun else { return Ok(None) };
        let (attributes, system) = attributes.split();
        Ok(Some(Incoming { bucket: &path.bucket, system, way, begun: Some(Begun { attributes, condition }) }))
    }
}

fn given<'a>(call: &CallContext, path: &'a FilePath, attributes: &Attributes) -> Result<Incoming<'a>, MasterError> {
    let (mut system, mut is_ambiguous) = (SystemAttributes::default(), false);
    if let Some(stated) = &call.options.system {
        stated.check().map_err(|problem| MasterError::BadRequest(problem.to_string()))?;
        system = SystemAttributes::clone(stated);
    }
    if has_released_name(attributes) {
        is_ambiguous = released_fact(&attributes.user).is_some();
        if sends_released_form(call) {
            system = SystemAttributes::take_released(&mut attributes.clone());
        }
    }
    Ok(Incoming { bucket: &path.bucket, system, way: Way::Given(&path.key, is_ambiguous), begun: None })
}

/// Whether a condition key follows from system attributes.
pub(super) fn is_derived(fact: &ConditionKey) -> bool {
    let ConditionKey::Header(name) = fact else { return false };
    [CANNED_ACL_HEADER, STORAGE_CLASS_HEADER, REDIRECT_HEADER].contains(&name.as_str())
        || GRANT_HEADERS.iter().any(|(header, _)| header == name)
}

/// The value of a header as a gateway has stated it.
pub(super) fn stated<'a>(context: &'a RequestContext, header: &str) -> Option<&'a str> {
    let is_it = |fact: &ConditionKey| matches!(fact, ConditionKey::Header(name) if name == header);
    context.facts.iter().find(|(fact, _)| is_it(fact)).map(|(_, value)| value.as_str())
}

impl Incoming<'_> {
    /// The headers that a request of S3 for the same result has. Those of `defaults` count as stated.
    pub(super) fn condition_values(
        &self,
        context: &RequestContext,
        defaults: StatedDefaults,
        owner: TenantId,
    ) -> Vec<(ConditionKey, String)> {
        let standard =
            defaults.class.or(stated(context, STORAGE_CLASS_HEADER)).filter(|class| *class == STANDARD_CLASS);
        let mut values = vec![
            (STORAGE_CLASS_HEADER, self.system.storage_class.as_deref().or(standard).map(str::to_owned)),
            (REDIRECT_HEADER, self.system.redirect.clone()),
        ];
        match &self.system.grants {
            Some(grants) => values.extend(self.acl_headers(grants, context, owner)),
            None => {
                // Both are true of a private object of the bucket's owner.
                let is_true = |canned: &CannedAcl| match canned {
                    CannedAcl::Private => true,
                    CannedAcl::BucketOwnerFullControl => self.system.owner.is_none(),
                    _ => false,
                };
                let canned = stated(context, CANNED_ACL_HEADER).and_then(|name| CannedAcl::named(name.as_bytes()));
                let canned = defaults.acl.or(canned);
                values.push((CANNED_ACL_HEADER, canned.filter(is_true).map(|canned| canned.name().to_owned())));
            }
        }
        values.into_iter().filter_map(|(name, value)| Some((ConditionKey::Header(name.to_owned()), value?))).collect()
    }

    fn acl_headers(
        &self,
        grants: &[AclGrant],
        context: &RequestContext,
        owner: TenantId,
    ) -> Vec<(&'static str, Option<String>)> {
        if let Some(canned) = CannedAcl::of(grants, owner) {
            return vec![(CANNED_ACL_HEADER, Some(canned.name().to_owned()))];
        }
        // A gateway made these grants of those headers, and policies compare the text.
        let is_requested = matches!(self.way, Way::Given(..) | Way::Replaced);
        let header = |(name, permission)| {
            let derived = grant_header(grants, permission);
            let stated = stated(context, name).filter(|_| is_requested && derived.is_some());
            (name, stated.map(str::to_owned).or(derived))
        };
        // The owner may be named by its id, or be left out: others get what a canned ACL gives them all the same.
        let of_owner = [Grantee::Owner, Grantee::Tenant(self.system.owner.unwrap_or(owner))];
        let mut in_effect = Acl::private().grants;
        in_effect.extend(grants.iter().filter(|grant| !of_owner.contains(&grant.grantee)));
        let canned = CannedAcl::of(&in_effect, owner).map(|canned| canned.name().to_owned());
        GRANT_HEADERS.into_iter().map(header).chain([(CANNED_ACL_HEADER, canned)]).collect()
    }
}
