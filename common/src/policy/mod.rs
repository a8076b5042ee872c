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
//! The language is that of IAM ("IAM JSON policy reference", AWS IAM User Guide), without conditions on what does not exist here.
//! docs/rights.md describes it to its users.

mod acl;
mod action;
mod authorize;
mod cache;
mod canned;
mod condition;
mod document;
mod explain;
mod fact;
#[cfg(test)]
mod identity_tests;
mod locate;
pub(crate) mod names;
mod operator;
mod parse;
mod pattern;
mod principal;
mod statement;
mod template;
#[cfg(test)]
mod tests;

pub use crate::old_names::policy::*;
pub use acl::{AccessLists, Acl, AclGrant, AclPermission, Grantee, ObjectOwnership, ParseAclError};
pub use action::{Action, Level};
pub use authorize::{Decision, Resource, Rules, Scope, authorize, authorize_other, authorize_role};
pub use cache::{IdentityPolicies, Recent};
pub use canned::{CANNED_ACL_HEADER, CannedAcl, GRANT_HEADERS, GROUP_URIS, grant_header};
pub use condition::{AddressBlock, ConditionKey, Context, HEADERS};
pub use explain::{Finding, Question};
pub use locate::PolicyFault;
pub use names::{ADMINISTER_BUCKET, Bindings, LIST_ALL_BUCKETS, PrincipalName, is_other_action};
pub use parse::PolicyKind;
pub use principal::{Holder, Identity, Principal, Who};

use crate::name::BucketName;
use crate::wire::command::{Grant, Rights};
use fact::Facts;
use operator::Condition;
use serde::{Deserialize, Serialize};
use statement::{Actions, Named, OtherActions, Principals, Reach, Resources, Statement};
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
        "invalid principal in policy: *, the accounts, users, roles and keys of this cluster, and the service {} can be named",
        crate::logging::SERVICE
    )]
    Principal,
    /// No such action.
    #[error("policy has invalid action")]
    Action,
    /// A resource that is not in the bucket, or has an unknown variable.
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

impl Policy {
    /// Reads the policy of a bucket.
    pub fn parse(text: &str, bucket: &BucketName) -> Result<Policy, PolicyError> {
        Policy::parse_as(text, PolicyKind::Bucket(bucket))
    }

    /// Reads a policy of any kind. [`Policy::locate_fault_as`] says more about an error.
    pub fn parse_as(text: &str, kind: PolicyKind<'_>) -> Result<Policy, PolicyError> {
        Ok(Policy { statements: parse::statements(text, kind).map_err(|fault| fault.error)? })
    }

    /// One that denies everything: stands in for a policy that can no longer be parsed.
    pub fn closed() -> Policy {
        let everything = Statement::allow(Actions::Granted(Rights::ALL), Resources::Below(None, String::new()));
        let other_actions = OtherActions { patterns: Vec::new(), negated: true };
        Policy { statements: vec![Statement { denies: true, other_actions, ..everything }] }
    }

    /// The users and roles that it names.
    pub fn principal_names(&self) -> BTreeSet<&PrincipalName> {
        let named = self.statements.iter().flat_map(|statement| match &statement.principals {
            Principals::These(named) | Principals::AllBut(named) => &named[..],
            Principals::Everybody | Principals::Authenticated => &[],
        });
        named.filter_map(|named| if let Named::Entity(name, _) = named { Some(name) } else { None }).collect()
    }

    /// The same policy, in which names mean those users and roles that had them when it was set.
    pub fn bound(mut self, bindings: &Bindings) -> Policy {
        for statement in &mut self.statements {
            let (Principals::These(named) | Principals::AllBut(named)) = &mut statement.principals else { continue };
            for named in named {
                if let Named::Entity(name, id) = named {
                    *id = bindings.iter().find(|(bound, _)| bound == name).map(|(_, id)| *id);
                }
            }
        }
        self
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
        let owner = resource.rules.map(|rules| rules.owner);
        let facts = Facts { principal, context, owner: owner.or(principal.tenant) };
        let name = LazyCell::new(|| resource.name(action));
        let each = self.statements.iter().map(|statement| decide(statement, action, resource, &name, facts));
        Decision::of_all(each).within_budget(context)
    }

    /// The same for an action that is not on a bucket. `by_account`: whether to name the caller's account is to name the caller.
    fn evaluate_other(&self, action: &str, arn: &str, facts: Facts<'_>, by_account: bool) -> Decision {
        let each = self.statements.iter().map(|statement| decide_other(statement, action, arn, facts, by_account));
        Decision::of_all(each).within_budget(facts.context)
    }

    /// Whether there may be something to which it denies this, asked for as it is: on some resource, and with whatever else is said.
    pub fn may_deny(&self, principal: &Principal, action: Action, context: &Context) -> bool {
        let facts = Facts { principal, context, owner: None };
        self.about(action, facts).any(|statement| statement.denies && statement.can_apply(facts)) || context.is_spent()
    }

    /// Its decision for an action on everything in a bucket: `Deny` if it may deny any of it.
    fn evaluate_whole(&self, action: Action, bucket: &BucketName, facts: Facts<'_>) -> Decision {
        Decision::of_all(self.about(action, facts).map(|statement| {
            match statement.reach(bucket, action.level(), facts) {
                Reach::Some | Reach::All if statement.denies && statement.can_apply(facts) => Decision::Deny,
                Reach::All if !statement.denies && statement.always_applies(facts) => Decision::Allow,
                _ => Decision::NoMatch,
            }
        }))
    }

    /// Whether it denies an action on every object of a bucket.
    fn denies_whole(&self, action: Action, bucket: &BucketName, facts: Facts<'_>) -> bool {
        let is_whole = |statement: &Statement| statement.reach(bucket, Level::Object, facts) == Reach::All;
        self.about(action, facts)
            .any(|statement| statement.denies && statement.always_applies(facts) && is_whole(statement))
    }

    fn about<'a>(&'a self, action: Action, facts: Facts<'a>) -> impl Iterator<Item = &'a Statement> {
        self.statements.iter().filter(move |statement| {
            statement.has_action(action, Scope::Bucket, &facts.context.steps) && statement.names(facts.principal, true)
        })
    }

    /// Whether it is public: it allows `*` something without restricting the source addresses or the callers. ("The meaning of public",
    /// Amazon S3 User Guide.)
    pub fn is_public(&self) -> bool {
        self.statements.iter().any(|statement| {
            !statement.denies
                && statement.principals == Principals::Everybody
                && !statement.conditions.iter().any(Condition::names_callers)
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
        all.into_iter().any(|condition| matches!(condition.fact, fact::Fact::Request(ConditionKey::ExistingTag(_))))
    }
}

/// What one statement says of an action on a resource. `name`: the ARN of the resource.
fn decide(
    statement: &Statement,
    action: Action,
    resource: &Resource<'_>,
    name: &LazyCell<String, impl FnOnce() -> String>,
    facts: Facts<'_>,
) -> Decision {
    let principal = facts.principal;
    // To name its own account leaves it to the account's policies which users and roles may.
    let by_account = !principal.is_entity() || facts.owner != principal.tenant;
    if !statement.has_action(action, resource.scope, &facts.context.steps) || !statement.names(principal, by_account) {
        return Decision::NoMatch;
    }
    let is_unnamed = action.level() == Level::Object && !matches!(resource.scope, Scope::Key(_));
    if is_unnamed && !matches!(statement.resources, Resources::Below(..)) {
        // Which object it will be is asked again when it is known.
        let may_be = !statement.denies && statement.reach(resource.bucket, Level::Object, facts) != Reach::None;
        return if may_be { Decision::Allow } else { Decision::NoMatch };
    }
    match statement.has_resource(resource, name, facts) {
        reached if reached == Decision::NoMatch || !statement.applies(facts) => Decision::NoMatch,
        _ if statement.denies => Decision::Deny,
        reached => reached,
    }
}

/// The same for an action that is not on a bucket.
fn decide_other(statement: &Statement, action: &str, arn: &str, facts: Facts<'_>, by_account: bool) -> Decision {
    let is_named = statement.names(facts.principal, by_account)
        && (by_account || statement.denies || statement.principals != Principals::Everybody);
    let is_about =
        is_named && statement.has_other_action(action, &facts.context.steps) && statement.has_arn(arn, facts);
    match is_about && statement.applies(facts) {
        true if statement.denies => Decision::Deny,
        true => Decision::Allow,
        false => Decision::NoMatch,
    }
}
