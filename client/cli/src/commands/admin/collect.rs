//! `admin collect`: status and control of garbage collection.

use super::done;
use crate::context::{CommandContext, DryRun};
use crate::failure::Failure;
use crate::output::OutputRecord;
use crate::transfer::{Tally, list};
use crate::units::{printable, size};
use cairn_admin::Operation as _;
use cairn_admin::collection::{
    CollectRecord, CollectionRecord, DeleteHold, GetCollection, HoldRecord, PatchCollection, RunCollection,
};
use clap::Subcommand;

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
            let collection = GetCollection.run(&client).await?;
            session.out.facts(&collection.collect)?;
            list(session, collection.holds.into_iter().map(|named| named.hold))?;
            session.out.flush()?;
            return list(session, collection.nodes);
        }
        CollectVerb::Run(_) => {
            RunCollection.run(&client).await?;
        }
        CollectVerb::Pause(_) | CollectVerb::Resume(_) => {
            let paused = Some(matches!(verb, CollectVerb::Pause(_)));
            PatchCollection { paused, read_grace_seconds: None }.run(&client).await?;
        }
        CollectVerb::Set { read_grace, .. } => {
            PatchCollection { paused: None, read_grace_seconds: Some(read_grace) }.run(&client).await?;
        }
        CollectVerb::Release { stamp, .. } => {
            DeleteHold { commit: stamp.to_string() }.run(&client).await?;
        }
    }
    done(session, session.verb, "cluster")
}
