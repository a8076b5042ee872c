//! Whether local files are missing because their file system was unmounted. They look as if they had been removed.

use crate::failure::{Exit, Failure};
use cairn_common::seam::Pool;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Links that are followed in one path, as by Linux.
const LINKS_MAX: u32 = 40;

/// The mount points of one moment, each with the number of file systems that were mounted on it. None are known but on Linux.
#[derive(Clone, Debug, Default)]
pub(crate) struct Mounts(Arc<BTreeMap<PathBuf, usize>>);

impl Mounts {
    /// Blocks on the kernel.
    pub(crate) fn now() -> Mounts {
        Mounts::parse(&std::fs::read("/proc/self/mountinfo").unwrap_or_default())
    }

    /// The fifth field of each line is a mount point (proc_pid_mountinfo(5)). Names that are not UTF-8 are compared with replacements.
    fn parse(table: &[u8]) -> Mounts {
        let mut points = BTreeMap::new();
        for point in String::from_utf8_lossy(table).lines().filter_map(|line| line.split(' ').nth(4)) {
            let point =
                point.replace(r"\040", " ").replace(r"\011", "\t").replace(r"\012", "\n").replace(r"\134", r"\");
            *points.entry(PathBuf::from(point)).or_default() += 1;
        }
        Mounts(Arc::new(points))
    }

    /// Fails if one of `paths` is at or below one of these mount points, and that has been unmounted. Cancel-safe.
    pub(crate) async fn check(&self, pool: &Pool, paths: Vec<PathBuf>) -> Result<(), Failure> {
        if self.0.is_empty() || paths.is_empty() {
            return Ok(());
        }
        let earlier = self.clone();
        let Some(point) = pool.run(move || earlier.unmounted_above(&paths, Mounts::now)).await else { return Ok(()) };
        let message = format!("{} was unmounted while the command ran", point.display());
        Err(Failure::new(Exit::NotFound, message).advise("mount it again and repeat"))
    }

    fn unmounted_above(&self, paths: &[PathBuf], now: impl Fn() -> Mounts) -> Option<PathBuf> {
        let unmounted = || {
            let now = now();
            self.0.iter().filter(move |(point, count)| now.0.get(*point) < Some(*count)).map(|(point, _)| point)
        };
        unmounted().next()?;
        // This wakes an automounter that has put a file system away, so the table is read again afterwards.
        let real = Vec::from_iter(paths.iter().map(|path| resolve(path, LINKS_MAX).to_string_lossy().into_owned()));
        unmounted().find(|point| real.iter().any(|path| Path::new(path).starts_with(point))).cloned()
    }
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
        assert_eq!(*Mounts::parse(table).0, BTreeMap::from([("/".into(), 2), (r"/a b\040".into(), 1)]));
    }

    #[test]
    fn only_paths_that_lead_into_what_was_unmounted_count() {
        let folder = tempfile::tempdir().unwrap();
        let at = |name: &str| folder.path().canonicalize().unwrap().join(name);
        let mounted =
            |names: &[(&str, usize)]| Mounts(Arc::new(names.iter().map(|(name, count)| (at(name), *count)).collect()));
        std::fs::create_dir(at("disk")).unwrap();
        for (link, target) in [("whole", "disk"), ("part", "disk/photos"), ("loop", "loop")] {
            symlink(target, at(link)).unwrap();
        }
        let earlier = mounted(&[("", 1), ("disk", 1), ("gone", 1), ("stacked", 2)]);
        let found = |name| earlier.unmounted_above(&[at(name)], || mounted(&[("", 1), ("stacked", 1), ("new", 1)]));
        for name in ["disk", "disk/a/b", "whole/a", "part/a"] {
            assert_eq!(found(name), Some(at("disk")), "{name}");
        }
        assert_eq!(["gone/a", "stacked/a"].map(found), [Some(at("gone")), Some(at("stacked"))]);
        assert_eq!(["a", "disk2/a", "new/a", "loop/a"].map(found), [None, None, None, None]);
    }
}
