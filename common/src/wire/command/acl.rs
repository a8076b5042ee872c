//! Changes of access control lists.

use crate::name::Key;
use crate::policy::{Acl, AclGrant, ObjectOwnership};
use crate::version::VersionId;
use serde::{Deserialize, Serialize};

/// A change to access control lists.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AclChange {
    /// Whose objects are from here on, and so whether lists count at all. Those that were given stay, and count again later.
    Ownership(ObjectOwnership),
    /// The list of the bucket itself.
    Bucket(Acl),
    /// The list of a version of a file; it stays the same version, with the same owner.
    Object {
        /// Which file.
        key: Key,
        /// Which version; `None`: the current one.
        version: Option<VersionId>,
        /// All of its grants from here on.
        grants: Vec<AclGrant>,
    },
}
