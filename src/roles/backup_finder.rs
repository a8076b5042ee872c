//! Finding the newest backup of the masters' state that chunkservers keep, when every master is lost.
//!
//! The chunkservers keep serving reads, and a holder of the cluster's key can derive theirs: so it lists, as a master would, what
//! they hold in the masters' own domain, and reads the pieces. Each names its backup. It picks the newest backup whose pieces all
//! exist, decrypt, and add up to the right hash. Nothing has to be remembered anywhere, and a chunkserver that is lost, or a piece
//! that is damaged, only costs trying the next replica or the next older backup. So does a foreign one: whatever pieces it forges,
//! only what decrypts under the cluster's key counts.

use anyhow::{bail, ensure};
use bytes::Bytes;
use cairn_common::auth::{ClusterKey, TokenKeys};
use cairn_common::backup::BackupReader;
use cairn_common::backup::pieces::{self, BackupId, PIECE_BYTES, PieceHeader};
use cairn_common::chunk::ChunkAddress;
use cairn_common::ids::{KeyId, NodeId, Slot};
use cairn_common::limits::{INVENTORY_PAGE_MAX, READ_TOKEN_TTL_MS};
use cairn_common::net::handshake::PeerCredential;
use cairn_common::net::{FrameClient, RemoteChunkserver};
use cairn_common::ring::SLOTS;
use cairn_common::seam::{Clock, Disk as _, OpenMode, OsRandom, Random, RealDisk, SystemClock, Transport};
use cairn_common::wire::chunk::{ChunkService as _, ChunkSlice, GetChunk};
use cairn_common::wire::master::Caller;
use futures::{StreamExt as _, TryStreamExt as _};
use std::collections::BTreeMap;
use std::io::Write as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;
use std::sync::Arc;

/// Calls at a time.
const PARALLEL: usize = 32;

/// A chunkserver that is left.
struct Holder {
    node: NodeId,
    server: RemoteChunkserver,
    keys: TokenKeys,
}

/// Which holders have a chunk, by their place in the list.
type Found = BTreeMap<ChunkAddress, Vec<usize>>;

/// Chunks that claim to belong to one backup, by claimed piece number. Claims can be forged.
type Claims = BTreeMap<u32, Vec<ChunkAddress>>;

/// Chunkservers that answer to the cluster's key.
pub(super) struct BackupFinder {
    holders: Vec<Holder>,
    key: ClusterKey,
    clock: Arc<dyn Clock>,
}

impl BackupFinder {
    /// Connects to those of `addresses` that can be reached.
    pub(super) async fn connect(
        addresses: &[String],
        key: ClusterKey,
        transport: &Arc<dyn Transport>,
    ) -> anyhow::Result<BackupFinder> {
        let clock: Arc<dyn Clock> = Arc::new(SystemClock::new());
        let mut holders = Vec::new();
        for address in addresses {
            match connect(address, &key, transport, &clock).await {
                Ok(holder) => holders.push(holder),
                Err(error) => eprintln!("cairn: {address} cannot be asked: {error:#}"),
            }
        }
        ensure!(!holders.is_empty(), "no chunkserver can be asked");
        Ok(BackupFinder { holders, key, clock })
    }

    /// The newest whole backup, in the place of `file`, which is not there afterwards.
    pub(super) async fn newest(&self, file: &Path) -> anyhow::Result<BackupReader> {
        let found = self.inventory().await?;
        let backups = self.backups(&found).await;
        ensure!(!backups.is_empty(), "these chunkservers hold no piece of a backup");
        for (of, claims) in backups.iter().rev() {
            match self.write(*of, claims, &found, file).await {
                Ok(reader) => return Ok(reader),
                Err(error) => eprintln!("cairn: the backup of stamp {} cannot be used: {error:#}", of.stamp),
            }
        }
        bail!("no backup is whole; name all chunkservers that are left")
    }

    /// All chunks of the masters' domain.
    async fn inventory(&self) -> anyhow::Result<Found> {
        let mut found = Found::new();
        for (place, holder) in self.holders.iter().enumerate() {
            let slots = (0..SLOTS).filter_map(|slot| u16::try_from(slot).ok().map(Slot));
            let held = futures::stream::iter(slots).map(|slot| holder.pieces_in(slot)).buffer_unordered(PARALLEL);
            match held.try_concat().await {
                Ok(held) => held.into_iter().for_each(|address| found.entry(address).or_default().push(place)),
                Err(error) => eprintln!("cairn: {} does not say what it holds: {error:#}", holder.node),
            }
        }
        Ok(found)
    }

    /// What the pieces say they are of. One whose head cannot be read is as good as lost.
    async fn backups(&self, found: &Found) -> BTreeMap<BackupId, Claims> {
        let heads = futures::stream::iter(found.iter()).map(async |(address, holders)| {
            let slice = self.read(*address, holders, pieces::HEAD).await.ok()?;
            Some((*address, PieceHeader::parse(&slice.data)?))
        });
        let heads: Vec<_> = heads.buffer_unordered(PARALLEL).collect().await;
        let mut backups: BTreeMap<BackupId, Claims> = BTreeMap::new();
        for (address, head) in heads.into_iter().flatten() {
            backups.entry(head.of).or_default().entry(head.number).or_default().push(address);
        }
        backups
    }

    /// Puts a backup together and checks it from end to end.
    async fn write(&self, of: BackupId, claims: &Claims, found: &Found, file: &Path) -> anyhow::Result<BackupReader> {
        let mut options = std::fs::OpenOptions::new();
        let mut out = options.create(true).write(true).truncate(true).mode(0o600).open(file)?;
        let whole = RealDisk.open(file, OpenMode::Read)?;
        // It will hold every secret of the cluster. Unlinked, it disappears with this process, however that ends.
        RealDisk.remove(file)?;
        let read = async |address: ChunkAddress| {
            let holders = found.get(&address).map_or(&[][..], Vec::as_slice);
            Ok(self.read(address, holders, 0..PIECE_BYTES).await?.data)
        };
        for number in 0.. {
            let (is_last, bytes) = piece(&self.key, (of, number), claims, &read).await?;
            out.write_all(&bytes)?;
            if is_last {
                break;
            }
        }
        Ok(BackupReader::open(whole)?)
    }

    /// Reads from the first holder whose copy is right.
    async fn read(
        &self,
        address: ChunkAddress,
        holders: &[usize],
        range: std::ops::Range<u32>,
    ) -> anyhow::Result<ChunkSlice> {
        let expires_ms = self.clock.wall_ms() + READ_TOKEN_TTL_MS;
        let mut reason = None;
        for holder in holders.iter().filter_map(|place| self.holders.get(*place)) {
            let token = holder.keys.read_token(&address, expires_ms);
            let request = GetChunk { address, token, start: range.start, end: range.end };
            let read = holder.server.get(request).await;
            match read.and_then(|slice| slice.verify(&address).map(|()| slice)) {
                Ok(slice) if slice.start == 0 => return Ok(slice),
                Ok(_) => {}
                Err(error) => reason = Some(error),
            }
        }
        bail!("{address} cannot be read: {reason:?}")
    }
}

/// The first of those that say they are a piece of a backup which is it: what is in it, and whether it is the last.
async fn piece(
    key: &ClusterKey,
    (of, number): (BackupId, u32),
    claims: &Claims,
    read: &impl AsyncFn(ChunkAddress) -> anyhow::Result<Bytes>,
) -> anyhow::Result<(bool, Vec<u8>)> {
    let mut reason = None;
    for address in claims.get(&number).into_iter().flatten() {
        let opened = read(*address).await.and_then(|piece| Ok(pieces::open(key, &piece)?));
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

impl Holder {
    /// Chunks of a slot that are in the masters' domain.
    async fn pieces_in(&self, slot: Slot) -> anyhow::Result<Vec<ChunkAddress>> {
        let (mut all, mut after) = (Vec::new(), None);
        loop {
            let page = self.server.inventory(slot, after).await?;
            let is_last = page.len() < INVENTORY_PAGE_MAX;
            after = page.last().map(|held| held.address);
            all.extend(page.iter().map(|held| held.address).filter(|address| address.domain == pieces::domain()));
            if is_last || after.is_none() {
                return Ok(all);
            }
        }
    }
}

/// Asks anonymously which node it is, then connects as a master.
async fn connect(
    address: &str,
    key: &ClusterKey,
    transport: &Arc<dyn Transport>,
    clock: &Arc<dyn Clock>,
) -> anyhow::Result<Holder> {
    let random: Arc<dyn Random> = Arc::new(OsRandom);
    let at = |credential, cluster| {
        let (transport, clock) = (Arc::clone(transport), Arc::clone(clock));
        RemoteChunkserver::new(address.to_owned(), transport, clock, Arc::clone(&random), credential, cluster)
    };
    let (to, ticks) = (Arc::clone(transport), Arc::clone(clock));
    let anybody = PeerCredential::anonymous();
    let frames = FrameClient::new(address.to_owned(), to, ticks, Arc::clone(&random), anybody, None);
    let hello = frames.hello().await?;
    let (node, _) = at(PeerCredential::anonymous(), Some(hello.cluster)).whoami().await?;
    let node_key = key.node_key(hello.generation, node);
    let credential = PeerCredential { identity: Caller::Master, secret: node_key.handshake() };
    let server = at(credential, Some(hello.cluster));
    Ok(Holder { node, server, keys: TokenKeys::new(KeyId(hello.generation.0), node, &node_key) })
}

#[cfg(test)]
mod tests {
    use super::*;
    use cairn_common::auth::Secret;
    use cairn_common::backup::pieces::PieceEncryptor;
    use cairn_common::ids::Stamp;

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
                claims.entry(PieceHeader::parse(piece).unwrap().number).or_default().push(address);
                chunks.insert(address, piece.clone());
            }
            let read = async |address| Ok(chunks[&address].clone());
            let mut found = Vec::new();
            for number in 0.. {
                let (is_last, bytes) = piece(&key(1), (of, number), &claims, &read).await.unwrap();
                found.extend(bytes);
                if is_last {
                    break;
                }
            }
            assert!(found == content);
            assert!(piece(&key(3), (of, 0), &claims, &read).await.is_err());
        }
    }
}
