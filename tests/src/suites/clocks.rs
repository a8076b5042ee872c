//! Masters whose wall clock is ten years off.

use super::masters::leader_first;
use super::{block_on, client_with_bucket, eventually};
use crate::cluster::{Cluster, Plan, Shape};
use crate::oracle::Oracle;
use crate::workload::{BUCKET, Load, LoadOptions, check_everything};
use anyhow::{Context as _, Result, ensure};
use cairn_common::bucket::BucketChange;
use cairn_common::ids::Stamp;
use cairn_common::lifecycle::{Expiration, LifecycleRule};
use cairn_common::name::BucketName;
use cairn_common::seam::{Clock as _, SystemClock};
use std::sync::Arc;
use std::time::Duration;

const HOUR_MS: u64 = 3_600_000;
const PATIENCE: Duration = Duration::from_secs(10);
/// Longer than a new leader needs to look at all that may have run out.
const LOOK: Duration = Duration::from_secs(3);

/// One of three masters after the other comes back with a clock that is ten years off, by turns ahead and behind, and is made the
/// leader: nothing ends that was to end in a day, no operation fails, and what is written is of today. Returns how many files
/// were read back.
pub fn ten_years_off(seed: u64) -> Result<u64> {
    block_on(async {
        let shape = Shape::Split { masters: 3, chunkservers: 1, gateways: 0 };
        let cluster = Cluster::start(Plan { replicas: Some(1), seeded: true, ..Plan::new(shape) })?;
        let (client, oracle) = (client_with_bucket(&cluster).await?, Arc::new(Oracle::default()));
        let tomorrow = LifecycleRule {
            id: "tomorrow".to_owned(),
            enabled: true,
            expire: Some(Expiration::Days(1)),
            abort_uploads_days: Some(1),
            ..LifecycleRule::default()
        };
        let change = BucketChange { lifecycle: Some(vec![tomorrow]), ..BucketChange::default() };
        client.set_bucket(&BucketName::new(BUCKET)?, change).await?;
        let options = LoadOptions { workers: 2, seed, name: "load".to_owned(), strict: true };
        let mut load = Load::start(&client, &oracle, &options);
        let leader = leader_first(&cluster)?.swap_remove(0);
        for (name, clock) in [(&leader, "clock-ten-years-ahead"), (&leader, "clock-ten-years-behind")] {
            cluster.kill(name, "TERM")?;
            cluster.start_process_as(name, Some(clock))?;
            let leads = async || {
                let _ = cluster.cli_json(&["admin", "master", "transfer", name]);
                Ok(leader_first(&cluster)?.first() == Some(name))
            };
            ensure!(eventually(PATIENCE, leads).await?, "{name} does not lead");
            tokio::time::sleep(LOOK).await;
            load.advance(50).await?;
            let today = SystemClock::new().wall_ms();
            let told = cluster.cli_json(&["admin", "status"])?;
            let stamp =
                told.iter().find_map(|record| record["stamp"].as_u64()).context("admin status tells no stamp")?;
            ensure!(Stamp(stamp).ms().abs_diff(today) < HOUR_MS, "{clock}: commands are of {} ms", Stamp(stamp).ms());
        }
        load.finish().await?;
        let files = check_everything(&client, &oracle, "load").await.context("something has run out")?;
        client.close().await;
        cluster.wipe()?;
        Ok(files)
    })
}
