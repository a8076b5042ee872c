//! `find`: files by name, size and age, one a line.

use super::records::{ListedRecord, address};
use super::selection::SelectionArgs;
use super::sources::must_be_folder;
use crate::address::Remote;
use crate::context::CommandContext;
use crate::failure::{AtPath as _, Failure};
use crate::filter::FilterArgs;
use crate::listing;
use crate::transfer::{ItemOutcome, Tally};
use crate::wildcards::Wildcards;
use cairn_common::name::FilePath;
use clap::Args;
use futures::TryStreamExt as _;

/// Arguments of `find`.
#[derive(Args, Debug)]
pub(crate) struct FindArgs {
    /// Buckets or directories
    #[arg(required = true, value_name = "ADDRESS")]
    addresses: Vec<String>,
    #[command(flatten)]
    selection: SelectionArgs,
    #[command(flatten)]
    filter: FilterArgs,
}

/// Runs `find`. Nothing found is no failure, but an address with nothing below it is.
pub(crate) async fn run(session: &CommandContext, args: FindArgs) -> Result<Tally, Failure> {
    let filter = args.filter.build(session)?;
    let mut tally = Tally::default();
    for text in &args.addresses {
        let given = Remote::parse(text)?;
        let client = session.clients.of(&given).await?;
        let (remote, wildcards) = Wildcards::of(session, &client, &given).await?;
        let selection = args.selection.resolve(&client).await?;
        let folder = remote.prefix();
        let prefix = format!("{folder}{}", wildcards.as_ref().map_or("", Wildcards::start));
        if wildcards.is_none() {
            must_be_folder(&client, &remote, "to look at one file: cairn stat").await?;
        }
        let mut files = std::pin::pin!(listing::files(client, remote.bucket.clone(), prefix));
        while let Some(file) = files.try_next().await.at(&given)? {
            let name = &file.key.as_str()[folder.len()..];
            let is_meant = wildcards.as_ref().is_none_or(|wildcards| wildcards.take(name, true));
            if is_meant && filter.takes(name) && selection.is_none_or(|it| it.takes(file.length, file.stamp)) {
                let path = FilePath { bucket: remote.bucket.clone(), key: file.key.clone() };
                tally.count(session, ItemOutcome::Done(file.length));
                session.out.record(&ListedRecord::new(address(remote.profile.as_deref(), &path), file))?;
            }
        }
    }
    Ok(tally)
}
