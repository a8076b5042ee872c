//! `import switch`: from here to `import finish` applications work with Cairn, and gateways fetch what was not copied yet.

use super::finish::Pending;
use super::report::remark;
use super::stores::{self, OldStoreArgs, SourceStore};
use super::{mistakes, settings};
use crate::address::Remote;
use crate::commands::records::ActionRecord;
use crate::context::{CommandContext, DryRun};
use crate::failure::{AtPath as _, Exit, Failure};
use crate::s3_client::S3FailureAt as _;
use crate::sigv4::RegionArgs;
use crate::transfer::Tally;
use cairn_common::import::ImportOptions;
use cairn_common::seam::{Clock as _, SystemClock};
use cairn_common::version::Versioning;
use cairn_import::{Importer, MINIO_CORS, S3Bucket, Setting};
use clap::Args;
use std::sync::Arc;
use std::time::Duration;

/// After this time all gateways know whether a bucket falls back to an old store.
pub(super) const GATEWAYS_KNOW: Duration = Duration::from_secs(2);

/// Arguments of `import switch`.
#[derive(Args, Debug)]
pub(super) struct SwitchArgs {
    /// The bucket of the old store: http://HOST:PORT/BUCKET[/PREFIX], as gateways reach it. Its key is in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or
    /// in ~/.aws, and has to stay until `cairn import finish`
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
    /// What not to import with fetched objects: noncurrent versions (versioning), acl, encryption; tagging and object-lock if the key may not see them
    #[arg(long, value_parser = settings::parser(), hide_possible_values = true, value_delimiter = ',', value_name = "SETTING,…")]
    without: Vec<Setting>,
    #[command(flatten)]
    old: OldStoreArgs,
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
    let here = here(session, &to, &args.region).await?;
    if !args.again {
        mistakes::refuse_finished(&here).await?;
    }
    let client = session.clients.of(&to).await?;
    let [versions, acls, encryption] =
        [Setting::Versioning, Setting::Acl, Setting::Encryption].map(|setting| !args.without.contains(&setting));
    let first_pass = "first copy the bucket with its settings: cairn import URL";
    let advised = |failure: Failure| if failure.exit == Exit::NotFound { failure.advise(first_pass) } else { failure };
    let versioning = client.bucket(&to.bucket).await.at(&to).map_err(advised)?.settings.versioning;
    let versions = versions && versioning == Versioning::Enabled;
    let options = ImportOptions { versions, deletes: args.delete, details: false, acls, encryption };
    let source = SourceStore::new(session, &args.old, endpoint_text).await?;
    let advice = "what --delete removes cannot be counted from this machine. If the gateways reach the address: --yes";
    let counts_removals = args.delete && !args.yes;
    let mut tally = Tally::one(0);
    let store = match super::reach(&source.client, endpoint_text, advice).await {
        Ok(()) => {
            let bucket = Arc::new(source.bucket(name).await);
            let store = source.for_gateways(&bucket, prefix, options)?;
            mistakes::refuse_unreadable(&bucket, prefix).await?;
            // A block that is less strict here may be meant so, since the pass.
            let without = [&args.without[..], &[Setting::PublicAccessBlock]].concat();
            let importer =
                Importer::new(bucket, Arc::clone(&here), prefix, options).for_command(&without, session.dry_run);
            check(session, &importer, options).await?;
            if counts_removals {
                mistakes::refuse_removing_most(&importer).await?;
            }
            if !session.dry_run {
                // The last pass may have been interrupted.
                settings::finish(session, &importer, &mut tally).await?;
            }
            store
        }
        Err(failure) if counts_removals => return Err(failure),
        // It is enough that the gateways do.
        Err(_) => {
            remark(
                session,
                &args.source,
                "it cannot be reached from here, so it is not known whether its key sees locks and tags",
            )?;
            source.for_gateways(&stores::bucket_of(source.client.clone(), name), prefix, options)?
        }
    };
    let (before, _) = client.old_store(&to.bucket).await.at(&to)?;
    client.set_old_store(&to.bucket, Some(store)).await.at(&to)?;
    if !session.dry_run {
        SystemClock::new().sleep(GATEWAYS_KNOW).await;
        if let Err(failure) = Pending::Objects.page(&here, "1", None).await {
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
    Ok(tally)
}

/// Refuses a switch that would lose something, and names what applications will miss.
async fn check(session: &CommandContext, importer: &Importer, options: ImportOptions) -> Result<(), Failure> {
    let Importer { source, target, .. } = importer;
    mistakes::refuse_unseen(importer).await?;
    mistakes::warn_of_hidden_objects(session, source).await?;
    let is_set = async |setting: Setting, side: &S3Bucket| matches!(setting.read(side).await, Ok(Some(_)));
    if !options.versions && importer.wants(Setting::Versioning) && is_set(Setting::Versioning, source).await {
        if matches!(Setting::Versioning.read(target).await, Ok(None)) {
            let message = format!("it has versions, which would be left behind: {target} keeps none");
            let advice = "first copy the bucket with its settings: cairn import URL. Or add --without versioning";
            return Err(Failure::new(Exit::Conflict, message).at(source).advise(advice));
        }
        remark(
            session,
            &source.to_string(),
            &format!("only current versions are fetched: versioning of {target} is suspended"),
        )?;
    }
    if importer.wants(Setting::Cors) && !is_set(Setting::Cors, target).await && source.is_minio().await {
        remark(session, &source.to_string(), MINIO_CORS)?;
    }
    Ok(())
}

/// The bucket here, as S3 has it.
pub(super) async fn here(
    session: &CommandContext,
    remote: &Remote,
    region: &RegionArgs,
) -> Result<Arc<S3Bucket>, Failure> {
    Ok(stores::in_cairn(&stores::cairn(session, remote.profile.as_deref(), region).await?, remote.bucket.as_str()))
}
