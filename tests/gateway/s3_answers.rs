//! What answers of S3 say beside the object: what programs look for in errors and headers.

use crate::support::TestGateway;
use crate::support::http::{Answer, Request};
use crate::support::sign::{Signer, sha256};
use cairn_gateway::GatewayOptions;

async fn put(gateway: &TestGateway, target: &str, body: &str) -> Answer {
    let answer = gateway.s3(Request::new("PUT", target).body(body)).await;
    assert_eq!(answer.status, 200, "{}", answer.text());
    answer
}

/// The text of the first element of a name.
fn element(answer: &Answer, name: &str) -> Option<String> {
    let text = answer.text();
    let (_, rest) = text.split_once(&format!("<{name}>"))?;
    Some(rest.split_once(&format!("</{name}>"))?.0.to_owned())
}

#[tokio::test]
async fn errors_say_what_they_are_about() {
    let gateway = TestGateway::with_bucket().await;
    put(&gateway, "/bucket/f", "0123456789").await;
    put(&gateway, "/bucket/empty", "").await;
    let get = |target: &str| Request::new("GET", target);
    let put = |target: &str| Request::new("PUT", target).body("x");
    let copy = put("/bucket/c").with("x-amz-copy-source", "bucket/f").body("");
    for (request, code, members) in [
        (
            get("/bucket/empty").with("range", "bytes=0-"),
            "InvalidRange",
            &[("ActualObjectSize", "0"), ("RangeRequested", "bytes=0-")][..],
        ),
        (get("/bucket/f").with("range", "bytes=20-30"), "InvalidRange", &[("ActualObjectSize", "10")]),
        (get("/bucket/a%26%3Cb"), "NoSuchKey", &[("Key", "a&amp;&lt;b"), ("BucketName", "bucket")]),
        (get("/nobody"), "NoSuchBucket", &[("BucketName", "nobody")]),
        (get("/bucket/f").with("if-match", "\"x\""), "PreconditionFailed", &[("Condition", "If-Match")]),
        (put("/bucket/f").with("if-none-match", "*"), "PreconditionFailed", &[("Condition", "If-None-Match")]),
        (
            copy.with("x-amz-copy-source-if-match", "\"x\""),
            "PreconditionFailed",
            &[("Condition", "x-amz-copy-source-If-Match")],
        ),
        (
            put("/bucket/m?partNumber=0&uploadId=0000000000000001"),
            "InvalidArgument",
            &[("ArgumentName", "partNumber"), ("ArgumentValue", "0")],
        ),
        (get("/bucket?max-keys=many"), "InvalidArgument", &[("ArgumentName", "max-keys"), ("ArgumentValue", "many")]),
        (get("/bucket?max-keys=-1"), "InvalidArgument", &[("ArgumentName", "max-keys"), ("ArgumentValue", "-1")]),
        (
            put("/bucket/f").with("if-match", "\"x"),
            "InvalidArgument",
            &[("ArgumentName", "if-match"), ("ArgumentValue", "&quot;x")],
        ),
    ] {
        let answer = gateway.s3(request).await;
        assert_eq!(answer.code(), code, "{}", answer.text());
        for (name, value) in members {
            assert_eq!(element(&answer, name).as_deref(), Some(*value), "{}", answer.text());
        }
        assert_eq!(answer.find("x-error-member"), None);
    }
}

#[tokio::test]
async fn a_bucket_that_may_not_be_seen_says_where_it_is() {
    let gateway = TestGateway::with_bucket().await;
    let nobody = Request::new("HEAD", "/bucket").send(gateway.s3).await;
    assert_eq!((nobody.status, nobody.header("x-amz-bucket-region")), (403, "us-east-1"));
}

#[tokio::test]
async fn any_region_is_signed_for_unless_there_is_one() {
    for own in [None, Some("eu-north-1")] {
        let options = GatewayOptions { region: own.map(str::to_owned), ..GatewayOptions::default() };
        let gateway = TestGateway::with(options).await;
        for region in ["us-east-1", "eu-north-1", "", "auto", "RegionOne"] {
            let signer = Signer { region: region.to_owned(), ..Signer::default() };
            let by_header = signer.sign(Request::new("GET", "/bucket"), gateway.s3, &sha256(b""));
            for request in [by_header, signer.presign("GET", "/bucket", gateway.s3, 60)] {
                let answer = request.send(gateway.s3).await;
                // No region could be called like the last one: it is told the right one as well.
                let is_taken = own.map_or(region != "RegionOne", |own| own == region);
                assert_eq!(answer.status, if is_taken { 200 } else { 400 }, "{own:?} {region}: {}", answer.text());
                if !is_taken {
                    let right = own.unwrap_or("us-east-1");
                    assert_eq!(answer.header("x-amz-bucket-region"), right);
                    assert_eq!(element(&answer, "Region").as_deref(), Some(right), "{}", answer.text());
                }
            }
        }
        let document = "<CreateBucketConfiguration><LocationConstraint>ap-south-1</LocationConstraint></CreateBucketConfiguration>";
        let signer = Signer { region: own.unwrap_or("ap-south-1").to_owned(), ..Signer::default() };
        let make = signer.sign(Request::new("PUT", "/made").body(document), gateway.s3, &sha256(document.as_bytes()));
        assert_eq!(make.send(gateway.s3).await.status, if own.is_none() { 200 } else { 400 });
    }
}

#[tokio::test]
async fn every_answer_is_known_to_depend_on_the_origin() {
    let gateway = TestGateway::with_bucket().await;
    put(&gateway, "/bucket/f", "x").await;
    for request in [
        Request::new("GET", "/bucket/f"),
        Request::new("GET", "/bucket/f").with("origin", "https://b.example"),
        Request::new("GET", "/bucket/f").with("if-none-match", "*"),
        Request::new("GET", "/bucket/none"),
    ] {
        assert!(gateway.s3(request).await.header("vary").contains("Origin"));
    }
}

#[tokio::test]
async fn what_was_sent_as_expires_is_served_as_it_was() {
    let gateway = TestGateway::with_bucket().await;
    for expires in ["0", "Thu, 1 Dec 2033 16:00:00 GMT", "never", "2033-12-01"] {
        let request = Request::new("PUT", "/bucket/f").with("expires", expires).body("x");
        assert_eq!(gateway.s3(request).await.status, 200, "{expires}");
        assert_eq!(gateway.s3(Request::new("GET", "/bucket/f")).await.header("expires"), expires);
        let begun = gateway.s3(Request::new("POST", "/bucket/m?uploads").with("expires", expires)).await;
        assert_eq!(begun.status, 200, "{}", begun.text());
    }
}

#[tokio::test]
async fn a_plus_in_the_source_of_a_copy_is_a_space() {
    let gateway = TestGateway::with_bucket().await;
    put(&gateway, "/bucket/a%20b", "space").await;
    put(&gateway, "/bucket/a%2Bb", "plus").await;
    for (source, right) in [("bucket/a+b", "space"), ("bucket/a%20b", "space"), ("bucket/a%2Bb", "plus")] {
        let copied = gateway.s3(Request::new("PUT", "/bucket/c").with("x-amz-copy-source", source)).await;
        assert_eq!(copied.status, 200, "{}", copied.text());
        assert_eq!(gateway.s3(Request::new("GET", "/bucket/c")).await.text(), right, "{source}");
    }
}

#[tokio::test]
async fn an_upload_says_where_its_object_is_and_when_it_would_end() {
    let gateway = TestGateway::with_bucket().await;
    let rule = "<LifecycleConfiguration><Rule><ID>r</ID><Status>Enabled</Status><Filter/><AbortIncompleteMultipartUpload>\
                <DaysAfterInitiation>1</DaysAfterInitiation></AbortIncompleteMultipartUpload></Rule></LifecycleConfiguration>";
    put(&gateway, "/bucket?lifecycle", rule).await;
    let begun = gateway.s3(Request::new("POST", "/bucket/a%20b?uploads")).await;
    let upload = element(&begun, "UploadId").unwrap();
    let listed = gateway.s3(Request::new("GET", &format!("/bucket/a%20b?uploadId={upload}"))).await;
    for answer in [&begun, &listed] {
        assert_eq!(answer.header("x-amz-abort-rule-id"), "r");
        assert!(answer.header("x-amz-abort-date").ends_with("00:00:00 GMT"), "{:?}", answer.headers);
    }
    let part = put(&gateway, &format!("/bucket/a%20b?partNumber=1&uploadId={upload}"), "x").await;
    let tag = part.header("etag");
    let list = format!(
        "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag><![CDATA[{tag}]]></ETag></Part>\
         </CompleteMultipartUpload>"
    );
    let done = gateway.s3(Request::new("POST", &format!("/bucket/a%20b?uploadId={upload}")).body(list)).await;
    let location = element(&done, "Location").unwrap_or_else(|| panic!("{}", done.text()));
    assert_eq!(location, format!("http://{}/bucket/a%20b", gateway.s3));
}

#[tokio::test]
async fn a_plus_in_the_path_of_what_is_read_may_be_a_space() {
    let gateway = TestGateway::with_bucket().await;
    put(&gateway, "/bucket/a%20b", "space").await;
    for method in ["GET", "HEAD"] {
        assert_eq!(gateway.s3(Request::new(method, "/bucket/a+b")).await.header("content-length"), "5");
        assert_eq!(gateway.s3(Request::new(method, "/bucket/a%2Bb")).await.status, 404);
    }
    put(&gateway, "/bucket/a+b", "plus").await;
    assert_eq!(gateway.s3(Request::new("GET", "/bucket/a+b")).await.text(), "plus");
    assert_eq!(gateway.s3(Request::new("GET", "/bucket/none+")).await.code(), "NoSuchKey");
}

#[tokio::test]
async fn stored_headers_may_be_any_text_and_come_several_times() {
    let gateway = TestGateway::with_bucket().await;
    let named = "attachment; filename=\"résumé.pdf\"";
    for (method, target) in [("PUT", "/bucket/f"), ("POST", "/bucket/m?uploads")] {
        let request = Request::new(method, target).with("content-disposition", named).with("x-amz-security-token", "");
        let request = request.with("content-type", "text/plain; name=é").with("x-amz-meta-a", "1,2");
        let mut signed = Signer::default().sign(request, gateway.s3, &sha256(b""));
        signed.headers.retain(|(name, _)| name != "x-amz-meta-a");
        let answer = signed.with("x-amz-meta-a", "1").with("x-amz-meta-a", "2").send(gateway.s3).await;
        assert_eq!(answer.status, 200, "{}", answer.text());
    }
    let found = gateway.s3(Request::new("HEAD", "/bucket/f")).await;
    let shown = ["content-disposition", "content-type", "x-amz-meta-a"].map(|name| found.header(name));
    assert_eq!(shown, [named, "text/plain; name=é", "1,2"]);
}

#[tokio::test]
async fn a_url_reads_the_key_that_it_was_signed_for() {
    let gateway = TestGateway::with_bucket().await;
    put(&gateway, "/bucket/a%20b", "space").await;
    for (signed, status) in [("%2B", 404), ("%20", 200)] {
        let mut url = Signer::default().presign("GET", &format!("/bucket/a{signed}b"), gateway.s3, 60);
        url.target = url.target.replacen(signed, "+", 1);
        assert_eq!(url.send(gateway.s3).await.status, status, "{signed}");
    }
}

#[tokio::test]
async fn a_url_with_a_hash_takes_no_other_body() {
    let gateway = TestGateway::with_bucket().await;
    let target = format!("/bucket/f?X-Amz-Content-Sha256={}", sha256(b"good"));
    for (body, status) in [("evil", 400), ("good", 200)] {
        let url = Signer::default().presign("PUT", &target, gateway.s3, 60);
        assert_eq!(url.body(body).send(gateway.s3).await.status, status, "{body}");
    }
}

#[tokio::test]
async fn a_control_character_fails_no_answer_that_repeats_it() {
    let gateway = TestGateway::with_bucket().await;
    let ask = async |method: &str, target: &str, body: &str, wanted: &str| {
        let answer = gateway.s3(Request::new(method, target).body(body)).await;
        assert!(answer.status < 500 && answer.text().contains(wanted), "{method} {target}: {}", answer.text());
        answer
    };
    let (literal, marked) = (">a\x01/<", ">a\u{fffd}/b<");
    let upload = element(&ask("POST", "/bucket/a%01/b?uploads=", "", marked).await, "UploadId").unwrap();
    let part = put(&gateway, &format!("/bucket/a%01/b?partNumber=1&uploadId={upload}"), "x").await;
    let upload = format!("/bucket/a%01/b?uploadId={upload}");
    ask("GET", &upload, "", marked).await;
    ask("GET", "/bucket?uploads=", "", marked).await;
    let part = format!("<Part><PartNumber>1</PartNumber><ETag>{}</ETag></Part>", part.header("etag"));
    ask("POST", &upload, &format!("<CompleteMultipartUpload>{part}</CompleteMultipartUpload>"), marked).await;
    for listing in ["", "&list-type=2", "&versions="] {
        ask("GET", &format!("/bucket?delimiter=%2F{listing}"), "", literal).await;
    }
    ask("GET", "/?prefix=a%01%2Fb", "", marked).await;
    ask("GET", "/bucket?max-keys=a%01%2Fb", "", marked).await;
    ask("POST", "/bucket?delete=", "<Delete><Object><Key>a\x01/b</Key></Object></Delete>", marked).await;
    assert_eq!(gateway.stored("a\x01/b").await, None);

    let rule = "<Rule><Filter><Prefix>a\x01/b</Prefix></Filter><Status>Enabled</Status><Expiration><Days>1</Days></Expiration></Rule>";
    put(&gateway, "/bucket?lifecycle=", &format!("<LifecycleConfiguration>{rule}</LifecycleConfiguration>")).await;
    ask("GET", "/bucket?lifecycle=", "", marked).await;
    ask("PUT", "/bucket?tagging=", "<Tagging><a\x01b/></Tagging>", "a\u{fffd}b is not known").await;
}

#[tokio::test]
async fn what_a_request_calls_itself_does_not_decide_its_operation() {
    let gateway = TestGateway::with_bucket().await;
    put(&gateway, "/bucket/f?x-id=Anything", "text").await;
    let copy = Request::new("PUT", "/bucket/g?x-id=PutObject").with("x-amz-copy-source", "bucket/f");
    assert_eq!(gateway.s3(copy).await.status, 200);
    assert_eq!(gateway.texts("bucket").await["g"], "text");
}

#[tokio::test]
async fn headers_of_answers_have_text_beyond_ascii() {
    let gateway = TestGateway::with_bucket().await;
    let stored = Request::new("PUT", "/bucket/f").with("x-amz-website-redirect-location", "/Köln");
    assert_eq!(gateway.s3(stored).await.status, 200);
    let read = gateway.s3(Request::new("GET", "/bucket/f?response-content-disposition=K%C3%B6ln")).await;
    assert_eq!(read.header("content-disposition"), "Köln");
    assert_eq!(read.header("x-amz-website-redirect-location"), "/Köln");

    let abort =
        "<AbortIncompleteMultipartUpload><DaysAfterInitiation>1</DaysAfterInitiation></AbortIncompleteMultipartUpload>";
    for (id, shown) in [("Köln", Some("Köln")), ("two\nlines", None)] {
        let rule = format!("<Rule><ID>{id}</ID><Filter/><Status>Enabled</Status>{abort}</Rule>");
        put(&gateway, "/bucket?lifecycle=", &format!("<LifecycleConfiguration>{rule}</LifecycleConfiguration>")).await;
        let begun = gateway.s3(Request::new("POST", "/bucket/m?uploads=")).await;
        let upload = element(&begun, "UploadId").unwrap();
        let parts = gateway.s3(Request::new("GET", &format!("/bucket/m?uploadId={upload}"))).await;
        for answer in [begun, parts] {
            assert_eq!((answer.status, answer.find("x-amz-abort-rule-id")), (200, shown));
        }
    }
}
