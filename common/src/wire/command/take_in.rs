//! Taking in a node or a disk that is newer than a restored state.
//!
//! A backup does not know what joined after it was made, and chunks of the backup's files may have moved there since. The node's key shows
//! that masters of this cluster admitted it, so it needs no token.

use crate::auth::{Mac, MacInput, Secret};
use crate::ids::{BootCount, NodeId, VolumeId};
use serde::{Deserialize, Serialize};

/// What a node has that the masters do not know.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TakeIn {
    /// Which node.
    pub node: NodeId,
    /// What it is, if the masters do not know it at all.
    pub chunkserver: Option<NewerNode>,
    /// Its disks that they do not know, or that have served in a later run than they know.
    pub disks: Vec<NewerDisk>,
}

/// A chunkserver that joined after the backup was made. It tells its zone and its weight when it starts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NewerNode {
    /// Its name; if that is taken, its number is appended.
    pub name: String,
    /// Where it is reached.
    pub address: String,
    /// It is a gateway too: [`TakeIn::gateway_proof`]. Gateways get the secrets of access keys, so a node's own word is not enough.
    pub gateway: Option<Mac>,
}

/// A disk, as it describes itself.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NewerDisk {
    /// Its identity.
    pub volume: VolumeId,
    /// The run in which it last served.
    pub boot: BootCount,
    /// Its name, for operators.
    pub label: String,
}

impl TakeIn {
    /// Shows that `node` has the cluster's key. `masters`: [`ClusterKey::masters`](crate::auth::ClusterKey::masters).
    pub fn gateway_proof(masters: &Secret, node: NodeId) -> Mac {
        masters.mac(&MacInput::new("cairn take in a gateway").field(&node.0.to_be_bytes()))
    }
}
