//! `/v1/relay`: the calls of a client library that reaches nothing but this API ([`cairn_common::wire::relay`]).
//!
//! It is Cairn's own protocol, like that of the node port, and so no part of the OpenAPI document.

use super::file_keys;
use super::json::read_bytes_as_they_are;
use super::problem::{Outcome, bad_request, busy, not_found};
use super::routes::not_allowed;
use crate::access_log::RequestLog;
use crate::context::{RequestIdentity, content_length};
use crate::features::Features;
use crate::limits::JSON_MAX_BYTES;
use crate::request_facts::of_connection;
use crate::shares::Sharer;
use crate::upload::{IncomingBody, UploadBody};
use axum::body::Body;
use axum::response::{IntoResponse as _, Response};
use bytes::Bytes;
use cairn_common::limits::FRAME_MAX_BYTES;
use cairn_common::listen::Peer;
use cairn_common::net::token_from_header;
use cairn_common::wire::master::{MasterCall, MasterError, RequestContext};
use cairn_common::wire::{decode, encode, relay};
use http::request::Parts;
use http::{HeaderValue, Method, Uri, header};
use std::convert::Infallible;
use std::sync::Arc;
use tower::ServiceExt as _;

/// Answers a call of the holder of an access key.
pub(super) async fn answer(
    features: &Features,
    identity: &RequestIdentity,
    (parts, body): (&Parts, IncomingBody),
    log: &RequestLog,
) -> Outcome<Response> {
    let (client, length) = (features.context.own_client(), content_length(&parts.headers));
    let access = identity.access().ok_or_else(super::auth::nobody)?.to_owned();
    let answer = match parts.uri.path() {
        relay::S3 => {
            log.set_operation("RelayS3");
            return to_s3(features, parts.clone(), body).await;
        }
        _ if parts.method != Method::POST => return Err(not_allowed("POST")),
        relay::MASTER => {
            log.set_operation("RelayMaster");
            let is_short = length.is_some_and(|length| length <= JSON_MAX_BYTES as u64);
            let long = &features.uploads.long_documents;
            let _place = if is_short { None } else { Some(long.acquire(Sharer::Key(access.clone())).await) };
            // What a master knows of a client that connects to it.
            let facts = of_connection(parts.extensions.get::<Peer>().copied());
            let served = RequestContext { access: Some(access.clone()), action: None, owner: None, facts };
            encode(&match decode::<MasterCall>(&read_bytes_as_they_are(FRAME_MAX_BYTES, body).await?) {
                Ok(call) => {
                    let encryption_checked = file_keys::is_checked(&features.keyring, &access, &call.request).await?;
                    client.relay_to_master(call, Arc::new(served.into()), encryption_checked).await
                }
                // As a master says it of a call from a later release.
                Err(error) => Err(MasterError::BadRequest(error.to_string())),
            })
        }
        relay::NODE => {
            log.set_operation("RelayNode");
            let call = decode(&read_bytes_as_they_are(JSON_MAX_BYTES, body).await?);
            let result = client.relay_to_node(call.map_err(|error| bad_request(format!("{error}.")))?).await;
            let pieces = relay::node_answer(result);
            let length = [(header::CONTENT_LENGTH, pieces.iter().map(Bytes::len).sum::<usize>())];
            let body = Body::from_stream(futures::stream::iter(pieces.map(Ok::<_, Infallible>)));
            let local = client.local_node().map(|node| [(relay::LOCAL_NODE, node.0.to_string())]);
            return Ok(([(header::CONTENT_TYPE, relay::MEDIA_TYPE)], length, local, body).into_response());
        }
        relay::KEY => {
            log.set_operation("RelayKey");
            let call = decode(&read_bytes_as_they_are(JSON_MAX_BYTES, body).await?);
            let call = call.map_err(|error| bad_request(format!("{error}.")))?;
            encode(&file_keys::answer(features, (identity, &access), call).await?)
        }
        relay::WRITE => {
            log.set_operation("RelayWrite");
            let write = token_from_header(&parts.headers).map_err(|error| bad_request(format!("{error}.")))?;
            let (has_chunk, uploads) = (length != Some(0), &features.uploads);
            let places = if has_chunk { &uploads.relayed_chunks } else { &uploads.relayed_touches };
            let _place = places.acquire(Sharer::Key(access)).await;
            let body = has_chunk.then(|| UploadBody::plain(body));
            encode(&client.relay_write(write, body).await?)
        }
        _ => return Err(not_found("The relay has no such call.")),
    };
    Ok(([(header::CONTENT_TYPE, relay::MEDIA_TYPE)], answer).into_response())
}

/// Passes a request on to S3, which checks its signature and its rights as ever, and sees the client's own address.
async fn to_s3(features: &Features, mut parts: Parts, body: IncomingBody) -> Outcome<Response> {
    let target = parts.headers.remove(relay::S3_TARGET).and_then(|target| Uri::try_from(target.as_bytes()).ok());
    parts.uri = target.ok_or_else(|| bad_request(format!("Send the path and query in {}.", relay::S3_TARGET)))?;
    parts.headers.remove(header::AUTHORIZATION);
    parts.headers.insert(header::HOST, HeaderValue::from_static("127.0.0.1"));
    let router = features.own_s3.router().ok_or_else(busy)?;
    let Ok(mut answer) = router.oneshot(http::Request::from_parts(parts, Body::new(body))).await;
    // All objects come under one URL here, and may say that they can be cached.
    answer.headers_mut().insert(header::VARY, HeaderValue::from_static("*"));
    Ok(answer)
}
