//! The flags and the columns of each kind of entity.

use super::Kind;
use super::flags::{And, Attach, Cluster, Detach, Join, Labels, Leave, NewText, Rename, Status, Text, Trust, Untag};
use super::provider::{Approve, ProviderFlags};
use cairn_common::iam::EntityKind;

/// The type that has all of these flags.
macro_rules! all_of {
    ($last:ty) => { $last };
    ($first:ty, $($rest:ty),+) => { And<$first, all_of!($($rest),+)> };
}

macro_rules! kind {
    ($kind:ident $word:literal, create [$($new:ty),+], set [$($set:ty),+], ls $listed:literal, show $shown:literal) => {
        #[doc = concat!("`admin ", $word, "`.")]
        #[derive(Debug)]
        pub(crate) struct $kind;

        impl Kind for $kind {
            const KIND: EntityKind = EntityKind::$kind;
            const TYPES: [&'static str; 4] =
                [$word, concat!($word, "_create"), concat!($word, "_set"), concat!($word, "_rm")];
            const LISTED: &'static str = concat!("NAME, ", $listed, ", DESCRIPTION");
            const SHOWN: &'static str = concat!("NAME, ARN, CREATED, DESCRIPTION, TAGS, ", $shown);
            type New = all_of!($($new),+);
            type Set = all_of!($($set),+);
        }
    };
}

kind! {
    User "user",
    create [Join, Attach, Cluster, Status, Labels],
    set [Join, Leave, Attach, Detach, Cluster, Status, Rename, Labels, Untag],
    ls "CREATED, STATUS, CLUSTER, PROVIDER",
    show "STATUS, STOPPED, CLUSTER, PROVIDER, SIGNED IN, GROUPS, POLICIES, INLINE"
}

kind! {
    Group "group",
    create [Attach, Cluster, Status, Labels],
    set [Attach, Detach, Cluster, Status, Rename, Labels, Untag],
    ls "CREATED, STATUS, CLUSTER, >MEMBERS",
    show "STATUS, CLUSTER, POLICIES, INLINE, MEMBERS"
}

kind! {
    Role "role",
    create [Trust, Attach, Status, Labels],
    set [Trust, Attach, Detach, Status, Labels, Untag],
    ls "CREATED, STATUS, >MAX SESSION",
    show "STATUS, MAX SESSION, TRUST, POLICIES, INLINE"
}

kind! {
    Policy "policy",
    create [NewText, Labels],
    set [Text, Labels, Untag],
    ls "CREATED, >VERSION, >ATTACHMENTS",
    show "VERSION, TEXT, ATTACHMENTS"
}

kind! {
    Provider "provider",
    create [Status, Labels, ProviderFlags],
    set [Approve, Status, Labels, Untag, ProviderFlags],
    ls "CREATED, STATUS, ADDRESS",
    show "STATUS, ADDRESS, SETTINGS, CA, SECRET, RULES"
}
