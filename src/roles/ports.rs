//! What a process listens on, and the frames that come in on its node port.

use super::added_disks::DiskFrames;
use super::reach;
use super::settings::RoleSettings;
use super::tls::Slots;
use anyhow::Context as _;
use async_trait::async_trait;
use bytes::Bytes;
use cairn_chunkserver::api::BackupFrames;
use cairn_common::auth::Secret;
use cairn_common::ids::{ClusterId, Generation};
use cairn_common::listen::{CertificateSlot, ListenOptions, Listener};
use cairn_common::net::handshake::{SecretLookup, Verifier, VerifierUnavailable};
use cairn_common::net::{FrameHandler, Peer};
use cairn_common::wire::chunk::{ChunkError, ChunkReply};
use cairn_common::wire::encode;
use cairn_common::wire::frame::Service;
use cairn_common::wire::master::Caller;
use std::sync::{Arc, OnceLock, PoisonError, RwLock};

/// The ports of a process, bound.
pub(super) struct Ports {
    pub(super) node: Option<Listener>,
    /// Base URL under which others reach the node port.
    pub(super) node_url: Option<String>,
    /// Base URL that identifies this process among the cluster's nodes: the node port's, or of a gateway alone the HTTP API's.
    pub(super) address: String,
    pub(super) s3: Option<Listener>,
    pub(super) api: Option<Listener>,
    pub(super) website: Option<Listener>,
}

impl Ports {
    /// Binds what the roles need.
    pub(super) async fn bind(settings: &RoleSettings, slots: &Slots) -> anyhow::Result<Ports> {
        let options = |tls: &Option<CertificateSlot>| ListenOptions { tls: tls.clone(), ..ListenOptions::default() };
        let mut ports =
            Ports { node: None, node_url: None, address: String::new(), s3: None, api: None, website: None };
        if settings.roles.master || settings.roles.chunkserver {
            let node = Listener::bind(&settings.listen, options(&slots.node)).await.context("--listen")?;
            let url = settings.advertise.as_ref().map(|url| url.trim_end_matches('/').to_owned());
            ports.node_url = Some(url.map_or_else(|| url_for_others(&node), Ok)?);
            ports.node = Some(node);
        }
        if settings.roles.gateway {
            let trusted_proxies = Arc::clone(&settings.trusted_proxies);
            let options = ListenOptions { trusted_proxies, ..options(&slots.public) };
            ports.s3 = Some(Listener::bind(&settings.s3_listen, options.clone()).await.context("--s3-listen")?);
            ports.api = Some(Listener::bind(&settings.api_listen, options.clone()).await.context("--api-listen")?);
            if let Some(address) = &settings.website_listen {
                let website = Listener::bind(address, options).await;
                ports.website = Some(website.context("--website-listen")?);
            }
        }
        ports.address = match (&ports.node_url, &ports.api) {
            (Some(url), _) => url.clone(),
            // It names this process; no client is sent there.
            (None, Some(api)) => api.base_url()?,
            (None, None) => unreachable!("every role has a port"),
        };
        Ok(ports)
    }
}

/// Base URL of a port, for remote clients.
fn url_for_others(port: &Listener) -> anyhow::Result<String> {
    let (bound, url) = (port.local_addr()?, port.base_url()?);
    let address = reach::address(bound)?;
    if address != bound {
        tracing::info!(%address, "this node advertises this address; if others cannot reach it, give --advertise");
    }
    Ok(url.replace(&bound.to_string(), &address.to_string()))
}

/// The roles behind one node port. Each is put in when it has started; calls before that are refused.
pub(super) struct NodePort {
    identity: (ClusterId, Generation),
    master: OnceLock<RoleHandler>,
    chunkserver: OnceLock<RoleHandler>,
    /// The backups on this node's disks, which can be read before its chunkserver has started.
    backups: RwLock<Option<RoleHandler>>,
    /// What adds disks.
    disks: OnceLock<DiskFrames>,
}

/// What a role answers with.
#[derive(Clone)]
pub(super) struct RoleHandler {
    pub(super) handler: Arc<dyn FrameHandler>,
    pub(super) verifier: Arc<dyn Verifier>,
}

impl NodePort {
    pub(super) fn new(cluster: ClusterId, generation: Generation) -> NodePort {
        let (master, chunkserver, backups, disks) = Default::default();
        NodePort { identity: (cluster, generation), master, chunkserver, backups, disks }
    }

    pub(super) fn set_master(&self, role: RoleHandler) {
        let _ = self.master.set(role);
    }

    pub(super) fn set_chunkserver(&self, role: RoleHandler) {
        let _ = self.chunkserver.set(role);
    }

    pub(super) fn set_backups(&self, role: RoleHandler) {
        *self.backups.write().unwrap_or_else(PoisonError::into_inner) = Some(role);
    }

    pub(super) fn set_disks(&self, frames: DiskFrames) {
        let _ = self.disks.set(frames);
    }

    fn backups(&self) -> Option<RoleHandler> {
        self.backups.read().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// The roles that may know an identity. Masters prove themselves as such to chunkservers only.
    fn verifiers(&self, identity: &Caller) -> impl Iterator<Item = RoleHandler> {
        self.master.get().cloned().filter(|_| *identity != Caller::Master).into_iter().chain(self.role(Service::Chunk))
    }

    fn role(&self, service: Service) -> Option<RoleHandler> {
        match service {
            Service::Master | Service::Raft => self.master.get().cloned(),
            Service::Chunk => self.chunkserver.get().cloned().or_else(|| self.backups()),
            Service::Connection => None,
        }
    }
}

#[async_trait]
impl FrameHandler for NodePort {
    async fn request(&self, caller: &Caller, peer: Option<Peer>, service: Service, body: Bytes) -> Option<Bytes> {
        if let Some(disks) = self.disks.get().filter(|_| service == Service::Chunk && DiskFrames::takes(caller, &body))
        {
            return disks.request(caller, peer, service, body).await;
        }
        let is_search = service == Service::Chunk && BackupFrames::takes(caller, &body);
        let role = if is_search { self.backups() } else { self.role(service) };
        if let Some(role) = role
            && let Some(answer) = role.handler.request(caller, peer, service, body).await
        {
            return Some(answer);
        }
        // Without an answer the caller would wait for its whole time limit.
        let reason = "this node has no chunkserver, or that has not started yet".to_owned();
        (service == Service::Chunk).then(|| encode(&Err::<ChunkReply, _>(ChunkError::Unavailable(reason))).into())
    }

    async fn message(&self, caller: &Caller, service: Service, body: Bytes) -> Option<()> {
        self.role(service)?.handler.message(caller, service, body).await
    }
}

#[async_trait]
impl Verifier for NodePort {
    /// Whichever role knows the identity vouches for it.
    async fn secret_of(&self, identity: &Caller) -> SecretLookup {
        // The caller takes this node for a master, which it is not, or not yet: that says nothing about the caller.
        if matches!(identity, Caller::Node(_) | Caller::Key(_) | Caller::Joiner(_)) && self.master.get().is_none() {
            return Err(VerifierUnavailable);
        }
        let mut unknown = Ok(None);
        for role in self.verifiers(identity) {
            match role.verifier.secret_of(identity).await {
                Ok(None) => {}
                Err(not_now) => unknown = Err(not_now),
                known => return known,
            }
        }
        unknown
    }

    async fn next_secret_of(&self, identity: &Caller) -> Option<Secret> {
        for role in self.verifiers(identity) {
            if let Some(secret) = role.verifier.next_secret_of(identity).await {
                return Some(secret);
            }
        }
        None
    }

    fn is_replaced(&self, access: &str, proved: &Secret) -> bool {
        self.master.get().is_some_and(|role| role.verifier.is_replaced(access, proved))
    }

    fn server(&self) -> (ClusterId, Generation) {
        self.identity
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cairn_common::ids::NodeId;
    use cairn_common::wire::chunk::ChunkRequest;
    use cairn_common::wire::decode;

    #[tokio::test]
    async fn a_request_for_a_chunkserver_that_has_not_started_is_answered() {
        let (port, request) = (NodePort::new(ClusterId([1; 16]), Generation(1)), encode(&ChunkRequest::Whoami));
        let answer = port.request(&Caller::Anonymous, None, Service::Chunk, request.into()).await.unwrap();
        assert!(matches!(decode::<Result<ChunkReply, _>>(&answer), Ok(Err(ChunkError::Unavailable(_)))));
    }

    #[tokio::test]
    async fn a_port_without_a_master_refuses_no_node_and_no_key() {
        let port = NodePort::new(ClusterId([1; 16]), Generation(1));
        for caller in [Caller::Node(NodeId(2)), Caller::Key("CK1".to_owned()), Caller::Joiner("id".to_owned())] {
            assert!(port.secret_of(&caller).await.is_err(), "{caller:?}");
        }
        assert!(port.secret_of(&Caller::Master).await.unwrap().is_none());
    }
}
