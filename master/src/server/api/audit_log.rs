//! The audit log at the master that authorizes a request: who asked, the record that goes into the log with an administrative change, and the
//! records of requests for files, which nobody waits for.

use super::access::{Demand, Requirement, need};
use super::audited::{describe, describe_request};
use super::request::Request;
use crate::query;
use crate::server::MasterServer;
use crate::state::iam::rows::by_id;
use cairn_common::audit_log::{AuditLogPage, AuditNote, AuditRecord, RequestRecord, SearchAuditLog};
use cairn_common::error::ErrorKind;
use cairn_common::iam::{GatewayRequest, IamRequest};
use cairn_common::ids::TenantId;
use cairn_common::policy::{Action, ConditionKey, Principal, Scope, Who, authorize_other};
use cairn_common::wire::command::{AuthorizationSnapshot, Command, Ruling};
use cairn_common::wire::master::{CallContext, Caller, MasterError, MasterRequest, RequestContext};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};
use tokio::sync::mpsc;

/// Records of requests that wait to be written. Each has up to some 2 KiB.
const WAITING_MAX: usize = 16_384;
/// Of the target and of the detail of a record.
const TEXT_MAX_BYTES: usize = 1000;

/// Where the records of requests go, once they are wanted.
#[derive(Debug, Default)]
pub(crate) struct RequestLog {
    queue: OnceLock<mpsc::Sender<RequestRecord>>,
    lost: AtomicU64,
}

/// A request as the log has it, before it is known what becomes of it.
pub(super) struct PendingRecords(Vec<RequestRecord>, bool);

impl MasterServer {
    /// Begins to make records of the requests for files that this master authorizes, and of those that it refuses. Only the first call gets
    /// them. Requests never wait for the receiver: see [`MasterServer::lost_requests`].
    pub fn log_requests(&self) -> mpsc::Receiver<RequestRecord> {
        let (sender, receiver) = mpsc::channel(WAITING_MAX);
        self.request_log.queue.get_or_init(|| sender);
        receiver
    }

    /// Records of requests that were dropped since the start, because too many waited.
    pub fn lost_requests(&self) -> u64 {
        self.request_log.lost.load(Ordering::Relaxed)
    }

    /// Up to `limit` records of administrative changes beyond a sequence number, oldest first, as far as this master has applied them.
    pub fn audit_records(&self, after: u64, limit: u32) -> Result<Vec<AuditRecord>, MasterError> {
        let search = SearchAuditLog { beyond: Some(after), oldest_first: true, text: String::new(), limit };
        Ok(self.read(|view| query::audit_log(view, None, &search))?.records)
    }

    /// The newest of those records whose sequence number is not above this one.
    pub fn audit_record_up_to(&self, sequence: u64) -> Result<Option<AuditRecord>, MasterError> {
        let beyond = Some(sequence.saturating_add(1));
        let search = SearchAuditLog { beyond, oldest_first: false, text: String::new(), limit: 1 };
        Ok(self.read(|view| query::audit_log(view, None, &search))?.records.pop())
    }

    pub(super) async fn search_audit_log(
        &self,
        request: &Request<'_>,
        search: SearchAuditLog,
    ) -> Result<AuditLogPage, MasterError> {
        let principal = request.principal;
        let may_read_own =
            || authorize_other(principal, "cairn:ReadAuditLog", "*", &self.context_of(request)).is_allowed();
        let account = match Requirement::AdminOrMaster.is_met_by(principal) {
            true => None,
            false => Some(principal.tenant.filter(|_| may_read_own()).ok_or(MasterError::Denied)?),
        };
        self.read_on_pool(move |view| query::audit_log(view, account, &search)).await
    }

    /// The authorization of a command, with its record if it is an administrative change. Masters of 0.2.0 cannot read one.
    pub(super) fn audited(
        &self,
        request: &Request<'_>,
        command: &Command,
    ) -> Result<AuthorizationSnapshot, MasterError> {
        let mut authorization = request.authorization.clone();
        if !matches!(request.principal.user, Caller::Node(_))
            && let Some(change) = describe(command)
            && self.level()? >= Ruling::LEVEL
        {
            let owner = change.bucket.map(|bucket| self.read(|view| query::rules(view, bucket))).transpose()?;
            let account =
                owner.map_or(change.account, |rules| rules.map(|rules| rules.tenant).or(request.principal.tenant));
            let of_user = change.user.map(|id| self.read(|view| Ok(by_id(view, id)?))).transpose()?.flatten();
            let of_user = of_user.map(|user| format!("of user {}, ", user.name.name)).unwrap_or_default();
            let note = note(request.principal, &request.context.facts, account, change.action, change.target);
            authorization.ruling.audit = Some(Box::new(AuditNote { detail: of_user + &change.detail, ..note }));
        }
        if let Some(note) = &mut authorization.ruling.audit {
            for text in [&mut note.target, &mut note.detail] {
                text.truncate(text.floor_char_boundary(TEXT_MAX_BYTES));
            }
        }
        Ok(authorization)
    }

    /// What the log is to say of a request, if there is a log. `who`: the caller, if it was let in.
    pub(super) fn pending_records(
        &self,
        (caller, who): (&Caller, Option<&Principal>),
        (call, context): (&CallContext, &RequestContext),
        request: &MasterRequest,
    ) -> Option<PendingRecords> {
        self.request_log.queue.get()?;
        if call.options.only_asks && matches!(request, MasterRequest::CheckAccess { .. }) {
            return None;
        }
        let who = who.cloned().or_else(|| self.authenticate(caller, &call.subject).ok())?;
        let of_token = account_and_facts_of_token(request);
        if !(of_token.is_some() || matches!(who.user, Caller::Key(_) | Caller::Anonymous)) || who.delivers_logs {
            return None;
        }
        let (mut things, is_for_files) = things_done(request, context.action);
        things.truncate(WAITING_MAX);
        let record = |(action, target): (String, String)| {
            let (account, facts) = of_token.unwrap_or((who.tenant, &context.facts));
            let mut note = note(&who, facts, account, action, target);
            // Also of a key that has stopped working.
            note.access = call
                .subject
                .access()
                .or(if let Caller::Key(access) = caller { Some(access) } else { None })
                .map(str::to_owned);
            let request_id = call.subject.served().and_then(|served| served.id.clone());
            RequestRecord { time_ms: self.clock.wall_ms(), request_id, note, outcome: String::new() }
        };
        Some(PendingRecords(things.into_iter().map(record).collect(), is_for_files))
    }

    /// Hands the records of a request on, with the kind of its error.
    pub(super) fn log_outcome(&self, PendingRecords(records, is_for_files): PendingRecords, error: Option<ErrorKind>) {
        let Some(queue) = self.request_log.queue.get().filter(|_| is_for_files || error == Some(ErrorKind::Denied))
        else {
            return;
        };
        let outcome = error.map_or_else(|| "ok".to_owned(), |kind| format!("{kind:?}"));
        let lost = records
            .into_iter()
            .filter_map(|record| queue.try_send(RequestRecord { outcome: outcome.clone(), ..record }).err());
        self.request_log.lost.fetch_add(lost.count() as u64, Ordering::Relaxed);
    }
}

/// What is known about a connection.
type Facts = [(ConditionKey, String)];

/// Of a request that exchanges a token for a role, which a gateway sends in its own name.
fn account_and_facts_of_token(request: &MasterRequest) -> Option<(Option<TenantId>, &Facts)> {
    let MasterRequest::Iam(asked) = request else { return None };
    let IamRequest::Gateway(GatewayRequest::AssumeWithToken { assume, facts, .. }) = &asked.0 else { return None };
    Some((assume.tenant, facts))
}

fn note(who: &Principal, facts: &Facts, account: Option<TenantId>, action: String, target: String) -> AuditNote {
    let principal = match (who.arn(), who.who()) {
        (Some(arn), Some(Who::Role(_, session))) => format!("{arn}/{session}"),
        (arn, _) => arn.or_else(|| who.access().map(str::to_owned)).unwrap_or_else(|| "anonymous".to_owned()),
    };
    let address = facts.iter().find(|(fact, _)| *fact == ConditionKey::SourceIp).map(|(_, address)| address.clone());
    AuditNote {
        account,
        principal,
        access: who.access().map(str::to_owned),
        address,
        action,
        target,
        detail: String::new(),
    }
}

/// Action and target of each thing that a request does, and whether it is logged even if it is allowed.
fn things_done(request: &MasterRequest, stated: Option<Action>) -> (Vec<(String, String)>, bool) {
    let thing = |demand: &Demand<'_>| {
        let action = demand.actions.first().map(|action| action.name()).filter(|name| !name.is_empty());
        let target = match demand.scope {
            Scope::Key(name) | Scope::Prefix(name) => format!("{}/{name}", demand.bucket),
            Scope::Bucket | Scope::Any => demand.bucket.to_string(),
        };
        (action.unwrap_or("AdministerBucket").to_owned(), target)
    };
    match (need(request, stated), request) {
        (_, MasterRequest::Iam(asked)) => {
            let (action, target, is_issue) = describe_request(asked);
            (vec![(action, target)], is_issue)
        }
        (Requirement::Rights(demands), _) => {
            let is_question = matches!(request, MasterRequest::CheckAccess { .. });
            let is_for_files =
                !is_question && demands.iter().any(|demand| matches!(demand.scope, Scope::Key(_) | Scope::Prefix(_)));
            let mut things: Vec<_> = demands.iter().map(thing).collect();
            things.dedup();
            (things, is_for_files)
        }
        (Requirement::Each(commands), _) => {
            let each = commands
                .into_iter()
                .map(|command| things_done(&MasterRequest::Write { session: None, command }, stated).0);
            (each.flatten().collect(), true)
        }
        (Requirement::Someone | Requirement::Session | Requirement::Ticket, _) => {
            (vec![("Connect".to_owned(), String::new())], false)
        }
        _ => (vec![("AdministerCluster".to_owned(), String::new())], false),
    }
}
