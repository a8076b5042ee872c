use super::super::{ApplyError, Batch, ConfState, MemoryLog};
use super::*;
use cairn_common::seam::SystemClock;
use cairn_common::wire::command::{Command, CommandOutput};
use futures::FutureExt as _;
use futures::future::{join_all, maybe_done};
use raft::eraftpb::{Entry, HardState};

/// Remembers the ttl of every OpenSession, and forgets what was not flushed when it "crashes".
#[derive(Clone, Default)]
struct Recorder {
    state: Arc<Mutex<Recorded>>,
    /// Nothing is applied while this is locked.
    gate: Arc<tokio::sync::Mutex<()>>,
}

#[derive(Clone, Default)]
struct Recorded {
    applied: (u64, Stamp),
    conf: ConfState,
    seen: Vec<(Stamp, u64)>,
    flushed: Option<Box<Recorded>>,
}

impl Recorder {
    fn new(voters: &[u64]) -> Recorder {
        let recorder = Recorder::default();
        recorder.state.lock().unwrap().conf = ConfState { voters: voters.to_vec(), ..ConfState::default() };
        recorder
    }

    fn seen(&self) -> Vec<u64> {
        self.state.lock().unwrap().seen.iter().map(|(_, ttl)| *ttl).collect()
    }

    fn crashed(&self) -> Recorder {
        let state = self.state.lock().unwrap();
        let begin = Recorded { conf: state.conf.clone(), ..Recorded::default() };
        let flushed = state.flushed.clone().map_or(begin, |flushed| *flushed);
        Recorder { state: Arc::new(Mutex::new(flushed)), ..Recorder::default() }
    }
}

impl StateMachine for Recorder {
    fn applied(&self) -> (u64, Stamp) {
        self.state.lock().unwrap().applied
    }

    fn apply(
        &mut self,
        index: u64,
        _: u64,
        base: Stamp,
        commands: &[Envelope],
    ) -> Result<Vec<CommandResult>, ApplyError> {
        drop(self.gate.blocking_lock());
        let mut state = self.state.lock().unwrap();
        assert_eq!(index, state.applied.0 + 1);
        for (stamp, envelope) in (0..).map(|i| base.next(i)).zip(commands) {
            assert!(stamp > state.applied.1, "stamps grow");
            state.applied.1 = stamp;
            if let Command::OpenSession { ttl_ms, .. } = envelope.command {
                state.seen.push((stamp, ttl_ms));
            }
        }
        state.applied.0 = index;
        Ok(commands.iter().map(|_| Ok(CommandOutput::Nothing)).collect())
    }

    fn conf(&self) -> ConfState {
        self.state.lock().unwrap().conf.clone()
    }

    fn apply_conf(&mut self, index: u64, _: u64, conf: &ConfState) -> Result<(), ApplyError> {
        let mut state = self.state.lock().unwrap();
        assert_eq!(index, state.applied.0 + 1);
        (state.applied.0, state.conf) = (index, conf.clone());
        Ok(())
    }

    fn install(&mut self, _: u64, _: u64) -> Result<(), ApplyError> {
        Err(ApplyError("these never miss so much".to_owned()))
    }

    fn flush(&mut self) -> Result<u64, ApplyError> {
        let mut state = self.state.lock().unwrap();
        let copy = Recorded { flushed: None, ..state.clone() };
        state.flushed = Some(Box::new(copy));
        Ok(state.applied.0)
    }
}

fn command(ttl_ms: u64) -> Envelope {
    let owner = cairn_common::wire::master::Caller::Anonymous;
    Envelope { session: None, command: Command::OpenSession { ttl_ms, owner }, judged: None }
}

fn config(node: u32, run: u64) -> GroupConfig {
    GroupConfig {
        node: NodeId(node),
        run,
        outbox: Arc::new(|_| ()),
        snapshots: None,
        retention: LogRetention::default(),
        fatal: Box::new(|reason| panic!("{reason}")),
    }
}

fn alone(recorder: &Recorder, log: &MemoryLog, run: u64) -> RaftMember {
    RaftMember::start(config(1, run), recorder.clone(), log.clone(), Arc::new(SystemClock::new())).unwrap()
}

/// Proposes until a leader takes it.
async fn propose(group: &RaftMember, ttl_ms: u64) {
    loop {
        match group.propose(command(ttl_ms)).await {
            Ok(outcome) => return assert_eq!(outcome, Ok(CommandOutput::Nothing)),
            Err(GroupError::NotLeader(_) | GroupError::Overloaded) => tokio::task::yield_now().await,
            Err(error) => panic!("{error}"),
        }
    }
}

/// The machine's clock; while it is locked, the Raft thread waits for it.
struct Gated(Mutex<SystemClock>);

impl Clock for Gated {
    fn wall_ms(&self) -> u64 {
        self.0.lock().unwrap().wall_ms()
    }

    fn monotonic(&self) -> std::time::Duration {
        self.0.lock().unwrap().monotonic()
    }

    fn sleep(&self, duration: std::time::Duration) -> futures::future::BoxFuture<'static, ()> {
        self.0.lock().unwrap().sleep(duration)
    }
}

#[tokio::test]
async fn a_member_knows_its_group_before_its_first_tick() {
    let group = alone(&Recorder::new(&[1, 2, 3]), &MemoryLog::default(), 1);
    let mut voters = group.members().conf.voters;
    voters.sort_unstable();
    assert_eq!(voters, [1, 2, 3]);
    group.stop();
}

#[tokio::test]
async fn commands_that_wait_together_share_an_entry_and_keep_their_order() {
    let (recorder, log) = (Recorder::new(&[1]), MemoryLog::default());
    let clock = Arc::new(Gated(Mutex::new(SystemClock::new())));
    let group = RaftMember::start(config(1, 1), recorder.clone(), log, Arc::clone(&clock) as Arc<_>).unwrap();
    propose(&group, 0).await;
    let mut waiting: Vec<_> = (1..=500).map(|n| Box::pin(maybe_done(propose(&group, n)))).collect();
    {
        let _held = clock.0.lock().unwrap();
        // The first poll queues a command.
        for proposal in &mut waiting {
            let _ = proposal.now_or_never();
        }
    }
    join_all(waiting).await;
    assert_eq!(recorder.seen(), (0..=500).collect::<Vec<_>>());
    let status = group.status();
    assert!(status.leading && status.commands == 501, "{status:?}");
    assert!(status.entries < 50, "{} entries for 501 commands", status.entries);
    group.read_barrier().await.unwrap();
    group.stop();
    assert_eq!(group.propose(command(9)).await, Err(GroupError::Stopped));
}

/// A log, and a clock that only its syncs move, by a millisecond each.
#[derive(Clone, Default)]
struct TimedLog {
    log: MemoryLog,
    now_ms: Arc<AtomicU64>,
}

impl Clock for TimedLog {
    fn wall_ms(&self) -> u64 {
        1
    }

    fn monotonic(&self) -> Duration {
        Duration::from_millis(self.now_ms.load(Ordering::SeqCst))
    }

    fn sleep(&self, _: Duration) -> futures::future::BoxFuture<'static, ()> {
        Box::pin(std::future::pending())
    }
}

impl LogStore for TimedLog {
    fn hard_state(&self) -> Result<HardState, LogError> {
        self.log.hard_state()
    }

    fn truncated(&self) -> Result<(u64, u64), LogError> {
        self.log.truncated()
    }

    fn last_index(&self) -> Result<u64, LogError> {
        self.log.last_index()
    }

    fn append(&mut self, entries: &[Entry], hard_state: Option<&HardState>) -> Result<(), LogError> {
        self.now_ms.fetch_add(1, Ordering::SeqCst);
        self.log.append(entries, hard_state)
    }

    fn entries_within(&self, low: u64, high: u64, bytes_max: usize) -> Result<Vec<Entry>, LogError> {
        self.log.entries_within(low, high, bytes_max)
    }

    fn bytes(&self) -> u64 {
        self.log.bytes()
    }

    fn reset(&mut self, index: u64, term: u64) -> Result<(), LogError> {
        self.log.reset(index, term)
    }

    fn compact(&mut self, index: u64, term: u64) -> Result<(), LogError> {
        self.log.compact(index, term)
    }
}

#[tokio::test]
async fn a_command_that_waits_for_others_in_vain_needs_neither_a_tick_nor_a_running_clock() {
    let log = TimedLog { now_ms: Arc::new(AtomicU64::new(3_600_000)), ..TimedLog::default() };
    let group = RaftMember::start(config(1, 1), Recorder::new(&[1]), log.clone(), Arc::new(log.clone())).unwrap();
    propose(&group, 0).await;
    // The next tick is an hour away now.
    log.now_ms.store(0, Ordering::SeqCst);
    // Most rounds end with an entry of several commands.
    let rounds = async {
        for _ in 0..10 {
            join_all((0..20).map(|n| propose(&group, n))).await;
            propose(&group, 20).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(30), rounds).await.unwrap();
    group.stop();
}

#[tokio::test]
async fn what_was_acknowledged_is_applied_again_after_a_crash() {
    let log = MemoryLog::default();
    let mut recorder = Recorder::new(&[1]);
    for run in 1..=4u64 {
        let group = alone(&recorder, &log, run);
        for n in 0..20 {
            propose(&group, run * 100 + n).await;
        }
        if run % 2 == 0 {
            group.flush().await.unwrap();
        }
        for n in 20..25 {
            propose(&group, run * 100 + n).await;
        }
        // The group keeps running, but on a copy of the log and of the state that is never read again.
        let crashed = recorder.crashed();
        assert!(crashed.seen().len() < recorder.seen().len());
        let expected = recorder.seen();
        group.stop();
        recorder = crashed;
        let group = alone(&recorder, &log, run + 100);
        propose(&group, run * 100 + 99).await;
        assert_eq!(recorder.seen()[..expected.len()], expected);
        group.stop();
    }
}

#[tokio::test]
async fn a_log_that_is_older_than_the_state_is_refused() {
    let (recorder, log) = (Recorder::new(&[1]), MemoryLog::default());
    let group = alone(&recorder, &log, 1);
    propose(&group, 1).await;
    group.stop();
    let fresh = MemoryLog::default();
    let error = RaftMember::start(config(1, 2), recorder, fresh, Arc::new(SystemClock::new())).err().unwrap();
    assert!(error.to_string().contains("old copy"), "{error}");
}

#[tokio::test]
async fn applied_entries_are_read_for_as_long_as_the_log_is_kept_for_them() {
    let config = GroupConfig { retention: LogRetention::keeping_from(1), ..config(1, 1) };
    let group =
        RaftMember::start(config, Recorder::new(&[1]), MemoryLog::default(), Arc::new(SystemClock::new())).unwrap();
    propose(&group, 7).await;
    // More than the applier takes between two flushes.
    let owner = cairn_common::wire::master::Caller::Key("k".repeat(500_000));
    let large = Envelope { command: Command::OpenSession { ttl_ms: 0, owner }, ..command(0) };
    for _ in 0..80 {
        group.propose(large.clone()).await.unwrap().unwrap();
    }
    group.flush().await.unwrap();
    let entries = group.read_log(1, 1_200_000).unwrap();
    assert_eq!(entries.iter().map(|entry| entry.index).collect::<Vec<_>>(), [1, 2, 3, 4]);
    assert_eq!(entries[0], AppliedEntry { index: 1, term: 1, data: None });
    assert_eq!(Batch::decode(entries[1].data.as_ref().unwrap()).unwrap().commands, [command(7)]);
    assert_eq!((group.read_log(82, 0).unwrap().len(), group.read_log(83, 0).unwrap().len()), (1, 0));
    group.retain_log(LogRetention { wanted: vec![1, 50], bytes_max: 30 << 20 });
    assert_eq!(group.read_log(49, 0), Err(ReadLogError::Purged { first: 50 }));
    assert_eq!(group.read_log(50, 0).unwrap()[0].index, 50);
    group.stop();
    assert_eq!(group.read_log(50, 0), Err(ReadLogError::Stopped));
}

/// Three members whose messages a task carries.
fn three() -> (Vec<Arc<RaftMember>>, Vec<Recorder>) {
    let recorders: Vec<Recorder> = (0..3).map(|_| Recorder::new(&[1, 2, 3])).collect();
    (connected(&recorders), recorders)
}

fn connected(recorders: &[Recorder]) -> Vec<Arc<RaftMember>> {
    let (sender, mut sent) = mpsc::channel::<Vec<Message>>(1000);
    // A full queue loses messages, as a network may.
    let outbox: Outbox = Arc::new(move |messages| drop(sender.try_send(messages)));
    let start = |(node, recorder): (u32, &Recorder)| {
        let config = GroupConfig { outbox: Arc::clone(&outbox), ..config(node, u64::from(node)) };
        let clock = Arc::new(SystemClock::new());
        Arc::new(RaftMember::start(config, recorder.clone(), MemoryLog::default(), clock).unwrap())
    };
    let groups = Vec::from_iter((1..).zip(recorders).map(start));
    let peers = groups.clone();
    tokio::spawn(async move {
        while let Some(messages) = sent.recv().await {
            for message in messages {
                let _ = peers[message.to as usize - 1].step(message);
            }
        }
    });
    groups
}

async fn leader(groups: &[Arc<RaftMember>]) -> usize {
    loop {
        if let Some(leader) = groups.iter().position(|group| group.status().leading) {
            return leader;
        }
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}

#[tokio::test]
async fn three_members_agree_and_any_of_them_reads_what_was_acknowledged() {
    let (groups, recorders) = three();
    let first = leader(&groups).await;
    for n in 0..50 {
        propose(&groups[first], n).await;
    }
    for (group, recorder) in groups.iter().zip(&recorders) {
        group.read_barrier().await.unwrap();
        assert_eq!(recorder.seen(), (0..50).collect::<Vec<_>>());
    }
    let follower = (first + 1) % 3;
    let refused = groups[follower].propose(command(1)).await;
    assert_eq!(refused, Err(GroupError::NotLeader(Some(NodeId(first as u32 + 1)))));
    // The others continue without the leader, and have all it acknowledged.
    groups[first].stop();
    let rest: Vec<Arc<RaftMember>> =
        groups.iter().enumerate().filter(|(n, _)| *n != first).map(|(_, group)| Arc::clone(group)).collect();
    let second = leader(&rest).await;
    propose(&rest[second], 50).await;
    let survivor = groups.iter().position(|group| Arc::ptr_eq(group, &rest[second])).unwrap();
    assert_eq!(recorders[survivor].seen(), (0..=50).collect::<Vec<_>>());
    rest.iter().for_each(|group| group.stop());
}

#[tokio::test]
async fn the_only_voter_shows_no_older_state_than_its_learner_has_shown() {
    let recorders = [(); 2].map(|()| Recorder::new(&[1]));
    recorders.iter().for_each(|recorder| recorder.state.lock().unwrap().conf.learners = vec![2]);
    let groups = connected(&recorders);
    leader(&groups).await;
    let held = recorders[0].gate.lock().await;
    assert_eq!(groups[0].propose(command(7)).now_or_never(), None);
    while groups[1].read_barrier().await.is_err() || recorders[1].seen() != [7] {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    let mut read = Box::pin(groups[0].read_barrier());
    assert_eq!((&mut read).now_or_never(), None, "it has applied {:?}", recorders[0].seen());
    drop(held);
    assert_eq!((read.await, recorders[0].seen()), (Ok(()), vec![7]));
    groups.iter().for_each(|group| group.stop());
}

#[tokio::test(flavor = "multi_thread")]
async fn many_readers_at_once_are_all_answered_and_after_the_end_all_are_told() {
    let (groups, _) = three();
    leader(&groups).await;
    for group in &groups {
        let read = |group: &Arc<RaftMember>| {
            let group = Arc::clone(group);
            tokio::spawn(async move {
                for _ in 0..50 {
                    group.read_barrier().await.unwrap();
                }
            })
        };
        for reader in (0..32).map(|_| read(group)).collect::<Vec<_>>() {
            reader.await.unwrap();
        }
    }
    for group in &groups {
        group.stop();
        assert_eq!(group.read_barrier().await, Err(GroupError::Stopped));
        assert_eq!(group.read_barrier().await, Err(GroupError::Stopped));
    }
}
