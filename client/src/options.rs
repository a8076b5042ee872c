//! What a user of the library can set.

use cairn_common::chunk::Chunking;
use cairn_common::encryption::StreamSalt;
use cairn_common::file::{Attributes, Checksum, Condition};
use cairn_common::limits;
use cairn_common::seam::TlsTrust;
use cairn_common::version::VersionSelector;
use cairn_common::wire::master::GetRange;
use std::collections::BTreeMap;
use std::sync::Arc;

/// How to reach a cluster.
#[derive(Clone, Debug)]
pub struct ClientConfig {
    /// Base URLs of masters; one that answers is enough, the others are learnt.
    pub masters: Vec<String>,
    /// Access key and secret. `None`: anonymous.
    pub access_key: Option<(String, String)>,
    /// Which certificates to trust.
    pub tls: TlsTrust,
    /// Memory for chunk buffers of all operations together, in bytes.
    pub buffer_bytes: usize,
    /// Chunks that one upload has in flight, within `buffer_bytes`.
    pub parallel: usize,
    /// Check whether chunks exist before sending their bytes: for retried uploads and distant clients. Has an effect only for
    /// keys that may read everything of their tenant.
    pub find: bool,
}

impl ClientConfig {
    /// Defaults for these masters.
    pub fn new(masters: impl IntoIterator<Item = impl Into<String>>) -> ClientConfig {
        ClientConfig {
            masters: masters.into_iter().map(Into::into).collect(),
            access_key: None,
            tls: TlsTrust::System,
            buffer_bytes: limits::BUFFER_BUDGET_BYTES,
            parallel: 4,
            find: false,
        }
    }
}

/// Receives a put's progress; a get yields its bytes, which can be counted. Called from the operation's own task: must not block.
pub trait Progress: Send + Sync {
    /// `bytes` more are durable on a write quorum.
    fn advanced(&self, bytes: u64);

    /// Of those, `bytes` were stored before and were not sent again.
    fn found(&self, _bytes: u64) {}
}

/// What is stored with a file, and on which condition.
#[derive(Default)]
pub struct PutOptions {
    /// Headers and metadata.
    pub attributes: Attributes,
    /// The condition on the version that is replaced.
    pub condition: Condition,
    /// How to chunk the body; `None`: content-defined.
    pub chunking: Option<Chunking>,
    /// Length of the body if it is known; another length is an error and stores nothing.
    pub length: Option<u64>,
    /// Compute MD5 and store it as the S3 ETag. For gateways: their clients expect it.
    pub md5: bool,
    /// Called with the body in order, on a computing thread, and asked at its end: for checksums of the whole body.
    pub inspector: Option<Box<dyn Inspector>>,
    /// Receives the progress.
    pub progress: Option<Arc<dyn Progress>>,
    /// Encrypts the body, after the inspector and MD5, which see it as plaintext. What it is to be decrypted with belongs in the
    /// attributes. The body is cut into chunks of fixed length whatever `chunking` says: where encrypted bytes are cut tells
    /// nothing.
    pub sealer: Option<Box<dyn Encryptor>>,
    /// Whether it comes from a browser form upload: events distinguish that.
    pub posted: bool,
}

impl std::fmt::Debug for PutOptions {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("PutOptions")
            .field("attributes", &self.attributes)
            .field("condition", &self.condition)
            .field("chunking", &self.chunking)
            .field("length", &self.length)
            .field("md5", &self.md5)
            .finish_non_exhaustive()
    }
}

/// Why an [`Inspector`] refused a body: an error of its own, which its maker can downcast to.
pub type RefusedBody = Box<dyn std::error::Error + Send + Sync>;

/// Sees a body on its way into the store, and may refuse it before anything is visible. It must not block: small pieces reach it on the async thread.
pub trait Inspector: Send {
    /// The next bytes of the body.
    fn update(&mut self, bytes: &[u8]);

    /// After the last byte, before the commit: checksums to store, or why the body is refused. `md5` is that of the body if
    /// [`PutOptions::md5`] was set. The reason reaches the caller as it is, in [`PutError::Refused`](crate::PutError::Refused).
    fn finish(self: Box<Self>, md5: Option<[u8; 16]>) -> Result<BTreeMap<String, Checksum>, RefusedBody>;
}

/// Encrypts one body. Like an [`Inspector`], it must not block.
pub trait Encryptor: Send {
    /// Encrypts the next bytes of the body in place.
    fn seal(&mut self, bytes: &mut [u8]);

    /// The salt of the stream that the body becomes; kept with a part.
    fn salt(&self) -> StreamSalt;
}

/// What to read.
#[derive(Clone, Debug)]
pub struct GetOptions {
    /// Which bytes.
    pub range: GetRange,
    /// Of which version.
    pub version: VersionSelector,
    /// The condition on that version.
    pub condition: Condition,
    /// Whether the bytes of an encrypted version are wanted as they are stored: for callers that can decrypt them. Without it such a
    /// version is [`GetError::Encrypted`](crate::GetError::Encrypted), unless the client [decrypts](crate::Client::with_encryption).
    pub sealed: bool,
}

impl Default for GetOptions {
    fn default() -> GetOptions {
        GetOptions {
            range: GetRange::All,
            version: VersionSelector::Current,
            condition: Condition::default(),
            sealed: false,
        }
    }
}
