//! The scrub's progress, and each slot's last scrub time: a small file on the disk, replaced whole.

use super::identity::{sealed, unsealed};
use cairn_common::ids::Slot;
use cairn_common::ring::SLOTS;

const MAGIC: &[u8; 8] = b"CAIRNSCB";
const FORMAT: u8 = 2;

/// The scrub's progress. Without it, the scrub starts over.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub(crate) struct ScrubCursor {
    /// Slots before this one were read in the pass that is under way; zero: none is.
    pub(crate) slot: Slot,
    /// When the last whole pass ended, in milliseconds since 1970; zero: none has.
    pub(crate) ended_ms: u64,
    /// When the next one begins.
    pub(crate) due_ms: u64,
}

/// A volume's scrub state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct SlotScrubTimes {
    pub(super) mark: ScrubCursor,
    /// When each slot was last fully scrubbed, in seconds since 1970; zero: never.
    slots: Vec<u32>,
}

impl SlotScrubTimes {
    /// Of a volume on which nothing was scrubbed yet.
    pub(super) fn nothing() -> SlotScrubTimes {
        SlotScrubTimes { mark: ScrubCursor::default(), slots: vec![0; SLOTS] }
    }

    /// Of a volume that holds nothing: there is nothing to scrub in any slot.
    pub(super) fn empty(now_ms: u64) -> SlotScrubTimes {
        SlotScrubTimes { mark: ScrubCursor::default(), slots: vec![seconds(now_ms); SLOTS] }
    }

    /// Records that the whole slot was scrubbed at `now_ms` or since.
    pub(super) fn read_back(&mut self, slot: Slot, now_ms: u64) {
        self.slots[usize::from(slot.0)] = seconds(now_ms);
    }

    /// When the slot was last fully scrubbed, in milliseconds since 1970; zero: never.
    pub(super) fn slot_ms(&self, slot: Slot) -> u64 {
        u64::from(self.slots[usize::from(slot.0)]) * 1_000
    }

    /// The same of the slot that has waited longest.
    pub(super) fn oldest_ms(&self) -> u64 {
        u64::from(self.slots.iter().copied().min().unwrap_or(0)) * 1_000
    }

    pub(super) fn encode(&self) -> Vec<u8> {
        let mut bytes = MAGIC.to_vec();
        bytes.push(FORMAT);
        bytes.extend_from_slice(&self.mark.slot.0.to_be_bytes());
        bytes.extend_from_slice(&self.mark.ended_ms.to_be_bytes());
        bytes.extend_from_slice(&self.mark.due_ms.to_be_bytes());
        bytes.extend(self.slots.iter().flat_map(|seconds| seconds.to_be_bytes()));
        sealed(bytes)
    }

    /// `None`: nothing of ours.
    pub(super) fn decode(bytes: &[u8]) -> Option<SlotScrubTimes> {
        let (head, slots) = unsealed(bytes, MAGIC)?.split_first_chunk::<27>()?;
        let slot = Slot(u16::from_be_bytes([head[9], head[10]]));
        let (ended, due) = (head[11..19].try_into().ok()?, head[19..].try_into().ok()?);
        let mark = ScrubCursor { slot, ended_ms: u64::from_be_bytes(ended), due_ms: u64::from_be_bytes(due) };
        let (slots, rest) = slots.as_chunks::<4>();
        let is_ours = head[8] == FORMAT && usize::from(slot.0) < SLOTS && slots.len() == SLOTS && rest.is_empty();
        is_ours
            .then(|| SlotScrubTimes { mark, slots: slots.iter().map(|seconds| u32::from_be_bytes(*seconds)).collect() })
    }
}

/// Full seconds, which last until 2106.
fn seconds(ms: u64) -> u32 {
    u32::try_from(ms / 1_000).unwrap_or(u32::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_is_read_as_it_was_written_or_not_at_all() {
        let mark = ScrubCursor { slot: Slot(0x1234), ended_ms: 5, due_ms: 6 };
        let mut scrubbed = SlotScrubTimes { mark, ..SlotScrubTimes::empty(7_000) };
        scrubbed.read_back(Slot(1), 0x0809_0a0b * 1_000 + 999);
        let bytes = scrubbed.encode();
        let pinned = "434149524e53434202123400000000000000050000000000000006000000070809 0a0b00000007";
        assert_eq!(hex::encode(&bytes[..39]), pinned.replace(' ', ""));
        assert_eq!(bytes.len(), 27 + 4 * SLOTS + 32);
        assert_eq!(SlotScrubTimes::decode(&bytes), Some(scrubbed.clone()));
        for at in (0..64).chain(bytes.len() - 64..bytes.len()) {
            let mut bad = bytes.clone();
            bad[at] ^= 1;
            assert_eq!(SlotScrubTimes::decode(&bad), None, "byte {at}");
            assert_eq!(SlotScrubTimes::decode(&bytes[..at]), None, "cut at {at}");
        }
        let beyond = SlotScrubTimes { mark: ScrubCursor { slot: Slot(SLOTS as u16), ..mark }, ..scrubbed };
        assert_eq!(SlotScrubTimes::decode(&beyond.encode()), None);
    }

    #[test]
    fn the_slot_that_has_waited_longest_counts() {
        let mut scrubbed = SlotScrubTimes::empty(5_000);
        assert_eq!((scrubbed.slot_ms(Slot(3)), scrubbed.oldest_ms()), (5_000, 5_000));
        (0..SLOTS as u16 - 1).for_each(|slot| scrubbed.read_back(Slot(slot), 9_000));
        assert_eq!((scrubbed.slot_ms(Slot(3)), scrubbed.oldest_ms()), (9_000, 5_000));
        scrubbed.read_back(Slot(SLOTS as u16 - 1), 8_000);
        assert_eq!(scrubbed.oldest_ms(), 8_000);
        assert_eq!(SlotScrubTimes::nothing().oldest_ms(), 0);
    }
}
