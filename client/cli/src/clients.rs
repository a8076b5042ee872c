//! Connections to the clusters that one command talks to, made when first needed.

use crate::address::Remote;
use crate::failure::{Exit, Failure};
use crate::probe::Probe;
use crate::profile::{ConfigFile, ConnectionArgs, ConnectionSettings, variable};
use crate::units::printable;
use cairn_client::Client;
use futures::future::join_all;
use std::collections::BTreeMap;

/// Chunks that one upload has on their way. The memory for them is bounded for all of a command together.
const PARALLEL: usize = 16;

/// Clients by profile; `None` is the current one.
pub(crate) struct Clients {
    flags: ConnectionArgs,
    dry_run: bool,
    connected: tokio::sync::Mutex<BTreeMap<Option<String>, Client>>,
}

impl Clients {
    /// Nothing is connected yet. `dry_run`: no client changes anything.
    pub(crate) fn new(flags: ConnectionArgs, dry_run: bool) -> Clients {
        Clients { flags, dry_run, connected: tokio::sync::Mutex::default() }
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
        let client = connect(&self.settings(profile.as_deref())?).await?;
        let client = if self.dry_run { client.dry_run() } else { client };
        let is = if self.dry_run { "would be" } else { "is" };
        // Also with --quiet and --json: those who read it so far now get 403.
        let client = client.noting_private(move |path| {
            eprintln!("warning: {} {is} private: the bucket forbids the ACL that it had", printable(&path.to_string()));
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

    /// The settings of a profile; `None`: the current one.
    pub(crate) fn settings(&self, profile: Option<&str>) -> Result<ConnectionSettings, Failure> {
        let file = ConfigFile::of_user()?;
        Ok(match profile {
            Some(name) => file.named(name)?,
            None => file.current(&(&self.flags).into(), variable)?,
        })
    }
}

async fn connect(settings: &ConnectionSettings) -> Result<Client, Failure> {
    if settings.masters.is_empty() {
        let (exit, message, instead) = match settings.endpoint {
            Some(_) => {
                let message = "only an endpoint is given, and names and manifests come from the masters";
                (Exit::Unsupported, message, ". Where none can be reached, use an S3 program: cairn s3-config")
            }
            None => (Exit::Usage, "it is not said where the cluster is", ""),
        };
        let advice = "set CAIRN_MASTERS (http://HOST:PORT of any master), use --masters, or write a profile";
        return Err(Failure::new(exit, message).advise(format!("{advice}{instead}")));
    }
    let mut config = settings.client_config()?;
    // An upload that is repeated after it was killed, or of a file that was changed a little, sends what is missing.
    config.find = true;
    config.parallel = PARALLEL;
    match Client::connect(config).await {
        Ok(client) => Ok(client),
        Err(error) => {
            let failure = Failure::from(error);
            let reason = if failure.exit == Exit::Network { why_unready(settings).await } else { None };
            Err(reason.map_or(failure, |reason| Failure::new(Exit::Network, reason)))
        }
    }
}

/// What a master says of itself that runs and cannot serve: it knows how many others are missing.
async fn why_unready(settings: &ConnectionSettings) -> Option<String> {
    let probe = Probe::new(settings.ca_file.clone()).ok()?;
    let probe = &probe;
    let asked = settings.masters.iter().map(|url| async move { (url, probe.not_ready(url).await) });
    let (url, reason) = join_all(asked).await.into_iter().find(|(_, reason)| reason.is_some())?;
    Some(format!("{url} is {}", reason?))
}
