//! Identities as AWS IAM has them: the users, groups, roles, managed policies and identity providers of an account, which is a tenant.
//!
//! All five are an [`Entity`], and one small set of changes is all that the masters know: the query APIs of IAM and STS, MinIO's API, the HTTP API
//! and the command line translate to it. See docs/decisions/0041-identities.md. Everything here is [`Extensible`](crate::wire::Extensible).

mod builtin;
mod change;
mod entity;
mod key;
mod provider;
mod request;

pub use builtin::{builtin_policies, builtin_policy};
pub use change::{Edit, IamChange, IamCommand, KeyUpdate, NewKey, SecretText};
pub use entity::{
    Account, ClusterRights, Details, Entity, EntityKind, EntityName, External, IamId, ManagedPolicy, PolicyVersion,
    Role, Target, User, check_name,
};
pub use key::{KeyDetails, KeyKind, KeyTerms, Source, Standing, TEMPORARY_KEY_PREFIX, Temporary, session_token};
pub use provider::{
    Claims, GroupRule, Ldap, OpenId, Protocol, Provider, ProviderSettings, flatten_claims, is_kept_claim, issuer_name,
};
pub use request::{
    Aspect, Assume, Explain, Explained, Explanation, GatewayRequest, IamReply, IamRequest, IssuedKey, KeyFilter, Page,
    SessionTerms, SignIn, SignInFor, View,
};

use crate::error::ErrorKind;
use crate::wire::command::Refusal;
use serde::{Deserialize, Serialize};

/// The feature level that brought identities.
pub const LEVEL: u16 = 4;

/// Why a request about identities is refused, in the words of IAM. Variants are only ever appended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum IamFault {
    /// Something that it names does not exist.
    NoSuchEntity,
    /// The name is taken.
    EntityAlreadyExists,
    /// Something still refers to what is to be deleted.
    DeleteConflict,
    /// There are as many as there may be.
    LimitExceeded,
    /// A text is no policy.
    MalformedPolicyDocument,
    /// Another value is wrong.
    ValidationError,
    /// The caller may not.
    AccessDenied,
    /// Too many temporary keys are asked for.
    Throttling,
}

impl IamFault {
    /// The refusal for this reason.
    pub fn because(self, reason: impl Into<String>) -> Refusal {
        Refusal::Iam(self, reason.into())
    }

    /// What the caller can do.
    pub fn kind(self) -> ErrorKind {
        match self {
            IamFault::NoSuchEntity => ErrorKind::NotFound,
            IamFault::EntityAlreadyExists | IamFault::DeleteConflict | IamFault::LimitExceeded => ErrorKind::Conflict,
            IamFault::MalformedPolicyDocument | IamFault::ValidationError => ErrorKind::Invalid,
            IamFault::AccessDenied => ErrorKind::Denied,
            IamFault::Throttling => ErrorKind::Unavailable,
        }
    }
}
