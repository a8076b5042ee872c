//! Users, groups, roles, managed policies and providers, as they are stored, and their names.

use super::Provider;
use crate::bucket::Tags;
use crate::ids::{Stamp, TenantId};
use crate::limits::{ENTITIES_MAX, PROVIDERS_MAX, ROLE_SESSION_DEFAULT_S, USERS_MAX};
use crate::logging::account;
use crate::policy::Bindings;
use crate::policy::names::tenant;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

/// The id of an entity: the stamp of the command that made it. No other entity ever has it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct IamId(pub u64);

/// What an entity is. The numbers are in the keys of rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum EntityKind {
    /// A person or a program, with access keys.
    User = 1,
    /// Users that have policies in common.
    Group = 2,
    /// Rights that are had for a time, by whoever its trust policy names.
    Role = 3,
    /// A managed policy.
    Policy = 4,
    /// An issuer of OpenID Connect tokens, or an LDAP directory.
    Provider = 5,
}

/// An entity as a request names it. Case does not matter in ASCII.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Target {
    /// Its kind.
    pub kind: EntityKind,
    /// Its name.
    pub name: String,
}

/// All that names an entity.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct EntityName {
    /// Its id.
    pub id: IamId,
    /// Its account. Built-in policies are the masters'.
    pub tenant: TenantId,
    /// Its kind.
    pub kind: EntityKind,
    /// Begins and ends with a slash. It is part of the ARN, and means nothing else.
    pub path: String,
    /// Unique among those of its kind in its account.
    pub name: String,
}

/// A user, group, role, managed policy or provider.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Entity {
    /// What it is called.
    pub name: EntityName,
    /// For people.
    pub description: String,
    /// Those of users and roles are `aws:PrincipalTag`.
    pub tags: Tags,
    /// No key of a disabled user, role or provider works. A disabled group gives nothing, and its denials stay.
    pub disabled: bool,
    /// What it, or the members of a group, may do with the cluster.
    pub cluster: ClusterRights,
    /// The texts of its own policies, by name.
    pub inline: BTreeMap<String, String>,
    /// Its managed policies.
    pub attached: BTreeSet<IamId>,
    /// What only its kind has.
    pub details: Details,
}

/// What a user may do with the cluster. No policy gives it, and no role has it: whoever manages identities can come by any role.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum ClusterRights {
    /// Nothing.
    #[default]
    None,
    /// See how it is.
    Monitor,
    /// Administer it.
    Admin,
}

/// What only one kind of entity has.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Details {
    /// Of a user.
    User(User),
    /// A group has no more. Its members name it.
    Group,
    /// Of a role.
    Role(Role),
    /// Of a managed policy.
    Policy(ManagedPolicy),
    /// Of a provider.
    Provider(Box<Provider>),
}

/// See [`Details`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct User {
    /// The groups that it was put into here.
    pub groups: BTreeSet<IamId>,
    /// If a sign-in made it.
    pub external: Option<External>,
}

/// What a provider last said of a user.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct External {
    /// Which.
    pub provider: IamId,
    /// What it knows the user by for good: `sub`, `entryUUID` or `objectGUID`.
    pub subject: String,
    /// The last sign-in.
    pub signed_in: Stamp,
    /// Whether it still has the user, and one of its rules matches. If not, the user's keys do not work.
    pub admitted: bool,
    /// The groups that its rules give.
    pub groups: BTreeSet<IamId>,
}

/// See [`Details`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Role {
    /// The text of its trust policy.
    pub trust: String,
    /// Whom that names.
    pub bindings: Bindings,
    /// The longest life of its keys, in seconds.
    pub max_session_s: u32,
}

/// See [`Details`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ManagedPolicy {
    /// By number, from 1.
    pub versions: BTreeMap<u32, PolicyVersion>,
    /// The one that counts.
    pub default: u32,
    /// The highest number that was ever given.
    pub last: u32,
}

/// A version of a managed policy.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PolicyVersion {
    /// As it was given.
    pub text: String,
    /// When.
    pub created: Stamp,
}

/// What is kept of a tenant that has a name or identities.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Account {
    /// Unique in the cluster.
    pub name: Option<String>,
    /// How many it has of each kind.
    pub entities: BTreeMap<EntityKind, u32>,
    /// Its access keys that have [`KeyTerms`](super::KeyTerms).
    pub keys: u32,
}

impl IamId {
    /// When its entity was made.
    pub fn created(self) -> Stamp {
        Stamp(self.0)
    }
}

impl EntityKind {
    /// As the names of IAM's actions have it.
    pub fn in_actions(self) -> &'static str {
        match self {
            EntityKind::User => "User",
            EntityKind::Group => "Group",
            EntityKind::Role => "Role",
            EntityKind::Policy => "Policy",
            EntityKind::Provider => "OpenIDConnectProvider",
        }
    }

    /// The one of this name.
    pub fn named(self, name: impl Into<String>) -> Target {
        Target { kind: self, name: name.into() }
    }

    /// Whether it can have policies.
    pub fn has_policies(self) -> bool {
        matches!(self, EntityKind::User | EntityKind::Group | EntityKind::Role)
    }

    /// How many an account can have.
    pub fn most(self) -> u32 {
        match self {
            EntityKind::User => USERS_MAX,
            EntityKind::Group | EntityKind::Role | EntityKind::Policy => ENTITIES_MAX,
            EntityKind::Provider => PROVIDERS_MAX,
        }
    }
}

impl fmt::Display for EntityKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            EntityKind::User => "user",
            EntityKind::Group => "group",
            EntityKind::Role => "role",
            EntityKind::Policy => "policy",
            EntityKind::Provider => "provider",
        })
    }
}

impl Target {
    /// The account and the user, group, role or policy of an ARN. A built-in policy has no account.
    pub fn of_arn(arn: &str) -> Option<(Option<TenantId>, Target)> {
        let (account, rest) = arn.strip_prefix("arn:aws:iam::")?.split_once(':')?;
        let kinds = [EntityKind::User, EntityKind::Group, EntityKind::Role, EntityKind::Policy];
        let (word, name) = (rest.split_once('/')?.0, rest.rsplit_once('/')?.1);
        let kind = kinds.into_iter().find(|kind| kind.to_string() == word)?;
        let tenant = if account == "aws" && kind == EntityKind::Policy { None } else { Some(tenant(account)?) };
        Some((tenant, kind.named(name)))
    }
}

impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {:?}", self.kind, self.name)
    }
}

impl EntityName {
    /// Whether it is a policy that every cluster has.
    pub fn is_builtin(&self) -> bool {
        self.tenant == TenantId::MASTERS
    }

    /// Its ARN. That of an issuer is [`Entity::arn`].
    pub fn arn(&self) -> String {
        let account = if self.is_builtin() { "aws".to_owned() } else { account(self.tenant) };
        format!("arn:aws:iam::{account}:{}{}{}", self.kind, self.path, self.name)
    }

    /// Its id as IAM writes one.
    pub fn public_id(&self) -> String {
        let prefix = match self.kind {
            EntityKind::User => "AIDA",
            EntityKind::Group => "AGPA",
            EntityKind::Role => "AROA",
            EntityKind::Policy => "ANPA",
            EntityKind::Provider => "AIPA",
        };
        format!("{prefix}{:016X}", self.id.0)
    }
}

impl fmt::Display for EntityName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {:?}", self.kind, self.name)
    }
}

impl Entity {
    /// One that has nothing but its name.
    pub fn new(name: EntityName) -> Entity {
        let details = match name.kind {
            EntityKind::User => Details::User(User::default()),
            EntityKind::Group => Details::Group,
            EntityKind::Role => Details::Role(Role {
                trust: String::new(),
                bindings: Vec::new(),
                max_session_s: ROLE_SESSION_DEFAULT_S,
            }),
            EntityKind::Policy => Details::Policy(ManagedPolicy::default()),
            EntityKind::Provider => Details::Provider(Box::default()),
        };
        let (description, tags, cluster, inline, attached) = Default::default();
        Entity { name, description, tags, disabled: false, cluster, inline, attached, details }
    }

    /// Its ARN.
    pub fn arn(&self) -> String {
        match self.provider().and_then(|provider| provider.settings.issuer_name()) {
            Some(issuer) => format!("arn:aws:iam::{}:oidc-provider/{issuer}", account(self.name.tenant)),
            None => self.name.arn(),
        }
    }

    /// All groups of a user: those that it was put into, and those that its provider gives.
    pub fn groups(&self) -> BTreeSet<IamId> {
        let Details::User(user) = &self.details else { return BTreeSet::new() };
        user.groups.iter().chain(user.external.iter().flat_map(|external| &external.groups)).copied().collect()
    }

    /// If it is a user that a sign-in made.
    pub fn external(&self) -> Option<&External> {
        if let Details::User(user) = &self.details { user.external.as_ref() } else { None }
    }

    /// If it is a role.
    pub fn role(&self) -> Option<&Role> {
        if let Details::Role(role) = &self.details { Some(role) } else { None }
    }

    /// If it is a managed policy.
    pub fn policy(&self) -> Option<&ManagedPolicy> {
        if let Details::Policy(policy) = &self.details { Some(policy) } else { None }
    }

    /// If it is a provider.
    pub fn provider(&self) -> Option<&Provider> {
        if let Details::Provider(provider) = &self.details { Some(provider) } else { None }
    }
}

impl ManagedPolicy {
    /// The text that counts.
    pub fn text(&self) -> &str {
        self.versions.get(&self.default).map_or("", |version| &version.text)
    }
}

/// Checks the name of an entity, an inline policy or a session. It has no slash and no wildcard, so `${aws:username}` is one folder.
pub fn check_name(name: &str) -> Result<(), String> {
    let is_allowed = |letter: char| letter.is_alphanumeric() || "_+=,.@-".contains(letter);
    if (1..=128).contains(&name.len()) && name.chars().all(is_allowed) && name.contains(|letter| letter != '.') {
        return Ok(());
    }
    let shown: String = name.chars().take(130).collect();
    Err(format!("{shown:?} is no name: a name has 1 to 128 letters, digits and _+=,.@-"))
}
