//! Conversions between `s3s` types and ours: names, times, conditions, attributes, checksums.

use super::error::{self, denied, error, unsupported};
use super::{lock, tagging, unsupported};
use crate::checksum::{Algorithm, encode};
use crate::ownership::owner_id;
use cairn_common::file::{Attributes, Checksum, ETags, FileInfo, PartChecksums};
use cairn_common::ids::{Stamp, TenantId};
use cairn_common::name::{BucketName, FilePath};
use cairn_common::system_attributes::{STANDARD_CLASS, SystemAttributes, storage_class};
use cairn_common::version::VersionId;
use http::{HeaderMap, HeaderName, HeaderValue, header};
use s3s::dto::{ChecksumType, CopySource, ETag, Metadata, Owner, Timestamp};
use s3s::{S3ErrorCode, S3Result};
use std::collections::BTreeMap;
use std::time::{Duration, UNIX_EPOCH};

/// What S3 answers for a file that came without a type.
pub(crate) const DEFAULT_TYPE: &str = "binary/octet-stream";

/// A bucket's name.
pub(crate) fn bucket(name: &str) -> S3Result<BucketName> {
    BucketName::new(name).map_err(|problem| error::name(&problem))
}

/// A file's path.
pub(crate) fn path(bucket: &str, key: &str) -> S3Result<FilePath> {
    FilePath::new(bucket, key).map_err(|problem| error::name(&problem))
}

/// The file that a copy is made of, and which version of it.
pub(crate) fn source(source: &CopySource) -> S3Result<(FilePath, Option<VersionId>)> {
    match source {
        CopySource::Bucket { bucket, key, version_id } => Ok((path(bucket, key)?, version(version_id.as_deref())?)),
        CopySource::AccessPoint { .. } | CopySource::Outpost { .. } => Err(unsupported("A copy from an access point")),
    }
}

/// Which version is asked for; `None`: the current one.
pub(crate) fn version(id: Option<&str>) -> S3Result<Option<VersionId>> {
    let invalid = |_| error::argument("versionId", id.unwrap_or_default(), "Invalid version id specified");
    id.map(str::parse).transpose().map_err(invalid)
}

/// The id of a version, as answers have it.
pub(crate) fn version_id(version: Option<VersionId>) -> Option<String> {
    version.map(|version| version.to_string())
}

/// The same as a header.
pub(crate) fn version_header(version: Option<VersionId>) -> Option<(HeaderName, HeaderValue)> {
    answer_header("x-amz-version-id", version_id(version))
}

/// A header of an answer, if it has a value that a header can have. `name` is in lower case.
pub(crate) fn answer_header(name: &'static str, value: Option<String>) -> Option<(HeaderName, HeaderValue)> {
    let value = HeaderValue::try_from(value?.into_bytes()).ok()?;
    Some((HeaderName::from_static(name), value))
}

/// The id of a version that was made. S3 does not name those that replace each other.
pub(crate) fn made(version: Option<VersionId>) -> Option<String> {
    version_id(version.filter(|version| *version != VersionId::Null))
}

/// When a version was made.
pub(crate) fn time(stamp: Stamp) -> Timestamp {
    time_ms(stamp.ms())
}

/// The last moment that S3 can write: the end of the year 9999.
const TIME_MAX_MS: u64 = 253_402_300_799_999;

/// Milliseconds since 1970 as a time, capped at the last one that S3 can write.
pub(crate) fn time_ms(ms: u64) -> Timestamp {
    (UNIX_EPOCH + Duration::from_millis(ms.min(TIME_MAX_MS))).into()
}

/// A time, in milliseconds since 1970.
pub(crate) fn milliseconds(time: Timestamp) -> S3Result<u64> {
    let nanos = time::OffsetDateTime::from(time).unix_timestamp_nanos();
    let outside = || error(S3ErrorCode::InvalidArgument, "The time is before 1970 or after the year 9999");
    u64::try_from(nanos / 1_000_000).ok().filter(|ms| *ms <= TIME_MAX_MS).ok_or_else(outside)
}

/// The tag that S3 shows.
pub(crate) fn tag(tags: &ETags) -> ETag {
    ETag::Strong(tags.s3())
}

/// The tenant that is meant by the id of an owner, or by the number of an account, as policies have it; of what is none: one that owns nothing.
pub(crate) fn tenant_of(owner: &str) -> TenantId {
    let is_number = owner.len() <= 12 && owner.bytes().all(|byte| byte.is_ascii_digit());
    let number = match owner.len() {
        64 => u32::from_str_radix(owner, 16).ok(),
        _ => owner.parse().ok().filter(|_| is_number),
    };
    TenantId(number.unwrap_or(0))
}

/// Whose a bucket must be, by the header `name`.
pub(crate) fn stated_owner(headers: &HeaderMap, name: &str) -> Option<TenantId> {
    let owner = headers.get(name).filter(|owner| !owner.is_empty())?;
    Some(tenant_of(owner.to_str().unwrap_or_default()))
}

/// Refuses a bucket that lacks the expected owner. A missing bucket has no owner.
pub(crate) fn must_own(stated: Option<TenantId>, owner: Option<TenantId>) -> S3Result<()> {
    if stated.is_none() || owner.is_none() || stated == owner { Ok(()) } else { Err(denied()) }
}

/// A tenant as the owner of something.
pub(crate) fn owner(tenant: TenantId) -> Owner {
    Owner { display_name: Some(format!("tenant-{}", tenant.0)), id: Some(owner_id(tenant)) }
}

/// `Content-Range` of bytes out of a file.
pub(crate) fn content_range((start, end): (u64, u64), length: u64) -> String {
    format!("bytes {start}-{}/{length}", end.saturating_sub(1))
}

/// What is stored with an object: headers as they were sent, without the framing that was taken off.
pub(crate) fn attributes(headers: &HeaderMap, metadata: Option<Metadata>) -> S3Result<Attributes> {
    let text = |name: HeaderName| {
        let value = headers.get(name)?;
        std::str::from_utf8(value.as_bytes()).ok().filter(|value| !value.is_empty()).map(str::to_owned)
    };
    let lower = |(name, value): (String, String)| (name.to_ascii_lowercase(), value);
    Ok(Attributes {
        content_type: text(header::CONTENT_TYPE),
        content_encoding: text(header::CONTENT_ENCODING).and_then(|encoding| without_framing(&encoding)),
        content_language: text(header::CONTENT_LANGUAGE),
        content_disposition: text(header::CONTENT_DISPOSITION),
        cache_control: text(header::CACHE_CONTROL),
        expires: text(header::EXPIRES),
        user: metadata.unwrap_or_default().into_iter().map(lower).collect(),
        checksums: BTreeMap::new(),
        tags: tagging::of_headers(headers)?,
        lock: lock::of_headers(headers)?,
        encryption: None,
    })
}

/// The same of an object of another store, by the headers that it is answered with. What cannot be kept here is left out.
pub(crate) fn stored_attributes(headers: &HeaderMap) -> (Attributes, SystemAttributes) {
    let metadata = headers.iter().filter_map(|(name, value)| {
        let name = name.as_str().strip_prefix("x-amz-meta-")?;
        Some((name.to_owned(), String::from_utf8_lossy(value.as_bytes()).into_owned()))
    });
    let system = unsupported::system_attributes(headers).unwrap_or_default();
    (attributes(headers, Some(metadata.collect())).unwrap_or_default(), system)
}

/// The name of a storage class in answers.
pub(crate) fn class(name: Option<&str>) -> &'static str {
    name.and_then(storage_class).unwrap_or(STANDARD_CLASS)
}

/// The codings of a representation, without `aws-chunked`, which is one of the transfer.
fn without_framing(encoding: &str) -> Option<String> {
    let codings = encoding.split(',').map(str::trim).filter(|coding| !coding.eq_ignore_ascii_case("aws-chunked"));
    let codings: Vec<&str> = codings.filter(|coding| !coding.is_empty()).collect();
    (!codings.is_empty()).then(|| codings.join(", "))
}

/// Checksums as the fields of many answers have them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Sums {
    pub(crate) crc32: Option<String>,
    pub(crate) crc32c: Option<String>,
    pub(crate) crc64nvme: Option<String>,
    pub(crate) sha1: Option<String>,
    pub(crate) sha256: Option<String>,
    /// Of all of them: S3 keeps one for an object.
    pub(crate) kind: Option<ChecksumType>,
}

impl Sums {
    pub(crate) fn of(checksums: &BTreeMap<String, Checksum>) -> Sums {
        let value = |algorithm: Algorithm| checksums.get(algorithm.name()).map(encode);
        let kind = |checksum: &Checksum| match checksum.parts {
            None => ChecksumType::FULL_OBJECT,
            Some(_) => ChecksumType::COMPOSITE,
        };
        Sums {
            crc32: value(Algorithm::Crc32),
            crc32c: value(Algorithm::Crc32c),
            crc64nvme: value(Algorithm::Crc64Nvme),
            sha1: value(Algorithm::Sha1),
            sha256: value(Algorithm::Sha256),
            kind: checksums.values().next().map(|checksum| ChecksumType::from_static(kind(checksum))),
        }
    }

    /// As the headers of an answer.
    pub(crate) fn into_headers(self) -> impl Iterator<Item = (HeaderName, HeaderValue)> {
        let values = [
            ("x-amz-checksum-crc32", self.crc32),
            ("x-amz-checksum-crc32c", self.crc32c),
            ("x-amz-checksum-crc64nvme", self.crc64nvme),
            ("x-amz-checksum-sha1", self.sha1),
            ("x-amz-checksum-sha256", self.sha256),
            ("x-amz-checksum-type", self.kind.map(|kind| kind.as_str().to_owned())),
        ];
        values.into_iter().filter_map(|(name, value)| answer_header(name, value))
    }

    /// Those of the part at `index` of a file's, if they are known; `None`: they are not.
    pub(crate) fn of_part(parts: &PartChecksums, index: usize, of: &FileInfo) -> Option<Sums> {
        let algorithm = Algorithm::from_name(&parts.algorithm)?;
        let value = parts.values.chunks_exact(algorithm.bytes()).nth(index)?.to_vec();
        let part = BTreeMap::from([(parts.algorithm.clone(), Checksum { value, parts: None })]);
        // The kind is that of the object, as S3 has it: the value of a part is always of all its bytes.
        Some(Sums { kind: Sums::of(&of.attributes.checksums).kind, ..Sums::of(&part) })
    }
}

/// An answer with the [`Sums`] that stand first in it in the fields that many have for them.
macro_rules! with_sums {
    ($answer:ident { $sums:ident, $($fields:tt)* }) => {
        $answer {
            checksum_crc32: $sums.crc32,
            checksum_crc32c: $sums.crc32c,
            checksum_crc64nvme: $sums.crc64nvme,
            checksum_sha1: $sums.sha1,
            checksum_sha256: $sums.sha256,
            checksum_md5: None,
            checksum_sha512: None,
            checksum_xxhash128: None,
            checksum_xxhash3: None,
            checksum_xxhash64: None,
            $($fields)*
        }
    };
}
pub(crate) use with_sums;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn aws_chunked_is_no_coding_of_the_object() {
        assert_eq!(without_framing("aws-chunked"), None);
        assert_eq!(without_framing("AWS-chunked,"), None);
        assert_eq!(without_framing("gzip"), Some("gzip".to_owned()));
        assert_eq!(without_framing("aws-chunked, gzip,br"), Some("gzip, br".to_owned()));
    }

    #[test]
    fn times_that_s3_cannot_write_are_refused_and_never_shown() {
        let parse = |text| Timestamp::parse(s3s::dto::TimestampFormat::DateTime, text).unwrap();
        assert_eq!(milliseconds(parse("9999-12-31T23:59:59.999Z")).unwrap(), TIME_MAX_MS);
        assert!(milliseconds(parse("9999-12-31T23:59:59-12:00")).is_err());
        assert_eq!(time_ms(u64::MAX), time_ms(TIME_MAX_MS));
    }

    #[test]
    fn an_owner_is_named_as_in_answers_and_as_in_policies() {
        for seven in [owner_id(TenantId(7)).as_str(), "000000000007", "7"] {
            assert_eq!(tenant_of(seven), TenantId(7), "{seven}");
        }
        for nobody in ["", "+7", "seven", "0000000000007", &"f".repeat(64)] {
            assert_eq!(tenant_of(nobody), TenantId(0), "{nobody}");
        }
    }

    #[test]
    fn ranges_are_half_open_inside() {
        assert_eq!(content_range((2, 5), 10), "bytes 2-4/10");
    }
}
