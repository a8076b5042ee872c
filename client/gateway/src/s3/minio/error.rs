//! Errors as MinIO's clients read them: S3's codes and some of MinIO's own, in JSON.

use crate::access_log::RequestLog;
use crate::s3::error::{self, custom};
use axum::Json;
use axum::response::{IntoResponse as _, Response};
use cairn_client::Error;
use cairn_common::iam::IamFault;
use cairn_common::wire::command::Refusal;
use cairn_common::wire::master::MasterError;
use http::StatusCode;
use s3s::S3Error;
use serde_json::json;

const INVALID: &str = "XMinioAdminInvalidArgument";

/// Why a call failed.
#[derive(Debug)]
pub(super) struct AdminError {
    /// If it is a refusal about identities.
    fault: Option<IamFault>,
    error: S3Error,
}

impl AdminError {
    /// Something in the call is wrong.
    pub(super) fn invalid(message: impl Into<String>) -> AdminError {
        IamFault::ValidationError.because(message).into()
    }

    /// Something that Cairn does not do.
    pub(super) fn unsupported(what: &str) -> AdminError {
        let message = format!("{what} is not implemented: this is Cairn, which is administered with `cairn admin`");
        custom("NotImplemented", StatusCode::NOT_IMPLEMENTED, message).into()
    }

    /// Makes a client repeat its call with version 3.
    pub(super) fn other_version() -> AdminError {
        let message = "Only version 3 of MinIO's administration API is served";
        custom("XMinioAdminVersionMismatch", StatusCode::UPGRADE_REQUIRED, message).into()
    }

    pub(super) fn is(&self, fault: IamFault) -> bool {
        self.fault == Some(fault)
    }

    /// The same with this code, if it says that something does not exist.
    pub(super) fn missing_as(self, code: &'static str) -> AdminError {
        if !self.is(IamFault::NoSuchEntity) {
            return self;
        }
        custom(code, StatusCode::NOT_FOUND, self.error.message().unwrap_or_default().to_owned()).into()
    }

    pub(super) fn render(self, log: &RequestLog) -> Response {
        let AdminError { error, .. } = self;
        let document = json!({ "Code": error.code().as_str(), "Message": error.message(), "RequestId": log.id });
        (error.status_code().unwrap_or(StatusCode::INTERNAL_SERVER_ERROR), Json(document)).into_response()
    }
}

/// What was found; `None`: it does not exist.
pub(super) fn found<T>(result: Result<T, Error>) -> Result<Option<T>, AdminError> {
    match result.map_err(AdminError::from) {
        Err(error) if error.is(IamFault::NoSuchEntity) => Ok(None),
        result => result.map(Some),
    }
}

impl From<S3Error> for AdminError {
    fn from(error: S3Error) -> AdminError {
        AdminError { fault: None, error }
    }
}

impl From<Error> for AdminError {
    fn from(Error::Master(problem): Error) -> AdminError {
        match problem {
            MasterError::Refused(refusal) => refusal.into(),
            MasterError::Denied => AdminError { fault: Some(IamFault::AccessDenied), error: error::denied() },
            problem => error::master(problem).into(),
        }
    }
}

impl From<Refusal> for AdminError {
    fn from(refusal: Refusal) -> AdminError {
        let (fault, reason) = match refusal {
            Refusal::Iam(fault, reason) => (fault, reason),
            refusal @ Refusal::KeyExists(_) => (IamFault::EntityAlreadyExists, refusal.to_string()),
            refusal => return error::master(refusal.into()).into(),
        };
        let (code, status) = match fault {
            IamFault::NoSuchEntity => ("NoSuchEntity", StatusCode::NOT_FOUND),
            IamFault::EntityAlreadyExists => ("EntityAlreadyExists", StatusCode::CONFLICT),
            IamFault::DeleteConflict => ("DeleteConflict", StatusCode::CONFLICT),
            IamFault::LimitExceeded => ("LimitExceeded", StatusCode::CONFLICT),
            IamFault::MalformedPolicyDocument => ("XMinioMalformedIAMPolicy", StatusCode::BAD_REQUEST),
            IamFault::ValidationError => (INVALID, StatusCode::BAD_REQUEST),
            IamFault::AccessDenied => ("AccessDenied", StatusCode::FORBIDDEN),
            IamFault::Throttling => ("SlowDown", StatusCode::SERVICE_UNAVAILABLE),
        };
        AdminError { fault: Some(fault), error: custom(code, status, reason) }
    }
}
