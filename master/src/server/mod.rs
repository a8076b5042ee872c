//! A master that serves, on the store that keeps data: its directory, its threads, and their lifecycle. How it deals with the other masters is in
//! [`peer_status`], how it opens its data in [`open`], its connections in [`peer_connections`], what it answers in [`api`], and its background work
//! in [`tasks`].

mod api;
mod backup_log;
mod backup_status;
mod cluster_metrics;
mod coding;
mod config;
mod disk_reserve;
mod fetches;
mod figures;
mod group_alarms;
mod inline_budget;
mod introductions;
mod journal;
mod levels;
mod lifecycle;
mod log_retention;
mod machine;
mod majority;
mod master_metrics;
mod membership_steps;
mod monitor;
mod node_alarms;
mod node_reports;
mod open;
mod own_roles;
mod peer_connections;
mod peer_status;
mod peers;
mod periodic;
mod process_fence;
mod reclaim;
mod released;
mod restore;
mod stale_copy;
mod state_digests;
mod stores;
mod superseded;
mod survival;
mod sweep;
mod tasks;
mod time;
mod unattested;
mod webhooks;

use self::time::{CorrectedClock, StampClock, TrustedClock};
use crate::query::QueryError;
use crate::raft::{GroupError, GroupMembers, GroupStatus, LogStore as _, RaftMember};
use crate::state::{self, MembershipIndex};
use crate::store::key::ClockKey;
use crate::store::{MetaStore as _, MetaView, RocksMemory};
use api::{KeptMetrics, Keyring, Policies};
use arc_swap::ArcSwapOption;
use cairn_common::auth::{ClusterKey, Secret};
use cairn_common::coding::CodeSetting;
use cairn_common::ids::{ClusterId, Generation, NodeId, SessionId, Stamp, TenantId};
use cairn_common::lifecycle::DayLength;
use cairn_common::limits::BARRIER_TIMEOUT_MS;
use cairn_common::net::handshake::PeerCredential;
use cairn_common::seam::{Clock, Pool, Random, Transport};
use cairn_common::wire::Extensible;
use cairn_common::wire::coding::SetCode;
use cairn_common::wire::command::{Command, CommandOutput, CommandResult, Envelope, Grant, KeyRecord, Refusal, Rights};
use cairn_common::wire::feature_level;
use cairn_common::wire::master::{Caller, MasterError};
use disk_reserve::ReservedDisk;
use inline_budget::InlineBudget;
use journal::Journal;
use levels::UpgradeHold;
use machine::{StoreMachine, VisibleStamp};
use monitor::{ChunkserverMonitor, Heartbeats};
use node_reports::NodeReports;
use open::{last_ms, open_log, start_group};
use peers::{FetchedStates, SnapshotServer};
use periodic::BackgroundTasks;
use process_fence::ProcessFence;
use raft::eraftpb::{ConfChangeV2, ConfState};
use state_digests::Checkpoints;
use std::collections::BTreeMap;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use stores::Stores;
use webhooks::Webhooks;

pub use api::{MasterFrames, check_key_pair};
pub use backup_log::{LogPosition, LogRun};
pub use backup_status::{BackupStatus, BackupWork};
pub use config::{Bootstrap, MasterConfig, MasterSeams, StartError};
pub use journal::{
    JournalDisk, JournalDisks, JournalFile, JournalRecord, has_key_share, journal_end, journal_files, keys_from_shares,
};
pub use monitor::RoomPolicy;
pub(crate) use peer_connections::PeerConnections;
pub use restore::{Replay, RestoreError, Restored, RestoredMaster, rehearse, restore};
pub use stores::{forget_member, has_state, note_member, was_member};

/// Memory for rows of the state that are not on disk yet.
const BUFFER_BYTES: usize = 16 << 20;
/// Pause between two checks whether the group is settled.
const SETTLE_PAUSE: Duration = Duration::from_millis(20);
/// Listings and the like at a time.
const SCANS_MAX: usize = 8;
/// Queries of chunkservers' rounds at a time.
const UPKEEP_SCANS_MAX: usize = 4;

/// A running master.
pub struct MasterServer {
    pub(crate) node: NodeId,
    pub(crate) cluster: ClusterId,
    pub(crate) generation: Generation,
    pub(crate) keyring: Arc<Keyring>,
    pub(crate) stores: Arc<Stores>,
    pub(crate) clock: Arc<dyn Clock>,
    /// The same, which other masters have a say in.
    pub(crate) time: Arc<TrustedClock>,
    /// The time that commands bear.
    stamps: Arc<StampClock>,
    pub(crate) random: Arc<dyn Random>,
    pub(crate) transport: Arc<dyn Transport>,
    pub(crate) scans: Pool,
    /// For the rounds of chunkservers, which must not keep users' listings waiting.
    pub(crate) upkeep: Pool,
    /// For reading the log, which answers wait for where there is a journal.
    log_reads: Pool,
    /// Held by the one audit that recounts the state. That outlasts a caller who gives up, and must not take all of `scans`.
    pub(crate) recounting: Arc<tokio::sync::Mutex<()>>,
    /// The chunkservers' last heartbeats, and their times on the monotonic clock.
    pub(crate) heartbeats: Heartbeats,
    /// What this master makes of them while it leads.
    pub(crate) watch: ChunkserverMonitor,
    pub(crate) webhooks: Webhooks,
    pub(crate) lifecycle_day: DayLength,
    pub(crate) website_domain: Option<String>,
    /// Owners of sessions, which never change; looked up for every command.
    pub(crate) owners: Mutex<BTreeMap<SessionId, Caller>>,
    /// How many sessions each tenant has, once they are scarce.
    pub(crate) session_counts: api::SessionCounts,
    /// Policies of buckets, read.
    pub(crate) policies: Policies,
    pub(crate) identities: api::Identities,
    pub(crate) request_log: api::RequestLog,
    /// The names of switched buckets that changes wait for.
    fetches: Mutex<fetches::Fetches>,
    /// Wakes the gateways that wait for such names.
    fetch_wanted: tokio::sync::Notify,
    /// Metrics of the cluster, made while this master leads.
    pub(crate) metrics: KeptMetrics,
    /// What the nodes report while this master leads.
    pub(crate) reports: NodeReports,
    figures: figures::FigureLog,
    /// Chunks that an owner may have missed, while this master leads.
    unattested: Arc<unattested::Unattested>,
    recode_search: tokio::sync::Mutex<coding::RecodeSearch>,
    pub(crate) upgrade: UpgradeHold,
    pub(crate) inline_budget: InlineBudget,
    members: Arc<ArcSwapOption<MembershipIndex>>,
    membership_steps: Mutex<membership_steps::MembershipSteps>,
    group: Arc<RaftMember>,
    /// See [`MasterServer::keep_log_from`].
    log_kept_from: Mutex<Option<u64>>,
    peers: Arc<PeerConnections>,
    snapshots: Arc<SnapshotServer>,
    staging: FetchedStates,
    checkpoints: Arc<Checkpoints>,
    /// Up to where the state is seen here.
    pub(crate) seen: Arc<VisibleStamp>,
    runs: ProcessFence,
    /// See [`MasterServer::note_started`].
    has_started: AtomicBool,
    /// Until when the others count as serving without this master, on the monotonic clock.
    left_out_until: Mutex<Duration>,
    pub(crate) disk: Arc<ReservedDisk>,
    /// The alarm that this master's state differs from another's.
    divergence: ArcSwapOption<String>,
    /// How the automatic backups are, while this master makes them.
    pub(crate) backups: ArcSwapOption<BackupStatus>,
    journal: Arc<Journal>,
    background: BackgroundTasks,
}

impl MasterServer {
    /// Opens log and state and starts this member of the group. Blocks on the disk.
    pub async fn start(config: MasterConfig, seams: MasterSeams) -> Result<Arc<MasterServer>, StartError> {
        let MasterConfig {
            folder,
            node,
            cluster,
            generation,
            cluster_key,
            address,
            joined,
            backed_up,
            may_journal,
            dead_after,
            believe_clock,
            lifecycle_day,
            website_domain,
            room,
            inline_budget,
            cache_bytes,
        } = config;
        let disk = Arc::new(ReservedDisk::open(Arc::clone(&seams.disk), &folder)?);
        let (revision, device) = (joined.as_ref().map_or(0, |joined| joined.revision), seams.disk.device(&folder));
        let journal = Journal::new(may_journal, revision, device, seams.clock.monotonic());
        let upgrade = UpgradeHold::open(&folder, Arc::clone(&seams.disk), seams.clock.monotonic())?;
        let memory = RocksMemory::new(cache_bytes, BUFFER_BYTES);
        let stores = Arc::new(Stores::open(&folder, Arc::clone(&seams.disk), memory)?);
        let log = open_log(&folder, &disk, &stores, node, joined.is_some())?;
        let (members, staging) = (Arc::new(ArcSwapOption::empty()), FetchedStates::default());
        let (checkpoints, seen) = (Arc::new(Checkpoints::default()), Arc::new(VisibleStamp::default()));
        let keyring = Arc::new(Keyring::new(cluster_key, generation, node));
        let machine = StoreMachine::new(
            (node, Arc::clone(&keyring)),
            Arc::clone(&stores),
            staging.clone(),
            Arc::clone(&members),
            Arc::clone(&checkpoints),
            Arc::clone(&seen),
        )?;
        let found = members.load().as_ref().map(|members: &Arc<MembershipIndex>| members.membership.cluster);
        if let Some(found) = found.filter(|found| *found != cluster) {
            return Err(StartError::OtherCluster { folder, found, expected: cluster });
        }
        let last_ms = last_ms(&stores, &log, node, seams.clock.wall_ms(), believe_clock)?;
        let time = Arc::new(TrustedClock::new(Arc::clone(&seams.clock), last_ms));
        let seams = MasterSeams { clock: Arc::clone(&time) as Arc<dyn Clock>, ..seams };
        let peers = Arc::new(PeerConnections {
            node,
            run: seams.random.number(),
            address,
            credential: PeerCredential { identity: Caller::Node(node), secret: keyring.node_handshake(node) },
            next_secret: keyring.next_secret(),
            cluster,
            seams: seams.clone(),
            members: Arc::clone(&members),
            joined,
            introductions: Mutex::default(),
            links: Mutex::default(),
        });
        let snapshots = Arc::new(SnapshotServer::new(Arc::clone(&stores), Arc::clone(&seams.clock)));
        let answers = stale_copy::ask_others(&peers, &stores).await?;
        // A copy of a running master's directory is also stale, and this error is more specific.
        process_fence::check(&peers, answers.keys().copied()).await?;
        stale_copy::check(&folder, &log, &answers, backed_up)?;
        // Before the first entry is applied again.
        checkpoints.learn_levels(&peers, &Vec::from_iter(answers.into_keys())).await;
        let first_entry = log.truncated()?.0 + 1;
        let stamps = Arc::new(StampClock::new(Arc::clone(&time), Arc::clone(&seen)));
        let group = start_group(node, &peers, &snapshots, machine, log, Arc::clone(&stamps))?;
        let server = Arc::new(MasterServer {
            node,
            cluster,
            generation,
            keyring,
            stores,
            clock: seams.clock,
            time,
            stamps,
            random: seams.random,
            transport: seams.transport,
            scans: Pool::new(SCANS_MAX),
            upkeep: Pool::new(UPKEEP_SCANS_MAX),
            log_reads: Pool::new(SCANS_MAX),
            recounting: Arc::default(),
            heartbeats: Mutex::default(),
            watch: ChunkserverMonitor::new(dead_after, room),
            webhooks: Webhooks::new(seams.outside),
            lifecycle_day,
            website_domain,
            owners: Mutex::default(),
            session_counts: api::SessionCounts::default(),
            policies: Policies::default(),
            identities: api::Identities::default(),
            request_log: api::RequestLog::default(),
            fetches: Mutex::default(),
            fetch_wanted: tokio::sync::Notify::new(),
            metrics: KeptMetrics::default(),
            reports: NodeReports::default(),
            figures: figures::FigureLog::default(),
            unattested: Arc::default(),
            recode_search: Default::default(),
            inline_budget: InlineBudget::new(inline_budget),
            upgrade,
            members,
            membership_steps: Mutex::default(),
            group,
            log_kept_from: Mutex::default(),
            peers,
            snapshots,
            staging,
            checkpoints,
            seen,
            runs: ProcessFence::default(),
            has_started: AtomicBool::new(false),
            left_out_until: Mutex::default(),
            disk,
            divergence: ArcSwapOption::empty(),
            backups: ArcSwapOption::empty(),
            journal: Arc::new(journal),
            background: BackgroundTasks::default(),
        });
        server.background.spawn(tasks::run(Arc::downgrade(&server)));
        server.background.spawn(monitor::run(Arc::downgrade(&server)));
        server.background.spawn(sweep::run::<lifecycle::LifecycleWalk>(Arc::downgrade(&server)));
        server.background.spawn(sweep::run::<released::ReleasedSweep>(Arc::downgrade(&server)));
        server.background.spawn(webhooks::run(Arc::downgrade(&server)));
        server.background.spawn(state_digests::run(Arc::downgrade(&server)));
        server.background.spawn(process_fence::run(Arc::downgrade(&server)));
        server.background.spawn(disk_reserve::run(Arc::downgrade(&server)));
        server.background.spawn(disk_reserve::probe(Arc::downgrade(&server)));
        server.background.spawn(log_retention::run(Arc::downgrade(&server), first_entry));
        server.background.spawn(journal::run(Arc::downgrade(&server)));
        server.background.spawn(reclaim::run(Arc::downgrade(&server)));
        Ok(server)
    }

    /// Whether the cluster was not made yet. Waits until this master has a membership, or leads without one, which the first one
    /// does soon: before its log is applied the state may look newer than it is, and another member may lead by then.
    pub async fn is_new(&self) -> Result<bool, MasterError> {
        let is_empty = || self.members.load().as_ref().is_none_or(|members| members.membership.nodes.is_empty());
        while is_empty() {
            if self.group.status().leading {
                return Ok(is_empty());
            }
            self.clock.sleep(Duration::from_millis(5)).await;
        }
        Ok(false)
    }

    /// Makes a new cluster. Repeating it after a crash in the middle resumes where it stopped.
    pub async fn bootstrap(&self, bootstrap: Bootstrap) -> Result<(), StartError> {
        let Bootstrap { replicas, code, name, zone, weight, address, roles, admin: (access, secret), buckets } =
            bootstrap;
        let sealed_secret = self.keyring.seal_key_secret(self.random.as_ref(), &access, &secret);
        let key = KeyRecord {
            access,
            name: "admin".to_owned(),
            sealed_secret,
            tenant: TenantId::FIRST,
            cluster_admin: true,
            grants: vec![Grant { bucket: None, prefix: String::new(), rights: Rights::ALL }],
            created: Stamp::from_ms(self.clock.wall_ms()),
            expires: None,
        };
        let make = |name| Command::CreateBucket { name, tenant: TenantId::FIRST, replicas: None, lock: false };
        let mut commands = vec![
            Command::Init { cluster: self.cluster, replicas: replicas.unwrap_or(1), rise: replicas.is_none() },
            // There is no other master yet. One of an earlier release that joins later does not start on this state, and says why.
            Command::SetLevel { level: feature_level() },
            Command::CreateKey(Box::new(key)),
        ];
        let set_code = Command::SetCode(Extensible(SetCode { setting: code, compresses: None }));
        commands.extend((code != CodeSetting::Replicas).then_some(set_code));
        commands.extend(buckets.into_iter().map(make));
        // The node last: a cluster that has a node has a key that opens it, and its buckets.
        commands.push(Command::AddNode { name, zone, weight, address, roles, join_token: None });
        for command in commands {
            match self.execute(command).await {
                Ok(CommandOutput::Node(node)) => {
                    assert_eq!(node, self.node, "the first node is the one that makes the cluster")
                }
                Ok(_)
                | Err(MasterError::Refused(
                    Refusal::AlreadyInitialised | Refusal::KeyExists(_) | Refusal::BucketExists { .. },
                )) => {}
                Err(error) => return Err(StartError::Bootstrap(error)),
            }
        }
        Ok(())
    }

    /// An id and a secret for a new access key: 20 letters and digits, of which 90 bits are random, and 40 with 200 random bits.
    /// Nothing else is in them: programs take what begins with a dash for an option of theirs.
    pub fn new_key_pair(&self) -> (String, String) {
        let access = self.letters(18, b"ABCDEFGHIJKLMNOPQRSTUVWXYZ234567");
        let secret = self.letters(40, b"abcdefghijklmnopqrstuvwxyz234567");
        (format!("CK{access}"), secret)
    }

    /// The length of `alphabet` divides 256, so that all letters are equally likely.
    fn letters(&self, count: usize, alphabet: &[u8; 32]) -> String {
        let mut bytes = vec![0; count];
        self.random.fill(&mut bytes);
        bytes.iter().map(|byte| char::from(alphabet[usize::from(*byte) % alphabet.len()])).collect()
    }

    /// Whether the group has other members that could be asked.
    pub fn has_others(&self) -> bool {
        !self.group.status().alone
    }

    /// Whether this master is a standby: outside the group until it is needed.
    pub fn is_waiting(&self) -> bool {
        !self.group.status().member
    }

    /// Waits until this member has applied all that was acknowledged before. `false`: it cannot find out now, as it hears no leader, or
    /// does not know yet that it is a member.
    pub async fn has_caught_up(&self) -> bool {
        self.barrier().await.is_ok()
    }

    /// Whether this member hears a leader, and yet needs longer than `patience` to apply what was acknowledged before the call. Takes
    /// that long to say so.
    pub async fn is_behind(&self, patience: Duration) -> bool {
        let follows = || self.can_answer() && !self.leads();
        if !follows() {
            return false;
        }
        let caught_up = async {
            // It fails during an election.
            while self.group.read_barrier().await.is_err() {
                self.clock.sleep(SETTLE_PAUSE).await;
            }
        };
        tokio::select! {
            biased;
            () = caught_up => false,
            () = self.clock.sleep(patience) => follows(),
        }
    }

    /// Whether this member can answer on its own: it is in the group, and knows the leader. If not, others should be asked immediately instead of
    /// waiting for a round that cannot complete.
    pub fn can_answer(&self) -> bool {
        let status = self.group.status();
        status.leader.is_some() && status.member && !self.checkpoints.is_outvoted()
    }

    /// Whether this member leads, as far as it knows: only then can it have commands executed.
    pub fn leads(&self) -> bool {
        self.group.status().leading && !self.checkpoints.is_outvoted()
    }

    /// The revision of the membership in the state; `None`: it has none.
    pub fn membership_revision(&self) -> Option<u64> {
        self.members.load().as_ref().map(|members| members.membership.revision)
    }

    /// Where the other masters are, as far as the state knows.
    pub fn other_masters(&self) -> Vec<String> {
        let Some(members) = self.members.load_full() else { return Vec::new() };
        let others = members.membership.nodes.values().filter(|node| node.id != self.node && node.is_master());
        others.map(|node| node.address.clone()).collect()
    }

    /// Gives a master that is on standby or left out the cluster's current keys. Members know them from their state.
    pub fn learn_cluster_keys(&self, present: Secret, next: Option<Secret>) {
        if self.is_waiting() || self.is_left_out() {
            self.keyring.learn(present, next);
        }
    }

    /// The cluster's key, under which backups are sealed.
    pub fn cluster_key(&self) -> ClusterKey {
        ClusterKey::new(Secret::new(self.keyring.cluster_key()))
    }

    /// The time that this master trusts, in milliseconds since 1970.
    pub fn now_ms(&self) -> u64 {
        self.clock.wall_ms()
    }

    /// The time that a command would bear now, about: whatever is compared with stamps goes by this.
    pub(crate) fn stamp_now(&self) -> Stamp {
        Stamp::from_ms(self.stamps.wall_ms())
    }

    /// The clock for the other roles of this process: the machine's, unless this master does not go by that.
    pub fn corrected_clock(&self) -> Arc<dyn Clock> {
        Arc::new(CorrectedClock(Arc::clone(&self.time)))
    }

    /// This member's Raft status.
    pub fn status(&self) -> GroupStatus {
        self.group.status()
    }

    /// Stops: background tasks have ended, what is committed is applied, the state flushed. Scans and transfers of snapshots
    /// that are under way can take minutes and are not waited for; they keep the store open until they end.
    pub async fn stop(&self) {
        self.background.stop().await;
        let group = Arc::clone(&self.group);
        self.scans.run(move || group.stop()).await;
    }

    /// Executes a command of this master's own through the log.
    pub(crate) async fn execute(&self, command: Command) -> Result<CommandOutput, MasterError> {
        self.propose(Envelope { session: None, command, judged: None }).await
    }

    /// Executes a command through the log.
    pub(crate) async fn propose(&self, envelope: Envelope) -> Result<CommandOutput, MasterError> {
        self.check_level(&envelope.command)?;
        self.check_room(&envelope.command)?;
        let need = self.journal_need(&envelope).await?;
        let outcome = self.group.propose(envelope).await.map_err(|error| self.group_error(&error))?;
        self.journal_applied(need).await?;
        answer_of(outcome)
    }

    /// What [`MasterServer::propose`] would answer now. Nothing is changed, and nothing goes into the log.
    pub(crate) async fn dry_run(&self, envelope: Envelope) -> Result<CommandOutput, MasterError> {
        self.check_level(&envelope.command)?;
        self.check_room(&envelope.command)?;
        let (members, now) = (self.members()?, self.stamp_now());
        let outcome = self.read_on_pool(move |view| {
            let last = view.row(&ClockKey)?.unwrap_or(Stamp::ZERO);
            Ok(state::dry_run(view, Some(&members), now.max(last.next(1)), &envelope)?)
        });
        answer_of(outcome.await?)
    }

    /// Waits until the local state holds everything that was acknowledged before the call (P2).
    pub(crate) async fn barrier(&self) -> Result<(), MasterError> {
        // A non-member hears nothing, and need not wait to find that out.
        let status = self.group.status();
        let is_in = status.leading || (status.member && self.is_master(self.node));
        if !is_in || self.checkpoints.is_outvoted() {
            return Err(self.not_leading());
        }
        let limit = self.clock.sleep(Duration::from_millis(BARRIER_TIMEOUT_MS));
        tokio::select! {
            biased;
            reached = self.agree_and_reach() => reached.map_err(|error| self.group_error(&error)),
            () = limit => Err(MasterError::NotLeader { leader: None }),
        }
    }

    /// Waits until the masters agree what time it is, for what is answered may be good until some time, and then for the barrier.
    async fn agree_and_reach(&self) -> Result<(), GroupError> {
        while !self.time.is_agreed() {
            self.clock.sleep(SETTLE_PAUSE).await;
        }
        self.group.read_barrier().await
    }

    /// Reads a consistent view of the state, on the calling thread: for what reads a few rows.
    pub(crate) fn read<T>(&self, look: impl FnOnce(&dyn MetaView) -> Result<T, QueryError>) -> Result<T, MasterError> {
        let store = self.stores.current();
        let view = store.snapshot().map_err(QueryError::from)?;
        Ok(look(view.as_ref())?)
    }

    /// The same for what reads many rows, on a thread of its own.
    pub(crate) async fn read_on_pool<T: Send + 'static>(
        &self,
        look: impl FnOnce(&dyn MetaView) -> Result<T, QueryError> + Send + 'static,
    ) -> Result<T, MasterError> {
        self.read_on(&self.scans, look).await
    }

    /// The same on a thread of `pool`.
    pub(crate) async fn read_on<T: Send + 'static>(
        &self,
        pool: &Pool,
        look: impl FnOnce(&dyn MetaView) -> Result<T, QueryError> + Send + 'static,
    ) -> Result<T, MasterError> {
        let store = self.stores.current();
        let scanned = move || look(store.snapshot().map_err(QueryError::from)?.as_ref());
        Ok(pool.run(scanned).await?)
    }

    /// The membership in the state.
    pub(crate) fn members(&self) -> Result<Arc<MembershipIndex>, MasterError> {
        self.members.load_full().ok_or_else(|| MasterError::Unavailable("this master has no state yet".to_owned()))
    }

    /// Members of the group as applied here, and how far they are, if this member leads.
    pub(crate) fn group_members(&self) -> GroupMembers {
        self.group.members()
    }

    pub(crate) async fn change_members(&self, from: ConfState, change: ConfChangeV2) -> Result<(), MasterError> {
        self.group.change_members(from, change).await.map_err(|error| self.group_error(&error))
    }

    /// Requests a leadership transfer, which may not happen.
    pub(crate) fn transfer_leader(&self, to: NodeId) -> Result<(), MasterError> {
        self.group.transfer_leader(to).map_err(|error| self.group_error(&error))
    }

    /// The error that redirects a request which only the leader can answer.
    pub(crate) fn not_leading(&self) -> MasterError {
        self.group_error(&GroupError::NotLeader(self.group.status().leader))
    }

    fn group_error(&self, error: &GroupError) -> MasterError {
        match error {
            GroupError::NotLeader(leader) => {
                let members = self.members.load();
                let nodes = members.as_ref().map(|members| &members.membership.nodes);
                let address = leader.and_then(|leader| Some(nodes?.get(&leader)?.address.clone()));
                MasterError::NotLeader { leader: address }
            }
            GroupError::Overloaded => MasterError::Overloaded,
            GroupError::Unknown => MasterError::Unknown,
            GroupError::Stopped => MasterError::Unavailable("this master is stopping".to_owned()),
        }
    }
}

/// The outcome of a command, for its caller.
fn answer_of(outcome: CommandResult) -> Result<CommandOutput, MasterError> {
    match outcome {
        // Nothing was done. The caller retries, as after a leader change, and is then authorized by the new rules.
        Err(refusal @ Refusal::RulesChanged) => Err(MasterError::Unavailable(refusal.to_string())),
        outcome => Ok(outcome?),
    }
}
