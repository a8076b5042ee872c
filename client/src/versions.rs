//! Versions: listed, removed permanently, locked.

use crate::client::Client;
use crate::error::Error;
use cairn_common::file::Condition;
use cairn_common::limits::LIST_MAX_KEYS;
use cairn_common::name::{BucketName, FilePath, Key};
use cairn_common::version::{LockChange, VersionId, Versioning};
use cairn_common::wire::command::{Command, DeleteOutcome};
use cairn_common::wire::master::{ListVersions, VersionsPage, call};

impl Client {
    /// One page of all versions of a bucket's files, including delete markers. Shows every change that was acknowledged
    /// before it began (P2).
    pub async fn list_versions(&self, request: ListVersions) -> Result<VersionsPage, Error> {
        Ok(self.call(call::ListVersions(request)).await?)
    }

    /// Removes versions permanently, at most 1,000, each independently and on its own condition; results are in their order. `bypass`: also those that
    /// are locked in governance mode, which requires the admin right on the bucket.
    pub async fn delete_versions(
        &self,
        bucket: &BucketName,
        versions: Vec<(Key, VersionId, Condition)>,
        bypass: bool,
    ) -> Result<Vec<DeleteOutcome>, Error> {
        Ok(self.write(Command::DeleteVersions { bucket: bucket.clone(), versions, bypass }).await?.try_into()?)
    }

    /// Removes files of one bucket, at most 1,000, with all of their versions that are not locked and all that the history keeps of them, so that their
    /// space is freed when the read grace ends. Requires the admin right on the bucket; without it nothing is removed. In a bucket that keeps
    /// versions each file is removed in several steps, in which others see some of them: repeat it if it fails in between. Results are in the order of
    /// the files; `Locked`: a version stays.
    pub async fn delete_now(&self, bucket: &BucketName, keys: Vec<Key>) -> Result<Vec<DeleteOutcome>, Error> {
        self.dry_run().purge(bucket, keys.clone()).await?;
        if self.bucket(bucket).await?.settings.versioning == Versioning::Off {
            return self.purge_all(bucket, keys).await;
        }
        if self.is_switched(bucket).await? {
            // Their first change has the versions of the old store fetched, which are then listed and removed with the others.
            self.purge(bucket, keys.clone()).await?;
        }
        let mut outcomes = Vec::with_capacity(keys.len());
        for key in &keys {
            outcomes.push(self.delete_all_versions(bucket, key).await?);
        }
        self.purge_all(bucket, keys).await?;
        Ok(outcomes)
    }

    /// Removes all versions of a file that are not locked.
    async fn delete_all_versions(&self, bucket: &BucketName, key: &Key) -> Result<DeleteOutcome, Error> {
        let (mut after, mut outcome) = (None, DeleteOutcome::Absent);
        loop {
            let (prefix, limit) = (key.to_string(), LIST_MAX_KEYS);
            let request = ListVersions { bucket: bucket.clone(), prefix, delimiter: None, after: after.take(), limit };
            let page = self.list_versions(request).await?;
            let own: Vec<_> = page.versions.iter().filter(|version| version.key == *key).collect();
            let Some(last) = own.last() else { return Ok(outcome) };
            after = Some((key.to_string(), Some(last.id)));
            let is_end = own.len() < page.versions.len() || page.next.is_none();
            let own = own.iter().map(|version| (key.clone(), version.id, Condition::default())).collect();
            for removed in self.delete_versions(bucket, own, false).await? {
                outcome = match (outcome, removed) {
                    (DeleteOutcome::Locked, _) | (_, DeleteOutcome::Locked) => DeleteOutcome::Locked,
                    _ => DeleteOutcome::Removed,
                };
            }
            if is_end {
                return Ok(outcome);
            }
        }
    }

    /// Changes what keeps a version (`None`: the current one) from being removed. `bypass`: also what governance mode would
    /// refuse, which requires the admin right on the bucket, as does removing a hold.
    pub async fn set_lock(
        &self,
        path: &FilePath,
        version: Option<VersionId>,
        change: LockChange,
        bypass: bool,
    ) -> Result<(), Error> {
        self.write(Command::SetLock { path: path.clone(), version, change, bypass }).await?;
        Ok(())
    }
}
