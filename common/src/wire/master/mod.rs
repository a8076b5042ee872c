//! Calls to a master.

mod access;
mod acl_note;
pub mod call;
mod context;
mod dry_run;
mod earlier_context;
mod error;
mod listing_details;
mod membership;
mod metrics;
mod notes;
mod reply;
mod report;
mod sealed;
mod status;
mod survival;
mod upgrade;

use crate::ids::{NodeId, Stamp, TenantId};
use crate::limits::{AUDIT_ANSWER_MS, AUDIT_RECOUNT_MS, DAMAGE_ANSWER_MS, MASTER_ANSWER_MS};
use crate::name::BucketName;
use crate::policy::{Action, ConditionKey};
use crate::version::VersionId;
use crate::wire::command::Rights;
use async_trait::async_trait;
use serde::{Deserialize, Serialize};

pub use crate::old_names::wire_master::*;
pub use access::{ClusterKeyStatus, Credential, JoinResponse, KeyCursor, KeyInfo, NodeKeys};
pub use call::MasterRequest;
pub use context::{CallContext, CallOptions, ServedRequest, Subject};
pub use error::MasterError;
pub use listing_details::{EntryDetails, ListingDetails, ListingPage};
pub use membership::{MembershipChanges, newer_membership};
pub use metrics::compress_metrics;
pub use notes::{ListedMetadata, NotedReply, ReplyNotes};
pub use reply::{
    BackupPage, BucketAccess, BucketInfo, BucketsPage, ChangesPage, ChunkLocation, ChunkLocationsPage, EventsPage,
    FileContent, FileEvent, FilePartsPage, FilesPage, GatewayEncryption, KeptHistory, ListedFile, ManifestPage,
    MasterReply, Opened, PartInfo, PartsInRange, PartsPage, PlacedEntry, ReadOutcome, Snapshot, UndoHistoryPage,
    UploadInfo, UploadsPage, Usage, Version, VersionsPage, WebhookInfo,
};
pub use report::{
    BackupState, ClusterStatus, ClusterTime, MasterDisk, NodeCursor, NodeReport, StatusDetails, UnidentifiedDisk,
};
pub use sealed::EncryptedReply;
pub use status::{
    AuditCursor, AuditFinding, AuditPage, Heartbeat, Hold, MasterMember, MasterRole, MastersStatus, StatePosition,
    Status, UnreferencedReplica, VolumeReport,
};
pub use survival::Survival;
pub use upgrade::{RunningNode, UpgradeOrder, UpgradeStatus};

/// A master, in this process or elsewhere. The one interface that clients, gateways and chunkservers call.
#[async_trait]
pub trait Master: Send + Sync {
    /// Sends a request on behalf of `caller`, whom the connection (or the process itself) vouches for.
    ///
    /// An error of kind `Unknown` means that a command may or may not have been executed: send it again with the same
    /// session and sequence. Dropping the future has the same meaning.
    async fn call(&self, caller: &Caller, call: MasterCall) -> Result<MasterReply, MasterError>;
}

/// A request that names its reply. Most are rows of the table in [`call`].
pub trait Call: Into<MasterRequest> {
    /// What the caller gets.
    type Reply;

    /// Takes that from a master's reply. The reply to another request is [`MasterError::Bug`].
    fn reply(reply: MasterReply) -> Result<Self::Reply, MasterError>;

    /// Sends the request once, for `caller` itself. Errors and cancellation are those of [`Master::call`].
    fn send<'a>(
        self,
        master: &'a dyn Master,
        caller: &'a Caller,
    ) -> impl Future<Output = Result<Self::Reply, MasterError>> + Send {
        let reply = master
            .call(caller, MasterCall { actor: Some(Actor::Context(CallContext::default())), request: self.into() });
        async { Self::reply(reply.await?) }
    }
}

/// The identity of a connection's peer: what it claims in the handshake, and then proves. Variants are only ever appended: they travel by
/// number, and are stored with sessions.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Caller {
    /// Not authenticated.
    Anonymous,
    /// The holder of an access key.
    Key(String),
    /// A node of the cluster, under its own handshake key.
    Node(NodeId),
    /// A master, under the handshake key of the chunkserver that it calls.
    Master,
    /// A process that came with a join token (its id); may only join.
    Joiner(String),
}

/// On whose behalf a call is made. This release sends [`Actor::Context`]; the other variants are what 0.2.0 sends and reads.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Actor {
    /// A request without credentials.
    Anonymous,
    /// The holder of an access key, whose signature the gateway checked.
    Key(String),
    /// A caller, with the request context that bucket policies can test.
    Asking(Box<RequestContext>),
    /// The service that stores access logs, which every gateway is a part of.
    LogDelivery(Box<RequestContext>),
    /// Any of these, or the caller itself, with all else that a call says.
    Context(CallContext),
}

impl Actor {
    /// The access key, if it is the holder of one.
    pub fn access(&self) -> Option<&str> {
        match self {
            Actor::Anonymous | Actor::LogDelivery(_) => None,
            Actor::Key(access) => Some(access),
            Actor::Asking(asking) => asking.access.as_deref(),
            Actor::Context(context) => context.subject.access(),
        }
    }

    /// What is known about the request that a gateway serves.
    pub fn context(&self) -> Option<&RequestContext> {
        match self {
            Actor::Anonymous | Actor::Key(_) => None,
            Actor::Asking(asking) | Actor::LogDelivery(asking) => Some(asking),
            Actor::Context(context) => context.subject.served().map(|served| &served.context),
        }
    }
}

/// A gateway's client, and the context of its request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RequestContext {
    /// The access key whose signature the gateway checked; `None`: anonymous.
    pub access: Option<String>,
    /// What the request is in the words of policies. What it does not say of a call of its own follows from the call.
    pub action: Option<Action>,
    /// Whose the bucket must be; of any other's, everything is refused.
    pub owner: Option<TenantId>,
    /// What is known about the request.
    pub facts: Vec<(ConditionKey, String)>,
}

/// A request with its actor.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MasterCall {
    /// In whose name; `None`: the caller's own. Only nodes with the gateway role may name anyone else.
    pub actor: Option<Actor>,
    /// What.
    pub request: MasterRequest,
}

/// A right on files.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Right {
    /// To read a file.
    Read,
    /// To write one.
    Write,
    /// To list files.
    List,
    /// To delete one.
    Delete,
    /// To make, remove and configure a bucket.
    Admin,
}

impl Right {
    /// Whether it is one of `rights`.
    pub fn of(self, rights: &Rights) -> bool {
        match self {
            Right::Read => rights.read,
            Right::Write => rights.write,
            Right::List => rights.list,
            Right::Delete => rights.delete,
            Right::Admin => rights.admin,
        }
    }
}

/// Which bytes of a file to read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum GetRange {
    /// All.
    All,
    /// From the first to before the second, cut at the end of the file.
    FromTo(u64, u64),
    /// From here to the end.
    From(u64),
    /// This many at the end.
    Last(u64),
    /// The part with this number, from 1, of a file that was made of parts. Any other file is its own first part.
    Part(u32),
}

impl GetRange {
    /// The bytes of a file of `length`, not made of parts, that are wanted: start and end. `None`: not satisfiable (RFC 9110,
    /// 14.1.2).
    pub fn of(self, length: u64) -> Option<(u64, u64)> {
        match self {
            GetRange::All | GetRange::Part(1) => Some((0, length)),
            GetRange::FromTo(start, end) if start < end && start < length => Some((start, end.min(length))),
            GetRange::From(start) if start < length => Some((start, length)),
            GetRange::Last(count) if count > 0 && length > 0 => Some((length.saturating_sub(count), length)),
            _ => None,
        }
    }
}

/// A listing: one bucket, one page.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ListRequest {
    /// Where.
    pub bucket: BucketName,
    /// Only keys that start with this.
    pub prefix: String,
    /// Fold keys at the first occurrence of this after the prefix.
    pub delimiter: Option<String>,
    /// Where to resume.
    pub after: ListAfter,
    /// At most this many files and prefixes together, up to 1,000.
    pub limit: u32,
    /// As it was when everything up to this stamp had happened, and nothing after it; `None`: now.
    pub at: Option<Stamp>,
}

/// Where a listing resumes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ListAfter {
    /// At the start.
    Start,
    /// After this name, as S3's `start-after` and v1 `marker` have it: a common prefix that contains it is shown again.
    Name(String),
    /// After this name and, if it is a common prefix, after all that is in it: as a page's `next` has it.
    Token(String),
}

/// A listing of versions: one bucket, one page; by key, the newest first.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ListVersions {
    /// Where.
    pub bucket: BucketName,
    /// Only keys that start with this.
    pub prefix: String,
    /// Fold keys at the first occurrence of this after the prefix.
    pub delimiter: Option<String>,
    /// After this key or common prefix; with a version, after that version of it.
    pub after: Option<(String, Option<VersionId>)>,
    /// At most this many versions and prefixes together, up to 1,000.
    pub limit: u32,
}

impl MasterRequest {
    /// How long one master may take to answer, in milliseconds.
    pub fn answer_ms(&self) -> u64 {
        match self {
            MasterRequest::Audit { from, .. } if from.is_start() => AUDIT_RECOUNT_MS,
            MasterRequest::Audit { .. } => AUDIT_ANSWER_MS,
            MasterRequest::Damage(_) => DAMAGE_ANSWER_MS,
            _ => MASTER_ANSWER_MS,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranges_resolve_as_rfc_9110_says() {
        assert_eq!(GetRange::All.of(0), Some((0, 0)));
        assert_eq!(GetRange::FromTo(0, 5).of(3), Some((0, 3)));
        assert_eq!(GetRange::FromTo(2, 3).of(3), Some((2, 3)));
        assert_eq!(GetRange::FromTo(3, 4).of(3), None);
        assert_eq!(GetRange::FromTo(2, 2).of(3), None);
        assert_eq!(GetRange::From(3).of(3), None);
        assert_eq!(GetRange::Last(5).of(3), Some((0, 3)));
        assert_eq!(GetRange::Last(0).of(3), None);
        assert_eq!(GetRange::Last(1).of(0), None);
        assert_eq!((GetRange::Part(1).of(3), GetRange::Part(2).of(3)), (Some((0, 3)), None));
    }
}
