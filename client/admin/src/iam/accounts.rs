//! Accounts: tenants that have a name or identities.

use super::is_denied;
use crate::operation::{Route, operations};
use crate::{AdminError, Missing, Operation};
use cairn_client::{Client, Iam};
use cairn_common::iam::{Account, EntityKind, IamChange};
use cairn_common::ids::TenantId;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

operations![ListAccounts, CreateAccount];

/// The tenant of an account's name or number; `None` stays the caller's own. Only administrators of the cluster know other names.
pub async fn tenant_of(client: &Client, account: Option<&str>) -> Result<Option<TenantId>, AdminError> {
    let Some(account) = account else { return Ok(None) };
    if account.bytes().all(|byte| byte.is_ascii_digit()) {
        let number = account.parse().ok().filter(|number| *number > 0);
        let wrong = || AdminError::invalid("an account is given by its name, or by its number from 1");
        return Ok(Some(TenantId(number.ok_or_else(wrong)?)));
    }
    let is_it = |known: &Account| known.name.as_ref().is_some_and(|name| name.eq_ignore_ascii_case(account));
    let found = match client.accounts().await {
        Err(denial) if is_denied(&denial) => {
            Some(client.iam(None).account(false).await?).filter(|(_, own)| is_it(own)).ok_or(denial)?
        }
        all => all?.into_iter().find(|(_, known)| is_it(known)).ok_or_else(|| Missing::Account(account.to_owned()))?,
    };
    Ok(Some(found.0))
}

/// The identities of the account that [`tenant_of`] finds.
pub(super) async fn iam_of<'a>(client: &'a Client, account: Option<&str>) -> Result<Iam<'a>, AdminError> {
    Ok(client.iam(tenant_of(client, account).await?))
}

/// List the accounts: the tenants that have a name or identities.
#[derive(Debug, Deserialize, JsonSchema)]
pub struct ListAccounts;

impl Operation for ListAccounts {
    const ROUTE: Route = Route::get("accounts");
    type Output = Accounts;

    async fn run(self, client: &Client) -> Result<Accounts, AdminError> {
        Ok(Accounts { accounts: client.accounts().await?.into_iter().map(AccountRecord::from).collect() })
    }
}

/// Create an account, or name a tenant.
#[derive(Debug, Deserialize, JsonSchema)]
#[schemars(extend("example" = { "name": "research" }))]
pub struct CreateAccount {
    /// Its name, which no other account has, and which is no number.
    pub name: String,
    /// Number of the tenant that gets the name, in place of any that it has. Default: a number that no key or bucket has.
    #[schemars(range(min = 1))]
    pub tenant: Option<u32>,
}

impl Operation for CreateAccount {
    const ROUTE: Route = Route::post("accounts").body();
    type Output = AccountRecord;

    async fn run(self, client: &Client) -> Result<AccountRecord, AdminError> {
        let account = match self.tenant {
            None => client.create_account(&self.name).await?,
            Some(0) => return Err(AdminError::invalid("tenants are numbered from 1")),
            Some(tenant) => {
                let iam = client.iam(Some(TenantId(tenant)));
                iam.change(IamChange::NameAccount(Some(self.name))).await?;
                iam.account(true).await?
            }
        };
        Ok(account.into())
    }
}

/// All accounts.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct Accounts {
    /// By number.
    pub accounts: Vec<AccountRecord>,
}

/// An account, and how many identities it has.
#[derive(Clone, Debug, Serialize, JsonSchema)]
#[schemars(rename = "Account")]
pub struct AccountRecord {
    /// Its number. ARNs have it with twelve digits.
    pub tenant: u32,
    /// Its name. `null`: it has none.
    pub name: Option<String>,
    /// Its users.
    pub users: u32,
    /// Its groups.
    pub groups: u32,
    /// Its roles.
    pub roles: u32,
    /// Its managed policies, without the built-in ones.
    pub policies: u32,
    /// Its identity providers.
    pub providers: u32,
}

impl From<(TenantId, Account)> for AccountRecord {
    fn from((tenant, Account { name, entities, .. }): (TenantId, Account)) -> AccountRecord {
        let count = |kind| entities.get(&kind).copied().unwrap_or(0);
        AccountRecord {
            tenant: tenant.0,
            name,
            users: count(EntityKind::User),
            groups: count(EntityKind::Group),
            roles: count(EntityKind::Role),
            policies: count(EntityKind::Policy),
            providers: count(EntityKind::Provider),
        }
    }
}
