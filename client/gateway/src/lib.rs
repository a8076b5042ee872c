//! The gateway of Cairn: files over S3 and over a native HTTP API, the same files either way.
//!
//! ```no_run
//! use cairn_client::{Client, ClientConfig};
//! use cairn_common::listen::{ListenOptions, Listener, Shutdown};
//! use cairn_gateway::{Gateway, GatewayOptions};
//! use std::time::Duration;
//!
//! # async fn example(client: Client) -> Result<(), Box<dyn std::error::Error>> {
//! let gateway = Gateway::new(client, GatewayOptions::default());
//! let shutdown = Shutdown::new();
//! let s3 = Listener::bind("127.0.0.1:9000", ListenOptions::default()).await?;
//! let api = Listener::bind("127.0.0.1:9001", ListenOptions::default()).await?;
//! tokio::join!(
//!     s3.serve(gateway.s3_router(), shutdown.clone(), Duration::from_secs(30)),
//!     api.serve(gateway.native_router(), shutdown, Duration::from_secs(30)),
//! );
//! # Ok(())
//! # }
//! ```
//!
//! A gateway holds nothing but lines of [access logs](Gateway::finish) for some seconds: it is a client of the cluster that acts on behalf of the key that a request carries. The masters
//! check every right again. Nothing of an upload is visible before its last byte, signature and checksum were verified; no
//! response carries bytes that were not checked against their hash, and one that cannot be finished is aborted.
//!
//! The modules are layers (ARCHITECTURE.md). Read from the bottom: `context` and `credentials`; features such as `upload`, `sse` and `bucket_log`;
//! `access_log`; the protocols [`s3`](Gateway::s3_router) and [`native`](Gateway::native_router), which also serves [websites](Gateway::website_router);
//! and [`gateway`](Gateway). Every bound is in `limits`. docs/s3.md and docs/http-api.md say what clients see.

mod access_log;
mod api;
mod bucket_cache;
mod bucket_log;
mod caching;
mod checksum;
mod conditions;
mod context;
mod copy;
mod cors;
mod credentials;
mod features;
mod federation;
#[cfg(any(test, feature = "fuzzing"))]
pub mod fuzzing;
mod gateway;
mod http_date;
mod import;
pub mod limits;
mod made_private;
mod named_keys;
mod native;
mod old_store;
mod options;
mod ownership;
mod reading;
mod request_facts;
mod request_ids;
mod request_metrics;
mod s3;
mod shares;
mod sse;
#[cfg(test)]
mod testing;
mod upload;
mod website;

pub use access_log::ACCESS_LOG;
pub use bucket_log::StoreAuditLogError;
pub use gateway::Gateway;
pub use named_keys::{NamedKeys, NamedKeysError, UnwrapError, WrappedKey};
pub use native::access_and_secret;
pub use options::{GatewayOptions, MetricsRefusal, MetricsSource, SignatureVersion2};

/// What a log filter must contain: `s3s` writes heads of requests, with their signatures, and signatures that would have been
/// right, into its debug lines, and an error line for everything that a client does wrong. The access log says what happened.
pub const LOG_FILTER: &str = "s3s=off";
