//! `admin upgrade`: which release runs where, and when what is new in it is used.

use super::done;
use crate::context::{CommandContext, DryRun};
use crate::failure::Failure;
use crate::output::OutputRecord;
use crate::transfer::{Tally, list};
use crate::units::printable;
use cairn_admin::Operation as _;
use cairn_admin::upgrade::{FinishUpgrade, GetUpgrade, PatchUpgrade, ReleaseRecord, UpgradeRecord};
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
    let changed = match verb {
        UpgradeVerb::Status => None,
        UpgradeVerb::Hold { undo, .. } => Some(PatchUpgrade { held: !undo }.run(&client).await?),
        UpgradeVerb::Finish(_) => Some(FinishUpgrade.run(&client).await?),
    };
    if changed.is_some() {
        done(session, session.verb, "cluster")?;
    }
    if !session.dry_run {
        let status = GetUpgrade.run(&client).await?;
        session.out.facts(&status.upgrade)?;
        list(session, status.nodes)?;
    }
    Ok(Tally::one(0))
}
