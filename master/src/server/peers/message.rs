//! Messages between masters, in frames of the Raft service.

use crate::server::state_digests::StateDigest;
use crate::store::{FilePage, Position, RowPage};
use bytes::Bytes;
use cairn_common::membership::Roles;
use cairn_common::wire::{self, DecodeError};
use protobuf::Message as _;
use raft::eraftpb::Message;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// Messages of raft-rs, each encoded by it. Only masters of the cluster may send them: its decoder is not made for strangers.
#[derive(Serialize, Deserialize)]
struct Messages<B> {
    /// The run of the sending process: see `process_fence`.
    run: u64,
    messages: Vec<B>,
}

/// What the length before a message takes.
const LENGTH_BYTES_MAX: usize = 5;
/// The format byte, the run and the number of messages.
const HEAD_BYTES_MAX: usize = 16;

/// Encodes messages for one frame.
pub(super) fn encode_messages(run: u64, messages: &[Message]) -> Bytes {
    let bytes = messages.iter().map(|message| message.write_to_bytes().expect("messages have all their fields"));
    let messages: Vec<Bytes> = bytes.map(Bytes::from).collect();
    let room = messages.iter().map(|message| message.len() + LENGTH_BYTES_MAX).sum::<usize>() + HEAD_BYTES_MAX;
    wire::encode_into(&Messages { run, messages }, Vec::with_capacity(room)).into()
}

/// Decodes what [`encode_messages`] made: the sender's run, and its messages.
pub(crate) fn decode_messages(body: &[u8]) -> Result<(u64, Vec<Message>), DecodeError> {
    let Messages { run, messages } = wire::decode::<Messages<&[u8]>>(body)?;
    let parsed = messages.iter().map(|bytes| Message::parse_from_bytes(bytes).map_err(|_| DecodeError::Malformed));
    Ok((run, parsed.collect::<Result<_, _>>()?))
}

/// Which snapshot, and of what: travels in the data of a snapshot message, while the state itself is fetched.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SnapshotTag {
    /// Number that the giver knows it by.
    pub(crate) id: u64,
    /// Where in the log it was taken.
    pub(crate) position: Position,
}

/// A member's log progress. Neither field ever decreases: a log that has less is a stale copy.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct LogProgress {
    /// Its term.
    pub(crate) term: u64,
    /// Index of the last entry that it has applied, or is otherwise known to have had permanently.
    pub(crate) index: u64,
}

impl LogProgress {
    /// The higher of both, each.
    pub(crate) fn or(self, other: LogProgress) -> LogProgress {
        LogProgress { term: self.term.max(other.term), index: self.index.max(other.index) }
    }
}

/// What a member reports with each sign of life.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct MemberReport {
    /// Its log progress.
    pub(crate) reached: LogProgress,
    /// Whether its disk has free space: a member without must not be given leadership.
    pub(crate) has_room: bool,
}

impl Default for MemberReport {
    /// Of one that nothing is known about.
    fn default() -> MemberReport {
        MemberReport { reached: LogProgress::default(), has_room: true }
    }
}

/// What a master asks another.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum PeerRequest {
    /// Page `page` of a snapshot, from 0 on, in order; the last one may be asked for again.
    SnapshotPage { id: u64, page: u64 },
    /// The digests of its state at some places of the log.
    Checkpoints,
    /// The sender's known log progress.
    Reached,
    /// The feature level of its program.
    Level,
    /// Claims the sender's node id for its process, by its run.
    ClaimNode(u64, MemberReport),
    /// Whether that claim would be granted now.
    CanClaimNode(u64),
    /// The sender's roles. Only the leader records them.
    DeclareRoles(Roles),
    /// The member's release report. Members of feature levels below 3 cannot read this, nor what follows.
    Release,
    /// Hold rollback to the release of this feature level open; 0 ends the hold.
    HoldLevel(u16),
    /// Before the first page of this snapshot: give the files of the database in place of its rows, if that can be done. They may be of a later
    /// position. From feature level 4 on.
    SnapshotAsFiles(u64),
    /// The sender is a member, and where: see `introductions`. Sealed. From feature level 4 on.
    Introduce(Vec<u8>),
}

/// The answer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum PeerReply {
    /// Rows. The giver keeps them until the next are asked for.
    Page { rows: Arc<RowPage> },
    /// BLAKE3 over all pages, in place of a page after the last.
    End { digest: [u8; 32] },
    /// The snapshot is not, or no longer, kept.
    Gone,
    /// Oldest first, and what the member's own clock says, in milliseconds since 1970.
    Checkpoints(Vec<StateDigest>, u64),
    /// So far, as far as is known.
    Reached(LogProgress),
    /// The highest that it knows.
    Level(u16),
    /// Whether it is, or would be; or whether the leader has taken note.
    Heard(bool),
    /// So.
    Release(ReleaseReport),
    /// In place of [`PeerReply::Page`], after [`PeerRequest::SnapshotAsFiles`].
    File(FilePage),
}

/// A master's report on its release.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ReleaseReport {
    /// The highest feature level that it knows.
    pub(crate) level: u16,
    /// For how long it has run, in milliseconds.
    pub(crate) up_ms: u64,
    /// The feature level to whose release it holds rollback open; 0: none.
    pub(crate) held: u16,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_survive_a_frame() {
        let message = Message { from: 1, to: 2, term: 3, index: 4, ..Message::default() };
        let body = encode_messages(7, &[message.clone(), Message::default()]);
        assert_eq!(decode_messages(&body).unwrap(), (7, vec![message, Message::default()]));
        assert!(decode_messages(&body[1..]).is_err());
        let garbage = wire::encode(&Messages { run: 7, messages: vec![Bytes::from_static(b"\xff\xff\xff")] });
        assert!(decode_messages(&garbage).is_err());
    }
}
