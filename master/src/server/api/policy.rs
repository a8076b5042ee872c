//! Authorizes a request: each of its actions is evaluated by [`authorize`], with the bucket's rules and the request's context. A policy that
//! can no longer be parsed denies everything except changing it.

use super::access::{Demand, Instead, Listing, Requirement, forks, makes_bucket, need};
use super::incoming::is_derived;
use super::policy_actions::{asks_about_upload, condition_values, facts_of};
use super::request::Request;
use crate::query;
use crate::server::MasterServer;
use crate::store::key::VersionAttributes;
use cairn_common::bucket::{BucketSettings, Tags};
use cairn_common::bucket_setting::SettingKind;
use cairn_common::file::Condition;
use cairn_common::ids::{BucketId, Domain};
use cairn_common::name::{BucketName, FilePath};
use cairn_common::policy::{
    Acl, Action, Bindings, ConditionKey, Context, Decision, Policy, Principal, Recent, Resource, Rules, Scope,
    authorize,
};
use cairn_common::system_attributes::SystemAttributes;
use cairn_common::version::VersionSelector;
use cairn_common::wire::command::{Command, Ruling, SystemDigest, TagsDigest};
use cairn_common::wire::master::{BucketInfo, CallContext, Caller, MasterError, MasterRequest, RequestContext, Usage};
use cairn_common::wire::switch::UnseenObject;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

/// Bytes of the texts of policies that are kept read.
const POLICIES_MAX_BYTES: usize = 16 << 20;
/// Keys of which it is kept whether they read everything.
const READERS_MAX: usize = 1000;
/// Buckets of a tenant that are looked at to find out whether a key reads everything.
const BUCKETS_MAX: usize = 10_000;
/// How long that is trusted. Tokens that follow from it are valid for longer.
const BELIEVED: Duration = Duration::from_secs(5);

/// Policies as they were last read, so that not every request reads the text again.
#[derive(Debug)]
pub(crate) struct Policies {
    read: Recent<BucketId, Arc<ReadPolicy>>,
    /// Whether no policy keeps a key from any file, asked as it was, and when that was found out.
    open: Mutex<BTreeMap<Asked, (Duration, bool)>>,
}

/// A key, and what was known about its request.
type Asked = (String, Vec<(ConditionKey, String)>);

/// A policy, with the text and the bindings that it was made of.
type ReadPolicy = (String, Bindings, Arc<Policy>);

impl Default for Policies {
    fn default() -> Policies {
        Policies { read: Recent::new(POLICIES_MAX_BYTES), open: Mutex::default() }
    }
}

impl Policies {
    fn read(&self, id: BucketId, text: String, bindings: Bindings, bucket: &BucketName) -> Arc<Policy> {
        if let Some(known) = self.read.get(&id).filter(|known| known.0 == text && known.1 == bindings) {
            return Arc::clone(&known.2);
        }
        let policy = Policy::parse(&text, bucket).unwrap_or_else(|problem| {
            tracing::error!(%bucket, %problem, "the policy of a bucket cannot be read; it denies everything");
            Policy::closed()
        });
        let (policy, weight) = (Arc::new(policy.bound(&bindings)), text.len());
        self.read.insert(id, Arc::new((text, bindings, Arc::clone(&policy))), weight);
        policy
    }
}

/// A request to authorize: the caller, the action and the context.
#[derive(Clone, Copy)]
pub(super) struct AccessQuery<'a> {
    pub(super) who: &'a Principal,
    /// What is known of the request that is served by it.
    pub(super) asking: &'a RequestContext,
    pub(super) call: &'a CallContext,
    pub(super) request: &'a MasterRequest,
}

impl<'a> AccessQuery<'a> {
    /// What is assumed of the object, if only an old store has it.
    fn unseen_object(self) -> Option<&'a UnseenObject> {
        self.call.options.unseen_object.as_deref().filter(|_| matches!(self.request, MasterRequest::CheckAccess { .. }))
    }
}

/// What a request is evaluated against.
#[derive(Default)]
pub(super) struct Grounds {
    /// Once a policy wants to know it.
    context: Option<Context>,
    /// Whether files count as having no tags.
    hides_tags: bool,
    /// Whether the request only asks what became of an upload. What that was begun with is no longer known, so the best is assumed.
    asks_about_ended_upload: bool,
    /// Labels of files that were looked at, for the log to compare.
    pub(super) seen: Vec<TagsDigest>,
    /// What is decided about the versions that a command makes.
    pub(super) ruling: Ruling,
    /// The condition keys that follow from the version that is being judged; `None`: it makes none, and those that are stated count.
    pub(super) derived: Option<Vec<(ConditionKey, String)>>,
}

impl Grounds {
    /// Has the log check that a version still has these system attributes.
    pub(super) fn rely_on(&mut self, path: &FilePath, version: VersionSelector, system: &SystemAttributes) {
        let digest = SystemDigest::new(path.clone(), version, system);
        // The demands of one command follow each other, and name one or two versions.
        if !self.ruling.seen.iter().rev().take(2).any(|known| *known == digest) {
            self.ruling.seen.push(digest);
        }
    }

    fn context(&mut self, question: AccessQuery<'_>, listing: Option<Listing<'_>>, now_ms: u64) -> &mut Context {
        self.context.get_or_insert_with(|| Context::at(now_ms, condition_values(listing, question.asking)))
    }
}

/// What it takes to read all that a bucket has, and had.
const READ_ALL: &[Action] = &[Action::GetObject, Action::GetObjectVersion];
/// To take it over into a bucket without a policy.
const FORK_ALL: &[Action] = &[
    Action::GetObject,
    Action::GetObjectVersion,
    Action::GetObjectTagging,
    Action::GetObjectVersionTagging,
    Action::ListBucket,
    Action::ListBucketVersions,
];

impl MasterServer {
    /// Whether the request may be, and what of a listing it shows.
    pub(super) fn decide(&self, question: AccessQuery<'_>, grounds: &mut Grounds) -> Result<Decision, MasterError> {
        let demands = match need(question.request, question.asking.action) {
            Requirement::Rights(demands) => demands,
            Requirement::GatewayOr(_) if Requirement::Gateway.is_met_by(question.who) => return Ok(Decision::Allow),
            Requirement::GatewayOr(demand) => vec![demand],
            Requirement::Each(commands) => return self.decide_each(question, commands, grounds),
            // An anonymous caller that a policy lets write through a gateway uses the gateway's session.
            Requirement::Session if question.call.subject.served().is_some() => return Ok(Decision::Allow),
            need => return Ok(if need.is_met_by(question.who) { Decision::Allow } else { Decision::NoMatch }),
        };
        grounds.derived = None;
        let incoming = self.incoming(question, grounds)?;
        grounds.asks_about_ended_upload = incoming.is_none() && asks_about_upload(question.request);
        match incoming {
            Some(incoming) => self.decide_incoming(question, &demands, incoming, grounds),
            None => self.decide_all(question, &demands, None, grounds),
        }
    }

    /// Whether all demands are met. `known`: the rules of a bucket that were read already.
    pub(super) fn decide_all<'a>(
        &self,
        question: AccessQuery<'_>,
        demands: impl IntoIterator<Item = &'a Demand<'a>>,
        known: Option<(&BucketName, Option<&Rules>)>,
        grounds: &mut Grounds,
    ) -> Result<Decision, MasterError> {
        let mut decision = Decision::Allow;
        let mut last: Option<(&BucketName, Option<Rules>)> = None;
        for demand in demands {
            let rules = match (known, &mut last) {
                (Some((name, rules)), _) if name == demand.bucket => rules,
                (_, Some((name, rules))) if *name == demand.bucket => rules.as_ref(),
                // The command itself reports that a new bucket's name is taken.
                _ if makes_bucket(question.request) => None,
                (_, last) => last.insert((demand.bucket, self.rules(demand.bucket)?)).1.as_ref(),
            };
            if forks(question.request)
                && !may_fork(question, rules, grounds.context(question, None, self.clock.wall_ms()))
            {
                return Ok(Decision::Deny);
            }
            decision = decision.min(self.decide_one(question, rules, demand, grounds)?);
            if !decision.is_allowed() {
                break;
            }
        }
        Ok(decision)
    }

    /// Evaluates each command separately: with its policy actions, and what is known of its own file.
    fn decide_each(
        &self,
        question: AccessQuery<'_>,
        commands: Vec<Command>,
        grounds: &mut Grounds,
    ) -> Result<Decision, MasterError> {
        let mut decision = Decision::Allow;
        for command in commands {
            let request = MasterRequest::Write { session: None, command };
            decision = decision.min(self.decide(AccessQuery { request: &request, ..question }, grounds)?);
            if !decision.is_allowed() {
                break;
            }
        }
        Ok(decision)
    }

    /// Whether an anonymous caller would have got the file if there were one, by a public prefix. S3 keeps its own rule, by which only those
    /// who may list are told what is missing.
    pub(super) fn would_be_public(&self, request: &Request<'_>, path: &FilePath) -> Result<bool, MasterError> {
        let is_meant = request.principal.user == Caller::Anonymous && request.context.action.is_none();
        Ok(is_meant && self.read(|view| query::is_public(view, &path.bucket, path.key.as_str()))?)
    }

    /// Whether the caller may know which files are beside `path`.
    pub(super) fn may_list(&self, request: &Request<'_>, path: &FilePath) -> Result<bool, MasterError> {
        self.may(request, path, &Demand::read(path, VersionSelector::Current).listed())
    }

    /// Whether the caller may read something else about a file than its request is for.
    pub(super) fn may(&self, request: &Request<'_>, path: &FilePath, demand: &Demand<'_>) -> Result<bool, MasterError> {
        let stat = MasterRequest::Stat {
            path: path.clone(),
            version: VersionSelector::Current,
            condition: Condition::default(),
        };
        let question =
            AccessQuery { who: request.principal, asking: request.context, call: request.call, request: &stat };
        let rules = self.rules(&path.bucket)?;
        Ok(self.evaluate(question, rules.as_ref(), demand, &mut Grounds::default())?.is_allowed())
    }

    /// What the caller may see of a bucket. A gateway's request for one of its settings was authorized for that setting.
    pub(super) fn visible(&self, request: &Request<'_>, info: BucketInfo) -> Result<BucketInfo, MasterError> {
        if request.context.action.is_some() {
            return Ok(info);
        }
        if request.principal.tenant != Some(info.tenant) {
            return Ok(BucketInfo { settings: BucketSettings::default(), usage: Usage::HIDDEN, ..info });
        }
        let rules = self.rules(&info.name)?;
        let bucket = Resource { bucket: &info.name, scope: Scope::Bucket, rules: rules.as_ref(), acl: None };
        let context = self.context_of(request);
        let may = |action| authorize(request.principal, action, &bucket, &context).is_allowed();
        let settings = info.settings;
        let settings = BucketSettings {
            tags: shown(may(SettingKind::Tags.actions().get), settings.tags),
            lifecycle: shown(may(SettingKind::Lifecycle.actions().get), settings.lifecycle),
            cors: shown(may(SettingKind::Cors.actions().get), settings.cors),
            website: settings.website.filter(|_| may(SettingKind::Website.actions().get)),
            notifications: shown(may(SettingKind::Notifications.actions().get), settings.notifications),
            ..settings
        };
        let usage = if may(Action::ListBucket) { info.usage } else { Usage::HIDDEN };
        Ok(BucketInfo { settings, usage, ..info })
    }

    /// Whether the caller may see the size of a bucket and of its snapshots: as in [`MasterServer::visible`].
    pub(super) fn sees_size(&self, request: &Request<'_>, bucket: &BucketName) -> Result<bool, MasterError> {
        let rules = self.rules(bucket)?;
        let is_own = rules.as_ref().is_some_and(|rules| request.principal.tenant == Some(rules.owner));
        let resource = Resource { bucket, scope: Scope::Bucket, rules: rules.as_ref(), acl: None };
        let context = self.context_of(request);
        Ok(is_own && authorize(request.principal, Action::ListBucket, &resource, &context).is_allowed())
    }

    /// Whether the caller may have chunks of a domain by their names alone (P5): its grants must cover reading every file of its tenant, and
    /// no policy may deny one. Not a gateway, on any user's behalf: it keeps the tokens of a bucket for all of its users. And not a key of
    /// another tenant, which a policy lets write there.
    pub(super) fn has_by_name(&self, request: &Request<'_>, domain: Domain) -> Result<bool, MasterError> {
        let (Some(tenant), Caller::Key(access)) = (request.principal.tenant, request.caller) else { return Ok(false) };
        if tenant.domain() != domain || !request.principal.has_everywhere(|rights| rights.read) {
            return Ok(false);
        }
        let (now, asked) = (self.clock.monotonic(), (access.clone(), request.context.facts.clone()));
        let known = self.policies.open.lock().unwrap_or_else(PoisonError::into_inner).get(&asked).copied();
        if let Some((_, open)) = known.filter(|(when, _)| now.saturating_sub(*when) < BELIEVED) {
            return Ok(open);
        }
        let open = self.read(|view| query::policies(view, tenant, BUCKETS_MAX))?.is_some_and(|policies| {
            let context = self.context_of(request);
            policies.into_iter().all(|(id, bucket, text, bindings)| {
                let policy = self.policies.read(id, text, bindings, &bucket);
                READ_ALL.iter().all(|action| !policy.may_deny(request.principal, *action, &context))
            })
        });
        let mut known = self.policies.open.lock().unwrap_or_else(PoisonError::into_inner);
        if known.len() >= READERS_MAX {
            known.clear();
        }
        known.insert(asked, (now, open));
        Ok(open)
    }

    /// A bucket's rules, if it exists.
    pub(super) fn rules(&self, bucket: &BucketName) -> Result<Option<Rules>, MasterError> {
        let Some(rules) = self.read(|view| query::rules(view, bucket))? else { return Ok(None) };
        let policy = rules.policy.map(|text| self.policies.read(rules.id, text, rules.bindings, bucket));
        Ok(Some(Rules { owner: rules.tenant, policy, restricted: rules.restricted, lists: rules.lists }))
    }

    /// One thing that a request does, or what does as well.
    fn decide_one(
        &self,
        question: AccessQuery<'_>,
        rules: Option<&Rules>,
        demand: &Demand<'_>,
        grounds: &mut Grounds,
    ) -> Result<Decision, MasterError> {
        let decision = self.evaluate(question, rules, demand, grounds)?;
        let is_public = || match demand.scope {
            Scope::Key(key) if decision != Decision::Deny => {
                self.read(|view| query::is_public(view, demand.bucket, key))
            }
            _ => Ok(false),
        };
        if decision.is_allowed() {
            // Files under a public prefix need no ACL.
            let may_need_none = decision == Decision::AllowByAcl && question.call.options.acl_note;
            let needs_none =
                may_need_none && matches!(demand.instead, Instead::Public | Instead::Listed) && is_public()?;
            return Ok(if needs_none { Decision::Allow } else { decision });
        }
        let does_as_well = match demand.instead {
            Instead::Nothing if question.unseen_object().is_some() && demand.actions == [Action::GetObject] => {
                is_public()?
            }
            Instead::Nothing => false,
            Instead::Public => is_public()?,
            Instead::Listed => is_public()? || self.evaluate(question, rules, &demand.listed(), grounds)?.is_allowed(),
            Instead::Undenied => decision == Decision::NoMatch && !question.who.has_policies(),
            Instead::OwnPolicy(action) => {
                let own = Resource { bucket: demand.bucket, scope: Scope::Any, rules: None, acl: None };
                let is_own =
                    rules.is_some_and(|rules| question.who.tenant == Some(rules.owner)) && question.who.is_entity();
                is_own
                    && authorize(question.who, action, &own, grounds.context(question, None, self.clock.wall_ms()))
                        .is_allowed()
            }
            Instead::Writer
                if decision != Decision::Deny && self.is_used_by(question, rules, demand.bucket, grounds) =>
            {
                true
            }
            Instead::Uploader if question.call.subject.served().is_none() => false,
            Instead::Writer if decision == Decision::Deny => false,
            Instead::Uploader | Instead::Writer => {
                self.evaluate(question, rules, &demand.stored(), grounds)?.is_allowed()
            }
            Instead::Unlabelled(path, version) => self.labels(path, version, &mut grounds.seen)?.is_empty(),
        };
        Ok(if does_as_well { Decision::Allow } else { decision })
    }

    /// Whether the caller's own policies let it do something with a bucket of its tenant: as with grants, it may then know how that works.
    fn is_used_by(
        &self,
        question: AccessQuery<'_>,
        rules: Option<&Rules>,
        bucket: &BucketName,
        grounds: &mut Grounds,
    ) -> bool {
        let is_own = question.who.has_policies() && rules.is_none_or(|rules| question.who.tenant == Some(rules.owner));
        is_own && question.who.uses(bucket, grounds.context(question, None, self.clock.wall_ms()))
    }

    /// What would be decided about one demand of another caller, in a request of which this is known. Unless `sees_tags`, the file counts as one
    /// without tags: the answers would spell them out.
    pub(super) fn decide_for(
        &self,
        request: &Request<'_>,
        who: &Principal,
        asking: &RequestContext,
        demand: &Demand<'_>,
        sees_tags: bool,
    ) -> Result<Decision, MasterError> {
        let question = AccessQuery { who, asking, call: request.call, request: &MasterRequest::Identity };
        let rules = self.rules(demand.bucket)?.filter(|_| demand.actions != [Action::CreateBucket]);
        self.decide_one(question, rules.as_ref(), demand, &mut Grounds { hides_tags: !sees_tags, ..Grounds::default() })
    }

    fn evaluate(
        &self,
        question: AccessQuery<'_>,
        rules: Option<&Rules>,
        demand: &Demand<'_>,
        grounds: &mut Grounds,
    ) -> Result<Decision, MasterError> {
        let Demand { bucket, scope, version, .. } = *demand;
        if rules.is_some_and(|rules| question.asking.owner.is_some_and(|owner| owner != rules.owner)) {
            return Ok(Decision::Deny);
        }
        let acl = self.acl_of(question, rules, demand, grounds)?;
        let nothing = Context::new([]);
        let policy = rules.and_then(|rules| rules.policy.as_ref());
        let context: &Context = match question.request {
            _ if policy.is_none() && !question.who.has_policies() => &nothing,
            MasterRequest::CheckAccess { .. } => {
                let context = grounds.context(question, demand.listing, self.clock.wall_ms());
                if let (Scope::Prefix(prefix), None) = (scope, question.asking.action) {
                    context.learn([(ConditionKey::Prefix, prefix.to_owned())]);
                }
                context.tags_unknown = question.unseen_object() == Some(&UnseenObject::WorstCase);
                context.is_early = matches!(question.unseen_object(), None | Some(UnseenObject::BestCase));
                if let Some(UnseenObject::Known { tags, .. }) = question.unseen_object() {
                    context.learn(tags.clone().into_iter().map(|(tag, value)| (ConditionKey::ExistingTag(tag), value)));
                }
                context
            }
            _ => {
                let asks_for_tags =
                    || policy.is_some_and(|policy| policy.asks_for_tags()) || question.who.asks_for_tags();
                let path = match scope {
                    Scope::Key(key) if !grounds.hides_tags && asks_for_tags() => {
                        FilePath::new(bucket.as_str(), key).ok()
                    }
                    _ => None,
                };
                let labels = path.map(|path| self.labels(&path, version, &mut grounds.seen)).transpose()?;
                let stated = || question.asking.facts.iter().filter(|(fact, _)| is_derived(fact)).cloned().collect();
                let of_version: Vec<_> = grounds.derived.clone().unwrap_or_else(stated);
                let now_ms = self.clock.wall_ms();
                let assumes_best = grounds.asks_about_ended_upload;
                let context = grounds.context(question, demand.listing, now_ms);
                context.next_object();
                context.is_early = assumes_best;
                // Who may list its own folder may know that a file is not in it.
                if let (Scope::Key(key), [Action::ListBucket], true) =
                    (scope, &demand.actions[..], question.who.has_policies())
                {
                    context.learn([(ConditionKey::Prefix, key.to_owned())]);
                }
                context.forget(is_derived);
                context.learn(of_version);
                context.learn(facts_of(question.request, version, now_ms));
                let labels = labels.into_iter().flatten();
                context.learn(labels.map(|(label, value)| (ConditionKey::ExistingTag(label), value)));
                context
            }
        };
        let resource = Resource { bucket, scope, rules, acl: acl.as_ref() };
        let decisions = demand.actions.iter().map(|action| authorize(question.who, *action, &resource, context));
        Ok(decisions.min().unwrap_or(Decision::NoMatch))
    }

    /// The access control list of the object that something is done to, where it counts.
    fn acl_of(
        &self,
        question: AccessQuery<'_>,
        rules: Option<&Rules>,
        demand: &Demand<'_>,
        grounds: &mut Grounds,
    ) -> Result<Option<Acl>, MasterError> {
        let lists = rules.and_then(|rules| rules.lists.as_ref()).filter(|_| demand.instead != Instead::Undenied);
        let Some(lists) = lists else { return Ok(None) };
        if let Some(unseen) = question.unseen_object() {
            return Ok(unseen.acl());
        }
        let path = match demand.scope {
            Scope::Key(key) if demand.actions.iter().any(|action| action.is_of_content()) => {
                FilePath::new(demand.bucket.as_str(), key).ok()
            }
            _ => None,
        };
        let Some(path) = path else { return Ok(None) };
        // An advance access check has no version of its own.
        let stated = question.asking.facts.iter().find(|(fact, _)| *fact == ConditionKey::VersionId);
        let stated = stated.and_then(|(_, version)| version.parse().ok()).map(VersionSelector::Version);
        let version = match question.request {
            MasterRequest::CheckAccess { .. } => stated.unwrap_or(demand.version),
            _ => demand.version,
        };
        let found = self.attributes(&path, version)?.map(|attributes| attributes.split().1);
        if matches!(question.request, MasterRequest::Write { .. }) {
            grounds.rely_on(&path, version, &found.clone().unwrap_or_default());
        }
        // A caller that may list the bucket learns that an object does not exist.
        let acl = found.map_or_else(|| Some(lists.bucket.clone()), |system| system.acl());
        if !matches!(version, VersionSelector::AsOf(_)) {
            return Ok(acl);
        }
        // Applications withdraw a public file by deleting it, so no grant opens the past. But the bucket's owner has to be able to undo a
        // deletion: what it could read counts as its own, and its keys need their own rights for that.
        let of_bucket = question.who.tenant.filter(|tenant| rules.is_some_and(|rules| rules.owner == *tenant));
        Ok(acl.map(|acl| {
            let is_shared = of_bucket.is_some_and(|tenant| acl.lets_read(tenant, lists.ignores_public));
            Acl { owner: acl.owner.filter(|_| !is_shared), grants: Vec::new() }
        }))
    }

    /// The tags of a version of a file. A missing one has none.
    fn labels(
        &self,
        path: &FilePath,
        version: VersionSelector,
        seen: &mut Vec<TagsDigest>,
    ) -> Result<Tags, MasterError> {
        let found = self.attributes(path, version)?.unwrap_or_default().given.tags;
        seen.push(TagsDigest::new(path.clone(), version, &found));
        Ok(found)
    }

    /// The attributes of a version of a file; `None`: it does not exist.
    pub(super) fn attributes(
        &self,
        path: &FilePath,
        version: VersionSelector,
    ) -> Result<Option<VersionAttributes>, MasterError> {
        self.read(|view| query::attributes(view, path, version))
    }
}

/// What the caller may not see looks as if it had never been set.
fn shown<T: Default>(may: bool, value: T) -> T {
    if may { value } else { T::default() }
}

/// Whether a bucket's own rules let the caller fork it. A fork has no policy, so what this one denies could be seen there.
fn may_fork(question: AccessQuery<'_>, rules: Option<&Rules>, context: &Context) -> bool {
    let Some(policy) = rules.and_then(|rules| rules.policy.as_ref()) else { return true };
    let denied = FORK_ALL.iter().any(|action| policy.may_deny(question.who, *action, context));
    (question.who.is_entity() || question.who.has_everywhere(|rights| rights.admin)) && !denied
}
