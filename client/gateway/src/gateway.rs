//! The gateway: what it is made of, and the routers it serves.

use crate::context::GatewayContext;
use crate::options::GatewayOptions;
use crate::{bucket_log, import, native, s3, website};
use axum::Router;
use cairn_client::Client;
use cairn_common::seam::{Clock, OsRandom, Random, SystemClock};
use cairn_common::wire::master::Right;
use std::sync::Arc;

/// Both ways in over HTTP. Any number of gateways may serve one cluster, and a restart loses nothing, if it waits for [`Gateway::finish`]. Cheap to
/// clone.
#[derive(Clone)]
pub struct Gateway {
    context: Arc<GatewayContext>,
}

impl Gateway {
    /// A gateway to the cluster of `client`, which must be allowed to ask in the names of others: a node with the gateway role.
    pub fn new(client: Client, options: GatewayOptions) -> Gateway {
        Gateway::with_seams(client, options, Arc::new(SystemClock::new()), Arc::new(OsRandom))
    }

    /// The same with other sources of time and chance.
    pub fn with_seams(
        client: Client,
        options: GatewayOptions,
        clock: Arc<dyn Clock>,
        random: Arc<dyn Random>,
    ) -> Gateway {
        Gateway { context: Arc::new(GatewayContext::new(client, options, clock, random)) }
    }

    /// S3, for a port of its own: buckets are at the root of its paths. `/-/livez` and `/-/readyz` say how the process is.
    pub fn s3_router(&self) -> Router {
        s3::router(Arc::clone(&self.context))
    }

    /// The operations of S3 by name, as the access log has them, each with the right on the object, the prefix or the bucket that it needs.
    /// `None`: any key may ask; what it is shown depends on its rights.
    pub fn s3_operations() -> impl Iterator<Item = (&'static str, Option<Right>)> {
        s3::operations()
    }

    /// The buckets that are websites, for a port of its own: each is at the root of its host.
    pub fn website_router(&self) -> Router {
        website::router(Arc::clone(&self.context))
    }

    /// Stores the lines of buckets' access logs that wait in memory: up to ten seconds of them. To be called when all requests are served; returns
    /// after at most five seconds.
    pub async fn finish(&self) {
        bucket_log::finish(&self.context).await;
    }

    /// Takes part in the cluster's imports until it is dropped. Dropping it is always safe: another gateway continues.
    pub async fn run_imports(self) -> std::convert::Infallible {
        import::worker::run(self.context).await
    }

    /// The native HTTP API under `/v1`, with `/livez`, `/readyz` and `/metrics`.
    pub fn native_router(&self) -> Router {
        native::router(Arc::clone(&self.context))
    }
}

impl std::fmt::Debug for Gateway {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Gateway").field("options", &self.context.options).finish_non_exhaustive()
    }
}
