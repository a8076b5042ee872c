//! Listening: one bounded HTTP/1.1 server for every port of every role, plain or TLS.
//!
//! Unauthenticated clients' load is bounded: connections ([`ListenOptions::connections_max`], and of one peer), the time and size of a request
//! head, and the TLS handshake's time. Bodies are bounded where they are read.

mod authority;
mod connection_limit;
mod expect_continue;
mod forwarded;
mod frames;
mod head_timeout;
mod health;
mod metrics;
mod server;
mod timed_send;
mod tls;
mod tls_acceptor;

pub use self::metrics::{ProcessMetrics, install_metrics};
pub use crate::net::Peer;
pub use authority::{CertificateAuthority, IssueError, LeafKey, PUBLIC_KEY_BYTES};
pub use forwarded::{ParseTrustedProxyError, TrustedProxy};
pub use frames::{FrameService, frames_route};
pub use health::{Health, Readiness, detailed_health_routes, health_routes};
pub use server::{ChooseRouter, ListenError, ListenOptions, Listener, Shutdown};
pub use timed_send::ReaderMayPause;
pub use tls::{Certificate, CertificateSlot, TlsError, TlsFiles, TlsSession};
