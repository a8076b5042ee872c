//! Nodes, access keys, join tokens, and cluster statistics.

use super::request::Request;
use crate::query;
use crate::server::MasterServer;
use cairn_common::auth::JoinToken;
use cairn_common::ids::{NodeId, Stamp, TenantId};
use cairn_common::limits::{ACCESS_KEY_MAX_BYTES, DOWN_AFTER_MS, JOIN_TOKEN_TTL_MS};
use cairn_common::membership::{Membership, Node, NodeState, Roles, check_name};
use cairn_common::name::is_access_key;
use cairn_common::wire::command::{Command, CommandOutput, Grant, KeyRecord, Refusal, SecretChange};
use cairn_common::wire::master::{
    Caller, Credential, Heartbeat, JoinResponse, KeyCursor, MasterError, MasterReply, NodeReport, ReplyNotes, Status,
    StatusDetails,
};
use cairn_common::wire::{self, Extensible};
use std::collections::BTreeMap;
use std::sync::PoisonError;
use std::time::Duration;

/// Length of a given secret, in characters.
const SECRET_LENGTH: std::ops::RangeInclusive<usize> = 8..=128;

/// An access key to be made, as it was asked for.
pub(super) struct NewKey {
    pub(super) name: String,
    pub(super) given: Option<(String, String)>,
    pub(super) cluster_admin: bool,
    pub(super) grants: Vec<Grant>,
    pub(super) tenant: Option<TenantId>,
    pub(super) expires_ms: Option<u64>,
}

/// Up to so many bytes of files, a status may read all references to say how they are stored. Else it waits until a node has compared them.
const SMALL_STORE_BYTES: u64 = 64 << 30;

impl MasterServer {
    pub(super) fn membership(&self, request: &Request<'_>, revision: u64) -> Result<MasterReply, MasterError> {
        let members = self.members()?;
        let newer = members.membership.revision > revision;
        let mut steps = self.membership_steps.lock().unwrap_or_else(PoisonError::into_inner);
        steps.note(&members);
        if let Some(changes) = request.call.options.membership_changes.then(|| steps.since(revision)).flatten() {
            return Ok(MasterReply::MembershipChanges(Extensible(changes)));
        }
        drop(steps);
        let (reply, mut notes) =
            (MasterReply::Membership(newer.then(|| Box::new(members.membership.clone()))), ReplyNotes::default());
        notes.coding = members.coding.clone().filter(|_| newer && request.call.level >= ReplyNotes::LEVEL);
        Ok(if notes.coding.is_some() { reply.with_notes(notes) } else { reply })
    }

    pub(super) fn heard(&self, request: &Request<'_>, heartbeat: Heartbeat) -> Result<MasterReply, MasterError> {
        let Caller::Node(node) = request.caller else { return Err(MasterError::Denied) };
        self.check_leading()?;
        let members = self.members()?;
        let known = members.membership.nodes.get(node).ok_or(Refusal::NoSuchNode(*node))?;
        // Before anything is said about its run: an old state knows an older one. A run from before a restore remembers another state, which
        // has the same generation if one backup was restored twice.
        if heartbeat.boot >= known.boot {
            self.check_position(*node, heartbeat.state)?;
        }
        if known.boot != heartbeat.boot {
            return Err(Refusal::StaleBoot { node: *node, boot: heartbeat.boot }.into());
        }
        let now = self.clock.monotonic();
        self.heartbeats.lock().unwrap_or_else(PoisonError::into_inner).insert(*node, (now, heartbeat));
        let (revision, orders) = (members.membership.revision, self.orders()?);
        Ok(MasterReply::HeartbeatAck { revision, orders, state: self.state_position()? })
    }

    /// What is known from heartbeats is known to the leader.
    pub(super) fn check_leading(&self) -> Result<(), MasterError> {
        if self.status().leading { Ok(()) } else { Err(self.not_leading()) }
    }

    pub(super) fn note_report(
        &self,
        request: &Request<'_>,
        mut report: NodeReport,
    ) -> Result<MasterReply, MasterError> {
        let Caller::Node(node) = request.caller else { return Err(MasterError::Denied) };
        self.check_leading()?;
        let members = self.members()?;
        let node = members.membership.nodes.get(node).ok_or(Refusal::NoSuchNode(*node))?;
        if let Some(traffic) = report.traffic.take() {
            self.figures.note(node.id, report.up_ms, traffic);
        }
        self.reports.note(node, report, self.clock.monotonic(), self.now_ms());
        Ok(MasterReply::Done(CommandOutput::Nothing))
    }

    pub(super) async fn status_details(&self) -> Result<StatusDetails, MasterError> {
        let heard = self.reports.current(&self.members()?.membership, self.clock.monotonic());
        let mut details = StatusDetails::default();
        details.reports = heard.into_iter().map(|(node, heard)| (node, heard.report)).collect();
        details.backup_usage = self.read(query::backup_usage)?;
        details.survival = self.survival().await?;
        (details.unconfirmed, details.voters_behind) = (self.unconfirmed_nodes()?, self.voters_behind());
        details.backup = self.backup_state();
        let is_quick = || {
            Ok::<_, MasterError>(self.has_been_compared() || self.read(query::counts)?.usage.bytes < SMALL_STORE_BYTES)
        };
        if self.members()?.coding.is_some() && is_quick()? {
            details.code = Some(self.code_status(None).await?);
        }
        details.disks_to_spare = self.disks_to_spare();
        Ok(details)
    }

    pub(super) async fn cluster_status(&self) -> Result<Box<Status>, MasterError> {
        self.check_leading()?;
        let alarms = self.alarms().await;
        let (members, counts, group) = (self.members()?, self.read(query::counts)?, self.status());
        let collection = self.read(query::collection)?;
        Ok(Box::new(Status {
            membership: members.membership.clone(),
            heartbeats: self.last_heard(&members.membership),
            usage: counts.usage,
            buckets: counts.buckets,
            releasing: counts.releasing,
            misplaced: counts.misplaced,
            stamp: counts.stamp,
            term: group.term,
            applied: group.applied,
            leader: group.leader,
            lag: self.group_members().lag(),
            alarms,
            collect: (collection.paused, collection.approved, collection.read_grace_ms),
            holds: self.read(query::holds)?,
            rebalance: self.read(query::rebalance)?,
            entries: group.entries,
            commands: group.commands,
            level: self.level()?,
        }))
    }

    /// Each node's last heartbeat, and its age in milliseconds. A node that has sent none to this leader is included with an empty one:
    /// immediately if it has no disks, else once that is too long for a running node.
    pub(super) fn last_heard(&self, membership: &Membership) -> BTreeMap<NodeId, (u64, Heartbeat)> {
        let now = self.clock.monotonic();
        let since = self.leading_since(now);
        let ago_ms =
            |when: Duration| u64::try_from(now.saturating_sub(when.max(since)).as_millis()).unwrap_or(u64::MAX);
        // Not a draining node: an operator who reads that it holds nothing could unplug it.
        let is_awaited =
            |node: &&Node| node.state == NodeState::Live && (!node.roles.chunkserver || ago_ms(since) > DOWN_AFTER_MS);
        let unheard = membership
            .nodes
            .values()
            .filter(is_awaited)
            .map(|node| (node.id, (ago_ms(since), Heartbeat::diskless(node.boot))));
        let mut all: BTreeMap<_, _> = unheard.collect();
        let heartbeats = self.heartbeats.lock().unwrap_or_else(PoisonError::into_inner);
        all.extend(heartbeats.iter().map(|(node, (when, heartbeat))| (*node, (ago_ms(*when), heartbeat.clone()))));
        all
    }

    pub(super) fn credential(&self, access: &str) -> Result<MasterReply, MasterError> {
        let Some(record) = self.live_key(access)? else { return Ok(MasterReply::Credential(None)) };
        // A record that does not open is no key, and never equal to anything.
        let secret = self.keyring.open_key_secret(access, &record.sealed_secret);
        Ok(MasterReply::Credential(secret.map(|secret| Credential { key: query::without_secret(record), secret })))
    }

    pub(super) async fn create_key(&self, request: &Request<'_>, new: NewKey) -> Result<MasterReply, MasterError> {
        let maker = request.principal.tenant.ok_or(MasterError::Denied)?;
        let now_ms = self.clock.wall_ms();
        if new.tenant.is_some_and(|tenant| tenant.0 == 0) {
            return Err(MasterError::BadRequest("tenants are numbered from 1".to_owned()));
        }
        if new.expires_ms.is_some_and(|expires| expires <= now_ms) {
            return Err(MasterError::BadRequest("the key would have expired already".to_owned()));
        }
        let (access, secret) = match new.given {
            Some((access, secret)) => {
                check_key_pair(&access, &secret)?;
                (access, secret)
            }
            None => self.new_key_pair(),
        };
        let record = KeyRecord {
            sealed_secret: self.keyring.seal_key_secret(self.random.as_ref(), &access, &secret),
            access: access.clone(),
            name: new.name,
            tenant: new.tenant.unwrap_or(maker),
            cluster_admin: new.cluster_admin,
            grants: new.grants,
            created: Stamp::from_ms(now_ms),
            expires: new.expires_ms.map(Stamp::from_ms),
        };
        if wire::encode(&record).len() > ACCESS_KEY_MAX_BYTES {
            return Err(MasterError::BadRequest(format!(
                "the name and the grants of a key have at most {ACCESS_KEY_MAX_BYTES} bytes; grant a common prefix, or use several keys"
            )));
        }
        self.execute_for(request, Command::CreateKey(Box::new(record))).await?;
        Ok(MasterReply::NewKey { access, secret })
    }

    pub(super) async fn delete_key(&self, request: &Request<'_>, access: String) -> Result<MasterReply, MasterError> {
        self.execute_for(request, Command::DeleteKey { access }).await.map(MasterReply::Done)
    }

    pub(super) async fn keys(&self) -> Result<MasterReply, MasterError> {
        Ok(MasterReply::Keys(self.read_on_pool(query::keys).await?))
    }

    pub(super) async fn keys_page(&self, from: KeyCursor) -> Result<MasterReply, MasterError> {
        let (keys, after) = self.read_on_pool(move |view| query::keys_page(view, from.after.as_deref())).await?;
        Ok(MasterReply::KeysPage(keys, Extensible(KeyCursor { after })))
    }

    /// `roles`: what it is good for; `None`: everything. `replaces`: whose place its holder takes.
    pub(super) async fn create_join_token(
        &self,
        request: &Request<'_>,
        roles: Option<Roles>,
        replaces: Option<NodeId>,
    ) -> Result<MasterReply, MasterError> {
        self.must_lead()?;
        let token = JoinToken::new(self.random.as_ref(), roles);
        let (id, secret) = (token.id.clone(), token.secret());
        let expires = self.stamp_now().plus_ms(JOIN_TOKEN_TTL_MS);
        let sealed_secret = self.keyring.seal_join_secret(self.random.as_ref(), &id, &secret);
        let sealed = Command::ChangeSecret(Box::new(SecretChange::AddJoinToken {
            id: id.clone(),
            sealed_secret,
            expires,
            replaces,
        }));
        // Masters of the release before know no other form.
        let plain = || Command::CreateJoinToken { id, secret_hash: *secret.expose(), expires };
        let command = if replaces.is_some() || self.check_level(&sealed).is_ok() { sealed } else { plain() };
        self.execute_for(request, command).await?;
        Ok(MasterReply::JoinToken(token.expose()))
    }

    /// Admits a node. If the answer was lost, and it retries with its token before it has started, it gets another identity: no other caller can
    /// get the same.
    pub(super) async fn join(
        &self,
        request: &Request<'_>,
        name: String,
        zone: String,
        weight: u32,
        address: String,
        roles: Roles,
    ) -> Result<MasterReply, MasterError> {
        let Caller::Joiner(id) = &request.principal.user else { return Err(MasterError::Denied) };
        if !roles.are_among(JoinToken::roles_of(id)) {
            return Err(MasterError::BadRequest("the join token was not made for a node with these roles".to_owned()));
        }
        check_node_text("name", &name)?;
        check_node_text("zone", &zone)?;
        let row = self.read(|view| query::join_token(view, id))?.ok_or(Refusal::BadJoinToken)?;
        let join_token = Some(id.clone());
        let command = Command::AddNode { name, zone, weight, address: address.clone(), roles, join_token };
        let CommandOutput::Node(node) = self.execute(command).await? else {
            return Err(MasterError::Bug("a new node has an id".to_owned()));
        };
        let (key, _) = self.keyring.node_keys(node);
        let secret = self.keyring.open_join_secret(id, &row.secret).ok_or(Refusal::BadJoinToken)?;
        let seal = |key: &[u8; 32]| secret.seal(self.random.as_ref(), &node.0.to_be_bytes(), key);
        let members = self.members()?;
        // Before an upgrade is finished, the state gives one identity to all who come with the same token and name.
        let admitted = members.membership.nodes.get(&node).filter(|member| member.address == address);
        // As what it was admitted, whatever it says when it asks again.
        let is_master = admitted.ok_or(Refusal::BadJoinToken)?.roles.master;
        tracing::info!(node = self.called(node), "a node was admitted");
        Ok(MasterReply::Joined(JoinResponse {
            cluster: self.cluster,
            generation: self.generation,
            node,
            sealed_key: seal(key.expose()),
            // Masters derive every other key from it.
            sealed_cluster_key: is_master.then(|| seal(&self.keyring.cluster_key())),
            membership: Box::new(members.membership.clone()),
        }))
    }
}

/// Checks the name or the zone of a node. The state machine takes any text, as it did in earlier releases.
pub(super) fn check_node_text(what: &str, text: &str) -> Result<(), Refusal> {
    check_name(text).map_err(|reason| Refusal::Invalid(format!("{what} {reason}")))
}

/// Whether these can be the id and the secret of an access key.
pub fn check_key_pair(access: &str, secret: &str) -> Result<(), MasterError> {
    let printable = |text: &str| text.bytes().all(|byte| byte.is_ascii_graphic());
    if !is_access_key(access) {
        let rule = "an access key has 3 to 128 letters and digits, with any of -_.@ after the first";
        return Err(MasterError::BadRequest(rule.to_owned()));
    }
    if !SECRET_LENGTH.contains(&secret.len()) || !printable(secret) {
        return Err(MasterError::BadRequest("a secret has 8 to 128 printable characters without spaces".to_owned()));
    }
    Ok(())
}
