//! Access logs of buckets, as S3 has them: a line for each request, stored in a bucket that the owner chose.
//!
//! The handler of a request records what its line needs ([`request`]). When the response has ended, the [`line`] waits in memory ([`collect`]), and is
//! stored with others within ten seconds ([`store`]), under a key that no other log has ([`key`]). So a process that crashes loses the lines of at most ten seconds, and
//! one that shuts down stores them first.
//!
//! No request waits for its line. As long as no bucket of the cluster has a log, none is noted either. Logs are stored without a request of their own,
//! so a bucket can have its log in itself.

mod collect;
mod key;
mod line;
mod object;
mod request;
mod store;

use key::key;
pub use object::StoreAuditLogError;
pub(crate) use request::{FinishedRequest, OtherObject, RequestNotes};
pub(crate) use store::finish;

use crate::api::Api;
use crate::bucket_cache::BucketCache;
use crate::context::GatewayContext;
use crate::limits::{LOGGED_REMEMBERED_MAX, REMEMBERED_MS};
use crate::sse::Keyring;
use cairn_client::Client;
use cairn_common::error::ErrorKind;
use cairn_common::ids::TenantId;
use cairn_common::logging::{self, LoggedBucket};
use cairn_common::name::{BucketName, FilePath};
use cairn_common::policy::{Action, ConditionKey};
use cairn_common::wire::master::{RequestContext, Subject};
use collect::{Noted, Waiting};
use http::Method;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

/// The `aws:SourceArn` of the audit log. No bucket has it, so a policy can take this log and no access log.
const AUDIT_LOG_ARN: &str = "arn:aws:cairn:::audit-log";

/// What a log calls an operation. The names come from the table of S3 operations, which is a layer above.
pub(crate) type OperationNamer = fn(Api, &str, &Method) -> String;

/// The access logs of a gateway.
pub(crate) struct BucketLogs {
    context: Arc<GatewayContext>,
    keyring: Arc<Keyring>,
    name_of: OperationNamer,
    logged: BucketCache<Option<Arc<LoggedBucket>>>,
    waiting: Waiting,
    /// Until then no bucket of the cluster has a log, in milliseconds of the monotonic clock.
    none_until_ms: AtomicU64,
    /// The process ends.
    is_ending: AtomicBool,
}

impl BucketLogs {
    pub(crate) fn new(context: Arc<GatewayContext>, keyring: Arc<Keyring>, name_of: OperationNamer) -> BucketLogs {
        BucketLogs {
            context,
            keyring,
            name_of,
            logged: BucketCache::with_capacity(LOGGED_REMEMBERED_MAX),
            waiting: Waiting::default(),
            none_until_ms: AtomicU64::new(0),
            is_ending: AtomicBool::new(false),
        }
    }

    /// Whether there may be a log at all.
    pub(crate) fn are_wanted(&self, now: Duration) -> bool {
        now.as_millis() as u64 >= self.none_until_ms.load(Ordering::Relaxed)
    }

    /// No bucket has a log before this time.
    fn rest_until(&self, time: Duration) {
        self.none_until_ms.store(time.as_millis() as u64, Ordering::Relaxed);
    }

    /// The target of a bucket's access log, less than [`REMEMBERED_MS`] old.
    pub(crate) async fn logged(&self, bucket: &BucketName) -> Result<Option<Arc<LoggedBucket>>, cairn_client::Error> {
        let asked = self.context.clock.monotonic();
        let ask = async {
            let (logged, any) = self.context.own_client().logging(bucket).await?;
            if !any {
                self.rest_until(asked + Duration::from_millis(REMEMBERED_MS));
            }
            Ok(logged.map(Arc::new))
        };
        self.context.recall(&self.logged, bucket, ask).await
    }

    /// Whether a bucket may have an access log, as far as is known without querying the masters.
    fn may_have_log(&self, bucket: &BucketName) -> bool {
        let now = self.context.clock.monotonic();
        self.are_wanted(now) && !matches!(self.logged.fresh(bucket, now), Some(None))
    }

    /// The client, acting as the service that delivers a bucket's access log. It writes only to buckets of the owner.
    fn log_client(&self, source: &BucketName, owner: TenantId) -> Client {
        self.delivery_client(owner, logging::facts(source, owner))
    }

    fn delivery_client(&self, owner: TenantId, facts: Vec<(ConditionKey, String)>) -> Client {
        let context = RequestContext { access: None, action: Some(Action::PutObject), owner: Some(owner), facts };
        self.context.acting_for(Subject::LogDelivery(Arc::new(context.into())))
    }

    /// Stores lines of the audit log in a bucket of `owner`, as the service that delivers access logs.
    pub(crate) async fn store_audit_log(
        &self,
        path: &FilePath,
        owner: TenantId,
        lines: &[u8],
    ) -> Result<(), StoreAuditLogError> {
        let source = (ConditionKey::SourceArn, AUDIT_LOG_ARN.to_owned());
        let client = self.delivery_client(owner, vec![source, (ConditionKey::SourceAccount, logging::account(owner))]);
        object::put(&self.keyring, &client, path, "application/x-ndjson", lines).await.map_err(StoreAuditLogError)
    }

    /// Drops the cached logging setting of a bucket.
    pub(crate) fn forget(&self, bucket: &BucketName) {
        self.logged.forget(bucket);
        self.rest_until(Duration::ZERO);
    }

    /// Whether the bucket that a log is to be in takes it: it belongs to the same tenant, and its policy lets the service of logs store there.
    pub(crate) async fn is_taken(
        &self,
        source: &BucketName,
        logged: &LoggedBucket,
    ) -> Result<bool, cairn_client::Error> {
        let now_ms = self.context.clock.wall_ms();
        let key = key(logged, (source, self.context.options.region()), (now_ms, now_ms), "0000000000000000");
        let (client, action) = (self.log_client(source, logged.owner), Action::PutObject);
        match client.check_access(&logged.logging.target, Some(&key), action.right(), action).await {
            Ok(owner) => Ok(owner.is_some()),
            Err(problem) if problem.kind() == ErrorKind::Denied => Ok(false),
            Err(problem) => Err(problem),
        }
    }

    /// Records a finished request, if a bucket that it concerns may have a log.
    pub(crate) fn note(self: &Arc<Self>, notes: &RequestNotes, over: &FinishedRequest<'_>) {
        for (bucket, line) in notes.lines(over, self.name_of, |bucket| self.may_have_log(bucket)) {
            match self.waiting.add(&bucket, notes.day(), &line) {
                Noted::First(hurry) => store::begin(self, &bucket, hurry),
                Noted::Waits => {}
                Noted::Lost(before) => lose(&bucket, 1, before),
            }
        }
    }
}

/// Counts lost lines. `told`: the loss was already logged.
fn lose(bucket: &BucketName, lines: u64, told: bool) {
    metrics::counter!("cairn_gateway_bucket_log_lines_total", "outcome" => "lost").increment(lines);
    if !told {
        tracing::warn!(%bucket, "lines of the access log of a bucket are lost: they could not be stored for too long");
    }
}
