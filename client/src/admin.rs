//! Access keys, nodes, and cluster status.

use crate::client::{ASK_PATIENCE, Backoff, Client, is_transient, wrong_reply};
use crate::error::Error;
use cairn_common::ids::{NodeId, TenantId, VolumeId};
use cairn_common::membership::Roles;
use cairn_common::name::WebhookName;
use cairn_common::wire::command::{CertificateName, Command, Grant};
use cairn_common::wire::master::{
    AuditCursor, AuditPage, ClusterKeyStatus, Credential, KeyInfo, MasterError, MasterReply, MasterRequest,
    MastersStatus, Status, UpgradeOrder, UpgradeStatus, WebhookInfo,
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
        match self.ask(MasterRequest::Status).await? {
            MasterReply::Status(status) => Ok(*status),
            _ => Err(wrong_reply().into()),
        }
    }

    /// The Raft group, as its leader sees it. Requires cluster admin rights.
    pub async fn masters(&self) -> Result<MastersStatus, Error> {
        match self.ask(MasterRequest::Masters).await? {
            MasterReply::Masters(masters) => Ok(*masters),
            _ => Err(wrong_reply().into()),
        }
    }

    /// Requests a leadership transfer. It may not happen: see [`Client::masters`].
    pub async fn transfer_leader(&self, to: NodeId) -> Result<(), Error> {
        match self.ask(MasterRequest::TransferLeader { to }).await? {
            MasterReply::Masters(_) => Ok(()),
            _ => Err(wrong_reply().into()),
        }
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
        let request = MasterRequest::CreateKey { name, given, cluster_admin, grants, tenant, expires_ms };
        match self.once(request).await? {
            MasterReply::NewKey { access, secret } => Ok((access, secret)),
            _ => Err(wrong_reply().into()),
        }
    }

    /// Removes an access key.
    pub async fn delete_key(&self, access: &str) -> Result<(), Error> {
        match self.once(MasterRequest::DeleteKey { access: access.to_owned() }).await? {
            MasterReply::Done(_) => Ok(()),
            _ => Err(wrong_reply().into()),
        }
    }

    /// All access keys, without secrets.
    pub async fn keys(&self) -> Result<Vec<KeyInfo>, Error> {
        match self.ask(MasterRequest::Keys).await? {
            MasterReply::Keys(keys) => Ok(keys),
            _ => Err(wrong_reply().into()),
        }
    }

    /// An access key with its secret. Gateways only.
    pub async fn credential(&self, access: &str) -> Result<Option<Credential>, Error> {
        match self.ask(MasterRequest::Credential { access: access.to_owned() }).await? {
            MasterReply::Credential(credential) => Ok(credential),
            _ => Err(wrong_reply().into()),
        }
    }

    /// Makes a webhook that buckets can have events sent to, or gives it another address and token.
    pub async fn set_webhook(&self, name: &WebhookName, url: &str, token: Option<String>) -> Result<(), Error> {
        let request = MasterRequest::SetWebhook { name: name.clone(), url: url.to_owned(), token };
        match self.once(request).await? {
            MasterReply::Done(_) => Ok(()),
            _ => Err(wrong_reply().into()),
        }
    }

    /// Removes a webhook that no bucket has notifications for.
    pub async fn remove_webhook(&self, name: &WebhookName) -> Result<(), Error> {
        match self.once(MasterRequest::RemoveWebhook { name: name.clone() }).await? {
            MasterReply::Done(_) => Ok(()),
            _ => Err(wrong_reply().into()),
        }
    }

    /// All webhooks, without their tokens.
    pub async fn webhooks(&self) -> Result<Vec<WebhookInfo>, Error> {
        match self.ask(MasterRequest::Webhooks).await? {
            MasterReply::Webhooks(webhooks) => Ok(webhooks),
            _ => Err(wrong_reply().into()),
        }
    }

    /// Makes a token with which one node can join within 24 hours.
    pub async fn create_join_token(&self) -> Result<String, Error> {
        match self.once(MasterRequest::CreateJoinToken).await? {
            MasterReply::JoinToken(token) => Ok(token),
            _ => Err(wrong_reply().into()),
        }
    }

    /// The same, for a node with these roles, or some of them.
    pub async fn create_join_token_for(&self, roles: Roles) -> Result<String, Error> {
        match self.once(MasterRequest::CreateJoinTokenFor(roles)).await? {
            MasterReply::JoinToken(token) => Ok(token),
            _ => Err(wrong_reply().into()),
        }
    }

    /// Makes a token with which a node can replace one that is gone, under its name or another. The old one is forgotten when the new one has joined
    /// and its chunks are re-replicated; until then it can rejoin.
    pub async fn replace_node(&self, node: NodeId) -> Result<String, Error> {
        match self.once(MasterRequest::ReplaceNode { node }).await? {
            MasterReply::JoinToken(token) => Ok(token),
            _ => Err(wrong_reply().into()),
        }
    }

    /// Executes `order` and returns the upgrade's status. Durable on return.
    pub async fn upgrade(&self, order: UpgradeOrder) -> Result<UpgradeStatus, Error> {
        match self.ask(MasterRequest::Upgrade(order)).await? {
            MasterReply::Upgrade(status) => Ok(*status),
            _ => Err(wrong_reply().into()),
        }
    }

    /// The names that nodes want TLS certificates for, beside those that every node gets.
    pub async fn certificate_names(&self) -> Result<Vec<(NodeId, Vec<CertificateName>)>, Error> {
        match self.ask(MasterRequest::CertificateNames).await? {
            MasterReply::CertificateNames(names) => Ok(names),
            _ => Err(wrong_reply().into()),
        }
    }

    /// Lets a node have a certificate for names that it wants one for. It fetches it within a minute.
    pub async fn approve_certificate_names(&self, node: NodeId, names: Vec<String>) -> Result<(), Error> {
        match self.once(MasterRequest::ApproveCertificateNames { node, names }).await? {
            MasterReply::Done(_) => Ok(()),
            _ => Err(wrong_reply().into()),
        }
    }

    /// The status of the cluster key rotation, and the certificates for clients to trust.
    pub async fn cluster_key_status(&self) -> Result<ClusterKeyStatus, Error> {
        match self.ask(MasterRequest::ClusterKey).await? {
            MasterReply::ClusterKey(status) => Ok(status),
            _ => Err(wrong_reply().into()),
        }
    }

    /// Starts rotating the cluster key. What the old key issued stays valid until [`Client::retire_cluster_key`].
    pub async fn rotate_cluster_key(&self) -> Result<(), Error> {
        match self.once(MasterRequest::RotateClusterKey).await? {
            MasterReply::Done(_) => Ok(()),
            _ => Err(wrong_reply().into()),
        }
    }

    /// Ends the rotation: the old key is no longer valid. `now`: even if downloads and uploads that predate the new key may still be running.
    pub async fn retire_cluster_key(&self, now: bool) -> Result<(), Error> {
        match self.once(MasterRequest::RetireClusterKey { now }).await? {
            MasterReply::Done(_) => Ok(()),
            _ => Err(wrong_reply().into()),
        }
    }

    /// Gives a webhook another address. Its token stays.
    pub async fn move_webhook(&self, name: &WebhookName, url: &str) -> Result<(), Error> {
        match self.once(MasterRequest::MoveWebhook { name: name.clone(), url: url.to_owned() }).await? {
            MasterReply::Done(_) => Ok(()),
            _ => Err(wrong_reply().into()),
        }
    }

    /// Sends a request that is neither a numbered command nor idempotent: retried only while it has had no effect.
    async fn once(&self, request: MasterRequest) -> Result<MasterReply, MasterError> {
        if self.is_dry_run() {
            return self.ask(request).await;
        }
        let mut patience = Backoff::new(self.inner.clock.as_ref(), ASK_PATIENCE);
        loop {
            match self.inner.call(&self.asker, request.clone()).await {
                Err(error) if is_transient(&error) && patience.wait().await => {}
                answer => return answer,
            }
        }
    }

    /// Takes a node out of the ring, if the others have space for its chunks, or back in. `what_if`: a dry run, with the same
    /// errors.
    pub async fn drain_node(&self, node: NodeId, undo: bool, what_if: bool) -> Result<(), Error> {
        match self.ask(MasterRequest::Drain { node, undo, what_if }).await? {
            MasterReply::Done(_) => Ok(()),
            _ => Err(wrong_reply().into()),
        }
    }

    /// Drains a disk onto the other disks of its node, or returns it to service.
    pub async fn drain_disk(&self, node: NodeId, volume: VolumeId, undo: bool) -> Result<(), Error> {
        self.write(Command::DrainVolume { node, volume, undo }).await?;
        Ok(())
    }

    /// Forgets a node that is drained. `force`: also one that may hold what no other node has.
    pub async fn remove_node(&self, node: NodeId, force: bool) -> Result<(), Error> {
        match self.once(MasterRequest::RemoveNode { node, force }).await? {
            MasterReply::Done(_) => Ok(()),
            _ => Err(wrong_reply().into()),
        }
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
        match self.ask(MasterRequest::Audit { from, deep, unreferenced }).await? {
            MasterReply::Audited(audited) => Ok(audited),
            _ => Err(wrong_reply().into()),
        }
    }

    /// Sets the default replica count of buckets, and whether it may rise automatically.
    pub async fn set_replicas(&self, replicas: u8, rise: bool) -> Result<(), Error> {
        self.write(Command::SetReplicas { replicas, rise }).await?;
        Ok(())
    }
}
