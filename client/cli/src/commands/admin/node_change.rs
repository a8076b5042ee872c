//! `admin node drain`, `rm` and `set`: nodes that leave, rejoin, or change their place in the ring; and what that would do.

use super::node::find;
use crate::commands::records::ActionRecord;
use crate::commands::s3_config::shell;
use crate::context::{CommandContext, DryRun};
use crate::failure::{AtPath as _, Exit, Failure};
use crate::output::OutputRecord;
use crate::profile::keep_output_private;
use crate::transfer::{Tally, list};
use crate::units::printable;
use cairn_common::ids::NodeId;
use cairn_common::membership::{Membership, Node, NodeState, Roles};
use cairn_gateway::admin::{MovementRecord, RingChange, ShareRecord};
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
             cat > join-token <<'END'\n{token}{authority}\nEND\n{command} --data DIRECTORY\n\
             # {node} is forgotten when the new node has joined and the chunks are restored. --name can be another one.",
            node = printable(&self.node),
            token = self.token,
            command = self.command,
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

pub(super) async fn drain(session: &CommandContext, args: DrainArgs) -> Result<Tally, Failure> {
    let client = session.clients.current().await?;
    let status = client.status().await?;
    let node = find(&status, &args.name)?.id;
    let answer = client.drain_node(node, args.undo, args.what_if).await;
    let answer = answer.at(&args.name);
    if args.what_if {
        let change = if args.undo { RingChange::Return } else { RingChange::Drain };
        let shown = what_if(session, &status.membership, node, change)?;
        return answer.map(|()| shown);
    }
    answer?;
    ActionRecord::of("node_drain", &args.name).print(session)?;
    if !args.undo {
        session
            .out
            .note("its chunks are on their way to other nodes; `cairn admin status` says when it can be unplugged");
    }
    Ok(Tally::one(0))
}

/// Prints what to type on the machine that takes the place of a node.
pub(super) async fn replace(session: &CommandContext, args: ReplaceArgs) -> Result<Tally, Failure> {
    let client = session.clients.current().await?;
    let authority = session.clients.trusted()?;
    let status = client.status().await?;
    let node = find(&status, &args.name)?;
    let token = client.replace_node(node.id).await.at(&args.name)?;
    if session.dry_run {
        ActionRecord::of("node_replace", &args.name).print(session)?;
        return Ok(Tally::one(0));
    }
    let all = Roles { master: true, chunkserver: true, gateway: true };
    let role = match node.roles {
        roles if roles == all => "server",
        Roles { master: true, .. } => "master",
        Roles { chunkserver: true, .. } => "chunkserver",
        _ => "gateway",
    };
    let masters = status
        .membership
        .nodes
        .values()
        .filter(|other| other.id != node.id && other.roles.master && other.state == NodeState::Live);
    let join: Vec<String> = masters.map(|master| format!("--join {}", shell(&master.address))).collect();
    let tls = if authority.is_some() { " --tls-self-signed" } else { "" };
    let (name, zone) = (shell(&node.name), shell(&node.zone));
    let command = format!("cairn {role} --name {name} --zone {zone} {}{tls} --join-token join-token", join.join(" "));
    keep_output_private();
    session.out.line(&ReplacementRecord { node: args.name, token, authority, command })?;
    Ok(Tally::one(0))
}

pub(super) async fn remove(session: &CommandContext, args: RmArgs) -> Result<Tally, Failure> {
    let client = session.clients.current().await?;
    let status = client.status().await?;
    let is_removed = |node: &Node| node.name == args.name && node.state == NodeState::Removed;
    if args.force && find(&status, &args.name).is_err() && status.membership.nodes.values().any(is_removed) {
        session.out.note("it was removed before");
        return Ok(Tally::one(0));
    }
    let node = find(&status, &args.name)?.id;
    client.remove_node(node, args.force).await.at(&args.name)?;
    ActionRecord::of("node_rm", &args.name).print(session)?;
    Ok(Tally::one(0))
}

pub(super) async fn set(session: &CommandContext, args: SetArgs) -> Result<Tally, Failure> {
    let SetArgs { name, weight, zone, what_if: only_show } = args;
    let client = session.clients.current().await?;
    let status = client.status().await?;
    let node = find(&status, &name)?.id;
    if weight.is_none() && zone.is_none() {
        return Err(Failure::new(Exit::Usage, "give --weight, --zone or both").at(name));
    }
    let answer = client.set_node(node, weight, zone.clone()).await.at(&name);
    if only_show {
        let shown = what_if(session, &status.membership, node, RingChange::Set { weight, zone })?;
        return answer.map(|()| shown);
    }
    answer?;
    ActionRecord::of("node_set", &name).print(session)?;
    Ok(Tally::one(0))
}

/// Shows the ring that would follow.
fn what_if(
    session: &CommandContext,
    membership: &Membership,
    node: NodeId,
    change: RingChange,
) -> Result<Tally, Failure> {
    let preview = change.preview(membership, node).map_err(|error| Failure::new(Exit::Other, error.to_string()))?;
    let (shares, movement) = preview.ok_or_else(|| Failure::new(Exit::NotFound, "no chunkserver serves yet"))?;
    let tally = list(session, shares)?;
    session.out.flush()?;
    session.out.record(&movement)?;
    Ok(tally)
}
