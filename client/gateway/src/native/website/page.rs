//! Errors as short pages. Nothing of the request is in them but the id that its log has.

use crate::access_log::RequestLog;
use crate::limits::RETRY_AFTER_S;
use axum::body::Body;
use axum::response::{IntoResponse as _, Response};
use http::{HeaderMap, HeaderName, HeaderValue, StatusCode, header};

/// The error page that a visitor gets.
#[derive(Debug)]
pub(super) struct ErrorPage {
    pub(super) status: StatusCode,
    pub(super) headers: HeaderMap,
}

impl From<StatusCode> for ErrorPage {
    fn from(status: StatusCode) -> ErrorPage {
        ErrorPage { status, headers: HeaderMap::new() }
    }
}

impl ErrorPage {
    /// The same with a header on its page.
    pub(super) fn with(mut self, name: HeaderName, value: &'static str) -> ErrorPage {
        self.headers.insert(name, HeaderValue::from_static(value));
        self
    }

    /// The page.
    pub(super) fn page(self, log: &RequestLog) -> Response {
        let ErrorPage { status, headers } = self;
        let says = match status {
            StatusCode::NOT_FOUND => "There is nothing at this address.",
            StatusCode::FORBIDDEN => "This is not public, or does not exist.",
            StatusCode::SERVICE_UNAVAILABLE => "This cannot be shown now. Try again in a moment.",
            status if status.is_client_error() => "The request cannot be answered.",
            _ => "Something is wrong inside.",
        };
        let id = &log.id;
        let page = format!(
            "<!doctype html>\n<html lang=\"en\">\n<meta charset=\"utf-8\">\n<title>{status}</title>\n<h1>{status}</h1>\n<p>{says}</p>\n<p>Request {id}</p>\n</html>\n"
        );
        let mut response = (status, headers, Body::from(page)).into_response();
        let mut put = |name, value| response.headers_mut().insert(name, HeaderValue::from_static(value));
        put(header::CONTENT_TYPE, "text/html; charset=utf-8");
        put(header::CONTENT_SECURITY_POLICY, "default-src 'none'");
        put(header::CACHE_CONTROL, "no-store");
        if status == StatusCode::SERVICE_UNAVAILABLE {
            response.headers_mut().insert(header::RETRY_AFTER, HeaderValue::from(RETRY_AFTER_S));
        }
        response
    }
}
