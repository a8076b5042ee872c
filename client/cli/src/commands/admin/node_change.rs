//! `admin node drain`, `rm` and `set`: nodes that leave, rejoin, or change their place in the ring; and what that would do.

use super::done;
use super::replacement::NodeStart;
use crate::context::{CommandContext, DryRun};
use crate::failure::{AtPath as _, Exit, Failure};
use crate::output::OutputRecord;
use crate::profile::keep_output_private;
use crate::transfer::{Tally, list};
use crate::units::printable;
use cairn_admin::join_tokens::{ReplaceNode, Replacement};
use cairn_admin::nodes::{DeleteNode, GetNode, ListNodes, MovementRecord, PatchNode, ShareRecord, TargetState};
use cairn_admin::{AdminError, Operation as _};
use cairn_client::Client;
use clap::Args;
use serde::Serialize;

/// Arguments of `admin node drain`.
#[derive(Args, Debug)]
pub(crate) struct DrainArgs {
    /// Name of the node
    name: String,
    /// Return the node to the ring instead
    #[arg(long)]
    undo: bool,
    /// Only show what would move
    #[arg(id = "dry_run", short = 'n', long = "what-if", alias = "dry-run")]
    what_if: bool,
}

/// Arguments of `admin node rm`.
#[derive(Args, Debug)]
pub(crate) struct RmArgs {
    /// Name of the node
    name: String,
    /// Remove the node even if it may hold the only replica of some data; for a node that will never return
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    dry: DryRun,
}

/// Arguments of `admin node replace`.
#[derive(Args, Debug)]
pub(crate) struct ReplaceArgs {
    /// Name of the lost node
    name: String,
    #[command(flatten)]
    dry: DryRun,
}

/// What makes a new machine take the place of a node.
#[derive(Serialize)]
struct ReplacementRecord {
    node: String,
    /// For --join-token, good for one node within 24 hours.
    token: String,
    /// Certificates to trust, in PEM: in the file after the token.
    #[serde(skip_serializing_if = "Option::is_none")]
    authority: Option<String>,
    /// The command that starts the new node, without its data directory.
    command: String,
    /// Its verb, for `CAIRN_ROLE` of the package's service.
    role: &'static str,
    /// The same settings as lines of the package's `server.toml`.
    configuration: String,
}

impl OutputRecord for ReplacementRecord {
    const KIND: &'static str = "replacement";
    const COLUMNS: &'static str = "REPLACEMENT";

    fn cells(&self, _: bool) -> Vec<String> {
        let authority = self.authority.as_ref().map(|pem| format!("\n{}", pem.trim_end())).unwrap_or_default();
        vec![format!(
            "# If the disks of {node} are good, do not type this: put them into the new machine, and start Cairn there with \
             the same data directory.\n\
             # It is {node} again then. Otherwise, on one new machine:\n\
             install -m 600 /dev/null join-token\n\
             cat > join-token <<'END'\n{token}{authority}\nEND\n\
             # Add the other settings that {node} had, such as its disks and the addresses of S3 and the HTTP API.\n\
             # Either with the package, as root:\n\
             install -D -m 600 join-token /etc/credstore/cairn.join-token\n\
             cat >> /etc/cairn/server.toml <<'END'\n{configuration}END\n\
             echo CAIRN_ROLE={role} >> /etc/default/cairn\n\
             systemctl enable --now cairn\n\
             # Or without it:\n\
             {command} --data DIRECTORY\n\
             # {node} is forgotten when the new node has joined and the chunks are restored. --name can be another one.",
            node = printable(&self.node),
            token = self.token,
            command = self.command,
            role = self.role,
            configuration = self.configuration,
        )]
    }
}

/// Arguments of `admin node set`.
#[derive(Args, Debug)]
pub(crate) struct SetArgs {
    /// Name of the node
    name: String,
    /// Share of the data that the node should hold, by convention its capacity in GiB
    #[arg(long, value_name = "GIB", value_parser = clap::value_parser!(u32).range(1..))]
    weight: Option<u32>,
    /// Failure domain of the node
    #[arg(long)]
    zone: Option<String>,
    /// Only show what would move
    #[arg(id = "dry_run", short = 'n', long = "what-if", alias = "dry-run")]
    what_if: bool,
}

impl OutputRecord for ShareRecord {
    const KIND: &'static str = "share";
    const COLUMNS: &'static str = "NODE, >SHARE, >NEW SHARE";

    fn cells(&self, _: bool) -> Vec<String> {
        let percent = |share: f64| format!("{share:.1} %");
        vec![printable(&self.node), percent(self.share_percent), percent(self.new_share_percent)]
    }
}

impl OutputRecord for MovementRecord {
    const KIND: &'static str = "movement";
    const COLUMNS: &'static str = ">MOVES, >AT LEAST";

    fn cells(&self, _: bool) -> Vec<String> {
        vec![format!("{:.1} %", self.moved_percent), format!("{:.1} %", self.minimum_percent)]
    }
}

pub(super) async fn drain(session: &CommandContext, client: &Client, args: DrainArgs) -> Result<Tally, Failure> {
    let state = Some(if args.undo { TargetState::Live } else { TargetState::Draining });
    let request = PatchNode { node: args.name, weight: None, zone: None, state };
    let tally = patch(session, client, request, "node_drain").await?;
    if !args.undo && !args.what_if {
        session
            .out
            .note("its chunks are on their way to other nodes; `cairn admin status` says when it can be unplugged");
    }
    Ok(tally)
}

/// Prints what to type on the machine that takes the place of a node.
pub(super) async fn replace(session: &CommandContext, client: &Client, args: ReplaceArgs) -> Result<Tally, Failure> {
    let authority = session.clients.trusted()?;
    let replacement = ReplaceNode { node: args.name.clone() }.run(client).await.at(&args.name)?;
    if session.dry_run {
        return done(session, "node_replace", &args.name);
    }
    let Replacement { token, node, masters } = replacement.record;
    let start = NodeStart::of(&node, masters, authority.is_some());
    let (role, command, configuration) = (start.role, start.command(), start.configuration());
    keep_output_private();
    session.out.line(&ReplacementRecord { node: args.name, token, authority, command, role, configuration })?;
    Ok(Tally::one(0))
}

pub(super) async fn remove(session: &CommandContext, client: &Client, args: RmArgs) -> Result<Tally, Failure> {
    let removed = DeleteNode { node: args.name.clone(), force: args.force }.run(client).await;
    // The list has removed nodes too.
    if args.force
        && matches!(removed, Err(AdminError::NotFound(_)))
        && ListNodes.run(client).await?.nodes.iter().any(|node| node.name == args.name && node.state == "removed")
    {
        session.out.note("it was removed before");
        return Ok(Tally::one(0));
    }
    removed.at(&args.name)?;
    done(session, "node_rm", &args.name)
}

pub(super) async fn set(session: &CommandContext, client: &Client, args: SetArgs) -> Result<Tally, Failure> {
    let SetArgs { name, weight, zone, .. } = args;
    if weight.is_none() && zone.is_none() {
        // A wrong name is reported first.
        GetNode { node: name.clone() }.run(client).await?;
        return Err(Failure::new(Exit::Usage, "give --weight, --zone or both").at(name));
    }
    patch(session, client, PatchNode { node: name, weight, zone, state: None }, "node_set").await
}

/// Changes a node. A dry run shows the ring that would follow, even if the masters would refuse it.
async fn patch(
    session: &CommandContext,
    client: &Client,
    request: PatchNode,
    kind: &'static str,
) -> Result<Tally, Failure> {
    let name = request.node.clone();
    if !session.dry_run {
        request.run(client).await.at(&name)?;
        return done(session, kind, &name);
    }
    let preview = request.preview(client).await?;
    let preview = preview.ok_or_else(|| Failure::new(Exit::NotFound, "no chunkserver serves yet"))?;
    let tally = list(session, preview.shares)?;
    session.out.flush()?;
    session.out.record(&preview.movement)?;
    request.run(client).await.at(&name)?;
    Ok(tally)
}
