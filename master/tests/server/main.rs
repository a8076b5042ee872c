//! A whole master on real RocksDB and raft-engine, asked as clients ask it, in this process.

#![allow(clippy::unwrap_used)]

mod audit;
mod backlog;
mod bad_day;
mod bucket_queries;
mod chunkservers;
mod damage;
mod denials;
mod digests;
mod drain;
mod dry_run;
mod hand_offs;
mod listed_metadata;
mod many_files;
mod many_nodes;
mod matrix;
mod members;
mod node_costs;
mod policies;
mod receipts;
mod replace;
mod reused;
mod seeding;
mod sessions;
mod shares;
mod together;

use cairn_common::auth::{ClusterKey, JoinToken, NodeKey, Secret};
use cairn_common::chunk::ChunkAddress;
use cairn_common::encryption::{Encryption, GatewayKey, KeyHolder, SEALED_BYTES, StreamSalt};
use cairn_common::file::{Attributes, Condition, S3ETag};
use cairn_common::ids::{BootCount, ClusterId, Domain, Generation, NodeId, SessionId, TenantId, VolumeId};
use cairn_common::lifecycle::DayLength;
use cairn_common::listen::{Certificate, LeafKey};
use cairn_common::manifest::{Entry, RootHasher};
use cairn_common::membership::{Membership, Roles};
use cairn_common::name::{BucketName, FilePath, WebhookName};
use cairn_common::net::FrameHandler as _;
use cairn_common::net::handshake::{Verifier as _, key_secret};
use cairn_common::seam::{Clock as _, HttpTransport, OsRandom, RealDisk, SystemClock, TlsTrust};
use cairn_common::version::VersionSelector;
use cairn_common::wire::command::{
    Command, CommandOutput, CommitFile, Grant, NewContent, Refusal, Rights, SessionSequence,
};
use cairn_common::wire::frame::Service;
use cairn_common::wire::master::{
    Actor, Call as _, Caller, FileContent, GetRange, Master as _, MasterCall, MasterError, MasterReply, MasterRequest,
    ReadOutcome, call,
};
use cairn_common::wire::{decode, encode};
use cairn_master::{Bootstrap, MasterConfig, MasterFrames, MasterSeams, MasterServer, RoomPolicy};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

const ADMIN: &str = "CKADMIN";

fn config(folder: &Path, node: u32, joined: Option<Membership>) -> MasterConfig {
    MasterConfig {
        folder: folder.join("master"),
        node: NodeId(node),
        cluster: ClusterId([4; 16]),
        generation: Generation(1),
        cluster_key: ClusterKey::new(Secret::new([7; 32])),
        address: None,
        joined,
        backed_up: 0,
        may_journal: false,
        dead_after: Duration::from_secs(600),
        believe_clock: false,
        lifecycle_day: DayLength::default(),
        website_domain: None,
        room: RoomPolicy::default(),
        inline_budget: None,
        cache_bytes: 24 << 20,
    }
}

fn seams() -> MasterSeams {
    MasterSeams {
        clock: Arc::new(SystemClock::new()),
        random: Arc::new(OsRandom),
        disk: Arc::new(RealDisk),
        transport: Arc::new(HttpTransport::new(&TlsTrust::System).unwrap()),
        outside: Arc::new(HttpTransport::new(&TlsTrust::System).unwrap()),
    }
}

async fn start(folder: &Path) -> Arc<MasterServer> {
    start_at(folder, "http://127.0.0.1:1").await
}

async fn start_at(folder: &Path, address: &str) -> Arc<MasterServer> {
    start_with(folder, address, seams()).await
}

async fn start_with(folder: &Path, address: &str, seams: MasterSeams) -> Arc<MasterServer> {
    let server = MasterServer::start(config(folder, 1, None), seams).await.unwrap();
    if server.is_new().await.unwrap() {
        let roles = Roles { master: true, chunkserver: false, gateway: true };
        let bootstrap = Bootstrap {
            code: Default::default(),
            replicas: None,
            name: "one".to_owned(),
            zone: "z1".to_owned(),
            weight: 0,
            address: address.to_owned(),
            roles,
            admin: (ADMIN.to_owned(), "adminsecret".to_owned()),
            buckets: Vec::new(),
        };
        server.bootstrap(bootstrap).await.unwrap();
    }
    server
}

fn admin() -> Caller {
    Caller::Key(ADMIN.to_owned())
}

async fn ask(server: &MasterServer, caller: &Caller, request: MasterRequest) -> Result<MasterReply, MasterError> {
    server.call(caller, MasterCall { actor: None, request }).await
}

/// Starts a run of the first node as a chunkserver with these disks.
async fn boot_with_disks(server: &MasterServer, disks: &[&str]) -> (BootCount, Vec<VolumeId>) {
    let node = NodeId(1);
    let boot = Command::Boot {
        node,
        address: "http://127.0.0.1:1".to_owned(),
        weight: 1,
        zone: "z1".to_owned(),
        volumes: Vec::new(),
        new_disks: disks.iter().map(ToString::to_string).collect(),
    };
    let by_itself = |command| MasterRequest::Write { session: None, command };
    let reply = ask(server, &Caller::Node(node), by_itself(boot)).await.unwrap();
    let MasterReply::Done(CommandOutput::Boot { boot, new_volumes: volumes, .. }) = reply else { panic!("{reply:?}") };
    let serve = Command::ConfirmBoot { node, boot, volumes: volumes.clone() };
    ask(server, &Caller::Node(node), by_itself(serve)).await.unwrap();
    (boot, volumes)
}

/// A session, and commands in it.
struct Talk<'a> {
    server: &'a MasterServer,
    caller: Caller,
    session: SessionId,
    sequence: u64,
}

impl<'a> Talk<'a> {
    async fn open(server: &'a MasterServer, caller: Caller) -> Talk<'a> {
        let command = Command::OpenSession { ttl_ms: 60_000, owner: Caller::Anonymous };
        let reply = ask(server, &caller, MasterRequest::Write { session: None, command }).await.unwrap();
        let MasterReply::Done(CommandOutput::Session { session, .. }) = reply else { panic!("{reply:?}") };
        Talk { server, caller, session, sequence: 0 }
    }

    async fn say(&mut self, command: Command) -> Result<CommandOutput, MasterError> {
        self.sequence += 1;
        self.repeat(command).await
    }

    async fn repeat(&self, command: Command) -> Result<CommandOutput, MasterError> {
        let place = SessionSequence { session: self.session, sequence: self.sequence, lowest: self.sequence };
        match ask(self.server, &self.caller, MasterRequest::Write { session: Some(place), command }).await? {
            MasterReply::Done(done) => Ok(done),
            other => panic!("{other:?}"),
        }
    }
}

fn bucket(name: &str) -> Command {
    Command::CreateBucket {
        name: BucketName::new(name).unwrap(),
        tenant: cairn_common::ids::TenantId(99),
        replicas: None,
        lock: false,
    }
}

fn commit(path: &FilePath, body: &'static [u8]) -> Command {
    let entries = [Entry::chunk(ChunkAddress::of(Domain(0), body), body.len() as u32)];
    Command::CommitFile(Box::new(CommitFile {
        path: path.clone(),
        content: NewContent::Inline(body.into()),
        root: RootHasher::of(&entries),
        length: body.len() as u64,
        tag: S3ETag::Root,
        attributes: Attributes::default(),
        condition: Condition::default(),
        posted: false,
    }))
}

async fn read(server: &MasterServer, caller: &Caller, path: &FilePath) -> Result<Vec<u8>, MasterError> {
    let request = MasterRequest::Open {
        path: path.clone(),
        version: VersionSelector::Current,
        condition: Condition::default(),
        range: GetRange::All,
    };
    match ask(server, caller, request).await? {
        MasterReply::Opened(opened) => match *opened {
            ReadOutcome::Here(opened) => match opened.content {
                FileContent::Inline { bytes, .. } => Ok(bytes.to_vec()),
                other => panic!("{other:?}"),
            },
            ReadOutcome::NotModified(_) => panic!("nothing was asked"),
        },
        other => panic!("{other:?}"),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn what_was_acknowledged_is_there_after_a_restart_and_a_retry_is_answered_once() {
    let folder = tempfile::tempdir().unwrap();
    let path = FilePath::new("photos", "a/b.jpg").unwrap();
    let (session, first) = {
        let server = start(folder.path()).await;
        let mut talk = Talk::open(&server, admin()).await;
        talk.say(bucket("photos")).await.unwrap();
        let first = talk.say(commit(&path, b"one")).await.unwrap();
        assert_eq!(talk.repeat(commit(&path, b"another")).await.unwrap(), first);
        assert_eq!(read(&server, &admin(), &path).await.unwrap(), b"one");
        let session = (talk.session, talk.sequence);
        server.stop().await;
        (session, first)
    };
    let server = start(folder.path()).await;
    assert!(!server.is_new().await.unwrap());
    assert_eq!(read(&server, &admin(), &path).await.unwrap(), b"one");
    let talk = Talk { server: &server, caller: admin(), session: session.0, sequence: session.1 };
    assert_eq!(talk.repeat(commit(&path, b"third")).await.unwrap(), first);
    assert_eq!(read(&server, &admin(), &path).await.unwrap(), b"one");
    server.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn rights_are_those_of_the_one_who_asks() {
    let folder = tempfile::tempdir().unwrap();
    let server = start(folder.path()).await;
    let mut talk = Talk::open(&server, admin()).await;
    talk.say(bucket("photos")).await.unwrap();
    let path = FilePath::new("photos", "public/x").unwrap();
    talk.say(commit(&path, b"seen")).await.unwrap();
    let rights = Rights { read: true, ..Rights::default() };
    let grants = vec![Grant { bucket: Some(BucketName::new("photos").unwrap()), prefix: "public/".to_owned(), rights }];
    let request = MasterRequest::CreateKey {
        name: "reader".to_owned(),
        given: None,
        cluster_admin: false,
        grants,
        tenant: None,
        expires_ms: None,
    };
    let MasterReply::NewKey { access, secret } = ask(&server, &admin(), request).await.unwrap() else { panic!() };
    // Programs take what begins with a dash for an option.
    assert!((access.len(), secret.len()) == (20, 40) && (access.clone() + &secret).chars().all(char::is_alphanumeric));

    // On a connection of its own, and through a gateway.
    let reader = Caller::Key(access.clone());
    assert_eq!(read(&server, &reader, &path).await.unwrap(), b"seen");
    let hidden = FilePath::new("photos", "private/x").unwrap();
    assert_eq!(read(&server, &reader, &hidden).await, Err(MasterError::Denied));
    // There is no such file, which a key that may not list does not learn.
    let missing = FilePath::new("photos", "public/missing").unwrap();
    assert_eq!(read(&server, &reader, &missing).await, Err(MasterError::Denied));
    assert_eq!(read(&server, &admin(), &missing).await, Err(Refusal::NoSuchFile(missing).into()));
    let open = MasterRequest::Open {
        path: path.clone(),
        version: VersionSelector::Current,
        condition: Condition::default(),
        range: GetRange::All,
    };
    let through = |actor| MasterCall { actor, request: open.clone() };
    let gateway = Caller::Node(NodeId(1));
    assert!(server.call(&gateway, through(Some(Actor::Key(access.clone())))).await.is_ok());
    assert_eq!(server.call(&gateway, through(Some(Actor::Anonymous))).await, Err(MasterError::Denied));
    assert_eq!(server.call(&gateway, through(None)).await, Err(MasterError::Denied));
    assert_eq!(server.call(&reader, through(Some(Actor::Key(ADMIN.to_owned())))).await, Err(MasterError::Denied));

    // Somebody else's session is of no use.
    let mut stolen = Talk { server: &server, caller: reader.clone(), session: talk.session, sequence: 100 };
    assert_eq!(stolen.say(commit(&path, b"changed")).await, Err(MasterError::Denied));

    // The handshake knows the key until it is removed.
    let identity = Caller::Key(access.clone());
    let known = server.secret_of(&identity).await.unwrap().unwrap();
    assert_eq!(known.expose(), key_secret(&secret).expose());
    ask(&server, &admin(), MasterRequest::DeleteKey { access: access.clone() }).await.unwrap();
    assert!(server.secret_of(&identity).await.unwrap().is_none());
    assert_eq!(read(&server, &reader, &path).await, Err(MasterError::Denied));
    server.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_gateways_say_that_something_is_encrypted() {
    let folder = tempfile::tempdir().unwrap();
    let server = start(folder.path()).await;
    Talk::open(&server, admin()).await.say(bucket("photos")).await.unwrap();
    let path = FilePath::new("photos", "x").unwrap();
    let encryption = Some(Encryption {
        holder: KeyHolder::Gateways(GatewayKey::Cluster),
        sealed_key: vec![1; SEALED_BYTES],
        salt: StreamSalt([1; 16]),
    });
    let attributes = Attributes { encryption, ..Attributes::default() };
    let Command::CommitFile(mut stated) = commit(&path, b"plain") else { panic!() };
    stated.attributes = attributes.clone();
    let begin = Command::BeginMultipart { path, attributes, checksum: None, length: None, condition: Box::default() };
    for command in [Command::CommitFile(stated), begin] {
        let said = Talk::open(&server, admin()).await.say(command.clone()).await;
        assert!(matches!(said, Err(MasterError::BadRequest(_))), "{said:?}");
        // A gateway, in the name of the same key.
        let gateway = Caller::Node(NodeId(1));
        let talk = Talk::open(&server, gateway.clone()).await;
        let session = Some(SessionSequence { session: talk.session, sequence: 1, lowest: 1 });
        let (actor, request) = (Some(Actor::Key(ADMIN.to_owned())), MasterRequest::Write { session, command });
        server.call(&gateway, MasterCall { actor, request }).await.unwrap();
    }
    server.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn no_reply_shows_the_attributes_of_a_file_under_a_customers_key() {
    let folder = tempfile::tempdir().unwrap();
    let server = start(folder.path()).await;
    Talk::open(&server, admin()).await.say(bucket("photos")).await.unwrap();
    let path = FilePath::new("photos", "x").unwrap();
    let encryption =
        Some(Encryption { holder: KeyHolder::Customer, sealed_key: vec![1; SEALED_BYTES], salt: StreamSalt([1; 16]) });
    let hidden = Attributes { encryption, ..Attributes::default() };
    let Command::CommitFile(mut stored) = commit(&path, b"ciphertext") else { panic!() };
    stored.attributes = Attributes { tags: [("patient".to_owned(), "ada".to_owned())].into(), ..hidden.clone() };
    let gateway = Caller::Node(NodeId(1));
    let session = Talk::open(&server, gateway.clone()).await.session;
    let session = Some(SessionSequence { session, sequence: 1, lowest: 1 });
    let request = MasterRequest::Write { session, command: Command::CommitFile(stored) };
    server.call(&gateway, MasterCall { actor: Some(Actor::Key(ADMIN.to_owned())), request }).await.unwrap();

    let (master, version) = (server.as_ref(), VersionSelector::Current);
    let stat = call::Stat { path: path.clone(), version, condition: Condition::default() };
    assert_eq!(stat.send(master, &admin()).await.unwrap().into_info().attributes, hidden);
    let locate = call::LocateChunks { path: path.clone(), version, offset: 0 };
    assert_eq!(locate.send(master, &admin()).await.unwrap().info.attributes, hidden);
    let parts = call::FileParts { path, version: None, after: 0, limit: 1 };
    assert_eq!(parts.send(master, &admin()).await.unwrap().info.attributes, hidden);
    server.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_answer_with_a_secret_goes_sealed_over_a_connection() {
    let folder = tempfile::tempdir().unwrap();
    let server = start(folder.path()).await;
    let frames = MasterFrames(Arc::clone(&server));
    let secrets = [
        (admin(), MasterRequest::CreateJoinToken, key_secret("adminsecret")),
        (admin(), MasterRequest::BeginBackup, key_secret("adminsecret")),
        (
            Caller::Node(NodeId(1)),
            MasterRequest::Encryption { bucket: None },
            ClusterKey::new(Secret::new([7; 32])).node_key(Generation(1), NodeId(1)).handshake(),
        ),
    ];
    for (caller, request, secret) in secrets {
        let call = encode(&MasterCall { actor: None, request: request.clone() });
        let answer = frames.request(&caller, None, Service::Master, call.into()).await.unwrap();
        let answer: Result<MasterReply, MasterError> = decode(&answer).unwrap();
        let answer = answer.unwrap();
        assert!(matches!(answer, MasterReply::Sealed(_)), "{request:?}");
        assert!(answer.opened(&secret).unwrap().is_secret(), "{request:?}");
    }
    server.stop().await;
}

/// A chunkserver's token must not be worth the cluster's key, nor the secrets of keys, which gateways ask for.
#[tokio::test(flavor = "multi_thread")]
async fn a_join_token_admits_a_node_as_what_it_was_made_for() {
    let folder = tempfile::tempdir().unwrap();
    let server = start(folder.path()).await;
    let only = Roles::default();
    let (master, chunkserver, gateway) =
        (Roles { master: true, ..only }, Roles { chunkserver: true, ..only }, Roles { gateway: true, ..only });
    let everything = Roles { master: true, chunkserver: true, gateway: true };
    for (made_for, joins, is_admitted) in [
        (chunkserver, chunkserver, true),
        (chunkserver, gateway, false),
        (chunkserver, master, false),
        (chunkserver, everything, false),
        (gateway, gateway, true),
        (gateway, master, false),
        (everything, gateway, true),
        (only, chunkserver, false),
    ] {
        let request = MasterRequest::CreateJoinTokenFor(made_for);
        let MasterReply::JoinToken(token) = ask(&server, &admin(), request).await.unwrap() else { panic!() };
        let joiner = Caller::Joiner(token.parse::<JoinToken>().unwrap().id);
        let (name, zone) = (format!("{made_for:?}{joins:?}").replace(' ', ""), "z".to_owned());
        let address = "http://127.0.0.1:2".to_owned();
        let joined = ask(&server, &joiner, MasterRequest::Join { name, zone, weight: 1, address, roles: joins }).await;
        match joined {
            Ok(MasterReply::Joined(joined)) if is_admitted => assert!(joined.sealed_cluster_key.is_none()),
            Err(MasterError::BadRequest(_)) if !is_admitted => {}
            other => panic!("{made_for:?} {joins:?}: {other:?}"),
        }
    }
    server.stop().await;
}

/// Without the old token the receiver would refuse every event from then on.
#[tokio::test(flavor = "multi_thread")]
async fn a_webhook_that_moves_keeps_its_token() {
    let folder = tempfile::tempdir().unwrap();
    let server = start(folder.path()).await;
    let name = || WebhookName::new("hook").unwrap();
    let change = async |request| ask(&server, &admin(), request).await.map(drop);
    let known = async || {
        let reply = ask(&server, &admin(), MasterRequest::Webhooks).await.unwrap();
        let MasterReply::Webhooks(known) = reply else { panic!("{reply:?}") };
        (known[0].url.clone(), known[0].token)
    };
    let at = |path: &str| format!("http://127.0.0.1:1/{path}");
    assert!(change(MasterRequest::MoveWebhook { name: name(), url: at("a") }).await.is_err(), "there is none");
    let token = Some("token".to_owned());
    change(MasterRequest::SetWebhook { name: name(), url: at("a"), token }).await.unwrap();
    change(MasterRequest::MoveWebhook { name: name(), url: at("b") }).await.unwrap();
    assert_eq!(known().await, (at("b"), true));
    change(MasterRequest::SetWebhook { name: name(), url: at("c"), token: None }).await.unwrap();
    assert_eq!(known().await, (at("c"), false));
    server.stop().await;
}

/// Who reads a master's disk must not be able to join with a token that somebody else was given.
#[tokio::test(flavor = "multi_thread")]
async fn a_join_token_cannot_be_made_from_what_a_master_stores() {
    let folder = tempfile::tempdir().unwrap();
    let server = start(folder.path()).await;
    let MasterReply::JoinToken(token) = ask(&server, &admin(), MasterRequest::CreateJoinToken).await.unwrap() else {
        panic!()
    };
    let token: JoinToken = token.parse().unwrap();
    let known = server.secret_of(&Caller::Joiner(token.id.clone())).await.unwrap().unwrap();
    assert_eq!(known.expose(), token.secret().expose());
    server.stop().await;
    let has = |bytes: &[u8], part: &[u8]| bytes.windows(part.len()).any(|window| window == part);
    let (mut folders, mut names_it) = (vec![folder.path().to_owned()], false);
    while let Some(folder) = folders.pop() {
        for entry in std::fs::read_dir(folder).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() {
                folders.push(path);
                continue;
            }
            let bytes = std::fs::read(&path).unwrap();
            names_it |= has(&bytes, token.id.as_bytes());
            assert!(!has(&bytes, token.secret().expose()), "{}", path.display());
        }
    }
    assert!(names_it, "the token is stored somewhere");
}

/// One that may join as anything joined as a chunkserver: when its answer is lost, it gets no more by asking as a master.
#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_asks_again_is_not_admitted_as_something_else() {
    let folder = tempfile::tempdir().unwrap();
    let server = start(folder.path()).await;
    let MasterReply::JoinToken(token) = ask(&server, &admin(), MasterRequest::CreateJoinToken).await.unwrap() else {
        panic!()
    };
    let joiner = Caller::Joiner(token.parse::<JoinToken>().unwrap().id);
    let join = |master| MasterRequest::Join {
        name: "two".to_owned(),
        zone: "z".to_owned(),
        weight: 1,
        address: "http://127.0.0.1:2".to_owned(),
        roles: Roles { master, chunkserver: true, gateway: false },
    };
    let MasterReply::Joined(joined) = ask(&server, &joiner, join(false)).await.unwrap() else { panic!() };
    assert!(joined.sealed_cluster_key.is_none());
    assert_eq!(ask(&server, &joiner, join(true)).await, Err(Refusal::BadJoinToken.into()));
    server.stop().await;
}

/// A node cannot have itself called by the name of another one, or of the gateway, unless an administrator says so.
#[tokio::test(flavor = "multi_thread")]
async fn a_certificate_is_for_names_that_are_the_nodes_own_or_approved() {
    let folder = tempfile::tempdir().unwrap();
    let server = start_at(folder.path(), "https://one.example:1").await;
    let MasterReply::JoinToken(token) = ask(&server, &admin(), MasterRequest::CreateJoinToken).await.unwrap() else {
        panic!()
    };
    let joiner = Caller::Joiner(token.parse::<JoinToken>().unwrap().id);
    let (name, zone, address) = ("two".to_owned(), "z".to_owned(), "https://two.example:1".to_owned());
    let roles = Roles { chunkserver: true, ..Roles::default() };
    ask(&server, &joiner, MasterRequest::Join { name, zone, weight: 1, address, roles }).await.unwrap();

    let names = ["localhost", "Two.example", "one.example", "s3.example"].map(str::to_owned).to_vec();
    let key = LeafKey::new(&OsRandom);
    let missing = async || {
        let request = MasterRequest::Certificate { names: names.clone(), public_key: key.public().to_vec().into() };
        let reply = ask(&server, &Caller::Node(NodeId(2)), request).await.unwrap();
        let MasterReply::Certificate { authority, certificate } = reply else { panic!("{reply:?}") };
        let certificate = Certificate::from_pkcs8(certificate.as_bytes(), key.pkcs8()).unwrap();
        certificate.missing(&names, authority.as_bytes(), SystemClock::new().wall_ms())
    };
    let approve = async |name: &str| {
        let request = MasterRequest::ApproveCertificateNames { node: NodeId(2), names: vec![name.to_owned()] };
        ask(&server, &admin(), request).await
    };
    assert_eq!(missing().await, ["one.example", "s3.example"]);
    assert!(approve("three.example").await.is_err(), "it wants none for that");
    approve("S3.example").await.unwrap();
    assert_eq!(missing().await, ["one.example"]);
    let MasterReply::CertificateNames(wanted) = ask(&server, &admin(), MasterRequest::CertificateNames).await.unwrap()
    else {
        panic!()
    };
    let page = ask(&server, &admin(), MasterRequest::CertificateNamesPage(Default::default())).await.unwrap();
    assert_eq!(page, MasterReply::CertificateNamesPage(wanted.clone(), Default::default()));
    let waiting: Vec<_> = wanted[0].1.iter().filter(|name| !name.approved).map(|name| name.name.as_str()).collect();
    assert_eq!((wanted[0].0, waiting), (NodeId(2), vec!["one.example"]));
    server.stop().await;
}

/// A key of a tenant, with these grants.
async fn key(server: &MasterServer, tenant: u32, grants: Vec<Grant>) -> Caller {
    let request = MasterRequest::CreateKey {
        name: "somebody".to_owned(),
        given: None,
        cluster_admin: false,
        grants,
        tenant: Some(TenantId(tenant)),
        expires_ms: None,
    };
    let MasterReply::NewKey { access, .. } = ask(server, &admin(), request).await.unwrap() else { panic!() };
    Caller::Key(access)
}

#[tokio::test(flavor = "multi_thread")]
async fn no_two_who_ask_with_a_join_token_get_one_identity() {
    let folder = tempfile::tempdir().unwrap();
    let server = start(folder.path()).await;
    let MasterReply::JoinToken(token) = ask(&server, &admin(), MasterRequest::CreateJoinToken).await.unwrap() else {
        panic!()
    };
    let token: JoinToken = token.parse().unwrap();
    let joiner = Caller::Joiner(token.id.clone());
    assert!(server.secret_of(&Caller::Joiner(token.id.clone())).await.unwrap().is_some());
    let join = |name: &str, port: u16| MasterRequest::Join {
        name: name.to_owned(),
        zone: "z2".to_owned(),
        weight: 10,
        address: format!("http://127.0.0.1:{port}"),
        roles: Roles { master: false, chunkserver: true, gateway: false },
    };
    // A master that is behind must not turn away a node that has come since. It has no rights here until it is known.
    let two = Caller::Node(NodeId(2));
    assert!(server.secret_of(&two).await.unwrap().is_some());
    let asked = MasterRequest::Placement { chunks: Vec::new() };
    assert_eq!(ask(&server, &Caller::Node(NodeId(2)), asked).await, Err(MasterError::Denied));
    let mut keys = Vec::new();
    for node in [2, 3] {
        // The second time the answer may have been lost, or another process has the same address to others.
        let MasterReply::Joined(joined) = ask(&server, &joiner, join("two", 2)).await.unwrap() else { panic!() };
        assert_eq!(joined.node, NodeId(node));
        let key = token.secret().open(&joined.node.0.to_be_bytes(), &joined.sealed_key).unwrap();
        keys.push(NodeKey::new(Secret::new(key.try_into().unwrap())));
    }
    for other in [join("three", 2), join("two", 3)] {
        assert_eq!(ask(&server, &joiner, other).await, Err(Refusal::BadJoinToken.into()), "another machine");
    }
    assert_eq!(ask(&server, &joiner, MasterRequest::Status).await, Err(MasterError::Denied));
    assert!(server.secret_of(&two).await.unwrap().is_none(), "of two identities one is worth nothing");
    let three = Caller::Node(NodeId(3));
    assert_eq!(server.secret_of(&three).await.unwrap().unwrap().expose(), keys[1].handshake().expose());
    ask(&server, &admin(), MasterRequest::RemoveNode { node: NodeId(3), force: true }).await.unwrap();
    assert!(server.secret_of(&three).await.unwrap().is_none(), "one that is known to be removed is turned away");
    server.stop().await;
}
