//! Finding the newest backup of the masters' state that chunkservers keep, and the log since, when every master is lost.
//!
//! Each piece names its backup. The newest backup is picked whose pieces all exist, decrypt, and add up to the right hash. Nothing has to be
//! remembered anywhere, and a disk that is lost, or a piece that is damaged, only costs trying the next replica or the next older
//! backup. So does a foreign node: whatever pieces it forges, only what decrypts under the cluster's key counts.

use super::backup_sources::Source;
use anyhow::{Context as _, anyhow, bail, ensure};
use bytes::Bytes;
use cairn_cli::moment;
use cairn_cli::tell;
use cairn_common::auth::ClusterKey;
use cairn_common::backup::BackupReader;
use cairn_common::backup::pieces::{self, BackupId, PieceHeader};
use cairn_common::backup::segments::{Segment, Span};
use cairn_common::chunk::ChunkAddress;
use cairn_common::ids::{NodeId, Stamp};
use cairn_common::seam::{Disk as _, OpenMode, RealDisk};
use cairn_master::Replay;
use futures::future::join_all;
use std::collections::{BTreeMap, BTreeSet};
use std::io::Write as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;

/// Chunks that claim to belong to one backup, by claimed piece number. Claims can be forged.
type Claims = BTreeMap<u32, BTreeSet<ChunkAddress>>;

/// What the disks and nodes that could be searched hold.
pub(super) struct BackupFinder {
    sources: Vec<Source>,
    /// Several, if the disks give those of a change of the key.
    keys: Vec<ClusterKey>,
    /// Which sources have a chunk, by their place in the list.
    holders: BTreeMap<ChunkAddress, Vec<usize>>,
    backups: BTreeMap<BackupId, Claims>,
    /// Chunks that claim to be segments of the log, by the stamp that they claim to end with, and then to follow.
    segments: BTreeSet<(Stamp, Stamp, ChunkAddress)>,
}

impl BackupFinder {
    /// Searches all `sources` at once.
    pub(super) async fn search(sources: Vec<Source>, keys: Vec<ClusterKey>) -> anyhow::Result<BackupFinder> {
        let listed = join_all(sources.iter().map(Source::heads)).await;
        let (holders, backups, segments) = Default::default();
        let mut finder = BackupFinder { sources: Vec::new(), keys, holders, backups, segments };
        for (source, heads) in sources.into_iter().zip(listed) {
            match heads {
                Ok(heads) => finder.note(source, heads),
                Err(error) => tell!("cairn: {} does not say what it holds: {error:#}", source.called),
            }
        }
        ensure!(
            !finder.sources.is_empty(),
            "no disk and no chunkserver can be searched; is the key that of this cluster?"
        );
        Ok(finder)
    }

    fn note(&mut self, source: Source, heads: Vec<(ChunkAddress, Bytes)>) {
        for (address, head) in heads {
            if let Some(head) = PieceHeader::parse(&head) {
                self.backups.entry(head.of).or_default().entry(head.number).or_default().insert(address);
            } else if let Some(span) = Span::parse(&head) {
                self.segments.insert((span.until, span.after, address));
            }
            self.holders.entry(address).or_default().push(self.sources.len());
        }
        self.sources.push(source);
    }

    /// The keys that it tries.
    pub(super) fn keys(&self) -> &[ClusterKey] {
        &self.keys
    }

    /// What was searched, and the node that each is or belongs to.
    pub(super) fn searched(&self) -> Vec<(NodeId, String)> {
        self.sources.iter().map(|source| (source.node, source.called.clone())).collect()
    }

    /// The stamps of all backups of which there is a piece, the newest first.
    pub(super) fn stamps(&self) -> Vec<Stamp> {
        self.backups.keys().rev().map(|of| of.stamp).collect()
    }

    /// The newest whole backup, or that of `stamp`, in the place of `file`, which is not there afterwards.
    pub(super) async fn newest(&self, stamp: Option<Stamp>, file: &Path) -> anyhow::Result<BackupReader> {
        ensure!(
            !self.backups.is_empty(),
            "what was searched holds no piece of a backup; name all disks and chunkservers that are left"
        );
        for (of, claims) in self.backups.iter().rev().filter(|(of, _)| stamp.is_none_or(|stamp| of.stamp == stamp)) {
            match self.write(*of, claims, file).await {
                Ok(reader) => return Ok(reader),
                Err(error) => {
                    tell!(
                        "cairn: the backup of {} (stamp {}) cannot be used: {error:#}",
                        moment(of.stamp.ms()),
                        of.stamp.0
                    );
                }
            }
        }
        match stamp {
            Some(stamp) => bail!("no whole backup has the stamp {}; --dry-run without --stamp lists them", stamp.0),
            None => bail!("no backup is whole; name all disks and chunkservers that are left"),
        }
    }

    /// Applies the log to `state`, up to the first part that is missing or cannot be read.
    pub(super) async fn replay(&self, state: &mut Replay<'_>) -> anyhow::Result<()> {
        // Those that end first come first, so each one is met before the state has passed it.
        for &(until, after, address) in &self.segments {
            if !(Span { after, until }).continues(state.header.stamp) {
                continue;
            }
            match self.segment(address).await {
                Ok((span, segment)) => _ = state.apply(span, &segment)?,
                Err(error) => tell!("cairn: the log up to {} cannot be used: {error:#}", moment(until.ms())),
            }
        }
        Ok(())
    }

    /// The stamp with which the log claims to end.
    pub(super) fn log_end(&self) -> Option<Stamp> {
        self.segments.last().map(|(until, ..)| *until)
    }

    /// The newest stamp of a backup or a segment that opens: whichever is restored, that one was given out.
    pub(super) async fn newest_stamp(&self) -> Stamp {
        let mut newest = Stamp::ZERO;
        for &(_, _, address) in self.segments.iter().rev() {
            if let Ok((span, _)) = self.segment(address).await {
                newest = span.until;
                break;
            }
        }
        for (of, claims) in self.backups.iter().rev().take_while(|(of, _)| of.stamp > newest) {
            let Some(number) = claims.keys().next() else { continue };
            if piece(&self.keys, (*of, *number), claims, &async |address| self.read(address).await).await.is_ok() {
                return of.stamp;
            }
        }
        newest
    }

    async fn segment(&self, address: ChunkAddress) -> anyhow::Result<(Span, Segment)> {
        let sealed = self.read(address).await?;
        self.keys
            .iter()
            .find_map(|key| Segment::open(key, &sealed).ok())
            .context("it does not open with this cluster key")
    }

    /// Puts a backup together and checks it from end to end.
    async fn write(&self, of: BackupId, claims: &Claims, file: &Path) -> anyhow::Result<BackupReader> {
        let mut options = std::fs::OpenOptions::new();
        let mut out = options.create(true).write(true).truncate(true).mode(0o600).open(file)?;
        let whole = RealDisk.open(file, OpenMode::Read)?;
        // It will hold every secret of the cluster. Unlinked, it disappears with this process, however that ends.
        RealDisk.remove(file)?;
        for number in 0.. {
            let (is_last, bytes) =
                piece(&self.keys, (of, number), claims, &async |address| self.read(address).await).await?;
            out.write_all(&bytes)?;
            if is_last {
                break;
            }
        }
        Ok(BackupReader::open(whole)?)
    }

    /// Reads from the first holder whose copy is right.
    async fn read(&self, address: ChunkAddress) -> anyhow::Result<Bytes> {
        let mut reason = anyhow!("nothing holds it");
        for place in self.holders.get(&address).into_iter().flatten() {
            match self.sources[*place].read(address).await {
                Ok(piece) => return Ok(piece),
                Err(error) => reason = error,
            }
        }
        Err(reason)
    }
}

/// The first of those that say they are a piece of a backup which is it: what is in it, and whether it is the last.
async fn piece(
    keys: &[ClusterKey],
    (of, number): (BackupId, u32),
    claims: &Claims,
    read: &impl AsyncFn(ChunkAddress) -> anyhow::Result<Bytes>,
) -> anyhow::Result<(bool, Vec<u8>)> {
    let mut reason = None;
    for address in claims.get(&number).into_iter().flatten() {
        let opened = read(*address).await.and_then(|piece| {
            let opened = keys.iter().map(|key| pieces::open(key, &piece)).reduce(Result::or);
            Ok(opened.context("there is no key")??)
        });
        match opened {
            Ok((head, bytes)) if (head.of, head.number) == (of, number) => return Ok((head.is_last, bytes)),
            Ok(_) => {}
            Err(error) => reason = Some(error),
        }
    }
    match reason {
        Some(error) => {
            Err(error.context(format!("piece {number} of it is not good; is the key that of this cluster?")))
        }
        None => bail!("piece {number} of it is missing"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cairn_common::auth::Secret;
    use cairn_common::backup::pieces::{PIECE_BYTES, PieceEncryptor};
    use cairn_common::seam::OsRandom;

    #[tokio::test]
    async fn pieces_that_only_say_what_they_are_keep_none_from_being_found() {
        let key = |byte| ClusterKey::new(Secret::new([byte; 32]));
        let of = BackupId { stamp: Stamp(7), attempt: 1 };
        let sealed = |byte, content: &[u8]| {
            let mut sealer = PieceEncryptor::new(key(byte), of);
            let mut sealed = sealer.push(&OsRandom, content);
            sealed.push(sealer.finish(&OsRandom));
            sealed
        };
        let content: Vec<u8> = (0..PIECE_BYTES * 2).map(|n| (n >> 9) as u8).collect();
        let (own, forged) = (sealed(1, &content), sealed(2, &[7; PIECE_BYTES as usize * 4]));
        assert!(own.len() < forged.len());
        // Arriving first or last does not decide which piece wins.
        for order in [[&forged, &own], [&own, &forged]] {
            let (mut chunks, mut claims) = (BTreeMap::new(), Claims::new());
            for piece in order.into_iter().flatten() {
                let address = ChunkAddress::of(pieces::domain(), piece);
                claims.entry(PieceHeader::parse(piece).unwrap().number).or_default().insert(address);
                chunks.insert(address, piece.clone());
            }
            let read = async |address| Ok(chunks[&address].clone());
            let mut found = Vec::new();
            for number in 0.. {
                let (is_last, bytes) = piece(&[key(4), key(1)], (of, number), &claims, &read).await.unwrap();
                found.extend(bytes);
                if is_last {
                    break;
                }
            }
            assert!(found == content);
            assert!(piece(&[key(3)], (of, 0), &claims, &read).await.is_err());
        }
    }
}
