//! A chunkserver that joined after the backup from which the masters were restored: it asks to be taken in, with no token.

use super::cluster;
use super::identity::{DataFolder, Identity};
use super::server::Shared;
use cairn_common::error::ErrorKind;
use cairn_common::wire::Extensible;
use cairn_common::wire::command::{Command, NewerNode, Refusal, TakeIn};
use cairn_common::wire::master::{Call as _, Caller, Master, MasterError, call};
use std::time::Duration;

/// Pause before the masters are asked again.
const RETRY: Duration = Duration::from_secs(2);

/// Whether the masters know this node afterwards. Waits for them for as long as it takes.
pub(super) async fn take_in(shared: &Shared, data: &DataFolder, identity: &Identity, master: &dyn Master) -> bool {
    let (node, settings) = (identity.node, &shared.settings);
    let key = settings.roles.gateway.then(|| cluster::read_key(data).ok()).flatten();
    let mut gateway = key.map(|key| TakeIn::gateway_proof(&key.masters(identity.generation), node));
    loop {
        let newer = NewerNode { name: settings.name.clone(), address: shared.address.clone(), gateway };
        let command = Command::TakeIn(Extensible(TakeIn { node, chunkserver: Some(newer), disks: Vec::new() }));
        match (call::Write { session: None, command }).send(master, &Caller::Node(node)).await {
            Ok(_) => {
                tracing::warn!("this node is newer than the restored state, and was taken in");
                if settings.roles.gateway && gateway.is_none() {
                    tracing::error!("without the cluster's key it is only a chunkserver: run it as one");
                }
                return true;
            }
            Err(MasterError::Refused(Refusal::Unsupported(reason))) => {
                tracing::warn!(reason, "this node is not in the masters' state, and waits to be taken in");
            }
            Err(error) if matches!(error.kind(), ErrorKind::Unavailable | ErrorKind::Unknown) => {
                tracing::info!(%error, "waiting for the masters");
            }
            // Its chunks matter more than its gateway.
            Err(MasterError::Denied) if gateway.take().is_some() => continue,
            Err(error) => {
                tracing::debug!(%error, "the masters do not take this node in");
                return false;
            }
        }
        shared.clock.sleep(RETRY).await;
    }
}
