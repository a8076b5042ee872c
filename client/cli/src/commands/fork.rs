//! `fork`: a bucket that starts with another's contents. It takes no time and no space, whatever the bucket holds.

use super::records::ActionRecord;
use crate::address::Remote;
use crate::context::{CommandContext, DryRun};
use crate::failure::{AtPath as _, Exit, Failure};
use crate::transfer::Tally;
use cairn_common::name::SnapshotName;
use clap::Args;

/// Arguments of `fork`.
#[derive(Args, Debug)]
pub(crate) struct ForkArgs {
    /// A bucket
    #[arg(value_name = "BUCKET")]
    from: String,
    /// The new bucket: it has the same files until either bucket is changed
    #[arg(value_name = "NEW")]
    to: String,
    /// Fork the bucket as of this snapshot
    #[arg(long, value_name = "SNAPSHOT")]
    at: Option<String>,
    #[command(flatten)]
    dry: DryRun,
}

/// Runs `fork`.
pub(crate) async fn run(session: &CommandContext, args: ForkArgs) -> Result<Tally, Failure> {
    let (from, to) = (Remote::parse_bucket(&args.from)?, Remote::parse_bucket(&args.to)?);
    if from.profile != to.profile {
        return Err(Failure::new(Exit::Usage, "a bucket and its fork are in one cluster").at(&to));
    }
    let at = args.at.map(SnapshotName::new).transpose();
    let at = at.map_err(|error| Failure::new(Exit::Usage, error.to_string()).at(&from))?;
    let client = session.clients.of(&from).await?;
    client.fork_bucket(&from.bucket, at.as_ref(), &to.bucket).await.at(&to)?;
    ActionRecord::of("fork", format!("{from} -> {to}")).print(session)?;
    Ok(Tally::one(0))
}
