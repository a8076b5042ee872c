//! Rejects commands whose authorization is stale.
//!
//! The master that receives a command authorizes it before it enters the log (`api/policy.rs`): doing that here would reread a policy for
//! each command. This module detects changes in between. A command carries the stamp of the state that it was authorized against. Every
//! permission change records its own stamp in a place that all affected commands read:
//!
//! | what | where | compared by |
//! |---|---|---|
//! | the policy and the block of public access of a bucket, and its being another bucket of that name | row of the bucket | [`bucket::find`] |
//! | access keys and nodes that were revoked, and identities that changed | a row of their own, one for all of them | [`check`] |
//! | tags that a policy checked, and ACLs that allowed something or go along | with the file | [`check`], with those that were seen |
//!
//! [`bucket::find`]: super::bucket::find

use super::noncurrent;
use super::tx::{Abort, ApplyResult, Tx};
use crate::store::key::{RevokedKey, VersionAttributes};
use cairn_common::file::Condition;
use cairn_common::name::FilePath;
use cairn_common::version::VersionSelector;
use cairn_common::wire::command::AuthorizationSnapshot;

/// Checks that the caller has not been revoked and that files still have the tags and ACLs seen at authorization.
pub(super) fn check(tx: &Tx<'_>, judged: &AuthorizationSnapshot) -> ApplyResult<()> {
    tx.check_judged(tx.get(&RevokedKey)?.unwrap_or_default())?;
    for seen in &judged.tags {
        if !seen.are(&attributes(tx, &seen.path, seen.version)?.given.tags) {
            return Err(Abort::StaleAuthorization);
        }
    }
    for seen in &judged.ruling.seen {
        let (_, system) = attributes(tx, &seen.path, seen.version)?.split();
        if !seen.are(&system) {
            return Err(Abort::StaleAuthorization);
        }
    }
    Ok(())
}

/// A missing file has none.
fn attributes(tx: &Tx<'_>, path: &FilePath, version: VersionSelector) -> ApplyResult<VersionAttributes> {
    match noncurrent::find(tx, path, version, &Condition::default()) {
        Ok((_, found)) => Ok(found.attributes),
        Err(Abort::Refused(_)) => Ok(VersionAttributes::default()),
        Err(stop) => Err(stop),
    }
}

/// Records that an access key, a node or a master role was removed, or that an identity changed, so earlier authorizations may be stale.
pub(super) fn revoke(tx: &mut Tx<'_>) {
    let now = tx.stamp();
    tx.put(&RevokedKey, &now);
}
