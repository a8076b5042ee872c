//! The policies of a user, a group or a role: its inline ones, and the managed ones that are attached to it.

use super::call::{Answer, Call};
use super::fault::Fault;
use super::paging;
use super::xml::Xml;
use cairn_common::iam::{Aspect, Edit, Entity, EntityKind, EntityName};

pub(super) async fn put(call: &Call<'_>, kind: EntityKind) -> Answer {
    let (name, text) = (call.parameters.required("PolicyName")?, call.parameters.required("PolicyDocument")?);
    call.edit(kind, vec![Edit::PutInline(name.to_owned(), text.to_owned())]).await
}

pub(super) async fn get(call: &Call<'_>, kind: EntityKind) -> Answer {
    let wanted = call.parameters.required("PolicyName")?;
    let Entity { name, inline, .. } = call.view(kind, Aspect::Texts).await?.entity;
    let text =
        inline.get(wanted).ok_or_else(|| Fault::missing(format!("{name} has no inline policy {wanted:.128}")))?;
    let owner = Xml::new().text(&format!("{}Name", kind.in_actions()), &name.name);
    Ok(owner.text("PolicyName", wanted).policy("PolicyDocument", text))
}

pub(super) async fn delete(call: &Call<'_>, kind: EntityKind) -> Answer {
    call.edit(kind, vec![Edit::DeleteInline(call.parameters.required("PolicyName")?.to_owned())]).await
}

pub(super) async fn list(call: &Call<'_>, kind: EntityKind) -> Answer {
    let inline = call.view(kind, Aspect::Documents).await?.entity.inline;
    paging::list(call, "PolicyNames", inline.keys().map(|name| (name.clone(), Xml::of(name))))
}

pub(super) async fn attach(call: &Call<'_>, kind: EntityKind) -> Answer {
    call.edit(kind, vec![Edit::Attach(call.policy()?.name)]).await
}

pub(super) async fn detach(call: &Call<'_>, kind: EntityKind) -> Answer {
    call.edit(kind, vec![Edit::Detach(call.policy()?.name)]).await
}

pub(super) async fn list_attached(call: &Call<'_>, kind: EntityKind) -> Answer {
    let attached = call.view(kind, Aspect::Attached).await?.attached;
    let show = |policy: &EntityName| {
        (policy.name.to_ascii_lowercase(), Xml::new().text("PolicyName", &policy.name).text("PolicyArn", policy.arn()))
    };
    let wanted = attached.iter().filter(|policy| policy.path.starts_with(paging::path_prefix(call)));
    paging::list(call, "AttachedPolicies", wanted.map(show))
}
