//! Detects a master's directory that is a stale copy of itself.
//!
//! A log that was restored from a copy is whole, and its marker fits it; but it lacks votes that were given and entries that were
//! acknowledged. Every member reports its progress to all others several times a second (`process_fence`), and a leader knows it
//! by the entries that it sends. So a member asks them before it takes part. Any member that received its last report remembers
//! it, whichever has led since.
//!
//! No member remembers after the whole group restarts, or with a lone master. There the chunkservers do: the leader sends them the
//! state's position with every heartbeat, and gets it back with the next. A leader whose state is older exits. A node with all roles also notes
//! on its disks how far its backups go.

use crate::raft::{EngineLog, LogStore as _};
use crate::server::machine::conf_in;
use crate::server::peers::{LogProgress, PeerReply, PeerRequest};
use crate::server::stores::Stores;
use crate::server::{MasterServer, PeerConnections, StartError};
use cairn_common::ids::NodeId;
use cairn_common::wire::master::{MasterError, StatePosition};
use futures::future::join_all;
use std::collections::BTreeMap;
use std::path::Path;

/// This member's log progress, as each answering witness knows it.
pub(crate) async fn ask_others(
    peers: &PeerConnections,
    stores: &Stores,
) -> Result<BTreeMap<NodeId, LogProgress>, StartError> {
    let others = peers.witnesses(&conf_in(stores.current().as_ref())?.voters);
    let asked = others.into_iter().map(async |node| Some((node, ask(peers, node).await?)));
    Ok(join_all(asked).await.into_iter().flatten().collect())
}

/// Compares the log with their answers, and with the index up to which it is `backed_up`.
pub(crate) fn check(
    folder: &Path,
    log: &EngineLog,
    answers: &BTreeMap<NodeId, LogProgress>,
    backed_up: u64,
) -> Result<(), StartError> {
    let had = answers.values().copied().fold(LogProgress::default(), LogProgress::or);
    let has = LogProgress { term: log.hard_state()?.term, index: log.last_index()? };
    if had.index > has.index || had.term > has.term {
        let (has, had) = ((has.index, has.term), (had.index, had.term));
        return Err(StartError::StaleCopy { folder: folder.to_owned(), has, had });
    }
    if backed_up > has.index {
        return Err(StartError::RolledBack { folder: folder.to_owned(), has: has.index, backed_up });
    }
    Ok(())
}

async fn ask(peers: &PeerConnections, node: NodeId) -> Option<LogProgress> {
    match peers.ask(node, &PeerRequest::Reached).await? {
        PeerReply::Reached(reached) => Some(reached),
        _ => None,
    }
}

impl MasterServer {
    /// Where the state is, for chunkservers to remember.
    pub(crate) fn state_position(&self) -> Result<StatePosition, MasterError> {
        Ok(StatePosition { generation: self.members()?.membership.generation, applied: self.status().applied })
    }

    /// Leader: compares what a chunkserver remembers of the state. A leader has everything that any leader of this generation had
    /// applied, so an older state was restored from a copy.
    pub(crate) fn check_position(&self, node: NodeId, known: StatePosition) -> Result<(), MasterError> {
        let (generation, status) = (self.members()?.membership.generation, self.status());
        if status.leading && known.generation == generation && known.applied > status.applied {
            let node = self.called(node);
            self.end_process(format!(
                "the state of this master is at entry {}, and {node} knows of entry {}: an old copy was put in its place. Bring \
                 the right directory back. If it is lost, stop all chunkservers before you start this master and them again: then the \
                 copy counts, and what was written after it is gone",
                status.applied, known.applied
            ));
        }
        Ok(())
    }
}
