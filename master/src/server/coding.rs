//! The leader's part in coding: how chunks are stored, what keeps them from being converted, and which ones gateways convert next.
//!
//! Its place in the search is soft state: a new leader begins at the first slot, and finds what is left.

use super::MasterServer;
use crate::query::{self, RecodeCursor, StoredChunks, Unconverted};
use crate::state::MembershipIndex;
use cairn_common::coding::{CodeSetting, Coding, FailureDomain};
use cairn_common::ids::{NodeId, Slot};
use cairn_common::limits::{AWAY_AFTER_MS, CHUNK_MAX_BYTES, FETCH_BYTES_PER_SECOND};
use cairn_common::membership::NodeState;
use cairn_common::stripe::Code;
use cairn_common::wire::coding::{CodeStatus, SetCode};
use cairn_common::wire::master::{Caller, MasterError, Survival, VolumeReport};
use std::cell::LazyCell;
use std::sync::PoisonError;
use std::time::Duration;

/// Nothing is converted while less of the disks is free, in percent: the new form is written before the old one can go. It is below the share at
/// which packs are compacted for a tenth of garbage, so that what was converted comes back.
const FREE_PERCENT_MIN: u64 = 7;
/// Pause between two searches through all slots, in which gateways finish what they were given.
const SEARCH_PAUSE: Duration = Duration::from_secs(3);
/// Pause of a search that cannot go on. To find that out takes a look at every disk, and every gateway asks.
const BLOCKED_PAUSE: Duration = Duration::from_millis(500);
/// A gateway that has not asked again for so long is taken to have ended, and to write nothing more.
const CONVERSION_MAX: Duration = Duration::from_secs(60);

/// The search for chunks to convert.
#[derive(Debug, Default)]
pub(crate) struct RecodeSearch {
    /// Where it goes on; `None`: at the first slot.
    cursor: Option<RecodeCursor>,
    /// From when on it may, on the monotonic clock.
    resumes: Duration,
    handed_out: HandedOut,
}

/// Disks that a code needs, and the cluster does not have in service.
struct DiskLack {
    disks: usize,
    reason: String,
}

/// New forms that were handed out and that heartbeats may not show yet: their room must not be given twice.
#[derive(Debug, Default)]
struct HandedOut(Vec<Handout>);

#[derive(Debug)]
struct Handout {
    /// Which gateway is writing them; `None`: it is done.
    writer: Option<Caller>,
    /// When they stop counting, on the monotonic clock.
    ends: Duration,
    bytes: u64,
}

impl HandedOut {
    /// Notes that a gateway asks for work, and so is done with what it had.
    fn finish(&mut self, now: Duration, gateway: &Caller) {
        for handout in self.0.iter_mut().filter(|handout| handout.writer.as_ref() == Some(gateway)) {
            (handout.writer, handout.ends) = (None, now + Duration::from_millis(AWAY_AFTER_MS));
        }
    }

    /// Notes as many of the first forms as begin within `spare` bytes, and returns their number.
    fn take(&mut self, now: Duration, gateway: &Caller, spare: u64, forms: impl Iterator<Item = u64>) -> usize {
        self.0.retain(|handout| now < handout.ends);
        let left = spare.saturating_sub(self.0.iter().map(|handout| handout.bytes).sum());
        let (mut count, mut taken) = (0, 0);
        for bytes in forms {
            if taken >= left {
                break;
            }
            (count, taken) = (count + 1, taken + bytes);
        }
        if count > 0 {
            self.0.push(Handout { writer: Some(gateway.clone()), ends: now + CONVERSION_MAX, bytes: taken });
        }
        count
    }
}

impl MasterServer {
    /// All chunks, by how they are stored. The first call after a start reads all references, unless a node has compared.
    pub(crate) async fn stored_chunks(&self) -> Result<StoredChunks, MasterError> {
        let store = self.stores.current();
        Ok(self.scans.run(move || query::stored_chunks(&*store)).await?)
    }

    /// Whether a node has been through all slots.
    pub(crate) fn has_been_compared(&self) -> bool {
        self.heartbeats
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .values()
            .any(|(_, heard)| heard.upkeep.round_ms > 0)
    }

    /// How chunks are stored, or how that would look just after `what_if`.
    pub(crate) async fn code_status(&self, what_if: Option<SetCode>) -> Result<CodeStatus, MasterError> {
        self.must_lead()?;
        let members = self.members()?;
        let coding = match what_if {
            Some(set) => Coding::set(members.coding.as_deref(), set, &members.membership, self.stamp_now()).into(),
            None => members.coding.clone().unwrap_or_default(),
        };
        let mut status = self.stored_chunks().await?.status(&members, &coding);
        let gateways = gateways(&members);
        status.survival = survival_in_service(&members, &coding);
        status.bytes_per_second = self.conversion_rate()? * gateways as u64;
        status.free_bytes = self.disk_room()?.map(|room| room.free);
        status.waits_for = match status.to_convert.chunks {
            0 => None,
            _ if gateways == 0 => Some("gateways convert chunks, and the cluster has none: start one".to_owned()),
            _ => self
                .conversion_obstacle(&coding)?
                .or_else(|| self.lack_of_room(&coding))
                .or(self.silent_owner(&members)?),
        };
        Ok(status)
    }

    /// Plain bytes a second that one gateway converts at most.
    pub(crate) fn conversion_rate(&self) -> Result<u64, MasterError> {
        let limit = self.read(query::rebalance)?.bytes_per_second;
        Ok(if limit > 0 { limit } else { FETCH_BYTES_PER_SECOND })
    }

    /// Why the chunks of some slots are not converted; in a small cluster, of all.
    fn silent_owner(&self, members: &MembershipIndex) -> Result<Option<String>, MasterError> {
        let in_ring = |node: &NodeId| members.membership.ring().is_some_and(|ring| ring.zone_of(*node).is_some());
        let name = self.orders()?.down.into_iter().find(in_ring).map(|node| self.called(node));
        Ok(name.map(|name| {
            format!("node {name} is silent: start it, or replace it. Any that do not need it are converted meanwhile")
        }))
    }

    /// Why nothing is converted.
    fn conversion_obstacle(&self, coding: &Coding) -> Result<Option<String>, MasterError> {
        let free_percent = self.disk_room()?.map(|room| room.free_percent());
        Ok(if self.read(query::rebalance)?.paused {
            Some("moves are paused: cairn admin rebalance resume".to_owned())
        } else if let Some(lack) = coding.code.and_then(|code| self.lack_of_disks(coding, code)) {
            Some(format!("{}: replace or add a disk", lack.reason))
        } else if free_percent.is_none_or(|free| free < FREE_PERCENT_MIN) {
            Some(match free_percent {
                None => "not every node has reported its free space yet".to_owned(),
                Some(_) => format!(
                    "less than {FREE_PERCENT_MIN} % of the disks are free. It goes on when a disk is added, files are removed, or \
                     retired forms are released, if there are any: `cairn admin collect set --read-grace` brings that forward"
                ),
            })
        } else {
            None
        })
    }

    /// The next chunks for a gateway to convert, and whether there may be more at once.
    pub(crate) async fn next_to_convert(&self, gateway: &Caller) -> Result<(Vec<Unconverted>, bool), MasterError> {
        self.must_lead()?;
        let (members, mut search) = (self.members()?, self.recode_search.lock().await);
        search.handed_out.finish(self.clock.monotonic(), gateway);
        let Some(coding) =
            members.coding.clone().filter(|_| self.clock.monotonic() >= search.resumes && self.has_been_compared())
        else {
            return Ok((Vec::new(), false));
        };
        search.resumes = self.clock.monotonic() + BLOCKED_PAUSE;
        if self.conversion_obstacle(&coding)?.is_some() {
            return Ok((Vec::new(), false));
        }
        let (store, from) = (self.stores.current(), search.cursor.unwrap_or((Slot(0), None)));
        let down = self.orders()?.down.into_iter().collect();
        let (mut chunks, mut next) = self.scans.run(move || query::unconverted(&*store, &members, &down, from)).await?;
        let spare =
            self.disk_room()?.map_or(0, |room| (room.free + 1).saturating_sub(room.capacity / 100 * FREE_PERCENT_MIN));
        let (data, width) = coding.code.map_or((1, 1), |code| (code.data(), code.width()));
        let size = |chunk: &Unconverted| match chunk.wanted_replicas {
            Some(copies) => u64::from(chunk.length) * u64::from(copies),
            None => u64::from(chunk.length) * u64::from(width) / u64::from(data),
        };
        let count = search.handed_out.take(self.clock.monotonic(), gateway, spare, chunks.iter().map(size));
        if count < chunks.len() {
            chunks.truncate(count);
            let Some(last) = chunks.last() else { return Ok((chunks, false)) };
            next = Some((last.address.slot(), Some(last.address)));
        }
        search.cursor = next;
        search.resumes = self.clock.monotonic() + if next.is_some() { Duration::ZERO } else { SEARCH_PAUSE };
        Ok((chunks, next.is_some()))
    }

    /// Why not every fragment of a code has a disk of its own, if that is so.
    fn lack_of_disks(&self, coding: &Coding, code: Code) -> Option<DiskLack> {
        let (width, disks) = (usize::from(code.width()), coding.disks());
        let short = self.node_short_of_disks(coding, code, |_| true);
        let reason = if disks < width {
            format!("stripes of {code} need {width} disks, and the cluster has {disks} in service")
        } else {
            let (node, disks, needed) = short?;
            format!("stripes of {code} need {needed} disks on node {}, which has {disks} in service", self.called(node))
        };
        let failed = short.map_or(0, |(_, disks, needed)| usize::from(needed) - disks);
        Some(DiskLack { disks: width.saturating_sub(disks) + failed, reason })
    }

    /// The node that lacks most disks in service that are `usable`, with how many it has and how many its fragments need. A disk that has failed,
    /// and may come back, still counts in the tables.
    fn node_short_of_disks(
        &self,
        coding: &Coding,
        code: Code,
        usable: fn(&VolumeReport) -> bool,
    ) -> Option<(NodeId, usize, u8)> {
        let table = coding.table(code)?;
        let needed = LazyCell::new(|| table.disks_needed());
        let heartbeats = self.heartbeats.lock().unwrap_or_else(PoisonError::into_inner);
        let short = coding.members.iter().filter_map(|member| {
            let volumes = heartbeats.get(&member.node)?.1.volumes.iter();
            let disks = volumes.filter(|volume| volume.fault.is_none() && usable(volume)).count();
            let needed = *(disks < member.disks.into()).then(|| needed.get(&member.node))??;
            (disks < needed.into()).then_some((member.node, disks, needed))
        });
        short.max_by_key(|(_, disks, needed)| usize::from(*needed) - disks)
    }

    /// Why no stripe that is written finds space, though the cluster has some.
    fn lack_of_room(&self, coding: &Coding) -> Option<String> {
        let (code, has_room) = (coding.code?, |volume: &VolumeReport| volume.free_bytes >= CHUNK_MAX_BYTES.into());
        let (node, disks, needed) = self.node_short_of_disks(coding, code, has_room)?;
        Some(format!(
            "stripes of {code} need {needed} disks on node {}, which has {disks} with free space: add a disk to it, or free one. Files of other \
             programs take space too",
            self.called(node)
        ))
    }

    /// If disks are lacking: how many more may fail at best. Each that lacks has taken a fragment of some stripe.
    pub(crate) fn disks_to_spare(&self) -> Option<u8> {
        let (coding, code) = (self.members().ok()?.coding.clone()?, self.widest_code()?);
        let lacking = self.lack_of_disks(&coding, code)?.disks;
        Some(code.parity().saturating_sub(u8::try_from(lacking).unwrap_or(u8::MAX)))
    }

    /// The widest code that has stripes or is written.
    pub(crate) fn widest_code(&self) -> Option<Code> {
        let written = self.members().ok()?.coding.as_ref()?.code;
        self.read(query::stored_codes).ok()?.into_iter().chain(written).max_by_key(|code| code.width())
    }

    /// An alarm if fragments cannot be restored for want of disks.
    pub(crate) fn disks_alarm(&self) -> Option<String> {
        // A new cluster has its code before its first chunkserver.
        let members = self.members().ok().filter(|members| members.ring().is_some())?;
        let (coding, code) = (members.coding.clone()?, self.widest_code()?);
        let lack = self.lack_of_disks(&coding, code)?.reason;
        let earlier = if coding.code == Some(code) {
            ""
        } else {
            ". It also ends when all of that earlier code are converted and released"
        };
        Some(format!(
            "{lack}. Until a disk is replaced or added, they lack fragments that cannot be restored, and survive less{earlier}"
        ))
    }

    /// Alarms for disks that are enough in number, and yet are full or on the wrong nodes.
    pub(crate) fn placement_alarms(&self) -> Vec<String> {
        let coding = self.members().ok().and_then(|members| members.coding.clone()).unwrap_or_default();
        let Some(table) = coding.written_table().filter(|table| table.is_complete()) else { return Vec::new() };
        let heartbeats = self.heartbeats.lock().unwrap_or_else(PoisonError::into_inner);
        let needed = LazyCell::new(|| table.disks_needed());
        let is_full = |node: &NodeId| {
            heartbeats.get(node).is_some_and(|(_, heard)| {
                let serving = || heard.volumes.iter().filter(|volume| volume.fault.is_none());
                let roomy = serving().filter(|volume| volume.free_bytes >= CHUNK_MAX_BYTES.into()).count();
                heard.upkeep.missing.chunks > 0
                    && roomy < serving().count()
                    && needed.get(node).is_some_and(|needed| roomy < usize::from(*needed))
            })
        };
        let full: Vec<NodeId> = coding.members.iter().map(|member| member.node).filter(is_full).collect();
        drop(heartbeats);
        let of_full = |node| {
            format!(
                "node {} has no space for fragments that it should hold: add a disk to that node",
                self.called(node)
            )
        };
        let mut alarms: Vec<String> = full.into_iter().map(of_full).collect();
        if alarms.is_empty() && self.lack_of_disks(&coding, table.code).is_none() {
            let refused =
                |lack| format!("large files are refused unless other nodes have a disk to spare, since {lack}");
            alarms.extend(self.lack_of_room(&coding).map(refused));
        }
        if coding.setting == CodeSetting::Auto && coding.members.len() >= 3 && coding.quorum < FailureDomain::Node {
            alarms.push(format!(
                "stripes of {} do not survive the loss of a node: add disks to the nodes with the fewest, or convert to a narrower code with \
                 `cairn admin code set auto`",
                table.code
            ));
        }
        alarms
    }
}

fn gateways(members: &MembershipIndex) -> usize {
    members.membership.nodes.values().filter(|node| node.roles.gateway && node.state != NodeState::Removed).count()
}

/// What chunks survive that are written so, on the nodes of the ring.
fn survival_in_service(members: &MembershipIndex, coding: &Coding) -> Survival {
    if let Some(table) = coding.written_table() {
        return table.survival(&coding.members, |_| true).unwrap_or_default();
    }
    let (nodes, zones) = members.membership.ring().map_or((0, 0), |ring| (ring.members.len(), ring.zone_count()));
    let spare = |places: usize| (usize::from(members.membership.replicas).min(places) as u8).saturating_sub(1);
    Survival { nodes: spare(nodes), disks: spare(nodes), zones: spare(zones) }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// How many of eight forms of 4 bytes a gateway gets.
    fn ask(handed: &mut HandedOut, gateway: u8, ms: u64, spare: u64) -> usize {
        let (now, gateway) = (Duration::from_millis(ms), Caller::Node(NodeId(gateway.into())));
        handed.finish(now, &gateway);
        handed.take(now, &gateway, spare, [4; 8].into_iter())
    }

    #[test]
    fn the_room_of_a_slow_gateway_is_not_given_to_another() {
        let (mut handed, late) = (HandedOut::default(), 3 * AWAY_AFTER_MS);
        assert_eq!([ask(&mut handed, 1, 0, 8), ask(&mut handed, 2, late, 8)], [2, 0]);
        assert_eq!([ask(&mut handed, 1, late, 8), ask(&mut handed, 2, late + AWAY_AFTER_MS, 8)], [0, 2]);
        // The second one never asks again.
        assert_eq!(ask(&mut handed, 1, late + AWAY_AFTER_MS + CONVERSION_MAX.as_millis() as u64, 8), 2);
    }

    #[test]
    fn room_is_handed_out_once_until_heartbeats_show_its_use() {
        let mut handed = HandedOut::default();
        let mut take = |ms, spare| ask(&mut handed, 1, ms, spare);
        assert_eq!([take(0, 10), take(1, 10), take(2, 13), take(AWAY_AFTER_MS + 2, 5)], [3, 0, 1, 1]);
        assert_eq!(take(AWAY_AFTER_MS + 3, 1 << 30), 8);
    }
}
