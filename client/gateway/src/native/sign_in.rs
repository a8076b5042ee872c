//! The sign-in of a browser: a token in a cookie that scripts cannot read, which every gateway looks up at the masters for every request.
//!
//! Browsers send a cookie to every port of its host, for whichever page asks. So it counts only if the request asks for that: with a header, which
//! the page of another origin cannot add, or in a link with a parameter, which only reads and whose answer no other origin can embed. Requests
//! without either are what they are without a cookie.

use super::auth::from_other_site;
use super::json;
use super::problem::{Outcome, Problem, bad_request, unauthorized};
use super::routes::Operation;
use crate::access_log::RequestLog;
use crate::context::GatewayContext;
use crate::credentials::{AccessKey, CredentialError};
use crate::upload::IncomingBody;
use axum::response::{IntoResponse as _, Response};
use cairn_client::Client;
use cairn_common::limits::SIGN_IN_MS;
use cairn_common::listen::Peer;
use cairn_common::wire::delegation::{Delegation, DelegationToken, Purpose};
use cairn_common::wire::master::Subject;
use http::request::Parts;
use http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode, header};
use serde::Deserialize;
use std::sync::Arc;

/// The header that asks for the cookie to count.
const HEADER: &str = "x-signed-in";
/// The parameter that does so for GET and HEAD.
pub(super) const FLAG: &str = "signed-in";
/// Browsers take a cookie of such a name only from its very host, over TLS.
const SECURE_PREFIX: &str = "__Host-";

/// What a browser signs in with.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct SignInDocument {
    access_key: Option<String>,
    secret_key: Option<String>,
    /// From `cairn console`.
    ticket: Option<String>,
}

/// Whether a request asks to be served by its sign-in.
pub(super) fn is_asked(parts: &Parts) -> bool {
    let has_flag = || parts.uri.query().is_some_and(|query| query.split('&').any(|pair| pair == FLAG));
    !parts.headers.contains_key(header::AUTHORIZATION)
        && (parts.headers.contains_key(HEADER) || (matches!(parts.method, Method::GET | Method::HEAD) && has_flag()))
}

/// For every answer to such a request.
pub(super) fn guard(headers: &mut HeaderMap) {
    // Shared caches take an answer for public unless its request had an Authorization header.
    headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("private, no-cache"));
    headers.insert(HeaderName::from_static("cross-origin-resource-policy"), HeaderValue::from_static("same-origin"));
    if let Some(challenge) = headers.get_mut(header::WWW_AUTHENTICATE) {
        // Browsers answer Basic with a dialog of their own.
        *challenge = HeaderValue::from_static("Bearer realm=\"cairn\"");
    }
}

/// The access key that a request is signed in with.
pub(super) async fn key_of(context: &GatewayContext, parts: &Parts) -> Outcome<Arc<AccessKey>> {
    check_site(parts)?;
    let ended = || unauthorized("You are not signed in, or your sign-in has ended. Sign in again.");
    let found = of_cookie(context, parts).await?.ok_or_else(ended)?;
    owner_of(context, &found).await?.ok_or_else(ended)
}

/// The delegation of a token; `None`: the text is no token, or that has ended.
pub(super) async fn find(context: &GatewayContext, token: &str) -> Outcome<Option<Delegation>> {
    let Ok(token) = token.parse::<DelegationToken>() else { return Ok(None) };
    Ok(context.own_client().find_delegation(token.id()).await?)
}

/// The key that a delegation stands for; `None`: it has expired.
pub(super) async fn owner_of(context: &GatewayContext, delegation: &Delegation) -> Outcome<Option<Arc<AccessKey>>> {
    match context.credentials.find(&delegation.owner).await {
        Ok(key) => Ok(Some(key)),
        Err(CredentialError::Unknown | CredentialError::WrongSecret) => Ok(None),
        Err(error) => Err(error.into()),
    }
}

/// Signs in or out. Either ends the sign-in that the browser had.
pub(super) async fn answer(
    context: &GatewayContext,
    operation: Operation,
    (parts, body): (&Parts, IncomingBody),
    log: &RequestLog,
) -> Outcome<Response> {
    if !parts.headers.contains_key(HEADER) {
        return Err(bad_request("Send the header X-Signed-In: 1, which the page of another site cannot."));
    }
    check_site(parts)?;
    let token = match operation {
        Operation::SignIn => {
            let access = authenticate(context, body).await?;
            log.set_access(&access, "sign-in");
            Some(client_of(context, access).delegate(Purpose::SignIn, SIGN_IN_MS).await?.0)
        }
        _ => None,
    };
    if let Some(Delegation { id, owner, .. }) = of_cookie(context, parts).await? {
        match client_of(context, owner).revoke_delegation(id).await.map_err(Problem::from) {
            // Its key has expired.
            Err(problem) if problem.is_denial() => {}
            revoked => drop(revoked?),
        }
    }
    // Behind a proxy that is not trusted only the browser knows.
    let is_secure =
        is_tls(parts) || parts.headers.get(header::ORIGIN).is_some_and(|it| it.as_bytes().starts_with(b"https:"));
    let (prefix, secure) = if is_secure { (SECURE_PREFIX, "; Secure") } else { ("", "") };
    let (name, (value, seconds)) =
        (cookie_name(context), token.map_or((String::new(), 0), |it| (it.reveal(), SIGN_IN_MS / 1000)));
    let cookie = format!("{prefix}{name}={value}; Path=/; Max-Age={seconds}; HttpOnly; SameSite=Lax{secure}");
    Ok((StatusCode::NO_CONTENT, [(header::SET_COOKIE, cookie)]).into_response())
}

/// The access key that a document proves.
async fn authenticate(context: &GatewayContext, body: IncomingBody) -> Outcome<String> {
    match json::read(body).await? {
        Some(SignInDocument { access_key: Some(access), secret_key: Some(secret), ticket: None }) => {
            context.credentials.check(&access, &secret).await?;
            Ok(access)
        }
        Some(SignInDocument { access_key: None, secret_key: None, ticket: Some(ticket) }) => {
            let used =
                || unauthorized("This link was used already, or is older than two minutes. Run `cairn console` again.");
            let found = find(context, &ticket).await?.filter(|found| found.purpose == Purpose::Ticket);
            let Delegation { id, owner, .. } = found.ok_or_else(used)?;
            if client_of(context, owner.clone()).revoke_delegation(id).await? { Ok(owner) } else { Err(used()) }
        }
        _ => Err(bad_request("The body must be JSON with access_key and secret_key, or with ticket.")),
    }
}

fn client_of(context: &GatewayContext, access: String) -> Client {
    context.acting_for(Subject::Key(access))
}

fn check_site(parts: &Parts) -> Outcome<()> {
    match parts.headers.get("sec-fetch-site") {
        Some(site) if site != "same-origin" && site != "none" => Err(from_other_site()),
        _ => Ok(()),
    }
}

fn is_tls(parts: &Parts) -> bool {
    parts.extensions.get::<Peer>().is_some_and(|peer| peer.tls)
}

/// Clusters on two ports of one host must not sign each other out.
fn cookie_name(context: &GatewayContext) -> String {
    format!("cairn-{}", hex::encode(&context.own_client().view().membership().cluster.0[..4]))
}

async fn of_cookie(context: &GatewayContext, parts: &Parts) -> Outcome<Option<Delegation>> {
    let name = cookie_name(context);
    let value = |prefix: &str| {
        // Cookies of other applications on the host need not be ASCII.
        let lines = parts.headers.get_all(header::COOKIE).iter();
        let pairs = lines.flat_map(|line| line.as_bytes().split(|byte| *byte == b';'));
        let mut pairs = pairs.filter_map(|pair| std::str::from_utf8(pair).ok());
        pairs.find_map(|pair| pair.trim().strip_prefix(prefix)?.strip_prefix(name.as_str())?.strip_prefix('='))
    };
    // A neighbour in the domain can set one without the prefix.
    let Some(token) = value(SECURE_PREFIX).or_else(|| value("").filter(|_| !is_tls(parts))) else { return Ok(None) };
    Ok(find(context, token).await?.filter(|found| found.purpose == Purpose::SignIn))
}
