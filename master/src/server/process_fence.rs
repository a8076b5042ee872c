//! Ensures that only one process at a time acts as a given member of the group.
//!
//! A data directory that was copied with its identity, and started in two places, would be one member that votes twice and
//! forgets what it acknowledged. So each process draws a random number, its run, which all its messages carry, and every member
//! accepts one run of another: the one that it heard last, until that has been unresponsive for [`ALIVE`]. Followers do not
//! talk to each other, so a running process contacts all voters, several times in that time. One without a state knows no voters, and
//! contacts the masters that it joined. On standby it has no vote to lose, and they may be a thousand: it does so less often, and once its node has
//! started, only the oldest that answer. It stops a copy itself, when that asks at its address.
//!
//! Before a process takes part it asks all other voters whether they accept another one, which changes nothing: one that does
//! not start must not have taken the place of one that runs. Only when none does, it asks them, the lowest first, to accept it;
//! of two that start concurrently, the first to reach the lowest voter wins. A group of one asks whichever process answers at
//! the address that is known for it. A process that is later refused repeatedly exits.
//!
//! Remaining gap: two processes that start while each reaches other voters only. Each voter counts one of them, but not all
//! need count the same, until they hear of each other. Excluding that would need an answer from every voter for every start.
//!
//! The count of starts in the log cannot serve here: a member votes before it can write there, and must be known by then.

use crate::raft::ConfState;
use crate::server::peers::{LogProgress, MemberReport, PeerReply, PeerRequest};
use crate::server::{MasterServer, PeerConnections, StartError, periodic};
use cairn_common::ids::NodeId;
use cairn_common::net::FrameClient;
use cairn_common::wire::frame::Service;
use cairn_common::wire::{decode, encode};
use futures::future::join_all;
use std::collections::BTreeMap;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::Duration;

/// A member that was unresponsive for this long may be another process by now.
const ALIVE: Duration = Duration::from_secs(1);
/// How long a witness may take to answer at a start.
const PATIENCE: Duration = Duration::from_millis(700);
/// Pause before voters that refused are asked again.
const RETRY: Duration = Duration::from_millis(250);
/// How often they are asked at a start: for longer than [`ALIVE`], so that a process which was killed just now is no hindrance.
const TRIES: u32 = 8;
/// Pause between two checks of a running process, and how long each waits for answers: their purpose is to be heard.
const PAUSE: Duration = Duration::from_millis(200);
/// Consecutive refused checks after which the process exits.
const REFUSALS: u32 = 10;
/// Pause between two checks of a standby.
const STANDBY_PAUSE: Duration = Duration::from_secs(3);
/// Masters whose answers are enough for a standby.
const STANDBY_WITNESSES: usize = 3;

const _: () =
    assert!(RETRY.as_millis() * (TRIES as u128 - 1) > ALIVE.as_millis(), "a killed process would be a hindrance");
const _: () = assert!(PAUSE.as_millis() * 4 < ALIVE.as_millis(), "a running process would seem to be silent");

/// The accepted run of each other member. As many entries as there are masters.
#[derive(Default)]
pub(crate) struct ProcessFence(Mutex<BTreeMap<NodeId, NodeProcess>>);

struct NodeProcess {
    run: u64,
    /// When, on this machine's monotonic clock.
    heard: Duration,
    /// When it last answered this member's entries or heartbeats.
    answered: Option<Duration>,
    /// The previous run, which has ended whatever it sends.
    before: Option<u64>,
    /// How far any run had come, and whether the accepted one has free space.
    sign: MemberReport,
}

impl NodeProcess {
    /// Whether `run` is the accepted one, or would be if it sent a message.
    fn admits(&self, run: u64, now: Duration) -> bool {
        let is_silent = now.saturating_sub(self.heard) >= ALIVE;
        self.run == run || (is_silent && self.before != Some(run))
    }
}

impl ProcessFence {
    /// Whether `run`, of which there is a sign of life, is accepted as `node`.
    pub(crate) fn admit(&self, node: NodeId, run: u64, now: Duration) -> bool {
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let known = all.entry(node).or_insert(NodeProcess {
            run,
            heard: now,
            answered: None,
            before: None,
            sign: MemberReport::default(),
        });
        if !known.admits(run, now) {
            return false;
        }
        if known.run != run {
            (known.run, known.before) = (run, Some(known.run));
        }
        known.heard = now;
        true
    }

    /// Records a member's report. Its later runs must not have less progress.
    pub(crate) fn note(&self, node: NodeId, sign: MemberReport) {
        if let Some(known) = self.0.lock().unwrap_or_else(PoisonError::into_inner).get_mut(&node) {
            known.sign = MemberReport { reached: known.sign.reached.or(sign.reached), ..sign };
        }
    }

    /// Records that a member has answered its leader.
    pub(crate) fn note_answer(&self, node: NodeId) {
        if let Some(known) = self.0.lock().unwrap_or_else(PoisonError::into_inner).get_mut(&node) {
            known.answered = Some(known.heard);
        }
    }

    /// For how long it has not; `None`: it never did.
    pub(crate) fn unanswered(&self, node: NodeId, now: Duration) -> Option<Duration> {
        let all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        Some(now.saturating_sub(all.get(&node)?.answered?))
    }

    /// Forgets how far all but `members` had come: one that was taken out may begin anew.
    fn forget_progress(&self, members: &[u64]) {
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        for (_, known) in all.iter_mut().filter(|(node, _)| !members.contains(&u64::from(node.0))) {
            known.sign.reached = LogProgress::default();
        }
    }

    /// What is known of a member: its last report, and the highest progress of any of its runs.
    pub(crate) fn sign(&self, node: NodeId) -> MemberReport {
        let all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        all.get(&node).map(|known| known.sign).unwrap_or_default()
    }

    /// For how long there was no sign of life of a member; `None`: there never was one.
    pub(crate) fn silence(&self, node: NodeId, now: Duration) -> Option<Duration> {
        let all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        all.get(&node).map(|known| now.saturating_sub(known.heard))
    }

    /// Whether it would be, if it spoke now. Changes nothing.
    pub(crate) fn would_admit(&self, node: NodeId, run: u64, now: Duration) -> bool {
        let all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        all.get(&node).is_none_or(|known| known.admits(run, now))
    }
}

/// Before this member takes part. `voters`: those of the others that answer, the lowest first.
pub(crate) async fn check(peers: &PeerConnections, voters: impl Iterator<Item = NodeId>) -> Result<(), StartError> {
    // A process at the known address comes first: no voter must take this one in place of it.
    let witnesses: Vec<_> =
        peers.link_to_own_address().into_iter().chain(voters.filter_map(|node| peers.link(node))).collect();
    let mut left = TRIES;
    while let Some(witness) = refused_at_start(peers, &witnesses).await {
        left -= 1;
        if left == 0 {
            let (node, called) = (peers.node, peers.called(peers.node));
            return Err(StartError::DuplicateProcess { node, called, witness });
        }
        peers.seams.clock.sleep(RETRY).await;
    }
    Ok(())
}

/// The witness that accepts another process as this node; if there is none, all accept this one from now on.
async fn refused_at_start(peers: &PeerConnections, witnesses: &[Arc<FrameClient>]) -> Option<String> {
    let answers = ask_all(peers, witnesses, &PeerRequest::CanClaimNode(peers.run), PATIENCE).await;
    if let Some(witness) = refusing(witnesses, &answers) {
        return Some(witness);
    }
    for witness in witnesses {
        if ask(peers, witness, &PeerRequest::ClaimNode(peers.run, MemberReport::default()), PATIENCE).await
            == Some(false)
        {
            return Some(witness.address().to_owned());
        }
    }
    None
}

/// Asks all concurrently.
async fn ask_all(
    peers: &PeerConnections,
    witnesses: &[Arc<FrameClient>],
    request: &PeerRequest,
    patience: Duration,
) -> Vec<Option<bool>> {
    join_all(witnesses.iter().map(|witness| ask(peers, witness, request, patience))).await
}

/// The address of the first that has refused.
fn refusing(witnesses: &[Arc<FrameClient>], answers: &[Option<bool>]) -> Option<String> {
    let refusing = witnesses.iter().zip(answers).find(|(_, answer)| **answer == Some(false));
    refusing.map(|(witness, _)| witness.address().to_owned())
}

/// `None`: no answer.
async fn ask(peers: &PeerConnections, link: &FrameClient, request: &PeerRequest, patience: Duration) -> Option<bool> {
    let answer = tokio::select! {
        biased;
        answer = link.call(Service::Raft, encode(request).into()) => answer.ok()?,
        () = peers.seams.clock.sleep(patience) => return None,
    };
    match decode(&answer) {
        Ok(PeerReply::Heard(is_heard)) => Some(is_heard),
        _ => None,
    }
}

/// How many of the oldest masters a standby contacts next, after these answers of theirs. Two copies of it come to the same ones.
fn enough_for_standby(answers: &[Option<bool>]) -> usize {
    let mut answering = answers.iter().enumerate().filter(|(_, answer)| answer.is_some());
    answering.nth(STANDBY_WITNESSES - 1).map_or(answers.len() + STANDBY_WITNESSES, |(at, _)| at + 1)
}

impl MasterServer {
    /// This node has started all its roles, and the leader hears its heartbeats from now on.
    pub fn note_started(&self) {
        self.has_started.store(true, Ordering::Relaxed);
    }
}

/// Shows the others periodically that this process runs, until the master stops; ends it if they accept another one.
pub(crate) async fn run(server: Weak<MasterServer>) {
    let (mut refusals, mut enough, mut rests_until) = (0, usize::MAX, Duration::ZERO);
    while let Some(server) = periodic::next_tick(&server, PAUSE).await {
        let (peers, now) = (server.peers(), server.clock.monotonic());
        let ConfState { voters, voters_outgoing, learners, .. } = server.group_members().conf;
        let is_standby = voters.is_empty() && server.status().leader.is_none();
        // One that has moved is not found by a copy of it, so the witnesses must know that it runs.
        let old_address = peers.link_to_own_address();
        if is_standby && old_address.is_none() && now < rests_until {
            continue;
        }
        rests_until = now + STANDBY_PAUSE;
        let mut others = peers.witnesses(&voters);
        server.runs.forget_progress(&[voters, voters_outgoing, learners].concat());
        // Whichever master leads must hear of a node that it is bringing in, or that sends no heartbeats yet.
        if is_standby && server.has_started.load(Ordering::Relaxed) {
            others.truncate(enough);
            peers.keep_links(&others);
        }
        let others = others.into_iter().filter_map(|node| server.link(node));
        let witnesses: Vec<_> = others.chain(old_address).collect();
        let request = PeerRequest::ClaimNode(peers.run, server.sign());
        let answers = ask_all(peers, &witnesses, &request, PAUSE).await;
        enough = enough_for_standby(&answers);
        refusals = match refusing(&witnesses, &answers) {
            Some(_) if refusals + 1 < REFUSALS => refusals + 1,
            Some(witness) => {
                let (node, called) = (server.node, server.called(server.node));
                let twice = StartError::DuplicateProcess { node, called, witness };
                return server.end_process(twice.to_string());
            }
            None => 0,
        };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NODE: NodeId = NodeId(2);
    const MOMENT: Duration = Duration::from_millis(200);

    #[test]
    fn a_standby_contacts_the_oldest_masters_up_to_the_third_that_answers() {
        let mut contacted = 1000;
        for (silent, expected) in [(0..0, 3), (1..2, 4), (0..7, 10), (5..900, 3)] {
            for _ in 0..4 {
                let answers = (0..contacted).map(|master| (!silent.contains(&master)).then_some(master % 2 == 0));
                contacted = enough_for_standby(&Vec::from_iter(answers));
            }
            assert_eq!(contacted, expected, "without {silent:?}");
        }
    }

    #[test]
    fn of_two_processes_that_speak_as_one_member_the_one_that_came_first_is_heard() {
        let runs = ProcessFence::default();
        let mut now = Duration::ZERO;
        for _ in 0..20 {
            assert!(runs.admit(NODE, 1, now));
            assert!(!runs.admit(NODE, 2, now + MOMENT / 2), "at {now:?}");
            now += MOMENT;
        }
        assert!(runs.admit(NodeId(3), 2, now), "another member has nothing to do with it");
    }

    #[test]
    fn one_that_only_asks_takes_nobodys_place() {
        let runs = ProcessFence::default();
        assert!(runs.would_admit(NODE, 2, Duration::ZERO), "nobody is heard yet");
        assert!(runs.admit(NODE, 1, Duration::ZERO));
        assert!(!runs.would_admit(NODE, 2, MOMENT));
        assert!(runs.would_admit(NODE, 2, ALIVE));
        assert!(runs.admit(NODE, 1, ALIVE), "the one that was only slow is heard on");
    }

    #[test]
    fn a_process_that_is_silent_makes_room_and_does_not_come_back() {
        let runs = ProcessFence::default();
        assert!(runs.admit(NODE, 1, Duration::ZERO));
        assert!(!runs.admit(NODE, 2, ALIVE - MOMENT));
        assert!(runs.admit(NODE, 2, ALIVE), "what is refused is no sign of life of the one that is heard");
        assert!(!runs.admit(NODE, 1, ALIVE + MOMENT));
        assert!(!runs.admit(NODE, 1, 9 * ALIVE), "the one before is over, also when its successor is silent");
        assert!(runs.admit(NODE, 3, 10 * ALIVE));
    }
}
