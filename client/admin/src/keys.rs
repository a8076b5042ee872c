//! Access keys.

use crate::grants::{grant_text, parse_grant};
use crate::iam::is_unsupported;
use crate::operation::{Done, PageLimit, Parameter, Route, Secret, operations};
use crate::{AdminError, Missing, Operation, moment};
use cairn_client::{Client, Error, IamPage, NewAccessKey};
use cairn_common::iam::{IamChange, KeyDetails, KeyFilter, KeyTerms, KeyUpdate, NewKey, Page, SecretText};
use cairn_common::ids::TenantId;
use cairn_common::wire::command::Grant;
use cairn_common::wire::master::{KeyInfo, MasterError};
use schemars::JsonSchema;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize};
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

operations![ListKeys, CreateKey, GetKey, PatchKey, DeleteKey];

/// List access keys, without their secrets.
#[derive(Debug, Deserialize, JsonSchema)]
pub struct ListKeys {
    /// Maximum number of access keys in a page.
    #[serde(default)]
    pub limit: PageLimit,
    /// The cursor of the previous page.
    pub cursor: Option<String>,
}

impl Operation for ListKeys {
    const ROUTE: Route = Route::get("keys").query(&[Parameter::Text("limit"), Parameter::Text("cursor")]);
    type Output = Keys;

    async fn run(self, client: &Client) -> Result<Keys, AdminError> {
        match self.limit.collect(self.cursor.clone(), |page| client.iam(None).keys(KeyFilter::Cluster, page)).await {
            Err(error) if is_unsupported(&error) => {}
            page => return Ok(page?.into()),
        }
        let mut keys = client.keys_after(self.cursor, self.limit.0.saturating_add(1)).await?;
        let has_more = keys.len() > self.limit.0;
        keys.truncate(self.limit.0);
        let cursor = keys.last().filter(|_| has_more).map(|last| last.access.clone());
        Ok(Keys { keys: keys.into_iter().map(KeyRecord::from).collect(), cursor })
    }
}

/// Create an access key.
#[derive(Deserialize, JsonSchema)]
#[schemars(extend("example" = { "name": "web", "grants": ["photos=read,list"] }))]
pub struct CreateKey {
    /// A human-readable name.
    pub name: String,
    /// The rights of the key: `BUCKET[/PREFIX]=RIGHT,…` or `*=RIGHT,…` with read, write, list, delete, admin, all; or
    /// monitoring. Empty for the key of a user.
    // No default: leaving it out must never mean everything.
    #[serde(deserialize_with = "read_grants")]
    #[schemars(with = "Vec<String>")]
    pub grants: Vec<Grant>,
    /// Also give the key admin rights on the cluster.
    #[serde(default)]
    pub cluster_admin: bool,
    /// Number of the tenant whose buckets the key sees. Default: the caller's tenant.
    #[schemars(range(min = 1))]
    pub tenant: Option<u32>,
    /// When the key expires. Default: never.
    #[serde(rename = "expires", default, deserialize_with = "read_time")]
    #[schemars(with = "Option<String>", extend("format" = "date-time"))]
    pub expires_ms: Option<u64>,
    /// An access key id that you supply.
    pub access_key: Option<String>,
    /// The secret for that id.
    pub secret_key: Option<String>,
    /// Also let the key manage the users, groups, roles and policies of its tenant.
    #[serde(default)]
    pub iam: bool,
    /// Name of the user whose key it is, and whose rights it has.
    pub user: Option<String>,
    /// The text of a policy that limits the key: it may do only what this allows too.
    pub policy: Option<String>,
}

impl CreateKey {
    fn check(&self) -> Result<(), AdminError> {
        let reason = if self.access_key.is_some() != self.secret_key.is_some() {
            "a key that you supply needs both access_key and secret_key"
        } else if self.user.is_some() && (self.cluster_admin || self.iam || !self.grants.is_empty()) {
            "the key of a user has the rights of that user, and no grants or rights of its own"
        } else if self.policy.is_some() && (self.cluster_admin || self.iam) {
            "a key that administers the cluster or manages identities cannot be limited by a policy"
        } else {
            return Ok(());
        };
        Err(AdminError::invalid(reason))
    }

    /// Returns the id and the secret. A key that release 0.2.0 could make is asked for as there, so its masters still make it.
    async fn issue(self, client: &Client) -> Result<(String, String), Error> {
        let CreateKey { name, grants, cluster_admin, tenant, expires_ms, access_key, secret_key, iam, user, policy } =
            self;
        let (given, tenant) = (access_key.zip(secret_key), tenant.map(TenantId));
        // An administrator of the cluster manages all identities.
        if cluster_admin || !(iam || user.is_some() || policy.is_some()) {
            return client
                .create_key_for(NewAccessKey { name, given, cluster_admin, grants, tenant, expires_ms })
                .await;
        }
        let given = given.map(|(access, secret)| (access, SecretText::Plain(secret)));
        let grants = user.is_none().then_some(grants);
        let key =
            client.iam(tenant).create_key(NewKey { user, name, given, expires_ms, limit: policy, grants, iam }).await?;
        Ok((key.access, key.secret.plain().to_owned()))
    }
}

impl Operation for CreateKey {
    const ROUTE: Route = Route::post("keys").body();
    type Output = Secret<NewKeyRecord>;

    async fn run(self, client: &Client) -> Result<Secret<NewKeyRecord>, AdminError> {
        self.check()?;
        let name = self.name.clone();
        let (access_key, secret_key) = self.issue(client).await.map_err(|error| match error {
            Error::Master(MasterError::BadRequest(reason)) => AdminError::Invalid(reason),
            error => error.into(),
        })?;
        let location = Some(vec!["keys".to_owned(), access_key.clone()]);
        Ok(Secret { record: NewKeyRecord { access_key, secret_key: Some(secret_key), name }, location })
    }
}

/// Get an access key, without its secret.
#[derive(Debug, Deserialize, JsonSchema)]
pub struct GetKey {
    /// Id of the key.
    pub access_key: String,
}

impl Operation for GetKey {
    const ROUTE: Route = Route::get("keys/{access_key}");
    type Output = KeyRecord;

    async fn run(self, client: &Client) -> Result<KeyRecord, AdminError> {
        let (filter, page) = (KeyFilter::One(self.access_key.clone()), Page { after: None, limit: 1 });
        let found = match client.iam(None).keys(filter, page).await {
            Err(error) if is_unsupported(&error) => {
                client.keys().await?.into_iter().find(|key| key.access == self.access_key).map(KeyRecord::from)
            }
            page => page?.0.pop().map(KeyRecord::from),
        };
        Ok(found.ok_or(Missing::Key(self.access_key))?)
    }
}

/// Disable, enable or limit an access key.
#[derive(Debug, Deserialize, JsonSchema)]
#[schemars(extend("example" = { "enabled": false }))]
pub struct PatchKey {
    /// Id of the key.
    pub access_key: String,
    /// A disabled key does not work, and neither do the temporary keys that were got with it.
    pub enabled: Option<bool>,
    /// The text of a policy that limits the key. Empty: it has none.
    pub policy: Option<String>,
}

impl Operation for PatchKey {
    const ROUTE: Route = Route::patch("keys/{access_key}").body();
    type Output = KeyRecord;

    // The key is read before the change, not after it: it may be the caller's own.
    async fn run(self, client: &Client) -> Result<KeyRecord, AdminError> {
        let PatchKey { access_key: access, enabled, policy: limit } = self;
        let key = GetKey { access_key: access.clone() }.run(client).await?;
        let limited = limit.as_ref().map_or(key.limited, |text| !text.is_empty());
        let update = KeyUpdate { access, disabled: enabled.map(|enabled| !enabled), limit, ..KeyUpdate::default() };
        client.iam(Some(TenantId(key.tenant))).change(IamChange::UpdateKey(update)).await?;
        Ok(KeyRecord { enabled: enabled.unwrap_or(key.enabled), limited, ..key })
    }
}

/// Delete an access key.
#[derive(Debug, Deserialize, JsonSchema)]
pub struct DeleteKey {
    /// Id of the key.
    pub access_key: String,
}

impl Operation for DeleteKey {
    const ROUTE: Route = Route::delete("keys/{access_key}");
    type Output = Done;

    async fn run(self, client: &Client) -> Result<Done, AdminError> {
        client.delete_key(&self.access_key).await?;
        Ok(Done)
    }
}

/// One page of access keys, ordered by id.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct Keys {
    /// The keys.
    pub keys: Vec<KeyRecord>,
    /// Pass it as cursor to continue. `null`: this was the last page.
    pub cursor: Option<String>,
}

impl From<IamPage<KeyDetails>> for Keys {
    fn from((keys, cursor): IamPage<KeyDetails>) -> Keys {
        Keys { keys: keys.into_iter().map(KeyRecord::from).collect(), cursor }
    }
}

/// A new access key. Its secret is returned only this once.
#[derive(Clone, Serialize, JsonSchema)]
#[schemars(rename = "NewKey")]
pub struct NewKeyRecord {
    /// Its id.
    pub access_key: String,
    /// The secret, which is returned only this once. Absent if it was written to a file.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "String")]
    pub secret_key: Option<String>,
    /// A human-readable name.
    pub name: String,
}

/// An access key.
#[derive(Clone, Debug, Serialize, JsonSchema)]
#[schemars(rename = "Key")]
pub struct KeyRecord {
    /// Its id.
    pub access_key: String,
    /// A human-readable name.
    pub name: String,
    /// Number of the tenant whose buckets the key sees.
    pub tenant: u32,
    /// Whether the key has admin rights on the cluster.
    pub cluster_admin: bool,
    /// The rights of the key: `BUCKET[/PREFIX]=RIGHT,…` or `*=RIGHT,…` with read, write, list, delete, admin, all; or
    /// monitoring.
    pub grants: Vec<String>,
    /// When it was created.
    pub created: String,
    /// When the key expires. `null`: never.
    pub expires: Option<String>,
    // These are always sent. The schema does not require them, because earlier releases lack them.
    /// Name of the user whose rights it has. `null`: it has its grants.
    #[schemars(skip_serializing_if = "never")]
    pub user: Option<String>,
    /// `false`: it is disabled.
    #[schemars(skip_serializing_if = "never")]
    pub enabled: bool,
    /// Whether it was granted to manage the identities of its tenant.
    #[schemars(skip_serializing_if = "never")]
    pub iam: bool,
    /// Whether a policy limits it.
    #[schemars(skip_serializing_if = "never")]
    pub limited: bool,
}

impl From<KeyDetails> for KeyRecord {
    fn from(KeyDetails { key, user, terms: KeyTerms { disabled, iam, limit, .. } }: KeyDetails) -> KeyRecord {
        KeyRecord { user: user.map(|user| user.name), enabled: !disabled, iam, limited: limit.is_some(), ..key.into() }
    }
}

impl From<KeyInfo> for KeyRecord {
    fn from(info: KeyInfo) -> KeyRecord {
        KeyRecord {
            access_key: info.access,
            name: info.name,
            tenant: info.tenant.0,
            cluster_admin: info.cluster_admin,
            grants: info.grants.iter().map(grant_text).collect(),
            created: moment(info.created.ms()),
            expires: info.expires.map(|stamp| moment(stamp.ms())),
            user: None,
            enabled: true,
            iam: false,
            limited: false,
        }
    }
}

fn read_grants<'de, D: Deserializer<'de>>(value: D) -> Result<Vec<Grant>, D::Error> {
    let read = |text: String| parse_grant(&text).map_err(|reason| D::Error::custom(format!("{text:?}: {reason}")));
    Vec::<String>::deserialize(value)?.into_iter().map(read).collect()
}

/// A time as RFC 3339, in milliseconds since 1970.
pub(crate) fn read_time<'de, D: Deserializer<'de>>(value: D) -> Result<Option<u64>, D::Error> {
    let Some(text) = Option::<String>::deserialize(value)? else { return Ok(None) };
    let time = OffsetDateTime::parse(&text, &Rfc3339).ok();
    let ms = time.and_then(|time| u64::try_from(time.unix_timestamp_nanos() / 1_000_000).ok());
    ms.map(Some).ok_or_else(|| D::Error::custom("a time such as 2030-12-31T23:59:59Z is required"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_is_made_as_its_document_says() {
        let read = |fields: &str| serde_json::from_str::<CreateKey>(&format!("{{\"name\": \"a\"{fields}}}"));
        let new = read(r#", "grants": ["photos=read"], "tenant": 2, "expires": "1970-01-01T00:00:01.5Z""#).unwrap();
        assert_eq!((new.tenant, new.expires_ms, new.grants.len()), (Some(2), Some(1_500), 1));
        assert!(!new.cluster_admin && new.access_key.is_none());
        for wrong in [r#", "grants": ["photos"]"#, r#", "grants": [], "expires": "soon""#] {
            assert!(read(wrong).is_err(), "{wrong}");
        }
        assert!(read("").is_err(), "a key may do everything because nobody said what");
    }
}
