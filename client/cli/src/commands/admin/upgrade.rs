//! `admin upgrade`: which release runs where, and when what is new in it is used.

use crate::commands::records::ActionRecord;
use crate::context::{CommandContext, DryRun};
use crate::failure::{Exit, Failure};
use crate::output::OutputRecord;
use crate::transfer::Tally;
use crate::units::printable;
use cairn_client::Error;
use cairn_common::wire::master::{MasterError, UpgradeOrder};
use cairn_gateway::admin::{ReleaseRecord, UpgradeRecord};
use clap::Subcommand;

/// Verbs of `admin upgrade`.
#[derive(Subcommand, Debug)]
pub(crate) enum UpgradeVerb {
    /// Show which release runs where, and what is left to do
    Status,
    /// Keep rollback to the previous release possible until `finish`, instead of for one day
    Hold {
        /// Wait only one day, as without `hold`
        #[arg(long)]
        undo: bool,
        #[command(flatten)]
        dry: DryRun,
    },
    /// Enable the new features: masters of the previous release no longer start
    Finish(DryRun),
}

impl OutputRecord for UpgradeRecord {
    const KIND: &'static str = "upgrade";
    const COLUMNS: &'static str = "UPGRADE, FEATURE LEVEL, FINISHES, LEFT TO DO";

    fn cells(&self, _exact: bool) -> Vec<String> {
        let (level, newest) = (self.feature_level, self.newest_level);
        vec![
            self.state.to_owned(),
            if level < newest { format!("{level} of {newest}") } else { level.to_string() },
            self.finishes.clone().unwrap_or_else(|| "-".to_owned()),
            self.left.clone(),
        ]
    }
}

impl OutputRecord for ReleaseRecord {
    const KIND: &'static str = "release";
    const COLUMNS: &'static str = "NODE, ROLES, RELEASE";

    fn cells(&self, _exact: bool) -> Vec<String> {
        let release = self.release.clone().unwrap_or_else(|| "not told: down, just started, or 0.1.0".to_owned());
        vec![printable(&self.node), self.roles.join("+"), printable(&release)]
    }
}

/// Runs a verb of `admin upgrade`.
pub(super) async fn run(session: &CommandContext, verb: UpgradeVerb) -> Result<Tally, Failure> {
    let client = session.clients.current().await?;
    let order = match verb {
        UpgradeVerb::Status => UpgradeOrder::Show,
        UpgradeVerb::Hold { undo: false, .. } => UpgradeOrder::Hold,
        UpgradeVerb::Hold { undo: true, .. } => UpgradeOrder::Resume,
        UpgradeVerb::Finish(_) => UpgradeOrder::Finish,
    };
    let status = client.upgrade(order).await.map_err(|error| match error {
        Error::Master(MasterError::BadRequest(_)) => {
            let failure =
                Failure::new(Exit::Unsupported, "the leading master runs release 0.1.0, which does not know this");
            failure.advise(
                "replace the program of the masters, one after the other, the leading one last: cairn admin master ls",
            )
        }
        error => error.into(),
    })?;
    if order != UpgradeOrder::Show {
        ActionRecord::of(session.verb, "cluster").print(session)?;
        if session.dry_run {
            return Ok(Tally::one(0));
        }
    }
    let membership = client.status().await?.membership;
    session.out.facts(&UpgradeRecord::new(&membership, &status))?;
    for release in ReleaseRecord::all(&membership, &status) {
        session.out.record(&release)?;
    }
    Ok(Tally::one(0))
}
