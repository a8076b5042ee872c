//! Buckets that begin to encrypt what is stored in them, while something is under way.

use crate::support::http::{Answer, Request};
use crate::support::{TestGateway, bucket, noise};
use cairn_common::bucket::BucketChange;
use cairn_common::encryption::GatewayKey;

async fn native(gateway: &TestGateway, request: Request) -> Answer {
    gateway.api(request.with("tus-resumable", "1.0.0")).await
}

/// Has a bucket encrypt what is stored in it from now on, without telling the gateway.
async fn encrypt(gateway: &TestGateway, name: &str) {
    let change = BucketChange { encrypts: Some(Some(GatewayKey::Cluster)), ..BucketChange::default() };
    gateway.admin.set_bucket(&bucket(name), change).await.unwrap();
}

#[tokio::test]
async fn a_copy_is_encrypted_where_its_source_is_not() {
    let gateway = TestGateway::start().await;
    for (bucket, length) in [("small", 5), ("large", 100_000)] {
        gateway.make_bucket(bucket).await;
        let body = noise(length);
        let at = |key: &str| format!("/v1/objects/{bucket}/{key}");
        // The gateway learns that the bucket does not encrypt; what it remembers is wrong then.
        native(&gateway, Request::new("PUT", &at("plain")).body(body.clone())).await;
        encrypt(&gateway, bucket).await;
        let order = format!("{{\"from\": \"{bucket}/plain\"}}");
        let copied = native(&gateway, Request::new("POST", &format!("{}?copy", at("native"))).body(order)).await;
        assert!(copied.status < 300, "{}", copied.text());
        let copy = Request::new("PUT", &format!("/{bucket}/s3")).with("x-amz-copy-source", format!("{bucket}/plain"));
        assert_eq!(gateway.s3(copy).await.status, 200);
        for (key, encrypted) in [("plain", false), ("native", true), ("s3", true)] {
            let info = gateway.stored_in(bucket, key).await.unwrap();
            assert_eq!(info.attributes.encryption.is_some(), encrypted, "{key}");
            assert_eq!(native(&gateway, Request::new("GET", &at(key))).await.body, body, "{key}");
        }
    }
}

#[tokio::test]
async fn an_upload_that_was_begun_plain_is_to_be_begun_again() {
    let gateway = TestGateway::with_bucket().await;
    let begun = gateway.s3(Request::new("POST", "/bucket/key?uploads=")).await.text();
    let upload = begun.split_once("<UploadId>").unwrap().1.split_once('<').unwrap().0.to_owned();
    let part = gateway.s3(Request::new("PUT", &format!("/bucket/key?partNumber=1&uploadId={upload}")).body("x")).await;
    let begin = Request::new("POST", "/v1/uploads/bucket/key").with("upload-length", "1");
    let at = native(&gateway, begin).await.header("location").to_owned();
    encrypt(&gateway, "bucket").await;

    let parts = format!(
        "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>{}</ETag></Part></CompleteMultipartUpload>",
        part.header("etag")
    );
    let ended = gateway.s3(Request::new("POST", &format!("/bucket/key?uploadId={upload}")).body(parts)).await;
    assert_eq!((ended.status, ended.code().as_str()), (400, "InvalidRequest"));
    assert!(ended.text().contains("begin another one"), "{}", ended.text());
    let last = Request::new("PATCH", &at).with("content-type", "application/offset+octet-stream");
    let last = native(&gateway, last.with("upload-offset", "0").body("x")).await;
    assert_eq!((last.status, last.problem().as_str()), (409, "begun-plain"));
    assert_eq!(gateway.stored("key").await, None);
}

#[tokio::test]
async fn the_key_of_a_file_is_given_to_its_readers_and_committed_only_by_whom_it_was_made_for() {
    use crate::support::{ACCESS, SECRET, TestKey};
    use cairn_client::{Client, ClientConfig, DirectMode, GetOptions, PutOptions};
    use cairn_common::name::FilePath;
    use cairn_common::wire::master::MasterError;
    use cairn_common::wire::relay::{self, FileKey, KeyCall};
    use cairn_common::wire::{decode, encode};

    let gateway = TestGateway::with_bucket().await;
    encrypt(&gateway, "bucket").await;
    let (url, path) = (format!("http://{}", gateway.api), FilePath::new("bucket", "key").unwrap());
    let config =
        ClientConfig { access_key: Some((ACCESS.to_owned(), SECRET.to_owned())), ..ClientConfig::new([""; 0]) };
    let relayed = Client::connect_through(&url, DirectMode::Never, config.clone()).await.unwrap();
    let encrypting = relayed.with_encryption(config, Some(url));
    encrypting.put(&path, &b"secret"[..], PutOptions::default()).await.unwrap();
    assert_eq!(native(&gateway, Request::new("GET", "/v1/objects/bucket/key")).await.body, b"secret");

    let writer = gateway.add_key(TestKey::new("AKWRITER").grant("bucket=write")).await;
    let ask = Request::new("POST", relay::KEY).body(encode(&KeyCall::OfVersion(path.clone(), Default::default())));
    let answer: Result<Option<FileKey>, MasterError> = decode(&gateway.api_as(&writer, ask).await.body).unwrap();
    assert_eq!(answer.err(), Some(MasterError::Denied));

    // Its sealed key under another name, as with bytes from a stolen disk.
    let stored = relayed.get(&path, GetOptions { sealed: true, ..GetOptions::default() }).await.unwrap();
    let attributes = stored.into_file().unwrap().info().attributes.clone();
    let elsewhere = FilePath::new("bucket", "stolen").unwrap();
    for client in [&encrypting, &gateway.admin] {
        let options = PutOptions { attributes: attributes.clone(), ..PutOptions::default() };
        let refused = client.put(&elsewhere, &b"cipher"[..], options).await.unwrap_err();
        assert!(refused.to_string().contains("only gateways encrypt"), "{refused}");
    }
}
