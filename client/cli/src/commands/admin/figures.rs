//! `admin figures`: the traffic and the fill of the last hour.

use crate::context::CommandContext;
use crate::failure::Failure;
use crate::output::OutputRecord;
use crate::transfer::{Tally, list};
use crate::units::size;
use cairn_admin::Operation as _;
use cairn_admin::figures::{GetFigures, SampleRecord};

impl OutputRecord for SampleRecord {
    const KIND: &'static str = "sample";
    const COLUMNS: &'static str = "END, >SECONDS, >REQUESTS, >ERRORS, >IN, >OUT, >USED, >MISSING";

    fn cells(&self, exact: bool) -> Vec<String> {
        let counts = [self.length_ms / 1000, self.requests, self.errors].map(|count| count.to_string());
        let sizes =
            [self.bytes_in, self.bytes_out, self.used_bytes, self.missing_bytes].map(|bytes| size(bytes, exact));
        [self.end.clone()].into_iter().chain(counts).chain(sizes).collect()
    }
}

/// Runs `admin figures`.
pub(super) async fn run(session: &CommandContext) -> Result<Tally, Failure> {
    list(session, GetFigures.run(&session.clients.current().await?).await?.samples)
}
