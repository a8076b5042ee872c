//! What policies say to people: which statements decide a request, and where a caller has something to see. Nothing here decides.

use super::authorize::{S3_ARN, Scope};
use super::fact::Facts;
use super::pattern::Pattern;
use super::statement::{Actions, Reach, Resources, Statement};
use super::{Action, Context, Decision, Level, Policy, Principal, Resource, decide, decide_other};
use crate::name::BucketName;
use serde::{Deserialize, Serialize};
use std::cell::LazyCell;
use std::collections::BTreeSet;

/// A request to explain.
#[derive(Clone, Copy, Debug)]
pub enum Question<'a> {
    /// An action on a bucket or an object.
    Bucket(Action, &'a Resource<'a>),
    /// Any other action, and the ARN of its resource.
    Other(&'a str, &'a str),
}

/// A statement that is about a request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Finding {
    /// Which of its policy, from 1.
    pub statement: usize,
    /// Its `Sid`.
    pub sid: Option<String>,
    /// Whether its effect is `Deny`.
    pub denies: bool,
    /// Whether its conditions hold.
    pub applies: bool,
}

impl Policy {
    /// Its statements whose principal, action and resource are those of a request.
    pub fn explain(&self, principal: &Principal, question: Question<'_>, context: &Context) -> Vec<Finding> {
        let matches = |statement: &Statement| {
            let decision = match question {
                Question::Bucket(action, resource) => {
                    let facts = Facts {
                        principal,
                        context,
                        owner: resource.rules.map(|rules| rules.owner).or(principal.tenant),
                    };
                    decide(statement, action, resource, &LazyCell::new(|| resource.name(action)), facts)
                }
                Question::Other(action, arn) => {
                    decide_other(statement, action, arn, Facts { principal, context, owner: principal.tenant }, true)
                }
            };
            decision != Decision::NoMatch
        };
        let finding = |(number, statement): (usize, &Statement)| {
            matches(&Statement { conditions: Vec::new(), ..statement.clone() }).then(|| Finding {
                statement: number,
                sid: statement.sid.clone(),
                denies: statement.denies,
                applies: matches(statement),
            })
        };
        (1..).zip(&self.statements).filter_map(finding).collect()
    }
}

impl Principal {
    /// What its grants say of a request.
    pub fn granted(&self, action: Action, resource: &Resource<'_>) -> Decision {
        self.grants.evaluate(self, action, resource, &Context::new([]))
    }

    /// The statements of its own policies that allow something with buckets or objects.
    fn allowances(&self) -> impl Iterator<Item = (&Statement, &BTreeSet<Action>)> {
        let statements =
            self.identity.iter().flat_map(|identity| &identity.policies).flat_map(|policy| &policy.statements);
        statements.filter_map(|statement| match &statement.actions {
            Actions::These(actions) if !statement.denies && !actions.is_empty() => Some((statement, actions)),
            _ => None,
        })
    }

    /// Whether a policy of its own allows it something with some bucket.
    pub fn uses_buckets(&self) -> bool {
        self.allowances().next().is_some()
    }

    /// Whether it may do something with a bucket of its own tenant, or in it, so that it may know how the bucket works.
    pub fn uses(&self, bucket: &BucketName, context: &Context) -> bool {
        let facts = Facts { principal: self, context, owner: self.tenant };
        let reaches = |statement: &Statement| {
            let Actions::These(actions) = &statement.actions else { return false };
            let has = |level| {
                actions.iter().any(|action| action.level() == level)
                    && statement.reach(bucket, level, facts) != Reach::None
            };
            !statement.denies && statement.can_apply(facts) && (has(Level::Bucket) || has(Level::Object))
        };
        let resource = Resource { bucket, scope: Scope::Any, rules: None, acl: None };
        let is_granted = self.granted(Action::ListBucket, &resource).is_allowed();
        let mut limits = self.identity.iter().flat_map(|identity| &identity.limits);
        (is_granted || self.allowances().any(|(statement, _)| reaches(statement)))
            && limits.all(|limit| limit.statements.iter().any(reaches))
    }

    /// The folders in which its policies let it read or write, by bucket (`None`: several). Conditions may take that back.
    pub fn places(&self) -> BTreeSet<(Option<BucketName>, String)> {
        let of_objects =
            self.allowances().filter(|(_, actions)| actions.iter().any(|action| action.level() == Level::Object));
        let patterns = of_objects.flat_map(|(statement, _)| match &statement.resources {
            Resources::These(patterns) => &patterns[..],
            _ => &[],
        });
        let place = |pattern: &Pattern| {
            let start = pattern.start();
            let Some((bucket, key)) = start.strip_prefix(S3_ARN).and_then(|rest| rest.split_once('/')) else {
                let is_of_s3 = start.starts_with(S3_ARN) || S3_ARN.starts_with(start);
                return (is_of_s3 && pattern.as_literal().is_none()).then(|| (None, String::new()));
            };
            let folder = key.rfind('/').map_or("", |slash| &key[..=slash]);
            Some((Some(BucketName::new(bucket).ok()?), folder.to_owned()))
        };
        patterns.filter_map(|pattern| place(&*pattern.of(self)?)).collect()
    }
}
