//! The forms of chunks: writers list theirs (C2), a conversion retires the others (C3), and those are released after the read grace (C4).

use super::{Masters, MastersInner, keys};
use cairn_common::auth::Receipt;
use cairn_common::chunk::{ChunkAddress, VerifiedChunk};
use cairn_common::coding::{FailureDomain, Holder};
use cairn_common::ids::{NodeId, Stamp};
use cairn_common::seam::seeded_bug;
use cairn_common::stripe::{StripeId, StripeName};
use cairn_common::wire::coding::StripeReceipts;
use cairn_common::wire::repair::ReferencedChunk;
use std::collections::BTreeSet;

/// How long a retired form stays for its readers.
pub(in super::super) const FORM_GRACE_MS: u64 = 20_000;

/// A form as it was written, with the receipts for it.
#[derive(Clone, Debug)]
pub(in super::super) enum Written {
    Replicas(Vec<Receipt>),
    Stripe(StripeReceipts),
}

/// Replicas or fragments, each with the node whose receipt for it counts.
pub(in super::super) type Counted = Vec<(ChunkAddress, NodeId)>;

/// A form that something refers to.
#[derive(Clone, Debug)]
pub(in super::super) struct Form {
    chunk: ChunkAddress,
    /// With whether its writer tried to compress it; `None`: whole replicas.
    stripe: Option<(StripeName, bool)>,
    /// When it is released, if it is retired.
    pub(in super::super) retired_until: Option<u64>,
    /// The fragments that receipts were counted for.
    pub(in super::super) attested: BTreeSet<u8>,
    /// What the stripe outlasts: the quorum of its write, unless a table of its code has survived less since.
    pub(in super::super) outlasts: FailureDomain,
}

impl Masters {
    /// Lists a form that has receipts for all of it, if it is the wanted one, and retires the others. Answers which receipts counted.
    pub(in super::super) fn recode(&self, window: Stamp, chunk: &VerifiedChunk, written: &Written) -> Option<Counted> {
        let until = self.timeline.now_ms() + FORM_GRACE_MS;
        let mut inner = self.lock();
        let stamp = inner.command();
        let counted = inner.durable(window, chunk, written)?;
        let (stripe, whole) = match written {
            Written::Replicas(_) => (None, inner.copies),
            Written::Stripe(it) => (Some((it.stripe, it.is_compressed)), it.stripe.code.width()),
        };
        let is_referenced = inner.counts.contains_key(&chunk.address());
        if !(inner.windows.contains_key(&window) && is_referenced && inner.wants(stripe))
            || counted.len() < usize::from(whole)
        {
            return None;
        }
        let kept = inner.list(chunk, written, &counted, stamp);
        for (_, form) in inner.forms.iter_mut().filter(|(other, it)| it.chunk == chunk.address() && **other != kept) {
            form.retired_until.get_or_insert(until);
        }
        Some(counted)
    }
}

impl MastersInner {
    /// The receipts that count, if they are a quorum.
    pub(super) fn durable(&self, window: Stamp, chunk: &VerifiedChunk, written: &Written) -> Option<Counted> {
        let counts = |address: &ChunkAddress, length: u32, receipt: &Receipt| {
            let Receipt { node, volume, boot, .. } = *receipt;
            let live = self.state.membership.volume_is_live(node, volume, boot);
            Stamp(receipt.window.0) == window
                && receipt.length == length
                && keys(node).check_receipt(receipt, address).is_ok()
                && (live || seeded_bug("count-receipts-of-dead-volumes"))
        };
        let is_lax = seeded_bug("commit-below-quorum");
        match written {
            Written::Replicas(receipts) => {
                let good = receipts.iter().filter(|receipt| counts(&chunk.address(), chunk.length(), receipt));
                let nodes: BTreeSet<NodeId> = good.map(|receipt| receipt.node).collect();
                let quorum = cairn_common::quorum::write_quorum(self.copies) - usize::from(is_lax);
                (nodes.len() >= quorum).then(|| nodes.into_iter().map(|node| (chunk.address(), node)).collect())
            }
            Written::Stripe(StripeReceipts { stripe, receipts, .. }) => {
                let (id, coding) = (stripe.id(), self.coding.as_ref()?);
                let mut good: Vec<_> = receipts.iter().map(|(number, it)| (id.fragment(*number), it)).collect();
                good.retain(|(address, receipt)| counts(address, stripe.fragment_length, receipt));
                let holders = good.iter().map(|(_, it)| Holder { node: it.node, volume: Some(it.volume) });
                let quorum = if is_lax { FailureDomain::Nothing } else { coding.quorum_at(self.state.stamp) };
                let is_durable = coding.outlasts(quorum, stripe.code, holders);
                is_durable.then(|| good.iter().map(|(address, receipt)| (*address, receipt.node)).collect())
            }
        }
    }

    /// Lists a form, or lists it again, which cancels its release. Returns its address.
    pub(super) fn list(
        &mut self,
        chunk: &VerifiedChunk,
        written: &Written,
        counted: &Counted,
        stamp: Stamp,
    ) -> ChunkAddress {
        let (address, length, copies, stripe) = match written {
            Written::Replicas(_) => (chunk.address(), chunk.length(), self.copies, None),
            Written::Stripe(StripeReceipts { stripe, is_compressed, .. }) => {
                (stripe.id().address(), stripe.fragment_length, stripe.code.width(), Some((*stripe, *is_compressed)))
            }
        };
        let quorum = self.coding.as_ref().map(|coding| coding.quorum_at(stamp)).unwrap_or_default();
        let outlasts = stripe.map(|(name, _)| quorum.min(self.survivals[&name.code])).unwrap_or_default();
        let new = Form { chunk: chunk.address(), stripe, retired_until: None, attested: BTreeSet::new(), outlasts };
        let form = self.forms.entry(address).or_insert(new);
        (form.stripe, form.retired_until) = (stripe, None);
        form.outlasts = form.outlasts.max(outlasts);
        form.attested.extend(counted.iter().filter_map(|(address, _)| Some(StripeId::split(address)?.1)));
        self.referred_since.entry(address).or_insert(stamp);
        self.state.chunks.insert((address.slot(), address), ReferencedChunk { address, length, copies });
        address
    }

    /// Whether a writer would make this form now.
    fn wants(&self, stripe: Option<(StripeName, bool)>) -> bool {
        let Some(coding) = &self.coding else { return stripe.is_none() };
        stripe.map_or(coding.code.is_none(), |(name, is_compressed)| {
            coding.wants(name.code, name.code.body_length(name.chunk_length, name.fragment_length), is_compressed)
        })
    }

    /// The forms that a reader of a chunk is told of.
    pub(in super::super) fn listed(&self, chunk: ChunkAddress) -> Vec<ChunkAddress> {
        let listed = self.forms.iter().filter(|(_, form)| form.chunk == chunk && form.retired_until.is_none());
        listed.map(|(address, _)| *address).collect()
    }

    /// The chunk of a form, unless that is retired.
    pub(super) fn listed_chunk(&self, form: &ChunkAddress) -> Option<ChunkAddress> {
        self.forms.get(form).filter(|form| form.retired_until.is_none()).map(|form| form.chunk)
    }

    /// Chunks that have a form which is not the wanted one, or several.
    pub(in super::super) fn to_convert(&self) -> Vec<ChunkAddress> {
        let is_right = |chunk| matches!(&self.listed(chunk)[..], [one] if self.wants(self.forms[one].stripe));
        self.counts.keys().copied().filter(|chunk| !is_right(*chunk)).collect()
    }

    /// Releases the retired forms whose grace is over.
    pub(super) fn release_retired(&mut self, now_ms: u64) {
        let is_due = |until: u64| until <= now_ms || seeded_bug("release-form-early");
        if self.release_forms(|form| form.retired_until.is_some_and(is_due)) {
            self.command();
        }
    }

    /// Releases all forms of a chunk that has lost its last reference.
    pub(super) fn release_chunk(&mut self, chunk: ChunkAddress) {
        self.release_forms(|form| form.chunk == chunk);
    }

    /// Returns whether there was any.
    fn release_forms(&mut self, is_over: impl Fn(&Form) -> bool) -> bool {
        let over: Vec<ChunkAddress> = self.forms.iter().filter(|(_, it)| is_over(it)).map(|(it, _)| *it).collect();
        for address in &over {
            self.forms.remove(address);
            self.referred_since.remove(address);
            self.state.chunks.remove(&(address.slot(), *address));
            self.state.released.insert(*address);
        }
        !over.is_empty()
    }
}
