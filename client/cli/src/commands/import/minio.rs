//! MinIO's administration API, as far as an import reads it: users, groups, policies, service accounts and quotas.
//!
//! Routes, documents and encryption are as its published client has them (madmin-go). Nothing is changed there. What it knows about secrets is
//! encrypted under the secret of the caller.

use crate::s3_client::{S3Client, S3Failure};
use cairn_import::minio::payload::open;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::collections::BTreeMap;
use std::sync::Arc;

const ROUTES: &str = "/minio/admin/v3";

/// The administration API of a MinIO store.
pub(super) struct MinioAdmin(pub(super) Arc<S3Client>);

/// The caller.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct MinioCaller {
    /// The user, also where one of the user's service accounts asks.
    pub(super) account_name: String,
    /// What that user may do.
    pub(super) policy: Value,
}

/// A user.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct MinioUser {
    /// Names of policies, separated by commas.
    pub(super) policy_name: String,
    /// `enabled`, or not.
    pub(super) status: String,
    /// Names of groups.
    pub(super) member_of: Option<Vec<String>>,
}

/// A group.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct MinioGroup {
    /// `enabled`, or not.
    pub(super) status: String,
    /// Names of policies, separated by commas.
    pub(super) policy: String,
}

/// A service account.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct MinioServiceAccount {
    /// `on`, or not.
    pub(super) account_status: String,
    /// Whether it may do all that its user may.
    pub(super) implied_policy: bool,
    /// Otherwise what it may do of that, in JSON.
    pub(super) policy: String,
    /// Its display name.
    pub(super) name: String,
    /// When it ends.
    pub(super) expiration: Option<String>,
}

impl MinioAdmin {
    async fn ask(&self, route: &str, query: &[(&str, &str)]) -> Result<Vec<u8>, S3Failure> {
        let path = format!("{ROUTES}/{route}");
        super::patiently(|| self.0.admin(&path, query)).await.map(Vec::from)
    }

    async fn plain<T: DeserializeOwned>(&self, route: &str, query: &[(&str, &str)]) -> Result<T, S3Failure> {
        read(route, &self.ask(route, query).await?)
    }

    async fn sealed<T: DeserializeOwned>(&self, route: &str, query: &[(&str, &str)]) -> Result<T, S3Failure> {
        let answer = self.ask(route, query).await?;
        let opened = open(&self.0.signer().map(|signer| signer.secret).unwrap_or_default(), &answer);
        read(route, &opened.ok_or_else(|| S3Failure::wrong(format!("its answer to {route} cannot be decrypted")))?)
    }

    /// The caller, with its rights.
    pub(super) async fn caller(&self) -> Result<MinioCaller, S3Failure> {
        self.plain("accountinfo", &[]).await
    }

    /// All users that MinIO has itself, by access key. The one it was started with is not among them.
    pub(super) async fn users(&self) -> Result<BTreeMap<String, MinioUser>, S3Failure> {
        self.sealed("list-users", &[]).await
    }

    /// All groups, by name.
    pub(super) async fn groups(&self) -> Result<BTreeMap<String, MinioGroup>, S3Failure> {
        let names: Option<Vec<String>> = self.plain("groups", &[]).await?;
        let mut groups = BTreeMap::new();
        for name in names.unwrap_or_default() {
            let group = self.plain("group", &[("group", &name)]).await?;
            groups.insert(name, group);
        }
        Ok(groups)
    }

    /// All policies, by name.
    pub(super) async fn policies(&self) -> Result<BTreeMap<String, Value>, S3Failure> {
        self.plain("list-canned-policies", &[]).await
    }

    /// The access keys of all service accounts, by their users, the root user among them. `None`: the server is older than this request.
    pub(super) async fn all_access_keys(&self) -> Result<Option<BTreeMap<String, Vec<String>>>, S3Failure> {
        let query = [("all", "true"), ("listType", "svcacc-only")];
        match self.sealed::<BTreeMap<String, Value>>("list-access-keys-bulk", &query).await {
            Ok(users) => {
                Ok(Some(users.into_iter().map(|(user, keys)| (user, access_keys(&keys["serviceAccounts"]))).collect()))
            }
            Err(failure) if failure.passes() => Err(failure),
            Err(_) => Ok(None),
        }
    }

    /// Those of one user; `None`: of the caller.
    pub(super) async fn access_keys(&self, user: Option<&str>) -> Result<Vec<String>, S3Failure> {
        let query: Vec<_> = user.map(|user| ("user", user)).into_iter().collect();
        Ok(access_keys(&self.sealed::<Value>("list-service-accounts", &query).await?["accounts"]))
    }

    /// The service account that has an access key.
    pub(super) async fn service_account(&self, access: &str) -> Result<MinioServiceAccount, S3Failure> {
        self.sealed("info-service-account", &[("accessKey", access)]).await
    }

    /// How many bytes a bucket may hold; `None`: any number.
    pub(super) async fn quota(&self, bucket: &str) -> Result<Option<u64>, S3Failure> {
        let quota: Value = self.plain("get-bucket-quota", &[("bucket", bucket)]).await?;
        // `quota` is its older name.
        let bytes = ["size", "quota"].into_iter().filter_map(|name| quota[name].as_u64());
        Ok(bytes.max().filter(|bytes| *bytes > 0))
    }
}

/// The access keys in a list of service accounts. Servers before 2023 name nothing else.
fn access_keys(list: &Value) -> Vec<String> {
    let entries = list.as_array().into_iter().flatten();
    entries.filter_map(|entry| entry.as_str().or_else(|| entry["accessKey"].as_str())).map(str::to_owned).collect()
}

fn read<T: DeserializeOwned>(route: &str, text: &[u8]) -> Result<T, S3Failure> {
    serde_json::from_slice(text)
        .map_err(|error| S3Failure::wrong(format!("its answer to {route} is not that of MinIO: {error}")))
}
