//! `versions`: the versions of a file, or of all in a directory.

use crate::address::Remote;
use crate::context::CommandContext;
use crate::failure::{AtPath as _, Failure};
use crate::output::OutputRecord;
use crate::transfer::{Tally, list};
use crate::units::{printable, size};
use cairn_admin::Operation as _;
use cairn_admin::files::{ListVersions, VersionRecord};
use cairn_admin::operation::PageLimit;
use cairn_common::bucket::covers;
use clap::Args;

/// Arguments of `versions`.
#[derive(Args, Debug)]
pub(crate) struct VersionsArgs {
    /// A file, a directory or a bucket
    #[arg(value_name = "ADDRESS")]
    address: String,
}

impl OutputRecord for VersionRecord {
    const KIND: &'static str = "file_version";
    const COLUMNS: &'static str = "MODIFIED, VERSION, >SIZE, LATEST, KEY";

    fn cells(&self, exact: bool) -> Vec<String> {
        let bytes = self.size.map_or_else(|| "deleted".to_owned(), |bytes| size(bytes, exact));
        let latest = if self.latest { "yes" } else { "no" }.to_owned();
        vec![self.modified.clone(), self.version.clone(), bytes, latest, printable(&self.key)]
    }
}

/// Runs `versions`.
pub(crate) async fn run(session: &CommandContext, args: &VersionsArgs) -> Result<Tally, Failure> {
    let remote = Remote::parse(&args.address)?;
    let (client, mut cursor, mut tally) = (session.clients.of(&remote).await?, None, Tally::default());
    loop {
        let (bucket, prefix) = (remote.bucket.clone(), remote.key.clone());
        let page =
            ListVersions { bucket, prefix, limit: PageLimit::default(), cursor }.run(&client).await.at(&remote)?;
        tally.add(list(session, page.versions.into_iter().filter(|version| covers(&remote.key, &version.key)))?);
        cursor = page.cursor;
        if cursor.is_none() {
            return Ok(tally);
        }
    }
}
