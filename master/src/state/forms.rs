//! The forms of a chunk: a writer lists its own and removes none (C2); only a conversion retires others (C3); and a retired form is released
//! when no reader and no backup can need it (C4).
//!
//! The masters cannot see whether a stripe is really its chunk. So a false one must not take the place of anything: it harms only the file
//! that was committed with it.

use super::chunks::{self, ReceiptHolders};
use super::hold::HeldStamp;
use super::tx::{ApplyResult, Tx};
use crate::store::StoreError;
use crate::store::key::{
    CollectionKey, Due, DueKey, FormState, Forms, ReferenceKey, ReferenceRow, ReleasedKey, StripeCountsKey, StripeForm,
    StripeKey, StripeRow,
};
use cairn_common::chunk::ChunkAddress;
use cairn_common::coding::Holder;
use cairn_common::ids::Stamp;
use cairn_common::limits::{RECODED_MAX, STRIPES_MAX};
use cairn_common::seam::seeded_bug;
use cairn_common::stripe::{Code, StripeId};
use cairn_common::wire::coding::{Recode, StripeReceipts};
use cairn_common::wire::command::{ChunkReceipts, CommandOutput, Refusal};

/// Writers leave room for the stripe that replaces theirs.
const WRITTEN_STRIPES_MAX: usize = STRIPES_MAX - 2;

/// The fragments of a stripe of a chunk of `length` bytes whose receipts count, if they are a quorum (P1).
pub(super) fn durable_fragments(
    tx: &Tx<'_>,
    written: &StripeReceipts,
    length: u32,
    receipts: &mut ReceiptHolders,
) -> Result<Option<usize>, StoreError> {
    let (stripe, mut holders) = (&written.stripe, Vec::new());
    let Some(coding) =
        tx.members().coding.as_ref().filter(|it| it.table(stripe.code).is_some() && stripe.chunk_length == length)
    else {
        return Ok(None);
    };
    for (_, receipt) in written.receipts.range(stripe.code.numbers()) {
        if receipts.counts(tx, receipt, stripe.fragment_length)? {
            holders.push(Holder { node: receipt.node, volume: Some(receipt.volume) });
        }
    }
    let count = holders.len();
    Ok(coding.outlasts(coding.quorum_at(tx.stamp()), stripe.code, holders).then_some(count))
}

/// Lists a writer's stripe.
pub(super) fn list_written(tx: &mut Tx<'_>, forms: &mut Forms, written: &StripeReceipts) -> ApplyResult<()> {
    if list_stripe(tx, forms, written, WRITTEN_STRIPES_MAX)? {
        return Ok(());
    }
    let reason = "a chunk of this file is stored in too many forms: try again when `cairn admin code status` shows nothing to convert or retired";
    Err(Refusal::Unsupported(reason.to_owned()).into())
}

/// Lists a stripe, or lists it again, which cancels its release. `false`: the chunk has `most` others.
fn list_stripe(tx: &mut Tx<'_>, forms: &mut Forms, written: &StripeReceipts, most: usize) -> Result<bool, StoreError> {
    let StripeReceipts { stripe, is_compressed, .. } = *written;
    let (id, fragment_length, state) = (stripe.id(), stripe.fragment_length, FormState::Listed);
    if let Some(known) = forms.stripes.iter_mut().find(|known| known.id == id) {
        (known.state, known.is_compressed) = (state, known.is_compressed || is_compressed);
    } else if forms.stripes.len() < most {
        forms.stripes.push(StripeForm { id, fragment_length, is_compressed, state });
        tx.put(&StripeKey(id), &StripeRow { chunk: stripe.chunk, fragment_length });
        forget_release(tx, ReferenceKey::of(id.address()))?;
        count(tx, id.code(), 1)?;
    } else {
        return Ok(false);
    }
    Ok(true)
}

/// Lists a chunk's replicas, or lists them again.
pub(super) fn list_replicas(tx: &mut Tx<'_>, key: ReferenceKey, forms: &mut Forms) -> Result<(), StoreError> {
    if forms.replicas.replace(FormState::Listed).is_none() { forget_release(tx, key) } else { Ok(()) }
}

/// No record may explain a reference that is lost afterwards.
fn forget_release(tx: &mut Tx<'_>, key: ReferenceKey) -> Result<(), StoreError> {
    if tx.get(&ReleasedKey(key))?.is_some() {
        tx.delete(&ReleasedKey(key));
    }
    Ok(())
}

fn count(tx: &mut Tx<'_>, code: Code, change: i64) -> Result<(), StoreError> {
    let mut counts = tx.get(&StripeCountsKey)?.unwrap_or_default();
    let count = counts.entry(code).or_default();
    *count = count.saturating_add_signed(change);
    counts.retain(|_, count| *count > 0);
    if counts.is_empty() {
        tx.delete(&StripeCountsKey)
    } else {
        tx.put(&StripeCountsKey, &counts)
    }
    Ok(())
}

pub(super) fn recode(tx: &mut Tx<'_>, recode: &Recode) -> ApplyResult<CommandOutput> {
    if recode.replicas.len() + recode.stripes.len() > RECODED_MAX {
        return Err(Refusal::Invalid(format!("at most {RECODED_MAX} chunks at a time")).into());
    }
    let mut written = Vec::new();
    for replicas in recode.replicas.iter().filter(|it| !it.address.is_fragment()) {
        to_replicas(tx, replicas)?;
        written.push(replicas.address);
    }
    for stripe in recode.stripes.iter().filter(|it| !it.stripe.chunk.is_fragment()) {
        to_stripe(tx, stripe)?;
        written.push(stripe.stripe.id().address());
    }
    // What was passed over.
    chunks::release_abandoned(tx, &written)
}

fn to_stripe(tx: &mut Tx<'_>, written: &StripeReceipts) -> Result<(), StoreError> {
    let (stripe, key) = (written.stripe, ReferenceKey::of(written.stripe.chunk));
    let Some(mut row) = tx.get(&key)?.filter(|row| row.follows) else { return Ok(()) };
    let body_length = stripe.code.body_length(row.length, stripe.fragment_length);
    let is_wanted =
        tx.members().coding.as_ref().is_some_and(|it| it.wants(stripe.code, body_length, written.is_compressed));
    let durable = durable_fragments(tx, written, row.length, &mut ReceiptHolders::default())?;
    if is_wanted
        && durable == Some(stripe.code.width().into())
        && list_stripe(tx, &mut row.forms, written, STRIPES_MAX)?
    {
        retire_others(tx, key, row, Some(stripe.id()))?;
    }
    Ok(())
}

fn to_replicas(tx: &mut Tx<'_>, written: &ChunkReceipts) -> Result<(), StoreError> {
    let key = ReferenceKey::of(written.address);
    let Some(mut row) = tx.get(&key)? else { return Ok(()) };
    let (members, mut holders) = (tx.members(), ReceiptHolders::default());
    let nodes = members.membership.ring().map_or(0, |ring| ring.members.len());
    let wanted = usize::from(row.copies(members.membership.replicas)).min(nodes).max(1);
    let is_wanted = members.coding.as_ref().is_none_or(|coding| coding.code.is_none());
    holders.count(tx, row.length, written.receipts.iter())?;
    if is_wanted && holders.nodes.len() >= wanted {
        chunks::note_misplaced(tx, row.copies(tx.members().membership.replicas), key, &holders.nodes)?;
        list_replicas(tx, key, &mut row.forms)?;
        retire_others(tx, key, row, None)?;
    }
    Ok(())
}

/// Retires all forms but the stripe `kept`, or else the replicas. Those stay as well where a bucket has a replica count of its own.
fn retire_others(
    tx: &mut Tx<'_>,
    key: ReferenceKey,
    mut row: ReferenceRow,
    kept: Option<StripeId>,
) -> Result<(), StoreError> {
    let (now, grace_ms) = (tx.stamp(), tx.get(&CollectionKey)?.unwrap_or_default().read_grace_ms);
    let replicas =
        row.forms.replicas.as_mut().filter(|_| kept.is_some() && row.asked == 0).map(|state| (key.address, state));
    let stripes = row.forms.stripes.iter_mut().filter(|stripe| Some(stripe.id) != kept);
    for (form, state) in stripes.map(|stripe| (stripe.id.address(), &mut stripe.state)).chain(replicas) {
        if *state == FormState::Listed {
            *state = FormState::Retired(now);
            tx.put(&DueKey { due: now.plus_ms(grace_ms), what: Due::Form(form) }, &now);
        }
    }
    tx.put(&key, &row);
    Ok(())
}

/// Releases a retired form, or says until when it must stay. One that was listed again, or has gone with its chunk, needs nothing.
pub(super) fn release_retired(
    tx: &mut Tx<'_>,
    form: ChunkAddress,
    holds: &[HeldStamp],
) -> Result<Option<Stamp>, StoreError> {
    let stripe = StripeId::of(&form);
    let chunk = match stripe {
        Some(id) => tx.get(&StripeKey(id))?.map(|row| row.chunk),
        None => Some(form),
    };
    let Some(key) = chunk.map(ReferenceKey::of) else { return Ok(None) };
    let Some(mut row) = tx.get(&key)? else { return Ok(None) };
    let Some(FormState::Retired(retired)) = row.forms.state(&form) else { return Ok(None) };
    let holding = holds.iter().filter(|held| held.stamp < retired).map(|held| held.until);
    let until = holding.fold(retired.plus_ms(tx.get(&CollectionKey)?.unwrap_or_default().read_grace_ms), Stamp::max);
    if until > tx.stamp() && !seeded_bug("release-form-early") {
        return Ok(Some(until));
    }
    match stripe {
        Some(id) => {
            row.forms.stripes.retain(|other| other.id != id);
            release_stripe(tx, id)?;
        }
        None => {
            row.forms.replicas = None;
            chunks::release_replicas(tx, key)?;
        }
    }
    tx.put(&key, &row);
    Ok(None)
}

/// Lets chunkservers collect the fragments of a stripe.
pub(super) fn release_stripe(tx: &mut Tx<'_>, id: StripeId) -> Result<(), StoreError> {
    tx.delete(&StripeKey(id));
    tx.put(&ReleasedKey(ReferenceKey::of(id.address())), &tx.stamp());
    count(tx, id.code(), -1)
}
