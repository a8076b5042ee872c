//! What an audit is for: it tells of a count that is wrong, a copy that has rotted, and bytes that nothing refers to.

use super::healing::audited;
use super::{block_on, client_with_bucket, eventually, without_history};
use crate::cluster::{Cluster, Plan, Shape};
use crate::content::TestBody;
use crate::faults::find_one;
use crate::workload::{BUCKET, path};
use anyhow::{Context as _, Result, ensure};
use cairn_client::PutOptions;
use cairn_common::name::{BucketName, Key};
use serde_json::Value;
use std::time::Duration;

/// A cluster in which nothing is compared or read back unasked, and a file on it.
async fn started(bug: Option<&'static str>) -> Result<(Cluster, TestBody)> {
    let shape = Shape::Split { masters: 1, chunkservers: 3, gateways: 0 };
    let config = "repair-pause = 86400\nscrub-pause = 86400\n";
    let cluster = Cluster::start(Plan { replicas: Some(3), config, bug, ..Plan::new(shape) })?;
    let client = client_with_bucket(&cluster).await?;
    without_history(&client).await?;
    let body = TestBody { seed: 31, length: 3 << 20 };
    client.put(&path("file")?, body.source(), PutOptions::default()).await?;
    client.close().await;
    Ok((cluster, body))
}

/// The lines of an audit, and its exit code.
fn audit(cluster: &Cluster) -> Result<(Option<i32>, Vec<Value>)> {
    let output = cluster.cli(&["--json", "admin", "audit", "--deep"])?;
    let lines = String::from_utf8(output.stdout)?;
    let lines = lines.lines().map(serde_json::from_str).collect::<Result<_, _>>()?;
    Ok((output.status.code(), lines))
}

fn findings(lines: &[Value]) -> Vec<&Value> {
    lines.iter().filter(|line| line["type"] == "finding").collect()
}

/// One of three copies has rotted, and nobody has read it since; and a file was removed.
pub fn tells_of_rot_and_leftovers() -> Result<()> {
    block_on(async {
        let (cluster, body) = started(None).await?;
        audited(&cluster).await?;
        find_one(&cluster.disks("chunkserver-2")[0], &body.bytes()[1_500_000..1_500_064])?.flip_bit()?;
        let (code, lines) = audit(&cluster)?;
        let found = findings(&lines);
        ensure!(code == Some(9) && found.len() == 1, "exit code {code:?}: {lines:?}");
        ensure!(found[0]["finding"] == "short" && found[0]["without"][0] == "chunkserver-2", "{found:?}");
        ensure!(cluster.cli(&["admin", "collect", "set", "--read-grace", "1"])?.status.success(), "read-grace");
        let client = cluster.client().await?;
        client.delete(&BucketName::new(BUCKET)?, vec![(Key::new("file")?, Default::default())]).await?;
        client.close().await;
        let told = async || {
            let (_, lines) = audit(&cluster)?;
            let sums = lines.iter().find(|line| line["type"] == "audit").context("no summary")?;
            // The copy that rotted is set aside, and is none any more.
            let expected = 3 * body.length;
            let left = sums["unreferenced_hour_bytes"].as_u64().unwrap_or(0);
            Ok(left > expected / 2 && left < expected && sums["unreferenced_day"] == 0)
        };
        ensure!(eventually(Duration::from_secs(30), told).await?, "leftovers are not told: {:?}", audit(&cluster)?);
        cluster.wipe()
    })
}

/// Masters that count a file too many are told on.
pub fn tells_of_a_wrong_count() -> Result<()> {
    block_on(async {
        let (cluster, _) = started(Some("miscount-files")).await?;
        let (code, lines) = audit(&cluster)?;
        let is_told = findings(&lines).iter().any(|finding| finding["finding"] == "state");
        ensure!(code == Some(9) && is_told, "exit code {code:?}: {lines:?}");
        cluster.wipe()
    })
}
