//! What policies of buckets let and forbid, together with what keys are granted.

use super::{Talk, admin, ask, bucket, commit, key, read, start};
use cairn_common::bucket::{BucketChange, BucketSettings, Tags};
use cairn_common::file::Condition;
use cairn_common::ids::{NodeId, TenantId};
use cairn_common::name::{BucketName, FilePath};
use cairn_common::policy::{Action, ConditionKey};
use cairn_common::version::VersionSelector;
use cairn_common::wire::command::{Command, Grant, Rights};
use cairn_common::wire::master::{
    Actor, Caller, GetRange, Master as _, MasterCall, MasterError, MasterReply, MasterRequest, RequestContext,
};
use cairn_master::MasterServer;

/// A policy with statements of (effect, principal, action, resource below the bucket's name, condition).
pub(super) fn policy(statements: &[(&str, &str, &str, &str, &str)]) -> Command {
    let statements: Vec<String> = statements
        .iter()
        .map(|(effect, principal, action, resource, condition)| {
            format!(
                r#"{{"Effect": "{effect}", "Principal": {principal}, "Action": "{action}",
                    "Resource": "arn:aws:s3:::photos{resource}", "Condition": {{{condition}}}}}"#
            )
        })
        .collect();
    let policy = format!(r#"{{"Version": "2012-10-17", "Statement": [{}]}}"#, statements.join(","));
    Command::SetPolicy { bucket: BucketName::new("photos").unwrap(), policy: Some(policy) }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_policy_adds_to_what_grants_allow_and_takes_from_everybody() {
    let folder = tempfile::tempdir().unwrap();
    let server = start(folder.path()).await;
    let mut talk = Talk::open(&server, admin()).await;
    talk.say(bucket("photos")).await.unwrap();
    let path = FilePath::new("photos", "a/x").unwrap();
    talk.say(commit(&path, b"seen")).await.unwrap();
    let everywhere = |rights| vec![Grant { bucket: None, prefix: String::new(), rights }];
    let nothing = key(&server, 1, Vec::new()).await;
    let other = key(&server, 2, everywhere(Rights::ALL)).await;
    let bare = key(&server, 2, Vec::new()).await;
    let worker = key(&server, 1, everywhere(Rights { admin: false, ..Rights::ALL })).await;
    let gateway = Caller::Node(NodeId(1));
    let open = MasterRequest::Open {
        path: path.clone(),
        version: VersionSelector::Current,
        condition: Condition::default(),
        range: GetRange::All,
    };
    let nobody = async |facts: Vec<(ConditionKey, String)>, owner| {
        let asking = RequestContext { access: None, action: Some(Action::GetObject), owner, facts };
        let call = MasterCall { actor: Some(Actor::Asking(Box::new(asking))), request: open.clone() };
        server.call(&gateway, call).await.map(drop)
    };

    // Each row: statements; and whether a key of the tenant without grants, another tenant's, one of that without grants, a key of the
    // tenant with grants, and nobody may read.
    let allow = "Allow";
    let all = r#""*""#;
    for (statements, wanted) in [
        (vec![], [false, false, false, true, false]),
        (vec![(allow, all, "s3:GetObject", "/*", "")], [true, true, false, true, true]),
        (vec![(allow, r#"{"AWS": "2"}"#, "s3:*", "/a/*", "")], [false, true, false, true, false]),
        (vec![(allow, r#"{"AWS": "1"}"#, "s3:*", "/a/*", "")], [true, false, false, true, false]),
        (vec![(allow, all, "s3:GetObject", "/b/*", "")], [false, false, false, true, false]),
        (vec![(allow, all, "s3:PutObject", "/*", "")], [false, false, false, true, false]),
        (
            vec![(allow, all, "s3:GetObject", "/*", ""), ("Deny", r#"{"AWS": "1"}"#, "s3:GetObject", "/*", "")],
            [false, true, false, false, true],
        ),
        (vec![("Deny", all, "s3:*", "/*", "")], [false; 5]),
        // What is not known about a request is not as it must be.
        (
            vec![(allow, all, "s3:GetObject", "/*", r#""StringEquals": {"aws:Referer": "r"}"#)],
            [false, false, false, true, false],
        ),
    ] {
        match statements.as_slice() {
            [] => {}
            some => drop(talk.say(policy(some)).await.unwrap()),
        }
        let mut found = Vec::new();
        for who in [&nothing, &other, &bare, &worker] {
            found.push(read(&server, who, &path).await.is_ok());
        }
        found.push(nobody(Vec::new(), None).await.is_ok());
        assert_eq!(found, wanted, "{statements:?}");
    }
    assert_eq!(nobody(vec![(ConditionKey::Referer, "r".to_owned())], None).await, Ok(()));
    let of_another = nobody(vec![(ConditionKey::Referer, "r".to_owned())], Some(TenantId(2))).await;
    assert_eq!(of_another, Err(MasterError::Denied), "not its owner");

    // No policy locks out who administers the tenant; others it does.
    talk.say(policy(&[("Deny", all, "s3:*", "*", "")])).await.unwrap();
    let get = MasterRequest::Policy { bucket: path.bucket.clone() };
    assert!(matches!(ask(&server, &admin(), get.clone()).await, Ok(MasterReply::Policy(Some(_)))));
    assert_eq!(ask(&server, &worker, get).await, Err(MasterError::Denied));
    assert_eq!(read(&server, &admin(), &path).await, Err(MasterError::Denied));
    talk.say(Command::SetPolicy { bucket: path.bucket.clone(), policy: None }).await.unwrap();
    assert!(read(&server, &admin(), &path).await.is_ok());
    server.stop().await;
}

/// Writes files below `prefix`, one after the other, until a policy forbids it.
async fn write_until_denied(server: &MasterServer, prefix: String) {
    let mut talk = Talk::open(server, admin()).await;
    for n in 0.. {
        let write = commit(&FilePath::new("photos", format!("{prefix}/{n}")).unwrap(), b"x");
        let mut answer = talk.say(write.clone()).await;
        while let Err(MasterError::Unavailable(_)) = answer {
            answer = talk.repeat(write.clone()).await;
        }
        match answer {
            Ok(_) => {}
            Err(MasterError::Denied) => return,
            Err(error) => panic!("{error}"),
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn nothing_is_written_behind_a_policy_that_forbids_it() {
    let folder = tempfile::tempdir().unwrap();
    let server = start(folder.path()).await;
    let mut talk = Talk::open(&server, admin()).await;
    talk.say(bucket("photos")).await.unwrap();
    let name = BucketName::new("photos").unwrap();
    let files = async || {
        let look = MasterRequest::Bucket { name: name.clone() };
        let MasterReply::Bucket(info) = ask(&server, &admin(), look).await.unwrap() else { panic!() };
        info.usage.files
    };
    for round in 0..10 {
        let writers = (0..32).map(|writer| write_until_denied(&server, format!("{round}/{writer}")));
        let forbid = async {
            // In the midst of their writes.
            for n in 0..5 {
                talk.say(commit(&FilePath::new("photos", format!("{round}/{n}")).unwrap(), b"x")).await.unwrap();
            }
            talk.say(policy(&[("Deny", r#""*""#, "s3:PutObject", "/*", "")])).await.unwrap();
            files().await
        };
        let (_, when_forbidden) = tokio::join!(futures::future::join_all(writers), forbid);
        assert_eq!(files().await, when_forbidden, "a write that was judged before landed after it");
        talk.say(Command::SetPolicy { bucket: name.clone(), policy: None }).await.unwrap();
    }
    server.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn another_tenant_writes_where_a_policy_lets_it_and_learns_nothing_else() {
    let folder = tempfile::tempdir().unwrap();
    let server = start(folder.path()).await;
    let mut talk = Talk::open(&server, admin()).await;
    talk.say(bucket("photos")).await.unwrap();
    let tags = Tags::from([("team".to_owned(), "blue".to_owned())]);
    let change = BucketChange { tags: Some(tags), ..BucketChange::default() };
    let name = BucketName::new("photos").unwrap();
    talk.say(Command::SetBucket { name: name.clone(), change }).await.unwrap();
    let everywhere = vec![Grant { bucket: None, prefix: String::new(), rights: Rights::ALL }];
    let other = key(&server, 2, everywhere).await;
    let mut stranger = Talk::open(&server, other.clone()).await;
    let (inside, outside) = (FilePath::new("photos", "drop/x").unwrap(), FilePath::new("photos", "x").unwrap());
    assert_eq!(stranger.say(commit(&inside, b"1")).await, Err(MasterError::Denied));
    let two = r#"{"AWS": "arn:aws:iam::2:root"}"#;
    let statements = [("Allow", two, "s3:PutObject", "/drop/*", ""), ("Allow", two, "s3:ListBucket", "", "")];
    talk.say(policy(&statements)).await.unwrap();
    stranger.say(commit(&inside, b"1")).await.unwrap();
    assert_eq!(stranger.say(commit(&outside, b"1")).await, Err(MasterError::Denied));
    assert_eq!(read(&server, &other, &inside).await, Err(MasterError::Denied));
    assert_eq!(read(&server, &admin(), &inside).await.unwrap(), b"1");
    let look = MasterRequest::Bucket { name: name.clone() };
    let MasterReply::Bucket(info) = ask(&server, &other, look).await.unwrap() else { panic!() };
    assert_eq!(info.settings, BucketSettings::default(), "settings are for the bucket's own tenant");
    assert_eq!(info.usage.visible(), None, "a number that is not known is no zero");
    server.stop().await;
}
