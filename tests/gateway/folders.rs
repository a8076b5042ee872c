//! Whole folders at the HTTP API: restore, undo, removal, and archives.

use crate::support::http::{Answer, Request};
use crate::support::{TestGateway, TestKey, noise};
use serde_json::{Value, json};

/// The signature with which the directory of a ZIP archive ends.
const END_OF_ARCHIVE: &[u8] = b"PK\x05\x06";

async fn put(gateway: &TestGateway, key: &str, body: impl Into<Vec<u8>>) -> String {
    let answer = gateway.api(Request::new("PUT", &format!("/v1/objects/bucket/{key}")).body(body)).await;
    answer.header("x-commit").to_owned()
}

async fn post(gateway: &TestGateway, what: &str, document: Value) -> Answer {
    gateway.api(Request::new("POST", &format!("/v1/buckets/bucket/{what}")).json(document)).await
}

async fn files(gateway: &TestGateway) -> String {
    let listing = gateway.api(Request::new("GET", "/v1/objects/bucket?list")).await.json();
    let file = |file: &Value| format!("{}={}", file["key"].as_str().unwrap(), file["size"]);
    listing["files"].as_array().unwrap().iter().map(file).collect::<Vec<_>>().join(" ")
}

fn actions(page: &Value) -> Vec<String> {
    let action = |it: &Value| format!("{} {}", it["action"].as_str().unwrap(), it["key"].as_str().unwrap());
    let mut actions: Vec<_> = page["changes"].as_array().unwrap().iter().map(action).collect();
    actions.sort();
    actions
}

#[tokio::test]
async fn a_restore_names_what_it_changes_and_can_be_undone() {
    let gateway = TestGateway::with_bucket().await;
    let mut then = String::new();
    for key in ["d/gone", "d/other", "d/same", "dd"] {
        then = put(&gateway, key, "1").await;
    }
    gateway.api(Request::new("DELETE", "/v1/objects/bucket/d/gone")).await;
    for key in ["d/other", "d/new", "dd"] {
        put(&gateway, key, "22").await;
    }
    let (now, order) = (files(&gateway).await, json!({"prefix": "d/", "at": then, "exact": true}));
    let planned = post(&gateway, "restore?dry_run", order.clone()).await.json();
    assert_eq!(actions(&planned), ["remove d/new", "replace d/other", "restore d/gone"]);
    assert_eq!(files(&gateway).await, now);
    let done = post(&gateway, "restore", order).await.json();
    assert_eq!(actions(&done), actions(&planned));
    assert_eq!(files(&gateway).await, "d/gone=1 d/other=1 d/same=1 dd=2");
    post(&gateway, "restore", json!({"prefix": "d/", "at": done["before"], "exact": true})).await.json();
    assert_eq!(files(&gateway).await, now);
    post(&gateway, "restore", json!({"prefix": "d/", "at": then})).await.json();
    assert_eq!(files(&gateway).await, "d/gone=1 d/new=2 d/other=1 d/same=1 dd=2");
}

#[tokio::test]
async fn nothing_is_removed_for_a_past_that_cannot_be_restored() {
    let gateway = TestGateway::with_bucket().await;
    let then = put(&gateway, "d/old", "1").await;
    let moved = Request::new("POST", "/v1/objects/bucket/d/new?move").json(json!({"from": "bucket/d/old"}));
    gateway.api(moved).await;
    let order =
        || Request::new("POST", "/v1/buckets/bucket/restore").json(json!({"prefix": "d/", "at": then, "exact": true}));
    let cleaner = gateway.add_key(TestKey::new("AKCLEANER").grant("bucket=read,list,delete")).await;
    let refused = gateway.api_as(&cleaner, order()).await.json();
    assert!(refused["changes"].as_array().unwrap().iter().all(|change| change["error"].is_string()), "{refused}");
    gateway.api(Request::new("PATCH", "/v1/buckets/bucket").json(json!({"history_seconds": 0}))).await.json();
    assert_eq!(gateway.api(order()).await.problem(), "too-long-ago");
    assert_eq!(files(&gateway).await, "d/new=1");
    let removed = post(&gateway, "remove", json!({"prefix": "d/"})).await.json();
    assert_eq!(removed["before"], Value::Null, "there is no way back");
}

#[tokio::test]
async fn a_folder_of_several_pages_is_removed_and_comes_back() {
    let gateway = TestGateway::with_bucket().await;
    put(&gateway, "dd", "1").await;
    for batch in 0..21 {
        let keys: Vec<String> = (0..50).map(|file| format!("d/{batch}-{file}")).collect();
        futures::future::join_all(keys.iter().map(|key| put(&gateway, key, "1"))).await;
    }
    let all = files(&gateway).await;
    let repeat = async |what, mut order: Value| {
        let first = post(&gateway, what, order.clone()).await.json();
        order["cursor"] = first["cursor"].as_str().unwrap().into();
        assert_eq!(post(&gateway, what, order).await.json()["cursor"], Value::Null);
        first["before"].clone()
    };
    assert_eq!(post(&gateway, "remove", json!({"prefix": "d"})).await.status, 400);
    let before = repeat("remove", json!({"prefix": "d/"})).await;
    assert_eq!(files(&gateway).await, "dd=1");
    repeat("restore", json!({"prefix": "d/", "at": before})).await;
    assert_eq!(files(&gateway).await, all);
}

#[tokio::test]
async fn each_undo_goes_back_one_more_change() {
    let gateway = TestGateway::with_bucket().await;
    for (key, body) in [("d/a", "1"), ("d/a", "22"), ("dd", "1")] {
        put(&gateway, key, body).await;
    }
    for expected in ["d/a=1 dd=1", "dd=1"] {
        post(&gateway, "undo", json!({"name": "d"})).await.json();
        assert_eq!(files(&gateway).await, expected);
    }
    assert_eq!(post(&gateway, "undo", json!({"name": "d"})).await.problem(), "conflict");
}

#[tokio::test]
async fn an_archive_with_a_file_that_cannot_be_read_has_no_end() {
    let gateway = TestGateway::with_bucket().await;
    put(&gateway, "d/a", noise(300_000)).await;
    put(&gateway, "d/b", "secret").await;
    let archive = || Request::new("GET", "/v1/buckets/bucket/archive?prefix=d/");
    let has_end = |answer: &Answer| answer.body.windows(4).any(|bytes| bytes == END_OF_ARCHIVE);
    let whole = gateway.api(archive()).await;
    assert!(whole.whole && has_end(&whole) && whole.text().contains("secret"));
    let partly = gateway.add_key(TestKey::new("AKPARTLY").grant("bucket=list").grant("bucket/d/a=read")).await;
    let broken = gateway.api_as(&partly, archive()).await;
    assert!(!broken.whole && !has_end(&broken) && !broken.text().contains("secret"), "{}", broken.status);
    let lister = gateway.add_key(TestKey::new("AKLISTER").grant("bucket=list")).await;
    assert_eq!(gateway.api_as(&lister, archive()).await.status, 403);
}
