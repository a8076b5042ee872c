//! CORS: the headers that let a script see a response, by the rules of a bucket.
//!
//! An origin that no rule is for gets no headers, and the browser keeps the answer from its script.

use crate::context::GatewayContext;
use cairn_common::cors::CorsRule;
use cairn_common::name::BucketName;
use http::request::Parts;
use http::{HeaderMap, HeaderName, HeaderValue, Method, header};

/// A request of a script, as its browser marks it.
pub(crate) struct CrossOrigin {
    origin: String,
    /// What it is about: of what a browser asks first, the method that would follow.
    method: String,
    /// Headers that would come with it.
    headers: Vec<String>,
    bucket: Option<BucketName>,
}

impl CrossOrigin {
    /// Whether the browser asks first: no script's request is this.
    pub(crate) fn is_question(parts: &Parts) -> bool {
        parts.method == Method::OPTIONS
    }

    /// What a request says of its origin; `None`: nothing. `bucket` finds the bucket that it is about.
    pub(crate) fn to(parts: &Parts, bucket: impl FnOnce() -> Option<BucketName>) -> Option<CrossOrigin> {
        let text = |name: HeaderName| parts.headers.get(name).and_then(|value| value.to_str().ok());
        let origin = text(header::ORIGIN)?.to_owned();
        // S3 uses this header wherever it appears.
        let method = match text(header::ACCESS_CONTROL_REQUEST_METHOD) {
            None if CrossOrigin::is_question(parts) => return None,
            method => method.unwrap_or(parts.method.as_str()).to_owned(),
        };
        let names = text(header::ACCESS_CONTROL_REQUEST_HEADERS).unwrap_or_default();
        let names = names.split(',').map(str::trim).filter(|name| !name.is_empty());
        let headers = names.map(str::to_owned).collect();
        Some(CrossOrigin { origin, method, headers, bucket: bucket() })
    }

    /// The headers that let the script see the answer; `None`: no rule is for it.
    pub(crate) async fn headers(&self, context: &GatewayContext) -> Result<Option<HeaderMap>, cairn_client::Error> {
        let Some(bucket) = &self.bucket else { return Ok(None) };
        let rules = context.setting::<Vec<CorsRule>>(bucket).await?;
        Ok(self.judge(&rules))
    }

    /// The same for a request that counts as any of the `methods`, which then allow all of `allowed`.
    pub(crate) async fn headers_as(
        &self,
        context: &GatewayContext,
        methods: &[&str],
        allowed: &'static str,
    ) -> Result<Option<HeaderMap>, cairn_client::Error> {
        let Some(bucket) = &self.bucket else { return Ok(None) };
        let rules = context.setting::<Vec<CorsRule>>(bucket).await?;
        Ok(methods.iter().find_map(|method| self.judge_as(&rules, method)).map(|mut headers| {
            headers.insert(header::ACCESS_CONTROL_ALLOW_METHODS, HeaderValue::from_static(allowed));
            headers
        }))
    }

    fn judge(&self, rules: &[CorsRule]) -> Option<HeaderMap> {
        self.judge_as(rules, &self.method)
    }

    fn judge_as(&self, rules: &[CorsRule], method: &str) -> Option<HeaderMap> {
        let (rule, pattern) = rules.iter().find_map(|rule| {
            let pattern = rule.allows(&self.origin, method)?;
            rule.allows_headers(self.headers.iter().map(String::as_str)).then_some((rule, pattern))
        })?;
        let any = pattern == "*";
        let mut headers = HeaderMap::new();
        let mut put = |name: HeaderName, value: &str| {
            headers.extend(HeaderValue::from_bytes(value.as_bytes()).map(|value| (name, value)));
        };
        put(header::ACCESS_CONTROL_ALLOW_ORIGIN, if any { "*" } else { &self.origin });
        put(header::ACCESS_CONTROL_ALLOW_METHODS, &rule.methods.join(", "));
        if !any {
            put(header::ACCESS_CONTROL_ALLOW_CREDENTIALS, "true");
        }
        if !self.headers.is_empty() {
            put(header::ACCESS_CONTROL_ALLOW_HEADERS, &self.headers.join(", ").to_ascii_lowercase());
        }
        if !rule.expose.is_empty() {
            put(header::ACCESS_CONTROL_EXPOSE_HEADERS, &rule.expose.join(", "));
        }
        if let Some(age) = rule.max_age_s {
            put(header::ACCESS_CONTROL_MAX_AGE, &age.to_string());
        }
        put(header::VARY, "Origin, Access-Control-Request-Headers, Access-Control-Request-Method");
        Some(headers)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn asked(method: &str, headers: &[(&'static str, &'static str)]) -> Option<CrossOrigin> {
        let mut request = http::Request::builder().method(method).uri("/my-bucket/k").header("host", "localhost");
        for (name, value) in headers {
            request = request.header(*name, *value);
        }
        let (parts, ()) = request.body(()).unwrap().into_parts();
        CrossOrigin::to(&parts, || None)
    }

    fn rule(origin: &str, methods: &[&str]) -> CorsRule {
        CorsRule {
            origins: vec![origin.to_owned()],
            methods: methods.iter().map(|method| (*method).to_owned()).collect(),
            headers: vec!["x-*".to_owned()],
            expose: vec!["ETag".to_owned()],
            max_age_s: Some(60),
            id: None,
        }
    }

    fn header_of<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a str> {
        headers.get(name).and_then(|value| value.to_str().ok())
    }

    #[test]
    fn what_a_browser_asks_first_is_answered_by_the_first_rule_that_allows_all_of_it() {
        let question = asked(
            "OPTIONS",
            &[
                ("origin", "https://a.org"),
                ("access-control-request-method", "PUT"),
                ("access-control-request-headers", "X-One, x-two"),
            ],
        );
        let question = question.unwrap();
        let answer = question.judge(&[rule("https://a.org", &["GET"]), rule("https://*", &["PUT", "GET"])]).unwrap();
        assert_eq!(header_of(&answer, "access-control-allow-origin"), Some("https://a.org"));
        assert_eq!(header_of(&answer, "access-control-allow-methods"), Some("PUT, GET"));
        assert_eq!(header_of(&answer, "access-control-allow-headers"), Some("x-one, x-two"));
        assert_eq!(header_of(&answer, "access-control-allow-credentials"), Some("true"));
        assert_eq!(header_of(&answer, "access-control-max-age"), Some("60"));
        assert!(question.judge(&[rule("https://a.org", &["GET"])]).is_none());
        assert!(question.judge(&[CorsRule { headers: Vec::new(), ..rule("*", &["PUT"]) }]).is_none());
    }

    #[test]
    fn everybody_is_told_by_a_star_and_gets_no_credentials() {
        let answer = asked("GET", &[("origin", "null")]).unwrap().judge(&[rule("*", &["GET"])]).unwrap();
        assert_eq!(header_of(&answer, "access-control-allow-origin"), Some("*"));
        assert_eq!(header_of(&answer, "access-control-allow-credentials"), None);
        assert_eq!(header_of(&answer, "access-control-expose-headers"), Some("ETag"));
    }

    #[test]
    fn a_method_that_is_named_counts_wherever_it_is() {
        let headers = [("origin", "https://a.org"), ("access-control-request-method", "GET")];
        assert!(asked("PUT", &headers).unwrap().judge(&[rule("*", &["GET"])]).is_some());
        assert!(asked("PUT", &headers[..1]).unwrap().judge(&[rule("*", &["GET"])]).is_none());
    }

    #[test]
    fn a_request_without_an_origin_is_no_script_s() {
        assert!(asked("GET", &[]).is_none());
        assert!(asked("OPTIONS", &[("origin", "https://a.org")]).is_none());
        assert!(asked("OPTIONS", &[("access-control-request-method", "GET")]).is_none());
    }
}
