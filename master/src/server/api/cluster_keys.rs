//! Rotates the cluster's key while the cluster serves.
//!
//! Three steps; after each, everything made before it stays valid:
//!
//! 1. **Begin.** The leader makes the next key. From here on every master knows both, and takes what was made with either.
//! 2. **Spread.** Every node fetches its part of the next key, and the certificate of the authority that follows from it. Clients keep the
//!    certificates that they have: the present authority continues to issue those of nodes.
//! 3. **End.** When every node has its part, and tokens by the old key have run out, an administrator has it forgotten. What is stored was sealed
//!    under the next key before.

use super::request::Request;
use crate::query;
use crate::server::MasterServer;
use crate::store::key::ClusterKeysRow;
use cairn_common::ids::NodeId;
use cairn_common::limits::{KEY_OVERLAP_MS, KEY_SETTLE_MS, RESEALED_MAX};
use cairn_common::membership::NodeState;
use cairn_common::remedy::RETIRE_NOW_TEXT;
use cairn_common::wire::command::{Command, Refusal, ResealedSecret, SecretChange};
use cairn_common::wire::master::{Caller, ClusterKeyStatus, MasterError, MasterReply, NodeKeys};

impl MasterServer {
    fn cluster_keys_row(&self) -> Result<Option<ClusterKeysRow>, MasterError> {
        self.read(query::cluster_keys)
    }

    /// Makes the state durable, and answers whether this master can start on it again with this key of the cluster alone. `false`: the state is
    /// older than the key, for now.
    pub async fn can_start_with(&self, cluster_key: [u8; 32]) -> bool {
        let Ok(row) = self.cluster_keys_row() else { return false };
        row.is_none_or(|row| self.keyring.is_opened_by(cluster_key, &row)) && self.group.flush().await.is_ok()
    }

    /// Nodes that do not keep their part of the next key.
    fn without_next_key(&self, row: &ClusterKeysRow) -> Result<Vec<NodeId>, MasterError> {
        let members = self.members()?;
        let nodes = members.membership.nodes.values().filter(|node| node.state != NodeState::Removed);
        Ok(nodes.map(|node| node.id).filter(|node| !row.confirmed.contains(node)).collect())
    }

    pub(super) fn cluster_key_status(&self) -> Result<MasterReply, MasterError> {
        let row = self.cluster_keys_row()?;
        let rotating = row.as_ref().filter(|row| row.is_rotating);
        let authorities = self.keyring.authorities_pem();
        Ok(MasterReply::ClusterKey(ClusterKeyStatus {
            number: row.as_ref().map_or(0, |row| row.number),
            begun: row.as_ref().map(|row| row.begun),
            is_rotating: rotating.is_some(),
            missing: rotating.map_or(Ok(Vec::new()), |row| self.without_next_key(row))?,
            authorities: authorities.map_err(|error| MasterError::Bug(error.to_string()))?,
        }))
    }

    pub(super) async fn rotate_cluster_key(&self, request: &Request<'_>) -> Result<MasterReply, MasterError> {
        self.must_lead()?;
        // A master that dies before it has stored the last one could not open what is sealed under the next.
        if let Some(row) = self.cluster_keys_row()?.filter(|row| !row.is_rotating)
            && self.stamp_now().ms().saturating_sub(row.begun.ms()) < KEY_SETTLE_MS
        {
            let reason = "the nodes are still storing the key that has just been replaced. Try again in a minute";
            return Err(Refusal::Invalid(reason.to_owned()).into());
        }
        let keys = self.keyring.new_cluster_key(self.random.as_ref());
        let begin = SecretChange::BeginKeyRotation(Box::new(keys));
        let done = self.execute_for(request, Command::ChangeSecret(Box::new(begin))).await?;
        if !request.dry_run {
            tracing::info!("the cluster's key is being replaced");
        }
        Ok(MasterReply::Done(done))
    }

    pub(super) async fn retire_cluster_key(
        &self,
        request: &Request<'_>,
        now: bool,
    ) -> Result<MasterReply, MasterError> {
        self.must_lead()?;
        let refused = |reason: String| MasterError::from(Refusal::Invalid(reason));
        let row = self.cluster_keys_row()?.filter(|row| row.is_rotating);
        let row = row.ok_or_else(|| refused("the cluster's key is not being replaced".to_owned()))?;
        let missing = self.without_next_key(&row)?;
        if !missing.is_empty() {
            let missing: Vec<String> = missing.iter().map(|node| self.called(*node)).collect();
            return Err(refused(format!(
                "nodes {} do not have the next key yet, and would be locked out. Start them, or remove them with `cairn admin node rm`",
                missing.join(", ")
            )));
        }
        let age_ms = self.stamp_now().ms().saturating_sub(row.begun.ms());
        if age_ms < KEY_OVERLAP_MS && !now {
            let hours = (KEY_OVERLAP_MS - age_ms).div_ceil(3_600_000);
            return Err(refused(format!(
                "downloads and uploads that began before the next key existed may continue for {hours} more hours{RETIRE_NOW_TEXT}"
            )));
        }
        if !request.dry_run {
            self.reseal().await?;
        }
        let end = Command::ChangeSecret(Box::new(SecretChange::EndKeyRotation));
        let done = self.execute_for(request, end).await?;
        if !request.dry_run {
            tracing::info!("the cluster's old key is no longer valid");
        }
        Ok(MasterReply::Done(done))
    }

    /// Reseals stored secrets under the next key. New secrets already use it, so this terminates.
    async fn reseal(&self) -> Result<(), MasterError> {
        let sealed = self.read_on_pool(query::sealed_secrets).await?;
        let resealed = sealed.into_iter().filter_map(|(place, before)| {
            let after = self.keyring.resealed(self.random.as_ref(), &place, &before)?;
            Some(ResealedSecret { place, before, after })
        });
        let resealed: Vec<ResealedSecret> = resealed.collect();
        for secrets in resealed.chunks(RESEALED_MAX) {
            let reseal = SecretChange::Reseal { secrets: secrets.to_vec() };
            self.execute(Command::ChangeSecret(Box::new(reseal))).await?;
        }
        Ok(())
    }

    /// Returns a node's keys, and records that it has stored the next one.
    pub(super) async fn keys_of_node(
        &self,
        request: &Request<'_>,
        kept: Option<[u8; 32]>,
    ) -> Result<MasterReply, MasterError> {
        let Caller::Node(node) = request.caller else { return Err(MasterError::Denied) };
        let members = self.members()?;
        let is_master = members.membership.nodes.get(node).is_some_and(|member| member.roles.master);
        let (key, next) = self.keyring.node_keys(*node);
        let next = next.map(|next| *next.expose());
        if let Some(next) = next
            && kept == Some(*blake3::hash(&next).as_bytes())
            && self.cluster_keys_row()?.is_some_and(|row| row.is_rotating && !row.confirmed.contains(node))
        {
            let confirm = SecretChange::ConfirmNodeKey { node: *node };
            self.execute(Command::ChangeSecret(Box::new(confirm))).await?;
        }
        let authorities = self.keyring.authorities_pem().map_err(|error| MasterError::Bug(error.to_string()))?;
        let cluster = is_master.then(|| self.keyring.cluster_keys());
        Ok(MasterReply::NodeKeys(Box::new(NodeKeys { key: *key.expose(), next, cluster, authorities })))
    }
}
