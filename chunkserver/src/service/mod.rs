//! The calls to this chunkserver, each with its token checked before anything else.
//!
//! Inside one process these methods are called directly, and a chunk passes by reference; `api` puts them on the network. A
//! read token is checked before it is looked up whether the chunk exists, so its answer says nothing about that (P5).

use crate::start::FailedDisk;
use crate::store::volume::{ChunkReader, ReadError};
use crate::store::{DedupScope, PutError, Store, StoredCopy};
use crate::upkeep::ClusterView;
use crate::window_quota::WindowQuotas;
use async_trait::async_trait;
use cairn_common::auth::{Receipt, ReplaceableTokenKeys, TokenKeys};
use cairn_common::chunk::{ChunkAddress, GroupRange, VerifiedChunk};
use cairn_common::ids::{BootCount, NodeId, Slot, Stamp, VolumeId, WindowId};
use cairn_common::limits::CONFIRMS_MAX;
use cairn_common::ring::SLOTS;
use cairn_common::seam::{Clock, DiskErrorKind, seeded_bug};
use cairn_common::wire::chunk::{
    ChunkError, ChunkService, ChunkSlice, ChunkStat, ConfirmChunk, GetChunk, HeldChunk, PutChunk, RenewReceipt,
    SlotDigest, StatChunk,
};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio::sync::Semaphore;

/// A chunkserver in this process.
pub struct Service {
    store: Arc<Store>,
    keys: ReplaceableTokenKeys,
    node: NodeId,
    boot: BootCount,
    clock: Arc<dyn Clock>,
    windows: WindowQuotas,
    view: Arc<ClusterView>,
    /// Disks of the node's list that this run began without, and has not got since.
    failed_disks: Mutex<Vec<FailedDisk>>,
    /// Limits concurrent verifications of replicas for other nodes.
    confirms: Semaphore,
    /// Another process runs under this node's name: this one must no longer attest anything.
    fenced: AtomicBool,
}

impl Service {
    /// The service of run `boot` of `node`.
    pub fn new(store: Arc<Store>, keys: TokenKeys, node: NodeId, boot: BootCount, clock: Arc<dyn Clock>) -> Service {
        let (windows, confirms) = (WindowQuotas::default(), Semaphore::new(CONFIRMS_MAX));
        let (view, keys) = (Arc::new(ClusterView::new(node)), ReplaceableTokenKeys::new(keys));
        let (failed_disks, fenced) = (Mutex::default(), AtomicBool::new(false));
        Service { store, keys, node, boot, clock, windows, view, failed_disks, confirms, fenced }
    }

    /// The same in a run that began without these disks of the node's list.
    pub(crate) fn without(self, failed_disks: Vec<FailedDisk>) -> Service {
        Service { failed_disks: Mutex::new(failed_disks), ..self }
    }

    /// Disks of the node's list that are not among its volumes.
    pub(crate) fn failed_disks(&self) -> MutexGuard<'_, Vec<FailedDisk>> {
        self.failed_disks.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The cluster as this node knows it.
    pub(crate) fn view(&self) -> &Arc<ClusterView> {
        &self.view
    }

    /// The underlying volumes.
    pub fn store(&self) -> &Arc<Store> {
        &self.store
    }

    /// Replaces the keys that tokens are checked and receipts made with. What was made with `before` stays valid.
    pub fn set_keys(&self, newest: TokenKeys, before: Option<TokenKeys>) {
        self.keys.set(newest, before);
    }

    /// From now on nothing is attested: a newer run of this node exists.
    pub fn fence(&self) {
        self.fenced.store(true, Ordering::Release);
    }

    /// Whether a write would be allowed: asked before a body is taken in.
    pub(crate) fn authorise_put(&self, request: &PutChunk) -> Result<(), ChunkError> {
        self.keys.check_write(&request.token, request.address.domain, self.clock.wall_ms())?;
        if self.fenced.load(Ordering::Acquire) {
            return Err(ChunkError::Unavailable("another run of this node has begun".to_owned()));
        }
        Ok(())
    }

    /// A chunk that may be read, and the groups that cover the range asked for.
    pub(crate) async fn open(&self, request: &GetChunk) -> Result<(ChunkReader, GroupRange), ChunkError> {
        self.keys.check_read(&request.token, &request.address, self.clock.wall_ms())?;
        let reader = self
            .store
            .open(request.address, request.start..request.end)
            .await
            .map_err(|error| self.failed(request.address, error))?;
        let groups = match request.address.is_fragment() {
            // Only the whole of a fragment, or the chunk's groups in it, can be verified: its reader knows where those are.
            true => Some(GroupRange { start: request.start, end: request.end.min(reader.length()) })
                .filter(|it| it.start <= it.end),
            false => GroupRange::covering(request.start..request.end, reader.length()),
        };
        Ok((reader, groups.ok_or(ChunkError::BadRange)?))
    }

    /// A replica could not be read: it is verified again in the background, and quarantined if it still fails.
    pub(crate) fn failed(&self, address: ChunkAddress, error: ReadError) -> ChunkError {
        if let ReadError::Disk(error) = &error
            && DiskErrorKind::condemns(error)
        {
            tracing::warn!(%address, %error, "a replica cannot be read");
            let store = Arc::clone(&self.store);
            tokio::spawn(async move { store.verify_reported(address).await });
        }
        match (error, self.missing_disk()) {
            // It may be on that disk: it must not count as lost while the disk can return.
            (ReadError::Absent, Some(disk)) => ChunkError::Volume(format!("its disk {disk} is missing")),
            (error, _) => read_error(error),
        }
    }

    /// A disk that the masters expect, and that this run began without. One whose label a newer disk has taken is not waited for.
    fn missing_disk(&self) -> Option<String> {
        let membership = self.view.membership()?;
        let is_here = |id: VolumeId| self.store.volumes().iter().any(|volume| volume.id() == id);
        let is_listed =
            |id: VolumeId| self.failed_disks().iter().any(|disk| disk.volume.is_none_or(|volume| volume == id));
        let known = &membership.nodes.get(&self.node)?.volumes;
        let is_replaced = |id: VolumeId, label: &str| {
            !is_listed(id) && known.range(id..).any(|(newer, volume)| volume.label == label && is_here(*newer))
        };
        let mut absent = known.iter().rev().filter(|(id, volume)| volume.may_hold_data() && !is_here(**id));
        let missing = absent.find(|(id, volume)| !is_replaced(**id, &volume.label));
        missing.map(|(_, volume)| volume.label.clone())
    }

    fn receipt(&self, address: &ChunkAddress, stored: crate::store::StoredCopy, window: WindowId) -> Receipt {
        self.keys.receipt(address, stored.length, stored.volume, self.boot, window)
    }
}

/// Windows are named by the stamp of the entry that opened them: that is what a touch remembers.
fn stamp_of(window: WindowId) -> Stamp {
    Stamp(window.0)
}

fn put_error(error: PutError) -> ChunkError {
    match error {
        PutError::Full => ChunkError::Full,
        PutError::Failed { .. } | PutError::NoOtherVolume => ChunkError::Volume(error.to_string()),
        PutError::NoVolume | PutError::Short(_) => ChunkError::Unavailable(error.to_string()),
    }
}

fn read_error(error: ReadError) -> ChunkError {
    if let Some(shortage) = error.shortage() {
        return ChunkError::Unavailable(shortage.to_string());
    }
    match error {
        ReadError::Absent => ChunkError::Absent,
        ReadError::Disk(_) | ReadError::Index(_) => ChunkError::Volume(error.to_string()),
    }
}

#[async_trait]
impl ChunkService for Service {
    async fn put(&self, request: PutChunk, chunk: VerifiedChunk) -> Result<Receipt, ChunkError> {
        self.authorise_put(&request)?;
        if chunk.address() != request.address {
            return Err(ChunkError::HashMismatch);
        }
        let PutChunk { address, token, .. } = request;
        let length = u64::from(chunk.length());
        let charge =
            self.windows.charge(token.window, length, token.limit_bytes, token.expires_ms, self.clock.wall_ms())?;
        let stored = match self.store.put(chunk, stamp_of(token.window)).await {
            Err(PutError::Failed { volume, .. }) if seeded_bug("receipt-for-failed-write") => {
                StoredCopy { volume, length: length as u32 }
            }
            stored => stored.map_err(put_error)?,
        };
        charge.keep();
        self.store.note_unsettled(address);
        metrics::counter!("cairn_chunks_put_total").increment(1);
        metrics::counter!("cairn_chunk_bytes_put_total").increment(length);
        Ok(self.receipt(&address, stored, token.window))
    }

    async fn get(&self, request: GetChunk) -> Result<ChunkSlice, ChunkError> {
        let address = request.address;
        let (reader, groups) = self.open(&request).await?;
        let (chunk_length, outboard) = (reader.length(), reader.outboard().clone());
        let data = self.store.read(&reader, groups.start, groups.end).await;
        let data = data.map_err(|error| self.failed(address, error.into()))?;
        metrics::counter!("cairn_chunks_read_total").increment(1);
        metrics::counter!("cairn_chunk_bytes_read_total").increment(data.len() as u64);
        Ok(ChunkSlice { chunk_length, outboard, start: groups.start, data })
    }

    /// Only for the window that wrote or found the chunk here, or whose owner may read everything of the tenant: a hash alone is no
    /// right to a receipt (P5).
    async fn touch(&self, request: PutChunk) -> Result<Receipt, ChunkError> {
        self.authorise_put(&request)?;
        let PutChunk { address, token, .. } = request;
        let finding = if token.allows_dedup { DedupScope::Domain } else { DedupScope::Window };
        let stored = self.store.touch(address, stamp_of(token.window), finding).await.map_err(put_error)?;
        let stored = stored.ok_or(ChunkError::Absent)?;
        metrics::counter!("cairn_chunks_found_total").increment(1);
        metrics::counter!("cairn_chunk_bytes_found_total").increment(u64::from(stored.length));
        Ok(self.receipt(&address, stored, token.window))
    }

    async fn renew(&self, request: RenewReceipt) -> Result<Receipt, ChunkError> {
        self.authorise_put(&request.chunk)?;
        let (PutChunk { address, token, .. }, now_ms) = (request.chunk, self.clock.wall_ms());
        // Not an error of the token: its bearer would fetch another in vain.
        self.keys.check_renewal(&request.receipt, &address, now_ms).map_err(|_| ChunkError::Absent)?;
        let length = u64::from(request.receipt.length);
        let charge = self.windows.charge(token.window, length, token.limit_bytes, token.expires_ms, now_ms)?;
        let stored = self.store.touch(address, stamp_of(token.window), DedupScope::Domain).await.map_err(put_error)?;
        let stored = stored.ok_or(ChunkError::Absent)?;
        charge.keep();
        Ok(self.receipt(&address, stored, token.window))
    }

    async fn stat(&self, request: StatChunk) -> Result<ChunkStat, ChunkError> {
        self.keys.check_read(&request.token, &request.address, self.clock.wall_ms())?;
        let stat = self.store.stat(request.address).await;
        stat.map_err(|error| read_error(error.into()))?.ok_or(ChunkError::Absent)
    }

    async fn report_bad(&self, request: StatChunk) -> Result<(), ChunkError> {
        self.keys.check_read(&request.token, &request.address, self.clock.wall_ms())?;
        self.store.verify_reported(request.address).await;
        Ok(())
    }

    /// The ring is checked before and after the disk read: the reply holds for the requested ring, or is an error.
    async fn confirm(&self, request: ConfirmChunk) -> Result<u32, ChunkError> {
        let ConfirmChunk { address, token, epoch, stamp } = request;
        let check = |address| self.keys.check_confirm(&token, &address, stamp, self.clock.wall_ms());
        // A node that is to drop a fragment has a token for the stripe, with which it asks for the others. Those are not read.
        let is_sibling = address.is_fragment() && check(address.form()).is_ok();
        if !is_sibling {
            check(address)?;
        }
        let spared = if seeded_bug("confirm-without-touch") { Stamp::ZERO } else { stamp };
        let at_epoch = || {
            let own = self.view.epoch();
            if own == epoch || seeded_bug("confirm-at-any-epoch") { Ok(()) } else { Err(ChunkError::OtherEpoch(own)) }
        };
        at_epoch()?;
        if self.fenced.load(Ordering::Acquire) {
            return Err(ChunkError::Unavailable("another run of this node has begun".to_owned()));
        }
        let _permit = self.confirms.acquire().await.expect("never closed");
        let length = match is_sibling {
            true => self.store.confirm_unread(address, spared).await,
            false => self.store.confirm(address, spared).await,
        };
        let length = length.map_err(put_error)?.ok_or(ChunkError::Absent)?;
        at_epoch()?;
        Ok(length)
    }

    async fn digests(&self, first: Slot, count: u32) -> Result<Vec<SlotDigest>, ChunkError> {
        if u64::from(first.0) + u64::from(count) > SLOTS as u64 {
            return Err(ChunkError::BadRequest(format!("there are {SLOTS} slots")));
        }
        self.store.digests(first, count).await.map_err(|error| read_error(error.into()))
    }

    async fn inventory(&self, slot: Slot, after: Option<ChunkAddress>) -> Result<Vec<HeldChunk>, ChunkError> {
        self.store.inventory(slot, after).await.map_err(|error| read_error(error.into()))
    }

    async fn whoami(&self) -> Result<(NodeId, BootCount), ChunkError> {
        Ok((self.node, self.boot))
    }
}

#[cfg(test)]
mod tests;
