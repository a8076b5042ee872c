//! The audit: whether every chunk of every file is on all of its owners.

use crate::nodes::node_name;
use crate::operation::{Route, operations};
use crate::{AdminError, Operation, moment};
use cairn_client::Client;
use cairn_common::ids::NodeId;
use cairn_common::membership::Membership;
use cairn_common::stripe::StripeId;
use cairn_common::wire;
use cairn_common::wire::master::{AuditCursor, AuditFinding, AuditPage, UnreferencedReplica};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

operations![Audit];

/// Check that every chunk is on its owners, one batch per request.
#[derive(Debug, Deserialize, JsonSchema)]
#[schemars(extend("example" = { "deep": false }))]
pub struct Audit {
    /// Read every replica from its disk and hash it.
    #[serde(default)]
    pub deep: bool,
    /// List the unreferenced replicas.
    #[serde(default)]
    pub unreferenced: bool,
    /// The cursor of the previous response.
    #[schemars(with = "Option<String>")]
    pub cursor: Option<Cursor>,
}

impl Operation for Audit {
    const ROUTE: Route = Route::post("audit").optional_body().without_dry_run();
    type Output = AuditBatch;

    async fn run(self, client: &Client) -> Result<AuditBatch, AdminError> {
        let mut auditor = Auditor::begin(client, self.deep, self.unreferenced).await?;
        auditor.check(self.cursor.unwrap_or_default()).await
    }
}

/// An audit of any number of batches.
pub struct Auditor<'a> {
    client: &'a Client,
    membership: Membership,
    lists_unreferenced: bool,
    /// A node that does not answer is one finding, in however many batches.
    silent: BTreeSet<NodeId>,
    /// What all batches so far have checked.
    pub total: AuditRecord,
}

impl Auditor<'_> {
    /// Checks nothing yet. The arguments are those of [`Audit`].
    pub async fn begin(client: &Client, deep: bool, unreferenced: bool) -> Result<Auditor<'_>, AdminError> {
        let membership = client.status().await?.membership;
        let total = AuditRecord { deep, ..AuditRecord::default() };
        Ok(Auditor { client, membership, lists_unreferenced: unreferenced, silent: BTreeSet::new(), total })
    }

    /// Checks the batch at `cursor`, which takes some seconds. After an error it can be checked again.
    pub async fn check(&mut self, cursor: Cursor) -> Result<AuditBatch, AdminError> {
        let mut page = self.client.audit(cursor.0, self.total.deep, self.lists_unreferenced).await?;
        page.findings.retain(|finding| !matches!(finding, AuditFinding::Silent(node) if !self.silent.insert(*node)));
        self.total.add(&page);
        let unreferenced = page.unreferenced_named.iter();
        Ok(AuditBatch {
            audit: self.total.clone(),
            findings: page.findings.iter().map(|finding| FindingRecord::new(&self.membership, finding)).collect(),
            unreferenced: unreferenced.map(|replica| UnreferencedRecord::new(&self.membership, replica)).collect(),
            cursor: page.next.map(Cursor),
        })
    }
}

/// Where an audit continues; the default is its beginning. In JSON it is an opaque string.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Cursor(pub AuditCursor);

impl From<Cursor> for String {
    fn from(cursor: Cursor) -> String {
        hex::encode(wire::encode(&cursor.0))
    }
}

impl TryFrom<String> for Cursor {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Cursor, &'static str> {
        let cursor = hex::decode(text).ok().and_then(|bytes| wire::decode(&bytes).ok());
        cursor.map(Cursor).ok_or("it must be one that an audit returned")
    }
}

/// The findings of this batch. Continue with its cursor.
#[derive(Clone, Debug, Serialize, JsonSchema)]
#[schemars(rename = "Audit")]
pub struct AuditBatch {
    /// What was checked.
    pub audit: AuditRecord,
    /// What is wrong.
    pub findings: Vec<FindingRecord>,
    /// The unreferenced replicas, if they were asked for.
    pub unreferenced: Vec<UnreferencedRecord>,
    /// Pass it as cursor to continue. `null`: this was the last page.
    #[schemars(with = "Option<String>")]
    pub cursor: Option<Cursor>,
}

/// Something that is wrong.
#[derive(Clone, Debug, Serialize, JsonSchema)]
#[schemars(inline)]
pub struct FindingRecord {
    /// state: a row of the masters' state is inconsistent; silent: a node did not respond; short: a chunk is
    /// under-replicated; lost: no owner has the chunk, or too few have its fragments.
    pub finding: &'static str,
    /// The affected chunk, or stripe.
    pub chunk: Option<String>,
    /// The required number of replicas, or of fragments.
    pub wanted: Option<u8>,
    /// Owners that have the chunk.
    pub holders: Vec<String>,
    /// Owners that lack the chunk, have a corrupt replica, or do not respond.
    pub without: Vec<String>,
    /// A human-readable description.
    pub detail: Option<String>,
}

impl FindingRecord {
    fn new(membership: &Membership, finding: &AuditFinding) -> FindingRecord {
        let name = |node| node_name(membership, node);
        let none =
            FindingRecord { finding: "", chunk: None, wanted: None, holders: vec![], without: vec![], detail: None };
        match finding {
            AuditFinding::State(detail) => FindingRecord { finding: "state", detail: Some(detail.clone()), ..none },
            AuditFinding::Silent(node) => FindingRecord { finding: "silent", without: vec![name(*node)], ..none },
            AuditFinding::Short { address, wanted, holders, without } => FindingRecord {
                finding: if holders.len() < StripeId::of(address).map_or(1, |stripe| stripe.code().data().into()) {
                    "lost"
                } else {
                    "short"
                },
                chunk: Some(address.to_string()),
                wanted: Some(*wanted),
                holders: holders.iter().copied().map(name).collect(),
                without: without.iter().copied().map(name).collect(),
                detail: None,
            },
        }
    }
}

/// An unreferenced replica.
#[derive(Clone, Debug, Serialize, JsonSchema)]
#[schemars(inline)]
pub struct UnreferencedRecord {
    /// The chunk that the replica belongs to.
    pub chunk: String,
    /// Name of the node that has the replica.
    pub node: String,
    /// Length of the replica.
    pub bytes: u32,
    /// When the replica was written, or last found by an upload.
    pub touched: String,
}

impl UnreferencedRecord {
    fn new(membership: &Membership, copy: &UnreferencedReplica) -> UnreferencedRecord {
        UnreferencedRecord {
            chunk: copy.address.to_string(),
            node: node_name(membership, copy.node),
            bytes: copy.length,
            touched: moment(copy.touched.ms()),
        }
    }
}

/// What an audit looked at.
#[derive(Clone, Debug, Default, Serialize, JsonSchema)]
#[schemars(inline)]
pub struct AuditRecord {
    /// Whether every replica was read and verified.
    pub deep: bool,
    /// The slot at which the audit ended early.
    pub ended_at: Option<u16>,
    /// Referenced chunks.
    pub chunks: u64,
    /// Their bytes.
    pub bytes: u64,
    /// Replicas of these chunks that are on their owners.
    pub copies: u64,
    /// Number of problems found.
    pub findings: u64,
    /// Unreferenced replicas that were written or found in the last hour.
    pub unreferenced_hour: u64,
    /// Their bytes.
    pub unreferenced_hour_bytes: u64,
    /// The same for the last day.
    pub unreferenced_day: u64,
    /// Their bytes.
    pub unreferenced_day_bytes: u64,
    /// Older unreferenced replicas.
    pub unreferenced_older: u64,
    /// Their bytes.
    pub unreferenced_older_bytes: u64,
}

impl AuditRecord {
    /// Adds one page of an audit.
    fn add(&mut self, audited: &AuditPage) {
        self.chunks += audited.chunks;
        self.bytes += audited.bytes;
        self.copies += audited.copies;
        self.findings += audited.findings.len() as u64 + audited.more_findings;
        let [(hour, hour_bytes), (day, day_bytes), (older, older_bytes)] = audited.unreferenced;
        self.unreferenced_hour += hour;
        self.unreferenced_hour_bytes += hour_bytes;
        self.unreferenced_day += day;
        self.unreferenced_day_bytes += day_bytes;
        self.unreferenced_older += older;
        self.unreferenced_older_bytes += older_bytes;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cairn_common::ids::Slot;

    #[test]
    fn an_audit_goes_on_where_it_said() {
        let cursor = Cursor(AuditCursor { slot: Slot(77), ..AuditCursor::default() });
        assert_eq!(Cursor::try_from(String::from(cursor)), Ok(cursor));
        for wrong in ["", "x", "00", &"ff".repeat(99)] {
            assert!(Cursor::try_from(wrong.to_owned()).is_err(), "{wrong}");
        }
    }
}
