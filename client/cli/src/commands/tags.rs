//! `tags`: the tags of a file.

use super::bucket::label;
use super::records::ActionRecord;
use crate::address::Remote;
use crate::context::{CommandContext, DryRun};
use crate::failure::{AtPath as _, Failure};
use crate::output::OutputRecord;
use crate::transfer::{Tally, list};
use crate::units::printable;
use cairn_admin::Operation as _;
use cairn_admin::files::{GetFileTags, PutFileTags};
use cairn_common::name::FilePath;
use clap::Args;
use serde::Serialize;

/// Arguments of `tags`.
#[derive(Args, Debug)]
pub(crate) struct TagsArgs {
    /// A file
    #[arg(value_name = "ADDRESS")]
    address: String,
    /// Replace all tags of the file with these (may be repeated)
    #[arg(long, value_name = "NAME=VALUE", value_parser = label, conflicts_with = "remove")]
    set: Vec<(String, String)>,
    /// Remove all tags
    #[arg(long)]
    remove: bool,
    /// Of this version, and not of the current one
    #[arg(long, value_name = "ID")]
    version_id: Option<String>,
    #[command(flatten)]
    dry: DryRun,
}

#[derive(Serialize)]
struct TagRecord {
    name: String,
    value: String,
}

impl OutputRecord for TagRecord {
    const KIND: &'static str = "tag";
    const COLUMNS: &'static str = "NAME, VALUE";

    fn cells(&self, _exact: bool) -> Vec<String> {
        vec![printable(&self.name), printable(&self.value)]
    }
}

/// Runs `tags`.
pub(crate) async fn run(session: &CommandContext, args: TagsArgs) -> Result<Tally, Failure> {
    let remote = Remote::parse(&args.address)?;
    let (FilePath { bucket, key }, version) = (remote.file()?, args.version_id);
    let client = session.clients.of(&remote).await?;
    if args.set.is_empty() && !args.remove {
        let found = GetFileTags { bucket, key, version }.run(&client).await.at(&remote)?;
        return list(session, found.tags.into_iter().map(|(name, value)| TagRecord { name, value }));
    }
    PutFileTags { bucket, key, version, tags: args.set.into_iter().collect() }.run(&client).await.at(&remote)?;
    ActionRecord::of(session.verb, &remote).print(session).map(|()| Tally::one(0))
}
