//! Conversions between Cairn's types and those of the crate `object_store`.

use crate::store::{About, StoreError, time_of};
use ::object_store::path::Path;
use ::object_store::{Attribute, Attributes, Error, GetRange, ObjectMeta, PutResult, Result, TagSet};
use cairn_common::bucket::Tags;
use cairn_common::file::{self, ETagCondition, ETags, FileInfo};
use cairn_common::name::{BucketName, FilePath};
use cairn_common::wire::command::Committed;
use cairn_common::wire::master::{self, ListedFile};
use percent_encoding::percent_decode_str;
use std::time::{SystemTime, UNIX_EPOCH};

/// The store name in generic errors.
const STORE: &str = "Cairn";

/// The one storage class that there is, as S3 names it.
const STANDARD: &str = "STANDARD";

pub(super) fn generic(reason: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> Error {
    Error::Generic { store: STORE, source: reason.into() }
}

/// An error of this library about a file.
pub(super) fn refused(file: &FilePath, error: impl About) -> Error {
    named(file.key.to_string(), error.about(file))
}

/// An error of this library about a bucket.
pub(super) fn refused_all(bucket: &BucketName, error: impl About) -> Error {
    named(bucket.to_string(), error.about(bucket))
}

fn named(path: String, error: StoreError) -> Error {
    match &error {
        StoreError::NotFound { .. } => Error::NotFound { path, source: error.into() },
        StoreError::AlreadyExists { .. } => Error::AlreadyExists { path, source: error.into() },
        StoreError::Conflict { .. } => Error::Precondition { path, source: error.into() },
        StoreError::Denied { .. } => Error::PermissionDenied { path, source: error.into() },
        _ => generic(error),
    }
}

/// The ETag as S3 shows it, with its quotes.
pub(super) fn quoted(tags: &ETags) -> String {
    format!("\"{}\"", tags.s3())
}

pub(super) fn meta_of(location: Path, info: &FileInfo) -> ObjectMeta {
    ObjectMeta {
        location,
        last_modified: time_of(info.stamp).into(),
        size: info.length,
        e_tag: Some(quoted(&info.tags)),
        version: info.version.map(|version| version.to_string()),
    }
}

pub(super) fn entry_of(file: ListedFile) -> Result<ObjectMeta> {
    Ok(ObjectMeta {
        location: Path::parse(file.key.as_str())?,
        last_modified: time_of(file.stamp).into(),
        size: file.length,
        e_tag: Some(quoted(&file.tags)),
        version: None,
    })
}

pub(super) fn put_result(committed: &Committed) -> PutResult {
    PutResult {
        e_tag: Some(quoted(&committed.tags)),
        version: committed.version.map(|version| version.to_string()),
        extensions: Default::default(),
    }
}

pub(super) fn range_of(range: GetRange) -> Result<master::GetRange> {
    range.is_valid().map_err(generic)?;
    Ok(match range {
        GetRange::Bounded(range) => master::GetRange::FromTo(range.start, range.end),
        GetRange::Offset(start) => master::GetRange::From(start),
        GetRange::Suffix(length) => master::GetRange::Last(length),
    })
}

/// A list of ETags as in a conditional header.
pub(super) fn tags_of(list: &str) -> ETagCondition {
    if list.trim() == "*" {
        return ETagCondition::Any;
    }
    let bare = |tag: &str| tag.trim().trim_start_matches("W/").trim_matches('"').to_owned();
    ETagCondition::OneOf(list.split(',').map(bare).collect())
}

/// Milliseconds since 1970; none before.
pub(super) fn ms_of(time: impl Into<SystemTime>) -> u64 {
    let since = time.into().duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(since.as_millis()).unwrap_or(u64::MAX)
}

pub(super) fn stored_attributes(given: Attributes, tags: &TagSet) -> Result<file::Attributes> {
    let mut stored = file::Attributes { tags: labels(tags)?, ..file::Attributes::default() };
    for (attribute, value) in &given {
        let value = value.to_string();
        let place = match attribute {
            Attribute::ContentDisposition => &mut stored.content_disposition,
            Attribute::ContentEncoding => &mut stored.content_encoding,
            Attribute::ContentLanguage => &mut stored.content_language,
            Attribute::ContentType => &mut stored.content_type,
            Attribute::CacheControl => &mut stored.cache_control,
            Attribute::Metadata(name) => {
                stored.user.insert(name.to_ascii_lowercase(), value);
                continue;
            }
            Attribute::StorageClass if value == STANDARD => continue,
            other => return Err(Error::NotSupported { source: format!("attribute {other:?}: {value}").into() }),
        };
        *place = Some(value);
    }
    Ok(stored)
}

pub(super) fn attributes_of(stored: file::Attributes) -> Attributes {
    let headers = [
        (Attribute::ContentDisposition, stored.content_disposition),
        (Attribute::ContentEncoding, stored.content_encoding),
        (Attribute::ContentLanguage, stored.content_language),
        (Attribute::ContentType, stored.content_type),
        (Attribute::CacheControl, stored.cache_control),
    ];
    let headers = headers.into_iter().filter_map(|(attribute, value)| Some((attribute, value?)));
    let user = stored.user.into_iter().map(|(name, value)| (Attribute::Metadata(name.into()), value));
    headers.chain(user).collect()
}

/// The crate hands tags over as a query.
fn labels(tags: &TagSet) -> Result<Tags> {
    let text = |part: &str| {
        let decoded = percent_decode_str(&part.replace('+', " ")).decode_utf8().map(|text| text.into_owned());
        decoded.map_err(generic)
    };
    let pairs = tags.encoded().split('&').filter(|pair| !pair.is_empty());
    pairs
        .map(|pair| pair.split_once('=').unwrap_or((pair, "")))
        .map(|(name, value)| Ok((text(name)?, text(value)?)))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tags_come_out_as_they_were_put_in() {
        let mut tags = TagSet::default();
        tags.push("a b/ü+%", "=&x");
        tags.push("empty", "");
        let wanted = [("a b/ü+%", "=&x"), ("empty", "")];
        assert_eq!(labels(&tags).unwrap(), wanted.map(|(name, value)| (name.to_owned(), value.to_owned())).into());
        assert!(labels(&TagSet::default()).unwrap().is_empty());
    }

    #[test]
    fn conditions_are_read_as_headers_have_them() {
        let one_of = |tags: &[&str]| ETagCondition::OneOf(tags.iter().map(|tag| (*tag).to_owned()).collect());
        assert_eq!(tags_of(" * "), ETagCondition::Any);
        assert_eq!(tags_of("\"a\", W/\"b\",c"), one_of(&["a", "b", "c"]));
    }
}
