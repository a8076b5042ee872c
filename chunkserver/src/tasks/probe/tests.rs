//! A node of two disks, of which the first hangs.

use super::{PAUSE, Probe};
use crate::start::{AddDiskError, Chunkserver};
use crate::store::Store;
use crate::store::volume::{AppendError, Hang, RemoveOutcome, Volume};
use crate::testing::{TestMaster, TestNode, chunk};
use cairn_common::chunk::VerifiedChunk;
use cairn_common::ids::{Stamp, VolumeId};
use cairn_common::seam::{Clock, Disk as _};
use cairn_common::sim::disk::{DiskErrno, DiskFault, DiskOp};
use cairn_common::stripe::PackedChunk;
use futures::future::BoxFuture;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::task::JoinHandle;

/// Only so that a test which would wait for ever fails instead.
const NEVER: Duration = Duration::from_secs(60);
/// The node's threads for reading.
const READERS: usize = 4;

/// A probe's clock. Its pauses are short, and its patience ends only if the test says so: the machine may be busy.
#[derive(Default)]
struct Hurried {
    is_impatient: bool,
    slept: Mutex<Duration>,
}

impl Clock for Hurried {
    fn wall_ms(&self) -> u64 {
        0
    }

    fn monotonic(&self) -> Duration {
        *self.slept.lock().unwrap()
    }

    fn sleep(&self, duration: Duration) -> BoxFuture<'static, ()> {
        if duration != PAUSE && !self.is_impatient {
            return Box::pin(std::future::pending());
        }
        *self.slept.lock().unwrap() += duration;
        Box::pin(tokio::time::sleep(Duration::from_millis(5)))
    }
}

struct Scene {
    node: TestNode,
    server: Chunkserver,
    store: Arc<Store>,
    first: Arc<Volume>,
    second: VolumeId,
}

impl Scene {
    async fn start() -> Scene {
        let node = TestNode::new(&["/disk-1", "/disk-2"]);
        let server = node.start(&TestMaster::new()).await.unwrap();
        let store = Arc::clone(server.service().store());
        let (first, second) = (Arc::clone(&store.volumes()[0]), store.volumes()[1].id());
        Scene { node, server, store, first, second }
    }

    /// Stores chunks until so many are on that disk, and returns those.
    async fn chunks_on(&self, volume: VolumeId, count: usize) -> Vec<VerifiedChunk> {
        let mut found = Vec::new();
        for one in (0..).map(|number| chunk(number, 100_000)) {
            if found.len() == count {
                break;
            }
            if self.store.put(one.clone(), Stamp(1)).await.unwrap().volume == volume {
                found.push(one);
            }
        }
        found
    }

    fn spawn<T: Send + 'static, F: Future<Output = T> + Send + 'static>(
        &self,
        call: impl FnOnce(Arc<Store>) -> F,
    ) -> JoinHandle<T> {
        tokio::spawn(call(Arc::clone(&self.store)))
    }

    /// Probes the first disk until it is in that state, and returns how long that would have taken. The node's own clock stands still.
    async fn probe_until(&self, hang: Option<Hang>) -> Duration {
        let clock = Arc::new(Hurried { is_impatient: hang == Some(Hang::Reads), ..Hurried::default() });
        let probe = Probe { clock: Arc::clone(&clock) as Arc<dyn Clock>, ..self.server.adder().probe() };
        tokio::select! {
            () = probe.run(Arc::downgrade(&self.first)) => panic!("the probe has ended"),
            () = until(|| self.first.hang() == hang) => clock.monotonic(),
        }
    }
}

async fn soon<T>(future: impl Future<Output = T>) -> T {
    tokio::time::timeout(NEVER, future).await.expect("it waits for the disk that hangs")
}

async fn until(mut is_so: impl FnMut() -> bool) {
    soon(async {
        while !is_so() {
            tokio::time::sleep(Duration::from_millis(2)).await;
        }
    })
    .await;
}

#[tokio::test]
async fn reads_that_hang_take_only_their_disk_out_of_service_and_only_while_they_do() {
    let scene = Scene::start().await;
    let there = scene.chunks_on(scene.first.id(), 2 * READERS).await;
    let elsewhere = scene.chunks_on(scene.second, 1).await[0].address();
    let reader = scene.store.open(there[0].address(), 0..0).await.unwrap();

    let hanging = scene.node.disk.hang(DiskOp::Read, "/disk-1");
    let open = |address| scene.spawn(async move |store| store.open(address, 0..0).await.is_ok());
    let stuck = Vec::from_iter(there[1..].iter().map(|one| open(one.address())));
    let under_way = scene.spawn(async move |store| store.read(&reader, 0, 1).await.is_ok());
    until(|| hanging.waiting() == READERS).await;
    let behind = open(elsewhere);
    assert!(scene.probe_until(Some(Hang::Reads)).await >= Duration::from_secs(30));
    assert!(soon(behind).await.unwrap(), "the other disk is read");
    for read in stuck.into_iter().chain([under_way]) {
        assert!(!soon(read).await.unwrap(), "its reader must ask another node");
    }
    assert!(scene.first.report().fault.unwrap().contains("does not answer reads"));
    assert_eq!(soon(scene.store.lacking(vec![there[0].address(), elsewhere])).await, [there[0].address()]);
    assert_eq!(soon(scene.store.put(there[0].clone(), Stamp(2))).await.unwrap().volume, scene.second);

    scene.store.set_may_have_duplicates(false);
    drop(hanging);
    scene.probe_until(None).await;
    assert!(scene.store.set_may_have_duplicates(true), "what was restored meanwhile is there twice");
    assert_eq!((scene.first.report().fault, scene.first.report().damaged), (None, 0));
    assert!(scene.store.verify(there[1].address()).await.unwrap());
}

/// Or it could not be replaced.
#[tokio::test]
async fn a_disk_that_hangs_and_then_fails_at_once_no_longer_hangs() {
    let scene = Scene::start().await;
    let hanging = scene.node.disk.hang(DiskOp::Read, "/disk-1");
    scene.probe_until(Some(Hang::Reads)).await;
    scene.node.disk.inject(DiskFault::forever(DiskOp::Read, "/disk-1", DiskErrno::Io));
    drop(hanging);
    scene.probe_until(None).await;
    assert!(scene.first.report().fault.unwrap().contains("cannot be read"));
}

#[tokio::test]
async fn a_write_that_hangs_goes_to_the_other_disk_and_the_first_is_still_read() {
    let scene = Scene::start().await;
    let there = scene.chunks_on(scene.first.id(), 1).await[0].address();
    let elsewhere = scene.chunks_on(scene.second, 1).await[0].address();

    let hanging = scene.node.disk.hang(DiskOp::Write, "/disk-1/packs");
    let put = |number| scene.spawn(async move |store| store.put(chunk(number, 1_000), Stamp(2)).await);
    let puts = Vec::from_iter((0..40).map(put));
    until(|| hanging.waiting() == 1).await;
    assert!(scene.probe_until(Some(Hang::Writes)).await >= Duration::from_secs(60));
    for put in puts {
        assert_eq!(soon(put).await.unwrap().unwrap().volume, scene.second);
    }
    assert_eq!(soon(scene.store.remove(elsewhere, || Box::new(|_| true))).await, Ok(RemoveOutcome::Removed));
    assert!(soon(scene.store.open(there, 0..0)).await.is_ok());
    let added = soon(scene.server.adder().add(scene.node.config.disks[0].clone())).await;
    assert!(matches!(added, Err(AddDiskError::Hangs(_))), "{added:?}");

    drop(hanging);
    scene.probe_until(None).await;
    assert!(scene.first.is_serving());
}

#[tokio::test]
async fn a_removal_that_was_given_up_is_not_done_later() {
    let scene = Scene::start().await;
    let there = Vec::from_iter(scene.chunks_on(scene.first.id(), 2).await.iter().map(VerifiedChunk::address));
    let remove = |address| scene.spawn(async move |store| store.remove(address, || Box::new(|_| true)).await);

    let hanging = scene.node.disk.hang(DiskOp::Write, "/disk-1/packs");
    let under_way = remove(there[0]);
    until(|| hanging.waiting() == 1).await;
    let queued = remove(there[1]);
    scene.probe_until(Some(Hang::Writes)).await;
    for removal in [under_way, queued] {
        assert!(matches!(soon(removal).await.unwrap(), Err(AppendError::Failed(_))));
    }

    drop(hanging);
    scene.probe_until(None).await;
    // This one goes through the queue behind the other.
    assert_eq!(scene.store.remove(there[1], || Box::new(|_| false)).await, Ok(RemoveOutcome::Kept));
    assert_eq!(scene.store.lacking(there.clone()).await, [there[0]]);
}

#[tokio::test]
async fn a_stop_does_not_wait_for_ever_for_a_disk() {
    let Scene { node, server, store, first, .. } = Scene::start().await;
    drop((store, first));
    let hanging = node.disk.hang(DiskOp::Write, "/disk-1/clean");
    let stopping = tokio::spawn(server.stop());
    until(|| hanging.waiting() == 1 && node.disk.exists("/disk-2/clean".as_ref()).unwrap()).await;
    node.clock.advance(30_000);
    soon(stopping).await.unwrap();
}

/// The first fragment of a disk has its identity written, by a reader.
#[tokio::test]
async fn a_write_that_hangs_outside_of_a_pack_is_noticed_too() {
    let scene = Scene::start().await;
    let hanging = scene.node.disk.hang(DiskOp::Write, "/disk-1/volume.identity");
    let fragment = |number| PackedChunk::new(chunk(number, 1_000), false).stripe("2+1".parse().unwrap()).fragment(0);
    let put = |one| scene.spawn(async move |store| store.put(one, Stamp(1)).await);
    let puts = Vec::from_iter((0..40).map(fragment).map(put));
    until(|| hanging.waiting() == 1).await;
    scene.node.clock.advance(5_000);
    assert!(scene.first.report().slow);
    scene.probe_until(Some(Hang::Writes)).await;
    for put in puts {
        assert_eq!(soon(put).await.unwrap().unwrap().volume, scene.second);
    }
}
