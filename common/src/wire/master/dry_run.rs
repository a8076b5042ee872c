//! Dry runs: what the answer to a request would be, with nothing changed.
//!
//! The request travels encoded. As a value, one could be nested in another, without limit, and decoding would overflow the stack.

use super::{MasterError, MasterRequest, UpgradeOrder};
use crate::wire::delegation::DelegationRequest;
use crate::wire::{DecodeError, decode, encode};
use bytes::Bytes;

/// What a request changes on behalf of users.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Effect {
    /// Nothing: it reads, or a node speaks for itself.
    None,
    /// Something, with the same result and reply however often it is sent.
    IdempotentChange,
    /// It makes a secret that only its reply has, and that expires: one whose reply was lost is of no use to anybody.
    ExpiringSecret,
    /// Something that a repetition would do again, or be refused for.
    Change,
}

impl MasterRequest {
    /// The question what this request would be answered now.
    pub fn dry_run(&self) -> MasterRequest {
        MasterRequest::DryRun(encode(self).into())
    }

    /// The request that a dry run is about. Only one that changes something on behalf of users has a dry run.
    pub fn of_dry_run(encoded: &Bytes) -> Result<MasterRequest, MasterError> {
        let request: MasterRequest =
            decode(encoded).map_err(|error: DecodeError| MasterError::BadRequest(error.to_string()))?;
        match request.has_dry_run() {
            true => Ok(request),
            false => Err(MasterError::BadRequest("there is no dry run of this request".to_owned())),
        }
    }

    /// Whether it changes something on behalf of users, so that there is a dry run of it.
    pub fn has_dry_run(&self) -> bool {
        self.effect() != Effect::None
    }

    /// Whether a client may send it again as it is when its reply was lost.
    pub fn is_idempotent(&self) -> bool {
        self.effect() != Effect::Change
    }

    /// There is no default: a new change that passed for a read would be executed by a dry run.
    #[deny(clippy::wildcard_enum_match_arm)]
    fn effect(&self) -> Effect {
        match self {
            MasterRequest::Delegation(request) => match **request {
                DelegationRequest::Create(_) | DelegationRequest::Revoke(_) => Effect::IdempotentChange,
                DelegationRequest::Find(_) | DelegationRequest::ListShares { .. } => Effect::None,
            },
            MasterRequest::Iam(request) if !request.is_change() => Effect::None,
            MasterRequest::Iam(request) if request.is_idempotent() => Effect::IdempotentChange,
            MasterRequest::Write { .. }
            | MasterRequest::Iam(_)
            | MasterRequest::CreateKey { .. }
            | MasterRequest::DeleteKey { .. }
            | MasterRequest::RemoveNode { .. }
            | MasterRequest::SetWebhook { .. }
            | MasterRequest::RemoveWebhook { .. }
            | MasterRequest::ApproveCertificateNames { .. }
            | MasterRequest::RotateClusterKey
            | MasterRequest::RetireClusterKey { .. }
            | MasterRequest::MoveWebhook { .. }
            | MasterRequest::ReplaceNode { .. } => Effect::Change,
            MasterRequest::CreateJoinToken | MasterRequest::CreateJoinTokenFor(_) => Effect::ExpiringSecret,
            MasterRequest::TransferLeader { .. }
            | MasterRequest::SetOldStore { .. }
            | MasterRequest::AddDisk(_)
            | MasterRequest::Upgrade(UpgradeOrder::Hold | UpgradeOrder::Resume | UpgradeOrder::Finish)
            | MasterRequest::Drain { what_if: false, .. } => Effect::IdempotentChange,
            // It is a dry run of its own, which masters of 0.1.0 know.
            MasterRequest::Drain { what_if: true, .. }
            | MasterRequest::Upgrade(UpgradeOrder::Show)
            | MasterRequest::Membership { .. }
            | MasterRequest::WriteTokens { .. }
            | MasterRequest::Bucket { .. }
            | MasterRequest::BucketSetting(_)
            | MasterRequest::Buckets { .. }
            | MasterRequest::Stat { .. }
            | MasterRequest::Open { .. }
            | MasterRequest::Page { .. }
            | MasterRequest::ReadTokens { .. }
            | MasterRequest::List(_)
            | MasterRequest::Parts { .. }
            | MasterRequest::Uploads { .. }
            | MasterRequest::Credential { .. }
            | MasterRequest::Keys
            | MasterRequest::KeysPage(_)
            | MasterRequest::Join { .. }
            | MasterRequest::Heartbeat(_)
            | MasterRequest::LocateChunks { .. }
            | MasterRequest::Status
            | MasterRequest::Certificate { .. }
            | MasterRequest::Masters
            | MasterRequest::Compare(_)
            | MasterRequest::CodeStatus(_)
            | MasterRequest::RecodeWork(_)
            | MasterRequest::RecodeTokens(_)
            | MasterRequest::LostChunks(_)
            | MasterRequest::Unreferenced(_)
            | MasterRequest::References { .. }
            | MasterRequest::Placement { .. }
            | MasterRequest::Audit { .. }
            | MasterRequest::BeginBackup
            | MasterRequest::BackupPage { .. }
            | MasterRequest::Cors { .. }
            | MasterRequest::ListVersions(_)
            | MasterRequest::FileParts { .. }
            | MasterRequest::Policy { .. }
            | MasterRequest::CheckAccess { .. }
            | MasterRequest::Encryption { .. }
            | MasterRequest::Lifecycle { .. }
            | MasterRequest::Snapshots { .. }
            | MasterRequest::Changes { .. }
            | MasterRequest::Events { .. }
            | MasterRequest::Webhooks
            | MasterRequest::Website { .. }
            | MasterRequest::CertificateNames
            | MasterRequest::ClusterKey
            | MasterRequest::NodeKeys { .. }
            | MasterRequest::Metrics
            | MasterRequest::UndoHistory { .. }
            | MasterRequest::BucketAccess { .. }
            | MasterRequest::Logging { .. }
            | MasterRequest::DryRun(_)
            | MasterRequest::Released { .. }
            | MasterRequest::KeptHistory { .. }
            | MasterRequest::RunningImportJobs
            | MasterRequest::Running { .. }
            | MasterRequest::Report(_)
            | MasterRequest::ClusterStatus
            | MasterRequest::Time
            | MasterRequest::Identity
            | MasterRequest::Figures
            | MasterRequest::AuditLog(_)
            | MasterRequest::Appended(_)
            | MasterRequest::Damage(_)
            | MasterRequest::Unattested(_)
            | MasterRequest::HeartbeatsPage(_)
            | MasterRequest::CertificateNamesPage(_)
            | MasterRequest::Abandon(_)
            | MasterRequest::OldStore { .. }
            | MasterRequest::ChangedNames { .. }
            | MasterRequest::Fetches(_)
            | MasterRequest::Switch(_)
            | MasterRequest::ImportJob { .. } => Effect::None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_dry_run_is_of_a_change_and_never_of_another_dry_run() {
        let change = MasterRequest::RotateClusterKey;
        let MasterRequest::DryRun(encoded) = change.dry_run() else { panic!() };
        assert_eq!(MasterRequest::of_dry_run(&encoded), Ok(change.clone()));
        for other in [change.dry_run(), MasterRequest::Status, MasterRequest::BeginBackup] {
            assert!(MasterRequest::of_dry_run(&encode(&other).into()).is_err(), "{other:?}");
        }
        let unknown = MasterRequest::of_dry_run(&Bytes::from_static(&[crate::wire::FORMAT, 0x7f]));
        assert_eq!(unknown, Err(MasterError::BadRequest(DecodeError::Malformed.to_string())));
    }
}
