//! Streams the whole state to an administrator as a backup: as of one point in time, while writes continue.
//!
//! The bytes of its files are held with it: see `state::hold`.
//!
//! The same walk that gives the state to other masters. It lives in the leader's memory: a new leader does not have it, and says so.

use crate::server::MasterServer;
use crate::server::peers::PeerReply;
use crate::store::key::HoldKey;
use cairn_common::backup::{BackupHeader, pieces};
use cairn_common::ids::Stamp;
use cairn_common::limits::BACKUP_BEGUN_HOLD_MS;
use cairn_common::wire;
use cairn_common::wire::command::{Command, Refusal};
use cairn_common::wire::master::{BackupPage, BackupState, MasterError, MasterReply};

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

    /// Refuses to end or shorten the hold of an automatic backup where chunks can change their form (C4). Replicas that it would let go are
    /// those of removed files, but a retired form is all that the backup knows of a file that exists.
    pub(super) fn check_hold(&self, stamp: Stamp) -> Result<(), MasterError> {
        let is_automatic =
            self.read(|view| Ok(view.row(&HoldKey(stamp))?))?.is_some_and(|hold| hold.purpose == pieces::PURPOSE);
        if !is_automatic || self.backup_state() == BackupState::Off || self.members()?.coding.is_none() {
            return Ok(());
        }
        let reason = "this hold is that of an automatic backup: without it, a restore would lose files that were converted since. It ends by \
                      itself when it alone keeps retired forms, or space that is needed";
        Err(Refusal::Invalid(reason.to_owned()).into())
    }

    pub(super) async fn backup_page(&self, id: u64, page: u64) -> Result<BackupPage, MasterError> {
        self.must_lead()?;
        Ok(match self.snapshot_page(id, page).await {
            PeerReply::Page { rows } => {
                let bytes = wire::encode(&rows);
                let hash = *blake3::hash(&bytes).as_bytes();
                BackupPage::Rows(bytes.into(), hash)
            }
            PeerReply::End { .. } => BackupPage::End,
            PeerReply::Gone
            | PeerReply::File(_)
            | PeerReply::Checkpoints(..)
            | PeerReply::Reached(_)
            | PeerReply::Level(_)
            | PeerReply::Heard(_)
            | PeerReply::Release(_) => BackupPage::Gone,
        })
    }
}
