//! Names in node certificates, and the key from which every secret of the cluster is derived.

use super::{moment, node_name};
use cairn_common::ids::NodeId;
use cairn_common::membership::{Membership, NodeState};
use cairn_common::wire::command::CertificateName;
use cairn_common::wire::master::ClusterKeyStatus;
use serde::Serialize;

/// A name that a node wants a certificate for.
#[derive(Clone, Debug, Serialize)]
pub struct CertificateRecord {
    /// Name of the node.
    pub node: String,
    /// Host name or address.
    pub name: String,
    /// Whether it gets one.
    pub approved: bool,
}

impl CertificateRecord {
    /// What nodes want, but for those that were removed.
    pub fn all(membership: &Membership, wanted: Vec<(NodeId, Vec<CertificateName>)>) -> Vec<CertificateRecord> {
        let there = |node: &NodeId| membership.nodes.get(node).is_some_and(|node| node.state != NodeState::Removed);
        let of_node = |(node, names): (NodeId, Vec<CertificateName>)| {
            let node = node_name(membership, node);
            let record =
                move |CertificateName { name, approved }| CertificateRecord { node: node.clone(), name, approved };
            names.into_iter().map(record)
        };
        wanted.into_iter().filter(|(node, _)| there(node)).flat_map(of_node).collect()
    }
}

/// How the replacement of the cluster's key goes.
#[derive(Clone, Debug, Serialize)]
pub struct ClusterKeyRecord {
    /// Whether the old key still counts.
    pub rotating: bool,
    /// Names of nodes that do not have the next key yet.
    pub missing: Vec<String>,
    /// How many keys the cluster had before.
    pub replaced: u32,
    /// When the replacement began, or the last one ended.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub since: Option<String>,
}

impl ClusterKeyRecord {
    /// With the names of nodes.
    pub fn new(membership: &Membership, status: &ClusterKeyStatus) -> ClusterKeyRecord {
        ClusterKeyRecord {
            rotating: status.is_rotating,
            missing: status.missing.iter().map(|node| node_name(membership, *node)).collect(),
            replaced: status.number - u32::from(status.is_rotating),
            since: status.begun.map(|begun| moment(begun.ms())),
        }
    }
}
