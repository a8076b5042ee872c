//! The keys of files in buckets that encrypt: a gateway hands them out one by one, and passes on the commands that name them.

use super::DataKey;
use crate::client::{ASK_PATIENCE, Backoff, Client};
use crate::discovery::addresses_of;
use crate::error::{ConnectError, GetError};
use crate::get::{FileReader, GetOutcome};
use crate::options::{ClientConfig, GetOptions};
use crate::relay::{DirectMode, Relay};
use cairn_common::auth::Secret;
use cairn_common::encryption::Encryption;
use cairn_common::name::FilePath;
use cairn_common::seam::HttpTransport;
use cairn_common::wire::master::MasterError;
use cairn_common::wire::relay::KeyCall;
use futures::StreamExt as _;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

/// How long the masters' processes may take to say where their gateways are.
const DISCOVERY_PATIENCE: Duration = Duration::from_secs(5);
/// How many of them are asked at a time. Every node may be a master.
const ASKED_AT_ONCE: usize = 16;
/// How often a file is opened that is replaced before its key has come.
const OPENINGS_MAX: usize = 8;

/// How a client finds a gateway.
pub(crate) struct KeyGateway {
    config: ClientConfig,
    /// `None`: one that runs beside a master.
    endpoint: Option<String>,
    /// The one in use, until it fails.
    found: Mutex<Option<Arc<Relay>>>,
}

impl KeyGateway {
    /// Connects to nothing before it has to ask where a gateway is.
    pub(crate) async fn relay(&self, client: &crate::client::ClientInner) -> Result<Arc<Relay>, MasterError> {
        if let Some(relay) = self.lock().clone() {
            return Ok(relay);
        }
        let endpoint = match &self.endpoint {
            Some(endpoint) => endpoint.clone(),
            None => tokio::select! {
                biased;
                found = self.discover(client.view().masters()) => found,
                () = client.clock.sleep(DISCOVERY_PATIENCE) => None,
            }
            .ok_or_else(|| unusable("no master has one beside it; name its URL in CAIRN_ENDPOINT or the profile"))?,
        };
        let relay = Relay::new(&endpoint, &self.config, DirectMode::Never, Arc::clone(&client.clock));
        let relay = relay.map_err(|error: ConnectError| unusable(&error.to_string()))?;
        // Each relay has connections and a bound of its own. So all calls take the client's if it is the same, or else the first that was made.
        let own = client.directory.any_relay().filter(|own| own.is_same_as(&relay)).cloned();
        Ok(Arc::clone(self.lock().get_or_insert(own.unwrap_or_else(|| Arc::new(relay)))))
    }

    /// After a call that got no answer: the next one looks for a gateway again.
    pub(crate) fn note<T>(&self, answer: &Result<T, MasterError>) {
        if self.endpoint.is_none() && matches!(answer, Err(MasterError::Unavailable(_) | MasterError::Unknown)) {
            *self.lock() = None;
        }
    }

    async fn discover(&self, masters: Vec<String>) -> Option<String> {
        let transport = &HttpTransport::new(&self.config.tls).ok()?;
        let ask = |url: String| async move { addresses_of(transport, &url).await?.api(&url) };
        let answers =
            futures::stream::iter(Vec::from_iter(masters.into_iter().map(ask))).buffer_unordered(ASKED_AT_ONCE);
        answers.filter_map(std::future::ready).next().await
    }

    fn lock(&self) -> std::sync::MutexGuard<'_, Option<Arc<Relay>>> {
        self.found.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn unusable(reason: &str) -> MasterError {
    MasterError::BadRequest(format!("encrypted files need the HTTP API of a gateway for their keys: {reason}"))
}

impl Client {
    /// The same client, which encrypts what it stores in buckets that encrypt, and decrypts what it reads. It gets the key of each file
    /// from the HTTP API at `endpoint`; `None`: from a gateway that runs beside a master. The secret in `config` is sent there, so that
    /// must be `https://` or on this machine. Nothing is connected before the first such file. A [`Store`](crate::Store) does this itself.
    pub fn with_encryption(&self, config: ClientConfig, endpoint: Option<String>) -> Client {
        let mut client = self.clone();
        client.key_gateway = Some(Arc::new(KeyGateway { config, endpoint, found: Mutex::default() }));
        client
    }

    /// Whether this client was made by [`Client::with_encryption`].
    pub fn encrypts(&self) -> bool {
        self.key_gateway.is_some()
    }

    /// The same client, whose calls go through the gateway: the masters believe no one else about encryption.
    pub(crate) fn through_key_gateway(&self) -> Client {
        let mut client = self.clone();
        client.asker.through = self.key_gateway.clone();
        client
    }

    /// `None`: there is no such key, or this client does not encrypt.
    pub(crate) async fn file_key(&self, call: KeyCall) -> Result<Option<(DataKey, Encryption)>, MasterError> {
        let Some(gateway) = &self.key_gateway else { return Ok(None) };
        let mut patience = Backoff::new(self.inner.clock.as_ref(), ASK_PATIENCE);
        loop {
            let answer = gateway.relay(&self.inner).await?.key(&call).await;
            gateway.note(&answer);
            match answer {
                Err(error) if error.kind().is_retryable() && patience.wait().await => {}
                found => return Ok(found?.map(|found| (DataKey(Secret::new(found.key)), found.encryption))),
            }
        }
    }

    /// Decrypts a version that was opened with `options`.
    pub(crate) async fn decrypt(
        &self,
        mut reader: FileReader,
        path: &FilePath,
        options: GetOptions,
    ) -> Result<GetOutcome, GetError> {
        for _ in 0..OPENINGS_MAX {
            let Some(encryption) = &reader.info().attributes.encryption else { return Ok(GetOutcome::File(reader)) };
            if !self.encrypts() || encryption.holder == cairn_common::encryption::KeyHolder::Customer {
                return Err(GetError::Encrypted { path: path.clone() });
            }
            let key = self.file_key(KeyCall::OfVersion(path.clone(), self.wanted(options.version))).await?;
            if let Some((key, _)) = key.filter(|(_, of)| of.sealed_key == encryption.sealed_key) {
                let damaged = || GetError::ManifestDamaged { path: path.clone(), offset: 0 };
                return reader.decrypted(key).map(GetOutcome::File).ok_or_else(damaged);
            }
            reader = match self.open(path, options.clone()).await? {
                GetOutcome::File(reader) => reader,
                unmodified => return Ok(unmodified),
            };
        }
        Err(MasterError::Unavailable(format!("{path} is replaced again and again while its key is fetched")).into())
    }
}
