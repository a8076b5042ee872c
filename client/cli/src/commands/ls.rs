//! `ls`: buckets, or what is in one.

use super::records::{BucketRecord, ListedRecord, address, explain_hidden};
use crate::address::Remote;
use crate::context::CommandContext;
use crate::failure::{Exit, Failure};
use crate::listing;
use crate::output::OutputRecord;
use crate::time_spec::AtArgs;
use crate::transfer::{ItemOutcome, Tally};
use crate::units::printable;
use crate::wildcards::Wildcards;
use cairn_client::Client;
use cairn_common::name::FilePath;
use cairn_common::wire::master::FilesPage;
use clap::Args;
use futures::TryStreamExt as _;
use serde::Serialize;

/// Arguments of `ls`.
#[derive(Args, Debug)]
pub(crate) struct LsArgs {
    /// Buckets, directories or files; if omitted, all buckets
    #[arg(value_name = "ADDRESS")]
    addresses: Vec<String>,
    /// List everything below, not just one directory level
    #[arg(short, long)]
    recursive: bool,
    #[command(flatten)]
    at: AtArgs,
}

#[derive(Serialize)]
struct PrefixRecord {
    path: String,
    #[serde(skip)]
    prefix: String,
}

impl OutputRecord for PrefixRecord {
    const KIND: &'static str = "prefix";
    const COLUMNS: &'static str = "MODIFIED, >SIZE, KEY";

    fn cells(&self, _exact: bool) -> Vec<String> {
        vec!["-".to_owned(), "-".to_owned(), printable(&self.prefix)]
    }
}

/// Runs `ls`.
pub(crate) async fn run(session: &CommandContext, args: LsArgs) -> Result<Tally, Failure> {
    let mut tally = Tally::default();
    if args.addresses.is_empty() {
        let mut hidden = false;
        for info in session.clients.current().await?.buckets().await? {
            tally.count(session, ItemOutcome::Done(info.usage.bytes));
            let record = BucketRecord::from(info);
            hidden |= record.usage_hidden;
            session.out.record(&record)?;
        }
        explain_hidden(session, hidden);
    }
    for text in args.addresses {
        match list(session, &text, args.recursive, &args.at).await {
            Ok(listed) => tally.add(listed),
            Err(failure) => tally.tell(session, failure)?,
        }
    }
    Ok(tally)
}

async fn list(session: &CommandContext, text: &str, recursive: bool, at: &AtArgs) -> Result<Tally, Failure> {
    let given = Remote::parse(text)?;
    let client = at.client(session, &given).await?;
    let (remote, wildcards) = Wildcards::of(session, &client, &given).await?;
    let told = |failure: Failure| failure.at(&given);
    let mut tally = match below(session, &client, &remote, (wildcards.as_ref(), recursive)).await {
        Err(failure) if failure.exit == Exit::Denied => {
            let own = own_folders(&client, &given).await;
            return Err(told(match own.iter().find(|folder| **folder != given.prefix()) {
                Some(folder) => failure.advise(format!("your policies name {}", given.with_key(folder.as_str()))),
                None => failure,
            }));
        }
        listed => listed.map_err(told)?,
    };
    if !remote.is_bucket() && !remote.slash {
        tally.add(itself(session, &client, &remote).await.map_err(told)?);
    }
    if tally.done == 0 && !given.is_bucket() && !own_folders(&client, &given).await.contains(&given.prefix()) {
        return Err(Failure::new(Exit::NotFound, "there is no file and nothing below it").at(&given));
    }
    Ok(tally)
}

/// The folders of a bucket that the policies of the caller's user or role name. They are there for the caller before their first file is.
async fn own_folders(client: &Client, remote: &Remote) -> Vec<String> {
    let places = client.standing().await.map(|(_, places)| places).unwrap_or_default();
    let is_here = |bucket: &Option<String>| bucket.as_deref() == Some(remote.bucket.as_str());
    places
        .into_iter()
        .filter(|(bucket, folder)| is_here(bucket) && !folder.is_empty())
        .map(|(_, folder)| folder)
        .collect()
}

/// What is below the address, or of that what the wildcards match.
async fn below(
    session: &CommandContext,
    client: &Client,
    remote: &Remote,
    (wildcards, recursive): (Option<&Wildcards>, bool),
) -> Result<Tally, Failure> {
    let folder = remote.prefix();
    let by_folder = !recursive && wildcards.is_none_or(Wildcards::is_flat);
    let (prefix, delimiter) = (wildcards.map_or("", Wildcards::start), by_folder.then(|| "/".to_owned()));
    let pages = listing::pages(client.clone(), remote.bucket.clone(), format!("{folder}{prefix}"), delimiter);
    let mut pages = std::pin::pin!(pages);
    let mut tally = Tally::default();
    while let Some(mut page) = pages.try_next().await? {
        if let Some(wildcards) = wildcards {
            let is_meant = |key: &str| wildcards.take(key[folder.len()..].trim_end_matches('/'), recursive);
            page.files.retain(|file| is_meant(file.key.as_str()));
            page.prefixes.retain(|prefix| is_meant(prefix));
        }
        tally.add(show(session, remote, page)?);
    }
    Ok(tally)
}

/// The file of exactly this key: a key can be both a file and a directory.
async fn itself(session: &CommandContext, client: &Client, remote: &Remote) -> Result<Tally, Failure> {
    let key = remote.key.clone();
    let mut pages = std::pin::pin!(listing::pages(client.clone(), remote.bucket.clone(), key, Some("/".to_owned())));
    // In order of keys the file itself comes first of all that start with its key.
    let mut page = match pages.try_next().await {
        Ok(Some(page)) => page,
        // To whoever has only the folder of this name, there is no such file.
        Err(failure) if failure.exit != Exit::Denied => return Err(failure),
        Ok(None) | Err(_) => return Ok(Tally::default()),
    };
    page.prefixes.clear();
    page.files.retain(|file| file.key.as_str() == remote.key);
    show(session, remote, page)
}

/// Prints a page, files and directories together in the order of their names.
fn show(session: &CommandContext, remote: &Remote, page: FilesPage) -> Result<Tally, Failure> {
    let profile = remote.profile.as_deref();
    let mut tally = Tally::default();
    let mut prefixes = page.prefixes.into_iter().peekable();
    let prefix = |prefix: String| {
        session.out.record(&PrefixRecord { path: remote.with_key(prefix.as_str()).to_string(), prefix })
    };
    for file in page.files {
        while let Some(earlier) = prefixes.next_if(|prefix| prefix.as_str() < file.key.as_str()) {
            prefix(earlier)?;
            tally.count(session, ItemOutcome::Done(0));
        }
        let path = FilePath { bucket: remote.bucket.clone(), key: file.key.clone() };
        tally.count(session, ItemOutcome::Done(file.length));
        session.out.record(&ListedRecord::new(address(profile, &path), file))?;
    }
    for last in prefixes {
        prefix(last)?;
        tally.count(session, ItemOutcome::Done(0));
    }
    Ok(tally)
}
