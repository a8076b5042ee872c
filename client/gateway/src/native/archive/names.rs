//! The names of an archive's entries. A key is any text, and programs that unpack take a name for a path: none may lead out of its folder.

use std::collections::{BTreeMap, BTreeSet};

/// Gives each file below a prefix a name of its own.
pub(super) struct EntryNames {
    prefix: String,
    /// The names that all files would like, to tell which are those of folders.
    wanted: BTreeSet<String>,
    /// Names that were given, and how often each was wanted.
    given: BTreeMap<String, u32>,
}

impl EntryNames {
    pub(super) fn below<'a>(prefix: String, keys: impl Iterator<Item = &'a str>) -> EntryNames {
        let wanted = keys.map(|key| harmless(key.strip_prefix(&prefix).unwrap_or(key))).collect();
        EntryNames { prefix, wanted, given: BTreeMap::new() }
    }

    fn is_folder(&self, name: &str) -> bool {
        let folder = format!("{name}/");
        self.wanted.range(folder.clone()..).next().is_some_and(|next| next.starts_with(&folder))
    }

    /// The name for a file of this length. That of a folder marker ends with a slash. `None`: it needs no entry.
    pub(super) fn of(&mut self, key: &str, length: u64) -> Option<String> {
        let name = key.strip_prefix(&self.prefix).unwrap_or(key);
        if length == 0 && key.ends_with('/') {
            let folder = format!("{}/", harmless(name.strip_suffix('/')?));
            return self.given.insert(folder.clone(), 1).is_none().then_some(folder);
        }
        let mut name = harmless(name);
        while self.given.contains_key(&name) || self.is_folder(&name) {
            let count = self.given.entry(name.clone()).or_insert(1);
            *count += 1;
            name = format!("{name} ({count})");
        }
        self.given.insert(name.clone(), 1);
        Some(name)
    }
}

fn harmless(name: &str) -> String {
    // Windows drops dots and spaces at the end of a name, and has separators and drives of its own.
    let segment = |segment: &str| match segment.trim_matches(['.', ' ']) {
        "" => "_".repeat(segment.len().max(1)),
        _ => segment.replace(|letter: char| letter.is_control() || matches!(letter, '\\' | ':'), "_"),
    };
    name.split('/').map(segment).collect::<Vec<_>>().join("/")
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn ordinary_names_stay_and_markers_become_folders() {
        let given = [("p/", 0), ("p/a/", 0), ("p/a/100% ü.txt", 1), ("p/../x", 1), ("p/__/x", 1), ("p/", 1)];
        let mut names = EntryNames::below("p/".to_owned(), given.iter().map(|(key, _)| *key));
        let given = given.map(|(key, length)| names.of(key, length).unwrap_or_default());
        assert_eq!(given, ["", "a/", "a/100% ü.txt", "__/x", "__/x (2)", "_"]);
    }

    proptest! {
        #[test]
        fn no_name_leaves_the_folder_or_comes_twice_or_is_a_folders(keys in prop::collection::btree_set("[./\\\\:_ C\n]{1,6}", 1..50)) {
            let (mut names, mut seen) = (EntryNames::below(String::new(), keys.iter().map(String::as_str)), BTreeSet::new());
            for key in keys {
                let name = names.of(&key, 1).unwrap();
                prop_assert!(name.split('/').all(|it| !matches!(it.trim_end(), "" | "." | "..")), "{name}");
                prop_assert!(!name.contains(['\\', ':', '\n']) && seen.insert(name));
            }
            prop_assert!(!seen.iter().any(|file| seen.iter().any(|other| other.starts_with(&format!("{file}/")))), "{seen:?}");
        }
    }
}
