//! The master's background tasks: their timer, and their end.

use super::MasterServer;
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::Duration;
use tokio::task::JoinSet;

/// Tasks that end with the master. They are cancelled wherever they wait, which leaves no more undone than a crash would.
#[derive(Default)]
pub(super) struct BackgroundTasks(Mutex<JoinSet<()>>);

impl BackgroundTasks {
    pub(super) fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).spawn(task);
    }

    /// Cancels them, and returns when none holds the master any more. If the future is dropped, they still end.
    pub(super) async fn stop(&self) {
        let mut tasks = std::mem::take(&mut *self.0.lock().unwrap_or_else(PoisonError::into_inner));
        tasks.shutdown().await;
    }
}

/// Waits for `pause`, and returns the master for the next turn; `None`: it has gone. A master that only its turns hold is dropped
/// meanwhile.
pub(super) async fn next_tick(server: &Weak<MasterServer>, pause: Duration) -> Option<Arc<MasterServer>> {
    let pause = server.upgrade()?.clock.sleep(pause);
    pause.await;
    server.upgrade()
}
