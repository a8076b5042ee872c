//! What an audit checked, and what it found.

use super::{moment, node_name};
use cairn_common::membership::Membership;
use cairn_common::wire::master::{AuditFinding, AuditPage, UnreferencedReplica};
use serde::Serialize;

/// Something that is wrong.
#[derive(Clone, Debug, Serialize)]
pub struct FindingRecord {
    /// `state`: a row of the masters' state is wrong; `silent`: a node did not answer; `short`: a chunk lacks replicas; `lost`: no owner
    /// has it.
    pub finding: &'static str,
    /// Which chunk.
    pub chunk: Option<String>,
    /// Replicas required.
    pub wanted: Option<u8>,
    /// Owners that have it.
    pub holders: Vec<String>,
    /// Owners that do not, or do not answer.
    pub without: Vec<String>,
    /// In words.
    pub detail: Option<String>,
}

impl FindingRecord {
    /// With the names of nodes.
    pub fn new(membership: &Membership, finding: &AuditFinding) -> FindingRecord {
        let name = |node| node_name(membership, node);
        let none =
            FindingRecord { finding: "", chunk: None, wanted: None, holders: vec![], without: vec![], detail: None };
        match finding {
            AuditFinding::State(detail) => FindingRecord { finding: "state", detail: Some(detail.clone()), ..none },
            AuditFinding::Silent(node) => FindingRecord { finding: "silent", without: vec![name(*node)], ..none },
            AuditFinding::Short { address, wanted, holders, without } => FindingRecord {
                finding: if holders.is_empty() { "lost" } else { "short" },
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
#[derive(Clone, Debug, Serialize)]
pub struct UnreferencedRecord {
    /// Of which chunk.
    pub chunk: String,
    /// Name of the node that has it.
    pub node: String,
    /// Its length.
    pub bytes: u32,
    /// When it was written, or found last by an upload.
    pub touched: String,
}

impl UnreferencedRecord {
    /// With the name of its node.
    pub fn new(membership: &Membership, copy: &UnreferencedReplica) -> UnreferencedRecord {
        UnreferencedRecord {
            chunk: copy.address.to_string(),
            node: node_name(membership, copy.node),
            bytes: copy.length,
            touched: moment(copy.touched.ms()),
        }
    }
}

/// What an audit looked at.
#[derive(Clone, Debug, Default, Serialize)]
pub struct AuditRecord {
    /// Whether every replica was read and verified.
    pub deep: bool,
    /// With which slot it ended before its end.
    pub ended_at: Option<u16>,
    /// Referenced chunks.
    pub chunks: u64,
    /// Their bytes.
    pub bytes: u64,
    /// Their correctly placed replicas.
    pub copies: u64,
    /// How much is wrong.
    pub findings: u64,
    /// Unreferenced replicas that were written or found in the last hour.
    pub unreferenced_hour: u64,
    /// Their bytes.
    pub unreferenced_hour_bytes: u64,
    /// The same of the last day.
    pub unreferenced_day: u64,
    /// Their bytes.
    pub unreferenced_day_bytes: u64,
    /// Older ones.
    pub unreferenced_older: u64,
    /// Their bytes.
    pub unreferenced_older_bytes: u64,
}

impl AuditRecord {
    /// Adds one page of an audit.
    pub fn add(&mut self, audited: &AuditPage) {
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
