//! Commands from outside: completed with what only a master knows, checked for what the log must be able to trust, proposed.

use super::nodes::check_node_text;
use super::payload::Payload;
use super::request::Request;
use crate::server::MasterServer;
use cairn_common::auth::Receipt;
use cairn_common::backup::pieces;
use cairn_common::chunk::ChunkAddress;
use cairn_common::ids::{BootCount, NodeId, SessionId, TenantId};
use cairn_common::limits::CHANGES_MAX_BYTES;
use cairn_common::name::BucketName;
use cairn_common::net::RemoteChunkserver;
use cairn_common::net::handshake::PeerCredential;
use cairn_common::policy::Principal;
use cairn_common::wire;
use cairn_common::wire::chunk::ChunkService as _;
use cairn_common::wire::command::{ChunkReceipts, Command, CommandOutput, Refusal, SessionSequence, TakeIn};
use cairn_common::wire::master::{CallContext, Caller, MasterError};
use std::sync::{Arc, PoisonError};
use std::time::Duration;

/// A node that sent a heartbeat within this time may still run.
const ALIVE: Duration = Duration::from_secs(10);
/// How long a process that may still run has to answer.
const WHOAMI_PATIENCE: Duration = Duration::from_secs(1);

impl MasterServer {
    pub(super) async fn write(
        &self,
        request: &Request<'_>,
        session: Option<SessionSequence>,
        mut command: Command,
    ) -> Result<CommandOutput, MasterError> {
        if let Some(session) = session.map(|place| place.session).or_else(|| named_session(&command)) {
            self.check_owner(request.caller, session)?;
        } else if !request.dry_run
            && !matches!(
                command,
                Command::OpenSession { .. }
                    | Command::Boot { .. }
                    | Command::ConfirmBoot { .. }
                    | Command::TakeIn(_)
                    | Command::AdmitDisk(_)
                    | Command::RetireVolume { .. }
            )
        {
            return Err(MasterError::BadRequest("a command that changes anything needs a session".to_owned()));
        }
        if let Command::TakeBack(back) = &command
            && self.check_level(&command).is_err()
        {
            // As long as a master may not know such commands, what takes a change back is one like any other.
            command = back.to_command();
        }
        let payload = Payload::of(&command);
        self.check_encryption(request.caller, request.call, &payload)?;
        self.check_copies(request, &payload)?;
        self.check_receipts(request, payload.receipts)?;
        self.check_stripes(request, &payload)?;
        let _committing = self.committing(payload.receipts, payload.stripes);
        if let Command::AtomicBatch { .. } = &command
            && wire::encode(&command).len() > CHANGES_MAX_BYTES
        {
            let reason = format!("changes that are made together have at most {CHANGES_MAX_BYTES} bytes");
            return Err(MasterError::Refused(Refusal::Unsupported(reason)));
        }
        if let Some((bucket, values)) = command.bucket_settings() {
            values.iter().try_for_each(|value| self.check_setting(request, bucket, value))?;
        }
        self.check_fetched(request, &command)?;
        self.check_reused(request, &command).await?;
        match &mut command {
            Command::OpenSession { owner, .. } => {
                self.check_session_share(request).await?;
                *owner = request.caller.clone();
            }
            Command::CreateBucket { name, tenant, .. } | Command::ForkBucket { name, tenant, .. } => {
                *tenant = owner_of(name, request.principal)?;
            }
            Command::Boot { node, zone, .. } => {
                check_node_text("zone", zone)?;
                self.check_not_running(*node).await?;
            }
            Command::TakeIn(newer) => {
                self.check_newer_node(newer)?;
                self.check_not_running(newer.node).await?;
            }
            Command::SetHold { stamp, .. } if !matches!(request.caller, Caller::Node(_)) => self.check_hold(*stamp)?,
            Command::SetNode { zone: Some(zone), .. } => check_node_text("zone", zone)?,
            _ => {}
        }
        let authorization = &*self.loggable(request, &mut command)?;
        self.execute_in(&Request { authorization, ..*request }, session, command).await
    }

    /// Only gateways say that bytes are encrypted, or confirm it of a command that they relay. Claimed of plaintext, that would get it past a bucket that encrypts; claimed of stolen
    /// bytes, with their stolen sealed key, it would make gateways decrypt them.
    pub(super) fn check_encryption(
        &self,
        caller: &Caller,
        call: &CallContext,
        payload: &Payload<'_>,
    ) -> Result<(), MasterError> {
        if !payload.is_encrypted || call.options.encryption_checked || self.is_gateway(caller)? {
            return Ok(());
        }
        let reason = "only gateways encrypt, and say how: send the file through one";
        Err(MasterError::BadRequest(reason.to_owned()))
    }

    /// Proofs are checked here, once; whether a receipt counts is decided from the state, by every master alike. A caller that may not
    /// reference a chunk by name must bring receipts for it, whether it exists or not.
    fn check_receipts(&self, request: &Request<'_>, chunks: &[ChunkReceipts]) -> Result<(), MasterError> {
        if chunks.is_empty() {
            return Ok(());
        }
        let mut unproven: Vec<ChunkAddress> = Vec::new();
        for chunk in chunks.iter().filter(|chunk| chunk.receipts.is_empty()) {
            if !self.has_by_name(request, chunk.address.domain)? {
                unproven.push(chunk.address);
            }
        }
        if !unproven.is_empty() {
            return Err(Refusal::ShortOfQuorum { chunks: unproven }.into());
        }
        let all = chunks.iter().flat_map(|chunk| chunk.receipts.iter().map(|receipt| (&chunk.address, receipt)));
        for (address, receipt) in all {
            let forged =
                |Receipt { node, .. }: &Receipt| MasterError::BadRequest(format!("a receipt of {node} is not genuine"));
            self.keyring.check_receipt(receipt, address).map_err(|_| forged(receipt))?;
        }
        Ok(())
    }

    /// What a node says of itself that the state does not know.
    fn check_newer_node(&self, newer: &TakeIn) -> Result<(), MasterError> {
        let Some(node) = &newer.chunkserver else { return Ok(()) };
        check_node_text("name", &node.name)?;
        let proof = TakeIn::gateway_proof(&self.cluster_key().masters(self.generation), newer.node);
        if node.gateway.is_some_and(|given| given != proof) { Err(MasterError::Denied) } else { Ok(()) }
    }

    /// A second process under the name of one that runs (a clone, or a restart that overlaps) may not take its place.
    async fn check_not_running(&self, node: NodeId) -> Result<(), MasterError> {
        let now = self.clock.monotonic();
        let heard = self.heartbeats.lock().unwrap_or_else(PoisonError::into_inner).get(&node).map(|(when, _)| *when);
        let members = self.members()?;
        let Some(known) = members.membership.nodes.get(&node) else { return Ok(()) };
        if node == self.node || heard.is_none_or(|when| now.saturating_sub(when) > ALIVE) {
            return Ok(());
        }
        match self.who_is_at(&known.address).await {
            Some((id, boot)) if id == node && boot == known.boot => Err(MasterError::Unavailable(format!(
                "node {node} ({}) runs at {}; a second process under its identity is not admitted",
                known.name, known.address
            ))),
            _ => Ok(()),
        }
    }

    /// A client for a chunkserver.
    pub(crate) fn chunkserver_at(&self, address: &str, credential: PeerCredential) -> RemoteChunkserver {
        let (transport, clock, random) =
            (Arc::clone(&self.transport), Arc::clone(&self.clock), Arc::clone(&self.random));
        RemoteChunkserver::new(address.to_owned(), transport, clock, random, credential, Some(self.cluster))
    }

    async fn who_is_at(&self, address: &str) -> Option<(NodeId, BootCount)> {
        let node = self.chunkserver_at(address, PeerCredential::anonymous());
        tokio::select! {
            biased;
            answer = node.whoami() => answer.ok(),
            () = self.clock.sleep(WHOAMI_PATIENCE) => None,
        }
    }
}

/// The owner of a new bucket. No one else can own the masters' bucket.
fn owner_of(name: &BucketName, who: &Principal) -> Result<TenantId, MasterError> {
    let is_masters = name.as_str() == pieces::BUCKET;
    who.tenant.filter(|tenant| (*tenant == TenantId::MASTERS) == is_masters).ok_or(MasterError::Denied)
}

/// The session that a command is about, if it has no place in one.
fn named_session(command: &Command) -> Option<SessionId> {
    match command {
        Command::RenewSession { session } | Command::EndSession { session } => Some(*session),
        _ => None,
    }
}
