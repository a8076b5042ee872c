//! Access control lists of objects: whom they let in, and to what.

use crate::support::http::Request;
use crate::support::{TestGateway, TestKey};
use cairn_common::limits::ACL_GRANTS_MAX;

/// Enables ACLs in `bucket`.
pub(crate) async fn enable_acls(gateway: &TestGateway) {
    let controls =
        "<OwnershipControls><Rule><ObjectOwnership>ObjectWriter</ObjectOwnership></Rule></OwnershipControls>";
    let answer = gateway.s3(Request::new("PUT", "/bucket?ownershipControls").body(controls)).await;
    assert_eq!(answer.status, 200, "{}", answer.text());
}

/// A bucket whose object `k` has a canned ACL.
async fn with_object(acl: &str) -> TestGateway {
    let gateway = TestGateway::with_bucket().await;
    enable_acls(&gateway).await;
    assert_eq!(gateway.s3(Request::new("PUT", "/bucket/k").with("x-amz-acl", acl).body("data")).await.status, 200);
    gateway
}

#[tokio::test]
async fn a_public_object_that_was_deleted_is_in_the_past_of_its_owner_alone() {
    let gateway = with_object("public-read").await;
    let other = gateway.add_key(TestKey::new("AKOTHER").grant("*=all").tenant(2)).await;
    let now = Request::new("GET", "/v1/objects/bucket/k");
    let public = gateway.api_as(&other, now.clone()).await;
    assert_eq!((public.status, now.send(gateway.api).await.status), (200, 200));
    let then = Request::new("GET", &format!("/v1/objects/bucket/k?at={}", public.header("x-commit")));
    assert_eq!(gateway.s3(Request::new("DELETE", "/bucket/k")).await.status, 204);
    assert_eq!(gateway.api(then.clone()).await.text(), "data");
    assert_eq!(gateway.api_as(&other, then.clone()).await.status, 403);
    assert_eq!(then.send(gateway.api).await.status, 401);
}

#[tokio::test]
async fn an_object_with_more_grants_than_an_acl_holds_is_refused() {
    let gateway = with_object("private").await;
    let put = |count| {
        let grants = vec!["uri=http://acs.amazonaws.com/groups/global/AllUsers"; count].join(",");
        Request::new("PUT", "/bucket/k").with("x-amz-grant-read", grants)
    };
    assert_eq!(gateway.s3(put(ACL_GRANTS_MAX)).await.status, 200);
    assert_eq!(gateway.s3(put(ACL_GRANTS_MAX + 1)).await.code(), "InvalidArgument");
}

#[tokio::test]
async fn a_key_that_only_monitors_is_no_authenticated_user() {
    let gateway = with_object("authenticated-read").await;
    let other = gateway.add_key(TestKey::new("AKOTHER").tenant(2)).await;
    let monitor = gateway.add_key(TestKey::new("AKMONITOR").grant("monitoring")).await;
    assert_eq!(gateway.s3_as(&other, Request::new("GET", "/bucket/k")).await.status, 200);
    assert_eq!(gateway.s3_as(&monitor, Request::new("GET", "/bucket/k")).await.status, 403);
}
