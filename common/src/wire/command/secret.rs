//! Changes of what nodes prove themselves with, of the names that they may have certificates for, and of what their keys are good for. Masters make
//! them: no caller can send one.

use crate::ids::{BucketId, NodeId, Stamp};
use crate::membership::Roles;
use crate::name::WebhookName;
use serde::{Deserialize, Serialize};

/// A change of a secret or certificate that masters answer for. Variants are only ever appended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SecretChange {
    /// Allows one node to join.
    AddJoinToken {
        /// Its public part.
        id: String,
        /// What its holder proves itself with, sealed under the cluster key.
        #[serde(with = "serde_bytes")]
        sealed_secret: Vec<u8>,
        /// When it ends.
        expires: Stamp,
        /// The node whose place its holder takes.
        replaces: Option<NodeId>,
    },
    /// Replaces the names that a node wants a certificate for. Those that were approved before stay so.
    RequestCertificateNames {
        /// Which node.
        node: NodeId,
        /// The names in lower case, and whether the node gets each without approval.
        names: Vec<CertificateName>,
    },
    /// An administrator lets a node have a certificate for names that it wants one for.
    ApproveCertificateNames {
        /// Which node.
        node: NodeId,
        /// Which names, in lower case.
        names: Vec<String>,
    },
    /// Gives the cluster another key, beside the one that it has.
    BeginKeyRotation(Box<SealedClusterKeys>),
    /// A node keeps its part of the next key.
    ConfirmNodeKey {
        /// Which node.
        node: NodeId,
    },
    /// Secrets that were sealed under the key before are sealed under the next. Those that have changed meanwhile stay as they are.
    Reseal {
        /// Which, at most [`RESEALED_MAX`](crate::limits::RESEALED_MAX).
        secrets: Vec<ResealedSecret>,
    },
    /// From here on the next key is the only one.
    EndKeyRotation,
    /// A master has more roles than before. It has the cluster's key, so nothing is given to it by that.
    AddRoles {
        /// Which node.
        node: NodeId,
        /// Its roles; those that it has and are not named stay.
        roles: Roles,
    },
}

/// Two keys of a cluster, of which a master has one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SealedClusterKeys {
    /// The next key, sealed under the present one.
    #[serde(with = "serde_bytes")]
    pub next: Vec<u8>,
    /// The present key, sealed under the next one.
    #[serde(with = "serde_bytes")]
    pub present: Vec<u8>,
    /// What keys of encrypted files are sealed under, sealed under the next key. It stays the same.
    #[serde(with = "serde_bytes")]
    pub files: Vec<u8>,
}

/// Where a sealed secret is stored.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SecretPlace {
    /// That of an access key, by its id.
    AccessKey(String),
    /// The token of a webhook.
    Webhook(WebhookName),
    /// That of a join token, by its id.
    JoinToken(String),
    /// That for the old store of a bucket.
    OldStore(BucketId),
    /// That for an identity provider: its account, and its name.
    Provider(crate::ids::TenantId, String),
}

/// A secret that is sealed under another key from here on.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ResealedSecret {
    /// Which.
    pub place: SecretPlace,
    /// As it was stored.
    #[serde(with = "serde_bytes")]
    pub before: Vec<u8>,
    /// As it is to be stored.
    #[serde(with = "serde_bytes")]
    pub after: Vec<u8>,
}

/// A name that a node wants a TLS certificate for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CertificateName {
    /// A host name or an address, in lower case.
    pub name: String,
    /// Whether the node gets it.
    pub approved: bool,
}
