//! How much memory the caches of a node get: those of the masters' state, of the indexes of its disks, and of what its gateway reads.

use anyhow::bail;
use cairn_cli::parse_size;
use cairn_common::membership::Roles;
use std::path::Path;

/// The least of each, whatever is given.
const MASTER_MIN_BYTES: u64 = 24 << 20;
const INDEXES_MIN_BYTES: u64 = 16 << 20;
/// The smallest read cache that may be asked for.
const READ_MIN_BYTES: u64 = 1 << 20;
/// The default is one in so many bytes of memory. The kernel caches chunks with the rest, and the same blocks in their compressed form.
const MEMORY_PARTS: u64 = 16;
/// What a node needs without its caches. The read cache, which it can do without, is a part of the rest.
const NODE_BYTES: u64 = 1 << 30;

/// The sizes of the caches. They fill as they are used.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct CacheSizes {
    pub(super) master_bytes: usize,
    pub(super) indexes_bytes: usize,
    /// 0 without a gateway.
    pub(super) read_bytes: usize,
}

impl CacheSizes {
    /// Shares out what was `given` for rows and `for_reads`, or else parts of this machine's memory. Fails if that is more than the process may have.
    pub(super) fn new(roles: Roles, given: Option<u64>, for_reads: Option<u64>) -> anyhow::Result<CacheSizes> {
        CacheSizes::within(roles, given, for_reads, memory_bytes(Path::new("/")))
    }

    /// What a node with these roles uses of them.
    pub(super) fn bytes_of(self, roles: Roles) -> usize {
        usize::from(roles.master) * self.master_bytes
            + usize::from(roles.chunkserver) * self.indexes_bytes
            + self.read_bytes
    }

    fn within(
        roles: Roles,
        given: Option<u64>,
        for_reads: Option<u64>,
        memory: Option<u64>,
    ) -> anyhow::Result<CacheSizes> {
        if let Some((given, memory)) = given.zip(memory).filter(|(given, memory)| given > memory) {
            bail!(
                "--cache-size is {} MiB, and this process may have {} MiB of memory in all: give less, or leave it out for a sixteenth",
                given >> 20,
                memory >> 20
            );
        }
        let all = given.unwrap_or(memory.unwrap_or(0) / MEMORY_PARTS);
        let indexes = match roles {
            Roles { chunkserver: false, .. } => 0,
            Roles { master: false, .. } => all,
            _ => all / 5 * 2,
        };
        // Unlike the others, this cache is soon full.
        let taken = NODE_BYTES + if roles.master || roles.chunkserver { all } else { 0 };
        let spare = memory.map(|memory| memory.saturating_sub(taken));
        let reads = match (for_reads, spare) {
            _ if !roles.gateway => 0,
            (Some(reads), Some(spare)) if reads > spare => bail!(
                "--read-cache-size is {} MiB. This process may have {} MiB of memory, and needs 1 GiB and {} MiB for --cache-size first: \
                 set it to {}M or less, or leave it out, or give the process more memory",
                reads >> 20,
                memory.unwrap_or(0) >> 20,
                (taken - NODE_BYTES) >> 20,
                spare >> 20
            ),
            (Some(reads), _) => reads,
            (None, _) => (memory.unwrap_or(0).saturating_sub(NODE_BYTES) / MEMORY_PARTS).min(spare.unwrap_or(0)),
        };
        let size = |bytes: u64, least| usize::try_from(bytes.max(least)).unwrap_or(usize::MAX);
        Ok(CacheSizes {
            master_bytes: size(all - indexes, MASTER_MIN_BYTES),
            indexes_bytes: size(indexes, INDEXES_MIN_BYTES),
            read_bytes: size(reads, 0),
        })
    }
}

/// Parses `--read-cache-size`. So few bytes that nothing fits are a forgotten unit.
pub(super) fn parse_read_cache_size(text: &str) -> Result<u64, String> {
    match parse_size(text) {
        Ok(bytes @ 1..READ_MIN_BYTES) => Err(format!("that is {bytes} bytes: write 1M or more, or 0 for none")),
        Ok(bytes) => Ok(bytes),
        Err(problem) => Err(format!("{problem}; 0 turns the cache off")),
    }
}

/// The memory of the machine whose files are below `root`, or the lowest limit of this process or its control groups; `None`: it cannot be read.
fn memory_bytes(root: &Path) -> Option<u64> {
    let read = |path: &Path| std::fs::read_to_string(root.join(path)).unwrap_or_default();
    let meminfo = read(Path::new("proc/meminfo"));
    let total = meminfo.lines().find_map(|line| line.strip_prefix("MemTotal:")?.split_whitespace().next());
    let mut limits = vec![total?.parse::<u64>().ok()?.saturating_mul(1024)];
    // `ulimit -v` and `-d`: beyond them an allocation fails, and that ends the process.
    limits.extend(read(Path::new("proc/self/limits")).lines().filter_map(|line| {
        let values = line.strip_prefix("Max address space").or_else(|| line.strip_prefix("Max data size"))?;
        values.split_whitespace().next()?.parse::<u64>().ok()
    }));
    for line in read(Path::new("proc/self/cgroup")).lines() {
        let (mount, files, group): (_, &[&str], _) = match line.splitn(3, ':').collect::<Vec<_>>()[..] {
            [_, "", group] => ("sys/fs/cgroup", &["memory.max", "memory.high"], group),
            [_, "memory", group] => ("sys/fs/cgroup/memory", &["memory.limit_in_bytes"], group),
            _ => continue,
        };
        // A container may be told its group's path on the host, and have that group at the top of the mount.
        for group in Path::new(group.trim_start_matches('/')).ancestors() {
            let limit = |file: &&str| read(&Path::new(mount).join(group).join(file)).trim().parse::<u64>().ok();
            limits.extend(files.iter().filter_map(limit));
        }
    }
    limits.into_iter().min()
}

#[cfg(test)]
mod tests {
    use super::*;

    const GIB: u64 = 1 << 30;

    #[test]
    fn caches_follow_memory_and_roles_and_have_a_least_size() {
        let mib = |(master, chunkserver), given, memory| {
            let sizes = CacheSizes::within(Roles { master, chunkserver, gateway: true }, given, None, memory).unwrap();
            (sizes.master_bytes >> 20, sizes.indexes_bytes >> 20)
        };
        assert_eq!(mib((true, true), None, Some(80 * GIB)), (3072, 2048));
        assert_eq!(mib((true, false), None, Some(80 * GIB)).0, 5120);
        assert_eq!(mib((false, true), None, Some(80 * GIB)).1, 5120);
        assert_eq!(mib((true, true), Some(5 * GIB), Some(8 * GIB)), (3072, 2048));
        for (given, memory) in [(None, Some(GIB / 2)), (None, None), (Some(0), Some(GIB)), (Some(40 << 20), None)] {
            assert_eq!(mib((true, true), given, memory), (24, 16), "{given:?} of {memory:?}");
        }
        let refused = CacheSizes::within(Roles::default(), Some(2 * GIB), None, Some(GIB)).unwrap_err().to_string();
        assert!(refused.contains("2048 MiB") && refused.contains("1024 MiB"), "{refused}");
    }

    #[test]
    fn the_read_cache_is_for_gateways_with_memory_to_spare() {
        let all = Roles { master: true, chunkserver: true, gateway: true };
        let mib = |roles, given, for_reads, memory| {
            CacheSizes::within(roles, given, for_reads, memory).map(|sizes| sizes.read_bytes >> 20)
        };
        assert_eq!(mib(all, None, None, Some(17 * GIB)).unwrap(), 1024);
        assert_eq!(mib(all, None, Some(3 * GIB), Some(17 * GIB)).unwrap(), 3072);
        assert_eq!(mib(Roles { gateway: false, ..all }, None, Some(GIB), Some(17 * GIB)).unwrap(), 0);
        for (given, for_reads, memory) in [
            (None, Some(0), Some(17 * GIB)),
            (None, None, Some(GIB)),
            (None, None, None),
            (Some(16 * GIB), None, Some(17 * GIB)),
        ] {
            assert_eq!(mib(all, given, for_reads, memory).unwrap(), 0, "{given:?}, {for_reads:?} of {memory:?}");
        }
        let refused = mib(all, Some(2 * GIB), Some(2 * GIB), Some(4 * GIB)).unwrap_err().to_string();
        assert!(refused.contains("--read-cache-size is 2048 MiB") && refused.contains("4096 MiB"), "{refused}");
    }

    #[test]
    fn the_size_that_a_refusal_advises_is_taken() {
        let all = Roles { master: true, chunkserver: true, gateway: true };
        for memory in [GIB / 2, GIB, 3 * GIB + 12_345] {
            let refused = CacheSizes::within(all, None, Some(4 * GIB), Some(memory)).unwrap_err().to_string();
            let advised = refused.split_once("set it to ").unwrap().1.split(' ').next().unwrap();
            CacheSizes::within(all, None, Some(parse_read_cache_size(advised).unwrap()), Some(memory)).unwrap();
        }
    }

    #[test]
    fn a_read_cache_without_a_unit_is_refused() {
        assert_eq!(["0", "1M", "1048576"].map(parse_read_cache_size), [Ok(0), Ok(1 << 20), Ok(1 << 20)]);
        assert!(parse_read_cache_size("512").unwrap_err().contains("512 bytes"));
        assert!(parse_read_cache_size("off").unwrap_err().contains("0 turns the cache off"));
    }

    #[test]
    fn memory_is_the_lowest_limit_above_the_process() {
        let with = |files: &[(&str, &str)]| {
            let root = tempfile::tempdir().unwrap();
            for (path, text) in [("proc/meminfo", "MemTotal:        8388608 kB\nMemFree: 1 kB\n")].iter().chain(files) {
                let path = root.path().join(path);
                std::fs::create_dir_all(path.parent().unwrap()).unwrap();
                std::fs::write(path, text).unwrap();
            }
            memory_bytes(root.path())
        };
        let (service, unlimited) = (("proc/self/cgroup", "0::/a/b:c\n"), ("sys/fs/cgroup/a/b:c/memory.max", "max\n"));
        assert_eq!(with(&[]), Some(8 * GIB));
        assert_eq!(with(&[service, unlimited]), Some(8 * GIB));
        assert_eq!(with(&[service, unlimited, ("sys/fs/cgroup/a/memory.max", "1073741824\n")]), Some(GIB));
        assert_eq!(with(&[service, ("sys/fs/cgroup/a/b:c/memory.high", "2147483648\n")]), Some(2 * GIB));
        let container = ("proc/self/cgroup", "5:cpu:/x\n4:memory:/docker/x\n");
        assert_eq!(with(&[container, ("sys/fs/cgroup/memory/memory.limit_in_bytes", "1073741824\n")]), Some(GIB));
        assert_eq!(
            with(&[container, ("sys/fs/cgroup/memory/memory.limit_in_bytes", "9223372036854771712\n")]),
            Some(8 * GIB)
        );
        for limits in [
            "Max data size      unlimited    unlimited   bytes\nMax address space  1073741824   unlimited   bytes\n",
            "Max data size      1073741824   2147483648  bytes\nMax stack size     8388608      unlimited   bytes\n",
        ] {
            assert_eq!(with(&[("proc/self/limits", limits)]), Some(GIB));
        }
        assert_eq!(with(&[("proc/meminfo", "")]), None);
    }
}
