//! Who may do what: every route of both APIs, for every kind of key, and for those who only claim to have one.
//!
//! The routes of the native API are those of the document that the gateway serves, which a test of its own holds against the
//! router; so a route that is added is in here without anybody thinking of it.

use crate::s3_routes;
use crate::support::http::Request;
use crate::support::sign::Signer;
use crate::support::{ACCESS, SECRET, TestGateway};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use cairn_common::ids::TenantId;
use cairn_common::name::BucketName;
use cairn_common::wire::command::{Grant, Rights};
use cairn_common::wire::master::Right;
use serde_json::Value;

/// A request of the native API, and what it needs.
struct Route {
    method: String,
    target: String,
    /// Any of these is enough.
    needs: Vec<String>,
}

/// Every operation of the served document, on `bucket` and `key`.
async fn native_routes(gateway: &TestGateway) -> Vec<Route> {
    let ask = Request::new("GET", "/v1/openapi.json").with("authorization", basic(ACCESS, SECRET));
    let document: Value = serde_json::from_slice(&ask.send(gateway.api).await.body).unwrap();
    let mut routes = Vec::new();
    // Who may see metrics says the process that the gateway is in.
    for (path, item) in document["paths"].as_object().unwrap().iter().filter(|(path, _)| *path != "/metrics") {
        for (method, operation) in item.as_object().unwrap().iter().filter(|(name, _)| *name != "parameters") {
            let parameters: Vec<&Value> = operation["parameters"].as_array().into_iter().flatten().collect();
            let upload = parameters.iter().any(|one| one["name"] == "upload");
            for parameter in operation["x-operations"].as_object().unwrap().keys() {
                let upload = upload.then_some("upload=0000000000000001");
                let query: Vec<&str> = [upload, Some(parameter.as_str())].into_iter().flatten().collect();
                let path = path.replace("{bucket}", "bucket").replace("{key}", "key").replace("{snapshot}", "snapshot");
                routes.push(Route {
                    method: method.to_uppercase(),
                    target: format!("{path}?{}", query.join("&")).trim_end_matches(['?', '&']).to_owned(),
                    needs: ["x-needs", "x-or-needs"]
                        .iter()
                        .filter_map(|name| operation[name].as_str())
                        .map(str::to_owned)
                        .collect(),
                });
            }
        }
    }
    routes
}

fn basic(access: &str, secret: &str) -> String {
    format!("Basic {}", STANDARD.encode(format!("{access}:{secret}")))
}

/// Without the body that it would need: who may ask is judged before.
fn request(route: &Route) -> Request {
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
    gateway.masters.add_key("AKENDED", SECRET, true, vec![all()]);
    gateway.masters.end_key("AKENDED");
    let routes = native_routes(&gateway).await;
    let before = gateway.masters.asked_for_real();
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
    assert_eq!(gateway.masters.asked_for_real(), before + 2, "a refused request reached the masters");
}

fn all() -> Grant {
    Grant { bucket: None, prefix: String::new(), rights: Rights::ALL }
}

/// A kind of key: its name, whether it administers the cluster, its grants, and which needs they meet on `bucket` and `key`.
type KeyKind = (&'static str, bool, Vec<Grant>, Vec<&'static str>);

fn kinds() -> Vec<KeyKind> {
    let none = Rights::default();
    let of = |rights| vec![Grant { bucket: None, prefix: String::new(), rights }];
    let elsewhere = Grant { bucket: Some(BucketName::new("other").unwrap()), ..all() };
    let beside = Grant { prefix: "key2/".to_owned(), ..all() };
    vec![
        ("AKNONE", false, vec![], vec![]),
        ("AKREAD", false, of(Rights { read: true, ..none }), vec!["Read"]),
        ("AKWRITE", false, of(Rights { write: true, ..none }), vec!["Write"]),
        ("AKDELETE", false, of(Rights { delete: true, ..none }), vec!["Delete"]),
        ("AKLIST", false, of(Rights { list: true, ..none }), vec!["List"]),
        ("AKADMIN", false, of(Rights { admin: true, ..none }), vec!["BucketAdmin"]),
        ("AKCLUSTER", true, vec![], vec!["ClusterAdmin", "Monitor"]),
        ("AKMONITOR", false, vec![Grant::monitoring()], vec!["Monitor"]),
        ("AKELSEWHERE", false, vec![elsewhere], vec![]),
        ("AKBESIDE", false, vec![beside], vec![]),
        ("AKALL", false, vec![all()], vec!["Read", "Write", "Delete", "List", "BucketAdmin"]),
    ]
}

#[tokio::test]
async fn every_key_may_do_what_it_was_granted_on_every_route_and_no_more() {
    let mut cases = 0;
    for (access, cluster_admin, grants, meets) in kinds() {
        // A cluster of its own: some of what is allowed removes the bucket.
        let gateway = TestGateway::with_bucket().await;
        let reaches = reach(&grants);
        gateway.masters.add_key(access, SECRET, cluster_admin, grants);
        for route in &native_routes(&gateway).await {
            let Route { method, target, needs } = route;
            let answer = request(route).with("authorization", basic(access, SECRET)).send(gateway.api).await;
            let shown = reaches || !target.starts_with("/v1/buckets/bucket");
            let may = needs.iter().any(|needs| (needs == "AnyKey" && shown) || meets.contains(&needs.as_str()));
            // Here files are named in the request's metadata or its body, and judged then.
            let unnamed = ["/v1/uploads/bucket", "/v1/buckets/bucket/commit"].contains(&target.as_str());
            assert!(answer.status != 401, "{access}: {method} {target}");
            assert!(unnamed || (answer.status == 403) != may, "{access}: {method} {target}: {}", answer.status);
            cases += 1;
        }
    }
    assert!(cases >= 200, "{cases}");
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
    for (access, cluster_admin, grants, meets) in kinds() {
        let gateway = TestGateway::with_bucket().await;
        let reaches = reach(&grants);
        gateway.masters.add_key(access, SECRET, cluster_admin, grants);
        let signer = Signer { access: access.to_owned(), ..Signer::default() };
        for s3_routes::Route { operation, needs, request } in s3_routes::routes() {
            let may = needs.into_iter().chain(of_source(&request)).all(|right| meets.contains(&word(right)));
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

/// Whether grants say anything of the bucket, or of a part of it: then its settings and figures are shown.
fn reach(grants: &[Grant]) -> bool {
    let mut of_files = grants.iter().filter(|grant| !grant.is_monitoring());
    of_files.any(|grant| grant.bucket.as_ref().is_none_or(|name| name.as_str() == "bucket"))
}

#[tokio::test]
async fn keys_that_have_ended_or_are_of_another_tenant_do_nothing_over_s3() {
    let gateway = TestGateway::with_bucket().await;
    gateway.masters.add_key("AKENDED", SECRET, true, vec![all()]);
    gateway.masters.end_key("AKENDED");
    gateway.masters.add_key("AKFOREIGN", SECRET, true, vec![all()]);
    gateway.masters.move_key("AKFOREIGN", TenantId(7));
    let before = gateway.masters.file("bucket", "key");
    for access in ["AKENDED", "AKFOREIGN"] {
        let signer = Signer { access: access.to_owned(), ..Signer::default() };
        for s3_routes::Route { operation, request, .. } in s3_routes::routes() {
            let answer = signer.sign(request, gateway.s3, "UNSIGNED-PAYLOAD").send(gateway.s3).await;
            // A key of another tenant sees its own buckets, and meets what there is not for anybody.
            let own = access == "AKFOREIGN" && operation == "ListBuckets";
            assert!(own || answer.status >= 400, "{access}: {operation}: {}", answer.status);
        }
    }
    assert_eq!(gateway.masters.file("bucket", "key"), before);
}
