//! Dates in headers, as clients write them. RFC 9110 (5.6.7) asks for a robust reader, and a condition whose date is not read is dropped.

use std::time::SystemTime;

const WEEKDAYS: [&str; 7] = ["Mon", "Tue", "Wed", "Thu", "Fri", "Sat", "Sun"];
/// Names of the time of Greenwich: mails have a number there, and rclone has `UTC`.
const ZONES: [&str; 4] = ["GMT", "-0000", "+0000", "UTC"];

/// A date of HTTP from 1970 to 9999. Its day may have one digit, as Java writes it, and its day of the week may be wrong.
pub(crate) fn parse(text: &str) -> Option<SystemTime> {
    httpdate::parse_http_date(text).ok().or_else(|| {
        let (weekday, rest) = ZONES.into_iter().find_map(|zone| text.strip_suffix(zone))?.split_once(", ")?;
        let zero = if rest.find(' ') == Some(1) { "0" } else { "" };
        let mut weekdays = std::iter::once(weekday).chain(WEEKDAYS);
        weekdays.find_map(|weekday| httpdate::parse_http_date(&format!("{weekday}, {zero}{rest}GMT")).ok())
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::{Duration, UNIX_EPOCH};

    #[test]
    fn a_date_is_known_by_its_day_however_it_is_spelled() {
        for text in [
            "Tue, 06 Mar 2007 19:36:42 GMT",
            "Tue, 6 Mar 2007 19:36:42 GMT",
            "Tue, 06 Mar 2007 19:36:42 +0000",
            "Fri, 06 Mar 2007 19:36:42 GMT",
            "Fri, 6 Mar 2007 19:36:42 UTC",
            "Tuesday, 06-Mar-07 19:36:42 -0000",
            "Tue Mar  6 19:36:42 2007",
        ] {
            assert_eq!(parse(text), Some(UNIX_EPOCH + Duration::from_secs(1_173_209_802)), "{text}");
        }
        for text in [
            "",
            "27 Mar 2007",
            "Tue, 07 Jul 1950 21:53:04 GMT",
            "Tue, 31 Feb 2007 19:36:42 GMT",
            "Tue, 06 Mar 2007 19:36:42 +0100",
        ] {
            assert_eq!(parse(text), None, "{text}");
        }
    }
}
