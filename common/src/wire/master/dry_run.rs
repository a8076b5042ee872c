//! Dry runs: what the answer to a request would be, with nothing changed.
//!
//! The request travels encoded. As a value, one could be nested in another, without limit, and decoding would overflow the stack.

use super::{MasterError, MasterRequest, UpgradeOrder};
use crate::wire::{DecodeError, decode, encode};
use bytes::Bytes;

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
        match self {
            MasterRequest::Write { .. }
            | MasterRequest::CreateKey { .. }
            | MasterRequest::DeleteKey { .. }
            | MasterRequest::CreateJoinToken
            | MasterRequest::CreateJoinTokenFor(_)
            | MasterRequest::ApproveCertificateNames { .. }
            | MasterRequest::RotateClusterKey
            | MasterRequest::RetireClusterKey { .. }
            | MasterRequest::SetWebhook { .. }
            | MasterRequest::MoveWebhook { .. }
            | MasterRequest::RemoveWebhook { .. }
            | MasterRequest::TransferLeader { .. }
            | MasterRequest::RemoveNode { .. }
            | MasterRequest::ReplaceNode { .. }
            | MasterRequest::SetOldStore { .. } => true,
            MasterRequest::Upgrade(order) => *order != UpgradeOrder::Show,
            // It is a dry run of its own, which masters of 0.1.0 know.
            MasterRequest::Drain { what_if, .. } => !what_if,
            _ => false,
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
