//! A request is served as the operation that it asks for, or refused: never as another one.

use crate::support::http::{Answer, Request};
use crate::support::sign::Signer;
use crate::support::{TestGateway, bucket};

/// Every sub-resource in Amazon's model of S3, and what chooses a part or a version.
const SUBRESOURCES: &[&str] = &[
    "abac",
    "accelerate",
    "acl",
    "analytics",
    "annotation",
    "attributes",
    "cors",
    "default-storage-class",
    "delete",
    "encryption",
    "intelligent-tiering",
    "inventory",
    "legal-hold",
    "lifecycle",
    "location",
    "logging",
    "metadataAnnotationTable",
    "metadataConfiguration",
    "metadataInventoryTable",
    "metadataJournalTable",
    "metadataTable",
    "metrics",
    "notification",
    "object-lock",
    "ownershipControls",
    "part",
    "partNumber",
    "policy",
    "policyStatus",
    "publicAccessBlock",
    "renameObject",
    "replication",
    "requestPayment",
    "restore",
    "retention",
    "select",
    "session",
    "tagging",
    "torrent",
    "uploadId",
    "uploads",
    "versioning",
    "versions",
    "website",
];

async fn signed(gateway: &TestGateway, request: Request) -> Answer {
    Signer::default().sign(request, gateway.s3, "UNSIGNED-PAYLOAD").send(gateway.s3).await
}

#[tokio::test]
async fn no_subresource_makes_a_request_write_or_remove_what_it_is_about() {
    let gateway = TestGateway::with_bucket().await;
    assert_eq!(signed(&gateway, Request::new("PUT", "/bucket/key").body("kept")).await.status, 200);
    let before = gateway.stored("key").await;
    for name in SUBRESOURCES {
        for (method, path) in
            [("PUT", "/bucket/key"), ("DELETE", "/bucket/key"), ("POST", "/bucket/key"), ("DELETE", "/bucket")]
        {
            for value in ["", "=", "=1", "&prefix=a", "=&v=3"] {
                let target = format!("{path}?{name}{value}");
                let answer = signed(&gateway, Request::new(method, &target).body("<x/>")).await;
                assert_eq!(gateway.stored("key").await, before, "{method} {target}: {}", answer.status);
                assert!(gateway.admin.bucket(&bucket("bucket")).await.is_ok(), "{method} {target}: {}", answer.status);
            }
        }
        // Nor does one make a bucket.
        let target = format!("/other?{name}");
        signed(&gateway, Request::new("PUT", &target)).await;
        assert!(gateway.admin.bucket(&bucket("other")).await.is_err(), "{target}");
    }
}

#[tokio::test]
async fn a_refused_upload_is_not_received() {
    let gateway = TestGateway::with_bucket().await;
    for (target, header) in
        [("/bucket/key?encryption", "x-amz-meta-a"), ("/bucket/key", "x-amz-object-lock-event-hold")]
    {
        let request = Request::new("PUT", target).with(header, "ON").with("content-length", "1000000");
        // Nothing of the body is ever sent.
        assert_eq!(signed(&gateway, request).await.code(), "NotImplemented", "{target}");
        assert_eq!(gateway.stored("key").await, None);
    }
}

#[tokio::test]
async fn headers_in_a_presigned_query_count() {
    let gateway = TestGateway::with_bucket().await;
    let put = async |query: &str| {
        let request = Signer::default().presign("PUT", &format!("/bucket/key?{query}"), gateway.s3, 60).body("hello");
        request.send(gateway.s3).await
    };
    let sdk = "x-amz-checksum-crc32=AAAAAA%3D%3D&x-amz-sdk-checksum-algorithm=CRC32&x-id=PutObject";
    assert_eq!(put(&format!("{sdk}&x-amz-meta-owner=u7&x-amz-tagging=a%3Db")).await.status, 200);
    let attributes = gateway.stored("key").await.unwrap().attributes;
    assert_eq!(attributes.user.get("owner").map(String::as_str), Some("u7"));
    assert_eq!(attributes.tags.get("a").map(String::as_str), Some("b"));
    for (query, code) in [
        ("X-Amz-Acl=public-read", "AccessControlListNotSupported"),
        ("x-amz-checksum-crc32=y%2FQ5Jg%3D%3D", "BadDigest"),
        ("x-amz-object-lock-event-hold=ON", "NotImplemented"),
    ] {
        assert_eq!(put(query).await.code(), code, "{query}");
    }
}

#[tokio::test]
async fn an_empty_header_asks_for_nothing() {
    let gateway = TestGateway::with_bucket().await;
    for name in
        ["x-amz-acl", "x-amz-grant-read", "x-amz-storage-class", "x-amz-tagging", "x-amz-website-redirect-location"]
    {
        for (method, target) in [("PUT", "/bucket/key"), ("POST", "/bucket/key?uploads")] {
            let answer = signed(&gateway, Request::new(method, target).with(name, "")).await;
            assert_eq!(answer.status, 200, "{method} {target} with an empty {name}: {}", answer.text());
        }
    }
}

#[tokio::test]
async fn the_expected_owner_is_that_of_the_bucket() {
    let gateway = TestGateway::with_bucket().await;
    assert_eq!(signed(&gateway, Request::new("PUT", "/bucket/key").body("kept")).await.status, 200);
    let ask = async |method: &str, target: &str, header: &str, owner: &str| {
        let request = Request::new(method, target).with(header, owner);
        let request = if target.ends_with("copy") { request.with("x-amz-copy-source", "bucket/key") } else { request };
        signed(&gateway, request).await.status
    };
    let (expected, of_source) = ("x-amz-expected-bucket-owner", "x-amz-source-expected-bucket-owner");
    for (method, target, header) in [
        ("GET", "/bucket/key", expected),
        ("HEAD", "/bucket", expected),
        ("PUT", "/bucket/new", expected),
        ("PUT", "/bucket/copy", expected),
        ("PUT", "/bucket/copy", of_source),
    ] {
        for owner in ["000000000001", &format!("{:064x}", 1), ""] {
            assert_eq!(ask(method, target, header, owner).await, 200, "{method} {target} {header}: {owner}");
        }
        for other in ["000000000002", &format!("{:064x}", 2), "nobody"] {
            assert_eq!(ask(method, target, header, other).await, 403, "{method} {target} {header}: {other}");
        }
    }
}

#[tokio::test]
async fn a_bucket_is_made_with_its_labels() {
    let gateway = TestGateway::start().await;
    let make = async |tags: &str| {
        let document = format!("<CreateBucketConfiguration><Tags>{tags}</Tags></CreateBucketConfiguration>");
        signed(&gateway, Request::new("PUT", "/labelled").body(document)).await
    };
    let tag = "<Tag><Key>a</Key><Value>b</Value></Tag>";
    assert_eq!(make(&tag.repeat(2)).await.code(), "InvalidTag");
    assert_eq!(signed(&gateway, Request::new("GET", "/labelled")).await.code(), "NoSuchBucket");
    for _ in 0..2 {
        assert_eq!(make(tag).await.status, 200);
        let shown = signed(&gateway, Request::new("GET", "/labelled?tagging")).await;
        assert!(shown.text().contains(tag), "{}", shown.text());
    }
    assert_eq!(make("<Tag><Key>a</Key><Value>c</Value></Tag>").await.code(), "BucketAlreadyOwnedByYou");
}
