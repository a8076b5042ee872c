//! Metadata operations on files: stat, list, delete, copy, rename, and chunk locations.

use crate::client::{ASK_PATIENCE, Backoff, Client};
use crate::error::Error;
use cairn_common::auth::ReadToken;
use cairn_common::bucket::Tags;
use cairn_common::file::{Attributes, Condition, FileInfo};
use cairn_common::ids::{NodeId, Stamp};
use cairn_common::manifest::Extent;
use cairn_common::name::{BucketName, FilePath, Key};
use cairn_common::system_attributes::ObjectInfo;
use cairn_common::version::{VersionId, VersionSelector};
use cairn_common::wire::chunk::{ChunkError, ChunkStat, StatChunk};
use cairn_common::wire::command::{BatchItem, Command, CommandOutput, Committed, CopyFile, DeleteOutcome};
use cairn_common::wire::master::{
    ChunkLocation, ChunkLocationsPage, FilePartsPage, FilesPage, ListAfter, ListRequest, ListedMetadata, MasterError,
    ReadOutcome, call,
};
use futures::{Stream, TryStreamExt as _};

impl Client {
    /// The current version of a file, or "not modified" by the condition. Linearizable (P2).
    pub async fn stat(&self, path: &FilePath, condition: Condition) -> Result<ReadOutcome<FileInfo>, Error> {
        self.stat_version(path, VersionSelector::Current, condition).await
    }

    /// As [`Client::stat`], of any version, or as the file was.
    pub async fn stat_version(
        &self,
        path: &FilePath,
        which: impl Into<VersionSelector>,
        condition: Condition,
    ) -> Result<ReadOutcome<FileInfo>, Error> {
        let version = self.wanted(which.into());
        Ok(self.call(call::Stat { path: path.clone(), version, condition }).await?)
    }

    /// As [`Client::stat_version`], with the ACL, the storage class and the redirect apart. The other calls show them among the user metadata.
    pub async fn describe(
        &self,
        path: &FilePath,
        which: impl Into<VersionSelector>,
        condition: Condition,
    ) -> Result<ReadOutcome<ObjectInfo>, Error> {
        let version = self.wanted(which.into());
        Ok(match self.call_apart(call::Stat { path: path.clone(), version, condition }).await? {
            (ReadOutcome::Here(file), system) => ReadOutcome::Here(ObjectInfo::new(file, system)),
            (ReadOutcome::NotModified(file), system) => {
                ReadOutcome::NotModified(Box::new(ObjectInfo::new(*file, system).file))
            }
        })
    }

    /// The same without a condition.
    pub async fn object(&self, path: &FilePath, which: impl Into<VersionSelector>) -> Result<ObjectInfo, Error> {
        match self.describe(path, which, Condition::default()).await? {
            ReadOutcome::Here(object) => Ok(object),
            ReadOutcome::NotModified(_) => Err(MasterError::wrong_reply().into()),
        }
    }

    /// Lengths of the parts that a version of a file (`None`: the current one) was made of, after number `after`, at most `limit`
    /// of up to 1,000. Linearizable (P2).
    pub async fn file_parts(
        &self,
        path: &FilePath,
        version: Option<VersionId>,
        after: u32,
        limit: u32,
    ) -> Result<FilePartsPage, Error> {
        Ok(self.call(call::FileParts { path: path.clone(), version, after, limit }).await?)
    }

    /// One page of a bucket's files. Shows every change that was acknowledged before it began (P2).
    pub async fn list(&self, request: ListRequest) -> Result<FilesPage, Error> {
        let request = ListRequest { at: request.at.or(self.as_of_stamp()), ..request };
        Ok(self.call(call::List(request)).await?)
    }

    /// The pages of a listing from `request` on, one after the other as they are taken. Memory: one page.
    pub fn list_pages(
        &self,
        request: ListRequest,
    ) -> impl Stream<Item = Result<FilesPage, Error>> + Send + 'static + use<> {
        self.list_pages_with_metadata(request, &[]).map_ok(|(page, _)| page)
    }

    /// The same, and for each file of a page its user metadata of these `names`, of which there may be 16. That saves a [`Client::stat`]
    /// for each. It is `None` where that call is still needed, as in all listings of the past and with masters of 0.2.0.
    pub fn list_pages_with_metadata(
        &self,
        request: ListRequest,
        names: &[&str],
    ) -> impl Stream<Item = Result<(FilesPage, Vec<ListedMetadata>), Error>> + Send + 'static + use<> {
        let request = ListRequest { at: request.at.or(self.as_of_stamp()), ..request };
        futures::stream::try_unfold((self.listing_metadata(names), Some(request)), |(client, request)| async move {
            let Some(request) = request else { return Ok(None) };
            let (mut page, notes) = client.inner.call_noted(&client.asker, call::List(request.clone())).await?;
            let mut metadata = notes.map(|notes| notes.metadata).unwrap_or_default();
            metadata.resize(page.files.len(), None);
            let next = page.next.take().map(|next| ListRequest { after: ListAfter::Token(next), ..request });
            Ok(Some(((page, metadata), (client, next))))
        })
    }

    /// Deletes up to 1,000 files of one bucket, each independently; results are in the order of the files. In a versioned
    /// bucket, the versions stay under a delete marker.
    pub async fn delete(&self, bucket: &BucketName, files: Vec<(Key, Condition)>) -> Result<Vec<DeleteOutcome>, Error> {
        Ok(self.write(Command::DeleteFiles { bucket: bucket.clone(), files }).await?.try_into()?)
    }

    /// Removes files of one bucket, at most 1,000, with all that its history keeps of them, so that their space is freed when the read grace ends. Requires the right to
    /// configure the bucket. In a versioned bucket only the history is removed; [`Client::delete_now`] removes both. Also returns whether the history still keeps some of them;
    /// then call again.
    pub async fn purge(&self, bucket: &BucketName, keys: Vec<Key>) -> Result<(Vec<DeleteOutcome>, bool), Error> {
        self.purge_once(Command::Purge { bucket: bucket.clone(), keys }).await
    }

    async fn purge_once(&self, purge: Command) -> Result<(Vec<DeleteOutcome>, bool), Error> {
        match self.write(purge).await? {
            CommandOutput::Purged { files, more } => Ok((files, more)),
            _ => Err(MasterError::wrong_reply().into()),
        }
    }

    /// The same, repeated until the history keeps nothing of them: it has no bound in a file that was replaced very often. Events not yet sent to a webhook
    /// stay; after some seconds that is left to the history. Returns the outcomes of the first call.
    pub async fn purge_all(&self, bucket: &BucketName, keys: Vec<Key>) -> Result<Vec<DeleteOutcome>, Error> {
        self.repeat_purge(Command::Purge { bucket: bucket.clone(), keys }).await
    }

    pub(crate) async fn repeat_purge(&self, purge: Command) -> Result<Vec<DeleteOutcome>, Error> {
        let (outcomes, mut more) = self.purge_once(purge.clone()).await?;
        let mut patience = Backoff::new(self.inner.clock.as_ref(), ASK_PATIENCE);
        while more && patience.wait().await {
            (_, more) = self.purge_once(purge.clone()).await?;
        }
        Ok(outcomes)
    }

    /// Makes a new version of `to` with the bytes of `from`, without moving any, whatever the size. `attributes`: what is
    /// stored with it; `None`: what the source has.
    pub async fn copy(
        &self,
        from: &FilePath,
        from_condition: Condition,
        to: &FilePath,
        condition: Condition,
        attributes: Option<Attributes>,
    ) -> Result<Committed, Error> {
        let (from, to) = (from.clone(), to.clone());
        let from_version = self.wanted(VersionSelector::Current);
        self.copy_version(CopyFile { from, from_version, from_condition, to, condition, attributes }).await
    }

    /// As [`Client::copy`], of any version.
    pub async fn copy_version(&self, copy: CopyFile) -> Result<Committed, Error> {
        self.committed(Command::CopyFile(Box::new(copy))).await
    }

    /// Moves a file within its bucket, atomically.
    pub async fn rename(
        &self,
        from: &FilePath,
        from_condition: Condition,
        to: &Key,
        condition: Condition,
    ) -> Result<Committed, Error> {
        self.committed(Command::RenameFile { from: from.clone(), to: to.clone(), from_condition, condition }).await
    }

    /// Applies up to 1,000 changes to files of one bucket atomically: all or none, and no reader sees only some. No change may name a file
    /// that an earlier one writes. Returns the stamp, and for each change the output it would have had alone.
    pub async fn apply_batch(
        &self,
        bucket: &BucketName,
        changes: Vec<BatchItem>,
    ) -> Result<(Stamp, Vec<CommandOutput>), Error> {
        match self.write(Command::AtomicBatch { bucket: bucket.clone(), changes }).await? {
            CommandOutput::Together { stamp, each } => Ok((stamp, each)),
            _ => Err(MasterError::wrong_reply().into()),
        }
    }

    /// Replaces the tags of a file's version (`None`: the current one). Version, ETag and time stay the same.
    pub async fn set_tags(&self, path: &FilePath, version: Option<VersionId>, tags: Tags) -> Result<(), Error> {
        self.write(Command::SetTags { path: path.clone(), version, tags }).await?;
        Ok(())
    }

    /// Where the chunks of a file are, at most 1,000 entries from `offset` on.
    pub async fn locate(&self, path: &FilePath, offset: u64) -> Result<ChunkLocationsPage, Error> {
        let version = self.wanted(VersionSelector::Current);
        Ok(self.call(call::LocateChunks { path: path.clone(), version, offset }).await?)
    }

    /// What the nodes that may hold a chunk report about it, for an entry of [`Client::locate`]; in the order of its tokens.
    /// A node that does not answer is an error of kind `Unavailable` or `Unknown`: it says nothing about the replica.
    pub async fn copies(&self, entry: &ChunkLocation) -> Vec<(NodeId, Result<ChunkStat, ChunkError>)> {
        let Extent::Chunk { address, .. } = entry.entry.extent else { return Vec::new() };
        let ask = |(node, token): &(NodeId, ReadToken)| {
            let (node, request) = (*node, StatChunk { address, token: token.clone() });
            let stat = async move { self.inner.chunkserver(node).await?.stat(request).await };
            async move { (node, stat.await) }
        };
        futures::future::join_all(entry.tokens.iter().map(ask)).await
    }

    async fn committed(&self, command: Command) -> Result<Committed, Error> {
        Ok(self.write(command).await?.try_into()?)
    }
}
