//! Entities as IAM shows them.

use super::xml::Xml;
use cairn_common::bucket::Tags;
use cairn_common::iam::{Details, EntityName, View};

/// What every user, group, role and policy has.
pub(super) fn name(name: &EntityName) -> Xml {
    let kind = name.kind.in_actions();
    Xml::new()
        .text("Path", &name.path)
        .text(&format!("{kind}Name"), &name.name)
        .text(&format!("{kind}Id"), name.public_id())
        .text("Arn", name.arn())
        .time("CreateDate", name.id.created())
}

/// One of them, from a view of [`Aspect::Itself`](cairn_common::iam::Aspect::Itself).
pub(super) fn entity(view: &View) -> Xml {
    let entity = &view.entity;
    let (shown, description) = (name(&entity.name), Some(&entity.description).filter(|text| !text.is_empty()));
    let shown = match &entity.details {
        Details::Group | Details::Provider(_) => return shown,
        Details::User(_) => shown,
        Details::Role(role) => shown
            .optional("Description", description)
            .policy("AssumeRolePolicyDocument", &role.trust)
            .text("MaxSessionDuration", role.max_session_s),
        Details::Policy(policy) => shown
            .optional("Description", description)
            .text("DefaultVersionId", version_id(policy.default))
            .text("AttachmentCount", view.related)
            .text("PermissionsBoundaryUsageCount", 0)
            .text("IsAttachable", true)
            .time("UpdateDate", policy.versions.values().last().map_or(entity.name.id.created(), |last| last.created)),
    };
    if entity.tags.is_empty() { shown } else { shown.list("Tags", tags(&entity.tags)) }
}

/// The members of a list of tags.
pub(super) fn tags(tags: &Tags) -> impl Iterator<Item = Xml> {
    tags.iter().map(|(name, value)| Xml::new().text("Key", name).text("Value", value))
}

/// The id of a managed policy's version.
pub(super) fn version_id(number: u32) -> String {
    format!("v{number}")
}
