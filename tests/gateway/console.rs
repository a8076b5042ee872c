//! The console's page, and what it asks of the HTTP API about keys, versions, tags and rules.

use crate::support::http::Request;
use crate::support::{TestGateway, TestKey};
use serde_json::{Value, json};

const RULES: &str = "/v1/buckets/bucket/rules";

#[tokio::test]
async fn the_page_needs_no_key_and_allows_no_code_by_origin() {
    let gateway = TestGateway::start().await;
    for path in ["/", "/console"] {
        assert_eq!(Request::new("GET", path).send(gateway.api).await.header("location"), "console/");
    }
    let page = Request::new("GET", "/console/").send(gateway.api).await;
    let policy = page.header("content-security-policy");
    assert!(policy.contains("script-src 'sha256-") && policy.contains("frame-ancestors 'none'"), "{policy}");
    assert!(page.body.len() <= 200_000, "{} bytes", page.body.len());
    let again = Request::new("GET", "/console/").with("if-none-match", page.header("etag"));
    assert_eq!(again.send(gateway.api).await.status, 304);
}

#[tokio::test]
async fn a_key_learns_who_it_is_and_what_it_may_do() {
    let gateway = TestGateway::with_bucket().await;
    let ann = gateway.add_key(TestKey::new("AKANN").grant("bucket/home/ann=read,list")).await;
    let identity = gateway.api_as(&ann, Request::new("GET", "/v1/identity")).await.json();
    assert_eq!(identity["places"], json!([{"bucket": "bucket", "prefix": "home/ann"}]));
    let checks = [
        ("GetObject", "home/ann/a"),
        ("PutObject", "home/ann/a"),
        ("GetObject", "home/anna"),
        ("ListBucket", "home/ann/"),
    ];
    let checks = checks.map(|(action, key)| json!({"action": format!("s3:{action}"), "bucket": "bucket", "key": key}));
    let answers = gateway.api_as(&ann, Request::new("POST", "/v1/access").json(json!({"checks": checks}))).await;
    assert_eq!(answers.json()["allowed"], json!([true, false, false, true]));
}

#[tokio::test]
async fn a_key_without_rights_gets_nothing_of_a_bucket() {
    let gateway = TestGateway::with_bucket().await;
    let at = gateway.api(Request::new("PUT", "/v1/objects/bucket/a").body("a")).await.header("x-commit").to_owned();
    let policy = json!({"Statement": {"Effect": "Allow", "Principal": "*", "Action": "s3:*", "Resource": "*"}});
    for key in [TestKey::new("AKNOTHING"), TestKey::new("AKSTRANGER").tenant(2).grant("*=all")] {
        let key = gateway.add_key(key).await;
        let request = |method, what: &str| Request::new(method, &format!("/v1/buckets/bucket/{what}"));
        let reads = ["versions", "changes", "file-tags?key=a", "rules", "policy", "import", "archive"];
        let others = [
            request("GET", &format!("comparison?at={at}")),
            request("PUT", "file-tags?key=a").json(json!({"tags": {}})),
            request("PATCH", "rules").json(json!({"cors": []})),
            request("PATCH", "rules").json(json!({})),
            request("PUT", "policy").json(json!({"policy": policy.to_string()})),
            request("DELETE", "policy"),
            request("POST", "restore?dry_run").json(json!({"prefix": "", "at": at})),
            request("POST", "restore?dry_run").json(json!({"key": "a", "at": at})),
            request("POST", "undo?dry_run").json(json!({"name": ""})),
            request("POST", "remove?dry_run").json(json!({"prefix": ""})),
            Request::new("GET", "/v1/admin/figures"),
        ];
        for request in reads.map(|what| request("GET", what)).into_iter().chain(others) {
            assert_eq!(
                gateway.api_as(&key, request.clone()).await.status,
                403,
                "{} {}",
                request.method,
                request.target
            );
        }
    }
}

#[tokio::test]
async fn versions_come_in_pages_and_each_has_its_tags() {
    let gateway = TestGateway::with_bucket().await;
    gateway.api(Request::new("PATCH", RULES).json(json!({"versioning": "on"}))).await.json();
    for method in ["PUT", "PUT", "DELETE"] {
        gateway.api(Request::new(method, "/v1/objects/bucket/a%20b")).await;
    }
    let get = async |what: String| gateway.api(Request::new("GET", &format!("/v1/buckets/bucket/{what}"))).await.json();
    let first = get("versions?limit=2".to_owned()).await;
    let last = get(format!("versions?cursor={}", first["cursor"].as_str().unwrap())).await;
    assert_eq!([&first["versions"][0]["size"], &first["versions"][1]["size"]], [&Value::Null, &json!(0)]);
    let tags = |page: &Value, at: usize| {
        format!("file-tags?key=a+b&version={}", page["versions"][at]["version"].as_str().unwrap())
    };
    let put =
        Request::new("PUT", &format!("/v1/buckets/bucket/{}", tags(&last, 0))).json(json!({"tags": {"a": "<b>"}}));
    assert_eq!(gateway.api(put).await.status, 204);
    assert_eq!(
        [get(tags(&last, 0)).await, get(tags(&first, 1)).await],
        [json!({"tags": {"a": "<b>"}}), json!({"tags": {}})]
    );

    let oldest = json!({"from": "bucket/a b", "version": last["versions"][0]["version"]});
    let post = async |verb: &str| {
        gateway.api(Request::new("POST", &format!("/v1/objects/bucket/a%20b?{verb}")).json(oldest.clone())).await.status
    };
    assert_eq!([post("move").await, post("copy").await], [400, 201]);
    assert_eq!(get("file-tags?key=a+b".to_owned()).await, json!({"tags": {"a": "<b>"}}));
}

#[tokio::test]
async fn rules_are_those_of_s3_and_what_is_shown_can_be_set_again() {
    let gateway = TestGateway::with_bucket().await;
    let rules = json!({
        "versioning": "on",
        "object_lock": {"mode": "governance", "days": 3},
        "encrypt": true,
        "public_access_block": {"block_acls": true},
        "lifecycle": [{"id": "old", "prefix": "tmp/", "larger_than": 5, "expire_days": 30, "noncurrent_days": 2}],
        "cors": [{"origins": ["https://app.example"], "methods": ["GET"]}],
        "website": {"index": "index.html", "redirects": [{"prefix": "a/", "replace_prefix": "b/"}]},
    });
    let shown = gateway.api(Request::new("PATCH", RULES).json(rules)).await.json();
    assert_eq!(gateway.api(Request::new("PATCH", RULES).json(shown.clone())).await.json(), shown);
    for (document, expected) in [
        ("lifecycle", "<Days>30</Days>"),
        ("lifecycle", "<And>"),
        ("cors", "https://app.example"),
        ("website", "<ReplaceKeyPrefixWith>b/"),
        ("object-lock", "GOVERNANCE"),
        ("encryption", "AES256"),
    ] {
        let text = gateway.s3(Request::new("GET", &format!("/bucket?{document}"))).await.text();
        assert!(text.contains(expected), "{text}");
    }
    let wrong = json!({"cors": [], "lifecycle": [{"id": "nothing"}]});
    assert_eq!(gateway.api(Request::new("PATCH", RULES).json(wrong)).await.status, 400);
    assert_eq!(gateway.api(Request::new("GET", RULES)).await.json(), shown);
}

#[tokio::test]
async fn rules_never_drop_transitions_that_they_do_not_show() {
    let gateway = TestGateway::with_bucket().await;
    let rule = "<LifecycleConfiguration><Rule><ID>cold</ID><Status>Enabled</Status><Filter/>\
        <Transition><Days>30</Days><StorageClass>GLACIER_IR</StorageClass></Transition></Rule></LifecycleConfiguration>";
    assert_eq!(gateway.s3(Request::new("PUT", "/bucket?lifecycle").body(rule)).await.status, 200);
    for (change, status) in [(json!({"lifecycle": []}), 409), (json!({"cors": []}), 200)] {
        assert_eq!(gateway.api(Request::new("PATCH", RULES).json(change)).await.status, status);
    }
    assert!(gateway.s3(Request::new("GET", "/bucket?lifecycle")).await.text().contains("GLACIER"));
}

#[tokio::test]
async fn a_file_as_stored_has_nothing_that_a_browser_would_unpack_or_rename() {
    let gateway = TestGateway::with_bucket().await;
    let put = Request::new("PUT", "/v1/objects/bucket/d/a.txt").with("content-encoding", "gzip").body("packed");
    gateway.api(put.with("content-disposition", "inline")).await;
    let saved = gateway.api(Request::new("GET", "/v1/objects/bucket/d/a.txt?as-stored")).await;
    assert!(saved.find("content-encoding").is_none() && saved.header("content-disposition").contains("\"a.txt\""));
    assert_eq!([saved.header("content-type"), saved.header("x-size")], ["application/octet-stream", "6"]);
}
