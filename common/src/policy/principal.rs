//! The principal of a request.

use super::Policy;
use crate::backup::pieces;
use crate::bucket::Tags;
use crate::iam::{Claims, EntityName};
use crate::ids::{NodeId, Stamp, TenantId};
use crate::logging::account;
use crate::membership::Roles;
use crate::name::BucketName;
use crate::wire::command::{Grant, Rights};
use crate::wire::master::{Caller, KeyInfo};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// The caller, with everything that determines its rights.
#[derive(Clone, Debug)]
pub struct Principal {
    /// The tenant whose buckets are its own, if any.
    pub tenant: Option<TenantId>,
    /// Its identity, as authenticated by a connection or a signature.
    pub user: Caller,
    /// Whether it has admin rights on the cluster.
    pub cluster_admin: bool,
    /// Whether it may see how the cluster is.
    pub monitors: bool,
    /// What it does in the cluster, if it is a node of it.
    pub roles: Roles,
    /// Whether it is the service that stores access logs.
    pub delivers_logs: bool,
    /// Whether it may do everything with the users, groups, roles and policies of its tenant.
    pub manages_identities: bool,
    /// Whose key it holds; `None`: the key stands for itself.
    pub identity: Option<Arc<Identity>>,
    /// What it was granted.
    pub(super) grants: Policy,
}

/// The holder of a key that is a user's, is temporary or is limited, with its policies.
#[derive(Debug)]
pub struct Identity {
    /// What policies can test of it.
    pub holder: Holder,
    /// Those of its user and the user's groups, or of its role.
    pub policies: Vec<Arc<Policy>>,
    /// Each must allow what the key does.
    pub limits: Vec<Arc<Policy>>,
}

/// What the masters know of the holder of a key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Holder {
    /// Whose rights it has.
    pub who: Who,
    /// For [`Who::Key`]: the long-lived key that it uses, or got its temporary key with.
    pub key: Option<String>,
    /// Of its user or role.
    pub tags: Tags,
    /// Of the token that it came with.
    pub claims: Claims,
    /// When it got its key, if that is temporary.
    pub issued: Option<Stamp>,
}

/// Whose rights a key has.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Who {
    /// Those of an access key without a user.
    Key,
    /// A user's.
    User(EntityName),
    /// A role's, in a session of this name.
    Role(EntityName, String),
    /// None yet: it has a token of this issuer, and asks for a role.
    Federated(String),
}

impl Principal {
    /// A principal without grants.
    pub fn new(user: Caller) -> Principal {
        Principal {
            tenant: None,
            user,
            cluster_admin: false,
            monitors: false,
            roles: Roles::default(),
            delivers_logs: false,
            manages_identities: false,
            identity: None,
            grants: Policy::default(),
        }
    }

    /// The service that stores access logs. It may do what policies let it do.
    pub fn log_delivery() -> Principal {
        Principal { delivers_logs: true, ..Principal::new(Caller::Anonymous) }
    }

    /// A node for itself. Masters have a bucket of their own.
    pub fn node(node: NodeId, roles: Roles) -> Principal {
        let own = BucketName::new(pieces::BUCKET).ok().filter(|_| roles.master);
        let grant = own.map(|own| Grant { bucket: Some(own), prefix: String::new(), rights: Rights::ALL });
        Principal {
            tenant: roles.master.then_some(TenantId::MASTERS),
            roles,
            grants: Policy::granted(grant.into_iter().collect()),
            ..Principal::new(Caller::Node(node))
        }
    }

    /// The access key, if it holds one.
    pub fn access(&self) -> Option<&str> {
        if let Caller::Key(access) = &self.user { Some(access) } else { None }
    }

    /// Whether it has this right on everything of its tenant, including future buckets. A principal with admin rights on
    /// everything is what S3 calls the root user of an account.
    pub fn has_everywhere(&self, right: fn(&Rights) -> bool) -> bool {
        self.access().is_some() && !self.has_policies() && self.grants.grants_everywhere(right)
    }

    /// Whose rights it has, unless it holds a key that stands for itself.
    pub fn who(&self) -> Option<&Who> {
        self.identity.as_deref().map(|identity| &identity.holder.who)
    }

    /// Its user or its role.
    pub fn entity(&self) -> Option<&EntityName> {
        if let Some(Who::User(entity) | Who::Role(entity, _)) = self.who() { Some(entity) } else { None }
    }

    /// Whether it is a user or a role.
    pub fn is_entity(&self) -> bool {
        self.entity().is_some()
    }

    /// Whether policies of its own decide what it may do, or limit it.
    pub fn has_policies(&self) -> bool {
        self.is_entity() || self.identity.as_ref().is_some_and(|identity| !identity.limits.is_empty())
    }

    /// Whether one of them has conditions on object tags.
    pub fn asks_for_tags(&self) -> bool {
        self.identity.iter().flat_map(|it| it.policies.iter().chain(&it.limits)).any(|policy| policy.asks_for_tags())
    }

    /// The access key by which policies can name it. Users and roles have none: users can choose the ids of their keys.
    pub fn key_name(&self) -> Option<&str> {
        self.identity.as_deref().map_or_else(|| self.access(), |identity| identity.holder.key.as_deref())
    }

    /// As `aws:PrincipalArn` has it.
    pub fn arn(&self) -> Option<String> {
        let of_key = || Some(format!("arn:aws:iam::{}:user/{}", account(self.tenant?), self.key_name()?));
        self.entity().map(EntityName::arn).or_else(of_key)
    }

    /// What stays the same when its key is renewed: all keys of one subject have one share of whatever is shared fairly.
    pub fn subject(&self) -> Option<String> {
        self.entity().map(EntityName::public_id).or_else(|| self.key_name().map(str::to_owned))
    }
}

impl From<KeyInfo> for Principal {
    fn from(key: KeyInfo) -> Principal {
        let KeyInfo { access, tenant, cluster_admin, grants, .. } = key;
        let monitors = grants.iter().any(Grant::is_monitoring);
        // What buckets let all keys of their tenant do is not for one that only monitors.
        let is_stranger = monitors && !cluster_admin && grants.iter().all(Grant::is_monitoring);
        Principal {
            tenant: (!is_stranger).then_some(tenant),
            cluster_admin,
            monitors: monitors || cluster_admin,
            // It can make itself any key.
            manages_identities: cluster_admin,
            grants: Policy::granted(grants),
            ..Principal::new(Caller::Key(access))
        }
    }
}
