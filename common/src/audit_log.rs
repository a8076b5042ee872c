//! The audit log's records of administrative changes. The command that makes a change stores its record, so there is never one without the other.

use crate::ids::{Stamp, TenantId};
use serde::{Deserialize, Serialize};

/// Who changed what. It never holds a secret, or the text of a policy.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AuditNote {
    /// The account in which something changed; `None`: the cluster did.
    pub account: Option<TenantId>,
    /// An ARN, with the name of the session behind that of a role; or `anonymous`.
    pub principal: String,
    /// The access key that was used.
    pub access: Option<String>,
    /// The caller's address.
    pub address: Option<String>,
    /// Such as `CreateBucket`.
    pub action: String,
    /// What it was done to.
    pub target: String,
    /// More about it, in up to 1,000 bytes.
    pub detail: String,
}

/// A change that was made.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AuditRecord {
    /// Counts the records of the cluster from 1, without gaps.
    pub sequence: u64,
    /// Of its command.
    pub stamp: Stamp,
    /// The rest.
    pub note: AuditNote,
}

/// Something that a request did to a file or a listing, or any request that was refused. The master that authorizes it makes the record, and
/// does not store it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RequestRecord {
    /// In milliseconds since 1970.
    pub time_ms: u64,
    /// The id of a gateway's response, for a change.
    pub request_id: Option<String>,
    /// Who asked for what. Its account is the caller's.
    pub note: AuditNote,
    /// `ok`, or the kind of its error: `Denied`, `NotFound`, …
    pub outcome: String,
}

/// Asks for records. Administrators of the cluster and masters get all, those who may `cairn:ReadAuditLog` those of their account.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SearchAuditLog {
    /// Only those beyond this sequence number, in the order that is asked for.
    pub beyond: Option<u64>,
    /// Otherwise the newest is first.
    pub oldest_first: bool,
    /// Only those that have each of its words somewhere, in any case.
    pub text: String,
    /// At most this many, up to 1,000.
    pub limit: u32,
}

/// Records that were found. A page may be short, or empty, and not be the last.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditLogPage {
    /// In the order that was asked for.
    pub records: Vec<AuditRecord>,
    /// [`SearchAuditLog::beyond`] for more; `None`: there are none.
    pub next: Option<u64>,
}

impl AuditNote {
    /// Whether it has each of these words, which are in small letters.
    pub fn has_words(&self, words: &[String]) -> bool {
        let AuditNote { principal, access, address, action, target, detail, account: _ } = self;
        let all = [principal, action, target, detail].into_iter().chain(access).chain(address);
        let text = all.fold(String::new(), |text, field| text + &field.to_lowercase() + "\n");
        words.iter().all(|word| text.contains(word))
    }
}
