//! Queries: all read-only requests to the masters, answered from the rows.
//!
//! Every function takes a view. Give it a snapshot of the store: what it reads in several steps then belongs together. Tokens
//! and tickets are not made here; the API makes them from what these functions say.

mod access;
mod audit_log;
mod bucket;
mod changes;
mod cluster;
mod coding;
mod common_prefix;
mod damage;
mod delegation;
mod details;
mod event;
mod file;
pub(crate) mod iam;
mod lifecycle;
mod list;
mod names;
mod old_store;
mod page;
mod parts;
mod repair;
mod replica_order;
mod reused;
mod room;
mod session;
pub(crate) mod standing;
#[cfg(test)]
mod tests;
mod upload;
mod versions;
mod walk;
mod website;

pub use access::{
    administrators, certificate_names, certificate_names_of, cluster_keys, join_token, key, keys, keys_page,
    sealed_secrets, without_secret,
};
pub use audit_log::audit_log;
pub use bucket::{
    BucketRules, bucket, bucket_access, buckets, encrypts, is_any_logged, is_public, logging, policies, policy, rules,
    setting, setting_or_default,
};
pub use changes::{changes, snapshots};
pub use cluster::{
    BucketSizes, Counts, backup_usage, bucket_sizes, counts, holds, inline_bytes, left_silent, release_due,
    replaced_nodes,
};
pub use coding::{
    RecodeCursor, StoredChunks, Unconverted, all_forms, listed_chunk, stored_chunks, stored_codes, unconverted,
};
pub use damage::{SuspectPage, Suspects, Unreported, suspect_files};
pub use delegation::{delegation, shares, usable_delegation};
pub use details::{list_with_details, listed_metadata, upload_details, version_details};
pub use event::{
    Undelivered, deliveries, deliveries_of, events, lost_events, undelivered, webhook, webhook_tenants, webhooks,
};
pub use file::{ExtentLocation, FileBytes, FileLocations, OpenedFile, attributes, chunk_locations, lost, open, stat};
pub use lifecycle::{LifecycleWork, lifecycle_buckets, lifecycle_work};
pub use list::list;
pub use names::{Names, Shown};
pub use old_store::{
    changed_names, import_job, is_any_with_old_store, name_states, old_store, open_names, running_import_jobs,
};
pub use page::{ExtentPage, FileExtent, PageLimits, page};
pub use parts::file_parts;
pub use repair::{
    ChunkOwners, CollectHorizon, Search, collection, compare, misplaced, place_chunks, rebalance, references,
    unreferenced,
};
pub use reused::{Reuse, ReusedSuspects, reused_suspects};
pub use room::{
    HeldByBucket, held_by_buckets, history_to_give_up, holds_back, kept_history, released, released_before,
};
pub use session::{SessionInfo, oldest_window, session, sessions_by_tenant, sessions_due, window_end};
pub use upload::{StagingInfo, appended, parts, staging, upload_attributes, uploads};
pub use versions::versions;
pub use website::{displaced, hidden_websites, website};

use crate::store::StoreError;
use cairn_common::error::ErrorKind;
use cairn_common::wire::command::Refusal;
use cairn_common::wire::master::MasterError;

/// Why a query failed.
#[derive(Debug, thiserror::Error)]
pub enum QueryError {
    /// The requested item does not exist, or a condition on it does not hold.
    #[error(transparent)]
    Refused(#[from] Refusal),
    /// The manifest of a ticket has been released: its file was removed longer ago than the grace.
    #[error("the file was removed too long ago to be read on")]
    Gone,
    /// The store failed.
    #[error(transparent)]
    Store(#[from] StoreError),
}

impl QueryError {
    /// What the caller can do.
    pub fn kind(&self) -> ErrorKind {
        match self {
            QueryError::Refused(refusal) => refusal.kind(),
            QueryError::Gone => ErrorKind::NotFound,
            QueryError::Store(error) => error.kind(),
        }
    }
}

impl From<QueryError> for MasterError {
    fn from(error: QueryError) -> MasterError {
        match error {
            QueryError::Refused(refusal) => MasterError::Refused(refusal),
            QueryError::Gone => MasterError::BadTicket,
            QueryError::Store(error) if error.kind() == ErrorKind::Unavailable => {
                MasterError::Unavailable(error.to_string())
            }
            QueryError::Store(error) => MasterError::Bug(error.to_string()),
        }
    }
}
