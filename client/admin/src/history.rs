//! Reading the history of a bucket: what was changed, and what differs from an earlier time.

use crate::files::{read_cursor, write_cursor};
use crate::operation::{PageLimit, Parameter, Route, operations};
use crate::{AdminError, Operation, moment};
use cairn_client::{Client, Listed, ParsePointInTimeError};
use cairn_common::ids::Stamp;
use cairn_common::name::BucketName;
use cairn_common::wire::master::{FileEvent, ListAfter, ListRequest};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

operations![ListChanges, ListThenAndNow];

/// The stamp of a time, a commit or a snapshot.
pub(crate) async fn stamp_of(client: &Client, bucket: &BucketName, at: &str) -> Result<Stamp, AdminError> {
    let at = at.parse().map_err(|error: ParsePointInTimeError| AdminError::invalid(format!("at: {error}")))?;
    Ok(client.stamp_of(bucket, &at).await?)
}

/// Where a listing goes on.
pub(crate) fn after(cursor: Option<&str>) -> Result<ListAfter, AdminError> {
    let token = read_cursor(cursor, |rest| rest.is_empty().then_some(()))?;
    Ok(token.map_or(ListAfter::Start, |(name, ())| ListAfter::Token(name)))
}

/// List the changes of a bucket's files, the newest first.
#[derive(Debug, Deserialize, JsonSchema)]
pub struct ListChanges {
    /// Name of the bucket.
    #[schemars(with = "String")]
    pub bucket: BucketName,
    /// Only of keys that begin with this.
    #[serde(default)]
    pub prefix: String,
    /// Maximum number of changes in a page.
    #[serde(default)]
    pub limit: PageLimit,
    /// The cursor of the previous page.
    pub cursor: Option<String>,
}

impl Operation for ListChanges {
    const ROUTE: Route = Route::get("buckets/{bucket}/changes").for_users().query(&[
        Parameter::Text("prefix"),
        Parameter::Text("limit"),
        Parameter::Text("cursor"),
    ]);
    type Output = Changes;

    async fn run(self, client: &Client) -> Result<Changes, AdminError> {
        let before = read_cursor(self.cursor.as_deref(), |stamp| stamp.parse().ok().map(Stamp))?;
        let before = before.map(|(key, stamp)| (stamp, key));
        let page = client.changes(&self.bucket, &self.prefix, before, self.limit.of_page()).await?;
        let since = client.kept_history(&self.bucket).await?.since;
        Ok(Changes {
            changes: page.changes.into_iter().map(ChangeRecord::from).collect(),
            // The next whole second, so that it can be read.
            since: since.map(|since| moment(since.ms() + 1000)),
            cursor: page.next.map(|(stamp, key)| write_cursor(&key, &stamp.to_string())),
        })
    }
}

/// One page of changes. It can be empty and yet have a cursor.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct Changes {
    /// The newest first.
    pub changes: Vec<ChangeRecord>,
    /// From when on the bucket can be read as it was. `null`: it keeps no history.
    pub since: Option<String>,
    /// Pass it as cursor to continue. `null`: this was the last page.
    pub cursor: Option<String>,
}

/// A change of a file.
#[derive(Clone, Debug, Serialize, JsonSchema)]
#[schemars(rename = "Change")]
pub struct ChangeRecord {
    /// The key of the file.
    pub key: String,
    /// What happened, as S3 names it.
    pub event: &'static str,
    /// When.
    pub time: String,
    /// Its position in the order of all changes. As `at`, it is the state just after it; one less, that just before.
    pub commit: String,
    /// Bytes of the file before. `null`: there was none.
    pub size_before: Option<u64>,
    /// Bytes of the file afterwards. `null`: there is none.
    pub size: Option<u64>,
}

impl From<FileEvent> for ChangeRecord {
    fn from(FileEvent { stamp, key, cause, before, after, .. }: FileEvent) -> ChangeRecord {
        let [size_before, size] = [before, after].map(|file| file.map(|(length, _)| length));
        let (time, commit) = (moment(stamp.ms()), stamp.to_string());
        ChangeRecord { key: key.into(), event: cause.event(), time, commit, size_before, size }
    }
}

/// List files as they were at an earlier time, beside what they are now.
#[derive(Debug, Deserialize, JsonSchema)]
pub struct ListThenAndNow {
    /// Name of the bucket.
    #[schemars(with = "String")]
    pub bucket: BucketName,
    /// The earlier time: a timestamp (RFC 3339), a commit, or the name of a snapshot.
    pub at: String,
    /// Only keys that begin with this.
    #[serde(default)]
    pub prefix: String,
    /// Group keys into common prefixes that end with this delimiter.
    pub delimiter: Option<String>,
    /// Begin behind this name.
    pub after: Option<String>,
    /// Maximum number of names of each time in a page.
    #[serde(default)]
    pub limit: PageLimit,
    /// The cursor of the previous page.
    pub cursor: Option<String>,
}

impl Operation for ListThenAndNow {
    const ROUTE: Route = Route::get("buckets/{bucket}/comparison").for_users().query(&[
        Parameter::Required("at"),
        Parameter::Text("prefix"),
        Parameter::Text("delimiter"),
        Parameter::Text("after"),
        Parameter::Text("limit"),
        Parameter::Text("cursor"),
    ]);
    type Output = Comparison;

    async fn run(self, client: &Client) -> Result<Comparison, AdminError> {
        let at = stamp_of(client, &self.bucket, &self.at).await?;
        let after = match (after(self.cursor.as_deref())?, self.after) {
            (ListAfter::Start, Some(name)) => ListAfter::Name(name),
            (after, _) => after,
        };
        let (delimiter, limit) = (self.delimiter.filter(|delimiter| !delimiter.is_empty()), self.limit.of_page());
        let request = ListRequest { bucket: self.bucket, prefix: self.prefix, delimiter, after, limit, at: None };
        let page = client.compare_with_past(request, at).await?;
        let names = page.names.into_iter().map(|(name, both)| ComparedName {
            name,
            then: both.then.map(ListedRecord::from),
            now: both.now.map(ListedRecord::from),
        });
        Ok(Comparison { names: names.collect(), cursor: page.next.map(|next| write_cursor(&next, "")) })
    }
}

/// One page of names of both times. It can be empty and yet have a cursor.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct Comparison {
    /// In their order.
    pub names: Vec<ComparedName>,
    /// Pass it as cursor to continue. `null`: this was the last page.
    pub cursor: Option<String>,
}

/// A key or a common prefix.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct ComparedName {
    /// The key or the prefix.
    pub name: String,
    /// What was there. `null`: nothing.
    pub then: Option<ListedRecord>,
    /// What is there. `null`: nothing.
    pub now: Option<ListedRecord>,
}

/// A file. Of a common prefix all fields are `null`.
#[derive(Clone, Debug, Default, Serialize, JsonSchema)]
#[schemars(rename = "Listed")]
pub struct ListedRecord {
    /// Its bytes.
    pub size: Option<u64>,
    /// Its ETag.
    pub etag: Option<String>,
    /// When it was stored.
    pub modified: Option<String>,
}

impl From<Listed> for ListedRecord {
    fn from(listed: Listed) -> ListedRecord {
        let Listed::File(file) = listed else { return ListedRecord::default() };
        ListedRecord {
            size: Some(file.length),
            etag: Some(file.tags.native()),
            modified: Some(moment(file.stamp.ms())),
        }
    }
}
