//! Errors as S3 clients expect them: one `match` from ours to codes.
//!
//! Messages say what happened and what to do, in our words; what went wrong inside is logged here and never sent.

use super::xml_text::writable;
use crate::conditions::MalformedTags;
use crate::credentials::CredentialError;
use crate::old_store::OldStoreError;
use crate::reading::http_date;
use crate::sse::{KeyError, OpenError};
use crate::upload::{BodyError, ChunkedError, DigestError, FormError};
use cairn_client::{Error, GetError, PutError};
use cairn_common::bucket::SettingsError;
use cairn_common::error::ErrorKind;
use cairn_common::file::AttributesError;
use cairn_common::iam::IamFault;
use cairn_common::limits::PART_MAX_BYTES;
use cairn_common::name::NameError;
use cairn_common::policy::PolicyError;
use cairn_common::version::VersionId;
use cairn_common::wire::command::Refusal;
use cairn_common::wire::master::MasterError;
use http::{HeaderMap, HeaderName, HeaderValue, StatusCode, header};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use s3s::{S3Error, S3ErrorCode};
use std::borrow::Cow;

/// An error with a code of `s3s` and a message.
pub(crate) fn error(code: S3ErrorCode, message: impl Into<Cow<'static, str>>) -> S3Error {
    S3Error::with_message(code, writable(message.into()))
}

/// An error whose code `s3s` does not know.
pub(crate) fn custom(code: &'static str, status: StatusCode, message: impl Into<Cow<'static, str>>) -> S3Error {
    let mut error = error(S3ErrorCode::Custom(code.into()), message);
    error.set_status_code(status);
    error
}

/// Carries members of an error's document past `s3s`, which writes none but code and message.
pub(crate) const MEMBER: HeaderName = HeaderName::from_static("x-error-member");

/// The same with another member in its document, such as `ArgumentName`.
pub(crate) fn with_member(mut error: S3Error, name: &str, value: &str) -> S3Error {
    // These replace all headers of the answer, the type of its body too.
    let xml = || HeaderMap::from_iter([(header::CONTENT_TYPE, HeaderValue::from_static("application/xml"))]);
    let mut headers = error.headers().cloned().unwrap_or_else(xml);
    let member = HeaderValue::from_str(&format!("{name}={}", utf8_percent_encode(value, NON_ALPHANUMERIC)));
    headers.append(MEMBER, member.unwrap_or(HeaderValue::from_static("")));
    error.set_headers(headers);
    error
}

/// An argument of a request that cannot be: a parameter or a header.
pub(crate) fn argument(name: &str, value: &str, message: impl Into<Cow<'static, str>>) -> S3Error {
    let problem = error(S3ErrorCode::InvalidArgument, message);
    with_member(with_member(problem, "ArgumentName", name), "ArgumentValue", value)
}

/// Too many requests are running: in total, or of the caller.
pub(crate) fn busy() -> S3Error {
    error(S3ErrorCode::SlowDown, "Too many requests are being served; please reduce your request rate")
}

/// Something that Cairn does not do, said so instead of done half.
pub(crate) fn unsupported(what: &str) -> S3Error {
    error(S3ErrorCode::NotImplemented, format!("{what} is not implemented"))
}

/// The caller may not do this, whether or not it exists.
pub(crate) fn denied() -> S3Error {
    error(S3ErrorCode::AccessDenied, "Access Denied")
}

/// What a broken condition is answered with.
pub(crate) fn precondition_failed() -> S3Error {
    error(S3ErrorCode::PreconditionFailed, "At least one of the preconditions you specified did not hold")
}

/// What a condition that is none is answered with.
pub(crate) fn tags(problem: MalformedTags) -> S3Error {
    argument(&problem.name, &problem.value, problem.to_string())
}

/// What a name that cannot be is answered with.
pub(crate) fn name(name: &NameError) -> S3Error {
    let code = match name {
        NameError::Bucket { .. } => S3ErrorCode::InvalidBucketName,
        NameError::KeyLength { length: 0 } | NameError::Snapshot | NameError::Webhook => S3ErrorCode::InvalidArgument,
        NameError::KeyLength { .. } => S3ErrorCode::KeyTooLongError,
    };
    error(code, name.to_string())
}

/// What no credential is answered with.
pub(crate) fn credential(problem: CredentialError) -> S3Error {
    match problem {
        CredentialError::Unknown => error(
            S3ErrorCode::InvalidAccessKeyId,
            "The access key id you provided does not exist, has expired or is disabled",
        ),
        CredentialError::WrongToken => error(S3ErrorCode::InvalidToken, sentence(&problem.to_string())),
        CredentialError::WrongSecret => error(S3ErrorCode::SignatureDoesNotMatch, MISMATCH),
        CredentialError::Master(problem) => master(problem),
    }
}

/// For a signature that is not the one calculated.
pub(crate) const MISMATCH: &str = "The request signature we calculated does not match the signature you provided. Check your \
                                   secret access key and signing method";

/// What is to be stored with an object is too much.
pub(crate) fn attributes(problem: AttributesError) -> S3Error {
    let code = match problem {
        AttributesError::Tags(_) => S3ErrorCode::InvalidTag,
        AttributesError::UserMetadata { .. } | AttributesError::Total { .. } => S3ErrorCode::MetadataTooLarge,
        AttributesError::SealedKey => S3ErrorCode::InternalError,
    };
    error(code, sentence(&problem.to_string()))
}

/// An operation on names failed.
pub(crate) fn operation(Error::Master(problem): Error) -> S3Error {
    master(problem)
}

/// A call to the masters failed.
pub(crate) fn master(problem: MasterError) -> S3Error {
    match problem {
        MasterError::Refused(refusal) => refused(refusal),
        MasterError::Denied => denied(),
        MasterError::BadRequest(what) => {
            tracing::warn!(what, "a master took a request of the gateway for wrong");
            error(S3ErrorCode::InvalidRequest, "The request contradicts itself")
        }
        MasterError::BadTicket => unavailable("The right to read this object has run out; try again"),
        MasterError::Overloaded => error(S3ErrorCode::SlowDown, "Please reduce your request rate"),
        MasterError::NotLeader { .. } | MasterError::Unavailable(_) => {
            tracing::warn!(%problem, "the masters cannot serve");
            unavailable("The service cannot serve now; try again")
        }
        MasterError::Unknown => {
            tracing::warn!("the outcome of a command is not known");
            error(S3ErrorCode::InternalError, "No answer came: the operation may or may not have happened; try again")
        }
        MasterError::Bug(_) => {
            tracing::error!(%problem, "a bug");
            internal()
        }
        MasterError::NoRoom => {
            custom("InsufficientStorage", StatusCode::INSUFFICIENT_STORAGE, sentence(&problem.to_string()))
        }
    }
}

fn refused(refusal: Refusal) -> S3Error {
    let code = match &refusal {
        Refusal::NoSuchBucket(_) => S3ErrorCode::NoSuchBucket,
        Refusal::BucketExists { same_tenant: true, .. } => S3ErrorCode::BucketAlreadyOwnedByYou,
        Refusal::BucketExists { same_tenant: false, .. } => S3ErrorCode::BucketAlreadyExists,
        Refusal::BucketNotEmpty(_) | Refusal::BucketHasForks { .. } => S3ErrorCode::BucketNotEmpty,
        Refusal::TooManyBuckets => S3ErrorCode::TooManyBuckets,
        Refusal::NoSuchFile(_) => S3ErrorCode::NoSuchKey,
        Refusal::ConditionFailed { .. } => return precondition_failed(),
        Refusal::NoSuchVersion { .. } => S3ErrorCode::NoSuchVersion,
        Refusal::FileRemoved { mark, .. } => {
            return marked(error(S3ErrorCode::NoSuchKey, sentence(&refusal.to_string())), *mark);
        }
        Refusal::RemovalMark { version, .. } => {
            let message = "The specified method is not allowed against this resource";
            let mut refused = marked(error(S3ErrorCode::MethodNotAllowed, message), *version);
            if let (VersionId::At(stamp), Some(mut headers)) = (*version, refused.headers().cloned()) {
                headers.extend(HeaderValue::from_str(&http_date(stamp.ms())).map(|date| (header::LAST_MODIFIED, date)));
                refused.set_headers(headers);
            }
            return refused;
        }
        Refusal::Locked { .. } => S3ErrorCode::AccessDenied,
        Refusal::NoObjectLock(_) => {
            return error(S3ErrorCode::InvalidRequest, "Bucket is missing Object Lock Configuration");
        }
        Refusal::NotFetched { failure: None, .. } => S3ErrorCode::SlowDown,
        Refusal::NotFetched { .. } => return unavailable(sentence(&refusal.to_string())),
        Refusal::Damaged { .. } => {
            tracing::error!(%refusal, "a file is damaged");
            // Clients repeat a request after a 500, some for many minutes and without a word.
            return custom("ObjectDamaged", StatusCode::CONFLICT, format!("Nothing was changed: {refusal}"));
        }
        Refusal::NoAcls(_) => S3ErrorCode::AccessControlListNotSupported,
        Refusal::LockInThePast => S3ErrorCode::InvalidArgument,
        Refusal::LockNeedsVersions | Refusal::NoHistory(_) => S3ErrorCode::InvalidBucketState,
        Refusal::NoSuchWebhook(_) | Refusal::BadSettings(SettingsError::Notify(_)) => S3ErrorCode::InvalidArgument,
        Refusal::NoSuchUpload(_) => S3ErrorCode::NoSuchUpload,
        Refusal::InvalidPart(_) | Refusal::DamagedPart(_) => S3ErrorCode::InvalidPart,
        Refusal::InvalidPartOrder(_) => S3ErrorCode::InvalidPartOrder,
        Refusal::PartTooSmall { .. } => S3ErrorCode::EntityTooSmall,
        Refusal::InvalidRange { .. } => S3ErrorCode::InvalidRange,
        Refusal::BadAttributes(problem) => return attributes(*problem),
        // S3 has no quotas; the answer is that of Ceph's gateway, which clients do not repeat the request after.
        Refusal::QuotaBytes { .. } | Refusal::QuotaFiles { .. } => {
            return custom("QuotaExceeded", StatusCode::FORBIDDEN, sentence(&refusal.to_string()));
        }
        Refusal::BadSettings(SettingsError::Lifecycle(_) | SettingsError::LockPeriod) => S3ErrorCode::InvalidArgument,
        Refusal::BadSettings(SettingsError::Website(_)) => S3ErrorCode::InvalidArgument,
        Refusal::BadSettings(SettingsError::Cors(_)) => S3ErrorCode::InvalidRequest,
        Refusal::BadSettings(SettingsError::PublicBlocked) | Refusal::BadPolicy(PolicyError::Public) => {
            return denied();
        }
        Refusal::BadPolicy(_) | Refusal::Iam(IamFault::MalformedPolicyDocument, _) => S3ErrorCode::MalformedPolicy,
        Refusal::Iam(IamFault::AccessDenied, _) => S3ErrorCode::AccessDenied,
        Refusal::Iam(IamFault::Throttling, _) => S3ErrorCode::SlowDown,
        Refusal::Iam(..) => S3ErrorCode::InvalidRequest,
        Refusal::BadSettings(_) => S3ErrorCode::InvalidTag,
        Refusal::Unsupported(_) => S3ErrorCode::NotImplemented,
        Refusal::BadJoinToken => return denied(),
        Refusal::NoSuchKey(_) => S3ErrorCode::InvalidAccessKeyId,
        Refusal::KeyExists(_) => S3ErrorCode::OperationAborted,
        Refusal::Invalid(_) => S3ErrorCode::InvalidArgument,
        Refusal::ShortOfQuorum { .. }
        | Refusal::WindowEnded
        | Refusal::SessionCrowded
        | Refusal::TooManySessions
        | Refusal::TooManyEpochs
        | Refusal::RulesChanged => {
            tracing::warn!(%refusal, "a write was not durable in time");
            return unavailable("The write could not be made durable now; try again");
        }
        Refusal::MustEncrypt(_) => {
            // The setting is new; a retry learns that first.
            return unavailable("The bucket has begun to encrypt what is stored in it; try again");
        }
        Refusal::Encrypted(_) => S3ErrorCode::InvalidRequest,
        Refusal::SessionEnded => return master(MasterError::Unknown),
        Refusal::BucketChanged(_) => return precondition_failed(),
        // None of these is an answer to anything a gateway asks, or leaves unanswered itself.
        Refusal::SourceInline(_)
        | Refusal::OneOfSeveral { .. }
        | Refusal::TooLongAgo(_)
        | Refusal::EventsForgotten(_)
        | Refusal::HistoryNeeded(_)
        | Refusal::WebhookInUse { .. }
        | Refusal::SnapshotExists { .. }
        | Refusal::NoSuchSnapshot { .. }
        | Refusal::WrongDomain
        | Refusal::BadManifest(_)
        | Refusal::RootMismatch
        | Refusal::InlineTooLarge { .. }
        | Refusal::SegmentOrder { .. }
        | Refusal::NoSuchNode(_)
        | Refusal::NodeExists(_)
        | Refusal::TooFewNodes { .. }
        | Refusal::NodeInRing(_)
        | Refusal::StaleVolume { .. }
        | Refusal::NoSuchVolume { .. }
        | Refusal::StaleBoot { .. }
        | Refusal::AlreadyInitialised => {
            tracing::error!(%refusal, "a refusal that a gateway should never meet");
            return internal();
        }
    };
    error(code, sentence(&refusal.to_string()))
}

/// The answer to who met a version that says only that the object was removed.
fn marked(mut error: S3Error, version: VersionId) -> S3Error {
    let name = HeaderName::from_static;
    let mut headers = HeaderMap::from_iter([
        (header::CONTENT_TYPE, HeaderValue::from_static("application/xml")),
        (name("x-amz-delete-marker"), HeaderValue::from_static("true")),
        (header::ALLOW, HeaderValue::from_static("DELETE")),
    ]);
    let id = HeaderValue::from_str(&version.to_string());
    headers.extend(id.map(|id| (name("x-amz-version-id"), id)));
    error.set_headers(headers);
    error
}

/// Storing a body failed.
pub(crate) fn put(problem: PutError) -> S3Error {
    match problem {
        PutError::Source(problem) => source(&problem),
        PutError::Length { stated, found } => {
            error(S3ErrorCode::IncompleteBody, format!("The body has {found} bytes; {stated} were stated"))
        }
        PutError::TooLarge => too_large(),
        PutError::Refused(problem) => match problem.downcast_ref::<DigestError>() {
            Some(problem) => digest(*problem),
            None => error(S3ErrorCode::BadDigest, sentence(&problem.to_string())),
        },
        PutError::ShortOfQuorum { .. } if problem.kind() == ErrorKind::NoSpace => {
            tracing::warn!(%problem, "the chunkservers are full");
            custom("InsufficientStorage", StatusCode::INSUFFICIENT_STORAGE, "There is no free space for the object")
        }
        PutError::ShortOfQuorum { .. } => {
            tracing::warn!(%problem, "too few chunkservers took a chunk");
            unavailable("Too few chunkservers can store the object now; try again")
        }
        PutError::Master(problem) => master(problem),
    }
}

/// The bytes to store could not be read: they came from the client, or from another object.
fn source(problem: &std::io::Error) -> S3Error {
    if let Some(problem) = BodyError::of(problem) {
        return body(problem);
    }
    match problem.get_ref().and_then(|inner| inner.downcast_ref::<GetError>()) {
        Some(problem) => get(problem.clone()),
        None => {
            tracing::error!(%problem, "a body failed in a way that is not known");
            internal()
        }
    }
}

/// A body too large for a single request.
pub(crate) fn too_large() -> S3Error {
    error(
        S3ErrorCode::EntityTooLarge,
        format!("At most {PART_MAX_BYTES} bytes can be sent in one request; use a multipart upload"),
    )
}

/// A body was not what its client said.
pub(crate) fn digest(problem: DigestError) -> S3Error {
    let code = match problem {
        DigestError::Md5 | DigestError::Checksum(_) => S3ErrorCode::BadDigest,
        DigestError::TrailerValue(_) => S3ErrorCode::InvalidRequest,
        DigestError::Payload => {
            return custom("XAmzContentSHA256Mismatch", StatusCode::BAD_REQUEST, sentence(&problem.to_string()));
        }
    };
    error(code, sentence(&problem.to_string()))
}

/// A body could not be read.
pub(crate) fn body(problem: &BodyError) -> S3Error {
    let code = match problem {
        BodyError::TooSlow => S3ErrorCode::RequestTimeout,
        BodyError::Shed => S3ErrorCode::SlowDown,
        BodyError::BrokenOff => S3ErrorCode::IncompleteBody,
        BodyError::Form(problem) => match problem {
            FormError::Malformed(_) | FormError::Twice(_) => S3ErrorCode::MalformedPOSTRequest,
            FormError::NoFile => S3ErrorCode::IncorrectNumberOfFilesInPostRequest,
            FormError::Fields => S3ErrorCode::MaxPostPreDataLengthExceededError,
            FormError::TooSmall { .. } => S3ErrorCode::EntityTooSmall,
            FormError::TooLarge { .. } => S3ErrorCode::EntityTooLarge,
        },
        BodyError::Chunked(problem) => match problem {
            ChunkedError::Incomplete { .. } | ChunkedError::NoLastChunk => S3ErrorCode::IncompleteBody,
            ChunkedError::Malformed(_) => S3ErrorCode::InvalidRequest,
            ChunkedError::Signature => return error(S3ErrorCode::SignatureDoesNotMatch, MISMATCH),
            ChunkedError::SmallChunk => {
                return custom("InvalidChunkSizeError", StatusCode::FORBIDDEN, sentence(&problem.to_string()));
            }
            ChunkedError::Trailer { .. } => {
                return custom("MalformedTrailerError", StatusCode::BAD_REQUEST, sentence(&problem.to_string()));
            }
        },
    };
    error(code, sentence(&problem.to_string()))
}

/// Reading an object failed before its first byte was sent.
pub(crate) fn get(problem: GetError) -> S3Error {
    match problem {
        GetError::Unsatisfiable { length } => unsatisfiable(length),
        GetError::ChunkUnreadable { ref path, .. } if problem.kind() != ErrorKind::Corrupt => {
            tracing::warn!(%problem, "a chunk is not available");
            unavailable(format!("Not every part of {} can be read now; try again", path.key))
        }
        GetError::ChunkUnreadable { ref path, .. }
        | GetError::InlineDamaged { ref path }
        | GetError::ManifestDamaged { ref path, .. } => {
            tracing::error!(%problem, "a file is damaged");
            let message = format!("{} is damaged: no intact copy of all its bytes was found", path.key);
            error(S3ErrorCode::InternalError, message)
        }
        // Readers here always decrypt.
        GetError::Encrypted { .. } => internal(),
        GetError::Master(problem) => master(problem),
    }
}

/// What the old store of a bucket has cannot be had.
pub(crate) fn old_store(problem: OldStoreError) -> S3Error {
    match problem {
        OldStoreError::Client(problem) => operation(problem),
        OldStoreError::Fetching(_) => error(S3ErrorCode::SlowDown, sentence(&problem.to_string())),
        OldStoreError::Away | OldStoreError::Storing(_) => unavailable(sentence(&problem.to_string())),
    }
}

/// An object could not be opened.
pub(crate) fn open(problem: OpenError) -> S3Error {
    match problem {
        OpenError::Get(problem) => get(problem),
        OpenError::Key(problem) => key(problem),
    }
}

/// The key of an object cannot be had.
pub(crate) fn key(problem: KeyError) -> S3Error {
    match problem {
        KeyError::Missing => {
            let message = "The object was stored using a form of Server Side Encryption. The correct parameters must be \
                           provided to retrieve the object";
            error(S3ErrorCode::InvalidRequest, message)
        }
        KeyError::Unneeded => {
            let message = "The encryption parameters are not applicable to this object";
            error(S3ErrorCode::InvalidRequest, message)
        }
        KeyError::Wrong => denied(),
        KeyError::Unknown(name) => {
            custom("KMS.NotFoundException", StatusCode::BAD_REQUEST, format!("Key '{name}' does not exist"))
        }
        KeyError::Unavailable(name, reason) => {
            unavailable(format!("Key '{name}' is wrapped by Vault, and {reason}; try again later"))
        }
        KeyError::Withdrawn(name) => {
            let message = format!("Key '{name}' is wrapped by Vault, which refuses to unwrap it");
            custom("KMS.DisabledException", StatusCode::BAD_REQUEST, message)
        }
        KeyError::Damaged => {
            tracing::error!("the sealed key of an object does not open, or its parts are not known");
            internal()
        }
        KeyError::Client(problem) => operation(problem),
    }
}

/// The requested range is outside the object.
pub(crate) fn unsatisfiable(length: u64) -> S3Error {
    let mut error = error(S3ErrorCode::InvalidRange, "The requested range is not within the object");
    let range = HeaderValue::from_str(&format!("bytes */{length}"));
    // These replace all headers of the answer, the type of its body too.
    let mut headers = HeaderMap::from_iter([(header::CONTENT_TYPE, HeaderValue::from_static("application/xml"))]);
    headers.extend(range.map(|range| (header::CONTENT_RANGE, range)));
    error.set_headers(headers);
    with_member(error, "ActualObjectSize", &length.to_string())
}

fn unavailable(message: impl Into<Cow<'static, str>>) -> S3Error {
    error(S3ErrorCode::ServiceUnavailable, message)
}

/// Something went wrong that was logged.
pub(crate) fn internal() -> S3Error {
    error(S3ErrorCode::InternalError, "We met an internal error; it was logged under the id of this request")
}

/// The text with a capital at its start.
fn sentence(text: &str) -> String {
    let mut letters = text.chars();
    letters.next().map_or_else(String::new, |first| first.to_uppercase().chain(letters).collect())
}
