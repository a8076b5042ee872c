//! `*`, `?` and `**` in the address of what is read, copied or removed: a directory, and which names below it.
//!
//! The same patterns as in `--include`, compared with the whole name. Like in a shell, a matching directory means its contents wherever
//! a plain directory does: with `-r`. Destinations are taken literally, and with `--literal` everything is. What exists under exactly the name
//! that was given is no pattern: neither the file `Who?.mp3`, nor the directory in `Album [2020]/*.mp3`.

use crate::address::Remote;
use crate::context::CommandContext;
use crate::failure::{Exit, Failure};
use crate::filter::OPTIONS;
use cairn_client::Client;
use cairn_common::wire::master::{ListAfter, ListRequest};
use futures::TryStreamExt as _;
use glob::Pattern;
use std::pin::pin;

/// Which names below a directory match.
#[derive(Clone, Debug)]
pub(crate) struct Wildcards {
    pattern: Pattern,
    /// What they all begin with.
    start: String,
}

impl Wildcards {
    /// The directory above the first component that has wildcards, and the pattern below it; an address without any as it is, and so
    /// every one where the command takes them literally, or that is the name of something.
    pub(crate) async fn of(
        session: &CommandContext,
        client: &Client,
        given: &Remote,
    ) -> Result<(Remote, Option<Wildcards>), Failure> {
        if session.literal || !given.key.contains(['*', '?']) {
            return Ok((given.clone(), None));
        }
        let is_file = !given.slash && first_key(client, given, &given.key).await?.is_some_and(|key| key == given.key);
        if is_file || first_key(client, given, &given.prefix()).await?.is_some() {
            session.out.note(&format!("{given} exists, so it is not read as a pattern"));
            return Ok((given.clone(), None));
        }
        for end in literal_ends(&given.key) {
            if first_key(client, given, &given.key[..end]).await?.is_some() {
                return Wildcards::split(given, end);
            }
        }
        Wildcards::split(given, 0)
    }

    /// `literal`: bytes at the beginning of the key that mean themselves.
    fn split(remote: &Remote, literal: usize) -> Result<(Remote, Option<Wildcards>), Failure> {
        // A class before the first wildcard is part of the pattern, too.
        let first = remote.key[literal..].find(['*', '?', '[']).filter(|_| remote.key[literal..].contains(['*', '?']));
        let Some(first) = first.map(|first| literal + first) else { return Ok((remote.clone(), None)) };
        let folder = remote.key[..first].rfind('/').map_or(0, |slash| slash + 1);
        let text = Pattern::escape(&remote.key[folder..first]) + &remote.key[first..];
        let pattern = Pattern::new(text.strip_suffix('/').unwrap_or(&text));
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

/// Where the beginnings of a key end that may be names although they read as patterns, the longest first: directories, and text up to a `]`.
fn literal_ends(key: &str) -> impl Iterator<Item = usize> {
    let ends = key.rmatch_indices(['/', ']']).map(|(at, _)| at + 1);
    ends.filter(|end| key[..*end].contains(['*', '?', '[']) && key[*end..].contains(['*', '?']))
}

/// The first key with a prefix. None if that cannot be listed at all: the listing for the pattern then says why.
async fn first_key(client: &Client, at: &Remote, prefix: &str) -> Result<Option<String>, Failure> {
    let (bucket, prefix) = (at.bucket.clone(), prefix.to_owned());
    let request = ListRequest { bucket, prefix, delimiter: None, after: ListAfter::Start, limit: 1, at: None };
    let mut pages = pin!(client.clone().list_pages(request).map_err(Failure::from));
    loop {
        match pages.try_next().await {
            Ok(Some(page)) if page.files.is_empty() => {}
            Ok(page) => return Ok(page.map(|page| page.files[0].key.as_str().to_owned())),
            Err(failure) if matches!(failure.exit, Exit::Denied | Exit::NotFound) => return Ok(None),
            Err(failure) => return Err(failure.at(at)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn split(text: &str) -> (String, Wildcards) {
        let (folder, wildcards) = Wildcards::split(&Remote::parse(text).unwrap(), 0).unwrap();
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
            let (same, none) = Wildcards::split(&remote, 0).unwrap();
            assert!(same == remote && none.is_none());
        }
        assert_eq!(Wildcards::split(&Remote::parse("abc/a***b").unwrap(), 0).unwrap_err().exit, Exit::Usage);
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
