//! Stores one log as an object: once, however often it is tried, and encrypted if its bucket wants that.

use crate::sse::{EncryptionRequest, KeyError, Keyring, NewObjectKey, must_encrypt};
use cairn_client::{Client, PutError, PutOptions};
use cairn_common::chunk::Chunking;
use cairn_common::file::{Attributes, Condition, ETagCondition};
use cairn_common::name::{FilePath, NameError};
use cairn_common::wire::command::Refusal;
use cairn_common::wire::master::MasterError;

/// Why a log was not stored.
#[derive(Debug, thiserror::Error)]
pub(super) enum StoreError {
    #[error("where it belongs cannot be asked: {0}")]
    Ask(#[from] cairn_client::Error),
    #[error(transparent)]
    Key(#[from] KeyError),
    #[error(transparent)]
    Name(#[from] NameError),
    #[error(transparent)]
    Put(#[from] PutError),
}

/// Why a batch of the audit log was not stored.
#[derive(Debug, thiserror::Error)]
#[error(transparent)]
pub struct StoreAuditLogError(pub(super) StoreError);

/// Stores a log under a key that no other has.
pub(super) async fn put(
    keyring: &Keyring,
    client: &Client,
    path: &FilePath,
    content_type: &str,
    log: &[u8],
) -> Result<(), StoreError> {
    let sealing = NewObjectKey::of(keyring, &path.bucket, &EncryptionRequest::BucketDefault).await?;
    let options = PutOptions {
        attributes: Attributes {
            content_type: Some(content_type.to_owned()),
            encryption: sealing.as_ref().map(|sealing| sealing.encryption.clone()),
            ..Attributes::default()
        },
        condition: Condition { if_none_match: Some(ETagCondition::Any), ..Condition::default() },
        chunking: Some(Chunking::FIXED),
        length: Some(log.len() as u64),
        md5: true,
        sealer: sealing.map(|sealing| sealing.sealer()),
        ..PutOptions::default()
    };
    match client.put(path, log, options).await {
        Ok(_) => Ok(()),
        // An earlier try was stored, and its answer was lost.
        Err(PutError::Master(MasterError::Refused(Refusal::ConditionFailed { .. }))) => Ok(()),
        Err(problem) => {
            must_encrypt(keyring, path, &problem);
            Err(problem.into())
        }
    }
}
