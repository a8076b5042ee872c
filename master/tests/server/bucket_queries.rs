//! How often a real client asks for the bucket of its uploads. There is no chunkserver, so they end with that query.

use super::{Talk, admin, bucket, seams, start};
use async_trait::async_trait;
use cairn_client::{Client, ClientConfig, PutOptions};
use cairn_common::error::ErrorKind;
use cairn_common::name::FilePath;
use cairn_common::wire::master::{Caller, Master, MasterCall, MasterError, MasterReply, MasterRequest};
use cairn_master::MasterServer;
use futures::future::join_all;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use tokio::sync::Notify;

/// Counts the queries for buckets. With `held`, it keeps the answer to the first to itself, and says so there.
struct CountsQueries {
    server: Arc<MasterServer>,
    count: AtomicUsize,
    held: Option<Arc<Notify>>,
}

#[async_trait]
impl Master for CountsQueries {
    async fn call(&self, caller: &Caller, call: MasterCall) -> Result<MasterReply, MasterError> {
        let is_query = matches!(call.request, MasterRequest::Bucket { .. });
        let is_first = is_query && self.count.fetch_add(1, Ordering::SeqCst) == 0;
        let answer = self.server.call(caller, call).await;
        if let Some(held) = self.held.as_ref().filter(|_| is_first) {
            held.notify_one();
            std::future::pending::<()>().await;
        }
        answer
    }
}

async fn counted(server: &Arc<MasterServer>, held: Option<Arc<Notify>>) -> (Client, Arc<CountsQueries>) {
    let master = Arc::new(CountsQueries { server: Arc::clone(server), count: AtomicUsize::new(0), held });
    let config = ClientConfig { find: false, ..ClientConfig::new(Vec::<String>::new()) };
    let client = Client::embedded(Arc::clone(&master) as Arc<_>, None, admin(), None, seams().transport, &config);
    (client.await.unwrap(), master)
}

async fn finds(client: &Client, bucket: &str) -> bool {
    let (path, body) = (FilePath::new(bucket, "key").unwrap(), vec![0; 20_000]);
    client.put(&path, &body[..], PutOptions::default()).await.unwrap_err().kind() != ErrorKind::NotFound
}

#[tokio::test(flavor = "multi_thread")]
async fn uploads_that_begin_together_share_a_query_if_their_bucket_is_the_same() {
    let folder = tempfile::tempdir().unwrap();
    let server = start(folder.path()).await;
    Talk::open(&server, admin()).await.say(bucket("photos")).await.unwrap();
    let (client, master) = counted(&server, None).await;
    let names = ["none", "none", "none", "photos", "photos"];
    assert_eq!(join_all(names.map(|name| finds(&client, name))).await, names.map(|name| name == "photos"));
    assert_eq!(master.count.load(Ordering::SeqCst), 2);
    let others = [(); 2].map(|()| client.noting_acls(Arc::default()));
    join_all(others.iter().map(|other| finds(other, "photos"))).await;
    assert_eq!(master.count.load(Ordering::SeqCst), 4, "clients that ask in their own way share none");
    server.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_upload_does_not_take_the_answer_to_a_query_that_was_sent_before_it() {
    let folder = tempfile::tempdir().unwrap();
    let (server, held) = (start(folder.path()).await, Arc::new(Notify::new()));
    let (client, _) = counted(&server, Some(Arc::clone(&held))).await;
    let later = async {
        held.notified().await;
        Talk::open(&server, admin()).await.say(bucket("photos")).await.unwrap();
        tokio::time::timeout(std::time::Duration::from_secs(60), finds(&client, "photos")).await
    };
    tokio::select! {
        _ = finds(&client, "photos") => panic!("its answer is held"),
        found = later => assert_eq!(found, Ok(true)),
    }
    server.stop().await;
}
