//! Compares stored reference counts with counted ones, in bounded memory.
//!
//! A count for each chunk, manifest and inline object would not fit. So the first pass only keeps a sum for each of 65,536 partitions:
//! a holder adds the hash of what it holds, and a stored count subtracts it as many times. Where all counts are right, the sum is zero.
//! Wrong counts cancel each other only by a chance of about 2⁻⁶⁴. A second pass counts exactly, in partitions whose sum is not zero.

use super::{Violation, Violations};
use cairn_common::chunk::ChunkAddress;
use cairn_common::ids::ManifestId;
use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};

/// Partitions that are counted exactly: a thousandth of the state.
const EXACT_PARTITIONS_MAX: usize = 64;

/// What has a reference count.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum Counted {
    Inline(u64),
    Manifest(ManifestId),
    Chunk(ChunkAddress),
}

/// The counts of one pass.
#[derive(Default)]
pub(super) struct Tally {
    sums: BTreeMap<u16, u64>,
    exact_in: BTreeSet<u16>,
    /// The stored count, and the holders that were found.
    exact: BTreeMap<Counted, (i64, u64)>,
}

impl Tally {
    /// Records one holder.
    pub(super) fn hold(&mut self, what: Counted) {
        self.add(what, 0, 1);
    }

    /// Records that a row accounts for `count` holders.
    pub(super) fn expect(&mut self, what: Counted, count: u64) {
        self.add(what, count.cast_signed(), 0);
    }

    /// Records that the release queue has taken the place of a manifest's last holder.
    pub(super) fn release(&mut self, manifest: ManifestId) {
        self.add(Counted::Manifest(manifest), -1, 0);
    }

    fn add(&mut self, what: Counted, stored: i64, counted: u64) {
        let hash = BuildHasherDefault::<DefaultHasher>::default().hash_one(what);
        let partition = (hash >> 48) as u16;
        let sum = self.sums.entry(partition).or_default();
        // No multiple of an odd number wraps to zero, so a single wrong count always shows.
        *sum = sum.wrapping_add((hash | 1).wrapping_mul(counted.wrapping_sub(stored.cast_unsigned())));
        if self.exact_in.contains(&partition) {
            let counts = self.exact.entry(what).or_default();
            *counts = (counts.0.wrapping_add(stored), counts.1 + counted);
        }
    }

    fn wrong_partitions(&self) -> impl Iterator<Item = u16> {
        self.sums.iter().filter(|(_, sum)| **sum != 0).map(|(partition, _)| *partition)
    }

    /// The tally for a second pass. `None`: all counts are right.
    pub(super) fn closer_look(&self) -> Option<Tally> {
        let exact_in: BTreeSet<u16> = self.wrong_partitions().take(EXACT_PARTITIONS_MAX).collect();
        (!exact_in.is_empty()).then(|| Tally { exact_in, ..Tally::default() })
    }

    /// Names the wrong counts of a second pass.
    pub(super) fn report(&self, violations: &mut Violations) {
        for (&what, &(stored, counted)) in &self.exact {
            if stored == counted.cast_signed() {
                continue;
            }
            violations.push(match (what, stored.cast_unsigned()) {
                (Counted::Manifest(manifest), _) if stored < 0 => Violation::ReleaseQueue(manifest),
                (Counted::Manifest(manifest), stored) => Violation::ManifestCount { manifest, stored, counted },
                (Counted::Inline(inline), stored) => Violation::InlineCount { inline, stored, counted },
                (Counted::Chunk(address), stored) => Violation::References { address, stored, counted },
            });
        }
        violations.more += self.wrong_partitions().count().saturating_sub(self.exact_in.len());
    }
}
