//! Makes a member known to masters whose state is older than its joining, or than its address.
//!
//! Such a master would not hear it, or could not answer, and would learn better only from the log that this member has for it. So a member
//! introduces itself to those that it does not hear, and to all voters while there is no leader: their votes may be what is missing.
//!
//! That the sender is a member counts while the state of the receiver is older than its own. Its address counts until a later start of it is
//! recorded, which takes a majority: all masters may have moved at once. It is sealed under the masters' key, so no chunkserver or gateway can pass
//! for a master.

use super::peers::PeerRequest;
use super::{MasterServer, periodic};
use crate::raft::ConfState;
use cairn_common::ids::{Generation, NodeId};
use cairn_common::membership::{Membership, Node};
use cairn_common::wire::{decode, encode};
use futures::future::join_all;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::{Arc, Weak};
use std::time::Duration;

/// Pause between two rounds, and how long a member may be silent without being called.
const PAUSE: Duration = Duration::from_secs(1);
/// Masters of lower feature levels cannot read an introduction.
const LEVEL: u16 = 4;

/// A member of the group, as one revision of the membership has it, but with the address of its process.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Introduction {
    generation: Generation,
    revision: u64,
    /// Of the process: see `process_fence`.
    run: u64,
    pub(super) node: Node,
}

impl Introduction {
    /// Whether it counts for a master with this `state`, or which has none and has `joined` this. A state from before or after a restore is of
    /// another group.
    pub(super) fn is_news(&self, state: Option<&Membership>, joined: Option<&Membership>) -> bool {
        state.is_none_or(|state| state.generation == self.generation)
            && state.or(joined).is_none_or(|known| known.revision < self.revision)
    }

    /// Whether its address counts for a master with this `state`, although the rest may be no news.
    pub(super) fn is_of_latest_start(&self, state: &Membership) -> bool {
        state.generation == self.generation
            && state.nodes.get(&self.node.id).is_some_and(|known| known.boot <= self.node.boot)
    }
}

impl MasterServer {
    /// From now on this master introduces itself to the members that it does not hear. If it has moved, so may they have: it then also tries the
    /// addresses that are `given`.
    pub fn introduce_itself(self: &Arc<Self>, given: Vec<String>) {
        self.background.spawn(run(Arc::downgrade(self), given));
    }

    /// Keeps the introduction that `from` has sent. `false`: no other master has sealed it, or another process runs as that node.
    pub(crate) fn note_introduction(&self, from: NodeId, sealed: &[u8]) -> bool {
        let opened = self.keyring.open_introduction(from, sealed).and_then(|bytes| decode::<Introduction>(&bytes).ok());
        let admitted = opened.filter(|introduction| from != self.node && self.would_admit(from, introduction.run));
        let Some(mut introduction) = admitted else { return false };
        // Its state may lack its own last start. None that is recorded here is later than a process which speaks now.
        if let Some(boot) = self.members().ok().and_then(|members| Some(members.membership.nodes.get(&from)?.boot)) {
            introduction.node.boot = introduction.node.boot.max(boot);
        }
        self.peers.note_introduction(from, introduction);
        true
    }

    /// The members that may not know this one. A learner needs only the leader.
    fn members_out_of_touch(&self) -> BTreeSet<NodeId> {
        let (group, status) = (self.group_members(), self.status());
        let ConfState { mut voters, voters_outgoing, learners, .. } = group.conf;
        voters.extend(voters_outgoing);
        if !voters.contains(&u64::from(self.node.0)) {
            return BTreeSet::new();
        }
        let members = voters.into_iter().chain(learners.into_iter().filter(|_| status.leading));
        let others = members.filter_map(|id| u32::try_from(id).ok()).map(NodeId).filter(|node| *node != self.node);
        let is_silent = |node| self.silence_of_master(node).is_none_or(|silence| silence >= PAUSE);
        // Where addresses were swapped, signs of life arrive although they are meant for another master.
        let does_not_follow = |node| group.progress.iter().any(|member| member.node == node && !member.active);
        others.filter(|node| status.leader.is_none() || is_silent(*node) || does_not_follow(*node)).collect()
    }

    fn own_introduction(&self) -> Option<PeerRequest> {
        let members = self.members().ok().filter(|_| self.level().is_ok_and(|level| level >= LEVEL))?;
        let Membership { generation, revision, ref nodes, .. } = members.membership;
        let node = Node { address: self.peers.address.clone()?, ..nodes.get(&self.node)?.clone() };
        let introduction = encode(&Introduction { generation, revision, run: self.peers.run, node });
        Some(PeerRequest::Introduce(self.keyring.seal_introduction(self.random.as_ref(), &introduction)))
    }
}

/// Runs until the master stops.
async fn run(server: Weak<MasterServer>, given: Vec<String>) {
    while let Some(server) = periodic::next_tick(&server, PAUSE).await {
        let members = server.members_out_of_touch();
        if !members.is_empty()
            && let Some(request) = server.own_introduction()
        {
            let peers = &server.peers;
            let mut addresses = BTreeSet::from_iter(members.into_iter().filter_map(|node| peers.address_of(node)));
            if peers.link_to_own_address().is_some() {
                addresses.extend(given.iter().cloned());
            }
            join_all(addresses.into_iter().map(|address| peers.ask_apart(address, &request))).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::server::api::Keyring;
    use cairn_common::auth::{ClusterKey, Secret};
    use cairn_common::ids::{BootCount, ClusterId};
    use cairn_common::membership::{NodeState, Roles};
    use cairn_common::seam::OsRandom;

    #[test]
    fn an_introduction_counts_only_for_an_older_state_of_the_same_group() {
        let known = |generation, revision| Membership {
            cluster: ClusterId([0; 16]),
            generation: Generation(generation),
            revision,
            nodes: Default::default(),
            rings: Vec::new(),
            replicas: 1,
            replicas_rise: false,
            voters: 3,
        };
        let node = Node {
            id: NodeId(4),
            name: "new".to_owned(),
            zone: "z".to_owned(),
            weight: 0,
            address: "http://new:7070".to_owned(),
            roles: Roles { master: true, chunkserver: false, gateway: false },
            state: NodeState::Live,
            boot: BootCount(1),
            volumes: Default::default(),
        };
        let introduction = Introduction { generation: Generation(2), revision: 10, run: 1, node };
        assert!(introduction.is_news(Some(&known(2, 9)), Some(&known(2, 10))), "it still reads the log");
        assert!(!introduction.is_news(Some(&known(2, 10)), None));
        assert!(!introduction.is_news(Some(&known(1, 9)), None), "the cluster was restored without it");
        assert!(introduction.is_news(None, Some(&known(1, 9))), "a standby outlives a restore");
        assert!(!introduction.is_news(None, Some(&known(3, 11))));
        for (generation, boot, counts) in [(2, 1, true), (2, 2, false), (1, 1, false)] {
            let mut state = known(generation, 12);
            state.nodes.insert(NodeId(4), Node { boot: BootCount(boot), ..introduction.node.clone() });
            assert_eq!(introduction.is_of_latest_start(&state), counts);
        }
    }

    #[test]
    fn an_introduction_opens_only_for_its_sender_and_under_the_key_of_the_cluster() {
        let keyring = |key, node| Keyring::new(ClusterKey::new(Secret::new([key; 32])), Generation(1), NodeId(node));
        let sealed = keyring(1, 4).seal_introduction(&OsRandom, b"text");
        assert_eq!(keyring(1, 2).open_introduction(NodeId(4), &sealed).unwrap(), b"text");
        assert_eq!(keyring(1, 2).open_introduction(NodeId(5), &sealed), None);
        assert_eq!(keyring(2, 2).open_introduction(NodeId(4), &sealed), None);
    }
}
