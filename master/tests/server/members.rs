//! A master among others, and one whose folder or clock is not its own.

use super::{Talk, admin, ask, bucket, commit, config, read, seams, start, start_at};
use cairn_common::auth::JoinToken;
use cairn_common::ids::NodeId;
use cairn_common::limits::CLOCK_JUMP_MAX_DAYS;
use cairn_common::listen::{FrameService, ListenOptions, Listener, Shutdown, frames_route};
use cairn_common::membership::Roles;
use cairn_common::name::FilePath;
use cairn_common::seam::{Clock, OsRandom, SystemClock};
use cairn_common::wire::command::Command;
use cairn_common::wire::master::{Call as _, Caller, MasterError, MasterReply, MasterRequest, call};
use cairn_master::{MasterConfig, MasterFrames, MasterSeams, MasterServer, StartError};
use futures::future::BoxFuture;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

/// A master with a port of its own.
pub(super) struct Member {
    pub(super) server: Arc<MasterServer>,
    pub(super) shutdown: Shutdown,
    address: String,
}

pub(super) async fn bind() -> (Listener, String) {
    let listener = Listener::bind("127.0.0.1:0", ListenOptions::default()).await.unwrap();
    let url = listener.base_url().unwrap();
    (listener, url)
}

pub(super) fn serve(server: &Arc<MasterServer>, listener: Listener) -> Member {
    let service = FrameService {
        handler: Arc::new(MasterFrames(Arc::clone(server))),
        verifier: Arc::clone(server) as Arc<_>,
        clock: Arc::new(SystemClock::new()),
        random: Arc::new(OsRandom),
    };
    let (shutdown, address) = (Shutdown::new(), listener.base_url().unwrap());
    tokio::spawn(listener.serve(frames_route(service), shutdown.clone(), Duration::ZERO));
    Member { server: Arc::clone(server), shutdown, address }
}

pub(super) async fn add_member(first: &MasterServer, folder: &Path, node: u32) -> Member {
    let (config, listener) = join(first, folder, node).await;
    serve(&MasterServer::start(config, seams()).await.unwrap(), listener)
}

/// What a new master starts with.
async fn join(first: &MasterServer, folder: &Path, node: u32) -> (MasterConfig, Listener) {
    let MasterReply::JoinToken(token) = ask(first, &admin(), MasterRequest::CreateJoinToken).await.unwrap() else {
        panic!()
    };
    let token: JoinToken = token.parse().unwrap();
    let (listener, address) = bind().await;
    let request = MasterRequest::Join {
        name: format!("m{node}"),
        zone: "z".to_owned(),
        weight: 0,
        address,
        roles: Roles { master: true, chunkserver: false, gateway: false },
    };
    let MasterReply::Joined(joined) = ask(first, &Caller::Joiner(token.id.clone()), request).await.unwrap() else {
        panic!()
    };
    assert_eq!(joined.node, NodeId(node));
    let sealed = joined.sealed_cluster_key.unwrap();
    assert_eq!(token.secret().open(&node.to_be_bytes(), &sealed).unwrap(), [7; 32]);
    (config(folder, node, Some(*joined.membership)), listener)
}

/// Waits for something that must come about; the test run's own limit ends it if it does not.
pub(super) async fn until(what: &str, mut done: impl FnMut() -> bool) {
    for tries in 0.. {
        if done() {
            return;
        }
        assert!(tries < 3000, "waited too long until {what}");
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

/// The first answer of a group, whose members are asked in turn while they say that they cannot serve now, as a client does.
async fn served<T>(group: &[&Member], call: impl AsyncFn(&MasterServer) -> Result<T, MasterError>) -> T {
    let mut tries = 0;
    loop {
        match call(&group[tries % group.len()].server).await {
            Ok(answer) => return answer,
            Err(MasterError::NotLeader { .. } | MasterError::Unavailable(_) | MasterError::Unknown) if tries < 3000 => {
            }
            Err(error) => panic!("after {tries} tries: {error}"),
        }
        tries += 1;
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_copy_of_a_lone_masters_folder_does_not_start_while_it_runs() {
    let (folder, copies) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let (listener, address) = bind().await;
    start_at(folder.path(), &address).await.stop().await;
    let copy = copies.path().join("copy");
    until("the copy is of one moment", || super::digests::copy_at_rest(folder.path(), &copy)).await;
    let member = serve(&start_at(folder.path(), &address).await, listener);
    let refused = MasterServer::start(config(&copy, 1, None), seams()).await.err();
    assert!(matches!(refused, Some(StartError::DuplicateProcess { node: NodeId(1), .. })), "{refused:?}");
    member.shutdown.begin();
    member.server.stop().await;
    MasterServer::start(config(&copy, 1, None), seams()).await.unwrap().stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_master_that_stops_in_the_middle_of_a_background_turn_lets_go_of_its_folder() {
    let folder = tempfile::tempdir().unwrap();
    let silent = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let server = start_at(folder.path(), &format!("http://{}", silent.local_addr().unwrap())).await;
    // The master calls its own address to look for a twin, and now waits for the answer.
    let _call = tokio::time::timeout(Duration::from_secs(30), silent.accept()).await.unwrap().unwrap();
    until("a turn holds the master", || Arc::strong_count(&server) > 1).await;
    server.stop().await;
    assert_eq!(Arc::strong_count(&server), 1);
    drop((server, silent));
    MasterServer::start(config(folder.path(), 1, None), seams()).await.unwrap().stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn of_two_new_masters_with_one_identity_the_second_is_refused_and_does_not_take_over() {
    let folders: Vec<_> = (0..3).map(|_| tempfile::tempdir().unwrap()).collect();
    let (listener, address) = bind().await;
    let first = serve(&start_at(folders[0].path(), &address).await, listener);
    let (joined, listener) = join(&first.server, folders[1].path(), 2).await;
    let membership = joined.joined.clone();
    let second = || config(folders[2].path(), 2, membership.clone());
    let new = serve(&MasterServer::start(joined, seams()).await.unwrap(), listener);
    let refused = MasterServer::start(second(), seams()).await.err();
    assert!(matches!(refused, Some(StartError::DuplicateProcess { node: NodeId(2), .. })), "{refused:?}");
    until("the new master has the state", || new.server.status().applied > 0).await;
    new.shutdown.begin();
    new.server.stop().await;
    let refused = MasterServer::start(second(), seams()).await.err();
    assert!(matches!(refused, Some(StartError::StaleCopy { .. })), "{refused:?}");
    first.shutdown.begin();
    first.server.stop().await;
}

/// The machine's clock, so many days ahead.
struct Ahead {
    clock: SystemClock,
    days: u64,
}

impl Clock for Ahead {
    fn wall_ms(&self) -> u64 {
        self.clock.wall_ms() + self.days * 24 * 3_600_000
    }

    fn monotonic(&self) -> Duration {
        self.clock.monotonic()
    }

    fn sleep(&self, duration: Duration) -> BoxFuture<'static, ()> {
        self.clock.sleep(duration)
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lone_master_does_not_believe_a_clock_that_is_years_ahead_unless_it_is_told_to() {
    let folder = tempfile::tempdir().unwrap();
    start(folder.path()).await.stop().await;
    let start = async |days, believe_clock| {
        let clock = Arc::new(Ahead { clock: SystemClock::new(), days });
        let config = MasterConfig { believe_clock, ..config(folder.path(), 1, None) };
        MasterServer::start(config, MasterSeams { clock, ..seams() }).await
    };
    start(CLOCK_JUMP_MAX_DAYS - 1, false).await.unwrap().stop().await;
    let refused = start(3650, false).await.err();
    assert!(matches!(refused, Some(StartError::Clock { days: 3649..=3650 })), "{refused:?}");
    start(3650, true).await.unwrap().stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn masters_join_get_votes_and_go_on_without_their_leader() {
    let folders: Vec<_> = (0..3).map(|_| tempfile::tempdir().unwrap()).collect();
    let (listener, address) = bind().await;
    let first = serve(&start_at(folders[0].path(), &address).await, listener);
    let mut talk = Talk::open(&first.server, admin()).await;
    talk.say(bucket("photos")).await.unwrap();
    let path = |n: u32| FilePath::new("photos", format!("f{n}")).unwrap();
    for n in 0..50 {
        talk.say(commit(&path(n), b"before")).await.unwrap();
    }
    let second = add_member(&first.server, folders[1].path(), 2).await;
    let third = add_member(&first.server, folders[2].path(), 3).await;
    // Both have the state, by snapshot, and the votes.
    for member in [&second, &third] {
        until("a member has a vote", || !member.server.status().alone && member.server.status().applied > 50).await;
    }
    until("the group has three voters", || !first.server.status().alone).await;
    // From here on a stalled fsync can cause an election at any time, so no step counts on who leads.
    let (session, sequence) = (talk.session, talk.sequence);
    let write = async |group: &[&Member], step: u64, command: Command| {
        let say = async |server: &MasterServer| {
            Talk { server, caller: admin(), session, sequence: sequence + step }.repeat(command.clone()).await
        };
        served(group, say).await
    };
    let read_at = async |member: &Member, n: u32| {
        served(&[member], async |server: &MasterServer| read(server, &admin(), &path(n)).await).await
    };
    let all = [&first, &second, &third];
    write(&all, 1, commit(&path(50), b"with three")).await;
    // Any of them reads what was just acknowledged.
    for member in all {
        assert_eq!(read_at(member, 50).await, b"with three");
        assert_eq!(read_at(member, 0).await, b"before");
    }
    let names_the_leader = async |server: &MasterServer| {
        let answer = ask(server, &admin(), MasterRequest::CreateJoinToken).await;
        let leader = all.iter().find(|member| member.server.status().leading).map(|member| member.address.clone());
        let is_named = leader.is_some() && answer == Err(MasterError::NotLeader { leader });
        is_named.then_some(()).ok_or(MasterError::Unavailable(format!("the leader is not named: {answer:?}")))
    };
    served(&all, names_the_leader).await;

    // The session goes on with whoever leads next, and a retry is still answered once.
    let last = write(&all, 2, commit(&path(51), b"last")).await;
    let leader = || all.into_iter().find(|member| member.server.status().leading);
    let leader = served(&all, async |_: &MasterServer| leader().ok_or(MasterError::NotLeader { leader: None })).await;
    leader.shutdown.begin();
    leader.server.stop().await;
    let left: Vec<&Member> = all.into_iter().filter(|member| member.address != leader.address).collect();
    assert_eq!(write(&left, 2, commit(&path(51), b"again")).await, last);
    write(&left, 3, commit(&path(52), b"after")).await;
    for member in &left {
        assert_eq!(read_at(member, 52).await, b"after");
        assert_eq!(read_at(member, 51).await, b"last");
    }
    for member in left {
        member.shutdown.begin();
        member.server.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_voter_that_speaks_and_cannot_be_reached_is_not_current() {
    let folders: Vec<_> = (0..3).map(|_| tempfile::tempdir().unwrap()).collect();
    let (listener, address) = bind().await;
    let first = serve(&start_at(folders[0].path(), &address).await, listener);
    let (mut others, mut ports) = (Vec::new(), Vec::new());
    for node in [2, 3] {
        let (config, listener) = join(&first.server, folders[node as usize - 1].path(), node).await;
        let server = MasterServer::start(config, seams()).await.unwrap();
        // Connections that came in end with this runtime, and with no shutdown.
        let port = tokio::runtime::Runtime::new().unwrap();
        let entered = port.enter();
        others.push(serve(&server, listener));
        drop(entered);
        ports.push(port);
    }
    let all = [&first, &others[0], &others[1]];
    let are_behind = async |group: &[&Member], wanted: &[NodeId]| {
        let look = async |server: &MasterServer| {
            let behind = call::ClusterStatus.send(server, &admin()).await?.details.voters_behind;
            let is_so =
                !server.status().alone && behind == wanted && call::Masters.send(server, &admin()).await?.settled;
            is_so.then_some(()).ok_or(MasterError::Unavailable(format!("behind: {behind:?}")))
        };
        served(group, look).await;
    };
    are_behind(&all, &[]).await;
    // Its port closes, and its own connections stay.
    let cut = all.iter().rposition(|member| !member.server.status().leading).unwrap();
    ports.remove(cut - 1).shutdown_background();
    are_behind(&all, &[NodeId(cut as u32 + 1)]).await;
    ports.remove(0).shutdown_background();
    for member in all {
        member.shutdown.begin();
        member.server.stop().await;
    }
}
