//! Resource usage of this process, as the system reports it.

use std::fs;

/// Ticks per second in which the system reports CPU time (`USER_HZ`): the same on every machine that Cairn runs on.
const TICKS: f64 = 100.0;

/// The resource usage of this process. Values that the system does not report are zero.
#[derive(Clone, Copy, Debug, PartialEq, Default)]
pub struct ProcessUsage {
    /// Files and connections that are open.
    pub open_files: usize,
    /// Memory, in bytes.
    pub resident_bytes: u64,
    /// Processor time of all its threads.
    pub cpu_seconds: f64,
}

/// What this process takes now. Reads a few files of the system's own, which wait for no disk.
pub fn process_usage() -> ProcessUsage {
    let text = |name| fs::read_to_string(name).unwrap_or_default();
    // After the name, which may have any character: the state, then numbers.
    let stat = text("/proc/self/stat");
    let fields = stat.rsplit_once(')').map_or("", |(_, fields)| fields).split_whitespace();
    let ticks: f64 = fields.skip(11).take(2).filter_map(|field| field.parse::<f64>().ok()).sum();
    let status = text("/proc/self/status");
    let resident = status.lines().find_map(|line| line.strip_prefix("VmRSS:")?.split_whitespace().next());
    ProcessUsage {
        // One of them is the directory being read.
        open_files: fs::read_dir("/proc/self/fd").map_or(0, |open| open.count().saturating_sub(1)),
        resident_bytes: resident.and_then(|kib| kib.parse::<u64>().ok()).unwrap_or(0) << 10,
        cpu_seconds: ticks / TICKS,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::{Duration, Instant};

    #[test]
    fn what_a_process_takes_is_seen() {
        let before = process_usage();
        assert!(before.open_files >= 3 && before.resident_bytes > 1 << 20, "{before:?}");
        let files: Vec<_> = (0..100).map(|_| fs::File::open("/proc/self/stat").unwrap()).collect();
        let begun = Instant::now();
        while begun.elapsed() < Duration::from_millis(100) {}
        let after = process_usage();
        // Other tests run in this process.
        assert!(after.open_files >= before.open_files.saturating_sub(50) + files.len(), "{before:?} {after:?}");
        assert!(after.cpu_seconds > before.cpu_seconds, "{before:?} {after:?}");
    }
}
