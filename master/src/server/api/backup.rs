//! Streams the whole state to an administrator as a backup: as of one point in time, while writes continue.
//!
//! The bytes of its files are held with it: see `state::hold`.
//!
//! The same walk that gives the state to other masters. It lives in the leader's memory: a new leader does not have it, and says so.

use crate::server::MasterServer;
use crate::server::peers::{PeerReply, rows_of_page};
use cairn_common::backup::BackupHeader;
use cairn_common::limits::BACKUP_BEGUN_HOLD_MS;
use cairn_common::wire;
use cairn_common::wire::command::Command;
use cairn_common::wire::master::{BackupPage, MasterError, MasterReply};

impl MasterServer {
    pub(super) async fn begin_backup(&self) -> Result<MasterReply, MasterError> {
        self.must_lead()?;
        let generation = self.members()?.membership.generation;
        let tag = self.begin_snapshot().await?;
        // From now on, what is replaced or deleted is kept if it existed at that stamp.
        let (stamp, purpose) = (tag.position.stamp, "a backup that is being made".to_owned());
        self.execute(Command::SetHold { stamp, ttl_ms: BACKUP_BEGUN_HOLD_MS, purpose }).await?;
        tracing::info!(stamp = %tag.position.stamp, "a backup of the state is begun");
        let header = BackupHeader::new(
            self.cluster,
            (generation, self.generation),
            tag.position.stamp,
            self.clock.wall_ms(),
            self.keyring.cluster_key(),
        );
        Ok(MasterReply::BackupBegun { id: tag.id, header: wire::encode(&header).into() })
    }

    pub(super) async fn backup_page(&self, id: u64, page: u64) -> Result<BackupPage, MasterError> {
        self.must_lead()?;
        Ok(match self.snapshot_page(id, page).await {
            PeerReply::Page { rows } => {
                let bytes = rows_of_page(&rows);
                let hash = *blake3::hash(&bytes).as_bytes();
                BackupPage::Rows(bytes.into(), hash)
            }
            PeerReply::End { .. } => BackupPage::End,
            PeerReply::Gone
            | PeerReply::Checkpoints(..)
            | PeerReply::Reached(_)
            | PeerReply::Level(_)
            | PeerReply::Heard(_)
            | PeerReply::Release(_) => BackupPage::Gone,
        })
    }
}
