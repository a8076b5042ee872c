//! A bucket's history: snapshots and changes. [`Client::as_of`] reads past states.

use crate::client::Client;
use crate::error::Error;
use cairn_common::event::EventPosition;
use cairn_common::ids::{Stamp, TenantId};
use cairn_common::name::{BucketName, SnapshotName};
use cairn_common::wire::command::{Command, Refusal};
use cairn_common::wire::master::{ChangesPage, EventsPage, KeptHistory, MasterError, Snapshot, UndoHistoryPage, call};
use std::str::FromStr;
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

/// A point in time of a bucket, as users name it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PointInTime {
    /// When everything up to this stamp had happened.
    At(Stamp),
    /// When the snapshot was made.
    Snapshot(SnapshotName),
}

/// The text is not a point in time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "a point in time is a time with its zone, such as 2026-12-24T18:00:00Z or 2026-12-24T19:00:00+01:00, a day (its beginning in UTC), the number of a commit, or the name of a snapshot"
)]
pub struct ParsePointInTimeError;

/// Digits of the smallest number that is taken for a stamp: those of the year 2001.
const STAMP_DIGITS_MIN: usize = 18;

/// A time (RFC 3339) is the moment before anything happened in its millisecond, a day alone the one before anything happened on it, in UTC.
impl FromStr for PointInTime {
    type Err = ParsePointInTimeError;

    fn from_str(text: &str) -> Result<PointInTime, ParsePointInTimeError> {
        if let Ok(name) = SnapshotName::new(text) {
            return Ok(PointInTime::Snapshot(name));
        }
        if text.len() >= STAMP_DIGITS_MIN && text.bytes().all(|byte| byte.is_ascii_digit()) {
            return text.parse().map(|stamp| PointInTime::At(Stamp(stamp))).map_err(|_| ParsePointInTimeError);
        }
        let is_day = text.len() == "2026-12-24".len();
        let text = if is_day { format!("{text}T00:00:00Z") } else { with_rfc_offset(text) };
        let time = OffsetDateTime::parse(&text, &Rfc3339).map_err(|_| ParsePointInTimeError)?;
        let ms = u64::try_from(time.unix_timestamp_nanos() / 1_000_000).map_err(|_| ParsePointInTimeError)?;
        Ok(PointInTime::At(Stamp::before_ms(ms)))
    }
}

/// Writes an offset such as `+0100`, which `date +%z` and git print, as RFC 3339 has it.
fn with_rfc_offset(text: &str) -> String {
    match text.split_at_checked(text.len().saturating_sub("+0100".len())) {
        Some((time, offset))
            if offset.starts_with(['+', '-']) && offset[1..].bytes().all(|byte| byte.is_ascii_digit()) =>
        {
            let (hours, minutes) = offset.split_at(offset.len().min("+01".len()));
            format!("{}{hours}:{minutes}", time.trim_end())
        }
        _ => text.to_owned(),
    }
}

impl Client {
    /// How far the history of a bucket goes back, and when something of it ends next. Linearizable (P2).
    pub async fn kept_history(&self, bucket: &BucketName) -> Result<KeptHistory, Error> {
        Ok(self.call(call::KeptHistory { bucket: bucket.clone() }).await?)
    }

    /// Keeps what is in a bucket now until the snapshot is removed. Takes constant time.
    pub async fn make_snapshot(&self, bucket: &BucketName, name: &SnapshotName) -> Result<(), Error> {
        self.write(Command::MakeSnapshot { bucket: bucket.clone(), name: name.clone() }).await?;
        Ok(())
    }

    /// Removes a snapshot, and eventually the data that only it kept.
    pub async fn remove_snapshot(&self, bucket: &BucketName, name: &SnapshotName) -> Result<(), Error> {
        self.write(Command::RemoveSnapshot { bucket: bucket.clone(), name: name.clone() }).await?;
        Ok(())
    }

    /// Forks a bucket from its current state or from a snapshot. Takes constant time and no space. Changes to either bucket are not
    /// visible in the other.
    pub async fn fork_bucket(
        &self,
        from: &BucketName,
        snapshot: Option<&SnapshotName>,
        name: &BucketName,
    ) -> Result<(), Error> {
        // The masters fill in the caller's tenant.
        let (from, snapshot, name) = (from.clone(), snapshot.cloned(), name.clone());
        self.write(Command::ForkBucket { from, snapshot, name, tenant: TenantId::FIRST }).await?;
        Ok(())
    }

    /// The snapshots of a bucket, the oldest first.
    pub async fn snapshots(&self, bucket: &BucketName) -> Result<Vec<Snapshot>, Error> {
        Ok(self.call(call::Snapshots { bucket: bucket.clone() }).await?)
    }

    /// The stamp of a point in time of a bucket, for [`Client::as_of`].
    pub async fn stamp_of(&self, bucket: &BucketName, moment: &PointInTime) -> Result<Stamp, Error> {
        let name = match moment {
            PointInTime::At(stamp) => return Ok(*stamp),
            PointInTime::Snapshot(name) => name,
        };
        let snapshot = self.snapshots(bucket).await?.into_iter().find(|snapshot| snapshot.name == *name);
        let missing = || Refusal::NoSuchSnapshot { bucket: bucket.clone(), name: name.clone() };
        Ok(snapshot.ok_or_else(|| MasterError::Refused(missing()))?.stamp)
    }

    /// Events of a bucket's files with a prefix, oldest first, after a position; at most `limit`, up to 1,000. With `None`: no events, only the
    /// current position. Continuing from `next` misses nothing; if some events are no longer kept, that is an error.
    pub async fn events(
        &self,
        bucket: &BucketName,
        prefix: &str,
        after: Option<EventPosition>,
        limit: u32,
    ) -> Result<EventsPage, Error> {
        let (bucket, prefix) = (bucket.clone(), prefix.to_owned());
        Ok(self.call(call::Events { bucket, prefix, after, limit }).await?)
    }

    /// What happened to the files of a bucket that have a prefix, the newest first, before a change that was shown already; at most
    /// `limit`, up to 1,000.
    pub async fn changes(
        &self,
        bucket: &BucketName,
        prefix: &str,
        before: Option<(Stamp, String)>,
        limit: u32,
    ) -> Result<ChangesPage, Error> {
        let (bucket, prefix) = (bucket.clone(), prefix.to_owned());
        Ok(self.call(call::Changes { bucket, prefix, before, limit }).await?)
    }

    /// The same, and for each undo the stamp it rolled back to ([`Client::taking_back_to`]).
    pub async fn undo_history(
        &self,
        bucket: &BucketName,
        prefix: &str,
        before: Option<(Stamp, String)>,
        limit: u32,
    ) -> Result<UndoHistoryPage, Error> {
        let (bucket, prefix) = (bucket.clone(), prefix.to_owned());
        Ok(self.call(call::UndoHistory { bucket, prefix, before, limit }).await?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_name_of_a_moment_is_told_from_the_others() {
        let at = |stamp| Ok(PointInTime::At(stamp));
        assert_eq!("1970-01-01T00:00:01.5Z".parse(), at(Stamp::before_ms(1500)));
        assert_eq!("1970-01-01T01:00:00+01:00".parse(), at(Stamp::ZERO));
        assert_eq!("1970-01-02".parse(), at(Stamp::before_ms(86_400_000)));
        for text in ["1970-01-02T01:00:00+0100", "1970-01-01 22:30:00 -0130"] {
            assert_eq!(text.parse(), at(Stamp::before_ms(86_400_000)), "{text}");
        }
        let stamp = Stamp::from_ms(1_795_000_000_000).next(7);
        assert_eq!(stamp.to_string().parse(), at(stamp));
        assert_eq!("before-v2".parse(), Ok(PointInTime::Snapshot(SnapshotName::new("before-v2").unwrap())));
        for text in [
            "",
            "5",
            "7d",
            "2026-12",
            "+1",
            "2026-12-24T18:00:00",
            "2026-13-24",
            "1969-12-31T00:00:00Z",
            "1969-12-31",
            "99999999999999999999999",
            "a/b",
        ] {
            assert_eq!(text.parse::<PointInTime>(), Err(ParsePointInTimeError), "{text}");
        }
    }
}
