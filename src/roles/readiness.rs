//! Whether this node can serve: it asks the masters every second, however many ask this node.
//!
//! A majority of the masters must confirm each answer (a read barrier), so where there is one, reads and writes get theirs too. From a node
//! without disks the question is a heartbeat, by which the masters know that it runs. A chunkserver sends its own, which say more.
//!
//! A node whose own master is far behind is not ready either: a rolling restart would stop the next master, and leave no majority.

use cairn_common::ids::{BootCount, NodeId};
use cairn_common::listen::{Health, Readiness};
use cairn_common::seam::Clock;
use cairn_common::wire::command::Refusal;
use cairn_common::wire::master::{Caller, Heartbeat, Master, MasterCall, MasterError, MasterReply, MasterRequest};
use cairn_master::MasterServer;
use std::time::Duration;

/// Pause between two questions.
pub(super) const PAUSE: Duration = Duration::from_secs(1);
/// A node stays ready this long without an answer. An election takes less, and must not make all nodes look lost together.
const PATIENCE: Duration = Duration::from_secs(4);
/// Pause after the masters have refused this node, which rarely changes.
const REFUSED_PAUSE: Duration = Duration::from_secs(10);

/// What finds out whether this node can serve.
pub(super) struct ReadinessCheck<'a> {
    pub(super) clock: &'a dyn Clock,
    pub(super) master: &'a dyn Master,
    /// The master in this process.
    pub(super) own: Option<&'a MasterServer>,
    pub(super) node: NodeId,
    /// Its run, if it is a node without disks.
    pub(super) boot: Option<BootCount>,
    pub(super) health: &'a Health,
}

impl ReadinessCheck<'_> {
    /// What a node says first, once it has started.
    pub(super) async fn first(&self) -> Readiness {
        if self.is_behind().await { Readiness::Behind } else { Readiness::Ready }
    }

    /// Logs why a node that has started does not serve yet. [`ReadinessCheck::run`] logs only changes.
    pub(super) fn warn_unless_ready(&self) {
        match self.health.readiness() {
            Readiness::Ready => {}
            reason => tracing::warn!("{reason}"),
        }
    }

    /// Runs until it is dropped.
    pub(super) async fn run(self) -> ! {
        let (caller, mut answered) = (Caller::Node(self.node), self.clock.monotonic());
        loop {
            let call = MasterCall { actor: None, request: self.question() };
            let answer = async {
                tokio::select! {
                    biased;
                    answer = self.master.call(&caller, call) => answer,
                    () = self.clock.sleep(PATIENCE) => Err(MasterError::Unknown),
                }
            };
            let (answer, is_behind) = tokio::join!(answer, self.is_behind());
            let now = self.clock.monotonic();
            let readiness = judge(&answer, now.saturating_sub(answered), is_behind);
            if readiness == Some(Readiness::Ready) {
                answered = now;
            }
            if let Some(readiness) = readiness {
                self.tell(readiness);
            }
            self.clock.sleep(if readiness == Some(Readiness::Removed) { REFUSED_PAUSE } else { PAUSE }).await;
        }
    }

    async fn is_behind(&self) -> bool {
        match self.own {
            Some(own) => own.is_behind(PATIENCE).await,
            None => false,
        }
    }

    fn question(&self) -> MasterRequest {
        match self.boot {
            Some(boot) => MasterRequest::Heartbeat(Heartbeat::diskless(boot)),
            // Nothing is newer than that: the answer is short.
            None => MasterRequest::Membership { revision: u64::MAX },
        }
    }

    fn tell(&self, readiness: Readiness) {
        let before = self.health.readiness();
        self.health.set(readiness);
        match self.health.readiness() {
            now if now == before => {}
            Readiness::Ready => tracing::info!("ready again"),
            reason => tracing::warn!("{reason}"),
        }
    }
}

/// What an answer of the masters says; `None`: too little. `silence`: since the last one that was good.
fn judge(answer: &Result<MasterReply, MasterError>, silence: Duration, is_behind: bool) -> Option<Readiness> {
    match answer {
        Err(MasterError::Denied | MasterError::Refused(Refusal::NoSuchNode(_))) => Some(Readiness::Removed),
        _ if is_behind => Some(Readiness::Behind),
        Err(MasterError::NotLeader { .. } | MasterError::Unavailable(_) | MasterError::Unknown) => {
            (silence >= PATIENCE).then_some(Readiness::NoMasters)
        }
        // They answer, though they may be busy, or hear another process as this node.
        Ok(_) | Err(_) => Some(Readiness::Ready),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_is_ready_while_masters_answer_and_over_an_election() {
        let election = PATIENCE / 2;
        let stale = MasterError::Refused(Refusal::StaleBoot { node: NodeId(2), boot: BootCount(1) });
        for (answer, silence, readiness) in [
            (Ok(MasterReply::Membership(None)), PATIENCE * 2, Some(Readiness::Ready)),
            (Err(stale), Duration::ZERO, Some(Readiness::Ready)),
            (Err(MasterError::Overloaded), PATIENCE, Some(Readiness::Ready)),
            (Err(MasterError::Unknown), election, None),
            (Err(MasterError::NotLeader { leader: None }), PATIENCE, Some(Readiness::NoMasters)),
            (Err(MasterError::Unavailable("nobody".to_owned())), PATIENCE, Some(Readiness::NoMasters)),
            (Err(MasterError::Denied), Duration::ZERO, Some(Readiness::Removed)),
        ] {
            assert_eq!(judge(&answer, silence, false), readiness, "{answer:?}");
        }
    }

    #[test]
    fn a_node_whose_master_is_behind_is_not_ready_whoever_answers() {
        for answer in [Ok(MasterReply::Membership(None)), Err(MasterError::Unknown)] {
            assert_eq!(judge(&answer, Duration::ZERO, true), Some(Readiness::Behind));
        }
    }
}
