//! `/-/livez` and `/-/readyz`: what load balancers ask, without a signature. The first part of a path is a bucket on this port, and none has
//! the name `-`. In a host that names a bucket they are objects like all others.
//!
//! MinIO's health routes answer too, for the Compose files and charts that wait for them, unless a bucket is called `minio`.

use super::{S3State, serve};
use axum::Router;
use axum::extract::{Request, State};
use axum::response::{IntoResponse as _, Response};
use axum::routing::any;
use cairn_common::name::BucketName;
use http::{Method, StatusCode, header};
use std::sync::Arc;
use std::time::Duration;

/// Where the port says how the process is.
const PREFIX: &str = "/-";
/// MinIO's routes, each with the one that answers for it.
const OF_MINIO: [(&str, &str); 4] = [
    ("/minio/health/live", "/livez"),
    ("/minio/health/ready", "/readyz"),
    ("/minio/health/cluster", "/readyz"),
    ("/minio/health/cluster/read", "/readyz"),
];
/// Less than the second that Kubernetes gives a probe.
const LOOKUP_PATIENCE: Duration = Duration::from_millis(700);

pub(super) fn routes() -> Router<Arc<S3State>> {
    let paths = ["/livez", "/readyz"].into_iter();
    let routes = paths.fold(Router::new(), |routes, path| routes.route(&format!("{PREFIX}{path}"), any(answer)));
    OF_MINIO.into_iter().fold(routes, |routes, (path, _)| routes.route(path, any(answer)))
}

/// Whether the masters say in time that there is such a bucket. A probe must be answered without them too.
async fn has_bucket_minio(door: &S3State) -> bool {
    let (context, Ok(name)) = (&door.features.context, BucketName::new("minio")) else { return false };
    tokio::select! {
        biased;
        found = context.own_client().bucket_access(&name) => matches!(found, Ok(Some(_))),
        () = context.clock.sleep(LOOKUP_PATIENCE) => false,
    }
}

async fn answer(State(door): State<Arc<S3State>>, request: Request) -> Response {
    let host = request.headers().get(header::HOST).and_then(|host| host.to_str().ok()).unwrap_or_default();
    let is_probe = matches!(*request.method(), Method::GET | Method::HEAD) && door.domains.bucket(host).is_none();
    // Whoever signs means an object, and must never get the answer to a probe as its bytes.
    let is_signed = request.headers().contains_key(header::AUTHORIZATION)
        || request.uri().query().is_some_and(|query| query.contains("Signature="));
    let asked = request.uri().path().to_owned();
    let path = match OF_MINIO.into_iter().find(|(path, _)| *path == asked) {
        _ if !is_probe => None,
        Some((_, ours)) => (!is_signed && !has_bucket_minio(&door).await).then_some(ours),
        None => asked.strip_prefix(PREFIX),
    };
    let is_about_stop = request.uri().query().is_some_and(|query| query.contains("maintenance=true"));
    if path.is_some() && is_about_stop && !asked.starts_with(PREFIX) {
        let why = "whether this node may be stopped is not checked here: see what the cluster survives, in cairn admin status\n";
        return (StatusCode::PRECONDITION_FAILED, why).into_response();
    }
    match path.and_then(|path| door.features.context.options.health.answer(path)) {
        Some(answer) => answer.into_response(),
        None => serve(State(door), request).await,
    }
}
