//! Access control lists of S3: who beside its owner may read an object, or list and write a bucket.
//!
//! They count in buckets that let objects have them ([`ObjectOwnership`]), and allow what nothing else does: each grant becomes a statement of
//! the language of policies, which [`authorize`](super::authorize()) evaluates after the grants of keys and the policy. A `Deny` overrides them.
//! ("Access control list (ACL) overview", Amazon S3 User Guide.)
//!
//! An object's ACL is among its [system attributes](crate::system_attributes), so it follows the object: into noncurrent versions, history,
//! snapshots and forks.

use super::statement::{Actions, Named, Principals, Resources, Statement};
use super::{Action, Level, Policy};
use crate::file::Attributes;
use crate::ids::TenantId;
use crate::limits::ACL_GRANTS_MAX;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::str::FromStr;

/// Whose the objects of a bucket are, in S3's words.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default, Serialize, Deserialize)]
pub enum ObjectOwnership {
    /// The bucket's owner's. Access control lists do not count, and none can be given.
    #[default]
    BucketOwnerEnforced,
    /// The writer owns them, unless they come with `bucket-owner-full-control`.
    BucketOwnerPreferred,
    /// The writer owns them.
    ObjectWriter,
}

/// Who may do what with an object or a bucket, beside what else lets them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Acl {
    /// Whose the object is; `None`: its bucket's owner's. Buckets have none here.
    pub owner: Option<TenantId>,
    /// In the order in which they were given.
    pub grants: Vec<AclGrant>,
}

/// A permission for a grantee.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AclGrant {
    /// To whom.
    pub grantee: Grantee,
    /// What.
    pub permission: AclPermission,
}

/// To whom a permission is given.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Grantee {
    /// The owner of the object or bucket, whoever that is.
    Owner,
    /// The keys of a tenant.
    Tenant(TenantId),
    /// All users, including anonymous ones.
    Everybody,
    /// Any holder of an access key of the cluster.
    Authenticated,
    /// What writes access logs into buckets.
    LogDelivery,
}

/// What is permitted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AclPermission {
    /// To read the object, or list the bucket.
    Read,
    /// To store and remove objects of the bucket. Nothing of an object.
    Write,
    /// To read the list itself.
    ReadAcp,
    /// To replace the list itself.
    WriteAcp,
    /// All of these.
    FullControl,
}

/// What the lists of a bucket come to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AccessLists {
    /// That of the bucket.
    pub bucket: Acl,
    /// Whether public grants are ignored, in the ACLs of the bucket and of its objects.
    pub ignores_public: bool,
}

/// The text is no access control list.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("no access control list: write, for instance, \"owner=full *=read\"")]
pub struct ParseAclError;

const GROUPS: [(Grantee, &str); 4] = [
    (Grantee::Owner, "owner"),
    (Grantee::Everybody, "*"),
    (Grantee::Authenticated, "authenticated"),
    (Grantee::LogDelivery, "log-delivery"),
];
const PERMISSIONS: [(AclPermission, &str); 5] = [
    (AclPermission::Read, "read"),
    (AclPermission::Write, "write"),
    (AclPermission::ReadAcp, "read-acp"),
    (AclPermission::WriteAcp, "write-acp"),
    (AclPermission::FullControl, "full"),
];
/// A list without any grant.
const NOTHING: &str = "none";
/// What stands before the owner of an object.
const OF: &str = "of:";

impl Acl {
    /// What the list of an object is called among its user metadata, in the [released form](crate::system_attributes).
    pub const KEY: &'static str = "x-amz-acl";

    /// Full control for the owner, and no other grants.
    pub fn private() -> Acl {
        Acl::new([(Grantee::Owner, AclPermission::FullControl)])
    }

    /// A list of the bucket's owner, or one whose owner is not said.
    pub fn new(grants: impl IntoIterator<Item = (Grantee, AclPermission)>) -> Acl {
        let grants = grants.into_iter().map(|(grantee, permission)| AclGrant { grantee, permission });
        Acl { owner: None, grants: grants.collect() }
    }

    /// That of an object whose attributes are in the released form, if it has one.
    pub fn of(attributes: &Attributes) -> Option<Acl> {
        attributes.user.get(Acl::KEY)?.parse().ok()
    }

    /// Writes it into attributes in the released form. Sent with a file, those are plain metadata: give an ACL by
    /// [`SystemAttributes::set_acl`](crate::system_attributes::SystemAttributes::set_acl).
    pub fn put(&self, attributes: &mut Attributes) {
        if *self != Acl::private() {
            attributes.user.insert(Acl::KEY.to_owned(), self.to_string());
        } else if Acl::of(attributes).is_some() {
            attributes.user.remove(Acl::KEY);
        }
    }

    /// Whether it grants something to all users, or to all authenticated users.
    pub fn is_public(&self) -> bool {
        self.grants.iter().any(AclGrant::is_public)
    }

    /// Whether it gives something to others than the owner.
    pub fn names_others(&self) -> bool {
        self.grants.iter().any(|grant| grant.grantee != Grantee::Owner)
    }

    /// Whether a grant lets a tenant read the object. `ignores_public`: public grants do not count.
    pub fn lets_read(&self, tenant: TenantId, ignores_public: bool) -> bool {
        let is_for_it =
            |grant: &&AclGrant| grant.grantee == Grantee::Tenant(tenant) || (grant.is_public() && !ignores_public);
        self.grants
            .iter()
            .filter(is_for_it)
            .any(|grant| matches!(grant.permission, AclPermission::Read | AclPermission::FullControl))
    }

    /// Its public grants, or its other grants, as statements.
    fn policy(&self, level: Level, public: bool) -> Policy {
        let grants = self.grants.iter().filter(|grant| grant.is_public() == public);
        Policy { statements: grants.filter_map(|grant| grant.statement(level)).collect() }
    }

    /// Its public grants.
    pub(super) fn public(&self, level: Level) -> Policy {
        self.policy(level, true)
    }

    /// Its grants to named grantees.
    pub(super) fn named(&self, level: Level) -> Policy {
        self.policy(level, false)
    }
}

impl AclGrant {
    fn is_public(&self) -> bool {
        matches!(self.grantee, Grantee::Everybody | Grantee::Authenticated)
    }

    fn statement(&self, level: Level) -> Option<Statement> {
        let principals = match self.grantee {
            Grantee::Everybody => Principals::Everybody,
            Grantee::Authenticated => Principals::Authenticated,
            Grantee::Tenant(tenant) => Principals::These([Named::Tenant(tenant)].into()),
            Grantee::LogDelivery => Principals::These([Named::LogDelivery].into()),
            // The owner may do what its keys were granted.
            Grantee::Owner => return None,
        };
        let actions = Actions::These(self.permission.actions(level).collect());
        Some(Statement { principals, ..Statement::allow(actions, Resources::Below(None, String::new())) })
    }
}

impl AclPermission {
    /// The actions that it allows with an object or with a bucket. ("Mapping of ACL permissions and access policy permissions", Amazon S3 User
    /// Guide.)
    fn actions(self, level: Level) -> impl Iterator<Item = Action> {
        use Action as A;
        let each: [(AclPermission, &[Action]); 4] = match level {
            Level::Object => [
                (AclPermission::Read, &[A::GetObject, A::GetObjectVersion, A::GetObjectTorrent]),
                (AclPermission::Write, &[]),
                (AclPermission::ReadAcp, &[A::GetObjectAcl, A::GetObjectVersionAcl]),
                (AclPermission::WriteAcp, &[A::PutObjectAcl, A::PutObjectVersionAcl]),
            ],
            Level::Bucket => [
                (AclPermission::Read, &[A::ListBucket, A::ListBucketVersions, A::ListBucketMultipartUploads]),
                (
                    AclPermission::Write,
                    &[A::PutObject, A::DeleteObject, A::AbortMultipartUpload, A::ListMultipartUploadParts],
                ),
                (AclPermission::ReadAcp, &[A::GetBucketAcl]),
                (AclPermission::WriteAcp, &[A::PutBucketAcl]),
            ],
        };
        let is_in = move |permission| self == permission || self == AclPermission::FullControl;
        each.into_iter().filter(move |(permission, _)| is_in(*permission)).flat_map(|(_, actions)| actions).copied()
    }
}

impl fmt::Display for Acl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut gap = "";
        if self.owner.is_none() && self.grants.is_empty() {
            return f.write_str(NOTHING);
        }
        if let Some(owner) = self.owner {
            write!(f, "{OF}{}", owner.0)?;
            gap = " ";
        }
        for AclGrant { grantee, permission } in &self.grants {
            f.write_str(gap)?;
            gap = " ";
            match GROUPS.iter().find(|(group, _)| group == grantee) {
                Some((_, name)) => f.write_str(name)?,
                None => {
                    if let Grantee::Tenant(tenant) = grantee {
                        write!(f, "{}", tenant.0)?;
                    }
                }
            }
            let name = PERMISSIONS.iter().find(|(known, _)| known == permission).map_or("", |(_, name)| name);
            write!(f, "={name}")?;
        }
        Ok(())
    }
}

/// Reads exactly what [`fmt::Display`] writes.
impl FromStr for Acl {
    type Err = ParseAclError;

    fn from_str(text: &str) -> Result<Acl, ParseAclError> {
        let tenant = |text: &str| text.parse().ok().map(TenantId).filter(|tenant| tenant.0.to_string() == text);
        let mut acl = Acl { owner: None, grants: Vec::new() };
        if text == NOTHING {
            return Ok(acl);
        }
        for (place, word) in text.split(' ').enumerate() {
            if let Some(owner) = word.strip_prefix(OF).filter(|_| place == 0) {
                acl.owner = Some(tenant(owner).ok_or(ParseAclError)?);
                continue;
            }
            let (grantee, permission) = word.split_once('=').ok_or(ParseAclError)?;
            let group = GROUPS.iter().find(|(_, name)| *name == grantee).map(|(group, _)| *group);
            let grantee = group.or_else(|| tenant(grantee).map(Grantee::Tenant)).ok_or(ParseAclError)?;
            let permission = PERMISSIONS.iter().find(|(_, name)| *name == permission).ok_or(ParseAclError)?.0;
            acl.grants.push(AclGrant { grantee, permission });
        }
        if acl.grants.len() > ACL_GRANTS_MAX { Err(ParseAclError) } else { Ok(acl) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn grants() -> impl Strategy<Value = AclGrant> {
        let grantee = prop_oneof![
            (0..4_usize).prop_map(|group| GROUPS[group].0),
            any::<u32>().prop_map(|tenant| Grantee::Tenant(TenantId(tenant))),
        ];
        (grantee, 0..5_usize).prop_map(|(grantee, which)| AclGrant { grantee, permission: PERMISSIONS[which].0 })
    }

    proptest! {
        #[test]
        fn a_list_is_read_as_it_was_written(
            owner in proptest::option::of(any::<u32>().prop_map(TenantId)),
            grants in proptest::collection::vec(grants(), 0..20),
        ) {
            let acl = Acl { owner, grants };
            prop_assert_eq!(acl.to_string().parse(), Ok(acl));
        }
    }

    #[test]
    fn metadata_that_is_only_called_so_is_no_list() {
        for text in ["", "public-read", "private", "*=everything", "of:7 of:8", "+7=read", "07=read", "*=read ", "x"] {
            assert_eq!(text.parse::<Acl>(), Err(ParseAclError), "{text}");
        }
        assert!(vec!["*=read"; ACL_GRANTS_MAX + 1].join(" ").parse::<Acl>().is_err());
    }

    #[test]
    fn a_private_object_has_none() {
        let mut attributes = Attributes::default();
        let public = Acl::new([(Grantee::Everybody, AclPermission::Read)]);
        public.put(&mut attributes);
        assert_eq!(Acl::of(&attributes), Some(public));
        Acl::private().put(&mut attributes);
        assert_eq!(attributes, Attributes::default());
    }
}
