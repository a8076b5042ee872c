//! The masters' records of administrative changes.

use crate::iam::accounts::tenant_of;
use crate::operation::{PageLimit, Parameter, Route, operations};
use crate::{AdminError, Operation, moment};
use cairn_client::Client;
use cairn_common::audit_log::{self, AuditNote, AuditRecord};
use cairn_common::iam::Page;
use cairn_common::ids::TenantId;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

operations![SearchAuditLog];

/// Search the audit log of administrative changes, the newest first.
///
/// Administrators of the cluster get all records, and those who may cairn:ReadAuditLog those of their account.
#[derive(Debug, Deserialize, JsonSchema)]
pub struct SearchAuditLog {
    /// Only records of the account of this name or number.
    pub account: Option<String>,
    /// Only records that have each of these words, in any case.
    pub search: Option<String>,
    /// Maximum number of records in a page.
    #[serde(default)]
    pub limit: PageLimit,
    /// The cursor of the previous page.
    pub cursor: Option<String>,
}

impl Operation for SearchAuditLog {
    const ROUTE: Route = Route::get("audit-log").about_identities().query(&[
        Parameter::Text("account"),
        Parameter::Text("search"),
        Parameter::Text("limit"),
        Parameter::Text("cursor"),
    ]);
    type Output = AuditLog;

    async fn run(self, client: &Client) -> Result<AuditLog, AdminError> {
        let (account, text) = (tenant_of(client, self.account.as_deref()).await?, self.search.unwrap_or_default());
        let (records, cursor) = self.limit.collect(self.cursor, |page| search(client, account, &text, page)).await?;
        Ok(AuditLog { records, cursor })
    }
}

async fn search(
    client: &Client,
    account: Option<TenantId>,
    text: &str,
    Page { after, limit }: Page,
) -> Result<(Vec<AuditLogRecord>, Option<String>), AdminError> {
    let beyond = after.map(|cursor| cursor.parse()).transpose();
    let beyond = beyond.map_err(|_| AdminError::invalid("the cursor is of no page"))?;
    let search = audit_log::SearchAuditLog { beyond, oldest_first: false, text: text.to_owned(), limit };
    let page = client.audit_log(search).await?;
    let records = page.records.into_iter().filter(|record| account.is_none() || record.note.account == account);
    Ok((records.map(AuditLogRecord::from).collect(), page.next.map(|sequence| sequence.to_string())))
}

/// One page of the audit log.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct AuditLog {
    /// The newest first.
    pub records: Vec<AuditLogRecord>,
    /// Pass it as cursor to continue. `null`: this was the last page.
    pub cursor: Option<String>,
}

/// An administrative change. It holds no secret, and no text of a policy.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct AuditLogRecord {
    /// Counts the records of the cluster from 1, without gaps.
    pub sequence: u64,
    /// When the change was made.
    pub time: String,
    /// Number of the account in which something changed. `null`: the cluster did.
    pub account: Option<u32>,
    /// Who made it: an ARN, with the name of the session behind that of a role; or anonymous.
    pub principal: String,
    /// The access key that was used.
    pub access_key: Option<String>,
    /// The caller's address.
    pub address: Option<String>,
    /// What was done, such as CreateBucket.
    pub action: String,
    /// What it was done to.
    pub target: String,
    /// More about it.
    pub detail: String,
}

impl From<AuditRecord> for AuditLogRecord {
    fn from(AuditRecord { sequence, stamp, note }: AuditRecord) -> AuditLogRecord {
        let AuditNote { account, principal, access: access_key, address, action, target, detail } = note;
        let (time, account) = (moment(stamp.ms()), account.map(|tenant| tenant.0));
        AuditLogRecord { sequence, time, account, principal, access_key, address, action, target, detail }
    }
}
