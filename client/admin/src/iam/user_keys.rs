//! The access keys of users. Each has the rights of its user, and no grants.

use super::accounts::iam_of;
use super::{ACCOUNT, ACCOUNT_AND_PAGE};
use crate::keys::{Keys, NewKeyRecord, read_time};
use crate::operation::{Done, PageLimit, Route, Secret, operations};
use crate::{AdminError, Operation};
use cairn_client::Client;
use cairn_common::iam::{IamChange, KeyFilter, KeyUpdate, NewKey};
use schemars::JsonSchema;
use serde::Deserialize;

operations![ListUserKeys, CreateUserKey, PatchUserKey, DeleteUserKey];

const KEYS: &str = "users/{name}/keys";
const KEY: &str = "users/{name}/keys/{access_key}";

/// List the access keys of a user, without their secrets.
#[derive(Debug, Deserialize, JsonSchema)]
pub struct ListUserKeys {
    /// Name or number of the account. Default: the caller's.
    pub account: Option<String>,
    /// Name of the user.
    pub name: String,
    /// Maximum number of access keys in a page.
    #[serde(default)]
    pub limit: PageLimit,
    /// The cursor of the previous page.
    pub cursor: Option<String>,
}

impl Operation for ListUserKeys {
    const ROUTE: Route = Route::get(KEYS).about_identities().query(ACCOUNT_AND_PAGE);
    type Output = Keys;

    async fn run(self, client: &Client) -> Result<Keys, AdminError> {
        let (iam, filter) = (iam_of(client, self.account.as_deref()).await?, KeyFilter::User(self.name));
        Ok(self.limit.collect(self.cursor, |page| iam.keys(filter.clone(), page)).await?.into())
    }
}

/// Create an access key of a user.
#[derive(Debug, Deserialize, JsonSchema)]
#[schemars(extend("example" = { "key_name": "laptop" }))]
pub struct CreateUserKey {
    /// Name or number of the account. Default: the caller's.
    pub account: Option<String>,
    /// Name of the user.
    pub name: String,
    /// A human-readable name of the key. Default: that of the user.
    pub key_name: Option<String>,
    /// When the key expires. Default: never.
    #[serde(rename = "expires", default, deserialize_with = "read_time")]
    #[schemars(with = "Option<String>", extend("format" = "date-time"))]
    pub expires_ms: Option<u64>,
    /// The text of a policy that limits the key: it may do only what both this and its user's policies allow.
    pub policy: Option<String>,
}

impl Operation for CreateUserKey {
    const ROUTE: Route = Route::post(KEYS).about_identities().query(ACCOUNT).optional_body();
    type Output = Secret<NewKeyRecord>;

    async fn run(self, client: &Client) -> Result<Secret<NewKeyRecord>, AdminError> {
        let CreateUserKey { account, name: user, key_name, expires_ms, policy: limit } = self;
        let name = key_name.unwrap_or_else(|| user.clone());
        let new = NewKey { user: Some(user), name: name.clone(), expires_ms, limit, ..NewKey::default() };
        let key = iam_of(client, account.as_deref()).await?.create_key(new).await?;
        let record = NewKeyRecord { secret_key: Some(key.secret.plain().to_owned()), access_key: key.access, name };
        Ok(Secret { record, location: None })
    }
}

/// Disable, enable or limit an access key of a user.
#[derive(Debug, Deserialize, JsonSchema)]
#[schemars(extend("example" = { "enabled": false }))]
pub struct PatchUserKey {
    /// Name or number of the account. Default: the caller's.
    pub account: Option<String>,
    /// Name of the user.
    pub name: String,
    /// Id of the key.
    pub access_key: String,
    /// A disabled key does not work, and neither do the temporary keys that were got with it.
    pub enabled: Option<bool>,
    /// The text of a policy that limits the key. Empty: it has none.
    pub policy: Option<String>,
}

impl Operation for PatchUserKey {
    const ROUTE: Route = Route::patch(KEY).about_identities().query(ACCOUNT).body();
    type Output = Done;

    // Nothing is read afterwards: the key may have disabled itself.
    async fn run(self, client: &Client) -> Result<Done, AdminError> {
        let PatchUserKey { account, name, access_key: access, enabled, policy: limit } = self;
        let disabled = enabled.map(|enabled| !enabled);
        let update = KeyUpdate { access, user: Some(name), disabled, limit, ..KeyUpdate::default() };
        iam_of(client, account.as_deref()).await?.change(IamChange::UpdateKey(update)).await?;
        Ok(Done)
    }
}

/// Delete an access key of a user.
#[derive(Debug, Deserialize, JsonSchema)]
pub struct DeleteUserKey {
    /// Name or number of the account. Default: the caller's.
    pub account: Option<String>,
    /// Name of the user.
    pub name: String,
    /// Id of the key.
    pub access_key: String,
}

impl Operation for DeleteUserKey {
    const ROUTE: Route = Route::delete(KEY).about_identities().query(ACCOUNT);
    type Output = Done;

    async fn run(self, client: &Client) -> Result<Done, AdminError> {
        let change = IamChange::DeleteKey { access: self.access_key, user: Some(self.name) };
        iam_of(client, self.account.as_deref()).await?.change(change).await?;
        Ok(Done)
    }
}
