//! The cipher of encrypted files, which gateways and clients share (docs/decisions/0020-encryption.md).

mod keys;
mod read;
mod stream;

pub(crate) use keys::KeyGateway;

use crate::options::Encryptor;
use cairn_common::auth::Secret;
use cairn_common::encryption::StreamSalt;
use stream::Keystream;

/// What the key of a stream is derived for.
const STREAM: &str = "cairn 2026 encrypts one stream of a file";

/// The key of one file.
#[derive(Clone, Debug)]
pub struct DataKey(pub Secret);

impl DataKey {
    /// Encrypts the stream of `salt` from byte `at` on. No byte of a stream may ever be encrypted twice: that would give both away.
    pub fn encryptor(&self, salt: StreamSalt, at: u64) -> Box<dyn Encryptor> {
        Box::new(StreamSealer { salt, keystream: self.stream(salt), at })
    }

    fn stream(&self, salt: StreamSalt) -> Keystream {
        Keystream::new(&self.0.derive(STREAM, &salt.0))
    }
}

/// One stream on its way into the store.
struct StreamSealer {
    salt: StreamSalt,
    keystream: Keystream,
    at: u64,
}

impl Encryptor for StreamSealer {
    fn seal(&mut self, bytes: &mut [u8]) {
        self.keystream.apply(self.at, bytes);
        self.at += bytes.len() as u64;
    }

    fn salt(&self) -> StreamSalt {
        self.salt
    }
}
