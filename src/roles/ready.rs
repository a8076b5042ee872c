//! The file `ready` in the data directory exists while the process is usable, and says how. systemd is notified too (`Type=notify`).

use super::identity::DataFolder;
use anyhow::Context as _;
use cairn_common::seam::{Disk as _, RealDisk};
use sd_notify::NotifyState;
use serde::Serialize;
use std::time::Duration;

/// Base URLs of a process; those it has.
#[derive(Default, Serialize)]
pub(super) struct Addresses {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) node: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) s3: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) api: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) website: Option<String>,
}

#[derive(Serialize)]
struct File<'a> {
    pid: u32,
    #[serde(flatten)]
    addresses: &'a Addresses,
}

pub(super) fn write(data: &DataFolder, addresses: &Addresses) -> anyhow::Result<()> {
    let file = File { pid: std::process::id(), addresses };
    RealDisk.replace(&data.file("ready"), &serde_json::to_vec(&file)?).context("cannot write the file `ready`")?;
    tell_systemd(&[NotifyState::Ready]);
    Ok(())
}

/// How long an end may take to systemd: requests and disks have their time, as in `TimeoutStopSec=` of the packaged unit.
const END: Duration = Duration::from_secs(90);

/// Notifies systemd that this process stops, on request or on its own, and first keeps serving for `delay`: that must not count as a
/// hung shutdown, however long it is.
pub(super) fn stopping(delay: Duration) {
    let within = u32::try_from((delay + END).as_micros()).unwrap_or(u32::MAX);
    tell_systemd(&[NotifyState::Stopping, NotifyState::ExtendTimeoutUsec(within)]);
}

/// Does nothing where no service manager listens.
fn tell_systemd(states: &[NotifyState<'_>]) {
    if let Err(error) = sd_notify::notify(states) {
        tracing::warn!(%error, "cannot tell systemd the state of this service");
    }
}

pub(super) fn remove(data: &DataFolder) -> anyhow::Result<()> {
    let path = data.file("ready");
    if RealDisk.exists(&path)? {
        RealDisk.remove(&path).context("cannot remove the file `ready`")?;
    }
    Ok(())
}
