//! Admin settings for collection and rebalancing. Chunkservers do both and get the settings from the leader. Also
//! records the lost chunks that they report to it.

use super::tx::{ApplyResult, Tx};
use crate::store::key::{CollectionKey, Due, DueKey, LostKey, RebalanceKey};
use cairn_common::chunk::ChunkAddress;
use cairn_common::limits::{LOST_KNOWN_MAX, OPEN_TICKET_TTL_MS};
use cairn_common::wire::command::{CommandOutput, Refusal};

/// Pauses or resumes collection, approves one that stopped, and sets how long references of removed data are kept.
pub(super) fn set(
    tx: &mut Tx<'_>,
    paused: Option<bool>,
    approve: bool,
    read_grace_ms: Option<u64>,
) -> ApplyResult<CommandOutput> {
    // More than a year is a typo; a bucket that keeps history is the way to keep things.
    if read_grace_ms.is_some_and(|grace_ms| grace_ms > 366 * OPEN_TICKET_TTL_MS) {
        return Err(Refusal::Invalid("references of what was removed are kept for a year at most".to_owned()).into());
    }
    let mut row = tx.get(&CollectionKey)?.unwrap_or_default();
    row.paused = paused.unwrap_or(row.paused);
    if read_grace_ms.is_some_and(|grace_ms| grace_ms < row.read_grace_ms) && tx.all_have_level(3)? {
        tx.put(&DueKey { due: tx.stamp(), what: Due::ShorterGrace }, &tx.stamp());
    }
    row.read_grace_ms = read_grace_ms.unwrap_or(row.read_grace_ms);
    if approve {
        row.approved = tx.stamp();
    }
    tx.put(&CollectionKey, &row);
    Ok(CommandOutput::Nothing)
}

/// Pauses or resumes moves, and sets how fast each node fetches.
pub(super) fn set_rebalance(
    tx: &mut Tx<'_>,
    paused: Option<bool>,
    bytes_per_second: Option<u64>,
) -> ApplyResult<CommandOutput> {
    let mut row = tx.get(&RebalanceKey)?.unwrap_or_default();
    row.paused = paused.unwrap_or(row.paused);
    row.bytes_per_second = bytes_per_second.unwrap_or(row.bytes_per_second);
    tx.put(&RebalanceKey, &row);
    Ok(CommandOutput::Nothing)
}

/// Records the chunks without a good replica, so that every master can report damaged files.
pub(super) fn set_lost(tx: &mut Tx<'_>, chunks: &[ChunkAddress]) -> ApplyResult<CommandOutput> {
    if chunks.len() > LOST_KNOWN_MAX || !chunks.is_sorted() {
        return Err(Refusal::Invalid(format!("at most {LOST_KNOWN_MAX} lost chunks are noted, in order")).into());
    }
    if chunks.is_empty() {
        tx.delete(&LostKey);
    } else {
        tx.put(&LostKey, &chunks.to_vec());
    }
    Ok(CommandOutput::Nothing)
}
