//! Names of the first release, for programs that still use them. Each module takes its own back in with a `pub use`; nothing in
//! Cairn uses them.

#![allow(missing_docs)]

use crate::auth::{TokenKeys, WriteToken};
use crate::file::{ConditionOutcome, VersionFacts};
use crate::name::BucketName;
use crate::wire::command::{BatchItem, Command, Rights};

pub(crate) mod backup_pieces {
    #[deprecated(note = "use PieceHeader")]
    pub type Head = crate::backup::pieces::PieceHeader;
    #[deprecated(note = "use BackupId")]
    pub type PiecesId = crate::backup::pieces::BackupId;
    #[deprecated(note = "use PieceEncryptor")]
    pub type Sealer = crate::backup::pieces::PieceEncryptor;
}

pub(crate) mod backup {
    #[deprecated(note = "use BackupHeader")]
    pub type Header = crate::backup::BackupHeader;
    #[deprecated(note = "use BackupReader")]
    #[cfg(target_os = "linux")]
    pub type Reader = crate::backup::BackupReader;
    #[deprecated(note = "use BackupWriter")]
    pub type Writer = crate::backup::BackupWriter;
}

pub(crate) mod bucket {
    #[deprecated(note = "use ExpectedSettings")]
    pub type SeenSettings = crate::bucket::ExpectedSettings;
    #[deprecated(note = "use PublicAccess")]
    pub type Sharing = crate::bucket::PublicAccess;
}

pub(crate) mod chunk {
    #[deprecated(note = "use Chunker")]
    pub type Splitter = crate::chunk::Chunker;
}

pub(crate) mod event {
    #[deprecated(note = "use EventKind")]
    pub type Cause = crate::event::EventKind;
}

pub(crate) mod file {
    #[deprecated(note = "use PartChecksums")]
    pub type PartSums = crate::file::PartChecksums;
    #[deprecated(note = "use S3ETag")]
    pub type S3Tag = crate::file::S3ETag;
    #[deprecated(note = "use ETagCondition")]
    pub type TagCondition = crate::file::ETagCondition;
}

pub(crate) mod lifecycle {
    #[deprecated(note = "use Expiration")]
    pub type Expire = crate::lifecycle::Expiration;
    #[deprecated(note = "use EvaluationTime")]
    pub type Moment = crate::lifecycle::EvaluationTime;
    #[deprecated(note = "use NoncurrentExpiration")]
    pub type NoncurrentExpire = crate::lifecycle::NoncurrentExpiration;
    #[deprecated(note = "use LifecycleFilter")]
    pub type Scope = crate::lifecycle::LifecycleFilter;
    #[deprecated(note = "use LifecycleObject")]
    pub type Subject<'a> = crate::lifecycle::LifecycleObject<'a>;
}

pub(crate) mod net_handshake {
    #[deprecated(note = "use PeerCredential")]
    pub type Credential = crate::net::handshake::PeerCredential;
    #[deprecated(note = "use AuthenticatedStream")]
    pub type Handshaken = crate::net::handshake::AuthenticatedStream;
    pub use crate::net::handshake::VerifierUnavailable as NotNow;
    #[deprecated(note = "use SecretLookup")]
    pub type Vouched = crate::net::handshake::SecretLookup;
}

pub(crate) mod policy {
    #[deprecated(note = "use ConditionKey")]
    pub type Fact = crate::policy::ConditionKey;
}

pub(crate) mod seam {
    #[cfg(target_os = "linux")]
    #[deprecated(note = "use DiskErrorKind")]
    pub type DiskTrouble = crate::seam::DiskErrorKind;
    #[cfg(target_os = "linux")]
    #[deprecated(note = "use DurabilityWarning")]
    pub type Doubt = crate::seam::DurabilityWarning;
    #[deprecated(note = "use PoolMode")]
    pub type Threads = crate::seam::PoolMode;
}

pub(crate) mod version {
    pub use crate::version::ParseVersionIdError as NoVersionId;
    #[deprecated(note = "use VersionSelector")]
    pub type Which = crate::version::VersionSelector;
}

pub(crate) mod website {
    #[deprecated(note = "use KeyReplacement")]
    pub type NewKey = crate::website::KeyReplacement;
}

pub(crate) mod wire_chunk {
    #[deprecated(note = "use HeldChunk")]
    pub type Held = crate::wire::chunk::HeldChunk;
}

pub(crate) mod wire_command {
    #[deprecated(note = "use DeleteOutcome")]
    pub type Deleted = crate::wire::command::DeleteOutcome;
    #[deprecated(note = "use CommandOutput")]
    pub type Done = crate::wire::command::CommandOutput;
    #[deprecated(note = "use BatchItem")]
    pub type FileChange = crate::wire::command::BatchItem;
    #[deprecated(note = "use AuthorizationSnapshot")]
    pub type Judged = crate::wire::command::AuthorizationSnapshot;
    #[deprecated(note = "use CommandResult")]
    pub type Outcome = crate::wire::command::CommandResult;
    #[deprecated(note = "use TagsDigest")]
    pub type SeenTags = crate::wire::command::TagsDigest;
}

pub(crate) mod wire_repair {
    #[deprecated(note = "use ChunkTotals")]
    pub type Amount = crate::wire::repair::ChunkTotals;
    #[deprecated(note = "use ChunkPlacement")]
    pub type ChunkPlace = crate::wire::repair::ChunkPlacement;
    #[deprecated(note = "use CompareSlots")]
    pub type Compare = crate::wire::repair::CompareSlots;
    #[deprecated(note = "use SlotsDiff")]
    pub type Compared = crate::wire::repair::SlotsDiff;
    #[deprecated(note = "use LeaderDirectives")]
    pub type Orders = crate::wire::repair::LeaderDirectives;
    #[deprecated(note = "use ReferencedChunk")]
    pub type Referenced = crate::wire::repair::ReferencedChunk;
    #[deprecated(note = "use UpkeepReport")]
    pub type Upkeep = crate::wire::repair::UpkeepReport;
}

pub(crate) mod wire_master {
    #[deprecated(note = "use RequestContext")]
    pub type Asking = crate::wire::master::RequestContext;
    #[deprecated(note = "use AuditCursor")]
    pub type AuditMark = crate::wire::master::AuditCursor;
    #[deprecated(note = "use AuditPage")]
    pub type Audited = crate::wire::master::AuditPage;
    #[deprecated(note = "use FileEvent")]
    pub type Change = crate::wire::master::FileEvent;
    #[deprecated(note = "use FileContent")]
    pub type Content = crate::wire::master::FileContent;
    #[deprecated(note = "use GatewayEncryption")]
    pub type Encrypting = crate::wire::master::GatewayEncryption;
    #[deprecated(note = "use AuditFinding")]
    pub type Finding = crate::wire::master::AuditFinding;
    #[deprecated(note = "use ReadOutcome")]
    pub type Found<T> = crate::wire::master::ReadOutcome<T>;
    #[deprecated(note = "use JoinResponse")]
    pub type Joined = crate::wire::master::JoinResponse;
    #[deprecated(note = "use FilesPage")]
    pub type Listed = crate::wire::master::FilesPage;
    #[deprecated(note = "use GetRange")]
    pub type RangeWanted = crate::wire::master::GetRange;
    #[deprecated(note = "use EncryptedReply")]
    pub type Sealed = crate::wire::master::EncryptedReply;
    #[deprecated(note = "use PartsInRange")]
    pub type TouchedParts = crate::wire::master::PartsInRange;
    #[deprecated(note = "use UnreferencedReplica")]
    pub type Unreferenced = crate::wire::master::UnreferencedReplica;
    #[deprecated(note = "use ChunkLocation")]
    pub type WhereEntry = crate::wire::master::ChunkLocation;
    #[deprecated(note = "use ChunkLocationsPage")]
    pub type WherePage = crate::wire::master::ChunkLocationsPage;
}

impl crate::wire::master::KeyInfo {
    #[deprecated(note = "use policy::authorize")]
    pub fn allows(&self, bucket: &BucketName, key: Option<&str>, right: impl Fn(&Rights) -> bool) -> bool {
        self.grants.iter().any(|grant| {
            let in_bucket = grant.bucket.as_ref().is_none_or(|granted| granted == bucket);
            let below = key.map_or(grant.prefix.is_empty(), |key| crate::bucket::covers(&grant.prefix, key));
            in_bucket && below && right(&grant.rights)
        })
    }
}

impl TokenKeys {
    #[deprecated(note = "use with_dedup")]
    pub fn finding(&self, token: WriteToken) -> WriteToken {
        self.with_dedup(token)
    }
}

impl crate::file::Condition {
    #[deprecated(note = "use evaluate")]
    pub fn judge(&self, current: Option<VersionFacts<'_>>) -> ConditionOutcome {
        self.evaluate(current)
    }
}

impl BatchItem {
    #[deprecated(note = "use to_command")]
    pub fn alone(&self, bucket: &BucketName) -> Command {
        self.to_command(bucket)
    }
}
