//! Answers that hold secrets, as they go over a connection.
//!
//! Without TLS anyone on the path can read the traffic, and some answers hold keys: of users for gateways, of encrypted
//! files, of the whole cluster in a backup. Both ends of a connection have proved in its handshake that they know a secret,
//! which was not sent. Such an answer is sealed under a key derived from it. Nothing else is hidden by that, and no answer
//! is kept from being replaced by an older one: that takes TLS.

use super::{MasterError, MasterReply};
use crate::auth::Secret;
use crate::iam::IamReply;
use crate::seam::Random;
use crate::wire::{decode, encode};
use serde::{Deserialize, Serialize};

const PURPOSE: &str = "cairn 2026 answers with secrets";

/// An answer that only the other end of its connection can read.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EncryptedReply {
    /// Random: each answer has a key of its own.
    salt: [u8; 16],
    #[serde(with = "serde_bytes")]
    bytes: Vec<u8>,
}

impl MasterReply {
    /// Whether it must not be read on the way. There is no default: it would send a new secret in the clear.
    #[deny(clippy::wildcard_enum_match_arm)]
    pub fn is_secret(&self) -> bool {
        match self {
            MasterReply::Credential(_)
            | MasterReply::NewKey { .. }
            | MasterReply::JoinToken(_)
            | MasterReply::BackupBegun { .. }
            | MasterReply::BackupPage(_)
            | MasterReply::Encryption(_)
            | MasterReply::NodeKeys(_) => true,
            MasterReply::OldStore { store, .. } => store.is_some(),
            // The answer to a change must also reach a caller whose own key it has ended.
            MasterReply::Iam(reply) => !matches!(reply.0, IamReply::Done | IamReply::Entity(_)),
            MasterReply::Done(_)
            | MasterReply::Membership(_)
            | MasterReply::WriteTokens { .. }
            | MasterReply::Bucket(_)
            | MasterReply::BucketSetting(_)
            | MasterReply::Buckets(_)
            | MasterReply::File(_)
            | MasterReply::Opened(_)
            | MasterReply::Page(_)
            | MasterReply::ReadTokens(_)
            | MasterReply::Listed(_)
            | MasterReply::Parts(_)
            | MasterReply::Uploads(_)
            | MasterReply::Keys(_)
            | MasterReply::KeysPage(..)
            | MasterReply::HeartbeatsPage(..)
            | MasterReply::CertificateNamesPage(..)
            | MasterReply::Noted(_)
            | MasterReply::Joined(_)
            | MasterReply::HeartbeatAck { .. }
            | MasterReply::ChunkLocations(_)
            | MasterReply::Status(_)
            | MasterReply::ClusterStatus(..)
            | MasterReply::Time(_)
            | MasterReply::Appended(_)
            | MasterReply::Damage(_)
            | MasterReply::Unattested(_)
            | MasterReply::Certificate { .. }
            | MasterReply::Masters(_)
            | MasterReply::Compared(_)
            | MasterReply::CodeStatus(_)
            | MasterReply::RecodeWork(_)
            | MasterReply::LostChunks(_)
            | MasterReply::AddedDisk(_)
            | MasterReply::Unreferenced(_)
            | MasterReply::Delegations(_)
            | MasterReply::Figures(_)
            | MasterReply::AuditLog(_)
            | MasterReply::MembershipChanges(_)
            | MasterReply::References(_)
            | MasterReply::Placement(_)
            | MasterReply::Audited(_)
            | MasterReply::Cors(_)
            | MasterReply::Versions(_)
            | MasterReply::FileParts(_)
            | MasterReply::Policy(_)
            | MasterReply::Allowed(_)
            | MasterReply::Sealed(_)
            | MasterReply::Lifecycle(_)
            | MasterReply::Snapshots(_)
            | MasterReply::Changes(_)
            | MasterReply::Events(_)
            | MasterReply::Webhooks(_)
            | MasterReply::Website(_)
            | MasterReply::CertificateNames(_)
            | MasterReply::ClusterKey(_)
            | MasterReply::Metrics(_)
            | MasterReply::CompressedMetrics(_)
            | MasterReply::UndoHistory(_)
            | MasterReply::BucketAccess(_)
            | MasterReply::Logging { .. }
            | MasterReply::Released(_)
            | MasterReply::KeptHistory(_)
            | MasterReply::Detailed(_)
            | MasterReply::Upgrade(_)
            | MasterReply::ByAcl(_)
            | MasterReply::ChangedNames(_)
            | MasterReply::Fetches(_)
            | MasterReply::Switch(_)
            | MasterReply::ImportJobs(_) => false,
        }
    }

    /// Seals it for the other end of a connection, whose handshake was made with `secret`.
    pub fn sealed(&self, random: &dyn Random, secret: &Secret) -> MasterReply {
        let mut salt = [0; 16];
        random.fill(&mut salt);
        let bytes = secret.derive(PURPOSE, &salt).seal(random, &[], &encode(self));
        MasterReply::Sealed(EncryptedReply { salt, bytes })
    }

    /// Reverse of [`MasterReply::sealed`]; any other answer is as it was.
    pub fn opened(self, secret: &Secret) -> Result<MasterReply, MasterError> {
        let MasterReply::Sealed(EncryptedReply { salt, bytes }) = &self else { return Ok(self) };
        let opened = secret.derive(PURPOSE, salt).open(&[], bytes).ok();
        let altered = || MasterError::Bug("an answer was altered on the way".to_owned());
        opened.and_then(|bytes| decode(&bytes).ok()).ok_or_else(altered)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::seam::OsRandom;

    #[test]
    fn a_secret_goes_sealed_and_opens_for_the_one_who_asked() {
        let answer = MasterReply::JoinToken("cairn-join-secret".to_owned());
        let secret = Secret::random(&OsRandom);
        let sealed = answer.sealed(&OsRandom, &secret);
        let shown = String::from_utf8_lossy(&encode(&sealed)).into_owned();
        assert!(answer.is_secret() && !shown.contains("secret"), "{shown}");
        assert_eq!(sealed.clone().opened(&secret).unwrap(), answer);
        assert!(sealed.opened(&Secret::random(&OsRandom)).is_err());
        assert_eq!(answer.clone().opened(&secret).unwrap(), answer, "what came open stays as it is");
    }
}
