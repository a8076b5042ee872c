//! Results that more than one verb prints.

use crate::context::CommandContext;
use crate::failure::Failure;
use crate::gateway_client::StoredFile;
use crate::output::OutputRecord;
use crate::units::{moment, printable, size};
use cairn_common::file::FileInfo;
use cairn_common::name::FilePath;
use cairn_common::wire::command::Committed;
use cairn_common::wire::master::{BucketInfo, ListedFile};
use serde::Serialize;
use std::collections::BTreeMap;

/// Shown instead of the counts of a bucket that this key may see only in part.
const HIDDEN: &str = "hidden";

/// The cell of a count of a bucket.
pub(super) fn count_cell(hidden: bool, count: impl ToString) -> String {
    if hidden { HIDDEN.to_owned() } else { count.to_string() }
}

/// Explains [`HIDDEN`] if the output has it.
pub(super) fn explain_hidden(session: &CommandContext, hidden: bool) {
    if hidden {
        session.out.note("hidden: how much is in a bucket is shown to keys that may list all of it");
    }
}

/// A bucket.
#[derive(Serialize)]
pub(super) struct BucketRecord {
    bucket: String,
    /// Whether this key is not shown the counts: then all of them are 0.
    pub(super) usage_hidden: bool,
    files: u64,
    bytes: u64,
    uploads: u64,
    pending_bytes: u64,
    replicas: u8,
    replicas_follow: bool,
    created: String,
}

impl From<BucketInfo> for BucketRecord {
    fn from(info: BucketInfo) -> BucketRecord {
        BucketRecord {
            bucket: info.name.to_string(),
            usage_hidden: info.usage.visible().is_none(),
            files: info.usage.files,
            bytes: info.usage.bytes,
            uploads: info.usage.uploads,
            pending_bytes: info.usage.pending_bytes,
            replicas: info.replicas,
            replicas_follow: info.replicas_follow,
            created: moment(info.created.ms()),
        }
    }
}

impl OutputRecord for BucketRecord {
    const KIND: &'static str = "bucket";
    const COLUMNS: &'static str = "CREATED, >FILES, >SIZE, >COPIES, >UPLOADS, >PENDING, BUCKET";

    fn cells(&self, exact: bool) -> Vec<String> {
        vec![
            self.created.clone(),
            count_cell(self.usage_hidden, self.files),
            count_cell(self.usage_hidden, size(self.bytes, exact)),
            self.replicas.to_string(),
            count_cell(self.usage_hidden, self.uploads),
            count_cell(self.usage_hidden, size(self.pending_bytes, exact)),
            self.bucket.clone(),
        ]
    }
}

/// A file in a listing.
#[derive(Serialize)]
pub(super) struct ListedRecord {
    path: String,
    size: u64,
    modified: String,
    version: u64,
    etag: String,
    s3_etag: String,
    #[serde(skip)]
    key: String,
}

impl ListedRecord {
    pub(super) fn new(path: String, file: ListedFile) -> ListedRecord {
        ListedRecord {
            path,
            size: file.length,
            modified: moment(file.stamp.ms()),
            version: file.stamp.0,
            etag: file.tags.native(),
            s3_etag: file.tags.s3(),
            key: file.key.into(),
        }
    }
}

impl OutputRecord for ListedRecord {
    const KIND: &'static str = "file";
    const COLUMNS: &'static str = "MODIFIED, >SIZE, KEY";

    fn cells(&self, exact: bool) -> Vec<String> {
        vec![self.modified.clone(), size(self.size, exact), printable(&self.key)]
    }
}

/// Everything about a file.
#[derive(Serialize)]
pub(super) struct FileRecord {
    path: String,
    size: u64,
    modified: String,
    version: u64,
    etag: String,
    s3_etag: String,
    content_type: Option<String>,
    content_encoding: Option<String>,
    content_language: Option<String>,
    content_disposition: Option<String>,
    cache_control: Option<String>,
    expires: Option<String>,
    metadata: BTreeMap<String, String>,
    checksums: BTreeMap<String, String>,
    /// It has a chunk that the masters have noted as lost. `false` would be no proof of the contrary, so it is left out.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    damaged: bool,
}

impl FileRecord {
    pub(super) fn new(path: String, info: FileInfo) -> FileRecord {
        let attributes = info.attributes;
        let checksums = attributes.checksums.into_iter().map(|(name, checksum)| {
            let parts = checksum.parts.map(|parts| format!("-{parts}")).unwrap_or_default();
            (name, format!("{}{parts}", hex::encode(checksum.value)))
        });
        FileRecord {
            path,
            size: info.length,
            modified: moment(info.stamp.ms()),
            version: info.stamp.0,
            etag: info.tags.native(),
            s3_etag: info.tags.s3(),
            content_type: attributes.content_type,
            content_encoding: attributes.content_encoding,
            content_language: attributes.content_language,
            content_disposition: attributes.content_disposition,
            cache_control: attributes.cache_control,
            expires: attributes.expires,
            metadata: attributes.user,
            checksums: checksums.collect(),
            damaged: info.damaged,
        }
    }
}

impl OutputRecord for FileRecord {
    const KIND: &'static str = "stat";
    const COLUMNS: &'static str = "PATH, >SIZE, MODIFIED, VERSION, ETAG, S3-ETAG, CONTENT-TYPE, METADATA, CHECKSUMS";

    fn cells(&self, exact: bool) -> Vec<String> {
        let list = |map: &BTreeMap<String, String>| {
            let pairs = map.iter().map(|(name, value)| printable(&format!("{name}={value}")));
            pairs.collect::<Vec<_>>().join(" ")
        };
        vec![
            printable(&self.path),
            size(self.size, exact),
            self.modified.clone(),
            self.version.to_string(),
            self.etag.clone(),
            self.s3_etag.clone(),
            printable(self.content_type.as_deref().unwrap_or("-")),
            list(&self.metadata),
            list(&self.checksums),
        ]
    }
}

/// What was done to one item.
#[derive(Serialize)]
pub(super) struct ActionRecord {
    /// Which verb did it; its `type`.
    #[serde(skip)]
    pub(super) verb: &'static str,
    /// Where it comes from: a path or an address; absent for removals.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) source: Option<String>,
    /// What was made, changed or removed.
    pub(super) path: String,
    /// Its length, in bytes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) size: Option<u64>,
    /// Bytes of it that were there before and were not moved.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) found: Option<u64>,
    /// Its native ETag.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) etag: Option<String>,
    /// Its version.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) version: Option<u64>,
    /// Durable replicas of its least replicated chunk.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) replicas_durable: Option<u8>,
    /// Whether nothing was done because of `--dry-run`.
    pub(super) dry_run: bool,
}

impl ActionRecord {
    /// Something that has only a name.
    pub(super) fn of(verb: &'static str, path: impl ToString) -> ActionRecord {
        let path = path.to_string();
        ActionRecord {
            verb,
            source: None,
            path,
            size: None,
            found: None,
            etag: None,
            version: None,
            replicas_durable: None,
            dry_run: false,
        }
    }

    /// Something that came from somewhere.
    pub(super) fn from(
        verb: &'static str,
        source: impl ToString,
        path: impl ToString,
        size: Option<u64>,
    ) -> ActionRecord {
        ActionRecord { source: Some(source.to_string()), size, ..ActionRecord::of(verb, path) }
    }

    /// Prints it, where every item is wanted.
    pub(super) fn print(mut self, session: &CommandContext) -> Result<(), Failure> {
        if session.dry_run {
            // What would be made has none of them yet.
            self =
                ActionRecord { found: None, etag: None, version: None, replicas_durable: None, dry_run: true, ..self };
        }
        session.out.action(&self, session.dry_run)
    }

    /// With the version that was read.
    pub(super) fn version(self, info: &FileInfo) -> ActionRecord {
        ActionRecord { etag: Some(info.tags.native()), version: Some(info.stamp.0), ..self }
    }

    /// With what the masters said about the new version.
    pub(super) fn committed(self, committed: &Committed) -> ActionRecord {
        self.stored(committed.length, committed.into())
    }

    /// With what masters or a gateway said about the new version.
    pub(super) fn stored(self, length: u64, receipt: StoredFile) -> ActionRecord {
        let StoredFile { etag, version, replicas_durable } = receipt;
        ActionRecord { size: Some(length), etag: Some(etag), version, replicas_durable, ..self }
    }
}

impl OutputRecord for ActionRecord {
    const KIND: &'static str = "action";
    const COLUMNS: &'static str = "DONE, >SIZE, PATH, FROM";

    fn kind(&self) -> &'static str {
        self.verb
    }

    fn cells(&self, exact: bool) -> Vec<String> {
        let done = if self.dry_run { format!("would {}", self.verb) } else { self.verb.to_owned() };
        let bytes = self.size.map_or_else(|| "-".to_owned(), |bytes| size(bytes, exact));
        vec![done, bytes, printable(&self.path), printable(self.source.as_deref().unwrap_or("-"))]
    }
}

/// The address of a file, with the profile it was named under.
pub(super) fn address(profile: Option<&str>, path: &FilePath) -> String {
    let profile = profile.map(|profile| format!("{profile}@")).unwrap_or_default();
    format!("cairn://{profile}{path}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use cairn_common::bucket::BucketSettings;
    use cairn_common::ids::{BucketId, Stamp, TenantId};
    use cairn_common::name::BucketName;
    use cairn_common::wire::master::Usage;

    #[test]
    fn counts_that_a_key_may_not_see_are_not_shown_as_none() {
        let record = |usage| {
            BucketRecord::from(BucketInfo {
                name: BucketName::new("photos").unwrap(),
                id: BucketId(1),
                tenant: TenantId(1),
                created: Stamp(0),
                replicas: 3,
                replicas_follow: true,
                usage,
                settings: BucketSettings::default(),
            })
        };
        let (hidden, empty) = (record(Usage::HIDDEN), record(Usage::default()));
        assert_eq!(hidden.cells(true)[1..], ["hidden", "hidden", "3", "hidden", "hidden", "photos"]);
        assert_eq!(empty.cells(true)[1..], ["0", "0", "3", "0", "0", "photos"]);
        let json = |record: &BucketRecord| serde_json::to_value(record).unwrap();
        assert_eq!((&json(&hidden)["usage_hidden"], &json(&hidden)["files"]), (&true.into(), &0.into()));
        assert_eq!(json(&empty)["usage_hidden"], false);
    }
}
