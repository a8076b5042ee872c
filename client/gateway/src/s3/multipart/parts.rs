//! Parts: upload, copy, list.

use super::{RequestedChecksum, initiator, reference};
use crate::checksum::Algorithm;
use crate::conditions::ConditionHeaders;
use crate::s3::dto::{self, Sums, with_sums};
use crate::s3::encryption;
use crate::s3::error::{self, error};
use crate::s3::get::{signed, with_version};
use crate::s3::lifecycle;
use crate::s3::list::{limit, shown_limit};
use crate::s3::put::chunking;
use crate::s3::service::{Answer, Caller};
use crate::sse::{self, CustomerKey, KeyError, ObjectKey, OpenOutcome};
use crate::upload::{BodyInspector, ExpectedChecksum, ExpectedDigests};
use cairn_client::{Encryptor, GetError, GetOptions, PutOptions, StreamSource};
use cairn_common::encryption::Encryption;
use cairn_common::file::Condition;
use cairn_common::limits::PARTS_MAX;
use cairn_common::name::FilePath;
use cairn_common::version::VersionId;
use cairn_common::wire::command::{MultipartRef, Refusal};
use cairn_common::wire::master::{GetRange, MasterError, PartInfo, PartsPage};
use s3s::dto::{
    ChecksumAlgorithm, CopyPartResult, ETag, ListPartsInput, ListPartsOutput, Part, Range, StorageClass,
    UploadPartCopyInput, UploadPartCopyOutput, UploadPartInput, UploadPartOutput,
};
use s3s::{S3ErrorCode, S3Response, S3Result};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Stores a part, or replaces the one of that number.
pub(crate) async fn upload_part(caller: &Caller, input: UploadPartInput) -> Answer<UploadPartOutput> {
    let upload = reference(dto::path(&input.bucket, &input.key)?, &input.upload_id)?;
    let customer = encryption::key(caller)?;
    let number = number(input.part_number)?;
    // Also checks that the upload exists before anything of the part is received.
    let (wanted, encryption) = begun(caller, &upload, number).await?;
    let sealer = sealer(caller, encryption.as_ref(), customer.as_ref()).await?;
    let arrival = caller.arrival()?;
    if let (Some(wanted), Some(stated)) = (wanted, arrival.stated())
        && wanted.algorithm != stated
    {
        let (wanted, stated) = (wanted.algorithm.name(), stated.name());
        let message = format!("The upload was begun with the checksum algorithm {wanted}; the part came with {stated}");
        return Err(error(S3ErrorCode::InvalidRequest, message));
    }
    let body = arrival.open(caller.secret(), wanted.map_or(Algorithm::Crc64Nvme, |wanted| wanted.algorithm))?;
    let options = PutOptions {
        chunking: Some(chunking(&caller.client)),
        length: Some(body.length),
        inspector: Some(Box::new(body.inspector)),
        sealer,
        ..PutOptions::default()
    };
    let part = caller.client.put_part(&upload, number, body.body, options).await.map_err(error::put)?;
    let sums = Sums::of(&part.checksums);
    let output = with_sums!(UploadPartOutput { sums, e_tag: Some(tag(&part)), ..UploadPartOutput::default() });
    Ok(S3Response::with_headers(output, encryption::shown(encryption.as_ref(), customer.as_ref())))
}

/// Makes a part of bytes of another object: by reference, unless the upload wants a checksum, which must be computed, or the
/// object is a small one that the masters keep themselves.
pub(crate) async fn upload_part_copy(caller: &Caller, input: UploadPartCopyInput) -> Answer<UploadPartCopyOutput> {
    let upload = reference(dto::path(&input.bucket, &input.key)?, &input.upload_id)?;
    let (from, version) = dto::source(&input.copy_source)?;
    caller.must_read(&from, version).await?;
    let (customer, source_key) = (encryption::key(caller)?, encryption::source_key(caller)?);
    let number = number(input.part_number)?;
    let range = input.copy_source_range.as_deref().map(source_range).transpose()?;
    let condition = ConditionHeaders::COPY_SOURCE.of_read(&caller.headers).map_err(error::tags)?;
    let (wanted, encryption) = begun(caller, &upload, number).await?;
    let keys = Keys { encryption: encryption.as_ref(), customer: customer.as_ref(), source: source_key.as_ref() };
    let source = ((&from, version), condition, range);
    let copy = async {
        match wanted {
            // What says how its source is encrypted must be right, which only who opens it finds out.
            None if encryption.is_none() && source_key.is_none() => refer(caller, &upload, number, source, keys).await,
            wanted => {
                let algorithm = wanted.map_or(Algorithm::Crc64Nvme, |wanted| wanted.algorithm);
                stream(caller, &upload, number, source, algorithm, keys).await
            }
        }
    };
    let (part, copy_source_version_id) = with_version(caller, &from, version, copy).await?;
    let sums = Sums::of(&part.checksums);
    let result =
        with_sums!(CopyPartResult { sums, e_tag: Some(tag(&part)), last_modified: Some(dto::time(part.stamp)) });
    let copy_part_result = Some(result);
    let output = UploadPartCopyOutput { copy_part_result, copy_source_version_id, ..Default::default() };
    Ok(S3Response::with_headers(output, encryption::shown(encryption.as_ref(), customer.as_ref())))
}

/// What a part is made of: a version of an object, on a condition, and which of its bytes.
type PartSource<'a> = ((&'a FilePath, Option<VersionId>), Condition, Option<(u64, u64)>);

/// What a part, and what it is made of, are encrypted with.
#[derive(Clone, Copy)]
struct Keys<'a> {
    /// Of the upload.
    encryption: Option<&'a Encryption>,
    /// The customer's key of the upload.
    customer: Option<&'a CustomerKey>,
    /// That of the source.
    source: Option<&'a CustomerKey>,
}

/// Makes a part by reference, or of the bytes where there is nothing to refer to.
async fn refer(
    caller: &Caller,
    upload: &MultipartRef,
    number: u32,
    source: PartSource<'_>,
    keys: Keys<'_>,
) -> S3Result<PartInfo> {
    let (from, condition, range) = source;
    match caller.client.copy_part(upload, number, from, condition.clone(), range).await {
        Err(cairn_client::Error::Master(MasterError::Refused(
            Refusal::SourceInline(_) | Refusal::WrongDomain | Refusal::Encrypted(_),
        ))) => stream(caller, upload, number, (from, condition, range), Algorithm::Crc64Nvme, keys).await,
        copied => copied.map_err(error::operation),
    }
}

/// Reads bytes of an object and stores them as a part.
async fn stream(
    caller: &Caller,
    upload: &MultipartRef,
    number: u32,
    ((from, version), condition, range): PartSource<'_>,
    algorithm: Algorithm,
    keys: Keys<'_>,
) -> S3Result<PartInfo> {
    let wanted = range.map_or(GetRange::All, |(start, end)| GetRange::FromTo(start, end));
    let options = GetOptions { range: wanted, version: version.into(), condition, sealed: true };
    let opened = sse::open(&caller.features.keyring, &caller.client, from, options, keys.source).await;
    let reader = match opened.map_err(error::open)? {
        OpenOutcome::File(reader) => reader,
        OpenOutcome::NotModified(_) => return Err(error::precondition_failed()),
    };
    let (start, end) = reader.range();
    if range.is_some_and(|range| range != (start, end)) {
        return Err(error::get(GetError::Unsatisfiable { length: reader.info().length }));
    }
    let expected = ExpectedDigests {
        checksums: BTreeMap::from([(algorithm, ExpectedChecksum::Unstated)]),
        ..ExpectedDigests::default()
    };
    let options = PutOptions {
        chunking: Some(chunking(&caller.client)),
        length: Some(end - start),
        inspector: Some(Box::new(BodyInspector::new(expected, Arc::default()))),
        sealer: sealer(caller, keys.encryption, keys.customer).await?,
        ..PutOptions::default()
    };
    caller.client.put_part(upload, number, StreamSource(reader), options).await.map_err(error::put)
}

/// The parts of an upload, a page of them.
pub(crate) async fn list_parts(caller: &Caller, input: ListPartsInput) -> Answer<ListPartsOutput> {
    let upload = reference(dto::path(&input.bucket, &input.key)?, &input.upload_id)?;
    let after = input.part_number_marker.unwrap_or_default();
    let negative = |_| error::argument("part-number-marker", &after.to_string(), "A part number is not negative");
    let after = u32::try_from(after).map_err(negative)?;
    let limit = limit("max-parts", input.max_parts)?;
    let (client, noted) = caller.client.noting_details();
    // To the masters 0 means all.
    let page = client.parts(&upload, after, limit.max(1)).await.map_err(error::operation)?;
    let page = if limit == 0 { PartsPage { parts: Vec::new(), more: false, ..page } } else { page };
    let details = caller.details(noted.take());
    let (owner, class) = details.of(&upload.path.key, upload.upload.0);
    let wanted = RequestedChecksum::stored(page.checksum.as_ref());
    let headers = lifecycle::abortion(&caller.features.context, &upload).await;
    let last = page.parts.last().and_then(|part| i32::try_from(part.number).ok());
    let output = ListPartsOutput {
        bucket: Some(input.bucket),
        checksum_algorithm: wanted.map(|wanted| ChecksumAlgorithm::from_static(wanted.algorithm.name())),
        checksum_type: wanted.map(RequestedChecksum::kind),
        initiator: Some(initiator(owner)),
        is_truncated: Some(page.more),
        key: Some(input.key),
        max_parts: Some(shown_limit(input.max_parts)),
        next_part_number_marker: last,
        owner: Some(dto::owner(owner)),
        part_number_marker: Some(input.part_number_marker.unwrap_or_default()),
        parts: Some(page.parts.into_iter().map(part).collect::<S3Result<_>>()?),
        storage_class: Some(StorageClass::from_static(dto::class(class))),
        upload_id: Some(input.upload_id),
        ..ListPartsOutput::default()
    };
    Ok(S3Response::with_headers(output, headers))
}

fn part(info: PartInfo) -> S3Result<Part> {
    let sums = Sums::of(&info.checksums);
    Ok(with_sums!(Part {
        sums,
        e_tag: Some(tag(&info)),
        last_modified: Some(dto::time(info.stamp)),
        part_number: i32::try_from(info.number).ok(),
        size: Some(signed(info.length)?),
    }))
}

fn tag(part: &PartInfo) -> ETag {
    ETag::Strong(hex::encode(part.md5))
}

/// The number of a part that is named.
pub(crate) fn number(given: i32) -> S3Result<u32> {
    let number = u32::try_from(given).ok().filter(|number| (1..=PARTS_MAX).contains(number));
    let message = "Part number must be an integer between 1 and 10000, inclusive";
    number.ok_or_else(|| error::argument("partNumber", &given.to_string(), message))
}

/// The checksum and the encryption that the upload was begun with.
async fn begun(
    caller: &Caller,
    upload: &MultipartRef,
    number: u32,
) -> S3Result<(Option<RequestedChecksum>, Option<Encryption>)> {
    let page = caller.client.parts(upload, number.saturating_sub(1), 1).await.map_err(error::operation)?;
    Ok((RequestedChecksum::stored(page.checksum.as_ref()), page.encryption))
}

/// What encrypts a part of an upload that was begun with this encryption.
async fn sealer(
    caller: &Caller,
    encryption: Option<&Encryption>,
    customer: Option<&CustomerKey>,
) -> S3Result<Option<Box<dyn Encryptor>>> {
    let key = key_of(caller, encryption, customer).await?;
    Ok(sse::part_sealer(&caller.features.keyring, key.as_ref()))
}

/// The key of an upload, with the customer's that came with a request about it.
pub(super) async fn key_of(
    caller: &Caller,
    encryption: Option<&Encryption>,
    customer: Option<&CustomerKey>,
) -> S3Result<Option<ObjectKey>> {
    ObjectKey::of(&caller.features.keyring, encryption, customer).await.map_err(|problem| match problem {
        KeyError::Missing => {
            let message = "The multipart upload initiate requested encryption. Subsequent part requests must include the \
                           appropriate encryption parameters.";
            error(S3ErrorCode::InvalidRequest, message)
        }
        // Nothing can be read with it: the caller learns what is wrong.
        KeyError::Wrong => {
            error(S3ErrorCode::InvalidRequest, "The provided encryption parameters did not match the ones used originally.")
        }
        problem => error::key(problem),
    })
}

/// `bytes=FIRST-LAST`, both stated; as the first byte and one past the last.
fn source_range(text: &str) -> S3Result<(u64, u64)> {
    match Range::parse(text) {
        Ok(Range::Int { first, last: Some(last) }) => Ok((first, last.saturating_add(1))),
        _ => {
            let message = "The x-amz-copy-source-range value must be of the form bytes=first-last";
            Err(error::argument("x-amz-copy-source-range", text, message))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn part_numbers_lie_between_1_and_10000() {
        assert_eq!(number(1).unwrap(), 1);
        assert_eq!(number(10_000).unwrap(), 10_000);
        for bad in [0, -1, 10_001, i32::MIN] {
            assert!(number(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn the_range_of_a_source_states_both_ends() {
        assert_eq!(source_range("bytes=0-4").unwrap(), (0, 5));
        for bad in ["bytes=0-", "bytes=-5", "0-4", "bytes=4-0", "bytes=0-1,2-3", ""] {
            assert!(source_range(bad).is_err(), "{bad}");
        }
    }
}
