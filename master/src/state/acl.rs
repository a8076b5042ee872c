//! Access control lists: that of a bucket is a setting of it, those of its objects are kept with them ([`Acl`]).

use super::bucket::{self, set_row};
use super::noncurrent;
use super::tx::{ApplyResult, Tx};
use crate::store::StoreError;
use crate::store::key::{BucketAclKey, BucketAclRow, BucketRow, SharingKey, VersionAttributes};
use cairn_common::bucket::PublicAccess;
use cairn_common::file::{Attributes, Condition};
use cairn_common::limits::ACL_GRANTS_MAX;
use cairn_common::name::{BucketName, FilePath, Key};
use cairn_common::policy::{Acl, AclGrant, ObjectOwnership};
use cairn_common::version::{Lock, VersionId};
use cairn_common::wire::command::{AclChange, CommandOutput, Refusal, Ruling};

/// Since this level every master knows what lists and locks say among user metadata. Before, they leave it alone as any other.
pub(super) const LEVEL: u16 = 3;

pub(super) fn set(tx: &mut Tx<'_>, name: &BucketName, change: &AclChange) -> ApplyResult<CommandOutput> {
    let bucket = bucket::find(tx, name)?;
    let before = tx.get(&BucketAclKey(bucket.id))?.unwrap_or_default();
    match change {
        AclChange::Ownership(ownership) => {
            set_row(tx, &BucketAclKey(bucket.id), &BucketAclRow { ownership: *ownership, ..before });
            let sharing = tx.get(&SharingKey(bucket.id))?.unwrap_or_default();
            let owner_enforced = *ownership == ObjectOwnership::BucketOwnerEnforced;
            set_row(tx, &SharingKey(bucket.id), &PublicAccess { owner_enforced, ..sharing });
        }
        _ if before.ownership == ObjectOwnership::BucketOwnerEnforced => {
            return Err(Refusal::NoAcls(name.clone()).into());
        }
        AclChange::Bucket(acl) => {
            check(&acl.grants)?;
            let acl = Some(acl.clone()).filter(|acl| *acl != Acl::private());
            set_row(tx, &BucketAclKey(bucket.id), &BucketAclRow { acl, ..before });
        }
        AclChange::Object { key, version, grants } => set_object(tx, name, (key, *version), grants)?,
    }
    // Commands authorized under the previous ACLs must be authorized again.
    bucket::note_rules(tx, name)?;
    Ok(CommandOutput::Nothing)
}

fn set_object(
    tx: &mut Tx<'_>,
    bucket: &BucketName,
    (key, version): (&Key, Option<VersionId>),
    grants: &[AclGrant],
) -> ApplyResult<()> {
    check(grants)?;
    let path = FilePath { bucket: bucket.clone(), key: key.clone() };
    let (bucket, found) = noncurrent::find(tx, &path, version, &Condition::default())?;
    let (mut attributes, grants) = (found.attributes.clone(), grants.to_vec());
    if tx.all_have_level(Ruling::LEVEL)? {
        attributes = attributes.changed(|system| system.set_acl(Acl { owner: system.owner, grants }));
    } else {
        let owner = Acl::of(&attributes.given).and_then(|acl| acl.owner);
        Acl { owner, grants }.put(&mut attributes.given);
        attributes.given.check()?;
    }
    Ok(noncurrent::amend(tx, &bucket, key, &found, attributes)?)
}

fn check(grants: &[AclGrant]) -> Result<(), Refusal> {
    let reason = || Refusal::Invalid(format!("an access control list has at most {ACL_GRANTS_MAX} grants"));
    if grants.len() > ACL_GRANTS_MAX { Err(reason()) } else { Ok(()) }
}

/// Disables a bucket's ACLs, if they were enabled: its owner owns everything in it.
pub(super) fn switch_off(tx: &mut Tx<'_>, bucket: &BucketRow) -> Result<(), StoreError> {
    if let Some(row) = tx.get(&BucketAclKey(bucket.id))? {
        set_row(tx, &BucketAclKey(bucket.id), &BucketAclRow { ownership: ObjectOwnership::default(), ..row });
    }
    Ok(())
}

/// The attributes of a version or upload for which the command brings some.
pub(super) fn of_new(tx: &Tx<'_>, given: &Attributes) -> VersionAttributes {
    VersionAttributes { given: given.clone(), system: tx.ruling().system.clone() }
}

/// The attributes of a version that is renamed to a key, or restored there.
pub(super) fn carried(tx: &Tx<'_>, to: &Key, attributes: VersionAttributes) -> VersionAttributes {
    if tx.ruling().made_private.contains(to) { attributes.changed(|system| system.grants = None) } else { attributes }
}

/// The attributes that a copy inherits from its source. The ACL, the owner and a lifted legal hold are not inherited.
pub(super) fn of_copy(tx: &Tx<'_>, source: VersionAttributes) -> Result<VersionAttributes, StoreError> {
    if tx.all_have_level(Ruling::LEVEL)? {
        let owner = tx.ruling().system.as_ref().and_then(|system| system.owner);
        return Ok(source.changed(|system| {
            *system = system.of_copy();
            system.owner = owner;
        }));
    }
    let mut attributes = source.given;
    let was_held = attributes.user.get(Lock::HOLD_KEY).is_some_and(|value| value == Lock::HOLD_OFF);
    if (was_held || Acl::of(&attributes).is_some()) && tx.all_have_level(LEVEL)? {
        attributes.user.remove(Acl::KEY);
        attributes.user.remove(Lock::HOLD_KEY);
    }
    Ok(attributes.into())
}
