//! `doctor`: why does it not work, or will not soon? Looks at the settings, reaches for every process, compares clocks, asks what the key
//! may do and, with an administrator's key, how the disks are; and says what to do about each finding.

use crate::context::CommandContext;
use crate::failure::{Exit, Failure};
use crate::output::OutputRecord;
use crate::probe::{Probe, Reached, Service};
use crate::profile::{ConnectionSettings, Credential};
use crate::transfer::{ItemOutcome, Tally};
use crate::units::{printable, size};
use cairn_admin::nodes::silent_nodes;
use cairn_client::Client;
use cairn_common::coding::{CodeSetting, Coding};
use cairn_common::error::ErrorKind;
use cairn_common::limits::{CLOCK_SKEW_MS, PACK_MIN_BYTES};
use cairn_common::membership::{Node, NodeState};
use cairn_common::quorum::write_quorum;
use cairn_common::stripe::Code;
use cairn_common::wire::master::{BucketInfo, Status};
use futures::stream::{self, StreamExt as _};
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// Larger clock skew is reported; signatures are refused beyond [`CLOCK_SKEW_MS`]. HTTP dates have whole seconds.
const CLOCK_WARN: Duration = Duration::from_secs(5);
/// Free disk space below which to warn, in percent above the reserve that refuses writes.
const ROOM_WARN_PERCENT: u64 = 5;
/// Nodes probed concurrently.
const PROBES: usize = 16;

/// How a check turned out.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
enum CheckState {
    Ok,
    Warn,
    Fail,
}

/// One thing that was looked at.
#[derive(Debug, Serialize)]
struct CheckRecord {
    check: &'static str,
    subject: String,
    state: CheckState,
    detail: String,
    advice: Option<String>,
}

impl OutputRecord for CheckRecord {
    const KIND: &'static str = "check";
    const COLUMNS: &'static str = "STATE, CHECK, SUBJECT, FOUND, NEXT";

    fn cells(&self, _exact: bool) -> Vec<String> {
        let state = match self.state {
            CheckState::Ok => "ok",
            CheckState::Warn => "warn",
            CheckState::Fail => "FAIL",
        };
        let next = printable(self.advice.as_deref().unwrap_or_default());
        vec![state.to_owned(), self.check.to_owned(), printable(&self.subject), printable(&self.detail), next]
    }
}

/// The checks so far.
struct Doctor<'a> {
    session: &'a CommandContext,
    tally: Tally,
}

/// Runs `doctor`. Exit code 0: nothing failed; warnings do not count as failures.
pub(crate) async fn run(session: &CommandContext) -> Result<Tally, Failure> {
    let mut doctor = Doctor { session, tally: Tally::default() };
    let settings = session.clients.settings(None)?;
    doctor.settings(&settings)?;
    let probe = Probe::new(settings.ca_file.clone())?;
    if let Some(endpoint) = settings.one_address() {
        // Nothing else need be reachable, and a proxy may hide how ready the gateway is.
        match session.clients.current().await {
            Err(failure) => doctor.failed("http api", endpoint, failure)?,
            Ok(client) => {
                doctor.tell("http api", endpoint, (CheckState::Ok, "relays to the masters".to_owned()), None)?;
                doctor.key_and_disks(&probe, &client).await?;
            }
        }
        return Ok(doctor.tally);
    }
    let (mut there, mut clusters) = (false, BTreeMap::<_, Vec<&str>>::new());
    for master in &settings.masters {
        let is_node = doctor.reached("master", Service::Node, master, probe.reach(master).await)?;
        there |= is_node;
        if is_node && let Some(cluster) = probe.cluster(master).await {
            clusters.entry(cluster).or_default().push(master);
        }
    }
    if clusters.len() > 1 {
        let each: Vec<String> =
            clusters.iter().map(|(cluster, urls)| format!("{cluster}: {}", urls.join(", "))).collect();
        let advice = "name the masters of one. A node that starts with neither its data directory nor its disks mounted begins a new \
                      cluster: stop it, mount them, and start it with --require-data";
        let found = (CheckState::Fail, format!("the masters are of different clusters ({})", each.join("; ")));
        doctor.tell("cluster", "", found, Some(advice.to_owned()))?;
    }
    let apis = [("http api", Service::HttpApi, &settings.endpoint), ("s3 api", Service::S3, &settings.s3_endpoint)];
    for (check, service, url) in apis {
        if let Some(url) = url {
            doctor.reached(check, service, url, probe.reach(url).await)?;
        }
    }
    if !there {
        let found = (CheckState::Warn, "not looked at: no master was reached".to_owned());
        doctor.tell("access key", "", found, None)?;
        return Ok(doctor.tally);
    }
    match session.clients.current().await {
        Err(failure) => doctor.failed("access key", "", failure)?,
        Ok(client) => doctor.cluster(&probe, &client).await?,
    }
    Ok(doctor.tally)
}

impl Doctor<'_> {
    fn tell(
        &mut self,
        check: &'static str,
        subject: impl Into<String>,
        (state, detail): (CheckState, String),
        advice: Option<String>,
    ) -> Result<(), Failure> {
        match state {
            CheckState::Ok => self.tally.count(self.session, ItemOutcome::Done(0)),
            CheckState::Warn => self.tally.count(self.session, ItemOutcome::Skipped),
            CheckState::Fail => self.tally.fail(self.session, Exit::Other),
        }
        self.session.out.record(&CheckRecord { check, subject: subject.into(), state, detail, advice })
    }

    fn failed(&mut self, check: &'static str, subject: &str, failure: Failure) -> Result<(), Failure> {
        let Failure { message, advice, .. } = self.session.explained(failure);
        self.tell(check, subject, (CheckState::Fail, message), advice)
    }

    fn settings(&mut self, settings: &ConnectionSettings) -> Result<(), Failure> {
        let whom = match &settings.credential {
            Credential::None => "nobody".to_owned(),
            Credential::Known { access, .. } => access.clone(),
            Credential::File(path) => path.display().to_string(),
            Credential::Command(_) => "credential_command".to_owned(),
        };
        let trust = settings.ca_file.as_ref().map_or("the system's".to_owned(), |path| path.display().to_string());
        let place =
            settings.one_address().map_or_else(|| format!("masters {}", settings.masters.join(", ")), str::to_owned);
        let detail = format!("{place}; as {whom}; certificates {trust}");
        let (state, advice) = match (&settings.masters[..], &settings.credential) {
            ([], _) if settings.endpoint.is_none() => {
                (CheckState::Fail, Some("set CAIRN_MASTERS (http://HOST:PORT of any master), or write a profile"))
            }
            (_, Credential::None) => {
                (CheckState::Warn, Some("set CAIRN_ACCESS_KEY and CAIRN_SECRET_KEY, or use --key-file"))
            }
            _ => (CheckState::Ok, None),
        };
        self.tell("settings", env!("CARGO_PKG_VERSION"), (state, detail), advice.map(str::to_owned))
    }

    /// Reports whether a process answered, is the expected service, and its clock; returns whether it is that service.
    fn reached(
        &mut self,
        check: &'static str,
        wanted: Service,
        name: &str,
        result: Result<Reached, Failure>,
    ) -> Result<bool, Failure> {
        match result {
            Ok(reached) => {
                let (state, detail, advice) = judge(&reached, wanted);
                self.tell(check, name, (state, detail), advice)?;
                Ok(reached.service == wanted)
            }
            Err(failure) => {
                self.failed(check, name, failure)?;
                Ok(false)
            }
        }
    }

    async fn cluster(&mut self, probe: &Probe, client: &Client) -> Result<(), Failure> {
        let view = client.view();
        let membership = view.membership();
        // No node connects to a gateway-only process.
        let reached = |node: &&Node| node.state != NodeState::Removed && !node.address.is_empty();
        let nodes = membership.nodes.values().filter(reached);
        let nodes: Vec<&Node> = nodes.collect();
        // In parallel: an unreachable node takes seconds to fail.
        let asked = nodes.iter().map(|node| async move { (node, probe.reach(&node.address).await) });
        let mut answers = stream::iter(asked).buffered(PROBES);
        let mut answering = 0;
        while let Some((node, answer)) = answers.next().await {
            let check = if node.roles.chunkserver { "chunkserver" } else { "node" };
            let answers = self.reached(check, Service::Node, &format!("{} ({})", node.name, node.address), answer)?;
            answering += usize::from(answers && holds_chunks(node));
        }
        let there = membership.nodes.values().filter(|node| holds_chunks(node)).count();
        let (found, advice) = match view.coding().and_then(|coding| Some((coding, coding.code?))) {
            Some((coding, code)) => fragments((answering, there), coding, code),
            None => copies((answering, there), membership.replicas),
        };
        self.tell("copies", "", found, advice.map(str::to_owned))?;
        self.key_and_disks(probe, client).await
    }

    async fn key_and_disks(&mut self, probe: &Probe, client: &Client) -> Result<(), Failure> {
        self.rights(probe, client).await?;
        match client.status().await {
            Ok(status) => self.status(&status),
            Err(error) if error.kind() == ErrorKind::Denied => {
                let advice = "for disks and alarms use an administrator's key (the server's admin.key)";
                self.tell(
                    "disks",
                    "",
                    (CheckState::Ok, "this key may not see them".to_owned()),
                    Some(advice.to_owned()),
                )
            }
            Err(error) => self.failed("disks", "", error.into()),
        }
    }

    async fn rights(&mut self, probe: &Probe, client: &Client) -> Result<(), Failure> {
        match client.buckets().await {
            Ok(buckets) => {
                let found = format!("accepted; sees {} buckets", buckets.len());
                self.tell("access key", "", (CheckState::Ok, found), None)?;
                self.old_stores(probe, client, &buckets).await
            }
            Err(error) => self.failed("access key", "", error.into()),
        }
    }

    /// Probes the old stores that buckets use between `import switch` and `import finish`.
    async fn old_stores(&mut self, probe: &Probe, client: &Client, buckets: &[BucketInfo]) -> Result<(), Failure> {
        let mut reached = BTreeSet::new();
        for bucket in buckets {
            match client.old_store(&bucket.name).await {
                // The cluster has none.
                Ok((None, false)) => return Ok(()),
                Ok((Some(store), _)) if reached.insert(store.endpoint.clone()) => {
                    self.reached("old store", Service::S3, &store.endpoint, probe.reach(&store.endpoint).await)?;
                }
                // Hidden from keys that may not configure the bucket.
                Ok(_) | Err(_) => {}
            }
        }
        Ok(())
    }

    fn status(&mut self, status: &Status) -> Result<(), Failure> {
        for (name, seconds) in silent_nodes(status) {
            let advice = "see whether it runs and reaches the masters; its log says why not";
            self.tell(
                "heartbeat",
                name,
                (CheckState::Fail, format!("silent for {seconds} s")),
                Some(advice.to_owned()),
            )?;
        }
        for (id, (_, heartbeat)) in &status.heartbeats {
            let name = status.membership.nodes.get(id).map_or_else(|| id.to_string(), |node| node.name.clone());
            for volume in &heartbeat.volumes {
                let subject = format!("{name} {}", volume.label);
                let (state, found, advice) = match &volume.fault {
                    // Replacing a merely unmounted disk with an empty one would abandon its replicas.
                    Some(fault) if fault.contains("not mounted") => {
                        (CheckState::Fail, fault.clone(), Some("mount it; what it holds may have no other replica"))
                    }
                    Some(fault) => (
                        CheckState::Fail,
                        fault.clone(),
                        Some(
                            "if it does not come back, replace it, and keep it until `cairn admin audit` has no findings",
                        ),
                    ),
                    None => room(volume.free_bytes, volume.capacity_bytes),
                };
                self.tell("disk", subject, (state, found), advice.map(str::to_owned))?;
            }
        }
        for alarm in &status.alarms {
            let advice = Some("see cairn admin status".to_owned());
            self.tell("alarm", "", (CheckState::Warn, alarm.clone()), advice)?;
        }
        Ok(())
    }
}

/// Whether new chunks belong on a node.
fn holds_chunks(node: &Node) -> bool {
    node.roles.chunkserver && node.state == NodeState::Live
}

/// Whether there are enough chunkservers for the replica count, in total and responding.
fn copies((answering, there): (usize, usize), replicas: u8) -> ((CheckState, String), Option<&'static str>) {
    let (wanted, quorum) = (usize::from(replicas), write_quorum(replicas));
    let (state, advice) = match there {
        0 => (CheckState::Fail, Some("start a chunkserver, or look why it does not join: cairn admin node ls")),
        _ if answering < there.min(quorum) => {
            (CheckState::Fail, Some("too few for uploads: see above why the others do not answer"))
        }
        _ if answering < there.min(wanted) => {
            (CheckState::Warn, Some("new files get fewer replicas until the others answer: see above why they do not"))
        }
        _ if there < wanted => {
            (CheckState::Warn, Some("add nodes: cairn admin join-token create, cairn server --join"))
        }
        _ if wanted == 1 => (
            CheckState::Warn,
            Some("a single replica does not survive a disk failure; with three nodes there will be three"),
        ),
        _ => (CheckState::Ok, None),
    };
    let found = if answering == there { there.to_string() } else { format!("{answering} of {there}") };
    ((state, format!("{found} chunkservers answer, for {wanted} replicas")), advice)
}

/// The same for a cluster that writes `code`.
fn fragments(
    (answering, there): (usize, usize),
    coding: &Coding,
    code: Code,
) -> ((CheckState, String), Option<&'static str>) {
    let disks = coding.disks();
    let (state, advice) = match answering {
        0 => (CheckState::Fail, Some("start a chunkserver, or look why it does not join: cairn admin node ls")),
        _ if answering < there => {
            (CheckState::Warn, Some("new files survive less until the others answer: see above why they do not"))
        }
        _ if disks < code.numbers().count() && coding.setting == CodeSetting::Auto => {
            (CheckState::Warn, Some("each fragment needs a disk: replace or add one with cairn admin disk add"))
        }
        _ if disks < code.numbers().count() => {
            (CheckState::Warn, Some("each fragment needs a disk: add disks, or run cairn admin code set auto"))
        }
        _ if code.parity() == 0 => (CheckState::Warn, Some("without parity a disk failure loses files: add a disk")),
        _ => (CheckState::Ok, None),
    };
    let found = if answering == there { there.to_string() } else { format!("{answering} of {there}") };
    ((state, format!("{found} chunkservers answer, with {disks} disks for the code {code}")), advice)
}

fn room(free: u64, capacity: u64) -> (CheckState, String, Option<&'static str>) {
    let percent = free.saturating_mul(100) / capacity.max(1);
    let found = format!("{} of {} free ({percent} %)", size(free, false), size(capacity, false));
    match percent {
        // A chunk of any size must fit.
        _ if free < u64::from(PACK_MIN_BYTES) => {
            (CheckState::Fail, found, Some("full: remove files, or add a disk or a node"))
        }
        few if few < ROOM_WARN_PERCENT => (CheckState::Warn, found, Some("add a disk or a node")),
        _ => (CheckState::Ok, found, None),
    }
}

/// What an answer says about a process.
fn judge(reached: &Reached, wanted: Service) -> (CheckState, String, Option<String>) {
    let Reached { took, skew_ms, not_ready, service } = reached;
    if *service != wanted {
        let found = format!("this is not {} but {}", named(wanted), named(*service));
        let advice = match service {
            Service::Other(_) => {
                "see what listens there. A proxy answers for itself when it speaks TLS on that port (write https://), or reaches no server"
            }
            _ => {
                "node ports go to --masters, the HTTP API to --endpoint, S3 to --s3-endpoint: each server says at its start \
                 where it listens for which"
            }
        };
        return (CheckState::Fail, found, Some(advice.to_owned()));
    }
    let milliseconds = took.as_secs_f64() * 1000.0;
    let off = skew_ms.unwrap_or(0);
    let seconds = off as f64 / 1000.0;
    let clock = match skew_ms {
        Some(_) if off.unsigned_abs() > CLOCK_WARN.as_millis() as u64 => format!(", clock {seconds:+.0} s from ours"),
        Some(_) => ", clock as ours".to_owned(),
        None => String::new(),
    };
    let found = format!("answers in {milliseconds:.1} ms{clock}");
    if off.unsigned_abs() > CLOCK_SKEW_MS {
        let advice = "set the clocks (NTP): signatures are refused when they differ by 15 minutes";
        return (CheckState::Fail, found, Some(advice.to_owned()));
    }
    if off.unsigned_abs() > CLOCK_WARN.as_millis() as u64 {
        return (CheckState::Warn, found, Some("set the clocks (NTP)".to_owned()));
    }
    match not_ready {
        None => (CheckState::Ok, found, None),
        Some(reason) => (CheckState::Warn, format!("{found}, not ready"), Some(reason.clone())),
    }
}

fn named(service: Service) -> String {
    match service {
        Service::Node => "the node port of a Cairn server".to_owned(),
        Service::HttpApi => "Cairn's HTTP API".to_owned(),
        Service::S3 => "an S3 API".to_owned(),
        Service::Other(status) => format!("something else, which answers {status}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn answer(skew_ms: Option<i64>, ready: bool) -> Reached {
        let not_ready = (!ready).then(|| "not ready: it starts".to_owned());
        Reached { took: Duration::from_millis(1), skew_ms, not_ready, service: Service::Node }
    }

    fn reached(skew_ms: Option<i64>, ready: bool) -> CheckState {
        judge(&answer(skew_ms, ready), Service::Node).0
    }

    #[test]
    fn clocks_and_readiness_are_judged() {
        assert_eq!(reached(Some(900), true), CheckState::Ok);
        assert_eq!(reached(Some(-10_000), true), CheckState::Warn);
        assert_eq!(reached(Some(16 * 60_000), true), CheckState::Fail);
        assert_eq!(reached(None, true), CheckState::Ok);
        assert_eq!(reached(Some(0), false), CheckState::Warn);
    }

    #[test]
    fn another_port_than_the_one_that_is_wanted_is_told() {
        let (state, found, advice) = judge(&answer(Some(0), true), Service::S3);
        assert!(state == CheckState::Fail && found.contains("not an S3 API but the node port"), "{found}");
        assert!(advice.unwrap().contains("--s3-endpoint"));
    }

    #[test]
    fn a_chunkserver_that_does_not_answer_holds_no_copies() {
        let state = |answering| copies((answering, 3), 3).0;
        assert_eq!(state(3), (CheckState::Ok, "3 chunkservers answer, for 3 replicas".to_owned()));
        assert_eq!(state(2), (CheckState::Warn, "2 of 3 chunkservers answer, for 3 replicas".to_owned()));
        assert_eq!(state(1).0, CheckState::Fail, "no upload has its quorum");
    }

    #[test]
    fn a_disk_is_told_before_it_is_full() {
        let room = |free: u64, capacity: u64| room(free << 20, capacity << 20).0;
        assert_eq!(room(50, 100), CheckState::Ok);
        assert_eq!(room(9, 100), CheckState::Ok, "what is free is counted without the reserve");
        assert_eq!(room(400, 10_000), CheckState::Warn);
        assert_eq!(room(4, 100), CheckState::Fail, "no chunk of 4 MiB fits any more");
        assert_eq!(room(0, 0), CheckState::Fail);
    }
}
