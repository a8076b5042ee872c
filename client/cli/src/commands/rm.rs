//! `rm`: remove files.

use super::reading::current;
use super::records::{ActionRecord, address};
use super::selection::{Selection, SelectionArgs};
use super::sources::{Source, SourceFile};
use crate::address::Remote;
use crate::context::{CommandContext, DryRun};
use crate::failure::{AtPath as _, Exit, Failure};
use crate::filter::{Filter, FilterArgs};
use crate::transfer::{ItemOutcome, Tally};
use cairn_client::{Client, Error};
use cairn_common::file::Condition;
use cairn_common::limits::LIST_MAX_KEYS;
use cairn_common::name::Key;
use cairn_common::version::Versioning;
use cairn_common::wire::command::DeleteOutcome;
use cairn_common::wire::master::ListVersions;
use clap::Args;
use futures::{StreamExt as _, TryStreamExt as _};
use std::collections::BTreeSet;

/// Arguments of `rm`.
#[derive(Args, Debug)]
pub(crate) struct RmArgs {
    /// Files, or with -r directories
    #[arg(required = true, value_name = "ADDRESS")]
    addresses: Vec<String>,
    /// Include directories and everything below them
    #[arg(short, long)]
    recursive: bool,
    /// Ignore files that do not exist
    #[arg(short, long)]
    force: bool,
    /// Confirm removing everything in a bucket
    #[arg(long)]
    yes: bool,
    /// Delete permanently, including history and noncurrent versions. This cannot be undone. The space is freed an hour
    /// later, when no read can still be in progress. Requires the admin right on the bucket
    #[arg(long)]
    now: bool,
    #[command(flatten)]
    selection: SelectionArgs,
    #[command(flatten)]
    filter: FilterArgs,
    #[command(flatten)]
    dry: DryRun,
}

/// Runs `rm`.
pub(crate) async fn run(session: &CommandContext, args: RmArgs) -> Result<Tally, Failure> {
    let filter = args.filter.build(session)?;
    let mut tally = Tally::default();
    for text in &args.addresses {
        match address_of(session, &args, &filter, text).await {
            Ok(removed) => tally.add(removed),
            Err(failure) => tally.tell(session, failure)?,
        }
    }
    Ok(tally)
}

async fn address_of(session: &CommandContext, args: &RmArgs, filter: &Filter, text: &str) -> Result<Tally, Failure> {
    let given = Remote::parse(text)?;
    let client = session.clients.of(&given).await?;
    let source = Source::new(session, &client, given.clone(), args.recursive).await?;
    let remote = source.at.clone();
    let selection = args.selection.resolve(&client).await?;
    // Below a pattern only what it matches is meant, and with a selection only what that takes.
    let forgets = args.now && args.recursive && remote == given && selection.is_none();
    if source.descends() && remote.is_bucket() && !args.yes && !session.dry_run {
        let usage = client.bucket(&remote.bucket).await.at(&remote)?.usage.visible();
        let all = usage.map_or_else(|| "all".to_owned(), |usage| format!("all {}", usage.files));
        let failure = Failure::new(Exit::Usage, format!("this may remove {all} files of the bucket")).at(&remote);
        return Err(failure.advise("if that is meant: --yes; to see what it would remove: -n"));
    }
    if source.descends() {
        super::switched::note(session, &client, &remote).await?;
    }
    let files = source.files(client.clone(), filter.clone());
    let files = files.try_filter_map(|file| selected(&client, selection, file)).boxed();
    let mut batches = files.chunks(LIST_MAX_KEYS as usize);
    let (mut tally, mut is_first) = (Tally::default(), true);
    while let Some(batch) = batches.next().await {
        let mut files = Vec::with_capacity(batch.len());
        for file in batch {
            match file {
                Ok(file) => files.push(file),
                Err(failure) if failure.exit == Exit::NotFound && (args.force || forgets) => {
                    tally.count(session, ItemOutcome::Skipped);
                }
                Err(failure) => tally.tell(session, failure)?,
            }
        }
        if !files.is_empty() {
            let removed = remove(session, args, &client, &remote, files, &mut tally).await;
            removed
                .map_err(|failure| if is_first { failure } else { partly_done(failure, "some files are removed") })?;
            is_first = session.dry_run;
        }
    }
    if forgets && !session.dry_run {
        let forgotten = forget_removed(&client, &remote, filter).await.at(&remote);
        forgotten.map_err(|failure| partly_done(failure, "the files are removed, but not all of their history"))?;
    }
    Ok(tally)
}

/// The file, if the selection takes it.
async fn selected(
    client: &Client,
    selection: Option<Selection>,
    file: SourceFile,
) -> Result<Option<SourceFile>, Failure> {
    let Some(selection) = selection else { return Ok(Some(file)) };
    let (length, stamp) = match file.length.zip(file.stamp) {
        Some(listed) => listed,
        None => match current(client, &file.path).await {
            Ok(info) => (info.length, info.stamp),
            Err(failure) if failure.exit == Exit::NotFound => return Err(failure.advise("for a directory: -r")),
            Err(failure) => return Err(failure),
        },
    };
    Ok(selection.takes(length, stamp).then_some(SourceFile { length: Some(length), stamp: Some(stamp), ..file }))
}

/// A failure after earlier requests have changed something. The usual advice is about the one that failed, and says that nothing has.
fn partly_done(failure: Failure, done: &str) -> Failure {
    match failure.exit {
        Exit::Network => failure.advise(format!("{done}: repeat the command, and look at cairn admin status")),
        _ => failure,
    }
}

/// Purges what was removed earlier below a directory: its versions and its history.
async fn forget_removed(client: &Client, folder: &Remote, filter: &Filter) -> Result<(), Error> {
    let (bucket, prefix) = (&folder.bucket, folder.prefix());
    let wanted = |keys: BTreeSet<String>| -> Vec<Key> {
        let names =
            keys.into_iter().filter(|key| key.strip_prefix(prefix.as_str()).is_some_and(|name| filter.takes(name)));
        names.filter_map(|key| Key::new(key).ok()).collect()
    };
    if client.bucket(bucket).await?.settings.versioning != Versioning::Off {
        let mut after = None;
        loop {
            let (prefix, limit) = (prefix.clone(), LIST_MAX_KEYS);
            let request = ListVersions { bucket: bucket.clone(), prefix, delimiter: None, after: after.take(), limit };
            let page = client.list_versions(request).await?;
            let Some(last) = page.versions.last() else { break };
            after = Some((last.key.to_string(), None));
            let keys = wanted(page.versions.iter().map(|version| version.key.to_string()).collect());
            if !keys.is_empty() {
                client.delete_now(bucket, keys).await?;
            }
            if page.next.is_none() {
                break;
            }
        }
    }
    let mut before = None;
    loop {
        let page = client.changes(bucket, &prefix, before.take(), LIST_MAX_KEYS).await?;
        let keys = wanted(page.changes.iter().map(|change| change.key.to_string()).collect());
        if !keys.is_empty() {
            client.purge_all(bucket, keys).await?;
        }
        before = page.next;
        if before.is_none() {
            return Ok(());
        }
    }
}

/// A file that has replaced a selected one since the listing may not be selected.
fn not_replaced(file: &SourceFile) -> Condition {
    Condition { unmodified_since_ms: file.stamp.map(|stamp| stamp.ms()), ..Condition::default() }
}

async fn remove(
    session: &CommandContext,
    args: &RmArgs,
    client: &Client,
    remote: &Remote,
    files: Vec<SourceFile>,
    tally: &mut Tally,
) -> Result<(), Failure> {
    let is_selected = args.selection != SelectionArgs::default();
    let results = if args.now && !is_selected {
        let keys = files.iter().map(|file| file.path.key.clone()).collect();
        client.delete_now(&remote.bucket, keys).await.at(remote)?
    } else if args.now {
        let listed = |file: &SourceFile| (file.path.key.clone(), file.stamp.expect("it was selected by its stamp"));
        client.delete_unchanged_now(&remote.bucket, files.iter().map(listed).collect()).await.at(remote)?
    } else {
        let condition = |file| if is_selected { not_replaced(file) } else { Condition::default() };
        let keys = files.iter().map(|file| (file.path.key.clone(), condition(file))).collect();
        client.delete(&remote.bucket, keys).await.at(remote)?
    };
    for (file, result) in files.into_iter().zip(results) {
        let path = address(remote.profile.as_deref(), &file.path);
        match result {
            DeleteOutcome::Removed | DeleteOutcome::Marked(_) | DeleteOutcome::MarkRemoved => {
                ActionRecord { size: file.length, ..ActionRecord::of("rm", path) }.print(session)?;
                tally.count(session, ItemOutcome::Done(file.length.unwrap_or(0)));
            }
            // Below a directory, another client was faster; an explicit name must exist.
            DeleteOutcome::Absent if args.force || args.recursive => tally.count(session, ItemOutcome::Skipped),
            // What the history kept of it has gone.
            DeleteOutcome::Absent if args.now => {
                session.out.note(&format!("{path} did not exist; its history is no longer kept"));
                tally.count(session, ItemOutcome::Done(0));
            }
            DeleteOutcome::Absent => {
                let failure = Failure::new(Exit::NotFound, "there is no such file").at(path);
                tally.tell(session, failure.advise("for a directory: -r"))?;
            }
            DeleteOutcome::Locked => {
                tally.tell(session, Failure::new(Exit::Denied, "it is locked").at(path))?;
            }
            DeleteOutcome::ConditionFailed => {
                tally.tell(session, Failure::new(Exit::Conflict, "it was changed meanwhile").at(path))?;
            }
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use cairn_common::wire::master::MasterError;

    #[test]
    fn a_failure_after_removals_does_not_say_that_nothing_was_changed() {
        let told = partly_done(MasterError::Overloaded.into(), "some files are removed").to_string();
        assert!(told.contains("some files are removed") && !told.contains("nothing"), "{told}");
    }
}
