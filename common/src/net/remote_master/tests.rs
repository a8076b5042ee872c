//! Calls to masters in this process that lead, follow, hang or refuse.

use super::super::testing::{QuickClock, StoppableServer};
use super::super::{FrameHandler, Peer};
use super::*;
use crate::auth::Secret;
use crate::ids::{Generation, NodeId};
use crate::net::handshake::{PeerCredential, SecretLookup, Verifier, accept};
use crate::seam::{BodyStream, BoxedIo, OsRandom};
use crate::wire::DecodeError;
use crate::wire::master::{CallContext, MasterRequest, Subject};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

/// A master that leads from some moment on, and before that names another.
struct Candidate {
    leads: AtomicBool,
    names: &'static str,
    asked: AtomicU64,
}

#[async_trait]
impl FrameHandler for Candidate {
    async fn request(&self, _: &Caller, _: Option<Peer>, _: Service, _: Bytes) -> Option<Bytes> {
        self.asked.fetch_add(1, Ordering::Relaxed);
        let leader = Some(self.names.to_owned());
        let answer: Result<MasterReply, MasterError> = match self.leads.load(Ordering::Relaxed) {
            true => Ok(MasterReply::Membership(None)),
            false => Err(MasterError::NotLeader { leader }),
        };
        Some(encode(&answer).into())
    }

    async fn message(&self, _: &Caller, _: Service, _: Bytes) -> Option<()> {
        None
    }
}

/// Two masters by the names `a` and `b`.
struct Two {
    a: StoppableServer,
    b: StoppableServer,
    tried_a: AtomicU64,
}

#[async_trait]
impl Transport for Two {
    async fn connect(&self, address: &str) -> Result<BoxedIo, CallError> {
        if address == "b" {
            return self.b.connect(address).await;
        }
        self.tried_a.fetch_add(1, Ordering::Relaxed);
        self.a.connect(address).await
    }

    async fn http(&self, _: &str, _: http::Request<Bytes>) -> Result<http::Response<BodyStream>, CallError> {
        unreachable!("these tests send frames only")
    }
}

fn candidate(leads: bool, names: &'static str) -> Arc<Candidate> {
    Arc::new(Candidate { leads: AtomicBool::new(leads), names, asked: AtomicU64::new(0) })
}

#[tokio::test]
async fn a_leader_that_falls_silent_is_left_although_the_others_still_name_it() {
    let (old, new) = (candidate(true, "a"), candidate(false, "a"));
    let server = |of: &Arc<Candidate>| StoppableServer::new(Arc::clone(of) as Arc<dyn FrameHandler>);
    let (a, b) = (server(&old), server(&new));
    let two = Arc::new(Two { a, b, tried_a: AtomicU64::new(0) });
    let clock = Arc::new(QuickClock::default());
    let (transport, time) = (Arc::clone(&two) as Arc<dyn Transport>, Arc::clone(&clock) as Arc<dyn Clock>);
    let addresses = vec!["a".to_owned(), "b".to_owned()];
    let masters = RemoteMaster::new(addresses, transport, time, Arc::new(OsRandom), PeerCredential::anonymous(), None);
    let call = || MasterCall { actor: None, request: MasterRequest::Membership { revision: 0 } };
    masters.call(&Caller::Anonymous, call()).await.unwrap();
    two.a.stop();
    let before = clock.monotonic();
    let lost = masters.call(&Caller::Anonymous, call()).await.unwrap_err();
    assert_eq!(lost, MasterError::Unknown, "it may have acted");
    let noticed = clock.monotonic() - before;
    assert!(noticed.as_millis() < 2 * u128::from(MASTER_SILENCE_MAX_MS), "{noticed:?}");
    // The other one names the unresponsive one until it leads itself.
    let elected = async {
        clock.sleep(Duration::from_millis(MASTER_SUSPECT_MS / 2)).await;
        new.leads.store(true, Ordering::Relaxed);
    };
    let (answer, ()) = tokio::join!(masters.call(&Caller::Anonymous, call()), elected);
    answer.unwrap();
    assert!(new.asked.load(Ordering::Relaxed) > 0, "the other one was asked");
    assert_eq!(two.tried_a.load(Ordering::Relaxed), 1, "the silent one was not tried again");
}

/// So many masters that `others` answers for, and `b` at a place among them.
fn many(count: usize, others: &Arc<Candidate>, place: usize, b: &Arc<Candidate>) -> (RemoteMaster, Arc<Two>) {
    let [a, b] = [others, b].map(|it| StoppableServer::new(Arc::clone(it) as _));
    let two = Arc::new(Two { a, b, tried_a: AtomicU64::new(0) });
    let mut addresses = Vec::from_iter((0..count).map(|master| master.to_string()));
    addresses.insert(place, "b".to_owned());
    let (transport, clock) = (Arc::clone(&two) as _, Arc::new(QuickClock::default()));
    (RemoteMaster::new(addresses, transport, clock, Arc::new(OsRandom), PeerCredential::anonymous(), None), two)
}

async fn any_call(masters: &RemoteMaster) -> Result<MasterReply, MasterError> {
    let call = MasterCall { actor: None, request: MasterRequest::Membership { revision: 0 } };
    masters.call(&Caller::Anonymous, call).await
}

#[tokio::test]
async fn during_an_election_few_masters_of_many_are_asked() {
    let new = candidate(false, "0");
    let (masters, two) = many(100, &candidate(false, "0"), 2, &new);
    // It has failed a call before.
    masters.avoid("b");
    let elected = async {
        while new.asked.load(Ordering::Relaxed) < 2 {
            tokio::task::yield_now().await;
        }
        new.leads.store(true, Ordering::Relaxed);
    };
    tokio::join!(any_call(&masters), elected).0.unwrap();
    assert_eq!(two.tried_a.load(Ordering::Relaxed), ASKED_MAX as u64 - 1);
}

#[tokio::test]
async fn a_leader_that_none_of_the_first_masters_names_is_found() {
    let last = ASKED_MAX + SAMPLED - 1;
    any_call(&many(last, &candidate(false, "0"), last, &candidate(true, "b")).0).await.unwrap();
}

/// Masters by their places in a list. Packets to other addresses are dropped.
struct Numbered(Vec<StoppableServer>);

#[async_trait]
impl Transport for Numbered {
    async fn connect(&self, address: &str) -> Result<BoxedIo, CallError> {
        let Some(server) = self.0.get(address.parse::<usize>().unwrap()) else { return std::future::pending().await };
        server.connect(address).await
    }

    async fn http(&self, _: &str, _: http::Request<Bytes>) -> Result<http::Response<BodyStream>, CallError> {
        unreachable!("these tests send frames only")
    }
}

#[tokio::test]
async fn a_standby_names_a_follower_and_that_a_leader_whose_address_was_not_known() {
    let all = [candidate(false, "1"), candidate(false, "2"), candidate(true, "2")];
    let transport = Arc::new(Numbered(all.map(|it| StoppableServer::new(it)).into()));
    let (known, clock) = (vec!["0".to_owned(), "1".to_owned()], Arc::new(QuickClock::default()));
    let masters = RemoteMaster::new(known, transport, clock, Arc::new(OsRandom), PeerCredential::anonymous(), None);
    assert_eq!(masters.answering(), None);
    any_call(&masters).await.unwrap();
    assert_eq!(masters.answering().as_deref(), Some("2"));
}

#[tokio::test]
async fn one_master_that_can_be_reached_is_enough_after_any_number_of_others() {
    let transport = Arc::new(Numbered(vec![StoppableServer::new(candidate(true, "0"))]));
    let (given, clock) = ((0..20).rev().map(|at| at.to_string()).collect(), Arc::new(QuickClock::default()));
    let masters = RemoteMaster::new(given, transport, clock, Arc::new(OsRandom), PeerCredential::anonymous(), None);
    any_call(&masters.with_quick_first_failure()).await.unwrap();
}

#[tokio::test]
async fn without_a_majority_many_calls_ask_little_and_keep_few_connections() {
    let all = candidate(false, "0");
    let (masters, _) = many(1000, &all, 0, &all);
    for answer in futures::future::join_all((0..10).map(|_| any_call(&masters))).await {
        assert!(matches!(&answer, Err(MasterError::Unavailable(reason)) if reason.len() < 500), "{answer:?}");
    }
    assert!(all.asked.load(Ordering::Relaxed) < 1000, "{:?}", all.asked);
    assert_eq!(masters.state.lock().unwrap().clients.len(), ASKED_MAX);
}

#[tokio::test]
async fn a_call_ends_in_time_however_many_masters_hang_and_the_next_asks_others() {
    let (masters, two) = many(100, &candidate(false, "0"), 15, &candidate(true, "b"));
    two.a.stop();
    assert!(matches!(any_call(&masters).await, Err(MasterError::Unavailable(_))));
    assert!(masters.clock.wall_ms() <= SEARCH_MS + MASTER_CONNECT_MS);
    any_call(&masters).await.unwrap();
}

#[test]
fn new_addresses_come_after_the_known_ones_and_suspects_only_if_all_are() {
    let list = |letters: &str| Vec::from_iter(letters.chars().map(String::from));
    let (transport, clock) = (Arc::new(StoppableServer::new(candidate(true, "a"))), Arc::new(QuickClock::default()));
    let masters =
        RemoteMaster::new(list("abc"), transport, clock, Arc::new(OsRandom), PeerCredential::anonymous(), None);
    let asked = || String::from_iter(masters.round().0);
    masters.prefer("c");
    masters.set_addresses(&list("dbcd"));
    assert_eq!(asked(), "cbd");
    masters.suspect("b");
    assert_eq!(asked(), "cd");
    masters.add_addresses(list("ece"));
    assert_eq!(asked(), "cde");
    masters.set_addresses(&list("b"));
    assert_eq!(asked(), "b");
}

/// A master that runs 0.2.0 or this release, and notes of each call whether it has a context.
#[derive(Default)]
struct Upgraded {
    is_new: AtomicBool,
    calls: Mutex<Vec<bool>>,
}

#[async_trait]
impl FrameHandler for Upgraded {
    async fn request(&self, _: &Caller, _: Option<Peer>, _: Service, body: Bytes) -> Option<Bytes> {
        let MasterCall { actor, request } = decode(&body).unwrap();
        assert_eq!(actor.as_ref().and_then(Actor::access), Some("k"));
        let has_context = matches!(actor, Some(Actor::Context(_)));
        self.calls.lock().unwrap().push(has_context);
        let is_known = request != MasterRequest::Metrics && (!has_context || self.is_new.load(Ordering::Relaxed));
        let unknown = MasterError::BadRequest(DecodeError::Malformed.to_string());
        Some(encode(&is_known.then_some(MasterReply::Membership(None)).ok_or(unknown)).into())
    }

    async fn message(&self, _: &Caller, _: Service, _: Bytes) -> Option<()> {
        None
    }
}

#[tokio::test]
async fn a_master_of_0_2_0_gets_the_form_that_it_knows_until_it_has_a_new_connection() {
    let master = Arc::new(Upgraded::default());
    let transport = Arc::new(StoppableServer::new(Arc::clone(&master) as Arc<dyn FrameHandler>));
    let (clock, credential) = (Arc::new(QuickClock::default()), PeerCredential::anonymous());
    let masters = RemoteMaster::new(vec!["a".to_owned()], transport, clock, Arc::new(OsRandom), credential, None);
    let call = async |request| {
        let actor = Some(Actor::Context(CallContext::new(Subject::Key("k".to_owned()))));
        let answer = masters.call(&Caller::Anonymous, MasterCall { actor, request }).await;
        (answer.is_ok(), std::mem::take(&mut *master.calls.lock().unwrap()))
    };
    let known = || MasterRequest::Membership { revision: 0 };
    let restart = |is_new| {
        master.is_new.store(is_new, Ordering::Relaxed);
        masters.state.lock().unwrap().clients.clear();
    };
    assert_eq!(call(known()).await, (true, vec![true, false]));
    assert_eq!(call(known()).await, (true, vec![false]));
    restart(true);
    assert_eq!(call(known()).await, (true, vec![true]));
    // A request that it does not know says nothing about contexts.
    assert_eq!(call(MasterRequest::Metrics).await, (false, vec![true, false]));
    assert_eq!(call(known()).await, (true, vec![true]));
    restart(false);
    assert_eq!(call(known()).await, (true, vec![true, false]));
}

/// Servers that may not be there yet.
struct Later {
    server: StoppableServer,
    is_there: AtomicBool,
}

#[async_trait]
impl Transport for Later {
    async fn connect(&self, address: &str) -> Result<BoxedIo, CallError> {
        if self.is_there.load(Ordering::Relaxed) {
            return self.server.connect(address).await;
        }
        Err(CallError::Unreachable { address: address.to_owned(), reason: "connection refused".to_owned() })
    }

    async fn http(&self, _: &str, _: http::Request<Bytes>) -> Result<http::Response<BodyStream>, CallError> {
        unreachable!("these tests send frames only")
    }
}

#[tokio::test]
async fn a_wrong_address_is_told_at_once_and_a_master_that_was_there_is_waited_for() {
    let server = StoppableServer::new(candidate(true, "a") as Arc<dyn FrameHandler>);
    let later = Arc::new(Later { server, is_there: AtomicBool::new(false) });
    let clock = Arc::new(QuickClock::default());
    let masters = || {
        let (transport, time) = (Arc::clone(&later) as Arc<dyn Transport>, Arc::clone(&clock) as Arc<dyn Clock>);
        let addresses = vec!["http://a:1".to_owned(), "http://b:2".to_owned()];
        RemoteMaster::new(addresses, transport, time, Arc::new(OsRandom), PeerCredential::anonymous(), None)
    };
    let call = async |masters: &RemoteMaster| {
        let (begun, call) =
            (clock.monotonic(), MasterCall { actor: None, request: MasterRequest::Membership { revision: 0 } });
        let answer = masters.call(&Caller::Anonymous, call).await;
        (answer, (clock.monotonic() - begun).as_millis() as u64)
    };
    let user = masters().with_quick_first_failure();
    let (answer, took) = call(&user).await;
    let Err(MasterError::Unavailable(reason)) = answer else { panic!("{answer:?}") };
    assert!(reason.contains("http://a:1") && reason.contains("http://b:2") && reason.contains("refused"), "{reason}");
    assert!(took < 2 * FIRST_SEARCH_MS, "{took} ms");
    // A server that starts beside its masters has no user to report to.
    assert!(call(&masters()).await.1 >= SEARCH_MS);
    later.is_there.store(true, Ordering::Relaxed);
    call(&user).await.0.unwrap();
    later.is_there.store(false, Ordering::Relaxed);
    later.server.stop();
    assert_eq!(call(&user).await.0, Err(MasterError::Unknown));
    let (answer, took) = call(&user).await;
    assert!(answer.is_err() && took >= SEARCH_MS, "{took} ms");
}

/// Masters that know another key than their callers, or are down.
struct Rotated;

struct KeyOf(u8);

#[async_trait]
impl Verifier for KeyOf {
    async fn secret_of(&self, _: &Caller) -> SecretLookup {
        Ok(Some(Secret::new([self.0; 32])))
    }

    fn server(&self) -> (ClusterId, Generation) {
        (ClusterId([1; 16]), Generation(1))
    }
}

#[async_trait]
impl Transport for Rotated {
    async fn connect(&self, address: &str) -> Result<BoxedIo, CallError> {
        if address.starts_with("down") {
            return Err(CallError::Unreachable { address: address.to_owned(), reason: "refused".to_owned() });
        }
        let (ours, theirs) = tokio::io::duplex(1 << 16);
        tokio::spawn(async move { accept(Box::new(theirs), &OsRandom, &KeyOf(1)).await.map(drop) });
        Ok(Box::new(ours))
    }

    async fn http(&self, _: &str, _: http::Request<Bytes>) -> Result<http::Response<BodyStream>, CallError> {
        unreachable!("these tests send frames only")
    }
}

#[tokio::test]
async fn a_node_is_refused_only_by_a_majority_of_the_masters() {
    let ask = async |identity, addresses: [&str; 3]| {
        let credential = PeerCredential { identity, secret: Secret::new([2; 32]) };
        let (addresses, clock) = (addresses.map(str::to_owned).to_vec(), Arc::new(QuickClock::default()));
        let masters = RemoteMaster::new(addresses, Arc::new(Rotated), clock, Arc::new(OsRandom), credential, None);
        masters.prefer("a");
        let error = any_call(&masters).await.unwrap_err();
        assert_eq!(masters.answering(), None, "nobody is sent to a master that refuses");
        error
    };
    let (node, key) = (Caller::Node(NodeId(1)), Caller::Key("k".to_owned()));
    assert!(matches!(ask(node.clone(), ["a", "down-1", "down-2"]).await, MasterError::Unavailable(_)));
    assert_eq!(ask(node, ["a", "down-1", "b"]).await, MasterError::Denied);
    assert_eq!(ask(key, ["a", "down-1", "down-2"]).await, MasterError::Denied);
}

#[tokio::test]
async fn an_address_that_was_given_stays_and_does_not_count_as_a_master() {
    let credential = PeerCredential { identity: Caller::Node(NodeId(1)), secret: Secret::new([2; 32]) };
    let (given, clock) = (vec!["down-1".to_owned()], Arc::new(QuickClock::default()));
    let masters =
        RemoteMaster::new(given, Arc::new(Rotated), clock, Arc::new(OsRandom), credential, None).keeping_addresses();
    masters.add_addresses(vec!["down-2".to_owned()]);
    masters.set_addresses(&["a".to_owned()]);
    assert_eq!(*masters.order(), ["down-1", "a"]);
    assert_eq!(any_call(&masters).await.unwrap_err(), MasterError::Denied);
}
