//! Reading objects that may be encrypted.

use super::Keyring;
use super::keys::{CustomerKey, KeyError, ObjectKey};
use cairn_client::{Client, FileReader, GetError, GetOptions, GetOutcome};
use cairn_common::file::FileInfo;
use cairn_common::name::FilePath;

/// An object cannot be opened.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum OpenError {
    /// Its bytes cannot be read.
    #[error(transparent)]
    Get(#[from] GetError),
    /// They cannot be decrypted.
    #[error(transparent)]
    Key(#[from] KeyError),
}

/// What came of opening an object.
pub(crate) enum OpenOutcome {
    /// It can be read.
    File(FileReader),
    /// The condition says that the client has this version.
    NotModified(FileInfo),
}

/// Opens an object, encrypted or not, to be read as it was stored. `customer`: the key that came with the request.
pub(crate) async fn open(
    keyring: &Keyring,
    client: &Client,
    path: &FilePath,
    options: GetOptions,
    customer: Option<&CustomerKey>,
) -> Result<OpenOutcome, OpenError> {
    let reader = match client.get(path, GetOptions { sealed: true, ..options }).await? {
        GetOutcome::File(reader) => reader,
        GetOutcome::NotModified(info) => return Ok(OpenOutcome::NotModified(info)),
    };
    let encryption = reader.info().attributes.encryption.as_ref();
    Ok(OpenOutcome::File(match ObjectKey::of(keyring, encryption, customer).await? {
        Some(ObjectKey(key)) => reader.decrypted(key).ok_or(KeyError::Damaged)?,
        None => reader,
    }))
}

/// Whether a caller with `customer` (or no key) may know what is in an object, without reading it.
pub(crate) async fn check(keyring: &Keyring, info: &FileInfo, customer: Option<&CustomerKey>) -> Result<(), KeyError> {
    ObjectKey::of(keyring, info.attributes.encryption.as_ref(), customer).await.map(drop)
}
