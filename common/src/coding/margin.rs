//! What the fragments of a stripe survive, from where they are.

use super::CodeMember;
use crate::ids::{NodeId, VolumeId};
use crate::stripe::Code;
use crate::wire::master::Survival;
use serde::{Deserialize, Serialize};

/// What fails at once, from the smallest. Whatever survives one survives the smaller ones.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum FailureDomain {
    /// No failure.
    #[default]
    Nothing,
    /// A disk.
    Disk,
    /// A node with all its disks.
    Node,
    /// A zone with all its nodes.
    Zone,
}

impl FailureDomain {
    /// The largest of which one is survived.
    pub fn of(survival: Survival) -> FailureDomain {
        match survival {
            Survival { zones: 1.., .. } => FailureDomain::Zone,
            Survival { nodes: 1.., .. } => FailureDomain::Node,
            Survival { disks: 1.., .. } => FailureDomain::Disk,
            _ => FailureDomain::Nothing,
        }
    }
}

/// Where a fragment is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Holder {
    /// On which node.
    pub node: NodeId,
    /// On which disk; `None`: on one that has no other fragment of the stripe.
    pub volume: Option<VolumeId>,
}

/// How many of each kind may fail, whichever they are, with k of these fragments left. `None`: there are fewer already. Nodes that are not among
/// `members` count as one zone.
pub fn margin(code: Code, members: &[CodeMember], holders: &[Holder]) -> Option<Survival> {
    let spare = holders.len().checked_sub(usize::from(code.data()))?;
    let zone =
        |node| members.binary_search_by_key(&node, |member| member.node).ok().map(|at| members[at].zone.as_str());
    let disks = holders.iter().enumerate().map(|(at, holder)| holder.volume.ok_or(at));
    Some(Survival {
        nodes: spare_groups(holders.iter().map(|holder| holder.node), spare),
        disks: spare_groups(disks, spare),
        zones: spare_groups(holders.iter().map(|holder| zone(holder.node)), spare),
    })
}

/// How many groups, the largest first, have no more than `spare` members together.
fn spare_groups<Group: Ord>(members: impl Iterator<Item = Group>, spare: usize) -> u8 {
    let mut members: Vec<Group> = members.collect();
    members.sort_unstable();
    let mut sizes: Vec<usize> = members.chunk_by(Group::eq).map(<[Group]>::len).collect();
    sizes.sort_unstable_by(|one, other| other.cmp(one));
    (1..=sizes.len()).take_while(|groups| sizes[..*groups].iter().sum::<usize>() <= spare).count() as u8
}
