//! `/-/livez` and `/-/readyz`: what load balancers ask, without a signature. The first part of a path is a bucket on this port, and none has
//! the name `-`. In a host that names a bucket they are objects like all others.

use super::{S3State, serve};
use axum::Router;
use axum::extract::{Request, State};
use axum::response::{IntoResponse as _, Response};
use axum::routing::any;
use http::{Method, header};
use std::sync::Arc;

/// Where the port says how the process is.
const PREFIX: &str = "/-";

pub(super) fn routes() -> Router<Arc<S3State>> {
    let paths = ["/livez", "/readyz"].into_iter();
    paths.fold(Router::new(), |routes, path| routes.route(&format!("{PREFIX}{path}"), any(answer)))
}

async fn answer(State(door): State<Arc<S3State>>, request: Request) -> Response {
    let host = request.headers().get(header::HOST).and_then(|host| host.to_str().ok()).unwrap_or_default();
    let is_probe = matches!(*request.method(), Method::GET | Method::HEAD) && door.domains.bucket(host).is_none();
    let path = request.uri().path().strip_prefix(PREFIX).filter(|_| is_probe);
    match path.and_then(|path| door.features.context.options.health.answer(path)) {
        Some(answer) => answer.into_response(),
        None => serve(State(door), request).await,
    }
}
