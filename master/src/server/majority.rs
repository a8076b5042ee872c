//! Whether enough masters answer. Without a majority nothing is read or written, and only the remaining masters can say
//! why.

use super::MasterServer;
use cairn_common::ids::NodeId;
use std::sync::PoisonError;
use std::time::Duration;

/// A master without a sign of life for this long is unresponsive; that is unknown until this one has run for longer.
const SILENCE: Duration = Duration::from_secs(3);

impl MasterServer {
    /// Another master has just answered a call of this process, and so has a majority.
    pub fn note_others_serve(&self) {
        if !self.can_answer() {
            *self.left_out_until.lock().unwrap_or_else(PoisonError::into_inner) = self.clock.monotonic() + SILENCE;
        }
    }

    /// Whether the others serve without this master. A voter that was removed may never learn so, or forget it in a crash.
    pub fn is_left_out(&self) -> bool {
        !self.can_answer()
            && self.clock.monotonic() < *self.left_out_until.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Which masters answer, how many are needed, and what to do; `None`: enough answer, or this one does not know.
    pub fn missing_majority(&self) -> Option<String> {
        if self.can_answer() || self.is_left_out() || self.own_release().up_ms < 2 * SILENCE.as_millis() as u64 {
            return None;
        }
        let mut voters = self.group_members().conf.voters;
        voters.sort_unstable();
        let voters = voters.into_iter().filter_map(|id| u32::try_from(id).ok()).map(NodeId);
        let is_there = |node: &NodeId| {
            *node == self.node || self.silence_of_master(*node).is_some_and(|silence| silence < SILENCE)
        };
        let (there, silent): (Vec<NodeId>, Vec<NodeId>) = voters.partition(is_there);
        let named = |nodes: Vec<NodeId>| nodes.into_iter().map(|node| self.peers().where_is(node)).collect();
        let reason = there.contains(&self.node).then(|| explain(named(there), named(silent)))??;
        let moved = ". But this master has a new address: if the others have too, restore nothing, and start all with --join and the new URLs";
        Some(if self.peers().link_to_own_address().is_some() { reason + moved } else { reason })
    }
}

fn explain(there: Vec<String>, silent: Vec<String>) -> Option<String> {
    let (count, all) = (there.len(), there.len() + silent.len());
    let needed = all / 2 + 1;
    (count < needed).then(|| {
        format!(
            "only {count} of {all} masters can be reached, and {needed} are needed to read or write anything. Running: {}. Missing: {}. Start cairn \
             on the machines of those that are missing (`systemctl start cairn`); if it does not stay up, `journalctl -u cairn` says why. If too many \
             are permanently lost, see `cairn master restore --help`",
            there.join(", "),
            silent.join(", ")
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_is_told_who_is_missing_and_how_many_are_needed() {
        let names = |names: &[&str]| names.iter().map(|name| (*name).to_owned()).collect();
        assert_eq!(explain(names(&["a", "b"]), names(&["c"])), None);
        let told = explain(names(&["a"]), names(&["b", "c"])).unwrap();
        for part in ["1 of 3 masters", "2 are needed", "Running: a.", "Missing: b, c.", "systemctl start cairn"] {
            assert!(told.contains(part), "{told}");
        }
    }
}
