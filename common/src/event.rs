//! Events: what happened to a file, in S3's terms, and the position of an event reader.
//!
//! An event is a row of a bucket's history, written by the command that made the change. It gives the key's current state from then
//! on: a noncurrent version that becomes current because newer ones were deleted is reported as a copy, like a manual restore.

use crate::ids::Stamp;
pub use crate::old_names::event::*;
use serde::{Deserialize, Serialize};

/// Why the visible version of a key changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum EventKind {
    /// A file was stored.
    Put,
    /// It was copied or moved there.
    Copy,
    /// A multipart upload was completed.
    Multipart,
    /// A noncurrent version is current again: newer ones were permanently deleted.
    Again,
    /// It was permanently deleted, or moved away.
    Delete,
    /// It was deleted in a versioned bucket: a delete marker hides it.
    Mark,
    /// A lifecycle rule deleted it permanently.
    Expire,
    /// A lifecycle rule created a delete marker for it.
    ExpireMark,
    /// A form of a browser stored it.
    Post,
}

impl EventKind {
    /// All of them.
    pub const ALL: [EventKind; 9] = [
        EventKind::Put,
        EventKind::Copy,
        EventKind::Multipart,
        EventKind::Again,
        EventKind::Delete,
        EventKind::Mark,
        EventKind::Expire,
        EventKind::ExpireMark,
        EventKind::Post,
    ];

    /// The same removal where versions are kept.
    pub fn marked(self) -> EventKind {
        match self {
            EventKind::Delete => EventKind::Mark,
            EventKind::Expire => EventKind::ExpireMark,
            other => other,
        }
    }

    /// The name of the event, as S3 has it.
    pub fn event(self) -> &'static str {
        match self {
            EventKind::Put => "s3:ObjectCreated:Put",
            EventKind::Post => "s3:ObjectCreated:Post",
            EventKind::Copy | EventKind::Again => "s3:ObjectCreated:Copy",
            EventKind::Multipart => "s3:ObjectCreated:CompleteMultipartUpload",
            EventKind::Delete => "s3:ObjectRemoved:Delete",
            EventKind::Mark => "s3:ObjectRemoved:DeleteMarkerCreated",
            EventKind::Expire => "s3:LifecycleExpiration:Delete",
            EventKind::ExpireMark => "s3:LifecycleExpiration:DeleteMarkerCreated",
        }
    }
}

/// An event reader's position: all before `stamp`, and those of `stamp` up to and including `key`. Stamps only grow, and all events
/// of one are written atomically, so a reader that resumes here misses none.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
pub struct EventPosition {
    /// The stamp that is looked at.
    pub stamp: Stamp,
    /// The last key of it that was seen; `""`: none was.
    pub key: String,
}

impl EventPosition {
    /// The position after all events up to and including a stamp.
    pub fn after(stamp: Stamp) -> EventPosition {
        EventPosition { stamp: Stamp(stamp.0.saturating_add(1)), key: String::new() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn positions_are_in_the_order_of_events() {
        let at = |stamp, key: &str| EventPosition { stamp: Stamp(stamp), key: key.to_owned() };
        let mut sorted = [EventPosition::after(Stamp(5)), at(5, "b"), at(5, "a"), EventPosition::after(Stamp(4))];
        sorted.sort();
        assert_eq!(sorted, [at(5, ""), at(5, "a"), at(5, "b"), at(6, "")]);
        assert_eq!(EventPosition::after(Stamp::MAX).stamp, Stamp::MAX);
    }
}
