//! `admin master`: the Raft group, its members and its leader.

use crate::commands::records::ActionRecord;
use crate::context::{CommandContext, DryRun};
use crate::failure::{Exit, Failure};
use crate::output::OutputRecord;
use crate::transfer::{Tally, list};
use crate::units::printable;
use cairn_client::Client;
use cairn_common::ids::NodeId;
use cairn_common::membership::NodeState;
use cairn_common::wire::master::MastersStatus;
use cairn_gateway::admin::MasterRecord;
use clap::{Args, Subcommand};
use std::time::Duration;

/// How long a command waits until the group is as it asked for.
const PATIENCE: Duration = Duration::from_secs(60);
/// Pause between two looks.
const PAUSE: Duration = Duration::from_millis(200);

/// Verbs of `admin master`.
#[derive(Subcommand, Debug)]
pub(crate) enum MasterVerb {
    /// List the members of the Raft group: the leader, the voters, and which members lag
    Ls,
    /// Add a removed node back to the Raft group; a new node joins automatically when it starts
    Add(NodeArgs),
    /// Remove a node from the Raft group; its process continues with its other roles
    Remove(NodeArgs),
    /// Transfer leadership to another master
    Transfer(NodeArgs),
    /// Set the number of voters: 1, 3 or 5; one more master is a learner, the others are on standby
    Voters(VotersArgs),
}

/// Which node.
#[derive(Args, Debug)]
pub(crate) struct NodeArgs {
    /// Name or number of the node
    node: String,
    #[command(flatten)]
    dry: DryRun,
}

/// Arguments of `admin master voters`.
#[derive(Args, Debug)]
pub(crate) struct VotersArgs {
    /// Number of voters
    #[arg(value_parser = ["1", "3", "5"])]
    voters: String,
    #[command(flatten)]
    dry: DryRun,
}

impl OutputRecord for MasterRecord {
    const KIND: &'static str = "master";
    const COLUMNS: &'static str = "MASTER, >ID, ROLE, HEARD, >TERM, >ENTRY, >LAG, ADDRESS";

    fn cells(&self, _exact: bool) -> Vec<String> {
        vec![
            printable(&self.name),
            self.id.to_string(),
            self.role.to_owned(),
            if self.active { "yes" } else { "no" }.to_owned(),
            self.term.to_string(),
            self.matched.to_string(),
            self.lag.to_string(),
            self.address.clone(),
        ]
    }
}

/// Runs a verb of `admin master`.
pub(super) async fn run(session: &CommandContext, verb: MasterVerb) -> Result<Tally, Failure> {
    let client = session.clients.current().await?;
    match verb {
        MasterVerb::Ls => show(session, &client).await,
        MasterVerb::Add(args) => set_master(session, &client, &args, "admin_master_add", true).await,
        MasterVerb::Remove(args) => set_master(session, &client, &args, "admin_master_remove", false).await,
        MasterVerb::Transfer(args) => transfer(session, &client, &args).await,
        MasterVerb::Voters(args) => voters(session, &client, &args).await,
    }
}

async fn show(session: &CommandContext, client: &Client) -> Result<Tally, Failure> {
    let group = client.masters().await?;
    let tally = list(session, group.members.iter().map(|member| MasterRecord::new(&group, member)))?;
    session.out.flush()?;
    if !group.settled {
        session.out.note("the group is being changed");
    }
    Ok(tally)
}

/// The node that is meant, by name or by number, whatever it does now.
async fn find(client: &Client, text: &str) -> Result<NodeId, Failure> {
    let status = client.status().await?;
    let nodes = || status.membership.nodes.values().filter(|node| node.state != NodeState::Removed);
    let number = text.parse().ok().map(NodeId);
    let found = nodes().find(|node| node.name == text).or_else(|| nodes().find(|node| Some(node.id) == number));
    found.map(|node| node.id).ok_or_else(|| Failure::new(Exit::NotFound, "there is no such node").at(text))
}

async fn set_master(
    session: &CommandContext,
    client: &Client,
    args: &NodeArgs,
    verb: &'static str,
    master: bool,
) -> Result<Tally, Failure> {
    let node = find(client, &args.node).await?;
    client.set_master(node, master).await?;
    if !session.dry_run {
        // One that is not needed in the group waits for its turn, and is listed as well.
        let is_so = move |group: &MastersStatus| {
            group.settled && group.members.iter().any(|member| member.node == node) == master
        };
        wait(client, is_so).await?;
    }
    ActionRecord::of(verb, &args.node).print(session)?;
    Ok(Tally::one(0))
}

async fn transfer(session: &CommandContext, client: &Client, args: &NodeArgs) -> Result<Tally, Failure> {
    let node = find(client, &args.node).await?;
    client.transfer_leader(node).await?;
    if !session.dry_run {
        wait(client, move |group| group.leader == node).await?;
    }
    ActionRecord::of("admin_master_transfer", &args.node).print(session)?;
    Ok(Tally::one(0))
}

async fn voters(session: &CommandContext, client: &Client, args: &VotersArgs) -> Result<Tally, Failure> {
    let voters = args.voters.parse().map_err(|_| Failure::new(Exit::Usage, "1, 3 or 5 are allowed"))?;
    client.set_voters(voters).await?;
    if !session.dry_run {
        wait(client, |group| group.settled).await?;
    }
    ActionRecord::of("admin_master_voters", &args.voters).print(session)?;
    Ok(Tally::one(0))
}

/// Waits until the group is as it should be.
async fn wait(client: &Client, is_so: impl Fn(&MastersStatus) -> bool) -> Result<(), Failure> {
    for _ in 0..PATIENCE.as_millis() / PAUSE.as_millis() {
        if is_so(&client.masters().await?) {
            return Ok(());
        }
        client.sleep(PAUSE).await;
    }
    let failure = Failure::new(Exit::Network, "the masters took the change, and it has not come about yet");
    Err(failure.advise("see `cairn admin master ls`: a member that is down, or behind, holds it up"))
}
