//! `mc admin group`.

use super::call::{Answer, Call, done, is_disabled, plain, status};
use super::error::AdminError;
use super::listing::{self, texts};
use cairn_client::Iam;
use cairn_common::iam::EntityKind::{Group, User};
use cairn_common::iam::{Aspect, Edit, IamChange, IamFault};
use serde::Deserialize;
use serde_json::json;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Update {
    group: String,
    members: Option<Vec<String>>,
    #[serde(default)]
    is_remove: bool,
}

/// Adds members, to a new group if there is none; or removes them; or, without any, removes the group.
pub(super) async fn update(call: &Call<'_>) -> Answer {
    let Update { group, members, is_remove } = call.document()?;
    let (iam, members) = (call.iam(), members.unwrap_or_default());
    // All are looked up first, so that a mistyped name changes nothing.
    let mut changing = Vec::new();
    for member in &members {
        let user = iam.get(User.named(member), vec![Aspect::Groups]).await?;
        if user.groups.iter().any(|joined| joined.name == group) == is_remove {
            changing.push(user.entity.name.name);
        }
    }
    match listing::view(iam, Group.named(&group), &[Aspect::Itself]).await? {
        Some(existing) => listing::check_case(&existing, &group)?,
        None if is_remove => return Err(IamFault::NoSuchEntity.because(format!("there is no group {group:?}")).into()),
        None => iam.change(IamChange::Create(Group.named(&group), Vec::new())).await?,
    }
    if is_remove && members.is_empty() {
        remove(iam, &group).await?;
    }
    for user in changing {
        let edit = if is_remove { Edit::Leave(group.clone()) } else { Edit::Join(group.clone()) };
        iam.edit(User.named(user), vec![edit]).await?;
    }
    done()
}

/// As in MinIO, members are in the way and policies are not.
async fn remove(iam: Iam<'_>, name: &str) -> Result<(), AdminError> {
    if iam.get(Group.named(name), vec![Aspect::Itself]).await?.related > 0 {
        return Err(IamFault::DeleteConflict.because(format!("group {name:?} has members: remove them first")).into());
    }
    Ok(iam.change(IamChange::Purge(Group.named(name))).await?)
}

pub(super) async fn set_status(call: &Call<'_>) -> Answer {
    let edit = Edit::Disable(is_disabled(call.required("status")?)?);
    call.iam().edit(Group.named(call.required("group")?), vec![edit]).await?;
    done()
}

pub(super) async fn show(call: &Call<'_>) -> Answer {
    let target = Group.named(call.required("group")?);
    let group = call.iam().get(target.clone(), vec![Aspect::Itself, Aspect::Attached]).await?;
    let members = listing::related(call.iam(), &target).await?;
    plain(json!({
        "name": group.entity.name.name,
        "status": status(group.entity.disabled),
        "members": texts(&members),
        "policy": texts(&group.attached).join(","),
    }))
}

pub(super) async fn list(call: &Call<'_>) -> Answer {
    plain(listing::names(call.iam(), Group).await?)
}
