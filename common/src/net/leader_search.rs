//! The rules by which a caller looks for a master that takes its call: how many it asks, how often, and when it counts as refused. Pure.
//!
//! Every node may be a master, and every node is a caller. So whatever one search asks of all masters grows with the square of the nodes, and
//! does so when the cluster is in trouble already.

use std::collections::BTreeMap;
use std::time::Duration;

/// Masters that say that they do not lead, before a round ends. Voters are mostly among the oldest nodes.
pub(super) const ASKED_MAX: usize = 8;
/// Masters beyond those that a round asks at random, once an election should be over. A standby that finds the leader names it to all who ask,
/// so those that know it treble with each round.
pub(super) const SAMPLED: usize = 2;
/// More than an election takes.
pub(super) const ELECTION: Duration = Duration::from_secs(2);
/// The shortest pause between two rounds.
pub(super) const PAUSE_MIN: Duration = Duration::from_millis(50);
const PAUSE_MAX: Duration = Duration::from_millis(500);
/// Between those, the pause is one part in so many of the outage so far.
const PAUSE_PARTS: u32 = 16;

/// Why a master has not taken a call.
#[derive(Debug)]
pub(super) enum Miss {
    /// It does not lead, and may name a master that has answered it.
    Follows(Option<String>),
    /// It does not accept the caller, for this reason.
    Refuses(String),
    /// Nothing was sent. The reason names its address.
    Unreachable(String),
}

/// The masters that one round has asked, each once.
#[derive(Debug, Default)]
pub(super) struct Round {
    misses: BTreeMap<String, Miss>,
    /// Those of the first misses.
    reasons: Vec<String>,
    following: usize,
    refusing: usize,
}

impl Round {
    pub(super) fn note(&mut self, address: String, miss: Miss) {
        let reason = match &miss {
            Miss::Follows(_) => {
                self.following += 1;
                format!("{address} does not lead")
            }
            Miss::Refuses(reason) => {
                self.refusing += 1;
                format!("{address}: {reason}")
            }
            Miss::Unreachable(reason) => reason.clone(),
        };
        if self.reasons.len() < ASKED_MAX {
            self.reasons.push(reason);
        }
        self.misses.insert(address, miss);
    }

    pub(super) fn has_asked(&self, address: &str) -> bool {
        self.misses.contains_key(address)
    }

    /// Whether no more masters are asked in their order. `is_late`: the call's time is up, and those that cannot be reached count too.
    pub(super) fn is_over(&self, is_late: bool) -> bool {
        ASKED_MAX <= if is_late { self.misses.len() } else { self.following }
    }

    /// Masters that have refused the caller.
    pub(super) fn refusing(&self) -> usize {
        self.refusing
    }

    /// Whether the caller is refused by those that the others go by. Standbys have no state, and accept a node that was removed: where they are
    /// most of the masters, no `majority` ever refuses it.
    pub(super) fn is_refused_by_leaders(&self, majority: usize) -> bool {
        let refuses = |address| matches!(self.misses.get(address), Some(Miss::Refuses(_)));
        let naming = self.misses.values().filter(|miss| matches!(miss, Miss::Follows(Some(at)) if refuses(at))).count();
        naming > ASKED_MAX / 2 || self.refusing + naming >= majority
    }

    /// Why no master has taken the call, in a line of bounded length.
    pub(super) fn reasons(&self) -> String {
        match self.misses.len() - self.reasons.len() {
            0 => self.reasons.join("; "),
            more => format!("{}; and {more} more", self.reasons.join("; ")),
        }
    }
}

/// A time in which no master has taken any call of a process. Its waiting calls take turns. Times are on the monotonic clock.
#[derive(Debug)]
pub(super) struct Outage {
    since: Duration,
    next_turn: Duration,
    /// Since when every round was [refused by leaders](Round::is_refused_by_leaders).
    refused_since: Option<Duration>,
}

impl Outage {
    pub(super) fn new(now: Duration) -> Outage {
        Outage { since: now, next_turn: now, refused_since: None }
    }

    pub(super) fn since(&self) -> Duration {
        self.since
    }

    /// Whether a waiting call may begin another round.
    pub(super) fn take_turn(&mut self, now: Duration) -> bool {
        let is_due = now >= self.next_turn;
        if is_due {
            self.next_turn = now + (now.saturating_sub(self.since) / PAUSE_PARTS).clamp(PAUSE_MIN, PAUSE_MAX);
        }
        is_due
    }

    /// Notes whether a round was refused by leaders, and returns whether that is final. A master that has missed a change of the cluster key
    /// refuses every node, and the others name it only until it has refused them too.
    pub(super) fn note_round(&mut self, is_refused: bool, now: Duration) -> bool {
        self.refused_since = is_refused.then(|| self.refused_since.unwrap_or(now));
        self.refused_since.is_some_and(|since| now >= since + ELECTION)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `refusing` masters refuse, and `following` others name `leader`.
    fn round(refusing: usize, following: usize, leader: &str) -> Round {
        let mut round = Round::default();
        (0..refusing).for_each(|at| round.note(format!("r{at}"), Miss::Refuses("no".to_owned())));
        (0..following).for_each(|at| round.note(format!("f{at}"), Miss::Follows(Some(leader.to_owned()))));
        round
    }

    #[test]
    fn refusals_count_for_those_who_name_the_refusing_master() {
        assert!(round(4, 4, "r0").is_refused_by_leaders(5));
        assert!(round(1, 8, "r0").is_refused_by_leaders(501));
        assert!(!round(1, 1, "r0").is_refused_by_leaders(5));
        assert!(!round(40, 8, "dead").is_refused_by_leaders(501), "a rack that has missed a new key");
    }

    #[test]
    fn a_refusal_is_final_only_when_it_has_lasted() {
        let mut outage = Outage::new(Duration::ZERO);
        let rounds = [(60, true), (61, false), (62, true), (63, true), (64, true)];
        let verdicts = rounds.map(|(second, is_refused)| outage.note_round(is_refused, Duration::from_secs(second)));
        assert_eq!(verdicts, [false, false, false, false, true]);
    }

    #[test]
    fn turns_are_frequent_during_an_election_and_rare_in_a_long_outage() {
        let mut outage = Outage::new(Duration::ZERO);
        let mut turns = |ms: std::ops::Range<u64>| ms.filter(|ms| outage.take_turn(Duration::from_millis(*ms))).count();
        assert_eq!((turns(0..800), turns(10_000..20_000)), (16, 20));
    }

    #[test]
    fn a_message_names_few_masters_of_many() {
        assert_eq!(round(1, 1, "r0").reasons(), "r0: no; f0 does not lead");
        assert!(round(1000, 0, "").reasons().ends_with("r6: no; r7: no; and 992 more"));
    }
}
