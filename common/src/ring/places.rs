//! A slot's list, worked out as far as it is read: nearly every chunk needs only the settled places, which cost no draw.

use super::{KEPT_PLACES, Ring};
use crate::ids::{NodeId, Slot};
use std::borrow::Cow;

/// The nodes of a slot in their order. See [`Ring::places`].
#[derive(Clone, Debug)]
pub struct Places<'a> {
    ring: &'a Ring,
    slot: Slot,
    /// The start of the list, as member indexes.
    known: Cow<'a, [u16]>,
    next: usize,
}

impl<'a> Places<'a> {
    pub(super) fn new(ring: &'a Ring, slot: Slot) -> Places<'a> {
        Places { ring, slot, known: Cow::Borrowed(ring.spec.first(slot)), next: 0 }
    }
}

impl Iterator for Places<'_> {
    type Item = NodeId;

    fn next(&mut self) -> Option<NodeId> {
        let members = &self.ring.spec.members;
        if self.next == members.len() {
            return None;
        }
        if self.next == self.known.len() {
            self.known = if self.next < KEPT_PLACES {
                Cow::Borrowed(self.ring.kept(self.slot))
            } else {
                Cow::Owned(self.ring.draw(self.slot, members.len()))
            };
        }
        let member = &members[usize::from(self.known[self.next])];
        self.next += 1;
        Some(member.node)
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        let left = self.ring.spec.members.len() - self.next;
        (left, Some(left))
    }
}
