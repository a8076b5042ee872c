//! Manifests, their holders, and the references they hold.

use super::tally::{Counted, Tally};
use super::{Violation, Violations, each};
use crate::state::chunks;
use crate::store::key::{
    AnyReference, AnyReferenceKey, Due, DueKey, FilePartsKey, FilePartsRow, Forms, HoldersKey, ManifestKey,
    ManifestRow, ReferenceKey, RowKey, SegmentKey, SegmentRow, StagingKey, StripeCounts, StripeCountsKey, StripeKey,
    StripeRow,
};
use crate::store::{EntryWalk, MetaView, StoreError, Table};
use cairn_common::chunk::ChunkAddress;
use cairn_common::ids::ManifestId;
use cairn_common::limits::SEGMENT_ENTRIES;
use cairn_common::manifest::{Entry, Extent, RootHasher};
use cairn_common::stripe::StripeId;
use std::collections::BTreeSet;

/// What the pass has counted so far.
struct ManifestTotals<'a> {
    view: &'a dyn MetaView,
    tally: Tally,
    /// Manifests that may have segments and no row: staged uploads, and those that are being released.
    without_row: BTreeSet<ManifestId>,
}

/// Checks all of them, and adds their counts and what they hold to the tally.
pub(super) fn check(view: &dyn MetaView, tally: Tally, violations: &mut Violations) -> Result<Tally, StoreError> {
    let mut found = ManifestTotals { view, tally, without_row: BTreeSet::new() };
    found.release_queue(violations)?;
    each::<ManifestKey>(view, Vec::new(), |ManifestKey(id), row| {
        found.tally.expect(Counted::Manifest(id), 1);
        found.count(&row.embedded);
        found.entries(id, &row, violations)
    })?;
    found.parts(violations)?;
    found.uploads(violations)?;
    found.segments(violations)?;
    found.shared(violations)?;
    found.references(violations)?;
    Ok(found.tally)
}

impl ManifestTotals<'_> {
    fn release_queue(&mut self, violations: &mut Violations) -> Result<(), StoreError> {
        each::<DueKey>(self.view, DueKey::all(), |key, _| {
            let Due::Release(manifest) = key.what else { return Ok(()) };
            let is_wrong = if self.view.row(&ManifestKey(manifest))?.is_some() {
                self.tally.release(manifest);
                self.view.row(&HoldersKey::Manifest(manifest))?.is_some()
            } else {
                !self.without_row.insert(manifest)
            };
            violations.extend(is_wrong.then_some(Violation::ReleaseQueue(manifest)));
            Ok(())
        })
    }

    /// Whether the entries of a manifest are what its row says.
    fn entries(&self, id: ManifestId, row: &ManifestRow, violations: &mut Violations) -> Result<(), StoreError> {
        let (mut hasher, mut tail, mut as_row_says) = (RootHasher::new(), Vec::new(), true);
        let mut walk = EntryWalk::at(self.view, id, row.clone(), 0)?;
        let whole = loop {
            match walk.next() {
                Ok(Some((_, entry))) => {
                    as_row_says &= matches!(entry.extent, Extent::Range { .. }) == row.composite;
                    tail.push(entry);
                    if tail.len() == SEGMENT_ENTRIES {
                        hasher.segment(&tail);
                        tail.clear();
                    }
                }
                Ok(None) => break true,
                Err(StoreError::Missing { .. }) => break false,
                Err(error) => return Err(error),
            }
        };
        as_row_says &= whole
            && hasher.entries() + tail.len() as u64 == row.entries
            && hasher.finish(&tail) == row.root
            && row.embedded.is_empty() != row.is_embedded();
        if !as_row_says {
            violations.push(Violation::ManifestContent(id));
        }
        Ok(())
    }

    fn count(&mut self, entries: &[Entry]) {
        for address in chunks::runs(entries) {
            self.tally.hold(Counted::Chunk(address));
        }
        for entry in entries {
            if let Extent::Range { manifest, .. } = entry.extent {
                self.tally.hold(Counted::Manifest(manifest));
            }
        }
    }

    /// Lengths of parts belong to a manifest of ranges, and come to its length.
    fn parts(&self, violations: &mut Violations) -> Result<(), StoreError> {
        each::<FilePartsKey>(self.view, FilePartsKey::all(), |key, FilePartsRow { lengths, .. }| {
            let whole: u64 = lengths.iter().sum();
            let manifest = self.view.row(&ManifestKey(key.0))?;
            if !manifest.is_some_and(|row| row.composite && row.length == whole && lengths.len() > 1) {
                violations.push(Violation::Orphan { table: Table::System, key: hex::encode(key.encode()) });
            }
            Ok(())
        })
    }

    fn uploads(&mut self, violations: &mut Violations) -> Result<(), StoreError> {
        let mut due = BTreeSet::new();
        each::<DueKey>(self.view, DueKey::all(), |key, _| {
            if let Due::Staging(upload) = key.what {
                due.insert(upload);
            }
            Ok(())
        })?;
        each::<StagingKey>(self.view, StagingKey::all(), |key, _| {
            self.without_row.insert(key.manifest());
            if !due.contains(&key.0) {
                violations.push(Violation::Upload(key.0));
            }
            Ok(())
        })
    }

    fn segments(&mut self, violations: &mut Violations) -> Result<(), StoreError> {
        each::<SegmentKey>(self.view, Vec::new(), |key, SegmentRow { entries, .. }| {
            self.count(&entries);
            if !self.without_row.contains(&key.manifest) && self.view.row(&ManifestKey(key.manifest))?.is_none() {
                violations.push(Violation::Orphan { table: Table::Segments, key: hex::encode(key.encode()) });
            }
            Ok(())
        })
    }

    /// The rows that count the holders of a manifest beyond the first.
    fn shared(&mut self, violations: &mut Violations) -> Result<(), StoreError> {
        each::<HoldersKey>(self.view, HoldersKey::all(), |key, more| {
            let HoldersKey::Manifest(manifest) = key else { return Ok(()) };
            match self.view.row(&ManifestKey(manifest))? {
                Some(_) => self.tally.expect(Counted::Manifest(manifest), more),
                None => violations.push(Violation::Orphan { table: HoldersKey::TABLE, key: hex::encode(key.encode()) }),
            }
            Ok(())
        })
    }

    fn references(&mut self, violations: &mut Violations) -> Result<(), StoreError> {
        let mut stripes = StripeCounts::new();
        each::<AnyReferenceKey>(self.view, Vec::new(), |AnyReferenceKey(key), row| {
            let is_right = match (StripeId::of(&key.address), row) {
                (None, AnyReference::Chunk(row)) => {
                    self.tally.expect(Counted::Chunk(key.address), row.count);
                    row.count > 0 && self.has_its_forms(key.address, &row.forms)?
                }
                (Some(id), AnyReference::Stripe(row)) => {
                    *stripes.entry(id.code()).or_default() += 1;
                    self.view
                        .row(&ReferenceKey::of(row.chunk))?
                        .is_some_and(|chunk| chunk.forms.state(&key.address).is_some())
                }
                _ => false,
            };
            if !is_right || key.slot != key.address.slot() {
                violations.push(Violation::Orphan { table: Table::References, key: hex::encode(key.encode()) });
            }
            Ok(())
        })?;
        let stored = self.view.row(&StripeCountsKey)?.unwrap_or_default();
        if stored != stripes {
            violations.push(Violation::Total {
                name: "stripes",
                stored: stored.values().sum(),
                counted: stripes.values().sum(),
            });
        }
        Ok(())
    }

    /// Whether a form of a chunk counts, and each of its stripes has its row.
    fn has_its_forms(&self, chunk: ChunkAddress, forms: &Forms) -> Result<bool, StoreError> {
        let mut is_right = forms.has_replicas() || forms.listed_stripes().next().is_some();
        for stripe in &forms.stripes {
            is_right &= self.view.row(&StripeKey(stripe.id))?
                == Some(StripeRow { chunk, fragment_length: stripe.fragment_length });
        }
        Ok(is_right)
    }
}
