//! The extensible successors of the heartbeat and the status. What a node or an administrator is to learn in future is a field here.

use super::{Status, Survival, Usage};
use crate::ids::{NodeId, Stamp, VolumeId};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// What every node, whatever its roles, tells the leader every few seconds.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct NodeReport {
    /// The version of its program.
    pub version: String,
    /// The highest feature level that it knows.
    pub level: u16,
    /// For how long it has run, in milliseconds.
    pub up_ms: u64,
    /// What its machine's clock says, in milliseconds since 1970.
    #[serde(default)]
    pub clock_ms: Option<u64>,
    /// The file system of its master, if it runs one.
    #[serde(default)]
    pub master_disk: Option<MasterDisk>,
    /// Disks of its list that it started without, and that its heartbeats cannot name.
    #[serde(default)]
    pub unidentified_disks: Vec<UnidentifiedDisk>,
    /// Its draining disks, each with how many of its replicas are quarantined.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub quarantined: Vec<(VolumeId, u64)>,
    /// Whether two of its disks in service are on one file system.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub shares_file_system: bool,
    /// Services outside the cluster that it cannot use, such as Vault. Each is an alarm's text, which does not name the node.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub outages: Vec<String>,
    /// What its gateway has served since it started, if it runs one. The leader adds it to its figures, and does not pass it on.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub traffic: Option<crate::wire::figures::Traffic>,
}

/// The file system that has a master's log and state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MasterDisk {
    /// Its size.
    pub total_bytes: u64,
    /// What is free.
    pub free_bytes: u64,
    /// The master has given up its reserve, and takes nothing new while it leads.
    pub is_full: bool,
    /// It has not taken a write for seconds.
    #[serde(default)]
    pub is_stalled: bool,
}

/// A disk that is out of service, and of which it is not known which volume it has.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnidentifiedDisk {
    /// Its directory.
    pub path: String,
    /// Why, for operators.
    pub reason: String,
}

impl NodeReport {
    /// That of a program of this version and feature level, which has run for `up_ms`.
    pub fn new(version: &str, level: u16, up_ms: u64) -> NodeReport {
        let version = version.to_owned();
        NodeReport {
            version,
            level,
            up_ms,
            clock_ms: None,
            master_disk: None,
            unidentified_disks: Vec::new(),
            quarantined: Vec::new(),
            shares_file_system: false,
            outages: Vec::new(),
            traffic: None,
        }
    }
}

/// What the leader knows of the cluster beyond a [`Status`]. Masters of 0.2.0 and earlier leave it empty.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct StatusDetails {
    /// The last report of each node's current run, if it is recent.
    pub reports: BTreeMap<NodeId, NodeReport>,
    /// The nodes of the ring that have not confirmed lately that they hold all their replicas.
    pub unconfirmed: Vec<NodeId>,
    /// The voters that the leader has not heard lately, or that lack much of its log.
    pub voters_behind: Vec<NodeId>,
    /// What the cluster survives; `None`: that is not known.
    pub survival: Option<Survival>,
    /// What of the status's usage is in the bucket of the masters' backups; `None`: there is no such bucket.
    pub backup_usage: Option<Usage>,
    /// How the automatic backups are.
    pub backup: BackupState,
    /// Where the heartbeats go on, if the status has not all of them.
    pub more_heartbeats: NodeCursor,
    /// How chunks are stored; `None`: the cluster never had a code.
    pub code: Option<crate::wire::coding::CodeStatus>,
    /// Where the cluster has too few disks for its code, so that fragments cannot be restored: how many more may fail at best.
    pub disks_to_spare: Option<u8>,
}

/// A place in a list with a row for each node, which is ordered by id.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct NodeCursor {
    /// The node before it. `None`: in a request the start, in a reply the end.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub after: Option<NodeId>,
}

/// Whether the automatic backups have today's nodes, disks and keys.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum BackupState {
    /// They are switched off, or the leader does not say.
    #[default]
    Off,
    /// A backup that has them was read back; or there are no files to lose yet.
    Current,
    /// One is being made or read back.
    Pending,
    /// The last attempt has failed.
    Failing,
}

/// The whole status of a cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterStatus {
    /// What every release reports.
    pub status: Status,
    /// The rest.
    pub details: StatusDetails,
}

/// What time it is to the masters.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterTime {
    /// By their clocks, in milliseconds since 1970.
    pub now_ms: u64,
    /// The stamp of the newest command. It is later after a restore, or after a start with a wrong clock.
    pub newest: Stamp,
}
