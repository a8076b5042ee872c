//! Shares: what their links give, and what ends them.

use crate::support::http::{Answer, Request};
use crate::support::sign::Signer;
use crate::support::{TestGateway, TestKey};
use cairn_common::limits::SHARES_MAX;
use cairn_common::wire::delegation::Purpose;
use serde_json::{Value, json};
use std::time::Duration;

async fn with_ann() -> (TestGateway, Signer) {
    let gateway = TestGateway::with_bucket().await;
    for key in ["ann/a", "anna/b"] {
        gateway.api(Request::new("PUT", &format!("/v1/objects/bucket/{key}")).body(key)).await;
    }
    let ann = gateway.add_key(TestKey::new("AKANN").grant("bucket/ann=read,list")).await;
    (gateway, ann)
}

async fn share(gateway: &TestGateway, key: &Signer, mut what: Value) -> Answer {
    what["bucket"] = "bucket".into();
    gateway.api_as(key, Request::new("POST", "/v1/shares").json(what)).await
}

async fn follow(gateway: &TestGateway, share: &Value) -> Answer {
    Request::new("GET", &format!("{}&utm_source=mail", share["path"].as_str().unwrap())).send(gateway.api).await
}

#[tokio::test]
async fn a_share_is_listed_and_revoked_by_its_owner_and_by_no_colleague() {
    let (gateway, ann) = with_ann().await;
    let bob = gateway.add_key(TestKey::new("AKBOB").grant("*=all")).await;
    let made = share(&gateway, &ann, json!({"key": "ann/a"})).await.json();
    let read = follow(&gateway, &made).await;
    assert!(read.text() == "ann/a" && read.header("content-disposition").starts_with("attachment"), "{read:?}");
    let list = async |key, query| gateway.api_as(key, Request::new("GET", &format!("/v1/shares{query}"))).await;
    let listed = list(&ann, "").await.json();
    assert!(listed["shares"][0]["id"] == made["id"] && !listed.to_string().contains("token"), "{listed}");
    assert_eq!(list(&bob, "").await.json()["shares"], json!([]));
    assert_eq!(list(&bob, "?owner=AKANN").await.status, 403);
    let root = Signer::default();
    assert_eq!(list(&root, "?owner=AKANN").await.json(), listed);
    let revoke = || Request::new("DELETE", &format!("/v1/shares/{}", made["id"].as_str().unwrap()));
    assert_eq!((gateway.api_as(&bob, revoke()).await.status, follow(&gateway, &made).await.status), (404, 200));
    assert_eq!(gateway.api_as(&ann, revoke()).await.status, 204);
    assert_eq!(follow(&gateway, &made).await.problem(), "no-such-share");
}

#[tokio::test]
async fn a_share_gives_no_more_than_its_key_may_read_at_that_time() {
    let (gateway, ann) = with_ann().await;
    for (what, status) in [
        (json!({"key": "anna/b"}), 403),
        (json!({"prefix": ""}), 403),
        (json!({"prefix": "ann"}), 400),
        (json!({"key": "ann/misspelt"}), 404),
        (json!({"key": "ann/a", "expires_seconds": 0}), 400),
    ] {
        assert_eq!(share(&gateway, &ann, what.clone()).await.status, status, "{what}");
    }
    let file = share(&gateway, &ann, json!({"key": "ann/a"})).await.json();
    let folder = share(&gateway, &ann, json!({"prefix": "ann/"})).await.json();
    let archive = follow(&gateway, &folder).await.text();
    assert!(archive.contains("ann/a") && !archive.contains("anna/b"));
    let statuses = async || [follow(&gateway, &file).await.status, follow(&gateway, &folder).await.status];
    let policy = json!({"Statement": {"Effect": "Deny", "Principal": "*", "Action": "s3:GetObject", "Resource": "*"}});
    gateway.api(Request::new("PUT", "/v1/buckets/bucket/policy").json(json!({"policy": policy.to_string()}))).await;
    assert_eq!(statuses().await, [404, 404]);
    gateway.api(Request::new("DELETE", "/v1/buckets/bucket/policy")).await;
    assert_eq!(statuses().await, [200, 200]);
    gateway.admin.delete_key("AKANN").await.unwrap();
    gateway.add_key(TestKey::new("AKANN").grant("*=all")).await;
    assert_eq!(statuses().await, [404, 404]);
}

#[tokio::test]
async fn a_share_outlasts_a_week_and_ends_with_its_time() {
    const DAY: Duration = Duration::from_secs(86_400);
    let (gateway, ann) = with_ann().await;
    let made = share(&gateway, &ann, json!({"key": "ann/a", "expires_seconds": 9 * DAY.as_secs()})).await.json();
    gateway.advance(8 * DAY);
    assert_eq!(follow(&gateway, &made).await.status, 200);
    gateway.advance(DAY);
    gateway.advance_until("the share has expired", async || follow(&gateway, &made).await.status == 404).await;
}

#[tokio::test]
async fn the_shares_of_a_key_are_bounded_and_all_listed() {
    let gateway = TestGateway::with_bucket().await;
    let purpose = Purpose::ShareFolder { bucket: crate::support::bucket("bucket"), prefix: "é".repeat(511) + "/" };
    for _ in 0..SHARES_MAX / 50 {
        futures::future::try_join_all((0..50).map(|_| gateway.admin.delegate(purpose.clone(), 9000))).await.unwrap();
    }
    assert!(gateway.admin.delegate(purpose, 9000).await.unwrap_err().to_string().contains("revoke one"));
    assert_eq!(gateway.admin.shares(None).await.unwrap().len(), SHARES_MAX);
}

#[tokio::test]
async fn there_is_no_link_to_a_folder_that_is_missing_or_cannot_be_read() {
    let (gateway, ann) = with_ann().await;
    assert_eq!(share(&gateway, &ann, json!({"prefix": "ann/missing/"})).await.status, 400);
    let lister = gateway.add_key(TestKey::new("AKLIST").grant("bucket=list")).await;
    for prefix in ["", "ann/"] {
        assert_eq!(share(&gateway, &lister, json!({"prefix": prefix})).await.status, 403);
    }
}

#[tokio::test]
async fn a_later_bucket_of_the_same_name_is_not_shared() {
    let gateway = TestGateway::with_bucket().await;
    let made = share(&gateway, &Signer::default(), json!({"prefix": ""})).await.json();
    assert_eq!(follow(&gateway, &made).await.status, 200);
    for (method, status) in [("DELETE", 204), ("PUT", 201)] {
        assert_eq!(gateway.api(Request::new(method, "/v1/buckets/bucket")).await.status, status);
        assert_eq!(follow(&gateway, &made).await.problem(), "no-such-share");
    }
}
