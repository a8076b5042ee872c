//! Which disks have the journal and the shares of the key, as disks fail, come and go.

use super::copy::{self, DiskAccess, check_mounted};
use super::shares::KeyShare;
use super::{JournalDisk, files};
use crate::server::{MasterServer, periodic};
use cairn_common::ids::VolumeId;
use cairn_common::seam::Pool;
use futures::future::join_all;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::task::{AbortHandle, JoinSet};

/// Pause between two looks.
const PAUSE: Duration = Duration::from_millis(100);
/// How long a disk that has failed a write is left alone.
const RETRY: Duration = Duration::from_secs(5);
/// A copy that stays behind another for so long is given up: answers wait for it.
const LAG_MAX: Duration = Duration::from_secs(2);
/// How long the keeper waits for a disk.
const DISK_PATIENCE: Duration = Duration::from_secs(4);

#[derive(Default)]
struct Keeper {
    tasks: JoinSet<(VolumeId, String)>,
    copies: BTreeMap<VolumeId, AbortHandle>,
    /// Copies that are behind another: at which index, and since when on the monotonic clock.
    lagging: BTreeMap<VolumeId, (u64, Duration)>,
    pools: BTreeMap<VolumeId, Pool>,
    /// Why a disk failed, and until when on the monotonic clock it is left alone.
    failed: BTreeMap<VolumeId, (String, Duration)>,
    /// The disks that have a share, and the keys in it.
    dealt: (Vec<VolumeId>, Vec<[u8; 32]>),
    /// Disks that are known to have no file of the journal; `true`: and no share.
    cleared: BTreeSet<(VolumeId, bool)>,
}

/// Runs until the master stops.
pub(crate) async fn run(server: Weak<MasterServer>) {
    let (mut keeper, mut pause) = (Keeper::default(), PAUSE);
    while let Some(server) = periodic::next_tick(&server, pause).await {
        let Some(disks) = server.journal.disks.get().map(|list| list()) else { continue };
        pause = if server.has_journal() { PAUSE } else { 5 * PAUSE };
        keeper.look(&server, disks).await;
    }
}

impl Keeper {
    async fn look(&mut self, server: &Arc<MasterServer>, mut disks: Vec<JournalDisk>) {
        let (journal, now, wanted) = (&server.journal, server.clock.monotonic(), server.journal_copies());
        while let Some(ended) = self.tasks.try_join_next() {
            if let Ok((volume, reason)) = ended {
                self.copies.remove(&volume);
                self.fail(server, volume, reason);
            }
        }
        self.failed.retain(|volume, (_, until)| now < *until && disks.iter().any(|disk| disk.volume == *volume));
        self.give_up_lagging(server);
        if wanted == 0 {
            self.choose(server, &[]);
            self.publish(server, Some("it is being started".to_owned()), None);
            // Before that, a master does not know whether it is alone.
            if server.status().leading || !server.other_voters().is_empty() {
                self.dealt = Default::default();
                self.clear(server, &disks, true).await;
            }
            return;
        }
        if server.backup_end().is_none() {
            self.choose(server, &[]);
            let failure = server.backup_failure().map(|failure| format!(", and fails: {failure}")).unwrap_or_default();
            return self.publish(
                server,
                Some(format!("the automatic backup that it continues is being made{failure}")),
                None,
            );
        }
        // Last those that may be lost together with the data directory, and no change without a reason.
        disks.sort_by_key(|disk| (disk.device == journal.device, !self.copies.contains_key(&disk.volume), disk.volume));
        let (leaving, mut staying): (Vec<_>, Vec<_>) = disks.into_iter().partition(|disk| disk.is_draining);
        self.deal(server, &staying).await;
        let flaw = staying.iter().find_map(|disk| {
            let (reason, _) = self.failed.get(&disk.volume)?;
            Some(format!(
                "{} cannot keep the master's journal or its share of the cluster key: {reason}",
                disk.path.display()
            ))
        });
        staying.retain(|disk| !self.failed.contains_key(&disk.volume));
        let (chosen, others) = staying.split_at(wanted.min(staying.len()));
        self.choose(server, chosen);
        let working = journal.state.borrow().copies.len();
        let obstacle = match &flaw {
            _ if working > 0 => None,
            Some(flaw) => Some(flaw.clone()),
            None if chosen.is_empty() => Some("none of them is in service".to_owned()),
            None => Some("it is being started".to_owned()),
        };
        self.publish(server, obstacle, flaw);
        if working > 0 && working == chosen.len() {
            self.clear(server, others, false).await;
            if self.dealt.0.len() >= 2 && leaving.iter().all(|disk| !self.dealt.0.contains(&disk.volume)) {
                self.clear(server, &leaving, true).await;
            }
        }
    }

    fn give_up_lagging(&mut self, server: &MasterServer) {
        let (copies, now) = (server.journal.state.borrow().copies.clone(), server.clock.monotonic());
        let newest = copies.values().copied().max().unwrap_or(0);
        self.lagging.retain(|volume, (index, _)| copies.get(volume) == Some(index));
        for (volume, index) in copies.into_iter().filter(|(_, index)| *index < newest) {
            if now >= self.lagging.entry(volume).or_insert((index, now)).1 + LAG_MAX {
                self.copies.remove(&volume).inspect(|task| task.abort());
                server.journal.state.send_modify(|state| _ = state.copies.remove(&volume));
                self.fail(server, volume, format!("it takes more than {} s for a write", LAG_MAX.as_secs()));
            }
        }
    }

    fn access(&mut self, server: &MasterServer, disk: &JournalDisk) -> DiskAccess {
        let pool = self.pools.entry(disk.volume).or_insert_with(|| Pool::new(1)).clone();
        DiskAccess { disk: Arc::clone(&disk.disk), root: disk.path.clone(), pool, clock: Arc::clone(&server.clock) }
    }

    fn fail(&mut self, server: &MasterServer, volume: VolumeId, reason: String) {
        tracing::warn!(%volume, reason, "a disk cannot keep the journal or its share of the cluster key");
        self.failed.insert(volume, (reason, server.clock.monotonic() + RETRY));
    }

    /// Has copies on these disks, and on no others.
    fn choose(&mut self, server: &Arc<MasterServer>, chosen: &[JournalDisk]) {
        let is_chosen = |volume: &VolumeId| chosen.iter().any(|disk| disk.volume == *volume);
        self.copies.extract_if(.., |volume, _| !is_chosen(volume)).for_each(|(_, task)| task.abort());
        server.journal.state.send_if_modified(|state| {
            state.copies.extract_if(.., |volume, _| !self.copies.contains_key(volume)).count() > 0
        });
        for disk in chosen {
            if !self.copies.contains_key(&disk.volume) {
                let (volume, access) = (disk.volume, self.access(server, disk));
                let copy = copy::run(Arc::downgrade(server), Arc::clone(&server.journal), disk.clone(), access);
                let task = self.tasks.spawn(async move {
                    let Err(reason) = copy.await;
                    (volume, reason)
                });
                self.copies.insert(volume, task);
                self.cleared.retain(|(cleared, _)| *cleared != volume);
            }
        }
    }

    fn publish(&self, server: &MasterServer, obstacle: Option<String>, flaw: Option<String>) {
        let (now, is_off) = (server.clock.monotonic(), !server.has_journal());
        server.journal.state.send_if_modified(|state| {
            let since = state.obstacle.as_ref().filter(|_| !state.is_off).map_or(now, |(_, since)| *since);
            let has_changed = (state.obstacle.is_some(), state.is_off) != (obstacle.is_some(), is_off);
            (state.obstacle, state.flaw, state.is_off) = (obstacle.map(|reason| (reason, since)), flaw, is_off);
            has_changed
        });
    }

    /// Gives the disks new shares if they or the keys have changed. A single disk keeps the share that it has: another may come back.
    async fn deal(&mut self, server: &MasterServer, disks: &[JournalDisk]) {
        let (present, next) = server.keyring.cluster_keys();
        let mut keys = Vec::from_iter([present].into_iter().chain(next));
        if !server.is_backup_of_today() {
            // The newest backup may be sealed under one of them.
            keys.extend(Vec::from_iter(self.dealt.1.iter().filter(|key| !keys.contains(key)).copied()));
        }
        let mut disks = Vec::from_iter(disks.iter().filter(|disk| !self.failed.contains_key(&disk.volume)));
        disks.sort_by_key(|disk| disk.volume);
        if disks.len() < 2 || (self.dealt.1 == keys && disks.iter().map(|disk| &disk.volume).eq(&self.dealt.0)) {
            return;
        }
        let accesses = Vec::from_iter(disks.iter().map(|disk| (disk.volume, self.access(server, disk))));
        let read = join_all(accesses.iter().map(|(_, access)| {
            access.run(DISK_PATIENCE, |disk, root| check_mounted(disk, root).and_then(|()| KeyShare::read(disk, root)))
        }));
        let (mut readable, mut before) = (Vec::new(), Vec::new());
        for ((volume, access), share) in accesses.iter().zip(read.await) {
            match share {
                Ok(share) => {
                    readable.push((*volume, access));
                    before.push(share);
                }
                Err(reason) => self.fail(server, *volume, reason),
            }
        }
        if readable.len() < 2 {
            return;
        }
        let shares = KeyShare::deal(&keys, &before, server.random.as_ref());
        let write = readable.iter().zip(shares);
        let written = join_all(
            write.map(|((_, access), share)| access.run(DISK_PATIENCE, move |disk, root| share.write(disk, root))),
        )
        .await;
        self.dealt = (Vec::new(), keys);
        for ((volume, _), written) in readable.into_iter().zip(written) {
            self.cleared.remove(&(volume, true));
            match written {
                Ok(()) => self.dealt.0.push(volume),
                Err(reason) => self.fail(server, volume, reason),
            }
        }
    }

    /// Removes the journal from these disks, and `with_share` their share.
    async fn clear(&mut self, server: &MasterServer, disks: &[JournalDisk], with_share: bool) {
        for disk in disks {
            if self.cleared.contains(&(disk.volume, with_share)) || self.failed.contains_key(&disk.volume) {
                continue;
            }
            let access = self.access(server, disk);
            let clear = access.run(DISK_PATIENCE, move |disk, root| {
                files::remove_before(disk, root, u64::MAX)?;
                if with_share { KeyShare::remove(disk, root) } else { Ok(()) }
            });
            match clear.await {
                Ok(()) => _ = self.cleared.insert((disk.volume, with_share)),
                Err(reason) => self.fail(server, disk.volume, reason),
            }
        }
    }
}
