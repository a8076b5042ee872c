//! Nodes and disks that are newer than a restored state.

use super::*;
use crate::store::WriteBatch;
use crate::store::key::{CollectionKey, MembershipKey, Record as _, RowKey as _};
use cairn_common::ids::Generation;
use cairn_common::membership::{Membership, NodeState};
use cairn_common::wire::Extensible;
use cairn_common::wire::command::{NewerDisk, NewerNode, TakeIn};

fn restored() -> World {
    let mut world = World::new();
    let membership = Membership { generation: Generation(2), ..world.members().membership.clone() };
    let mut batch = WriteBatch::new();
    batch.put(MembershipKey::TABLE, MembershipKey.encode(), membership.to_bytes(&mut Vec::new()));
    world.store.write(&batch, &world.store.applied().unwrap()).unwrap();
    world.machine = Machine { members: Some(Arc::new(MembershipIndex::new(membership, world.now, None).unwrap())) };
    // The row was not written by a command.
    world.checked = false;
    world
}

fn take_in(world: &mut World, node: NodeId, name: Option<&str>, disks: &[(VolumeId, u32)]) -> CommandResult {
    let chunkserver =
        name.map(|name| NewerNode { name: name.to_owned(), address: "http://late".to_owned(), gateway: None });
    let disk = |(volume, boot): &(VolumeId, u32)| NewerDisk {
        volume: *volume,
        boot: BootCount(*boot),
        label: "late".to_owned(),
    };
    world.bare(Command::TakeIn(Extensible(TakeIn { node, chunkserver, disks: disks.iter().map(disk).collect() })))
}

#[test]
fn a_node_that_joined_after_the_backup_enters_the_ring_with_its_disk() {
    let (mut world, node, volume) = (restored(), NodeId(77), VolumeId(5));
    for _ in 0..2 {
        take_in(&mut world, node, Some("node-1"), &[(volume, 9)]).unwrap();
    }
    let Ok(CommandOutput::Boot { boot, .. }) = world.boot(node, "z", &[(volume, BootCount(9))], &[]) else {
        panic!("it is refused")
    };
    assert_eq!(boot, BootCount(10), "no receipt of an earlier run counts");
    world.bare(Command::ConfirmBoot { node, boot, volumes: vec![volume] }).unwrap();
    let membership = world.members().membership.clone();
    let taken = &membership.nodes[&node];
    assert_eq!((taken.name.as_str(), taken.state), ("node-1-77", NodeState::Live));
    assert!(taken.roles.chunkserver && !taken.roles.gateway && !taken.roles.master);
    assert!(membership.ring().unwrap().members.iter().any(|member| member.node == node));
    assert!(world.view().row(&CollectionKey).unwrap().unwrap().paused);
}

#[test]
fn a_copy_of_a_disk_a_retired_disk_and_a_removed_node_stay_out() {
    let mut world = restored();
    let Server { node, volume, .. } = world.servers[0];
    take_in(&mut world, node, None, &[(volume, 40)]).unwrap();
    world.boot(node, "a", &[(volume, BootCount(40))], &[]).unwrap();
    world.bare(Command::ConfirmBoot { node, boot: BootCount(41), volumes: vec![volume] }).unwrap();
    assert!(matches!(take_in(&mut world, node, None, &[(volume, 40)]), Err(Refusal::StaleVolume { .. })));
    assert!(take_in(&mut world, node, None, &[(volume, u32::MAX)]).is_err());
    world.bare(Command::RetireVolume { node, volume, reason: String::new() }).unwrap();
    assert!(matches!(take_in(&mut world, node, None, &[(volume, 50)]), Err(Refusal::NoSuchVolume { .. })));
    world.bare(Command::ForgetNode { node }).unwrap();
    assert_eq!(take_in(&mut world, node, Some("again"), &[]), Err(Refusal::NoSuchNode(node)));
}

#[test]
fn a_cluster_that_was_never_restored_takes_nothing_in() {
    assert!(matches!(take_in(&mut World::new(), NodeId(77), Some("late"), &[]), Err(Refusal::Invalid(_))));
}
