//! Asking a node for the pieces of backups on its disks. It answers whether or not masters have admitted it: when they are needed, there are none.

use crate::chunk::ChunkAddress;
use bytes::Bytes;
use serde::{Deserialize, Serialize};

/// What a holder of the cluster's key asks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum BackupQuery {
    /// The pieces by address, a page of them; an empty one is the last.
    List {
        /// Those after this one; `None`: the disks are searched anew.
        after: Option<ChunkAddress>,
    },
    /// A piece that was listed.
    Read {
        /// Which.
        address: ChunkAddress,
    },
}

/// The answer to a [`BackupQuery`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum BackupAnswer {
    /// Each piece with its [first bytes](crate::backup::pieces::HEAD).
    Listed(Vec<(ChunkAddress, Bytes)>),
    /// A whole piece, still sealed.
    Piece(Bytes),
}
