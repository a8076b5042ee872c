//! `admin disk`: adding a disk to a node that runs, and removing one from a node that stays in service.

use super::done;
use crate::context::{CommandContext, DryRun};
use crate::failure::{AtPath as _, Failure};
use crate::transfer::Tally;
use cairn_admin::Operation as _;
use cairn_admin::disks::{AddDisk, PatchDisk};
use cairn_admin::nodes::TargetState;
use clap::{Args, Subcommand};

/// Verbs of `admin disk`.
#[derive(Subcommand, Debug)]
pub(crate) enum DiskVerb {
    /// Put a disk into service without a restart: a further one, one that replaces a failed disk, or one that was away
    ///
    /// Mount it first, and let the server's user write to it. The node remembers it for its next start.
    Add(AddArgs),
    /// Move all data from a disk to the other disks of its node, so that it can be removed
    ///
    /// When `cairn admin status -v` shows the disk as retired, stop the node, take the disk out of its settings or of the file added-disks, start it,
    /// and give the node its new weight.
    Drain(DrainArgs),
}

/// Arguments of `admin disk add`.
#[derive(Args, Debug)]
pub(crate) struct AddArgs {
    /// Name of the node
    node: String,
    /// Absolute path of the disk's directory on the node's machine
    #[arg(value_name = "DIR")]
    path: String,
    /// Also take a directory that is on one file system with another disk, or with the data directory
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    dry: DryRun,
}

/// Arguments of `admin disk drain`.
#[derive(Args, Debug)]
pub(crate) struct DrainArgs {
    /// Name of the disk's node
    node: String,
    /// Label of the disk, as `admin status -v` shows it
    disk: String,
    /// Return the disk to service instead
    #[arg(long)]
    undo: bool,
    #[command(flatten)]
    dry: DryRun,
}

/// Runs a verb of `admin disk`.
pub(super) async fn run(session: &CommandContext, verb: DiskVerb) -> Result<Tally, Failure> {
    match verb {
        DiskVerb::Add(args) => add(session, args).await,
        DiskVerb::Drain(args) => drain(session, args).await,
    }
}

async fn add(session: &CommandContext, args: AddArgs) -> Result<Tally, Failure> {
    let AddArgs { node, path, force, .. } = args;
    let client = session.clients.current().await?;
    let added = AddDisk { node: node.clone(), path, force }.run(&client).await.at(&node)?;
    let tally = done(session, "disk_add", &format!("{node}/{}", added.label))?;
    let view = client.view();
    match added.was {
        "in_service" => session.out.note("it is in service already"),
        _ if session.dry_run => {}
        "new" if view.membership().nodes.values().filter(|node| node.roles.chunkserver).count() > 1 => {
            session.out.note("the node gets more data only when you raise its weight with `cairn admin node set`");
        }
        "new" if view.coding().is_none_or(|coding| coding.code.is_none()) => session.out.note(
            "without a code, one machine keeps one copy however many disks it has. To survive a disk: `cairn admin code set auto`",
        ),
        _ => session.out.note("it is in service; `cairn admin status` says when it has all that belongs on it"),
    }
    Ok(tally)
}

async fn drain(session: &CommandContext, args: DrainArgs) -> Result<Tally, Failure> {
    let DrainArgs { node, disk, undo, .. } = args;
    let client = session.clients.current().await?;
    let place = format!("{node}/{disk}");
    let state = if undo { TargetState::Live } else { TargetState::Draining };
    PatchDisk { node, disk, state }.run(&client).await.at(&place)?;
    let tally = done(session, "disk_drain", &place)?;
    if !undo && !session.dry_run {
        session.out.note(
            "its chunks are on their way to other disks; when `cairn admin status -v` shows it as retired, stop the node, take the disk out \
             of its settings or of the file added-disks in its data directory, and start it; then give the node its new weight with `cairn admin node set`",
        );
    }
    Ok(tally)
}
