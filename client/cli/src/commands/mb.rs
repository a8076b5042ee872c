//! `mb`: make buckets.

use super::records::ActionRecord;
use crate::address::Remote;
use crate::context::{CommandContext, DryRun};
use crate::failure::Failure;
use crate::transfer::{ItemOutcome, Tally, each};
use cairn_common::limits::REPLICAS_MAX;
use cairn_common::quorum::write_quorum;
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
        let has_parity = view.coding().and_then(|coding| coding.code).is_some_and(|code| code.parity() > 0);
        if let Some(warning) = replicas.and_then(|replicas| warning(replicas, nodes, has_parity)) {
            session.out.note(&format!("{}: {warning}", remote.bucket));
        }
        Ok(ItemOutcome::Done(0))
    })
    .await
}

/// What somebody who asks for so many replicas may not expect. `has_parity`: the cluster has an erasure code that survives a disk.
fn warning(replicas: u8, nodes: usize, has_parity: bool) -> Option<String> {
    let (each, quorum) = ("each replica needs a node of its own", write_quorum(replicas));
    let problem = match replicas {
        _ if nodes < quorum => format!("{each}, so all but small files are refused until {quorum} nodes have disks"),
        _ if nodes < replicas.into() => format!("{each}, so its files have only {nodes} until more nodes join"),
        1 if has_parity => "one failed disk loses files of this bucket".to_owned(),
        _ => return None,
    };
    Some(problem + if has_parity { ". A bucket without --replicas has the erasure code instead" } else { "" })
}

fn matches_existing(error: &cairn_client::Error) -> bool {
    matches!(error, cairn_client::Error::Master(MasterError::Refused(Refusal::BucketExists { same_tenant: true, .. })))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replicas_that_are_fewer_or_weaker_than_expected_get_a_warning() {
        let told = |replicas, nodes, has_parity| warning(replicas, nodes, has_parity).unwrap_or_default();
        assert!(told(3, 1, false).ends_with("refused until 2 nodes have disks"));
        assert!(told(3, 2, false).ends_with("only 2 until more nodes join"));
        assert!(told(1, 1, true).contains("loses files") && told(1, 1, true).contains("erasure code"));
        assert_eq!([told(3, 3, true), told(1, 1, false)], ["", ""]);
    }
}
