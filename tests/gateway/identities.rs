//! Users, roles, and limited and temporary keys: what they may do on every path, and when they stop.

use crate::support::http::Request;
use crate::support::sign::Signer;
use crate::support::{ACCESS, TestGateway, TestKey, bucket};
use cairn_client::Client;
use cairn_common::bucket::BucketChange;
use cairn_common::error::ErrorKind;
use cairn_common::iam::EntityKind::{Group, Provider, Role, User};
use cairn_common::iam::{
    Assume, ClusterRights, Edit, GatewayRequest, GroupRule, IamChange, IamId, IamReply, IamRequest, IssuedKey,
    KeyUpdate, NewKey, OpenId, Protocol, ProviderSettings, SecretText, SessionTerms, SignIn, SignInFor, session_token,
};
use cairn_common::ids::NodeId;
use cairn_common::name::{FilePath, SnapshotName};
use cairn_common::seam::Clock as _;
use cairn_common::wire::Extensible;
use cairn_common::wire::master::{Call as _, Caller, MasterError, call};
use serde_json::{Value, json};
use std::time::Duration;

const HOUR: Duration = Duration::from_secs(3600);

fn text(statements: Value) -> String {
    json!({ "Version": "2012-10-17", "Statement": statements }).to_string()
}

fn on(effect: &str, action: &str, resource: &str) -> Value {
    json!({ "Effect": effect, "Action": action, "Resource": if resource == "*" { "*".to_owned() } else { format!("arn:aws:s3:::{resource}") } })
}

fn inline(statements: Value) -> Edit {
    Edit::PutInline("own".to_owned(), text(statements))
}

fn signer(key: &IssuedKey) -> Signer {
    Signer::of(&key.access, key.secret.plain())
}

async fn key_of(by: &Client, user: &str, limit: Option<Value>) -> Result<Signer, ErrorKind> {
    let new = NewKey { user: Some(user.to_owned()), limit: limit.map(text), ..NewKey::default() };
    by.iam(None).create_key(new).await.map(|key| signer(&key)).map_err(|error| error.kind())
}

async fn user(gateway: &TestGateway, name: &str, edits: Vec<Edit>) -> Signer {
    gateway.admin.iam(None).create(User.named(name), edits).await.unwrap();
    key_of(&gateway.admin, name, None).await.unwrap()
}

async fn role(gateway: &TestGateway, trusted: &str, statements: Value) {
    let trust = text(
        json!({ "Effect": "Allow", "Action": "sts:AssumeRole", "Principal": { "AWS": format!("arn:aws:iam::1:{trusted}") } }),
    );
    gateway.admin.iam(None).create(Role.named("job"), vec![Edit::Trust(trust), inline(statements)]).await.unwrap();
}

async fn assume(by: &Client) -> Result<IssuedKey, ErrorKind> {
    let assume = Assume {
        tenant: None,
        role: "job".to_owned(),
        session: "s".to_owned(),
        external_id: None,
        terms: SessionTerms::default(),
    };
    by.assume_role(assume).await.map_err(|error| error.kind())
}

async fn s3(gateway: &TestGateway, key: &Signer, request: Request) -> u16 {
    let token = if key.access.starts_with("TK") { session_token(&key.secret) } else { String::new() };
    gateway.s3_as(key, request.with("x-amz-security-token", token)).await.status
}

/// Whether a key reads a file: the same by S3 and by the HTTP API.
async fn reads(gateway: &TestGateway, key: &Signer, file: &str) -> bool {
    let by_s3 = s3(gateway, key, Request::new("GET", &format!("/bucket/{file}"))).await == 200;
    let by_api = gateway.api_as(key, Request::new("GET", &format!("/v1/objects/bucket/{file}"))).await.status == 200;
    assert_eq!(by_s3, by_api, "{file}");
    by_s3
}

async fn with_files(files: &[&str]) -> TestGateway {
    let gateway = TestGateway::with_bucket().await;
    for file in files {
        assert_eq!(gateway.s3(Request::new("PUT", &format!("/bucket/{file}")).body("x")).await.status, 200);
    }
    gateway
}

#[tokio::test]
async fn every_kind_of_caller_has_the_rights_of_its_policy_at_every_interface() {
    let gateway = with_files(&["own/a", "other/a"]).await;
    let listing = json!({ "Effect": "Allow", "Action": "s3:ListBucket", "Resource": "*", "Condition": { "StringLike": { "s3:prefix": "own/*" } } });
    let policy = json!([on("Allow", "s3:*Object", "bucket/own/*"), listing]);
    let iam = gateway.admin.iam(None);
    iam.create(Group.named("staff"), vec![inline(policy.clone())]).await.unwrap();
    let (ann, member) = (
        user(&gateway, "ann", vec![inline(policy.clone())]).await,
        user(&gateway, "bob", vec![Edit::Join("staff".to_owned())]).await,
    );
    user(&gateway, "eve", vec![Edit::Attach("AdministratorAccess".to_owned())]).await;
    role(&gateway, "user/ann", policy.clone()).await;
    let session = gateway
        .admin
        .temporary_key(SessionTerms { limit: Some(text(policy.clone())), ..SessionTerms::default() })
        .await
        .unwrap();
    let of_role = assume(&gateway.client_of(&ann).await).await.unwrap();
    for key in
        [ann, member, key_of(&gateway.admin, "eve", Some(policy)).await.unwrap(), signer(&session), signer(&of_role)]
    {
        let client = gateway.client_of(&key).await;
        for (folder, may) in [("own", true), ("other", false)] {
            let by_s3 = |method, target: String| s3(&gateway, &key, Request::new(method, &target));
            let by_api = async |method, target: String| {
                gateway.api_as(&key, Request::new(method, &format!("/v1/objects{target}"))).await.status
            };
            let statuses = [
                by_s3("GET", format!("/bucket/{folder}/a")).await,
                by_s3("PUT", format!("/bucket/{folder}/b")).await,
                by_s3("GET", format!("/bucket?prefix={folder}%2F")).await,
                by_s3("DELETE", format!("/bucket/{folder}/b")).await,
                by_api("GET", format!("/bucket/{folder}/a")).await,
                by_api("PUT", format!("/bucket/{folder}/b")).await,
                by_api("GET", format!("/bucket?list&prefix={folder}/")).await,
                by_api("DELETE", format!("/bucket/{folder}/b")).await,
            ];
            assert!(
                statuses.iter().all(|status| if may { *status < 300 } else { *status == 403 }),
                "{key:?} {folder}: {statuses:?}"
            );
            assert_eq!(by_s3("HEAD", format!("/bucket/{folder}/none")).await, if may { 404 } else { 403 });
            let path = FilePath::new("bucket", format!("{folder}/a")).unwrap();
            assert_eq!(client.stat(&path, Default::default()).await.is_ok(), may);
        }
        assert_eq!(client.buckets().await.unwrap().len(), 1);
        assert!(client.create_bucket(&bucket("more"), None).await.is_err() && client.status().await.is_err());
    }
}

#[tokio::test]
async fn a_denied_reader_gets_nothing_by_a_public_prefix_a_copy_a_share_a_fork_or_the_history() {
    let gateway = with_files(&["pay/a", "open/a"]).await;
    let public = BucketChange { public: Some(vec![String::new()]), ..BucketChange::default() };
    gateway.admin.set_bucket(&bucket("bucket"), public).await.unwrap();
    let snapshot = SnapshotName::new("then").unwrap();
    gateway.admin.make_snapshot(&bucket("bucket"), &snapshot).await.unwrap();
    let all = Edit::Attach("AdministratorAccess".to_owned());
    let denied = user(&gateway, "ann", vec![all.clone(), inline(on("Deny", "s3:GetObject", "bucket/pay/*"))]).await;
    for (key, may) in [(denied, false), (user(&gateway, "bob", vec![all]).await, true)] {
        assert!(reads(&gateway, &key, "open/a").await);
        let (client, fork) = (gateway.client_of(&key).await, bucket("fork"));
        let ways = [
            reads(&gateway, &key, "pay/a").await,
            s3(&gateway, &key, Request::new("PUT", "/bucket/mine").with("x-amz-copy-source", "bucket/pay/a")).await
                == 200,
            gateway.api_as(&key, Request::new("GET", "/v1/objects/bucket/pay/a?at=then")).await.status == 200,
            gateway
                .api_as(&key, Request::new("POST", "/v1/shares").json(json!({ "bucket": "bucket", "key": "pay/a" })))
                .await
                .status
                < 300,
            client.fork_bucket(&bucket("bucket"), Some(&snapshot), &fork).await.is_ok(),
        ];
        assert_eq!(ways, [may; 5]);
    }
}

#[tokio::test]
async fn what_takes_a_right_away_holds_at_the_next_request_also_for_keys_that_came_from_it() {
    let gateway = with_files(&["a"]).await;
    let iam = gateway.admin.iam(None);
    iam.create(Group.named("barred"), vec![inline(on("Deny", "s3:*", "*"))]).await.unwrap();
    let ann = user(&gateway, "ann", vec![Edit::Attach("readwrite".to_owned())]).await;
    role(&gateway, "user/ann", on("Allow", "s3:*", "*")).await;
    let client = gateway.client_of(&ann).await;
    let keys = [
        ann.clone(),
        signer(&client.temporary_key(SessionTerms::default()).await.unwrap()),
        signer(&assume(&client).await.unwrap()),
    ];
    // The gateway's time stands still, so it goes on knowing all three keys.
    let working = async || {
        [
            reads(&gateway, &keys[0], "a").await,
            reads(&gateway, &keys[1], "a").await,
            reads(&gateway, &keys[2], "a").await,
        ]
    };
    let edit = |target, edit| IamChange::Edit(target, vec![edit]);
    let disable_key = |disabled| {
        IamChange::UpdateKey(KeyUpdate { access: ann.access.clone(), disabled: Some(disabled), ..KeyUpdate::default() })
    };
    for (change, expected) in [
        (edit(User.named("ann"), Edit::Disable(false)), [true; 3]),
        (edit(User.named("ann"), Edit::Join("barred".to_owned())), [false, false, true]),
        (edit(Group.named("barred"), Edit::Disable(true)), [false, false, true]),
        (edit(User.named("ann"), Edit::Leave("barred".to_owned())), [true; 3]),
        (disable_key(true), [false; 3]),
        (disable_key(false), [true; 3]),
        (edit(User.named("ann"), Edit::Disable(true)), [false; 3]),
        (edit(User.named("ann"), Edit::Disable(false)), [true; 3]),
        (IamChange::Purge(Role.named("job")), [true, true, false]),
        (IamChange::Purge(User.named("ann")), [false; 3]),
        (IamChange::Create(User.named("ann"), vec![Edit::Attach("readwrite".to_owned())]), [false; 3]),
    ] {
        iam.change(change.clone()).await.unwrap();
        assert_eq!(working().await, expected, "{change:?}");
    }
}

#[tokio::test]
async fn a_temporary_key_needs_its_token_ends_by_itself_and_cannot_get_past_its_end() {
    let gateway = with_files(&["a"]).await;
    role(&gateway, &format!("user/{ACCESS}"), on("Allow", "*", "*")).await;
    let issued =
        gateway.admin.temporary_key(SessionTerms { seconds: Some(900), ..SessionTerms::default() }).await.unwrap();
    let (key, client) = (signer(&issued), gateway.client_of(&signer(&issued)).await);
    assert_eq!(gateway.s3_as(&key, Request::new("GET", "/bucket/a")).await.code(), "InvalidToken");
    assert!(reads(&gateway, &key, "a").await);
    assert!(client.temporary_key(SessionTerms::default()).await.is_err() && client.keys().await.is_err());
    assert!(client.iam(None).create_key(NewKey::default()).await.is_err());
    let of_role = assume(&client).await.unwrap();
    assert_eq!(of_role.expires, issued.expires);
    let widening = gateway
        .client_of(&signer(&of_role))
        .await
        .iam(None)
        .edit(Role.named("job"), vec![Edit::MaxSession(43_200)])
        .await;
    assert_eq!(widening.unwrap_err().kind(), ErrorKind::Denied);
    assert_eq!(gateway.admin.keys().await.unwrap().len(), 1, "temporary keys are not listed");
    gateway.advance(HOUR / 4);
    let late = Request::new("GET", "/bucket/a").with("x-amz-security-token", session_token(&key.secret));
    assert_eq!(gateway.s3_as(&key, late).await.code(), "ExpiredToken");
    gateway
        .advance_until("expired keys are removed", async || {
            gateway.admin.iam(None).account(true).await.unwrap().1.keys == 0
        })
        .await;
}

#[tokio::test]
async fn managing_identities_never_leads_to_rights_on_the_cluster() {
    let gateway = TestGateway::start().await;
    let (iam, admin) = (gateway.admin.iam(None), Edit::Cluster(ClusterRights::Admin));
    iam.create(Group.named("admins"), vec![admin.clone()]).await.unwrap();
    let boss = user(&gateway, "boss", vec![Edit::Join("admins".to_owned())]).await;
    assert!(gateway.client_of(&boss).await.keys().await.is_ok());
    let eve =
        gateway.client_of(&user(&gateway, "eve", vec![Edit::Attach("AdministratorAccess".to_owned())]).await).await;
    let secret = Some(SecretText::Plain("known-to-eve".to_owned()));
    let take_over = |access: &str| {
        IamChange::UpdateKey(KeyUpdate { access: access.to_owned(), secret: secret.clone(), ..KeyUpdate::default() })
    };
    for change in [
        IamChange::Edit(User.named("eve"), vec![admin.clone()]),
        IamChange::Edit(User.named("eve"), vec![Edit::Join("admins".to_owned())]),
        IamChange::Create(User.named("new"), vec![Edit::Join("admins".to_owned())]),
        IamChange::Edit(Group.named("admins"), vec![Edit::Rename("staff".to_owned())]),
        IamChange::Purge(User.named("boss")),
        take_over(&boss.access),
        take_over(ACCESS),
    ] {
        assert_eq!(eve.iam(None).change(change.clone()).await.unwrap_err().kind(), ErrorKind::Denied, "{change:?}");
    }
    assert_eq!(key_of(&eve, "boss", None).await.unwrap_err(), ErrorKind::Denied);
    // Keys whose secrets she knows stay without such rights when their user gets them.
    let own = user(&gateway, "bob", Vec::new()).await;
    let planted = key_of(&eve, "bob", None).await.unwrap();
    eve.iam(None).change(take_over(&own.access)).await.unwrap();
    iam.edit(User.named("bob"), vec![admin]).await.unwrap();
    for key in [planted, own] {
        assert!(gateway.client_of(&key).await.keys().await.is_err());
    }
    let disable = KeyUpdate { access: ACCESS.to_owned(), disabled: Some(true), ..KeyUpdate::default() };
    assert!(iam.change(IamChange::UpdateKey(disable)).await.unwrap_err().to_string().contains("last one"));
    let ordinary = gateway.client_of(&gateway.add_key(TestKey::new("AKALL").grant("*=all")).await).await;
    assert_eq!(ordinary.iam(None).create(User.named("new"), Vec::new()).await.unwrap_err().kind(), ErrorKind::Denied);
}

#[tokio::test]
async fn a_new_secret_ends_what_was_got_with_the_old_one_and_a_key_that_expires_makes_none_that_lasts() {
    let gateway = with_files(&["a"]).await;
    let iam = gateway.admin.iam(None);
    let policies = ["readwrite", "ManageOwnKeys"].map(|name| Edit::Attach(name.to_owned()));
    iam.create(User.named("ann"), policies.into()).await.unwrap();
    let end_ms = gateway.clock.wall_ms() + 86_400_000;
    let ann = iam
        .create_key(NewKey { user: Some("ann".to_owned()), expires_ms: Some(end_ms), ..NewKey::default() })
        .await
        .unwrap();
    let client = gateway.client_of(&signer(&ann)).await;
    assert_eq!(client.iam(None).create_key(NewKey::default()).await.unwrap().expires, ann.expires);
    let update = || KeyUpdate { access: ann.access.clone(), ..KeyUpdate::default() };
    assert!(
        client.iam(None).change(IamChange::UpdateKey(KeyUpdate { expires_ms: Some(0), ..update() })).await.is_err()
    );
    let session = signer(&client.temporary_key(SessionTerms::default()).await.unwrap());
    for (secret, works) in [(ann.secret.clone(), true), (SecretText::Plain("another-secret".to_owned()), false)] {
        client.iam(None).change(IamChange::UpdateKey(KeyUpdate { secret: Some(secret), ..update() })).await.unwrap();
        assert_eq!(reads(&gateway, &session, "a").await, works);
    }
}

#[tokio::test]
async fn writes_go_on_while_policies_change() {
    let gateway = with_files(&[]).await;
    let ann = user(&gateway, "ann", vec![Edit::Attach("readwrite".to_owned())]).await;
    let changes = async {
        for number in 0..u64::MAX {
            let edit = inline(on("Deny", "s3:*", &format!("other-{number}/*")));
            gateway.admin.iam(None).edit(User.named("ann"), vec![edit]).await.unwrap();
        }
    };
    let writes = async {
        for number in 0..30 {
            assert_eq!(s3(&gateway, &ann, Request::new("PUT", &format!("/bucket/{number}")).body("x")).await, 200);
        }
    };
    tokio::select! {
        () = changes => unreachable!("the changes have no end"),
        () = writes => {}
    }
}

async fn sign_in(
    gateway: &TestGateway,
    provider: IamId,
    (subject, name): (&str, &str),
    group: &str,
) -> Result<Signer, MasterError> {
    let (subject, name, claims) =
        (subject.to_owned(), name.to_owned(), [("groups".to_owned(), vec![group.to_owned()])].into());
    let sign_in =
        SignIn { provider, subject, name, claims, purpose: SignInFor::Key(SessionTerms::default()), address: None };
    let request = call::Iam(Box::new(Extensible(IamRequest::Gateway(GatewayRequest::SignIn(sign_in)))));
    let IamReply::Key(key) = request.send(gateway.master.as_ref(), &Caller::Node(NodeId(1))).await? else { panic!() };
    Ok(signer(&key))
}

#[tokio::test]
async fn the_keys_of_a_person_follow_the_provider_and_stop_thirty_days_after_the_last_sign_in() {
    let gateway = with_files(&["a"]).await;
    let iam = gateway.admin.iam(None);
    iam.create(Group.named("staff"), vec![Edit::Attach("readwrite".to_owned())]).await.unwrap();
    let settings = |issuer: &str| {
        let rules =
            vec![GroupRule { claim: "groups".to_owned(), value: "employees".to_owned(), group: "staff".to_owned() }];
        let protocol = Protocol::OpenId(OpenId { issuer: issuer.to_owned(), ..OpenId::default() });
        vec![Edit::Settings(Box::new(ProviderSettings { protocol, ca: None, rules }))]
    };
    let provider = iam.create(Provider.named("id"), settings("http://127.0.0.1:1")).await.unwrap().entity.name.id;
    assert_eq!(sign_in(&gateway, provider, ("1", "ann"), "guests").await.unwrap_err().kind(), ErrorKind::Denied);
    assert!(reads(&gateway, &sign_in(&gateway, provider, ("1", "ann"), "employees").await.unwrap(), "a").await);
    assert_eq!(sign_in(&gateway, provider, ("2", "Ann"), "employees").await.unwrap_err().kind(), ErrorKind::Conflict);
    let key = key_of(&gateway.admin, "ann", None).await.unwrap();
    iam.edit(Provider.named("id"), settings("http://127.0.0.1:2")).await.unwrap();
    assert!(reads(&gateway, &key, "a").await, "a moved issuer orphans no key");
    assert!(sign_in(&gateway, provider, ("1", "ann"), "guests").await.is_err() && !reads(&gateway, &key, "a").await);
    sign_in(&gateway, provider, ("1", "renamed"), "employees").await.unwrap();
    gateway.advance(HOUR * 24 * 29);
    assert!(reads(&gateway, &key, "a").await);
    gateway.advance(HOUR * 25);
    assert!(!reads(&gateway, &key, "a").await);
    sign_in(&gateway, provider, ("1", "ann"), "employees").await.unwrap();
    assert!(reads(&gateway, &key, "a").await);
}

#[tokio::test]
async fn a_policy_can_demand_a_condition_on_writes_and_limit_the_age_of_links() {
    let gateway = with_files(&["a"]).await;
    let deny = |action, condition| json!({ "Effect": "Deny", "Principal": "*", "Action": action, "Resource": "*", "Condition": condition });
    let unconditional = json!({ "Null": { "s3:if-none-match": true }, "Bool": { "s3:ObjectCreationOperation": true } });
    let policy = json!([
        deny("s3:PutObject", unconditional),
        deny("s3:GetObject", json!({ "NumericGreaterThan": { "s3:signatureAge": 600_000 } }))
    ]);
    gateway.admin.set_policy(&bucket("bucket"), Some(text(policy))).await.unwrap();
    assert_eq!(gateway.s3(Request::new("PUT", "/bucket/b")).await.status, 403);
    assert_eq!(gateway.api(Request::new("PUT", "/v1/objects/bucket/b")).await.status, 403);
    assert_eq!(gateway.s3(Request::new("PUT", "/bucket/b").with("if-none-match", "*")).await.status, 200);
    for tag in ["\"other\"", "\"*\""] {
        assert_eq!(
            gateway.api(Request::new("PUT", "/v1/objects/bucket/b").with("if-none-match", tag)).await.status,
            403
        );
    }
    assert_eq!(gateway.s3(Request::new("POST", "/bucket/c?uploads")).await.status, 200);
    // An empty resumable upload ends at once.
    let resumable =
        || Request::new("POST", "/v1/uploads/bucket/d").with("tus-resumable", "1.0.0").with("upload-length", "0");
    assert_eq!(gateway.api(resumable()).await.status, 403);
    let ended = gateway.api(resumable().with("if-none-match", "*")).await;
    assert_eq!(ended.status, 201);
    let head = Request::new("HEAD", ended.header("location")).with("tus-resumable", "1.0.0");
    assert_eq!(gateway.api(head).await.status, 200);
    let link = Signer::default().presign("GET", "/bucket/a", gateway.s3, 3600);
    assert_eq!(link.send(gateway.s3).await.status, 200);
    gateway.advance(HOUR / 4);
    assert_eq!(link.send(gateway.s3).await.status, 403);
}
