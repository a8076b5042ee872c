//! Delegations: tokens that stand in for an access key, for a time. A browser's sign-in is one, and so is the link of a share.
//!
//! Whoever makes one draws its token, and the masters only ever see the hash. A gateway looks the token up for every request, and then acts for
//! the key, so a delegation allows no more than its key does at that moment. See docs/decisions/0040-console.md.

use crate::ids::Stamp;
use crate::limits::{KEY_MAX_BYTES, SHARE_MAX_MS, SIGN_IN_MS, SIGN_IN_TICKET_MS};
use crate::name::{BucketName, FilePath};
use crate::seam::Random;
use crate::version::VersionId;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::str::FromStr;

/// The feature level that brought [`DelegationChange`].
pub const LEVEL: u16 = 4;

/// The secret of a delegation: 160 random bits, written in hex.
#[derive(Clone, PartialEq, Eq)]
pub struct DelegationToken([u8; 20]);

/// The hash of a token. It gives no access.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct DelegationId(#[serde(with = "serde_bytes")] pub [u8; 16]);

impl DelegationToken {
    /// A new one.
    pub fn draw(random: &dyn Random) -> DelegationToken {
        let mut bytes = [0; 20];
        random.fill(&mut bytes);
        DelegationToken(bytes)
    }

    /// What the masters know it by.
    pub fn id(&self) -> DelegationId {
        let hash = blake3::derive_key("cairn 2026 id of a delegation", &self.0);
        DelegationId(*hash.first_chunk().expect("a hash has 32 bytes"))
    }

    /// The secret as text.
    pub fn reveal(&self) -> String {
        hex::encode(self.0)
    }
}

impl fmt::Debug for DelegationToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "token of {}", self.id())
    }
}

impl FromStr for DelegationToken {
    type Err = hex::FromHexError;

    fn from_str(text: &str) -> Result<DelegationToken, hex::FromHexError> {
        hex::FromHex::from_hex(text).map(DelegationToken)
    }
}

impl fmt::Display for DelegationId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&hex::encode(self.0))
    }
}

impl FromStr for DelegationId {
    type Err = hex::FromHexError;

    fn from_str(text: &str) -> Result<DelegationId, hex::FromHexError> {
        hex::FromHex::from_hex(text).map(DelegationId)
    }
}

/// What a token is good for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum Purpose {
    /// Everything that its key may do at the HTTP API.
    SignIn,
    /// To be exchanged for a sign-in, once.
    Ticket,
    /// To read a file.
    ShareFile {
        /// Which.
        path: FilePath,
        /// Which version; `None`: the one that is current at the time of use.
        version: Option<VersionId>,
    },
    /// To read all files below a prefix.
    ShareFolder {
        /// In which bucket.
        bucket: BucketName,
        /// Empty, or ends with a slash.
        prefix: String,
    },
}

impl Purpose {
    /// Whether it is a share.
    pub fn is_share(&self) -> bool {
        matches!(self, Purpose::ShareFile { .. } | Purpose::ShareFolder { .. })
    }

    /// Refuses a lifetime, in milliseconds, or a prefix that it cannot have. The error says what is required.
    pub fn check(&self, lifetime_ms: u64) -> Result<(), String> {
        let most_ms = match self {
            Purpose::SignIn => SIGN_IN_MS,
            Purpose::Ticket => SIGN_IN_TICKET_MS,
            Purpose::ShareFile { .. } | Purpose::ShareFolder { .. } => SHARE_MAX_MS,
        };
        if !(1000..=most_ms).contains(&lifetime_ms) {
            return Err(format!("it must expire within 1 to {} seconds", most_ms / 1000));
        }
        match self {
            Purpose::ShareFolder { prefix, .. } if prefix.len() > KEY_MAX_BYTES || !is_folder(prefix) => Err(format!(
                "the prefix of a folder is empty or ends with a slash, and has at most {KEY_MAX_BYTES} bytes"
            )),
            _ => Ok(()),
        }
    }
}

/// Whether a prefix names a folder or a whole bucket, and not also the neighbours that begin like it.
pub fn is_folder(prefix: &str) -> bool {
    prefix.is_empty() || prefix.ends_with('/')
}

/// A delegation, as it is stored and shown.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Delegation {
    /// The hash of its token.
    pub id: DelegationId,
    /// The access key that it stands for.
    pub owner: String,
    /// When it was made.
    pub created: Stamp,
    /// When it ends.
    pub expires: Stamp,
    /// What it is good for.
    pub purpose: Purpose,
}

/// A delegation to be made.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NewDelegation {
    /// The hash of its token.
    pub id: DelegationId,
    /// For how long it is good, in milliseconds.
    pub lifetime_ms: u64,
    /// What it is good for.
    pub purpose: Purpose,
}

/// A request about delegations. Each is answered with those that it concerns.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum DelegationRequest {
    /// Makes one for the caller's key. A share needs the right to read its file, or to list its folder.
    Create(NewDelegation),
    /// Ends one of the caller's, or for an administrator of the cluster any. Of concurrent requests only one gets it in its answer.
    Revoke(DelegationId),
    /// Gateways only: one that has not expired.
    Find(DelegationId),
    /// A page of the shares of a key that have not expired, by id.
    ListShares {
        /// Of which key; `None`: the caller's. Only administrators of the cluster name one.
        owner: Option<String>,
        /// The `next` of the page before.
        after: Option<DelegationId>,
    },
}

/// The reply to a [`DelegationRequest`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Delegations {
    /// Those that it concerns.
    pub delegations: Vec<Delegation>,
    /// Where a list goes on; `None`: it is at its end.
    pub next: Option<DelegationId>,
}

/// The command that a master makes of a request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum DelegationChange {
    /// Stores one, and removes those of its key that have expired. Answer: `Nothing`.
    Create {
        /// The access key that it stands for.
        owner: String,
        /// The rest.
        new: NewDelegation,
    },
    /// Removes one. Answer: `Deleted`.
    Revoke(DelegationId),
}

impl DelegationChange {
    /// The purpose of what it makes, if it makes something.
    pub fn creates(&self) -> Option<&Purpose> {
        match self {
            DelegationChange::Create { new, .. } => Some(&new.purpose),
            DelegationChange::Revoke(_) => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::{Extensible, decode, encode};

    #[test]
    fn a_token_is_read_as_it_was_written_and_its_id_is_no_token() {
        let token = DelegationToken([7; 20]);
        assert_eq!(token.reveal().parse(), Ok(token.clone()));
        assert_eq!(token.id().to_string().parse(), Ok(token.id()));
        assert!(token.id().to_string().parse::<DelegationToken>().is_err());
        assert!(!format!("{token:?}").contains(&token.reveal()));
    }

    #[test]
    fn the_stored_form_is_pinned() {
        let (id, owner) = (DelegationId(*b"0123456789abcdef"), "k".to_owned());
        let row = Extensible(Delegation { id, owner, created: Stamp(1), expires: Stamp(2), purpose: Purpose::SignIn });
        let bytes = b"\x01\x3f\x85\xa2id\xc4\x100123456789abcdef\xa5owner\xa1k\xa7created\x01\xa7expires\x02\xa7purpose\xa6SignIn";
        assert_eq!(encode(&row), bytes);
        assert_eq!(decode(bytes), Ok(row));
    }

    #[test]
    fn a_shared_folder_never_covers_its_neighbours() {
        let folder =
            |prefix: &str| Purpose::ShareFolder { bucket: BucketName::new("one").unwrap(), prefix: prefix.into() };
        assert_eq!(["", "a/", "a"].map(|prefix| folder(prefix).check(1000).is_ok()), [true, true, false]);
        assert!(Purpose::SignIn.check(SIGN_IN_MS + 1).is_err() && folder("").check(0).is_err());
    }
}
