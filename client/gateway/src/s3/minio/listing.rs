//! Whole lists: MinIO's API has no pages, so what is too much for one answer is refused.

use super::error::{AdminError, found};
use crate::limits::{MINIO_LIST_MAX, MINIO_TEXTS_MAX_BYTES};
use cairn_client::{Error, Iam, IamPage};
use cairn_common::iam::{Aspect, EntityKind, EntityName, IamFault, Page, Target, View};
use cairn_common::limits::LIST_MAX_KEYS;
use futures::future::try_join_all;

/// Entities that are asked for at a time.
const LOOKUPS_MAX: usize = 16;

/// All pages of a list.
pub(super) async fn all<T, F>(ask: impl Fn(Page) -> F) -> Result<Vec<T>, AdminError>
where
    F: Future<Output = Result<IamPage<T>, Error>>,
{
    let (mut items, mut after) = (Vec::new(), None);
    loop {
        let (page, next) = ask(Page { after, limit: LIST_MAX_KEYS }).await?;
        items.extend(page);
        if items.len() > MINIO_LIST_MAX {
            return Err(too_long());
        }
        if next.is_none() {
            return Ok(items);
        }
        after = next;
    }
}

/// The names of the account's entities of a kind.
pub(super) async fn names(iam: Iam<'_>, kind: EntityKind) -> Result<Vec<String>, AdminError> {
    Ok(all(|page| iam.list(kind, "/", page)).await?.into_iter().map(|view| view.entity.name.name).collect())
}

/// The members of a group, or what a policy is attached to.
pub(super) async fn related(iam: Iam<'_>, target: &Target) -> Result<Vec<EntityName>, AdminError> {
    all(|page| iam.related(target.clone(), page)).await
}

/// The account's entities of a kind with these aspects, but for those that are deleted meanwhile.
pub(super) async fn views(iam: Iam<'_>, kind: EntityKind, aspects: &[Aspect]) -> Result<Vec<View>, AdminError> {
    let (mut views, mut bytes) = (Vec::new(), 0);
    for names in names(iam, kind).await?.chunks(LOOKUPS_MAX) {
        let lookups: Vec<_> = names.iter().map(|name| view(iam, kind.named(name), aspects)).collect();
        for view in try_join_all(lookups).await?.into_iter().flatten() {
            let versions = view.entity.policy().into_iter().flat_map(|policy| policy.versions.values());
            bytes += versions.map(|version| version.text.len()).sum::<usize>();
            views.push(view);
        }
        if bytes > MINIO_TEXTS_MAX_BYTES {
            return Err(too_long());
        }
    }
    Ok(views)
}

/// An entity, if it exists.
pub(super) async fn view(iam: Iam<'_>, target: Target, aspects: &[Aspect]) -> Result<Option<View>, AdminError> {
    found(iam.get(target, aspects.to_vec()).await)
}

/// Refuses to take an entity for one whose name differs in case: in MinIO they would be two.
pub(super) fn check_case(view: &View, name: &str) -> Result<(), AdminError> {
    if view.entity.name.name == name {
        return Ok(());
    }
    let reason = format!("{} exists, and names must differ in more than case", view.entity.name);
    Err(IamFault::EntityAlreadyExists.because(reason).into())
}

/// Just the names.
pub(super) fn texts(names: &[EntityName]) -> Vec<&str> {
    names.iter().map(|name| name.name.as_str()).collect()
}

pub(super) fn too_long() -> AdminError {
    IamFault::LimitExceeded
        .because("the list is too long for MinIO's API, which has no pages: use `cairn admin`")
        .into()
}
