//! The client itself: what it holds, how it is made, and how it asks the masters.

use crate::bucket_query::UnsentBucketQuery;
use crate::budget::MemoryBudget;
use crate::cluster::{ChunkserverConnections, ClusterView};
use crate::dedup_probe::DedupProbe;
use crate::encryption::KeyGateway;
use crate::error::ConnectError;
use crate::health::NodeHealth;
use crate::md5::Md5Engine;
use crate::membership;
use crate::options::ClientConfig;
use crate::read_cache::ReadCache;
use crate::relay::{DirectMode, Relay};
use crate::session::Sessions;
use crate::slow_budget::SlowBudget;
use arc_swap::ArcSwap;
use cairn_common::error::ErrorKind;
use cairn_common::iam::IamFault;
use cairn_common::ids::{NodeId, Stamp};
use cairn_common::limits;
use cairn_common::name::FilePath;
use cairn_common::net::RemoteMaster;
use cairn_common::net::handshake::{PeerCredential, key_secret};
use cairn_common::seam::{Clock, HttpTransport, OsRandom, Pool, Random, SystemClock, Transport};
use cairn_common::system_attributes::SystemAttributes;
use cairn_common::version::VersionSelector;
use cairn_common::wire::chunk::{ChunkError, ChunkService};
use cairn_common::wire::command::{Command, CommandOutput, Origin, Refusal};
use cairn_common::wire::feature_level;
use cairn_common::wire::master::{
    Actor, Call, CallContext, Caller, ListingDetails, Master, MasterCall, MasterError, MasterReply, MasterRequest,
    ReplyNotes, Subject, call,
};
use cairn_common::wire::switch::UnseenObject;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

/// How often a client polls for membership changes.
const REFRESH: Duration = Duration::from_secs(2);
/// How long a read-only request is retried before its error is returned.
pub(crate) const ASK_PATIENCE: Duration = Duration::from_secs(10);
/// First pause between retries; doubles up to [`PAUSE_MAX`].
const PAUSE_MIN: Duration = Duration::from_millis(20);
const PAUSE_MAX: Duration = Duration::from_millis(500);
/// How long `close` waits for replicas that are still being written.
const CLOSE_PATIENCE: Duration = Duration::from_secs(10);

/// A client of one cluster. Cheap to clone; clones share connections, session and memory bound.
#[derive(Clone)]
pub struct Client {
    pub(crate) inner: Arc<ClientInner>,
    pub(crate) asker: Asker,
    /// Reads are as of this stamp; `None`: the current state.
    at: Option<Stamp>,
    /// If writes undo changes: the stamp they roll back to.
    back_to: Option<Stamp>,
    /// If writes import from another store: the version's origin there.
    origin: Option<Box<Origin>>,
    /// Whether changes are only dry runs.
    dry_run: bool,
    /// Where the keys of encrypted files come from; `None`: such files are refused.
    pub(crate) key_gateway: Option<Arc<KeyGateway>>,
    /// What reads look into before they ask chunkservers.
    pub(crate) read_cache: Option<Arc<ReadCache>>,
}

impl std::fmt::Debug for Client {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Client")
            .field("masters", &self.view().masters())
            .field("as_of", &self.at)
            .finish_non_exhaustive()
    }
}

/// On whose behalf requests go to the masters.
#[derive(Clone, Default)]
pub(crate) struct Asker {
    context: CallContext,
    /// Where it is noted that only an access control list allowed something.
    by_acl: Option<Arc<AtomicBool>>,
    /// Where the details of the last listing are noted.
    details: Option<NotedDetails>,
    /// Who is told of files that were made private.
    made_private: Option<Arc<dyn Fn(FilePath) + Send + Sync>>,
    /// The gateway that passes the requests on, in place of the client's own way to the masters.
    pub(crate) through: Option<Arc<KeyGateway>>,
}

impl Asker {
    /// Whether the masters answer it as they answer the default one, and a read has nothing to note for it.
    pub(crate) fn is_plain(&self) -> bool {
        self.context == CallContext::default() && self.by_acl.is_none() && self.through.is_none()
    }
}

/// Owners and storage classes of the last page that a client has listed ([`Client::noting_details`]).
#[derive(Clone, Debug, Default)]
pub struct NotedDetails(Arc<Mutex<Option<ListingDetails>>>);

impl NotedDetails {
    /// `None`: nothing was listed since the last call, or by masters of release 0.1.0.
    pub fn take(&self) -> Option<ListingDetails> {
        self.replace(None)
    }

    fn replace(&self, details: Option<ListingDetails>) -> Option<ListingDetails> {
        std::mem::replace(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner), details)
    }
}

/// A chunkserver in this process: reached by plain calls instead of the network.
#[derive(Clone)]
pub struct LocalNode {
    /// Its node.
    pub node: NodeId,
    /// The chunkserver itself.
    pub chunkserver: Arc<dyn ChunkService>,
}

/// What all clones share.
pub(crate) struct ClientInner {
    master: Arc<dyn Master>,
    /// The same, if it is reached over the network, to tell it new addresses.
    remote: Option<Arc<RemoteMaster>>,
    caller: Caller,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) pool: Pool,
    /// How many threads can run in parallel.
    pub(crate) cores: usize,
    pub(crate) md5: Md5Engine,
    pub(crate) budget: MemoryBudget,
    /// For pieces that are being fetched. In a node it is apart from `budget`, which the uploads of other people may hold for long.
    pub(crate) fetch_budget: MemoryBudget,
    /// For parity and compressed bytes. Apart, because it is taken by those who hold some of the other, and never while a body is awaited.
    pub(crate) stripe_budget: MemoryBudget,
    /// For the stripes that a node has read whole and not sent yet. Nobody waits for it: without it, a reader takes small pieces.
    pub(crate) unsent_budget: MemoryBudget,
    pub(crate) slow_budget: SlowBudget,
    pub(crate) health: NodeHealth,
    pub(crate) directory: ChunkserverConnections,
    pub(crate) sessions: Sessions,
    pub(crate) bucket_query: UnsentBucketQuery,
    pub(crate) parallel: usize,
    /// When uploads ask for chunks by name first; `None`: never.
    pub(crate) scout: Option<DedupProbe>,
    /// Whether the masters' budget of inline bodies was used up at the last command. Sessions are renewed by commands, so it stays fresh.
    pub(crate) inline_full: AtomicBool,
    view: ArcSwap<ClusterView>,
    /// Replicas beyond the quorum that are still being written.
    pub(crate) background: TaskTracker,
    stop: CancellationToken,
}

/// Whether the text is a server's URL: it has a scheme and a host.
fn is_base_url(text: &str) -> bool {
    let url = text.parse::<http::Uri>();
    url.is_ok_and(|url| {
        matches!(url.scheme_str(), Some("http" | "https")) && url.host().is_some_and(|host| !host.is_empty())
    })
}

impl Client {
    /// Connects over the network. Fails if no master answers, or none accepts the key: within about a second if nothing can be connected to at
    /// any of the addresses. Once connected, calls are retried for longer while masters restart or elect another leader.
    pub async fn connect(config: ClientConfig) -> Result<Client, ConnectError> {
        if config.masters.is_empty() {
            return Err(ConnectError::Config("no master address is given".to_owned()));
        }
        if let Some(address) = config.masters.iter().find(|address| !is_base_url(address)) {
            let reason = format!("{address:?} is no URL of a master: write http://HOST:PORT or https://HOST:PORT");
            return Err(ConnectError::Config(reason));
        }
        let transport: Arc<dyn Transport> = Arc::new(HttpTransport::new(&config.tls).map_err(ConnectError::Config)?);
        let (clock, random): (Arc<dyn Clock>, Arc<dyn Random>) = (Arc::new(SystemClock::new()), Arc::new(OsRandom));
        let (identity, secret) = match &config.access_key {
            Some((access, secret)) => (Caller::Key(access.clone()), key_secret(secret)),
            None => (Caller::Anonymous, PeerCredential::anonymous().secret),
        };
        let master = RemoteMaster::new(
            config.masters.clone(),
            Arc::clone(&transport),
            Arc::clone(&clock),
            Arc::clone(&random),
            PeerCredential { identity, secret },
            None,
        );
        // A user who typed a wrong address wants to know immediately.
        let master = Arc::new(master.with_quick_first_failure());
        let remote = Some(Arc::clone(&master));
        let directory = ChunkserverConnections::new(transport, Arc::clone(&clock), random, None).outside();
        Client::start(master, remote, Caller::Anonymous, clock, directory, &config).await
    }

    /// Connects through one address: the base URL of a gateway's HTTP API, which may be behind a proxy and below a path. `config.masters` is
    /// not used, and `HTTPS_PROXY` is. The key's secret is sent, so the URL must be `https://` or on this machine. Fails if the cluster
    /// does not answer there or refuses the key. Everything else is as after [`Client::connect`].
    pub async fn connect_through(
        endpoint: &str,
        direct: DirectMode,
        config: ClientConfig,
    ) -> Result<Client, ConnectError> {
        if !is_base_url(endpoint) {
            return Err(ConnectError::Config(format!("{endpoint:?} is no URL: write https://HOST")));
        }
        let transport: Arc<dyn Transport> = Arc::new(HttpTransport::new(&config.tls).map_err(ConnectError::Config)?);
        let clock: Arc<dyn Clock> = Arc::new(SystemClock::new());
        let relay = Arc::new(Relay::new(endpoint, &config, direct, Arc::clone(&clock))?);
        let directory = ChunkserverConnections::new(transport, Arc::clone(&clock), Arc::new(OsRandom), None);
        let directory = directory.outside().with_relay(Arc::clone(&relay));
        Client::start(relay, None, Caller::Anonymous, clock, directory, &config).await
    }

    /// Connects within a process that runs roles itself: the master is `master`, called on behalf of `caller`; the
    /// chunkserver `local` is called directly; everything else is reached by `transport`.
    pub async fn embedded(
        master: Arc<dyn Master>,
        remote: Option<Arc<RemoteMaster>>,
        caller: Caller,
        local: Option<LocalNode>,
        transport: Arc<dyn Transport>,
        config: &ClientConfig,
    ) -> Result<Client, ConnectError> {
        Client::embedded_with_clock(master, remote, caller, local, transport, config, Arc::new(SystemClock::new()))
            .await
    }

    /// The same with another clock than the machine's, for tests.
    #[doc(hidden)]
    pub async fn embedded_with_clock(
        master: Arc<dyn Master>,
        remote: Option<Arc<RemoteMaster>>,
        caller: Caller,
        local: Option<LocalNode>,
        transport: Arc<dyn Transport>,
        config: &ClientConfig,
        clock: Arc<dyn Clock>,
    ) -> Result<Client, ConnectError> {
        let directory = ChunkserverConnections::new(transport, Arc::clone(&clock), Arc::new(OsRandom), local);
        Client::start(master, remote, caller, clock, directory, config).await
    }

    async fn start(
        master: Arc<dyn Master>,
        remote: Option<Arc<RemoteMaster>>,
        caller: Caller,
        clock: Arc<dyn Clock>,
        directory: ChunkserverConnections,
        config: &ClientConfig,
    ) -> Result<Client, ConnectError> {
        let membership = membership::first(master.as_ref(), &caller, clock.as_ref()).await?;
        let view = ClusterView::new(membership, None).map_err(|error| ConnectError::Config(error.to_string()))?;
        let (pool, budget) = (Pool::for_computing(), MemoryBudget::new(config.buffer_bytes));
        let slow_budget = SlowBudget::new(&budget, Arc::clone(&clock));
        let fetch_budget = match caller {
            Caller::Node(_) => MemoryBudget::new(config.buffer_bytes / 3 * 2),
            _ => budget.clone(),
        };
        let inner = Arc::new(ClientInner {
            master,
            remote,
            caller,
            clock,
            md5: Md5Engine::new(pool.clone(), budget.bytes()),
            pool,
            cores: std::thread::available_parallelism().map_or(1, usize::from),
            budget,
            slow_budget,
            fetch_budget,
            stripe_budget: MemoryBudget::new(config.buffer_bytes / 3),
            unsent_budget: MemoryBudget::new(config.buffer_bytes),
            health: NodeHealth::default(),
            directory,
            sessions: Sessions::default(),
            parallel: config.parallel.max(1),
            bucket_query: UnsentBucketQuery::default(),
            scout: config.find.then(DedupProbe::default),
            inline_full: AtomicBool::new(false),
            view: ArcSwap::from_pointee(view),
            background: TaskTracker::new(),
            stop: CancellationToken::new(),
        });
        inner.tell_masters();
        tokio::spawn(keep_fresh(Arc::downgrade(&inner), inner.stop.clone()));
        Ok(Client {
            inner,
            asker: Asker::default(),
            at: None,
            back_to: None,
            origin: None,
            dry_run: false,
            key_gateway: None,
            read_cache: None,
        })
    }

    /// The same client with a new cache of the chunks that it reads, which its clones share; with less than 64 KiB, without one. The cache takes up
    /// to `bytes` of memory as it fills, beside [`ClientConfig::buffer_bytes`], and 0.5 % more for its index.
    ///
    /// Every read still asks the masters for the version and the right to read it. A read that succeeds no longer shows that chunkservers have
    /// the bytes now.
    pub fn with_read_cache(&self, bytes: usize) -> Client {
        Client { read_cache: ReadCache::new(bytes), ..self.clone() }
    }

    /// The same client, whose reads neither use nor fill [its read cache](Client::with_read_cache).
    pub fn without_read_cache(&self) -> Client {
        Client { read_cache: None, ..self.clone() }
    }

    /// The same client acting on behalf of `actor`. Only gateways may.
    pub fn acting_as(&self, actor: Actor) -> Client {
        let mut context = CallContext::from(Some(actor));
        context.level = feature_level();
        Client { asker: Asker { context, ..Asker::default() }, ..self.clone() }
    }

    /// The same client, which sets `noted` as soon as the masters allow something only because of an access control list. For gateways, after
    /// [`Client::acting_as`]. Masters of earlier releases do not report it.
    pub fn noting_acls(&self, noted: Arc<AtomicBool>) -> Client {
        let mut asker = Asker { by_acl: Some(noted), ..self.asker.clone() };
        asker.context.options.acl_note = true;
        Client { asker, ..self.clone() }
    }

    /// The same client, which notes owners and storage classes of what it lists. For gateways, after [`Client::acting_as`].
    pub fn noting_details(&self) -> (Client, NotedDetails) {
        let noted = NotedDetails::default();
        let mut asker = Asker { details: Some(noted.clone()), ..self.asker.clone() };
        asker.context.options.listing_details = true;
        (Client { asker, ..self.clone() }, noted)
    }

    /// The same client, whose listings come with the user metadata of these names.
    pub(crate) fn listing_metadata(&self, names: &[&str]) -> Client {
        let mut client = self.clone();
        client.asker.context.options.listed_metadata = names.iter().map(|name| (*name).to_owned()).collect();
        client
    }

    /// The same client, whose [`Client::check_access`] assumes this of the object. For gateways that would ask an old store. Masters of
    /// 0.2.0 ignore it.
    pub fn for_unseen_object(&self, object: UnseenObject) -> Client {
        let mut asker = self.asker.clone();
        if object == UnseenObject::BestCase {
            // Its ACL is only assumed.
            asker.by_acl = None;
        }
        asker.context.options.unseen_object = Some(Box::new(object));
        Client { asker, ..self.clone() }
    }

    /// The same client, whose [`Client::check_access`] only asks: the audit log does not have its refusals.
    pub fn only_asking(&self) -> Client {
        let mut asker = self.asker.clone();
        asker.context.options.only_asks = true;
        Client { asker, ..self.clone() }
    }

    /// The same client, which gives these system attributes to each file that it stores, each upload that it begins, and each copy that gets
    /// attributes of its own. Their ACL needs a bucket that allows ACLs, and is authorized like one that comes over S3.
    pub fn with_system_attributes(&self, system: SystemAttributes) -> Client {
        let mut client = self.clone();
        client.asker.context.options.system = (!system.is_empty()).then(|| Box::new(system));
        client
    }

    /// The same client, which calls `tell` for each file that it has renamed or restored without its ACL, because the bucket forbids that ACL
    /// there. The call is missing if the masters' answer was lost and had to be asked for again.
    pub fn noting_private(&self, tell: impl Fn(FilePath) + Send + Sync + 'static) -> Client {
        let mut client = self.clone();
        client.asker.made_private = Some(Arc::new(tell));
        client
    }

    /// The same client as of a stamp: it reads, lists and copies the state after all changes up to that stamp, and none later.
    /// Nothing can be changed through it; a copy is created in the present.
    pub fn as_of(&self, at: Stamp) -> Client {
        Client { at: Some(at), ..self.clone() }
    }

    /// The same client for undoing changes: files that it copies onto themselves as they were at `to`, and those that it removes, are flagged
    /// in the history ([`Client::undo_history`]), so that a further undo continues past them.
    pub fn taking_back_to(&self, to: Stamp) -> Client {
        Client { back_to: Some(to), ..self.clone() }
    }

    /// The same client for a version that comes from another store: the file that it stores, or the delete marker, gets the time and the ETag of
    /// `origin`, and no default lock. If the key has a later version, the condition does not hold. Requires admin rights on the bucket.
    pub fn importing(&self, origin: Origin) -> Client {
        Client { origin: Some(Box::new(origin)), ..self.clone() }
    }

    /// The same client for dry runs: the masters evaluate every change as if it were real, and change nothing. A reply is what they would return
    /// now; ids, stamps and secrets in it are meaningless. Each change is evaluated independently of earlier ones. A put reads no byte of its
    /// body, and uses [`PutOptions::length`](crate::PutOptions::length) as its length.
    ///
    /// Masters of release 0.1.0 do not support dry runs: an error of kind `Invalid`.
    pub fn dry_run(&self) -> Client {
        Client { dry_run: true, ..self.clone() }
    }

    /// Whether this is a dry-run client.
    pub fn is_dry_run(&self) -> bool {
        self.dry_run
    }

    /// The stamp that this client reads as of; `None`: now.
    pub fn as_of_stamp(&self) -> Option<Stamp> {
        self.at
    }

    /// Whether this is a node's client that acts on no one else's behalf.
    pub(crate) fn is_node_itself(&self) -> bool {
        self.inner.is_node() && self.asker.context.subject == Subject::Caller
    }

    /// The version to read when `which` is requested.
    pub(crate) fn wanted(&self, which: VersionSelector) -> VersionSelector {
        match (which, self.at) {
            (VersionSelector::Current, Some(at)) => VersionSelector::AsOf(at),
            (which, _) => which,
        }
    }

    /// The cluster as this client knows it now.
    pub fn view(&self) -> Arc<ClusterView> {
        self.inner.view.load_full()
    }

    /// Waits for replicas that are still being written, while one ends every ten seconds, and ends the session. The client cannot write afterwards.
    pub async fn close(&self) {
        let ClientInner { background, clock, .. } = &*self.inner;
        background.close();
        let mut left = background.len();
        while left > 0 {
            tokio::select! {
                biased;
                () = background.wait() => break,
                () = clock.sleep(CLOSE_PATIENCE) => {}
            }
            if std::mem::replace(&mut left, background.len()) <= left {
                tracing::warn!("replicas beyond the quorum were not finished; the cluster makes them itself");
                break;
            }
        }
        self.inner.stop.cancel();
        self.inner.sessions.end(&self.inner).await;
    }

    /// For a program that has dropped its uploads and ends without [`Client::close`]: tells the masters which chunks it will not commit, so that
    /// those are collected without an operator. Until the session has expired, another upload can still find them.
    pub async fn abandon_uploads(&self) {
        self.inner.sessions.abandon_windows(&self.inner).await;
    }

    /// Sends a request, and retries it for a while if no master can be reached. One that is not idempotent is retried only while it has had
    /// no effect. Commands go through [`Client::write`].
    pub(crate) async fn call<C: Call>(&self, call: C) -> Result<C::Reply, MasterError> {
        let request = call.into();
        if !(self.dry_run && request.has_dry_run()) {
            return C::reply(self.inner.send_with_retries(&self.asker, request).await?);
        }
        match self.inner.send_with_retries(&self.asker, request.dry_run()).await {
            Err(error) if error.is_unknown_request() => {
                let reason = "the masters cannot say whether this would be done before all of them run this release";
                Err(Refusal::Unsupported(reason.to_owned()).into())
            }
            reply => C::reply(reply?),
        }
    }

    /// As [`Client::call`], of a request for one version: its reply, and its system attributes if they came apart from it.
    pub(crate) async fn call_apart<C: Call>(
        &self,
        call: C,
    ) -> Result<(C::Reply, Option<SystemAttributes>), MasterError> {
        let (reply, notes) = self.inner.call_noted(&self.asker, call).await?;
        Ok((reply, notes.and_then(|notes| notes.system)))
    }

    /// Changes the state, exactly once; repeated for a while under the same number if the answer is lost.
    pub(crate) async fn write(&self, command: Command) -> Result<CommandOutput, MasterError> {
        if self.at.is_some() && !matches!(command, Command::CopyFile(_)) {
            return Err(MasterError::BadRequest("what was cannot be changed".to_owned()));
        }
        let command = match (self.back_to, self.origin.as_deref().copied()) {
            (Some(to), _) => command.taking_back(to),
            (None, Some(origin)) => command.importing(origin),
            (None, None) => command,
        };
        if self.dry_run {
            return self.call(call::Write { session: None, command }).await;
        }
        self.inner.sessions.write(&self.inner, &self.asker, command).await
    }
}

impl ClientInner {
    /// As [`Client::call`], on behalf of `asker`, and never as a dry run.
    pub(crate) async fn call<C: Call>(&self, asker: &Asker, call: C) -> Result<C::Reply, MasterError> {
        C::reply(self.send_with_retries(asker, call.into()).await?)
    }

    /// The same, with what the masters say beside the reply.
    pub(crate) async fn call_noted<C: Call>(
        &self,
        asker: &Asker,
        call: C,
    ) -> Result<(C::Reply, Option<Box<ReplyNotes>>), MasterError> {
        let (reply, notes) = self.send_with_retries(asker, call.into()).await?.without_notes();
        Ok((C::reply(reply)?, notes))
    }

    /// Whether this is the client of a node, and not of an access key.
    pub(crate) fn is_node(&self) -> bool {
        matches!(self.caller, Caller::Node(_))
    }

    /// One call to a master, not repeated.
    pub(crate) async fn call_once<C: Call>(&self, asker: &Asker, call: C) -> Result<C::Reply, MasterError> {
        C::reply(self.send(asker, call.into()).await?)
    }

    /// One call whose context is given, and whose reply is not looked at.
    pub(crate) async fn send_as_it_is(&self, call: MasterCall) -> Result<MasterReply, MasterError> {
        self.master.call(&self.caller, call).await
    }

    async fn send(&self, asker: &Asker, request: MasterRequest) -> Result<MasterReply, MasterError> {
        let is_command = matches!(request, MasterRequest::Write { .. });
        let call = MasterCall { actor: Some(Actor::Context(asker.context.clone())), request };
        let answer = match &asker.through {
            None => self.master.call(&self.caller, call).await,
            Some(gateway) => {
                let answer = Box::pin(gateway.relay(self)).await?.call(&self.caller, call).await;
                gateway.note(&answer);
                answer
            }
        };
        let (reply, by_acl) = answer?.without_acl_note()?;
        if let Some(noted) = asker.by_acl.as_ref().filter(|_| by_acl) {
            noted.store(true, Ordering::Relaxed);
        }
        if is_command {
            let is_full = matches!(&reply, MasterReply::Noted(noted) if noted.1.inline_full);
            self.inline_full.store(is_full, Ordering::Relaxed);
        }
        if let (MasterReply::Noted(noted), Some(tell)) = (&reply, &asker.made_private) {
            noted.1.made_private.iter().for_each(|path| tell(path.clone()));
        }
        let MasterReply::Detailed(detailed) = reply else { return Ok(reply) };
        let (page, details) = *detailed;
        if let Some(noted) = &asker.details {
            noted.replace(Some(details));
        }
        Ok(page.into())
    }

    async fn send_with_retries(&self, asker: &Asker, request: MasterRequest) -> Result<MasterReply, MasterError> {
        let mut patience = Backoff::new(self.clock.as_ref(), ASK_PATIENCE);
        let mut maybe_changed = false;
        loop {
            let answer = self.send(asker, request.clone()).await;
            maybe_changed |= matches!(answer, Err(MasterError::Unknown)) && request.has_dry_run();
            match answer {
                Err(MasterError::Unknown) if !request.is_idempotent() => return Err(MasterError::Unknown),
                // Who asks for too much must wait itself: a gateway that did would keep the whole flood.
                answer @ Err(MasterError::Refused(Refusal::Iam(IamFault::Throttling, _))) => return answer,
                Err(error) if error.kind().is_retryable() && patience.wait().await => {}
                Err(error) if error.kind().is_retryable() && maybe_changed => return Err(MasterError::Unknown),
                answer => return answer.map_err(without_effect),
            }
        }
    }

    pub(crate) fn view(&self) -> Arc<ClusterView> {
        self.view.load_full()
    }

    /// Fetches the membership if there is a newer one.
    pub(crate) async fn refresh(&self) -> Result<(), MasterError> {
        let before = self.view();
        let newer = membership::newer(self.master.as_ref(), &self.caller, &before).await?;
        let Some(newer) = newer else { return Ok(()) };
        match ClusterView::new(newer, Some(&before)) {
            Ok(view) => {
                tracing::debug!(epoch = %view.epoch(), revision = view.membership().revision, "the membership has changed");
                // The answers of concurrent calls come in any order.
                let (revision, view) = (view.membership().revision, Arc::new(view));
                self.view.rcu(|now| Arc::clone(if now.membership().revision < revision { &view } else { now }));
                self.tell_masters();
                Ok(())
            }
            Err(error) => Err(MasterError::Bug(error.to_string())),
        }
    }

    /// A connection to a chunkserver that the masters have named, and that may be newer than the view. Cancel-safe.
    pub(crate) async fn chunkserver(&self, node: NodeId) -> Result<Arc<dyn ChunkService>, ChunkError> {
        if let Some(known) = self.directory.chunkserver(&self.view(), node) {
            return Ok(known);
        }
        // Without masters it stays unknown. Boxed, or every read would carry its size.
        let _ = Box::pin(self.refresh()).await;
        let found = self.directory.chunkserver(&self.view(), node);
        found.ok_or_else(|| ChunkError::Unavailable("the node is not known".to_owned()))
    }

    fn tell_masters(&self) {
        let masters = self.view().masters();
        if let Some(remote) = self.remote.as_ref().filter(|_| !masters.is_empty()) {
            remote.set_addresses(&masters);
        }
    }
}

/// Keeps view and session fresh until the client is closed or dropped.
async fn keep_fresh(inner: std::sync::Weak<ClientInner>, stop: CancellationToken) {
    let mut renewed = Duration::ZERO;
    loop {
        let Some(now) = inner.upgrade() else { return };
        let sleep = now.clock.sleep(REFRESH);
        drop(now);
        tokio::select! {
            biased;
            () = stop.cancelled() => return,
            () = sleep => {}
        }
        let Some(inner) = inner.upgrade() else { return };
        if let Err(error) = inner.refresh().await {
            tracing::debug!(%error, "cannot refresh the membership");
        }
        let now = inner.clock.monotonic();
        inner.sessions.close_unused_windows(&inner).await;
        if now.saturating_sub(renewed) >= Duration::from_millis(limits::SESSION_RENEW_MS) {
            renewed = now;
            inner.sessions.renew(&inner).await;
        }
    }
}

/// Exponential backoff with a deadline.
pub(crate) struct Backoff<'a> {
    clock: &'a dyn Clock,
    until: Duration,
    pause: Duration,
}

impl<'a> Backoff<'a> {
    pub(crate) fn new(clock: &'a dyn Clock, patience: Duration) -> Backoff<'a> {
        Backoff { clock, until: clock.monotonic() + patience, pause: PAUSE_MIN }
    }

    /// Waits before another try; `false`: the deadline is reached.
    pub(crate) async fn wait(&mut self) -> bool {
        if self.clock.monotonic() + self.pause > self.until {
            return false;
        }
        self.clock.sleep(self.pause).await;
        self.pause = (self.pause * 2).min(PAUSE_MAX);
        true
    }
}

/// The error of a call that changes nothing for its user, so that a lost answer leaves nothing unknown.
pub(crate) fn without_effect(error: MasterError) -> MasterError {
    if error == MasterError::Unknown { MasterError::Unavailable("the answer was lost".to_owned()) } else { error }
}

/// Whether an error says that nothing was done and trying again may help.
pub(crate) fn is_transient(error: &MasterError) -> bool {
    error.kind() == ErrorKind::Unavailable
}
