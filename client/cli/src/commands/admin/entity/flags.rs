//! The flags of `create` and `set`, in the sets that kinds of entities share.

use crate::commands::bucket::label;
use crate::commands::policy_file::read_policy;
use crate::context::CommandContext;
use crate::failure::Failure;
use crate::units::parse_seconds;
use cairn_admin::iam::{Changes, ClusterRights};
use cairn_common::policy::PolicyKind::{self, Identity};
use clap::{Args, ValueEnum};
use std::collections::BTreeMap;
use std::fmt::Debug;
use std::path::{Path, PathBuf};

/// Flags that say something about an entity.
pub(crate) trait Flags: Args + Debug {
    /// Reads the files that they name, and adds what they say to `changes`.
    async fn fill(self, session: &CommandContext, changes: &mut Changes) -> Result<(), Failure>;
}

/// Two sets of flags.
#[derive(Args, Debug)]
#[group(skip)]
pub(crate) struct And<A: Flags, B: Flags> {
    #[command(flatten)]
    first: A,
    #[command(flatten)]
    rest: B,
}

impl<A: Flags, B: Flags> Flags for And<A, B> {
    async fn fill(self, session: &CommandContext, changes: &mut Changes) -> Result<(), Failure> {
        self.first.fill(session, changes).await?;
        self.rest.fill(session, changes).await
    }
}

/// Declares sets of flags, each with what it does to the changes.
macro_rules! flags {
    ($($name:ident { $($fields:tt)* } |$flags:ident, $session:pat_param, $changes:ident| $fill:block)+) => {$(
        #[derive(Args, Debug)]
        pub(crate) struct $name { $($fields)* }

        impl Flags for $name {
            async fn fill(self, $session: &CommandContext, $changes: &mut Changes) -> Result<(), Failure> {
                let $flags = self;
                $fill;
                Ok(())
            }
        }
    )+};
}

flags! {
    Labels {
        /// Description for people
        #[arg(long, value_name = "TEXT")]
        description: Option<String>,
        /// Set a tag (may be repeated)
        #[arg(long, value_name = "NAME=VALUE", value_parser = label)]
        tag: Vec<(String, String)>,
    } |flags, _, changes| {
        changes.description = flags.description;
        add(&mut changes.tags, flags.tag.into_iter().map(|(name, value)| (name, Some(value))));
    }

    Untag {
        /// Remove a tag (may be repeated)
        #[arg(long, value_name = "NAME")]
        untag: Vec<String>,
    } |flags, _, changes| { add(&mut changes.tags, flags.untag.into_iter().map(|name| (name, None))); }

    Status {
        /// Disable it: from the next request on it gives nobody any right
        #[arg(long)]
        disable: bool,
        /// Enable it
        #[arg(long, conflicts_with = "disable")]
        enable: bool,
    } |flags, _, changes| { changes.enabled = (flags.enable || flags.disable).then_some(flags.enable); }

    Cluster {
        /// Rights on the cluster; only its administrators give them
        #[arg(long, value_enum, value_name = "RIGHTS")]
        cluster: Option<ClusterArg>,
    } |flags, _, changes| { changes.cluster = flags.cluster.map(ClusterRights::from); }

    Rename {
        /// New name; folders that policies name by it are not moved
        #[arg(long, value_name = "NAME")]
        rename: Option<String>,
    } |flags, _, changes| { changes.rename = flags.rename; }

    Attach {
        /// Attach the managed policy of this name (may be repeated)
        #[arg(long, value_name = "POLICY")]
        policy: Vec<String>,
        /// Set an inline policy from a JSON file (may be repeated)
        #[arg(long, value_name = "NAME=FILE", value_parser = label)]
        inline: Vec<(String, String)>,
    } |flags, session, changes| {
        changes.attach = given(flags.policy);
        for (name, file) in flags.inline {
            add(&mut changes.inline_policies, [(name, read_policy(session, Some(Path::new(&file)), Identity).await?)]);
        }
    }

    Detach {
        /// Detach the managed policy of this name (may be repeated)
        #[arg(long, value_name = "POLICY")]
        detach: Vec<String>,
        /// Remove an inline policy (may be repeated)
        #[arg(long, value_name = "NAME")]
        remove_inline: Vec<String>,
    } |flags, _, changes| {
        changes.detach = given(flags.detach);
        add(&mut changes.inline_policies, flags.remove_inline.into_iter().map(|name| (name, None)));
    }

    Join {
        /// Put the user into this group (may be repeated)
        #[arg(long, value_name = "GROUP")]
        group: Vec<String>,
    } |flags, _, changes| { changes.join = given(flags.group); }

    Leave {
        /// Take the user out of this group (may be repeated)
        #[arg(long, value_name = "GROUP")]
        leave: Vec<String>,
    } |flags, _, changes| { changes.leave = given(flags.leave); }

    Trust {
        /// JSON file with the trust policy, which says who may assume the role; a new role needs one
        #[arg(long, value_name = "FILE")]
        trust: Option<PathBuf>,
        /// Longest life of the role's keys, from 1h to 12h; a new role has 1h
        #[arg(long, value_name = "TIME", value_parser = parse_seconds)]
        max_session: Option<u32>,
    } |flags, session, changes| {
        changes.trust = read_policy(session, flags.trust.as_deref(), PolicyKind::Trust).await?;
        changes.max_session_seconds = flags.max_session;
    }

    NewText {
        /// JSON file with the policy; - is standard input
        file: PathBuf,
    } |flags, session, changes| { changes.text = read_policy(session, Some(&flags.file), Identity).await?; }

    Text {
        /// JSON file with the new text of the policy; - is standard input
        file: Option<PathBuf>,
    } |flags, session, changes| { changes.text = read_policy(session, flags.file.as_deref(), Identity).await?; }
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum ClusterArg {
    Admin,
    Monitor,
    None,
}

impl From<ClusterArg> for ClusterRights {
    fn from(rights: ClusterArg) -> ClusterRights {
        match rights {
            ClusterArg::Admin => ClusterRights::Admin,
            ClusterArg::Monitor => ClusterRights::Monitor,
            ClusterArg::None => ClusterRights::None,
        }
    }
}

/// The values of a flag that may be repeated, if it was given.
pub(super) fn given<T>(values: Vec<T>) -> Option<Vec<T>> {
    (!values.is_empty()).then_some(values)
}

fn add<V>(map: &mut Option<BTreeMap<String, V>>, entries: impl IntoIterator<Item = (String, V)>) {
    for (name, value) in entries {
        map.get_or_insert_default().insert(name, value);
    }
}
