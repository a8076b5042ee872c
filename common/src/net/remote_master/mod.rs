//! The masters, reached over frames: finds the leader, and fails over to another master when one is gone.
//!
//! A master that is stopped or cut off does not answer, and the others name it as their leader until they notice. So one that was
//! unresponsive is suspect for a while, longer than they need: until then it is called last and not taken for the leader.
//!
//! A master of 0.2.0 cannot decode a call with a [`CallContext`](crate::wire::master::CallContext), and does nothing. It gets the call again in
//! the form that it knows, and so all further ones on that connection. A master that is upgraded, or rolled back, has a new connection.

use super::FrameClient;
use super::handshake::{Hello, PeerCredential, SecretSlot};
use super::leader_search::{ASKED_MAX, ELECTION, Miss, Outage, PAUSE_MIN, Round, SAMPLED};
use crate::ids::ClusterId;
use crate::limits::{CONNECT_TIMEOUT_MS, MASTER_CONNECT_MS, MASTER_SILENCE_MAX_MS, MASTER_SUSPECT_MS};
use crate::seam::{CallError, Clock, Random, Transport};
use crate::wire::frame::Service;
use crate::wire::master::{Actor, Caller, Master, MasterCall, MasterError, MasterReply};
use crate::wire::{decode, encode};
use async_trait::async_trait;
use bytes::Bytes;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

/// How long a call keeps looking for the leader.
const SEARCH_MS: u64 = 8_000;
/// The same for a caller that wants to fail fast, while no address accepts connections: a server that is just being replaced
/// by another is back by then.
const FIRST_SEARCH_MS: u64 = 1_000;

/// All masters of a cluster, as one. A call is sent to one master at a time. It is sent to another only when the first
/// cannot have acted; a call whose answer was lost ends as `Unknown`, and the caller decides.
pub struct RemoteMaster {
    transport: Arc<dyn Transport>,
    clock: Arc<dyn Clock>,
    random: Arc<dyn Random>,
    credential: PeerCredential,
    next_secret: SecretSlot,
    cluster: Option<ClusterId>,
    /// Whether a call fails early as long as no connection has ever succeeded.
    fails_early: bool,
    /// Addresses that stay, whatever the membership says.
    kept: Vec<String>,
    state: Mutex<RemoteMasterState>,
}

struct RemoteMasterState {
    clients: BTreeMap<String, Arc<FrameClient>>,
    /// Addresses in the order in which to ask them; the first one answered last time. Calls share them: every node may be a master.
    order: Arc<Vec<String>>,
    /// How many of them a membership has named; `None`: none was seen yet.
    named: Option<usize>,
    /// Addresses that were unresponsive, and when on the clock.
    silent: BTreeMap<String, Duration>,
    /// Addresses of masters of 0.2.0, each with the first words of the connection on which that was found.
    earlier: BTreeMap<String, Hello>,
    /// The address that took the last call, unless it has failed or refused one since.
    answering: Option<String>,
    /// From a round that found no master until the next answer.
    outage: Option<Outage>,
}

impl RemoteMaster {
    /// Masters at these base URLs. Nothing is connected yet.
    pub fn new(
        addresses: Vec<String>,
        transport: Arc<dyn Transport>,
        clock: Arc<dyn Clock>,
        random: Arc<dyn Random>,
        credential: PeerCredential,
        cluster: Option<ClusterId>,
    ) -> RemoteMaster {
        let state = Mutex::new(RemoteMasterState {
            clients: BTreeMap::new(),
            order: Arc::new(addresses),
            named: None,
            silent: BTreeMap::new(),
            earlier: BTreeMap::new(),
            answering: None,
            outage: None,
        });
        let (next_secret, fails_early) = (SecretSlot::default(), false);
        RemoteMaster {
            transport,
            clock,
            random,
            credential,
            next_secret,
            cluster,
            fails_early,
            kept: Vec::new(),
            state,
        }
    }

    /// The same for a program that may have been given a wrong address: as long as nothing could ever be connected to, calls fail within about a
    /// second. Masters that were there once are waited for as ever.
    pub fn with_quick_first_failure(self) -> RemoteMaster {
        RemoteMaster { fails_early: true, ..self }
    }

    /// The same, which never forgets the addresses that it has now: a name that an operator gave may lead to masters that have moved.
    pub fn keeping_addresses(self) -> RemoteMaster {
        RemoteMaster { kept: self.order().to_vec(), ..self }
    }

    /// The same for a caller whose key may be rotated: if its secret is refused, the next ones are tried.
    pub fn with_next_secret(self, next_secret: SecretSlot) -> RemoteMaster {
        RemoteMaster { next_secret, ..self }
    }

    /// The same masters, and one more, with another credential.
    pub fn asked_by(&self, credential: PeerCredential, more: Option<String>) -> RemoteMaster {
        let (transport, clock, random) =
            (Arc::clone(&self.transport), Arc::clone(&self.clock), Arc::clone(&self.random));
        let addresses = more.into_iter().chain(self.order().iter().cloned()).collect();
        RemoteMaster::new(addresses, transport, clock, random, credential, self.cluster)
    }

    /// The same masters for the same caller, with connections of their own, and `address` asked first.
    pub fn beginning_with(&self, address: &str) -> RemoteMaster {
        let masters = self.asked_by(self.credential.clone(), None).with_next_secret(self.next_secret.clone());
        masters.prefer(address);
        masters
    }

    /// Replaces the addresses, when the membership has changed.
    pub fn set_addresses(&self, addresses: &[String]) {
        let mut wanted = BTreeSet::from_iter(addresses);
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        state.named = Some(wanted.len());
        wanted.extend(&self.kept);
        let mut unplaced = wanted.clone();
        let order = state.order.iter().chain(addresses).filter(|address| unplaced.remove(*address));
        state.order = Arc::new(order.cloned().collect());
        state.clients.retain(|address, _| wanted.contains(address));
        state.silent.retain(|address, _| wanted.contains(address));
        state.earlier.retain(|address, _| wanted.contains(address));
    }

    /// Adds addresses that may be out of date, to be asked last.
    pub fn add_addresses(&self, addresses: Vec<String>) {
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        let mut known = BTreeSet::from_iter(state.order.iter().cloned());
        Arc::make_mut(&mut state.order).extend(addresses.into_iter().filter(|address| known.insert(address.clone())));
    }

    /// Address of the master that answered last, or of any if none did yet.
    pub fn nearest(&self) -> Option<String> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner).order.first().cloned()
    }

    /// Address of the master that answered last, unless it has failed or refused a call since: one that others can be sent to.
    pub fn answering(&self) -> Option<String> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner).answering.clone()
    }

    fn note_failure(&self, address: &str) {
        self.state.lock().unwrap_or_else(PoisonError::into_inner).answering.take_if(|answering| answering == address);
    }

    /// Which cluster the masters belong to.
    pub async fn cluster(&self) -> Result<ClusterId, MasterError> {
        let mut reason = "no master address is known".to_owned();
        for address in self.order().iter() {
            match self.client(address).hello().await {
                Ok(hello) => return Ok(hello.cluster),
                Err(CallError::Refused { reason, .. }) => return Err(refused(&reason)),
                Err(error) => reason = error.to_string(),
            }
        }
        Err(MasterError::Unavailable(reason))
    }

    fn order(&self) -> Arc<Vec<String>> {
        Arc::clone(&self.state.lock().unwrap_or_else(PoisonError::into_inner).order)
    }

    /// Whom to ask in this round, and how long each may take to connect: those under suspicion only if all are, and then with time
    /// enough, for they may only be far away.
    fn round(&self) -> (impl Iterator<Item = String> + use<>, Duration) {
        let (order, mut suspects) = (self.order(), self.suspects());
        let mut connect_ms = MASTER_CONNECT_MS;
        if order.iter().all(|address| suspects.contains(address)) {
            (suspects, connect_ms) = (BTreeSet::new(), CONNECT_TIMEOUT_MS);
        }
        // Nearly every call ends with the first.
        let all = (0..order.len()).map(move |at| order[at].clone());
        (all.filter(move |address| !suspects.contains(address)), Duration::from_millis(connect_ms))
    }

    /// How long a call keeps trying.
    fn search(&self) -> Duration {
        Duration::from_millis(if self.fails_early && !self.has_reached_any() { FIRST_SEARCH_MS } else { SEARCH_MS })
    }

    fn has_reached_any(&self) -> bool {
        self.state.lock().unwrap_or_else(PoisonError::into_inner).clients.values().any(|client| client.was_reached())
    }

    /// How many masters must refuse the caller for that to be the cluster's answer. A master checks access keys and tokens after a read
    /// barrier, but nodes by what it alone knows: it may have missed a change of the cluster key.
    fn refusals_needed(&self) -> usize {
        let named = self.state.lock().unwrap_or_else(PoisonError::into_inner).named;
        match self.credential.identity {
            Caller::Node(_) => named.unwrap_or_else(|| BTreeSet::from_iter(self.order().iter()).len()) / 2 + 1,
            _ => 1,
        }
    }

    fn suspects(&self) -> BTreeSet<String> {
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        state.silent.retain(|_, since| self.clock.monotonic() < *since + Duration::from_millis(MASTER_SUSPECT_MS));
        state.silent.keys().cloned().collect()
    }

    fn suspect(&self, address: &str) {
        let now = self.clock.monotonic();
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        state.silent.insert(address.to_owned(), now);
    }

    fn client(&self, address: &str) -> Arc<FrameClient> {
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        let new = || {
            let client = FrameClient::new(
                address.to_owned(),
                Arc::clone(&self.transport),
                Arc::clone(&self.clock),
                Arc::clone(&self.random),
                self.credential.clone(),
                self.cluster,
            );
            let client = client.with_next_secret(self.next_secret.clone());
            Arc::new(client.with_silence_max(Duration::from_millis(MASTER_SILENCE_MAX_MS)))
        };
        Arc::clone(state.clients.entry(address.to_owned()).or_insert_with(new))
    }

    fn prefer(&self, address: &str) {
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        state.silent.remove(address);
        state.outage = None;
        address.clone_into(state.answering.get_or_insert_default());
        if state.order.first().is_some_and(|first| first == address) {
            return;
        }
        let order = Arc::make_mut(&mut state.order);
        order.retain(|other| other != address);
        order.insert(0, address.to_owned());
    }

    /// A master that has failed a call is asked after the others, but still in every round: it may be one of the few that can lead.
    fn avoid(&self, address: &str) {
        self.put_back(address, ASKED_MAX - 1);
    }

    /// Moves an address to this place in the order, or to its end, unless it is further back.
    fn put_back(&self, address: &str, place: usize) {
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        let order = Arc::make_mut(&mut state.order);
        let place = place.max(order.iter().position(|other| other == address).unwrap_or(0));
        order.retain(|other| other != address);
        order.insert(place.min(order.len()), address.to_owned());
    }

    /// Asks a master, then the one that it names, and so on. `None`: none has acted, and `round` says why.
    async fn try_master(
        &self,
        mut at: String,
        (call, body): (&MasterCall, &Bytes),
        connect_limit: Duration,
        round: &mut Round,
    ) -> Option<Result<MasterReply, MasterError>> {
        let patience = Duration::from_millis(call.request.answer_ms());
        for _ in 0..ASKED_MAX {
            if round.has_asked(&at) {
                break;
            }
            let mut hint = None;
            let answer = self.ask(&at, call, body.clone(), (connect_limit, patience)).await;
            if matches!(answer, Err(_) | Ok(Err(MasterError::Unknown | MasterError::NotLeader { .. }))) {
                self.note_failure(&at);
            }
            let miss = match answer {
                Ok(Err(MasterError::NotLeader { leader })) => {
                    hint = leader.filter(|leader| !self.suspects().contains(leader));
                    Miss::Follows(hint.clone())
                }
                Ok(Err(MasterError::Unknown)) => {
                    self.avoid(&at);
                    return Some(Err(MasterError::Unknown));
                }
                Ok(answer) => {
                    self.prefer(&at);
                    return Some(answer);
                }
                Err(CallError::Refused { reason, .. }) if round.refusing() + 1 >= self.refusals_needed() => {
                    return Some(Err(refused(&reason)));
                }
                Err(CallError::Refused { reason, .. }) => Miss::Refuses(reason),
                Err(error) if error.nothing_was_sent() => Miss::Unreachable(error.to_string()),
                Err(error) => {
                    tracing::debug!(%error, "a call to a master was lost");
                    self.suspect(&at);
                    self.avoid(&at);
                    return Some(Err(MasterError::Unknown));
                }
            };
            round.note(at, miss);
            at = hint?;
        }
        None
    }

    /// One round of a call that has `begun` at that time. `Err`: no master has acted.
    async fn try_round(
        &self,
        call: (&MasterCall, &Bytes),
        begun: Duration,
    ) -> Result<Result<MasterReply, MasterError>, Round> {
        let (mut round, (mut addresses, connect_limit)) = (Round::default(), self.round());
        for address in addresses.by_ref() {
            if let Some(answer) = self.try_master(address, call, connect_limit, &mut round).await {
                return Ok(answer);
            }
            // Of the addresses that a user gives, one that can be reached is enough, wherever it stands.
            if round.is_over(self.is_late(begun) && self.has_reached_any()) {
                break;
            }
        }
        let since = self.with_outage(|outage, _| outage.since()).min(begun);
        if self.clock.monotonic() < since + ELECTION || self.is_late(begun) {
            return Err(round);
        }
        let mut others = Vec::from_iter(addresses.filter(|address| !round.has_asked(address)));
        for _ in 0..SAMPLED.min(others.len()) {
            let address = others.swap_remove(self.random.number() as usize % others.len());
            if let Some(answer) = self.try_master(address.clone(), call, connect_limit, &mut round).await {
                return Ok(answer);
            }
            // Otherwise a long outage would connect every node to every other.
            self.state.lock().unwrap_or_else(PoisonError::into_inner).clients.remove(&address);
        }
        Err(round)
    }

    fn is_late(&self, begun: Duration) -> bool {
        self.clock.monotonic() - begun >= self.search()
    }

    /// Calls `work` with the outage, which begins now if there is none, and the time.
    fn with_outage<T>(&self, work: impl FnOnce(&mut Outage, Duration) -> T) -> T {
        let now = self.clock.monotonic();
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        work(state.outage.get_or_insert_with(|| Outage::new(now)), now)
    }

    /// Waits until a call may begin its next round: in its turn, or when another has found a master. `false`: its time is up.
    async fn wait_for_turn(&self, begun: Duration) -> bool {
        while !self.is_late(begun) {
            self.clock.sleep(PAUSE_MIN).await;
            let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
            if state.outage.as_mut().is_none_or(|outage| outage.take_turn(self.clock.monotonic())) {
                return true;
            }
        }
        false
    }

    /// Sends `call`, which `body` encodes, to one master.
    async fn ask(
        &self,
        address: &str,
        call: &MasterCall,
        body: Bytes,
        (connect_limit, patience): (Duration, Duration),
    ) -> Result<Result<MasterReply, MasterError>, CallError> {
        let client = self.client(address);
        // If connecting fails, nothing was sent, and another master may be tried.
        let hello = tokio::select! {
            biased;
            connected = client.hello() => connected?,
            () = self.clock.sleep(connect_limit) => {
                let reason = "connecting took too long".to_owned();
                self.suspect(address);
                self.put_back(address, usize::MAX);
                return Err(CallError::Unreachable { address: address.to_owned(), reason });
            }
        };
        let Some(Actor::Context(context)) = &call.actor else {
            return self.exchange(address, &client, body, patience).await;
        };
        let is_unknown = |answer: &Result<_, MasterError>| answer.as_ref().is_err_and(MasterError::is_unknown_request);
        if self.state.lock().unwrap_or_else(PoisonError::into_inner).earlier.get(address) != Some(&hello) {
            let answer = self.exchange(address, &client, body, patience).await?;
            if !is_unknown(&answer) {
                return Ok(answer);
            }
        }
        let request = match context.request_to_earlier(call.request.clone()) {
            Ok(request) => request,
            Err(refusal) => return Ok(Err(refusal)),
        };
        let body = encode(&MasterCall { actor: context.to_earlier(), request });
        let answer = self.exchange(address, &client, body.into(), patience).await?;
        // Otherwise it may be the request that this master does not know.
        if !is_unknown(&answer) {
            self.state.lock().unwrap_or_else(PoisonError::into_inner).earlier.insert(address.to_owned(), hello);
        }
        Ok(answer)
    }

    async fn exchange(
        &self,
        address: &str,
        client: &FrameClient,
        body: Bytes,
        patience: Duration,
    ) -> Result<Result<MasterReply, MasterError>, CallError> {
        let Some(answer) = client.call_in_turn(Service::Master, body, patience).await? else {
            tracing::debug!(address, "a master takes too long to answer");
            return Ok(Err(MasterError::Unknown));
        };
        let answer: Result<MasterReply, MasterError> =
            decode(&answer).unwrap_or_else(|error| Err(MasterError::Bug(format!("an answer cannot be read: {error}"))));
        Ok(answer.and_then(|reply| self.open(reply)))
    }
}

impl RemoteMaster {
    /// Opens what was sealed for this caller, under whichever of its secrets.
    fn open(&self, reply: MasterReply) -> Result<MasterReply, MasterError> {
        if !matches!(reply, MasterReply::Sealed(_)) {
            return Ok(reply);
        }
        let opened = reply.clone().opened(&self.credential.secret);
        self.next_secret.all().iter().fold(opened, |opened, next| opened.or_else(|_| reply.clone().opened(next)))
    }
}

fn refused(reason: &str) -> MasterError {
    tracing::warn!(reason, "the masters refused the connection");
    MasterError::Denied
}

#[async_trait]
impl Master for RemoteMaster {
    /// `caller` is ignored: the connection's credential says who calls.
    async fn call(&self, _caller: &Caller, call: MasterCall) -> Result<MasterReply, MasterError> {
        if self.order().is_empty() {
            // There is no master to wait for.
            return Err(MasterError::Unavailable("no master address is known".to_owned()));
        }
        let (body, begun) = (Bytes::from(encode(&call)), self.clock.monotonic());
        loop {
            let round = match self.try_round((&call, &body), begun).await {
                Ok(answer) => return answer,
                Err(round) => round,
            };
            let is_refused = round.refusing() > 0 && round.is_refused_by_leaders(self.refusals_needed());
            if self.with_outage(|outage, now| outage.note_round(is_refused, now)) {
                return Err(refused(&round.reasons()));
            }
            if !self.wait_for_turn(begun).await {
                return Err(MasterError::Unavailable(round.reasons()));
            }
        }
    }
}

#[cfg(test)]
mod tests;
