//! Orders of events that are too rare to wait for, played out one by one.

use super::disk::lock;
use super::member::Running;
use super::rng::SimRng;
use super::{FAULTY_MS, FaultRates, Simulation};
use cairn_common::ids::NodeId;

const CALM: FaultRates = FaultRates { drop: 0, repeat: 0, delay_ms: 10, crash: 0, cut: 0, change: 0, drift: 0 };

/// A group of one grows to three, and its first member crashes as soon as three vote: it restarts with its log, and must know that
/// it is no longer alone. `Ok`: there were never two leaders, and the three converged.
pub(super) fn lost_when_it_had_just_grown(seed: u64) -> Result<(), String> {
    let mut world = Simulation::begin(SimRng::new(seed), 1, CALM);
    let first = world.until("nobody is elected", |world| world.leader())?;
    world.join();
    world.join();
    world.until("three do not vote", |world| (world.votes(first) == 3 && !world.is_in_change(first)).then_some(()))?;
    world.crash(first);
    world.down_until.insert(first, FAULTY_MS);
    // Where the others do not know yet that the change has ended, none of them can be elected without the first.
    let _ = world.until("nobody else is elected", |world| world.leader().filter(|leader| *leader != first));
    world.down_until.insert(first, world.now_ms);
    world.heal()?;
    world.must_serve()
}

/// Three members of which two must leave. The leader proposes that and is cut off; one of the two is elected, and the change
/// becomes its own. It completes it while commands continue. `Ok`: the group converged on the one that was to stay.
pub(super) fn elected_in_a_change_that_takes_it_out(seed: u64) -> Result<(), String> {
    let mut world = Simulation::begin(SimRng::new(seed), 3, CALM);
    let first = world.until("nobody is elected", |world| world.leader())?;
    for node in world.membership.nodes.values_mut() {
        node.roles.master = node.id == NodeId(first);
    }
    world.until("the change is not asked for", |world| (world.changes > 0).then_some(()))?;
    // Now its entry is under way; the answers to it are lost.
    world.step()?;
    let both_ways = |other: u64| [(other, u64::from(first)), (u64::from(first), other)];
    let directions = (1..=3).flat_map(both_ways);
    world.cut.extend(directions.map(|direction| (direction, FAULTY_MS)));
    let is_second = |leader: &u32| *leader != first;
    let second = world.until("nobody else is elected", |world| world.leader().filter(is_second))?;
    // Its first entry was committed, and with it the change that was under way.
    world.until("the change is not taken on", |world| world.is_in_change(second).then_some(()))?;
    world.cut.clear();
    world.until("the change does not end", |world| (world.leader() != Some(second)).then_some(()))?;
    world.heal()?;
    world.must_serve()?;
    let by = lock(&world.history).writes;
    if world.leader() == Some(first) && by > 0 { Ok(()) } else { Err(world.describe()) }
}

/// A leader and one other of five voters are cut off, and their clocks stand still, so they never notice. `Ok`: while the other three
/// went on, no read was answered from the old state.
pub(super) fn two_of_five_sleep_through_an_election(seed: u64) -> Result<(), String> {
    let mut world = Simulation::begin(SimRng::new(seed), 5, CALM);
    world.membership.voters = 5;
    let first = world.until("nobody is elected", |world| world.leader())?;
    let settled_ms = world.now_ms + 500;
    world.until("time stands still", |world| (world.now_ms >= settled_ms).then_some(()))?;
    let sleepers = [first, first % 5 + 1];
    for sleeper in sleepers {
        world.rates[sleeper as usize] = 0;
        for other in (1..=5).filter(|other| !sleepers.contains(other)) {
            let (one, other) = (u64::from(sleeper), u64::from(other));
            world.cut.extend([((one, other), FAULTY_MS), ((other, one), FAULTY_MS)]);
        }
    }
    world.until("nobody else is elected", |world| world.leader().filter(|leader| *leader != first))?;
    let writes = lock(&world.history).writes;
    world.until("the three do not serve", |world| (lock(&world.history).writes > writes + 200).then_some(()))
}

/// A leader sleeps through an election and a write, and then reaches a follower of its successor. `Ok`: it answered no read from the old state.
pub(super) fn a_leader_wakes_after_an_election(seed: u64) -> Result<(), String> {
    let mut world = Simulation::begin(SimRng::new(seed), 3, CALM);
    let first = world.until("nobody is elected", |world| world.leader())?;
    (0..100).try_for_each(|_| world.step())?;
    world.rates[first as usize] = 0;
    let both_ways = |other: u32| [(u64::from(other), u64::from(first)), (u64::from(first), u64::from(other))];
    world.cut.extend((1..=3).flat_map(both_ways).map(|direction| (direction, FAULTY_MS)));
    (0..300).try_for_each(|_| world.step())?;
    let second = world.leader().filter(|leader| *leader != first).ok_or("nobody else is elected")?;
    world.value += 1;
    let (value, floor) = (world.value, lock(&world.history).begin());
    world.running(second)?.write(value, floor);
    (0..50).try_for_each(|_| world.step())?;
    world.cut.retain(|direction, _| both_ways(second).contains(direction));
    let floor = lock(&world.history).begin();
    world.running(first)?.read(floor);
    (0..50).try_for_each(|_| world.step())
}

/// Three members that have nothing else to do. Messages for `reads` reads, one after the other and between two ticks, at the leader or at
/// another member.
pub(super) fn messages_of_reads(reads: u64, at_leader: bool) -> Result<u64, String> {
    let mut world = Simulation::begin(SimRng::new(0), 3, CALM);
    let leader = world.until("nobody is elected", |world| world.leader())?;
    (0..100).try_for_each(|_| world.step())?;
    world.rates.fill(0);
    (0..10).try_for_each(|_| world.step())?;
    let (reader, sent) = (if at_leader { leader } else { leader % 3 + 1 }, world.sent);
    for _ in 0..reads {
        world.read_at(reader, 100)?;
    }
    Ok(world.sent - sent)
}

/// The member that confirms the reads of a leader crashes. `Ok`: the next read took at most `patience_ms`.
pub(super) fn read_after_a_crash_of_a_follower(follower: u32, patience_ms: u64) -> Result<(), String> {
    let mut world = Simulation::begin(SimRng::new(0), 3, CALM);
    let leader = world.until("nobody is elected", |world| world.leader())?;
    (0..100).try_for_each(|_| world.step())?;
    (0..10).try_for_each(|_| world.read_at(leader, patience_ms))?;
    let victim = (leader + follower - 1) % 3 + 1;
    world.crash(victim);
    world.down_until.insert(victim, FAULTY_MS);
    (0..10).try_for_each(|_| world.read_at(leader, patience_ms))
}

/// The cores of three members are held up, as by a sync. `Ok`: a read at each was answered meanwhile.
pub(super) fn reads_during_syncs() -> Result<(), String> {
    let mut world = Simulation::begin(SimRng::new(0), 3, CALM);
    world.until("nobody is elected", |world| world.leader())?;
    (0..100).try_for_each(|_| world.step())?;
    world.paused_until.extend((1..=3).map(|id| (id, FAULTY_MS)));
    (1..=3).try_for_each(|id| world.read_at(id, 50))
}

/// The core of a leader hangs while it is asked for reads. Milliseconds until another member leads.
pub(super) fn election_after_a_hang(seed: u64) -> Result<u64, String> {
    let mut world = Simulation::begin(SimRng::new(seed), 3, CALM);
    let first = world.until("nobody is elected", |world| world.leader())?;
    (0..100).try_for_each(|_| world.step())?;
    world.paused_until.insert(first, FAULTY_MS);
    let began_ms = world.now_ms;
    world.until("nobody else is elected", |world| world.leader().filter(|leader| *leader != first))?;
    Ok(world.now_ms - began_ms)
}

/// Directions in which nothing comes through, of the leader and two others.
pub(super) type Broken = fn(leader: u64, one: u64, other: u64) -> Vec<(u64, u64)>;

/// Three members that are let alone for so many minutes but for `broken`. Terms that begin in this time.
pub(super) fn terms_in(minutes: u64, seed: u64, broken: Broken) -> Result<u64, String> {
    let mut world = Simulation::begin(SimRng::new(seed), 3, CALM);
    let first = u64::from(world.until("nobody is elected", |world| world.leader())?);
    let others: Vec<u64> = (1..=3).filter(|id| *id != first).collect();
    let end_ms = world.now_ms + minutes * 60_000;
    world.cut.extend(broken(first, others[0], others[1]).into_iter().map(|direction| (direction, end_ms)));
    let before = world.term();
    while world.now_ms < end_ms {
        world.step()?;
    }
    Ok(world.term() - before)
}

impl Simulation {
    /// The highest that any member is in.
    fn term(&self) -> u64 {
        let running = self.members.values().filter_map(|member| member.running.as_ref());
        running.map(|running| running.status().term).max().unwrap_or(0)
    }

    /// Runs, with clients, until `look` finds something.
    fn until<T>(&mut self, or: &str, look: impl Fn(&Simulation) -> Option<T>) -> Result<T, String> {
        while self.now_ms < FAULTY_MS {
            if let Some(seen) = look(self) {
                return Ok(seen);
            }
            self.operate();
            self.step()?;
        }
        Err(format!("{or}: {}", self.describe()))
    }

    /// Runs, without other clients, until a read at this member is answered.
    fn read_at(&mut self, id: u32, patience_ms: u64) -> Result<(), String> {
        let (floor, end_ms) = (lock(&self.history).begin(), self.now_ms + patience_ms);
        let before = lock(&self.history).reads;
        self.running(id)?.read(floor);
        while lock(&self.history).reads == before {
            if self.now_ms >= end_ms {
                return Err(format!("a read has no answer after {patience_ms} ms: {}", self.describe()));
            }
            self.step()?;
        }
        Ok(())
    }

    fn running(&mut self, id: u32) -> Result<&mut Running, String> {
        self.members.get_mut(&id).and_then(|member| member.running.as_mut()).ok_or(format!("n{id} does not run"))
    }

    /// The member that leads, and the latest of several that believe so.
    fn leader(&self) -> Option<u32> {
        let leading = self.members.iter().filter_map(|(id, member)| {
            let status = member.running.as_ref()?.status();
            status.leading.then_some((status.term, *id))
        });
        leading.max().map(|(_, id)| id)
    }

    fn votes(&self, id: u32) -> usize {
        let running = self.members.get(&id).and_then(|member| member.running.as_ref());
        running.map_or(0, |running| running.members().conf.voters.len())
    }

    fn is_in_change(&self, id: u32) -> bool {
        let running = self.members.get(&id).and_then(|member| member.running.as_ref());
        running.is_some_and(|running| !running.members().conf.voters_outgoing.is_empty())
    }
}
