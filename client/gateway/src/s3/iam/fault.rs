//! Errors with the codes and statuses of IAM and STS, by which SDKs choose an exception and decide whether to try again.

use crate::s3::error;
use cairn_common::iam::IamFault;
use cairn_common::wire::command::Refusal;
use cairn_common::wire::master::MasterError;
use http::StatusCode;
use s3s::S3Error;

/// Why a request failed.
#[derive(Debug)]
pub(super) struct Fault {
    pub(super) status: StatusCode,
    pub(super) code: &'static str,
    pub(super) message: String,
}

impl Fault {
    pub(super) fn new(status: StatusCode, code: &'static str, message: impl Into<String>) -> Fault {
        Fault { status, code, message: message.into() }
    }

    /// A refusal of the masters, or one that they would give.
    pub(super) fn of(fault: IamFault, message: impl Into<String>) -> Fault {
        let (status, code) = match fault {
            IamFault::NoSuchEntity => (StatusCode::NOT_FOUND, "NoSuchEntity"),
            IamFault::EntityAlreadyExists => (StatusCode::CONFLICT, "EntityAlreadyExists"),
            IamFault::DeleteConflict => (StatusCode::CONFLICT, "DeleteConflict"),
            IamFault::LimitExceeded => (StatusCode::CONFLICT, "LimitExceeded"),
            IamFault::MalformedPolicyDocument => (StatusCode::BAD_REQUEST, "MalformedPolicyDocument"),
            IamFault::ValidationError => (StatusCode::BAD_REQUEST, "ValidationError"),
            IamFault::AccessDenied => (StatusCode::FORBIDDEN, "AccessDenied"),
            // SDKs know it by its code, and wait.
            IamFault::Throttling => (StatusCode::BAD_REQUEST, "Throttling"),
        };
        Fault::new(status, code, message)
    }

    /// A parameter is wrong.
    pub(super) fn invalid(message: impl Into<String>) -> Fault {
        Fault::of(IamFault::ValidationError, message)
    }

    /// Something that the request names does not exist.
    pub(super) fn missing(message: impl Into<String>) -> Fault {
        Fault::of(IamFault::NoSuchEntity, message)
    }
}

impl From<cairn_client::Error> for Fault {
    fn from(cairn_client::Error::Master(problem): cairn_client::Error) -> Fault {
        match problem {
            MasterError::Refused(Refusal::Iam(fault, reason)) => Fault::of(fault, reason),
            MasterError::Refused(refusal @ Refusal::NoSuchKey(_)) => Fault::missing(refusal.to_string()),
            MasterError::Refused(refusal @ Refusal::KeyExists(_)) => {
                Fault::of(IamFault::EntityAlreadyExists, refusal.to_string())
            }
            problem => error::master(problem).into(),
        }
    }
}

/// For what is shared with S3: signatures, bodies, and masters that cannot serve.
impl From<S3Error> for Fault {
    fn from(problem: S3Error) -> Fault {
        let message = problem.message().unwrap_or_default();
        let (status, code) = match problem.code().as_str() {
            "AccessDenied" => return Fault::of(IamFault::AccessDenied, message),
            "SlowDown" => return Fault::of(IamFault::Throttling, message),
            "InvalidAccessKeyId" | "InvalidToken" => (StatusCode::FORBIDDEN, "InvalidClientTokenId"),
            "ExpiredToken" => (StatusCode::FORBIDDEN, "ExpiredToken"),
            "SignatureDoesNotMatch" => (StatusCode::FORBIDDEN, "SignatureDoesNotMatch"),
            "AuthorizationHeaderMalformed" | "AuthorizationQueryParametersError" => {
                (StatusCode::BAD_REQUEST, "IncompleteSignature")
            }
            "RequestTimeTooSkewed" => (StatusCode::BAD_REQUEST, "RequestExpired"),
            "RequestTimeout" => (StatusCode::BAD_REQUEST, "RequestTimeout"),
            "NotImplemented" => (StatusCode::NOT_IMPLEMENTED, "NotImplemented"),
            "ServiceUnavailable" => (StatusCode::SERVICE_UNAVAILABLE, "ServiceUnavailable"),
            _ => match problem.status_code().filter(StatusCode::is_server_error) {
                Some(status) => (status, "ServiceFailure"),
                None => return Fault::invalid(message),
            },
        };
        Fault::new(status, code, message)
    }
}
