//! `admin webhook`: where buckets can have events sent. Users name a webhook in the notifications of their buckets, and never an address.

use super::done;
use crate::context::{CommandContext, DryRun};
use crate::failure::Failure;
use crate::output::OutputRecord;
use crate::transfer::{Tally, list};
use crate::units::printable;
use cairn_admin::Operation as _;
use cairn_admin::webhooks::{DeleteWebhook, ListWebhooks, PutWebhook, WebhookRecord};
use cairn_common::name::WebhookName;
use clap::{Args, Subcommand};
use std::path::{Path, PathBuf};

/// Verbs of `admin webhook`.
#[derive(Subcommand, Debug)]
pub(crate) enum WebhookVerb {
    /// Create or change a webhook; omitted settings stay unchanged
    Set(SetArgs),
    /// List the webhooks, without their tokens
    Ls,
    /// Remove a webhook that no bucket notification uses
    #[command(visible_alias = "remove")]
    Rm(RmArgs),
}

/// Arguments of `admin webhook set`.
#[derive(Args, Debug)]
pub(crate) struct SetArgs {
    /// Name of the webhook: letters, digits, - and _
    name: WebhookName,
    /// URL to which the leader sends events with POST: https://… or http://…
    #[arg(value_name = "URL")]
    url: String,
    /// File with a token to send as `Authorization: Bearer` [default: the one that it has, on the same server]
    #[arg(long, value_name = "FILE")]
    token_file: Option<PathBuf>,
    /// Stop sending a token
    #[arg(long, conflicts_with = "token_file")]
    no_token: bool,
    /// Number of a tenant whose buckets may send events to the webhook, in addition to tenants that have a cluster
    /// administrator; may be repeated [default: those that it has]
    #[arg(long = "tenant", value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    tenants: Vec<u32>,
    /// Remove all tenants that were allowed with --tenant
    #[arg(long, conflicts_with = "tenants")]
    no_tenant: bool,
    #[command(flatten)]
    dry: DryRun,
}

/// Arguments of `admin webhook rm`.
#[derive(Args, Debug)]
pub(crate) struct RmArgs {
    /// Name of the webhook
    name: WebhookName,
    #[command(flatten)]
    dry: DryRun,
}

impl OutputRecord for WebhookRecord {
    const KIND: &'static str = "webhook";
    const COLUMNS: &'static str = "NAME, >BUCKETS, TOKEN, ARN, URL";

    fn cells(&self, _exact: bool) -> Vec<String> {
        let token = if self.token { "yes" } else { "-" };
        vec![self.name.clone(), self.buckets.to_string(), token.to_owned(), self.arn.clone(), printable(&self.url)]
    }
}

/// Runs a verb of `admin webhook`.
pub(super) async fn run(session: &CommandContext, verb: WebhookVerb) -> Result<Tally, Failure> {
    match verb {
        WebhookVerb::Set(args) => set(session, args).await,
        WebhookVerb::Ls => show(session).await,
        WebhookVerb::Rm(args) => remove(session, args).await,
    }
}

async fn set(session: &CommandContext, args: SetArgs) -> Result<Tally, Failure> {
    let token = args.token_file.as_deref().map(read_token).transpose()?;
    let request = PutWebhook {
        webhook: args.name.clone(),
        url: args.url,
        token: if args.no_token { Some(None) } else { token.map(Some) },
        tenants: (args.no_tenant || !args.tenants.is_empty()).then_some(args.tenants),
    };
    request.check()?;
    request.run(&session.clients.current().await?).await?;
    done(session, "webhook_set", args.name.as_str())
}

fn read_token(path: &Path) -> Result<String, Failure> {
    let text = cairn_common::text::read_text(path).map_err(|error| Failure::local(path, "read the token", &error))?;
    Ok(text.trim_end().to_owned())
}

async fn show(session: &CommandContext) -> Result<Tally, Failure> {
    let webhooks = ListWebhooks.run(&session.clients.current().await?).await?.webhooks.into_iter();
    list(session, webhooks.map(|webhook| WebhookRecord { url: webhook.stored_url.clone(), ..webhook }))
}

async fn remove(session: &CommandContext, args: RmArgs) -> Result<Tally, Failure> {
    DeleteWebhook { webhook: args.name.clone() }.run(&session.clients.current().await?).await?;
    done(session, "webhook_rm", args.name.as_str())
}
