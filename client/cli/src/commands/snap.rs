//! `snap`: snapshots of buckets. Creating one takes no time and no space; what is replaced or removed afterwards stays with
//! it.

use super::diff;
use super::records::{ActionRecord, count_cell, explain_hidden};
use super::trees::{CompareOptions, Tree};
use crate::address::Remote;
use crate::context::{CommandContext, DryRun};
use crate::failure::{AtPath as _, Exit, Failure};
use crate::output::OutputRecord;
use crate::transfer::{Tally, list};
use crate::units::{moment, size};
use cairn_client::{Client, PointInTime};
use cairn_common::name::SnapshotName;
use cairn_common::wire::master::Snapshot;
use clap::{Args, Subcommand};
use serde::Serialize;

/// Verbs of `snap`.
#[derive(Subcommand, Debug)]
pub(crate) enum SnapVerb {
    /// Create a snapshot of a bucket
    Create(ChangeArgs),
    /// List the snapshots of a bucket
    Ls(LsArgs),
    /// Remove a snapshot; data that only it kept is freed gradually
    Rm(ChangeArgs),
    /// Show what has changed since a snapshot, or between two
    Diff(DiffArgs),
}

/// Arguments of `snap create` and `snap rm`.
#[derive(Args, Debug)]
pub(crate) struct ChangeArgs {
    /// A bucket
    #[arg(value_name = "BUCKET")]
    bucket: String,
    /// Name of the snapshot: a letter, then letters, digits, `-`, `_` and `.`
    #[arg(value_name = "NAME")]
    name: String,
    #[command(flatten)]
    dry: DryRun,
}

/// Arguments of `snap ls`.
#[derive(Args, Debug)]
pub(crate) struct LsArgs {
    /// A bucket
    #[arg(value_name = "BUCKET")]
    bucket: String,
}

/// Arguments of `snap diff`.
#[derive(Args, Debug)]
pub(crate) struct DiffArgs {
    /// A bucket, or a directory in one
    #[arg(value_name = "ADDRESS")]
    address: String,
    /// A snapshot
    #[arg(value_name = "ONE")]
    one: String,
    /// Another snapshot; if omitted, the current state
    #[arg(value_name = "OTHER")]
    other: Option<String>,
    #[command(flatten)]
    compared: CompareOptions,
}

#[derive(Serialize)]
struct SnapshotRecord {
    snapshot: String,
    created: String,
    /// Whether this key is not shown the counts: then both are 0.
    usage_hidden: bool,
    files: u64,
    bytes: u64,
}

impl SnapshotRecord {
    fn new(snapshot: Snapshot, usage_hidden: bool) -> SnapshotRecord {
        let Snapshot { name, stamp, files, bytes } = snapshot;
        SnapshotRecord { snapshot: name.into(), created: moment(stamp.ms()), usage_hidden, files, bytes }
    }
}

impl OutputRecord for SnapshotRecord {
    const KIND: &'static str = "snapshot";
    const COLUMNS: &'static str = "CREATED, >FILES, >SIZE, SNAPSHOT";

    fn cells(&self, exact: bool) -> Vec<String> {
        let [files, bytes] =
            [self.files.to_string(), size(self.bytes, exact)].map(|cell| count_cell(self.usage_hidden, cell));
        vec![self.created.clone(), files, bytes, self.snapshot.clone()]
    }
}

/// Runs a verb of `snap`.
pub(crate) async fn run(session: &CommandContext, verb: SnapVerb) -> Result<Tally, Failure> {
    match verb {
        SnapVerb::Create(args) => change(session, args, true).await,
        SnapVerb::Rm(args) => change(session, args, false).await,
        SnapVerb::Ls(args) => show(session, &args.bucket).await,
        SnapVerb::Diff(args) => differences(session, args).await,
    }
}

async fn change(session: &CommandContext, args: ChangeArgs, make: bool) -> Result<Tally, Failure> {
    let (remote, name) = (bucket(&args.bucket)?, named(args.name)?);
    let client = session.clients.of(&remote).await?;
    let done = match make {
        true => client.make_snapshot(&remote.bucket, &name).await,
        false => client.remove_snapshot(&remote.bucket, &name).await,
    };
    done.at(&remote)?;
    ActionRecord::of(session.verb, format!("{remote} {name}")).print(session)?;
    Ok(Tally::one(0))
}

async fn show(session: &CommandContext, text: &str) -> Result<Tally, Failure> {
    let remote = bucket(text)?;
    let client = session.clients.of(&remote).await?;
    let snapshots = client.snapshots(&remote.bucket).await.at(&remote)?;
    // Snapshot sizes are visible if the bucket's size is.
    let hidden = client.bucket(&remote.bucket).await.at(&remote)?.usage.visible().is_none();
    explain_hidden(session, hidden && !snapshots.is_empty());
    list(session, snapshots.into_iter().map(|snapshot| SnapshotRecord::new(snapshot, hidden)))
}

async fn differences(session: &CommandContext, args: DiffArgs) -> Result<Tally, Failure> {
    let remote = Remote::parse(&args.address)?;
    let now = session.clients.of(&remote).await?;
    let then = async |name: String| {
        let stamp = now.stamp_of(&remote.bucket, &PointInTime::Snapshot(named(name)?)).await;
        Ok::<Client, Failure>(now.as_of(stamp.at(&remote)?))
    };
    let one = then(args.one).await?;
    let other = match args.other {
        Some(name) => then(name).await?,
        None => now.clone(),
    };
    let tree = |client| Tree::Remote(remote.clone(), client);
    diff::compare(session, tree(one), tree(other), args.compared).await
}

fn named(name: String) -> Result<SnapshotName, Failure> {
    SnapshotName::new(name).map_err(|error| Failure::new(Exit::Usage, error.to_string()))
}

fn bucket(text: &str) -> Result<Remote, Failure> {
    let remote = Remote::parse(text)?;
    if remote.is_bucket() {
        return Ok(remote);
    }
    let failure = Failure::new(Exit::Usage, "a snapshot is one of a whole bucket").at(&remote);
    Err(failure.advise(format!("cairn://{}", remote.bucket)))
}
