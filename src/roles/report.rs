//! What every node tells the leading master about itself, whatever its roles. An upgrade waits until all have reported the new feature level.

use super::server::Shared;
use cairn_chunkserver::{Chunkserver, FailedDisk};
use cairn_common::ids::{NodeId, VolumeId};
use cairn_common::limits::REPORT_MS;
use cairn_common::wire::master::{Caller, Master, MasterCall, MasterRequest, NodeReport, UnidentifiedDisk};
use cairn_common::wire::{Extensible, feature_level};
use cairn_gateway::Gateway;
use cairn_master::MasterServer;
use std::collections::BTreeSet;
use std::time::Duration;

const VERSION: &str = env!("CARGO_PKG_VERSION");

/// Reports until it is dropped; also `faults`, which no heartbeat names. Failures are ignored: the next report follows soon, and readiness notices masters that do not answer.
pub(super) async fn run(
    Shared { clock, outages, .. }: &Shared,
    master: &dyn Master,
    node: NodeId,
    own: Option<&MasterServer>,
    chunkserver: Option<&Chunkserver>,
    gateway: Option<&Gateway>,
    faults: impl Fn() -> Vec<FailedDisk>,
) -> ! {
    let unidentified =
        |fault: FailedDisk| UnidentifiedDisk { path: fault.path.display().to_string(), reason: fault.reason };
    let (caller, started) = (Caller::Node(node), clock.monotonic());
    let send = async |request| master.call(&caller, MasterCall { actor: None, request }).await;
    loop {
        let up_ms = u64::try_from(clock.monotonic().saturating_sub(started).as_millis()).unwrap_or(u64::MAX);
        let mut report = NodeReport::new(VERSION, feature_level(), up_ms);
        report.clock_ms = Some(clock.wall_ms());
        report.master_disk = own.map(MasterServer::disk_report);
        report.unidentified_disks = faults().into_iter().map(unidentified).collect();
        report.quarantined = chunkserver.map(quarantined).unwrap_or_default();
        report.shares_file_system = chunkserver.is_some_and(shares_file_system);
        report.outages = outages.alarms();
        report.outages.extend(gateway.into_iter().flat_map(Gateway::outages));
        report.traffic = gateway.map(Gateway::traffic);
        if send(MasterRequest::Report(Extensible(report))).await.is_err_and(|error| error.is_unknown_request()) {
            let _ = send(MasterRequest::Running { version: VERSION.to_owned() }).await;
        }
        clock.sleep(Duration::from_millis(REPORT_MS)).await;
    }
}

fn quarantined(chunkserver: &Chunkserver) -> Vec<(VolumeId, u64)> {
    let volumes = chunkserver.adder().volumes();
    volumes.iter().filter(|it| it.is_draining()).map(|it| (it.id(), it.quarantined_count())).collect()
}

fn shares_file_system(chunkserver: &Chunkserver) -> bool {
    let (volumes, mut seen) = (chunkserver.adder().volumes(), BTreeSet::new());
    let serving = volumes.iter().filter(|volume| volume.is_serving());
    serving.filter_map(|volume| volume.folder().device()).any(|device| !seen.insert(device))
}
