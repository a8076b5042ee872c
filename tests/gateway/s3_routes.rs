//! Every operation of S3 as a request, made from the names in the gateway's own table: one that is added there and has no request here
//! fails these tests, so nothing is routed that they do not try.

use crate::support::TestGateway;
use crate::support::http::Request;
use crate::support::sign::Signer;
use cairn_common::wire::master::Right;
use cairn_gateway::Gateway;
use std::io;
use std::sync::{Arc, Mutex};

/// An operation on `bucket` and `key`.
pub(crate) struct Route {
    pub(crate) operation: &'static str,
    pub(crate) needs: Option<Right>,
    pub(crate) request: Request,
}

/// All of them.
pub(crate) fn routes() -> Vec<Route> {
    let route = |(operation, needs)| Route { operation, needs, request: request(operation) };
    Gateway::s3_operations().map(route).collect()
}

const UPLOAD: &str = "uploadId=0000000000000001";

/// Operations whose names say neither the method nor what it is done to.
fn request(operation: &str) -> Request {
    let object = |method: &str, query: &str| Request::new(method, &format!("/bucket/key?{query}"));
    match operation {
        "ListBuckets" => Request::new("GET", "/"),
        "CreateBucket" => Request::new("PUT", "/bucket"),
        "DeleteObjects" => Request::new("POST", "/bucket?delete="),
        "CopyObject" => copying(Request::new("PUT", "/bucket/key")),
        "RenameObject" => object("PUT", "renameObject=").with("x-amz-rename-source", "other"),
        "CreateMultipartUpload" => object("POST", "uploads="),
        "UploadPart" => object("PUT", &format!("partNumber=1&{UPLOAD}")),
        "UploadPartCopy" => copying(object("PUT", &format!("partNumber=1&{UPLOAD}"))),
        "CompleteMultipartUpload" => object("POST", UPLOAD),
        "AbortMultipartUpload" => object("DELETE", UPLOAD),
        "ListParts" => object("GET", UPLOAD),
        "RestoreObject" => object("POST", "restore="),
        "SelectObjectContent" => object("POST", "select=&select-type=2"),
        regular => by_name(regular).unwrap_or_else(|| panic!("{regular} has no request: write one")),
    }
}

fn copying(request: Request) -> Request {
    request.with("x-amz-copy-source", "bucket/other")
}

/// What stands behind the verb in the names of operations, and the address of it.
#[rustfmt::skip]
const SUBJECTS: &[(&str, &str)] = &[
    ("Object", "/bucket/key"), ("ObjectAcl", "/bucket/key?acl="), ("ObjectAttributes", "/bucket/key?attributes="),
    ("ObjectLegalHold", "/bucket/key?legal-hold="), ("ObjectRetention", "/bucket/key?retention="),
    ("ObjectTagging", "/bucket/key?tagging="), ("ObjectTorrent", "/bucket/key?torrent="),
    ("Bucket", "/bucket"), ("Objects", "/bucket"), ("ObjectsV2", "/bucket?list-type=2"), ("ObjectVersions", "/bucket?versions="),
    ("MultipartUploads", "/bucket?uploads="),
    ("BucketAccelerateConfiguration", "/bucket?accelerate="), ("BucketAcl", "/bucket?acl="),
    ("BucketAnalyticsConfiguration", "/bucket?analytics=&id=1"), ("BucketAnalyticsConfigurations", "/bucket?analytics="),
    ("BucketCors", "/bucket?cors="), ("BucketEncryption", "/bucket?encryption="),
    ("BucketIntelligentTieringConfiguration", "/bucket?id=1&intelligent-tiering="),
    ("BucketIntelligentTieringConfigurations", "/bucket?intelligent-tiering="),
    ("BucketInventoryConfiguration", "/bucket?id=1&inventory="), ("BucketInventoryConfigurations", "/bucket?inventory="),
    ("BucketLifecycle", "/bucket?lifecycle="), ("BucketLifecycleConfiguration", "/bucket?lifecycle="),
    ("BucketLocation", "/bucket?location="), ("BucketLogging", "/bucket?logging="),
    ("BucketMetadataTableConfiguration", "/bucket?metadataTable="),
    ("BucketMetricsConfiguration", "/bucket?id=1&metrics="), ("BucketMetricsConfigurations", "/bucket?metrics="),
    ("BucketNotificationConfiguration", "/bucket?notification="), ("BucketOwnershipControls", "/bucket?ownershipControls="),
    ("BucketPolicy", "/bucket?policy="), ("BucketPolicyStatus", "/bucket?policyStatus="),
    ("BucketReplication", "/bucket?replication="), ("BucketRequestPayment", "/bucket?requestPayment="),
    ("BucketTagging", "/bucket?tagging="), ("BucketVersioning", "/bucket?versioning="), ("BucketWebsite", "/bucket?website="),
    ("ObjectLockConfiguration", "/bucket?object-lock="), ("PublicAccessBlock", "/bucket?publicAccessBlock="),
];

fn by_name(operation: &str) -> Option<Request> {
    let verbs = [("Get", "GET"), ("List", "GET"), ("Head", "HEAD"), ("Put", "PUT"), ("Delete", "DELETE")];
    let (subject, method) = verbs.iter().find_map(|(verb, method)| Some((operation.strip_prefix(verb)?, *method)))?;
    let (_, target) = SUBJECTS.iter().find(|(name, _)| *name == subject)?;
    Some(Request::new(method, target))
}

/// What is logged, in memory.
#[derive(Clone, Default)]
struct Lines(Arc<Mutex<Vec<u8>>>);

impl io::Write for Lines {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.lock().unwrap().extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[tokio::test]
async fn every_request_reaches_the_operation_that_it_is_for() {
    let lines = Lines::default();
    let writer = lines.clone();
    let log = tracing_subscriber::fmt().with_ansi(false).with_writer(move || writer.clone()).finish();
    // Of all threads: what others log is told apart by its request.
    tracing::subscriber::set_global_default(log).unwrap();
    let gateway = TestGateway::with_bucket().await;
    for Route { operation, request, .. } in routes() {
        let answer = Signer::default().sign(request, gateway.s3, "UNSIGNED-PAYLOAD").send(gateway.s3).await;
        let id = format!("access: id={}", answer.header("x-amz-request-id"));
        // The line is written when the answer was taken, which is before its connection ends.
        let logged = String::from_utf8(std::mem::take(&mut *lines.0.lock().unwrap())).unwrap();
        let line = logged.lines().find(|line| line.contains(&id));
        let found = line.is_some_and(|line| line.contains(&format!("operation=\"{operation}\"")));
        assert!(found, "{operation}: {line:?}");
    }
}
