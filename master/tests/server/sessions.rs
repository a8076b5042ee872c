//! A real client's commands in one session, of which one is slow.

use super::{Talk, admin, bucket, seams, start};
use async_trait::async_trait;
use cairn_client::{Client, ClientConfig};
use cairn_common::file::Condition;
use cairn_common::limits::SESSION_UNANSWERED_MAX;
use cairn_common::name::FilePath;
use cairn_common::wire::master::{Caller, Master, MasterCall, MasterError, MasterReply, MasterRequest};
use cairn_master::MasterServer;
use futures::StreamExt as _;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Notify;

/// Holds the first command of a session until a while after the last that the masters take beside it.
struct HoldsFirst {
    server: Arc<MasterServer>,
    crowded: Notify,
}

#[async_trait]
impl Master for HoldsFirst {
    async fn call(&self, caller: &Caller, call: MasterCall) -> Result<MasterReply, MasterError> {
        if let MasterRequest::Write { session: Some(place), .. } = &call.request {
            if place.sequence == 1 {
                self.crowded.notified().await;
                tokio::time::sleep(Duration::from_millis(200)).await;
            } else if place.sequence == SESSION_UNANSWERED_MAX {
                self.crowded.notify_one();
            }
        }
        self.server.call(caller, call).await
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn commands_far_ahead_of_a_slow_one_wait_for_it() {
    let folder = tempfile::tempdir().unwrap();
    let server = start(folder.path()).await;
    Talk::open(&server, admin()).await.say(bucket("photos")).await.unwrap();
    let master = Arc::new(HoldsFirst { server: Arc::clone(&server), crowded: Notify::new() });
    let config = ClientConfig { find: false, ..ClientConfig::new(Vec::<String>::new()) };
    let client = Client::embedded(master, None, admin(), None, seams().transport, &config).await.unwrap();

    let path = FilePath::new("photos", "none").unwrap();
    let delete = |_| client.delete(&path.bucket, vec![(path.key.clone(), Condition::default())]);
    let mut answers = futures::stream::iter(0..SESSION_UNANSWERED_MAX + 100).map(delete).buffer_unordered(256);
    while let Some(answer) = answers.next().await {
        answer.unwrap();
    }
    server.stop().await;
}
