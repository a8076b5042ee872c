//! Sessions: what makes a retry exact.
//!
//! A client numbers its commands. The first result for each number is kept until the client acknowledges it (with a
//! higher `lowest`), and is returned again if the number is resent. So a retry after a lost response neither repeats
//! nor loses anything. A command whose result may have been forgotten is never executed: its session has ended, or its
//! number is below `lowest`. The client learns that the outcome is unknown.
//!
//! Sessions end by commands only, based on the command's stamp. So a master whose clock runs ahead ends none.

use super::tx::{ApplyResult, Tx};
use super::{execute, window};
use crate::store::key::{AnswerKey, ProgressKey, ProgressRow, SessionKey, SessionRow, TotalsKey};
use crate::store::{KeyRange, StoreError};
use cairn_common::ids::{NodeId, SessionId};
use cairn_common::limits::{RELEASE_ROWS_MAX, SESSION_TTL_MAX_MS, SESSION_UNANSWERED_MAX, SESSIONS_MAX, WINDOWS_MAX};
use cairn_common::seam::seeded_bug;
use cairn_common::wire::command::{CommandOutput, CommandResult, Envelope, Refusal, SessionSequence};
use cairn_common::wire::master::Caller;

/// Executes a command unless it was executed before, and remembers its answer.
pub(super) fn once(tx: &mut Tx<'_>, envelope: &Envelope) -> Result<CommandResult, StoreError> {
    let Some(place) = envelope.session else { return execute(tx, envelope) };
    if let Some(outcome) = admit(tx, place)? {
        return Ok(outcome);
    }
    tx.savepoint();
    let outcome = execute(tx, envelope)?;
    if outcome == Err(Refusal::RulesChanged) {
        // Store no result: the command is authorized again and resent under this number.
        return Ok(outcome);
    }
    // The command may have been the session's own end.
    if tx.get(&ProgressKey(place.session))?.is_some() {
        tx.put(&AnswerKey { session: place.session, sequence: place.sequence }, &outcome);
        tx.savepoint();
    }
    Ok(outcome)
}

/// Takes a command into its session; or the answer that it gets without being executed.
fn admit(tx: &mut Tx<'_>, place: SessionSequence) -> Result<Option<CommandResult>, StoreError> {
    let SessionSequence { session, sequence, lowest } = place;
    let progress = match tx.get(&ProgressKey(session))? {
        Some(progress) => progress,
        None if seeded_bug("retry-after-session-end") => return Ok(None),
        None => return Ok(Some(Err(Refusal::SessionEnded))),
    };
    let seen = sequence < progress.next && !seeded_bug("retry-executed-twice");
    if seen && let Some(answer) = tx.get(&AnswerKey { session, sequence })? {
        return Ok(Some(answer));
    }
    let kept_from = progress.lowest.max(lowest);
    if sequence < kept_from {
        return Ok(Some(Err(Refusal::SessionEnded)));
    }
    // There is no number after the last one, which `next` would have to be.
    if sequence - kept_from >= SESSION_UNANSWERED_MAX || sequence == u64::MAX {
        return Ok(Some(Err(Refusal::SessionCrowded)));
    }
    // No answer has a number from `next` on, so this is bounded however far `lowest` jumps.
    for forgotten in progress.lowest..kept_from.min(progress.next) {
        tx.delete(&AnswerKey { session, sequence: forgotten });
    }
    let next = progress.next.max(sequence + 1);
    tx.put(&ProgressKey(session), &ProgressRow { lowest: kept_from, next });
    Ok(None)
}

pub(super) fn open(tx: &mut Tx<'_>, ttl_ms: u64, owner: &Caller) -> ApplyResult<CommandOutput> {
    if tx.get(&TotalsKey)?.unwrap_or_default().sessions >= SESSIONS_MAX {
        return Err(Refusal::TooManySessions.into());
    }
    let session = SessionId(tx.stamp().0);
    let ttl_ms = ttl_ms.clamp(1, SESSION_TTL_MAX_MS);
    let expires = tx.stamp().plus_ms(ttl_ms);
    tx.put(&SessionKey(session), &SessionRow { owner: owner.clone(), ttl_ms, expires });
    tx.put(&ProgressKey(session), &ProgressRow { lowest: 1, next: 1 });
    tx.totals(|totals| totals.sessions += 1)?;
    Ok(CommandOutput::Session { session, expires })
}

/// Extends a session, even an expired one: only a command ends it.
pub(super) fn renew(tx: &mut Tx<'_>, session: SessionId) -> ApplyResult<CommandOutput> {
    let Some(row) = tx.get(&SessionKey(session))? else { return Err(Refusal::SessionEnded.into()) };
    let expires = tx.stamp().plus_ms(row.ttl_ms);
    tx.put(&SessionKey(session), &SessionRow { expires, ..row });
    Ok(CommandOutput::Session { session, expires })
}

pub(super) fn end(tx: &mut Tx<'_>, session: SessionId) -> ApplyResult<CommandOutput> {
    remove(tx, session)?;
    Ok(CommandOutput::Nothing)
}

/// Ends expired sessions, as many as fit into an entry; the leader proposes the others again.
pub(super) fn expire(tx: &mut Tx<'_>, sessions: &[SessionId]) -> ApplyResult<CommandOutput> {
    for session in sessions {
        if tx.changed() > RELEASE_ROWS_MAX {
            break;
        }
        let over = tx.get(&SessionKey(*session))?.is_some_and(|row| row.expires <= tx.stamp());
        if over {
            remove(tx, *session)?;
        }
    }
    Ok(CommandOutput::Nothing)
}

/// Ends the sessions of a node: a new run of it has begun.
pub(super) fn end_of_node(tx: &mut Tx<'_>, node: NodeId) -> Result<(), StoreError> {
    let own = Caller::Node(node);
    let all = tx.list::<SessionKey>(KeyRange::prefix(SessionKey::all()), SESSIONS_MAX as usize)?;
    for (SessionKey(session), _) in all.into_iter().filter(|(_, row)| row.owner == own) {
        remove(tx, session)?;
    }
    Ok(())
}

/// Who may use the session of the command.
pub(super) fn owner(tx: &Tx<'_>) -> Result<Caller, StoreError> {
    let Some(session) = tx.session() else { return Ok(Caller::Anonymous) };
    Ok(tx.get(&SessionKey(session))?.map_or(Caller::Anonymous, |row| row.owner))
}

/// Removes a session with all that is its own. Fine if it is gone.
fn remove(tx: &mut Tx<'_>, session: SessionId) -> Result<(), StoreError> {
    let Some(progress) = tx.get(&ProgressKey(session))? else { return Ok(()) };
    for sequence in progress.lowest..progress.next {
        tx.delete(&AnswerKey { session, sequence });
    }
    let windows = tx.list(KeyRange::prefix(crate::store::key::WindowKey::of(session)), WINDOWS_MAX)?;
    for (key, _) in windows {
        window::remove(tx, key);
    }
    tx.delete(&ProgressKey(session));
    tx.delete(&SessionKey(session));
    tx.totals(|totals| totals.sessions = totals.sessions.saturating_sub(1))
}
