//! Access control: one policy language, and one evaluator.
//!
//! [`authorize`] decides. It knows a [`Principal`] with its grants, and a bucket's own rules ([`Rules`]): its policy and access control
//! lists. All are statements of the language of bucket policies, and so are public prefixes. Masters call it for every request, in the commit;
//! gateways call it first with what they know, to save work.
//!
//! Pure: a text becomes a [`Policy`] or is refused ([`Policy::parse`]). What is not understood (an unknown element, action, condition or
//! principal, a duplicate element) is refused when the policy is given and never ignored, because an ignored word of a
//! `Deny` opens what it should close. Evaluation takes a bounded number of steps, whatever a request says: see [`Context`].
//!
//! The language is that of S3 ("Policies and permissions in Amazon S3", Amazon S3 User Guide), without `NotPrincipal`, policy variables,
//! and conditions on what does not exist here. docs/rights.md describes it to its users.

mod acl;
mod action;
mod authorize;
mod canned;
mod condition;
mod locate;
mod parse;
mod pattern;
mod principal;
#[cfg(test)]
mod tests;

pub use crate::old_names::policy::*;
pub use acl::{AccessLists, Acl, AclGrant, AclPermission, Grantee, ObjectOwnership, ParseAclError};
pub use action::{Action, Level};
pub use authorize::{Decision, Resource, Rules, Scope, authorize};
pub use canned::{CANNED_ACL_HEADER, CannedAcl, GRANT_HEADERS, GROUP_URIS, grant_header};
pub use condition::{AddressBlock, ConditionKey, Context, HEADERS};
pub use locate::PolicyFault;
pub use principal::Principal;

use crate::ids::TenantId;
use crate::limits::POLICY_STEPS_MAX;
use crate::name::BucketName;
use crate::wire::command::{Grant, Rights};
use crate::wire::master::{Caller, Right};
use condition::{Condition, Test};
use pattern::Steps;
use serde::{Deserialize, Serialize};
use std::cell::LazyCell;
use std::collections::BTreeSet;

/// Statements of who may do what.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Policy {
    statements: Vec<Statement>,
}

/// A policy that cannot be kept.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error, Serialize, Deserialize)]
pub enum PolicyError {
    /// Too long.
    #[error("a policy has at most {} bytes", crate::limits::POLICY_MAX_BYTES)]
    Length,
    /// No JSON, or not the elements of a policy.
    #[error("the policy is not valid JSON, or an element of it is unknown, missing, repeated, or of the wrong type")]
    Form,
    /// A version of the language that is none.
    #[error("the version of a policy is 2012-10-17 or 2008-10-17")]
    Version,
    /// No statement, or one without an action, resource or value.
    #[error("a policy has statements, each with an effect, principals, actions and resources")]
    Empty,
    /// The principal is not understood.
    #[error(
        "invalid principal in policy: *, the accounts and keys of this cluster, and the service {} can be named",
        crate::logging::SERVICE
    )]
    Principal,
    /// No such action.
    #[error("policy has invalid action")]
    Action,
    /// A resource that is not in the bucket, or has a variable.
    #[error("policy has invalid resource")]
    Resource,
    /// An action of buckets without a bucket, or one of objects without objects.
    #[error("action does not apply to any resource(s) in statement")]
    Mismatch,
    /// An operator, key or value that is not understood.
    #[error("policy has an invalid condition, or one that is not known here")]
    Condition,
    /// It makes the bucket public, which its public access block forbids.
    #[error("the bucket's public access block lets nothing be made public")]
    Public,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Statement {
    denies: bool,
    principals: Principals,
    actions: Actions,
    resources: Resources,
    conditions: Vec<Condition>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Principals {
    Everybody,
    /// Any holder of an access key, but for one that only monitors, which is of no tenant.
    Authenticated,
    These(BTreeSet<Named>),
}

/// A principal that a statement names.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Named {
    Tenant(TenantId),
    Key(TenantId, String),
    /// The service that stores access logs.
    LogDelivery,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Actions {
    These(BTreeSet<Action>),
    /// Those that a grant of these rights allows.
    Granted(Rights),
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Resources {
    /// Patterns, without `arn:aws:s3:::`.
    These(Vec<String>),
    AllBut(Vec<String>),
    /// All that is under a prefix by component, and a bucket itself if all of it is; `None`: in every bucket.
    Below(Option<BucketName>, String),
}

impl Policy {
    /// Reads the policy of a bucket.
    pub fn parse(text: &str, bucket: &BucketName) -> Result<Policy, PolicyError> {
        Ok(Policy { statements: parse::statements(text, bucket)? })
    }

    /// One that denies everything: stands in for a policy that can no longer be parsed.
    pub fn closed() -> Policy {
        let everything = Statement::allow(Actions::Granted(Rights::ALL), Resources::Below(None, String::new()));
        Policy { statements: vec![Statement { denies: true, ..everything }] }
    }

    /// The policy that makes the files under these prefixes public.
    pub fn public(prefixes: Vec<String>) -> Policy {
        let actions = || Actions::These(BTreeSet::from([Action::GetObject]));
        let below = |prefix| Statement::allow(actions(), Resources::Below(None, prefix));
        Policy { statements: prefixes.into_iter().map(below).collect() }
    }

    /// The policy that a key's grants amount to.
    pub fn granted(grants: Vec<Grant>) -> Policy {
        let of = |Grant { bucket, prefix, rights }| {
            Statement::allow(Actions::Granted(rights), Resources::Below(bucket, prefix))
        };
        Policy { statements: grants.into_iter().map(of).collect() }
    }

    /// Its decision for an action on a resource. A request that costs too much to evaluate is denied.
    fn evaluate(&self, principal: &Principal, action: Action, resource: &Resource<'_>, context: &Context) -> Decision {
        let name = LazyCell::new(|| resource.name(action));
        let mut decision = Decision::NoMatch;
        for statement in self.statements.iter().filter(|statement| statement.is_about(principal, action, resource)) {
            let below = principal.delivers_logs;
            let Some(reached) = statement.resources.reach(action, resource, (&name, below), &context.steps) else {
                // Which object it will be is asked again when it is known.
                decision = if statement.denies { decision } else { Decision::Allow };
                continue;
            };
            if reached == Decision::NoMatch || !statement.conditions.iter().all(|one| one.may_hold(statement, context))
            {
                continue;
            }
            if statement.denies {
                return Decision::Deny;
            }
            decision = decision.max(reached);
        }
        if context.is_spent() { Decision::Deny } else { decision }
    }

    /// Whether there may be something to which it denies this, asked for as it is: on some resource, and with whatever else is said.
    pub fn may_deny(&self, principal: &Principal, action: Action, context: &Context) -> bool {
        let holds = |condition: &Condition| !condition.fact.is_of_asker() || condition.holds(context);
        let denies = |statement: &Statement| {
            let about = statement.principals.hold(principal) && statement.actions.hold(action, Scope::Bucket);
            statement.denies && about && statement.conditions.iter().all(holds)
        };
        self.statements.iter().any(denies) || context.is_spent()
    }

    /// Whether it is public: it allows `*` something without restricting the source addresses. ("The meaning of public",
    /// Amazon S3 User Guide.)
    pub fn is_public(&self) -> bool {
        self.statements.iter().any(|statement| {
            !statement.denies
                && statement.principals == Principals::Everybody
                && !statement.conditions.iter().any(Condition::names_addresses)
        })
    }

    /// Whether a grant allows this right on everything.
    fn grants_everywhere(&self, right: fn(&Rights) -> bool) -> bool {
        self.statements.iter().any(|statement| match (&statement.actions, &statement.resources) {
            (Actions::Granted(rights), Resources::Below(None, prefix)) => prefix.is_empty() && right(rights),
            _ => false,
        })
    }

    /// Whether it has conditions on object tags.
    pub fn asks_for_tags(&self) -> bool {
        let all = self.statements.iter().flat_map(|statement| &statement.conditions);
        all.into_iter().any(|condition| matches!(condition.fact, ConditionKey::ExistingTag(_)))
    }
}

impl Statement {
    fn allow(actions: Actions, resources: Resources) -> Statement {
        Statement { denies: false, principals: Principals::Everybody, actions, resources, conditions: Vec::new() }
    }

    fn is_about(&self, principal: &Principal, action: Action, resource: &Resource<'_>) -> bool {
        self.actions.hold(action, resource.scope) && self.principals.hold(principal)
    }
}

impl Principals {
    fn hold(&self, principal: &Principal) -> bool {
        let these = match self {
            Principals::Everybody => return true,
            Principals::Authenticated => return principal.access().is_some() && principal.tenant.is_some(),
            Principals::These(these) => these,
        };
        match (principal.tenant, &principal.user) {
            _ if principal.delivers_logs => these.contains(&Named::LogDelivery),
            (Some(tenant), Caller::Key(access)) => {
                these.contains(&Named::Tenant(tenant)) || these.contains(&Named::Key(tenant, access.clone()))
            }
            _ => false,
        }
    }
}

impl Actions {
    fn hold(&self, action: Action, scope: Scope<'_>) -> bool {
        match self {
            Actions::These(these) => these.contains(&action),
            // The names of snapshots are for those who could read or list something in one.
            Actions::Granted(rights) if action == Action::ListBucketVersions && scope == Scope::Any => {
                rights.read || rights.list || rights.admin
            }
            // A principal that may do anything with a bucket, or in it, may see it.
            Actions::Granted(rights)
                if action.right() == Right::List && matches!(scope, Scope::Bucket | Scope::Any) =>
            {
                *rights != Rights::default()
            }
            Actions::Granted(rights) => action.right().of(rights),
        }
    }
}

impl Resources {
    /// How much of a resource is among them; `None`: that is not known before the object is. `below`: an object that is named stands for all that begin
    /// so. That is how Ceph has the prefix of an access log, whose keys cannot be known.
    fn reach(
        &self,
        action: Action,
        resource: &Resource<'_>,
        (name, below): (&LazyCell<String, impl FnOnce() -> String>, bool),
        steps: &Steps,
    ) -> Option<Decision> {
        let begins =
            |wanted: &str| below && wanted.contains('/') && pattern::matches(&format!("{wanted}*"), name, steps);
        let any =
            |patterns: &[String]| patterns.iter().any(|wanted| pattern::matches(wanted, name, steps) || begins(wanted));
        let holds = match self {
            Resources::Below(bucket, prefix) => {
                let is_in = bucket.as_ref().is_none_or(|bucket| bucket == resource.bucket);
                return Some(if is_in { resource.scope.below(prefix) } else { Decision::NoMatch });
            }
            _ if action.level() == Level::Object && !matches!(resource.scope, Scope::Key(_)) => return None,
            Resources::These(patterns) => any(patterns),
            Resources::AllBut(patterns) => !any(patterns),
        };
        Some(if holds { Decision::Allow } else { Decision::NoMatch })
    }

    /// Whether something of a level can be meant, in a bucket.
    fn can_mean(&self, bucket: &BucketName, level: Level) -> bool {
        let Resources::These(patterns) = self else { return true };
        let (steps, objects) = (Steps::new(POLICY_STEPS_MAX), format!("{bucket}/"));
        patterns.iter().any(|wanted| match level {
            Level::Bucket => pattern::matches(wanted, bucket.as_str(), &steps),
            Level::Object => pattern::reaches(wanted, &objects),
        })
    }
}

impl Condition {
    /// Whether it may hold, so that its statement counts: an object of which not all is known yet is denied nothing.
    fn may_hold(&self, statement: &Statement, context: &Context) -> bool {
        if context.tags_unknown && matches!(self.fact, ConditionKey::ExistingTag(_)) {
            return statement.denies;
        }
        if context.is_early && self.fact.is_of_object() { !statement.denies } else { self.holds(context) }
    }

    /// Whether it holds only of requests from few addresses.
    fn names_addresses(&self) -> bool {
        let narrow = |blocks: &[AddressBlock]| blocks.iter().all(|block| !block.is_broad());
        !self.negated && !self.if_exists && matches!(&self.test, Test::Address(blocks) if narrow(blocks))
    }
}
