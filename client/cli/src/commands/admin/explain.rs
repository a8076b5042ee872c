//! `admin explain`: why a request would be allowed or refused.

use super::account::AccountArg;
use crate::commands::bucket::{label, read_file};
use crate::context::CommandContext;
use crate::failure::{Exit, Failure};
use crate::output::OutputRecord;
use crate::transfer::Tally;
use crate::units::printable;
use cairn_admin::Operation as _;
use cairn_admin::iam::explain::{Explain, Explanation, StatementRecord};
use clap::Args;
use std::collections::BTreeMap;
use std::path::PathBuf;

/// Arguments of `admin explain`.
#[derive(Args, Debug)]
pub(crate) struct ExplainArgs {
    /// The action, as policies name it: s3:GetObject
    action: String,
    /// An ARN, or BUCKET[/KEY]
    resource: String,
    /// As this user
    #[arg(long, value_name = "NAME", group = "who")]
    user: Option<String>,
    /// In a session of this role
    #[arg(long, value_name = "NAME", group = "who")]
    role: Option<String>,
    /// With this access key
    #[arg(long, value_name = "ACCESS-KEY", group = "who")]
    key: Option<String>,
    /// With the OpenID Connect token in this file, whose signature is not checked; - is standard input
    #[arg(long, value_name = "FILE", group = "who")]
    token: Option<PathBuf>,
    /// A condition key of the request, such as aws:SourceIp=10.0.0.1 (may be repeated)
    #[arg(long, value_name = "KEY=VALUE", value_parser = label)]
    context: Vec<(String, String)>,
    #[command(flatten)]
    account: AccountArg,
}

impl OutputRecord for Explanation {
    const KIND: &'static str = "explanation";
    const COLUMNS: &'static str = "EXPLANATION";

    fn cells(&self, _exact: bool) -> Vec<String> {
        let verdict = format!("{}: {}", if self.allowed { "allowed" } else { "refused" }, self.reason);
        let lines = [verdict].into_iter().chain(self.statements.iter().map(line)).chain(self.caveat.map(str::to_owned));
        vec![lines.map(|line| printable(&line)).collect::<Vec<_>>().join("\n")]
    }
}

fn line(StatementRecord { policy, number, sid, effect, applies }: &StatementRecord) -> String {
    let sid = sid.as_ref().map(|sid| format!(" ({sid})")).unwrap_or_default();
    let unless = if *applies { "" } else { ", but its conditions do not hold" };
    format!("  {effect} by statement {number}{sid} of {policy}{unless}")
}

/// Runs `admin explain`.
pub(super) async fn run(session: &CommandContext, args: ExplainArgs) -> Result<Tally, Failure> {
    let ExplainArgs { action, resource, user, role, key, token, context: pairs, account: AccountArg { account } } =
        args;
    let token = match token {
        Some(path) => Some(read_file(session, &path, "read the token").await?),
        None => None,
    };
    let mut context = BTreeMap::<String, Vec<String>>::new();
    pairs.into_iter().for_each(|(name, value)| context.entry(name).or_default().push(value));
    let resource = resource.strip_prefix("cairn://").unwrap_or(&resource).to_owned();
    let request = Explain { account, action, resource, user, role, key, token, context };
    let explanation = request.run(&session.clients.current().await?).await?;
    session.out.line(&explanation)?;
    let mut tally = Tally::default();
    match explanation.allowed {
        true => tally.done += 1,
        false => tally.fail(session, Exit::Denied),
    }
    Ok(tally)
}
