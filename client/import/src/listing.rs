//! What is in a bucket of an S3 store, key by key, each with its versions where the bucket keeps some.

use super::{S3Bucket, origin, patiently};
use crate::s3_client::{Element, Headers, S3Body, S3Failure, parse_etag};
use cairn_common::file::{ETags, S3ETag};
use cairn_common::ids::Stamp;
use cairn_common::limits::{PART_MAX_BYTES, PARTS_MAX};
use std::collections::VecDeque;
use std::sync::Arc;

/// A version of an object, or a delete marker.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StoredVersion {
    /// Its id; `None`: the current one is meant.
    pub id: Option<String>,
    /// Without quotes.
    pub etag: String,
    /// In bytes.
    pub size: u64,
    /// In milliseconds since 1970; 0: not known.
    pub modified_ms: u64,
    /// Whether it is a delete marker.
    pub is_marker: bool,
    /// Of one in Cairn: whether an import has brought it.
    pub is_imported: bool,
}

impl StoredVersion {
    /// The current version of a key, from what masters say of files.
    pub fn current(size: u64, tags: &ETags, stamp: Stamp) -> StoredVersion {
        let (modified_ms, is_imported) = (stamp.ms(), stamp.is_imported());
        StoredVersion { id: None, etag: tags.s3(), size, modified_ms, is_marker: false, is_imported }
    }

    /// The parameter that names it.
    pub fn query(&self) -> Vec<(&'static str, &str)> {
        self.id.as_deref().map(|id| ("versionId", id)).into_iter().collect()
    }

    /// The header that asks for these bytes and no others.
    pub(crate) fn if_match(&self) -> (String, String) {
        ("if-match".to_owned(), format!("\"{}\"", self.etag))
    }

    /// The number of parts in its ETag, if it can have so many here.
    pub(crate) fn parts(&self) -> Option<u64> {
        let S3ETag::Multipart(_, parts @ 1..=PARTS_MAX) = parse_etag(&self.etag) else { return None };
        Some(u64::from(parts)).filter(|parts| self.size <= parts * PART_MAX_BYTES)
    }

    /// Whether a version here has its bytes, as far as listings tell. What is beyond the limits of S3 has another ETag here.
    pub fn is_like(&self, here: &StoredVersion) -> bool {
        let keeps_etag = || match parse_etag(&self.etag) {
            S3ETag::Md5(_) => self.size <= PART_MAX_BYTES,
            _ => self.parts().is_some(),
        };
        let same_etag = || self.etag == here.etag || parse_etag(&self.etag) == parse_etag(&here.etag) || !keeps_etag();
        self.is_marker == here.is_marker && (self.is_marker || (self.size == here.size && same_etag()))
    }

    /// Whether a version here can be a copy of it, by their times. No copy has a time in the future.
    pub fn is_as_old_as(&self, here: &StoredVersion, now_ms: u64) -> bool {
        self.modified_ms <= here.modified_ms || self.modified_ms > now_ms
    }

    /// Whether it takes the place of another version here. Times decide only about what was written here.
    pub fn replaces(&self, here: &StoredVersion) -> bool {
        here.is_imported || self.modified_ms > here.modified_ms
    }

    /// The time that it gets after a version of `after_ms`.
    pub(crate) fn time_here(&self, after_ms: u64, now_ms: u64) -> u64 {
        // With a time of 1970 every lifecycle rule would remove it.
        let own = if self.modified_ms == 0 { now_ms } else { self.modified_ms.min(now_ms) };
        own.max(after_ms + 1)
    }
}

/// A key and its versions, the newest first.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct StoredKey {
    pub(crate) key: String,
    pub(crate) versions: Vec<StoredVersion>,
}

/// Pages in a row that may be empty. Amazon sends some while it passes over delete markers.
const EMPTY_PAGES_MAX: u32 = 1_000;

/// Parameters that say where a page begins.
type Markers = Vec<(&'static str, String)>;
/// A key, whether the version is its latest, and the version.
type Entry = (String, bool, StoredVersion);

/// A listing that is fetched as it is read. Memory: a page, and the versions of one key.
pub(crate) struct Listing {
    side: Arc<S3Bucket>,
    prefix: String,
    versions: bool,
    headers: Headers,
    /// Of the next page; `None`: that was the last.
    next: Option<Markers>,
    /// It ends at the first key after this one.
    until: Option<String>,
    keys: VecDeque<StoredKey>,
    /// How many pages there were, and where one of them ended.
    pages: u64,
    seen: (String, String),
    /// How many of the last pages were empty.
    empty_pages: u32,
    /// The highest key so far, if the keys after it are requested at the end.
    highest: Option<String>,
    /// The key after which that was last done.
    doubted: String,
}

impl Listing {
    /// Everything below `prefix`; with all `versions`, or the current ones alone.
    pub(crate) fn new(side: &Arc<S3Bucket>, prefix: &str, versions: bool) -> Listing {
        Listing {
            side: Arc::clone(side),
            prefix: prefix.to_owned(),
            versions,
            headers: Headers::new(),
            next: Some(Markers::new()),
            until: None,
            keys: VecDeque::new(),
            pages: 0,
            seen: Default::default(),
            empty_pages: 0,
            highest: None,
            doubted: String::new(),
        }
    }

    /// All versions that are in Cairn, and which of them were imported.
    pub(crate) fn of_target(side: &Arc<S3Bucket>, prefix: &str) -> Listing {
        Listing { headers: vec![origin::header(0, "")], ..Listing::new(side, prefix, true) }
    }

    /// The same for a store that may call a page the last which is not.
    pub(crate) fn doubting_its_end(self) -> Listing {
        Listing { highest: Some(String::new()), ..self }
    }

    /// The same, beginning after a key.
    pub(crate) fn after(self, key: &str) -> Listing {
        Listing { next: Some(self.behind(key)), ..self }
    }

    /// The same, ending with a key.
    pub(crate) fn until(self, key: &str) -> Listing {
        Listing { until: Some(key.to_owned()), ..self }
    }

    /// There is nothing more to list.
    pub(crate) fn end(&mut self) {
        (self.next, self.keys) = (None, VecDeque::new());
    }

    /// The versions of the key that is its prefix.
    pub(crate) async fn find(mut self, key: &str) -> Result<Vec<StoredVersion>, S3Failure> {
        // Most keys have few versions, and some have many others that begin with them.
        self.next = Some(vec![("max-keys", "10".to_owned())]);
        Ok(self.next().await?.filter(|found| found.key == key).map(|found| found.versions).unwrap_or_default())
    }

    /// The next key. One whose versions continue in the next page is held back until they arrive.
    pub(crate) async fn next(&mut self) -> Result<Option<StoredKey>, S3Failure> {
        while self.keys.len() < 2 && self.next.is_some() {
            self.page().await?;
        }
        if self.keys.front().zip(self.until.as_ref()).is_some_and(|(next, until)| next.key > *until) {
            self.end();
        }
        Ok(self.keys.pop_front())
    }

    fn behind(&self, key: &str) -> Markers {
        vec![(if self.versions { "key-marker" } else { "start-after" }, key.to_owned())]
    }

    async fn page(&mut self) -> Result<(), S3Failure> {
        let markers = self.next.take().unwrap_or_default();
        let mut query = vec![("encoding-type", "url"), ("prefix", self.prefix.as_str())];
        query.push(if self.versions { ("versions", "") } else { ("list-type", "2") });
        query
            .extend(markers.iter().filter(|(_, value)| !value.is_empty()).map(|(name, value)| (*name, value.as_str())));
        let call = self.side.call("GET", "", &query, &self.headers);
        let page = patiently(|| self.side.client.xml(&call, S3Body::none())).await?;
        if !page.name.starts_with("List") {
            return Err(S3Failure::wrong(format!("the listing of {} is none of S3", self.side.name)));
        }
        let mut found: Vec<Entry> = page.elements.iter().filter_map(|element| self.entry(&page, element)).collect();
        in_order(&mut found);
        let last = found.last().map(|(key, _, version)| (key.clone(), version.id.clone().unwrap_or_default()));
        let last = last.unwrap_or_default();
        for (key, _, version) in found.into_iter().filter(|(key, ..)| *key > self.doubted) {
            match self.keys.back_mut() {
                Some(known) if known.key == key => known.versions.push(version),
                _ => self.keys.push_back(StoredKey { key, versions: vec![version] }),
            }
        }
        self.highest = self.highest.take().map(|highest| highest.max(last.0.clone()));
        if page.text_of("IsTruncated").is_some_and(|text| text.trim() == "true") {
            self.next = Some(self.go_on(&page, last, &markers)?);
        } else if let Some(highest) = self.highest.clone().filter(|highest| *highest > self.doubted) {
            self.next = Some(self.behind(&highest));
            self.doubted = highest;
        }
        Ok(())
    }

    fn entry(&self, page: &Element, element: &Element) -> Option<Entry> {
        let is_marker = element.name == "DeleteMarker";
        if !is_marker && element.name != "Contents" && element.name != "Version" {
            return None;
        }
        let text = |name| element.text_of(name).unwrap_or_default();
        let version = StoredVersion {
            id: self.versions.then(|| text("VersionId").to_owned()),
            etag: text("ETag").trim().trim_matches('"').to_owned(),
            size: text("Size").trim().parse().unwrap_or(0),
            modified_ms: element.modified_ms(),
            is_marker,
            is_imported: element.get("Owner").and_then(|owner| owner.text_of("DisplayName")) == Some(origin::OWNER),
        };
        Some((page.listed_name(text("Key")), text("IsLatest") == "true", version))
    }

    /// Where the page begins that follows one which began at `markers` and ended with the key and the version `last`.
    fn go_on(&mut self, page: &Element, last: (String, String), markers: &Markers) -> Result<Markers, S3Failure> {
        let told = |name| page.text_of(name).filter(|text| !text.is_empty());
        if last == self.seen && !last.0.is_empty() && last.0 > self.doubted {
            return Err(S3Failure::wrong(format!("the listing of {} begins again and again", self.side.name)));
        }
        self.empty_pages = if last.0 > self.doubted { 0 } else { self.empty_pages + 1 };
        if self.empty_pages >= EMPTY_PAGES_MAX {
            let name = &self.side.name;
            return Err(S3Failure::wrong(format!(
                "the listing of {name} has {EMPTY_PAGES_MAX} empty pages in a row, and no end"
            )));
        }
        // One page of all before stands for them: a circle passes it, however long it is.
        self.pages += 1;
        if self.pages.is_power_of_two() {
            self.seen = last.clone();
        }
        let next = match (self.versions, told("NextContinuationToken")) {
            (true, _) => vec![
                ("key-marker", told("NextKeyMarker").map_or(last.0, |key| page.listed_name(key))),
                ("version-id-marker", told("NextVersionIdMarker").map_or(last.1, str::to_owned)),
            ],
            (false, Some(token)) => vec![("continuation-token", token.to_owned())],
            (false, None) => self.behind(&last.0),
        };
        if next == *markers || next.iter().all(|(_, value)| value.is_empty()) {
            return Err(S3Failure::wrong(format!("the listing of {} does not advance", self.side.name)));
        }
        Ok(next)
    }
}

/// Puts what a page has in order: by key, and the newest version first. Some stores name objects and delete markers in two lists: then only times say
/// where the markers belong. The order among objects stays as it is listed, because their times need not fall.
fn in_order(found: &mut [Entry]) {
    let are_apart = found.chunk_by(|one, other| one.2.is_marker == other.2.is_marker).count() == 2;
    found.sort_by(|one, other| one.0.cmp(&other.0));
    if !are_apart {
        return;
    }
    let age = |(_, is_latest, version): &Entry| (*is_latest, version.modified_ms);
    for of_key in found.chunk_by_mut(|one, other| one.0 == other.0) {
        let kind = of_key[0].2.is_marker;
        let (mut first, mut second): (VecDeque<_>, VecDeque<_>) =
            of_key.iter().cloned().partition(|entry| entry.2.is_marker == kind);
        for place in of_key {
            let newer = if first.front().map(age) >= second.front().map(age) { &mut first } else { &mut second };
            *place = newer.pop_front().expect("both have as many as there are places");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `a5` is a version of the key `a` with the time 5, `A5` a delete marker; a trailing `*` says that it is the latest.
    fn ordered(page: &str) -> String {
        let entry = |word: &str| {
            let (modified_ms, is_marker) = (word[1..2].parse().unwrap(), word.starts_with(char::is_uppercase));
            let version = StoredVersion { modified_ms, is_marker, etag: word.to_owned(), ..StoredVersion::default() };
            (word[..1].to_lowercase(), word.ends_with('*'), version)
        };
        let mut found: Vec<Entry> = page.split(' ').map(entry).collect();
        in_order(&mut found);
        found.into_iter().map(|(.., version)| version.etag).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn versions_and_markers_are_put_in_order_where_they_come_apart() {
        assert_eq!(ordered("a5 b9* b7 A5* B8"), "A5* a5 b9* B8 b7");
        assert_eq!(ordered("a5 A6*"), "A6* a5", "also where keys are in order");
        assert_eq!(ordered("A6 a7* a5"), "a7* A6 a5");
        assert_eq!(ordered("a9* a1 a5 B1*"), "a9* a1 a5 B1*");
        assert_eq!(ordered("a1* A2 a3"), "a1* A2 a3", "one list is in the order of its store");
    }

    #[test]
    fn what_is_beyond_the_limits_of_s3_is_told_by_its_size() {
        let version = |digit: &str, parts: &str, size| StoredVersion {
            etag: digit.repeat(32) + parts,
            size,
            ..StoredVersion::default()
        };
        assert!(!version("1", "-2", 6 << 30).is_like(&version("2", "-2", 6 << 30)));
        assert!(version("1", "", 6 << 30).is_like(&version("2", "-96", 6 << 30)));
        assert!(version("1", "-20000", 9).is_like(&version("2", "", 9)));
    }
}
