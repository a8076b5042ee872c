//! The header with which an import says what a version was in the old store: milliseconds since 1970, a space, and its ETag.
//!
//! It begins with `x-amz-`, so it counts only if it is signed: the holder of a presigned upload URL cannot add it.

use crate::s3_client::{S3Failure, parse_etag};
use cairn_common::wire::command::Origin;
use http::HeaderValue;

/// Its name.
pub const HEADER: &str = "x-amz-cairn-origin";
/// Whom a listing of versions that is asked for with this header names as the owner of those that were imported.
pub const OWNER: &str = "cairn-import";

/// `etag`: without quotes; empty for a delete marker.
pub(crate) fn header(modified_ms: u64, etag: &str) -> (String, String) {
    (HEADER.to_owned(), format!("{modified_ms} {etag}").trim_end().to_owned())
}

/// Reads its value. `None`: it is malformed.
pub fn parse(value: &HeaderValue, is_fetched: bool) -> Option<Origin> {
    let text = value.to_str().ok()?;
    let (time, etag) = text.split_once(' ').map_or((text, None), |(time, etag)| (time, Some(parse_etag(etag))));
    Some(Origin { modified_ms: time.parse().ok()?, etag, is_fetched })
}

/// The answer of Cairn to a change with an origin. `false`: it was made before, or the key has something later by now.
pub(crate) fn unless_overtaken<T>(answer: Result<T, S3Failure>) -> Result<bool, S3Failure> {
    match answer {
        Err(failure) if failure.code == "PreconditionFailed" => Ok(false),
        answer => answer.map(|_| true),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cairn_common::file::S3ETag;

    #[test]
    fn what_is_written_is_read() {
        let read = |text: &str| parse(&text.parse().unwrap(), false).map(|origin| (origin.modified_ms, origin.etag));
        let etag = format!("{}-3", "07".repeat(16));
        assert_eq!(read(&header(5, &etag).1), Some((5, Some(S3ETag::Multipart([7; 16], 3)))));
        assert_eq!(read(&header(5, "").1), Some((5, None)));
        assert_eq!([read(""), read("-1"), read("yesterday")], [None; 3]);
    }
}
