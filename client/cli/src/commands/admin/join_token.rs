//! `admin join-token create`: prints nothing but the token, so that a script can put it into a file; then the
//! certificates by which this client trusts the masters, so that the new node can as well, from its first connection on.

use crate::context::{CommandContext, DryRun};
use crate::failure::Failure;
use crate::output::OutputRecord;
use crate::profile::keep_output_private;
use crate::transfer::Tally;
use cairn_admin::Operation as _;
use cairn_admin::join_tokens::{self, CreateJoinToken};
use clap::Subcommand;
use serde::Serialize;

/// Verbs of `admin join-token`.
#[derive(Subcommand, Debug)]
pub(crate) enum JoinTokenVerb {
    /// Create and print a token that lets one node join within 24 hours
    Create(NewJoinToken),
}

/// What the token is for.
#[derive(clap::Args, Debug)]
pub(crate) struct NewJoinToken {
    /// Roles that the node may have, separated by commas; it cannot join with any other. A master gets the cluster key
    /// [default: everything]
    #[arg(long, value_name = "ROLE", value_delimiter = ',')]
    roles: Vec<Role>,
    #[command(flatten)]
    dry: DryRun,
}

/// What a node does.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum Role {
    Master,
    Chunkserver,
    Gateway,
}

impl From<Role> for join_tokens::Role {
    fn from(role: Role) -> join_tokens::Role {
        match role {
            Role::Master => join_tokens::Role::Master,
            Role::Chunkserver => join_tokens::Role::Chunkserver,
            Role::Gateway => join_tokens::Role::Gateway,
        }
    }
}

#[derive(Serialize)]
struct JoinTokenRecord {
    token: String,
    /// Certificates to trust, in PEM.
    #[serde(skip_serializing_if = "Option::is_none")]
    authority: Option<String>,
}

impl OutputRecord for JoinTokenRecord {
    const KIND: &'static str = "join_token";
    const COLUMNS: &'static str = "TOKEN";

    fn cells(&self, _exact: bool) -> Vec<String> {
        let authority = self.authority.as_ref().map(|pem| format!("\n{}", pem.trim_end()));
        vec![format!("{}{}", self.token, authority.unwrap_or_default())]
    }
}

/// Runs a verb of `admin join-token`.
pub(super) async fn run(session: &CommandContext, verb: JoinTokenVerb) -> Result<Tally, Failure> {
    match verb {
        JoinTokenVerb::Create(args) => create(session, args).await,
    }
}

async fn create(session: &CommandContext, NewJoinToken { roles, .. }: NewJoinToken) -> Result<Tally, Failure> {
    let client = session.clients.current().await?;
    let authority = session.clients.trusted()?;
    let roles = (!roles.is_empty()).then(|| roles.into_iter().map(Into::into).collect());
    let token = CreateJoinToken { roles }.run(&client).await?.record.token;
    if session.dry_run {
        return Ok(Tally::one(0));
    }
    keep_output_private();
    session.out.line(&JoinTokenRecord { token, authority })?;
    Ok(Tally::one(0))
}
