//! Reading a file over HTTP, for both APIs: the requested bytes, and the headers that were stored with them.

use crate::conditions::if_range_holds;
use crate::sse::{self, CustomerKey, Keyring, OpenError, OpenOutcome};
use cairn_client::{Client, Error, GetError, GetOptions};
use cairn_common::error::ErrorKind;
use cairn_common::file::{Condition, FileInfo};
use cairn_common::name::FilePath;
use cairn_common::version::VersionSelector;
use cairn_common::wire::master::{GetRange, ReadOutcome};
use http::{HeaderMap, HeaderName, HeaderValue, header};
use std::time::{Duration, UNIX_EPOCH};

/// Opens the range that is asked for, or the whole if the version is another than `If-Range` names; and says which of them it is.
pub(crate) async fn open(
    keyring: &Keyring,
    client: &Client,
    path: &FilePath,
    options: GetOptions,
    customer: Option<&CustomerKey>,
    headers: &HeaderMap,
) -> Result<(OpenOutcome, GetRange), OpenError> {
    let GetOptions { range, version, condition, sealed } = options;
    let open = |range, condition| {
        let options = GetOptions { range, version, condition, sealed };
        sse::open(keyring, client, path, options, customer)
    };
    if matches!(range, GetRange::All | GetRange::Part(_)) || !headers.contains_key(header::IF_RANGE) {
        return Ok((open(range, condition).await?, range));
    }
    // Which version it is shows only when it is open; seldom is it another one.
    match open(range, condition.clone()).await {
        Ok(OpenOutcome::File(reader)) if !if_range_holds(headers, reader.info()) => {}
        // Refused before its version was seen.
        Err(OpenError::Get(GetError::Unsatisfiable { .. }))
            if !names_version(client, path, version, headers).await? => {}
        opened => return Ok((opened?, range)),
    }
    Ok((open(GetRange::All, condition).await?, GetRange::All))
}

/// Whether `If-Range` names the existing version.
async fn names_version(
    client: &Client,
    path: &FilePath,
    version: VersionSelector,
    headers: &HeaderMap,
) -> Result<bool, GetError> {
    let found = client.stat_version(path, version, Condition::default()).await;
    let found = found.map_err(|Error::Master(problem)| GetError::Master(problem))?;
    Ok(matches!(found, ReadOutcome::Here(info) if if_range_holds(headers, &info)))
}

/// What was stored with a version and is shown as it was sent, and when that was. `kind`: the type of one that came without.
pub(crate) fn stored_headers(info: &FileInfo, kind: &'static str) -> HeaderMap {
    let attributes = &info.attributes;
    let mut headers = HeaderMap::with_capacity(24);
    headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(kind));
    let texts: [(HeaderName, &Option<String>); 6] = [
        (header::CONTENT_TYPE, &attributes.content_type),
        (header::CONTENT_ENCODING, &attributes.content_encoding),
        (header::CONTENT_LANGUAGE, &attributes.content_language),
        (header::CONTENT_DISPOSITION, &attributes.content_disposition),
        (header::CACHE_CONTROL, &attributes.cache_control),
        (header::EXPIRES, &attributes.expires),
    ];
    for (name, text) in texts {
        if let Some(value) = text.as_ref().and_then(|text| HeaderValue::from_bytes(text.as_bytes()).ok()) {
            headers.insert(name, value);
        }
    }
    headers.extend(HeaderValue::from_str(&http_date(info.stamp.ms())).map(|date| (header::LAST_MODIFIED, date)));
    headers
}

/// Logs why a response that had begun is aborted.
pub(crate) fn report(error: &GetError) {
    if error.kind() == ErrorKind::Corrupt {
        tracing::error!(%error, "a file is damaged");
    } else {
        tracing::warn!(%error, "a file could not be read to its end");
    }
}

/// The end of the year 9999, after which there are no dates.
const DATES_END_MS: u64 = 253_402_300_799_999;

/// A time as HTTP writes it, from milliseconds since 1970.
pub(crate) fn http_date(ms: u64) -> String {
    httpdate::fmt_http_date(UNIX_EPOCH + Duration::from_millis(ms.min(DATES_END_MS)))
}
