//! Small files beyond the masters' budget are stored as chunks, and are the same files to every interface.

use crate::support::http::Request;
use crate::support::{TestGateway, bucket, noise};
use cairn_client::PutOptions;
use cairn_common::name::{FilePath, Key};
use cairn_common::wire::master::MasterReply;
use serde_json::json;

const LENGTH: usize = 4000;

fn path(key: &str) -> FilePath {
    FilePath { bucket: bucket("bucket"), key: Key::new(key).unwrap() }
}

async fn is_inline(gateway: &TestGateway, key: &str) -> bool {
    gateway.admin.locate(&path(key), 0).await.unwrap().inline
}

/// Whether the gateway stores a small file inline. It is removed again.
async fn stores_inline(gateway: &TestGateway) -> bool {
    assert_eq!(gateway.s3(Request::new("PUT", "/bucket/probe").body(noise(300))).await.status, 200);
    let is_inline = is_inline(gateway, "probe").await;
    purge(gateway, "probe").await;
    is_inline
}

async fn purge(gateway: &TestGateway, key: &str) {
    gateway.admin.purge(&bucket("bucket"), vec![Key::new(key).unwrap()]).await.unwrap();
}

/// The file `first` is inline, and takes the whole budget.
async fn used_up() -> TestGateway {
    let gateway = TestGateway::with_inline_budget(LENGTH as u64).await;
    assert_eq!(gateway.s3(Request::new("PUT", "/bucket/first").body(noise(LENGTH))).await.status, 200);
    assert!(is_inline(&gateway, "first").await);
    gateway.advance_until("the budget is used up", async || !stores_inline(&gateway).await).await;
    gateway
}

#[tokio::test]
async fn small_files_are_chunks_until_inline_ones_are_removed() {
    let gateway = used_up().await;
    gateway.s3(Request::new("PUT", "/bucket/tiny").body(noise(256))).await;
    assert!(is_inline(&gateway, "tiny").await, "a chunk would take more of the masters' space");
    let new_client = gateway.client_of(&Default::default()).await;
    new_client.put(&path("new"), &noise(LENGTH)[..], PutOptions::default()).await.unwrap();
    assert!(!is_inline(&gateway, "new").await, "a client knows before its first file");
    purge(&gateway, "first").await;
    gateway.advance_until("there is room again", async || stores_inline(&gateway).await).await;
}

#[tokio::test]
async fn a_gateway_that_knows_of_no_budget_stores_inline() {
    let gateway = used_up().await;
    gateway.master.alter_replies(|reply: &mut MasterReply| *reply = reply.clone().into_released());
    gateway.advance_until("the gateway hears no more of it", async || stores_inline(&gateway).await).await;
}

#[tokio::test]
async fn a_small_file_in_a_chunk_is_the_same_to_every_interface() {
    let gateway = used_up().await;
    let (body, first) = (noise(LENGTH), gateway.stored("first").await.unwrap());
    let put = |url: &str| Request::new("PUT", url).body(body.clone());
    assert_eq!(gateway.s3(put("/bucket/s3")).await.status, 200);
    assert_eq!(gateway.stored("s3").await.unwrap().tags, first.tags);
    assert_eq!(gateway.s3(put("/bucket/s3").with("if-none-match", "*")).await.status, 412);
    assert_eq!(gateway.s3(put("/nowhere/s3")).await.code(), "NoSuchBucket");
    assert_eq!(gateway.api(put("/v1/objects/bucket/api")).await.status, 201);
    assert_eq!(gateway.stored("api").await.unwrap().tags.root, first.tags.root);
    assert_eq!(gateway.s3(put("/bucket/sealed").with("x-amz-server-side-encryption", "AES256")).await.status, 200);
    let changes = json!({ "changes": [{"copy": {"from": "api", "to": "copy"}}] }).to_string();
    assert_eq!(gateway.api(Request::new("POST", "/v1/buckets/bucket/commit").body(changes)).await.status, 200);
    for key in ["s3", "api", "sealed", "copy"] {
        assert!(!is_inline(&gateway, key).await, "{key}");
        let get = || Request::new("GET", &format!("/bucket/{key}"));
        assert_eq!(gateway.s3(get()).await.body, body, "{key}");
        assert_eq!(gateway.s3(get().with("range", "bytes=17-99")).await.body, body[17..100], "{key}");
    }
}
