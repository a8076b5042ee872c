//! The leader's alarms: of a new cluster, and of a thousand imitated chunkservers, whose disks are all full and which have all lost chunks. The short list has forty.

use super::many_nodes::{grow, with_first_chunk};
use super::{Talk, admin, ask, start};
use cairn_common::chunk::ChunkAddress;
use cairn_common::coding::CodeSetting;
use cairn_common::ids::{NodeId, TenantId};
use cairn_common::limits::LOST_NAMED_MAX;
use cairn_common::seam::{Clock as _, SystemClock};
use cairn_common::wire::coding::SetCode;
use cairn_common::wire::command::Command;
use cairn_common::wire::master::{
    Actor, Call as _, CallContext, Heartbeat, Master as _, MasterCall, MasterReply, call,
};
use cairn_common::wire::{Extensible, encode};
use std::time::Duration;

fn add_trouble(heartbeat: &mut Heartbeat, node: NodeId, has_failed_disk: bool) {
    heartbeat.volumes.iter_mut().for_each(|disk| (disk.used_bytes, disk.free_bytes) = (disk.capacity_bytes, 0));
    heartbeat.volumes[0].fault = has_failed_disk.then(|| "it gives errors".to_owned());
    let lost = |number| ChunkAddress::of(TenantId::FIRST.domain(), format!("{node} {number}").as_bytes());
    (heartbeat.upkeep.lost, heartbeat.upkeep.round_ms) = ((0..LOST_NAMED_MAX).map(lost).collect(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_leader_stays_informative_when_every_node_is_in_trouble() {
    let count = if std::env::var_os("CAIRN_SHORT").is_some() { 40 } else { 1000 };
    let (folder, clock) = (tempfile::tempdir().unwrap(), SystemClock::new());
    let server = start(folder.path()).await;
    let (mut nodes, _) = with_first_chunk(&server).await;
    grow(&server, &mut nodes, count).await;

    let (last, disks) = (nodes[count - 1].node, count * nodes[0].volumes.len());
    let rest = format!("{} more disks need attention", disks - 100);
    let (mut slowest, mut alarms) = (Duration::ZERO, Vec::new());
    for round in 0..300 {
        for node in &mut nodes {
            let (id, begun) = (node.node, clock.monotonic());
            node.beat_with(&server, |heartbeat| add_trouble(heartbeat, id, id == last)).await;
            slowest = slowest.max(clock.monotonic() - begun);
        }
        alarms = call::Status.send(&*server, &admin()).await.unwrap().alarms;
        if round >= 30 && alarms.concat().contains(&rest) {
            break;
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    println!("the slowest heartbeat took {slowest:.1?}");
    assert!(alarms.concat().contains(&rest), "{} alarms", alarms.len());
    let of_disks = Vec::from_iter(alarms.iter().filter(|alarm| alarm.starts_with("disk ")));
    assert_eq!(of_disks.len(), 100);
    assert!(of_disks[0].contains("it gives errors"), "{}", of_disks[0]);

    let mut context = CallContext::default();
    context.options.compressed_metrics = true;
    let scrape = MasterCall { actor: Some(Actor::Context(context)), request: call::Metrics.into() };
    let reply = server.call(&admin(), scrape).await.unwrap();
    let (sent, text) = (encode(&reply).len(), call::Metrics::reply(reply).unwrap());
    println!("the metrics have {} bytes, and travel as {sent}", text.len());
    assert_eq!(text.matches("\ncairn_disk_up{").count(), disks);
    assert!(sent < text.len() / 5);
    let plain = ask(&server, &admin(), call::Metrics.into()).await;
    assert!(matches!(plain, Ok(MasterReply::Metrics(text)) if text.contains("cairn_disk_up")), "for 0.2.0");
    server.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_that_waits_for_its_first_chunkserver_lacks_no_fragments() {
    let folder = tempfile::tempdir().unwrap();
    let server = start(folder.path()).await;
    let set = Command::SetCode(Extensible(SetCode { setting: CodeSetting::Auto, compresses: None }));
    Talk::open(&server, admin()).await.say(set).await.unwrap();
    // The leader looks once a second.
    tokio::time::sleep(Duration::from_millis(2500)).await;
    let alarms = call::Status.send(&*server, &admin()).await.unwrap().alarms;
    assert!(!alarms.concat().contains("stripes"), "{alarms:?}");
    server.stop().await;
}
