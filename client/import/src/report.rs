//! Whether both sides are the same at the end of an import.

use super::{Importer, S3Bucket, StoredVersion, patiently};
use crate::s3_client::{S3Body, S3Failure, etag_of};
use cairn_common::import::ImportReport;
use cairn_common::seam::{OsRandom, Random as _};
use futures::{StreamExt as _, TryStreamExt as _};
use ring::digest::{Context, SHA256};

/// A key, and a version of it on each side.
type Pair = (String, StoredVersion, StoredVersion);

impl Importer {
    /// Compares both sides, and reads a random `sample` of the versions that both have in full, `jobs` at a time. Also names the keys of those whose
    /// bytes differ.
    pub async fn report(&self, sample: usize, jobs: usize) -> Result<(ImportReport, Vec<String>), S3Failure> {
        let (mut report, mut comparison) = (ImportReport::default(), self.compare());
        let (mut sampled, mut seen) = (Vec::<Pair>::new(), 0);
        while let Some(difference) = comparison.next().await? {
            difference.count(&mut report);
            for (there, here) in difference.pairs {
                // Each of those seen so far is in the sample with the same chance.
                seen += 1;
                let place = (OsRandom.number() % seen) as usize;
                if sampled.len() < sample {
                    sampled.push((difference.key.clone(), there, here));
                } else if place < sample {
                    sampled[place] = (difference.key.clone(), there, here);
                }
            }
        }
        let read = |(key, there, here): Pair| async move {
            let here = match digest(&self.target, &key, &here).await {
                // The bucket's policy denies it. It does not count as read.
                Err(failure) if failure.status == 403 => None,
                here => here?,
            };
            let digests = digest(&self.source, &key, &there).await?.zip(here);
            Ok::<_, S3Failure>(digests.map(|(there, here)| (there != here).then_some(key)))
        };
        let read: Vec<_> = futures::stream::iter(sampled).map(read).buffer_unordered(jobs).try_collect().await?;
        report.read = read.iter().flatten().count() as u64;
        let different: Vec<String> = read.into_iter().flatten().flatten().collect();
        report.read_different = different.len() as u64;
        Ok((report, different))
    }
}

/// SHA-256 of a version; `None`: it no longer exists.
async fn digest(side: &S3Bucket, key: &str, version: &StoredVersion) -> Result<Option<Vec<u8>>, S3Failure> {
    let query = version.query();
    let read = || async {
        let mut body = match side.client.send(&side.call("GET", key, &query, &[]), S3Body::none()).await {
            Ok(answer) if etag_of(answer.headers()) == version.etag => answer.into_body(),
            Err(failure) if failure.status != 404 => return Err(failure),
            _ => return Ok(None),
        };
        let mut digest = Context::new(&SHA256);
        while let Some(piece) = body.try_next().await? {
            digest.update(&piece);
        }
        Ok(Some(digest.finish().as_ref().to_vec()))
    };
    patiently(read).await
}
