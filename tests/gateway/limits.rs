//! Limits come before work: what is too much, or not allowed, is refused before it is read or computed.

use crate::acl_ways::upload;
use crate::support::http::Request;
use crate::support::sign::Signer;
use crate::support::{TestGateway, TestKey};
use cairn_admin::grants::parse_grant;
use cairn_client::{ErrorKind, NewAccessKey};
use cairn_common::limits::{ACCESS_KEY_MAX_BYTES, FRAME_MAX_BYTES};
use cairn_common::wire::encode;
use cairn_gateway::limits::JSON_MAX_BYTES;

#[tokio::test]
async fn a_long_batch_of_a_key_that_may_change_nothing_is_not_parsed() {
    let gateway = TestGateway::with_bucket().await;
    let no_json = Request::new("POST", "/v1/buckets/bucket/commit").body(vec![b'x'; JSON_MAX_BYTES + 1]);
    for (access, grant, status) in
        [("AKM", "monitoring", 403), ("AKR", "*=read,list", 403), ("AKD", "bucket/in=delete", 400)]
    {
        let key = gateway.add_key(TestKey::new(access).grant(grant)).await;
        assert_eq!(gateway.api_as(&key, no_json.clone()).await.status, status, "{grant}");
    }
}

#[tokio::test]
async fn parts_out_of_order_are_refused_before_the_masters_are_asked_to_complete() {
    let gateway = TestGateway::with_bucket().await;
    let complete = upload(&gateway, &Signer::default(), Request::new("POST", "/bucket/k?uploads"), "k").await;
    let body = String::from_utf8(complete.body.clone()).unwrap();
    let part = &body[body.find("<Part>").unwrap()..body.rfind("</Complete").unwrap()];
    gateway.master.take_work();
    assert_eq!(gateway.s3(complete.body(body.replace(part, &part.repeat(2)))).await.code(), "InvalidPartOrder");
    assert_eq!(gateway.master.take_work(), ["Parts"]);
}

#[tokio::test]
async fn keys_that_fill_more_than_a_frame_are_listed_in_pages() {
    let gateway = TestGateway::start().await;
    let key = |count: usize| {
        let grants = vec![parse_grant(&format!("bucket/{}=read", "p".repeat(1000))).unwrap(); count];
        gateway.admin.create_key_for(NewAccessKey { grants, ..NewAccessKey::default() })
    };
    assert_eq!(key(ACCESS_KEY_MAX_BYTES / 1000).await.unwrap_err().kind(), ErrorKind::Invalid);
    for _ in 0..22 {
        key(400).await.unwrap();
    }
    let all = gateway.admin.keys().await.unwrap();
    assert!(
        all.len() == 23
            && all.is_sorted_by(|one, next| one.access < next.access)
            && encode(&all).len() > FRAME_MAX_BYTES
    );
    gateway.master.take_calls();
    let page = gateway.api(Request::new("GET", &format!("/v1/admin/keys?limit=1&cursor={}", all[5].access))).await;
    assert!(page.text().contains(&all[6].access) && !page.text().contains(&all[7].access));
    assert_eq!(gateway.master.take_work(), ["Keys"]);
}

#[tokio::test]
async fn a_backup_with_too_long_a_hold_is_not_begun() {
    let gateway = TestGateway::start().await;
    let answer = gateway.api(Request::new("POST", &format!("/v1/admin/backup?hold_seconds={}", 400 * 86_400))).await;
    assert!(answer.status == 400 && answer.text().contains("at most 366 days"), "{}", answer.text());
    assert_eq!(gateway.master.take_work(), [""; 0]);
}
