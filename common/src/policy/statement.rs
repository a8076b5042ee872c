//! A statement: whom, what and which resources it is about.

use super::authorize::{Decision, Resource, S3_ARN, Scope};
use super::fact::Facts;
use super::names::{ADMINISTER_BUCKET, PrincipalName};
use super::operator::Condition;
use super::pattern::{Pattern, Steps};
use super::principal::{Principal, Who};
use super::template::Template;
use super::{Action, Level};
use crate::iam::{EntityKind, IamId};
use crate::ids::TenantId;
use crate::name::BucketName;
use crate::wire::command::Rights;
use crate::wire::master::Right;
use std::cell::LazyCell;
use std::collections::BTreeSet;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Statement {
    pub(super) sid: Option<String>,
    pub(super) denies: bool,
    pub(super) principals: Principals,
    pub(super) actions: Actions,
    /// Actions that are not on buckets. The policy of a bucket has none, so that its wildcards never grow.
    pub(super) other_actions: OtherActions,
    pub(super) resources: Resources,
    pub(super) conditions: Vec<Condition>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Principals {
    Everybody,
    /// Any holder of an access key, but for one that only monitors, which is of no tenant.
    Authenticated,
    These(Vec<Named>),
    AllBut(Vec<Named>),
}

/// A principal that a statement names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Named {
    Tenant(TenantId),
    /// A user or a role with the id that it had when the policy was set. `user/…` without one is an access key.
    Entity(PrincipalName, Option<IamId>),
    /// The holders of tokens of an issuer, which is named without its scheme.
    Federated(TenantId, String),
    /// The service that stores access logs.
    LogDelivery,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Actions {
    These(BTreeSet<Action>),
    /// Those that a grant of these rights allows.
    Granted(Rights),
}

/// Patterns in small letters.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct OtherActions {
    pub(super) patterns: Vec<Pattern>,
    /// Whether all are meant but those.
    pub(super) negated: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Resources {
    /// Patterns of ARNs.
    These(Vec<Template>),
    AllBut(Vec<Template>),
    /// All that is under a prefix by component, and a bucket itself if all of it is; `None`: in every bucket.
    Below(Option<BucketName>, String),
}

/// How many objects of a bucket are meant.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Reach {
    None,
    Some,
    All,
}

impl Statement {
    pub(super) fn allow(actions: Actions, resources: Resources) -> Statement {
        let (sid, other_actions, conditions) = Default::default();
        Statement {
            sid,
            denies: false,
            principals: Principals::Everybody,
            actions,
            other_actions,
            resources,
            conditions,
        }
    }

    /// Whether it is about the caller. `by_account`: whether to name the caller's account is to name the caller.
    pub(super) fn names(&self, principal: &Principal, by_account: bool) -> bool {
        match &self.principals {
            Principals::Everybody => true,
            Principals::Authenticated => principal.access().is_some() && principal.tenant.is_some(),
            Principals::These(these) => these.iter().any(|named| match named {
                Named::Tenant(_) if !by_account && !self.denies => false,
                // A name that is denied stays so, whoever has it.
                named => named.is(principal) || (self.denies && named.is_called(principal)),
            }),
            Principals::AllBut(others) => {
                // AWS demands that the account is listed beside its users. That must not spare all of them.
                let has_entities = others
                    .iter()
                    .any(|named| matches!(named, Named::Entity(name, _) if Some(name.tenant) == principal.tenant));
                !others.iter().any(|named| named.is(principal) && !(has_entities && matches!(named, Named::Tenant(_))))
            }
        }
    }

    pub(super) fn has_action(&self, action: Action, scope: Scope<'_>, steps: &Steps) -> bool {
        match (&self.actions, action) {
            // Whoever denies a user `s3:*` means to keep it from the bucket's snapshots and history too.
            (Actions::These(these), Action::Own(Right::Admin)) => {
                let is_fence =
                    self.denies && these.len() == Action::ALL.len() && !self.other_actions.patterns.is_empty();
                is_fence || self.has_other_action(ADMINISTER_BUCKET, steps)
            }
            (Actions::These(these), _) => these.contains(&action),
            // The names of snapshots are for those who could read or list something in one.
            (Actions::Granted(rights), Action::ListBucketVersions) if scope == Scope::Any => {
                rights.read || rights.list || rights.admin
            }
            // A principal that may do anything with a bucket, or in it, may see it.
            (Actions::Granted(rights), _)
                if action.right() == Right::List && matches!(scope, Scope::Bucket | Scope::Any) =>
            {
                *rights != Rights::default()
            }
            (Actions::Granted(rights), _) => action.right().of(rights),
        }
    }

    pub(super) fn has_other_action(&self, action: &str, steps: &Steps) -> bool {
        let (OtherActions { patterns, negated }, action) = (&self.other_actions, action.to_ascii_lowercase());
        patterns.iter().any(|pattern| pattern.matches(&action, steps)) != *negated
    }

    /// How much of a resource it is about, conditions aside. `name`: the ARN of the resource.
    pub(super) fn has_resource(
        &self,
        resource: &Resource<'_>,
        name: &LazyCell<String, impl FnOnce() -> String>,
        facts: Facts<'_>,
    ) -> Decision {
        match &self.resources {
            Resources::Below(Some(bucket), _) if bucket != resource.bucket => Decision::NoMatch,
            Resources::Below(_, prefix) => resource.scope.below(prefix),
            _ if self.has_arn(name, facts) => Decision::Allow,
            _ => Decision::NoMatch,
        }
    }

    pub(super) fn has_arn(&self, arn: &str, facts: Facts<'_>) -> bool {
        let steps = &facts.context.steps;
        // An object that is named for an access log stands for all that begin so. That is how Ceph has the prefix, as the keys cannot be known.
        let begins =
            |wanted: &Pattern| facts.principal.delivers_logs && wanted.has_slash() && wanted.begins(arn, steps);
        let is_it =
            |wanted: &Template| wanted.of(facts.principal).map(|wanted| wanted.matches(arn, steps) || begins(&wanted));
        match &self.resources {
            Resources::These(patterns) => patterns.iter().any(|wanted| is_it(wanted) == Some(true)),
            // An exception that cannot be worked out allows nothing, and spares nothing.
            Resources::AllBut(patterns) => !patterns.iter().any(|wanted| is_it(wanted).unwrap_or(!self.denies)),
            Resources::Below(..) => true,
        }
    }

    /// How much it means of a bucket, or of its objects, conditions aside.
    pub(super) fn reach(&self, bucket: &BucketName, level: Level, facts: Facts<'_>) -> Reach {
        if level == Level::Bucket {
            return if self.has_arn(&format!("{S3_ARN}{bucket}"), facts) { Reach::All } else { Reach::None };
        }
        let objects = format!("{S3_ARN}{bucket}/");
        let of_one = |wanted: &Template| match wanted.of(facts.principal) {
            Some(wanted) if wanted.covers(&objects, &facts.context.steps) => Reach::All,
            Some(wanted) if wanted.reaches(&objects) => Reach::Some,
            None if matches!(self.resources, Resources::AllBut(_)) => Reach::Some,
            _ => Reach::None,
        };
        let most = |patterns: &[Template]| patterns.iter().map(of_one).max().unwrap_or(Reach::None);
        match &self.resources {
            Resources::These(patterns) => most(patterns),
            Resources::AllBut(patterns) => match most(patterns) {
                Reach::None => Reach::All,
                Reach::Some => Reach::Some,
                Reach::All => Reach::None,
            },
            Resources::Below(..) => Reach::Some,
        }
    }

    /// Whether its conditions hold of the request, or may once more is known.
    pub(super) fn applies(&self, facts: Facts<'_>) -> bool {
        self.conditions.iter().all(|condition| condition.may_hold(self.denies, facts))
    }

    /// Whether its conditions hold of whatever the caller asks for.
    pub(super) fn always_applies(&self, facts: Facts<'_>) -> bool {
        self.conditions.iter().all(|condition| condition.fact.is_of_asker() && condition.holds(facts))
    }

    /// Whether they hold of something that the caller could ask for.
    pub(super) fn can_apply(&self, facts: Facts<'_>) -> bool {
        self.conditions.iter().all(|condition| !condition.fact.is_of_asker() || condition.holds(facts))
    }
}

impl Named {
    fn is(&self, principal: &Principal) -> bool {
        let is_of = |tenant: &TenantId| principal.tenant == Some(*tenant) && principal.access().is_some();
        match (self, principal.who()) {
            (Named::LogDelivery, _) => principal.delivers_logs,
            (Named::Tenant(tenant), _) => is_of(tenant),
            (Named::Entity(_, Some(id)), Some(Who::User(entity) | Who::Role(entity, _))) => entity.id == *id,
            (Named::Entity(name, None), _) if name.kind == EntityKind::User => {
                is_of(&name.tenant) && principal.key_name() == Some(&name.written)
            }
            (Named::Federated(tenant, issuer), Some(Who::Federated(own))) => {
                principal.tenant == Some(*tenant) && issuer == own
            }
            (Named::Entity(..) | Named::Federated(..), _) => false,
        }
    }

    fn is_called(&self, principal: &Principal) -> bool {
        let (Named::Entity(name, _), Some(Who::User(entity) | Who::Role(entity, _))) = (self, principal.who()) else {
            return false;
        };
        (name.tenant, name.kind) == (entity.tenant, entity.kind) && name.name().eq_ignore_ascii_case(&entity.name)
    }
}
