//! What is to be done about a key, from the versions that both sides list. No I/O.
//!
//! An imported version has the size and the ETag of its original, and its time. Only where the old store gives several versions of a key one time, or a
//! later version an earlier one, it is a little later here. So a version is here if there is one with its bytes that is not older.

use super::listing::{StoredKey, StoredVersion};
use cairn_common::import::ImportReport;

/// Versions here that are looked through for one of the old store, from its time on.
const SEARCHED_MAX: usize = 1_000;

/// How a key is here.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyState {
    /// As it is there.
    Same,
    /// Its newest versions are missing.
    Missing,
    /// Its current version is later than all that are there.
    NewerHere,
    /// It is not there.
    OnlyHere,
    /// It is not there, and deleted here.
    Deleted,
}

/// A key on both sides.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Difference {
    /// Which.
    pub key: String,
    /// How it is here.
    pub state: KeyState,
    /// Versions to copy, the oldest first.
    pub missing: Vec<StoredVersion>,
    /// Objects that both sides have, there and here, the oldest first.
    pub(crate) pairs: Vec<(StoredVersion, StoredVersion)>,
    /// Versions that an import has brought and that the old store no longer has, newest first.
    pub(crate) gone: Vec<StoredVersion>,
    /// Versions there that cannot be copied, because later ones are here.
    left_out: u64,
    /// The time of the newest version here, in milliseconds since 1970; 0: there is none.
    pub(crate) newest_here_ms: u64,
    /// Of the newest object there that is not here: the time that it would have here, in milliseconds since 1970.
    pub newest_absent_ms: Option<u64>,
    /// Whether the key was taken to be here alone, before the old store listed it out of order.
    pub(crate) was_only_here: bool,
}

impl Difference {
    /// Both sides have the newest version first. `versions`: whether more than the current ones count.
    pub(crate) fn of(there: StoredKey, mut here: Vec<StoredVersion>, versions: bool, now_ms: u64) -> Difference {
        let StoredKey { key, versions: mut there } = there;
        here.truncate(if versions { usize::MAX } else { 1 });
        there.reverse();
        here.reverse();
        let times = times_here(&there);
        let matches = align(&there, &times, &here, now_ms);
        let is_absent = |index: &usize| {
            !there[*index].is_marker && matches.binary_search_by_key(index, |(there, _)| *there).is_err()
        };
        let newest_absent_ms = (0..there.len()).rfind(is_absent).map(|index| times[index]);
        let is_matched = |index: usize| matches.binary_search_by_key(&index, |(_, here)| *here).is_ok();
        let first_missing = matches.last().map_or(0, |(there, _)| there + 1);
        let own = here.last().filter(|_| !is_matched(here.len() - 1));
        let state = match (there.last(), own) {
            (None, Some(own)) if !own.is_marker => KeyState::OnlyHere,
            (None, _) => KeyState::Deleted,
            (Some(_), None) if first_missing == there.len() => KeyState::Same,
            (Some(_), Some(_)) if first_missing == there.len() => KeyState::NewerHere,
            (Some(newest), Some(own)) if !newest.replaces(own) => KeyState::NewerHere,
            (Some(_), _) => KeyState::Missing,
        };
        let is_gone = |(index, version): &(usize, &StoredVersion)| {
            version.is_imported && !is_matched(*index) && (versions || state == KeyState::OnlyHere)
        };
        let pairs = matches.iter().map(|(at, here_at)| (there[*at].clone(), here[*here_at].clone()));
        Difference {
            key,
            state,
            pairs: pairs.filter(|(there, _)| !there.is_marker).collect(),
            gone: here.iter().enumerate().rev().filter(is_gone).map(|(_, version)| version.clone()).collect(),
            left_out: (first_missing - matches.len()) as u64,
            newest_here_ms: here.last().map_or(0, |newest| newest.modified_ms),
            missing: if state == KeyState::Missing { there.split_off(first_missing) } else { Vec::new() },
            newest_absent_ms,
            was_only_here: false,
        }
    }

    /// Bytes of the versions that are to be copied.
    pub fn missing_bytes(&self) -> u64 {
        self.missing.iter().map(|version| version.size).fold(0, u64::saturating_add)
    }

    /// Whether versions are missing although the current objects do not show it: the newest is a delete marker, or like the one that is here.
    pub fn lacks_hidden_versions(&self) -> bool {
        let is_like_here = |newest: &StoredVersion| self.pairs.last().is_some_and(|(_, here)| newest.is_like(here));
        self.missing.last().is_some_and(|newest| newest.is_marker || is_like_here(newest))
    }

    /// Counts the key.
    pub fn count(&self, report: &mut ImportReport) {
        report.only_here = report.only_here.saturating_sub(self.was_only_here.into());
        report.versions_left_out += self.left_out;
        report.missing_bytes = report.missing_bytes.saturating_add(self.missing_bytes());
        match self.state {
            KeyState::Same => {
                report.same += 1;
                report.same_bytes += self.pairs.iter().map(|(_, here)| here.size).sum::<u64>();
            }
            KeyState::Missing => report.missing += 1,
            KeyState::NewerHere => report.newer_here += 1,
            KeyState::OnlyHere => report.only_here += 1,
            KeyState::Deleted => {}
        }
    }
}

/// The times that versions get if all are copied. They come with the oldest first.
fn times_here(there: &[StoredVersion]) -> Vec<u64> {
    let times = there.iter().scan(0, |last, version| {
        *last = version.modified_ms.max(*last + 1);
        Some(*last)
    });
    times.collect()
}

/// Which version there is which here, as indexes that grow on both sides. Both have the oldest first.
fn align(there: &[StoredVersion], times: &[u64], here: &[StoredVersion], now_ms: u64) -> Vec<(usize, usize)> {
    let (mut matches, mut next) = (Vec::new(), 0);
    for (index, version) in there.iter().enumerate() {
        let first = next + here[next..].partition_point(|copy| !version.is_as_old_as(copy, now_ms));
        let is_copy = |copy: &StoredVersion| {
            let of_its_time = times.binary_search(&copy.modified_ms);
            version.is_like(copy) && !of_its_time.is_ok_and(|other| other > index && there[other].is_like(copy))
        };
        if let Some(found) = here[first..].iter().take(SEARCHED_MAX).position(is_copy) {
            matches.push((index, first + found));
            next = first + found + 1;
        }
    }
    matches
}

#[cfg(test)]
mod tests {
    use super::KeyState::{Deleted, Missing, NewerHere, OnlyHere, Same};
    use super::*;
    use proptest::prelude::{prop, prop_assert_eq, proptest};

    const NOW_MS: u64 = 1_000;

    /// `a@5 x@3`: the newest first, each with its ETag and time. `x` is a delete marker; one with `!` was written here.
    fn versions(text: &str) -> Vec<StoredVersion> {
        let version = |word: &str| {
            let (etag, time) = word.trim_end_matches('!').split_once('@').unwrap();
            let (is_marker, is_imported) = (etag == "x", !word.ends_with('!'));
            StoredVersion {
                id: None,
                etag: etag.to_owned(),
                size: 5,
                modified_ms: time.parse().unwrap(),
                is_marker,
                is_imported,
            }
        };
        text.split_whitespace().map(version).collect()
    }

    fn compare(there: Vec<StoredVersion>, here: Vec<StoredVersion>, all: bool) -> Difference {
        Difference::of(StoredKey { key: "k".to_owned(), versions: there }, here, all, NOW_MS)
    }

    #[test]
    fn an_object_is_copied_unless_it_is_the_same_or_was_written_here() {
        for (there, here, state, gone, why) in [
            ("a@9", "", Missing, 0, "it is new"),
            ("a@9", "a@9", Same, 0, "it was copied"),
            ("a@9", "a@50!", Same, 0, "another program has copied it"),
            ("a@10", "a@9", Missing, 0, "it may have other metadata"),
            ("a@5000", "a@900", Same, 0, "the clock of the old store is ahead"),
            ("b@9", "a@9", Missing, 0, "it was written again within a tick of the clock"),
            ("b-2@5", "a-2@9", Missing, 0, "uploads of parts have the time at which they began"),
            ("b@9", "a@10!", NewerHere, 0, "it was written here"),
            ("b@11", "a@10!", Missing, 0, "it was written there after that"),
            ("a@9", "x@10! a@9", NewerHere, 0, "it was deleted here"),
            ("", "a@9", OnlyHere, 1, "it was deleted there"),
            ("", "a@9!", OnlyHere, 0, "it never was there"),
            ("", "x@10 a@9", Deleted, 0, "it was deleted on both sides"),
        ] {
            let found = compare(versions(there), versions(here), false);
            assert_eq!((found.state, found.gone.len()), (state, gone), "{why}");
        }
    }

    #[test]
    fn versions_are_copied_from_the_oldest_on() {
        for (there, here, state, missing, gone, left_out) in [
            ("c@3 b@2 a@1", "", Missing, 3, 0, 0),
            ("c@3 b@2 a@1", "a@1", Missing, 2, 0, 0),
            ("a@3 x@2 a@1", "x@2 a@1", Missing, 1, 0, 0),
            ("a@1 a@1 a@1", "a@2 a@1", Missing, 1, 0, 0),
            // Versions were removed there: the oldest, one in the middle, the newest, all.
            ("a@3", "a@1", Missing, 1, 1, 0),
            ("d@4 c@3 a@1", "c@3 b@2 a@1", Missing, 1, 1, 0),
            ("a@1", "x@2 a@1", NewerHere, 0, 1, 0),
            ("", "x@2 a@1", Deleted, 0, 2, 0),
            // The oldest were removed here, or never copied.
            ("a@3 b@2 a@1", "a@3", Same, 0, 0, 2),
            ("b@2 a@1", "own@900! a@1", NewerHere, 0, 0, 0),
        ] {
            let found = compare(versions(there), versions(here), true);
            let found = (found.state, found.missing.len(), found.gone.len(), found.left_out);
            assert_eq!(found, (state, missing, gone, left_out), "{there} | {here}");
        }
    }

    #[test]
    fn the_newest_object_that_is_not_here_is_found_wherever_it_stands() {
        for (there, here, absent_ms) in [
            ("b@2 a@1", "own@900! b@2 a@1", None),
            ("x@3 a@1", "own@900! a@1", None),
            ("b@2 a@1", "own@900! a@1", Some(2)),
            ("b@2 a@1", "b@2", Some(1)),
            // Uploads of parts have the time at which they began.
            ("b-2@3 a@5", "own@900! a@5", Some(6)),
        ] {
            assert_eq!(compare(versions(there), versions(here), true).newest_absent_ms, absent_ms, "{there} | {here}");
        }
    }

    proptest! {
        #[test]
        fn a_copy_goes_on_where_it_was_whatever_times_the_old_store_has(
            all in prop::collection::vec(("[abx]", 1..6_u64), 1..10),
        ) {
            let there: Vec<_> = all.iter().flat_map(|(etag, time)| versions(&format!("{etag}@{time}"))).collect();
            let mut here = Vec::new();
            for left in (1..=there.len()).rev() {
                let found = compare(there.clone(), here.clone(), true);
                prop_assert_eq!((found.missing.len(), found.gone.len(), found.left_out), (left, 0, 0));
                let next = &found.missing[0];
                here.insert(0, StoredVersion { modified_ms: next.time_here(found.newest_here_ms, NOW_MS), ..next.clone() });
            }
            prop_assert_eq!(compare(there, here, true).state, Same);
        }
    }
}
