//! Managed policies: their versions, their list, and what they are attached to.

use super::call::{Answer, Call};
use super::fault::Fault;
use super::xml::Xml;
use super::{paging, shapes};
use cairn_common::iam::{Aspect, Edit, Entity, EntityKind, EntityName, ManagedPolicy, Page, View, builtin_policies};

/// Begins the marker of a list that has come to the built-in policies; how many of them were listed follows. No name has a colon.
const BUILTIN_MARKER: &str = "aws:";

/// The account's policies, then the built-in ones.
pub(super) async fn list(call: &Call<'_>) -> Answer {
    let given = &call.parameters;
    let scope = given.choice("Scope", &["All", "AWS", "Local"])?;
    let only_attached = given.flag("OnlyAttached")? || given.optional("PolicyUsageFilter").is_some();
    let (page, path) = (paging::page(call)?, paging::path_prefix(call));
    let listed = page.after.as_deref().and_then(|marker| marker.strip_prefix(BUILTIN_MARKER)?.parse::<usize>().ok());
    let (limit, has_own) = (page.limit as usize, listed.is_none() && scope != Some("AWS"));
    // Also if none of them is wanted: this call is what is authorized.
    let page = if has_own { page } else { Page { after: None, limit: 1 } };
    let (mut views, mut marker) = call.iam().list(EntityKind::Policy, path, page).await?;
    if asks_for_boundaries(call)? {
        return Ok(Xml::new().list("Policies", []).until(None));
    }
    if !has_own {
        (views, marker) = (Vec::new(), None);
    }
    views.retain(|view| view.related > 0 || !only_attached);
    let mut shown: Vec<Xml> = views.iter().map(shapes::entity).collect();
    let builtin: Vec<Entity> = builtin_policies().filter(|policy| policy.name.path.starts_with(path)).collect();
    if marker.is_none() && scope != Some("Local") {
        for (at, policy) in builtin.iter().enumerate().skip(listed.unwrap_or(0)) {
            if shown.len() >= limit {
                marker = Some(format!("{BUILTIN_MARKER}{at}"));
                break;
            }
            shown.extend(show_builtin(call, policy, only_attached).await?);
        }
    }
    Ok(Xml::new().list("Policies", shown).until(marker))
}

/// Its attachments are counted only if they decide whether it is shown: that takes a call, and the right to get it.
async fn show_builtin(call: &Call<'_>, policy: &Entity, only_attached: bool) -> Result<Option<Xml>, Fault> {
    if !only_attached {
        let shown = shapes::name(&policy.name).text("Description", &policy.description);
        return Ok(Some(shown.text("DefaultVersionId", shapes::version_id(1)).text("IsAttachable", true)));
    }
    let view = call.iam().get(EntityKind::Policy.named(&policy.name.name), vec![Aspect::Itself]).await?;
    Ok((view.related > 0).then(|| shapes::entity(&view)))
}

/// No policy is one.
fn asks_for_boundaries(call: &Call<'_>) -> Result<bool, Fault> {
    let usage = call.parameters.choice("PolicyUsageFilter", &["PermissionsPolicy", "PermissionsBoundary"])?;
    Ok(usage == Some("PermissionsBoundary"))
}

pub(super) async fn list_entities(call: &Call<'_>) -> Answer {
    let (filter, is_empty) =
        (call.parameters.choice("EntityFilter", &["User", "Group", "Role"])?, asks_for_boundaries(call)?);
    let (mut names, marker) = call.iam().related(call.policy()?, paging::page(call)?).await?;
    names.retain(|name| {
        !is_empty
            && name.path.starts_with(paging::path_prefix(call))
            && filter.is_none_or(|kind| kind == name.kind.in_actions())
    });
    let mut result = Xml::new();
    for kind in [EntityKind::Group, EntityKind::User, EntityKind::Role] {
        let word = kind.in_actions();
        let show = |name: &EntityName| {
            Xml::new().text(&format!("{word}Name"), &name.name).text(&format!("{word}Id"), name.public_id())
        };
        result = result.list(&format!("Policy{word}s"), names.iter().filter(|name| name.kind == kind).map(show));
    }
    Ok(result.until(marker))
}

pub(super) async fn create_version(call: &Call<'_>) -> Answer {
    let (text, default) =
        (call.parameters.required("PolicyDocument")?.to_owned(), call.parameters.flag("SetAsDefault")?);
    let policy = versions_of(call.iam().edit(call.policy()?, vec![Edit::AddVersion { text, default }]).await?);
    Ok(Xml::new().child("PolicyVersion", show_version(&policy, policy.last)))
}

pub(super) async fn get_version(call: &Call<'_>) -> Answer {
    let number = version_number(call)?;
    let policy = versions_of(call.view(EntityKind::Policy, Aspect::Texts).await?);
    let version =
        policy.versions.get(&number).ok_or_else(|| Fault::missing(format!("the policy has no version v{number}")))?;
    Ok(Xml::new().child("PolicyVersion", show_version(&policy, number).policy("Document", &version.text)))
}

/// The newest first.
pub(super) async fn list_versions(call: &Call<'_>) -> Answer {
    let policy = versions_of(call.view(EntityKind::Policy, Aspect::Documents).await?);
    let show = |number: &u32| (format!("{:08x}", u32::MAX - number), show_version(&policy, *number));
    paging::list(call, "Versions", policy.versions.keys().map(show))
}

pub(super) async fn delete_version(call: &Call<'_>) -> Answer {
    call.edit(EntityKind::Policy, vec![Edit::DeleteVersion(version_number(call)?)]).await
}

pub(super) async fn set_default_version(call: &Call<'_>) -> Answer {
    call.edit(EntityKind::Policy, vec![Edit::SetDefault(version_number(call)?)]).await
}

fn version_number(call: &Call<'_>) -> Result<u32, Fault> {
    let number = call.parameters.required("VersionId")?.strip_prefix('v').and_then(|digits| digits.parse().ok());
    number.ok_or_else(|| Fault::invalid("VersionId must be v and a number, such as v1"))
}

fn versions_of(view: View) -> ManagedPolicy {
    view.entity.policy().cloned().unwrap_or_default()
}

fn show_version(policy: &ManagedPolicy, number: u32) -> Xml {
    let shown =
        Xml::new().text("VersionId", shapes::version_id(number)).text("IsDefaultVersion", number == policy.default);
    policy.versions.get(&number).into_iter().fold(shown, |shown, version| shown.time("CreateDate", version.created))
}
