//! Keys of single files, for clients that encrypt and decrypt themselves (docs/decisions/0020-encryption.md).
//!
//! A client must not commit a sealed key that it has found elsewhere: gateways would decrypt stolen bytes for it. So the salt of a key that
//! is handed out is a proof of who got it and for which path, and any gateway can check that without remembering anything.

use super::auth::may;
use super::problem::{Outcome, Problem};
use crate::context::RequestIdentity;
use crate::features::Features;
use crate::sse::{EncryptionRequest, KeyError, Keyring, NewObjectKey, ObjectKey};
use cairn_common::encryption::{Encryption, GatewayKey, KeyHolder, StreamSalt};
use cairn_common::name::FilePath;
use cairn_common::policy::Action;
use cairn_common::wire::command::Command;
use cairn_common::wire::encode;
use cairn_common::wire::master::{MasterError, MasterRequest};
use cairn_common::wire::relay::{FileKey, KeyCall};
use constant_time_eq::constant_time_eq;

/// What the salt of a key that is handed out is derived for.
const HANDED_OUT: &str = "cairn 2026 hands the key of one file to a client";

/// Answers the holder of the key `access`. The inner error is the client's to handle, as that of any call.
pub(super) async fn answer(
    features: &Features,
    (identity, access): (&RequestIdentity, &str),
    call: KeyCall,
) -> Outcome<Result<Option<FileKey>, MasterError>> {
    let (keyring, client) = (&features.keyring, features.context.client_of(identity));
    let found = async {
        let encryption = match &call {
            KeyCall::New(path) => new_encryption(keyring, access, path).await?,
            KeyCall::OfVersion(path, version) => client.object(path, *version).await?.file.attributes.encryption,
            KeyCall::OfUpload(upload) => {
                let encryption = client.parts(upload, 0, 1).await?.encryption;
                // Whoever may add a part may not read those of others.
                if !was_handed_out(keyring, (access, &upload.path), encryption.as_ref()).await? && encryption.is_some()
                {
                    return Err(cairn_client::Error::from(MasterError::Denied).into());
                }
                encryption
            }
        };
        let Some(encryption) = encryption.filter(|it| it.holder != KeyHolder::Customer) else { return Ok(None) };
        let key = ObjectKey::of(keyring, Some(&encryption), None).await?;
        Ok(key.map(|ObjectKey(key)| FileKey { key: *key.0.expose(), encryption }))
    };
    if let KeyCall::New(path) = &call {
        may(&features.context, identity, path, Action::PutObject).await?;
    }
    Ok(found.await.map_err(|error| match error {
        KeyError::Client(cairn_client::Error::Master(error)) => error,
        error @ KeyError::Unavailable(..) => MasterError::Unavailable(error.to_string()),
        error => MasterError::BadRequest(format!("the gateway cannot give the file's key: {error}")),
    }))
}

/// Whether what a request says of encryption may be believed. A part is encrypted under its upload's key, or else unreadable.
pub(super) async fn is_checked(keyring: &Keyring, access: &str, request: &MasterRequest) -> Outcome<bool> {
    let (path, attributes) = match request {
        MasterRequest::Write { command: Command::CommitFile(commit), .. } => (&commit.path, &commit.attributes),
        MasterRequest::Write { command: Command::BeginMultipart { path, attributes, .. }, .. } => (path, attributes),
        MasterRequest::Write { command: Command::CommitPart(part), .. } => return Ok(part.salt.is_some()),
        _ => return Ok(false),
    };
    was_handed_out(keyring, (access, path), attributes.encryption.as_ref()).await.map_err(Problem::from)
}

async fn new_encryption(keyring: &Keyring, access: &str, path: &FilePath) -> Result<Option<Encryption>, KeyError> {
    if keyring.encrypts_under(&path.bucket).await?.is_none() {
        // The client has just heard otherwise.
        keyring.forget(&path.bucket);
    }
    let Some(new) = NewObjectKey::of(keyring, &path.bucket, &EncryptionRequest::BucketDefault).await? else {
        return Ok(None);
    };
    Ok(Some(Encryption { salt: proof(keyring, (access, path), &new.encryption).await?, ..new.encryption }))
}

async fn was_handed_out(keyring: &Keyring, to: (&str, &FilePath), it: Option<&Encryption>) -> Result<bool, KeyError> {
    let Some(encryption) = it else { return Ok(false) };
    Ok(constant_time_eq(&proof(keyring, to, encryption).await?.0, &encryption.salt.0))
}

/// It is as good a salt as a random one, since the sealed key is random.
async fn proof(keyring: &Keyring, to: (&str, &FilePath), encryption: &Encryption) -> Result<StreamSalt, KeyError> {
    let facts = encode(&(to, &encryption.holder, &encryption.sealed_key));
    let derived = keyring.gateway_key(&GatewayKey::Cluster).await?.derive(HANDED_OUT, &facts);
    Ok(StreamSalt(*derived.expose().first_chunk().expect("a secret has 32 bytes")))
}
