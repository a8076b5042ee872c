//! Several changes in one request of the HTTP API.

use crate::support::http::{Answer, Request};
use crate::support::{ACCESS, SECRET, TestGateway};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use cairn_common::name::BucketName;
use cairn_common::wire::command::{Grant, Rights};
use serde_json::{Value, json};

async fn commit(gateway: &TestGateway, access: &str, changes: Value) -> Answer {
    let basic = format!("Basic {}", STANDARD.encode(format!("{access}:{SECRET}")));
    let request = Request::new("POST", "/v1/buckets/bucket/commit").with("authorization", basic);
    request.body(json!({ "changes": changes }).to_string()).send(gateway.api).await
}

async fn with_files() -> TestGateway {
    let gateway = TestGateway::with_bucket().await;
    let basic = format!("Basic {}", STANDARD.encode(format!("{ACCESS}:{SECRET}")));
    for key in ["a", "b", "c"] {
        let put = Request::new("PUT", &format!("/v1/objects/bucket/{key}")).with("authorization", basic.clone());
        assert_eq!(put.body(key).send(gateway.api).await.status, 201);
    }
    gateway
}

#[tokio::test]
async fn all_changes_are_made_or_none_and_the_one_that_is_refused_is_named() {
    let gateway = with_files().await;
    let tag = gateway.stored("a").unwrap().tags.native();
    let changes = json!([
        {"copy": {"from": "b", "to": "b.old"}},
        {"rename": {"from": "a", "to": "b", "if_match": tag, "if_none_match": null}},
        {"delete": {"key": "c"}},
        {"rename": {"from": "none", "to": "x"}},
    ]);
    let refused = commit(&gateway, ACCESS, changes.clone()).await;
    assert_eq!((refused.status, refused.problem().as_str()), (404, "no-such-file"));
    assert!(refused.text().contains("changes[3]: There is no file bucket/none"), "{}", refused.text());
    assert!(gateway.stored("a").is_some() && gateway.stored("b.old").is_none());
    let made = commit(&gateway, ACCESS, json!(changes.as_array().unwrap()[..3])).await;
    let document: Value = serde_json::from_slice(&made.body).unwrap();
    assert_eq!((made.status, document["commit"].as_str()), (200, Some(made.header("x-commit"))));
    assert_eq!(gateway.stored("b").unwrap().tags.native(), tag);
    assert!(gateway.stored("a").is_none() && gateway.stored("c").is_none() && gateway.stored("b.old").is_some());
    let stale = json!([{"rename": {"from": "b.old", "to": "b", "replaces": "b3-0"}}]);
    assert_eq!(commit(&gateway, ACCESS, stale).await.problem(), "precondition-failed");
    assert_eq!(commit(&gateway, ACCESS, json!([{"rename": {"from": "b"}}])).await.problem(), "bad-request");
}

#[tokio::test]
async fn each_change_needs_its_own_rights() {
    let gateway = with_files().await;
    let rights = Rights { read: true, write: true, ..Rights::default() };
    let grant = Grant { bucket: Some(BucketName::new("bucket").unwrap()), prefix: String::new(), rights };
    gateway.masters.add_key("AKWRITER", SECRET, false, vec![grant]);
    let copy = json!({"copy": {"from": "a", "to": "x"}});
    assert_eq!(commit(&gateway, "AKWRITER", json!([copy, {"delete": {"key": "a"}}])).await.status, 403);
    assert_eq!(commit(&gateway, "AKWRITER", json!([{"rename": {"from": "a", "to": "y"}}])).await.status, 403);
    assert!(gateway.stored("x").is_none());
    assert_eq!(commit(&gateway, "AKWRITER", json!([copy])).await.status, 200);
}
