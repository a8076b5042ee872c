//! What an old store has that is not here, found by comparing all versions of both stores: what `cairn import finish` has fetched, and what it
//! would leave behind.

use super::{OldStoreError, OldStores, UNKNOWN_ROOT};
use cairn_client::Client;
use cairn_common::file::{ETags, S3ETag};
use cairn_common::ids::Stamp;
use cairn_common::name::Key;
use cairn_common::wire::master::{FilesPage, ListAfter, ListRequest, ListedFile};
use cairn_common::wire::switch::NameState;
use cairn_import::s3_client::S3Failure;
use cairn_import::{Difference, Importer};
use futures::{StreamExt as _, TryStreamExt as _};

/// Keys that one page compares: about those of a page of each store.
const COMPARED_MAX: usize = 990;
/// The same where both stores are asked about each version.
const DETAILS_COMPARED_MAX: usize = 200;
/// Keys whose locks or ACLs are compared at once.
const DETAILS_AT_ONCE: usize = 16;

/// Which keys are listed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Remaining {
    /// Those with versions to fetch that a listing of current objects does not show.
    Versions,
    /// Those with an object that cannot be fetched, because something later is here.
    LeftBehind,
    /// Those that no application has changed here, with a version whose lock is not here or cannot be seen.
    Locks,
    /// Those that no application has changed here, with a version whose ACL lets more people read it than in the old store.
    Public,
}

impl Remaining {
    /// The kind that a header names.
    pub(crate) fn named(name: &[u8]) -> Option<Remaining> {
        match name {
            b"versions" => Some(Remaining::Versions),
            b"left-behind" => Some(Remaining::LeftBehind),
            b"locks" => Some(Remaining::Locks),
            b"public" => Some(Remaining::Public),
            _ => None,
        }
    }

    /// Whether a key is one of them, as far as listings show. `versions`: whether more than current objects count.
    fn includes(self, difference: &Difference, state: NameState, versions: bool) -> bool {
        let absent_ms = difference.newest_absent_ms;
        match (self, state) {
            (Remaining::Versions, state) => versions && state == NameState::Open && difference.lacks_hidden_versions(),
            (Remaining::Locks | Remaining::Public, state) => state == NameState::Open,
            (Remaining::LeftBehind, state) => {
                is_left_behind(absent_ms, state, versions, !difference.missing.is_empty())
            }
        }
    }
}

/// `absent_ms`: the time of the newest object there that is not here.
fn is_left_behind(absent_ms: Option<u64>, state: NameState, versions: bool, is_fetchable: bool) -> bool {
    absent_ms.is_some_and(|absent_ms| match state {
        NameState::Open => versions && !is_fetchable,
        // Without versions, every object that was replaced would count.
        NameState::Changed { fetched_until_ms: None } => versions,
        // What is older was here, and an application has removed it.
        NameState::Changed { fetched_until_ms: Some(until_ms) } if versions => absent_ms > until_ms,
        // A fetch without versions learns the time to the second.
        NameState::Changed { fetched_until_ms: Some(until_ms) } => absent_ms / 1000 > until_ms / 1000,
    })
}

/// Those that differ in what no listing shows: their locks, or else their ACLs.
async fn differing_in_details(
    importer: &Importer,
    kind: Remaining,
    differences: Vec<Difference>,
) -> Result<Vec<Difference>, S3Failure> {
    let mut asked = Vec::with_capacity(differences.len());
    for difference in differences {
        asked.push(async move {
            let differs = match kind {
                Remaining::Locks => importer.lacks_lock(&difference).await?,
                _ => importer.is_more_public_here(&difference).await?,
            };
            Ok::<_, S3Failure>(differs.then_some(difference))
        });
    }
    let answers: Vec<_> = futures::stream::iter(asked).buffered(DETAILS_AT_ONCE).try_collect().await?;
    Ok(answers.into_iter().flatten().collect())
}

impl OldStores {
    /// A page of such keys, each with the bytes that can be fetched. It may be empty before the end. For keys with admin rights on the bucket.
    pub(crate) async fn remaining(
        &self,
        client: &Client,
        kind: Remaining,
        request: &ListRequest,
    ) -> Result<FilesPage, OldStoreError> {
        client.old_store(&request.bucket).await?;
        let mut page = FilesPage { files: Vec::new(), prefixes: Vec::new(), next: None };
        let Some(old) = self.of(&request.bucket).await? else { return Ok(page) };
        let versions = old.store.options.versions;
        let importer = self.importer(&old, &request.bucket).await?;
        if kind == Remaining::Locks {
            match importer.has_locks().await {
                Ok(true) => {}
                Err(failure) if failure.status != 403 => return Err(old.problem(&failure)),
                // A switch with a key that may not ask needs `--without object-lock`.
                _ => return Ok(page),
            }
        }
        if kind == Remaining::Public && !importer.has_acls_here().await.map_err(|failure| old.problem(&failure))? {
            return Ok(page);
        }
        let in_detail = matches!(kind, Remaining::Locks | Remaining::Public);
        let compared_max = if in_detail { DETAILS_COMPARED_MAX } else { COMPARED_MAX };
        let comparison = importer.compare();
        let mut comparison = match &request.after {
            ListAfter::Start => comparison,
            ListAfter::Name(key) | ListAfter::Token(key) => comparison.after(key),
        };
        let mut differences = Vec::new();
        while differences.len() < compared_max {
            match comparison.next().await {
                Ok(Some(difference)) => differences.push(difference),
                Ok(None) => break,
                // The bucket here keeps versions, and the old store knows of none.
                Err(failure) if versions && failure.is_absent() && !failure.is_own() => return Ok(page),
                Err(failure) => return Err(old.problem(&failure)),
            }
        }
        if differences.len() == compared_max {
            page.next = differences.iter().map(|difference| difference.key.clone()).max();
        }
        if in_detail {
            differences =
                differing_in_details(&importer, kind, differences).await.map_err(|failure| old.problem(&failure))?;
        } else {
            differences.retain(|difference| difference.newest_absent_ms.is_some() || !difference.missing.is_empty());
        }
        let named = |difference: Difference| Some((Key::new(difference.key.clone()).ok()?, difference));
        let (keys, differences): (Vec<Key>, Vec<Difference>) = differences.into_iter().filter_map(named).unzip();
        let states = self.context.own_client().name_states(&request.bucket, keys.clone()).await?.unwrap_or_default();
        for ((key, difference), state) in keys.into_iter().zip(differences).zip(states) {
            if kind.includes(&difference, state, versions) {
                let (stamp, tags) = (Stamp::ZERO, ETags { root: UNKNOWN_ROOT, s3: S3ETag::Md5([0; 16]) });
                page.files.push(ListedFile { key, stamp, length: difference.missing_bytes(), tags });
            }
        }
        Ok(page)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_was_fetched_and_then_removed_is_not_left_behind() {
        let changed = |fetched_until_ms| NameState::Changed { fetched_until_ms };
        for (state, versions, is_fetchable, expected, why) in [
            (NameState::Open, true, true, false, "it is fetched"),
            (NameState::Open, true, false, true, "later versions are here"),
            (changed(Some(5_500)), true, false, false, "it was removed here"),
            (changed(Some(5_499)), true, true, true, "it was written there afterwards"),
            (changed(None), true, false, true, "it may never have been fetched"),
            (changed(None), false, false, false, "it was replaced"),
            (changed(Some(5_000)), false, false, false, "it was fetched and replaced"),
            (changed(Some(4_000)), false, false, true, "it was written in both stores"),
        ] {
            assert_eq!(is_left_behind(Some(5_500), state, versions, is_fetchable), expected, "{why}");
            assert!(!is_left_behind(None, state, versions, is_fetchable));
        }
    }
}
