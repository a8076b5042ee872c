//! A bucket as it was, beside what it is now, a page at a time.

use crate::client::Client;
use crate::error::Error;
use cairn_common::ids::Stamp;
use cairn_common::wire::master::{FilesPage, ListRequest, ListedFile};
use std::collections::BTreeMap;

/// What a listing has under a name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Listed {
    /// A file.
    File(ListedFile),
    /// A common prefix.
    Prefix,
}

/// What was under a name, and what is. At least one is there.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ThenAndNow {
    /// At the earlier time.
    pub then: Option<Listed>,
    /// Now.
    pub now: Option<Listed>,
}

/// A page of both listings. It can be empty and yet have a `next`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ComparisonPage {
    /// By name.
    pub names: BTreeMap<String, ThenAndNow>,
    /// The token with which the request goes on; `None`: both are at their end.
    pub next: Option<String>,
}

impl Client {
    /// A page of a listing as it was at `at`, beside the same as it is: up to twice its limit of names. A time that the history no longer has is
    /// an error, never an empty past. Cancel-safe.
    pub async fn compare_with_past(&self, request: ListRequest, at: Stamp) -> Result<ComparisonPage, Error> {
        let past = ListRequest { at: Some(at), ..request.clone() };
        let (then, now) = futures::try_join!(self.list(past), self.list(request))?;
        Ok(side_by_side(then, now))
    }
}

/// Only as far as both are known.
fn side_by_side(then: FilesPage, now: FilesPage) -> ComparisonPage {
    let next = then.next.iter().chain(&now.next).min().cloned();
    let entries = |page: FilesPage| {
        let files = page.files.into_iter().map(|file| (file.key.to_string(), Listed::File(file)));
        let all = files.chain(page.prefixes.into_iter().map(|prefix| (prefix, Listed::Prefix)));
        all.filter(|(name, _)| next.as_ref().is_none_or(|next| name <= next))
    };
    let mut names = BTreeMap::<String, ThenAndNow>::new();
    entries(then).for_each(|(name, listed)| names.entry(name).or_default().then = Some(listed));
    entries(now).for_each(|(name, listed)| names.entry(name).or_default().now = Some(listed));
    ComparisonPage { names, next }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_beyond_the_shorter_page_is_not_taken_for_missing() {
        let page = |names: &[&str], next: Option<&str>| FilesPage {
            files: Vec::new(),
            prefixes: names.iter().map(|name| (*name).to_owned()).collect(),
            next: next.map(str::to_owned),
        };
        let both = side_by_side(page(&["a", "b"], Some("b")), page(&["b", "c"], None));
        let seen = both.names.iter().map(|(name, it)| (name.as_str(), it.then.is_some(), it.now.is_some()));
        assert_eq!(Vec::from_iter(seen), [("a", true, false), ("b", true, true)]);
        assert_eq!(both.next.as_deref(), Some("b"));
    }
}
