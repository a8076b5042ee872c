//! Cairn's S3 API through the one address of a cluster ([`relay::S3`]).

use crate::gateway_client::GatewayClient;
use crate::s3_client::{S3Body, S3Client};
use crate::sigv4::Signer;
use bytes::Bytes;
use cairn_common::seam::{BodyStream, CallError};
use cairn_common::wire::relay;
use futures::{FutureExt as _, StreamExt as _, stream};
use http::{HeaderValue, Request, Response, StatusCode, header};
use std::sync::Arc;

const TOO_LARGE: &str =
    "from a proxy, which takes no request of this size. With --in-cluster no object passes through it";

/// A client for S3 whose requests all go to the HTTP API.
pub(crate) fn client(gateway: GatewayClient, signer: Signer) -> S3Client {
    let gateway = Arc::new(gateway);
    S3Client::own(Arc::new(move |request| send(Arc::clone(&gateway), request).boxed()), signer)
}

async fn send(gateway: Arc<GatewayClient>, request: Request<S3Body>) -> Result<Response<BodyStream>, CallError> {
    let (mut head, body) = request.into_parts();
    let target = HeaderValue::from_bytes(head.uri.to_string().as_bytes()).expect("a URI is printable");
    head.uri = http::Uri::from_static(relay::S3);
    head.headers.remove(header::HOST);
    head.headers.insert(relay::S3_TARGET, target);
    // Or a proxy may pack and unpack bodies on its own.
    head.headers.insert(header::ACCEPT_ENCODING, HeaderValue::from_static("identity"));
    let answer = gateway.forward(Request::from_parts(head, body)).await?;
    if answer.status() == StatusCode::PAYLOAD_TOO_LARGE && !answer.headers().contains_key("x-request-id") {
        return Ok(answer.map(|_| stream::iter([Ok(Bytes::from_static(TOO_LARGE.as_bytes()))]).boxed()));
    }
    Ok(answer)
}
