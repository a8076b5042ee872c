//! The sign-in of a browser: a token in a cookie that scripts cannot read, which every gateway looks up at the masters for every request.
//!
//! Browsers send a cookie to every port of its host, for whichever page asks. So it counts only if the request asks for that: with a header, which
//! the page of another origin cannot add, or in a link with a parameter, which only reads and whose answer no other origin can embed. Requests
//! without either are what they are without a cookie.

use super::auth::from_other_site;
use super::cookie::Cookie;
use super::json;
use super::problem::{Outcome, Problem, bad_request, unauthorized};
use super::providers::{self, PasswordDocument};
use super::resource::Query;
use super::routes::Operation;
use crate::access_log::RequestLog;
use crate::context::GatewayContext;
use crate::credentials::{AccessKey, CredentialError};
use crate::features::Features;
use crate::upload::IncomingBody;
use axum::response::{IntoResponse as _, Response};
use cairn_client::Client;
use cairn_common::iam::SignInFor;
use cairn_common::limits::SIGN_IN_MS;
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

/// What a browser signs in with.
#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields)]
struct SignInDocument {
    access_key: Option<String>,
    secret_key: Option<String>,
    /// From `cairn console`.
    ticket: Option<String>,
    /// The id of a directory.
    provider: Option<String>,
    username: Option<String>,
    password: Option<String>,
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

/// Answers what is below `/v1/sign-in`.
pub(super) async fn answer(
    features: &Features,
    (operation, query): (Operation, &Query),
    (parts, body): (&Parts, IncomingBody),
    log: &RequestLog,
) -> Outcome<Response> {
    match operation {
        Operation::ListSignInProviders => providers::list(features).await,
        Operation::StartSignIn => Ok(providers::start(features, parts, query).await),
        Operation::FinishSignIn => Ok(providers::callback(features, parts, query, log).await),
        Operation::SignInForKey => providers::issue_key(features, (parts, body), log).await,
        _ => sign_in_or_out(features, operation, (parts, body), log).await,
    }
}

async fn sign_in_or_out(
    features: &Features,
    operation: Operation,
    (parts, body): (&Parts, IncomingBody),
    log: &RequestLog,
) -> Outcome<Response> {
    if !parts.headers.contains_key(HEADER) {
        return Err(bad_request("Send the header X-Signed-In: 1, which the page of another site cannot."));
    }
    check_site(parts)?;
    let access = if operation == Operation::SignIn { Some(authenticate(features, parts, body).await?) } else { None };
    access.iter().for_each(|access| log.set_access(access, "sign-in"));
    // Behind a proxy that is not trusted only the browser knows.
    let is_secure = parts.headers.get(header::ORIGIN).is_some_and(|it| it.as_bytes().starts_with(b"https:"));
    let cookie = replace(&features.context, access, parts, is_secure).await?;
    Ok((StatusCode::NO_CONTENT, [(header::SET_COOKIE, cookie)]).into_response())
}

/// Ends the sign-in that a browser had, and makes one for `access`, if there is one. Returns the `Set-Cookie` that says so.
pub(super) async fn replace(
    context: &GatewayContext,
    access: Option<String>,
    parts: &Parts,
    is_secure: bool,
) -> Outcome<HeaderValue> {
    let (token, lifetime_ms) = match access {
        Some(access) => {
            (client_of(context, access).delegate(Purpose::SignIn, SIGN_IN_MS).await?.0.reveal(), SIGN_IN_MS)
        }
        None => (String::new(), 0),
    };
    if let Some(Delegation { id, owner, .. }) = of_cookie(context, parts).await? {
        match client_of(context, owner).revoke_delegation(id).await.map_err(Problem::from) {
            // Its key has expired.
            Err(problem) if problem.is_denial() => {}
            revoked => drop(revoked?),
        }
    }
    Ok(Cookie::of_sign_in(context).set(&token, lifetime_ms, parts, is_secure))
}

/// The access key that a document proves.
async fn authenticate(features: &Features, parts: &Parts, body: IncomingBody) -> Outcome<String> {
    let context = &features.context;
    let SignInDocument { access_key, secret_key, ticket, provider, username, password } =
        json::read(body).await?.unwrap_or_default();
    match ((access_key, secret_key), ticket, (provider, username, password)) {
        ((Some(access), Some(secret)), None, (None, None, None)) => {
            context.credentials.check(&access, &secret).await?;
            Ok(access)
        }
        ((None, None), Some(ticket), (None, None, None)) => {
            let used =
                || unauthorized("This link was used already, or is older than two minutes. Run `cairn console` again.");
            let found = find(context, &ticket).await?.filter(|found| found.purpose == Purpose::Ticket);
            let Delegation { id, owner, .. } = found.ok_or_else(used)?;
            if client_of(context, owner.clone()).revoke_delegation(id).await? { Ok(owner) } else { Err(used()) }
        }
        ((None, None), None, (Some(provider), Some(username), Some(password))) => {
            let document = PasswordDocument { provider, username, password };
            Ok(providers::with_password(features, document, SignInFor::Console, parts).await?.access)
        }
        _ => Err(bad_request(
            "The body must be JSON with access_key and secret_key, or with ticket, or with provider, username and password.",
        )),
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

async fn of_cookie(context: &GatewayContext, parts: &Parts) -> Outcome<Option<Delegation>> {
    let Some(token) = Cookie::of_sign_in(context).read(parts) else { return Ok(None) };
    Ok(find(context, token).await?.filter(|found| found.purpose == Purpose::SignIn))
}
