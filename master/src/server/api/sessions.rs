//! Whose session it is, tokens to write with, and what was written with them in vain.

use super::request::Request;
use crate::query;
use crate::server::MasterServer;
use crate::store::key::{TotalsKey, WindowStartKey};
use cairn_common::ids::{Domain, SessionId, Stamp, TenantId, WindowId};
use cairn_common::limits::{SESSIONS_MAX, WINDOW_LIMIT_BYTES, WINDOW_MAX_MS};
use cairn_common::membership::NodeState;
use cairn_common::name::BucketName;
use cairn_common::wire::Extensible;
use cairn_common::wire::abandoned::{ABANDONED_MAX, AbandonChunks, AbandonedChunks};
use cairn_common::wire::command::{Command, Refusal};
use cairn_common::wire::master::{Caller, MasterError, MasterReply};
use std::collections::BTreeMap;
use std::sync::PoisonError;
use std::time::Duration;

/// Owners of sessions that are remembered.
const OWNERS_MAX: usize = 10_000;
/// How long a count of the tenants' sessions is used. Those that this master admits meanwhile are added to it.
const COUNT_AGE_MAX: Duration = Duration::from_secs(5);
/// For how long after its expiry a write token shows whose chunks were abandoned: a slow upload outlasts its first windows.
const ABANDON_WITHIN_MS: u64 = 24 * 60 * 60_000;

/// The open sessions of each tenant, and when they were counted.
#[derive(Debug, Default)]
pub(crate) struct SessionCounts(tokio::sync::Mutex<Option<(Duration, BTreeMap<TenantId, u64>)>>);

impl MasterServer {
    /// Refuses a key another session if its tenant has as many as are still free: so some are left for every other tenant, and for the nodes.
    pub(super) async fn check_session_share(&self, request: &Request<'_>) -> Result<(), MasterError> {
        let Caller::Key(access) = request.caller else { return Ok(()) };
        let open = self.read(|view| Ok(view.row(&TotalsKey)?.unwrap_or_default().sessions))?;
        let free = SESSIONS_MAX.saturating_sub(open);
        if open < free {
            return Ok(());
        }
        let Some(key) = self.live_key(access)? else { return Ok(()) };
        let mut counts = self.session_counts.0.lock().await;
        let now = self.clock.monotonic();
        let counts = match counts.take_if(|(counted, _)| now.saturating_sub(*counted) < COUNT_AGE_MAX) {
            Some(fresh) => counts.insert(fresh),
            None => counts.insert((now, self.read_on_pool(query::sessions_by_tenant).await?)),
        };
        let own = counts.1.entry(key.tenant).or_default();
        if *own >= free {
            return Err(Refusal::TooManySessions.into());
        }
        *own += 1;
        Ok(())
    }

    /// Whether `caller` opened the session. One that has ended has no owner, which the command itself reports.
    pub(super) fn check_owner(&self, caller: &Caller, session: SessionId) -> Result<(), MasterError> {
        let known = self.owners.lock().unwrap_or_else(PoisonError::into_inner).get(&session).cloned();
        let owner = match known {
            Some(owner) => owner,
            None => {
                let Some(info) = self.read(|view| query::session(view, session))? else {
                    return Err(Refusal::SessionEnded.into());
                };
                let mut owners = self.owners.lock().unwrap_or_else(PoisonError::into_inner);
                if owners.len() >= OWNERS_MAX {
                    owners.clear();
                }
                owners.insert(session, info.owner.clone());
                info.owner
            }
        };
        if owner == *caller { Ok(()) } else { Err(MasterError::Denied) }
    }

    pub(super) fn write_tokens(
        &self,
        request: &Request<'_>,
        window: WindowId,
        bucket: &BucketName,
    ) -> Result<MasterReply, MasterError> {
        let members = self.members()?;
        let domain = self.read(|view| query::bucket(view, &members, bucket))?.tenant.domain();
        self.tokens_of_domain(request, window, domain, self.has_by_name(request, domain)?)
    }

    /// Write tokens for a window of the caller. `finds`: they allow dedup.
    pub(super) fn tokens_of_domain(
        &self,
        request: &Request<'_>,
        window: WindowId,
        domain: Domain,
        finds: bool,
    ) -> Result<MasterReply, MasterError> {
        let members = self.members()?;
        let session = self.read(|view| Ok(view.row(&WindowStartKey(window))?))?.ok_or(Refusal::WindowEnded)?;
        self.check_owner(request.caller, session)?;
        let expires_ms = Stamp(window.0).ms() + WINDOW_MAX_MS;
        let nodes = members.membership.nodes.values();
        let writable = nodes.filter(|node| node.roles.chunkserver && node.state == NodeState::Live);
        let tokens = writable.map(|node| {
            let token = self.keyring.write_token(node.id, domain, window, WINDOW_LIMIT_BYTES, expires_ms);
            (node.id, if finds { self.keyring.with_dedup(node.id, token) } else { token })
        });
        Ok(MasterReply::WriteTokens { tokens: tokens.collect() })
    }

    pub(super) async fn abandon(&self, abandoned: AbandonChunks) -> Result<MasterReply, MasterError> {
        let AbandonChunks { node, token, chunks } = abandoned;
        if chunks.len() > ABANDONED_MAX {
            return Err(MasterError::BadRequest(format!("at most {ABANDONED_MAX} chunks at a time")));
        }
        let since_ms = self.clock.wall_ms().saturating_sub(ABANDON_WITHIN_MS);
        if self.keyring.check_write_token(node, &token, since_ms).is_err()
            || chunks.iter().any(|chunk| chunk.domain != token.domain)
        {
            return Err(MasterError::BadRequest("the write token is not valid for these chunks".to_owned()));
        }
        self.execute(Command::ReleaseAbandoned(Extensible(AbandonedChunks { chunks }))).await.map(MasterReply::Done)
    }
}
