//! What proves that a chunk may be referred to.

use super::chunkservers::{FILE_BYTES, client_of, random_body};
use super::many_nodes::{Imitation, settle, with_first_chunk};
use super::policies::policy;
use super::{Talk, admin, boot_with_disks, bucket, key, start};
use cairn_client::PutOptions;
use cairn_common::auth::{ClusterKey, Receipt, Secret, TokenKeys};
use cairn_common::chunk::{ChunkAddress, Chunking};
use cairn_common::file::{Attributes, Condition, S3ETag};
use cairn_common::ids::{Generation, KeyId, NodeId, TenantId};
use cairn_common::manifest::{Entry, RootHasher};
use cairn_common::name::{BucketName, FilePath};
use cairn_common::wire::chunk::ChunkError;
use cairn_common::wire::command::{
    ChunkReceipts, Command, CommandOutput, CommitFile, Grant, NewChunks, NewContent, Refusal, Rights,
};
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

pub(super) const LENGTH: u32 = 1000;

pub(super) fn file_of(path: &str, address: ChunkAddress, receipts: Vec<Receipt>) -> Command {
    let tail = vec![Entry::chunk(address, LENGTH)];
    let (root, receipts) = (RootHasher::of(&tail), vec![ChunkReceipts { address, receipts }]);
    Command::CommitFile(Box::new(CommitFile {
        path: FilePath::new("photos", path).unwrap(),
        content: NewContent::Chunks(NewChunks { staging: None, chunking: Chunking::CONTENT, tail, receipts }),
        root,
        length: u64::from(LENGTH),
        tag: S3ETag::Root,
        attributes: Attributes::default(),
        condition: Condition::default(),
        posted: false,
    }))
}

#[tokio::test(flavor = "multi_thread")]
async fn only_who_may_read_everything_refers_to_a_chunk_by_its_name_alone() {
    let folder = tempfile::tempdir().unwrap();
    let server = start(folder.path()).await;
    let node = NodeId(1);
    let (boot, volumes) = boot_with_disks(&server, &["disk"]).await;

    let mut talk = Talk::open(&server, admin()).await;
    talk.say(bucket("photos")).await.unwrap();
    let CommandOutput::Window { window, .. } = talk.say(Command::OpenWindow).await.unwrap() else { panic!() };
    let node_key = ClusterKey::new(Secret::new([7; 32])).node_key(Generation(1), node);
    let address = ChunkAddress::of(TenantId::FIRST.domain(), &[5; LENGTH as usize]);
    let receipt = TokenKeys::new(KeyId(1), node, &node_key).receipt(&address, LENGTH, volumes[0], boot, window);
    let asked_for_receipts = Err(Refusal::ShortOfQuorum { chunks: vec![address] }.into());
    assert_eq!(talk.say(file_of("first", address, Vec::new())).await, asked_for_receipts, "nothing refers to it");
    talk.say(file_of("first", address, vec![receipt])).await.unwrap();
    talk.say(file_of("second", address, Vec::new())).await.unwrap();

    // A name that was found somewhere (in a log, say) is no way to the bytes.
    let bucket = Some(BucketName::new("photos").unwrap());
    let grant = Grant { bucket, prefix: String::new(), rights: Rights::ALL };
    let somebody = key(&server, TenantId::FIRST.0, vec![grant]).await;
    let said = Talk::open(&server, somebody).await.say(file_of("stolen", address, Vec::new())).await;
    assert_eq!(said, asked_for_receipts);

    // Nor is it one for whom a policy keeps from any file, unless it is about connections of another kind.
    let everywhere = || vec![Grant { bucket: None, prefix: String::new(), rights: Rights::ALL }];
    for (name, condition, finds) in [
        ("plain", r#""IpAddress": {"aws:SourceIp": "10.0.0.0/8"}"#, true),
        ("denied", "", false),
        ("tagged", r#""StringEquals": {"s3:ExistingObjectTag/secret": "yes"}"#, false),
    ] {
        talk.say(policy(&[("Deny", r#""*""#, "s3:GetObject", "/first", condition)])).await.unwrap();
        let reader = key(&server, TenantId::FIRST.0, everywhere()).await;
        let said = Talk::open(&server, reader).await.say(file_of(name, address, Vec::new())).await;
        assert_eq!(said.is_ok(), finds, "{condition}: {said:?}");
    }
    server.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_upload_waits_for_a_holder_that_has_restarted_and_does_not_serve_yet() {
    let folder = tempfile::tempdir().unwrap();
    let server = start(folder.path()).await;
    let (mut nodes, _) = with_first_chunk(&server).await;
    settle(&server, &mut nodes).await;
    let (first_boot, renewals) = (nodes[0].boot, Arc::new(AtomicU32::new(0)));
    let counted = Arc::clone(&renewals);
    let refusal = move |node: &Imitation| {
        let is_starting = node.boot != first_boot && counted.fetch_add(1, Ordering::Relaxed) < 3;
        is_starting.then(|| ChunkError::Unavailable("it has not started yet".to_owned()))
    };
    // The chunk gets a receipt of the run before this start.
    let (client, path) = (client_of(&server, refusal).await, FilePath::new("photos", "file").unwrap());
    nodes[0].start(&server).await;
    client.put(&path, &random_body(&path, FILE_BYTES)[..], PutOptions::default()).await.unwrap();
    assert_eq!(renewals.load(Ordering::Relaxed), 4);
    server.stop().await;
}
