//! A bucket for everything that speaks to the crate [`object_store`]: Arrow, DataFusion, Delta Lake, Lance. Bytes go straight to and from
//! the chunkservers. The crate's own suite for stores runs against it in `tests/system/rust_object_store.rs`.

mod convert;
mod multipart;

use crate::client::Client;
use crate::options::{GetOptions as ReadOptions, PutOptions as WriteOptions};
use crate::source::StreamSource;
use crate::store::{Store, StoreError};
use ::object_store::list::{PaginatedListOptions, PaginatedListResult, PaginatedListStore};
use ::object_store::multipart::MultipartStore as _;
use ::object_store::path::Path;
use ::object_store::{
    CopyMode, CopyOptions, Error, GetOptions, GetResult, GetResultPayload, ListResult, MultipartUpload, ObjectMeta,
    ObjectStore, PutMode, PutMultipartOptions, PutOptions, PutPayload, PutResult, RenameOptions, RenameTargetMode,
    Result, UpdateVersion,
};
use async_trait::async_trait;
use bytes::Bytes;
use cairn_common::file::{Condition, ETagCondition, FileInfo};
use cairn_common::limits::LIST_MAX_KEYS;
use cairn_common::name::{BucketName, FilePath, Key};
use cairn_common::version::VersionSelector;
use cairn_common::wire::command::DeleteOutcome;
use cairn_common::wire::master::{FilesPage, GetRange, ListAfter, ListRequest, ReadOutcome};
use convert::{
    attributes_of, entry_of, meta_of, ms_of, quoted, range_of, refused, refused_all, stored_attributes, tags_of,
};
use futures::stream::{self, BoxStream, StreamExt as _, TryStreamExt as _};
use std::collections::BTreeSet;
use std::fmt;
use std::io;

/// One bucket as an [`ObjectStore`]; [`Store::object_store`] makes it. Cheap to clone.
///
/// Paths are keys of the bucket. ETags (`e_tag`) are those that S3 shows for the same files, so they stay valid when a program changes
/// from `AmazonS3` to this. Keys that end with a slash, as some tools mark directories, are not listed: no path can name them. A key that
/// cannot be a path for another reason ends a listing with an error.
///
/// Writes are durable when they return ([`Store::put`] says how). A future that is dropped before it ends leaves it open whether a write
/// happened. Parts of an upload that is neither completed nor aborted stay: `cairn uploads ls` shows them.
#[derive(Clone, Debug)]
pub struct BucketStore {
    client: Client,
    bucket: BucketName,
}

impl Store {
    /// A bucket for programs that use the crate `object_store`. Does not check that the bucket exists.
    ///
    /// ```no_run
    /// # async fn example(store: cairn_client::Store) -> Result<(), Box<dyn std::error::Error>> {
    /// use object_store::{ObjectStore, ObjectStoreExt as _, path::Path};
    ///
    /// let photos: std::sync::Arc<dyn ObjectStore> = std::sync::Arc::new(store.object_store("photos")?);
    /// photos.put(&Path::from("2026/summit.txt"), "up here".into()).await?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn object_store(&self, bucket: &str) -> std::result::Result<BucketStore, StoreError> {
        let name = BucketName::new(bucket);
        let name = name.map_err(|error| StoreError::Invalid { path: bucket.to_owned(), reason: error.to_string() })?;
        Ok(BucketStore { client: self.client().clone(), bucket: name })
    }
}

impl fmt::Display for BucketStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Cairn({})", self.bucket)
    }
}

impl BucketStore {
    fn file(&self, location: &Path) -> Result<FilePath> {
        let key = Key::new(location.as_ref()).map_err(|error| convert::generic(error.to_string()))?;
        Ok(FilePath { bucket: self.bucket.clone(), key })
    }

    async fn info(&self, file: &FilePath, version: VersionSelector, condition: Condition) -> Result<FileInfo> {
        match self.client.stat_version(file, version, condition).await.map_err(|error| refused(file, error))? {
            ReadOutcome::Here(info) => Ok(info),
            ReadOutcome::NotModified(info) => Err(not_modified(file, &info)),
        }
    }

    /// The condition on the version that a put replaces.
    async fn replaces(&self, file: &FilePath, mode: PutMode) -> Result<Condition> {
        let UpdateVersion { e_tag, version } = match mode {
            PutMode::Overwrite => return Ok(Condition::default()),
            PutMode::Create => return Ok(only_new()),
            PutMode::Update(UpdateVersion { e_tag: None, version: None }) => {
                return Err(convert::generic("an update names the version that it replaces: its e_tag, or its id"));
            }
            PutMode::Update(update) => update,
        };
        let mut condition = Condition { if_match: e_tag.as_deref().map(tags_of), ..Condition::default() };
        if let Some(version) = version {
            // The commit checks ETag and time, so it detects another version, even one with the same bytes.
            let changed = |reason: String| Error::Precondition { path: file.key.to_string(), source: reason.into() };
            let current = match self.info(file, VersionSelector::Current, Condition::default()).await {
                Err(Error::NotFound { source, .. }) => return Err(changed(source.to_string())),
                found => found?,
            };
            let now = current.version.map(|version| version.to_string());
            if now.as_ref() != Some(&version) {
                return Err(changed(format!("its version is {}", now.as_deref().unwrap_or("without an id"))));
            }
            condition.if_match.get_or_insert_with(|| ETagCondition::OneOf(vec![current.tags.native()]));
            condition.modified_at_ms = Some(current.stamp.ms());
        }
        Ok(condition)
    }

    fn pages(
        &self,
        prefix: String,
        delimiter: Option<&str>,
        after: ListAfter,
    ) -> BoxStream<'static, Result<ListResult>> {
        let (bucket, limit, delimiter) = (self.bucket.clone(), LIST_MAX_KEYS, delimiter.map(str::to_owned));
        let request = ListRequest { bucket: bucket.clone(), prefix, delimiter, after, limit, at: None };
        let pages = self.client.list_pages(request);
        pages.map(move |page| page.map_err(|error| refused_all(&bucket, error)).and_then(page_of)).boxed()
    }

    fn files(&self, prefix: Option<&Path>, offset: &str) -> BoxStream<'static, Result<ObjectMeta>> {
        let prefix = below(prefix);
        let after = if offset > prefix.as_str() { ListAfter::Name(offset.to_owned()) } else { ListAfter::Start };
        let pages = self.pages(prefix, None, after);
        pages.map_ok(|page| stream::iter(page.objects.into_iter().map(Ok))).try_flatten().boxed()
    }

    /// Deletes a batch. Results are in path order; an error of the whole batch is returned for each path.
    async fn delete_batch(&self, locations: Vec<Result<Path>>) -> Vec<Result<Path>> {
        let keys = locations.iter().flatten().filter_map(|location| Key::new(location.as_ref()).ok());
        let keys: Vec<_> = keys.map(|key| (key, Condition::default())).collect();
        let removed = match keys.is_empty() {
            true => Ok(Vec::new()),
            false => self.client.delete(&self.bucket, keys).await,
        };
        let mut removed = removed.map(Vec::into_iter);
        let answer = |location: Result<Path>| {
            let location = location?;
            let file = self.file(&location)?;
            match &mut removed {
                Err(error) => Err(refused(&file, error.clone())),
                Ok(outcomes) => match outcomes.next() {
                    Some(DeleteOutcome::Locked) => {
                        Err(Error::PermissionDenied { path: location.to_string(), source: "it is locked".into() })
                    }
                    _ => Ok(location),
                },
            }
        };
        locations.into_iter().map(answer).collect()
    }
}

/// What the keys below a path begin with.
fn below(prefix: Option<&Path>) -> String {
    let prefix = prefix.filter(|prefix| !prefix.as_ref().is_empty());
    prefix.map(|prefix| format!("{prefix}/")).unwrap_or_default()
}

fn only_new() -> Condition {
    Condition { if_none_match: Some(ETagCondition::Any), ..Condition::default() }
}

fn not_modified(file: &FilePath, info: &FileInfo) -> Error {
    let source = format!("it is still {}", quoted(&info.tags)).into();
    Error::NotModified { path: file.key.to_string(), source }
}

fn page_of(page: FilesPage) -> Result<ListResult> {
    // Only a directory marker's key ends like this.
    let files = page.files.into_iter().filter(|file| !file.key.as_str().ends_with('/'));
    Ok(ListResult {
        common_prefixes: page.prefixes.iter().map(|prefix| Ok(Path::parse(prefix)?)).collect::<Result<_>>()?,
        objects: files.map(entry_of).collect::<Result<_>>()?,
        extensions: Default::default(),
    })
}

fn body(payload: PutPayload) -> (StreamSource<impl stream::Stream<Item = io::Result<Bytes>> + Unpin + Send>, u64) {
    let length = payload.content_length() as u64;
    (StreamSource(stream::iter(payload.into_iter().map(io::Result::Ok))), length)
}

#[async_trait]
impl ObjectStore for BucketStore {
    async fn put_opts(&self, location: &Path, payload: PutPayload, options: PutOptions) -> Result<PutResult> {
        let PutOptions { mode, tags, attributes, extensions: _ } = options;
        let (file, creates) = (self.file(location)?, mode == PutMode::Create);
        let attributes = stored_attributes(attributes, &tags)?;
        let condition = self.replaces(&file, mode).await?;
        let (body, length) = body(payload);
        let options = WriteOptions { attributes, condition, length: Some(length), ..WriteOptions::default() };
        let stored = self.client.put(&file, body, options).await;
        let committed = stored.map_err(|error| exists_if(creates, &file, refused(&file, error)))?;
        Ok(convert::put_result(&committed))
    }

    async fn put_multipart_opts(
        &self,
        location: &Path,
        options: PutMultipartOptions,
    ) -> Result<Box<dyn MultipartUpload>> {
        let id = self.create_multipart_opts(location, options).await?;
        Ok(Box::new(multipart::Upload::new(self.clone(), location.clone(), id)))
    }

    async fn get_opts(&self, location: &Path, options: GetOptions) -> Result<GetResult> {
        let GetOptions {
            if_match,
            if_none_match,
            if_modified_since,
            if_unmodified_since,
            range,
            version,
            head,
            extensions: _,
        } = options;
        let file = self.file(location)?;
        let condition = Condition {
            if_match: if_match.as_deref().map(tags_of),
            if_none_match: if_none_match.as_deref().map(tags_of),
            modified_since_ms: if_modified_since.map(ms_of),
            unmodified_since_ms: if_unmodified_since.map(ms_of),
            ..Condition::default()
        };
        let version = match version {
            Some(id) => {
                VersionSelector::Version(id.parse().map_err(|error| convert::generic(format!("{id:?}: {error}")))?)
            }
            None => VersionSelector::Current,
        };
        let (info, range, payload) = if head {
            let info = self.info(&file, version, condition).await?;
            let whole = 0..info.length;
            (info, whole, stream::empty().boxed())
        } else {
            let range = range.map_or(Ok(GetRange::All), range_of)?;
            let options = ReadOptions { range, version, condition, ..ReadOptions::default() };
            let reader = match self.client.get(&file, options).await.map_err(|error| refused(&file, error))? {
                crate::GetOutcome::File(reader) => reader,
                crate::GetOutcome::NotModified(info) => return Err(not_modified(&file, &info)),
            };
            let (info, (start, end)) = (reader.info().clone(), reader.range());
            (info, start..end, reader.map_err(move |error| refused(&file, error)).boxed())
        };
        Ok(GetResult {
            payload: GetResultPayload::Stream(payload),
            meta: meta_of(location.clone(), &info),
            range,
            attributes: attributes_of(info.attributes),
            extensions: Default::default(),
        })
    }

    fn delete_stream(&self, locations: BoxStream<'static, Result<Path>>) -> BoxStream<'static, Result<Path>> {
        let store = self.clone();
        // Batch only the paths that are ready: a caller that sends one and waits for its result gets it.
        let batches = locations.ready_chunks(LIST_MAX_KEYS as usize).then(move |batch| {
            let store = store.clone();
            async move { stream::iter(store.delete_batch(batch).await) }
        });
        batches.flatten().boxed()
    }

    fn list(&self, prefix: Option<&Path>) -> BoxStream<'static, Result<ObjectMeta>> {
        self.files(prefix, "")
    }

    fn list_with_offset(&self, prefix: Option<&Path>, offset: &Path) -> BoxStream<'static, Result<ObjectMeta>> {
        self.files(prefix, offset.as_ref())
    }

    async fn list_with_delimiter(&self, prefix: Option<&Path>) -> Result<ListResult> {
        let mut pages = self.pages(below(prefix), Some("/"), ListAfter::Start);
        let (mut folders, mut objects) = (BTreeSet::new(), Vec::new());
        while let Some(page) = pages.try_next().await? {
            folders.extend(page.common_prefixes);
            objects.extend(page.objects);
        }
        Ok(ListResult { common_prefixes: folders.into_iter().collect(), objects, extensions: Default::default() })
    }

    /// By reference: no data moves, unless it has to be encrypted.
    async fn copy_opts(&self, from: &Path, to: &Path, options: CopyOptions) -> Result<()> {
        let (from, to, creates) = (self.file(from)?, self.file(to)?, options.mode == CopyMode::Create);
        let condition = if creates { only_new() } else { Condition::default() };
        match self.client.copy_encrypting(&from, &to, condition).await {
            Ok(_) => Ok(()),
            Err(error) => Err(exists_if(creates, &to, refused(&from, error))),
        }
    }

    /// Atomic: no reader sees it half done.
    async fn rename_opts(&self, from: &Path, to: &Path, options: RenameOptions) -> Result<()> {
        let (from, to, creates) = (self.file(from)?, self.file(to)?, options.target_mode == RenameTargetMode::Create);
        let condition = if creates { only_new() } else { Condition::default() };
        match self.client.rename(&from, Condition::default(), &to.key, condition).await {
            Ok(_) => Ok(()),
            Err(error) => Err(exists_if(creates, &to, refused(&from, error))),
        }
    }
}

/// A create's only precondition is that the file does not exist.
fn exists_if(creates: bool, file: &FilePath, error: Error) -> Error {
    match error {
        Error::Precondition { source, .. } if creates => Error::AlreadyExists { path: file.key.to_string(), source },
        error => error,
    }
}

#[async_trait]
impl PaginatedListStore for BucketStore {
    async fn list_paginated(&self, prefix: Option<&str>, options: PaginatedListOptions) -> Result<PaginatedListResult> {
        let PaginatedListOptions { offset, delimiter, max_keys, page_token, extensions: _ } = options;
        let after = match (page_token, offset) {
            (Some(token), _) => ListAfter::Token(token),
            (None, Some(offset)) if !offset.is_empty() => ListAfter::Name(offset),
            (None, _) => ListAfter::Start,
        };
        let limit =
            max_keys.and_then(|max| u32::try_from(max).ok()).map_or(LIST_MAX_KEYS, |max| max.min(LIST_MAX_KEYS));
        let (bucket, prefix) = (self.bucket.clone(), prefix.unwrap_or_default().to_owned());
        let delimiter = delimiter.map(|delimiter| delimiter.into_owned());
        let request = ListRequest { bucket, prefix, delimiter, after, limit, at: None };
        let mut page = self.client.list(request).await.map_err(|error| refused_all(&self.bucket, error))?;
        let page_token = page.next.take();
        Ok(PaginatedListResult { result: page_of(page)?, page_token })
    }
}
