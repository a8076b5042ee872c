//! How a process with the master role reaches the masters: its own member first, the leader for the rest. Also what such a process
//! answers to callers while it is on standby outside the Raft group.

use async_trait::async_trait;
use bytes::Bytes;
use cairn_common::auth::Secret;
use cairn_common::ids::{ClusterId, Generation, NodeId};
use cairn_common::net::handshake::{SecretLookup, Verifier, VerifierUnavailable, key_secret};
use cairn_common::net::{FrameHandler, Peer, RemoteMaster};
use cairn_common::wire::encode;
use cairn_common::wire::frame::Service;
use cairn_common::wire::master::{
    Call as _, Caller, Master, MasterCall, MasterError, MasterReply, MasterRequest, call,
};
use cairn_master::{MasterFrames, MasterServer};
use std::sync::{Arc, Mutex, PoisonError};

/// Calls the member in this process, which answers every query itself and every command while it leads; the rest is forwarded
/// to the others.
pub(super) struct LocalMaster {
    own: Arc<MasterServer>,
    others: Arc<RemoteMaster>,
    /// The revision of the membership from which `others` last got their addresses here, and whether that was current.
    told: Mutex<(Option<u64>, bool)>,
}

impl LocalMaster {
    pub(super) fn new(own: Arc<MasterServer>, others: Arc<RemoteMaster>) -> LocalMaster {
        LocalMaster { own, others, told: Mutex::default() }
    }

    /// Calls the other masters as currently known: when this process started, its log may not have been applied far enough to
    /// name them. The state of a node outside the group grows stale: it only adds addresses, among them those of its successors.
    async fn forward(&self, caller: &Caller, call: MasterCall) -> Result<MasterReply, MasterError> {
        self.tell_addresses();
        let answer = self.others.call(caller, call).await;
        if answer.is_ok() {
            self.own.note_others_serve();
        }
        answer
    }

    /// Once for each membership: there may be a thousand.
    fn tell_addresses(&self) {
        let mut told = self.told.lock().unwrap_or_else(PoisonError::into_inner);
        let (revision, is_current) = (self.own.membership_revision(), self.own.can_answer());
        if std::mem::replace(&mut *told, (revision, is_current)) != (revision, is_current) {
            match self.own.other_masters() {
                known if is_current && !known.is_empty() => self.others.set_addresses(&known),
                known => self.others.add_addresses(known),
            }
        }
    }
}

#[async_trait]
impl Master for LocalMaster {
    async fn call(&self, caller: &Caller, call: MasterCall) -> Result<MasterReply, MasterError> {
        // A member that hears no leader, or was taken out of the group, would let the call wait for nothing; one that does not lead
        // would look at a command for nothing.
        let is_command = matches!(call.request, MasterRequest::Write { .. });
        if self.own.has_others() && (!self.own.can_answer() || (is_command && !self.own.leads())) {
            return self.forward(caller, call).await;
        }
        match self.own.call(caller, call.clone()).await {
            // Nothing was done here.
            Err(MasterError::NotLeader { .. } | MasterError::Unavailable(_)) if self.own.has_others() => {
                self.forward(caller, call).await
            }
            answer => answer,
        }
    }
}

/// The master of this process for remote callers. On standby, or left out of the group, it has no current state: it names a master that has one, and looks up access
/// keys there, so that clients may be given the address of any node.
pub(super) struct LocalMasterFrames {
    frames: MasterFrames,
    own: Arc<MasterServer>,
    others: Arc<RemoteMaster>,
    node: NodeId,
}

impl LocalMasterFrames {
    pub(super) fn new(own: Arc<MasterServer>, others: Arc<RemoteMaster>, node: NodeId) -> LocalMasterFrames {
        LocalMasterFrames { frames: MasterFrames(Arc::clone(&own)), own, others, node }
    }
}

#[async_trait]
impl FrameHandler for LocalMasterFrames {
    async fn request(&self, caller: &Caller, peer: Option<Peer>, service: Service, body: Bytes) -> Option<Bytes> {
        if service == Service::Master && (self.own.is_waiting() || self.own.is_left_out()) {
            let elsewhere: Result<MasterReply, _> = Err(MasterError::NotLeader { leader: self.others.answering() });
            return Some(encode(&elsewhere).into());
        }
        self.frames.request(caller, peer, service, body).await
    }

    async fn message(&self, caller: &Caller, service: Service, body: Bytes) -> Option<()> {
        self.frames.message(caller, service, body).await
    }
}

#[async_trait]
impl Verifier for LocalMasterFrames {
    async fn secret_of(&self, identity: &Caller) -> SecretLookup {
        let Caller::Key(access) = identity else { return self.own.secret_of(identity).await };
        // It would wait for a leader that never comes.
        if !self.own.is_left_out() {
            let known = self.own.secret_of(identity).await;
            if known.is_ok() || !self.own.is_waiting() {
                return known;
            }
        }
        let request = call::Credential { access: access.clone() };
        match request.send(self.others.as_ref(), &Caller::Node(self.node)).await {
            Ok(found) => Ok(found.map(|found| key_secret(&found.secret))),
            // No master answers.
            Err(_) => Err(VerifierUnavailable),
        }
    }

    async fn next_secret_of(&self, identity: &Caller) -> Option<Secret> {
        self.own.next_secret_of(identity).await
    }

    fn is_replaced(&self, access: &str, proved: &Secret) -> bool {
        self.own.is_replaced(access, proved)
    }

    fn server(&self) -> (ClusterId, Generation) {
        self.own.server()
    }
}
