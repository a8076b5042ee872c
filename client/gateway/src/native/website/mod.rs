//! Buckets as websites, on a port of their own: what is publicly readable, at the root of the bucket's host.
//!
//! Every request is anonymous, so the port shows nothing that S3 would not show to an anonymous client. Scripts of a page can do
//! no more than the page's visitor, because there is no sign-in here; so unlike the HTTP API it lets stored pages run.
//!
//! What the configuration says is decided in [`cairn_common::website`]; files are read as the HTTP API reads them.

mod page;

use super::problem::{Outcome, Problem};
use super::representation::REDIRECT;
use super::resource::decode;
use crate::access_log::{RequestLog, observe};
use crate::api::Api;
use crate::context::RequestIdentity;
use crate::cors::CrossOrigin;
use crate::features::Features;
use crate::limits::URI_MAX_BYTES;
use crate::request_facts::anonymous_context;
use crate::website::host;
use axum::Router;
use axum::extract::{Request, State};
use axum::response::{IntoResponse as _, Response};
use cairn_common::listen::Peer;
use cairn_common::name::{BucketName, FilePath, Key};
use cairn_common::policy::Action;
use cairn_common::website::{RoutingRule, Scheme, Website, encode, on_same_host};
use http::request::Parts;
use http::{HeaderMap, HeaderValue, Method, StatusCode, header};
use page::ErrorPage;
use std::sync::Arc;

/// All websites, on a port of their own.
pub(crate) fn router(features: Arc<Features>) -> Router {
    Router::new().fallback(serve).with_state(features)
}

async fn serve(State(features): State<Arc<Features>>, request: Request) -> Response {
    let busy = |log: &RequestLog| ErrorPage::from(StatusCode::SERVICE_UNAVAILABLE).page(log);
    let serve = |request: Request, log: Arc<RequestLog>| {
        let features = Arc::clone(&features);
        async move {
            log.set_operation("Visit");
            let (parts, body) = request.into_parts();
            // It is never requested; what arrives of it is read and discarded.
            drop(features.uploads.body(&parts.headers, body, log.arrived()));
            answer(features, parts, &log).await.unwrap_or_else(|failure| failure.page(&log))
        }
    };
    observe(&features.access_log, Api::Website, request, serve, busy).await
}

async fn answer(features: Arc<Features>, parts: Parts, log: &RequestLog) -> Result<Response, ErrorPage> {
    if !matches!(parts.method, Method::GET | Method::HEAD) {
        return Err(ErrorPage::from(StatusCode::METHOD_NOT_ALLOWED).with(header::ALLOW, "GET, HEAD"));
    }
    if parts.uri.path_and_query().is_some_and(|uri| uri.as_str().len() > URI_MAX_BYTES) {
        return Err(StatusCode::URI_TOO_LONG.into());
    }
    // The target `*` is the server itself, and no file.
    if !parts.uri.path().starts_with('/') {
        return Err(StatusCode::BAD_REQUEST.into());
    }
    let host = host::of(&parts).ok_or(StatusCode::BAD_REQUEST)?;
    let found = features.websites.find(&host).await.map_err(Problem::from)?;
    let (bucket, website) = found.ok_or(StatusCode::NOT_FOUND)?;
    if let Some(notes) = log.notes() {
        let key = decode(parts.uri.path().get(1..).unwrap_or_default()).unwrap_or_default();
        notes.set_subject(&bucket, Some(key.as_str()).filter(|key| !key.is_empty()));
    }
    let script = CrossOrigin::to(&parts, || Some(bucket.clone()));
    let visitor = RequestIdentity::new(None, anonymous_context(&parts)).noting_acls(log.by_acl());
    let visit = WebsiteRequest { features, parts, visitor, host, bucket };
    let (index, error, rules) = match &*website {
        Website::Elsewhere { host, scheme } => return visit.elsewhere(host, *scheme),
        Website::Files { index, error, rules } => (index, error.as_deref(), rules),
    };
    let mut response = visit.files(index, error, rules).await?;
    response.headers_mut().insert(header::VARY, HeaderValue::from_static("Origin"));
    if let Some(script) = script
        && let Ok(Some(headers)) = script.headers(&visit.features.context).await
    {
        response.headers_mut().extend(headers);
    }
    Ok(response)
}

/// A request to a website.
struct WebsiteRequest {
    features: Arc<Features>,
    parts: Parts,
    visitor: RequestIdentity,
    /// Without its port.
    host: String,
    bucket: BucketName,
}

impl WebsiteRequest {
    /// Sends the visitor to the same address of another host.
    fn elsewhere(&self, host: &str, scheme: Option<Scheme>) -> Result<Response, ErrorPage> {
        let asked = self.parts.uri.path_and_query().map_or("/", |asked| asked.as_str());
        let scheme = scheme.unwrap_or_else(|| self.scheme()).as_str();
        redirect(StatusCode::MOVED_PERMANENTLY, &format!("{scheme}://{host}{asked}"))
    }

    /// The requested file, or what the configuration specifies for a failed request.
    async fn files(&self, index: &str, error: Option<&str>, rules: &[RoutingRule]) -> Result<Response, ErrorPage> {
        let path = self.parts.uri.path();
        let key = decode(path.strip_prefix('/').unwrap_or(path))?;
        if let Some(rule) = rules.iter().find(|rule| rule.fits(&key, None)) {
            return self.route(rule, &key);
        }
        let is_folder = key.is_empty() || key.ends_with('/');
        let file = if is_folder { format!("{key}{index}") } else { key.clone() };
        let problem = match self.read(&file, self.parts.headers.clone()).await {
            Ok(response) => return redirected(&response).map_or(Ok(response), Ok),
            Err(problem) => problem,
        };
        let status = problem.status();
        let is_missing = matches!(status, StatusCode::NOT_FOUND | StatusCode::FORBIDDEN);
        if is_missing && !is_folder && self.shows(&format!("{key}/{index}")).await {
            let query = self.parts.uri.query().map(|query| format!("?{query}")).unwrap_or_default();
            return redirect(StatusCode::FOUND, &on_same_host(&format!("{}/{query}", encode(&key))));
        }
        if let Some(rule) = rules.iter().find(|rule| rule.fits(&key, Some(status.as_u16()))) {
            return self.route(rule, &key);
        }
        if let Some(error) = error.filter(|_| status.is_client_error())
            // Conditions and ranges were of the file that was asked for.
            && let Ok(mut response) = self.read(error, HeaderMap::new()).await
        {
            *response.status_mut() = status;
            return Ok(response);
        }
        Err(problem.into())
    }

    fn route(&self, rule: &RoutingRule, key: &str) -> Result<Response, ErrorPage> {
        let status = rule.status.and_then(|status| StatusCode::from_u16(status).ok());
        let behind = rule.leads_to(key);
        let address = match (&rule.host, rule.scheme) {
            (None, None) => on_same_host(&behind),
            (host, scheme) => {
                let scheme = scheme.unwrap_or_else(|| self.scheme());
                // A port speaks one of them.
                let port = host::port(&self.parts).filter(|_| host.is_none() && scheme == self.scheme());
                let port = port.map(|port| format!(":{port}")).unwrap_or_default();
                format!("{}://{}{port}/{behind}", scheme.as_str(), host.as_ref().unwrap_or(&self.host))
            }
        };
        redirect(status.unwrap_or(StatusCode::MOVED_PERMANENTLY), &address)
    }

    /// A file, read anonymously.
    async fn read(&self, key: &str, headers: HeaderMap) -> Outcome<Response> {
        let path = FilePath { bucket: self.bucket.clone(), key: Key::new(key)? };
        let (features, visitor) = (Arc::clone(&self.features), self.visitor.clone());
        let mut response = super::read(features, visitor, &self.parts.method, headers, path).await?;
        for guard in [header::CONTENT_SECURITY_POLICY, header::X_CONTENT_TYPE_OPTIONS] {
            response.headers_mut().remove(guard);
        }
        Ok(response)
    }

    /// Whether a publicly readable file exists.
    async fn shows(&self, key: &str) -> bool {
        let Ok(key) = Key::new(key) else { return false };
        let path = FilePath { bucket: self.bucket.clone(), key };
        let client = self.features.context.client_of(&self.visitor);
        if self.features.old_stores.settle(&client, Action::GetObject, &path).await.is_err() {
            return false;
        }
        client.stat(&path, Default::default()).await.is_ok()
    }

    /// How the visitor came.
    fn scheme(&self) -> Scheme {
        let is_secure = self.parts.extensions.get::<Peer>().is_some_and(|peer| peer.tls);
        if is_secure { Scheme::Https } else { Scheme::Http }
    }
}

/// The redirect location of a file.
fn redirected(response: &Response) -> Option<Response> {
    let location = response.headers().get(REDIRECT)?;
    let location = location.to_str().ok()?;
    redirect(StatusCode::MOVED_PERMANENTLY, location).ok()
}

fn redirect(status: StatusCode, address: &str) -> Result<Response, ErrorPage> {
    // Addresses are made of what headers can have.
    let address = HeaderValue::from_bytes(address.as_bytes()).map_err(|_| StatusCode::INTERNAL_SERVER_ERROR)?;
    Ok((status, [(header::LOCATION, address), (header::CONTENT_LENGTH, HeaderValue::from(0))]).into_response())
}

impl From<Problem> for ErrorPage {
    fn from(problem: Problem) -> ErrorPage {
        let headers = problem.headers().clone();
        ErrorPage { headers, ..ErrorPage::from(problem.status()) }
    }
}
