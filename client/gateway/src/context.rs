//! What all layers share: the client, the clocks, the options, credentials, and the cache of bucket settings.
//!
//! It knows no feature. Each of them owns its state, and holds the context.

use crate::bucket_cache::{AnySetting, BucketCache, SettingsCache};
use crate::credentials::{AccessKey, Credentials};
use crate::options::GatewayOptions;
use crate::shares::Sharer;
use cairn_client::Client;
use cairn_common::bucket_setting::BucketSetting;
use cairn_common::file::FileInfo;
use cairn_common::ids::TenantId;
use cairn_common::name::BucketName;
use cairn_common::policy::{Action, Context, Decision, Resource, Scope, authorize};
use cairn_common::seam::{Clock, Random};
use cairn_common::wire::command::Refusal;
use cairn_common::wire::master::{Actor, CallContext, MasterError, ServedRequest, Subject};
use http::{HeaderMap, HeaderName, HeaderValue, header};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

/// The state that every feature of a gateway needs.
pub(crate) struct GatewayContext {
    client: Client,
    pub(crate) options: GatewayOptions,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) random: Arc<dyn Random>,
    pub(crate) credentials: Credentials,
    settings: SettingsCache,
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

    /// The same identity, setting `by_acl` if the request is allowed only because of an access control list.
    pub(crate) fn noting_acls(self, by_acl: Option<Arc<AtomicBool>>) -> RequestIdentity {
        RequestIdentity { by_acl, ..self }
    }

    /// The same request, made for the holder of another key.
    pub(crate) fn with_key(&self, key: Arc<AccessKey>) -> RequestIdentity {
        RequestIdentity::new(Some(key), ServedRequest::clone(&self.served)).noting_acls(self.by_acl.clone())
    }

    /// The access key that the request came with, if it came with one.
    pub(crate) fn access(&self) -> Option<&str> {
        self.served.context.access.as_deref()
    }

    /// Whose share of the gateway it uses. All keys of a user or role have one, however many it gets.
    pub(crate) fn sharer(&self) -> Sharer {
        Sharer::Key(self.key.principal.subject().unwrap_or_default())
    }

    /// Whether the request is anonymous.
    pub(crate) fn is_nobody(&self) -> bool {
        self.served.context.access.is_none()
    }

    /// Whether the grants of the key show of a listing only the file that is called like its prefix, and those below it.
    pub(crate) fn lists_below(&self, bucket: &BucketName, prefix: &str) -> bool {
        let resource = Resource { bucket, scope: Scope::Prefix(prefix), rules: None, acl: None };
        self.key.principal.granted(Action::ListBucket, &resource) == Decision::AllowBelow
    }

    /// Whether the key's grants or own policies allow this action on an object, a prefix or the bucket itself. If not, the bucket policy may still
    /// allow it: the masters decide that, and they authorize every call again.
    pub(crate) fn is_granted(&self, action: Action, bucket: &BucketName, name: Option<&str>) -> bool {
        let resource = Resource { bucket, scope: Scope::of(action, name), rules: None, acl: None };
        let principal = &self.key.principal;
        let mut context = Context::new(self.served.context.facts.iter().filter(|_| principal.has_policies()).cloned());
        context.is_early = true;
        authorize(principal, action, &resource, &context).is_allowed()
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
        GatewayContext { client, options, clock, random, credentials, settings: SettingsCache::default() }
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
            // It cannot be asked for in advance, and policies of buckets do not cover it.
            Action::Own(_) if identity.key.principal.has_policies() => Ok(None),
            Action::Own(_) => Err(cairn_client::Error::Master(MasterError::Denied)),
            _ => self.client_of(identity).check_access(bucket, name, action.right(), action).await,
        }
    }

    /// The cached value for a bucket, or else a newly fetched one.
    pub(crate) async fn recall<V: Clone>(
        &self,
        kept: &BucketCache<V>,
        bucket: &BucketName,
        ask: impl Future<Output = Result<V, cairn_client::Error>>,
    ) -> Result<V, cairn_client::Error> {
        let now = self.clock.monotonic();
        if let Some(value) = kept.fresh(bucket, now) {
            return Ok(value);
        }
        let fetch = kept.begin_fetch(now);
        let value = ask.await?;
        kept.remember(bucket, value.clone(), fetch);
        Ok(value)
    }

    /// A setting of a bucket, less than [`REMEMBERED_MS`](crate::limits::REMEMBERED_MS) old; its default if the bucket does not exist.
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

    /// Drops what [`GatewayContext::setting`] has cached of a bucket.
    pub(crate) fn forget_settings(&self, bucket: &BucketName) {
        self.settings.forget(bucket);
    }
}

/// The header that HEAD sends for a damaged file: one of its chunks has no good replica.
pub(crate) fn damage(info: &FileInfo) -> Option<(HeaderName, HeaderValue)> {
    info.damaged.then_some((HeaderName::from_static("x-damaged"), HeaderValue::from_static("true")))
}

/// `Content-Length`, if there is one. The listener has refused requests with contradictory ones.
pub(crate) fn content_length(headers: &HeaderMap) -> Option<u64> {
    headers.get(header::CONTENT_LENGTH)?.to_str().ok()?.parse().ok()
}
