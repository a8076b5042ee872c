//! What an access key can have beside its grants: a user, a status, a limiting policy, a source that it ends with.
//!
//! Every credential is a row of an access key, temporary ones too. So connections, links and sign-ins name their caller as they always did.

use super::{Claims, EntityName, IamId};
use crate::ids::Stamp;
use crate::policy::{Holder, Identity, IdentityPolicies, Principal};
use crate::wire::master::KeyInfo;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// What the id of every temporary key begins with.
pub const TEMPORARY_KEY_PREFIX: &str = "TK";

/// See the module. A key without them has its grants and nothing else.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct KeyTerms {
    /// Whose it is. That of a role is nobody's.
    pub user: Option<IamId>,
    /// It does not work, and neither do the temporary keys that were got with it.
    pub disabled: bool,
    /// Without a user: it manages the identities of its tenant.
    pub iam: bool,
    /// Whether it has its user's rights on the cluster. Only if no one but the user or an administrator of the cluster ever knew its secret.
    pub trusted: bool,
    /// The text of a policy that must allow what it does.
    pub limit: Option<String>,
    /// When its secret was last replaced. Temporary keys that were got before do not work.
    pub rekeyed: Option<Stamp>,
    /// How it came to be.
    pub kind: KeyKind,
}

/// How a key came to be.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum KeyKind {
    /// Somebody made it.
    #[default]
    LongLived,
    /// It stands behind the sign-ins and shares of a user in the console. Nobody knows its secret.
    Console,
    /// It was issued for hours.
    Temporary(Temporary),
}

/// See [`KeyKind`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Temporary {
    /// What it was got with. It works no longer than that does.
    pub source: Source,
    /// The role whose rights it has, and the name of the session; `None`: it has those of its source.
    pub role: Option<(IamId, String)>,
    /// Of the token that it was got with, as policies name them.
    pub claims: Claims,
}

/// What a temporary key was got with.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Source {
    /// The access key of this id that got its secret then.
    Key(String, Stamp),
    /// A sign-in of this user.
    SignIn(IamId),
    /// A token of this provider.
    Provider(IamId),
}

/// What a key that works may do now.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Standing {
    /// With the grants, the rights on the cluster and the end that it has in effect.
    pub key: KeyInfo,
    /// Whether it manages the identities of its tenant without a policy.
    pub iam: bool,
    /// `None`: it stands for itself.
    pub holder: Option<Holder>,
    /// The policies of its user or role: where each comes from, and its text.
    pub policies: Vec<(String, String)>,
    /// The texts of the policies that limit it.
    pub limits: Vec<String>,
}

/// An access key as it is listed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyDetails {
    /// What every key has.
    pub key: KeyInfo,
    /// Whose it is.
    pub user: Option<EntityName>,
    /// The rest.
    pub terms: KeyTerms,
}

impl KeyTerms {
    /// If it is a temporary key.
    pub fn temporary(&self) -> Option<&Temporary> {
        if let KeyKind::Temporary(temporary) = &self.kind { Some(temporary) } else { None }
    }
}

impl From<KeyInfo> for Standing {
    fn from(key: KeyInfo) -> Standing {
        Standing { key, iam: false, holder: None, policies: Vec::new(), limits: Vec::new() }
    }
}

impl Standing {
    /// About how many bytes its [`Standing::principal`] keeps in memory.
    pub fn weight(&self) -> usize {
        let texts = self.policies.iter().map(|(_, text)| text).chain(&self.limits);
        256 + texts.map(String::len).chain(self.key.grants.iter().map(|grant| 128 + grant.prefix.len())).sum::<usize>()
    }

    /// The caller that holds the key.
    pub fn principal(self, cache: &IdentityPolicies) -> Principal {
        let Standing { key, iam, holder, policies, limits } = self;
        let identity = holder.map(|holder| Identity {
            holder,
            policies: policies.iter().map(|(_, text)| cache.read(text)).collect(),
            limits: limits.iter().map(|text| cache.read(text)).collect(),
        });
        let (tenant, mut principal) = (key.tenant, Principal::from(key));
        // A user that monitors is still of its tenant.
        principal.tenant = principal.tenant.or(identity.as_ref().map(|_| tenant));
        principal.manages_identities |= iam;
        principal.identity = identity.map(Arc::new);
        principal
    }
}

/// The session token that goes with the secret of a temporary key. S3 demands it, as SDKs do; it proves no more than the secret.
pub fn session_token(secret: &str) -> String {
    hex::encode(blake3::derive_key("cairn 2026 session token", secret.as_bytes()))
}
