//! Conditions and ranges of RFC 9110, parsed from headers by the same code for the HTTP API and for S3.

use crate::http_date;
use cairn_common::file::{Condition, ETagCondition, FileInfo};
use cairn_common::wire::master::GetRange;
use http::{HeaderMap, HeaderName, HeaderValue, header};
use std::borrow::Cow;
use std::time::UNIX_EPOCH;

/// The headers that state conditions.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ConditionHeaders {
    /// What stands before the names of RFC 9110.
    prefix: &'static str,
    /// Whether they are read as S3 does: tags may come without quotes, and a header without a value says nothing.
    of_s3: bool,
}

/// A header that should have tags in it.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{name} is neither * nor a list of ETags in double quotes.")]
pub(crate) struct MalformedTags {
    /// Its name.
    pub(crate) name: String,
    /// What it says.
    pub(crate) value: String,
}

/// How tags are compared (RFC 9110, 8.8.3.2).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Comparison {
    /// A weak tag equals none: all of ours are strong.
    Strong,
    /// Whether a tag is weak does not matter.
    Weak,
}

impl ConditionHeaders {
    /// Those of the HTTP API.
    pub(crate) const HTTP: ConditionHeaders = ConditionHeaders { prefix: "", of_s3: false };
    /// Those of S3 on the object that a request names.
    pub(crate) const S3: ConditionHeaders = ConditionHeaders { prefix: "", of_s3: true };
    /// Those of S3 on what is copied.
    pub(crate) const COPY_SOURCE: ConditionHeaders = ConditionHeaders { prefix: "x-amz-copy-source-", of_s3: true };
    /// Those of S3 on what is renamed.
    pub(crate) const RENAME_SOURCE: ConditionHeaders = ConditionHeaders { prefix: "x-amz-rename-source-", of_s3: true };

    /// The condition of a write.
    pub(crate) fn of_write(self, headers: &HeaderMap) -> Result<Condition, MalformedTags> {
        Ok(Condition {
            if_match: self.tags(headers, &header::IF_MATCH, Comparison::Strong)?,
            if_none_match: self.tags(headers, &header::IF_NONE_MATCH, Comparison::Weak)?,
            unmodified_since_ms: self.date(headers, &header::IF_UNMODIFIED_SINCE),
            ..Condition::default()
        })
    }

    /// The condition of a read.
    pub(crate) fn of_read(self, headers: &HeaderMap) -> Result<Condition, MalformedTags> {
        let modified_since_ms = self.date(headers, &header::IF_MODIFIED_SINCE);
        Ok(Condition { modified_since_ms, ..self.of_write(headers)? })
    }

    /// An HTTP date, in milliseconds since 1970. One that is none is no condition (RFC 9110, 13.1.3).
    fn date(self, headers: &HeaderMap, name: &HeaderName) -> Option<u64> {
        parse_date(headers.get(&*self.name(name))?.to_str().ok()?)
    }

    fn tags(
        self,
        headers: &HeaderMap,
        name: &HeaderName,
        comparison: Comparison,
    ) -> Result<Option<ETagCondition>, MalformedTags> {
        let name = self.name(name);
        let mut list: Option<Vec<String>> = None;
        for value in headers.get_all(&*name) {
            let text = value.to_str().ok().map(str::trim);
            if text == Some("*") && headers.get_all(&*name).iter().count() == 1 {
                return Ok(Some(ETagCondition::Any));
            }
            if text == Some("") && self.of_s3 {
                continue;
            }
            let tags = text.and_then(|text| parse_tags(text, comparison, self.of_s3));
            let tags = tags.ok_or_else(|| MalformedTags {
                name: name.to_string(),
                value: String::from_utf8_lossy(value.as_bytes()).into_owned(),
            })?;
            list.get_or_insert_default().extend(tags);
        }
        Ok(list.map(ETagCondition::OneOf))
    }

    fn name(self, name: &HeaderName) -> Cow<'_, HeaderName> {
        match self.prefix {
            "" => Cow::Borrowed(name),
            prefix => Cow::Owned([prefix, name.as_str()].concat().try_into().expect("both are parts of names")),
        }
    }
}

/// The condition of an ETag in a document, which has no quotes. There, too, `*` stands for any version.
pub(crate) fn of_document(tag: String) -> ETagCondition {
    if tag == "*" { ETagCondition::Any } else { ETagCondition::OneOf(vec![tag]) }
}

fn parse_date(text: &str) -> Option<u64> {
    let since = http_date::parse(text)?.duration_since(UNIX_EPOCH).ok()?;
    u64::try_from(since.as_millis()).ok()
}

/// A list of tags, without quotes; those left out that can equal none. `bare`: whether they may come without quotes.
fn parse_tags(text: &str, comparison: Comparison, bare: bool) -> Option<Vec<String>> {
    let mut rest = text;
    let mut tags = Vec::new();
    loop {
        rest = rest.trim_start_matches([' ', '\t', ',']);
        if rest.is_empty() {
            return Some(tags);
        }
        let (weak, quoted) = match rest.strip_prefix("W/") {
            Some(quoted) => (true, quoted),
            None => (false, rest),
        };
        let (tag, behind) = match quoted.strip_prefix('"') {
            Some(quoted) => quoted.split_once('"')?,
            None if bare && !weak => split_bare(quoted)?,
            None => return None,
        };
        if !weak || comparison == Comparison::Weak {
            tags.push(tag.to_owned());
        }
        rest = behind.trim_start();
        if !rest.is_empty() && !rest.starts_with(',') {
            return None;
        }
    }
}

/// An unquoted ETag, and what follows it. S3's ETags are hex digits, with the number of parts after a dash.
fn split_bare(text: &str) -> Option<(&str, &str)> {
    let is_other = |letter: char| !letter.is_ascii_alphanumeric() && letter != '-';
    let (tag, behind) = text.split_at(text.find(is_other).unwrap_or(text.len()));
    (!tag.is_empty()).then_some((tag, behind))
}

/// Which bytes a read wants. A range in another unit, or more than one, or one that is malformed, asks for the whole (RFC 9110,
/// 14.2: a server may ignore them).
pub(crate) fn range(headers: &HeaderMap) -> GetRange {
    let mut values = headers.get_all(header::RANGE).iter();
    let value = values.next().filter(|_| values.next().is_none()).and_then(|value| value.to_str().ok());
    value.and_then(parse_range).unwrap_or(GetRange::All)
}

fn parse_range(text: &str) -> Option<GetRange> {
    let (unit, range) = text.split_once('=')?;
    if !unit.trim().eq_ignore_ascii_case("bytes") {
        return None;
    }
    let (first, last) = range.trim().split_once('-')?;
    match (first, last) {
        ("", count) => Some(GetRange::Last(digits(count)?)),
        (first, "") => Some(GetRange::From(digits(first)?)),
        (first, last) => {
            let (first, last) = (digits(first)?, digits(last)?);
            (first <= last).then(|| GetRange::FromTo(first, last.saturating_add(1)))
        }
    }
}

/// A number of digits alone; one that is too large is as good as the largest.
fn digits(text: &str) -> Option<u64> {
    let only = !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    only.then(|| text.parse().unwrap_or(u64::MAX))
}

/// Whether the version that was found is the one that `If-Range` names; if not, the whole is wanted (RFC 9110, 13.1.5). Only an `ETag` names
/// one: a date is exact to the second, and the version may have been replaced within it.
pub(crate) fn if_range_holds(headers: &HeaderMap, info: &FileInfo) -> bool {
    let Some(value) = headers.get(header::IF_RANGE) else { return true };
    let Ok(text) = value.to_str() else { return false };
    let tags = parse_tags(text.trim(), Comparison::Strong, false).unwrap_or_default();
    matches!(tags.as_slice(), [tag] if info.tags.matches(tag))
}

/// A header's value in double quotes.
pub(crate) fn quoted(tag: &str) -> Option<HeaderValue> {
    HeaderValue::try_from(["\"", tag, "\""].concat().into_bytes()).ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use cairn_common::file::{Attributes, ETags, S3ETag};
    use cairn_common::ids::Stamp;
    use cairn_common::manifest::Root;
    use proptest::prelude::*;

    fn one_of(tags: &[&str]) -> Option<ETagCondition> {
        Some(ETagCondition::OneOf(tags.iter().map(|tag| (*tag).to_owned()).collect()))
    }

    fn headers(name: HeaderName, values: &[&str]) -> HeaderMap {
        values.iter().map(|value| (name.clone(), HeaderValue::from_bytes(value.as_bytes()).unwrap())).fold(
            HeaderMap::new(),
            |mut map, (name, value)| {
                map.append(name, value);
                map
            },
        )
    }

    #[test]
    fn tags_are_lists_of_quoted_texts_or_a_star() {
        let of = |values: &[&str]| {
            ConditionHeaders::HTTP.of_write(&headers(header::IF_NONE_MATCH, values)).map(|found| found.if_none_match)
        };
        assert_eq!(of(&["*"]).unwrap(), Some(ETagCondition::Any));
        assert_eq!(of(&["\"a\""]).unwrap(), one_of(&["a"]));
        assert_eq!(of(&["\"a\", W/\"b\" ,\"c,d\""]).unwrap(), one_of(&["a", "b", "c,d"]));
        assert_eq!(of(&["\"a\"", "\"b\""]).unwrap(), one_of(&["a", "b"]));
        assert_eq!(of(&["\"\""]).unwrap(), one_of(&[""]));
        for bad in ["a", "\"a", "\"a\" \"b\"", "W/a", "*, \"a\""] {
            assert!(of(&[bad]).is_err(), "{bad}");
        }
        assert!(of(&["*", "\"a\""]).is_err());
    }

    #[test]
    fn tags_of_s3_may_come_without_quotes() {
        let name = HeaderName::from_static("x-amz-copy-source-if-match");
        let of = |text: &str| {
            ConditionHeaders::COPY_SOURCE.of_write(&headers(name.clone(), &[text])).map(|found| found.if_match)
        };
        assert_eq!(of("0a-2").unwrap(), one_of(&["0a-2"]));
        assert_eq!(of("0a , \"b c\",W/\"d\"").unwrap(), one_of(&["0a", "b c"]));
        assert_eq!(of("").unwrap(), None);
        for bad in ["a b", "W/a", "a\"", "ä", "/"] {
            assert!(of(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn dates_that_are_none_are_no_conditions() {
        let of = |text: &str| {
            let headers = headers(header::IF_MODIFIED_SINCE, &[text]);
            ConditionHeaders::S3.of_read(&headers).unwrap().modified_since_ms
        };
        assert_eq!(of("Thu, 01 Jan 1970 00:00:01 GMT"), Some(1000));
        for bad in ["yesterday", "", "0", "Thu, 01 Jan 1969 00:00:01 GMT"] {
            assert_eq!(of(bad), None, "{bad}");
        }
    }

    #[test]
    fn a_weak_tag_never_allows_a_write() {
        let condition = ConditionHeaders::S3.of_write(&headers(header::IF_MATCH, &["W/\"a\""])).unwrap();
        assert_eq!(condition.if_match, one_of(&[]));
    }

    #[test]
    fn ranges_are_understood_or_ignored() {
        let of = |text: &str| range(&headers(header::RANGE, &[text]));
        assert_eq!(of("bytes=0-4"), GetRange::FromTo(0, 5));
        assert_eq!(of("Bytes = 2-"), GetRange::From(2));
        assert_eq!(of("bytes=-3"), GetRange::Last(3));
        assert_eq!(of("bytes=0-99999999999999999999999"), GetRange::FromTo(0, u64::MAX));
        for ignored in ["bytes=4-0", "bytes=-", "bytes=0-1,3-4", "lines=0-4", "bytes=+1-2", "bytes=a-b", "bytes", ""] {
            assert_eq!(of(ignored), GetRange::All, "{ignored}");
        }
        assert_eq!(range(&headers(header::RANGE, &["bytes=0-1", "bytes=2-3"])), GetRange::All);
    }

    #[test]
    fn if_range_wants_exactly_this_version() {
        let tags = ETags { root: Root([1; 32]), s3: S3ETag::Md5([2; 16]) };
        let info = FileInfo {
            stamp: Stamp::from_ms(784_111_777_500),
            version: None,
            length: 1,
            tags,
            attributes: Attributes::default(),
            damaged: false,
        };
        let holds = |text: &str| if_range_holds(&headers(header::IF_RANGE, &[text]), &info);
        assert!(holds(&format!("\"{}\"", tags.native())) && holds(&format!("\"{}\"", tags.s3())));
        assert!(!holds(&format!("W/\"{}\"", tags.native())) && !holds("\"other\"") && !holds("nonsense"));
        assert!(!holds("Sun, 06 Nov 1994 08:49:37 GMT"), "another version may have been there in that second");
        assert!(if_range_holds(&HeaderMap::new(), &info));
    }

    proptest! {
        #[test]
        fn no_header_panics(text in "[ -~]{0,40}") {
            let _ = (parse_tags(&text, Comparison::Weak, false), parse_tags(&text, Comparison::Strong, true));
            let _ = parse_range(&text);
            let _ = parse_date(&text);
        }
    }
}
