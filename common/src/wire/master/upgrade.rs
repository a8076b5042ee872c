//! Upgrades: which release runs where, and when what is new in it is used.

use crate::ids::{NodeId, Stamp};
use serde::{Deserialize, Serialize};

/// What an administrator wants to become of an upgrade.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum UpgradeOrder {
    /// Nothing: only how it goes.
    Show,
    /// It is not finished until an operator says so: all nodes can roll back to the previous release.
    Hold,
    /// It is finished automatically again.
    Resume,
    /// It is finished now. There is no way back.
    Finish,
}

/// How an upgrade goes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UpgradeStatus {
    /// The feature level that is used.
    pub level: u16,
    /// The one that the leading master's release brings. An upgrade is finished when both are the same.
    pub newest: u16,
    /// Whether it waits for an operator to finish it.
    pub held: bool,
    /// When it is finished automatically; `None`: it is, or waits for something.
    pub finishes: Option<Stamp>,
    /// What runs where, by node. Nodes that were removed are not here.
    pub nodes: Vec<RunningNode>,
}

/// What a node runs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunningNode {
    /// Which node.
    pub node: NodeId,
    /// The version of its program; `None`: it has not said it, because it is down, has just started, or runs 0.1.0.
    pub version: Option<String>,
    /// The feature level of its program; `None`: it is not known. A leader of 0.2.0 knows only those of masters.
    pub level: Option<u16>,
}
