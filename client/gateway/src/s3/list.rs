//! ListObjects in its two versions.
//!
//! A page is one request to the masters, answered from one ordered range of keys (and one to the old store of a bucket, while it has one); a token holds the last name of the page, so
//! it stays valid whatever is written meanwhile.

use super::dto;
use super::error;
use super::list_entries::ListEntries;
use super::service::{Answer, Caller};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use cairn_common::limits::LIST_MAX_KEYS;
use cairn_common::wire::master::{FilesPage, ListAfter, ListRequest, ListingDetails};
use cairn_import::s3_client::UNRESERVED_IN_PATH;
use percent_encoding::utf8_percent_encode;
use s3s::S3Result;
use s3s::dto::{
    CommonPrefix, EncodingType, ListObjectsInput, ListObjectsOutput, ListObjectsV2Input, ListObjectsV2Output,
};
use std::borrow::Cow;

/// How names are written in an answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Encoding {
    Literal,
    Url,
}

impl Encoding {
    /// As asked for.
    pub(crate) fn parse(wanted: Option<&EncodingType>) -> S3Result<Encoding> {
        match wanted.map(EncodingType::as_str) {
            None => Ok(Encoding::Literal),
            Some(EncodingType::URL) => Ok(Encoding::Url),
            Some(other) => Err(error::argument("encoding-type", other, "Invalid Encoding Method specified in Request")),
        }
    }

    /// A name in an answer.
    pub(crate) fn name(self, name: &str) -> String {
        self.borrowed(name).into_owned()
    }

    /// The same without a copy, where there is nothing to encode.
    pub(super) fn borrowed(self, name: &str) -> Cow<'_, str> {
        match self {
            Encoding::Literal => name.into(),
            // A space as %20 and a plus as %2B: all clients read those alike, whether or not they take `+` for a space.
            Encoding::Url => utf8_percent_encode(name, UNRESERVED_IN_PATH).into(),
        }
    }
}

/// The second version: opaque tokens.
pub(crate) async fn list_objects_v2(caller: &Caller, input: ListObjectsV2Input) -> Answer<ListObjectsV2Output> {
    let encoding = Encoding::parse(input.encoding_type.as_ref())?;
    let (prefix, delimiter) = (input.prefix.as_deref(), input.delimiter.as_deref());
    let after = match &input.continuation_token {
        Some(token) => ListAfter::Token(read_token(token)?),
        None => after_marker(input.start_after.as_deref(), prefix, delimiter),
    };
    let (listed, details) =
        ask(caller, &input.bucket, (prefix, delimiter), after, limit("max-keys", input.max_keys)?).await?;
    let shows_owners = input.fetch_owner.unwrap_or(false);
    let output = ListObjectsV2Output {
        key_count: Some(count(&listed)?),
        is_truncated: Some(listed.next.is_some()),
        next_continuation_token: listed.next.as_deref().map(write_token),
        common_prefixes: Some(prefixes(&listed.prefixes, encoding)),
        name: Some(input.bucket),
        prefix: Some(encoding.name(input.prefix.as_deref().unwrap_or_default())),
        max_keys: Some(shown_limit(input.max_keys)),
        continuation_token: input.continuation_token,
        delimiter: shown_delimiter(input.delimiter, encoding),
        encoding_type: input.encoding_type,
        start_after: input.start_after.map(|name| encoding.name(&name)),
        ..ListObjectsV2Output::default()
    };
    Ok(ListEntries::new(&listed.files, &details, encoding, shows_owners).answer(output))
}

/// The first version: markers are names.
pub(crate) async fn list_objects(caller: &Caller, input: ListObjectsInput) -> Answer<ListObjectsOutput> {
    let encoding = Encoding::parse(input.encoding_type.as_ref())?;
    let (prefix, delimiter) = (input.prefix.as_deref(), input.delimiter.as_deref());
    let after = after_marker(input.marker.as_deref(), prefix, delimiter);
    let (listed, details) =
        ask(caller, &input.bucket, (prefix, delimiter), after, limit("max-keys", input.max_keys)?).await?;
    let output = ListObjectsOutput {
        is_truncated: Some(listed.next.is_some()),
        // S3 gives it only with a delimiter; without one clients resume after the last key, which is the same.
        next_marker: listed.next.as_deref().map(|next| encoding.name(next)),
        common_prefixes: Some(prefixes(&listed.prefixes, encoding)),
        name: Some(input.bucket),
        prefix: Some(encoding.name(input.prefix.as_deref().unwrap_or_default())),
        marker: Some(encoding.name(input.marker.as_deref().unwrap_or_default())),
        max_keys: Some(shown_limit(input.max_keys)),
        delimiter: shown_delimiter(input.delimiter, encoding),
        encoding_type: input.encoding_type,
        ..ListObjectsOutput::default()
    };
    Ok(ListEntries::new(&listed.files, &details, encoding, true).answer(output))
}

/// What both versions ask the masters.
async fn ask(
    caller: &Caller,
    bucket: &str,
    (prefix, delimiter): (Option<&str>, Option<&str>),
    after: ListAfter,
    limit: u32,
) -> S3Result<(FilesPage, ListingDetails)> {
    let bucket = dto::bucket(bucket)?;
    if limit == 0 {
        // No keys are wanted, but the bucket must be there.
        caller.client.bucket(&bucket).await.map_err(error::operation)?;
        return Ok((FilesPage { files: Vec::new(), prefixes: Vec::new(), next: None }, caller.details(None)));
    }
    let prefix = prefix.unwrap_or_default().to_owned();
    let delimiter = delimiter.filter(|delimiter| !delimiter.is_empty()).map(str::to_owned);
    let request = ListRequest { bucket, prefix, delimiter, after, limit, at: None };
    caller.list(request).await
}

/// The delimiter as answers repeat it: an empty one is none.
pub(crate) fn shown_delimiter(delimiter: Option<String>, encoding: Encoding) -> Option<String> {
    delimiter.filter(|delimiter| !delimiter.is_empty()).map(|delimiter| encoding.name(&delimiter))
}

/// Where a listing resumes after a marker or `start-after`.
fn after_marker(marker: Option<&str>, prefix: Option<&str>, delimiter: Option<&str>) -> ListAfter {
    let Some(marker) = marker.filter(|marker| !marker.is_empty()) else { return ListAfter::Start };
    match common_prefix(marker, prefix, delimiter) {
        Some(folded) => ListAfter::Token(folded.to_owned()),
        None => ListAfter::Name(marker.to_owned()),
    }
}

/// The common prefix that contains a marker. S3 shows none that is not greater than the marker, so the listing resumes after all of it.
pub(crate) fn common_prefix<'a>(marker: &'a str, prefix: Option<&str>, delimiter: Option<&str>) -> Option<&'a str> {
    let (prefix, delimiter) = (prefix.unwrap_or_default(), delimiter.filter(|delimiter| !delimiter.is_empty())?);
    let at = marker.strip_prefix(prefix)?.find(delimiter)?;
    Some(&marker[..prefix.len() + at + delimiter.len()])
}

/// How many entries the parameter `name` asks for, at most 1,000.
pub(crate) fn limit(name: &str, wanted: Option<i32>) -> S3Result<u32> {
    let Some(wanted) = wanted else { return Ok(LIST_MAX_KEYS) };
    let negative = |_| error::argument(name, &wanted.to_string(), "A number of entries is not negative");
    Ok(u32::try_from(wanted).map_err(negative)?.min(LIST_MAX_KEYS))
}

/// The limit as answers repeat it.
pub(crate) fn shown_limit(wanted: Option<i32>) -> i32 {
    wanted.unwrap_or(LIST_MAX_KEYS as i32).min(LIST_MAX_KEYS as i32)
}

fn count(listed: &FilesPage) -> S3Result<i32> {
    i32::try_from(listed.files.len() + listed.prefixes.len()).map_err(s3s::S3Error::internal_error)
}

/// Folded prefixes as answers have them.
pub(crate) fn prefixes(prefixes: &[String], encoding: Encoding) -> Vec<CommonPrefix> {
    prefixes.iter().map(|prefix| CommonPrefix { prefix: Some(encoding.name(prefix)) }).collect()
}

/// A token as clients see it: letters that are good in a URL and in XML, whatever the names are made of.
fn write_token(next: &str) -> String {
    URL_SAFE_NO_PAD.encode(next)
}

fn read_token(token: &str) -> S3Result<String> {
    let name = URL_SAFE_NO_PAD.decode(token).ok().and_then(|name| String::from_utf8(name).ok());
    let message = "The continuation token provided is incorrect";
    name.ok_or_else(|| error::argument("continuation-token", token, message))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_marker_in_a_common_prefix_stands_for_all_in_it() {
        let after = |marker, prefix, delimiter| after_marker(Some(marker), prefix, delimiter);
        let (name, token) = (|s: &str| ListAfter::Name(s.to_owned()), |s: &str| ListAfter::Token(s.to_owned()));
        assert_eq!(after("a/", None, Some("/")), token("a/"));
        assert_eq!(after("p/a/", Some("p/"), Some("/")), token("p/a/"));
        assert_eq!(after("a/b/", None, Some("/")), token("a/"));
        assert_eq!(after("a/b", None, Some("/")), token("a/"));
        assert_eq!(after("a/", None, None), name("a/"));
        assert_eq!(after("a/", Some("b"), Some("/")), name("a/"));
        assert_eq!(after("axx", None, Some("xx")), token("axx"));
        assert_eq!(after("x", None, Some("xx")), name("x"));
        assert_eq!(after("", None, Some("/")), ListAfter::Start);
    }

    #[test]
    fn limits_are_clamped_and_never_negative() {
        assert_eq!(limit("max-keys", None).unwrap(), 1000);
        assert_eq!(limit("max-keys", Some(5000)).unwrap(), 1000);
        assert_eq!(limit("max-keys", Some(0)).unwrap(), 0);
        assert_eq!(limit("max-keys", Some(7)).unwrap(), 7);
        assert!(limit("max-keys", Some(-1)).is_err());
        assert_eq!(shown_limit(Some(5000)), 1000);
    }

    #[test]
    fn tokens_and_encoded_names_survive_odd_names() {
        for name in ["a/b c+d", "ä\u{301}/\0\n", "100%", "&<>\"'"] {
            assert_eq!(read_token(&write_token(name)).unwrap(), name);
            let encoded = Encoding::Url.name(name);
            assert!(encoded.bytes().all(|byte| byte.is_ascii_graphic()), "{encoded}");
            let decoded = percent_encoding::percent_decode_str(&encoded).decode_utf8().unwrap();
            assert_eq!(decoded, name);
        }
        assert_eq!(Encoding::Url.name("a/b c+d"), "a/b%20c%2Bd");
        assert!(read_token("!").is_err() && read_token("_w").is_err());
    }
}
