//! `uploads`: multipart uploads that were neither completed nor aborted. Their parts take space until then.

use super::records::{ActionRecord, address};
use crate::address::Remote;
use crate::context::{CommandContext, DryRun};
use crate::failure::{AtPath as _, Exit, Failure};
use crate::output::OutputRecord;
use crate::time_spec::cluster_now_ms;
use crate::transfer::{ItemOutcome, Tally, each};
use crate::units::{moment, parse_age, printable, size};
use cairn_client::Client;
use cairn_common::ids::UploadId;
use cairn_common::limits::LIST_MAX_KEYS;
use cairn_common::name::FilePath;
use cairn_common::wire::command::MultipartRef;
use cairn_common::wire::master::UploadInfo;
use clap::{Args, Subcommand};
use futures::TryStreamExt as _;
use futures::stream::{self, Stream, StreamExt as _};
use serde::Serialize;
use std::time::Duration;

/// Verbs of `uploads`.
#[derive(Subcommand, Debug)]
pub(crate) enum UploadsVerb {
    /// List open uploads
    Ls(LsArgs),
    /// Abort uploads and release their parts
    Abort(AbortArgs),
}

/// Arguments of `uploads ls`.
#[derive(Args, Debug)]
pub(crate) struct LsArgs {
    /// A bucket, or a key prefix
    #[arg(value_name = "ADDRESS")]
    address: String,
}

/// Arguments of `uploads abort`.
#[derive(Args, Debug)]
pub(crate) struct AbortArgs {
    /// A bucket, or a key prefix
    #[arg(value_name = "ADDRESS")]
    address: String,
    /// Ids of uploads, as `uploads ls` shows them
    #[arg(value_name = "UPLOAD", required_unless_present_any = ["all", "older"])]
    uploads: Vec<String>,
    /// Abort all uploads at the address
    #[arg(long, conflicts_with = "uploads")]
    all: bool,
    /// Only uploads of at least this age, such as 7d
    #[arg(long, value_name = "AGE", value_parser = parse_age)]
    older: Option<Duration>,
    #[command(flatten)]
    dry: DryRun,
}

#[derive(Serialize)]
struct UploadRecord {
    path: String,
    upload: String,
    begun: String,
    parts: usize,
    bytes: u64,
}

impl OutputRecord for UploadRecord {
    const KIND: &'static str = "upload";
    const COLUMNS: &'static str = "BEGUN, >PARTS, >SIZE, UPLOAD, PATH";

    fn cells(&self, exact: bool) -> Vec<String> {
        let (parts, bytes) = (self.parts.to_string(), size(self.bytes, exact));
        vec![self.begun.clone(), parts, bytes, self.upload.clone(), printable(&self.path)]
    }
}

/// The id as S3 clients see it.
fn id(upload: UploadId) -> String {
    format!("{:016x}", upload.0)
}

/// Runs a verb of `uploads`.
pub(crate) async fn run(session: &CommandContext, verb: UploadsVerb) -> Result<Tally, Failure> {
    match verb {
        UploadsVerb::Ls(args) => list(session, args).await,
        UploadsVerb::Abort(args) => abort(session, args).await,
    }
}

fn open(client: Client, remote: Remote) -> impl Stream<Item = Result<UploadInfo, Failure>> {
    let pages = stream::try_unfold(Some(None), move |after| {
        let (client, remote) = (client.clone(), remote.clone());
        async move {
            let Some(after) = after else { return Ok::<_, Failure>(None) };
            let page = client.uploads(&remote.bucket, &remote.key, None, after, LIST_MAX_KEYS).await;
            let page = page.at(&remote)?;
            Ok(Some((stream::iter(page.uploads.into_iter().map(Ok)), page.next.map(Some))))
        }
    });
    pages.try_flatten()
}

async fn list(session: &CommandContext, args: LsArgs) -> Result<Tally, Failure> {
    let remote = Remote::parse(&args.address)?;
    let client = session.clients.of(&remote).await?;
    let (client, remote) = (&client, &remote);
    each(session, open(client.clone(), remote.clone()), |info: UploadInfo| async move {
        let path = FilePath { bucket: remote.bucket.clone(), key: info.key };
        let shown = address(remote.profile.as_deref(), &path);
        let upload = MultipartRef { path, upload: info.upload };
        let parts = client.parts(&upload, 0, 0).await?.parts;
        let bytes = parts.iter().map(|part| part.length).sum();
        let begun = moment(info.begun.ms());
        session.out.record(&UploadRecord { path: shown, upload: id(info.upload), begun, parts: parts.len(), bytes })?;
        Ok(ItemOutcome::Done(bytes))
    })
    .await
}

async fn abort(session: &CommandContext, args: AbortArgs) -> Result<Tally, Failure> {
    let remote = Remote::parse(&args.address)?;
    let client = session.clients.of(&remote).await?;
    let now_ms = cluster_now_ms(&client).await?;
    let old_enough = |info: &UploadInfo| {
        let age = Duration::from_millis(now_ms.saturating_sub(info.begun.ms()));
        args.older.is_none_or(|older| age >= older)
    };
    let named = |info: &UploadInfo| args.uploads.is_empty() || args.uploads.contains(&id(info.upload));
    let wanted = open(client.clone(), remote.clone())
        .try_filter(|info| futures::future::ready(old_enough(info) && named(info)))
        .collect::<Vec<_>>()
        .await;
    let found = wanted.iter().filter(|info| info.is_ok()).count();
    let (client, remote) = (&client, &remote);
    let mut tally = each(session, stream::iter(wanted), |info: UploadInfo| async move {
        let path = FilePath { bucket: remote.bucket.clone(), key: info.key };
        let shown = address(remote.profile.as_deref(), &path);
        let upload = MultipartRef { path, upload: info.upload };
        client.abort_multipart(&upload).await.at(&shown)?;
        ActionRecord::from("abort", id(info.upload), shown, None).print(session)?;
        Ok(ItemOutcome::Done(0))
    })
    .await?;
    if found < args.uploads.len() {
        let missing = args.uploads.len() - found;
        let failure = Failure::new(Exit::NotFound, format!("{missing} of the uploads that were named are not open"));
        tally.tell(session, failure.at(remote).advise("see which there are: cairn uploads ls"))?;
    }
    Ok(tally)
}
