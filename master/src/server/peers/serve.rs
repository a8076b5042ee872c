//! Giving the state away.
//!
//! A snapshot is a consistent picture of the store, walked over once by a thread of its own. Pages are handed out in order; the last
//! one is kept, so that it can be asked for again when its answer was lost. A snapshot that no member requests is dropped.
//! A member may ask for the files of the database in place of its rows.

use super::message::{PeerReply, SnapshotTag};
use crate::query::QueryError;
use crate::raft::{ConfState, SnapshotSource, TakenSnapshot};
use crate::server::stores::Stores;
use crate::store::{Checkpoint, MetaStore as _, RocksStore, StoreError, export};
use cairn_common::ids::NodeId;
use cairn_common::seam::{Clock, Pool, spawn_thread};
use cairn_common::wire;
use cairn_common::wire::master::MasterError;
use std::collections::BTreeMap;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// Bytes of rows, or of a file, in a page.
const PAGE_BYTES: usize = 1 << 20;
/// Snapshots kept at a time.
const KEPT_MAX: usize = 4;
/// A snapshot without a request for this long is dropped: it keeps RocksDB from freeing what was deleted since.
const IDLE: Duration = Duration::from_secs(60);
/// That of a backup may wait this long, unless another is taken.
const ABANDONED: Duration = Duration::from_secs(10 * 60);
/// One that was begun, and not requested for this long, is no longer being fetched.
const STALLED: Duration = Duration::from_secs(10);
/// A member that has all pages asks for the last one this often, until it has checked and synced them.
pub(super) const KEEP_ALIVE: Duration = Duration::from_millis(500);
/// A snapshot younger than this is offered to its member again, if that has not begun to fetch it.
const FRESH: Duration = Duration::from_secs(10);

/// What is given away now.
pub(crate) struct SnapshotServer {
    stores: Arc<Stores>,
    clock: Arc<dyn Clock>,
    /// The Raft thread takes this lock at every tick, so no page is read under it.
    kept: Mutex<BTreeMap<u64, ServedSnapshot>>,
    /// Makes one checkpoint at a time. Its flush may wait for compactions, and no threads are to queue behind that.
    flushing: Pool,
}

struct ServedSnapshot {
    tag: SnapshotTag,
    conf: ConfState,
    made: Duration,
    /// Whom it is for; `None`: a backup.
    member: Option<NodeId>,
    /// How many snapshots that member has begun to fetch in a row, with this one; 0 until it begins.
    attempt: u32,
    asked: Duration,
    /// Locked by the one request that is being answered.
    pages: Arc<Mutex<Receiver<PeerReply>>>,
    /// Number of the next page, and the one before.
    next: u64,
    last: Option<PeerReply>,
}

impl ServedSnapshot {
    /// Whether a request waits for its flush, or for a page.
    fn is_being_answered(&self) -> bool {
        Arc::strong_count(&self.pages) > 1
    }

    /// Whether it was given to its end: all that may still come is its last page being asked for again.
    fn is_given(&self) -> bool {
        matches!(self.last, Some(PeerReply::End { .. }))
    }
}

impl SnapshotServer {
    pub(crate) fn new(stores: Arc<Stores>, clock: Arc<dyn Clock>) -> SnapshotServer {
        SnapshotServer { stores, clock, kept: Mutex::default(), flushing: Pool::new(1) }
    }

    fn kept(&self) -> MutexGuard<'_, BTreeMap<u64, ServedSnapshot>> {
        let mut kept = self.kept.lock().unwrap_or_else(PoisonError::into_inner);
        let now = self.clock.monotonic();
        kept.retain(|_, it| now.saturating_sub(it.asked) < if it.member.is_some() { IDLE } else { ABANDONED });
        kept
    }

    /// A page. Blocks while it is read.
    pub(crate) fn page(&self, id: u64, page: u64) -> PeerReply {
        let Some(pages) = self.kept().get(&id).map(|it| Arc::clone(&it.pages)) else { return PeerReply::Gone };
        let pages = pages.lock().unwrap_or_else(PoisonError::into_inner);
        {
            let mut kept = self.kept();
            let Some(snapshot) = kept.get_mut(&id) else { return PeerReply::Gone };
            snapshot.asked = self.clock.monotonic();
            if page != snapshot.next {
                let is_repeated = snapshot.next.checked_sub(1) == Some(page);
                return snapshot.last.clone().filter(|_| is_repeated).unwrap_or(PeerReply::Gone);
            }
            // A member fetches one at a time, so its unfinished ones have broken off. It may be installing a finished one, which holds only the log.
            if let Some(member) = snapshot.member.filter(|_| page == 0) {
                let is_its = |it: &ServedSnapshot| it.member == Some(member);
                let attempts = kept.values().filter(|it| is_its(it)).map(|it| it.attempt).max().unwrap_or(0);
                kept.retain(|other, it| *other >= id || !is_its(it) || it.is_given());
                kept.entry(id).and_modify(|it| it.attempt = attempts.saturating_add(1));
            }
        }
        let Ok(reply) = pages.recv() else { return PeerReply::Gone };
        if let Some(snapshot) = self.kept().get_mut(&id) {
            snapshot.next += 1;
            snapshot.last = Some(reply.clone());
        }
        reply
    }

    /// How many snapshots a member has begun to fetch in a row, without getting the state.
    pub(crate) fn attempts_of(&self, member: NodeId) -> u32 {
        self.kept().values().filter(|it| it.member == Some(member)).map(|it| it.attempt).max().unwrap_or(0)
    }

    /// Forgets the attempts of a member up to the index that it has `matched`.
    pub(crate) fn note_matched(&self, member: NodeId, matched: u64) {
        let is_passed = |it: &&mut ServedSnapshot| it.member == Some(member) && it.tag.position.index <= matched;
        self.kept().values_mut().filter(is_passed).for_each(|it| it.attempt = 0);
    }

    /// [`SnapshotServer::switch_to_files`] on another thread, after those that were asked for before. If the future is dropped, it may still happen.
    pub(crate) async fn switch_in_turn(self: &Arc<Self>, id: u64) -> bool {
        if let Some(snapshot) = self.kept().get_mut(&id) {
            snapshot.asked = self.clock.monotonic();
        }
        let server = Arc::clone(self);
        self.flushing.run(move || server.switch_to_files(id)).await
    }

    /// Whether the pages of a snapshot, of which none was asked for yet, are now those of files. Otherwise it is as it was. Blocks on the disk.
    pub(super) fn switch_to_files(&self, id: u64) -> bool {
        let unread =
            || self.kept().get(&id).filter(|it| it.member.is_some() && it.next == 0).map(|it| Arc::clone(&it.pages));
        let Some(pages) = unread() else { return false };
        let mut pages = pages.lock().unwrap_or_else(PoisonError::into_inner);
        // A page may have been read until that lock was free.
        if unread().is_none() {
            return false;
        }
        let checkpoint = match self.stores.checkpoint() {
            Ok(checkpoint) => checkpoint,
            Err(error) => {
                tracing::warn!(%error, "the state cannot be given as files; it is given as rows, which takes longer");
                return false;
            }
        };
        let (sender, of_files) = sync_channel(1);
        spawn_thread("give-state", move || give_files(checkpoint, &sender));
        *pages = of_files;
        true
    }

    /// Takes a snapshot for a backup. Fails with [`MasterError::Unavailable`] while there are too many.
    pub(crate) fn begin(&self) -> Result<SnapshotTag, MasterError> {
        let mut kept = self.kept();
        let now = self.clock.monotonic();
        if !make_room(&mut kept, now) {
            return Err(MasterError::Unavailable(format!(
                "{KEPT_MAX} backups or copies of the masters' state are under way. One that was interrupted counts for {} seconds more",
                IDLE.as_secs()
            )));
        }
        let id = next_id(&kept, now);
        let snapshot = self.take(id, None).map_err(QueryError::from)?;
        let tag = snapshot.tag.clone();
        kept.insert(id, snapshot);
        Ok(tag)
    }

    fn take(&self, id: u64, member: Option<NodeId>) -> Result<ServedSnapshot, StoreError> {
        let (sender, pages) = sync_channel(1);
        let (started, begun) = sync_channel(1);
        let store = self.stores.current();
        spawn_thread("give-state", move || give(&store, &started, &sender));
        let (position, conf) = match begun.recv() {
            Ok(begun) => begun?,
            Err(_) => return Err(StoreError::Failed("the snapshot thread ended".to_owned())),
        };
        let now = self.clock.monotonic();
        let (tag, pages) = (SnapshotTag { id, position }, Arc::new(Mutex::new(pages)));
        Ok(ServedSnapshot { tag, conf, made: now, member, attempt: 0, asked: now, pages, next: 0, last: None })
    }
}

/// Drops what is no longer needed, and returns whether another one fits. While a member that was given a snapshot
/// catches up, the log behind it is kept, so those of administrators go first.
fn make_room(kept: &mut BTreeMap<u64, ServedSnapshot>, now: Duration) -> bool {
    kept.retain(|_, snapshot| now.saturating_sub(snapshot.asked) < IDLE);
    if kept.len() >= KEPT_MAX {
        let given = kept.iter().filter(|(_, snapshot)| snapshot.is_given());
        let least = given.min_by_key(|(_, snapshot)| (snapshot.member.is_some(), snapshot.asked)).map(|(id, _)| *id);
        least.and_then(|id| kept.remove(&id));
    }
    kept.len() < KEPT_MAX
}

/// Higher than any before, also than those of an earlier run, as far as time has gone on since.
fn next_id(kept: &BTreeMap<u64, ServedSnapshot>, now: Duration) -> u64 {
    kept.keys().next_back().map_or(1, |last| last + 1).max(now.as_millis() as u64)
}

type FetchStart = Result<(crate::store::Position, ConfState), StoreError>;

/// Walks over the state; ends when the receiver of its pages is gone.
fn give(store: &RocksStore, started: &SyncSender<FetchStart>, pages: &SyncSender<PeerReply>) {
    let view = match store.snapshot() {
        Ok(view) => view,
        Err(error) => {
            let _ = started.send(Err(error));
            return;
        }
    };
    let begun = view.position().and_then(|position| Ok((position, crate::server::machine::conf_in(view.as_ref())?)));
    if started.send(begun).is_err() {
        return;
    }
    let mut digest = [0; 32];
    let walked = export(view.as_ref(), PAGE_BYTES, |rows| {
        digest = rows.digest(&digest);
        send(pages, PeerReply::Page { rows: Arc::new(rows) })
    });
    end(pages, walked.map(|()| digest));
}

fn give_files(checkpoint: Checkpoint, pages: &SyncSender<PeerReply>) {
    let mut digest = [0; 32];
    let walked = checkpoint.export(PAGE_BYTES, |page| {
        digest = page.digest(&digest);
        send(pages, PeerReply::File(page))
    });
    end(pages, walked.map(|()| digest));
}

fn send(pages: &SyncSender<PeerReply>, page: PeerReply) -> Result<(), StoreError> {
    pages.send(page).map_err(|_| StoreError::Failed("the snapshot's receiver is gone".to_owned()))
}

fn end(pages: &SyncSender<PeerReply>, digest: Result<[u8; 32], StoreError>) {
    match digest.and_then(|digest| send(pages, PeerReply::End { digest })) {
        Ok(()) => {}
        Err(error @ StoreError::Damaged(_)) => tracing::error!(%error, "this master's state cannot be copied"),
        Err(error) => match pages.send(PeerReply::Gone) {
            Ok(()) => tracing::warn!(%error, "this master's state cannot be read for a copy"),
            Err(_) => tracing::debug!(%error, "a snapshot was not given to its end"),
        },
    }
}

impl SnapshotSource for SnapshotServer {
    fn take(&self, member: NodeId) -> Option<TakenSnapshot> {
        let now = self.clock.monotonic();
        let mut kept = self.kept();
        let is_unread = |it: &ServedSnapshot| it.member.is_some() && it.next == 0;
        // Offers that members ignore must not use up the room of the others. A member that has caught up, or left, gets no further one.
        kept.retain(|_, it| !is_unread(it) || it.is_being_answered() || now.saturating_sub(it.asked) < STALLED);
        let is_fresh =
            |it: &&ServedSnapshot| it.member == Some(member) && is_unread(it) && now.saturating_sub(it.made) < FRESH;
        let both = |snapshot: &ServedSnapshot| (snapshot.tag.clone(), snapshot.conf.clone());
        let fresh = kept.values().find(is_fresh).map(both);
        let (tag, conf) = match fresh {
            Some(fresh) => fresh,
            None if !make_room(&mut kept, now) => return None,
            None => {
                let id = next_id(&kept, now);
                let snapshot = match SnapshotServer::take(self, id, Some(member)) {
                    Ok(snapshot) => snapshot,
                    Err(error) => {
                        tracing::error!(%error, "cannot take a snapshot of the state");
                        return None;
                    }
                };
                let both = both(&snapshot);
                kept.insert(id, snapshot);
                both
            }
        };
        let data = wire::encode(&tag);
        Some(TakenSnapshot { index: tag.position.index, term: tag.position.term, conf, data })
    }

    fn oldest_in_use(&self) -> Option<u64> {
        let now = self.clock.monotonic();
        let kept = self.kept();
        let in_use = kept.values().filter(|snapshot| now.saturating_sub(snapshot.asked) < IDLE);
        in_use.map(|snapshot| snapshot.tag.position.index).min()
    }

    fn is_read(&self) -> bool {
        let now = self.clock.monotonic();
        let kept = self.kept();
        kept.values().any(|snapshot| {
            let patience = if snapshot.is_given() { KEEP_ALIVE } else { STALLED };
            snapshot.member.is_some() && snapshot.next > 0 && now.saturating_sub(snapshot.asked) < patience
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::{Position, RocksMemory, WriteBatch};
    use cairn_common::seam::RealDisk;
    use futures::future::BoxFuture;
    use std::sync::atomic::{AtomicU64, Ordering::SeqCst};

    fn read_to_the_end(server: &SnapshotServer, id: u64) {
        let end = (0..).map(|page| server.page(id, page)).find(|reply| !matches!(reply, PeerReply::Page { .. }));
        assert!(matches!(end, Some(PeerReply::End { .. })), "{end:?}");
    }

    /// Its monotonic time is set by the test, in seconds.
    #[derive(Default)]
    struct SetClock(AtomicU64);

    impl Clock for SetClock {
        fn wall_ms(&self) -> u64 {
            0
        }

        fn monotonic(&self) -> Duration {
            Duration::from_secs(self.0.load(SeqCst))
        }

        fn sleep(&self, _: Duration) -> BoxFuture<'static, ()> {
            unreachable!("snapshots wait for no time")
        }
    }

    fn server() -> (SnapshotServer, Arc<SetClock>, tempfile::TempDir) {
        let (folder, clock) = (tempfile::tempdir().unwrap(), Arc::new(SetClock::default()));
        let stores = Stores::open(folder.path(), Arc::new(RealDisk), RocksMemory::new(1 << 20, 1 << 20)).unwrap();
        (SnapshotServer::new(Arc::new(stores), Arc::clone(&clock) as Arc<_>), clock, folder)
    }

    fn offer(server: &SnapshotServer, member: u32) -> u64 {
        wire::decode::<SnapshotTag>(&SnapshotSource::take(server, NodeId(member)).unwrap().data).unwrap().id
    }

    #[tokio::test]
    async fn members_that_join_together_each_get_files() {
        let (server, _, _folder) = server();
        let (one, other, server) = (offer(&server, 2), offer(&server, 3), Arc::new(server));
        assert_eq!(offer(&server, 2), one, "an offer is repeated");
        assert_eq!(tokio::join!(server.switch_in_turn(one), server.switch_in_turn(other)), (true, true));
        for (id, page) in [(one, 0), (one, 1), (other, 0), (one, 2), (other, 1)] {
            assert!(matches!(server.page(id, page), PeerReply::File(_)), "page {page} of {id}");
        }
    }

    #[test]
    fn a_member_holds_only_what_it_may_still_use() {
        let (server, clock, _folder) = server();
        let kept = || Vec::from_iter(server.kept().keys().copied());
        let (backup, begun) = (server.begin().unwrap().id, offer(&server, 2));
        assert!(server.switch_to_files(begun));
        server.page(begun, 0);
        let _ignored = offer(&server, 2);
        clock.0.store(STALLED.as_secs(), SeqCst);
        let last = offer(&server, 2);
        assert_eq!(kept(), [backup, begun, last]);
        server.page(last, 0);
        assert_eq!(kept(), [backup, last]);
        let flushing = offer(&server, 2);
        let _request = Arc::clone(&server.kept()[&flushing].pages);
        clock.0.fetch_add(STALLED.as_secs(), SeqCst);
        let next = offer(&server, 2);
        assert_eq!(kept(), [backup, last, flushing, next]);
        server.page(next, 0);
        assert_eq!(kept(), [backup, last, next], "the log stays behind one that was given to its end");
        clock.0.fetch_add(IDLE.as_secs(), SeqCst);
        assert_eq!(kept(), [backup]);
    }

    #[test]
    fn offers_that_other_members_ignore_do_not_hold_up_a_join() {
        let (server, clock, _folder) = server();
        let _ignored = Vec::from_iter((2..).take(KEPT_MAX).map(|member| offer(&server, member)));
        assert!(SnapshotSource::take(&server, NodeId(9)).is_none(), "they may still be asked for");
        clock.0.store(STALLED.as_secs(), SeqCst);
        read_to_the_end(&server, offer(&server, 9));
    }

    #[test]
    fn attempts_are_counted_until_the_member_has_the_state() {
        let (server, _, _folder) = server();
        server.stores.current().write(&WriteBatch::new(), &Position { index: 9, ..Position::default() }).unwrap();
        for attempt in 1..=2 * KEPT_MAX as u32 {
            let id = offer(&server, 2);
            server.note_matched(NodeId(2), 8);
            assert_eq!(server.attempts_of(NodeId(2)), attempt - 1, "an offer is none");
            server.page(id, 0);
            server.page(id, 0);
            assert_eq!(server.attempts_of(NodeId(2)), attempt, "nor is a repeated request");
        }
        assert_eq!(server.attempts_of(NodeId(3)), 0);
        server.note_matched(NodeId(2), 9);
        assert_eq!(server.attempts_of(NodeId(2)), 0);
        server.stores.current().write(&WriteBatch::new(), &Position { index: 20, ..Position::default() }).unwrap();
        server.page(offer(&server, 2), 0);
        assert_eq!(server.attempts_of(NodeId(2)), 1, "it has fallen behind again");
    }

    #[test]
    fn the_raft_thread_does_not_wait_for_a_slow_page() {
        let (server, clock, _folder) = server();
        let (server, (disk, pages), (answer, answered)) = (Arc::new(server), sync_channel(0), sync_channel(1));
        let id = server.begin().unwrap().id;
        server.kept().get_mut(&id).unwrap().pages = Arc::new(Mutex::new(pages));
        clock.0.store(1, SeqCst);
        let (reader, raft) = (Arc::clone(&server), Arc::clone(&server));
        spawn_thread("reader", move || drop(reader.page(id, 0)));
        spawn_thread("raft", move || {
            while raft.kept()[&id].asked.is_zero() {
                std::thread::yield_now();
            }
            answer.send(raft.is_read()).unwrap();
        });
        assert_eq!(answered.recv_timeout(Duration::from_secs(30)), Ok(false));
        disk.send(PeerReply::End { digest: [7; 32] }).unwrap();
        assert!(matches!(server.page(id, 0), PeerReply::End { digest: [7, ..] }), "the repeated request");
        assert!(matches!(server.page(id, u64::MAX), PeerReply::Gone));
    }

    #[test]
    fn a_backup_does_not_hold_up_the_offers_to_members() {
        let (server, _, _folder) = server();
        let is_read_with = |id: u64| {
            server.kept().get_mut(&id).unwrap().next = 1;
            server.is_read()
        };
        assert!(!is_read_with(server.begin().unwrap().id));
        assert!(is_read_with(offer(&server, 2)));
    }

    #[test]
    fn a_member_that_repeats_the_last_page_is_waited_for() {
        let (server, clock, _folder) = server();
        let id = offer(&server, 2);
        read_to_the_end(&server, id);
        assert!(!server.switch_to_files(id), "it was begun as rows");
        clock.0.store(1, SeqCst);
        assert!(!server.is_read());
        assert!(matches!(server.page(id, 0), PeerReply::End { .. }));
        assert!(server.is_read());
    }

    #[test]
    fn an_abandoned_snapshot_is_dropped_at_a_tick() {
        let (server, clock, _folder) = server();
        let id = server.begin().unwrap().id;
        let pages = Arc::downgrade(&server.kept()[&id].pages);
        for (seconds, is_kept) in [(ABANDONED.as_secs() - 1, true), (ABANDONED.as_secs(), false)] {
            clock.0.store(seconds, SeqCst);
            server.is_read();
            assert_eq!(pages.upgrade().is_some(), is_kept);
        }
    }

    #[test]
    fn snapshots_that_were_given_to_their_end_are_in_nobodys_way() {
        let (server, _, _folder) = server();
        for _ in 0..3 * KEPT_MAX {
            read_to_the_end(&server, server.begin().unwrap().id);
        }
        let under_way: Vec<u64> = (0..KEPT_MAX).map(|_| server.begin().unwrap().id).collect();
        assert!(
            matches!(server.begin(), Err(MasterError::Unavailable(_))),
            "one that is under way was dropped for another"
        );
        under_way.into_iter().for_each(|id| read_to_the_end(&server, id));
    }
}
