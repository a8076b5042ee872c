//! Upgrades, for operators: which release runs where, and when its new features are enabled.

use super::request::Request;
use crate::server::MasterServer;
use cairn_common::ids::{NodeId, Stamp};
use cairn_common::membership::NodeState;
use cairn_common::wire::command::CommandOutput;
use cairn_common::wire::feature_level;
use cairn_common::wire::master::{Caller, MasterError, MasterReply, RunningNode, UpgradeOrder, UpgradeStatus};
use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

/// Nodes report their release so often that one without a report for this long has stopped, or runs another by now.
const HEARD: Duration = Duration::from_secs(60);
/// Characters of a version.
const VERSION_MAX: usize = 64;

/// The release that each node last reported, and when on the monotonic clock.
#[derive(Debug, Default)]
pub(crate) struct RunningReleases(Mutex<BTreeMap<NodeId, (Duration, String)>>);

impl MasterServer {
    /// Records which release a node runs.
    pub(super) fn note_running(&self, request: &Request<'_>, version: String) -> Result<MasterReply, MasterError> {
        let Caller::Node(node) = request.caller else { return Err(MasterError::Denied) };
        self.check_leading()?;
        let version = version.chars().take(VERSION_MAX).collect();
        let mut running = self.running.0.lock().unwrap_or_else(PoisonError::into_inner);
        running.insert(*node, (self.clock.monotonic(), version));
        Ok(MasterReply::Done(CommandOutput::Nothing))
    }

    /// Carries out the order, and returns the upgrade's status.
    pub(super) async fn upgrade(&self, request: &Request<'_>, order: UpgradeOrder) -> Result<MasterReply, MasterError> {
        self.must_lead()?;
        match order {
            UpgradeOrder::Show => {}
            UpgradeOrder::Hold | UpgradeOrder::Resume if request.dry_run => {}
            UpgradeOrder::Hold | UpgradeOrder::Resume => self.hold_upgrade(order == UpgradeOrder::Hold).await?,
            UpgradeOrder::Finish => self.finish_upgrade(request.dry_run).await?,
        }
        let (releases, members, now) = (self.releases().await?, self.members()?, self.clock.monotonic());
        let finishes = releases.finishes_in_ms().map(|ms| Stamp::from_ms(self.clock.wall_ms() + ms));
        let running = self.running.0.lock().unwrap_or_else(PoisonError::into_inner);
        let version = |node: NodeId| {
            let (_, version) = running.get(&node).filter(|(when, _)| now.saturating_sub(*when) < HEARD)?;
            Some(version.clone())
        };
        let nodes = members.membership.nodes.values().filter(|node| node.state != NodeState::Removed);
        let nodes = nodes.map(|node| RunningNode {
            node: node.id,
            version: version(node.id),
            level: releases.each.get(&node.id).copied().flatten().map(|report| report.level),
        });
        Ok(MasterReply::Upgrade(Box::new(UpgradeStatus {
            level: releases.level,
            newest: feature_level(),
            held: releases.is_held() && releases.level < feature_level(),
            finishes,
            nodes: nodes.collect(),
        })))
    }
}
