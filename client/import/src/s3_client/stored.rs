//! The attributes that a store returns with an object, and what to send to another store to preserve them.

use super::S3Failure;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use cairn_common::file::S3ETag;
use cairn_common::system_attributes::{STORAGE_CLASS_HEADER, storage_class};
use http::HeaderMap;
use ring::digest::{SHA256, digest};
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

/// Names in lower case, with values.
pub type Headers = Vec<(String, String)>;
const MIB: u64 = 1 << 20;
/// Size of parts that are cut here, in bytes.
const PART_BYTES: u64 = 64 * MIB;
/// Smallest part but the last, in bytes. Some stores took smaller ones.
const PART_MIN_BYTES: u64 = 5 * MIB;
/// Most parts that an object can have.
const PARTS_MAX: u64 = 10_000;
/// Sizes that programs cut, in MiB, those of the most used first.
const USUAL_MIB: [u64; 14] = [8, 5, 16, 64, 10, 15, 32, 50, 100, 128, 20, 25, 256, 512];

/// What is stored with an object beside metadata, and goes along as it is.
const KEPT_HEADERS: [&str; 6] = [
    "content-type",
    "content-language",
    "content-disposition",
    "cache-control",
    "expires",
    "x-amz-website-redirect-location",
];

/// How long it is, in bytes.
pub fn length_of(headers: &HeaderMap) -> Result<u64, S3Failure> {
    let length = headers.get(http::header::CONTENT_LENGTH).and_then(|length| length.to_str().ok()?.parse().ok());
    length.ok_or_else(|| S3Failure::wrong("the old store does not say how long the object is"))
}

/// Its ETag without quotes; empty: there is none.
pub fn etag_of(headers: &HeaderMap) -> &str {
    let etag = headers.get(http::header::ETAG).and_then(|etag| etag.to_str().ok());
    etag.unwrap_or_default().trim_start_matches("W/").trim_matches('"')
}

/// An ETag of another store. One that is neither an MD5 nor made of those of parts becomes one that is as different.
pub fn parse_etag(text: &str) -> S3ETag {
    let text = text.trim().trim_start_matches("W/").trim_matches('"');
    let md5 = |digits: &str| hex::decode(digits).ok().and_then(|bytes| <[u8; 16]>::try_from(bytes).ok());
    let parts = text.split_once('-').and_then(|(digits, parts)| Some((md5(digits)?, parts.parse().ok()?)));
    match (md5(text), parts) {
        (Some(md5), _) => S3ETag::Md5(md5),
        (None, Some((md5, parts))) => S3ETag::Multipart(md5, parts),
        (None, None) => S3ETag::Md5(*digest(&SHA256, text.as_bytes()).as_ref().first_chunk().expect("it is longer")),
    }
}

/// Whether an answer was packed for its way, and so does not have the bytes that are stored.
pub(super) fn is_packed_on_the_way(headers: &HeaderMap) -> bool {
    let is_weak = headers.get(http::header::ETAG).is_some_and(|etag| etag.as_bytes().starts_with(b"W/"));
    let is_packed = headers.get(http::header::CONTENT_ENCODING).is_some_and(|coding| coding == "gzip");
    is_packed && (is_weak || !headers.contains_key(http::header::CONTENT_LENGTH))
}

/// Whether it has tags.
pub fn is_tagged(headers: &HeaderMap) -> bool {
    headers.get("x-amz-tagging-count").is_some_and(|count| count != "0")
}

/// The sizes of parts with which an object of so many bytes has so many parts, the most likely first; at least one. `None`: it had no parts.
pub fn part_sizes(length: u64, parts: Option<u64>) -> Vec<u64> {
    let count = parts.unwrap_or_else(|| length.div_ceil(PART_BYTES).min(PARTS_MAX)).max(1);
    let least = length.div_ceil(count).max(1);
    if count == 1 {
        return vec![least];
    }
    let fits = |bytes: &u64| length.div_ceil(*bytes) == count;
    // Programs take round sizes.
    let roundest = (0..=10).rev().map(|power| MIB << power).map(|unit| least.div_ceil(unit) * unit).find(fits);
    let roundest = roundest.unwrap_or(least);
    if parts.is_none() {
        return vec![roundest];
    }
    let mut sizes: Vec<u64> = USUAL_MIB.iter().map(|mib| mib * MIB).filter(fits).collect();
    if sizes.is_empty() || (roundest >= PART_MIN_BYTES && !sizes.contains(&roundest)) {
        sizes.push(roundest);
    }
    sizes
}

/// `Content-MD5` of an object whose ETag is its MD5: not where it is encrypted with keys of its own.
pub fn md5_of(headers: &HeaderMap) -> Option<String> {
    let text = |name: &str| headers.get(name).and_then(|value| value.to_str().ok());
    let encrypted = text("x-amz-server-side-encryption").is_some_and(|kind| kind != "AES256")
        || text("x-amz-server-side-encryption-customer-algorithm").is_some();
    let md5 = hex::decode(text("etag")?.trim_matches('"')).ok().filter(|md5| md5.len() == 16 && !encrypted)?;
    Some(STANDARD.encode(md5))
}

/// The attributes of an object in a response. Expired locks are dropped: they cannot be set.
pub fn kept(answer: &HeaderMap, now_ms: u64) -> Headers {
    let mut headers = Headers::new();
    for (name, value) in answer {
        let name = name.as_str();
        // What is no UTF-8 was written by programs that know Latin-1 alone.
        let text = String::from_utf8(value.as_bytes().to_vec());
        let text = text.unwrap_or_else(|_| value.as_bytes().iter().map(|byte| char::from(*byte)).collect());
        if KEPT_HEADERS.contains(&name) || name.starts_with("x-amz-meta-") || name == "x-amz-object-lock-legal-hold" {
            headers.push((name.to_owned(), text));
        } else if name == STORAGE_CLASS_HEADER && storage_class(&text).is_some() {
            // Others are tiers of the old store, or archives that the object was restored from.
            headers.push((name.to_owned(), text));
        } else if name == "content-encoding" {
            let encodings = text.split(',').map(str::trim).filter(|encoding| *encoding != "aws-chunked");
            let encodings: Vec<_> = encodings.filter(|encoding| !encoding.is_empty()).collect();
            headers.extend((!encodings.is_empty()).then(|| (name.to_owned(), encodings.join(","))));
        }
    }
    let text = |name: &str| answer.get(name).and_then(|value| value.to_str().ok());
    if let (Some(mode), Some(until)) = (text("x-amz-object-lock-mode"), text("x-amz-object-lock-retain-until-date")) {
        let ends = OffsetDateTime::parse(until, &Rfc3339).map_or(i64::MAX, OffsetDateTime::unix_timestamp);
        if u64::try_from(ends).is_ok_and(|ends| ends > now_ms / 1000) {
            headers.push(("x-amz-object-lock-mode".to_owned(), mode.to_owned()));
            headers.push(("x-amz-object-lock-retain-until-date".to_owned(), until.to_owned()));
        }
    }
    headers
}

#[cfg(test)]
mod tests {
    use super::*;

    fn headers(pairs: &[(&'static str, &'static str)]) -> HeaderMap {
        pairs.iter().map(|(name, value)| (name.parse().unwrap(), value.parse().unwrap())).collect()
    }

    #[test]
    fn parts_are_cut_as_programs_cut_them() {
        let first = |length, parts| part_sizes(length, parts)[0];
        assert_eq!(first(100 * MIB, Some(13)), 8 * MIB);
        assert_eq!(first(23 * MIB, Some(5)), 5 * MIB);
        assert_eq!(first(1000 * MIB + 7, Some(63)), 16 * MIB);
        assert_eq!(part_sizes(10 * MIB + 7, Some(3)), [5 * MIB]);
        assert_eq!(part_sizes(12 * MIB, Some(2)), [8 * MIB, 10 * MIB]);
        assert_eq!(first(24 * MIB * 50, Some(50)), 24 * MIB);
        assert_eq!(
            (part_sizes(5, Some(1)), part_sizes(0, Some(1)), part_sizes(10, Some(4))),
            (vec![5], vec![1], vec![3])
        );
        // The largest object there is.
        let largest: u64 = 5 << 40;
        assert!(largest.div_ceil(first(largest, None)) <= PARTS_MAX);
    }

    #[test]
    fn what_is_stored_with_an_object_goes_along_and_what_was_about_the_answer_does_not() {
        let answer = headers(&[
            ("content-type", "text/plain"),
            ("content-encoding", "aws-chunked,gzip"),
            ("x-amz-meta-a", "b"),
            ("x-amz-request-id", "7"),
            ("date", "now"),
            ("x-amz-object-lock-mode", "GOVERNANCE"),
            ("x-amz-object-lock-retain-until-date", "2030-01-01T00:00:00Z"),
        ]);
        let names = |now_ms| kept(&answer, now_ms).into_iter().map(|(name, _)| name).collect::<Vec<_>>();
        let locked = ["x-amz-object-lock-mode", "x-amz-object-lock-retain-until-date"];
        let plain = ["content-type", "content-encoding", "x-amz-meta-a"];
        assert_eq!(names(0), [&plain[..], &locked].concat());
        assert_eq!(names(2_000_000_000_000), plain);
        assert_eq!(kept(&answer, 0)[1].1, "gzip");
    }

    #[test]
    fn etags_of_other_stores_stay_what_they_are() {
        let md5 = "07".repeat(16);
        assert_eq!(parse_etag(&format!("\"{md5}\"")), S3ETag::Md5([7; 16]));
        assert_eq!(parse_etag(&format!("{md5}-12")), S3ETag::Multipart([7; 16], 12));
        assert_ne!(parse_etag("\"0x8D\""), parse_etag("\"0x8E\""));
    }

    #[test]
    fn an_etag_is_a_checksum_where_it_is_one() {
        let etag = ("etag", "\"900150983cd24fb0d6963f7d28e17f72\"");
        assert_eq!(md5_of(&headers(&[etag])).unwrap(), "kAFQmDzST7DWlj99KOF/cg==");
        assert_eq!(md5_of(&headers(&[etag, ("x-amz-server-side-encryption", "aws:kms")])), None);
        assert_eq!(md5_of(&headers(&[("etag", "\"900150983cd24fb0d6963f7d28e17f72-2\"")])), None);
    }
}
