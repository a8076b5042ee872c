//! The principal of a request.

use super::Policy;
use crate::backup::pieces;
use crate::ids::{NodeId, TenantId};
use crate::membership::Roles;
use crate::name::BucketName;
use crate::wire::command::{Grant, Rights};
use crate::wire::master::{Caller, KeyInfo};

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
    /// What it was granted.
    pub(super) grants: Policy,
}

impl Principal {
    /// A principal without grants.
    pub fn new(user: Caller) -> Principal {
        let (roles, grants) = Default::default();
        Principal { tenant: None, user, cluster_admin: false, monitors: false, roles, delivers_logs: false, grants }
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
        self.access().is_some() && self.grants.grants_everywhere(right)
    }
}

impl From<KeyInfo> for Principal {
    fn from(key: KeyInfo) -> Principal {
        let KeyInfo { access, tenant, cluster_admin, grants, .. } = key;
        let monitors = grants.iter().any(Grant::is_monitoring);
        // What buckets let all keys of their tenant do is not for one that only monitors.
        let is_stranger = monitors && !cluster_admin && grants.iter().all(Grant::is_monitoring);
        Principal {
            tenant: Some(tenant).filter(|_| !is_stranger),
            cluster_admin,
            monitors: monitors || cluster_admin,
            grants: Policy::granted(grants),
            ..Principal::new(Caller::Key(access))
        }
    }
}
