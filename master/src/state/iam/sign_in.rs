//! Users that providers vouch for. One is known by its provider and its subject, never by its name: nobody gets another's user by being called so.

use super::{new_entity, rows};
use crate::state::authorization;
use crate::state::tx::{ApplyResult, Tx};
use crate::store::key::{EntityNameKey, Link, LinkKey};
use cairn_common::iam::IamFault::{EntityAlreadyExists, LimitExceeded, NoSuchEntity};
use cairn_common::iam::{Details, EntityKind, External, IamId};
use cairn_common::limits::USER_GROUPS_MAX;
use std::collections::BTreeSet;

/// See `IamCommand::SignIn`. A rule for a group that does not exist admits, and gives nothing.
pub(super) fn note(
    tx: &mut Tx<'_>,
    provider: IamId,
    subject: &str,
    name: Option<&str>,
    groups: &[String],
) -> ApplyResult<()> {
    let gone = || NoSuchEntity.because("the provider has been deleted");
    let tenant = rows::by_id(tx.view(), provider)?.ok_or_else(gone)?.name.tenant;
    let known = tx.get(&LinkKey { tenant, from: provider, link: Link::Subject, text: subject.to_owned() })?;
    let before = known.map(|id| rows::by_id(tx.view(), id)).transpose()?.flatten();
    let mut user = match (&before, name.filter(|_| !groups.is_empty())) {
        (Some(user), _) => user.clone(),
        (None, Some(name)) if tx.get(&EntityNameKey(EntityKind::User, tenant, name))?.is_some() => {
            let reason =
                format!("another user is called {name:?}; an administrator must rename or remove that one first");
            return Err(EntityAlreadyExists.because(reason).into());
        }
        (None, Some(name)) => new_entity(tx, tenant, &EntityKind::User.named(name)),
        (None, None) => return Ok(()),
    };
    let mut ids = BTreeSet::new();
    for group in groups {
        ids.extend(tx.get(&EntityNameKey(EntityKind::Group, tenant, group))?);
    }
    if ids.len() > USER_GROUPS_MAX {
        return Err(LimitExceeded.because(format!("a provider gives a user at most {USER_GROUPS_MAX} groups")).into());
    }
    let earlier = before.as_ref().and_then(|user| user.external());
    let signed_in = earlier.filter(|_| name.is_none()).map_or(tx.stamp(), |earlier| earlier.signed_in);
    let external =
        External { provider, subject: subject.to_owned(), signed_in, admitted: !groups.is_empty(), groups: ids };
    if earlier.is_some_and(|earlier| (earlier.admitted, &earlier.groups) != (external.admitted, &external.groups)) {
        authorization::revoke(tx);
    }
    if let Details::User(details) = &mut user.details {
        details.external = Some(external);
    }
    rows::store(tx, before.as_ref(), Some(&user))
}
