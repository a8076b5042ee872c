//! CopyObject: what is asked for, in the words of S3.

use super::dto::{self, Sums, with_sums};
use super::encryption;
use super::error::{self, error, precondition_failed};
use super::lifecycle;
use super::lock;
use super::put::write_refused;
use super::service::{Answer, Caller};
use super::tagging;
use super::unsupported;
use crate::checksum::Algorithm;
use crate::conditions::ConditionHeaders;
use crate::copy::{CopyError, CopyOutcome, ObjectCopy};
use crate::sse::EncryptionRequest;
use cairn_common::bucket::Tags;
use cairn_common::file::Attributes;
use http::HeaderMap;
use s3s::dto::{CopyObjectInput, CopyObjectOutput, CopyObjectResult, MetadataDirective, TaggingDirective};
use s3s::{S3Error, S3ErrorCode, S3Response, S3Result};

/// Makes a new version of an object with the bytes of another.
pub(crate) async fn copy_object(caller: &Caller, input: CopyObjectInput) -> Answer<CopyObjectOutput> {
    let to = dto::path(&input.bucket, &input.key)?;
    let (from, version) = dto::source(&input.copy_source)?;
    caller.must_read(&from, version).await?;
    let ((wish, system), source_key) = (unsupported::wishes(caller, &to).await?, encryption::source_key(caller)?);
    let attributes = replaced(&input, &caller.headers)?;
    let tags = replaced_tags(&input, &caller.headers)?;
    let lock = lock::of_headers(&caller.headers)?;
    let same = attributes.is_none() && tags.is_none() && matches!(wish, EncryptionRequest::BucketDefault);
    let same = same && system.redirect.is_none();
    if from == to && version.is_none() && same && input.storage_class.is_none() {
        let message = "This copy request is illegal because it is trying to copy an object to itself without changing the \
                       object's metadata, storage class, website redirect location or encryption attributes";
        return Err(error(S3ErrorCode::InvalidRequest, message));
    }
    let algorithm = input.checksum_algorithm.as_ref().map(|name| algorithm(name.as_str())).transpose()?;
    let copy = ObjectCopy {
        version: version.into(),
        lock,
        from_condition: ConditionHeaders::COPY_SOURCE.of_read(&caller.headers).map_err(error::tags)?,
        condition: ConditionHeaders::S3.of_write(&caller.headers).map_err(error::tags)?,
        attributes,
        system: Some(system),
        tags,
        algorithm,
        wish,
        source_key,
        ..ObjectCopy::new(from, to)
    };
    let CopyOutcome { committed, checksums, source_version, encryption } =
        match copy.run(&caller.features.keyring, &caller.client).await {
            Ok(copied) => copied,
            Err(problem) => return Err(refused(caller, &copy, problem).await),
        };
    let sums = Sums::of(&checksums);
    let result = with_sums!(CopyObjectResult {
        sums,
        checksum_type: sums.kind,
        e_tag: Some(dto::tag(&committed.tags)),
        last_modified: Some(dto::time(committed.stamp)),
    });
    let output = CopyObjectOutput {
        copy_object_result: Some(result),
        copy_source_version_id: dto::version_id(source_version),
        expiration: lifecycle::expiration_of(caller, &copy.to, &committed).await,
        version_id: dto::made(committed.version),
        ..CopyObjectOutput::default()
    };
    Ok(S3Response::with_headers(output, encryption::shown_of(encryption.as_ref(), &copy.wish)))
}

async fn refused(caller: &Caller, copy: &ObjectCopy, problem: CopyError) -> S3Error {
    match problem {
        CopyError::Condition => precondition_failed(),
        CopyError::Client(problem) => error::operation(problem),
        CopyError::Open(problem) => error::open(problem),
        CopyError::Put(problem) => {
            write_refused(&caller.client, &copy.to, copy.condition.if_match.is_some(), problem).await
        }
    }
}

/// A checksum algorithm by its name.
pub(crate) fn algorithm(name: &str) -> S3Result<Algorithm> {
    let unknown = || error(S3ErrorCode::InvalidRequest, "The checksum algorithm is not known");
    Algorithm::from_name(name).ok_or_else(unknown)
}

/// What the copy gets instead of what its source has, if anything.
fn replaced(input: &CopyObjectInput, headers: &HeaderMap) -> S3Result<Option<Attributes>> {
    let attributes = match input.metadata_directive.as_ref().map(MetadataDirective::as_str) {
        None | Some(MetadataDirective::COPY) => return Ok(None),
        Some(MetadataDirective::REPLACE) => dto::attributes(headers, input.metadata.clone())?,
        Some(other) => {
            let message = "The metadata directive must be COPY or REPLACE";
            return Err(error::argument("x-amz-metadata-directive", other, message));
        }
    };
    attributes.check().map_err(error::attributes)?;
    Ok(Some(attributes))
}

/// The tags that the copy gets instead of those of its source, if any.
fn replaced_tags(input: &CopyObjectInput, headers: &HeaderMap) -> S3Result<Option<Tags>> {
    match input.tagging_directive.as_ref().map(TaggingDirective::as_str) {
        None | Some(TaggingDirective::COPY) => Ok(None),
        Some(TaggingDirective::REPLACE) => tagging::of_headers(headers).map(Some),
        Some(other) => {
            let message = "The tagging directive must be COPY or REPLACE";
            Err(error::argument("x-amz-tagging-directive", other, message))
        }
    }
}
