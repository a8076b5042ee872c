//! The one decision about the ACL and the owner that a version gets, for every interface and every way in which it gets them.
//!
//! An ACL that may not be given refuses its request. One that only goes along with a rename or a restore is dropped instead: the caller wants
//! the file back, and has no way to ask for it without. The outcome goes into the log as a [`Ruling`].

use super::access::Demand;
use super::incoming::{Incoming, StatedDefaults, Way, sends_released_form, stated};
use super::policy::{AccessQuery, Grounds};
use super::policy_actions::{facts_of_encryption, facts_of_upload};
use super::request::Request;
use crate::query;
use crate::server::MasterServer;
use cairn_common::bucket::SettingsError;
use cairn_common::name::{BucketName, FilePath, Key};
use cairn_common::policy::{CANNED_ACL_HEADER, CannedAcl, ConditionKey, Decision, ObjectOwnership, Rules};
use cairn_common::system_attributes::SystemAttributes;
use cairn_common::wire::command::{AuthorizationSnapshot, Command, Refusal, Ruling, TakeBackStep};
use cairn_common::wire::master::{BucketAccess, CallContext, MasterError, ReplyNotes};
use std::borrow::Cow;

impl MasterServer {
    /// Whether a request that gives system attributes to a version meets its demands, and what the version gets.
    pub(super) fn decide_incoming(
        &self,
        question: AccessQuery<'_>,
        demands: &[Demand<'_>],
        mut incoming: Incoming<'_>,
        grounds: &mut Grounds,
    ) -> Result<Decision, MasterError> {
        let rules = self.rules(incoming.bucket)?;
        let rules = rules.as_ref();
        if matches!(incoming.way, Way::Given(..) | Way::Copied) {
            self.set_owner(question, rules, &mut incoming)?;
        }
        let mut decision = self.judge(question, demands, rules, &incoming, grounds)?;
        // Only a caller who may write learns what the bucket refuses.
        let refusal = if decision.is_allowed() { self.refusal(&incoming)? } else { None };
        match (incoming.way, refusal) {
            (Way::Carried(to), refusal) if incoming.system.grants.is_some() => {
                if refusal.is_some() || !decision.is_allowed() {
                    incoming.system.grants = None;
                    decision = self.judge(question, demands, rules, &incoming, grounds)?;
                    grounds.ruling.made_private.insert(to.clone());
                }
            }
            (_, Some(refusal)) => return Err(refusal.into()),
            (Way::Given(_, is_ambiguous), None) if is_ambiguous || !incoming.system.is_empty() => {
                grounds.ruling.system = Some(incoming.system);
            }
            (Way::Copied, None) if incoming.system.owner.is_some() => {
                grounds.ruling.system.get_or_insert_default().owner = incoming.system.owner;
            }
            (_, None) => {}
        }
        Ok(decision)
    }

    fn judge(
        &self,
        question: AccessQuery<'_>,
        demands: &[Demand<'_>],
        rules: Option<&Rules>,
        incoming: &Incoming<'_>,
        grounds: &mut Grounds,
    ) -> Result<Decision, MasterError> {
        let with_policy = rules.filter(|rules| rules.policy.is_some() || question.who.has_policies());
        let key = match incoming.way {
            Way::Given(key, _) | Way::Carried(key) | Way::Completed(key) => Some(key),
            Way::Copied | Way::Part | Way::Replaced => None,
        };
        let path = key.filter(|_| incoming.system.grants.is_some()).map(|key| in_bucket(incoming.bucket, key));
        let give = path.as_ref().map(Demand::give_acl);
        let begun = incoming.begun.as_ref().filter(|_| with_policy.is_some());
        let of_upload = begun.map(|begun| facts_of_upload(begun, self.clock.wall_ms())).unwrap_or_default();
        let mut decide = |defaults, of_encryption: &[(ConditionKey, String)]| {
            let derived = with_policy.map(|rules| incoming.condition_values(question.asking, defaults, rules.owner));
            grounds.derived = derived.map(|derived| [&derived[..], &of_upload[..], of_encryption].concat());
            self.decide_all(question, demands.iter().chain(&give), Some((incoming.bucket, rules)), grounds)
        };
        let mut decision = decide(StatedDefaults::default(), &[])?;
        let had_headers = matches!(incoming.way, Way::Part | Way::Completed(_) | Way::Carried(_));
        if decision.is_allowed() || with_policy.is_none() || !had_headers {
            return Ok(decision);
        }
        // Only the request that made the upload or the version had headers. An encryption may have been the bucket's default, which needs none.
        // It is tried last, as the context keeps its headers.
        let of_encryption = begun.and_then(|begun| begun.attributes.encryption.as_ref()).map(facts_of_encryption);
        let plain = StatedDefaults::all().skip(1).map(|defaults| (defaults, [].as_slice()));
        let encrypted = of_encryption.iter().flat_map(|facts| StatedDefaults::all().map(|it| (it, facts.as_slice())));
        for (defaults, of_encryption) in plain.chain(encrypted) {
            decision = decide(defaults, of_encryption)?;
            if decision.is_allowed() {
                break;
            }
        }
        Ok(decision)
    }

    /// Where ACLs count, a new version is its writer's, unless the bucket prefers its own owner and the writer gives it full control.
    fn set_owner(
        &self,
        question: AccessQuery<'_>,
        rules: Option<&Rules>,
        incoming: &mut Incoming<'_>,
    ) -> Result<(), MasterError> {
        let system = &mut incoming.system;
        system.owner = None;
        let Some(rules) = rules.filter(|rules| rules.lists.is_some()) else { return Ok(()) };
        let Some(writer) = question.who.tenant.filter(|writer| *writer != rules.owner) else { return Ok(()) };
        let full_control = CannedAcl::BucketOwnerFullControl;
        let is_handed_over = match &system.grants {
            Some(grants) => CannedAcl::of(grants, rules.owner) == Some(full_control),
            // The gateway has taken the bucket for one that needs no grant for it.
            None => stated(question.asking, CANNED_ACL_HEADER) == Some(full_control.name()),
        };
        let prefers_owner = || {
            let ownership = self.bucket_access(incoming.bucket)?.and_then(|access| access.ownership);
            Ok::<_, MasterError>(ownership == Some(ObjectOwnership::BucketOwnerPreferred))
        };
        match is_handed_over {
            true if prefers_owner()? => system.grants = None,
            true => (system.owner, system.grants) = (Some(writer), Some(full_control.grants(rules.owner))),
            false => system.owner = Some(writer),
        }
        Ok(())
    }

    /// Why the bucket does not take these grants: it has no ACLs, or blocks public ones.
    fn refusal(&self, incoming: &Incoming<'_>) -> Result<Option<Refusal>, MasterError> {
        let Some(acl) = incoming.system.grants.as_ref().and_then(|_| incoming.system.acl()) else { return Ok(None) };
        let Some(access) = self.bucket_access(incoming.bucket)? else { return Ok(None) };
        if matches!(incoming.way, Way::Given(..)) && !access.has_acls() {
            return Ok(Some(Refusal::NoAcls(incoming.bucket.clone())));
        }
        let is_blocked = acl.is_public() && access.block.is_some_and(|block| block.block_acls);
        Ok(is_blocked.then_some(Refusal::BadSettings(SettingsError::PublicBlocked)))
    }

    fn bucket_access(&self, bucket: &BucketName) -> Result<Option<BucketAccess>, MasterError> {
        self.read(|view| query::bucket_access(view, bucket))
    }

    /// Brings an authorized command and its authorization into the form that all masters can apply. Until an upgrade from 0.2.0 is finished
    /// that has no ruling, and what cannot be said without one is refused.
    pub(super) fn loggable<'a>(
        &self,
        request: &Request<'a>,
        command: &mut Command,
    ) -> Result<Cow<'a, AuthorizationSnapshot>, MasterError> {
        let ruling = &request.authorization.ruling;
        if ruling.is_empty() {
            return Ok(Cow::Borrowed(request.authorization));
        }
        if let Some(attributes) = command.attributes_mut().filter(|_| sends_released_form(request.call)) {
            SystemAttributes::take_released(attributes);
        }
        if self.level()? >= Ruling::LEVEL {
            return Ok(Cow::Borrowed(request.authorization));
        }
        if let Some(key) = ruling.made_private.first() {
            return Err(MasterError::Refused(Refusal::Unsupported(format!(
                "the bucket forbids the ACL that {key} would get. Once the upgrade is finished, such a file is made private instead: \
                 `cairn admin upgrade status` says when it will be"
            ))));
        }
        if let Some(attributes) = command.attributes_mut() {
            CallContext::put_released(ruling.system.as_ref(), attributes)?;
        }
        let AuthorizationSnapshot { at, tags, .. } = request.authorization;
        Ok(Cow::Owned(AuthorizationSnapshot { at: *at, tags: tags.clone(), ruling: Ruling::default() }))
    }
}

/// What the caller of a command is told of its ruling.
pub(super) fn notes(request: &Request<'_>, command: &Command) -> Option<ReplyNotes> {
    let keys = &request.authorization.ruling.made_private;
    if keys.is_empty() || request.call.level < ReplyNotes::LEVEL {
        return None;
    }
    let bucket = match command {
        Command::CopyFile(copy) => &copy.to.bucket,
        Command::RenameFile { from, .. } => &from.bucket,
        Command::AtomicBatch { bucket, .. } => bucket,
        Command::TakeBack(back) => match &back.step {
            TakeBackStep::Restore { path, .. } => &path.bucket,
            TakeBackStep::Delete { bucket, .. } => bucket,
        },
        _ => return None,
    };
    let mut notes = ReplyNotes::default();
    notes.made_private = keys.iter().map(|key| in_bucket(bucket, key)).collect();
    Some(notes)
}

fn in_bucket(bucket: &BucketName, key: &Key) -> FilePath {
    FilePath { bucket: bucket.clone(), key: key.clone() }
}
