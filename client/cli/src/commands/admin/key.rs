//! `admin key`: make, list and remove access keys.

use super::done;
use crate::context::{CommandContext, DryRun};
use crate::failure::{AtPath as _, Failure};
use crate::output::OutputRecord;
use crate::platform;
use crate::profile::{Credential, keep_output_private};
use crate::transfer::{ItemOutcome, Tally, each, list};
use crate::units::printable;
use cairn_admin::Operation as _;
use cairn_admin::grants::parse_grant;
use cairn_admin::keys::{CreateKey, DeleteKey, KeyRecord, ListKeys, NewKeyRecord};
use cairn_admin::operation::PageLimit;
use cairn_common::seam::{Clock as _, SystemClock};
use cairn_common::wire::command::{Grant, Rights};
use clap::{Args, Subcommand};
use futures::stream;
use std::io::Write as _;
use std::path::{Path, PathBuf};

const DAY_MS: u64 = 24 * 60 * 60 * 1000;

/// Verbs of `admin key`.
#[derive(Subcommand, Debug)]
pub(crate) enum KeyVerb {
    /// Create an access key; its secret is shown only once
    Create(CreateArgs),
    /// List the keys, without their secrets
    Ls,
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

/// Arguments of `admin key rm`.
#[derive(Args, Debug)]
pub(crate) struct RmArgs {
    /// Access keys to remove
    #[arg(required = true, value_name = "ACCESS-KEY")]
    keys: Vec<String>,
    #[command(flatten)]
    dry: DryRun,
}

impl OutputRecord for NewKeyRecord {
    const KIND: &'static str = "new_key";
    const COLUMNS: &'static str = "ACCESS-KEY, SECRET-KEY, NAME";

    fn cells(&self, _exact: bool) -> Vec<String> {
        let secret = self.secret_key.clone().unwrap_or_else(|| "in the file".to_owned());
        vec![self.access_key.clone(), secret, printable(&self.name)]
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
            printable(&self.grants.join(" ")),
            printable(&self.name),
        ]
    }
}

/// Runs a verb of `admin key`.
pub(super) async fn run(session: &CommandContext, verb: KeyVerb) -> Result<Tally, Failure> {
    match verb {
        KeyVerb::Create(args) => create(session, args).await,
        KeyVerb::Ls => show(session).await,
        KeyVerb::Rm(args) => remove(session, args).await,
    }
}

async fn create(session: &CommandContext, args: CreateArgs) -> Result<Tally, Failure> {
    let given = args.import.map(|path| Credential::File(path).load()).transpose()?.flatten();
    let everything = || vec![Grant { bucket: None, prefix: String::new(), rights: Rights::ALL }];
    let grants = if args.grant.is_empty() { everything() } else { args.grant };
    let client = session.clients.current().await?;
    let (access_key, secret_key) = given.unzip();
    let request = CreateKey {
        name: args.name,
        access_key,
        secret_key,
        cluster_admin: args.admin,
        grants,
        tenant: args.tenant,
        expires_ms: args.days.map(|days| SystemClock::new().wall_ms() + u64::from(days) * DAY_MS),
    };
    if session.dry_run {
        if let Some(path) = args.out.filter(|path| path.symlink_metadata().is_ok()) {
            return Err(Failure::local(
                &path,
                "make the file",
                &std::io::Error::new(std::io::ErrorKind::AlreadyExists, "File exists"),
            ));
        }
        request.run(&client).await?;
        return Ok(Tally::one(0));
    }
    // Before the key exists: a secret that cannot be written down would be lost.
    let out = args.out.map(|path| private_file(&path).map(|file| (file, path))).transpose()?;
    let created = request.run(&client).await.map(|secret| secret.record);
    let key = match (created, out) {
        (Ok(key), None) => key,
        (Ok(mut key), Some((mut file, path))) => {
            let secret = key.secret_key.take().expect("a new key comes with its secret");
            let written = writeln!(file, "{}\n{secret}", key.access_key).and_then(|()| file.sync_all());
            written.map_err(|error| Failure::local(&path, "write the key", &error))?;
            key
        }
        (Err(error), out) => {
            if let Some((_, path)) = out {
                // It is empty.
                let _ = std::fs::remove_file(path);
            }
            return Err(error.into());
        }
    };
    if key.secret_key.is_some() {
        keep_output_private();
    }
    session.out.facts(&key)?;
    Ok(Tally::one(0))
}

fn private_file(path: &Path) -> Result<std::fs::File, Failure> {
    let mut options = platform::private();
    let opened = options.write(true).create_new(true).open(path);
    opened.map_err(|error| Failure::local(path, "make the file", &error))
}

async fn show(session: &CommandContext) -> Result<Tally, Failure> {
    let client = session.clients.current().await?;
    list(session, ListKeys { limit: PageLimit::UNLIMITED, cursor: None }.run(&client).await?.keys)
}

async fn remove(session: &CommandContext, args: RmArgs) -> Result<Tally, Failure> {
    let client = session.clients.current().await?;
    let client = &client;
    each(session, stream::iter(args.keys.into_iter().map(Ok)), |access: String| async move {
        DeleteKey { access_key: access.clone() }.run(client).await.at(&access)?;
        done(session, "key_rm", &access)?;
        Ok(ItemOutcome::Done(0))
    })
    .await
}
