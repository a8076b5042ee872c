//! What users, groups and roles have in common, much of it with policies and providers too; and who is in which group.

use super::call::{Answer, Call};
use super::fault::Fault;
use super::xml::Xml;
use super::{paging, shapes};
use cairn_common::iam::{Aspect, Edit, EntityKind, IamChange};

/// Makes a user, a group, a role or a managed policy.
pub(super) async fn create(call: &Call<'_>, kind: EntityKind) -> Answer {
    let given = &call.parameters;
    let target = kind.named(given.required(&format!("{}Name", kind.in_actions()))?);
    let mut edits = settings(call)?;
    edits.extend(given.owned("Path").map(Edit::Move));
    edits.extend(Some(given.tags()?).filter(|tags| !tags.is_empty()).map(Edit::Tag));
    if kind == EntityKind::Role {
        edits.push(Edit::Trust(given.required("AssumeRolePolicyDocument")?.to_owned()));
    } else if kind == EntityKind::Policy {
        edits.push(Edit::AddVersion { text: given.required("PolicyDocument")?.to_owned(), default: true });
    }
    let view = call.iam().create(target, edits).await?;
    Ok(Xml::new().child(kind.in_actions(), shapes::entity(&view)))
}

fn settings(call: &Call<'_>) -> Result<Vec<Edit>, Fault> {
    let description = call.parameters.owned("Description").map(Edit::Describe);
    Ok(description.into_iter().chain(call.parameters.number("MaxSessionDuration")?.map(Edit::MaxSession)).collect())
}

pub(super) async fn get(call: &Call<'_>, kind: EntityKind) -> Answer {
    Ok(Xml::new().child(kind.in_actions(), shapes::entity(&call.view(kind, Aspect::Itself).await?)))
}

pub(super) async fn update(call: &Call<'_>, kind: EntityKind) -> Answer {
    let mut edits = settings(call)?;
    edits.extend(call.parameters.owned("NewPath").map(Edit::Move));
    edits.extend(call.parameters.owned(&format!("New{}Name", kind.in_actions())).map(Edit::Rename));
    call.edit(kind, edits).await
}

pub(super) async fn delete(call: &Call<'_>, kind: EntityKind) -> Answer {
    call.iam().change(IamChange::Delete(call.target(kind).await?)).await?;
    Ok(Xml::new())
}

/// Lists users, groups or roles.
pub(super) async fn list(call: &Call<'_>, kind: EntityKind) -> Answer {
    let (views, marker) = call.iam().list(kind, paging::path_prefix(call), paging::page(call)?).await?;
    Ok(Xml::new().list(&format!("{}s", kind.in_actions()), views.iter().map(shapes::entity)).until(marker))
}

pub(super) async fn tag(call: &Call<'_>, kind: EntityKind) -> Answer {
    call.edit(kind, vec![Edit::Tag(call.parameters.tags()?)]).await
}

pub(super) async fn untag(call: &Call<'_>, kind: EntityKind) -> Answer {
    call.edit(kind, vec![Edit::Untag(call.parameters.list("TagKeys")?)]).await
}

pub(super) async fn list_tags(call: &Call<'_>, kind: EntityKind) -> Answer {
    let tags = call.view(kind, Aspect::Tags).await?.entity.tags;
    paging::list(call, "Tags", tags.keys().cloned().zip(shapes::tags(&tags)))
}

/// Its result has no more of the role than the caller needs no right to see.
pub(super) async fn describe_role(call: &Call<'_>) -> Answer {
    let (role, description) = (call.target(EntityKind::Role).await?, call.parameters.required("Description")?);
    let view = call.iam().edit(role, vec![Edit::Describe(description.to_owned())]).await?;
    Ok(Xml::new().child("Role", shapes::name(&view.entity.name).text("Description", description)))
}

pub(super) async fn trust(call: &Call<'_>) -> Answer {
    call.edit(EntityKind::Role, vec![Edit::Trust(call.parameters.required("PolicyDocument")?.to_owned())]).await
}

/// A group, with a page of its members.
pub(super) async fn get_group(call: &Call<'_>) -> Answer {
    let group = get(call, EntityKind::Group).await?;
    let (members, marker) = call.iam().related(call.target(EntityKind::Group).await?, paging::page(call)?).await?;
    Ok(group.list("Users", members.iter().map(shapes::name)).until(marker))
}

pub(super) async fn join(call: &Call<'_>) -> Answer {
    call.edit(EntityKind::User, vec![Edit::Join(call.parameters.required("GroupName")?.to_owned())]).await
}

pub(super) async fn leave(call: &Call<'_>) -> Answer {
    call.edit(EntityKind::User, vec![Edit::Leave(call.parameters.required("GroupName")?.to_owned())]).await
}

pub(super) async fn list_groups_of_user(call: &Call<'_>) -> Answer {
    let groups = call.view(EntityKind::User, Aspect::Groups).await?.groups;
    paging::list(call, "Groups", groups.iter().map(|group| (group.name.to_ascii_lowercase(), shapes::name(group))))
}

/// A list of what no user or role has here. Tools ask for these before they delete one.
pub(super) async fn list_none(call: &Call<'_>, kind: EntityKind, list: &str) -> Answer {
    must_exist(call, kind).await?;
    Ok(Xml::new().list(list, []).until(None))
}

pub(super) async fn no_login_profile(call: &Call<'_>) -> Answer {
    must_exist(call, EntityKind::User).await?;
    Err(Fault::missing("the user has no login profile: users have no passwords here"))
}

/// Refuses a request that names a user or role which the caller cannot get. One without a name is about the caller.
async fn must_exist(call: &Call<'_>, kind: EntityKind) -> Result<(), Fault> {
    if kind == EntityKind::User && call.parameters.optional("UserName").is_none() {
        return Ok(());
    }
    call.view(kind, Aspect::Itself).await.map(drop)
}
