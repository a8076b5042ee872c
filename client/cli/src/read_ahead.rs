//! Streams that work on their next items while the earlier ones are used.

use futures::future;
use futures::stream::{self, Stream, StreamExt as _};
use std::pin::pin;
use tokio::sync::mpsc;
use tokio::task::JoinHandle;

/// The same items, of which a task of its own makes up to `count` before they are asked for. It starts when the first is asked for, and
/// ends when the result is dropped. Cancel-safe.
///
/// # Panics
/// If `items` does: a listing that broke off must not look complete.
pub(crate) fn read_ahead<T: Send + 'static>(
    items: impl Stream<Item = T> + Send + 'static,
    count: usize,
) -> impl Stream<Item = T> {
    let start = move |items| {
        let (sender, mut receiver) = mpsc::channel(count);
        let task = tokio::spawn(fill(items, sender));
        let end = stream::once(joined(task)).filter_map(|()| future::ready(None));
        stream::poll_fn(move |context| receiver.poll_recv(context)).chain(end)
    };
    stream::iter([items]).flat_map(start)
}

async fn fill<T>(items: impl Stream<Item = T>, sender: mpsc::Sender<T>) {
    let mut items = pin!(items.take_until(sender.closed()));
    while let Ok(place) = sender.reserve().await
        && let Some(item) = items.next().await
    {
        place.send(item);
    }
}

/// The result of a task. Its panic goes on in the caller.
pub(crate) async fn joined<T>(task: JoinHandle<T>) -> T {
    match task.await {
        Ok(result) => result,
        // The runtime is ending, and drops the caller too.
        Err(error) if error.is_cancelled() => future::pending().await,
        Err(error) => std::panic::resume_unwind(error.into_panic()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Arc;
    use std::sync::atomic::{AtomicUsize, Ordering};
    use tokio::sync::oneshot;

    /// The tests have one thread, so the other task has done all it can after this.
    async fn let_others_run() {
        for _ in 0..10 {
            tokio::task::yield_now().await;
        }
    }

    #[tokio::test]
    async fn so_many_items_are_made_ahead_and_none_before_the_first_is_asked_for() {
        let made = Arc::new(AtomicUsize::new(0));
        let counter = Arc::clone(&made);
        let items = stream::repeat_with(move || counter.fetch_add(1, Ordering::Relaxed)).take(6);
        let mut items = pin!(read_ahead(items, 2));
        for taken in 0..3 {
            let_others_run().await;
            assert_eq!(made.load(Ordering::Relaxed), if taken == 0 { 0 } else { taken + 2 });
            assert_eq!(items.next().await, Some(taken));
        }
        assert_eq!(items.collect::<Vec<_>>().await, [3, 4, 5]);
    }

    #[tokio::test]
    async fn an_item_that_is_under_way_is_given_up_with_the_stream() {
        let (answer, question) = oneshot::channel();
        let mut items = Box::pin(read_ahead(stream::iter([Ok(1)]).chain(stream::once(question)), 1));
        assert_eq!(items.next().await, Some(Ok(1)));
        let_others_run().await;
        assert!(!answer.is_closed());
        drop(items);
        let_others_run().await;
        assert!(answer.is_closed());
    }

    #[tokio::test]
    #[should_panic(expected = "the second item")]
    async fn a_panic_is_not_taken_for_the_end() {
        let items = stream::iter(0..2).map(|number| assert_eq!(number, 0, "the second item"));
        read_ahead(items, 1).count().await;
    }

    #[test]
    fn a_runtime_that_has_ended_is_not_taken_for_the_end() {
        let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
        let mut items = Box::pin(read_ahead(stream::iter([1]).chain(stream::pending()), 1));
        assert_eq!(runtime.block_on(items.next()), Some(1));
        drop(runtime);
        assert_eq!(futures::FutureExt::now_or_never(items.next()), None);
    }
}
