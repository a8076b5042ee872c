//! What a cluster does by itself: it heals, grows, shrinks, and gives space back.

use cairn_client::{Client, PutOptions};
use cairn_common::membership::VolumeState;
use cairn_tests::cluster::{Cluster, Plan, Shape};
use cairn_tests::content::TestBody;
use cairn_tests::faults::find_one;
use cairn_tests::oracle::ReadResult;
use cairn_tests::settings::{by_effort, seed};
use cairn_tests::suites::replace::{self, Fate};
use cairn_tests::suites::{block_on, client_with_bucket, eventually, healing, resize, room};
use cairn_tests::workload::{path, read_file};
use std::time::Duration;

#[test]
fn a_chunkserver_that_lost_its_disk_under_load_has_everything_again() {
    let counted = healing::a_wiped_disk(None, seed()).unwrap();
    println!("{counted:?}");
}

#[test]
fn a_node_joins_and_another_is_drained_and_unplugged_under_load() {
    let counted = healing::one_comes_and_one_goes(None, seed()).unwrap();
    println!("{counted:?}");
}

#[test]
fn a_node_that_is_gone_is_made_up_for_and_taken_in_again() {
    let counted = healing::a_dead_node(None, seed()).unwrap();
    println!("{counted:?}");
}

#[test]
fn weights_zones_and_disks_change_under_load_and_stay_changed() {
    let counted = resize::under_load(None, seed()).unwrap();
    println!("{counted:?}");
}

#[test]
fn a_copy_that_rots_is_found_and_replaced() {
    healing::a_rotten_copy(None).unwrap();
}

#[test]
fn space_of_removed_files_comes_back_by_itself() {
    healing::removed_files().unwrap();
}

#[test]
fn history_gives_way_on_full_disks() {
    let longest = room::history_gives_way(by_effort(92, 100, 600)).unwrap();
    println!("the longest time without a write: {longest:.1?}");
}

#[test]
fn full_disks_take_writes_again_when_history_may_go() {
    let took = room::full_disks_take_writes_again(Some("1")).unwrap();
    println!("a write was taken after {took:.1?}");
}

#[test]
fn full_disks_take_backups_which_make_room() {
    room::full_disks_take_backups().unwrap();
}

#[test]
fn a_node_that_is_gone_is_replaced_by_one_with_its_name() {
    replace::one_command(Fate::SameName).unwrap();
}

#[test]
fn a_node_that_is_gone_is_replaced_by_one_with_another_name() {
    replace::one_command(Fate::OtherName).unwrap();
}

#[test]
fn a_node_that_was_replaced_may_come_back_with_its_data() {
    replace::one_command(Fate::ComesBack).unwrap();
}

#[test]
fn a_node_that_never_comes_back_is_forgotten_by_force() {
    replace::forced().unwrap();
}

#[test]
fn a_draining_node_serves_its_replicas_after_its_last_ring() {
    replace::the_new_owner_dies_during_a_drain().unwrap();
}

#[test]
fn a_node_is_not_drained_while_chunks_are_lost() {
    replace::a_drain_that_leaves_chunks_lost().unwrap();
}

#[test]
fn a_drain_goes_on_after_a_crash() {
    replace::drain_with_a_crash().unwrap();
}

#[test]
fn a_disk_drain_does_not_wait_for_the_next_round_when_an_upload_window_closes() {
    let plan = Plan { replicas: Some(1), disks: 2, config: "repair-pause = 3600\n", ..Plan::new(Shape::Nodes(1)) };
    let cluster = Cluster::start(plan).unwrap();
    block_on(async {
        let (writer, watcher) = (client_with_bucket(&cluster).await?, cluster.client().await?);
        for seed in 0..40 {
            let body = TestBody { seed, length: 100_000 };
            writer.put(&path(&seed.to_string())?, body.source(), PutOptions::default()).await?;
        }
        assert!(cluster.cli(&["admin", "disk", "drain", "node-1", "disk-2"])?.status.success());
        let is_retired = async || has_retired_disk(&watcher).await;
        assert!(!eventually(Duration::from_secs(5), is_retired).await?, "chunks of an open window were moved");
        writer.close().await;
        assert!(eventually(Duration::from_secs(60), is_retired).await?, "the drain stands still");
        Ok(())
    })
    .unwrap();
    cluster.wipe().unwrap();
}

#[test]
fn a_disk_drain_waits_for_a_last_replica_that_cannot_be_read_for_a_time() {
    let plan = Plan { replicas: Some(1), disks: 2, config: "repair-pause = 1\n", ..Plan::new(Shape::Nodes(1)) };
    let (cluster, patience) = (Cluster::start(plan).unwrap(), Duration::from_secs(90));
    block_on(async {
        let (writer, body) = (client_with_bucket(&cluster).await?, TestBody { seed: 1, length: 100_000 });
        writer.put(&path("file")?, body.source(), PutOptions::default()).await?;
        writer.close().await;
        let mut disks = cluster.disks("node-1").into_iter().zip(["disk-1", "disk-2"]);
        let needle = &body.bytes()[50_000..50_064];
        let (place, label) = disks.find_map(|(disk, label)| Some((find_one(&disk, needle).ok()?, label))).unwrap();
        place.flip_bit()?;
        cluster.cli_json(&["admin", "disk", "drain", "node-1", label])?;
        let client = cluster.client().await?;
        let alarms = async || client.status().await.map(|status| status.alarms.concat());
        let waits = async || Ok(alarms().await?.contains(": 1 chunks to go, all in quarantine"));
        assert!(eventually(patience, waits).await?, "{}", alarms().await?);

        cluster.kill("node-1", "TERM")?;
        place.flip_bit()?;
        cluster.start_process("node-1")?;
        assert!(eventually(patience, async || has_retired_disk(&client).await).await?, "{}", alarms().await?);
        assert_eq!(read_file(&client, "file").await?, ReadResult::File(body.length, body.hash()));
        Ok(())
    })
    .unwrap();
    cluster.wipe().unwrap();
}

async fn has_retired_disk(client: &Client) -> anyhow::Result<bool> {
    let nodes = client.status().await?.membership.nodes;
    Ok(nodes.values().flat_map(|node| node.volumes.values()).any(|disk| disk.state == VolumeState::Retired))
}
