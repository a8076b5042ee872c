//! What a request can say about an entity. Each field is described once, and each kind of entity takes those that it has.

use crate::AdminError;
use cairn_common::iam::{Edit, SecretText};
use std::collections::BTreeMap;

/// Declares a struct that has its own fields, and behind them the named sets of changes. Requests cannot flatten a shared struct,
/// because their unknown fields are refused by name.
macro_rules! with_changes {
    ($head:tt [$($fields:tt)*] labels $($sets:ident)*) => { with_changes! { $head [$($fields)*
        /// A description for people.
        description: String,
        /// Tags to set, by name. `null` removes one.
        tags: std::collections::BTreeMap<String, Option<String>>,
    ] $($sets)* } };
    ($head:tt [$($fields:tt)*] status $($sets:ident)*) => { with_changes! { $head [$($fields)*
        /// No key of a disabled user, role or provider works. A disabled group allows nothing, and its denials stay.
        enabled: bool,
    ] $($sets)* } };
    ($head:tt [$($fields:tt)*] cluster $($sets:ident)*) => { with_changes! { $head [$($fields)*
        /// Its rights on the cluster. Only an administrator of the cluster gives them.
        cluster: $crate::iam::ClusterRights,
    ] $($sets)* } };
    ($head:tt [$($fields:tt)*] rename $($sets:ident)*) => { with_changes! { $head [$($fields)*
        /// Its new name. Folders that policies name by it are not moved.
        rename: String,
    ] $($sets)* } };
    ($head:tt [$($fields:tt)*] attach $($sets:ident)*) => { with_changes! { $head [$($fields)*
        /// Names of managed policies to attach.
        attach: Vec<String>,
        /// Texts of inline policies to set, by name. `null` removes one.
        inline_policies: std::collections::BTreeMap<String, Option<String>>,
    ] $($sets)* } };
    ($head:tt [$($fields:tt)*] detach $($sets:ident)*) => { with_changes! { $head [$($fields)*
        /// Names of managed policies to detach.
        detach: Vec<String>,
    ] $($sets)* } };
    ($head:tt [$($fields:tt)*] join $($sets:ident)*) => { with_changes! { $head [$($fields)*
        /// Names of groups to put the user into.
        join: Vec<String>,
    ] $($sets)* } };
    ($head:tt [$($fields:tt)*] leave $($sets:ident)*) => { with_changes! { $head [$($fields)*
        /// Names of groups to take the user out of.
        leave: Vec<String>,
    ] $($sets)* } };
    ($head:tt [$($fields:tt)*] trust $($sets:ident)*) => { with_changes! { $head [$($fields)*
        /// The text of the trust policy, which says who may assume the role. A new role needs one.
        trust: String,
        /// The longest life of the role's keys, from 3600 to 43200. A new role has 3600.
        max_session_seconds: u32,
    ] $($sets)* } };
    ($head:tt [$($fields:tt)*] text $($sets:ident)*) => { with_changes! { $head [$($fields)*
        /// The text of the policy. A new policy needs one.
        text: String,
    ] $($sets)* } };
    ($head:tt [$($fields:tt)*] settings $($sets:ident)*) => { with_changes! { $head [$($fields)*
        /// All settings of the provider. A new provider needs them.
        settings: $crate::iam::provider::Settings,
        /// The secret of the OpenID client, or the password for searching the directory. It is never returned. Empty: it has none.
        secret: String,
    ] $($sets)* } };
    ($head:tt [$($fields:tt)*] approve $($sets:ident)*) => { with_changes! { $head [$($fields)*
        /// `true` registers a provider that its account has made. Only an administrator of the cluster does that.
        approve: bool,
    ] $($sets)* } };
    (
        { $(#[$meta:meta])* $name:ident { $($own:tt)* } }
        [$($(#[$doc:meta])* $field:ident: $type:ty,)*]
    ) => {
        $(#[$meta])*
        pub struct $name {
            $($own)*
            $($(#[$doc])* pub $field: Option<$type>,)*
        }

        impl $name {
            /// Takes out what it says of the entity.
            #[allow(clippy::needless_update, dead_code, reason = "`Changes` itself has every field")]
            fn take_changes(&mut self) -> $crate::iam::Changes {
                $crate::iam::Changes { $($field: self.$field.take(),)* ..Default::default() }
            }
        }
    };
}
pub(super) use with_changes;

with_changes! {
    {
        /// Changes of an entity of any kind; `None`: that stays. They are made together or not at all.
        #[derive(Default, PartialEq)]
        Changes {}
    }
    [] labels status cluster rename attach detach join leave trust text settings approve
}

impl Changes {
    /// As the masters take them. What is removed comes first, so that a name in both lists stays.
    pub(super) fn into_edits(self) -> Result<Vec<Edit>, AdminError> {
        let each = |names: Option<Vec<String>>| names.into_iter().flatten();
        let ((tags, untagged), (inline, deleted)) = (split(self.tags), split(self.inline_policies));
        let mut edits = Vec::new();
        edits.extend(each(self.detach).map(Edit::Detach));
        edits.extend(each(self.leave).map(Edit::Leave));
        edits.extend(deleted.into_iter().map(Edit::DeleteInline));
        edits.extend((!untagged.is_empty()).then_some(Edit::Untag(untagged)));
        edits.extend(each(self.attach).map(Edit::Attach));
        edits.extend(each(self.join).map(Edit::Join));
        edits.extend(inline.into_iter().map(|(name, text)| Edit::PutInline(name, text)));
        edits.extend((!tags.is_empty()).then_some(Edit::Tag(tags)));
        edits.extend(self.description.map(Edit::Describe));
        edits.extend(self.enabled.map(|enabled| Edit::Disable(!enabled)));
        edits.extend(self.cluster.map(|rights| Edit::Cluster(rights.into())));
        edits.extend(self.rename.map(Edit::Rename));
        edits.extend(self.trust.map(Edit::Trust));
        edits.extend(self.max_session_seconds.map(Edit::MaxSession));
        edits.extend(self.text.map(Edit::Replace));
        edits.extend(self.settings.map(TryInto::try_into).transpose()?.map(|all| Edit::Settings(Box::new(all))));
        edits.extend(self.secret.map(|text| Edit::Secret((!text.is_empty()).then_some(SecretText::Plain(text)))));
        edits.extend((self.approve == Some(true)).then_some(Edit::Approve));
        Ok(edits)
    }
}

/// The entries that are set, and the names of those that are removed.
fn split(entries: Option<BTreeMap<String, Option<String>>>) -> (BTreeMap<String, String>, Vec<String>) {
    let (mut set, mut removed) = (BTreeMap::new(), Vec::new());
    for (name, value) in entries.into_iter().flatten() {
        match value {
            Some(value) => drop(set.insert(name, value)),
            None => removed.push(name),
        }
    }
    (set, removed)
}
