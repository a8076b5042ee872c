//! `mc admin policy attach`, `detach` and `entities`, and the `set` of older clients. What is so already is no error.

use super::call::{Answer, Call, done};
use super::error::AdminError;
use super::listing::{self, texts};
use crate::limits::MINIO_LIST_MAX;
use cairn_admin::moment;
use cairn_client::Iam;
use cairn_common::iam::EntityKind::{self, Group, Policy, User};
use cairn_common::iam::{Aspect, Edit, Target, builtin_policies};
use serde::Deserialize;
use serde_json::{Value, json};

#[derive(Deserialize)]
struct Association {
    policies: Vec<String>,
    #[serde(default)]
    user: String,
    #[serde(default)]
    group: String,
}

impl Association {
    fn holder(&self) -> Result<Target, AdminError> {
        match (self.user.as_str(), self.group.as_str(), self.policies.is_empty()) {
            (user, "", false) if !user.is_empty() => Ok(User.named(user)),
            ("", group, false) if !group.is_empty() => Ok(Group.named(group)),
            _ => Err(AdminError::invalid("name at least one policy, and either a user or a group")),
        }
    }
}

pub(super) async fn attach(call: &Call<'_>) -> Answer {
    let association: Association = call.sealed_document().await?;
    let edits = association.policies.iter().cloned().map(Edit::Attach).collect();
    call.iam().edit(association.holder()?, edits).await?;
    call.sealed(json!({ "policiesAttached": association.policies, "updatedAt": now(call) })).await
}

pub(super) async fn detach(call: &Call<'_>) -> Answer {
    let association: Association = call.sealed_document().await?;
    let holder = association.holder()?;
    let mut detached = attached(call.iam(), &holder).await?;
    for name in &association.policies {
        // A mistyped name must not look as if a right had been taken away.
        if !detached.iter().any(|policy| policy.eq_ignore_ascii_case(name)) {
            call.iam().get(Policy.named(name), vec![Aspect::Itself]).await?;
        }
    }
    detached.retain(|policy| association.policies.iter().any(|name| name.eq_ignore_ascii_case(policy)));
    apply(call.iam(), holder, detached.iter().cloned().map(Edit::Detach).collect()).await?;
    call.sealed(json!({ "policiesDetached": detached, "updatedAt": now(call) })).await
}

/// Gives a user or a group these managed policies and no others, in one change.
pub(super) async fn replace(call: &Call<'_>) -> Answer {
    let kind = if call.optional("isGroup") == Some("true") { Group } else { User };
    let holder = kind.named(call.required("userOrGroup")?);
    let mut others = attached(call.iam(), &holder).await?;
    let wanted: Vec<&str> = call
        .optional("policyName")
        .unwrap_or_default()
        .split(',')
        .map(str::trim)
        .filter(|name| !name.is_empty())
        .collect();
    others.retain(|policy| !wanted.iter().any(|name| name.eq_ignore_ascii_case(policy)));
    let edits =
        others.into_iter().map(Edit::Detach).chain(wanted.into_iter().map(str::to_owned).map(Edit::Attach)).collect();
    apply(call.iam(), holder, edits).await?;
    done()
}

/// The policies of the users and groups that are named, and the holders of the policies; of all policies, if nothing is named.
pub(super) async fn list(call: &Call<'_>) -> Answer {
    let iam = call.iam();
    let (mut users, mut groups) = (Vec::new(), Vec::new());
    for name in call.all("user") {
        users.push(of_user(iam, name).await?);
    }
    for name in call.all("group") {
        groups.push(of_group(iam, name).await?);
    }
    let mut names: Vec<String> = call.all("policy").into_iter().map(str::to_owned).collect();
    if names.is_empty() && users.is_empty() && groups.is_empty() {
        names = listing::names(iam, Policy).await?;
        names.extend(builtin_policies().map(|policy| policy.name.name));
    }
    let policies = of_policies(iam, names).await?;
    call.sealed(
        json!({ "timestamp": now(call), "userMappings": users, "groupMappings": groups, "policyMappings": policies }),
    )
    .await
}

async fn of_user(iam: Iam<'_>, name: &str) -> Result<Value, AdminError> {
    let (user, mut groups) = (iam.get(User.named(name), vec![Aspect::Attached, Aspect::Groups]).await?, Vec::new());
    for group in &user.groups {
        groups.push(of_group(iam, &group.name).await?);
    }
    Ok(json!({ "user": name, "policies": texts(&user.attached), "memberOfMappings": groups }))
}

async fn of_group(iam: Iam<'_>, name: &str) -> Result<Value, AdminError> {
    let policies = attached(iam, &Group.named(name)).await?;
    Ok(json!({ "group": name, "policies": policies }))
}

/// Those that are attached to something.
async fn of_policies(iam: Iam<'_>, names: Vec<String>) -> Result<Vec<Value>, AdminError> {
    let (mut policies, mut count) = (Vec::new(), 0);
    for name in names {
        let holders = listing::related(iam, &Policy.named(&name)).await?;
        count += holders.len();
        if count > MINIO_LIST_MAX {
            return Err(listing::too_long());
        }
        let of = |kind: EntityKind| {
            Vec::from_iter(holders.iter().filter(|holder| holder.kind == kind).map(|holder| &holder.name))
        };
        policies
            .extend((!holders.is_empty()).then(|| json!({ "policy": name, "users": of(User), "groups": of(Group) })));
    }
    Ok(policies)
}

async fn attached(iam: Iam<'_>, holder: &Target) -> Result<Vec<String>, AdminError> {
    Ok(iam.get(holder.clone(), vec![Aspect::Attached]).await?.attached.into_iter().map(|policy| policy.name).collect())
}

async fn apply(iam: Iam<'_>, holder: Target, edits: Vec<Edit>) -> Result<(), AdminError> {
    if !edits.is_empty() {
        iam.edit(holder, edits).await?;
    }
    Ok(())
}

fn now(call: &Call<'_>) -> String {
    moment(call.context.clock.wall_ms())
}
