//! `mc admin accesskey` and `mc admin user svcacct`. A service account is a further access key of a user, and its policy is the key's limit.
//!
//! A caller without a user stands for MinIO's root user: its service accounts are the account's keys without a user.

use super::call::{Answer, Call, is_disabled};
use super::error::AdminError;
use super::listing;
use axum::response::IntoResponse as _;
use cairn_admin::moment;
use cairn_common::iam::{EntityKind, IamChange, IamFault, KeyDetails, KeyFilter, KeyUpdate, NewKey, SecretText};
use cairn_import::minio::expiry_ms;
use cairn_import::minio::policy::translate;
use http::StatusCode;
use serde::Deserialize;
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// Random bytes of an id and of a secret that are made here.
const RANDOM_BYTES: (usize, usize) = (10, 20);

/// A new service account, or what changes about one. Empty is as absent.
#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct Fields {
    target_user: Option<String>,
    access_key: Option<String>,
    #[serde(alias = "newSecretKey")]
    secret_key: Option<String>,
    #[serde(alias = "newName")]
    name: Option<String>,
    #[serde(alias = "newDescription")]
    description: Option<String>,
    #[serde(alias = "newStatus")]
    status: Option<String>,
    #[serde(alias = "newPolicy")]
    policy: Option<Value>,
    #[serde(alias = "newExpiration")]
    expiration: Option<String>,
}

impl Fields {
    /// As [`KeyUpdate::limit`]. A policy without version and statements is how clients say "none".
    fn limit(&self) -> Option<String> {
        let is_blank = |value: &Value| value.is_null() || *value == "" || *value == json!([]);
        let is_none = |policy: &Value| policy.as_object().is_some_and(|elements| elements.values().all(is_blank));
        self.policy.as_ref().map(|policy| if is_none(policy) { String::new() } else { translate(&policy.to_string()) })
    }

    /// As [`KeyUpdate::expires_ms`].
    fn expires_ms(&self) -> Result<Option<u64>, AdminError> {
        let expiry = given(&self.expiration).map(expiry_ms).transpose();
        Ok(expiry
            .map_err(|_| AdminError::invalid("an expiration is a time such as 2030-01-01T00:00:00Z"))?
            .map(Option::unwrap_or_default))
    }

    fn disabled(&self) -> Result<Option<bool>, AdminError> {
        given(&self.status).map(is_disabled).transpose()
    }

    /// A key has one text for both name and description: `NAME (DESCRIPTION)`. What is not given stays as it is in `before`.
    fn label(&self, before: &str) -> String {
        let (name, description) = split_label(before);
        match (given(&self.name).unwrap_or(name), given(&self.description).unwrap_or(description)) {
            (name, "") => name.to_owned(),
            (name, description) => format!("{name} ({description})").trim_start().to_owned(),
        }
    }
}

fn given(field: &Option<String>) -> Option<&str> {
    field.as_deref().filter(|text| !text.is_empty())
}

fn split_label(label: &str) -> (&str, &str) {
    let parts = label.strip_suffix(')').and_then(|label| label.split_once('('));
    parts.map_or((label, ""), |(name, description)| (name.trim_end(), description))
}

pub(super) async fn add(call: &Call<'_>) -> Answer {
    let fields: Fields = call.sealed_document().await?;
    if fields.disabled()? == Some(true) {
        return Err(AdminError::invalid("a new access key is enabled: disable it afterwards"));
    }
    let random = |length: usize| {
        let mut bytes = vec![0; length];
        call.context.random.fill(&mut bytes);
        hex::encode_upper(bytes)
    };
    let chosen = (given(&fields.access_key).is_some() || given(&fields.secret_key).is_some()).then(|| {
        let access = given(&fields.access_key).map_or_else(|| random(RANDOM_BYTES.0), str::to_owned);
        (access, SecretText::Plain(given(&fields.secret_key).map_or_else(|| random(RANDOM_BYTES.1), str::to_owned)))
    });
    let new = NewKey {
        user: other_user(call, given(&fields.target_user)),
        name: fields.label(""),
        given: chosen,
        expires_ms: fields.expires_ms()?.filter(|ms| *ms > 0),
        limit: fields.limit().filter(|text| !text.is_empty()),
        ..NewKey::default()
    };
    let key = call.iam().create_key(new).await?;
    // `mc` shows the start of 1970 as no end.
    let expiration = moment(key.expires.map_or(0, |end| end.ms()));
    call.sealed(json!({ "credentials": { "accessKey": key.access, "secretKey": key.secret.plain(), "expiration": expiration } })).await
}

pub(super) async fn update(call: &Call<'_>) -> Answer {
    let (access, fields): (_, Fields) = (call.required("accessKey")?, call.sealed_document().await?);
    let renames = given(&fields.name).or(given(&fields.description)).is_some();
    let name = if renames { Some(fields.label(&find(call, access).await?.key.name)) } else { None };
    let update = KeyUpdate {
        access: access.to_owned(),
        user: None,
        disabled: fields.disabled()?,
        secret: given(&fields.secret_key).map(|secret| SecretText::Plain(secret.to_owned())),
        name,
        limit: fields.limit(),
        expires_ms: fields.expires_ms()?,
    };
    call.iam().change(IamChange::UpdateKey(update)).await?;
    Ok(StatusCode::NO_CONTENT.into_response())
}

pub(super) async fn remove(call: &Call<'_>) -> Answer {
    call.iam().change(IamChange::DeleteKey { access: call.required("accessKey")?.to_owned(), user: None }).await?;
    Ok(StatusCode::NO_CONTENT.into_response())
}

pub(super) async fn show(call: &Call<'_>) -> Answer {
    let key = find(call, call.required("accessKey")?).await?;
    let mut document = describe(call, &key);
    document["policy"] = key.terms.limit.unwrap_or_default().into();
    document["userProvider"] = "builtin".into();
    call.sealed(document).await
}

pub(super) async fn list(call: &Call<'_>) -> Answer {
    let keys = service_accounts(call, filter(call, call.optional("user"))).await?;
    call.sealed(json!({ "accounts": Vec::from_iter(keys.iter().map(|key| describe(call, key))) })).await
}

/// Those of several users, or of all. Temporary keys are never listed.
pub(super) async fn list_by_user(call: &Call<'_>) -> Answer {
    let (mut users, mut keys) = (Vec::from_iter(call.all("users").into_iter().map(str::to_owned)), Vec::new());
    if call.optional("all") == Some("true") {
        // On these very words, `mc` asks again for the caller's own.
        let denied = || AdminError::from(IamFault::AccessDenied.because("Access Denied."));
        let reworded = |error: AdminError| if error.is(IamFault::AccessDenied) { denied() } else { error };
        users = listing::names(call.iam(), EntityKind::User).await.map_err(reworded)?;
        keys = service_accounts(call, KeyFilter::Account).await.map_err(reworded)?;
    } else {
        users.extend(users.is_empty().then(|| call.account_name().to_owned()));
        for user in &users {
            keys.extend(service_accounts(call, filter(call, Some(user))).await?);
        }
    }
    let mut by_user: BTreeMap<&str, Vec<Value>> = users.iter().map(|user| (user.as_str(), Vec::new())).collect();
    if !matches!(call.optional("listType"), Some("users-only" | "sts-only")) {
        keys.iter().for_each(|key| by_user.entry(parent(call, key)).or_default().push(describe(call, key)));
    }
    let document = by_user.into_iter().map(|(user, keys)| (user, json!({ "serviceAccounts": keys }))).collect();
    call.sealed(document).await
}

/// The user of a name; `None`: the name is the caller's own.
fn other_user(call: &Call<'_>, name: Option<&str>) -> Option<String> {
    name.filter(|name| *name != call.account_name()).map(str::to_owned)
}

fn filter(call: &Call<'_>, name: Option<&str>) -> KeyFilter {
    other_user(call, name).map_or(KeyFilter::Own, KeyFilter::User)
}

fn parent<'a>(call: &'a Call<'_>, key: &'a KeyDetails) -> &'a str {
    match &key.user {
        Some(user) => &user.name,
        None if call.identity.key.principal.is_entity() => "",
        None => call.account_name(),
    }
}

/// Without the keys that stand for users themselves, and those of administrators: scripts remove all that is listed.
async fn service_accounts(call: &Call<'_>, filter: KeyFilter) -> Result<Vec<KeyDetails>, AdminError> {
    let mut keys = listing::all(|page| call.iam().keys(filter.clone(), page)).await?;
    keys.retain(|key| key.key.access != parent(call, key) && !key.key.cluster_admin);
    Ok(keys)
}

async fn find(call: &Call<'_>, access: &str) -> Result<KeyDetails, AdminError> {
    let key = listing::all(|page| call.iam().keys(KeyFilter::One(access.to_owned()), page)).await?.pop();
    key.ok_or_else(|| IamFault::NoSuchEntity.because(format!("there is no access key {access:?}")).into())
}

fn describe(call: &Call<'_>, key: &KeyDetails) -> Value {
    let (name, description) = split_label(&key.key.name);
    json!({
        "accessKey": key.key.access,
        "parentUser": parent(call, key),
        "accountStatus": if key.terms.disabled { "off" } else { "on" },
        "impliedPolicy": key.terms.limit.is_none(),
        "name": name,
        "description": description,
        "expiration": key.key.expires.map(|end| moment(end.ms())),
    })
}
