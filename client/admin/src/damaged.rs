//! The files that cannot be read whole.

use crate::operation::{PageLimit, Parameter, Route, operations};
use crate::{AdminError, Operation, moment};
use cairn_client::Client;
use cairn_common::wire;
use cairn_common::wire::damage::{DamageCursor, DamagedFile, FindDamage, KeptAs};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

operations![ListDamagedFiles];

/// List the files of all tenants that have a chunk without an intact replica.
///
/// Uploading such a file again heals it. A page may be empty and still not be the last.
#[derive(Debug, Deserialize, JsonSchema)]
pub struct ListDamagedFiles {
    /// Maximum number of files in a page.
    #[serde(default)]
    pub limit: PageLimit,
    /// The cursor of the previous page.
    pub cursor: Option<String>,
    /// Also list the files that need a node which does not answer. That looks for every chunk.
    #[serde(default)]
    pub unavailable: bool,
}

impl Operation for ListDamagedFiles {
    const ROUTE: Route = Route::get("damaged").query(&[
        Parameter::Text("limit"),
        Parameter::Text("cursor"),
        Parameter::Flag("unavailable"),
    ]);
    type Output = DamagedFiles;

    async fn run(self, client: &Client) -> Result<DamagedFiles, AdminError> {
        let from = self.cursor.as_deref().map(parse_cursor).transpose()?;
        let limit = u32::try_from(self.limit.0).unwrap_or(u32::MAX);
        let page = client.find_damage(FindDamage { within: None, from, limit, unavailable: self.unavailable }).await?;
        let page = page.ok_or(AdminError::OldMasters { release: "0.2.0 or earlier" })?;
        let files = page.files.into_iter().map(DamagedRecord::from).collect();
        Ok(DamagedFiles {
            files,
            partial: page.partial,
            cursor: page.next.map(|next| hex::encode(wire::encode(&next))),
        })
    }
}

fn parse_cursor(text: &str) -> Result<DamageCursor, AdminError> {
    let cursor = hex::decode(text).ok().and_then(|bytes| wire::decode(&bytes).ok());
    cursor.ok_or_else(|| AdminError::invalid("cursor: it must be one that this listing returned"))
}

/// A page of damaged files.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct DamagedFiles {
    /// By bucket; in each, current files first.
    pub files: Vec<DamagedRecord>,
    /// A chunkserver does not answer, so more files may be damaged.
    pub partial: bool,
    /// Pass it as cursor to continue. `null`: this was the last page.
    pub cursor: Option<String>,
}

/// A version of a file that cannot be read whole.
#[derive(Clone, Debug, Serialize, JsonSchema)]
#[schemars(inline)]
pub struct DamagedRecord {
    /// Its bucket.
    pub bucket: String,
    /// Its key.
    pub key: String,
    /// current; noncurrent: an older version; history: replaced or deleted, and kept by the bucket's history or a snapshot.
    pub kept: &'static str,
    /// Its version id; `null` in a bucket without versions.
    pub version: Option<String>,
    /// When it was written.
    pub modified: String,
    /// Its length.
    pub bytes: u64,
    /// It is not known to be damaged: nodes that do not answer may have what it lacks.
    pub unavailable: bool,
}

impl From<DamagedFile> for DamagedRecord {
    fn from(file: DamagedFile) -> DamagedRecord {
        DamagedRecord {
            bucket: file.path.bucket.to_string(),
            key: file.path.key.as_str().to_owned(),
            kept: match file.kept {
                KeptAs::Current => "current",
                KeptAs::Noncurrent => "noncurrent",
                KeptAs::History => "history",
            },
            version: file.version.map(|version| version.to_string()),
            modified: moment(file.stamp.ms()),
            bytes: file.length,
            unavailable: file.unavailable,
        }
    }
}
