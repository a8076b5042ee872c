//! What the master that authorized a command has decided about the versions that it makes. From level 4.
//!
//! Policies are evaluated before the log, so their outcome has to go with the command: the state machine only obeys it, after it has checked
//! that the system attributes which it was based on are still the same.

use super::{AuthorizationSnapshot, Command, Envelope, ImportedChange, TagsDigest};
use crate::audit_log::AuditNote;
use crate::file::Attributes;
use crate::ids::Stamp;
use crate::name::{FilePath, Key};
use crate::system_attributes::SystemAttributes;
use crate::version::VersionSelector;
use crate::wire::{Extensible, encode};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::collections::BTreeSet;

/// See the module. It follows the rules of [`Extensible`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct Ruling {
    /// The system attributes that go with the attributes of the command; of a copy without any, only the owner counts. `None`: the
    /// attributes are in the released form.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub system: Option<SystemAttributes>,
    /// Keys at which a renamed or restored version loses its grants, because they may not be given there.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub made_private: BTreeSet<Key>,
    /// System attributes of other versions that the decision was based on.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub seen: Vec<SystemDigest>,
    /// What the audit log says of the command, if it succeeds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub audit: Option<Box<AuditNote>>,
}

impl Ruling {
    /// The feature level that brought it.
    pub const LEVEL: u16 = 4;

    /// Whether the command is applied as it would be without one.
    pub fn is_empty(&self) -> bool {
        self.system.is_none() && self.made_private.is_empty() && self.seen.is_empty() && self.audit.is_none()
    }
}

/// A digest of a version's system attributes: a batch may name a thousand versions, each with a hundred grants.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SystemDigest {
    /// Which file.
    pub path: FilePath,
    /// Which version of it.
    pub version: VersionSelector,
    /// BLAKE3 of them; empty if it has none, or does not exist.
    #[serde(with = "serde_bytes")]
    hash: Vec<u8>,
}

impl SystemDigest {
    /// That a version has these.
    pub fn new(path: FilePath, version: VersionSelector, system: &SystemAttributes) -> SystemDigest {
        SystemDigest { path, version, hash: hash(system) }
    }

    /// Whether they are these.
    pub fn are(&self, system: &SystemAttributes) -> bool {
        self.hash == hash(system)
    }
}

fn hash(system: &SystemAttributes) -> Vec<u8> {
    if system.is_empty() { Vec::new() } else { blake3::hash(&encode(&Extensible(system))).as_bytes().to_vec() }
}

impl Envelope {
    /// The feature level that a master needs to apply it.
    pub fn level(&self) -> u16 {
        let is_ruled = self.judged.as_ref().is_some_and(|judged| !judged.ruling.is_empty());
        self.command.level().max(if is_ruled { Ruling::LEVEL } else { 1 })
    }
}

impl Command {
    /// The attributes that it brings for a new version or upload.
    pub fn attributes_mut(&mut self) -> Option<&mut Attributes> {
        match self {
            Command::CommitFile(commit) => Some(&mut commit.attributes),
            Command::BeginMultipart { attributes, .. } => Some(attributes),
            Command::CopyFile(copy) => copy.attributes.as_mut(),
            Command::ImportFile(import) => match &mut import.change {
                ImportedChange::Commit(commit) => Some(&mut commit.attributes),
                ImportedChange::Complete(_) | ImportedChange::Delete { .. } => None,
            },
            _ => None,
        }
    }
}

/// [`Envelope::judged`] in the log. postcard writes an `Option` like the number of a variant, so the first two are what every release wrote.
#[derive(Serialize, Deserialize)]
enum Encoded<Tags, Decided> {
    NotJudged,
    Judged(Stamp, Tags),
    Ruled(Stamp, Tags, Decided),
}

pub(super) fn serialize<S: Serializer>(judged: &Option<AuthorizationSnapshot>, to: S) -> Result<S::Ok, S::Error> {
    let encoded = match judged {
        None => Encoded::NotJudged,
        Some(AuthorizationSnapshot { at, tags, ruling }) if ruling.is_empty() => Encoded::Judged(*at, tags),
        Some(AuthorizationSnapshot { at, tags, ruling }) => Encoded::Ruled(*at, tags, Extensible(ruling)),
    };
    encoded.serialize(to)
}

pub(super) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Option<AuthorizationSnapshot>, D::Error> {
    Ok(match Encoded::<Vec<TagsDigest>, Extensible<Ruling>>::deserialize(from)? {
        Encoded::NotJudged => None,
        Encoded::Judged(at, tags) => Some(AuthorizationSnapshot { at, tags, ruling: Ruling::default() }),
        Encoded::Ruled(at, tags, Extensible(ruling)) => Some(AuthorizationSnapshot { at, tags, ruling }),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::decode;

    fn pin(ruling: Ruling, level: u16, bytes: &[u8]) {
        let judged = Some(AuthorizationSnapshot { at: Stamp(5), tags: Vec::new(), ruling });
        let envelope = Envelope { session: None, command: Command::OpenWindow, judged };
        assert_eq!((envelope.level(), encode(&envelope)), (level, bytes.to_vec()));
        assert_eq!(decode(bytes), Ok(envelope));
    }

    #[test]
    fn an_envelope_has_the_bytes_of_the_releases_unless_it_has_a_ruling() {
        pin(Ruling::default(), 1, b"\x01\x00\x04\x01\x05\x00");
        let ruling = Ruling { system: Some(SystemAttributes::default()), ..Ruling::default() };
        pin(ruling, 4, b"\x01\x00\x04\x02\x05\x00\x09\x81\xa6system\x80");
    }
}
