//! What continuous backups read of a master: its log, and the files of its own bucket.

use super::MasterServer;
use crate::query::{self, QueryError, Shown};
use crate::raft::{Batch, ReadLogError};
use crate::store::{MetaStore as _, MetaView};
use bytes::Bytes;
use cairn_common::backup::pieces;
use cairn_common::file::Attributes;
use cairn_common::ids::Stamp;
use cairn_common::limits::LIST_MAX_KEYS;
use cairn_common::name::{BucketName, FilePath};
use cairn_common::version::VersionSelector;
use cairn_common::wire::command::{Command, Refusal};
use cairn_common::wire::delegation::Purpose;
use cairn_common::wire::master::{ListAfter, ListRequest, ListedFile, MasterError};
use std::sync::Arc;

/// Bytes of entries in a run, at most, unless its only one is larger. With what a segment adds they fit into a chunk.
const RUN_BYTES: usize = 3 << 20;

/// A place between two entries of the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct LogPosition {
    /// Of the entry before it.
    pub index: u64,
    /// Of the last command before it.
    pub stamp: Stamp,
}

/// Consecutive entries of the log, all applied.
#[derive(Debug)]
pub struct LogRun {
    /// Those that have commands.
    pub entries: Vec<Bytes>,
    /// Where the next run begins.
    pub end: LogPosition,
    /// Whether anybody would miss one of the commands after a restore.
    pub has_changes: bool,
}

/// Whether a command is worth a backup. The others are those of an idle cluster, and of the backups themselves.
#[deny(clippy::wildcard_enum_match_arm)]
pub(super) fn is_change(command: &Command) -> bool {
    match command {
        Command::OpenSession { .. }
        | Command::RenewSession { .. }
        | Command::EndSession { .. }
        | Command::ExpireSessions { .. }
        | Command::OpenWindow
        | Command::CloseWindow { .. }
        | Command::BeginStaging { .. }
        | Command::AppendSegment { .. }
        | Command::AppendStripes(_)
        | Command::AbortStaging { .. }
        | Command::RunReleaseQueue
        | Command::ForgetMisplaced { .. }
        | Command::ForgetReleased { .. }
        | Command::ReleaseAbandoned(_)
        | Command::SetLost { .. }
        | Command::SetHold { .. } => false,
        Command::CreateBucket { name: bucket, .. } | Command::DeleteFiles { bucket, .. } => {
            bucket.as_str() != pieces::BUCKET
        }
        // Nobody misses a sign-in. A revocation must not be undone.
        Command::ChangeDelegation(change) => change.creates().is_none_or(Purpose::is_share),
        Command::ChangeIam(command) => !command.is_temporary(),
        Command::CommitFile(commit) => commit.path.bucket.as_str() != pieces::BUCKET,
        Command::DeleteBucket { .. }
        | Command::CopyFile(_)
        | Command::RenameFile { .. }
        | Command::BeginMultipart { .. }
        | Command::CommitPart(_)
        | Command::AppendPart(..)
        | Command::ChangeAppended(_)
        | Command::CopyPart { .. }
        | Command::CompleteMultipart(_)
        | Command::AbortMultipart { .. }
        | Command::AddNode { .. }
        | Command::Boot { .. }
        | Command::ConfirmBoot { .. }
        | Command::RetireVolume { .. }
        | Command::SetNode { .. }
        | Command::RetireEpochs { .. }
        | Command::SetReplicas { .. }
        | Command::CreateKey(_)
        | Command::DeleteKey { .. }
        | Command::CreateJoinToken { .. }
        | Command::Init { .. }
        | Command::SetMaster { .. }
        | Command::SetVoters { .. }
        | Command::SetBucket { .. }
        | Command::SetTags { .. }
        | Command::DrainNode { .. }
        | Command::RemoveNode { .. }
        | Command::SetCollection { .. }
        | Command::SetRebalance { .. }
        | Command::DeleteVersions { .. }
        | Command::SetLock { .. }
        | Command::Expire { .. }
        | Command::SetPolicy { .. }
        | Command::SetLevel { .. }
        | Command::DrainVolume { .. }
        | Command::MakeSnapshot { .. }
        | Command::RemoveSnapshot { .. }
        | Command::ForkBucket { .. }
        | Command::SetWebhook(_)
        | Command::RemoveWebhook { .. }
        | Command::AckEvents { .. }
        | Command::AtomicBatch { .. }
        | Command::ChangeSecret(_)
        | Command::TakeBack(_)
        | Command::SetAcl { .. }
        | Command::SetLogging { .. }
        | Command::Purge { .. }
        | Command::PurgeUnchanged(_)
        | Command::ShortenHistory { .. }
        | Command::ForgetNode { .. }
        | Command::SetOldStore { .. }
        | Command::EndOldStore { .. }
        | Command::ImportFile(_)
        | Command::UpdateImportJob(_)
        | Command::SetBucketSetting(_)
        | Command::SetCode(_)
        | Command::Recode(_)
        | Command::AdmitDisk(_)
        | Command::TakeIn(_) => true,
    }
}

fn all_files(view: &dyn MetaView) -> Result<Vec<ListedFile>, QueryError> {
    let bucket = BucketName::new(pieces::BUCKET).expect("a constant that is a name");
    let (prefix, after, limit) = (String::new(), ListAfter::Start, LIST_MAX_KEYS);
    let (mut request, mut all) = (ListRequest { bucket, prefix, delimiter: None, after, limit, at: None }, Vec::new());
    loop {
        let page = query::list(view, &request, Shown::All)?;
        all.extend(page.files);
        let Some(next) = page.next else { return Ok(all) };
        request.after = ListAfter::Token(next);
    }
}

impl MasterServer {
    /// How far the state is.
    pub fn log_position(&self) -> Result<LogPosition, MasterError> {
        let applied = self.stores.current().applied().map_err(QueryError::from)?;
        Ok(LogPosition { index: applied.index, stamp: applied.stamp })
    }

    /// The next entries after `from`; none, and the same position, if no more are applied. Cancel-safe.
    pub async fn log_run(self: &Arc<Self>, from: LogPosition) -> Result<LogRun, ReadLogError> {
        let server = Arc::clone(self);
        let read = move || {
            let mut run = LogRun { entries: Vec::new(), end: from, has_changes: false };
            for entry in server.read_log(from.index + 1, RUN_BYTES)? {
                run.end.index = entry.index;
                let Some(data) = entry.data else { continue };
                let batch = Batch::decode(&data).map_err(|error| ReadLogError::Unreadable(error.to_string()))?;
                run.has_changes |= batch.commands.iter().any(|envelope| is_change(&envelope.command));
                run.end.stamp = batch.base.next(batch.commands.len().saturating_sub(1) as u64);
                run.entries.push(data);
            }
            Ok(run)
        };
        self.log_reads.run(read).await
    }

    /// The files of the masters' own bucket by name, as far as this master has applied the log.
    pub async fn backup_files(&self) -> Result<Vec<ListedFile>, MasterError> {
        match self.read_on_pool(all_files).await {
            Err(MasterError::Refused(Refusal::NoSuchBucket(_))) => Ok(Vec::new()),
            files => files,
        }
    }

    /// What is stored with one of them.
    pub fn backup_attributes(&self, path: &FilePath) -> Result<Option<Attributes>, MasterError> {
        Ok(self.read(|view| query::attributes(view, path, VersionSelector::Current))?.map(|stored| stored.given))
    }
}
