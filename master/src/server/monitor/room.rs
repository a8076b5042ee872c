//! Reclaims space when it is needed: history uses spare space, and is trimmed when the disks fill up.
//!
//! The oldest history goes first, from the tenant that has written most since space was sufficient: no writer can push out everyone's history.
//! History younger than a floor always stays. Trimmed history takes some minutes to become free; until then it counts as free, so that no more
//! is trimmed than necessary. A new leader does not know of it, and may trim as much again.

use crate::query::{self, HeldByBucket};
use crate::server::MasterServer;
use crate::store::MetaView;
use cairn_common::ids::{Stamp, TenantId};
use cairn_common::limits::{FREE_PERCENT, GIVEN_UP_GRACE_MS, HISTORY_FLOOR_MS};
use cairn_common::wire::command::Command;
use cairn_common::wire::master::MasterError;
use std::cmp::Reverse;
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

/// Pause between two checks while there is enough space.
const PAUSE: Duration = Duration::from_secs(10);
/// How long after its grace period space may take to be free: chunkservers check once a minute, and compact what they have collected.
const COLLECTED_WITHIN: Duration = Duration::from_secs(10 * 60);
/// The same while history is trimmed, one range at a time.
const STEP_PAUSE: Duration = Duration::from_secs(2);

/// When history is trimmed to make space for new files.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RoomPolicy {
    /// Share of the disks that is to be free, in percent; 0: history is never trimmed for space.
    pub free_percent: u8,
    /// History that is younger than this stays.
    pub history_floor: Duration,
}

impl Default for RoomPolicy {
    fn default() -> RoomPolicy {
        RoomPolicy { free_percent: FREE_PERCENT, history_floor: Duration::from_millis(HISTORY_FLOOR_MS) }
    }
}

/// What the leader remembers of it.
#[derive(Debug, Default)]
pub(super) struct RoomKeeper {
    /// What each tenant held when space was last sufficient.
    before: BTreeMap<TenantId, u64>,
    /// Until when what was given up may not be free yet, and how much that is on the disks.
    coming: VecDeque<(Duration, u64)>,
    /// What the disks had collected at the last check.
    collected: u64,
    /// The most that retired forms took lately, in bytes, and until when that may not be free yet.
    retired: (u64, Duration),
    next_look: Duration,
}

/// Bytes by tenant.
fn by_tenant(held: &[HeldByBucket]) -> BTreeMap<TenantId, u64> {
    let mut tenants = BTreeMap::new();
    held.iter().for_each(|bucket| *tenants.entry(bucket.tenant).or_default() += bucket.bytes);
    tenants
}

impl RoomKeeper {
    /// Trims some history, if the disks are too full.
    pub(super) async fn go_on(&mut self, server: &MasterServer) -> Result<(), MasterError> {
        let (now, policy) = (server.clock.monotonic(), server.watch.room);
        if now < self.next_look {
            return Ok(());
        }
        self.next_look = now + PAUSE;
        let Some(room) = server.disk_room()? else { return Ok(()) };
        self.note_collected(room.collected);
        let wanted = room.capacity / 100 * u64::from(policy.free_percent);
        let held = server.read_on_pool(query::held_by_buckets).await?;
        if room.free >= wanted {
            (self.before, self.coming) = (by_tenant(&held), VecDeque::new());
            server.watch.note_room(None);
            return Ok(());
        }
        self.coming.retain(|(until, _)| *until > now);
        let coming: u64 = self.coming.iter().map(|(_, bytes)| bytes).sum();
        let coming = coming + self.retired_lately(server, now).await?;
        let missing = wanted.saturating_sub(room.free.saturating_add(coming));
        let floor_ms = u64::try_from(policy.history_floor.as_millis()).unwrap_or(u64::MAX);
        let floor = server.stamp_now().minus_ms(floor_ms);
        let next = self.next(&held, floor).filter(|_| missing > 0);
        let gives_way = missing == 0 || next.is_some() || !self.coming.is_empty();
        let ahead_ms = server.status().stamp.ms().saturating_sub(server.now_ms());
        let alarm = alarm(100 - room.free_percent(), policy, gives_way, &held);
        server.watch.note_room(Some(alarm + &delay(ahead_ms)));
        let Some(HeldByBucket { bucket, .. }) = next else { return Ok(()) };
        let members = server.members()?;
        let code = members.coding.as_ref().and_then(|coding| coding.code);
        let (stored, plain) = code.map_or((members.membership.replicas.max(1), 1), |code| (code.width(), code.data()));
        let (stored, plain) = (u64::from(stored), u64::from(plain));
        let look = move |view: &dyn MetaView| query::history_to_give_up(view, bucket, floor, missing / stored * plain);
        if let Some((to, bytes)) = server.read_on_pool(look).await? {
            tracing::info!(%bucket, bytes, "the disks are nearly full: history is shortened");
            server.execute(Command::ShortenHistory { bucket, to }).await?;
            let until = now + Duration::from_millis(GIVEN_UP_GRACE_MS) + COLLECTED_WITHIN;
            self.coming.push_back((until, bytes * stored / plain));
            self.next_look = now + STEP_PAUSE;
        }
        Ok(())
    }

    /// A conversion fills the disks for a time, and must not cost history: the forms that it has retired count as free.
    async fn retired_lately(&mut self, server: &MasterServer, now: Duration) -> Result<u64, MasterError> {
        let members = server.members()?;
        let Some(coding) = &members.coding else { return Ok(0) };
        let bytes = server.stored_chunks().await?.status(&members, coding).retired_bytes;
        if bytes >= self.retired.0 || now >= self.retired.1 {
            self.retired = (bytes, now + COLLECTED_WITHIN);
        }
        Ok(self.retired.0)
    }

    /// What has been collected is free, or in use again: it is no longer pending.
    fn note_collected(&mut self, collected: u64) {
        // A node's counter restarts with the node.
        let mut came = collected.saturating_sub(self.collected);
        self.collected = collected;
        for (_, bytes) in &mut self.coming {
            let taken = came.min(*bytes);
            (*bytes, came) = (*bytes - taken, came - taken);
        }
        self.coming.retain(|(_, bytes)| *bytes > 0);
    }

    /// The history to trim next: the oldest of the tenant that has grown most since space was sufficient.
    fn next(&self, held: &[HeldByBucket], floor: Stamp) -> Option<HeldByBucket> {
        let tenants = by_tenant(held);
        // For a leader that never saw enough space, no tenant has grown more than another.
        let before = if self.before.is_empty() { &tenants } else { &self.before };
        let of = |tenants: &BTreeMap<TenantId, u64>, tenant| tenants.get(&tenant).copied().unwrap_or(0);
        let grown = |tenant| of(&tenants, tenant).saturating_sub(of(before, tenant));
        let old = held.iter().filter(|bucket| bucket.oldest.is_some_and(|oldest| oldest <= floor));
        old.min_by_key(|bucket| (Reverse(grown(bucket.tenant)), bucket.oldest)).copied()
    }
}

/// The alarm for disks that are `full` percent full.
fn alarm(full: u64, policy: RoomPolicy, gives_way: bool, held: &[HeldByBucket]) -> String {
    let grace = "Space is free after the grace for readers, which `cairn admin collect set --read-grace` shortens";
    if gives_way {
        format!(
            "the disks are {full} % full: history that is older than `--history-floor` gives way, the oldest first, until {} % are free. Add a \
             disk or a node to keep more",
            policy.free_percent
        )
    } else if held.iter().any(|bucket| bucket.oldest.is_some()) {
        format!(
            "the disks are {full} % full, and the history of deleted files is younger than `--history-floor`: add a disk or a node, or end \
             the history of a bucket with `cairn bucket set BUCKET --history 0s`. `cairn bucket info BUCKET` says how much it keeps. {grace}"
        )
    } else {
        format!(
            "the disks are {full} % full, and there is no history left that may give way: add a disk or a node, or remove files with `cairn rm \
             --now`. {grace}"
        )
    }
}

/// What follows that alarm while the cluster's time is ahead of the clock: whoever sees no space come back would remove more and more.
fn delay(ahead_ms: u64) -> String {
    match ahead_ms / 60_000 {
        0 => String::new(),
        minutes => format!(
            ". The cluster's time is ahead of the clock, as after a restore: what is removed now keeps its space for {} min more",
            minutes + 1
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cairn_common::ids::BucketId;

    fn held(bucket: u64, tenant: u32, bytes: u64, oldest: Option<u64>) -> HeldByBucket {
        HeldByBucket { bucket: BucketId(bucket), tenant: TenantId(tenant), bytes, oldest: oldest.map(Stamp) }
    }

    #[test]
    fn the_alarm_says_how_long_a_time_that_is_ahead_keeps_space() {
        assert!(delay(59_000).is_empty() && delay(16 * 60_000 + 1).ends_with("for 17 min more"));
    }

    #[test]
    fn who_wrote_gives_up_history_before_others_and_then_the_oldest_goes() {
        let mut keeper =
            RoomKeeper { before: [(TenantId(1), 100), (TenantId(2), 100)].into(), ..RoomKeeper::default() };
        let all = [held(1, 1, 100, Some(5)), held(2, 2, 150, Some(9)), held(3, 2, 150, Some(8))];
        let next = |keeper: &RoomKeeper, floor| keeper.next(&all, Stamp(floor)).map(|bucket| bucket.bucket.0);
        assert_eq!(next(&keeper, 100), Some(3), "the second tenant wrote, and this is its oldest");
        assert_eq!(next(&keeper, 7), Some(1), "nothing of the second is old enough");
        assert_eq!(next(&keeper, 4), None);
        keeper.before.clear();
        assert_eq!(next(&keeper, 100), Some(1), "it is not known who wrote");
    }

    #[test]
    fn the_alarm_names_the_command_that_frees_what_is_there() {
        let told = |oldest| alarm(95, RoomPolicy::default(), false, &[held(1, 1, 100, oldest)]);
        assert!(told(Some(5)).contains("--history 0s"), "the files are removed already");
        assert!(told(None).contains("cairn rm --now"));
    }

    #[test]
    fn what_came_back_is_not_waited_for_any_more() {
        let soon = Duration::from_secs(9);
        let mut keeper =
            RoomKeeper { coming: [(soon, 10), (soon, 10)].into(), collected: 100, ..RoomKeeper::default() };
        keeper.note_collected(115);
        assert_eq!(keeper.coming, [(soon, 5)]);
        keeper.note_collected(3);
        assert_eq!(keeper.coming, [(soon, 5)], "a node started");
        keeper.note_collected(8);
        assert!(keeper.coming.is_empty());
    }
}
