//! `admin account`: tenants with names.

use super::done;
use crate::context::{CommandContext, DryRun};
use crate::failure::Failure;
use crate::output::OutputRecord;
use crate::transfer::{Tally, list};
use crate::units::printable;
use cairn_admin::Operation as _;
use cairn_admin::iam::accounts::{AccountRecord, CreateAccount, ListAccounts, tenant_of};
use clap::{Args, Subcommand};

/// Verbs of `admin account`.
#[derive(Subcommand, Debug)]
pub(crate) enum AccountVerb {
    /// Create an account: a tenant with a name, and a number that no key or bucket has
    Create {
        /// Name of the account
        name: String,
        #[command(flatten)]
        dry: DryRun,
    },
    /// List the tenants that have a name or identities
    Ls,
    /// Give a tenant a name, or an account another
    Name {
        /// Number of the tenant, or name of the account
        account: String,
        /// Its new name
        name: String,
        #[command(flatten)]
        dry: DryRun,
    },
}

/// For every verb about the identities of an account.
#[derive(Args, Debug)]
pub(crate) struct AccountArg {
    /// Name or number of the account; if omitted, your own
    #[arg(long, value_name = "ACCOUNT")]
    pub(crate) account: Option<String>,
}

impl OutputRecord for AccountRecord {
    const KIND: &'static str = "account";
    const COLUMNS: &'static str = ">TENANT, NAME, >USERS, >GROUPS, >ROLES, >POLICIES, >PROVIDERS";

    fn cells(&self, _exact: bool) -> Vec<String> {
        let counts =
            [self.users, self.groups, self.roles, self.policies, self.providers].map(|count| count.to_string());
        [self.tenant.to_string(), printable(self.name.as_deref().unwrap_or("-"))].into_iter().chain(counts).collect()
    }
}

/// Runs a verb of `admin account`.
pub(super) async fn run(session: &CommandContext, verb: AccountVerb) -> Result<Tally, Failure> {
    let client = session.clients.current().await?;
    match verb {
        AccountVerb::Create { name, .. } => list(session, [CreateAccount { name, tenant: None }.run(&client).await?]),
        AccountVerb::Ls => list(session, ListAccounts.run(&client).await?.accounts),
        AccountVerb::Name { account, name, .. } => {
            let tenant = tenant_of(&client, Some(&account)).await?.map(|tenant| tenant.0);
            CreateAccount { name: name.clone(), tenant }.run(&client).await?;
            done(session, "account_name", &name)
        }
    }
}
