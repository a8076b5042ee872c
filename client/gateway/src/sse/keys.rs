//! Keys of objects, and what seals them.
//!
//! An object's key is 32 random bytes. It is kept sealed with AES-256-GCM under a key that is derived, for this object alone, from the
//! cluster's, a named or the customer's: so it never matters how many objects there are, and a customer's key that is wrong does not open it.

use super::Keyring;
use crate::named_keys::UnwrapError;
use cairn_client::DataKey;
use cairn_common::auth::Secret;
use cairn_common::encryption::{Encryption, KeyHolder, KeyName, SEALED_BYTES, StreamSalt};
use cairn_common::seam::Random;

/// What keys are sealed for; authenticated with them.
const SEALED: &str = "cairn 2026 seals the key of one file";
const SALT_BYTES: usize = 16;

/// The key of one object.
pub(crate) struct ObjectKey(pub(crate) DataKey);

/// A key that a client sends with its requests. It is never stored.
pub(crate) struct CustomerKey {
    key: Secret,
    /// Base64 of the key's MD5, as answers repeat it.
    pub(crate) md5: String,
}

impl std::fmt::Debug for CustomerKey {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("CustomerKey(…)")
    }
}

impl CustomerKey {
    /// A key that was sent with its right MD5, given in base64.
    pub(crate) fn new(key: [u8; 32], md5: String) -> CustomerKey {
        CustomerKey { key: Secret::new(key), md5 }
    }

    pub(super) fn key(&self) -> &Secret {
        &self.key
    }
}

/// Why an object's key cannot be had.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum KeyError {
    /// It is sealed under a customer's key, and none came with the request.
    #[error("the file is encrypted under a key of its owner, which must come with the request")]
    Missing,
    /// A customer's key came with the request, and the object is not encrypted under one.
    #[error("a key came with the request, and the file is not encrypted under one")]
    Unneeded,
    /// It is sealed under another key.
    #[error("the file is encrypted under another key")]
    Wrong,
    /// It is to be sealed, or is, under a key that this gateway was not given.
    #[error("there is no key named {0} here")]
    Unknown(KeyName),
    /// That key is in the gateway's file, and Vault has not unwrapped it yet.
    #[error("the key {0} is wrapped by Vault, and {1}")]
    Unavailable(KeyName, UnwrapError),
    /// That key is in the gateway's file, and Vault will not unwrap it.
    #[error("the key {0} is wrapped by Vault, which refuses to unwrap it")]
    Withdrawn(KeyName),
    /// What is kept of the encryption cannot be true.
    #[error("the sealed key of the file is damaged")]
    Damaged,
    /// The masters could not be asked.
    #[error(transparent)]
    Client(#[from] cairn_client::Error),
}

impl ObjectKey {
    /// A new key.
    pub(super) fn random(random: &dyn Random) -> ObjectKey {
        ObjectKey(DataKey(Secret::random(random)))
    }

    /// What is kept of the key, sealed under that of `holder`, with a new salt for a stream.
    pub(super) fn seal(&self, random: &dyn Random, holder: KeyHolder, under: &Secret) -> Encryption {
        let StreamSalt(own) = salt(random);
        let sealed = under.derive(SEALED, &own).seal(random, SEALED.as_bytes(), self.0.0.expose());
        let sealed_key = [own.as_slice(), &sealed].concat();
        assert_eq!(sealed_key.len(), SEALED_BYTES);
        Encryption { holder, sealed_key, salt: salt(random) }
    }

    /// Opens the key of an object or an upload, if it is encrypted: with that of the gateways, or with the customer's that came with the request.
    pub(crate) async fn of(
        keyring: &Keyring,
        encryption: Option<&Encryption>,
        customer: Option<&CustomerKey>,
    ) -> Result<Option<ObjectKey>, KeyError> {
        let Some(encryption) = encryption else {
            return if customer.is_none() { Ok(None) } else { Err(KeyError::Unneeded) };
        };
        let key = match (&encryption.holder, customer) {
            (KeyHolder::Gateways(key), None) => {
                ObjectKey::open(encryption, &keyring.gateway_key(key).await?).ok_or(KeyError::Damaged)
            }
            (KeyHolder::Gateways(_), Some(_)) => Err(KeyError::Unneeded),
            (KeyHolder::Customer, None) => Err(KeyError::Missing),
            (KeyHolder::Customer, Some(customer)) => ObjectKey::open(encryption, &customer.key).ok_or(KeyError::Wrong),
        };
        key.map(Some)
    }

    fn open(encryption: &Encryption, under: &Secret) -> Option<ObjectKey> {
        let (own, sealed) = encryption.sealed_key.split_first_chunk::<SALT_BYTES>()?;
        let key = under.derive(SEALED, own).open(SEALED.as_bytes(), sealed).ok()?;
        Some(ObjectKey(DataKey(Secret::new(key.try_into().ok()?))))
    }
}

/// A salt that was never used before.
pub(super) fn salt(random: &dyn Random) -> StreamSalt {
    let mut salt = [0; SALT_BYTES];
    random.fill(&mut salt);
    StreamSalt(salt)
}

#[cfg(test)]
mod tests {
    use super::*;
    use cairn_common::seam::OsRandom;

    fn bytes(key: &ObjectKey, salt: StreamSalt) -> [u8; 40] {
        let mut bytes = [0; 40];
        key.0.encryptor(salt, 0).seal(&mut bytes);
        bytes
    }

    #[test]
    fn a_sealed_key_opens_under_the_key_that_sealed_it_alone() {
        let (key, under) = (ObjectKey::random(&OsRandom), Secret::random(&OsRandom));
        let kept = key.seal(&OsRandom, KeyHolder::Customer, &under);
        let opened = ObjectKey::open(&kept, &under).unwrap();
        assert_eq!(bytes(&opened, kept.salt), bytes(&key, kept.salt));
        assert!(ObjectKey::open(&kept, &Secret::random(&OsRandom)).is_none());
        for at in 0..kept.sealed_key.len() {
            let mut damaged = kept.clone();
            damaged.sealed_key[at] ^= 1;
            assert!(ObjectKey::open(&damaged, &under).is_none(), "{at}");
        }
        for length in 0..SEALED_BYTES {
            let cut = Encryption { sealed_key: kept.sealed_key[..length].to_vec(), ..kept.clone() };
            assert!(ObjectKey::open(&cut, &under).is_none(), "{length}");
        }
    }

    #[test]
    fn no_two_streams_are_encrypted_alike() {
        let (one, two) = (ObjectKey::random(&OsRandom), ObjectKey::random(&OsRandom));
        let (first, second) = (salt(&OsRandom), salt(&OsRandom));
        let all = [bytes(&one, first), bytes(&one, second), bytes(&two, first), bytes(&two, second)];
        for (n, bytes) in all.iter().enumerate() {
            assert!(all[..n].iter().all(|other| other != bytes));
        }
        // The same key is sealed differently each time.
        let under = Secret::random(&OsRandom);
        let seal = || one.seal(&OsRandom, KeyHolder::Customer, &under);
        assert_ne!(seal().sealed_key, seal().sealed_key);
    }

    #[test]
    fn a_key_is_never_printed() {
        assert_eq!(format!("{:?}", CustomerKey::new([7; 32], String::new())), "CustomerKey(…)");
    }
}
