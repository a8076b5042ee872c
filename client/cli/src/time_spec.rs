//! `--at`: reading what there was.

use crate::address::Remote;
use crate::context::CommandContext;
use crate::failure::{AtPath as _, Failure};
use crate::units::parse_age;
use cairn_client::{Client, ParsePointInTimeError, PointInTime};
use cairn_common::ids::Stamp;
use cairn_common::name::BucketName;
use cairn_common::seam::{Clock as _, SystemClock};
use clap::Args;
use std::str::FromStr;
use std::time::Duration;

/// A point in time, as given on the command line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum TimeSpec {
    /// So long ago.
    Ago(Duration),
    /// A time, or a snapshot.
    Moment(PointInTime),
}

impl FromStr for TimeSpec {
    type Err = String;

    fn from_str(text: &str) -> Result<TimeSpec, String> {
        let wrong = |_| format!("{ParsePointInTimeError}; or how long ago it was: 90m, 2d");
        text.parse().map(TimeSpec::Moment).or_else(|_| parse_age(text).map(TimeSpec::Ago)).map_err(wrong)
    }
}

impl TimeSpec {
    /// Its stamp in a bucket.
    pub(crate) async fn stamp(&self, client: &Client, bucket: &BucketName) -> Result<Stamp, Failure> {
        match self {
            TimeSpec::Ago(age) => {
                let ms = u64::try_from(age.as_millis()).unwrap_or(u64::MAX);
                Ok(Stamp::before_ms(SystemClock::new().wall_ms().saturating_sub(ms)))
            }
            TimeSpec::Moment(moment) => Ok(client.stamp_of(bucket, moment).await?),
        }
    }
}

/// The option of verbs that read.
#[derive(Args, Clone, Debug, Default)]
pub(crate) struct AtArgs {
    /// Point in time: a time (2026-12-24T18:00:00Z), the start of a day (2026-12-24), an age (2d, 90m), or a snapshot
    #[arg(long, value_name = "TIME|AGE|SNAPSHOT")]
    pub(crate) at: Option<TimeSpec>,
}

impl AtArgs {
    /// The client for an address, at the requested point in time.
    pub(crate) async fn client(&self, session: &CommandContext, remote: &Remote) -> Result<Client, Failure> {
        let client = session.clients.of(remote).await?;
        let Some(when) = &self.at else { return Ok(client) };
        let stamp = when.stamp(&client, &remote.bucket).await.at(remote)?;
        Ok(client.as_of(stamp))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ages_times_and_snapshots_are_told_apart() {
        assert_eq!("90m".parse(), Ok(TimeSpec::Ago(Duration::from_secs(5400))));
        assert_eq!("5".parse(), Ok(TimeSpec::Ago(Duration::from_secs(5))));
        assert!(matches!("d7".parse(), Ok(TimeSpec::Moment(PointInTime::Snapshot(_)))));
        assert!(matches!("2026-12-24T18:00:00Z".parse(), Ok(TimeSpec::Moment(PointInTime::At(_)))));
        assert!("yesterday evening".parse::<TimeSpec>().is_err());
    }
}
