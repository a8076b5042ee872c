//! Sums over a slot's references: all that a chunkserver needs to verify that it holds what it should, and how many chunks are stored how.

use super::key::{AnyReference, AnyReferenceKey, FormState, ReferenceKey, ReferenceRow, StripeForm, decode_row};
use super::{KeyRange, MetaView, ScanDirection, StoreError, Table};
use cairn_common::backup::pieces;
use cairn_common::chunk::ChunkAddress;
use cairn_common::coding::Coding;
use cairn_common::ids::Slot;
use cairn_common::limits::{DATA_FRAGMENTS_MAX, FRAGMENT_MIN_BYTES};
use cairn_common::stripe::{Code, StripeId};
use cairn_common::wire::chunk::SlotDigest;

/// The sums of one slot. Most slots have few of each.
#[derive(Clone, Debug, Default)]
pub struct SlotSums {
    digests: Vec<(Holding, SlotDigest)>,
    totals: Vec<(Storage, StorageTotals)>,
}

/// What has the same owners throughout a slot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Holding {
    /// Replicas of so many copies.
    Replicas(Copies),
    /// The fragments of this number of a code.
    Fragment(Code, u8),
}

/// A replica count, whatever the cluster default is: see [`ReferenceRow::copies`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Copies {
    asked: u8,
    follows: bool,
}

impl Copies {
    pub(super) fn of(row: &ReferenceRow) -> Copies {
        Copies { asked: row.asked, follows: row.follows }
    }

    /// With the default `cluster`.
    pub fn count(self, cluster: u8) -> u8 {
        self.asked.max(if self.follows { cluster } else { 0 }).max(1)
    }
}

/// How a chunk is stored, as far as that decides whether it is to be converted, and what it survives.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Storage {
    /// Of its replicas, if it has or gets any.
    pub copies: Copies,
    /// Whether it is a piece of the masters' backups. Those are replaced, not converted.
    pub is_backup: bool,
    /// Whether it has replicas that count; `None`: it has none at all.
    pub has_replicas: Option<bool>,
    /// The code of its first stripe that counts.
    pub code: Option<Code>,
    is_compressed: bool,
    has_several_stripes: bool,
    /// Its length after compression, in units of the shortest fragment. Exact only for mirrors, so that slots have few sums.
    size: u8,
}

/// Chunks that are stored alike.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct StorageTotals {
    /// How many.
    pub chunks: u64,
    /// Their bytes.
    pub plain_bytes: u64,
    /// The same after compression.
    pub compressed_bytes: u64,
    /// Bytes of all fragments of the stripes that count.
    pub stripe_bytes: u64,
    /// The same of those that are retired.
    pub retired_stripe_bytes: u64,
}

impl Storage {
    /// That of one chunk, with its sizes.
    pub fn of(address: &ChunkAddress, row: &ReferenceRow) -> (Storage, StorageTotals) {
        let first = row.forms.listed_stripes().next();
        let code = first.map(|stripe| stripe.id.code());
        let compressed = first.zip(code).map_or(row.length, |(stripe, code)| {
            code.body_length(row.length, stripe.fragment_length).saturating_mul(code.data().into()).min(row.length)
        });
        let size = match (compressed / FRAGMENT_MIN_BYTES).min(DATA_FRAGMENTS_MAX.into()) as u8 {
            size if code.is_some_and(Code::is_mirror) => size,
            ..4 => 0,
            _ => DATA_FRAGMENTS_MAX,
        };
        let storage = Storage {
            copies: Copies::of(row),
            is_backup: address.domain == pieces::domain(),
            has_replicas: row.forms.replicas.map(|state| state == FormState::Listed),
            code,
            is_compressed: first.is_some_and(|stripe| stripe.is_compressed),
            has_several_stripes: row.forms.listed_stripes().nth(1).is_some(),
            size,
        };
        let bytes = |stripe: &StripeForm| u64::from(stripe.fragment_length) * u64::from(stripe.id.code().width());
        let stripe_bytes = row.forms.listed_stripes().map(bytes).sum();
        let retired_stripe_bytes = row.forms.stripes.iter().map(bytes).sum::<u64>() - stripe_bytes;
        let (plain_bytes, compressed_bytes) = (row.length.into(), compressed.into());
        (storage, StorageTotals { chunks: 1, plain_bytes, compressed_bytes, stripe_bytes, retired_stripe_bytes })
    }

    /// The code of the stripe that it should have, as far as is known without compressing it.
    pub fn wanted_code(&self, coding: &Coding) -> Option<Code> {
        coding.code_for(u32::from(self.size) * FRAGMENT_MIN_BYTES).filter(|_| self.copies.follows)
    }

    /// Whether it should have replicas: a bucket with a count of its own refers to it, or it gets no stripe.
    pub fn wants_replicas(&self, coding: &Coding) -> bool {
        self.copies.asked > 0 || self.wanted_code(coding).is_none()
    }

    /// Whether it has the forms that it should have, and no others that count.
    pub fn is_wanted(&self, coding: &Coding) -> bool {
        let has_its_stripe = match (self.wanted_code(coding), self.code) {
            (Some(_), Some(code)) => coding.wants(code, u32::from(self.size) * FRAGMENT_MIN_BYTES, self.is_compressed),
            (wanted, code) => wanted == code,
        };
        let has_its_replicas = self.wants_replicas(coding) == (self.has_replicas == Some(true));
        self.is_backup || (has_its_stripe && has_its_replicas && !self.has_several_stripes)
    }
}

impl StorageTotals {
    /// Both together, or this without `other`.
    pub fn combine(&mut self, other: &StorageTotals, operation: fn(u64, u64) -> u64) {
        self.chunks = operation(self.chunks, other.chunks);
        self.plain_bytes = operation(self.plain_bytes, other.plain_bytes);
        self.compressed_bytes = operation(self.compressed_bytes, other.compressed_bytes);
        self.stripe_bytes = operation(self.stripe_bytes, other.stripe_bytes);
        self.retired_stripe_bytes = operation(self.retired_stripe_bytes, other.retired_stripe_bytes);
    }
}

impl SlotSums {
    /// Reads all references of a slot.
    pub fn read(view: &(impl MetaView + ?Sized), slot: Slot) -> Result<SlotSums, StoreError> {
        let mut cursor =
            view.scan(Table::References, KeyRange::prefix(ReferenceKey::of_slot(slot)), ScanDirection::Forward)?;
        let mut sums = SlotSums::default();
        while let Some((AnyReferenceKey(key), row)) = decode_row(&*cursor)? {
            sums.change(key, None, Some(row));
            cursor.advance()?;
        }
        Ok(sums)
    }

    /// Whether the slot has no references.
    pub(super) fn is_empty(&self) -> bool {
        self.digests.is_empty() && self.totals.is_empty()
    }

    /// The row of a chunk or a stripe was `before`, and is `after`.
    pub(super) fn change(&mut self, key: ReferenceKey, before: Option<AnyReference>, after: Option<AnyReference>) {
        if let Some(row) = after {
            self.count(key, &row, SlotDigest::add, u64::saturating_add);
        }
        if let Some(row) = before {
            self.count(key, &row, SlotDigest::remove, u64::saturating_sub);
            self.digests.retain(|(_, digest)| digest.chunks > 0);
            self.totals.retain(|(_, totals)| totals.chunks > 0);
        }
    }

    fn count(
        &mut self,
        key: ReferenceKey,
        row: &AnyReference,
        toggle: fn(&mut SlotDigest, &ChunkAddress),
        operation: fn(u64, u64) -> u64,
    ) {
        let empty = SlotDigest { slot: key.slot, chunks: 0, digest: [0; 16] };
        if let Some(stripe) = StripeId::of(&key.address) {
            for number in stripe.code().numbers() {
                toggle(
                    entry(&mut self.digests, Holding::Fragment(stripe.code(), number), empty),
                    &stripe.fragment(number),
                );
            }
        }
        if let AnyReference::Chunk(row) = row {
            if row.forms.replicas.is_some() {
                toggle(entry(&mut self.digests, Holding::Replicas(Copies::of(row)), empty), &key.address);
            }
            let (storage, totals) = Storage::of(&key.address, row);
            entry(&mut self.totals, storage, StorageTotals::default()).combine(&totals, operation);
        }
    }

    /// Its chunks, by how they are stored.
    pub fn totals(&self) -> &[(Storage, StorageTotals)] {
        &self.totals
    }

    /// The digest of all that a node `owns`; `None`: nothing.
    pub fn wanted(&self, owns: impl Fn(Holding) -> bool) -> Option<SlotDigest> {
        self.digests.iter().filter(|(holding, _)| owns(*holding)).map(|(_, sum)| *sum).reduce(|all, sum| {
            let digest = std::array::from_fn(|at| all.digest[at] ^ sum.digest[at]);
            SlotDigest { chunks: all.chunks + sum.chunks, digest, ..all }
        })
    }
}

/// The value of a key in a short list, which grows by one at a time.
pub(crate) fn entry<K: PartialEq, V>(list: &mut Vec<(K, V)>, key: K, empty: V) -> &mut V {
    let index = list.iter().position(|(other, _)| *other == key).unwrap_or_else(|| {
        list.reserve_exact(1);
        list.push((key, empty));
        list.len() - 1
    });
    &mut list[index].1
}
