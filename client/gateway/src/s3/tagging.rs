//! Tags of objects and buckets. They mean nothing to Cairn; tools use them to account for costs or to find their own.
//!
//! The tags of an object belong to its version and go with its copies; changing them makes no new version.

use super::dto;
use super::error::{self, error};
use super::get::with_version;
use super::service::{Answer, Caller};
use super::settings;
use cairn_common::bucket::{Tags, check_bucket_tags, check_file_tags};
use cairn_common::file::AttributesError;
use cairn_common::name::FilePath;
use cairn_common::version::VersionId;
use http::HeaderMap;
use percent_encoding::percent_decode_str;
use s3s::dto::{
    DeleteObjectTaggingInput, DeleteObjectTaggingOutput, GetBucketTaggingInput, GetBucketTaggingOutput,
    GetObjectTaggingInput, GetObjectTaggingOutput, PutBucketTaggingInput, PutBucketTaggingOutput,
    PutObjectTaggingInput, PutObjectTaggingOutput, Tag, TagSet, Tagging,
};
use s3s::xml::{Deserialize as _, Deserializer};
use s3s::{S3Error, S3ErrorCode, S3Response, S3Result};

/// The tags of a new object, from its `x-amz-tagging` header: `NAME=VALUE&…`, in the encoding of forms.
pub(crate) fn of_headers(headers: &HeaderMap) -> S3Result<Tags> {
    let Some(value) = headers.get("x-amz-tagging") else { return Ok(Tags::new()) };
    let invalid = || invalid("The x-amz-tagging header is not NAME=VALUE&… in the encoding of forms");
    let text = value.to_str().map_err(|_| invalid())?;
    let decode = |text: &str| {
        let text = text.replace('+', " ");
        percent_decode_str(&text).decode_utf8().map(std::borrow::Cow::into_owned).map_err(|_| invalid())
    };
    let mut tags = Tags::new();
    for pair in text.split('&').filter(|pair| !pair.is_empty()) {
        let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
        add(&mut tags, decode(name)?, decode(value)?)?;
    }
    checked(tags)
}

/// The tags of a new object, from a document: the field of a form has one.
pub(crate) fn of_document(document: &str) -> S3Result<Tags> {
    let malformed = |_| error(S3ErrorCode::MalformedXML, "The field 'tagging' is not a Tagging document");
    let tagging = Tagging::deserialize(&mut Deserializer::new(document.as_bytes())).map_err(malformed)?;
    checked(read(tagging.tag_set)?)
}

/// How many tags an object has, as its answers say it: nothing for none.
pub(crate) fn count(tags: &Tags) -> Option<i32> {
    i32::try_from(tags.len()).ok().filter(|count| *count > 0)
}

/// The tags of an object.
pub(crate) async fn object(caller: &Caller, input: GetObjectTaggingInput) -> Answer<GetObjectTaggingOutput> {
    let version = dto::version(input.version_id.as_deref())?;
    let info = caller.stat_version(&dto::path(&input.bucket, &input.key)?, version).await?;
    let version_id = dto::version_id(info.version);
    Ok(S3Response::new(GetObjectTaggingOutput { tag_set: set(info.file.attributes.tags), version_id }))
}

/// Gives an object other tags.
pub(crate) async fn put_object(caller: &Caller, input: PutObjectTaggingInput) -> Answer<PutObjectTaggingOutput> {
    let version = dto::version(input.version_id.as_deref())?;
    let tags = checked(read(input.tagging.tag_set)?)?;
    let version_id = set_tags(caller, &dto::path(&input.bucket, &input.key)?, version, tags).await?;
    Ok(S3Response::new(PutObjectTaggingOutput { version_id }))
}

/// Takes all tags off an object.
pub(crate) async fn delete_object(
    caller: &Caller,
    input: DeleteObjectTaggingInput,
) -> Answer<DeleteObjectTaggingOutput> {
    let version = dto::version(input.version_id.as_deref())?;
    let version_id = set_tags(caller, &dto::path(&input.bucket, &input.key)?, version, Tags::new()).await?;
    Ok(S3Response::new(DeleteObjectTaggingOutput { version_id }))
}

/// Gives a version other tags; answers which one it was.
async fn set_tags(
    caller: &Caller,
    path: &FilePath,
    version: Option<VersionId>,
    tags: Tags,
) -> S3Result<Option<String>> {
    let set = async { caller.client.set_tags(path, version, tags).await.map_err(error::operation) };
    Ok(with_version(caller, path, version, set).await?.1)
}

/// The tags of a bucket; having none is an error.
pub(crate) async fn bucket(caller: &Caller, input: GetBucketTaggingInput) -> Answer<GetBucketTaggingOutput> {
    let tags: Tags = settings::get(caller, &input.bucket).await?;
    if tags.is_empty() {
        return Err(error(S3ErrorCode::NoSuchTagSet, "The TagSet does not exist"));
    }
    Ok(S3Response::new(GetBucketTaggingOutput { tag_set: set(tags) }))
}

/// Gives a bucket other tags.
pub(crate) async fn put_bucket(caller: &Caller, input: PutBucketTaggingInput) -> Answer<PutBucketTaggingOutput> {
    let tags = read(input.tagging.tag_set)?;
    check_bucket_tags(&tags).map_err(|problem| invalid(problem.to_string()))?;
    settings::put(caller, &input.bucket, tags).await
}

pub(crate) fn read(set: TagSet) -> S3Result<Tags> {
    let mut tags = Tags::new();
    for Tag { key, value } in set {
        let missing = || error(S3ErrorCode::MalformedXML, "A tag has a Key and a Value");
        add(&mut tags, key.ok_or_else(missing)?, value.ok_or_else(missing)?)?;
    }
    Ok(tags)
}

fn add(tags: &mut Tags, name: String, value: String) -> S3Result<()> {
    match tags.insert(name, value) {
        None => Ok(()),
        Some(_) => Err(invalid("Cannot provide multiple Tags with the same key")),
    }
}

fn checked(tags: Tags) -> S3Result<Tags> {
    match check_file_tags(&tags) {
        Ok(()) => Ok(tags),
        Err(problem) => Err(error::attributes(AttributesError::Tags(problem))),
    }
}

pub(crate) fn set(tags: Tags) -> TagSet {
    tags.into_iter().map(|(key, value)| Tag { key: Some(key), value: Some(value) }).collect()
}

fn invalid(message: impl Into<std::borrow::Cow<'static, str>>) -> S3Error {
    error(S3ErrorCode::InvalidTag, message)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn header(text: &str) -> S3Result<Tags> {
        let name = http::HeaderName::from_static("x-amz-tagging");
        of_headers(&HeaderMap::from_iter([(name, http::HeaderValue::from_str(text).unwrap())]))
    }

    #[test]
    fn a_header_has_tags_in_the_encoding_of_forms() {
        let tags = header("a+b=c%3Dd&e&f=%C3%A9").unwrap();
        let wanted = [("a b", "c=d"), ("e", ""), ("f", "é")];
        assert_eq!(tags, wanted.map(|(name, value)| (name.to_owned(), value.to_owned())).into());
        assert!(header("").unwrap().is_empty() && of_headers(&HeaderMap::new()).unwrap().is_empty());
        for bad in ["a=1&a=2", "=x", "a=%ff", &"k=v&".repeat(2), &format!("{}=x", "k".repeat(129))] {
            assert_eq!(header(bad).unwrap_err().code(), &S3ErrorCode::InvalidTag, "{bad}");
        }
    }
}
