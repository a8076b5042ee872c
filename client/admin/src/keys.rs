//! Access keys.

use crate::grants::{grant_text, parse_grant};
use crate::operation::{Done, PageLimit, Parameter, Route, Secret, operations};
use crate::{AdminError, Missing, Operation, moment};
use cairn_client::{Client, Error, NewAccessKey};
use cairn_common::ids::TenantId;
use cairn_common::wire::command::Grant;
use cairn_common::wire::master::{KeyInfo, MasterError};
use schemars::JsonSchema;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize};
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

operations![ListKeys, CreateKey, GetKey, DeleteKey];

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
    /// monitoring.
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
}

impl Operation for CreateKey {
    const ROUTE: Route = Route::post("keys").body();
    type Output = Secret<NewKeyRecord>;

    async fn run(self, client: &Client) -> Result<Secret<NewKeyRecord>, AdminError> {
        let CreateKey { name, grants, cluster_admin, tenant, expires_ms, access_key, secret_key } = self;
        if access_key.is_some() != secret_key.is_some() {
            return Err(AdminError::invalid("a key that you supply needs both access_key and secret_key"));
        }
        let (given, tenant) = (access_key.zip(secret_key), tenant.map(TenantId));
        let new = NewAccessKey { name: name.clone(), given, cluster_admin, grants, tenant, expires_ms };
        let (access_key, secret_key) = client.create_key_for(new).await.map_err(|error| match error {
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
        let found = client.keys().await?.into_iter().find(|key| key.access == self.access_key);
        Ok(found.ok_or(Missing::Key(self.access_key))?.into())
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
        }
    }
}

fn read_grants<'de, D: Deserializer<'de>>(value: D) -> Result<Vec<Grant>, D::Error> {
    let read = |text: String| parse_grant(&text).map_err(|reason| D::Error::custom(format!("{text:?}: {reason}")));
    Vec::<String>::deserialize(value)?.into_iter().map(read).collect()
}

/// A time as RFC 3339, in milliseconds since 1970.
fn read_time<'de, D: Deserializer<'de>>(value: D) -> Result<Option<u64>, D::Error> {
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
