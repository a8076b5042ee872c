//! User metadata is only that: whatever its names and values, and through whichever interface, it changes no decision.

use crate::acl_ways::{path, set_policy, upload};
use crate::acls::enable_acls;
use crate::forms::post_fields;
use crate::support::http::Request;
use crate::support::sign::Signer;
use crate::support::{TestGateway, TestKey};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use cairn_client::PutOptions;
use cairn_common::file::Attributes;
use cairn_common::version::VersionSelector;
use proptest::prelude::*;
use proptest::sample::select;
use proptest::strategy::ValueTree as _;
use proptest::test_runner::TestRunner;
use serde_json::json;
use std::collections::BTreeMap;

/// Names and values that mean something as headers, or did as metadata in 0.2.0.
const MEANINGFUL: [(&str, &str); 12] = [
    ("x-amz-acl", "*=read"),
    ("x-amz-acl", "of:7 owner=full"),
    ("x-amz-acl", "owner=full 2=full"),
    ("x-amz-acl", "public-read"),
    ("x-amz-grant-read", "uri=http://acs.amazonaws.com/groups/global/AllUsers"),
    ("x-amz-storage-class", "ONEZONE_IA"),
    ("x-storage-class", "ONEZONE_IA"),
    ("x-amz-website-redirect-location", "https://there.example/"),
    ("x-redirect-location", "/there"),
    ("x-amz-object-lock-legal-hold", "OFF"),
    ("x-amz-acl-required", "1"),
    ("x-amz-listing-details", "1"),
];

const INTERFACES: [&str; 7] = ["put", "form", "multipart", "copy", "http", "tus", "library"];

type Metadata = BTreeMap<String, String>;

/// A name for the object, and its metadata.
fn cases() -> impl Strategy<Value = (String, Metadata)> {
    let meaningful = || select(&MEANINGFUL[..]).prop_map(|(name, value)| (name.to_owned(), value.to_owned()));
    let mixed = (meaningful(), meaningful()).prop_map(|((name, _), (_, value))| (name, value));
    let random = ("(x-amz-)?[a-z]{1,8}", "[a-z*=:/0-9]{1,12}");
    let entry = prop_oneof![4 => meaningful(), 1 => mixed, 1 => random];
    let name = prop_oneof![meaningful().prop_map(|(name, _)| name), "[a-z]{1,8}"];
    (name, prop::collection::vec(entry, 1..5).prop_map(Metadata::from_iter))
}

/// Stores an object, and says whether that was allowed. The HTTP API also gets the metadata as headers of S3, but for those of locks, which it refuses.
async fn store(gateway: &TestGateway, interface: &str, key: &str, user: &Metadata) -> bool {
    let with = |request: Request, prefix: &str| {
        user.iter().fold(request, |request, (name, value)| request.with(&format!("{prefix}{name}"), value))
    };
    let foreign = |request: Request| {
        let of_s3 = user.iter().filter(|(name, _)| name.starts_with("x-amz-") && !name.contains("object-lock"));
        of_s3.fold(request, |request, (name, value)| request.with(name, value))
    };
    let s3 = |method: &str, query: &str| with(Request::new(method, &format!("/bucket/{key}{query}")), "x-amz-meta-");
    let answer = match interface {
        "put" => gateway.s3(s3("PUT", "").body("data")).await,
        "form" => {
            let names: Vec<String> = user.keys().map(|name| format!("x-amz-meta-{name}")).collect();
            let fields: Vec<_> = names.iter().map(String::as_str).zip(user.values().map(String::as_str)).collect();
            post_fields(gateway, &Signer::default(), key, &fields).await
        }
        "multipart" => gateway.s3(upload(gateway, &Signer::default(), s3("POST", "?uploads"), key).await).await,
        "copy" => {
            let copy = s3("PUT", "").with("x-amz-copy-source", "bucket/source");
            gateway.s3(copy.with("x-amz-metadata-directive", "REPLACE")).await
        }
        "http" => {
            let put = Request::new("PUT", &format!("/v1/objects/bucket/{key}"));
            gateway.api(foreign(with(put, "x-meta-")).body("data")).await
        }
        "tus" => {
            let pairs: Vec<_> = user.iter().map(|(name, value)| format!("{name} {}", STANDARD.encode(value))).collect();
            let begin = Request::new("POST", &format!("/v1/uploads/bucket/{key}")).with("tus-resumable", "1.0.0");
            gateway.api(foreign(begin).with("upload-length", "0").with("upload-metadata", pairs.join(","))).await
        }
        _ => {
            let attributes = Attributes { user: user.clone(), ..Attributes::default() };
            let options = PutOptions { attributes, ..PutOptions::default() };
            return gateway.admin.put(&path(key), &b"data"[..], options).await.is_ok();
        }
    };
    answer.status < 300
}

#[tokio::test]
async fn no_metadata_changes_a_decision_and_all_of_it_is_kept() {
    let gateway = TestGateway::with_bucket().await;
    enable_acls(&gateway).await;
    let other = gateway.add_key(TestKey::new("AKOTHER").grant("*=all").tenant(2)).await;
    assert_eq!(gateway.s3(Request::new("PUT", "/bucket/source").body("data")).await.status, 200);
    // It would refuse a write whose metadata had become one of these.
    let keys = ["acl", "grant-read", "grant-full-control", "storage-class", "website-redirect-location"];
    let deny = |key: &str| {
        let condition = json!({"Null": {format!("s3:x-amz-{key}"): "false"}});
        json!({"Effect": "Deny", "Principal": "*", "Action": "s3:PutObject", "Resource": "arn:aws:s3:::bucket/*", "Condition": condition})
    };
    set_policy(&gateway, json!(keys.map(deny))).await;
    let mut runner = TestRunner::default();
    for (number, interface) in (0..84).zip(INTERFACES.into_iter().cycle()) {
        let (name, user) = cases().new_tree(&mut runner).unwrap().current();
        let (first, moved) = (format!("{number}/{name}"), format!("{number}/moved"));
        let case = format!("{interface} {first} {user:?}");
        assert!(store(&gateway, interface, &first, &user).await, "{case}");
        // Nor does it become anything on its way to another key.
        for (key, then) in [(&first, "copy"), (&moved, "move")] {
            let object = gateway.admin.object(&path(key), VersionSelector::Current).await.unwrap();
            assert!(object.system.is_empty() && object.attributes.user == user, "{case}: {object:?}");
            let get = Request::new("GET", &format!("/bucket/{key}"));
            assert_eq!(
                (get.send(gateway.s3).await.status, gateway.s3_as(&other, get.clone()).await.status),
                (403, 403)
            );
            let own = gateway.s3(get).await;
            assert!(user.iter().all(|(name, value)| own.find(&format!("x-amz-meta-{name}")) == Some(value)), "{case}");
            assert!(MEANINGFUL.iter().all(|(name, _)| own.find(name).is_none()), "{case}");
            let to = if then == "copy" { &moved } else { &first };
            let request = Request::new("POST", &format!("/v1/objects/bucket/{to}?{then}"));
            let answer = gateway.api(request.body(json!({"from": format!("bucket/{key}")}).to_string())).await;
            assert!(answer.status < 300, "{case}: {}", answer.text());
        }
    }
}

#[tokio::test]
async fn a_storage_class_and_a_redirect_stand_beside_metadata_of_their_names() {
    let gateway = TestGateway::with_bucket().await;
    let put = Request::new("PUT", "/v1/objects/bucket/k").with("x-meta-x-amz-storage-class", "STANDARD_IA");
    let put = put.with("x-storage-class", "ONEZONE_IA").with("x-redirect-location", "/there");
    assert_eq!(gateway.api(put).await.status, 201);
    let head = gateway.s3(Request::new("HEAD", "/bucket/k")).await;
    let names = ["x-amz-storage-class", "x-amz-website-redirect-location", "x-amz-meta-x-amz-storage-class"];
    assert_eq!(names.map(|name| head.header(name)), ["ONEZONE_IA", "/there", "STANDARD_IA"]);
    assert!(gateway.s3(Request::new("GET", "/bucket")).await.text().contains("<StorageClass>ONEZONE_IA<"));
    let head = gateway.api(Request::new("HEAD", "/v1/objects/bucket/k")).await;
    let names = ["x-storage-class", "x-redirect-location", "x-meta-x-amz-website-redirect-location"];
    assert_eq!(names.map(|name| head.header(name)), ["ONEZONE_IA", "/there", "/there"]);
    let archive = Request::new("PUT", "/v1/objects/bucket/k").with("x-storage-class", "GLACIER");
    assert_eq!(gateway.api(archive).await.status, 400);
}
