//! Object Lock: what keeps a version from being removed, and who may change that. Evaluated by the command's stamp alone.
//!
//! A lock is kept with the attributes of its version; rows that cannot be read stop the node, so a lock that cannot be
//! read is never treated as absent.

use super::acl;
use super::noncurrent;
use super::tx::{ApplyResult, Tx};
use crate::store::key::BucketRow;
use cairn_common::file::{Attributes, Condition};
use cairn_common::name::{BucketName, FilePath};
use cairn_common::version::{Lock, LockChange, VersionId};
use cairn_common::wire::command::{CommandOutput, Refusal, Ruling};

/// Changes the lock of a version.
pub(super) fn set(
    tx: &mut Tx<'_>,
    path: &FilePath,
    version: Option<VersionId>,
    change: LockChange,
    bypass: bool,
) -> ApplyResult<CommandOutput> {
    let (bucket, found) = noncurrent::find(tx, path, version, &Condition::default())?;
    if bucket.lock.is_none() {
        return Err(Refusal::NoObjectLock(path.bucket.clone()).into());
    }
    let before = found.attributes.given.lock;
    let lock = match change {
        LockChange::LegalHold(legal_hold) => Lock { legal_hold, ..before },
        LockChange::Retention(retention) => Lock { retention, ..before },
    };
    if let LockChange::Retention(new) = change {
        if new.is_some_and(|new| new.until_ms <= tx.stamp().ms()) {
            return Err(Refusal::LockInThePast.into());
        }
        if before.retention.is_some_and(|old| !old.may_become(new, tx.stamp(), bypass)) {
            return Err(Refusal::Locked { path: path.clone() }.into());
        }
    }
    let mut attributes = found.attributes.clone().with_lock(lock);
    match change {
        LockChange::LegalHold(false) if tx.all_have_level(Ruling::LEVEL)? => {
            attributes = attributes.changed(|system| system.hold_lifted = true);
        }
        LockChange::LegalHold(false) if tx.all_have_level(acl::LEVEL)? => {
            attributes.given.user.insert(Lock::HOLD_KEY.to_owned(), Lock::HOLD_OFF.to_owned());
        }
        LockChange::LegalHold(_) | LockChange::Retention(_) => {}
    }
    noncurrent::amend(tx, &bucket, &path.key, &found, attributes)?;
    Ok(CommandOutput::Nothing)
}

/// Whether a version must not be removed now.
pub(super) fn holds(tx: &Tx<'_>, attributes: &Attributes, bypass: bool) -> bool {
    attributes.lock.holds(tx.stamp(), bypass)
}

/// Whether a new version may request this lock.
pub(super) fn check(tx: &Tx<'_>, bucket: &BucketRow, name: &BucketName, wanted: Lock) -> Result<(), Refusal> {
    if wanted == Lock::default() {
        return Ok(());
    }
    if bucket.lock.is_none() {
        return Err(Refusal::NoObjectLock(name.clone()));
    }
    match wanted.retention {
        Some(retention) if retention.until_ms <= tx.stamp().ms() => Err(Refusal::LockInThePast),
        _ => Ok(()),
    }
}

/// The lock that a new version gets. An imported one has what it had: the default is for what is new.
pub(super) fn of_new(tx: &Tx<'_>, bucket: &BucketRow, wanted: Lock) -> Lock {
    match bucket.lock {
        None => Lock::default(),
        Some(_) if tx.origin().is_some() => wanted,
        Some(lock) => lock.of_new(wanted, tx.stamp()),
    }
}
