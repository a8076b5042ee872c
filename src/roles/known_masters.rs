//! Where the masters are. A node outlives those that it joined, so it follows the membership, and keeps their addresses for its next start.

use super::identity::DataFolder;
use cairn_chunkserver::Chunkserver;
use cairn_client::Client;
use cairn_common::ids::NodeId;
use cairn_common::membership::Membership;
use cairn_common::net::RemoteMaster;
use cairn_common::seam::{Clock, Disk as _, Pool, RealDisk};
use cairn_common::text::read_text;
use cairn_common::wire::master::{Caller, Master, newer_membership};
use std::io;
use std::time::Duration;

/// In the data directory: one base URL a line.
const FILE: &str = "known-masters";
/// Pause between two looks at the membership.
const PAUSE: Duration = Duration::from_secs(1);
/// The same for a process that has to ask for it. That is a master, which mostly knows the others by its state or by their hints.
const FETCH_PAUSE: Duration = Duration::from_secs(5);

/// The other masters, as this node last knew them. They are hints: a node starts without them. Blocks on the disk.
pub(super) fn remembered(data: &DataFolder) -> Vec<String> {
    let file = data.file(FILE);
    let text = read_text(&file).unwrap_or_else(|error| {
        if error.kind() != io::ErrorKind::NotFound {
            tracing::warn!(%error, file = %file.display(), "cannot read where the masters were; if none is found, give --join");
        }
        String::new()
    });
    text.split_whitespace().filter(|url| url.starts_with("http")).map(str::to_owned).collect()
}

/// Keeps the addresses that this process calls, and those in its data directory, as the membership has them.
pub(super) struct MastersFollower<'a> {
    pub(super) clock: &'a dyn Clock,
    pub(super) data: &'a DataFolder,
    pub(super) node: NodeId,
    pub(super) remote: &'a RemoteMaster,
    /// Is asked for the membership if neither of the following has it anyway.
    pub(super) master: &'a dyn Master,
    pub(super) client: Option<&'a Client>,
    pub(super) chunkserver: Option<&'a Chunkserver>,
}

impl MastersFollower<'_> {
    /// Runs until it is dropped, which is always safe.
    pub(super) async fn run(self) -> ! {
        let (mut fetched, mut told, mut stored) = (None, None, remembered(self.data));
        let (writing, mut is_failing) = (Pool::new(1), false);
        loop {
            if let Some(masters) = self.current(&mut fetched).await {
                if told.as_ref() != Some(&masters) {
                    self.remote.set_addresses(&masters);
                    told = Some(masters.clone());
                }
                if stored != masters {
                    let (file, text) = (self.data.file(FILE), masters.join("\n") + "\n");
                    match writing.run(move || RealDisk.replace(&file, text.as_bytes())).await {
                        Ok(()) => (stored, is_failing) = (masters, false),
                        Err(_) if std::mem::replace(&mut is_failing, true) => {}
                        Err(error) => tracing::warn!(%error, "cannot write {FILE} now; the next start may need --join"),
                    }
                }
            }
            self.clock.sleep(if fetched.is_some() { FETCH_PAUSE } else { PAUSE }).await;
        }
    }

    /// The addresses of the other masters; `None`: no membership is known yet. `fetched`: the last one that was asked for.
    async fn current(&self, fetched: &mut Option<Membership>) -> Option<Vec<String>> {
        let others = |membership: &Membership| {
            let masters = membership.nodes.values().filter(|node| node.is_master() && node.id != self.node);
            masters.map(|node| node.address.clone()).collect()
        };
        if let Some(client) = self.client {
            return Some(others(client.view().membership()));
        }
        if let Some(chunkserver) = self.chunkserver {
            return chunkserver.membership().as_deref().map(others);
        }
        // The readiness check reports masters that do not answer.
        let known = fetched.as_ref().map(|membership| (membership, None));
        if let Ok(Some((newer, _))) = newer_membership(self.master, &Caller::Node(self.node), known).await {
            *fetched = Some(newer);
        }
        fetched.as_ref().map(others)
    }
}
