//! Tests of the queries, on states that commands made.

mod damage;
mod files;
mod heal;
mod list;
mod others;
mod website;

use crate::query::PageLimits;
use crate::state::MembershipIndex;
use crate::state::tests::World;
use std::sync::Arc;

const LIMITS: PageLimits = PageLimits { entries: 100, nodes: 100, places: 100 };

fn members(world: &World) -> Arc<MembershipIndex> {
    world.members()
}
