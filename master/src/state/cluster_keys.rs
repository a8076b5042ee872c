//! Rotation of the cluster key.
//!
//! Every change also updates the membership, so that masters notice it as they notice node changes.

use super::tx::{ApplyResult, Tx};
use super::{iam, membership};
use crate::store::StoreError;
use crate::store::key::{
    AccessKeyKey, ClusterKeysKey, ClusterKeysRow, JoinSecret, JoinTokenKey, OldStoreKey, WebhookKey,
};
use cairn_common::ids::NodeId;
use cairn_common::limits::RESEALED_MAX;
use cairn_common::membership::NodeState;
use cairn_common::wire::command::{CommandOutput, Refusal, ResealedSecret, SealedClusterKeys, SecretPlace};

pub(super) fn begin(tx: &mut Tx<'_>, keys: &SealedClusterKeys) -> ApplyResult<CommandOutput> {
    let before = tx.get(&ClusterKeysKey)?;
    if before.as_ref().is_some_and(|row| row.is_rotating) {
        return Err(Refusal::Invalid("the cluster's key is being replaced already".to_owned()).into());
    }
    let number = before.map_or(0, |row| row.number) + 1;
    let row =
        ClusterKeysRow { number, begun: tx.stamp(), is_rotating: true, keys: keys.clone(), confirmed: Vec::new() };
    write(tx, &row)?;
    Ok(CommandOutput::Nothing)
}

pub(super) fn confirm(tx: &mut Tx<'_>, node: NodeId) -> ApplyResult<CommandOutput> {
    let mut row = rotating(tx)?;
    if let Err(place) = row.confirmed.binary_search(&node) {
        row.confirmed.insert(place, node);
        write(tx, &row)?;
    }
    Ok(CommandOutput::Nothing)
}

pub(super) fn reseal(tx: &mut Tx<'_>, secrets: &[ResealedSecret]) -> ApplyResult<CommandOutput> {
    if secrets.len() > RESEALED_MAX {
        return Err(Refusal::Invalid(format!("at most {RESEALED_MAX} secrets are sealed at once")).into());
    }
    for ResealedSecret { place, before, after } in secrets {
        match place {
            SecretPlace::AccessKey(access) => {
                let key = AccessKeyKey(access);
                if let Some(mut row) = tx.get(&key)?.filter(|row| row.record.sealed_secret == *before) {
                    row.record.sealed_secret.clone_from(after);
                    tx.put(&key, &row);
                }
            }
            SecretPlace::Webhook(name) => {
                let key = WebhookKey(name.clone());
                if let Some(mut row) = tx.get(&key)?.filter(|row| row.record.sealed_token.as_ref() == Some(before)) {
                    row.record.sealed_token = Some(after.clone());
                    tx.put(&key, &row);
                }
            }
            SecretPlace::OldStore(bucket) => {
                let key = OldStoreKey(*bucket);
                if let Some(mut store) = tx.get(&key)?.flatten().filter(|store| store.secret == *before) {
                    store.secret.clone_from(after);
                    tx.put(&key, &Some(store));
                }
            }
            SecretPlace::Provider(tenant, name) => iam::reseal(tx, *tenant, name, before, after)?,
            SecretPlace::JoinToken(id) => {
                let (key, sealed) = (JoinTokenKey(id.clone()), JoinSecret::Sealed(before.clone()));
                if let Some(mut token) = tx.get(&key)?.filter(|row| row.secret == sealed) {
                    token.secret = JoinSecret::Sealed(after.clone());
                    tx.put(&key, &token);
                }
            }
        }
    }
    Ok(CommandOutput::Nothing)
}

pub(super) fn end(tx: &mut Tx<'_>) -> ApplyResult<CommandOutput> {
    let row = rotating(tx)?;
    // A node that joined since the leader checked was given the key being retired.
    let mut nodes = tx.members().membership.nodes.values().filter(|node| node.state != NodeState::Removed);
    if let Some(node) = nodes.find(|node| row.confirmed.binary_search(&node.id).is_err()) {
        let reason = format!("node {} does not have the next key yet, and would be locked out", node.name);
        return Err(Refusal::Invalid(reason).into());
    }
    write(tx, &ClusterKeysRow { begun: tx.stamp(), is_rotating: false, confirmed: Vec::new(), ..row })?;
    Ok(CommandOutput::Nothing)
}

fn rotating(tx: &mut Tx<'_>) -> ApplyResult<ClusterKeysRow> {
    let row = tx.get(&ClusterKeysKey)?.filter(|row| row.is_rotating);
    Ok(row.ok_or_else(|| Refusal::Invalid("the cluster's key is not being replaced".to_owned()))?)
}

fn write(tx: &mut Tx<'_>, row: &ClusterKeysRow) -> Result<(), StoreError> {
    tx.put(&ClusterKeysKey, row);
    let membership = tx.members().membership.clone();
    membership::write(tx, membership)
}
