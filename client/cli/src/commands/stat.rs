//! `stat`: everything known about files and buckets.

use super::reading::{current, folder_hint};
use super::records::{BucketRecord, FileRecord, explain_hidden};
use crate::address::Remote;
use crate::context::CommandContext;
use crate::failure::{AtPath as _, Failure};
use crate::transfer::{ItemOutcome, Tally, each};
use clap::Args;
use futures::stream;

/// Arguments of `stat`.
#[derive(Args, Debug)]
pub(crate) struct StatArgs {
    /// Files or buckets
    #[arg(required = true, value_name = "ADDRESS")]
    addresses: Vec<String>,
}

/// Runs `stat`.
pub(crate) async fn run(session: &CommandContext, args: StatArgs) -> Result<Tally, Failure> {
    let addresses = stream::iter(args.addresses.into_iter().map(|text| Remote::parse(&text)));
    each(session, addresses, |remote| async move {
        let client = session.clients.of(&remote).await?;
        if remote.is_bucket() {
            let info = client.bucket(&remote.bucket).await.at(&remote)?;
            let bytes = info.usage.bytes;
            let record = BucketRecord::from(info);
            session.out.facts(&record)?;
            explain_hidden(session, record.usage_hidden);
            return Ok(ItemOutcome::Done(bytes));
        }
        let info = current(&client, &remote.file()?).await.map_err(|failure| folder_hint(failure, &remote))?;
        let (bytes, is_damaged) = (info.length, info.damaged);
        session.out.facts(&FileRecord::new(remote.to_string(), info))?;
        if is_damaged {
            session.out.note(&format!("{remote} is damaged: cairn where shows which of its bytes are lost"));
        }
        Ok(ItemOutcome::Done(bytes))
    })
    .await
}
