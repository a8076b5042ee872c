//! What a right does not reach, and what a policy denies, whatever way it is asked for.

use super::policies::policy;
use super::{Talk, admin, ask, bucket, commit, key, start};
use cairn_common::bucket::BucketChange;
use cairn_common::event::EventPosition;
use cairn_common::file::{Attributes, Condition, ETagCondition};
use cairn_common::ids::{NodeId, Stamp, TenantId};
use cairn_common::name::{BucketName, FilePath, Key, WebhookName};
use cairn_common::net::{FrameHandler as _, Peer};
use cairn_common::notify::{NotificationRule, with_tenants};
use cairn_common::policy::ConditionKey;
use cairn_common::version::{VersionId, VersionSelector, Versioning};
use cairn_common::wire::command::{BatchItem, Command, CommandOutput, CopyFile, Grant, MultipartRef, Refusal, Rights};
use cairn_common::wire::frame::Service;
use cairn_common::wire::master::{
    Actor, Caller, GetRange, ListAfter, ListRequest, ListVersions, Master as _, MasterCall, MasterError, MasterReply,
    MasterRequest, RequestContext,
};
use cairn_common::wire::{decode, encode};
use cairn_master::{MasterFrames, MasterServer};
use std::sync::Arc;

fn photos() -> BucketName {
    BucketName::new("photos").unwrap()
}

fn path(key: &str) -> FilePath {
    FilePath::new("photos", key).unwrap()
}

fn everything(rights: Rights) -> Vec<Grant> {
    vec![Grant { bucket: None, prefix: String::new(), rights }]
}

/// Stores a file, and says when.
async fn store(talk: &mut Talk<'_>, key: &str, bytes: &'static [u8]) -> Stamp {
    let CommandOutput::Committed(committed) = talk.say(commit(&path(key), bytes)).await.unwrap() else { panic!() };
    committed.stamp
}

fn list(prefix: &str, at: Option<Stamp>, after: ListAfter, limit: u32) -> MasterRequest {
    let prefix = prefix.to_owned();
    MasterRequest::List(ListRequest { bucket: photos(), prefix, delimiter: None, after, limit, at })
}

fn versions(prefix: &str) -> MasterRequest {
    let prefix = prefix.to_owned();
    MasterRequest::ListVersions(ListVersions { bucket: photos(), prefix, delimiter: None, after: None, limit: 1000 })
}

fn changes(prefix: &str, limit: u32) -> MasterRequest {
    MasterRequest::Changes { bucket: photos(), prefix: prefix.to_owned(), before: None, limit }
}

fn events(prefix: &str, after: Stamp, limit: u32) -> MasterRequest {
    let after = Some(EventPosition { stamp: after, key: String::new() });
    MasterRequest::Events { bucket: photos(), prefix: prefix.to_owned(), after, limit }
}

fn begin(key: &str) -> Command {
    let attributes = Attributes::default();
    Command::BeginMultipart { path: path(key), attributes, checksum: None, length: None, condition: Box::default() }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_listing_ends_where_the_right_does() {
    let folder = tempfile::tempdir().unwrap();
    let server = start(folder.path()).await;
    let mut talk = Talk::open(&server, admin()).await;
    talk.say(bucket("photos")).await.unwrap();
    let mut first = None;
    for key in ["other", "tenant1", "tenant1!", "tenant1-hr/pay", "tenant1/a", "tenant1/b", "tenant1234/x", "zoo"] {
        let stored = store(&mut talk, key, b"x").await;
        first.get_or_insert(stored);
        talk.say(begin(key)).await.unwrap();
    }
    let first = first.unwrap();
    let last = store(&mut talk, "tenant1-hr/pay", b"y").await;
    let rights = Rights { list: true, ..Rights::default() };
    let member = key(&server, 1, vec![Grant { bucket: Some(photos()), prefix: "tenant1".to_owned(), rights }]).await;
    let uploads = MasterRequest::Uploads {
        bucket: photos(),
        prefix: "tenant1".to_owned(),
        delimiter: None,
        after: None,
        limit: 1000,
    };
    for request in [
        list("tenant1", None, ListAfter::Start, 1000),
        list("tenant1", Some(last), ListAfter::Start, 1000),
        versions("tenant1"),
        uploads,
        changes("tenant1", 1000),
        events("tenant1", first, 1000),
    ] {
        let mut found: Vec<String> = match ask(&server, &member, request.clone()).await.unwrap() {
            MasterReply::Listed(page) => page.files.into_iter().map(|file| file.key.into()).collect(),
            MasterReply::Versions(page) => page.versions.into_iter().map(|version| version.key.into()).collect(),
            MasterReply::Uploads(page) => page.uploads.into_iter().map(|upload| upload.key.into()).collect(),
            MasterReply::Changes(page) => page.changes.into_iter().map(|change| change.key.into()).collect(),
            MasterReply::Events(page) => page.changes.into_iter().map(|change| change.key.into()).collect(),
            other => panic!("{other:?}"),
        };
        found.sort();
        assert_eq!(found, ["tenant1", "tenant1/a", "tenant1/b"], "{request:?}");
    }
    for beside in ["tenant1-", "tenant12", "tenant", ""] {
        let asked = ask(&server, &member, list(beside, None, ListAfter::Start, 9)).await;
        assert_eq!(asked, Err(MasterError::Denied), "{beside}");
    }

    // Marks of pages name what is shown, and nothing between.
    for at in [None, Some(last)] {
        let page = ask(&server, &member, list("tenant1", at, ListAfter::Start, 1)).await.unwrap();
        let MasterReply::Listed(page) = page else { panic!() };
        assert_eq!(page.next.as_deref(), Some("tenant1"));
    }
    for prefix in ["tenant1", "tenant1/"] {
        let MasterReply::Changes(page) = ask(&server, &member, changes(prefix, 1)).await.unwrap() else { panic!() };
        assert_eq!(page.next.map(|(_, key)| key).as_deref(), Some("tenant1/b"), "{prefix}");
        let mut after = first;
        for _ in 0..9 {
            let MasterReply::Events(page) = ask(&server, &member, events(prefix, after, 1)).await.unwrap() else {
                panic!()
            };
            assert!(page.next.key.is_empty() || page.next.key.starts_with("tenant1/") || page.next.key == "tenant1");
            after = page.next.stamp;
        }
    }
    server.stop().await;
}

/// Whether each of these requests is let in.
async fn let_in(server: &MasterServer, who: &Caller, requests: &[(&'static str, MasterRequest)]) -> Vec<&'static str> {
    let mut found = Vec::new();
    for (name, request) in requests {
        let answer = match request.clone() {
            MasterRequest::Write { command, .. } => Talk::open(server, who.clone()).await.say(command).await.map(drop),
            request => ask(server, who, request).await.map(drop),
        };
        if answer != Err(MasterError::Denied) {
            found.push(*name);
        }
    }
    found
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deny_holds_for_the_past_for_copies_and_for_listings() {
    let folder = tempfile::tempdir().unwrap();
    let server = start(folder.path()).await;
    let mut talk = Talk::open(&server, admin()).await;
    talk.say(bucket("photos")).await.unwrap();
    let change = BucketChange { versioning: Some(Versioning::Enabled), ..BucketChange::default() };
    talk.say(Command::SetBucket { name: photos(), change }).await.unwrap();
    let first = store(&mut talk, "f", b"first").await;
    let last = store(&mut talk, "f", b"last").await;
    let CommandOutput::Upload(upload) = talk.say(begin("whole")).await.unwrap() else { panic!() };
    let (old, then, now) =
        (VersionSelector::Version(VersionId::At(first)), VersionSelector::AsOf(last), VersionSelector::Current);
    let open = |version| MasterRequest::Open {
        path: path("f"),
        version,
        condition: Condition::default(),
        range: GetRange::All,
    };
    let stat = |version| MasterRequest::Stat { path: path("f"), version, condition: Condition::default() };
    let whereabouts = |version| MasterRequest::LocateChunks { path: path("f"), version, offset: 0 };
    let write = |command| MasterRequest::Write { session: None, command };
    let copy = |from_version| {
        let none = Condition::default;
        let (from, to) = (path("f"), path("copy"));
        let (from_condition, condition) = (none(), none());
        write(Command::CopyFile(Box::new(CopyFile {
            from,
            from_version,
            from_condition,
            to,
            condition,
            attributes: None,
        })))
    };
    let part = |from_version| {
        write(Command::CopyPart {
            upload: MultipartRef { path: path("whole"), upload },
            number: 1,
            from: path("f"),
            from_version,
            from_condition: Condition::default(),
            range: None,
        })
    };
    let requests = [
        ("now", open(now)),
        ("stat now", stat(now)),
        ("where now", whereabouts(now)),
        ("copy now", copy(now)),
        ("part now", part(None)),
        ("old", open(old)),
        ("stat old", stat(old)),
        ("copy old", copy(old)),
        ("part old", part(Some(VersionId::At(first)))),
        ("then", open(then)),
        ("stat then", stat(then)),
        ("where then", whereabouts(then)),
        ("copy then", copy(then)),
        ("list", list("", None, ListAfter::Start, 9)),
        ("versions", versions("")),
        ("list then", list("", Some(last), ListAfter::Start, 9)),
        ("changes", changes("", 9)),
        ("events", events("", first, 9)),
        ("snapshots", MasterRequest::Snapshots { bucket: photos() }),
    ];
    let worker = key(&server, 1, everything(Rights { admin: false, ..Rights::ALL })).await;
    let all: Vec<&str> = requests.iter().map(|(name, _)| *name).collect();
    assert_eq!(let_in(&server, &worker, &requests).await, all);
    let without =
        |denied: &[&str]| -> Vec<&str> { all.iter().copied().filter(|name| !denied.contains(name)).collect() };
    let now = ["now", "stat now", "where now", "copy now", "part now"];
    let old = ["old", "stat old", "copy old", "part old"];
    let then = ["then", "stat then", "where then", "copy then"];
    let past = ["list then", "changes", "events", "snapshots"];
    for (action, resource, denied) in [
        ("s3:GetObject", "/*", [&now[..], &then].concat()),
        ("s3:GetObjectVersion", "/*", [&old[..], &then].concat()),
        ("s3:ListBucket", "", [&["list"][..], &past].concat()),
        ("s3:ListBucketVersions", "", [&["versions"][..], &past].concat()),
    ] {
        talk.say(policy(&[("Deny", r#""*""#, action, resource, "")])).await.unwrap();
        assert_eq!(let_in(&server, &worker, &requests).await, without(&denied), "{action}");
        // What is in the bucket could be seen in its fork.
        let fork = Command::ForkBucket {
            from: photos(),
            snapshot: None,
            name: BucketName::new("fork").unwrap(),
            tenant: TenantId(1),
        };
        assert_eq!(talk.say(fork).await, Err(MasterError::Denied), "{action}");
    }
    // A version that is named is that of the file that is read, also for a copy, and in a step of several.
    let one = format!(r#""StringEquals": {{"s3:VersionId": "{}"}}"#, VersionId::At(first));
    talk.say(policy(&[("Deny", r#""*""#, "s3:GetObjectVersion", "/*", &one)])).await.unwrap();
    assert_eq!(let_in(&server, &worker, &requests).await, without(&old));
    let rename = BatchItem::Rename {
        from: Key::new("f").unwrap(),
        to: Key::new("g").unwrap(),
        from_condition: Condition::default(),
        condition: Condition::default(),
    };
    let together = Command::AtomicBatch { bucket: photos(), changes: vec![rename] };
    talk.say(policy(&[("Deny", r#""*""#, "s3:GetObject", "/f", "")])).await.unwrap();
    assert_eq!(Talk::open(&server, worker).await.say(together).await, Err(MasterError::Denied));
    server.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn where_a_connection_comes_from_counts_at_every_door() {
    let folder = tempfile::tempdir().unwrap();
    let server = start(folder.path()).await;
    let mut talk = Talk::open(&server, admin()).await;
    talk.say(bucket("photos")).await.unwrap();
    store(&mut talk, "f", b"x").await;
    let worker = key(&server, 1, everything(Rights::ALL)).await;
    let Caller::Key(access) = &worker else { panic!() };
    let frames = MasterFrames(Arc::clone(&server));
    let open = MasterRequest::Open {
        path: path("f"),
        version: VersionSelector::Current,
        condition: Condition::default(),
        range: GetRange::All,
    };
    let peer = |address: &str, tls| Peer { address: address.parse().unwrap(), tls, tls_version: None };
    // On a connection of its own, and through a gateway, whose own connection says nothing.
    let both = async |from: Peer| {
        let mut may = Vec::new();
        let facts: Vec<(ConditionKey, String)> = from.facts();
        let asking = RequestContext { access: Some(access.clone()), action: None, owner: None, facts };
        let gateway = (Caller::Node(NodeId(1)), Some(Actor::Asking(Box::new(asking))), peer("192.0.2.1", true));
        for (caller, actor, connection) in [(worker.clone(), None, from), gateway] {
            let call = encode(&MasterCall { actor, request: open.clone() });
            let answer = frames.request(&caller, Some(connection), Service::Master, call.into()).await.unwrap();
            may.push(decode::<Result<MasterReply, MasterError>>(&answer).unwrap().is_ok());
        }
        may
    };
    for (condition, from, may) in [
        (r#""IpAddress": {"aws:SourceIp": "10.0.0.0/8"}"#, peer("10.1.2.3", true), false),
        (r#""IpAddress": {"aws:SourceIp": "10.0.0.0/8"}"#, peer("11.1.2.3", true), true),
        (r#""NotIpAddress": {"aws:SourceIp": "10.0.0.0/8"}"#, peer("10.1.2.3", true), true),
        (r#""Bool": {"aws:SecureTransport": "false"}"#, peer("10.1.2.3", false), false),
        (r#""Bool": {"aws:SecureTransport": "false"}"#, peer("10.1.2.3", true), true),
    ] {
        talk.say(policy(&[("Deny", r#""*""#, "s3:GetObject", "/*", condition)])).await.unwrap();
        assert_eq!(both(from).await, [may, may], "{condition} {from:?}");
    }
    // Nobody says for himself where he comes from.
    let asking = RequestContext { access: Some(access.clone()), action: None, owner: None, facts: Vec::new() };
    let call = MasterCall { actor: Some(Actor::Asking(Box::new(asking))), request: open };
    assert_eq!(server.call(&worker, call).await, Err(MasterError::Denied));
    server.stop().await;
}

/// A key that may only write or delete does not learn by trying what a file has.
#[tokio::test(flavor = "multi_thread")]
async fn conditions_tell_nothing_to_who_may_not_see_the_file() {
    let folder = tempfile::tempdir().unwrap();
    let server = start(folder.path()).await;
    let mut talk = Talk::open(&server, admin()).await;
    talk.say(bucket("photos")).await.unwrap();
    let CommandOutput::Committed(stored) = talk.say(commit(&path("in/offer"), b"secret")).await.unwrap() else {
        panic!()
    };
    let grant = |prefix: &str, rights| Grant { bucket: Some(photos()), prefix: prefix.to_owned(), rights };
    let (none, all) = (Rights::default(), Rights::ALL);
    let writes = Rights { write: true, delete: true, ..none };
    let blind = key(&server, 1, vec![grant("in", writes), grant("own", all)]).await;
    let lists = key(&server, 1, vec![grant("in", Rights { list: true, ..writes }), grant("own", all)]).await;
    talk.say(commit(&path("own/a"), b"a")).await.unwrap();

    let tag = |tag: &str| Some(ETagCondition::OneOf(vec![tag.to_owned()]));
    let guesses = [
        Condition { if_match: tag(&stored.tags.native()), ..Condition::default() },
        Condition { if_match: tag("other"), ..Condition::default() },
        Condition { if_none_match: tag("other"), ..Condition::default() },
        Condition { size: Some(6), ..Condition::default() },
    ];
    let changes = |condition: &Condition| {
        let offer = || Key::new("in/offer").unwrap();
        let Command::CommitFile(mut write) = commit(&path("in/offer"), b"x") else { panic!() };
        write.condition = condition.clone();
        let copy = BatchItem::Copy {
            from: path("own/a"),
            from_condition: Condition::default(),
            to: offer(),
            condition: condition.clone(),
        };
        let never = Condition { if_match: tag("never"), ..Condition::default() };
        // The last change fails, so that none is made.
        let last = BatchItem::Delete { key: Key::new("own/a").unwrap(), condition: never };
        [
            Command::CommitFile(write),
            Command::DeleteFiles { bucket: photos(), files: vec![(offer(), condition.clone())] },
            Command::AtomicBatch { bucket: photos(), changes: vec![copy, last] },
        ]
    };
    for condition in &guesses {
        for command in changes(condition) {
            let answer = Talk::open(&server, blind.clone()).await.say(command).await;
            assert_eq!(answer, Err(MasterError::Denied), "{condition:?}");
        }
    }
    let [write, delete, together] = changes(&guesses[1]);
    for command in [write, delete, together] {
        let answer = Talk::open(&server, lists.clone()).await.say(command).await;
        assert_ne!(answer, Err(MasterError::Denied), "a listing shows the same");
    }
    // That there is a file is no secret of its bytes.
    let once = Condition { if_none_match: Some(ETagCondition::Any), ..Condition::default() };
    let answer = Talk::open(&server, blind.clone()).await.say(changes(&once)[0].clone()).await;
    assert!(matches!(answer, Err(MasterError::Refused(_))), "{answer:?}");
    server.stop().await;
}

/// The operator's webhooks are called with the operator's tokens.
#[tokio::test(flavor = "multi_thread")]
async fn webhooks_are_for_tenants_whom_the_operator_gives_them() {
    let folder = tempfile::tempdir().unwrap();
    let server = start(folder.path()).await;
    let hook = WebhookName::new("hook").unwrap();
    let make = MasterRequest::SetWebhook { name: hook.clone(), url: "http://127.0.0.1:9/".to_owned(), token: None };
    ask(&server, &admin(), make).await.unwrap();
    let tell = |id: &str| {
        let rule = NotificationRule {
            id: id.to_owned(),
            webhook: hook.clone(),
            arn: "arn:cairn:sqs::hook:webhook".to_owned(),
            topic: false,
            events: vec!["s3:ObjectCreated:*".to_owned()],
            prefix: None,
            suffix: None,
        };
        Command::SetBucket {
            name: photos(),
            change: BucketChange { notifications: Some(vec![rule]), ..BucketChange::default() },
        }
    };
    let tenant = key(&server, 2, everything(Rights::ALL)).await;
    let mut talk = Talk::open(&server, tenant.clone()).await;
    talk.say(bucket("photos")).await.unwrap();
    assert!(matches!(talk.say(tell("a")).await, Err(MasterError::Refused(Refusal::Invalid(_)))));
    let operator = MasterRequest::CreateKey {
        name: "operator".to_owned(),
        given: None,
        cluster_admin: true,
        grants: everything(Rights::ALL),
        tenant: Some(TenantId(2)),
        expires_ms: None,
    };
    let MasterReply::NewKey { access, .. } = ask(&server, &admin(), operator).await.unwrap() else { panic!() };
    Talk::open(&server, Caller::Key(access.clone())).await.say(tell("a")).await.unwrap();
    ask(&server, &admin(), MasterRequest::DeleteKey { access }).await.unwrap();
    talk.say(tell("b")).await.unwrap();

    let named = MasterRequest::SetWebhook {
        name: hook.clone(),
        url: with_tenants("http://127.0.0.1:9/", &[TenantId(3)]),
        token: None,
    };
    ask(&server, &admin(), named).await.unwrap();
    for (tenant, name, may) in [(3, "videos", true), (4, "music", false)] {
        let tenant = key(&server, tenant, everything(Rights::ALL)).await;
        let mut talk = Talk::open(&server, tenant).await;
        talk.say(bucket(name)).await.unwrap();
        let Command::SetBucket { change, .. } = tell("a") else { panic!() };
        let told = talk.say(Command::SetBucket { name: BucketName::new(name).unwrap(), change }).await;
        assert_eq!(told.is_ok(), may, "{name}: {told:?}");
    }
    server.stop().await;
}
