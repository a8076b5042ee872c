//! `shares`: links that the cluster stores, so that they can be listed and revoked.

use super::console::api_address;
use super::records::ActionRecord;
use crate::address::Remote;
use crate::context::{CommandContext, DryRun};
use crate::failure::{AtPath as _, Failure};
use crate::output::OutputRecord;
use crate::transfer::{Tally, list};
use crate::units::{parse_age, printable};
use cairn_admin::Operation as _;
use cairn_admin::shares::{CreateShare, ListShares, RevokeShare, ShareRecord};
use clap::{Args, Subcommand};
use serde::Serialize;
use std::time::Duration;

/// Verbs of `shares`.
#[derive(Subcommand, Debug)]
pub(crate) enum SharesVerb {
    /// Create a link to a file, or to a directory as a ZIP archive; it is shown only this once
    Create(CreateArgs),
    /// List the shares of the access key
    Ls(LsArgs),
    /// Revoke a share
    Rm(RmArgs),
}

/// Arguments of `shares create`.
#[derive(Args, Debug)]
pub(crate) struct CreateArgs {
    /// A file, a directory with a slash at its end, or a bucket
    #[arg(value_name = "ADDRESS")]
    address: String,
    /// How long the link works, at most ten years
    #[arg(short, long, value_name = "TIME", value_parser = parse_age, default_value = "7d")]
    expires: Duration,
    /// Share this version of the file, and not whichever is current
    #[arg(long, value_name = "ID")]
    version_id: Option<String>,
    #[command(flatten)]
    dry: DryRun,
}

/// Arguments of `shares ls`.
#[derive(Args, Debug)]
pub(crate) struct LsArgs {
    /// Those of another access key; needs admin rights on the cluster
    #[arg(long, value_name = "ACCESS_KEY")]
    owner: Option<String>,
}

/// Arguments of `shares rm`.
#[derive(Args, Debug)]
pub(crate) struct RmArgs {
    /// Id of the share, as `shares ls` shows it
    #[arg(value_name = "ID")]
    id: String,
    #[command(flatten)]
    dry: DryRun,
}

impl OutputRecord for ShareRecord {
    const KIND: &'static str = "share";
    const COLUMNS: &'static str = "ID, CREATED, EXPIRES, VERSION, ADDRESS";

    fn cells(&self, _exact: bool) -> Vec<String> {
        let name = self.key.as_deref().or(self.prefix.as_deref()).unwrap_or_default();
        let (version, address) = (self.version.as_deref().unwrap_or("-"), format!("cairn://{}/{name}", self.bucket));
        vec![self.id.clone(), self.created.clone(), self.expires.clone(), version.to_owned(), printable(&address)]
    }
}

#[derive(Serialize)]
struct LinkRecord {
    url: String,
    #[serde(flatten)]
    share: ShareRecord,
}

impl OutputRecord for LinkRecord {
    const KIND: &'static str = "new_share";
    const COLUMNS: &'static str = "URL";

    fn cells(&self, _exact: bool) -> Vec<String> {
        vec![self.url.clone()]
    }
}

/// Runs a verb of `shares`.
pub(crate) async fn run(session: &CommandContext, verb: SharesVerb) -> Result<Tally, Failure> {
    match verb {
        SharesVerb::Create(args) => create(session, args).await,
        SharesVerb::Ls(LsArgs { owner }) => {
            list(session, ListShares { owner }.run(&session.clients.current().await?).await?.shares)
        }
        SharesVerb::Rm(RmArgs { id, .. }) => {
            RevokeShare { share: id.clone() }.run(&session.clients.current().await?).await?;
            ActionRecord::of(session.verb, id).print(session).map(|()| Tally::one(0))
        }
    }
}

async fn create(session: &CommandContext, args: CreateArgs) -> Result<Tally, Failure> {
    let remote = Remote::parse(&args.address)?;
    let api = api_address(session, remote.profile.as_deref()).await?;
    let prefix = (remote.is_bucket() || remote.slash).then(|| remote.prefix());
    let key = prefix.is_none().then(|| remote.file()).transpose()?.map(|path| path.key);
    let (bucket, expires_seconds) = (remote.bucket.clone(), Some(args.expires.as_secs()));
    let request = CreateShare { bucket, key, version: args.version_id, prefix, expires_seconds };
    let made = request.run(&session.clients.of(&remote).await?).await.at(&remote)?.record;
    match session.dry_run {
        true => ActionRecord::of(session.verb, &remote).print(session)?,
        false => session.out.line(&LinkRecord { url: format!("{api}{}", made.path), share: made.share })?,
    }
    Ok(Tally::one(0))
}
