//! Listings of a bucket that falls back to an old store: both merged, in name order, without what applications have deleted here.
//!
//! A page lists both sides after the same name. They are merged as far as both are known; the next page begins after that, so only a name is carried from
//! page to page.

use super::{OldBucket, OldStoreError, OldStores, is_newer};
use crate::context::{GatewayContext, RequestIdentity};
use crate::limits::OLD_STORE_PAGES_MAX;
use cairn_client::Client;
use cairn_common::bucket::covers;
use cairn_common::file::ETags;
use cairn_common::ids::Stamp;
use cairn_common::limits::LIST_MAX_KEYS;
use cairn_common::manifest::Root;
use cairn_common::name::Key;
use cairn_common::system_attributes::storage_class;
use cairn_common::wire::master::{EntryDetails, FilesPage, ListAfter, ListRequest, ListedFile};
use cairn_import::StoredVersion;
use cairn_import::s3_client::{Element, S3Failure, parse_etag};
use std::cmp::Ordering;

/// The root of an object that was not fetched yet: it is unknown.
pub(crate) const UNKNOWN_ROOT: Root = Root([0; 32]);
/// Minimum number of names per request.
const PAGE_MIN: u32 = 100;

/// Something that a listing shows.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Entry {
    File(ListedFile),
    Prefix(String),
}

impl Entry {
    fn name(&self) -> &str {
        match self {
            Entry::File(file) => file.key.as_str(),
            Entry::Prefix(prefix) => prefix,
        }
    }
}

/// What one store has after a name.
#[derive(Debug, Default)]
struct Side {
    /// In the order of names.
    entries: Vec<Entry>,
    /// Up to which name that is all; `None`: to the end.
    end: Option<String>,
    /// Storage classes that the old store names.
    classes: Vec<EntryDetails>,
}

impl From<FilesPage> for Side {
    fn from(page: FilesPage) -> Side {
        let prefixes = page.prefixes.into_iter().map(Entry::Prefix);
        Side {
            entries: in_order(page.files.into_iter().map(Entry::File).chain(prefixes).collect()),
            end: page.next,
            classes: Vec::new(),
        }
    }
}

fn in_order(mut entries: Vec<Entry>) -> Vec<Entry> {
    entries.sort_by(|one, other| one.name().cmp(other.name()));
    entries
}

/// What both stores have under a name.
type Pair = (Option<Entry>, Option<Entry>);

/// Puts both sides next to each other as far as both are known, which is said too.
fn merge(here: Side, there: Side) -> (Vec<Pair>, Option<String>) {
    let end = match (here.end, there.end) {
        (Some(here), Some(there)) => Some(here.min(there)),
        (here, there) => here.or(there),
    };
    let is_known = |entry: &Entry| end.as_deref().is_none_or(|end| entry.name() <= end);
    let mut here = here.entries.into_iter().filter(is_known).peekable();
    let mut there = there.entries.into_iter().filter(is_known).peekable();
    let mut pairs = Vec::new();
    loop {
        let order = match (here.peek(), there.peek()) {
            (None, None) => return (pairs, end),
            (Some(_), None) => Ordering::Less,
            (None, Some(_)) => Ordering::Greater,
            (Some(here), Some(there)) => here.name().cmp(there.name()),
        };
        pairs.push(match order {
            Ordering::Less => (here.next(), None),
            Ordering::Equal => (here.next(), there.next()),
            Ordering::Greater => (None, there.next()),
        });
    }
}

/// What counts under a name.
#[derive(Debug, PartialEq, Eq)]
enum Chosen {
    /// What is here.
    Here(Entry),
    /// What the old store has, and was not taken over yet.
    There(Entry),
    /// Nothing: it is gone there, and goes here.
    Gone(Entry),
    /// Nothing: it was removed here.
    Removed,
}

/// Chooses as [`OldStores::find`] does. `changed`: by an application, here. `deletes`: what was imported and is missing there is removed here.
fn choose(pair: Pair, changed: bool, deletes: bool, now_ms: u64) -> Chosen {
    let facts = |file: &ListedFile| StoredVersion::current(file.length, &file.tags, file.stamp);
    match pair {
        (Some(Entry::File(here)), Some(Entry::File(there)))
            if !changed && is_newer(facts(&there), &facts(&here), now_ms) =>
        {
            Chosen::There(Entry::File(there))
        }
        (Some(Entry::File(here)), None) if !changed && deletes && here.stamp.is_imported() => {
            Chosen::Gone(Entry::File(here))
        }
        (Some(here), _) => Chosen::Here(here),
        (None, Some(there)) if !changed => Chosen::There(there),
        (None, _) => Chosen::Removed,
    }
}

/// A page of what a bucket and its old store have, if it has one, for the caller. `pending`: only what has to be taken over. `classes` gets
/// the storage classes of the old store's objects.
pub(crate) async fn list(
    old_stores: &OldStores,
    (client, identity): (&Client, &RequestIdentity),
    pending: bool,
    mut request: ListRequest,
    classes: &mut Vec<EntryDetails>,
) -> Result<FilesPage, OldStoreError> {
    let context = &old_stores.context;
    let is_now = request.at.is_none() && client.as_of_stamp().is_none();
    let old = if is_now { old_stores.of(&request.bucket).await? } else { None };
    let mut page = FilesPage { files: Vec::new(), prefixes: Vec::new(), next: None };
    let Some(old) = old else {
        return if pending { Ok(page) } else { Ok(client.list(request).await?) };
    };
    // Some see only the file that is called like the prefix, and those below it.
    let lists_below = identity.lists_below(&request.bucket, &request.prefix);
    let limit = request.limit as usize;
    request.limit = request.limit.clamp(PAGE_MIN, LIST_MAX_KEYS);
    for _ in 0..OLD_STORE_PAGES_MAX {
        // The masters first: they refuse a caller without the right.
        let (here, mut there) = (client.list(request.clone()).await?, old.list(&request).await?);
        *classes = std::mem::take(&mut there.classes);
        let (pairs, end) = merge(here.into(), there);
        let names = pairs.iter().filter_map(|(here, there)| there.as_ref().or(here.as_ref()));
        let names = names.map(|entry| (entry.name().to_owned(), matches!(entry, Entry::Prefix(_)))).collect();
        let changed = context.own_client().changed_names(&request.bucket, names).await?;
        // Without an answer the import was finished a moment ago, and all is here.
        let mut changed = changed.unwrap_or_else(|| vec![true; pairs.len()]).into_iter();
        let mut left = pairs.into_iter();
        while let Some((pair, changed)) = left.next().zip(changed.next()) {
            let name = pair.0.as_ref().or(pair.1.as_ref()).map(|entry| entry.name().to_owned()).unwrap_or_default();
            if lists_below && !covers(&request.prefix, &name) {
                continue;
            }
            let is_there_alone = matches!(&pair, (None, Some(Entry::Prefix(_))));
            let changed =
                if is_there_alone && changed { !old.has_more(context, &request, &name).await? } else { changed };
            let deletes = old.store.options.deletes && name.starts_with(&old.store.prefix);
            let entry = match choose(pair, changed, deletes, context.clock.wall_ms()) {
                Chosen::Here(entry) if !pending => entry,
                Chosen::There(entry) => entry,
                // MinIO serves objects that it does not list.
                Chosen::Gone(entry) if pending && old.ask("HEAD", &name, &[], &[]).await?.is_none() => entry,
                _ => continue,
            };
            match entry {
                Entry::File(file) => page.files.push(file),
                Entry::Prefix(prefix) => page.prefixes.push(prefix),
            }
            if page.files.len() + page.prefixes.len() >= limit {
                page.next = (left.len() > 0 || end.is_some()).then_some(name);
                return Ok(page);
            }
        }
        page.next.clone_from(&end);
        let Some(end) = end else { return Ok(page) };
        if !page.files.is_empty() || !page.prefixes.is_empty() {
            return Ok(page);
        }
        request.after = ListAfter::Token(end);
    }
    Ok(page)
}

/// Of the objects of a page, those that have a storage class of their own.
fn classes(page: &Element) -> Vec<EntryDetails> {
    let of = |object: &Element| {
        let class = object.text_of("StorageClass").and_then(storage_class)?;
        let key = Key::new(page.listed_name(object.text_of("Key")?)).ok()?;
        Some(EntryDetails {
            key,
            id: Stamp::from_ms(object.modified_ms()).0,
            owner: None,
            class: Some(class.to_owned()),
        })
    };
    page.all("Contents").filter_map(of).collect()
}

impl OldBucket {
    /// What the old store has after a name, as the request wants it.
    async fn list(&self, request: &ListRequest) -> Result<Side, OldStoreError> {
        let ListRequest { prefix, delimiter, after, limit, .. } = request;
        let own = self.store.prefix.as_str();
        if !prefix.starts_with(own) && !own.starts_with(prefix.as_str()) {
            return Ok(Side::default());
        }
        // Whether a name is what a listing shows for all keys below it.
        let is_folded = |name: &str| {
            let rest = name.strip_prefix(prefix.as_str()).filter(|rest| !rest.is_empty());
            rest.zip(delimiter.as_deref()).is_some_and(|(rest, delimiter)| {
                rest.find(delimiter).is_some_and(|at| at + delimiter.len() == rest.len())
            })
        };
        let (after, behind) = match after {
            ListAfter::Start => (String::new(), None),
            ListAfter::Name(name) => (name.clone(), None),
            // After all names with this prefix: no name has this character.
            ListAfter::Token(token) if is_folded(token) => (format!("{token}{}", char::MAX), Some(token.as_str())),
            ListAfter::Token(token) => (token.clone(), None),
        };
        let limit = limit.to_string();
        let mut query = vec![("list-type", "2"), ("encoding-type", "url")];
        query.extend([("max-keys", limit.as_str()), ("prefix", prefix.as_str())]);
        query.extend(delimiter.as_deref().map(|delimiter| ("delimiter", delimiter)));
        query.extend((!after.is_empty()).then_some(("start-after", after.as_str())));
        let page = self.xml("", &query).await?;
        let entries: Vec<Entry> = self.entries(&page);
        let is_truncated = page.text_of("IsTruncated").is_some_and(|text| text.trim() == "true");
        let end = entries.iter().map(Entry::name).max().map(str::to_owned).filter(|_| is_truncated);
        if is_truncated && end.as_deref().is_none_or(|end| behind.is_some_and(|behind| end <= behind)) {
            return Err(self.away(&S3Failure::local("its listing does not advance")));
        }
        // Some stores repeat the entry that a listing should start after.
        let is_new = |name: &str| behind.is_none_or(|behind| !name.starts_with(behind));
        let is_own = |entry: &Entry| match entry {
            Entry::File(file) => file.key.as_str().starts_with(own),
            Entry::Prefix(prefix) => prefix.starts_with(own) || own.starts_with(prefix.as_str()),
        };
        let entries = entries.into_iter().filter(|entry| is_new(entry.name()) && is_own(entry)).collect();
        Ok(Side { entries: in_order(entries), end, classes: classes(&page) })
    }

    /// What a page names. Keys that cannot be here are left out.
    fn entries(&self, page: &Element) -> Vec<Entry> {
        let plain = |text: &str| page.listed_name(text);
        let file = |object: &Element| {
            let text = |name| object.text_of(name).unwrap_or_default().trim();
            Some(Entry::File(ListedFile {
                key: Key::new(plain(object.text_of("Key")?)).ok()?,
                stamp: Stamp::from_ms(object.modified_ms()),
                length: text("Size").parse().unwrap_or_default(),
                tags: ETags { root: UNKNOWN_ROOT, s3: parse_etag(text("ETag")) },
            }))
        };
        let prefixes = page.all("CommonPrefixes").filter_map(|prefix| prefix.text_of("Prefix"));
        page.all("Contents").filter_map(file).chain(prefixes.map(|prefix| Entry::Prefix(plain(prefix)))).collect()
    }

    /// Whether there is anything below a prefix that no application has removed here. Where very much was removed, it is taken to be.
    async fn has_more(
        &self,
        context: &GatewayContext,
        request: &ListRequest,
        prefix: &str,
    ) -> Result<bool, OldStoreError> {
        let (bucket, prefix, limit) = (request.bucket.clone(), prefix.to_owned(), LIST_MAX_KEYS);
        let mut all = ListRequest { bucket, prefix, delimiter: None, after: ListAfter::Start, limit, at: None };
        for _ in 0..OLD_STORE_PAGES_MAX {
            let Side { entries, end, .. } = self.list(&all).await?;
            let names = entries.iter().map(|entry| (entry.name().to_owned(), false)).collect();
            let changed = context.own_client().changed_names(&all.bucket, names).await?;
            if changed.is_some_and(|changed| changed.contains(&false)) {
                return Ok(true);
            }
            let Some(end) = end else { return Ok(false) };
            all.after = ListAfter::Token(end);
        }
        Ok(true)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cairn_common::file::S3ETag;

    fn file(name: &str, tag: u8, seconds: u64) -> Entry {
        Entry::File(ListedFile {
            key: Key::new(name).unwrap(),
            // Those with the first tag were imported.
            stamp: if tag == 1 { Stamp::imported(seconds * 1000) } else { Stamp::from_ms(seconds * 1000) },
            length: 1,
            tags: ETags { root: UNKNOWN_ROOT, s3: S3ETag::Md5([tag; 16]) },
        })
    }

    fn side(names: &[&str], end: Option<&str>) -> Side {
        let entry =
            |name: &&str| if name.ends_with('/') { Entry::Prefix((*name).to_owned()) } else { file(name, 1, 1) };
        Side { entries: names.iter().map(entry).collect(), end: end.map(str::to_owned), classes: Vec::new() }
    }

    fn merged(here: Side, there: Side) -> (String, Option<String>) {
        let (pairs, end) = merge(here, there);
        let letter = |(here, there): &Pair| {
            let name = here.as_ref().or(there.as_ref()).unwrap().name();
            let from = match (here, there) {
                (Some(_), Some(_)) => "=",
                (Some(_), None) => "<",
                _ => ">",
            };
            format!("{from}{name}")
        };
        (pairs.iter().map(letter).collect::<Vec<_>>().join(" "), end)
    }

    #[test]
    fn both_sides_are_merged_as_far_as_both_are_known() {
        let all = merged(side(&["a", "b/", "d"], None), side(&["b/", "c", "e"], None));
        assert_eq!(all, ("<a =b/ >c <d >e".to_owned(), None));
        let cut = merged(side(&["a", "b", "x"], Some("x")), side(&["b", "c"], Some("c")));
        assert_eq!(cut, ("<a =b >c".to_owned(), Some("c".to_owned())));
        let one = merged(side(&["a", "x"], None), side(&["b"], Some("b")));
        assert_eq!(one, ("<a >b".to_owned(), Some("b".to_owned())));
        assert_eq!(merged(Side::default(), Side::default()), (String::new(), None));
    }

    #[test]
    fn a_name_counts_in_one_store() {
        let (old, new) = (|| Some(file("a", 1, 10)), || Some(file("a", 2, 90)));
        let chosen = |pair, changed, deletes| choose(pair, changed, deletes, u64::MAX);
        assert_eq!(chosen((old(), new()), false, false), Chosen::There(new().unwrap()));
        assert_eq!(chosen((old(), new()), true, true), Chosen::Here(old().unwrap()));
        assert_eq!(chosen((new(), old()), false, true), Chosen::Here(new().unwrap()));
        assert_eq!(chosen((old(), None), false, false), Chosen::Here(old().unwrap()));
        assert_eq!(chosen((old(), None), false, true), Chosen::Gone(old().unwrap()));
        assert_eq!(chosen((new(), None), false, true), Chosen::Here(new().unwrap()));
        assert_eq!(chosen((old(), None), true, true), Chosen::Here(old().unwrap()));
        assert_eq!(chosen((None, old()), false, false), Chosen::There(old().unwrap()));
        assert_eq!(chosen((None, old()), true, false), Chosen::Removed);
    }
}
