//! Blocking work on many small items. Those that wait together share a turn on the pool, and whatever else the work can share.

use cairn_common::seam::{Clock as _, Pool, SystemClock};
use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::sync::oneshot;

/// Items of the first batch, and of the largest.
const BATCH_FIRST: usize = 4;
const BATCH_MAX: usize = 24;
/// After a batch that takes longer, they are smaller, down to a thread for each item. An interrupted command waits for those that have begun.
const SLOW: Duration = Duration::from_millis(200);
/// Threads that begin for a single item. Each full batch that waits gets one more, so a slow disk has more to do at a time.
const THREADS_EAGER: usize = 2;

/// A queue for one kind of work. Its callers bound its length.
pub(crate) struct Batches<T, R> {
    pool: Pool,
    /// Returns one result for each item, in their order.
    work: fn(Vec<T>) -> Vec<R>,
    queue: Arc<Mutex<Queue<T, R>>>,
}

struct Queue<T, R> {
    waiting: VecDeque<(T, oneshot::Sender<R>)>,
    threads: usize,
    /// Items of a full batch.
    size: usize,
}

impl<T: Send + 'static, R: Send + 'static> Batches<T, R> {
    pub(crate) fn new(pool: Pool, work: fn(Vec<T>) -> Vec<R>) -> Batches<T, R> {
        Batches {
            pool,
            work,
            queue: Arc::new(Mutex::new(Queue { waiting: VecDeque::new(), threads: 0, size: BATCH_FIRST })),
        }
    }

    /// The result for `item`. If the future is dropped, the item is left out, unless its batch has begun.
    ///
    /// # Panics
    /// If the work does.
    pub(crate) async fn run(&self, item: T) -> R {
        let (sender, result) = oneshot::channel();
        {
            let mut queue = lock(&self.queue);
            queue.waiting.push_back((item, sender));
            if queue.threads < THREADS_EAGER || queue.waiting.len().is_multiple_of(queue.size) {
                queue.threads += 1;
                let (pool, queue, work) = (self.pool.clone(), Arc::clone(&self.queue), self.work);
                tokio::spawn(async move { pool.run(move || drain(&queue, work)).await });
            }
        }
        result.await.expect("the work on a batch has a result for each item")
    }
}

fn drain<T, R>(queue: &Mutex<Queue<T, R>>, work: fn(Vec<T>) -> Vec<R>) {
    loop {
        let mut locked = lock(queue);
        let size = locked.size;
        let wanted = std::iter::from_fn(|| locked.waiting.pop_front()).filter(|(_, sender)| !sender.is_closed());
        let (items, senders): (Vec<T>, Vec<_>) = wanted.take(size).unzip();
        if items.is_empty() {
            locked.threads -= 1;
            return;
        }
        drop(locked);
        let (clock, results) = (SystemClock::new(), work(items));
        lock(queue).size = next_size(size, results.len(), clock.monotonic());
        for (sender, result) in senders.into_iter().zip(results) {
            let _unwanted = sender.send(result);
        }
    }
}

fn next_size(size: usize, items: usize, took: Duration) -> usize {
    if took < SLOW { size.max(2 * items).min(BATCH_MAX) } else { items.div_ceil(2) }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt as _;

    #[tokio::test]
    async fn items_that_wait_together_share_a_batch_without_those_that_were_given_up() {
        let batches =
            Batches::new(Pool::new(4), |items: Vec<usize>| items.iter().map(|it| (*it, items.len())).collect());
        assert_eq!(batches.run(99).now_or_never(), None);
        let results = futures::future::join_all((0..BATCH_FIRST + 2).map(|item| batches.run(item))).await;
        let expected = (0..BATCH_FIRST + 2).map(|item| (item, if item < BATCH_FIRST { BATCH_FIRST } else { 2 }));
        assert_eq!(results, Vec::from_iter(expected));
        assert_eq!(batches.run(7).await, (7, 1));
    }

    #[test]
    fn batches_are_as_large_as_the_disk_is_fast() {
        let largest = |ms_each: u32| {
            let next = |size: &usize| Some(next_size(*size, *size, Duration::from_millis(*size as u64) * ms_each));
            std::iter::successors(Some(BATCH_FIRST), next).skip(5).take(5).max()
        };
        assert_eq!([1, 85, 500].map(largest), [BATCH_MAX, 4, 1].map(Some));
    }
}
