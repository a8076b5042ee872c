//! `import finish`: has gateways fetch all that is left, compares both stores once more, and forgets the old one.

use super::mistakes::FINISHED;
use super::report::remark;
use super::switch::{GATEWAYS_KNOW, here};
use crate::address::Remote;
use crate::commands::records::ActionRecord;
use crate::context::{CommandContext, DryRun};
use crate::failure::{AtPath as _, Exit, Failure};
use crate::s3_client::{S3Body, S3Failure, S3FailureAt as _};
use crate::sigv4::RegionArgs;
use crate::transfer::{ItemOutcome, Tally, each};
use cairn_common::bucket::BucketChange;
use cairn_common::old_store::OldStore;
use cairn_common::seam::{Clock as _, SystemClock};
use cairn_import::{S3Bucket, Setting, patiently};
use clap::Args;
use futures::{Stream, StreamExt as _, TryStreamExt as _};
use std::pin::pin;
use std::time::Duration;

/// Pause between checks whether a large object has arrived.
const FETCHING: Duration = Duration::from_secs(1);
/// Walks over the bucket, if applications still write to the old store.
const WALKS: usize = 4;
/// For so long at least nothing may have changed in the old store.
const QUIET: Duration = Duration::from_secs(3);

/// What a listing of a switched bucket can be asked for instead of its objects.
#[derive(Clone, Copy)]
pub(super) enum Pending {
    /// Current objects that have to be taken over.
    Objects,
    /// Other keys with versions that have to be.
    Versions,
    /// Keys with an object that cannot be.
    LeftBehind,
    /// Keys with a lock that is not here, or that the old store's key may not see.
    Locks,
    /// Keys that an ACL opens to more people here than in the old store.
    Public,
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
    if let Some(store) = store.filter(|_| !args.force)
        && let Some(reason) =
            take_over(session, &*here(session, &remote, &args.region).await?, &store, &mut tally).await?
    {
        let advice = "repeat the command when that is mended, or add --force to leave the rest behind";
        tally.tell(session, Failure::new(Exit::Conflict, reason).at(&remote).advise(advice))?;
        return Ok(tally);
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

/// Fetches until the old store has nothing new, and compares. Returns why it is still needed, if it is.
async fn take_over(
    session: &CommandContext,
    here: &S3Bucket,
    store: &OldStore,
    tally: &mut Tally,
) -> Result<Option<&'static str>, Failure> {
    for walk in 1.. {
        let mut fetched = fetch_all(session, here, store, Pending::Objects).await?;
        if store.options.versions {
            fetched.add(fetch_all(session, here, store, Pending::Versions).await?);
        }
        tally.add(fetched);
        if fetched.failed > 0 {
            return Ok(Some("not everything could be fetched, and the old store is not forgotten"));
        }
        // One walk that finds nothing may have fallen between two writes.
        if (fetched.is_nothing() && walk > 1) || session.dry_run {
            break;
        }
        if walk == WALKS {
            return Ok(Some("the old store still changes, and is not forgotten"));
        }
        SystemClock::new().sleep(QUIET).await;
    }
    let (mut left, mut reason) = (pin!(Pending::LeftBehind.keys(here)), None);
    while let Some((key, _)) = left.try_next().await? {
        let from = format!("{}/{}/{key}", store.endpoint, store.bucket);
        if store.options.versions {
            let failure =
                Failure::new(Exit::Conflict, "a version of it is not here, and cannot be put below those that are");
            tally.tell(session, failure.at(from).advise("copy it by hand if it is needed"))?;
            reason = Some("versions would be left behind, and the old store is not forgotten");
        } else {
            remark(session, &from, "it was written in both stores, and what an application did in Cairn wins")?;
        }
    }
    let mut public = pin!(Pending::Public.keys(here));
    while let Some((key, _)) = public.try_next().await? {
        let message = "its ACL lets more people read a version of it than the old store does now";
        let advice = "make that version private in Cairn, for instance with aws s3api put-object-acl --acl private";
        tally.tell(session, Failure::new(Exit::Conflict, message).at(format!("{here}/{key}")).advise(advice))?;
        reason = reason.or(Some("more would stay public than in the old store, which is not forgotten"));
    }
    if matches!(Setting::ObjectLock.read(here).await, Ok(None)) {
        return Ok(reason);
    }
    let mut unlocked = pin!(Pending::Locks.keys(here));
    while let Some((key, _)) = unlocked.try_next().await? {
        let message = "a version of it has a legal hold or a retention that is not here, or the old store's key may not see those";
        let advice =
            "lock that version in Cairn as it is in the old store, for instance with aws s3api put-object-legal-hold";
        let from = format!("{}/{}/{key}", store.endpoint, store.bucket);
        tally.tell(session, Failure::new(Exit::Conflict, message).at(from).advise(advice))?;
        reason = reason.or(Some("locks would be left behind, and the old store is not forgotten"));
    }
    Ok(reason)
}

/// Has gateways take over all that they still have to; a dry run only names it.
async fn fetch_all(
    session: &CommandContext,
    here: &S3Bucket,
    store: &OldStore,
    kind: Pending,
) -> Result<Tally, Failure> {
    each(session, kind.keys(here), |(key, bytes): (String, u64)| async move {
        if !session.dry_run {
            wait_for(here, &key, kind).await.map_err(|failure| failure.at(format!("{here}/{key}")))?;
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
async fn wait_for(here: &S3Bucket, key: &str, kind: Pending) -> Result<(), S3Failure> {
    loop {
        match here.ask("GET", key, &[("tagging", "")], &[kind.header()]).await {
            Err(failure) if failure.code == "SlowDown" => SystemClock::new().sleep(FETCHING).await,
            // It is gone there, too.
            Err(failure) if failure.status == 404 => return Ok(()),
            answer => return answer.map(drop),
        }
    }
}

/// Keys, each with its bytes, and where to resume.
type PendingPage = (Vec<(String, u64)>, Option<String>);

impl Pending {
    fn header(self) -> (String, String) {
        let value = match self {
            Pending::Objects => "true",
            Pending::Versions => "versions",
            Pending::LeftBehind => "left-behind",
            Pending::Locks => "locks",
            Pending::Public => "public",
        };
        ("x-cairn-pending".to_owned(), value.to_owned())
    }

    /// All of them, each with its bytes.
    fn keys(self, here: &S3Bucket) -> impl Stream<Item = Result<(String, u64), Failure>> {
        let pages = futures::stream::try_unfold(Some(None), move |after: Option<Option<String>>| async move {
            let Some(after) = after else { return Ok::<_, Failure>(None) };
            let (keys, next) =
                patiently(|| self.page(here, "1000", after.as_deref())).await.map_err(|failure| failure.at(here))?;
            Ok(Some((futures::stream::iter(keys).map(Ok), next.map(Some))))
        });
        pages.try_flatten()
    }

    pub(super) async fn page(
        self,
        here: &S3Bucket,
        limit: &str,
        after: Option<&str>,
    ) -> Result<PendingPage, S3Failure> {
        let mut query = vec![("list-type", "2"), ("encoding-type", "url"), ("max-keys", limit)];
        query.extend(after.map(|after| ("continuation-token", after)));
        let page = here.client.xml(&here.call("GET", "", &query, &[self.header()]), S3Body::none()).await?;
        let objects = page.all("Contents").map(|object| {
            let key = page.listed_name(object.text_of("Key").unwrap_or_default());
            (key, object.text_of("Size").and_then(|size| size.parse().ok()).unwrap_or_default())
        });
        let next = page.text_of("NextContinuationToken").filter(|token| !token.is_empty()).map(str::to_owned);
        Ok((objects.collect(), next))
    }
}
