//! Every metric, a row each. `/metrics` takes its help texts from here, and docs/monitoring.md is checked against this table by a test.
//!
//! A metric is of a process, or of the cluster. Those of the cluster come from the leader, and every process passes them on: a client that
//! scrapes several processes gets them several times, and takes `max by (…)` of them.

mod exposition;

pub use exposition::Exposition;
use std::fmt;

/// What a metric is, in the words of Prometheus.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MetricKind {
    /// It only grows, until the process starts again.
    Counter,
    /// It goes up and down.
    Gauge,
    /// Quantiles of this process, which cannot be aggregated.
    Summary,
    /// Numbers of samples below given bounds, which can be added up.
    Histogram,
}

impl fmt::Display for MetricKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            MetricKind::Counter => "counter",
            MetricKind::Gauge => "gauge",
            MetricKind::Summary => "summary",
            MetricKind::Histogram => "histogram",
        })
    }
}

/// Whose metric it is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MetricScope {
    /// That of the process that shows it.
    Process,
    /// The same wherever it is shown.
    Cluster,
}

/// What is said of a metric.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Metric {
    /// Its name. It ends with the unit, and counters with `_total`.
    pub name: &'static str,
    /// What it is.
    pub kind: MetricKind,
    /// Whose it is.
    pub scope: MetricScope,
    /// Names of its labels, each of which has a bounded set of values.
    pub labels: &'static [&'static str],
    /// Its help text.
    pub help: &'static str,
}

impl Metric {
    /// The metric of this name.
    pub fn find(name: &str) -> Option<&'static Metric> {
        METRICS.iter().find(|metric| metric.name == name)
    }
}

/// Upper bounds of the buckets of [`REQUEST_DURATION`], in seconds: from a small file that is in memory to a large one on a slow line.
pub const DURATION_BUCKETS: &[f64] =
    &[0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0, 30.0, 120.0];

/// Name of the histogram of durations.
pub const REQUEST_DURATION: &str = "cairn_gateway_request_duration_seconds";

const fn row(
    name: &'static str,
    (kind, scope): (MetricKind, MetricScope),
    labels: &'static [&'static str],
    help: &'static str,
) -> Metric {
    Metric { name, kind, scope, labels, help }
}

/// The table, in the order in which the documentation has it.
#[rustfmt::skip]
pub const METRICS: &[Metric] = {
    use MetricKind::{Histogram, Summary};
    const COUNTER: (MetricKind, MetricScope) = (MetricKind::Counter, MetricScope::Process);
    const GAUGE: (MetricKind, MetricScope) = (MetricKind::Gauge, MetricScope::Process);
    const OF_CLUSTER: (MetricKind, MetricScope) = (MetricKind::Gauge, MetricScope::Cluster);
    const OF_REQUESTS: &[&str] = &["api", "operation"];
    const DISK: &[&str] = &["node", "disk"];
    &[
        // The cluster.
        row("cairn_cluster_alarms", OF_CLUSTER, &[], "Findings that need an operator, as `cairn admin status` lists them"),
        row("cairn_cluster_buckets", OF_CLUSTER, &[], "Buckets of all tenants"),
        row("cairn_cluster_lost_chunks", OF_CLUSTER, &[], "Chunks without an intact replica on any node: their files cannot be read whole. At most 1000 are counted"),
        row("cairn_cluster_misplaced_chunks", OF_CLUSTER, &[], "Chunks known to be stored on nodes that do not own them"),
        row("cairn_cluster_survives_nodes", OF_CLUSTER, &[], "Nodes that may fail at once now with every file still readable. Absent while that is not known"),
        row("cairn_cluster_survives_disks", OF_CLUSTER, &[], "The same for disks. One that also holds a master's state counts as its node"),
        row("cairn_cluster_survives_zones", OF_CLUSTER, &[], "The same for zones"),
        row("cairn_cluster_voters", OF_CLUSTER, &[], "Masters that vote. A majority of them must run"),
        row("cairn_cluster_voters_up", OF_CLUSTER, &[], "Voting masters that the leader hears from"),
        row("cairn_cluster_leader", OF_CLUSTER, &["node"], "1 for the master that leads"),
        row("cairn_cluster_lag_entries", OF_CLUSTER, &[], "Log entries that the slowest master lacks"),
        row("cairn_cluster_backup_ok", OF_CLUSTER, &[], "1 if the automatic backups are in order, 0 if one fails, cannot be read back or is overdue"),
        row("cairn_cluster_backup_timestamp_seconds", OF_CLUSTER, &[], "The time up to which every change is in an automatic backup that was read back; 0 if there is none"),

        row("cairn_node_up", OF_CLUSTER, &["node"], "1 if the chunkserver of the node sends heartbeats, else 0"),
        row("cairn_node_draining", OF_CLUSTER, &["node"], "1 if the node is out of the ring and its chunks move to others"),
        row("cairn_node_missing_chunks", OF_CLUSTER, &["node"], "Replicas that the node should hold and has yet to fetch"),
        row("cairn_node_missing_bytes", OF_CLUSTER, &["node"], "Bytes of the replicas that the node has yet to fetch"),
        row("cairn_node_foreign_chunks", OF_CLUSTER, &["node"], "Replicas that the node holds for others until they have them"),
        row("cairn_node_foreign_bytes", OF_CLUSTER, &["node"], "Bytes of the replicas that the node holds for others"),

        row("cairn_disk_up", OF_CLUSTER, DISK, "1 if the disk is in service, 0 if it has failed, is missing or belongs to an unresponsive node"),
        row("cairn_disk_draining", OF_CLUSTER, DISK, "1 if the chunks of the disk are moved to other disks of its node"),
        row("cairn_disk_slow", OF_CLUSTER, DISK, "1 if writes to the disk take seconds, so that new chunks go elsewhere"),
        row("cairn_disk_size_bytes", OF_CLUSTER, DISK, "What the disk may hold"),
        row("cairn_disk_used_bytes", OF_CLUSTER, DISK, "What the chunks on the disk take"),
        row("cairn_disk_free_bytes", OF_CLUSTER, DISK, "What the disk can still take"),
        row("cairn_disk_chunks", OF_CLUSTER, DISK, "Replicas on the disk; while it drains, also quarantined ones"),
        row("cairn_disk_damaged_total", (MetricKind::Counter, MetricScope::Cluster), DISK, "Damaged replicas found on the disk since its node started"),
        row("cairn_disk_verified_timestamp_seconds", OF_CLUSTER, DISK, "Everything on the disk was scrubbed since then (0: not yet)"),

        row("cairn_bucket_files", OF_CLUSTER, &["bucket"], "Files in the bucket. The 50 largest buckets are named, all others are `(others)`"),
        row("cairn_bucket_bytes", OF_CLUSTER, &["bucket"], "Bytes of the files in the bucket, without replicas"),
        row("cairn_bucket_past_bytes", OF_CLUSTER, &["bucket"], "Bytes of noncurrent versions, history and snapshots of the bucket, without replicas"),

        // Every process.
        row("cairn_build_info", GAUGE, &["version"], "1, with the version of the program"),
        row("cairn_cluster_reachable", GAUGE, &[], "1 if the process reaches a leading master with a quorum. Metrics of the cluster are absent if not"),
        row("cairn_certificate_expiry_timestamp_seconds", GAUGE, &["port"], "When the TLS certificate of the port expires"),
        row("cairn_resource_shortages_total", COUNTER, &["of"], "How often the process ran out of open files or memory"),
        row("cairn_huge_page_fallbacks_total", COUNTER, &["buffer"], "Buffers that found no room among the huge pages: `disk` for those that chunkservers write, which slows their disks, or `other`"),
        row("process_start_time_seconds", GAUGE, &[], "When the process started"),
        row("process_cpu_seconds_total", COUNTER, &[], "Processor time that the process has used"),
        row("process_resident_memory_bytes", GAUGE, &[], "Memory of the process"),
        row("process_open_fds", GAUGE, &[], "Files and connections that the process has open"),
        row("process_max_fds", GAUGE, &[], "Files and connections that the process may have open"),

        // Gateways.
        row("cairn_gateway_requests_total", COUNTER, &["api", "operation", "status"], "Requests by HTTP status"),
        row(REQUEST_DURATION, (Histogram, MetricScope::Process), &["api", "class"], "How long requests took, until the last byte of the answer: reads, writes, lists, deletes, other"),
        row("cairn_gateway_request_seconds", (Summary, MetricScope::Process), OF_REQUESTS, "How long requests took lately, by operation"),
        row("cairn_gateway_bytes_in_total", COUNTER, &["api"], "Bytes of request bodies"),
        row("cairn_gateway_bytes_out_total", COUNTER, &["api"], "Bytes of response bodies"),
        row("cairn_gateway_key_requests_total", COUNTER, &["key"], "Requests by access key. The first 100 keys since the start are named, all others are `(others)`"),
        row("cairn_gateway_key_bytes_total", COUNTER, &["key"], "Bytes of request and response bodies by access key"),
        row("cairn_converted_bytes_total", COUNTER, &[], "Plain bytes of the chunks that the gateway has converted to the cluster's code"),
        row("cairn_gateway_bucket_log_lines_total", COUNTER, &["outcome"], "Lines of the access logs of buckets: `stored`, or `lost` because their bucket did not take them for too long"),
        row("cairn_gateway_vault_failures_total", COUNTER, &[], "Attempts to unwrap a named key with Vault that failed"),
        row("cairn_gateway_vault_missing_keys", GAUGE, &[], "Named keys that Vault has not unwrapped, so that their objects cannot be read or written"),
        row("cairn_client_hedged_reads_total", COUNTER, &[], "Reads that a second node was asked for because the first was slow"),
        row("cairn_client_damaged_reads_total", COUNTER, &[], "Replicas that failed verification when they were read, and were read elsewhere"),
        row("cairn_read_cache_size_bytes", GAUGE, &[], "Memory that the read cache may take; 0 if it is off"),
        row("cairn_read_cache_used_bytes", GAUGE, &[], "Memory that the read cache has taken so far"),
        row("cairn_read_cache_hit_bytes_total", COUNTER, &[], "Bytes that were read from the read cache"),
        row("cairn_read_cache_miss_bytes_total", COUNTER, &[], "Bytes that were asked for and that the read cache lacked"),
        row("cairn_read_cache_damaged_total", COUNTER, &[], "Groups that had changed in the read cache, and were read again: the machine's memory is faulty"),

        // Chunkservers.
        row("cairn_chunks_put_total", COUNTER, &[], "Chunks stored"),
        row("cairn_chunk_bytes_put_total", COUNTER, &[], "Bytes of chunks stored"),
        row("cairn_chunks_read_total", COUNTER, &[], "Chunks read"),
        row("cairn_chunk_bytes_read_total", COUNTER, &[], "Bytes of chunks read"),
        row("cairn_chunks_found_total", COUNTER, &[], "Chunks that uploads did not have to send, because they were there"),
        row("cairn_chunk_bytes_found_total", COUNTER, &[], "Bytes of chunks that uploads did not have to send"),
        row("cairn_pack_groups_total", COUNTER, &[], "Groups of chunks that were made durable with one fdatasync"),
        row("cairn_pack_bytes_total", COUNTER, &[], "Bytes written to packs"),
        row("cairn_upkeep_missing_chunks", GAUGE, &[], "Replicas that this chunkserver should hold and has yet to fetch"),
        row("cairn_upkeep_foreign_chunks", GAUGE, &[], "Replicas that this chunkserver holds for others until they have them"),
        row("cairn_upkeep_fetched_bytes_total", COUNTER, &[], "Bytes of replicas fetched from other nodes"),
        row("cairn_upkeep_listed_slots_total", COUNTER, &[], "Slots whose chunks a round had to list, since no recent write or removal explained their difference"),
        row("cairn_upkeep_dropped_bytes_total", COUNTER, &[], "Bytes of replicas dropped because their owners have them"),
        row("cairn_upkeep_collected_bytes_total", COUNTER, &[], "Bytes of chunks removed because no file needs them"),
        row("cairn_scrub_oldest_slot_timestamp_seconds", GAUGE, &[], "When the least recently verified part of the chunks was last verified (0: never)"),
        row("cairn_scrub_bad_total", COUNTER, &[], "Damaged replicas that verification found"),

        // Masters.
        row("cairn_master_leads", GAUGE, &[], "1 if this master leads"),
        row("cairn_master_term", GAUGE, &[], "Raft term"),
        row("cairn_master_applied_entries", GAUGE, &[], "Index of the last applied log entry"),
        row("cairn_master_lag_entries", GAUGE, &["member"], "Log entries that a master lacks, as the leader knows it"),
        row("cairn_master_disk_size_bytes", GAUGE, &[], "Size of the file system that has this master's log and state"),
        row("cairn_master_disk_free_bytes", GAUGE, &[], "What is free there; 0 without free inodes"),
        row("cairn_master_inline_bytes", GAUGE, &[], "Bytes of small files in the masters' state"),
        row("cairn_master_inline_budget_bytes", GAUGE, &[], "Their budget; that of the leader counts"),
        row("cairn_master_commands_total", COUNTER, &[], "Commands applied"),
        row("cairn_master_log_entries_total", COUNTER, &[], "Log entries written"),
        row("cairn_master_log_syncs_total", COUNTER, &[], "fdatasyncs of the log"),
        row("cairn_master_elections_won_total", COUNTER, &[], "Elections that this master won"),
        row("cairn_master_state_comparisons_total", COUNTER, &[], "Comparisons of this master's state with those of other masters"),
        row("cairn_master_webhook_events_total", COUNTER, &["webhook"], "Events delivered to a webhook"),
        row("cairn_master_webhook_failures_total", COUNTER, &["webhook"], "Calls of a webhook that failed and are repeated"),
        row("cairn_master_webhook_losses_total", COUNTER, &["webhook"], "How often events were forgotten before a webhook took them"),
        row("cairn_master_audit_log_lines_total", COUNTER, &[], "Lines that the sink of the audit log has taken"),
        row("cairn_master_audit_log_failures_total", COUNTER, &[], "Attempts to write the audit log that failed and are repeated"),
        row("cairn_master_audit_log_lost_total", COUNTER, &["kind"], "Records that never reached the sink of the audit log: of a `request` or of a `change`"),
    ]
};

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn names_are_those_of_prometheus_and_each_is_there_once() {
        let names: BTreeSet<&str> = METRICS.iter().map(|metric| metric.name).collect();
        assert_eq!(names.len(), METRICS.len());
        for Metric { name, kind, help, scope, .. } in METRICS {
            assert!(name.bytes().all(|byte| byte.is_ascii_lowercase() || byte == b'_'), "{name}");
            assert_eq!(name.ends_with("_total"), *kind == MetricKind::Counter, "{name}");
            assert!(!help.is_empty() && !help.contains(['\n', '\\', '|']) && !help.ends_with('.'), "{name}: {help}");
            let is_of_cluster = ["cairn_cluster_", "cairn_node_", "cairn_disk_", "cairn_bucket_"]
                .iter()
                .any(|start| name.starts_with(start) && *name != "cairn_cluster_reachable");
            assert_eq!(*scope == MetricScope::Cluster, is_of_cluster, "{name}");
        }
    }

    #[test]
    fn the_documentation_has_this_table() {
        let path = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/monitoring.md");
        let text = std::fs::read_to_string(path).unwrap();
        let is_metric = |line: &&str| line.starts_with("| `cairn_") || line.starts_with("| `process_");
        let documented: Vec<&str> = text.lines().filter(is_metric).collect();
        let rows = METRICS.iter().map(|Metric { name, kind, labels, help, .. }| {
            let labels = if labels.is_empty() { String::new() } else { format!("{{{}}}", labels.join(",")) };
            format!("| `{name}{labels}` | {kind} | {help} |")
        });
        assert_eq!(documented, rows.collect::<Vec<_>>());
    }
}
