//! To how many of many nodes a client sends a chunk that their first ones do not take.

use super::chunkservers::{FILE_BYTES, client_of, random_body, store_in_both_forms};
use super::many_nodes::{Imitation, settle, with_first_chunk};
use super::start;
use cairn_client::{PutError, PutOptions};
use cairn_common::auth::TokenError;
use cairn_common::ids::NodeId;
use cairn_common::name::FilePath;
use cairn_common::wire::chunk::ChunkError;
use cairn_master::MasterServer;
use std::sync::{Arc, Mutex};

const NODES: u32 = 40;

/// Stores a file of one chunk. Also returns the nodes that were sent it, and whether each took it.
async fn put(
    server: &Arc<MasterServer>,
    bucket: &str,
    refusal: fn(&Imitation) -> Option<ChunkError>,
) -> (Result<(), PutError>, Vec<(NodeId, bool)>) {
    let asked = Arc::new(Mutex::new(Vec::new()));
    let noted = Arc::clone(&asked);
    let answer = move |node: &Imitation| {
        noted.lock().unwrap().push((node.node, refusal(node).is_none()));
        refusal(node)
    };
    let (client, path) = (client_of(server, answer).await, FilePath::new(bucket, "file").unwrap());
    let result = client.put(&path, &random_body(&path, FILE_BYTES)[..], PutOptions::default()).await;
    client.close().await;
    (result.map(drop), asked.lock().unwrap().clone())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_chunk_is_handed_off_only_where_that_can_help() {
    let folder = tempfile::tempdir().unwrap();
    let server = start(folder.path()).await;
    let (mut nodes, _) = with_first_chunk(&server).await;
    for number in 3..NODES + 2 {
        let zone = if number % 2 == 0 { nodes[0].zone.clone() } else { "far".to_owned() };
        nodes.push(Imitation::join_zone(&server, number, zone).await);
    }
    settle(&server, &mut nodes).await;
    store_in_both_forms(&server).await;

    let far_is_down = |node: &Imitation| (node.zone == "far").then(|| ChunkError::Unavailable("down".to_owned()));
    let (result, asked) = put(&server, "copies", far_is_down).await;
    assert!(matches!(result, Err(PutError::ShortOfQuorum { .. })), "{result:?}");
    assert!(asked.iter().filter(|(_, took)| *took).count() <= 8, "one zone needs two copies: {asked:?}");

    for bucket in ["copies", "photos"] {
        let (result, asked) = put(&server, bucket, |_| Some(ChunkError::Token(TokenError::Expired))).await;
        assert!(result.is_err() && asked.len() < 65, "{bucket}: only the second tokens are tried on all: {asked:?}");
        let wrong_clocks = |node: &Imitation| (node.node.0 < 32).then_some(ChunkError::Token(TokenError::Expired));
        put(&server, bucket, wrong_clocks).await.0.unwrap();
    }
    // Only the last two have room, as just after a full cluster was enlarged.
    put(&server, "copies", |node| (node.node.0 < NODES).then_some(ChunkError::Full)).await.0.unwrap();
    server.stop().await;
}
