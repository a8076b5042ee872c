//! Putting a process together, and taking it apart.
//!
//! The order matters: listeners first, so that a port in use is known before anything is changed; identity; the master, so that
//! the others can ask it; the node port, without which masters do not hear each other; the chunkserver, which needs a master to
//! start; the gateway, which is a client of both. Shutdown runs in reverse: no call reaches a part that has ended.

use super::added_disks::{self, DiskFrames};
use super::addresses;
use super::audit_log::AuditLog;
use super::backup_sources;
use super::backups::{BackupMarks, BackupTask};
use super::bring_up::{Started, start_with_masters};
use super::cluster;
use super::hanging_disks;
use super::identity::{DataFolder, Identity};
use super::join;
use super::known_masters::{self, MastersFollower};
use super::late_routes::LateRoutes;
use super::local_master::{LocalMaster, LocalMasterFrames};
use super::lost_state;
use super::modes;
use super::node_keys::NodeKeysFollower;
use super::node_metrics::NodeMetrics;
use super::outages::Outages;
use super::ports::{NodePort, Ports, RoleHandler};
use super::readiness::ReadinessCheck;
use super::ready;
use super::report;
use super::settings::RoleSettings;
use super::tls::{self, OwnCertificates, Slots, TrustingTransport};
use super::upkeep_master::UpkeepMaster;
use super::vault;
use super::welcome;
use cairn_chunkserver::Chunkserver;
use cairn_client::{Client, ClientConfig, LocalNode};
use cairn_common::auth::NodeKey;
use cairn_common::lifecycle::DayLength;
use cairn_common::listen::{
    FrameService, Health, Listener, ProcessMetrics, Shutdown, detailed_health_routes, frames_route, install_metrics,
};
use cairn_common::net::RemoteMaster;
use cairn_common::net::handshake::{PeerCredential, SecretSlot};
use cairn_common::seam::{Clock, Disk, OsRandom, Random, RealDisk, SystemClock, Transport};
use cairn_common::wire::chunk::ChunkService;
use cairn_common::wire::master::{Caller, Master};
use cairn_gateway::{Gateway, GatewayOptions};
use cairn_master::{MasterConfig, MasterSeams, MasterServer};
use std::path::Path;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::sync::Notify;
use tokio::task::JoinSet;

/// How long running requests may take to finish when the process ends.
const GRACE: Duration = Duration::from_secs(20);
/// How long a request waits at a gateway that is starting.
const START_PATIENCE: Duration = Duration::from_secs(5);
/// Chunks that a gateway has in flight for one upload. Each takes memory here and on its replicas' nodes, which are near.
const UPLOAD_CHUNKS: usize = 3;

/// What every part of the process shares.
pub(super) struct Shared {
    pub(super) settings: RoleSettings,
    pub(super) clock: Arc<dyn Clock>,
    pub(super) random: Arc<dyn Random>,
    pub(super) transport: Arc<dyn Transport>,
    /// The same, to say whom it trusts.
    pub(super) trust: Arc<TrustingTransport>,
    /// What this node may have to prove itself with instead of the key that it began with.
    pub(super) next_secret: SecretSlot,
    /// Makes this process check its certificates immediately.
    pub(super) certificates_changed: Notify,
    /// Base URL under which others reach this process; `None`: none do.
    pub(super) node_url: Option<String>,
    /// What identifies this process among the cluster's nodes.
    pub(super) address: String,
    pub(super) outages: Outages,
    shutdown: Shutdown,
    health: Health,
}

/// Runs until `shutdown` begins. `health` says how it is.
pub(super) async fn serve(mut settings: RoleSettings, shutdown: Shutdown, health: Health) -> anyhow::Result<()> {
    let metrics = install_metrics().map_err(anyhow::Error::msg)?;
    let clock = Arc::new(SystemClock::new());
    anyhow::ensure!(
        cairn_common::stripe::is_parity_right(),
        "this machine computes wrong parity, so nothing is stored with it: check its processor and memory, and report this with their names"
    );
    cluster::check_required(&settings)?;
    hanging_disks::watch([&settings.data].into_iter().chain(&settings.disks).cloned().collect(), hanging_disks::log);
    let data = DataFolder::wait_for(&RealDisk, &settings.data, &*clock).await?;
    added_disks::include(&mut settings)?;
    cluster::check_first_start(&settings, &data)?;
    modes::narrow(&settings.data);
    ready::remove(&data)?;
    let slots = Slots::new(&settings, clock.wall_ms())?;
    let ports = Ports::bind(&settings, &slots).await?;
    for disk in &settings.disks {
        make_folder(disk);
        modes::narrow(disk);
    }
    added_disks::warn_of_shared(&settings.disks);
    join::trust_as_the_token_says(&settings, &data)?;
    let trust = Arc::new(TrustingTransport::new(&settings, &data)?);
    let shared = Shared {
        transport: Arc::clone(&trust) as Arc<_>,
        trust,
        next_secret: SecretSlot::default(),
        certificates_changed: Notify::new(),
        settings,
        clock,
        random: Arc::new(OsRandom),
        node_url: ports.node_url.clone(),
        address: ports.address.clone(),
        outages: Outages::default(),
        shutdown: shutdown.clone(),
        health,
    };
    let identity = cluster::identity(&shared, &data).await?;
    shared.next_secret.set(identity.next_key.as_ref().map(NodeKey::handshake));
    let remote = remote_masters(&shared, &data, &identity)?;
    let own = own_certificates(&shared, &identity, &slots, Arc::clone(&remote));
    if let Some(own) = &own {
        own.begin(&data, &shutdown).await?;
        // Now it is known whom the cluster trusts.
        shared.trust.renew(&shared.settings, &data)?;
    }
    let (name, caches) = (&shared.settings.name, shared.settings.caches);
    let (cache_mib, read_cache_mib) = (caches.bytes_of(shared.settings.roles) >> 20, caches.read_bytes >> 20);
    tracing::info!(cluster = %identity.cluster, node = %identity.node, name, cache_mib, read_cache_mib, "starting");
    let files = shared.settings.tls.as_ref().zip(slots.public.as_ref());
    let stopping = tokio::select! {
        biased;
        stopping = run(&shared, &data, &identity, remote, ports, (metrics, slots.clone())) => stopping,
        failed = tls::keep_fresh(own.as_ref(), files, &data, &shared) => {
            failed
        }
    };
    ready::remove(&data)?;
    stopping?;
    tracing::info!("ended");
    Ok(())
}

/// The certificates of a process that gets them from the cluster.
fn own_certificates(
    shared: &Shared,
    identity: &Identity,
    slots: &Slots,
    masters: Arc<RemoteMaster>,
) -> Option<OwnCertificates> {
    let slot = slots.node.clone().filter(|_| shared.settings.tls_self_signed)?;
    let seams = (Arc::clone(&shared.clock), Arc::clone(&shared.random));
    let settings = (&shared.settings, shared.node_url.as_deref());
    Some(OwnCertificates::new(settings, identity, slot, masters, seams))
}

/// A directory that cannot be created is a failed disk; the chunkserver reports it, and continues with the others.
fn make_folder(disk: &Path) {
    if let Err(error) = RealDisk.create_dir_all(disk) {
        tracing::error!(%error, disk = %disk.display(), "cannot use a disk");
    }
}

async fn run(
    shared: &Shared,
    data: &DataFolder,
    identity: &Identity,
    remote: Arc<RemoteMaster>,
    ports: Ports,
    metrics: (ProcessMetrics, Slots),
) -> anyhow::Result<()> {
    let mut serving = JoinSet::new();
    let url = |port: &Option<Listener>| port.as_ref().map(Listener::base_url).transpose();
    let (node, website) = (shared.node_url.clone(), url(&ports.website)?);
    let addresses = ready::Addresses { node, s3: url(&ports.s3)?, api: url(&ports.api)?, website };
    let [of_node, of_api] =
        [&ports.node, &ports.api].map(|asked| addresses::route(&shared.settings, &ports, asked.as_ref()));
    // From now on these ports can be asked how this node is.
    let (s3, api) = (LateRoutes::default(), LateRoutes::default());
    for (port, routes) in [(ports.s3, &s3), (ports.api, &api)] {
        let chooser = routes.chooser(&shared.health, START_PATIENCE);
        if let Some(port) = port {
            serving.spawn(port.serve_chosen(chooser, shared.shutdown.clone(), GRACE));
        }
    }
    let node_port = Arc::new(NodePort::new(identity.cluster, identity.generation));
    if shared.settings.roles.chunkserver {
        node_port.set_backups(backup_sources::handler(identity, &shared.settings.disks));
    }
    let is_lost = lost_state::is_lost(&shared.settings, data, identity)?;
    let mut own = if is_lost { None } else { start_master(shared, data, identity).await? };
    own.iter().for_each(|own| remote.add_addresses(own.other_masters()));
    let serving_master = Arc::new(OnceLock::new());
    let audit_log = AuditLog::new(shared, data, identity);
    let serve_master = |own: &Arc<MasterServer>| {
        audit_log.start(own);
        let frames = Arc::new(LocalMasterFrames::new(Arc::clone(own), Arc::clone(&remote), identity.node));
        node_port.set_master(RoleHandler { handler: Arc::clone(&frames) as Arc<_>, verifier: frames });
        let _ = serving_master.set(Arc::clone(own));
    };
    own.iter().for_each(serve_master);
    let chunk_routes = LateRoutes::default();
    let master_url = shared.node_url.clone().filter(|_| own.is_some());
    let figures = NodeMetrics::new(metrics, Arc::clone(&shared.clock), master_url);
    if let Some(listener) = ports.node {
        let router = node_router(shared, &node_port, &chunk_routes, Arc::clone(&serving_master));
        let router = router.merge(figures.router()).merge(of_node);
        serving.spawn(listener.serve(router, shared.shutdown.clone(), GRACE));
    }
    if is_lost {
        let may_begin = tokio::select! {
            biased;
            () = shared.shutdown.begun() => false,
            may_begin = lost_state::may_begin_anew(shared, data, identity, &*remote) => may_begin?,
        };
        if may_begin {
            own = start_master(shared, data, identity).await?;
            own.iter().for_each(serve_master);
        }
    }
    if let Some(own) = &own {
        cluster::make_if_new(shared, data, own).await?;
    }
    figures.know_masters(&remote);
    let master: Arc<dyn Master> = match &own {
        Some(own) => Arc::new(LocalMaster::new(Arc::clone(own), Arc::clone(&remote))),
        None => Arc::clone(&remote) as Arc<_>,
    };
    let (node, clock, chosen) = (identity.node, Arc::clone(&shared.clock), Default::default());
    let of_chunkserver: Arc<dyn Master> = Arc::new(UpkeepMaster {
        node,
        master: Arc::clone(&master),
        own: own.clone(),
        remote: Arc::clone(&remote),
        clock,
        chosen,
    });
    let started = start_with_masters(shared, data, identity, &of_chunkserver, own.as_ref());
    // A start may wait for the end of an upgrade, which waits for this node's report.
    let late_reports = async {
        shared.clock.sleep(START_PATIENCE).await;
        report::run(shared, &*master, identity.node, own.as_deref(), None, None, Vec::new).await
    };
    let Started { chunkserver, boot, unfit } = tokio::select! {
        biased;
        started = started => started?,
        () = shared.shutdown.begun() => Started::default(),
        never = late_reports => never,
    };
    if let Some(chunkserver) = &chunkserver {
        if data.identity(&RealDisk)?.is_none() {
            // It was taken from the disks, and the masters have accepted it.
            data.store_identity(&RealDisk, identity)?;
        }
        chunkserver.set_keys(&identity.key, identity.next_key.as_ref());
        chunk_routes.set(chunkserver.router());
        node_port.set_chunkserver(RoleHandler { handler: chunkserver.frames(), verifier: chunkserver.verifier() });
        node_port.set_disks(DiskFrames::new(&shared.settings, identity, Some(chunkserver.adder()), &node_port));
        own.iter().for_each(|own| own.set_journal_disks(added_disks::for_journal(chunkserver.adder())));
    } else if !unfit.is_empty() {
        node_port.set_disks(DiskFrames::new(&shared.settings, identity, None, &node_port));
    }
    if let (Some(own), Some(pause)) = (&own, shared.settings.backup_pause) {
        let keeper = BackupTask {
            own: Arc::clone(own),
            master: Arc::clone(&master),
            node: identity.node,
            transport: Arc::clone(&shared.transport),
            clock: Arc::clone(&shared.clock),
            random: Arc::clone(&shared.random),
            pause,
            marks: BackupMarks::new(&shared.settings.disks, identity.cluster, cluster::joined(data)?.as_ref()),
        };
        serving.spawn(keeper.run(shared.shutdown.clone()));
    } else if own.is_some() {
        tracing::warn!(
            "--backup-pause 0: no automatic backups while this master leads. Make yours with `cairn admin backup FILE`"
        );
    }
    let mut gateway = None;
    if shared.settings.roles.gateway && !shared.shutdown.has_begun() {
        vault::start(shared, shared.shutdown.clone(), &mut serving).await?;
        let client = embedded_client(shared, identity, Arc::clone(&master), chunkserver.as_ref()).await?;
        let options = GatewayOptions {
            region: shared.settings.s3_region.clone(),
            signature_version_2: shared.settings.signature_version_2,
            new_bucket_ownership: shared.settings.new_bucket_ownership,
            base_domains: shared.settings.s3_domain.clone().into_iter().collect(),
            website_domain: shared.settings.website_domain.clone(),
            named_keys: shared.settings.named_keys.clone(),
            health: shared.health.clone(),
            metrics: Some(Arc::clone(&figures) as Arc<_>),
            ..GatewayOptions::default()
        };
        let made = Gateway::new(client.with_read_cache(shared.settings.caches.read_bytes), options);
        audit_log.set_gateway(&made);
        s3.set(made.s3_router());
        api.set(made.native_router().merge(of_api));
        if let Some(website) = ports.website {
            serving.spawn(website.serve(made.website_router(), shared.shutdown.clone(), GRACE));
        }
        let providers = made.clone().watch_providers();
        let (imports, shutdown) = (made.clone().run_imports(), shared.shutdown.clone());
        serving.spawn(async move {
            tokio::select! {
                biased;
                () = shutdown.begun() => {}
                never = imports => never,
                never = providers => never,
            }
        });
        let setting = client.view().coding().map(|it| it.setting).unwrap_or_default();
        if let Some(given) = shared.settings.code.filter(|given| *given != setting) {
            tracing::warn!(
                "--code {given} is only for a new cluster, and this one has {setting}. To convert it: cairn admin code set {given}"
            );
        }
        let (recoder, shutdown) = (client.clone(), shared.shutdown.clone());
        serving.spawn(async move {
            tokio::select! {
                biased;
                () = shutdown.begun() => {}
                never = recoder.convert_chunks() => never,
            }
        });
        gateway = Some((made, client));
    }
    let (clock, health) = (shared.clock.as_ref(), &shared.health);
    let readiness = ReadinessCheck { clock, master: &*master, own: own.as_deref(), node, boot, health };
    if !shared.shutdown.has_begun() {
        health.set(readiness.first().await);
        own.iter().for_each(|own| own.note_started());
        ready::write(data, &addresses)?;
        let console = addresses.api.as_ref().map(|api| format!("{api}/console/"));
        tracing::info!(node = ?addresses.node, s3 = ?addresses.s3, api = ?addresses.api, console, "ready");
        readiness.warn_unless_ready();
        welcome::print(data, &addresses);
    }
    let (own_master, identity) = (own.as_deref(), identity.clone());
    let chunks = chunkserver.as_ref();
    // Disks that are out of service, and that no heartbeat names.
    let unreported = || match chunks {
        Some(chunkserver) => chunkserver.faults().into_iter().filter(|fault| !fault.is_in_heartbeats()).collect(),
        None => unfit.clone(),
    };
    let keys = NodeKeysFollower { shared, data, identity, master: &*master, own: own_master, chunkserver: chunks };
    let client = gateway.as_ref().map(|(_, client)| client);
    let masters = MastersFollower { clock, data, node, remote: &remote, master: &*master, client, chunkserver: chunks };
    let is_replaced = tokio::select! {
        biased;
        is_replaced = until_the_end(shared, chunkserver.as_ref()) => is_replaced,
        never = keys.run() => never,
        never = masters.run() => never,
        never = readiness.run() => never,
        never = report::run(shared, &*master, node, own_master, chunks, gateway.as_ref().map(|(gateway, _)| gateway), unreported) => never,
    };

    while serving.join_next().await.is_some() {}
    audit_log.finish().await;
    if let Some((gateway, client)) = gateway {
        gateway.finish().await;
        client.close().await;
    }
    if let Some(chunkserver) = chunkserver {
        chunkserver.stop().await;
    }
    if let Some(own) = own {
        own.stop().await;
    }
    if is_replaced {
        // So that the supervisor restarts the process.
        anyhow::bail!(
            "the masters know another run of this node than this one. If they were restored from a backup, start this process again; if its \
             data directory was copied, run one of both"
        );
    }
    Ok(())
}

/// Waits for the signal to end, or for another process to take this node's place: `true`.
async fn until_the_end(shared: &Shared, chunkserver: Option<&Chunkserver>) -> bool {
    let fenced = async {
        match chunkserver {
            Some(chunkserver) => chunkserver.fenced().await,
            None => std::future::pending().await,
        }
    };
    tokio::select! {
        biased;
        () = shared.shutdown.begun() => false,
        () = fenced => {
            tracing::error!("the masters were restored, or another process runs as this node; this one ends");
            ready::stopping(Duration::ZERO);
            shared.health.stop(Duration::ZERO).await;
            shared.shutdown.begin();
            true
        }
    }
}

async fn start_master(
    shared: &Shared,
    data: &DataFolder,
    identity: &Identity,
) -> anyhow::Result<Option<Arc<MasterServer>>> {
    if !shared.settings.roles.master {
        return Ok(None);
    }
    if shared.settings.lifecycle_day != DayLength::default() {
        let seconds = shared.settings.lifecycle_day.ms() / 1000;
        tracing::warn!(
            seconds,
            "THIS IS A TEST: to lifecycles a day has so many seconds; they remove what they should keep"
        );
    }
    let joined = cluster::joined(data)?;
    let (disks, cluster_key) = (&shared.settings.disks, cluster::read_key(data)?);
    let backed_up = BackupMarks::new(disks, identity.cluster, joined.as_ref()).read(&cluster_key);
    let config = MasterConfig {
        folder: data.file("master"),
        node: identity.node,
        cluster: identity.cluster,
        generation: identity.generation,
        cluster_key,
        address: shared.node_url.clone(),
        backed_up,
        may_journal: shared.settings.roles.chunkserver && shared.settings.backup_pause.is_some(),
        joined,
        dead_after: shared.settings.dead_after,
        believe_clock: shared.settings.believe_clock,
        lifecycle_day: shared.settings.lifecycle_day,
        website_domain: shared.settings.website_domain.clone(),
        room: shared.settings.room,
        inline_budget: shared.settings.inline_budget,
        cache_bytes: shared.settings.caches.master_bytes,
    };
    let seams = MasterSeams {
        clock: Arc::clone(&shared.clock),
        random: Arc::clone(&shared.random),
        disk: Arc::new(RealDisk),
        transport: Arc::clone(&shared.transport),
        outside: tls::outside(&shared.transport),
    };
    let own = MasterServer::start(config, seams).await?;
    let given = shared.settings.join.clone().unwrap_or_default();
    own.introduce_itself(given.clone());
    own.end_when_superseded(given);
    Ok(Some(own))
}

/// The other masters: those that were given, those that this node last knew, and those that were there when it joined. More are learnt.
fn remote_masters(shared: &Shared, data: &DataFolder, identity: &Identity) -> anyhow::Result<Arc<RemoteMaster>> {
    let credential = PeerCredential { identity: Caller::Node(identity.node), secret: identity.key.handshake() };
    let masters = RemoteMaster::new(
        shared.settings.join.clone().unwrap_or_default(),
        Arc::clone(&shared.transport),
        Arc::clone(&shared.clock),
        Arc::clone(&shared.random),
        credential,
        Some(identity.cluster),
    )
    .keeping_addresses();
    let remembered = known_masters::remembered(data);
    if !remembered.is_empty() {
        masters.set_addresses(&remembered);
    }
    masters.add_addresses(cluster::other_masters(&shared.settings, data, identity)?);
    Ok(Arc::new(masters.with_next_secret(shared.next_secret.clone())))
}

/// The client that the gateway is, with everything in this process reached through memory.
async fn embedded_client(
    shared: &Shared,
    identity: &Identity,
    master: Arc<dyn Master>,
    chunkserver: Option<&Chunkserver>,
) -> anyhow::Result<Client> {
    let local = chunkserver.map(|chunkserver| LocalNode {
        node: identity.node,
        chunkserver: Arc::clone(chunkserver.service()) as Arc<dyn ChunkService>,
    });
    let config = ClientConfig { parallel: UPLOAD_CHUNKS, ..ClientConfig::new(Vec::<String>::new()) };
    let (caller, transport) = (Caller::Node(identity.node), Arc::clone(&shared.transport));
    Ok(Client::embedded(master, None, caller, local, transport, &config).await?)
}

/// Frames, health, and chunk bodies once the chunkserver has started: until then clients ask other nodes immediately.
fn node_router(
    shared: &Shared,
    node_port: &Arc<NodePort>,
    chunk_routes: &LateRoutes,
    own: Arc<OnceLock<Arc<MasterServer>>>,
) -> axum::Router {
    let service = FrameService {
        handler: Arc::clone(node_port) as Arc<_>,
        verifier: Arc::clone(node_port) as Arc<_>,
        clock: Arc::clone(&shared.clock),
        random: Arc::clone(&shared.random),
    };
    let chunks = chunk_routes.router(&shared.health, Duration::ZERO);
    // Only callers that can reach this port learn which masters are missing.
    let health = detailed_health_routes(shared.health.clone(), move || own.get()?.missing_majority());
    frames_route(service).merge(health).merge(chunks)
}
