//! Buckets as websites: what a browser gets from a port where nobody signs in.

use crate::support::http::{Answer, Request};
use crate::support::{TestGateway, bucket};
use serde_json::json;

const INDEX: &str = "<IndexDocument><Suffix>index.html</Suffix></IndexDocument>";
const ERROR: &str = "<ErrorDocument><Key>error.html</Key></ErrorDocument>";

async fn configure(gateway: &TestGateway, inner: &str) -> Answer {
    let document = format!("<WebsiteConfiguration>{inner}</WebsiteConfiguration>");
    let request = Request::new("PUT", "/bucket?website=").body(document);
    gateway.s3(request).await
}

fn rule(condition: &str, redirect: &str) -> String {
    format!("<RoutingRule><Condition>{condition}</Condition><Redirect>{redirect}</Redirect></RoutingRule>")
}

/// A site with some files, all but those below `hidden` shown to everybody, and this configuration.
async fn site(inner: &str) -> TestGateway {
    let gateway = TestGateway::with_bucket().await;
    for (key, kind) in [
        ("index.html", "text/html"),
        ("error.html", "text/html"),
        ("a/index.html", "text/html"),
        ("a/b.txt", "text/plain"),
        ("hidden/index.html", "text/html"),
        ("%2Fevil.example/index.html", "text/html"),
    ] {
        let put = Request::new("PUT", &format!("/v1/objects/bucket/{key}")).with("content-type", kind);
        assert_eq!(gateway.api(put.body(key)).await.status, 201);
    }
    let public = r#"{"public": ["index.html", "error.html", "a", "/evil.example"]}"#;
    let patch = Request::new("PATCH", "/v1/buckets/bucket").body(public);
    assert_eq!(gateway.api(patch).await.status, 200);
    // Only those who may list learn that a file is missing.
    let listing =
        json!({"Effect": "Allow", "Principal": "*", "Action": "s3:ListBucket", "Resource": "arn:aws:s3:::bucket"});
    let policy = json!({"Version": "2012-10-17", "Statement": listing});
    gateway.admin.set_policy(&bucket("bucket"), Some(policy.to_string())).await.unwrap();
    let set = configure(&gateway, inner).await;
    assert_eq!(set.status, 200, "{}", set.text());
    gateway
}

async fn send(gateway: &TestGateway, request: Request) -> Answer {
    request.with("host", "bucket.web.example").send(gateway.website).await
}

async fn get(gateway: &TestGateway, target: &str) -> Answer {
    send(gateway, Request::new("GET", target)).await
}

#[tokio::test]
async fn a_folder_is_its_index_document_and_a_missing_file_the_error_document() {
    let gateway = site(&format!("{INDEX}{ERROR}")).await;
    for (target, body) in
        [("/", "index.html"), ("/?utm=x", "index.html"), ("/a/", "a/index.html"), ("/a/b.txt", "a/b.txt")]
    {
        let answer = get(&gateway, target).await;
        assert_eq!((answer.status, answer.text()), (200, body.to_owned()), "{target}");
        assert!(answer.find("content-security-policy").is_none(), "its scripts could not run");
    }
    assert_eq!(get(&gateway, "*").await.status, 400);
    let folder = get(&gateway, "/a?x=1").await;
    assert_eq!((folder.status, folder.header("location")), (302, "/a/?x=1"));
    for (target, status) in [("/a/none", 404), ("/hidden/", 403), ("/hidden", 403), ("/none", 403)] {
        let answer = get(&gateway, target).await;
        assert_eq!((answer.status, answer.text()), (status, "error.html".to_owned()), "{target}");
        let head = send(&gateway, Request::new("HEAD", target)).await;
        assert_eq!((head.status, head.header("content-length")), (status, "10"), "{target}");
    }
    gateway.admin.set_policy(&bucket("bucket"), None).await.unwrap();
    assert_eq!(get(&gateway, "/a/none").await.status, 403, "to those who may not list");
    // What is not asked for a file is answered in words of our own, in which nothing of the request stands.
    for (method, target, status) in
        [("POST", "/", 405), ("PUT", "/a", 405), ("OPTIONS", "/", 405), ("GET", "/%zzscript", 400)]
    {
        let answer = send(&gateway, Request::new(method, target)).await;
        assert_eq!(answer.status, status, "{method} {target}");
        assert!(answer.header("content-type").starts_with("text/html") && !answer.text().contains("script"));
    }
}

#[tokio::test]
async fn ranges_and_conditions_are_those_of_the_file_and_not_of_the_error_document() {
    let gateway = site(&format!("{INDEX}{ERROR}")).await;
    let tag = get(&gateway, "/a/b.txt").await.header("etag").to_owned();
    let with = |target: &str, name: &str, value: &str| Request::new("GET", target).with(name, value);
    let part = send(&gateway, with("/a/b.txt", "range", "bytes=2-2")).await;
    assert_eq!((part.status, part.text(), part.header("content-range")), (206, "b".to_owned(), "bytes 2-2/7"));
    assert_eq!(send(&gateway, with("/a/b.txt", "if-none-match", &tag)).await.status, 304);
    assert_eq!(send(&gateway, with("/a/b.txt", "if-match", "\"x\"")).await.status, 412);
    assert_eq!(send(&gateway, with("/a/b.txt", "range", "bytes=99-")).await.status, 416);
    let missing = send(&gateway, with("/a/none", "range", "bytes=0-1")).await;
    assert_eq!((missing.status, missing.text()), (404, "error.html".to_owned()));
}

#[tokio::test]
async fn rules_redirect_by_prefix_and_by_error_and_never_to_another_host_by_themselves() {
    let rules = [
        rule("<KeyPrefixEquals>old/</KeyPrefixEquals>", "<ReplaceKeyPrefixWith>new/</ReplaceKeyPrefixWith>"),
        rule("<KeyPrefixEquals>cut/</KeyPrefixEquals>", "<ReplaceKeyPrefixWith></ReplaceKeyPrefixWith>"),
        rule(
            "<KeyPrefixEquals>far/</KeyPrefixEquals>",
            "<HostName>far.example</HostName><Protocol>https</Protocol><HttpRedirectCode>307</HttpRedirectCode>",
        ),
        rule(
            "<KeyPrefixEquals>a/</KeyPrefixEquals><HttpErrorCodeReturnedEquals>404</HttpErrorCodeReturnedEquals>",
            "<ReplaceKeyPrefixWith>#!/</ReplaceKeyPrefixWith><HttpRedirectCode>302</HttpRedirectCode>",
        ),
    ];
    let gateway = site(&format!("{INDEX}<RoutingRules>{}</RoutingRules>", rules.concat())).await;
    for (target, status, location) in [
        ("/old/x%20y", 301, "/new/x%20y"),
        ("/far/x", 307, "https://far.example/far/x"),
        ("/a/none", 302, "/#!/none"),
        // Browsers take two slashes, a backslash, and either with a line break in it for another host.
        ("/cut//evil.example/x", 301, "/%2Fevil.example/x"),
        ("/cut/%2Fevil.example", 301, "/%2Fevil.example"),
        ("/cut/%5Cevil.example", 301, "/%5Cevil.example"),
        ("/cut/%09/evil.example", 301, "/%09/evil.example"),
        ("/cut/%0D%0ASet-Cookie:%20a=b", 301, "/%0D%0ASet-Cookie%3A%20a%3Db"),
        ("//evil.example", 302, "/%2Fevil.example/"),
    ] {
        let answer = get(&gateway, target).await;
        assert_eq!((answer.status, answer.header("location")), (status, location), "{target}");
        assert!(answer.find("set-cookie").is_none());
    }
    assert_eq!(get(&gateway, "/a/b.txt").await.status, 200);
}

#[tokio::test]
async fn a_file_may_send_its_visitors_elsewhere() {
    let gateway = site(&format!("{INDEX}{ERROR}")).await;
    for location in ["/a/b.txt", "https://new.example/x?y=1#z"] {
        let put = Request::new("PUT", "/bucket/a/moved").with("x-amz-website-redirect-location", location);
        assert_eq!(gateway.s3(put).await.status, 200);
        for method in ["GET", "HEAD"] {
            let answer = send(&gateway, Request::new(method, "/a/moved")).await;
            assert_eq!((answer.status, answer.header("location")), (301, location), "{method}");
        }
    }
    let hidden = Request::new("PUT", "/bucket/hidden/moved").with("x-amz-website-redirect-location", "/a/b.txt");
    assert_eq!(gateway.s3(hidden).await.status, 200);
    assert_eq!(get(&gateway, "/hidden/moved").await.status, 403, "where it leads is for those who may read it");
}

#[tokio::test]
async fn a_host_is_found_by_its_name_and_may_be_sent_elsewhere() {
    let to = "<RedirectAllRequestsTo><HostName>new.example:81</HostName></RedirectAllRequestsTo>";
    let gateway = site(to).await;
    let host = |host: &str| Request::new("GET", "//x/../y?z=%0A").with("host", host);
    for name in ["bucket", "bucket.example", "BUCKET.example:8080", "bucket."] {
        let answer = host(name).send(gateway.website).await;
        assert_eq!((answer.status, answer.header("location")), (301, "http://new.example:81//x/../y?z=%0A"), "{name}");
    }
    for name in ["other.example", "127.0.0.1", "x.bucket.example", "buckets"] {
        assert_eq!(host(name).send(gateway.website).await.status, 404, "{name}");
    }
    // Taken off, it is none any more, at once where it was taken off.
    let delete = Request::new("DELETE", "/bucket?website=");
    assert_eq!(gateway.s3(delete).await.status, 204);
    assert_eq!(host("bucket").send(gateway.website).await.status, 404);
    let ask = Request::new("GET", "/bucket?website=");
    assert_eq!(gateway.s3(ask).await.code(), "NoSuchWebsiteConfiguration");
}
