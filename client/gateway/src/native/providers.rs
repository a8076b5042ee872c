//! The sign-in through an identity provider: which there are, a browser's way to an issuer and back, and the key for `cairn login`.
//!
//! Nobody here has a key yet. What a browser navigates to answers with a redirect, also when it fails: the console shows the reason.

use super::cookie::Cookie;
use super::json;
use super::problem::{Outcome, Problem, bad_request};
use super::resource::Query;
use super::sign_in;
use crate::access_log::RequestLog;
use crate::features::Features;
use crate::federation::{Callback, CodeFlow, Goal, for_login};
use crate::limits::{CODE_FLOW_MS, LOGIN_KEY_S, RETURN_MAX_BYTES};
use crate::upload::IncomingBody;
use axum::response::{IntoResponse as _, Response};
use cairn_common::iam::{Entity, IssuedKey, SignInFor, session_token};
use cairn_common::listen::Peer;
use http::request::Parts;
use http::{HeaderValue, StatusCode, header};
use percent_encoding::{AsciiSet, CONTROLS, NON_ALPHANUMERIC, utf8_percent_encode};
use serde::Deserialize;
use serde_json::json;

/// Relative, for proxies that serve the API below a path.
const CONSOLE: &str = "../../console/";
/// What browsers escape in a fragment, and the backslash, which would grow in the cookie.
const NOT_IN_FRAGMENT: &AsciiSet = &CONTROLS.add(b' ').add(b'"').add(b'<').add(b'>').add(b'`').add(b'\\');

/// A person of a directory.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct PasswordDocument {
    pub(super) provider: String,
    pub(super) username: String,
    pub(super) password: String,
}

/// `GET /v1/sign-in/providers`.
pub(super) async fn list(features: &Features) -> Outcome<Response> {
    let describe = |entity: &Entity| {
        let is_issuer = entity.provider().is_some_and(|provider| provider.settings.open_id().is_some());
        let kind = if is_issuer { "openid" } else { "ldap" };
        json!({"id": entity.name.public_id(), "name": entity.name.name, "description": entity.description, "kind": kind})
    };
    let providers: Vec<_> = features.federation.providers().await?.iter().map(describe).collect();
    Ok(json::answer(StatusCode::OK, &json!({ "providers": providers })))
}

/// `POST /v1/sign-in/key`.
pub(super) async fn issue_key(
    features: &Features,
    (parts, body): (&Parts, IncomingBody),
    log: &RequestLog,
) -> Outcome<Response> {
    let document = json::read::<PasswordDocument>(body).await?;
    let document =
        document.ok_or_else(|| bad_request("The body must be JSON with provider, username and password."))?;
    let key = with_password(features, document, for_login(), parts).await?;
    log.set_access(&key.access, "sign-in");
    let document = json!({
        "access_key": key.access,
        "secret_key": key.secret.plain(),
        "session_token": session_token(key.secret.plain()),
        "expires": key.expires.map(json::time),
    });
    Ok(keep_private(json::answer(StatusCode::OK, &document)))
}

/// What a person of a directory gets for a password.
pub(super) async fn with_password(
    features: &Features,
    PasswordDocument { provider, username, password }: PasswordDocument,
    purpose: SignInFor,
    parts: &Parts,
) -> Outcome<IssuedKey> {
    let (provider, peer) = (features.federation.provider(&provider).await?, parts.extensions.get::<Peer>().copied());
    Ok(features.federation.sign_in_with_password(Some(provider.name.id), &username, &password, purpose, peer).await?)
}

/// `GET /v1/sign-in/start`.
pub(super) async fn start(features: &Features, parts: &Parts, query: &Query) -> Response {
    let to_issuer = async {
        let goal = if query.has("login") { Goal::CommandLine } else { Goal::Console(place(query.get("return"))?) };
        let provider = features.federation.provider(query.get("provider").unwrap_or_default()).await?;
        let (flow, url) = features.federation.begin_code_flow(&provider, goal).await?;
        let cookie = Cookie::of_code_flow(&features.context).set(&flow.encode(), CODE_FLOW_MS, parts, flow.is_secure);
        let mut response = redirect(&url);
        response.headers_mut().append(header::SET_COOKIE, cookie);
        Outcome::Ok(response)
    };
    keep_private(to_issuer.await.unwrap_or_else(show_in_console))
}

/// `GET /v1/sign-in/callback`.
pub(super) async fn callback(features: &Features, parts: &Parts, query: &Query, log: &RequestLog) -> Response {
    let cookie = Cookie::of_code_flow(&features.context);
    let flow = cookie.read(parts).zip(query.get("state")).and_then(|(value, state)| CodeFlow::decode(value, state));
    // The cookie stays: another site can send a browser here, and must not end its sign-in.
    let Some(flow) = flow else {
        let detail = "This sign-in was not begun in this browser at this address, or is over. Sign in again, at the address that the browser shows now.";
        return keep_private(show_in_console(bad_request(detail)));
    };
    let mut response = finish(features, &flow, (parts, query), log).await.unwrap_or_else(show_in_console);
    response.headers_mut().append(header::SET_COOKIE, cookie.set("", 0, parts, flow.is_secure));
    keep_private(response)
}

async fn finish(
    features: &Features,
    flow: &CodeFlow,
    (parts, query): (&Parts, &Query),
    log: &RequestLog,
) -> Outcome<Response> {
    let code = query.get("code").ok_or_else(|| {
        let said: Vec<&str> = ["error", "error_description"].iter().filter_map(|name| query.get(name)).collect();
        bad_request(format!("The provider has refused the sign-in: {}", said.join(": ")))
    })?;
    let (callback, peer) = (Callback { code, issuer: query.get("iss") }, parts.extensions.get::<Peer>().copied());
    let key = features.federation.finish_code_flow(flow, callback, peer).await?;
    log.set_access(&key.access, "sign-in");
    let Goal::Console(fragment) = &flow.goal else { return Ok(code_page(&key)) };
    let cookie = sign_in::replace(&features.context, Some(key.access), parts, flow.is_secure).await?;
    let mut response = redirect(&format!("{CONSOLE}#{fragment}"));
    response.headers_mut().append(header::SET_COOKIE, cookie);
    Ok(response)
}

/// The fragment of a page of the console. Those that make it do something, such as `ticket=`, do not begin with a slash.
fn place(asked: Option<&str>) -> Outcome<String> {
    let asked = asked.unwrap_or_default();
    let fragment = utf8_percent_encode(asked.strip_prefix('#').unwrap_or(asked), NOT_IN_FRAGMENT).to_string();
    if !fragment.is_empty() && !fragment.starts_with('/') {
        return Err(bad_request("The place to return to must be a fragment of the console, such as #/files/photos."));
    }
    // A cookie has no room for it, which is no reason to refuse the sign-in.
    Ok(if fragment.len() > RETURN_MAX_BYTES { String::new() } else { fragment })
}

/// The key as text, to be pasted. The sandbox gives the page an origin of its own, so that no other can read it.
fn code_page(key: &IssuedKey) -> Response {
    let text = format!(
        "Paste this code into `cairn login`, then close this page:\n\n{}.{}\n\nWhoever has it acts as you for {} hours. Give it to nobody.\n",
        key.access,
        key.secret.plain(),
        LOGIN_KEY_S / 3600
    );
    let headers = [
        (header::CONTENT_SECURITY_POLICY, "sandbox; default-src 'none'; frame-ancestors 'none'"),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
    ];
    (headers, text).into_response()
}

fn show_in_console(problem: Problem) -> Response {
    redirect(&format!("{CONSOLE}#sign-in-error={}", utf8_percent_encode(problem.detail(), NON_ALPHANUMERIC)))
}

fn redirect(location: &str) -> Response {
    (StatusCode::SEE_OTHER, [(header::LOCATION, location.as_bytes())]).into_response()
}

fn keep_private(mut response: Response) -> Response {
    response.headers_mut().insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
    response.headers_mut().insert(header::REFERRER_POLICY, HeaderValue::from_static("no-referrer"));
    response
}
