//! Keeping backups of the masters' state on chunkservers, so that the namespace survives the loss of every master.
//!
//! The leader writes its state as a file into a bucket of the masters' own: written, placed, repaired, scrubbed and collected as
//! every other file is, and referred to by the state itself. What makes it different is inside (`cairn_common::backup::pieces`):
//! each of its chunks is encrypted and self-describing. The newest two are kept, so that one is always complete.
//!
//! A backup holds the bytes of its files. While the disks are short of space only the newest is kept, and the next is made as soon as removed files wait
//! for nothing but it: they are freed with it. Full disks have space for backups (`RESERVE_PERCENT`).

use anyhow::Context as _;
use bytes::Bytes;
use cairn_client::{ByteSource, Client, ClientConfig, Error, PutOptions};
use cairn_common::auth::ClusterKey;
use cairn_common::backup::pieces::{self, BackupId, PIECE_BYTES, PieceEncryptor};
use cairn_common::chunk::Chunking;
use cairn_common::file::Condition;
use cairn_common::ids::{NodeId, Stamp};
use cairn_common::listen::Shutdown;
use cairn_common::name::{BucketName, FilePath};
use cairn_common::net::RemoteMaster;
use cairn_common::seam::{Clock, Random, Transport};
use cairn_common::wire::command::Refusal;
use cairn_common::wire::master::{Caller, ListAfter, ListRequest, ListedFile, Master, MasterError};
use cairn_master::MasterServer;
use futures::{Stream, StreamExt as _};
use std::collections::VecDeque;
use std::io;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

/// Longest pause between two looks whether a backup is due.
const LOOK: Duration = Duration::from_secs(600);
/// How often to check whether a backup would free space.
const LOOK_AT_ROOM: Duration = Duration::from_secs(5);
/// After a backup that freed space, the next one waits this many times as long as it took.
const RESTS: u32 = 20;
/// Backups that are kept.
const KEPT: usize = 2;
/// What the bytes of a backup's files are held for.
const PURPOSE: &str = "a backup that chunkservers keep";
/// A backup holds the bytes of its files until it is replaced. If that never happens, the hold expires.
const HOLD: Duration = Duration::from_secs(30 * 24 * 3600);

/// Keeps backups while the master of this process leads.
pub(super) struct BackupTask {
    pub(super) own: Arc<MasterServer>,
    /// The masters, called on behalf of this node, which is one.
    pub(super) master: Arc<dyn Master>,
    pub(super) remote: Arc<RemoteMaster>,
    pub(super) node: NodeId,
    pub(super) transport: Arc<dyn Transport>,
    /// The cluster key at the last check: after a rotation, a holder of only the new key needs a backup too.
    pub(super) last_key: Mutex<Option<[u8; 32]>>,
    pub(super) clock: Arc<dyn Clock>,
    pub(super) random: Arc<dyn Random>,
    /// Between two backups.
    pub(super) pause: Duration,
}

impl BackupTask {
    /// Runs until `shutdown` begins. A backup that fails is tried again at the next look; one that is half written is not referred
    /// to, and its chunks are collected.
    pub(super) async fn run(self, shutdown: Shutdown) {
        let mut next_look = self.clock.monotonic() + self.pause.min(LOOK);
        let mut next_for_room = Duration::ZERO;
        loop {
            tokio::select! {
                biased;
                () = shutdown.begun() => return,
                () = self.clock.sleep(self.pause.min(LOOK_AT_ROOM)) => {}
            }
            let begun = self.clock.monotonic();
            let makes_room = begun >= next_for_room && self.own.is_short_of_room() && self.own.holds_back(PURPOSE);
            if !self.own.status().leading || (begun < next_look && !makes_room) {
                continue;
            }
            next_look = begun + self.pause.min(LOOK);
            let kept = tokio::select! {
                biased;
                () = shutdown.begun() => return,
                kept = self.look(makes_room) => kept,
            };
            let ended = self.clock.monotonic();
            next_for_room = if kept.is_ok() { ended + RESTS * (ended - begun) } else { next_look };
            match kept {
                Ok(None) => {}
                Ok(Some(stamp)) => tracing::info!(%stamp, "the chunkservers keep a new backup of the masters' state"),
                Err(error) => tracing::warn!("no backup of the masters' state was kept: {error:#}"),
            }
        }
    }

    /// With a client that lives for one look: most of the time there is nothing to do.
    async fn look(&self, makes_room: bool) -> anyhow::Result<Option<Stamp>> {
        let config = ClientConfig::new(Vec::<String>::new());
        let (master, remote) = (Arc::clone(&self.master), Some(Arc::clone(&self.remote)));
        let (caller, transport) = (Caller::Node(self.node), Arc::clone(&self.transport));
        let client = Client::embedded(master, remote, caller, None, transport, &config).await?;
        let kept = self.keep_if_due(&client, makes_room).await;
        client.close().await;
        kept
    }

    /// Makes a backup if the newest one is old enough, or if a new one frees space.
    async fn keep_if_due(&self, client: &Client, makes_room: bool) -> anyhow::Result<Option<Stamp>> {
        let bucket = BucketName::new(pieces::BUCKET).expect("a constant that is a name");
        let kept = match kept_in(client, &bucket).await {
            Err(Error::Master(MasterError::Refused(Refusal::NoSuchBucket(_)))) => {
                client.create_bucket(&bucket, None).await.context("its bucket")?;
                Vec::new()
            }
            kept => kept.context("what is kept")?,
        };
        // A clock that is behind does not delay it indefinitely.
        let now_ms = self.clock.wall_ms().max(self.own.status().stamp.ms());
        let age_ms = |newest: &ListedFile| u128::from(now_ms.saturating_sub(newest.stamp.ms()));
        let key = self.own.cluster_key();
        let last_key = *self.last_key.lock().unwrap_or_else(PoisonError::into_inner).get_or_insert(*key.expose());
        let is_young = |newest| age_ms(newest) < self.pause.as_millis();
        if last_key == *key.expose() && !makes_room && kept.last().is_some_and(is_young) {
            return Ok(None);
        }
        let stamp = self.keep(client, &bucket, &key).await?;
        *self.last_key.lock().unwrap_or_else(PoisonError::into_inner) = Some(*key.expose());
        let kept = kept_in(client, &bucket).await.context("what is kept now")?;
        // The new one is complete, so the previous one can be removed for space.
        let old = &kept[..kept.len().saturating_sub(if self.own.is_short_of_room() { 1 } else { KEPT })];
        if !old.is_empty() {
            let files = old.iter().map(|file| (file.key.clone(), Condition::default())).collect();
            client.delete(&bucket, files).await.context("removing older ones")?;
            for of in old.iter().filter_map(|file| BackupId::of_file(file.key.as_str())) {
                client.hold(of.stamp, Duration::ZERO, "").await.context("letting go what older ones held")?;
            }
        }
        Ok(Some(stamp))
    }

    async fn keep(&self, client: &Client, bucket: &BucketName, key: &ClusterKey) -> anyhow::Result<Stamp> {
        let backup = client.begin_backup().await.context("beginning it")?;
        let of = BackupId { stamp: backup.header().stamp, attempt: self.random.number() };
        let sealed = Sealed {
            pieces: backup.into_pieces().boxed(),
            sealer: Some(PieceEncryptor::new(key.clone(), of)),
            random: Arc::clone(&self.random),
            ready: VecDeque::new(),
        };
        let chunking = Some(Chunking::Fixed { bytes: PIECE_BYTES });
        let options = PutOptions { chunking, ..PutOptions::default() };
        let stored = client.put(&FilePath::new(bucket.as_str(), of.file_name())?, sealed, options).await;
        // Of one that failed nothing is held.
        let hold = if stored.is_ok() { HOLD } else { Duration::ZERO };
        client.hold(of.stamp, hold, PURPOSE).await.context("holding the bytes of its files")?;
        stored.context("storing it")?;
        Ok(of.stamp)
    }
}

/// What is kept, by name, which begins with the stamp.
async fn kept_in(client: &Client, bucket: &BucketName) -> Result<Vec<ListedFile>, Error> {
    let (prefix, delimiter, after) = (String::new(), None, ListAfter::Start);
    // A page is many times what is ever there.
    let request = ListRequest { bucket: bucket.clone(), prefix, delimiter, after, limit: 1000, at: None };
    Ok(client.list(request).await?.files)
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
