//! Whether local files are missing because their file system was unmounted. They look as if they had been removed.

use crate::failure::{Exit, Failure};
use crate::filter::Filter;
use crate::platform;
use cairn_common::seam::Pool;
use std::collections::BTreeMap;
use std::fs::File;
use std::io::{Read as _, Seek as _};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

const MOUNT_TABLE: &str = "/proc/self/mountinfo";
/// Links that are followed in one path, as by Linux.
const LINKS_MAX: u32 = 40;

/// The mount points of one moment, each with the number of file systems that were mounted on it. None are known but on Linux.
type MountTable = BTreeMap<PathBuf, usize>;

/// The mounts of a local source, as they were when a command began.
#[derive(Debug, Default)]
pub(crate) struct Mounts {
    table: MountTable,
    /// After a lazy unmount it has no path any more.
    working_folder: PathBuf,
    /// The real path of the source.
    root: PathBuf,
    /// The mount points below it that take part.
    below: Vec<PathBuf>,
    watch: Mutex<Watch>,
}

#[derive(Debug, Default)]
struct Watch {
    /// The kernel's table. It stays open to report changes, and to be read when the process can open no more files.
    file: Option<File>,
    /// As of its last reading.
    unmounted: Vec<PathBuf>,
}

impl Watch {
    /// Empty if it cannot be read, so that no file counts as removed.
    fn read(&mut self) -> MountTable {
        let mut table = Vec::new();
        let read = self.file.as_mut().and_then(|file| file.rewind().and_then(|()| file.read_to_end(&mut table)).ok());
        read.map(|_| parse(&table)).unwrap_or_default()
    }
}

impl Mounts {
    /// Those of now. Blocks on the disk.
    pub(crate) fn of(root: &Path, filter: &Filter) -> Mounts {
        let mut watch = Watch { file: File::open(MOUNT_TABLE).ok(), unmounted: Vec::new() };
        let mounts = Mounts::within(watch.read(), std::env::current_dir().unwrap_or_default(), root, filter);
        Mounts { watch: Mutex::new(watch), ..mounts }
    }

    fn within(table: MountTable, working_folder: PathBuf, root: &Path, filter: &Filter) -> Mounts {
        let root = resolve(&working_folder.join(root), LINKS_MAX);
        let text = root.to_string_lossy().into_owned();
        let takes_part = |point: &&PathBuf| {
            point.strip_prefix(&text).is_ok_and(|name| !filter.leaves_out_folder(&name.to_string_lossy()))
        };
        let below = table.keys().filter(takes_part).cloned().collect();
        Mounts { table, working_folder, root, below, watch: Mutex::default() }
    }

    /// What to tell whoever relies on the checks, if they could be made on this system and are not.
    pub(crate) fn warning(&self) -> Option<String> {
        let unchecked =
            "the files of a disk that is unmounted meanwhile would be taken for removed; mount /proc to prevent that";
        (cfg!(target_os = "linux") && self.table.is_empty()).then(|| format!("cannot read {MOUNT_TABLE}: {unchecked}"))
    }

    /// Fails if `path` is at or below a mount point that has been unmounted. While none has, it takes one system call. Cancel-safe.
    pub(crate) async fn check_file(self: &Arc<Self>, pool: &Pool, path: &Path) -> Result<(), Failure> {
        if self.unmounted().is_empty() {
            return Ok(());
        }
        let (mounts, path) = (Arc::clone(self), path.to_owned());
        self.refuse(&pool.run(move || mounts.unmounted_above(&[path], || mounts.unmounted())).await)
    }

    /// The same for all of the source, and for `missing`, which links may lead out of it. The failure names every such mount point: the
    /// next run takes one that is still not mounted for an empty directory.
    pub(crate) async fn check_source(self: &Arc<Self>, pool: &Pool, missing: Vec<PathBuf>) -> Result<(), Failure> {
        if self.table.is_empty() {
            return Ok(());
        }
        let (mounts, paths) = (Arc::clone(self), [self.source(), missing].concat());
        // Not every kernel that runs Linux's programs reports changes.
        let found = move || mounts.unmounted_above(&paths, || mounts.lacking_in(&mounts.watch().read()));
        self.refuse(&pool.run(found).await)
    }

    fn source(&self) -> Vec<PathBuf> {
        self.below.iter().chain([&self.root]).cloned().collect()
    }

    fn watch(&self) -> MutexGuard<'_, Watch> {
        self.watch.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn refuse(&self, points: &[PathBuf]) -> Result<(), Failure> {
        let shown = Vec::from_iter(points.iter().map(|point| point.display().to_string())).join(", ");
        let (what, advice) = match points.len() {
            0 => return Ok(()),
            1 => (shown, "mount it again and repeat"),
            _ => (format!("each of {shown}"), "mount all of them again and repeat"),
        };
        let are_below = points.iter().all(|point| *point != self.root && point.starts_with(&self.root));
        let other = if are_below { "; to leave a mount out: --exclude" } else { "" };
        let failure = Failure::new(Exit::NotFound, format!("{what} was unmounted while the command ran"));
        Err(failure.advise(format!("{advice}{other}")))
    }

    /// The mount points that have been unmounted, anywhere. The table is read only after a change.
    fn unmounted(&self) -> Vec<PathBuf> {
        let mut watch = self.watch();
        if watch.file.as_ref().is_some_and(platform::have_mounts_changed) {
            watch.unmounted = self.lacking_in(&watch.read());
        }
        watch.unmounted.clone()
    }

    fn lacking_in(&self, now: &MountTable) -> Vec<PathBuf> {
        let lacking = self.table.iter().filter(|(point, count)| now.get(*point) < Some(*count));
        lacking.map(|(point, _)| point.clone()).collect()
    }

    fn unmounted_above(&self, paths: &[PathBuf], unmounted: impl Fn() -> Vec<PathBuf>) -> Vec<PathBuf> {
        if unmounted().is_empty() {
            return Vec::new();
        }
        // This wakes an automounter that has put a file system away, so the table is asked again afterwards.
        let real = paths.iter().map(|path| resolve(&self.working_folder.join(path), LINKS_MAX));
        let real = Vec::from_iter(real.map(|path| path.to_string_lossy().into_owned()));
        unmounted().into_iter().filter(|point| real.iter().any(|path| Path::new(path).starts_with(point))).collect()
    }
}

/// The fifth field of each line is a mount point (proc_pid_mountinfo(5)). Names that are not UTF-8 are compared with replacements.
fn parse(table: &[u8]) -> MountTable {
    let mut points = MountTable::new();
    for point in String::from_utf8_lossy(table).lines().filter_map(|line| line.split(' ').nth(4)) {
        let point = point.replace(r"\040", " ").replace(r"\011", "\t").replace(r"\012", "\n").replace(r"\134", r"\");
        *points.entry(PathBuf::from(point)).or_default() += 1;
    }
    points
}

/// Where a path leads, also if it or the target of a link in it does not exist.
fn resolve(path: &Path, links_left: u32) -> PathBuf {
    if let Ok(real) = path.join(".").canonicalize() {
        return real;
    }
    let (Some(parent), Some(name)) = (path.parent(), path.file_name()) else { return path.to_owned() };
    match path.read_link() {
        Ok(target) if links_left > 0 => resolve(&parent.join(target), links_left - 1),
        _ => resolve(parent, links_left).join(name),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::symlink;

    #[test]
    fn the_table_has_escaped_names_and_stacked_mounts() {
        let table = b"1 0 8:1 / / rw - ext4 /dev/a rw\n2 1 0:2 /x /a\\040b\\134040 rw shared:1 - tmpfs none rw\n3 1 8:2 / / rw - xfs /dev/b rw\n";
        assert_eq!(parse(table), BTreeMap::from([("/".into(), 2), (r"/a b\040".into(), 1)]));
    }

    #[test]
    fn the_table_is_read_again_without_opening_it() {
        let mut named = tempfile::NamedTempFile::new().unwrap();
        std::io::Write::write_all(&mut named, b"1 0 8:1 / /a rw - ext4 /dev/a rw\n").unwrap();
        let mut watch = Watch { file: Some(named.into_file()), unmounted: Vec::new() };
        let table = BTreeMap::from([("/a".into(), 1)]);
        assert_eq!([watch.read(), watch.read()], [table.clone(), table]);
    }

    #[test]
    fn only_paths_that_lead_into_what_was_unmounted_count() {
        let folder = tempfile::tempdir().unwrap();
        let at = |name: &str| folder.path().canonicalize().unwrap().join(name);
        let mounted = |names: &[(&str, usize)]| names.iter().map(|(name, count)| (at(name), *count)).collect();
        std::fs::create_dir(at("disk")).unwrap();
        for (link, target) in [("whole", "disk"), ("part", "disk/photos"), ("loop", "loop")] {
            symlink(target, at(link)).unwrap();
        }
        let table = mounted(&[("", 1), ("disk", 1), ("gone", 1), ("stacked", 2)]);
        let earlier = Mounts::within(table, at(""), Path::new("."), &Filter::default());
        let now = || earlier.lacking_in(&mounted(&[("", 1), ("stacked", 1), ("new", 1)]));
        let found = |name: &str| earlier.unmounted_above(&[name.into()], now);
        for name in ["disk", "disk/a/b", "whole/a", "part/a", "./disk/a"] {
            assert_eq!(found(name), [at("disk")], "{name}");
        }
        assert_eq!(["gone/a", "stacked/a"].map(found), [[at("gone")], [at("stacked")]]);
        assert_eq!(["a", "disk2/a", "new/a", "loop/a"].map(found).concat(), [] as [PathBuf; 0]);
    }

    #[test]
    fn the_source_has_all_mounts_above_and_below_it_that_are_not_excluded() {
        let folder = tempfile::tempdir().unwrap();
        let at = |name: &str| folder.path().canonicalize().unwrap().join(name);
        let table = ["disk", "disk/other", "disk/source/a", "disk/source/a/b", "disk/source/run/c"];
        let table = table.map(|name| (at(name), 1)).into();
        let earlier = Mounts::within(table, at("disk"), Path::new("source"), &Filter::of(&[], &["run"]));
        let found = earlier.unmounted_above(&earlier.source(), || earlier.lacking_in(&MountTable::new()));
        assert_eq!(found, ["disk", "disk/source/a", "disk/source/a/b"].map(at));
    }
}
