//! A bucket that goes on with an old store, which is another gateway: what applications see of both.

use crate::acls::enable_acls;
use crate::support::http::{Answer, Request};
use crate::support::{ACCESS, SECRET, TestGateway, TestKey, bucket, eventually, noise};
use cairn_client::PutOptions;
use cairn_common::file::{Condition, ETagCondition};
use cairn_common::import::ImportOptions;
use cairn_common::name::{FilePath, Key};
use cairn_common::old_store::OldStore;
use cairn_common::wire::master::{ListVersions, MasterError};
use cairn_gateway::limits::REMEMBERED_MS;
use std::net::SocketAddr;
use std::time::Duration;

/// A store that goes on with an old one.
struct Switched {
    old: TestGateway,
    new: TestGateway,
}

fn request(method: &str, key: &str) -> Request {
    Request::new(method, &format!("/bucket/{key}"))
}

impl Switched {
    /// `objects` are in the old store.
    async fn with(objects: &[(&str, &[u8])]) -> Switched {
        let (old, new) = (TestGateway::with_bucket().await, TestGateway::with_bucket().await);
        for (key, body) in objects {
            let stored = request("PUT", key).with("x-amz-meta-from", "old").body(*body);
            assert_eq!(old.s3(stored).await.status, 200);
        }
        new.admin.set_old_store(&bucket("bucket"), Some(store(old.s3, false))).await.unwrap();
        tokio::spawn(new.gateway.clone().run_imports());
        Switched { old, new }
    }

    /// Both buckets keep versions and have object lock.
    async fn with_versions() -> Switched {
        let both = Switched::with(&[]).await;
        let versioning = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
        let lock = "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>";
        for gateway in [&both.old, &both.new] {
            configure(gateway, "versioning", versioning).await;
            configure(gateway, "object-lock", lock).await;
        }
        both.importing(ImportOptions { versions: true, ..ImportOptions::default() }).await
    }

    /// Both buckets allow ACLs, and they are imported.
    async fn with_acls() -> Switched {
        let both = Switched::with(&[]).await;
        enable_acls(&both.old).await;
        enable_acls(&both.new).await;
        both.importing(ImportOptions { acls: true, ..ImportOptions::default() }).await
    }

    async fn importing(self, options: ImportOptions) -> Switched {
        let store = OldStore { options, ..store(self.old.s3, false) };
        self.new.admin.set_old_store(&bucket("bucket"), Some(store)).await.unwrap();
        self.new.advance(Duration::from_millis(REMEMBERED_MS));
        self
    }

    /// Sends a request to the old store. The clocks of both stand still, so here it is later afterwards.
    async fn there(&self, request: Request) {
        let answer = self.old.s3(request).await;
        assert!(answer.status < 300, "{}", answer.text());
        self.old.advance(Duration::from_millis(2));
        self.new.advance(Duration::from_millis(10));
    }

    /// How many versions and delete markers a key has here.
    async fn versions(&self, key: &str) -> usize {
        let request =
            ListVersions { bucket: bucket("bucket"), prefix: key.to_owned(), delimiter: None, after: None, limit: 100 };
        self.new.admin.list_versions(request).await.unwrap().versions.len()
    }

    /// The keys that `cairn import finish` is told for a value of its header.
    async fn pending(&self, kind: &str) -> Vec<String> {
        let page = self.ask(Request::new("GET", "/bucket?list-type=2").with("x-cairn-pending", kind)).await;
        assert_eq!(page.status, 200, "{}", page.text());
        names(&page.text())
    }

    async fn ask(&self, request: Request) -> Answer {
        self.new.s3(request).await
    }

    async fn get(&self, key: &str) -> Answer {
        self.ask(request("GET", key)).await
    }

    /// The names in a listing, prefixes with a slash.
    async fn list(&self, query: &str) -> Vec<String> {
        let page = self.ask(Request::new("GET", &format!("/bucket?list-type=2&{query}"))).await;
        assert_eq!(page.status, 200, "{}", page.text());
        names(&page.text())
    }
}

async fn configure(gateway: &TestGateway, setting: &str, document: &str) {
    let answer = gateway.s3(Request::new("PUT", &format!("/bucket?{setting}")).body(document.to_owned())).await;
    assert!(answer.status < 300, "{}", answer.text());
}

fn path(key: &str) -> FilePath {
    FilePath::new("bucket", key).unwrap()
}

fn names(page: &str) -> Vec<String> {
    let tagged = |tag: &str| {
        let begin = format!("<{tag}>");
        let pieces = page.split(&begin).skip(1);
        pieces.map(|piece| piece.split('<').next().unwrap().to_owned()).collect::<Vec<_>>()
    };
    let prefixes = page.split("<CommonPrefixes><Prefix>").skip(1);
    let mut names = tagged("Key");
    names.extend(prefixes.map(|piece| piece.split('<').next().unwrap().to_owned()));
    names.sort();
    names
}

fn store(address: SocketAddr, deletes: bool) -> OldStore {
    OldStore {
        endpoint: format!("http://{address}"),
        bucket: "bucket".to_owned(),
        prefix: String::new(),
        region: "us-east-1".to_owned(),
        access: ACCESS.to_owned(),
        secret: SECRET.as_bytes().to_vec(),
        certificates: String::new(),
        options: ImportOptions { deletes, ..ImportOptions::default() },
        pass: None,
        writer: ACCESS.to_owned(),
    }
}

#[tokio::test]
async fn what_was_not_copied_is_fetched_once_and_kept_as_it_was() {
    let both = Switched::with(&[("a%20b/%C3%BC%2B", b"hello")]).await;
    let there = both.old.s3(request("HEAD", "a%20b/%C3%BC%2B")).await;
    let head = both.ask(request("HEAD", "a%20b/%C3%BC%2B")).await;
    let shown = ["etag", "content-length", "x-amz-meta-from", "last-modified"];
    assert_eq!(shown.map(|name| head.header(name)), shown.map(|name| there.header(name)));
    assert!(both.new.stored("a b/ü+").await.is_none(), "a HEAD fetches nothing");
    for _ in 0..2 {
        let answer = both.get("a%20b/%C3%BC%2B").await;
        assert_eq!((answer.status, answer.text().as_str()), (200, "hello"));
        assert_eq!(shown.map(|name| answer.header(name)), shown.map(|name| there.header(name)));
        assert!(both.new.stored("a b/ü+").await.is_some());
    }
    assert_eq!(both.get("nowhere").await.code(), "NoSuchKey");
}

#[tokio::test]
async fn a_bucket_that_anyone_may_list_opens_no_object_of_its_old_store() {
    let both = Switched::with(&[("small", b"private"), ("large", &noise((8 << 20) + 1))]).await;
    enable_acls(&both.new).await;
    assert_eq!(both.ask(Request::new("PUT", "/bucket?acl").with("x-amz-acl", "public-read")).await.status, 200);
    for (method, key) in [("HEAD", "small"), ("GET", "large")] {
        assert_eq!(request(method, key).send(both.new.s3).await.status, 403, "{method}");
    }
}

#[tokio::test]
async fn a_policy_on_tags_judges_objects_of_the_old_store_by_their_own() {
    let statement = |effect: &str, tag: &str| {
        let condition = serde_json::json!({"StringEquals": {format!("s3:ExistingObjectTag/{tag}"): "yes"}});
        serde_json::json!({
            "Effect": effect, "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::bucket/*", "Condition": condition,
        })
    };
    let both = Switched::with(&[("plain", b"private")]).await;
    for tag in ["public", "secret"] {
        assert_eq!(both.old.s3(request("PUT", tag).with("x-amz-tagging", format!("{tag}=yes"))).await.status, 200);
    }
    let policy = serde_json::json!({"Version": "2012-10-17", "Statement": [statement("Allow", "public"), statement("Deny", "secret")]});
    let set = both.ask(Request::new("PUT", "/bucket?policy").body(policy.to_string())).await;
    assert_eq!(set.status, 204, "{}", set.text());
    assert_eq!(request("HEAD", "plain").send(both.new.s3).await.status, 403);
    assert_eq!(request("HEAD", "public").send(both.new.s3).await.status, 200);
    assert_eq!(both.ask(request("HEAD", "secret")).await.status, 403);
    assert_eq!(request("GET", "plain").send(both.new.s3).await.status, 403);
    assert!(both.new.texts("bucket").await.is_empty(), "nothing is fetched to decide");
}

#[tokio::test]
async fn a_range_of_a_large_object_waits_for_nothing_and_the_object_is_kept() {
    let body = noise((9 << 20) + 7);
    let both = Switched::with(&[("large", &body)]).await;
    let range = both.ask(request("GET", "large").with("range", "bytes=5-9")).await;
    assert_eq!((range.status, &range.body[..]), (206, &body[5..10]));
    assert_eq!(range.header("content-range"), format!("bytes 5-9/{}", body.len()));
    let refused = both.ask(request("GET", "large").with("range", "bytes=99999999-")).await;
    assert_eq!(refused.status, 416);
    let tag = range.header("etag").to_owned();
    assert_eq!(both.ask(request("GET", "large").with("if-none-match", &tag)).await.status, 304);
    let whole = both.get("large").await;
    assert!(whole.whole && whole.body == body);
    eventually("the copy", async || both.new.stored("large").await.is_some()).await;
    assert_eq!(both.get("large").await.header("etag"), tag);
}

#[tokio::test]
async fn an_object_of_parts_keeps_its_tag() {
    let both = Switched::with(&[]).await;
    let begun = both.old.s3(request("POST", "parts?uploads")).await.text();
    let upload = begun.split("<UploadId>").nth(1).unwrap().split('<').next().unwrap().to_owned();
    let (one, two) = (noise(5 << 20), noise(9));
    let mut parts = String::new();
    for (number, part) in [(1, &one), (2, &two)] {
        let target = format!("parts?partNumber={number}&uploadId={upload}");
        let stored = both.old.s3(request("PUT", &target).body(part.clone())).await;
        parts += &format!("<Part><PartNumber>{number}</PartNumber><ETag>{}</ETag></Part>", stored.header("etag"));
    }
    let document = format!("<CompleteMultipartUpload>{parts}</CompleteMultipartUpload>");
    let ended = both.old.s3(request("POST", &format!("parts?uploadId={upload}")).body(document)).await;
    assert_eq!(ended.status, 200, "{}", ended.text());
    let answer = both.get("parts").await;
    assert!(answer.body == [one, two].concat() && answer.header("etag").ends_with("-2\""));
    assert_eq!(format!("\"{}\"", both.new.stored("parts").await.unwrap().tags.s3()), answer.header("etag"));
}

#[tokio::test]
async fn what_applications_write_and_remove_counts_whatever_the_old_store_has() {
    let both = Switched::with(&[("written", b"old"), ("removed", b"old"), ("moved", b"old"), ("kept", b"old")]).await;
    assert_eq!(both.ask(request("PUT", "written").body("new")).await.status, 200);
    assert_eq!(both.ask(request("DELETE", "removed")).await.status, 204);
    assert_eq!(both.get("written").await.text(), "new");
    assert_eq!(both.get("removed").await.code(), "NoSuchKey");
    assert_eq!(both.ask(request("HEAD", "removed")).await.status, 404);
    let copy = request("PUT", "copied").with("x-amz-copy-source", "/bucket/moved");
    assert_eq!(both.ask(copy).await.status, 200);
    assert_eq!(both.get("copied").await.text(), "old");
    // Conditions go by what applications see.
    let create = |key| request("PUT", key).with("if-none-match", "*").body("mine");
    assert_eq!(both.ask(create("kept")).await.status, 412);
    assert_eq!(both.ask(create("removed")).await.status, 200);
    assert_eq!(both.old.s3(request("GET", "kept")).await.text(), "old");
    assert_eq!(both.old.texts("bucket").await.len(), 4, "the old store is only read");
}

#[tokio::test]
async fn a_copy_is_replaced_by_what_is_written_to_the_old_store() {
    let both = Switched::with(&[("a", b"one"), ("b", b"gone")]).await;
    assert_eq!((both.get("a").await.text(), both.get("b").await.text()), ("one".to_owned(), "gone".to_owned()));
    both.old.s3(request("PUT", "a").body("two")).await;
    assert_eq!(both.get("a").await.text(), "two");
    both.old.s3(request("DELETE", "b")).await;
    assert_eq!(both.get("b").await.text(), "gone", "it may never have been there");
    both.new.admin.set_old_store(&bucket("bucket"), Some(store(both.old.s3, true))).await.unwrap();
    both.new.advance(Duration::from_millis(REMEMBERED_MS));
    assert_eq!(both.list("").await, ["a"]);
    assert_eq!(both.get("b").await.status, 404);
    assert!(both.new.stored("b").await.is_none());
}

#[tokio::test]
async fn listings_show_both_stores_in_order() {
    let old: Vec<(String, &[u8])> = (0..7).map(|n| (format!("old/{n}"), b"x" as &[u8])).collect();
    let old: Vec<(&str, &[u8])> = old.iter().map(|(key, body)| (key.as_str(), *body)).collect();
    let others: [(&str, &[u8]); 3] = [("a", b"1"), ("m/x", b"1"), ("z", b"1")];
    let both = Switched::with(&[&old[..], &others].concat()).await;
    for key in ["b", "m/y", "new/1"] {
        both.ask(request("PUT", key).body("2")).await;
    }
    assert_eq!(both.list("delimiter=%2F").await, ["a", "b", "m/", "new/", "old/", "z"]);
    for key in ["a", "m/x", "old/3"] {
        both.ask(request("DELETE", key)).await;
    }
    let all = ["b", "m/y", "new/1", "old/0", "old/1", "old/2", "old/4", "old/5", "old/6", "z"];
    assert_eq!(both.list("").await, all);
    assert_eq!(both.list("prefix=old%2F&start-after=old%2F2").await, ["old/4", "old/5", "old/6"]);
    // Page by page, in both versions.
    for (query, next, parameter) in [
        ("list-type=2&max-keys=2", "NextContinuationToken", "continuation-token"),
        ("max-keys=2&delimiter=-", "NextMarker", "marker"),
    ] {
        let (mut found, mut after) = (Vec::new(), String::new());
        loop {
            let page = both.ask(Request::new("GET", &format!("/bucket?{query}{after}"))).await.text();
            let part = names(&page);
            assert!(part.len() <= 2);
            found.extend(part);
            let Some(token) = page.split(&format!("<{next}>")).nth(1) else { break };
            after = format!("&{parameter}={}", token.split('<').next().unwrap().replace('/', "%2F"));
        }
        assert_eq!(found, all, "{query}");
    }
    for n in 0..7 {
        both.ask(request("DELETE", &format!("old/{n}"))).await;
    }
    assert_eq!(both.list("delimiter=%2F").await, ["b", "m/", "new/", "z"], "nothing is left in old/");
    let pending = Request::new("GET", "/bucket?list-type=2").with("x-cairn-pending", "true");
    assert_eq!(names(&both.ask(pending).await.text()), ["z"]);
}

#[tokio::test]
async fn without_the_old_store_only_what_is_known_is_answered() {
    let both = Switched::with(&[("there", b"old"), ("copied", b"old")]).await;
    both.ask(request("PUT", "mine").body("new")).await;
    both.get("copied").await;
    let Switched { old, new } = both;
    let address = old.s3;
    drop(old);
    // Its port is closed when the last connection has ended.
    eventually("a closed port", async || tokio::net::TcpStream::connect(address).await.is_err()).await;
    assert_eq!(new.s3(request("GET", "mine")).await.text(), "new");
    for key in ["there", "copied", "nowhere"] {
        let answer = new.s3(request("GET", key)).await;
        assert_eq!((answer.status, answer.code().as_str()), (503, "ServiceUnavailable"), "{key}");
        // Where it is, only the log of the gateway says.
        let said = answer.text();
        assert!(said.contains("old store") && !said.contains(&address.to_string()), "{said}");
    }
    assert_eq!(new.s3(Request::new("GET", "/bucket?list-type=2")).await.status, 503);
    for method in ["PUT", "DELETE"] {
        assert_eq!(new.s3(request(method, "there")).await.code(), "ServiceUnavailable", "{method}");
        assert!(new.s3(request(method, "mine")).await.status < 300, "{method}");
    }
}

#[tokio::test]
async fn the_http_api_shows_both_stores_too() {
    let both = Switched::with(&[("a", b"old"), ("b", b"old")]).await;
    let ask = async |method: &str, target: &str| both.new.api(Request::new(method, target)).await;
    assert_eq!(ask("GET", "/v1/objects/bucket/a").await.text(), "old");
    let listed: serde_json::Value = serde_json::from_slice(&ask("GET", "/v1/objects/bucket?list").await.body).unwrap();
    let files: Vec<_> = listed["files"].as_array().unwrap().iter().map(|file| (&file["key"], &file["etag"])).collect();
    assert_eq!(files.len(), 2);
    assert!(files[0].1.as_str().unwrap().starts_with("b3-") && files[1].1 == "", "{files:?}");
}

#[tokio::test]
async fn a_key_is_fetched_with_all_its_versions_before_any_interface_changes_it() {
    let both = Switched::with_versions().await;
    let keys = [
        "s3-put",
        "s3-delete",
        "s3-batch",
        "s3-copy",
        "api-put",
        "api-delete",
        "api-commit",
        "client-put",
        "client-delete",
    ];
    for key in keys {
        both.there(request("PUT", key).with("x-amz-object-lock-legal-hold", "ON").body("held")).await;
        both.there(request("PUT", key).body("current")).await;
    }
    let api = |method: &str, key: &str| Request::new(method, &format!("/v1/objects/bucket/{key}"));
    let batch = "<Delete><Object><Key>s3-batch</Key></Object></Delete>";
    let commit = r#"{"changes": [{"delete": {"key": "api-commit"}}]}"#;
    for answer in [
        both.ask(request("PUT", "s3-put").body("new")).await,
        both.ask(request("DELETE", "s3-delete")).await,
        both.ask(Request::new("POST", "/bucket?delete").body(batch)).await,
        both.ask(request("PUT", "s3-copy").with("x-amz-copy-source", "/bucket/s3-put")).await,
        both.new.api(api("PUT", "api-put").body("new")).await,
        both.new.api(api("DELETE", "api-delete")).await,
        both.new.api(Request::new("POST", "/v1/buckets/bucket/commit").body(commit)).await,
    ] {
        assert!(answer.status < 300, "{}", answer.text());
    }
    both.new.admin.put(&path("client-put"), &b"new"[..], PutOptions::default()).await.unwrap();
    both.new
        .admin
        .delete(&bucket("bucket"), vec![(Key::new("client-delete").unwrap(), Condition::default())])
        .await
        .unwrap();
    for key in keys {
        assert_eq!(both.versions(key).await, 3, "{key}");
        // Only the version under legal hold is left.
        both.new.admin.delete_now(&bucket("bucket"), vec![Key::new(key).unwrap()]).await.unwrap();
        assert_eq!(both.get(key).await.text(), "held", "{key}");
    }
    assert!(both.pending("left-behind").await.is_empty(), "what was removed here had been fetched");
}

#[tokio::test]
async fn versions_below_a_delete_marker_are_fetched_too() {
    let both = Switched::with_versions().await;
    for key in ["written", "untouched", "purged"] {
        both.there(request("PUT", key).body("old")).await;
        both.there(request("DELETE", key)).await;
    }
    assert_eq!(both.ask(request("PUT", "written").body("new")).await.status, 200);
    both.new.admin.delete_now(&bucket("bucket"), vec![Key::new("purged").unwrap()]).await.unwrap();
    assert_eq!((both.versions("written").await, both.versions("purged").await), (3, 0));
    assert_eq!((both.pending("true").await.len(), both.pending("versions").await), (0, vec!["untouched".to_owned()]));
    both.ask(request("GET", "untouched?tagging").with("x-cairn-pending", "versions")).await;
    assert_eq!((both.versions("untouched").await, both.pending("versions").await.len()), (2, 0));
}

#[tokio::test]
async fn what_the_old_store_gets_after_a_change_here_is_named_as_left_behind() {
    let both = Switched::with_versions().await;
    both.there(request("PUT", "both").body("first")).await;
    assert_eq!(both.ask(request("PUT", "both").body("here")).await.status, 200);
    assert!(both.pending("left-behind").await.is_empty());
    both.there(request("PUT", "both").body("there")).await;
    assert_eq!(both.pending("left-behind").await, ["both"]);
    let lister = both.new.add_key(TestKey::new("AKLISTER").grant("bucket=list")).await;
    let listing = Request::new("GET", "/bucket?list-type=2").with("x-cairn-pending", "left-behind");
    assert_eq!(both.new.s3_as(&lister, listing).await.status, 403);
}

#[tokio::test]
async fn a_hold_that_the_old_store_gets_after_the_fetch_is_named() {
    let both = Switched::with_versions().await;
    let hold = |key: &str, status: &str| {
        request("PUT", &format!("{key}?legal-hold")).body(format!("<LegalHold><Status>{status}</Status></LegalHold>"))
    };
    for (key, status) in [("held", "ON"), ("lifted", "OFF")] {
        both.there(request("PUT", key).body("data")).await;
        both.ask(request("GET", &format!("{key}?tagging")).with("x-cairn-pending", "versions")).await;
        assert!(!both.pending("locks").await.contains(&key.to_owned()));
        both.there(hold(key, status)).await;
    }
    assert_eq!(both.pending("locks").await, ["held"]);
    assert_eq!(both.ask(hold("held", "ON")).await.status, 200);
    assert!(both.pending("locks").await.is_empty());
}

#[tokio::test]
async fn a_client_without_a_gateway_does_not_clobber_what_applications_see() {
    let both = Switched::with(&[("seen", b"old")]).await;
    let condition = Condition { if_none_match: Some(ETagCondition::Any), ..Condition::default() };
    let refused =
        both.new.admin.put(&path("seen"), &b"new"[..], PutOptions { condition, ..PutOptions::default() }).await;
    assert_eq!(refused.unwrap_err().kind(), cairn_client::ErrorKind::Conflict);
    assert_eq!(both.get("seen").await.text(), "old");
}

#[tokio::test]
async fn the_old_store_is_not_asked_for_a_caller_without_rights() {
    let both = Switched::with(&[("a", b"old")]).await;
    let stranger = both.new.add_key(TestKey::new("AKSTRANGER").tenant(2).grant("*=all")).await;
    both.old.master.take_calls();
    let commit = r#"{"changes": [{"rename": {"from": "a", "to": "b"}}]}"#;
    let batch = "<Delete><Object><Key>a</Key><ETag>x</ETag></Object></Delete>";
    for answer in [
        request("GET", "a").send(both.new.s3).await,
        request("HEAD", "a").send(both.new.s3).await,
        Request::new("GET", "/v1/objects/bucket/a").send(both.new.api).await,
        both.new.s3_as(&stranger, request("GET", "a?tagging")).await,
        both.new.s3_as(&stranger, request("PUT", "a").with("if-none-match", "*")).await,
        both.new.s3_as(&stranger, request("DELETE", "a")).await,
        both.new.s3_as(&stranger, Request::new("GET", "/bucket?list-type=2")).await,
        both.new.api_as(&stranger, Request::new("GET", "/v1/objects/bucket/a")).await,
        both.new.api_as(&stranger, Request::new("POST", "/v1/buckets/bucket/commit").body(commit)).await,
    ] {
        assert!(matches!(answer.status, 401 | 403), "{} {}", answer.status, answer.text());
    }
    let deleted = both.new.s3_as(&stranger, Request::new("POST", "/bucket?delete").body(batch)).await;
    assert!(deleted.text().contains("AccessDenied"), "{}", deleted.text());
    assert_eq!(both.old.master.take_work(), Vec::<String>::new());
}

#[tokio::test]
async fn a_public_object_is_served_by_its_own_acl_and_a_private_one_is_not_fetched() {
    let (both, large) = (Switched::with_acls().await, noise((8 << 20) + 1));
    both.there(request("PUT", "public").with("x-amz-acl", "public-read").body(large.clone())).await;
    both.there(request("PUT", "private").body("secret")).await;
    assert_eq!(request("HEAD", "public").send(both.new.s3).await.status, 200);
    for key in ["private", "nowhere"] {
        assert_eq!(request("GET", key).send(both.new.s3).await.status, 403, "{key}");
        assert_eq!(
            Request::new("GET", &format!("/v1/objects/bucket/{key}")).send(both.new.api).await.status,
            401,
            "{key}"
        );
    }
    assert!(both.new.stored("public").await.is_none() && both.new.stored("private").await.is_none());
    assert!(request("GET", "public").send(both.new.s3).await.body == large);
    // Whether a name exists is not told by a failure that only it has.
    both.old.master.refuse("Stat", MasterError::NoRoom);
    assert_eq!(request("GET", "private").send(both.new.s3).await.status, 403);
    assert_eq!(both.get("private").await.status, 503);
}

#[tokio::test]
async fn a_fetch_opens_nothing_that_either_store_keeps_closed() {
    let both = Switched::with_acls().await;
    for key in ["ignored", "enforced"] {
        both.there(request("PUT", key).with("x-amz-acl", "public-read").body("data")).await;
    }
    let block = |ignores| {
        format!(
            "<PublicAccessBlockConfiguration><IgnorePublicAcls>{ignores}</IgnorePublicAcls></PublicAccessBlockConfiguration>"
        )
    };
    configure(&both.old, "publicAccessBlock", &block(true)).await;
    assert_eq!(both.get("ignored").await.text(), "data");
    configure(&both.old, "publicAccessBlock", &block(false)).await;
    assert_eq!(request("GET", "ignored").send(both.new.s3).await.status, 403);
    let enforced =
        "<OwnershipControls><Rule><ObjectOwnership>BucketOwnerEnforced</ObjectOwnership></Rule></OwnershipControls>";
    configure(&both.new, "ownershipControls", enforced).await;
    assert_eq!(both.get("enforced").await.text(), "data");
    assert!(both.new.stored("enforced").await.is_some());
    assert!(both.ask(Request::new("GET", "/bucket?ownershipControls")).await.text().contains("BucketOwnerEnforced"));
}

#[tokio::test]
async fn a_dry_run_of_a_setting_is_judged_like_it_and_sets_nothing() {
    let gateway = TestGateway::with_bucket().await;
    let lifecycle = |days: u32| {
        let rule =
            format!("<Rule><Status>Enabled</Status><Filter/><Expiration><Days>{days}</Days></Expiration></Rule>");
        let document = format!("<LifecycleConfiguration>{rule}</LifecycleConfiguration>");
        Request::new("PUT", "/bucket?lifecycle").with("x-amz-cairn-dry-run", "true").body(document)
    };
    assert_eq!((gateway.s3(lifecycle(1)).await.status, gateway.s3(lifecycle(0)).await.status), (200, 400));
    assert_eq!(gateway.s3(Request::new("GET", "/bucket?lifecycle")).await.status, 404);
    assert_eq!(gateway.s3(request("PUT", "k").with("x-amz-cairn-dry-run", "true")).await.status, 501);
}

#[tokio::test]
async fn a_lifecycle_closes_no_name_to_the_old_store() {
    let both = Switched::with(&[("fetched", b"old")]).await;
    assert_eq!(both.get("fetched").await.text(), "old");
    assert_eq!(both.ask(request("PUT", "mine").body("new")).await.status, 200);
    let rule = "<Rule><Status>Enabled</Status><Filter/><Expiration><Days>1</Days></Expiration></Rule>";
    configure(&both.new, "lifecycle", &format!("<LifecycleConfiguration>{rule}</LifecycleConfiguration>")).await;
    both.new.advance(Duration::from_secs(3 * 86_400));
    both.new.advance_until("the expiry", async || both.new.stored("mine").await.is_none()).await;
    assert!(both.new.stored("fetched").await.is_some());
}
