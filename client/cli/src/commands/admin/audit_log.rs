//! `admin audit-log`: who changed what.

use crate::context::CommandContext;
use crate::failure::Failure;
use crate::output::OutputRecord;
use crate::transfer::{Tally, list};
use crate::units::printable;
use cairn_admin::Operation as _;
use cairn_admin::audit_log::{AuditLogRecord, SearchAuditLog};
use clap::Args;
use std::num::NonZeroUsize;

/// Arguments of `admin audit-log`.
#[derive(Args, Debug)]
pub(crate) struct AuditLogArgs {
    /// Only records that have each of these words, in any case
    #[arg(long, value_name = "TEXT")]
    search: Option<String>,
    /// Show at most this many records
    #[arg(long, value_name = "N", default_value = "100")]
    limit: NonZeroUsize,
    /// Only records of the account of this name or number
    #[arg(long, value_name = "ACCOUNT")]
    account: Option<String>,
}

impl OutputRecord for AuditLogRecord {
    const KIND: &'static str = "audit_record";
    const COLUMNS: &'static str = "TIME, WHO, ACCESS-KEY, ADDRESS, ACTION, TARGET, DETAIL";

    fn cells(&self, _exact: bool) -> Vec<String> {
        let [access_key, address] = [&self.access_key, &self.address].map(|text| text.as_deref().unwrap_or("-"));
        let cells: [&str; 7] =
            [&self.time, &self.principal, access_key, address, &self.action, &self.target, &self.detail];
        cells.map(printable).into()
    }
}

/// Runs `admin audit-log`.
pub(super) async fn run(session: &CommandContext, args: AuditLogArgs) -> Result<Tally, Failure> {
    let request = SearchAuditLog { account: args.account, search: args.search, limit: args.limit.into(), cursor: None };
    let page = request.run(&session.clients.current().await?).await?;
    let tally = list(session, page.records)?;
    if page.cursor.is_some() {
        session.out.flush()?;
        session.out.note("older records were not looked at: raise --limit");
    }
    Ok(tally)
}
