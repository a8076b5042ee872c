//! `*`, `?` and `**` in the address of what is read, copied or removed: a directory, and which names below it.
//!
//! The same patterns as in `--include`, compared with the whole name. Like in a shell, a matching directory means its contents wherever
//! a plain directory does: with `-r`. Destinations are taken literally, and with `--literal` everything is.

use crate::address::Remote;
use crate::context::CommandContext;
use crate::failure::{Exit, Failure};
use crate::filter::OPTIONS;
use glob::Pattern;

/// Which names below a directory match.
#[derive(Clone, Debug)]
pub(crate) struct Wildcards {
    pattern: Pattern,
    /// What they all begin with.
    start: String,
}

impl Wildcards {
    /// The directory above the first component that has wildcards, and the pattern below it; an address without any as it is, and so
    /// every one where the command takes them literally.
    pub(crate) fn of(session: &CommandContext, given: &Remote) -> Result<(Remote, Option<Wildcards>), Failure> {
        if session.literal { Ok((given.clone(), None)) } else { Wildcards::split(given) }
    }

    fn split(remote: &Remote) -> Result<(Remote, Option<Wildcards>), Failure> {
        let Some(first) = remote.key.find(['*', '?']) else { return Ok((remote.clone(), None)) };
        // A class before the first of them is part of the pattern, too.
        let first = remote.key[..first].find('[').unwrap_or(first);
        let folder = remote.key[..first].rfind('/').map_or(0, |slash| slash + 1);
        let text = &remote.key[folder..];
        let pattern = Pattern::new(text.strip_suffix('/').unwrap_or(text));
        let pattern = pattern.map_err(|error| {
            let failure = Failure::new(Exit::Usage, format!("the pattern cannot be read: {error}")).at(remote);
            failure.advise("if it is a key: --literal")
        })?;
        let start = remote.key[folder..first].to_owned();
        let folder = Remote { slash: true, ..remote.with_key(&remote.key[..folder]) };
        Ok((folder, Some(Wildcards { pattern, start })))
    }

    /// What all names that are meant begin with.
    pub(crate) fn start(&self) -> &str {
        &self.start
    }

    /// Whether they are all in the directory itself.
    pub(crate) fn is_flat(&self) -> bool {
        !self.pattern.as_str().contains('/') && !self.crosses()
    }

    /// Whether they may be at any depth.
    pub(crate) fn crosses(&self) -> bool {
        self.pattern.as_str().contains("**")
    }

    /// Whether a name below the directory matches. `deep`: also names inside a matching directory.
    pub(crate) fn take(&self, name: &str, deep: bool) -> bool {
        let matches = |name: &str| self.pattern.matches_with(name, OPTIONS);
        // An empty name is the directory's own marker.
        !name.is_empty() && (matches(name) || deep && name.match_indices('/').any(|(slash, _)| matches(&name[..slash])))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn split(text: &str) -> (String, Wildcards) {
        let (folder, wildcards) = Wildcards::split(&Remote::parse(text).unwrap()).unwrap();
        (folder.to_string(), wildcards.unwrap())
    }

    #[test]
    fn an_address_is_a_folder_and_a_pattern() {
        for (text, folder, start) in [
            ("abc/*", "cairn://abc/", ""),
            ("cairn://p@abc/2024/IMG_*.jpg", "cairn://p@abc/2024/", "IMG_"),
            ("abc/a/b?/c*", "cairn://abc/a/", "b"),
            ("abc/a/[xy]*", "cairn://abc/a/", ""),
        ] {
            let (found, wildcards) = split(text);
            assert_eq!((found.as_str(), wildcards.start()), (folder, start), "{text}");
        }
        for text in ["abc", "abc/a[1]", "abc/d/"] {
            let remote = Remote::parse(text).unwrap();
            let (same, none) = Wildcards::split(&remote).unwrap();
            assert!(same == remote && none.is_none());
        }
        assert_eq!(Wildcards::split(&Remote::parse("abc/a***b").unwrap()).unwrap_err().exit, Exit::Usage);
    }

    #[test]
    fn names_are_matched_whole_and_folders_with_all_that_is_in_them() {
        let takes = |text: &str, name: &str, deep| split(text).1.take(name, deep);
        assert!(takes("abc/*.jpg", "a.jpg", false) && !takes("abc/*.jpg", "d/a.jpg", true));
        assert!(takes("abc/**/*.jpg", "d/e/a.jpg", false) && takes("abc/d*/?", "d1/x", false));
        assert!(takes("abc/2024-*", "2024-01/a", true) && !takes("abc/2024-*", "2024-01/a", false));
        assert!(takes("abc/2024-*/", "2024-01/a", true));
        assert!(takes("abc/a[*]", "a*", false) && !takes("abc/a[*]", "ab", false));
        assert!(split("abc/x*").1.is_flat() && !split("abc/x*/y").1.is_flat() && !split("abc/**").1.is_flat());
    }
}
