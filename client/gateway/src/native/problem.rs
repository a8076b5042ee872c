//! Errors of the native API: RFC 9457 documents that a program can match on and a person can act on.
//!
//! `type` is a URN that never changes; `detail` says what happened and what to do next. What went wrong inside is logged under
//! the request's id and never sent.

use super::remedy;
use crate::access_log::RequestLog;
use crate::conditions::MalformedTags;
use crate::copy::CopyError;
use crate::credentials::CredentialError;
use crate::federation::FederationError;
use crate::limits::RETRY_AFTER_S;
use crate::old_store::OldStoreError;
use crate::sse::{KeyError, OpenError};
use crate::upload::{BodyError, DigestError, FormError};
use axum::body::Body;
use axum::response::{IntoResponse as _, Response};
use cairn_admin::AdminError;
use cairn_client::{Error, GetError, PutError};
use cairn_common::error::ErrorKind;
use cairn_common::file::AttributesError;
use cairn_common::iam::IamFault;
use cairn_common::name::NameError;
use cairn_common::remedy::explain;
use cairn_common::wire::command::Refusal;
use cairn_common::wire::master::MasterError;
use http::{HeaderMap, HeaderValue, StatusCode, header};
use serde::Serialize;

/// An answer that says why not. One pointer: most functions return one in their rarest case.
#[derive(Clone, Debug)]
pub(crate) struct Problem(Box<Parts>);

#[derive(Clone, Debug)]
struct Parts {
    status: StatusCode,
    /// Last part of the URN.
    kind: &'static str,
    title: &'static str,
    detail: String,
    headers: HeaderMap,
}

#[derive(Serialize)]
struct ProblemDocument<'a> {
    r#type: String,
    title: &'a str,
    status: u16,
    detail: &'a str,
    request_id: &'a str,
}

/// What a function of the API comes to.
pub(crate) type Outcome<T> = Result<T, Problem>;

impl Problem {
    /// A problem of one kind. The title of a kind never changes.
    pub(crate) fn new(
        status: StatusCode,
        kind: &'static str,
        title: &'static str,
        detail: impl Into<String>,
    ) -> Problem {
        Problem(Box::new(Parts { status, kind, title, detail: detail.into(), headers: HeaderMap::new() }))
    }

    /// The status of its answer.
    pub(crate) fn status(&self) -> StatusCode {
        self.0.status
    }

    /// What happened, and what to do next.
    pub(crate) fn detail(&self) -> &str {
        &self.0.detail
    }

    /// Headers of its answer, beside those of all.
    pub(crate) fn headers(&self) -> &HeaderMap {
        &self.0.headers
    }

    /// Whether it says that the caller may not do this.
    pub(crate) fn is_denial(&self) -> bool {
        self.0.status == StatusCode::FORBIDDEN
    }

    /// The same with a header on its answer.
    pub(crate) fn with(mut self, name: header::HeaderName, value: impl AsRef<str>) -> Problem {
        self.0.headers.extend(HeaderValue::from_bytes(value.as_ref().as_bytes()).map(|value| (name, value)));
        self
    }

    /// The same, of one of several changes that are made together.
    fn of_change(mut self, index: u32) -> Problem {
        self.0.detail = format!("changes[{index}]: {} Nothing was changed.", self.0.detail);
        self
    }

    /// The answer, under the id of its request.
    pub(crate) fn into_response(self, log: &RequestLog) -> Response {
        let Parts { status, kind, title, detail, headers } = *self.0;
        if let Some(notes) = log.notes() {
            notes.set_error(kind);
        }
        let document = ProblemDocument {
            r#type: format!("urn:cairn:problem:{kind}"),
            title,
            status: status.as_u16(),
            detail: &detail,
            request_id: &log.id,
        };
        // A document of texts and a number is never refused.
        let mut body = serde_json::to_vec_pretty(&document).unwrap_or_default();
        body.push(b'\n');
        let mut response = (status, headers, Body::from(body)).into_response();
        response.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static("application/problem+json"));
        if matches!(status, StatusCode::SERVICE_UNAVAILABLE | StatusCode::TOO_MANY_REQUESTS) {
            response.headers_mut().insert(header::RETRY_AFTER, HeaderValue::from(RETRY_AFTER_S));
        }
        response
    }
}

/// The request is wrong; `detail` says how.
pub(crate) fn bad_request(detail: impl Into<String>) -> Problem {
    Problem::new(StatusCode::BAD_REQUEST, "bad-request", "The request is not valid", detail)
}

/// The caller is unknown.
pub(crate) fn unauthorized(detail: impl Into<String>) -> Problem {
    Problem::new(StatusCode::UNAUTHORIZED, "unauthorized", "An access key is needed", detail)
        .with(header::WWW_AUTHENTICATE, "Basic realm=\"cairn\", charset=\"UTF-8\", Bearer realm=\"cairn\"")
}

/// A link does not hold. There is no Basic challenge: browsers would ask for a password, which the link's holder does not have.
pub(crate) fn bad_link(detail: &str) -> Problem {
    let mut problem = unauthorized(detail);
    problem.0.headers.insert(header::WWW_AUTHENTICATE, HeaderValue::from_static("Bearer realm=\"cairn\""));
    problem
}

/// The caller may not do this, whether or not the resource exists.
pub(crate) fn forbidden() -> Problem {
    let detail = "Your access key does not allow this. Ask an administrator for a grant on this bucket or prefix.";
    Problem::new(StatusCode::FORBIDDEN, "forbidden", "Access denied", detail)
}

/// The resource does not exist; `detail` says which.
pub(crate) fn not_found(detail: impl Into<String>) -> Problem {
    Problem::new(StatusCode::NOT_FOUND, "not-found", "No such resource", detail)
}

/// The request is right, and cannot be done as things are; `detail` says why.
pub(crate) fn conflict(detail: impl Into<String>) -> Problem {
    Problem::new(StatusCode::CONFLICT, "conflict", "It cannot be done as things are", detail)
}

/// The caller has no admin rights.
pub(crate) fn not_an_administrator() -> Problem {
    let detail = "Your access key has no admin rights on the cluster. `cairn admin key create NAME --admin` creates one that has.";
    Problem::new(StatusCode::FORBIDDEN, "forbidden", "Access denied", detail)
}

/// The version is locked.
pub(crate) fn locked() -> Problem {
    let detail = "The version is locked (S3 Object Lock): it cannot be removed until its retention has expired and it has no legal hold.";
    Problem::new(StatusCode::FORBIDDEN, "locked", "The version is locked", detail)
}

impl From<OldStoreError> for Problem {
    fn from(problem: OldStoreError) -> Problem {
        match problem {
            OldStoreError::Client(problem) => problem.into(),
            problem => unavailable(format!("{problem}.")),
        }
    }
}

impl From<FederationError> for Problem {
    fn from(problem: FederationError) -> Problem {
        let detail = format!("The sign-in failed: {problem}.");
        match problem {
            FederationError::Invalid(_) | FederationError::Expired(_) => bad_request(detail),
            FederationError::Unreachable(_) => unavailable(detail),
            FederationError::WrongPassword => {
                Problem::new(StatusCode::UNAUTHORIZED, "wrong-password", "The name or the password is wrong", detail)
                    .with(header::WWW_AUTHENTICATE, "Bearer realm=\"cairn\"")
            }
            FederationError::Throttled => {
                Problem::new(StatusCode::TOO_MANY_REQUESTS, "too-many-attempts", "Too many attempts to sign in", detail)
            }
            FederationError::Master(problem) => problem.into(),
        }
    }
}

impl From<MalformedTags> for Problem {
    fn from(problem: MalformedTags) -> Problem {
        bad_request(problem.to_string())
    }
}

/// A condition in the request's headers does not hold.
pub(crate) fn precondition_failed() -> Problem {
    let detail =
        "The current state does not (or no longer) meet the request's conditions. Read it again before you decide.";
    Problem::new(StatusCode::PRECONDITION_FAILED, "precondition-failed", "A precondition does not hold", detail)
}

/// Too many requests are being served.
pub(crate) fn busy() -> Problem {
    let detail = "Too many requests are being served; try again in a moment.";
    Problem::new(StatusCode::SERVICE_UNAVAILABLE, "busy", "The gateway is busy", detail)
}

/// There is no such file.
pub(crate) fn no_such_file(name: impl std::fmt::Display) -> Problem {
    let detail = format!("There is no file {name}. Names are compared byte by byte; list the bucket to see them.");
    Problem::new(StatusCode::NOT_FOUND, "no-such-file", "The file does not exist", detail)
}

/// The requested range is outside the file.
pub(crate) fn unsatisfiable(length: u64) -> Problem {
    let detail = format!("The file has {length} bytes; the requested range starts after its end.");
    Problem::new(StatusCode::RANGE_NOT_SATISFIABLE, "range-not-satisfiable", "The range is not within the file", detail)
        .with(header::CONTENT_RANGE, format!("bytes */{length}"))
}

pub(crate) fn unavailable(detail: impl Into<String>) -> Problem {
    Problem::new(StatusCode::SERVICE_UNAVAILABLE, "unavailable", "The cluster cannot do this now", detail)
}

fn unknown_key(detail: String) -> Problem {
    Problem::new(StatusCode::BAD_REQUEST, "unknown-key", "The file is encrypted under a key that is not here", detail)
}

/// Something is wrong inside.
pub(crate) fn internal() -> Problem {
    let detail = "Something is wrong inside. It was logged under the id of this request; please report it.";
    Problem::new(StatusCode::INTERNAL_SERVER_ERROR, "internal", "An internal error", detail)
}

impl From<NameError> for Problem {
    fn from(problem: NameError) -> Problem {
        bad_request(format!("{problem}."))
    }
}

impl From<AttributesError> for Problem {
    fn from(problem: AttributesError) -> Problem {
        let detail = format!("{problem}. Keep what is longer in a file of its own.");
        Problem::new(StatusCode::BAD_REQUEST, "metadata-too-large", "Headers are too large to be kept", detail)
    }
}

impl From<CredentialError> for Problem {
    fn from(problem: CredentialError) -> Problem {
        match problem {
            // One answer for both, so as not to reveal which keys exist.
            CredentialError::Unknown | CredentialError::WrongSecret | CredentialError::WrongToken => {
                unauthorized("The access key or its secret is wrong, or the key has expired.")
            }
            CredentialError::Master(problem) => problem.into(),
        }
    }
}

impl From<Error> for Problem {
    fn from(Error::Master(problem): Error) -> Problem {
        problem.into()
    }
}

impl From<AdminError> for Problem {
    fn from(error: AdminError) -> Problem {
        let detail = remedy::detail(&error.to_string(), error.remedy());
        match error {
            AdminError::Invalid(_) | AdminError::OldMasters { .. } => bad_request(detail),
            AdminError::NotFound(_) => not_found(detail),
            AdminError::Blocked { .. } => conflict(detail),
            AdminError::Master(error) => error.into(),
        }
    }
}

impl From<MasterError> for Problem {
    fn from(problem: MasterError) -> Problem {
        match problem {
            MasterError::Refused(refusal) => refusal.into(),
            MasterError::Denied => forbidden(),
            MasterError::BadRequest(what) => {
                tracing::warn!(what, "a master took a request of the gateway for wrong");
                bad_request("The request contradicts itself.")
            }
            MasterError::BadTicket => unavailable("The right to read this file has run out; open it again."),
            MasterError::Overloaded => unavailable("The masters have too much to do; try again more slowly."),
            MasterError::NotLeader { .. } | MasterError::Unavailable(_) => {
                tracing::warn!(%problem, "the masters cannot serve");
                unavailable("No master can serve now; try again.")
            }
            MasterError::Unknown => {
                tracing::warn!("the outcome of a command is not known");
                let detail = "No answer came from the masters: the change may or may not have been made. Look, or send it again.";
                Problem::new(StatusCode::GATEWAY_TIMEOUT, "outcome-unknown", "The outcome is not known", detail)
            }
            MasterError::Bug(_) => {
                tracing::error!(%problem, "a bug");
                internal()
            }
            MasterError::NoRoom => {
                Problem::new(StatusCode::INSUFFICIENT_STORAGE, "no-space", "The cluster is full", format!("{problem}."))
            }
        }
    }
}

fn file_damaged(status: StatusCode, detail: String) -> Problem {
    Problem::new(status, "file-damaged", "The file is damaged", detail)
}

/// The refusal with its remedy, if it has one.
fn explained(refusal: &Refusal) -> String {
    let (message, remedy) = explain(refusal);
    remedy::detail(&message, remedy)
}

impl From<Refusal> for Problem {
    fn from(refusal: Refusal) -> Problem {
        let status = StatusCode::CONFLICT;
        match refusal {
            Refusal::NoSuchBucket(name) => {
                let detail = format!("There is no bucket {name}. Make it with PUT /v1/buckets/{name}.");
                Problem::new(StatusCode::NOT_FOUND, "no-such-bucket", "The bucket does not exist", detail)
            }
            Refusal::NoSuchFile(path) => no_such_file(path),
            Refusal::FileRemoved { path, .. }
            | Refusal::NoSuchVersion { path, .. }
            | Refusal::RemovalMark { path, .. } => no_such_file(path),
            Refusal::Locked { .. } => locked(),
            Refusal::NotFetched { .. } => unavailable(format!("{refusal}.")),
            Refusal::DamagedPart(_) => {
                conflict("Bytes of this upload were lost after they had arrived. Delete it, and begin it again.")
            }
            Refusal::Damaged { .. } => {
                tracing::error!(%refusal, "a file is damaged");
                // Clients repeat a request after a 500.
                file_damaged(status, format!("Nothing was changed: {refusal}."))
            }
            Refusal::BucketExists { name, same_tenant: true } => {
                Problem::new(status, "bucket-exists", "The bucket exists", format!("You have a bucket {name} already."))
            }
            Refusal::BucketExists { name, same_tenant: false } => {
                let detail = format!("The name {name} is taken by another tenant; choose another one.");
                Problem::new(status, "bucket-name-taken", "The name of the bucket is taken", detail)
            }
            Refusal::BucketNotEmpty(name) => {
                let detail =
                    format!("Bucket {name} holds files, noncurrent versions or open uploads. Remove them first.");
                Problem::new(status, "bucket-not-empty", "The bucket is not empty", detail)
            }
            Refusal::BucketHasForks { .. } => {
                Problem::new(status, "bucket-has-forks", "The bucket has forks", format!("{refusal}."))
            }
            Refusal::TooManyBuckets => {
                Problem::new(status, "too-many-buckets", "No more buckets can be made", format!("{refusal}."))
            }
            Refusal::QuotaBytes { .. } | Refusal::QuotaFiles { .. } => Problem::new(
                StatusCode::INSUFFICIENT_STORAGE,
                "quota-exceeded",
                "The quota of the bucket is used up",
                format!("{refusal}. Remove files, or ask for a higher quota."),
            ),
            Refusal::BadSettings(_)
            | Refusal::BadPolicy(_)
            | Refusal::LockNeedsVersions
            | Refusal::LockInThePast
            | Refusal::NoAcls(_)
            | Refusal::NoObjectLock(_) => bad_request(format!("{refusal}.")),
            Refusal::ConditionFailed { .. } | Refusal::BucketChanged(_) => precondition_failed(),
            Refusal::BadAttributes(problem) => problem.into(),
            Refusal::Unsupported(_) | Refusal::Invalid(_) | Refusal::InvalidRange { .. } => {
                bad_request(explained(&refusal))
            }
            Refusal::NoSuchUpload(_) => Problem::new(
                StatusCode::NOT_FOUND,
                "no-such-upload",
                "The upload does not exist",
                format!("{refusal}."),
            ),
            Refusal::TooLongAgo(_) => {
                let detail = format!("{refusal}. GET /v1/buckets/BUCKET shows how far its history goes back.");
                Problem::new(StatusCode::NOT_FOUND, "too-long-ago", "That time is no longer kept", detail)
            }
            Refusal::EventsForgotten(_) => {
                let detail = format!("{refusal}.");
                Problem::new(StatusCode::GONE, "events-forgotten", "Some events are no longer kept", detail)
            }
            Refusal::NoHistory(_) | Refusal::HistoryNeeded(_) => {
                Problem::new(status, "history-needed", "Events are read from the history", format!("{refusal}."))
            }
            Refusal::SnapshotExists { .. } => {
                let detail = format!("{refusal}. Remove it, or choose another name.");
                Problem::new(status, "snapshot-exists", "The snapshot exists", detail)
            }
            Refusal::NoSuchSnapshot { .. } => Problem::new(
                StatusCode::NOT_FOUND,
                "no-such-snapshot",
                "The snapshot does not exist",
                format!("{refusal}."),
            ),
            Refusal::Iam(fault, _) => {
                let (status, name, title) = match fault {
                    IamFault::NoSuchEntity => (StatusCode::NOT_FOUND, "no-such-identity", "That does not exist"),
                    IamFault::EntityAlreadyExists => (StatusCode::CONFLICT, "identity-exists", "The name is taken"),
                    IamFault::DeleteConflict => (StatusCode::CONFLICT, "identity-in-use", "It is still in use"),
                    IamFault::LimitExceeded => (StatusCode::CONFLICT, "limit-exceeded", "There are too many"),
                    IamFault::AccessDenied => (StatusCode::FORBIDDEN, "forbidden", "You may not do this"),
                    IamFault::Throttling => (StatusCode::TOO_MANY_REQUESTS, "throttled", "Too many keys are asked for"),
                    IamFault::MalformedPolicyDocument | IamFault::ValidationError => {
                        return bad_request(format!("{refusal}."));
                    }
                };
                let force =
                    if fault == IamFault::DeleteConflict { " To remove it all the same, send ?force." } else { "" };
                Problem::new(status, name, title, format!("{refusal}.{force}"))
            }
            Refusal::BadJoinToken => forbidden(),
            Refusal::ShortOfQuorum { .. }
            | Refusal::WindowEnded
            | Refusal::SessionCrowded
            | Refusal::TooManySessions
            | Refusal::RulesChanged => {
                tracing::warn!(%refusal, "a write was not durable in time");
                unavailable("The write could not be made durable now; try again.")
            }
            Refusal::OneOfSeveral { index, reason } => match *reason {
                Refusal::MustEncrypt(bucket) => bad_request(format!(
                    "Bucket {bucket} encrypts, and the file does not: copy it separately, with ?copy."
                )),
                reason => reason.into(),
            }
            .of_change(index),
            // The setting is new; a retry learns that first.
            Refusal::MustEncrypt(_) => unavailable("The bucket has begun to encrypt what is stored in it; try again."),
            Refusal::Encrypted(_) => bad_request(format!("{refusal}.")),
            Refusal::SessionEnded => MasterError::Unknown.into(),
            Refusal::NoSuchNode(_)
            | Refusal::NoSuchVolume { .. }
            | Refusal::NoSuchKey(_)
            | Refusal::NoSuchWebhook(_) => not_found(explained(&refusal)),
            Refusal::TooFewNodes { .. }
            | Refusal::KeyExists(_)
            | Refusal::NodeInRing(_)
            | Refusal::WebhookInUse { .. }
            | Refusal::TooManyEpochs => conflict(explained(&refusal)),
            // None of these is an answer to anything this API asks.
            Refusal::SourceInline(_)
            | Refusal::InvalidPart(_)
            | Refusal::InvalidPartOrder(_)
            | Refusal::PartTooSmall { .. }
            | Refusal::WrongDomain
            | Refusal::BadManifest(_)
            | Refusal::RootMismatch
            | Refusal::InlineTooLarge { .. }
            | Refusal::SegmentOrder { .. }
            | Refusal::NodeExists(_)
            | Refusal::StaleVolume { .. }
            | Refusal::StaleBoot { .. }
            | Refusal::AlreadyInitialised => {
                tracing::error!(%refusal, "a refusal that a gateway should never meet");
                internal()
            }
        }
    }
}

impl From<PutError> for Problem {
    fn from(problem: PutError) -> Problem {
        match problem {
            PutError::Source(problem) => match BodyError::of(&problem) {
                Some(problem) => problem.clone().into(),
                None => {
                    tracing::error!(%problem, "a body failed in a way that is not known");
                    internal()
                }
            },
            PutError::Length { stated, found } => bad_request(format!(
                "The body has {found} bytes and Content-Length says {stated}. Nothing was stored; send it again."
            )),
            PutError::TooLarge => {
                Problem::new(StatusCode::PAYLOAD_TOO_LARGE, "too-large", "The file is too large", format!("{problem}."))
            }
            PutError::Refused(problem) => {
                if problem.downcast_ref::<DigestError>().is_none() {
                    tracing::error!(%problem, "a body was refused by an unknown check");
                }
                let detail = format!(
                    "{problem}. Nothing was stored; the bytes were altered on their way, or the digest is of others."
                );
                Problem::new(StatusCode::BAD_REQUEST, "digest-mismatch", "The body does not match its digest", detail)
            }
            PutError::ShortOfQuorum { .. } if problem.kind() == ErrorKind::NoSpace => {
                tracing::warn!(%problem, "the chunkservers are full");
                let detail = "There is no free space for the file. Add disks or nodes, or remove files and set \
                history_seconds of their bucket to 0.";
                Problem::new(StatusCode::INSUFFICIENT_STORAGE, "no-space", "The cluster is full", detail)
            }
            PutError::ShortOfQuorum { .. } => {
                tracing::warn!(%problem, "too few chunkservers took a chunk");
                unavailable("Too few chunkservers can store the file now. Nothing was stored; try again.")
            }
            PutError::Master(problem) => problem.into(),
        }
    }
}

impl From<BodyError> for Problem {
    fn from(problem: BodyError) -> Problem {
        match problem {
            BodyError::TooSlow => {
                let detail = "The body stopped coming, or came too slowly. Nothing was stored.";
                Problem::new(StatusCode::REQUEST_TIMEOUT, "too-slow", "The body did not arrive in time", detail)
                    .with(header::CONNECTION, "close")
            }
            BodyError::Shed => {
                Problem::new(StatusCode::SERVICE_UNAVAILABLE, "busy", "The gateway is busy", format!("{problem}."))
            }
            BodyError::BrokenOff => bad_request("The body was interrupted before its end. Nothing was stored."),
            BodyError::Form(FormError::TooLarge { .. }) => {
                Problem::new(StatusCode::PAYLOAD_TOO_LARGE, "too-large", "The file is too large", format!("{problem}."))
            }
            BodyError::Chunked(_) | BodyError::Form(_) => bad_request(format!("{problem}.")),
        }
    }
}

impl From<CopyError> for Problem {
    fn from(problem: CopyError) -> Problem {
        match problem {
            CopyError::Condition => precondition_failed(),
            CopyError::Client(problem) => problem.into(),
            CopyError::Open(problem) => problem.into(),
            CopyError::Put(problem) => problem.into(),
        }
    }
}

impl From<OpenError> for Problem {
    fn from(problem: OpenError) -> Problem {
        match problem {
            OpenError::Get(problem) => problem.into(),
            OpenError::Key(problem) => problem.into(),
        }
    }
}

impl From<KeyError> for Problem {
    fn from(problem: KeyError) -> Problem {
        match problem {
            KeyError::Missing | KeyError::Unneeded | KeyError::Wrong => {
                let detail = "The file is encrypted under a key of its owner's. Read it over S3, with that key.";
                Problem::new(
                    StatusCode::BAD_REQUEST,
                    "encrypted",
                    "The file is encrypted under a key of its owner's",
                    detail,
                )
            }
            KeyError::Unknown(name) => unknown_key(format!(
                "This gateway was not given the key {name}; it belongs into the file of --kms-keys."
            )),
            KeyError::Unavailable(name, reason) => {
                unavailable(format!("The key {name} is wrapped by Vault, and {reason}; try again later."))
            }
            KeyError::Withdrawn(name) => {
                unknown_key(format!("Vault refuses to unwrap the key {name}; the log of the gateway says why."))
            }
            KeyError::Damaged => {
                tracing::error!("the sealed key of a file does not open, or its parts are not known");
                internal()
            }
            KeyError::Client(problem) => problem.into(),
        }
    }
}

impl From<GetError> for Problem {
    fn from(problem: GetError) -> Problem {
        match problem {
            GetError::Unsatisfiable { length } => unsatisfiable(length),
            GetError::ChunkUnreadable { ref path, .. } if problem.kind() != ErrorKind::Corrupt => {
                tracing::warn!(%problem, "a chunk is not available");
                unavailable(format!("Not every part of {path} can be read now; try again."))
            }
            GetError::ChunkUnreadable { ref path, .. }
            | GetError::InlineDamaged { ref path }
            | GetError::ManifestDamaged { ref path, .. } => {
                tracing::error!(%problem, "a file is damaged");
                let detail = format!("No intact replica of all bytes of {path} was found. Restore it from elsewhere.");
                file_damaged(StatusCode::INTERNAL_SERVER_ERROR, detail)
            }
            // Readers here always decrypt.
            GetError::Encrypted { .. } => internal(),
            GetError::Master(problem) => problem.into(),
        }
    }
}
