//! Nodes, volumes, starts and rings.

use super::*;
use crate::store::key::SilentKey;
use cairn_common::ids::Epoch;
use cairn_common::limits::{EPOCHS_KEPT_MAX, VOLUMES_MAX};
use cairn_common::membership::{Membership, NodeState, VolumeState};
use cairn_common::wire::command::{AuthorizationSnapshot, SecretChange};

fn membership(world: &World) -> Membership {
    world.view().row(&crate::store::key::MembershipKey).unwrap().unwrap()
}

fn epochs(world: &World) -> Vec<u64> {
    membership(world).rings.iter().map(|ring| ring.epoch.0).collect()
}

fn weigh(world: &mut World, node: NodeId, weight: u32) -> CommandResult {
    world.bare(Command::SetNode { node, weight: Some(weight), zone: None })
}

/// A world with something stored, so that earlier rings are kept.
fn in_use(zones: &[&str]) -> World {
    let mut world = World::with(Box::new(MemoryStore::new()), zones, 1);
    world.bucket("one");
    world.put_chunks("k", &[1]);
    world
}

#[test]
fn nothing_is_executed_before_the_cluster_is_made_and_it_is_made_once() {
    let store = MemoryStore::new();
    let apply =
        |command| super::super::apply(&store, Stamp(1), &Envelope { session: None, command, judged: None }).unwrap().0;
    assert_eq!(apply(Command::RunReleaseQueue), Err(Refusal::AlreadyInitialised));
    let init = |replicas| Command::Init { cluster: ClusterId([1; 16]), replicas, rise: true };
    assert!(matches!(apply(init(0)), Err(Refusal::Invalid(_))));
    assert_eq!(apply(init(1)), Ok(CommandOutput::Nothing));
    let mut world = World::new();
    assert_eq!(world.bare(init(1)), Err(Refusal::AlreadyInitialised));
}

#[test]
fn node_ids_are_numbers_in_order_and_names_are_taken_once() {
    let mut world = World::new();
    let nodes: Vec<u32> = world.servers.iter().map(|server| server.node.0).collect();
    assert_eq!(nodes, [1, 2, 3]);
    assert_eq!(world.add_node("node-1", "a"), Err(Refusal::NodeExists("node-1".to_owned())));
    assert_eq!(world.add_node("node-4", "a"), Ok(CommandOutput::Node(NodeId(4))));
    assert!(matches!(world.add_node("", "a"), Err(Refusal::Invalid(_))));
}

#[test]
fn a_join_token_admits_one_node_until_it_expires() {
    let mut world = World::new();
    let add = |name: &str, token: Option<&str>| Command::AddNode {
        name: name.to_owned(),
        zone: "a".to_owned(),
        weight: 1,
        address: "http://node".to_owned(),
        roles: Roles::default(),
        join_token: token.map(str::to_owned),
    };
    let expires = world.now.plus_ms(1000);
    for id in ["t1", "t2"] {
        world.run(Command::CreateJoinToken { id: id.to_owned(), secret_hash: [0; 32], expires }).unwrap();
    }
    assert_eq!(world.bare(add("n4", None)), Err(Refusal::BadJoinToken));
    assert_eq!(world.bare(add("n4", Some("unknown"))), Err(Refusal::BadJoinToken));
    assert_eq!(world.bare(add("n4", Some("t1"))), Ok(CommandOutput::Node(NodeId(4))));
    assert_eq!(world.bare(add("n4", Some("t1"))), Ok(CommandOutput::Node(NodeId(4))), "its answer was lost");
    assert_eq!(world.bare(add("n5", Some("t1"))), Err(Refusal::BadJoinToken));
    world.boot(NodeId(4), "a", &[], &[]).unwrap();
    assert_eq!(world.bare(add("n4", Some("t1"))), Err(Refusal::BadJoinToken), "it has started since");
    world.wait_ms(1001);
    assert_eq!(world.bare(add("n5", Some("t2"))), Err(Refusal::BadJoinToken));
}

#[test]
fn who_asks_again_with_a_join_token_gets_another_identity_and_who_is_elsewhere_gets_none() {
    let mut world = World::new();
    world.bare(Command::SetLevel { level: 3 }).unwrap();
    let add = |address: &str| Command::AddNode {
        name: "new".to_owned(),
        zone: "a".to_owned(),
        weight: 1,
        address: address.to_owned(),
        roles: Roles::default(),
        join_token: Some("token".to_owned()),
    };
    let expires = world.now.plus_ms(1000);
    world.run(Command::CreateJoinToken { id: "token".to_owned(), secret_hash: [0; 32], expires }).unwrap();
    for node in [4, 5] {
        assert_eq!(world.bare(add("http://here")), Ok(CommandOutput::Node(NodeId(node))));
    }
    assert_eq!(world.bare(add("http://there")), Err(Refusal::BadJoinToken));
    let state = |world: &World, node| membership(world).nodes[&NodeId(node)].state;
    assert_eq!((state(&world, 4), state(&world, 5)), (NodeState::Removed, NodeState::Joining));
    assert!(world.boot(NodeId(4), "a", &[], &[]).is_err());
    world.boot(NodeId(5), "a", &[], &[]).unwrap();
    assert_eq!(world.bare(add("http://here")), Err(Refusal::BadJoinToken), "it has started since");
}

#[test]
fn a_start_raises_the_boot_count_and_gives_new_disks_identities_of_their_own() {
    let mut world = World::new();
    let server = world.servers[0];
    let node = server.node;
    let Ok(CommandOutput::Boot { boot, new_volumes, .. }) =
        world.boot(node, "a", &[(server.volume, server.boot)], &["x", "y"])
    else {
        panic!()
    };
    assert_eq!(boot, BootCount(2));
    let again = world.boot(world.servers[1].node, "b", &[(world.servers[1].volume, BootCount(1))], &["z"]);
    let Ok(CommandOutput::Boot { new_volumes: others, .. }) = again else { panic!() };
    let all: std::collections::BTreeSet<_> = new_volumes.iter().chain(&others).collect();
    assert_eq!(all.len(), 3);
    let members = membership(&world);
    assert_eq!(members.nodes[&node].volumes[&new_volumes[1]].label, "y");
    assert_eq!(members.nodes[&node].boot, BootCount(2));
    assert_eq!(
        world.bare(Command::ConfirmBoot { node, boot: BootCount(1), volumes: Vec::new() }),
        Err(Refusal::StaleBoot { node, boot: BootCount(1) })
    );
    assert_eq!(
        world.bare(Command::ConfirmBoot { node, boot, volumes: new_volumes.clone() }),
        Ok(CommandOutput::Nothing)
    );
    assert_eq!(membership(&world).nodes[&node].volumes[&new_volumes[0]].served, BootCount(2));
}

#[test]
fn volume_ids_differ_also_within_one_entry() {
    let mut world = World::new();
    let boot = |node: NodeId| Command::Boot {
        node,
        address: "http://node".to_owned(),
        weight: 1,
        zone: "a".to_owned(),
        volumes: Vec::new(),
        new_disks: ["p", "q", "r"].map(str::to_owned).to_vec(),
    };
    let envelope = |node| Envelope { session: None, command: boot(node), judged: None };
    let outcomes = world.entry(&[envelope(NodeId(1)), envelope(NodeId(2)), envelope(NodeId(3))]);
    let volumes = |outcome| match outcome {
        Ok(CommandOutput::Boot { new_volumes, .. }) => new_volumes,
        other => panic!("{other:?}"),
    };
    let all: std::collections::BTreeSet<_> = outcomes.into_iter().flat_map(volumes).collect();
    assert_eq!(all.len(), 9);
}

#[test]
fn a_disk_that_missed_a_run_is_refused_and_one_that_saw_it_is_not() {
    let mut world = World::new();
    let Server { node, volume, .. } = world.servers[0];
    let mut boot = |stored| world.boot(node, "a", &[(volume, BootCount(stored))], &[]);
    // Granted 2, 3, 4 without ever serving: the disk may hold any of them, or the last one that served.
    for stored in [1, 2, 1] {
        assert!(boot(stored).is_ok(), "{stored}");
    }
    let stale =
        |stored, current| Err(Refusal::StaleVolume { volume, stored: BootCount(stored), current: BootCount(current) });
    assert_eq!(boot(5), stale(5, 1), "nobody granted that");
    assert_eq!(boot(0), stale(0, 1));
    world.bare(Command::ConfirmBoot { node, boot: BootCount(4), volumes: vec![volume] }).unwrap();
    let mut boot = |stored| world.boot(node, "a", &[(volume, BootCount(stored))], &[]);
    assert_eq!(boot(3), stale(3, 4), "an image of before that run");
    assert!(boot(4).is_ok());
}

#[test]
fn a_disk_that_was_away_in_some_runs_comes_back_and_an_old_image_of_it_does_not() {
    let mut world = World::new();
    let Server { node, volume, boot } = world.servers[0];
    let run = |world: &mut World, with: &[(VolumeId, BootCount)], new: &[&str]| {
        let Ok(CommandOutput::Boot { boot, new_volumes, .. }) = world.boot(node, "a", with, new) else {
            panic!("{with:?}")
        };
        (boot, new_volumes)
    };
    let serve = |boot, volumes: &[VolumeId]| Command::ConfirmBoot { node, boot, volumes: volumes.to_vec() };
    let (second, new) = run(&mut world, &[(volume, boot)], &["other"]);
    let other = new[0];
    world.bare(serve(second, &[volume, other])).unwrap();
    // Not mounted in one run; there in the next, where its file system takes no writes; then all is well.
    let (third, _) = run(&mut world, &[(volume, second)], &[]);
    world.bare(serve(third, &[volume])).unwrap();
    let (fourth, _) = run(&mut world, &[(volume, third), (other, second)], &[]);
    world.bare(serve(fourth, &[volume])).unwrap();
    let (fifth, _) = run(&mut world, &[(volume, fourth), (other, second)], &[]);
    world.bare(serve(fifth, &[volume, other])).unwrap();
    // From here on what it held before is an old image.
    let stale = Refusal::StaleVolume { volume: other, stored: second, current: fifth };
    assert_eq!(world.boot(node, "a", &[(volume, fifth), (other, second)], &[]), Err(stale));
    let unknown = VolumeId(u64::MAX);
    let (sixth, _) = run(&mut world, &[(volume, fifth)], &[]);
    let refused = Err(Refusal::NoSuchVolume { node, volume: unknown });
    assert_eq!(world.bare(serve(sixth, &[unknown])), refused);
    assert_eq!(membership(&world).nodes[&node].volumes[&volume].served, fifth, "it was refused as a whole");
}

#[test]
fn new_disks_that_never_serve_do_not_fill_a_node() {
    let mut world = World::new();
    let Server { node, volume, boot } = world.servers[0];
    let mut last = boot;
    // A disk takes its identity in no run: each time it is new again. The node serves with its other one.
    for _ in 0..VOLUMES_MAX + 2 {
        let Ok(CommandOutput::Boot { boot, new_volumes, .. }) = world.boot(node, "a", &[(volume, last)], &["new"])
        else {
            panic!()
        };
        assert_eq!(new_volumes.len(), 1);
        world.bare(Command::ConfirmBoot { node, boot, volumes: vec![volume] }).unwrap();
        assert_eq!(membership(&world).nodes[&node].volumes.len(), 2);
        last = boot;
    }
    // One that stored it keeps it, whether it has served or not, and once it has served also when it is away.
    let new = *membership(&world).nodes[&node].volumes.last_key_value().unwrap().0;
    let with = |world: &mut World, volumes: &[(VolumeId, BootCount)]| {
        let Ok(CommandOutput::Boot { boot, .. }) = world.boot(node, "a", volumes, &[]) else { panic!() };
        boot
    };
    let stored = with(&mut world, &[(volume, last), (new, last)]);
    world.bare(Command::ConfirmBoot { node, boot: stored, volumes: vec![volume] }).unwrap();
    let served = with(&mut world, &[(volume, stored), (new, stored)]);
    world.bare(Command::ConfirmBoot { node, boot: served, volumes: vec![volume, new] }).unwrap();
    with(&mut world, &[(volume, served)]);
    assert!(membership(&world).nodes[&node].volumes.contains_key(&new));
}

#[test]
fn only_disks_in_service_on_that_node_may_start() {
    let mut world = World::new();
    let [first, second, _] = world.servers[..] else { panic!() };
    let no_such = |node, volume| Err(Refusal::NoSuchVolume { node, volume });
    let foreign = world.boot(first.node, "a", &[(second.volume, BootCount(1))], &[]);
    assert_eq!(foreign, no_such(first.node, second.volume));
    let retire = |node, volume| Command::RetireVolume { node, volume, reason: "EIO".to_owned() };
    assert_eq!(world.bare(retire(first.node, first.volume)), Ok(CommandOutput::Nothing));
    assert_eq!(world.bare(retire(first.node, first.volume)), Ok(CommandOutput::Nothing), "once is enough");
    let retired = world.boot(first.node, "a", &[(first.volume, BootCount(1))], &[]);
    assert_eq!(retired, no_such(first.node, first.volume));
    assert_eq!(world.bare(retire(first.node, second.volume)), no_such(first.node, second.volume));
    assert_eq!(world.boot(NodeId(9), "a", &[], &[]), Err(Refusal::NoSuchNode(NodeId(9))));
    assert_eq!(membership(&world).nodes[&first.node].volumes[&first.volume].state, VolumeState::Retired);
}

#[test]
fn identities_that_a_node_never_stored_are_taken_back() {
    let mut world = World::new();
    let Server { node, volume, boot } = world.servers[0];
    let new = |outcome| match outcome {
        Ok(CommandOutput::Boot { new_volumes, boot, .. }) => (new_volumes, boot),
        other => panic!("{other:?}"),
    };
    let (given, _) = new(world.boot(node, "a", &[(volume, boot)], &["x", "y"]));
    // It died; the first new disk has its identity, the second has none.
    let (again, last) = new(world.boot(node, "a", &[(volume, boot), (given[0], BootCount(2))], &["y"]));
    let volumes: Vec<VolumeId> = membership(&world).nodes[&node].volumes.keys().copied().collect();
    assert_eq!(volumes, [volume, given[0], again[0]]);
    world.bare(Command::ConfirmBoot { node, boot: last, volumes: volumes.clone() }).unwrap();
    // Served: from now on a disk that stays away keeps its identity.
    world.boot(node, "a", &[(volume, last)], &[]).unwrap();
    assert_eq!(membership(&world).nodes[&node].volumes.len(), 3);
    let many: Vec<String> = (0..VOLUMES_MAX).map(|n| n.to_string()).collect();
    let many: Vec<&str> = many.iter().map(String::as_str).collect();
    assert!(matches!(world.boot(node, "a", &[(volume, last)], &many), Err(Refusal::Invalid(_))));
}

#[test]
fn a_node_is_in_the_ring_once_it_serves() {
    let mut world = in_use(&["a", "b"]);
    let Ok(CommandOutput::Node(node)) = world.add_node("third", "c") else { panic!() };
    let Ok(CommandOutput::Boot { boot, new_volumes: volumes, .. }) = world.boot(node, "c", &[], &["disk"]) else {
        panic!()
    };
    assert_eq!(membership(&world).nodes[&node].state, NodeState::Joining);
    let before = membership(&world);
    world.bare(Command::ConfirmBoot { node, boot, volumes: volumes.clone() }).unwrap();
    let members = membership(&world);
    assert_eq!(members.nodes[&node].state, NodeState::Live);
    assert_eq!(members.epoch(), Epoch(before.epoch().0 + 1));
    let followed = before.ring().unwrap().followed_by(members.epoch(), members.ring().unwrap().members.clone());
    assert_eq!(members.ring(), Some(&followed));
    assert!(members.ring().unwrap().zone_of(node).is_some());
    // Serving again, or in another run, changes no ring.
    world.bare(Command::ConfirmBoot { node, boot, volumes }).unwrap();
    assert_eq!(membership(&world), members);
}

#[test]
fn every_change_of_the_membership_raises_its_revision() {
    let mut world = World::new();
    let before = membership(&world).revision;
    let node = world.servers[0].node;
    weigh(&mut world, node, 7).unwrap();
    assert_eq!(membership(&world).revision, before + 1);
    weigh(&mut world, node, 7).unwrap();
    assert_eq!(membership(&world).revision, before + 1, "nothing changed");
}

#[test]
fn while_nothing_is_stored_a_new_ring_replaces_the_old_ones() {
    let world = World::with(Box::new(MemoryStore::new()), &["a"; 12], 3);
    assert_eq!(epochs(&world), [12], "twelve nodes joined, and there was nothing to move");
}

#[test]
fn earlier_rings_are_kept_up_to_a_bound_and_further_changes_wait() {
    let mut world = in_use(&["a", "b"]);
    let node = world.servers[0].node;
    assert_eq!(epochs(&world), [2]);
    for weight in 1..=EPOCHS_KEPT_MAX as u32 {
        assert_eq!(weigh(&mut world, node, weight), Ok(CommandOutput::Epoch(Epoch(u64::from(weight) + 2))));
    }
    assert_eq!(epochs(&world), (2..=10).collect::<Vec<_>>());
    assert_eq!(weigh(&mut world, node, 99), Err(Refusal::TooManyEpochs));
    assert_eq!(membership(&world).nodes[&node].weight, 8, "refused means nothing changed");
    // A node that joins serves all the same; its ring comes when there is room.
    let third = world.add_server("c");
    let members = membership(&world);
    assert_eq!((members.nodes[&third.node].state, members.epoch()), (NodeState::Live, Epoch(10)));
    world.bare(Command::RetireEpochs { before: Epoch(4) }).unwrap();
    assert_eq!(epochs(&world), (4..=11).collect::<Vec<_>>());
    assert!(membership(&world).ring().unwrap().zone_of(third.node).is_some());
    // The newest ring is never forgotten.
    world.bare(Command::RetireEpochs { before: Epoch(99) }).unwrap();
    assert_eq!(epochs(&world), [11]);
}

#[test]
fn setting_a_node_changes_its_place_in_the_ring() {
    let mut world = in_use(&["a", "b"]);
    let node = world.servers[1].node;
    let zone = Some("z".to_owned());
    assert_eq!(world.bare(Command::SetNode { node, weight: None, zone }), Ok(CommandOutput::Epoch(Epoch(3))));
    assert_eq!(membership(&world).ring().unwrap().zone_of(node), Some("z"));
    assert_eq!(weigh(&mut world, NodeId(9), 1), Err(Refusal::NoSuchNode(NodeId(9))));
    let Ok(CommandOutput::Node(joining)) = world.add_node("third", "c") else { panic!() };
    assert_eq!(weigh(&mut world, joining, 1), Ok(CommandOutput::Epoch(Epoch(3))), "it is in no ring yet");
}

#[test]
fn a_start_leaves_a_node_where_it_was_set() {
    let mut world = in_use(&["a", "b"]);
    let Server { node, volume, boot } = world.servers[1];
    world.bare(Command::SetNode { node, weight: Some(7), zone: Some("z".to_owned()) }).unwrap();
    let before = membership(&world);
    // The process has its old settings, or a disk less.
    let Ok(CommandOutput::Boot { boot, .. }) = world.boot(node, "b", &[(volume, boot)], &[]) else { panic!() };
    world.bare(Command::ConfirmBoot { node, boot, volumes: vec![volume] }).unwrap();
    let after = membership(&world);
    assert_eq!(after.rings, before.rings);
    assert_eq!((after.nodes[&node].weight, after.nodes[&node].zone.as_str()), (7, "z"));
}

#[test]
fn copies_rise_to_three_when_three_nodes_serve_and_never_fall_by_themselves() {
    let mut world = World::with(Box::new(MemoryStore::new()), &["a", "b"], 1);
    world.bare(Command::SetReplicas { replicas: 1, rise: true }).unwrap();
    assert_eq!(membership(&world).replicas, 1);
    world.add_server("c");
    assert_eq!(membership(&world).replicas, 3);
    world.bare(Command::SetReplicas { replicas: 2, rise: false }).unwrap();
    assert_eq!(membership(&world).replicas, 2, "a person decides");
    world.add_server("d");
    assert_eq!(membership(&world).replicas, 2, "pinned");
    assert!(matches!(world.bare(Command::SetReplicas { replicas: 0, rise: false }), Err(Refusal::Invalid(_))));
}

#[test]
fn a_decoded_membership_is_used_only_for_the_rows_it_was_decoded_from() {
    let mut world = World::new();
    world.put_chunks("k", &[1]);
    let mut twin = World::with(Box::new(MemoryStore::new()), &["a"], 1);
    // A machine that knows another state's membership applies to this one as a new machine does.
    std::mem::swap(&mut world.machine, &mut twin.machine);
    assert_eq!(world.put_chunks("k", &[2]).replicas_durable, 3);
}

#[test]
fn a_node_that_drains_leaves_the_ring_and_can_come_back() {
    let mut world = in_use(&["a", "b"]);
    let node = world.servers[1].node;
    let drain = |undo| Command::DrainNode { node, undo };
    assert_eq!(world.bare(drain(false)), Ok(CommandOutput::Epoch(Epoch(3))));
    let members = membership(&world);
    assert_eq!(members.nodes[&node].state, NodeState::Draining);
    assert!(members.ring().unwrap().zone_of(node).is_none());
    assert_eq!(world.bare(drain(false)), Ok(CommandOutput::Epoch(Epoch(3))), "once is enough");
    // A start does not bring it back by itself.
    let Server { volume, boot, .. } = world.servers[1];
    let Ok(CommandOutput::Boot { boot, .. }) = world.boot(node, "b", &[(volume, boot)], &[]) else { panic!() };
    world.bare(Command::ConfirmBoot { node, boot, volumes: vec![volume] }).unwrap();
    assert_eq!((membership(&world).nodes[&node].state, membership(&world).epoch()), (NodeState::Draining, Epoch(3)));
    assert_eq!(world.bare(drain(true)), Ok(CommandOutput::Epoch(Epoch(4))));
    assert!(membership(&world).ring().unwrap().zone_of(node).is_some());
}

#[test]
fn a_ring_never_becomes_smaller_than_the_copies_that_are_wanted() {
    let mut world = World::new();
    world.put_chunks("k", &[1]);
    let before = membership(&world);
    let node = world.servers[0].node;
    let refused = world.bare(Command::DrainNode { node, undo: false });
    assert_eq!(refused, Err(Refusal::TooFewNodes { left: 2, needed: 3 }));
    assert_eq!(membership(&world), before);
    assert_eq!(world.bare(Command::DrainNode { node: NodeId(9), undo: false }), Err(Refusal::NoSuchNode(NodeId(9))));
}

#[test]
fn only_a_node_out_of_the_ring_is_forgotten_and_then_for_ever() {
    let mut world = in_use(&["a", "b"]);
    let Server { node, volume, boot } = world.servers[1];
    let remove = Command::RemoveNode { node };
    assert_eq!(world.bare(remove.clone()), Err(Refusal::NodeInRing(node)));
    world.bare(Command::DrainNode { node, undo: false }).unwrap();
    assert_eq!(world.bare(remove.clone()), Ok(CommandOutput::Nothing));
    assert_eq!(membership(&world).nodes[&node].state, NodeState::Removed);
    assert!(!membership(&world).volume_is_live(node, volume, boot), "its receipts count no more");
    assert_eq!(world.bare(remove), Err(Refusal::NoSuchNode(node)));
    assert_eq!(world.bare(Command::DrainNode { node, undo: true }), Err(Refusal::NoSuchNode(node)));
    assert_eq!(world.boot(node, "b", &[(volume, boot)], &[]), Err(Refusal::NoSuchNode(node)));
}

#[test]
fn a_disk_is_drained_only_if_its_node_has_another_and_its_receipts_count_meanwhile() {
    let mut world = in_use(&["a", "b"]);
    let Server { node, volume, boot } = world.servers[0];
    let drain = |volume, undo| Command::DrainVolume { node, volume, undo };
    assert!(matches!(world.bare(drain(volume, false)), Err(Refusal::Invalid(_))));
    let Ok(CommandOutput::Boot { boot, new_volumes, .. }) = world.boot(node, "a", &[(volume, boot)], &["second"])
    else {
        panic!()
    };
    world.bare(Command::ConfirmBoot { node, boot, volumes: vec![volume, new_volumes[0]] }).unwrap();
    assert_eq!(world.bare(drain(volume, false)), Ok(CommandOutput::Nothing));
    assert!(membership(&world).volume_is_live(node, volume, boot));
    assert!(matches!(world.bare(drain(new_volumes[0], false)), Err(Refusal::Invalid(_))), "it is the last one now");
    assert!(world.boot(node, "a", &[(volume, boot), (new_volumes[0], boot)], &[]).is_ok());
    assert_eq!(world.bare(drain(volume, true)), Ok(CommandOutput::Nothing));
    assert_eq!(membership(&world).nodes[&node].volumes[&volume].state, VolumeState::Live);
    world.bare(Command::RetireVolume { node, volume, reason: "drained".to_owned() }).unwrap();
    assert_eq!(world.bare(drain(volume, true)), Err(Refusal::NoSuchVolume { node, volume }), "that is for ever");
}

#[test]
fn collection_is_paused_approved_and_given_its_grace_by_command() {
    use crate::store::key::{Collection, CollectionKey};
    let mut world = in_use(&["a"]);
    let row = |world: &World| world.view().row(&CollectionKey).unwrap().unwrap_or_default();
    let set = |paused, approve, read_grace_ms| Command::SetCollection { paused, approve, read_grace_ms };
    assert_eq!(row(&world), Collection::default());
    world.bare(set(Some(true), false, None)).unwrap();
    world.bare(set(None, true, Some(5_000))).unwrap();
    assert_eq!(row(&world), Collection { paused: true, approved: world.now, read_grace_ms: 5_000 });
    assert!(matches!(world.bare(set(None, false, Some(u64::MAX))), Err(Refusal::Invalid(_))));
    world.delete("k").unwrap();
    world.wait_ms(4_000);
    world.release();
    assert_eq!(world.references(1), 1);
    world.wait_ms(1_000);
    world.release();
    assert_eq!(world.references(1), 0);
}

/// An administrator's command.
fn asked(world: &mut World, command: Command) -> CommandResult {
    let judged = Some(AuthorizationSnapshot { at: world.now, tags: Vec::new(), ruling: Default::default() });
    world.entry(&[Envelope { session: None, command, judged }]).pop().unwrap()
}

#[test]
fn a_node_that_was_silent_is_known_apart_from_one_that_was_drained() {
    // Nothing is stored, so that no earlier rings are kept.
    let mut world = World::with(Box::new(MemoryStore::new()), &["a", "b", "c"], 1);
    let node = world.servers[1].node;
    let drain = |undo| Command::DrainNode { node, undo };
    let silent = |world: &World| world.view().row(&SilentKey).unwrap().unwrap_or_default();
    // Masters of the release before would not write that down.
    world.bare(drain(false)).unwrap();
    assert_eq!(silent(&world), []);
    world.bare(drain(true)).unwrap();
    world.bare(Command::SetLevel { level: 3 }).unwrap();
    world.bare(drain(false)).unwrap();
    assert_eq!(silent(&world), [node]);
    asked(&mut world, drain(false)).unwrap();
    assert_eq!(silent(&world), [], "somebody means it to go");
    asked(&mut world, drain(true)).unwrap();
    asked(&mut world, drain(false)).unwrap();
    assert_eq!(silent(&world), []);
    for end in [drain(true), Command::RemoveNode { node }] {
        asked(&mut world, drain(true)).unwrap();
        world.bare(drain(false)).unwrap();
        assert_eq!(silent(&world), [node]);
        asked(&mut world, end).unwrap();
        assert_eq!(silent(&world), []);
    }
}

#[test]
fn a_master_gets_the_roles_that_it_says_it_has_and_nobody_else_does() {
    let mut world = World::with(Box::new(MemoryStore::new()), &["a"], 1);
    let add = |world: &mut World, name: &str, roles| {
        let (id, expires) = (format!("token in place of {name}"), world.now.plus_ms(60_000));
        world.bare(Command::CreateJoinToken { id: id.clone(), secret_hash: [0; 32], expires }).unwrap();
        let (name, zone, address) = (name.to_owned(), "old".to_owned(), "http://node".to_owned());
        let join = Command::AddNode { name, zone, weight: 0, address, roles, join_token: Some(id) };
        let Ok(CommandOutput::Node(node)) = world.bare(join) else { panic!("not admitted") };
        let Ok(CommandOutput::Boot { boot, .. }) = world.boot(node, "old", &[], &[]) else { panic!("not started") };
        world.bare(Command::ConfirmBoot { node, boot, volumes: Vec::new() }).unwrap();
        node
    };
    let all = Roles { master: true, chunkserver: true, gateway: true };
    let more = |node| Command::ChangeSecret(Box::new(SecretChange::AddRoles { node, roles: all }));
    let gateway = add(&mut world, "gateway", Roles { gateway: true, ..Roles::default() });
    assert!(
        matches!(world.bare(more(gateway)), Err(Refusal::Invalid(reason)) if reason.contains("node gateway is no master"))
    );
    let master = add(&mut world, "master", Roles { master: true, ..Roles::default() });
    assert_eq!(world.bare(more(master)), Ok(CommandOutput::Nothing));
    assert_eq!(membership(&world).nodes[&master].roles, all);
    // It starts as a chunkserver that joins.
    let Ok(CommandOutput::Boot { boot, new_volumes, .. }) = world.boot(master, "new", &[], &["disk"]) else {
        panic!("not started")
    };
    world.bare(Command::ConfirmBoot { node: master, boot, volumes: new_volumes }).unwrap();
    assert_eq!(membership(&world).ring().unwrap().zone_of(master), Some("new"));
    let before = membership(&world);
    let less = SecretChange::AddRoles { node: master, roles: Roles { master: true, ..Roles::default() } };
    world.bare(Command::ChangeSecret(Box::new(less))).unwrap();
    assert_eq!(membership(&world), before, "a role that it has not now is not taken from it");
}

/// A join token for a node that takes the place of `replaces`, and its use.
fn join_in_place(world: &mut World, name: &str, replaces: NodeId) -> NodeId {
    let (id, expires) = (format!("token in place of {name}"), world.now.plus_ms(60_000));
    let token =
        SecretChange::AddJoinToken { id: id.clone(), sealed_secret: vec![1], expires, replaces: Some(replaces) };
    world.bare(Command::ChangeSecret(Box::new(token))).unwrap();
    let add = Command::AddNode {
        name: name.to_owned(),
        zone: "z".to_owned(),
        weight: 100,
        address: "http://node".to_owned(),
        roles: Roles { master: true, chunkserver: true, gateway: true },
        join_token: Some(id),
    };
    let Ok(CommandOutput::Node(node)) = world.bare(add.clone()) else { panic!("no node") };
    assert_eq!(world.bare(add), Ok(CommandOutput::Node(node)), "its answer was lost");
    node
}

#[test]
fn a_node_takes_the_place_and_the_name_of_another_in_one_change_of_the_ring() {
    let mut world = in_use(&["a", "b", "c"]);
    let old = world.servers[2].node;
    let new = join_in_place(&mut world, "node-3", old);
    let members = membership(&world);
    assert_eq!((members.nodes[&new].name.as_str(), members.nodes[&old].name.as_str()), ("node-3", "node-3-replaced"));
    assert_eq!(members.nodes[&old].state, NodeState::Live, "it may still come back");
    let before = members.epoch();
    let Ok(CommandOutput::Boot { boot, new_volumes, .. }) = world.boot(new, "z", &[], &["disk"]) else { panic!() };
    world.bare(Command::ConfirmBoot { node: new, boot, volumes: new_volumes }).unwrap();
    let members = membership(&world);
    assert_eq!((members.nodes[&old].state, members.epoch()), (NodeState::Draining, Epoch(before.0 + 1)));
    assert!(!members.nodes[&old].roles.master && members.nodes[&new].roles.master);
    assert_eq!(crate::query::replaced_nodes(world.view()).unwrap(), [(old, new)]);
}

#[test]
fn a_node_that_never_comes_back_is_forgotten_wherever_it_is_but_for_the_last() {
    let mut world = in_use(&["a", "b"]);
    let [one, other] = [0, 1].map(|index: usize| world.servers[index].node);
    assert_eq!(world.bare(Command::RemoveNode { node: one }), Err(Refusal::NodeInRing(one)));
    world.bare(Command::ForgetNode { node: one }).unwrap();
    let members = membership(&world);
    assert_eq!(members.nodes[&one].state, NodeState::Removed);
    assert!(members.ring().unwrap().members.iter().all(|member| member.node == other));
    assert!(matches!(world.bare(Command::ForgetNode { node: other }), Err(Refusal::Invalid(_))));
}

#[test]
fn a_new_run_of_a_node_ends_the_sessions_of_the_last_one() {
    let mut world = World::new();
    world.bare(Command::SetLevel { level: 3 }).unwrap();
    let node = world.servers[0].node;
    let mut open = |owner| match world.bare(Command::OpenSession { ttl_ms: 300_000, owner }) {
        Ok(CommandOutput::Session { session, .. }) => session,
        other => panic!("{other:?}"),
    };
    let (own, others) = (open(Caller::Node(node)), open(Caller::Node(NodeId(2))));
    world.boot(node, "a", &[], &[]).unwrap();
    assert_eq!(world.bare(Command::RenewSession { session: own }), Err(Refusal::SessionEnded));
    world.bare(Command::RenewSession { session: others }).unwrap();
    world.bare(Command::RenewSession { session: world.session }).unwrap();
}
