//! Signature Version 4 of the head of a request, in its `Authorization` header or in its URL ("Authenticating requests (AWS Signature Version 4)",
//! Amazon S3 API Reference). [`super::head`] has read it, and has refused heads that do not sign all that they must.

use super::error::{self, MISMATCH, error};
use super::operation::Query;
use crate::context::GatewayContext;
use crate::credentials::AccessKey;
use crate::s3_client::{UNRESERVED, UNRESERVED_IN_PATH};
use crate::upload::SignedHead;
use cairn_common::limits::CLOCK_SKEW_MS;
use http::request::Parts;
use percent_encoding::{percent_decode_str, percent_encode, utf8_percent_encode};
use ring::digest::{SHA256, digest};
use ring::hmac;
use s3s::{S3ErrorCode, S3Result};
use std::borrow::Cow;
use time::{Date, Month};

/// A head that says it was signed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Signature {
    /// By this access key.
    pub(crate) access: String,
    /// When, for which region, and with what result.
    pub(crate) head: SignedHead,
    /// The names of the headers that are signed, with `;` between them.
    pub(super) headers: String,
    /// For how many seconds a URL is good; `None`: the signature is in the header.
    pub(super) expires: Option<u32>,
}

impl Signature {
    /// Whether the access key signed this request, for now.
    pub(super) async fn verify(&self, front: &GatewayContext, parts: &Parts, query: Query<'_>) -> S3Result<()> {
        self.check_time(front.clock.wall_ms())?;
        let key = front.credentials.find(&self.access).await.map_err(error::credential)?;
        self.is_made_by(&key, parts, query)
            .then_some(())
            .ok_or_else(|| error(S3ErrorCode::SignatureDoesNotMatch, MISMATCH))
    }

    fn check_time(&self, now_ms: u64) -> S3Result<()> {
        let invalid = || error(S3ErrorCode::InvalidRequest, "The time of the signature is none of the calendar");
        let signed_ms = time_ms(&self.head.time).ok_or_else(invalid)?;
        let skewed = || error(S3ErrorCode::RequestTimeTooSkewed, "request time is too far from server time");
        let age_ms = now_ms.saturating_sub(signed_ms);
        match self.expires {
            _ if signed_ms > now_ms + CLOCK_SKEW_MS => Err(skewed()),
            None if age_ms > CLOCK_SKEW_MS => Err(skewed()),
            Some(seconds) if age_ms >= u64::from(seconds) * 1000 => {
                Err(error(S3ErrorCode::AccessDenied, "Request has expired"))
            }
            _ => Ok(()),
        }
    }

    /// Takes as long for every wrong signature.
    fn is_made_by(&self, key: &AccessKey, parts: &Parts, query: Query<'_>) -> bool {
        let SignedHead { time, region, signature } = &self.head;
        let mut given = [0; 32];
        let (Some(day), Ok(())) = (time.get(..8), hex::decode_to_slice(signature, &mut given)) else { return false };
        let key = key.signing_key(day, region);
        let is_of = |path: &str| {
            let mut text =
                ["AWS4-HMAC-SHA256\n", time, "\n", day, "/", region, "/s3/aws4_request\n"].concat().into_bytes();
            let mut hash = [0; 64];
            hex::encode_to_slice(digest(&SHA256, &self.canonical(parts, path, query)), &mut hash)
                .expect("two digits a byte");
            text.extend_from_slice(&hash);
            hmac::verify(&key, &text, &given).is_ok()
        };
        let sent = parts.uri.path();
        let decoded = Cow::from(percent_decode_str(sent));
        let path = Cow::from(percent_encode(&decoded, UNRESERVED_IN_PATH));
        // Some clients sign the path as they send it, with characters such as `=` left as they are.
        is_of(&path) || (path != sent && is_of(sent))
    }

    /// What is hashed: the request in the one form that client and server both come to.
    fn canonical(&self, parts: &Parts, path: &str, query: Query<'_>) -> Vec<u8> {
        let mut text = Vec::with_capacity(1024);
        let mut write = |pieces: &[&[u8]]| pieces.iter().for_each(|piece| text.extend_from_slice(piece));
        write(&[parts.method.as_str().as_bytes(), b"\n", path.as_bytes(), b"\n"]);
        let encode = |text| Cow::from(utf8_percent_encode(text, UNRESERVED));
        let signed = query.iter().filter(|(name, _)| name != "X-Amz-Signature");
        let mut pairs: Vec<_> = signed.map(|(name, value)| (encode(name), encode(value))).collect();
        pairs.sort_unstable();
        for (index, (name, value)) in pairs.iter().enumerate() {
            write(&[if index > 0 { b"&" } else { b"" }, name.as_bytes(), b"=", value.as_bytes()]);
        }
        write(&[b"\n"]);
        let mut names: Vec<&str> = self.headers.split(';').filter(|name| *name != "authorization").collect();
        names.sort_unstable();
        names.dedup();
        for name in &names {
            write(&[name.as_bytes(), b":"]);
            for (index, value) in parts.headers.get_all(*name).iter().enumerate() {
                write(&[if index > 0 { b"," } else { b"" }, &with_single_spaces(value.as_bytes())]);
            }
            write(&[b"\n"]);
        }
        let payload = parts.headers.get("x-amz-content-sha256").filter(|_| self.expires.is_none());
        write(&[
            b"\n",
            names.join(";").as_bytes(),
            b"\n",
            payload.map_or(b"UNSIGNED-PAYLOAD", |stated| stated.as_bytes()),
        ]);
        text
    }
}

/// The value of a header as it is signed. Bytes that are no UTF-8 count as they are.
fn with_single_spaces(value: &[u8]) -> Cow<'_, [u8]> {
    match str::from_utf8(value) {
        Ok(text) if text.contains(char::is_whitespace) => {
            text.split_whitespace().collect::<Vec<_>>().join(" ").into_bytes().into()
        }
        _ => value.into(),
    }
}

/// `YYYYMMDDTHHMMSSZ` in milliseconds since 1970; 0 if it is earlier.
fn time_ms(time: &str) -> Option<u64> {
    let two = |at: usize| time.get(at..at + 2)?.parse::<u8>().ok();
    let date = Date::from_calendar_date(time.get(..4)?.parse().ok()?, Month::try_from(two(4)?).ok()?, two(6)?).ok()?;
    let seconds = date.with_hms(two(9)?, two(11)?, two(13)?).ok()?.assume_utc().unix_timestamp();
    Some(u64::try_from(seconds).unwrap_or(0) * 1000)
}

#[cfg(test)]
mod tests {
    use super::super::head::pairs;
    use super::*;

    const SIGNED_MS: u64 = 1_369_353_600_000;
    /// The example of a URL in "Authenticating Requests: Using Query Parameters".
    const URL: &str = "/test.txt?X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential=AKIAIOSFODNN7EXAMPLE%2F20130524%2Fus-east-1%2Fs3%2Faws4_request\
                       &X-Amz-Date=20130524T000000Z&X-Amz-Expires=86400&X-Amz-SignedHeaders=host&X-Amz-Signature=any";

    fn signature(expires: Option<u32>) -> Signature {
        let signature = "aeeed9bbccd4d02ee5c0109b86d86835f995330da4c265957d157751f604d404".to_owned();
        let head = SignedHead { time: "20130524T000000Z".to_owned(), region: "us-east-1".to_owned(), signature };
        Signature { access: String::new(), head, headers: "host".to_owned(), expires }
    }

    #[test]
    fn a_signature_is_of_one_request_and_one_region() {
        let mut key = AccessKey::none();
        key.secret = "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY".to_owned();
        let is_right = |signature: &Signature, method: &str, url: &str, bucket: &str| {
            let request =
                http::Request::builder().method(method).uri(url).header("host", format!("{bucket}.s3.amazonaws.com"));
            let (parts, ()) = request.body(()).unwrap().into_parts();
            signature.is_made_by(&key, &parts, &pairs(parts.uri.query().unwrap()))
        };
        let (signed, mut elsewhere) = (signature(Some(86_400)), signature(Some(86_400)));
        elsewhere.head.region = "eu-west-1".to_owned();
        // First, so that its key is the one that is kept.
        assert!(!is_right(&elsewhere, "GET", URL, "examplebucket"));
        assert!(is_right(&signed, "GET", URL, "examplebucket"));
        assert!(is_right(&signed, "GET", &URL.replace("test.", "%74est."), "examplebucket"));
        assert!(!is_right(&signed, "PUT", URL, "examplebucket") && !is_right(&signed, "GET", URL, "other"));
        for url in [URL.replace("test", "rest"), URL.replace("86400", "86401"), format!("{URL}&acl"), format!("/{URL}")]
        {
            assert!(!is_right(&signed, "GET", &url, "examplebucket"), "{url}");
        }
    }

    #[test]
    fn a_header_is_good_around_its_time_and_a_url_until_it_expires() {
        let code =
            |expires, now_ms| signature(expires).check_time(now_ms).map_err(|error| error.code().as_str().to_owned());
        for expires in [None, Some(3600)] {
            assert_eq!(
                [SIGNED_MS - CLOCK_SKEW_MS, SIGNED_MS + CLOCK_SKEW_MS].map(|now| code(expires, now)),
                [Ok(()), Ok(())]
            );
            assert_eq!(code(expires, SIGNED_MS - CLOCK_SKEW_MS - 1).unwrap_err(), "RequestTimeTooSkewed");
        }
        assert_eq!(code(None, SIGNED_MS + CLOCK_SKEW_MS + 1).unwrap_err(), "RequestTimeTooSkewed");
        assert_eq!(code(Some(3600), SIGNED_MS + 3_599_999), Ok(()));
        assert_eq!(code(Some(3600), SIGNED_MS + 3_600_000).unwrap_err(), "AccessDenied");
        assert_eq!(time_ms("20130231T000000Z"), None);
    }
}
