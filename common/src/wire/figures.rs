//! The figures of the last hour, which the leading master keeps in memory.

use serde::{Deserialize, Serialize};

/// Requests for files that gateways have finished: reads, writes, listings and deletions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Traffic {
    /// How many.
    pub requests: u64,
    /// Those with a status from 500 on.
    pub errors: u64,
    /// Bytes of their bodies.
    pub bytes_in: u64,
    /// Bytes of their responses.
    pub bytes_out: u64,
}

impl Traffic {
    /// Each count of both, combined.
    pub fn combine(self, other: Traffic, with: fn(u64, u64) -> u64) -> Traffic {
        Traffic {
            requests: with(self.requests, other.requests),
            errors: with(self.errors, other.errors),
            bytes_in: with(self.bytes_in, other.bytes_in),
            bytes_out: with(self.bytes_out, other.bytes_out),
        }
    }
}

/// The figures of a span of time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Sample {
    /// When it ended, in milliseconds since 1970.
    pub end_ms: u64,
    /// How long it was, in milliseconds.
    pub length_ms: u64,
    /// What all gateways reported in it.
    pub traffic: Traffic,
    /// Bytes used on all disks at its end.
    pub used_bytes: u64,
    /// Bytes that nodes should have held at its end, and lacked.
    pub missing_bytes: u64,
}

/// The samples since this master began to lead, for an hour at most.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Figures {
    /// The oldest first.
    pub samples: Vec<Sample>,
}
