//! Which actions each request about identities takes, on which resources.
//!
//! Three rules stand above all policies. A key that is limited, or is a temporary copy of another, changes no identity. Only administrators of the
//! cluster give rights on it. And only they change who has such rights, or a provider that vouches for people.

use crate::server::MasterServer;
use crate::server::api::request::Request;
use crate::state::iam::rows::{by_id, by_name, missing};
use crate::store::key::{AccessKeyKey, KeyRow};
use cairn_common::iam::IamFault::AccessDenied;
use cairn_common::iam::{
    Aspect, ClusterRights, Details, Edit, Entity, EntityKind, EntityName, IamId, KeyTerms, Source, Target,
};
use cairn_common::ids::TenantId;
use cairn_common::policy::{ConditionKey, Decision, Who, authorize_other};
use cairn_common::wire::master::MasterError;

/// A caller in the account that its request is about.
pub(super) struct Asker<'a> {
    pub(super) server: &'a MasterServer,
    request: &'a Request<'a>,
    pub(super) tenant: TenantId,
}

pub(super) fn denied(reason: impl Into<String>) -> MasterError {
    AccessDenied.because(reason).into()
}

impl MasterServer {
    pub(super) fn asker<'a>(
        &'a self,
        request: &'a Request<'a>,
        account: Option<TenantId>,
    ) -> Result<Asker<'a>, MasterError> {
        let own = request.principal.tenant.ok_or(MasterError::Denied)?;
        match account.unwrap_or(own) {
            tenant if tenant == own || (request.principal.cluster_admin && tenant != TenantId::MASTERS) => {
                Ok(Asker { server: self, request, tenant })
            }
            _ => {
                Err(denied("only administrators of the cluster name another account, and accounts are numbered from 1"))
            }
        }
    }

    /// The row of the caller's key.
    pub(super) fn own_row(&self, request: &Request<'_>) -> Result<KeyRow, MasterError> {
        let access = request.principal.access().ok_or(MasterError::Denied)?;
        self.read(|view| Ok(view.row(&AccessKeyKey(access))?))?.ok_or(MasterError::Denied)
    }
}

impl Asker<'_> {
    /// Refuses unless the caller may do an action on the resource of an ARN.
    pub(super) fn must(&self, action: &str, arn: &str) -> Result<(), MasterError> {
        self.must_with(action, arn, None)
    }

    fn must_with(&self, action: &str, arn: &str, fact: Option<(ConditionKey, String)>) -> Result<(), MasterError> {
        let mut context = self.server.context_of(self.request);
        context.learn(fact);
        let (principal, on) = (self.request.principal, if arn == "*" { String::new() } else { format!(" on {arn}") });
        let why = match authorize_other(principal, action, arn, &context) {
            Decision::Deny => "a policy denies it",
            Decision::NoMatch if principal.has_policies() => "no policy allows it",
            Decision::NoMatch => "the key does not manage identities",
            _ => return Ok(()),
        };
        Err(denied(format!("{} may not do {action}{on}: {why}", principal.arn().unwrap_or_default())))
    }

    pub(super) fn must_administer(&self, what: &str) -> Result<(), MasterError> {
        if self.request.principal.cluster_admin {
            Ok(())
        } else {
            Err(denied(format!("only administrators of the cluster {what}")))
        }
    }

    /// For keys without a user, of which no policy speaks.
    pub(super) fn must_be_root(&self) -> Result<(), MasterError> {
        let reason = "only a key that manages identities can do that with keys that have no user";
        if self.request.principal.manages_identities { Ok(()) } else { Err(denied(reason)) }
    }

    /// Refuses a key that could get past its limit or its end by changing identities.
    pub(super) fn must_be_unlimited(&self) -> Result<(), MasterError> {
        let row = self.server.own_row(self.request)?;
        let is_copy = row
            .terms()
            .and_then(KeyTerms::temporary)
            .is_some_and(|it| it.role.is_none() && matches!(it.source, Source::Key(..)));
        if is_copy || self.request.principal.identity.as_ref().is_some_and(|identity| !identity.limits.is_empty()) {
            return Err(denied(
                "a key that is limited by a policy, or is a temporary copy of another, cannot change identities",
            ));
        }
        Ok(())
    }

    /// What a new entity of that name would be called.
    pub(super) fn name_of(&self, Target { kind, name }: &Target) -> EntityName {
        EntityName {
            id: IamId(self.server.stamp_now().0),
            tenant: self.tenant,
            kind: *kind,
            path: "/".to_owned(),
            name: name.clone(),
        }
    }

    pub(super) fn look_up(&self, target: &Target) -> Result<Option<Entity>, MasterError> {
        self.server.read(|view| Ok(by_name(view, self.tenant, target)?))
    }

    /// An entity on which the caller may do all of these actions. Only such a caller learns that it does not exist.
    pub(super) fn find(&self, target: &Target, actions: &[String]) -> Result<Entity, MasterError> {
        let found = self.look_up(target)?;
        let arn = found.as_ref().map_or_else(|| self.name_of(target).arn(), Entity::arn);
        actions.iter().try_for_each(|action| self.must(action, &arn))?;
        Ok(found.ok_or_else(|| missing(target))?)
    }

    /// Whether it is the caller's own user or role.
    pub(super) fn is(&self, entity: &Entity) -> bool {
        self.request.principal.entity().is_some_and(|own| own.id == entity.name.id)
    }

    /// Refuses to change an entity that leads to rights on the cluster, and a role its own.
    pub(super) fn guard(&self, entity: &Entity) -> Result<(), MasterError> {
        if self.is(entity) && matches!(self.request.principal.who(), Some(Who::Role(..))) {
            return Err(denied("the session of a role cannot change that role"));
        }
        let mut has_rights = entity.cluster != ClusterRights::None;
        for group in entity.groups() {
            has_rights |=
                self.server.read(|view| Ok(by_id(view, group)?))?.is_some_and(|it| it.cluster != ClusterRights::None);
        }
        match entity.provider() {
            Some(provider) if provider.approved => self.must_administer("change a provider that is registered"),
            _ if has_rights => {
                self.must_administer(&format!("change {}, which has rights on the cluster", entity.name))
            }
            _ => Ok(()),
        }
    }

    /// Authorizes the making of an entity.
    pub(super) fn may_create(&self, target: &Target, edits: &[Edit]) -> Result<(), MasterError> {
        let mut entity = Entity::new(self.name_of(target));
        edits.iter().for_each(|edit| name_after(&mut entity, edit));
        self.must(&format!("iam:Create{}", target.kind.in_actions()), &entity.arn())?;
        let is_part = |edit: &&Edit| {
            let is_text =
                matches!(edit, Edit::Trust(_) | Edit::AddVersion { .. } | Edit::Replace(_) | Edit::Describe(_));
            is_text
                || matches!(
                    edit,
                    Edit::Move(_) | Edit::MaxSession(_) | Edit::Disable(_) | Edit::Settings(_) | Edit::Secret(_)
                )
        };
        edits.iter().filter(|edit| !is_part(edit)).try_for_each(|edit| self.may_do(&entity, edit))
    }

    /// Authorizes the edits of an entity, and returns what it is called afterwards.
    pub(super) fn may_edit(&self, target: &Target, edits: &[Edit]) -> Result<Target, MasterError> {
        let found = self.look_up(target)?;
        let before = found.clone().unwrap_or_else(|| Entity::new(self.name_of(target)));
        let (mut after, update) = (before.clone(), format!("iam:Update{}", target.kind.in_actions()));
        for edit in edits {
            self.may_do(&before, edit)?;
            name_after(&mut after, edit);
        }
        if edits.is_empty() || after.arn() != before.arn() {
            self.must(&update, &after.arn())?;
        }
        self.guard(&found.ok_or_else(|| missing(target))?)?;
        Ok(target.kind.named(after.name.name))
    }

    fn may_do(&self, entity: &Entity, edit: &Edit) -> Result<(), MasterError> {
        let (kind, arn) = (entity.name.kind.in_actions(), entity.arn());
        let action = match edit {
            Edit::Cluster(_) => return self.must_administer("give rights on the cluster, or take them"),
            Edit::Approve => return self.must_administer("register a provider"),
            Edit::Join(group) | Edit::Leave(group) => {
                let action =
                    if matches!(edit, Edit::Join(_)) { "iam:AddUserToGroup" } else { "iam:RemoveUserFromGroup" };
                return self.guard(&self.find(&EntityKind::Group.named(group), &[action.to_owned()])?);
            }
            Edit::Attach(policy) | Edit::Detach(policy) => {
                let (verb, policy) = (
                    if matches!(edit, Edit::Attach(_)) { "Attach" } else { "Detach" },
                    EntityKind::Policy.named(policy),
                );
                let policy = self.look_up(&policy)?.map_or_else(|| self.name_of(&policy), |found| found.name).arn();
                return self.must_with(
                    &format!("iam:{verb}{kind}Policy"),
                    &arn,
                    Some((ConditionKey::PolicyArn, policy)),
                );
            }
            Edit::Rename(_) | Edit::Move(_) | Edit::Describe(_) | Edit::Disable(_) | Edit::MaxSession(_) => {
                format!("Update{kind}")
            }
            Edit::Settings(_) | Edit::Secret(_) => format!("Update{kind}"),
            Edit::Tag(_) => format!("Tag{kind}"),
            Edit::Untag(_) => format!("Untag{kind}"),
            Edit::PutInline(..) => format!("Put{kind}Policy"),
            Edit::DeleteInline(_) => format!("Delete{kind}Policy"),
            Edit::Trust(_) => "UpdateAssumeRolePolicy".to_owned(),
            Edit::AddVersion { .. } | Edit::Replace(_) => "CreatePolicyVersion".to_owned(),
            Edit::SetDefault(_) => "SetDefaultPolicyVersion".to_owned(),
            Edit::DeleteVersion(_) => "DeletePolicyVersion".to_owned(),
            Edit::AddAudience(_) => format!("AddClientIDTo{kind}"),
            Edit::RemoveAudience(_) => format!("RemoveClientIDFrom{kind}"),
            Edit::Thumbprints(_) => format!("Update{kind}Thumbprint"),
        };
        self.must(&format!("iam:{action}"), &arn)
    }

    /// Authorizes a deletion. A purge also needs what it takes to clear the entity by hand.
    pub(super) fn may_delete(&self, target: &Target, purges: bool) -> Result<(), MasterError> {
        let kind = target.kind.in_actions();
        let entity = self.find(target, &[format!("iam:Delete{kind}")])?;
        let (own, anywhere): (&[&str], &[&str]) = match target.kind {
            _ if !purges => (&[], &[]),
            EntityKind::User => (&["DeleteAccessKey", "DeleteUserPolicy", "DetachUserPolicy"], &[]),
            EntityKind::Group => (&["RemoveUserFromGroup", "DeleteGroupPolicy", "DetachGroupPolicy"], &[]),
            EntityKind::Role => (&["DeleteRolePolicy", "DetachRolePolicy"], &[]),
            EntityKind::Policy => (&[], &["DetachUserPolicy", "DetachGroupPolicy", "DetachRolePolicy"]),
            EntityKind::Provider => (&[], &[]),
        };
        own.iter().try_for_each(|action| self.must(&format!("iam:{action}"), &entity.arn()))?;
        anywhere.iter().try_for_each(|action| self.must(&format!("iam:{action}"), "*"))?;
        self.guard(&entity)?;
        self.check_stays_out(&entity)
    }
}

/// Makes an edit as far as it changes the entity's ARN.
fn name_after(entity: &mut Entity, edit: &Edit) {
    match (edit, &mut entity.details) {
        (Edit::Rename(name), _) => entity.name.name.clone_from(name),
        (Edit::Move(path), _) => entity.name.path.clone_from(path),
        (Edit::Settings(settings), Details::Provider(provider)) => provider.settings.clone_from(settings),
        _ => {}
    }
}

/// The action that it takes to see an aspect.
pub(super) fn action_to_see(kind: EntityKind, aspect: Aspect) -> String {
    let word = kind.in_actions();
    match aspect {
        Aspect::Itself => format!("iam:Get{word}"),
        Aspect::Tags => format!("iam:List{word}Tags"),
        Aspect::Documents if kind == EntityKind::Policy => "iam:ListPolicyVersions".to_owned(),
        Aspect::Texts if kind == EntityKind::Policy => "iam:GetPolicyVersion".to_owned(),
        Aspect::Documents => format!("iam:List{word}Policies"),
        Aspect::Texts => format!("iam:Get{word}Policy"),
        Aspect::Attached => format!("iam:ListAttached{word}Policies"),
        Aspect::Groups => "iam:ListGroupsForUser".to_owned(),
    }
}
