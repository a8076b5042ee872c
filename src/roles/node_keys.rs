//! Follows a rotation of the cluster key: a node fetches its part of the next key, and the certificates to trust, before they are needed,
//! and forgets the old ones when the cluster does.
//!
//! New keys are on disk before the node reports them to the masters, which then rely on them.

use super::cluster;
use super::identity::{DataFolder, Identity};
use super::server::Shared;
use super::tls;
use anyhow::Context as _;
use cairn_chunkserver::Chunkserver;
use cairn_common::auth::{NodeKey, Secret};
use cairn_common::limits::NODE_KEYS_PAUSE_MS;
use cairn_common::seam::{Disk as _, RealDisk};
use cairn_common::wire::master::{Call as _, Caller, Master, NodeKeys, call};
use cairn_master::MasterServer;
use std::time::Duration;

/// How long an authority that makes no more certificates is still trusted: until every node shows a new one.
const TRUST_LEFT: Duration = Duration::from_secs(60);

/// Keeps the keys of this process as the masters say.
pub(super) struct NodeKeysFollower<'a> {
    pub(super) shared: &'a Shared,
    pub(super) data: &'a DataFolder,
    pub(super) identity: Identity,
    pub(super) master: &'a dyn Master,
    pub(super) own: Option<&'a MasterServer>,
    pub(super) chunkserver: Option<&'a Chunkserver>,
}

impl NodeKeysFollower<'_> {
    /// Runs until it is dropped.
    pub(super) async fn run(mut self) -> ! {
        let mut left_since = None;
        loop {
            match self.look(&mut left_since).await {
                // What is new is to be confirmed.
                Ok(true) => continue,
                Ok(false) => {}
                Err(error) => tracing::debug!("the keys of this node cannot be looked at: {error:#}"),
            }
            self.shared.clock.sleep(Duration::from_millis(NODE_KEYS_PAUSE_MS)).await;
        }
    }

    /// Takes over what the masters say. Answers whether this node has another key.
    async fn look(&mut self, left_since: &mut Option<Duration>) -> anyhow::Result<bool> {
        let next = self.identity.next_key.as_ref().map(|key| *blake3::hash(key.expose()).as_bytes());
        let keys = call::NodeKeys { next }.send(self.master, &Caller::Node(self.identity.node)).await?;
        let settings = &self.shared.settings;
        if let Some((present, next)) = keys.cluster {
            self.keep_cluster_key(present, next).await?;
        } else if settings.roles.master
            && settings.tls_self_signed
            && tls::note_retired_key(self.data, &keys.authorities)?
        {
            // A master that was taken out of the group learns no new key.
            self.shared.certificates_changed.notify_one();
        }
        self.keep_trust(&keys.authorities, left_since)?;
        self.keep_keys(&keys)
    }

    async fn keep_cluster_key(&self, present: [u8; 32], next: Option<[u8; 32]>) -> anyhow::Result<()> {
        if let Some(own) = self.own {
            own.learn_cluster_keys(Secret::new(present), next.map(Secret::new));
        }
        if *cluster::read_key(self.data)?.expose() != present {
            // After a crash the master begins with the state as it is on disk, and could not open an older one with this key.
            if let Some(own) = self.own
                && !own.can_start_with(present).await
            {
                return Ok(());
            }
            cluster::write_key(self.data, &present)?;
            self.shared.certificates_changed.notify_one();
            tracing::warn!(
                "the cluster has another key: wherever you keep a copy of cluster.key for `cairn master restore`, replace it by the one in {}",
                self.shared.settings.data.display()
            );
        }
        Ok(())
    }

    /// Trusts the cluster's authorities, where its own certificates are in use.
    fn keep_trust(&self, authorities: &str, left_since: &mut Option<Duration>) -> anyhow::Result<()> {
        let path = self.data.file("tls/ca.pem");
        if !RealDisk.exists(&path)? {
            return Ok(());
        }
        let known = String::from_utf8(RealDisk.read(&path)?).context("tls/ca.pem")?;
        let left: Vec<&str> = certificates(&known).filter(|known| !authorities.contains(known)).collect();
        let is_own = self.shared.settings.tls_self_signed;
        if !is_own && left.len() == certificates(&known).count() {
            // They are others' certificates.
            return Ok(());
        }
        if left.is_empty() {
            *left_since = None;
        }
        let now = self.shared.clock.monotonic();
        // Which are left over is known only if no foreign certificates were added to the file.
        let is_over = is_own && !left.is_empty() && now >= *left_since.get_or_insert(now) + TRUST_LEFT;
        let wanted = if is_over { authorities.to_owned() } else { format!("{authorities}{}", left.concat()) };
        if wanted != known {
            tls::store_authority(self.data, &wanted)?;
            self.shared.trust.renew(&self.shared.settings, self.data)?;
            self.shared.certificates_changed.notify_one();
        }
        Ok(())
    }

    fn keep_keys(&mut self, keys: &NodeKeys) -> anyhow::Result<bool> {
        let next = self.identity.next_key.as_ref().map(|key| *key.expose());
        if (*self.identity.key.expose(), next) == (keys.key, keys.next) {
            return Ok(false);
        }
        let key = |bytes| NodeKey::new(Secret::new(bytes));
        let identity = Identity { key: key(keys.key), next_key: keys.next.map(key), ..self.identity.clone() };
        self.data.store_identity(&RealDisk, &identity)?;
        // Both: this process may have begun with a key from before either of them.
        self.shared.next_secret.set(identity.next_key.iter().chain([&identity.key]).map(NodeKey::handshake));
        if let Some(chunkserver) = self.chunkserver {
            chunkserver.set_keys(&identity.key, identity.next_key.as_ref());
        }
        tracing::info!(rotating = identity.next_key.is_some(), "this node has another key");
        self.identity = identity;
        Ok(true)
    }
}

/// Each certificate of a text in PEM, with the end of its line.
fn certificates(pem: &str) -> impl Iterator<Item = &str> {
    pem.split_inclusive("-----END CERTIFICATE-----\n").filter(|part| part.contains("BEGIN CERTIFICATE"))
}
