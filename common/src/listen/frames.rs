//! The route that upgrades a connection to a framed one.

use super::server::ConnectionPlace;
use crate::net::handshake::{HandshakeError, Verifier};
use crate::net::{FrameHandler, Peer, serve};
use crate::seam::{Clock, Random};
use axum::Router;
use axum::extract::{Request, State};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use http::{HeaderValue, StatusCode, header};
use hyper_util::rt::TokioIo;
use std::pin::pin;
use std::sync::Arc;

/// What answers on framed connections, and who may open them.
#[derive(Clone)]
pub struct FrameService {
    /// Answers requests.
    pub handler: Arc<dyn FrameHandler>,
    /// Authenticates peers.
    pub verifier: Arc<dyn Verifier>,
    /// For time limits.
    pub clock: Arc<dyn Clock>,
    /// For challenges.
    pub random: Arc<dyn Random>,
}

/// `GET /v1/frames` with `Upgrade: cairn-frames`: the connection carries frames from there on.
pub fn frames_route(service: FrameService) -> Router {
    Router::new().route("/v1/frames", get(upgrade)).with_state(service)
}

async fn upgrade(State(service): State<FrameService>, mut request: Request) -> Response {
    if request.headers().get(header::UPGRADE) != Some(&HeaderValue::from_static("cairn-frames")) {
        return StatusCode::UPGRADE_REQUIRED.into_response();
    }
    let peer = request.extensions().get::<Peer>().copied();
    let place = request.extensions_mut().remove::<ConnectionPlace>();
    let upgraded = hyper::upgrade::on(&mut request);
    tokio::spawn(async move {
        let io = match upgraded.await {
            Ok(upgraded) => Box::new(TokioIo::new(upgraded)),
            Err(error) => {
                tracing::debug!(%error, "a connection did not become one of frames");
                return;
            }
        };
        let FrameService { handler, verifier, clock, random } = service;
        let mut serving = pin!(serve(io, peer, clock.as_ref(), random.as_ref(), verifier.as_ref(), handler));
        // It counts like any other connection; but shutdown does not wait for it, because it never ends on its own.
        let shutdown = place.as_ref().map(|place| place.shutdown.clone()).unwrap_or_default();
        let ended = tokio::select! {
            biased;
            ended = &mut serving => ended,
            () = shutdown.begun() => {
                drop(place);
                serving.await
            }
        };
        match ended {
            Ok(()) => {}
            Err(error @ HandshakeError::Refused) => tracing::warn!(%error, "a frame connection was refused"),
            Err(error) => tracing::debug!(%error, "a frame connection ended"),
        }
    });
    let headers = [(header::CONNECTION, "upgrade"), (header::UPGRADE, "cairn-frames")];
    (StatusCode::SWITCHING_PROTOCOLS, headers).into_response()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::{ClusterId, Generation};
    use crate::listen::{ListenOptions, Listener, Shutdown};
    use crate::net::handshake::SecretLookup;
    use crate::seam::{HttpTransport, OsRandom, SystemClock, TlsTrust, Transport as _};
    use crate::wire::frame::Service;
    use crate::wire::master::Caller;
    use async_trait::async_trait;
    use bytes::Bytes;
    use std::time::Duration;

    struct Nothing;

    #[async_trait]
    impl FrameHandler for Nothing {
        async fn request(&self, _: &Caller, _: Option<Peer>, _: Service, _: Bytes) -> Option<Bytes> {
            None
        }
        async fn message(&self, _: &Caller, _: Service, _: Bytes) -> Option<()> {
            None
        }
    }

    #[async_trait]
    impl Verifier for Nothing {
        async fn secret_of(&self, _: &Caller) -> SecretLookup {
            Ok(None)
        }
        fn server(&self) -> (ClusterId, Generation) {
            (ClusterId([1; 16]), Generation(1))
        }
    }

    #[tokio::test]
    async fn connections_of_frames_count_like_others_and_no_shutdown_waits_for_them() {
        let options = ListenOptions { connections_per_peer_max: 2, ..ListenOptions::default() };
        let listener = Listener::bind("127.0.0.1:0", options).await.unwrap();
        let (url, shutdown) = (listener.base_url().unwrap(), Shutdown::new());
        let service = FrameService {
            handler: Arc::new(Nothing),
            verifier: Arc::new(Nothing),
            clock: Arc::new(SystemClock::new()),
            random: Arc::new(OsRandom),
        };
        let serving = tokio::spawn(listener.serve(frames_route(service), shutdown.clone(), Duration::from_secs(60)));
        let transport = HttpTransport::new(&TlsTrust::System).unwrap();
        let first = transport.connect(&url).await.unwrap();
        let second = transport.connect(&url).await.unwrap();
        assert!(transport.connect(&url).await.is_err(), "a peer has its share only");
        drop(first);
        // The place is free when the server has noticed.
        while transport.connect(&url).await.is_err() {
            tokio::task::yield_now().await;
        }
        shutdown.begin();
        tokio::time::timeout(Duration::from_secs(10), serving).await.expect("it does not wait").unwrap();
        drop(second);
    }
}
