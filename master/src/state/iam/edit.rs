//! What each edit does to an entity.

use super::{bind, rows};
use crate::state::tx::{ApplyResult, Tx};
use crate::store::key::EntityNameKey;
use cairn_common::iam::IamFault::{DeleteConflict, EntityAlreadyExists, LimitExceeded, NoSuchEntity, ValidationError};
use cairn_common::iam::{Details, Edit, Entity, EntityKind, ManagedPolicy, PolicyVersion, Protocol, Provider, User};
use cairn_common::ids::Stamp;
use cairn_common::limits::{
    ENTITY_POLICIES_MAX, POLICY_MAX_BYTES, POLICY_VERSIONS_MAX, PROVIDERS_MAX, USER_GROUPS_MAX,
};
use cairn_common::policy::{Policy, PolicyKind};
use cairn_common::wire::command::Refusal;

/// Tags of an entity, as in IAM.
const TAGS_MAX: usize = 50;

/// Makes the edits in their order, and checks what comes of them.
pub(super) fn apply_all(tx: &Tx<'_>, entity: &mut Entity, edits: &[Edit]) -> ApplyResult<()> {
    edits.iter().try_for_each(|edit| apply(tx, entity, edit))?;
    let groups = if let Details::User(user) = &entity.details { user.groups.len() } else { 0 };
    let bounds = [
        (entity.tags.len(), TAGS_MAX, "tags"),
        (entity.attached.len(), ENTITY_POLICIES_MAX, "managed policies"),
        (entity.inline.len(), ENTITY_POLICIES_MAX, "inline policies"),
        (entity.inline.values().map(String::len).sum(), POLICY_MAX_BYTES, "bytes of inline policies"),
        (groups, USER_GROUPS_MAX, "groups"),
    ];
    if let Some((_, most, what)) = bounds.into_iter().find(|(count, most, _)| count > most) {
        return Err(LimitExceeded.because(format!("a {} has at most {most} {what}", entity.name.kind)).into());
    }
    entity.provider().map_or(Ok(()), |provider| check_provider(tx, entity, provider))
}

fn apply(tx: &Tx<'_>, entity: &mut Entity, edit: &Edit) -> ApplyResult<()> {
    let (tenant, kind, owner) = (entity.name.tenant, entity.name.kind, entity.name.to_string());
    let id_of = |kind: EntityKind, name: &String| rows::find(tx, tenant, &kind.named(name)).map(|found| found.name.id);
    let had = |had: bool, what: String| if had { Ok(()) } else { Err(NoSuchEntity.because(format!("{owner} {what}"))) };
    let is_person = matches!(kind, EntityKind::User | EntityKind::Group);
    match (edit, &mut entity.details) {
        (Edit::Rename(name), _) if is_person => entity.name.name.clone_from(name),
        (Edit::Move(path), _) if kind != EntityKind::Provider => entity.name.path.clone_from(path),
        (Edit::Describe(text), _) => entity.description.clone_from(text),
        (Edit::Disable(disabled), _) if kind != EntityKind::Policy => entity.disabled = *disabled,
        (Edit::Cluster(rights), _) if is_person => entity.cluster = *rights,
        (Edit::Tag(tags), _) => {
            // Policies name them in any case.
            entity.tags.retain(|old, _| !tags.keys().any(|new| new.eq_ignore_ascii_case(old)));
            entity.tags.extend(tags.clone());
        }
        (Edit::Untag(names), _) => {
            entity.tags.retain(|old, _| !names.iter().any(|name| name.eq_ignore_ascii_case(old)))
        }
        (Edit::PutInline(name, text), _) if kind.has_policies() => {
            drop(entity.inline.insert(name.clone(), text.clone()))
        }
        (Edit::DeleteInline(name), _) => {
            had(entity.inline.remove(name).is_some(), format!("has no inline policy {name:?}"))?
        }
        (Edit::Attach(name), _) if kind.has_policies() => entity.attached.extend([id_of(EntityKind::Policy, name)?]),
        (Edit::Detach(name), _) => {
            had(entity.attached.remove(&id_of(EntityKind::Policy, name)?), format!("does not have policy {name:?}"))?;
        }
        (Edit::Join(name), Details::User(user)) => user.groups.extend([id_of(EntityKind::Group, name)?]),
        (Edit::Leave(name), Details::User(User { groups, external })) => {
            let group = id_of(EntityKind::Group, name)?;
            let was_put = groups.remove(&group);
            if !was_put && external.as_ref().is_some_and(|external| external.groups.contains(&group)) {
                let reason = format!(
                    "{owner} is in group {name:?} by a rule of its provider: change it there, or disable the user"
                );
                return Err(ValidationError.because(reason).into());
            }
            had(was_put, format!("is not in group {name:?}"))?;
        }
        (Edit::Trust(text), Details::Role(role)) => {
            role.bindings = bind(tx, &Policy::parse_as(text, PolicyKind::Trust)?, true)?;
            role.trust.clone_from(text);
        }
        (Edit::MaxSession(seconds), Details::Role(role)) => role.max_session_s = *seconds,
        (_, Details::Policy(policy)) => apply_to_policy(policy, edit, tx.stamp())?,
        (_, Details::Provider(provider)) => apply_to_provider(provider, edit)?,
        _ => return Err(not_for(kind).into()),
    }
    Ok(())
}

fn not_for(kind: EntityKind) -> Refusal {
    ValidationError.because(format!("a {kind} has no such setting"))
}

fn apply_to_policy(policy: &mut ManagedPolicy, edit: &Edit, now: Stamp) -> Result<(), Refusal> {
    match edit {
        Edit::Replace(text) if policy.text() == text => {}
        Edit::Replace(text) => {
            while policy.versions.len() >= POLICY_VERSIONS_MAX {
                policy.versions.pop_first();
            }
            apply_to_policy(policy, &Edit::AddVersion { text: text.clone(), default: true }, now)?;
        }
        Edit::AddVersion { .. } if policy.versions.len() >= POLICY_VERSIONS_MAX => {
            return Err(
                LimitExceeded.because(format!("a policy has at most {POLICY_VERSIONS_MAX} versions: delete one"))
            );
        }
        Edit::AddVersion { text, default } => {
            policy.last = policy.last.saturating_add(1);
            policy.versions.insert(policy.last, PolicyVersion { text: text.clone(), created: now });
            policy.default = if *default { policy.last } else { policy.default };
        }
        Edit::SetDefault(number) | Edit::DeleteVersion(number) if !policy.versions.contains_key(number) => {
            return Err(NoSuchEntity.because(format!("the policy has no version v{number}")));
        }
        Edit::SetDefault(number) => policy.default = *number,
        Edit::DeleteVersion(number) if *number == policy.default => {
            return Err(DeleteConflict.because("the default version of a policy cannot be deleted"));
        }
        Edit::DeleteVersion(number) => drop(policy.versions.remove(number)),
        _ => return Err(not_for(EntityKind::Policy)),
    }
    Ok(())
}

fn apply_to_provider(provider: &mut Provider, edit: &Edit) -> Result<(), Refusal> {
    match (edit, &mut provider.settings.protocol) {
        (Edit::Settings(settings), _) => provider.settings.clone_from(settings),
        (Edit::Secret(secret), _) => provider.secret.clone_from(secret),
        (Edit::Approve, _) => provider.approved = true,
        (Edit::AddAudience(audience), Protocol::OpenId(issuer)) if issuer.audiences.contains(audience) => {}
        (Edit::AddAudience(audience), Protocol::OpenId(issuer)) => issuer.audiences.push(audience.clone()),
        (Edit::RemoveAudience(audience), Protocol::OpenId(issuer)) => {
            issuer.audiences.retain(|other| other != audience)
        }
        (Edit::Thumbprints(thumbprints), Protocol::OpenId(issuer)) => issuer.thumbprints.clone_from(thumbprints),
        _ => return Err(not_for(EntityKind::Provider)),
    }
    Ok(())
}

/// Trust policies name a provider by its issuer, so no two of an account have the same.
fn check_provider(tx: &Tx<'_>, entity: &Entity, provider: &Provider) -> ApplyResult<()> {
    provider.settings.check(provider.approved).map_err(|reason| ValidationError.because(reason))?;
    let all = EntityNameKey::all(EntityKind::Provider, Some(entity.name.tenant));
    for (_, id) in rows::scan(tx.view(), all, None, PROVIDERS_MAX as usize)? {
        let other = rows::by_id(tx.view(), id)?
            .filter(|other| id != entity.name.id && other.arn().eq_ignore_ascii_case(&entity.arn()));
        if let Some(other) = other {
            return Err(EntityAlreadyExists.because(format!("{} has that issuer already", other.name)).into());
        }
    }
    Ok(())
}
