//! How nodes and clients follow the membership.

use super::{Actor, Call as _, CallContext, Caller, Master, MasterCall, MasterError, MasterReply, call};
use crate::coding::Coding;
use crate::membership::{Membership, Node};
use crate::wire::Extensible;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// All that differs between two revisions whose rings, coding and settings are the same. That is so after the start of a node, which every
/// other node hears of.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MembershipChanges {
    /// The earlier revision.
    pub since: u64,
    /// The later one.
    pub revision: u64,
    /// The nodes that were added or changed, as they are now.
    pub nodes: Vec<Node>,
}

/// Asks for the membership and the coding that belongs to it, once. `None`: there is none newer than the `known` ones. Cancel-safe.
pub async fn newer_membership(
    master: &dyn Master,
    caller: &Caller,
    known: Option<(&Membership, Option<Arc<Coding>>)>,
) -> Result<Option<(Membership, Option<Arc<Coding>>)>, MasterError> {
    let revision = known.as_ref().map_or(0, |(membership, _)| membership.revision);
    let mut context = CallContext::default();
    context.options.membership_changes = known.is_some();
    let (actor, request) = (Some(Actor::Context(context)), call::Membership { revision }.into());
    match (master.call(caller, MasterCall { actor, request }).await?.without_notes(), known) {
        ((MasterReply::MembershipChanges(Extensible(changes)), _), Some((before, coding)))
            if changes.since == revision =>
        {
            let mut membership = Membership { revision: changes.revision, ..before.clone() };
            membership.nodes.extend(changes.nodes.into_iter().map(|node| (node.id, node)));
            Ok(Some((membership, coding)))
        }
        ((reply, notes), _) => {
            Ok(call::Membership::reply(reply)?.map(|membership| (*membership, notes.and_then(|notes| notes.coding))))
        }
    }
}
