//! `import`: brings buckets from another S3 store, with versions, metadata, tags, locks and settings. The work is done by
//! [`cairn_import`], here or in the gateways; this is the command line and its output.

mod accounts;
mod aws_config;
mod aws_key;
mod finish;
mod identities;
mod job;
mod key_file;
mod keys;
mod minio;
mod mistakes;
mod pass;
mod report;
mod settings;
mod stores;
mod switch;

use crate::address::Remote;
use crate::context::{CommandContext, DryRun};
use crate::failure::{Exit, Failure};
use crate::s3_client::{S3Body, S3Call, S3Client, S3FailureAt as _};
use crate::sigv4::RegionArgs;
use crate::transfer::Tally;
use cairn_common::import::Hours;
use cairn_import::{S3Bucket, Setting, patiently};
use clap::{Args, Subcommand};
use minio::MinioAdmin;
use pass::Pass;
use std::path::PathBuf;
use std::sync::Arc;
use stores::{OldStoreArgs, SourceStore};

/// `import`: copies, unless a verb says something else.
#[derive(Args, Debug)]
#[command(args_conflicts_with_subcommands = true, subcommand_negates_reqs = true)]
pub(crate) struct ImportCommand {
    #[command(subcommand)]
    verb: Option<ImportVerb>,
    #[command(flatten)]
    copy: ImportArgs,
}

/// Verbs of `import`.
#[derive(Subcommand, Debug)]
enum ImportVerb {
    /// Show the progress or result of imports with --in-cluster. The exit code is 0 only if all are complete
    Status(job::StatusArgs),
    /// Stop an import with --in-cluster. Copied objects stay, and the next import resumes from there
    Stop(job::StopArgs),
    /// Switch applications to the bucket in Cairn: objects not yet copied are fetched from the old store on demand
    ///
    /// See docs/import.md.
    Switch(switch::SwitchArgs),
    /// Fetch all remaining objects, compare both stores once more, and detach the old store
    Finish(finish::FinishArgs),
}

/// Arguments of `import`.
#[derive(Args, Debug)]
struct ImportArgs {
    /// The source: http://HOST:PORT/BUCKET[/PREFIX], or without BUCKET with --all. Its key is in AWS_ACCESS_KEY_ID and
    /// AWS_SECRET_ACCESS_KEY, or in ~/.aws
    #[arg(value_name = "URL", required = true)]
    source: Option<String>,
    /// Destination bucket, created if it does not exist; if omitted, the source bucket's name
    #[arg(long, value_name = "BUCKET", conflicts_with = "all")]
    to: Option<String>,
    /// Import all buckets of the old store
    #[arg(long)]
    all: bool,
    #[command(flatten)]
    old: OldStoreArgs,
    /// Import only current versions
    #[arg(long)]
    current: bool,
    /// Also update tags, locks and ACLs that changed after an object was copied; costs extra requests per object
    #[arg(long)]
    details: bool,
    /// Also remove imported objects and versions that have since been removed from the old store
    #[arg(long)]
    delete: bool,
    /// Confirm removing more than half of them
    #[arg(long)]
    yes: bool,
    /// Run even though the import was finished: objects that applications have deleted since then reappear
    #[arg(long, conflicts_with = "all")]
    again: bool,
    /// Bucket settings not to import; also tags, ACLs and locks of objects that the source key may not see
    #[arg(long, value_parser = settings::parser(), value_delimiter = ',', value_name = "SETTING,…")]
    without: Vec<Setting>,
    /// The old store is MinIO: also import quotas, and with --all its policies, groups, users and service accounts. The
    /// source key needs admin rights
    #[arg(long)]
    from_minio: bool,
    /// File for the new secrets of these users and service accounts, readable only by you: one section per key, as in
    /// ~/.aws/credentials. If omitted, no access keys are made
    #[arg(long, value_name = "FILE", requires = "from_minio", requires = "all")]
    keys: Option<PathBuf>,
    /// Start copying objects only during these hours, in local time: 22-6
    #[arg(long, value_name = "FROM-UNTIL")]
    hours: Option<Hours>,
    /// Let all gateways of the cluster copy in parallel, and return; `cairn import status` shows the progress
    #[arg(long)]
    in_cluster: bool,
    /// Number of objects to read in full on both sides and compare at the end
    #[arg(long, value_name = "N", default_value_t = 20, value_parser = clap::value_parser!(u16).range(0..=1000))]
    sample: u16,
    #[command(flatten)]
    region: RegionArgs,
    #[command(flatten)]
    dry: DryRun,
}

/// Runs `import`.
pub(crate) async fn run(session: &CommandContext, command: ImportCommand) -> Result<Tally, Failure> {
    match command.verb {
        Some(ImportVerb::Status(args)) => job::status(session, args).await,
        Some(ImportVerb::Stop(args)) => job::stop(session, args).await,
        Some(ImportVerb::Switch(args)) => switch::switch(session, args).await,
        Some(ImportVerb::Finish(args)) => finish::finish(session, args).await,
        None => copy(session, command.copy).await,
    }
}

/// Copies buckets.
async fn copy(session: &CommandContext, args: ImportArgs) -> Result<Tally, Failure> {
    let address = args.source.clone().unwrap_or_default();
    let (endpoint_text, bucket, prefix) = stores::split(&address)?;
    let store = SourceStore::new(session, &args.old, endpoint_text).await?;
    let target = stores::cairn(session, None, &args.region).await?;
    let to = args.to.as_deref().map(Remote::parse_bucket).transpose()?.map(|to| to.bucket.to_string());
    let advice = "the old store does not answer: check its address, whether it is http or https, and HTTPS_PROXY";
    reach(&store.client, endpoint_text, advice).await?;
    reach(&target, "the S3 API of Cairn", "check --s3-endpoint or CAIRN_S3_ENDPOINT").await?;
    let names = match (args.all, bucket) {
        (false, Some(bucket)) => vec![bucket.to_owned()],
        (true, None) => buckets(&store.bucket("").await).await?,
        (true, Some(_)) => {
            return Err(Failure::new(Exit::Usage, "--all takes the address of the store, without a bucket"));
        }
        (false, None) => {
            let failure = Failure::new(Exit::Usage, "it is not said which bucket").at(&address);
            return Err(failure.advise("write http://HOST:PORT/BUCKET, or use --all"));
        }
    };
    let minio = args.from_minio.then(|| MinioAdmin(Arc::new(store.client.clone())));
    let pass = Pass { session, args: &args, minio: minio.as_ref(), store: &store, prefix };
    let all = async {
        let mut tally = Tally::default();
        if let Some(minio) = minio.as_ref().filter(|_| args.all) {
            tally.add(accounts::copy(session, minio, args.keys.as_deref()).await?);
        }
        for name in &names {
            let to = stores::in_cairn(&target, to.as_deref().unwrap_or(name));
            match pass.run(Arc::new(store.bucket(name).await), to).await {
                Ok(done) => tally.add(done),
                Err(failure) => tally.tell(session, failure)?,
            }
        }
        Ok(tally)
    };
    tokio::select! {
        biased;
        tally = all => tally,
        never = store.renew_key(session) => never,
    }
}

fn of_key(failure: Failure, advice: &str) -> Failure {
    if failure.exit == Exit::Denied { failure.advise(advice) } else { failure }
}

/// Checks first that the store exists at all: later, brief outages are waited out.
async fn reach(store: &S3Client, at: &str, advice: &str) -> Result<(), Failure> {
    match store.send(&S3Call { method: "HEAD", ..S3Call::default() }, S3Body::none()).await {
        Err(failure) if failure.status == 0 => Err(failure.at(at).advise(advice)),
        _ => Ok(()),
    }
}

async fn buckets(store: &S3Bucket) -> Result<Vec<String>, Failure> {
    let list =
        store.xml("", &[]).await.map_err(|failure| mistakes::of_old_key(failure.at(store.client.endpoint()), store))?;
    let named = list.get("Buckets").into_iter().flat_map(|buckets| buckets.all("Bucket"));
    Ok(named.filter_map(|bucket| bucket.text_of("Name")).map(str::to_owned).collect())
}
