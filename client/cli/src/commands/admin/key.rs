//! `admin key`: make, list, change and remove access keys.

use super::done;
use crate::commands::new_key::{NewKey, hand_over, secret_cell};
use crate::commands::policy_file::read_policy;
use crate::context::{CommandContext, DryRun};
use crate::failure::{AtPath as _, Exit, Failure};
use crate::output::OutputRecord;
use crate::profile::Credential;
use crate::transfer::{ItemOutcome, Tally, each, list};
use crate::units::printable;
use cairn_admin::Operation as _;
use cairn_admin::grants::parse_grant;
use cairn_admin::iam::accounts::tenant_of;
use cairn_admin::iam::user_keys::{DeleteUserKey, ListUserKeys, PatchUserKey};
use cairn_admin::keys::{CreateKey, DeleteKey, KeyRecord, ListKeys, NewKeyRecord, PatchKey};
use cairn_admin::operation::PageLimit;
use cairn_common::policy::PolicyKind;
use cairn_common::seam::{Clock as _, SystemClock};
use cairn_common::wire::command::{Grant, Rights};
use clap::{Args, Subcommand};
use futures::stream;
use std::path::PathBuf;

const DAY_MS: u64 = 24 * 60 * 60 * 1000;

/// Verbs of `admin key`.
#[derive(Subcommand, Debug)]
pub(crate) enum KeyVerb {
    /// Create an access key; its secret is shown only once
    Create(CreateArgs),
    /// List the keys, without their secrets
    Ls(Owner),
    /// Disable, enable or limit a key
    Set(SetArgs),
    /// Remove keys
    Rm(RmArgs),
}

/// Arguments of `admin key create`.
#[derive(Args, Debug)]
pub(crate) struct CreateArgs {
    /// Display name of the key
    name: String,
    /// Rights of the key: BUCKET[/PREFIX]=RIGHT,… or *=RIGHT,… with rights read, write, list, delete, admin, all; or
    /// monitoring: read /metrics and the cluster's status (may be repeated); if omitted, all rights in all buckets
    #[arg(long, value_name = "GRANT", value_parser = parse_grant)]
    grant: Vec<Grant>,
    /// Also give the key admin rights on the cluster
    #[arg(long)]
    admin: bool,
    /// Also let the key manage the users, groups, roles and policies of its account
    #[arg(long)]
    iam: bool,
    /// Make it a key of this user, with the user's rights in place of grants
    #[arg(long, value_name = "NAME", conflicts_with_all = ["grant", "admin", "iam"])]
    user: Option<String>,
    /// JSON file with a policy that limits the key: it may do only what this allows too
    #[arg(long, value_name = "FILE", conflicts_with_all = ["admin", "iam"])]
    policy: Option<PathBuf>,
    /// The same as --tenant, by the name or number of an account
    #[arg(long, value_name = "ACCOUNT", conflicts_with = "tenant")]
    account: Option<String>,
    /// Number of the tenant whose buckets the key sees, from 1; if omitted, your own
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    tenant: Option<u32>,
    /// Expire the key after this many days; if omitted, it never expires
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..))]
    days: Option<u16>,
    /// Import a key from a file with two lines: access key and secret
    #[arg(long, value_name = "FILE")]
    import: Option<PathBuf>,
    /// Write the key to a new file that only you can read, for --key-file, instead of showing the secret
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
    #[command(flatten)]
    dry: DryRun,
}

/// Whose keys are meant.
#[derive(Args, Debug)]
pub(crate) struct Owner {
    /// Only keys of this user; it needs no admin rights on the cluster
    #[arg(long, value_name = "NAME")]
    user: Option<String>,
    /// Name or number of the user's account; if omitted, your own
    #[arg(long, value_name = "ACCOUNT", requires = "user")]
    account: Option<String>,
}

/// Arguments of `admin key set`.
#[derive(Args, Debug)]
pub(crate) struct SetArgs {
    /// Access key to change
    #[arg(value_name = "ACCESS-KEY")]
    key: String,
    /// Stop the key, and the temporary keys that were got with it, from the next request on
    #[arg(long)]
    disable: bool,
    /// Let it work again
    #[arg(long, conflicts_with = "disable")]
    enable: bool,
    /// JSON file with a policy that limits the key, in place of any that does
    #[arg(long, value_name = "FILE")]
    policy: Option<PathBuf>,
    /// Remove the policy that limits it
    #[arg(long, conflicts_with = "policy")]
    no_policy: bool,
    #[command(flatten)]
    owner: Owner,
    #[command(flatten)]
    dry: DryRun,
}

/// Arguments of `admin key rm`.
#[derive(Args, Debug)]
pub(crate) struct RmArgs {
    /// Access keys to remove
    #[arg(required = true, value_name = "ACCESS-KEY")]
    keys: Vec<String>,
    #[command(flatten)]
    owner: Owner,
    #[command(flatten)]
    dry: DryRun,
}

impl OutputRecord for NewKeyRecord {
    const KIND: &'static str = "new_key";
    const COLUMNS: &'static str = "ACCESS-KEY, SECRET-KEY, NAME";

    fn cells(&self, _exact: bool) -> Vec<String> {
        vec![self.access_key.clone(), secret_cell(self.secret_key.as_deref()), printable(&self.name)]
    }
}

impl NewKey for NewKeyRecord {
    fn take_secret(&mut self) -> (&str, Option<String>) {
        (&self.access_key, self.secret_key.take())
    }
}

impl OutputRecord for KeyRecord {
    const KIND: &'static str = "key";
    const COLUMNS: &'static str = "ACCESS-KEY, CREATED, EXPIRES, TENANT, CLUSTER, GRANTS, NAME";

    fn cells(&self, _exact: bool) -> Vec<String> {
        vec![
            self.access_key.clone(),
            self.created.clone(),
            self.expires.clone().unwrap_or_else(|| "never".to_owned()),
            self.tenant.to_string(),
            if self.cluster_admin { "admin".to_owned() } else { "-".to_owned() },
            printable(&rights_in_words(self).join(" ")),
            printable(&self.name),
        ]
    }
}

/// The grants of a key, with a word for whatever else sets it apart. The columns of keys are fixed, so they share one.
pub(crate) fn rights_in_words(key: &KeyRecord) -> Vec<String> {
    let word = |is: bool, word: &str| is.then(|| word.to_owned());
    let before = [word(!key.enabled, "disabled"), key.user.as_ref().map(|user| format!("user:{user}"))];
    let after = [word(key.iam, "iam"), word(key.limited, "limited")];
    before.into_iter().flatten().chain(key.grants.clone()).chain(after.into_iter().flatten()).collect()
}

/// Runs a verb of `admin key`.
pub(super) async fn run(session: &CommandContext, verb: KeyVerb) -> Result<Tally, Failure> {
    match verb {
        KeyVerb::Create(args) => create(session, args).await,
        KeyVerb::Ls(owner) => show(session, owner).await,
        KeyVerb::Set(args) => set(session, args).await,
        KeyVerb::Rm(args) => remove(session, args).await,
    }
}

async fn create(session: &CommandContext, args: CreateArgs) -> Result<Tally, Failure> {
    let given = args.import.map(|path| Credential::File(path).load()).transpose()?.flatten();
    let policy = read_policy(session, args.policy.as_deref(), PolicyKind::Identity).await?;
    let everything = || vec![Grant { bucket: None, prefix: String::new(), rights: Rights::ALL }];
    let grants = if args.grant.is_empty() && args.user.is_none() { everything() } else { args.grant };
    let client = session.clients.current().await?;
    let account = tenant_of(&client, args.account.as_deref()).await?;
    let (access_key, secret_key) = given.unzip();
    let has_user = args.user.is_some();
    let request = CreateKey {
        name: args.name,
        access_key,
        secret_key,
        cluster_admin: args.admin,
        grants,
        tenant: args.tenant.or(account.map(|tenant| tenant.0)),
        expires_ms: args.days.map(|days| SystemClock::new().wall_ms() + u64::from(days) * DAY_MS),
        iam: args.iam,
        user: args.user,
        policy,
    };
    hand_over(session, args.out.as_deref(), request.run(&client)).await.map_err(|failure| match failure.exit {
        Exit::Denied if !has_user => failure
            .advise("only administrators of the cluster make keys without a user; for a user's key give --user NAME"),
        _ => failure,
    })
}

async fn show(session: &CommandContext, Owner { user, account }: Owner) -> Result<Tally, Failure> {
    let (client, limit) = (session.clients.current().await?, PageLimit::UNLIMITED);
    let page = match user {
        Some(name) => ListUserKeys { account, name, limit, cursor: None }.run(&client).await?,
        None => ListKeys { limit, cursor: None }.run(&client).await?,
    };
    list(session, page.keys)
}

async fn set(session: &CommandContext, args: SetArgs) -> Result<Tally, Failure> {
    let policy = read_policy(session, args.policy.as_deref(), PolicyKind::Identity).await?;
    let policy = policy.or_else(|| args.no_policy.then(String::new));
    let enabled = (args.enable || args.disable).then_some(args.enable);
    if enabled.is_none() && policy.is_none() {
        return Err(Failure::new(Exit::Usage, "give --disable, --enable, --policy or --no-policy"));
    }
    let (client, access_key) = (session.clients.current().await?, args.key.clone());
    if let Owner { user: Some(name), account } = args.owner {
        PatchUserKey { account, name, access_key, enabled, policy }.run(&client).await?;
    } else {
        PatchKey { access_key, enabled, policy }.run(&client).await?;
    }
    done(session, "key_set", &args.key)
}

async fn remove(session: &CommandContext, args: RmArgs) -> Result<Tally, Failure> {
    let client = session.clients.current().await?;
    let (client, owner) = (&client, &args.owner);
    each(session, stream::iter(args.keys.into_iter().map(Ok)), |access: String| async move {
        let (account, access_key) = (owner.account.clone(), access.clone());
        let deleted = match owner.user.clone() {
            Some(name) => DeleteUserKey { account, name, access_key }.run(client).await,
            None => DeleteKey { access_key }.run(client).await,
        };
        deleted.at(&access)?;
        done(session, "key_rm", &access)?;
        Ok(ItemOutcome::Done(0))
    })
    .await
}
