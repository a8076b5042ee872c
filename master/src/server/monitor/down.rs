//! Which chunkservers are down. Every heartbeat is answered with them, so all nodes are looked at only when the answer may have changed.

use cairn_common::ids::NodeId;
use std::time::Duration;

/// The last answer.
#[derive(Debug, Default)]
pub(super) struct DownNodes {
    nodes: Vec<NodeId>,
    /// Of the membership.
    revision: u64,
    /// The earliest time at which another node can be down, on the monotonic clock.
    until: Duration,
}

impl DownNodes {
    /// Those of the `chunkservers` of a membership's `revision` whose `deadline` for a heartbeat has passed. No deadline may ever come nearer.
    pub(super) fn at(
        &mut self,
        now: Duration,
        revision: u64,
        chunkservers: impl Iterator<Item = NodeId>,
        deadline: impl Fn(NodeId) -> Duration,
    ) -> Vec<NodeId> {
        if revision != self.revision || now >= self.until || self.nodes.iter().any(|node| now < deadline(*node)) {
            *self = DownNodes { nodes: Vec::new(), revision, until: Duration::MAX };
            for node in chunkservers {
                match deadline(node) {
                    ahead if now < ahead => self.until = self.until.min(ahead),
                    _ => self.nodes.push(node),
                }
            }
        }
        self.nodes.clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::cell::Cell;

    #[test]
    fn the_answer_is_exact_and_few_heartbeats_look_at_all_nodes() {
        let (mut down, looked_at) = (DownNodes::default(), Cell::new(0));
        let mut deadlines = vec![Duration::from_secs(10); 100];
        let mut answers = Vec::new();
        for beat in 0..5_000 {
            let (now, node) = (Duration::from_millis(beat * 20), beat % 100);
            // One is away for a while; the last one dies, and is removed later.
            let is_away = (node == 7 && (1_000..2_000).contains(&beat)) || (node == 99 && beat > 3_000);
            if !is_away {
                deadlines[node as usize] = now + Duration::from_secs(10);
            }
            let (revision, all) = if beat < 4_000 { (1, 0..100) } else { (2, 0..99) };
            let deadline = |node: NodeId| deadlines[node.0 as usize];
            let counted = all.clone().map(NodeId).inspect(|_| looked_at.set(looked_at.get() + 1));
            let answer = down.at(now, revision, counted, deadline);
            assert_eq!(answer, Vec::from_iter(all.map(NodeId).filter(|node| deadline(*node) <= now)));
            answers.push(answer);
        }
        answers.dedup();
        assert_eq!(answers, [vec![], vec![NodeId(7)], vec![], vec![NodeId(99)], vec![]]);
        assert!(looked_at.get() < 5_000, "{looked_at:?}");
    }
}
