//! `admin rebalance`: how chunks move to their new owners when nodes come, go or change, and how fast they may.

use super::done;
use crate::context::{CommandContext, DryRun};
use crate::failure::Failure;
use crate::output::OutputRecord;
use crate::transfer::{Tally, list};
use crate::units::{printable, size};
use cairn_admin::Operation as _;
use cairn_admin::rebalance::{GetRebalance, MovingRecord, PatchRebalance, RebalanceRecord};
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
    let (paused, limit_bytes_per_second) = match verb {
        RebalanceVerb::Status => {
            let status = GetRebalance.run(&client).await?;
            session.out.facts(&status.rebalance)?;
            list(session, status.nodes)?;
            return Ok(Tally::one(0));
        }
        RebalanceVerb::Pause(_) => (Some(true), None),
        RebalanceVerb::Resume(_) => (Some(false), None),
        RebalanceVerb::Limit { mib_per_second: mib, .. } => (None, Some((mib > 0).then_some(mib << 20))),
    };
    PatchRebalance { paused, limit_bytes_per_second }.run(&client).await?;
    done(session, session.verb, "cluster")
}
