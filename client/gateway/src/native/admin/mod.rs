//! What `cairn admin` does, as resources below `/v1/admin`.
//!
//! The masters are called on behalf of the caller, never of the gateway: they check whether the key has admin rights, as they do for the command
//! line. One table ([`ROUTES`]) says which requests there are. Answers are the records that `cairn admin --json` prints ([`crate::admin`]).
//!
//! With `?dry_run` nothing is changed: the masters evaluate the change as if it were real ([`cairn_client::Client::dry_run`]). The answer is 204 if it
//! would be made, what would move if that is known, or the error that the change would end with.

mod access;
mod cluster;
mod masters;
mod nodes;
mod webhooks;

use super::json;
use super::problem::{self, Outcome, Problem};
use super::resource::decode;
use super::routes::Operation;
use super::{Call, routes};
use crate::upload::IncomingBody;
use axum::response::{IntoResponse as _, Response};
use cairn_client::Error;
use cairn_common::wire::command::Refusal;
use cairn_common::wire::master::{MasterError, UpgradeOrder};
use http::{HeaderValue, Method, StatusCode, header};
use serde::Serialize;

/// Method, path below `/v1/admin/` with `*` for a name, operation, and the parameters of its query.
const ROUTES: &[(&str, &str, Operation, &[&str])] = &[
    ("GET", "status", Operation::GetCluster, &[]),
    ("GET", "nodes", Operation::ListNodes, &[]),
    ("GET", "nodes/*", Operation::GetNode, &[]),
    ("PATCH", "nodes/*", Operation::PatchNode, &["dry_run"]),
    ("DELETE", "nodes/*", Operation::DeleteNode, &["force", "dry_run"]),
    ("POST", "nodes/*/replace", Operation::ReplaceNode, &["dry_run"]),
    ("GET", "nodes/*/disks", Operation::ListDisks, &[]),
    ("GET", "nodes/*/disks/*", Operation::GetDisk, &[]),
    ("PATCH", "nodes/*/disks/*", Operation::PatchDisk, &["dry_run"]),
    ("GET", "keys", Operation::ListKeys, &["limit", "cursor"]),
    ("POST", "keys", Operation::CreateKey, &["dry_run"]),
    ("GET", "keys/*", Operation::GetKey, &[]),
    ("DELETE", "keys/*", Operation::DeleteKey, &["dry_run"]),
    ("POST", "join-tokens", Operation::CreateJoinToken, &["dry_run"]),
    ("GET", "masters", Operation::ListMasters, &[]),
    ("PATCH", "masters", Operation::PatchMasters, &["dry_run"]),
    ("PUT", "masters/*", Operation::AddMaster, &["dry_run"]),
    ("DELETE", "masters/*", Operation::RemoveMaster, &["dry_run"]),
    ("GET", "rebalance", Operation::GetRebalance, &[]),
    ("PATCH", "rebalance", Operation::PatchRebalance, &["dry_run"]),
    ("GET", "webhooks", Operation::ListWebhooks, &[]),
    ("GET", "webhooks/*", Operation::GetWebhook, &[]),
    ("PUT", "webhooks/*", Operation::PutWebhook, &["dry_run"]),
    ("DELETE", "webhooks/*", Operation::DeleteWebhook, &["dry_run"]),
    ("GET", "collect", Operation::GetCollection, &[]),
    ("PATCH", "collect", Operation::PatchCollection, &["dry_run"]),
    ("POST", "collect/run", Operation::RunCollection, &["dry_run"]),
    ("DELETE", "collect/holds/*", Operation::DeleteHold, &["dry_run"]),
    ("GET", "certificates", Operation::ListCertificates, &[]),
    ("PUT", "certificates/*/*", Operation::ApproveCertificate, &["dry_run"]),
    ("POST", "audit", Operation::Audit, &[]),
    ("GET", "cluster-key", Operation::GetClusterKey, &[]),
    ("POST", "cluster-key/rotate", Operation::RotateClusterKey, &["dry_run"]),
    ("POST", "cluster-key/retire", Operation::RetireClusterKey, &["dry_run"]),
    ("POST", "backup", Operation::Backup, &["hold_seconds"]),
    ("GET", "upgrade", Operation::GetUpgrade, &[]),
    ("PATCH", "upgrade", Operation::PatchUpgrade, &["dry_run"]),
    ("POST", "upgrade/finish", Operation::FinishUpgrade, &["dry_run"]),
];

/// A path of the table, and the names that stand in it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct AdminPath {
    path: &'static str,
    names: Vec<String>,
}

impl AdminPath {
    /// Reads what follows `/v1/admin/`; `None`: there is nothing.
    pub(crate) fn read(path: &str) -> Outcome<Option<AdminPath>> {
        let given: Vec<&str> = path.split('/').collect();
        let fits = |route: &str| {
            let mut segments = route.split('/');
            let all = given.iter().all(|given| {
                segments
                    .next()
                    .is_some_and(|segment| if segment == "*" { !given.is_empty() } else { segment == *given })
            });
            all && segments.next().is_none()
        };
        let Some((_, path, ..)) = ROUTES.iter().find(|(_, path, ..)| fits(path)) else { return Ok(None) };
        let names = path.split('/').zip(given).filter(|(segment, _)| *segment == "*");
        let names = names.map(|(_, name)| decode(name)).collect::<Outcome<_>>()?;
        Ok(Some(AdminPath { path, names }))
    }

    /// Finds the operation.
    pub(crate) fn resolve(&self, method: &Method) -> Outcome<Operation> {
        let of_path = || ROUTES.iter().filter(|(_, path, ..)| *path == self.path);
        let found = of_path().find(|(name, ..)| method == name).map(|(_, _, operation, _)| *operation);
        found.ok_or_else(|| {
            let allowed: Vec<&str> = of_path().map(|(name, ..)| *name).collect();
            routes::not_allowed(&allowed.join(", "))
        })
    }
}

/// Parameters of the query of an operation; none, if it is not one of these.
pub(crate) fn parameters(operation: Operation) -> &'static [&'static str] {
    ROUTES.iter().find(|(_, _, other, _)| *other == operation).map_or(&[], |(_, _, _, parameters)| parameters)
}

/// Whether an operation is one of these.
#[cfg(test)]
pub(crate) fn is_routed(operation: Operation) -> bool {
    ROUTES.iter().any(|(_, _, other, _)| *other == operation)
}

/// Answers an operation of the table.
pub(crate) async fn answer(
    call: Call,
    body: IncomingBody,
    operation: Operation,
    AdminPath { path, names }: AdminPath,
) -> Outcome<Response> {
    let client = if call.is_dry_run() { call.client.dry_run() } else { call.client };
    let call = Call { client, ..call };
    match (operation, names.as_slice()) {
        (Operation::GetCluster, []) => cluster::status(&call).await,
        (Operation::ListNodes, []) => nodes::list(&call).await,
        (Operation::GetNode, [node]) => nodes::get(&call, node).await,
        (Operation::PatchNode, [node]) => nodes::patch(&call, body, node).await,
        (Operation::DeleteNode, [node]) => nodes::delete(&call, node).await,
        (Operation::ReplaceNode, [node]) => access::replace_node(&call, node).await,
        (Operation::GetUpgrade, []) => cluster::upgrade(&call, UpgradeOrder::Show).await,
        (Operation::PatchUpgrade, []) => cluster::patch_upgrade(&call, body).await,
        (Operation::FinishUpgrade, []) => cluster::upgrade(&call, UpgradeOrder::Finish).await,
        (Operation::ListDisks, [node]) => nodes::disks(&call, node).await,
        (Operation::GetDisk, [node, disk]) => nodes::disk(&call, node, disk).await,
        (Operation::PatchDisk, [node, disk]) => nodes::patch_disk(&call, body, node, disk).await,
        (Operation::ListKeys, []) => access::keys(&call).await,
        (Operation::CreateKey, []) => access::create_key(&call, body).await,
        (Operation::GetKey, [key]) => access::key(&call, key).await,
        (Operation::DeleteKey, [key]) => access::delete_key(&call, key).await,
        (Operation::CreateJoinToken, []) => access::create_join_token(&call, body).await,
        (Operation::ListCertificates, []) => access::certificates(&call).await,
        (Operation::ApproveCertificate, [node, name]) => access::approve_certificate(&call, node, name).await,
        (Operation::GetClusterKey, []) => access::cluster_key(&call).await,
        (Operation::RotateClusterKey, []) => access::rotate_cluster_key(&call).await,
        (Operation::RetireClusterKey, []) => access::retire_cluster_key(&call, body).await,
        (Operation::ListMasters, []) => masters::list(&call).await,
        (Operation::PatchMasters, []) => masters::patch(&call, body).await,
        (Operation::AddMaster, [node]) => masters::set(&call, node, true).await,
        (Operation::RemoveMaster, [node]) => masters::set(&call, node, false).await,
        (Operation::GetRebalance, []) => cluster::rebalance(&call).await,
        (Operation::PatchRebalance, []) => cluster::patch_rebalance(&call, body).await,
        (Operation::GetCollection, []) => cluster::collection(&call).await,
        (Operation::PatchCollection, []) => cluster::patch_collection(&call, body).await,
        (Operation::RunCollection, []) => cluster::run_collection(&call).await,
        (Operation::DeleteHold, [commit]) => cluster::delete_hold(&call, commit).await,
        (Operation::Audit, []) => cluster::audit(&call, body).await,
        (Operation::Backup, []) => cluster::backup(&call).await,
        (Operation::ListWebhooks, []) => webhooks::list(&call).await,
        (Operation::GetWebhook, [name]) => webhooks::get(&call, name).await,
        (Operation::PutWebhook, [name]) => webhooks::put(&call, body, name).await,
        (Operation::DeleteWebhook, [name]) => webhooks::delete(&call, name).await,
        (operation, names) => unreachable!("{operation:?} was resolved for {path} with {} names", names.len()),
    }
}

impl Call {
    /// Whether nothing is to be changed.
    fn is_dry_run(&self) -> bool {
        self.query.has("dry_run")
    }
}

fn no_content() -> Response {
    StatusCode::NO_CONTENT.into_response()
}

/// A response that holds a secret: it must not be cached.
fn secret(document: &impl Serialize) -> Response {
    let mut response = json::answer(StatusCode::CREATED, document);
    response.headers_mut().insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
    response
}

/// `what` does not exist; `see` says where to find those that do.
fn not_found(what: impl std::fmt::Display, see: &str) -> Problem {
    problem::not_found(format!("There is no {what}. GET /v1/admin/{see} shows what there is."))
}

/// A refusal of something that is right in itself, and cannot be done as things are.
fn refused(Error::Master(error): Error) -> Problem {
    match error {
        MasterError::Refused(Refusal::Invalid(reason)) => problem::conflict(in_http(&reason)),
        error => error.into(),
    }
}

/// Masters speak of options of the command line.
fn in_http(reason: &str) -> String {
    let reason = reason.replace("give --force", "send ?force").replace("give --now", "send {\"now\": true}");
    format!("{reason}.")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(path: &str) -> Option<AdminPath> {
        AdminPath::read(path).unwrap()
    }

    #[test]
    fn names_stand_in_paths_and_are_decoded_once() {
        let found = read("nodes/a%2Fb/disks/disk%201").unwrap();
        assert_eq!((found.path, found.names), ("nodes/*/disks/*", vec!["a/b".to_owned(), "disk 1".to_owned()]));
        for nothing in ["", "node", "nodes/", "nodes/a/", "nodes/a/b", "nodes/a/disks/", "status/a", "/nodes"] {
            assert_eq!(read(nothing), None, "{nothing}");
        }
        assert!(AdminPath::read("nodes/%zz").is_err());
    }

    #[test]
    fn other_methods_are_refused_with_those_that_there_are() {
        let refusal = read("nodes/a").unwrap().resolve(&Method::PUT).unwrap_err();
        assert_eq!(refusal.headers()[header::ALLOW], "GET, HEAD, PATCH, DELETE");
    }

    #[test]
    fn every_row_has_an_operation_of_its_own() {
        for (at, (_, path, operation, _)) in ROUTES.iter().enumerate() {
            assert!(ROUTES[..at].iter().all(|(_, _, other, _)| other != operation), "{path}");
        }
    }
}
