//! `find`: files by name, size and age, one a line.

use super::records::{ListedRecord, address};
use super::sources::must_be_folder;
use crate::address::Remote;
use crate::context::CommandContext;
use crate::failure::{AtPath as _, Failure};
use crate::filter::FilterArgs;
use crate::listing;
use crate::transfer::{ItemOutcome, Tally};
use crate::units::{parse_age, parse_size};
use crate::wildcards::Wildcards;
use cairn_common::name::FilePath;
use cairn_common::seam::{Clock as _, SystemClock};
use cairn_common::wire::master::ListedFile;
use clap::Args;
use futures::TryStreamExt as _;
use std::time::Duration;

/// Arguments of `find`.
#[derive(Args, Debug)]
pub(crate) struct FindArgs {
    /// Buckets or directories
    #[arg(required = true, value_name = "ADDRESS")]
    addresses: Vec<String>,
    /// Minimum size, such as 10M
    #[arg(long, value_name = "SIZE", value_parser = parse_size)]
    larger: Option<u64>,
    /// Maximum size
    #[arg(long, value_name = "SIZE", value_parser = parse_size)]
    smaller: Option<u64>,
    /// Maximum age, such as 7d or 12h
    #[arg(long, value_name = "AGE", value_parser = parse_age)]
    newer: Option<Duration>,
    /// Minimum age
    #[arg(long, value_name = "AGE", value_parser = parse_age)]
    older: Option<Duration>,
    #[command(flatten)]
    filter: FilterArgs,
}

impl FindArgs {
    fn takes(&self, file: &ListedFile, now_ms: u64) -> bool {
        let age = Duration::from_millis(now_ms.saturating_sub(file.stamp.ms()));
        self.larger.is_none_or(|size| file.length >= size)
            && self.smaller.is_none_or(|size| file.length <= size)
            && self.newer.is_none_or(|within| age <= within)
            && self.older.is_none_or(|before| age >= before)
    }
}

/// Runs `find`. Nothing found is no failure, but an address with nothing below it is.
pub(crate) async fn run(session: &CommandContext, args: FindArgs) -> Result<Tally, Failure> {
    let filter = args.filter.build(session)?;
    let now_ms = SystemClock::new().wall_ms();
    let mut tally = Tally::default();
    for text in &args.addresses {
        let given = Remote::parse(text)?;
        let client = session.clients.of(&given).await?;
        let (remote, wildcards) = Wildcards::of(session, &client, &given).await?;
        let folder = remote.prefix();
        let prefix = format!("{folder}{}", wildcards.as_ref().map_or("", Wildcards::start));
        if wildcards.is_none() {
            must_be_folder(&client, &remote, "to look at one file: cairn stat").await?;
        }
        let mut files = std::pin::pin!(listing::files(client, remote.bucket.clone(), prefix));
        while let Some(file) = files.try_next().await.at(&given)? {
            let name = &file.key.as_str()[folder.len()..];
            let is_meant = wildcards.as_ref().is_none_or(|wildcards| wildcards.take(name, true));
            if is_meant && filter.takes(name) && args.takes(&file, now_ms) {
                let path = FilePath { bucket: remote.bucket.clone(), key: file.key.clone() };
                tally.count(ItemOutcome::Done(file.length));
                session.out.record(&ListedRecord::new(address(remote.profile.as_deref(), &path), file))?;
            }
        }
    }
    Ok(tally)
}
