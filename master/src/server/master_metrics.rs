//! This master's own metrics.

use crate::server::MasterServer;

/// Records the member's status, for Prometheus, which scrapes at any time.
pub(crate) fn note(server: &MasterServer) {
    let status = server.status();
    metrics::gauge!("cairn_master_term").set(status.term as f64);
    metrics::gauge!("cairn_master_leads").set(f64::from(u8::from(status.leading)));
    metrics::gauge!("cairn_master_applied_entries").set(status.applied as f64);
    let disk = server.disk_report();
    metrics::gauge!("cairn_master_disk_size_bytes").set(disk.total_bytes as f64);
    metrics::gauge!("cairn_master_disk_free_bytes").set(disk.free_bytes as f64);
    metrics::counter!("cairn_master_commands_total").absolute(status.commands);
    metrics::counter!("cairn_master_log_entries_total").absolute(status.entries);
    metrics::counter!("cairn_master_log_syncs_total").absolute(status.syncs);
    metrics::counter!("cairn_master_elections_won_total").absolute(status.elections);
    let (Ok(members), group) = (server.members(), server.group_members()) else { return };
    for node in members.membership.nodes.values().filter(|node| node.is_master()) {
        let progress = group.progress.iter().find(|member| member.node == node.id);
        // Only the leader knows the others' progress. Its values must not remain after it steps down.
        let lag = progress.map_or(f64::NAN, |member| group.last.saturating_sub(member.matched) as f64);
        metrics::gauge!("cairn_master_lag_entries", "member" => node.name.clone()).set(lag);
    }
}
