//! AWS Signature Version 4 in the query of a URL, as S3 clients and gateways know it ("Authenticating Requests: Using Query Parameters",
//! Amazon S3 API Reference), or in headers, for APIs that take no signed URLs. Signing is pure: endpoint, key, time and request in, URL or
//! headers out.

use super::InvalidStore;
use crate::signing::service_key;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use ring::digest::{SHA256, digest};
use ring::hmac;
use time::OffsetDateTime;

/// Longest time that a signed URL can be good for, in seconds.
pub const EXPIRES_MAX_SECONDS: u64 = 7 * 24 * 3600;

/// What RFC 3986 calls unreserved stays as it is.
pub const UNRESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
/// In a path slashes stay as well.
pub const UNRESERVED_IN_PATH: &AsciiSet = &UNRESERVED.remove(b'/');

/// An S3 endpoint: scheme and authority, nothing more.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Endpoint {
    /// `http` or `https`.
    pub scheme: &'static str,
    /// Host, and port if it is not the scheme's own.
    pub host: String,
}

impl Endpoint {
    /// Reads `http://HOST[:PORT]` or the same with `https`.
    pub fn parse(text: &str) -> Result<Endpoint, InvalidStore> {
        let split = ["http", "https"].into_iter().find_map(|scheme| {
            let rest = text.strip_prefix(scheme)?.strip_prefix("://")?;
            Some((scheme, rest.strip_suffix('/').unwrap_or(rest)))
        });
        let sound = |host: &str| {
            let plain = |byte: u8| byte.is_ascii_alphanumeric() || b".-:[]".contains(&byte);
            !host.is_empty() && host.bytes().all(plain)
        };
        match split {
            Some((scheme, host)) if sound(host) => {
                let own = if scheme == "http" { ":80" } else { ":443" };
                // Clients leave the scheme's own port out of the header that is signed.
                let host = host.strip_suffix(own).unwrap_or(host).to_owned();
                Ok(Endpoint { scheme, host })
            }
            _ => Err(InvalidStore(format!("{text:?} is no endpoint: write http://HOST:PORT"))),
        }
    }

    /// Whether it is one of Amazon's.
    pub fn is_amazon(&self) -> bool {
        self.host.ends_with(".amazonaws.com")
    }

    /// Where the same store has the buckets of a region: Amazon has an address for each.
    pub fn in_region(&self, region: &str) -> Endpoint {
        let rest = self.host.strip_suffix(".amazonaws.com").and_then(|name| name.strip_prefix("s3"));
        let is_region = |rest: &str| rest.strip_prefix(['.', '-']).is_some_and(|name| !name.contains('.'));
        match rest.is_some_and(|rest| rest.is_empty() || is_region(rest)) {
            true => Endpoint { scheme: self.scheme, host: format!("s3.{region}.amazonaws.com") },
            false => self.clone(),
        }
    }
}

impl std::fmt::Display for Endpoint {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}://{}", self.scheme, self.host)
    }
}

/// Whose signature it is.
#[derive(Clone)]
pub struct Signer {
    /// Id of the access key.
    pub access: String,
    /// Its secret.
    pub secret: String,
    /// Which region the server believes to be.
    pub region: String,
    /// What belongs to a key that is good for a time only.
    pub token: Option<String>,
}

/// What is asked of the server.
#[derive(Clone, Copy, Debug)]
pub struct Request<'a> {
    /// `GET`, `PUT`, …
    pub method: &'a str,
    /// Path, not encoded: `/bucket/key`.
    pub path: &'a str,
    /// Further parameters, not encoded.
    pub query: &'a [(&'a str, &'a str)],
    /// Headers that must come with it as they are here, names in lower case.
    pub headers: &'a [(&'a str, &'a str)],
    /// How long the URL is good for, in seconds.
    pub expires: u64,
}

impl Signer {
    /// The URL for a request, good from `now_ms` (since 1970) on.
    pub fn presign(&self, endpoint: &Endpoint, request: &Request<'_>, now_ms: u64) -> String {
        let (path, query) = self.sign(&endpoint.host, request, now_ms);
        // Many programs fold `.` and `..` before they send a path, unless its slashes are hidden from them. What is signed is the
        // path with its slashes, as the server sees it after decoding.
        let folds = request.path.split('/').any(|segment| segment == "." || segment == "..");
        let sent = if folds { hide_slashes(request.path) } else { path };
        format!("{}://{}{sent}?{query}", endpoint.scheme, endpoint.host)
    }

    fn sign(&self, host: &str, request: &Request<'_>, now_ms: u64) -> (String, String) {
        let stamp = compact(now_ms);
        let day = &stamp[..8];
        let scope = format!("{day}/{}/s3/aws4_request", self.region);
        let (credential, expires) = (format!("{}/{scope}", self.access), request.expires.to_string());
        let mut headers: Vec<(&str, String)> =
            request.headers.iter().map(|(name, value)| (*name, plain(value))).collect();
        headers.push(("host", host.to_owned()));
        headers.sort();
        let names = headers.iter().map(|(name, _)| *name).collect::<Vec<_>>().join(";");
        let headers: String = headers.iter().map(|(name, value)| format!("{name}:{value}\n")).collect();
        let mut pairs: Vec<(String, String)> = [
            ("X-Amz-Algorithm", "AWS4-HMAC-SHA256"),
            ("X-Amz-Credential", &credential),
            ("X-Amz-Date", &stamp),
            ("X-Amz-Expires", &expires),
            ("X-Amz-SignedHeaders", &names),
        ]
        .iter()
        .copied()
        .chain(self.token.as_deref().map(|token| ("X-Amz-Security-Token", token)))
        .chain(request.query.iter().copied())
        .map(|(name, value)| (encode(name, UNRESERVED), encode(value, UNRESERVED)))
        .collect();
        pairs.sort();
        let query: Vec<String> = pairs.iter().map(|(name, value)| format!("{name}={value}")).collect();
        let (query, path) = (query.join("&"), encode(request.path, UNRESERVED_IN_PATH));
        let canonical = format!("{}\n{path}\n{query}\n{headers}\n{names}\nUNSIGNED-PAYLOAD", request.method);
        let signature = self.signature(&stamp, (&scope, "s3"), &canonical);
        (path, format!("{query}&X-Amz-Signature={signature}"))
    }

    /// The headers that sign a GET of `path`, sent to `host` at `now_ms` (since 1970).
    pub fn headers(&self, host: &str, path: &str, query: &[(&str, &str)], now_ms: u64) -> Vec<(&'static str, String)> {
        self.headers_for("s3", ("GET", host, path), (query, b""), now_ms)
    }

    /// The same for any service, method and body.
    pub(super) fn headers_for(
        &self,
        service: &str,
        (method, host, path): (&str, &str, &str),
        (query, body): (&[(&str, &str)], &[u8]),
        now_ms: u64,
    ) -> Vec<(&'static str, String)> {
        let stamp = compact(now_ms);
        let scope = format!("{}/{}/{service}/aws4_request", &stamp[..8], self.region);
        let mut headers =
            vec![("x-amz-content-sha256", hex::encode(digest(&SHA256, body))), ("x-amz-date", stamp.clone())];
        headers.extend(self.token.clone().map(|token| ("x-amz-security-token", token)));
        let names: String = headers.iter().map(|(name, _)| format!(";{name}")).collect();
        let values: String = headers.iter().map(|(name, value)| format!("{name}:{value}\n")).collect();
        let mut query = query.to_vec();
        query.sort_unstable();
        let (path, query) = (encode(path, UNRESERVED_IN_PATH), encoded_query(&query));
        let canonical = format!("{method}\n{path}\n{query}\nhost:{host}\n{values}\nhost{names}\n{}", headers[0].1);
        let (access, signature) = (&self.access, self.signature(&stamp, (&scope, service), &canonical));
        let signed =
            format!("AWS4-HMAC-SHA256 Credential={access}/{scope}, SignedHeaders=host{names}, Signature={signature}");
        headers.push(("authorization", signed));
        headers
    }

    fn signature(&self, stamp: &str, (scope, service): (&str, &str), canonical: &str) -> String {
        let hashed = hex::encode(digest(&SHA256, canonical.as_bytes()));
        let to_sign = format!("AWS4-HMAC-SHA256\n{stamp}\n{scope}\n{hashed}");
        hex::encode(hmac::sign(&service_key(&self.secret, &stamp[..8], &self.region, service), to_sign.as_bytes()))
    }
}

/// The value of a header as it is signed: without spaces around it, and with one where there are several.
fn plain(value: &str) -> String {
    value.split_whitespace().collect::<Vec<_>>().join(" ")
}

fn encode(text: &str, set: &'static AsciiSet) -> String {
    utf8_percent_encode(text, set).to_string()
}

/// A path as it is sent.
pub fn encoded_path(path: &str) -> String {
    encode(path, UNRESERVED_IN_PATH)
}

/// Parameters as they are sent.
pub fn encoded_query(query: &[(&str, &str)]) -> String {
    let pairs = query.iter().map(|(name, value)| format!("{}={}", encode(name, UNRESERVED), encode(value, UNRESERVED)));
    pairs.collect::<Vec<_>>().join("&")
}

/// `/bucket/key` with the slashes inside the key encoded.
fn hide_slashes(path: &str) -> String {
    let bucket_end = path[1..].find('/').map_or(path.len(), |at| at + 2);
    format!("{}{}", encode(&path[..bucket_end], UNRESERVED_IN_PATH), encode(&path[bucket_end..], UNRESERVED))
}

/// `YYYYMMDDTHHMMSSZ`.
fn compact(now_ms: u64) -> String {
    let seconds = i64::try_from(now_ms / 1000).unwrap_or_default();
    let moment = OffsetDateTime::from_unix_timestamp(seconds).unwrap_or(OffsetDateTime::UNIX_EPOCH);
    let (date, time) = (moment.date(), moment.time());
    let month = u8::from(date.month());
    let (hour, minute, second) = (time.hour(), time.minute(), time.second());
    format!("{:04}{month:02}{:02}T{hour:02}{minute:02}{second:02}Z", date.year(), date.day())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn signer() -> Signer {
        Signer {
            access: "AKIAIOSFODNN7EXAMPLE".to_owned(),
            secret: "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY".to_owned(),
            region: "us-east-1".to_owned(),
            token: None,
        }
    }

    /// The example of the reference: a GET of /test.txt, good for a day.
    #[test]
    fn the_signature_is_that_of_the_reference() {
        let endpoint = Endpoint::parse("https://examplebucket.s3.amazonaws.com").unwrap();
        let request = Request { method: "GET", path: "/test.txt", query: &[], headers: &[], expires: 86400 };
        let url = signer().presign(&endpoint, &request, 1_369_353_600_000);
        let signature = "X-Amz-Signature=aeeed9bbccd4d02ee5c0109b86d86835f995330da4c265957d157751f604d404";
        assert!(url.ends_with(signature), "{url}");
        assert!(url.starts_with("https://examplebucket.s3.amazonaws.com/test.txt?X-Amz-Algorithm=AWS4-HMAC-SHA256"));
        assert!(url.contains("X-Amz-Date=20130524T000000Z"));
    }

    /// The example of the same reference for lists of objects: the headers that are signed are those that this sends.
    #[test]
    fn headers_are_signed_as_in_the_reference() {
        let query = [("prefix", "J"), ("max-keys", "2")];
        let headers = signer().headers("examplebucket.s3.amazonaws.com", "/", &query, 1_369_353_600_000);
        let expected = "AWS4-HMAC-SHA256 Credential=AKIAIOSFODNN7EXAMPLE/20130524/us-east-1/s3/aws4_request, \
            SignedHeaders=host;x-amz-content-sha256;x-amz-date, \
            Signature=34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7";
        assert_eq!(headers.last().unwrap(), &("authorization", expected.to_owned()));
    }

    #[test]
    fn endpoints_are_scheme_and_authority() {
        let url = |endpoint: Endpoint| format!("{}://{}", endpoint.scheme, endpoint.host);
        let parse = |text| Endpoint::parse(text).map(url);
        assert_eq!(parse("http://127.0.0.1:9000/").unwrap(), "http://127.0.0.1:9000");
        assert_eq!(parse("https://s3.example.org:443").unwrap(), "https://s3.example.org");
        assert_eq!(parse("http://[::1]:9000").unwrap(), "http://[::1]:9000");
        for bad in ["", "s3.example.org", "ftp://x", "http://", "http://x/y", "http://a@b", "http://x?y"] {
            assert!(Endpoint::parse(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn only_amazons_plain_addresses_change_with_the_region() {
        let moved = |host: &str| Endpoint::parse(&format!("https://{host}")).unwrap().in_region("eu-west-1").host;
        for host in ["s3.amazonaws.com", "s3.us-east-2.amazonaws.com", "s3-us-west-2.amazonaws.com"] {
            assert_eq!(moved(host), "s3.eu-west-1.amazonaws.com");
        }
        for host in [
            "minio:9000",
            "s3.example.org",
            "s3-fips.us-east-2.amazonaws.com",
            "bucket.vpce-1.s3.us-east-2.vpce.amazonaws.com",
        ] {
            assert_eq!(moved(host), host);
        }
    }

    #[test]
    fn keys_stay_what_they_are_on_the_way() {
        let endpoint = Endpoint::parse("http://h").unwrap();
        let path = |path| {
            let url =
                signer().presign(&endpoint, &Request { method: "GET", path, query: &[], headers: &[], expires: 1 }, 0);
            url[8..].split('?').next().unwrap().to_owned()
        };
        assert_eq!(path("/b/a b/ü+&=?"), "/b/a%20b/%C3%BC%2B%26%3D%3F");
        assert_eq!(path("/b/a//b/"), "/b/a//b/");
        assert_eq!(path("/b/a/../c"), "/b/a%2F..%2Fc");
        assert_eq!(path("/b"), "/b");
    }
}
