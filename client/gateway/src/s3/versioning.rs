//! Versioning of buckets, and ListObjectVersions.
//!
//! Version ids are given out by the masters; clients hand them back as they are, and one that no master can have given out names
//! nothing.

use super::buckets::{look, set};
use super::dto;
use super::error::{self, error, unsupported};
use super::list::{Encoding, common_prefix, limit, prefixes, shown_delimiter, shown_limit};
use super::list_entries::ListEntries;
use super::service::{Answer, Caller};
use cairn_common::bucket::BucketChange;
use cairn_common::version::{VersionId, Versioning};
use cairn_common::wire::master::ListVersions;
use cairn_import::origin;
use s3s::dto::{
    BucketVersioningStatus, GetBucketVersioningInput, GetBucketVersioningOutput, ListObjectVersionsInput,
    ListObjectVersionsOutput, MFADelete, PutBucketVersioningInput, PutBucketVersioningOutput,
};
use s3s::{S3ErrorCode, S3Response, S3Result};

/// Whether a bucket keeps versions; nothing for one that never did.
pub(crate) async fn get(caller: &Caller, input: GetBucketVersioningInput) -> Answer<GetBucketVersioningOutput> {
    let info = look(caller, &input.bucket, input.expected_bucket_owner.as_deref()).await?;
    let status = match info.settings.versioning {
        Versioning::Off => None,
        Versioning::Enabled => Some(BucketVersioningStatus::ENABLED),
        Versioning::Suspended => Some(BucketVersioningStatus::SUSPENDED),
    };
    let status = status.map(BucketVersioningStatus::from_static);
    Ok(S3Response::new(GetBucketVersioningOutput { status, ..GetBucketVersioningOutput::default() }))
}

/// Has a bucket keep versions, or suspends that.
pub(crate) async fn put(caller: &Caller, input: PutBucketVersioningInput) -> Answer<PutBucketVersioningOutput> {
    let wanted = input.versioning_configuration;
    if wanted.mfa_delete.is_some_and(|mfa| mfa.as_str() == MFADelete::ENABLED) {
        return Err(unsupported("Multi-factor authentication"));
    }
    let versioning = match wanted.status.as_ref().map(BucketVersioningStatus::as_str) {
        Some(BucketVersioningStatus::ENABLED) => Versioning::Enabled,
        Some(BucketVersioningStatus::SUSPENDED) => Versioning::Suspended,
        _ => return Err(error(S3ErrorCode::MalformedXML, "The status of versioning is Enabled or Suspended")),
    };
    set(caller, &input.bucket, BucketChange { versioning: Some(versioning), ..BucketChange::default() }).await
}

/// All versions of a bucket, delete markers among them.
pub(crate) async fn list(caller: &Caller, input: ListObjectVersionsInput) -> Answer<ListObjectVersionsOutput> {
    let encoding = Encoding::parse(input.encoding_type.as_ref())?;
    let after = after(input.key_marker.as_deref(), input.version_id_marker.as_deref())?;
    let folded =
        after.as_ref().and_then(|(key, _)| common_prefix(key, input.prefix.as_deref(), input.delimiter.as_deref()));
    let request = ListVersions {
        bucket: dto::bucket(&input.bucket)?,
        prefix: input.prefix.clone().unwrap_or_default(),
        delimiter: input.delimiter.clone().filter(|delimiter| !delimiter.is_empty()),
        after: folded.map(|folded| (folded.to_owned(), None)).or(after),
        limit: limit("max-keys", input.max_keys)?,
    };
    let (client, noted) = caller.client.noting_details();
    let page = client.list_versions(request).await.map_err(error::operation)?;
    let (next_key_marker, next_version_id_marker) = match &page.next {
        None => (None, None),
        Some((key, id)) => (Some(encoding.name(key)), id.map(|id| id.to_string())),
    };
    let common_prefixes = Some(prefixes(&page.prefixes, encoding));
    let is_for_import = caller.headers.contains_key(origin::HEADER);
    let entries = ListEntries::of_versions(&page.versions, &caller.details(noted.take()), encoding, is_for_import);
    let output = ListObjectVersionsOutput {
        is_truncated: Some(next_key_marker.is_some()),
        next_key_marker,
        next_version_id_marker,
        common_prefixes,
        name: Some(input.bucket),
        prefix: Some(encoding.name(input.prefix.as_deref().unwrap_or_default())),
        key_marker: Some(encoding.name(input.key_marker.as_deref().unwrap_or_default())),
        version_id_marker: input.version_id_marker.or_else(|| Some(String::new())),
        max_keys: Some(shown_limit(input.max_keys)),
        delimiter: shown_delimiter(input.delimiter, encoding),
        encoding_type: input.encoding_type,
        ..ListObjectVersionsOutput::default()
    };
    Ok(entries.answer(output))
}

/// Where a page continues. A version marker counts only with its key marker.
fn after(key: Option<&str>, version: Option<&str>) -> S3Result<Option<(String, Option<VersionId>)>> {
    let key = key.filter(|key| !key.is_empty());
    let version = version.filter(|version| !version.is_empty());
    let Some(key) = key else {
        let message = "A version-id marker cannot be specified without a key marker.";
        return if version.is_some() { Err(error(S3ErrorCode::InvalidArgument, message)) } else { Ok(None) };
    };
    let version = version.map(|version| dto::version(Some(version))).transpose()?.flatten();
    Ok(Some((key.to_owned(), version)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_marker_of_a_version_needs_one_of_its_key() {
        assert_eq!(after(None, None).unwrap(), None);
        assert_eq!(after(Some(""), Some("")).unwrap(), None);
        assert_eq!(after(Some("k"), None).unwrap(), Some(("k".to_owned(), None)));
        assert_eq!(after(Some("k"), Some("null")).unwrap(), Some(("k".to_owned(), Some(VersionId::Null))));
        assert!(after(None, Some("null")).is_err() && after(Some("k"), Some("nonsense")).is_err());
    }
}
