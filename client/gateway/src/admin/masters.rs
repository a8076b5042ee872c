//! The Raft group.

use cairn_common::wire::master::{MasterMember, MasterRole, MastersStatus};
use serde::Serialize;

/// A member of the group, or a node that is to become one.
#[derive(Clone, Debug, Serialize)]
pub struct MasterRecord {
    /// Its name.
    pub name: String,
    /// Its number.
    pub id: u32,
    /// `leader`, `voter`, `learner` or `waiting`.
    pub role: &'static str,
    /// Whether the leader has had a message from it recently.
    pub active: bool,
    /// In which term the leader leads.
    pub term: u64,
    /// Index of the last log entry that it is known to have.
    pub matched: u64,
    /// Entries of the leader's log that it is not known to have yet.
    pub lag: u64,
    /// Where it is reached.
    pub address: String,
}

impl MasterRecord {
    /// A member of a group.
    pub fn new(group: &MastersStatus, member: &MasterMember) -> MasterRecord {
        MasterRecord {
            name: member.name.clone(),
            id: member.node.0,
            role: match member.role {
                MasterRole::Leader => "leader",
                MasterRole::Voter => "voter",
                MasterRole::Learner => "learner",
                MasterRole::Waiting => "waiting",
            },
            active: member.active,
            term: group.term,
            matched: member.matched,
            lag: group.last.saturating_sub(member.matched),
            address: member.address.clone(),
        }
    }
}
