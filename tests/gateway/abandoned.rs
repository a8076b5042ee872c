//! Chunks of uploads that never became files are collected without an operator, even if they are all that a node has.

use crate::support::http::Request;
use crate::support::{TestGateway, TestKey, bucket, eventually, noise};
use bytes::Bytes;
use cairn_client::{Client, PutError, PutOptions, StreamSource};
use cairn_common::chunk::Chunking;
use cairn_common::file::{Condition, ETagCondition};
use cairn_common::name::{FilePath, Key};
use futures::{StreamExt as _, stream};

fn path(key: &str) -> FilePath {
    FilePath { bucket: bucket("bucket"), key: Key::new(key).unwrap() }
}

async fn put_new(client: &Client, key: &str, length: usize) -> Result<(), PutError> {
    let condition = Condition { if_none_match: Some(ETagCondition::Any), ..Condition::default() };
    client.put(&path(key), &noise(length)[..], PutOptions { condition, ..PutOptions::default() }).await.map(drop)
}

async fn collected_down_to(gateway: &TestGateway, chunks: u64) {
    gateway.advance_until("the chunks are collected", async || gateway.chunks.count() == chunks).await;
}

#[tokio::test]
async fn the_chunks_of_a_refused_commit_go_and_those_of_files_stay() {
    let gateway = TestGateway::with_bucket().await;
    let client = gateway.client_of(&Default::default()).await;
    put_new(&client, "a", 20_000).await.unwrap();
    // The first has the chunk of the file.
    for length in [20_000, 100_000] {
        put_new(&client, "a", length).await.unwrap_err();
    }
    assert_eq!(gateway.chunks.count(), 2);
    client.close().await;
    collected_down_to(&gateway, 1).await;
    assert_eq!(gateway.s3(Request::new("GET", "/bucket/a")).await.body, noise(20_000));
}

#[tokio::test]
async fn the_chunks_of_an_upload_that_is_dropped_go_though_its_key_may_only_write() {
    let gateway = TestGateway::with_bucket().await;
    let client = gateway.client_of(&gateway.add_key(TestKey::new("AKWRITER").grant("bucket=write")).await).await;
    let body = stream::iter([std::io::Result::Ok(Bytes::from(noise(3 << 20)))]).chain(stream::pending());
    let options = PutOptions { chunking: Some(Chunking::FIXED), ..PutOptions::default() };
    let path = path("a");
    tokio::select! {
        biased;
        stored = client.put(&path, StreamSource(body), options) => panic!("{stored:?}"),
        () = eventually("a chunk is written", async || gateway.chunks.count() > 0) => {}
    }
    client.close().await;
    collected_down_to(&gateway, 0).await;
}
