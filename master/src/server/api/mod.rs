//! The master's API: authorize the caller, then propose a command or answer from the state.
//!
//! Every request comes through [`Master::call`], whether from this process or in a frame: first a barrier, so that everything that was acknowledged
//! is known; then authentication ([`authenticate`]) and authorization ([`access`]); then the request itself. Commands that a leader finds allowed
//! need no barrier ([`MasterServer::authorize_without_barrier`]). A command goes into the log with what its authorization was based on, and is
//! refused there if that has changed; the caller retries. A dry run takes the same path, up to the log ([`request`]).

mod access;
mod acl;
mod audit;
mod audit_log;
mod audited;
mod authenticate;
mod backup;
mod certificates;
mod cluster_keys;
mod damage;
mod delegations;
mod described;
mod disks;
mod drain;
mod files;
mod frames;
mod heal;
mod iam;
mod incoming;
mod keyring;
mod listings;
mod masters;
mod metrics;
mod node_pages;
mod nodes;
mod old_store;
mod past;
mod payload;
mod policy;
mod policy_actions;
mod request;
mod sealed;
mod sessions;
mod settings;
mod stripes;
mod switch;
mod upgrade;
mod webhooks;
mod writes;

pub(crate) use audit_log::RequestLog;
pub use frames::MasterFrames;
pub(crate) use iam::Identities;
pub(crate) use keyring::Keyring;
pub(crate) use metrics::KeptMetrics;
pub use nodes::check_key_pair;
pub(crate) use policy::Policies;
pub(crate) use sessions::SessionCounts;

use crate::query::{self, Names, Shown};
use crate::server::MasterServer;
use crate::store::MetaView;
use access::Requirement;
use audit::AuditOptions;
use cairn_common::future::boxed;
use cairn_common::limits::CHANGED_NAMES_MAX;
use cairn_common::net::Peer;
use cairn_common::policy::{Decision, Principal};
use cairn_common::wire::Extensible;
use cairn_common::wire::command::AuthorizationSnapshot;
use cairn_common::wire::level::LEVEL_OF_0_2_0;
use cairn_common::wire::master::ClusterTime;
use cairn_common::wire::master::{
    CallContext, Caller, ChangesPage, Master, MasterCall, MasterError, MasterReply, MasterRequest, NodeReport,
    ReplyNotes, RequestContext, Subject, UndoHistoryPage,
};
use futures::future::BoxFuture;
use nodes::NewKey;
use payload::Payload;
use policy::{AccessQuery, Grounds};
use request::Request;

impl Master for MasterServer {
    /// Not by `async_trait`, whose future would hold the call once more. Every request pays for copying that future.
    fn call<'own, 'caller, 'call>(
        &'own self,
        caller: &'caller Caller,
        call: MasterCall,
    ) -> BoxFuture<'call, Result<MasterReply, MasterError>>
    where
        'own: 'call,
        'caller: 'call,
        Self: 'call,
    {
        boxed(|| self.call_from(None, caller, call))
    }
}

/// The caller, what its authorization was based on, and what of a listing is shown.
struct Judgement {
    who: Principal,
    judged: AuthorizationSnapshot,
    shown: Shown,
    /// Whether only an access control list allows it.
    by_acl: bool,
}

impl MasterServer {
    /// Answers a call. `peer`: the remote end of the caller's connection, if there is one.
    pub(super) async fn call_from(
        &self,
        peer: Option<Peer>,
        caller: &Caller,
        call: MasterCall,
    ) -> Result<MasterReply, MasterError> {
        let MasterCall { actor, request: body } = call;
        let (body, dry_run) = match body {
            MasterRequest::DryRun(encoded) => (MasterRequest::of_dry_run(&encoded)?, true),
            body => (body, false),
        };
        let mut call = CallContext::from(actor);
        let relayed = self.take_relayed(caller, &mut call).await?;
        let (call, caller) = (&call, relayed.as_ref().map_or(caller, |(key, _)| key));
        let facts = match &relayed {
            Some((_, served)) => served.context.facts.clone(),
            // A gateway's own connection says nothing about those of its clients.
            None => peer.filter(|_| matches!(call.subject, Subject::Caller)).map(Peer::facts).unwrap_or_default(),
        };
        let direct = RequestContext { access: None, action: None, owner: None, facts };
        let context = call.subject.served().map_or(&direct, |served| &served.context);
        let judgement = match self.authorize_without_barrier(caller, call, context, &body) {
            Some(judgement) => Ok(judgement),
            None => {
                self.barrier().await?;
                self.authorize(caller, call, context, &body)
            }
        };
        let who = judgement.as_ref().ok().map(|judgement| &judgement.who);
        let records = if dry_run { None } else { self.pending_records((caller, who), (call, context), &body) };
        let reply = match judgement {
            Ok(Judgement { who, judged, shown, by_acl }) => {
                let request =
                    Request { caller, principal: &who, call, context, authorization: &judged, shown, dry_run };
                let reply = self.serve(&request, body).await;
                if by_acl && call.options.acl_note { reply.map(|reply| reply.with_acl_note()) } else { reply }
            }
            Err(error) => Err(error),
        };
        if let Some(records) = records {
            self.log_outcome(records, reply.as_ref().err().map(MasterError::kind));
        }
        reply
    }

    /// Answers an authorized request with no more than its caller may learn.
    async fn serve(&self, request: &Request<'_>, body: MasterRequest) -> Result<MasterReply, MasterError> {
        self.check_has_passed(&body)?;
        if request.dry_run {
            // Only the leader knows what it would refuse.
            self.must_lead()?;
        } else {
            self.prepare_events(request, &body).await;
        }
        let answer = match body {
            MasterRequest::Stat { path, version, condition } => self.stat(request, (&path, version), condition).await,
            MasterRequest::Open { path, version, condition, range } => {
                self.open(request, (&path, version), &condition, range)
            }
            // Its future is as large as that of the largest request, and reads would copy it for nothing.
            body => boxed(|| self.answer(request, body)).await,
        };
        if let Err(MasterError::Refused(refusal)) = &answer
            && let Some(path) = refusal.missing()
            && !self.may_list(request, path)?
            && !self.would_be_public(request, path)?
        {
            // A caller that may not list a bucket does not learn what is not in it.
            return Err(MasterError::Denied);
        }
        Ok(match answer? {
            MasterReply::Bucket(info) => MasterReply::Bucket(self.visible(request, info)?),
            reply => reply,
        })
    }

    /// Returns the caller, and what its authorization was based on.
    fn authorize(
        &self,
        caller: &Caller,
        call: &CallContext,
        context: &RequestContext,
        request: &MasterRequest,
    ) -> Result<Judgement, MasterError> {
        // Before reading anything that the decision is based on.
        let at = self.seen.stamp();
        let who = match self.newer_node(caller, request)? {
            Some(node) => node,
            None => self.authenticate(caller, &call.subject)?,
        };
        let question = AccessQuery { who: &who, asking: context, call, request };
        let mut grounds = Grounds::default();
        let decision = self.decide(question, &mut grounds)?;
        let shown = match decision {
            Decision::Allow | Decision::AllowByAcl => Shown::All,
            Decision::AllowBelow => Shown::Below,
            Decision::NoMatch | Decision::Deny => return Err(MasterError::Denied),
        };
        let judged = AuthorizationSnapshot { at, tags: grounds.seen, ruling: grounds.ruling };
        Ok(Judgement { who, judged, shown, by_acl: decision == Decision::AllowByAcl })
    }

    /// The same without a barrier, if this master leads and its state allows the command. That is safe: a leader has applied all that was
    /// acknowledged, and a deposed one cannot have the command executed after anything that its successor has acknowledged. A refusal is different:
    /// no other member has confirmed it.
    fn authorize_without_barrier(
        &self,
        caller: &Caller,
        call: &CallContext,
        context: &RequestContext,
        request: &MasterRequest,
    ) -> Option<Judgement> {
        let MasterRequest::Write { session: Some(place), command } = request else { return None };
        if !self.leads() || !self.time.is_agreed() {
            return None;
        }
        let judgement = self.authorize(caller, call, context, request).ok()?;
        let may = self.check_owner(caller, place.session).is_ok()
            && self.check_encryption(caller, call, &Payload::of(command)).is_ok();
        may.then_some(judgement)
    }

    async fn answer(&self, request: &Request<'_>, body: MasterRequest) -> Result<MasterReply, MasterError> {
        let shown = request.shown;
        match body {
            MasterRequest::Write { session, command } => {
                let mut notes = acl::notes(request, &command);
                if self.inline_budget.is_used_up() && request.call.level >= ReplyNotes::LEVEL {
                    notes.get_or_insert_default().inline_full = true;
                }
                let done = MasterReply::Done(self.write(request, session, command).await?);
                Ok(if let Some(notes) = notes { done.with_notes(notes) } else { done })
            }
            MasterRequest::Membership { revision } => self.membership(request, revision),
            MasterRequest::WriteTokens { window, bucket } => self.write_tokens(request, window, &bucket),
            MasterRequest::Abandon(abandoned) => self.abandon(abandoned.0).await,
            MasterRequest::Bucket { name } => {
                let members = self.members()?;
                Ok(MasterReply::Bucket(self.read(|view| query::bucket(view, &members, &name))?))
            }
            MasterRequest::BucketSetting(get) => self.bucket_setting(&get),
            MasterRequest::Buckets { after } => self.buckets(request, after.as_ref()),
            MasterRequest::Page { ticket, offset, end } => self.page(request, &ticket, offset, end),
            MasterRequest::ReadTokens { ticket, offset } => self.read_tokens(request, &ticket, offset),
            MasterRequest::List(_)
            | MasterRequest::ListVersions(_)
            | MasterRequest::Uploads { .. }
            | MasterRequest::Parts { .. } => self.listing(request, body).await,
            MasterRequest::Appended(get) => {
                Ok(MasterReply::Appended(Extensible(self.read(|view| query::appended(view, &get.upload))?)))
            }
            MasterRequest::Encryption { bucket } => self.encryption(bucket.as_ref()),
            MasterRequest::Cors { bucket } => {
                Ok(MasterReply::Cors(self.read(|view| query::setting_or_default(view, &bucket))?))
            }
            MasterRequest::Website { bucket } => Ok(MasterReply::Website(
                self.read(|view| query::website(view, &bucket, self.website_domain.as_deref()))?,
            )),
            MasterRequest::BucketAccess { bucket } => {
                let access = self.read(|view| query::bucket_access(view, &bucket))?;
                Ok(MasterReply::BucketAccess(access.map(Box::new)))
            }
            MasterRequest::Logging { bucket } => self.read(|view| {
                let logged = query::logging(view, &bucket)?.map(Box::new);
                // Only gateways learn that another owner's bucket has a log.
                let is_gateway = Requirement::Gateway.is_met_by(request.principal);
                let any = logged.is_some() || (is_gateway && query::is_any_logged(view)?);
                Ok(MasterReply::Logging { logged, any })
            }),
            MasterRequest::Lifecycle { bucket } => {
                Ok(MasterReply::Lifecycle(self.read(|view| query::setting_or_default(view, &bucket))?))
            }
            MasterRequest::FileParts { path, version, after, limit } => {
                self.file_parts(request, (&path, version), after, limit)
            }
            MasterRequest::Snapshots { bucket } => {
                let mut snapshots = self.read(|view| query::snapshots(view, &bucket))?;
                if !self.sees_size(request, &bucket)? {
                    snapshots.iter_mut().for_each(|snapshot| (snapshot.files, snapshot.bytes) = (0, 0));
                }
                Ok(MasterReply::Snapshots(snapshots))
            }
            MasterRequest::Changes { bucket, prefix, before, limit } => {
                let changes = move |view: &dyn MetaView| {
                    query::changes(view, &bucket, Names::new(&prefix, shown), before.as_ref(), limit)
                };
                let UndoHistoryPage { changes, next } = self.read_on_pool(changes).await?;
                let changes = changes.into_iter().map(|(change, _)| change).collect();
                Ok(MasterReply::Changes(ChangesPage { changes, next }))
            }
            MasterRequest::UndoHistory { bucket, prefix, before, limit } => {
                let changes = move |view: &dyn MetaView| {
                    query::changes(view, &bucket, Names::new(&prefix, shown), before.as_ref(), limit)
                };
                self.read_on_pool(changes).await.map(MasterReply::UndoHistory)
            }
            MasterRequest::Events { bucket, prefix, after, limit } => {
                let events = move |view: &dyn MetaView| {
                    query::events(view, &bucket, Names::new(&prefix, shown), after.as_ref(), limit)
                };
                self.read_on_pool(events).await.map(MasterReply::Events)
            }
            MasterRequest::SetWebhook { name, url, token } => self.set_webhook(request, name, url, token).await,
            MasterRequest::MoveWebhook { name, url } => self.move_webhook(request, name, url).await,
            MasterRequest::RemoveWebhook { name } => self.remove_webhook(request, name).await,
            MasterRequest::Webhooks => Ok(MasterReply::Webhooks(self.read(query::webhooks)?)),
            MasterRequest::Policy { bucket } => {
                Ok(MasterReply::Policy(self.read(|view| query::policy(view, &bucket))?))
            }
            MasterRequest::CheckAccess { bucket, .. } => {
                let rules = self.read(|view| query::rules(view, &bucket))?;
                Ok(MasterReply::Allowed(rules.map(|rules| rules.tenant)))
            }
            MasterRequest::Credential { access } => self.credential(&access),
            MasterRequest::CreateKey { name, given, cluster_admin, grants, tenant, expires_ms } => {
                let new = NewKey { name, given, cluster_admin, grants, tenant, expires_ms };
                self.create_key(request, new).await
            }
            MasterRequest::DeleteKey { access } => self.delete_key(request, access).await,
            MasterRequest::Delegation(asked) => self.delegations(request, asked.0).await,
            MasterRequest::Identity => self.identity(request),
            MasterRequest::Iam(asked) => {
                Ok(MasterReply::Iam(Box::new(Extensible(Box::pin(self.iam(request, asked.0)).await?))))
            }
            MasterRequest::AuditLog(search) => {
                Ok(MasterReply::AuditLog(Extensible(self.search_audit_log(request, search.0).await?)))
            }
            MasterRequest::Figures => self.must_lead().map(|()| MasterReply::Figures(Extensible(self.figures.all()))),
            MasterRequest::Keys => self.keys().await,
            MasterRequest::KeysPage(from) => self.keys_page(from.0).await,
            MasterRequest::CreateJoinToken => self.create_join_token(request, None, None).await,
            MasterRequest::CreateJoinTokenFor(roles) => self.create_join_token(request, Some(roles), None).await,
            MasterRequest::Join { name, zone, weight, address, roles } => {
                self.join(request, name, zone, weight, address, roles).await
            }
            MasterRequest::Heartbeat(heartbeat) => self.heard(request, heartbeat),
            MasterRequest::LocateChunks { path, version, offset } => {
                self.chunk_locations(request, (&path, version), offset)
            }
            MasterRequest::Status => self.cluster_status().await.map(MasterReply::Status),
            MasterRequest::Time => {
                Ok(MasterReply::Time(Extensible(ClusterTime { now_ms: self.now_ms(), newest: self.status().stamp })))
            }
            MasterRequest::ClusterStatus => self.status_with_first_heartbeats().await,
            MasterRequest::HeartbeatsPage(from) => self.heartbeats_page(from.0),
            MasterRequest::CertificateNamesPage(from) => self.certificate_names_page(from.0),
            MasterRequest::Certificate { names, public_key } => self.certificate(request, &names, &public_key).await,
            MasterRequest::CertificateNames => self.certificate_names(),
            MasterRequest::ApproveCertificateNames { node, names } => {
                self.approve_certificate_names(request, node, &names).await
            }
            MasterRequest::ClusterKey => self.cluster_key_status(),
            MasterRequest::RotateClusterKey => self.rotate_cluster_key(request).await,
            MasterRequest::RetireClusterKey { now } => self.retire_cluster_key(request, now).await,
            MasterRequest::NodeKeys { next } => self.keys_of_node(request, next).await,
            MasterRequest::Masters => self.masters(),
            MasterRequest::Metrics if request.call.options.empty_metrics => Ok(MasterReply::Metrics(String::new())),
            MasterRequest::Metrics => self.metrics(request.call.options.compressed_metrics).await,
            MasterRequest::TransferLeader { to } => self.hand_over(request, to),
            MasterRequest::Unattested(asked) => self.unattested_chunks(request, asked.0).await,
            MasterRequest::CodeStatus(get) => {
                Ok(MasterReply::CodeStatus(Extensible(self.code_status(get.what_if).await?)))
            }
            MasterRequest::RecodeWork(_) => self.recode_work(request).await,
            MasterRequest::RecodeTokens(get) => self.tokens_of_domain(request, get.window, get.domain, true),
            MasterRequest::LostChunks(get) => self.lost_chunks(get.0).await,
            MasterRequest::AddDisk(disk) => self.add_disk(request, disk.0).await,
            MasterRequest::Unreferenced(asked) => self.unreferenced(asked.0).await,
            MasterRequest::Compare(asked) => self.compare(request, asked).await,
            MasterRequest::References { slot, after } => self.references(slot, after).await,
            MasterRequest::Placement { chunks } => self.placement(request, chunks).await,
            MasterRequest::Released { chunks } => self.released(chunks).await,
            MasterRequest::OldStore { bucket } => self.old_store(request, &bucket),
            MasterRequest::SetOldStore { bucket, store } => self.set_old_store(request, bucket, store).await,
            MasterRequest::ChangedNames { bucket, names } => {
                if names.len() > CHANGED_NAMES_MAX {
                    return Err(MasterError::BadRequest("too many names in one request".to_owned()));
                }
                Ok(MasterReply::ChangedNames(self.read(|view| query::changed_names(view, &bucket, &names))?))
            }
            MasterRequest::Fetches(progress) => self.order_fetches(&progress).await,
            MasterRequest::Switch(get) => self.switch(&get),
            MasterRequest::ImportJob { bucket } => {
                Ok(MasterReply::ImportJobs(Vec::from_iter(self.read(|view| query::import_job(view, &bucket))?)))
            }
            MasterRequest::RunningImportJobs => Ok(MasterReply::ImportJobs(self.read(query::running_import_jobs)?)),
            MasterRequest::Running { version } => {
                self.note_report(request, NodeReport::new(&version, LEVEL_OF_0_2_0, 0))
            }
            MasterRequest::Report(report) => self.note_report(request, report.0),
            MasterRequest::Upgrade(order) => self.upgrade(request, order).await,
            MasterRequest::ReplaceNode { node } => self.replace_node(request, node).await,
            MasterRequest::KeptHistory { bucket } => {
                Ok(MasterReply::KeptHistory(self.read(|view| query::kept_history(view, &bucket))?))
            }
            MasterRequest::Drain { node, undo, what_if } => self.drain(request, node, undo, what_if).await,
            MasterRequest::RemoveNode { node, force } => self.remove_node(request, node, force).await,
            MasterRequest::Audit { from, deep, unreferenced } => {
                self.audit(from, AuditOptions { deep, unreferenced }).await.map(MasterReply::Audited)
            }
            MasterRequest::Damage(find) => Ok(MasterReply::Damage(Extensible(self.find_damage(find.0, shown).await?))),
            MasterRequest::BeginBackup => self.begin_backup().await,
            MasterRequest::BackupPage { id, page } => self.backup_page(id, page).await.map(MasterReply::BackupPage),
            // A dry run was unwrapped before it was authorized, and `serve` answers the others.
            MasterRequest::DryRun(_) | MasterRequest::Stat { .. } | MasterRequest::Open { .. } => {
                Err(MasterError::Denied)
            }
        }
    }
}
