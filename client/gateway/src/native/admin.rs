//! The operations of [`cairn_admin`], as resources below `/v1`. Nothing here knows any single one.
//!
//! The masters are called on behalf of the caller, never of the gateway: they check whether the key has admin rights, as they do
//! for the command line. With `?dry_run` they evaluate a change as if it were real, and apply nothing.

use super::problem::Outcome;
use super::resource::decode;
use super::{Call, json, routes};
use crate::limits::JSON_MAX_BYTES;
use crate::upload::IncomingBody;
use axum::response::Response;
use bytes::Bytes;
use cairn_admin::endpoints;
use cairn_admin::operation::{Arguments, Body, BodyUse, Endpoint};
use cairn_common::name::BucketName;
use http::Method;

/// The path of a route, and the names that stand in it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct AdminPath {
    /// Its base, and the rest.
    path: (&'static str, &'static str),
    names: Vec<String>,
    /// The bucket among them, if there is one.
    pub(super) bucket: Option<BucketName>,
}

impl AdminPath {
    /// Reads the path of a request; `None`: no operation has it.
    pub(crate) fn read(path: &str) -> Outcome<Option<AdminPath>> {
        let found = endpoints().find_map(|endpoint| Some((&endpoint.route, endpoint.route.match_path(path)?)));
        let Some((route, names)) = found else { return Ok(None) };
        let names: Vec<String> = names.into_iter().map(decode).collect::<Outcome<_>>()?;
        let bucket = route.path_parameters().zip(&names).find(|(parameter, _)| *parameter == "bucket");
        let bucket = bucket.map(|(_, name)| BucketName::new(name.as_str())).transpose()?;
        Ok(Some(AdminPath { path: (route.base, route.path), names, bucket }))
    }

    /// Finds the operation.
    pub(crate) fn resolve(&self, method: &Method) -> Outcome<&'static Endpoint> {
        let of_path = || endpoints().filter(|endpoint| (endpoint.route.base, endpoint.route.path) == self.path);
        of_path().find(|endpoint| method == endpoint.route.method).ok_or_else(|| {
            let allowed: Vec<&str> = of_path().map(|endpoint| endpoint.route.method).collect();
            routes::not_allowed(&allowed.join(", "))
        })
    }
}

/// Answers an operation. The router has refused every parameter that its route does not have.
pub(crate) async fn answer(call: Call, body: IncomingBody, endpoint: &Endpoint, path: AdminPath) -> Outcome<Response> {
    let body = match endpoint.route.body {
        BodyUse::None => Bytes::new(),
        BodyUse::Optional | BodyUse::Required => json::read_bytes(JSON_MAX_BYTES, body).await?,
    };
    let request = endpoint.parse(Arguments::new(&endpoint.route, path.names, &|name| call.query.get(name), &body)?)?;
    let client = if call.query.has("dry_run") { call.client.dry_run() } else { call.client };
    let response = request.respond(&client).await;
    if let Some(bucket) = path.bucket.filter(|_| endpoint.route.method != "GET") {
        call.features.forget(&bucket);
    }
    Ok(response?.map(|body| match body {
        Body::Whole(bytes) => bytes.into(),
        Body::Stream(pieces) => axum::body::Body::from_stream(pieces),
    }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use http::header;

    fn read(path: &str) -> Option<AdminPath> {
        AdminPath::read(&format!("/v1/admin/{path}")).unwrap()
    }

    #[test]
    fn names_stand_in_paths_and_are_decoded_once() {
        let found = read("nodes/a%2Fb/disks/disk%201").unwrap();
        assert_eq!(found.path.1, "nodes/{node}/disks/{disk}");
        assert_eq!(found.names, ["a/b", "disk 1"]);
        for nothing in ["", "node", "nodes/", "nodes/a/", "nodes/a/b", "nodes/a/disks/", "status/a", "/nodes"] {
            assert_eq!(read(nothing), None, "{nothing}");
        }
        assert!(AdminPath::read("/v1/admin/nodes/%zz").is_err());
    }

    #[test]
    fn other_methods_are_refused_with_those_that_there_are() {
        let refusal = read("nodes/a").unwrap().resolve(&Method::PUT).unwrap_err();
        assert_eq!(refusal.headers()[header::ALLOW], "GET, HEAD, PATCH, DELETE");
    }
}
