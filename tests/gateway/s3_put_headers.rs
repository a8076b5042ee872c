//! PutObject reads its headers without `s3s`, and CreateMultipartUpload with it. Both must make the same of them.

use crate::acl_ways::upload;
use crate::support::TestGateway;
use crate::support::http::{Answer, Request, read_answer};
use crate::support::sign::Signer;
use tokio::io::AsyncWriteExt as _;
use tokio::net::TcpStream;

/// Sends a request whose headers are not signed, in Latin-1.
async fn send_latin_1(gateway: &TestGateway, method: &str, target: &str, headers: &[(&str, &str)]) -> Answer {
    let request = Signer::default().presign(method, target, gateway.s3, 60);
    let request = headers.iter().fold(request, |request, (name, value)| request.with(name, *value));
    let head: Vec<u8> = request.head(gateway.s3).chars().map(|letter| u8::try_from(letter).unwrap()).collect();
    let mut stream = TcpStream::connect(gateway.s3).await.unwrap();
    stream.write_all(&head).await.unwrap();
    read_answer(&mut stream, method).await
}

#[tokio::test]
async fn a_header_that_would_be_misread_is_refused() {
    let gateway = TestGateway::with_bucket().await;
    for (name, value) in [
        ("x-amz-meta-city", "=?UTF-8?B?S/Zsbg==?="),
        ("x-amz-meta-city", "=?UTF-8?B?!?="),
        ("x-amz-acl", "privé"),
        ("x-amz-checksum-algorithm", "CRÇ32"),
        ("x-amz-grant-read", "id=ü"),
        ("x-amz-object-lock-mode", "GOVERNÄNCE"),
        ("x-amz-object-lock-retain-until-date", "tomorrow"),
        ("x-amz-request-payer", "ü"),
        ("x-amz-server-side-encryption-aws-kms-key-id", "schlüssel"),
        ("x-amz-server-side-encryption-bucket-key-enabled", "yes"),
        ("x-amz-storage-class", "STÄNDARD"),
        ("x-amz-tagging", "city=Köln"),
    ] {
        for (method, target) in [("PUT", "/bucket/key"), ("POST", "/bucket/key?uploads")] {
            let answer = gateway.s3(Request::new(method, target).with(name, value)).await;
            assert_eq!(answer.code(), "InvalidArgument", "{method} {name}");
            assert!(answer.text().contains(&format!("<ArgumentName>{name}</ArgumentName>")), "{}", answer.text());
        }
    }
    assert_eq!(gateway.stored("key").await, None);
}

#[tokio::test]
async fn a_header_that_would_be_lost_is_refused() {
    let gateway = TestGateway::with_bucket().await;
    for (headers, code) in [
        (&[("content-disposition", "attachment; filename=Köln")][..], "InvalidArgument"),
        (&[("content-type", "text/plain"), ("content-type", "text/html")], "InvalidRequest"),
    ] {
        for (method, target) in [("PUT", "/bucket/key"), ("POST", "/bucket/key?uploads")] {
            assert_eq!(send_latin_1(&gateway, method, target, headers).await.code(), code, "{method} {headers:?}");
        }
    }
    assert_eq!(gateway.stored("key").await, None);
}

#[tokio::test]
async fn metadata_is_decoded_alike() {
    let gateway = TestGateway::with_bucket().await;
    for (sent, shown) in [
        ("Köln", "=?UTF-8?B?S8O2bG4=?="),
        ("=?UTF-8?Q?K=C3=B6ln?=", "=?UTF-8?B?S8O2bG4=?="),
        ("=?UTF-8?B?YQ==?= =?utf-8?b?Yg==?=", "ab"),
        ("a =?b", "a =?b"),
        ("", ""),
    ] {
        let with = |method, target| Request::new(method, target).with("x-amz-meta-city", sent);
        assert_eq!(gateway.s3(with("PUT", "/bucket/whole")).await.status, 200, "{sent}");
        let complete = upload(&gateway, &Signer::default(), with("POST", "/bucket/parts?uploads"), "parts").await;
        assert_eq!(gateway.s3(complete).await.status, 200, "{sent}");
        for target in ["/bucket/whole", "/bucket/parts"] {
            let answer = gateway.s3(Request::new("HEAD", target)).await;
            assert_eq!(answer.header("x-amz-meta-city"), shown, "{target}: {sent}");
        }
    }
}
