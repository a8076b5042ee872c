//! Facts about a version that decide something: its ACL, its owner, its storage class, its redirect. No user metadata sets them.
//!
//! [`Attributes`] cannot take a new field, because it is encoded by position and programs name all of its fields. So these travel and are
//! stored beside it. Release 0.2.0 had them among the user metadata, under the names of their headers: that *released form* is still read
//! from its rows, and written for its programs. Only this file knows it.

use crate::file::{Attributes, FileInfo};
use crate::ids::TenantId;
use crate::limits::{ACL_GRANTS_MAX, REDIRECT_MAX_BYTES};
use crate::policy::{Acl, AclGrant};
use crate::version::Lock;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::ops::Deref;

/// The S3 header of the storage class.
pub const STORAGE_CLASS_HEADER: &str = "x-amz-storage-class";
/// The S3 header of the redirect.
pub const REDIRECT_HEADER: &str = "x-amz-website-redirect-location";
/// The storage class of an object that names none.
pub const STANDARD_CLASS: &str = "STANDARD";
/// The other storage classes. They are only names: all bytes are stored alike. Transitions lead only to later ones, so the order is a format.
pub const CLASSES: [&str; 5] = ["REDUCED_REDUNDANCY", "STANDARD_IA", "INTELLIGENT_TIERING", "ONEZONE_IA", "GLACIER_IR"];

/// The user metadata of the released form.
const RELEASED_NAMES: [&str; 4] = [Acl::KEY, STORAGE_CLASS_HEADER, REDIRECT_HEADER, Lock::HOLD_KEY];

/// See the module. They follow the rules of [`Extensible`](crate::wire::Extensible); all fields are from level 4.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct SystemAttributes {
    /// Its legal hold was set to off at some time, which S3 tells apart from one that was never set.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub hold_lifted: bool,
    /// The grants of its ACL; `None`: it is private.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub grants: Option<Vec<AclGrant>>,
    /// Whose it is; `None`: the bucket's owner's. The masters set it, whatever a request says.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub owner: Option<TenantId>,
    /// Its storage class; `None`: [`STANDARD_CLASS`].
    #[serde(skip_serializing_if = "Option::is_none")]
    pub storage_class: Option<String>,
    /// Where a website sends those who ask for it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub redirect: Option<String>,
}

/// System attributes that cannot be stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SystemAttributesError {
    /// Too many grants.
    #[error("an access control list has at most {ACL_GRANTS_MAX} grants")]
    Grants,
    /// An unknown storage class.
    #[error("the storage class must be {STANDARD_CLASS} or one of {}", CLASSES.join(", "))]
    StorageClass,
    /// A redirect that leads nowhere.
    #[error("a redirect must begin with 'http://', 'https://' or '/', and has at most {REDIRECT_MAX_BYTES} bytes")]
    Redirect,
}

/// The storage class of this name, unless that is the standard one or none.
pub fn storage_class(name: &str) -> Option<&'static str> {
    CLASSES.into_iter().find(|class| *class == name)
}

fn is_location(location: &str) -> bool {
    ["/", "http://", "https://"].iter().any(|start| location.starts_with(start))
}

/// Whether 0.2.0 takes this entry of user metadata for a system attribute.
fn is_released_fact(name: &str, value: &str) -> bool {
    match name {
        Acl::KEY => value.parse::<Acl>().is_ok(),
        STORAGE_CLASS_HEADER => storage_class(value).is_some(),
        REDIRECT_HEADER => is_location(value),
        Lock::HOLD_KEY => value == Lock::HOLD_OFF,
        _ => false,
    }
}

/// The name of an entry that 0.2.0 would take for a system attribute, if there is one.
pub fn released_fact(user: &BTreeMap<String, String>) -> Option<&'static str> {
    RELEASED_NAMES.into_iter().find(|name| user.get(*name).is_some_and(|value| is_released_fact(name, value)))
}

/// Whether attributes in the released form may stand for system attributes, or hide some.
pub fn has_released_name(attributes: &Attributes) -> bool {
    RELEASED_NAMES.iter().any(|name| attributes.user.contains_key(*name))
}

impl SystemAttributes {
    /// Those that a writer asks for with a storage class and a redirect.
    pub fn requested(class: Option<String>, redirect: Option<String>) -> Result<Self, SystemAttributesError> {
        let storage_class = class.filter(|class| class != STANDARD_CLASS);
        let system = SystemAttributes { storage_class, redirect, ..SystemAttributes::default() };
        system.check().map(|()| system)
    }

    /// Whether nothing is set.
    pub fn is_empty(&self) -> bool {
        *self == SystemAttributes::default()
    }

    /// The first broken limit, if any.
    pub fn check(&self) -> Result<(), SystemAttributesError> {
        if self.grants.as_ref().is_some_and(|grants| grants.len() > ACL_GRANTS_MAX) {
            return Err(SystemAttributesError::Grants);
        }
        if self.storage_class.as_deref().is_some_and(|class| storage_class(class).is_none()) {
            return Err(SystemAttributesError::StorageClass);
        }
        match &self.redirect {
            Some(to) if !is_location(to) || to.len() > REDIRECT_MAX_BYTES => Err(SystemAttributesError::Redirect),
            _ => Ok(()),
        }
    }

    /// Its ACL with its owner; `None`: it is private, and the bucket's owner's.
    pub fn acl(&self) -> Option<Acl> {
        (self.grants.is_some() || self.owner.is_some())
            .then(|| Acl { owner: self.owner, grants: self.grants.clone().unwrap_or_else(|| Acl::private().grants) })
    }

    /// Replaces its ACL and its owner.
    pub fn set_acl(&mut self, Acl { owner, grants }: Acl) {
        self.owner = owner;
        self.grants = Some(grants).filter(|grants| *grants != Acl::private().grants);
    }

    /// Those that a copy takes over. Like every new object it is private, its writer's, and was never held.
    pub fn of_copy(&self) -> SystemAttributes {
        let (storage_class, redirect) = (self.storage_class.clone(), self.redirect.clone());
        SystemAttributes { storage_class, redirect, ..SystemAttributes::default() }
    }

    /// Takes them out of attributes in the released form.
    pub fn take_released(attributes: &mut Attributes) -> SystemAttributes {
        let mut system = SystemAttributes::default();
        if !has_released_name(attributes) {
            return system;
        }
        let user = &mut attributes.user;
        let mut take = |name: &str| {
            let is_fact = user.get(name).is_some_and(|value| is_released_fact(name, value));
            is_fact.then(|| user.remove(name)).flatten()
        };
        if let Some(acl) = take(Acl::KEY).and_then(|text| text.parse().ok()) {
            system.set_acl(acl);
        }
        system.storage_class = take(STORAGE_CLASS_HEADER);
        system.redirect = take(REDIRECT_HEADER);
        system.hold_lifted = take(Lock::HOLD_KEY).is_some();
        system
    }

    /// Puts them into attributes, which are then in the released form. They replace user metadata of their names.
    pub fn put_released(&self, attributes: &mut Attributes) {
        let is_lifted = self.hold_lifted && !attributes.lock.legal_hold;
        let values = [
            self.acl().map(|acl| acl.to_string()),
            self.storage_class.clone(),
            self.redirect.clone(),
            is_lifted.then(|| Lock::HOLD_OFF.to_owned()),
        ];
        let entries = RELEASED_NAMES.into_iter().zip(values);
        attributes.user.extend(entries.filter_map(|(name, value)| Some((name.to_owned(), value?))));
    }
}

/// A version with its system attributes apart: its user metadata is only what its writer sent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ObjectInfo {
    /// The version.
    pub file: FileInfo,
    /// Its ACL and its owner are left out for a caller who may not read them.
    pub system: SystemAttributes,
}

impl ObjectInfo {
    /// A version as a master has described it. `system`: what came beside it; `None`: it is in the released form.
    pub fn new(mut file: FileInfo, system: Option<SystemAttributes>) -> ObjectInfo {
        let system = system.unwrap_or_else(|| SystemAttributes::take_released(&mut file.attributes));
        ObjectInfo { file, system }
    }
}

impl Deref for ObjectInfo {
    type Target = FileInfo;

    fn deref(&self) -> &FileInfo {
        &self.file
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::policy::{AclPermission, Grantee};

    fn with(user: &[(&str, &str)]) -> Attributes {
        let user = user.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
        Attributes { user, ..Attributes::default() }
    }

    #[test]
    fn the_released_form_keeps_its_meaning() {
        let released = with(&[
            ("x-amz-acl", "of:7 owner=full *=read"),
            ("x-amz-storage-class", "ONEZONE_IA"),
            ("x-amz-website-redirect-location", "/there"),
            ("x-amz-object-lock-legal-hold", "OFF"),
            ("colour", "blue"),
        ]);
        let mut attributes = released.clone();
        let system = SystemAttributes::take_released(&mut attributes);
        let public =
            Acl::new([(Grantee::Owner, AclPermission::FullControl), (Grantee::Everybody, AclPermission::Read)]);
        let expected = SystemAttributes {
            hold_lifted: true,
            grants: Some(public.grants),
            owner: Some(TenantId(7)),
            storage_class: Some("ONEZONE_IA".to_owned()),
            redirect: Some("/there".to_owned()),
        };
        assert_eq!((&system, &attributes), (&expected, &with(&[("colour", "blue")])));
        system.put_released(&mut attributes);
        assert_eq!(attributes, released);
    }

    #[test]
    fn metadata_that_only_has_such_a_name_never_meant_anything() {
        let plain = with(&[
            ("x-amz-acl", "public-read"),
            ("x-amz-storage-class", "GLACIER"),
            ("x-amz-website-redirect-location", "nowhere"),
        ]);
        let mut attributes = plain.clone();
        assert!(SystemAttributes::take_released(&mut attributes).is_empty());
        assert_eq!((released_fact(&plain.user), attributes), (None, plain));
    }

    #[test]
    fn a_hold_that_is_on_again_is_not_shown_as_off() {
        let mut held = Attributes { lock: Lock { legal_hold: true, retention: None }, ..Attributes::default() };
        SystemAttributes { hold_lifted: true, ..SystemAttributes::default() }.put_released(&mut held);
        assert!(held.user.is_empty());
    }
}
