//! What a command works on: the rows as they are so far in this entry, its stamp, and its session.

use super::MembershipIndex;
use crate::store::key::{ChangeCause, LevelKey, Record, RowKey, ScannedKey, Totals, TotalsKey, decode_row};
use crate::store::{KeyRange, MetaView, Overlay, ScanDirection, StoreError, WriteBatch};
use cairn_common::bucket::SettingsError;
use cairn_common::event::EventKind;
use cairn_common::file::AttributesError;
use cairn_common::ids::{SessionId, Stamp};
use cairn_common::manifest::ManifestError;
use cairn_common::policy::PolicyError;
use cairn_common::seam::seeded_bug;
use cairn_common::wire::command::{Command, Envelope, Origin, Refusal, Ruling};
use std::sync::Arc;

/// Why a command was aborted.
#[derive(Debug)]
pub(super) enum Abort {
    /// The state refuses the command. Part of the outcome.
    Refused(Refusal),
    /// The authorization is stale. The command must be authorized again.
    StaleAuthorization,
    /// The store failed. The entry is not applied.
    Failed(StoreError),
}

/// A step of a command.
pub(super) type ApplyResult<T> = Result<T, Abort>;

impl From<StoreError> for Abort {
    fn from(error: StoreError) -> Abort {
        Abort::Failed(error)
    }
}

/// Converts every kind of refusal into an abort.
macro_rules! stop_from {
    ($($refusal:ty),*) => {$(
        impl From<$refusal> for Abort {
            fn from(refusal: $refusal) -> Abort {
                Abort::Refused(refusal.into())
            }
        }
    )*};
}

stop_from!(Refusal, ManifestError, AttributesError, SettingsError, PolicyError);

/// Rows, stamp and session of the command that is being executed.
pub(super) struct Tx<'a> {
    rows: Overlay<'a>,
    stamp: Stamp,
    session: Option<SessionId>,
    /// The stamp of the state that the command was authorized against.
    judged: Option<Stamp>,
    members: Option<Arc<MembershipIndex>>,
    /// If the command undoes changes: the stamp that it restores.
    back_to: Option<Stamp>,
    /// If the command is an import: what its version was.
    origin: Option<Origin>,
    /// What the authorizing master decided about the versions that the command makes.
    ruling: Ruling,
    /// Whether the changes are thrown away.
    dry_run: bool,
    /// Buffer for encoding values.
    scratch: Vec<u8>,
}

impl<'a> Tx<'a> {
    pub(super) fn new(view: &'a dyn MetaView, members: Option<Arc<MembershipIndex>>) -> Tx<'a> {
        let (rows, stamp) = (Overlay::new(view), Stamp::ZERO);
        Tx {
            rows,
            stamp,
            session: None,
            judged: None,
            members,
            back_to: None,
            origin: None,
            ruling: Ruling::default(),
            dry_run: false,
            scratch: Vec::new(),
        }
    }

    /// One whose changes are thrown away.
    pub(super) fn dry_run(view: &'a dyn MetaView, members: Option<Arc<MembershipIndex>>) -> Tx<'a> {
        Tx { dry_run: true, ..Tx::new(view, members) }
    }

    /// Whether the changes are thrown away.
    pub(super) fn is_dry_run(&self) -> bool {
        self.dry_run
    }

    /// Turns to the next command.
    pub(super) fn begin(&mut self, stamp: Stamp, envelope: &Envelope) {
        self.stamp = stamp;
        self.session = envelope.session.map(|place| place.session);
        self.judged = envelope.judged.as_ref().map(|judged| judged.at);
        self.ruling = envelope.judged.as_ref().map(|judged| judged.ruling.clone()).unwrap_or_default();
        self.back_to = match &envelope.command {
            Command::TakeBack(back) => Some(back.to),
            _ => None,
        };
        self.origin = match &envelope.command {
            Command::ImportFile(import) => Some(import.origin),
            _ => None,
        };
    }

    /// What the version that the command makes was in another store, if it comes from one.
    pub(super) fn origin(&self) -> Option<Origin> {
        self.origin
    }

    /// What the authorizing master decided about the versions that the command makes.
    pub(super) fn ruling(&self) -> &Ruling {
        &self.ruling
    }

    /// The stamp of the version that the command makes: its own, or an earlier one if it is an import.
    pub(super) fn version_stamp(&self) -> Stamp {
        let latest_ms = self.stamp.ms().saturating_sub(1);
        self.origin.map_or(self.stamp, |origin| Stamp::imported(origin.modified_ms.min(latest_ms)))
    }

    /// What the history says of a change that the command makes.
    pub(super) fn cause(&self, event: EventKind) -> ChangeCause {
        ChangeCause { event, back_to: self.back_to }
    }

    /// Aborts a command that was authorized before a permission change made at `changed`. The command's own changes do
    /// not count.
    pub(super) fn check_judged(&self, changed: Stamp) -> ApplyResult<()> {
        let unknown = self.judged.is_some_and(|judged| judged < changed && changed < self.stamp);
        if unknown && !seeded_bug("apply-as-judged-before") { Err(Abort::StaleAuthorization) } else { Ok(()) }
    }

    /// The command's stamp: its time, and the id of whatever it makes.
    pub(super) fn stamp(&self) -> Stamp {
        self.stamp
    }

    /// Whether the leader proposed the command itself, without a client request.
    pub(super) fn is_leaders_own(&self) -> bool {
        self.judged.is_none()
    }

    /// Whether all masters have a feature level. Until then a command does, and answers, what it always did: all must come to the same state.
    pub(super) fn all_have_level(&self, level: u16) -> Result<bool, StoreError> {
        Ok(self.get(&LevelKey)?.unwrap_or(1) >= level)
    }

    /// The session that the command came in.
    pub(super) fn session(&self) -> Option<SessionId> {
        self.session
    }

    /// Sets a savepoint: [`Tx::rollback`] undoes what comes after it.
    pub(super) fn savepoint(&mut self) {
        self.rows.savepoint();
    }

    /// Undoes what was done since the last [`Tx::savepoint`].
    pub(super) fn rollback(&mut self, members: Option<Arc<MembershipIndex>>) {
        self.rows.rollback();
        self.members = members;
    }

    /// Rows changed since the last [`Tx::savepoint`].
    pub(super) fn changed(&self) -> usize {
        self.rows.changed()
    }

    pub(super) fn into_batch(self) -> WriteBatch {
        self.rows.into_batch()
    }

    /// The rows as they are now.
    pub(super) fn view(&self) -> &(dyn MetaView + 'a) {
        &self.rows
    }

    pub(super) fn get<K: RowKey>(&self, key: &K) -> Result<Option<K::Row>, StoreError> {
        self.view().row(key)
    }

    /// A row that must exist because another row refers to it.
    pub(super) fn expect<K: RowKey>(&self, key: &K) -> Result<K::Row, StoreError> {
        self.view().expect_row(key)
    }

    pub(super) fn put<K: RowKey>(&mut self, key: &K, row: &K::Row) {
        let value = row.to_bytes(&mut self.scratch);
        self.rows.put(K::TABLE, key.encode(), value);
    }

    pub(super) fn delete<K: RowKey>(&mut self, key: &K) {
        self.rows.delete(K::TABLE, key.encode());
    }

    /// Up to `limit` rows of a range, in order.
    pub(super) fn list<K: ScannedKey>(&self, range: KeyRange, limit: usize) -> Result<Vec<(K, K::Row)>, StoreError> {
        let mut rows = Vec::new();
        let mut cursor = self.view().scan(K::TABLE, range, ScanDirection::Forward)?;
        while rows.len() < limit
            && let Some(row) = decode_row(&*cursor)?
        {
            rows.push(row);
            cursor.advance()?;
        }
        Ok(rows)
    }

    /// Changes the counters of the whole state.
    pub(super) fn totals(&mut self, change: impl FnOnce(&mut Totals)) -> Result<(), StoreError> {
        let mut totals = self.get(&TotalsKey)?.unwrap_or_default();
        change(&mut totals);
        self.put(&TotalsKey, &totals);
        Ok(())
    }

    /// The membership, if the cluster was made.
    pub(super) fn members_if_any(&self) -> Option<Arc<MembershipIndex>> {
        self.members.clone()
    }

    /// The membership.
    ///
    /// # Panics
    /// If the cluster was not made yet: then no command but the first is executed.
    pub(super) fn members(&self) -> &MembershipIndex {
        self.members.as_deref().expect("no command but Init is executed before it")
    }

    pub(super) fn set_members(&mut self, members: MembershipIndex) {
        self.members = Some(Arc::new(members));
    }
}
