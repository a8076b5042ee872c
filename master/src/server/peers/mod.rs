//! Between masters: Raft's messages, and whole states for members that have missed too much.
//!
//! - [`RaftSender`] takes messages to other members, one kept connection each, and never blocks its caller.
//! - [`SnapshotServer`] gives the state away page by page; [`FetchedStates`] takes one into a database of its own, checks it, and keeps it
//!   until the log has it installed.

mod fetch;
mod message;
mod raft_sender;
mod serve;
mod stage;

pub(crate) use fetch::FetchedStates;
pub(crate) use message::{
    LogProgress, MemberReport, PeerReply, PeerRequest, ReleaseReport, SnapshotTag, decode_messages,
};
pub(crate) use raft_sender::RaftSender;
pub(crate) use serve::SnapshotServer;
