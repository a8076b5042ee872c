//! Cluster membership: nodes, their volumes, and the rings that place chunks on them. Changed by log entries only.

use crate::ids::{BootCount, ClusterId, Epoch, Generation, NodeId, VolumeId};
use crate::ring::RingSpec;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Checks the name or the zone of a node; the error says what is allowed.
pub fn check_name(text: &str) -> Result<(), String> {
    if (1..=255).contains(&text.len()) && text.bytes().all(|byte| byte.is_ascii_graphic()) {
        return Ok(());
    }
    let shown: String = text.chars().take(64).collect();
    Err(format!("{shown:?}: 1 to 255 printable ASCII characters without spaces are allowed"))
}

/// What a node does.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Roles {
    /// Votes or learns in the masters' group.
    pub master: bool,
    /// Holds chunks.
    pub chunkserver: bool,
    /// Serves S3 and the HTTP API.
    pub gateway: bool,
}

impl Roles {
    /// Those of the node that replaces one with these. Only a server with all roles is both a chunkserver and a gateway, also if a restore or an
    /// administrator has taken its master out.
    pub fn of_replacement(self) -> Roles {
        Roles { master: self.master || (self.chunkserver && self.gateway), ..self }
    }

    /// Whether these are all among `others`.
    pub fn are_among(self, others: Roles) -> bool {
        let Roles { master, chunkserver, gateway } = self;
        master <= others.master && chunkserver <= others.chunkserver && gateway <= others.gateway
    }
}

/// The state of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum NodeState {
    /// Admitted, has not served yet; in no ring.
    Joining,
    /// In the ring.
    Live,
    /// Out of the newest ring; its chunks are being offered to others.
    Draining,
    /// Gone. Its id is never used again.
    Removed,
}

/// The state of a volume.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum VolumeState {
    /// In service; its receipts count.
    Live,
    /// Permanently out of service, for instance after an fsync error (P6).
    Retired,
    /// In service, until all its data is on the node's other disks.
    Draining,
}

impl VolumeState {
    /// Whether its receipts count, and its node may start with it.
    pub fn is_in_service(self) -> bool {
        self != VolumeState::Retired
    }
}

/// One disk of a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Volume {
    /// Whether it counts.
    pub state: VolumeState,
    /// Its display name on its node: the last part of its path.
    pub label: String,
    /// The last run in which it served, confirmed by `Serve` after the count was stored on it.
    pub served: BootCount,
}

impl Volume {
    /// Whether there may be data on it that counts.
    pub fn may_hold_data(&self) -> bool {
        self.state.is_in_service() && self.served != BootCount(0)
    }
}

/// A process of the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Node {
    /// Its id.
    pub id: NodeId,
    /// Its display name; unique among nodes that are not removed.
    pub name: String,
    /// Its failure domain.
    pub zone: String,
    /// Configured capacity, in GiB, which is its weight in the ring.
    pub weight: u32,
    /// Base URL under which other nodes and clients reach it.
    pub address: String,
    /// What it does.
    pub roles: Roles,
    /// Its state.
    pub state: NodeState,
    /// Its current run: receipts of earlier runs do not count. Granted by `Boot`.
    pub boot: BootCount,
    /// Its disks.
    pub volumes: BTreeMap<VolumeId, Volume>,
}

impl Node {
    /// Whether it has the master role and was not removed: it is in the Raft group, or on standby.
    pub fn is_master(&self) -> bool {
        self.roles.master && self.state != NodeState::Removed
    }

    /// Whether it is no machine, but what a restore has added: see [`Membership::is_restored_since`].
    pub fn is_restore_marker(&self) -> bool {
        self.state == NodeState::Removed && self.address.is_empty() && !self.roles.chunkserver && !self.roles.gateway
    }
}

/// The cluster as its nodes and clients see it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Membership {
    /// Which cluster.
    pub cluster: ClusterId,
    /// Which generation of it.
    pub generation: Generation,
    /// Grows with every change of anything here, also where no ring changes.
    pub revision: u64,
    /// Nodes that were ever admitted.
    pub nodes: BTreeMap<NodeId, Node>,
    /// Rings that readers use, oldest first; writers use the last. Never empty once a chunkserver serves.
    pub rings: Vec<RingSpec>,
    /// Default replica count, for buckets that set none.
    pub replicas: u8,
    /// Whether `replicas` rises automatically to 3 once there are three chunkservers.
    pub replicas_rise: bool,
    /// Masters that vote, where there are so many: 1, 3 or 5.
    pub voters: u8,
}

impl Membership {
    /// Whether the masters that have this membership were restored after `earlier` was theirs, or that of the masters before them.
    ///
    /// Two restores of one backup begin generations of the same number. But each adds a node under a number of its own, no node is ever dropped,
    /// and the later restore has the higher revision.
    pub fn is_restored_since(&self, earlier: &Membership) -> bool {
        let is_sibling =
            earlier.generation > Generation(1) && earlier.nodes.keys().any(|node| !self.nodes.contains_key(node));
        self.revision > earlier.revision && (self.generation > earlier.generation || is_sibling)
    }

    /// The ring that writers use.
    pub fn ring(&self) -> Option<&RingSpec> {
        self.rings.last()
    }

    /// The number of the newest ring.
    pub fn epoch(&self) -> Epoch {
        self.ring().map_or(Epoch(0), |ring| ring.epoch)
    }

    /// Whether a volume's receipts of run `boot` count.
    pub fn volume_is_live(&self, node: NodeId, volume: VolumeId, boot: BootCount) -> bool {
        self.nodes.get(&node).is_some_and(|node| {
            node.boot == boot
                && node.state != NodeState::Removed
                && node.volumes.get(&volume).is_some_and(|volume| volume.state.is_in_service())
        })
    }
}
