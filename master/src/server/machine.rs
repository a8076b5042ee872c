//! The state machine that the log drives: commands go through `state`, changes into the store.

use crate::raft::{ApplyError, ConfState, StateMachine};
use crate::server::api::Keyring;
use crate::server::peers::FetchedStates;
use crate::server::state_digests::Checkpoints;
use crate::server::stores::Stores;
use crate::state::{Machine, MembershipIndex, add_deletions_of_0_2_0};
use crate::store::key::{LevelKey, RaftMembers, RaftMembersKey, RowKey as _};
use crate::store::{MetaStore, MetaView, Position, StoreError, Table, WriteBatch};
use arc_swap::ArcSwapOption;
use cairn_common::ids::{NodeId, Stamp};
use cairn_common::seam::seeded_bug;
use cairn_common::wire;
use cairn_common::wire::command::{Command, CommandResult, Envelope};
use cairn_common::wire::feature_level;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// The stamp of the last command whose changes every reader of the store sees.
#[derive(Debug, Default)]
pub(crate) struct VisibleStamp(AtomicU64);

impl VisibleStamp {
    /// What is read from the store after this call has every change up to this stamp.
    pub(crate) fn stamp(&self) -> Stamp {
        Stamp(self.0.load(Ordering::Acquire))
    }

    fn reached(&self, stamp: Stamp) {
        self.0.store(stamp.0, Ordering::Release);
    }
}

/// The masters' state under the log. What it changes is visible to every reader of the store on return.
pub(crate) struct StoreMachine {
    node: NodeId,
    stores: Arc<Stores>,
    staging: FetchedStates,
    machine: Machine,
    members: Arc<ArcSwapOption<MembershipIndex>>,
    keyring: Arc<Keyring>,
    checkpoints: Arc<Checkpoints>,
    seen: Arc<VisibleStamp>,
}

impl StoreMachine {
    /// `members` and `keyring` are kept equal to the membership and the cluster's keys in the state, `checkpoints` to where it has been, `seen` to
    /// where it is.
    pub(crate) fn new(
        (node, keyring): (NodeId, Arc<Keyring>),
        stores: Arc<Stores>,
        staging: FetchedStates,
        members: Arc<ArcSwapOption<MembershipIndex>>,
        checkpoints: Arc<Checkpoints>,
        seen: Arc<VisibleStamp>,
    ) -> Result<StoreMachine, StoreError> {
        check_level(stores.current().as_ref())?;
        seen.reached(stores.current().applied()?.stamp);
        members.store(MembershipIndex::load(stores.current().as_ref(), None)?);
        keyring.follow(stores.current().as_ref())?;
        Ok(StoreMachine { node, stores, staging, machine: Machine::new(), members, keyring, checkpoints, seen })
    }
}

/// A state that commands have made which this release does not know must not be gone on with.
fn check_level(view: &dyn MetaView) -> Result<(), StoreError> {
    let (found, known) = (view.row(&LevelKey)?.unwrap_or(1), feature_level());
    if found <= known {
        return Ok(());
    }
    Err(StoreError::Failed(format!(
        "it is of feature level {found}, and this release knows up to {known}. Start the newer release on this node"
    )))
}

/// Where the log of a new cluster begins. Not at zero: a member that begins there has missed the making of the group, and gets a
/// snapshot instead of entries.
pub(crate) const FIRST: (u64, u64) = (1, 1);

/// Makes the state of a group with one member.
pub(crate) fn init_state(store: &dyn MetaStore, node: NodeId) -> Result<(), StoreError> {
    let batch = members_batch(&members_of_one(node));
    let position = Position::default().after(FIRST.0, FIRST.1, Stamp::ZERO, &batch);
    store.write(&batch, &position)?;
    store.flush()
}

/// A group of one.
pub(crate) fn members_of_one(node: NodeId) -> RaftMembers {
    RaftMembers { voters: vec![node], ..RaftMembers::default() }
}

/// Members of the group in a state; none in an empty one.
pub(crate) fn conf_in(view: &dyn MetaView) -> Result<ConfState, StoreError> {
    Ok(view.row(&RaftMembersKey)?.map(|members| to_conf(&members)).unwrap_or_default())
}

fn members_batch(members: &RaftMembers) -> WriteBatch {
    let mut batch = WriteBatch::new();
    batch.put(RaftMembersKey::TABLE, RaftMembersKey.encode(), wire::encode(members));
    batch
}

fn to_conf(members: &RaftMembers) -> ConfState {
    let ids = |nodes: &[NodeId]| nodes.iter().map(|node| u64::from(node.0)).collect();
    ConfState {
        voters: ids(&members.voters),
        learners: ids(&members.learners),
        voters_outgoing: ids(&members.voters_outgoing),
        learners_next: ids(&members.learners_next),
        auto_leave: members.auto_leave,
        ..ConfState::default()
    }
}

/// Sorted: raft-rs lists its hash sets in iteration order, which differs between members that came to the same set in different ways, and rows
/// must be the same on all of them.
fn from_conf(conf: &ConfState) -> RaftMembers {
    let nodes = |ids: &[u64]| {
        let mut nodes: Vec<NodeId> = ids.iter().filter_map(|id| u32::try_from(*id).ok()).map(NodeId).collect();
        nodes.sort_unstable();
        nodes
    };
    RaftMembers {
        voters: nodes(&conf.voters),
        learners: nodes(&conf.learners),
        voters_outgoing: nodes(&conf.voters_outgoing),
        learners_next: nodes(&conf.learners_next),
        auto_leave: conf.auto_leave,
    }
}

/// Whether a member is the newest of three voters: the one that a seeded bug makes different.
fn is_last_of_three(view: &dyn MetaView, node: NodeId) -> Result<bool, ApplyError> {
    let voters = conf_in(view).map_err(failed)?.voters;
    Ok(voters.len() == 3 && voters.iter().max() == Some(&u64::from(node.0)))
}

fn failed(error: StoreError) -> ApplyError {
    ApplyError(error.to_string())
}

impl StateMachine for StoreMachine {
    fn applied(&self) -> (u64, Stamp) {
        // A store that cannot say where it is cannot be used: the process ends before it does harm.
        let position = self.stores.current().applied().expect("the position can be read from a store that opened");
        (position.index, position.stamp)
    }

    fn apply(
        &mut self,
        index: u64,
        term: u64,
        base: Stamp,
        commands: &[Envelope],
    ) -> Result<Vec<CommandResult>, ApplyError> {
        let store = self.stores.current();
        let before = store.applied().map_err(failed)?;
        assert_eq!(index, before.index + 1, "entries are applied in order, without gaps");
        if commands.is_empty() {
            let nothing = WriteBatch::default();
            let after = before.after(index, term, before.stamp, &nothing);
            store.write(&nothing, &after).map_err(failed)?;
            self.checkpoints.note(&after);
            return Ok(Vec::new());
        }
        let mut applied = self.machine.apply_entry(store.as_ref(), base, commands).map_err(failed)?;
        let deletes_bucket = commands.iter().any(|envelope| matches!(envelope.command, Command::DeleteBucket { .. }));
        if deletes_bucket && self.checkpoints.has_voter_of_0_2_0() {
            add_deletions_of_0_2_0(&mut applied.batch);
        }
        if seeded_bug("diverge-as-third") && is_last_of_three(store.as_ref(), self.node)? {
            applied.batch.put(Table::System, &b"\xff\xffseeded"[..], index.to_be_bytes().to_vec());
        }
        let after = before.after(index, term, applied.stamp, &applied.batch);
        store.write(&applied.batch, &after).map_err(failed)?;
        self.seen.reached(applied.stamp);
        self.checkpoints.note(&after);
        if let Some(members) = self.machine.members()
            && self.members.load().as_ref().is_none_or(|known| !Arc::ptr_eq(known, members))
        {
            // Whatever changes the cluster's keys changes the membership too.
            self.keyring.follow(store.as_ref()).map_err(failed)?;
            self.members.store(Some(Arc::clone(members)));
        }
        Ok(applied.outcomes)
    }

    fn conf(&self) -> ConfState {
        conf_in(self.stores.current().as_ref()).expect("the members can be read from a store that opened")
    }

    fn apply_conf(&mut self, index: u64, term: u64, conf: &ConfState) -> Result<(), ApplyError> {
        let store = self.stores.current();
        let before = store.applied().map_err(failed)?;
        assert_eq!(index, before.index + 1, "entries are applied in order, without gaps");
        let batch = members_batch(&from_conf(conf));
        let after = before.after(index, term, before.stamp, &batch);
        store.write(&batch, &after).map_err(failed)?;
        self.checkpoints.note(&after);
        Ok(())
    }

    fn install(&mut self, index: u64, term: u64) -> Result<(), ApplyError> {
        let missing = || ApplyError(format!("the state at entry {index} was to be installed, and was not fetched"));
        let new = self.staging.take(index, term).ok_or_else(missing)?;
        self.stores.replace(new).map_err(failed)?;
        check_level(self.stores.current().as_ref()).map_err(failed)?;
        self.seen.reached(self.stores.current().applied().map_err(failed)?.stamp);
        self.machine = Machine::new();
        self.checkpoints.clear();
        self.keyring.follow(self.stores.current().as_ref()).map_err(failed)?;
        self.members.store(MembershipIndex::load(self.stores.current().as_ref(), None).map_err(failed)?);
        tracing::info!(index, "the state was taken over from another master");
        Ok(())
    }

    fn flush(&mut self) -> Result<u64, ApplyError> {
        let store = self.stores.current();
        store.flush().map_err(failed)?;
        Ok(store.flushed().map_err(failed)?.index)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn members_are_one_row_in_whatever_order_they_are_listed() {
        let row = |voters: &[u64], learners: &[u64]| {
            let (voters_outgoing, learners_next) = (learners.to_vec(), voters.to_vec());
            let (voters, learners) = (voters.to_vec(), learners.to_vec());
            let conf = ConfState { voters, learners, voters_outgoing, learners_next, ..ConfState::default() };
            let position = Position::default().after(2, 1, Stamp(1), &members_batch(&from_conf(&conf)));
            (from_conf(&conf), position.digest)
        };
        assert_eq!(row(&[1, 5, 2], &[4, 3]), row(&[5, 1, 2], &[3, 4]));
        assert_ne!(row(&[1, 5, 2], &[4, 3]), row(&[1, 5], &[4, 3]));
    }
}
