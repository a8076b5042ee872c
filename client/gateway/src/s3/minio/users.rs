//! `mc admin user`. A user of MinIO is a user here, with an access key whose id is its name.

use super::call::{Answer, Call, done, is_disabled, plain, status};
use super::error::{AdminError, found};
use super::listing::{self, texts};
use cairn_common::error::ErrorKind;
use cairn_common::iam::EntityKind::User;
use cairn_common::iam::{Aspect, Edit, IamChange, KeyUpdate, NewKey, SecretText, View};
use cairn_common::name::is_access_key;
use serde::Deserialize;
use serde_json::{Map, Value, json};

const SHOWN: [Aspect; 3] = [Aspect::Itself, Aspect::Attached, Aspect::Groups];

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct NewUser {
    secret_key: String,
    status: Option<String>,
}

/// Makes a user with its key, or changes the secret. It never enables one: clients send `enabled` with every change of a secret.
pub(super) async fn add(call: &Call<'_>) -> Answer {
    let name = call.required("accessKey")?;
    if !is_access_key(name) {
        return Err(AdminError::invalid(
            "the name of a user is the id of its access key: 3 to 128 letters and digits, with any of -_.@ after the first",
        ));
    }
    let NewUser { secret_key, status } = call.sealed_document().await?;
    let (secret, disables) = (SecretText::Plain(secret_key), status.as_deref().map_or(Ok(false), is_disabled)?);
    let update = KeyUpdate {
        access: name.to_owned(),
        user: Some(name.to_owned()),
        secret: Some(secret.clone()),
        ..KeyUpdate::default()
    };
    if found(call.iam().change(IamChange::UpdateKey(update)).await)?.is_none() {
        create(call, name, secret).await?;
    }
    if disables {
        call.iam().edit(User.named(name), vec![Edit::Disable(true)]).await?;
    }
    done()
}

/// Makes the key, and the user if there is none.
async fn create(call: &Call<'_>, name: &str, secret: SecretText) -> Result<(), AdminError> {
    let iam = call.iam();
    let existing = listing::view(iam, User.named(name), &[Aspect::Itself]).await?;
    match &existing {
        Some(user) => listing::check_case(user, name)?,
        None => iam.change(IamChange::Create(User.named(name), Vec::new())).await?,
    }
    let key = NewKey { user: Some(name.to_owned()), given: Some((name.to_owned(), secret)), ..NewKey::default() };
    let Err(error) = iam.create_key(key).await else { return Ok(()) };
    if existing.is_none() && error.kind() != ErrorKind::Unknown {
        // If this fails too, a user without keys or rights stays, and the next call uses it.
        drop(iam.change(IamChange::Delete(User.named(name))).await);
    }
    Err(error.into())
}

pub(super) async fn remove(call: &Call<'_>) -> Answer {
    call.iam().change(IamChange::Purge(User.named(call.required("accessKey")?))).await?;
    done()
}

pub(super) async fn set_status(call: &Call<'_>) -> Answer {
    let edit = Edit::Disable(is_disabled(call.required("status")?)?);
    call.iam().edit(User.named(call.required("accessKey")?), vec![edit]).await?;
    done()
}

/// As in MinIO, a user needs no right to see its own policies and groups.
pub(super) async fn show(call: &Call<'_>) -> Answer {
    let name = call.required("accessKey")?;
    let user = match call.identity.key.principal.entity() {
        Some(own) if own.kind == User && own.name.eq_ignore_ascii_case(name) => call.client.own_user().await?,
        _ => call.iam().get(User.named(name), SHOWN.to_vec()).await?,
    };
    plain(describe(&user))
}

pub(super) async fn list(call: &Call<'_>) -> Answer {
    let users = listing::views(call.iam(), User, &SHOWN).await?;
    let users: Map<_, _> = users.iter().map(|user| (user.entity.name.name.clone(), describe(user))).collect();
    call.sealed(users.into()).await
}

fn describe(user: &View) -> Value {
    let status = status(user.entity.disabled || user.stopped.is_some());
    json!({ "status": status, "policyName": texts(&user.attached).join(","), "memberOf": texts(&user.groups) })
}
