//! `admin rebalance`: how chunks move to their new owners when nodes come, go or change, and how fast they may.

use crate::commands::records::ActionRecord;
use crate::context::{CommandContext, DryRun};
use crate::failure::Failure;
use crate::output::OutputRecord;
use crate::transfer::Tally;
use crate::units::{printable, size};
use cairn_gateway::admin::{MovingRecord, RebalanceRecord};
use clap::Subcommand;

/// Verbs of `admin rebalance`.
#[derive(Subcommand, Debug)]
pub(crate) enum RebalanceVerb {
    /// Show the progress by node
    Status,
    /// Pause rebalancing until it is resumed; lost replicas are still repaired
    Pause(DryRun),
    /// Resume after a pause
    Resume(DryRun),
    /// Limit the transfer rate of rebalancing and repair
    Limit {
        /// MiB per second that each node fetches; 0: use each node's own setting
        #[arg(value_name = "MIB", value_parser = clap::value_parser!(u64).range(..1 << 20))]
        mib_per_second: u64,
        #[command(flatten)]
        dry: DryRun,
    },
}

impl OutputRecord for RebalanceRecord {
    const KIND: &'static str = "rebalance";
    const COLUMNS: &'static str = "MOVES, >LIMIT, >EPOCH, >EARLIER RINGS, >MISSING, >BYTES, >FOREIGN, >ETA";

    fn cells(&self, exact: bool) -> Vec<String> {
        let state = if self.paused { "paused" } else { "on" };
        vec![
            state.to_owned(),
            self.limit_bytes_per_second.map_or_else(|| "-".to_owned(), |rate| format!("{}/s", size(rate, exact))),
            self.epoch.to_string(),
            self.earlier_rings.to_string(),
            self.missing.to_string(),
            size(self.missing_bytes, exact),
            self.foreign.to_string(),
            self.eta_seconds.map_or_else(|| "-".to_owned(), |seconds| format!("{seconds} s")),
        ]
    }
}

impl OutputRecord for MovingRecord {
    const KIND: &'static str = "moving";
    const COLUMNS: &'static str = "NODE, >MISSING, >BYTES, >FOREIGN, >BYTES";

    fn cells(&self, exact: bool) -> Vec<String> {
        vec![
            printable(&self.node),
            self.missing.to_string(),
            size(self.missing_bytes, exact),
            self.foreign.to_string(),
            size(self.foreign_bytes, exact),
        ]
    }
}

pub(super) async fn run(session: &CommandContext, verb: RebalanceVerb) -> Result<Tally, Failure> {
    let client = session.clients.current().await?;
    match verb {
        RebalanceVerb::Status => {
            let status = client.status().await?;
            let moving = MovingRecord::all(&status);
            session.out.facts(&RebalanceRecord::new(&status, &moving))?;
            for record in &moving {
                session.out.record(record)?;
            }
            return Ok(Tally::one(0));
        }
        RebalanceVerb::Pause(_) => client.set_rebalance(Some(true), None).await?,
        RebalanceVerb::Resume(_) => client.set_rebalance(Some(false), None).await?,
        RebalanceVerb::Limit { mib_per_second, .. } => client.set_rebalance(None, Some(mib_per_second << 20)).await?,
    }
    ActionRecord::of(session.verb, "cluster").print(session)?;
    Ok(Tally::one(0))
}
