//! Access control lists: that of a bucket is a setting of it, those of its objects are kept with them ([`Acl`]).

use super::bucket::{self, set_row};
use super::noncurrent;
use super::tx::{ApplyResult, Tx};
use crate::store::StoreError;
use crate::store::key::{BucketAclKey, BucketAclRow, BucketRow, SharingKey};
use cairn_common::bucket::PublicAccess;
use cairn_common::file::{Attributes, Condition};
use cairn_common::limits::ACL_GRANTS_MAX;
use cairn_common::name::{BucketName, FilePath, Key};
use cairn_common::policy::{Acl, AclGrant, ObjectOwnership};
use cairn_common::version::{Lock, VersionId};
use cairn_common::wire::command::{AclChange, CommandOutput, Refusal};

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
    let owner = Acl::of(&found.attributes.given).and_then(|acl| acl.owner);
    let mut attributes = found.attributes.clone();
    Acl { owner, grants: grants.to_vec() }.put(&mut attributes.given);
    attributes.given.check()?;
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

/// The attributes that a copy inherits from its source. The ACL and a lifted legal hold are not inherited.
pub(super) fn of_copy(tx: &Tx<'_>, mut attributes: Attributes) -> Result<Attributes, StoreError> {
    let was_held = attributes.user.get(Lock::HOLD_KEY).is_some_and(|value| value == Lock::HOLD_OFF);
    if (was_held || Acl::of(&attributes).is_some()) && tx.all_have_level(LEVEL)? {
        attributes.user.remove(Acl::KEY);
        attributes.user.remove(Lock::HOLD_KEY);
    }
    Ok(attributes)
}
