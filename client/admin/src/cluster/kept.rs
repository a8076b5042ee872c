//! What takes space besides files: why it is kept, and until when.

use crate::moment;
use cairn_common::wire::master::ClusterStatus;
use schemars::JsonSchema;
use serde::Serialize;

/// Something that takes space besides files.
#[derive(Clone, Debug, Serialize, JsonSchema)]
#[schemars(inline)]
pub struct KeptRecord {
    /// `versions`, `history`, `readers`, `conversion`, `backup` or `collection`.
    pub kept: &'static str,
    /// Its bytes, counting one replica of each, but all replicas for `conversion` and `collection`; `null`: not counted.
    pub bytes: Option<u64>,
    /// Until when.
    pub until: String,
    /// Why.
    pub why: String,
}

impl KeptRecord {
    /// All there is.
    pub(crate) fn all(ClusterStatus { status, details }: &ClusterStatus) -> Vec<KeptRecord> {
        let (usage, (paused, _, grace_ms)) = (&status.usage, status.collect);
        let unreferenced = status.heartbeats.values().map(|(_, heartbeat)| heartbeat.upkeep.unreferenced.bytes).sum();
        let record = |kept, bytes, until: &str, why: &str| KeptRecord {
            kept,
            bytes,
            until: until.to_owned(),
            why: why.to_owned(),
        };
        let mut all = Vec::new();
        if usage.version_bytes > 0 {
            let (until, why) = ("they are deleted, or a lifecycle ends them", "noncurrent versions");
            all.push(record("versions", Some(usage.version_bytes), until, why));
        }
        if usage.past_bytes > 0 {
            let until = "the history of their bucket has ended (`cairn bucket info`), or the disks are nearly full";
            all.push(record("history", Some(usage.past_bytes), until, "deleted and replaced files, and snapshots"));
        }
        if status.releasing > 0 {
            let until = format!("{} s after they left the history, and no backup needs them", grace_ms / 1000);
            let why = format!(
                "{} files that a client may still read (`cairn admin collect set --read-grace`)",
                status.releasing
            );
            all.push(record("readers", None, &until, &why));
        }
        if let Some(code) = details.code.as_ref().filter(|code| code.retired_bytes > 0) {
            let until =
                format!("{} s after they were converted, and no backup from before that is kept", grace_ms / 1000);
            all.push(record("conversion", Some(code.retired_bytes), &until, "chunks in the form that they had before"));
        }
        for hold in &status.holds {
            all.push(record("backup", None, &moment(hold.until.ms()), &hold.purpose));
        }
        if unreferenced > 0 {
            let until = if paused { "`cairn admin collect resume`" } else { "the next round of collection" };
            all.push(record("collection", Some(unreferenced), until, "chunks that are no longer referenced"));
        }
        all
    }
}
