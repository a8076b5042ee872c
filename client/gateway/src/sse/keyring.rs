//! The keys that a gateway seals object keys under, and which of them each bucket uses by default.

use super::KeyError;
use crate::bucket_cache::BucketCache;
use crate::context::GatewayContext;
use crate::named_keys::UnwrapError;
use cairn_common::auth::Secret;
use cairn_common::encryption::GatewayKey;
use cairn_common::name::BucketName;
use cairn_common::seam::Random;
use std::sync::{Arc, OnceLock};

/// What a gateway needs to encrypt and decrypt.
pub(crate) struct Keyring {
    context: Arc<GatewayContext>,
    encrypts: BucketCache<Option<GatewayKey>>,
    sealing_key: OnceLock<Secret>,
}

impl Keyring {
    pub(crate) fn new(context: Arc<GatewayContext>) -> Keyring {
        Keyring { context, encrypts: BucketCache::default(), sealing_key: OnceLock::new() }
    }

    /// The key that a bucket encrypts everything with, if any, less than [`REMEMBERED_MS`](crate::limits::REMEMBERED_MS) old. The masters know the current
    /// setting, and refuse what should have been encrypted.
    pub(crate) async fn encrypts_under(&self, bucket: &BucketName) -> Result<Option<GatewayKey>, cairn_client::Error> {
        let ask = async { Ok(self.context.own_client().gateway_encryption(Some(bucket)).await?.always) };
        self.context.recall(&self.encrypts, bucket, ask).await
    }

    /// Drops the cached default key of a bucket.
    pub(crate) fn forget(&self, bucket: &BucketName) {
        self.encrypts.forget(bucket);
    }

    /// A key that object keys are sealed under.
    pub(crate) async fn gateway_key(&self, key: &GatewayKey) -> Result<Secret, KeyError> {
        match key {
            GatewayKey::Cluster => Ok(self.sealing_key().await?),
            GatewayKey::Named(name) => {
                let key = self.context.options.named_keys.find(name).ok_or_else(|| KeyError::Unknown(name.clone()))?;
                key.map_err(|reason| match reason {
                    UnwrapError::Refused => KeyError::Withdrawn(name.clone()),
                    reason => KeyError::Unavailable(name.clone(), reason),
                })
            }
        }
    }

    /// The cluster's sealing key, which never changes.
    async fn sealing_key(&self) -> Result<Secret, cairn_client::Error> {
        if let Some(key) = self.sealing_key.get() {
            return Ok(key.clone());
        }
        let key = Secret::new(self.context.own_client().gateway_encryption(None).await?.key);
        Ok(self.sealing_key.get_or_init(|| key).clone())
    }

    /// The source of new keys and salts.
    pub(super) fn random(&self) -> &dyn Random {
        &*self.context.random
    }
}
