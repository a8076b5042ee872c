//! `/metrics` on the node port and on that of the HTTP API: what this process counts, and what the leading master knows of the cluster.
//!
//! Only keys that may see the cluster's status can read them. The masters know the keys: they are queried on behalf of the key itself, so that
//! no node needs to learn secrets for this, and answer with the cluster's metrics. A valid key stays valid while no master is reachable,
//! because that is when metrics matter most.

use super::tls::Slots;
use async_trait::async_trait;
use axum::Router;
use axum::extract::{RawQuery, State};
use axum::response::{IntoResponse as _, Response};
use axum::routing::get;
use cairn_common::listen::ProcessMetrics;
use cairn_common::net::RemoteMaster;
use cairn_common::net::handshake::{PeerCredential, key_secret};
use cairn_common::seam::Clock;
use cairn_common::telemetry::Exposition;
use cairn_common::wire::master::{Actor, Call as _, CallContext, Caller, Master as _, MasterCall, MasterError, call};
use cairn_gateway::{MetricsRefusal, MetricsSource, access_and_secret};
use http::{HeaderMap, StatusCode, header};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;

/// How long the masters may take to answer.
const PATIENCE: Duration = Duration::from_secs(2);
/// How long they are not asked again for the same key, however often it comes.
const KEPT: Duration = Duration::from_secs(1);
/// Keys that are remembered.
const KEYS_MAX: usize = 16;

const NO_KEY: MetricsRefusal = MetricsRefusal {
    status: StatusCode::UNAUTHORIZED,
    detail: "Send an access key that may read metrics, as HTTP Basic or Bearer. To make one, type: cairn admin key create prometheus --grant \
             monitoring",
};
const DENIED: MetricsRefusal = MetricsRefusal {
    status: StatusCode::FORBIDDEN,
    detail: "There is no such access key, or it may not read metrics. To make one that may, type: cairn admin key create prometheus --grant \
             monitoring",
};
const NO_MASTER: MetricsRefusal = MetricsRefusal {
    status: StatusCode::SERVICE_UNAVAILABLE,
    detail: "No master says whether this key may read metrics: a majority of them must run and be reached from here. Their logs say why \
             they are not",
};
const NO_SUCH_SCOPE: MetricsRefusal = MetricsRefusal {
    status: StatusCode::BAD_REQUEST,
    detail: "scope is `process` or `cluster`; without it you get both",
};

/// This process's metrics, and who may see them.
pub(super) struct NodeMetrics {
    process: ProcessMetrics,
    certificates: Slots,
    clock: Arc<dyn Clock>,
    /// Where this process's own master is reached.
    own: Option<String>,
    masters: OnceLock<Arc<RemoteMaster>>,
    /// By hash, keys that were good, with the last answer.
    good: Mutex<BTreeMap<[u8; 32], KeptAnswer>>,
}

/// What the masters said when a key came last.
#[derive(Clone)]
struct KeptAnswer {
    at: Duration,
    cluster: Arc<str>,
    /// Whether only the key was checked.
    checks_only: bool,
}

impl NodeMetrics {
    pub(super) fn new(
        (process, certificates): (ProcessMetrics, Slots),
        clock: Arc<dyn Clock>,
        own: Option<String>,
    ) -> Arc<NodeMetrics> {
        let (masters, good) = Default::default();
        Arc::new(NodeMetrics { process, certificates, clock, own, masters, good })
    }

    /// From now on these masters can be asked.
    pub(super) fn know_masters(&self, masters: &Arc<RemoteMaster>) {
        let _ = self.masters.set(Arc::clone(masters));
    }

    /// The route, for the node port.
    pub(super) fn router(self: &Arc<Self>) -> Router {
        Router::new().route("/metrics", get(show)).with_state(Arc::clone(self))
    }

    fn good(&self) -> MutexGuard<'_, BTreeMap<[u8; 32], KeptAnswer>> {
        self.good.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The metrics of the cluster, for a key that may see them; `None`: it could before, and no master says more now. `checks_only`: only the
    /// key is to be checked. They grow with the nodes, and every node is scraped.
    async fn of_cluster(
        &self,
        access: String,
        secret: &str,
        checks_only: bool,
    ) -> Result<Option<Arc<str>>, MetricsRefusal> {
        let hash = *blake3::hash(format!("{access}:{secret}").as_bytes()).as_bytes();
        let kept = self.good().get(&hash).cloned();
        if let Some(kept) = &kept
            && self.clock.monotonic().saturating_sub(kept.at) < KEPT
            && (checks_only || !kept.checks_only)
        {
            return Ok(Some(Arc::clone(&kept.cluster)));
        }
        match self.ask(access, secret, checks_only).await {
            Ok(cluster) => {
                let (at, mut good) = (self.clock.monotonic(), self.good());
                if good.len() >= KEYS_MAX
                    && !good.contains_key(&hash)
                    && let Some(oldest) = good.iter().min_by_key(|(_, kept)| kept.at).map(|(hash, _)| *hash)
                {
                    good.remove(&oldest);
                }
                good.insert(hash, KeptAnswer { at, cluster: Arc::clone(&cluster), checks_only });
                Ok(Some(cluster))
            }
            Err(error) if error.kind().is_retryable() && kept.is_some() => Ok(None),
            Err(error) if error.kind().is_retryable() => Err(NO_MASTER),
            Err(MasterError::Bug(problem)) => {
                tracing::warn!(problem, "the masters give no metrics");
                if kept.is_some() { Ok(None) } else { Err(NO_MASTER) }
            }
            Err(_) => {
                self.good().remove(&hash);
                Err(DENIED)
            }
        }
    }

    async fn ask(&self, access: String, secret: &str, checks_only: bool) -> Result<Arc<str>, MasterError> {
        let masters = self.masters.get().ok_or(MasterError::Unknown)?;
        let credential = PeerCredential { identity: Caller::Key(access), secret: key_secret(secret) };
        let masters = masters.asked_by(credential, self.own.clone());
        let mut context = CallContext::default();
        context.options.empty_metrics = checks_only;
        context.options.compressed_metrics = !checks_only;
        let question = MasterCall { actor: Some(Actor::Context(context)), request: call::Metrics.into() };
        let asked = async {
            match masters.call(&Caller::Anonymous, question).await.and_then(call::Metrics::reply) {
                Ok(text) => Ok(text.into()),
                // The leader runs the previous release, which has no cluster metrics. A key that may list the masters may see this
                // process's metrics.
                Err(MasterError::BadRequest(_)) => {
                    call::Masters.send(&masters, &Caller::Anonymous).await.map(|_| "".into())
                }
                Err(error) => Err(error),
            }
        };
        tokio::select! {
            biased;
            answer = asked => answer,
            () = self.clock.sleep(PATIENCE) => Err(MasterError::Unknown),
        }
    }

    /// What this process says of itself. `reaches`: whether the masters answer it.
    fn of_process(&self, reaches: bool) -> String {
        let mut metrics = Exposition::default();
        metrics.set("cairn_build_info", &[("version", env!("CARGO_PKG_VERSION"))], 1.0);
        metrics.set("cairn_cluster_reachable", &[], f64::from(u8::from(reaches)));
        for (port, slot) in [("node", &self.certificates.node), ("public", &self.certificates.public)] {
            if let Some(expires_ms) = slot.as_ref().and_then(|slot| slot.expires_ms()) {
                let seconds = expires_ms as f64 / 1000.0;
                metrics.set("cairn_certificate_expiry_timestamp_seconds", &[("port", port)], seconds);
            }
        }
        self.process.render(metrics)
    }
}

#[async_trait]
impl MetricsSource for NodeMetrics {
    async fn metrics(
        &self,
        credential: Option<(String, String)>,
        scope: Option<&str>,
    ) -> Result<String, MetricsRefusal> {
        let (access, secret) = credential.ok_or(NO_KEY)?;
        let cluster = self.of_cluster(access, &secret, scope == Some("process")).await?;
        match scope {
            None => Ok(self.of_process(cluster.is_some()) + cluster.as_deref().unwrap_or_default()),
            Some("process") => Ok(self.of_process(cluster.is_some())),
            Some("cluster") => cluster.map(|text| text.to_string()).ok_or(NO_MASTER),
            Some(_) => Err(NO_SUCH_SCOPE),
        }
    }
}

async fn show(State(metrics): State<Arc<NodeMetrics>>, RawQuery(query): RawQuery, headers: HeaderMap) -> Response {
    let value = headers.get(header::AUTHORIZATION).and_then(|value| value.to_str().ok());
    let credential = value.and_then(access_and_secret).map(|(access, secret, _)| (access, secret));
    let scope = query.as_deref().map(|query| query.strip_prefix("scope=").unwrap_or(query));
    match metrics.metrics(credential, scope).await {
        Ok(text) => ([(header::CONTENT_TYPE, "text/plain; version=0.0.4; charset=utf-8")], text).into_response(),
        Err(MetricsRefusal { status, detail }) => {
            let ask = [(header::WWW_AUTHENTICATE, "Basic realm=\"cairn\"")];
            let text = format!("{detail}\n");
            if status == StatusCode::UNAUTHORIZED {
                (status, ask, text).into_response()
            } else {
                (status, text).into_response()
            }
        }
    }
}
