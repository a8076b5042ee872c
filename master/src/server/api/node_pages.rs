//! The lists with a row for each node, in pages: with many disks or names they do not fit into a frame.

use crate::query;
use crate::server::MasterServer;
use cairn_common::ids::NodeId;
use cairn_common::limits::NODE_PAGE_BYTES;
use cairn_common::wire::master::{MasterError, MasterReply, NodeCursor};
use cairn_common::wire::{self, Extensible};
use serde::Serialize;

impl MasterServer {
    pub(super) async fn status_with_first_heartbeats(&self) -> Result<MasterReply, MasterError> {
        let (mut status, mut details) = (self.cluster_status().await?, self.status_details().await?);
        let (first, next) = page(std::mem::take(&mut status.heartbeats), NodeCursor::default());
        (status.heartbeats, details.more_heartbeats) = (first.into_iter().collect(), next);
        Ok(MasterReply::ClusterStatus(status, Extensible(details)))
    }

    pub(super) fn heartbeats_page(&self, from: NodeCursor) -> Result<MasterReply, MasterError> {
        self.check_leading()?;
        let (heartbeats, next) = page(self.last_heard(&self.members()?.membership), from);
        Ok(MasterReply::HeartbeatsPage(heartbeats, Extensible(next)))
    }

    pub(super) fn certificate_names_page(&self, from: NodeCursor) -> Result<MasterReply, MasterError> {
        let (names, next) = page(self.read(query::certificate_names)?, from);
        Ok(MasterReply::CertificateNamesPage(names, Extensible(next)))
    }
}

/// The rows behind `from` up to the one that fills a page, and where the next page begins. `rows` are ordered by node.
fn page<T: Serialize>(rows: impl IntoIterator<Item = (NodeId, T)>, from: NodeCursor) -> (Vec<(NodeId, T)>, NodeCursor) {
    let (mut page, mut bytes) = (Vec::<(NodeId, T)>::new(), 0);
    for row in rows.into_iter().filter(|(node, _)| Some(*node) > from.after) {
        if bytes >= NODE_PAGE_BYTES {
            let after = page.last().map(|(node, _)| *node);
            return (page, NodeCursor { after });
        }
        bytes += wire::encode(&row).len();
        page.push(row);
    }
    (page, NodeCursor::default())
}

#[cfg(test)]
mod tests {
    use super::*;
    use cairn_common::limits::{CERTIFICATE_NAMES_MAX, FRAME_MAX_BYTES, NODES_MAX, TEXT_MAX_BYTES};

    #[test]
    fn pages_fit_into_a_frame_and_have_every_node_once() {
        let names = vec!["n".repeat(TEXT_MAX_BYTES); CERTIFICATE_NAMES_MAX];
        let all: Vec<_> = (1..=u32::try_from(NODES_MAX).unwrap()).map(|id| (NodeId(id), names.clone())).collect();
        assert!(wire::encode(&all).len() > FRAME_MAX_BYTES);
        let (mut listed, mut from) = (Vec::new(), NodeCursor::default());
        loop {
            let (rows, next) = page(all.clone(), from);
            assert!(!rows.is_empty() && wire::encode(&rows).len() < 2 * NODE_PAGE_BYTES);
            listed.extend(rows);
            from = next;
            if from.after.is_none() {
                break;
            }
        }
        assert!(listed == all);
    }
}
