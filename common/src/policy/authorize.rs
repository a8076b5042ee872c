//! Authorization: combines the principal's grants with the bucket's own rules.
//!
//! | principal | may |
//! |---|---|
//! | any | nothing that the policy denies |
//! | keys of the bucket's tenant | what their grants allow, and what the policy allows |
//! | users and roles of the bucket's tenant | what their policies allow, and what the bucket's policy allows them by name or allows `*` |
//! | keys of other tenants | what the policy allows, if their own grants would allow it in a bucket of their own; both sides must agree |
//! | anonymous | what the policy allows |
//! | the service that stores access logs | what the policy allows, even one that is restricted to the owner |
//!
//! A `Deny` in a policy of the caller comes before all of that, and a key with a limiting policy may only do what that allows as well.
//!
//! Where a bucket lets objects have access control lists, these allow what nothing else does. An object that belongs to another tenant than its
//! bucket is for that tenant's keys, and for those that its list names: the policy of the bucket can only deny.
//!
//! To prevent a lockout, a `Deny` never takes access to the policy itself from a principal with admin rights on every bucket
//! of the tenant.

use super::fact::Facts;
use super::{AccessLists, Acl, Action, Context, Level, Policy, Principal};
use crate::bucket::{covers, covers_all};
use crate::ids::TenantId;
use crate::name::BucketName;
use crate::wire::master::Right;
use std::sync::Arc;

/// What the ARNs of buckets and objects begin with.
pub(super) const S3_ARN: &str = "arn:aws:s3:::";

/// What is decided. The least of several is what they come to together.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Decision {
    /// Denied, whatever else allows it.
    Deny,
    /// Nothing allows it.
    NoMatch,
    /// Of a listing: it may show the file that is called like its prefix, and those below it.
    AllowBelow,
    /// Allowed, but only by an access control list.
    AllowByAcl,
    /// It may be.
    Allow,
}

impl Decision {
    /// Whether it may be, be it in part.
    pub fn is_allowed(self) -> bool {
        self >= Decision::AllowBelow
    }

    /// What statements or policies come to: any one allows, unless one denies.
    pub(super) fn of_all(each: impl IntoIterator<Item = Decision>) -> Decision {
        let join = |most: Decision, one| (one != Decision::Deny).then(|| most.max(one));
        each.into_iter().try_fold(Decision::NoMatch, join).unwrap_or(Decision::Deny)
    }

    /// Nothing follows from an evaluation that was cut short.
    pub(super) fn within_budget(self, context: &Context) -> Decision {
        if context.is_spent() { Decision::Deny } else { self }
    }
}

/// What of a bucket something is done to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scope<'a> {
    /// A key.
    Key(&'a str),
    /// All keys with a prefix.
    Prefix(&'a str),
    /// The bucket itself.
    Bucket,
    /// Any part of it: the rest is checked when more is known.
    Any,
}

impl<'a> Scope<'a> {
    /// What an action is done to by a request that names this key, or this prefix of a listing, or neither.
    pub fn of(action: Action, name: Option<&'a str>) -> Scope<'a> {
        match (name, action.right()) {
            (Some(prefix), Right::List) => Scope::Prefix(prefix),
            (Some(key), _) => Scope::Key(key),
            (None, Right::Admin) => Scope::Bucket,
            (None, _) if action.shows_names() => Scope::Bucket,
            (None, _) => Scope::Any,
        }
    }

    /// How much of it is under the prefix of a grant.
    pub(super) fn below(self, prefix: &str) -> Decision {
        let is_below = match self {
            Scope::Key(key) => covers(prefix, key),
            Scope::Prefix(start) if covers_all(prefix, start) => true,
            Scope::Prefix(start) if covers(prefix, start) => return Decision::AllowBelow,
            Scope::Prefix(_) => false,
            Scope::Bucket => prefix.is_empty(),
            Scope::Any => true,
        };
        if is_below { Decision::Allow } else { Decision::NoMatch }
    }
}

/// What something is done to.
#[derive(Clone, Copy, Debug)]
pub struct Resource<'a> {
    /// In which bucket.
    pub bucket: &'a BucketName,
    /// What of it.
    pub scope: Scope<'a>,
    /// The bucket's own rules; `None`: it does not exist, or that is not known here.
    pub rules: Option<&'a Rules>,
    /// The access control list of the object, where it counts; `None`: the object is private.
    pub acl: Option<&'a Acl>,
}

impl Resource<'_> {
    /// Whose it is that the action is done to.
    fn owner(&self, action: Action, rules: &Rules) -> TenantId {
        self.acl.filter(|_| action.is_of_content()).and_then(|acl| acl.owner).unwrap_or(rules.owner)
    }

    /// As patterns name it.
    pub(super) fn name(&self, action: Action) -> String {
        match (self.scope, action.level()) {
            (Scope::Key(key), Level::Object) => format!("{S3_ARN}{}/{key}", self.bucket),
            _ => format!("{S3_ARN}{}", self.bucket),
        }
    }
}

/// A bucket's own access rules.
#[derive(Clone, Debug)]
pub struct Rules {
    /// Whose it is.
    pub owner: TenantId,
    /// Its policy.
    pub policy: Option<Arc<Policy>>,
    /// Whether public access is restricted to the owner.
    pub restricted: bool,
    /// Its access control lists, if they count.
    pub lists: Option<AccessLists>,
}

/// Decides whether `principal` may do this.
pub fn authorize(principal: &Principal, action: Action, resource: &Resource<'_>, context: &Context) -> Decision {
    let granted = principal.grants.evaluate(principal, action, resource, context);
    let Some(identity) = &principal.identity else { return by_bucket(principal, action, resource, context, granted) };
    let own = by_policies(&identity.policies, principal, action, resource, context);
    if own == Decision::Deny {
        return own;
    }
    let decision = by_bucket(principal, action, resource, context, granted.max(own));
    let limit = identity.limits.iter().map(std::slice::from_ref);
    limit.fold(decision, |decision, limit| decision.min(by_policies(limit, principal, action, resource, context)))
}

/// Decides an action that is not on a bucket, such as `iam:CreateUser`, on the resource of an ARN in the caller's account. A key that manages
/// identities may do all of them.
pub fn authorize_other(principal: &Principal, action: &str, arn: &str, context: &Context) -> Decision {
    let facts = Facts { principal, context, owner: principal.tenant };
    let evaluate = |policy: &Arc<Policy>| policy.evaluate_other(action, arn, facts, true);
    let (policies, limits) =
        principal.identity.as_deref().map_or((&[][..], &[][..]), |it| (&it.policies[..], &it.limits[..]));
    let granted = principal.manages_identities.then_some(Decision::Allow);
    limits.iter().map(evaluate).fold(Decision::of_all(policies.iter().map(evaluate).chain(granted)), Decision::min)
}

/// Decides whether the caller may assume a role. A trust policy that names the caller is enough. One that names its account, or `*`, leaves it
/// to the caller's own rights.
pub fn authorize_role(
    principal: &Principal,
    action: &str,
    (arn, trust): (&str, &Policy),
    context: &Context,
) -> Decision {
    let facts = Facts { principal, context, owner: None };
    let own = authorize_other(principal, action, arn, context);
    if own == Decision::Deny { own } else { trust.evaluate_other(action, arn, facts, own.is_allowed()) }
}

/// What it takes to have a whole bucket read, written or emptied.
pub(super) fn whole_bucket(right: Right) -> &'static [Action] {
    use Action as A;
    match right {
        Right::Read | Right::List => &[
            A::GetObject,
            A::GetObjectVersion,
            A::GetObjectTagging,
            A::GetObjectVersionTagging,
            A::ListBucket,
            A::ListBucketVersions,
        ],
        Right::Write => &[A::PutObject],
        Right::Delete => &[A::DeleteObject],
        Right::Admin => &[],
    }
}

/// What the caller's own policies say.
fn by_policies(
    policies: &[Arc<Policy>],
    principal: &Principal,
    action: Action,
    resource: &Resource<'_>,
    context: &Context,
) -> Decision {
    let facts = Facts { principal, context, owner: None };
    let is_unnamed = action.level() == Level::Object && !matches!(resource.scope, Scope::Key(_));
    let decision = match action {
        Action::Own(right) if right != Right::Admin => {
            let of = |action: &Action| {
                Decision::of_all(policies.iter().map(|it| it.evaluate_whole(*action, resource.bucket, facts)))
            };
            whole_bucket(right).iter().map(of).min().unwrap_or(Decision::NoMatch)
        }
        _ if is_unnamed && policies.iter().any(|policy| policy.denies_whole(action, resource.bucket, facts)) => {
            Decision::Deny
        }
        _ => Decision::of_all(policies.iter().map(|policy| policy.evaluate(principal, action, resource, context))),
    };
    decision.within_budget(context)
}

/// What the bucket's rules make of what the caller was granted.
fn by_bucket(
    principal: &Principal,
    action: Action,
    resource: &Resource<'_>,
    context: &Context,
    granted: Decision,
) -> Decision {
    // A bucket that does not exist counts as the principal's own.
    let Some(rules) = resource.rules else { return granted };
    let owner = resource.owner(action, rules);
    let is_own = principal.tenant == Some(owner);
    let policy = rules.policy.as_deref();
    let said = policy.map_or(Decision::NoMatch, |policy| policy.evaluate(principal, action, resource, context));
    let is_for_owner = rules.restricted && policy.is_some_and(Policy::is_public) && !principal.delivers_logs;
    let decision = match said {
        Decision::Deny if is_own && action.is_of_policy() && principal.has_everywhere(|rights| rights.admin) => {
            Decision::Allow
        }
        Decision::Deny => return Decision::Deny,
        _ if owner != rules.owner => {
            if is_own {
                granted
            } else {
                Decision::NoMatch
            }
        }
        Decision::Allow if is_own => Decision::Allow,
        Decision::Allow if !is_for_owner && (principal.access().is_none() || granted.is_allowed()) => Decision::Allow,
        _ if is_own => granted,
        _ => Decision::NoMatch,
    };
    match &rules.lists {
        Some(lists) if !decision.is_allowed() => listed(principal, action, resource, (lists, granted), context),
        _ => decision,
    }
}

/// What access control lists allow: that of the object for what is done to it as it is, else that of the bucket. A grantee needs grants
/// of its own as well, as for a policy.
fn listed(
    principal: &Principal,
    action: Action,
    resource: &Resource<'_>,
    (lists, granted): (&AccessLists, Decision),
    context: &Context,
) -> Decision {
    let (acl, level) = match action.is_of_content() {
        true => (resource.acl, Level::Object),
        false => (Some(&lists.bucket), Level::Bucket),
    };
    let Some(acl) = acl else { return Decision::NoMatch };
    let allows = |policy: Policy| policy.evaluate(principal, action, resource, context).is_allowed();
    let is_public = || !lists.ignores_public && allows(acl.public(level));
    let may = is_public() || ((granted.is_allowed() || principal.delivers_logs) && allows(acl.named(level)));
    if may { Decision::AllowByAcl } else { Decision::NoMatch }
}
