//! The masters: which files exist, what they consist of, and which nodes are in the cluster.
//!
//! Read in this order: [`store`] keeps rows; [`state`] decides what a command does to them, and nothing else does; [`query`]
//! answers questions from them. These three are pure: no clock, no network, no order of hashing. [`raft`] brings commands into
//! one order on all masters and has them applied.

// Some of it is used only by a serving master.
#![cfg_attr(not(feature = "rocks"), allow(dead_code, unused_imports))]

pub mod query;
pub mod raft;
pub mod state;
pub mod store;

mod group_plan;
#[cfg(feature = "rocks")]
mod server;

#[cfg(feature = "rocks")]
pub use server::{
    BackupStatus, BackupWork, Bootstrap, JournalDisk, JournalDisks, JournalFile, JournalRecord, LogPosition, LogRun,
    MasterConfig, MasterFrames, MasterSeams, MasterServer, Replay, RestoreError, Restored, RestoredMaster, RoomPolicy,
    StartError, check_key_pair, forget_member, has_key_share, has_state, journal_end, journal_files, keys_from_shares,
    note_member, rehearse, restore, was_member,
};
