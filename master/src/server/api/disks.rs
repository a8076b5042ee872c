//! Passes an administrator's order to add a disk on to its node, which alone can look at the directory.

use super::request::Request;
use crate::server::MasterServer;
use cairn_common::limits::TEXT_MAX_BYTES;
use cairn_common::membership::NodeState;
use cairn_common::net::handshake::PeerCredential;
use cairn_common::wire::Extensible;
use cairn_common::wire::chunk::ChunkError;
use cairn_common::wire::command::{Command, Refusal};
use cairn_common::wire::disks::{AddDisk, AdmitDisk, TakeDisk};
use cairn_common::wire::master::{Caller, MasterError, MasterReply};
use std::time::Duration;

/// How long the node may take. A disk that comes back with many chunks takes longer, and the caller asks again.
const PATIENCE: Duration = Duration::from_secs(8);
/// Of a path.
const PATH_MAX_BYTES: usize = 4 * TEXT_MAX_BYTES;

impl MasterServer {
    pub(super) async fn add_disk(&self, request: &Request<'_>, disk: AddDisk) -> Result<MasterReply, MasterError> {
        self.must_lead()?;
        let (members, invalid) = (self.members()?, |reason| MasterError::from(Refusal::Invalid(reason)));
        let node = members.membership.nodes.get(&disk.node).filter(|node| node.state != NodeState::Removed);
        let node = node.ok_or(Refusal::NoSuchNode(disk.node))?;
        let name = &node.name;
        if !node.roles.chunkserver {
            return Err(invalid(format!("node {name} is no chunkserver, and has no disks")));
        }
        if !disk.path.starts_with('/') || disk.path.len() > PATH_MAX_BYTES || disk.path.contains(char::is_control) {
            return Err(invalid(format!(
                "a disk is named by the absolute path of its directory on node {name}, without control characters"
            )));
        }
        let admit = AdmitDisk { node: node.id, boot: node.boot, label: String::new(), known: None, replaces: None };
        self.check_level(&Command::AdmitDisk(Extensible(admit)))?;
        let credential = PeerCredential { identity: Caller::Master, secret: self.keyring.node_handshake(node.id) };
        let order = TakeDisk { disk, dry_run: request.dry_run };
        match self.chunkserver_at(&node.address, credential).take_disk(order, PATIENCE).await {
            Ok(added) => Ok(MasterReply::AddedDisk(Extensible(added))),
            Err(ChunkError::Volume(reason)) => Err(invalid(format!("on node {name}, {reason}"))),
            Err(error) => Err(MasterError::Unavailable(format!(
                "node {name} has not put the disk into service yet ({error}). The node must run; repeat this to see how far it is"
            ))),
        }
    }
}
