//! Policies that were read already, so that no request reads a text again.

use super::{Policy, PolicyKind};
use std::borrow::Borrow;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

/// The values that were used last, within a bound. It keeps two generations: what is in use moves on to the new one, so it never empties at once.
#[derive(Debug)]
pub struct Recent<K, V> {
    weight_max: usize,
    generations: Mutex<Generations<K, V>>,
}

#[derive(Debug)]
struct Generations<K, V> {
    new: BTreeMap<K, (V, usize)>,
    old: BTreeMap<K, (V, usize)>,
    /// Of what went into the new one.
    weight: usize,
}

impl<K: Ord, V: Clone> Recent<K, V> {
    /// One that keeps at least the last `weight_max` of its values' weight, and at most twice as much.
    pub fn new(weight_max: usize) -> Recent<K, V> {
        Recent {
            weight_max,
            generations: Mutex::new(Generations { new: BTreeMap::new(), old: BTreeMap::new(), weight: 0 }),
        }
    }

    /// The value of a key, if it is still kept.
    pub fn get<Q: Ord + ?Sized>(&self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
    {
        let mut generations = self.generations.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((value, _)) = generations.new.get(key) {
            return Some(value.clone());
        }
        let (key, (value, weight)) = generations.old.remove_entry(key)?;
        drop(generations);
        self.insert(key, value.clone(), weight);
        Some(value)
    }

    /// Keeps a value, in place of any other of its key.
    pub fn insert(&self, key: K, value: V, weight: usize) {
        let mut generations = self.generations.lock().unwrap_or_else(PoisonError::into_inner);
        let mut dropped = BTreeMap::new();
        if generations.weight + weight > self.weight_max {
            let full = std::mem::take(&mut generations.new);
            (dropped, generations.weight) = (std::mem::replace(&mut generations.old, full), 0);
        }
        let replaced = generations.new.insert(key, (value, weight)).map_or(0, |(_, weight)| weight);
        generations.weight = generations.weight + weight - replaced;
        // Not while others wait.
        drop(generations);
        drop(dropped);
    }
}

/// The policies of users, groups, roles and keys, by the hash of their text.
#[derive(Debug)]
pub struct IdentityPolicies(Recent<[u8; 32], Arc<Policy>>);

impl IdentityPolicies {
    /// One that keeps the policies of at least this many bytes of text.
    pub fn new(bytes: usize) -> IdentityPolicies {
        IdentityPolicies(Recent::new(bytes))
    }

    /// The policy of a text. One that can no longer be parsed denies everything.
    pub fn read(&self, text: &str) -> Arc<Policy> {
        let hash = *blake3::hash(text.as_bytes()).as_bytes();
        self.0.get(&hash).unwrap_or_else(|| {
            let policy = Arc::new(Policy::parse_as(text, PolicyKind::Identity).unwrap_or_else(|problem| {
                tracing::error!(%problem, "a policy of a user, group, role or key cannot be read; it denies everything");
                Policy::closed()
            }));
            self.0.insert(hash, Arc::clone(&policy), text.len());
            policy
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_in_use_stays_and_the_rest_is_bounded() {
        let recent = Recent::new(10);
        recent.insert(0, 0, 1);
        for key in 1..1000 {
            recent.insert(key, key, 1);
            assert_eq!(recent.get(&0), Some(0));
        }
        let generations = recent.generations.lock().unwrap();
        assert!(generations.new.len() + generations.old.len() <= 20);
    }
}
