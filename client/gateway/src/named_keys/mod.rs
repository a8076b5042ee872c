//! Named keys (SSE-KMS in S3): gateways read them from a file that the key administrator provides.
//!
//! Masters and chunkservers never have them, so the cluster's own key and all of its disks together decrypt nothing that is
//! sealed under one. Every gateway needs the same file. Removing a key from it makes everything sealed under it unreadable.
//! The file has each key either plain or [`wrapped`] by Vault.

mod wrapped;

pub use wrapped::{UnwrapError, WrappedKey};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use cairn_common::auth::Secret;
use cairn_common::encryption::KeyName;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Keys by their names. Clones share what is unwrapped.
#[derive(Clone, Default)]
pub struct NamedKeys(Arc<BTreeMap<KeyName, NamedKey>>);

enum NamedKey {
    Plain(Secret),
    Wrapped(WrappedKey),
}

/// A file of keys that cannot be used. It says which line is wrong, and nothing of what stands there.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NamedKeysError {
    /// Not of the right form.
    #[error("line {line} is not NAME:KEY, with a key of 32 bytes in base64 or one that Vault has wrapped (vault:v1:…)")]
    Line {
        /// Counted from 1.
        line: usize,
    },
    /// A duplicate name.
    #[error("line {line} names a key that an earlier line names")]
    Twice {
        /// Counted from 1.
        line: usize,
    },
}

impl NamedKeys {
    /// Reads a file: a key a line, as `NAME:KEY`, 32 bytes in base64 or Vault's ciphertext of them. Empty lines, and those that begin with
    /// `#`, say nothing.
    pub fn parse(text: &str) -> Result<NamedKeys, NamedKeysError> {
        let mut keys = BTreeMap::new();
        for (line, text) in (1..).zip(text.lines().map(str::trim)) {
            if text.is_empty() || text.starts_with('#') {
                continue;
            }
            let (name, key) = read(text).ok_or(NamedKeysError::Line { line })?;
            if keys.insert(name, key).is_some() {
                return Err(NamedKeysError::Twice { line });
            }
        }
        Ok(NamedKeys(Arc::new(keys)))
    }

    /// The keys that cannot be used until Vault has unwrapped them.
    pub fn wrapped(&self) -> impl Iterator<Item = (&KeyName, &WrappedKey)> {
        self.0.iter().filter_map(|(name, key)| match key {
            NamedKey::Plain(_) => None,
            NamedKey::Wrapped(key) => Some((name, key)),
        })
    }

    /// A key, or why it cannot be used now; `None`: the file has none of this name.
    pub(crate) fn find(&self, name: &KeyName) -> Option<Result<Secret, UnwrapError>> {
        self.0.get(name).map(|key| match key {
            NamedKey::Plain(key) => Ok(key.clone()),
            NamedKey::Wrapped(key) => key.get(),
        })
    }
}

/// A name may have colons in it, as those of AWS do. No line is of both forms: a ciphertext is longer than a key.
fn read(line: &str) -> Option<(KeyName, NamedKey)> {
    if let Some((name, key)) = WrappedKey::parse(line) {
        return Some((KeyName::new(name).ok()?, NamedKey::Wrapped(key)));
    }
    let (name, key) = line.rsplit_once(':')?;
    let key = STANDARD.decode(key).ok()?;
    Some((KeyName::new(name).ok()?, NamedKey::Plain(Secret::new(key.try_into().ok()?))))
}

impl std::fmt::Debug for NamedKeys {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_set().entries(self.0.keys()).finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn line(name: &str, key: &[u8]) -> String {
        format!("{name}:{}", STANDARD.encode(key))
    }

    #[test]
    fn a_file_has_a_key_a_line() {
        let arn = "arn:aws:kms:us-east-1:7:key/1";
        let text = format!("# keys of 2026\n\n{}\n {} \n", line("a", &[1; 32]), line(arn, &[2; 32]));
        let keys = NamedKeys::parse(&text).unwrap();
        let find = |name| keys.find(&KeyName::new(name).unwrap()).map(|key| *key.unwrap().expose());
        assert_eq!((find("a"), find(arn), find("b")), (Some([1; 32]), Some([2; 32]), None));
        assert_eq!(format!("{keys:?}"), format!("{{KeyName(\"a\"), KeyName({arn:?})}}"), "no key is printed");
    }

    #[test]
    fn a_wrapped_key_is_told_from_a_plain_one_whatever_their_names_are() {
        let text = [line("a:vault:v1", &[1; 32]), line("arn:vault:v1:vault:v12", &[2; 60])].join("\n");
        let keys = NamedKeys::parse(&text).unwrap();
        let wrapped = Vec::from_iter(keys.wrapped().map(|(name, key)| (name.as_str(), key.ciphertext())));
        assert_eq!(wrapped, [("arn:vault:v1", line("vault:v12", &[2; 60]).as_str())]);
        let failure = |name| keys.find(&KeyName::new(name).unwrap()).unwrap().err();
        assert_eq!((failure("a:vault:v1"), failure("arn:vault:v1")), (None, Some(UnwrapError::Unavailable)));
    }

    #[test]
    fn what_is_no_key_is_named_by_its_line() {
        for bad in ["a", ":", "a:x", &line("a", &[1; 31]), &line("", &[1; 32]), &line("a b", &[1; 32])] {
            let text = format!("\n{bad}");
            assert_eq!(NamedKeys::parse(&text).unwrap_err(), NamedKeysError::Line { line: 2 }, "{bad}");
        }
        let twice = [line("a", &[1; 32]), line("a", &[2; 32])].join("\n");
        assert_eq!(NamedKeys::parse(&twice).unwrap_err(), NamedKeysError::Twice { line: 2 });
    }
}
