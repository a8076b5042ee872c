//! `admin master`: the Raft group, its members and its leader.

use super::done;
use crate::context::{CommandContext, DryRun};
use crate::failure::{Exit, Failure};
use crate::output::OutputRecord;
use crate::transfer::{Tally, list};
use crate::units::printable;
use cairn_admin::Operation as _;
use cairn_admin::masters::{AddMaster, ListMasters, MasterRecord, NodeRef, PatchMasters, RemoveMaster};
use cairn_client::Client;
use clap::{Args, Subcommand};
use std::time::Duration;

/// How long a command waits until the group is as it asked for.
const PATIENCE: Duration = Duration::from_secs(60);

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
    let (change, kind, argument) = match &verb {
        MasterVerb::Ls => return show(session, &client).await,
        MasterVerb::Add(NodeArgs { node, .. }) => {
            (AddMaster { node: NodeRef::name_or_number(node) }.run(&client).await?, "admin_master_add", node)
        }
        MasterVerb::Remove(NodeArgs { node, .. }) => {
            (RemoveMaster { node: NodeRef::name_or_number(node) }.run(&client).await?, "admin_master_remove", node)
        }
        MasterVerb::Transfer(NodeArgs { node, .. }) => {
            let request = PatchMasters { voters: None, leader: Some(NodeRef::name_or_number(node)) };
            (request.run(&client).await?, "admin_master_transfer", node)
        }
        MasterVerb::Voters(VotersArgs { voters, .. }) => {
            let request = PatchMasters { voters: voters.parse().ok(), leader: None };
            (request.run(&client).await?, "admin_master_voters", voters)
        }
    };
    if !session.dry_run && change.wait(&client, PATIENCE).await?.is_none() {
        let failure = Failure::new(Exit::Network, "the masters took the change, and it has not come about yet");
        return Err(failure.advise("see `cairn admin master ls`: a member that is down, or behind, holds it up"));
    }
    done(session, kind, argument)
}

async fn show(session: &CommandContext, client: &Client) -> Result<Tally, Failure> {
    let group = ListMasters.run(client).await?;
    let tally = list(session, group.masters)?;
    session.out.flush()?;
    if !group.settled {
        session.out.note("the group is being changed");
    }
    Ok(tally)
}
