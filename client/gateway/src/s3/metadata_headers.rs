//! User metadata as headers. A value that no header can have is sent as encoded words (RFC 2047), as S3 does.

use super::object_request::invalid_header;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use cairn_common::file::Attributes;
use http::{HeaderMap, HeaderName, HeaderValue};
use s3s::S3Result;
use s3s::dto::Metadata;
use std::borrow::Cow;

/// Bytes of a value in one word of several, which has at most 75 characters.
const WORD_BYTES: usize = 45;
/// A value of up to so many bytes is one word, as earlier releases sent it.
const ONLY_WORD_BYTES: usize = 47;

/// Those of a request, decoded. A value that is not UTF-8, as it is sent or once it is decoded, is refused.
pub(super) fn read(headers: &HeaderMap) -> S3Result<Metadata> {
    let mut metadata = Metadata::default();
    for (name, value) in headers {
        let Some(key) = name.as_str().strip_prefix("x-amz-meta-").filter(|key| !key.is_empty()) else { continue };
        let decoded = str::from_utf8(value.as_bytes()).ok().and_then(|text| s3s_rfc2047::decode(text).ok());
        metadata.insert(key.to_owned(), decoded.ok_or_else(|| invalid_header(name.as_str(), value))?.into_owned());
    }
    Ok(metadata)
}

/// Adds them to an answer. A form or the command line can store a name that no header can have: those are left out, and counted.
pub(super) fn add(headers: &mut HeaderMap, attributes: &Attributes) {
    let mut missing = 0_usize;
    for (name, value) in &attributes.user {
        let name = HeaderName::try_from(["x-amz-meta-", name.as_str()].concat());
        match (name, HeaderValue::from_str(&encoded(value))) {
            (Ok(name), Ok(value)) => drop(headers.insert(name, value)),
            _ => missing += 1,
        }
    }
    if missing > 0 {
        headers.insert("x-amz-missing-meta", missing.into());
    }
}

fn encoded(value: &str) -> Cow<'_, str> {
    if value.bytes().all(|byte| matches!(byte, b' '..=b'~')) {
        return Cow::Borrowed(value);
    }
    let word_bytes = if value.len() <= ONLY_WORD_BYTES { ONLY_WORD_BYTES } else { WORD_BYTES };
    let (mut words, mut rest) = (Vec::new(), value);
    while !rest.is_empty() {
        let (word, behind) = rest.split_at(rest.floor_char_boundary(word_bytes));
        words.push(format!("=?UTF-8?B?{}?=", STANDARD.encode(word)));
        rest = behind;
    }
    Cow::Owned(words.join(" "))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::{prop_assert, prop_assert_eq, proptest};

    #[test]
    fn what_no_header_can_have_is_encoded_or_counted() {
        let user = [("plain", "a b"), ("city", "Köln"), ("line", "a\r\nb"), ("no name", "x")];
        let user = user.into_iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
        let mut headers = HeaderMap::new();
        add(&mut headers, &Attributes { user, ..Attributes::default() });
        assert_eq!(headers["x-amz-meta-plain"], "a b");
        assert_eq!(headers["x-amz-meta-city"], "=?UTF-8?B?S8O2bG4=?=");
        assert_eq!(headers["x-amz-meta-line"], "=?UTF-8?B?YQ0KYg==?=");
        assert_eq!(headers["x-amz-missing-meta"], "1");
        assert_eq!(headers.len(), 4);
    }

    proptest! {
        #[test]
        fn each_word_is_text_by_itself(value in "ä[a€😀\t]{0,80}") {
            let (words, mut decoded) = (encoded(&value), String::new());
            prop_assert!(words.contains(' ') == (value.len() > ONLY_WORD_BYTES));
            for word in words.split(' ') {
                let digits = word.strip_prefix("=?UTF-8?B?").and_then(|word| word.strip_suffix("?=")).unwrap();
                decoded += &String::from_utf8(STANDARD.decode(digits).unwrap()).unwrap();
            }
            prop_assert_eq!(decoded, value);
        }
    }
}
