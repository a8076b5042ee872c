//! Access logs of buckets: each request is in them once, whichever way it came, and none waits for them.

use crate::support::http::{Answer, Request};
use crate::support::{ACCESS, TestGateway, bucket, eventually};
use cairn_gateway::limits::{LOG_DELAY_MS, LOG_RETRY_MS};
use serde_json::json;
use std::time::Duration;

/// Has a bucket take access logs or refuse them, by its policy.
async fn take_logs(gateway: &TestGateway, target: &str, takes: bool) {
    let policy = json!({"Version": "2012-10-17", "Statement": {
        "Effect": "Allow",
        "Principal": {"Service": "logging.s3.amazonaws.com"},
        "Action": "s3:PutObject",
        "Resource": format!("arn:aws:s3:::{target}/a/*"),
    }});
    gateway.admin.set_policy(&bucket(target), takes.then(|| policy.to_string())).await.unwrap();
}

async fn configure(gateway: &TestGateway, target: &str) -> Answer {
    let document = format!(
        "<BucketLoggingStatus><LoggingEnabled><TargetBucket>{target}</TargetBucket><TargetPrefix>a/</TargetPrefix></LoggingEnabled>\
         </BucketLoggingStatus>"
    );
    gateway.s3(Request::new("PUT", "/bucket?logging=").body(document)).await
}

/// A gateway with the buckets `bucket` and `logs`, and with the log of the first one in `target`.
async fn with_log(target: &str) -> TestGateway {
    let gateway = TestGateway::with_bucket().await;
    gateway.make_bucket("logs").await;
    take_logs(&gateway, target, true).await;
    let set = configure(&gateway, target).await;
    assert_eq!(set.status, 200, "{}", set.text());
    gateway
}

/// All lines, when none waits any more.
async fn lines(gateway: &TestGateway, bucket: &str) -> Vec<String> {
    gateway.gateway.finish().await;
    stored(gateway, bucket).await
}

/// All lines that are stored in a bucket by now, without those about requests that configured the log.
async fn stored(gateway: &TestGateway, bucket: &str) -> Vec<String> {
    let logs = gateway.texts(bucket).await.into_iter().filter(|(key, _)| key.starts_with("a/"));
    let lines: Vec<String> = logs.flat_map(|(_, log)| log.lines().map(str::to_owned).collect::<Vec<_>>()).collect();
    let owner = format!("{:064x} bucket ", 1);
    assert!(lines.iter().all(|line| line.starts_with(&owner)), "{lines:?}");
    lines.into_iter().filter(|line| !line.contains("LOGGING_STATUS")).collect()
}

#[tokio::test]
async fn each_request_is_logged_once_whichever_way_it_comes() {
    let gateway = with_log("logs").await;
    let shown = gateway.s3(Request::new("GET", "/bucket?logging=")).await.text();
    assert!(shown.contains("<TargetBucket>logs</TargetBucket>") && shown.contains("<TargetPrefix>a/</TargetPrefix>"));
    let agent = |request: Request| request.with("user-agent", "a \"b\"").with("referer", "http://x/");
    assert_eq!(gateway.s3(agent(Request::new("PUT", "/bucket/a%20b").body("hello"))).await.status, 200);
    assert_eq!(gateway.s3(Request::new("GET", "/bucket/a%20b").with("range", "bytes=1-2")).await.status, 206);
    assert_eq!(gateway.s3(Request::new("GET", "/bucket/none")).await.status, 404);
    assert_eq!(Request::new("GET", "/bucket/a%20b?x-foo=1").send(gateway.s3).await.status, 403);
    assert_eq!(gateway.api(Request::new("PUT", "/v1/objects/bucket/c").body("hi")).await.status, 201);
    assert_eq!(gateway.api(Request::new("GET", "/v1/objects/bucket/c")).await.status, 200);
    assert_eq!(Request::new("PUT", "/v1/objects/bucket/c").send(gateway.api).await.status, 401);
    // Of other buckets there is no log.
    assert_eq!(gateway.s3(Request::new("GET", "/logs")).await.status, 200);

    let lines = lines(&gateway, "logs").await;
    let key = format!("arn:aws:iam::000000000001:user/{ACCESS}");
    let wanted = [
        (
            "REST.PUT.OBJECT a%2520b \"PUT /bucket/a%20b HTTP/1.1\" 200 - - 5 ",
            key.as_str(),
            " \"http://x/\" \"a %22b%22\" - - SigV4 - AuthHeader ",
        ),
        ("REST.GET.OBJECT a%2520b \"GET /bucket/a%20b HTTP/1.1\" 206 - 2 5 ", &key, " SigV4 - AuthHeader "),
        ("REST.GET.OBJECT none \"GET /bucket/none HTTP/1.1\" 404 NoSuchKey ", &key, " SigV4 - AuthHeader "),
        ("REST.GET.OBJECT a%2520b \"GET /bucket/a%20b?x-foo=1 HTTP/1.1\" 403 AccessDenied ", " - ", " - - - "),
        ("REST.PUT.OBJECT c \"PUT /v1/objects/bucket/c HTTP/1.1\" 201 - - 2 ", &key, " - - AuthHeader "),
        ("REST.GET.OBJECT c \"GET /v1/objects/bucket/c HTTP/1.1\" 200 - 2 2 ", &key, " - - AuthHeader "),
        ("- c \"PUT /v1/objects/bucket/c HTTP/1.1\" 401 unauthorized ", " - ", " - - - "),
    ];
    for (request, requester, signature) in wanted {
        let found: Vec<_> = lines.iter().filter(|line| line.contains(request)).collect();
        assert!(
            matches!(found.as_slice(), [line] if line.contains(requester) && line.contains(signature)),
            "{request}: {lines:#?}"
        );
    }
    assert_eq!(lines.len(), wanted.len(), "{lines:#?}");
}

/// Otherwise nobody could say who removed a file, or took a copy of it into another bucket.
#[tokio::test]
async fn objects_that_are_named_in_a_document_or_a_header_have_lines_of_their_own() {
    let gateway = with_log("logs").await;
    for key in ["a%20b", "c", "d", "e"] {
        assert_eq!(gateway.s3(Request::new("PUT", &format!("/bucket/{key}")).body("hello")).await.status, 200);
    }
    let document =
        "<Delete><Object><Key>a b</Key></Object><Object><Key>none</Key></Object><Quiet>true</Quiet></Delete>";
    assert_eq!(gateway.s3(Request::new("POST", "/bucket?delete=").body(document)).await.status, 200);
    let copy = Request::new("PUT", "/logs/copy").with("x-amz-copy-source", "bucket/c");
    assert_eq!(gateway.s3(copy).await.status, 200);
    let copy = Request::new("POST", "/v1/objects/logs/copy?copy").body(r#"{"from": "bucket/d"}"#);
    assert_eq!(gateway.api(copy).await.status, 200);
    let commit = r#"{"changes": [{"delete": {"key": "e"}}]}"#;
    let committed = gateway.api(Request::new("POST", "/v1/buckets/bucket/commit").body(commit)).await.status;

    let lines = lines(&gateway, "logs").await;
    let has = |what: &str| lines.iter().filter(|line| line.contains(what)).count();
    assert_eq!(has("REST.POST.MULTI_OBJECT_DELETE - \"POST /bucket?delete= HTTP/1.1\" 200 "), 1, "{lines:#?}");
    assert_eq!(has("BATCH.DELETE.OBJECT a%20b \"POST /bucket?delete= HTTP/1.1\" 204 - - "), 1, "{lines:#?}");
    assert_eq!(has("BATCH.DELETE.OBJECT none \"POST "), 1, "{lines:#?}");
    assert_eq!(has("REST.COPY.OBJECT_GET c \"PUT /logs/copy HTTP/1.1\" 200 - - "), 1, "{lines:#?}");
    assert_eq!(has("REST.COPY.OBJECT_GET d \"POST /v1/objects/logs/copy?copy HTTP/1.1\" 200 - - "), 1, "{lines:#?}");
    assert_eq!(has("BATCH.DELETE.OBJECT e "), usize::from(committed == 200), "{lines:#?}");
}

#[tokio::test]
async fn a_bucket_can_have_its_log_in_itself() {
    let gateway = with_log("bucket").await;
    assert_eq!(gateway.s3(Request::new("PUT", "/bucket/k").body("hello")).await.status, 200);
    for _ in 0..3 {
        assert_eq!(lines(&gateway, "bucket").await.len(), 1, "a log was logged");
    }
}

#[tokio::test]
async fn a_bucket_that_takes_no_logs_is_refused() {
    let gateway = TestGateway::with_bucket().await;
    gateway.make_bucket("logs").await;
    let refused = configure(&gateway, "logs").await;
    assert_eq!((refused.status, refused.code().as_str()), (400, "InvalidTargetBucketForLogging"));
    assert!(refused.text().contains("logging.s3.amazonaws.com"), "it says what to do");
    assert!(!gateway.s3(Request::new("GET", "/bucket?logging=")).await.text().contains("LoggingEnabled"));
}

#[tokio::test]
async fn the_document_of_a_bucket_says_where_its_log_is_and_changes_it() {
    let gateway = TestGateway::with_bucket().await;
    gateway.make_bucket("logs").await;
    let patch = async |log: &str| {
        let body = format!("{{\"access_log\": {log}}}");
        gateway.api(Request::new("PATCH", "/v1/buckets/bucket").body(body)).await
    };
    let log = r#"{"bucket": "logs", "prefix": "a/"}"#;
    let shown = |answer: Answer| serde_json::from_slice::<serde_json::Value>(&answer.body).unwrap();
    let wanted = json!({"bucket": "logs", "prefix": "a/"});
    let refused = patch(log).await;
    assert_eq!(refused.status, 400);
    assert!(refused.text().contains("logging.s3.amazonaws.com"), "it says what to do: {}", refused.text());
    take_logs(&gateway, "logs", true).await;
    assert_eq!(shown(patch(log).await)["access_log"], wanted);
    let over_s3 = gateway.s3(Request::new("GET", "/bucket?logging=")).await.text();
    assert!(over_s3.contains("<TargetPrefix>a/</TargetPrefix>"), "{over_s3}");
    // What is not named stays.
    gateway.api(Request::new("PATCH", "/v1/buckets/bucket").body("{}")).await;
    let document = shown(gateway.api(Request::new("GET", "/v1/buckets/bucket")).await);
    assert_eq!((&document["access_log"], &document["acls"]), (&wanted, &false.into()));
    assert!(shown(patch("null").await)["access_log"].is_null());
}

#[tokio::test]
async fn lines_wait_for_a_bucket_that_does_not_take_them_and_requests_do_not() {
    let gateway = with_log("logs").await;
    take_logs(&gateway, "logs", false).await;
    for number in 0..20 {
        let put = Request::new("PUT", &format!("/bucket/{number}")).body("hello");
        assert_eq!(gateway.s3(put).await.status, 200);
    }
    let (delay, retry) = (Duration::from_millis(LOG_DELAY_MS), Duration::from_millis(LOG_RETRY_MS));
    gateway.clock.sleeper(delay).await;
    gateway.advance(delay);
    // It was tried, and is to be tried again.
    gateway.clock.sleeper(delay + retry).await;
    assert!(gateway.texts("logs").await.is_empty());
    take_logs(&gateway, "logs", true).await;
    gateway.advance(retry);
    eventually("the log", async || !gateway.texts("logs").await.is_empty()).await;
    assert_eq!(stored(&gateway, "logs").await.len(), 20);
}

#[tokio::test]
async fn a_refusal_without_a_body_is_logged_with_its_code() {
    let gateway = with_log("logs").await;
    assert_eq!(Request::new("HEAD", "/bucket").send(gateway.s3).await.status, 403);
    let lines = lines(&gateway, "logs").await;
    assert!(matches!(&lines[..], [line] if line.contains("\" 403 AccessDenied ")), "{lines:?}");
}
