//! What a cluster survives.

use serde::{Deserialize, Serialize};

/// How many more of each kind may fail at once, whichever they are, with every file still readable. Only what is confirmed counts, so
/// the cluster may survive more.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Survival {
    /// Whole nodes.
    pub nodes: u8,
    /// Disks with chunks. One that also holds a master's state counts as its node.
    pub disks: u8,
    /// Whole zones.
    pub zones: u8,
}

impl Survival {
    /// What both survive.
    pub fn least(self, other: Survival) -> Survival {
        Survival {
            nodes: self.nodes.min(other.nodes),
            disks: self.disks.min(other.disks),
            zones: self.zones.min(other.zones),
        }
    }
}
