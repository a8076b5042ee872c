//! The journal: a second copy of the log on the data disks of a master that has no other voter. With the automatic backup that it continues,
//! and the cluster key in [`shares`], it makes the loss of the data directory cost no acknowledged write.
//!
//! This file holds answers back until every copy has their entry. [`keeper`] chooses the disks, [`copy`] writes to one of them, and [`files`] is
//! the format. Entries are read from the log after they are applied, so Raft knows nothing of all this, and many share one sync.

mod copy;
mod files;
mod keeper;
mod shares;

pub use files::{JournalFile, JournalRecord, journal_end, journal_files};
pub(super) use keeper::run;
pub use shares::{has_key_share, keys_from_shares};

use super::MasterServer;
use super::backup_log::is_change;
use super::disk_reserve::brings;
use cairn_common::ids::VolumeId;
use cairn_common::seam::Disk;
use cairn_common::wire::command::{Command, Envelope};
use cairn_common::wire::master::MasterError;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::sync::watch;

/// How long a command waits for the journal, and how long the journal may be out of work without an alarm.
const PATIENCE: Duration = Duration::from_secs(10);

/// A data disk of the master's node that is in service.
#[derive(Clone)]
pub struct JournalDisk {
    /// Its identity.
    pub volume: VolumeId,
    /// Its directory.
    pub path: PathBuf,
    /// Reaches that directory, and fails when another disk is in its place.
    pub disk: Arc<dyn Disk>,
    /// The number of its file system, if that is known.
    pub device: Option<u64>,
    /// It is about to leave, and is to have nothing of the master's.
    pub is_draining: bool,
}

/// Lists the disks as they are now, without waiting for any.
pub type JournalDisks = Box<dyn Fn() -> Vec<JournalDisk> + Send + Sync>;

/// What the commands, the keeper and the copies share.
pub(crate) struct Journal {
    /// Whether this process has a chunkserver, and makes automatic backups.
    is_possible: bool,
    /// Tells this log from those before a restore: see [`journal_end`].
    joined: u64,
    /// The number of the file system that has the master's own log.
    device: Option<u64>,
    /// Set when the chunkserver has started.
    disks: OnceLock<JournalDisks>,
    state: watch::Sender<JournalState>,
    /// The highest index that has a change.
    wanted: watch::Sender<u64>,
}

#[derive(Debug)]
struct JournalState {
    /// Up to which index each copy has the log, synced.
    copies: BTreeMap<VolumeId, u64>,
    /// Why a restore would not find what is written now, and since when on the monotonic clock.
    obstacle: Option<(String, Duration)>,
    /// Why it survives fewer disks than it should.
    flaw: Option<String>,
    /// The master does without, as other voters have joined or the code was changed.
    is_off: bool,
}

/// What the answer to a command waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum JournalNeed {
    /// Nothing: nobody would miss it, or there is no journal.
    None,
    /// Nothing, but it is to be written soon. The master's own commands, and those with which a node brings up its disks.
    Soon,
    /// The journal, as long as that works. Removals and administration are what ends a failure.
    IfWorking,
    /// The journal. It brings data, and is refused without.
    Always,
}

impl JournalNeed {
    fn of(envelope: &Envelope) -> JournalNeed {
        let command = &envelope.command;
        match command {
            _ if !is_change(command) => JournalNeed::None,
            _ if envelope.judged.is_none() => JournalNeed::Soon,
            Command::Boot { .. }
            | Command::ConfirmBoot { .. }
            | Command::TakeIn(_)
            | Command::AdmitDisk(_)
            | Command::RetireVolume { .. } => JournalNeed::Soon,
            _ if brings(command) => JournalNeed::Always,
            _ => JournalNeed::IfWorking,
        }
    }
}

impl Journal {
    pub(super) fn new(is_possible: bool, joined: u64, device: Option<u64>, now: Duration) -> Journal {
        let obstacle = Some(("its disks are being started".to_owned(), now));
        let state = watch::Sender::new(JournalState { copies: BTreeMap::new(), obstacle, flaw: None, is_off: false });
        Journal { is_possible, joined, device, disks: OnceLock::new(), state, wanted: watch::Sender::new(0) }
    }
}

impl MasterServer {
    /// Names the data disks of this master's node. Only the first call counts.
    pub fn set_journal_disks(&self, disks: JournalDisks) {
        let _ = self.journal.disks.set(disks);
    }

    /// Whether this master keeps a journal: it is the only voter, the code has parity, and its node has had two disks.
    pub fn has_journal(&self) -> bool {
        self.journal_copies() > 0
    }

    /// How many disks are to have the journal: enough that one is left when the data directory is one of the disks that the code survives.
    fn journal_copies(&self) -> usize {
        let members = self.members.load();
        let Some(members) = members.as_ref().filter(|_| self.journal.is_possible) else { return 0 };
        let parity = members.coding.as_ref().and_then(|coding| coding.code).map_or(0, |code| code.parity());
        let has_disks = || members.membership.nodes.get(&self.node).is_some_and(|node| node.volumes.len() >= 2);
        if parity > 0 && has_disks() && self.status().alone { usize::from(parity).max(2) } else { 0 }
    }

    /// Before a command is proposed: refuses one that the journal must have and cannot take. Cancel-safe.
    pub(super) async fn journal_need(&self, envelope: &Envelope) -> Result<JournalNeed, MasterError> {
        let need = if self.has_journal() { JournalNeed::of(envelope) } else { JournalNeed::None };
        if need != JournalNeed::Always {
            return Ok(need);
        }
        let obstacle = self.journal.state.borrow().obstacle.clone();
        let Some((reason, since)) = obstacle else { return Ok(need) };
        if self.wait_for_journal(since + PATIENCE, |state| state.obstacle.is_none()).await {
            return Ok(need);
        }
        Err(MasterError::Unavailable(format!(
            "nothing new is stored, since it would not survive the loss of the master's data directory: {reason}. See `cairn admin status`"
        )))
    }

    /// After a command was applied: waits until all copies have it, one at least. The keeper gives up one that lags. Cancel-safe.
    pub(super) async fn journal_applied(&self, need: JournalNeed) -> Result<(), MasterError> {
        if need == JournalNeed::None {
            return Ok(());
        }
        let index = self.log_position().map_err(|_| MasterError::Unknown)?.index;
        self.journal.wanted.send_if_modified(|wanted| std::mem::replace(wanted, index.max(*wanted)) < index);
        let since = self.journal.state.borrow().obstacle.as_ref().map(|(_, since)| *since);
        let from = match need {
            JournalNeed::None | JournalNeed::Soon => return Ok(()),
            JournalNeed::IfWorking => since.unwrap_or_else(|| self.clock.monotonic()),
            JournalNeed::Always => self.clock.monotonic(),
        };
        let has_it = |state: &JournalState| state.copies.values().min().is_some_and(|reached| *reached >= index);
        if self.wait_for_journal(from + PATIENCE, has_it).await || need == JournalNeed::IfWorking {
            Ok(())
        } else {
            Err(MasterError::Unknown)
        }
    }

    /// Whether `is_so` came true, or the journal was given up, before `until` on the monotonic clock.
    async fn wait_for_journal(&self, until: Duration, is_so: impl Fn(&JournalState) -> bool) -> bool {
        let mut state = self.journal.state.subscribe();
        let is_over = |state: &JournalState| is_so(state) || (state.is_off && !self.has_journal());
        let reached = async { state.wait_for(is_over).await.is_ok() };
        tokio::select! {
            biased;
            reached = reached => reached,
            () = self.clock.sleep(until.saturating_sub(self.clock.monotonic())) => false,
        }
    }

    /// Whether a journal is wanted and does not work; if so, whether that has lasted long enough to be a failure.
    pub(crate) fn journal_failure(&self) -> Option<bool> {
        let since = self.journal.state.borrow().obstacle.as_ref()?.1;
        self.has_journal().then(|| self.clock.monotonic() >= since + PATIENCE)
    }

    pub(crate) fn journal_alarm(&self) -> Option<String> {
        let has_failed = self.journal_failure() == Some(true);
        let state = self.journal.state.borrow();
        match state.obstacle.as_ref().filter(|_| has_failed) {
            Some((reason, _)) => Some(format!(
                "the master has no journal on its data disks: {reason}. Nothing new is stored meanwhile, since it would not survive the loss of the \
                 data directory; and a restore would undo the removals and changes of rights from now on. Mend or replace a disk, or free space \
                 on it. To store without that protection, and without automatic backups, start the node with --backup-pause 0"
            )),
            None => state.flaw.clone(),
        }
    }
}
