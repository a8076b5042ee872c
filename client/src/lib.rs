//! The client library of Cairn: files in buckets, streamed straight to and from the chunkservers.
//!
//! ```no_run
#![doc = include_str!("../examples/hello.rs")]
//! ```
//!
//! [`Store`] has what most programs need. docs/library.md says how to depend on this crate.
//!
//! With the feature `object_store`, `Store::object_store` makes a bucket a store of the crate of that name, for Arrow, DataFusion and Delta Lake.
//!
//! [`Client`], which does the work, has everything else: versions, history, snapshots, atomic changes of several files, administration. It takes the
//! types of [`common`]. `client/examples/put_and_get.rs` shows it, with progress.
//!
//! # Promises
//!
//! They are those of docs/semantics.md:
//!
//! - **Durability.** `Ok` of a write means that its bytes are fsynced on a majority of their replicas and its name on a majority of the masters, and
//!   that every later read sees it.
//! - **Reads** yield the stored bytes of one version or an error, never anything else.
//! - **Cancellation.** A future that reads may be dropped at any time. One that writes may be dropped too: then the change has happened as a whole or not
//!   at all, and only a read shows which.
//! - **Errors** say by [`ErrorKind`] what a caller can do. `Unavailable` means that nothing was changed, `Unknown` that a write may or may not have happened.
//!   Calls are retried automatically for some seconds while masters restart; a retry never executes a write twice.
//! - **Memory** is bounded by [`ClientConfig::buffer_bytes`], and a third more for parity and compressed bytes, whatever the sizes of files; only `bytes()` takes as much as it returns.
//!
//! Everything runs within a runtime of tokio.

mod abandoned;
mod address;
mod admin;
mod backup;
mod bucket_query;
mod bucket_settings;
#[cfg(feature = "object_store")]
mod bucket_store;
mod buckets;
mod budget;
mod chunking;
mod client;
mod cluster;
mod coding;
mod copying;
mod dedup_probe;
mod delegations;
mod discovery;
mod durable;
mod encryption;
mod error;
mod fetch;
mod files;
mod get;
mod health;
mod iam;
mod late;
mod md5;
mod membership;
mod old_names;
mod old_store;
mod options;
mod past;
mod previous_version;
mod put;
mod rate_limit;
mod reachability;
mod read_cache;
mod recode;
mod relay;
mod renewal;
mod replicas;
mod session;
pub mod settings;
mod slow_budget;
mod snapshots;
mod source;
mod store;
mod stripes;
mod undo;
mod uploads;
mod versions;

pub use address::{Address, ParseAddressError};
pub use admin::NewAccessKey;
pub use backup::Backup;
#[cfg(feature = "object_store")]
pub use bucket_store::BucketStore;
pub use client::{Client, LocalNode, NotedDetails};
pub use cluster::ClusterView;
pub use discovery::addresses_of;
pub use encryption::DataKey;
pub use error::{ConnectError, Error, GetError, PutError};
pub use get::{FileReader, GetOutcome};
pub use iam::{Iam, IamPage};
pub use old_names::*;
pub use options::{ClientConfig, Encryptor, GetOptions, Inspector, Progress, PutOptions, RefusedBody};
pub use past::{ComparisonPage, Listed, ThenAndNow};
pub use rate_limit::{Paced, RateLimiter};
pub use relay::{DirectMode, authorization_of, endpoint_transport, keeps_secrets};
pub use snapshots::{ParsePointInTimeError, PointInTime};
pub use source::{ByteSource, FileSource, StreamSource};
pub use store::{Body, Download, Entry, Get, Metadata, Put, PutResult, Store, StoreError};

pub use cairn_common::error::ErrorKind;

pub use cairn_common as common;
