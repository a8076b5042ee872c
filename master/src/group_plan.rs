//! Plans the Raft group's membership from the cluster's: pure, one step at a time.
//!
//! Every entry of the log costs every member, so the group does not grow with the cluster: the voters, and one learner that can be
//! promoted immediately (docs/decisions/0028-a-group-that-stays-small.md). The other nodes with the master role are standby, and
//! query the group like nodes without it. The number of voters is odd: a group of two would be worse than one, since either's loss
//! stops it. So that number changes by two, through joint consensus (Raft dissertation, 4.3), and a running voter that leaves waits
//! until its successor votes. A leader is never removed: it transfers leadership first, so that the group does not wait for an election.

use crate::raft::GroupMembers;
use cairn_common::ids::NodeId;
use cairn_common::membership::{Membership, NodeState};
use raft::eraftpb::{ConfChangeSingle, ConfChangeTransition, ConfChangeType, ConfChangeV2, ConfState};
use std::collections::BTreeSet;

/// A change of the group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum GroupChange {
    /// Adds these as learners, without a vote.
    AddLearners(Vec<NodeId>),
    /// Makes these learners voters.
    Promote(Vec<NodeId>),
    /// Makes these voters learners.
    Demote(Vec<NodeId>),
    /// Removes these members.
    Remove(Vec<NodeId>),
}

impl GroupChange {
    /// What it does, for display, and to which nodes.
    pub(crate) fn parts(&self) -> (&'static str, &[NodeId]) {
        match self {
            GroupChange::AddLearners(nodes) => ("these follow", nodes),
            GroupChange::Promote(nodes) => ("these get a vote", nodes),
            GroupChange::Demote(nodes) => ("these lose their vote", nodes),
            GroupChange::Remove(nodes) => ("these leave", nodes),
        }
    }

    pub(crate) fn to_raft(&self) -> ConfChangeV2 {
        let (kind, nodes) = match self {
            GroupChange::AddLearners(nodes) | GroupChange::Demote(nodes) => (ConfChangeType::AddLearnerNode, nodes),
            GroupChange::Promote(nodes) => (ConfChangeType::AddNode, nodes),
            GroupChange::Remove(nodes) => (ConfChangeType::RemoveNode, nodes),
        };
        let single = |node: &NodeId| {
            let mut single = ConfChangeSingle { node_id: u64::from(node.0), ..ConfChangeSingle::default() };
            single.set_change_type(kind);
            single
        };
        let mut change = ConfChangeV2::default();
        change.set_changes(nodes.iter().map(single).collect::<Vec<_>>().into());
        if nodes.len() > 1 {
            change.set_transition(ConfChangeTransition::Implicit);
        }
        change
    }
}

/// Learners that are kept while no voter is needed.
const SPARES: usize = 1;
/// Learners that answer, beyond one for each vote that is free or soon will be: any of them may catch up first, and each copies the state.
const EXTRA_LEARNERS: usize = 2;

/// The leader's next step towards the wanted group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum GroupStep {
    /// It proposes this change.
    Change(GroupChange),
    /// The leader itself is to be removed: it transfers leadership to this member.
    TransferLeader(NodeId),
}

/// The Raft group, as its leader sees it.
pub(crate) struct GroupView<'a> {
    pub(crate) conf: &'a ConfState,
    /// Members without a vote that have all but the last entries.
    pub(crate) caught_up: &'a [NodeId],
    /// Recently active members.
    pub(crate) active: &'a BTreeSet<NodeId>,
    /// This member, if it is the leader.
    pub(crate) leader: Option<NodeId>,
}

fn ids(ids: &[u64]) -> BTreeSet<NodeId> {
    ids.iter().filter_map(|id| u32::try_from(*id).map(NodeId).ok()).collect()
}

/// The nodes that should be in the group.
fn masters(membership: &Membership) -> BTreeSet<NodeId> {
    let masters = membership.nodes.values().filter(|node| node.is_master());
    masters.map(|node| node.id).collect()
}

/// The next step, if one is needed and can be taken.
pub(crate) fn next_step(membership: &Membership, group: &GroupView<'_>) -> Option<GroupStep> {
    if !group.conf.voters_outgoing.is_empty() {
        // A change is under way.
        return None;
    }
    let (voters, learners) = (ids(&group.conf.voters), ids(&group.conf.learners));
    let wanted = masters(membership);
    let gone: Vec<NodeId> = voters.union(&learners).filter(|node| !wanted.contains(node)).copied().collect();
    let votes = usize::from(membership.voters);
    let staying = voters.intersection(&wanted).count();
    let (free, answering) = (votes.saturating_sub(staying), learners.intersection(group.active).count());
    let needs_candidate = group.caught_up.len() < free && answering < free + EXTRA_LEARNERS;
    let new = wanted.iter().find(|node| !voters.contains(node) && !learners.contains(node));
    let can_vote = |node: &NodeId| wanted.contains(node) && group.active.contains(node);
    let expects_successor =
        staying < odd_floor(votes.min(wanted.len())) && (learners.iter().any(can_vote) || new.is_some());
    let waits = |node: &NodeId| {
        // A node that is removed from the cluster ends by itself.
        let runs_on = membership.nodes.get(node).is_some_and(|node| node.state != NodeState::Removed);
        expects_successor && runs_on && voters.contains(node) && group.active.contains(node)
    };
    // All in one change, but the leader last.
    let due: Vec<NodeId> = gone.iter().filter(|node| group.leader != Some(**node) && !waits(node)).copied().collect();
    let left: BTreeSet<NodeId> = voters.iter().filter(|node| !due.contains(node)).copied().collect();
    if !due.is_empty() && (left == voters || keeps_majority(&left, group.active)) {
        return Some(GroupStep::Change(GroupChange::Remove(due)));
    }
    let needs_successor = !due.is_empty() || gone.iter().any(waits);
    if needs_successor
        && keeps_majority(&voters, group.active)
        && let Some(successor) = group.caught_up.iter().copied().find(can_vote)
    {
        return Some(GroupStep::Change(GroupChange::Promote(vec![successor])));
    }
    if let Some(new) = new.filter(|_| needs_candidate || learners.len() < SPARES) {
        return Some(GroupStep::Change(GroupChange::AddLearners(vec![*new])));
    }
    if !gone.is_empty() {
        // Also while it waits: without the master role it may not make backups.
        let is_leader_next = due.is_empty() && group.leader.is_some_and(|leader| gone.contains(&leader));
        return if is_leader_next { leave(&gone, &voters, group) } else { None };
    }
    // From an odd number to the next: two in one step. From an even one, as a removal may leave it: one.
    let step = if voters.len() % 2 == 1 { 2 } else { 1 };
    if voters.len() > votes {
        return Some(GroupStep::Change(GroupChange::Demote(least_needed(&voters, group, step))));
    }
    if voters.len() == votes {
        let more = learners.len().saturating_sub(SPARES);
        return (more > 0).then(|| GroupStep::Change(GroupChange::Remove(least_needed(&learners, group, more))));
    }
    if votes - voters.len() < step || group.caught_up.len() < step {
        return None;
    }
    Some(GroupStep::Change(GroupChange::Promote(group.caught_up[..step].to_vec())))
}

/// The largest odd number up to `count`; 1 for 0.
fn odd_floor(count: usize) -> usize {
    count.saturating_sub(1) | 1
}

/// Whether the voters that are `left` by a removal can go on. A group without a majority cannot even undo it. If none is left, a learner gets
/// the vote first.
fn keeps_majority(left: &BTreeSet<NodeId>, active: &BTreeSet<NodeId>) -> bool {
    left.is_empty() || left.intersection(active).count() > left.len() / 2
}

/// A silent voter for lack of which the removal of `node` would leave no majority; `None`: it is safe.
pub(crate) fn missed_without(
    membership: &Membership,
    conf: &ConfState,
    active: &BTreeSet<NodeId>,
    node: NodeId,
) -> Option<NodeId> {
    let mut voters = ids(&conf.voters);
    let votes = voters.remove(&node);
    let left = &voters & &masters(membership);
    left.difference(active).next().copied().filter(|_| votes && !keeps_majority(&left, active))
}

/// The leader must leave: another voter takes over.
fn leave(gone: &[NodeId], voters: &BTreeSet<NodeId>, group: &GroupView<'_>) -> Option<GroupStep> {
    let stays = |node: &&NodeId| !gone.contains(node);
    match voters.iter().filter(stays).find(|node| group.active.contains(node)) {
        Some(heir) => Some(GroupStep::TransferLeader(*heir)),
        // There is no other voter yet: promote one first.
        None if !voters.iter().any(|node| !gone.contains(node)) => {
            group.caught_up.first().map(|heir| GroupStep::Change(GroupChange::Promote(vec![*heir])))
        }
        None => None,
    }
}

/// The least needed members: unresponsive ones, then the newest; never the leader.
fn least_needed(members: &BTreeSet<NodeId>, group: &GroupView<'_>, count: usize) -> Vec<NodeId> {
    let mut candidates: Vec<NodeId> = members.iter().filter(|node| group.leader != Some(**node)).copied().collect();
    candidates.sort_by_key(|node| (group.active.contains(node), std::cmp::Reverse(*node)));
    candidates.truncate(count);
    candidates
}

/// The next step of the member that leads, from what it knows. None from a view taken before it led, in which all members seem silent.
pub(crate) fn next_step_of_leader(membership: &Membership, members: &GroupMembers, own: NodeId) -> Option<GroupStep> {
    if members.progress.is_empty() {
        return None;
    }
    let caught_up = members.caught_up();
    let active = members.progress.iter().filter(|member| member.active).map(|member| member.node).collect();
    next_step(membership, &GroupView { conf: &members.conf, caught_up: &caught_up, active: &active, leader: Some(own) })
}

/// Whether a group with these members is what the membership asks for, but for members that are catching up.
pub(crate) fn is_settled(membership: &Membership, conf: &ConfState) -> bool {
    let (voters, learners) = (ids(&conf.voters), ids(&conf.learners));
    let caught_up: Vec<NodeId> = learners.iter().copied().collect();
    let group = GroupView { conf, caught_up: &caught_up, active: &(&voters | &learners), leader: None };
    conf.voters_outgoing.is_empty() && next_step(membership, &group).is_none()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::raft::MemberProgress;
    use cairn_common::ids::{BootCount, ClusterId, Generation};
    use cairn_common::membership::{Node, Roles};
    use std::collections::BTreeMap;

    fn membership(voters: u8, masters: &[(u32, NodeState)]) -> Membership {
        let node = |(id, state): &(u32, NodeState)| Node {
            id: NodeId(*id),
            name: format!("n{id}"),
            zone: "z".to_owned(),
            weight: 1,
            address: String::new(),
            roles: Roles { master: *id < 100, chunkserver: true, gateway: true },
            state: *state,
            boot: BootCount(1),
            volumes: BTreeMap::new(),
        };
        Membership {
            cluster: ClusterId([0; 16]),
            generation: Generation(1),
            revision: 1,
            nodes: masters.iter().map(|master| (NodeId(master.0), node(master))).collect(),
            rings: Vec::new(),
            replicas: 1,
            replicas_rise: false,
            voters,
        }
    }

    fn live(voters: u8, masters: &[u32]) -> Membership {
        membership(voters, &masters.iter().map(|id| (*id, NodeState::Live)).collect::<Vec<_>>())
    }

    fn conf(voters: &[u64], learners: &[u64]) -> ConfState {
        ConfState { voters: voters.to_vec(), learners: learners.to_vec(), ..ConfState::default() }
    }

    fn nodes(nodes: &[u32]) -> Vec<NodeId> {
        nodes.iter().copied().map(NodeId).collect()
    }

    /// The step of leader 1, with all voters active.
    fn next(membership: &Membership, conf: &ConfState, caught_up: &[u32]) -> Option<GroupStep> {
        let active = ids(&conf.voters);
        next_step(
            membership,
            &GroupView { conf, caught_up: &nodes(caught_up), active: &active, leader: Some(NodeId(1)) },
        )
    }

    fn change(change: fn(Vec<NodeId>) -> GroupChange, of: &[u32]) -> Option<GroupStep> {
        Some(GroupStep::Change(change(nodes(of))))
    }

    #[test]
    fn masters_follow_one_by_one_and_vote_in_pairs() {
        let live = NodeState::Live;
        let three = membership(3, &[(1, live), (2, live), (3, NodeState::Joining), (100, live)]);
        assert_eq!(next(&three, &conf(&[1], &[]), &[]), change(GroupChange::AddLearners, &[2]));
        assert_eq!(next(&three, &conf(&[1], &[2]), &[2]), change(GroupChange::AddLearners, &[3]));
        assert_eq!(next(&three, &conf(&[1], &[2, 3]), &[2]), None);
        assert_eq!(next(&three, &conf(&[1], &[2, 3]), &[2, 3]), change(GroupChange::Promote, &[2, 3]));
        assert_eq!(next(&three, &conf(&[1, 2, 3], &[]), &[]), None);
    }

    #[test]
    fn no_more_vote_than_are_wanted() {
        let five = live(3, &[1, 2, 3, 4, 5]);
        assert_eq!(next(&five, &conf(&[1, 2], &[3, 4, 5]), &[4, 5]), change(GroupChange::Promote, &[4]));
    }

    #[test]
    fn one_spare_follows_and_everybody_else_only_while_a_vote_is_free() {
        let six = live(3, &[1, 2, 3, 4, 5, 6]);
        assert_eq!(next(&six, &conf(&[1, 2, 3], &[]), &[]), change(GroupChange::AddLearners, &[4]));
        assert_eq!(next(&six, &conf(&[1, 2, 3], &[4]), &[]), None);
        assert_eq!(next(&six, &conf(&[1, 2], &[4]), &[]), change(GroupChange::AddLearners, &[3]));
        assert_eq!(next(&six, &conf(&[1], &[2, 3, 4]), &[]), change(GroupChange::AddLearners, &[5]));
        assert_eq!(next(&six, &conf(&[1, 2, 3], &[4, 5, 6]), &[4, 5, 6]), change(GroupChange::Remove, &[6, 5]));
        assert_eq!(
            next(&live(1, &[2, 3]), &conf(&[1], &[2]), &[]),
            change(GroupChange::AddLearners, &[3]),
            "the spare may be down"
        );
        let (group, active) = (conf(&[1, 2, 3], &[4, 5]), ids(&[1, 2, 3, 5]));
        let silent = GroupView { conf: &group, caught_up: &[], active: &active, leader: Some(NodeId(1)) };
        assert_eq!(
            next_step(&six, &silent),
            change(GroupChange::Remove, &[4]),
            "who is silent is of no use as a spare"
        );
    }

    #[test]
    fn a_free_vote_brings_in_few_masters_of_many_and_none_if_the_spare_can_take_it() {
        let many = live(3, &Vec::from_iter(1..100));
        assert_eq!(next(&many, &conf(&[1, 2], &[4]), &[4]), change(GroupChange::Promote, &[4]));
        let group = conf(&[1, 2], &[3, 4, 5]);
        let with_active = |active: &[u64]| {
            next_step(&many, &GroupView { conf: &group, caught_up: &[], active: &ids(active), leader: Some(NodeId(1)) })
        };
        assert_eq!(with_active(&[1, 2, 3, 4, 5]), None);
        assert_eq!(with_active(&[1, 2, 3, 5]), change(GroupChange::AddLearners, &[6]));
    }

    #[test]
    fn votes_are_given_and_taken_when_another_number_is_wanted() {
        let all = [1, 2, 3, 4, 5];
        assert_eq!(next(&live(5, &all), &conf(&[1, 2, 3], &[4, 5]), &[4, 5]), change(GroupChange::Promote, &[4, 5]));
        assert_eq!(next(&live(3, &all), &conf(&[1, 2, 3, 4, 5], &[]), &[]), change(GroupChange::Demote, &[5, 4]));
        assert_eq!(next(&live(1, &all[..3]), &conf(&[1, 2, 3], &[]), &[]), change(GroupChange::Demote, &[3, 2]));
        let (one, group) = (live(1, &all[..3]), conf(&[1, 2, 3], &[]));
        let silent = GroupView { conf: &group, caught_up: &[], active: &ids(&[3]), leader: Some(NodeId(3)) };
        assert_eq!(next_step(&one, &silent), change(GroupChange::Demote, &[2, 1]), "the leader keeps its vote");
    }

    #[test]
    fn removed_masters_leave_the_group_and_a_change_under_way_is_waited_for() {
        let two = membership(3, &[(1, NodeState::Live), (2, NodeState::Removed)]);
        assert_eq!(next(&two, &conf(&[1, 2], &[]), &[]), change(GroupChange::Remove, &[2]));
        let joint = ConfState { voters_outgoing: vec![1], ..conf(&[1, 2, 3], &[]) };
        assert_eq!(next(&two, &joint, &[]), None);
    }

    #[test]
    fn no_voter_is_removed_while_the_majority_depends_on_it() {
        let (group, active) = (conf(&[1, 2, 3], &[4]), ids(&[1, 2, 4]));
        let third_is_down = GroupView { conf: &group, caught_up: &[], active: &active, leader: Some(NodeId(1)) };
        let step = |masters: &[u32]| next_step(&live(3, masters), &third_is_down);
        assert_eq!(step(&[1, 3, 4]), None);
        assert_eq!(step(&[1, 2, 4]), change(GroupChange::Remove, &[3]));
        assert_eq!(step(&[1, 4]), change(GroupChange::Remove, &[2, 3]));
        assert_eq!(step(&[1, 2, 3]), change(GroupChange::Remove, &[4]));
    }

    #[test]
    fn a_leaving_voter_that_the_majority_depends_on_gets_an_heir_first() {
        let step = |conf: ConfState, caught_up: &[u32], active: &[u64]| {
            let (caught_up, active) = (&nodes(caught_up), &ids(active));
            next_step(&live(3, &[1, 2, 4]), &GroupView { conf: &conf, caught_up, active, leader: Some(NodeId(1)) })
        };
        assert_eq!(step(conf(&[1, 2, 3], &[]), &[], &[1, 3]), change(GroupChange::AddLearners, &[4]));
        assert_eq!(step(conf(&[1, 2, 3], &[4]), &[4], &[1, 3, 4]), change(GroupChange::Promote, &[4]));
        assert_eq!(step(conf(&[1, 2, 3, 4], &[]), &[], &[1, 3, 4]), change(GroupChange::Remove, &[3]));
        assert_eq!(step(conf(&[1, 2, 3], &[4]), &[4], &[1, 3]), None, "the heir is silent");
        assert_eq!(step(conf(&[1, 2, 3], &[4]), &[4], &[1, 4]), None, "no other voter has answered yet");
    }

    /// Of nodes 1 to `count`, those in `leaving` run on without the master role.
    fn without_role(voters: u8, count: u32, leaving: &[u32]) -> Membership {
        let mut all = live(voters, &Vec::from_iter(1..=count));
        all.nodes.values_mut().for_each(|node| node.roles.master = !leaving.contains(&node.id.0));
        all
    }

    #[test]
    fn a_running_voter_leaves_after_its_successor_votes() {
        let step = |membership: &Membership, conf: ConfState, caught_up: &[u32], active: &[u64]| {
            let (caught_up, active) = (&nodes(caught_up), &ids(active));
            next_step(membership, &GroupView { conf: &conf, caught_up, active, leader: Some(NodeId(1)) })
        };
        let (mut four, all) = (without_role(3, 4, &[3]), &[1, 2, 3, 4]);
        assert_eq!(step(&four, conf(&[1, 2, 3], &[]), &[], &[1, 2, 3]), change(GroupChange::AddLearners, &[4]));
        assert_eq!(step(&four, conf(&[1, 2, 3], &[4]), &[], all), None, "the successor catches up");
        assert_eq!(step(&four, conf(&[1, 2, 3], &[4]), &[4], all), change(GroupChange::Promote, &[4]));
        let removal = change(GroupChange::Remove, &[3]);
        assert_eq!(step(&four, conf(all, &[]), &[], all), removal);
        assert_eq!(step(&four, conf(&[1, 2, 3], &[4]), &[], &[1, 2, 3]), removal, "the successor is down");
        assert_eq!(step(&four, conf(&[1, 2, 3], &[4]), &[], &[1, 2, 4]), removal, "the voter is down");
        assert_eq!(step(&without_role(3, 3, &[3]), conf(&[1, 2, 3], &[]), &[], all), removal, "no successor");
        four.nodes.get_mut(&NodeId(3)).unwrap().state = NodeState::Removed;
        assert_eq!(step(&four, conf(&[1, 2, 3], &[4]), &[], all), removal, "it ends by itself");
        let leader_leaves = without_role(3, 4, &[1]);
        assert_eq!(step(&leader_leaves, conf(&[1, 2, 3], &[4]), &[4], all), change(GroupChange::Promote, &[4]));
        for group in [conf(all, &[]), conf(&[1, 2, 3], &[4])] {
            assert_eq!(step(&leader_leaves, group, &[], all), Some(GroupStep::TransferLeader(NodeId(2))));
        }
    }

    #[test]
    fn a_healthy_group_has_no_fewer_voters_while_any_of_them_are_exchanged() {
        for votes in [1_u8, 3, 5] {
            for chosen in 1..1_u32 << votes {
                let leaving = Vec::from_iter((1..=u32::from(votes)).filter(|node| chosen >> (node - 1) & 1 == 1));
                let membership = without_role(votes, u32::from(votes) + chosen.count_ones(), &leaving);
                let (mut group, mut leader) = (conf(&Vec::from_iter(1..=u64::from(votes)), &[]), Some(NodeId(1)));
                for _ in 0..20 {
                    let caught_up = &Vec::from_iter(ids(&group.learners));
                    let active = &(&ids(&group.voters) | &ids(&group.learners));
                    match next_step(&membership, &GroupView { conf: &group, caught_up, active, leader }) {
                        None => break,
                        Some(GroupStep::TransferLeader(to)) => leader = Some(to),
                        Some(GroupStep::Change(change)) => apply(&change, &mut group),
                    }
                    assert!(group.voters.len() >= usize::from(votes), "{leaving:?} of {votes} leave: {group:?}");
                }
                assert_eq!(ids(&group.voters), masters(&membership), "{leaving:?} of {votes} leave");
            }
        }
    }

    fn apply(change: &GroupChange, conf: &mut ConfState) {
        for id in change.parts().1.iter().map(|node| u64::from(node.0)) {
            conf.voters.retain(|other| *other != id);
            conf.learners.retain(|other| *other != id);
            match change {
                GroupChange::AddLearners(_) | GroupChange::Demote(_) => conf.learners.push(id),
                GroupChange::Promote(_) => conf.voters.push(id),
                GroupChange::Remove(_) => {}
            }
        }
    }

    #[test]
    fn a_leader_that_is_to_go_goes_last_and_hands_over() {
        let without_one = live(3, &[2, 3]);
        assert_eq!(next(&without_one, &conf(&[1, 2, 3, 4], &[]), &[]), change(GroupChange::Remove, &[4]));
        assert_eq!(next(&without_one, &conf(&[1, 2, 3], &[]), &[]), Some(GroupStep::TransferLeader(NodeId(2))));
        assert_eq!(next(&without_one, &conf(&[1], &[]), &[]), change(GroupChange::AddLearners, &[2]));
        assert_eq!(next(&without_one, &conf(&[1], &[2, 3]), &[3]), change(GroupChange::Promote, &[3]));
        let group = conf(&[1, 2], &[]);
        let deaf = GroupView { conf: &group, caught_up: &[], active: &BTreeSet::new(), leader: Some(NodeId(1)) };
        assert_eq!(next_step(&live(3, &[2]), &deaf), None, "nobody is there to take over");
    }

    #[test]
    fn nobody_loses_a_vote_before_the_leader_sees_who_answers() {
        let (three, all) = (live(3, &[1, 2, 3, 4, 5]), [1, 2, 3, 4, 5]);
        let mut members = GroupMembers { conf: conf(&all, &[]), ..GroupMembers::default() };
        assert_eq!(next_step_of_leader(&three, &members, NodeId(1)), None);
        members.progress = (1..=5).map(|id| MemberProgress { node: NodeId(id), matched: 1, active: id != 2 }).collect();
        assert_eq!(next_step_of_leader(&three, &members, NodeId(1)), change(GroupChange::Demote, &[2, 5]));
    }

    #[test]
    fn a_group_is_settled_when_nothing_but_catching_up_is_left() {
        let three = live(3, &[1, 2, 3]);
        assert!(is_settled(&three, &conf(&[1, 2, 3], &[])));
        assert!(!is_settled(&three, &conf(&[1], &[2, 3])), "votes are due");
        assert!(!is_settled(&three, &conf(&[1], &[2])), "one is missing");
        assert!(is_settled(&live(3, &[1, 2, 3, 4, 5]), &conf(&[1, 2, 3], &[4])), "who waits is not needed");
        assert!(is_settled(&live(3, &[1, 2]), &conf(&[1], &[2])), "two cannot both vote");
        assert!(!is_settled(&without_role(3, 5, &[3]), &conf(&[1, 2, 3], &[4])), "one waits for its successor");
        let joint = ConfState { voters_outgoing: vec![1], ..conf(&[1, 2, 3], &[]) };
        assert!(!is_settled(&three, &joint));
    }

    #[test]
    fn two_changes_at_once_go_through_joint_consensus() {
        let both = GroupChange::Promote(nodes(&[2, 3])).to_raft();
        assert_eq!((both.changes.len(), both.get_transition()), (2, ConfChangeTransition::Implicit));
        assert_eq!(GroupChange::AddLearners(nodes(&[2])).to_raft().get_transition(), ConfChangeTransition::Auto);
    }
}
