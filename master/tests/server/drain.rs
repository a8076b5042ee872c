//! What a disk that is drained needs of the masters.

use super::{Talk, admin, ask, boot_with_disks, start};
use cairn_common::ids::NodeId;
use cairn_common::wire::command::Command;
use cairn_common::wire::master::{Caller, MasterReply, MasterRequest};
use std::time::Duration;

#[tokio::test(flavor = "multi_thread")]
async fn the_horizon_passes_the_newest_stamp_while_a_disk_drains_and_nobody_writes() {
    let folder = tempfile::tempdir().unwrap();
    let server = start(folder.path()).await;
    let (node, (_, volumes)) = (NodeId(1), boot_with_disks(&server, &["stays", "goes"]).await);
    let drain = Command::DrainVolume { node, volume: volumes[1], undo: false };
    Talk::open(&server, admin()).await.say(drain).await.unwrap();
    let placement = async || {
        let reply = ask(&server, &Caller::Node(node), MasterRequest::Placement { chunks: Vec::new() }).await;
        let Ok(MasterReply::Placement(placement)) = reply else { panic!("{reply:?}") };
        placement
    };
    // More often than a new master has something of its own to commit.
    for _ in 0..4 {
        let (confirmed_at, mut tries) = (placement().await.stamp, 0..600);
        while placement().await.horizon <= confirmed_at {
            tries.next().expect("the horizon stands still");
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    }
    server.stop().await;
}
