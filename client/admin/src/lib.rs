//! The administration of a cluster, and what users ask about their keys, buckets and files. Each operation is written once, here, for every interface.
//!
//! An [`Operation`] is a request with its route and the code that runs it. The command line fills one in from its arguments,
//! runs it and prints the output. The gateway finds it among the [`endpoints`] and reads it from an HTTP request. Its types and
//! doc comments are its part of the [`openapi`] document.
//!
//! Operations call the masters with the client that they are given. So the masters authorize each one, and a dry-run client
//! (`Client::dry_run`) changes nothing.
//!
//! The records in the outputs are public interface, in `cairn admin --json` and in the HTTP API: a field may be added, and none
//! is changed or removed.

pub mod audit;
pub mod audit_log;
mod backed_up;
pub mod backup;
pub mod bucket_rules;
pub mod certificates;
pub mod cluster;
pub mod cluster_key;
pub mod code;
pub mod collection;
pub mod damaged;
pub mod disks;
mod error;
pub mod figures;
pub mod files;
pub mod grants;
pub mod history;
pub mod iam;
pub mod identity;
pub mod imports;
pub mod join_tokens;
pub mod keys;
pub mod masters;
pub mod nodes;
pub mod openapi;
pub mod operation;
pub mod policy;
pub mod rebalance;
pub mod restore;
pub mod shares;
pub mod upgrade;
pub mod webhooks;

pub use error::{AdminError, Missing};
pub use operation::Operation;

use operation::Endpoint;
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

/// All operations. Each resource lists its own, with `operations!`.
pub fn endpoints() -> impl Iterator<Item = &'static Endpoint> {
    const RESOURCES: &[&[Endpoint]] = &[
        audit::ENDPOINTS,
        audit_log::ENDPOINTS,
        backup::ENDPOINTS,
        bucket_rules::ENDPOINTS,
        certificates::ENDPOINTS,
        cluster::ENDPOINTS,
        cluster_key::ENDPOINTS,
        code::ENDPOINTS,
        collection::ENDPOINTS,
        damaged::ENDPOINTS,
        disks::ENDPOINTS,
        figures::ENDPOINTS,
        files::ENDPOINTS,
        history::ENDPOINTS,
        iam::accounts::ENDPOINTS,
        iam::explain::ENDPOINTS,
        iam::kinds::ENDPOINTS,
        iam::provider::ENDPOINTS,
        iam::related::ENDPOINTS,
        iam::temporary_keys::ENDPOINTS,
        iam::user_keys::ENDPOINTS,
        identity::ENDPOINTS,
        imports::ENDPOINTS,
        join_tokens::ENDPOINTS,
        keys::ENDPOINTS,
        masters::ENDPOINTS,
        nodes::ENDPOINTS,
        policy::ENDPOINTS,
        rebalance::ENDPOINTS,
        restore::ENDPOINTS,
        shares::ENDPOINTS,
        upgrade::ENDPOINTS,
        webhooks::ENDPOINTS,
    ];
    RESOURCES.iter().copied().flatten()
}

/// A time as RFC 3339 in UTC, cut to seconds. `wall_ms`: in milliseconds since 1970.
pub fn moment(wall_ms: u64) -> String {
    let seconds = i64::try_from(wall_ms / 1000).unwrap_or(i64::MAX);
    let shown = OffsetDateTime::from_unix_timestamp(seconds).ok().and_then(|moment| moment.format(&Rfc3339).ok());
    shown.unwrap_or_else(|| format!("{seconds} s after 1970"))
}
