//! The chunk plane in simulation: whole chunkservers, with their stores, heartbeats, rounds, collection and scrub, as they run in
//! a process, on disks that lose what was not synced, over a network that loses, delays and repeats. One seed, one run.
//!
//! Clients upload the same few chunks again and again, read and remove them. Meanwhile nodes lose power, also in the middle of a
//! write, stop and come back; are cut off in one direction or both; rings change; disks fill up, fail and rot; clocks jump. All
//! the time each rule of [`checks`] holds. Then everything heals: every node must come to hold what it owns and nothing else,
//! and every file must be read as it was written.
//!
//! Every fifth seed has a code ([`layout`]). There clients write stripes, a gateway converts chunks whenever the code changes, disks
//! are also lost, unplugged, drained and replaced ([`disk_faults`]), and the rules of [`stripe_checks`] hold as well.
//!
//! Everything runs on one thread, in virtual time, and every choice is drawn from the seed: a run can be repeated. Masters are a
//! state that does not fail ([`masters`]), for how they fail is simulated in `master/src/raft/sim`; clients are as simple as the
//! protocol lets them be ([`client`]).

mod checks;
mod client;
mod clock;
mod disk_faults;
mod disks;
mod faults;
mod layout;
mod machine;
mod masters;
mod network;
mod record;
mod scenarios;
mod seeds;
mod stripe_checks;

use cairn_common::chunk::{ChunkAddress, VerifiedChunk};
use cairn_common::ids::NodeId;
use cairn_common::seam::Random as _;
use cairn_common::sim::SeededRandom;
use cairn_common::stripe::{Stripe, StripeId};
use client::Client;
use clock::Timeline;
use disk_faults::DiskFaultRates;
use faults::{FaultRates, Rot, Strike};
use layout::Layout;
use machine::Machine;
use masters::Masters;
use network::{Network, NetworkFaultRates};
use record::{Event, SimRecord};
use std::collections::BTreeMap;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex};
use std::time::Duration;

const CLIENTS_COUNT: u32 = 3;
/// Space of a node's disks together, in bytes.
const DISKS_BYTES: u64 = 1 << 30;
/// Time between two looks at everything.
const STEP_MS: u64 = 250;
/// How long faults go on.
const FAULTY_MS: u64 = 60_000;
/// How long the plane has to come to rest afterwards.
const HEAL_MS: u64 = 300_000;

/// What a run did.
#[derive(Debug, PartialEq, Eq)]
struct Report {
    commits: u64,
    reads: u64,
    crashes: u64,
    rings: u64,
    strikes: u64,
    collected: u64,
    conversions: u64,
    drains: u64,
    unplugged: u64,
    /// Fragments that repair has put beside another of their stripe.
    beside: u64,
    /// Over everything that happened, in order.
    trace: [u8; 32],
}

/// A run.
struct Plane {
    timeline: Timeline,
    random: Arc<SeededRandom>,
    record: SimRecord,
    weather: FaultRates,
    disk_weather: DiskFaultRates,
    layout: Layout,
    chunks: Vec<VerifiedChunk>,
    /// All that clients have made.
    stripes: Mutex<BTreeMap<StripeId, Stripe>>,
    masters: Arc<Masters>,
    network: Arc<Network>,
    machines: Mutex<BTreeMap<NodeId, Machine>>,
    /// Replicas of which a bit was flipped.
    rotten: Mutex<BTreeMap<(NodeId, ChunkAddress), Rot>>,
    struck: Mutex<Option<Strike>>,
    /// Nodes without free space, and until when.
    full: Mutex<BTreeMap<NodeId, u64>>,
    over: AtomicBool,
}

/// Runs one seed. An error says which rule was broken.
fn run(seed: u64) -> Result<Report, String> {
    run_with(seed, if seed % 5 == 4 { Layout::with_code } else { Layout::with_replicas })
}

/// The same with a code or without, whatever the seed.
fn run_with(seed: u64, layout: fn(&SeededRandom) -> Layout) -> Result<Report, String> {
    simulate(seed, layout, Plane::live)
}

/// Runs `story` in virtual time, once all nodes have come up.
fn simulate<T>(
    seed: u64,
    layout: fn(&SeededRandom) -> Layout,
    story: impl AsyncFnOnce(Arc<Plane>) -> Result<T, String>,
) -> Result<T, String> {
    let timeline = Timeline::default();
    let idle = timeline.clone();
    let runtime = tokio::runtime::Builder::new_current_thread().on_thread_park(move || idle.go_on()).build();
    runtime.expect("a runtime without threads and I/O").block_on(async move {
        let plane = Plane::new(seed, layout, timeline);
        plane.become_whole().await?;
        story(plane).await
    })
}

impl Plane {
    fn new(seed: u64, layout: fn(&SeededRandom) -> Layout, timeline: Timeline) -> Arc<Plane> {
        let random = Arc::new(SeededRandom::new(seed));
        let record = SimRecord::new(&timeline);
        let one_of = |choices: &[u64]| choices[random.below(choices.len() as u64) as usize];
        let roughness = NetworkFaultRates {
            lose: one_of(&[0, 60, 20]),
            repeat: one_of(&[0, 30, 10]),
            delay_ms: one_of(&[5, 100, 1_500]),
        };
        let weather = FaultRates {
            crash: one_of(&[0, 120, 40]),
            cut: one_of(&[0, 150, 60]),
            ring: one_of(&[0, 150, 50]),
            strike: one_of(&[0, 60, 20]),
            full: one_of(&[0, 0, 150]),
            clock: one_of(&[0, 200]),
        };
        let scrub_pause = Duration::from_secs(one_of(&[60, 1 << 20, 1 << 20, 1 << 20]));
        let layout = layout(&random);
        let disk_weather = if layout.has_code() { DiskFaultRates::draw(&random) } else { DiskFaultRates::default() };
        let network = Arc::new(Network {
            timeline: timeline.clone(),
            random: Arc::clone(&random),
            record: record.clone(),
            roughness,
            calm: AtomicBool::new(true),
            cut: Mutex::default(),
            reach: Mutex::default(),
        });
        let machines =
            (1..=layout.nodes).map(NodeId).map(|id| (id, Machine::new(id, seed, &layout, scrub_pause))).collect();
        Arc::new(Plane {
            masters: Arc::new(Masters::new(&timeline, &layout)),
            timeline,
            random,
            record,
            weather,
            disk_weather,
            chunks: layout.chunks(),
            layout,
            stripes: Mutex::default(),
            network,
            machines: Mutex::new(machines),
            rotten: Mutex::default(),
            struck: Mutex::default(),
            full: Mutex::default(),
            over: AtomicBool::new(false),
        })
    }

    fn nodes(&self) -> Vec<NodeId> {
        (1..=self.layout.nodes).map(NodeId).collect()
    }

    fn chunk(&self, address: &ChunkAddress) -> &VerifiedChunk {
        self.chunks.iter().find(|chunk| chunk.address() == *address).expect("one of ours")
    }

    async fn become_whole(&self) -> Result<(), String> {
        let end_ms = self.timeline.now_ms() + HEAL_MS;
        while !self.is_whole() {
            if self.timeline.now_ms() > end_ms {
                return Err("it does not become whole".to_owned());
            }
            self.step().await?;
        }
        Ok(())
    }

    async fn live(self: Arc<Plane>) -> Result<Report, String> {
        self.set_calm(false);
        let mut clients = Vec::new();
        if self.layout.has_code() {
            self.set_code();
            clients.push(tokio::spawn(Client::new(&self, 0).convert_chunks()));
        }
        clients.extend((0..CLIENTS_COUNT).map(|number| tokio::spawn(Client::new(&self, number).run())));
        let end_ms = self.timeline.now_ms() + FAULTY_MS;
        while self.timeline.now_ms() < end_ms {
            self.faults();
            self.step().await?;
        }
        self.heal();
        for client in clients {
            client.await.map_err(|error| format!("a client broke an invariant of the code: {error}"))?;
        }
        self.come_to_rest().await?;
        self.find_rot().await;
        self.come_to_rest().await?;
        let reader = Client::new(&self, CLIENTS_COUNT);
        let files: Vec<_> = self.masters.lock().files.keys().copied().collect();
        for file in files {
            if !reader.read(file).await {
                return Err(format!("file {file} cannot be read when all is well"));
            }
        }
        self.record.check()?;
        Ok(self.report())
    }

    /// Some time goes by; what follows from it is looked at.
    async fn step(&self) -> Result<(), String> {
        self.timeline.sleep_ms(STEP_MS).await;
        self.follow();
        self.masters.keep_house();
        for node in self.nodes() {
            let returned = {
                let mut machines = self.machines.lock().unwrap();
                let machine = machines.get_mut(&node).expect("one of ours");
                machine.start_if_due(&self.masters, &self.network);
                machine.has_started(&self.network).map_err(|error| format!("{node} does not start: {error}"))?
            };
            if returned {
                self.check_return(node);
            }
        }
        self.check_copies();
        let now = self.masters.now();
        self.machines.lock().unwrap().values_mut().for_each(|machine| machine.remember(now));
        self.check_arrivals();
        self.check_stripes();
        self.record.check()
    }

    fn set_calm(&self, calm: bool) {
        self.network.calm.store(calm, std::sync::atomic::Ordering::Relaxed);
    }

    /// Nothing goes wrong any more, and clients end.
    fn heal(&self) {
        self.set_calm(true);
        self.over.store(true, std::sync::atomic::Ordering::Relaxed);
        self.masters.announce();
        for node in self.nodes() {
            self.empty(node);
            let mut machines = self.machines.lock().unwrap();
            let machine = machines.get_mut(&node).expect("one of ours");
            machine.disk.heal();
            machine.disk.cut_power_at(u64::MAX, cairn_common::sim::disk::PowerCut::Before);
            machine.off_ms.store(0, std::sync::atomic::Ordering::Relaxed);
            machine.down_until = 0;
        }
    }

    async fn come_to_rest(&self) -> Result<(), String> {
        self.masters.end_windows();
        let end_ms = self.timeline.now_ms() + HEAL_MS;
        while let Some(unrest) = self.unrest().or_else(|| self.layout.has_code().then(|| self.unrest_of_stripes())?) {
            if self.timeline.now_ms() > end_ms {
                return Err(format!("it does not come to rest: {unrest}{}", self.describe_disks()));
            }
            self.repair_machines();
            self.step().await?;
        }
        Ok(())
    }

    /// What a scrub would find.
    async fn find_rot(&self) {
        let rotten: Vec<(NodeId, ChunkAddress)> = self.rotten.lock().unwrap().keys().copied().collect();
        for (node, address) in rotten {
            let service = self.network.reach.lock().unwrap().get(&node).map(|reach| Arc::clone(&reach.service));
            if let Some(service) = service {
                let _ = service.store().verify(address).await;
            }
        }
    }

    fn report(&self) -> Report {
        let machines = self.machines.lock().unwrap();
        let collected = machines.values().map(|machine| self.masters.collected(machine.id)).sum();
        Report {
            commits: self.record.count(Event::Commit),
            reads: self.record.count(Event::Read),
            crashes: self.record.count(Event::Crash),
            rings: self.record.count(Event::Ring),
            strikes: self.record.count(Event::Fault),
            collected,
            conversions: self.record.count(Event::Converted),
            drains: self.record.count(Event::Drain),
            unplugged: self.record.count(Event::Unplug),
            beside: self.record.count(Event::Beside),
            trace: self.record.trace(),
        }
    }
}
