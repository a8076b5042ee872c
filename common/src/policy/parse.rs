//! Policies as text: read whole, or refused.

use super::authorize::S3_ARN;
use super::document::{Effect, Many, RawPolicy, RawPrincipal, RawStatement, Scalar};
use super::fact::{CallerFact, Fact};
use super::names::{PrincipalName, canonical_arn, is_other_action, owner, tenant};
use super::operator::Condition;
use super::pattern::{Pattern, Steps};
use super::statement::{Actions, Named, OtherActions, Principals, Resources, Statement};
use super::template::Template;
use super::{Action, Level, PolicyError};
use crate::iam::{EntityKind, is_kept_claim};
use crate::limits::{POLICY_MAX_BYTES, POLICY_STEPS_MAX};
use crate::logging;
use crate::name::BucketName;
use std::collections::BTreeSet;

/// What a policy is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PolicyKind<'a> {
    /// A bucket.
    Bucket(&'a BucketName),
    /// A bucket, in the language of release 0.2.0. Until an upgrade is finished, masters must refuse what that refuses, with its error.
    ReleasedBucket(&'a BucketName),
    /// A user, group or role, or a key that it limits. It names no principals.
    Identity,
    /// Who may assume a role. It names no resources.
    Trust,
}

/// Why a text is no policy.
#[derive(Debug)]
pub(super) struct Fault {
    pub(super) error: PolicyError,
    /// The element of the statement that is wrong, or empty.
    pub(super) element: &'static str,
    pub(super) reason: String,
}

fn fault<T>(error: PolicyError, element: &'static str, reason: impl Into<String>) -> Result<T, Fault> {
    Err(Fault { error, element, reason: reason.into() })
}

fn plain<T>(error: PolicyError) -> Result<T, Fault> {
    fault(error, "", error.to_string())
}

pub(super) fn statements(text: &str, kind: PolicyKind<'_>) -> Result<Vec<Statement>, Fault> {
    if text.len() > POLICY_MAX_BYTES {
        return plain(PolicyError::Length);
    }
    let Ok(raw) = serde_json::from_str::<RawPolicy>(text) else { return plain(PolicyError::Form) };
    let statements = raw.statement.list();
    if kind.is_released() && !statements.iter().all(RawStatement::is_released) {
        return plain(PolicyError::Form);
    }
    if raw.version.is_some_and(|version| version != "2012-10-17" && version != "2008-10-17") {
        return plain(PolicyError::Version);
    }
    if statements.is_empty() {
        return plain(PolicyError::Empty);
    }
    let (mut seen, mut sids) = (BTreeSet::new(), statements.iter().filter_map(|statement| statement.sid.as_deref()));
    if let Some(sid) = sids.find(|sid| kind == PolicyKind::Identity && !sid.is_empty() && !seen.insert(*sid)) {
        return fault(PolicyError::Form, "", format!("two statements have the Sid {sid:?}"));
    }
    statements.into_iter().map(|statement| read(statement, kind)).collect()
}

/// The order of its checks decides which error is stored for a policy with several.
pub(super) fn read(raw: RawStatement, kind: PolicyKind<'_>) -> Result<Statement, Fault> {
    let resources = match (raw.resource, raw.not_resource, kind) {
        (None, None, PolicyKind::Trust) => Resources::AllBut(Vec::new()),
        (_, _, PolicyKind::Trust) => return fault(PolicyError::Form, "Resource", "a trust policy has no Resource"),
        (Some(these), None, _) => Resources::These(resources(these, kind)?),
        (None, Some(others), _) => Resources::AllBut(resources(others, kind)?),
        _ => return fault(PolicyError::Form, "", "a statement has either Resource or NotResource"),
    };
    let levels = match kind.bucket() {
        Some(bucket) => levels(&resources, bucket)?,
        None => vec![Level::Bucket, Level::Object],
    };
    let (actions, other_actions) = match (raw.action, raw.not_action) {
        (Some(these), None) => actions(these, false, &levels, kind)?,
        (None, Some(others)) => actions(others, true, &levels, kind)?,
        _ => return fault(PolicyError::Form, "", "a statement has either Action or NotAction"),
    };
    let mut conditions = Vec::new();
    for (operator, keys) in raw.condition.map(|pairs| pairs.0).unwrap_or_default() {
        for (key, values) in keys.0 {
            let values: Vec<String> = values.list().into_iter().map(Scalar::text).collect();
            let has_variable = values.iter().any(|value| value.contains("${"));
            match Condition::parse(&operator, &key, &values) {
                Ok(read) if kind.is_released() && (has_variable || !read.is_released()) => {
                    return plain(PolicyError::Condition);
                }
                Ok(Condition { fact: Fact::Caller(CallerFact::Claim(claim)), .. })
                    if kind != PolicyKind::Trust && !is_kept_claim(&claim) =>
                {
                    return fault(
                        PolicyError::Condition,
                        "Condition",
                        format!("only a trust policy can test {key}; others know sub and aud"),
                    );
                }
                Ok(read) => conditions.push(read),
                Err(reason) => return fault(PolicyError::Condition, "Condition", reason),
            }
        }
    }
    let denies = raw.effect == Effect::Deny;
    let principals = principals_of(raw.principal, raw.not_principal, denies, kind)?;
    let is_federated =
        matches!(&principals, Principals::These(all) if all.iter().any(|it| matches!(it, Named::Federated(..))));
    if is_federated && !denies && !conditions.iter().any(Condition::restricts_tokens) {
        let reason = "this would trust everybody who has a token of that issuer: add a condition such as StringEquals on ISSUER:sub";
        return fault(PolicyError::Condition, "Condition", reason);
    }
    Ok(Statement {
        sid: raw.sid,
        denies,
        principals,
        actions: Actions::These(actions),
        other_actions,
        resources,
        conditions,
    })
}

impl<'a> PolicyKind<'a> {
    fn bucket(self) -> Option<&'a BucketName> {
        if let PolicyKind::Bucket(bucket) | PolicyKind::ReleasedBucket(bucket) = self { Some(bucket) } else { None }
    }

    fn is_released(self) -> bool {
        matches!(self, PolicyKind::ReleasedBucket(_))
    }
}

/// What of its bucket a statement can mean.
fn levels(resources: &Resources, bucket: &BucketName) -> Result<Vec<Level>, Fault> {
    let Resources::These(patterns) = resources else { return Ok(vec![Level::Bucket, Level::Object]) };
    let (steps, arn) = (Steps::new(POLICY_STEPS_MAX), format!("{S3_ARN}{bucket}"));
    let patterns: Vec<Pattern> = patterns.iter().map(Template::widest).collect();
    let itself = patterns.iter().any(|wanted| wanted.matches(&arn, &steps)).then_some(Level::Bucket);
    let objects = patterns.iter().any(|wanted| wanted.reaches(&format!("{arn}/"))).then_some(Level::Object);
    if itself.or(objects).is_none() {
        return fault(
            PolicyError::Resource,
            "Resource",
            format!("no resource is in this bucket: write {arn} or {arn}/*"),
        );
    }
    Ok(itself.into_iter().chain(objects).collect())
}

/// The actions of names and patterns, or all others. Case does not matter.
fn actions(
    names: Many<String>,
    negated: bool,
    levels: &[Level],
    kind: PolicyKind<'_>,
) -> Result<(BTreeSet<Action>, OtherActions), Fault> {
    let (mut named, mut others) = (BTreeSet::new(), OtherActions::default());
    for name in names.list() {
        let wanted = name.to_ascii_lowercase();
        let (pattern, steps) = (Pattern::new(&wanted), Steps::new(POLICY_STEPS_MAX));
        let is_of_s3 = kind != PolicyKind::Trust && (wanted == "*" || wanted.starts_with("s3:"));
        let is_it = |action: &Action| {
            is_of_s3 && pattern.matches(&format!("s3:{}", action.name()).to_ascii_lowercase(), &steps)
        };
        let found: Vec<Action> = Action::ALL.iter().copied().filter(is_it).collect();
        let may_be_other = kind == PolicyKind::Identity || (kind == PolicyKind::Trust && wanted.starts_with("sts:"));
        let is_other = may_be_other && is_other_action(&wanted);
        if found.is_empty() && !is_other {
            return fault(PolicyError::Action, "Action", format!("there is no action {name:?} for such a policy"));
        }
        // What is named must be possible; of what a pattern stands for, something.
        if !negated && !is_other && !found.iter().any(|action| levels.contains(&action.level())) {
            let wanted = if levels == [Level::Bucket] {
                "objects: add BUCKET/*"
            } else {
                "the bucket itself: add it without /*"
            };
            return fault(
                PolicyError::Mismatch,
                "Action",
                format!("{}: {name} is done to {wanted}", PolicyError::Mismatch),
            );
        }
        named.extend(found);
        others.patterns.extend(is_other.then_some(pattern));
    }
    if negated {
        named =
            Action::ALL.iter().copied().filter(|action| kind != PolicyKind::Trust && !named.contains(action)).collect();
        others.negated = kind.bucket().is_none();
    }
    if named.is_empty() && others == OtherActions::default() {
        return fault(PolicyError::Empty, "Action", "the statement is about no action");
    }
    Ok((named, others))
}

fn resources(names: Many<String>, kind: PolicyKind<'_>) -> Result<Vec<Template>, Fault> {
    let names = names.list();
    if names.is_empty() {
        return fault(PolicyError::Empty, "Resource", "the statement is about no resource");
    }
    let resource = |name: String| {
        let is_of_s3 = name.strip_prefix(S3_ARN).is_some_and(|rest| !rest.is_empty());
        let service = name.strip_prefix("arn:aws:").and_then(|rest| rest.split_once(':')).map(|(service, _)| service);
        let is_other = kind == PolicyKind::Identity && service.is_some_and(|service| service != "s3");
        if !(is_of_s3 || is_other || name == "*") || (kind.is_released() && name.contains("${")) {
            return fault(
                PolicyError::Resource,
                "Resource",
                format!("{name:?} is no resource: write {S3_ARN}BUCKET/KEY"),
            );
        }
        Template::parse(&canonical_arn(&name), Pattern::new)
            .or_else(|reason| fault(PolicyError::Resource, "Resource", reason))
    };
    names.into_iter().map(resource).collect()
}

fn principals_of(
    these: Option<RawPrincipal>,
    others: Option<RawPrincipal>,
    denies: bool,
    kind: PolicyKind<'_>,
) -> Result<Principals, Fault> {
    match (these, others, kind) {
        (None, None, PolicyKind::Identity) => Ok(Principals::Everybody),
        (_, _, PolicyKind::Identity) => fault(
            PolicyError::Form,
            "Principal",
            "a policy of a user, group or role has no Principal: it is for whoever has it",
        ),
        (Some(these), None, _) => Ok(principals(these, kind)?.map_or(Principals::Everybody, Principals::These)),
        (None, Some(others), PolicyKind::Bucket(_)) if denies => match principals(others, kind)? {
            Some(others) => Ok(Principals::AllBut(others)),
            None => fault(PolicyError::Principal, "Principal", "NotPrincipal * is about nobody"),
        },
        (None, Some(_), _) => {
            fault(PolicyError::Principal, "Principal", "NotPrincipal is only for a Deny in the policy of a bucket")
        }
        _ => fault(
            PolicyError::Form,
            "",
            "a statement has either Principal or NotPrincipal; only policies of users, groups and roles have none",
        ),
    }
}

/// `None`: everybody.
fn principals(raw: RawPrincipal, kind: PolicyKind<'_>) -> Result<Option<Vec<Named>>, Fault> {
    let wrong = |name: &str| Fault {
        error: PolicyError::Principal,
        element: "Principal",
        reason: format!(
            "{name:?} is no principal for such a policy: write {{\"AWS\": \"arn:aws:iam::ACCOUNT:user/NAME\"}}"
        ),
    };
    let names = match raw {
        RawPrincipal::Text(text) if text == "*" => return Ok(None),
        RawPrincipal::Text(text) => return Err(wrong(&text)),
        RawPrincipal::Named(names) => names,
    };
    let list = |names: Option<Many<String>>| names.map(Many::list).unwrap_or_default();
    let (aws, mut these) = (list(names.aws), Vec::new());
    for name in aws.iter().filter(|name| *name != "*") {
        these.push(named(name, kind).ok_or_else(|| wrong(name))?);
    }
    for name in list(names.canonical) {
        these.push(Named::Tenant(owner(&name).ok_or_else(|| wrong(&name))?));
    }
    for name in list(names.service) {
        let is_known = name == logging::SERVICE && kind.bucket().is_some();
        these.push(is_known.then_some(Named::LogDelivery).ok_or_else(|| wrong(&name))?);
    }
    for name in list(names.federated) {
        these.push(federated(&name).filter(|_| kind == PolicyKind::Trust).ok_or_else(|| wrong(&name))?);
    }
    match aws.iter().any(|name| name == "*") {
        true => Ok(None),
        false if these.is_empty() => Err(wrong("")),
        false => Ok(Some(these)),
    }
}

/// An account (`7`, `000000000007`, `arn:aws:iam::7:root`: a tenant), or a user, key or role of one (`arn:aws:iam::7:user/NAME`).
fn named(name: &str, policy: PolicyKind<'_>) -> Option<Named> {
    let Some(rest) = name.strip_prefix("arn:aws:iam::") else { return tenant(name).map(Named::Tenant) };
    let (number, who) = rest.split_once(':')?;
    let (kind, written) = match who.split_once('/') {
        None if who == "root" => return tenant(number).map(Named::Tenant),
        Some(("user", written)) => (EntityKind::User, written),
        Some(("role", written)) if !policy.is_released() => (EntityKind::Role, written),
        _ => return None,
    };
    let name = PrincipalName { tenant: tenant(number)?, kind, written: written.to_owned() };
    (!written.is_empty() && !written.contains(['*', '?', '$'])).then_some(Named::Entity(name, None))
}

/// `arn:aws:iam::7:oidc-provider/HOST/PATH`.
fn federated(name: &str) -> Option<Named> {
    let (number, issuer) = name.strip_prefix("arn:aws:iam::")?.split_once(":oidc-provider/")?;
    Some(Named::Federated(tenant(number)?, issuer.trim_end_matches('/').to_ascii_lowercase()))
}
