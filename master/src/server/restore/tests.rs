use super::*;
use crate::store::MemoryStore;
use cairn_common::ids::ClusterId;
use cairn_common::ring::{Member, RingSpec};
use cairn_common::seam::must_fail_without;

const STAMP: Stamp = Stamp(5 << 30);

fn node(id: u32, roles: Roles) -> Node {
    Node {
        id: NodeId(id),
        name: format!("n{id}"),
        zone: "z".to_owned(),
        weight: 1,
        address: format!("http://n{id}"),
        roles,
        state: NodeState::Live,
        boot: BootCount(7),
        volumes: BTreeMap::new(),
    }
}

/// A state with a combined node, a master and a chunkserver, and what a restore of it for `master` changes.
fn restored(master: &RestoredMaster) -> (Membership, MemoryStore, Restored) {
    restored_at(master, 0, 0)
}

/// The same with the times of the backup and of the restore.
fn restored_at(master: &RestoredMaster, made_ms: u64, now_ms: u64) -> (Membership, MemoryStore, Restored) {
    restored_from(STAMP, master, made_ms, now_ms)
}

/// The same with the stamp of the backup.
fn restored_from(
    stamp: Stamp,
    master: &RestoredMaster,
    made_ms: u64,
    now_ms: u64,
) -> (Membership, MemoryStore, Restored) {
    let (only_master, only_chunks) = (
        Roles { master: true, chunkserver: false, gateway: false },
        Roles { master: false, chunkserver: true, gateway: false },
    );
    let all = Roles { master: true, chunkserver: true, gateway: true };
    let members = [1, 3].map(|id| Member { node: NodeId(id), zone: "z".to_owned(), weight: 1 });
    let before = Membership {
        cluster: ClusterId([1; 16]),
        generation: Generation(1),
        revision: 9,
        nodes: [node(1, all), node(2, only_master), node(3, only_chunks)].map(|node| (node.id, node)).into(),
        rings: vec![RingSpec::new(Epoch(4), members.to_vec())],
        replicas: 2,
        replicas_rise: false,
        voters: 3,
    };
    let store = MemoryStore::default();
    let mut batch = WriteBatch::new();
    put(&mut batch, &MembershipKey, &before);
    put(&mut batch, &MembershipStampKey, &stamp);
    put(&mut batch, &ClockKey, &stamp);
    store.write(&batch, &Position::default()).unwrap();
    let header = BackupHeader::new(before.cluster, (Generation(1), Generation(1)), stamp, made_ms, [0; 32]);
    let (batch, restored) = begin_generation(&store, &header, master, now_ms).unwrap();
    store.write(&batch, &Position::default()).unwrap();
    (before, store, restored)
}

fn new() -> RestoredMaster {
    RestoredMaster::New("new".to_owned())
}

#[test]
fn a_new_generation_goes_on_above_all_that_was_given_out() {
    let (before, store, restored) = restored(&new());
    let view: &dyn MetaView = &store;
    let after = view.row(&MembershipKey).unwrap().unwrap();
    assert!(restored.stamp.0 >= STAMP.0 + STAMPS, "{:?} follows {STAMP:?}", restored.stamp);
    assert_eq!(view.row(&ClockKey).unwrap(), Some(restored.stamp));
    assert_eq!((restored.membership.generation, after.generation), (Generation(2), Generation(2)));
    assert!(after.revision > before.revision + 1000 && after.epoch().0 > before.epoch().0 + 1000);
    assert_eq!(after.rings[0], before.rings[0], "readers still find what lies where it was");
    for old in before.nodes.values() {
        let now = &after.nodes[&old.id];
        assert!(now.boot.0 > old.boot.0 + 1000, "no receipt of a run before counts");
        assert_eq!(now.volumes, old.volumes, "every disk that served since is known");
    }
    assert!(restored.node.0 > 1000, "numbers of nodes that joined since are not given out again");
    assert!(view.row(&CollectionKey).unwrap().unwrap().paused, "nothing is removed before somebody looked");
}

#[test]
fn a_restore_that_does_not_go_on_above_is_noticed() {
    must_fail_without("restore-without-gap", a_new_generation_goes_on_above_all_that_was_given_out);
}

#[test]
fn the_new_master_is_alone_and_the_lost_ones_are_gone() {
    let (_, store, made) = restored(&new());
    let view: &dyn MetaView = &store;
    let after = view.row(&MembershipKey).unwrap().unwrap();
    let masters: Vec<NodeId> = after.nodes.values().filter(|node| node.roles.master).map(|node| node.id).collect();
    assert_eq!(masters, [made.node]);
    assert_eq!(view.row(&RaftMembersKey).unwrap(), Some(members_of_one(made.node)));
    assert_eq!(after.nodes[&NodeId(2)].state, NodeState::Removed, "it was nothing but a master");
    assert_eq!(after.nodes[&NodeId(1)].state, NodeState::Live, "it still has its chunks");
    let (_, _, made) = restored(&RestoredMaster::New("n3".to_owned()));
    assert_eq!(made.name, format!("n3-{}", made.node.0), "a node that is still there has that name");
    let (_, _, made) = restored(&RestoredMaster::Again("n3".to_owned()));
    assert_eq!((made.node, made.name.as_str()), (NodeId(3), "n3"), "its disks are those of that node");
    let (_, store, made) = restored(&RestoredMaster::Known { id: NodeId(1), name: String::new() });
    let view: &dyn MetaView = &store;
    let after = view.row(&MembershipKey).unwrap().unwrap();
    assert_eq!(made.node, NodeId(1));
    assert!(after.nodes[&NodeId(1)].roles.master && after.nodes[&NodeId(1)].roles.chunkserver);
}

#[test]
fn a_restore_finishes_no_upgrade_and_refuses_a_later_release() {
    let (before, store, _) = restored(&new());
    let header = BackupHeader::new(before.cluster, (Generation(1), Generation(1)), STAMP, 0, [0; 32]);
    let restore_at = |level: u16| {
        let mut batch = WriteBatch::new();
        put(&mut batch, &LevelKey, &level);
        store.write(&batch, &Position::default()).unwrap();
        let (batch, _) = begin_generation(&store, &header, &new(), 0)?;
        store.write(&batch, &Position::default()).unwrap();
        Ok((&store as &dyn MetaView).row(&LevelKey).unwrap().unwrap())
    };
    assert_eq!(restore_at(2).unwrap(), LEVEL_OF_0_2_0, "no master is left that knows less");
    assert_eq!(restore_at(LEVEL_OF_0_2_0).unwrap(), LEVEL_OF_0_2_0, "chunkservers and gateways may know no more");
    assert_eq!(restore_at(feature_level()).unwrap(), feature_level());
    assert!(matches!(restore_at(feature_level() + 1), Err(RestoreError::LaterRelease(_))));
}

#[test]
fn a_second_restore_of_one_backup_goes_on_above_the_first() {
    let made_ms = SECONDS_FROM_MS + 86_400_000;
    let [first, second] = [1_000, 61_000].map(|later_ms| restored_at(&new(), made_ms, made_ms + later_ms).2);
    let (was, is) = (&first.membership, &second.membership);
    assert!(second.stamp.0 > first.stamp.0 + 1_000_000);
    assert!(second.node.0 > first.node.0 + 50, "nodes may have joined in between");
    assert!(is.nodes[&NodeId(3)].boot.0 > was.nodes[&NodeId(3)].boot.0 + 50, "disks have served in between");
    assert!(is.revision > was.revision + 50 && is.epoch().0 > was.epoch().0 + 50);
}

#[test]
fn restores_in_a_row_do_not_add_up_to_an_alarm_about_the_time() {
    let mut stamp = Stamp::from_ms(SECONDS_FROM_MS);
    for minute in 0..10 {
        let made_ms = SECONDS_FROM_MS + minute * 60_000;
        let next = restored_from(stamp, &new(), made_ms, made_ms + 1_000).2.stamp;
        assert!(next.0 > stamp.0 + 1_000_000_000 && next.ms() < made_ms + 25 * 60_000, "restore {minute}");
        stamp = next;
    }
}

#[test]
fn a_clock_that_is_years_ahead_does_not_become_the_time_of_the_cluster() {
    let (_, _, made) = restored_at(&new(), SECONDS_FROM_MS, 3 * SECONDS_FROM_MS);
    assert_eq!(made.stamp.ms(), SECONDS_FROM_MS + TIME_AHEAD_MAX_MS);
}

#[test]
fn the_master_may_be_a_node_that_joined_after_the_backup_or_was_only_a_master() {
    let (_, _, made) = restored(&RestoredMaster::Known { id: NodeId(9_000), name: "late".to_owned() });
    assert_eq!((made.node, made.name.as_str()), (NodeId(9_000), "late"));
    assert!(made.membership.nodes.keys().any(|id| id.0 > 10_000), "others may have joined after it");
    let (_, _, made) = restored(&RestoredMaster::Again("n2".to_owned()));
    assert_eq!((made.node, made.membership.nodes[&made.node].state), (NodeId(2), NodeState::Live));
}

#[test]
fn of_two_restores_the_later_one_supersedes_the_other_and_both_the_masters_before() {
    let made_ms = SECONDS_FROM_MS + 86_400_000;
    let (before, _, first) = restored_at(&new(), made_ms, made_ms + 1_000);
    let (first, second) = (first.membership, restored_at(&new(), made_ms, made_ms + 61_000).2.membership);
    assert!(first.is_restored_since(&before) && second.is_restored_since(&before) && second.is_restored_since(&first));
    assert!(!before.is_restored_since(&first) && !first.is_restored_since(&second));
    let changed = Membership { revision: first.revision + 1, ..first.clone() };
    assert!(!changed.is_restored_since(&first));
    let [was, is] = [1_000, 61_000].map(|later_ms| first_entry(made_ms + later_ms));
    assert!(is.0 > was.0 + 60 * 10_000 && is.1 > was.1 + 50, "the first has written entries and held elections");
}
