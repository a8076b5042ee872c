//! The cluster as a whole: membership, credentials, counters, and the state's clock.

use super::{KeyBytes, KeyReader, KeyWriter, Record, RowKey, ScannedKey, SystemKind, postcard_records};
use crate::store::Table;
use bytes::Bytes;
use cairn_common::chunk::ChunkAddress;
use cairn_common::ids::{NodeId, Stamp, VolumeId};
use cairn_common::limits::READ_GRACE_MS;
use cairn_common::membership::Membership;
use cairn_common::wire::command::{CertificateName, KeyRecord, SealedClusterKeys};
use cairn_common::wire::repair::Rebalance;
use cairn_common::wire::{self, DecodeError};
use serde::{Deserialize, Serialize};

/// The one row of its kind.
macro_rules! single_row {
    ($(#[$meta:meta])* $name:ident => $row:ty, $kind:ident) => {
        $(#[$meta])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub struct $name;

        impl RowKey for $name {
            const TABLE: Table = Table::System;
            type Row = $row;

            fn encode(&self) -> KeyBytes {
                KeyWriter::system(SystemKind::$kind).finish()
            }
        }
    };
}

single_row!(
    /// The stamp of the last command.
    ClockKey => Stamp, Clock
);
single_row!(
    /// Counters of the whole state.
    TotalsKey => Totals, Totals
);
single_row!(
    /// The cluster's membership.
    MembershipKey => Membership, Membership
);
single_row!(
    /// The cluster's coding, which changes only together with the membership; no row if it never had a code.
    CodingKey => wire::Extensible<std::sync::Arc<cairn_common::coding::Coding>>, Coding
);
single_row!(
    /// How many stripes each code has; no row if there are none.
    StripeCountsKey => super::StripeCounts, StripeCounts
);
single_row!(
    /// Collection settings.
    CollectionKey => Collection, Collection
);
single_row!(
    /// Rebalancing settings.
    RebalanceKey => Rebalance, Rebalance
);
single_row!(
    /// The feature level that all masters have; 1 if the row is missing.
    LevelKey => u16, Level
);
single_row!(
    /// Chunks without a good replica, sorted; none if the row is missing.
    LostKey => Vec<ChunkAddress>, Lost
);
single_row!(
    /// Nodes that are out of the ring because they were unresponsive, sorted; none if the row is missing.
    SilentKey => Vec<NodeId>, Silent
);
single_row!(
    /// The stamp of the last change of the membership: shows whether a decoded one is current, without decoding it again.
    MembershipStampKey => Stamp, MembershipStamp
);
single_row!(
    /// The stamp of the last revocation of an access key or a node; no row if there was none.
    RevokedKey => Stamp, Revoked
);
single_row!(
    /// The cluster's keys; a cluster that has had one key only has no such row.
    ClusterKeysKey => ClusterKeysRow, ClusterKeys
);
single_row!(
    /// Members of the masters' Raft group. Changed by the group's own entries, never by commands.
    RaftMembersKey => RaftMembers, RaftMembers
);

/// The cluster's keys, once a rotation has begun. Each master has one of them in a file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterKeysRow {
    /// How many keys came before the next, or, after the rotation, before the present one.
    pub number: u32,
    /// When the rotation began, or, after it, when it ended.
    pub begun: Stamp,
    /// Whether the previous key is still valid.
    pub is_rotating: bool,
    /// Both of them, the next one sealed under the one before and the other way round.
    pub keys: SealedClusterKeys,
    /// Nodes that keep their part of the next key, in order.
    pub confirmed: Vec<NodeId>,
}

/// Members of the masters' Raft group at the position of the state. The second half is set while a change is under way (joint
/// consensus).
#[derive(Clone, Debug, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct RaftMembers {
    /// The voters.
    pub voters: Vec<NodeId>,
    /// The learners.
    pub learners: Vec<NodeId>,
    /// Outgoing voters, which also vote until the change completes.
    pub voters_outgoing: Vec<NodeId>,
    /// Nodes that become learners when the change completes.
    pub learners_next: Vec<NodeId>,
    /// Whether the leader leaves joint consensus automatically.
    pub auto_leave: bool,
}

/// Counters of the whole state, exact.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Totals {
    /// Buckets.
    pub buckets: u64,
    /// Sessions.
    pub sessions: u64,
    /// Access keys.
    pub keys: u64,
    /// Manifests in the release queue.
    pub releasing: u64,
    /// Chunks recorded as stored outside their owners.
    pub misplaced: u64,
    /// Nothing is due before this stamp: scans of the queue start here, to skip its deleted rows.
    pub due_from: Stamp,
    /// The last volume id that was given out.
    pub last_volume: VolumeId,
}

/// Collection settings, if an administrator has changed them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Collection {
    /// While set, unreferenced chunks are not removed.
    pub paused: bool,
    /// When collection was last approved to continue, however much it frees.
    pub approved: Stamp,
    /// How long references of removed data are kept, in milliseconds.
    pub read_grace_ms: u64,
}

impl Default for Collection {
    fn default() -> Collection {
        Collection { paused: false, approved: Stamp::ZERO, read_grace_ms: READ_GRACE_MS }
    }
}

/// An access key: its id.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AccessKeyKey<'a>(pub &'a str);

impl RowKey for AccessKeyKey<'_> {
    const TABLE: Table = Table::System;
    type Row = super::KeyRow;

    fn encode(&self) -> KeyBytes {
        KeyWriter::system(SystemKind::AccessKey).last(self.0.as_bytes()).finish()
    }
}

impl AccessKeyKey<'_> {
    /// Key prefix of all access keys.
    pub(crate) fn all() -> Vec<u8> {
        KeyWriter::system(SystemKind::AccessKey).prefix()
    }
}

/// A join token: its public part.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JoinTokenKey(pub String);

/// A join token.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JoinTokenRow {
    /// The secret that its holder authenticates with.
    pub secret: JoinSecret,
    /// When it expires.
    pub expires: Stamp,
    /// The node that used it up.
    pub used_by: Option<NodeId>,
    /// The node that its holder replaces. Only tokens with a sealed secret can have one.
    pub replaces: Option<NodeId>,
}

/// The secret of a join token, as it is stored.
#[derive(Clone, PartialEq, Eq)]
pub enum JoinSecret {
    /// Plaintext: format 1, for tokens created while a master did not support format 2.
    Plain([u8; 32]),
    /// Sealed under the cluster key: format 2.
    Sealed(Vec<u8>),
}

impl std::fmt::Debug for JoinSecret {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("JoinSecret(…)")
    }
}

/// First byte of a join token's row whose secret is sealed.
const SEALED_FORMAT: u8 = 2;

impl Record for JoinTokenRow {
    fn to_bytes(&self, _: &mut Vec<u8>) -> Bytes {
        let JoinTokenRow { secret, expires, used_by, replaces } = self;
        Bytes::from(match secret {
            JoinSecret::Plain(secret) => wire::encode(&(secret, expires, used_by)),
            JoinSecret::Sealed(secret) => {
                wire::encode_format(SEALED_FORMAT, &(secret, expires, used_by, replaces), Vec::new())
            }
        })
    }

    fn from_slice(bytes: &[u8]) -> Result<JoinTokenRow, DecodeError> {
        if bytes.first() == Some(&SEALED_FORMAT) {
            let (secret, expires, used_by, replaces) = wire::decode_format(SEALED_FORMAT, bytes)?;
            return Ok(JoinTokenRow { secret: JoinSecret::Sealed(secret), expires, used_by, replaces });
        }
        let (secret, expires, used_by) = wire::decode(bytes)?;
        Ok(JoinTokenRow { secret: JoinSecret::Plain(secret), expires, used_by, replaces: None })
    }
}

impl JoinTokenKey {
    /// Key prefix of all join tokens.
    pub(crate) fn all() -> Vec<u8> {
        KeyWriter::system(SystemKind::JoinToken).prefix()
    }
}

impl RowKey for JoinTokenKey {
    const TABLE: Table = Table::System;
    type Row = JoinTokenRow;

    fn encode(&self) -> KeyBytes {
        KeyWriter::system(SystemKind::JoinToken).last(self.0.as_bytes()).finish()
    }
}

impl ScannedKey for JoinTokenKey {
    fn decode(bytes: &[u8]) -> Option<JoinTokenKey> {
        let reader = KeyReader::system(bytes, SystemKind::JoinToken)?;
        Some(JoinTokenKey(reader.last_text()?.to_owned()))
    }
}

/// The names that a node wants a certificate for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CertificateNamesKey(pub NodeId);

impl CertificateNamesKey {
    /// Key prefix of all nodes.
    pub(crate) fn all() -> Vec<u8> {
        KeyWriter::system(SystemKind::CertificateNames).prefix()
    }
}

impl RowKey for CertificateNamesKey {
    const TABLE: Table = Table::System;
    type Row = Vec<CertificateName>;

    fn encode(&self) -> KeyBytes {
        KeyWriter::system(SystemKind::CertificateNames).u32(self.0.0).finish()
    }
}

impl ScannedKey for CertificateNamesKey {
    fn decode(bytes: &[u8]) -> Option<CertificateNamesKey> {
        let mut reader = KeyReader::system(bytes, SystemKind::CertificateNames)?;
        let node = NodeId(reader.u32()?);
        reader.end(CertificateNamesKey(node))
    }
}

postcard_records!(
    Totals,
    Collection,
    Rebalance,
    Membership,
    KeyRecord,
    ClusterKeysRow,
    RaftMembers,
    Vec<ChunkAddress>,
    Vec<CertificateName>,
    u16
);
