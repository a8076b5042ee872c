//! A line of the access log of a bucket, field by field as S3 has it ("Amazon S3 server access log format", Amazon S3 User Guide). What is not
//! known is `-`.
//!
//! Most of a line is untrusted text. It is percent-encoded wherever it could end its field or the line, and signatures, tokens
//! and encryption keys are left out: a reader of the log must not gain the access that they give.

use cairn_common::ids::TenantId;
use cairn_common::listen::TlsSession;
use cairn_common::logging::account;
use http::uri::PathAndQuery;
use http::{HeaderValue, Method, Uri, Version};
use percent_encoding::{AsciiSet, CONTROLS, NON_ALPHANUMERIC, percent_decode, percent_encode, utf8_percent_encode};
use std::fmt::Display;
use std::net::IpAddr;
use time::OffsetDateTime;

/// Stays as it is in a key.
const KEY: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.').remove(b'~').remove(b'/');
/// Would end a field in quotation marks, or the line; some readers take a backslash for the beginning of something.
const QUOTED: &AsciiSet = &CONTROLS.add(b'"').add(b'\\');
/// Would end a field without them.
const BARE: &AsciiSet = &QUOTED.add(b' ');
/// Parameters of a query that are secret, in small letters.
const SECRETS: [&str; 7] = [
    "signature",
    "token",
    "x-amz-copy-source-server-side-encryption-customer-key",
    "x-amz-security-token",
    "x-amz-server-side-encryption-customer-key",
    "x-amz-signature",
    "x-signature",
];
/// How often a URL inside a parameter may have been percent-encoded.
const ENCODINGS_MAX: usize = 4;

const MONTHS: [&str; 12] = ["Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"];

/// What a line says.
#[derive(Clone, Copy, Debug)]
pub(super) struct Line<'a> {
    pub(super) bucket: &'a str,
    /// When the request came, in milliseconds since 1970.
    pub(super) received_ms: u64,
    pub(super) peer: Option<IpAddr>,
    /// The access key whose signature or secret was right, and its tenant.
    pub(super) requester: Option<(TenantId, &'a str)>,
    pub(super) id: &'a str,
    /// As [`operation`] has it.
    pub(super) operation: &'a str,
    pub(super) key: Option<&'a str>,
    pub(super) method: &'a Method,
    pub(super) uri: &'a Uri,
    pub(super) version: Version,
    pub(super) status: u16,
    pub(super) error: Option<&'a str>,
    pub(super) bytes_sent: u64,
    pub(super) object_bytes: Option<u64>,
    pub(super) total_ms: u64,
    /// From the last byte of the request to the first one of the answer.
    pub(super) turn_around_ms: u64,
    pub(super) referer: Option<&'a HeaderValue>,
    pub(super) user_agent: Option<&'a HeaderValue>,
    /// That the request names, as it is written in its address.
    pub(super) version_id: Option<&'a str>,
    pub(super) host: Option<&'a HeaderValue>,
    /// How it was signed, as the process's own access log has it.
    pub(super) auth: &'a str,
    pub(super) tls: Option<TlsSession>,
    /// Whether the request, or a part of it, was allowed only because of an access control list.
    pub(super) by_acl: bool,
}

impl Line<'_> {
    /// The line without its first field, the owner of the bucket, and without its end.
    pub(super) fn text(&self) -> String {
        let requester =
            self.requester.map(|(tenant, access)| format!("arn:aws:iam::{}:user/{access}", account(tenant)));
        let (signature, auth) = signed(self.auth);
        let target = without_secrets(self.uri.path_and_query().map_or("", PathAndQuery::as_str).as_bytes());
        let sent = Some(self.bytes_sent).filter(|bytes| *bytes > 0);
        [
            self.bucket.to_owned(),
            time(self.received_ms),
            known(self.peer),
            requester.map_or_else(|| "-".to_owned(), |requester| bare(requester.as_bytes())),
            self.id.to_owned(),
            self.operation.to_owned(),
            known(self.key.map(|key| encoded(key, self.operation))),
            quoted(&[self.method.as_str().as_bytes(), &target, format!("{:?}", self.version).as_bytes()].join(&b' ')),
            self.status.to_string(),
            self.error.map_or_else(|| "-".to_owned(), |error| bare(error.as_bytes())),
            known(sent),
            known(self.object_bytes),
            self.total_ms.to_string(),
            self.turn_around_ms.to_string(),
            quoted(&without_secrets(self.referer.map_or(b"-", HeaderValue::as_bytes))),
            quoted(self.user_agent.map_or(b"-", HeaderValue::as_bytes)),
            bare(self.version_id.unwrap_or_default().as_bytes()),
            // There is no id of a host.
            "-".to_owned(),
            signature.to_owned(),
            known(self.tls.map(|tls| tls.cipher)),
            auth.to_owned(),
            self.host.map_or_else(|| "-".to_owned(), |host| bare(host.as_bytes())),
            known(self.tls.map(|tls| tls.version)),
            // There are no access points.
            "-".to_owned(),
            // S3 has a region after this by now, which is always the same here, and which programs do not expect that know the format of
            // before, as Ceph writes it.
            if self.by_acl { "Yes" } else { "-" }.to_owned(),
        ]
        .join(" ")
    }
}

/// A key, encoded twice, as in S3: as in an address, and for the log. Those of a batch stand in no address.
fn encoded(key: &str, operation: &str) -> String {
    let once = utf8_percent_encode(key, KEY).to_string();
    if operation.starts_with("BATCH.") { once } else { utf8_percent_encode(&once, KEY).to_string() }
}

fn known(value: Option<impl Display>) -> String {
    value.map_or_else(|| "-".to_owned(), |value| value.to_string())
}

/// Untrusted text, as a field of its own.
fn bare(text: &[u8]) -> String {
    if text.is_empty() { "-".to_owned() } else { percent_encode(text, BARE).to_string() }
}

fn quoted(text: &[u8]) -> String {
    format!("\"{}\"", percent_encode(text, QUOTED))
}

/// `[06/Feb/2019:00:00:38 +0000]`
fn time(ms: u64) -> String {
    let time = i64::try_from(ms / 1000).ok().and_then(|seconds| OffsetDateTime::from_unix_timestamp(seconds).ok());
    let time = time.unwrap_or(OffsetDateTime::UNIX_EPOCH);
    let (year, month, day) = (time.year(), MONTHS[usize::from(u8::from(time.month())) - 1], time.day());
    format!("[{day:02}/{month}/{year:04}:{:02}:{:02}:{:02} +0000]", time.hour(), time.minute(), time.second())
}

/// Version of the signature, and where it was.
fn signed(auth: &str) -> (&'static str, &'static str) {
    match auth {
        "header" => ("SigV4", "AuthHeader"),
        "query" => ("SigV4", "QueryString"),
        "form" => ("SigV4", "-"),
        "header-v2" => ("SigV2", "AuthHeader"),
        "query-v2" => ("SigV2", "QueryString"),
        "form-v2" => ("SigV2", "-"),
        "basic" | "bearer" => ("-", "AuthHeader"),
        "link" => ("-", "QueryString"),
        _ => ("-", "-"),
    }
}

/// A URL, or its path and query, with `-` for the value of each secret parameter.
fn without_secrets(url: &[u8]) -> Vec<u8> {
    let Some(mark) = url.iter().position(|byte| *byte == b'?') else { return url.to_vec() };
    let (path, query) = url.split_at(mark + 1);
    let shown = query.split(|byte| *byte == b'&').map(|pair| {
        let name = pair.split(|byte| *byte == b'=').next().unwrap_or(pair);
        if has_secret(pair) { [name, b"=-"].concat() } else { pair.to_vec() }
    });
    [path, &shown.collect::<Vec<_>>().join(&b'&')].concat()
}

/// Whether a parameter is secret, or has a URL with such a parameter as its value, as pages that redirect have.
fn has_secret(pair: &[u8]) -> bool {
    let mut text = pair.to_vec();
    for _ in 0..ENCODINGS_MAX {
        text = percent_decode(&text).collect();
    }
    let is_secret = |name: &[u8]| SECRETS.iter().any(|secret| name.eq_ignore_ascii_case(secret.as_bytes()));
    text.split(|byte| b"?&#".contains(byte)).any(|pair| pair.split(|byte| *byte == b'=').next().is_some_and(is_secret))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_signed_url_inside_a_parameter_is_left_out() {
        for inner in [
            "https%3A%2F%2Fs3%2Fk%3FExpires%3D1%26Signature%3Dabc",
            "/k%253FX-Amz-Signature%253Dabc",
            "/k?Signature=abc",
        ] {
            assert_eq!(
                without_secrets(format!("/?a=signature&next={inner}&b=2").as_bytes()),
                b"/?a=signature&next=-&b=2"
            );
        }
    }

    fn line<'a>(uri: &'a Uri, method: &'a Method) -> Line<'a> {
        Line {
            bucket: "photos",
            received_ms: 1_549_411_238_999,
            peer: Some("192.0.2.3".parse().unwrap()),
            requester: Some((TenantId(7), "CK1")),
            id: "3E57427F3E000000",
            operation: "REST.GET.OBJECT",
            key: Some("a b/\u{e4}.jpg"),
            method,
            uri,
            version: Version::HTTP_11,
            status: 200,
            error: None,
            bytes_sent: 113,
            object_bytes: Some(4096),
            total_ms: 7,
            turn_around_ms: 5,
            referer: None,
            user_agent: None,
            version_id: None,
            host: None,
            auth: "header",
            tls: Some(TlsSession { version: "TLSv1.3", cipher: "TLS_AES_128_GCM_SHA256" }),
            by_acl: false,
        }
    }

    /// Splits a line as programs do that read such logs: at spaces outside of quotation marks and brackets.
    fn fields(line: &str) -> Vec<String> {
        let (mut fields, mut until) = (vec![String::new()], None);
        for letter in line.chars() {
            match (letter, until) {
                (end, Some(wanted)) if end == wanted => until = None,
                ('"', None) => until = Some('"'),
                ('[', None) => until = Some(']'),
                (' ', None) => fields.push(String::new()),
                (letter, _) => fields.last_mut().unwrap().push(letter),
            }
        }
        fields
    }

    #[test]
    fn a_line_has_the_fields_of_s3() {
        let uri = "/photos/a%20b/%C3%A4.jpg?versionId=abc".parse().unwrap();
        let agent = HeaderValue::from_static("Boto3/1");
        let host = HeaderValue::from_static("localhost:9000");
        let line =
            Line { user_agent: Some(&agent), host: Some(&host), version_id: Some("abc"), ..line(&uri, &Method::GET) };
        assert_eq!(
            line.text(),
            "photos [06/Feb/2019:00:00:38 +0000] 192.0.2.3 arn:aws:iam::000000000007:user/CK1 3E57427F3E000000 REST.GET.OBJECT \
             a%2520b/%25C3%25A4.jpg \"GET /photos/a%20b/%C3%A4.jpg?versionId=abc HTTP/1.1\" 200 - 113 4096 7 5 \"-\" \"Boto3/1\" abc - SigV4 \
             TLS_AES_128_GCM_SHA256 AuthHeader localhost:9000 TLSv1.3 - -"
        );
        let nobody =
            Line { requester: None, key: None, bytes_sent: 0, object_bytes: None, tls: None, auth: "-", ..line };
        let nobody = Line { status: 404, error: Some("NoSuchKey"), host: None, by_acl: true, ..nobody };
        let found = fields(&nobody.text());
        assert_eq!((found.len(), found[24].as_str()), (25, "Yes"), "26 with the owner");
        assert_eq!((found[3].as_str(), found[6].as_str(), found[9].as_str()), ("-", "-", "NoSuchKey"));
    }

    #[test]
    fn no_text_of_a_request_ends_its_field_or_the_line() {
        let evil = HeaderValue::from_bytes(b"x\" 200 - \\\t\xe4 [a]").unwrap();
        let uri = "/photos/a\"b?versionId=%0A%22".parse().unwrap();
        let line = Line {
            referer: Some(&evil),
            user_agent: Some(&evil),
            host: Some(&evil),
            key: Some("a\n\" b"),
            error: Some("a b\n"),
            version_id: Some("a b\""),
            requester: Some((TenantId(7), "C\" K\n")),
            ..line(&uri, &Method::GET)
        };
        let text = line.text();
        assert!(!text.contains(char::is_control) && text.is_ascii(), "{text}");
        assert_eq!(text.matches('"').count(), 6, "{text}");
        assert_eq!(fields(&text).len(), 25, "{text}");
    }

    #[test]
    fn neither_a_customers_key_nor_the_signature_of_a_referer_is_logged() {
        let key = "server-side-encryption-customer-key";
        let uri =
            format!("/b/k?x-amz-{key}=hidden&X-Amz-Copy-Source-{key}=hidden&x-amz-{key}-md5=shown").parse().unwrap();
        let referer = HeaderValue::from_static("https://s3.test/b/page?Expires=1&Signature=hidden");
        let text = Line { referer: Some(&referer), ..line(&uri, &Method::GET) }.text();
        assert!(!text.contains("hidden") && text.contains("-md5=shown"), "{text}");
        assert!(text.contains("\"https://s3.test/b/page?Expires=1&Signature=-\""), "{text}");
    }

    #[test]
    fn what_a_link_allows_is_not_for_readers_of_the_log() {
        let uri = "/b/k?X-Amz-Signature=abc&X%2DAmz-Security-Token=def&x-signature=ghi&Signature=jkl&x-foo=bar"
            .parse()
            .unwrap();
        let text = line(&uri, &Method::GET).text();
        assert!(
            text.contains("/b/k?X-Amz-Signature=-&X%2DAmz-Security-Token=-&x-signature=-&Signature=-&x-foo=bar "),
            "{text}"
        );
    }
}
