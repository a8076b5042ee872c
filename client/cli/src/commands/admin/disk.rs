//! `admin disk`: removing a disk from a node that stays in service.

use super::node::find;
use crate::commands::records::ActionRecord;
use crate::context::{CommandContext, DryRun};
use crate::failure::{AtPath as _, Exit, Failure};
use crate::transfer::Tally;
use cairn_gateway::admin::find_volume;
use clap::{Args, Subcommand};

/// Verbs of `admin disk`.
#[derive(Subcommand, Debug)]
pub(crate) enum DiskVerb {
    /// Move all data from a disk to the other disks of its node, so that it can be removed
    Drain(DrainArgs),
}

/// Arguments of `admin disk drain`.
#[derive(Args, Debug)]
pub(crate) struct DrainArgs {
    /// Name of the disk's node
    node: String,
    /// Label of the disk, as `admin status` shows it
    disk: String,
    /// Return the disk to service instead
    #[arg(long)]
    undo: bool,
    #[command(flatten)]
    dry: DryRun,
}

pub(super) async fn drain(session: &CommandContext, args: DrainArgs) -> Result<Tally, Failure> {
    let DrainArgs { node: name, disk, undo, .. } = args;
    let client = session.clients.current().await?;
    let status = client.status().await?;
    let node = find(&status, &name)?;
    let place = format!("{name}/{disk}");
    let Some(volume) = find_volume(node, &disk) else {
        return Err(Failure::new(Exit::NotFound, "the node has no such disk in service").at(place));
    };
    client.drain_disk(node.id, volume, undo).await.at(&place)?;
    ActionRecord::of("disk_drain", &place).print(session)?;
    if !undo && !session.dry_run {
        session.out.note(
            "its chunks are on their way to other disks; when `cairn admin status` shows it as retired, stop the node, take the disk out \
             of its settings, and start it; then give the node its new weight with `cairn admin node set`",
        );
    }
    Ok(Tally::one(0))
}
