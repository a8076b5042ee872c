//! How a cluster codes its chunks: which code is written, which node owns each fragment, and when a write is durable.
//!
//! [`Coding`] follows from the administrator's setting and the membership, and travels with the membership. A cluster that never had a code
//! has none. Pure and deterministic, since the masters compute it while they apply commands.

mod assign;
mod auto;
mod margin;
mod table;
#[cfg(test)]
mod tests;

pub use margin::{FailureDomain, Holder, margin};
pub use table::{CodeMember, CodeTable};

use crate::ids::{NodeId, Slot, Stamp};
use crate::limits::{FRAGMENT_MIN_BYTES, WINDOW_MAX_MS};
use crate::membership::Membership;
use crate::stripe::{Code, CodeError, StripeId};
use crate::wire::coding::SetCode;
use crate::wire::master::Survival;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::str::FromStr;

/// What an administrator has chosen for the buckets without a replica count of their own.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum CodeSetting {
    /// Whole replicas on distinct nodes, not compressed.
    #[default]
    Replicas,
    /// The code follows the disks and machines, up to 4+2.
    Auto,
    /// This code.
    Fixed(Code),
}

impl fmt::Display for CodeSetting {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            CodeSetting::Replicas => f.write_str("replicas"),
            CodeSetting::Auto => f.write_str("auto"),
            CodeSetting::Fixed(code) => code.fmt(f),
        }
    }
}

impl FromStr for CodeSetting {
    type Err = String;

    fn from_str(text: &str) -> Result<CodeSetting, String> {
        match text.trim().to_ascii_lowercase().as_str() {
            "replicas" => Ok(CodeSetting::Replicas),
            "auto" => Ok(CodeSetting::Auto),
            code => code
                .parse()
                .map(CodeSetting::Fixed)
                .map_err(|error: CodeError| format!("write auto, replicas or a code; {error}")),
        }
    }
}

/// The coding of a cluster. It follows the rules of [`Extensible`](crate::wire::Extensible).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Coding {
    /// What was chosen.
    pub setting: CodeSetting,
    /// Whether writers compress.
    pub compresses: bool,
    /// The code that is written; `None`: whole replicas.
    pub code: Option<Code>,
    /// The nodes of the ring that the tables were made for.
    pub members: Vec<CodeMember>,
    /// One for `code`, one for its mirror, and one for each earlier code that may still have stripes.
    pub tables: Vec<CodeTable>,
    /// What a stripe must outlast the loss of, before its write is acknowledged.
    pub quorum: FailureDomain,
    /// A lower quorum that counts until then, for uploads that began before the cluster grew.
    pub earlier_quorum: Option<(FailureDomain, Stamp)>,
}

impl Coding {
    /// What becomes of a cluster's coding, if it has one, by an administrator's choice at `now`.
    pub fn set(before: Option<&Coding>, set: SetCode, membership: &Membership, now: Stamp) -> Coding {
        let before = before.cloned().unwrap_or(Coding { compresses: true, ..Coding::default() });
        // While the ring waits for earlier moves, so do the tables.
        let members = if before.tables.is_empty() { CodeMember::all(membership) } else { before.members.clone() };
        let (setting, compresses) = (set.setting, set.compresses.unwrap_or(before.compresses));
        let code = match setting {
            CodeSetting::Replicas => None,
            CodeSetting::Auto => Some(auto::first(&members)),
            CodeSetting::Fixed(code) => Some(code),
        };
        Coding { setting, compresses, code, ..before }.placed(members, true, now)
    }

    /// The same for the ring of `membership`; `None`: nothing has changed that counts here. `is_settled`: no earlier moves are unfinished.
    pub fn following(&self, membership: &Membership, is_settled: bool, now: Stamp) -> Option<Coding> {
        let members = CodeMember::all(membership);
        if members == self.members {
            return None;
        }
        let code = match (self.setting, self.code) {
            (CodeSetting::Auto, Some(code)) => Some(auto::next(code, &self.members, &members)),
            (_, code) => code,
        };
        Some(Coding { code, ..self.clone() }.placed(members, is_settled, now))
    }

    fn placed(mut self, members: Vec<CodeMember>, is_settled: bool, now: Stamp) -> Coding {
        let had_stripes = !self.tables.is_empty();
        if members != self.members {
            self.tables = self.tables.iter().map(|table| table.followed_by(&members, is_settled)).collect();
        }
        for code in self.written_codes().collect::<Vec<Code>>() {
            if self.table(code).is_none() {
                self.tables.push(CodeTable::new(code, &members));
            }
        }
        self.members = members;
        let before = self.quorum_at(now);
        if let Some(quorum) = self.wanted_quorum().filter(|quorum| *quorum != self.quorum) {
            self.earlier_quorum = (had_stripes && before < quorum).then_some((before, now.plus_ms(WINDOW_MAX_MS)));
            self.quorum = quorum;
        }
        self
    }

    /// The largest failure that the written code survives. Where it lacks disks, writers store copies, and those count. Of two nodes or zones
    /// none counts: writes would stop with either.
    fn wanted_quorum(&self) -> Option<FailureDomain> {
        let fitting = self.written_codes().filter_map(|code| self.table(code)).find(|table| table.is_complete());
        let (nodes, zones) = auto::minorities(&self.members);
        let survived = fitting.and_then(|table| table.survival(&self.members, |_| true));
        let survived =
            survived.map(|survival| FailureDomain::of(survival.least(Survival { nodes, zones, ..survival })));
        let least = if self.code?.parity() > 0 { FailureDomain::Disk } else { FailureDomain::Nothing };
        Some(survived.unwrap_or_default().max(least))
    }

    /// The code that is written, and its mirror.
    pub fn written_codes(&self) -> impl Iterator<Item = Code> + use<> {
        self.code.into_iter().flat_map(|code| [code, code.mirror()])
    }

    /// The quorum that the masters demand at `now`.
    pub fn quorum_at(&self, now: Stamp) -> FailureDomain {
        self.earlier_quorum
            .filter(|(_, until)| now < *until)
            .map_or(self.quorum, |(earlier, _)| earlier.min(self.quorum))
    }

    /// The code for a chunk of so many bytes after compression; `None`: whole replicas.
    pub fn code_for(&self, stored_length: u32) -> Option<Code> {
        self.code
            .map(|code| if stored_length < u32::from(code.data()) * FRAGMENT_MIN_BYTES { code.mirror() } else { code })
    }

    /// Whether a writer would make such a stripe now. `body_length`: of its fragments, in bytes.
    pub fn wants(&self, code: Code, body_length: u32, is_compressed: bool) -> bool {
        let wanted = if code.is_mirror() { self.code_for(body_length) } else { self.code };
        wanted == Some(code) && (is_compressed || !self.compresses)
    }

    /// The table of the code that is written.
    pub fn written_table(&self) -> Option<&CodeTable> {
        self.table(self.code?)
    }

    /// The table of a code.
    pub fn table(&self, code: Code) -> Option<&CodeTable> {
        self.tables.iter().find(|table| table.code == code)
    }

    /// The node that should hold a fragment. `None`: the code has no table, or more fragments than the cluster has disks.
    pub fn owner(&self, stripe: StripeId, number: u8) -> Option<NodeId> {
        self.table(stripe.code())?.owner(stripe.slot(), number)
    }

    /// Whether a node should hold a fragment of the stripes of a slot, in any code.
    pub fn owns_any(&self, node: NodeId, slot: Slot) -> bool {
        self.tables.iter().any(|table| table.code.numbers().any(|number| table.owner(slot, number) == Some(node)))
    }

    /// Whether every fragment has the same owner in `other`.
    pub fn has_owners_of(&self, other: &Coding) -> bool {
        self.tables.iter().all(|table| other.table(table.code).is_none_or(|other| table.has_owners_of(other)))
    }

    /// Whether these fragments, each of another number, would outlast one failure of the kind `domain` (P1). The one judge of that, for writers
    /// and masters.
    pub fn outlasts(&self, domain: FailureDomain, code: Code, holders: impl IntoIterator<Item = Holder>) -> bool {
        margin(code, &self.members, &Vec::from_iter(holders)).is_some_and(|margin| FailureDomain::of(margin) >= domain)
    }

    /// The disks of the ring that take fragments.
    pub fn disks(&self) -> usize {
        self.members.iter().map(|member| usize::from(member.disks)).sum()
    }
}
