//! Sends the comparisons of a chunkserver without a member of the masters' group to a follower, so that the leader does not answer the rounds of
//! every node. A follower answers after a read barrier, and so the same as the leader.

use async_trait::async_trait;
use cairn_common::ids::NodeId;
use cairn_common::net::RemoteMaster;
use cairn_common::seam::Clock;
use cairn_common::wire::master::{
    Call as _, Caller, Master, MasterCall, MasterError, MasterMember, MasterReply, MasterRequest, MasterRole, call,
};
use cairn_master::MasterServer;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Mutex;

/// How long a node stays with its follower.
const CHOICE_LASTS: Duration = Duration::from_secs(300);

/// The masters, as a chunkserver calls them.
pub(super) struct UpkeepMaster {
    pub(super) node: NodeId,
    /// Takes all other calls.
    pub(super) master: Arc<dyn Master>,
    pub(super) own: Option<Arc<MasterServer>>,
    pub(super) remote: Arc<RemoteMaster>,
    pub(super) clock: Arc<dyn Clock>,
    /// The follower, if there is one, and until when on the monotonic clock.
    pub(super) chosen: Mutex<(Option<Arc<RemoteMaster>>, Duration)>,
}

/// The address of the follower of a node; `None`: the group has none that answers.
fn follower_of(node: NodeId, members: &[MasterMember]) -> Option<&str> {
    let follows = |member: &&MasterMember| {
        member.active && member.matched > 0 && !matches!(member.role, MasterRole::Leader | MasterRole::Waiting)
    };
    let followers = Vec::from_iter(members.iter().filter(follows));
    Some(&followers.get((node.0 as usize).checked_rem(followers.len())?)?.address)
}

impl UpkeepMaster {
    async fn follower(&self) -> Option<Arc<RemoteMaster>> {
        let mut chosen = self.chosen.lock().await;
        if self.clock.monotonic() >= chosen.1 {
            let group = call::Masters.send(&*self.master, &Caller::Node(self.node)).await.ok();
            let address = group.as_ref().and_then(|group| follower_of(self.node, &group.members));
            *chosen = (
                address.map(|address| Arc::new(self.remote.beginning_with(address))),
                self.clock.monotonic() + CHOICE_LASTS,
            );
        }
        chosen.0.clone()
    }
}

#[async_trait]
impl Master for UpkeepMaster {
    async fn call(&self, caller: &Caller, call: MasterCall) -> Result<MasterReply, MasterError> {
        let is_comparison = matches!(
            call.request,
            MasterRequest::Compare(_) | MasterRequest::References { .. } | MasterRequest::Unreferenced(_)
        );
        if is_comparison
            && self.own.as_ref().is_none_or(|own| own.is_waiting() || own.is_left_out())
            && let Some(follower) = self.follower().await
        {
            match follower.call(caller, call.clone()).await {
                Ok(reply) => return Ok(reply),
                // It runs the release before, and the caller knows another way to ask.
                Err(error @ MasterError::BadRequest(_)) => return Err(error),
                Err(_) => self.chosen.lock().await.0 = None,
            }
        }
        self.master.call(caller, call).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nodes_are_spread_over_the_followers_that_answer() {
        let member = |address: &str, role, active| MasterMember {
            node: NodeId(1),
            name: String::new(),
            address: address.to_owned(),
            role,
            matched: 1,
            active,
        };
        let members = [
            member("leader", MasterRole::Leader, true),
            member("a", MasterRole::Voter, true),
            member("silent", MasterRole::Voter, false),
            member("b", MasterRole::Voter, true),
            member("standby", MasterRole::Waiting, true),
        ];
        assert_eq!([4, 5, 6].map(|node| follower_of(NodeId(node), &members)), [Some("a"), Some("b"), Some("a")]);
        assert_eq!(follower_of(NodeId(4), &members[..1]), None);
    }
}
