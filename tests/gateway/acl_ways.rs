//! Every way in which an object gets an ACL or an owner, under every rule that forbids it, now and in the past.

use crate::acls::enable_acls;
use crate::forms::post_fields;
use crate::support::http::{Answer, Request};
use crate::support::sign::Signer;
use crate::support::{TestGateway, TestKey, bucket};
use cairn_client::{Client, PutOptions};
use cairn_common::file::Condition;
use cairn_common::ids::{Stamp, TenantId};
use cairn_common::name::FilePath;
use cairn_common::system_attributes::SystemAttributes;
use cairn_common::version::VersionSelector;
use cairn_common::wire::command::Origin;
use serde_json::{Value, json};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Way {
    Put,
    Form,
    Multipart,
    Copy,
    Library,
    Import,
    Rename,
    Move,
    Batch,
    Restore,
    Undo,
}

/// Those that ask for the ACL.
const GIVING: [Way; 6] = [Way::Put, Way::Form, Way::Multipart, Way::Copy, Way::Library, Way::Import];
/// Those that take it along.
const CARRYING: [Way; 5] = [Way::Rename, Way::Move, Way::Batch, Way::Restore, Way::Undo];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Outcome {
    Public,
    Refused,
    /// Stored without the ACL, and the answer says so.
    MadePrivate,
}

pub(crate) fn path(key: &str) -> FilePath {
    FilePath::new("bucket", key).unwrap()
}

fn request(method: &str, target: &str) -> Request {
    Request::new(method, &format!("/bucket/{target}"))
}

fn public(request: Request) -> Request {
    request.with("x-amz-acl", "public-read")
}

#[track_caller]
fn must(answer: impl Future<Output = Answer>) -> impl Future<Output = Answer> {
    let at = std::panic::Location::caller();
    async move {
        let answer = answer.await;
        assert!(answer.status < 300, "{at}: {} {}", answer.status, answer.text());
        answer
    }
}

pub(crate) async fn set_policy(gateway: &TestGateway, statements: Value) {
    let policy = json!({"Version": "2012-10-17", "Statement": statements}).to_string();
    must(gateway.s3(Request::new("PUT", "/bucket?policy").body(policy))).await;
}

/// Begins an upload and sends its one part; returns the request that completes it.
pub(crate) async fn upload(gateway: &TestGateway, key: &Signer, begin: Request, name: &str) -> Request {
    let begun = must(gateway.s3_as(key, begin)).await.text();
    let id = begun.split("<UploadId>").nth(1).unwrap().split('<').next().unwrap();
    let part =
        must(gateway.s3_as(key, request("PUT", &format!("{name}?partNumber=1&uploadId={id}")).body("data"))).await;
    let part = format!("<Part><PartNumber>1</PartNumber><ETag>{}</ETag></Part>", part.header("etag"));
    request("POST", &format!("{name}?uploadId={id}"))
        .body(format!("<CompleteMultipartUpload>{part}</CompleteMultipartUpload>"))
}

/// What a way needs from the time before the rule.
enum Prepared {
    Nothing,
    Upload(Request),
    Deleted(Stamp),
}

impl Way {
    fn target(self) -> String {
        format!("to/{self:?}")
    }

    fn source(self) -> String {
        format!("from/{self:?}")
    }

    async fn prepare(self, gateway: &TestGateway) -> Prepared {
        let to = self.target();
        match self {
            Way::Put | Way::Form | Way::Library | Way::Import => Prepared::Nothing,
            Way::Multipart => {
                let begin = public(request("POST", &format!("{to}?uploads")));
                Prepared::Upload(upload(gateway, &Signer::default(), begin, &to).await)
            }
            Way::Copy | Way::Rename | Way::Move | Way::Batch => {
                must(gateway.s3(public(request("PUT", &self.source())).body("data"))).await;
                Prepared::Nothing
            }
            Way::Restore | Way::Undo => {
                must(gateway.s3(public(request("PUT", &to)).body("data"))).await;
                let stamp = gateway.stored(&to).await.unwrap().stamp;
                must(gateway.s3(request("DELETE", &to))).await;
                Prepared::Deleted(stamp)
            }
        }
    }

    /// `None`: it is refused. Otherwise whether the answer says that the object was made private.
    async fn finish(self, gateway: &TestGateway, prepared: Prepared) -> Option<bool> {
        let (from, to) = (self.source(), self.target());
        let api = |query: &str, from: &str| {
            let body = json!({"from": format!("bucket/{from}")}).to_string();
            gateway.api(Request::new("POST", &format!("/v1/objects/bucket/{to}?{query}")).body(body))
        };
        let put = async |client: Client| {
            let mut system = SystemAttributes::default();
            system.set_acl("owner=full *=read".parse().unwrap());
            let client = client.with_system_attributes(system);
            client.put(&path(&to), &b"data"[..], PutOptions::default()).await.ok().map(|_| false)
        };
        let answer = match (self, prepared) {
            (Way::Put, _) => gateway.s3(public(request("PUT", &to)).body("data")).await,
            (Way::Form, _) => post_fields(gateway, &Signer::default(), &to, &[("acl", "public-read")]).await,
            (_, Prepared::Upload(complete)) => gateway.s3(complete).await,
            (Way::Copy, _) => {
                gateway.s3(public(request("PUT", &to)).with("x-amz-copy-source", format!("bucket/{from}"))).await
            }
            (Way::Library, _) => return put(gateway.admin.clone()).await,
            (Way::Import, _) => {
                return put(gateway.admin.importing(Origin { modified_ms: 1, etag: None, is_fetched: false })).await;
            }
            (Way::Rename, _) => {
                gateway.s3(request("PUT", &format!("{to}?renameObject")).with("x-amz-rename-source", from)).await
            }
            (Way::Move, _) => api("move", &from).await,
            (Way::Batch, _) => {
                let body = json!({"changes": [{"rename": {"from": from, "to": to}}]}).to_string();
                let answer = must(gateway.api(Request::new("POST", "/v1/buckets/bucket/commit").body(body))).await;
                return Some(serde_json::from_str::<Value>(&answer.text()).unwrap()["made_private"] == json!([to]));
            }
            (Way::Restore, Prepared::Deleted(at)) => api(&format!("copy&at={}", at.0), &to).await,
            (Way::Undo, Prepared::Deleted(at)) => {
                let is_told = Arc::new(AtomicBool::new(false));
                let told = Arc::clone(&is_told);
                let client = gateway.admin.noting_private(move |_| told.store(true, Ordering::Relaxed));
                let (client, file) = (client.taking_back_to(at).as_of(at), path(&to));
                client.copy(&file, Condition::default(), &file, Condition::default(), None).await.ok()?;
                return Some(is_told.load(Ordering::Relaxed));
            }
            _ => unreachable!("it was prepared"),
        };
        assert!(answer.status < 300 || answer.status == 403, "{self:?}: {} {}", answer.status, answer.text());
        (answer.status < 300).then(|| answer.find("x-made-private").is_some())
    }
}

/// Tries every way after `rule` has come into force, and checks who reads the object now and after it is deleted.
async fn check(rule: impl AsyncFn(&TestGateway), giving: Outcome, carrying: Outcome) {
    let gateway = TestGateway::with_bucket().await;
    enable_acls(&gateway).await;
    let mut prepared = Vec::new();
    for (way, expected) in GIVING.map(|way| (way, giving)).into_iter().chain(CARRYING.map(|way| (way, carrying))) {
        prepared.push((way, expected, way.prepare(&gateway).await));
    }
    rule(&gateway).await;
    for (way, expected, prepared) in prepared {
        let (to, said) = (way.target(), way.finish(&gateway, prepared).await);
        let is_public = request("GET", &to).send(gateway.s3).await.status == 200;
        let outcome = match (said, gateway.stored(&to).await.is_some(), is_public) {
            (Some(false), true, true) => Outcome::Public,
            (Some(true), true, false) => Outcome::MadePrivate,
            (None, false, false) => Outcome::Refused,
            other => panic!("{way:?}: {other:?}"),
        };
        assert_eq!(outcome, expected, "{way:?}");
        if outcome != Outcome::Refused {
            let later = must(gateway.api(Request::new("PUT", "/v1/objects/bucket/later").body("x"))).await;
            must(gateway.s3(request("DELETE", &to))).await;
            let then = Request::new("GET", &format!("/v1/objects/bucket/{to}?at={}", later.header("x-commit")));
            assert_eq!(
                (gateway.api(then.clone()).await.status, then.send(gateway.api).await.status),
                (200, 401),
                "{way:?}"
            );
        }
    }
}

fn deny(action: &str, condition: Option<Value>) -> Value {
    let mut statement =
        json!({"Effect": "Deny", "Principal": "*", "Action": action, "Resource": "arn:aws:s3:::bucket/to/*"});
    if let Some(condition) = condition {
        statement["Condition"] = condition;
    }
    statement
}

#[tokio::test]
async fn without_a_rule_every_way_makes_a_public_object_with_a_private_past() {
    check(async |_| {}, Outcome::Public, Outcome::Public).await;
}

#[tokio::test]
async fn no_way_passes_a_block_of_public_acls() {
    let block =
        "<PublicAccessBlockConfiguration><BlockPublicAcls>true</BlockPublicAcls></PublicAccessBlockConfiguration>";
    let rule = async |gateway: &TestGateway| {
        must(gateway.s3(Request::new("PUT", "/bucket?publicAccessBlock").body(block))).await;
    };
    check(rule, Outcome::Refused, Outcome::MadePrivate).await;
}

#[tokio::test]
async fn no_way_passes_a_deny_of_the_canned_acl() {
    let condition = json!({"StringEquals": {"s3:x-amz-acl": "public-read"}});
    let rule = async |gateway: &TestGateway| set_policy(gateway, deny("s3:PutObject", Some(condition.clone()))).await;
    check(rule, Outcome::Refused, Outcome::MadePrivate).await;
}

#[tokio::test]
async fn no_way_passes_a_deny_of_acls() {
    let rule = async |gateway: &TestGateway| set_policy(gateway, deny("s3:PutObjectAcl", None)).await;
    check(rule, Outcome::Refused, Outcome::MadePrivate).await;
}

#[tokio::test]
async fn a_deny_of_a_canned_acl_holds_for_its_grants_however_they_name_the_owner() {
    let gateway = TestGateway::with_bucket().await;
    enable_acls(&gateway).await;
    set_policy(&gateway, json!([deny("s3:PutObject", Some(json!({"StringEquals": {"s3:x-amz-acl": "public-read"}})))]))
        .await;
    let granted =
        |key| request("PUT", key).with("x-amz-grant-read", "uri=http://acs.amazonaws.com/groups/global/AllUsers");
    let with_owner = |key| granted(key).with("x-amz-grant-full-control", format!("id={:064x}", 1));
    must(gateway.s3(with_owner("elsewhere"))).await;
    for put in [granted("to/k"), with_owner("to/k")] {
        assert_eq!(gateway.s3(put).await.status, 403);
    }
    let rename = Request::new("POST", "/v1/objects/bucket/to/k?move").body(r#"{"from": "bucket/elsewhere"}"#);
    assert_eq!(gateway.api(rename).await.header("x-made-private"), "true");
}

#[tokio::test]
async fn grants_and_redirects_that_go_along_are_judged_by_their_headers() {
    let gateway = TestGateway::with_bucket().await;
    enable_acls(&gateway).await;
    let everybody = "uri=\"http://acs.amazonaws.com/groups/global/AllUsers\"";
    must(gateway.s3(request("PUT", "granted").with("x-amz-grant-read", everybody))).await;
    must(gateway.s3(request("PUT", "redirect").with("x-amz-website-redirect-location", "https://there.example/")))
        .await;
    let grant = json!({"StringLike": {"s3:x-amz-grant-read": "*AllUsers*"}});
    let redirect = json!({"Null": {"s3:x-amz-website-redirect-location": "false"}});
    set_policy(&gateway, json!([deny("s3:PutObject", Some(grant)), deny("s3:PutObject", Some(redirect))])).await;
    let api = |query: &str, from: &str| {
        let body = json!({"from": format!("bucket/{from}")}).to_string();
        gateway.api(Request::new("POST", &format!("/v1/objects/bucket/to/k?{query}")).body(body))
    };
    assert_eq!(api("move", "granted").await.header("x-made-private"), "true");
    assert_eq!((api("move", "redirect").await.status, api("copy", "redirect").await.status), (403, 403));
    let put = Request::new("PUT", "/v1/objects/bucket/to/k").with("x-redirect-location", "/there");
    assert_eq!(gateway.api(put).await.status, 403);
}

#[tokio::test]
async fn a_policy_that_demands_the_default_acl_and_class_lets_parts_and_renames_through() {
    let gateway = TestGateway::with_bucket().await;
    for acl in ["private", "bucket-owner-full-control"] {
        let demand = |key: &str, value: &str| deny("s3:PutObject", Some(json!({"StringNotEquals": {key: value}})));
        set_policy(&gateway, json!([demand("s3:x-amz-acl", acl), demand("s3:x-amz-storage-class", "STANDARD")])).await;
        let begin = || request("POST", "to/parts?uploads").with("x-amz-storage-class", "STANDARD");
        assert_eq!(gateway.s3(begin()).await.status, 403, "{acl}");
        let complete = upload(&gateway, &Signer::default(), begin().with("x-amz-acl", acl), "to/parts").await;
        must(gateway.s3(complete)).await;
        let rename = Request::new("POST", "/v1/objects/bucket/to/moved?move").body(r#"{"from": "bucket/to/parts"}"#);
        must(gateway.api(rename)).await;
    }
}

#[tokio::test]
async fn another_tenant_that_may_only_put_objects_stores_them_in_every_way_and_owns_them() {
    let gateway = TestGateway::with_bucket().await;
    enable_acls(&gateway).await;
    let other = gateway.add_key(TestKey::new("AKOTHER").grant("*=all").tenant(2)).await;
    must(gateway.s3(public(request("PUT", "source")).body("data"))).await;
    let allow = json!({"Effect": "Allow", "Principal": {"AWS": "2"}, "Action": "s3:PutObject", "Resource": "arn:aws:s3:::bucket/*"});
    set_policy(&gateway, json!([allow, deny("s3:PutObjectAcl", None)])).await;
    let api = |method: &str, target: &str| Request::new(method, target).with("tus-resumable", "1.0.0");

    must(gateway.s3_as(&other, request("PUT", "to/put").body("data"))).await;
    must(post_fields(&gateway, &other, "to/form", &[])).await;
    let complete = upload(&gateway, &other, request("POST", "to/parts?uploads"), "to/parts").await;
    must(gateway.s3_as(&other, complete)).await;
    must(gateway.api_as(&other, api("PUT", "/v1/objects/bucket/to/http").body("data"))).await;
    let copy = api("POST", "/v1/objects/bucket/to/copy?copy").body(r#"{"from": "bucket/source"}"#);
    must(gateway.api_as(&other, copy)).await;
    let batch = r#"{"changes": [{"copy": {"from": "source", "to": "to/batch"}}]}"#;
    must(gateway.api_as(&other, api("POST", "/v1/buckets/bucket/commit").body(batch))).await;
    let begun = must(gateway.api_as(&other, api("POST", "/v1/uploads/bucket/to/tus").with("upload-length", "4"))).await;
    let append = api("PATCH", begun.header("location")).with("content-type", "application/offset+octet-stream");
    must(gateway.api_as(&other, append.with("upload-offset", "0").body("data"))).await;
    // Whatever it claims.
    let mut claimed = SystemAttributes::default();
    claimed.owner = Some(TenantId(7));
    let library = gateway.client_of(&other).await.with_system_attributes(claimed);
    library.put(&path("to/library"), &b"data"[..], PutOptions::default()).await.unwrap();

    for way in ["put", "form", "parts", "http", "copy", "batch", "tus", "library"] {
        let key = format!("to/{way}");
        let system = library.object(&path(&key), VersionSelector::Current).await.unwrap().system;
        assert_eq!((system.owner, system.grants), (Some(TenantId(2)), None), "{way}");
        assert_eq!(gateway.s3(request("GET", &key)).await.status, 403, "{way}");
    }
}

#[tokio::test]
async fn the_owner_of_a_bucket_restores_what_it_could_read_of_another_tenant() {
    let gateway = TestGateway::with_bucket().await;
    enable_acls(&gateway).await;
    let other = gateway.add_key(TestKey::new("AKOTHER").grant("*=all").tenant(2)).await;
    let lister = gateway.add_key(TestKey::new("AKLISTER").grant("bucket=list")).await;
    let allow =
        json!({"Effect": "Allow", "Principal": {"AWS": "2"}, "Action": "s3:*", "Resource": "arn:aws:s3:::bucket/*"});
    set_policy(&gateway, json!([allow])).await;
    for (acl, is_restored) in [("bucket-owner-full-control", true), ("public-read", true), ("private", false)] {
        must(gateway.s3_as(&other, request("PUT", acl).with("x-amz-acl", acl).body("data"))).await;
        let (file, theirs) = (path(acl), gateway.client_of(&other).await);
        let at = theirs.object(&file, VersionSelector::Current).await.unwrap().stamp;
        must(gateway.s3(request("DELETE", acl))).await;
        let past = Request::new("GET", &format!("/v1/objects/bucket/{acl}?at={}", at.0));
        assert_eq!(gateway.api_as(&lister, past).await.status, 403, "{acl}");
        let owner = gateway.admin.taking_back_to(at).as_of(at);
        let restored = owner.copy(&file, Condition::default(), &file, Condition::default(), None).await;
        assert_eq!(restored.is_ok(), is_restored, "{acl}");
    }
}

#[tokio::test]
async fn a_reader_sees_the_acl_only_if_it_may_read_that() {
    let gateway = TestGateway::with_bucket().await;
    enable_acls(&gateway).await;
    let other = gateway.add_key(TestKey::new("AKOTHER").grant("*=all").tenant(2)).await;
    let other = gateway.client_of(&other).await;
    for (header, sees) in [("x-amz-grant-read", false), ("x-amz-grant-full-control", true)] {
        must(gateway.s3(request("PUT", "k").with(header, format!("id={:064x}", 2)))).await;
        let stat = other.stat(&path("k"), Condition::default()).await.unwrap().into_info();
        let located = other.locate(&path("k"), 0).await.unwrap().info;
        assert_eq!([stat, located].map(|info| info.attributes.user.contains_key("x-amz-acl")), [sees; 2]);
    }
}

#[tokio::test]
async fn the_names_of_snapshots_are_for_keys_that_may_read_or_list() {
    let gateway = TestGateway::with_bucket().await;
    gateway.admin.make_snapshot(&bucket("bucket"), &"before-layoffs".parse().unwrap()).await.unwrap();
    for (access, grant, status) in [("AKW", "write,delete", 403), ("AKR", "read", 200), ("AKL", "list", 200)] {
        let key = gateway.add_key(TestKey::new(access).grant(&format!("bucket/in={grant}"))).await;
        assert_eq!(gateway.api_as(&key, Request::new("GET", "/v1/buckets/bucket/snapshots")).await.status, status);
    }
}
