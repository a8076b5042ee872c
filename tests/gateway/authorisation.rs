//! Who may do what: every route of both APIs, for every kind of key, and for those who only claim to have one.
//!
//! The routes of the native API are those of the document that the gateway serves, which a test of its own holds against the
//! router; so a route that is added is in here without anybody thinking of it.

use crate::s3_routes;
use crate::support::http::Request;
use crate::support::sign::Signer;
use crate::support::{ACCESS, SECRET, TestGateway, TestKey};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use cairn_common::wire::master::Right;
use serde_json::Value;
use std::time::Duration;

/// A request of the native API, and what it needs.
struct Route {
    method: String,
    target: String,
    /// Any of these is enough.
    needs: Vec<String>,
    /// Whether the masters judge it by its body: tests/clients/test_rights.py sends one.
    is_judged_by_body: bool,
}

/// Every operation of the served document, on `bucket` and `key`.
async fn native_routes(gateway: &TestGateway) -> Vec<Route> {
    let served = gateway.api(Request::new("GET", "/v1/openapi.json")).await;
    let document: Value = serde_json::from_slice(&served.body).unwrap();
    let mut routes = Vec::new();
    // Who may see metrics says the process that the gateway is in.
    for (path, item) in document["paths"].as_object().unwrap().iter().filter(|(path, _)| *path != "/metrics") {
        for (method, operation) in item.as_object().unwrap().iter().filter(|(name, _)| *name != "parameters") {
            let parameters: Vec<&Value> = operation["parameters"].as_array().into_iter().flatten().collect();
            let upload = parameters.iter().any(|one| one["name"] == "upload");
            // It takes a token or a secret in place of a header: sign_in.rs, shares.rs.
            if operation["x-needs"] == "Nothing" {
                continue;
            }
            // The gateway lets any key ask. Of the keys here, only an administrator of the cluster manages identities.
            let is_of_identities = operation["tags"][0] == "identities";
            let needs = ["x-needs", "x-or-needs"].into_iter().filter_map(|name| operation[name].as_str());
            let needs: Vec<String> =
                needs.map(|needs| if is_of_identities { "ClusterAdmin" } else { needs }.to_owned()).collect();
            for parameter in operation["x-operations"].as_object().unwrap().keys() {
                let upload = upload.then_some("upload=0000000000000001");
                let query: Vec<&str> = [upload, Some(parameter.as_str())].into_iter().flatten().collect();
                let path = path.replace("{bucket}", "bucket").replace("{key}", "key").replace("{snapshot}", "snapshot");
                routes.push(Route {
                    method: method.to_uppercase(),
                    target: format!("{path}?{}", query.join("&")).trim_end_matches(['?', '&']).to_owned(),
                    needs: needs.clone(),
                    is_judged_by_body: is_of_identities && operation["requestBody"].is_object(),
                });
            }
        }
    }
    routes
}

fn basic(access: &str, secret: &str) -> String {
    Signer::of(access, secret).basic()
}

/// Without the body that it would need: who may ask is judged before. Only a form has to name its file first.
fn request(route: &Route) -> Request {
    if route.method == "POST" && ["/v1/objects/bucket", "/v1/objects/bucket/key"].contains(&route.target.as_str()) {
        let form = "--x\r\nContent-Disposition: form-data; name=\"file\"; filename=\"key\"\r\n\r\nx\r\n--x--\r\n";
        return Request::new("POST", &route.target).with("content-type", "multipart/form-data; boundary=x").body(form);
    }
    Request::new(&route.method, &route.target).with("tus-resumable", "1.0.0").with("upload-length", "1")
}

/// Credentials that are none, as headers.
fn forged() -> Vec<(&'static str, Vec<String>)> {
    let colonless = format!("Basic {}", STANDARD.encode(ACCESS));
    let both = basic(ACCESS, SECRET);
    vec![
        ("none", vec![]),
        ("another secret", vec![basic(ACCESS, "x")]),
        ("a secret that is cut", vec![basic(ACCESS, &SECRET[..SECRET.len() - 1])]),
        ("a secret with something behind it", vec![basic(ACCESS, &format!("{SECRET}x"))]),
        ("no secret", vec![basic(ACCESS, "")]),
        ("no key", vec![basic("", SECRET)]),
        ("an unknown key", vec![basic("AKNOBODY", SECRET)]),
        ("the key in another case", vec![basic("akroot", SECRET)]),
        ("a key that has ended", vec![basic("AKENDED", SECRET)]),
        ("no colon", vec![colonless]),
        ("no base64", vec![format!("Basic {ACCESS}:{SECRET}")]),
        ("another secret as a token", vec![format!("Bearer {ACCESS}.x")]),
        ("half a token", vec![format!("Bearer {ACCESS}")]),
        ("another scheme", vec![format!("Digest {ACCESS}:{SECRET}")]),
        ("the scheme alone", vec!["Basic".to_owned()]),
        ("nothing", vec![String::new()]),
        ("two headers", vec![both.clone(), both]),
        ("a signature of S3", vec![format!("AWS4-HMAC-SHA256 Credential={ACCESS}/x, SignedHeaders=host, Signature=x")]),
    ]
}

#[tokio::test]
async fn no_route_of_the_native_api_takes_credentials_that_are_none() {
    let gateway = TestGateway::with_bucket().await;
    add_ended_key(&gateway).await;
    let routes = native_routes(&gateway).await;
    gateway.master.take_calls();
    let mut cases = 0;
    for route in &routes {
        for (fault, headers) in forged() {
            let with =
                headers.iter().fold(request(route), |request, value| request.with("authorization", value.clone()));
            let answer = with.send(gateway.api).await;
            let Route { method, target, .. } = route;
            assert_eq!(answer.status, 401, "{method} {target} with {fault}");
            assert!(answer.find("www-authenticate").is_some() && !answer.text().contains(SECRET));
            cases += 1;
        }
    }
    assert!(cases >= 400, "{cases}");
    // What a bucket shows to everybody, the masters know: a GET and a HEAD of a file.
    assert_eq!(gateway.master.take_work(), ["Open", "Stat"], "a refused request reached the masters");
}

/// Makes `AKENDED`, which could do everything before it expired.
async fn add_ended_key(gateway: &TestGateway) {
    let lifetime = Duration::from_secs(1);
    gateway.add_key(TestKey::new("AKENDED").cluster_admin(true).grant("*=all").expires_in(lifetime)).await;
    gateway.advance(lifetime);
}

/// A kind of key: its name, whether it administers the cluster, its grant, and which needs that meets on `bucket` and `key`.
type KeyKind = (&'static str, bool, Option<&'static str>, &'static [&'static str]);

const KINDS: [KeyKind; 11] = [
    ("AKNONE", false, None, &[]),
    ("AKREAD", false, Some("*=read"), &["Read"]),
    ("AKWRITE", false, Some("*=write"), &["Write"]),
    ("AKDELETE", false, Some("*=delete"), &["Delete"]),
    ("AKLIST", false, Some("*=list"), &["List"]),
    ("AKADMIN", false, Some("*=admin"), &["BucketAdmin"]),
    ("AKCLUSTER", true, None, &["ClusterAdmin", "Monitor"]),
    ("AKMONITOR", false, Some("monitoring"), &["Monitor"]),
    ("AKELSEWHERE", false, Some("other=all"), &[]),
    ("AKBESIDE", false, Some("*/key2/=all"), &[]),
    ("AKALL", false, Some("*=all"), &["Read", "Write", "Delete", "List", "BucketAdmin"]),
];

/// Stores the files that routes name, unless they are still there: a key that may not list is refused a missing file.
async fn restore_files(gateway: &TestGateway) {
    for key in ["key", "other"] {
        if gateway.stored(key).await.is_none() {
            assert_eq!(gateway.s3(Request::new("PUT", &format!("/bucket/{key}")).body("x")).await.status, 200);
        }
    }
}

fn key(access: &str, cluster_admin: bool, grant: Option<&str>) -> TestKey {
    grant.into_iter().fold(TestKey::new(access).cluster_admin(cluster_admin), TestKey::grant)
}

#[tokio::test]
async fn every_key_may_do_what_it_was_granted_on_every_route_and_no_more() {
    let mut cases = 0;
    for (access, cluster_admin, grant, meets) in KINDS {
        // A cluster of its own: some of what is allowed changes the bucket, or the cluster.
        let gateway = TestGateway::with_bucket().await;
        let reaches = reach(grant);
        let signer = gateway.add_key(key(access, cluster_admin, grant)).await;
        for route in &native_routes(&gateway).await {
            let Route { method, target, needs, is_judged_by_body } = route;
            restore_files(&gateway).await;
            let answer = gateway.api_as(&signer, request(route)).await;
            let shown = reaches || !target.starts_with("/v1/buckets/bucket");
            // Their names are for keys that could see something in one.
            let is_blind = matches!(meets, ["Write" | "Delete"]);
            let shown = shown && !(is_blind && target.ends_with("/snapshots"));
            let may = needs.iter().any(|needs| (needs == "AnyKey" && shown) || meets.contains(&needs.as_str()));
            // Each of its files is read.
            let may = may && (!target.ends_with("/archive") || meets.contains(&"Read"));
            // Here files are named in the request's metadata or its body, and judged then.
            let unnamed = *is_judged_by_body
                || ["/v1/uploads/bucket", "/v1/buckets/bucket/commit"].contains(&target.as_str())
                || WITH_ARGUMENTS.iter().any(|(_, path, ..)| path.split('?').next() == target.rsplit('/').next());
            assert!(answer.status != 401, "{access}: {method} {target}");
            assert!(unnamed || (answer.status == 403) != may, "{access}: {method} {target}: {}", answer.status);
            cases += 1;
        }
    }
    assert!(cases >= 200, "{cases}");
}

/// Requests below a bucket that the masters authorize once they are understood: method, path, body, and the kinds of key that may.
const WITH_ARGUMENTS: [(&str, &str, &str, &[&str]); 14] = [
    ("GET", "versions", "", &["AKLIST"]),
    ("GET", "changes", "", &["AKLIST"]),
    ("GET", "comparison?at=then", "", &["AKLIST"]),
    ("GET", "file-tags?key=key", "", &["AKREAD"]),
    ("PUT", "file-tags?key=key", r#"{"tags": {}}"#, &["AKWRITE"]),
    ("GET", "rules", "", &["AKREAD", "AKWRITE", "AKDELETE", "AKLIST", "AKADMIN", "AKBESIDE"]),
    ("PATCH", "rules", r#"{"cors": []}"#, &["AKADMIN"]),
    ("GET", "policy", "", &["AKADMIN"]),
    (
        "PUT",
        "policy",
        r#"{"policy": "{\"Statement\": {\"Effect\": \"Deny\", \"Principal\": \"*\", \"Action\": \"s3:GetObject\", \"Resource\": \"arn:aws:s3:::bucket/x\"}}"}"#,
        &["AKADMIN"],
    ),
    ("DELETE", "policy", "", &["AKADMIN"]),
    ("GET", "import", "", &["AKADMIN"]),
    ("POST", "undo", r#"{"name": ""}"#, &[]),
    ("POST", "restore", r#"{"prefix": "", "at": "then", "exact": true}"#, &[]),
    ("POST", "remove", r#"{"prefix": ""}"#, &[]),
];

#[tokio::test]
async fn what_is_authorized_by_its_arguments_is_refused_without_the_right() {
    let mut wrong = Vec::new();
    for (access, cluster_admin, grant, _) in KINDS {
        let gateway = TestGateway::with_bucket().await;
        let signer = gateway.add_key(key(access, cluster_admin, grant)).await;
        gateway.api(Request::new("PUT", "/v1/buckets/bucket/snapshots/then")).await;
        for (method, path, body, allowed) in WITH_ARGUMENTS {
            restore_files(&gateway).await;
            let request = Request::new(method, &format!("/v1/buckets/bucket/{path}")).body(body);
            let status = gateway.api_as(&signer, request).await.status;
            let may = access == "AKALL" || allowed.contains(&access);
            if !(if may { status < 300 } else { status == 403 }) {
                wrong.push(format!("{access}: {method} {path}: {status}"));
            }
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

/// The word of the native API's document for a right.
fn word(right: Right) -> &'static str {
    match right {
        Right::Read => "Read",
        Right::Write => "Write",
        Right::Delete => "Delete",
        Right::List => "List",
        Right::Admin => "BucketAdmin",
    }
}

#[tokio::test]
async fn every_key_may_do_what_it_was_granted_on_every_operation_of_s3_and_no_more() {
    let mut cases = 0;
    for (access, cluster_admin, grant, meets) in KINDS {
        let gateway = TestGateway::with_bucket().await;
        let reaches = reach(grant);
        let signer = gateway.add_key(key(access, cluster_admin, grant)).await;
        for s3_routes::Route { operation, needs, request } in s3_routes::routes() {
            let may = needs.into_iter().chain(of_source(&request)).all(|right| meets.contains(&word(right)));
            restore_files(&gateway).await;
            let answer = signer.sign(request, gateway.s3, "UNSIGNED-PAYLOAD").send(gateway.s3).await;
            if needs.is_some() {
                assert_eq!(answer.status != 403, may, "{access}: {operation}: {}", answer.status);
            } else if !reaches && operation != "ListBuckets" {
                // It is shown nothing of the bucket.
                assert!(answer.status >= 400, "{access}: {operation}: {}", answer.status);
            }
            cases += 1;
        }
    }
    println!("{cases} requests of keys, each allowed what was granted");
    assert!(cases >= 900, "{cases}");
}

/// Rights on what something is made of.
fn of_source(request: &Request) -> Vec<Right> {
    let copies = request.find("x-amz-copy-source").map(|_| vec![Right::Read]);
    let renames = request.find("x-amz-rename-source").map(|_| vec![Right::Read, Right::Delete]);
    copies.or(renames).unwrap_or_default()
}

/// Whether a grant says anything of the bucket, or of a part of it: then its settings and figures are shown.
fn reach(grant: Option<&str>) -> bool {
    grant.is_some_and(|grant| grant.starts_with('*'))
}

#[tokio::test]
async fn keys_that_have_ended_or_are_of_another_tenant_do_nothing_over_s3() {
    let gateway = TestGateway::with_bucket().await;
    add_ended_key(&gateway).await;
    gateway.add_key(TestKey::new("AKFOREIGN").tenant(7).cluster_admin(true).grant("*=all")).await;
    restore_files(&gateway).await;
    let before = gateway.stored("key").await;
    for access in ["AKENDED", "AKFOREIGN"] {
        let signer = Signer { access: access.to_owned(), ..Signer::default() };
        for s3_routes::Route { operation, request, .. } in s3_routes::routes() {
            let answer = signer.sign(request, gateway.s3, "UNSIGNED-PAYLOAD").send(gateway.s3).await;
            // A key of another tenant sees its own buckets, and meets what there is not for anybody.
            let own = access == "AKFOREIGN" && operation == "ListBuckets";
            assert!(own || answer.status >= 400, "{access}: {operation}: {}", answer.status);
        }
    }
    assert_eq!(gateway.stored("key").await, before);
}
