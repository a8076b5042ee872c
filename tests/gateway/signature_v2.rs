//! Signature Version 2: where it is taken, it allows what Version 4 does, and nothing else. What is signed is held against vectors of botocore
//! beside the code.

use crate::support::http::Request;
use crate::support::sign::{Signer, http_date, sha256};
use crate::support::{ACCESS, SECRET, TestGateway, TestKey};
use cairn_gateway::{GatewayOptions, SignatureVersion2};

async fn taking(signature_version_2: SignatureVersion2) -> TestGateway {
    let options = GatewayOptions { signature_version_2, ..GatewayOptions::default() };
    TestGateway::with(options).await
}

/// A request that is signed in its header, `later_s` seconds from now.
fn signed(method: &str, target: &str, later_s: i64) -> Request {
    let date = http_date(later_s);
    let signature = Signer::default().hmac_v2(&format!("{method}\n\n\n{date}\n{target}"));
    Request::new(method, target).with("date", date).with("authorization", format!("AWS {ACCESS}:{signature}"))
}

#[tokio::test]
async fn a_url_does_what_it_is_signed_for() {
    let gateway = taking(SignatureVersion2::default()).await;
    let url = |method: &str| Signer::default().presign_v2(method, "/bucket/a%20b", 60);
    assert_eq!(url("PUT").body("hello").send(gateway.s3).await.status, 200);
    assert_eq!(url("GET").send(gateway.s3).await.text(), "hello");
    let range = url("GET").with("range", "bytes=1-2").send(gateway.s3).await;
    assert_eq!((range.status, range.text().as_str()), (206, "el"));
    assert_eq!(url("HEAD").send(gateway.s3).await.header("content-length"), "5");
    let wrong = Request { method: "DELETE".to_owned(), ..url("GET") };
    assert_eq!(wrong.send(gateway.s3).await.code(), "SignatureDoesNotMatch");
    assert_eq!(url("DELETE").send(gateway.s3).await.status, 204);
    assert_eq!(gateway.stored("a b").await, None);
}

#[tokio::test]
async fn what_is_wrong_is_answered_as_for_version_4() {
    let gateway = taking(SignatureVersion2::default()).await;
    let of = |access: &str, secret: &str, seconds: i64| {
        let signer = Signer { access: access.to_owned(), secret: secret.to_owned(), ..Signer::default() };
        signer.presign_v2("GET", "/bucket", seconds)
    };
    let right = || of(ACCESS, SECRET, 60);
    assert_eq!(right().send(gateway.s3).await.status, 200);
    let more = |more: &str| Request { target: format!("{}&{more}", right().target), ..right() };
    for (request, code) in [
        (of(ACCESS, "wrong", 60), "SignatureDoesNotMatch"),
        (of("AKNOBODY", SECRET, 60), "InvalidAccessKeyId"),
        (of(ACCESS, SECRET, -1), "AccessDenied"),
        (of(ACCESS, SECRET, 9 * 86_400), "AccessDenied"),
        (more("X-Amz-Signature=x"), "InvalidArgument"),
        (more("x-amz-security-token=x"), "InvalidToken"),
        (more("Signature=x"), "AccessDenied"),
        (more("acl"), "SignatureDoesNotMatch"),
        (more("response-content-disposition=Q%26A%3D1"), "SignatureDoesNotMatch"),
        (more("response-content-disposition=inline%26versionId%3D1"), "InvalidArgument"),
        (Signer::default().sign(right(), gateway.s3, &sha256(b"")), "InvalidArgument"),
    ] {
        let answer = request.clone().send(gateway.s3).await;
        assert_eq!(answer.code(), code, "{}: {}", request.target, answer.text());
    }
    // A key has the rights that it has.
    gateway.add_key(TestKey::new("AKNONE")).await;
    assert_eq!(of("AKNONE", SECRET, 60).send(gateway.s3).await.code(), "AccessDenied");
}

#[tokio::test]
async fn it_is_taken_where_the_server_says_so() {
    for (setting, url, header) in [
        (SignatureVersion2::Off, false, false),
        (SignatureVersion2::Presigned, true, false),
        (SignatureVersion2::All, true, true),
    ] {
        let gateway = taking(setting).await;
        for (request, is_taken) in
            [(Signer::default().presign_v2("GET", "/bucket", 60), url), (signed("GET", "/bucket", 0), header)]
        {
            let answer = request.send(gateway.s3).await;
            assert_eq!(answer.status == 200, is_taken, "{setting:?}: {}", answer.text());
            assert!(is_taken || answer.code() == "InvalidRequest" && answer.text().contains("--signature-version-2"));
        }
    }
}

#[tokio::test]
async fn a_header_is_good_for_a_quarter_of_an_hour() {
    let gateway = taking(SignatureVersion2::All).await;
    for (later_s, status) in [(-905, 403), (-800, 200), (800, 200), (905, 403)] {
        let answer = signed("GET", "/bucket", later_s).send(gateway.s3).await;
        assert_eq!(answer.status, status, "{later_s}: {}", answer.text());
        assert!(status == 200 || answer.code() == "RequestTimeTooSkewed");
    }
    let put = Request { body: b"hello".to_vec(), ..signed("PUT", "/bucket/key", 0) };
    assert_eq!(put.send(gateway.s3).await.status, 200);
    assert_eq!(gateway.stored("key").await.unwrap().length, 5);
}
