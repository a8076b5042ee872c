//! Chaos of five chunkservers under load: two are away at overlapping times, killed, stopped, cut off or restarted, while a third has rot in its
//! packs or has lost its disk. What was acknowledged must be there in the end, byte for byte, and every copy of it.

use super::super::healing::{audited, declare_new, empty};
use super::super::kills::{Counted, wait};
use super::super::outages::{Outage, come_back, leave};
use super::super::{block_on, client_with_bucket};
use crate::cluster::{Cluster, Plan, Shape};
use crate::content::TestRng;
use crate::faults::BytePosition;
use crate::oracle::Oracle;
use crate::workload::{Load, LoadOptions, check_everything, check_keys};
use anyhow::{Context as _, Result, ensure};
use std::path::PathBuf;
use std::sync::Arc;

const CHUNKSERVERS: u32 = 5;
const ABSENCES: [Outage; 4] = [Outage::Killed, Outage::Stopped, Outage::CutOff, Outage::Restarted];
/// Rounds until all must be whole again. Bytes are destroyed only then: three copies do not outlast the loss of three.
const ROUNDS_UNTIL_WHOLE: u64 = 4;
/// Bits that turn over in each pack of a disk.
const FLIPS: u64 = 20;

/// Runs `rounds` of faults. An error says which promise was broken, in which round.
pub fn of_chunkservers(seed: u64, rounds: u64) -> Result<Counted> {
    block_on(async {
        let shape = Shape::Split { masters: 1, chunkservers: CHUNKSERVERS, gateways: 0 };
        let config = "repair-pause = 1\nscrub-pause = 1\nscrub-rate = 256\n";
        let cluster = Cluster::start(Plan { replicas: Some(3), netns: true, config, ..Plan::new(shape) })?;
        let (client, oracle) = (client_with_bucket(&cluster).await?, Arc::new(Oracle::default()));
        let (names, mut dice) = (cluster.plan().chunk_nodes(), TestRng::new(seed, "chaos of chunkservers"));
        for first in (0..rounds).step_by(ROUNDS_UNTIL_WHOLE as usize) {
            let options = LoadOptions { workers: 4, seed: seed ^ first, name: format!("r{first}"), strict: false };
            let mut load = Load::start(&client, &oracle, &options);
            load.advance(60).await?;
            let victim = dice.below(names.len() as u64) as usize;
            let destroyed = if (first / ROUNDS_UNTIL_WHOLE).is_multiple_of(2) {
                flip_bits(&cluster, &names[victim], &mut dice)
            } else {
                replace_disk(&cluster, &names[victim])
            };
            destroyed.with_context(|| format!("before round {first}"))?;
            for round in first..rounds.min(first + ROUNDS_UNTIL_WHOLE) {
                let others = |n: u64| &names[(victim + 1 + n as usize) % names.len()];
                let one = dice.below(names.len() as u64 - 1);
                let other = (one + 1 + dice.below(names.len() as u64 - 2)) % (names.len() as u64 - 1);
                let away = two_away(&cluster, [others(one), others(other)], &mut dice);
                away.await.with_context(|| format!("round {round}"))?;
            }
            load.finish().await.with_context(|| format!("rounds from {first} on"))?;
            audited(&cluster).await.with_context(|| format!("after the rounds from {first} on"))?;
            let written = oracle.keys().into_iter().filter(|key| key.starts_with(&format!("{}/", options.name)));
            check_keys(&client, &oracle, written.collect()).await?;
        }
        check_everything(&client, &oracle, "").await?;
        client.close().await;
        cluster.wipe()?;
        Ok(Counted::of(rounds, &oracle))
    })
}

/// One is away, then the other as well, then one is back, then both.
async fn two_away(cluster: &Cluster, names: [&String; 2], dice: &mut TestRng) -> Result<()> {
    let [one, other] = [(); 2].map(|()| ABSENCES[dice.below(ABSENCES.len() as u64) as usize]);
    leave(cluster, names[0], one).with_context(|| format!("{one:?}"))?;
    wait(dice, 100, 2000).await;
    leave(cluster, names[1], other).with_context(|| format!("{other:?}"))?;
    wait(dice, 500, 4000).await;
    come_back(cluster, names[0], one).with_context(|| format!("{one:?}"))?;
    wait(dice, 100, 1000).await;
    come_back(cluster, names[1], other).with_context(|| format!("{other:?}"))
}

/// Restarts a node with an empty disk in place of its own.
fn replace_disk(cluster: &Cluster, name: &str) -> Result<()> {
    let disk = cluster.disks(name).remove(0);
    cluster.kill(name, "KILL")?;
    empty(&disk)?;
    declare_new(&disk)?;
    cluster.start_process(name)
}

/// Bits of a node's packs turn over.
fn flip_bits(cluster: &Cluster, name: &str, dice: &mut TestRng) -> Result<()> {
    let disk = cluster.disks(name).remove(0);
    let packs =
        std::fs::read_dir(disk.join("packs"))?.map(|entry| Ok(entry?.path())).collect::<Result<Vec<PathBuf>>>()?;
    ensure!(!packs.is_empty(), "{name} has no packs");
    for file in packs {
        // What was allocated in advance is zeros.
        let written = std::fs::read(&file)?.iter().rposition(|byte| *byte != 0).map_or(1, |last| last as u64 + 1);
        for _ in 0..FLIPS {
            BytePosition { file: file.clone(), offset: dice.below(written) }.flip_bit()?;
        }
    }
    Ok(())
}
