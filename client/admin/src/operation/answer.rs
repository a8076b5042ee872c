//! The outputs of operations as HTTP responses. Each kind of output says in one place what it sends and what OpenAPI says of that.

use super::Operation;
use crate::AdminError;
use crate::openapi::Schemas;
use bytes::Bytes;
use cairn_client::Client;
use futures::stream::BoxStream;
use http::{HeaderValue, StatusCode, header};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::{Value, json};

/// An HTTP response, for any server.
pub type Response = http::Response<Body>;

/// The body of a response.
pub enum Body {
    /// All of it; empty if there is none.
    Whole(Vec<u8>),
    /// Pieces. After an error the server must break the connection, so that the client sees that the body is incomplete.
    Stream(BoxStream<'static, Result<Bytes, cairn_client::Error>>),
}

/// The output of an operation. Any record is one: 200, with the record as JSON.
pub trait Answer: Send + Sized {
    /// Its OpenAPI response objects, by status.
    fn responses(schemas: &mut Schemas) -> Value;

    /// The response. It may ask the masters for more, but changes nothing that the operation has not announced.
    fn respond(self, client: &Client) -> impl Future<Output = Result<Response, AdminError>> + Send;

    /// The response to a dry run that would succeed.
    fn respond_to_dry_run(self, _client: &Client) -> impl Future<Output = Result<Response, AdminError>> + Send {
        std::future::ready(Ok(no_content()))
    }
}

impl<T: Serialize + JsonSchema + Send> Answer for T {
    fn responses(schemas: &mut Schemas) -> Value {
        json!({ "200": schemas.response::<T>() })
    }

    async fn respond(self, _client: &Client) -> Result<Response, AdminError> {
        Ok(json_response(StatusCode::OK, &self))
    }
}

/// A change with nothing to show: 204.
#[derive(Clone, Copy, Debug)]
pub struct Done;

impl Answer for Done {
    fn responses(_schemas: &mut Schemas) -> Value {
        json!({ "204": { "description": "Done." } })
    }

    async fn respond(self, _client: &Client) -> Result<Response, AdminError> {
        Ok(no_content())
    }
}

/// A change, with the request that reads what it changed. The HTTP API answers with that; the command line runs it only if it
/// prints the result.
#[derive(Clone, Debug)]
pub struct Changed<Read>(pub Read);

impl<Read: Operation> Answer for Changed<Read> {
    fn responses(schemas: &mut Schemas) -> Value {
        Read::Output::responses(schemas)
    }

    async fn respond(self, client: &Client) -> Result<Response, AdminError> {
        self.0.run(client).await?.respond(client).await
    }
}

/// What a change did. Its dry run answers with what it would do, in the same form.
#[derive(Clone, Debug)]
pub struct Planned<T>(pub T);

impl<T: Serialize + JsonSchema + Send> Answer for Planned<T> {
    fn responses(schemas: &mut Schemas) -> Value {
        T::responses(schemas)
    }

    async fn respond(self, client: &Client) -> Result<Response, AdminError> {
        self.0.respond(client).await
    }

    async fn respond_to_dry_run(self, client: &Client) -> Result<Response, AdminError> {
        self.0.respond(client).await
    }
}

/// Something new that holds a secret: 201, and not to be cached. That of a dry run is not valid.
pub struct Secret<T> {
    /// What was created.
    pub record: T,
    /// The segments of its path below `/v1/admin/`, if it has one.
    pub(crate) location: Option<Vec<String>>,
}

impl<T: Serialize + JsonSchema + Send> Answer for Secret<T> {
    fn responses(schemas: &mut Schemas) -> Value {
        json!({ "201": schemas.response::<T>() })
    }

    async fn respond(self, _client: &Client) -> Result<Response, AdminError> {
        let mut response = json_response(StatusCode::CREATED, &self.record);
        let location = self.location.and_then(|location| HeaderValue::try_from(path_of(&location)).ok());
        response.headers_mut().extend(location.map(|location| (header::LOCATION, location)));
        response.headers_mut().insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
        Ok(response)
    }
}

fn path_of(segments: &[String]) -> String {
    const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.').remove(b'~');
    let encoded = segments.iter().map(|segment| format!("/{}", utf8_percent_encode(segment, RESERVED)));
    format!("/v1/admin{}", encoded.collect::<String>())
}

pub(crate) fn no_content() -> Response {
    let mut response = Response::new(Body::Whole(Vec::new()));
    *response.status_mut() = StatusCode::NO_CONTENT;
    response
}

pub(crate) fn json_response(status: StatusCode, record: &impl Serialize) -> Response {
    let mut body = serde_json::to_vec_pretty(record).expect("records have only texts, numbers and lists");
    body.push(b'\n');
    let mut response = Response::new(Body::Whole(body));
    *response.status_mut() = status;
    response.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static("application/json"));
    response
}
