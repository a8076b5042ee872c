//! Values of headers that ask for features Cairn does not have: refused in words, where ignoring them would store something else than
//! was asked for. Headers that no operation takes are refused by [`super::operation`].

use super::acl;
use super::encryption;
use super::error::{custom, denied, error};
use super::service::Caller;
use crate::kept;
use crate::sse::EncryptionRequest;
use cairn_common::name::FilePath;
use cairn_common::policy::{Acl, Action};
use cairn_common::version::Lock;
use cairn_common::wire::master::{MasterError, Right};
use http::{HeaderMap, StatusCode};
use s3s::{S3ErrorCode, S3Result};
use std::collections::BTreeMap;

/// The encryption and the ACL that a write requests for its object, if all that it asks for is supported. What is not is reported
/// only to a caller who may write: any other is denied, whatever it asks for.
pub(crate) async fn wishes(caller: &Caller, path: &FilePath) -> S3Result<(EncryptionRequest, Acl)> {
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

async fn asked(caller: &Caller, path: &FilePath) -> S3Result<(EncryptionRequest, Acl)> {
    kept(&caller.headers)?;
    let acl = acl::of_new(&caller.features.ownerships, &caller.headers, caller.signer(), &path.bucket).await?;
    Ok((encryption::wish(caller)?, acl))
}

/// The storage class and the redirect that a write gives its object, by their headers.
pub(crate) fn kept(headers: &HeaderMap) -> S3Result<BTreeMap<String, String>> {
    let text = |name: &str| {
        let value = headers.get(name).map(|value| String::from_utf8_lossy(value.as_bytes()).into_owned());
        value.filter(|value| !value.is_empty())
    };
    let (class, location) = (text(kept::CLASS), text(kept::REDIRECT));
    if let Some(class) = class.as_deref().filter(|class| !kept::is_class(class)) {
        let message = match class {
            "GLACIER" | "DEEP_ARCHIVE" => {
                "Objects of an archive must be restored before they can be read, and there is no archive here; GLACIER_IR needs none"
            }
            _ => "The storage class you specified is not valid",
        };
        return Err(error(S3ErrorCode::InvalidStorageClass, message));
    }
    if location.as_deref().is_some_and(|location| !kept::is_location(location)) {
        let message = "The website redirect location must begin with 'http://', 'https://' or '/'";
        return Err(custom("InvalidRedirectLocation", StatusCode::BAD_REQUEST, message));
    }
    let class = class.filter(|class| class != kept::STANDARD);
    let released = text(Lock::HOLD_KEY).filter(|hold| hold == Lock::HOLD_OFF);
    let kept = [(kept::CLASS, class), (kept::REDIRECT, location), (Lock::HOLD_KEY, released)];
    Ok(kept.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value?))).collect())
}
