//! Calls that come in frames.

use crate::server::MasterServer;
use crate::server::peers::{PeerReply, PeerRequest, decode_messages};
use async_trait::async_trait;
use bytes::Bytes;
use cairn_common::ids::NodeId;
use cairn_common::limits::FRAME_MAX_BYTES;
use cairn_common::net::{FrameHandler, Peer};
use cairn_common::wire::feature_level;
use cairn_common::wire::frame::Service;
use cairn_common::wire::master::{Caller, MasterCall, MasterError, MasterReply};
use cairn_common::wire::{decode, encode};
use std::sync::Arc;

/// Answers calls to a master, and takes messages of the Raft group from other masters.
pub struct MasterFrames(pub Arc<MasterServer>);

#[async_trait]
impl FrameHandler for MasterFrames {
    async fn request(&self, caller: &Caller, peer: Option<Peer>, service: Service, body: Bytes) -> Option<Bytes> {
        match service {
            Service::Master => {
                let result: Result<MasterReply, MasterError> = match decode::<MasterCall>(&body) {
                    Ok(call) => {
                        self.0.call_from(peer, caller, call).await.and_then(|reply| self.0.for_wire(caller, reply))
                    }
                    Err(error) => Err(MasterError::BadRequest(error.to_string())),
                };
                Some(answer(&result))
            }
            Service::Raft => {
                let Caller::Node(from) = *caller else { return None };
                let reply = match decode(&body).ok()? {
                    PeerRequest::Introduce(sealed) => PeerReply::Heard(self.0.note_introduction(from, &sealed)),
                    _ if self.master(caller).is_none() => return None,
                    PeerRequest::SnapshotPage { id, page } => self.0.snapshot_page(id, page).await,
                    PeerRequest::SnapshotAsFiles(id) => PeerReply::Heard(self.0.snapshot_as_files(id).await),
                    PeerRequest::Reached => PeerReply::Reached(self.0.reached_by(from)),
                    PeerRequest::ClaimNode(run, sign) => PeerReply::Heard(self.0.hears_from(from, run, sign)),
                    PeerRequest::CanClaimNode(run) => PeerReply::Heard(self.0.would_admit(from, run)),
                    PeerRequest::DeclareRoles(roles) => PeerReply::Heard(self.0.note_roles(from, roles).await),
                    PeerRequest::Level => PeerReply::Level(feature_level()),
                    PeerRequest::Release => PeerReply::Release(self.0.own_release()),
                    PeerRequest::HoldLevel(level) => PeerReply::Heard(self.0.keep_hold(level).is_ok()),
                    PeerRequest::Checkpoints => PeerReply::Checkpoints(self.0.checkpoints(), self.0.own_ms()),
                };
                Some(encode(&reply).into())
            }
            Service::Chunk | Service::Connection => None,
        }
    }

    async fn message(&self, caller: &Caller, service: Service, body: Bytes) -> Option<()> {
        if service != Service::Raft {
            return None;
        }
        let from = self.master(caller)?;
        let (run, messages) = decode_messages(&body).ok()?;
        if self.0.hears(from, run) {
            self.0.receive_raft(from, messages).await;
        }
        Some(())
    }
}

/// Encodes a reply. One that no frame can carry is a bug; it must fail its own call and not end the masters, one after the other.
fn answer(result: &Result<MasterReply, MasterError>) -> Bytes {
    let bytes = encode(result);
    if bytes.len() <= FRAME_MAX_BYTES {
        return bytes.into();
    }
    tracing::error!(bytes = bytes.len(), "an answer is longer than a frame");
    let bug: Result<MasterReply, _> = Err(MasterError::Bug(format!("an answer has {} bytes", bytes.len())));
    encode(&bug).into()
}

impl MasterFrames {
    /// The caller, if it is another master. Raft's service is for masters only.
    fn master(&self, caller: &Caller) -> Option<NodeId> {
        match caller {
            Caller::Node(node) if self.0.may_speak(*node) => Some(*node),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_answer_that_no_frame_can_carry_fails_its_call() {
        let bug = |bytes: usize| Err(MasterError::Bug("x".repeat(bytes)));
        assert_eq!(decode::<Result<MasterReply, MasterError>>(&answer(&bug(9))).unwrap(), bug(9));
        let long = decode::<Result<MasterReply, MasterError>>(&answer(&bug(FRAME_MAX_BYTES + 1))).unwrap();
        assert!(matches!(long, Err(MasterError::Bug(what)) if what.len() < 100));
    }
}
