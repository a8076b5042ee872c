//! Versions: listed, removed permanently, locked.

use crate::client::Client;
use crate::error::Error;
use cairn_common::file::Condition;
use cairn_common::ids::Stamp;
use cairn_common::limits::LIST_MAX_KEYS;
use cairn_common::name::{BucketName, FilePath, Key};
use cairn_common::version::{LockChange, VersionId, Versioning};
use cairn_common::wire::Extensible;
use cairn_common::wire::command::{Command, DeleteOutcome, PurgeUnchanged};
use cairn_common::wire::master::{ListVersions, Version, VersionsPage, call};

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
        let files: Vec<_> = keys.iter().map(|key| (key.clone(), None)).collect();
        self.delete_for_good(bucket, &files, Command::Purge { bucket: bucket.clone(), keys }).await
    }

    /// The same for files that were listed with these stamps. One that was replaced since stays, with its versions and its history:
    /// `ConditionFailed`. Refused until the upgrade from 0.2.0 is finished.
    pub async fn delete_unchanged_now(
        &self,
        bucket: &BucketName,
        files: Vec<(Key, Stamp)>,
    ) -> Result<Vec<DeleteOutcome>, Error> {
        let listed: Vec<_> = files.iter().map(|(key, stamp)| (key.clone(), Some(*stamp))).collect();
        let purge = Command::PurgeUnchanged(Extensible(PurgeUnchanged { bucket: bucket.clone(), files }));
        self.delete_for_good(bucket, &listed, purge).await
    }

    /// `purge`: the command that purges `files`.
    async fn delete_for_good(
        &self,
        bucket: &BucketName,
        files: &[(Key, Option<Stamp>)],
        purge: Command,
    ) -> Result<Vec<DeleteOutcome>, Error> {
        self.dry_run().write(purge.clone()).await?;
        if self.bucket(bucket).await?.settings.versioning == Versioning::Off {
            return self.repeat_purge(purge).await;
        }
        if self.is_switched(bucket).await? {
            // Their first change has the versions of the old store fetched, which are then listed and removed with the others.
            self.write(purge.clone()).await?;
        }
        let mut outcomes = Vec::with_capacity(files.len());
        for (key, listed) in files {
            outcomes.push(self.delete_all_versions(bucket, key, *listed).await?);
        }
        self.repeat_purge(purge).await?;
        Ok(outcomes)
    }

    /// Removes all versions of a file that are not locked; none, if its newest is another than the `listed` one.
    async fn delete_all_versions(
        &self,
        bucket: &BucketName,
        key: &Key,
        listed: Option<Stamp>,
    ) -> Result<DeleteOutcome, Error> {
        // The id `null` names whichever version was last written while versioning was suspended.
        let unchanged = |version: &Version| match (version.id, version.file, listed) {
            (VersionId::Null, Some(_), Some(_)) => {
                Condition { unmodified_since_ms: Some(version.stamp.ms()), ..Condition::default() }
            }
            _ => Condition::default(),
        };
        let mut newest = listed;
        let (mut after, mut outcome) = (None, DeleteOutcome::Absent);
        loop {
            let (prefix, limit) = (key.to_string(), LIST_MAX_KEYS);
            let request = ListVersions { bucket: bucket.clone(), prefix, delimiter: None, after: after.take(), limit };
            let page = self.list_versions(request).await?;
            let own: Vec<_> = page.versions.iter().filter(|version| version.key == *key).collect();
            let Some(last) = own.last() else { return Ok(outcome) };
            if newest.take().is_some_and(|stamp| stamp != own[0].stamp) {
                return Ok(DeleteOutcome::ConditionFailed);
            }
            after = Some((key.to_string(), Some(last.id)));
            let is_end = own.len() < page.versions.len() || page.next.is_none();
            let own = own.iter().map(|version| (key.clone(), version.id, unchanged(version))).collect();
            for removed in self.delete_versions(bucket, own, false).await? {
                outcome = match (outcome, removed) {
                    (DeleteOutcome::Locked, _) | (_, DeleteOutcome::Locked) => DeleteOutcome::Locked,
                    (DeleteOutcome::ConditionFailed, _) | (_, DeleteOutcome::ConditionFailed) => {
                        DeleteOutcome::ConditionFailed
                    }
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
