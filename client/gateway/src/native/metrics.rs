//! `/metrics`: the metrics of the process, which authorizes access itself.

use super::auth::parse;
use super::problem::{Outcome, Problem, bad_request, unauthorized, unavailable};
use super::resource::Query;
use super::routes::not_allowed;
use crate::access_log::RequestLog;
use crate::options::{MetricsRefusal, MetricsSource};
use axum::body::Body;
use axum::response::{IntoResponse as _, Response};
use http::request::Parts;
use http::{Method, StatusCode, header};

/// The metrics as Prometheus reads them.
pub(crate) async fn answer(source: &dyn MetricsSource, parts: &Parts, log: &RequestLog) -> Outcome<Response> {
    log.set_operation("Metrics");
    if !matches!(parts.method, Method::GET | Method::HEAD) {
        return Err(not_allowed("GET"));
    }
    let query = Query::parse(parts.uri.query().unwrap_or_default())?;
    query.only(&["scope"])?;
    let value = parts.headers.get(header::AUTHORIZATION).and_then(|value| value.to_str().ok());
    let credential = value.and_then(parse).map(|(access, secret, scheme)| {
        log.set_access(&access, scheme);
        (access, secret)
    });
    let text = source.metrics(credential, query.get("scope")).await.map_err(refused)?;
    Ok(([(header::CONTENT_TYPE, "text/plain; version=0.0.4; charset=utf-8")], Body::from(text)).into_response())
}

fn refused(MetricsRefusal { status, detail }: MetricsRefusal) -> Problem {
    match status {
        StatusCode::BAD_REQUEST => bad_request(detail),
        StatusCode::UNAUTHORIZED => unauthorized(detail),
        StatusCode::FORBIDDEN => Problem::new(status, "forbidden", "Access denied", detail),
        _ => unavailable(detail),
    }
}
