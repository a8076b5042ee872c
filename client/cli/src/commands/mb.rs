//! `mb`: make buckets.

use super::records::ActionRecord;
use crate::address::Remote;
use crate::context::{CommandContext, DryRun};
use crate::failure::Failure;
use crate::transfer::{ItemOutcome, Tally, each};
use cairn_common::limits::REPLICAS_MAX;
use cairn_common::wire::command::Refusal;
use cairn_common::wire::master::MasterError;
use clap::Args;
use futures::stream;

/// Arguments of `mb`.
#[derive(Args, Debug)]
pub(crate) struct MbArgs {
    /// Buckets to create
    #[arg(required = true, value_name = "BUCKET")]
    buckets: Vec<String>,
    /// Replica count; if omitted, the bucket follows the cluster's replica count, even when that changes
    #[arg(long, value_name = "R", value_parser = clap::value_parser!(u8).range(1..=i64::from(REPLICAS_MAX)))]
    replicas: Option<u8>,
    /// Succeed if the bucket already exists
    #[arg(short = 'p', long)]
    exist_ok: bool,
    #[command(flatten)]
    dry: DryRun,
}

/// Runs `mb`.
pub(crate) async fn run(session: &CommandContext, args: MbArgs) -> Result<Tally, Failure> {
    let (replicas, exist_ok) = (args.replicas, args.exist_ok);
    let buckets = stream::iter(args.buckets.into_iter().map(|text| Remote::parse_bucket(&text)));
    each(session, buckets, |remote| async move {
        let client = session.clients.of(&remote).await?;
        let made = client.create_bucket(&remote.bucket, replicas).await;
        match made.map_err(|error| (matches_existing(&error), Failure::from(error))) {
            Err((true, _)) if exist_ok => return Ok(ItemOutcome::Skipped),
            made => made.map_err(|(_, failure)| failure.at(&remote))?,
        };
        ActionRecord::of("mb", &remote).print(session)?;
        let view = client.view();
        let nodes = view.membership().ring().map_or(0, |ring| ring.members.len());
        if replicas.is_some_and(|replicas| usize::from(replicas) > nodes) {
            let has_code = view.coding().is_some_and(|coding| coding.code.is_some_and(|code| code.parity() > 0));
            let instead =
                if has_code { ". A bucket without --replicas has the erasure code, which uses each disk" } else { "" };
            session.out.note(&format!(
                "each replica needs a node of its own, so files in {} have only {nodes} until more nodes join{instead}",
                remote.bucket
            ));
        }
        Ok(ItemOutcome::Done(0))
    })
    .await
}

fn matches_existing(error: &cairn_client::Error) -> bool {
    matches!(error, cairn_client::Error::Master(MasterError::Refused(Refusal::BucketExists { same_tenant: true, .. })))
}
