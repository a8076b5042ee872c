//! MinIO's policies, groups and users, as those of an account here.
//!
//! Each is made by one change, and nothing that exists is changed, so an import can be repeated. Whatever refers to something that is not here as it
//! is there is left out: a missing policy may be the one that denies.

use super::accounts::{Accounts, cell, is_enabled};
use super::minio::{MinioGroup, MinioUser};
use crate::context::CommandContext;
use crate::failure::{Exit, Failure};
use crate::output::OutputRecord;
use crate::transfer::{ItemOutcome, Tally};
use cairn_client::{ErrorKind, Iam};
use cairn_common::iam::EntityKind::{self, Group, Policy, User};
use cairn_common::iam::{Aspect, ClusterRights, Edit, EntityName, IamChange, Target, View, builtin_policies};
use cairn_import::minio::policy::{administers, is_same};
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};

/// What became of an identity or a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum State {
    Made,
    WouldBeMade,
    Same,
    Kept,
    NeedsKey,
    NotCopied,
}

impl State {
    pub(super) fn name(self) -> &'static str {
        match self {
            State::Made => "made",
            State::WouldBeMade => "would be made",
            State::Same => "the same",
            State::Kept => "kept as it is here",
            State::NeedsKey => "needs a new key",
            State::NotCopied => "not copied",
        }
    }
}

#[derive(Serialize)]
struct IdentityRecord<'a> {
    kind: String,
    name: &'a str,
    state: &'static str,
    /// What is not as it was there, or why it is not copied.
    reason: Option<String>,
}

impl OutputRecord for IdentityRecord<'_> {
    const KIND: &'static str = "import_identity";
    const COLUMNS: &'static str = "KIND, NAME, STATE, REASON";

    fn cells(&self, _exact: bool) -> Vec<String> {
        vec![
            self.kind.clone(),
            cell(self.name),
            self.state.to_owned(),
            cell(self.reason.as_deref().unwrap_or_default()),
        ]
    }
}

/// An identity as it should be here.
#[derive(Default)]
struct Wanted {
    /// Of a policy.
    text: Option<String>,
    policies: BTreeSet<String>,
    groups: BTreeSet<String>,
    disabled: bool,
    /// How it differs from MinIO's.
    remark: Option<String>,
}

impl Wanted {
    fn edits(&self) -> Vec<Edit> {
        let links = self.policies.iter().cloned().map(Edit::Attach).chain(self.groups.iter().cloned().map(Edit::Join));
        self.text
            .iter()
            .cloned()
            .map(Edit::Replace)
            .chain(links)
            .chain(self.disabled.then_some(Edit::Disable(true)))
            .collect()
    }

    fn is(&self, View { entity, attached, groups, .. }: &View) -> bool {
        let names = |names: &[EntityName]| names.iter().map(|name| name.name.clone()).collect::<BTreeSet<_>>();
        let has_more =
            !entity.inline.is_empty() || entity.cluster != ClusterRights::None || entity.external().is_some();
        let has_text =
            entity.policy().zip(self.text.as_ref()).is_none_or(|(policy, text)| is_same(policy.text(), text));
        has_text
            && !has_more
            && entity.disabled == self.disabled
            && names(attached) == self.policies
            && names(groups) == self.groups
    }
}

/// Copies identities, and reports each.
pub(super) struct Identities<'a> {
    session: &'a CommandContext,
    iam: Iam<'a>,
    tally: &'a mut Tally,
    /// What is here as it is there, with its name here.
    here: BTreeMap<(EntityKind, String), String>,
}

impl<'a> Identities<'a> {
    pub(super) fn new(session: &'a CommandContext, iam: Iam<'a>, tally: &'a mut Tally) -> Identities<'a> {
        Identities { session, iam, tally, here: BTreeMap::new() }
    }

    /// Returns the users that are here as they are there.
    pub(super) async fn copy(mut self, accounts: &Accounts) -> Result<BTreeSet<String>, Failure> {
        for (name, text) in &accounts.policies {
            self.copy_policy(name, text).await?;
        }
        for (name, group) in &accounts.groups {
            let wanted = self.group(accounts, group);
            self.ensure(Group.named(name), wanted).await?;
        }
        for (name, user) in &accounts.users {
            let wanted = self.user(accounts, user);
            self.ensure(User.named(name), wanted).await?;
        }
        Ok(self.here.into_iter().filter(|((kind, _), _)| *kind == User).map(|(_, name)| name).collect())
    }

    async fn copy_policy(&mut self, name: &str, text: &str) -> Result<(), Failure> {
        let remark = administers(text).then(|| "its admin: actions give nothing here".to_owned());
        // Cairn's consoleAdmin manages identities, which an import gives to nobody.
        let is_readwrite = builtin_policies()
            .any(|it| it.name.name == "readwrite" && it.policy().is_some_and(|it| is_same(it.text(), text)));
        if name == "consoleAdmin" && is_readwrite {
            self.here.insert((Policy, name.to_owned()), "readwrite".to_owned());
            let reason = "its admin: actions give nothing here, so whoever has it gets readwrite";
            return self.report(&Policy.named(name), State::NotCopied, Some(reason.to_owned()));
        }
        self.ensure(Policy.named(name), Ok(Wanted { text: Some(text.to_owned()), remark, ..Wanted::default() })).await
    }

    fn group(&self, accounts: &Accounts, group: &MinioGroup) -> Result<Wanted, String> {
        Ok(Wanted {
            policies: self.policies(accounts, &group.policy)?,
            disabled: !is_enabled(&group.status),
            ..Wanted::default()
        })
    }

    fn user(&self, accounts: &Accounts, user: &MinioUser) -> Result<Wanted, String> {
        let names = user.member_of.as_deref().unwrap_or_default();
        let groups = names.iter().map(|name| self.name_here(Group, name)).collect::<Result<_, _>>()?;
        let suspended =
            names.iter().find(|name| accounts.groups.get(*name).is_some_and(|group| !is_enabled(&group.status)));
        let remark =
            suspended.map(|name| format!("disabled: MinIO refuses everything to members of the disabled group {name}"));
        let (policies, disabled) =
            (self.policies(accounts, &user.policy_name)?, !is_enabled(&user.status) || suspended.is_some());
        Ok(Wanted { text: None, policies, groups, disabled, remark })
    }

    /// The policies of a list with commas. MinIO passes over names that no policy has.
    fn policies(&self, accounts: &Accounts, list: &str) -> Result<BTreeSet<String>, String> {
        let names = list.split(',').map(str::trim).filter(|name| accounts.policies.contains_key(*name));
        names.map(|name| self.name_here(Policy, name)).collect()
    }

    fn name_here(&self, kind: EntityKind, name: &str) -> Result<String, String> {
        self.here
            .get(&(kind, name.to_owned()))
            .cloned()
            .ok_or_else(|| format!("its {kind} {name} is not here as it is there"))
    }

    /// Makes an identity unless one has its name. `wanted`: or why it cannot be copied.
    async fn ensure(&mut self, target: Target, wanted: Result<Wanted, String>) -> Result<(), Failure> {
        let existing = match self.iam.get(target.clone(), Aspect::all_of(target.kind)).await {
            Err(error) if error.kind() == ErrorKind::NotFound => None,
            existing => Some(existing?),
        };
        let wanted = wanted.and_then(|wanted| {
            let checked = IamChange::Create(target.clone(), wanted.edits()).check();
            checked.map(|()| wanted).map_err(|refusal| refusal.to_string())
        });
        let (state, reason) = match (existing, wanted) {
            (Some(view), Ok(wanted)) if view.entity.name.name == target.name && wanted.is(&view) => {
                (State::Same, wanted.remark)
            }
            (Some(view), Ok(_)) => (State::Kept, Some(format!("{} exists here, and differs", view.entity.name))),
            (Some(_), Err(reason)) => (State::Kept, Some(reason)),
            (None, Err(reason)) => (State::NotCopied, Some(reason)),
            (None, Ok(wanted)) => self.create(&target, wanted).await?,
        };
        if matches!(state, State::Made | State::WouldBeMade | State::Same) {
            self.here.insert((target.kind, target.name.clone()), target.name.clone());
        }
        self.report(&target, state, reason)
    }

    async fn create(&mut self, target: &Target, wanted: Wanted) -> Result<(State, Option<String>), Failure> {
        // The masters would refuse a dry run whatever refers to something that it has not made.
        if !self.session.dry_run
            && let Err(error) = self.iam.create(target.clone(), wanted.edits()).await
        {
            let failure = Failure::from(error);
            return match failure.exit {
                Exit::Usage | Exit::Conflict => Ok((State::NotCopied, Some(failure.message))),
                _ => Err(failure),
            };
        }
        self.tally.count(self.session, ItemOutcome::Done(0));
        Ok((if self.session.dry_run { State::WouldBeMade } else { State::Made }, wanted.remark))
    }

    fn report(&self, target: &Target, state: State, reason: Option<String>) -> Result<(), Failure> {
        self.session.out.record(&IdentityRecord {
            kind: target.kind.to_string(),
            name: &target.name,
            state: state.name(),
            reason,
        })
    }
}
