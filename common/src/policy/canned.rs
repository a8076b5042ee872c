//! The words of S3 for access control lists: canned ACLs and the headers of grants. Requests are read by them, and policies test them.

use super::{Acl, AclGrant, AclPermission, Grantee};
use crate::ids::TenantId;

/// The header with a canned ACL.
pub const CANNED_ACL_HEADER: &str = "x-amz-acl";
/// Headers that give a permission to those that they name.
pub const GRANT_HEADERS: [(&str, AclPermission); 5] = [
    ("x-amz-grant-read", AclPermission::Read),
    ("x-amz-grant-write", AclPermission::Write),
    ("x-amz-grant-read-acp", AclPermission::ReadAcp),
    ("x-amz-grant-write-acp", AclPermission::WriteAcp),
    ("x-amz-grant-full-control", AclPermission::FullControl),
];
/// Groups of S3, by their names.
pub const GROUP_URIS: [(&str, Grantee); 3] = [
    ("http://acs.amazonaws.com/groups/global/AllUsers", Grantee::Everybody),
    ("http://acs.amazonaws.com/groups/global/AuthenticatedUsers", Grantee::Authenticated),
    ("http://acs.amazonaws.com/groups/s3/LogDelivery", Grantee::LogDelivery),
];

/// An ACL that has a name. In each the owner has full control.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CannedAcl {
    /// No one else has anything.
    Private,
    /// Everybody reads.
    PublicRead,
    /// Everybody reads and writes.
    PublicReadWrite,
    /// Every holder of a key reads.
    AuthenticatedRead,
    /// The owner of the bucket reads.
    BucketOwnerRead,
    /// The owner of the bucket has full control.
    BucketOwnerFullControl,
    /// Access logs can be stored.
    LogDeliveryWrite,
}

const NAMES: [(&str, CannedAcl); 7] = [
    ("private", CannedAcl::Private),
    ("public-read", CannedAcl::PublicRead),
    ("public-read-write", CannedAcl::PublicReadWrite),
    ("authenticated-read", CannedAcl::AuthenticatedRead),
    ("bucket-owner-read", CannedAcl::BucketOwnerRead),
    ("bucket-owner-full-control", CannedAcl::BucketOwnerFullControl),
    ("log-delivery-write", CannedAcl::LogDeliveryWrite),
];

impl CannedAcl {
    /// The one of this name.
    pub fn named(name: &[u8]) -> Option<CannedAcl> {
        NAMES.iter().find(|(known, _)| known.as_bytes() == name).map(|(_, canned)| *canned)
    }

    /// The one that has these grants, in any order.
    pub fn of(grants: &[AclGrant], bucket_owner: TenantId) -> Option<CannedAcl> {
        let all_in = |some: &[AclGrant], all: &[AclGrant]| some.iter().all(|grant| all.contains(grant));
        NAMES.iter().map(|(_, canned)| *canned).find(|canned| {
            let its = canned.grants(bucket_owner);
            all_in(&its, grants) && all_in(grants, &its)
        })
    }

    /// Its name.
    pub fn name(self) -> &'static str {
        NAMES.iter().find(|(_, canned)| *canned == self).map_or("", |(name, _)| name)
    }

    /// Its grants. `bucket_owner`: who owns the bucket of the object that it is for.
    pub fn grants(self, bucket_owner: TenantId) -> Vec<AclGrant> {
        use AclPermission::{FullControl, Read, ReadAcp, Write};
        let owner = Grantee::Tenant(bucket_owner);
        let more: &[(Grantee, AclPermission)] = match self {
            CannedAcl::Private => &[],
            CannedAcl::PublicRead => &[(Grantee::Everybody, Read)],
            CannedAcl::PublicReadWrite => &[(Grantee::Everybody, Read), (Grantee::Everybody, Write)],
            CannedAcl::AuthenticatedRead => &[(Grantee::Authenticated, Read)],
            CannedAcl::BucketOwnerRead => &[(owner, Read)],
            CannedAcl::BucketOwnerFullControl => &[(owner, FullControl)],
            CannedAcl::LogDeliveryWrite => &[(Grantee::LogDelivery, Write), (Grantee::LogDelivery, ReadAcp)],
        };
        Acl::new([(Grantee::Owner, FullControl)].into_iter().chain(more.iter().copied())).grants
    }
}

/// The value of the header that gives a permission to those of `grants` who have it; `None`: no one but the owner has.
pub fn grant_header(grants: &[AclGrant], permission: AclPermission) -> Option<String> {
    let name = |grant: &AclGrant| match grant.grantee {
        Grantee::Tenant(tenant) => Some(format!("id={:064x}", tenant.0)),
        group => GROUP_URIS.iter().find(|(_, known)| *known == group).map(|(uri, _)| format!("uri={uri}")),
    };
    let names: Vec<String> = grants.iter().filter(|grant| grant.permission == permission).filter_map(name).collect();
    (!names.is_empty()).then(|| names.join(", "))
}
