//! Keys as they are shown, and what a new node gets.

use super::super::command::Grant;
use crate::ids::{ClusterId, Generation, NodeId, Stamp, TenantId};
use crate::membership::Membership;
use serde::{Deserialize, Serialize};

/// An access key with its secret.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Credential {
    /// Its public part.
    pub key: KeyInfo,
    /// Its secret.
    pub secret: String,
}

impl std::fmt::Debug for Credential {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Credential").field("key", &self.key).field("secret", &"…").finish()
    }
}

/// An access key without its secret.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyInfo {
    /// Its id.
    pub access: String,
    /// Its display name.
    pub name: String,
    /// Whose buckets it sees.
    pub tenant: TenantId,
    /// Whether it has admin rights on the cluster.
    pub cluster_admin: bool,
    /// What it may do.
    pub grants: Vec<Grant>,
    /// When it was made.
    pub created: Stamp,
    /// When it ends.
    pub expires: Option<Stamp>,
}

/// A place in the list of access keys, which is ordered by id.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct KeyCursor {
    /// The id of the key before it. `None`: in a request the start, in a reply the end.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub after: Option<String>,
}

/// Identity of a new node.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct JoinResponse {
    /// Which cluster it is in.
    pub cluster: ClusterId,
    /// Which generation of it.
    pub generation: Generation,
    /// Its id.
    pub node: NodeId,
    /// Its key, sealed under the secret part of its join token.
    #[serde(with = "serde_bytes")]
    pub sealed_key: Vec<u8>,
    /// For a master: the cluster's key, sealed in the same way.
    pub sealed_cluster_key: Option<Vec<u8>>,
    /// The cluster that it joined.
    pub membership: Box<Membership>,
}

impl std::fmt::Debug for JoinResponse {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("JoinResponse").field("cluster", &self.cluster).field("node", &self.node).finish_non_exhaustive()
    }
}

/// How the replacement of the cluster's key goes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterKeyStatus {
    /// How many keys the cluster had before, the present one counted while it is being replaced.
    pub number: u32,
    /// When the replacement began, or the last one ended; `None`: there was none.
    pub begun: Option<Stamp>,
    /// Whether the old key still counts.
    pub is_rotating: bool,
    /// Nodes that do not keep their part of the next key yet.
    pub missing: Vec<NodeId>,
    /// Certificates for clients to trust, in PEM: those of the cluster's own authority, and of the one that follows it.
    pub authorities: String,
}

/// What a node proves itself with, and whom it trusts.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeKeys {
    /// Its key.
    pub key: [u8; 32],
    /// The key that follows it, while the cluster's key is being replaced.
    pub next: Option<[u8; 32]>,
    /// Of a master: the cluster's key and the next one.
    pub cluster: Option<([u8; 32], Option<[u8; 32]>)>,
    /// Certificates to trust, in PEM. The first is that of the authority which makes certificates now.
    pub authorities: String,
}

impl std::fmt::Debug for NodeKeys {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("NodeKeys").field("has_next", &self.next.is_some()).finish_non_exhaustive()
    }
}
