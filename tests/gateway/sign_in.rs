//! The sign-in of browsers: where its cookie counts, and what ends it.

use crate::support::http::{Answer, Request};
use crate::support::{ACCESS, SECRET, TestGateway, TestKey};
use cairn_common::limits::{SIGN_IN_MS, SIGN_IN_TICKET_MS, SIGN_INS_MAX};
use cairn_common::wire::delegation::Purpose;
use serde_json::{Value, json};
use std::time::Duration;

const FILE: &str = "/v1/objects/bucket/a";

fn request(method: &str, target: &str, cookie: &str) -> Request {
    Request::new(method, target).with("x-signed-in", "1").with("cookie", format!("other=ä; {cookie}"))
}

async fn try_sign_in(gateway: &TestGateway, document: Value) -> Answer {
    request("POST", "/v1/sign-in", "").json(document).send(gateway.api).await
}

fn cookie_of(answer: &Answer) -> String {
    answer.header("set-cookie").split(';').next().unwrap().to_owned()
}

async fn sign_in(gateway: &TestGateway, access: &str) -> String {
    cookie_of(&try_sign_in(gateway, json!({"access_key": access, "secret_key": SECRET})).await)
}

async fn is_signed_in(gateway: &TestGateway, cookie: &str) -> bool {
    let answer = request("GET", "/v1/identity", cookie).send(gateway.api).await;
    assert!(answer.status == 200 || answer.header("www-authenticate").starts_with("Bearer"), "{answer:?}");
    answer.status == 200
}

#[tokio::test]
async fn the_cookie_counts_only_where_the_page_itself_asks_for_it() {
    let gateway = TestGateway::with_bucket().await;
    let cookie = sign_in(&gateway, ACCESS).await;
    let status = async |request: Request| request.send(gateway.api).await.status;
    let put = request("PUT", FILE, &cookie).with("cache-control", "public, max-age=99").body("hello");
    assert_eq!(status(put).await, 201);
    let plain = |method, target: &str| Request::new(method, target).with("cookie", &cookie);
    let linked = plain("GET", &format!("{FILE}?signed-in")).send(gateway.api).await;
    assert_eq!((linked.text().as_str(), linked.header("cache-control")), ("hello", "private, no-cache"));
    assert_eq!(linked.header("cross-origin-resource-policy"), "same-origin");
    assert_eq!(status(plain("GET", FILE)).await, 401);
    assert_eq!(status(plain("DELETE", &format!("{FILE}?signed-in"))).await, 401);
    assert_eq!(status(plain("DELETE", "/v1/sign-in")).await, 400);
    assert_eq!(status(request("DELETE", FILE, &cookie).with("sec-fetch-site", "same-site")).await, 403);
    assert_eq!(status(request("POST", "/v1/relay/master", &cookie)).await, 404);
    assert_eq!(status(request("POST", "/v1/sign-in", &cookie).json(json!({}))).await, 400, "it cannot renew itself");
    assert_eq!(request("GET", "/bucket/a", &cookie).send(gateway.s3).await.code(), "AccessDenied");
}

#[tokio::test]
async fn the_cookie_is_hidden_from_scripts_and_bound_to_tls() {
    let gateway = TestGateway::start().await;
    let document = json!({"access_key": ACCESS, "secret_key": SECRET});
    let behind_tls = request("POST", "/v1/sign-in", "").with("origin", "https://store.example").json(document);
    let answer = behind_tls.send(gateway.api).await;
    let cookie = answer.header("set-cookie");
    assert!(cookie.starts_with("__Host-") && cookie.ends_with("; HttpOnly; SameSite=Lax; Secure"), "{cookie}");
    assert!(is_signed_in(&gateway, &cookie_of(&answer)).await);
    let wrong = try_sign_in(&gateway, json!({"access_key": ACCESS, "secret_key": "wrong"})).await;
    assert_eq!((wrong.status, wrong.find("set-cookie")), (401, None));
    assert!(!wrong.header("www-authenticate").contains("Basic"));
}

#[tokio::test]
async fn a_sign_in_ends_with_sign_out_with_its_key_and_with_its_time() {
    let gateway = TestGateway::with_bucket().await;
    let key = || TestKey::new("AKANN").grant("bucket/ann=read");
    gateway.add_key(key()).await;
    let (first, second, of_ann) =
        (sign_in(&gateway, ACCESS).await, sign_in(&gateway, ACCESS).await, sign_in(&gateway, "AKANN").await);
    assert_eq!(request("PUT", FILE, &of_ann).send(gateway.api).await.status, 403);
    assert_eq!(request("DELETE", "/v1/sign-in", &first).send(gateway.api).await.status, 204);
    gateway.admin.delete_key("AKANN").await.unwrap();
    gateway.add_key(key()).await;
    for (cookie, expected) in [(&first, false), (&of_ann, false), (&second, true)] {
        assert_eq!(is_signed_in(&gateway, cookie).await, expected);
    }
    let ended = async || !is_signed_in(&gateway, &second).await;
    gateway.advance(Duration::from_millis(SIGN_IN_MS));
    gateway.advance_until("the sign-in has expired", ended).await;
}

#[tokio::test]
async fn a_ticket_signs_in_once_and_no_token_does_for_another_purpose() {
    let gateway = TestGateway::with_bucket().await;
    let token = async |purpose| gateway.admin.delegate(purpose, SIGN_IN_TICKET_MS).await.unwrap().0.reveal();
    let share = token(Purpose::ShareFolder { bucket: crate::support::bucket("bucket"), prefix: String::new() }).await;
    let (ticket, unused) = (token(Purpose::Ticket).await, token(Purpose::Ticket).await);
    let tries = futures::future::join_all((0..4).map(|_| try_sign_in(&gateway, json!({"ticket": ticket})))).await;
    let won: Vec<_> = tries.iter().filter(|answer| answer.status == 204).map(cookie_of).collect();
    assert!(won.len() == 1 && is_signed_in(&gateway, &won[0]).await, "{tries:?}");
    let (name, sign_in) = won[0].split_once('=').unwrap();
    for other in [&share, &unused] {
        assert!(!is_signed_in(&gateway, &format!("{name}={other}")).await);
    }
    for other in [&share, sign_in] {
        assert_eq!(try_sign_in(&gateway, json!({"ticket": other})).await.status, 401);
    }
    assert_eq!(Request::new("GET", &format!("/v1/shared?token={sign_in}")).send(gateway.api).await.status, 404);
}

#[tokio::test]
async fn one_sign_in_too_many_ends_the_oldest() {
    let gateway = TestGateway::start().await;
    let oldest = sign_in(&gateway, ACCESS).await;
    gateway.advance(Duration::from_secs(1));
    for _ in 1..SIGN_INS_MAX {
        sign_in(&gateway, ACCESS).await;
    }
    assert!(is_signed_in(&gateway, &oldest).await);
    let newest = sign_in(&gateway, ACCESS).await;
    assert_eq!([is_signed_in(&gateway, &oldest).await, is_signed_in(&gateway, &newest).await], [false, true]);
}
