//! `bucket rules`: lifecycle, CORS, notifications, website and Object Lock, as the JSON of the HTTP API.

use super::bucket::read_json;
use super::records::ActionRecord;
use crate::address::Remote;
use crate::context::{CommandContext, DryRun};
use crate::failure::{AtPath as _, Failure};
use crate::output::OutputRecord;
use crate::transfer::Tally;
use crate::units::visible_json;
use cairn_admin::Operation as _;
use cairn_admin::bucket_rules::{BucketRules, GetBucketRules, PatchBucketRules};
use cairn_admin::operation::Arguments;
use clap::Args;
use std::path::PathBuf;

/// Arguments of `bucket rules`.
#[derive(Args, Debug)]
pub(crate) struct RulesArgs {
    /// Name of the bucket
    #[arg(value_name = "BUCKET")]
    bucket: String,
    /// JSON file with the fields to replace, such as {"cors": []}; - is standard input
    #[arg(long, value_name = "FILE")]
    set: Option<PathBuf>,
    #[command(flatten)]
    dry: DryRun,
}

impl OutputRecord for BucketRules {
    const KIND: &'static str = "bucket_rules";
    const COLUMNS: &'static str = "RULES";

    fn cells(&self, _exact: bool) -> Vec<String> {
        vec![visible_json(serde_json::to_string_pretty(self).expect("rules have only texts, numbers and lists"))]
    }
}

/// Runs `bucket rules`.
pub(super) async fn run(session: &CommandContext, args: RulesArgs) -> Result<Tally, Failure> {
    let remote = Remote::parse_bucket(&args.bucket)?;
    let client = session.clients.of(&remote).await?;
    let Some(path) = args.set else {
        session.out.line(&GetBucketRules { bucket: remote.bucket.clone() }.run(&client).await.at(&remote)?)?;
        return Ok(Tally::one(0));
    };
    let text = read_json(session, &path, "read the rules").await?;
    let arguments =
        Arguments::new(&PatchBucketRules::ROUTE, vec![remote.bucket.to_string()], &|_| None, text.as_bytes());
    let change: PatchBucketRules = arguments.and_then(Arguments::parse).at(path.display())?;
    change.run(&client).await.at(&remote)?;
    ActionRecord::of(session.verb, &remote).print(session).map(|()| Tally::one(0))
}
