//! What chunkservers leave in the kernel's page cache. Needs a file system with direct reads.

use crate::rust_object_store::store;
use cairn_common::seam::{Disk as _, OpenMode, RealDisk};
use cairn_tests::cluster::{Cluster, Plan, Shape};
use cairn_tests::content::TestRng;
use cairn_tests::suites::block_on;
use object_store::ObjectStoreExt as _;
use object_store::path::Path;
use std::path::PathBuf;
use std::process::Command;

fn packs(cluster: &Cluster) -> impl Iterator<Item = PathBuf> {
    let disks = cluster.disks("node-1").into_iter();
    disks.flat_map(|disk| std::fs::read_dir(disk.join("packs")).unwrap()).map(|pack| pack.unwrap().path())
}

fn cached_mib(cluster: &Cluster) -> u64 {
    let mut fincore = Command::new("fincore");
    fincore.args(["--bytes", "--noheadings", "--output", "RES"]).args(packs(cluster));
    let output = fincore.output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let sizes = String::from_utf8(output.stdout).unwrap();
    sizes.split_whitespace().map(|bytes| bytes.parse::<u64>().unwrap()).sum::<u64>() >> 20
}

#[test]
fn a_large_coded_object_enters_the_cache_with_its_second_read() {
    let mut cluster = Cluster::start(Plan { disks: 6, ..Plan::new(Shape::Nodes(1)) }).unwrap();
    cluster.cli_json(&["admin", "code", "set", "4+2"]).unwrap();
    cluster.cli_json(&["mb", "large"]).unwrap();
    // A running gateway learns of a code only after some seconds.
    cluster.down().unwrap();
    cluster.up().unwrap();
    let mut random = TestRng::new(1, "64 MiB");
    let body = Vec::from_iter((0..8 << 20).flat_map(|_| random.number().to_le_bytes()));
    block_on(async {
        let (store, key) = (store(&cluster, "large", |it| it), Path::from("object"));
        store.put(&key, body.clone().into()).await?;
        for pack in packs(&cluster) {
            RealDisk.open(&pack, OpenMode::Read)?.drop_cache(0, 0)?;
        }
        for (read, expected) in [("first", 0..32), ("second", 48..u64::MAX)] {
            assert!(store.get(&key).await?.bytes().await? == body);
            let cached = cached_mib(&cluster);
            assert!(expected.contains(&cached), "{cached} MiB are cached after the {read} read");
        }
        Ok(())
    })
    .unwrap();
    cluster.wipe().unwrap();
}
