//! A dry run is answered as the request would be, and changes nothing.

use super::{Talk, admin, ask, bucket, commit, start};
use cairn_common::auth::JoinToken;
use cairn_common::bucket::BucketChange;
use cairn_common::chunk::Chunking;
use cairn_common::file::{Condition, ETagCondition};
use cairn_common::ids::{NodeId, TenantId, VolumeId};
use cairn_common::manifest::RootHasher;
use cairn_common::membership::Roles;
use cairn_common::name::{BucketName, FilePath, Key, SnapshotName, WebhookName};
use cairn_common::notify::NotificationRule;
use cairn_common::wire::command::{Command, CommandOutput, CommitFile, NewChunks, NewContent, Refusal};
use cairn_common::wire::master::{Caller, MasterError, MasterReply, MasterRequest};
use cairn_master::MasterServer;

fn write(command: Command) -> MasterRequest {
    MasterRequest::Write { session: None, command }
}

/// What an answer says, without what is new each time: stamps, ids and secrets.
fn gist(answer: &Result<MasterReply, MasterError>) -> String {
    match answer {
        Ok(MasterReply::Done(CommandOutput::Deleted(outcomes))) => format!("{outcomes:?}"),
        Ok(reply) => {
            let shown = format!("{reply:?}");
            let kind: &str = shown.split(|letter: char| !letter.is_alphanumeric()).next().unwrap();
            kind.to_owned()
        }
        Err(error) => format!("{error:?}"),
    }
}

/// Asks what a request would be answered, twice, and then has it done. If a dry run changed anything, the next answer would be another one.
pub(super) async fn both(talk: &mut Talk<'_>, request: MasterRequest) -> Result<MasterReply, MasterError> {
    let (server, caller) = (talk.server, talk.caller.clone());
    let would = [0, 1].map(|_| ask(server, &caller, request.dry_run()));
    let would = futures::future::join_all(would).await;
    let done = match request.clone() {
        MasterRequest::Write { command, .. } => talk.say(command).await.map(MasterReply::Done),
        other => ask(server, &caller, other).await,
    };
    for would in would {
        assert_eq!(gist(&would), gist(&done), "{request:?}");
    }
    done
}

fn hook() -> WebhookName {
    WebhookName::new("hook").unwrap()
}

fn photos() -> BucketName {
    BucketName::new("photos").unwrap()
}

fn set(change: BucketChange) -> MasterRequest {
    write(Command::SetBucket { name: photos(), change })
}

/// What may happen to buckets and files, in order; `true`: it is done.
fn of_files() -> Vec<(bool, MasterRequest)> {
    let path = |key| FilePath::new("photos", key).unwrap();
    let (key, snapshot) = (|key| Key::new(key).unwrap(), || SnapshotName::new("then").unwrap());
    let new = || Condition { if_none_match: Some(ETagCondition::Any), ..Condition::default() };
    let rename = |condition| Command::RenameFile {
        from: path("a"),
        to: key("b"),
        from_condition: Condition::default(),
        condition,
    };
    let remove = || write(Command::DeleteFiles { bucket: photos(), files: vec![(key("b"), Condition::default())] });
    let fork = || Command::ForkBucket {
        from: photos(),
        snapshot: Some(snapshot()),
        name: BucketName::new("fork").unwrap(),
        tenant: TenantId(1),
    };
    let rule = NotificationRule {
        id: "all".to_owned(),
        webhook: hook(),
        arn: "arn:cairn:sqs::hook:webhook".to_owned(),
        topic: false,
        events: vec!["s3:ObjectCreated:*".to_owned()],
        prefix: None,
        suffix: None,
    };
    let history = |ms| BucketChange { history_ms: Some(ms), ..BucketChange::default() };
    let notify = |rules| BucketChange { notifications: Some(rules), ..BucketChange::default() };
    let webhook = |url: &str| MasterRequest::SetWebhook { name: hook(), url: url.to_owned(), token: None };
    vec![
        (false, write(Command::DeleteBucket { name: photos() })),
        (true, write(bucket("photos"))),
        (false, write(bucket("photos"))),
        (true, write(commit(&path("a"), b"one"))),
        (true, write(commit(&path("b"), b"two"))),
        (false, write(rename(new()))),
        (true, write(rename(Condition::default()))),
        (false, write(rename(Condition::default()))),
        (false, write(Command::DeleteBucket { name: photos() })),
        (false, write(Command::RemoveSnapshot { bucket: photos(), name: snapshot() })),
        (false, write(fork())),
        (true, write(Command::MakeSnapshot { bucket: photos(), name: snapshot() })),
        (false, write(Command::MakeSnapshot { bucket: photos(), name: snapshot() })),
        (true, write(fork())),
        (false, write(fork())),
        (false, write(Command::DeleteBucket { name: photos() })),
        (false, webhook("nowhere")),
        (true, webhook("http://127.0.0.1:1/")),
        (true, set(history(0))),
        (false, set(notify(vec![rule.clone()]))),
        (true, set(history(1_000))),
        (true, set(notify(vec![rule]))),
        (false, MasterRequest::RemoveWebhook { name: hook() }),
        (false, set(history(0))),
        (true, set(notify(Vec::new()))),
        (true, MasterRequest::RemoveWebhook { name: hook() }),
        (false, MasterRequest::RemoveWebhook { name: hook() }),
        (false, MasterRequest::MoveWebhook { name: hook(), url: "http://127.0.0.1:1/".to_owned() }),
        // Done, and the second time there is nothing to remove.
        (true, remove()),
        (true, remove()),
    ]
}

#[tokio::test(flavor = "multi_thread")]
async fn a_dry_run_about_files_says_what_would_come_of_it() {
    let folder = tempfile::tempdir().unwrap();
    let server = start(folder.path()).await;
    let mut talk = Talk::open(&server, admin()).await;
    for (is_done, request) in of_files() {
        let answer = both(&mut talk, request.clone()).await;
        assert_eq!(answer.is_ok(), is_done, "{request:?}: {answer:?}");
    }
    server.stop().await;
}

/// A node that joins with the token that `request` makes.
pub(super) async fn join(
    server: &MasterServer,
    request: MasterRequest,
    (name, port): (&str, u16),
    roles: Roles,
) -> NodeId {
    let MasterReply::JoinToken(token) = ask(server, &admin(), request).await.unwrap() else { panic!() };
    let joiner = Caller::Joiner(token.parse::<JoinToken>().unwrap().id);
    let (name, zone, address) = (name.to_owned(), "z".to_owned(), format!("http://127.0.0.1:{port}"));
    let joined = ask(server, &joiner, MasterRequest::Join { name, zone, weight: 1, address, roles }).await.unwrap();
    let MasterReply::Joined(joined) = joined else { panic!("{joined:?}") };
    joined.node
}

/// Starts a chunkserver with one disk.
pub(super) async fn boot(server: &MasterServer, node: NodeId) -> VolumeId {
    let (address, zone) = ("http://127.0.0.1:2".to_owned(), "z".to_owned());
    let (volumes, new_disks) = (Vec::new(), vec!["disk".to_owned()]);
    let boot = write(Command::Boot { node, address, weight: 1, zone, volumes, new_disks });
    let booted = ask(server, &Caller::Node(node), boot).await.unwrap();
    let MasterReply::Done(CommandOutput::Boot { boot, new_volumes: volumes, .. }) = booted else {
        panic!("{booted:?}")
    };
    let volume = volumes[0];
    ask(server, &Caller::Node(node), write(Command::ConfirmBoot { node, boot, volumes })).await.unwrap();
    volume
}

/// A node that keeps the next key of the cluster, as each does by itself.
async fn takes_next_key(server: &MasterServer, node: NodeId) {
    let keys = async |next| match ask(server, &Caller::Node(node), MasterRequest::NodeKeys { next }).await.unwrap() {
        MasterReply::NodeKeys(keys) => keys.next,
        other => panic!("{other:?}"),
    };
    let next = keys(None).await.unwrap();
    keys(Some(*blake3::hash(&next).as_bytes())).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_dry_run_about_the_cluster_says_what_would_come_of_it() {
    let folder = tempfile::tempdir().unwrap();
    let server = start(folder.path()).await;
    let mut talk = Talk::open(&server, admin()).await;
    let own = NodeId(1);
    let key = |access: &str, expires_ms| MasterRequest::CreateKey {
        name: "web".to_owned(),
        given: Some((access.to_owned(), "a-secret-of-mine".to_owned())),
        cluster_admin: false,
        grants: Vec::new(),
        tenant: None,
        expires_ms,
    };
    let retire = |now| MasterRequest::RetireClusterKey { now };
    for (is_done, request) in [
        (false, key("a b", None)),
        (false, key("MINE", Some(1))),
        (true, key("MINE", None)),
        (false, key("MINE", None)),
        (true, MasterRequest::DeleteKey { access: "MINE".to_owned() }),
        (false, MasterRequest::DeleteKey { access: "MINE".to_owned() }),
        (true, MasterRequest::CreateJoinToken),
        (false, MasterRequest::RemoveNode { node: own, force: true }),
        (false, write(Command::SetMaster { node: own, master: false })),
        (false, write(Command::SetVoters { voters: 2 })),
        (true, write(Command::SetVoters { voters: 5 })),
        (false, MasterRequest::TransferLeader { to: NodeId(9) }),
        (false, retire(true)),
        (true, MasterRequest::RotateClusterKey),
        (false, MasterRequest::RotateClusterKey),
        (false, retire(true)),
    ] {
        let answer = both(&mut talk, request.clone()).await;
        assert_eq!(answer.is_ok(), is_done, "{request:?}: {answer:?}");
    }
    let refusal = both(&mut talk, retire(true)).await.unwrap_err().to_string();
    assert!(refusal.contains("nodes one "), "`node rm` takes names: {refusal}");
    takes_next_key(&server, own).await;
    assert!(both(&mut talk, retire(false)).await.is_err(), "what was made with the old key still counts");
    both(&mut talk, retire(true)).await.unwrap();
    assert!(both(&mut talk, MasterRequest::RotateClusterKey).await.is_err(), "nodes still store the key");

    let roles = Roles { chunkserver: true, ..Roles::default() };
    let node = join(&server, MasterRequest::CreateJoinToken, ("two", 2), roles).await;
    let volume = boot(&server, node).await;
    for request in [
        write(Command::DrainVolume { node, volume, undo: false }),
        MasterRequest::Drain { node, undo: false, what_if: false },
        MasterRequest::RemoveNode { node, force: true },
        MasterRequest::ApproveCertificateNames { node, names: vec!["x.example".to_owned()] },
    ] {
        assert!(both(&mut talk, request.clone()).await.is_err(), "{request:?}");
    }
    both(&mut talk, write(Command::SetNode { node, weight: Some(9), zone: None })).await.unwrap();
    server.stop().await;
}

/// The bytes are not sent for a dry run: everything else about an upload is judged.
#[tokio::test(flavor = "multi_thread")]
async fn the_dry_run_of_an_upload_needs_no_bytes() {
    let folder = tempfile::tempdir().unwrap();
    let server = start(folder.path()).await;
    let mut talk = Talk::open(&server, admin()).await;
    let path = FilePath::new("photos", "a").unwrap();
    let upload = |length| {
        let Command::CommitFile(commit) = commit(&path, b"") else { panic!() };
        let (staging, chunking, tail, receipts) = (None, Chunking::CONTENT, Vec::new(), Vec::new());
        let content = NewContent::Chunks(NewChunks { staging, chunking, tail, receipts });
        write(Command::CommitFile(Box::new(CommitFile { content, length, root: RootHasher::of(&[]), ..*commit })))
    };
    let would = async |length| ask(&server, &admin(), upload(length).dry_run()).await;
    assert_eq!(would(1).await, Err(Refusal::NoSuchBucket(photos()).into()));
    talk.say(bucket("photos")).await.unwrap();
    let limit = 1_000;
    let change = BucketChange { quota_bytes: Some(Some(limit)), ..BucketChange::default() };
    talk.say(Command::SetBucket { name: photos(), change }).await.unwrap();
    assert!(would(limit).await.is_ok());
    assert!(matches!(would(limit + 1).await, Err(MasterError::Refused(Refusal::QuotaBytes { .. }))));
    for absurd in [u64::MAX, i64::MAX as u64] {
        assert!(matches!(would(absurd).await, Err(MasterError::Refused(Refusal::BadManifest(_)))), "{absurd}");
    }
    let MasterRequest::Write { command, .. } = upload(1) else { panic!() };
    assert!(talk.say(command).await.is_err(), "a real one needs its bytes");
    server.stop().await;
}
