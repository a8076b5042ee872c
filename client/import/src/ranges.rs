//! Cuts the keys of a bucket into the ranges that gateways take as tasks.

use crate::Importer;
use crate::listing::Listing;
use crate::s3_client::S3Failure;
use cairn_common::import::{Amount, ImportPass};

/// A range ends after so many keys, which one page of a listing has.
const RANGE_KEYS: u64 = 990;
/// Or after so many bytes, if it has an object for each concurrent copy.
const RANGE_BYTES: u64 = 1 << 30;

impl Importer {
    /// The last key of the range that begins after `after`; `None`: there is none.
    pub async fn end_of_range(&self, after: &str, pass: &ImportPass) -> Result<Option<String>, S3Failure> {
        let mut listing = Listing::new(&self.source, &self.prefix, self.options.versions).after(after);
        let (mut amount, mut last) = (Amount::default(), None);
        while amount.objects < RANGE_KEYS
            && (amount.bytes < RANGE_BYTES || amount.objects < pass.jobs.into())
            && let Some(found) = listing.next().await?
        {
            amount.objects += 1;
            amount.bytes = found.versions.iter().map(|version| version.size).fold(amount.bytes, u64::saturating_add);
            last = last.max(Some(found.key));
        }
        Ok(last.filter(|last| last.as_str() > after))
    }
}
