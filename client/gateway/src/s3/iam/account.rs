//! The account, and who the caller is in it.

use super::call::{Answer, Call};
use super::fault::Fault;
use super::xml::Xml;
use super::{entities, shapes, sts};
use cairn_common::iam::{Aspect, EntityKind, IamChange, IamFault, Standing};
use cairn_common::limits::{
    ENTITY_POLICIES_MAX, POLICY_MAX_BYTES, POLICY_VERSIONS_MAX, USER_GROUPS_MAX, USER_KEYS_MAX,
};
use cairn_common::logging::account;
use cairn_common::policy::Who;

/// The id and the ARN of a caller. A key that manages identities without being a user's is what AWS calls the root user.
fn identity_of(standing: &Standing) -> (String, String) {
    let number = account(standing.key.tenant);
    match standing.holder.as_ref().map(|holder| (&holder.who, &holder.key)) {
        Some((Who::User(user), _)) => (user.public_id(), user.arn()),
        Some((Who::Role(role, session), _)) => sts::session_of(role, session),
        _ if is_root(standing) => (number.clone(), format!("arn:aws:iam::{number}:root")),
        holder => {
            let key = holder.and_then(|(_, key)| key.as_ref()).unwrap_or(&standing.key.access);
            (key.clone(), format!("arn:aws:iam::{number}:user/{key}"))
        }
    }
}

fn is_root(standing: &Standing) -> bool {
    standing.iam || standing.key.cluster_admin
}

pub(super) async fn get_caller(call: &Call<'_>) -> Answer {
    let (standing, _) = call.client.standing().await?;
    let (id, arn) = identity_of(&standing);
    Ok(Xml::new().text("UserId", id).text("Account", account(standing.key.tenant)).text("Arn", arn))
}

/// The user that is named, or else the caller.
pub(super) async fn get_user(call: &Call<'_>) -> Answer {
    if call.parameters.optional("UserName").is_some() {
        return entities::get(call, EntityKind::User).await;
    }
    let (standing, _) = call.client.standing().await?;
    let user = match standing.holder.as_ref().map(|holder| &holder.who) {
        Some(Who::User(user)) => {
            shapes::entity(&call.iam().get(EntityKind::User.named(&user.name), vec![Aspect::Itself]).await?)
        }
        Some(Who::Role(..)) => return Err(Fault::invalid("the parameter UserName is required: the caller is a role")),
        _ if is_root(&standing) => {
            let (id, arn) = identity_of(&standing);
            Xml::new().text("UserId", id).text("Arn", arn).time("CreateDate", standing.key.created)
        }
        _ => {
            return Err(Fault::of(
                IamFault::AccessDenied,
                "the access key is no user's, and does not manage identities",
            ));
        }
    };
    Ok(Xml::new().child("User", user))
}

pub(super) async fn summarize(call: &Call<'_>) -> Answer {
    let (_, account) = call.iam().account(true).await?;
    let entry =
        |map: Xml, name: &str, value: usize| map.child("entry", Xml::new().text("key", name).text("value", value));
    let counted = [
        ("Users", EntityKind::User),
        ("Groups", EntityKind::Group),
        ("Roles", EntityKind::Role),
        ("Policies", EntityKind::Policy),
        ("Providers", EntityKind::Provider),
    ];
    let counts = counted.into_iter().fold(Xml::new(), |map, (name, kind)| {
        let count = account.entities.get(&kind).copied().unwrap_or(0);
        entry(entry(map, name, count as usize), &format!("{name}Quota"), kind.most() as usize)
    });
    let limits = [
        ("AccessKeysPerUserQuota", USER_KEYS_MAX),
        ("GroupsPerUserQuota", USER_GROUPS_MAX),
        ("AttachedPoliciesPerUserQuota", ENTITY_POLICIES_MAX),
        ("AttachedPoliciesPerGroupQuota", ENTITY_POLICIES_MAX),
        ("AttachedPoliciesPerRoleQuota", ENTITY_POLICIES_MAX),
        ("VersionsPerPolicyQuota", POLICY_VERSIONS_MAX),
        ("PolicySizeQuota", POLICY_MAX_BYTES),
    ];
    Ok(Xml::new().child("SummaryMap", limits.into_iter().fold(counts, |map, (name, most)| entry(map, name, most))))
}

pub(super) async fn create_alias(call: &Call<'_>) -> Answer {
    let alias = call.parameters.required("AccountAlias")?.to_owned();
    call.iam().change(IamChange::NameAccount(Some(alias))).await?;
    Ok(Xml::new())
}

pub(super) async fn delete_alias(call: &Call<'_>) -> Answer {
    let alias = call.parameters.required("AccountAlias")?;
    let (_, account) = call.iam().account(false).await?;
    if !account.name.is_some_and(|name| name.eq_ignore_ascii_case(alias)) {
        return Err(Fault::missing(format!("the account has no alias {alias:.128}")));
    }
    call.iam().change(IamChange::NameAccount(None)).await?;
    Ok(Xml::new())
}

pub(super) async fn list_aliases(call: &Call<'_>) -> Answer {
    let (_, account) = call.iam().account(false).await?;
    Ok(Xml::new().list("AccountAliases", account.name.map(Xml::of)).until(None))
}
