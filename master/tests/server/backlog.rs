//! A leader that has more to release than one turn of its tasks does.

use super::together::{copy, delete, together};
use super::{Talk, admin, bucket, commit, seams, start_with};
use cairn_common::bucket::BucketChange;
use cairn_common::limits::SESSION_TTL_MS;
use cairn_common::name::{BucketName, FilePath};
use cairn_common::seam::{Clock, SystemClock};
use cairn_common::wire::command::Command;
use cairn_common::wire::master::{Call as _, call};
use cairn_master::MasterSeams;
use futures::future::BoxFuture;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::sync::Semaphore;

/// The machine's clock, which can be moved on. A task that wants to go on without a pause needs a permit for that.
struct GatedClock {
    clock: SystemClock,
    ahead_ms: AtomicU64,
    permits: Arc<Semaphore>,
    asked: AtomicU64,
}

impl Clock for GatedClock {
    fn wall_ms(&self) -> u64 {
        self.clock.wall_ms() + self.ahead_ms.load(Ordering::SeqCst)
    }

    fn monotonic(&self) -> Duration {
        self.clock.monotonic() + Duration::from_millis(self.ahead_ms.load(Ordering::SeqCst))
    }

    fn sleep(&self, duration: Duration) -> BoxFuture<'static, ()> {
        if !duration.is_zero() {
            return self.clock.sleep(duration);
        }
        self.asked.fetch_add(1, Ordering::SeqCst);
        let permits = Arc::clone(&self.permits);
        Box::pin(async move { permits.acquire().await.unwrap().forget() })
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn other_tasks_of_the_leader_do_not_wait_until_all_is_released() {
    let folder = tempfile::tempdir().unwrap();
    let (permits, zero) = (Arc::new(Semaphore::new(0)), AtomicU64::default);
    let clock = Arc::new(GatedClock { clock: SystemClock::new(), ahead_ms: zero(), permits, asked: zero() });
    let seams = MasterSeams { clock: Arc::clone(&clock) as Arc<dyn Clock>, ..seams() };
    let server = start_with(folder.path(), "http://127.0.0.1:1", seams).await;
    let mut talk = Talk::open(&server, admin()).await;
    talk.say(bucket("photos")).await.unwrap();
    talk.say(commit(&FilePath::new("photos", "one").unwrap(), b"x")).await.unwrap();
    for batch in 0..8 {
        let keys = Vec::from_iter((0..1000).map(|number| format!("{batch}/{number}")));
        talk.say(together(keys.iter().map(|key| copy(("photos", "one"), key)).collect())).await.unwrap();
        talk.say(together(keys.iter().map(|key| delete(key)).collect())).await.unwrap();
    }
    let change = BucketChange { history_ms: Some(0), ..BucketChange::default() };
    talk.say(Command::SetBucket { name: BucketName::new("photos").unwrap(), change }).await.unwrap();

    let left = async || call::Status.send(&*server, &admin()).await.unwrap().usage.past_files;
    let after_turn = async |turns| {
        while clock.asked.load(Ordering::SeqCst) < turns && left().await > 0 {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    after_turn(1).await;
    clock.ahead_ms.fetch_add(SESSION_TTL_MS, Ordering::SeqCst);
    let before = server.status().commands;
    clock.permits.add_permits(1);
    after_turn(2).await;
    assert!(left().await > 0, "all was released in one go");
    assert_eq!(server.status().commands - before, 1 + 4, "the session has ended, and four more steps are done");

    clock.permits.add_permits(100);
    after_turn(u64::MAX).await;
    server.stop().await;
}
