//! Temporary keys and sign-ins. Gateways verify what providers say; whom that is good for is decided here.

use super::rights::denied;
use crate::query;
use crate::query::standing::{self, Stopped};
use crate::server::MasterServer;
use crate::server::api::request::Request;
use crate::state::iam::rows::{by_id, by_name};
use cairn_common::audit_log::AuditNote;
use cairn_common::iam::IamFault::ValidationError;
use cairn_common::iam::{
    Assume, Claims, Entity, EntityKind, EntityName, IamCommand, IamId, IssuedKey, KeyKind, KeyTerms, SecretText,
    SessionTerms, SignIn, SignInFor, Source, TEMPORARY_KEY_PREFIX, Temporary, check_name, is_kept_claim,
};
use cairn_common::ids::{Stamp, TenantId};
use cairn_common::limits::ROLE_SESSION_DEFAULT_S;
use cairn_common::policy::{
    ConditionKey, Context, Holder, Identity, Policy, PolicyKind, Principal, Who, authorize_role,
};
use cairn_common::wire::command::{AuthorizationSnapshot, KeyRecord};
use cairn_common::wire::master::{Caller, MasterError};
use std::collections::BTreeSet;
use std::sync::Arc;

/// Characters of the claims of a refused sign-in that are logged.
const LOGGED_CLAIMS_MAX: usize = 2000;

/// Of a subject, as OpenID Connect has it.
const SUBJECT_MAX_BYTES: usize = 255;
/// Claims of a token that its key keeps, for the policies of its role.
const KEPT_CLAIMS_MAX_BYTES: usize = 4096;

/// A temporary key to be made.
struct Issue {
    tenant: TenantId,
    entity: Option<EntityName>,
    seconds: u32,
    /// It ends no later.
    until: Option<Stamp>,
    terms: KeyTerms,
}

impl MasterServer {
    async fn issue(
        &self,
        request: &Request<'_>,
        Issue { tenant, entity, seconds, until, terms }: Issue,
    ) -> Result<IssuedKey, MasterError> {
        let (access, secret) = self.new_key_pair();
        let access = format!("{TEMPORARY_KEY_PREFIX}{}", &access[TEMPORARY_KEY_PREFIX.len()..]);
        let record = self.key_record(tenant, &access, &secret);
        let created = record.created;
        let expires = until.into_iter().chain([created.plus_ms(u64::from(seconds) * 1000)]).min();
        self.execute_iam(request, IamCommand::AddKey(Box::new(KeyRecord { expires, ..record }), terms)).await?;
        Ok(IssuedKey { access, secret: SecretText::Plain(secret), created, expires, entity })
    }

    pub(super) async fn issue_session(
        &self,
        request: &Request<'_>,
        asked: SessionTerms,
    ) -> Result<IssuedKey, MasterError> {
        asked.check()?;
        let (tenant, own) = (request.principal.tenant.ok_or(MasterError::Denied)?, self.own_row(request)?);
        if own.terms().is_some_and(|terms| terms.temporary().is_some()) {
            return Err(denied(
                "a temporary key cannot get a copy of itself: ask with the key, token or sign-in that it came from",
            ));
        }
        let temporary = Temporary {
            source: Source::Key(own.record.access.clone(), own.keyed()),
            role: None,
            claims: Claims::new(),
        };
        let user = own.terms().and_then(|terms| terms.user);
        let (entity, seconds) = (request.principal.entity().cloned(), asked.own_life_s());
        let terms = KeyTerms { user, limit: asked.limit, kind: KeyKind::Temporary(temporary), ..KeyTerms::default() };
        self.issue(request, Issue { tenant, entity, seconds, until: own.record.expires, terms }).await
    }

    pub(super) async fn assume(&self, request: &Request<'_>, assume: Assume) -> Result<IssuedKey, MasterError> {
        let (principal, own) = (request.principal, self.own_row(request)?);
        if principal.identity.as_ref().is_some_and(|identity| !identity.limits.is_empty()) {
            return Err(denied("a key that is limited by a policy cannot assume a role"));
        }
        // A chain of roles still ends with what its first key came from.
        let source = own.terms().and_then(KeyTerms::temporary).map(|temporary| temporary.source.clone());
        let source = source.unwrap_or_else(|| Source::Key(own.record.access.clone(), own.keyed()));
        let role = self.trusting_role(principal, "sts:AssumeRole", &assume, self.context_of(request))?;
        self.issue_for_role(request, &role, assume, (source, Claims::new()), own.record.expires).await
    }

    pub(super) async fn assume_with_token(
        &self,
        request: &Request<'_>,
        (provider, claims): (IamId, &Claims),
        assume: Assume,
        facts: Vec<(ConditionKey, String)>,
    ) -> Result<IssuedKey, MasterError> {
        let principal = federated(&self.working_provider(provider)?, claims);
        let context = Context::at(self.clock.wall_ms(), facts);
        let role = self.trusting_role(&principal, "sts:AssumeRoleWithWebIdentity", &assume, context)?;
        // Policies of roles can name these two, and are refused if they name another.
        let mut kept = principal.identity.as_ref().map(|identity| identity.holder.claims.clone()).unwrap_or_default();
        kept.retain(|name, _| is_kept_claim(name));
        if kept.iter().map(|(name, values)| name.len() + values.concat().len()).sum::<usize>() > KEPT_CLAIMS_MAX_BYTES {
            return Err(ValidationError.because("the subject or the audience of the token is too long").into());
        }
        self.issue_for_role(request, &role, assume, (Source::Provider(provider), kept), None).await
    }

    /// The role, if it trusts the caller. Nobody else learns whether it exists.
    fn trusting_role(
        &self,
        principal: &Principal,
        action: &str,
        assume: &Assume,
        mut context: Context,
    ) -> Result<Entity, MasterError> {
        assume.check()?;
        context.learn([(ConditionKey::RoleSessionName, assume.session.clone())]);
        context.learn(assume.external_id.clone().map(|id| (ConditionKey::ExternalId, id)));
        let (target, own) = (EntityKind::Role.named(&assume.role), principal.tenant.ok_or(MasterError::Denied)?);
        let tenant = assume.tenant.unwrap_or(own);
        // A provider vouches in its own account.
        let is_elsewhere = matches!(principal.who(), Some(Who::Federated(_))) && tenant != own;
        let role =
            self.read(|view| Ok(by_name(view, tenant, &target)?))?.filter(|role| !role.disabled && !is_elsewhere);
        context.learn(role.iter().map(|role| (ConditionKey::DurationSeconds, life_of(assume, role).to_string())));
        let trusts =
            |role: &Entity| authorize_role(principal, action, (&role.arn(), &trust_of(role)), &context).is_allowed();
        let who = || match principal.identity.as_deref().map(|identity| &identity.holder) {
            Some(Holder { who: Who::Federated(issuer), claims, .. }) => {
                format!(
                    "the token of {:?}",
                    claims.get(&format!("{issuer}:sub")).map(|sub| sub.concat()).unwrap_or_default()
                )
            }
            _ => principal.arn().unwrap_or_default(),
        };
        role.filter(trusts)
            .ok_or_else(|| denied(format!("{} may not do {action} on {target}, or there is no such role", who())))
    }

    async fn issue_for_role(
        &self,
        request: &Request<'_>,
        role: &Entity,
        assume: Assume,
        (source, claims): (Source, Claims),
        until: Option<Stamp>,
    ) -> Result<IssuedKey, MasterError> {
        let (seconds, most) = (life_of(&assume, role), longest_session(role));
        if seconds > most {
            return Err(ValidationError
                .because(format!("a session of {} lasts at most {most} seconds", role.name))
                .into());
        }
        let temporary = Temporary { source, role: Some((role.name.id, assume.session)), claims };
        let terms = KeyTerms { limit: assume.terms.limit, kind: KeyKind::Temporary(temporary), ..KeyTerms::default() };
        self.issue(request, Issue { tenant: role.name.tenant, entity: Some(role.name.clone()), seconds, until, terms })
            .await
    }

    fn working_provider(&self, id: IamId) -> Result<Entity, MasterError> {
        let found = self.read(|view| Ok(by_id(view, id)?))?.filter(is_working);
        found.ok_or_else(|| denied("the provider is disabled, or has been deleted"))
    }

    pub(super) async fn sign_in(
        &self,
        request: &Request<'_>,
        sign_in: SignIn,
    ) -> Result<Option<IssuedKey>, MasterError> {
        let provider = self.working_provider(sign_in.provider)?;
        let is_admitted = self.note_sign_in(request, &provider, &sign_in).await?;
        if sign_in.purpose == SignInFor::Nothing {
            return Ok(None);
        }
        // A change of the user's groups has made the request's own authorization stale.
        let authorization = &AuthorizationSnapshot { at: self.seen.stamp(), ..request.authorization.clone() };
        let request = &Request { authorization, ..*request };
        let user =
            self.read(|view| Ok(query::iam::user_of(view, &provider.name, &sign_in.subject)?))?.filter(|_| is_admitted);
        let (user, now) = (user.ok_or_else(|| unmatched(&provider, &sign_in))?, self.stamp_now());
        self.read(|view| Ok(Stopped::split(standing::end_of_user(view, &user, now))?))?.map_err(denied)?;
        let (tenant, entity) = (user.name.tenant, Some(user.name.clone()));
        let mut terms =
            KeyTerms { user: Some(user.name.id), trusted: true, kind: KeyKind::Console, ..KeyTerms::default() };
        if let SignInFor::Key(asked) = sign_in.purpose {
            asked.check()?;
            let seconds = asked.own_life_s();
            terms.limit = asked.limit;
            terms.kind = KeyKind::Temporary(Temporary {
                source: Source::SignIn(user.name.id),
                role: None,
                claims: Claims::new(),
            });
            return self.issue(request, Issue { tenant, entity, seconds, until: None, terms }).await.map(Some);
        }
        let stored = || self.read(|view| Ok(query::iam::console_key(view, &user.name)?));
        if stored()?.is_none() {
            let (access, secret) = self.new_key_pair();
            let record = KeyRecord { name: user.name.name.clone(), ..self.key_record(tenant, &access, &secret) };
            self.execute_iam(request, IamCommand::AddKey(Box::new(record), terms)).await?;
        }
        let access = stored()?.ok_or_else(|| denied("the user has been deleted"))?;
        Ok(Some(IssuedKey { access, secret: SecretText::Sealed(Vec::new()), created: now, expires: None, entity }))
    }

    /// Stores what the provider says, unless that changes nothing. Returns whether one of its rules matches.
    async fn note_sign_in(
        &self,
        request: &Request<'_>,
        provider: &Entity,
        sign_in: &SignIn,
    ) -> Result<bool, MasterError> {
        let SignIn { subject, name, claims, purpose, address, .. } = sign_in;
        if !(1..=SUBJECT_MAX_BYTES).contains(&subject.len()) {
            return Err(ValidationError.because(format!("a subject has 1 to {SUBJECT_MAX_BYTES} bytes")).into());
        }
        let mut groups: Vec<String> =
            provider.provider().iter().flat_map(|it| it.settings.groups_for(claims)).map(str::to_owned).collect();
        groups.sort_unstable();
        groups.dedup();
        let (signs_in, is_admitted) = (*purpose != SignInFor::Nothing, !groups.is_empty());
        let user = self.read(|view| Ok(query::iam::user_of(view, &provider.name, subject)?))?;
        let is_known = |user: &Entity| self.read(|view| query::iam::is_as_noted(view, user, &groups));
        match &user {
            None if !signs_in || !is_admitted => return Ok(is_admitted),
            None => check_name(name)
                .map_err(|reason| ValidationError.because(format!("no user can be made for you: {reason}")))?,
            Some(user) if !signs_in && is_known(user)? => return Ok(is_admitted),
            Some(_) => {}
        }
        let called = user.map_or_else(
            || EntityName { kind: EntityKind::User, name: name.clone(), ..provider.name.clone() },
            |user| user.name,
        );
        let mut authorization = request.authorization.clone();
        authorization.ruling.audit = Some(Box::new(AuditNote {
            account: Some(called.tenant),
            principal: provider.arn(),
            access: None,
            address: address.clone(),
            action: if signs_in { "SignIn" } else { "RefreshUser" }.to_owned(),
            target: called.arn(),
            detail: if is_admitted { format!("groups: {}", groups.join(", ")) } else { "no rule matches".to_owned() },
        }));
        let command = IamCommand::SignIn {
            provider: provider.name.id,
            subject: subject.clone(),
            name: signs_in.then(|| name.clone()),
            groups,
        };
        self.execute_iam(&Request { authorization: &authorization, ..*request }, command).await?;
        Ok(is_admitted)
    }
}

/// In seconds.
fn longest_session(role: &Entity) -> u32 {
    role.role().map_or(0, |role| role.max_session_s)
}

/// The seconds for which a role is asked for.
fn life_of(assume: &Assume, role: &Entity) -> u32 {
    assume.terms.life_s(ROLE_SESSION_DEFAULT_S, longest_session(role))
}

/// The refusal of somebody whom no rule admits. The log gets what an administrator needs to see why.
fn unmatched(provider: &Entity, SignIn { name, claims, .. }: &SignIn) -> MasterError {
    let wanted: BTreeSet<&str> =
        provider.provider().iter().flat_map(|it| &it.settings.rules).map(|rule| rule.claim.as_str()).collect();
    let told: Vec<_> = claims.iter().filter(|(claim, _)| wanted.contains(claim.as_str())).collect();
    let shown: String = format!("{told:?}").chars().take(LOGGED_CLAIMS_MAX).collect();
    tracing::info!(provider = provider.name.name, user = ?name, claims = shown, "a sign-in matches no rule");
    let missing = match told.is_empty() && !wanted.is_empty() {
        true => format!(": it has told no {}, which may need another scope", Vec::from_iter(wanted).join(" or ")),
        false => String::new(),
    };
    denied(format!(
        "{} knows you, but none of its rules gives you a group here{missing}; ask an administrator",
        provider.name
    ))
}

/// Whether it is a provider that is believed.
pub(super) fn is_working(entity: &Entity) -> bool {
    !entity.disabled && entity.provider().is_some_and(|provider| provider.approved)
}

/// The trust policy of a role. One that can no longer be parsed trusts nobody.
pub(super) fn trust_of(role: &Entity) -> Policy {
    let read =
        role.role().and_then(|role| Some(Policy::parse_as(&role.trust, PolicyKind::Trust).ok()?.bound(&role.bindings)));
    read.unwrap_or_default()
}

/// The holder of a token of a provider.
pub(super) fn federated(provider: &Entity, claims: &Claims) -> Principal {
    let issuer = provider
        .provider()
        .and_then(|provider| provider.settings.issuer_name())
        .unwrap_or_default()
        .to_ascii_lowercase();
    // Condition keys have no case. A claim in small letters, as all registered ones are, wins over one that only looks like it.
    let (exact, others): (Vec<_>, Vec<_>) = claims.iter().partition(|(name, _)| **name == name.to_lowercase());
    let claims = others
        .into_iter()
        .chain(exact)
        .map(|(name, values)| (format!("{issuer}:{}", name.to_lowercase()), values.clone()))
        .collect();
    let holder = Holder { who: Who::Federated(issuer), key: None, tags: Default::default(), claims, issued: None };
    let mut principal = Principal::new(Caller::Anonymous);
    principal.tenant = Some(provider.name.tenant);
    principal.identity = Some(Arc::new(Identity { holder, policies: Vec::new(), limits: Vec::new() }));
    principal
}
