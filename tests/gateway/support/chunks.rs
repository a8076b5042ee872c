//! A real chunkserver on a simulated disk. All its work runs on the test's thread.

use super::master::{ADDRESS, CLUSTER, GENERATION, NODE, ZONE, cluster_key};
use super::time::ManualClock;
use cairn_chunkserver::store::index::MemoryIndexes;
use cairn_chunkserver::{
    Chunkserver, ChunkserverConfig, ChunkserverIdentity, ChunkserverSeams, DiskConfig, UpkeepSettings,
};
use cairn_client::LocalNode;
use cairn_common::ids::KeyId;
use cairn_common::seam::{Disk as _, OpenMode, OsRandom, Pool, Transport};
use cairn_common::sim::SimDisk;
use cairn_common::sim::disk::{DiskErrno, DiskFault, DiskOp};
use cairn_common::wire::master::Master;
use std::path::Path;
use std::sync::Arc;

const VOLUME: &str = "/disk";
const PACKS: &str = "/disk/packs";
/// Small, as [`TestChunkserver::damage`] reads whole packs.
const PACK_BYTES: u32 = 16 << 20;

/// See the module.
pub(crate) struct TestChunkserver {
    server: Chunkserver,
    disk: Arc<SimDisk>,
}

impl TestChunkserver {
    pub(super) async fn start(
        master: Arc<dyn Master>,
        clock: Arc<ManualClock>,
        transport: Arc<dyn Transport>,
    ) -> TestChunkserver {
        let disk = Arc::new(SimDisk::new(1));
        disk.create_dir_all(Path::new(VOLUME)).unwrap();
        let identity = ChunkserverIdentity {
            cluster: CLUSTER,
            generation: GENERATION,
            node: NODE,
            key: cluster_key().node_key(GENERATION, NODE),
            key_id: KeyId(GENERATION.0),
        };
        let config = ChunkserverConfig {
            disks: vec![DiskConfig { path: VOLUME.into(), capacity_bytes: None, may_be_new: true }],
            address: ADDRESS.to_owned(),
            zone: ZONE.to_owned(),
            weight: 1,
            pack_bytes: Some(PACK_BYTES),
            index_lag_bytes: None,
            upkeep: UpkeepSettings::default(),
        };
        let seams = ChunkserverSeams {
            clock,
            random: Arc::new(OsRandom),
            transport,
            disk: Arc::clone(&disk) as _,
            indexes: Arc::new(MemoryIndexes::default()),
            reading: Pool::of_callers(),
            computing: Pool::of_callers(),
        };
        TestChunkserver { server: Chunkserver::start(identity, config, seams, master).await.unwrap(), disk }
    }

    pub(super) fn local_node(&self) -> LocalNode {
        LocalNode { node: NODE, chunkserver: Arc::clone(self.server.service()) as _ }
    }

    /// How many chunks it holds.
    pub(crate) fn count(&self) -> u64 {
        self.server.service().store().reports().iter().map(|report| report.chunks).sum()
    }

    /// Flips a bit on the disk, where it first holds `bytes`.
    pub(crate) fn damage(&self, bytes: &[u8]) {
        let mut packs = self.disk.list(Path::new(PACKS)).unwrap().into_iter().map(|name| Path::new(PACKS).join(name));
        let found = packs.find_map(|pack| Some((memchr::memmem::find(&self.disk.read(&pack).unwrap(), bytes)?, pack)));
        let (offset, pack) = found.expect("a pack holds these bytes");
        self.disk.damage(&pack, offset as u64, 1);
        self.disk.open(&pack, OpenMode::Read).unwrap().drop_cache(0, 0).unwrap();
    }

    /// From now on the disk has no space for chunks.
    pub(crate) fn fill_disk(&self) {
        for op in [DiskOp::Write, DiskOp::Allocate] {
            self.disk.inject(DiskFault::forever(op, PACKS, DiskErrno::NoSpace));
        }
    }
}
