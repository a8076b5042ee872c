//! The events of a bucket, oldest first: clients poll with the `next` of the previous page.

use super::Call;
use super::json;
use super::list::limit;
use super::problem::{Outcome, bad_request};
use axum::response::Response;
use cairn_client::{ParsePointInTimeError, PointInTime};
use cairn_common::event::EventPosition;
use cairn_common::ids::Stamp;
use cairn_common::limits::LIST_MAX_KEYS;
use cairn_common::name::BucketName;
use cairn_common::wire::master::{EventsPage, FileEvent};
use http::StatusCode;
use serde::Serialize;

/// A change, as it is shown.
#[derive(Serialize)]
struct Event {
    /// As S3 names it.
    event: &'static str,
    key: String,
    time: String,
    /// A number beyond what JSON's readers keep exact.
    commit: String,
    /// The version that is current from then on, or the delete marker, where versions are kept.
    version: Option<String>,
    /// Of what is seen from then on; `null`: nothing is.
    size: Option<u64>,
    etag: Option<String>,
}

impl From<FileEvent> for Event {
    fn from(change: FileEvent) -> Event {
        Event {
            event: change.cause.event(),
            key: change.key.into(),
            time: json::time(change.stamp),
            commit: change.stamp.to_string(),
            version: change.version.map(|version| version.to_string()),
            size: change.after.map(|(length, _)| length),
            etag: change.after.map(|(_, tags)| tags.native()),
        }
    }
}

#[derive(Serialize)]
struct EventsDocument {
    events: Vec<Event>,
    /// To continue with: `?after=`.
    next: String,
    /// Whether there may be more now.
    more: bool,
}

/// The events after `?after=`; without it, none and the current position.
pub(super) async fn list(call: Call, bucket: BucketName) -> Outcome<Response> {
    let after = match call.query.get("after").filter(|text| !text.is_empty()) {
        None => None,
        Some(text) => Some(match read(text) {
            Some(position) => position,
            None => {
                let moment: PointInTime = text.parse().map_err(|problem: ParsePointInTimeError| {
                    bad_request(format!("after is the `next` of a page, or a point in time: {problem}."))
                })?;
                EventPosition::after(call.client.stamp_of(&bucket, &moment).await?)
            }
        }),
    };
    let limit = call.query.get("limit").map_or(Ok(LIST_MAX_KEYS), limit)?;
    let prefix = call.query.get("prefix").unwrap_or_default();
    let EventsPage { changes, next, more } = call.client.events(&bucket, prefix, after, limit).await?;
    let events = changes.into_iter().map(Event::from).collect();
    Ok(json::answer(StatusCode::OK, &EventsDocument { events, next: written(&next), more }))
}

/// A position as text: its stamp, and the key in hex.
fn written(position: &EventPosition) -> String {
    format!("{}.{}", position.stamp, hex::encode(&position.key))
}

/// Reverse of [`written`].
fn read(text: &str) -> Option<EventPosition> {
    let (stamp, key) = text.split_once('.')?;
    let key = String::from_utf8(hex::decode(key).ok()?).ok()?;
    Some(EventPosition { stamp: Stamp(stamp.parse().ok()?), key })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_position_is_read_as_it_was_written_and_is_no_time() {
        for key in ["", "a/b", "ä\0."] {
            let position = EventPosition { stamp: Stamp(1 << 60), key: key.to_owned() };
            assert_eq!(read(&written(&position)), Some(position), "{key:?}");
        }
        for text in ["", "5", "2026-12-24T18:00:00.5Z", "5.x", "x.", "5.ff", "before-v2.0"] {
            assert_eq!(read(text), None, "{text}");
        }
    }
}
