//! Uploads that outlast the window under which their first chunks were written.

use crate::support::http::Request;
use crate::support::{TestGateway, TestKey, TimedClient, bucket, eventually, noise};
use bytes::Bytes;
use cairn_client::{PutError, PutOptions, StreamSource};
use cairn_common::chunk::{ChunkAddress, Chunking};
use cairn_common::limits::{WINDOW_MAX_MS, WINDOW_REPLACE_MS};
use cairn_common::name::{FilePath, Key};
use cairn_common::wire::command::Refusal;
use cairn_common::wire::master::MasterError;
use futures::channel::mpsc;
use std::time::Duration;

const MIB: usize = 1 << 20;
/// Only so that an upload which would wait for ever fails instead.
const HANG: Duration = Duration::from_secs(600);

/// Three chunks, of which the last is the first again.
fn content() -> Bytes {
    let two = noise(2 * MIB);
    [&two[..], &two[..MIB]].concat().into()
}

/// Stores a file whose last chunk comes `pause_ms` after the first two. `accident` happens just before it.
async fn put_with_pause(
    gateway: &TestGateway,
    timed: &TimedClient,
    pause_ms: u64,
    accident: impl FnOnce(),
) -> Result<(), PutError> {
    let (sender, body) = mpsc::unbounded::<std::io::Result<Bytes>>();
    let send = async move {
        let mut rest = content();
        sender.unbounded_send(Ok(rest.split_to(2 * MIB))).unwrap();
        eventually("two chunks are written", async || gateway.chunks.count() == 2).await;
        timed.pass(gateway, Duration::from_millis(pause_ms)).await;
        accident();
        sender.unbounded_send(Ok(rest)).unwrap();
    };
    let path = FilePath { bucket: bucket("bucket"), key: Key::new("a").unwrap() };
    let options = PutOptions { chunking: Some(Chunking::FIXED), ..PutOptions::default() };
    let put = tokio::time::timeout(HANG, timed.client.put(&path, StreamSource(body), options));
    tokio::join!(put, send).0.expect("the upload ends").map(drop)
}

async fn outlasts_two_windows(gateway: &TestGateway, timed: &TimedClient) {
    put_with_pause(gateway, timed, 2 * WINDOW_MAX_MS, || ()).await.unwrap();
    assert_eq!(gateway.master.take_calls()["CommitFile"], 1, "its chunks were left to collection for a while");
    assert!(gateway.s3(Request::new("GET", "/bucket/a")).await.body == content());
}

#[tokio::test]
async fn an_upload_through_a_gateway_may_take_hours() {
    let gateway = TestGateway::with_bucket().await;
    outlasts_two_windows(&gateway, &TimedClient::of_gateway(&gateway).await).await;
}

#[tokio::test]
async fn an_upload_with_a_key_that_may_read_everything_may_take_hours() {
    let gateway = TestGateway::with_bucket().await;
    outlasts_two_windows(&gateway, &TimedClient::of_key(&gateway, &Default::default()).await).await;
}

#[tokio::test]
async fn an_upload_with_a_key_that_may_only_write_may_take_hours() {
    let gateway = TestGateway::with_bucket().await;
    let key = gateway.add_key(TestKey::new("AKWRITER").grant("bucket=write")).await;
    outlasts_two_windows(&gateway, &TimedClient::of_key(&gateway, &key).await).await;
}

/// Why an upload fails that spans two windows, if the masters answer each of its commits with `refusal`. That is the refusal itself if all its
/// renewals succeed.
async fn error_despite_renewals(gateway: &TestGateway, timed: &TimedClient, refusal: Refusal) -> PutError {
    gateway.master.refuse("CommitFile", refusal.into());
    let error = put_with_pause(gateway, timed, 2 * WINDOW_REPLACE_MS, || ()).await.unwrap_err();
    assert!(error.kind().is_retryable(), "{error}");
    error
}

#[tokio::test]
async fn a_key_that_may_only_write_renews_each_receipt_under_the_last_window_that_wrote_its_chunk() {
    let gateway = TestGateway::with_bucket().await;
    let key = gateway.add_key(TestKey::new("AKWRITER").grant("bucket=write")).await;
    let domain = gateway.admin.bucket(&bucket("bucket")).await.unwrap().tenant.domain();
    let chunks = content().chunks(MIB).map(|chunk| ChunkAddress::of(domain, chunk)).collect();
    let timed = TimedClient::of_key(&gateway, &key).await;
    let error = error_despite_renewals(&gateway, &timed, Refusal::ShortOfQuorum { chunks }).await;
    assert!(matches!(error, PutError::Master(MasterError::Refused(Refusal::ShortOfQuorum { .. }))), "{error}");
}

#[tokio::test]
async fn a_gateway_renews_receipts_whose_window_has_ended() {
    let gateway = TestGateway::with_bucket().await;
    let timed = TimedClient::of_gateway(&gateway).await;
    let error = error_despite_renewals(&gateway, &timed, Refusal::WindowEnded).await;
    assert!(matches!(error, PutError::Master(MasterError::Refused(Refusal::WindowEnded))), "{error}");
}

#[tokio::test]
async fn a_gateway_that_may_not_ask_by_hash_shows_its_receipts() {
    let gateway = TestGateway::with_bucket().await;
    gateway.master.refuse("RecodeTokens", MasterError::BadRequest("an unknown request".to_owned()));
    let timed = TimedClient::of_gateway(&gateway).await;
    let error = error_despite_renewals(&gateway, &timed, Refusal::WindowEnded).await;
    assert!(matches!(error, PutError::Master(MasterError::Refused(Refusal::WindowEnded))), "{error}");
}

#[tokio::test]
async fn a_gateway_that_cannot_renew_a_receipt_does_not_blame_the_request() {
    let gateway = TestGateway::with_bucket().await;
    gateway.master.refuse("RecodeTokens", MasterError::BadRequest("an unknown request".to_owned()));
    gateway.master.refuse("CommitFile", Refusal::WindowEnded.into());
    let timed = TimedClient::of_gateway(&gateway).await;
    // The second chunk: the first is sent again.
    let rot = || gateway.chunks.damage(&content()[MIB..MIB + 64]);
    let error = put_with_pause(&gateway, &timed, 2 * WINDOW_REPLACE_MS, rot).await.unwrap_err();
    assert!(error.kind().is_retryable(), "{error}");
    assert!(matches!(error, PutError::ShortOfQuorum { .. }), "{error}");
}
