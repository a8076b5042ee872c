//! Signature Version 4 of the head of a request, in its `Authorization` header or in its URL ("Authenticating requests (AWS Signature Version 4)",
//! Amazon S3 API Reference). [`super::head`] has read it, and has refused heads that do not sign all that they must.

use super::error::{self, MISMATCH, error};
use super::head::hash_in_query;
use super::operation::Query;
use crate::context::GatewayContext;
use crate::credentials::AccessKey;
use crate::upload::SignedHead;
use cairn_common::limits::CLOCK_SKEW_MS;
use cairn_import::s3_client::{UNRESERVED, UNRESERVED_IN_PATH};
use cairn_import::signing::service_key;
use http::request::Parts;
use percent_encoding::{percent_decode_str, percent_encode, utf8_percent_encode};
use ring::digest::{Context, SHA256, digest};
use ring::hmac;
use s3s::{S3ErrorCode, S3Result};
use std::borrow::Cow;
use std::sync::Arc;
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

/// What a plus in a path stood for when it was signed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SignedPlus {
    /// Itself.
    Plus,
    /// A space.
    Space,
    /// Either: the path was signed as it was sent.
    Either,
}

/// One way to write the query and the headers that are signed. The first is Amazon's; signers in use have the others.
#[derive(Clone, Copy)]
struct Dialect {
    /// Names of headers, and the values of a repeated parameter, stay in the order in which they were sent (Go).
    keeps_order: bool,
    /// Tabs and the spaces of Unicode count as spaces (botocore).
    folds_white_space: bool,
}

impl Dialect {
    const ALL: [Dialect; 4] = [
        Dialect { keeps_order: false, folds_white_space: false },
        Dialect { keeps_order: false, folds_white_space: true },
        Dialect { keeps_order: true, folds_white_space: false },
        Dialect { keeps_order: true, folds_white_space: true },
    ];
}

impl Signature {
    /// Whether the access key signed this request, for now.
    pub(super) async fn verify(
        &self,
        context: &GatewayContext,
        parts: &Parts,
        query: Query<'_>,
    ) -> S3Result<SignedPlus> {
        self.check_time(context.clock.wall_ms())?;
        let key = context.credentials.find(&self.access).await.map_err(error::credential)?;
        self.made_by(&key, parts, query).ok_or_else(|| error(S3ErrorCode::SignatureDoesNotMatch, MISMATCH))
    }

    /// The same for another service than S3, where the hash of the body is signed without being stated. Returns the key.
    pub(super) async fn verify_with_body(
        &self,
        context: &GatewayContext,
        service: &str,
        parts: &Parts,
        query: Query<'_>,
        body: &[u8],
    ) -> S3Result<Arc<AccessKey>> {
        self.check_time(context.clock.wall_ms())?;
        let key = context.credentials.find(&self.access).await.map_err(error::credential)?;
        let signing = service_key(&key.secret, self.day(), &self.head.region, service);
        let hash = hex::encode(digest(&SHA256, body));
        let matched = self.made_with((&signing, service), parts, query, [hash.as_bytes()].into_iter());
        matched.map(|_| key).ok_or_else(|| error(S3ErrorCode::SignatureDoesNotMatch, MISMATCH))
    }

    fn day(&self) -> &str {
        self.head.time.get(..8).unwrap_or_default()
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

    /// `None`: it was not. Takes as long for every wrong signature.
    fn made_by(&self, key: &AccessKey, parts: &Parts, query: Query<'_>) -> Option<SignedPlus> {
        let key = key.signing_key(self.day(), &self.head.region);
        self.made_with((&key, "s3"), parts, query, self.payloads(parts, query))
    }

    /// The same of the signing key for a service, where one of `payloads` stands for the body.
    fn made_with<'a>(
        &self,
        (key, service): (&hmac::Key, &str),
        parts: &Parts,
        query: Query<'_>,
        payloads: impl Iterator<Item = &'a [u8]> + Clone,
    ) -> Option<SignedPlus> {
        let SignedHead { time, region, signature } = &self.head;
        let (day, mut given) = (self.day(), [0; 32]);
        hex::decode_to_slice(signature, &mut given).ok()?;
        let is_of = |canonical: &[&[u8]]| {
            let mut hasher = Context::new(&SHA256);
            canonical.iter().for_each(|piece| hasher.update(piece));
            let mut hash = [0; 64];
            hex::encode_to_slice(hasher.finish(), &mut hash).expect("two digits a byte");
            let scope = ["AWS4-HMAC-SHA256\n", time, "\n", day, "/", region, "/", service, "/aws4_request\n"].concat();
            hmac::verify(key, &[scope.as_bytes(), &hash].concat(), &given).is_ok()
        };
        let (paths, mut tried) = (paths(parts.uri.path()), Vec::new());
        for dialect in Dialect::ALL {
            let middle = self.query_and_headers(parts, query, dialect);
            if tried.contains(&middle) {
                continue;
            }
            for payload in payloads.clone() {
                let method = parts.method.as_str().as_bytes();
                let found = paths.iter().find(|(path, _)| is_of(&[method, b"\n", path.as_bytes(), &middle, payload]));
                if let Some((_, plus)) = found {
                    return Some(*plus);
                }
            }
            tried.push(middle);
        }
        None
    }

    /// What may stand for the body at the end of what is signed. A URL need not sign the hash that it states there.
    fn payloads<'a>(&self, parts: &'a Parts, query: Query<'a>) -> impl Iterator<Item = &'a [u8]> + Clone + use<'a> {
        let stated = parts.headers.get("x-amz-content-sha256").map(http::HeaderValue::as_bytes);
        let unsigned = self.expires.map(|_| &b"UNSIGNED-PAYLOAD"[..]);
        unsigned.into_iter().chain(stated.or_else(|| self.expires.and(hash_in_query(query)).map(str::as_bytes)))
    }

    /// The canonical request between its path and its payload.
    fn query_and_headers(&self, parts: &Parts, query: Query<'_>, dialect: Dialect) -> Vec<u8> {
        let mut text = Vec::with_capacity(1024);
        let mut write = |pieces: &[&[u8]]| pieces.iter().for_each(|piece| text.extend_from_slice(piece));
        let encode = |text| Cow::from(utf8_percent_encode(text, UNRESERVED));
        let signed = query.iter().filter(|(name, _)| name != "X-Amz-Signature");
        let mut pairs: Vec<_> = signed.map(|(name, value)| (encode(name), encode(value))).collect();
        let mut names: Vec<&str> = Vec::new();
        // Each header once, so that what is hashed is no longer than the head.
        for name in self.headers.split(';').filter(|name| *name != "authorization") {
            if !names.iter().any(|known| known.eq_ignore_ascii_case(name)) {
                names.push(name);
            }
        }
        if dialect.keeps_order {
            pairs.sort_by(|one, other| one.0.cmp(&other.0));
        } else {
            pairs.sort_unstable();
            names.sort_unstable();
        }
        write(&[b"\n"]);
        for (index, (name, value)) in pairs.iter().enumerate() {
            write(&[if index > 0 { b"&" } else { b"" }, name.as_bytes(), b"=", value.as_bytes()]);
        }
        write(&[b"\n"]);
        for name in &names {
            write(&[name.as_bytes(), b":"]);
            for (index, value) in parts.headers.get_all(*name).iter().enumerate() {
                write(&[if index > 0 { b"," } else { b"" }, &with_single_spaces(value.as_bytes(), dialect)]);
            }
            write(&[b"\n"]);
        }
        write(&[b"\n", names.join(";").as_bytes(), b"\n"]);
        text
    }
}

/// The forms in which a path may have been signed.
fn paths(sent: &str) -> Vec<(String, SignedPlus)> {
    let canonical = |path| percent_encode(&Cow::from(percent_decode_str(path)), UNRESERVED_IN_PATH).to_string();
    let mut paths = vec![(canonical(sent), SignedPlus::Plus)];
    // Some clients sign the path as they send it, with characters such as `=` left as they are.
    if paths[0].0 != sent {
        paths.push((sent.to_owned(), SignedPlus::Either));
    }
    let spaced = sent.contains('+').then(|| sent.replace('+', "%20"));
    paths.extend(spaced.as_deref().map(|spaced| (canonical(spaced), SignedPlus::Space)));
    paths
}

/// The value of a header as it is signed. Bytes that are no UTF-8 count as they are.
fn with_single_spaces(value: &[u8], dialect: Dialect) -> Cow<'_, [u8]> {
    let is_space = |letter: char| letter == ' ' || (dialect.folds_white_space && letter.is_whitespace());
    match str::from_utf8(value) {
        Ok(text) if text.contains(is_space) => {
            text.split(is_space).filter(|word| !word.is_empty()).collect::<Vec<_>>().join(" ").into_bytes().into()
        }
        _ => value.into(),
    }
}

/// `YYYYMMDDTHHMMSSZ` in milliseconds since 1970; 0 if it is earlier.
pub(super) fn time_ms(time: &str) -> Option<u64> {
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
            signature.made_by(&key, &parts, &pairs(parts.uri.query().unwrap())).is_some()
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
    fn what_signers_write_in_their_own_way_is_understood() {
        let key = AccessKey::none();
        let request =
            http::Request::builder().uri("/a+b?p=2&p=1").header("host", "h").header("a", "x \u{3000} y".as_bytes());
        let (parts, ()) = request.body(()).unwrap().into_parts();
        let made = |names: &str, path: &str, middle: &str| {
            let canonical = format!("GET\n{path}\n{middle}\n\n{names}\nUNSIGNED-PAYLOAD");
            let hash = hex::encode(digest(&SHA256, canonical.as_bytes()));
            let text = format!("AWS4-HMAC-SHA256\n20130524T000000Z\n20130524/us-east-1/s3/aws4_request\n{hash}");
            let mut signed = Signature { headers: names.to_owned(), ..signature(Some(1)) };
            signed.head.signature = cairn_import::signing::signature_of(text.as_bytes(), "", "20130524", "us-east-1");
            signed.made_by(&key, &parts, &pairs(parts.uri.query().unwrap()))
        };
        let amazon = "p=1&p=2\na:x \u{3000} y\nhost:h";
        for (path, plus) in [("/a%2Bb", SignedPlus::Plus), ("/a%20b", SignedPlus::Space), ("/a+b", SignedPlus::Either)]
        {
            assert_eq!(made("a;host", path, amazon), Some(plus));
        }
        assert!(made("a;host", "/a%2Bb", "p=1&p=2\na:x y\nhost:h").is_some());
        assert!(made("host;a", "/a%2Bb", "p=2&p=1\nhost:h\na:x y").is_some());
        assert_eq!(made("a;host", "/a%2Bb", "p=1&p=2\na:xy\nhost:h"), None);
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
