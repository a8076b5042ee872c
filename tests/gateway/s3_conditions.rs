//! Conditions and ranges over S3, as RFC 9110 has them: what is understood counts, and what is not is passed over.

use crate::support::TestGateway;
use crate::support::http::Request;

const OLD: &str = "Thu, 01 Jan 2015 00:00:00 GMT";

async fn put(gateway: &TestGateway, key: &str, body: &str) -> String {
    let answer = gateway.s3(Request::new("PUT", &format!("/bucket/{key}")).body(body)).await;
    assert_eq!(answer.status, 200, "{}", answer.text());
    answer.header("etag").to_owned()
}

#[tokio::test]
async fn a_download_that_goes_on_never_mixes_two_versions() {
    let gateway = TestGateway::with_bucket().await;
    let old = put(&gateway, "f", "old").await;
    let now = put(&gateway, "f", "0123456789").await;
    let modified = gateway.s3(Request::new("HEAD", "/bucket/f")).await.header("last-modified").to_owned();
    let weak = format!("W/{now}");
    for (if_range, is_whole) in [
        (now.as_str(), false),
        // Both were stored in that second.
        (modified.as_str(), true),
        (old.as_str(), true),
        (weak.as_str(), true),
        (OLD, true),
        ("nonsense", true),
    ] {
        for method in ["GET", "HEAD"] {
            let request = Request::new(method, "/bucket/f").with("range", "bytes=2-").with("if-range", if_range);
            let answer = gateway.s3(request).await;
            let right = if is_whole { (200, "10", "") } else { (206, "8", "bytes 2-9/10") };
            let found = (answer.status, answer.header("content-length"), answer.find("content-range").unwrap_or(""));
            assert_eq!(found, right, "{method} {if_range}");
        }
    }
    // A range that the new version does not have is no error if the old one was meant.
    let beyond = |tag: &str| Request::new("GET", "/bucket/f").with("range", "bytes=50-").with("if-range", tag);
    assert_eq!(gateway.s3(beyond(&now)).await.status, 416);
    let whole = gateway.s3(beyond(&old)).await;
    assert_eq!((whole.status, whole.text().as_str()), (200, "0123456789"));
}

#[tokio::test]
async fn a_range_that_is_not_understood_is_the_whole_object() {
    let gateway = TestGateway::with_bucket().await;
    put(&gateway, "f", "0123456789").await;
    let status = async |method: &str, range: &str| {
        let answer = gateway.s3(Request::new(method, "/bucket/f").with("range", range)).await;
        (answer.status, answer.header("content-length").to_owned())
    };
    for method in ["GET", "HEAD"] {
        for ignored in ["bytes=0-1,4-5", "items=0-1", "bytes=5-2", "bytes=", "bytes=-", "bytes=a-b", "bytes 0-1", ""] {
            assert_eq!(status(method, ignored).await, (200, "10".to_owned()), "{method} {ignored}");
        }
        for all in ["bytes=0-99999999999999999999", "bytes=-99999999999999999999"] {
            assert_eq!(status(method, all).await, (206, "10".to_owned()), "{method} {all}");
        }
    }
    let part = Request::new("GET", "/bucket/f?partNumber=1").with("range", "bytes=0-1");
    assert_eq!(gateway.s3(part).await.code(), "InvalidRequest");
}

#[tokio::test]
async fn lists_and_weak_tags_are_compared_as_they_are_meant() {
    let gateway = TestGateway::with_bucket().await;
    let tag = put(&gateway, "f", "hello").await;
    let (list, weak) = (format!("\"x\", {tag}"), format!("W/{tag}"));
    let bare = tag.trim_matches('"').to_owned();
    let reads = |method: &str, target: &str, name: &str, value: &str| {
        Request::new(method, target).with("x-amz-object-attributes", "ETag").with(name, value)
    };
    for (method, target) in [("GET", "/bucket/f"), ("HEAD", "/bucket/f"), ("GET", "/bucket/f?attributes")] {
        for (name, value, right) in [
            ("if-match", list.as_str(), 200),
            ("if-match", &bare, 200),
            ("if-match", &weak, 412),
            ("if-match", "\"x\"", 412),
            ("if-none-match", &list, 304),
            ("if-none-match", &weak, 304),
            ("if-none-match", "\"x\", \"y\"", 200),
            ("if-modified-since", "Thu, 01 Jan 2099 00:00:00 GMT", 304),
            ("if-modified-since", "yesterday", 200),
            ("if-unmodified-since", OLD, 412),
            ("if-unmodified-since", "0", 200),
        ] {
            let answer = gateway.s3(reads(method, target, name, value)).await;
            assert_eq!(answer.status, right, "{method} {target} {name}: {value}");
        }
        let bad = gateway.s3(reads(method, target, "if-match", "\"x")).await;
        assert_eq!(bad.status, 400, "{method} {target}");
    }
    let copies = |name: &str, value: &str| {
        Request::new("PUT", "/bucket/copy").with("x-amz-copy-source", "bucket/f").with(name, value)
    };
    for (request, right) in [
        (Request::new("PUT", "/bucket/f").with("if-none-match", &*list).body("new"), 412),
        (Request::new("PUT", "/bucket/f").with("if-none-match", &*weak).body("new"), 412),
        (Request::new("PUT", "/bucket/f").with("if-match", &*weak).body("new"), 412),
        (Request::new("PUT", "/bucket/f").with("if-unmodified-since", OLD).body("new"), 412),
        (Request::new("PUT", "/bucket/f").with("if-unmodified-since", "Mon, 1 Jan 2001 00:00:00 GMT").body("new"), 412),
        (Request::new("DELETE", "/bucket/f").with("if-unmodified-since", "Mon, 01 Jan 2001 00:00:00 UTC"), 412),
        (
            Request::new("DELETE", "/bucket/f")
                .with("x-amz-if-match-last-modified-time", "Mon, 1 Jan 2001 00:00:00 GMT"),
            412,
        ),
        (Request::new("DELETE", "/bucket/f").with("if-match", &*weak), 412),
        (copies("x-amz-copy-source-if-match", &weak), 412),
        (copies("x-amz-copy-source-if-none-match", &list), 412),
        (copies("x-amz-copy-source-if-unmodified-since", OLD), 412),
        (copies("x-amz-copy-source-if-modified-since", "yesterday"), 200),
        (copies("x-amz-copy-source-if-match", &list), 200),
        (copies("if-none-match", &list), 412),
        (copies("if-match", &list), 200),
        (Request::new("PUT", "/bucket/f").with("if-match", &*list).body("hello"), 200),
        (Request::new("DELETE", "/bucket/f").with("if-match", &*list), 204),
    ] {
        let what = format!("{request:?}");
        assert_eq!(gateway.s3(request).await.status, right, "{what}");
    }
}

#[tokio::test]
async fn an_answer_without_the_object_has_what_a_cache_needs() {
    let gateway = TestGateway::with_bucket().await;
    let request = Request::new("PUT", "/bucket/f").with("cache-control", "max-age=5").with("expires", "0").body("x");
    let tag = gateway.s3(request).await.header("etag").to_owned();
    for target in ["/bucket/f", "/bucket/f?response-cache-control=no-store"] {
        for method in ["GET", "HEAD"] {
            let answer = gateway.s3(Request::new(method, target).with("if-none-match", &*tag)).await;
            let cached = if target.contains('?') { "no-store" } else { "max-age=5" };
            let found = (answer.status, answer.header("cache-control"), answer.header("expires"));
            assert_eq!(found, (304, cached, "0"), "{method} {target}");
            assert!(!answer.header("last-modified").is_empty() && answer.find("content-type").is_none());
        }
    }
}
