//! Which local files `sync` need not read again: those that are as they were when it last found their root.
//!
//! An entry is a hash of a file's file system, inode, length and times together with that root. The kernel sets the change time, and no
//! program can set it back. Entries are only looked up, so a cache that is lost, torn or garbled costs reads and hides no change. That is why
//! it is neither synced nor locked.

use crate::file_state::FileState;
use crate::platform;
use cairn_common::manifest::Root;
use std::cmp::Reverse;
use std::collections::{BTreeMap, btree_map};
use std::fs::{File, Metadata};
use std::io::{self, Read as _, Write as _};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// A file that was changed more recently gets no entry. Its times do not show the rest of a write that is under way, or a write to a
/// mapped page that is still dirty, which Linux writes back after half a minute by default.
const SETTLED_AFTER: Duration = Duration::from_secs(10 * 60);
/// Two changes within this time may get the same change time. The kernel's clock ticks at least every 10 ms.
const TICK: Duration = Duration::from_millis(50);
/// Each file is read once in this time all the same, so that a change that its times miss is not missed for ever.
const REREAD_AFTER: Duration = Duration::from_secs(30 * 24 * 60 * 60);
/// Entries of one cache, which are 32 MiB. Further files are read each time.
const ENTRIES_MAX: usize = 1 << 21;
/// Bytes of all caches of a user. Each counts with at least [`CACHE_MIN_BYTES`], which bounds their number.
const CACHES_MAX_BYTES: u64 = 256 << 20;
const CACHE_MIN_BYTES: u64 = 256 << 10;

/// What `-v` says of files that get no entry.
const LEFT_OUT: &str =
    "it takes none that changed last or within ten minutes, whose change time is a whole second, or beyond two million";

type Entry = [u8; 16];

/// The cache of one source and destination, during one sync.
pub(crate) struct HashCache {
    path: PathBuf,
    /// When the sync began: before it read any file.
    began: SystemTime,
    /// The entries of the last sync, sorted.
    earlier: Vec<u8>,
    current: Mutex<NewEntries>,
}

/// The entries of this sync.
#[derive(Default)]
struct NewEntries {
    /// Earlier entries that still hold.
    confirmed: Vec<Entry>,
    /// By their numbers. `None`: its files cannot be cached.
    devices: BTreeMap<u64, Option<Device>>,
    /// Entries in all of those.
    count: usize,
    /// Files that were read, with an entry or without.
    read: usize,
}

/// What tells a file system from others. Two that one script has made and filled can have the same inodes and times.
type Identity = [u64; 2];

/// One mounted file system.
#[derive(Default)]
struct Device {
    identity: Identity,
    /// Of the files that were read, with their change times.
    entries: Vec<(Entry, SystemTime)>,
    /// The latest change time that was seen on it.
    latest: Option<SystemTime>,
}

/// Why a sync keeps no cache.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum NoCache {
    #[error("it needs Linux")]
    Unsupported,
    #[error("neither XDG_CACHE_HOME nor HOME is an absolute path")]
    NoFolder,
    #[error("{0:?} cannot be looked at")]
    Unreadable(PathBuf),
    /// As under `sudo`.
    #[error("{0:?} is another user's; set XDG_CACHE_HOME to a directory of your own")]
    OfAnotherUser(PathBuf),
    /// Each sync would leave a change for the next.
    #[error("{0:?} is inside the source; set XDG_CACHE_HOME to a directory outside it")]
    InSource(PathBuf),
}

/// Where the cache of a sync is kept. Blocks on the disk.
pub(crate) fn path_for(
    source: &Path,
    destination: &str,
    env: impl Fn(&str) -> Option<String>,
) -> Result<PathBuf, NoCache> {
    if !cfg!(target_os = "linux") {
        return Err(NoCache::Unsupported);
    }
    let absolute = |name| env(name).map(PathBuf::from).filter(|path| path.is_absolute());
    let folder = absolute("XDG_CACHE_HOME").or_else(|| Some(absolute("HOME")?.join(".cache")));
    let folder = folder.ok_or(NoCache::NoFolder)?.join("cairn/sync");
    let existing = folder.ancestors().find_map(|above| Some((above.canonicalize().ok()?, above.metadata().ok()?)));
    let (existing, found) = existing.ok_or_else(|| NoCache::Unreadable(folder.clone()))?;
    let source = source.canonicalize().map_err(|_| NoCache::Unreadable(source.to_owned()))?;
    if existing.starts_with(&source) {
        return Err(NoCache::InSource(folder));
    }
    if platform::is_of_another_user(&found) {
        return Err(NoCache::OfAnotherUser(existing));
    }
    let both = [source.as_os_str().as_encoded_bytes(), destination.as_bytes()].join(&0);
    Ok(folder.join(&blake3::hash(&both).to_hex()[..32]))
}

impl HashCache {
    /// One without entries, which will replace the one at `path`. `now`: no file has been read yet.
    pub(crate) fn empty(path: PathBuf, now: SystemTime) -> HashCache {
        HashCache { path, began: now, earlier: Vec::new(), current: Mutex::default() }
    }

    /// The one at `path`; an empty one if that cannot be read, or is another user's. Blocks on the disk.
    pub(crate) fn open(path: PathBuf, now: SystemTime) -> HashCache {
        let read = |found: Metadata| {
            let length = found.len().min((ENTRIES_MAX * size_of::<Entry>()) as u64);
            let mut bytes = Vec::with_capacity(length as usize);
            File::open(&path).and_then(|file| file.take(length).read_to_end(&mut bytes)).ok().map(|_| bytes)
        };
        let own = path.symlink_metadata().ok().filter(|found| found.is_file() && platform::is_only_ours(found));
        let earlier = own.and_then(read).unwrap_or_default();
        HashCache { earlier, ..HashCache::empty(path, now) }
    }

    /// Whether the file at `path` was found to have this root when it had this state. The entry then stays for the next sync. Blocks on the
    /// disk, once for each device.
    pub(crate) fn confirms(&self, path: &Path, file: &FileState, root: Root) -> bool {
        let Some(identity) = self.current().device(path, file.device).map(|device| device.identity) else {
            return false;
        };
        let entry = self.entry(identity, file, root);
        if self.earlier.as_chunks().0.binary_search(&entry).is_err() {
            return false;
        }
        let mut current = self.current();
        if current.count < ENTRIES_MAX {
            current.confirmed.push(entry);
            current.count += 1;
        }
        true
    }

    /// Notes that the file at `path` was read, and has this root. `file`: the state of the open file before its first byte was read. Blocks on
    /// the disk, once for each device.
    pub(crate) fn record(&self, path: &Path, file: &Metadata, root: Root) {
        self.current().read += 1;
        let Some(changed) = platform::change_time(file).filter(|changed| *changed <= self.began) else { return };
        let (state, mut current) = (FileState::of(file), self.current());
        let has_room = current.count < ENTRIES_MAX;
        let Some(device) = current.device(path, state.device) else { return };
        device.latest = device.latest.max(Some(changed));
        if has_room && changed + SETTLED_AFTER <= self.began {
            device.entries.push((self.entry(device.identity, &state, root), changed));
            current.count += 1;
        }
    }

    /// Writes the entries of this sync. If they are at most half of the earlier ones, those stay too: it has probably seen only a part of
    /// the tree, because of a filter, a failure, or a disk that is not mounted. Blocks on the disk.
    pub(crate) fn save(&self) -> io::Result<()> {
        let NewEntries { confirmed: mut entries, devices, read, .. } = std::mem::take(&mut *self.current());
        let confirmed = entries.len();
        entries.extend(devices.into_values().flatten().flat_map(Device::settled_entries));
        entries.sort_unstable();
        let (own, (earlier, _)) = (entries.len(), self.earlier.as_chunks());
        tracing::info!("hash cache {:?}: {confirmed} files were not read, {} are added", self.path, own - confirmed);
        if let left_out @ 1.. = read - (own - confirmed) {
            tracing::info!("hash cache: {left_out} files are not added; {LEFT_OUT}");
        }
        if 2 * own <= earlier.len() {
            for entry in earlier {
                if entries.len() < ENTRIES_MAX && entries[..own].binary_search(entry).is_err() {
                    entries.push(*entry);
                }
            }
            entries.sort_unstable();
        }
        // Not overwritten: it may be a link.
        match std::fs::remove_file(&self.path) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            _ => {}
        }
        let Some(folder) = self.path.parent().filter(|_| !entries.is_empty()) else { return Ok(()) };
        platform::create_private_folder(folder)?;
        platform::private().write(true).create_new(true).open(&self.path)?.write_all(entries.as_flattened())?;
        evict(folder)
    }

    fn entry(&self, device: Identity, file: &FileState, root: Root) -> Entry {
        // The periods of different files end at different times, so that no sync reads them all.
        let shift = u64::from(u32::from_le_bytes(root.0.as_chunks().0[0]));
        let now = self.began.duration_since(UNIX_EPOCH).unwrap_or_default();
        let period = (now.as_secs() + shift) / REREAD_AFTER.as_secs();
        let mut hasher = blake3::Hasher::new();
        hasher
            .update(&root.0)
            .update([period, device[0], device[1], file.inode, file.length].map(u64::to_le_bytes).as_flattened());
        hasher.update(file.change_marks.map(i64::to_le_bytes).as_flattened());
        hasher.finalize().as_bytes().as_chunks().0[0]
    }

    fn current(&self) -> MutexGuard<'_, NewEntries> {
        self.current.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl NewEntries {
    /// The device with this number, which `path` was found on; `None` unless its files can be cached.
    fn device(&mut self, path: &Path, number: u64) -> Option<&mut Device> {
        match self.devices.entry(number) {
            btree_map::Entry::Occupied(known) => known.into_mut(),
            btree_map::Entry::Vacant(unknown) => {
                // A file that has vanished says nothing about its device: the next one is asked.
                let real = path.canonicalize().ok()?;
                let found = platform::file_system(&real, number)?;
                let device = Device::above(&real, number, found.id).filter(|_| found.has_reliable_change_time);
                if device.is_none() {
                    let lacks = if found.has_reliable_change_time { "birth times" } else { "reliable change times" };
                    tracing::info!("no hash cache for the file system of {path:?}: it is not known to have {lacks}");
                }
                unknown.insert(device)
            }
        }
        .as_mut()
    }
}

impl Device {
    /// With what the directories above `real`, a path without links, say of it. `None`: they have no birth time.
    fn above(real: &Path, number: u64, id: u64) -> Option<Device> {
        let folders = real.ancestors().skip(1).map_while(|folder| folder.metadata().ok());
        let folders = Vec::from_iter(folders.take_while(|folder| platform::identity(folder).0 == number));
        // Some ids pass from one disk to the next. The topmost directory is as old as the file system.
        let created = folders.last()?.created().ok()?.duration_since(UNIX_EPOCH).ok()?;
        let latest = folders.iter().filter_map(platform::change_time).max();
        Some(Device { identity: [id, created.as_nanos() as u64], entries: Vec::new(), latest })
    }

    /// Leaves out the files that changed last. The device may be a snapshot that was taken between two changes within one tick, and then the
    /// next snapshot has the same times with other bytes.
    fn settled_entries(self) -> impl Iterator<Item = Entry> {
        let is_settled = move |changed: SystemTime| Some(changed + TICK) <= self.latest;
        self.entries.into_iter().filter_map(move |(entry, changed)| is_settled(changed).then_some(entry))
    }
}

/// Removes the caches that were used least recently, as far as they exceed [`CACHES_MAX_BYTES`].
fn evict(folder: &Path) -> io::Result<()> {
    let describe = |entry: std::fs::DirEntry| {
        let found = entry.metadata().ok()?;
        Some((Reverse(found.modified().ok()?), found.len().max(CACHE_MIN_BYTES), entry.path()))
    };
    let mut caches = Vec::from_iter(std::fs::read_dir(folder)?.flatten().filter_map(describe));
    caches.sort_unstable();
    let mut total: u64 = 0;
    for (_, bytes, path) in caches {
        total = total.saturating_add(bytes);
        if total > CACHES_MAX_BYTES {
            // Another sync may have removed it.
            let _ = std::fs::remove_file(path);
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::{PermissionsExt as _, symlink};

    const ROOT: Root = Root([1; 32]);
    const NAMES: [&str; 4] = ["a", "b", "c", "last"];

    /// A directory with the files of [`NAMES`], of which the last is a tick younger than the others, and the place of a cache.
    struct Fixture(tempfile::TempDir);

    impl Fixture {
        fn new() -> Fixture {
            let fixture = Fixture(tempfile::tempdir().unwrap());
            NAMES.iter().for_each(|name| std::fs::write(fixture.at(name), "one").unwrap());
            while fixture.changed("last") < fixture.changed("c") + TICK {
                std::fs::write(fixture.at("last"), "one").unwrap();
            }
            fixture
        }

        fn at(&self, name: &str) -> PathBuf {
            self.0.path().join(name)
        }

        fn metadata(&self, name: &str) -> Metadata {
            self.at(name).metadata().unwrap()
        }

        fn state(&self, name: &str) -> FileState {
            FileState::of(&self.metadata(name))
        }

        fn changed(&self, name: &str) -> SystemTime {
            platform::change_time(&self.metadata(name)).unwrap()
        }

        /// The cache of a sync that begins so long after the last change, whatever the file system of the tests is.
        fn open(&self, after: Duration) -> HashCache {
            let cache = HashCache::open(self.at("caches/own"), self.changed("last") + after);
            cache.current().devices.insert(self.state("a").device, Some(Device::default()));
            cache
        }

        fn read(&self, cache: &HashCache, names: &[&str]) {
            names.iter().for_each(|name| cache.record(&self.at(name), &self.metadata(name), ROOT));
            cache.save().unwrap();
        }

        fn sync(&self, names: &[&str]) {
            self.read(&self.open(SETTLED_AFTER), names);
        }

        fn known(&self) -> Vec<&'static str> {
            NAMES
                .into_iter()
                .filter(|name| self.open(SETTLED_AFTER).confirms(&self.at(name), &self.state(name), ROOT))
                .collect()
        }
    }

    #[test]
    fn an_entry_is_of_one_state_of_one_file_and_one_root() {
        let fixture = Fixture::new();
        fixture.sync(&["a", "b", "last"]);
        assert_eq!(fixture.known(), ["a", "b"]);
        let before = fixture.metadata("a");
        let mut other = ROOT;
        other.0[31] = 2;
        assert!(!fixture.open(SETTLED_AFTER).confirms(&fixture.at("a"), &FileState::of(&before), other));
        std::fs::write(fixture.at("a"), "two").unwrap();
        File::open(fixture.at("a")).unwrap().set_modified(before.modified().unwrap()).unwrap();
        assert_eq!(fixture.known(), ["b"], "`a` has its inode, length and modification time");
    }

    #[test]
    fn a_file_whose_times_could_hide_a_change_gets_no_entry() {
        let fixture = Fixture::new();
        fixture.read(&fixture.open(SETTLED_AFTER / 2), &NAMES);
        assert!(!fixture.at("caches").exists(), "they are too young");
        fixture.sync(&["c"]);
        assert!(!fixture.at("caches").exists(), "it may be the last change before a snapshot");
        let unreliable = fixture.open(SETTLED_AFTER);
        unreliable.current().devices.values_mut().for_each(|device| *device = None);
        fixture.read(&unreliable, &NAMES);
        assert!(!fixture.at("caches").exists());
    }

    #[test]
    #[cfg(target_os = "linux")]
    fn the_type_of_a_file_system_is_that_of_the_file_that_was_read() {
        let (fixture, kernel) = (Fixture::new(), Path::new("/proc/uptime"));
        let device = FileState::of(&kernel.metadata().unwrap()).device;
        assert!(!platform::file_system(kernel, device).unwrap().has_reliable_change_time);
        assert_eq!(platform::file_system(&fixture.at("a"), device), None);
    }

    #[test]
    fn an_entry_is_not_that_of_a_twin_on_another_file_system() {
        let fixture = Fixture::new();
        fixture.sync(&NAMES);
        let confirms = |identity| {
            let cache = fixture.open(SETTLED_AFTER);
            cache.current().devices.values_mut().flatten().for_each(|device| device.identity = identity);
            cache.confirms(&fixture.at("a"), &fixture.state("a"), ROOT)
        };
        assert_eq!([[0, 0], [1, 0], [0, 1]].map(confirms), [true, false, false]);
    }

    #[test]
    fn a_later_change_of_a_directory_above_settles_the_last_file() {
        let fixture = Fixture::new();
        while fixture.changed("") < fixture.changed("last") + TICK {
            drop(tempfile::NamedTempFile::new_in(fixture.at("")).unwrap());
        }
        let Ok(created) = fixture.metadata("").created() else { return eprintln!("not tested: no birth times") };
        let mut device = Device::above(&fixture.at("last"), fixture.state("").device, 7).unwrap();
        let born = UNIX_EPOCH + Duration::from_nanos(device.identity[1]);
        assert!(device.identity[0] == 7 && born <= created);
        device.entries.push((Entry::default(), fixture.changed("last")));
        assert_eq!(device.settled_entries().count(), 1);
    }

    #[test]
    fn every_file_is_read_once_in_a_period_and_not_all_on_one_day() {
        let fixture = Fixture::new();
        let roots = Vec::from_iter((0..=u8::MAX).map(|number| Root(*blake3::hash(&[number]).as_bytes())));
        let cache = fixture.open(SETTLED_AFTER);
        roots.iter().for_each(|root| cache.record(&fixture.at("a"), &fixture.metadata("a"), *root));
        fixture.read(&cache, &["last"]);
        let known_after = |later: Duration| {
            let cache = fixture.open(SETTLED_AFTER + later);
            roots.iter().filter(|root| cache.confirms(&fixture.at("a"), &fixture.state("a"), **root)).count()
        };
        assert_eq!([Duration::ZERO, REREAD_AFTER].map(known_after), [256, 0]);
        assert!((90..166).contains(&known_after(REREAD_AFTER / 2)));
    }

    #[test]
    fn entries_outlast_a_sync_that_sees_little_and_end_with_one_that_sees_most() {
        let fixture = Fixture::new();
        fixture.sync(&NAMES);
        fixture.sync(&[]);
        fixture.sync(&["a", "last"]);
        assert_eq!((fixture.known(), fixture.metadata("caches/own").len()), (vec!["a", "b", "c"], 48));
        let cache = fixture.open(SETTLED_AFTER);
        assert!(
            cache.confirms(&fixture.at("b"), &fixture.state("b"), ROOT)
                && cache.confirms(&fixture.at("c"), &fixture.state("c"), ROOT)
        );
        cache.save().unwrap();
        assert_eq!(fixture.known(), ["b", "c"]);
        assert_eq!(fixture.metadata("caches/own").permissions().mode() & 0o777, 0o600);
    }

    #[test]
    fn a_cache_that_is_torn_or_a_link_confirms_nothing_and_is_replaced() {
        let fixture = Fixture::new();
        fixture.sync(&["a", "last"]);
        std::fs::rename(fixture.at("caches/own"), fixture.at("other")).unwrap();
        let whole = std::fs::read(fixture.at("other")).unwrap();
        symlink(fixture.at("other"), fixture.at("caches/own")).unwrap();
        assert_eq!(fixture.known(), [""; 0]);
        fixture.sync(&["b", "last"]);
        assert_eq!((fixture.known(), std::fs::read(fixture.at("other")).unwrap()), (vec!["b"], whole.clone()));
        std::fs::write(fixture.at("caches/own"), &whole[1..]).unwrap();
        assert_eq!(fixture.known(), [""; 0]);
    }

    #[test]
    fn the_caches_that_were_used_longest_ago_make_room() {
        let fixture = Fixture::new();
        fixture.sync(&NAMES);
        for (name, seconds) in [("caches/old", 1), ("caches/recent", 2)] {
            let file = File::create(fixture.at(name)).unwrap();
            file.set_len(CACHES_MAX_BYTES / 2).unwrap();
            file.set_modified(UNIX_EPOCH + Duration::from_secs(seconds)).unwrap();
        }
        fixture.sync(&NAMES);
        assert_eq!(["old", "recent", "own"].map(|name| fixture.at("caches").join(name).exists()), [false, true, true]);
    }

    #[test]
    #[cfg(target_os = "linux")]
    fn each_source_and_destination_have_a_cache_that_is_not_inside_the_source_or_another_users() {
        let fixture = Fixture::new();
        ["home/tree", "home/other"].iter().for_each(|name| std::fs::create_dir_all(fixture.at(name)).unwrap());
        symlink(fixture.at("home"), fixture.at("link")).unwrap();
        let path = |source, destination, variable: &str| {
            let env = |name: &str| (name == variable).then(|| fixture.at("link").display().to_string());
            path_for(&fixture.at(source), destination, env)
        };
        let usual = path("home/tree", "cairn://abc", "HOME").unwrap();
        assert_eq!(usual.parent().unwrap(), fixture.at("link/.cache/cairn/sync"));
        assert_eq!(path("link/tree/", "cairn://abc", "HOME").unwrap(), usual);
        assert_ne!(path("home/other", "cairn://abc", "HOME").unwrap(), usual);
        assert_ne!(path("home/tree", "cairn://xyz", "HOME").unwrap(), usual);
        assert!(path("home/tree", "cairn://abc", "XDG_CACHE_HOME").unwrap().starts_with(fixture.at("link/cairn")));
        assert!(matches!(path("home", "cairn://abc", "HOME"), Err(NoCache::InSource(_))));
        assert_eq!(path("home/tree", "cairn://abc", "NONE"), Err(NoCache::NoFolder));
        if rustix::process::geteuid().is_root() {
            std::os::unix::fs::chown(fixture.at("home"), Some(1000), None).unwrap();
            assert!(matches!(path("home/tree", "cairn://abc", "HOME"), Err(NoCache::OfAnotherUser(_))));
        }
    }
}
