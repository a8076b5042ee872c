//! What operations are called in the access logs of buckets: `REST.PUT.OBJECT`.

use super::operation::{Level, OPERATIONS, POST_OBJECT};
use crate::api::Api;
use http::Method;

/// What the process's own access log calls `name`. Requests of the HTTP API are called like those of S3 that do the same.
pub(crate) fn logged_name(api: Api, name: &str, method: &Method) -> String {
    let same = match name {
        "GetFile" => "GetObject",
        "HeadFile" => "HeadObject",
        "PutFile" => "PutObject",
        "DeleteFile" => "DeleteObject",
        "CopyFile" => "CopyObject",
        "MoveFile" => "RenameObject",
        "ListFiles" => "ListObjectsV2",
        "PutBucket" => "CreateBucket",
        name => name,
    };
    match (api, name) {
        (Api::Website, _) => format!("WEBSITE.{method}.OBJECT"),
        (_, "-") => "-".to_owned(),
        _ => rest_name(same).unwrap_or_else(|| format!("REST.{method}.{}", in_capitals(name))),
    }
}

/// The name of an operation of S3 there; `None`: it is none.
fn rest_name(operation: &str) -> Option<String> {
    if operation == POST_OBJECT.name {
        return Some("REST.POST.OBJECT".to_owned());
    }
    let row = OPERATIONS.iter().find(|row| row.name == operation)?;
    let copies = row.must().any(|word| word == "x-amz-copy-source");
    let method = if copies { "COPY" } else { row.method };
    let resource = match row.must().find(|word| !word.starts_with("x-amz-") && !word.contains('=')) {
        None => match row.level {
            Level::Service => "SERVICE",
            Level::Bucket => "BUCKET",
            Level::Object => "OBJECT",
        },
        Some("delete") => "MULTI_OBJECT_DELETE",
        Some("legal-hold") => "OBJECT_LOCK_LEGALHOLD",
        Some("logging") => "LOGGING_STATUS",
        Some("object-lock") => "OBJECT_LOCK_CONFIGURATION",
        Some("partNumber") => "PART",
        Some("policy") => "BUCKETPOLICY",
        Some("retention") => "OBJECT_LOCK_RETENTION",
        Some("tagging") if row.level == Level::Object => "OBJECT_TAGGING",
        Some("uploadId") => "UPLOAD",
        Some("versions") => "BUCKETVERSIONS",
        Some(word) => return Some(format!("REST.{method}.{}", in_capitals(word))),
    };
    Some(format!("REST.{method}.{resource}"))
}

/// `publicAccessBlock` as `PUBLIC_ACCESS_BLOCK`.
fn in_capitals(name: &str) -> String {
    let mut capitals = String::with_capacity(name.len() + 4);
    for letter in name.chars() {
        if letter.is_ascii_uppercase() && !capitals.is_empty() {
            capitals.push('_');
        }
        capitals.push(if letter == '-' { '_' } else { letter.to_ascii_uppercase() });
    }
    capitals
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn operations_are_called_as_s3_calls_them() {
        for (operation, name) in [
            ("GetObject", "REST.GET.OBJECT"),
            ("HeadObject", "REST.HEAD.OBJECT"),
            ("PutObject", "REST.PUT.OBJECT"),
            ("CopyObject", "REST.COPY.OBJECT"),
            ("DeleteObjects", "REST.POST.MULTI_OBJECT_DELETE"),
            ("CreateMultipartUpload", "REST.POST.UPLOADS"),
            ("UploadPart", "REST.PUT.PART"),
            ("UploadPartCopy", "REST.COPY.PART"),
            ("CompleteMultipartUpload", "REST.POST.UPLOAD"),
            ("AbortMultipartUpload", "REST.DELETE.UPLOAD"),
            ("ListObjectsV2", "REST.GET.BUCKET"),
            ("ListObjectVersions", "REST.GET.BUCKETVERSIONS"),
            ("GetBucketVersioning", "REST.GET.VERSIONING"),
            ("GetBucketLogging", "REST.GET.LOGGING_STATUS"),
            ("GetBucketPolicy", "REST.GET.BUCKETPOLICY"),
            ("PutObjectTagging", "REST.PUT.OBJECT_TAGGING"),
            ("PutPublicAccessBlock", "REST.PUT.PUBLIC_ACCESS_BLOCK"),
            ("ListBuckets", "REST.GET.SERVICE"),
        ] {
            assert_eq!(rest_name(operation).as_deref(), Some(name));
        }
        assert_eq!(rest_name("GetFile"), None);
        assert!(OPERATIONS.iter().all(|row| rest_name(row.name).is_some_and(|name| name.is_ascii())));
    }

    #[test]
    fn both_apis_call_the_same_alike() {
        let name = |api, name| logged_name(api, name, &Method::PUT);
        assert_eq!(name(Api::Native, "PutFile"), name(Api::S3, "PutObject"));
        assert_eq!(name(Api::Native, "MakeSnapshot"), "REST.PUT.MAKE_SNAPSHOT");
        assert_eq!(name(Api::S3, "-"), "-");
        assert_eq!(logged_name(Api::Website, "Visit", &Method::GET), "WEBSITE.GET.OBJECT");
        assert_eq!(logged_name(Api::S3, "Preflight", &Method::OPTIONS), "REST.OPTIONS.PREFLIGHT");
    }
}
