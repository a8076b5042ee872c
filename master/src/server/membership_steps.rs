//! Which nodes the last revisions of the membership changed, so that those who follow it need not fetch all nodes and rings whenever one node
//! starts. It is known in memory only, and only of revisions that this master was asked at. Whoever has another one gets the whole.

use crate::state::MembershipIndex;
use cairn_common::ids::NodeId;
use cairn_common::membership::Membership;
use cairn_common::wire::master::MembershipChanges;
use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

/// Steps that are kept. A start of a node takes two, and nodes ask every few seconds.
const STEPS_MAX: usize = 256;

/// The way from earlier revisions to the newest.
#[derive(Default)]
pub(crate) struct MembershipSteps {
    newest: Option<Arc<MembershipIndex>>,
    /// Oldest first: a revision, and the nodes that differ in the next one that is known.
    steps: VecDeque<(u64, Vec<NodeId>)>,
}

impl MembershipSteps {
    /// Takes the membership as it is now. One that is not newer is ignored.
    pub(crate) fn note(&mut self, now: &Arc<MembershipIndex>) {
        if self.newest.as_ref().is_some_and(|newest| newest.membership.revision >= now.membership.revision) {
            return;
        }
        let before = self.newest.replace(Arc::clone(now));
        let Some(before) = before.filter(|before| differs_in_nodes_only(before, now)) else {
            return self.steps.clear();
        };
        let changed = now.membership.nodes.values().filter(|node| before.membership.nodes.get(&node.id) != Some(node));
        if self.steps.len() == STEPS_MAX {
            self.steps.pop_front();
        }
        self.steps.push_back((before.membership.revision, changed.map(|node| node.id).collect()));
    }

    /// What leads from a revision to the newest; `None`: that is not known, or more than nodes have changed.
    pub(crate) fn since(&self, since: u64) -> Option<MembershipChanges> {
        let Membership { revision, nodes, .. } = &self.newest.as_ref()?.membership;
        let first = self.steps.iter().rposition(|(revision, _)| *revision == since)?;
        let changed = BTreeSet::from_iter(self.steps.range(first..).flat_map(|(_, nodes)| nodes));
        let nodes = changed.into_iter().map(|node| nodes.get(node).cloned()).collect::<Option<_>>()?;
        Some(MembershipChanges { since, revision: *revision, nodes })
    }
}

fn differs_in_nodes_only(before: &MembershipIndex, after: &MembershipIndex) -> bool {
    // A new field does not compile here.
    let Membership { cluster, generation, revision: _, nodes, rings, replicas, replicas_rise, voters } =
        &before.membership;
    let now = &after.membership;
    (cluster, generation, replicas, replicas_rise, voters)
        == (&now.cluster, &now.generation, &now.replicas, &now.replicas_rise, &now.voters)
        && *rings == now.rings
        && before.coding == after.coding
        && nodes.keys().all(|node| now.nodes.contains_key(node))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::tests::World;
    use cairn_common::ids::Stamp;
    use proptest::prelude::*;

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(32))]
        /// Also where a change is undone between two revisions that this master was asked at.
        #[test]
        fn changes_give_exactly_the_newest_membership(script in prop::collection::vec((0..8_u32, 0..2_u8, any::<bool>()), 1..24)) {
            let mut index = Arc::new(MembershipIndex::new(World::new().members().membership.clone(), Stamp(1), None).unwrap());
            let (mut steps, mut all) = (MembershipSteps::default(), vec![index.membership.clone()]);
            steps.note(&index);
            let mut reachable = vec![index.membership.revision];
            for (what, value, is_asked) in script {
                let mut next = Membership { revision: index.membership.revision + 1, ..index.membership.clone() };
                match next.nodes.get_mut(&NodeId(what)) {
                    Some(node) => node.weight = u32::from(value),
                    None => next.replicas = value + 1,
                }
                index = Arc::new(MembershipIndex::new(next.clone(), Stamp(1), Some(&index)).unwrap());
                if is_asked {
                    if steps.newest.as_ref().unwrap().membership.replicas != next.replicas {
                        reachable.clear();
                    }
                    steps.note(&index);
                    for old in &all {
                        let changes = steps.since(old.revision);
                        prop_assert_eq!(changes.is_some(), reachable.contains(&old.revision));
                        let Some(changes) = changes else { continue };
                        let mut made = Membership { revision: changes.revision, ..old.clone() };
                        made.nodes.extend(changes.nodes.into_iter().map(|node| (node.id, node)));
                        prop_assert!(made == next);
                    }
                    reachable.push(next.revision);
                }
                all.push(next);
            }
        }
    }
}
