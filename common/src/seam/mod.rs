//! Where the real world enters: time, randomness, disk, network, threads. Other code gets these through constructors, so
//! that a simulation can put its own in. clippy.toml forbids some of the real calls outside this directory.

#![allow(clippy::disallowed_methods, clippy::disallowed_types)]

mod bugs;
mod clock;
// Only servers keep data, and they run on Linux.
#[cfg(target_os = "linux")]
mod disk;
mod pool;
mod process;
mod random;
mod stdin;
mod transport;
mod trust;

pub use crate::old_names::seam::*;
pub use bugs::{HAS_SEEDED_BUGS, SEEDED_BUGS, check_seeded_bug, seeded_bug};
#[cfg(feature = "sim")]
pub use bugs::{must_be_found, must_fail_without, with_seeded_bug};
pub use clock::{Clock, SystemClock};
#[cfg(feature = "server")]
pub(crate) use disk::begin_counting;
#[cfg(target_os = "linux")]
pub use disk::{AlignedBuffer, patiently, raise_open_files, share_of_open_files};
#[cfg(target_os = "linux")]
pub use disk::{Disk, DiskErrorKind, DiskFile, DiskSpace, DurabilityWarning, OpenMode, RealDisk, Shortage};
pub use pool::{Pool, PoolMode, spawn_thread};
pub use process::{ProcessUsage, process_usage};
pub use random::{OsRandom, Random};
pub use stdin::was_started_without_stdin;
pub use transport::{BodyStream, BoxedIo, CallError, HTTP_LOG, HttpTransport, Io, Transport};
#[cfg(feature = "server")]
pub(crate) use trust::is_authority;
pub use trust::{TlsTrust, check_system_certificates, crypto_provider, tls_config};

/// A map for look-ups only, never iterated where order could decide anything.
pub type FastMap<K, V> = std::collections::HashMap<K, V>;
/// A set for look-ups only.
pub type FastSet<K> = std::collections::HashSet<K>;
