//! The listings of both sides, walked in step. Memory: a page of each.

use super::listing::{Listing, StoredKey};
use super::{Difference, KeyState, S3Bucket};
use crate::s3_client::S3Failure;
use cairn_common::seam::{Clock as _, SystemClock};
use futures::Stream;
use std::sync::Arc;

/// Two listings, walked in step.
pub struct Comparison {
    source: Listing,
    target: Listing,
    /// `None`: it does not exist.
    target_side: Option<Arc<S3Bucket>>,
    versions: bool,
    next: (Option<StoredKey>, Option<StoredKey>),
    /// The highest key of the source so far.
    last: Option<String>,
}

impl Comparison {
    pub(crate) fn new((source, target): (&Arc<S3Bucket>, &Arc<S3Bucket>), prefix: &str, versions: bool) -> Comparison {
        Comparison {
            source: Listing::new(source, prefix, versions).doubting_its_end(),
            target: Listing::of_target(target, prefix),
            target_side: Some(Arc::clone(target)),
            versions,
            next: (None, None),
            last: None,
        }
    }

    /// The same with a bucket that does not exist yet: everything is missing.
    pub fn without_target(mut self) -> Comparison {
        self.target.end();
        Comparison { target_side: None, ..self }
    }

    /// The same for the keys after one key.
    pub fn after(self, key: &str) -> Comparison {
        Comparison {
            source: self.source.after(key),
            target: self.target.after(key),
            last: Some(key.to_owned()),
            ..self
        }
    }

    /// The same for the keys up to and including one key.
    pub fn until(self, key: &str) -> Comparison {
        Comparison { source: self.source.until(key), target: self.target.until(key), ..self }
    }

    /// The next key of either side. Not cancel-safe, and not to be called again after an error.
    pub async fn next(&mut self) -> Result<Option<Difference>, S3Failure> {
        if self.next.0.is_none() {
            self.next.0 = self.source.next().await?;
        }
        if self.next.1.is_none() {
            self.next.1 = self.target.next().await?;
        }
        let (versions, now_ms) = (self.versions, SystemClock::new().wall_ms());
        // Some stores list directory by directory, in their own order: such a key is looked up.
        if let Some(there) = self.next.0.take_if(|there| Some(&there.key) <= self.last.as_ref()) {
            let here = match &self.target_side {
                Some(target) => Listing::of_target(target, &there.key).find(&there.key).await?,
                None => Vec::new(),
            };
            let was_only_here = here.first().is_some_and(|newest| !newest.is_marker);
            let mut difference = Difference::of(there, here, versions, now_ms);
            difference.was_only_here = was_only_here;
            return Ok(Some(difference));
        }
        let Some(key) = self.next.0.iter().chain(&self.next.1).map(|found| &found.key).min().cloned() else {
            return Ok(None);
        };
        let [there, here] = [&mut self.next.0, &mut self.next.1]
            .map(|side| side.take_if(|found| found.key == key).map(|found| found.versions).unwrap_or_default());
        if !there.is_empty() {
            self.last = Some(key.clone());
        }
        Ok(Some(Difference::of(StoredKey { key, versions: there }, here, versions, now_ms)))
    }

    /// Of the first imported keys here, at most `limit`: how many the old store does not have, and how many they are.
    pub async fn imported_keys_gone(mut self, limit: u64) -> Result<(u64, u64), S3Failure> {
        let (mut gone, mut imported) = (0, 0);
        while imported < limit
            && let Some(difference) = self.next().await?
        {
            let is_gone =
                matches!(difference.state, KeyState::OnlyHere | KeyState::Deleted) && !difference.gone.is_empty();
            gone += u64::from(is_gone);
            imported += u64::from(is_gone || !difference.pairs.is_empty());
            if difference.was_only_here {
                // It was counted as gone before the old store listed it out of order.
                (gone, imported) = (gone.saturating_sub(1), imported.saturating_sub(1));
            }
            if self.next.1.is_none() {
                self.next.1 = self.target.next().await?;
                if self.next.1.is_none() && gone * 2 <= imported {
                    break;
                }
            }
        }
        Ok((gone, imported))
    }

    /// All keys; it ends after an error.
    pub fn into_stream(self) -> impl Stream<Item = Result<Difference, S3Failure>> + Send {
        futures::stream::try_unfold(self, |mut all| async move { Ok(all.next().await?.map(|next| (next, all))) })
    }
}
