use super::*;
use cairn_common::seam::must_fail_without;
use std::sync::atomic::{AtomicU64, Ordering};

const NOON: u64 = 1_795_000_000_000;
const DECADE: u64 = 10 * 365 * 86_400_000;

/// A machine's clocks, set by hand.
#[derive(Default)]
struct Set {
    wall_ms: AtomicU64,
    passed_ms: AtomicU64,
}

impl Set {
    fn at(wall_ms: u64) -> Arc<Set> {
        Arc::new(Set { wall_ms: AtomicU64::new(wall_ms), passed_ms: AtomicU64::new(0) })
    }

    fn pass(&self, ms: u64) {
        self.wall_ms.fetch_add(ms, Ordering::Relaxed);
        self.passed_ms.fetch_add(ms, Ordering::Relaxed);
    }

    fn jump_to(&self, wall_ms: u64) {
        self.wall_ms.store(wall_ms, Ordering::Relaxed);
    }
}

impl Clock for Set {
    fn wall_ms(&self) -> u64 {
        self.wall_ms.load(Ordering::Relaxed)
    }

    fn monotonic(&self) -> Duration {
        Duration::from_millis(self.passed_ms.load(Ordering::Relaxed))
    }

    fn sleep(&self, _: Duration) -> BoxFuture<'static, ()> {
        Box::pin(std::future::pending())
    }
}

#[test]
fn a_master_that_starts_ten_years_off_goes_by_its_state_and_then_by_the_others() {
    for wrong in [NOON + DECADE, NOON - DECADE] {
        let machine = Set::at(wrong);
        let clock = TrustedClock::new(Arc::clone(&machine) as Arc<_>, Some(NOON - 5000));
        assert!(clock.wall_ms() <= NOON - 5000, "nothing ends before others were heard");
        clock.compare(&[], 2);
        assert!(!clock.is_agreed() && clock.wall_ms() <= NOON - 5000, "one of three decides nothing");
        clock.compare(&[NOON, NOON + 200], 2);
        assert!(clock.is_agreed() && clock.wall_ms().abs_diff(NOON) <= 200, "{}", clock.wall_ms());
        assert!(clock.alarm().is_some());
        machine.pass(1000);
        assert!(clock.wall_ms().abs_diff(NOON + 1000) <= 200);
    }
}

#[test]
fn a_clock_that_jumps_is_followed_only_if_others_agree() {
    let machine = Set::at(NOON);
    let clock = TrustedClock::new(Arc::clone(&machine) as Arc<_>, None);
    machine.jump_to(NOON + DECADE);
    assert_eq!(clock.wall_ms(), NOON);
    clock.compare(&[], 1);
    assert_eq!(clock.wall_ms(), NOON, "alone, it goes by the monotonic clock");
    assert!(clock.alarm().is_some());
    clock.compare(&[NOON + DECADE], 2);
    assert_eq!(clock.wall_ms(), NOON + DECADE);
    assert_eq!(clock.alarm(), None);
}

#[test]
fn a_master_that_believes_its_own_clock_is_noticed() {
    must_fail_without("believe-own-clock", a_master_that_starts_ten_years_off_goes_by_its_state_and_then_by_the_others);
}

#[test]
fn a_clock_that_is_a_little_off_is_the_masters_own_and_of_two_that_differ_the_earlier_counts() {
    let machine = Set::at(NOON + 60_000);
    let clock = TrustedClock::new(Arc::clone(&machine) as Arc<_>, Some(NOON));
    clock.compare(&[NOON], 2);
    assert_eq!((clock.wall_ms(), clock.alarm()), (NOON + 60_000, None));
    assert_eq!(judge(NOON + DECADE, &[NOON], 2), Agreement::Theirs(NOON));
    assert_eq!(judge(NOON, &[NOON + DECADE], 2), Agreement::Own);
}

#[test]
fn the_other_roles_go_by_the_time_of_their_master_once_it_has_overruled_the_machine() {
    let machine = Set::at(NOON);
    let clock = Arc::new(TrustedClock::new(Arc::clone(&machine) as Arc<_>, Some(NOON - DECADE)));
    let corrected = CorrectedClock(Arc::clone(&clock));
    assert_eq!(corrected.wall_ms(), NOON, "the master only waits for the others");
    clock.compare(&[NOON], 2);
    machine.jump_to(NOON + DECADE);
    clock.compare(&[], 1);
    assert_eq!(corrected.wall_ms(), NOON);
}

#[test]
fn a_lone_master_follows_a_jump_of_weeks_after_a_minute_and_one_of_years_never() {
    const WEEK: u64 = 7 * 86_400_000;
    for (to, is_followed) in [(NOON + 3 * WEEK, true), (NOON - 3 * WEEK, true), (NOON + DECADE, false)] {
        let machine = Set::at(NOON);
        let clock = TrustedClock::new(Arc::clone(&machine) as Arc<_>, None);
        machine.jump_to(to);
        for _ in 0..12 {
            clock.compare(&[], 1);
            assert!(clock.alarm().is_some() && clock.wall_ms() - NOON < 60_000);
            machine.pass(5_000);
        }
        clock.compare(&[], 1);
        assert_eq!((clock.wall_ms() == to + 60_000, clock.alarm().is_none()), (is_followed, is_followed));
    }
}

#[test]
fn stamps_that_are_far_ahead_go_on_at_half_speed_until_the_clock_is_near() {
    const HOUR: u64 = 3_600_000;
    let machine = Set::at(NOON);
    let time = Arc::new(TrustedClock::new(Arc::clone(&machine) as Arc<_>, None));
    let stamps = StampClock::new(time, Arc::default());
    assert_eq!(stamps.after(NOON + AHEAD_MAX_MS), NOON);
    let mut newest = stamps.after(NOON + 3 * HOUR);
    for half_hours in 7..10 {
        machine.pass(HOUR);
        newest = stamps.after(newest);
        assert_eq!(newest, NOON + half_hours * HOUR / 2);
    }
    machine.pass(HOUR);
    assert_eq!(stamps.after(newest), NOON + 4 * HOUR);
}
