//! Upgrades, for operators: which release runs where, and when its new features are enabled.

use super::request::Request;
use crate::server::MasterServer;
use cairn_common::ids::Stamp;
use cairn_common::membership::NodeState;
use cairn_common::wire::master::{MasterError, MasterReply, RunningNode, UpgradeOrder, UpgradeStatus};

impl MasterServer {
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
        let heard = self.reports.current(&members.membership, now);
        let nodes = members.membership.nodes.values().filter(|node| node.state != NodeState::Removed);
        let nodes = nodes.map(|node| RunningNode {
            node: node.id,
            version: heard.get(&node.id).map(|heard| heard.report.version.clone()),
            level: releases.each.get(&node.id).copied().flatten().map(|report| report.level),
        });
        Ok(MasterReply::Upgrade(Box::new(UpgradeStatus {
            level: releases.level,
            newest: releases.newest(),
            held: releases.is_held() && releases.is_under_way(),
            finishes,
            nodes: nodes.collect(),
        })))
    }
}
