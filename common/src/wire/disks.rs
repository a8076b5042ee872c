//! Putting a disk into service on a node that runs: an administrator asks the leader, which asks the node, which has the disk admitted by a
//! command as it would at a start.

use crate::ids::{BootCount, NodeId, VolumeId};
use serde::{Deserialize, Serialize};

/// An administrator's order.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AddDisk {
    /// To which node.
    pub node: NodeId,
    /// The disk's directory on that node's machine.
    pub path: String,
    /// Also if it is on one file system with another disk, or with the data directory.
    pub force: bool,
}

/// The leader's order to the node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TakeDisk {
    /// What was asked for.
    pub disk: AddDisk,
    /// Only look whether it can be done.
    pub dry_run: bool,
}

/// What a directory was to its node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum DiskOrigin {
    /// An empty one, which is a further disk now.
    New,
    /// An empty one, in the place of a disk that is out of service.
    Replacement,
    /// A disk of the node that was out of service, with its chunks.
    Returned,
    /// A disk in service: nothing was done.
    InService,
}

/// The answer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AddedDisk {
    /// Its name on its node.
    pub label: String,
    /// What it was.
    pub origin: DiskOrigin,
}

/// The command with which a node has one more disk admitted in its current run. `ConfirmBoot` follows, as at a start.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AdmitDisk {
    /// Which node.
    pub node: NodeId,
    /// Its run.
    pub boot: BootCount,
    /// The disk's name, for operators.
    pub label: String,
    /// Its identity and the run that is stored on it; `None`: it is empty.
    pub known: Option<(VolumeId, BootCount)>,
    /// Another disk that was last in its directory. That one is drained if it ever comes back.
    pub replaces: Option<VolumeId>,
}
