//! Authenticates the caller: from what a connection proved, and on whose behalf a gateway acts.

use super::iam::KnownCaller;
use crate::query;
use crate::query::standing::{self, Stopped};
use crate::server::MasterServer;
use crate::store::key::{AccessKeyKey, RevokedKey};
use async_trait::async_trait;
use cairn_common::auth::Secret;
use cairn_common::ids::{ClusterId, Generation, NodeId, Stamp};
use cairn_common::membership::{NodeState, Roles};
use cairn_common::net::handshake::{SecretLookup, Verifier, VerifierUnavailable, key_secret};
use cairn_common::policy::Principal;
use cairn_common::wire::command::{Command, KeyRecord};
use cairn_common::wire::master::{
    CallContext, Caller, MasterError, MasterReply, MasterRequest, ServedRequest, Subject,
};
use std::sync::Arc;

impl MasterServer {
    /// Identifies the caller. A key that does not work any more counts as anonymous, also on a connection opened while it was valid.
    pub(super) fn authenticate(&self, caller: &Caller, subject: &Subject) -> Result<Principal, MasterError> {
        let nobody = || Ok(Principal::new(Caller::Anonymous));
        match (caller, subject) {
            (Caller::Anonymous | Caller::Master | Caller::Joiner(_), Subject::Caller) => {
                Ok(Principal::new(caller.clone()))
            }
            (Caller::Key(access), Subject::Caller) => self.holder_of(access),
            (Caller::Node(node), subject) => match (self.roles_of(*node)?, subject) {
                (None, _) => nobody(),
                (Some(roles), Subject::Caller) => Ok(Principal::node(*node, roles)),
                (Some(Roles { gateway: true, .. }), Subject::LogDelivery(_)) => Ok(Principal::log_delivery()),
                (Some(Roles { gateway: true, .. }), Subject::Anonymous | Subject::Key(_) | Subject::Client(_)) => {
                    subject.access().map_or_else(nobody, |access| self.holder_of(access))
                }
                _ => Err(MasterError::Denied),
            },
            // Only gateways act on behalf of others.
            _ => Err(MasterError::Denied),
        }
    }

    /// If a gateway relays the call: makes it a call of its own caller, and returns who that is and what is known of its connection.
    pub(super) async fn take_relayed(
        &self,
        caller: &Caller,
        call: &mut CallContext,
    ) -> Result<Option<(Caller, Arc<ServedRequest>)>, MasterError> {
        let Subject::Relayed(served) = &call.subject else {
            call.options.encryption_checked = false;
            return Ok(None);
        };
        let served = Arc::clone(served);
        // The gateway may just have joined, or been removed.
        self.barrier().await?;
        let access = served.context.access.clone().filter(|_| self.is_gateway(caller) == Ok(true));
        call.subject = Subject::Caller;
        Ok(Some((Caller::Key(access.ok_or(MasterError::Denied)?), served)))
    }

    /// A node that the state does not know counts as a node without roles for one request: to be taken in.
    pub(super) fn newer_node(
        &self,
        caller: &Caller,
        request: &MasterRequest,
    ) -> Result<Option<Principal>, MasterError> {
        let (Caller::Node(node), MasterRequest::Write { command: Command::TakeIn(_), .. }) = (caller, request) else {
            return Ok(None);
        };
        let is_known = self.members()?.membership.nodes.contains_key(node);
        Ok((!is_known).then(|| Principal::node(*node, Roles::default())))
    }

    fn holder_of(&self, access: &str) -> Result<Principal, MasterError> {
        let now = self.key_time();
        let is_before = |end: Option<Stamp>| end.is_none_or(|end| now < end);
        let holder = self.read(|view| {
            let Some(row) = view.row(&AccessKeyKey(access))?.filter(|row| is_before(row.record.expires)) else {
                return Ok(None);
            };
            if row.terms().is_none() {
                return Ok(Some(query::without_secret(row.into_record()).into()));
            }
            let (revoked, known) = (view.row(&RevokedKey)?.unwrap_or_default(), self.identities.callers.get(access));
            if let Some(known) = known.filter(|known| known.revoked == revoked && is_before(known.expires)) {
                return Ok(Some(known.principal));
            }
            let Ok(standing) = Stopped::split(standing::of_key(view, row, now))? else { return Ok(None) };
            let (expires, weight) = (standing.key.expires, standing.weight());
            let principal = standing.principal(&self.identities.policies);
            self.identities.callers.insert(
                access.to_owned(),
                KnownCaller { principal: principal.clone(), revoked, expires },
                weight,
            );
            Ok(Some(principal))
        })?;
        Ok(holder.unwrap_or_else(|| Principal::new(Caller::Anonymous)))
    }

    /// The time by which keys expire.
    pub(super) fn key_time(&self) -> Stamp {
        Stamp::from_ms(self.clock.wall_ms())
    }

    /// An access key that works, with the rights that it has in effect.
    pub(super) fn live_key(&self, access: &str) -> Result<Option<KeyRecord>, MasterError> {
        let now = self.key_time();
        self.read(|view| {
            let Some(row) = view.row(&AccessKeyKey(access))? else { return Ok(None) };
            let record = row.record.clone();
            let key = Stopped::split(standing::of_key(view, row, now))?.ok().map(|standing| standing.key);
            Ok(key.map(|key| KeyRecord {
                cluster_admin: key.cluster_admin,
                grants: key.grants,
                expires: key.expires,
                ..record
            }))
        })
    }

    /// What a node of the cluster does; `None`: it is none, or was removed.
    fn roles_of(&self, node: NodeId) -> Result<Option<Roles>, MasterError> {
        let members = self.members()?;
        let known = members.membership.nodes.get(&node).filter(|node| node.state != NodeState::Removed);
        Ok(known.map(|node| node.roles))
    }

    fn secret(&self, identity: &Caller) -> Result<Option<Secret>, MasterError> {
        Ok(match identity {
            Caller::Anonymous | Caller::Master => None,
            Caller::Key(access) => {
                let opened = |record: &KeyRecord| self.keyring.open_key_secret(access, &record.sealed_secret);
                self.live_key(access)?.as_ref().and_then(opened).map(|secret| key_secret(&secret))
            }
            Caller::Node(node) => (!self.was_removed(*node)).then(|| self.keyring.node_handshake(*node)),
            Caller::Joiner(id) => {
                let row = self.read(|view| query::join_token(view, id))?;
                let good = row.filter(|row| row.expires > self.stamp_now());
                good.and_then(|row| self.keyring.open_join_secret(id, &row.secret))
            }
        })
    }

    /// A reply as it is sent to `caller` over a connection: only the caller may read its secrets.
    pub(super) fn for_wire(&self, caller: &Caller, reply: MasterReply) -> Result<MasterReply, MasterError> {
        if !reply.is_secret() {
            return Ok(reply);
        }
        let sealed_for = matches!(caller, Caller::Node(_) | Caller::Key(_)).then(|| self.secret(caller));
        let secret = sealed_for.transpose()?.flatten().ok_or(MasterError::Denied)?;
        Ok(reply.sealed(self.random.as_ref(), &secret))
    }

    /// Whether a connection is that of a gateway, on whichever user's behalf it acts.
    pub(super) fn is_gateway(&self, caller: &Caller) -> Result<bool, MasterError> {
        let Caller::Node(node) = caller else { return Ok(false) };
        Ok(self.roles_of(*node)?.is_some_and(|roles| roles.gateway))
    }

    /// Whether a node was removed, as far as is known here. An unknown node may have joined while this master was away: its key
    /// shows that masters admitted it, and each of its requests is authorized against the state at that time.
    fn was_removed(&self, node: NodeId) -> bool {
        let Ok(members) = self.members() else { return false };
        members.membership.nodes.get(&node).is_some_and(|node| node.state == NodeState::Removed)
    }
}

#[async_trait]
impl Verifier for MasterServer {
    async fn secret_of(&self, identity: &Caller) -> SecretLookup {
        // A new key must work immediately. Masters connect to each other also when there is no leader.
        if !matches!(identity, Caller::Node(_)) {
            self.barrier().await.map_err(|_| VerifierUnavailable)?;
        }
        self.secret(identity).map_err(|_| VerifierUnavailable)
    }

    async fn next_secret_of(&self, identity: &Caller) -> Option<Secret> {
        let Caller::Node(node) = identity else { return None };
        self.keyring.next_node_handshake(*node).filter(|_| !self.was_removed(*node))
    }

    fn is_replaced(&self, access: &str, proved: &Secret) -> bool {
        // Without a state no request is answered.
        let Ok(record) = self.read(|view| query::key(view, access)) else { return false };
        let secret = record.and_then(|record| self.keyring.open_key_secret(access, &record.sealed_secret));
        secret.is_none_or(|secret| key_secret(&secret).expose() != proved.expose())
    }

    fn server(&self) -> (ClusterId, Generation) {
        (self.cluster, self.generation)
    }
}
