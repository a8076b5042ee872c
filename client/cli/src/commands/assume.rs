//! `assume`: a temporary key, with the rights of a role or with one's own.

use super::new_key::{NewKey, hand_over, secret_cell};
use super::policy_file::read_policy;
use crate::context::{CommandContext, DryRun};
use crate::failure::Failure;
use crate::output::OutputRecord;
use crate::transfer::Tally;
use crate::units::{parse_seconds, printable};
use cairn_admin::Operation as _;
use cairn_admin::iam::temporary_keys::{CreateTemporaryKey, TemporaryKeyRecord};
use cairn_common::policy::PolicyKind;
use clap::Args;
use std::path::PathBuf;

/// Arguments of `assume`.
#[derive(Args, Debug)]
pub(crate) struct AssumeArgs {
    /// Name or ARN of the role; if omitted, the key has your own rights on buckets
    role: Option<String>,
    /// Life of the key, from 15m to 12h; if omitted, 1h with a role and 12h without
    #[arg(long, value_name = "TIME", value_parser = parse_seconds)]
    duration: Option<u32>,
    /// JSON file with a policy that limits the key
    #[arg(long, value_name = "FILE")]
    policy: Option<PathBuf>,
    /// Name of the session, for the audit log
    #[arg(long, value_name = "NAME", requires = "role")]
    session_name: Option<String>,
    /// The sts:ExternalId that the role's trust policy asks for
    #[arg(long, value_name = "ID", requires = "role")]
    external_id: Option<String>,
    /// Name or number of the role's account; if omitted, your own
    #[arg(long, value_name = "ACCOUNT", requires = "role")]
    account: Option<String>,
    /// Write the key to a new file that only you can read, for --key-file, instead of showing the secret
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
    #[command(flatten)]
    dry: DryRun,
}

impl OutputRecord for TemporaryKeyRecord {
    const KIND: &'static str = "temporary_key";
    const COLUMNS: &'static str = "ACCESS-KEY, SECRET-KEY, SESSION-TOKEN, EXPIRES, ARN";

    fn cells(&self, _exact: bool) -> Vec<String> {
        let [expires, arn] = [&self.expires, &self.arn].map(|text| printable(text.as_deref().unwrap_or("-")));
        vec![self.access_key.clone(), secret_cell(self.secret_key.as_deref()), self.session_token.clone(), expires, arn]
    }
}

impl NewKey for TemporaryKeyRecord {
    fn take_secret(&mut self) -> (&str, Option<String>) {
        (&self.access_key, self.secret_key.take())
    }
}

/// Runs `assume`.
pub(crate) async fn run(session: &CommandContext, args: AssumeArgs) -> Result<Tally, Failure> {
    let AssumeArgs { role, duration: seconds, policy, session_name, external_id, account, out, .. } = args;
    let policy = read_policy(session, policy.as_deref(), PolicyKind::Identity).await?;
    let request = CreateTemporaryKey { account, role, session_name, external_id, seconds, policy };
    hand_over(session, out.as_deref(), request.run(&session.clients.current().await?)).await
}
