//! `log`: the changes in a bucket, as far back as its history reaches.

use super::records::address;
use super::sources::must_be_folder;
use crate::address::Remote;
use crate::context::CommandContext;
use crate::failure::{AtPath as _, Exit, Failure};
use crate::output::OutputRecord;
use crate::transfer::{ItemOutcome, Tally};
use crate::units::{exact_moment, printable, size};
use cairn_common::limits::LIST_MAX_KEYS;
use cairn_common::name::FilePath;
use cairn_common::wire::master::FileEvent;
use clap::Args;
use serde::Serialize;

/// Arguments of `log`.
#[derive(Args, Debug)]
pub(crate) struct LogArgs {
    /// A bucket, a directory or a file
    #[arg(value_name = "ADDRESS")]
    address: String,
    /// Number of changes to show, newest first; 0: all
    #[arg(short = 'l', long, value_name = "N", default_value_t = 20)]
    limit: u64,
}

/// A change, as `log` and `watch` show it.
#[derive(Serialize)]
pub(super) struct ChangeRecord {
    /// To the millisecond: `--at` this time shows what there was before.
    time: String,
    /// `made`, `replaced` or `removed`.
    change: &'static str,
    path: String,
    /// The event, as S3 names it.
    event: &'static str,
    /// The number of the commit: `--at` it shows what there was afterwards.
    version: u64,
    size_before: Option<u64>,
    size: Option<u64>,
    #[serde(skip)]
    key: String,
}

impl ChangeRecord {
    pub(super) fn new(remote: &Remote, change: FileEvent) -> ChangeRecord {
        let FileEvent { stamp, key, cause, before, after, .. } = change;
        let path = FilePath { bucket: remote.bucket.clone(), key };
        ChangeRecord {
            time: exact_moment(stamp.ms()),
            change: match (before, after) {
                (None, _) => "made",
                (Some(_), Some(_)) => "replaced",
                (Some(_), None) => "removed",
            },
            event: cause.event(),
            version: stamp.0,
            size_before: before.map(|(length, _)| length),
            size: after.map(|(length, _)| length),
            key: path.key.to_string(),
            path: address(remote.profile.as_deref(), &path),
        }
    }
}

impl OutputRecord for ChangeRecord {
    const KIND: &'static str = "change";
    const COLUMNS: &'static str = "TIME, CHANGE, >SIZE, KEY";

    fn cells(&self, exact: bool) -> Vec<String> {
        let bytes = self.size.or(self.size_before).map_or_else(|| "-".to_owned(), |bytes| size(bytes, exact));
        vec![self.time.clone(), self.change.to_owned(), bytes, printable(&self.key)]
    }
}

/// Runs `log`.
pub(crate) async fn run(session: &CommandContext, args: LogArgs) -> Result<Tally, Failure> {
    let remote = Remote::parse(&args.address)?;
    let client = session.clients.of(&remote).await?;
    let (below, mut before, mut tally) = (remote.prefix(), None, Tally::default());
    let mut left = if args.limit == 0 { u64::MAX } else { args.limit };
    loop {
        let limit = u32::try_from(left).map_or(LIST_MAX_KEYS, |left| left.min(LIST_MAX_KEYS));
        let page = client.changes(&remote.bucket, &remote.key, before, limit).await;
        let page = page.at(&remote)?;
        for change in page.changes {
            if left > 0 && (change.key.as_str() == remote.key || change.key.as_str().starts_with(&below)) {
                session.out.record(&ChangeRecord::new(&remote, change))?;
                tally.count(session, ItemOutcome::Done(0));
                left -= 1;
            }
        }
        before = page.next.filter(|_| left > 0);
        if before.is_some() {
            continue;
        }
        // An existing file may have no changes in the retained history.
        if tally.is_nothing()
            && let Err(failure) = must_be_folder(&client, &remote, "").await
            && failure.exit != Exit::Usage
        {
            return Err(failure);
        }
        return Ok(tally);
    }
}
