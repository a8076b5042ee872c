//! `import switch` and `import finish`: from the one to the other applications work with Cairn, and gateways fetch what was not copied yet.

use super::mistakes::{self, FINISHED};
use super::settings;
use super::stores::{self, OldStoreArgs};
use crate::address::Remote;
use crate::commands::records::ActionRecord;
use crate::context::{CommandContext, DryRun};
use crate::failure::{AtPath as _, Exit, Failure};
use crate::s3_client::{S3Body, S3Failure, S3FailureAt as _};
use crate::sigv4::RegionArgs;
use crate::transfer::{ItemOutcome, Tally, each};
use cairn_common::bucket::BucketChange;
use cairn_common::import::ImportOptions;
use cairn_common::old_store::OldStore;
use cairn_common::seam::{Clock as _, SystemClock};
use cairn_common::version::Versioning;
use cairn_gateway::import::{Importer, S3Bucket, Setting};
use clap::Args;
use futures::StreamExt as _;
use std::sync::Arc;
use std::time::Duration;

/// After this time all gateways know that a bucket falls back to an old store.
const GATEWAYS_KNOW: Duration = Duration::from_secs(2);
/// Pause between checks whether a large object has arrived.
const FETCHING: Duration = Duration::from_secs(1);
/// Walks over the bucket, if applications still write to the old store.
const WALKS: usize = 4;
/// For so long at least nothing may have changed in the old store.
const QUIET: Duration = Duration::from_secs(3);
/// Header of listings that name only what has to be taken over from the old store.
const PENDING: &str = "x-cairn-pending";

/// Arguments of `import switch`.
#[derive(Args, Debug)]
pub(super) struct SwitchArgs {
    /// The bucket of the old store: http://HOST:PORT/BUCKET[/PREFIX], as gateways reach it. Its key is in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or
    /// in --source-profile, and has to stay until `cairn import finish`
    #[arg(value_name = "URL")]
    source: String,
    /// Bucket that it was copied to; if omitted, the source bucket's name
    #[arg(long, value_name = "BUCKET")]
    to: Option<String>,
    /// Also remove imported objects that are deleted in the old store
    #[arg(long)]
    delete: bool,
    /// Confirm removing more than half of them
    #[arg(long)]
    yes: bool,
    /// Run even though the import was finished: objects that applications have deleted since then reappear
    #[arg(long)]
    again: bool,
    /// What not to import with fetched objects: noncurrent versions (versioning), acl, encryption
    #[arg(long, value_parser = settings::parser(), hide_possible_values = true, value_delimiter = ',', value_name = "SETTING,…")]
    without: Vec<Setting>,
    #[command(flatten)]
    old: OldStoreArgs,
    #[command(flatten)]
    region: RegionArgs,
    #[command(flatten)]
    dry: DryRun,
}

/// Arguments of `import finish`.
#[derive(Args, Debug)]
pub(super) struct FinishArgs {
    /// The destination bucket
    #[arg(value_name = "BUCKET")]
    bucket: String,
    /// Detach the old store without fetching anything
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    region: RegionArgs,
    #[command(flatten)]
    dry: DryRun,
}

pub(super) async fn switch(session: &CommandContext, args: SwitchArgs) -> Result<Tally, Failure> {
    let (endpoint_text, name, prefix) = stores::split(&args.source)?;
    let missing = || Failure::new(Exit::Usage, "it is not said which bucket").at(&args.source);
    let name = name.ok_or_else(|| missing().advise("write http://HOST:PORT/BUCKET"))?;
    let to = Remote::parse_bucket(args.to.as_deref().unwrap_or(name))?;
    let here = here(session, &to, &args.region)?;
    if !args.again {
        mistakes::refuse_finished(&here).await?;
    }
    let client = session.clients.of(&to).await?;
    let [versions, acls, encryption] =
        [Setting::Versioning, Setting::Acl, Setting::Encryption].map(|setting| !args.without.contains(&setting));
    let versions = versions && client.bucket(&to.bucket).await.at(&to)?.settings.versioning == Versioning::Enabled;
    let options = ImportOptions { versions, deletes: args.delete, details: false, acls, encryption };
    let store = stores::for_gateways(&args.old, (endpoint_text, name, prefix), options)?;
    let source = S3Bucket {
        client: Arc::new(stores::old_store(&args.old, endpoint_text)?),
        name: name.to_owned(),
        address: format!("{endpoint_text}/{name}"),
    };
    let advice = "what --delete removes cannot be counted from this machine. If the gateways reach the address: --yes";
    let counts_removals = args.delete && !args.yes;
    match super::reach(&source.client, endpoint_text, advice).await {
        Ok(()) => mistakes::refuse_unreadable(&source, prefix).await?,
        Err(failure) if counts_removals => return Err(failure),
        // It is enough that the gateways do.
        Err(_) => {}
    }
    if counts_removals {
        mistakes::refuse_removing_most(&Importer::new(Arc::new(source), Arc::clone(&here), prefix, options)).await?;
    }
    let (before, _) = client.old_store(&to.bucket).await.at(&to)?;
    client.set_old_store(&to.bucket, Some(store)).await.at(&to)?;
    if !session.dry_run {
        SystemClock::new().sleep(GATEWAYS_KNOW).await;
        if let Err(failure) = pending(&here, Some("1"), None).await {
            // What applications have changed since an earlier switch must not be forgotten.
            if before.is_none() {
                client.set_old_store(&to.bucket, None).await.at(&to)?;
            }
            let advice =
                "the address has to be one that the gateways reach, and the key has to read and list the bucket";
            return Err(failure.at(&to).advise(advice));
        }
        let next = format!("When none uses the old store: cairn import finish {}", to.bucket);
        session.out.note(&format!("applications can use {to} now (cairn s3-config). {next}"));
    }
    ActionRecord::from("import_switch", args.source.clone(), to.to_string(), None).print(session)?;
    Ok(Tally::one(0))
}

pub(super) async fn finish(session: &CommandContext, args: FinishArgs) -> Result<Tally, Failure> {
    let remote = Remote::parse_bucket(&args.bucket)?;
    let client = session.clients.of(&remote).await?;
    let (store, _) = client.old_store(&remote.bucket).await.at(&remote)?;
    if store.as_ref().is_some_and(|store| !store.is_switched()) {
        let advice = format!(
            "wait for them (cairn import status {0} --wait), or end that: cairn import stop {0}",
            remote.bucket
        );
        return Err(Failure::new(Exit::Conflict, "the gateways still copy").at(&remote).advise(advice));
    }
    let tags = client.bucket(&remote.bucket).await.at(&remote)?.settings.tags;
    if store.is_none() && !args.force && tags.get(FINISHED.0).is_none_or(|value| value != FINISHED.1) {
        let message = "it was not switched, so what is left in the old store is not known";
        let advice = "first: cairn import switch URL. Or, if the last pass was complete, add --force";
        return Err(Failure::new(Exit::Conflict, message).at(&remote).advise(advice));
    }
    let mut tally = Tally::default();
    if let Some(store) = store.filter(|_| !args.force) {
        let (here, clock) = (here(session, &remote, &args.region)?, SystemClock::new());
        for walk in 1.. {
            let fetched = fetch_all(session, &here, &store).await?;
            // One walk that finds nothing may have fallen between two writes.
            let (is_done, failed) = (fetched.is_nothing() && walk > 1, fetched.failed > 0);
            tally.add(fetched);
            if failed || (walk == WALKS && !is_done) {
                let message = match failed {
                    true => "not everything could be fetched, and the old store is not forgotten",
                    false => "the old store still changes, and is not forgotten",
                };
                let advice = "repeat the command when that is mended, or add --force to leave the rest behind";
                tally.tell(session, Failure::new(Exit::Conflict, message).at(&remote).advise(advice))?;
                return Ok(tally);
            }
            if is_done || session.dry_run {
                break;
            }
            clock.sleep(QUIET).await;
        }
    }
    if !session.dry_run {
        // First, to prevent another import into it by mistake.
        let mut tags = client.bucket(&remote.bucket).await.at(&remote)?.settings.tags;
        tags.insert(FINISHED.0.to_owned(), FINISHED.1.to_owned());
        let change = BucketChange { tags: Some(tags), ..BucketChange::default() };
        client.set_bucket(&remote.bucket, change).await.at(&remote)?;
    }
    client.set_old_store(&remote.bucket, None).await.at(&remote)?;
    if !session.dry_run {
        // From here on the old store can be switched off.
        SystemClock::new().sleep(GATEWAYS_KNOW).await;
        session.out.note(&format!("the import into {remote} is finished: it needs the old store no longer"));
    }
    ActionRecord::of("import_finish", &remote).print(session)?;
    tally.add(Tally::one(0));
    Ok(tally)
}

/// Has gateways take over all that they still have to; a dry run only names it.
async fn fetch_all(session: &CommandContext, here: &Arc<S3Bucket>, store: &OldStore) -> Result<Tally, Failure> {
    let pages = futures::stream::try_unfold(Some(None), |after: Option<Option<String>>| async move {
        let Some(after) = after else { return Ok::<_, Failure>(None) };
        let (keys, next) =
            super::patiently(|| pending(here, None, after.clone())).await.map_err(|failure| failure.at(here))?;
        Ok(Some((keys, next.map(Some))))
    });
    let keys = pages.flat_map(|page| {
        let keys = page.map_or_else(|failure| vec![Err(failure)], |keys| keys.into_iter().map(Ok).collect());
        futures::stream::iter(keys)
    });
    each(session, keys, |(key, bytes): (String, u64)| async move {
        if !session.dry_run {
            wait_for(here, &key).await.map_err(|failure| failure.at(format!("{here}/{key}")))?;
        }
        let from = format!("{}/{}/{key}", store.endpoint, store.bucket);
        session
            .out
            .action(&ActionRecord::from("import", from, format!("{here}/{key}"), Some(bytes)), session.dry_run)?;
        Ok(ItemOutcome::Done(bytes))
    })
    .await
}

/// Has a gateway take over an object, and returns when that is done: its tags are asked for, which are known when all of it is here.
async fn wait_for(here: &S3Bucket, key: &str) -> Result<(), S3Failure> {
    loop {
        match here.ask("GET", key, &[("tagging", "")], &[]).await {
            Err(failure) if failure.code == "SlowDown" => SystemClock::new().sleep(FETCHING).await,
            // It is gone there, too.
            Err(failure) if failure.status == 404 => return Ok(()),
            answer => return answer.map(drop),
        }
    }
}

type Pending = (Vec<(String, u64)>, Option<String>);

/// A page of the objects that gateways still have to take over, each with its bytes, and where to resume.
async fn pending(here: &S3Bucket, limit: Option<&str>, after: Option<String>) -> Result<Pending, S3Failure> {
    let mut query = vec![("list-type", "2"), ("encoding-type", "url"), ("max-keys", limit.unwrap_or("1000"))];
    query.extend(after.as_deref().map(|after| ("continuation-token", after)));
    let headers = [(PENDING.to_owned(), "true".to_owned())];
    let call = here.call("GET", "", &query, &headers);
    let page = here.client.xml(&call, S3Body::none()).await?;
    let objects = page.all("Contents").map(|object| {
        let key = page.listed_name(object.text_of("Key").unwrap_or_default());
        (key, object.text_of("Size").and_then(|size| size.parse().ok()).unwrap_or_default())
    });
    let next = page.text_of("NextContinuationToken").filter(|token| !token.is_empty()).map(str::to_owned);
    Ok((objects.collect(), next))
}

/// The bucket here, as S3 has it.
fn here(session: &CommandContext, remote: &Remote, region: &RegionArgs) -> Result<Arc<S3Bucket>, Failure> {
    Ok(stores::in_cairn(&stores::cairn(session, remote.profile.as_deref(), region)?, remote.bucket.as_str()))
}
