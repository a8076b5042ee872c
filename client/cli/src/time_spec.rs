//! `--at`: reading what there was.

use crate::address::Remote;
use crate::context::CommandContext;
use crate::failure::{AtPath as _, Exit, Failure};
use crate::units::{moment, parse_age};
use cairn_client::{Client, ParsePointInTimeError, PointInTime};
use cairn_common::ids::Stamp;
use cairn_common::limits::CLOCKS_APART_MAX_MS;
use cairn_common::name::BucketName;
use cairn_common::seam::{Clock as _, SystemClock};
use cairn_common::wire::master::ClusterTime;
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
    /// Its stamp in a bucket. An age counts from the masters' time, since this machine's clock may be wrong.
    pub(crate) async fn stamp(&self, client: &Client, bucket: &BucketName) -> Result<Stamp, Failure> {
        match self {
            TimeSpec::Ago(age) => Ok(ago(*age, client.cluster_time().await?)),
            TimeSpec::Moment(moment) => Ok(client.stamp_of(bucket, moment).await?),
        }
    }

    /// The same for taking back all changes since. While the cluster's time is ahead, no age tells them apart.
    pub(crate) async fn stamp_to_undo(&self, client: &Client, bucket: &BucketName) -> Result<Stamp, Failure> {
        let TimeSpec::Ago(age) = self else { return self.stamp(client, bucket).await };
        let time = client.cluster_time().await?;
        if let Some(newest_ms) = time.and_then(ahead_at_ms) {
            let message =
                format!("the cluster's time is ahead, at {}, so an age would take back too much", moment(newest_ms));
            return Err(
                Failure::new(Exit::Usage, message).advise("leave --since out to take back one change at a time")
            );
        }
        Ok(ago(*age, time))
    }
}

/// What ages count from, in milliseconds since 1970: this machine's clock may be wrong.
pub(crate) async fn cluster_now_ms(client: &Client) -> Result<u64, Failure> {
    Ok(now_ms(client.cluster_time().await?))
}

/// `time`: that of the masters, if they say it.
fn now_ms(time: Option<ClusterTime>) -> u64 {
    time.map_or_else(|| SystemClock::new().wall_ms(), |time| time.now_ms)
}

fn ago(age: Duration, time: Option<ClusterTime>) -> Stamp {
    Stamp::before_ms(now_ms(time).saturating_sub(u64::try_from(age.as_millis()).unwrap_or(u64::MAX)))
}

/// The time that changes get now, if that is further ahead than the clocks of masters may be apart.
fn ahead_at_ms(time: ClusterTime) -> Option<u64> {
    Some(time.newest.ms()).filter(|newest_ms| *newest_ms > time.now_ms + CLOCKS_APART_MAX_MS)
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

    #[test]
    fn an_age_counts_from_the_time_of_the_masters() {
        let time = |newest_ms| ClusterTime { now_ms: 60_000, newest: Stamp::from_ms(newest_ms) };
        assert_eq!(ago(Duration::from_secs(5), Some(time(1))), Stamp::before_ms(55_000));
        assert_eq!((ahead_at_ms(time(61_000)), ahead_at_ms(time(900_000))), (None, Some(900_000)));
    }
}
