//! Connections to the clusters that one command talks to, made when first needed.

use crate::address::Remote;
use crate::discovery;
use crate::failure::{Exit, Failure};
use crate::probe::{Probe, certificate_advice};
use crate::profile::{ConfigFile, ConnectionArgs, ConnectionSettings, Direct, variable};
use crate::tell;
use crate::units::printable;
use cairn_client::{Client, ClientConfig, ConnectError, DirectMode};
use cairn_common::text::shell_word;
use cairn_common::wire::master::MasterError;
use futures::future::join_all;
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

/// Chunks that one upload has on their way. The memory for them is bounded for all of a command together.
const PARALLEL: usize = 16;

/// Clients by profile; `None` is the current one.
pub(crate) struct Clients {
    flags: ConnectionArgs,
    dry_run: bool,
    connected: tokio::sync::Mutex<BTreeMap<Option<String>, Client>>,
    learnt: tokio::sync::Mutex<BTreeMap<Option<String>, ConnectionSettings>>,
}

impl Clients {
    /// Nothing is connected yet. `dry_run`: no client changes anything.
    pub(crate) fn new(flags: ConnectionArgs, dry_run: bool) -> Clients {
        Clients { flags, dry_run, connected: tokio::sync::Mutex::default(), learnt: tokio::sync::Mutex::default() }
    }

    /// The flags that say where and as whom.
    pub(crate) fn flags(&self) -> &ConnectionArgs {
        &self.flags
    }

    /// The client for an address.
    pub(crate) async fn of(&self, remote: &Remote) -> Result<Client, Failure> {
        self.get(remote.profile.as_deref()).await
    }

    /// The client of the current profile.
    pub(crate) async fn current(&self) -> Result<Client, Failure> {
        self.get(None).await
    }

    /// That of a profile; `None`: the current one.
    pub(crate) async fn get(&self, profile: Option<&str>) -> Result<Client, Failure> {
        let profile = profile.map(str::to_owned);
        let mut connected = self.connected.lock().await;
        if let Some(client) = connected.get(&profile) {
            return Ok(client.clone());
        }
        let client = connect(&self.settings(profile.as_deref())?, self.flags.direct).await?;
        let client = if self.dry_run { client.dry_run() } else { client };
        let is = if self.dry_run { "would be" } else { "is" };
        // Also with --quiet and --json: those who read it so far now get 403.
        let client = client.noting_private(move |path| {
            tell!("warning: {} {is} private: the bucket forbids the ACL that it had", printable(&path.to_string()));
        });
        connected.insert(profile, client.clone());
        Ok(client)
    }

    /// The certificates by which the current profile trusts servers, in PEM; `None`: the system's.
    pub(crate) fn trusted(&self) -> Result<Option<String>, Failure> {
        let Some(path) = self.settings(None)?.ca_file else { return Ok(None) };
        let read = cairn_common::text::read_text(&path);
        read.map(Some).map_err(|error| Failure::local(&path, "read the certificates to trust", &error))
    }

    /// Lets replica writes beyond the quorum finish, and ends the sessions.
    pub(crate) async fn close(&self) {
        for client in self.connected.lock().await.values() {
            client.close().await;
        }
    }

    /// Tells the masters which chunks interrupted uploads have left.
    pub(crate) async fn abandon_uploads(&self) {
        for client in self.connected.lock().await.values() {
            client.abandon_uploads().await;
        }
    }

    /// The settings of a profile, with what the cluster tells of addresses that they lack, if they are not `enough`. It is asked once.
    pub(crate) async fn learnt(
        &self,
        profile: Option<&str>,
        enough: fn(&ConnectionSettings) -> bool,
    ) -> Result<ConnectionSettings, Failure> {
        let settings = self.settings(profile)?;
        if enough(&settings) {
            return Ok(settings);
        }
        Ok(match self.learnt.lock().await.entry(profile.map(str::to_owned)) {
            Entry::Occupied(known) => known.get().clone(),
            Entry::Vacant(unknown) => unknown.insert(discovery::completed(settings).await).clone(),
        })
    }

    /// The same for a command that needs S3.
    pub(crate) async fn with_s3(&self, profile: Option<&str>) -> Result<ConnectionSettings, Failure> {
        self.learnt(profile, |settings| settings.s3_endpoint.is_some()).await
    }

    /// The settings of a profile; `None`: the current one.
    pub(crate) fn settings(&self, profile: Option<&str>) -> Result<ConnectionSettings, Failure> {
        let file = ConfigFile::of_user()?;
        Ok(match profile {
            Some(name) => file.named(name)?,
            None => file.current(&(&self.flags).into(), variable)?,
        })
    }
}

/// Connects to the masters; through the one address, if the settings name none.
pub(crate) async fn connect(settings: &ConnectionSettings, direct: Direct) -> Result<Client, Failure> {
    if settings.masters.is_empty() && settings.endpoint.is_none() {
        let advice = "type cairn login URL, or set CAIRN_MASTERS (http://HOST:PORT of any master)";
        return Err(Failure::new(Exit::Usage, "it is not said where the cluster is").advise(advice));
    }
    let mut config = settings.client_config_anywhere()?;
    // An upload that is repeated after it was killed, or of a file that was changed a little, sends what is missing.
    config.find = true;
    config.parallel = PARALLEL;
    if let Some(endpoint) = settings.one_address() {
        // Bodies that a gateway encrypts would have to pass the proxy whole.
        let client = connect_through(endpoint, direct, config.clone()).await?;
        return Ok(client.with_encryption(config, Some(endpoint.to_owned())));
    }
    match Client::connect(config).await {
        Ok(client) => Ok(client),
        Err(error) => {
            let failure = Failure::from(error);
            let reason = if failure.exit == Exit::Network { why_unready(settings).await } else { None };
            Err(reason.map_or(failure, |reason| Failure::new(Exit::Network, reason)))
        }
    }
}

async fn connect_through(endpoint: &str, direct: Direct, config: ClientConfig) -> Result<Client, Failure> {
    if config.access_key.is_none() {
        let failure = Failure::new(Exit::Denied, "no access key was given");
        return Err(failure.advise(format!("type cairn login {}", shell_word(endpoint))));
    }
    let direct = match direct {
        Direct::Auto => DirectMode::Auto,
        Direct::Always => DirectMode::Always,
        Direct::Never => DirectMode::Never,
    };
    Client::connect_through(endpoint, direct, config).await.map_err(|error| match error {
        ConnectError::Master(MasterError::Unavailable(reason)) => {
            let general = "check the address (the HTTP API's port is 7080), the network, and HTTPS_PROXY";
            let plain =
                reason.contains("InvalidContentType").then_some("it does not speak TLS: write http:// in front");
            // What the relay passes on from the masters does not name it.
            let has_answered = reason.contains(" answers 5") || reason.contains(" answers 429") || !reason.contains(endpoint.trim_end_matches('/'));
            let unready = has_answered.then_some(
                "the address is reached, but its node is too busy, does not serve, or lacks a majority of the masters. Ask a master's own \
                 port, from the cluster's network: cairn doctor --masters http://HOST:7070 (https:// if nodes use TLS)",
            );
            let limited = reason.contains("rate limit of a proxy").then_some("try again later, or raise that limit (in nginx: limit_req)");
            let advice = certificate_advice(&reason).or(plain).or(limited).or(unready).unwrap_or(general);
            Failure::new(Exit::Network, reason).advise(advice)
        }
        error => error.into(),
    })
}

/// What a master says of itself that runs and cannot serve: it knows how many others are missing.
async fn why_unready(settings: &ConnectionSettings) -> Option<String> {
    let probe = Probe::new(settings.ca_file.clone()).ok()?;
    let probe = &probe;
    let asked = settings.masters.iter().map(|url| async move { (url, probe.not_ready(url).await) });
    let (url, reason) = join_all(asked).await.into_iter().find(|(_, reason)| reason.is_some())?;
    Some(format!("{url} is {}", reason?))
}
