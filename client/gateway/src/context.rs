//! What both APIs share: the client, the clocks, and the limits.

use crate::access_log::RequestLog;
use crate::bucket_cache::{AnySetting, BucketCache, SettingsCache};
use crate::bucket_log::{BucketLogs, RequestNotes};
use crate::credentials::{AccessKey, Credentials};
use crate::limits::{APPENDS_MAX, LOGGED_REMEMBERED_MAX, LONG_JSON_MAX, REMEMBERED_MS};
use crate::old_store::{OldBucket, OldStoreError, OldStores};
use crate::options::GatewayOptions;
use crate::request_metrics::RequestMetrics;
use crate::shares::{Sharer, Shares};
use crate::sse::KeyError;
use crate::upload::{Drain, IncomingBody};
use axum::body::Body;
use cairn_client::Client;
use cairn_common::auth::Secret;
use cairn_common::bucket_setting::BucketSetting;
use cairn_common::encryption::GatewayKey;
use cairn_common::file::FileInfo;
use cairn_common::ids::TenantId;
use cairn_common::logging::{self, LoggedBucket};
use cairn_common::name::BucketName;
use cairn_common::policy::{Acl, Action, Context, Decision, Resource, Scope, authorize};
use cairn_common::seam::{Clock, Random};
use cairn_common::website::Website;
use cairn_common::wire::command::Refusal;
use cairn_common::wire::master::{
    Actor, BucketAccess, CallContext, MasterError, RequestContext, ServedRequest, Subject,
};
use http::{HeaderMap, HeaderName, HeaderValue, header};
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

/// The state of a gateway, shared by all handlers.
pub(crate) struct GatewayContext {
    client: Client,
    pub(crate) options: GatewayOptions,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) random: Arc<dyn Random>,
    pub(crate) credentials: Credentials,
    pub(crate) metrics: RequestMetrics,
    /// One permit per running request, shared among client addresses.
    pub(crate) running: Arc<Shares>,
    /// The same, shared among access keys.
    signed: Arc<Shares>,
    /// One permit per append to a resumable upload that is being stored.
    pub(crate) appends: Arc<Shares>,
    /// One permit per long document that is being read.
    pub(crate) long_documents: Arc<Shares>,
    settings: SettingsCache,
    /// These four are what the masters make of several rows, or of several buckets.
    websites: BucketCache<Option<Arc<Website>>>,
    encrypts: BucketCache<Option<GatewayKey>>,
    access: BucketCache<Option<Arc<BucketAccess>>>,
    logged: BucketCache<Option<Arc<LoggedBucket>>>,
    /// Access logs of buckets.
    pub(crate) logs: BucketLogs,
    /// The old stores that buckets fall back to until their import is finished.
    pub(crate) old_stores: OldStores,
    sealing_key: OnceLock<Secret>,
    drain: Arc<Drain>,
}

/// The caller, and the context of its request.
#[derive(Clone)]
pub(crate) struct RequestIdentity {
    /// On whose behalf the cluster is called, with what is known about the request.
    served: Arc<ServedRequest>,
    /// What the request was signed with.
    pub(crate) key: Arc<AccessKey>,
    /// Where it is noted that an access control list was needed, if the request may be logged.
    by_acl: Option<Arc<AtomicBool>>,
}

impl RequestIdentity {
    /// The holder of an access key whose signature or secret was checked, or the anonymous caller of a request without credentials. The
    /// masters show an anonymous caller only what a bucket makes public.
    pub(crate) fn new(key: Option<Arc<AccessKey>>, served: impl Into<ServedRequest>) -> RequestIdentity {
        let key = key.unwrap_or_else(|| Arc::new(AccessKey::none()));
        let mut served = served.into();
        served.context.access = key.principal.access().map(str::to_owned);
        RequestIdentity { served: Arc::new(served), key, by_acl: None }
    }

    /// The same identity, recording what the bucket's access log needs for this request.
    pub(crate) fn noted_by(self, notes: Option<&RequestNotes>) -> RequestIdentity {
        RequestIdentity { by_acl: notes.map(RequestNotes::by_acl), ..self }
    }

    /// The access key that the request came with, if it came with one.
    pub(crate) fn access(&self) -> Option<&str> {
        self.served.context.access.as_deref()
    }

    /// Whether the request is anonymous.
    pub(crate) fn is_nobody(&self) -> bool {
        self.served.context.access.is_none()
    }

    /// Whether the grants of the key show of a listing only the file that is called like its prefix, and those below it.
    pub(crate) fn lists_below(&self, bucket: &BucketName, prefix: &str) -> bool {
        let resource = Resource { bucket, scope: Scope::Prefix(prefix), rules: None, acl: None };
        authorize(&self.key.principal, Action::ListBucket, &resource, &Context::new([])) == Decision::AllowBelow
    }

    /// Whether the key's grants allow this action on an object, a prefix or the bucket itself. If not, the bucket policy may still
    /// allow it: the masters decide that, and they authorize every call again.
    pub(crate) fn is_granted(&self, action: Action, bucket: &BucketName, name: Option<&str>) -> bool {
        let resource = Resource { bucket, scope: Scope::of(action, name), rules: None, acl: None };
        authorize(&self.key.principal, action, &resource, &Context::new([])).is_allowed()
    }
}

impl GatewayContext {
    pub(crate) fn new(
        client: Client,
        options: GatewayOptions,
        clock: Arc<dyn Clock>,
        random: Arc<dyn Random>,
    ) -> GatewayContext {
        let credentials = Credentials::new(client.clone(), Arc::clone(&clock));
        let (running, signed) = (Shares::new(options.requests_max), Shares::new(options.requests_max));
        let drain = Arc::new(Drain::new(Arc::clone(&clock)));
        GatewayContext {
            client,
            options,
            clock,
            random,
            credentials,
            metrics: RequestMetrics::new(),
            running,
            signed,
            appends: Shares::new(APPENDS_MAX),
            long_documents: Shares::new(LONG_JSON_MAX),
            settings: SettingsCache::default(),
            websites: BucketCache::default(),
            encrypts: BucketCache::default(),
            access: BucketCache::default(),
            logged: BucketCache::with_capacity(LOGGED_REMEMBERED_MAX),
            logs: BucketLogs::default(),
            old_stores: OldStores::default(),
            sealing_key: OnceLock::new(),
            drain,
        }
    }

    /// Counts a request against its access key, once. `false`: the key has reached its limit of running requests.
    pub(crate) fn admit(&self, log: &RequestLog, access: &str) -> bool {
        log.is_admitted() || {
            let place = self.signed.try_acquire(Sharer::Key(access.to_owned()));
            place.map(|place| log.keep(place)).is_some()
        }
    }

    /// The client, acting on behalf of the caller.
    pub(crate) fn client_of(&self, identity: &RequestIdentity) -> Client {
        let client = self.acting_for(Subject::Client(Arc::clone(&identity.served)));
        match &identity.by_acl {
            Some(noted) => client.noting_acls(Arc::clone(noted)),
            None => client,
        }
    }

    /// The client, acting on behalf of anyone.
    pub(crate) fn acting_for(&self, subject: Subject) -> Client {
        self.client.acting_as(Actor::Context(CallContext::new(subject)))
    }

    /// The client, acting as this gateway.
    pub(crate) fn own_client(&self) -> &Client {
        &self.client
    }

    /// The old store that a bucket falls back to, if any.
    pub(crate) async fn old_store(&self, bucket: &BucketName) -> Result<Option<Arc<OldBucket>>, OldStoreError> {
        self.old_stores.of(&self.client, bucket, self.clock.monotonic()).await
    }

    /// Which names applications have changed since ([`Client::changed_names`]).
    pub(crate) async fn changed_names(
        &self,
        bucket: &BucketName,
        names: Vec<(String, bool)>,
    ) -> Result<Option<Vec<bool>>, OldStoreError> {
        Ok(self.client.changed_names(bucket, names).await?)
    }

    /// Refuses what neither the caller's grants nor the masters allow, before more of the request is read. Returns the bucket's
    /// owner, if the masters were queried.
    pub(crate) async fn authorize(
        &self,
        identity: &RequestIdentity,
        action: Action,
        (bucket, name): (&BucketName, Option<&str>),
    ) -> Result<Option<TenantId>, cairn_client::Error> {
        match action {
            _ if identity.is_granted(action, bucket, name) => Ok(None),
            // Policies do not cover it.
            Action::Own(_) => Err(cairn_client::Error::Master(MasterError::Denied)),
            _ => self.client_of(identity).check_access(bucket, name, action.right(), action).await,
        }
    }

    /// The cached value for a bucket, or else a newly fetched one.
    async fn recall<V: Clone>(
        &self,
        kept: &BucketCache<V>,
        bucket: &BucketName,
        ask: impl Future<Output = Result<V, cairn_client::Error>>,
    ) -> Result<V, cairn_client::Error> {
        let now = self.clock.monotonic();
        if let Some(value) = kept.fresh(bucket, now) {
            return Ok(value);
        }
        let value = ask.await?;
        kept.remember(bucket, value.clone(), now);
        Ok(value)
    }

    /// A setting of a bucket, less than [`REMEMBERED_MS`] old; its default if the bucket does not exist.
    pub(crate) async fn setting<S: BucketSetting>(&self, bucket: &BucketName) -> Result<Arc<S>, cairn_client::Error> {
        let ask = async {
            // Boxed: nearly every request finds the value cached, and would carry this future for nothing.
            let value = match Box::pin(self.client.bucket_setting::<S>(bucket)).await {
                Err(cairn_client::Error::Master(MasterError::Refused(Refusal::NoSuchBucket(_)))) => S::default(),
                value => {
                    value.inspect_err(|error| tracing::debug!(%error, kind = ?S::KIND, "cannot read a setting"))?
                }
            };
            Ok(Arc::new(value) as AnySetting)
        };
        let value = self.recall(self.settings.of(S::KIND), bucket, ask).await?;
        Ok(value.downcast().expect("a setting has one type"))
    }

    /// The website configuration of a bucket, less than [`REMEMBERED_MS`] old; `None` if it does not exist.
    pub(crate) async fn website(&self, bucket: &BucketName) -> Result<Option<Arc<Website>>, cairn_client::Error> {
        self.recall(&self.websites, bucket, async { Ok(self.client.website(bucket).await?.map(Arc::new)) }).await
    }

    /// The key that a bucket encrypts everything with, if any, less than [`REMEMBERED_MS`] old. The masters know the current
    /// setting, and refuse what should have been encrypted.
    pub(crate) async fn encrypts_under(&self, bucket: &BucketName) -> Result<Option<GatewayKey>, cairn_client::Error> {
        let ask = async { Ok(self.client.gateway_encryption(Some(bucket)).await?.always) };
        self.recall(&self.encrypts, bucket, ask).await
    }

    /// The ownership of a bucket and its objects, less than [`REMEMBERED_MS`] old; `None` if it does not exist.
    pub(crate) async fn bucket_access(
        &self,
        bucket: &BucketName,
    ) -> Result<Option<Arc<BucketAccess>>, cairn_client::Error> {
        self.recall(&self.access, bucket, async { Ok(self.bucket_access_now(bucket).await?.map(Arc::new)) }).await
    }

    /// The same, uncached.
    pub(crate) async fn bucket_access_now(
        &self,
        bucket: &BucketName,
    ) -> Result<Option<BucketAccess>, cairn_client::Error> {
        match self.client.bucket_access(bucket).await {
            // Masters of release 0.1.0 cannot decode this request. There, the bucket owner owns everything.
            Err(cairn_client::Error::Master(MasterError::BadRequest(_))) => {
                let (tenant, acl) = (TenantId::FIRST, Acl::private());
                Ok(Some(BucketAccess { tenant, ownership: None, acl, block: None }))
            }
            found => found,
        }
    }

    /// The target of a bucket's access log, less than [`REMEMBERED_MS`] old.
    pub(crate) async fn logged(&self, bucket: &BucketName) -> Result<Option<Arc<LoggedBucket>>, cairn_client::Error> {
        let asked = self.clock.monotonic();
        let ask = async {
            let (logged, any) = self.client.logging(bucket).await?;
            if !any {
                self.logs.rest_until(asked + Duration::from_millis(REMEMBERED_MS));
            }
            Ok(logged.map(Arc::new))
        };
        self.recall(&self.logged, bucket, ask).await
    }

    /// Whether a bucket may have an access log, as far as is known without querying the masters.
    pub(crate) fn may_have_log(&self, bucket: &BucketName) -> bool {
        let now = self.clock.monotonic();
        self.logs.are_wanted(now) && !matches!(self.logged.fresh(bucket, now), Some(None))
    }

    /// The client, acting as the service that delivers a bucket's access log. It writes only to buckets of the owner.
    pub(crate) fn log_client(&self, source: &BucketName, owner: TenantId) -> Client {
        let facts = logging::facts(source, owner);
        let context = RequestContext { access: None, action: Some(Action::PutObject), owner: Some(owner), facts };
        self.acting_for(Subject::LogDelivery(Arc::new(context.into())))
    }

    /// Drops a bucket's cached settings: they were changed through this gateway, or proved stale.
    pub(crate) fn forget(&self, bucket: &BucketName) {
        self.settings.forget(bucket);
        self.websites.forget(bucket);
        self.encrypts.forget(bucket);
        self.access.forget(bucket);
        self.forget_log(bucket);
    }

    /// Drops the cached logging setting of a bucket.
    pub(crate) fn forget_log(&self, bucket: &BucketName) {
        self.logged.forget(bucket);
        self.logs.rest_until(Duration::ZERO);
    }

    /// A key that object keys are sealed under.
    pub(crate) async fn gateway_key(&self, key: &GatewayKey) -> Result<Secret, KeyError> {
        match key {
            GatewayKey::Cluster => Ok(self.sealing_key().await?),
            GatewayKey::Named(name) => {
                self.options.named_keys.find(name).cloned().ok_or_else(|| KeyError::Unknown(name.clone()))
            }
        }
    }

    /// The cluster's sealing key, which never changes.
    async fn sealing_key(&self) -> Result<Secret, cairn_client::Error> {
        if let Some(key) = self.sealing_key.get() {
            return Ok(key.clone());
        }
        let key = Secret::new(self.client.gateway_encryption(None).await?.key);
        Ok(self.sealing_key.get_or_init(|| key).clone())
    }

    /// Takes over the body of a request.
    pub(crate) fn body(&self, headers: &HeaderMap, body: Body, log: &RequestLog) -> IncomingBody {
        IncomingBody::new(body, expects_continue(headers), log.arrived(), Arc::clone(&self.drain))
    }
}

/// Whether the client waits for `100 Continue` before it sends its body.
pub(crate) fn expects_continue(headers: &HeaderMap) -> bool {
    headers
        .get(header::EXPECT)
        .map(HeaderValue::as_bytes)
        .is_some_and(|value| value.eq_ignore_ascii_case(b"100-continue"))
}

/// The header that HEAD sends for a damaged file: one of its chunks has no good replica.
pub(crate) fn damage(info: &FileInfo) -> Option<(HeaderName, HeaderValue)> {
    info.damaged.then_some((HeaderName::from_static("x-damaged"), HeaderValue::from_static("true")))
}

/// `Content-Length`, if there is one. The listener has refused requests with contradictory ones.
pub(crate) fn content_length(headers: &HeaderMap) -> Option<u64> {
    headers.get(header::CONTENT_LENGTH)?.to_str().ok()?.parse().ok()
}
