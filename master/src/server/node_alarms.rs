//! The leader's alarms about the machines of all nodes: the disks of masters, clocks, disks that a chunkserver could not identify, and services
//! outside the cluster that a node cannot use.
//!
//! They follow from the nodes' reports. Those of release 0.2.0 say none of it; of such a voter the leader knows what masters tell each other.

use super::MasterServer;
use super::node_reports::ahead_ms;
use cairn_common::limits::DOWN_AFTER_MS;
use cairn_common::membership::NodeState;
use cairn_common::remedy::NodeRemedy;
use cairn_common::wire::master::{MasterDisk, UnidentifiedDisk};
use std::collections::BTreeMap;
use std::time::Duration;

/// A clock may differ by this much without an alarm: well below what makes masters distrust one, or gateways refuse signatures.
const CLOCK_OFF_MAX_MS: u64 = 60_000;
/// A master's disk is short of space with less than this share free, in percent, but within the bounds below.
const SHORT_PERCENT: u64 = 5;
const SHORT_MIN_BYTES: u64 = 64 << 20;
const SHORT_MAX_BYTES: u64 = 8 << 30;
/// Nodes that the alarm of an outage names.
const NAMED_MAX: usize = 3;

/// What the leader knows of a node's machine.
#[derive(Clone, Copy, Debug, Default)]
struct Machine<'a> {
    leads: bool,
    /// Its master is the only voter.
    is_alone: bool,
    disk: Option<MasterDisk>,
    /// Its master has told the others that it is full.
    is_full: bool,
    /// By how much its clock is ahead of the cluster's time.
    ahead_ms: i64,
    /// The masters do not go by its clock.
    is_overruled: bool,
    unidentified: &'a [UnidentifiedDisk],
}

fn disk_alarm(name: &str, machine: &Machine<'_>) -> Option<String> {
    if machine.disk.is_some_and(|disk| disk.is_stalled) {
        return Some(format!(
            "the disk of master {name} takes no writes: see the kernel's log there (`dmesg`), and whether the file system of its data directory is \
             frozen or read-only"
        ));
    }
    if machine.is_full || machine.disk.is_some_and(|disk| disk.is_full) {
        let effect = if machine.leads { "nothing new is stored" } else { "it cannot take the lead" };
        return Some(format!(
            "the disk of master {name} is nearly full: {effect} until the file system of its data directory has free space and inodes. \
             Remove what else is on it, enlarge it, or remove small files from the cluster"
        ));
    }
    let MasterDisk { total_bytes, free_bytes, .. } = machine.disk?;
    (free_bytes < (total_bytes / 100 * SHORT_PERCENT).clamp(SHORT_MIN_BYTES, SHORT_MAX_BYTES)).then(|| {
        format!(
            "the disk of master {name} has only {} MiB free, and a full master takes no writes: free space on the file system of its data \
             directory, or enlarge it",
            free_bytes >> 20
        )
    })
}

fn clock_alarm(name: &str, machine: &Machine<'_>) -> Option<String> {
    let off_ms = machine.ahead_ms.unsigned_abs();
    let how = match (off_ms > CLOCK_OFF_MAX_MS, machine.ahead_ms > 0) {
        (true, true) => format!("{} s ahead of the cluster's time", off_ms / 1000),
        (true, false) => format!("{} s behind the cluster's time", off_ms / 1000),
        (false, _) if machine.is_overruled => "off".to_owned(),
        (false, _) => return None,
    };
    Some(match (machine.is_overruled, machine.is_alone) {
        (true, true) => format!(
            "the clock of master {name} is {how} and is not gone by: set it right. If it is right, it counts after a minute; after a jump of \
             half a year or more, start the master with --believe-clock"
        ),
        (true, false) => format!("the clock of master {name} is {how} and is not gone by: set it right"),
        (false, _) => format!(
            "the clock of node {name} is {how}, and will refuse tokens and signatures if that grows: set it right, or that of the leading master"
        ),
    })
}

fn alarms_of(name: &str, machine: &Machine<'_>) -> Vec<String> {
    let unidentified = machine.unidentified.iter().map(|UnidentifiedDisk { path, reason }| {
        format!(
            "disk {path} of {name} is out of service: {reason}. Mend that and start the node again, or take the disk off its list: the node's settings, \
             or the file added-disks in its data directory. {}",
            NodeRemedy::KeepDisk
        )
    });
    disk_alarm(name, machine).into_iter().chain(clock_alarm(name, machine)).chain(unidentified).collect()
}

/// One alarm for each outage, however many nodes report it. `reported`: the name of a node, and its text.
fn outage_alarms<'a>(reported: impl Iterator<Item = (&'a str, &'a str)>) -> Vec<String> {
    let mut nodes: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    reported.for_each(|(node, outage)| nodes.entry(outage).or_default().push(node));
    let alarm = |(outage, nodes): (&str, Vec<&str>)| match nodes.split_at_checked(NAMED_MAX) {
        Some((named, more @ [_, ..])) => format!("on {} and {} more, {outage}", named.join(", "), more.len()),
        _ => format!("on {}, {outage}", nodes.join(", ")),
    };
    nodes.into_iter().map(alarm).collect()
}

impl MasterServer {
    /// Alarms for operators, one line each.
    pub(crate) fn node_alarms(&self) -> Vec<String> {
        let Ok(members) = self.members() else { return Vec::new() };
        let reports = self.reports.current(&members.membership, self.clock.monotonic());
        let (voters, wrong_clocks) = (self.other_voters(), self.time.wrong_clocks());
        let nodes = members.membership.nodes.values().filter(|node| node.state != NodeState::Removed);
        let outages =
            nodes.clone().filter_map(|node| Some((node.name.as_str(), &reports.get(&node.id)?.report.outages)));
        let outages = outage_alarms(outages.flat_map(|(name, all)| all.iter().map(move |text| (name, text.as_str()))));
        let alarms = nodes.flat_map(|node| {
            let mut machine = reports.get(&node.id).map_or_else(Machine::default, |heard| Machine {
                disk: heard.report.master_disk.filter(|_| node.roles.master),
                ahead_ms: heard.ahead_ms,
                unidentified: &heard.report.unidentified_disks,
                ..Machine::default()
            });
            if node.id == self.node {
                (machine.leads, machine.disk) = (true, Some(self.disk_report()));
                machine.ahead_ms = ahead_ms(self.own_ms(), self.now_ms());
                (machine.is_overruled, machine.is_alone) = (self.time.alarm().is_some(), voters.is_empty());
            } else if voters.contains(&node.id) {
                let silence = self.silence_of_master(node.id);
                let is_heard = silence.is_some_and(|silence| silence < Duration::from_millis(DOWN_AFTER_MS / 2));
                machine.is_full = is_heard && !self.has_room(node.id);
                machine.is_overruled = wrong_clocks.contains(&node.id);
            }
            alarms_of(&node.name, &machine)
        });
        alarms.chain(outages).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn said(machine: Machine<'_>) -> String {
        alarms_of("n2", &machine).join("\n")
    }

    #[test]
    fn a_masters_disk_raises_an_alarm_before_it_is_full() {
        let with = |total_mib: u64, free_mib: u64, is_full| {
            let disk =
                MasterDisk { total_bytes: total_mib << 20, free_bytes: free_mib << 20, is_full, is_stalled: false };
            said(Machine { disk: Some(disk), ..Machine::default() })
        };
        assert_eq!(with(500, 64, false) + &with(100_000, 5_000, false) + &with(10_000_000, 9_000, false), "");
        assert!(with(500, 24, false).contains("master n2 has only 24 MiB free"));
        assert!(with(100_000, 4_999, false).contains("has only"));
        assert!(with(500, 80, true).contains("master n2 is nearly full"), "its reserve is free then");
        assert!(said(Machine { is_full: true, leads: true, ..Machine::default() }).contains("nothing new is stored"));
        let disk = MasterDisk { total_bytes: 1 << 40, free_bytes: 1 << 40, is_full: false, is_stalled: true };
        assert!(said(Machine { disk: Some(disk), ..Machine::default() }).contains("takes no writes"));
    }

    #[test]
    fn an_outage_is_one_alarm_for_all_nodes_that_report_it() {
        let reported = ["a", "b", "c", "d", "e"].map(|node| (node, "x fails")).into_iter().chain([("b", "y fails")]);
        assert_eq!(outage_alarms(reported), ["on a, b, c and 2 more, x fails", "on b, y fails"]);
    }

    #[test]
    fn a_clock_raises_one_alarm_that_says_which_way_it_is_off() {
        let with = |ahead_ms, is_overruled| said(Machine { ahead_ms, is_overruled, ..Machine::default() });
        assert_eq!(with(60_000, false) + &with(-60_000, false), "");
        assert!(with(-90_000, false).contains("node n2 is 90 s behind"));
        assert!(
            with(600_000, true).ends_with("n2 is 600 s ahead of the cluster's time and is not gone by: set it right")
        );
        assert!(with(0, true).contains("n2 is off and"), "a voter of 0.2.0");
    }
}
