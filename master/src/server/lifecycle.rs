//! How the leader goes through the buckets that have a lifecycle: all of their keys, a batch at a time, again and again.

use crate::query::{self, LifecycleWork};
use crate::server::MasterServer;
use crate::server::sweep::{Step, Sweep};
use cairn_common::lifecycle::EvaluationTime;
use cairn_common::limits::EXPIRED_AT_ONCE_MAX;
use cairn_common::name::BucketName;
use cairn_common::wire::command::{Command, CommandOutput};
use cairn_common::wire::master::MasterError;
use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

/// Keys of a batch.
const STRETCH: usize = 1000;
/// From the beginning of one walk over all buckets to the next, at least.
const PAUSE: Duration = Duration::from_secs(10);

/// A walk over all buckets that have rules.
#[derive(Debug, Default)]
pub(crate) struct LifecycleWalk {
    /// Buckets that are left; the first is being walked over.
    buckets: VecDeque<BucketName>,
    /// The last key that was looked at.
    after: Option<String>,
    /// When this walk began, on the monotonic clock.
    began: Option<Duration>,
}

impl Sweep for LifecycleWalk {
    const UNDONE: &'static str = "what a lifecycle ends is not ended yet";

    async fn go_on(&mut self, server: &MasterServer) -> Result<Step, MasterError> {
        if self.buckets.is_empty() {
            let now = server.clock.monotonic();
            // Where days are short for a test, they are looked at more than once.
            let pause = PAUSE.min(Duration::from_millis(server.lifecycle_day.ms() / 4));
            if self.began.is_some_and(|began| now.saturating_sub(began) < pause) {
                return Ok(Step::Idle);
            }
            self.began = Some(now);
            self.after = None;
            self.buckets = server.read_on_pool(query::lifecycle_buckets).await?.into();
        }
        let Some(bucket) = self.buckets.front().cloned() else { return Ok(Step::Idle) };
        let done = self.stretch(server, bucket).await;
        match &done {
            Ok((_, Some(after))) => self.after.clone_from(after),
            // At its end, or removed meanwhile: on to the next, whatever was the matter with this one.
            _ => {
                self.buckets.pop_front();
                self.after = None;
            }
        }
        Ok(done?.0)
    }
}

impl LifecycleWalk {
    /// Ends what has ended in a batch of a bucket; returns the key to continue after, if there is more.
    async fn stretch(
        &self,
        server: &MasterServer,
        bucket: BucketName,
    ) -> Result<(Step, Option<Option<String>>), MasterError> {
        let day = server.lifecycle_day;
        let at = EvaluationTime { now: server.stamp_now(), day };
        let (name, after) = (bucket.clone(), self.after.clone());
        let look =
            move |view: &dyn crate::store::MetaView| query::lifecycle_work(view, &name, after.as_deref(), STRETCH, at);
        let LifecycleWork { mut keys, uploads, next } = server.read_on_pool(look).await?;
        // To expire a name would close it to an old store, which may have later versions of it.
        let open: BTreeSet<_> = server.read(|view| query::open_names(view, &bucket, &keys))?.into_iter().collect();
        keys.retain(|key| !open.contains(key));
        if keys.is_empty() && uploads.is_empty() {
            return Ok((Step::Searched, next.map(Some)));
        }
        let done = server.execute(Command::Expire { bucket, keys, uploads, day }).await?;
        // As many as one command ends: there may be more of them here.
        let is_cut = matches!(done, CommandOutput::Expired { versions } if versions >= EXPIRED_AT_ONCE_MAX as u64);
        Ok((Step::Removed, if is_cut { Some(self.after.clone()) } else { next.map(Some) }))
    }
}
