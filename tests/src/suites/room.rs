//! Room that comes back by itself when somebody needs it.

use super::healing::{PATIENCE, audited};
use super::{block_on, client_with_bucket, eventually};
use crate::cluster::{Cluster, Plan, Shape};
use crate::content::TestBody;
use crate::oracle::ReadResult;
use crate::workload::{path, read_file};
use anyhow::{Context as _, Result, ensure};
use cairn_client::{Client, PutError, PutOptions};
use cairn_common::error::ErrorKind;
use cairn_common::seam::{Clock as _, SystemClock};
use std::time::Duration;

/// Files that are there at any time: a tenth of what the disks hold.
const LIVE: u64 = 9;
/// Room is back by then.
const LONGEST: Duration = Duration::from_secs(15 * 60);

/// Files are replaced again and again on disks that hold ten times what is live. Nobody frees anything: history gives way to new files.
/// Answers the longest time without a write.
pub fn history_gives_way(writes: u64) -> Result<Duration> {
    block_on(async {
        let shape = Shape::Split { masters: 1, chunkservers: 3, gateways: 0 };
        let config = "repair-pause = 1\ndisk-capacity = 100663296\nhistory-floor = \"5s\"\n";
        let cluster = Cluster::start(Plan { replicas: Some(3), config, ..Plan::new(shape) })?;
        ensure!(cluster.cli(&["admin", "collect", "set", "--read-grace", "1"])?.status.success(), "read-grace");
        let client = client_with_bucket(&cluster).await?;
        let body = |n: u64| TestBody { seed: 40_000 + n, length: 1 << 20 };
        let mut longest = Duration::ZERO;
        for n in 0..writes {
            let key = path(&(n % LIVE).to_string())?;
            let clock = SystemClock::new();
            let taken = async || is_taken(client.put(&key, body(n).source(), PutOptions::default()).await);
            let alarms = async || client.status().await.map(|status| status.alarms);
            ensure!(eventually(2 * PATIENCE, taken).await?, "write {n} finds no room: {:?}", alarms().await?);
            longest = longest.max(clock.monotonic());
        }
        for n in writes - LIVE..writes {
            let found = read_file(&client, &(n % LIVE).to_string()).await?;
            ensure!(found == ReadResult::File(body(n).length, body(n).hash()), "file {}: {found:?}", n % LIVE);
        }
        audited(&cluster).await?;
        client.close().await;
        cluster.wipe()?;
        Ok(longest)
    })
}

/// Whether a write was taken, or found no room.
fn is_taken<T>(written: Result<T, PutError>) -> Result<bool> {
    match written {
        Ok(_) => Ok(true),
        Err(error) if error.kind() == ErrorKind::NoSpace => Ok(false),
        Err(error) => Err(error.into()),
    }
}

/// Bytes that the fullest disk still takes, in percent of what it has.
async fn free_percent(client: &Client) -> Result<u64> {
    let status = client.status().await?;
    let volumes = status.heartbeats.values().flat_map(|(_, heartbeat)| &heartbeat.volumes);
    let free = volumes.map(|volume| volume.free_bytes * 100 / volume.capacity_bytes.max(1));
    free.min().context("there are no disks")
}

/// Disks of which a tenth is live are full, and no history may go. From when it may, somebody only writes on: answers how long it takes until a write is
/// taken. `read_grace`: in seconds; `None`: as it is by default.
pub fn full_disks_take_writes_again(read_grace: Option<&str>) -> Result<Duration> {
    block_on(async {
        let shape = Shape::Split { masters: 1, chunkservers: 3, gateways: 0 };
        let config = "repair-pause = 1\ndisk-capacity = 100663296\nfree-space = 0\n";
        let cluster = Cluster::start(Plan { replicas: Some(3), config, ..Plan::new(shape) })?;
        if let Some(seconds) = read_grace {
            ensure!(cluster.cli(&["admin", "collect", "set", "--read-grace", seconds])?.status.success(), "read-grace");
        }
        let client = client_with_bucket(&cluster).await?;
        let body = |n: u64| TestBody { seed: 50_000 + n, length: 1 << 20 };
        let write = async |n: u64| {
            let key = path(&(n % LIVE).to_string())?;
            is_taken(client.put(&key, body(n).source(), PutOptions::default()).await)
        };
        let mut written = 0;
        while write(written).await? {
            written += 1;
            ensure!(written < 200, "the disks are never full");
        }
        let is_full = async || Ok(free_percent(&client).await? <= 5);
        ensure!(
            eventually(PATIENCE, is_full).await?,
            "{} % are free, and nothing is taken",
            free_percent(&client).await?
        );

        std::fs::write(
            cluster.folder().join("config.toml"),
            "repair-pause = 1\ndisk-capacity = 100663296\nhistory-floor = \"0s\"\n",
        )?;
        cluster.kill("master-1", "TERM")?;
        let clock = SystemClock::new();
        cluster.start_process("master-1")?;
        let alarms = async || client.status().await.map(|status| status.alarms);
        ensure!(eventually(LONGEST, async || write(written).await).await?, "no room: {:?}", alarms().await?);
        let took = clock.monotonic();
        for n in written + 1 - LIVE..=written {
            let found = read_file(&client, &(n % LIVE).to_string()).await?;
            ensure!(found == ReadResult::File(body(n).length, body(n).hash()), "file {}: {found:?}", n % LIVE);
        }
        client.close().await;
        cluster.wipe()?;
        Ok(took)
    })
}

/// A disk takes no more files, and still a backup of the masters' state. When everything is removed then, only that backup needs the bytes: another one is
/// made before it is due, and they are free.
pub fn full_disks_take_backups() -> Result<()> {
    block_on(async {
        let shape = Shape::Split { masters: 1, chunkservers: 1, gateways: 0 };
        let config = "repair-pause = 1\ndisk-capacity = 100663296\nbackup-pause = 60\n";
        let cluster = Cluster::start(Plan { replicas: Some(1), config, ..Plan::new(shape) })?;
        ensure!(cluster.cli(&["admin", "collect", "set", "--read-grace", "1"])?.status.success(), "read-grace");
        let client = client_with_bucket(&cluster).await?;
        let mut written = 0;
        let write = async |n: u64| {
            let body = TestBody { seed: 60_000 + n, length: 1 << 20 };
            is_taken(client.put(&path(&n.to_string())?, body.source(), PutOptions::default()).await)
        };
        while write(written).await? {
            written += 1;
            ensure!(written < 200, "the disk is never full");
        }
        // Its window would protect what it has just written.
        client.close().await;
        let client = cluster.client().await?;
        let newest = async || Ok::<_, anyhow::Error>(client.status().await?.holds.iter().map(|hold| hold.stamp).max());
        let alarms = async || client.status().await.map(|status| status.alarms);
        // One is made after the first file, and has few of the others. Under a new key there is another.
        let early = newest().await?;
        cluster.cli_json(&["admin", "cluster-key", "rotate"])?;
        let is_retired = async || Ok(cluster.cli(&["admin", "cluster-key", "retire", "--now"])?.status.success());
        ensure!(eventually(PATIENCE, is_retired).await?, "the nodes do not get the next key");
        let is_there = async || Ok(newest().await? > early);
        ensure!(eventually(2 * PATIENCE, is_there).await?, "no backup is made: {:?}", alarms().await?);
        let first = newest().await?.context("it is gone")?;
        let bucket = path("0")?.bucket;
        let removed = cluster.cli(&["rm", "-r", "--yes", "--now", &format!("cairn://{bucket}/")])?;
        ensure!(removed.status.success(), "rm: {}", String::from_utf8_lossy(&removed.stderr));
        let is_free = async || Ok(free_percent(&client).await? > 60);
        ensure!(eventually(PATIENCE, is_free).await?, "held by {:?}", client.status().await?.holds);
        let next = newest().await?.context("no backup is left")?;
        let due = first.plus_ms(60_000);
        ensure!(first < next && next < due, "after {first} came {next}, and one was due at {due}");
        client.close().await;
        cluster.wipe()
    })
}
