//! At which hours of the day an import begins to copy objects.

use crate::seam::Clock;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::str::FromStr;
use std::time::Duration;

const DAY_SECONDS: i64 = 24 * 3600;
/// The clock is read again after so long: it may be set.
const LOOK_AGAIN: Duration = Duration::from_secs(60);

/// From one full hour to another; over midnight if the first is later.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hours {
    from: u8,
    until: u8,
    /// How far their time zone is ahead of UTC.
    zone_seconds: i32,
}

impl fmt::Display for Hours {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.from, self.until)
    }
}

impl FromStr for Hours {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Hours, &'static str> {
        let hour = |text: &str| text.trim().parse().ok().filter(|hour| *hour <= 24).map(|hour: u8| hour % 24);
        let hours = text
            .split_once('-')
            .and_then(|(from, until)| Some(Hours { from: hour(from)?, until: hour(until)?, zone_seconds: 0 }));
        hours.filter(|hours| hours.from != hours.until).ok_or("write two full hours: 22-6")
    }
}

impl Hours {
    /// The same in a time zone that is so many seconds ahead of UTC.
    pub fn in_zone(self, zone_seconds: i32) -> Hours {
        Hours { zone_seconds, ..self }
    }

    /// How long it is until they begin, at so many milliseconds since 1970. Zero: they have begun.
    pub fn time_until(self, now_ms: u64) -> Duration {
        let (from, until) = (i64::from(self.from) * 3600, i64::from(self.until) * 3600);
        let since = ((now_ms / 1000).cast_signed() + i64::from(self.zone_seconds) - from).rem_euclid(DAY_SECONDS);
        let has_begun = since < (until - from).rem_euclid(DAY_SECONDS);
        Duration::from_secs(if has_begun { 0 } else { (DAY_SECONDS - since).unsigned_abs() })
    }

    /// Returns when it is one of them. Cancel-safe.
    pub async fn wait(self, clock: &dyn Clock) {
        while let Some(left) = Some(self.time_until(clock.wall_ms())).filter(|left| !left.is_zero()) {
            clock.sleep(left.min(LOOK_AGAIN)).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hours_may_go_over_midnight() {
        let wait =
            |hours: &str, hour: u64| hours.parse::<Hours>().unwrap().time_until(hour * 3_600_000).as_secs() / 3600;
        assert_eq!("22-6".parse::<Hours>().unwrap().in_zone(-3 * 3600).time_until(0).as_secs(), 3600);
        assert_eq!([21, 22, 23, 0, 5, 6, 12].map(|hour| wait("22-6", hour)), [1, 0, 0, 0, 0, 16, 10]);
        assert_eq!([0, 1, 12, 13, 23].map(|hour| wait("1-13", hour)), [1, 0, 0, 12, 2]);
        assert_eq!([0, 17, 18, 23].map(|hour| wait("18-24", hour)), [18, 1, 0, 0]);
        for bad in ["", "22", "6-6", "0-24", "22-25", "22:30-6", "-6"] {
            assert!(bad.parse::<Hours>().is_err(), "{bad}");
        }
    }
}
