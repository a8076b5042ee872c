//! CORS: a bucket's rules, and responses to preflight requests. [`crate::cors`] applies the rules.
//!
//! A preflight request carries no signature, so it is answered for any client, from rules that only the masters know.

use super::error::{self, custom, error};
use super::host::BaseDomains;
use super::service::{Answer, Caller};
use super::settings;
use crate::context::GatewayContext;
use crate::cors::CrossOrigin;
use axum::response::{IntoResponse as _, Response};
use cairn_common::cors::{CorsError, CorsRule, check_cors};
use cairn_common::name::BucketName;
use http::request::Parts;
use http::{HeaderValue, StatusCode, header};
use percent_encoding::percent_decode_str;
use s3s::dto::{CORSRule, GetBucketCorsInput, GetBucketCorsOutput, PutBucketCorsInput, PutBucketCorsOutput};
use s3s::{S3Error, S3ErrorCode, S3Response, S3Result};

/// The rules of a bucket.
pub(crate) async fn get(caller: &Caller, input: GetBucketCorsInput) -> Answer<GetBucketCorsOutput> {
    let rules: Vec<CorsRule> = settings::get(caller, &input.bucket).await?;
    if rules.is_empty() {
        return Err(error(S3ErrorCode::NoSuchCORSConfiguration, "The CORS configuration does not exist"));
    }
    let cors_rules = Some(rules.into_iter().map(shown).collect());
    Ok(S3Response::new(GetBucketCorsOutput { cors_rules }))
}

/// Gives a bucket rules instead of those it has.
pub(crate) async fn put(caller: &Caller, input: PutBucketCorsInput) -> Answer<PutBucketCorsOutput> {
    let rules = input.cors_configuration.cors_rules;
    if rules.is_empty() {
        return Err(refused(CorsError::Nothing));
    }
    let rules = rules.into_iter().map(read).collect::<S3Result<Vec<_>>>()?;
    check_cors(&rules).map_err(refused)?;
    settings::put(caller, &input.bucket, rules).await
}

fn read(rule: CORSRule) -> S3Result<CorsRule> {
    let invalid = |_| error(S3ErrorCode::InvalidRequest, "MaxAgeSeconds is not negative");
    Ok(CorsRule {
        id: rule.id,
        origins: rule.allowed_origins,
        methods: rule.allowed_methods,
        headers: rule.allowed_headers.unwrap_or_default(),
        expose: rule.expose_headers.unwrap_or_default(),
        max_age_s: rule.max_age_seconds.map(u32::try_from).transpose().map_err(invalid)?,
    })
}

fn shown(rule: CorsRule) -> CORSRule {
    let some = |list: Vec<String>| (!list.is_empty()).then_some(list);
    CORSRule {
        allowed_headers: some(rule.headers),
        allowed_methods: rule.methods,
        allowed_origins: rule.origins,
        expose_headers: some(rule.expose),
        id: rule.id,
        max_age_seconds: rule.max_age_s.and_then(|age| i32::try_from(age).ok()),
    }
}

/// What was understood can be shown, and is understood again.
#[cfg(any(test, feature = "fuzzing"))]
pub(crate) fn fuzz(given: s3s::dto::CORSConfiguration) {
    for rule in given.cors_rules {
        let Ok(rule) = read(rule) else { continue };
        let again = read(shown(rule.clone()));
        assert!(again.is_ok_and(|again| again == rule), "{rule:?}");
    }
}

fn refused(problem: CorsError) -> S3Error {
    let code = match problem {
        CorsError::Nothing => S3ErrorCode::MalformedXML,
        CorsError::Size | CorsError::Method | CorsError::Pattern => S3ErrorCode::InvalidRequest,
    };
    error(code, problem.to_string())
}

/// What a request says of its origin; `None`: nothing.
pub(crate) fn cross_origin(parts: &Parts, domains: &BaseDomains) -> Option<CrossOrigin> {
    CrossOrigin::to(parts, || bucket(parts, domains))
}

/// Answers what a browser asks first.
pub(crate) async fn answer(question: Option<CrossOrigin>, context: &GatewayContext) -> S3Result<Response> {
    let question = question.ok_or_else(|| {
        let message = "Insufficient information. Origin and Access-Control-Request-Method headers are needed.";
        custom("BadRequest", StatusCode::BAD_REQUEST, message)
    })?;
    let mut headers = question.headers(context).await.map_err(error::operation)?.ok_or_else(|| {
        custom("AccessForbidden", StatusCode::FORBIDDEN, "CORSResponse: This CORS request is not allowed")
    })?;
    headers.insert(header::CONTENT_LENGTH, HeaderValue::from(0));
    Ok(headers.into_response())
}

/// The bucket that a request is about.
pub(super) fn bucket(parts: &Parts, domains: &BaseDomains) -> Option<BucketName> {
    let host = parts.headers.get(header::HOST).and_then(|host| host.to_str().ok()).unwrap_or_default();
    let name = domains.bucket(host).or_else(|| {
        let path = percent_decode_str(parts.uri.path()).decode_utf8_lossy();
        path.strip_prefix('/')?.split('/').next().map(str::to_owned)
    });
    BucketName::new(name?).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_preflight_request_is_about_the_bucket_in_its_path() {
        let request = http::Request::options("/my-bucket/k").header("host", "localhost");
        let (parts, ()) = request.body(()).unwrap().into_parts();
        assert_eq!(bucket(&parts, &BaseDomains::new(&[])).as_ref().map(BucketName::as_str), Some("my-bucket"));
    }
}
