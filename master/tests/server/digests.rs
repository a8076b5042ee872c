//! A master whose state is not that of the others.

use super::members::{Member, add_member, bind, serve, until};
use super::{Talk, admin, ask, bucket, commit, config, read, seams, start_at};
use cairn_common::ids::NodeId;
use cairn_common::name::FilePath;
use cairn_common::wire::command::Command;
use cairn_common::wire::master::{Caller, MasterError, MasterReply, MasterRequest};
use cairn_master::MasterServer;
use cairn_master::store::{
    KeyRange, MetaStore as _, MetaView as _, RocksMemory, RocksStore, ScanDirection, Table, WriteBatch,
};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// Repeats a call with each member in turn until one serves it: elections can happen at any time.
async fn served<T>(group: &[Member], call: impl AsyncFn(&MasterServer) -> Result<T, MasterError>) -> T {
    for member in group.iter().cycle().take(6000) {
        if let Ok(answer) = call(&member.server).await {
            return answer;
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    panic!("no member serves");
}

/// The database that a master's directory uses.
fn current_state(data: &Path) -> PathBuf {
    let named: serde_json::Value =
        serde_json::from_slice(&std::fs::read(data.join("master/state.current")).unwrap()).unwrap();
    data.join(format!("master/state-{}", named["number"]))
}

/// Copies the directory of a stopped master; `false`: it has changed meanwhile. Its database is still open, and work that had begun, such as a
/// compaction or a change of options, replaces files.
pub(super) fn copy_at_rest(from: &Path, to: &Path) -> bool {
    let _may_be_missing = std::fs::remove_dir_all(to);
    let run = |program: &str, flag: &str| {
        std::process::Command::new(program).arg(flag).args([from, to]).status().unwrap().success()
    };
    run("cp", "-a") && run("diff", "-rq")
}

/// Deletes the row of the first file, as a fault in applying would have.
fn lose_a_file(data: &Path) {
    let store = RocksStore::open(&current_state(data), &RocksMemory::new(1 << 20, 1 << 20)).unwrap();
    let mut batch = WriteBatch::new();
    let cursor = store.scan(Table::Current, KeyRange::default(), ScanDirection::Forward).unwrap();
    batch.delete(Table::Current, cursor.row().unwrap().0);
    let at = store.applied().unwrap();
    store.write(&batch, &at.after(at.index, at.term, at.stamp, &batch)).unwrap();
    store.flush().unwrap();
}

async fn an_outvoted_master_takes_over_the_state(leads: bool) {
    let folders: Vec<_> = (0..4).map(|_| tempfile::tempdir().unwrap()).collect();
    let (listener, address) = bind().await;
    let mut group = vec![serve(&start_at(folders[0].path(), &address).await, listener)];
    let lost = FilePath::new("photos", "lost").unwrap();
    let mut talk = Talk::open(&group[0].server, admin()).await;
    talk.say(bucket("photos")).await.unwrap();
    talk.say(commit(&lost, b"kept by the others")).await.unwrap();
    for node in [2, 3] {
        group.push(add_member(&group[0].server, folders[node as usize - 1].path(), node).await);
    }
    let is_settled = async |server: &MasterServer| match ask(server, &admin(), MasterRequest::Masters).await? {
        MasterReply::Masters(masters) if masters.settled && group[2].server.status().applied > 0 => Ok(()),
        _ => Err(MasterError::Unknown),
    };
    served(&group, is_settled).await;

    // The third comes back from a copy and at another address, since its process, which is this one, still holds both.
    let (third, data, node) = (group.pop().unwrap(), folders[3].path().join("copy"), NodeId(3));
    third.shutdown.begin();
    third.server.stop().await;
    until("the copy is of one moment", || copy_at_rest(folders[2].path(), &data)).await;
    lose_a_file(&data);
    let (damaged, (listener, address)) = (current_state(&data), bind().await);
    let (zone, volumes, new_disks) = ("z".to_owned(), Vec::new(), Vec::new());
    let boot = Command::Boot { node, address, weight: 0, zone, volumes, new_disks };
    let boot = MasterRequest::Write { session: None, command: boot };
    served(&group, async |server| ask(server, &Caller::Node(node), boot.clone()).await).await;
    let restart = async |_: &MasterServer| {
        MasterServer::start(config(&data, 3, None), seams()).await.map_err(|_| MasterError::Unknown)
    };
    let third = serve(&served(&group, restart).await, listener);
    group.push(third);
    let third = &group[2..];
    assert!(served(third, async |server| missing(read(server, &admin(), &lost).await)).await);
    if leads {
        let hand_over = async |server: &MasterServer| {
            let _ = ask(server, &admin(), MasterRequest::TransferLeader { to: node }).await;
            third[0].server.leads().then_some(()).ok_or(MasterError::Unknown)
        };
        served(&group, hand_over).await;
    }

    // One entry each, as many as lie between two places at which digests are compared.
    let entry = MasterRequest::Write { session: None, command: Command::OpenSession { ttl_ms: 1000, owner: admin() } };
    for _ in 0..64 {
        served(&group, async |server| ask(server, &admin(), entry.clone()).await).await;
    }
    until("the third has another database", || current_state(&data) != damaged).await;
    assert_eq!(served(third, async |server| read(server, &admin(), &lost).await).await, b"kept by the others");
    for member in &group {
        member.shutdown.begin();
        member.server.stop().await;
    }
}

/// Whether a read was answered with "no such file"; an error if it was not answered.
fn missing(read: Result<Vec<u8>, MasterError>) -> Result<bool, MasterError> {
    match read {
        Err(MasterError::Refused(_)) => Ok(true),
        read => read.map(|_| false),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_outvoted_follower_takes_over_the_state_of_the_others() {
    an_outvoted_master_takes_over_the_state(false).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_outvoted_leader_hands_over_and_does_the_same() {
    an_outvoted_master_takes_over_the_state(true).await;
}
