//! Storing a file: cut, hash, write chunks to chunkservers, commit.
//!
//! The stages run concurrently: while some chunks are written, the next is hashed and the body is read on. What waits between
//! them is bounded by the client's memory budget. Inline objects go to the masters whole, with the commit itself.

use crate::budget::MemoryPermit;
use crate::chunking::{BodyChunk, BodyChunker, BodyDigest, BodyReader, Digests, verdict};
use crate::client::{Client, ClientInner};
use crate::durable::{self, DurableChunk, WriteTarget, receipts_of};
use crate::error::PutError;
use crate::options::{Encryptor, Inspector, Progress, PutOptions};
use crate::relay::Relay;
use crate::renewal::{self, AgingRenewal};
use crate::session::TokenScope;
use crate::source::ByteSource;
use ::md5::{Digest as _, Md5};
use bytes::{Bytes, BytesMut};
use cairn_common::chunk::{ChunkAddress, Chunking};
use cairn_common::encryption::Encryption;
use cairn_common::file::{Checksum, S3ETag};
use cairn_common::future::boxed;
use cairn_common::ids::{Domain, UploadId};
use cairn_common::limits::{CHUNK_MAX_BYTES, INLINE_ALWAYS_BYTES, INLINE_MAX_BYTES, SEGMENT_ENTRIES};
use cairn_common::manifest::{Entry, Root, RootHasher};
use cairn_common::name::{BucketName, FilePath};
use cairn_common::wire::coding::StripedSegment;
use cairn_common::wire::command::{Command, CommandOutput, CommitFile, Committed, NewChunks, NewContent, Refusal};
use cairn_common::wire::master::{BucketInfo, MasterError};
use cairn_common::wire::relay::KeyCall;
use futures::future::{BoxFuture, maybe_done};
use futures::stream::FuturesOrdered;
use futures::{FutureExt as _, StreamExt as _};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::sync::atomic::Ordering;

/// How often invalid receipts are renewed before an upload fails.
const RECEIPT_RENEWALS: usize = 3;
/// How an inline object counts as cut.
const INLINE: Chunking = Chunking::Fixed { bytes: INLINE_MAX_BYTES as u32 };

impl Client {
    /// Stores `body` at `path`. `Ok`: every later reader sees it, each chunk is durable on a write quorum of chunkservers and
    /// the metadata on a majority of masters (P1, P2). `Err` of kind `Unknown`: the commit was sent and no answer came; the
    /// new version may or may not exist. Every other error, and dropping the future before it commits: nothing is visible.
    pub async fn put(
        &self,
        path: &FilePath,
        body: impl ByteSource,
        options: PutOptions,
    ) -> Result<Committed, PutError> {
        if self.is_dry_run() {
            return self.put_nothing(path, options).await;
        }
        let PutOptions { mut attributes, condition, chunking, length, md5, inspector, progress, sealer, posted } =
            options;
        let reading = BodyOptions { replaces: Some(path), chunking, length, md5, inspector, progress, sealer };
        let mut stored = self.store(&path.bucket, body, reading).await?;
        loop {
            attributes.checksums.extend(stored.checksums.clone());
            attributes.encryption = stored.encryption.clone().or(attributes.encryption);
            let (tag, root, length) = (stored.md5.map_or(S3ETag::Root, S3ETag::Md5), stored.root, stored.length);
            let commit = |content| {
                let (path, attributes, condition) = (path.clone(), attributes.clone(), condition.clone());
                Command::CommitFile(Box::new(CommitFile {
                    path,
                    content,
                    root,
                    length,
                    tag,
                    attributes,
                    condition,
                    posted,
                }))
            };
            // A small file is committed without a look at its bucket, so it is only the refusal that tells of encryption.
            let small = match &stored.content {
                StoredContent::Inline(bytes) if self.encrypts() && attributes.encryption.is_none() => {
                    Some((bytes.clone(), stored.checksums.clone()))
                }
                _ => None,
            };
            let relayed = stored.encryption.is_some().then(|| self.through_key_gateway());
            let committed = relayed.as_ref().unwrap_or(self).commit_stored(&path.bucket, stored, commit).await;
            stored = match (committed, small) {
                (Err(PutError::Master(MasterError::Refused(Refusal::MustEncrypt(_)))), Some((bytes, checksums))) => {
                    let (mut sealer, encryption) = self.new_key(path).await?;
                    let (digests, mut bytes) = ((Some(Md5::digest(&bytes).into()), checksums), bytes.to_vec());
                    sealer.seal(&mut bytes);
                    StoredBody { encryption: Some(encryption), ..store_inline(bytes.into(), INLINE, digests, None) }
                }
                // The bucket has begun to encrypt since the first chunk.
                (Err(PutError::Master(MasterError::Refused(Refusal::MustEncrypt(_)))), _) if self.encrypts() => {
                    return Err(MasterError::Refused(Refusal::BucketChanged(path.bucket.clone())).into());
                }
                (committed, _) => return Ok(committed?.try_into()?),
            };
        }
    }

    /// What encrypts a file for a bucket that has just been found to encrypt. Boxed: most uploads never come here.
    fn new_key<'a>(&'a self, path: &'a FilePath) -> BoxFuture<'a, Result<NewKey, MasterError>> {
        Box::pin(async move {
            let key = self.file_key(KeyCall::New(path.clone())).await?;
            let (key, encryption) = key.ok_or_else(|| match self.encrypts() {
                true => Refusal::BucketChanged(path.bucket.clone()),
                false => Refusal::MustEncrypt(path.bucket.clone()),
            })?;
            Ok((key.encryptor(encryption.salt, 0), encryption))
        })
    }

    /// The dry run of [`Client::put`]: a commit without chunks, of which the masters evaluate everything else.
    async fn put_nothing(&self, path: &FilePath, options: PutOptions) -> Result<Committed, PutError> {
        let PutOptions { attributes, condition, length, posted, .. } = options;
        let none = NewChunks { staging: None, chunking: Chunking::CONTENT, tail: Vec::new(), receipts: Vec::new() };
        let commit = CommitFile {
            path: path.clone(),
            content: NewContent::Chunks(none),
            root: RootHasher::of(&[]),
            length: length.unwrap_or(0),
            tag: S3ETag::Root,
            attributes,
            condition,
            posted,
        };
        Ok(self.write(Command::CommitFile(Box::new(commit))).await?.try_into()?)
    }

    /// Reads a body to its end and brings it to where a commit can name it.
    pub(crate) async fn store(
        &self,
        bucket: &BucketName,
        mut body: impl ByteSource,
        reading: BodyOptions<'_>,
    ) -> Result<StoredBody, PutError> {
        if self.is_dry_run() {
            return Err(MasterError::BadRequest("there is no dry run of a part".to_owned()).into());
        }
        let mut intake = BodyReader::new(&mut body, reading.length);
        // Enough of the body to know whether it is small.
        let mut head = intake.at_most(INLINE_MAX_BYTES as usize + 1).await?;
        let is_part = reading.replaces.is_none();
        if is_part || !self.keeps_inline(head.len() as u64).await? {
            // Boxed: its state is larger than most small files.
            return boxed(|| self.store_chunks(bucket, (head, intake), reading)).await;
        }
        let digests = digests_of(&head, reading.md5, reading.inspector)?;
        if let Some(mut sealer) = reading.sealer {
            sealer.seal(&mut head);
        }
        Ok(store_inline(head.freeze(), INLINE, digests, reading.progress.as_deref()))
    }

    /// The same for a body that goes to the chunkservers, and of which `head` was read.
    async fn store_chunks(
        &self,
        bucket: &BucketName,
        (head, intake): (BytesMut, BodyReader<'_, impl ByteSource>),
        reading: BodyOptions<'_>,
    ) -> Result<StoredBody, PutError> {
        let BodyOptions { replaces, chunking, length: stated, md5, inspector, progress, mut sealer } = reading;
        let info = self.bucket_for_upload(bucket).await?;
        let mut encryption = None;
        // The commit would refuse it too, but only after all chunks were stored unencrypted.
        if let Some(path) = replaces.filter(|_| info.settings.encrypts.is_some() && sealer.is_none()) {
            (sealer, encryption) = Some(self.new_key(path).await?).unzip();
        }
        // Nothing else shows later whether an encrypted file has certain plain bytes.
        let md5 = md5 || encryption.is_some();
        let chunking = match sealer {
            Some(_) => Chunking::FIXED,
            None => chunking.unwrap_or(Chunking::CONTENT),
        };
        self.inner.directory.choose_route(&self.view()).await;
        let mut upload = Upload {
            client: self,
            bucket,
            target: WriteTarget { is_encrypted: sealer.is_some(), ..self.target(&info) },
            chunking,
            staging: None,
            root: RootHasher::new(),
            segment: Vec::new(),
        };
        let earlier = match replaces {
            Some(path) if stated.is_none_or(|bytes| bytes > u64::from(CHUNK_MAX_BYTES)) => {
                self.earlier(path, chunking).await
            }
            _ => None,
        };
        let digest = BodyDigest { md5: md5.then(|| self.inner.md5.begin()), inspector, sealer };
        let mut cutter = BodyChunker::new(self, info.tenant.domain(), chunking, intake, digest, earlier, head);
        let (mut writing, mut aging) = (FuturesOrdered::new(), AgingRenewal::default());
        loop {
            let mut cutting = std::pin::pin!(maybe_done(cutter.next()));
            let cut = loop {
                let (may_cut, has_receipts) = (writing.len() < self.inner.parallel, !upload.segment.is_empty());
                let written: Result<Vec<DurableChunk>, PutError> = tokio::select! {
                    biased;
                    Some(written) = writing.next() => written,
                    () = &mut cutting, if may_cut => break cutting.take_output().expect("it is done")?,
                    () = aging.step(&self.inner, &upload.target, &mut upload.segment), if has_receipts => continue,
                };
                // It may be connecting to the master to which a full segment is sent.
                let cutting_on = (&mut cutting).then(|()| std::future::pending());
                tokio::select! {
                    biased;
                    taken = upload.took(written?, &mut writing, progress.as_deref()) => taken?,
                    () = cutting_on => {}
                }
            };
            let Some((cut, held)) = cut else { break };
            writing.push_back(write_cut(Arc::clone(&self.inner), upload.target.clone(), cut, held));
        }
        while !writing.is_empty() {
            let has_receipts = !upload.segment.is_empty();
            tokio::select! {
                biased;
                Some(written) = writing.next() => upload.took(written?, &mut writing, progress.as_deref()).await?,
                () = aging.step(&self.inner, &upload.target, &mut upload.segment), if has_receipts => {}
            }
        }
        let (md5, checksums) = cutter.digest().await?;
        Ok(StoredBody { encryption, ..upload.finish(md5, checksums) })
    }

    /// Whether a body of this length goes to the masters.
    async fn keeps_inline(&self, length: u64) -> Result<bool, MasterError> {
        if length <= INLINE_ALWAYS_BYTES || length > INLINE_MAX_BYTES {
            return Ok(length <= INLINE_ALWAYS_BYTES);
        }
        // The commit needs the session anyway, and opening it tells a new client of the budget.
        self.inner.sessions.open(&self.inner).await?;
        Ok(!self.inner.inline_full.load(Ordering::Relaxed))
    }

    /// Where a bucket's chunks are written, and with how many replicas.
    fn target(&self, bucket: &BucketInfo) -> WriteTarget {
        let (scope, asker) = (TokenScope::Bucket(bucket.name.clone()), self.asker.clone());
        WriteTarget {
            scope,
            asker,
            replicas: bucket.replicas,
            takes_stripes: bucket.replicas_follow,
            is_encrypted: false,
        }
    }

    /// Commits what was stored. Receipts that are no longer valid (a volume or a node is gone, a window ended) are renewed
    /// and the commit is tried again.
    pub(crate) async fn commit_stored(
        &self,
        bucket: &BucketName,
        stored: StoredBody,
        command: impl Fn(NewContent) -> Command,
    ) -> Result<CommandOutput, PutError> {
        let (staging, entries, mut written) = match stored.content {
            StoredContent::Inline(bytes) => return Ok(self.write(command(NewContent::Inline(bytes))).await?),
            StoredContent::Chunks { staging, entries, written } => (staging, entries, written),
        };
        let mut renewals = 0;
        loop {
            let (receipts, stripes) = receipts_of(&written);
            let chunks = NewChunks { staging, chunking: stored.chunking, tail: entries.clone(), receipts };
            let refusal = match self.write(command(NewContent::of_chunks(chunks, stripes))).await {
                Err(MasterError::Refused(refusal)) if renewals < RECEIPT_RENEWALS => refusal,
                Err(error) => return Err(error.into()),
                Ok(output) => {
                    durable::note_committed(&written);
                    return Ok(output);
                }
            };
            renewals += 1;
            self.renew(bucket, &mut written, refusal).await?;
        }
    }

    /// Gets new receipts for the chunks that `refusal` names; hands any other refusal on.
    async fn renew(&self, bucket: &BucketName, written: &mut [DurableChunk], refusal: Refusal) -> Result<(), PutError> {
        let short: Option<BTreeSet<ChunkAddress>> = match refusal {
            Refusal::ShortOfQuorum { chunks } => Some(chunks.into_iter().collect()),
            Refusal::WindowEnded => None,
            other => return Err(MasterError::Refused(other).into()),
        };
        self.inner.refresh().await?;
        // The replica count may have risen since the upload began.
        let target = self.target(&self.bucket(bucket).await?);
        let is_short = |chunk: &DurableChunk| short.as_ref().is_none_or(|short| short.contains(&chunk.address));
        let mut chunks = renewal::distinct(written.iter().filter(|chunk| is_short(chunk)));
        for chunk in chunks.values_mut() {
            let renewed = renewal::renew_refused(&self.inner, &target, chunk, short.is_some()).await?;
            chunk.replace_with(&renewed);
        }
        renewal::replace(written, &chunks);
        Ok(())
    }
}

/// The digests of an inline object, and its inspector's verdict.
fn digests_of(bytes: &[u8], md5: bool, mut inspector: Option<Box<dyn Inspector>>) -> Result<Digests, PutError> {
    let md5 = md5.then(|| Md5::digest(bytes).into());
    if let Some(inspector) = &mut inspector {
        inspector.update(bytes);
    }
    Ok((md5, verdict(inspector, md5)?))
}

/// A body that is stored inline on the masters.
fn store_inline(
    bytes: Bytes,
    chunking: Chunking,
    (md5, checksums): Digests,
    progress: Option<&dyn Progress>,
) -> StoredBody {
    // The root of a small file is that of its one chunk, so that it compares equal to the same bytes kept as a chunk.
    let address = ChunkAddress::of(Domain(0), &bytes);
    let entries = if bytes.is_empty() { Vec::new() } else { vec![Entry::chunk(address, bytes.len() as u32)] };
    if let Some(progress) = progress {
        progress.advanced(bytes.len() as u64);
    }
    let (root, length) = (RootHasher::of(&entries), bytes.len() as u64);
    StoredBody { content: StoredContent::Inline(bytes), chunking, root, length, md5, checksums, encryption: None }
}

/// Writes a chunk, or its pieces if it does not pass a proxy. A function and not a closure: that its future may be sent to another thread can be seen.
async fn write_cut(
    inner: Arc<ClientInner>,
    target: WriteTarget,
    cut: BodyChunk,
    held: Arc<MemoryPermit>,
) -> Result<Vec<DurableChunk>, PutError> {
    let (chunk, holders) = match cut {
        BodyChunk::Reused(chunk, holders) => (chunk, Some(holders)),
        cut => (cut.hashed(&inner.pool).await, None),
    };
    match durable::write(&inner, &target, (chunk.clone(), Arc::clone(&held)), holders).await {
        Err(PutError::ShortOfQuorum { .. }) if inner.directory.relay().is_some_and(|it| it.refuses(chunk.length())) => {
        }
        written => return Ok(vec![written?]),
    }
    let mut written = Vec::new();
    for piece in Relay::pieces(chunk.data()) {
        let piece = BodyChunk::Unhashed(chunk.address().domain, piece).hashed(&inner.pool).await;
        written.push(durable::write(&inner, &target, (piece, Arc::clone(&held)), None).await?);
    }
    Ok(written)
}

/// What encrypts a new file, and what the masters keep of its key.
type NewKey = (Box<dyn Encryptor>, Encryption);

/// How a body is to be read.
pub(crate) struct BodyOptions<'a> {
    /// The file that it is to become a version of. `None`: it is a part of an upload. The body of a part is never inline, since manifests
    /// refer to chunks only; and whether it is encrypted was decided when the upload began.
    pub(crate) replaces: Option<&'a FilePath>,
    pub(crate) chunking: Option<Chunking>,
    pub(crate) length: Option<u64>,
    pub(crate) md5: bool,
    pub(crate) inspector: Option<Box<dyn Inspector>>,
    pub(crate) progress: Option<Arc<dyn Progress>>,
    pub(crate) sealer: Option<Box<dyn Encryptor>>,
}

/// A body that is durable and not yet visible.
pub(crate) struct StoredBody {
    content: StoredContent,
    chunking: Chunking,
    pub(crate) root: Root,
    pub(crate) length: u64,
    pub(crate) md5: Option<[u8; 16]>,
    pub(crate) checksums: BTreeMap<String, Checksum>,
    /// If this client has encrypted it, under a key from a gateway.
    encryption: Option<Encryption>,
}

enum StoredContent {
    Inline(Bytes),
    Chunks { staging: Option<UploadId>, entries: Vec<Entry>, written: Vec<DurableChunk> },
}

/// Chunks that are written, on their way to a commit.
struct Upload<'a> {
    client: &'a Client,
    bucket: &'a BucketName,
    target: WriteTarget,
    chunking: Chunking,
    staging: Option<UploadId>,
    root: RootHasher,
    /// Fewer than a full segment.
    segment: Vec<DurableChunk>,
}

impl Upload<'_> {
    /// Takes the next chunks, and those that `writing` ends meanwhile. Its writes must go on: they may hold locks that storing a segment needs.
    async fn took(
        &mut self,
        chunks: Vec<DurableChunk>,
        writing: &mut FuturesOrdered<impl Future<Output = Result<Vec<DurableChunk>, PutError>>>,
        progress: Option<&dyn Progress>,
    ) -> Result<(), PutError> {
        let mut chunks = VecDeque::from(chunks);
        while let Some(written) = chunks.pop_front() {
            let (length, found) = (u64::from(written.length), written.found);
            let mut pushing = std::pin::pin!(self.push(written));
            loop {
                tokio::select! {
                    biased;
                    pushed = &mut pushing => break pushed?,
                    Some(more) = writing.next() => chunks.extend(more?),
                }
            }
            if let Some(progress) = progress {
                progress.advanced(length);
                if found {
                    progress.found(length);
                }
            }
        }
        Ok(())
    }

    async fn push(&mut self, written: DurableChunk) -> Result<(), PutError> {
        self.segment.push(written);
        if self.segment.len() < SEGMENT_ENTRIES {
            return Ok(());
        }
        let staging = match self.staging {
            Some(staging) => staging,
            None => {
                let command = Command::BeginStaging { bucket: self.bucket.clone(), chunking: self.chunking };
                let staging = self.client.write(command).await?.try_into()?;
                *self.staging.insert(staging)
            }
        };
        let index = (self.root.entries() / SEGMENT_ENTRIES as u64) as u32;
        let entries = entries_of(&self.segment);
        let mut renewals = 0;
        loop {
            let ((receipts, stripes), entries) = (receipts_of(&self.segment), entries.clone());
            let command = match stripes.is_empty() {
                true => Command::AppendSegment { staging, index, entries, receipts },
                false => {
                    Command::AppendStripes(Box::new(StripedSegment { staging, index, entries, receipts, stripes }))
                }
            };
            let refusal = match self.client.write(command).await {
                Ok(CommandOutput::Appended { .. }) => break,
                Ok(_) => return Err(MasterError::wrong_reply().into()),
                Err(MasterError::Refused(refusal)) if renewals < RECEIPT_RENEWALS => refusal,
                Err(error) => return Err(error.into()),
            };
            renewals += 1;
            self.client.renew(self.bucket, &mut self.segment, refusal).await?;
        }
        self.root.segment(&entries);
        durable::note_committed(&self.segment);
        self.segment.clear();
        Ok(())
    }

    fn finish(self, md5: Option<[u8; 16]>, checksums: BTreeMap<String, Checksum>) -> StoredBody {
        let entries = entries_of(&self.segment);
        let root = self.root.finish(&entries);
        let length = self.root.length() + entries.iter().map(|entry| entry.length).sum::<u64>();
        let content = StoredContent::Chunks { staging: self.staging, entries, written: self.segment };
        StoredBody { content, chunking: self.chunking, root, length, md5, checksums, encryption: None }
    }
}

fn entries_of(written: &[DurableChunk]) -> Vec<Entry> {
    written.iter().map(|chunk| Entry::chunk(chunk.address, chunk.length)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_send<T: Send>(_: &T) {}

    /// Servers run uploads on any thread. Compiles or does not.
    #[test]
    fn an_upload_may_move_between_threads() {
        fn upload(client: &Client, path: &FilePath) {
            is_send(&client.put(path, tokio::io::empty(), PutOptions::default()));
        }
        let _ = upload;
    }
}
