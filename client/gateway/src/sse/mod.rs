//! Encryption at rest: what a client asks to be encrypted leaves a gateway encrypted, and only gateways can open its key.
//!
//! Every object has a random key, sealed under the cluster's, a named one's ([`crate::named_keys`]) or a customer's ([`keys`]). Its bytes, or those of each of its
//! parts, are one stream under a key of their own ([`cairn_client::DataKey`]): encryption keeps their length, so ranges, parts, copies and
//! quotas are what they are of plain objects, and any byte can be decrypted separately. Checksums and MD5 are of the plain bytes; the hashes
//! in manifests are of the encrypted ones, which is what is checked before anything is decrypted (P3).
//! docs/decisions/0020-encryption.md says why it is not an authenticated cipher for each segment.

mod keyring;
mod keys;
mod read;

pub(crate) use keyring::Keyring;
pub(crate) use keys::{CustomerKey, KeyError, ObjectKey};
pub(crate) use read::{OpenError, OpenOutcome, check, open};

use cairn_client::{Encryptor, PutError};
use cairn_common::encryption::{BEGUN_PLAIN_REFUSAL, Encryption, GatewayKey, KeyHolder};
use cairn_common::name::{BucketName, FilePath};
use cairn_common::wire::command::Refusal;
use cairn_common::wire::master::MasterError;

/// What a client asks of an object that it stores.
#[derive(Debug)]
pub(crate) enum EncryptionRequest {
    /// Nothing: as the bucket has it.
    BucketDefault,
    /// That it is encrypted under this key.
    Gateways(GatewayKey),
    /// That it is encrypted under this key of its own.
    Customer(CustomerKey),
}

/// A new object's key.
pub(crate) struct NewObjectKey {
    key: ObjectKey,
    /// What is kept of it, with the salt of its one stream.
    pub(crate) encryption: Encryption,
}

impl NewObjectKey {
    /// A new key for an object, sealed as the client wishes; `None`: it is not to be encrypted.
    pub(crate) async fn of(
        keyring: &Keyring,
        bucket: &BucketName,
        wish: &EncryptionRequest,
    ) -> Result<Option<NewObjectKey>, KeyError> {
        let (holder, under) = match wish {
            EncryptionRequest::Customer(customer) => (KeyHolder::Customer, customer.key().clone()),
            EncryptionRequest::Gateways(key) => (KeyHolder::Gateways(key.clone()), keyring.gateway_key(key).await?),
            EncryptionRequest::BucketDefault => match keyring.encrypts_under(bucket).await? {
                Some(key) => (KeyHolder::Gateways(key.clone()), keyring.gateway_key(&key).await?),
                None => return Ok(None),
            },
        };
        let key = ObjectKey::random(keyring.random());
        let encryption = key.seal(keyring.random(), holder, &under);
        Ok(Some(NewObjectKey { key, encryption }))
    }

    /// Encrypts an object of one stream.
    pub(crate) fn sealer(&self) -> Box<dyn Encryptor> {
        self.key.0.encryptor(self.encryption.salt, 0)
    }
}

/// Encrypts one part of an upload that has a key: a stream of its own, whatever was sent under its number before.
pub(crate) fn part_sealer(keyring: &Keyring, key: Option<&ObjectKey>) -> Option<Box<dyn Encryptor>> {
    key.map(|key| key.0.encryptor(keys::salt(keyring.random()), 0))
}

/// What an upload is answered that was begun plain, and whose bucket encrypts by now.
pub(crate) const BEGUN_PLAIN: &str =
    "The bucket has begun to encrypt what is stored in it since the upload was begun; begin another one";

/// Whether the masters refused to complete an upload for that reason.
pub(crate) fn was_begun_plain(error: &MasterError) -> bool {
    matches!(error, MasterError::Refused(Refusal::Invalid(reason)) if reason == BEGUN_PLAIN_REFUSAL)
}

/// Whether the masters refused to store something because it is plain. Then the bucket encrypts by now, whatever was remembered of it.
pub(crate) fn must_encrypt(keyring: &Keyring, path: &FilePath, problem: &PutError) -> bool {
    let refused = matches!(problem, PutError::Master(MasterError::Refused(Refusal::MustEncrypt(_))));
    if refused {
        keyring.forget(&path.bucket);
    }
    refused
}
