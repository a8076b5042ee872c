//! The state of a backup, and the log that is applied to it before a new generation begins.

use super::RestoreError;
use crate::query;
use crate::raft::Batch;
use crate::server::api::Keyring;
use crate::state::Machine;
use crate::store::key::MembershipKey;
use crate::store::{MetaStore, MetaView, Position, RocksStore};
use cairn_common::auth::{ClusterKey, Secret};
use cairn_common::backup::segments::{Segment, Span};
use cairn_common::backup::{BackupHeader, BackupReader};
use cairn_common::ids::NodeId;
use cairn_common::membership::Membership;
use cairn_common::wire::command::Command;
use cairn_common::wire::decode;

/// A state that is being restored. All methods block.
pub struct Replay<'a> {
    store: &'a dyn MetaStore,
    machine: Machine,
    /// Follows the state, which may pass a change of the cluster key.
    keyring: Keyring,
    /// That of the backup, with the stamp and the time that the state has reached.
    pub header: BackupHeader,
}

impl<'a> Replay<'a> {
    /// Fills an empty store.
    pub(super) fn load(store: &'a RocksStore, backup: &BackupReader) -> Result<Replay<'a>, RestoreError> {
        let mut loader = store.loader();
        backup.pages::<RestoreError>(|page| Ok(loader.add(&decode(page)?)?))?;
        loader.finish()?;
        super::level_of(store)?;
        let keyring = Keyring::new(backup.header.cluster_key(), backup.header.key_generation, NodeId(0));
        keyring.follow(store)?;
        Ok(Replay { store, machine: Machine::new(), keyring, header: backup.header.clone() })
    }

    /// Applies what the state lacks of a segment. `false`: it does not continue this state, which stays as it is. That is so with a gap,
    /// and with a segment of another history, such as that of an earlier restore.
    pub fn apply(&mut self, span: Span, segment: &Segment) -> Result<bool, RestoreError> {
        let (mut before, mut is_applied) = (span.after, false);
        for entry in &segment.entries {
            let Batch { base, commands, .. } = Batch::decode(entry)?;
            if before == self.header.stamp {
                let applied = self.machine.apply_entry(self.store, base, &commands)?;
                self.store.write(&applied.batch, &Position::default())?;
                if commands.iter().any(|envelope| matches!(envelope.command, Command::ChangeSecret(_))) {
                    self.keyring.follow(self.store)?;
                }
                (self.header.stamp, self.header.made_ms, is_applied) = (applied.stamp, segment.made_ms, true);
            }
            before = base.next(commands.len().saturating_sub(1) as u64);
        }
        Ok(is_applied)
    }

    /// Id and secret of the oldest access key that administers the cluster and does not expire; `None`: there is none.
    pub fn admin_key(&self) -> Result<Option<(String, String)>, RestoreError> {
        let view = self.store as &dyn MetaView;
        let lasting = query::administrators(view)?.into_iter().filter(|key| key.expires.is_none());
        let Some(oldest) = lasting.min_by_key(|key| key.created) else { return Ok(None) };
        let secret = self.keyring.open_key_secret(&oldest.access, &oldest.sealed_secret);
        Ok(secret.map(|secret| (oldest.access, secret)))
    }

    /// Whether the state has an access key of this id.
    pub fn has_key(&self, access: &str) -> Result<bool, RestoreError> {
        Ok(query::key(self.store as &dyn MetaView, access)?.is_some())
    }

    /// The cluster key as the state has it now.
    pub fn cluster_key(&self) -> ClusterKey {
        ClusterKey::new(Secret::new(self.keyring.cluster_key()))
    }

    /// The members as the state has them now.
    pub fn membership(&self) -> Result<Membership, RestoreError> {
        (self.store as &dyn MetaView).row(&MembershipKey)?.ok_or(RestoreError::NoCluster)
    }
}
