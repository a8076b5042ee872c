//! Lists in commands that are refused above a length. A few bytes on the wire can stand for hundreds in memory, so the excess is never held.

use serde::de::{SeqAccess, Visitor};
use serde::{Deserialize, Deserializer};
use std::fmt;
use std::marker::PhantomData;

/// Reads a list, and keeps `MAX` items and one more: whoever counts them still refuses a longer one, with the same answer.
pub fn up_to_one_over<'de, D, T, const MAX: usize>(deserializer: D) -> Result<Vec<T>, D::Error>
where
    D: Deserializer<'de>,
    T: Deserialize<'de>,
{
    deserializer.deserialize_seq(FirstItems::<T, MAX>(PhantomData))
}

struct FirstItems<T, const MAX: usize>(PhantomData<T>);

impl<'de, T: Deserialize<'de>, const MAX: usize> Visitor<'de> for FirstItems<T, MAX> {
    type Value = Vec<T>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a sequence")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Vec<T>, A::Error> {
        let mut kept = Vec::with_capacity(items.size_hint().unwrap_or(0).min(MAX + 1));
        while let Some(item) = items.next_element()? {
            if kept.len() <= MAX {
                kept.push(item);
            }
        }
        Ok(kept)
    }
}

#[cfg(test)]
mod tests {
    use crate::file::Condition;
    use crate::limits::CHANGES_MAX;
    use crate::name::{BucketName, Key};
    use crate::wire::command::{BatchItem, Command};
    use crate::wire::{decode, encode};

    #[test]
    fn of_a_batch_that_is_too_long_no_more_is_kept_than_shows_it() {
        let batch = |count| {
            let change = BatchItem::Delete { key: Key::new("k").unwrap(), condition: Condition::default() };
            Command::AtomicBatch { bucket: BucketName::new("bucket").unwrap(), changes: vec![change; count] }
        };
        for (sent, kept) in [(0, 0), (CHANGES_MAX, CHANGES_MAX), (20 * CHANGES_MAX, CHANGES_MAX + 1)] {
            assert_eq!(decode(&encode(&batch(sent))), Ok(batch(kept)));
        }
    }
}
