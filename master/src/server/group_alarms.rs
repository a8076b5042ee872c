//! The leader's alarms about the other masters and about the cluster's time. A cluster serves well while any of them holds, and stops at the
//! next failure.

use super::MasterServer;
use super::time::AHEAD_MAX_MS;
use crate::query;
use cairn_common::limits::DOWN_AFTER_MS;
use cairn_common::membership::{Node, NodeState};
use cairn_common::text::shell_word;
use std::sync::PoisonError;
use std::time::Duration;

const DOWN_AFTER: Duration = Duration::from_millis(DOWN_AFTER_MS);
/// A voter that lacks more entries of the log is far behind.
pub(super) const LAG_MAX: u64 = 10_000;
/// A member that needs more attempts to copy the state has a fault: the second is by rows, if files have failed.
const COPY_ATTEMPTS_MAX: u32 = 2;

/// What the leader knows of another voter.
#[derive(Clone, Copy, Debug, Default)]
struct Voter {
    /// Its master has shown no sign of life for long.
    is_silent: bool,
    /// It has not answered the leader for long.
    is_unreachable: bool,
    /// Its node still sends heartbeats; if not, there is an alarm about the node.
    runs: bool,
    lag: u64,
}

fn voter_alarm(name: &str, address: &str, voter: Voter) -> Option<String> {
    Some(match voter {
        Voter { is_silent: true, runs: false, .. } => return None,
        Voter { is_silent: true, .. } => format!(
            "node {name} runs, and its master does not answer: its log says why. If its state is lost, take it out with `cairn admin master remove {}`, and start the node again",
            shell_word(name)
        ),
        Voter { is_unreachable: true, .. } => format!(
            "master {name} runs, and does not answer the leader: see whether its log has errors, and whether the leader's machine reaches {address}"
        ),
        Voter { lag, .. } if lag > LAG_MAX => {
            format!("master {name} is {lag} entries behind: do not stop another one until it has caught up")
        }
        Voter { .. } => return None,
    })
}

/// Of a member that still lacks the state, whether or not it votes.
fn copy_alarm(name: &str, attempts: u32, state_bytes: impl FnOnce() -> Option<u64>) -> Option<String> {
    (attempts > COPY_ATTEMPTS_MAX).then(|| {
        let size = state_bytes().map(|bytes| format!(", which takes about {} MiB", bytes.div_ceil(1 << 20)));
        format!(
            "master {name} keeps beginning to copy the leader's state, and still lacks it: unless it was restarted, its log says why, at \
             \"the state was not taken over\". Its data directory needs free space for twice the state{}",
            size.unwrap_or_default()
        )
    })
}

/// Of a node that runs a master outside the group, while that lacks members.
fn idle_alarm(name: &str, wanted: usize) -> String {
    format!(
        "fewer than {wanted} masters are in the group, and node {name} could be one: `cairn admin master add {}`. If fewer are enough, say so with \
         `cairn admin master voters`",
        shell_word(name)
    )
}

/// Stamps never go back, so after a start with a wrong clock they stay ahead until the right time has reached them.
fn time_alarm(newest_ms: u64, now_ms: u64) -> Option<String> {
    let ahead_ms = newest_ms.saturating_sub(now_ms);
    (ahead_ms > AHEAD_MAX_MS).then(|| {
        format!(
            "the cluster's time is {} h {} min ahead of the clock, and runs at half speed until that has caught up: changes bear that time, \
             and what expires lasts twice as long. If the clock is wrong, set it right",
            ahead_ms / 3_600_000,
            ahead_ms / 60_000 % 60
        )
    })
}

impl MasterServer {
    /// Alarms for operators, one line each.
    pub(crate) fn group_alarms(&self) -> Vec<String> {
        let Ok(members) = self.members() else { return Vec::new() };
        let (group, now) = (self.group_members(), self.clock.monotonic());
        let leading_for = now.saturating_sub(self.leading_since(now));
        let of_voters = self.other_voters().into_iter().filter_map(|node| {
            let heard_at = self.heartbeats.lock().unwrap_or_else(PoisonError::into_inner).get(&node).map(|(at, _)| *at);
            let matched = group.progress.iter().find(|member| member.node == node).map_or(0, |member| member.matched);
            let silence = self.silence_of_master(node);
            let is_heard = silence.is_some_and(|silence| silence < DOWN_AFTER / 2);
            let voter = Voter {
                is_silent: silence.unwrap_or(leading_for) >= DOWN_AFTER,
                is_unreachable: is_heard
                    && self.unanswered_by(node).unwrap_or(leading_for).min(leading_for) >= DOWN_AFTER,
                runs: heard_at.is_some_and(|at| now.saturating_sub(at) < DOWN_AFTER / 2),
                // A new leader does not know yet how far the others are.
                lag: if is_heard && leading_for >= DOWN_AFTER { group.last.saturating_sub(matched) } else { 0 },
            };
            let node = members.membership.nodes.get(&node)?;
            voter_alarm(&node.name, &node.address, voter)
        });
        let of_copies = group.progress.iter().filter_map(|member| {
            let name = &members.membership.nodes.get(&member.node)?.name;
            let attempts = self.snapshots.attempts_of(member.node);
            copy_alarm(name, attempts, || self.stores.current().stored_bytes().ok())
        });
        let paused = self.read(query::collection).is_ok_and(|collection| collection.paused).then(|| {
            "collection is paused, so deleted files free no space. After a restore, see `cairn admin audit` first; then run `cairn admin collect resume`"
                .to_owned()
        });
        let reports = self.reports.current(&members.membership, now);
        let runs_master = |node: &&Node| reports.get(&node.id).is_some_and(|heard| heard.report.master_disk.is_some());
        let wanted = usize::from(members.membership.voters);
        let nodes = || members.membership.nodes.values().filter(|node| node.state == NodeState::Live);
        let missing = wanted.saturating_sub(nodes().filter(|node| node.roles.master).count());
        let idle = nodes().filter(|node| !node.roles.master).filter(runs_master).take(missing);
        let idle = idle.map(|node| idle_alarm(&node.name, wanted));
        of_voters
            .chain(of_copies)
            .chain(idle)
            .chain(time_alarm(self.status().stamp.ms(), self.now_ms()))
            .chain(paused)
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_voter_that_could_not_take_over_is_an_alarm() {
        let fine = Voter { runs: true, lag: LAG_MAX, ..Voter::default() };
        let alarm = |voter| voter_alarm("m", "http://m", voter).unwrap_or_default();
        assert_eq!(alarm(fine), "");
        assert_eq!(alarm(Voter { is_silent: true, runs: false, ..fine }), "", "its node has one");
        assert!(alarm(Voter { is_silent: true, ..fine }).contains("does not answer"));
        assert!(alarm(Voter { is_unreachable: true, ..fine }).contains("reaches http://m"));
        assert!(alarm(Voter { lag: LAG_MAX + 1, ..fine }).contains("entries behind"));
    }

    #[test]
    fn one_failed_copy_is_no_alarm_and_two_are() {
        assert_eq!(copy_alarm("m", 2, || None), None);
        let alarm = copy_alarm("m", 3, || Some(5 << 30)).unwrap();
        assert!(alarm.starts_with("master m ") && alarm.ends_with("about 5120 MiB"), "{alarm}");
    }

    #[test]
    fn a_time_that_is_far_ahead_is_an_alarm_which_says_how_far() {
        assert_eq!(time_alarm(1_000 + AHEAD_MAX_MS, 1_000), None);
        assert!(time_alarm(1_000 + 125 * 60_000, 1_000).unwrap().contains("is 2 h 5 min ahead"));
    }
}
