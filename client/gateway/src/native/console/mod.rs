//! The console: one page with its script and its style inside, built from `client/console` by `scripts/console`.
//!
//! Stored files share its origin, so its policy allows code by hash and never by origin.

use axum::Router;
use axum::handler::Handler;
use axum::response::{IntoResponse as _, Redirect, Response};
use axum::routing::get;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use http::{HeaderMap, StatusCode, header};
use ring::digest::{SHA256, digest};
use std::sync::LazyLock;

const PAGE: &str = include_str!("console.html");

/// The page's Content-Security-Policy and its ETag.
static POLICY_AND_TAG: LazyLock<(String, String)> = LazyLock::new(|| {
    let hash = |text: &str| STANDARD.encode(digest(&SHA256, text.as_bytes()));
    let inside = |open: &str, close: &str| {
        let content = PAGE.split_once(open).and_then(|(_, rest)| rest.split_once(close));
        hash(content.expect("the page has one such element").0)
    };
    let (script, style) = (inside("<script type=\"module\">", "</script>"), inside("<style>", "</style>"));
    let policy = format!(
        "default-src 'none'; script-src 'sha256-{script}'; style-src 'sha256-{style}'; connect-src 'self'; img-src 'self' data:; \
         media-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
    );
    (policy, format!("\"{}\"", hash(PAGE)))
});

/// The page, and the ways to it. Those are relative, for proxies that serve it below a path. `other` answers other methods.
pub(super) fn routes<S, T>(other: impl Handler<T, S>) -> Router<S>
where
    S: Clone + Send + Sync + 'static,
    T: 'static,
{
    let lead_there = get(async || Redirect::temporary("console/")).fallback(other.clone());
    Router::new()
        .route("/", lead_there.clone())
        .route("/console", lead_there)
        .route("/console/", get(page).fallback(other))
}

async fn page(request: HeaderMap) -> Response {
    let (policy, tag) = &*POLICY_AND_TAG;
    let headers = [
        (header::CONTENT_TYPE, "text/html; charset=utf-8"),
        (header::CONTENT_SECURITY_POLICY, policy.as_str()),
        (header::ETAG, tag.as_str()),
        (header::CACHE_CONTROL, "no-cache"),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (header::REFERRER_POLICY, "same-origin"),
    ];
    // Proxies that compress make the tag a weak one.
    match request.get(header::IF_NONE_MATCH).is_some_and(|known| known.as_bytes().ends_with(tag.as_bytes())) {
        true => (StatusCode::NOT_MODIFIED, headers).into_response(),
        false => (headers, PAGE).into_response(),
    }
}
