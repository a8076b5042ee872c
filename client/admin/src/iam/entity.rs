//! What is done to users, groups, roles, managed policies and providers alike.

use super::accounts::iam_of;
use super::{Changes, Entities, EntityRecord, is_missing};
use crate::AdminError;
use crate::operation::PageLimit;
use cairn_client::{Client, Iam};
use cairn_common::iam::{Aspect, EntityKind, IamChange, Target, View, builtin_policies};

/// Begins the cursor of a page that ends among the built-in policies. No name has it.
const AMONG_BUILTIN: char = '/';

/// An entity as a request names it. A change is durable when it returns, and holds for every request that begins afterwards.
#[derive(Clone, Debug)]
pub struct Named {
    /// The name or number of its account; `None`: the caller's.
    pub account: Option<String>,
    /// Its kind and its name.
    pub target: Target,
}

impl Named {
    /// All of it but its secret.
    pub async fn get(self, client: &Client) -> Result<EntityRecord, AdminError> {
        let (iam, aspects) = (self.iam(client).await?, Aspect::all_of(self.target.kind));
        Ok(EntityRecord::whole(iam.get(self.target, aspects).await?))
    }

    /// Makes it.
    pub async fn create(self, client: &Client, changes: Changes) -> Result<EntityRecord, AdminError> {
        let (edits, iam) = (changes.into_edits()?, self.iam(client).await?);
        Ok(afterwards(client, iam, iam.create(self.target, edits).await?).await)
    }

    /// Changes it.
    pub async fn edit(self, client: &Client, changes: Changes) -> Result<EntityRecord, AdminError> {
        let edits = changes.into_edits()?;
        if edits.is_empty() {
            return self.get(client).await;
        }
        let iam = self.iam(client).await?;
        Ok(afterwards(client, iam, iam.edit(self.target, edits).await?).await)
    }

    /// Changes it, or makes it if there is none.
    pub(super) async fn put(self, client: &Client, changes: Changes) -> Result<EntityRecord, AdminError> {
        let (edits, iam) = (changes.into_edits()?, self.iam(client).await?);
        let view = match iam.edit(self.target.clone(), edits.clone()).await {
            Err(error) if is_missing(&error) => iam.create(self.target, edits).await?,
            view => view?,
        };
        Ok(afterwards(client, iam, view).await)
    }

    /// Deletes it. `force`: with its keys, policies, memberships and attachments.
    pub async fn delete(self, client: &Client, force: bool) -> Result<(), AdminError> {
        let iam = self.iam(client).await?;
        Ok(iam.change(if force { IamChange::Purge(self.target) } else { IamChange::Delete(self.target) }).await?)
    }

    pub(super) async fn iam<'a>(&self, client: &'a Client) -> Result<Iam<'a>, AdminError> {
        iam_of(client, self.account.as_deref()).await
    }
}

/// A changed entity. The change is made, so a caller that cannot read it, perhaps since this very change, gets no error but what it has said itself.
async fn afterwards(client: &Client, iam: Iam<'_>, said: View) -> EntityRecord {
    if client.is_dry_run() {
        return said.into();
    }
    let name = &said.entity.name;
    let whole = iam.get(name.kind.named(&name.name), Aspect::all_of(name.kind)).await;
    whole.map_or_else(|_| said.into(), EntityRecord::whole)
}

/// The entities of a kind by name, behind the built-in ones.
pub async fn list(
    client: &Client,
    account: Option<&str>,
    kind: EntityKind,
    limit: PageLimit,
    cursor: Option<String>,
) -> Result<Entities, AdminError> {
    let iam = iam_of(client, account).await?;
    let (shown, after) = match cursor.as_deref().map(|cursor| cursor.strip_prefix(AMONG_BUILTIN)) {
        None => (0, None),
        Some(Some(count)) => (count.parse().map_err(|_| AdminError::invalid("the cursor is of no page"))?, None),
        Some(None) => (usize::MAX, cursor),
    };
    let builtin = builtin_policies().filter(|policy| policy.name.kind == kind).skip(shown).take(limit.0);
    let mut entities: Vec<EntityRecord> = builtin.map(EntityRecord::from).collect();
    let room = limit.0 - entities.len();
    // The masters are asked even without room, because they authorize the listing.
    let (own, cursor) = PageLimit(room.max(1)).collect(after, |page| iam.list(kind, "/", page)).await?;
    if room == 0 {
        return Ok(Entities { cursor: Some(format!("{AMONG_BUILTIN}{}", shown + entities.len())), entities });
    }
    entities.extend(own.into_iter().map(EntityRecord::from));
    Ok(Entities { entities, cursor })
}
