//! The threads that do the store's blocking work, and how they get past a disk that hangs.
//!
//! One piece of work looks at several disks, so one that hangs soon has all threads, and the locks that they hold. Those are left behind
//! then: new ones take their place, and all that waited is done again without that disk.

use super::Store;
use super::fragments::StripeLocks;
use cairn_common::seam::Pool;
use std::sync::Arc;
use tokio::sync::watch;

/// The present threads.
pub(super) struct Readers(watch::Sender<Arc<Threads>>);

struct Threads {
    pool: Pool,
    stripe_locks: StripeLocks,
}

impl Threads {
    fn new(pool: Pool) -> Arc<Threads> {
        Arc::new(Threads { pool, stripe_locks: StripeLocks::default() })
    }
}

impl Readers {
    pub(super) fn new(pool: Pool) -> Readers {
        Readers(watch::Sender::new(Threads::new(pool)))
    }
}

impl Store {
    /// Runs blocking work on the store's pool. If a disk begins to hang meanwhile, `work` is run again, perhaps beside its first run, whose
    /// result is dropped. If the future is dropped, work that has begun runs to its end.
    pub(crate) async fn run<T: Send + 'static>(&self, work: impl FnOnce() -> T + Clone + Send + 'static) -> T {
        self.run_with_locks(move |_| work()).await
    }

    /// The same for work that chooses a disk for a fragment.
    pub(super) async fn run_with_locks<T: Send + 'static>(
        &self,
        work: impl FnOnce(&StripeLocks) -> T + Clone + Send + 'static,
    ) -> T {
        let mut present = self.readers.0.subscribe();
        loop {
            let threads = Arc::clone(&present.borrow_and_update());
            let (work, own) = (work.clone(), Arc::clone(&threads));
            tokio::select! {
                biased;
                _ = present.changed() => {}
                result = threads.pool.run(move || work(&own.stripe_locks)) => return result,
            }
        }
    }

    /// Leaves the present threads behind. Call it when a volume has been marked as hanging, so that no work waits for that one again.
    pub(crate) fn replace_readers(&self) {
        self.readers.0.send_modify(|threads| *threads = Threads::new(threads.pool.another()));
    }
}
