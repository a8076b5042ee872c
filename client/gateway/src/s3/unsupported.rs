//! Values of headers that ask for features Cairn does not have: refused in words, where ignoring them would store something else than
//! was asked for. Headers that no operation takes are refused by [`super::operation`].

use super::acl;
use super::encryption;
use super::error::{custom, denied, error};
use super::service::Caller;
use crate::sse::EncryptionRequest;
use cairn_common::name::FilePath;
use cairn_common::policy::Action;
use cairn_common::system_attributes::{REDIRECT_HEADER, STORAGE_CLASS_HEADER, SystemAttributes, SystemAttributesError};
use cairn_common::version::Lock;
use cairn_common::wire::master::{MasterError, Right};
use http::{HeaderMap, StatusCode};
use s3s::{S3ErrorCode, S3Result};

/// The encryption and the system attributes that a write requests for its object, if all that it asks for is supported. What is not is reported
/// only to a caller who may write: any other is denied, whatever it asks for.
pub(crate) async fn wishes(caller: &Caller, path: &FilePath) -> S3Result<(EncryptionRequest, SystemAttributes)> {
    let refusal = match asked(caller, path).await {
        Ok(wishes) => return Ok(wishes),
        Err(refusal) => refusal,
    };
    let key = Some(path.key.as_str());
    match caller.client.check_access(&path.bucket, key, Right::Write, Action::PutObject).await {
        Err(cairn_client::Error::Master(MasterError::Denied)) => Err(denied()),
        _ => Err(refusal),
    }
}

async fn asked(caller: &Caller, path: &FilePath) -> S3Result<(EncryptionRequest, SystemAttributes)> {
    let mut system = system_attributes(&caller.headers)?;
    system.set_acl(acl::of_new(&caller.features.ownerships, &caller.headers, caller.signer(), &path.bucket).await?);
    Ok((encryption::wish(caller)?, system))
}

/// The system attributes that a write gives its object by its headers, but for the ACL.
pub(crate) fn system_attributes(headers: &HeaderMap) -> S3Result<SystemAttributes> {
    let text = |name: &str| {
        let value = headers.get(name).map(|value| String::from_utf8_lossy(value.as_bytes()).into_owned());
        value.filter(|value| !value.is_empty())
    };
    let refused = |problem| match (problem, text(STORAGE_CLASS_HEADER).as_deref()) {
        (SystemAttributesError::StorageClass, Some("GLACIER" | "DEEP_ARCHIVE")) => error(
            S3ErrorCode::InvalidStorageClass,
            "Objects of an archive must be restored before they can be read, and there is no archive here; GLACIER_IR needs none",
        ),
        (SystemAttributesError::StorageClass, _) => {
            error(S3ErrorCode::InvalidStorageClass, "The storage class you specified is not valid")
        }
        _ => {
            let message =
                "The website redirect location must begin with 'http://', 'https://' or '/', and has at most 2 KB";
            custom("InvalidRedirectLocation", StatusCode::BAD_REQUEST, message)
        }
    };
    let mut system = SystemAttributes::requested(text(STORAGE_CLASS_HEADER), text(REDIRECT_HEADER)).map_err(refused)?;
    system.hold_lifted = text(Lock::HOLD_KEY).is_some_and(|hold| hold == Lock::HOLD_OFF);
    Ok(system)
}
