//! Checks that all members have the same state.
//!
//! Every batch that is applied goes into a running BLAKE3 ([`Position::digest`](crate::store::Position)). Each member remembers it at
//! the same positions of the log, and asks the others for theirs. A bug in what is applied, faulty memory, or a disk that gives wrong
//! rows shows as a difference from some position on, permanently. Two digests alone cannot show which is right; so a member gives way
//! when voters that could commit without it agree with each other and not with it, and all others raise an alarm.
//!
//! It stops answering, and replaces its state by the leader's. That also mends digests that differ over equal rows, as releases 0.1.0 and 0.2.0
//! left them. If it is outvoted again soon, the fault is in this process, which ends.

use crate::server::peers::{PeerReply, PeerRequest};
use crate::server::{MasterServer, PeerConnections, periodic};
use crate::store::Position;
use cairn_common::ids::{NodeId, Stamp};
use cairn_common::remedy::NodeRemedy;
use cairn_common::wire::level::LEVEL_OF_0_2_0;
use futures::future::join_all;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, VecDeque};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, PoisonError, Weak};
use std::time::Duration;

/// Log entries between two places that are remembered.
const EVERY: u64 = 64;
/// Places that are remembered.
const KEPT: usize = 64;
/// Pause between two comparisons.
const PAUSE: Duration = Duration::from_secs(5);
/// The same until the masters agree what time it is, while this member is outvoted, and while a voter runs release 0.2.0: once that is
/// replaced, it applies the deletion of a bucket as the others do only when they know.
const PAUSE_FIRST: Duration = Duration::from_millis(100);
/// A member that is outvoted again within this time ends.
const PROBATION: Duration = Duration::from_secs(3600);

/// A position in the log, and the digest there.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct StateDigest {
    index: u64,
    /// For display: when that was.
    stamp: Stamp,
    digest: [u8; 32],
}

/// What the thread that applies and the task that compares share.
#[derive(Default)]
pub(crate) struct Checkpoints {
    /// The newest ones of this member, oldest first.
    kept: Mutex<VecDeque<StateDigest>>,
    outvoted: AtomicBool,
    /// The feature level of each other voter's program, when it last answered.
    levels: Mutex<BTreeMap<NodeId, u16>>,
}

impl Checkpoints {
    /// Remembers where the state is, if it is one of the places.
    pub(crate) fn note(&self, position: &Position) {
        if !position.index.is_multiple_of(EVERY) {
            return;
        }
        let mut kept = self.kept.lock().unwrap_or_else(PoisonError::into_inner);
        let Position { index, stamp, digest, .. } = *position;
        kept.push_back(StateDigest { index, stamp, digest });
        if kept.len() > KEPT {
            kept.pop_front();
        }
    }

    /// Forgets all: the state was replaced.
    pub(crate) fn clear(&self) {
        self.kept.lock().unwrap_or_else(PoisonError::into_inner).clear();
        self.outvoted.store(false, Ordering::Release);
    }

    /// Whether the state waits to be replaced. Nothing is answered from it.
    pub(crate) fn is_outvoted(&self) -> bool {
        self.outvoted.load(Ordering::Acquire)
    }

    /// Whether another voter runs release 0.2.0, whose digests this member then has to match.
    pub(crate) fn has_voter_of_0_2_0(&self) -> bool {
        self.levels.lock().unwrap_or_else(PoisonError::into_inner).values().any(|level| *level == LEVEL_OF_0_2_0)
    }

    /// Asks the other voters for their feature levels. Takes a second at most.
    pub(crate) async fn learn_levels(&self, peers: &PeerConnections, voters: &[NodeId]) {
        let answers = join_all(voters.iter().map(|node| peers.ask(*node, &PeerRequest::Level))).await;
        let mut levels = self.levels.lock().unwrap_or_else(PoisonError::into_inner);
        levels.retain(|node, _| voters.contains(node));
        for (node, answer) in voters.iter().zip(answers) {
            if let Some(PeerReply::Level(level)) = answer {
                levels.insert(*node, level);
            }
        }
    }

    /// All that are remembered.
    pub(crate) fn all(&self) -> Vec<StateDigest> {
        self.kept.lock().unwrap_or_else(PoisonError::into_inner).iter().copied().collect()
    }
}

/// The result of a comparison.
#[derive(Clone, Debug, PartialEq, Eq)]
enum DigestCheck {
    /// No place is known at which two differ.
    Same,
    /// At this position these members have another digest, and it is not known which is right.
    Differs(StateDigest, Vec<NodeId>),
    /// At this place so many voters as commit an entry have one digest, and this member has another.
    Outvoted(StateDigest, Vec<NodeId>),
}

/// Compares a member's checkpoints with those of the voters that answered. `quorum`: voters that commit an entry.
fn judge(own: &[StateDigest], others: &BTreeMap<NodeId, Vec<StateDigest>>, quorum: usize) -> DigestCheck {
    let mut verdict = DigestCheck::Same;
    for place in own {
        let mut against: BTreeMap<[u8; 32], Vec<NodeId>> = BTreeMap::new();
        for (node, checkpoints) in others {
            let theirs = checkpoints.iter().find(|theirs| theirs.index == place.index);
            if let Some(theirs) = theirs.filter(|theirs| theirs.digest != place.digest) {
                against.entry(theirs.digest).or_default().push(*node);
            }
        }
        if let Some(agreed) = against.values().find(|agreed| agreed.len() >= quorum) {
            return DigestCheck::Outvoted(*place, agreed.clone());
        }
        if let (DigestCheck::Same, Some(first)) = (&verdict, against.into_values().next()) {
            verdict = DigestCheck::Differs(*place, first);
        }
    }
    verdict
}

/// The last time that a member was outvoted.
struct Defeat {
    /// Its digest that the others do not have.
    place: StateDigest,
    /// When, on the monotonic clock.
    at: Duration,
}

/// Compares states, and clocks, until the master stops, or until it ends itself because its state is not that of the others.
pub(crate) async fn run(server: Weak<MasterServer>) {
    let (mut pause, mut defeat) = (PAUSE_FIRST, None::<Defeat>);
    while let Some(server) = periodic::next_tick(&server, pause).await {
        let others = server.other_voters();
        let asked = join_all(others.iter().map(|node| ask(&server, *node)));
        let (asked, ()) = tokio::join!(asked, server.checkpoints.learn_levels(server.peers(), &others));
        let answered: BTreeMap<NodeId, (Vec<StateDigest>, u64)> =
            others.into_iter().zip(asked).filter_map(|(node, answer)| Some((node, answer?))).collect();
        let quorum = server.voters() / 2 + 1;
        if server.voters() > 0 {
            let clocks: Vec<u64> = answered.values().map(|(_, wall_ms)| *wall_ms).collect();
            server.time.compare(&clocks, quorum);
            server.time.note_others(answered.iter().map(|(node, (_, wall_ms))| (*node, *wall_ms)));
        }
        let checkpoints = answered.into_iter().map(|(node, (checkpoints, _))| (node, checkpoints)).collect();
        match defeat.as_ref().filter(|_| server.checkpoints.is_outvoted()) {
            Some(defeat) => give_way(&server, defeat.place, &checkpoints),
            None => act_on(&server, judge(&server.checkpoints(), &checkpoints, quorum), &mut defeat),
        }
        metrics::counter!("cairn_master_state_comparisons_total").increment(u64::from(!checkpoints.is_empty()));
        let is_urgent = server.checkpoints.is_outvoted() || server.checkpoints.has_voter_of_0_2_0();
        pause = if server.time.is_agreed() && !is_urgent { PAUSE } else { PAUSE_FIRST };
    }
}

/// Takes the next step towards having the state of a voter that does not have the digest `wrong`.
fn give_way(server: &MasterServer, wrong: StateDigest, others: &BTreeMap<NodeId, Vec<StateDigest>>) {
    let mut right = others.iter().filter(|(_, theirs)| !theirs.contains(&wrong)).map(|(node, _)| *node);
    let asked = match server.status().leader {
        Some(leader) if leader == server.node => right.next().map(|node| server.group.transfer_leader(node)),
        Some(leader) if right.any(|node| node == leader) => Some(server.group.request_snapshot()),
        _ => None,
    };
    if let Some(Err(error)) = asked {
        tracing::debug!(%error, "the state of the others is not requested yet");
    }
}

fn act_on(server: &MasterServer, verdict: DigestCheck, defeat: &mut Option<Defeat>) {
    let called = |nodes: Vec<NodeId>| nodes.into_iter().map(|node| server.called(node)).collect::<Vec<_>>().join(", ");
    match verdict {
        DigestCheck::Same => server.set_divergence(None),
        DigestCheck::Differs(place, nodes) => server.set_divergence(Some(format!(
            "the masters' states differ: at entry {}, the digest of {} is not that of {}. A master that a majority contradicts takes over \
             their state by itself. If this alarm stays, start the masters that are down, and make a backup",
            place.index,
            called(nodes),
            server.called(server.node)
        ))),
        DigestCheck::Outvoted(place, nodes) => {
            let found = format!(
                "the state of this master is not that of the others: at entry {} (stamp {}), {} agree on another digest",
                place.index,
                place.stamp,
                called(nodes)
            );
            let at = server.clock.monotonic();
            if defeat.replace(Defeat { place, at }).is_some_and(|last| at.saturating_sub(last.at) < PROBATION) {
                return server.end_process(format!(
                    "{found}, for the second time within an hour. Check this machine's memory and disk. {}",
                    NodeRemedy::ReplaceMaster
                ));
            }
            tracing::error!(found, "this master answers nothing until it has taken over the state of the others");
            server.checkpoints.outvoted.store(true, Ordering::Release);
        }
    }
}

async fn ask(server: &MasterServer, node: NodeId) -> Option<(Vec<StateDigest>, u64)> {
    match server.peers().ask(node, &PeerRequest::Checkpoints).await? {
        PeerReply::Checkpoints(checkpoints, wall_ms) => Some((checkpoints, wall_ms)),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(index: u64, digest: u8) -> StateDigest {
        StateDigest { index, stamp: Stamp(index), digest: [digest; 32] }
    }

    fn others(all: &[(u32, &[StateDigest])]) -> BTreeMap<NodeId, Vec<StateDigest>> {
        all.iter().map(|(node, checkpoints)| (NodeId(*node), checkpoints.to_vec())).collect()
    }

    #[test]
    fn places_that_only_one_knows_say_nothing() {
        let own = [at(64, 1), at(128, 2)];
        assert_eq!(judge(&own, &others(&[(2, &[at(64, 1)]), (3, &[at(192, 9)])]), 2), DigestCheck::Same);
        assert_eq!(judge(&own, &others(&[]), 2), DigestCheck::Same);
    }

    #[test]
    fn who_is_against_a_majority_that_agrees_is_wrong_and_nobody_else_is() {
        let (good, bad) = ([at(64, 1), at(128, 2)], [at(64, 1), at(128, 7)]);
        let outvoted = judge(&bad, &others(&[(1, &good), (2, &good)]), 2);
        assert_eq!(outvoted, DigestCheck::Outvoted(bad[1], vec![NodeId(1), NodeId(2)]));
        let alarmed = judge(&good, &others(&[(1, &good), (3, &bad)]), 2);
        assert_eq!(alarmed, DigestCheck::Differs(good[1], vec![NodeId(3)]));
        let all_differ = judge(&good, &others(&[(2, &[at(128, 5)]), (3, &bad)]), 2);
        assert!(matches!(all_differ, DigestCheck::Differs(..)), "nobody knows who is right: {all_differ:?}");
    }

    #[test]
    fn only_the_newest_places_are_kept() {
        let kept = Checkpoints::default();
        for index in 1..=EVERY * (KEPT as u64 + 3) {
            kept.note(&Position { index, ..Position::default() });
        }
        let all = kept.all();
        assert_eq!((all.len(), all[0].index), (KEPT, EVERY * 4));
    }
}
