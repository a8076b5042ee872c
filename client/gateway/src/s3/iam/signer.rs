//! Who signed a request: by Signature Version 4, for the operation's service and any region, with the hash of its body.
//!
//! IAM is global, so SDKs sign for a region of their own choice. No header states the hash, and no body is unsigned.

use super::Form;
use super::fault::Fault;
use super::operation::Service;
use crate::access_log::RequestLog;
use crate::credentials::AccessKey;
use crate::features::Features;
use crate::s3::head::{self, Addressee, Signer};
use crate::s3::{error, signed};
use http::request::Parts;
use http::{StatusCode, header};
use std::sync::Arc;

/// The access key that signed the request.
pub(super) async fn verify(
    features: &Features,
    service: Service,
    parts: &Parts,
    form: &Form,
    log: &RequestLog,
) -> Result<Arc<AccessKey>, Fault> {
    let (addressee, query) = (Addressee::Global(service.name()), form.query.as_slice());
    let signer = match head::only(&parts.headers, header::AUTHORIZATION.as_str())? {
        Some(authorization) => head::read_authorization(&parts.headers, authorization, addressee)?,
        None if head::has(query, "X-Amz-Signature") => head::read_query(&parts.headers, query, addressee)?,
        None => Signer::Nobody,
    };
    let (Signer::Version4(signature), Some((access, how))) = (&signer, signer.access()) else {
        let message = "the request is not signed: sign it with an access key, by Signature Version 4";
        return Err(Fault::new(StatusCode::FORBIDDEN, "MissingAuthenticationToken", message));
    };
    log.set_access(access, how);
    signed::check_token(&features.context, Some(access), head::session_token(&parts.headers, query)?).await?;
    let key = signature.verify_with_body(&features.context, service.name(), parts, query, &form.body).await?;
    if features.access_log.admit(log, &key) { Ok(key) } else { Err(error::busy().into()) }
}
