//! `du`: counts files and bytes. Bucket totals are known immediately; directories are listed.

use super::records::{count_cell, explain_hidden};
use super::sources::{Source, SourceFile};
use crate::address::Remote;
use crate::context::CommandContext;
use crate::failure::{AtPath as _, Failure};
use crate::filter::FilterArgs;
use crate::output::OutputRecord;
use crate::transfer::{ItemOutcome, Tally, each};
use crate::units::{printable, size};
use clap::Args;
use futures::{TryStreamExt as _, stream};
use serde::Serialize;

/// Arguments of `du`.
#[derive(Args, Debug)]
pub(crate) struct DuArgs {
    /// Buckets or directories; if omitted, all buckets
    #[arg(value_name = "ADDRESS")]
    addresses: Vec<String>,
    #[command(flatten)]
    filter: FilterArgs,
}

#[derive(Serialize)]
struct UsageRecord {
    path: String,
    /// Whether this key is not shown the counts: then both are 0.
    usage_hidden: bool,
    files: u64,
    bytes: u64,
}

impl OutputRecord for UsageRecord {
    const KIND: &'static str = "usage";
    const COLUMNS: &'static str = ">FILES, >SIZE, PATH";

    fn cells(&self, exact: bool) -> Vec<String> {
        let [files, bytes] =
            [self.files.to_string(), size(self.bytes, exact)].map(|cell| count_cell(self.usage_hidden, cell));
        vec![files, bytes, printable(&self.path)]
    }
}

/// Runs `du`.
pub(crate) async fn run(session: &CommandContext, args: DuArgs) -> Result<Tally, Failure> {
    let filter = args.filter.build(session)?;
    if args.addresses.is_empty() {
        let (mut tally, mut hidden) = (Tally::default(), false);
        for info in session.clients.current().await?.buckets().await? {
            let (path, usage_hidden) = (format!("cairn://{}", info.name), info.usage.visible().is_none());
            let (files, bytes) = (info.usage.files, info.usage.bytes);
            session.out.record(&UsageRecord { path, usage_hidden, files, bytes })?;
            tally.count(session, ItemOutcome::Done(bytes));
            hidden |= usage_hidden;
        }
        explain_hidden(session, hidden);
        return Ok(tally);
    }
    let addresses = stream::iter(args.addresses.into_iter().map(|text| Remote::parse(&text)));
    let filter = &filter;
    each(session, addresses, |remote| async move {
        let client = session.clients.of(&remote).await?;
        let whole = if remote.is_bucket() && filter.is_empty() {
            client.bucket(&remote.bucket).await.at(&remote)?.usage.visible().map(|usage| (usage.files, usage.bytes))
        } else {
            None
        };
        let (files, bytes) = if let Some(usage) = whole {
            usage
        } else {
            let files = Source::new(session, &client, remote.clone(), true).await?.files(client, filter.clone());
            let sum =
                |(files, bytes), file: SourceFile| async move { Ok((files + 1, bytes + file.length.unwrap_or(0))) };
            files.try_fold((0, 0), sum).await?
        };
        session.out.record(&UsageRecord { path: remote.to_string(), usage_hidden: false, files, bytes })?;
        Ok(ItemOutcome::Done(bytes))
    })
    .await
}
