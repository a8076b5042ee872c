//! What MinIO has of its own, for both sides of its administration API: an import calls that API, and a gateway serves it.

pub mod payload;
pub mod policy;

use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

/// When a service account ends, in milliseconds since 1970. `None`: never, which MinIO writes as the start of 1970 or of the year 1.
pub fn expiry_ms(text: &str) -> Result<Option<u64>, time::error::Parse> {
    let seconds = OffsetDateTime::parse(text, &Rfc3339)?.unix_timestamp();
    Ok(u64::try_from(seconds).ok().filter(|seconds| *seconds > 0).map(|seconds| seconds * 1000))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_never_ends_has_no_end() {
        assert_eq!(expiry_ms("1970-01-01T00:00:00Z"), Ok(None));
        assert_eq!(expiry_ms("0001-01-01T00:00:00Z"), Ok(None));
        assert_eq!(expiry_ms("2030-01-01T00:00:00Z"), Ok(Some(1_893_456_000_000)));
        assert!(expiry_ms("tomorrow").is_err());
    }
}
