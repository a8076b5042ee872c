//! Free space on a master's disk.
//!
//! A log that cannot be written ends the process, and with it whatever else runs in it. So a master has a reserve: a file that
//! takes up space. It is freed when the disk runs full: at the latest by the log itself, when a write finds no space
//! (`raft::log`), and then the write is retried. From then on no new data is accepted. A leader hands over to a member that
//! has space; if none has, it still serves reads, deletes, and what keeps the cluster running. Once space is free again the
//! reserve is recreated, and normal service resumes.
//!
//! Removals free space only by a compaction, which needs space first. So that much counts as taken, and the disk is full before the
//! state has outgrown it. Where another program takes that space, compactions that no longer fit wait.

use crate::server::{MasterServer, periodic};
use crate::store::RocksStore;
use cairn_common::backup::pieces;
use cairn_common::bucket::BucketChange;
use cairn_common::ids::NodeId;
use cairn_common::seam::DiskErrorKind;
use cairn_common::seam::{Disk, DiskSpace, OpenMode, Pool};
use cairn_common::wire::command::{BatchItem, Command};
use cairn_common::wire::delegation::Purpose;
use cairn_common::wire::master::{MasterDisk, MasterError};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;

/// Size of the reserve.
const RESERVE_BYTES: u64 = 64 << 20;
/// With less than this free the disk is full.
const FLOOR_BYTES: u64 = 16 << 20;
/// Pause between two checks.
const PAUSE: Duration = Duration::from_millis(200);
/// Checks between two attempts to hand over.
const LOOKS_BETWEEN_HANDOVERS: u32 = 50;

/// Pause between two probes, and how long one may take.
const PROBE_PAUSE: Duration = Duration::from_secs(10);
const PROBE_PATIENCE: Duration = Duration::from_secs(10);

/// How much space is free.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum SpaceLevel {
    /// The freed reserve is nearly used up: only reads are served.
    Exhausted,
    /// The reserve is in use.
    Low,
    /// The reserve exists.
    Enough,
}

impl SpaceLevel {
    /// The next level, given this one, the free bytes, and those that a compaction may write.
    fn now(self, free: u64, compaction_bytes: u64) -> SpaceLevel {
        let spare = free.saturating_sub(compaction_bytes);
        match self {
            SpaceLevel::Enough if spare >= FLOOR_BYTES => SpaceLevel::Enough,
            // The reserve's space is free then.
            SpaceLevel::Enough => SpaceLevel::Low,
            // Twice its size, or it would flap.
            SpaceLevel::Low | SpaceLevel::Exhausted if spare >= 2 * RESERVE_BYTES => SpaceLevel::Enough,
            SpaceLevel::Low | SpaceLevel::Exhausted if free >= FLOOR_BYTES => SpaceLevel::Low,
            SpaceLevel::Low | SpaceLevel::Exhausted => SpaceLevel::Exhausted,
        }
    }
}

/// The disk that a master's directory is on.
pub(crate) struct ReservedDisk {
    disk: Arc<dyn Disk>,
    folder: PathBuf,
    room: Mutex<SpaceLevel>,
    space: Mutex<DiskSpace>,
    /// Since when a probe has not succeeded, on the monotonic clock.
    probed_since: Mutex<Option<Duration>>,
}

impl ReservedDisk {
    /// Does the first check, and creates the directory if needed. A reserve left by an earlier run may be incomplete.
    pub(crate) fn open(disk: Arc<dyn Disk>, folder: &Path) -> io::Result<ReservedDisk> {
        disk.create_dir_all(folder)?;
        let space = Mutex::new(disk.space(folder)?);
        let watched = ReservedDisk {
            disk,
            folder: folder.to_owned(),
            room: Mutex::new(SpaceLevel::Low),
            space,
            probed_since: Mutex::default(),
        };
        if watched.disk.exists(&watched.reserve())? {
            watched.disk.remove(&watched.reserve())?;
        }
        watched.look(0)?;
        Ok(watched)
    }

    /// The space level at the last check.
    pub(crate) fn room(&self) -> SpaceLevel {
        *self.lock()
    }

    /// The space at the last check.
    pub(crate) fn space(&self) -> DiskSpace {
        *self.space.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Frees the reserve for a write that found no space; returns whether there was one.
    pub(crate) fn give_back(&self) -> bool {
        let mut room = self.lock();
        if *room < SpaceLevel::Enough {
            return false;
        }
        tracing::warn!(folder = %self.folder.display(), "the disk of this master is full; the reserve is given back");
        *room = SpaceLevel::Low;
        self.disk.remove(&self.reserve()).is_ok()
    }

    /// Checks the space, and lets the state have the compactions that fit. Blocks.
    fn check(&self, store: &RocksStore) -> io::Result<SpaceLevel> {
        let room = self.look(store.compaction_bytes().map_err(io::Error::other)?)?;
        // Measured again, since the reserve may have been freed or created.
        let free_bytes = self.disk.space(&self.folder)?.usable_bytes();
        if let Err(error) = store.limit_compactions(free_bytes.saturating_sub(FLOOR_BYTES)) {
            tracing::warn!(%error, "cannot pause or resume the compactions of the state");
        }
        if let Err(error) = store.set_short_of_space(room < SpaceLevel::Enough) {
            tracing::warn!(%error, "cannot change how soon the state frees the space of removed rows");
        }
        Ok(room)
    }

    /// Measures the space, and frees or creates the reserve. Blocks.
    fn look(&self, compaction_bytes: u64) -> io::Result<SpaceLevel> {
        let space = self.disk.space(&self.folder)?;
        *self.space.lock().unwrap_or_else(PoisonError::into_inner) = space;
        let free = space.usable_bytes();
        let (had, now) = {
            let mut room = self.lock();
            let had = *room;
            *room = had.now(free, compaction_bytes);
            if *room == SpaceLevel::Enough && had < SpaceLevel::Enough {
                *room = had;
                if self.make_reserve()? {
                    *room = SpaceLevel::Enough;
                }
            }
            (had, *room)
        };
        match (had, now) {
            (SpaceLevel::Enough, SpaceLevel::Low) => {
                tracing::warn!(folder = %self.folder.display(), free, "the disk of this master is nearly full");
                self.disk.remove(&self.reserve())?;
            }
            (SpaceLevel::Low | SpaceLevel::Exhausted, SpaceLevel::Enough) => {
                tracing::info!(folder = %self.folder.display(), free, "there is free space on the disk of this master");
            }
            _ => {}
        }
        Ok(now)
    }

    /// Writes and syncs a byte: a disk that hangs fails no call, and an idle master would not notice. Blocks.
    fn probe(&self) -> io::Result<()> {
        let path = self.folder.join("probe");
        let mode = if self.disk.exists(&path)? { OpenMode::Write } else { OpenMode::CreateNew };
        let file = self.disk.open(&path, mode)?;
        file.write_all_at(&[0], 0)?;
        file.sync_data()
    }

    fn probed_since(&self) -> MutexGuard<'_, Option<Duration>> {
        self.probed_since.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether there was space for it after all.
    fn make_reserve(&self) -> io::Result<bool> {
        let file = self.disk.open(&self.reserve(), OpenMode::CreateNew)?;
        let Err(error) = file.allocate(RESERVE_BYTES) else { return Ok(true) };
        self.disk.remove(&self.reserve())?;
        // Any other error would be reported as a full disk.
        if DiskErrorKind::of(&error) == DiskErrorKind::Full { Ok(false) } else { Err(error) }
    }

    fn reserve(&self) -> PathBuf {
        self.folder.join("reserve")
    }

    fn lock(&self) -> MutexGuard<'_, SpaceLevel> {
        self.room.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Whether a command adds data to the state. All others free space, or keep the cluster running.
#[deny(clippy::wildcard_enum_match_arm)]
pub(super) fn brings(command: &Command) -> bool {
    match command {
        Command::SetBucket { change, .. } => {
            // Ending a bucket's history frees the space of deleted files; its notifications must be removed first.
            let quiet = BucketChange { notifications: Some(Vec::new()), ..BucketChange::default() };
            *change != BucketChange { history_ms: Some(0), ..BucketChange::default() } && *change != quiet
        }
        Command::AtomicBatch { changes, .. } => {
            !changes.iter().all(|change| matches!(change, BatchItem::Delete { .. }))
        }
        // An operator must be able to sign in, to see what is full.
        Command::ChangeDelegation(change) => change.creates().is_some_and(Purpose::is_share),
        Command::ChangeIam(command) => !command.is_urgent(),
        Command::SetBucketSetting(set) => !set.value.is_default(),
        Command::TakeBack(back) => brings(&back.to_command()),
        Command::ImportFile(import) => brings(&import.to_command()),
        // The last backup holds the chunks of files that were removed since, and those may be what fills this disk.
        Command::CommitFile(commit) => commit.path.bucket.as_str() != pieces::BUCKET,
        Command::CreateBucket { .. }
        | Command::CopyFile(_)
        | Command::RenameFile { .. }
        | Command::BeginStaging { .. }
        | Command::AppendSegment { .. }
        | Command::AppendStripes(_)
        | Command::Recode(_)
        | Command::BeginMultipart { .. }
        | Command::CommitPart(_)
        | Command::AppendPart(..)
        | Command::ChangeAppended(_)
        | Command::CopyPart { .. }
        | Command::CompleteMultipart(_)
        | Command::CreateKey(_)
        | Command::SetTags { .. }
        | Command::SetLock { .. }
        | Command::SetPolicy { .. }
        | Command::MakeSnapshot { .. }
        | Command::ForkBucket { .. }
        | Command::SetWebhook(_)
        | Command::SetAcl { .. } => true,
        Command::OpenSession { .. }
        | Command::RenewSession { .. }
        | Command::EndSession { .. }
        | Command::ExpireSessions { .. }
        | Command::OpenWindow
        | Command::CloseWindow { .. }
        | Command::DeleteBucket { .. }
        | Command::DeleteFiles { .. }
        | Command::AbortStaging { .. }
        | Command::AbortMultipart { .. }
        | Command::RunReleaseQueue
        | Command::AddNode { .. }
        | Command::Boot { .. }
        | Command::ConfirmBoot { .. }
        | Command::TakeIn(_)
        | Command::AdmitDisk(_)
        | Command::RetireVolume { .. }
        | Command::SetNode { .. }
        | Command::RetireEpochs { .. }
        | Command::SetReplicas { .. }
        | Command::SetCode(_)
        | Command::DeleteKey { .. }
        | Command::CreateJoinToken { .. }
        | Command::Init { .. }
        | Command::SetMaster { .. }
        | Command::SetVoters { .. }
        | Command::DrainNode { .. }
        | Command::RemoveNode { .. }
        | Command::ForgetMisplaced { .. }
        | Command::SetCollection { .. }
        | Command::SetRebalance { .. }
        | Command::DeleteVersions { .. }
        | Command::Expire { .. }
        | Command::SetLevel { .. }
        | Command::SetHold { .. }
        | Command::SetLost { .. }
        | Command::DrainVolume { .. }
        | Command::RemoveSnapshot { .. }
        | Command::RemoveWebhook { .. }
        | Command::AckEvents { .. }
        | Command::ChangeSecret(_)
        | Command::SetLogging { .. }
        | Command::Purge { .. }
        | Command::PurgeUnchanged(_)
        | Command::ShortenHistory { .. }
        | Command::ForgetReleased { .. }
        | Command::ReleaseAbandoned(_)
        | Command::ForgetNode { .. }
        | Command::SetOldStore { .. }
        | Command::EndOldStore { .. }
        | Command::UpdateImportJob(_) => false,
    }
}

impl MasterServer {
    /// Whether a command may be proposed at the current space level.
    pub(crate) fn check_room(&self, command: &Command) -> Result<(), MasterError> {
        let is_refused = match self.disk.room() {
            SpaceLevel::Enough => false,
            SpaceLevel::Low => brings(command),
            SpaceLevel::Exhausted => true,
        };
        match is_refused && self.status().leading {
            false => Ok(()),
            true if !self.other_voters().into_iter().any(|node| self.has_room(node)) => Err(MasterError::NoRoom),
            true => {
                Err(MasterError::Unavailable("the disk of the master that leads is full; it hands over".to_owned()))
            }
        }
    }

    /// How its disk is, for the node's report.
    pub fn disk_report(&self) -> MasterDisk {
        let (space, now) = (self.disk.space(), self.clock.monotonic());
        MasterDisk {
            total_bytes: space.total_bytes,
            free_bytes: space.usable_bytes(),
            is_full: self.disk.room() < SpaceLevel::Enough,
            is_stalled: self.disk.probed_since().is_some_and(|since| now.saturating_sub(since) >= PROBE_PATIENCE),
        }
    }

    /// The voter with the longest log, among those that were recently active and have free space.
    fn best_successor(&self) -> Option<NodeId> {
        let (members, others) = (self.group_members(), self.other_voters());
        let able = members.progress.into_iter().filter(|member| member.active && others.contains(&member.node));
        let able = able.filter(|member| self.has_room(member.node));
        able.max_by_key(|member| member.matched).map(|member| member.node)
    }
}

/// Probes the disk periodically, until the master stops.
pub(crate) async fn probe(server: Weak<MasterServer>) {
    // Not `scans`: to wait behind long scans would look like a disk that hangs.
    let pool = Pool::new(1);
    while let Some(server) = periodic::next_tick(&server, PROBE_PAUSE).await {
        let disk = Arc::clone(&server.disk);
        disk.probed_since().get_or_insert(server.clock.monotonic());
        match pool.run(move || disk.probe()).await {
            Err(error) if matches!(DiskErrorKind::of(&error), DiskErrorKind::Broken | DiskErrorKind::ReadOnly) => {
                tracing::error!(%error, "the disk of this master cannot be written");
            }
            // A full disk has an alarm of its own.
            _ => *server.disk.probed_since() = None,
        }
    }
}

/// Checks periodically, until the master stops.
pub(crate) async fn run(server: Weak<MasterServer>) {
    // Not `scans`: the disk would fill while this waits behind long ones.
    let (pool, mut looks) = (Pool::new(1), 0_u32);
    while let Some(server) = periodic::next_tick(&server, PAUSE).await {
        let (disk, store) = (Arc::clone(&server.disk), server.stores.current());
        let room = match pool.run(move || disk.check(&store)).await {
            Ok(room) => room,
            Err(error) => {
                tracing::warn!(%error, "cannot determine the free space on the disk of this master");
                continue;
            }
        };
        if room == SpaceLevel::Enough || !server.status().leading {
            looks = 0;
            continue;
        }
        if looks.is_multiple_of(LOOKS_BETWEEN_HANDOVERS)
            && let Some(heir) = server.best_successor()
        {
            tracing::warn!(heir = server.called(heir), "the disk is nearly full; this master hands over");
            if let Err(error) = server.transfer_leader(heir) {
                tracing::debug!(%error, "it was not handed over");
            }
        }
        looks = looks.wrapping_add(1);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cairn_common::name::BucketName;
    use cairn_common::sim::SimDisk;

    #[test]
    fn the_reserve_is_given_back_on_a_full_disk_and_made_again_when_there_is_room() {
        let disk = Arc::new(SimDisk::with_capacity(1, 1 << 30));
        let watched = ReservedDisk::open(Arc::clone(&disk) as Arc<dyn Disk>, Path::new("/master")).unwrap();
        let free = || disk.space(Path::new("/master")).unwrap().free_bytes;
        assert_eq!((watched.room(), free()), (SpaceLevel::Enough, (1 << 30) - RESERVE_BYTES));
        disk.set_capacity(RESERVE_BYTES + FLOOR_BYTES - 1);
        assert_eq!((watched.look(0).unwrap(), free()), (SpaceLevel::Low, RESERVE_BYTES + FLOOR_BYTES - 1));
        disk.set_capacity(FLOOR_BYTES - 1);
        assert_eq!(watched.look(0).unwrap(), SpaceLevel::Exhausted);
        disk.set_capacity(2 * RESERVE_BYTES - 1);
        assert_eq!(watched.look(0).unwrap(), SpaceLevel::Low, "it would be given back at once");
        disk.set_capacity(2 * RESERVE_BYTES);
        assert_eq!((watched.look(0).unwrap(), free()), (SpaceLevel::Enough, RESERVE_BYTES));
    }

    #[test]
    fn the_state_drops_removed_rows_at_once_while_space_is_short() {
        let (disk, folder) = (Arc::new(SimDisk::with_capacity(1, 1 << 30)), tempfile::tempdir().unwrap());
        let watched = ReservedDisk::open(Arc::clone(&disk) as Arc<dyn Disk>, Path::new("/master")).unwrap();
        let store = RocksStore::open(folder.path(), &crate::store::RocksMemory::new(1 << 20, 1 << 20)).unwrap();
        let is_delayed_with = |capacity| {
            disk.set_capacity(capacity);
            watched.check(&store).unwrap();
            let files = std::fs::read_dir(folder.path()).unwrap().map(|entry| entry.unwrap().path());
            let newest = files.filter(|path| path.to_str().unwrap().contains("/OPTIONS-")).max().unwrap();
            std::fs::read_to_string(newest).unwrap().contains("bottommost_file_compaction_delay=600")
        };
        assert_eq!([1 << 30, RESERVE_BYTES + FLOOR_BYTES - 1, 1 << 30].map(is_delayed_with), [true, false, true]);
    }

    #[test]
    fn the_disk_is_full_while_a_compaction_still_fits() {
        let compaction_bytes = 500 << 20;
        let next = |level: SpaceLevel, spare| level.now(compaction_bytes + spare, compaction_bytes);
        assert_eq!(next(SpaceLevel::Enough, FLOOR_BYTES), SpaceLevel::Enough);
        assert_eq!(next(SpaceLevel::Enough, FLOOR_BYTES - 1), SpaceLevel::Low);
        assert_eq!(next(SpaceLevel::Low, 2 * RESERVE_BYTES - 1), SpaceLevel::Low);
        assert_eq!(next(SpaceLevel::Low, 2 * RESERVE_BYTES), SpaceLevel::Enough);
        assert_eq!(
            SpaceLevel::Low.now(FLOOR_BYTES, compaction_bytes),
            SpaceLevel::Low,
            "files can be removed meanwhile"
        );
    }

    #[test]
    fn a_write_that_finds_no_room_gets_the_reserve_once() {
        let disk = Arc::new(SimDisk::with_capacity(1, 1 << 30));
        let watched = ReservedDisk::open(disk, Path::new("/master")).unwrap();
        assert_eq!((watched.give_back(), watched.room()), (true, SpaceLevel::Low));
        assert!(!watched.give_back());
    }

    #[test]
    fn without_room_backups_are_stored_and_no_other_files() {
        let commit = |bucket| {
            let mut commit = crate::state::tests::inline("key", b"bytes");
            commit.path.bucket = BucketName::new(bucket).unwrap();
            Command::CommitFile(commit.into())
        };
        assert!(brings(&commit("one")) && !brings(&commit(pieces::BUCKET)));
    }

    #[test]
    fn without_room_the_history_of_a_bucket_can_be_ended_and_nothing_else_set() {
        let set = |change| brings(&Command::SetBucket { name: BucketName::new("one").unwrap(), change });
        let history = |ms| BucketChange { history_ms: Some(ms), ..BucketChange::default() };
        assert!(!set(history(0)) && !set(BucketChange { notifications: Some(Vec::new()), ..BucketChange::default() }));
        assert!(set(history(1)) && set(BucketChange { encrypts: Some(None), ..history(0) }));
    }
}
