//! Clusters in which something is wrong, and what is done about it.

use super::*;
use cairn_common::chunk::ChunkAddress;
use cairn_common::ids::{BootCount, ClusterId, Generation, Stamp, VolumeId};
use cairn_common::membership::{Roles, Volume};
use cairn_common::ring::{Member, RingSpec};
use cairn_common::wire::master::VolumeReport;
use cairn_common::wire::repair::{ChunkTotals, UpkeepReport};

const LIMITS: SilenceLimits =
    SilenceLimits { down_after: Duration::from_secs(10), dead_after: Duration::from_secs(600) };

/// Nodes by silence in seconds and how far their upkeep is, all in the newest of `rings` rings.
struct Scene {
    membership: Membership,
    leading_for: Duration,
    lost: Vec<ChunkAddress>,
    left_silent: Vec<NodeId>,
    replaced: Vec<NodeId>,
    heartbeats: BTreeMap<NodeId, (u64, Heartbeat)>,
}

impl Scene {
    fn new(silences: &[u64], replicas: u8, rings: u64) -> Scene {
        let ids = || (1..=silences.len() as u32).map(NodeId);
        let node = |id: NodeId| Node {
            id,
            name: format!("node-{}", id.0),
            zone: format!("z{}", id.0),
            weight: 1,
            address: String::new(),
            roles: Roles { chunkserver: true, ..Roles::default() },
            state: NodeState::Live,
            boot: BootCount(1),
            volumes: [(
                VolumeId(7),
                Volume { state: VolumeState::Live, label: "disk-1".to_owned(), served: BootCount(1) },
            )]
            .into(),
        };
        let member = |node: NodeId| Member { node, zone: format!("z{}", node.0), weight: 1 };
        let ring = |epoch| RingSpec::new(Epoch(epoch), ids().map(member).collect());
        let membership = Membership {
            cluster: ClusterId([1; 16]),
            generation: Generation(1),
            revision: 1,
            nodes: ids().map(|id| (id, node(id))).collect(),
            rings: (1..=rings).map(ring).collect(),
            replicas,
            replicas_rise: false,
            voters: cairn_common::limits::VOTERS_DEFAULT,
        };
        let volume = VolumeReport {
            volume: VolumeId(7),
            label: "disk-1".to_owned(),
            capacity_bytes: 100,
            used_bytes: 40,
            free_bytes: 60,
            chunks: 4,
            damaged: 0,
            fault: None,
            draining: false,
            slow: false,
            oldest_slot_ms: 0,
        };
        let heartbeat = |silence: u64| {
            let upkeep =
                UpkeepReport { complete: Epoch(rings), emptied: Epoch(rings), round_ms: 1, ..UpkeepReport::default() };
            (
                silence,
                Heartbeat { boot: BootCount(1), volumes: vec![volume.clone()], upkeep, state: Default::default() },
            )
        };
        let heartbeats = ids().zip(silences).map(|(id, silence)| (id, heartbeat(*silence))).collect();
        Scene {
            membership,
            heartbeats,
            leading_for: Duration::from_secs(10_000),
            lost: Vec::new(),
            left_silent: Vec::new(),
            replaced: Vec::new(),
        }
    }

    fn upkeep(&mut self, node: u32) -> &mut UpkeepReport {
        &mut self.heartbeats.get_mut(&NodeId(node)).unwrap().1.upkeep
    }

    fn facts(&self) -> ClusterFacts<'_> {
        let heard = self.heartbeats.iter().map(|(node, (silence, heartbeat))| {
            (*node, NodeReport { silent_for: Duration::from_secs(*silence), heartbeat })
        });
        ClusterFacts {
            heard: heard.collect(),
            ring_seen_ms: 0,
            leading_for: self.leading_for,
            lost: &self.lost,
            left_silent: &self.left_silent,
            replaced: &self.replaced,
            quarantined: BTreeMap::new(),
            widest_code: None,
        }
    }

    fn decide(&self) -> Decision {
        self.decide_after(&mut FinishedMoves::default())
    }

    fn decide_after(&self, moves: &mut FinishedMoves) -> Decision {
        decide(&self.membership, &self.facts(), moves, LIMITS)
    }

    fn room_without(&self, node: u32) -> DrainSpace {
        DrainSpace::without(&self.membership, &self.facts(), LIMITS, &self.membership.nodes[&NodeId(node)])
    }

    fn alarm(&self) -> String {
        self.decide().alarms.join("\n")
    }
}

#[test]
fn a_node_that_is_silent_for_long_leaves_the_ring_if_the_others_can_do_without_it() {
    assert_eq!(Scene::new(&[0, 0, 0, 599], 3, 1).decide(), Decision::default());
    assert_eq!(Scene::new(&[0, 0, 0, 600], 3, 1).decide().drain, Some(NodeId(4)));
    let mut unheard = Scene::new(&[0, 0, 0, 0], 3, 1);
    unheard.heartbeats.remove(&NodeId(4));
    assert_eq!(unheard.decide().drain, Some(NodeId(4)), "never heard of since this leader leads");
}

#[test]
fn with_too_few_nodes_left_it_stays_and_someone_is_told() {
    let three = Scene::new(&[0, 0, 600], 3, 1);
    assert_eq!(three.decide().drain, None);
    assert!(three.alarm().contains("node-3") && three.alarm().contains("3 replicas are required"), "{}", three.alarm());
    let half = Scene::new(&[0, 0, 0, 600, 600, 20], 2, 1);
    assert_eq!(half.decide().drain, None);
    assert!(half.alarm().contains("only 3 of 6 nodes are up"), "{}", half.alarm());
    let mut full = Scene::new(&[0, 0, 0, 600], 3, 1);
    full.heartbeats.values_mut().for_each(|(_, heartbeat)| heartbeat.volumes[0].free_bytes = 13);
    assert_eq!(full.decide().drain, None);
    assert!(full.alarm().contains("lack the free space"), "{}", full.alarm());
}

#[test]
fn nodes_leave_one_at_a_time() {
    let mut scene = Scene::new(&[0, 0, 0, 0, 0, 0, 700, 650], 3, 1);
    assert_eq!(scene.decide().drain, Some(NodeId(7)), "one of them");
    scene.membership.nodes.get_mut(&NodeId(7)).unwrap().state = NodeState::Draining;
    let members = scene.membership.rings[0].members.clone();
    scene.membership.rings.push(RingSpec::new(Epoch(2), members));
    assert_eq!(scene.decide().drain, None, "the first is being made up for");
    (1..=6).for_each(|node| scene.upkeep(node).complete = Epoch(2));
    assert_eq!(scene.decide().drain, Some(NodeId(8)), "the second never finishes that ring");
    scene.membership.rings.remove(0);
    assert_eq!(scene.decide().drain, Some(NodeId(8)));
}

#[test]
fn a_dead_node_leaves_however_many_moves_are_unfinished() {
    let mut scene = Scene::new(&[0, 0, 0, 0, 700], 3, EPOCHS_KEPT_MAX as u64 + 1);
    scene.upkeep(5).complete = Epoch(1);
    assert_eq!((scene.decide().drain, scene.decide().retire_before), (None, Some(Epoch(2))));
    scene.membership.rings.remove(0);
    assert_eq!((scene.decide().drain, scene.decide().retire_before), (Some(NodeId(5)), None));
}

#[test]
fn earlier_rings_go_when_every_node_of_the_newest_has_said_that_it_is_complete() {
    let mut scene = Scene::new(&[0, 0, 0], 3, 2);
    assert_eq!(scene.decide().retire_before, Some(Epoch(2)));
    scene.upkeep(2).complete = Epoch(1);
    assert_eq!(scene.decide().retire_before, None);
    scene.upkeep(2).complete = Epoch(2);
    scene.heartbeats.get_mut(&NodeId(3)).unwrap().0 = 10;
    assert_eq!(scene.decide().retire_before, Some(Epoch(2)), "it had finished before it fell silent");
    assert_eq!(Scene::new(&[0, 0, 0], 3, 1).decide().retire_before, None);
}

#[test]
fn whatever_needs_a_person_is_a_line_that_says_what_to_do() {
    let mut scene = Scene::new(&[0, 0, 0, 0], 3, 1);
    assert_eq!(scene.alarm(), "");
    scene.upkeep(1).fused = Stamp(5);
    assert!(scene.alarm().contains("cairn admin collect run"), "{}", scene.alarm());
    scene.upkeep(1).fused = Stamp::ZERO;
    scene.upkeep(2).lost = vec![ChunkAddress::of(cairn_common::ids::Domain(1), b"x")];
    assert!(scene.alarm().contains("damaged: 1 chunks"), "{}", scene.alarm());
    scene.upkeep(2).lost.clear();
    scene.heartbeats.get_mut(&NodeId(3)).unwrap().1.volumes[0].fault = Some("EIO".to_owned());
    assert!(scene.alarm().contains("disk disk-1 of node-3 is out of service: EIO"), "{}", scene.alarm());
    scene.heartbeats.get_mut(&NodeId(3)).unwrap().1.volumes[0].fault = None;
    scene.membership.nodes.get_mut(&NodeId(4)).unwrap().state = NodeState::Draining;
    assert!(scene.alarm().contains("node-4 is drained: it can be unplugged"), "{}", scene.alarm());
    scene.left_silent.push(NodeId(4));
    let alarm = scene.alarm();
    assert!(alarm.contains("is back") && alarm.contains("node drain node-4 --undo"), "nobody drained it: {alarm}");
    scene.heartbeats.get_mut(&NodeId(4)).unwrap().0 = 600;
    let alarm = scene.alarm();
    assert!(alarm.contains("Start it") && alarm.contains("node drain node-4 --undo"), "{alarm}");
    scene.left_silent.clear();
    scene.upkeep(4).emptied = Epoch(0);
    scene.upkeep(4).unreferenced = ChunkTotals { chunks: 1, bytes: 30 };
    assert!(scene.alarm().contains("node rm node-4 --force"), "the others have all: {}", scene.alarm());
    scene.heartbeats.get_mut(&NodeId(4)).unwrap().0 = 0;
    scene.upkeep(1).missing = ChunkTotals { chunks: 2, bytes: 20 };
    assert!(scene.alarm().contains("to go; the others still fetch 2"), "{}", scene.alarm());
}

#[test]
fn a_node_goes_only_if_those_that_are_up_have_room_for_what_it_holds() {
    let mut scene = Scene::new(&[0, 0, 0, 20], 2, 1);
    assert_eq!(scene.room_without(1), DrainSpace { held: 40, free: 120 }, "a silent node takes nothing");
    for node in [2, 3] {
        scene.heartbeats.get_mut(&NodeId(node)).unwrap().1.volumes[0].free_bytes = 19;
    }
    assert!(!scene.room_without(1).is_enough());
    // A node that has not reported to a new leader still holds its share.
    scene.heartbeats.remove(&NodeId(4));
    scene.membership.nodes.get_mut(&NodeId(4)).unwrap().weight = 3;
    assert_eq!(scene.room_without(4), DrainSpace { held: 120, free: 60 + 19 + 19 });
    assert_eq!(scene.decide().drain, None);
}

#[test]
fn a_new_leader_waits_for_every_node_before_it_judges_their_room() {
    let mut scene = Scene::new(&[0, 0, 0], 2, 1);
    scene.heartbeats.remove(&NodeId(2));
    scene.leading_for = Duration::from_secs(3);
    assert_eq!(scene.facts().unheard(&scene.membership, LIMITS).as_deref(), Some("node-2"));
    scene.leading_for = LIMITS.down_after;
    assert_eq!(scene.facts().unheard(&scene.membership, LIMITS), None, "it is down");
}

#[test]
fn lost_chunks_are_kept_in_mind_until_every_owner_that_is_up_has_looked() {
    let chunk = |n: u8| ChunkAddress::of(cairn_common::ids::Domain(1), &[n]);
    let mut known = vec![chunk(1), chunk(2)];
    known.sort();
    let mut scene = Scene::new(&[0, 0, 0], 3, 1);
    assert_eq!(scene.decide().lost, None);
    scene.upkeep(1).lost = vec![chunk(2), chunk(1)];
    scene.upkeep(2).lost = vec![chunk(1)];
    assert_eq!(scene.decide().lost, Some(known.clone()));
    scene.lost = known;
    assert_eq!(scene.decide().lost, None, "that is known");
    (scene.upkeep(1).lost, scene.upkeep(2).lost) = (Vec::new(), Vec::new());
    scene.upkeep(3).round_ms = 0;
    assert_eq!(scene.decide().lost, None, "one has just started and knows nothing yet");
    scene.upkeep(3).round_ms = 1;
    assert_eq!(scene.decide().lost, Some(Vec::new()));
}

#[test]
fn a_node_that_was_replaced_is_forgotten_when_the_others_have_all_that_it_held() {
    let mut scene = Scene::new(&[0, 0, 0, 900], 3, 2);
    scene.replaced = vec![NodeId(4)];
    scene.membership.nodes.get_mut(&NodeId(4)).unwrap().state = NodeState::Draining;
    let members = scene.membership.rings[1].members.iter().filter(|member| member.node != NodeId(4)).cloned().collect();
    scene.membership.rings[1] = RingSpec::new(Epoch(2), members);
    scene.upkeep(1).complete = Epoch(1);
    scene.upkeep(4).emptied = Epoch(0);
    assert_eq!(scene.decide().forget, None, "the others still fetch");
    scene.membership.rings.remove(0);
    assert_eq!(scene.decide().forget, None, "node 1 may have lost a disk since the ring was retired");
    scene.upkeep(1).complete = Epoch(2);
    scene.heartbeats.get_mut(&NodeId(2)).unwrap().0 = 10;
    assert_eq!(scene.decide().forget, None, "what a silent node said may not be so any more");
    scene.heartbeats.get_mut(&NodeId(2)).unwrap().0 = 0;
    assert_eq!(scene.decide().forget, Some(NodeId(4)));
    scene.lost = vec![ChunkAddress::of(cairn_common::ids::Domain(1), &[1])];
    assert_eq!(scene.decide().forget, None, "it may have what nobody else has");
    scene.lost.clear();
    scene.replaced.clear();
    assert_eq!(scene.decide().forget, None, "nobody replaced it");
}

#[test]
fn room_is_that_of_the_disks_that_take_new_chunks() {
    let mut scene = Scene::new(&[0, 0, 0], 3, 1);
    let room = |scene: &Scene| DiskRoom::of(&scene.membership, &scene.facts(), LIMITS);
    scene.upkeep(3).collected.bytes = 5;
    assert_eq!(room(&scene), Some(DiskRoom { free: 180, capacity: 300, collected: 5 }));
    assert_eq!(room(&scene).unwrap().free_percent(), 60);
    scene.heartbeats.get_mut(&NodeId(1)).unwrap().1.volumes[0].fault = Some("broken".to_owned());
    scene.heartbeats.get_mut(&NodeId(2)).unwrap().0 = 5000;
    assert_eq!(room(&scene), Some(DiskRoom { free: 60, capacity: 100, collected: 5 }));
    scene.heartbeats.remove(&NodeId(3));
    scene.leading_for = Duration::from_secs(3);
    assert_eq!(room(&scene), None, "not all have told yet");
}

#[test]
fn copies_that_share_a_zone_are_told() {
    let mut scene = Scene::new(&[0, 0, 0], 3, 1);
    let mut members = scene.membership.rings[0].members.clone();
    members[2].zone = members[1].zone.clone();
    scene.membership.rings = vec![RingSpec::new(Epoch(1), members.clone())];
    assert!(scene.alarm().contains("3 replicas share a zone, for the nodes are in 2"), "{}", scene.alarm());
    scene.membership.replicas = 2;
    assert_eq!(scene.alarm(), "");
    scene.membership.replicas = 3;
    members.iter_mut().for_each(|member| member.zone = "z".to_owned());
    scene.membership.rings = vec![RingSpec::new(Epoch(1), members)];
    assert_eq!(scene.alarm(), "", "there are no zones to speak of");
}

#[test]
fn a_disk_that_is_to_be_taken_out_is_retired_when_its_node_says_that_it_is_empty() {
    let mut scene = Scene::new(&[0, 0, 0], 3, 1);
    let report = |scene: &mut Scene, chunks, draining| {
        let report = &mut scene.heartbeats.get_mut(&NodeId(2)).unwrap().1.volumes[0];
        (report.chunks, report.draining) = (chunks, draining);
    };
    report(&mut scene, 0, true);
    assert_eq!(scene.decide().emptied, [], "nobody asked for it");
    scene.membership.nodes.get_mut(&NodeId(2)).unwrap().volumes.get_mut(&VolumeId(7)).unwrap().state =
        VolumeState::Draining;
    report(&mut scene, 0, false);
    assert_eq!(scene.decide().emptied, [], "it may yet get chunks");
    assert!(scene.alarm().contains("disk disk-1 of node-2 begins draining"), "{}", scene.alarm());
    report(&mut scene, 3, true);
    assert_eq!(scene.decide().emptied, []);
    assert!(scene.alarm().contains("disk disk-1 of node-2 is draining: 3 chunks to go"), "{}", scene.alarm());
    for quarantined in [2, 3] {
        let facts = ClusterFacts { quarantined: [(VolumeId(7), quarantined)].into(), ..scene.facts() };
        let alarms = decide(&scene.membership, &facts, &mut FinishedMoves::default(), LIMITS).alarms;
        assert_eq!(alarms.concat().contains("all in quarantine"), quarantined == 3);
    }
    report(&mut scene, 0, true);
    assert_eq!(scene.decide().emptied, [(NodeId(2), VolumeId(7))]);
}

#[test]
fn a_drain_shows_no_number_from_before_it_began() {
    let mut scene = Scene::new(&[0, 0, 0, 0], 3, 2);
    scene.membership.nodes.get_mut(&NodeId(4)).unwrap().state = NodeState::Draining;
    *scene.upkeep(4) = UpkeepReport { complete: Epoch(1), ..UpkeepReport::default() };
    assert!(scene.alarm().contains("node-4 begins draining"), "{}", scene.alarm());
    scene.upkeep(4).complete = Epoch(2);
    scene.upkeep(4).unreferenced.add(30);
    assert!(scene.alarm().contains("node-4 is draining: 4 chunks to go"), "{}", scene.alarm());
}

#[test]
fn a_name_is_one_word_in_every_command_of_an_alarm() {
    let mut scene = Scene::new(&[0, 0, 0, 0], 3, 1);
    let node = scene.membership.nodes.get_mut(&NodeId(4)).unwrap();
    (node.name, node.state) = ("a$(b)".to_owned(), NodeState::Draining);
    let report = &mut scene.heartbeats.get_mut(&NodeId(4)).unwrap().1.volumes[0];
    (report.label, report.slow) = ("my disk".to_owned(), true);
    let mut alarms = scene.alarm();
    assert!(alarms.contains("disk drain 'a$(b)' 'my disk'`"), "{alarms}");
    for (silence, left_silent) in [(0, true), (600, true), (600, false)] {
        scene.heartbeats.get_mut(&NodeId(4)).unwrap().0 = silence;
        scene.left_silent = Vec::from_iter(left_silent.then_some(NodeId(4)));
        alarms += &scene.alarm();
    }
    let commands: Vec<&str> = alarms
        .split('`')
        .skip(1)
        .step_by(2)
        .filter(|command| *command != "cairn admin damaged --unavailable")
        .collect();
    assert!(commands.len() > 8 && commands.iter().all(|command| command.contains(" 'a$(b)'")), "{commands:?}");
}

#[test]
fn a_dead_disk_is_an_alarm_for_as_long_as_its_node_has_it() {
    let mut scene = Scene::new(&[0, 0, 0], 3, 1);
    let disk = scene.membership.nodes.get_mut(&NodeId(2)).unwrap().volumes.get_mut(&VolumeId(7)).unwrap();
    disk.state = VolumeState::Retired;
    assert_eq!(scene.decide().alarms, [""; 0], "it was drained");
    scene.heartbeats.get_mut(&NodeId(2)).unwrap().1.volumes[0].fault = Some("it burnt".to_owned());
    assert!(scene.alarm().contains("disk disk-1 of node-2 is out of service for good: it burnt"), "{}", scene.alarm());
}

#[test]
fn fewer_nodes_than_replicas_are_an_alarm() {
    assert!(Scene::new(&[0, 0], 3, 1).alarm().contains("3 replicas are required, and the ring has only 2"));
}

#[test]
fn a_chunk_that_only_dead_nodes_have_does_not_keep_the_next_one_in_the_ring() {
    let drained = |rings: u64, round_ms: u64, bytes: u64| {
        let mut scene = Scene::new(&[0, 0, 0, 0, 0, 2_000, 2_000], 2, rings);
        scene.membership.nodes.get_mut(&NodeId(6)).unwrap().state = NodeState::Draining;
        *scene.upkeep(1) =
            UpkeepReport { round_ms, missing: ChunkTotals { chunks: 1, bytes }, ..UpkeepReport::default() };
        scene.decide().drain
    };
    assert_eq!(drained(2, 1, 1), None, "node 1 is still fetching");
    assert_eq!(drained(4, 601_000, 1), Some(NodeId(7)));
    assert_eq!(drained(5, 601_000, 1), None, "too many rings are unfinished");
    assert_eq!(drained(2, 601_000, 50), None, "it may need its space");
}

#[test]
fn rings_are_retired_although_the_nodes_are_never_complete_together() {
    let mut moves = FinishedMoves::default();
    let mut retired = |rings: u64, doubting: u32, chunks: u64| {
        let mut scene = Scene::new(&[0, 0, 0], 3, rings);
        *scene.upkeep(doubting) = UpkeepReport { missing: ChunkTotals { chunks, bytes: 0 }, ..UpkeepReport::default() };
        scene.decide_after(&mut moves).retire_before
    };
    assert_eq!(retired(2, 1, 0), None);
    assert_eq!(retired(2, 2, 5), None, "node 2 has lost chunks since");
    assert_eq!(retired(2, 2, 0), None, "its next round has only begun");
    assert_eq!(retired(2, 3, 0), Some(Epoch(2)));
    assert_eq!(retired(3, 1, 0), None, "node 1 has finished an earlier ring only");
}

#[test]
fn nobody_is_told_to_forget_a_silent_node_while_another_is_silent_or_in_doubt() {
    let is_advised = |silence: u64, complete: u64| {
        let mut scene = Scene::new(&[silence, 0, 0, 900], 1, 1);
        scene.membership.nodes.get_mut(&NodeId(4)).unwrap().state = NodeState::Draining;
        (scene.upkeep(4).emptied, scene.upkeep(1).complete) = (Epoch(0), Epoch(complete));
        scene.alarm().contains("node rm node-4")
    };
    assert_eq!([is_advised(0, 1), is_advised(10, 1), is_advised(0, 0)], [true, false, false]);
}

#[test]
fn an_earlier_word_counts_while_a_node_drains_and_not_after_the_loss_of_a_disk() {
    let (mut scene, mut moves) = (Scene::new(&[0, 0, 0], 1, 2), FinishedMoves::default());
    scene.decide_after(&mut moves);
    scene.upkeep(1).complete = Epoch(0);
    scene.membership.nodes.get_mut(&NodeId(3)).unwrap().state = NodeState::Draining;
    scene.upkeep(3).emptied = Epoch(0);
    assert_eq!(scene.decide_after(&mut moves).retire_before, Some(Epoch(2)));
    scene.heartbeats.get_mut(&NodeId(1)).unwrap().1.volumes[0].fault = Some("EIO".to_owned());
    assert_eq!(scene.decide_after(&mut moves).retire_before, None);
}

#[test]
fn a_silent_node_that_holds_up_a_drain_is_to_be_replaced_which_keeps_its_last_replicas() {
    let mut scene = Scene::new(&[20, 0, 0], 1, 2);
    scene.membership.nodes.get_mut(&NodeId(3)).unwrap().state = NodeState::Draining;
    assert!(scene.alarm().ends_with("start it, or replace it"), "{}", scene.alarm());
}

#[test]
fn an_emptied_node_is_neither_called_drained_nor_forgotten_while_a_chunk_is_lost() {
    for is_lost in [false, true] {
        let mut scene = Scene::new(&[0, 0, 0, 0], 1, 1);
        scene.membership.nodes.get_mut(&NodeId(4)).unwrap().state = NodeState::Draining;
        scene.upkeep(1).lost.extend(is_lost.then(|| ChunkAddress::of(cairn_common::ids::Domain(1), &[1])));
        assert_eq!(scene.alarm().contains("is drained"), !is_lost, "{}", scene.alarm());
        scene.replaced = vec![NodeId(4)];
        assert_eq!(scene.decide().forget.is_some(), !is_lost);
    }
}
