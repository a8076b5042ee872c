//! One automatic backup, as a file in the masters' own bucket: writing it, reading it back, and removing it.

use anyhow::{Context as _, ensure};
use bytes::{Bytes, BytesMut};
use cairn_client::{ByteSource, Client, Error, GetOptions, PutOptions};
use cairn_common::auth::ClusterKey;
use cairn_common::backup::pieces::{self, BackupId, PIECE_BYTES, PieceEncryptor};
use cairn_common::chunk::Chunking;
use cairn_common::file::{Attributes, Condition};
use cairn_common::name::{BucketName, FilePath};
use cairn_common::seam::Random;
use cairn_common::wire::command::Refusal;
use cairn_common::wire::master::{ListAfter, ListRequest, MasterError};
use futures::{Stream, StreamExt as _};
use std::collections::VecDeque;
use std::io;
use std::sync::Arc;
use std::time::Duration;

/// What the bytes of a backup's files are held for.
pub(super) const PURPOSE: &str = "a backup that chunkservers keep";
/// A backup holds the bytes of its files until it is replaced. If that never happens, the hold expires.
const HOLD: Duration = Duration::from_secs(30 * 24 * 3600);
/// The name of the metadata that says under which layout of the cluster a backup was made.
const LAYOUT: &str = "layout";

fn bucket() -> BucketName {
    BucketName::new(pieces::BUCKET).expect("a constant that is a name")
}

fn path(of: BackupId) -> anyhow::Result<FilePath> {
    Ok(FilePath::new(pieces::BUCKET, of.file_name())?)
}

/// The backups that are kept, the oldest first, each with when it was stored, in milliseconds since 1970.
pub(super) async fn list(client: &Client) -> anyhow::Result<Vec<(BackupId, u64)>> {
    let (prefix, delimiter, after) = (String::new(), None, ListAfter::Start);
    // A page is many times what is ever there.
    let files =
        match client.list(ListRequest { bucket: bucket(), prefix, delimiter, after, limit: 1000, at: None }).await {
            Err(Error::Master(MasterError::Refused(Refusal::NoSuchBucket(_)))) => Vec::new(),
            page => page.context("what is kept")?.files,
        };
    Ok(files.iter().filter_map(|file| Some((BackupId::of_file(file.key.as_str())?, file.stamp.ms()))).collect())
}

/// Stores a backup of the state as it is now.
pub(super) async fn write(
    client: &Client,
    key: &ClusterKey,
    layout: &str,
    random: &Arc<dyn Random>,
) -> anyhow::Result<BackupId> {
    if let Err(Error::Master(MasterError::Refused(Refusal::NoSuchBucket(_)))) = client.bucket(&bucket()).await {
        client.create_bucket(&bucket(), None).await.context("its bucket")?;
    }
    let backup = client.begin_backup().await.context("beginning it")?;
    let of = BackupId { stamp: backup.header().stamp, attempt: random.number() };
    let sealed = Sealed {
        pieces: backup.into_pieces().boxed(),
        sealer: Some(PieceEncryptor::new(key.clone(), of)),
        random: Arc::clone(random),
        ready: VecDeque::new(),
    };
    let attributes = Attributes { user: [(LAYOUT.to_owned(), layout.to_owned())].into(), ..Attributes::default() };
    let chunking = Some(Chunking::Fixed { bytes: PIECE_BYTES });
    let stored = client.put(&path(of)?, sealed, PutOptions { attributes, chunking, ..PutOptions::default() }).await;
    // Of one that failed nothing is held.
    let hold = if stored.is_ok() { HOLD } else { Duration::ZERO };
    client.hold(of.stamp, hold, PURPOSE).await.context("holding the bytes of its files")?;
    stored.context("storing it")?;
    Ok(of)
}

/// Reads a backup from the chunkservers and opens every piece, as a restore would. Returns its layout; those of 0.2.0 have none.
pub(super) async fn read_back(client: &Client, key: &ClusterKey, of: BackupId) -> anyhow::Result<Option<String>> {
    let mut file = client.get(&path(of)?, GetOptions::default()).await?.into_file()?;
    let layout = file.info().attributes.user.get(LAYOUT).cloned();
    let (mut waiting, mut number, mut has_ended) = (BytesMut::new(), 0, false);
    while let Some(bytes) = file.next().await {
        waiting.extend_from_slice(&bytes?);
        while waiting.len() >= PIECE_BYTES as usize {
            let piece = waiting.split_to(PIECE_BYTES as usize);
            let (head, _) = pieces::open(key, &piece).context("it does not open with the cluster's key")?;
            ensure!((head.of, head.number) == (of, number), "piece {number} is of something else");
            (number, has_ended) = (number + 1, head.is_last);
        }
    }
    ensure!(has_ended && waiting.is_empty(), "it ends early");
    Ok(layout)
}

/// Removes a backup, and lets go of the bytes that it held.
pub(super) async fn remove(client: &Client, of: BackupId) -> anyhow::Result<()> {
    client.delete(&bucket(), vec![(path(of)?.key, Condition::default())]).await.context("removing a backup")?;
    client.hold(of.stamp, Duration::ZERO, "").await.context("letting go what a backup held")?;
    Ok(())
}

/// The bytes of a backup, sealed.
struct Sealed<S> {
    pieces: S,
    sealer: Option<PieceEncryptor>,
    random: Arc<dyn Random>,
    ready: VecDeque<Bytes>,
}

impl<S: Stream<Item = Result<Bytes, Error>> + Unpin + Send> ByteSource for Sealed<S> {
    async fn next(&mut self) -> io::Result<Option<Bytes>> {
        loop {
            if let Some(piece) = self.ready.pop_front() {
                return Ok(Some(piece));
            }
            let Some(sealer) = &mut self.sealer else { return Ok(None) };
            match self.pieces.next().await {
                Some(Ok(bytes)) => self.ready.extend(sealer.push(self.random.as_ref(), &bytes)),
                Some(Err(error)) => return Err(io::Error::other(error)),
                None => {
                    let last = self.sealer.take().map(|sealer| sealer.finish(self.random.as_ref()));
                    self.ready.extend(last);
                }
            }
        }
    }
}
