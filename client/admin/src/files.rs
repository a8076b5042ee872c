//! Versions and tags of files.

use crate::operation::{Done, PageLimit, Parameter, Route, operations};
use crate::{AdminError, Operation, moment};
use cairn_client::Client;
use cairn_common::bucket::Tags;
use cairn_common::name::{BucketName, FilePath, Key};
use cairn_common::policy::Action;
use cairn_common::version::VersionId;
use cairn_common::wire::master::{self, Version};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

operations![ListVersions, GetFileTags, PutFileTags];

const OF_VERSION: &[Parameter] = &[Parameter::Required("key"), Parameter::Text("version")];

pub(crate) fn parse_version(text: Option<&str>) -> Result<Option<VersionId>, AdminError> {
    text.map(str::parse).transpose().map_err(|_| AdminError::invalid("version is an id as a list of versions shows it"))
}

/// A place in a list, as text that needs no escaping: a name, and what tells its entries apart.
pub(crate) fn write_cursor(name: &str, within: &str) -> String {
    format!("{}.{within}", hex::encode(name))
}

/// Reverse of [`write_cursor`]. `within` parses the second part.
pub(crate) fn read_cursor<T>(
    cursor: Option<&str>,
    within: impl Fn(&str) -> Option<T>,
) -> Result<Option<(String, T)>, AdminError> {
    let read = |cursor: &str| {
        let (name, rest) = cursor.split_once('.')?;
        Some((String::from_utf8(hex::decode(name).ok()?).ok()?, within(rest)?))
    };
    let wrong = || AdminError::invalid("the cursor is not one that a page of this request gave");
    cursor.map(|cursor| read(cursor).ok_or_else(wrong)).transpose()
}

/// List the versions of files, with their delete markers.
#[derive(Debug, Deserialize, JsonSchema)]
pub struct ListVersions {
    /// Name of the bucket.
    #[schemars(with = "String")]
    pub bucket: BucketName,
    /// Only of keys that begin with this. Those of the file of exactly this key come first.
    #[serde(default)]
    pub prefix: String,
    /// Maximum number of versions in a page.
    #[serde(default)]
    pub limit: PageLimit,
    /// The cursor of the previous page.
    pub cursor: Option<String>,
}

impl Operation for ListVersions {
    const ROUTE: Route = Route::get("buckets/{bucket}/versions").for_users().query(&[
        Parameter::Text("prefix"),
        Parameter::Text("limit"),
        Parameter::Text("cursor"),
    ]);
    type Output = Versions;

    async fn run(self, client: &Client) -> Result<Versions, AdminError> {
        let ListVersions { bucket, prefix, limit, cursor } = self;
        let after =
            read_cursor(cursor.as_deref(), |id| if id.is_empty() { Some(None) } else { id.parse().ok().map(Some) })?;
        let request = master::ListVersions { bucket, prefix, delimiter: None, after, limit: limit.of_page() };
        let page = client.list_versions(request).await?;
        let cursor = page.next.map(|(key, id)| write_cursor(&key, &id.map(|id| id.to_string()).unwrap_or_default()));
        Ok(Versions { versions: page.versions.into_iter().map(VersionRecord::from).collect(), cursor })
    }
}

/// One page of versions: by key, and the newest of each first.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct Versions {
    /// The versions.
    pub versions: Vec<VersionRecord>,
    /// Pass it as cursor to continue. `null`: this was the last page.
    pub cursor: Option<String>,
}

/// A version of a file, or a delete marker.
#[derive(Clone, Debug, Serialize, JsonSchema)]
#[schemars(rename = "Version")]
pub struct VersionRecord {
    /// The key of its file.
    pub key: String,
    /// Its id. "null" is the one that was written without versioning.
    pub version: String,
    /// Whether it is the newest.
    pub latest: bool,
    /// When it was made.
    pub modified: String,
    /// Its position in the order of all changes.
    pub commit: String,
    /// Its bytes. `null`: it is a delete marker.
    pub size: Option<u64>,
    /// Its ETag.
    pub etag: Option<String>,
}

impl From<Version> for VersionRecord {
    fn from(Version { key, id, stamp, latest, file }: Version) -> VersionRecord {
        let (size, etag) = file.map(|(length, tags)| (length, tags.native())).unzip();
        let (modified, commit) = (moment(stamp.ms()), stamp.to_string());
        VersionRecord { key: key.into(), version: id.to_string(), latest, modified, commit, size, etag }
    }
}

/// Get the tags of a file.
#[derive(Debug, Deserialize, JsonSchema)]
pub struct GetFileTags {
    /// Name of the bucket.
    #[schemars(with = "String")]
    pub bucket: BucketName,
    /// The key of the file.
    #[schemars(with = "String")]
    pub key: Key,
    /// The id of a version. Default: the current one.
    pub version: Option<String>,
}

impl Operation for GetFileTags {
    const ROUTE: Route = Route::get("buckets/{bucket}/file-tags").for_users().query(OF_VERSION);
    type Output = FileTags;

    async fn run(self, client: &Client) -> Result<FileTags, AdminError> {
        let version = parse_version(self.version.as_deref())?;
        let action = if version.is_some() { Action::GetObjectVersionTagging } else { Action::GetObjectTagging };
        client.check_access(&self.bucket, Some(self.key.as_str()), action.right(), action).await?;
        let found = client.object(&FilePath { bucket: self.bucket, key: self.key }, version).await?;
        Ok(FileTags { tags: found.file.attributes.tags })
    }
}

/// The tags of a file.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct FileTags {
    /// Their values by name.
    pub tags: Tags,
}

/// Replace the tags of a file.
#[derive(Debug, Deserialize, JsonSchema)]
#[schemars(extend("example" = { "tags": { "project": "summit" } }))]
pub struct PutFileTags {
    /// Name of the bucket.
    #[schemars(with = "String")]
    pub bucket: BucketName,
    /// The key of the file.
    #[schemars(with = "String")]
    pub key: Key,
    /// The id of a version. Default: the current one.
    pub version: Option<String>,
    /// All its tags from now on, at most ten.
    pub tags: Tags,
}

impl Operation for PutFileTags {
    const ROUTE: Route = Route::put("buckets/{bucket}/file-tags").for_users().query(OF_VERSION).body();
    type Output = Done;

    async fn run(self, client: &Client) -> Result<Done, AdminError> {
        let version = parse_version(self.version.as_deref())?;
        client.set_tags(&FilePath { bucket: self.bucket, key: self.key }, version, self.tags).await?;
        Ok(Done)
    }
}
