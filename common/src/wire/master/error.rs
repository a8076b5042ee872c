//! Why a call failed, and what kind of failure a refusal is.

use super::super::command::Refusal;
use crate::error::ErrorKind;
use crate::wire::DecodeError;
use serde::{Deserialize, Serialize};

/// Why a master did not carry out a request.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error, Serialize, Deserialize)]
pub enum MasterError {
    /// The state machine refused it.
    #[error(transparent)]
    Refused(#[from] Refusal),
    /// The actor may not do this.
    #[error("access denied")]
    Denied,
    /// The request contradicts itself.
    #[error("bad request: {0}")]
    BadRequest(String),
    /// The ticket or token that came with the request is invalid or no longer valid.
    #[error("the ticket is not valid or has expired")]
    BadTicket,
    /// Another master leads; nothing was done.
    #[error("this master does not lead")]
    NotLeader {
        /// Base URL of the one that does, if known.
        leader: Option<String>,
    },
    /// No master could be reached or leads now, or something else that the request needs is away; nothing was done.
    #[error("the cluster cannot serve this now: {0}")]
    Unavailable(String),
    /// Too much waits already; nothing was done.
    #[error("the master is overloaded; try again")]
    Overloaded,
    /// The command was sent and no answer came.
    #[error("no answer came: the command may or may not have been executed")]
    Unknown,
    /// A broken invariant of ours.
    #[error("internal error: {0}")]
    Bug(String),
    /// The only master's disk is full; nothing was done. Reads and removals still work.
    #[error("the master's disk is nearly full: nothing new is stored until it has free space")]
    NoRoom,
}

impl MasterError {
    /// A master's reply does not match the request: a bug on one side.
    #[cold]
    pub fn wrong_reply() -> MasterError {
        MasterError::Bug("the answer is to another question".to_owned())
    }

    /// Whether the master could not decode the call, as one of an earlier release cannot decode what came later. Nothing was done.
    pub fn is_unknown_request(&self) -> bool {
        matches!(self, MasterError::BadRequest(reason) if *reason == DecodeError::Malformed.to_string())
    }

    /// What the caller can do.
    pub fn kind(&self) -> ErrorKind {
        match self {
            MasterError::Refused(refusal) => refusal.kind(),
            MasterError::Denied => ErrorKind::Denied,
            MasterError::BadRequest(_) | MasterError::BadTicket => ErrorKind::Invalid,
            MasterError::NotLeader { .. } | MasterError::Unavailable(_) | MasterError::Overloaded => {
                ErrorKind::Unavailable
            }
            MasterError::Unknown => ErrorKind::Unknown,
            MasterError::Bug(_) => ErrorKind::Bug,
            MasterError::NoRoom => ErrorKind::NoSpace,
        }
    }
}

impl Refusal {
    /// What the caller can do.
    pub fn kind(&self) -> ErrorKind {
        match self {
            Refusal::OneOfSeveral { reason, .. } => reason.kind(),
            Refusal::Iam(fault, _) => fault.kind(),
            Refusal::SessionEnded => ErrorKind::Unknown,
            Refusal::Damaged { .. } | Refusal::DamagedPart(_) => ErrorKind::Corrupt,
            Refusal::SessionCrowded
            | Refusal::TooManySessions
            | Refusal::ShortOfQuorum { .. }
            | Refusal::WindowEnded
            | Refusal::TooManyEpochs
            | Refusal::NotFetched { .. }
            | Refusal::RulesChanged => ErrorKind::Unavailable,
            Refusal::NoSuchBucket(_)
            | Refusal::NoSuchFile(_)
            | Refusal::NoSuchVersion { .. }
            | Refusal::FileRemoved { .. }
            | Refusal::NoSuchUpload(_)
            | Refusal::NoSuchNode(_)
            | Refusal::NoSuchVolume { .. }
            | Refusal::NoSuchKey(_)
            | Refusal::NoSuchSnapshot { .. }
            | Refusal::TooLongAgo(_)
            | Refusal::EventsForgotten(_)
            | Refusal::NoSuchWebhook(_) => ErrorKind::NotFound,
            Refusal::BucketExists { .. }
            | Refusal::BucketNotEmpty(_)
            | Refusal::BucketHasForks { .. }
            | Refusal::ConditionFailed { .. }
            | Refusal::LockNeedsVersions
            | Refusal::NodeExists(_)
            | Refusal::KeyExists(_)
            | Refusal::StaleBoot { .. }
            | Refusal::StaleVolume { .. }
            | Refusal::TooFewNodes { .. }
            | Refusal::NodeInRing(_)
            | Refusal::AlreadyInitialised
            | Refusal::BucketChanged(_)
            | Refusal::SnapshotExists { .. }
            | Refusal::NoHistory(_)
            | Refusal::HistoryNeeded(_)
            | Refusal::WebhookInUse { .. } => ErrorKind::Conflict,
            Refusal::TooManyBuckets | Refusal::QuotaBytes { .. } | Refusal::QuotaFiles { .. } => ErrorKind::NoSpace,
            Refusal::BadJoinToken | Refusal::Locked { .. } => ErrorKind::Denied,
            Refusal::WrongDomain
            | Refusal::BadManifest(_)
            | Refusal::RootMismatch
            | Refusal::BadAttributes(_)
            | Refusal::BadSettings(_)
            | Refusal::RemovalMark { .. }
            | Refusal::NoObjectLock(_)
            | Refusal::NoAcls(_)
            | Refusal::LockInThePast
            | Refusal::InlineTooLarge { .. }
            | Refusal::SegmentOrder { .. }
            | Refusal::InvalidPart(_)
            | Refusal::InvalidPartOrder(_)
            | Refusal::PartTooSmall { .. }
            | Refusal::InvalidRange { .. }
            | Refusal::Unsupported(_)
            | Refusal::SourceInline(_)
            | Refusal::Invalid(_)
            | Refusal::BadPolicy(_)
            | Refusal::MustEncrypt(_)
            | Refusal::Encrypted(_) => ErrorKind::Invalid,
        }
    }
}
