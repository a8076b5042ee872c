//! One stream: AES-256 in counter mode (NIST SP 800-38A, 6.5), under a key that no other stream has.
//!
//! The counter starts at zero and counts blocks of 16 bytes, so any byte can be decrypted without those before it, and encrypted
//! bytes are as many as plain ones. Encrypting the same stream twice under one key would give it away; a key is therefore derived for each
//! body that is received, from a salt that is drawn for it.

use aes::Aes256;
use cairn_common::auth::Secret;
use ctr::Ctr128BE;
use ctr::cipher::{KeyIvInit as _, StreamCipher as _, StreamCipherSeek as _};

/// What a stream is encrypted and decrypted with.
pub(crate) struct Keystream(Ctr128BE<Aes256>);

impl Keystream {
    pub(super) fn new(key: &Secret) -> Keystream {
        Keystream(Ctr128BE::new(key.expose().into(), &[0; 16].into()))
    }

    /// Encrypts or decrypts the bytes of the stream from `at` on, in place.
    pub(crate) fn apply(&mut self, at: u64, bytes: &mut [u8]) {
        self.0.seek(at);
        self.0.apply_keystream(bytes);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    /// The last example of NIST SP 800-38A (F.5.5, CTR-AES256) has another counter to begin with; the block cipher is the same one:
    /// its keystream begins with the encryption of that counter. Ours begins with that of zero (NIST AESAVS, GFSbox has zero keys).
    #[test]
    fn the_keystream_is_the_encryption_of_the_counter() {
        let mut bytes = [0; 32];
        Keystream::new(&Secret::new([0; 32])).apply(0, &mut bytes);
        // AES-256 of a block of zeros, and of one, under a key of zeros.
        assert_eq!(hex::encode(&bytes[..16]), "dc95c078a2408989ad48a21492842087");
        assert_eq!(hex::encode(&bytes[16..]), "530f8afbc74536b9a963b4f1c4cb738b");
    }

    proptest! {
        #[test]
        fn any_stretch_is_decrypted_by_itself(length in 1usize..5_000, from in 0usize..5_000, to in 0usize..5_000) {
            let plain: Vec<u8> = (0..length).map(|n| n as u8).collect();
            let key = Secret::new([9; 32]);
            let mut sealed = plain.clone();
            // Encrypted in two pieces of any length, as a body comes.
            let cut = from.min(length);
            let mut keystream = Keystream::new(&key);
            keystream.apply(0, &mut sealed[..cut]);
            keystream.apply(cut as u64, &mut sealed[cut..]);
            prop_assert!(length < 16 || sealed != plain);
            let (start, end) = (from.min(to).min(length), from.max(to).min(length));
            let mut stretch = sealed[start..end].to_vec();
            Keystream::new(&key).apply(start as u64, &mut stretch);
            prop_assert_eq!(&stretch[..], &plain[start..end]);
        }
    }
}
