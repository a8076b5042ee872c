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
mod request;
mod store;

use key::key;
pub(crate) use request::{FinishedRequest, OtherObject, RequestNotes};
pub(crate) use store::finish;

use crate::context::GatewayContext;
use cairn_common::error::ErrorKind;
use cairn_common::logging::LoggedBucket;
use cairn_common::name::BucketName;
use cairn_common::policy::Action;
use collect::{Noted, Waiting};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

/// The access logs of a gateway.
#[derive(Default)]
pub(crate) struct BucketLogs {
    waiting: Waiting,
    /// Until then no bucket of the cluster has a log, in milliseconds of the monotonic clock.
    none_until_ms: AtomicU64,
    /// The process ends.
    is_ending: AtomicBool,
}

impl BucketLogs {
    /// Whether there may be a log at all.
    pub(crate) fn are_wanted(&self, now: Duration) -> bool {
        now.as_millis() as u64 >= self.none_until_ms.load(Ordering::Relaxed)
    }

    /// No bucket has a log before this time.
    pub(crate) fn rest_until(&self, time: Duration) {
        self.none_until_ms.store(time.as_millis() as u64, Ordering::Relaxed);
    }
}

/// Whether the bucket that a log is to be in takes it: it belongs to the same tenant, and its policy lets the service of logs store there.
pub(crate) async fn is_taken(
    context: &GatewayContext,
    source: &BucketName,
    logged: &LoggedBucket,
) -> Result<bool, cairn_client::Error> {
    let now_ms = context.clock.wall_ms();
    let key = key(logged, (source, context.options.region()), (now_ms, now_ms), "0000000000000000");
    let (client, action) = (context.log_client(source, logged.owner), Action::PutObject);
    match client.check_access(&logged.logging.target, Some(&key), action.right(), action).await {
        Ok(owner) => Ok(owner.is_some()),
        Err(problem) if problem.kind() == ErrorKind::Denied => Ok(false),
        Err(problem) => Err(problem),
    }
}

/// Records a finished request, if a bucket that it concerns may have a log.
pub(crate) fn note(context: &Arc<GatewayContext>, notes: &RequestNotes, over: &FinishedRequest<'_>) {
    for (bucket, line) in notes.lines(over, |bucket| context.may_have_log(bucket)) {
        match context.logs.waiting.add(&bucket, notes.day(), &line) {
            Noted::First(hurry) => store::begin(context, &bucket, hurry),
            Noted::Waits => {}
            Noted::Lost(before) => lose(&bucket, 1, before),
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
