//! Bounds of what one request may be: one less and the bound itself are served, one more is refused, each in its own words.

use crate::support::TestGateway;
use crate::support::http::Request;
use crate::support::sign::{Signer, sha256, time};
use cairn_common::limits::CLOCK_SKEW_MS;
use cairn_common::listen::ListenOptions;
use cairn_gateway::limits;
use std::net::SocketAddr;

/// Headers of a request, as hyper has it.
const HEADERS_MAX: usize = 100;

/// A bound: what it is of, how much it is, how it is told, and a request of so much.
type Bound<'a> = (&'static str, usize, (u16, &'static str), &'a dyn Fn(usize) -> (SocketAddr, Request));

fn filled(start: &str, length: usize) -> String {
    format!("{start}{}", "x".repeat(length - start.len()))
}

/// A document of so many bytes, most of them blank.
fn spread(start: &str, end: &str, length: usize) -> String {
    format!("{start}{}{end}", " ".repeat(length - start.len() - end.len()))
}

#[tokio::test]
async fn requests_are_served_up_to_their_bounds_and_not_beyond() {
    let gateway = TestGateway::with_bucket().await;
    let (s3, api) = (gateway.s3, gateway.api);
    let basic = Signer::default().basic();
    let signed = |request: Request| {
        let hash = sha256(&request.body);
        (s3, Signer::default().sign(request, s3, &hash))
    };
    let head_max = ListenOptions::default().head_max_bytes;
    let bounds: [Bound<'_>; 8] = [
        ("path and query over S3", limits::URI_MAX_BYTES, (400, "InvalidURI"), &|length| {
            signed(Request::new("GET", &filled("/bucket?prefix=", length)))
        }),
        ("path and query", limits::URI_MAX_BYTES, (414, "uri-too-long"), &|length| {
            let target = filled("/v1/objects/bucket?list=&prefix=", length);
            (api, Request::new("GET", &target).with("authorization", basic.clone()))
        }),
        ("the head", head_max, (431, ""), &|length| {
            let others = "/healthz".len() + format!("host: {api}\r\nconnection: close\r\nx: \r\n").len();
            (api, Request::new("GET", "/healthz").with("x", "x".repeat(length - others)))
        }),
        ("headers", HEADERS_MAX, (431, ""), &|count| {
            // Beside Host and Connection.
            let request =
                (2..count).fold(Request::new("GET", "/healthz"), |request, n| request.with(&format!("x{n}"), ""));
            (api, request)
        }),
        ("a JSON document", limits::JSON_MAX_BYTES, (413, "too-large"), &|length| {
            let request = Request::new("PATCH", "/v1/buckets/bucket").with("authorization", basic.clone());
            (api, request.body(spread("{", "}", length)))
        }),
        ("an XML document", limits::XML_MAX_BYTES, (400, "MaxMessageLengthExceeded"), &|length| {
            let body = spread("<Tagging><TagSet>", "</TagSet></Tagging>", length);
            signed(Request::new("PUT", "/bucket?tagging=").body(body))
        }),
        ("a list in XML", limits::XML_LIST_MAX_BYTES, (400, "MaxMessageLengthExceeded"), &|length| {
            let body = spread("<Delete><Object><Key>k</Key></Object>", "</Delete>", length);
            signed(Request::new("POST", "/bucket?delete=").body(body))
        }),
        ("a key", cairn_common::limits::KEY_MAX_BYTES, (400, "KeyTooLongError"), &|length| {
            signed(Request::new("PUT", &format!("/bucket/{}", "k".repeat(length))))
        }),
    ];
    for (what, most, (status, told), request) in bounds {
        for length in [most - 1, most, most + 1] {
            let (to, request) = request(length);
            let answer = request.send(to).await;
            if length <= most {
                assert!(answer.status < 300, "{what} of {length}: {} {}", answer.status, answer.text());
            } else {
                assert_eq!(answer.status, status, "{what} of {length}");
                assert!(answer.text().contains(told), "{what} of {length}: {}", answer.text());
            }
        }
    }
}

#[tokio::test]
async fn signatures_are_good_for_a_quarter_of_an_hour_around_the_gateways_time() {
    let gateway = TestGateway::with_bucket().await;
    let skew = (CLOCK_SKEW_MS / 1000).cast_signed();
    for (later_s, served) in [(-skew + 60, true), (skew - 1, true), (-skew - 1, false), (skew + 60, false)] {
        let signer = Signer { time: time(later_s), ..Signer::default() };
        let answer = signer.sign(Request::new("GET", "/bucket"), gateway.s3, "UNSIGNED-PAYLOAD").send(gateway.s3).await;
        assert_eq!(answer.status == 200, served, "{later_s}: {}", answer.text());
        assert!(served || answer.code() == "RequestTimeTooSkewed");
    }
}
