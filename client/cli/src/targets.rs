//! Whether files from several places would get one name at the destination, found out before anything is changed.
//!
//! The names that a source will take come in the order of keys and begin alike, so only sources whose prefixes overlap are listed for
//! this, in parallel: memory is a page of each, whatever their number of files.

use crate::failure::{Exit, Failure};
use futures::stream::{self, BoxStream, StreamExt as _};
use std::cmp::Reverse;
use std::collections::BinaryHeap;

/// A file that gets a name at the destination.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Target {
    /// The name.
    pub(crate) name: String,
    /// The file's current location, for display.
    pub(crate) source: String,
}

/// The names that a source takes at the destination.
pub(crate) struct Targets {
    /// What they all begin with.
    start: String,
    /// Whether that is the only one.
    is_one: bool,
    /// In order. Nothing is listed before it is asked for.
    files: BoxStream<'static, Result<Target, Failure>>,
}

impl Targets {
    /// One name. `files`: the file, if it exists.
    pub(crate) fn one(name: String, files: BoxStream<'static, Result<Target, Failure>>) -> Targets {
        Targets { start: name, is_one: true, files }
    }

    /// One name, of an existing file.
    pub(crate) fn file(name: String, source: String) -> Targets {
        Targets::one(name.clone(), stream::iter([Ok(Target { name, source })]).boxed())
    }

    /// Any number of names that begin with `start`, in order.
    pub(crate) fn below(start: String, files: BoxStream<'static, Result<Target, Failure>>) -> Targets {
        Targets { start, is_one: false, files }
    }

    fn meets(&self, next: &Targets) -> bool {
        if self.is_one { next.start == self.start } else { next.start.starts_with(&self.start) }
    }
}

/// Fails if two files would get the same name.
pub(crate) async fn refuse_shared_names(mut all: Vec<Targets>) -> Result<(), Failure> {
    // Whatever begins with the start of another follows it.
    all.sort_by(|one, other| (&one.start, one.is_one).cmp(&(&other.start, other.is_one)));
    let mut all = all.into_iter().peekable();
    while let Some(first) = all.next() {
        let mut meeting = vec![first];
        while let Some(next) = all.next_if(|next| meeting[0].meets(next)) {
            meeting.push(next);
        }
        if meeting.len() > 1 {
            compare(meeting.into_iter().map(|targets| targets.files).collect()).await?;
        }
    }
    Ok(())
}

/// Merges all of them in name order, so that equal names are adjacent.
async fn compare(mut sources: Vec<BoxStream<'static, Result<Target, Failure>>>) -> Result<(), Failure> {
    let mut heads = BinaryHeap::with_capacity(sources.len());
    for (index, source) in sources.iter_mut().enumerate() {
        heads.extend(source.next().await.transpose()?.map(|target| Reverse((target, index))));
    }
    let mut before: Option<Target> = None;
    while let Some(Reverse((target, index))) = heads.pop() {
        // The same file twice is only done twice.
        if let Some(before) = before.filter(|before| before.name == target.name && before.source != target.source) {
            let message = format!("{} and {} would both become {}", before.source, target.source, target.name);
            let failure = Failure::new(Exit::Usage, message);
            return Err(failure.advise("nothing was changed; give each a destination of its own"));
        }
        before = Some(target);
        heads.extend(sources[index].next().await.transpose()?.map(|target| Reverse((target, index))));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt as _;

    fn below(start: &str, source: &'static str, names: &'static [&str]) -> Targets {
        let own = start.to_owned();
        let target = move |name: &&str| Ok(Target { name: format!("{own}{name}"), source: format!("{source}{name}") });
        Targets::below(start.to_owned(), stream::iter(names).map(target).boxed())
    }

    fn file(name: &str, source: &str) -> Targets {
        Targets::file(name.to_owned(), source.to_owned())
    }

    fn check(all: Vec<Targets>) -> Result<(), String> {
        refuse_shared_names(all).now_or_never().unwrap().map_err(|failure| failure.message)
    }

    #[test]
    fn two_files_with_one_name_are_found_wherever_they_come_from() {
        let wrong = Err("a/f and b/f would both become d/f".to_owned());
        assert_eq!(check(vec![file("d/f", "b/f"), file("d/e", "a/e"), file("d/f", "a/f")]), wrong);
        assert_eq!(check(vec![below("d/", "b/", &["e", "f"]), file("d/f", "a/f")]), wrong);
        assert_eq!(check(vec![below("d/", "a/", &["a", "f"]), below("d/", "b/", &["c", "f", "z"])]), wrong);
        let deeper = vec![below("d/", "a/", &["x", "y/f"]), below("d/y/", "b/", &["f"])];
        assert_eq!(check(deeper), Err("a/y/f and b/f would both become d/y/f".to_owned()));
    }

    #[test]
    fn names_that_differ_and_the_same_file_twice_are_fine() {
        assert_eq!(check(vec![file("d/f", "a/f"), file("d/f", "a/f")]), Ok(()));
        assert_eq!(check(vec![below("", "a/", &["", "a-b", "a/b"]), file("a", "a"), file("a/", "b/")]), Ok(()));
    }

    #[test]
    fn nothing_is_listed_where_no_names_can_meet() {
        let never = |start: &str| Targets::below(start.to_owned(), stream::pending().boxed());
        assert_eq!(check(vec![never("d/a/"), never("d/b/"), file("d/a", "x"), file("d/c", "y")]), Ok(()));
    }
}
