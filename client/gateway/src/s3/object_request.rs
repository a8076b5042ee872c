//! The path and the parameters of a request about one object, for the operations that do without `s3s`. What cannot be read is refused in the
//! words of `s3s`, so that all operations answer alike.

use super::dto;
use super::error::{self, error};
use super::operation::Query;
use crate::http_date;
use cairn_common::name::FilePath;
use cairn_common::version::VersionId;
use http::{HeaderMap, HeaderValue};
use s3s::dto::Timestamp;
use s3s::{S3Error, S3ErrorCode, S3Result};

/// Which object is meant, and what the query says.
pub(super) struct ObjectRequest<'a> {
    pub(super) path: FilePath,
    pub(super) query: Query<'a>,
}

impl<'a> ObjectRequest<'a> {
    /// The value of a parameter. One that is given twice is refused: a policy may have seen the other.
    pub(super) fn text(&self, name: &str) -> S3Result<Option<&'a str>> {
        let mut values = self.query.iter().filter(|(other, _)| other == name).map(|(_, value)| value.as_str());
        match (values.next(), values.next()) {
            (value, None) => Ok(value),
            (_, Some(_)) => Err(error(S3ErrorCode::InvalidRequest, format!("duplicate query: {name}"))),
        }
    }

    /// The same as `parse` reads it. A value that it cannot read is refused.
    pub(super) fn parsed<T>(&self, name: &str, parse: impl FnOnce(&str) -> Option<T>) -> S3Result<Option<T>> {
        let invalid = |text| error::argument(name, text, format!("invalid query: {name}: {text}"));
        self.text(name)?.map(|text| parse(text).ok_or_else(|| invalid(text))).transpose()
    }

    /// Which version is meant; `None`: the current one.
    pub(super) fn version(&self) -> S3Result<Option<VersionId>> {
        dto::version(self.text("versionId")?)
    }
}

/// A header as `parse` reads it. An empty one says nothing, and one that it cannot read is refused.
pub(super) fn parsed_header<T>(
    headers: &HeaderMap,
    name: &str,
    parse: impl FnOnce(&str) -> Option<T>,
) -> S3Result<Option<T>> {
    let Some(value) = headers.get(name).filter(|value| !value.is_empty()) else { return Ok(None) };
    let text = String::from_utf8_lossy(value.as_bytes());
    parse(&text).map(Some).ok_or_else(|| invalid_header(name, value))
}

/// The refusal of a header that cannot be read.
pub(super) fn invalid_header(name: &str, value: &HeaderValue) -> S3Error {
    error::argument(name, &String::from_utf8_lossy(value.as_bytes()), format!("invalid header: {name}: {value:?}"))
}

/// A flag as SDKs write it.
pub(super) fn parse_boolean(text: &str) -> Option<bool> {
    match text {
        "true" | "True" => Some(true),
        "false" | "False" => Some(false),
        _ => None,
    }
}

/// A time as HTTP writes it.
pub(super) fn parse_http_date(text: &str) -> Option<Timestamp> {
    http_date::parse(text).map(Timestamp::from)
}
