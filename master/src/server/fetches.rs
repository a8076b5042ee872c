//! The names of switched buckets that changes wait for, and which gateway fetches each.
//!
//! The leader has them in memory only. A refused change is sent again and again, so a new leader learns them anew, and a name that nobody asks
//! for any more is forgotten. Leases save work and nothing depends on them: a version that is fetched twice is stored once.

use cairn_common::name::FilePath;
use cairn_common::wire::switch::{Fetch, FetchProgress};
use std::collections::BTreeMap;
use std::time::Duration;

/// Names at a time. Further ones get their turn when their changes are sent again.
const NAMES_MAX: usize = 20_000;
/// How long a name stays with a gateway that does not mention it.
const LEASE: Duration = Duration::from_secs(5);
/// How long a name is kept after a change has last asked for it, and a silent gateway is counted on.
const KEPT: Duration = Duration::from_secs(10);
/// Characters of a reason that are kept.
const REASON_MAX: usize = 400;

/// See the module. All times are of the monotonic clock.
#[derive(Debug, Default)]
pub(crate) struct Fetches {
    names: BTreeMap<FilePath, Wanted>,
    /// When a gateway last asked for work.
    polled: Option<Duration>,
}

#[derive(Debug)]
struct Wanted {
    id: u64,
    asked: Duration,
    state: FetchState,
}

#[derive(Debug, PartialEq, Eq)]
enum FetchState {
    /// Another gateway may take it from this time on.
    Pending(Duration),
    Fetched,
    Failed(String),
}

impl Fetches {
    /// Whether a gateway asks for work.
    pub(crate) fn has_gateway(&self, now: Duration) -> bool {
        self.polled.is_some_and(|polled| now < polled + KEPT)
    }

    /// Asks for the names of a change. `Ok`: all were fetched for it. Otherwise one that was not, with the reason if that failed. An outcome
    /// is used once: the old store may change, or come back.
    pub(crate) fn ask(
        &mut self,
        paths: &[FilePath],
        now: Duration,
        new_id: impl Fn() -> u64,
    ) -> Result<(), (FilePath, Option<String>)> {
        let (mut pending, mut failed) = (None, None);
        for path in paths {
            let is_known = self.names.get(path).is_some_and(|wanted| now < wanted.asked + KEPT);
            if !is_known {
                self.names.remove(path);
                if self.names.len() < NAMES_MAX {
                    self.names
                        .insert(path.clone(), Wanted { id: new_id(), asked: now, state: FetchState::Pending(now) });
                }
            }
            let state = self.names.get_mut(path).map(|wanted| {
                wanted.asked = now;
                &wanted.state
            });
            match state {
                Some(FetchState::Fetched) => {}
                Some(FetchState::Failed(reason)) => failed = Some((path, reason.clone())),
                Some(FetchState::Pending(_)) | None => pending = Some(path),
            }
        }
        if let (Some(path), None) = (pending, &failed) {
            return Err((path.clone(), None));
        }
        for path in paths {
            self.names.remove(path);
        }
        failed.map_or(Ok(()), |(path, reason)| Err((path.clone(), Some(reason))))
    }

    /// Notes what a gateway says.
    pub(crate) fn note(&mut self, progress: &FetchProgress, now: Duration) {
        self.polled = Some(now);
        for fetch in &progress.running {
            self.advance(fetch, FetchState::Pending(now + LEASE));
        }
        for (fetch, failure) in &progress.ended {
            let failed = |reason: &String| FetchState::Failed(reason.chars().take(REASON_MAX).collect());
            self.advance(fetch, failure.as_ref().map_or(FetchState::Fetched, failed));
        }
    }

    fn advance(&mut self, fetch: &Fetch, state: FetchState) {
        let is_it = |wanted: &&mut Wanted| wanted.id == fetch.id && matches!(wanted.state, FetchState::Pending(_));
        if let Some(wanted) = self.names.get_mut(&fetch.path).filter(is_it) {
            wanted.state = state;
        }
    }

    /// Gives a gateway at most `room` names that no other works on.
    pub(crate) fn take(&mut self, room: usize, now: Duration) -> Vec<Fetch> {
        self.names.retain(|_, wanted| now < wanted.asked + KEPT);
        let is_free = |wanted: &Wanted| matches!(wanted.state, FetchState::Pending(from) if from <= now);
        let lease = |(path, wanted): (&FilePath, &mut Wanted)| {
            wanted.state = FetchState::Pending(now + LEASE);
            Fetch { id: wanted.id, path: path.clone() }
        };
        self.names.iter_mut().filter(|(_, wanted)| is_free(wanted)).take(room).map(lease).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: Duration = Duration::ZERO;

    fn paths(keys: &[&str]) -> Vec<FilePath> {
        keys.iter().map(|key| FilePath::new("one", *key).unwrap()).collect()
    }

    fn end(fetches: &mut Fetches, fetch: &Fetch, failure: Option<&str>) {
        let ended = vec![(fetch.clone(), failure.map(str::to_owned))];
        fetches.note(&FetchProgress { ended, ..FetchProgress::default() }, NOW);
    }

    #[test]
    fn a_change_waits_for_all_of_its_names_and_uses_each_fetch_once() {
        let (mut fetches, both) = (Fetches::default(), paths(&["a", "b"]));
        assert!(fetches.ask(&both, NOW, || 1).is_err());
        let taken = fetches.take(9, NOW);
        end(&mut fetches, &taken[0], None);
        assert_eq!(fetches.ask(&both, NOW, || 2), Err((both[1].clone(), None)));
        end(&mut fetches, &taken[1], None);
        assert_eq!(fetches.ask(&both, NOW, || 2), Ok(()));
        assert!(fetches.ask(&both[..1], NOW, || 2).is_err());
        end(&mut fetches, &taken[0], None);
        assert!(fetches.ask(&both[..1], NOW, || 2).is_err(), "that was the end of an earlier fetch");
    }

    #[test]
    fn a_failure_is_told_once_and_then_tried_again() {
        let (mut fetches, one) = (Fetches::default(), paths(&["a"]));
        assert!(fetches.ask(&one, NOW, || 1).is_err());
        let taken = fetches.take(9, NOW);
        end(&mut fetches, &taken[0], Some("away"));
        assert_eq!(fetches.ask(&one, NOW, || 2), Err((one[0].clone(), Some("away".to_owned()))));
        assert_eq!(fetches.ask(&one, NOW, || 2), Err((one[0].clone(), None)));
    }

    #[test]
    fn the_name_of_a_silent_gateway_goes_to_another_while_a_change_waits() {
        let (mut fetches, second) = (Fetches::default(), Duration::from_secs(1));
        assert!(fetches.ask(&paths(&["a"]), NOW, || 1).is_err());
        let running = fetches.take(9, NOW);
        fetches.note(&FetchProgress { running: running.clone(), ..FetchProgress::default() }, second);
        assert_eq!(fetches.take(9, LEASE), []);
        assert_eq!(fetches.take(9, LEASE + second), running);
        assert_eq!(fetches.take(9, KEPT + LEASE), []);
    }
}
