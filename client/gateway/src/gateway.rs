//! The gateway: what it is made of, and the routers it serves.

use crate::access_log::AccessLog;
use crate::bucket_log::{self, BucketLogs, StoreAuditLogError};
use crate::context::GatewayContext;
use crate::features::Features;
use crate::federation::Federation;
use crate::import::{self, OwnS3};
use crate::limits::ARCHIVES_MAX;
use crate::old_store::OldStores;
use crate::options::GatewayOptions;
use crate::ownership::Ownerships;
use crate::shares::Shares;
use crate::sse::Keyring;
use crate::upload::Uploads;
use crate::website::Websites;
use crate::{native, s3};
use axum::Router;
use cairn_client::Client;
use cairn_common::ids::TenantId;
use cairn_common::name::FilePath;
use cairn_common::seam::{Clock, OsRandom, Random, SystemClock};
use cairn_common::wire::figures::Traffic;
use cairn_common::wire::master::Right;
use std::sync::{Arc, Weak};

/// Both ways in over HTTP. Any number of gateways may serve one cluster, and a restart loses nothing, if it waits for [`Gateway::finish`]. Cheap to
/// clone.
#[derive(Clone)]
pub struct Gateway {
    features: Arc<Features>,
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
        let context = Arc::new(GatewayContext::new(client, options, clock, random));
        Gateway { features: Arc::new_cyclic(|whole| assemble(context, whole)) }
    }

    /// S3, for a port of its own: buckets are at the root of its paths. `/-/livez` and `/-/readyz` say how the process is.
    pub fn s3_router(&self) -> Router {
        s3::router(Arc::clone(&self.features))
    }

    /// The operations of S3 by name, as the access log has them, each with the right on the object, the prefix or the bucket that it needs.
    /// `None`: any key may ask; what it is shown depends on its rights.
    pub fn s3_operations() -> impl Iterator<Item = (&'static str, Option<Right>)> {
        s3::operations()
    }

    /// The buckets that are websites, for a port of its own: each is at the root of its host.
    pub fn website_router(&self) -> Router {
        native::website_router(Arc::clone(&self.features))
    }

    /// Stores the lines of buckets' access logs that wait in memory: up to ten seconds of them. To be called when all requests are served; returns
    /// after at most five seconds.
    pub async fn finish(&self) {
        bucket_log::finish(&self.features.bucket_logs).await;
    }

    /// Stores lines of a master's audit log as a new object, if its bucket belongs to `owner` and lets the service of access logs write. An object
    /// that is at `path` already counts as stored, so a call can be repeated.
    pub async fn store_audit_log(
        &self,
        path: &FilePath,
        owner: TenantId,
        lines: &[u8],
    ) -> Result<(), StoreAuditLogError> {
        self.features.bucket_logs.store_audit_log(path, owner, lines).await
    }

    /// Takes part in the cluster's imports, and fetches what changes of switched buckets wait for, until it is dropped. Dropping it is always safe: another gateway continues.
    pub async fn run_imports(self) -> ! {
        let context = &self.features.context;
        tokio::select! {
            biased;
            never = self.features.old_stores.serve_masters() => never,
            never = import::worker::run(context, &self.features.own_s3) => never,
        }
    }

    /// Tries the identity providers, and keeps the users of LDAP directories up to date, until it is dropped. Dropping it is always safe.
    pub async fn watch_providers(self) -> ! {
        let federation = &self.features.federation;
        tokio::select! {
            biased;
            never = federation.probe_providers() => never,
            never = federation.watch_directories() => never,
        }
    }

    /// An alarm for each provider that failed when [`Gateway::watch_providers`] last tried it.
    pub fn outages(&self) -> Vec<String> {
        self.features.federation.outages()
    }

    /// The requests for files that it has finished since it was made.
    pub fn traffic(&self) -> Traffic {
        self.features.access_log.traffic()
    }

    /// The native HTTP API under `/v1`, with the console, `/livez`, `/readyz` and `/metrics`.
    pub fn native_router(&self) -> Router {
        native::router(Arc::clone(&self.features))
    }
}

/// Makes the features, lowest first, and hands down what they need of S3. `whole`: what they will be part of.
fn assemble(context: Arc<GatewayContext>, whole: &Weak<Features>) -> Features {
    let shared = || Arc::clone(&context);
    let keyring = Arc::new(Keyring::new(shared()));
    let bucket_logs = Arc::new(BucketLogs::new(shared(), Arc::clone(&keyring), s3::logged_name));
    Features {
        access_log: Arc::new(AccessLog::new(shared(), Arc::clone(&bucket_logs))),
        archives: Shares::new(ARCHIVES_MAX),
        federation: Federation::new(shared()),
        old_stores: Arc::new(OldStores::new(shared(), own_s3(&context, Weak::clone(whole)), s3::stored_attributes)),
        own_s3: own_s3(&context, Weak::clone(whole)),
        ownerships: Ownerships::new(shared()),
        uploads: Uploads::new(Arc::clone(&context.clock)),
        websites: Websites::new(shared()),
        bucket_logs,
        keyring,
        context,
    }
}

/// Imported objects are stored by S3 requests of the gateway to itself. The reference is weak, or the features would own themselves.
fn own_s3(context: &Arc<GatewayContext>, features: Weak<Features>) -> OwnS3 {
    OwnS3::new(Arc::clone(context), move || features.upgrade().map(s3::router))
}

impl std::fmt::Debug for Gateway {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Gateway").field("options", &self.features.context.options).finish_non_exhaustive()
    }
}
