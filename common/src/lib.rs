//! What every part of Cairn shares, and nothing that belongs to one of them: ids, chunks, manifests, placement, keys and
//! tokens, the messages between nodes, and the seams to the real world.
//!
//! Read in this order: [`ids`], [`name`], [`chunk`], [`manifest`], [`mod@file`], [`version`], [`ring`], [`stripe`], [`membership`], [`coding`], [`auth`], [`wire`],
//! [`backup`], [`net`], [`seam`]; servers also `listen` (feature `server`), tests also `sim` (feature `sim`). Pure code does no I/O and
//! knows no clock; what does gets both through [`seam`].

pub mod addresses;
pub mod audit_log;
pub mod auth;
pub mod backup;
pub mod bucket;
pub mod bucket_setting;
pub mod chunk;
pub mod coding;
pub mod content_type;
pub mod cors;
pub mod encryption;
pub mod error;
pub mod event;
pub mod file;
pub mod future;
#[cfg(any(test, feature = "fuzzing"))]
pub mod fuzzing;
pub mod held_bytes;
pub mod iam;
pub mod ids;
pub mod import;
pub mod lifecycle;
pub mod limits;
#[cfg(feature = "server")]
pub mod listen;
pub mod logging;
pub mod manifest;
pub mod membership;
pub mod name;
pub mod net;
pub mod notify;
mod old_names;
pub mod old_store;
pub mod policy;
pub mod quorum;
pub mod remedy;
pub mod ring;
pub mod seam;
#[cfg(any(test, feature = "sim"))]
pub mod sim;
pub mod stripe;
pub mod system_attributes;
pub mod telemetry;
pub mod text;
pub mod transition;
pub mod version;
pub mod website;
pub mod wire;
