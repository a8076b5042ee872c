//! `admin join-token create`: prints nothing but the token, so that a script can put it into a file; then the
//! certificates by which this client trusts the masters, so that the new node can as well, from its first connection on.

use crate::context::{CommandContext, DryRun};
use crate::failure::Failure;
use crate::output::OutputRecord;
use crate::profile::keep_output_private;
use crate::transfer::Tally;
use cairn_common::membership::Roles;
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

/// Runs `admin join-token create`.
pub(super) async fn create(
    session: &CommandContext,
    NewJoinToken { roles, .. }: NewJoinToken,
) -> Result<Tally, Failure> {
    let client = session.clients.current().await?;
    let authority = session.clients.trusted()?;
    let has = |role| roles.contains(&role);
    let token = match roles.is_empty() {
        true => client.create_join_token().await?,
        false => {
            let (master, chunkserver, gateway) = (has(Role::Master), has(Role::Chunkserver), has(Role::Gateway));
            client.create_join_token_for(Roles { master, chunkserver, gateway }).await?
        }
    };
    if session.dry_run {
        return Ok(Tally::one(0));
    }
    keep_output_private();
    session.out.line(&JoinTokenRecord { token, authority })?;
    Ok(Tally::one(0))
}
