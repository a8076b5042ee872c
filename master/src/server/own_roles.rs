//! A master's other roles: the cluster must know them, or it refuses the requests of the gateway in the same process, and places nothing on its
//! disks.
//!
//! A node declares its roles when it joins. A master that was restored into an empty directory has not joined, and one may be started with other
//! roles than before. So each master declares them at its start, and the leader records them. Only masters are trusted: they have the cluster's
//! key, so that no role gives them anything. A role that one no longer has stays until the node is removed: it may only be away.

use super::{MasterServer, periodic};
use crate::server::peers::{PeerReply, PeerRequest};
use cairn_common::ids::NodeId;
use cairn_common::membership::Roles;
use cairn_common::wire::command::{Command, SecretChange};
use cairn_common::wire::frame::Service;
use cairn_common::wire::master::MasterError;
use cairn_common::wire::{decode, encode};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::oneshot;

/// Pause before the roles are declared again.
const PAUSE: Duration = Duration::from_millis(100);
/// How long one of them may take to answer.
const ANSWER: Duration = Duration::from_secs(2);
/// How long a start waits until the cluster knows. Masters of release 0.1.0 cannot record roles.
const PATIENCE: Duration = Duration::from_secs(30);

impl MasterServer {
    /// Declares this node's roles, and waits until the cluster has them: for 30 seconds at most, then it continues in the background.
    pub async fn declare_roles(self: &Arc<Self>, roles: Roles) {
        if self.has_roles(roles) {
            return;
        }
        tracing::info!("the cluster does not know all roles of this node yet; reporting them");
        let (server, (done, told)) = (Arc::downgrade(self), oneshot::channel());
        self.background.spawn(async move {
            while let Some(server) = periodic::next_tick(&server, PAUSE).await {
                if server.tell_roles(roles).await {
                    break;
                }
            }
            // Nobody waits once the start has lost patience.
            let _ = done.send(());
        });
        tokio::select! {
            biased;
            _ = told => {}
            () = self.clock.sleep(PATIENCE) => tracing::warn!(
                "the masters have not recorded all roles of this node: see `cairn admin master ls`. If one of them runs an earlier \
                 release, restart this node when that one has been replaced"
            ),
        }
    }

    /// Whether the state knows. One that does not know this node is that of a master which has just joined, as what it is.
    fn has_roles(&self, roles: Roles) -> bool {
        let Ok(members) = self.members() else { return true };
        // Only administrators decide group membership.
        let others = Roles { master: false, ..roles };
        members.membership.nodes.get(&self.node).is_none_or(|known| others.are_among(known.roles))
    }

    /// Sends the roles to the current leader. `false`: no leader received them.
    async fn tell_roles(&self, roles: Roles) -> bool {
        if self.leads() {
            return self.note_roles(self.node, roles).await;
        }
        let Ok(members) = self.members() else { return false };
        let masters = members.membership.nodes.values().filter(|node| node.is_master());
        for link in masters.filter_map(|node| self.link(node.id)) {
            let answer = tokio::select! {
                biased;
                answer = link.call(Service::Raft, encode(&PeerRequest::DeclareRoles(roles)).into()) => answer.ok(),
                () = self.clock.sleep(ANSWER) => None,
            };
            if answer.is_some_and(|answer| decode(&answer) == Ok(PeerReply::Heard(true))) {
                return true;
            }
        }
        false
    }

    /// Records a master's roles, if this one leads. `false`: it does not, or cannot now.
    pub(crate) async fn note_roles(&self, node: NodeId, roles: Roles) -> bool {
        let noted = async {
            self.must_lead()?;
            // The last master of the release before may have been replaced a moment ago.
            self.raise_level().await?;
            self.execute(Command::ChangeSecret(Box::new(SecretChange::AddRoles { node, roles }))).await
        };
        match noted.await {
            Ok(_) => true,
            Err(MasterError::Refused(refusal)) => {
                tracing::warn!(node = self.called(node), %refusal, "a node does more than it may");
                true
            }
            Err(error) => {
                tracing::debug!(%error, "what a master does is not noted yet");
                false
            }
        }
    }
}
