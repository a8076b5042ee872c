//! Uploads that stop just before the end of a chunk, more of them than a gateway has memory for.

use crate::support::http::{Answer, Request, read_answer};
use crate::support::sign::Signer;
use crate::support::{TestGateway, TimedClient, bucket, eventually, noise};
use bytes::Bytes;
use cairn_client::{GetOptions, PutOptions, StreamSource};
use cairn_common::chunk::Chunking;
use cairn_common::limits::{BUFFER_BUDGET_BYTES, CHUNK_MAX_BYTES};
use cairn_common::name::{FilePath, Key};
use futures::{StreamExt as _, stream};
use std::net::SocketAddr;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use tokio::io::AsyncWriteExt as _;
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::task::JoinHandle;

/// The smallest buffers have room for 48.
const UPLOADS: usize = 80;
const LENGTH: usize = 1 << 20;
const WITHHELD_BYTES: usize = 8 << 10;
/// Only so that an upload which would wait for ever fails instead.
const HANG: Duration = Duration::from_secs(120);

/// Sends the body beyond `early_bytes` only after the `pause`. An answer may come before that.
async fn stall(to: SocketAddr, request: Request, early_bytes: usize, pause: impl Future) -> Answer {
    let mut stream = TcpStream::connect(to).await.unwrap();
    let (mut reader, mut writer) = stream.split();
    let send = async {
        let (early, late) = request.body.split_at(early_bytes);
        writer.write_all(request.head(to).as_bytes()).await?;
        writer.write_all(early).await?;
        pause.await;
        writer.write_all(late).await?;
        std::future::pending::<std::io::Result<()>>().await
    };
    let mut first_byte = [0];
    tokio::select! {
        _ = send => {}
        _ = reader.peek(&mut first_byte) => {}
    }
    // The gateway waits for the rest of a body that it has refused, until the client hangs up.
    let _ = writer.shutdown().await;
    read_answer(&mut reader, "PUT").await
}

/// `put` makes the request for a key; `refusal` reads the name of an error.
async fn some_are_refused_and_others_pass(
    gateway: &TestGateway,
    to: SocketAddr,
    put: impl Fn(&str) -> Request,
    (refusal, expected): (fn(&Answer) -> String, &str),
) {
    let (content, (release, released)) = (noise(LENGTH), watch::channel(false));
    let begin = |n| {
        let (request, mut released) = (put(&format!("stalled-{n}")).body(content.clone()), released.clone());
        let pause = async move { released.wait_for(|released| *released).await.is_ok() };
        tokio::spawn(stall(to, request, LENGTH - WITHHELD_BYTES, pause))
    };
    let uploads = Vec::from_iter((0..UPLOADS).map(begin));
    eventually("an upload is refused", async || uploads.iter().any(JoinHandle::is_finished)).await;
    let fast = tokio::time::timeout(HANG, put("fast").body(noise(3 * LENGTH)).send(to)).await.unwrap();
    assert!(fast.status < 300, "{}", fast.text());
    let slow = stall(to, put("slow").body(content.clone()), 32 << 10, tokio::time::sleep(Duration::from_secs(1)));
    let slow = tokio::time::timeout(HANG, slow).await.unwrap();
    assert!(slow.status < 300, "{}", slow.text());

    release.send_replace(true);
    let mut stored = 0;
    for (n, upload) in uploads.into_iter().enumerate() {
        let answer = upload.await.unwrap();
        let read = gateway.s3(Request::new("GET", &format!("/bucket/stalled-{n}"))).await;
        if answer.status < 300 {
            assert!(read.body == content);
            stored += 1;
        } else {
            assert_eq!((answer.status, refusal(&answer).as_str(), answer.header("retry-after")), (503, expected, "1"));
            assert!(answer.text().contains("slowed down"), "{}", answer.text());
            assert_eq!(read.status, 404);
        }
    }
    assert!((8..UPLOADS).contains(&stored), "{stored}");
}

#[tokio::test]
async fn stalled_uploads_over_s3_let_others_pass() {
    let gateway = TestGateway::with_smallest_buffers().await;
    let put = |key: &str| {
        Signer::default().sign(Request::new("PUT", &format!("/bucket/{key}")), gateway.s3, "UNSIGNED-PAYLOAD")
    };
    some_are_refused_and_others_pass(&gateway, gateway.s3, put, (Answer::code, "SlowDown")).await;
}

#[tokio::test]
async fn stalled_uploads_over_the_http_api_let_others_pass() {
    let gateway = TestGateway::with_smallest_buffers().await;
    let put = |key: &str| {
        Request::new("PUT", &format!("/v1/objects/bucket/{key}")).with("authorization", Signer::default().basic())
    };
    some_are_refused_and_others_pass(&gateway, gateway.api, put, (Answer::problem, "busy")).await;
}

#[tokio::test]
async fn stalled_resumable_uploads_let_others_pass() {
    let gateway = TestGateway::with_smallest_buffers().await;
    let put = |key: &str| {
        let length = if key == "fast" { 3 * LENGTH } else { LENGTH };
        Request::new("POST", &format!("/v1/uploads/bucket/{key}"))
            .with("authorization", Signer::default().basic())
            .with("tus-resumable", "1.0.0")
            .with("content-type", "application/offset+octet-stream")
            .with("upload-length", length.to_string())
    };
    some_are_refused_and_others_pass(&gateway, gateway.api, put, (Answer::problem, "busy")).await;
}

#[tokio::test]
async fn a_download_does_not_wait_for_the_memory_of_uploads() {
    const ENOUGH: usize = BUFFER_BUDGET_BYTES / CHUNK_MAX_BYTES as usize;
    let gateway = TestGateway::with_bucket().await;
    assert_eq!(gateway.s3(Request::new("PUT", "/bucket/a").body(noise(LENGTH))).await.status, 200);
    // Its time stands still, so no upload is found to be slow.
    let timed = TimedClient::of_gateway(&gateway).await;
    let (path, stalled) = (FilePath { bucket: bucket("bucket"), key: Key::new("a").unwrap() }, AtomicUsize::new(0));
    let upload = |_| {
        let rest = async {
            stalled.fetch_add(1, Ordering::Relaxed);
            std::future::pending::<std::io::Result<Bytes>>().await
        };
        let body = stream::iter([Ok(Bytes::from(noise(32 << 10)))]).chain(stream::once(rest)).boxed();
        let options = PutOptions { chunking: Some(Chunking::WIDE), ..PutOptions::default() };
        timed.client.put(&path, StreamSource(body), options)
    };
    let download = async {
        eventually("uploads have all their memory", async || stalled.load(Ordering::Relaxed) == ENOUGH).await;
        let file = timed.client.get(&path, GetOptions::default()).await.unwrap().into_file().unwrap();
        futures::TryStreamExt::try_collect::<Vec<Bytes>>(file).await.unwrap().concat()
    };
    tokio::select! {
        ended = futures::future::join_all((0..ENOUGH).map(upload)) => panic!("{ended:?}"),
        read = tokio::time::timeout(HANG, download) => assert!(read.unwrap() == noise(LENGTH)),
    }
}
