//! Threads for work that must not run on the async ones: hashing, and reading from disk.

use std::num::NonZeroUsize;
use std::sync::Arc;
use tokio::sync::Semaphore;

/// Hashing so many bytes takes less time than handing them to another thread and back.
const INLINE_PASS_MAX_BYTES: usize = 256 << 10;

/// Which threads do work that blocks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PoolMode {
    /// Threads of its own.
    Dedicated,
    /// The caller's, immediately. For simulations, which run on one thread so that nothing happens concurrently.
    Inline,
}

/// Runs closures on threads of their own, a bounded number at a time.
#[derive(Clone, Debug)]
pub struct Pool {
    permits: Arc<Semaphore>,
    size: usize,
    threads: PoolMode,
}

impl Pool {
    /// A pool that runs `threads` closures at a time; more wait.
    pub fn new(threads: usize) -> Pool {
        Pool { permits: Arc::new(Semaphore::new(threads)), size: threads, threads: PoolMode::Dedicated }
    }

    /// A pool for simulations: closures run on the calling thread, one after the other.
    #[cfg(feature = "sim")]
    pub fn of_callers() -> Pool {
        Pool { permits: Arc::new(Semaphore::new(1)), size: 1, threads: PoolMode::Inline }
    }

    /// A pool of the same size and kind that shares nothing with this one, as a clone would.
    pub fn another(&self) -> Pool {
        Pool { permits: Arc::new(Semaphore::new(self.size)), ..*self }
    }

    /// Which threads it uses.
    pub fn threads(&self) -> PoolMode {
        self.threads
    }

    /// A pool for computing: as many threads as cores.
    pub fn for_computing() -> Pool {
        Pool::new(std::thread::available_parallelism().map_or(2, NonZeroUsize::get))
    }

    /// [`Pool::run`] for `work` that never waits, and costs about as much as hashing `bytes`. If those are few, the caller's thread does it.
    pub async fn compute<T: Send + 'static>(&self, bytes: usize, work: impl FnOnce() -> T + Send + 'static) -> T {
        if bytes <= INLINE_PASS_MAX_BYTES { work() } else { self.run(work).await }
    }

    /// Runs `work` and returns its result. If the future is dropped, work that has begun runs to its end.
    ///
    /// # Panics
    /// If `work` panics.
    pub async fn run<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> T {
        let permit = Arc::clone(&self.permits).acquire_owned().await.expect("the pool is never closed");
        if self.threads == PoolMode::Inline {
            tokio::task::yield_now().await;
            return work();
        }
        let task = tokio::task::spawn_blocking(move || {
            let result = work();
            drop(permit);
            result
        });
        match task.await {
            Ok(result) => result,
            // The runtime is ending and begins nothing new; the task that waits for this is dropped with it.
            Err(error) if error.is_cancelled() => std::future::pending().await,
            Err(error) => std::panic::resume_unwind(error.into_panic()),
        }
    }
}

/// Starts a named thread for a component that runs for as long as the process does, or until it is told to stop.
pub fn spawn_thread<T: Send + 'static>(
    name: &str,
    work: impl FnOnce() -> T + Send + 'static,
) -> std::thread::JoinHandle<T> {
    std::thread::Builder::new().name(name.to_owned()).spawn(work).expect("the system can start another thread")
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt as _;

    #[test]
    fn only_a_short_pass_stays_on_the_thread_of_its_caller() {
        let without_threads = Pool::new(0);
        assert_eq!(without_threads.compute(INLINE_PASS_MAX_BYTES, || 1).now_or_never(), Some(1));
        assert_eq!(without_threads.compute(INLINE_PASS_MAX_BYTES + 1, || 1).now_or_never(), None);
    }

    #[test]
    fn work_that_an_ending_runtime_does_not_begin_is_no_panic() {
        let runtime = tokio::runtime::Builder::new_multi_thread().build().unwrap();
        let handle = runtime.handle().clone();
        runtime.shutdown_background();
        let _entered = handle.enter();
        assert_eq!(Pool::new(1).run(|| ()).now_or_never(), None);
    }
}
