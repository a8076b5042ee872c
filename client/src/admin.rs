//! Access keys, nodes, and cluster status.

use crate::client::Client;
use crate::error::Error;
use cairn_common::ids::{NodeId, TenantId, VolumeId};
use cairn_common::membership::Roles;
use cairn_common::name::WebhookName;
use cairn_common::wire::Extensible;
use cairn_common::wire::command::{CertificateName, Command, Grant};
use cairn_common::wire::damage::{DamagePage, FindDamage};
use cairn_common::wire::disks::{AddDisk, AddedDisk};
use cairn_common::wire::master::{
    AuditCursor, AuditPage, ClusterKeyStatus, ClusterStatus, ClusterTime, Credential, KeyCursor, KeyInfo,
    MastersStatus, NodeCursor, Status, StatusDetails, UpgradeOrder, UpgradeStatus, WebhookInfo, call,
};
use std::time::Duration;

/// An access key to be made.
#[derive(Default)]
pub struct NewAccessKey {
    /// Its display name.
    pub name: String,
    /// Id and secret to import; `None`: made at random.
    pub given: Option<(String, String)>,
    /// Whether it has cluster admin rights.
    pub cluster_admin: bool,
    /// What it may do.
    pub grants: Vec<Grant>,
    /// The tenant whose buckets it sees; `None`: the caller's.
    pub tenant: Option<TenantId>,
    /// When it expires, in milliseconds since 1970; `None`: never.
    pub expires_ms: Option<u64>,
}

impl Client {
    /// The cluster's status. Requires cluster admin rights.
    pub async fn status(&self) -> Result<Status, Error> {
        Ok(self.cluster_status().await?.status)
    }

    /// The same with what masters report since 0.3.0; those of earlier releases leave the details empty.
    pub async fn cluster_status(&self) -> Result<ClusterStatus, Error> {
        let mut cluster = match self.call(call::ClusterStatus).await {
            Err(error) if error.is_unknown_request() => {
                ClusterStatus { status: self.call(call::Status).await?, details: StatusDetails::default() }
            }
            answer => answer?,
        };
        while cluster.details.more_heartbeats.after.is_some() {
            let (page, next) = self.call(call::HeartbeatsPage(Extensible(cluster.details.more_heartbeats))).await?;
            cluster.status.heartbeats.extend(page);
            cluster.details.more_heartbeats = next;
        }
        Ok(cluster)
    }

    /// A page of the files that cannot be read whole; `None`: the masters are of 0.2.0 or earlier, and do not say.
    pub async fn find_damage(&self, request: FindDamage) -> Result<Option<DamagePage>, Error> {
        match self.call(call::Damage(Extensible(request))).await {
            Err(error) if error.is_unknown_request() => Ok(None),
            answer => Ok(Some(answer?)),
        }
    }

    /// What time it is to the masters; `None`: they are of 0.2.0 or earlier, and do not say.
    pub async fn cluster_time(&self) -> Result<Option<ClusterTime>, Error> {
        match self.call(call::Time).await {
            Err(error) if error.is_unknown_request() => Ok(None),
            answer => Ok(Some(answer?)),
        }
    }

    /// The Raft group, as its leader sees it. Requires cluster admin rights.
    pub async fn masters(&self) -> Result<MastersStatus, Error> {
        Ok(self.call(call::Masters).await?)
    }

    /// Requests a leadership transfer. It may not happen: see [`Client::masters`].
    pub async fn transfer_leader(&self, to: NodeId) -> Result<(), Error> {
        self.call(call::TransferLeader { to }).await?;
        Ok(())
    }

    /// Adds a node to the Raft group, or removes it. The group adjusts automatically, within moments.
    pub async fn set_master(&self, node: NodeId, master: bool) -> Result<(), Error> {
        self.write(Command::SetMaster { node, master }).await?;
        Ok(())
    }

    /// Sets how many masters vote: 1, 3 or 5. The group adjusts automatically.
    pub async fn set_voters(&self, voters: u8) -> Result<(), Error> {
        self.write(Command::SetVoters { voters }).await?;
        Ok(())
    }

    /// Sleeps on this client's clock: for callers that poll.
    pub async fn sleep(&self, pause: Duration) {
        self.inner.clock.sleep(pause).await;
    }

    /// Makes an access key and returns its id and its secret, which is shown this once. `given`: id and secret to import.
    pub async fn create_key(
        &self,
        name: &str,
        given: Option<(String, String)>,
        cluster_admin: bool,
        grants: Vec<Grant>,
    ) -> Result<(String, String), Error> {
        self.create_key_for(NewAccessKey {
            name: name.to_owned(),
            given,
            cluster_admin,
            grants,
            ..NewAccessKey::default()
        })
        .await
    }

    /// Creates an access key, optionally for another tenant or with an expiry. Returns as [`Client::create_key`].
    pub async fn create_key_for(&self, new: NewAccessKey) -> Result<(String, String), Error> {
        let NewAccessKey { name, given, cluster_admin, grants, tenant, expires_ms } = new;
        let request = call::CreateKey { name, given, cluster_admin, grants, tenant, expires_ms };
        Ok(self.call(request).await?)
    }

    /// Removes an access key.
    pub async fn delete_key(&self, access: &str) -> Result<(), Error> {
        self.call(call::DeleteKey { access: access.to_owned() }).await?;
        Ok(())
    }

    /// All access keys, without secrets.
    pub async fn keys(&self) -> Result<Vec<KeyInfo>, Error> {
        self.keys_after(None, usize::MAX).await
    }

    /// The first `limit` of them whose id is above `after`, ordered by id. They are fetched in pages, so keys that are made or removed meanwhile
    /// may be among them or not.
    pub async fn keys_after(&self, mut after: Option<String>, limit: usize) -> Result<Vec<KeyInfo>, Error> {
        let mut keys = Vec::new();
        loop {
            let (page, next) = match self.call(call::KeysPage(Extensible(KeyCursor { after: after.clone() }))).await {
                Err(error) if error.is_unknown_request() => (self.call(call::Keys).await?, None),
                page => page?,
            };
            keys.extend(page.into_iter().filter(|key| after.as_ref().is_none_or(|after| key.access > *after)));
            after = next;
            if after.is_none() || keys.len() >= limit {
                keys.truncate(limit);
                return Ok(keys);
            }
        }
    }

    /// An access key with its secret. Gateways only.
    pub async fn credential(&self, access: &str) -> Result<Option<Credential>, Error> {
        Ok(self.call(call::Credential { access: access.to_owned() }).await?)
    }

    /// Makes a webhook that buckets can have events sent to, or gives it another address and token.
    pub async fn set_webhook(&self, name: &WebhookName, url: &str, token: Option<String>) -> Result<(), Error> {
        let request = call::SetWebhook { name: name.clone(), url: url.to_owned(), token };
        self.call(request).await?;
        Ok(())
    }

    /// Removes a webhook that no bucket has notifications for.
    pub async fn remove_webhook(&self, name: &WebhookName) -> Result<(), Error> {
        self.call(call::RemoveWebhook { name: name.clone() }).await?;
        Ok(())
    }

    /// All webhooks, without their tokens.
    pub async fn webhooks(&self) -> Result<Vec<WebhookInfo>, Error> {
        Ok(self.call(call::Webhooks).await?)
    }

    /// Makes a token with which one node can join within 24 hours.
    pub async fn create_join_token(&self) -> Result<String, Error> {
        Ok(self.call(call::CreateJoinToken).await?)
    }

    /// The same, for a node with these roles, or some of them.
    pub async fn create_join_token_for(&self, roles: Roles) -> Result<String, Error> {
        Ok(self.call(call::CreateJoinTokenFor(roles)).await?)
    }

    /// Makes a token with which a node can replace one that is gone, under its name or another. The old one is forgotten when the new one has joined
    /// and its chunks are re-replicated; until then it can rejoin.
    pub async fn replace_node(&self, node: NodeId) -> Result<String, Error> {
        Ok(self.call(call::ReplaceNode { node }).await?)
    }

    /// Executes `order` and returns the upgrade's status. Durable on return.
    pub async fn upgrade(&self, order: UpgradeOrder) -> Result<UpgradeStatus, Error> {
        Ok(self.call(call::Upgrade(order)).await?)
    }

    /// The names that nodes want TLS certificates for, beside those that every node gets.
    pub async fn certificate_names(&self) -> Result<Vec<(NodeId, Vec<CertificateName>)>, Error> {
        let (mut names, mut from) = (Vec::new(), NodeCursor::default());
        loop {
            let (page, next) = match self.call(call::CertificateNamesPage(Extensible(from))).await {
                Err(error) if error.is_unknown_request() => return Ok(self.call(call::CertificateNames).await?),
                page => page?,
            };
            names.extend(page);
            from = next;
            if from.after.is_none() {
                return Ok(names);
            }
        }
    }

    /// Lets a node have a certificate for names that it wants one for. It fetches it within a minute.
    pub async fn approve_certificate_names(&self, node: NodeId, names: Vec<String>) -> Result<(), Error> {
        self.call(call::ApproveCertificateNames { node, names }).await?;
        Ok(())
    }

    /// The status of the cluster key rotation, and the certificates for clients to trust.
    pub async fn cluster_key_status(&self) -> Result<ClusterKeyStatus, Error> {
        Ok(self.call(call::ClusterKey).await?)
    }

    /// Starts rotating the cluster key. What the old key issued stays valid until [`Client::retire_cluster_key`].
    pub async fn rotate_cluster_key(&self) -> Result<(), Error> {
        self.call(call::RotateClusterKey).await?;
        Ok(())
    }

    /// Ends the rotation: the old key is no longer valid. `now`: even if downloads and uploads that predate the new key may still be running.
    pub async fn retire_cluster_key(&self, now: bool) -> Result<(), Error> {
        self.call(call::RetireClusterKey { now }).await?;
        Ok(())
    }

    /// Gives a webhook another address. Its token stays.
    pub async fn move_webhook(&self, name: &WebhookName, url: &str) -> Result<(), Error> {
        self.call(call::MoveWebhook { name: name.clone(), url: url.to_owned() }).await?;
        Ok(())
    }

    /// Takes a node out of the ring, if the others have space for its chunks, or back in. `what_if`: a dry run, with the same
    /// errors.
    pub async fn drain_node(&self, node: NodeId, undo: bool, what_if: bool) -> Result<(), Error> {
        self.call(call::Drain { node, undo, what_if }).await?;
        Ok(())
    }

    /// Drains a disk onto the other disks of its node, or returns it to service.
    pub async fn drain_disk(&self, node: NodeId, volume: VolumeId, undo: bool) -> Result<(), Error> {
        self.write(Command::DrainVolume { node, volume, undo }).await?;
        Ok(())
    }

    /// Has a node that runs put the disk in the directory `path` of its machine into service: an empty one, or one of its own that was away. The
    /// node remembers it for its next start. `force`: also if it is on one file system with another disk or the data directory.
    ///
    /// It may be repeated. If the future is dropped, the node may still go on.
    pub async fn add_disk(&self, node: NodeId, path: String, force: bool) -> Result<AddedDisk, Error> {
        Ok(self.call(call::AddDisk(Extensible(AddDisk { node, path, force }))).await?)
    }

    /// Forgets a node that is drained. `force`: also one that may hold what no other node has.
    pub async fn remove_node(&self, node: NodeId, force: bool) -> Result<(), Error> {
        self.call(call::RemoveNode { node, force }).await?;
        Ok(())
    }

    /// Changes a node's weight or zone.
    pub async fn set_node(&self, node: NodeId, weight: Option<u32>, zone: Option<String>) -> Result<(), Error> {
        self.write(Command::SetNode { node, weight, zone }).await?;
        Ok(())
    }

    /// Controls garbage collection: pauses or resumes it, approves continuing where it stopped, or sets how long references of
    /// deleted data are kept, in milliseconds.
    pub async fn set_collection(
        &self,
        paused: Option<bool>,
        approve: bool,
        read_grace_ms: Option<u64>,
    ) -> Result<(), Error> {
        self.write(Command::SetCollection { paused, approve, read_grace_ms }).await?;
        Ok(())
    }

    /// Changes how chunks move when the ring has changed: pauses or resumes moves, or sets how many bytes a second each node
    /// fetches (zero: as it is configured).
    pub async fn set_rebalance(&self, paused: Option<bool>, bytes_per_second: Option<u64>) -> Result<(), Error> {
        self.write(Command::SetRebalance { paused, bytes_per_second }).await?;
        Ok(())
    }

    /// One batch of an audit; continue from the cursor in the reply. `deep`: verifies every replica. `unreferenced`: lists
    /// unreferenced replicas. It is read-only, so it is retried if no reply comes.
    pub async fn audit(&self, from: AuditCursor, deep: bool, unreferenced: bool) -> Result<AuditPage, Error> {
        Ok(self.call(call::Audit { from, deep, unreferenced }).await?)
    }

    /// Sets the default replica count of buckets, and whether it may rise automatically.
    pub async fn set_replicas(&self, replicas: u8, rise: bool) -> Result<(), Error> {
        self.write(Command::SetReplicas { replicas, rise }).await?;
        Ok(())
    }
}
