//! Copies that work in any bucket: by reference where the masters allow it, else through this process.

use crate::client::Client;
use crate::error::{Error, GetError, PutError};
use crate::options::{GetOptions, PutOptions};
use crate::source::StreamSource;
use cairn_common::file::{Attributes, Condition};
use cairn_common::name::FilePath;
use cairn_common::version::Lock;
use cairn_common::wire::command::{Committed, Refusal};
use cairn_common::wire::master::MasterError;

/// Which side of a copy has failed.
pub(crate) enum CopyError {
    Get(GetError),
    Put(PutError),
}

impl Client {
    /// As [`Client::copy`]. A plain file that goes into a bucket that encrypts is read and stored anew, if this client encrypts.
    pub(crate) async fn copy_encrypting(
        &self,
        from: &FilePath,
        to: &FilePath,
        condition: Condition,
    ) -> Result<Committed, CopyError> {
        match self.copy(from, Condition::default(), to, condition.clone(), None).await {
            Err(Error::Master(MasterError::Refused(Refusal::MustEncrypt(_)))) if self.encrypts() => {}
            copied => return copied.map_err(|error| CopyError::Put(error.into())),
        }
        let opened = self.get(from, GetOptions::default()).await.and_then(|outcome| outcome.into_file());
        let reader = opened.map_err(CopyError::Get)?;
        let source = reader.object();
        let attributes = Attributes { lock: Lock::default(), encryption: None, ..source.file.attributes };
        let options = PutOptions { attributes, condition, length: Some(source.file.length), ..PutOptions::default() };
        let stored = self.with_system_attributes(source.system.of_copy()).put(to, StreamSource(reader), options).await;
        stored.map_err(CopyError::Put)
    }
}
