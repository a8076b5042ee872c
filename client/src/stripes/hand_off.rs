//! Which other nodes must take fragments, so that a stripe reaches its quorum although owners fail. Pure.

use cairn_common::coding::{CodeMember, Coding, Holder};
use cairn_common::ids::{NodeId, Slot};
use cairn_common::stripe::Code;
use std::collections::BTreeMap;

/// Whether these fragments are a quorum, with all that are `required` among them. Unlike [`hand_offs`], it looks at no other node.
pub(super) fn is_enough(coding: &Coding, code: Code, stored: &BTreeMap<u8, Holder>, required: &[u8]) -> bool {
    required.iter().all(|number| stored.contains_key(number))
        && coding.outlasts(coding.quorum, code, stored.values().copied())
}

/// The hand-offs that are needed beside the fragments that are `expected` to be stored; `None`: no quorum is possible. The fragments `required`
/// get a node in any case: repair could not make up for one that a full disk has refused.
pub(super) fn hand_offs(
    coding: &Coding,
    (code, slot): (Code, Slot),
    mut expected: BTreeMap<u8, Holder>,
    required: &[u8],
    is_usable: impl Fn(NodeId) -> bool,
) -> Option<Vec<(u8, NodeId)>> {
    let mut added = Vec::new();
    while !is_enough(coding, code, &expected, required) {
        let number = required.iter().copied().chain(code.numbers()).find(|number| !expected.contains_key(number))?;
        let on_node = |member: &CodeMember| expected.values().filter(|holder| holder.node == member.node).count();
        let holding: Vec<(&str, usize)> =
            coding.members.iter().map(|it| (it.zone.as_str(), on_node(it))).filter(|it| it.1 > 0).collect();
        let in_zone =
            |member: &CodeMember| holding.iter().filter(|it| it.0 == member.zone).map(|it| it.1).sum::<usize>();
        // Each slot begins with another member, so that one does not take all that a failed node would have got.
        let members = coding
            .members
            .iter()
            .cycle()
            .skip(usize::from(slot.0) % coding.members.len().max(1))
            .take(coding.members.len());
        let with_disk = members.filter(|member| is_usable(member.node) && on_node(member) < usize::from(member.disks));
        let node = with_disk.min_by_key(|member| (in_zone(member), on_node(member)))?.node;
        expected.insert(number, Holder { node, volume: None });
        added.push((number, node));
    }
    Some(added)
}

#[cfg(test)]
mod tests {
    use super::*;
    use cairn_common::coding::FailureDomain;

    /// Nodes from 1 on, each in its own zone. Fragment n is on `stored[n]`, and 0 is down.
    fn planned(disks: &[u8], code: &str, stored: &[u32], required: &[u8]) -> Option<Vec<(u8, u32)>> {
        let member = |(node, disks): (u32, &u8)| CodeMember {
            node: NodeId(node),
            zone: node.to_string(),
            weight: 1,
            disks: *disks,
        };
        let coding = Coding {
            members: (1..).zip(disks).map(member).collect(),
            quorum: FailureDomain::Zone,
            ..Coding::default()
        };
        let holders = (0..).zip(stored).filter(|(_, node)| **node > 0);
        let expected = holders.map(|(number, node)| (number, Holder { node: NodeId(*node), volume: None })).collect();
        let added = hand_offs(&coding, (code.parse().unwrap(), Slot(0)), expected, required, |node| node != NodeId(1))?;
        Some(added.into_iter().map(|(number, node)| (number, node.0)).collect())
    }

    #[test]
    fn two_of_three_machines_make_no_quorum_for_a_wide_stripe_but_for_copies() {
        assert_eq!(planned(&[4, 4, 4], "4+2", &[0, 0, 2, 2, 3, 3], &[]), None);
        assert_eq!(planned(&[4, 4, 4], "1+2", &[0, 2, 3], &[]), Some(vec![]));
    }

    #[test]
    fn fragments_are_handed_off_only_as_far_as_the_quorum_needs() {
        assert_eq!(planned(&[2; 4], "4+2", &[0, 0, 2, 2, 3, 4], &[]), Some(vec![(0, 3), (1, 4)]));
        assert_eq!(planned(&[1; 7], "4+2", &[0, 2, 3, 4, 5, 6], &[]), Some(vec![]));
    }

    #[test]
    fn a_fragment_that_found_no_space_needs_another_node() {
        assert_eq!(planned(&[1; 7], "4+2", &[0, 2, 3, 4, 5, 6], &[0]), Some(vec![(0, 7)]));
        assert_eq!(planned(&[1; 6], "4+2", &[0, 2, 3, 4, 5, 6], &[0]), None);
    }
}
