//! The route of file data: directly to and from the chunkservers, or through a gateway.
//!
//! With `--direct=auto` several chunkservers are asked once, before the first bytes go, whether they answer: a way that is closed is
//! known after two seconds instead of after the time-outs of a whole transfer. A transfer that fails all the same, because too few of them
//! are reached, changes the way of all that follow.

use crate::address::Remote;
use crate::context::CommandContext;
use crate::failure::Failure;
use crate::gateway_client::GatewayClient;
use crate::profile::{ConnectionSettings, Direct};
use cairn_client::{Client, PutError, PutOptions};
use cairn_common::name::FilePath;
use cairn_common::wire::command::Refusal;
use cairn_common::wire::master::MasterError;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

/// The name of a profile, and the URL of its HTTP API.
type GatewayName = (Option<String>, Option<String>);

/// One client for each HTTP API. All files of a command share its connections, and its access key, which may take a prompt to get.
#[derive(Default)]
pub(crate) struct Gateways(Mutex<BTreeMap<GatewayName, Result<Arc<GatewayClient>, Failure>>>);

impl Gateways {
    /// That of a profile with these settings. A failure is kept too. The first call blocks on a `credential_command`.
    fn of(&self, profile: Option<&str>, settings: &ConnectionSettings) -> Result<Arc<GatewayClient>, Failure> {
        let name = (profile.map(str::to_owned), settings.endpoint.clone());
        let mut known = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        known.entry(name).or_insert_with(|| GatewayClient::new(settings).map(Arc::new)).clone()
    }

    /// [`GatewayClient::abandon_streams`], at each of them.
    pub(crate) async fn abandon_streams(&self) {
        let known = Vec::from_iter(self.0.lock().unwrap_or_else(PoisonError::into_inner).values().flatten().cloned());
        futures::future::join_all(known.iter().map(|gateway| gateway.abandon_streams())).await;
    }
}

impl CommandContext {
    /// The data route for `remote`: a gateway, unless direct. Determined once, while all other callers wait.
    pub(crate) async fn route(&self, remote: &Remote, client: &Client) -> Result<Option<Arc<GatewayClient>>, Failure> {
        let mut known = self.routes.lock().await;
        if let Some(way) = known.get(&remote.profile) {
            return Ok(way.clone());
        }
        let settings = self.clients.settings(remote.profile.as_deref())?;
        let straight = match self.clients.flags().direct {
            // The library chooses the way itself.
            _ if settings.one_address().is_some() => true,
            Direct::Always => true,
            Direct::Never => false,
            Direct::Auto => settings.endpoint.is_none() || client.reaches_chunkservers().await,
        };
        let way = if straight { None } else { Some(self.gateways.of(remote.profile.as_deref(), &settings)?) };
        if way.is_some() && self.clients.flags().direct == Direct::Auto {
            self.out.note("no chunkserver can be reached from here; going through the HTTP API");
        }
        known.insert(remote.profile.clone(), way.clone());
        Ok(way)
    }

    /// The way through a gateway for a file that only gateways encrypt and decrypt, if that is allowed and it is known where one is.
    pub(crate) async fn through_gateway(&self, profile: Option<&str>) -> Result<Option<Arc<GatewayClient>>, Failure> {
        if self.clients.flags().direct == Direct::Always {
            return Ok(None);
        }
        let settings = self.clients.learnt(profile, |settings| settings.endpoint.is_some()).await?;
        settings.endpoint.is_some().then(|| self.gateways.of(profile, &settings)).transpose()
    }

    /// The dry run of storing a file: fails as that would. No byte is read or moved.
    pub(crate) async fn would_store(
        &self,
        client: &Client,
        (profile, path): (Option<&str>, &FilePath),
        options: PutOptions,
    ) -> Result<(), Failure> {
        match client.put(path, tokio::io::empty(), options).await {
            // Nothing else speaks against it, and a gateway would encrypt it.
            Err(error) if must_encrypt(&error) && self.through_gateway(profile).await?.is_some() => Ok(()),
            committed => Ok(committed.map(drop)?),
        }
    }

    /// The way through a gateway for a transfer that failed because chunkservers were not reached, if that is allowed and it is known where
    /// one is. Later files go that way from the start.
    pub(crate) async fn fall_back(&self, remote: &Remote) -> Result<Option<Arc<GatewayClient>>, Failure> {
        let settings = self.clients.settings(remote.profile.as_deref())?;
        if self.clients.flags().direct != Direct::Auto
            || settings.endpoint.is_none()
            || settings.one_address().is_some()
        {
            return Ok(None);
        }
        let mut known = self.routes.lock().await;
        if let Some(Some(relay)) = known.get(&remote.profile) {
            return Ok(Some(Arc::clone(relay)));
        }
        let relay = self.gateways.of(remote.profile.as_deref(), &settings)?;
        known.insert(remote.profile.clone(), Some(Arc::clone(&relay)));
        self.out.note("too few chunkservers can be reached from here; going through the HTTP API");
        Ok(Some(relay))
    }
}

/// Whether only a gateway can store it.
pub(crate) fn must_encrypt(error: &PutError) -> bool {
    matches!(error, PutError::Master(MasterError::Refused(Refusal::MustEncrypt(_))))
}
