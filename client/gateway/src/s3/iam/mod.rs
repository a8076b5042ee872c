//! The query APIs of AWS IAM and STS, at the root of the S3 port. See docs/iam-api.md.
//!
//! A request is a form ([`parameters`]) whose `Action` names a row of [`operation`]. After its signature is verified ([`signer`]), that row
//! translates it into calls to the masters, which authorize and validate them, and their replies into XML ([`xml`], [`shapes`]).

mod account;
mod call;
mod entities;
mod fault;
mod federation;
mod keys;
mod managed;
mod operation;
mod paging;
mod parameters;
mod policies;
mod providers;
mod shapes;
mod signer;
mod sts;
mod xml;

use self::call::Call;
use self::fault::Fault;
use self::operation::{Operation, Service};
use self::parameters::Parameters;
use super::host::BaseDomains;
use super::{error, head};
use crate::access_log::RequestLog;
use crate::context::RequestIdentity;
use crate::features::Features;
use crate::limits::{QUERY_FORM_MAX_BYTES, URI_MAX_BYTES};
use crate::request_facts::anonymous_context;
use crate::upload::IncomingBody;
use axum::body::Body;
use axum::response::Response;
use cairn_common::wire::master::ServedRequest;
use http::request::Parts;
use http::{Method, header};

const FORM: &str = "application/x-www-form-urlencoded";

/// Whether a request is for these APIs. In a host that names a bucket, `/` is that bucket.
pub(super) fn is_asked(parts: &Parts, domains: &BaseDomains) -> bool {
    if parts.uri.path() != "/" {
        return false;
    }
    let text = |name| parts.headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default();
    let has_action = || head::has(&head::pairs(parts.uri.query().unwrap_or_default()), "Action");
    let is_query = match parts.method {
        Method::POST => text(header::CONTENT_TYPE).to_ascii_lowercase().starts_with(FORM) || has_action(),
        Method::GET => has_action(),
        _ => false,
    };
    is_query && domains.bucket(text(header::HOST)).is_none()
}

/// Answers such a request.
pub(super) async fn serve(features: &Features, parts: Parts, body: Body, log: &RequestLog) -> Response {
    let body = features.uploads.body(&parts.headers, body, log.arrived());
    let mut service = Service::Iam;
    let outcome = async {
        let form = Form::read(&parts, body).await?;
        let operation = Operation::find(&form.parameters)?;
        log.set_operation(operation.name);
        service = operation.service;
        let call = admit(features, &parts, operation, form, log).await?;
        Ok::<_, Fault>((operation, (operation.run)(&call).await?))
    };
    match outcome.await {
        Ok((operation, result)) => xml::success(operation, result, &log.id),
        Err(fault) => xml::failure(service, &fault, &log.id),
    }
}

/// What a request says, and how it was sent, for its signature.
struct Form {
    query: Vec<(String, String)>,
    body: Vec<u8>,
    parameters: Parameters,
}

impl Form {
    async fn read(parts: &Parts, mut incoming: IncomingBody) -> Result<Form, Fault> {
        let query = parts.uri.query().unwrap_or_default();
        if query.len() > URI_MAX_BYTES {
            return Err(Fault::invalid(format!(
                "a query has at most {URI_MAX_BYTES} bytes: send the parameters in a POST's body"
            )));
        }
        let mut body = Vec::new();
        while let Some(bytes) = incoming.next().await.map_err(|problem| error::body(&problem))? {
            if body.len() + bytes.len() > QUERY_FORM_MAX_BYTES {
                return Err(Fault::invalid(format!("a request has at most {QUERY_FORM_MAX_BYTES} bytes")));
            }
            body.extend_from_slice(&bytes);
        }
        let query = head::pairs(query);
        let parameters = Parameters::read(&query, &body)?;
        Ok(Form { query, body, parameters })
    }
}

/// Finds out who calls, and refuses parameters that the operation would not look at.
async fn admit<'a>(
    features: &'a Features,
    parts: &'a Parts,
    operation: &Operation,
    form: Form,
    log: &RequestLog,
) -> Result<Call<'a>, Fault> {
    let key = match operation.service {
        Service::Federation => None,
        service => Some(signer::verify(features, service, parts, &form, log).await?),
    };
    form.parameters.check_only(operation.name, operation.parameters)?;
    let tenant = key.as_ref().and_then(|key| key.principal.tenant);
    let served = ServedRequest { id: Some(log.id.clone()), ..anonymous_context(parts).into() };
    let client = features.context.client_of(&RequestIdentity::new(key, served));
    Ok(Call { features, parts, client, tenant, parameters: form.parameters })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_s3_serves_at_the_root_stays_its_own() {
        let is = |method: &str, uri: &str, host: &str, kind: &str| {
            let request =
                http::Request::builder().method(method).uri(uri).header("host", host).header("content-type", kind);
            is_asked(&request.body(()).unwrap().into_parts().0, &BaseDomains::new(&["s3.test".to_owned()]))
        };
        assert!(is("POST", "/", "s3.test", "application/x-www-form-urlencoded; charset=utf-8"));
        assert!(is("POST", "/?Action=GetUser", "s3.test", "") && is("GET", "/?Action=GetUser", "other", ""));
        assert!(!is("GET", "/", "s3.test", FORM) && !is("GET", "/?prefix=Action", "s3.test", ""));
        assert!(!is("POST", "/?delete", "b.s3.test", FORM) && !is("GET", "/?Action=GetUser", "b.s3.test", ""));
        assert!(!is("POST", "/b?Action=GetUser", "s3.test", FORM) && !is("PUT", "/?Action=GetUser", "s3.test", FORM));
    }
}
