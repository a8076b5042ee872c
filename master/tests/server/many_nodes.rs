//! A thousand imitated chunkservers against one real master. The short list has forty.
//!
//! It asserts counts and bytes. The times that it prints are for docs/performance.md.

use super::receipts::{LENGTH, file_of};
use super::{Talk, admin, ask, bucket, start};
use cairn_common::auth::{ClusterKey, JoinToken, Receipt, Secret, TokenKeys};
use cairn_common::chunk::ChunkAddress;
use cairn_common::file::Condition;
use cairn_common::ids::{BootCount, Epoch, Generation, KeyId, NodeId, TenantId, VolumeId, WindowId};
use cairn_common::limits::LIKELY_NODES_MAX;
use cairn_common::membership::{Membership, Node, Roles};
use cairn_common::name::FilePath;
use cairn_common::ring::Ring;
use cairn_common::seam::{Clock as _, SystemClock};
use cairn_common::version::VersionSelector;
use cairn_common::wire::command::{Command, CommandOutput};
use cairn_common::wire::master::{
    Actor, Call as _, CallContext, CallOptions, Caller, GetRange, Heartbeat, Master as _, MasterCall, MasterError,
    MasterReply, MasterRequest, VolumeReport, call, newer_membership,
};
use cairn_common::wire::{Extensible, encode};
use cairn_master::MasterServer;
use std::time::Duration;

const DISKS: usize = 12;
/// Nodes that start between two heartbeats of the others.
const RESTARTS_AT_ONCE: usize = 20;

/// What a chunkserver says to the masters, and what it remembers of their answers.
pub(super) struct Imitation {
    pub(super) node: NodeId,
    pub(super) boot: BootCount,
    pub(super) volumes: Vec<VolumeId>,
    pub(super) zone: String,
    revision: u64,
    epoch: Epoch,
}

pub(super) fn address_of(number: u32) -> String {
    format!("http://127.0.0.1:1/{number}")
}

impl Imitation {
    pub(super) async fn join(server: &MasterServer, number: u32) -> Imitation {
        Imitation::join_zone(server, number, format!("rack-{}", number % 25)).await
    }

    pub(super) async fn join_zone(server: &MasterServer, number: u32, zone: String) -> Imitation {
        let token = call::CreateJoinToken.send(server, &admin()).await.unwrap();
        let joiner = Caller::Joiner(token.parse::<JoinToken>().unwrap().id);
        let (name, roles) = (format!("node-{number}"), Roles { chunkserver: true, ..Roles::default() });
        let join = MasterRequest::Join { name, zone: zone.clone(), weight: 100, address: address_of(number), roles };
        let MasterReply::Joined(joined) = ask(server, &joiner, join).await.unwrap() else { panic!() };
        let mut new = Imitation {
            node: joined.node,
            boot: BootCount(0),
            volumes: Vec::new(),
            zone,
            revision: 0,
            epoch: Epoch(0),
        };
        new.start(server).await;
        new
    }

    /// The chunkservers that have joined a cluster.
    pub(super) fn all_of(membership: &Membership) -> Vec<Imitation> {
        let imitation = |node: &Node| {
            let volumes = node.volumes.keys().copied().collect();
            Imitation { node: node.id, boot: node.boot, volumes, zone: node.zone.clone(), revision: 0, epoch: Epoch(0) }
        };
        membership.nodes.values().filter(|node| node.roles.chunkserver).map(imitation).collect()
    }

    /// Its answer to an upload of `length` bytes.
    pub(super) fn receipt(&self, address: &ChunkAddress, length: u32, window: WindowId) -> Receipt {
        let key = ClusterKey::new(Secret::new([7; 32])).node_key(Generation(1), self.node);
        TokenKeys::new(KeyId(1), self.node, &key).receipt(address, length, self.volumes[0], self.boot, window)
    }

    pub(super) async fn start(&mut self, server: &MasterServer) {
        let node = self.node;
        let write =
            async |command| call::Write { session: None, command }.send(server, &Caller::Node(node)).await.unwrap();
        let volumes = self.volumes.iter().map(|volume| (*volume, self.boot)).collect();
        let new_disks = (self.volumes.len()..DISKS).map(|disk| format!("disk-{disk}")).collect();
        let (address, zone) = (address_of(node.0), self.zone.clone());
        let booted = write(Command::Boot { node, address, weight: 100, zone, volumes, new_disks }).await;
        let CommandOutput::Boot { boot, new_volumes, .. } = booted else { panic!("{booted:?}") };
        self.boot = boot;
        self.volumes.extend(new_volumes);
        write(Command::ConfirmBoot { node, boot, volumes: self.volumes.clone() }).await;
    }

    async fn ask(&self, server: &MasterServer, request: MasterRequest, set: fn(&mut CallOptions)) -> MasterReply {
        let mut context = CallContext::default();
        set(&mut context.options);
        let actor = Some(Actor::Context(context));
        server.call(&Caller::Node(self.node), MasterCall { actor, request }).await.unwrap()
    }

    /// Sends a heartbeat and follows the membership. Returns the bytes of that.
    async fn beat(&mut self, server: &MasterServer) -> usize {
        self.beat_with(server, |_| ()).await
    }

    /// The same with a heartbeat that `change` has made of a healthy one.
    pub(super) async fn beat_with(&mut self, server: &MasterServer, change: impl FnOnce(&mut Heartbeat)) -> usize {
        let report = |volume: &VolumeId| VolumeReport {
            volume: *volume,
            label: "disk".to_owned(),
            capacity_bytes: 1 << 40,
            used_bytes: 0,
            free_bytes: 1 << 40,
            chunks: 0,
            damaged: 0,
            fault: None,
            draining: false,
            slow: false,
            oldest_slot_ms: 0,
        };
        let mut heartbeat =
            Heartbeat { volumes: self.volumes.iter().map(report).collect(), ..Heartbeat::diskless(self.boot) };
        (heartbeat.upkeep.complete, heartbeat.upkeep.emptied) = (self.epoch, self.epoch);
        change(&mut heartbeat);
        let answer = self.ask(server, MasterRequest::Heartbeat(heartbeat), |_| ()).await;
        let MasterReply::HeartbeatAck { revision, .. } = answer else { panic!("{answer:?}") };
        if revision == self.revision {
            return 0;
        }
        let request = MasterRequest::Membership { revision: self.revision };
        let answer = self.ask(server, request, |options| options.membership_changes = true).await;
        match &answer {
            MasterReply::MembershipChanges(Extensible(changes)) => self.revision = changes.revision,
            MasterReply::Membership(Some(whole)) => (self.revision, self.epoch) = (whole.revision, whole.epoch()),
            other => panic!("{other:?}"),
        }
        encode(&answer).len()
    }
}

pub(super) async fn membership(server: &MasterServer) -> Membership {
    newer_membership(server, &admin(), None).await.unwrap().unwrap().0
}

/// All report until one ring has them all. Returns it.
pub(super) async fn settle(server: &MasterServer, nodes: &mut [Imitation]) -> Membership {
    for _ in 0..600 {
        let now = membership(server).await;
        let is_settled = now.rings.len() == 1 && now.rings[0].members.len() == nodes.len();
        for node in nodes.iter_mut() {
            // Some thousand copies of the whole membership would only make the test long.
            (node.revision, node.epoch) = (now.revision, now.epoch());
            node.beat(server).await;
        }
        if is_settled {
            return now;
        }
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
    panic!("the earlier rings are not retired");
}

/// One node, and its chunk of the file `photos/first`. While no chunk is stored, every node that joins gets a ring at once. With one, those beyond
/// the kept rings share the next.
pub(super) async fn with_first_chunk(server: &MasterServer) -> (Vec<Imitation>, ChunkAddress) {
    let node = Imitation::join(server, 2).await;
    let mut talk = Talk::open(server, admin()).await;
    talk.say(bucket("photos")).await.unwrap();
    let CommandOutput::Window { window, .. } = talk.say(Command::OpenWindow).await.unwrap() else { panic!() };
    let chunk = ChunkAddress::of(TenantId::FIRST.domain(), &[5; LENGTH as usize]);
    talk.say(file_of("first", chunk, vec![node.receipt(&chunk, LENGTH, window)])).await.unwrap();
    (vec![node], chunk)
}

/// Nodes join until one ring has `size`.
pub(super) async fn grow(server: &MasterServer, nodes: &mut Vec<Imitation>, size: usize) {
    let clock = SystemClock::new();
    let begun = clock.monotonic();
    while nodes.len() < size {
        nodes.push(Imitation::join(server, nodes.len() as u32 + 2).await);
    }
    let joined = clock.monotonic();
    settle(server, nodes).await;
    println!("joining took {:.1?}, and their ring {:.1?}", joined - begun, clock.monotonic() - joined);
}

/// The result of the last of many calls, and the microseconds of one in the quickest of ten rounds.
async fn timed<T>(calls: u32, mut work: impl AsyncFnMut() -> T) -> (T, f64) {
    let (clock, mut quickest) = (SystemClock::new(), Duration::MAX);
    for _ in 0..10 {
        let begun = clock.monotonic();
        for _ in 0..calls {
            std::hint::black_box(work().await);
        }
        quickest = quickest.min(clock.monotonic() - begun);
    }
    (work().await, quickest.as_secs_f64() * 1e6 / f64::from(calls))
}

/// Checks and prints what the cluster costs at its present size.
async fn measure(server: &MasterServer, nodes: &mut [Imitation], chunk: ChunkAddress) {
    let (whole, count) = (settle(server, nodes).await, nodes.len());
    let ring = Ring::new(whole.rings[0].clone()).unwrap();
    let (owners, placing) =
        timed(10_000, async || Vec::from_iter(ring.owners(std::hint::black_box(chunk).slot(), 3))).await;

    let (path, version) = (FilePath::new("photos", "first").unwrap(), VersionSelector::Current);
    let open = MasterRequest::Open { path, version, condition: Condition::default(), range: GetRange::All };
    let (opened, opening) = timed(100, async || ask(server, &admin(), open.clone()).await.unwrap()).await;
    assert!(encode(&opened).len() < 1024, "opening a file names a few nodes");
    let locate = call::LocateChunks { path: FilePath::new("photos", "first").unwrap(), version, offset: 0 };
    let located = locate.send(server, &admin()).await.unwrap().entries.remove(0);
    assert!(located.tokens.len() <= LIKELY_NODES_MAX + 1, "a page of a thousand such chunks must fit into a frame");

    let owner = nodes.iter_mut().find(|it| it.node == owners[0]).unwrap();
    let (_, beating) = timed(20, async || owner.beat(server).await).await;
    let place = async |set| owner.ask(server, MasterRequest::Placement { chunks: vec![chunk; 16] }, set).await;
    let named = |reply: &MasterReply| {
        let placed = call::Placement::reply(reply.clone()).unwrap().chunks.remove(0).unwrap();
        Vec::from_iter(placed.nodes.into_iter().map(|(node, _)| node))
    };
    let (likely, likely_us) = timed(2, async || place(|options| options.likely_nodes = true).await).await;
    let (all, all_us) = timed(2, async || place(|_| ()).await).await;
    assert_eq!(named(&likely), Vec::from_iter(ring.owners(chunk.slot(), LIKELY_NODES_MAX).skip(1)));
    assert_eq!(named(&all), ring.preference(chunk.slot())[1..]);

    println!(
        "{count} nodes: three owners {placing:.3} µs, opening a file {opening:.1} µs, a heartbeat {beating:.1} µs"
    );
    for (which, reply, us) in [("likely", likely, likely_us), ("all", all, all_us)] {
        println!("  a chunk to repair, {which} nodes: {:.1} µs, {} bytes", us / 16.0, encode(&reply).len() / 16);
    }
    println!("  the whole membership: {} bytes", encode(&whole).len());

    let mut context = CallContext::default();
    context.options.empty_metrics = true;
    let check = MasterCall { actor: Some(Actor::Context(context)), request: MasterRequest::Metrics };
    assert_eq!(server.call(&admin(), check.clone()).await, Ok(MasterReply::Metrics(String::new())));
    assert_eq!(server.call(&Caller::Anonymous, check).await, Err(MasterError::Denied));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_grows_and_is_restarted_node_by_node() {
    let count = if std::env::var_os("CAIRN_SHORT").is_some() { 40 } else { 1000 };
    let (folder, clock) = (tempfile::tempdir().unwrap(), SystemClock::new());
    let server = start(folder.path()).await;
    let (mut nodes, chunk) = with_first_chunk(&server).await;
    for size in [9, count] {
        grow(&server, &mut nodes, size).await;
        measure(&server, &mut nodes, chunk).await;
    }

    let before = membership(&server).await;
    let (mut followed, mut bytes, mut starting) = (before.clone(), 0, Duration::ZERO);
    for first in (0..count).step_by(RESTARTS_AT_ONCE) {
        for node in &mut nodes[first..first + RESTARTS_AT_ONCE] {
            let begun = clock.monotonic();
            node.start(&server).await;
            starting += clock.monotonic() - begun;
        }
        for node in &mut nodes {
            bytes += node.beat(&server).await;
        }
        followed = newer_membership(&*server, &admin(), Some((&followed, None))).await.unwrap().unwrap().0;
    }
    let after = membership(&server).await;
    assert!(followed == after, "one who takes the changes has the whole");
    assert!(after.rings == before.rings, "no chunk moves");
    assert!(nodes.iter().all(|it| after.nodes[&it.node].boot == BootCount(2) && it.revision == after.revision));
    let each = bytes / count / count;
    println!(
        "a start takes the master {:.1?}, and each other node fetches {each} bytes for it",
        starting / count as u32
    );
    assert!(each < 1024, "{each} bytes");
    assert_eq!(call::Status.send(&*server, &admin()).await.unwrap().heartbeats.len(), count);
    server.stop().await;
}
