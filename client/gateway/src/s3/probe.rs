//! `/-/livez` and `/-/readyz`: what load balancers ask, without a signature. The first part of a path is a bucket on this port, and none has
//! the name `-`. In a host that names a bucket they are objects like all others.
//!
//! MinIO's health routes answer too, for the Compose files and charts that wait for them, and so does its [administration API](super::minio),
//! unless a bucket is called `minio`.

use super::{S3State, error, minio, render, serve};
use crate::access_log::{RequestLog, observe};
use crate::api::Api;
use axum::Router;
use axum::extract::{Request, State};
use axum::response::{IntoResponse as _, Response};
use axum::routing::any;
use cairn_common::name::BucketName;
use http::{Method, StatusCode, header};
use s3s::S3Result;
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
    let routes = OF_MINIO.into_iter().fold(routes, |routes, (path, _)| routes.route(path, any(answer)));
    routes.route("/minio/admin/{*call}", any(administer))
}

async fn has_bucket_minio(door: &S3State) -> S3Result<bool> {
    let name = BucketName::new("minio").map_err(|problem| error::name(&problem))?;
    Ok(door.features.context.own_client().bucket_access(&name).await.map_err(error::operation)?.is_some())
}

/// Whether the masters say in time that there is such a bucket. A probe must be answered without them too.
async fn is_known_to_have_bucket_minio(door: &S3State) -> bool {
    tokio::select! {
        biased;
        found = has_bucket_minio(door) => found.unwrap_or(false),
        () = door.features.context.clock.sleep(LOOKUP_PATIENCE) => false,
    }
}

fn host_names_bucket(door: &S3State, request: &Request) -> bool {
    let host = request.headers().get(header::HOST).and_then(|host| host.to_str().ok()).unwrap_or_default();
    door.domains.bucket(host).is_some()
}

/// A request is a call of MinIO's API only if the masters say that it cannot be for an object. Without their answer it is neither.
async fn administer(State(door): State<Arc<S3State>>, request: Request) -> Response {
    let is_for_object = if host_names_bucket(&door, &request) { Ok(true) } else { has_bucket_minio(&door).await };
    match is_for_object {
        Ok(true) => serve(State(door), request).await,
        Ok(false) => minio::serve(&door, request).await,
        Err(refusal) => {
            let region = door.features.context.options.region();
            let refuse = |_, log: Arc<RequestLog>| std::future::ready(render::refusal(refusal, region, &log));
            let busy = |log: &RequestLog| render::refusal(error::busy(), region, log);
            observe(&door.features.access_log, Api::S3, request, refuse, busy).await
        }
    }
}

async fn answer(State(door): State<Arc<S3State>>, request: Request) -> Response {
    let is_probe = matches!(*request.method(), Method::GET | Method::HEAD) && !host_names_bucket(&door, &request);
    // Whoever signs means an object, and must never get the answer to a probe as its bytes.
    let is_signed = request.headers().contains_key(header::AUTHORIZATION)
        || request.uri().query().is_some_and(|query| query.contains("Signature="));
    let asked = request.uri().path().to_owned();
    let path = match OF_MINIO.into_iter().find(|(path, _)| *path == asked) {
        _ if !is_probe => None,
        Some((_, ours)) => (!is_signed && !is_known_to_have_bucket_minio(&door).await).then_some(ours),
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
