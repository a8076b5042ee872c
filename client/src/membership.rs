//! Asking the masters for the membership. That changes nothing, so it never fails with `Unknown`.

use crate::client::{ASK_PATIENCE, Backoff, without_effect};
use crate::cluster::ClusterView;
use cairn_common::coding::Coding;
use cairn_common::membership::Membership;
use cairn_common::seam::Clock;
use cairn_common::wire::master::{Caller, Master, MasterError, newer_membership};
use std::sync::Arc;

/// The first call of a client. It is repeated only if a master was reached: who typed a wrong address wants to know at once. Cancel-safe.
pub(crate) async fn first(
    master: &dyn Master,
    caller: &Caller,
    clock: &dyn Clock,
) -> Result<(Membership, Option<Arc<Coding>>), MasterError> {
    let mut patience = Backoff::new(clock, ASK_PATIENCE);
    loop {
        match newer_membership(master, caller, None).await {
            Err(MasterError::Unknown | MasterError::Overloaded) if patience.wait().await => {}
            answer => return answer.map_err(without_effect)?.ok_or_else(MasterError::wrong_reply),
        }
    }
}

/// One call. `None`: there is none newer than that of `view`. Cancel-safe.
pub(crate) async fn newer(
    master: &dyn Master,
    caller: &Caller,
    view: &ClusterView,
) -> Result<Option<(Membership, Option<Arc<Coding>>)>, MasterError> {
    newer_membership(master, caller, Some(view.known())).await.map_err(without_effect)
}

#[cfg(test)]
mod tests {
    use super::*;
    use cairn_common::error::ErrorKind;
    use cairn_common::wire::master::{MasterCall, MasterReply};
    use futures::future::BoxFuture;
    use std::sync::Mutex;
    use std::time::Duration;

    /// Its time passes only by sleeps, which end at once.
    #[derive(Debug, Default)]
    struct Skipping(Mutex<Duration>);

    impl Clock for Skipping {
        fn wall_ms(&self) -> u64 {
            0
        }

        fn monotonic(&self) -> Duration {
            *self.0.lock().unwrap()
        }

        fn sleep(&self, duration: Duration) -> BoxFuture<'static, ()> {
            *self.0.lock().unwrap() += duration;
            Box::pin(async {})
        }
    }

    /// Fails with these errors, the last one first, and then loses every answer.
    struct Failing(Mutex<Vec<MasterError>>);

    #[async_trait::async_trait]
    impl Master for Failing {
        async fn call(&self, _: &Caller, _: MasterCall) -> Result<MasterReply, MasterError> {
            Err(self.0.lock().unwrap().pop().unwrap_or(MasterError::Unknown))
        }
    }

    async fn error_of_first_call(errors: &[MasterError]) -> MasterError {
        let master = Failing(Mutex::new(errors.iter().rev().cloned().collect()));
        first(&master, &Caller::Anonymous, &Skipping::default()).await.unwrap_err()
    }

    #[tokio::test]
    async fn the_first_call_is_repeated_only_if_a_master_was_reached() {
        let errors = [MasterError::Unknown, MasterError::Overloaded, MasterError::Denied];
        assert_eq!(error_of_first_call(&errors).await, MasterError::Denied);
        let errors = [MasterError::Unavailable("cannot reach it".to_owned()), MasterError::Denied];
        assert_eq!(error_of_first_call(&errors).await, errors[0]);
    }

    #[tokio::test]
    async fn lost_answers_leave_nothing_unknown() {
        assert_eq!(error_of_first_call(&[]).await.kind(), ErrorKind::Unavailable);
    }
}
