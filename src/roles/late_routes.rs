//! Routes of a port whose role has not started yet: readiness can be queried from the start, and other requests wait a while for the role.

use axum::Router;
use axum::extract::Request;
use axum::response::{IntoResponse as _, Response};
use cairn_common::listen::{ChooseRouter, Health};
use http::{StatusCode, header};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::SetOnce;
use tower::ServiceExt as _;

/// The routes of a role, once it has started.
#[derive(Clone, Default)]
pub(super) struct LateRoutes(Arc<SetOnce<Router>>);

impl LateRoutes {
    /// The role has started.
    pub(super) fn set(&self, routes: Router) {
        let _ = self.0.set(routes);
    }

    /// What the port serves, from now on. Until the role has started, requests wait for `patience` and are then told to retry.
    pub(super) fn router(&self, health: &Health, patience: Duration) -> Router {
        let (late, health) = (self.clone(), health.clone());
        Router::new().fallback(move |request: Request| {
            let (late, health) = (late.clone(), health.clone());
            async move { late.answer(request, &health, patience).await }
        })
    }

    /// The same for a port that serves nothing else: after the start its requests pass the role's router alone.
    pub(super) fn chooser(&self, health: &Health, patience: Duration) -> ChooseRouter {
        let (late, waiting) = (self.clone(), self.router(health, patience));
        Arc::new(move || late.0.get().unwrap_or(&waiting).clone())
    }

    async fn answer(&self, request: Request, health: &Health, patience: Duration) -> Response {
        if self.0.get().is_none() {
            let path = request.uri().path();
            // The S3 port has them below `/-`.
            if let Some(answer) = health.answer(path.strip_prefix("/-").unwrap_or(path)) {
                return answer.into_response();
            }
            let _ = tokio::time::timeout(patience, self.0.wait()).await;
        }
        match self.0.get() {
            Some(routes) => routes.clone().oneshot(request).await.unwrap_or_else(|never| match never {}),
            None => (StatusCode::SERVICE_UNAVAILABLE, [(header::RETRY_AFTER, "1")]).into_response(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::body::Body;
    use axum::routing::get;

    async fn ask(router: &Router, path: &str) -> u16 {
        let request = Request::get(path).body(Body::empty()).unwrap();
        router.clone().oneshot(request).await.unwrap().status().as_u16()
    }

    #[tokio::test]
    async fn requests_wait_for_the_start_and_questions_for_health_do_not() {
        let (late, health) = (LateRoutes::default(), Health::new());
        let choose = late.chooser(&health, Duration::from_secs(60));
        let (hasty, patient) = (late.router(&health, Duration::ZERO), choose());
        assert_eq!((ask(&patient, "/readyz").await, ask(&patient, "/-/readyz").await), (503, 503));
        assert_eq!((ask(&patient, "/livez").await, ask(&hasty, "/file").await), (200, 503));
        let start = async { late.set(Router::new().route("/file", get(|| async { "x" }))) };
        assert_eq!(tokio::join!(ask(&patient, "/file"), start).0, 200);
        assert_eq!(ask(&choose(), "/file").await, 200);
        assert_eq!(
            (ask(&hasty, "/file").await, ask(&hasty, "/readyz").await),
            (200, 404),
            "the role answers for itself"
        );
    }
}
