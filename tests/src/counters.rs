//! What the processes of a cluster count themselves.

use crate::cluster::{Cluster, Process};
use anyhow::{Context as _, Result, ensure};
use std::process::Command;

impl Cluster {
    /// A counter of all processes with an HTTP API together, as `/metrics` shows it.
    pub fn counted(&self, name: &str) -> Result<u64> {
        let with_api = self.processes()?.into_iter().filter(|process| process.addresses.contains_key("api"));
        with_api.map(|process| self.counted_by(&process, name)).sum()
    }

    /// A counter of one process; 0 if it has not counted anything yet.
    pub fn counted_by(&self, process: &Process, name: &str) -> Result<u64> {
        let user = format!("{}:{}", self.key.0, self.key.1);
        let url = process.addresses.get("api").or(process.addresses.get("node")).context("no port has metrics")?;
        let output = Command::new("curl").args(["-q", "-fsS", "-u", &user, &format!("{url}/metrics")]).output()?;
        ensure!(output.status.success(), "{output:?}");
        let text = String::from_utf8(output.stdout)?;
        let value = text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' ')?.parse::<f64>().ok());
        Ok(value.unwrap_or(0.0) as u64)
    }
}
