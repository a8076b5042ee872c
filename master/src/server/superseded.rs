//! A master that returns after the cluster was restored without it.
//!
//! It cannot disturb the restored group, whose log begins far above its own (`restore`). But with others of its kind it would lead beside that
//! group, and both would acknowledge writes. So it asks the nodes that it does not hear for their membership, and ends if that is of a later restore.
//! Only a holder of the cluster's key can answer.

use super::{MasterServer, periodic};
use cairn_common::membership::{Membership, Node, NodeState};
use cairn_common::net::FrameClient;
use cairn_common::seam::seeded_bug;
use cairn_common::wire::frame::Service;
use cairn_common::wire::master::{MasterCall, MasterError, MasterReply, MasterRequest};
use cairn_common::wire::{decode, encode};
use futures::future::join_all;
use std::collections::BTreeSet;
use std::sync::{Arc, Weak};
use std::time::Duration;

/// Pause between two rounds, and how long a master may be silent without being asked.
const PAUSE: Duration = Duration::from_secs(3);
/// How long an answer may take.
const PATIENCE: Duration = Duration::from_secs(2);
/// Addresses that are asked in one round.
const ROUND_MAX: usize = 8;

impl MasterServer {
    /// From now on this process ends when it finds masters that were restored since: at the addresses in its state, or at those `given`.
    pub fn end_when_superseded(self: &Arc<Self>, given: Vec<String>) {
        if !seeded_bug("lead-beside-restore") {
            self.background.spawn(run(Arc::downgrade(self), given));
        }
    }

    /// Where restored masters may be.
    fn unheard_addresses(&self, own: &Membership, given: &[String]) -> BTreeSet<String> {
        let down = self.orders().ok().filter(|_| self.leads()).map(|orders| orders.down).unwrap_or_default();
        let voters = self.other_voters();
        let is_unheard = |node: &&Node| {
            let is_silent = || self.silence_of_master(node.id).is_none_or(|silence| silence >= PAUSE);
            node.id != self.node && (down.contains(&node.id) || (voters.contains(&node.id) && is_silent()))
        };
        let nodes = || own.nodes.values().filter(|node| node.state != NodeState::Removed);
        let unheard: Vec<String> = nodes().filter(is_unheard).map(|node| node.address.clone()).collect();
        let unknown = given.iter().filter(|address| !nodes().any(|node| node.address == **address));
        // A group that has all its nodes was not replaced; a lone master may have been.
        let unknown = unknown.filter(|_| !unheard.is_empty() || voters.is_empty());
        unheard.iter().chain(unknown).filter(|address| !address.is_empty()).cloned().collect()
    }

    /// The membership of the master at `link`, if it has one above `revision`.
    async fn membership_at(&self, link: &FrameClient, revision: u64) -> Option<Box<Membership>> {
        let call = MasterCall { actor: None, request: MasterRequest::Membership { revision } };
        let answer = tokio::select! {
            biased;
            answer = link.call(Service::Master, encode(&call).into()) => answer.ok()?,
            () = self.clock.sleep(PATIENCE) => return None,
        };
        match decode::<Result<MasterReply, MasterError>>(&answer) {
            Ok(Ok(MasterReply::Membership(membership))) => membership,
            _ => None,
        }
    }
}

async fn run(server: Weak<MasterServer>, given: Vec<String>) {
    // The first round must come before an election among old masters.
    let (mut pause, mut turn) = (Duration::ZERO, 0_usize);
    while let Some(server) = periodic::next_tick(&server, pause).await {
        pause = PAUSE;
        // Before the others are asked: a node that joins meanwhile must not look like one that they lack.
        let Ok(members) = server.members() else { continue };
        let own = &members.membership;
        let addresses = server.unheard_addresses(own, &given);
        let round = addresses.iter().cycle().skip(turn % addresses.len().max(1)).take(ROUND_MAX.min(addresses.len()));
        turn = turn.wrapping_add(ROUND_MAX);
        let links: Vec<Arc<FrameClient>> = round.map(|address| server.peers().connect(address.clone())).collect();
        let answers = join_all(links.iter().map(|link| server.membership_at(link, own.revision))).await;
        let is_later = |theirs: &Option<Box<Membership>>| theirs.as_ref().is_some_and(|it| it.is_restored_since(own));
        if let Some(place) = answers.iter().position(is_later) {
            let address = links[place].address();
            return server.end_process(format!(
                "the cluster was restored from a backup without this master, and is led at {address}. To go on with that cluster, move the \
                 subdirectory `master` of this node's data directory away, keep it, and start the node with --join {address}. If that restore was a \
                 mistake, stop the node there and move its subdirectory `master` away instead: the state here may be newer than the backup"
            ));
        }
    }
}
