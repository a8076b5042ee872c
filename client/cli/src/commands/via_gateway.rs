//! `put` and `get` through a gateway: see `gateway_client`. A long file is sent in pieces. An interrupted upload resumes, even after `kill -9`.

use super::reading::current;
use super::records::ActionRecord;
use super::store_args::StoreArgs;
use crate::address::Remote;
use crate::change_guard::ChangeGuard;
use crate::context::CommandContext;
use crate::failure::{Exit, Failure};
use crate::gateway_client::resume_file::{self, ResumeFile, ResumePoint};
use crate::gateway_client::{
    GatewayClient, NewFile, PIECE_BYTES, Piece, StoredFile, UploadProgress, leaving_pieces, piece_bytes,
};
use crate::platform;
use crate::profile::variable;
use crate::transfer::ItemOutcome;
use bytes::Bytes;
use cairn_client::Client;
use cairn_common::file::Attributes;
use cairn_common::seam::{Clock as _, SystemClock};
use std::fs::{File, Metadata};
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

/// Stores a local file.
pub(super) async fn put(
    session: &CommandContext,
    (relay, client): (&GatewayClient, &Client),
    sending: &StoreArgs,
    (path, to): (&Path, &Remote),
    record: ActionRecord,
) -> Result<ItemOutcome, Failure> {
    let _turn = session.jobs.admit_to_gateway().await;
    let local = |error: &io::Error| Failure::local(path, "read it", error);
    let file = File::open(path).map_err(|error| local(&error))?;
    let before = file.metadata().map_err(|error| local(&error))?;
    let new = NewFile {
        path: to.file()?,
        attributes: sending.attributes(&to.key, Some(&before)),
        system: Default::default(),
        only_new: sending.no_clobber,
    };
    let length = before.len();
    let upload = Upload { session, relay, client, to, new, file: Arc::new(file), path, before };
    let (receipt, found) = match length <= PIECE_BYTES {
        true => (upload.whole().await?, 0),
        false => upload.in_pieces().await?,
    };
    let record = ActionRecord { found: Some(found), ..record.stored(length, receipt) };
    record.print(session)?;
    Ok(ItemOutcome::Done(length))
}

/// A local file on its way.
struct Upload<'a> {
    session: &'a CommandContext,
    relay: &'a GatewayClient,
    client: &'a Client,
    to: &'a Remote,
    new: NewFile,
    file: Arc<File>,
    path: &'a Path,
    before: Metadata,
}

impl Upload<'_> {
    /// In one request.
    async fn whole(&self) -> Result<StoredFile, Failure> {
        let body = self.read(0, self.before.len()).await?;
        self.is_unchanged()?;
        self.relay.put(&self.new, body).await
    }

    /// Uploads in pieces, resuming an earlier upload of the same file. Also returns the bytes that were skipped.
    async fn in_pieces(&self) -> Result<(StoredFile, u64), Failure> {
        let length = self.before.len();
        let mut kept = self.kept().await;
        let (ResumePoint { place, piece }, found) = match self.goes_on(&mut kept).await? {
            ResumeOutcome::At(place, offset) => (place, offset),
            ResumeOutcome::Done(receipt) => {
                forget(kept);
                self.session.out.bar().inc(length);
                return Ok((receipt, length));
            }
            ResumeOutcome::Nowhere => (self.begin(&mut kept).await?, 0),
        };
        self.session.out.bar().inc(found);
        self.session.out.progress().found(found);
        let mut at = found;
        loop {
            let body = self.read(at, piece.min(length - at)).await?;
            let sent = body.len() as u64;
            let is_last = at + sent == length;
            if is_last && let Err(failure) = self.is_unchanged() {
                // No later upload is one of this state of the file.
                let is_gone = self.relay.give_up(&place).await;
                forget(kept);
                return Err(if is_gone { failure } else { leaving_pieces(failure, &self.new) });
            }
            let receipt = match self.relay.append(&place, &Piece { offset: at, bytes: body, is_last }).await {
                // The next run continues after them.
                Err(failure) if failure.exit != Exit::NotFound => return Err(leaving_pieces(failure, &self.new)),
                receipt => receipt?,
            };
            at += sent;
            if is_last {
                forget(kept);
                return Ok((receipt, found));
            }
        }
    }

    async fn begin(&self, kept: &mut Option<ResumeFile>) -> Result<ResumePoint, Failure> {
        let length = Some(self.before.len());
        let piece = piece_bytes(&self.new, length)?;
        let place = ResumePoint { place: self.relay.begin(&self.new, length).await?, piece };
        if let Some(Err(error)) = kept.as_mut().map(|kept| kept.keep(&place)) {
            tracing::debug!(%error, "cannot save the upload's resume point");
        }
        Ok(place)
    }

    /// What an earlier upload of the same file left; `None`: another process is at it, or nothing can be kept here.
    async fn kept(&self) -> Option<ResumeFile> {
        let folder = resume_file::folder(variable)?;
        let cluster = format!("{:?}", self.client.view().membership().cluster);
        let (address, condition) = (self.to.to_string(), self.new.only_new.to_string());
        let Attributes { content_type, user, .. } = &self.new.attributes;
        let mut parts = vec![cluster.as_str(), &address, &condition, content_type.as_deref().unwrap_or_default()];
        parts.extend(user.iter().flat_map(|(name, value)| [name.as_str(), value]));
        let name = resume_file::name(&parts, &self.before);
        let now = UNIX_EPOCH + Duration::from_millis(SystemClock::new().wall_ms());
        let opened = self.session.pool.run(move || ResumeFile::open(&folder, &name, now)).await;
        opened.inspect_err(|error| tracing::debug!(%error, "uploads that are not finished cannot be kept")).ok()?
    }

    async fn goes_on(&self, kept: &mut Option<ResumeFile>) -> Result<ResumeOutcome, Failure> {
        let Some(place) = kept.as_mut().and_then(ResumeFile::place) else { return Ok(ResumeOutcome::Nowhere) };
        Ok(match self.relay.progress(&place.place).await? {
            Some(UploadProgress::At(offset)) if offset < self.before.len() => ResumeOutcome::At(place, offset),
            Some(UploadProgress::Done(receipt)) if self.is_current(&receipt).await? => ResumeOutcome::Done(receipt),
            _ => ResumeOutcome::Nowhere,
        })
    }

    /// Whether the upload's result is still the current version: its response may be old.
    async fn is_current(&self, receipt: &StoredFile) -> Result<bool, Failure> {
        match current(self.client, &self.new.path).await {
            Ok(info) => Ok(receipt.version == Some(info.stamp.0)),
            Err(failure) if failure.exit == Exit::NotFound => Ok(false),
            Err(failure) => Err(failure),
        }
    }

    async fn read(&self, at: u64, length: u64) -> Result<Bytes, Failure> {
        let file = Arc::clone(&self.file);
        let read = move || {
            let mut piece = vec![0; length as usize];
            platform::read_exact_at(&file, &mut piece, at).map(|()| Bytes::from(piece))
        };
        let piece = self.session.pool.run(read).await;
        let piece = piece.map_err(|error| Failure::local(self.path, "read it", &error))?;
        self.session.pace.flow(piece.len()).await;
        self.session.out.bar().inc(length);
        Ok(piece)
    }

    fn is_unchanged(&self) -> Result<(), Failure> {
        let unchanged = ChangeGuard { path: self.path.to_owned(), before: self.before.clone() };
        unchanged.check().map_err(|reason| {
            Failure::new(Exit::Conflict, reason).advise("nothing was stored; repeat when no process writes to it")
        })
    }
}

/// How an interrupted upload resumes.
enum ResumeOutcome {
    /// After this many bytes.
    At(ResumePoint, u64),
    /// It is the current file.
    Done(StoredFile),
    /// It does not.
    Nowhere,
}

fn forget(kept: Option<ResumeFile>) {
    if let Some(Err(error)) = kept.map(ResumeFile::forget) {
        tracing::debug!(%error, "what was kept of the upload cannot be removed; it is of no use");
    }
}
