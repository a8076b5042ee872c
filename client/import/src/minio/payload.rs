//! The encryption of documents in MinIO's administration API, under the secret of the caller's access key.
//!
//! A payload is a salt, a kind, a nonce, and fragments. Each fragment has a nonce of its own: the one in the head, and its number. All are bound to
//! a tag over nothing, which has the number 0, and the last one is marked, so that none can be left out.
//!
//! Deriving the key takes 64 MiB and tens of milliseconds: a server must bound how many do that at a time.

use argon2::{Algorithm, Argon2, Params, Version};
use cairn_common::seam::Random;
use ring::aead::{AES_256_GCM, Aad, CHACHA20_POLY1305, LessSafeKey, Nonce, Tag, UnboundKey};
use ring::pbkdf2::{PBKDF2_HMAC_SHA256, derive};
use std::num::NonZeroU32;

const SALT_BYTES: usize = 32;
const HEAD_BYTES: usize = SALT_BYTES + 1 + 8;
/// Plain bytes of a fragment; the last one may be shorter.
const FRAGMENT_BYTES: usize = 16 << 10;
const TAG_BYTES: usize = 16;

const ARGON2_AES: u8 = 0;
const ARGON2_CHACHA: u8 = 1;
const PBKDF2_AES: u8 = 2;

const PBKDF2_ROUNDS: u32 = 8192;
/// KiB of memory, passes, lanes.
const ARGON2: (u32, u32, u32) = (64 << 10, 1, 4);

/// Encrypts a document. The key is derived by Argon2: MinIO's SDK for Python does not read the cheaper kind.
pub fn seal(secret: &str, plain: &[u8], random: &dyn Random) -> Vec<u8> {
    let mut head = [0; HEAD_BYTES];
    random.fill(&mut head);
    head[SALT_BYTES] = ARGON2_AES;
    let cipher = Cipher::new(secret, &head).expect("the kind is known");
    let (mut payload, count) = (head.to_vec(), plain.len().div_ceil(FRAGMENT_BYTES).max(1));
    for (number, index) in (1..).zip(0..count) {
        let start = payload.len();
        payload.extend(plain[index * FRAGMENT_BYTES..].iter().take(FRAGMENT_BYTES));
        let (nonce, bound) = (nonce(&head, number), cipher.bound(index + 1 == count));
        let tag = cipher.key.seal_in_place_separate_tag(nonce, bound, &mut payload[start..]);
        payload.extend_from_slice(tag.expect("a fragment is short").as_ref());
    }
    payload
}

/// Decrypts a payload. `None`: it is malformed, cut short, or for another secret.
pub fn open(secret: &str, payload: &[u8]) -> Option<Vec<u8>> {
    let (head, fragments) = payload.split_first_chunk().filter(|(_, fragments)| !fragments.is_empty())?;
    let cipher = Cipher::new(secret, head)?;
    let fragments = fragments.chunks(FRAGMENT_BYTES + TAG_BYTES);
    let (mut plain, count) = (Vec::new(), u32::try_from(fragments.len()).ok()?);
    for (number, fragment) in (1..).zip(fragments) {
        let (mut fragment, bound) = (fragment.to_vec(), cipher.bound(number == count));
        plain.extend_from_slice(cipher.key.open_in_place(nonce(head, number), bound, &mut fragment).ok()?);
    }
    Some(plain)
}

/// What encrypts the fragments of one payload.
struct Cipher {
    key: LessSafeKey,
    bond: Tag,
}

impl Cipher {
    /// `None`: the head names an unknown kind.
    fn new(secret: &str, head: &[u8; HEAD_BYTES]) -> Option<Cipher> {
        let (salt, kind, mut key) = (&head[..SALT_BYTES], head[SALT_BYTES], [0; 32]);
        match kind {
            ARGON2_AES | ARGON2_CHACHA => {
                let (memory, passes, lanes) = ARGON2;
                let parameters = Params::new(memory, passes, lanes, Some(key.len())).ok()?;
                let argon2 = Argon2::new(Algorithm::Argon2id, Version::V0x13, parameters);
                argon2.hash_password_into(secret.as_bytes(), salt, &mut key).ok()?;
            }
            PBKDF2_AES => {
                derive(PBKDF2_HMAC_SHA256, NonZeroU32::new(PBKDF2_ROUNDS)?, salt, secret.as_bytes(), &mut key)
            }
            _ => return None,
        }
        let algorithm = if kind == ARGON2_CHACHA { &CHACHA20_POLY1305 } else { &AES_256_GCM };
        let key = LessSafeKey::new(UnboundKey::new(algorithm, &key).ok()?);
        let bond = key.seal_in_place_separate_tag(nonce(head, 0), Aad::empty(), &mut []).ok()?;
        Some(Cipher { key, bond })
    }

    fn bound(&self, is_last: bool) -> Aad<Vec<u8>> {
        Aad::from([&[if is_last { 0x80 } else { 0 }][..], self.bond.as_ref()].concat())
    }
}

fn nonce(head: &[u8; HEAD_BYTES], number: u32) -> Nonce {
    let mut bytes = [0; 12];
    bytes[..8].copy_from_slice(&head[SALT_BYTES + 1..]);
    bytes[8..].copy_from_slice(&number.to_le_bytes());
    Nonce::assume_unique_for_key(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;
    use cairn_common::seam::OsRandom;

    #[test]
    fn a_payload_opens_whole_and_with_its_secret_only() {
        let plain = vec![7; 2 * FRAGMENT_BYTES];
        let payload = seal("secret", &plain, &OsRandom);
        assert_eq!(open("secret", &payload), Some(plain));
        assert_eq!(open("other", &payload), None);
        for length in [0, HEAD_BYTES, HEAD_BYTES + FRAGMENT_BYTES + TAG_BYTES] {
            assert_eq!(open("secret", &payload[..length]), None, "{length}");
        }
        assert_eq!(open("secret", &seal("secret", b"", &OsRandom)), Some(Vec::new()));
    }
}
