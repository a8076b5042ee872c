//! Which change an undo takes back: the last one that was not taken back already.

use crate::client::Client;
use crate::error::Error;
use cairn_common::bucket::covers;
use cairn_common::ids::Stamp;
use cairn_common::limits::LIST_MAX_KEYS;
use cairn_common::name::BucketName;
use std::collections::BTreeMap;

impl Client {
    /// The last change of the file `name`, or of one below it, that was not taken back: its stamp, and the keys there that it changed. `""` is the
    /// whole bucket. `None`: the history has no such change.
    pub async fn last_change(&self, bucket: &BucketName, name: &str) -> Result<Option<(Stamp, Vec<String>)>, Error> {
        let (mut seen, mut before) = (EffectiveChanges::default(), None);
        loop {
            let page = self.undo_history(bucket, name, before, LIST_MAX_KEYS).await?;
            for (change, back_to) in page.changes {
                if covers(name, change.key.as_str()) && seen.add(change.key.as_str(), change.stamp, back_to) {
                    return Ok(seen.last);
                }
            }
            before = page.next;
            if before.is_none() {
                return Ok(seen.last);
            }
        }
    }
}

/// Walks changes newest first, skipping undone changes and their undos.
#[derive(Default)]
struct EffectiveChanges {
    /// Files restored to a point in time: their changes since then do not count.
    back_to: BTreeMap<String, Stamp>,
    /// The last change that counts, with all of its files that were seen.
    last: Option<(Stamp, Vec<String>)>,
}

impl EffectiveChanges {
    /// Looks at the next older change of a file; `true`: the last one that counts is known with all of its files.
    fn add(&mut self, key: &str, stamp: Stamp, back_to: Option<Stamp>) -> bool {
        if self.last.as_ref().is_some_and(|(last, _)| *last != stamp) {
            return true;
        }
        if self.back_to.get(key).is_some_and(|to| stamp > *to) {
            return false;
        }
        match back_to {
            Some(to) => {
                self.back_to.insert(key.to_owned(), to);
            }
            None => {
                self.back_to.remove(key);
                self.last.get_or_insert((stamp, Vec::new())).1.push(key.to_owned());
            }
        }
        false
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Changes from the newest on: key, stamp, and to when it took others back.
    fn last(changes: &[(&str, u64, u64)]) -> Option<(u64, Vec<String>)> {
        let mut seen = EffectiveChanges::default();
        changes.iter().any(|(key, stamp, to)| seen.add(key, Stamp(*stamp), (*to > 0).then_some(Stamp(*to))));
        seen.last.map(|(stamp, keys)| (stamp.0, keys))
    }

    fn at(stamp: u64, keys: &[&str]) -> Option<(u64, Vec<String>)> {
        Some((stamp, keys.iter().map(|key| (*key).to_owned()).collect()))
    }

    #[test]
    fn each_undo_goes_back_one_change_further() {
        let made = [("a", 30, 0), ("a", 20, 0), ("a", 10, 0)];
        assert_eq!(last(&made), at(30, &["a"]));
        let once = [&[("a", 40, 29)], &made[..]].concat();
        assert_eq!(last(&once), at(20, &["a"]));
        let twice = [&[("a", 50, 19)], &once[..]].concat();
        assert_eq!(last(&twice), at(10, &["a"]));
        assert_eq!(last(&[&[("a", 60, 9)], &twice[..]].concat()), None);
        // What happens afterwards comes first, and then what was before.
        let more = [&[("a", 70, 0)], &twice[..]].concat();
        assert_eq!(last(&more), at(70, &["a"]));
        assert_eq!(last(&[&[("a", 80, 69)], &more[..]].concat()), at(10, &["a"]));
    }

    #[test]
    fn only_what_was_taken_back_is_passed_over() {
        let made = [("c", 30, 0), ("b", 20, 0), ("a", 20, 0), ("b", 10, 0)];
        // In the directory of `b` alone.
        let of_b = [&[("b", 40, 19)], &made[..]].concat();
        assert_eq!(last(&of_b), at(30, &["c"]));
        assert_eq!(last(&[&[("c", 50, 29)], &of_b[..]].concat()), at(20, &["a"]));
        assert_eq!(last(&made[1..]), at(20, &["b", "a"]));
    }
}
