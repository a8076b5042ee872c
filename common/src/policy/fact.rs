//! What conditions and variables name, and where each gets its values ("AWS global condition context keys", AWS IAM User Guide).
//!
//! Facts about the caller come from its [`Principal`] alone, never from the [`Context`]: no header and no gateway can state them.

use super::condition::{ConditionKey, Context};
use super::principal::{Principal, Who};
use crate::ids::TenantId;
use crate::logging::account;
use smallvec::SmallVec;
use std::borrow::Cow;

/// The values of a fact; none: it is not known.
pub(super) type Values<'a> = SmallVec<Cow<'a, str>, 1>;

/// Everything that a policy can test of a request.
#[derive(Clone, Copy)]
pub(super) struct Facts<'a> {
    pub(super) principal: &'a Principal,
    pub(super) context: &'a Context,
    /// Whose the resource is.
    pub(super) owner: Option<TenantId>,
}

/// A condition key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Fact {
    Request(ConditionKey),
    Caller(CallerFact),
    /// In seconds since 1970.
    Time,
    ResourceAccount,
    /// The names of the tags in the request.
    TagKeys,
}

/// A fact about who asks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum CallerFact {
    UserName,
    UserId,
    Arn,
    Account,
    Type,
    IsService,
    /// In seconds since 1970.
    TokenIssueTime,
    Tag(String),
    /// A claim of a token: `ISSUER:CLAIM`, in small letters.
    Claim(String),
}

/// What the values of a fact are, and so which operators it takes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Type {
    Text,
    Arn,
    Truth,
    Address,
    Number,
    Date,
    /// Whatever the issuer of a token chose.
    Any,
}

impl Fact {
    /// The fact of a condition key. Keys are case-insensitive, the names of objects' tags are not.
    pub(super) fn parse(key: &str) -> Option<Fact> {
        Some(match key.to_ascii_lowercase().as_str() {
            "aws:currenttime" | "aws:epochtime" => Fact::Time,
            "aws:resourceaccount" | "s3:resourceaccount" => Fact::ResourceAccount,
            "s3:requestobjecttagkeys" => Fact::TagKeys,
            _ => {
                return ConditionKey::parse(key)
                    .map(Fact::Request)
                    .or_else(|| CallerFact::parse(key).map(Fact::Caller));
            }
        })
    }

    pub(super) fn value_type(&self) -> Type {
        use ConditionKey as Key;
        match self {
            Fact::Request(Key::SourceIp) => Type::Address,
            Fact::Request(Key::SecureTransport | Key::ObjectCreation) | Fact::Caller(CallerFact::IsService) => {
                Type::Truth
            }
            Fact::Request(Key::SourceArn | Key::PolicyArn) | Fact::Caller(CallerFact::Arn) => Type::Arn,
            Fact::Request(
                Key::TlsVersion | Key::SignatureAge | Key::MaxKeys | Key::RetentionDays | Key::DurationSeconds,
            ) => Type::Number,
            Fact::Request(Key::RetainUntil) | Fact::Time | Fact::Caller(CallerFact::TokenIssueTime) => Type::Date,
            Fact::Caller(CallerFact::Claim(_)) => Type::Any,
            Fact::Request(_) | Fact::Caller(_) | Fact::ResourceAccount | Fact::TagKeys => Type::Text,
        }
    }

    /// Whether it is one of the requested object.
    pub(super) fn is_of_object(&self) -> bool {
        matches!(self, Fact::TagKeys) || matches!(self, Fact::Request(key) if key.is_of_object())
    }

    /// Whether it is the same whatever is requested.
    pub(super) fn is_of_asker(&self) -> bool {
        matches!(self, Fact::Caller(_)) || matches!(self, Fact::Request(key) if key.is_of_asker())
    }

    pub(super) fn of<'a>(&self, facts: Facts<'a>) -> Values<'a> {
        match self {
            Fact::Request(key) => facts.context.get(key).map(Cow::from).into_iter().collect(),
            Fact::Caller(fact) => fact.of(facts.principal),
            Fact::Time => facts.context.now_ms.map(|ms| (ms / 1000).to_string().into()).into_iter().collect(),
            Fact::ResourceAccount => facts.owner.map(|owner| account(owner).into()).into_iter().collect(),
            Fact::TagKeys => facts.context.request_tag_names().map(Cow::from).collect(),
        }
    }
}

impl CallerFact {
    pub(super) fn parse(key: &str) -> Option<CallerFact> {
        let key = key.to_lowercase();
        Some(match key.as_str() {
            // The last two are MinIO's names for it.
            "aws:username" | "jwt:preferred_username" | "ldap:username" => CallerFact::UserName,
            "aws:userid" => CallerFact::UserId,
            "aws:principalarn" => CallerFact::Arn,
            "aws:principalaccount" => CallerFact::Account,
            "aws:principaltype" => CallerFact::Type,
            "aws:principalisawsservice" => CallerFact::IsService,
            "aws:tokenissuetime" => CallerFact::TokenIssueTime,
            _ => match key.strip_prefix("aws:principaltag/") {
                Some(tag) if !tag.is_empty() => CallerFact::Tag(tag.to_owned()),
                _ if is_claim(&key) => CallerFact::Claim(key),
                _ => return None,
            },
        })
    }

    pub(super) fn of<'a>(&self, principal: &'a Principal) -> Values<'a> {
        let holder = principal.identity.as_deref().map(|identity| &identity.holder);
        let who = holder.map(|holder| &holder.who);
        let value: Option<Cow<'a, str>> = match (self, who) {
            (CallerFact::UserName, Some(Who::User(user))) => Some(user.name.as_str().into()),
            (CallerFact::UserId, Some(Who::User(user))) => Some(user.public_id().into()),
            (CallerFact::UserId, Some(Who::Role(role, session))) => {
                Some(format!("{}:{session}", role.public_id()).into())
            }
            (CallerFact::UserName | CallerFact::UserId, None | Some(Who::Key)) => principal.key_name().map(Cow::from),
            (CallerFact::UserName | CallerFact::UserId, Some(_)) => None,
            (CallerFact::Arn, _) => principal.arn().map(Cow::from),
            (CallerFact::Account, _) => principal.tenant.map(|tenant| account(tenant).into()),
            (CallerFact::Type, Some(Who::Role(..))) => Some("AssumedRole".into()),
            (CallerFact::Type, _) => Some(if principal.access().is_some() { "User" } else { "Anonymous" }.into()),
            (CallerFact::IsService, _) if principal.delivers_logs => Some("true".into()),
            (CallerFact::IsService, _) => principal.access().map(|_| "false".into()),
            (CallerFact::TokenIssueTime, _) => {
                holder.and_then(|it| it.issued).map(|at| (at.ms() / 1000).to_string().into())
            }
            (CallerFact::Tag(wanted), _) => {
                let mut tags = holder.into_iter().flat_map(|holder| &holder.tags);
                tags.find(|(name, _)| name.to_lowercase() == *wanted).map(|(_, value)| value.as_str().into())
            }
            (CallerFact::Claim(name), _) => {
                return holder
                    .and_then(|holder| holder.claims.get(name))
                    .into_iter()
                    .flatten()
                    .map(Cow::from)
                    .collect();
            }
        };
        value.into_iter().collect()
    }
}

/// Whether a key begins with the address of an issuer: a host with a dot, a port or a path. No service of AWS has any of these.
fn is_claim(key: &str) -> bool {
    let has_port = |rest: &str| rest.starts_with(|letter: char| letter.is_ascii_digit()) && rest.contains(':');
    key.split_once(':').is_some_and(|(host, rest)| !rest.is_empty() && (host.contains(['.', '/']) || has_port(rest)))
}
