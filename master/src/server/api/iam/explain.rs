//! Why a request would be allowed or refused. The verdict is that of the evaluator, asked as for the real request.

use super::issue::{federated, is_working, trust_of};
use super::rights::Asker;
use crate::query;
use crate::query::standing::{self, Stopped};
use crate::server::MasterServer;
use crate::server::api::access::{Demand, Instead};
use crate::server::api::request::Request;
use crate::state::iam::rows::{by_name, missing};
use crate::store::key::AccessKeyKey;
use cairn_common::iam::IamFault::{NoSuchEntity, ValidationError};
use cairn_common::iam::{Claims, EntityKind, Explain, Explained, Explanation, Target, issuer_name};
use cairn_common::ids::TenantId;
use cairn_common::name::BucketName;
use cairn_common::policy::{
    ADMINISTER_BUCKET, Action, ConditionKey, Context, Decision, Finding, Level, Policy, Principal, Question, Resource,
    Scope, authorize_other, authorize_role, is_other_action,
};
use cairn_common::wire::master::{KeyInfo, MasterError, RequestContext, Right};

const EXPLAIN: &str = "cairn:Explain";
/// What a limiting policy is called.
const LIMIT: &str = "the limiting policy of the key";

/// A caller, with the names of its policies; or why it can do nothing.
type Subject = Result<(Principal, Vec<String>), String>;

fn invalid(reason: String) -> MasterError {
    ValidationError.because(reason).into()
}

impl MasterServer {
    pub(super) fn explain(
        &self,
        request: &Request<'_>,
        account: Option<TenantId>,
        asked: &Explain,
    ) -> Result<Explanation, MasterError> {
        let asker = self.asker(request, account)?;
        let fact = |(key, value): &(String, String)| {
            let known = ConditionKey::parse(key)
                .ok_or_else(|| invalid(format!("{key:?} is no condition key that a request has")));
            known.map(|key| (key, value.clone()))
        };
        let facts = asked.context.iter().map(fact).collect::<Result<Vec<_>, _>>()?;
        let (principal, sources) = match self.subject(request, &asker, &asked.who)? {
            Ok(subject) => subject,
            Err(reason) => return Ok(Explanation { allowed: false, reason, findings: Vec::new() }),
        };
        let mut trial = Trial {
            principal,
            sources,
            context: Context::at(self.clock.wall_ms(), facts.clone()),
            findings: Vec::new(),
        };
        let name = asked.action.get(..3).filter(|start| start.eq_ignore_ascii_case("s3:")).map(|_| &asked.action[3..]);
        let action = Action::ALL
            .iter()
            .copied()
            .find(|action| name.is_some_and(|name| action.name().eq_ignore_ascii_case(name)));
        let (decision, otherwise) = match action
            .or(asked.action.eq_ignore_ascii_case(ADMINISTER_BUCKET).then_some(Action::Own(Right::Admin)))
        {
            Some(action) => self.explain_on_bucket(request, &mut trial, action, &asked.resource, facts)?,
            None if asked.action.contains(['*', '?']) || !is_other_action(&asked.action.to_ascii_lowercase()) => {
                return Err(invalid(format!("there is no action {:?}; write it as s3:GetObject", asked.action)));
            }
            None => self.explain_other(&asker, &mut trial, asked)?,
        };
        Ok(trial.verdict(decision, otherwise))
    }

    fn subject(&self, request: &Request<'_>, asker: &Asker<'_>, who: &Explained) -> Result<Subject, MasterError> {
        let now = self.key_time();
        let of_access = |access: &str| self.read(|view| Ok(Stopped::split(standing::of_access(view, access, now))?));
        let standing = match who {
            Explained::Caller => of_access(request.principal.access().unwrap_or_default())?,
            Explained::Key(access) => {
                asker.must(EXPLAIN, "*")?;
                let tenant = self.read(|view| Ok(view.row(&AccessKeyKey(access))?))?.map(|row| row.record.tenant);
                if tenant != Some(asker.tenant) && !(tenant.is_some() && request.principal.cluster_admin) {
                    return Err(NoSuchEntity.because(format!("there is no access key {access:?}")).into());
                }
                of_access(access)?
            }
            Explained::Entity(target) if matches!(target.kind, EntityKind::User | EntityKind::Role) => {
                let entity = asker.find(target, &[EXPLAIN.to_owned()])?;
                let (access, name, grants) = (entity.name.public_id(), String::new(), Vec::new());
                let key = KeyInfo {
                    access,
                    name,
                    tenant: asker.tenant,
                    cluster_admin: false,
                    grants,
                    created: now,
                    expires: None,
                };
                self.read(|view| Ok(Stopped::split(standing::of_entity(view, key, &entity, now))?))?
            }
            Explained::Entity(target) => {
                return Err(invalid(format!("a {} makes no requests: name a user or a role", target.kind)));
            }
            Explained::Token(claims) => {
                return asker.must(EXPLAIN, "*").and_then(|()| self.holder_of_token(asker.tenant, claims));
            }
        };
        Ok(standing.map(|standing| {
            let sources = standing.policies.iter().map(|(source, _)| source.clone()).collect();
            (standing.principal(&self.identities.policies), sources)
        }))
    }

    fn holder_of_token(&self, tenant: TenantId, claims: &Claims) -> Result<Subject, MasterError> {
        let values = |name: &str| claims.get(name).cloned().unwrap_or_default();
        let (issuer, providers) =
            (values("iss").concat(), self.read(|view| Ok(query::iam::providers(view, Some(tenant))?))?);
        let mut issuers = providers.iter().filter_map(|entity| Some((entity, entity.provider()?.settings.open_id()?)));
        let end_ms = values("exp").concat().parse::<f64>().ok().map(|seconds| seconds * 1000.0);
        Ok(match issuers.find(|(_, settings)| issuer_name(&settings.issuer) == issuer_name(&issuer)) {
            None => Err(format!("no provider of the account has the issuer {issuer:?}")),
            Some((provider, _)) if !is_working(provider) => {
                Err(format!("{} is disabled, or no administrator of the cluster has registered it", provider.name))
            }
            Some((provider, settings))
                if !values("aud").iter().any(|audience| settings.audiences.contains(audience)) =>
            {
                Err(format!(
                    "the token is for {:?}, and {} takes {:?}",
                    values("aud"),
                    provider.name,
                    settings.audiences
                ))
            }
            Some(_) if end_ms.is_none_or(|end_ms| end_ms <= self.clock.wall_ms() as f64) => {
                Err("the token has expired, or never does".to_owned())
            }
            Some((provider, _)) => Ok((federated(provider, claims), Vec::new())),
        })
    }

    /// The decision, and its reason if no statement is that.
    fn explain_on_bucket(
        &self,
        request: &Request<'_>,
        trial: &mut Trial,
        action: Action,
        resource: &str,
        mut facts: Vec<(ConditionKey, String)>,
    ) -> Result<(Decision, &'static str), MasterError> {
        let resource = resource.strip_prefix("arn:aws:s3:::").unwrap_or(resource);
        let (bucket, key) = resource.split_once('/').map_or((resource, None), |(bucket, key)| (bucket, Some(key)));
        let bucket = BucketName::new(bucket).map_err(|problem| invalid(problem.to_string()))?;
        let lists =
            matches!(action, Action::ListBucket | Action::ListBucketVersions | Action::ListBucketMultipartUploads);
        let scope = match key {
            _ if lists => Scope::Prefix(key.unwrap_or_default()),
            Some(key) if !key.is_empty() && action.level() == Level::Object => Scope::Key(key),
            _ if action.level() == Level::Object => {
                return Err(invalid(format!("s3:{} is done to a file: write BUCKET/KEY", action.name())));
            }
            _ => Scope::of(action, None),
        };
        if lists && !facts.iter().any(|(fact, _)| *fact == ConditionKey::Prefix) {
            facts.push((ConditionKey::Prefix, key.unwrap_or_default().to_owned()));
            trial.context.learn(facts.last().cloned());
        }
        let rules = self.rules(&bucket)?.filter(|_| action != Action::CreateBucket);
        let may_see = |scope, action| {
            let decision = self.decide_for(
                request,
                request.principal,
                request.context,
                &Demand::new(&bucket, scope, &[action]),
                false,
            )?;
            Ok::<_, MasterError>(request.principal.cluster_admin || decision.is_allowed())
        };
        let (is_shown, sees_tags) =
            (may_see(Scope::Bucket, Action::GetBucketPolicy)?, may_see(scope, Action::GetObjectTagging)?);
        let instead = if action == Action::GetObject { Instead::Public } else { Instead::Nothing };
        let context = RequestContext { access: None, action: None, owner: None, facts };
        let demand = Demand { instead, ..Demand::new(&bucket, scope, &[action]) };
        let decision = self.decide_for(request, &trial.principal, &context, &demand, sees_tags)?;
        let resource = Resource { bucket: &bucket, scope, rules: rules.as_ref(), acl: None };
        trial.ask_own(Question::Bucket(action, &resource));
        if let Some(policy) = rules.as_ref().and_then(|rules| rules.policy.as_ref()).filter(|_| is_shown) {
            trial.ask(format!("the policy of bucket {bucket}"), policy, Question::Bucket(action, &resource));
        }
        let is_foreign = rules.as_ref().is_some_and(|rules| Some(rules.owner) != trial.principal.tenant);
        Ok((
            decision,
            match decision {
                Decision::Deny if is_shown || !is_foreign => {
                    "the policy of the bucket denies it, or a condition on the file's tags does"
                }
                Decision::Deny | Decision::NoMatch if is_foreign => {
                    "the bucket is another account's: its policy and the caller's own rights must both allow it"
                }
                Decision::Deny | Decision::NoMatch => "no grant and no policy allows it",
                Decision::AllowByAcl => "an access control list allows it",
                _ if trial.principal.granted(action, &resource).is_allowed() => "a grant of the key allows it",
                _ => "the bucket allows it, by its policy or a public prefix",
            },
        ))
    }

    fn explain_other(
        &self,
        asker: &Asker<'_>,
        trial: &mut Trial,
        asked: &Explain,
    ) -> Result<(Decision, &'static str), MasterError> {
        let action = asked.action.as_str();
        if !action.to_ascii_lowercase().starts_with("sts:assumerole") {
            let arn = Target::of_arn(&asked.resource).filter(|(tenant, _)| *tenant == Some(asker.tenant));
            let arn = arn
                .map(|(_, target)| asker.look_up(&target))
                .transpose()?
                .flatten()
                .map_or_else(|| asked.resource.clone(), |it| it.arn());
            trial.ask_own(Question::Other(action, &arn));
            let decision = authorize_other(&trial.principal, action, &arn, &trial.context);
            return Ok((
                decision,
                if decision.is_allowed() { "the key manages identities" } else { "no policy allows it" },
            ));
        }
        let (tenant, target) =
            Target::of_arn(&asked.resource).unwrap_or((None, EntityKind::Role.named(&asked.resource)));
        if tenant.is_some_and(|tenant| tenant != asker.tenant) {
            return Err(invalid("the role is another account's: ask there".to_owned()));
        }
        asker.must(EXPLAIN, "*")?;
        let role = self.read(|view| Ok(by_name(view, asker.tenant, &target)?))?.ok_or_else(|| missing(&target))?;
        let (arn, trust) = (role.arn(), trust_of(&role));
        if role.disabled || trial.principal.identity.as_ref().is_some_and(|identity| !identity.limits.is_empty()) {
            return Ok((
                Decision::NoMatch,
                if role.disabled { "the role is disabled" } else { "a limited key cannot assume a role" },
            ));
        }
        trial.ask(format!("the trust policy of {}", role.name), &trust, Question::Other(action, &arn));
        trial.ask_own(Question::Other(action, &arn));
        let decision = authorize_role(&trial.principal, action, (&arn, &trust), &trial.context);
        Ok((
            decision,
            "the trust policy does not name the caller, or names its account and no policy of the caller allows it",
        ))
    }
}

/// A request that is being explained.
struct Trial {
    principal: Principal,
    /// What the caller's policies are called, in their order.
    sources: Vec<String>,
    context: Context,
    findings: Vec<(String, Finding)>,
}

impl Trial {
    fn ask(&mut self, source: String, policy: &Policy, question: Question<'_>) {
        let found = policy.explain(&self.principal, question, &self.context);
        self.findings.extend(found.into_iter().map(|finding| (source.clone(), finding)));
    }

    fn ask_own(&mut self, question: Question<'_>) {
        let Some(identity) = self.principal.identity.clone() else { return };
        let limits = identity.limits.iter().map(|limit| (LIMIT.to_owned(), limit));
        for (source, policy) in self.sources.clone().into_iter().zip(&identity.policies).chain(limits) {
            self.ask(source, policy, question);
        }
    }

    fn verdict(self, decision: Decision, otherwise: &str) -> Explanation {
        let find = |wanted: &dyn Fn(&str, &Finding) -> bool, what: &str| {
            let (source, finding) = self.findings.iter().find(|(source, finding)| wanted(source, finding))?;
            Some(format!("statement {} of {source} {what}", finding.statement))
        };
        let is_limited = self.principal.identity.as_ref().is_some_and(|identity| !identity.limits.is_empty());
        let is_beyond_limit =
            is_limited && !self.findings.iter().any(|(source, it)| source == LIMIT && it.applies && !it.denies);
        let reason = match decision {
            Decision::Deny => find(&|_, it| it.denies && it.applies, "denies it"),
            Decision::NoMatch if is_beyond_limit => Some(format!("{LIMIT} does not allow it")),
            Decision::NoMatch => {
                find(&|_, it| !it.denies && !it.applies, "would allow it, but its conditions do not hold")
            }
            _ => find(&|source, it| source != LIMIT && !it.denies && it.applies, "allows it"),
        };
        Explanation {
            allowed: decision.is_allowed(),
            reason: reason.unwrap_or_else(|| otherwise.to_owned()),
            findings: self.findings,
        }
    }
}
