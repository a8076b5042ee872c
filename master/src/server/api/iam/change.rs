//! Changes of entities, accounts and long-lived keys: authorized, checked, their secrets sealed, and proposed.

use super::rights::{Asker, action_to_see, denied};
use crate::query;
use crate::server::MasterServer;
use crate::server::api::check_key_pair;
use crate::server::api::request::Request;
use crate::state::iam::rows::by_id;
use crate::store::key::AccessKeyKey;
use cairn_common::iam::IamFault::{LimitExceeded, NoSuchEntity, ValidationError};
use cairn_common::iam::{
    Account, Aspect, Edit, Entity, EntityKind, IamChange, IamCommand, IamReply, IssuedKey, KeyTerms, NewKey,
    SecretText, Target,
};
use cairn_common::ids::{Stamp, TenantId};
use cairn_common::limits::ACCESS_KEY_MAX_BYTES;
use cairn_common::policy::Who;
use cairn_common::wire::command::{Command, CommandOutput, Grant, KeyRecord};
use cairn_common::wire::master::MasterError;
use cairn_common::wire::{self, Extensible};

/// The last millisecond since 1970 that a stamp holds.
const END_OF_TIME_MS: u64 = u64::MAX >> Stamp::COUNTER_BITS;

fn invalid(reason: impl Into<String>) -> MasterError {
    ValidationError.because(reason).into()
}

fn check_pair(access: &str, secret: &SecretText) -> Result<(), MasterError> {
    check_key_pair(access, secret.plain())
        .map_err(|error| if let MasterError::BadRequest(rule) = error { invalid(rule) } else { error })
}

impl MasterServer {
    pub(super) async fn execute_iam(
        &self,
        request: &Request<'_>,
        command: IamCommand,
    ) -> Result<CommandOutput, MasterError> {
        self.execute_for(request, Command::ChangeIam(Box::new(Extensible(command)))).await
    }

    /// `None`: a purge is not finished.
    pub(super) async fn change_identity(
        &self,
        request: &Request<'_>,
        account: Option<TenantId>,
        mut change: IamChange,
    ) -> Result<Option<IamReply>, MasterError> {
        let asker = self.asker(request, account)?;
        asker.must_be_unlimited()?;
        let (tenant, mut by_trusted, mut shown) = (asker.tenant, false, None);
        match &change {
            IamChange::Create(target, edits) => {
                shown = asker.may_create(target, edits).map(|()| Some(target.clone()))?
            }
            IamChange::Edit(target, edits) => shown = Some(asker.may_edit(target, edits)?),
            IamChange::Delete(target) => asker.may_delete(target, false)?,
            IamChange::Purge(target) => asker.may_delete(target, true)?,
            IamChange::UpdateKey(update) => {
                by_trusted =
                    self.may_change_key(request, &asker, "iam:UpdateAccessKey", &update.access, update.user.as_ref())?;
                self.check_end(update.expires_ms.filter(|ms| *ms > 0))?;
                let end = self.own_end(request)?;
                if update.expires_ms.zip(end).is_some_and(|(ms, end)| ms == 0 || ms > end.ms()) {
                    return Err(denied("a key that expires cannot make any key last longer than itself"));
                }
            }
            IamChange::DeleteKey { access, user } => {
                self.may_change_key(request, &asker, "iam:DeleteAccessKey", access, user.as_ref())?;
            }
            IamChange::NameAccount(Some(_)) => asker.must("iam:CreateAccountAlias", "*")?,
            IamChange::NameAccount(None) => asker.must("iam:DeleteAccountAlias", "*")?,
        }
        change.check()?;
        asker.check_rules(&change)?;
        self.seal_secrets(tenant, &mut change)?;
        let is_new = matches!(change, IamChange::Create(..));
        if let IamChange::Create(Target { kind: EntityKind::Provider, .. }, edits) = &mut change {
            edits.extend(request.principal.cluster_admin.then_some(Edit::Approve));
        }
        if let CommandOutput::Purged { more: true, .. } =
            self.execute_iam(request, IamCommand::Change { tenant, change, by_trusted }).await?
        {
            return Ok(request.dry_run.then_some(IamReply::Done));
        }
        let Some(target) = shown else { return Ok(Some(IamReply::Done)) };
        // A dry run has stored nothing.
        let entity = asker.look_up(&target)?.unwrap_or_else(|| Entity::new(asker.name_of(&target)));
        let may_see = is_new
            || target.kind == EntityKind::Policy
            || asker.must(&action_to_see(target.kind, Aspect::Itself), &entity.arn()).is_ok();
        let (aspects, now) = (Vec::from_iter(may_see.then_some(Aspect::Itself)), self.stamp_now());
        Ok(Some(IamReply::Entity(Box::new(
            self.read(|view| Ok(query::iam::view_of(view, tenant, entity, &aspects, now)?))?,
        ))))
    }

    fn seal_secrets(&self, tenant: TenantId, change: &mut IamChange) -> Result<(), MasterError> {
        let random = self.random.as_ref();
        match change {
            IamChange::Create(target, edits) | IamChange::Edit(target, edits) => {
                for edit in edits {
                    if let Edit::Secret(Some(secret)) = edit {
                        *secret = SecretText::Sealed(self.keyring.seal_provider_secret(
                            random,
                            tenant,
                            &target.name,
                            secret.plain(),
                        ));
                    }
                }
            }
            IamChange::UpdateKey(update) => {
                // Scripts set the same one again and again, which must end nothing.
                let stored = self.read(|view| query::key(view, &update.access))?;
                let stored =
                    stored.and_then(|record| self.keyring.open_key_secret(&update.access, &record.sealed_secret));
                update.secret.take_if(|secret| stored.as_deref() == Some(secret.plain()));
                if let Some(secret) = &mut update.secret {
                    check_pair(&update.access, secret)?;
                    *secret = SecretText::Sealed(self.keyring.seal_key_secret(random, &update.access, secret.plain()));
                }
            }
            IamChange::Delete(_) | IamChange::Purge(_) | IamChange::DeleteKey { .. } | IamChange::NameAccount(_) => {}
        }
        Ok(())
    }

    /// When the caller's key expires, if it is a long-lived one that does. Administrators of the cluster can make themselves any key.
    fn own_end(&self, request: &Request<'_>) -> Result<Option<Stamp>, MasterError> {
        let own = self.own_row(request)?;
        let is_temporary = own.terms().is_some_and(|terms| terms.temporary().is_some());
        Ok(own.record.expires.filter(|_| !is_temporary && !request.principal.cluster_admin))
    }

    fn check_end(&self, expires_ms: Option<u64>) -> Result<(), MasterError> {
        match expires_ms {
            Some(ms) if ms <= self.clock.wall_ms() => Err(invalid("the key would have expired already")),
            Some(ms) if ms > END_OF_TIME_MS => {
                Err(invalid("the key would expire after the year 2500; let it never expire"))
            }
            _ => Ok(()),
        }
    }

    /// Authorizes an action on a key. Returns whether the caller may know the secret of a trusted one.
    fn may_change_key(
        &self,
        request: &Request<'_>,
        asker: &Asker<'_>,
        action: &str,
        access: &str,
        user: Option<&String>,
    ) -> Result<bool, MasterError> {
        let row =
            self.read(|view| Ok(view.row(&AccessKeyKey(access))?))?.filter(|row| row.record.tenant == asker.tenant);
        let owner = row.as_ref().and_then(|row| row.terms()?.user);
        let owner = self.read(|view| Ok(owner.map(|id| by_id(view, id)).transpose()?))?.flatten();
        match (user.cloned().or(owner.map(|owner| owner.name.name)), row) {
            (Some(user), _) => self.may_change_keys_of(request, asker, action, &user).map(|(_, is_trusted)| is_trusted),
            (None, None) => Err(NoSuchEntity.because(format!("there is no access key {access:?}")).into()),
            (None, Some(row)) if row.has_cluster_rights() => {
                asker.must_administer("change a key with rights on the cluster").map(|()| true)
            }
            (None, Some(_)) => asker.must_be_root().map(|()| false),
        }
    }

    /// The same for any key of a user, which it returns too.
    fn may_change_keys_of(
        &self,
        request: &Request<'_>,
        asker: &Asker<'_>,
        action: &str,
        user: &str,
    ) -> Result<(Entity, bool), MasterError> {
        let user = asker.find(&EntityKind::User.named(user), &[action.to_owned()])?;
        let is_own = asker.is(&user) && self.own_row(request)?.terms().is_some_and(|terms| terms.trusted);
        if !is_own {
            asker.guard(&user)?;
        }
        Ok((user, is_own || request.principal.cluster_admin))
    }

    pub(super) async fn create_iam_key(
        &self,
        request: &Request<'_>,
        account: Option<TenantId>,
        new: NewKey,
    ) -> Result<IssuedKey, MasterError> {
        let asker = self.asker(request, account)?;
        asker.must_be_unlimited()?;
        new.check()?;
        self.check_end(new.expires_ms)?;
        let mut terms = KeyTerms { limit: new.limit, ..KeyTerms::default() };
        let expires = new.expires_ms.map(Stamp::from_ms).into_iter().chain(self.own_end(request)?).min();
        let own_user = if let Some(Who::User(user)) = request.principal.who() { Some(user.name.clone()) } else { None };
        let (entity, grants) = match (new.user.or(own_user.filter(|_| new.grants.is_none())), new.grants) {
            (Some(_), Some(_)) => return Err(invalid("the key of a user has no grants: it has the user's policies")),
            (Some(user), None) => {
                let (user, trusted) = self.may_change_keys_of(request, &asker, "iam:CreateAccessKey", &user)?;
                (terms.user, terms.trusted) = (Some(user.name.id), trusted);
                (Some(user.name), Vec::new())
            }
            (None, Some(grants)) => {
                asker.must_be_root()?;
                if grants.iter().any(Grant::is_monitoring) {
                    asker.must_administer("give rights on the cluster")?;
                }
                terms.iam = new.iam;
                (None, grants)
            }
            (None, None) => {
                asker.must_be_root()?;
                let own = self.own_row(request)?.record;
                terms.iam = true;
                (None, own.grants.into_iter().filter(|grant| !grant.is_monitoring()).collect())
            }
        };
        if terms.limit.is_some() && grants.iter().any(Grant::is_monitoring) {
            return Err(denied("a key with rights on the cluster cannot be limited by a policy"));
        }
        let (access, secret) = match new.given {
            Some((access, secret)) => check_pair(&access, &secret).map(|()| (access, secret.plain().to_owned()))?,
            None => self.new_key_pair(),
        };
        let record = KeyRecord { name: new.name, grants, expires, ..self.key_record(asker.tenant, &access, &secret) };
        if wire::encode(&record).len() > ACCESS_KEY_MAX_BYTES {
            return Err(invalid(format!("the name and the grants of a key have at most {ACCESS_KEY_MAX_BYTES} bytes")));
        }
        let created = record.created;
        self.execute_iam(request, IamCommand::AddKey(Box::new(record), terms)).await?;
        Ok(IssuedKey { access, secret: SecretText::Plain(secret), created, expires, entity })
    }

    /// A key that is made now, and has no name, no rights and no end.
    pub(super) fn key_record(&self, tenant: TenantId, access: &str, secret: &str) -> KeyRecord {
        KeyRecord {
            access: access.to_owned(),
            name: String::new(),
            sealed_secret: self.keyring.seal_key_secret(self.random.as_ref(), access, secret),
            tenant,
            cluster_admin: false,
            grants: Vec::new(),
            created: Stamp::from_ms(self.clock.wall_ms()),
            expires: None,
        }
    }

    /// One at a time, so no two get the same number.
    pub(super) async fn create_account(&self, request: &Request<'_>, name: String) -> Result<IamReply, MasterError> {
        let change = IamChange::NameAccount(Some(name.clone()));
        change.check()?;
        let full = || LimitExceeded.because("the highest number of an account is in use: name a tenant of your choice");
        let tenant = self.read_on_pool(query::iam::unused_tenant).await?.ok_or_else(full)?;
        self.execute_iam(request, IamCommand::Change { tenant, change, by_trusted: false }).await?;
        Ok(IamReply::Accounts(vec![(tenant, Account { name: Some(name), ..Account::default() })]))
    }
}
