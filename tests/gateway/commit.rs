//! Several changes in one request of the HTTP API.

use crate::support::http::{Answer, Request};
use crate::support::sign::Signer;
use crate::support::{ACCESS, SECRET, TestGateway, TestKey};
use serde_json::{Value, json};

async fn commit(gateway: &TestGateway, access: &str, changes: Value) -> Answer {
    let request = Request::new("POST", "/v1/buckets/bucket/commit").body(json!({ "changes": changes }).to_string());
    gateway.api_as(&Signer::of(access, SECRET), request).await
}

async fn with_files() -> TestGateway {
    let gateway = TestGateway::with_bucket().await;
    for key in ["a", "b", "c"] {
        let put = Request::new("PUT", &format!("/v1/objects/bucket/{key}"));
        assert_eq!(gateway.api(put.body(key)).await.status, 201);
    }
    gateway
}

#[tokio::test]
async fn all_changes_are_made_or_none_and_the_one_that_is_refused_is_named() {
    let gateway = with_files().await;
    let tag = gateway.stored("a").await.unwrap().tags.native();
    let changes = json!([
        {"copy": {"from": "b", "to": "b.old"}},
        {"rename": {"from": "a", "to": "b", "if_match": tag, "if_none_match": null}},
        {"delete": {"key": "c"}},
        {"rename": {"from": "none", "to": "x"}},
    ]);
    let refused = commit(&gateway, ACCESS, changes.clone()).await;
    assert_eq!((refused.status, refused.problem().as_str()), (404, "no-such-file"));
    assert!(refused.text().contains("changes[3]: There is no file bucket/none"), "{}", refused.text());
    assert!(gateway.stored("a").await.is_some() && gateway.stored("b.old").await.is_none());
    let made = commit(&gateway, ACCESS, json!(changes.as_array().unwrap()[..3])).await;
    let document: Value = serde_json::from_slice(&made.body).unwrap();
    assert_eq!((made.status, document["commit"].as_str()), (200, Some(made.header("x-commit"))));
    assert_eq!(gateway.stored("b").await.unwrap().tags.native(), tag);
    assert!(
        gateway.stored("a").await.is_none()
            && gateway.stored("c").await.is_none()
            && gateway.stored("b.old").await.is_some()
    );
    let stale = json!([{"rename": {"from": "b.old", "to": "b", "replaces": "b3-0"}}]);
    assert_eq!(commit(&gateway, ACCESS, stale).await.problem(), "precondition-failed");
    assert_eq!(commit(&gateway, ACCESS, json!([{"rename": {"from": "b"}}])).await.problem(), "bad-request");
}

#[tokio::test]
async fn each_change_needs_its_own_rights() {
    let gateway = with_files().await;
    gateway.add_key(TestKey::new("AKWRITER").grant("bucket=read,write")).await;
    let copy = json!({"copy": {"from": "a", "to": "x"}});
    assert_eq!(commit(&gateway, "AKWRITER", json!([copy, {"delete": {"key": "a"}}])).await.status, 403);
    assert_eq!(commit(&gateway, "AKWRITER", json!([{"rename": {"from": "a", "to": "y"}}])).await.status, 403);
    assert!(gateway.stored("x").await.is_none());
    assert_eq!(commit(&gateway, "AKWRITER", json!([copy])).await.status, 200);
}
