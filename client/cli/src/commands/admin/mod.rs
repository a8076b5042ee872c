//! `admin`: looking after the cluster, with a key that may administer it, and after the identities of an account.
//!
//! A verb makes an operation of [`cairn_admin`] from its arguments, runs it, and prints the output.

mod account;
mod audit;
mod audit_log;
mod backup;
mod certificate;
mod cluster_key;
mod code;
mod collect;
mod damaged;
mod disk;
mod entity;
mod explain;
mod figures;
mod join_token;
mod key;
mod master;
mod node;
mod node_change;
mod overview;
mod rebalance;
mod replacement;
mod status;
mod upgrade;
mod webhook;

pub(super) use key::rights_in_words;

use crate::commands::records::ActionRecord;
use crate::context::CommandContext;
use crate::failure::Failure;
use crate::transfer::Tally;
use clap::Subcommand;
use entity::EntityVerb;

/// Verbs of `admin`.
#[derive(Subcommand, Debug)]
pub(crate) enum AdminVerb {
    /// Show the status of the cluster
    ///
    /// On a terminal: its health, what it survives, what to do, and its nodes. -v adds the rest.
    Status,
    /// Show the traffic of the gateways and the fill of the disks in the last hour
    Figures,
    /// Manage nodes
    #[command(subcommand)]
    Node(node::NodeVerb),
    /// Manage the disks of nodes
    #[command(subcommand)]
    Disk(disk::DiskVerb),
    /// Manage the masters' Raft group
    #[command(subcommand)]
    Master(master::MasterVerb),
    /// Manage access keys
    #[command(subcommand)]
    Key(key::KeyVerb),
    /// Manage accounts: tenants with names
    ///
    /// See docs/identities.md.
    #[command(subcommand)]
    Account(account::AccountVerb),
    /// Manage users: people and programs, whose keys have the rights of their policies
    #[command(subcommand)]
    User(EntityVerb<entity::User>),
    /// Manage groups: users that have policies in common
    #[command(subcommand)]
    Group(EntityVerb<entity::Group>),
    /// Manage roles: rights that are assumed for a time
    #[command(subcommand)]
    Role(EntityVerb<entity::Role>),
    /// Manage the policies that are attached to users, groups and roles
    #[command(subcommand)]
    Policy(EntityVerb<entity::Policy>),
    /// Manage identity providers: OpenID Connect issuers and LDAP directories
    ///
    /// With set, an empty value or file removes a setting that is optional.
    #[command(subcommand)]
    Provider(EntityVerb<entity::Provider>),
    /// Say why a request would be allowed or refused, without making it
    ///
    /// It is your own request, unless --user, --role, --key or --token is given. The exit code is 4 if it would be refused.
    Explain(explain::ExplainArgs),
    /// Show who made which administrative change, the newest first
    AuditLog(audit_log::AuditLogArgs),
    /// Manage join tokens for new nodes
    #[command(subcommand)]
    JoinToken(join_token::JoinTokenVerb),
    /// Manage the names that nodes request TLS certificates for from the cluster's own CA
    ///
    /// See docs/administration.md.
    #[command(subcommand)]
    Certificate(certificate::CertificateVerb),
    /// Manage the cluster key, from which every other secret of the cluster is derived
    ///
    /// See docs/administration.md.
    #[command(subcommand)]
    ClusterKey(cluster_key::ClusterKeyVerb),
    /// Manage webhooks, which receive bucket events
    ///
    /// Notifications name a webhook by its ARN (docs/s3.md).
    #[command(subcommand)]
    Webhook(webhook::WebhookVerb),
    /// Show or choose the erasure code and compression
    ///
    /// See docs/erasure-coding.md.
    #[command(subcommand)]
    Code(code::CodeVerb),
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
    /// List the files that have a chunk without an intact replica
    ///
    /// `cairn sync` or `cairn put` of the originals heals them.
    Damaged(damaged::DamagedArgs),
    /// Back up the masters' state to a file, for `cairn master restore`
    Backup(backup::BackupArgs),
}

/// Runs a verb of `admin`.
pub(crate) async fn run(session: &CommandContext, verb: AdminVerb) -> Result<Tally, Failure> {
    match verb {
        AdminVerb::Status => status::run(session).await,
        AdminVerb::Node(verb) => node::run(session, verb).await,
        AdminVerb::Disk(verb) => disk::run(session, verb).await,
        AdminVerb::Master(verb) => master::run(session, verb).await,
        AdminVerb::Upgrade(verb) => upgrade::run(session, verb).await,
        AdminVerb::Code(verb) => code::run(session, verb).await,
        AdminVerb::Collect(verb) => collect::run(session, verb).await,
        AdminVerb::Rebalance(verb) => rebalance::run(session, verb).await,
        AdminVerb::Audit(args) => audit::run(session, args).await,
        AdminVerb::Figures => figures::run(session).await,
        AdminVerb::Damaged(args) => damaged::run(session, args).await,
        AdminVerb::Backup(args) => backup::run(session, args).await,
        AdminVerb::Key(verb) => key::run(session, verb).await,
        AdminVerb::Account(verb) => account::run(session, verb).await,
        AdminVerb::User(verb) => entity::run(session, verb).await,
        AdminVerb::Group(verb) => entity::run(session, verb).await,
        AdminVerb::Role(verb) => entity::run(session, verb).await,
        AdminVerb::Policy(verb) => entity::run(session, verb).await,
        AdminVerb::Provider(verb) => entity::run(session, verb).await,
        AdminVerb::Explain(args) => explain::run(session, args).await,
        AdminVerb::AuditLog(args) => audit_log::run(session, args).await,
        AdminVerb::Certificate(verb) => certificate::run(session, verb).await,
        AdminVerb::ClusterKey(verb) => cluster_key::run(session, verb).await,
        AdminVerb::Webhook(verb) => webhook::run(session, verb).await,
        AdminVerb::JoinToken(verb) => join_token::run(session, verb).await,
    }
}

/// Reports one change. `kind`: the `type` of its record in JSON; `path`: what was changed.
fn done(session: &CommandContext, kind: &'static str, path: &str) -> Result<Tally, Failure> {
    ActionRecord::of(kind, path).print(session)?;
    Ok(Tally::one(0))
}
