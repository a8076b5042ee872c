//! Changes that would let a provider's people do more, although they look like the opposite.
//!
//! A rule whose group is gone gives nothing, not even that group's denials. And a person whose disabled user is gone gets a new one.

use super::rights::Asker;
use crate::query;
use crate::state::iam::rows::by_id;
use cairn_common::iam::IamFault::{DeleteConflict, ValidationError};
use cairn_common::iam::{Edit, Entity, EntityKind, EntityName, GroupRule, IamChange, ProviderSettings, Target};
use cairn_common::wire::master::MasterError;

impl Asker<'_> {
    /// Refuses a change that would leave a rule without its group. A purge may.
    pub(super) fn check_rules(&self, change: &IamChange) -> Result<(), MasterError> {
        let (target, edits, is_deleted) = match change {
            IamChange::Create(target, edits) | IamChange::Edit(target, edits) => (target, edits.as_slice(), false),
            IamChange::Delete(target) => (target, [].as_slice(), true),
            _ => return Ok(()),
        };
        for edit in edits {
            if let Edit::Settings(settings) = edit {
                self.check_groups_exist(settings)?;
            }
        }
        let is_renamed =
            edits.iter().any(|edit| matches!(edit, Edit::Rename(new) if !new.eq_ignore_ascii_case(&target.name)));
        if target.kind != EntityKind::Group || !(is_renamed || is_deleted) {
            return Ok(());
        }
        let Some(provider) = self.provider_with_rule_for(target)? else { return Ok(()) };
        let (fault, advice) = match is_deleted {
            true => (DeleteConflict, "change that rule first"),
            false => (ValidationError, "make a group of the new name, and change the rule to that"),
        };
        Err(fault.because(format!("a rule of {provider} names {target}; {advice}")).into())
    }

    /// Refuses to delete a user if only its being disabled keeps its person out.
    pub(super) fn check_stays_out(&self, user: &Entity) -> Result<(), MasterError> {
        let Some(external) = user.external().filter(|external| user.disabled && external.admitted) else {
            return Ok(());
        };
        let Some(provider) = self.server.read(|view| Ok(by_id(view, external.provider)?))? else { return Ok(()) };
        let advice = match provider.provider().and_then(|it| it.settings.open_id()) {
            Some(_) => "close the account at the issuer, then enable the user and remove it",
            // Nobody checks the users of a directory that is disabled.
            None if provider.disabled => {
                "take the person out of the directory or its groups, then enable the user and remove it"
            }
            None => "take the person out of the directory or its groups, and repeat this after five minutes",
        };
        let reason = format!(
            "{} is disabled, and {} may still admit this person, whose next sign-in would make a new user that is not. Keep it; or {advice}",
            user.name, provider.name
        );
        Err(ValidationError.because(reason).into())
    }

    fn check_groups_exist(&self, settings: &ProviderSettings) -> Result<(), MasterError> {
        for group in settings.rules.iter().map(|rule| EntityKind::Group.named(&rule.group)) {
            if self.look_up(&group)?.is_none() {
                return Err(ValidationError.because(format!("a rule names {group}, which does not exist")).into());
            }
        }
        Ok(())
    }

    fn provider_with_rule_for(&self, group: &Target) -> Result<Option<EntityName>, MasterError> {
        let names_it = |rule: &GroupRule| rule.group.eq_ignore_ascii_case(&group.name);
        let has_rule = |entity: &Entity| entity.provider().is_some_and(|it| it.settings.rules.iter().any(names_it));
        let providers = self.server.read(|view| Ok(query::iam::providers(view, Some(self.tenant))?))?;
        Ok(providers.into_iter().find(has_rule).map(|provider| provider.name))
    }
}
