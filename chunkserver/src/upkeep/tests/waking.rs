//! Which news of the cluster ends the rest between two rounds.

use super::masters::{membership, ring_of};
use crate::upkeep::ClusterView;
use cairn_common::ids::{BootCount, Epoch, NodeId};
use cairn_common::membership::Membership;
use cairn_common::wire::repair::LeaderDirectives;
use futures::FutureExt as _;
use std::sync::Arc;

/// Whether news wakes the first of so many nodes: when it has nothing left to do, and when it has.
fn wakes(nodes: u32, news: impl Fn(&ClusterView)) -> [bool; 2] {
    [false, true].map(|needs_others| {
        let view = ClusterView::new(NodeId(1));
        view.set_membership(membership(nodes, ring_of(1, &Vec::from_iter(1..=nodes))), None).unwrap();
        view.changed(false).now_or_never().expect("the first membership is news");
        news(&view);
        view.changed(needs_others).now_or_never().is_some()
    })
}

fn next_revision(view: &ClusterView) -> Membership {
    Membership { revision: view.revision() + 1, ..Membership::clone(&view.membership().unwrap()) }
}

fn revised(change: impl Fn(&mut Membership)) -> impl Fn(&ClusterView) {
    move |view| {
        let mut next = next_revision(view);
        change(&mut next);
        view.set_membership(next, None).unwrap();
    }
}

fn restart_of(node: u32) -> impl Fn(&ClusterView) {
    revised(move |next| next.nodes.get_mut(&NodeId(node)).unwrap().boot = BootCount(2))
}

#[test]
fn in_a_large_cluster_news_of_another_node_wakes_only_those_with_work_left() {
    let silence = |view: &ClusterView| view.set_orders(LeaderDirectives { down: vec![NodeId(2)], ..view.orders() });
    assert_eq!([wakes(10, restart_of(2)), wakes(10, silence)], [[false, true]; 2]);
    assert_eq!([wakes(9, restart_of(2)), wakes(9, silence)], [[true, true]; 2]);
}

#[test]
fn whatever_may_change_what_a_node_holds_wakes_it() {
    let woken = [
        wakes(10, restart_of(1)),
        wakes(10, revised(|next| next.replicas += 1)),
        wakes(10, revised(|next| next.rings[0].epoch = Epoch(2))),
        wakes(10, |view| view.set_membership(next_revision(view), Some(Arc::default())).unwrap()),
        wakes(10, |view| view.set_orders(LeaderDirectives { collect_paused: true, ..view.orders() })),
    ];
    assert_eq!(woken, [[true, true]; 5]);
}
