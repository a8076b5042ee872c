//! What S3 keeps with an object besides its metadata: its storage class, its website redirect location, its access control list, and
//! that it is not held.
//!
//! All are stored as user metadata that is called like their headers, not in a place of their own, which nearly always would be empty: so no stored
//! form changes, releases that do not know them keep and copy them, and the HTTP API shows and sets them (`X-Meta-X-Amz-Storage-Class`).

use cairn_common::file::Attributes;
use cairn_common::policy::Acl;
use cairn_common::version::Lock;
use cairn_common::wire::master::EntryDetails;
use std::collections::BTreeMap;

/// The storage class; that of what has none is [`STANDARD`].
pub(crate) const CLASS: &str = EntryDetails::CLASS_KEY;
/// Where a website redirects to.
pub(crate) const REDIRECT: &str = "x-amz-website-redirect-location";

/// The class of everything that does not say another one.
pub(crate) const STANDARD: &str = "STANDARD";
/// Classes whose objects can be read at any time, as all can here. They are names: bytes are stored alike.
const CLASSES: [&str; 5] = ["GLACIER_IR", "INTELLIGENT_TIERING", "ONEZONE_IA", "REDUCED_REDUNDANCY", "STANDARD_IA"];

/// Whether a class can be given to an object.
pub(crate) fn is_class(class: &str) -> bool {
    class == STANDARD || CLASSES.contains(&class)
}

/// Whether a website can redirect there: to a path of the same host, or to another address.
pub(crate) fn is_location(location: &str) -> bool {
    ["/", "http://", "https://"].iter().any(|start| location.starts_with(start))
}

/// Whether user metadata is one of these. Before there were any, it could be called like them and say something else.
pub(crate) fn is_kept(name: &str, value: &str) -> bool {
    match name {
        CLASS => CLASSES.contains(&value),
        REDIRECT => is_location(value),
        Acl::KEY => value.parse::<Acl>().is_ok(),
        Lock::HOLD_KEY => value == Lock::HOLD_OFF,
        _ => false,
    }
}

/// Those of an object, by their headers.
pub(crate) fn of(attributes: &Attributes) -> BTreeMap<String, String> {
    let user = attributes.user.iter().filter(|(name, value)| is_kept(name, value));
    user.map(|(name, value)| (name.clone(), value.clone())).collect()
}

/// Those that answers show in their headers.
pub(crate) fn shown(attributes: &Attributes) -> BTreeMap<String, String> {
    let mut kept = of(attributes);
    kept.remove(Acl::KEY);
    kept.remove(Lock::HOLD_KEY);
    kept
}

/// Puts others in their place: a copy has none of its source's.
pub(crate) fn replace(attributes: &mut Attributes, kept: &BTreeMap<String, String>) {
    attributes.user.retain(|name, value| !is_kept(name, value));
    attributes.user.extend(kept.clone());
}

/// The storage class of an object.
pub(crate) fn class(attributes: &Attributes) -> &'static str {
    class_named(attributes.user.get(CLASS).map(String::as_str))
}

/// The same, of the value of its metadata [`CLASS`].
pub(crate) fn class_named(value: Option<&str>) -> &'static str {
    value.and_then(|value| CLASSES.into_iter().find(|class| *class == value)).unwrap_or(STANDARD)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with(user: &[(&str, &str)]) -> Attributes {
        let user = user.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
        Attributes { user, ..Attributes::default() }
    }

    #[test]
    fn metadata_that_is_only_called_so_stays_metadata() {
        let mut attributes = with(&[(CLASS, "GLACIER"), (REDIRECT, "nowhere"), ("colour", "blue")]);
        assert!(of(&attributes).is_empty());
        assert_eq!(class(&attributes), STANDARD);
        let kept = BTreeMap::from([(CLASS.to_owned(), "STANDARD_IA".to_owned())]);
        replace(&mut attributes, &kept);
        assert_eq!((class(&attributes), of(&attributes)), ("STANDARD_IA", kept));
        replace(&mut attributes, &BTreeMap::new());
        assert_eq!(attributes, with(&[(REDIRECT, "nowhere"), ("colour", "blue")]));
    }
}
