//! `admin`: looking after the cluster. Needs a key that may administer it.

mod audit;
mod backup;
mod certificate;
mod cluster_key;
mod collect;
mod disk;
mod join_token;
mod key;
mod master;
mod node;
mod node_change;
mod rebalance;
mod status;
mod upgrade;
mod webhook;

use crate::context::CommandContext;
use crate::failure::Failure;
use crate::transfer::Tally;
use clap::Subcommand;

/// Verbs of `admin`.
#[derive(Subcommand, Debug)]
pub(crate) enum AdminVerb {
    /// Show the status of the cluster
    Status,
    /// Manage nodes
    #[command(subcommand)]
    Node(NodeVerb),
    /// Manage the disks of nodes
    #[command(subcommand)]
    Disk(disk::DiskVerb),
    /// Manage the masters' Raft group
    #[command(subcommand)]
    Master(master::MasterVerb),
    /// Manage access keys
    #[command(subcommand)]
    Key(key::KeyVerb),
    /// Manage join tokens for new nodes
    #[command(subcommand)]
    JoinToken(join_token::JoinTokenVerb),
    /// Manage the names that nodes request TLS certificates for from the cluster's own CA
    #[command(subcommand)]
    Certificate(certificate::CertificateVerb),
    /// Manage the cluster key, from which every other secret of the cluster is derived
    #[command(subcommand)]
    ClusterKey(cluster_key::ClusterKeyVerb),
    /// Manage webhooks, which receive bucket events
    #[command(subcommand)]
    Webhook(webhook::WebhookVerb),
    /// Control garbage collection of data that no file references
    #[command(subcommand)]
    Collect(collect::CollectVerb),
    /// Control how chunks move when nodes join, leave or change
    #[command(subcommand)]
    Rebalance(rebalance::RebalanceVerb),
    /// Show which release runs where, and control when its new features are enabled
    #[command(subcommand)]
    Upgrade(upgrade::UpgradeVerb),
    /// Check that every chunk of every file is stored where it belongs
    Audit(audit::AuditArgs),
    /// Back up the masters' state to a file, for `cairn master restore`
    Backup(backup::BackupArgs),
}

/// Verbs of `admin node`.
#[derive(Subcommand, Debug)]
pub(crate) enum NodeVerb {
    /// List the nodes
    Ls,
    /// Move all data off a node, so that it can be unplugged
    Drain(node_change::DrainArgs),
    /// Remove a drained node
    #[command(visible_alias = "remove")]
    Rm(node_change::RmArgs),
    /// Replace a lost node with a new machine: prints the command to run there
    Replace(node_change::ReplaceArgs),
    /// Change a node's weight or zone
    Set(node_change::SetArgs),
}

/// Runs a verb of `admin`.
pub(crate) async fn run(session: &CommandContext, verb: AdminVerb) -> Result<Tally, Failure> {
    match verb {
        AdminVerb::Status => status::run(session).await,
        AdminVerb::Node(NodeVerb::Ls) => node::show(session).await,
        AdminVerb::Disk(disk::DiskVerb::Drain(args)) => disk::drain(session, args).await,
        AdminVerb::Master(verb) => master::run(session, verb).await,
        AdminVerb::Node(NodeVerb::Drain(args)) => node_change::drain(session, args).await,
        AdminVerb::Node(NodeVerb::Rm(args)) => node_change::remove(session, args).await,
        AdminVerb::Node(NodeVerb::Replace(args)) => node_change::replace(session, args).await,
        AdminVerb::Upgrade(verb) => upgrade::run(session, verb).await,
        AdminVerb::Node(NodeVerb::Set(args)) => node_change::set(session, args).await,
        AdminVerb::Collect(verb) => collect::run(session, verb).await,
        AdminVerb::Rebalance(verb) => rebalance::run(session, verb).await,
        AdminVerb::Audit(args) => audit::run(session, args).await,
        AdminVerb::Backup(args) => backup::run(session, args).await,
        AdminVerb::Key(verb) => key::run(session, verb).await,
        AdminVerb::Certificate(verb) => certificate::run(session, verb).await,
        AdminVerb::ClusterKey(verb) => cluster_key::run(session, verb).await,
        AdminVerb::Webhook(verb) => webhook::run(session, verb).await,
        AdminVerb::JoinToken(join_token::JoinTokenVerb::Create(new)) => join_token::create(session, new).await,
    }
}
