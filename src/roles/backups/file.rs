//! Backups and segments of the log as files in the masters' own bucket: writing them, reading them back, and removing them.

use super::catalog::{SegmentName, path};
use anyhow::{Context as _, ensure};
use bytes::{Bytes, BytesMut};
use cairn_client::{ByteSource, Client, Error, GetOptions, PutOptions};
use cairn_common::auth::ClusterKey;
use cairn_common::backup::pieces::{self, BackupId, PIECE_BYTES, PieceEncryptor};
use cairn_common::backup::segments::Segment;
use cairn_common::chunk::Chunking;
use cairn_common::file::{Attributes, Condition};
use cairn_common::limits::{BACKUP_BEGUN_HOLD_MS, CHANGES_MAX, CHUNK_MAX_BYTES};
use cairn_common::name::BucketName;
use cairn_common::seam::Random;
use cairn_common::wire::command::Refusal;
use cairn_common::wire::master::MasterError;
use futures::{Stream, StreamExt as _};
use std::collections::VecDeque;
use std::io;
use std::sync::Arc;
use std::time::Duration;

/// A backup holds the bytes of its files until it is replaced. If that never happens, the hold expires.
const HOLD: Duration = Duration::from_secs(30 * 24 * 3600);
/// While a backup is written, its first and short hold is renewed so often.
const RENEWAL: Duration = Duration::from_millis(BACKUP_BEGUN_HOLD_MS / 4);

fn bucket() -> BucketName {
    BucketName::new(pieces::BUCKET).expect("a constant that is a name")
}

/// Makes the masters' own bucket, if it is not there.
pub(super) async fn make_bucket(client: &Client) -> anyhow::Result<()> {
    if let Err(Error::Master(MasterError::Refused(Refusal::NoSuchBucket(_)))) = client.bucket(&bucket()).await {
        client.create_bucket(&bucket(), None).await.context("its bucket")?;
    }
    Ok(())
}

/// Stores a backup of the state as it is now, and returns it with its length in bytes.
pub(super) async fn write(
    client: &Client,
    key: &ClusterKey,
    attributes: Attributes,
    random: &Arc<dyn Random>,
) -> anyhow::Result<(BackupId, u64)> {
    let backup = client.begin_backup().await.context("beginning it")?;
    let of = BackupId { stamp: backup.header().stamp, attempt: random.number() };
    let sealed = Sealed {
        pieces: backup.into_pieces().boxed(),
        sealer: Some(PieceEncryptor::new(key.clone(), of)),
        random: Arc::clone(random),
        ready: VecDeque::new(),
    };
    let (path, chunking) = (path(of.file_name())?, Some(Chunking::Fixed { bytes: PIECE_BYTES }));
    let stored = tokio::select! {
        stored = client.put(&path, sealed, PutOptions { attributes, chunking, ..PutOptions::default() }) => {
            stored.map_err(anyhow::Error::from)
        }
        failure = keep_holding(client, of) => Err(failure.into()),
    };
    // Of one that failed nothing is held.
    let hold = if stored.is_ok() { HOLD } else { Duration::ZERO };
    client.hold(of.stamp, hold, pieces::PURPOSE).await.context("holding the bytes of its files")?;
    Ok((of, stored.context("storing it")?.length))
}

/// Returns only when the hold could not be renewed.
async fn keep_holding(client: &Client, of: BackupId) -> Error {
    loop {
        client.sleep(RENEWAL).await;
        let time = Duration::from_millis(BACKUP_BEGUN_HOLD_MS);
        if let Err(error) = client.hold(of.stamp, time, "a backup that is being made").await {
            return error;
        }
    }
}

/// Reads a backup from the chunkservers and opens every piece, as a restore would.
pub(super) async fn read_back(client: &Client, key: &ClusterKey, of: BackupId) -> anyhow::Result<()> {
    let mut file = client.get(&path(of.file_name())?, GetOptions::default()).await?.into_file()?;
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
    Ok(())
}

/// Removes a backup, and lets go of the bytes that it held.
pub(super) async fn remove(client: &Client, of: BackupId) -> anyhow::Result<()> {
    let file = (path(of.file_name())?.key, Condition::default());
    client.delete(&bucket(), vec![file]).await.context("removing a backup")?;
    client.hold(of.stamp, Duration::ZERO, "").await.context("letting go what a backup held")?;
    Ok(())
}

/// Stores a sealed segment, as one chunk.
pub(super) async fn write_segment(client: &Client, name: SegmentName, sealed: &[u8]) -> anyhow::Result<()> {
    let options = PutOptions { chunking: Some(Chunking::Fixed { bytes: CHUNK_MAX_BYTES }), ..PutOptions::default() };
    client.put(&path(name.file_name())?, sealed, options).await.context("storing the log")?;
    Ok(())
}

/// Reads a segment from the chunkservers and opens it, as a restore would.
pub(super) async fn read_segment_back(client: &Client, key: &ClusterKey, name: SegmentName) -> anyhow::Result<()> {
    let mut file = client.get(&path(name.file_name())?, GetOptions::default()).await?.into_file()?;
    let mut sealed = BytesMut::new();
    while let Some(bytes) = file.next().await {
        sealed.extend_from_slice(&bytes.context("reading the log back")?);
    }
    let (span, _) = Segment::open(key, &sealed).context("the log does not open with the cluster's key")?;
    ensure!(span == name.span(), "a segment of the log is of something else");
    Ok(())
}

/// Removes segments, the oldest first.
pub(super) async fn remove_segments(client: &Client, names: &[SegmentName]) -> anyhow::Result<()> {
    for names in names.chunks(CHANGES_MAX) {
        let files = names.iter().map(|name| Ok((path(name.file_name())?.key, Condition::default())));
        client.delete(&bucket(), files.collect::<anyhow::Result<_>>()?).await.context("removing an old log")?;
    }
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
