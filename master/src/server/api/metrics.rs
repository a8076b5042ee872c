//! The cluster's metrics. They are computed on request and cached for a while, so the request rate does not matter.

use crate::query;
use crate::server::MasterServer;
use crate::server::cluster_metrics::{BUCKETS_NAMED, ClusterFacts, render};
use crate::store::MetaView;
use crate::store::key::TotalsKey;
use bytes::Bytes;
use cairn_common::wire::level::LEVEL_OF_0_2_0;
use cairn_common::wire::master::{Call as _, MasterError, MasterReply, call, compress_metrics};
use std::sync::PoisonError;
use std::time::Duration;
use tokio::sync::Mutex;

/// How long they are kept at least.
const KEPT: Duration = Duration::from_secs(5);
/// Making them takes at most one part in so many of the time: with very many buckets they are older.
const TIME_SHARE: u32 = 50;

/// The metrics that were made last, compressed, and until when they will do, on the monotonic clock.
#[derive(Debug, Default)]
pub(crate) struct KeptMetrics(Mutex<Option<(Duration, Bytes)>>);

impl MasterServer {
    /// What is known from heartbeats is known to the leader, so it alone answers.
    pub(super) async fn metrics(&self, takes_compressed: bool) -> Result<MasterReply, MasterError> {
        self.check_leading()?;
        // Concurrent requests wait while they are computed.
        let mut kept = self.metrics.0.lock().await;
        let begun = self.clock.monotonic();
        let compressed = match &*kept {
            Some((until, compressed)) if begun < *until => compressed.clone(),
            _ => {
                let compressed = compress_metrics(&self.make_metrics().await?)?;
                let now = self.clock.monotonic();
                let took = now.saturating_sub(begun);
                *kept = Some((now + KEPT.max(took * TIME_SHARE), compressed.clone()));
                compressed
            }
        };
        let reply = MasterReply::CompressedMetrics(compressed);
        if takes_compressed { Ok(reply) } else { call::Metrics::reply(reply).map(MasterReply::Metrics) }
    }

    async fn make_metrics(&self) -> Result<String, MasterError> {
        let of_rows = |view: &dyn MetaView| {
            let totals = view.row(&TotalsKey)?.unwrap_or_default();
            Ok((totals, query::lost(view)?.len(), query::bucket_sizes(view, BUCKETS_NAMED)?))
        };
        let (totals, lost_chunks, buckets) = self.read_on_pool(of_rows).await?;
        let MasterReply::Masters(masters) = self.masters()? else {
            return Err(MasterError::Bug("the group of masters is no group".to_owned()));
        };
        let (members, silent) = (self.members()?, self.orders()?.down);
        // As `cairn admin status` shows them: one for each unresponsive node as well.
        let alarms = self.alarms().await.len() + silent.len();
        let survival = self.survival().await?;
        let heard = || self.heartbeats.lock().unwrap_or_else(PoisonError::into_inner);
        let heartbeats = heard().iter().map(|(node, (_, heartbeat))| (*node, heartbeat.clone())).collect();
        let mut reports = self.reports.current(&members.membership, self.clock.monotonic());
        // Those of 0.2.0 do not name such disks.
        reports.retain(|_, heard| heard.report.level > LEVEL_OF_0_2_0 && heard.report.unidentified_disks.is_empty());
        Ok(render(&ClusterFacts {
            membership: &members.membership,
            heartbeats: &heartbeats,
            silent: &silent,
            with_all_disks: &Vec::from_iter(reports.into_keys()),
            masters: &masters,
            alarms,
            backup: self.backups.load().as_ref().map(|status| (status.complete_ms, self.backup_alarm().is_none())),
            lost_chunks,
            survival,
            misplaced_chunks: totals.misplaced,
            bucket_count: totals.buckets,
            buckets: &buckets,
        }))
    }
}
