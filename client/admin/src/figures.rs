//! The figures of the last hour.

use crate::operation::{Needs, Route, operations};
use crate::{AdminError, Operation, moment};
use cairn_client::Client;
use cairn_common::wire::figures::Sample;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

operations![GetFigures];

/// Get the traffic and the fill of the last hour.
///
/// The leading master keeps them in memory, so they begin anew with every leader.
#[derive(Debug, Deserialize, JsonSchema)]
pub struct GetFigures;

impl Operation for GetFigures {
    const ROUTE: Route = Route::get("figures").needs(Needs::Monitor);
    type Output = Figures;

    async fn run(self, client: &Client) -> Result<Figures, AdminError> {
        Ok(Figures { samples: client.figures().await?.samples.into_iter().map(SampleRecord::from).collect() })
    }
}

/// Samples of about 20 seconds each.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct Figures {
    /// The oldest first.
    pub samples: Vec<SampleRecord>,
}

/// The figures of a span of time. Traffic is that of gateways: the command line mostly goes around them.
#[derive(Clone, Debug, Serialize, JsonSchema)]
#[schemars(rename = "Sample")]
pub struct SampleRecord {
    /// When it ended.
    pub end: String,
    /// How long it was, in milliseconds.
    pub length_ms: u64,
    /// Reads, writes, listings and deletions that ended in it.
    pub requests: u64,
    /// Those with a status from 500 on.
    pub errors: u64,
    /// Bytes of their bodies.
    pub bytes_in: u64,
    /// Bytes of their responses.
    pub bytes_out: u64,
    /// Bytes used on all disks at its end.
    pub used_bytes: u64,
    /// Bytes that were waiting to be repaired or moved at its end.
    pub missing_bytes: u64,
}

impl From<Sample> for SampleRecord {
    fn from(Sample { end_ms, length_ms, traffic, used_bytes, missing_bytes }: Sample) -> SampleRecord {
        SampleRecord {
            end: moment(end_ms),
            length_ms,
            requests: traffic.requests,
            errors: traffic.errors,
            bytes_in: traffic.bytes_in,
            bytes_out: traffic.bytes_out,
            used_bytes,
            missing_bytes,
        }
    }
}
