//! The changes of identities: as callers ask for them, and as the log has them.

use super::IamFault::{MalformedPolicyDocument, ValidationError};
use super::{ClusterRights, EntityKind, IamId, KeyTerms, ProviderSettings, Target, check_name};
use crate::bucket::Tags;
use crate::ids::TenantId;
use crate::limits::{ROLE_SESSION_DEFAULT_S, TEMPORARY_KEY_S};
use crate::policy::{Policy, PolicyKind};
use crate::wire::command::{Grant, KeyRecord, Refusal};
use serde::{Deserialize, Serialize};
use std::fmt;

/// Edits in one change.
const EDITS_MAX: usize = 1000;
const DESCRIPTION_MAX_BYTES: usize = 1000;

/// A secret: plain in a request and for gateways, sealed in the log and the state.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum SecretText {
    /// As it is used.
    Plain(String),
    /// Under the cluster's key. Empty where it is only shown that there is one.
    Sealed(#[serde(with = "serde_bytes")] Vec<u8>),
}

impl SecretText {
    /// The secret; empty if it is sealed.
    pub fn plain(&self) -> &str {
        if let SecretText::Plain(secret) = self { secret } else { "" }
    }
}

impl fmt::Debug for SecretText {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("…")
    }
}

/// A change in one account. Each is made as a whole or not at all.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum IamChange {
    /// Makes an entity, and edits it. A role needs its trust policy, a policy a version, a provider its settings.
    Create(Target, Vec<Edit>),
    /// Edits an entity.
    Edit(Target, Vec<Edit>),
    /// Deletes an entity that has no keys, policies, groups or members, and is attached to nothing.
    Delete(Target),
    /// Deletes an entity with all of that. Of more than a thousand members or attachments, a failure may leave some removed.
    Purge(Target),
    /// Changes an access key.
    UpdateKey(KeyUpdate),
    /// Deletes an access key.
    DeleteKey {
        /// Its id.
        access: String,
        /// The name of the user whose it must be.
        user: Option<String>,
    },
    /// Gives the account a name, or takes it away.
    NameAccount(Option<String>),
}

/// One thing that changes about an entity.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum Edit {
    /// The name of a user or a group.
    Rename(String),
    /// Its path.
    Move(String),
    /// Its description.
    Describe(String),
    /// Whether it is disabled.
    Disable(bool),
    /// The rights of a user or a group on the cluster. For administrators of the cluster.
    Cluster(ClusterRights),
    /// Adds tags, or replaces their values.
    Tag(Tags),
    /// Removes the tags of these names.
    Untag(Vec<String>),
    /// Adds or replaces an inline policy: its name, and its text.
    PutInline(String, String),
    /// Removes one.
    DeleteInline(String),
    /// Attaches the managed policy of this name, unless it is attached.
    Attach(String),
    /// Detaches one that is attached.
    Detach(String),
    /// Puts a user into the group of this name, unless it is in it.
    Join(String),
    /// Takes it out of one that it was put into.
    Leave(String),
    /// The trust policy of a role.
    Trust(String),
    /// The longest life of a role's keys, in seconds.
    MaxSession(u32),
    /// Adds a version to a managed policy that has room for one.
    AddVersion {
        /// Its text.
        text: String,
        /// Whether it counts from now on.
        default: bool,
    },
    /// Makes this text count, unless it does. The oldest version makes room for it.
    Replace(String),
    /// Makes this version count.
    SetDefault(u32),
    /// Removes a version that does not.
    DeleteVersion(u32),
    /// All settings of a provider.
    Settings(Box<ProviderSettings>),
    /// Its secret.
    Secret(Option<SecretText>),
    /// Registers it. For administrators of the cluster, whose new providers need none.
    Approve,
    /// Adds an audience to an issuer, unless it has it.
    AddAudience(String),
    /// Removes one, if it has it.
    RemoveAudience(String),
    /// Its thumbprints.
    Thumbprints(Vec<String>),
}

/// An access key to be made.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NewKey {
    /// The name of its user. `None`: the caller's user; for a caller without one, a key without one.
    pub user: Option<String>,
    /// Its display name.
    pub name: String,
    /// Its id and secret; `None`: made at random.
    pub given: Option<(String, SecretText)>,
    /// When it expires, in milliseconds since 1970.
    pub expires_ms: Option<u64>,
    /// The text of a policy that must allow what it does.
    pub limit: Option<String>,
    /// For a key without a user, which only a key that manages identities makes: its grants. `None`: it is like the caller's, but for the
    /// rights on the cluster.
    pub grants: Option<Vec<Grant>>,
    /// With `grants`: whether it manages identities.
    pub iam: bool,
}

/// What changes about an access key; `None`: it stays.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct KeyUpdate {
    /// Its id.
    pub access: String,
    /// The name of the user whose it must be.
    pub user: Option<String>,
    /// Whether it is disabled.
    pub disabled: Option<bool>,
    /// Its secret.
    pub secret: Option<SecretText>,
    /// Its display name.
    pub name: Option<String>,
    /// The text of its limiting policy; empty: it has none.
    pub limit: Option<String>,
    /// When it expires, in milliseconds since 1970; 0: never.
    pub expires_ms: Option<u64>,
}

/// What a master makes of a request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum IamCommand {
    /// Answer: `Purged` with `more` if it must be given again, else `Nothing`.
    Change {
        /// In which account.
        tenant: TenantId,
        /// With its secrets sealed.
        change: IamChange,
        /// Whether a key stays [trusted](KeyTerms::trusted) with a secret that the caller knows.
        by_trusted: bool,
    },
    /// Stores an access key of any kind.
    AddKey(Box<KeyRecord>, KeyTerms),
    /// Removes temporary keys that have expired. Answer: `Purged`.
    ExpireKeys,
    /// Stores what a provider says of a person, and makes its user if it signs in for the first time.
    SignIn {
        /// Which provider.
        provider: IamId,
        /// What that knows the person by.
        subject: String,
        /// For a new user. `None`: nobody signs in; the directory was asked.
        name: Option<String>,
        /// The names of the groups that the provider's rules give; none: it is not admitted.
        groups: Vec<String>,
    },
}

impl IamCommand {
    /// Whether it only concerns temporary keys, which nobody misses after a restore.
    pub fn is_temporary(&self) -> bool {
        matches!(self, IamCommand::ExpireKeys)
            || matches!(self, IamCommand::AddKey(_, terms) if terms.temporary().is_some())
    }

    /// Whether it is what it takes to get in, or to lock somebody out. A full disk refuses neither.
    pub fn is_urgent(&self) -> bool {
        let locks_out =
            |edit: &Edit| matches!(edit, Edit::Disable(_) | Edit::Detach(_) | Edit::Leave(_) | Edit::DeleteInline(_));
        match self {
            IamCommand::Change { change: IamChange::Create(..) | IamChange::NameAccount(_), .. } => false,
            IamCommand::Change { change: IamChange::Edit(_, edits), .. } => edits.iter().all(locks_out),
            IamCommand::Change { .. } | IamCommand::AddKey(..) | IamCommand::ExpireKeys | IamCommand::SignIn { .. } => {
                true
            }
        }
    }
}

impl IamChange {
    /// Refuses what is wrong whatever the state is. The log relies on it.
    pub fn check(&self) -> Result<(), Refusal> {
        match self {
            IamChange::Create(target, edits) => {
                check_name(&target.name).map_err(|reason| ValidationError.because(reason))?;
                let (what, is_it): (&str, fn(&Edit) -> bool) = match target.kind {
                    EntityKind::User | EntityKind::Group => return check_edits(edits),
                    EntityKind::Role => ("a trust policy", |edit| matches!(edit, Edit::Trust(_))),
                    EntityKind::Policy => {
                        ("a text", |edit| matches!(edit, Edit::AddVersion { default: true, .. } | Edit::Replace(_)))
                    }
                    EntityKind::Provider => ("settings", |edit| matches!(edit, Edit::Settings(_))),
                };
                if !edits.iter().any(is_it) {
                    return Err(ValidationError.because(format!("a new {} needs {what}", target.kind)));
                }
                check_edits(edits)
            }
            IamChange::Edit(_, edits) => check_edits(edits),
            IamChange::UpdateKey(update) => {
                update
                    .name
                    .iter()
                    .try_for_each(|name| check_length("the name of a key", name, DESCRIPTION_MAX_BYTES))?;
                update
                    .limit
                    .iter()
                    .filter(|text| !text.is_empty())
                    .try_for_each(|text| check_policy(text, PolicyKind::Identity))
            }
            IamChange::NameAccount(Some(name)) if name.bytes().all(|byte| byte.is_ascii_digit()) => {
                Err(ValidationError.because("the name of an account is not a number"))
            }
            IamChange::NameAccount(Some(name)) => check_name(name).map_err(|reason| ValidationError.because(reason)),
            IamChange::NameAccount(None) | IamChange::Delete(_) | IamChange::Purge(_) | IamChange::DeleteKey { .. } => {
                Ok(())
            }
        }
    }
}

impl NewKey {
    /// As [`IamChange::check`].
    pub fn check(&self) -> Result<(), Refusal> {
        check_length("the name of a key", &self.name, DESCRIPTION_MAX_BYTES)?;
        self.limit.iter().try_for_each(|text| check_policy(text, PolicyKind::Identity))
    }
}

fn check_edits(edits: &[Edit]) -> Result<(), Refusal> {
    if edits.len() > EDITS_MAX {
        return Err(ValidationError.because(format!("at most {EDITS_MAX} things change at once")));
    }
    edits.iter().try_for_each(Edit::check)
}

impl Edit {
    fn check(&self) -> Result<(), Refusal> {
        let invalid = |reason: String| ValidationError.because(reason);
        match self {
            Edit::Rename(name) => check_name(name).map_err(invalid),
            Edit::Move(path) => {
                let is_plain = path.bytes().all(|byte| byte.is_ascii_graphic() && !b"*?$".contains(&byte));
                let is_path = is_plain && path.starts_with('/') && path.ends_with('/') && path.len() <= 512;
                is_path.then_some(()).ok_or_else(|| {
                    invalid("a path begins and ends with /, and has up to 512 characters of ASCII".to_owned())
                })
            }
            Edit::Describe(text) => check_length("a description", text, DESCRIPTION_MAX_BYTES),
            Edit::Tag(tags) => tags.iter().try_for_each(|(name, value)| {
                check_length("the name of a tag", name, 128)
                    .and_then(|()| check_length("the value of a tag", value, 256))
            }),
            Edit::PutInline(name, text) => {
                check_name(name).map_err(invalid).and_then(|()| check_policy(text, PolicyKind::Identity))
            }
            Edit::Trust(text) => check_policy(text, PolicyKind::Trust),
            Edit::MaxSession(seconds) if !(ROLE_SESSION_DEFAULT_S..=*TEMPORARY_KEY_S.end()).contains(seconds) => {
                Err(invalid(format!(
                    "the longest session of a role has {ROLE_SESSION_DEFAULT_S} to {} seconds",
                    TEMPORARY_KEY_S.end()
                )))
            }
            Edit::AddVersion { text, .. } | Edit::Replace(text) => check_policy(text, PolicyKind::Identity),
            Edit::Secret(Some(SecretText::Plain(secret))) => check_length("a secret", secret, 4096),
            _ => Ok(()),
        }
    }
}

/// Refuses a text that is no policy, with its line.
pub(super) fn check_policy(text: &str, kind: PolicyKind<'_>) -> Result<(), Refusal> {
    Policy::locate_fault_as(text, kind).map_or(Ok(()), |fault| Err(MalformedPolicyDocument.because(fault.to_string())))
}

fn check_length(what: &str, text: &str, most: usize) -> Result<(), Refusal> {
    if text.len() > most { Err(ValidationError.because(format!("{what} has at most {most} bytes"))) } else { Ok(()) }
}
