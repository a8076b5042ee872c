//! Requests about identities. Any key may send one: what it needs depends on the entities that it names, and is checked here ([`rights`]).

mod change;
mod explain;
mod issue;
mod read;
mod rights;
mod rules;

use super::access::Requirement;
use super::request::Request;
use crate::server::MasterServer;
use cairn_common::iam::{GatewayRequest, IamChange, IamFault, IamReply, IamRequest};
use cairn_common::ids::Stamp;
use cairn_common::policy::{IdentityPolicies, Principal, Recent};
use cairn_common::wire::command::{AuthorizationSnapshot, Ruling};
use cairn_common::wire::master::MasterError;
use std::time::Duration;
use tokio::sync::{Mutex, Semaphore};

/// Bytes of the texts of policies that are kept read; and the same for callers, of whom each counts with its policies.
const CACHED_BYTES: usize = 16 << 20;
/// Temporary keys that are issued at a time. They share the log with the files.
const ISSUED_AT_ONCE: usize = 32;
/// The longest pause between two changes that make authorizations stale.
const PAUSE_MAX: Duration = Duration::from_millis(100);

/// What a master keeps in memory for identities.
pub(crate) struct Identities {
    pub(super) policies: IdentityPolicies,
    /// By access key.
    pub(super) callers: Recent<String, KnownCaller>,
    issuing: Semaphore,
    /// Held by the one change that is about to make authorizations stale: when the next one may begin, on the monotonic clock.
    revoking: Mutex<Duration>,
}

/// The holder of a key with terms, as it was worked out.
#[derive(Clone)]
pub(super) struct KnownCaller {
    pub(super) principal: Principal,
    /// It holds until the state has another last revocation, and until the key's end.
    pub(super) revoked: Stamp,
    pub(super) expires: Option<Stamp>,
}

impl Default for Identities {
    fn default() -> Identities {
        Identities {
            policies: IdentityPolicies::new(CACHED_BYTES),
            callers: Recent::new(CACHED_BYTES),
            issuing: Semaphore::new(ISSUED_AT_ONCE),
            revoking: Mutex::default(),
        }
    }
}

/// What a request needs before it is looked at.
pub(super) fn need(request: &IamRequest) -> Requirement<'static> {
    match request {
        IamRequest::Gateway(_) => Requirement::Gateway,
        IamRequest::Accounts | IamRequest::CreateAccount(_) => Requirement::ClusterAdmin,
        _ => Requirement::AccessKey,
    }
}

impl MasterServer {
    pub(super) async fn iam(&self, request: &Request<'_>, asked: IamRequest) -> Result<IamReply, MasterError> {
        if !asked.is_change() {
            return self.read_iam(request, asked).await;
        }
        self.must_lead()?;
        match &asked {
            IamRequest::Session(_)
            | IamRequest::Assume(_)
            | IamRequest::Gateway(GatewayRequest::AssumeWithToken { .. }) => {
                let busy = |_| IamFault::Throttling.because("too many temporary keys are asked for at once; try again");
                let _place = self.identities.issuing.try_acquire().map_err(busy)?;
                self.in_steps(request, &asked).await
            }
            IamRequest::Change(_, IamChange::Create(..)) | IamRequest::CreateKey(..) | IamRequest::Gateway(_) => {
                self.in_steps(request, &asked).await
            }
            // Each of these has the writes that are under way authorized again. So they come one at a time, and leave the writes most of it.
            _ => {
                let mut next = self.identities.revoking.lock().await;
                self.clock.sleep(next.saturating_sub(self.clock.monotonic())).await;
                let begun = self.clock.monotonic();
                let reply = self.in_steps(request, &asked).await;
                let now = self.clock.monotonic();
                *next = now + (now.saturating_sub(begun) * 2).min(PAUSE_MAX);
                reply
            }
        }
    }

    /// Authorizes a change by the newest state and proposes it; one that takes several commands, once for each.
    async fn in_steps(&self, request: &Request<'_>, asked: &IamRequest) -> Result<IamReply, MasterError> {
        loop {
            let authorization =
                &AuthorizationSnapshot { at: self.seen.stamp(), tags: Vec::new(), ruling: Ruling::default() };
            let principal = &self.authenticate(request.caller, &request.call.subject)?;
            if !need(asked).is_met_by(principal) {
                return Err(MasterError::Denied);
            }
            let step = Request { principal, authorization, ..*request };
            if let Some(reply) = self.change_iam(&step, asked.clone()).await? {
                return Ok(reply);
            }
            self.barrier().await?;
        }
    }

    /// `None`: a part is done, and the rest is to be authorized anew.
    async fn change_iam(&self, request: &Request<'_>, asked: IamRequest) -> Result<Option<IamReply>, MasterError> {
        let key = |key| IamReply::Key(Box::new(key));
        Ok(Some(match asked {
            IamRequest::Change(account, change) => return self.change_identity(request, account, change).await,
            IamRequest::CreateKey(account, new) => key(self.create_iam_key(request, account, new).await?),
            IamRequest::CreateAccount(name) => self.create_account(request, name).await?,
            IamRequest::Session(terms) => key(self.issue_session(request, terms).await?),
            IamRequest::Assume(assume) => key(self.assume(request, assume).await?),
            IamRequest::Gateway(GatewayRequest::AssumeWithToken { provider, claims, assume, facts }) => {
                key(self.assume_with_token(request, (provider, &claims), assume, facts).await?)
            }
            IamRequest::Gateway(GatewayRequest::SignIn(sign_in)) => {
                self.sign_in(request, sign_in).await?.map_or(IamReply::Done, key)
            }
            _ => return Err(MasterError::Bug("a request was taken for a change".to_owned())),
        }))
    }
}
