//! Every operation of S3 that is told apart here, a row each: how a request asks for it, which headers it may bring, which action of
//! policies it is, from which the right follows. Routes, refusals, rights, and the names in the log and the metrics are read from this table.
//!
//! A request that changes something may ask for nothing that its row does not name: what is passed over in a read is at worst a
//! wrong answer, in a write it is data that is gone. (`PUT /b/k?encryption` changes how an object is encrypted; taken for PutObject, it would
//! replace the object by the document.) What is to the right of the table is held against Amazon's own model of the API by a test.

use super::error::{error, unsupported, with_member};
use crate::checksum::Algorithm;
use cairn_common::policy::Action;
use cairn_common::wire::master::Right;
use http::{HeaderMap, HeaderValue, Method, header};
use s3s::{S3ErrorCode, S3Result};

/// What the path of a request names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Level {
    Service,
    Bucket,
    Object,
}

/// What the body of a request is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum BodyKind {
    /// Bytes to be stored.
    Content,
    /// A document, or nothing.
    Document,
    /// The same; but digests in the head are of the object that is made, not of the document that asks for it.
    Recipe,
    /// Fields of a browser's form, and a file.
    Form,
}

/// A row of the table.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Operation {
    /// Its name in the API reference, in the log and in metrics.
    pub(crate) name: &'static str,
    pub(super) method: &'static str,
    pub(super) level: Level,
    /// What is required, separated by spaces: in the query, the sub-resource first, or as a header. A trailing `?` means optional.
    asks: &'static str,
    /// `x-amz-` headers that it may bring, beside those of every request. A `*` at the end stands for any end.
    headers: &'static [&'static [&'static str]],
    pub(crate) body: BodyKind,
    /// What it is, in the words of rights; `None`: any key may ask for it.
    pub(crate) action: Option<Action>,
}

/// Headers of every request: who sends it, how it is signed, whom it is for.
const ALWAYS: &[&str] = &[
    "x-amz-api-version",
    "x-amz-cf-id",
    "x-amz-content-sha256",
    "x-amz-date",
    "x-amz-decoded-content-length",
    "x-amz-expected-bucket-owner",
    "x-amz-request-payer",
    "x-amz-sdk-checksum-algorithm",
    "x-amz-security-token",
    "x-amz-trailer",
    "x-amz-user-agent",
];

/// What an object is to be.
const OBJECT: &[&str] = &[
    "x-amz-acl",
    "x-amz-checksum-algorithm",
    "x-amz-checksum-type",
    "x-amz-grant-*",
    "x-amz-meta-*",
    "x-amz-object-lock-legal-hold",
    "x-amz-object-lock-mode",
    "x-amz-object-lock-retain-until-date",
    "x-amz-storage-class",
    "x-amz-tagging",
    "x-amz-website-redirect-location",
];

/// What answers say of an object. Some clients send the headers of one back when they copy it; they ask for nothing.
const ANSWERED: &[&str] =
    &["x-amz-expiration", "x-amz-mp-parts-count", "x-amz-replication-status", "x-amz-restore", "x-amz-tagging-count"];

/// How it is to be encrypted.
const SEALED: &[&str] = &[
    "x-amz-server-side-encryption",
    "x-amz-server-side-encryption-aws-kms-key-id",
    "x-amz-server-side-encryption-bucket-key-enabled",
    "x-amz-server-side-encryption-context",
    "x-amz-server-side-encryption-customer-algorithm",
    "x-amz-server-side-encryption-customer-key",
    "x-amz-server-side-encryption-customer-key-md5",
];

/// What it is made of.
const SOURCE: &[&str] = &[
    "x-amz-copy-source",
    "x-amz-copy-source-if-match",
    "x-amz-copy-source-if-modified-since",
    "x-amz-copy-source-if-none-match",
    "x-amz-copy-source-if-unmodified-since",
    "x-amz-copy-source-range",
    "x-amz-copy-source-server-side-encryption-customer-algorithm",
    "x-amz-copy-source-server-side-encryption-customer-key",
    "x-amz-copy-source-server-side-encryption-customer-key-md5",
    "x-amz-source-expected-bucket-owner",
];

/// What a copy takes over. Objects have no annotations here, so there are none to be copied or left out.
const DIRECTIVES: &[&str] = &[
    "x-amz-annotation-directive",
    "x-amz-metadata-directive",
    "x-amz-object-annotation-directive",
    "x-amz-tagging-directive",
];

const ACL: &[&str] = &["x-amz-acl", "x-amz-grant-*"];
const BYPASS: &[&str] = &["x-amz-bypass-governance-retention"];
/// Cairn's own: what an imported version was.
const ORIGIN: &[&str] = &[cairn_import::origin::HEADER];
/// Cairn's own: a setting is only judged.
const DRY_RUN: &[&str] = &[cairn_import::DRY_RUN_HEADER];
const MFA: &[&str] = &["x-amz-mfa"];
const LOCK_TOKEN: &[&str] = &["x-amz-bucket-object-lock-token"];

/// Sub-resources of S3 that no row has, and what has them.
const ELSEWHERE: &[(&str, Level)] = &[
    ("abac", Level::Bucket),
    ("annotation", Level::Object),
    ("default-storage-class", Level::Bucket),
    ("encryption", Level::Object),
    ("metadataAnnotationTable", Level::Bucket),
    ("metadataConfiguration", Level::Bucket),
    ("metadataInventoryTable", Level::Bucket),
    ("metadataJournalTable", Level::Bucket),
    ("part", Level::Object),
    ("session", Level::Bucket),
];

/// Parameters that decide how a browser treats an object: only signed requests may set them.
const OVERRIDES: &[&str] = &[
    "response-cache-control",
    "response-content-disposition",
    "response-content-encoding",
    "response-content-language",
    "response-content-type",
    "response-expires",
];

const fn get(name: &'static str, level: Level, asks: &'static str, action: Option<Action>) -> Operation {
    Operation { name, method: "GET", level, asks, headers: &[], body: BodyKind::Document, action }
}

/// Configures a bucket, or takes that back.
const fn set(name: &'static str, method: &'static str, asks: &'static str, action: Option<Action>) -> Operation {
    Operation { name, method, level: Level::Bucket, asks, headers: &[], body: BodyKind::Document, action }
}

/// Changes an object.
const fn change(name: &'static str, method: &'static str, asks: &'static str, action: Action) -> Operation {
    Operation { name, method, level: Level::Object, asks, headers: &[], body: BodyKind::Document, action: Some(action) }
}

/// Only its body distinguishes a browser's form upload from other requests.
pub(crate) static POST_OBJECT: Operation =
    Operation { level: Level::Bucket, ..change("PostObject", "POST", "", Action::PutObject).of(BodyKind::Form) };

/// What a form may ask for as well, in its fields.
pub(crate) const PUT_OBJECT: Operation =
    change("PutObject", "PUT", "", Action::PutObject).with(&[OBJECT, SEALED]).of(BodyKind::Content);

impl Operation {
    /// Whether what it does follows from what is under its key, beside reading that, which is asked for with the object itself.
    pub(crate) fn looks_at_object(&self, headers: &HeaderMap) -> bool {
        let is_conditional = || {
            let names = headers.keys().map(http::HeaderName::as_str);
            names.into_iter().any(|name| name.starts_with("if-") || name.starts_with("x-amz-if-match-"))
        };
        match self.name {
            "GetObject" | "HeadObject" | "ListParts" | "UploadPart" | "UploadPartCopy" | "AbortMultipartUpload" => {
                false
            }
            "PutObject"
            | "CopyObject"
            | "RenameObject"
            | "CreateMultipartUpload"
            | "CompleteMultipartUpload"
            | "DeleteObject" => is_conditional(),
            _ => self.level == Level::Object,
        }
    }

    /// Whether it adds a part to an upload, or completes one.
    pub(crate) fn continues_upload(&self) -> bool {
        matches!(self.name, "UploadPart" | "UploadPartCopy" | "CompleteMultipartUpload")
    }

    const fn with(self, headers: &'static [&'static [&'static str]]) -> Operation {
        Operation { headers, ..self }
    }

    const fn of(self, body: BodyKind) -> Operation {
        Operation { body, ..self }
    }

    /// The operation that a request asks for.
    pub(crate) fn find(
        method: &Method,
        level: Level,
        query: Query<'_>,
        headers: &HeaderMap,
    ) -> Option<&'static Operation> {
        let kind = headers.get(header::CONTENT_TYPE).map(HeaderValue::as_bytes).unwrap_or_default();
        // `s3s` would keep the file of a form in memory before it knows whose it is.
        if method == Method::POST && kind.to_ascii_lowercase().starts_with(b"multipart/form-data") {
            return (level == Level::Bucket).then_some(&POST_OBJECT);
        }
        let is_there = |word: &str| match word.split_once('=') {
            _ if word.starts_with("x-amz-") => headers.contains_key(word),
            Some((name, value)) => query.iter().any(|(other, given)| other == name && given == value),
            None => query.iter().any(|(name, _)| name == word),
        };
        let fits = |row: &&Operation| row.method == method && row.level == level && row.must().all(is_there);
        OPERATIONS.iter().find(fits)
    }

    pub(super) fn must(&self) -> impl Iterator<Item = &'static str> {
        self.asks.split_ascii_whitespace().filter(|word| !word.ends_with('?'))
    }

    /// Whether it changes something.
    pub(crate) fn changes(&self) -> bool {
        !matches!(self.method, "GET" | "HEAD")
    }

    /// Whether it lists what is below a prefix.
    pub(crate) fn lists(&self) -> bool {
        use Action::{ListBucket, ListBucketMultipartUploads, ListBucketVersions};
        let action = self.action.filter(|_| self.method == "GET");
        matches!(action, Some(ListBucket | ListBucketVersions | ListBucketMultipartUploads))
    }

    /// Whether it answers for each of several objects separately.
    pub(crate) fn is_batch(&self) -> bool {
        self.name == "DeleteObjects"
    }

    /// The right that a grant must have to allow it; `None`: any does, or it depends on the object.
    pub(crate) fn right(&self) -> Option<Right> {
        let right = self.action.map(Action::right).filter(|right| *right != Right::List || self.lists());
        right.filter(|_| !self.is_batch())
    }

    /// Refuses what a request asks for beside the operation, before anything of its body is read.
    pub(crate) fn check(&self, query: Query<'_>, headers: &HeaderMap, is_signed: bool) -> S3Result<()> {
        if let Some((name, _)) = query.iter().find(|(name, _)| !is_signed && OVERRIDES.contains(&name.as_str())) {
            return Err(error(S3ErrorCode::InvalidRequest, format!("{name} needs a signed request")));
        }
        if let Some((name, _)) = query.iter().find(|(name, value)| self.is_meant(name, value) && !self.takes(name)) {
            if name == "versionId" {
                let message = format!("{} makes a version and replaces none; it takes no versionId", self.name);
                return Err(error(S3ErrorCode::InvalidArgument, message));
            }
            return Err(unsupported(&format!("{} with the sub-resource '{}'", self.name, shown(name))));
        }
        self.check_headers(headers)
    }

    /// Refuses headers that ask for something that the operation does not do. An empty one asks for nothing.
    pub(crate) fn check_headers(&self, headers: &HeaderMap) -> S3Result<()> {
        let asks = |name: &str| headers.get_all(name).iter().any(|value| !value.is_empty());
        // What is stored is the whole. A piece of it, which this header speaks of, would take its place; S3 refuses it alike.
        let is_piece = |name: &str| name == "content-range" && self.body == BodyKind::Content;
        let is_foreign = |name: &str| name.starts_with("x-amz-") && !self.takes_header(name);
        let refused = |name: &&str| (is_piece(name) || is_foreign(name)) && asks(name);
        match headers.keys().map(http::HeaderName::as_str).find(refused) {
            Some(name) if self.changes() => {
                let problem = unsupported(&format!("{} with the header {}", self.name, shown(name)));
                Err(with_member(problem, "Header", &shown(name)))
            }
            _ => Ok(()),
        }
    }

    fn takes(&self, name: &str) -> bool {
        self.asks.split_ascii_whitespace().any(|word| word.split(['=', '?']).next() == Some(name))
    }

    /// Whether a parameter that the operation does not take asks for something else than the operation. In a read, that is a sub-resource
    /// without a value: with one, it is a client's own parameter of the same name. In a write it is whatever could be a sub-resource,
    /// also of an S3 that is newer than this table.
    fn is_meant(&self, name: &str, value: &str) -> bool {
        let rows = OPERATIONS.iter().filter_map(|row| Some((row.must().next()?, row.level)));
        let mut known = rows.chain(ELSEWHERE.iter().copied());
        match name {
            // Signs the request, or counts as a header.
            _ if is_header(name) => false,
            "versionId" => self.changes() && !value.is_empty(),
            _ if self.changes() => value.is_empty() || known.any(|(known, _)| known == name),
            "partNumber" => false,
            _ => value.is_empty() && known.any(|known| known == (name, self.level)),
        }
    }

    fn takes_header(&self, name: &str) -> bool {
        let is_it = |known: &&str| known.strip_suffix('*').map_or(name == *known, |start| name.starts_with(start));
        let mut known = self.headers.iter().copied().chain([ALWAYS]).flatten();
        known.any(is_it) || Algorithm::from_header(name).is_some()
    }
}

/// Names and values of a query.
pub(crate) type Query<'a> = &'a [(String, String)];

/// Whether a parameter of a query is one that may stand in the head instead.
pub(crate) fn is_header(name: &str) -> bool {
    name.get(..6).is_some_and(|start| start.eq_ignore_ascii_case("x-amz-"))
}

/// Whether a parameter decides what is done, or what is answered with an object: those are what Signature Version 2 signs of a query.
pub(crate) fn is_subresource(name: &str) -> bool {
    let is_of = |row: &Operation| row.must().any(|word| word == name);
    let is_row = || !is_header(name) && name != "id" && OPERATIONS.iter().any(is_of);
    OVERRIDES.contains(&name) || matches!(name, "versionId" | "select-type") || is_row()
}

/// As much of an untrusted name as a response repeats.
fn shown(name: &str) -> String {
    name.chars().take(64).collect()
}

/// The table. Of rows that a request fits, the first counts: those that ask for more stand before those that ask for less.
#[rustfmt::skip]
pub(crate) const OPERATIONS: &[Operation] = {
    use Action as A;
    use BodyKind::{Content, Recipe};
    use Level::{Bucket, Object, Service};
    &[
        get("ListBuckets", Service, "", None),

        // Objects.
        get("GetObjectAcl", Object, "acl", Some(A::GetObjectAcl)),
        get("GetObjectAttributes", Object, "attributes", Some(A::GetObjectAttributes)),
        get("GetObjectLegalHold", Object, "legal-hold", Some(A::GetObjectLegalHold)),
        get("GetObjectRetention", Object, "retention", Some(A::GetObjectRetention)),
        get("GetObjectTagging", Object, "tagging", Some(A::GetObjectTagging)),
        get("GetObjectTorrent", Object, "torrent", Some(A::GetObjectTorrent)),
        get("ListParts", Object, "uploadId", Some(A::ListMultipartUploadParts)),
        get("GetObject", Object, "", Some(A::GetObject)),
        Operation { method: "HEAD", ..get("HeadObject", Object, "", Some(A::GetObject)) },
        change("PutObjectAcl", "PUT", "acl versionId?", A::PutObjectAcl).with(&[ACL]),
        change("PutObjectLegalHold", "PUT", "legal-hold versionId?", A::PutObjectLegalHold),
        change("PutObjectRetention", "PUT", "retention versionId?", A::PutObjectRetention).with(&[BYPASS]),
        change("PutObjectTagging", "PUT", "tagging versionId?", A::PutObjectTagging),
        // Reading the source is checked with the source's name, in the operations.
        change("RenameObject", "PUT", "renameObject x-amz-rename-source", A::PutObject).with(&[&["x-amz-rename-source*", "x-amz-client-token"]]),
        change("UploadPartCopy", "PUT", "partNumber uploadId x-amz-copy-source", A::PutObject).with(&[SOURCE, SEALED]).of(Recipe),
        change("UploadPart", "PUT", "partNumber uploadId", A::PutObject)
            .with(&[&["x-amz-checksum-algorithm", "x-amz-checksum-type"], SEALED]).of(Content),
        change("CopyObject", "PUT", "x-amz-copy-source", A::PutObject).with(&[OBJECT, ANSWERED, SEALED, SOURCE, DIRECTIVES]).of(Recipe),
        PUT_OBJECT.with(&[OBJECT, SEALED, ORIGIN]),
        change("CreateMultipartUpload", "POST", "uploads", A::PutObject).with(&[OBJECT, ANSWERED, SEALED, DIRECTIVES]),
        // Some clients say once more here what they said when the upload began.
        change("CompleteMultipartUpload", "POST", "uploadId", A::PutObject)
            .with(&[OBJECT, SEALED, ORIGIN, &["x-amz-mp-object-size"]]).of(Recipe),
        change("RestoreObject", "POST", "restore versionId?", A::RestoreObject),
        change("SelectObjectContent", "POST", "select select-type=2", A::GetObject).with(&[SEALED]),
        change("DeleteObjectTagging", "DELETE", "tagging versionId?", A::DeleteObjectTagging),
        change("AbortMultipartUpload", "DELETE", "uploadId", A::AbortMultipartUpload).with(&[&["x-amz-if-match-initiated-time"]]),
        change("DeleteObject", "DELETE", "versionId?", A::DeleteObject)
            .with(&[BYPASS, MFA, ORIGIN, &["x-amz-if-match-last-modified-time", "x-amz-if-match-size"]]),

        // Buckets. Of a feature that is not here, reading says that it is not configured.
        get("GetBucketAnalyticsConfiguration", Bucket, "analytics id", Some(A::GetAnalyticsConfiguration)),
        get("GetBucketIntelligentTieringConfiguration", Bucket, "intelligent-tiering id", Some(A::GetIntelligentTieringConfiguration)),
        get("GetBucketInventoryConfiguration", Bucket, "inventory id", Some(A::GetInventoryConfiguration)),
        get("GetBucketMetricsConfiguration", Bucket, "metrics id", Some(A::GetMetricsConfiguration)),
        get("ListBucketAnalyticsConfigurations", Bucket, "analytics", Some(A::GetAnalyticsConfiguration)),
        get("ListBucketIntelligentTieringConfigurations", Bucket, "intelligent-tiering", Some(A::GetIntelligentTieringConfiguration)),
        get("ListBucketInventoryConfigurations", Bucket, "inventory", Some(A::GetInventoryConfiguration)),
        get("ListBucketMetricsConfigurations", Bucket, "metrics", Some(A::GetMetricsConfiguration)),
        get("GetBucketAccelerateConfiguration", Bucket, "accelerate", Some(A::GetAccelerateConfiguration)),
        get("GetBucketAcl", Bucket, "acl", Some(A::GetBucketAcl)),
        get("GetBucketCors", Bucket, "cors", Some(A::GetBucketCORS)),
        get("GetBucketEncryption", Bucket, "encryption", Some(A::GetEncryptionConfiguration)),
        get("GetBucketLifecycleConfiguration", Bucket, "lifecycle", Some(A::GetLifecycleConfiguration)),
        get("GetBucketLocation", Bucket, "location", Some(A::GetBucketLocation)),
        get("GetBucketLogging", Bucket, "logging", Some(A::GetBucketLogging)),
        get("GetBucketMetadataTableConfiguration", Bucket, "metadataTable", None),
        get("GetBucketNotificationConfiguration", Bucket, "notification", Some(A::GetBucketNotification)),
        get("GetBucketOwnershipControls", Bucket, "ownershipControls", Some(A::GetBucketOwnershipControls)),
        get("GetBucketPolicy", Bucket, "policy", Some(A::GetBucketPolicy)),
        get("GetBucketPolicyStatus", Bucket, "policyStatus", Some(A::GetBucketPolicyStatus)),
        get("GetBucketReplication", Bucket, "replication", Some(A::GetReplicationConfiguration)),
        get("GetBucketRequestPayment", Bucket, "requestPayment", Some(A::GetBucketRequestPayment)),
        get("GetBucketTagging", Bucket, "tagging", Some(A::GetBucketTagging)),
        get("GetBucketVersioning", Bucket, "versioning", Some(A::GetBucketVersioning)),
        get("GetBucketWebsite", Bucket, "website", Some(A::GetBucketWebsite)),
        get("GetObjectLockConfiguration", Bucket, "object-lock", Some(A::GetBucketObjectLockConfiguration)),
        get("GetPublicAccessBlock", Bucket, "publicAccessBlock", Some(A::GetBucketPublicAccessBlock)),
        get("ListMultipartUploads", Bucket, "uploads", Some(A::ListBucketMultipartUploads)),
        get("ListObjectVersions", Bucket, "versions", Some(A::ListBucketVersions)),
        get("ListObjectsV2", Bucket, "list-type=2", Some(A::ListBucket)),
        get("ListObjects", Bucket, "", Some(A::ListBucket)),
        Operation { method: "HEAD", ..get("HeadBucket", Bucket, "", Some(A::ListBucket)) },
        // Only a caller with the right to set it learns that it cannot be set.
        set("PutBucketAccelerateConfiguration", "PUT", "accelerate", Some(A::PutAccelerateConfiguration)),
        set("PutBucketAcl", "PUT", "acl", Some(A::PutBucketAcl)).with(&[ACL]),
        set("PutBucketAnalyticsConfiguration", "PUT", "analytics id?", Some(A::PutAnalyticsConfiguration)),
        set("PutBucketCors", "PUT", "cors", Some(A::PutBucketCORS)).with(&[DRY_RUN]),
        set("PutBucketEncryption", "PUT", "encryption", Some(A::PutEncryptionConfiguration)).with(&[DRY_RUN]),
        set("PutBucketIntelligentTieringConfiguration", "PUT", "intelligent-tiering id?", Some(A::PutIntelligentTieringConfiguration)),
        set("PutBucketInventoryConfiguration", "PUT", "inventory id?", Some(A::PutInventoryConfiguration)),
        set("PutBucketLifecycleConfiguration", "PUT", "lifecycle", Some(A::PutLifecycleConfiguration))
            .with(&[&["x-amz-transition-default-minimum-object-size"], DRY_RUN]),
        set("PutBucketLogging", "PUT", "logging", Some(A::PutBucketLogging)),
        set("PutBucketMetricsConfiguration", "PUT", "metrics id?", Some(A::PutMetricsConfiguration)),
        set("PutBucketNotificationConfiguration", "PUT", "notification", Some(A::PutBucketNotification))
            .with(&[&["x-amz-skip-destination-validation"]]),
        set("PutBucketOwnershipControls", "PUT", "ownershipControls", Some(A::PutBucketOwnershipControls)).with(&[DRY_RUN]),
        set("PutBucketPolicy", "PUT", "policy", Some(A::PutBucketPolicy)).with(&[&["x-amz-confirm-remove-self-bucket-access"], DRY_RUN]),
        set("PutBucketReplication", "PUT", "replication", Some(A::PutReplicationConfiguration)).with(&[LOCK_TOKEN]),
        set("PutBucketRequestPayment", "PUT", "requestPayment", Some(A::PutBucketRequestPayment)),
        set("PutBucketTagging", "PUT", "tagging", Some(A::PutBucketTagging)).with(&[DRY_RUN]),
        set("PutBucketVersioning", "PUT", "versioning", Some(A::PutBucketVersioning)).with(&[MFA, DRY_RUN]),
        set("PutBucketWebsite", "PUT", "website", Some(A::PutBucketWebsite)).with(&[DRY_RUN]),
        set("PutObjectLockConfiguration", "PUT", "object-lock", Some(A::PutBucketObjectLockConfiguration)).with(&[LOCK_TOKEN, DRY_RUN]),
        set("PutPublicAccessBlock", "PUT", "publicAccessBlock", Some(A::PutBucketPublicAccessBlock)).with(&[DRY_RUN]),
        set("CreateBucket", "PUT", "", Some(A::CreateBucket))
            .with(&[ACL, &["x-amz-bucket-object-lock-enabled", "x-amz-object-ownership"]]),
        set("DeleteObjects", "POST", "delete", Some(A::DeleteObject)).with(&[BYPASS, MFA]),
        set("DeleteBucketAnalyticsConfiguration", "DELETE", "analytics id?", Some(A::PutAnalyticsConfiguration)),
        set("DeleteBucketCors", "DELETE", "cors", Some(A::PutBucketCORS)),
        set("DeleteBucketEncryption", "DELETE", "encryption", Some(A::PutEncryptionConfiguration)),
        set("DeleteBucketIntelligentTieringConfiguration", "DELETE", "intelligent-tiering id?", Some(A::PutIntelligentTieringConfiguration)),
        set("DeleteBucketInventoryConfiguration", "DELETE", "inventory id?", Some(A::PutInventoryConfiguration)),
        set("DeleteBucketLifecycle", "DELETE", "lifecycle", Some(A::PutLifecycleConfiguration)),
        set("DeleteBucketMetricsConfiguration", "DELETE", "metrics id?", Some(A::PutMetricsConfiguration)),
        set("DeleteBucketOwnershipControls", "DELETE", "ownershipControls", Some(A::PutBucketOwnershipControls)),
        set("DeleteBucketPolicy", "DELETE", "policy", Some(A::DeleteBucketPolicy)),
        set("DeleteBucketReplication", "DELETE", "replication", Some(A::PutReplicationConfiguration)),
        set("DeleteBucketTagging", "DELETE", "tagging", Some(A::PutBucketTagging)),
        set("DeleteBucketWebsite", "DELETE", "website", Some(A::DeleteBucketWebsite)),
        set("DeletePublicAccessBlock", "DELETE", "publicAccessBlock", Some(A::PutBucketPublicAccessBlock)),
        set("DeleteBucket", "DELETE", "", Some(A::DeleteBucket)),
    ]
};
