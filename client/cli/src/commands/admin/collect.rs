//! `admin collect`: status and control of garbage collection.

use crate::commands::records::ActionRecord;
use crate::context::{CommandContext, DryRun};
use crate::failure::{Exit, Failure};
use crate::output::OutputRecord;
use crate::transfer::{Tally, list};
use crate::units::{printable, size};
use cairn_common::ids::Stamp;
use cairn_gateway::admin::{CollectRecord, CollectionRecord, HoldRecord};
use clap::Subcommand;
use std::time::Duration;

/// Verbs of `admin collect`.
#[derive(Subcommand, Debug)]
pub(crate) enum CollectVerb {
    /// Show the progress by node
    Status,
    /// Run now, even where collection stopped because it would free more than a tenth of a node
    Run(DryRun),
    /// Pause collection: remove nothing until it is resumed
    Pause(DryRun),
    /// Resume after a pause
    Resume(DryRun),
    /// Change how long the data of removed files is kept
    Set {
        /// Grace period in seconds: nothing is freed, so reads in progress can finish
        #[arg(long, value_name = "SECONDS")]
        read_grace: u64,
        #[command(flatten)]
        dry: DryRun,
    },
    /// Free the data that is kept only for a backup
    Release {
        /// The stamp of the backup, as `cairn admin collect status` shows it
        #[arg(value_name = "STAMP")]
        stamp: u64,
        #[command(flatten)]
        dry: DryRun,
    },
}

impl OutputRecord for CollectRecord {
    const KIND: &'static str = "collect";
    const COLUMNS: &'static str = "COLLECTION, >GRACE, >RELEASING";

    fn cells(&self, _: bool) -> Vec<String> {
        let state = if self.paused { "paused" } else { "on" };
        vec![state.to_owned(), format!("{} s", self.read_grace_seconds), self.releasing.to_string()]
    }
}

impl OutputRecord for HoldRecord {
    const KIND: &'static str = "hold";
    const COLUMNS: &'static str = ">HELD STAMP, MADE, UNTIL, FOR";

    fn cells(&self, _: bool) -> Vec<String> {
        vec![self.stamp.to_string(), self.made.clone(), self.until.clone(), printable(&self.purpose)]
    }
}

impl OutputRecord for CollectionRecord {
    const KIND: &'static str = "collection";
    const COLUMNS: &'static str = "NODE, >UNREFERENCED, >BYTES, >COLLECTED, >GIVEN BACK, STATE";

    fn cells(&self, exact: bool) -> Vec<String> {
        vec![
            printable(&self.node),
            self.unreferenced.to_string(),
            size(self.unreferenced_bytes, exact),
            size(self.collected_bytes, exact),
            size(self.compacted_bytes, exact),
            if self.stopped { "stopped: would free more than a tenth" } else { "on" }.to_owned(),
        ]
    }
}

pub(super) async fn run(session: &CommandContext, verb: CollectVerb) -> Result<Tally, Failure> {
    let client = session.clients.current().await?;
    match verb {
        CollectVerb::Status => {
            let status = client.status().await?;
            session.out.facts(&CollectRecord::from(&status))?;
            for hold in &status.holds {
                session.out.record(&HoldRecord::from(hold))?;
            }
            session.out.flush()?;
            return list(session, CollectionRecord::all(&status));
        }
        CollectVerb::Run(_) => client.set_collection(Some(false), true, None).await?,
        CollectVerb::Pause(_) => client.set_collection(Some(true), false, None).await?,
        CollectVerb::Resume(_) => client.set_collection(Some(false), false, None).await?,
        CollectVerb::Set { read_grace, .. } => {
            client.set_collection(None, false, Some(read_grace.saturating_mul(1000))).await?;
        }
        CollectVerb::Release { stamp, .. } => {
            let stamp = Stamp(stamp);
            if client.status().await?.holds.iter().all(|hold| hold.stamp != stamp) {
                let failure =
                    Failure::new(Exit::NotFound, format!("nothing is kept for a backup of stamp {}", stamp.0));
                return Err(failure.advise("see `cairn admin collect status`"));
            }
            client.hold(stamp, Duration::ZERO, "").await?;
        }
    }
    ActionRecord::of(session.verb, "cluster").print(session)?;
    Ok(Tally::one(0))
}
